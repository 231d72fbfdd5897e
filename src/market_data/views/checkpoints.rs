//! Checkpoints of a follower and its program's state, so that a restart reads only the last events.

use std::sync::Mutex;
use std::time::Instant;

use rialto_event_store::checkpoint::{Checkpoint, Writing};
use rialto_event_store::{Cursor, Place, Reader};
use rialto_protocol::types::{Nanos, Position};
use rialto_runtime::sync::lock;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tracing::{debug, info, warn};

use super::trades::Saved;
use super::{Follower, MarketView, TradeSettings, Trades, ViewError};

/// The least events between two checkpoints.
const EVENTS_MIN: u64 = 2_000_000;
/// A large checkpoint is followed by an event for this many of its bytes, which bounds the share of
/// the time that checkpoints take.
const BYTES_PER_EVENT: u64 = 2;
/// Replaces both with a fixed number of events.
const VARIABLE: &str = "RIALTO_CHECKPOINT_EVENTS";

#[derive(Debug)]
pub(super) struct Checkpoints {
    file: Checkpoint,
    writing: Option<Writing>,
    fixed_interval: Option<u64>,
    interval: u64,
    /// The last event in the file, and [`day_of`] it.
    last: Option<(u64, (u64, bool))>,
}

/// The first event of the day, and whether the day is over.
fn day_of(view: &MarketView) -> (u64, bool) {
    view.day().map_or((0, true), |day| (day.started.sequence, day.is_over))
}

impl Checkpoints {
    fn new(file: Checkpoint) -> Self {
        let fixed_interval = std::env::var(VARIABLE).ok().and_then(|text| {
            let events = text.parse().ok().filter(|events| *events > 0);
            if events.is_none() {
                warn!("{VARIABLE} is ignored: {text:?} is no positive number");
            }
            events
        });
        let interval = fixed_interval.unwrap_or(EVENTS_MIN);
        Self { file, writing: None, fixed_interval, interval, last: None }
    }

    pub(super) fn discard(&mut self, why: &str) {
        self.writing = None;
        self.last = None;
        self.file.discard(why);
    }
}

#[doc(hidden)]
impl Follower {
    /// Continues from the checkpoint in `file`, and returns the program's state of it. If there is
    /// none of this log, or `objection` names a reason, it begins as [`Follower::with_trades`].
    ///
    /// # Errors
    /// As [`Follower::with_trades`].
    pub fn resume<T: DeserializeOwned>(
        past: Reader,
        settings: Option<TradeSettings>,
        file: Checkpoint,
        objection: impl FnOnce(&T) -> Option<String>,
    ) -> Result<(Self, Option<T>), ViewError> {
        // This locks the directory, before reading a checkpoint cuts the files in it.
        let trades = settings.map(Trades::new).transpose()?;
        Self::resume_or(past, (MarketView::new(), trades), file, objection)
    }

    /// As [`Follower::resume`], for [`Follower::follow_orders`]. Without a checkpoint it begins
    /// with the last day, or with the log if that has none.
    ///
    /// # Errors
    /// The log cannot be read.
    pub fn resume_orders<T: DeserializeOwned>(
        past: Reader,
        file: Checkpoint,
        objection: impl FnOnce(&T) -> Option<String>,
    ) -> Result<(Self, Option<T>), ViewError> {
        let has_day = past.last_day(Nanos::MAX)?.is_some();
        let (mut follower, saved) =
            Self::resume_or(past, (MarketView::without_orders(), None), file, objection)?;
        if saved.is_none() && !has_day {
            follower.begin_at(Position::FIRST)?;
        }
        Ok((follower, saved))
    }

    fn resume_or<T: DeserializeOwned>(
        past: Reader,
        (blank, mut trades): (MarketView, Option<Trades>),
        file: Checkpoint,
        objection: impl FnOnce(&T) -> Option<String>,
    ) -> Result<(Self, Option<T>), ViewError> {
        let saved: Option<(Cursor, MarketView, Option<Saved>, T)> = file.read();
        let mut checkpoints = Checkpoints::new(file);
        if let Some((cursor, view, saved, state)) = saved {
            let place = cursor.find(&past)?;
            let why = matches!(place, Place::Found(_)).then(|| objection(&state)).flatten();
            match (place, why) {
                (Place::Found(events), None) => {
                    info!(event = cursor.sequence, "continuing from a checkpoint");
                    if let Some((trades, saved)) = trades.as_mut().zip(saved) {
                        trades.restore(saved);
                    }
                    checkpoints.last = Some((cursor.sequence, day_of(&view)));
                    let checkpoints = Some(Mutex::new(checkpoints));
                    return Ok((Self { events, past, view, trades, checkpoints }, Some(state)));
                }
                (Place::Found(_), Some(why)) => checkpoints.discard(&why),
                _ => checkpoints.discard("the event log lacks its last event"),
            }
        }
        let follower = Self::begin(past, blank, trades)?;
        Ok((Self { checkpoints: Some(Mutex::new(checkpoints)), ..follower }, None))
    }

    /// Whether the program should call [`Follower::checkpoint`] as soon as its state allows it.
    #[must_use]
    pub fn is_checkpoint_due(&self) -> bool {
        let today = day_of(&self.view);
        self.checkpoints.as_ref().map(lock).is_some_and(|checkpoints| {
            let (event, day) = checkpoints.last.unwrap_or((today.0, today));
            // The start and the end of a day replace files that a checkpoint names.
            day != today || self.view.sequence().saturating_sub(event) >= checkpoints.interval
        })
    }

    /// Writes a checkpoint with the program's state after the last applied event. The caller waits
    /// for a copy of the state, not for the disk.
    ///
    /// # Errors
    /// The log cannot be read.
    pub fn checkpoint(&self, state: &impl Serialize) -> Result<(), ViewError> {
        let Self { events, view, trades, checkpoints: Some(checkpoints), .. } = self else {
            return Ok(());
        };
        let mut checkpoints = lock(checkpoints);
        let began = Instant::now();
        let Some(cursor) = events.clone().despite_retention(|events| Cursor::of(events))? else {
            checkpoints.discard("its events are retired");
            return Ok(());
        };
        let trades = trades.as_ref().map(Trades::saved);
        checkpoints.writing = None;
        let writing = checkpoints.file.write_behind(&(cursor, view, trades, state));
        let bytes = checkpoints.writing.insert(writing).bytes as u64;
        debug!(bytes, took = ?began.elapsed(), "copied the state for a checkpoint");
        checkpoints.interval =
            checkpoints.fixed_interval.unwrap_or(EVENTS_MIN.max(bytes / BYTES_PER_EVENT));
        checkpoints.last = Some((cursor.sequence, day_of(view)));
        Ok(())
    }
}
