//! BETA trades over OUCH.

use std::collections::HashMap;

use rialto::types::Side;
use rialto::wire::ouch::Outbound;
use rialto_site::{Broker, Exchange, immediate, order};

use crate::oracle::Log;
use crate::script::{Action, Step, price};

const ACCOUNT: u32 = 2001;

pub(crate) struct Trader {
    broker: Broker,
    /// The `UserRefNum` of each step.
    numbers: HashMap<usize, u32>,
}

impl Trader {
    pub(crate) fn new(exchange: &Exchange) -> Self {
        Self { broker: exchange.broker("BETA01"), numbers: HashMap::new() }
    }

    pub(crate) fn send(&mut self, steps: &[Step]) {
        for &Step { number, is_buy, action } in steps {
            self.numbers.insert(number, self.broker.next_ref);
            match action {
                Action::Enter { shares, cents, is_immediate } => {
                    let side = if is_buy { Side::Buy } else { Side::Sell };
                    let order = order(side, shares, "ACME", &price(cents));
                    self.broker.enters(if is_immediate { immediate(order) } else { order });
                }
                Action::Replace { of, shares, cents } => {
                    self.broker.replaces(self.numbers[&of], shares, &price(cents));
                }
                Action::Cancel { of } => self.broker.cancels(self.numbers[&of], 0),
                Action::Status { .. } => {}
            }
        }
    }

    /// Everything that the port hears up to the answer to one more request.
    pub(crate) fn hear_all(&mut self) -> Vec<Vec<u8>> {
        let last = self.broker.buys(1, "NOSUCH", "1.00");
        let is_last = |message: &[u8]| {
            matches!(Outbound::parse(message), Ok(Outbound::Rejected(m, ..))
                if m.user_ref_num.get() == last)
        };
        std::iter::repeat_with(|| self.broker.hears_bytes()).take_while(|m| !is_last(m)).collect()
    }
}

pub(crate) fn compare(heard: &[Vec<u8>], log: &Log) {
    let (mut orders, mut fills) = (0, Vec::new());
    for message in heard {
        match Outbound::parse(message).unwrap() {
            Outbound::Accepted(..) | Outbound::Replaced(..) => orders += 1,
            Outbound::Executed(m, ..) => {
                fills.push((m.match_number.get(), m.quantity.get(), m.price.get() / 100));
            }
            _ => {}
        }
    }
    assert_eq!(orders, log.orders.values().filter(|order| order.account == ACCOUNT).count());
    let logged = log.fills_of(ACCOUNT).map(|f| (f.match_number, f.shares, f.first_cents));
    assert_eq!(fills, logged.collect::<Vec<_>>());
}
