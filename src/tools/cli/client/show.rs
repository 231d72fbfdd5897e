//! Formats OUCH messages as text for people and as JSON for programs.

use rialto_admin::units::{show_price, show_time};
use rialto_protocol::types::{
    BustReason, Conditions, Date, FirmCode, Lapse, OrderRef, Price, RejectReason, Side,
};
use rialto_protocol::wire::ouch::{
    CancelRejected, EntryAnswer, Options, Outbound, Replaced, conditions_in, first_reference,
};
use serde_json::{Value, json};

/// The exchange's timestamp of a message, in nanoseconds since its midnight.
pub(super) fn timestamp(message: &Outbound<'_>) -> Option<u64> {
    let timestamp = match message {
        Outbound::SystemEvent(m) => m.timestamp,
        Outbound::Accepted(m, _) => m.timestamp,
        Outbound::Replaced(m, _) => m.timestamp,
        Outbound::Executed(m, _) => m.timestamp,
        Outbound::Canceled(m, _) => m.timestamp,
        Outbound::BrokenTrade(m, _) => m.timestamp,
        Outbound::TradeCorrection(m, _) => m.timestamp,
        Outbound::AiqCanceled(m, _) => m.timestamp,
        Outbound::Rejected(m, _) => m.timestamp,
        Outbound::CancelRejected(m, _) => m.timestamp,
        Outbound::Restated(m, _) => m.timestamp,
        Outbound::Modified(m, _) => m.timestamp,
        Outbound::MassCanceled(m, _) => m.timestamp,
        Outbound::EntryAnswer(m, _) => m.timestamp,
        Outbound::AccountAnswer(m, _) => m.timestamp,
        Outbound::NotBuilt(_) => return None,
    };
    Some(timestamp.get())
}

/// The limit of an order, as it is typed.
fn limit(price: u64, decimals: u8) -> String {
    if price == Price::MARKET.0 { "market".to_owned() } else { show_price(price, decimals) }
}

/// The remark on an order that is accepted, but never open.
const fn state(order_state: u8) -> &'static str {
    if order_state == b'D' { ", dead: canceled without a trade" } else { "" }
}

/// A line of text for people.
pub(super) fn text(sequence: u64, message: &Outbound<'_>, decimals: u8) -> String {
    let what = summary(message, decimals);
    match timestamp(message) {
        Some(time) => {
            format!("{sequence} {} {what}{}", show_time(time), remarks(message, decimals))
        }
        None => format!("{sequence} {what}"),
    }
}

fn summary(message: &Outbound<'_>, decimals: u8) -> String {
    match message {
        Outbound::SystemEvent(m) => format!("system    {}", system_event(m.code)),
        Outbound::Accepted(m, _) => format!(
            "accepted  ref {} {} {} {} at {} as order {}{}",
            m.user_ref_num,
            side(m.side),
            m.quantity,
            m.symbol,
            limit(m.price.get(), decimals),
            m.order_ref,
            state(m.order_state),
        ),
        Outbound::Replaced(m, _) => format!(
            "{} ref {} {} {} {} at {} as order {}{}",
            replaced(m),
            m.user_ref_num,
            side(m.side),
            m.quantity,
            m.symbol,
            limit(m.price.get(), decimals),
            m.order_ref,
            state(m.order_state),
        ),
        Outbound::Executed(m, _) => format!(
            "executed  ref {} {} at {} match {} ({})",
            m.user_ref_num,
            m.quantity,
            show_price(m.price.get(), decimals),
            m.match_number,
            liquidity(m.liquidity),
        ),
        Outbound::Canceled(m, _) => {
            format!("canceled  ref {} {} ({})", m.user_ref_num, m.quantity, cancel_reason(m.reason))
        }
        Outbound::BrokenTrade(m, _) => format!(
            "broken    ref {} match {} ({})",
            m.user_ref_num,
            m.match_number,
            bust_reason(m.reason)
        ),
        Outbound::TradeCorrection(m, _) => format!(
            "corrected ref {} {} at {} match {} ({})",
            m.user_ref_num,
            m.quantity,
            show_price(m.price.get(), decimals),
            m.match_number,
            bust_reason(m.reason)
        ),
        Outbound::AiqCanceled(m, _) => format!(
            "canceled  ref {} {} ({}, {} prevented @{})",
            m.user_ref_num,
            m.quantity,
            cancel_reason(m.reason),
            m.prevented,
            show_price(m.price.get(), decimals)
        ),
        Outbound::Rejected(m, _) => {
            format!("rejected  ref {} ({})", m.user_ref_num, reject_reason(m.reason.get()))
        }
        Outbound::CancelRejected(m, _) => {
            let how = if m.kind == CancelRejected::PENDING { "pending  " } else { "rejected " };
            format!("{how} cancel of ref {}", m.user_ref_num)
        }
        Outbound::Restated(m, options) => {
            let shown = Options::parse(options).unwrap_or_default();
            format!(
                "restated  ref {} shows {} as order {}",
                m.user_ref_num, shown.display_quantity, shown.secondary_ref
            )
        }
        Outbound::Modified(m, _) => {
            format!("modified  ref {} {} {} left", m.user_ref_num, side(m.side), m.quantity)
        }
        Outbound::MassCanceled(m, _) => {
            let symbol = m.symbol.text();
            let what = if symbol.is_empty() { "all" } else { &symbol };
            let whose = if m.firm == FirmCode::ALL_PORTS { "the firm" } else { "the port" };
            format!("canceling ref {} {what} of {whose}", m.user_ref_num)
        }
        Outbound::EntryAnswer(m, _) => {
            let how = if m.kind == EntryAnswer::ENABLED { "enabled" } else { "disabled" };
            let whom = if m.firm == FirmCode::ALL_PORTS { "the firm" } else { "the port" };
            format!("entry     ref {} {how} for {whom}", m.user_ref_num)
        }
        Outbound::AccountAnswer(m, _) => {
            format!("account   next ref {}", m.next_user_ref_num)
        }
        Outbound::NotBuilt(kind) => format!("message of type {kind:#04x}"),
    }
}

fn replaced(m: &Replaced) -> String {
    match m.orig_user_ref_num.get() {
        0 => "carried  ".to_owned(),
        same if same == m.user_ref_num.get() => "triggered".to_owned(),
        other => format!("replaced  ref {other} by"),
    }
}

fn remarks(message: &Outbound<'_>, decimals: u8) -> String {
    let (conditions, first) = conditions_of(message);
    let remarks = [
        conditions.stop().map(|stop| format!(", stop {}", show_price(stop.0, decimals))),
        (conditions.last_date == Conditions::NO_DATE).then(|| ", good till canceled".to_owned()),
        Date::from_number(conditions.last_date).map(|date| format!(", until {date}")),
        first.map(|first| format!(", first order {first}")),
    ];
    remarks.map(Option::unwrap_or_default).concat()
}

/// The conditions and the first reference of the order in a message.
fn conditions_of(message: &Outbound<'_>) -> (Conditions, Option<OrderRef>) {
    let (time_in_force, elements) = match message {
        Outbound::Accepted(m, elements) => (m.time_in_force, elements),
        Outbound::Replaced(m, elements) => (m.time_in_force, elements),
        _ => return Default::default(),
    };
    (conditions_in(time_in_force, elements).unwrap_or_default(), first_reference(elements))
}

/// A JSON object for programs. Prices are integers, as on the wire.
pub(super) fn json(sequence: u64, message: &Outbound<'_>) -> Value {
    let mut object = fields(message);
    let (conditions, first) = conditions_of(message);
    let more = [
        ("sequence", Some(sequence)),
        ("timestamp", timestamp(message)),
        ("stop_price", conditions.stop().map(|it| it.0)),
        ("last_date", conditions.date().map(u64::from)),
        ("first_order_ref", first.map(|it| it.0)),
    ];
    for (name, value) in more.into_iter().filter(|(_, value)| value.is_some()) {
        object[name] = json!(value);
    }
    object
}

fn fields(message: &Outbound<'_>) -> Value {
    match message {
        Outbound::SystemEvent(m) => json!({
            "type": "system_event",
            "code": char::from(m.code).to_string(),
        }),
        Outbound::Accepted(m, _) => json!({
            "type": "accepted",
            "user_ref_num": m.user_ref_num.get(), "side": char::from(m.side).to_string(),
            "quantity": m.quantity.get(), "symbol": m.symbol.text(), "price": m.price.get(),
            "time_in_force": char::from(m.time_in_force).to_string(),
            "order_ref": m.order_ref.get(),
            "order_state": char::from(m.order_state).to_string(),
            "cl_ord_id": m.cl_ord_id.text(),
        }),
        Outbound::Replaced(m, _) => json!({
            "type": "replaced",
            "orig_user_ref_num": m.orig_user_ref_num.get(),
            "user_ref_num": m.user_ref_num.get(), "side": char::from(m.side).to_string(),
            "quantity": m.quantity.get(), "symbol": m.symbol.text(), "price": m.price.get(),
            "time_in_force": char::from(m.time_in_force).to_string(),
            "order_ref": m.order_ref.get(),
            "order_state": char::from(m.order_state).to_string(),
            "cl_ord_id": m.cl_ord_id.text(),
        }),
        Outbound::Executed(m, _) => json!({
            "type": "executed",
            "user_ref_num": m.user_ref_num.get(), "quantity": m.quantity.get(),
            "price": m.price.get(), "liquidity": char::from(m.liquidity).to_string(),
            "match_number": m.match_number.get(),
        }),
        Outbound::Canceled(m, _) => json!({
            "type": "canceled",
            "user_ref_num": m.user_ref_num.get(), "quantity": m.quantity.get(),
            "reason": char::from(m.reason).to_string(),
        }),
        Outbound::BrokenTrade(m, _) => json!({
            "type": "broken_trade",
            "user_ref_num": m.user_ref_num.get(), "match_number": m.match_number.get(),
            "reason": char::from(m.reason).to_string(), "cl_ord_id": m.cl_ord_id.text(),
        }),
        Outbound::TradeCorrection(m, _) => json!({
            "type": "trade_correction",
            "user_ref_num": m.user_ref_num.get(), "quantity": m.quantity.get(),
            "price": m.price.get(), "liquidity": char::from(m.liquidity).to_string(),
            "match_number": m.match_number.get(), "reason": char::from(m.reason).to_string(),
            "cl_ord_id": m.cl_ord_id.text(),
        }),
        Outbound::AiqCanceled(m, _) => json!({
            "type": "aiq_canceled",
            "user_ref_num": m.user_ref_num.get(), "quantity": m.quantity.get(),
            "reason": char::from(m.reason).to_string(), "prevented": m.prevented.get(),
            "price": m.price.get(), "liquidity": char::from(m.liquidity).to_string(),
            "strategy": char::from(m.strategy).to_string(),
        }),
        Outbound::Rejected(m, _) => json!({
            "type": "rejected",
            "user_ref_num": m.user_ref_num.get(), "reason": m.reason.get(),
            "cl_ord_id": m.cl_ord_id.text(),
        }),
        Outbound::CancelRejected(m, _) => json!({
            "type": if m.kind == CancelRejected::PENDING {
                "cancel_pending"
            } else {
                "cancel_rejected"
            },
            "user_ref_num": m.user_ref_num.get(),
        }),
        Outbound::Restated(m, options) => {
            let shown = Options::parse(options).unwrap_or_default();
            json!({
                "type": "restated",
                "user_ref_num": m.user_ref_num.get(), "reason": char::from(m.reason).to_string(),
                "display_quantity": shown.display_quantity,
                "secondary_order_ref": shown.secondary_ref,
            })
        }
        Outbound::Modified(m, _) => json!({
            "type": "modified",
            "user_ref_num": m.user_ref_num.get(), "side": char::from(m.side).to_string(),
            "quantity": m.quantity.get(),
        }),
        Outbound::MassCanceled(m, _) => json!({
            "type": "mass_canceled",
            "user_ref_num": m.user_ref_num.get(), "firm": m.firm.text(), "symbol": m.symbol.text(),
        }),
        Outbound::EntryAnswer(m, _) => json!({
            "type": "order_entry",
            "user_ref_num": m.user_ref_num.get(), "firm": m.firm.text(),
            "enabled": m.kind == EntryAnswer::ENABLED,
        }),
        Outbound::AccountAnswer(m, _) => json!({
            "type": "account",
            "next_user_ref_num": m.next_user_ref_num.get(),
        }),
        Outbound::NotBuilt(kind) => {
            json!({ "type": char::from(*kind).to_string() })
        }
    }
}

fn bust_reason(reason: u8) -> &'static str {
    match BustReason::from_byte(reason) {
        Some(BustReason::Erroneous) => "erroneous",
        Some(BustReason::Consent) => "both sides agreed",
        Some(BustReason::Supervisory) => "supervisory",
        Some(BustReason::External) => "from outside",
        None => "unknown reason",
    }
}

fn side(side: u8) -> &'static str {
    match Side::from_byte(side) {
        Some(Side::Buy) => "buy",
        Some(Side::Sell) => "sell",
        Some(Side::SellShort) => "short",
        Some(Side::SellShortExempt) => "short exempt",
        None => "?",
    }
}

fn system_event(code: u8) -> &'static str {
    match code {
        b'S' => "start of day",
        b'E' => "end of day",
        _ => "?",
    }
}

fn liquidity(flag: u8) -> &'static str {
    match flag {
        b'A' => "added",
        b'J' => "added hidden",
        b'R' => "removed",
        b'O' => "opening auction",
        b'C' => "closing auction",
        b'H' => "auction after a halt",
        _ => "?",
    }
}

fn cancel_reason(reason: u8) -> &'static str {
    match reason {
        b'U' => "requested",
        b'I' => "immediate or cancel",
        b'T' => "expired",
        b'S' => "session lost, or supervisory",
        b'Q' => "self-match prevention",
        b'Z' => "system",
        b'E' => "market closed",
        b'H' => "halted",
        b'D' => "may not trade any more",
        b'G' => "post-only",
        b'C' => "auction over",
        b'K' => "outside the price collar",
        _ => Lapse::from_byte(reason).map_or("?", Lapse::text),
    }
}

fn reject_reason(code: u16) -> String {
    const NAMED: &[RejectReason] = &[
        RejectReason::InvalidDisplay,
        RejectReason::InvalidMaxFloor,
        RejectReason::Halted,
        RejectReason::IsoNotAllowed,
        RejectReason::InvalidSide,
        RejectReason::ProcessingError,
        RejectReason::FirmNotAuthorized,
        RejectReason::InvalidMinQuantity,
        RejectReason::Other,
        RejectReason::PeggingNotAllowed,
        RejectReason::InvalidQuantity,
        RejectReason::InvalidCross,
        RejectReason::ReplaceNotAllowed,
        RejectReason::RoutingNotAllowed,
        RejectReason::InvalidSymbol,
        RejectReason::InvalidPrice,
        RejectReason::SharesExceedThreshold,
        RejectReason::ExceedsMaxNotional,
        RejectReason::AggregateExposure,
        RejectReason::RestrictedStock,
        RejectReason::ShortSellRestricted,
        RejectReason::FatFinger,
        RejectReason::SymbolMessageRate,
        RejectReason::PortMessageRate,
        RejectReason::DuplicateOrder,
        RejectReason::MarketOrderNotAllowed,
        RejectReason::PreMarket,
        RejectReason::PostMarket,
        RejectReason::OrderNotional,
        RejectReason::OrderQuantity,
        RejectReason::InvalidSelfMatch,
        RejectReason::ClientOrderIdUsed,
        RejectReason::NumberTakenByCarriedOrder,
        RejectReason::DiskFull,
    ];
    match NAMED.iter().find(|reason| reason.code() == code) {
        Some(reason) => format!("{code:#04x} {reason:?}"),
        None if code == Conditions::STOP_PASSED => format!("{code:#04x} StopPassed"),
        None if code == Conditions::INVALID_EXPIRY => format!("{code:#04x} InvalidExpiry"),
        None => format!("{code:#04x}"),
    }
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::{ClOrdId, Symbol};
    use rialto_protocol::wire::ouch::{Accepted, Executed, Rejected};
    use zerocopy::IntoBytes as _;

    use super::*;

    #[test]
    fn messages_are_shown_as_text() {
        let accepted = Accepted {
            kind: Accepted::KIND,
            timestamp: 34_200_000_000_001.into(),
            user_ref_num: 7.into(),
            side: b'B',
            quantity: 100.into(),
            symbol: Symbol::new("ACME").unwrap(),
            price: 105_000.into(),
            time_in_force: b'0',
            display: b'Y',
            order_ref: 42.into(),
            capacity: b'A',
            intermarket_sweep: b'N',
            cross_type: b'N',
            order_state: b'L',
            cl_ord_id: ClOrdId::BLANK,
        };
        assert_eq!(
            text(1, &Outbound::Accepted(&accepted, &[]), 4),
            "1 09:30:00.000000001 accepted  ref 7 buy 100 ACME at 10.5000 as order 42"
        );
        let market = Accepted { price: Price::MARKET.0.into(), order_state: b'D', ..accepted };
        let shown = text(1, &Outbound::Accepted(&market, &[]), 4);
        let end = "buy 100 ACME at market as order 42, dead: canceled without a trade";
        assert!(shown.ends_with(end), "{shown}");
        let bytes = [&b"E\0\0\0\0\0\0\0\0\0\0\0\x07\0\0\0\x64"[..], &[0; 17]].concat();
        let mut executed = bytes;
        executed[25] = b'R';
        assert_eq!(
            text(2, &Outbound::parse(&executed).unwrap(), 2),
            "2 00:00:00.000000000 executed  ref 7 100 at 0.00 match 0 (removed)"
        );
        assert_eq!(executed.len(), size_of::<Executed>());
    }

    #[test]
    fn a_reject_names_its_reason() {
        let rejected = Rejected {
            kind: Rejected::KIND,
            timestamp: 0.into(),
            user_ref_num: 7.into(),
            reason: 0x17.into(),
            cl_ord_id: ClOrdId::BLANK,
        };
        let bytes = rejected.as_bytes();
        let message = Outbound::parse(bytes).unwrap();
        assert_eq!(
            text(3, &message, 4),
            "3 00:00:00.000000000 rejected  ref 7 (0x17 InvalidSymbol)"
        );
        assert_eq!(json(3, &message)["reason"], 0x17);
    }
}
