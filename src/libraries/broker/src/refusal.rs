//! The exchange's order reject reasons, each with a stable code and a description.

/// Each reason's OUCH value, code and description.
pub const REASONS: [(u16, &str, &str); 31] = [
    (0x03, "INVALID_DISPLAY", "auction orders cannot be hidden"),
    (0x04, "INVALID_MAX_FLOOR", "the display quantity is not valid"),
    (
        0x07,
        "HALTED",
        "the instrument is halted, or does not accept this order type during an auction",
    ),
    (0x08, "SWEEP_NOT_ALLOWED", "intermarket sweep orders are not available"),
    (0x09, "INVALID_SIDE", "the side is not valid"),
    (0x0A, "PROCESSING_ERROR", "the exchange could not process the order"),
    (
        0x0C,
        "ACCOUNT_MAY_NOT_TRADE",
        "the account is not approved for trading, its firm is stopped, or order entry is off: by an \
         operator, or while the exchange lacks disk space",
    ),
    (0x0D, "INVALID_MIN_QUANTITY", "the minimum quantity is not valid"),
    (0x0F, "NOT_ACCEPTED", "there are too many open orders, or the options cannot be combined"),
    (0x11, "PEGGING_NOT_ALLOWED", "pegged orders are not available"),
    (0x13, "INVALID_QUANTITY", "the quantity must be in whole lots, from 1 to 999999 shares"),
    (0x14, "INVALID_CROSS", "the auction does not accept this order type now"),
    (0x15, "ORDER_FINAL", "the order cannot be canceled or replaced until its auction ends"),
    (0x16, "ROUTING_NOT_ALLOWED", "orders are not routed elsewhere"),
    (0x17, "UNKNOWN_SYMBOL", "the instrument is not traded"),
    (0x1D, "INVALID_PRICE", "the price must be a multiple of the tick size and within range"),
    (0x1E, "DAILY_SHARES_EXCEEDED", "the order would exceed the account's daily share limit"),
    (0x1F, "VALUE_TOO_LARGE", "the order's notional is too large to be represented"),
    (
        0x20,
        "INSUFFICIENT_FUNDS",
        "the account has insufficient cash or shares, or would exceed its exposure limit",
    ),
    (0x22, "RESTRICTED", "the instrument may not be traded by this account"),
    (0x23, "SHORT_SALE_NOT_ALLOWED", "the account may not sell short, or not so many shares"),
    (0x26, "PRICE_TOO_FAR", "the price is beyond the daily limit, or too far from the last one"),
    (0x28, "SYMBOL_RATE_EXCEEDED", "the order rate limit for this instrument is exceeded"),
    (0x29, "ORDER_RATE_EXCEEDED", "the order rate limit is exceeded"),
    (0x2A, "DUPLICATE_ORDER", "the same order was sent a moment ago"),
    (
        0x2C,
        "MARKET_ORDER_NOT_ALLOWED",
        "a market order needs a reference price, and must be IOC or FOK",
    ),
    (0x2D, "NOT_OPEN_YET", "the market has not opened yet"),
    (0x2E, "CLOSED", "the market has closed"),
    (0x30, "ORDER_VALUE_EXCEEDED", "the value of the order is above a limit"),
    (0x31, "ORDER_QUANTITY_EXCEEDED", "the quantity of the order is above a limit"),
    (0x40, "INVALID_SELF_MATCH", "the self-match strategy is not valid"),
];

/// The reasons of version 4.
const LATER: [(u16, &str, &str); 2] = [
    (0x81, "STOP_PRICE_PASSED", "the last price has already reached the stop price"),
    (
        0x82,
        "INVALID_EXPIRY",
        "the expiry is past or too far ahead, or a day order that has traded cannot get one",
    ),
];

/// The code and description of an OUCH reject reason.
#[must_use]
pub fn reason(number: u16) -> (&'static str, &'static str) {
    let known = REASONS.iter().chain(&LATER).find(|(known, ..)| *known == number);
    known.map_or(("REFUSED", "the exchange refused the order"), |&(_, code, description)| {
        (code, description)
    })
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn reason_codes_are_unique() {
        let codes: HashSet<_> = REASONS.iter().map(|(_, code, _)| code).collect();
        assert_eq!(codes.len(), REASONS.len());
        assert!(REASONS.is_sorted_by_key(|(number, ..)| *number));
        assert_eq!((reason(0x1D).0, reason(0xFFFF).0), ("INVALID_PRICE", "REFUSED"));
    }
}
