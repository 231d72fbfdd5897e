//! Orders: entered, replaced, canceled and looked at.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::header::LOCATION;
use axum::http::{HeaderName, StatusCode};
use rialto_broker::ledger::{self, Answer, Status};
use rialto_market_data::views::Instrument;
use rialto_protocol::types::{
    AccountId, ClOrdId, ClientOrderId, Nanos, OrderRef, Price, Quantity, RejectReason,
    Side as WireSide, TimeInForce as WireTime, UserRefNum,
};
use rialto_protocol::wire::ouch::{Enter, Options, Replace};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::admission::{Owner, Trader};
use crate::app::App;
use crate::error::{ApiError, Problem};
use crate::history::{self, Asked, Subject};
use crate::market::State as MarketState;
use crate::number::{Scale, nanos, parse};
use crate::order_entry::{Answered, Wish};
use crate::params::{Body, Params, PathParams, limit, whole};
use crate::rejects::refused;
use crate::views::{self, Execution, Order};

/// Orders in an answer, if the caller names no number.
const LIMIT: u16 = 100;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "UPPERCASE")]
pub(crate) enum Side {
    Buy,
    Sell,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "UPPERCASE")]
pub(crate) enum Kind {
    /// With a price that it trades at or better.
    #[default]
    Limit,
    /// At whatever price there is; for IOC and FOK.
    Market,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "UPPERCASE")]
pub(crate) enum TimeInForce {
    /// Until the end of the day.
    #[default]
    Day,
    /// Immediate or cancel: what does not trade at once is canceled.
    Ioc,
    /// Fill or kill: all of it at once, or nothing.
    Fok,
}

#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct NewOrder {
    #[schema(example = "ACME", min_length = 1, max_length = 8)]
    symbol: String,
    side: Side,
    #[serde(default)]
    r#type: Kind,
    #[serde(default)]
    time_in_force: TimeInForce,
    /// In steps of the tick size; none for a market order.
    #[schema(example = "25.00", pattern = "^[0-9]+([.][0-9]+)?$")]
    price: Option<String>,
    /// Whole lots, at most 999999 shares.
    #[schema(example = "100", pattern = "^[1-9][0-9]{0,5}$")]
    quantity: String,
    /// Cancel the order instead of trading at once.
    #[serde(default)]
    post_only: bool,
    /// An id of your own: 1 to 36 letters, digits, dots, underscores and hyphens. An account uses
    /// each for one order a day. The same order sent again is not entered twice: the answer is the
    /// first one's, as it is now.
    #[schema(
        example = "3f0c2f1e-8d43-4a7e-9d57-0c3d1a5b7e21",
        min_length = 1,
        max_length = 36,
        pattern = "^[A-Za-z0-9._-]+$"
    )]
    client_order_id: Option<String>,
}

/// An order as the exchange has taken it, with what it traded at once.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Placed {
    #[serde(flatten)]
    order: Order,
    fills: Vec<Execution>,
    /// Nanoseconds from sending the request to the exchange until its answer was in the event log;
    /// 0 if nothing was sent, because the order was there already.
    exchange_ns: u64,
}

#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Terms {
    #[schema(example = "25.10", pattern = "^[0-9]+([.][0-9]+)?$")]
    price: String,
    /// Shares in all, with those that were executed already.
    #[schema(example = "100", pattern = "^[1-9][0-9]{0,5}$")]
    quantity: String,
    /// An id of your own for the order with the new terms, as in `POST /v1/order`.
    #[schema(min_length = 1, max_length = 36, pattern = "^[A-Za-z0-9._-]+$")]
    client_order_id: Option<String>,
}

/// Enters an order. The answer comes when the exchange has taken it, with its executions.
#[utoipa::path(post, path = "/v1/order", tag = "trading", request_body = NewOrder,
    security(("key" = []), ("session" = [])), responses(
    (status = 200, body = Placed,
        description = "The order was there already, by its `clientOrderId`."),
    (status = 201, body = Placed,
        headers(("Location" = String, description = "Where the order is."))),
    (status = 400, description = "The request is not valid.", body = Problem),
    (status = 401, description = "Not signed in, or not signed well.", body = Problem),
    (status = 403, description = "The key may not trade, or not from here.", body = Problem),
    (status = 404, description = "No such symbol.", body = Problem),
    (status = 409, description = "Another order has this `clientOrderId`.", body = Problem),
    (status = 422, body = Problem,
        description = "The exchange refused the order; the code says why."),
    (status = 503, description = "Nothing was sent; it can be tried again.", body = Problem),
    (status = 504, description = "Sent, and not yet answered.", body = Problem),
))]
pub(crate) async fn enter(
    State(app): State<Arc<App>>,
    Trader(account): Trader,
    Body(order): Body<NewOrder>,
) -> Result<(StatusCode, [(HeaderName, String); 1], Json<Placed>), ApiError> {
    let exchange = app.exchange()?;
    let (message, options) = {
        let state = app.market.read();
        let instrument = state.find(&order.symbol)?;
        message(&order, instrument, account)?
    };
    let id = (account, options.client_order_id);
    let (status, placed) = match repeated(&app, id, |known| is_same(known, &message, &options))? {
        Some(placed) => (StatusCode::OK, placed),
        None => match exchange.ask(Wish::Enter(message, options)).await? {
            // The same order was sent twice at the same time, and the other one was entered.
            answered if is_used(&answered) => {
                let placed = repeated(&app, id, |known| is_same(known, &message, &options))?;
                (StatusCode::OK, placed.ok_or_else(unknown)?)
            }
            answered => (StatusCode::CREATED, placed(&app, answered)?),
        },
    };
    let location = format!("/v1/order/{}", placed.order.order_id);
    Ok((status, [(LOCATION, location)], Json(placed)))
}

/// Whether the exchange refused an order because its `clientOrderId` was used.
fn is_used(answered: &Answered) -> bool {
    let used = RejectReason::ClientOrderIdUsed.code();
    matches!(answered.answer, Answer::Rejected { reason, .. } if reason == used)
}

/// The order that has this id already, if there is one and it is the same order.
fn repeated(
    app: &App,
    (account, id): (AccountId, ClientOrderId),
    is_same: impl Fn(&ledger::Order) -> bool,
) -> Result<Option<Placed>, ApiError> {
    let state = app.market.read();
    let Some(known) = state.ledger.order_of_client(account, id) else { return Ok(None) };
    if !is_same(known) {
        let message = "another order of today has this id; GET /v1/order/client:ID shows it";
        return Err(ApiError::new(StatusCode::CONFLICT, "DUPLICATE_CLIENT_ORDER_ID", message));
    }
    with_fills(&state, known, 0).map(Some)
}

/// Whether an order is the one that the message would enter.
fn is_same(known: &ledger::Order, message: &Enter, options: &Options) -> bool {
    known.symbol == message.symbol
        && known.is_buy == (message.side == WireSide::Buy.byte())
        && known.price.0 == message.price.get()
        && known.asked_quantity == message.quantity.get()
        && known.time_in_force == message.time_in_force
        && known.min_quantity == options.min_quantity
}

/// The message of an order to the exchange.
fn message(
    order: &NewOrder,
    instrument: &Instrument,
    account: AccountId,
) -> Result<(Enter, Options), ApiError> {
    let quantity = quantity(&order.quantity)?;
    let price = match (order.r#type, &order.price) {
        (Kind::Limit, Some(text)) => price(text, instrument)?,
        (Kind::Market, None) => Price::MARKET,
        (Kind::Limit, None) => {
            return Err(ApiError::invalid("INVALID_PRICE", "a limit order needs a price"));
        }
        (Kind::Market, Some(_)) => {
            return Err(ApiError::invalid("INVALID_PRICE", "a market order has no price"));
        }
    };
    let side = if order.side == Side::Buy { WireSide::Buy } else { WireSide::Sell };
    let time = match order.time_in_force {
        TimeInForce::Day => WireTime::Day,
        TimeInForce::Ioc | TimeInForce::Fok => WireTime::ImmediateOrCancel,
    };
    let options = Options {
        account,
        min_quantity: if order.time_in_force == TimeInForce::Fok { quantity.0 } else { 0 },
        post_only: if order.post_only { b'P' } else { 0 },
        client_order_id: client_id(order.client_order_id.as_deref())?,
        ..Options::default()
    };
    let number = UserRefNum::NONE;
    Ok((Enter::new(number, side, quantity, instrument.symbol(), price, time), options))
}

fn client_id(text: Option<&str>) -> Result<ClientOrderId, ApiError> {
    let message = "clientOrderId must have 1 to 36 letters, digits, dots, underscores and hyphens";
    let wrong = || ApiError::invalid("INVALID_CLIENT_ORDER_ID", message);
    text.map_or(Ok(ClientOrderId::NONE), |text| ClientOrderId::new(text).ok_or_else(wrong))
}

fn price(text: &str, instrument: &Instrument) -> Result<Price, ApiError> {
    let tick = decimal_tick(instrument);
    let price = Scale::of(instrument).parse(text);
    let price = price.filter(|price| (1..=Price::MAX.0).contains(&price.0));
    price.ok_or_else(|| {
        let message = format!("price must be a decimal such as \"25.00\", in steps of {tick}");
        ApiError::invalid("INVALID_PRICE", message)
    })
}

fn decimal_tick(instrument: &Instrument) -> String {
    Scale::of(instrument).price(Price(instrument.defined.event.tick_size))
}

fn quantity(text: &str) -> Result<Quantity, ApiError> {
    let quantity = parse(text, 0).and_then(|quantity| u32::try_from(quantity).ok());
    let quantity = quantity.filter(|quantity| (1..=Quantity::MAX.0).contains(quantity));
    quantity.map(Quantity).ok_or_else(|| {
        let message = "quantity must be a text with a whole number from 1 to 999999";
        ApiError::invalid("INVALID_QUANTITY", message)
    })
}

/// The order that the exchange has accepted.
fn placed(app: &App, Answered { answer, took }: Answered) -> Result<Placed, ApiError> {
    let reference = match answer {
        Answer::Accepted { order, .. } => order,
        Answer::Rejected { reason, .. } => return Err(refused(reason)),
        _ => return Err(unknown()),
    };
    let state = app.market.read();
    let exchange_ns = u64::try_from(took.as_nanos()).unwrap_or(u64::MAX);
    with_fills(&state, state.ledger.order(reference).ok_or_else(unknown)?, exchange_ns)
}

/// An order with its executions.
fn with_fills(
    state: &MarketState,
    known: &ledger::Order,
    exchange_ns: u64,
) -> Result<Placed, ApiError> {
    let order = views::order(state, known).ok_or_else(unknown)?;
    let fills = state.ledger.account(known.account).map(|account| &account.fills[..]);
    let fills = fills.unwrap_or_default();
    let first = fills.partition_point(|fill| fill.sequence <= known.reference.0);
    let own = fills[first..].iter().filter(|fill| fill.order == known.reference);
    let fills = own.filter_map(|fill| views::execution(state, fill)).collect();
    Ok(Placed { order, fills, exchange_ns })
}

fn unknown() -> ApiError {
    let message = "the trading day has ended meanwhile; look whether the order was taken";
    ApiError::new(StatusCode::GATEWAY_TIMEOUT, "ORDER_STATUS_UNKNOWN", message)
}

/// An order of the account.
fn find<'a>(
    state: &'a MarketState,
    account: AccountId,
    id: &str,
) -> Result<&'a ledger::Order, ApiError> {
    let order = match id.strip_prefix("client:") {
        Some(id) => ClientOrderId::new(id).and_then(|id| state.ledger.order_of_client(account, id)),
        None => parse(id, 0).and_then(|reference| state.ledger.order(OrderRef(reference))),
    };
    order.filter(|order| order.account == account).ok_or_else(|| {
        let message = "the account has no such order today";
        ApiError::new(StatusCode::NOT_FOUND, "ORDER_NOT_FOUND", message)
    })
}

fn view(state: &MarketState, order: &ledger::Order) -> Result<Json<Order>, ApiError> {
    views::order(state, order).map(Json).ok_or_else(unknown)
}

#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
pub(crate) struct OrderPath {
    /// The order's `orderId`, or `client:` and its `clientOrderId`.
    id: String,
}

/// An order of today, or of an earlier day if this server has earlier days.
#[utoipa::path(get, path = "/v1/order/{id}", operation_id = "order", tag = "trading",
    params(OrderPath), security(("key" = []), ("session" = [])), responses(
    (status = 200, body = Order),
    (status = 404, body = Problem),
))]
pub(crate) async fn show(
    State(app): State<Arc<App>>,
    Owner(account): Owner,
    PathParams(OrderPath { id }): PathParams<OrderPath>,
) -> Result<Json<Order>, ApiError> {
    let today = {
        let state = app.market.read();
        find(&state, account, &id).and_then(|order| view(&state, order))
    };
    let Some(number) = parse(&id, 0).filter(|_| today.is_err()) else { return today };
    match history::order(&app.market, app.history.as_ref(), account, number, views::past_order)
        .await?
    {
        Some(order) => Ok(Json(order)),
        None => today,
    }
}

/// Cancels what is left of an order. To cancel it again does no harm.
#[utoipa::path(delete, path = "/v1/order/{id}", tag = "trading",
    params(OrderPath), security(("key" = []), ("session" = [])), responses(
    (status = 200, body = Order),
    (status = 404, body = Problem),
    (status = 409, description = "It has ended, or is final until its auction.", body = Problem),
    (status = 503, body = Problem),
    (status = 504, body = Problem),
))]
pub(crate) async fn cancel(
    State(app): State<Arc<App>>,
    Trader(account): Trader,
    PathParams(OrderPath { id }): PathParams<OrderPath>,
) -> Result<Json<Order>, ApiError> {
    let exchange = app.exchange()?;
    let wish = {
        let state = app.market.read();
        let order = find(&state, account, &id)?;
        if order.end.is_some() {
            return canceled(&state, order);
        }
        check_port(&state, order)?;
        Wish::Cancel { order: order.reference, number: order.number.0 }
    };
    let answered = exchange.ask(wish).await?;
    if let Answer::TooLate { .. } = answered.answer {
        let message = "its auction can still fill the order, and then cancels the rest";
        return Err(ApiError::new(StatusCode::CONFLICT, "ORDER_FINAL", message));
    }
    let state = app.market.read();
    canceled(&state, find(&state, account, &id)?)
}

/// An order that has ended. An error if it was not canceled but filled or replaced.
fn canceled(state: &MarketState, order: &ledger::Order) -> Result<Json<Order>, ApiError> {
    match order.end {
        Some(Status::Canceled | Status::Expired) => view(state, order),
        _ => Err(not_open(order)),
    }
}

fn not_open(order: &ledger::Order) -> ApiError {
    let message = format!("the order is not open: it is {}", order.status().name());
    ApiError::new(StatusCode::CONFLICT, "ORDER_NOT_OPEN", message)
}

/// The exchange lets a port change its own orders alone.
fn check_port(state: &MarketState, order: &ledger::Order) -> Result<(), ApiError> {
    let is_own = state.ledger.is_own_port(order.port) && order.channel == 0;
    let message = "the order was entered through another port, and can be changed only there";
    let foreign = || ApiError::new(StatusCode::CONFLICT, "ORDER_OF_ANOTHER_PORT", message);
    is_own.then_some(()).ok_or_else(foreign)
}

/// Gives an order another price or quantity. It gets a new number and a new place in the queue.
#[utoipa::path(put, path = "/v1/order/{id}", tag = "trading", request_body = Terms,
    params(OrderPath), security(("key" = []), ("session" = [])), responses(
    (status = 200, body = Placed),
    (status = 404, body = Problem),
    (status = 409, body = Problem),
    (status = 422, body = Problem,
        description = "The exchange refused the new terms. ORDER_CANCELED: the order has ended."),
    (status = 503, body = Problem),
    (status = 504, body = Problem),
))]
pub(crate) async fn replace(
    State(app): State<Arc<App>>,
    Trader(account): Trader,
    PathParams(OrderPath { id }): PathParams<OrderPath>,
    Body(terms): Body<Terms>,
) -> Result<Json<Placed>, ApiError> {
    let exchange = app.exchange()?;
    let client_order_id = client_id(terms.client_order_id.as_deref())?;
    let wish = {
        let state = app.market.read();
        let order = find(&state, account, &id)?;
        let instrument = state.view().instrument(order.instrument).ok_or_else(unknown)?;
        let (quantity, price) = (quantity(&terms.quantity)?, price(&terms.price, instrument)?);
        if order.end.is_some() {
            return Err(not_open(order));
        }
        check_port(&state, order)?;
        check_terms(order, instrument, quantity, price)?;
        let by = Replace::new(order.number, UserRefNum::NONE, quantity, price);
        let by = Replace { time_in_force: order.time_in_force, cl_ord_id: ClOrdId::BLANK, ..by };
        let options = Options { client_order_id, ..Options::default() };
        Wish::Replace { order: order.reference, by, options }
    };
    let answered = exchange.ask(wish).await?;
    if is_used(&answered) {
        let message = "another order of today has this clientOrderId; this one stays as it was";
        return Err(ApiError::new(StatusCode::CONFLICT, "DUPLICATE_CLIENT_ORDER_ID", message));
    }
    if let Answer::Closed { .. } = answered.answer {
        let state = app.market.read();
        let order = find(&state, account, &id)?;
        if order.end == Some(Status::Filled) {
            return Err(not_open(order));
        }
        let message = "the exchange could not take the new terms, and has canceled the order";
        return Err(ApiError::new(StatusCode::UNPROCESSABLE_ENTITY, "ORDER_CANCELED", message));
    }
    placed(&app, answered).map(Json)
}

/// Checks the new terms of an order. The exchange would cancel the order if they were not valid.
fn check_terms(
    order: &ledger::Order,
    instrument: &Instrument,
    quantity: Quantity,
    price: Price,
) -> Result<(), ApiError> {
    let defined = &instrument.defined.event;
    if !quantity.0.is_multiple_of(defined.lot_size.max(1)) || quantity.0 <= order.executed {
        let message = "quantity must be in whole lots and above what was executed already";
        return Err(ApiError::invalid("INVALID_QUANTITY", message));
    }
    if !price.0.is_multiple_of(defined.tick_size.max(1)) {
        let message = format!("price must be in steps of {}", decimal_tick(instrument));
        return Err(ApiError::invalid("INVALID_PRICE", message));
    }
    Ok(())
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct OrdersQuery {
    /// Only orders of this instrument.
    #[param(min_length = 1, max_length = 8)]
    symbol: Option<String>,
    /// Only orders that are open.
    #[serde(default)]
    #[param(required = false)]
    open: bool,
    /// Entered at this time or later, in milliseconds since 1970.
    #[serde(default, deserialize_with = "whole", rename = "startTime")]
    start_time: Option<u64>,
    /// Entered before this time.
    #[serde(default, deserialize_with = "whole", rename = "endTime")]
    end_time: Option<u64>,
    /// The most orders in the answer: 1 to 1000, 100 if not given.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<u16>,
    /// Orders after this one, from `next` of the answer before.
    #[param(example = "4711")]
    #[serde(default, deserialize_with = "whole")]
    after: Option<u64>,
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Orders {
    orders: Vec<Order>,
    /// There are more: ask again with this as `after`.
    next: Option<String>,
}

/// The account's orders, in the order in which they were entered: those of today, and of earlier
/// days if `startTime` or `endTime` is before today. Not every server has earlier days.
#[utoipa::path(get, path = "/v1/orders", tag = "trading", params(OrdersQuery),
    security(("key" = []), ("session" = [])), responses(
    (status = 200, body = Orders),
    (status = 404, body = Problem),
))]
pub(crate) async fn list(
    State(app): State<Arc<App>>,
    Owner(account): Owner,
    Params(asked): Params<OrdersQuery>,
) -> Result<Json<Orders>, ApiError> {
    let limit = limit(asked.limit, LIMIT)?;
    let symbol = asked.symbol.as_deref();
    let instrument = symbol.map(|symbol| app.market.read().find(symbol).map(Instrument::id));
    let instrument = instrument.transpose()?;
    let times =
        asked.start_time.map_or(Nanos::ZERO, nanos)..asked.end_time.map_or(Nanos::MAX, nanos);
    let earlier = Asked {
        account,
        instrument,
        order: None,
        // No order outlives its day.
        start: asked.start_time.filter(|_| !asked.open),
        end: asked.end_time.filter(|_| !asked.open),
        after: asked.after.unwrap_or(0),
        limit,
    };
    let earlier = earlier
        .earlier(&app.market, app.history.as_ref(), Subject::Orders, views::past_order)
        .await?;
    let state = app.market.read();
    let entered = state.ledger.account(account).map(|account| &account.orders[..]);
    let entered = entered.unwrap_or_default();
    let first = entered.partition_point(|order| order.0 <= asked.after.unwrap_or(0));
    let orders = entered[first..].iter().filter_map(|order| state.ledger.order(*order));
    let orders = orders
        .filter(|order| instrument.is_none_or(|wanted| order.instrument == wanted))
        .filter(|order| !asked.open || order.end.is_none())
        .filter(|order| times.contains(&order.time))
        .filter_map(|order| Some((order.reference.0, views::order(&state, order)?)));
    let (orders, next) = earlier.and_today(&state, orders, limit)?;
    Ok(Json(Orders { orders, next }))
}
