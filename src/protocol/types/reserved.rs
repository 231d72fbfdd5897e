//! The fields that later versions have put into the reserved bytes of records. They have accessors,
//! because many are not aligned, and exports show `reserved` as a column. Zero always has the old
//! meaning.

use super::command::{
    AccountOpen, AccountUpdate, ActivateVersion, BustTrade, DayEnd, DayStart, Identity,
    InstrumentDefine, InstrumentUpdate, PortUp, PriceBand, Replace, Resume, SetPhase, TermStart,
    Tick,
};
use super::event::{
    Accepted, AccountDefined, BalanceChanged, CancelRejected, Canceled, FirmDefined, Indication,
    InstrumentDefined, OrderIdentified, PriceBandSet, Replaced, Restated, Rested, TradingAction,
};
use super::layout::Form;
use super::{FirmCode, FirmId, MatchNumber, Nanos, OrderRef, PortName, Price};

/// A field within `reserved`.
#[derive(Clone, Copy, Debug)]
pub struct Subfield {
    /// The name of its getter.
    pub name: &'static str,
    /// Its first byte.
    pub at: usize,
    /// Size in bytes.
    pub size: usize,
    /// How its bytes are read.
    pub form: Form,
}

/// The type, the form, and the conversions from and to a number, of each kind of value.
#[rustfmt::skip]
macro_rules! value {
    (type letter) => { u8 };
    (type $type:ident) => { $type };
    (form letter) => { Form::Text };
    (form FirmCode) => { Form::Text };
    (form PortName) => { Form::Text };
    (form $type:ident) => { Form::Unsigned };
    (of bool $number:expr) => { $number != 0 };
    (of letter $number:expr) => { $number as u8 };
    (of u8 $number:expr) => { $number as u8 };
    (of u16 $number:expr) => { $number as u16 };
    (of u32 $number:expr) => { $number as u32 };
    (of u64 $number:expr) => { $number };
    (of FirmCode $number:expr) => { FirmCode(($number as u32).to_le_bytes()) };
    (of PortName $number:expr) => {{
        let [name @ .., _, _] = $number.to_le_bytes();
        PortName(name)
    }};
    (of $type:ident $number:expr) => { $type($number as _) };
    (number FirmCode [$value:expr]) => { u32::from_le_bytes($value.0) as u64 };
    (number PortName [$value:expr]) => { read(&$value.0, 0, $value.0.len()) };
    (number $(bool)? $(letter)? $(u8)? $(u16)? $(u32)? $(u64)? [$value:expr]) => { $value as u64 };
    (number $type:ident [$value:expr]) => { $value.0 as u64 };
}

#[inline(always)]
const fn read(reserved: &[u8], at: usize, end: usize) -> u64 {
    let mut bytes = [0; 8];
    bytes.split_at_mut(end - at).0.copy_from_slice(reserved.split_at(end).0.split_at(at).1);
    u64::from_le_bytes(bytes)
}

/// A number that does not fit becomes the highest that does, so an invalid price stays invalid.
#[inline(always)]
const fn write(reserved: &mut [u8], at: usize, end: usize, number: u64) {
    let most = u64::MAX >> (64 - 8 * (end - at));
    let bytes = if number < most { number } else { most }.to_le_bytes();
    reserved.split_at_mut(end).0.split_at_mut(at).1.copy_from_slice(bytes.split_at(end - at).0);
}

/// A line has the bytes, the getter, the setter and the type of a field.
macro_rules! reserved {
    ($( $($record:ident)|+ => $fields:tt )*) => {
        $($( reserved!(@accessors $record $fields); )+)*

        /// The fields within the `reserved` of the struct with this name.
        #[must_use]
        pub fn subfields(record: &str) -> Vec<Subfield> {
            let tables: &[(&[&str], &[Subfield])] =
                &[$( (&[$( stringify!($record) ),+], reserved!(@columns $fields)) ),*];
            let own = tables.iter().filter(|(names, _)| names.contains(&record));
            own.flat_map(|(_, fields)| fields.iter().copied()).collect()
        }
    };
    (@accessors $record:ident { $(
        $(#[$doc:meta])* $at:literal..$end:literal $reader:vis $get:ident,
        $(#[$hidden:meta])* $writer:vis $set:ident: $type:ident;
    )* }) => {
        #[allow(dead_code, trivial_numeric_casts, reason = "every field has the same two methods")]
        #[allow(clippy::cast_possible_truncation, reason = "no field is wider than its type")]
        impl $record { $(
            $(#[$doc])*
            #[must_use]
            #[inline(always)]
            $reader const fn $get(&self) -> value!(type $type) {
                value!(of $type read(&self.reserved, $at, $end))
            }

            #[doc = concat!("The record with this `", stringify!($get), "`.")]
            $(#[$hidden])*
            #[must_use]
            #[inline(always)]
            $writer const fn $set(mut self, value: value!(type $type)) -> Self {
                write(&mut self.reserved, $at, $end, value!(number $type [value]));
                self
            }
        )* }
    };
    (@columns { $(
        $(#[$doc:meta])* $at:literal..$end:literal $reader:vis $get:ident,
        $(#[$hidden:meta])* $writer:vis $set:ident: $type:ident;
    )* }) => {
        &[$(
            Subfield { name: stringify!($get), at: $at, size: $end - $at, form: value!(form $type) }
        ),*]
    };
}

reserved! {
    Identity => {
        0..4 pub(super) stop_price, pub(super) with_stop_price: Price;
        4..8 pub(super) last_date, pub(super) with_last_date: u32;
        8..16 pub(super) expires, pub(super) with_expires: Nanos;
    }
    Replace | Replaced => {
        /// The self-match strategy that the Replace names (option 29), 0 = as the original.
        0..1 pub self_match, pub with_self_match: letter;
    }
    Replace => {
        /// Whether the original stays if the Replace is invalid (option 0x84).
        1..2 pub keeps_original, pub keeping_original: bool;
        /// Whether an order that only gets smaller keeps its place in the queue (option 0x86).
        2..3 pub keeps_place, pub keeping_place: bool;
    }
    Accepted | Rested | Restated => {
        /// The firm that the feed names with the order.
        0..2 pub(super) attribution, #[doc(hidden)] pub attributed_to: FirmId;
    }
    Accepted | Replaced => {
        3..7 pub(super) stop_price, pub(super) with_stop_price: Price;
        7..11 pub(super) last_date, pub(super) with_last_date: u32;
        11..19 pub(super) expires, pub(super) with_expires: Nanos;
        /// Whether this is a stop order that has not entered the book yet.
        19..20 pub waits, pub(super) waiting: bool;
    }
    Replaced => {
        1..3 pub(super) attribution, #[doc(hidden)] pub attributed_to: FirmId;
        /// Whether the order has its original's place in the queue, and its reference in the feed.
        20..21 pub kept_place, pub(super) keeping_place: bool;
        21..29 pub(super) first_order, pub(super) with_first_order: OrderRef;
    }
    OrderIdentified => {
        0..8 pub(super) entered, pub(super) with_entered: Nanos;
        8..16 pub(super) traded_value, pub(super) with_traded_value: u64;
        16..20 pub(super) busted, pub(super) with_busted: u32;
        20..24 pub(super) busted_before, pub(super) with_busted_before: u32;
        24..28 pub(super) asked_price, pub(super) with_asked_price: u32;
        28..32 pub(super) held_price, pub(super) with_held_price: u32;
    }
    Canceled => {
        /// With [`StopRejected`](super::Lapse::StopRejected): the code of the check that failed.
        0..2 pub reject_code, #[doc(hidden)] pub with_reject_code: u16;
    }
    CancelRejected => {
        /// Whether the cancel is noted and takes effect after the auction.
        0..1 pub is_pending, pub(super) with_pending: bool;
    }
    TermStart => {
        /// If the term ends an outage: for how many milliseconds no resting order trades.
        #[doc(hidden)]
        0..4 pub reopening_ms, #[doc(hidden)] pub with_reopening_ms: u32;
    }
    TermStart | ActivateVersion => {
        /// Whether the leader has a feed, and states its decimals.
        4..5 pub(super) has_feed, pub(super) having_feed: bool;
        5..6 pub(super) feed_decimals, pub(super) with_feed_decimals: u8;
    }
    Tick => {
        /// A time in which brokers could not log in. Running grace periods end that much later.
        #[doc(hidden)]
        0..8 pub grace_extension, #[doc(hidden)] pub with_grace_extension: Nanos;
        /// The only port whose grace period is extended; zeroes = all ports.
        #[doc(hidden)]
        8..14 pub grace_port, #[doc(hidden)] pub with_grace_port: PortName;
    }
    PortUp => {
        #[doc(hidden)]
        0..1 pub is_for_parked, #[doc(hidden)] pub for_parked: bool;
        /// Whether only a logout of this session starts the port's grace period.
        #[doc(hidden)]
        1..2 pub keeps_orders, #[doc(hidden)] pub keeping_orders: bool;
        /// Seconds by which the start of a term lengthens the grace period of this session.
        #[doc(hidden)]
        2..3 pub extra_grace_s, #[doc(hidden)] pub with_extra_grace_s: u8;
    }
    DayStart => {
        /// Whether commands may have been lost, which may have filled or canceled any parked order.
        #[doc(hidden)]
        73..74 pub follows_loss, #[doc(hidden)] pub following_loss: bool;
    }
    DayEnd => {
        /// Whether the calendar has another session on this date.
        #[doc(hidden)]
        0..1 pub is_break, #[doc(hidden)] pub for_break: bool;
        /// Whether the next day begins by itself, and so must not undo an operator's phases.
        #[doc(hidden)]
        1..2 pub keeps_phases, #[doc(hidden)] pub keeping_phases: bool;
    }
    SetPhase | Resume => {
        #[doc(hidden)]
        0..1 pub cause, pub(super) with_cause: letter;
    }
    Resume => {
        8..16 pub(super) centre, pub(super) with_centre: Price;
    }
    TradingAction => {
        /// A bit for each [`HaltCause`](super::HaltCause).
        0..1 pub(super) halts, #[doc(hidden)] pub with_halts: u8;
    }
    PriceBand | PriceBandSet => {
        0..2 pub(super) dynamic_corridor_bps, pub(super) with_dynamic_corridor_bps: u16;
        2..4 pub(super) static_corridor_bps, pub(super) with_static_corridor_bps: u16;
        4..6 pub(super) random_end_ms, pub(super) with_random_end_ms: u16;
    }
    Indication => {
        0..8 pub(super) collar_low, pub(super) with_collar_low: Price;
        8..16 pub(super) collar_high, pub(super) with_collar_high: Price;
        16..20 pub(super) extensions, pub(super) with_extensions: u32;
        29..37 pub(super) due, pub(super) with_due: Nanos;
    }
    BustTrade => {
        /// The instrument's last earlier trade that stands, and the last that may set the close.
        0..7 pub(super) last_trade, pub(super) with_last_trade: MatchNumber;
        7..11 pub(super) last_price, pub(super) with_last_price: Price;
        11..18 pub(super) closing_trade, pub(super) with_closing_trade: MatchNumber;
        18..22 pub(super) closing_price, pub(super) with_closing_price: Price;
    }
    BalanceChanged => {
        /// The [`ActionKind`](super::ActionKind) that pays this cash.
        0..1 pub(super) action, #[doc(hidden)] pub with_action: letter;
    }
    FirmDefined => {
        /// Whether the firm is under a [`FirmStop`](super::Suspension::FirmStop).
        0..1 pub is_stopped, #[doc(hidden)] pub stopped: bool;
    }
    AccountOpen => {
        /// Whether it repeats recorded orders, and so has a tick table's finest tick at any price.
        #[doc(hidden)]
        0..1 pub is_replay, #[doc(hidden)] pub for_replay: bool;
    }
    AccountUpdate => {
        0..1 pub(super) cause, pub(super) with_cause: letter;
        1..5 pub(super) stopped_firm, pub(super) with_stopped_firm: FirmCode;
    }
    AccountDefined => {
        0..1 pub(super) suspensions, pub(super) with_suspensions: u8;
        1..2 pub(super) own_status, pub(super) with_own_status: letter;
    }
    InstrumentDefine => {
        /// The date of the last split that the definition already includes, YYYYMMDD; 0 = none.
        0..4 pub last_split, pub split_last: u32;
        4..12 pub(super) listing_rules, pub(super) with_listing_rules: u64;
        43..44 pub(super) limit_width, pub(super) with_limit_width: letter;
    }
    InstrumentUpdate => {
        0..8 pub(super) listing_rules, pub(super) with_listing_rules: u64;
        39..40 pub(super) limit_width, pub(super) with_limit_width: letter;
    }
    InstrumentDefined => {
        /// Whether the instrument is retired.
        0..1 pub is_retired, #[doc(hidden)] pub retired: bool;
        /// The date of the last split, YYYYMMDD; 0 = none.
        1..5 pub last_split, #[doc(hidden)] pub split_last: u32;
        5..13 pub(super) listing_rules, pub(super) with_listing_rules: u64;
        13..17 pub(super) day_reference, pub(super) with_day_reference: Price;
        17..21 pub(super) low_limit, pub(super) with_low_limit: Price;
        21..25 pub(super) high_limit, pub(super) with_high_limit: Price;
        25..26 pub(super) limit_width, pub(super) with_limit_width: letter;
    }
}
