//! The tables of an archive. `docs/reference/formats/parquet.md` has the unit and the source of
//! each column.

use crate::table::{Text, Time, table};

table! {
    /// A change of an order.
    OrderRow in "orders" {
        /// Sequence of the event in the event log.
        sequence: i64,
        /// Log time of the event.
        time: Time = "ns",
        /// Sequence, in the command log, of the command that caused the event.
        command: i64,
        /// Time at which the gateway received that command from the network; 0 = it did not come
        /// from the network.
        receive_time: Time = "ns",
        /// What happened to the order; see the table of actions above.
        action: Text,
        /// The exchange's number of the order; 0 = the order was rejected, or the row is about
        /// `shown_as`.
        order: i64,
        /// The number under which the feed shows the order from here on; 0 = the feed does not show
        /// it, or the event does not say.
        shown_as: i64,
        /// The order that this one replaces; 0 = none.
        original: i64,
        /// The number under which the feed showed the original; 0 = it was hidden.
        original_shown_as: i64,
        /// The order of the same owner that it would have traded with; 0 = none.
        contra: i64,
        /// Login name of the port.
        port: Text,
        /// Code of the firm.
        firm: Text,
        /// Number of the account that settles the order; 0 = the event does not say.
        account: i64,
        /// Symbol of the instrument; empty for a refused Replace.
        symbol: Text,
        /// The port's channel.
        channel: i64,
        /// The participant's number of the order.
        user_ref_num: i64,
        /// The participant's number of the replaced order; 0 = none.
        orig_user_ref_num: i64,
        /// The participant's text; in an `identified` row the client order id.
        cl_ord_id: Text,
        /// B buy, S sell, T sell short, E sell short exempt.
        side: Text,
        /// The limit; 2147483647 = none; 0 = the event does not say.
        price: i64 = "price",
        /// Decimals of this row's prices.
        price_decimals: i64,
        /// Shares of the order as it enters; shares no longer shown (`reduced`); shares that would
        /// have traded (`self_match_canceled`).
        quantity: i64 = "shares",
        /// Shares that the feed shows from here on, under `shown_as`.
        shown: i64 = "shares",
        /// Shares executed of all orders that this one replaced.
        executed: i64 = "shares",
        /// Shares that will not trade any more.
        canceled: i64 = "shares",
        /// Shares left after shares were canceled or the order was modified.
        leaves: i64 = "shares",
        /// Minimum quantity of the first fill; 0 = any.
        min_quantity: i64 = "shares",
        /// Displayed part of a reserve order; 0 = all.
        max_floor: i64 = "shares",
        /// Random part of a reserve order.
        random_reserves: i64 = "shares",
        /// 0 day, 3 immediate or cancel, 5 extended, 6 good till time, E after hours.
        time_in_force: Text,
        /// Lifetime of a good till time order.
        expire_time_s: i64 = "s",
        /// OUCH display.
        display: Text,
        /// OUCH capacity.
        capacity: Text,
        /// Intermarket sweep order: Y or N.
        intermarket_sweep: Text,
        /// OUCH cross type: N continuous, O opening, C closing, H halt.
        cross_type: Text,
        /// L live, D dead.
        order_state: Text,
        /// OUCH customer type.
        customer_type: Text,
        /// P post-only.
        post_only: Text,
        /// OUCH handling instruction.
        handling: Text,
        /// OUCH price type.
        price_type: Text,
        /// Offset of a pegged price; signed.
        peg_offset: i64 = "price",
        /// Discretionary price; 0 = none.
        discretion_price: i64 = "price",
        /// OUCH price type of the discretion.
        discretion_price_type: Text,
        /// Offset of a pegged discretionary price; signed.
        discretion_peg_offset: i64 = "price",
        /// OUCH shares located, of a short sale.
        shares_located: Text,
        /// OUCH locate broker, of a located short sale.
        locate_broker: Text,
        /// OUCH route.
        route: Text,
        /// OUCH trade now.
        trade_now: Text,
        /// OUCH BBO weight.
        bbo_weight: Text,
        /// O cancel oldest, W cancel newest, D decrement both.
        self_match: Text,
        /// The firm that the order named.
        named_firm: Text,
        /// Sub-account; 0 = none.
        group: i64,
        /// 1 = the new order rests without trading first.
        rests: i64,
        /// Of a self-match: A the order rested, J it rested hidden, R it was incoming.
        liquidity: Text,
        /// Why shares were canceled or the order was restated, as in OUCH.
        reason: Text,
        /// Reject code of OUCH 5.0; 0 = not rejected.
        reject_reason: i64,
    }
}

table! {
    /// One side of a fill.
    ExecutionRow in "executions" {
        /// Sequence of the event in the event log.
        sequence: i64,
        /// Log time of the event.
        time: Time = "ns",
        /// Sequence, in the command log, of the command that caused the event.
        command: i64,
        /// Number of the trade, equal on both sides.
        match_number: i64,
        /// The exchange's number of the order.
        order: i64,
        /// The exchange's number of the other side's order.
        contra: i64,
        /// Login name of the port.
        port: Text,
        /// Code of the firm.
        firm: Text,
        /// Number of the account that settles the fill.
        account: i64,
        /// Sub-account; 0 = none.
        group: i64,
        /// The instrument.
        symbol: Text,
        /// The port's channel.
        channel: i64,
        /// The participant's number of the order.
        user_ref_num: i64,
        /// B buy, S sell, T sell short, E sell short exempt.
        side: Text,
        /// A rested, J rested hidden, R incoming, O opening, C closing, H halt auction.
        liquidity: Text,
        /// Price of the fill.
        price: i64 = "price",
        /// Decimals of the price.
        price_decimals: i64,
        /// Quantity of the fill.
        quantity: i64 = "shares",
        /// Shares of the fill that the feed showed.
        shown: i64 = "shares",
        /// The number under which the feed showed the resting order, in an auction this side's
        /// order; 0 = it was hidden.
        shown_as: i64,
        /// Shares left of the order.
        leaves: i64 = "shares",
        /// Currency of `notional` and `fee`.
        currency: Text,
        /// Value of the fill.
        notional: i64 = "cash",
        /// Fee of this side; negative = a rebate.
        fee: i64 = "cash",
        /// Decimals of this row's cash.
        cash_decimals: i64,
    }
}

table! {
    /// A fill with both sides, as it was made.
    TradeRow in "trades" {
        /// The sequence of the fill's first event.
        match_number: i64,
        /// Log time of the fill.
        time: Time = "ns",
        /// The instrument.
        symbol: Text,
        /// Price of the fill.
        price: i64 = "price",
        /// Decimals of the price.
        price_decimals: i64,
        /// Quantity of the fill.
        quantity: i64 = "shares",
        /// Currency of the value and the fees.
        currency: Text,
        /// Value of the fill.
        notional: i64 = "cash",
        /// Decimals of this row's cash.
        cash_decimals: i64,
        /// Side of the incoming order: B or S; empty = an auction.
        aggressor: Text,
        /// The auction: O opening, C closing, H halt; empty = none.
        cross: Text,
        /// The buyer's order.
        buy_order: i64,
        /// The buyer's firm.
        buy_firm: Text,
        /// The buyer's account.
        buy_account: i64,
        /// The buyer's fee, in addition to the value.
        buy_fee: i64 = "cash",
        /// The seller's order.
        sell_order: i64,
        /// The seller's firm.
        sell_firm: Text,
        /// The seller's account.
        sell_account: i64,
        /// The seller's fee, out of the proceeds.
        sell_fee: i64 = "cash",
    }
}

table! {
    /// A trade that was busted, or corrected to another price.
    TradeAmendmentRow in "trade_amendments" {
        /// Sequence of the event in the event log.
        sequence: i64,
        /// Log time of the event.
        time: Time = "ns",
        /// Sequence, in the command log, of the command that caused the event.
        command: i64,
        /// Login name of the operator's port.
        port: Text,
        /// The operator's number of the request.
        request: i64,
        /// What happened to the trade: busted or corrected.
        action: Text,
        /// E erroneous, C consent of both sides, S supervision, X external.
        reason: Text,
        /// Number of the trade.
        match_number: i64,
        /// The number of the feed's print that is broken; 0 = the feed had none.
        broken_print: i64,
        /// The number of the feed's new print; 0 = none.
        new_print: i64,
        /// The instrument.
        symbol: Text,
        /// Quantity of the trade.
        quantity: i64 = "shares",
        /// Price before this event.
        old_price: i64 = "price",
        /// Price from here on; 0 = busted.
        price: i64 = "price",
        /// Decimals of the prices.
        price_decimals: i64,
        /// Currency of the values and fees.
        currency: Text,
        /// Value before this event.
        old_notional: i64 = "cash",
        /// Value from here on; 0 = busted.
        notional: i64 = "cash",
        /// Decimals of this row's cash.
        cash_decimals: i64,
        /// The buyer's order.
        buy_order: i64,
        /// The buyer's firm.
        buy_firm: Text,
        /// The buyer's account.
        buy_account: i64,
        /// The buyer's fee before this event.
        buy_old_fee: i64 = "cash",
        /// The buyer's fee from here on.
        buy_fee: i64 = "cash",
        /// The seller's order.
        sell_order: i64,
        /// The seller's firm.
        sell_firm: Text,
        /// The seller's account.
        sell_account: i64,
        /// The seller's fee before this event.
        sell_old_fee: i64 = "cash",
        /// The seller's fee from here on.
        sell_fee: i64 = "cash",
        /// Balances that are below zero after this event, added up: 1 the buyer's cash, 2 the
        /// buyer's shares, 4 the seller's cash, 8 the seller's shares.
        below_zero: i64,
    }
}

table! {
    /// A change of an account's cash, or a statement of its balance.
    CashMovementRow in "cash_movements" {
        /// Sequence of the event in the event log.
        sequence: i64,
        /// Log time of the event.
        time: Time = "ns",
        /// Reason: opening, transfer, dividend, fraction, trade, bust, correction or fee.
        kind: Text,
        /// Number of the account.
        account: i64,
        /// Code of the currency.
        currency: Text,
        /// Amount received (positive) or given (negative); 0 = an opening balance.
        amount: i64 = "cash",
        /// Balance after the movement.
        balance: i64 = "cash",
        /// Decimals of this row's cash.
        cash_decimals: i64,
        /// The order that traded; 0 = none.
        order: i64,
        /// Number of the trade; 0 = none.
        match_number: i64,
        /// External reference of the transfer, its bits as a signed integer; 0 = none.
        reference: i64,
    }
}

table! {
    /// A change of an account's shares, or a statement of their number.
    PositionMovementRow in "position_movements" {
        /// Sequence of the event in the event log.
        sequence: i64,
        /// Log time of the event.
        time: Time = "ns",
        /// Reason of the movement: opening, transfer, split, trade or bust.
        kind: Text,
        /// Number of the account.
        account: i64,
        /// The instrument.
        symbol: Text,
        /// Shares received (positive) or given (negative); 0 = an opening balance.
        amount: i64 = "shares",
        /// Number of shares after the movement.
        balance: i64 = "shares",
        /// The order that traded; 0 = none.
        order: i64,
        /// Number of the trade; 0 = none.
        match_number: i64,
        /// External reference of the transfer, its bits as a signed integer; 0 = none.
        reference: i64,
    }
}

table! {
    /// An account's balance of an asset before and after the day, and what changed it.
    BalanceRow in "balances" {
        /// Number of the account.
        account: i64,
        /// The firm that the account belongs to.
        firm: Text,
        /// C cash, S shares.
        asset: Text,
        /// Code of the currency, or symbol of the instrument.
        name: Text,
        /// Decimals of this row's amounts: those of the currency, 0 for shares.
        decimals: i64,
        /// Balance before the archive's first event.
        opening: i64 = "asset",
        /// Change by deposits, withdrawals and splits.
        transferred: i64 = "asset",
        /// Change by fills, busts and corrections.
        traded: i64 = "asset",
        /// Change by fees and rebates, without those that were returned.
        fees: i64 = "asset",
        /// Balance after the archive's last event: the sum of the four values before.
        closing: i64 = "asset",
    }
}

table! {
    /// The stop price and the lifetime of an order. A day without such orders has no file.
    OrderConditionsRow in "order_conditions" {
        /// The exchange's number of the order.
        order: i64,
        /// Its first number, if it was triggered or carried; otherwise 0.
        first_order: i64,
        /// 0 = none.
        stop_price: i64 = "price units",
        /// 1 = it waits for its stop price.
        waits: i64,
        /// 0 = none.
        expires: Time = "ns",
        /// YYYYMMDD; 4294967295 = good till canceled, 0 = an order of one day.
        last_date: i64,
    }
}

table! {
    /// The share for which a dividend or a fraction was paid. A day without any has no file.
    PayoutRow in "payouts" {
        /// That of its row in `cash_movements`.
        sequence: i64,
        /// The instrument.
        symbol: Text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::table::{ColumnKind, Row};

    #[test]
    fn the_documentation_lists_every_column() {
        fn lines<R: Row>() -> Vec<String> {
            let mut text = vec![format!("## {}", R::TABLE)];
            for column in R::COLUMNS {
                let kind = match column.kind {
                    ColumnKind::Integer => "integer",
                    ColumnKind::Time => "time",
                    ColumnKind::Text => "text",
                };
                text.push(format!("{} | {kind} | {}", column.name, column.unit));
            }
            text
        }

        let code = [
            lines::<OrderRow>(),
            lines::<ExecutionRow>(),
            lines::<TradeRow>(),
            lines::<TradeAmendmentRow>(),
            lines::<CashMovementRow>(),
            lines::<PositionMovementRow>(),
            lines::<BalanceRow>(),
            lines::<OrderConditionsRow>(),
            lines::<PayoutRow>(),
        ];
        let page =
            concat!(env!("CARGO_MANIFEST_DIR"), "/../../../../docs/reference/formats/parquet.md");
        let page = std::fs::read_to_string(page).unwrap();
        let (_, tables) = page.split_once("\n## `").unwrap();
        let mut page = Vec::new();
        for line in format!("## `{tables}").lines() {
            let cells: Vec<_> = line.split('|').map(str::trim).collect();
            match cells[..] {
                [heading] if heading.starts_with("## ") => page.push(heading.replace('`', "")),
                [_, name, kind, unit, what, from, _] if name != "column" && name != "---" => {
                    assert!(!what.is_empty() && !from.is_empty(), "{line}");
                    page.push(format!("{} | {kind} | {unit}", name.replace('`', "")));
                }
                _ => {}
            }
        }
        assert_eq!(page, code.concat());
    }
}
