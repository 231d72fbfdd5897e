//! Our stack with Linux's TCP as the broker, on a link that loses segments or is slow and narrow.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddrV4, TcpStream};
use std::process::Command;
use std::thread;
use std::time::Duration;

use rialto::net::stack::Counters;
use rialto::net::{NetEvent, Transport as _};
use rialto::types::Nanos;
use rialto_lab::network::{lose_segments, tcp_counter};

use crate::lab::{
    BEYOND_THE_WIRE, OURS, PATIENCE, PORT, THEIRS, both_ends, echo_at, now, run, serve, stack,
};

const AF_PACKET: &str = "net_af_packet0,iface=rialto0";
const ORDER_BYTES: usize = 50;
const ORDERS: usize = 2_000;
const REPLAY_SEGMENTS: usize = 1_500;
const REPLAY_BYTES: usize = REPLAY_SEGMENTS * 1_460;
const PAUSE: Duration = Duration::from_micros(100);

fn stream_of(bytes: usize) -> Vec<u8> {
    (0..=250).cycle().take(bytes).collect()
}

fn connect() -> TcpStream {
    let stream =
        TcpStream::connect_timeout(&SocketAddrV4::new(OURS, PORT).into(), PATIENCE).unwrap();
    stream.set_nodelay(true).unwrap();
    stream.set_read_timeout(Some(PATIENCE)).unwrap();
    stream
}

fn assert_receives(mut stream: &TcpStream, bytes: usize) {
    let mut received = vec![0; bytes];
    stream.read_exact(&mut received).unwrap();
    assert!(received == stream_of(bytes));
    assert!(tcp_counter("TCPOFOQueue").unwrap() > 0, "no segment of the stack was lost");
}

/// The stack's clock runs at a hundredth of the speed, so that a busy host causes no probes.
#[test]
fn a_busy_sessions_lost_answers_are_repeated_when_linux_reports_them() {
    let server = |client| {
        lose_segments(3).unwrap();
        let mut stack =
            stack(AF_PACKET, |config| config.frames_per_second_per_source_max = u32::MAX);
        serve(&mut stack, client, |stack| {
            let slowed = Nanos(now().0 / 100);
            echo_at(stack, slowed);
            if stack.flush(slowed) == 0 {
                thread::sleep(PAUSE);
            }
            true
        });
        let counters = stack.counters();
        assert!(counters.repeated > 2 * counters.tail_probes, "{counters:?}");
    };
    both_ends(BEYOND_THE_WIRE, server, || {
        let mut stream = connect();
        let reader = stream.try_clone().unwrap();
        let reading = thread::spawn(move || assert_receives(&reader, ORDERS * ORDER_BYTES));
        // Further orders follow, whose answers show the loss of the last ones.
        let orders = stream_of(251 * ORDER_BYTES);
        for order in orders.chunks(ORDER_BYTES).cycle().take_while(|_| !reading.is_finished()) {
            stream.write_all(order).unwrap();
            thread::sleep(PAUSE);
        }
        reading.join().unwrap();
        assert!(tcp_counter("RetransSegs").unwrap() > 0, "no order was lost");
    });
}

/// Sends a long stream to the client.
fn replay(client: Command) -> Counters {
    let mut stack = stack(AF_PACKET, |config| config.gateway = Some(THEIRS));
    let stream = stream_of(REPLAY_BYTES);
    let mut unsent = &stream[..];
    serve(&mut stack, client, |stack| {
        let work = stack.poll(now());
        while let Some(event) = stack.next_event() {
            if let NetEvent::Opened { connection, .. } | NetEvent::Writable(connection) = event {
                let part;
                (part, unsent) = unsent.split_at(unsent.len().min(stack.send_room(connection)));
                assert!(part.is_empty() || stack.send(connection, part));
            }
        }
        if work + stack.flush(now()) == 0 {
            thread::sleep(PAUSE);
        }
        true
    });
    *stack.counters()
}

#[test]
fn a_replay_over_a_lossy_link_repeats_little_more_than_was_lost() {
    let server = |client| {
        lose_segments(2).unwrap();
        let counters = replay(client);
        assert!((1..REPLAY_SEGMENTS as u64 / 6).contains(&counters.repeated), "{counters:?}");
    };
    both_ends(BEYOND_THE_WIRE, server, || assert_receives(&ask_for_replay(), REPLAY_BYTES));
}

/// The request also completes a handshake whose last ACK was lost.
fn ask_for_replay() -> TcpStream {
    let mut stream = connect();
    stream.write_all(b"login").unwrap();
    stream
}

#[test]
fn a_replay_arrives_through_a_router_with_a_slow_and_narrow_line() {
    let server = |client| {
        for command in [
            "ip netns add far",
            "ip -n brokers link add wan type veth peer name eth0 netns far",
            "ip -n brokers addr add 10.9.2.1/24 dev wan",
            "ip -n brokers link set wan up",
            "ip -n brokers route replace 10.9.2.0/24 dev wan mtu 1400",
            "tc -n brokers qdisc add dev wan root tbf rate 40mbit burst 4000 limit 16000",
            "ip -n far addr add 10.9.2.2/24 dev eth0",
            "ip -n far link set eth0 up",
            "ip -n far route add 10.9.0.0/24 via 10.9.2.1",
        ] {
            run(command);
        }
        let forward = ["sh", "-c", "echo 1 >/proc/sys/net/ipv4/ip_forward"];
        assert!(
            Command::new("ip")
                .args(&BEYOND_THE_WIRE[1..])
                .args(forward)
                .status()
                .unwrap()
                .success()
        );
        let counters = replay(client);
        assert!((1..REPLAY_SEGMENTS as u64 / 3).contains(&counters.repeated), "{counters:?}");
    };
    both_ends(&["ip", "netns", "exec", "far"], server, || {
        assert_receives(&ask_for_replay(), REPLAY_BYTES);
    });
}
