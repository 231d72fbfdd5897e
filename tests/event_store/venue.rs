//! A small venue with some trading, as a command log and its event log.

use std::path::PathBuf;

use rialto::engine::{Capacity, Engine, IndexSeed, SAMPLE_INTERVAL, StateSample};
use rialto::event_store::{LogKind, Options, Writer};
use rialto::types::command::*;
use rialto::types::*;
use rialto_harness::commands::At;
use zerocopy::FromZeros as _;

use super::{SEGMENT, Scratch};

/// Both logs, completely committed and without a writer.
pub(crate) struct Venue(Scratch);

/// The log time of the first frame.
pub(crate) const OPENING: Nanos = Nanos::from_secs(1_772_461_800);
/// Log time between two frames.
pub(crate) const STEP: Nanos = Nanos::from_millis(1);
/// Number of commands before the first order.
pub(crate) const OPENING_COMMANDS: u64 = 14;

impl Venue {
    /// Creates a venue with `rounds` rounds of four commands: an order to sell ACME, an order to
    /// buy a part of it, an order to buy ZETA, and a cancel of the rest of the first order.
    pub(crate) fn with_rounds(rounds: u32) -> Self {
        Self::with(rounds, |_| ())
    }

    /// Creates a venue with `rounds` rounds, in which `change` modifies each order.
    pub(crate) fn with(rounds: u32, change: impl Fn(&mut NewOrder)) -> Self {
        Self::ending(rounds, change, |_| ())
    }

    /// Creates a log that is long enough for a state hash, and ends with that hash plus `wrong_by`.
    pub(crate) fn with_state_hash(wrong_by: u64) -> Self {
        let rounds = u32::try_from(SAMPLE_INTERVAL).unwrap() / 4;
        Self::ending(
            rounds,
            |_| (),
            |logs| {
                let StateSample { at_sequence, hash } = logs.engine.last_sample().unwrap();
                let header = CommandHeader::internal::<StateHash>(OPENING);
                let hash = hash.wrapping_add(wrong_by);
                logs.push(&StateHash { header, at_sequence, hash, ..StateHash::new_zeroed() });
                if wrong_by == 0 {
                    logs.seal();
                } else {
                    logs.seal_commands();
                }
            },
        )
    }

    fn ending(rounds: u32, change: impl Fn(&mut NewOrder), end: impl FnOnce(&mut Logs)) -> Self {
        let scratch = Scratch::new();
        let venue = Self(scratch);
        let mut logs = Logs::open(&venue);
        logs.open_market();
        for round in 0..rounds {
            let number = |n| UserRefNum(round * 4 + n);
            for (n, side, symbol, quantity) in
                [(1, Side::Sell, "ACME", 30), (2, Side::Buy, "ACME", 20), (3, Side::Buy, "ZETA", 5)]
            {
                let session = (PortId(port(n)), logs.epochs[port(n) as usize - 1]);
                let mut order =
                    At(OPENING).order(session, number(n).0, side, (quantity, symbol, 250_000));
                order.cl_ord_id = ClOrdId::new("a \"b\", c").unwrap();
                change(&mut order);
                logs.push(&order);
            }
            let header = CommandHeader::new::<Cancel>(PortId(1), logs.epochs[0], OPENING);
            logs.push(&Cancel { header, user_ref_num: number(1), ..Cancel::new_zeroed() });
            logs.seal();
        }
        end(&mut logs);
        venue
    }

    pub(crate) fn commands(&self) -> PathBuf {
        self.0.0.join("commands")
    }

    pub(crate) fn events(&self) -> PathBuf {
        self.0.0.join("events")
    }

    /// The directory of both logs.
    pub(crate) fn logs(&self) -> PathBuf {
        self.0.0.clone()
    }

    /// The path of another file in the directory.
    pub(crate) fn file(&self, name: &str) -> PathBuf {
        self.0.0.join(name)
    }
}

/// The port of a round's order. The orders to buy ACME come from the second port.
fn port(order: u32) -> u32 {
    if order == 2 { 2 } else { 1 }
}

/// Both logs while they are written.
struct Logs {
    commands: Writer,
    events: Writer,
    engine: Engine,
    batch: Vec<Line>,
    count: u16,
    now: Nanos,
    epochs: Vec<Epoch>,
}

impl Logs {
    fn open(venue: &Venue) -> Self {
        let open =
            |path: PathBuf, kind| Writer::open(&path, Options::new(kind, SEGMENT)).unwrap().0;
        Self {
            commands: open(venue.commands(), LogKind::Commands),
            events: open(venue.events(), LogKind::Events),
            engine: Engine::new(&limits(), IndexSeed::new([3; IndexSeed::BYTES])),
            batch: Vec::new(),
            count: 0,
            now: OPENING,
            epochs: Vec::new(),
        }
    }

    fn push<C: Record>(&mut self, command: &C) -> u64 {
        self.batch.extend_from_slice(command.lines());
        self.count += 1;
        self.commands.chain().next_sequence + u64::from(self.count) - 1
    }

    /// Appends the frame, and the events of its commands.
    fn seal(&mut self) {
        let (header, batch) = self.seal_commands();
        self.engine.apply(&header, &batch, &mut self.events).unwrap();
        self.events.commit(self.engine.chain().end);
    }

    /// Appends the frame without its events, as a node does that dies before it applies the
    /// commands.
    fn seal_commands(&mut self) -> (FrameHeader, Vec<Line>) {
        let mut chain = *self.commands.chain();
        let cause = Cause { index: chain.index + 1, term: 1, time: self.now };
        let header = chain.seal(FrameKind::Normal, cause, self.count, &self.batch);
        self.commands.append(&header, &self.batch).unwrap();
        self.commands.commit(chain.end);
        self.count = 0;
        self.now = self.now.after(STEP);
        (header, std::mem::take(&mut self.batch))
    }

    fn open_market(&mut self) {
        let at = At(OPENING);
        let header = CommandHeader::internal::<TermStart>(OPENING);
        self.push(&TermStart { header, term: 1, node: 1, ..TermStart::new_zeroed() });
        self.push(&limits());
        self.push(&at.currency("USD", 4));
        self.push(&at.firm("ALFA"));
        self.push(&AccountOpen { short_allowed: 1, ..at.account(1, "ALFA") });
        for name in ["ALFA01", "ALFA02"] {
            self.push(&at.port(name, "ALFA", 1));
        }
        for symbol in ["ACME", "ZETA"] {
            self.push(&InstrumentDefine { short_allowed: 1, ..at.instrument(symbol, "USD", 100) });
        }
        self.push(&at.transfer(1, 1, "USD", 100_000_000_000_000));
        self.push(&at.transfer(2, 1, "ACME", 100_000_000));
        self.push(&at.day(Date::of(OPENING)));
        for port in 1..=2 {
            let header = CommandHeader::new::<PortUp>(PortId(port), Epoch::NONE, OPENING);
            let epoch = self.push(&PortUp { header, ..PortUp::new_zeroed() });
            self.epochs.push(Epoch(epoch));
        }
        self.seal();
    }
}

fn limits() -> VenueLimits {
    Capacity::SMALL.limits(SEGMENT)
}
