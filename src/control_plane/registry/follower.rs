//! Reads the registry from a node's event log, for programs that do not follow the log already.

use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use rialto_event_store::{Cursor, LogTail, Reader, StoreError, TailState};
use rialto_protocol::types::Record as _;
use rialto_protocol::types::event::DayStarted;

use super::{Change, Grant, Registry, RegistryError};

/// Events at the end of the log in which the start of the day is sought first.
const WINDOW_MIN: u64 = 1 << 16;
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// A registry that follows the log of a running node.
#[derive(Debug)]
pub struct Follower {
    tail: LogTail,
    events: Reader,
    registry: Registry,
}

impl Registry {
    /// Reads all tables from a node's directory of logs. The node need not run.
    ///
    /// # Errors
    /// The log cannot be read.
    pub fn read(logs: &Path, grant: Grant) -> Result<Self, RegistryError> {
        let mut registry = Self::new(grant);
        let mut events = at_last_day(Reader::open(&logs.join("events"))?)?;
        read_on(&mut events, &mut registry, &mut drop)?;
        Ok(registry)
    }
}

impl Follower {
    /// Fills an empty registry from a node's directory of logs. This reads the events of the last
    /// trading day twice, and none of the days before.
    ///
    /// # Errors
    /// [`RegistryError::NoLog`], or the log cannot be read.
    pub fn open(logs: &Path, mut registry: Registry) -> Result<Self, RegistryError> {
        let tail = LogTail::open(logs)?.ok_or_else(|| RegistryError::NoLog(logs.to_owned()))?;
        let mut events = at_last_day(tail.events())?;
        read_on(&mut events, &mut registry, &mut drop)?;
        Ok(Self { tail, events, registry })
    }

    /// Reads the new events, and returns their writes. Does not wait.
    ///
    /// # Errors
    /// [`RegistryError::Replaced`], or the log cannot be read. Either way, open it again.
    pub fn poll(&mut self) -> Result<Vec<Change>, RegistryError> {
        let mut changes = Vec::new();
        let read = read_on(&mut self.events, &mut self.registry, &mut |new| changes.push(new));
        let state = if read.is_ok() { self.tail.state() } else { self.tail.state_now() };
        if state == TailState::Replaced {
            return Err(RegistryError::Replaced);
        }
        Ok(read.map(|()| changes)?)
    }

    /// Reads until the write with this version, and returns the writes that were new.
    ///
    /// # Errors
    /// [`RegistryError::Behind`] after the timeout, or as [`Follower::poll`].
    pub fn wait_for(
        &mut self,
        version: u64,
        timeout: Duration,
    ) -> Result<Vec<Change>, RegistryError> {
        let (deadline, mut changes) = (Instant::now() + timeout, self.poll()?);
        while self.registry.newest < version {
            if Instant::now() >= deadline {
                return Err(RegistryError::Behind);
            }
            thread::sleep(POLL_INTERVAL);
            changes.extend(self.poll()?);
        }
        Ok(changes)
    }

    /// The rows, as of the last poll.
    #[must_use]
    pub const fn registry(&self) -> &Registry {
        &self.registry
    }
}

/// Reads to the present end of the log, and not on: a busy log would never end.
fn read_on(
    events: &mut Reader,
    registry: &mut Registry,
    see: &mut dyn FnMut(Change),
) -> Result<(), StoreError> {
    let end = events.committed();
    while events.position() < end
        && let Some(frame) = events.next_frame()?
    {
        let records = frame.records().map_while(Result::ok);
        records.filter_map(|record| registry.learn(record.lines)).for_each(&mut *see);
    }
    Ok(())
}

/// Moves a new reader to the last start of a day, which repeats all rows. The search goes backwards
/// in windows that double, so its cost does not depend on the days before.
///
/// # Errors
/// The log cannot be read.
pub fn at_last_day(mut events: Reader) -> Result<Reader, StoreError> {
    let (first, mut search) = (events.beginning().next_sequence, events.clone());
    search.seek(search.committed())?;
    let mut end = Cursor::of(&search)?.map_or(first, |last| last.sequence + 1);
    let (mut window, mut found) = (WINDOW_MIN, None);
    while end > first && found.is_none() {
        let start = end.saturating_sub(window).max(first);
        search.seek_to_sequence(start)?;
        while let Some(frame) = search.next_frame()?
            && frame.header.first_sequence < end
        {
            let records = frame.records().map_while(Result::ok);
            let days = records.filter(|record| record.lines[0].0[0] == DayStarted::KIND);
            found = days.last().map(|day| day.sequence).or(found);
        }
        (end, window) = (start, window.saturating_mul(2));
    }
    if let Some(day) = found {
        events.seek_to_sequence(day)?;
    }
    Ok(events)
}
