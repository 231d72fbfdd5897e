//! What happened, read from the event log in the plainest way.

use std::collections::BTreeMap;

use rialto::event_store::Reader;
use rialto::types::event::Event;
use rialto::types::{OrderState, Price};
use rialto_site::Exchange;

#[derive(Debug, Default)]
pub(crate) struct Log {
    /// By the sequence of the event that accepted them.
    pub(crate) orders: BTreeMap<u64, Order>,
    pub(crate) fills: Vec<Fill>,
    /// The events of orders, by sequence.
    pub(crate) changes: BTreeMap<u64, Change>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Order {
    pub(crate) account: u32,
    pub(crate) client_id: String,
    /// The first order of its chain of replaces.
    pub(crate) root: u64,
    pub(crate) successor: Option<u64>,
    pub(crate) leaves: u32,
    pub(crate) is_canceled: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Fill {
    pub(crate) match_number: u64,
    pub(crate) order: u64,
    pub(crate) shares: u32,
    /// The price as it was corrected, and as it was traded.
    pub(crate) cents: u64,
    pub(crate) first_cents: u64,
    pub(crate) is_busted: bool,
}

/// An event of an order, and the state of the order's chain after it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Change {
    pub(crate) order: u64,
    pub(crate) root: u64,
    pub(crate) kind: Kind,
    pub(crate) leaves: u32,
    /// Shares and cents, net of busts and corrections.
    pub(crate) executed: (u32, u64),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Accepted,
    Replaced,
    Executed,
    Canceled,
    Busted,
    Corrected,
}

fn cents(price: Price) -> u64 {
    price.0 / 100
}

/// A decimal price in cents.
pub(crate) fn cents_of(text: &str) -> u64 {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    format!("{whole}{}", &format!("{fraction}00")[..2]).parse().unwrap()
}

/// Whether a decimal average price is that of these executed shares and cents, within 0.0001.
pub(crate) fn is_average(text: &str, (shares, cents): (u32, u64)) -> bool {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let told: u64 = format!("{whole}{}", &format!("{fraction}0000")[..4]).parse().unwrap();
    told.abs_diff((cents * 100).checked_div(shares.into()).unwrap_or(0)) <= 1
}

impl Log {
    pub(crate) fn read(exchange: &Exchange) -> Self {
        let mut reader = Reader::open(&exchange.logs(1).join("events")).unwrap();
        let mut log = Self::default();
        while let Some(frame) = reader.next_frame().unwrap() {
            for record in frame.records().map(Result::unwrap) {
                let event = Event::parse(record.lines).unwrap();
                if let Some((order, kind)) = log.apply(&event, record.sequence) {
                    let (root, last) = (log.orders[&order].root, log.last_of(order));
                    let (leaves, executed) = (log.orders[&last].leaves, log.executed(last));
                    let change = Change { order, root, kind, leaves, executed };
                    log.changes.insert(record.sequence, change);
                }
            }
        }
        log
    }

    /// The latest order of this order's chain.
    pub(crate) fn last_of(&self, order: u64) -> u64 {
        self.orders[&order].successor.map_or(order, |next| self.last_of(next))
    }

    /// The shares and cents that stand, of this order and those that it replaced.
    pub(crate) fn executed(&self, order: u64) -> (u32, u64) {
        let root = self.orders[&order].root;
        let fills = self.fills.iter().filter(|fill| !fill.is_busted && fill.order <= order);
        let fills = fills.filter(|fill| self.orders[&fill.order].root == root);
        fills.fold((0, 0), |(shares, cents), fill| {
            (shares + fill.shares, cents + u64::from(fill.shares) * fill.cents)
        })
    }

    /// The states that this order's chain has had.
    pub(crate) fn history(&self, order: u64) -> impl Iterator<Item = &Change> {
        let root = self.orders[&order].root;
        self.changes.values().filter(move |change| change.root == root)
    }

    pub(crate) fn named(&self, account: u32, client_id: &str) -> Option<u64> {
        let is_it = |order: &Order| order.account == account && order.client_id == client_id;
        self.orders.iter().find(|(_, order)| is_it(order)).map(|(number, _)| *number)
    }

    pub(crate) fn fills_of(&self, account: u32) -> impl Iterator<Item = &Fill> {
        self.fills.iter().filter(move |fill| self.orders[&fill.order].account == account)
    }

    fn apply(&mut self, event: &Event<'_>, sequence: u64) -> Option<(u64, Kind)> {
        let entered = |account, root, state: u8, shares| {
            let leaves = if state == OrderState::Dead.byte() { 0 } else { shares };
            Order { account, root, leaves, is_canceled: leaves == 0, ..Order::default() }
        };
        match event {
            Event::Accepted(e) => {
                let order = entered(e.account.0, sequence, e.order_state, e.quantity.0);
                self.orders.insert(sequence, order);
                Some((sequence, Kind::Accepted))
            }
            Event::Replaced(e) => {
                let original = self.order(e.original.0);
                (original.successor, original.leaves) = (Some(sequence), 0);
                let order = entered(e.account.0, original.root, e.order_state, e.quantity.0);
                self.orders.insert(sequence, order);
                Some((sequence, Kind::Replaced))
            }
            Event::OrderIdentified(e) => {
                self.order(e.order.0).client_id = e.client_order_id.to_string();
                None
            }
            Event::Executed(e) => {
                self.order(e.order.0).leaves = e.leaves.0;
                self.fills.push(Fill {
                    match_number: e.match_number.0,
                    order: e.order.0,
                    shares: e.quantity.0,
                    cents: cents(e.price),
                    first_cents: cents(e.price),
                    is_busted: false,
                });
                Some((e.order.0, Kind::Executed))
            }
            Event::Canceled(e) => {
                let order = self.order(e.order.0);
                (order.leaves, order.is_canceled) = (e.leaves.0, true);
                Some((e.order.0, Kind::Canceled))
            }
            Event::FillBusted(e) => {
                self.fill(e.match_number.0, e.order.0).is_busted = true;
                Some((e.order.0, Kind::Busted))
            }
            Event::FillCorrected(e) => {
                self.fill(e.match_number.0, e.order.0).cents = cents(e.price);
                Some((e.order.0, Kind::Corrected))
            }
            _ => None,
        }
    }

    fn order(&mut self, number: u64) -> &mut Order {
        self.orders.get_mut(&number).unwrap()
    }

    fn fill(&mut self, match_number: u64, order: u64) -> &mut Fill {
        let mut fills = self.fills.iter_mut();
        fills.find(|fill| (fill.match_number, fill.order) == (match_number, order)).unwrap()
    }
}
