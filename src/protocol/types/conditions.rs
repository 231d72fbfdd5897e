//! Stop prices and lifetimes of orders, since version 4. Records have them in reserved bytes.

use serde::{Deserialize, Serialize};
use zerocopy::{FromBytes, Immutable, IntoBytes, transmute};

use super::command::{DayStart, Identity, PortUp, Replace};
use super::enums::byte_enum;
use super::event::{Accepted, Canceled, OrderIdentified, Replaced};
use super::{Nanos, OrderRef, Price, SessionId};

/// When an order begins and ends. Zero means no such condition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Conditions {
    /// The order waits unseen for a trade at or beyond this price.
    pub stop: Price,
    /// A good-till-time order ends at this time at the latest.
    pub expires: Nanos,
    /// With [`Self::GOOD_TILL_CANCELED`]: the order's last date as YYYYMMDD, or [`Self::NO_DATE`].
    pub last_date: u32,
}

impl Conditions {
    /// An ordinary order.
    pub const NONE: Self = Self { stop: Price(0), expires: Nanos::ZERO, last_date: 0 };
    /// The time in force of an order that outlives the day.
    pub const GOOD_TILL_CANCELED: u8 = b'1';
    /// The last date of an order that lasts for [`Self::DAYS_MAX`].
    pub const NO_DATE: u32 = u32::MAX;
    /// Calendar days from an order's date to its last one.
    pub const DAYS_MAX: u64 = 90;
    /// The reject code of a stop price that the last price has reached.
    pub const STOP_PASSED: u16 = 0x81;
    /// The reject code of an expiry in the past or too far ahead.
    pub const INVALID_EXPIRY: u16 = 0x82;

    /// The stop price of a stop order.
    #[must_use]
    pub fn stop(&self) -> Option<Price> {
        (self.stop.0 != 0).then_some(self.stop)
    }

    /// The last date of an order that names one.
    #[must_use]
    pub fn date(&self) -> Option<u32> {
        (!matches!(self.last_date, 0 | Self::NO_DATE)).then_some(self.last_date)
    }

    fn read(bytes: &[u8]) -> Self {
        let [stop, last_date]: [u32; 2] = read(bytes);
        Self { stop: Price(stop.into()), last_date, expires: read(&bytes[8..]) }
    }

    fn write(self, bytes: &mut [u8]) {
        bytes[..8].copy_from_slice([short(self.stop), self.last_date].as_bytes());
        bytes[8..16].copy_from_slice(self.expires.as_bytes());
    }
}

#[inline]
fn read<T: FromBytes>(bytes: &[u8]) -> T {
    T::read_from_prefix(bytes).expect("the reserved bytes are enough").0
}

/// A price that does not fit stays invalid.
fn short(price: Price) -> u32 {
    price.0.try_into().unwrap_or(u32::MAX)
}

byte_enum! {
    /// Why the exchange canceled an order with [`Conditions`], if no
    /// [`CancelReason`](super::CancelReason) says it.
    #[non_exhaustive]
    Lapse {
        /// A corporate action or a delisting.
        CorporateAction = b'A',
        /// The new day's tick, lot or daily limits exclude the order.
        Terms = b'P',
        /// The new day has no room for the order.
        NoRoom = b'N',
        /// A stop order failed a check when it was triggered: see [`Canceled::reject_code`].
        StopRejected = b'J',
    }
}

impl Lapse {
    /// The reason in words.
    #[must_use]
    pub const fn text(self) -> &'static str {
        match self {
            Self::CorporateAction => "a corporate action or a delisting ended the order",
            Self::Terms => "the day's tick, lot or price limits exclude the order",
            Self::NoRoom => "the day's limits on open orders leave no room for the order",
            Self::StopRejected => "the stop order was rejected when it was triggered",
        }
    }
}

/// An order's original terms and fills of earlier days. Only `asked_price` is set for an order
/// without [`Conditions`], and only if a band has changed it.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    Serialize,
    Deserialize,
    FromBytes,
    IntoBytes,
    Immutable,
)]
#[repr(C)]
#[doc(hidden)]
pub struct OrderHistory {
    pub entered: Nanos,
    /// Price times quantity of the fills that stand, those of replaced orders included.
    pub value: u64,
    pub busted: u32,
    /// The part of `busted` from before `entered`.
    pub busted_before: u32,
    pub asked_price: u32,
    /// The price at which a buy holds cash.
    pub held_price: u32,
}

impl OrderHistory {
    #[must_use]
    pub fn with_prices(self, asked: Price, held: Price) -> Self {
        Self { asked_price: short(asked), held_price: short(held), ..self }
    }
}

#[doc(hidden)]
impl OrderIdentified {
    #[must_use]
    pub fn history(&self) -> OrderHistory {
        read(&self.reserved)
    }

    #[must_use]
    #[inline]
    pub fn with_history(mut self, history: OrderHistory) -> Self {
        self.reserved[..size_of::<OrderHistory>()].copy_from_slice(history.as_bytes());
        self
    }
}

impl Identity {
    /// Whether the order has conditions. It needs no id then.
    #[must_use]
    #[inline]
    pub fn has_conditions(&self) -> bool {
        read::<u128>(&self.reserved) != 0
    }

    /// The order's conditions.
    #[must_use]
    pub fn conditions(&self) -> Conditions {
        Conditions::read(&self.reserved)
    }

    /// The third line of an order with these conditions.
    #[must_use]
    pub fn line(id: super::ClientOrderId, conditions: Conditions) -> super::Line {
        let mut identity = Self { id, reserved: [0; 28] };
        conditions.write(&mut identity.reserved);
        transmute!(identity)
    }
}

macro_rules! with_conditions {
    ($($event:ident)*) => {$(
        impl $event {
            /// The conditions as entered.
            #[must_use]
            #[inline]
            pub fn conditions(&self) -> Conditions {
                Conditions::read(&self.reserved[3..])
            }

            /// Whether this is a stop order that has not entered the book yet.
            #[must_use]
            pub const fn waits(&self) -> bool {
                self.reserved[19] != 0
            }

            #[must_use]
            #[doc(hidden)]
            pub fn with_conditions(mut self, conditions: Conditions, waits: bool) -> Self {
                conditions.write(&mut self.reserved[3..]);
                self.reserved[19] = waits.into();
                self
            }
        }
    )*};
}

with_conditions! { Accepted Replaced }

impl Replaced {
    /// The order's first reference, if the exchange itself has entered the same order again: it
    /// was triggered, or [carried](Self::is_carried). `None` for the answer to a Replace.
    #[must_use]
    #[inline]
    pub fn continues(&self) -> Option<OrderRef> {
        Some(read::<OrderRef>(&self.reserved[21..])).filter(|first| !first.is_none())
    }

    /// Whether the original is of an earlier day.
    #[must_use]
    pub const fn is_carried(&self) -> bool {
        self.orig_user_ref_num.is_none()
    }

    /// Whether the order has its original's place in the queue, and its reference in the feed.
    #[must_use]
    pub const fn kept_place(&self) -> bool {
        self.reserved[20] != 0
    }

    #[must_use]
    #[doc(hidden)]
    pub fn continuing(mut self, first: OrderRef, kept_place: bool) -> Self {
        self.reserved[20] = kept_place.into();
        self.reserved[21..].copy_from_slice(first.as_bytes());
        self
    }
}

impl Canceled {
    /// With [`Lapse::StopRejected`]: the code of the check that failed.
    #[must_use]
    pub const fn reject_code(&self) -> u16 {
        u16::from_le_bytes(self.reserved)
    }
}

impl Replace {
    /// Whether an order that only gets smaller keeps its place in the queue (option 0x86).
    #[must_use]
    pub const fn keeps_place(&self) -> bool {
        self.reserved[2] != 0
    }

    /// The command that asks for this, or does not.
    #[must_use]
    pub const fn keeping_place(mut self, keeps: bool) -> Self {
        self.reserved[2] = keeps as u8;
        self
    }
}

impl SessionId {
    /// A login with this session is also accepted between two days, to cancel parked orders.
    pub const PARKED: Self = Self(*b"PARKED    ");
}

#[doc(hidden)]
impl DayStart {
    /// Whether commands may have been lost, which may have filled or canceled any parked order.
    #[must_use]
    pub const fn follows_loss(&self) -> bool {
        self.reserved[73] != 0
    }

    #[must_use]
    pub const fn following_loss(mut self, does: bool) -> Self {
        self.reserved[73] = does as u8;
        self
    }
}

#[doc(hidden)]
impl PortUp {
    #[must_use]
    pub const fn is_for_parked(&self) -> bool {
        self.reserved[0] != 0
    }

    #[must_use]
    pub const fn for_parked(mut self, is: bool) -> Self {
        self.reserved[0] = is as u8;
        self
    }
}
