//! The engine: applies committed commands to the order manager and the books, and derives the
//! events.
//!
//! A pure function of the command log: no clock, no I/O, no randomness, no float. The same commands
//! give the same event log, byte for byte, on every node.
//!
//! | module | job |
//! |---|---|
//! | `agent` | the stage: reads the command log and writes the event log |
//! | `apply`, `fast_path`, `look_ahead` | the loop over a frame's commands, and their dispatch |
//! | `orders`, `conditional` | brokers' commands; stop orders and orders that outlive the day |
//! | `administration`, `sessions` | operators' commands; logins and disconnects |
//! | `phases`, `timers` | the trading day, halts and auctions; deadlines in log time |
//! | [`order_manager`] | participants, balances, open orders, and the checks of an order |
//! | [`matching`] | the order books |
//! | `events` | numbers events for their streams, and cuts the event frames |
//! | `snapshot`, `state_hash` | the state as bytes, and its hash that nodes compare |
//!
//! `docs/concepts/trading-rules.md` describes the rules.

pub mod matching;
pub mod order_manager;

mod administration;
mod agent;
mod apply;
mod conditional;
mod error;
mod events;
mod fast_path;
mod look_ahead;
mod memory;
mod orders;
mod phases;
mod resume;
mod sessions;
mod snapshot;
mod state_hash;
mod timers;
mod version;

use rialto_protocol::types::command::{TimeZone, VenueLimits};
use rialto_protocol::types::event::EventHeader;
use rialto_protocol::types::{
    FrameChain, InstrumentId, Nanos, OrderHandle, OrderRef, Record, SessionId,
};
use rialto_runtime::counters::counter_set;
use serde::{Deserialize, Serialize};

pub use self::agent::{Crash, EngineParts, RecoveredEngine, RecoveryParts, counter_block};
pub use self::agent::{EngineAgent, EngineGauges, OnClose, RecoveryError, Replayed};
pub use self::error::{ApplyError, CommandError};
pub use self::memory::{CommandFrames, FrameList, MEMORY_SEGMENT_BYTES};
pub use self::order_manager::{Capacity, IndexSeed};
pub use self::phases::day::DAY_LENGTH_MAX;
pub use self::snapshot::{SNAPSHOT_FORMAT, full_state_hash};
pub use self::state_hash::{SAMPLE_INTERVAL, StateSample};
pub use self::version::VERSION_MAX;

use self::administration::registry::Registry;
use self::administration::venue_limits::Sizing;
use self::conditional::Conditional;
use self::events::EventWriter;
use self::matching::Books;
use self::order_manager::OrderManager;
use self::phases::Phases;
use self::state_hash::Samples;
use self::timers::Deadlines;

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
    /// Participants, their balances and their open orders.
    manager: OrderManager,
    /// The order books of all instruments.
    books: Books,
    /// The event frame that is being filled.
    events: EventWriter,
    /// Grace periods of ports and expiries of orders.
    deadlines: Deadlines,
    /// Stop orders, and orders with an exact expiry or a last date.
    conditional: Conditional,
    /// Trading phases: calendar, timers and auctions.
    phases: Phases,
    /// The limits in force.
    limits: VenueLimits,
    /// The capacity of the tables, and whether they must grow to these limits.
    sizing: Sizing,
    /// Whether the command log has set these limits.
    limits_set: bool,
    /// The trading day that is open.
    day: Option<Day>,
    /// Name of the market's time zone, as in [`TimeZone`].
    time_zone: [u8; TimeZone::NAME_BYTES],
    /// Date and generation of the open day, or of the last one. The session id consists of them.
    last_day: (u32, u32),
    counters: EngineCounters,
    /// The number of commands that took the fast path.
    fast_path_commands: u64,
    /// Commands that may have visited many orders without an event. Not part of the state.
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
            conditional: Conditional::new(orders, instruments, seed),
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
    pub const fn time_zone(&self) -> &[u8; TimeZone::NAME_BYTES] {
        &self.time_zone
    }

    /// The number of the feed's last message, 0 before the first of the day.
    #[must_use]
    pub const fn feed_sequence(&self) -> u64 {
        self.events.feed_sequence()
    }
}

/// The header of an event about an instrument.
fn header_of<R: Record>(instrument: InstrumentId) -> EventHeader {
    EventHeader { instrument, ..EventHeader::new::<R>() }
}

#[cfg(any(test, feature = "scenarios"))]
pub mod tests;
