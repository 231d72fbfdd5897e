//! A world: an engine with its two logs in memory, a clock, and the names of orders.

use std::collections::{BTreeMap, BTreeSet};

use rialto_protocol::types::command::{ActivateVersion, CommandHeader};
use rialto_protocol::types::event::Event;
use rialto_protocol::types::{AccountId, Epoch, Line, Nanos, OrderRef, PortId, PortName, Record};
use zerocopy::FromZeros as _;

use super::naive::{LISTINGS, RULES};
use super::notation::render::{decimal, render};
use super::notation::script;
use crate::{Capacity, CommandFrames, Engine, FrameList, IndexSeed, VERSION_MAX};

/// 2026-03-02 14:30 UTC.
pub(super) const OPENING: Nanos = Nanos(1_772_461_800_000_000_000);
/// Segments are small, so that a test can fill several.
pub(super) const SEGMENT_BYTES: u64 = 1 << 20;

/// An arbitrary seed.
pub(super) const SEED: IndexSeed = IndexSeed::new([7; IndexSeed::BYTES]);

pub(super) struct World {
    pub(super) engine: Engine,
    pub(super) commands: CommandFrames,
    pub(super) command_log: FrameList,
    pub(super) events: FrameList,
    pub(super) now: Nanos,
    /// Names of orders, "port.number".
    pub(super) orders: BTreeMap<OrderRef, String>,
    /// Reference of the next transfer that names none.
    pub(super) reference: u64,
    /// Accounts whose trades were busted or corrected.
    pub(super) busted: BTreeSet<AccountId>,
    /// Log time between two commands.
    pub(super) pace: Nanos,
    /// Trades before this event only set the market up, and have no index.
    pub(super) first_event: u64,
}

impl World {
    /// Creates a world without definitions.
    pub(super) fn empty() -> Self {
        Self::with(Capacity::SMALL)
    }

    /// Creates a world of this capacity without definitions.
    pub(super) fn with(capacity: Capacity) -> Self {
        Self::of(VERSION_MAX, capacity)
    }

    /// Creates a world of this capacity without definitions, under the rules of a version.
    pub(super) fn of(version: u32, capacity: Capacity) -> Self {
        let limits = capacity.limits(SEGMENT_BYTES);
        let mut world = Self {
            engine: Engine::new(&limits, SEED),
            commands: CommandFrames::new(),
            command_log: FrameList::default(),
            events: FrameList::default(),
            now: OPENING,
            orders: BTreeMap::new(),
            reference: 1_000,
            busted: BTreeSet::new(),
            pace: Nanos::from_micros(1),
            first_event: 0,
        };
        world.apply(&limits);
        if version > 1 {
            let header = CommandHeader::internal::<ActivateVersion>(Nanos::ZERO);
            world.apply(&ActivateVersion { header, version, ..ActivateVersion::new_zeroed() });
        }
        world
    }

    /// Creates a world with the market of `tests/golden/market.txt` and an open day.
    pub(super) fn open() -> Self {
        Self::ruled(0)
    }

    /// Like [`World::open`], with a key for its firms that defines which of their orders must not
    /// trade with each other; 0 = all may.
    pub(super) fn ruled(self_match_key: u8) -> Self {
        Self::empty().define(self_match_key)
    }

    /// Like [`World::open`], under the rules of a version.
    pub(super) fn open_of(version: u32) -> Self {
        Self::of(version, Capacity::SMALL).define(0)
    }

    /// If `is_wanted`, trades at the closes of the oracle's [`RULES`], and begins another day with
    /// these rules and the same balances.
    pub(super) fn with_listing_rules(mut self, is_wanted: bool) -> Self {
        let (mut trades, mut changes) = (Vec::new(), Vec::new());
        for (number, (rules, listing)) in (1..).zip(RULES.iter().zip(LISTINGS)) {
            let (symbol, tick, lot) = (listing.symbol, listing.tick, listing.lot);
            let close = decimal(rules.close.cast_signed(), listing.decimals);
            let sides = ["A1 sell", "B1 buy", "B1 sell", "A1 buy"].into_iter().zip(4 * number..);
            let orders =
                sides.map(|(side, number)| format!("{side} {number} {lot} {symbol} @{close}"));
            trades.extend(orders.filter(|_| rules.close > 0));
            changes.push(format!("ticks {number} 0:{tick} {}:{}", rules.doubles_from, 2 * tick));
            changes
                .push(format!("change {symbol} ticks={number} limit={} close=1", rules.limit_bps));
            changes.push(format!("name {symbol} The long name of {symbol}"));
        }
        let start = ["day start 20260303", "up A1", "up A2", "up B1"].map(String::from);
        let lines = [trades, vec!["day end".to_owned()], changes, start.to_vec()].concat();
        for line in lines.iter().filter(|_| is_wanted) {
            let events = script::run(&mut self, line);
            let is_refused =
                |event: &String| event.starts_with("refused") || event.starts_with("rejected");
            assert!(!events.iter().any(is_refused), "{line}: {events:?}");
        }
        self.first_event = self.engine.events.next_sequence();
        self
    }

    fn define(mut self, self_match_key: u8) -> Self {
        let world = &mut self;
        for line in script::lines(include_str!("../../../tests/golden/market.txt")) {
            let rule = format!(" selfmatch={self_match_key}");
            let line = line.to_owned() + if line.starts_with("firm ") { &rule } else { "" };
            let events = script::run(world, &line);
            let refused = events.iter().any(|event| event.starts_with("refused"));
            assert!(!refused, "{line}: {events:?}");
        }
        self
    }

    /// Applies one command in a frame of its own and returns its events in the notation.
    pub(super) fn apply<C: Record>(&mut self, command: &C) -> Vec<String> {
        self.apply_lines(command.lines())
    }

    pub(super) fn apply_lines(&mut self, command: &[Line]) -> Vec<String> {
        self.commands.push_lines(command);
        self.seal()
    }

    /// Applies the commands that were pushed and returns their events in the notation.
    pub(super) fn seal(&mut self) -> Vec<String> {
        self.now = self.now.after(self.pace);
        let (header, payload) = self.commands.seal(self.now);
        self.command_log.0.push((header, payload.clone()));
        let seen = self.events.0.len();
        self.engine.apply(&header, &payload, &mut self.events).unwrap();
        let new = FrameList(self.events.0[seen..].to_vec());
        self.busted.extend(new.records().filter_map(|(_, record)| match Event::parse(record) {
            Ok(Event::FillBusted(side)) => Some(side.account),
            Ok(Event::FillCorrected(side)) => Some(side.account),
            _ => None,
        }));
        new.records()
            .map(|(sequence, record)| {
                render(sequence, record, self.engine.order_manager(), &mut self.orders)
            })
            .collect()
    }

    /// The id of a port; none for an unknown name.
    pub(super) fn port(&self, name: &str) -> PortId {
        let name = PortName::new(name).unwrap();
        let ports = self.engine.order_manager().ports.rows();
        ports.iter().find(|port| port.name == name).map_or(PortId::NONE, |port| port.id)
    }

    /// A header from the session of a port.
    pub(super) fn header<C: Record>(&self, port: &str) -> CommandHeader {
        let port = self.port(port);
        let epoch =
            self.engine.order_manager().ports.get(port.0).map_or(Epoch::NONE, |port| port.epoch);
        CommandHeader::new::<C>(port, epoch, Nanos::ZERO)
    }
}
