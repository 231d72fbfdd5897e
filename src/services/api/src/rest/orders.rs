//! Order endpoints: enter, replace, cancel and query.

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
use crate::history::{self, PageQuery, RowKind};
use crate::market::State as MarketState;
use crate::number::{Scale, nanos, parse};
use crate::order_entry::{OrderRequest, Reply};
use crate::params::{Body, Params, PathParams, int63, limit};
use crate::rejects::rejected;
use crate::views::{self, Execution, Order};

/// Default page size.
const DEFAULT_LIMIT: u16 = 100;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "UPPERCASE")]
pub(crate) enum Side {
    Buy,
    Sell,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "UPPERCASE")]
pub(crate) enum Kind {
    /// Trades at its limit price or better.
    #[default]
    Limit,
    /// Trades at the best available prices; for IOC and FOK.
    Market,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "UPPERCASE")]
pub(crate) enum TimeInForce {
    /// Valid until the end of the trading day.
    #[default]
    Day,
    /// Immediate or cancel: any quantity that does not trade at once is canceled.
    Ioc,
    /// Fill or kill: trades in full at once, or is canceled.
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
    /// The limit price, a multiple of the tick size; omit it for a market order.
    #[schema(example = "25.00", pattern = "^[0-9]+([.][0-9]+)?$")]
    price: Option<String>,
    /// A multiple of the lot size, at most 999999.
    #[schema(example = "100", pattern = "^[1-9][0-9]{0,5}$")]
    quantity: String,
    /// Cancel the order if it would take liquidity.
    #[serde(default)]
    post_only: bool,
    /// Idempotency key: 1 to 36 letters, digits, dots, underscores and hyphens, unique per account
    /// and trading day. Resending the same order with the same id returns the original order's
    /// current state instead of entering it again.
    #[schema(
        example = "3f0c2f1e-8d43-4a7e-9d57-0c3d1a5b7e21",
        min_length = 1,
        max_length = 36,
        pattern = "^[A-Za-z0-9._-]+$"
    )]
    client_order_id: Option<String>,
}

/// An accepted order, with its immediate fills.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Placed {
    #[serde(flatten)]
    order: Order,
    fills: Vec<Execution>,
    /// Nanoseconds from sending the request to the exchange until its answer appeared in the event
    /// log; 0 for a duplicate, which is not sent.
    exchange_ns: u64,
}

#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Terms {
    #[schema(example = "25.10", pattern = "^[0-9]+([.][0-9]+)?$")]
    price: String,
    /// The new total quantity, including the executed part.
    #[schema(example = "100", pattern = "^[1-9][0-9]{0,5}$")]
    quantity: String,
    /// A client id for the replacement order, as in `POST /v1/order`.
    #[schema(min_length = 1, max_length = 36, pattern = "^[A-Za-z0-9._-]+$")]
    client_order_id: Option<String>,
}

/// Enters an order. Responds once the exchange has accepted it, with any immediate fills.
#[utoipa::path(post, path = "/v1/order", tag = "trading", request_body = NewOrder,
    security(("key" = []), ("session" = [])), responses(
    (status = 200, body = Placed,
        description = "A duplicate: the order with this `clientOrderId` already exists."),
    (status = 201, body = Placed,
        headers(("Location" = String, description = "The URL of the order."))),
    (status = 400, description = "The request is not valid.", body = Problem),
    (status = 401, description = "Not authenticated, or a bad signature.", body = Problem),
    (status = 403, description = "The key is read-only, or the IP is not allowed.", body = Problem),
    (status = 404, description = "No such symbol.", body = Problem),
    (status = 409, description = "Another order has this `clientOrderId`.", body = Problem),
    (status = 422, body = Problem,
        description = "The exchange rejected the order; `code` is the reason."),
    (status = 503, description = "Not executed; safe to retry.", body = Problem),
    (status = 504, description = "Sent, but the outcome is unknown.", body = Problem),
))]
pub(crate) async fn enter(
    State(app): State<Arc<App>>,
    Trader(account): Trader,
    Body(order): Body<NewOrder>,
) -> Result<(StatusCode, [(HeaderName, String); 1], Json<Placed>), ApiError> {
    let order_entry = app.order_entry()?;
    let (message, options) = {
        let state = app.market.read();
        let instrument = state.find(&order.symbol)?;
        message(&order, instrument, account)?
    };
    let id = (account, options.client_order_id);
    let (status, placed) =
        match find_duplicate(&app, id, |existing| is_same(existing, &message, &options))? {
            Some(placed) => (StatusCode::OK, placed),
            None => match order_entry.submit(OrderRequest::Enter(message, options)).await? {
                // A concurrent duplicate of this request won the race.
                reply if is_duplicate_id(&reply) => {
                    let placed =
                        find_duplicate(&app, id, |existing| is_same(existing, &message, &options))?;
                    (StatusCode::OK, placed.ok_or_else(status_unknown)?)
                }
                reply => (StatusCode::CREATED, placed(&app, reply)?),
            },
        };
    let location = format!("/v1/order/{}", placed.order.order_id);
    Ok((status, [(LOCATION, location)], Json(placed)))
}

/// Whether the exchange rejected an order for a duplicate `clientOrderId`.
fn is_duplicate_id(reply: &Reply) -> bool {
    let used = RejectReason::ClientOrderIdUsed.code();
    matches!(reply.answer, Answer::Rejected { reason, .. } if reason == used)
}

/// Idempotency check: returns the existing order with this id, or a conflict if its terms differ.
fn find_duplicate(
    app: &App,
    (account, id): (AccountId, ClientOrderId),
    is_same: impl Fn(&ledger::Order) -> bool,
) -> Result<Option<Placed>, ApiError> {
    let state = app.market.read();
    let Some(existing) = state.ledger.order_of_client(account, id) else { return Ok(None) };
    if !is_same(existing) {
        let message =
            "clientOrderId is used by another order of today; see GET /v1/order/client:ID";
        return Err(ApiError::new(StatusCode::CONFLICT, "DUPLICATE_CLIENT_ORDER_ID", message));
    }
    with_fills(&state, existing, 0).map(Some)
}

/// Whether an existing order has the terms of this message.
fn is_same(existing: &ledger::Order, message: &Enter, options: &Options) -> bool {
    existing.symbol == message.symbol
        && existing.is_buy == (message.side == WireSide::Buy.byte())
        && existing.price.0 == message.price.get()
        && existing.asked_quantity == message.quantity.get()
        && existing.time_in_force == message.time_in_force
        && existing.min_quantity == options.min_quantity
}

/// Builds the OUCH message for an order.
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
            return Err(ApiError::invalid("INVALID_PRICE", "a market order must not have a price"));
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
    let error = || ApiError::invalid("INVALID_CLIENT_ORDER_ID", message);
    text.map_or(Ok(ClientOrderId::NONE), |text| ClientOrderId::new(text).ok_or_else(error))
}

fn price(text: &str, instrument: &Instrument) -> Result<Price, ApiError> {
    let tick = decimal_tick(instrument);
    let price = Scale::of(instrument).parse(text);
    let price = price.filter(|price| (1..=Price::MAX.0).contains(&price.0));
    price.ok_or_else(|| {
        let message = format!("price must be a decimal such as \"25.00\", a multiple of {tick}");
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
        let message = "quantity must be a string with an integer from 1 to 999999";
        ApiError::invalid("INVALID_QUANTITY", message)
    })
}

/// The response for the exchange's answer: the accepted order, or its reject.
fn placed(app: &App, Reply { answer, latency }: Reply) -> Result<Placed, ApiError> {
    let reference = match answer {
        Answer::Accepted { order, .. } => order,
        Answer::Rejected { reason, .. } => return Err(rejected(reason)),
        _ => return Err(status_unknown()),
    };
    let state = app.market.read();
    let exchange_ns = u64::try_from(latency.as_nanos()).unwrap_or(u64::MAX);
    with_fills(&state, state.ledger.order(reference).ok_or_else(status_unknown)?, exchange_ns)
}

/// An order with its executions.
fn with_fills(
    state: &MarketState,
    existing: &ledger::Order,
    exchange_ns: u64,
) -> Result<Placed, ApiError> {
    let order = views::order(state, existing).ok_or_else(status_unknown)?;
    let fills = state.ledger.account(existing.account).map(|account| &account.fills[..]);
    let fills = fills.unwrap_or_default();
    let first = fills.partition_point(|fill| fill.sequence <= existing.reference.0);
    let own = fills[first..].iter().filter(|fill| fill.order == existing.reference);
    let fills = own.filter_map(|fill| views::execution(state, fill)).collect();
    Ok(Placed { order, fills, exchange_ns })
}

fn status_unknown() -> ApiError {
    let message = "the trading day ended during the request; check the order's status";
    ApiError::new(StatusCode::GATEWAY_TIMEOUT, "ORDER_STATUS_UNKNOWN", message)
}

/// Finds one of the account's orders by `orderId` or `client:` id.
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
    views::order(state, order).map(Json).ok_or_else(status_unknown)
}

#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
pub(crate) struct OrderPath {
    /// The order's `orderId`, or `client:` followed by its `clientOrderId`.
    id: String,
}

/// Returns an order of today, or of an earlier day if this server has history.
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

/// Cancels an order's remaining quantity. Idempotent.
#[utoipa::path(delete, path = "/v1/order/{id}", tag = "trading",
    params(OrderPath), security(("key" = []), ("session" = [])), responses(
    (status = 200, body = Order),
    (status = 404, body = Problem),
    (status = 409, description = "Not open, or locked in until its auction.", body = Problem),
    (status = 503, body = Problem),
    (status = 504, body = Problem),
))]
pub(crate) async fn cancel(
    State(app): State<Arc<App>>,
    Trader(account): Trader,
    PathParams(OrderPath { id }): PathParams<OrderPath>,
) -> Result<Json<Order>, ApiError> {
    let order_entry = app.order_entry()?;
    let request = {
        let state = app.market.read();
        let order = find(&state, account, &id)?;
        if order.end.is_some() {
            return canceled(&state, order);
        }
        check_port(&state, order)?;
        OrderRequest::Cancel { order: order.reference, number: order.number.0 }
    };
    let reply = order_entry.submit(request).await?;
    if let Answer::TooLate { .. } = reply.answer {
        let message =
            "too late to cancel: the auction may fill the order, and cancels any remainder";
        return Err(ApiError::new(StatusCode::CONFLICT, "ORDER_FINAL", message));
    }
    let state = app.market.read();
    canceled(&state, find(&state, account, &id)?)
}

/// The response to canceling a closed order: an error if it was filled or replaced.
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

/// The exchange allows only the port (login) that entered an order to change it.
fn check_port(state: &MarketState, order: &ledger::Order) -> Result<(), ApiError> {
    let is_own = state.ledger.is_own_port(order.port) && order.channel == 0;
    let message = "the order was entered through another port, and can be changed only there";
    let foreign = || ApiError::new(StatusCode::CONFLICT, "ORDER_OF_ANOTHER_PORT", message);
    is_own.then_some(()).ok_or_else(foreign)
}

/// Replaces an order's price and quantity (cancel/replace). The order gets a new `orderId` and
/// loses its time priority.
#[utoipa::path(put, path = "/v1/order/{id}", tag = "trading", request_body = Terms,
    params(OrderPath), security(("key" = []), ("session" = [])), responses(
    (status = 200, body = Placed),
    (status = 404, body = Problem),
    (status = 409, body = Problem),
    (status = 422, body = Problem,
        description = "The replace was rejected. With ORDER_CANCELED the order is gone too."),
    (status = 503, body = Problem),
    (status = 504, body = Problem),
))]
pub(crate) async fn replace(
    State(app): State<Arc<App>>,
    Trader(account): Trader,
    PathParams(OrderPath { id }): PathParams<OrderPath>,
    Body(terms): Body<Terms>,
) -> Result<Json<Placed>, ApiError> {
    let order_entry = app.order_entry()?;
    let client_order_id = client_id(terms.client_order_id.as_deref())?;
    let request = {
        let state = app.market.read();
        let order = find(&state, account, &id)?;
        let instrument = state.view().instrument(order.instrument).ok_or_else(status_unknown)?;
        let (quantity, price) = (quantity(&terms.quantity)?, price(&terms.price, instrument)?);
        if order.end.is_some() {
            return Err(not_open(order));
        }
        check_port(&state, order)?;
        check_terms(order, instrument, quantity, price)?;
        let by = Replace::new(order.number, UserRefNum::NONE, quantity, price);
        let by = Replace { time_in_force: order.time_in_force, cl_ord_id: ClOrdId::BLANK, ..by };
        let options = Options { client_order_id, ..Options::default() };
        OrderRequest::Replace { order: order.reference, message: by, options }
    };
    let reply = order_entry.submit(request).await?;
    if is_duplicate_id(&reply) {
        let message = "clientOrderId is used by another order of today; this order is unchanged";
        return Err(ApiError::new(StatusCode::CONFLICT, "DUPLICATE_CLIENT_ORDER_ID", message));
    }
    if let Answer::Closed { .. } = reply.answer {
        let state = app.market.read();
        let order = find(&state, account, &id)?;
        if order.end == Some(Status::Filled) {
            return Err(not_open(order));
        }
        let message = "the exchange rejected the replace and canceled the order";
        return Err(ApiError::new(StatusCode::UNPROCESSABLE_ENTITY, "ORDER_CANCELED", message));
    }
    placed(&app, reply).map(Json)
}

/// Validates a replace in advance, because the exchange cancels the order if a replace is invalid.
fn check_terms(
    order: &ledger::Order,
    instrument: &Instrument,
    quantity: Quantity,
    price: Price,
) -> Result<(), ApiError> {
    let defined = &instrument.defined.event;
    if !quantity.0.is_multiple_of(defined.lot_size.max(1)) || quantity.0 <= order.executed {
        let message = "quantity must be a multiple of the lot size and above the executed quantity";
        return Err(ApiError::invalid("INVALID_QUANTITY", message));
    }
    if !price.0.is_multiple_of(defined.tick_size.max(1)) {
        let message =
            format!("price must be a multiple of the tick size {}", decimal_tick(instrument));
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
    /// Only open orders.
    #[serde(default)]
    #[param(required = false)]
    open: bool,
    /// Earliest entry time, inclusive, in Unix milliseconds.
    #[serde(default, deserialize_with = "int63", rename = "startTime")]
    start_time: Option<u64>,
    /// Latest entry time, exclusive.
    #[serde(default, deserialize_with = "int63", rename = "endTime")]
    end_time: Option<u64>,
    /// Page size: 1 to 1000, default 100.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<u16>,
    /// The `next` of the previous page.
    #[param(example = "4711")]
    #[serde(default, deserialize_with = "int63")]
    after: Option<u64>,
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Orders {
    orders: Vec<Order>,
    /// If not null, there are more results: pass it as `after` to get the next page.
    next: Option<String>,
}

/// Lists the account's orders, oldest first. Earlier days are included if `startTime` or `endTime`
/// is before today, which needs a server with history.
#[utoipa::path(get, path = "/v1/orders", tag = "trading", params(OrdersQuery),
    security(("key" = []), ("session" = [])), responses(
    (status = 200, body = Orders),
    (status = 404, body = Problem),
))]
pub(crate) async fn list(
    State(app): State<Arc<App>>,
    Owner(account): Owner,
    Params(query): Params<OrdersQuery>,
) -> Result<Json<Orders>, ApiError> {
    let limit = limit(query.limit, DEFAULT_LIMIT)?;
    let symbol = query.symbol.as_deref();
    let instrument = symbol.map(|symbol| app.market.read().find(symbol).map(Instrument::id));
    let instrument = instrument.transpose()?;
    let times =
        query.start_time.map_or(Nanos::ZERO, nanos)..query.end_time.map_or(Nanos::MAX, nanos);
    let page = PageQuery {
        account,
        instrument,
        order: None,
        // Orders of earlier days are never open.
        start: query.start_time.filter(|_| !query.open),
        end: query.end_time.filter(|_| !query.open),
        after: query.after.unwrap_or(0),
        limit,
    };
    let earlier = page
        .fetch_history(&app.market, app.history.as_ref(), RowKind::Orders, views::past_order)
        .await?;
    let state = app.market.read();
    let entered = state.ledger.account(account).map(|account| &account.orders[..]);
    let entered = entered.unwrap_or_default();
    let first = entered.partition_point(|order| order.0 <= query.after.unwrap_or(0));
    let orders = entered[first..].iter().filter_map(|order| state.ledger.order(*order));
    let orders = orders
        .filter(|order| instrument.is_none_or(|wanted| order.instrument == wanted))
        .filter(|order| !query.open || order.end.is_none())
        .filter(|order| times.contains(&order.time))
        .filter_map(|order| Some((order.reference.0, views::order(&state, order)?)));
    let (orders, next) = earlier.append_today(&state, orders, limit)?;
    Ok(Json(Orders { orders, next }))
}
