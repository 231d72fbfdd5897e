//! The node's part in the identity of its exchange: logs it, follows it in the event log, and keeps
//! the copies beside the control file and beside the logs.

use std::path::PathBuf;
use std::sync::{Arc, RwLock};
use std::time::{Duration, Instant};

use rialto_config::market::TradingCalendar;
use rialto_config::{Config, Zone};
use rialto_control_plane::registry::{Expect, Grant, Registry, TRANSFERS_BLOCKED, Table, Write};
use rialto_engine::Engine;
use rialto_event_store::Identity;
use rialto_protocol::types::{Line, Nanos, split_record};
use rialto_runtime::counters::{CounterBlock, CounterSet as _, counter_set};
use rialto_runtime::ring::Producer;
use serde::Serialize;
use tracing::{info, warn};

use crate::startup::booted::{Booted, SequencingMode};
use crate::startup::days::zone_in;
use crate::{MARKET_HALTED, NodeError};

/// The row among the facts with the log time of the last command in the newest backup.
pub const LAST_BACKUP: &str = "backup";
/// The row among the facts while which API keys are refused.
pub const KEYS_BLOCKED: &str = "keys-blocked";

/// A leader proposes a missing identity again after this time.
const PROPOSE_INTERVAL: Duration = Duration::from_secs(1);

/// The daily tasks are overdue once trading has ended on this many dates without them.
const OVERDUE_DATES: usize = 3;

counter_set! {
    /// The history of the exchange.
    pub(crate) struct ExchangeCounters {
        /// The UNIX second at which history was last lost; 0 = never.
        generation,
        /// Log time of the last command in the newest backup; 0 = none.
        backup_ns,
        /// The parts that a restore has blocked: 1 API keys, 2 transfers, 4 the market.
        blocked,
    }
}

/// The identity that this host knows, shared with the replica. It may be ahead of the log of a
/// host that is catching up. The replica must not wait for another thread that reads it.
#[derive(Clone, Debug, Default)]
pub(crate) struct KnownIdentity(Arc<RwLock<Option<Identity>>>);

impl KnownIdentity {
    pub(crate) fn get(&self) -> Option<Identity> {
        *self.0.read().expect("a panic ends the process")
    }

    fn set(&self, identity: Identity) {
        *self.0.write().expect("a panic ends the process") = Some(identity);
    }
}

/// Follows the identity and the facts of the exchange.
#[derive(Debug)]
pub(crate) struct Exchange {
    rows: Registry,
    calendar: Option<TradingCalendar>,
    /// The market's time zone when the node started.
    zone: Zone,
    known: KnownIdentity,
    /// The control directory, and the logs' directory.
    copies: [PathBuf; 2],
    proposed: Option<Instant>,
    published: CounterBlock,
}

impl Exchange {
    /// Begins with the recovered engine, and tells consensus the identity before it hears a peer.
    pub(crate) fn new(config: &Config, booted: &mut Booted) -> Result<Self, NodeError> {
        let mut exchange = Self {
            rows: rows_of(booted.engine.engine()),
            calendar: None,
            zone: zone_in(booted.engine.engine()),
            known: KnownIdentity::default(),
            copies: [config.control().directory.clone(), config.logs().directory.clone()],
            proposed: None,
            published: booted.counters.block("exchange", ExchangeCounters::NAMES),
        };
        match newest(kept(config), logged(&exchange.rows)) {
            Some(identity) => exchange.keep(identity)?,
            None => Identity::forget(&exchange.copies[1]).map_err(NodeError::Identity)?,
        }
        if let SequencingMode::Replicated(parts) = &mut booted.sequencing {
            parts.node.set_identity(exchange.known.get());
            parts.peers.identity = exchange.known.clone();
        }
        exchange.publish();
        Ok(exchange)
    }

    /// Takes the next record of the event log.
    pub(crate) fn learn_event(&mut self, event: &[Line]) -> Result<(), NodeError> {
        if self.rows.learn(event).is_none() {
            return Ok(());
        }
        let known = self.known.get();
        if let Some(identity) = newest(known, logged(&self.rows)).filter(|new| Some(*new) != known)
        {
            self.keep(identity)?;
        }
        self.publish();
        Ok(())
    }

    /// As the leader, proposes an identity for a log that began before there were any.
    pub(crate) fn poll(&mut self, leads: bool, proposals: &mut Producer) -> Result<(), NodeError> {
        let lacks =
            self.rows.is_active() && self.rows.version(Table::EXCHANGE, Identity::ROW).is_none();
        if leads && lacks && self.proposed.is_none_or(|at| at.elapsed() >= PROPOSE_INTERVAL) {
            self.proposed = Some(Instant::now());
            let identity = or_new(self.known.get())?;
            let commands = put(Table::EXCHANGE, Identity::ROW, Expect::Absent, &identity)?;
            let mut rest = commands.as_slice();
            while let Ok((command, after)) = split_record(rest)
                && proposals.push(command).is_ok()
            {
                rest = after;
            }
        }
        Ok(())
    }

    fn keep(&self, identity: Identity) -> Result<(), NodeError> {
        for directory in &self.copies {
            if Identity::read(directory).ok().flatten() != Some(identity) {
                identity.store(directory).map_err(NodeError::Identity)?;
            }
        }
        self.known.set(identity);
        info!(exchange = %identity.exchange, generation = identity.generation, "identity");
        Ok(())
    }

    /// A backup, archive or reconciliation from before this time is overdue; `None` without a
    /// calendar.
    pub(crate) fn overdue_before(&self, now: Nanos) -> Option<Nanos> {
        self.calendar.as_ref()?.past_ends(now, &self.zone).nth(OVERDUE_DATES - 1)
    }

    fn publish(&mut self) {
        self.calendar = calendar_in(&self.rows);
        let has = |table, key| u64::from(self.rows.version(table, key).is_some());
        let backup = self.rows.get(Table::FACTS, LAST_BACKUP).ok().flatten();
        let counters = ExchangeCounters {
            generation: logged(&self.rows).map_or(0, |identity| identity.generation),
            backup_ns: backup.map_or(0, |row| row.value),
            blocked: has(Table::FACTS, KEYS_BLOCKED)
                + 2 * has(Table::EXCHANGE, TRANSFERS_BLOCKED)
                + 4 * has(Table::FACTS, MARKET_HALTED),
        };
        self.published.publish_now(&counters);
    }
}

/// Prepares the start with an empty log. The host of a venue stays with the exchange that it has
/// founded or joined; any other node begins without an identity.
pub(crate) fn begin_empty(config: &Config) -> Result<(), NodeError> {
    if config.venue().is_some() {
        return Ok(());
    }
    Identity::forget(&config.control().directory).map_err(NodeError::Identity)
}

/// The commands that log the identity of a new exchange.
pub(crate) fn identity_commands(config: &Config) -> Result<Vec<Line>, NodeError> {
    put(Table::EXCHANGE, Identity::ROW, Expect::Absent, &or_new(kept(config))?)
}

/// The identity after a loss of history, and the commands that log it; `None` before version 3.
pub(crate) fn after_loss(
    config: &Config,
    engine: &Engine,
    now: Nanos,
) -> Result<Option<(Identity, Vec<Line>)>, NodeError> {
    let rows = rows_of(engine);
    if !rows.is_active() {
        return Ok(None);
    }
    let identity = or_new(newest(kept(config), logged(&rows)))?;
    let identity = identity.after_loss(now.max(engine.log_time()));
    Ok(Some((identity, put(Table::EXCHANGE, Identity::ROW, Expect::Any, &identity)?)))
}

/// The node's own commands that store a row of a table without a key.
pub(crate) fn put(
    table: Table,
    key: &str,
    expect: Expect,
    value: &impl Serialize,
) -> Result<Vec<Line>, NodeError> {
    let commands = Write::store(table, key, expect, value).commands(&Grant::none());
    commands.map_err(|error| NodeError::Identity(std::io::Error::other(error)))
}

pub(crate) fn rows_of(engine: &Engine) -> Registry {
    Registry::of_tables(Grant::none(), &[Table::EXCHANGE, Table::FACTS, Table::CALENDAR])
        .with_rows_of(engine)
}

pub(crate) fn calendar_in(rows: &Registry) -> Option<TradingCalendar> {
    Some(rows.get(Table::CALENDAR, TradingCalendar::ROW).ok()??.value)
}

/// The copy beside the control file.
fn kept(config: &Config) -> Option<Identity> {
    let read = Identity::read(&config.control().directory);
    read.inspect_err(|error| warn!(%error, "taking the identity from the log")).ok()?
}

fn logged(rows: &Registry) -> Option<Identity> {
    Some(rows.get(Table::EXCHANGE, Identity::ROW).ok()??.value)
}

/// The log decides on the exchange. Its generation may be an earlier one while it is replayed.
fn newest(kept: Option<Identity>, logged: Option<Identity>) -> Option<Identity> {
    let is_ahead = |kept: &Identity| {
        logged.is_none_or(|log| log.exchange == kept.exchange && log.generation < kept.generation)
    };
    kept.filter(is_ahead).or(logged)
}

fn or_new(identity: Option<Identity>) -> Result<Identity, NodeError> {
    identity.map_or_else(Identity::generate, Ok).map_err(NodeError::Identity)
}
