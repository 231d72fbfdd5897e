//! Reads the rows from an event log.

use std::path::Path;

use rialto_event_store::{Cursor, LogRecord, Reader, StoreError};
use rialto_protocol::types::event::DayStarted;
use rialto_protocol::types::{Nanos, Record as _};

use super::error::RegistryError;
use super::grant::Grant;
use super::rows::Registry;

/// Events at the end of the log in which the start of the day is sought first.
const WINDOW_MIN: u64 = 1 << 16;

impl Registry {
    /// Reads all tables from a node's directory of logs. The node need not run.
    ///
    /// # Errors
    /// The log cannot be read.
    pub fn read(logs: &Path, grant: Grant) -> Result<Self, RegistryError> {
        let empty = Self::new(grant);
        Reader::open(&logs.join("events"))?.despite_retention(|events| {
            let mut registry = empty.clone();
            seek_last_day(events)?;
            read_on(events, &mut |record, _| drop(registry.learn(record.lines)))?;
            Ok(registry)
        })
    }
}

/// Reads to the present end of the log, and not on: a busy log would never end. Leaves out the
/// order flow. Returns the sequence of the last event, if there was one.
pub(crate) fn read_on(
    events: &mut Reader,
    see: &mut dyn FnMut(LogRecord<'_>, Nanos),
) -> Result<Option<u64>, StoreError> {
    let (end, mut last) = (events.committed(), None);
    while events.position() < end
        && let Some(frame) = events.next_frame()?
    {
        frame.rare_events().for_each(|record| see(record, frame.header.time));
        last = Some(frame.header.first_sequence + u64::from(frame.header.count) - 1);
    }
    Ok(last)
}

/// Moves a reader to the last start of a day, which repeats all rows. The search goes backwards
/// in windows that double, so its cost does not depend on the days before.
pub(crate) fn seek_last_day(events: &mut Reader) -> Result<(), StoreError> {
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
            let records = frame.rare_events();
            let days = records.filter(|record| record.lines[0].0[0] == DayStarted::KIND);
            found = days.last().map(|day| day.sequence).or(found);
        }
        (end, window) = (start, window.saturating_mul(2));
    }
    match found {
        Some(day) => events.seek_to_sequence(day),
        None => events.seek(events.beginning().end),
    }
}
