//! The desk's access to the log of a venue: it follows the host's own copy, and writes at the
//! leader.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::thread;
use std::time::{Duration, Instant};

use rialto_admin::CliError;
use rialto_config::Config;
use rialto_control_plane::registry::{Grant, Registry, RegistryError, Table, Write, Writer};
use rialto_event_store::{LogTail, Reader, Stall, TailState};
use rialto_runtime::counters::CounterReader;

use super::notes::{Collector, Found};
use crate::error::DeskError;

/// How long a write may take to commit, and then to appear in this host's log.
const PATIENCE: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_millis(2);

/// The registry as this host's log has it, and a writer.
pub(crate) struct Ledger {
    logs: PathBuf,
    is_in_cluster: bool,
    grant: Grant,
    writer: Writer,
    pub(crate) registry: Registry,
    /// `None` until the logs are open, and after they were replaced.
    log: Option<(LogTail, Reader)>,
    collector: Collector,
    /// The version of the newest change, and the sequence of the newest event.
    version: u64,
    pub(super) sequence: u64,
    /// How often the logs were opened.
    pub(super) openings: u64,
}

impl std::fmt::Debug for Ledger {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Ledger").field("sequence", &self.sequence).finish_non_exhaustive()
    }
}

impl Ledger {
    pub(crate) fn new(config: &Config, admin: SocketAddr, grant: Grant) -> Self {
        Self {
            logs: config.logs().directory.clone(),
            is_in_cluster: config.cluster().is_some(),
            writer: Writer::new(admin, grant.clone()).patience(PATIENCE),
            registry: Registry::new(grant.clone()),
            grant,
            log: None,
            collector: Collector::default(),
            version: 0,
            sequence: 0,
            openings: 0,
        }
    }

    pub(super) const fn grant(&self) -> &Grant {
        &self.grant
    }

    /// Reads this host's event log to its end. Returns a reader at that end, and the logs' state.
    pub(super) fn poll(&mut self) -> Result<(Reader, TailState), DeskError> {
        let polled = self.read().inspect_err(|_| self.log = None)?;
        polled.ok_or_else(|| DeskError::Stalled(Stall::NoWriter.to_string()))
    }

    fn read(&mut self) -> Result<Option<(Reader, TailState)>, CliError> {
        if self.log.as_mut().is_none_or(|(tail, _)| tail.state() == TailState::Replaced) {
            self.log = LogTail::open(&self.logs)?.map(|tail| {
                let events = tail.events();
                (tail, events)
            });
            self.registry = Registry::new(self.grant.clone());
            (self.collector, self.version, self.sequence) = (Collector::default(), 0, 0);
            self.openings += 1;
        }
        let Some((tail, events)) = &mut self.log else { return Ok(None) };
        let end = events.committed();
        while events.position() < end
            && let Some(frame) = events.next_frame()?
        {
            for record in frame.records() {
                let record = record?;
                self.sequence = record.sequence;
                if let Some(change) = self.registry.learn(record.lines) {
                    self.version = self.version.max(change.version);
                    self.collector.take(&self.registry, &change, record.sequence);
                }
            }
        }
        Ok(Some((events.clone(), tail.state())))
    }

    /// The batches that were read since the caller last emptied this list.
    pub(super) const fn found(&mut self) -> &mut Vec<Found> {
        &mut self.collector.found
    }

    /// Commits a write, and waits until this host's log has it.
    pub(crate) fn write(&mut self, write: &Write) -> Result<(), DeskError> {
        self.change(|_, writer| writer.write(write))
    }

    /// As [`Ledger::write`], for several writes. `change` returns the version of the last.
    pub(crate) fn change(
        &mut self,
        change: impl FnOnce(&Registry, &mut Writer) -> Result<u64, RegistryError>,
    ) -> Result<(), DeskError> {
        let version = change(&self.registry, &mut self.writer)?;
        let deadline = Instant::now() + PATIENCE;
        loop {
            self.poll()?;
            if self.version >= version {
                return Ok(());
            }
            if Instant::now() > deadline {
                return Err(RegistryError::Behind.into());
            }
            thread::sleep(PAUSE);
        }
    }

    /// Waits until this host has every change that was committed before the call.
    pub(crate) fn synchronise(&mut self) -> Result<(), DeskError> {
        if !self.registry.is_active() {
            return Err(RegistryError::NotActive.into());
        }
        self.write(&Write::note(Table::PROPOSALS, "synchronise", &()))
    }

    /// The term in which this host's node leads; `None` if it does not lead.
    pub(super) fn leading_term(&self) -> Option<u64> {
        if !self.is_in_cluster {
            return Some(0);
        }
        let counters = CounterReader::open(&self.logs).ok().filter(CounterReader::is_running)?;
        let (_, term) = counters.counters().find(|(name, _)| name == "replica.leads")?;
        (term > 0).then_some(term)
    }
}
