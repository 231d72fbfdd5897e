//! The open orders of everybody but the replay, from the engine's events. A repair that could move
//! one of them ahead in its queue is not made.

use std::collections::{BTreeSet, HashMap, HashSet};

use rialto_event_store::Reader;
use rialto_protocol::types::event::Event;
use rialto_protocol::types::{AccountId, MatchNumber, OrderState, Price, Symbol};

use crate::market::REPLAY;
use crate::record::Side;

type Level = (Symbol, Side, u64);

#[derive(Debug, Default)]
pub(crate) struct Users {
    /// The event log of a live node, which is read when a question comes.
    log: Option<Reader>,
    /// Without the events, a user may wait anywhere.
    is_blind: bool,
    /// By order reference.
    orders: HashMap<u64, Level>,
    levels: HashMap<Level, BTreeSet<u64>>,
    /// The reference of the newest order that is known.
    pub(crate) newest: u64,
    /// The numbers of the replay's orders that have traded with a user.
    taken: HashSet<u32>,
    /// The first side of the last trade, with its number if it is the replay's.
    trade: Option<(MatchNumber, Option<u32>)>,
}

impl Users {
    pub(crate) fn in_log(log: Reader) -> Self {
        Self { log: Some(log), ..Self::default() }
    }

    pub(crate) fn anywhere() -> Self {
        Self { is_blind: true, ..Self::default() }
    }

    /// The reference of the newest order that waits at a price.
    pub(crate) fn newest_at(&mut self, symbol: Symbol, side: Side, price: u32) -> Option<u64> {
        self.catch_up();
        if self.is_blind {
            return Some(u64::MAX);
        }
        self.levels.get(&(symbol, side, price.into()))?.last().copied()
    }

    pub(crate) fn took_from(&self, number: u32) -> bool {
        self.taken.contains(&number)
    }

    pub(crate) fn open_orders(&mut self) -> u64 {
        self.catch_up();
        self.orders.len() as u64
    }

    pub(crate) fn catch_up(&mut self) {
        let Some(mut log) = self.log.take() else { return };
        loop {
            match log.next_frame() {
                Ok(Some(frame)) => {
                    for record in frame.records().map_while(Result::ok) {
                        if let Ok(event) = Event::parse(record.lines) {
                            self.learn(record.sequence, &event);
                        }
                    }
                }
                Ok(None) => return self.log = Some(log),
                Err(_) => return self.is_blind = true,
            }
        }
    }

    pub(crate) fn learn(&mut self, sequence: u64, event: &Event<'_>) {
        let rests = |account: AccountId, state| {
            account.0 != REPLAY.account && state != OrderState::Dead.byte()
        };
        if let Event::Accepted(it) = event
            && rests(it.account, it.order_state)
        {
            self.open(sequence, it.symbol, it.side, it.price);
        } else if let Event::Replaced(it) = event {
            self.close(it.original.0);
            if rests(it.account, it.order_state) {
                self.open(sequence, it.symbol, it.side, it.price);
            }
        } else if let Event::Executed(it) = event {
            let recorded = (it.account.0 == REPLAY.account).then_some(it.user_ref_num.0);
            let other = self.trade.replace((it.match_number, recorded));
            let other = other.filter(|other| other.0 == it.match_number);
            self.taken.extend(other.and_then(|other| other.1.xor(recorded)));
            if it.leaves.0 == 0 {
                self.close(it.order.0);
            }
        } else if let Event::Canceled(it) = event
            && it.leaves.0 == 0
        {
            self.close(it.order.0);
        }
    }

    fn open(&mut self, reference: u64, symbol: Symbol, side: u8, price: Price) {
        let level = (symbol, if side == b'B' { Side::Buy } else { Side::Sell }, price.0);
        self.orders.insert(reference, level);
        self.levels.entry(level).or_default().insert(reference);
        self.newest = reference;
    }

    fn close(&mut self, reference: u64) {
        if let Some(level) = self.orders.remove(&reference) {
            self.levels.entry(level).or_default().remove(&reference);
        }
    }
}
