//! Checks that the transports between the nodes of a cluster allocate no memory for a message.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Instant;

use rialto::consensus::udp::{Sockets, UdpConfig, UdpTransport};
use rialto::consensus::{MESSAGE_BYTES_MAX, Transport as _};
use rialto::sys::alloc_count::counted;
use rialto_harness::SOON;

/// An address on loopback that belongs to this process alone.
fn place(host: u8, port: u16) -> SocketAddrV4 {
    let [.., high, low] = std::process::id().to_be_bytes();
    SocketAddrV4::new(Ipv4Addr::new(127, high, low, host), port)
}

#[test]
fn cluster_messages_over_udp_allocate_nothing() {
    let place = |host: u8| place(host, 26_703);
    let host = |host: u8, other: u8| {
        let peers = vec![(u32::from(other), place(other))];
        let config = UdpConfig { host: host.into(), bind: place(host), peers, mtu: 1_500 };
        let sockets = Sockets::bind(&config).unwrap();
        UdpTransport::over(sockets, &config, None).unwrap()
    };
    let (mut one, mut other) = (host(1, 2), host(2, 1));
    let message = vec![7; MESSAGE_BYTES_MAX];
    let (received, allocated) = counted(|| {
        let (start, mut received) = (Instant::now(), 0);
        for round in 0..500 {
            one.send(2, &message[..=round * 131]);
            one.publish(&message[..200]);
            one.flush();
            while received < 2 * (round + 1) && start.elapsed() < SOON {
                received += usize::from(other.receive().is_some());
            }
        }
        received
    });
    assert_eq!((received, allocated), (1_000, 0));
}

/// Counts only allocations of Rust code, not those of Aeron's media driver in C.
#[cfg(feature = "aeron")]
#[test]
fn cluster_messages_over_aeron_allocate_nothing() {
    use std::time::Duration;

    use rialto::consensus::aeron::{AeronConfig, AeronTransport, PayloadStream};
    use rialto::net::aeron::Driver;
    /// Cycles after which a message counts as lost.
    const CYCLES_MAX: usize = 20_000;
    let place = |host: u8| place(host, 26_704);
    let host = |host: u8, other: u8| {
        let directory = format!("/dev/shm/rialto-test-{}-heap-{host}", std::process::id());
        let payload = PayloadStream::Destinations { control: 26_705 };
        let config = AeronConfig {
            host: host.into(),
            directory: directory.into(),
            bind: place(host),
            peers: vec![(other.into(), place(other))],
            voters: 2,
            votes: true,
            payload,
            mtu: 1_500,
        };
        AeronTransport::new(&config, Duration::from_millis(100), Driver::start).unwrap()
    };
    let (mut one, mut other) = (host(1, 2), host(2, 1));
    let message = vec![7; MESSAGE_BYTES_MAX];
    // Runs both sides until the other one has received this many messages.
    let mut hear = |one: &mut AeronTransport, wanted: u64| {
        for _ in 0..CYCLES_MAX {
            one.do_work().unwrap();
            other.do_work().unwrap();
            while other.receive().is_some() {}
            if other.counters().received >= wanted {
                break;
            }
        }
        other.counters().received
    };
    let mut heard = 0;
    for _ in 0..CYCLES_MAX {
        one.send(2, &message[..200]);
        one.publish(&message[..200]);
        heard = hear(&mut one, heard + 1);
        if one.counters().sent > 100 && one.counters().published > 100 {
            break;
        }
    }
    // A busy machine may break the streams during a round. Rounds with new streams do not count.
    let left = |one: &AeronTransport| one.counters().sent + one.counters().published;
    let troubles = |one: &AeronTransport| {
        let counters = one.counters();
        (counters.not_sent_absent, counters.published_directly)
    };
    for _ in 0..20 {
        let (begun, undisturbed) = (left(&one), troubles(&one));
        let ((), allocated) = counted(|| {
            for round in 0..500 {
                let before = left(&one);
                one.send(2, &message[..=round * 131]);
                one.publish(&message[..=round * 131]);
                let wanted = heard + left(&one) - before;
                heard = hear(&mut one, wanted);
            }
        });
        if troubles(&one) == undisturbed {
            assert_eq!(allocated, 0);
            assert!(left(&one) - begun > 700, "{:?}", one.counters());
            return;
        }
    }
    panic!("never undisturbed: {:?}", one.counters());
}
