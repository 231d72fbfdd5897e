//! Checks that the journals belong to the event log, and keeps the cursor that shows it.
//!
//! Event numbers repeat after a restore. A journal from before it would suppress the reports of new
//! events, because it takes them for reported.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read as _};
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use rialto_event_store::{Cursor, LogTail, Place, Reader, StoreError, TailState};
use rialto_market_data::views::ViewError;
use rialto_protocol::types::Nanos;
use rialto_runtime::sync::lock;
use rialto_runtime::sys::disk::page_cache::PageCache;
use rialto_text::hex;

use crate::Failure;
use crate::journal::{Journal, OWNER_ONLY};
use crate::log_follower::{Exit, day_since, time_of_event};
use crate::session::Session;

/// A log that is too short must be live for this long before it counts as diverged: a node that is
/// catching up looks live at first.
const SHORTER_MAX: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

const DIVERGED: &str = "The exchange continues from an earlier state: orders and trades reported \
    to you may no longer exist, and ExecIDs and OrderIDs may repeat. The reports that stand \
    follow with PossResend, from the start of the trading day of that state. Reconcile your orders \
    and trades with them.";
pub(crate) const LOST: &str = "The gateway has no journal of this session, and cannot tell which \
    reports you have. Those of the trading day follow with PossResend. Requests that were under \
    way may be lost: request the status of your orders.";
pub(crate) const RETIRED: &str = "The gateway no longer has the events of an earlier trading day, \
    and some of its reports may be missing. Ask the exchange for your trades of the days since \
    your last report.";

/// The file with the place in the log that no journaled report lies beyond, the page cache in which
/// it was written, and the log time of that place.
#[derive(Debug)]
pub(crate) struct CursorFile {
    path: PathBuf,
    file: Mutex<File>,
    cache: PageCache,
    /// The last event that the file covers, by a write of this process.
    covered: AtomicU64,
}

/// A place in the log, with the log time of the event before it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TimedCursor {
    pub(crate) cursor: Cursor,
    pub(crate) time: Nanos,
}

/// The contents of the cursor file at startup.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct StoredCursor {
    cursor: Option<Cursor>,
    /// The log time at the cursor. Whatever a restored log has after its old end is later.
    time: Option<Nanos>,
    /// A reboot or a new mount since then may have lost the ends of the journals.
    pub(crate) is_cache_lost: bool,
}

impl CursorFile {
    pub(crate) fn open(state: &Path) -> Result<(Self, StoredCursor), Failure> {
        let path = state.join("cursor");
        let failure =
            |error: io::Error| Failure::File { path: path.clone(), why: error.to_string() };
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(false).mode(OWNER_ONLY);
        let mut file = options.open(&path).map_err(failure)?;
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes).map_err(failure)?;
        let text = String::from_utf8_lossy(&bytes);
        let cache = PageCache::of(state)
            .map_err(|error| Failure::File { path: state.to_owned(), why: error.to_string() })?;
        let mut lines = text.lines();
        let cursor = lines.next().and_then(|line| line.parse().ok());
        if cursor.is_none() && !text.is_empty() {
            tracing::warn!("{}: no cursor; the journals are checked without it", path.display());
        }
        let is_cache_lost = !text.is_empty() && lines.next() != Some(&hex::encode(&cache.id()));
        let time = lines.next().and_then(|line| line.parse().ok()).map(Nanos);
        let file = Self { path, file: Mutex::new(file), cache, covered: AtomicU64::new(0) };
        Ok((file, StoredCursor { cursor, time, is_cache_lost }))
    }

    /// The id of the page cache that has the unsynced files of the gateway.
    pub(crate) fn cache_id(&self) -> String {
        hex::encode(&self.cache.id())
    }

    /// Makes sure that the file covers this event, before its report is journaled. `cursor` is
    /// called only if it does not, and must return a place after the event.
    pub(crate) fn cover(
        &self,
        event: u64,
        cursor: impl FnOnce() -> Result<Option<TimedCursor>, StoreError>,
    ) -> io::Result<()> {
        let is_covered = |event| event <= self.covered.load(Ordering::Acquire);
        if is_covered(event) {
            return Ok(());
        }
        let Some(TimedCursor { cursor, time: Nanos(time) }) = cursor().map_err(io::Error::other)?
        else {
            return Ok(());
        };
        let file = lock(&self.file);
        if !is_covered(cursor.sequence) {
            // All lines have a fixed length, so this needs no new space on a full disk.
            let text = format!("{cursor}\n{}\n{time:020}\n", self.cache_id());
            file.write_all_at(text.as_bytes(), 0).map_err(|error| {
                io::Error::new(error.kind(), format!("{}: {error}", self.path.display()))
            })?;
            self.covered.store(cursor.sequence, Ordering::Release);
        }
        Ok(())
    }
}

fn last_event(mut log: Reader) -> Result<u64, ViewError> {
    log.seek(log.committed())?;
    let before_first = log.beginning().next_sequence.saturating_sub(1);
    Ok(Cursor::of(&log)?.map_or(before_first, |cursor| cursor.sequence))
}

/// Prepares the journals of these sessions for this log. Waits while the log is shorter than they
/// expect and may still catch up. `state` is the directory of the journals. Sessions that fail
/// `is_checked` are left alone.
pub(crate) fn check(
    tail: &mut LogTail,
    state: &Path,
    stored: StoredCursor,
    sessions: &[Arc<Session>],
    is_checked: impl Fn(&Session) -> bool,
    stop: &AtomicBool,
) -> Result<(), Exit> {
    let checked: Vec<_> = sessions.iter().filter(|session| is_checked(session)).collect();
    let reported = checked.iter().filter_map(|session| session.last_reported()).max();
    let mut live_since = None;
    let mut has_waited = false;
    let (is_diverged, is_cursor_lost) = loop {
        let place = stored.cursor.map(|cursor| cursor.find(&tail.events()));
        let place = place.transpose().map_err(ViewError::from)?;
        let is_cursor_lost = matches!(place, Some(Place::Diverged | Place::Shorter));
        if !is_cursor_lost && reported <= Some(last_event(tail.events())?) {
            break (false, false);
        }
        live_since = match tail.state_now() {
            TailState::Live => live_since.or_else(|| Some(Instant::now())),
            TailState::Stalled(_) => None,
            TailState::Replaced => return Err(Exit::REPLACED),
        };
        if matches!(place, Some(Place::Diverged))
            || live_since.is_some_and(|since| since.elapsed() > SHORTER_MAX)
        {
            break (true, is_cursor_lost);
        }
        if stop.load(Ordering::Relaxed) {
            return Err(Exit::Requested);
        }
        if !std::mem::replace(&mut has_waited, true) {
            tracing::info!("the event log ends before the last report; waiting for it to catch up");
        }
        thread::sleep(POLL_INTERVAL);
    };
    let last = last_event(tail.events())?;
    let first = tail.events().beginning().next_sequence;
    let set_aside = |journal: &Journal| set_aside(journal, tail.events(), stored.time, last);
    for session in checked {
        if is_diverged && session.had_journal {
            set_aside(&session.journal)?;
            continue;
        }
        session.journal.recover(last, stored.is_cache_lost)?;
        if session.last_reported().is_some_and(|reported| reported + 1 < first) {
            session.journal.add_notice(RETIRED)?;
        }
    }
    if is_cursor_lost {
        set_aside_unused(state, sessions, set_aside)?;
    }
    Ok(())
}

/// The reports begin again with the day in which the histories part, which began before `time`, or
/// with that of the last report if it is earlier. A restore may have ended that day and begun
/// another.
fn set_aside(
    journal: &Journal,
    log: Reader,
    time: Option<Nanos>,
    last_event: u64,
) -> Result<(), Failure> {
    let reported = Some(journal.progress().reported_event).filter(|event| *event <= last_event);
    let before = before_day(log, reported.unwrap_or(0), time)?;
    let kept = journal.set_aside("diverged", before, last_event, DIVERGED)?;
    tracing::error!(
        "the event log was restored, or is of another exchange; a journal with reports that it may \
         lack is kept as {}, and its broker must log on with ResetSeqNumFlag(141)",
        kept.display()
    );
    Ok(())
}

/// The last event before the trading day of `event`, or before that of `time` if it is earlier.
/// Without either, `event` being 0, it is the log's last day.
pub(crate) fn before_day(log: Reader, event: u64, time: Option<Nanos>) -> Result<u64, ViewError> {
    let reported = (event > 0).then(|| time_of_event(log.clone(), event)).transpose()?;
    let since = reported.into_iter().chain(time).min().unwrap_or(Nanos::MAX);
    let mut day = day_since(log, since)?;
    let first = day.next_frame()?.map(|frame| frame.header.first_sequence);
    // No day begins with a report, and 0 would stand for a new session.
    Ok(first.map_or(0, |first| (first - 1).max(1)))
}

/// Sets aside the journals of sessions that are not configured now. The cursor is about to be
/// overwritten, and nothing would show later that they are of another history.
fn set_aside_unused(
    state: &Path,
    sessions: &[Arc<Session>],
    set_aside: impl Fn(&Journal) -> Result<(), Failure>,
) -> Result<(), Failure> {
    for entry in fs::read_dir(state)?.collect::<io::Result<Vec<_>>>()? {
        let name = entry.file_name();
        if let Some(comp_id) = name.to_str().and_then(|name| name.strip_suffix(".journal"))
            && !sessions.iter().any(|session| session.settings.comp_id.as_str() == comp_id)
        {
            set_aside(&Journal::open(&entry.path(), Arc::default(), u64::MAX)?)?;
        }
    }
    Ok(())
}
