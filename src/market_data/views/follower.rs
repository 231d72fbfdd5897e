//! Feeds the events of a log to views: first those since the beginning of the last day, then new
//! ones.

use std::sync::Mutex;

use rialto_event_store::{Frame, LogRecord, Reader, StoreError};
use rialto_protocol::types::event::{Event, EventHeader};
use rialto_protocol::types::{Nanos, Position, RecordError};
use rialto_runtime::sync::lock;
use rialto_runtime::sys::memory::prefetch_in;

use super::books::Books;
use super::change::{Change, change};
use super::checkpoints::Checkpoints;
use super::market::{Contradiction, MarketView};
use super::trades::{CandleError, TradeSettings, Trades};

/// Views that follow an event log.
#[derive(Debug)]
pub struct Follower {
    pub(super) events: Reader,
    /// Reads older events, for busts and corrections.
    pub(super) past: Reader,
    pub(super) view: MarketView,
    pub(super) trades: Option<Trades>,
    pub(super) checkpoints: Option<Mutex<Checkpoints>>,
}

/// Maximum number of events that are read before the first of them is applied.
const BATCH: usize = 32;

/// Why views cannot follow their log.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ViewError {
    /// The log cannot be read.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The log has a record that this program cannot read.
    #[error(
        "event {sequence}: {why}; if a later version of rialto writes this log, read it with that \
         version"
    )]
    Record {
        /// Sequence of the event.
        sequence: u64,
        /// The description of the defect.
        why: RecordError,
    },
    /// An event contradicts the events before it.
    #[error(transparent)]
    Contradiction(#[from] Contradiction),
    /// The candle files cannot be used.
    #[error(transparent)]
    Candles(#[from] CandleError),
}

impl Follower {
    /// Creates a follower with a [`MarketView`]. The view begins with the last day in the log of
    /// `events`, wherever that reader is now; the day's beginning is searched backwards from the
    /// end of the log.
    ///
    /// If the log has no beginning of a day, because its first segments were removed or no day has
    /// begun yet, the view stays empty until the next day begins. [`MarketView::day`] is `None`
    /// until then.
    ///
    /// # Errors
    /// If the log cannot be read.
    pub fn new(events: Reader) -> Result<Self, ViewError> {
        Self::begin(events, MarketView::new(), None)
    }

    /// Creates a follower with a [`MarketView`] and [`Trades`]. Candles of earlier days that are
    /// missing in the directory are first rebuilt from the log, as far as it reaches back.
    ///
    /// # Errors
    /// If the log cannot be read, and [`ViewError::Candles`].
    pub fn with_trades(events: Reader, settings: TradeSettings) -> Result<Self, ViewError> {
        Self::begin(events, MarketView::new(), Some(Trades::new(settings)?))
    }

    /// Creates a follower with [`Trades`] and a [`MarketView`] without orders, which is faster.
    ///
    /// # Errors
    /// As [`Follower::with_trades`].
    pub fn of_trades(events: Reader, settings: TradeSettings) -> Result<Self, ViewError> {
        Self::begin(events, MarketView::without_orders(), Some(Trades::new(settings)?))
    }

    pub(super) fn begin(
        mut events: Reader,
        view: MarketView,
        mut trades: Option<Trades>,
    ) -> Result<Self, ViewError> {
        let past = events.clone();
        events.despite_retention(|events| {
            let end = events.committed();
            let start = match &mut trades {
                Some(trades) => trades.begin(&mut events.clone())?,
                None => events.last_day(Nanos::MAX)?.unwrap_or(end),
            };
            Ok::<_, ViewError>(events.seek(start)?)
        })?;
        Ok(Self { events, past, view, trades, checkpoints: None })
    }

    /// Applies at most `frames_max` committed frames. Returns how many it applied; 0 means that the
    /// views are up to date.
    ///
    /// If the next frames were removed from the log because the follower lagged too far, the views
    /// begin again with the last day.
    ///
    /// # Errors
    /// [`ViewError`]. The views cannot continue then; create another follower.
    pub fn follow(&mut self, frames_max: usize) -> Result<usize, ViewError> {
        self.follow_records(frames_max, |_, _, _, _| ())
    }

    /// Like `follow`, and passes each event on after the views: with its header, its record and its
    /// log time. So a caller that keeps more than the market reads the log only once. Whenever the
    /// views begin again, so do the events, with the beginning of a day.
    ///
    /// # Errors
    /// As [`Follower::follow`].
    pub fn follow_records(
        &mut self,
        frames_max: usize,
        mut hand_on: impl FnMut(&Event<'_>, &EventHeader, &LogRecord<'_>, Nanos),
    ) -> Result<usize, ViewError> {
        for taken in 0..frames_max {
            let Self { events, past, view, trades, .. } = self;
            match events.next_frame() {
                Ok(Some(frame)) => {
                    let trades = trades.as_mut().map(|trades| (trades, past));
                    take(&frame, view, trades, &mut hand_on)?;
                }
                Ok(None) => return Ok(taken),
                Err(StoreError::Retired { .. }) => self.begin_again()?,
                Err(error) => return Err(error.into()),
            }
        }
        Ok(frames_max)
    }

    /// Like `follow_records`, for the frames up to `end`.
    ///
    /// # Errors
    /// As [`Follower::follow`].
    #[doc(hidden)]
    pub fn follow_until(
        &mut self,
        end: Position,
        mut hand_on: impl FnMut(&Event<'_>, &EventHeader, &LogRecord<'_>, Nanos),
    ) -> Result<(), ViewError> {
        while self.events.position() < end && self.follow_records(1, &mut hand_on)? > 0 {}
        Ok(())
    }

    /// The market after the last applied event.
    #[must_use]
    pub const fn view(&self) -> &MarketView {
        &self.view
    }

    /// The trades, if this follower has them.
    #[must_use]
    pub const fn trades(&self) -> Option<&Trades> {
        self.trades.as_ref()
    }

    /// The log's reader, which also knows the log's writer and its committed end.
    #[must_use]
    pub const fn events(&self) -> &Reader {
        &self.events
    }

    pub(super) fn begin_again(&mut self) -> Result<(), ViewError> {
        let view = self.view.blank();
        let checkpoints = self.checkpoints.take();
        if let Some(checkpoints) = &checkpoints {
            lock(checkpoints).discard("events were retired unread");
        }
        *self = Self { checkpoints, ..Self::begin(self.events.clone(), view, self.trades.take())? };
        Ok(())
    }
}

/// An event of a frame, read and ready to be applied.
pub(super) struct Taken<'a> {
    pub(super) event: Event<'a>,
    pub(super) header: &'a EventHeader,
    record: LogRecord<'a>,
    pub(super) change: Option<Change>,
}

/// Applies the events of a frame in batches. Without prefetching, a view would mostly wait for
/// memory, because the orders of a large market do not fit the CPU's caches. An order takes three
/// steps: its index entry, the order itself, and its price level. The memory for a step of all
/// events in a batch is requested together.
fn take(
    frame: &Frame<'_>,
    view: &mut MarketView,
    mut trades: Option<(&mut Trades, &mut Reader)>,
    hand_on: &mut impl FnMut(&Event<'_>, &EventHeader, &LogRecord<'_>, Nanos),
) -> Result<(), ViewError> {
    let time = frame.header.time;
    let mut records = frame.records();
    loop {
        let mut batch = [const { None }; BATCH];
        let mut count = 0;
        while count < BATCH
            && let Some(record) = records.next()
        {
            let sequence = frame.header.first_sequence;
            let record = record.map_err(|why| ViewError::Record { sequence, why })?;
            read_ahead(&record);
            batch[count] = read(record)?;
            count += usize::from(batch[count].is_some());
        }
        if count == 0 {
            return Ok(());
        }
        let batch = &batch[..count];
        if view.has_orders() {
            prefetch(view.books(), batch);
        }
        for Taken { event, header, record, change } in batch.iter().flatten() {
            view.change(event, header, (record.sequence, time), *change)?;
            if let Some((trades, past)) = &mut trades {
                trades.apply((event, header, record.sequence), frame, past)?;
            }
            hand_on(event, header, record, time);
        }
    }
}

/// Reads a record. `None` if this program does not know its kind and the feed has no message for
/// it: such an event changes no view.
#[inline]
pub(super) fn read(record: LogRecord<'_>) -> Result<Option<Taken<'_>>, ViewError> {
    let sequence = record.sequence;
    let wrong = |why| ViewError::Record { sequence, why };
    let header = EventHeader::view(record.lines).ok_or(wrong(RecordError::Short))?;
    match Event::parse(record.lines) {
        Ok(event) => Ok(Some(Taken { event, header, record, change: change(&event, sequence) })),
        Err(RecordError::Kind(_)) if header.feed_sequence == 0 => Ok(None),
        Err(why) => Err(wrong(why)),
    }
}

/// Prefetches the log some records later. A record's place depends on the length of the one before,
/// so otherwise each waits for memory.
#[inline]
pub(super) fn read_ahead(record: &LogRecord<'_>) {
    const LINES_AHEAD: usize = 32;
    prefetch_in(record.lines, LINES_AHEAD);
    prefetch_in(record.lines, LINES_AHEAD + 1);
}

fn prefetch(books: &Books, batch: &[Option<Taken<'_>>]) {
    let orders = || batch.iter().flatten().filter_map(|taken| Some(taken.change.as_ref()?.order()));
    orders().for_each(|order| books.prefetch_entry(order));
    orders().for_each(|order| books.prefetch_order(order));
    orders().for_each(|order| books.prefetch_level(order));
}
