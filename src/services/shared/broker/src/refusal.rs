//! The exchange's order reject reasons, each with a stable code and a description.

/// A reject reason as clients see it.
#[derive(Clone, Copy, Debug)]
pub struct Reason {
    /// Its value in OUCH.
    pub number: u16,
    /// Its stable name.
    pub code: &'static str,
    /// Its meaning, for people.
    pub description: &'static str,
}

/// All reasons, in the order of their numbers.
pub const REASONS: [Reason; 34] = [
    Reason::new(0x03, "INVALID_DISPLAY", "auction orders cannot be hidden"),
    Reason::new(0x04, "INVALID_MAX_FLOOR", "the display quantity is not valid"),
    Reason::new(
        0x07,
        "HALTED",
        "the instrument is halted, or does not accept this order type during an auction",
    ),
    Reason::new(0x08, "SWEEP_NOT_ALLOWED", "intermarket sweep orders are not available"),
    Reason::new(0x09, "INVALID_SIDE", "the side is not valid"),
    Reason::new(0x0A, "PROCESSING_ERROR", "the exchange could not process the order"),
    Reason::new(
        0x0C,
        "ACCOUNT_MAY_NOT_TRADE",
        "the account is not the firm's or not approved for trading, its firm is stopped, or order \
         entry is off",
    ),
    Reason::new(0x0D, "INVALID_MIN_QUANTITY", "the minimum quantity is not valid"),
    Reason::new(
        0x0F,
        "NOT_ACCEPTED",
        "there are too many open orders, or the options cannot be combined",
    ),
    Reason::new(0x11, "PEGGING_NOT_ALLOWED", "pegged orders are not available"),
    Reason::new(
        0x13,
        "INVALID_QUANTITY",
        "the quantity must be in whole lots, from 1 to 999999 shares",
    ),
    Reason::new(0x14, "INVALID_CROSS", "the auction does not accept this order type now"),
    Reason::new(
        0x15,
        "ORDER_FINAL",
        "the order cannot be canceled or replaced until its auction ends",
    ),
    Reason::new(0x16, "ROUTING_NOT_ALLOWED", "orders are not routed elsewhere"),
    Reason::new(0x17, "UNKNOWN_SYMBOL", "the instrument is not traded"),
    Reason::new(
        0x1D,
        "INVALID_PRICE",
        "the price must be a multiple of the tick size and within range",
    ),
    Reason::new(
        0x1E,
        "DAILY_SHARES_EXCEEDED",
        "the order would exceed the account's daily share limit",
    ),
    Reason::new(0x1F, "VALUE_TOO_LARGE", "the order's notional is too large to be represented"),
    Reason::new(
        0x20,
        "INSUFFICIENT_FUNDS",
        "the account has insufficient cash or shares, or would exceed its exposure limit",
    ),
    Reason::new(0x22, "RESTRICTED", "the instrument may not be traded by this account"),
    Reason::new(
        0x23,
        "SHORT_SALE_NOT_ALLOWED",
        "the account may not sell short, or not so many shares",
    ),
    Reason::new(
        0x26,
        "PRICE_TOO_FAR",
        "the price is beyond the daily limit, or too far from the last one",
    ),
    Reason::new(
        0x28,
        "SYMBOL_RATE_EXCEEDED",
        "the order rate limit for this instrument is exceeded",
    ),
    Reason::new(0x29, "ORDER_RATE_EXCEEDED", "the order rate limit is exceeded"),
    Reason::new(0x2A, "DUPLICATE_ORDER", "the same order was sent a moment ago"),
    Reason::new(
        0x2C,
        "MARKET_ORDER_NOT_ALLOWED",
        "a market order needs a reference price, and must be IOC or FOK",
    ),
    Reason::new(0x2D, "NOT_OPEN_YET", "the market has not opened yet"),
    Reason::new(0x2E, "CLOSED", "the market has closed"),
    Reason::new(0x30, "ORDER_VALUE_EXCEEDED", "the value of the order is above a limit"),
    Reason::new(0x31, "ORDER_QUANTITY_EXCEEDED", "the quantity of the order is above a limit"),
    Reason::new(0x40, "INVALID_SELF_MATCH", "the self-match strategy is not valid"),
    Reason::new(0x81, "STOP_PRICE_PASSED", "the last price has already reached the stop price"),
    Reason::new(
        0x82,
        "INVALID_EXPIRY",
        "the expiry is past or too far ahead, or a day order that has traded cannot get one",
    ),
    Reason::new(
        0x84,
        "EXCHANGE_DISK_FULL",
        "the exchange takes no new orders or changes, because its disk is nearly full; cancels work",
    ),
];

impl Reason {
    const fn new(number: u16, code: &'static str, description: &'static str) -> Self {
        Self { number, code, description }
    }
}

/// The reason with this OUCH value, or a general one if the value is unknown.
#[must_use]
pub fn reason(number: u16) -> Reason {
    let known = REASONS.iter().find(|reason| reason.number == number);
    known.copied().unwrap_or(Reason::new(number, "REFUSED", "the exchange refused the order"))
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn reason_codes_are_unique() {
        let codes: HashSet<_> = REASONS.iter().map(|reason| reason.code).collect();
        assert_eq!(codes.len(), REASONS.len());
        assert!(REASONS.is_sorted_by_key(|reason| reason.number));
        assert_eq!(reason(0x1D).code, "INVALID_PRICE");
        assert_eq!(reason(0xFFFF).code, "REFUSED");
    }
}
