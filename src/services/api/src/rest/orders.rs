//! Endpoints for one order: enter, replace, cancel and query.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::header::LOCATION;
use axum::http::{HeaderName, StatusCode};
use rialto_broker::ledger::{self, Details, Selection, Status};
use rialto_protocol::types::{AccountId, CancelReason, ClientOrderId, OrderRef, RejectReason};
use rialto_runtime::agent::real_time;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::terms::{NewOrder, Terms, refusal};
use crate::admission::{Owner, Trader};
use crate::app::App;
use crate::databases::history;
use crate::market::State as MarketState;
use crate::market::fair_shares::Claim;
use crate::market::pending::{Meant, Outcome, Request};
use crate::order_entry::{OrderRequest, Reply, unavailable};
use crate::views::{self, Execution, Order};
use crate::wire::error::{ApiError, Problem};
use crate::wire::number::parse;
use crate::wire::params::{Body, PathParams};
use crate::wire::rejects::rejected;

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
    Trader(account, term): Trader,
    Body(order): Body<NewOrder>,
) -> Result<(StatusCode, [(HeaderName, String); 1], Json<Placed>), ApiError> {
    let order_entry = app.order_entry(term)?;
    let (terms, message, options, least) = {
        let state = app.market.live()?;
        let instrument = state.find(&order.symbol)?;
        let (terms, id) = order.terms(instrument)?;
        let made = terms.enter(state.ledger.rules(), real_time());
        let (message, mut options) =
            made.map_err(|why| refusal(why, terms.price, instrument, &state))?;
        (options.account, options.client_order_id) = (account, id);
        let lot = instrument.defined.event.lot_size;
        (terms, message, options, state.ledger.rules().display_min(terms.quantity, lot))
    };
    let duplicate = || {
        let id = (account, options.client_order_id);
        find_duplicate(&app.market.read(), id, |(order, details)| {
            terms.have_made(order, details, least)
        })
    };
    let (status, placed) = if let Some(placed) = duplicate()? {
        (StatusCode::OK, placed)
    } else {
        let _under_way = {
            let state = app.market.read();
            let open = state.ledger.account(account).map(ledger::Account::open_count);
            let open = open.filter(|_| terms.may_stay_open());
            let has_client_id = !options.client_order_id.is_none();
            app.claim(&state, Claim { account, symbol: message.symbol, open, has_client_id })?
        };
        match order_entry.submit(OrderRequest::Enter(message, options, terms.conditions)).await? {
            // A concurrent duplicate of this request won the race.
            reply if is_duplicate_id(&reply) => {
                (StatusCode::OK, duplicate()?.ok_or_else(status_unknown)?)
            }
            reply => (StatusCode::CREATED, placed(&app.market.read(), reply)?),
        }
    };
    let location = format!("/v1/order/{}", placed.order.order_id);
    Ok((status, [(LOCATION, location)], Json(placed)))
}

/// Whether the exchange rejected an order for a duplicate `clientOrderId`.
fn is_duplicate_id(reply: &Reply) -> bool {
    reply.outcome == Outcome::Rejected(RejectReason::ClientOrderIdUsed.code())
}

/// Idempotency check: returns the existing order with this id, or a conflict if its terms differ.
fn find_duplicate(
    state: &MarketState,
    (account, id): (AccountId, ClientOrderId),
    is_same: impl Fn((&ledger::Order, &Details)) -> bool,
) -> Result<Option<Placed>, ApiError> {
    let Some(existing) = state.ledger.find_by_id(account.0, id) else { return Ok(None) };
    if !is_same((&existing, &known(state, existing.reference)?.1)) {
        let message =
            "clientOrderId is used by another order of today; see GET /v1/order/client:ID";
        return Err(ApiError::new(StatusCode::CONFLICT, "DUPLICATE_CLIENT_ORDER_ID", message));
    }
    with_fills(state, &existing, 0).map(Some)
}

/// The response for the exchange's answer: the accepted order, or its reject.
fn placed(state: &MarketState, Reply { outcome, latency }: Reply) -> Result<Placed, ApiError> {
    let reference = match outcome {
        Outcome::Accepted(order) => order,
        Outcome::Rejected(reason) => return Err(rejected(reason)),
        Outcome::Closed | Outcome::Ignored | Outcome::Unknown => return Err(status_unknown()),
    };
    let exchange_ns = u64::try_from(latency.as_nanos()).unwrap_or(u64::MAX);
    with_fills(state, &known(state, reference)?.0, exchange_ns)
}

/// An order with its executions.
fn with_fills(
    state: &MarketState,
    existing: &ledger::Order,
    exchange_ns: u64,
) -> Result<Placed, ApiError> {
    let order = views::order(state, existing).ok_or_else(status_unknown)?;
    let own = Selection { order: Some(existing.reference), ..Selection::all(existing.account) };
    let fills = if existing.executed > 0 { state.ledger.select_fills(&own) } else { Vec::new() };
    let fills = fills.iter().filter_map(|fill| views::execution(state, fill)).collect();
    Ok(Placed { order, fills, exchange_ns })
}

fn status_unknown() -> ApiError {
    let message = "a trading day ended or began during the request; check the order's status";
    ApiError::new(StatusCode::GATEWAY_TIMEOUT, "ORDER_STATUS_UNKNOWN", message)
}

/// An order that the request has already seen in the ledger.
fn known(state: &MarketState, order: OrderRef) -> Result<(ledger::Order, Details), ApiError> {
    state.ledger.find(order).ok_or_else(status_unknown)
}

/// Finds one of the account's orders by `orderId` or `client:` id.
fn find(state: &MarketState, account: AccountId, id: &str) -> Result<ledger::Order, ApiError> {
    let order = match id.strip_prefix("client:") {
        Some(id) => ClientOrderId::new(id).and_then(|id| state.ledger.find_by_id(account.0, id)),
        None => parse(id, 0).and_then(|reference| Some(state.ledger.find(OrderRef(reference))?.0)),
    };
    order.filter(|order| order.account == account).ok_or_else(|| {
        let message = "the account has no such order today";
        ApiError::new(StatusCode::NOT_FOUND, "ORDER_NOT_FOUND", message)
    })
}

/// "Not found" would tell a client that an order is gone whose successor has been carried.
fn replaced_earlier(state: &MarketState, account: AccountId, id: &str) -> Option<ApiError> {
    let heir = match id.strip_prefix("client:") {
        Some(id) => state.ledger.heir_by_id(account.0, ClientOrderId::new(id)?),
        None => state.ledger.heir(OrderRef(parse(id, 0)?)),
    };
    let heir = heir.filter(|order| order.account == account)?;
    Some(not_open(&ledger::Order {
        end: Some(Status::Replaced),
        successor: heir.reference,
        ..heir
    }))
}

/// Makes sure that an order which the state lacks does not exist.
async fn confirm_absence(app: &App, account: AccountId, id: &str) -> Result<(), ApiError> {
    let (is_absent, term) = {
        let state = app.market.read();
        (find(&state, account, id).is_err(), state.term())
    };
    if is_absent && (app.relay.is_some() || has_order_in_doubt(app, account)) {
        app.read_barrier(term).await?;
    }
    Ok(())
}

/// Whether an order of the account has timed out, and may still be accepted.
pub(super) fn has_order_in_doubt(app: &App, account: AccountId) -> bool {
    let requests = app.market.pending().in_doubt();
    let state = app.market.read();
    let owner = |request| match request {
        Request::Enter { account, .. } => Some(account),
        Request::Replace { order, .. } => state.ledger.order(order).map(|order| order.account),
        Request::Cancel { .. } | Request::Read => None,
    };
    !state.is_day_over() && requests.into_iter().any(|request| owner(request) == Some(account))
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
    let is_absent = find(&*app.market.live()?, account, &id).is_err();
    if let Some(number) = parse(&id, 0).filter(|_| is_absent)
        && let Some(order) =
            history::order(&app.market, app.history.as_ref(), account, number, views::past_order)
                .await?
    {
        return Ok(Json(order));
    }
    confirm_absence(&app, account, &id).await?;
    let state = app.market.live()?;
    view(&state, &find(&state, account, &id)?)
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
    Trader(account, term): Trader,
    PathParams(OrderPath { id }): PathParams<OrderPath>,
) -> Result<Json<Order>, ApiError> {
    let order_entry = app.order_entry(term)?;
    let is_absent = || find(&app.market.read(), account, &id).is_err();
    if let Some(named) = id.strip_prefix("client:").and_then(ClientOrderId::new)
        && !app.market.is_live()
        && is_absent()
        && order_entry.cancel_unread(account, Meant::WithId(named)).await?
        && is_absent()
    {
        order_entry.submit(OrderRequest::Read).await?;
    }
    confirm_absence(&app, account, &id).await?;
    let order = {
        // A cancel lowers risk, so it is sent even if the view is out of date. Such a view is still
        // right about an order that has ended, but not about one that it lacks.
        let state = app.market.read();
        let order = find(&state, account, &id).or_else(|error| {
            app.market.check_live()?;
            Err(replaced_earlier(&state, account, &id).unwrap_or(error))
        })?;
        if order.end.is_some() {
            return canceled(&state, &order);
        }
        check_port(&state, &order)?;
        order.reference
    };
    // While the log is stalled, the owner cannot learn the id of an order's replacement. So this
    // cancel also applies to a replacement.
    let has_replacement = !app.market.is_live()
        && order_entry.cancel_unread(account, Meant::Replacing(order)).await?;
    order_entry.submit(OrderRequest::Cancel { order }).await?;
    if has_replacement {
        order_entry.submit(OrderRequest::Read).await?;
        let state = app.market.read();
        return canceled(&state, &state.ledger.find_last(order).ok_or_else(status_unknown)?);
    }
    let state = app.market.read();
    canceled(&state, &known(&state, order)?.0)
}

/// The response to a cancel that the exchange has dealt with, from the state of its order.
fn canceled(state: &MarketState, order: &ledger::Order) -> Result<Json<Order>, ApiError> {
    match order.end {
        Some(Status::Canceled | Status::Expired) => view(state, order),
        Some(_) => Err(not_open(order)),
        None => {
            let message =
                "too late to cancel: the auction may fill the order, and cancels any remainder";
            Err(ApiError::new(StatusCode::CONFLICT, "ORDER_FINAL", message))
        }
    }
}

fn not_open(order: &ledger::Order) -> ApiError {
    let message = match order.status() {
        Status::Replaced => {
            format!("the order is not open: it is REPLACED by order {}", order.successor)
        }
        status => format!("the order is not open: it is {}", status.name()),
    };
    ApiError::new(StatusCode::CONFLICT, "ORDER_NOT_OPEN", message)
}

/// The exchange allows only the port (login) that entered an order to change it.
pub(super) fn check_port(state: &MarketState, order: &ledger::Order) -> Result<(), ApiError> {
    let is_own = state.ledger.is_own_port(order.port) && order.channel == 0;
    let message = "the order was entered through another port, and can be changed only there";
    let foreign = || ApiError::new(StatusCode::CONFLICT, "ORDER_OF_ANOTHER_PORT", message);
    is_own.then_some(()).ok_or_else(foreign)
}

/// Replaces an order's price and quantity (cancel/replace), and keeps its other terms. The order
/// gets a new `orderId` and loses its time priority, unless it only gets smaller.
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
    Trader(account, term): Trader,
    PathParams(OrderPath { id }): PathParams<OrderPath>,
    Body(terms): Body<Terms>,
) -> Result<Json<Placed>, ApiError> {
    let order_entry = app.order_entry(term)?;
    app.market.check_live()?;
    confirm_absence(&app, account, &id).await?;
    let (order, amendment) = {
        let state = app.market.live()?;
        let order = find(&state, account, &id)?;
        let instrument = state.view().instrument(order.instrument).ok_or_else(status_unknown)?;
        (order.reference, terms.parse(&order, instrument)?)
    };
    // The answer if the replace has become impossible: an equal request may have made it.
    let settled = |state: &MarketState| {
        let (original, _) = &known(state, order)?;
        let id = (account, amendment.client_order_id);
        match find_duplicate(state, id, |existing| amendment.has_made(existing, original))? {
            None if original.end.is_some() => Err(not_open(original)),
            made => Ok(made.map(Json)),
        }
    };
    let request = {
        let state = app.market.read();
        if let Some(made) = settled(&state)? {
            return Ok(made);
        }
        let (original, details) = &known(&state, order)?;
        check_port(&state, original)?;
        let instrument = state.view().instrument(original.instrument);
        let instrument = instrument.ok_or_else(status_unknown)?;
        let replace = amendment.request((original, details), instrument, &state)?;
        let has_client_id = !amendment.client_order_id.is_none();
        let symbol = instrument.symbol();
        app.claim(&state, Claim { account, symbol, open: None, has_client_id })?;
        replace
    };
    let reply = order_entry.submit(request).await?;
    let state = app.market.read();
    match reply.outcome {
        Outcome::Closed if known(&state, order)?.1.cancel_reason == Some(CancelReason::User) => {
            let message = "the exchange rejected the replace and canceled the order";
            Err(ApiError::new(StatusCode::UNPROCESSABLE_ENTITY, "ORDER_CANCELED", message))
        }
        Outcome::Closed | Outcome::Ignored => settled(&state)?.ok_or_else(unavailable),
        _ if is_duplicate_id(&reply) => settled(&state)?.ok_or_else(status_unknown),
        Outcome::Accepted(_) | Outcome::Rejected(_) | Outcome::Unknown => {
            placed(&state, reply).map(Json)
        }
    }
}
