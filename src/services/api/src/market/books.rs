//! The public market: books, trades and candles. A thread of its own applies the event log to them,
//! behind the thread of the orders.

use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use axum::http::StatusCode;
use parking_lot::{RwLock, RwLockReadGuard, RwLockWriteGuard};
use rialto_broker::ledger::{self, Ledger, Scope};
use rialto_broker::trail::{BATCH_BYTES, Trail};
use rialto_event_store::checkpoint::Checkpoint;
use rialto_event_store::freshness::Freshness;
use rialto_event_store::{LogRecord, Reader};
use rialto_market_data::views::{
    Candle, CandleError, Follower, Instrument, MarketView, Resolution, TradeSettings, Trades,
    ViewError,
};
use rialto_protocol::types::event::{Event, EventHeader};
use rialto_protocol::types::{InstrumentId, Nanos, Position, Symbol};

use crate::market::tape::Tape;
use crate::wire::error::ApiError;

#[derive(Debug)]
pub(crate) struct BookFollower {
    books: RwLock<Books>,
    pub(crate) trail: Trail,
}

#[derive(Debug)]
pub(crate) struct Books {
    follower: Follower,
    /// Without accounts: it has the currencies and the market's totals.
    pub(crate) ledger: Ledger,
    pub(crate) tape: Tape,
    /// The name of the market's time zone; empty for UTC.
    pub(crate) time_zone: String,
}

/// Looks up an instrument by the symbol in a request.
pub(crate) fn find<'a>(view: &'a MarketView, symbol: &str) -> Result<&'a Instrument, ApiError> {
    Symbol::new(symbol).and_then(|symbol| view.find(symbol)).ok_or_else(|| {
        let message = "unknown symbol; GET /v1/products lists the instruments";
        ApiError::new(StatusCode::NOT_FOUND, "UNKNOWN_SYMBOL", message)
    })
}

/// The checkpoint of the [`Books`].
pub(super) fn checkpoint_in(directory: &Path) -> Checkpoint {
    Checkpoint::new(directory.join("books-checkpoint"), String::new())
}

impl Books {
    fn empty(follower: Follower) -> Self {
        let ledger = Ledger::new(ledger::Settings {
            port: None,
            tracks_accounts: false,
            scope: Scope::Account,
            spill_directory: None,
        });
        Self { follower, ledger, tape: Tape::default(), time_zone: String::new() }
    }

    pub(crate) fn view(&self) -> &MarketView {
        self.follower.view()
    }

    pub(crate) fn trades(&self) -> &Trades {
        self.follower.trades().expect("the follower was created with trades")
    }

    pub(crate) fn is_day_over(&self) -> bool {
        self.view().day().is_some_and(|day| day.is_over)
    }

    pub(crate) fn find(&self, symbol: &str) -> Result<&Instrument, ApiError> {
        find(self.view(), symbol)
    }

    /// The first `count` candles within `times`, or the last `count` if `is_last`. Reads day by day
    /// until there are enough.
    pub(crate) fn candles(
        &self,
        instrument: InstrumentId,
        resolution: Resolution,
        times: Range<Nanos>,
        (count, is_last): (usize, bool),
    ) -> Result<Vec<Candle>, CandleError> {
        let mut bounds = vec![times.start];
        if resolution != Resolution::Day {
            let days = self.trades().days(instrument)?;
            let starts = days.iter().skip(1).map(|(_, day)| day.time);
            bounds.extend(starts.filter(|start| times.contains(start)));
        }
        bounds.push(times.end);
        let mut days: Vec<_> = bounds.array_windows().map(|&[start, end]| start..end).collect();
        if is_last {
            days.reverse();
        }
        let mut found = Vec::new();
        for day in days {
            let mut candles = self.trades().candles(instrument, resolution, day)?;
            if is_last {
                candles.reverse();
            }
            found.extend(candles);
            if found.len() >= count {
                break;
            }
        }
        found.truncate(count);
        if is_last {
            found.reverse();
        }
        Ok(found)
    }

    /// Applies a batch: up to `end`, or else behind the orders.
    fn follow(&mut self, end: Option<Position>, trail: &Trail) -> Result<(), ViewError> {
        let Self { follower, ledger, tape, time_zone } = self;
        let apply = |event: &Event<'_>, header: &EventHeader, record: &LogRecord<'_>, time| {
            if let Event::TimeZoneSet(zone) = event {
                *time_zone = String::from_utf8_lossy(zone.name.trim_ascii()).into();
            }
            ledger.apply(event, header, record.sequence, time);
            tape.apply(event, header, record.sequence, time);
        };
        match end {
            Some(end) => follower.follow_until(end, apply)?,
            None => trail.follow(follower, apply)?,
        }
        trail.advance(follower.events());
        Ok(())
    }

    /// Writes a checkpoint if one is due.
    fn checkpoint(&self) -> Result<(), ViewError> {
        if self.follower.is_checkpoint_due() { self.save() } else { Ok(()) }
    }

    pub(super) fn save(&self) -> Result<(), ViewError> {
        self.follower.checkpoint(&(&self.ledger, self.tape.shortened(), &self.time_zone))
    }
}

impl BookFollower {
    /// Locks `directory`, and replays the log to its end. Also returns where it began, unless that
    /// was at a checkpoint.
    pub(crate) fn replay(
        log: &Reader,
        directory: &Path,
        freshness: Arc<Freshness>,
    ) -> Result<(Self, Option<Position>), ViewError> {
        let file = checkpoint_in(directory);
        let directory = Some(directory.to_owned());
        let settings = TradeSettings { directory, tape_max: 0, ..TradeSettings::default() };
        let objection = |(ledger, _, _): &(Ledger, Tape, String)| ledger.objection();
        let (follower, saved) = Follower::resume(log.clone(), Some(settings), file, objection)?;
        let began = saved.is_none().then(|| follower.events().position());
        let mut books = match saved {
            Some((ledger, tape, time_zone)) => Books { follower, ledger, tape, time_zone },
            None => Books::empty(follower),
        };
        let trail = Trail::new(freshness);
        loop {
            let end = books.follower.events().position().plus(BATCH_BYTES);
            let committed = log.committed();
            books.follow(Some(end), &trail)?;
            books.checkpoint()?;
            if end >= committed {
                break;
            }
        }
        if log.beginning().next_sequence <= 1 && !books.trades().has_ended_sessions() {
            books.tape.mark_complete();
        }
        Ok((Self { books: RwLock::new(books), trail }, began))
    }

    /// Takes the read lock. Whoever also needs that of the orders must take it first.
    pub(crate) fn read(&self) -> RwLockReadGuard<'_, Books> {
        self.books.read()
    }

    /// Follows the orders until `stop` is set, or the log cannot be read.
    pub(crate) fn follow(&self, stop: &AtomicBool) {
        self.trail.freshness.begin();
        let mut was_behind = false;
        while !stop.load(Ordering::Relaxed) {
            let mut books = self.books.write();
            let followed = books.follow(None, &self.trail);
            RwLockWriteGuard::unlock_fair(books);
            if let Err(error) = followed.and_then(|()| self.read().checkpoint()) {
                return self.trail.fail(error);
            }
            let is_behind = self.trail.freshness.is_behind();
            if is_behind && !was_behind {
                tracing::warn!("the books are more than 1 s behind; market data gets 503");
            } else if was_behind && !is_behind {
                tracing::info!("the books are current");
            }
            was_behind = is_behind;
            self.trail.idle();
        }
    }
}
