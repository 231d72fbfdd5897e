//! A model of a host's gateway, around the real [`Protocol`] and [`Tenure`].

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::ops::Range;

use ironfix_core::message::MsgType;

use crate::fields::{number_of, value_of};
use crate::protocol::{
    Now, Numbered, Protocol, Received, SessionIdentity, Start, Store, StoredMessage, is_resent,
};
use crate::settings::Version;
use crate::takeover::mark::{Point, Token};
use crate::takeover::tenure::{Contents, Opening, Tenure};
use crate::wire::{Inbound, OutboundMessage};

/// The journal and the files beside it.
#[derive(Debug, Default)]
pub(super) struct Disk {
    pub(super) token: Option<Token>,
    pub(super) end: Point,
    messages: BTreeMap<u64, Vec<u8>>,
    poss_resend_through: u64,
}

#[derive(Debug)]
pub(super) struct State {
    pub(super) tenure: Tenure,
    pub(super) disk: Disk,
    last_processed: u64,
    /// The orders on their way to the exchange, with their numbers.
    pub(super) pending: VecDeque<(u64, u64)>,
    /// The reports up to this event were given up by a reset.
    pub(super) given_up: u64,
}

#[derive(Debug)]
pub(super) struct Journal(pub(super) RefCell<State>);

impl Disk {
    /// A reject in the journal is final.
    fn has_reject(&self, id: u64) -> bool {
        let number = |message: &[u8], tag| value_of(message, tag).and_then(number_of);
        self.messages
            .values()
            .any(|sent| number(sent, 11) == Some(id) && number(sent, 17).is_none())
    }
}

impl State {
    fn done(&self) -> u64 {
        let open = self.pending.iter().map(|(number, _)| *number).find(|number| *number > 0);
        open.map_or(self.last_processed, |number| number - 1)
    }
}

impl Store for Journal {
    fn append(&self, bytes: &[u8], messages: &[Numbered]) -> io::Result<()> {
        let state = &mut *self.0.borrow_mut();
        for Numbered { number, msg_type: kind, range, event } in messages {
            let (next, reported_event) = (number + 1, state.disk.end.reported_event.max(*event));
            state.disk.end = Point { next, reported_event, answered_seq_num: state.done() };
            if is_resent(kind.as_str()) {
                state.disk.messages.insert(*number, bytes[range.clone()].to_vec());
            }
            let has_notice = *kind == MsgType::News;
            state.tenure.on_journaled(
                state.disk.end,
                Contents { has_report: is_resent(kind.as_str()), has_notice },
            );
        }
        Ok(())
    }

    fn read(&self, numbers: Range<u64>, _bytes_max: usize) -> io::Result<Vec<StoredMessage>> {
        let messages = &self.0.borrow().disk.messages;
        Ok(messages
            .range(numbers)
            .map(|(number, bytes)| StoredMessage { number: *number, frame: bytes.clone() })
            .collect())
    }

    fn reset(&self) -> io::Result<()> {
        let state = &mut *self.0.borrow_mut();
        if !state.tenure.awaits_position() {
            state.given_up = state.disk.end.reported_event;
        }
        state.tenure.reset();
        state.disk.messages.clear();
        (state.disk.token, state.disk.end) = (Some(state.tenure.mark().token), state.tenure.now());
        state.last_processed = 0;
        state.pending.iter_mut().for_each(|(number, _)| *number = 0);
        Ok(())
    }

    fn is_marked(&self) -> bool {
        true
    }

    fn awaits_position(&self) -> bool {
        self.0.borrow().tenure.awaits_position()
    }

    fn set_position(&self, expected: u64) -> io::Result<u64> {
        let state = &mut *self.0.borrow_mut();
        let point = state.tenure.set_position(expected);
        (state.disk.end, state.last_processed) = (state.tenure.now(), point.answered_seq_num);
        Ok(point.answered_seq_num + 1)
    }

    fn begin_probe(&self) -> bool {
        let state = &mut *self.0.borrow_mut();
        state.tenure.on_journaled(
            Point { answered_seq_num: state.done(), ..state.disk.end },
            Contents::default(),
        );
        state.tenure.begin_probe()
    }

    fn acknowledge(&self) {
        self.0.borrow_mut().tenure.acknowledge();
    }
}

/// A process that has begun a claim.
#[derive(Debug)]
pub(super) struct Gateway {
    pub(super) journal: Journal,
    /// `None` once the journal is ready.
    pub(super) opening: Option<Opening>,
    /// The version of the last mark that it has seen.
    pub(super) version: u64,
    /// The last event before another host began to lead.
    pub(super) horizon: Option<usize>,
    pub(super) protocol: Option<Protocol>,
    /// Journaled bytes that have not left.
    pub(super) output: Vec<u8>,
}

impl Gateway {
    pub(super) fn new((tenure, opening): (Tenure, Opening), disk: Disk, version: u64) -> Self {
        let state =
            State { tenure, disk, last_processed: 0, pending: VecDeque::new(), given_up: 0 };
        let (journal, opening) = (Journal(RefCell::new(state)), Some(opening));
        Self { journal, opening, version, horizon: None, protocol: None, output: Vec::new() }
    }

    pub(super) fn state(&mut self) -> &mut State {
        self.journal.0.get_mut()
    }

    /// Answers a Logon, if the log, which has `events`, has the claim.
    pub(super) fn accept(&mut self, logon: &[u8], events: usize, now: Now) -> bool {
        let state = self.journal.0.get_mut();
        if !state.tenure.is_owner() {
            return false;
        }
        if let Some(opening) = self.opening.take() {
            if opening != Opening::Continued {
                state.disk = Disk { poss_resend_through: events as u64, ..Disk::default() };
            }
            (state.disk.token, state.disk.end) =
                (Some(state.tenure.mark().token), state.tenure.now());
            state.last_processed = state.disk.end.answered_seq_num;
        }
        state.tenure.on_connection();
        let (next_out, next_in) = (state.disk.end.next, state.last_processed + 1);
        let start = Start { next_out, next_in, is_reset_owed: false, refusal: None };
        let (exchange, broker) = ("RIALTO".into(), "ALFA".into());
        let identity =
            SessionIdentity { version: Version::Fix44, milliseconds: false, exchange, broker };
        let inbound = Inbound::parse(logon).unwrap();
        let protocol = Protocol::accept(identity, &inbound.message, start, &self.journal, now);
        if protocol.is_active() {
            self.state().tenure.on_logon(value_of(logon, 34).and_then(number_of).unwrap());
            self.state().last_processed = protocol.last_in();
        }
        self.protocol = Some(protocol);
        true
    }

    /// Handles a message. `log` has the order of each event. With `refuses`, the gateway rejects
    /// new orders for a reason that passes.
    pub(super) fn receive(&mut self, frame: Vec<u8>, log: &[u64], refuses: bool, now: Now) {
        let Self { journal, protocol: Some(protocol), horizon, .. } = self else { return };
        let log = &log[..horizon.unwrap_or(log.len())];
        let mut receive: fn(&mut Protocol, &Inbound<'_>, &Journal, Now) -> Received =
            Protocol::receive;
        let mut next = Some(frame);
        while let Some(frame) = next {
            if receive(protocol, &Inbound::parse(&frame).unwrap(), journal, now)
                == Received::ForApplication
            {
                let [number, id] =
                    [34, 11].map(|tag| value_of(&frame, tag).and_then(number_of).unwrap());
                let state = journal.0.get_mut();
                let may_be_answered_elsewhere = state.tenure.on_request(number);
                if log.contains(&id) {
                    // Its report comes from the log.
                } else if may_be_answered_elsewhere || refuses || state.disk.has_reject(id) {
                    let mut reject = OutboundMessage::new(MsgType::ExecutionReport);
                    protocol.send(reject.push_uint(11, id), now);
                } else {
                    state.pending.push_back((number, id));
                }
            }
            let state = journal.0.get_mut();
            state.last_processed = state.last_processed.max(protocol.last_in());
            (next, receive) = (protocol.next_held(), Protocol::receive_next);
        }
        self.flush(now);
    }

    /// Journals the reports of at most `count` events.
    pub(super) fn report(&mut self, log: &[u64], count: usize, now: Now) {
        let Disk { end, poss_resend_through, .. } = self.state().disk;
        let events = (1..).zip(&log[..self.horizon.unwrap_or(log.len())]);
        if let Some(protocol) = self.protocol.as_mut().filter(|protocol| protocol.takes_reports()) {
            for (event, id) in events.filter(|(event, _)| *event > end.reported_event).take(count) {
                let mut report = OutboundMessage::new(MsgType::ExecutionReport);
                if event <= poss_resend_through {
                    report.push_bool(97, true);
                }
                protocol.send_report(
                    report.push_uint(17, event).push_uint(11, *id),
                    Some(event),
                    now,
                );
            }
        }
        self.flush(now);
    }

    pub(super) fn flush(&mut self, now: Now) {
        let mut bytes = Vec::new();
        if let Some(protocol) = &mut self.protocol {
            protocol.flush(&self.journal, &mut bytes, now);
        }
        self.output.extend(bytes);
    }
}
