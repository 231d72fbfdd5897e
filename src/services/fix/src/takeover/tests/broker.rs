//! A model of a broker's engine, with the habits of `QuickFIX`.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::fields::{number_of, value_of};

#[derive(Debug, Default)]
pub(super) struct ModelInitiator {
    /// By `MsgSeqNum` from 1: the `ClOrdID` of an order, or `None` for a session message.
    sent: Vec<Option<u64>>,
    /// The last `MsgSeqNum` received in sequence.
    pub(super) last_in: u64,
    /// Messages on their way to the gateway, without the rest of their header.
    pub(super) wire: VecDeque<String>,
    pub(super) is_logged_on: bool,
    /// The broker has reset its sequence numbers to 1, and no gateway has confirmed that.
    is_resetting: bool,
    /// The highest number seen above a gap that is requested.
    requested: u64,
    pub(super) orders: u64,
    /// The orders that have had no answer since the last reset.
    pub(super) open: BTreeSet<u64>,
    pub(super) rejected: BTreeSet<u64>,
    /// How often each event was reported.
    pub(super) told: BTreeMap<u64, u32>,
}

impl ModelInitiator {
    fn send(&mut self, kind: &str, body: &str) {
        self.sent.push(None);
        self.wire.push_back(format!("35={kind}|34={}|{body}", self.sent.len()));
    }

    /// Without a session the order is only stored, and goes out when it is requested.
    pub(super) fn order(&mut self) {
        self.orders += 1;
        self.open.insert(self.orders);
        self.sent.push(Some(self.orders));
        if self.is_logged_on {
            self.wire.push_back(format!("35=D|34={}|11={}", self.sent.len(), self.orders));
        }
    }

    pub(super) fn reset(&mut self) {
        self.is_resetting = true;
    }

    pub(super) fn logon(&mut self, has_next_expected: bool) -> String {
        let mut body = "98=0|108=30".to_owned();
        if self.is_resetting {
            (self.sent, self.last_in, self.open) = (Vec::new(), 0, BTreeSet::new());
            body += "|141=Y";
        } else if has_next_expected {
            body = format!("{body}|789={}", self.last_in + 1);
        }
        self.send("A", &body);
        self.wire.pop_back().unwrap()
    }

    pub(super) fn disconnect(&mut self) {
        (self.wire, self.is_logged_on, self.requested) = (VecDeque::new(), false, 0);
    }

    fn resend(&mut self, first: u64) {
        for (number, order) in (1..).zip(&self.sent).filter(|(number, _)| *number >= first) {
            self.wire.push_back(match order {
                Some(id) => format!("35=D|34={number}|43=Y|122=NOW|11={id}"),
                None => format!("35=4|34={number}|43=Y|123=Y|36={}", number + 1),
            });
        }
    }

    /// Takes a message. Returns whether the connection stays.
    pub(super) fn hear(&mut self, frame: &[u8]) -> bool {
        let number = |tag| value_of(frame, tag).and_then(number_of);
        let (kind, given) = (value_of(frame, 35).unwrap(), number(34).unwrap());
        assert_ne!(kind, b"3", "{}", frame.escape_ascii());
        if given <= self.last_in {
            assert!(value_of(frame, 43).is_some(), "too low: {}", frame.escape_ascii());
            return true;
        } else if kind == b"5" {
            self.last_in += 1;
            return false;
        }
        self.is_logged_on |= kind == b"A";
        self.is_resetting &= value_of(frame, 141).is_none();
        if number(789).is_some() {
            // The gateway resends unasked.
            self.requested = given;
        }
        if given > self.last_in + 1 && self.requested <= self.last_in {
            self.requested = given;
            self.send("2", &format!("7={}|16=0", self.last_in + 1));
        }
        if let Some(first) = number(7).or(number(789)) {
            self.resend(first);
        }
        if given == self.last_in + 1 {
            self.last_in = number(36).map_or(given, |next| next - 1);
            self.take(kind, frame);
        }
        true
    }

    fn take(&mut self, kind: &[u8], frame: &[u8]) {
        let number = |tag| value_of(frame, tag).and_then(number_of);
        match kind {
            b"1" => self.send("0", &format!("112={}", number(112).unwrap())),
            b"8" => {
                self.open.remove(&number(11).unwrap());
                let Some(event) = number(17) else {
                    self.rejected.extend(number(11));
                    return;
                };
                let times = self.told.entry(event).or_default();
                *times += 1;
                assert!(
                    *times == 1 || value_of(frame, 97).is_some(),
                    "{event} is repeated unmarked"
                );
            }
            _ => {}
        }
    }
}
