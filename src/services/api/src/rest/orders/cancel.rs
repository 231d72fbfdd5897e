//! `DELETE /v1/order/{id}`: cancels an order.
//!
//! A cancel lowers risk, so it is sent even while the ledger is out of date. Such a ledger is still
//! right about an order that has ended, but it may lack orders and replacements.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use rialto_broker::ledger::{self, Status};

use super::lookup::{Name, NamedOrder, OrderPath, not_found};
use super::{check_port, day_changed, not_open, order_response, replaced_by, reread};
use crate::admission::Trader;
use crate::app::App;
use crate::market::State as MarketState;
use crate::market::pending::InFlightFilter;
use crate::order_entry::{OrderEntry, OrderRequest};
use crate::views::Order;
use crate::wire::error::{ApiError, Problem};
use crate::wire::params::PathParams;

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
    Trader { account, term }: Trader,
    PathParams(path): PathParams<OrderPath>,
) -> Result<Json<Order>, ApiError> {
    let order_entry = app.order_entry(term)?;
    let named = NamedOrder::new(account, &path);
    if !app.market.is_live() {
        cancel_if_in_flight(&app, order_entry, &named).await?;
    }
    named.confirm_absence(&app).await?;
    let order = {
        let state = app.market.read();
        let order = named.find(&state).ok_or_else(|| absent(&app, &state, &named))?;
        if !order.is_open() {
            return respond(&state, &order);
        }
        check_port(&state, &order)?;
        order.reference
    };
    // While the log is stalled, the owner cannot learn the id of an order's replacement. So this
    // cancel also applies to a replacement.
    let has_replacement = !app.market.is_live()
        && order_entry.cancel_in_flight(account, InFlightFilter::Replacing(order)).await?;
    order_entry.submit(OrderRequest::Cancel { order }).await?;
    if has_replacement {
        order_entry.submit(OrderRequest::Barrier).await?;
        let state = app.market.read();
        return respond(&state, &state.ledger.find_last(order).ok_or_else(day_changed)?);
    }
    let state = app.market.read();
    respond(&state, &reread(&state, order)?.order)
}

/// Cancels an order that was sent and is not in the ledger yet, and waits until it is there. Its
/// owner can know such an order only by its client order id.
async fn cancel_if_in_flight(
    app: &App,
    order_entry: OrderEntry<'_>,
    named: &NamedOrder,
) -> Result<(), ApiError> {
    let Name::ClientOrderId(id) = named.name else { return Ok(()) };
    let is_in_ledger = || named.find(&app.market.read()).is_some();
    if is_in_ledger() {
        return Ok(());
    }
    let filter = InFlightFilter::WithId(id);
    let was_in_flight = order_entry.cancel_in_flight(named.account, filter).await?;
    if was_in_flight && !is_in_ledger() {
        order_entry.submit(OrderRequest::Barrier).await?;
    }
    Ok(())
}

/// The error for an order that the ledger lacks.
fn absent(app: &App, state: &MarketState, named: &NamedOrder) -> ApiError {
    if let Err(not_live) = app.market.check_live() {
        return not_live;
    }
    // "Not found" would tell the client that its order is gone, although a replacement is open.
    named.heir(state).map_or_else(not_found, |heir| replaced_by(heir.reference))
}

/// The response to a cancel that the exchange has dealt with, from the state of its order.
fn respond(state: &MarketState, order: &ledger::Order) -> Result<Json<Order>, ApiError> {
    match order.end {
        Some(Status::Canceled | Status::Expired) => order_response(state, order),
        Some(_) => Err(not_open(order)),
        None => {
            let message =
                "too late to cancel: the auction may fill the order, and cancels any remainder";
            Err(ApiError::new(StatusCode::CONFLICT, "ORDER_FINAL", message))
        }
    }
}
