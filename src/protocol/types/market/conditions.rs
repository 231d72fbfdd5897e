//! Stop prices and lifetimes of orders, since version 4. Records have them in reserved bytes.

use serde::{Deserialize, Serialize};
use zerocopy::transmute;

use crate::types::command::Identity;
use crate::types::enums::byte_enum;
use crate::types::event::{Accepted, OrderIdentified, Replaced};
use crate::types::{Nanos, OrderRef, Price, SessionId};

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
    /// Basis points from the stop price to the limit of a stop-market order without a collar.
    #[doc(hidden)]
    pub const PROTECTION_BPS: u32 = 1_000;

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
}

/// A price that does not fit stays invalid.
fn short(price: Price) -> u32 {
    price.0.try_into().unwrap_or(u32::MAX)
}

byte_enum! {
    /// Why the exchange canceled an order with [`Conditions`], if no
    /// [`CancelReason`](crate::types::CancelReason) says it.
    #[non_exhaustive]
    Lapse {
        /// A corporate action or a delisting.
        CorporateAction = b'A',
        /// The new day's tick, lot or daily limits exclude the order.
        Terms = b'P',
        /// The new day has no room for the order.
        NoRoom = b'N',
        /// A stop order failed a check when it was triggered: see `Canceled::reject_code`.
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

/// An order's original terms and fills of earlier days. An order without [`Conditions`] has only
/// the prices, and only if a band has changed its limit, or if it is a market buy for an auction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct OrderHistory {
    pub entered: Nanos,
    /// Price times quantity of the fills that stand, those of replaced orders included.
    pub value: u64,
    pub busted: u32,
    /// The part of `busted` from before `entered`.
    pub busted_before: u32,
    pub asked_price: u32,
    /// The price at which a buy holds cash. Since version 5, the limit of a stop-market order.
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
        OrderHistory {
            entered: self.entered(),
            value: self.traded_value(),
            busted: self.busted(),
            busted_before: self.busted_before(),
            asked_price: self.asked_price(),
            held_price: self.held_price(),
        }
    }

    #[must_use]
    #[inline]
    pub fn with_history(self, history: OrderHistory) -> Self {
        self.with_entered(history.entered)
            .with_traded_value(history.value)
            .with_busted(history.busted)
            .with_busted_before(history.busted_before)
            .with_asked_price(history.asked_price)
            .with_held_price(history.held_price)
    }
}

impl Identity {
    /// Whether the order has conditions. It needs no id then.
    #[must_use]
    #[inline]
    pub fn has_conditions(&self) -> bool {
        self.stop_price().0 | u64::from(self.last_date()) | self.expires().0 != 0
    }

    /// The order's conditions.
    #[must_use]
    pub fn conditions(&self) -> Conditions {
        Conditions { stop: self.stop_price(), expires: self.expires(), last_date: self.last_date() }
    }

    /// The third line of an order with these conditions.
    #[must_use]
    pub fn line(id: crate::types::ClientOrderId, conditions: Conditions) -> crate::types::Line {
        let identity = Self { id, reserved: [0; 28] }.with_stop_price(conditions.stop);
        transmute!(identity.with_expires(conditions.expires).with_last_date(conditions.last_date))
    }
}

macro_rules! with_conditions {
    ($($event:ident)*) => {$(
        impl $event {
            /// The conditions as entered.
            #[must_use]
            #[inline]
            pub fn conditions(&self) -> Conditions {
                let stop = self.stop_price();
                let expires = self.expires();
                Conditions { stop, expires, last_date: self.last_date() }
            }

            #[must_use]
            #[doc(hidden)]
            pub fn with_conditions(self, conditions: Conditions, waits: bool) -> Self {
                let Conditions { stop, expires, last_date } = conditions;
                self.with_stop_price(stop).with_expires(expires).with_last_date(last_date)
                    .waiting(waits)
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
        Some(self.first_order()).filter(|first| !first.is_none())
    }

    /// Whether the original is of an earlier day.
    #[must_use]
    pub const fn is_carried(&self) -> bool {
        self.orig_user_ref_num.is_none()
    }

    #[must_use]
    #[doc(hidden)]
    pub fn continuing(self, first: OrderRef, kept_place: bool) -> Self {
        self.with_first_order(first).keeping_place(kept_place)
    }
}

impl SessionId {
    /// A login with this session is also accepted between two days, to cancel parked orders.
    pub const PARKED: Self = Self(*b"PARKED    ");
    /// A login with this session enters the current day. Its port keeps its orders if the session
    /// is lost, and applies cancel on disconnect only after a logout.
    #[doc(hidden)]
    pub const KEEP: Self = Self(*b"KEEP      ");
    /// A login with this session only tests its secret and the node. It is refused like any unknown
    /// session, without ending the port's own, but is neither counted nor logged.
    pub const PROBE: Self = Self(*b"PROBE     ");

    /// A login with this session, such as `WAIT30`, enters the current day. After an election or a
    /// restart, its port's grace period is `seconds` longer.
    #[doc(hidden)]
    #[must_use]
    pub fn waiting(seconds: u8) -> Self {
        Self::new(&format!("WAIT{seconds}")).expect("seven characters fit")
    }

    /// The seconds of a session that [`SessionId::waiting`] has made.
    #[doc(hidden)]
    #[must_use]
    pub fn waited_seconds(self) -> Option<u8> {
        let digits = self.0.strip_prefix(b"WAIT")?.trim_ascii_end();
        str::from_utf8(digits).ok()?.parse().ok()
    }
}
