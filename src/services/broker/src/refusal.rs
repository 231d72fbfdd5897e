//! The exchange's reasons for refusing an order, each with a stable code and words for people.

/// The number of a reason in OUCH, its code, and what it means.
pub const REASONS: [(u16, &str, &str); 31] = [
    (0x03, "INVALID_DISPLAY", "orders for an auction are always shown"),
    (0x04, "INVALID_MAX_FLOOR", "the shown part of the order is not valid"),
    (0x07, "HALTED", "the instrument is halted, or takes no such orders during an auction"),
    (0x08, "SWEEP_NOT_ALLOWED", "intermarket sweep orders are not available"),
    (0x09, "INVALID_SIDE", "the side is not valid"),
    (0x0A, "PROCESSING_ERROR", "the exchange could not process the order"),
    (
        0x0C,
        "ACCOUNT_MAY_NOT_TRADE",
        "the account is not approved for trading, or order entry is off",
    ),
    (0x0D, "INVALID_MIN_QUANTITY", "the minimum quantity is not valid"),
    (0x0F, "NOT_ACCEPTED", "there are too many open orders, or the options cannot be combined"),
    (0x11, "PEGGING_NOT_ALLOWED", "pegged orders are not available"),
    (0x13, "INVALID_QUANTITY", "the quantity must be in whole lots, from 1 to 999999 shares"),
    (0x14, "INVALID_CROSS", "the auction takes no such orders now"),
    (0x15, "ORDER_FINAL", "the order is final until its auction is over"),
    (0x16, "ROUTING_NOT_ALLOWED", "orders are not routed elsewhere"),
    (0x17, "UNKNOWN_SYMBOL", "the instrument is not traded"),
    (0x1D, "INVALID_PRICE", "the price must be a multiple of the tick size and within range"),
    (0x1E, "DAILY_SHARES_EXCEEDED", "the shares of the day would be above the account's limit"),
    (0x1F, "VALUE_TOO_LARGE", "the value of the order is too large to be counted"),
    (
        0x20,
        "INSUFFICIENT_FUNDS",
        "the account has not enough cash or shares, or would exceed its exposure",
    ),
    (0x22, "RESTRICTED", "the instrument may not be traded by this account"),
    (0x23, "SHORT_SALE_NOT_ALLOWED", "the account may not sell short"),
    (0x26, "PRICE_TOO_FAR", "the price is too far from the last one"),
    (0x28, "SYMBOL_RATE_EXCEEDED", "too many orders a second for this instrument"),
    (0x29, "ORDER_RATE_EXCEEDED", "too many orders a second"),
    (0x2A, "DUPLICATE_ORDER", "the same order was sent a moment ago"),
    (
        0x2C,
        "MARKET_ORDER_NOT_ALLOWED",
        "a market order needs a price to measure from, and must be IOC or FOK",
    ),
    (0x2D, "NOT_OPEN_YET", "the market has not opened yet"),
    (0x2E, "CLOSED", "the market has closed"),
    (0x30, "ORDER_VALUE_EXCEEDED", "the value of the order is above a limit"),
    (0x31, "ORDER_QUANTITY_EXCEEDED", "the quantity of the order is above a limit"),
    (0x40, "INVALID_SELF_MATCH", "the self-match strategy is not valid"),
];

/// The code and the words of a reason.
#[must_use]
pub fn reason(number: u16) -> (&'static str, &'static str) {
    let known = REASONS.iter().find(|(known, ..)| *known == number);
    known.map_or(("REFUSED", "the exchange refused the order"), |&(_, code, words)| (code, words))
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn every_reason_has_a_code_of_its_own() {
        let codes: HashSet<_> = REASONS.iter().map(|(_, code, _)| code).collect();
        assert_eq!(codes.len(), REASONS.len());
        assert!(REASONS.is_sorted_by_key(|(number, ..)| *number));
        assert_eq!((reason(0x1D).0, reason(0xFFFF).0), ("INVALID_PRICE", "REFUSED"));
    }
}
