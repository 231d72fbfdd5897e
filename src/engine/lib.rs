//! The engine: applies committed commands to the order manager and the books, and derives the
//! events.
//!
//! A pure function of the command log: no clock, no I/O, no randomness, no float. The same commands
//! give the same event log, byte for byte, on every node.
//!
//! See `docs/concepts/trading-rules.md`.
//!
//! An inner crate of Rialto: only what the crate `rialto` re-exports is promised to stay.

pub mod matching;
pub mod order_manager;

mod administration;
mod agent;
mod compat;
mod conditional;
mod error;
mod events;
mod fast_path;
mod look_ahead;
mod memory;
mod orders;
mod phases;
mod sessions;
mod snapshot;
mod standing;
mod state_hash;
mod timers;
mod version;

use std::mem;

#[doc(hidden)]
pub use agent::{Crash, EngineBlocks, EngineParts, RecoveredEngine, RecoveryParts};
pub use agent::{EngineAgent, EngineGauges, FastPathCounters, OnClose, RecoveryError, Replayed};
pub use error::{ApplyError, CommandError};
pub use memory::{CommandFrames, FrameList, MEMORY_SEGMENT_BYTES};
pub use phases::day::DAY_LENGTH_MAX;
use rialto_protocol::types::command::{
    AnyCommandKind, Identity, LogCommand, TimeZone, VenueLimits,
};
use rialto_protocol::types::event::{EventHeader, TimePassed};
use rialto_protocol::types::{
    Cause, FrameChain, FrameHeader, FrameKind, FrameSink, InstrumentId, Line, Nanos, OrderHandle,
    OrderRef, Record, RecordError, SessionId, split_record,
};
use rialto_runtime::counters::counter_set;
use serde::{Deserialize, Serialize};
pub use snapshot::{SNAPSHOT_FORMAT, full_state_hash};
pub use state_hash::{SAMPLE_INTERVAL, StateSample};
pub use version::VERSION_MAX;

use self::administration::registry::Registry;
use self::administration::venue_limits::Sizing;
use self::events::{EventSink, EventWriter, FirstError, Route};
use self::look_ahead::LookAhead;
use self::phases::Phases;
use self::state_hash::Samples;
use self::timers::Deadlines;
use crate::matching::Books;
pub use crate::order_manager::{Capacity, IndexSeed};
use crate::order_manager::{Guess, OrderManager};

/// The deterministic core of the exchange: commands in, events out.
///
/// It needs no file, device or thread. A market, a day and a trade:
///
/// ```
/// # mod rialto {
/// #     pub use rialto_engine as engine;
/// #     pub use rialto_engine::matching;
/// #     pub use rialto_protocol::types;
/// # }
/// use rialto::engine::{
///     Capacity, CommandFrames, Engine, FrameList, IndexSeed, MEMORY_SEGMENT_BYTES,
/// };
/// use rialto::matching::BookSide;
/// use rialto::types::command::*;
/// use rialto::types::event::Event;
/// use rialto::types::*;
/// use zerocopy::FromZeros;
///
/// let usd = CurrencyCode::new("USD").unwrap();
/// let firm = FirmCode::new("ALFA").unwrap();
/// let symbol = Symbol::new("ACME").unwrap();
/// let account = AccountId(1);
/// let now = Nanos::from_secs(1_772_461_800);
/// let mut commands = CommandFrames::new();
///
/// // The venue's limits, then the market. Fields that are not set are zero.
/// let limits = Capacity::SMALL.limits(MEMORY_SEGMENT_BYTES);
/// commands.push(&limits);
/// commands.push(&CurrencyDefine {
///     header: CommandHeader::internal::<CurrencyDefine>(now),
///     code: usd,
///     cash_decimals: 4,
///     ..CurrencyDefine::new_zeroed()
/// });
/// commands.push(&FirmDefine {
///     header: CommandHeader::internal::<FirmDefine>(now),
///     code: firm,
///     ..FirmDefine::new_zeroed()
/// });
/// commands.push(&PortDefine {
///     header: CommandHeader::internal::<PortDefine>(now),
///     name: PortName::new("ALFA01").unwrap(),
///     firm,
///     kind: PortKind::OrderEntry.byte(),
///     disconnect: DisconnectPolicy::Keep.byte(),
///     default_account: account,
///     ..PortDefine::new_zeroed()
/// });
/// commands.push(&AccountOpen {
///     header: CommandHeader::internal::<AccountOpen>(now),
///     account,
///     firm,
///     status: AccountStatus::Approved.byte(),
///     ..AccountOpen::new_zeroed()
/// });
/// commands.push(&InstrumentDefine {
///     header: CommandHeader::internal::<InstrumentDefine>(now),
///     symbol,
///     currency: usd,
///     price_decimals: 4,
///     lot_size: 1,
///     tick_size: 100,
///     ..InstrumentDefine::new_zeroed()
/// });
/// for (reference, kind, asset, amount) in [
///     (1, AssetKind::Cash, "USD", 10_000_0000), // 10,000.0000
///     (2, AssetKind::Shares, "ACME", 500),
/// ] {
///     commands.push(&Transfer {
///         header: CommandHeader::internal::<Transfer>(now),
///         reference,
///         amount,
///         asset: Symbol::new(asset).unwrap(),
///         account,
///         asset_kind: kind.byte(),
///         ..Transfer::new_zeroed()
///     });
/// }
///
/// // Start the day and a session. Ports are numbered from 1; a session's epoch is the sequence
/// // of its command.
/// commands.push(&DayStart {
///     header: CommandHeader::internal::<DayStart>(now),
///     midnight: Date::of(now).midnight(),
///     date: 20_260_302,
///     session: SessionId::new("2603020001").unwrap(),
///     ..DayStart::new_zeroed()
/// });
/// let port = PortId(1);
/// let epoch = Epoch(commands.push(&PortUp {
///     header: CommandHeader::new::<PortUp>(port, Epoch::NONE, now),
///     ..PortUp::new_zeroed()
/// }));
///
/// // Two orders that match.
/// for (number, side, price) in [(1, Side::Sell, 99_9900), (2, Side::Buy, 100_0000)] {
///     commands.push(&NewOrder {
///         header: CommandHeader::new::<NewOrder>(port, epoch, now),
///         price: Price(price),
///         symbol,
///         user_ref_num: UserRefNum(number),
///         quantity: Quantity(number * 30),
///         side: side.byte(),
///         time_in_force: TimeInForce::Day.byte(),
///         display: b'Y',
///         capacity: b'A',
///         intermarket_sweep: b'N',
///         cross_type: b'N',
///         ..NewOrder::new_zeroed()
///     });
/// }
///
/// let seed = IndexSeed::new([0; 16]); // A node draws it at random; no outcome depends on it.
/// let mut engine = Engine::new(&limits, seed);
/// let mut events = FrameList::default();
/// let (header, payload) = commands.seal(now);
/// engine.apply(&header, &payload, &mut events)?;
///
/// let fills: Vec<_> = events
///     .records()
///     .filter_map(|(_, record)| match Event::parse(record) {
///         Ok(Event::Executed(fill)) => Some((fill.user_ref_num.0, fill.quantity.0, fill.price.0)),
///         _ => None,
///     })
///     .collect();
/// assert_eq!(fills, [(1, 30, 99_9900), (2, 30, 99_9900)]);
/// let bid = engine.books().levels(InstrumentId(1), BookSide::Bids).next().unwrap();
/// assert_eq!((bid.price, bid.quantity), (Price(100_0000), 30));
/// # Ok::<(), rialto::engine::ApplyError<std::convert::Infallible>>(())
/// ```
#[derive(Debug)]
pub struct Engine {
    manager: OrderManager,
    books: Books,
    events: EventWriter,
    deadlines: Deadlines,
    conditional: conditional::Conditional,
    /// Trading phases: calendar, timers and auctions.
    phases: Phases,
    /// The limits in force.
    limits: VenueLimits,
    sizing: Sizing,
    /// Whether the command log has set these limits.
    limits_set: bool,
    day: Option<Day>,
    /// Name of the market's time zone, as in [`TimeZone`].
    time_zone: [u8; TimeZone::NAME_BYTES],
    /// Date and generation of the open day, or of the last one. The session id consists of them.
    last_day: (u32, u32),
    counters: EngineCounters,
    /// The number of commands that took the fast path.
    fast_path_commands: u64,
    /// Requests that may have passed many orders without an event. Not part of the state.
    searches: u64,
    /// The sequence of the next frame's first command.
    next_command: u64,
    /// The sequence of the command being applied.
    sequence: u64,
    /// Log time.
    now: Nanos,
    /// Rows of the programs around the engine.
    registry: Box<Registry>,
    /// The latest samples of the state hash.
    samples: Samples,
    /// Working memory for lists of orders to cancel, with room for every order that may rest.
    to_cancel: Vec<(OrderRef, OrderHandle)>,
    /// Replaces guesses about commands with random ones, to test that no outcome depends on them.
    #[cfg(any(test, feature = "scenarios"))]
    #[doc(hidden)]
    pub guesses_wildly: bool,
}

/// The trading day that is open.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Day {
    /// YYYYMMDD.
    pub date: u32,
    /// Local midnight.
    pub midnight: Nanos,
    /// The session id of its streams.
    pub session: SessionId,
}

counter_set! {
    /// Counts of commands, in particular of those that were ignored. No outcome depends on them.
    pub struct EngineCounters {
        /// Commands read from the log, ignored and refused ones included.
        commands,
        /// Commands of sessions that have ended.
        stale_epochs,
        /// Orders, replaces and requests whose user reference number was used before:
        /// retransmissions.
        duplicate_orders,
        /// Cancels of orders that are not open, or that would remove no shares.
        idle_cancels,
        /// Cancels, modifies and account queries with a form error.
        malformed_cancels,
        /// Cancels and modifies of orders that are final because their auction is near.
        late_cancels,
        /// Replaces of orders that are not open.
        idle_replaces,
        /// Modifies that name no open order, change nothing, or are not permitted.
        idle_modifies,
        /// Logins to ports that do not exist, that need an open day, or whose stream is full.
        refused_logins,
        /// Commands that their port is not permitted to send.
        not_allowed,
        /// State hashes for which this node has no sample to compare.
        unknown_samples,
    }
}

impl Engine {
    /// Creates an engine for an empty command log, whose first command must set these limits.
    /// `seed` keys the engine's hash indexes; no outcome depends on it.
    #[must_use]
    pub fn new(limits: &VenueLimits, seed: IndexSeed) -> Self {
        let capacity = Capacity::from(limits);
        let Capacity { orders, instruments, .. } = capacity;
        Self {
            limits: *limits,
            sizing: Sizing { founded: capacity, is_due: false, seed },
            limits_set: false,
            manager: OrderManager::new(&capacity, seed),
            books: Books::new(orders, instruments),
            events: EventWriter::new(limits),
            deadlines: Deadlines::new(capacity.all_ports(), orders),
            phases: Phases::new(instruments, orders),
            conditional: conditional::Conditional::new(orders, instruments, seed),
            day: None,
            time_zone: [b' '; TimeZone::NAME_BYTES],
            last_day: (0, 0),
            counters: EngineCounters::default(),
            fast_path_commands: 0,
            searches: 0,
            next_command: 1,
            sequence: 0,
            now: Nanos::ZERO,
            registry: Box::default(),
            samples: Samples::default(),
            to_cancel: Vec::with_capacity(orders as usize),
            #[cfg(any(test, feature = "scenarios"))]
            guesses_wildly: false,
        }
    }

    /// Applies the next command frame and passes its event frames to `out`: none if the commands
    /// caused no events, several if the events do not fit into one frame.
    ///
    /// # Errors
    /// The sink's error, or [`CommandError`] for a command that cannot be applied. Later events are
    /// lost, so the engine must not be used again: a node stops, and its next start replays the
    /// command log.
    ///
    /// # Panics
    /// If the frame is not the next one, because applying a command twice would move money twice.
    /// If the log's first limits exceed those that the engine was created for. If cash or shares
    /// are not conserved.
    pub fn apply<S: FrameSink>(
        &mut self,
        header: &FrameHeader,
        payload: &[Line],
        out: &mut S,
    ) -> Result<(), ApplyError<S::Error>> {
        assert_eq!(header.first_sequence, self.next_command, "not the next command frame");
        if header.kind != FrameKind::Normal as u8 {
            // Frames of other kinds serve consensus alone and hold no commands.
            return Ok(());
        }
        self.next_command += u64::from(header.count);
        let mut out = FirstError::new(out, mem::take(&mut self.events.buffer));
        self.events.begin_frame(Cause {
            index: header.index,
            term: header.term,
            time: header.time,
        });
        let mut rest = payload;
        let mut ahead = (header.count > 1).then(|| LookAhead::new(header.count, payload));
        for ordinal in 0..header.count {
            self.sequence = header.first_sequence + u64::from(ordinal);
            self.manager.guess = self.guess(ahead.as_mut(), ordinal.into());
            self.events.begin_command(ordinal);
            if header.time != self.now {
                self.advance_clock(header.time, &mut out);
            }
            let is_due = self.next_due() <= self.now;
            let fast = if is_due { None } else { self.apply_fast(rest, &mut out) };
            rest = match fast {
                Some(after) => after,
                None => self.apply_next(rest, &mut out)?,
            };
            if self.conditional.is_busy {
                self.process_conditional_orders(&mut out);
            }
            if self.events.has_full() {
                self.close_full_streams(&mut out);
            }
        }
        self.counters.commands += u64::from(header.count);
        if !rest.is_empty() {
            return Err(CommandError::Surplus { sequence: self.sequence }.into());
        }
        self.events.end_frame(&mut out);
        self.events.buffer = mem::take(&mut out.buffer);
        self.sample_state(header.first_sequence);
        self.manager.wallet.audit_after(header.count.into());
        if self.sizing.is_due && out.result.is_ok() {
            self.resize();
        }
        out.result.map_err(ApplyError::Sink)
    }

    /// Prefetches data for later commands and returns the guess about the command `ordinal`.
    #[inline(always)]
    fn guess(&self, ahead: Option<&mut LookAhead<'_>>, ordinal: usize) -> Guess {
        let guess = ahead.map_or_else(Guess::default, |ahead| ahead.look(self, ordinal));
        #[cfg(any(test, feature = "scenarios"))]
        if self.guesses_wildly {
            return Guess::wild(self.sequence);
        }
        guess
    }

    /// The end of the event log that this engine has derived.
    #[must_use]
    pub const fn chain(&self) -> &FrameChain {
        self.events.chain()
    }

    /// The sequence of the next command.
    #[must_use]
    pub const fn next_command(&self) -> u64 {
        self.next_command
    }

    /// Log time: that of the last command frame.
    #[must_use]
    pub const fn log_time(&self) -> Nanos {
        self.now
    }

    /// Counts of commands, in particular of those that were ignored.
    #[must_use]
    pub const fn counters(&self) -> &EngineCounters {
        &self.counters
    }

    /// How many of the commands took the fast path: accepted orders and replaces without rare
    /// terms, and cancels of whole displayed orders. No outcome depends on it.
    #[must_use]
    pub const fn fast_path_commands(&self) -> u64 {
        self.fast_path_commands
    }

    /// The definitions, balances and open orders' owners.
    #[must_use]
    pub const fn order_manager(&self) -> &OrderManager {
        &self.manager
    }

    /// The books.
    #[must_use]
    pub const fn books(&self) -> &Books {
        &self.books
    }

    /// The open day.
    #[must_use]
    pub const fn day(&self) -> Option<&Day> {
        self.day.as_ref()
    }

    /// Name of the market's time zone; blank = UTC.
    #[must_use]
    #[doc(hidden)]
    pub const fn time_zone(&self) -> &[u8; TimeZone::NAME_BYTES] {
        &self.time_zone
    }

    /// The number of the feed's last message, 0 before the first of the day.
    #[must_use]
    pub const fn feed_sequence(&self) -> u64 {
        self.events.feed_sequence()
    }

    /// Applies the first command of `lines` and returns the lines after it.
    fn apply_next<'a>(
        &mut self,
        lines: &'a [Line],
        out: &mut dyn EventSink,
    ) -> Result<&'a [Line], CommandError> {
        let ParsedCommand { command, identity, after } = self.parse_command(lines)?;
        // A new term first makes up for the outage before it, or the timers that ran out meanwhile
        // would fire.
        if let LogCommand::TermStart(start) = command
            && start.header.port.is_none()
        {
            self.postpone_graces(start);
            self.end_outage(start.reopening_ms(), out);
        }
        self.fire_due_timers(out);
        self.dispatch(command, identity, out)?;
        Ok(after)
    }

    /// Parses the first command of `lines`. A command of unknown kind or size is an error: skipping
    /// it would give another state than that of the node that wrote the log.
    fn parse_command<'a>(&self, lines: &'a [Line]) -> Result<ParsedCommand<'a>, CommandError> {
        let sequence = self.sequence;
        let unreadable = |why| CommandError::Unreadable { sequence, why };
        let (record, after) = split_record(lines).map_err(unreadable)?;
        let command = LogCommand::parse(record).map_err(unreadable)?;
        let [kind, size, ..] = record[0].0;
        let mut identity = None;
        if AnyCommandKind::from_number(kind).is_none_or(|kind| kind.lines() != size) {
            // The only permitted extra line is a client order id.
            identity = Identity::view(record).filter(|_| self.manager.rules.orders_have_ids());
            if identity.is_none() {
                return Err(unreadable(RecordError::Lines { kind, lines: size }));
            }
        }
        let may_be_first = matches!(command, LogCommand::TermStart(_) | LogCommand::VenueLimits(_));
        if !self.limits_set && !may_be_first {
            return Err(CommandError::BeforeLimits { sequence });
        }
        Ok(ParsedCommand { command, identity, after })
    }

    /// Sets log time to that of a later frame, and emits an event if a new second has begun.
    fn advance_clock(&mut self, time: Nanos, out: &mut dyn EventSink) {
        let is_first = self.now == Nanos::ZERO;
        let second = time.second();
        if second != self.now.second() && !is_first {
            let passed =
                TimePassed { header: EventHeader::new::<TimePassed>(), second, reserved: [0; 16] };
            self.emit(Route::NONE, &passed, out);
        }
        self.now = time;
    }

    /// Passes a command to its handler. `identity` is its client order id, if it has one.
    ///
    /// The match has no wildcard, so a new kind of command does not compile without a handler.
    #[deny(clippy::wildcard_enum_match_arm)]
    fn dispatch(
        &mut self,
        command: LogCommand<'_>,
        identity: Option<&Identity>,
        out: &mut dyn EventSink,
    ) -> Result<(), CommandError> {
        match command {
            // From brokers.
            LogCommand::NewOrder(c) => self.new_order(c, identity, out),
            LogCommand::Cancel(c) => self.cancel(c, out),
            LogCommand::Replace(c) => self.replace(c, identity, out),
            LogCommand::Modify(c) => self.modify(c, out),
            LogCommand::MassCancel(c) => self.mass_cancel(c, out),
            LogCommand::DisableEntry(c) => self.disable_entry(c, out),
            LogCommand::EnableEntry(c) => self.enable_entry(c, out),
            LogCommand::AccountQuery(c) => self.answer_query(c, out),

            // From gateways, about their sessions.
            LogCommand::PortUp(c) => self.port_up(c, out),
            LogCommand::PortDown(c) => self.port_down(c, out),

            // From the node itself.
            LogCommand::VenueLimits(c) => self.set_limits(c, out),
            LogCommand::TermStart(c) => self.term_start(c, out),
            LogCommand::StateHash(c) => self.compare_state(c, out)?,
            LogCommand::ActivateVersion(c) => self.activate_version(c, out)?,
            // A tick only advances log time, which has happened already.
            LogCommand::Tick(_) => {}

            // From the programs around the engine, which keep their state in the registry.
            LogCommand::Put(c) => self.put(c, out),

            // From operators, or from the node on their behalf.
            LogCommand::DayStart(c) => self.administer(c, Self::start_day, out),
            LogCommand::DayEnd(c) => self.administer(c, Self::end_day, out),
            LogCommand::CurrencyDefine(c) => self.administer(c, Self::define_currency, out),
            LogCommand::FirmDefine(c) => self.administer(c, Self::define_firm, out),
            LogCommand::PortDefine(c) => self.administer(c, Self::define_port, out),
            LogCommand::AccountOpen(c) => self.administer(c, Self::open_account, out),
            LogCommand::AccountUpdate(c) => self.administer(c, Self::update_account, out),
            LogCommand::Transfer(c) => self.administer(c, Self::transfer, out),
            LogCommand::InstrumentDefine(c) => self.administer(c, Self::define_instrument, out),
            LogCommand::Fee(c) => self.administer(c, Self::set_fee, out),
            LogCommand::RiskLimit(c) => self.administer(c, Self::set_limit, out),
            LogCommand::Calendar(c) => self.administer(c, Self::set_calendar, out),
            LogCommand::PriceBand(c) => self.administer(c, Self::set_price_band, out),
            LogCommand::InstrumentUpdate(c) => self.administer(c, Self::update_instrument, out),
            LogCommand::InstrumentSplit(c) => self.administer(c, Self::split_instrument, out),
            LogCommand::SecretReplace(c) => self.administer(c, Self::replace_secret, out),
            LogCommand::TimeZone(c) => self.administer(c, Self::set_time_zone, out),
            LogCommand::FeeRemove(c) => self.administer(c, Self::remove_fee, out),
            LogCommand::Halt(c) => self.administer(c, Self::halt, out),
            LogCommand::Resume(c) => self.administer(c, Self::resume, out),
            LogCommand::SetPhase(c) => self.administer(c, Self::override_phase, out),
            LogCommand::BustTrade(c) => self.administer(c, Self::bust_trade, out),
            LogCommand::TradeCorrection(c) => self.administer(c, Self::correct_trade, out),
            LogCommand::TickTableDefine(c) => self.administer(c, Self::define_tick_table, out),
            LogCommand::InstrumentName(c) => self.administer(c, Self::name_instrument, out),
            LogCommand::CorporateAction(c) => self.administer(c, Self::announce, out),
            LogCommand::IssueDefine(c) => self.administer(c, Self::define_issue, out),
        }
        Ok(())
    }
}

/// The first command of some lines.
struct ParsedCommand<'a> {
    command: LogCommand<'a>,
    /// The command's client order id, if it has one.
    identity: Option<&'a Identity>,
    /// The lines after the command.
    after: &'a [Line],
}

/// The header of an event about an instrument.
fn header_of<R: Record>(instrument: InstrumentId) -> EventHeader {
    EventHeader { instrument, ..EventHeader::new::<R>() }
}

#[cfg(any(test, feature = "scenarios"))]
#[doc(hidden)]
pub mod tests;
