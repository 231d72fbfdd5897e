//! The state of a day's market after an event: visible orders, instruments and their trading
//! states.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap};

use rialto_engine::matching::BookSide;
use rialto_engine::order_manager::Capacity;
use rialto_event_store::checkpoint::{Raw, raw};
use rialto_protocol::events;
use rialto_protocol::types::event::{
    DayStarted, Event, EventHeader, Indication, InstrumentDefined, Rested, ShortSalesSet,
    SystemMessage, TimeZoneSet, TradingAction,
};
use rialto_protocol::types::{
    ActionState, ActionTerms, AuctionCollar, CASH_DECIMALS_MAX, FirmCode, FirmId, InstrumentId,
    Isin, Lei, Nanos, Rules, SessionId, Symbol, Table, TickTable, Ticks, stored,
};
use rialto_protocol::wire::itch::Listing;
use serde::{Deserialize, Deserializer, Serialize};
use zerocopy::{FromBytes, Immutable, IntoBytes};

use super::books::{Books, VisibleOrder};
use super::change::{Change, change};
use crate::firms::Firms;

/// The market of a day, as published on the feed up to an event.
///
/// A view begins with the first event of a day, because only from there on it is complete; earlier
/// events are ignored. An instrument without orders takes about 1,000 bytes.
#[derive(Debug, Serialize, Deserialize)]
pub struct MarketView {
    /// Whether the view maintains orders.
    has_orders: bool,
    day: Option<Day>,
    books: Books,
    /// By the instrument's number, which begins with 1.
    #[serde(deserialize_with = "instruments")]
    instruments: Vec<Instrument>,
    by_symbol: HashMap<Symbol, InstrumentId>,
    /// The tick tables, in the order of their numbers.
    #[serde(deserialize_with = "tick_tables")]
    tick_tables: Vec<Raw<TickTable>>,
    /// The names that replace the `display_symbol` of definitions.
    names: HashMap<InstrumentId, Box<str>>,
    isins: HashMap<InstrumentId, Isin>,
    leis: HashMap<FirmCode, Option<Lei>>,
    /// The corporate actions that wait, by date and kind.
    actions: HashMap<InstrumentId, BTreeMap<(u32, u8), ActionTerms>>,
    collars: HashMap<InstrumentId, Raw<Indication>>,
    /// Key and value of the last write to the registry's calendar table, which has one row.
    calendar: Vec<u8>,
    zone: Option<Raw<TimeZoneSet>>,
    firms: Firms,
    rules: Rules,
    /// While a day starts, the orders that the current command has carried.
    #[serde(deserialize_with = "carried")]
    carried: Option<usize>,
    sequence: u64,
    time: Nanos,
}

fn instruments<'de, D: Deserializer<'de>>(input: D) -> Result<Vec<Instrument>, D::Error> {
    stored::checked(input, |all: &Vec<Instrument>| {
        all.iter().all(|instrument| instrument.price_decimals() <= CASH_DECIMALS_MAX)
    })
}

fn tick_tables<'de, D: Deserializer<'de>>(input: D) -> Result<Vec<Raw<TickTable>>, D::Error> {
    stored::checked(input, |all: &Vec<Raw<TickTable>>| all.iter().all(|Raw(it)| it.is_sound()))
}

fn carried<'de, D: Deserializer<'de>>(input: D) -> Result<Option<usize>, D::Error> {
    stored::checked(input, |count: &Option<usize>| *count <= Some(Capacity::CARRIED_MAX))
}

/// A trading day, and the progress of its feed.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Day {
    /// YYYYMMDD.
    pub date: u32,
    /// The session id of the feed.
    pub session: SessionId,
    /// Local midnight: the zero of the feed's timestamps.
    pub midnight: Nanos,
    /// Sequence number of the last feed message that the view includes.
    #[serde(deserialize_with = "stored::number")]
    pub feed_sequence: u64,
    /// Whether the day has ended. The view keeps its last state until the next day begins.
    pub is_over: bool,
    /// The event that began the day: the feed's first message.
    pub started: Announced<DayStarted>,
    /// The later system events on the feed, in order.
    pub system_messages: Vec<Announced<SystemMessage>>,
}

/// An instrument of the day.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Instrument {
    /// Its definition: the feed's Stock Directory.
    pub defined: Announced<InstrumentDefined>,
    /// Its trading state and phase, with the reason: the feed's Stock Trading Action.
    pub action: Option<Announced<TradingAction>>,
    /// Whether the instrument may be sold short: the feed's Reg SHO message.
    pub short_sales: Option<Announced<ShortSalesSet>>,
    /// The expected result of the instrument's auction. `None` while there is no auction.
    pub indication: Option<Announced<Indication>>,
    /// Sequence number of the last feed message about the instrument.
    pub feed_sequence: u64,
}

const _: () = assert!(size_of::<Instrument>() <= 896);

/// An event with the sequence and time that its feed message contains.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(bound = "T: FromBytes + IntoBytes + Immutable")]
pub struct Announced<T> {
    /// The event's sequence in the log.
    pub sequence: u64,
    /// The event's log time.
    pub time: Nanos,
    /// The event.
    #[serde(with = "raw")]
    pub event: T,
}

/// An event that cannot follow the events before it. The engine never writes such a log, so the log
/// or this program is faulty.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "event {sequence} of instrument {instrument} contradicts the events before it; \
     check the log with `rialto log verify`"
)]
pub struct Contradiction {
    /// Sequence of the event.
    pub sequence: u64,
    /// The instrument.
    pub instrument: InstrumentId,
}

impl Default for MarketView {
    fn default() -> Self {
        Self::new()
    }
}

impl MarketView {
    /// Creates an empty view.
    #[must_use]
    pub fn new() -> Self {
        Self {
            has_orders: true,
            day: None,
            books: Books::new(),
            instruments: Vec::new(),
            by_symbol: HashMap::new(),
            tick_tables: Vec::new(),
            names: HashMap::new(),
            isins: HashMap::new(),
            leis: HashMap::new(),
            actions: HashMap::new(),
            collars: HashMap::new(),
            calendar: Vec::new(),
            zone: None,
            firms: Firms::new(),
            rules: Rules::FIRST,
            carried: None,
            sequence: 0,
            time: Nanos::ZERO,
        }
    }

    /// Creates an empty view that maintains instruments and their trading states, but no orders.
    pub(super) fn without_orders() -> Self {
        Self { has_orders: false, ..Self::new() }
    }

    /// Creates an empty view that maintains the same data as this one.
    pub(super) fn blank(&self) -> Self {
        Self { has_orders: self.has_orders, ..Self::new() }
    }

    /// Whether it maintains orders.
    pub(super) const fn has_orders(&self) -> bool {
        self.has_orders
    }

    /// Applies the next event of the log. `header`, `sequence` and `time` are those of its record.
    ///
    /// # Errors
    /// [`Contradiction`]. The view stays at the previous event then.
    pub fn apply(
        &mut self,
        event: &Event<'_>,
        header: &EventHeader,
        sequence: u64,
        time: Nanos,
    ) -> Result<(), Contradiction> {
        self.change(event, header, (sequence, time), change(event, sequence))
    }

    /// Applies an event whose [`change`] to the visible orders is known.
    #[inline]
    pub(super) fn change(
        &mut self,
        event: &Event<'_>,
        header: &EventHeader,
        (sequence, time): (u64, Nanos),
        change: Option<Change>,
    ) -> Result<(), Contradiction> {
        if let Event::DayStarted(event) = event {
            self.start_day(Announced { sequence, time, event: **event });
            self.carried = Some(0);
        }
        if self.is_starting() {
            self.follow_start(event, header);
        }
        if self.day.is_none() {
            return Ok(());
        }
        let instrument = header.instrument;
        let wrong = Contradiction { sequence, instrument };
        if let Some(change) = change {
            if self.has_orders {
                self.books.apply(instrument, change).ok_or(wrong)?;
            }
        } else {
            self.learn(event, header, Announced { sequence, time, event: () }).ok_or(wrong)?;
        }
        if header.feed_sequence != 0 {
            if let Some(day) = &mut self.day {
                day.feed_sequence = header.feed_sequence;
            }
            if let Some(row) = self.instrument_mut(instrument) {
                row.feed_sequence = header.feed_sequence;
            }
        }
        self.sequence = sequence;
        self.time = time;
        Ok(())
    }

    /// Whether balances or carried orders of a new day may still be missing.
    #[doc(hidden)]
    #[must_use]
    pub const fn is_starting(&self) -> bool {
        self.carried.is_some()
    }

    /// A start ends with the first command that has not carried a full batch.
    #[cold]
    pub(super) fn follow_start(&mut self, event: &Event<'_>, header: &EventHeader) {
        let is_carried = matches!(event, Event::Replaced(it) if it.is_carried());
        self.carried = match self.carried.map(|count| count + usize::from(is_carried)) {
            count if header.flags & EventHeader::LAST == 0 => count,
            Some(Capacity::CARRIED_MAX) => Some(0),
            _ => None,
        };
    }

    /// Passes an event that changes nothing which this view maintains.
    #[inline]
    pub(super) const fn pass(&mut self, sequence: u64, time: Nanos) {
        self.sequence = sequence;
        self.time = time;
    }

    /// The trading day. `None` while the view is empty because it has seen no beginning of a day.
    #[must_use]
    pub const fn day(&self) -> Option<&Day> {
        self.day.as_ref()
    }

    /// Sequence of the last applied event.
    #[must_use]
    pub const fn sequence(&self) -> u64 {
        self.sequence
    }

    /// Log time of the last applied event.
    #[must_use]
    pub const fn time(&self) -> Nanos {
        self.time
    }

    /// The visible orders.
    #[must_use]
    pub const fn books(&self) -> &Books {
        &self.books
    }

    /// The instruments of the day, ordered by number.
    #[must_use]
    pub fn instruments(&self) -> &[Instrument] {
        &self.instruments
    }

    /// The instrument with this number.
    #[must_use]
    pub fn instrument(&self, id: InstrumentId) -> Option<&Instrument> {
        self.instruments.get(usize::from(id.0).checked_sub(1)?)
    }

    /// The instrument with this symbol.
    #[must_use]
    pub fn find(&self, symbol: Symbol) -> Option<&Instrument> {
        self.instrument(*self.by_symbol.get(&symbol)?)
    }

    /// The name of an instrument for people; empty if it has none.
    #[must_use]
    pub fn name<'a>(&'a self, instrument: &'a Instrument) -> Cow<'a, str> {
        let short = instrument.defined.event.display_symbol.as_slice();
        let is_text = |byte: &u8| !matches!(byte, b' ' | 0);
        let end = short.iter().rposition(is_text).map_or(0, |last| last + 1);
        let long = self.names.get(&instrument.id()).map(|name| Cow::from(&**name));
        long.unwrap_or_else(|| String::from_utf8_lossy(short[..end].trim_ascii_start()))
    }

    /// The ISIN of an instrument.
    #[must_use]
    pub fn isin(&self, instrument: &Instrument) -> Option<Isin> {
        self.isins.get(&instrument.id()).copied().filter(|isin| *isin != Isin::BLANK)
    }

    /// The LEI of a firm.
    #[must_use]
    pub fn lei(&self, firm: FirmId) -> Option<Lei> {
        *self.leis.get(&self.firm(firm))?
    }

    /// The corporate actions of an instrument that wait, the earliest first.
    pub fn actions(&self, instrument: &Instrument) -> impl Iterator<Item = &ActionTerms> {
        self.actions.get(&instrument.id()).into_iter().flat_map(BTreeMap::values)
    }

    /// The collar of an instrument's auction, if that was extended.
    #[must_use]
    pub fn collar(&self, instrument: &Instrument) -> Option<AuctionCollar> {
        self.collars.get(&instrument.id())?.0.collar()
    }

    /// The calendar's row, as its key followed by its value, and the time zone if one was set.
    #[doc(hidden)]
    #[must_use]
    pub fn calendar(&self) -> (&[u8], Option<&TimeZoneSet>) {
        (&self.calendar, self.zone.as_ref().map(|zone| &zone.0))
    }

    /// The prices that are on the ticks of an instrument.
    #[must_use]
    pub fn ticks(&self, instrument: &Instrument) -> Ticks<'_> {
        let defined = &instrument.defined.event;
        let place = usize::from(defined.rules().tick_table).checked_sub(1);
        let table = place.and_then(|place| self.tick_tables.get(place));
        Ticks::new(defined.tick_size, table.map_or(&TickTable::NONE, |table| &table.0))
    }

    /// The code of a firm that is published with an order; blank for none.
    #[must_use]
    pub fn firm(&self, firm: FirmId) -> FirmCode {
        self.firms.code(firm)
    }

    /// The data needed to write an instrument's messages for a feed that is configured for prices
    /// with `feed_decimals` decimals.
    #[must_use]
    pub fn listing(&self, instrument: &Instrument, feed_decimals: u8) -> Listing {
        let symbol = instrument.symbol();
        let price_decimals = instrument.price_decimals();
        Listing::new(self.rules, symbol, price_decimals, feed_decimals)
    }

    fn start_day(&mut self, started: Announced<DayStarted>) {
        let &DayStarted { date, session, midnight, .. } = &started.event;
        self.day = Some(Day {
            date,
            session,
            midnight,
            feed_sequence: 0,
            is_over: false,
            started,
            system_messages: Vec::new(),
        });
        self.books.clear();
        self.instruments.clear();
        self.by_symbol.clear();
        self.tick_tables.clear();
        self.names.clear();
        self.actions.clear();
        self.collars.clear();
    }

    /// Applies an event that changes no visible order.
    fn learn(
        &mut self,
        event: &Event<'_>,
        header: &EventHeader,
        announced: Announced<()>,
    ) -> Option<()> {
        match event {
            Event::InstrumentDefined(e) => self.define(header.instrument, announced.of(**e))?,
            Event::TradingAction(e) => {
                let instrument = self.instrument_mut(header.instrument)?;
                let mut action = **e;
                // The feed does not repeat an unchanged state, so the earlier message stays the
                // current one.
                if header.feed_sequence == 0
                    && let Some(before) = &instrument.action
                {
                    action.header.feed_sequence = before.event.header.feed_sequence;
                }
                instrument.action = Some(announced.of(action));
                // An auction phase sends its first indication after this event.
                instrument.indication = None;
                self.collars.remove(&header.instrument);
            }
            Event::Indication(e) => {
                self.instrument_mut(header.instrument)?.indication = Some(announced.of(**e));
                self.collars.extend(e.collar().map(|_| (header.instrument, Raw(**e))));
            }
            Event::SystemMessage(e) if header.feed_sequence != 0 => {
                let day = self.day.as_mut()?;
                day.system_messages.push(announced.of(**e));
            }
            Event::FirmDefined(e) => self.firms.learn(e),
            Event::VersionActivated(e) => self.rules = Rules::of(e.version),
            Event::ShortSalesSet(e) => {
                self.instrument_mut(header.instrument)?.short_sales = Some(announced.of(**e));
            }
            Event::DayEnded(_) => self.day.as_mut()?.is_over = true,
            Event::TickTableDefined(e) => self.tick_tables.push(Raw(e.steps)),
            Event::InstrumentNamed(e) => {
                self.names.insert(e.header.instrument, e.text().into());
            }
            Event::IssueDefined(e) => drop(self.isins.insert(e.header.instrument, e.isin)),
            Event::TimeZoneSet(e) => self.zone = Some(Raw(**e)),
            Event::RowPut(e) if e.table() == Table::CALENDAR => {
                self.calendar.truncate(e.offset.into());
                self.calendar.extend_from_slice(e.part());
            }
            Event::RowPut(e) => self.leis.extend(e.lei()),
            Event::ActionNoted(e) => {
                let waiting = self.actions.entry(e.header.instrument).or_default();
                let key = (e.terms.date, e.terms.action);
                waiting.remove(&key);
                waiting.extend((e.state == ActionState::Waiting.byte()).then_some((key, e.terms)));
            }
            events! {
                TermStarted DayStarted TimePassed SystemMessage Refused VenueLimitsSet
                StateConfirmed CurrencyDefined PortDefined AccountDefined BalanceChanged FeeSet
                RiskLimitSet CalendarSet PriceBandSet SharesSplit FeeRemoved PortWentUp
                PortWentDown EntrySwitched AccountAnswered Modified Accepted Rested Executed
                Canceled Rejected Replaced Reduced Restated SelfMatchCanceled MassCanceled
                CrossTraded TradeBusted TradeCorrected CancelRejected FillBusted FillCorrected
                Reprinted OrderIdentified
            } => {}
        }
        Some(())
    }

    /// Instruments are defined once a day, and again whenever their definition changes. The feed
    /// does not publish changes, so its earlier message stays the current one.
    fn define(&mut self, id: InstrumentId, defined: Announced<InstrumentDefined>) -> Option<()> {
        let place = usize::from(id.0).checked_sub(1)?;
        let symbol = defined.event.symbol;
        let is_next = place == self.instruments.len();
        match self.instruments.get_mut(place) {
            Some(known) => {
                self.by_symbol.remove(&known.defined.event.symbol);
                self.names.remove(&id);
                let Announced { sequence, time, event: before } = known.defined;
                known.defined = defined;
                if defined.event.header.feed_sequence == 0 {
                    known.defined.event.header.feed_sequence = before.header.feed_sequence;
                    known.defined.sequence = sequence;
                    known.defined.time = time;
                }
            }
            None if is_next => {
                self.instruments.push(Instrument {
                    defined,
                    action: None,
                    short_sales: None,
                    indication: None,
                    feed_sequence: 0,
                });
                self.books.open(id);
            }
            None => return None,
        }
        self.by_symbol.insert(symbol, id);
        Some(())
    }

    fn instrument_mut(&mut self, id: InstrumentId) -> Option<&mut Instrument> {
        self.instruments.get_mut(usize::from(id.0).checked_sub(1)?)
    }
}

impl Announced<()> {
    fn of<T>(self, event: T) -> Announced<T> {
        let Self { sequence, time, .. } = self;
        Announced { sequence, time, event }
    }
}

impl Instrument {
    /// The instrument's number, which is the feed's stock locate.
    #[must_use]
    pub const fn id(&self) -> InstrumentId {
        self.defined.event.header.instrument
    }

    /// The instrument's symbol.
    #[must_use]
    pub const fn symbol(&self) -> Symbol {
        self.defined.event.symbol
    }

    /// Decimals of the instrument's prices in this view and in events.
    #[must_use]
    pub const fn price_decimals(&self) -> u8 {
        self.defined.event.price_decimals
    }
}

impl VisibleOrder {
    /// An event that adds the order in its current state: the feed's Add Order message. Its feed
    /// sequence number is a placeholder other than 0.
    #[must_use]
    pub fn as_event(&self) -> Rested {
        let &Self { order, instrument, side, price, shares, firm } = self;
        let header = EventHeader { instrument, feed_sequence: 1, ..EventHeader::new::<Rested>() };
        let side = if side == BookSide::Bids { b'B' } else { b'S' };
        Rested { header, order, price, quantity: shares, side, reserved: [0; 3] }
            .attributed_to(firm)
    }
}
