//! Trades by instrument: the last trade, the day's totals, a list of the last trades, and candles.
//!
//! Each trade is added to a one-second candle, a one-minute candle and the candle of its day. Other
//! resolutions are computed from these on request. The newest candles of an instrument are in
//! memory, at most 51 one-second and 51 one-minute candles. From its first trade on, an instrument
//! takes 8 KiB, and 48 bytes for each trade in the list. Older candles are in a file if a directory
//! is configured.
//!
//! A busted trade is removed from all candles, and a corrected one counts with its new price: the
//! one-second candle is rebuilt from the log, and the longer ones from the shorter ones.
//!
//! See `docs/reference/formats/candles.md`.

mod candle;
mod closes;
mod history;
mod pages;
mod recompute;
mod series;

use std::collections::{HashMap, VecDeque};
use std::ops::Range;
use std::path::PathBuf;

use candle::join_all;
pub use candle::{Candle, Resolution, UnknownResolution};
use closes::Close;
use history::{DayMark, Entry, History, PastDay};
pub use pages::CandleError;
use pages::Pages;
use rialto_engine::matching::BookSide;
use rialto_event_store::{Frame, Reader};
use rialto_protocol::events;
use rialto_protocol::types::event::{DayStarted, Event, EventHeader, Executed, InstrumentDefined};
use rialto_protocol::types::{
    Cross, InstrumentId, Liquidity, MatchNumber, Nanos, Position, Price, Quantity, Side, Symbol,
    chain_hash,
};
use serde::{Deserialize, Serialize};
use series::Series;

use super::follower::ViewError;

/// Initial capacity of an instrument's list of trades.
const TAPE_ROOM: usize = 1_024;

/// Settings of [`Trades`].
#[derive(Clone, Debug)]
pub struct TradeSettings {
    /// Directory for candles that are not in memory, including those of earlier days. Only one
    /// process may use it. Without a directory all candles stay in memory, which suits one or a few
    /// instruments.
    pub directory: Option<PathBuf>,
    /// Number of ended sessions whose candles are kept.
    pub days_max: usize,
    /// Number of last trades kept for each instrument.
    pub tape_max: usize,
    /// If set, only this instrument's trades are kept, also those under its former symbols.
    pub symbol: Option<Symbol>,
    /// Only used without a directory: trades are kept from the day on that was open at this time,
    /// or from the beginning of the log if none was.
    pub since: Nanos,
}

/// A trade, with its bust or correction applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trade {
    /// The match number, which is in the execution reports of both sides.
    pub match_number: MatchNumber,
    /// Log time of the trade.
    pub time: Nanos,
    /// The price; after a correction, the new one.
    pub price: Price,
    /// Number of shares.
    pub quantity: Quantity,
    /// The side of the incoming order, which traded at the price of the resting order. `None` in an
    /// auction.
    pub taker: Option<BookSide>,
    /// The auction in which the trade was made, if any.
    pub cross: Option<Cross>,
    /// Whether the trade was busted or corrected.
    pub amended: Option<Amended>,
}

/// An operator's change to a trade.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Amended {
    /// The trade was undone.
    Busted,
    /// The trade got another price.
    Corrected,
}

/// The trades of all instruments.
#[derive(Debug)]
pub struct Trades {
    settings: TradeSettings,
    history: History,
    /// The instrument that had the symbol of the settings last. It may have had others before.
    wanted: Option<InstrumentId>,
    open: Option<OpenDay>,
    /// By the instrument's number, which begins with 1.
    instruments: Vec<Traded>,
    /// Busted and corrected trades of the day: the new price, or `None` for a bust.
    amended: HashMap<MatchNumber, Option<Price>>,
}

/// A day that has begun and not ended.
#[derive(Debug, Serialize, Deserialize)]
struct OpenDay {
    mark: DayMark,
    /// The sequence of its first event.
    first: u64,
    pages: Pages,
}

/// The trades of an instrument.
#[derive(Debug, Serialize, Deserialize)]
struct Traded {
    symbol: Symbol,
    is_wanted: bool,
    /// All trades of the current session.
    day: Candle,
    /// All trades of earlier sessions on the same date, since the last split.
    earlier: Candle,
    /// The close of the session before.
    previous: Close,
    last: Option<Trade>,
    /// Created with the first trade.
    held: Option<Held>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Held {
    seconds: Series,
    minutes: Series,
    tape: VecDeque<Trade>,
}

/// The state that [`Trades::saved`] gives to a checkpoint.
#[derive(Deserialize)]
pub(super) struct Saved(
    #[serde(deserialize_with = "history::saved_days")] Vec<PastDay>,
    Option<OpenDay>,
    Vec<Traded>,
    HashMap<MatchNumber, Option<Price>>,
);

impl Default for TradeSettings {
    fn default() -> Self {
        Self { directory: None, days_max: 30, tape_max: 64, symbol: None, since: Nanos::MAX }
    }
}

impl Trade {
    /// Creates a trade from the first of its two executions; `None` for the second.
    #[doc(hidden)]
    #[must_use]
    pub fn of(event: &Executed, sequence: u64, time: Nanos) -> Option<Self> {
        let &Executed { match_number, price, quantity, .. } = event;
        if match_number.0 != sequence {
            return None;
        }
        let cross = Liquidity::from_byte(event.liquidity).and_then(Liquidity::cross);
        // The first execution is that of the resting order.
        let rested = if event.side == Side::Buy.byte() { BookSide::Bids } else { BookSide::Asks };
        let taker = cross.is_none().then_some(rested.opposite());
        Some(Self { match_number, time, price, quantity, taker, cross, amended: None })
    }

    /// Whether the trade is valid: not busted.
    #[must_use]
    pub fn stands(&self) -> bool {
        self.amended != Some(Amended::Busted)
    }
}

impl Trades {
    /// Creates an empty record of trades.
    ///
    /// # Errors
    /// [`CandleError`], if there is a directory.
    pub(super) fn new(settings: TradeSettings) -> Result<Self, CandleError> {
        let history = History::open(settings.directory.as_deref(), settings.days_max)?;
        let open = None;
        let instruments = Vec::new();
        let amended = HashMap::new();
        Ok(Self { settings, history, wanted: None, open, instruments, amended })
    }

    /// Starts again with the log of `events`. Returns the position of the first event that must be
    /// applied.
    ///
    /// # Errors
    /// If the log or a candle file cannot be read.
    pub(super) fn begin(&mut self, events: &mut Reader) -> Result<Position, ViewError> {
        self.open = None;
        self.instruments = Vec::new();
        self.amended.clear();
        let start = if self.settings.directory.is_some() {
            self.history.load(events)?
        } else {
            let day = events.last_day(self.settings.since)?;
            let start = day.unwrap_or(events.beginning().end);
            self.history.forget_from(start);
            start
        };
        if let Some(symbol) = self.settings.symbol {
            self.wanted = last_named(symbol, start, events)?;
        }
        Ok(start)
    }

    pub(super) fn saved(&self) -> impl Serialize {
        (&self.history.days, &self.open, &self.instruments, &self.amended)
    }

    /// In place of [`Trades::begin`]. The pages may have later busts already: applying one again
    /// gives the same candles.
    pub(super) fn restore(&mut self, saved: Saved) {
        Saved(self.history.days, self.open, self.instruments, self.amended) = saved;
    }

    /// Applies the next event of the log. `events` reads older events, for busts and corrections.
    ///
    /// # Errors
    /// [`ViewError`].
    pub(super) fn apply(
        &mut self,
        (event, header, sequence): (&Event<'_>, &EventHeader, u64),
        frame: &Frame<'_>,
        events: &mut Reader,
    ) -> Result<(), ViewError> {
        let time = frame.header.time;
        match event {
            Event::Executed(e) => {
                if let Some(trade) = Trade::of(e, sequence, time) {
                    self.add(header.instrument, trade)?;
                }
            }
            Event::TradeBusted(e) => {
                self.amend(header.instrument, e.terms.match_number, None, (sequence, events))?;
            }
            Event::TradeCorrected(e) => {
                let price = Some(e.terms.price);
                self.amend(header.instrument, e.terms.match_number, price, (sequence, events))?;
            }
            Event::DayStarted(e) => self.start_day(e, sequence, frame)?,
            Event::DayEnded(_) => self.end_day(frame)?,
            Event::InstrumentDefined(e) => self.define(header.instrument, e)?,
            events! {
                TermStarted TimePassed SystemMessage Refused VenueLimitsSet StateConfirmed
                VersionActivated CurrencyDefined FirmDefined PortDefined AccountDefined
                BalanceChanged TradingAction FeeSet RiskLimitSet CalendarSet PriceBandSet
                SharesSplit TimeZoneSet FeeRemoved ShortSalesSet PortWentUp PortWentDown
                EntrySwitched AccountAnswered Modified Accepted Rested Canceled Rejected Replaced
                Reduced Restated SelfMatchCanceled MassCanceled CrossTraded Indication
                CancelRejected FillBusted FillCorrected Reprinted OrderIdentified RowPut
                TickTableDefined InstrumentNamed ActionNoted IssueDefined
            } => {}
        }
        Ok(())
    }

    /// The last trade that was not busted.
    #[must_use]
    pub fn last(&self, instrument: InstrumentId) -> Option<&Trade> {
        self.traded(instrument)?.last.as_ref()
    }

    /// The close of the session before: the price of the last trade before this session. It is the
    /// reference price if no such trade is known, or if a split or an operator has changed the
    /// reference price since.
    #[must_use]
    pub fn previous(&self, instrument: InstrumentId) -> Option<Price> {
        self.traded(instrument).map(|traded| traded.previous.price)
    }

    /// Whether candles of sessions that have ended are known.
    #[doc(hidden)]
    #[must_use]
    pub fn has_ended_sessions(&self) -> bool {
        !self.history.days().is_empty()
    }

    /// All trades of the day as one candle: open, high, low and last price, volume and value.
    #[must_use]
    pub fn day(&self, instrument: InstrumentId) -> Option<Candle> {
        let traded = self.traded(instrument)?;
        let mut day = traded.earlier;
        if day.is_empty() {
            day = traded.day;
        } else {
            day.join(&traded.day);
        }
        (!day.is_empty()).then_some(day)
    }

    /// The last trades, newest first, including busted and corrected ones.
    pub fn tape(&self, instrument: InstrumentId) -> impl Iterator<Item = &Trade> {
        let held = self.traded(instrument).and_then(|traded| traded.held.as_ref());
        held.into_iter().flat_map(|held| held.tape.iter().rev())
    }

    /// The candles that start within `times`, in time order. Intervals without trades have none.
    /// The candle of the open day, and the last candle of each other resolution, may still change.
    ///
    /// # Errors
    /// [`CandleError`].
    pub fn candles(
        &self,
        instrument: InstrumentId,
        resolution: Resolution,
        times: Range<Nanos>,
    ) -> Result<Vec<Candle>, CandleError> {
        let Some(traded) = self.traded(instrument) else { return Ok(Vec::new()) };
        if resolution == Resolution::Day {
            let days = self.days(instrument)?.into_iter().map(|(_, day)| day);
            return Ok(days.filter(|day| times.contains(&day.time)).collect());
        }
        // Widened to whole candles: their parts start at or after the candle's own start.
        let times = up_to(resolution, times.start)..up_to(resolution, times.end);
        let mut found = Vec::new();
        for day in self.history.days() {
            let DayMark { began_at, ended_at, .. } = day.mark;
            let begins = Resolution::Minute.start_of(began_at);
            if times.end <= begins || times.start > ended_at {
                continue;
            }
            if let Some(entry) = day.entry(instrument)? {
                let seconds = resolution == Resolution::Second;
                let last = if seconds { entry.seconds } else { entry.minutes };
                found.extend(day.newest_first(last, &times)?.into_iter().rev());
            }
        }
        if let (Some(held), Some(open)) = (&traded.held, &self.open) {
            let series =
                if resolution == Resolution::Second { &held.seconds } else { &held.minutes };
            found.extend(series.newest_first(&times, &open.pages)?.into_iter().rev());
        }
        Ok(join_all(found, resolution))
    }

    /// The trading days with trades, in time order: the date as YYYYMMDD, and the day's candle.
    ///
    /// # Errors
    /// [`CandleError`].
    pub fn days(&self, instrument: InstrumentId) -> Result<Vec<(u32, Candle)>, CandleError> {
        let Some(traded) = self.traded(instrument) else { return Ok(Vec::new()) };
        let mut days: Vec<(u32, Candle)> = Vec::new();
        let mut add = |date, candle: Candle| match days.last_mut() {
            _ if candle.is_empty() => {}
            // This is another session of the same trading day.
            Some((last, day)) if *last == date => day.join(&candle),
            _ => days.push((date, candle)),
        };
        for day in self.history.days() {
            if let Some(entry) = day.entry(instrument)? {
                add(day.mark.date, entry.day);
            }
        }
        if let Some(open) = &self.open {
            add(open.mark.date, traded.day);
        }
        Ok(days)
    }

    fn traded(&self, id: InstrumentId) -> Option<&Traded> {
        self.instruments.get(usize::from(id.0).checked_sub(1)?)
    }

    fn start_day(
        &mut self,
        event: &DayStarted,
        first: u64,
        frame: &Frame<'_>,
    ) -> Result<(), CandleError> {
        let &DayStarted { midnight, date, session, .. } = event;
        let began = frame.header.start;
        let began_at = frame.header.time;
        let mark = DayMark {
            midnight,
            began_at,
            ended_at: began_at,
            began,
            ended: began,
            hash: 0,
            date,
            instruments: 0,
            directory: 0,
            pages: 0,
            session,
            reserved: [0; 6],
        };
        self.open = Some(OpenDay { mark, first, pages: self.history.begin(session)? });
        self.instruments.clear();
        self.amended.clear();
        Ok(())
    }

    fn end_day(&mut self, frame: &Frame<'_>) -> Result<(), CandleError> {
        let Some(OpenDay { mut mark, mut pages, .. }) = self.open.take() else { return Ok(()) };
        mark.ended = frame.header.start;
        mark.ended_at = frame.header.time;
        mark.hash = chain_hash(frame.header, frame.payload);
        let mut entries = Vec::with_capacity(self.instruments.len());
        let mut closes = Vec::with_capacity(self.instruments.len());
        for traded in &mut self.instruments {
            let mut close = traded.previous;
            close.price = traded.last.map_or(close.price, |last| last.price);
            closes.push(close);
            let [mut seconds, mut minutes] = [0; 2];
            if let Some(held) = &mut traded.held {
                seconds = held.seconds.finish(&mut pages)?;
                minutes = held.minutes.finish(&mut pages)?;
            }
            entries.push(Entry { day: traded.day, symbol: traded.symbol, seconds, minutes });
        }
        self.history.keep(mark, pages, &entries, &closes)
    }

    fn define(&mut self, id: InstrumentId, defined: &InstrumentDefined) -> Result<(), CandleError> {
        let Some(open) = &self.open else { return Ok(()) };
        let place = usize::from(id.0).wrapping_sub(1);
        if place != self.instruments.len() {
            return Ok(());
        }
        let symbol = defined.symbol;
        let previous = Close::before(id, defined, self.history.days())?;
        let earlier = self.history.of_date(id, open.mark.date, previous)?;
        let day = Candle::empty(open.mark.midnight, MatchNumber::NONE);
        let is_wanted =
            self.wanted == Some(id) || self.settings.symbol.is_none_or(|wanted| wanted == symbol);
        self.instruments.push(Traded {
            symbol,
            is_wanted,
            day,
            earlier,
            previous,
            last: None,
            held: None,
        });
        Ok(())
    }

    fn add(&mut self, id: InstrumentId, trade: Trade) -> Result<(), CandleError> {
        let place = usize::from(id.0).wrapping_sub(1);
        let (Some(traded), Some(open)) = (self.instruments.get_mut(place), &mut self.open) else {
            return Ok(());
        };
        if !traded.is_wanted {
            return Ok(());
        }
        let tape_max = self.settings.tape_max;
        let held = traded.held.get_or_insert_with(|| Held {
            seconds: Series::new(id),
            minutes: Series::new(id),
            tape: VecDeque::with_capacity(tape_max.min(TAPE_ROOM)),
        });
        let Trade { match_number, time, price, quantity, .. } = trade;
        let [second, minute] = [Resolution::Second, Resolution::Minute].map(|r| r.start_of(time));
        let terms = (match_number, price, quantity);
        held.seconds.add(second, terms, &mut open.pages)?;
        held.minutes.add(minute, terms, &mut open.pages)?;
        if traded.day.first.is_none() {
            traded.day.first = match_number;
        }
        traded.day.add(price, quantity);
        traded.last = Some(trade);
        if held.tape.len() == tape_max {
            held.tape.pop_front();
        }
        if tape_max > 0 {
            held.tape.push_back(trade);
        }
        Ok(())
    }
}

/// The instrument of the last definition with this symbol in the log from `start` on.
fn last_named(
    symbol: Symbol,
    start: Position,
    events: &mut Reader,
) -> Result<Option<InstrumentId>, ViewError> {
    let end = events.committed();
    let mut named = None;
    events.seek(start)?;
    events.read_rare(end, &mut |record| {
        if let Ok(Event::InstrumentDefined(defined)) = Event::parse(record.lines)
            && defined.symbol == symbol
        {
            named = Some(defined.header.instrument);
        }
    })?;
    Ok(named)
}

/// The first start of a candle at or after `time`.
fn up_to(resolution: Resolution, time: Nanos) -> Nanos {
    let start = resolution.start_of(time);
    let span = resolution.span().unwrap_or(Nanos::ZERO);
    if start == time { time } else { start.after(span) }
}
