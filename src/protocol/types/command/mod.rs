//! Commands: the records of the command log, from which all other state is derived.
//!
//! Everything that decides an outcome is in the commands. A command's sequence is its place in the
//! log (the first sequence of its frame plus the place in that frame) and its log time is that of
//! its frame, so neither is a field. Absent fields are zero. Character fields contain the bytes
//! received, valid or not; `form_error` says what the gateway found wrong with them.
//!
//! Kind numbers are never reused.

mod identity;
mod market;
mod order;
mod phase;
mod registry;
mod requests;
mod risk;
mod session;
mod trade;
mod words;

use std::mem::offset_of;

use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

pub use self::identity::Identity;
pub use self::market::{
    CorporateAction, FeeRemove, InstrumentName, InstrumentSplit, InstrumentUpdate, IssueDefine,
    SecretReplace, TickTableDefine, TimeZone,
};
pub use self::order::NewOrder;
pub use self::phase::{Calendar, Halt, PriceBand, Resume, SetPhase};
pub use self::registry::Put;
pub use self::requests::{
    AccountQuery, Cancel, DisableEntry, EnableEntry, MassCancel, Modify, Replace,
};
pub use self::risk::{Fee, RiskLimit};
pub use self::session::{PortDown, PortUp};
pub use self::trade::{BustTrade, TradeCorrection};
use super::layout::{layout, record};
use super::record::records;
use super::{
    AccountId, CurrencyCode, Epoch, FirmCode, LINE_BYTES, Line, Nanos, PortId, PortName, Price,
    Record, RecordError, SessionId, Symbol, split_record,
};

records! {
    /// The kinds of command.
    CommandKind
    /// A command, borrowed from the lines that hold it.
    Command
    1 TermStart [1]
    2 DayStart [2]
    3 DayEnd [1]
    4 Tick [1]
    5 ActivateVersion [1]
    6 StateHash [1]
    7 VenueLimits [2]
    10 CurrencyDefine [1]
    11 FirmDefine [1]
    12 PortDefine [2]
    13 AccountOpen [1]
    14 AccountUpdate [1]
    15 Transfer [1]
    16 InstrumentDefine [2]
    17 Fee [1]
    18 RiskLimit [2]
    19 Calendar [2]
    24 PriceBand [1]
    25 InstrumentUpdate [2]
    26 InstrumentSplit [2]
    27 SecretReplace [2]
    28 TimeZone [2]
    29 FeeRemove [1]
    32 PortUp [1]
    33 PortDown [1]
    40 NewOrder [2]
    41 Cancel [1]
    42 Replace [2]
    43 Modify [1]
    44 MassCancel [1]
    45 DisableEntry [1]
    46 EnableEntry [1]
    47 AccountQuery [1]
    50 Halt [1]
    51 Resume [1]
    52 SetPhase [1]
    53 BustTrade [3]
    54 TradeCorrection [3]
    60 Put [3]
    61 TickTableDefine [3]
    62 InstrumentName [3]
    63 CorporateAction [2]
    64 IssueDefine [1]
}

layout! {
    /// The common header of all commands.
    #[derive(Default, PartialEq, Eq)]
    pub struct CommandHeader {
        /// A [`CommandKind`].
        pub kind: u8 as Known,
        /// Size in lines.
        pub lines: u8 as Known,
        /// The OUCH reject code of a malformed message, found by the gateway; 0 = well-formed.
        pub form_error: u16,
        /// The port that sent the command, none if the node itself created it (a term, a tick, the
        /// market file).
        pub port: PortId,
        /// The epoch of that port's session.
        pub epoch: Epoch,
        /// When the gateway received the message. The sequencer merges its rings by this time. In
        /// the log it is only for measurements, and decides no outcome.
        pub receive_time: Nanos,
    }
}

impl CommandHeader {
    /// The header of a `T` that the session `epoch` of `port` sent.
    #[must_use]
    pub const fn new<T: Record>(port: PortId, epoch: Epoch, receive_time: Nanos) -> Self {
        Self { kind: T::KIND, lines: T::LINES, form_error: 0, port, epoch, receive_time }
    }

    /// The header of a `T` that the node itself creates.
    #[must_use]
    pub const fn internal<T: Record>(receive_time: Nanos) -> Self {
        Self::new::<T>(PortId::NONE, Epoch::NONE, receive_time)
    }

    /// The header of the command that begins at `lines[0]`.
    #[must_use]
    #[inline]
    pub fn view(lines: &[Line]) -> Option<&Self> {
        Self::ref_from_prefix(Line::bytes(lines)).ok().map(|(header, _)| header)
    }

    /// As [`Self::view`], but writable.
    #[must_use]
    #[inline]
    pub fn view_mut(lines: &mut [Line]) -> Option<&mut Self> {
        Self::mut_from_prefix(Line::bytes_mut(lines)).ok().map(|(header, _)| header)
    }
}

/// The common header of all administrative commands.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable,
)]
#[repr(C)]
pub struct AdminHeader {
    /// Common fields.
    pub common: CommandHeader,
    /// The request number, from the administrative port that sent the command.
    pub request: u64,
}

impl AdminHeader {
    /// The header of the administrative command that begins at `lines[0]`.
    #[must_use]
    #[inline]
    pub fn view(lines: &[Line]) -> Option<&Self> {
        Self::ref_from_prefix(Line::bytes(lines)).ok().map(|(header, _)| header)
    }

    /// As [`Self::view`], but writable.
    #[must_use]
    #[inline]
    pub fn view_mut(lines: &mut [Line]) -> Option<&mut Self> {
        Self::mut_from_prefix(Line::bytes_mut(lines)).ok().map(|(header, _)| header)
    }
}

const _: () = {
    let request = offset_of!(AdminHeader, request);
    assert!(offset_of!(DayStart, request) == request);
    assert!(offset_of!(DayEnd, request) == request);
    assert!(offset_of!(CurrencyDefine, request) == request);
    assert!(offset_of!(FirmDefine, request) == request);
    assert!(offset_of!(PortDefine, request) == request);
    assert!(offset_of!(AccountOpen, request) == request);
    assert!(offset_of!(AccountUpdate, request) == request);
    assert!(offset_of!(Transfer, request) == request);
    assert!(offset_of!(InstrumentDefine, request) == request);
    assert!(offset_of!(Fee, request) == request);
    assert!(offset_of!(RiskLimit, request) == request);
    assert!(offset_of!(Calendar, request) == request);
    assert!(offset_of!(PriceBand, request) == request);
    assert!(offset_of!(InstrumentUpdate, request) == request);
    assert!(offset_of!(InstrumentSplit, request) == request);
    assert!(offset_of!(SecretReplace, request) == request);
    assert!(offset_of!(TimeZone, request) == request);
    assert!(offset_of!(FeeRemove, request) == request);
    assert!(offset_of!(Put, request) == request);
    assert!(offset_of!(TickTableDefine, request) == request);
    assert!(offset_of!(InstrumentName, request) == request);
    assert!(offset_of!(CorporateAction, request) == request);
    assert!(offset_of!(IssueDefine, request) == request);
    assert!(offset_of!(Halt, request) == request);
    assert!(offset_of!(Resume, request) == request);
    assert!(offset_of!(SetPhase, request) == request);
    assert!(offset_of!(BustTrade, request) == request);
    assert!(offset_of!(TradeCorrection, request) == request);
};

record! {
    /// The first command after every start or election. Ports whose session was up enter their
    /// grace period; a grace period that was running starts again.
    pub struct TermStart {
        /// Common fields.
        pub header: CommandHeader,
        /// The term that begins.
        pub term: u32,
        /// The node that leads the term.
        pub node: u32,
        /// The shortest grace period of lost sessions from now on, in milliseconds: participants
        /// need time to find the new leader.
        pub term_grace_ms: u32,
        /// Zero.
        pub reserved: [u8; 28],
    }

    /// Starts a trading day: resets sequences and user reference numbers, and repeats every
    /// definition as an event.
    pub struct DayStart {
        /// Common fields.
        pub header: CommandHeader,
        /// The administrative port's request number.
        pub request: u64,
        /// Local midnight of the day, from which timestamps on the wire are counted.
        pub midnight: Nanos,
        /// The day as the decimal number YYYYMMDD.
        pub date: u32,
        /// The session id of all streams of the day.
        pub session: SessionId,
        /// Zero.
        pub reserved: [u8; 74],
    }
}

impl DayStart {
    /// The IANA name of the time zone in which the midnight was computed, as in [`TimeZone`];
    /// zeroes or blank = UTC. Stored in the first bytes of `reserved`.
    #[must_use]
    pub fn time_zone(&self) -> &[u8; TimeZone::NAME_BYTES] {
        self.reserved.first_chunk().unwrap_or(&[0; TimeZone::NAME_BYTES])
    }

    /// The command with this time zone.
    #[must_use]
    pub fn in_zone(mut self, name: &[u8; TimeZone::NAME_BYTES]) -> Self {
        if !TimeZone::is_utc(name) {
            self.reserved[..name.len()].copy_from_slice(name);
        }
        self
    }
}

record! {
    /// Ends the trading day: cancels all open orders and ends the day's sessions.
    pub struct DayEnd {
        /// Common fields.
        pub header: CommandHeader,
        /// The administrative port's request number.
        pub request: u64,
        /// Zero.
        pub reserved: [u8; 32],
    }

    /// Advances log time when no other command does, so that timers expire. Since version 8 of the
    /// rules it can also extend grace periods by a time in which brokers could not log in.
    pub struct Tick {
        /// Common fields.
        pub header: CommandHeader,
        /// Zero.
        pub reserved: [u8; 40],
    }

    /// The leader's hash of the engine state after a command. Every node compares it with its own
    /// hash, and stops if they differ. The leader proposes it itself, after the frame that the hash
    /// includes.
    pub struct StateHash {
        /// Common fields.
        pub header: CommandHeader,
        /// The sequence of the last command included in the state.
        pub at_sequence: u64,
        /// The hash.
        pub hash: u64,
        /// Zero.
        pub reserved: [u8; 24],
    }

    /// Activates a version of the engine's logic on every node, from this command on. The leader
    /// proposes it when all members support the version.
    pub struct ActivateVersion {
        /// Common fields.
        pub header: CommandHeader,
        /// The version.
        pub version: u32,
        /// Zero.
        pub reserved: [u8; 36],
    }

    /// The capacity of the venue. A command that exceeds it is refused, and refusals must be equal
    /// on all nodes. So the limits are not a node's configuration but the log's first command after
    /// the start of the first term.
    pub struct VenueLimits {
        /// Common fields.
        pub header: CommandHeader,
        /// Bytes in a segment of the event log.
        pub event_segment_bytes: u64,
        /// Resting orders in all books together: the sum of what the firms may have open.
        pub orders: u32,
        /// Balances, each of one account in one currency or instrument. The exchange remembers
        /// twice as many references of transfers.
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
        pub reserved: [u8; 74],
    }
}

impl VenueLimits {
    /// Whether both commands set the same limits, whatever their headers say.
    #[must_use]
    pub fn says_the_same_as(&self, other: &Self) -> bool {
        const HEADER_BYTES: usize = size_of::<CommandHeader>();
        self.as_bytes()[HEADER_BYTES..] == other.as_bytes()[HEADER_BYTES..]
    }
}

record! {
    /// Defines a currency.
    pub struct CurrencyDefine {
        /// Common fields.
        pub header: CommandHeader,
        /// The administrative port's request number.
        pub request: u64,
        /// The currency's code.
        pub code: CurrencyCode,
        /// Decimals of cash amounts, at least as many as those of any price in this currency.
        pub cash_decimals: u8,
        /// Zero.
        pub reserved: [u8; 27],
    }

    /// Defines a firm.
    pub struct FirmDefine {
        /// Common fields.
        pub header: CommandHeader,
        /// The administrative port's request number.
        pub request: u64,
        /// The firm's code.
        pub code: FirmCode,
        /// A [`SelfMatchKey`](super::SelfMatchKey): which of the firm's orders must not trade with
        /// each other.
        pub self_match_key: u8,
        /// Zero.
        pub reserved: [u8; 3],
        /// The most open orders that the firm may have. 0 = the default: 100,000, or an eighth of
        /// the venue's if that is less. The sum over all firms is at most the venue's.
        pub open_orders_max: u32,
        /// Zero.
        pub reserved2: [u8; 20],
    }

    /// Defines a port: a login and its rules.
    pub struct PortDefine {
        /// Common fields.
        pub header: CommandHeader,
        /// The administrative port's request number.
        pub request: u64,
        /// HMAC-SHA256 under the cluster key, of the port's name and upper-cased secret. The secret
        /// itself is not stored.
        pub verifier: [u8; 32],
        /// The login name, in upper case.
        pub name: PortName,
        /// The firm that the port belongs to.
        pub firm: FirmCode,
        /// A [`PortKind`](super::PortKind).
        pub kind: u8 as Text,
        /// A [`DisconnectPolicy`](super::DisconnectPolicy).
        pub disconnect: u8 as Text,
        /// How long a lost session may take to return before `disconnect` applies, in milliseconds.
        pub grace_ms: u32,
        /// The account of orders that name no account.
        pub default_account: AccountId,
        /// Orders and replaces that the port may send in a second of log time, rejected ones
        /// included; 0 = no limit. Retransmissions are not counted, and cancels are never limited.
        pub message_rate_max: u32,
        /// Whether an order's group id selects its account: 0 no, 1 yes.
        pub account_by_group: u8,
        /// An [`OuchVersion`](super::OuchVersion). Ports that are not for order entry use 5.0.
        pub ouch_version: u8,
        /// Zero.
        pub reserved: [u8; 2],
        /// The most open orders that the port may have, 0 = only the firm's limit.
        pub open_orders_max: u32,
        /// Zero.
        pub reserved2: [u8; 32],
    }

    /// Opens an account.
    pub struct AccountOpen {
        /// Common fields.
        pub header: CommandHeader,
        /// The administrative port's request number.
        pub request: u64,
        /// The account's number.
        pub account: AccountId,
        /// The firm that the account belongs to.
        pub firm: FirmCode,
        /// An [`AccountStatus`](super::AccountStatus).
        pub status: u8 as Text,
        /// Whether the account may sell shares that it does not hold: 0 no, 1 yes.
        pub short_allowed: u8,
        /// The sub-account's group id, 0 = none.
        pub group_id: u16,
        /// Zero.
        pub reserved: [u8; 20],
    }

    /// Changes the status in an account's definition and its right to sell short; or imposes or
    /// lifts a suspension: see [`AccountUpdate::of_suspension`].
    pub struct AccountUpdate {
        /// Common fields.
        pub header: CommandHeader,
        /// The administrative port's request number.
        pub request: u64,
        /// The account's number.
        pub account: AccountId,
        /// An [`AccountStatus`](super::AccountStatus).
        pub status: u8 as Text,
        /// Whether the account may sell shares that it does not hold: 0 no, 1 yes.
        pub short_allowed: u8,
        /// Zero.
        pub reserved: [u8; 26],
    }

    /// Deposits (positive) or withdraws (negative) cash or shares.
    pub struct Transfer {
        /// Common fields.
        pub header: CommandHeader,
        /// The administrative port's request number.
        pub request: u64,
        /// The operator's unique number for the transfer. A transfer whose reference was already
        /// carried out is refused.
        pub reference: u64,
        /// The amount, in units of 10^-`cash_decimals` of the currency, or in whole shares.
        pub amount: i64,
        /// The currency code, padded with spaces, or the symbol.
        pub asset: Symbol,
        /// The account.
        pub account: AccountId,
        /// An [`AssetKind`](super::AssetKind).
        pub asset_kind: u8 as Text,
        /// Zero.
        pub reserved: [u8; 3],
    }

    /// Defines an instrument, with its [listing rules](InstrumentDefine::rules).
    pub struct InstrumentDefine {
        /// Common fields.
        pub header: CommandHeader,
        /// The administrative port's request number.
        pub request: u64,
        /// The trading symbol.
        pub symbol: Symbol,
        /// The name to display, padded with spaces.
        pub display_symbol: [u8; 16] as Text,
        /// The currency that the instrument settles in.
        pub currency: CurrencyCode,
        /// Shares per lot. Quantities are multiples of it.
        pub lot_size: u32,
        /// The smallest price step, in price units.
        pub tick_size: u64,
        /// The reference price before the first trade.
        pub reference_price: Price,
        /// Decimals of a price.
        pub price_decimals: u8,
        /// ITCH market category.
        pub market_category: u8 as Text,
        /// ITCH issue classification; `C` = common stock.
        pub product: u8 as Text,
        /// Whether the instrument may be sold short: 0 no, 1 yes.
        pub short_allowed: u8,
        /// Zero.
        pub reserved: [u8; 44],
    }
}

#[cfg(test)]
mod tests;
