//! Events: the records of the event log, which the engine derives from the commands.
//!
//! The engine stamps the sequences of all outgoing streams into the events, so that readers never
//! count: the port's stream (SoupBinTCP, UFO), the firm's (drop copy) and the feed (MoldUDP64). An
//! event is at most one message of each stream. An event's own sequence is its place in the log,
//! and its time is that of its frame.
//!
//! Kind numbers are never reused.

mod answers;
mod earlier_trades;
mod market;
mod order;
mod phase;
mod registry;
mod request;
mod risk;
mod trade;
mod trade_search;

use zerocopy::FromBytes as _;

#[doc(hidden)]
pub use self::earlier_trades::EarlierTrades;
pub use self::market::{
    ActionNoted, FeeRemoved, InstrumentNamed, IssueDefined, SharesSplit, ShortSalesSet,
    TickTableDefined, TimeZoneSet,
};
#[doc(hidden)]
pub use self::order::RejectedWithId;
pub use self::order::{
    Accepted, Canceled, Executed, OrderIdentified, Reduced, Rejected, Replaced, Restated, Rested,
    SelfMatchCanceled,
};
pub use self::phase::{
    CalendarSet, CancelRejected, CrossTraded, Indication, PriceBandSet, TradingAction,
};
pub use self::registry::RowPut;
pub use self::request::{AccountAnswered, EntrySwitched, MassCanceled, Modified};
pub use self::risk::{FeeSet, RiskLimitSet};
pub use self::trade::{
    FillBusted, FillCorrected, Reprinted, TradeBusted, TradeCorrected, below_zero,
};
pub use self::trade_search::{TradeError, TradeSearch};
use super::layout::{layout, record};
use super::record::records;
use super::{
    AccountId, Connection, CurrencyCode, CurrencyId, Epoch, FirmCode, FirmId, InstrumentId,
    LINE_BYTES, Line, Nanos, PortId, PortName, Price, Record, RecordError, SessionId, Symbol,
    split_record,
};

records! {
    /// The kinds of event.
    EventKind
    /// An event, borrowed from the lines that hold it.
    Event
    1 TermStarted [1]
    2 DayStarted [2]
    3 DayEnded [1]
    4 TimePassed [1]
    5 SystemMessage [1]
    6 Refused [1]
    7 VenueLimitsSet [2]
    8 StateConfirmed [1]
    9 VersionActivated [1]
    10 CurrencyDefined [1]
    11 FirmDefined [1]
    12 PortDefined [2]
    13 AccountDefined [1]
    14 BalanceChanged [2]
    15 InstrumentDefined [2]
    16 TradingAction [1]
    17 FeeSet [2]
    18 RiskLimitSet [2]
    19 CalendarSet [2]
    24 PriceBandSet [1]
    25 SharesSplit [1]
    26 TimeZoneSet [2]
    27 FeeRemoved [1]
    28 ShortSalesSet [1]
    32 PortWentUp [1]
    33 PortWentDown [1]
    34 EntrySwitched [1]
    35 AccountAnswered [1]
    36 Modified [1]
    40 Accepted [3]
    41 Rested [1]
    42 Executed [2]
    43 Canceled [1]
    44 Rejected [1]
    45 Replaced [3]
    46 Reduced [1]
    47 Restated [2]
    48 SelfMatchCanceled [2]
    49 MassCanceled [1]
    50 CrossTraded [1]
    51 Indication [2]
    53 TradeBusted [3]
    54 TradeCorrected [3]
    55 CancelRejected [1]
    56 FillBusted [2]
    57 FillCorrected [3]
    58 Reprinted [1]
    59 OrderIdentified [2]
    60 RowPut [3]
    61 TickTableDefined [3]
    62 InstrumentNamed [3]
    63 ActionNoted [2]
    64 IssueDefined [2]
}

layout! {
    /// The common header of all events: the streams that the event belongs to, and its place in
    /// them.
    #[derive(Default, PartialEq, Eq)]
    pub struct EventHeader {
        /// An [`EventKind`].
        pub kind: u8 as Known,
        /// Size in lines.
        pub lines: u8 as Known,
        /// [`EventHeader::LAST`] or 0.
        pub flags: u8,
        /// Zero.
        pub reserved: u8,
        /// The firm whose drop copy contains the event.
        pub firm: FirmId,
        /// The instrument that the event is about, which is the feed's stock locate.
        pub instrument: InstrumentId,
        /// The port that the event is for.
        pub port: PortId,
        /// Sequence in the port's stream, 0 = not a message of that stream.
        pub port_sequence: u32,
        /// Distance to the previous event of the port's stream, in lines (positions / 64). 0 = this
        /// is the first, or the distance is too large for the field.
        pub port_distance: u32,
        /// Sequence in the firm's stream, 0 = not in it.
        pub firm_sequence: u32,
        /// Distance to the previous event of the firm's stream, in lines; 0 as for the port's.
        pub firm_distance: u32,
        /// Index, from 0, of the command in the causing frame that caused the event.
        pub cause: u16,
        /// Zero.
        pub reserved2: u16,
        /// Sequence in the feed, 0 = the feed does not contain it.
        pub feed_sequence: u64,
    }
}

impl EventHeader {
    /// Set on the last event of a command.
    pub const LAST: u8 = 1;

    /// The header of a `T` that is in no stream yet. The engine fills in the rest.
    #[must_use]
    pub fn new<T: Record>() -> Self {
        Self { kind: T::KIND, lines: T::LINES, ..Self::default() }
    }

    /// The header of the event that begins at `lines[0]`.
    #[must_use]
    #[inline]
    pub fn view(lines: &[Line]) -> Option<&Self> {
        let first = lines.first()?;
        Self::ref_from_prefix(&first.0).ok().map(|(header, _)| header)
    }

    /// As [`Self::view`], but writable.
    #[must_use]
    #[inline]
    pub fn view_mut(lines: &mut [Line]) -> Option<&mut Self> {
        let first = lines.first_mut()?;
        Self::mut_from_prefix(&mut first.0).ok().map(|(header, _)| header)
    }
}

record! {
    /// A term began. The leader is ready once this event is in the log.
    pub struct TermStarted {
        /// Common fields.
        pub header: EventHeader,
        /// The term.
        pub term: u32,
        /// The node that leads the term.
        pub node: u32,
        /// The shortest grace period of lost sessions from now on, in milliseconds.
        pub term_grace_ms: u32,
        /// Zero.
        pub reserved: [u8; 12],
    }

    /// A trading day started; events with all definitions follow. It is the first message of the
    /// day's feed.
    pub struct DayStarted {
        /// Common fields.
        pub header: EventHeader,
        /// The operator's request that caused the event, 0 = none.
        pub request: u64,
        /// Local midnight of the day, from which timestamps on the wire are counted.
        pub midnight: Nanos,
        /// YYYYMMDD.
        pub date: u32,
        /// The day's session id.
        pub session: SessionId,
        /// Zero.
        pub reserved: [u8; 58],
    }

    /// The trading day ended. The streams of brokers, firms and the feed get no more messages in
    /// this session; operators' streams continue until the next day starts.
    pub struct DayEnded {
        /// Common fields.
        pub header: EventHeader,
        /// The operator's request that caused the event, 0 = none.
        pub request: u64,
        /// Zero.
        pub reserved: [u8; 16],
    }

    /// Log time entered a new second. Views of the market close their candles on this event.
    pub struct TimePassed {
        /// Common fields.
        pub header: EventHeader,
        /// The new second, counted from the UNIX epoch.
        pub second: u64,
        /// Zero.
        pub reserved: [u8; 16],
    }

    /// A system event for one port, one firm, or the feed.
    pub struct SystemMessage {
        /// Common fields.
        pub header: EventHeader,
        /// A [`SystemCode`](super::SystemCode).
        pub code: u8 as Text,
        /// Zero.
        pub reserved: [u8; 23],
    }

    /// An operator's command was refused.
    pub struct Refused {
        /// Common fields.
        pub header: EventHeader,
        /// The number of the refused request.
        pub request: u64,
        /// The command's kind.
        pub command: u8,
        /// A [`Refusal`](super::Refusal).
        pub reason: u8,
        /// Zero.
        pub reserved: [u8; 14],
    }

    /// The hash of the engine state after a command, as the leader computed it. A node writes this
    /// event only if its own hash is equal.
    pub struct StateConfirmed {
        /// Common fields.
        pub header: EventHeader,
        /// The sequence of the last command included in the state.
        pub at_sequence: u64,
        /// The hash.
        pub hash: u64,
        /// Zero.
        pub reserved: [u8; 8],
    }

    /// The version of the engine's rules that is active from here on. It is repeated at the start
    /// of each day. Version 1 has no such event.
    pub struct VersionActivated {
        /// Common fields.
        pub header: EventHeader,
        /// The version.
        pub version: u32,
        /// Zero.
        pub reserved: [u8; 20],
    }

    /// The venue's limits were set; see [`VenueLimits`](super::command::VenueLimits).
    pub struct VenueLimitsSet {
        /// Common fields.
        pub header: EventHeader,
        /// Bytes in a segment of the event log.
        pub event_segment_bytes: u64,
        /// Resting orders in all books together.
        pub orders: u32,
        /// Balances, each of one account in one currency or instrument.
        pub balances: u32,
        /// Ports.
        pub ports: u32,
        /// Accounts.
        pub accounts: u32,
        /// Currencies.
        pub currencies: u16,
        /// Firms.
        pub firms: u16,
        /// Instruments.
        pub instruments: u16,
        /// Zero.
        pub reserved: [u8; 58],
    }

    /// A currency was defined.
    pub struct CurrencyDefined {
        /// Common fields.
        pub header: EventHeader,
        /// The operator's request that caused the event, 0 = none.
        pub request: u64,
        /// The currency's code.
        pub code: CurrencyCode,
        /// The currency's number.
        pub currency: CurrencyId,
        /// Decimals of cash amounts.
        pub cash_decimals: u8,
        /// Zero.
        pub reserved: [u8; 9],
    }

    /// A firm was defined, stopped or started again: see [`FirmDefined::is_stopped`].
    pub struct FirmDefined {
        /// Common fields.
        pub header: EventHeader,
        /// The operator's request that caused the event, 0 = none.
        pub request: u64,
        /// The firm's code.
        pub code: FirmCode,
        /// The most open orders that the firm may have.
        pub open_orders_max: u32,
        /// The firm's number.
        pub firm: FirmId,
        /// A [`SelfMatchKey`](super::SelfMatchKey): which of the firm's orders must not trade with
        /// each other.
        pub self_match_key: u8,
        /// Zero.
        pub reserved: [u8; 5],
    }

    /// A port was defined, or defined again. Gateways take logins from this event.
    pub struct PortDefined {
        /// Common fields. The header's port is the operator's port that requested the definition.
        pub header: EventHeader,
        /// The operator's request that caused the event, 0 = none.
        pub request: u64,
        /// The verifier of the port's secret; see [`PortDefine`](super::command::PortDefine).
        pub verifier: [u8; 32],
        /// The port's number.
        pub port: PortId,
        /// The account of orders that name no account.
        pub default_account: AccountId,
        /// How long a lost session may take to return, in milliseconds.
        pub grace_ms: u32,
        /// Orders and replaces that the port may send in a second of log time, 0 = no limit.
        pub message_rate_max: u32,
        /// The most open orders that the port may have, 0 = only the firm's limit.
        pub open_orders_max: u32,
        /// The firm that the port belongs to.
        pub firm: FirmCode,
        /// The login name.
        pub name: PortName,
        /// The firm's number.
        pub firm_id: FirmId,
        /// A [`PortKind`](super::PortKind).
        pub kind: u8 as Text,
        /// A [`DisconnectPolicy`](super::DisconnectPolicy).
        pub disconnect: u8 as Text,
        /// Whether an order's group id selects its account.
        pub account_by_group: u8,
        /// An [`OuchVersion`](super::OuchVersion).
        pub ouch_version: u8,
        /// Zero.
        pub reserved: [u8; 12],
    }

    /// An account was opened, or its status or its [causes](AccountDefined::causes) of suspension
    /// changed.
    pub struct AccountDefined {
        /// Common fields.
        pub header: EventHeader,
        /// The operator's request that caused the event, 0 = none.
        pub request: u64,
        /// The account's number.
        pub account: AccountId,
        /// The firm that the account belongs to.
        pub firm: FirmCode,
        /// The firm's number.
        pub firm_id: FirmId,
        /// The account's group id, 0 = none.
        pub group_id: u16,
        /// An [`AccountStatus`](super::AccountStatus).
        pub status: u8 as Text,
        /// Whether the account may sell shares that it does not hold.
        pub short_allowed: u8,
        /// Zero.
        pub reserved: [u8; 2],
    }

    /// A balance after a transfer or a split, or at the start of a day. Fills change balances too,
    /// by the amounts in [`Executed`].
    pub struct BalanceChanged {
        /// Common fields.
        pub header: EventHeader,
        /// The operator's request that caused the event, 0 = none.
        pub request: u64,
        /// The transfer's external reference, 0 = no transfer.
        pub reference: u64,
        /// The change of the balance, 0 at the start of a day.
        pub change: i64,
        /// The balance, including what open orders hold.
        pub balance: i64,
        /// The part of the balance that open orders hold.
        pub held: i64,
        /// The account.
        pub account: AccountId,
        /// The currency, if the asset is cash.
        pub currency: CurrencyId,
        /// An [`AssetKind`](super::AssetKind). Shares are those of the header's instrument.
        pub asset_kind: u8 as Text,
        /// Zero.
        pub reserved: [u8; 41],
    }

    /// An instrument was defined or changed. The feed sends it as stock directory.
    pub struct InstrumentDefined {
        /// Common fields. The header's instrument is the defined one.
        pub header: EventHeader,
        /// The operator's request that caused the event, 0 = none.
        pub request: u64,
        /// The trading symbol.
        pub symbol: Symbol,
        /// The name to display.
        pub display_symbol: [u8; 16] as Text,
        /// The smallest price step, in price units.
        pub tick_size: u64,
        /// The reference price before the first trade.
        pub reference_price: Price,
        /// The code of the currency that the instrument settles in.
        pub currency: CurrencyCode,
        /// Shares per lot.
        pub lot_size: u32,
        /// The number of that currency.
        pub currency_id: CurrencyId,
        /// Decimals of a price.
        pub price_decimals: u8,
        /// ITCH market category.
        pub market_category: u8 as Text,
        /// ITCH issue classification.
        pub product: u8 as Text,
        /// Whether the instrument may be sold short.
        pub short_allowed: u8,
        /// Zero.
        pub reserved: [u8; 26],
    }
}

record! {
    /// A session of a port began. The gateway answers the login when it reads this event. It is no
    /// message of the port's stream.
    pub struct PortWentUp {
        /// Common fields. The header's port is the one whose session began.
        pub header: EventHeader,
        /// The epoch of the session.
        pub epoch: Epoch,
        /// The number that the gateway gave the connection.
        pub connection: Connection,
        /// The sequence of the stream's next message.
        pub next_sequence: u32,
        /// Zero.
        pub reserved: [u8; 4],
    }

    /// A session of a port ended.
    pub struct PortWentDown {
        /// Common fields. The header's port is the one whose session ended.
        pub header: EventHeader,
        /// The epoch of the session.
        pub epoch: Epoch,
        /// A [`DownReason`](super::DownReason).
        pub reason: u8 as Text,
        /// Zero.
        pub reserved: [u8; 15],
    }
}
