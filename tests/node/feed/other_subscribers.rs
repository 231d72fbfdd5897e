//! A subscriber that shares no code with the exchange rebuilds every book: `nasdaq-protocols` reads
//! the snapshot, `moldudp` the datagrams and `itchy` the messages. `hwconfig/setup.sh test`
//! installs the first two.

use std::collections::HashMap;
use std::fs::File;
use std::io::{BufRead as _, BufReader, Write as _};
use std::process::Stdio;

use itchy::{Body, MessageStream, Side};
use rialto::types::{
    BookDumpHeader, BookDumpOrder, OrderRef, Price, Quantity, Symbol, write_book_dump,
};
use rialto_harness::{Node, Setup, python};

use crate::replay::{last_feed_sequence, read_log};
use crate::traffic::Traffic;

const SUBSCRIBER: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/tests/parties/nasdaq_protocols/subscriber.py");

/// The books, built from the messages that itchy decodes. Each order has its number in the order of
/// arrival.
#[derive(Default)]
struct Books {
    orders: HashMap<u64, (usize, BookDumpOrder)>,
    arrivals: usize,
}

impl Books {
    fn add(&mut self, order: BookDumpOrder) {
        self.arrivals += 1;
        let before = self.orders.insert(order.order.0, (self.arrivals, order));
        assert!(before.is_none(), "an order is added twice");
    }

    fn reduce(&mut self, reference: u64, shares: u32) {
        let (_, order) = self.orders.get_mut(&reference).expect("it was added");
        order.quantity.0 -= shares;
        if order.quantity.is_zero() {
            self.orders.remove(&reference);
        }
    }

    fn apply(&mut self, body: Body) {
        match body {
            Body::AddOrder(add) => self.add(BookDumpOrder {
                symbol: Symbol::new(add.stock.trim_end()).unwrap(),
                buy: add.side == Side::Buy,
                price: Price(add.price.raw().into()),
                order: OrderRef(add.reference),
                quantity: Quantity(add.shares),
            }),
            Body::OrderExecuted { reference, executed, .. }
            | Body::OrderExecutedWithPrice { reference, executed, .. } => {
                self.reduce(reference, executed);
            }
            Body::OrderCancelled { reference, cancelled } => self.reduce(reference, cancelled),
            Body::DeleteOrder { reference } => {
                self.orders.remove(&reference).expect("it was added");
            }
            Body::ReplaceOrder(replace) => {
                let (_, old) = self.orders.remove(&replace.old_reference).expect("it was added");
                self.add(BookDumpOrder {
                    price: Price(replace.price.raw().into()),
                    order: OrderRef(replace.new_reference),
                    quantity: Quantity(replace.shares),
                    ..old
                });
            }
            _ => {}
        }
    }

    /// The books in the format of `--books-out`.
    fn text(self, sequence: u64) -> String {
        let mut orders: Vec<_> = self.orders.into_values().collect();
        orders.sort_by_key(|(arrival, _)| *arrival);
        let header = BookDumpHeader { sequence, gaps: 0, complete: true };
        let mut text = String::new();
        let orders = orders.into_iter().map(|(_, order)| order).collect();
        write_book_dump(&mut text, header, orders).unwrap();
        text
    }
}

#[test]
fn a_late_third_party_subscriber_that_loses_datagrams_gets_every_book() {
    let mut node = Node::start_with(&Setup { recovery: true, ..Setup::default() });
    let site = &node.site;
    let traffic = Traffic::start(&node, 22);
    traffic.wait(2_000);
    let messages = site.disk.join("messages");
    let mut subscriber = python()
        .arg(SUBSCRIBER)
        .args([site.feed.to_string(), site.requests.to_string(), site.snapshots.to_string()])
        .arg(&messages)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut said = BufReader::new(subscriber.stdout.take().unwrap()).lines();
    assert_eq!(said.next().expect("it ended early").unwrap(), "joined");
    traffic.wait(8_000);
    traffic.finish();
    let last = last_feed_sequence(&read_log(&site.events()));
    writeln!(subscriber.stdin.take().unwrap(), "{last}").unwrap();
    let recovered = said.next().expect("it ended early").unwrap();
    assert!(subscriber.wait().unwrap().success());
    assert_ne!(recovered, "recovered 0", "nothing was lost");

    let mut books = Books::default();
    for message in MessageStream::from_reader(File::open(&messages).unwrap()) {
        books.apply(message.unwrap().body);
    }
    assert_eq!(books.text(last), node.stop_in_order());
}
