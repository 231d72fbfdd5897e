//! A node as a process of its own, which is gone when it is dropped, and two brokers.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::PathBuf;

use rialto::types::Side;
use rialto_site::{Broker, Exchange, Plan, SOON, order};

pub(crate) struct Site {
    pub(crate) logs: PathBuf,
    pub(crate) exchange: Exchange,
}

impl Site {
    pub(crate) fn new() -> Self {
        let exchange = Exchange::start(&Plan::of_test(env!("CARGO_TARGET_TMPDIR"))).unwrap();
        Self { logs: exchange.logs(1), exchange }
    }

    /// BETA sells 100 shares of ACME at 25.00, of which ALFA buys 60. Both stay logged in.
    pub(crate) fn trade(&self) -> [Broker; 2] {
        [("BETA01", Side::Sell, 100), ("ALFA01", Side::Buy, 60)].map(|(port, side, quantity)| {
            let mut broker = self.exchange.broker(port);
            broker.enters(order(side, quantity, "ACME", "25.00"));
            assert!(broker.hears().starts_with("accepted"), "{port}");
            broker
        })
    }
}

/// Asks over HTTP, and returns the status and the body.
pub(crate) fn get(address: SocketAddr, path: &str) -> (u16, String) {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(SOON)).unwrap();
    // HTTP/1.0: the answer comes in one piece, and its end is that of the connection.
    write!(stream, "GET {path} HTTP/1.0\r\nHost: test\r\n\r\n").unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    let (head, body) = answer.split_once("\r\n\r\n").unwrap();
    (head.split(' ').nth(1).unwrap().parse().unwrap(), body.to_owned())
}

/// No test: it is the process of a node where the environment says so.
#[test]
fn a_node() {
    rialto_site::be_a_node();
}
