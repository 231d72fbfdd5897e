//! A node as a process of its own, which is gone when it is dropped, and two brokers.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::PathBuf;
use std::time::{Duration, Instant};

use rialto::client::{Incoming, SessionClient};
use rialto::types::{Price, Quantity, Side, Symbol, TimeInForce, UserRefNum};
use rialto::wire::ouch::{Enter, Options};
use rialto_site::{Exchange, Plan, SOON};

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
    pub(crate) fn trade(&self) -> [SessionClient; 2] {
        let beta = self.enter("BETA01", Side::Sell, 100);
        let alfa = self.enter("ALFA01", Side::Buy, 60);
        [beta, alfa]
    }

    /// Logs in, and enters an order that the exchange accepts.
    fn enter(&self, port: &str, side: Side, quantity: u32) -> SessionClient {
        let mut client = self.exchange.log_in(port).unwrap();
        let (symbol, price) = (Symbol::new("ACME").unwrap(), Price(250_000));
        let (quantity, number) = (Quantity(quantity), UserRefNum(1));
        let order = Enter::new(number, side, quantity, symbol, price, TimeInForce::Day);
        client.enter(&order, &Options::default()).unwrap();
        client.flush().unwrap();
        let answer = client.receive(SOON).unwrap();
        assert!(matches!(answer, Some(Incoming::Message { .. })), "{port} got no answer");
        client
    }
}

/// Waits until `is_so`.
pub(crate) fn eventually(what: &str, mut is_so: impl FnMut() -> bool) {
    let given_up = Instant::now() + SOON;
    while !is_so() {
        assert!(Instant::now() < given_up, "waited in vain: {what}");
        std::thread::sleep(Duration::from_millis(20));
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
