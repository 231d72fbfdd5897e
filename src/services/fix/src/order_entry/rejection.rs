//! Why a request is rejected, in the terms of FIX.

use std::borrow::Cow;

use rialto_broker::terms::Invalid;
use serde::{Deserialize, Serialize};

pub(crate) const DAY_OVER: Rejection = Rejection::new(reject::CLOSED, "the trading day has ended");
pub(crate) const DUPLICATE: Rejection =
    Rejection::new(reject::DUPLICATE, "duplicate ClOrdID(11): already used today");
pub(crate) const UNKNOWN: Rejection =
    Rejection::new(reject::UNKNOWN_ORDER, "unknown order: no order of today has OrigClOrdID(41)");
pub(crate) const TOO_LATE: Rejection =
    Rejection::new(reject::TOO_LATE, "too late: the order is no longer open");
pub(crate) const REPLACED: Rejection = Rejection::new(
    reject::TOO_LATE,
    "too late: the order was replaced; OrigClOrdID(41) must name its last replacement",
);

/// The reason and the `Text` of a reject.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Rejection {
    /// An `OrdRejReason`.
    pub(crate) reason: u32,
    pub(crate) text: Cow<'static, str>,
}

impl Rejection {
    pub(crate) const fn new(reason: u32, text: &'static str) -> Self {
        Self { reason, text: Cow::Borrowed(text) }
    }
}

/// Values of `OrdRejReason`.
pub(crate) mod reject {
    /// "Broker / exchange option": the exchange declines, although the request is valid.
    pub(crate) const EXCHANGE: u32 = 0;
    pub(crate) const SYMBOL: u32 = 1;
    pub(crate) const CLOSED: u32 = 2;
    pub(crate) const LIMIT: u32 = 3;
    pub(crate) const TOO_LATE: u32 = 4;
    pub(crate) const UNKNOWN_ORDER: u32 = 5;
    pub(crate) const DUPLICATE: u32 = 6;
    pub(crate) const UNSUPPORTED: u32 = 11;
    pub(crate) const QUANTITY: u32 = 13;
    pub(crate) const ACCOUNT: u32 = 15;
    pub(crate) const OTHER: u32 = 99;
    /// Only for a cancel, whose reject has reasons of its own.
    pub(crate) const CANCEL_PENDING: u32 = 100;
}

pub(crate) fn rejected<T>(reason: u32, text: impl Into<Cow<'static, str>>) -> Result<T, Rejection> {
    Err(Rejection { reason, text: text.into() })
}

impl From<Invalid> for Rejection {
    fn from(invalid: Invalid) -> Self {
        match invalid {
            Invalid::Quantity | Invalid::TooManyShares => Self::new(
                reject::QUANTITY,
                "OrderQty(38) must be in whole lots, above the executed quantity, and with the \
                 order's busted shares at most 999999",
            ),
            Invalid::Tick => Self::new(
                reject::OTHER,
                "a replace needs a Price(44) that is a multiple of the tick size",
            ),
            Invalid::Unsupported(_) => Self::new(reject::UNSUPPORTED, invalid.text()),
        }
    }
}
