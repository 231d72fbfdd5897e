//! A session over UDP through a link that loses, repeats and delays datagrams.

use std::net::{SocketAddr, UdpSocket};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use rialto::client::Incoming;
use rialto::types::Side;
use rialto_harness::{Broker, Node, Rng, SOON, order, said};

use crate::replay::{port_stream, read_log};

#[test]
fn the_stream_is_complete_although_datagrams_are_lost_repeated_and_delayed() {
    const ORDERS: u32 = 600;
    let node = Node::start();
    let seed = rialto_harness::seed();
    let front = UdpSocket::bind("127.0.0.1:0").unwrap();
    let through = front.local_addr().unwrap();
    let is_over = AtomicBool::new(false);
    thread::scope(|scope| {
        scope.spawn(|| lossy(&front, node.site.ufo, Rng::new(seed), &is_over));
        // Ends the other thread even if this one panics.
        let _over = Over(&is_over);
        let mut alfa = Broker::login_over_ufo_to(&node, through, "ALFA01", 1);
        let mut heard = Vec::new();
        let until = Instant::now() + SOON * 2;
        let mut number = 0;
        // Wait for the answers to orders that arrived, and repeat the others.
        while number < ORDERS {
            assert!(Instant::now() < until, "{number} of {ORDERS} orders, seed {seed}");
            for next in number + 1..=(number + 16).min(ORDERS) {
                alfa.enters_as(next, order(Side::Buy, 1, "ACME", "20.00"));
            }
            match alfa.client.receive(Duration::from_millis(20)) {
                Ok(Some(Incoming::Message { message, .. })) => heard.push(said(message)),
                Ok(None) => {}
                other => panic!("{other:?}"),
            }
            // The highest accepted number. Lower numbers were accepted as well, or never will be.
            let taken = heard.last().and_then(|words| words.split(['#', ' ']).nth(2)?.parse().ok());
            number = taken.unwrap_or(number);
        }
        // No order follows the one with the highest number, so the stream is complete.
        let stream = port_stream(&read_log(&node.site.events()), "ALFA01");
        let expected: Vec<_> = stream.iter().map(|message| said(message)).collect();
        assert_eq!(heard, expected, "seed {seed}");
        assert!(heard.len() > 30, "{} messages came through, seed {seed}", heard.len());
    });
}

/// Sets the flag when it is dropped.
struct Over<'a>(&'a AtomicBool);

impl Drop for Over<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Forwards datagrams between one client and the exchange, and loses, repeats and delays some of
/// them.
fn lossy(front: &UdpSocket, exchange: SocketAddr, mut random: Rng, is_over: &AtomicBool) {
    let back = UdpSocket::bind("127.0.0.1:0").unwrap();
    back.connect(exchange).unwrap();
    for socket in [front, &back] {
        socket.set_nonblocking(true).unwrap();
    }
    let mut client = None;
    let mut late: Vec<(bool, Vec<u8>)> = Vec::new();
    let mut datagram = [0; 2_000];
    while !is_over.load(Ordering::Relaxed) {
        let mut came = Vec::new();
        while let Ok((size, from)) = front.recv_from(&mut datagram) {
            client = Some(from);
            came.push((true, datagram[..size].to_vec()));
        }
        while let Ok(size) = back.recv(&mut datagram) {
            came.push((false, datagram[..size].to_vec()));
        }
        thread::sleep(Duration::from_micros(200));
        for (up, bytes) in came {
            match random.index(10) {
                0 => {}
                1 => late.push((up, bytes)),
                2 => late.extend([(up, bytes.clone()), (up, bytes)]),
                _ => late.insert(0, (up, bytes)),
            }
        }
        let keep = if random.index(4) == 0 { 0 } else { late.len().min(2) };
        while late.len() > keep {
            let (up, bytes) = late.remove(0);
            let _ = match (up, client) {
                (true, _) => back.send(&bytes),
                (false, Some(client)) => front.send_to(&bytes, client),
                (false, None) => Ok(0),
            };
        }
    }
}
