//! Finds the beginnings of trading days in an event log. No index has them, so the records are
//! scanned.

use rialto_event_store::{Frame, Reader, StoreError};
use rialto_protocol::types::event::DayStarted;
use rialto_protocol::types::{Nanos, Position, Record};

/// Moves the reader to the position that `find` gives. If retention removes that position before
/// the reader is there, `find` is asked again.
///
/// # Errors
/// `find` fails, or the log cannot be read.
pub(super) fn seek_found<E: From<StoreError>>(
    events: &mut Reader,
    mut find: impl FnMut(&mut Reader) -> Result<Position, E>,
) -> Result<(), E> {
    events.despite_retention(|events| {
        let found = find(&mut events.clone())?;
        Ok(events.seek(found)?)
    })
}

/// Moves the reader to the frame in which the last day begins, or to the end of the log if there is
/// none.
///
/// # Errors
/// If the log cannot be read.
pub(crate) fn seek_last_day(events: &mut Reader) -> Result<(), StoreError> {
    seek_found(events, |events| {
        let committed = events.committed();
        Ok(last_day(events, Nanos::MAX)?.unwrap_or(committed))
    })
}

/// Position of the frame in which the last day begins that began at `until` or earlier.
///
/// Searches backwards from the end of the log, segment by segment, so it reads everything since the
/// beginning of that day.
///
/// # Errors
/// If the log cannot be read.
pub(super) fn last_day(events: &mut Reader, until: Nanos) -> Result<Option<Position>, StoreError> {
    let mut end = events.committed();
    loop {
        let start = events.segment_start(Position(end.0.saturating_sub(1)));
        let start = start.max(events.beginning().end);
        if start >= end {
            return Ok(None);
        }
        let found = last(events, start, end, until);
        match found {
            Ok(None) => end = start,
            // The segment was removed meanwhile, together with all older ones.
            Err(StoreError::Retired { .. }) => return Ok(None),
            found => return found,
        }
    }
}

/// Position of the first frame in which a day begins, among the frames that start from `start` on
/// and before `end`.
///
/// # Errors
/// If the log cannot be read.
pub(super) fn day_between(
    events: &mut Reader,
    start: Position,
    end: Position,
) -> Result<Option<Position>, StoreError> {
    if start >= end {
        return Ok(None);
    }
    events.seek(start)?;
    while let Some(frame) = events.next_frame()? {
        if frame.header.start >= end {
            break;
        }
        if begins_day(&frame) {
            return Ok(Some(frame.header.start));
        }
    }
    Ok(None)
}

fn last(
    events: &mut Reader,
    start: Position,
    end: Position,
    until: Nanos,
) -> Result<Option<Position>, StoreError> {
    events.seek(start)?;
    let mut last = None;
    while let Some(frame) = events.next_frame()? {
        if frame.header.start >= end || frame.header.time > until {
            break;
        }
        if begins_day(&frame) {
            last = Some(frame.header.start);
        }
    }
    Ok(last)
}

fn begins_day(frame: &Frame<'_>) -> bool {
    let mut records = frame.rare_events();
    records.any(|record| record.lines[0].0[0] == DayStarted::KIND)
}
