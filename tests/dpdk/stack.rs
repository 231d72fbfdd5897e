//! Tests the network stack over a real DPDK port with kernel clients on the other side of a wire.

use std::io::{ErrorKind, Read, Write};
use std::net::{Ipv4Addr, SocketAddrV4, TcpStream, UdpSocket};
use std::process::Command;
use std::time::Duration;

use rialto::net::ipv4::{Ipv4Header, checksum, sum};
use rialto::net::stack::Counters;
use rialto::net::{Transport, WithEcho};
use rialto::types::Nanos;
use rialto_harness::eventually;
use socket2::{Domain, Protocol, Socket, Type};

use crate::lab::{
    BESIDE_THE_SERVER, BEYOND_THE_WIRE, OURS, PATIENCE, PORT, THEIRS, both_ends, echo, now,
    repeated_syns, require_taps, run, serve, stack,
};

const GROUP: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(239, 9, 0, 1), 26_400);
const AF_PACKET: &str = "net_af_packet0,iface=rialto0";

#[test]
fn echoes_and_multicast_arrive_over_af_packet() {
    echo_story(AF_PACKET);
}

#[test]
fn echoes_and_multicast_arrive_over_af_xdp() {
    // A user's namespace gives no permission for this.
    let user = rialto::sys::owner::user();
    assert_eq!(user, 0, "net_af_xdp loads a program into the kernel: run this test as root");
    echo_story("net_af_xdp0,iface=rialto0");
}

#[test]
fn echoes_and_multicast_arrive_over_a_tap_with_checksum_offload() {
    require_taps();
    let server = |client| assert_counted(&echo_and_publish(client, "net_tap0,iface=tap0"), 0, 1);
    // The kernel's end is in the same namespace, and gets its address once the port exists.
    both_ends(BESIDE_THE_SERVER, server, || {
        run("ip addr add 10.9.0.2/24 dev tap0");
        run("ip link set tap0 up");
        be_a_client();
    });
}

#[test]
fn kernel_switch_forwards_our_groups_while_its_igmp_2_queries_are_answered() {
    both_ends(BEYOND_THE_WIRE, be_a_member, || be_a_switch(2));
}

#[test]
fn kernel_switch_forwards_our_groups_while_its_igmp_3_queries_are_answered() {
    both_ends(BEYOND_THE_WIRE, be_a_member, || be_a_switch(3));
}

const JOINED: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(239, 9, 0, 7), PORT);
/// Datagrams that are sent to the group after the time in which a switch forgets a silent member.
const FORWARDED: usize = 10;

/// Receives all datagrams of a group, and answers queries several times.
fn be_a_member(client: Command) {
    let mut stack = stack(AF_PACKET, |config| {
        (config.receive_port, config.groups) = (Some(PORT), vec![*JOINED.ip()]);
    });
    let mut heard = 0;
    serve(&mut stack, client, |stack| {
        stack.poll(now());
        stack.flush(now());
        while let Some((_, payload)) = stack.next_datagram() {
            heard += usize::from(payload == b"late");
        }
        heard >= FORWARDED && stack.counters().membership_reports >= 4
    });
    assert_eq!(heard, FORWARDED, "{:?}", stack.counters());
}

/// A bridge that queries members each half second, forgets them after three seconds, and forwards
/// to no other port.
fn be_a_switch(version: u8) {
    run("ip addr flush dev lab0");
    run(&format!(
        "ip link add br0 type bridge mcast_snooping 1 mcast_querier 1 mcast_query_use_ifaddr 1 \
         mcast_igmp_version {version} mcast_startup_query_interval 50 mcast_query_interval 50 \
         mcast_query_response_interval 30 mcast_membership_interval 300"
    ));
    run("ip link set lab0 master br0");
    run("ip addr add 10.9.0.2/24 dev br0");
    run("ip link set br0 up");
    let knows = || run("bridge mdb show dev br0").contains(&JOINED.ip().to_string());
    eventually("the group is reported", knows);
    // Longer than the switch remembers the first reports.
    std::thread::sleep(Duration::from_secs(4));
    eventually("the switch's queries are answered", knows);
    let sender = UdpSocket::bind(SocketAddrV4::new(THEIRS, 0)).unwrap();
    for _ in 0..FORWARDED {
        sender.send_to(b"late", JOINED).unwrap();
    }
}

fn echo_story(device: &str) {
    // These devices do not check checksums, so the stack finds the damaged datagram.
    let server = |client| assert_counted(&echo_and_publish(client, device), 1, 0);
    both_ends(BEYOND_THE_WIRE, server, be_a_client);
}

fn assert_counted(counters: &Counters, malformed: u64, checksum_wrong: u64) {
    let counted = (counters.opened, counters.denied, counters.malformed, counters.checksum_wrong);
    assert_eq!(counted, (9, 0, malformed, checksum_wrong), "{counters:?}");
}

/// Echoes, and sends a datagram to the group each millisecond, until the client is done.
fn echo_and_publish(client: Command, device: &str) -> Counters {
    let mut stack = stack(device, |_| ());
    let mut next_datagram = Nanos::ZERO;
    serve(&mut stack, client, |stack| {
        echo(stack);
        stack.flush(now());
        if now() >= next_datagram {
            assert!(stack.send_datagram(GROUP, b"prices"));
            next_datagram = now().after(Nanos::from_millis(1));
        }
        true
    });
    let counted = stack.device().stats();
    assert!(counted.rx_packets > 0 && counted.tx_packets > 0, "{counted:?}");
    *stack.counters()
}

/// Pings the stack with this many bytes and checks the answer.
fn ping(length: usize) {
    let socket = Socket::new(Domain::IPV4, Type::RAW, Some(Protocol::ICMPV4)).unwrap();
    socket.set_read_timeout(Some(PATIENCE)).unwrap();
    socket.connect(&SocketAddrV4::new(OURS, 0).into()).unwrap();
    let mut request = vec![0; 8 + length];
    request[0] = 8;
    request[8..].fill(7);
    let check = checksum(sum(0, &request));
    request[2..4].copy_from_slice(&check.to_be_bytes());
    socket.send(&request).unwrap();
    let mut bytes = [0; 2_048];
    let count = (&socket).read(&mut bytes).unwrap();
    let (_, answer) = Ipv4Header::parse(&bytes[..count]).unwrap();
    assert_eq!((answer[0], &answer[8..]), (0, &request[8..]), "{length} bytes");
}

/// Sends a datagram whose checksum is wrong.
fn send_damaged() {
    let socket = Socket::new(Domain::IPV4, Type::RAW, Some(Protocol::UDP)).unwrap();
    socket.connect(&SocketAddrV4::new(OURS, 0).into()).unwrap();
    socket.send(&[0, 1, 0, 2, 0, 12, 0x12, 0x34, b'd', b'a', b't', b'a']).unwrap();
}

fn be_a_client() {
    let member = UdpSocket::bind(GROUP).unwrap();
    member.join_multicast_v4(GROUP.ip(), &THEIRS).unwrap();
    member.set_read_timeout(Some(PATIENCE)).unwrap();
    let mut datagram = [0; 16];
    let (count, from) = member.recv_from(&mut datagram).unwrap();
    assert_eq!((&datagram[..count], from.ip()), (&b"prices"[..], OURS.into()));

    // The second ping fills the longest frame.
    ping(56);
    ping(1_472);
    send_damaged();
    let connect = || {
        let stream =
            TcpStream::connect_timeout(&SocketAddrV4::new(OURS, PORT).into(), PATIENCE).unwrap();
        stream.set_nodelay(true).unwrap();
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        stream
    };
    // Many small messages on several connections at once.
    let mut streams: Vec<_> = (0..8).map(|_| connect()).collect();
    for round in 0..200_u32 {
        for stream in &mut streams {
            stream.write_all(&round.to_be_bytes()).unwrap();
        }
        for stream in &mut streams {
            let mut bytes = [0; 4];
            stream.read_exact(&mut bytes).unwrap();
            assert_eq!(u32::from_be_bytes(bytes), round);
        }
    }
    drop(streams);

    // Many bytes at once, and an orderly end.
    let mut stream = connect();
    let bulk: Vec<u8> = (0..=250).cycle().take(1_000_000).collect();
    let mut writer = stream.try_clone().unwrap();
    let sent = bulk.clone();
    let writing = std::thread::spawn(move || writer.write_all(&sent).unwrap());
    let mut received = vec![0; bulk.len()];
    stream.read_exact(&mut received).unwrap();
    writing.join().unwrap();
    assert!(received == bulk);
    stream.shutdown(std::net::Shutdown::Write).unwrap();
    assert_eq!(stream.read(&mut received).unwrap(), 0);
}

#[test]
fn datagrams_are_echoed_over_dpdk_and_those_to_other_ports_dropped() {
    both_ends(BEYOND_THE_WIRE, echo_datagrams, send_datagrams);
}

/// Source ports whose datagrams are echoed.
const ECHO_PORTS: std::ops::RangeInclusive<u16> = 46_000..=46_009;
const ECHOES: u32 = 500;

/// Echoes until the client is done. The client sent its datagrams to other ports before the echoes
/// that it waits for.
fn echo_datagrams(client: Command) {
    let stack = stack(AF_PACKET, |config| config.receive_port = Some(PORT));
    let (mut transport, mut others) = (WithEcho::new(stack, ECHO_PORTS), Vec::new());
    serve(&mut transport, client, |transport| {
        while transport.poll(now()) + transport.flush(now()) > 0 {}
        while let Some((from, payload)) = transport.next_datagram() {
            others.push((from.port(), payload.to_vec()));
        }
        true
    });
    assert_eq!(others, [(ECHO_PORTS.end() + 1, b"order".to_vec())], "{transport:?}");
    let said = format!("{transport:?}");
    for count in ["datagrams_unwanted: 1", "datagrams_lost: 0", "malformed: 0"] {
        assert!(said.contains(count), "{count} in {said}");
    }
}

fn send_datagrams() {
    let socket = |port| {
        let socket = UdpSocket::bind(SocketAddrV4::new(THEIRS, port)).unwrap();
        socket.set_read_timeout(Some(PATIENCE)).unwrap();
        // Connected, so that the kernel would report an ICMP error.
        socket.connect(SocketAddrV4::new(OURS, PORT)).unwrap();
        socket
    };
    let echoed = socket(*ECHO_PORTS.start());
    let other = socket(ECHO_PORTS.end() + 1);
    let elsewhere = socket(ECHO_PORTS.end() + 2);
    elsewhere.connect(SocketAddrV4::new(OURS, PORT + 1)).unwrap();
    other.send(b"order").unwrap();
    elsewhere.send(b"order").unwrap();
    let longest: Vec<u8> = (0..=250).cycle().take(1_472).collect();
    for round in 0..ECHOES {
        let sent = &longest[..round as usize * 7 % (longest.len() + 1)];
        echoed.send(sent).unwrap();
        let mut bytes = [0; 2_048];
        let count = echoed.recv(&mut bytes).unwrap();
        assert!(&bytes[..count] == sent, "round {round}");
    }
    elsewhere.set_nonblocking(true).unwrap();
    let told = elsewhere.recv(&mut [0; 16]).unwrap_err();
    assert_eq!(told.kind(), ErrorKind::WouldBlock, "no answer, and no ICMP error");
}

#[test]
fn client_that_lost_power_reconnects_at_once_from_the_same_port() {
    let server = |client| {
        let counters = echo_and_publish(client, AF_PACKET);
        assert_eq!((counters.opened, counters.rst_sent), (5, 0), "{counters:?}");
        assert!(counters.challenged > 0, "{counters:?}");
    };
    both_ends(BEYOND_THE_WIRE, server, || {
        drop(echoed_from_one_port());
        // The kernel answers our challenge with a reset and repeats its SYN at once. If that one
        // fails too, the next follows after a second. A server that gets no core for a second has
        // the same effect, so only the best attempt counts.
        let repeated = [(); 4].map(|()| repeated_syns(echoed_from_one_port).1);
        assert!(repeated.iter().any(|&syns| syns <= 1), "repeated SYNs: {repeated:?}");
    });
}

/// A working connection, always from the same port. When it is dropped, the server is not told.
fn echoed_from_one_port() -> Unplugged {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
    socket.set_reuse_address(true).unwrap();
    socket.bind(&SocketAddrV4::new(THEIRS, 45_000).into()).unwrap();
    socket.connect_timeout(&SocketAddrV4::new(OURS, PORT).into(), PATIENCE).unwrap();
    socket.set_read_timeout(Some(PATIENCE)).unwrap();
    // Closes with a single reset, which is lost because the link is down.
    socket.set_linger(Some(Duration::ZERO)).unwrap();
    let mut stream = TcpStream::from(socket);
    let mut bytes = [0; 5];
    stream.write_all(b"hello").unwrap();
    stream.read_exact(&mut bytes).unwrap();
    assert_eq!(&bytes, b"hello");
    Unplugged(Some(stream))
}

/// A connection whose end does not reach the server, because the link is down when it closes.
struct Unplugged(Option<TcpStream>);

impl Drop for Unplugged {
    fn drop(&mut self) {
        run("ip link set lab0 down");
        self.0 = None;
        run("ip link set lab0 up");
    }
}
