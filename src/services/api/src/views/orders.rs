//! Orders and executions as clients see them, in REST and on the WebSocket.

use rialto_broker::ledger::{self, Status};
use rialto_protocol::types::{
    CancelReason, Conditions, Cross, Date, Lapse, Nanos, Price, Side, TimeInForce,
};
use rialto_reports::Record;
use serde::Serialize;
use utoipa::ToSchema;

use crate::market::State;
use crate::wire::number::{Scale, decimal, millis};

#[derive(Clone, Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Order {
    /// The exchange's order id, which the feed uses too for an ordinary order.
    pub(crate) order_id: String,
    /// The id that the client assigned.
    client_order_id: Option<String>,
    /// Unix time in milliseconds.
    time: u64,
    /// The instrument's symbol on the order's day.
    #[schema(example = "ACME")]
    symbol: String,
    /// The instrument's id, which stays when its symbol changes.
    instrument_id: String,
    /// BUY or SELL.
    side: &'static str,
    /// LIMIT, MARKET, STOP or `STOP_LIMIT`.
    r#type: &'static str,
    /// DAY, IOC, FOK, GTC or GTD; OTHER for a time in force that only other gateways offer.
    time_in_force: &'static str,
    /// The limit price; null for a market order.
    price: Option<String>,
    /// Only for a STOP order: the limit that the exchange has given it. It never trades beyond this
    /// price. Absent before version 6 of the rules, and once the order's last day is over.
    #[serde(skip_serializing_if = "Option::is_none")]
    protection_price: Option<String>,
    #[serde(flatten)]
    conditions: OrderConditions,
    /// Total quantity, including the executed part.
    quantity: String,
    /// The executed quantity without busted trades, including that of the orders it replaced.
    executed_quantity: String,
    /// The average price of the executed quantity, at corrected prices; null without any.
    #[schema(example = "25.3725")]
    average_price: Option<String>,
    /// The quantity that can still trade; 0 once the order has ended.
    remaining_quantity: String,
    /// The part of the quantity whose trades were busted. It does not reopen.
    busted_quantity: String,
    /// Whether the order is canceled if it would take liquidity.
    post_only: bool,
    /// Whether the order is not displayed in the book.
    hidden: bool,
    /// The displayed part of an iceberg order.
    display_quantity: Option<String>,
    /// OPENING, CLOSING or REOPENING, if the order trades only in that auction.
    auction: Option<&'static str>,
    /// Why the order was canceled or expired: `USER`, `IMMEDIATE_OR_CANCEL`, `POST_ONLY`,
    /// `SELF_MATCH`, `TIMEOUT`, `MARKET_CLOSED`, `AUCTION_ENDED`, `COLLAR`, `HALTED`,
    /// `SUPERVISION`, `REGULATORY`, `SYSTEM`, `CORPORATE_ACTION`, `TERMS_CHANGED`, `NO_ROOM` or
    /// `STOP_REJECTED`.
    cancel_reason: Option<&'static str>,
    /// The `orderId` of the order that this one replaced.
    replaces: Option<String>,
    /// The `orderId` of the order that replaced this one.
    replaced_by: Option<String>,
    /// NEW, `PARTIALLY_FILLED`, FILLED, CANCELED, EXPIRED or REPLACED.
    pub(crate) status: &'static str,
}

#[derive(Clone, Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Execution {
    /// The trade id (match number); both sides and the market data feed use the same one.
    execution_id: String,
    order_id: String,
    /// Unix time in milliseconds.
    time: u64,
    /// The instrument's symbol on the execution's day.
    symbol: String,
    /// The instrument's id, which stays when its symbol changes.
    instrument_id: String,
    side: &'static str,
    price: String,
    quantity: String,
    /// The fee; a negative one is a rebate.
    fee: String,
    /// The currency of the fee and the price.
    #[schema(example = "USD")]
    fee_currency: String,
    /// The liquidity flag: MAKER, TAKER or AUCTION.
    liquidity: &'static str,
    /// Whether the exchange later busted (canceled) the trade.
    busted: bool,
    /// Whether the exchange later corrected the price, and has not busted the trade.
    corrected: bool,
}

#[derive(Clone, Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct OrderConditions {
    /// Only for a stop order.
    #[serde(skip_serializing_if = "Option::is_none")]
    stop_price: Option<String>,
    /// Only for a stop order: whether it has entered the book.
    #[serde(skip_serializing_if = "Option::is_none")]
    triggered: Option<bool>,
    /// Only with GTD: the last date.
    #[serde(skip_serializing_if = "Option::is_none")]
    expire_date: Option<String>,
}

impl OrderConditions {
    fn new(of: Conditions, is_waiting: bool, scale: Scale) -> Self {
        Self {
            stop_price: of.stop().map(|stop| scale.price(stop)),
            triggered: of.stop().map(|_| !is_waiting),
            expire_date: Date::from_number(of.last_date).map(|date| date.to_string()),
        }
    }
}

fn kind(is_market: bool, conditions: Conditions) -> &'static str {
    match conditions.stop() {
        Some(_) if is_market => "STOP",
        Some(_) => "STOP_LIMIT",
        None if is_market => "MARKET",
        None => "LIMIT",
    }
}

const fn lapse(lapse: Lapse) -> &'static str {
    match lapse {
        Lapse::CorporateAction => "CORPORATE_ACTION",
        Lapse::Terms => "TERMS_CHANGED",
        Lapse::NoRoom => "NO_ROOM",
        Lapse::StopRejected => "STOP_REJECTED",
        _ => "SYSTEM",
    }
}

const fn side(is_buy: bool) -> &'static str {
    if is_buy { "BUY" } else { "SELL" }
}

const fn liquidity(is_maker: Option<bool>) -> &'static str {
    match is_maker {
        Some(true) => "MAKER",
        Some(false) => "TAKER",
        None => "AUCTION",
    }
}

/// `is_all_or_none`: whether the minimum quantity is the order's full quantity.
fn time_in_force(byte: u8, is_all_or_none: bool, conditions: Conditions) -> &'static str {
    match TimeInForce::from_byte(byte) {
        Some(TimeInForce::ImmediateOrCancel) if is_all_or_none => "FOK",
        Some(TimeInForce::ImmediateOrCancel) => "IOC",
        Some(TimeInForce::Day) => "DAY",
        _ if conditions.date().is_some() => "GTD",
        _ if conditions.last_date != 0 => "GTC",
        _ => "OTHER",
    }
}

fn auction(cross: u8) -> Option<&'static str> {
    Cross::from_byte(cross).map(|cross| match cross {
        Cross::Opening => "OPENING",
        Cross::Closing => "CLOSING",
        Cross::Halt => "REOPENING",
    })
}

const fn cancel_reason(reason: CancelReason) -> &'static str {
    match reason {
        CancelReason::User => "USER",
        CancelReason::ImmediateOrCancel => "IMMEDIATE_OR_CANCEL",
        CancelReason::Timeout => "TIMEOUT",
        CancelReason::Supervisory => "SUPERVISION",
        CancelReason::Regulatory => "REGULATORY",
        CancelReason::SelfMatch => "SELF_MATCH",
        CancelReason::System => "SYSTEM",
        CancelReason::Closed => "MARKET_CLOSED",
        CancelReason::Halted => "HALTED",
        CancelReason::PostOnly => "POST_ONLY",
        CancelReason::Cross => "AUCTION_ENDED",
        CancelReason::Collars => "COLLAR",
    }
}

/// A number as text; `None` for 0, which stands for none.
fn unless_zero(number: u64) -> Option<String> {
    (number != 0).then(|| number.to_string())
}

/// An order of today. `None` if its instrument is unknown, which a valid event log rules out.
pub(crate) fn order(state: &State, order: &ledger::Order) -> Option<Order> {
    let instrument = state.view().instrument(order.instrument)?;
    let details = state.ledger.find(order.reference)?.details;
    let scale = Scale::of(instrument);
    // An order whose fills were all busted counts as new again.
    let status = match order.status() {
        Status::PartiallyFilled if order.net_executed() == 0 => Status::New,
        status => status,
    };
    let is_market = order.price == Price::MARKET;
    let is_all_or_none = order.min_quantity > 0 && order.min_quantity == order.quantity;
    Some(Order {
        order_id: order.reference.to_string(),
        client_order_id: (!order.client_id.is_none()).then(|| order.client_id.to_string()),
        time: millis(order.time),
        symbol: instrument.symbol().text(),
        instrument_id: order.instrument.0.to_string(),
        side: side(order.is_buy),
        r#type: kind(is_market, details.conditions),
        time_in_force: time_in_force(order.time_in_force, is_all_or_none, details.conditions),
        conditions: OrderConditions::new(details.conditions, details.is_waiting, scale),
        price: (!is_market).then(|| scale.price(order.price)),
        protection_price: details.protection.map(|limit| scale.price(limit)),
        quantity: (order.quantity - details.busted_before).to_string(),
        executed_quantity: order.net_executed().to_string(),
        average_price: scale.average(order.value, order.net_executed()),
        remaining_quantity: order.leaves.to_string(),
        busted_quantity: (order.busted - details.busted_before).to_string(),
        post_only: details.is_post_only,
        hidden: details.display == b'N',
        display_quantity: unless_zero(details.max_floor.into()),
        auction: auction(order.cross),
        cancel_reason: details.cancel_reason.map(cancel_reason).or(details.lapse.map(lapse)),
        replaces: unless_zero(details.predecessor.0),
        replaced_by: unless_zero(order.successor.0),
        status: status.name(),
    })
}

pub(crate) fn execution(state: &State, fill: &ledger::Fill) -> Option<Execution> {
    let instrument = state.view().instrument(fill.instrument)?;
    let decimals = state.ledger.currency(fill.currency)?.decimals;
    Some(Execution {
        execution_id: fill.match_number.to_string(),
        order_id: fill.order.to_string(),
        time: millis(fill.time),
        symbol: instrument.symbol().text(),
        instrument_id: fill.instrument.0.to_string(),
        side: side(fill.is_buy),
        price: Scale::of(instrument).price(fill.price),
        quantity: fill.quantity.to_string(),
        fee: decimal(fill.fee.into(), decimals, decimals.min(2)),
        fee_currency: instrument.defined.event.currency.text(),
        liquidity: liquidity(fill.is_maker),
        busted: fill.is_busted,
        corrected: state.ledger.is_corrected(fill),
    })
}

/// An order of an earlier day, from a reporter's database.
pub(crate) fn past_order(row: &Record<'_>) -> Order {
    let price = past_price(row, "price");
    let is_all_or_none =
        row.integer("min_quantity") > 0 && row.integer("min_quantity") == row.integer("quantity");
    let identifier = row.text("identifier");
    let status = match row.text("state") {
        _ if row.text("order_state") == "D" => Status::Canceled,
        "replaced" => Status::Replaced,
        "filled" => Status::Filled,
        "canceled" => Status::after_cancel(letter(row, "reason")),
        "partly filled" => Status::PartiallyFilled,
        _ => Status::New,
    };
    let reason = match status {
        _ if row.text("order_state") == "D" => Some(CancelReason::ImmediateOrCancel),
        Status::Canceled | Status::Expired => CancelReason::from_byte(letter(row, "reason")),
        _ => None,
    };
    let unsigned = |column| row.integer(column).cast_unsigned();
    let last_date = row.integer("last_date").try_into().unwrap_or_default();
    let conditions =
        Conditions { stop: Price(unsigned("stop_price")), last_date, ..Conditions::NONE };
    let executed = u32::try_from(row.integer("executed")).unwrap_or_default();
    Order {
        order_id: row.integer("order_number").to_string(),
        client_order_id: (!identifier.is_empty()).then(|| identifier.to_owned()),
        time: past_time(row),
        symbol: row.text("symbol").to_owned(),
        instrument_id: row.integer("instrument").to_string(),
        side: side(letter(row, "side") == Side::Buy.byte()),
        r#type: kind(price.is_none(), conditions),
        time_in_force: time_in_force(letter(row, "time_in_force"), is_all_or_none, conditions),
        conditions: OrderConditions::new(conditions, unsigned("waits") == 1, past_scale(row)),
        price,
        protection_price: None,
        quantity: row.integer("quantity").to_string(),
        executed_quantity: executed.to_string(),
        average_price: past_scale(row)
            .average(unsigned("value").into(), executed)
            .filter(|_| unsigned("unpriced") == 0),
        remaining_quantity: "0".to_owned(),
        busted_quantity: (row.integer("busted") - row.integer("busted_before")).to_string(),
        post_only: letter(row, "post_only") == b'P',
        hidden: letter(row, "display") == b'N',
        display_quantity: unless_zero(unsigned("max_floor")),
        auction: auction(letter(row, "cross_type")),
        cancel_reason: reason
            .map(cancel_reason)
            .or(Lapse::from_byte(letter(row, "reason")).map(lapse)),
        replaces: unless_zero(unsigned("replaces")),
        replaced_by: unless_zero(unsigned("successor")),
        status: status.name(),
    }
}

/// An execution of an earlier day, from a reporter's database.
pub(crate) fn past_execution(row: &Record<'_>) -> Execution {
    let decimals = u8::try_from(row.integer("cash_decimals")).unwrap_or_default();
    Execution {
        execution_id: row.integer("match_number").to_string(),
        order_id: row.integer("order_number").to_string(),
        time: past_time(row),
        symbol: row.text("symbol").to_owned(),
        instrument_id: row.integer("instrument").to_string(),
        side: side(letter(row, "side") == Side::Buy.byte()),
        price: past_price(row, "last_price").unwrap_or_default(),
        quantity: row.integer("quantity").to_string(),
        fee: decimal(row.integer("last_fee").into(), decimals, decimals.min(2)),
        fee_currency: row.text("currency").to_owned(),
        liquidity: liquidity(ledger::is_maker(letter(row, "liquidity"))),
        busted: row.integer("busted") == 1,
        corrected: row.integer("corrected") == 1,
    }
}

/// The first byte of a text column; 0 if it is empty.
fn letter(row: &Record<'_>, column: &str) -> u8 {
    row.text(column).bytes().next().unwrap_or_default()
}

pub(super) fn past_time(row: &Record<'_>) -> u64 {
    millis(Nanos(row.integer("time").cast_unsigned()))
}

/// `None` for the price of a market order.
pub(super) fn past_price(row: &Record<'_>, column: &str) -> Option<String> {
    let price = Price(row.integer(column).cast_unsigned());
    (price != Price::MARKET).then(|| past_scale(row).price(price))
}

fn past_scale(row: &Record<'_>) -> Scale {
    let decimals = u8::try_from(row.integer("price_decimals")).unwrap_or_default();
    Scale::new(row.integer("tick_size").cast_unsigned(), decimals)
}
