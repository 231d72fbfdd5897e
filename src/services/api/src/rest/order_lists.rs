//! Endpoints for many orders of an account: list them, and cancel all.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use futures_util::future::join_all;
use rialto_broker::ledger::Status;
use rialto_market_data::views::Instrument;
use rialto_protocol::types::{InstrumentId, OrderRef, Symbol};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::orders::{check_port, has_order_in_doubt};
use crate::admission::{Owner, Trader};
use crate::app::App;
use crate::databases::history::{PageQuery, RowKind};
use crate::market::State as MarketState;
use crate::market::pending::Meant;
use crate::order_entry::{OrderEntry, OrderRequest};
use crate::views::{self, Order};
use crate::wire::error::{ApiError, Problem};
use crate::wire::params::{Params, int63, limit};

/// Default page size.
const DEFAULT_LIMIT: u16 = 100;
/// The cancels of one cancel-all that are under way together. They share the queue of all requests.
const CANCELS_MAX: usize = 256;
/// How often a cancel-all follows orders that are replaced while it runs.
const ROUNDS_MAX: usize = 4;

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
    app.market.check_live()?;
    if has_order_in_doubt(&app, account) {
        let term = app.market.read().term();
        app.read_barrier(term).await?;
    }
    let instrument = instrument(&app, query.symbol.as_deref())?;
    let page = PageQuery {
        account,
        instrument,
        order: None,
        // Open orders of earlier days are in the ledger.
        start: query.start_time.filter(|_| !query.open),
        end: query.end_time.filter(|_| !query.open),
        after: query.after.unwrap_or(0),
        limit,
    };
    let earlier = page
        .fetch_history(&app.market, app.history.as_ref(), RowKind::Orders, views::past_order)
        .await?;
    let state = app.market.read();
    let page = PageQuery { start: query.start_time, end: query.end_time, ..page };
    let orders = state.ledger.select_orders(&page.of_today(), query.open);
    let orders =
        orders.iter().filter_map(|order| Some((order.reference.0, views::order(&state, order)?)));
    let (orders, next) = earlier.append_today(&state, orders, limit)?;
    Ok(Json(Orders { orders, next }))
}

fn instrument(app: &App, symbol: Option<&str>) -> Result<Option<InstrumentId>, ApiError> {
    symbol.map(|symbol| app.market.read().find(symbol).map(Instrument::id)).transpose()
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct CancelAllQuery {
    /// Only orders of this instrument.
    #[param(min_length = 1, max_length = 8)]
    symbol: Option<String>,
}

#[derive(Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Canceled {
    /// The `orderId` of each order that is now canceled.
    canceled: Vec<String>,
    /// The `orderId` of each order that stays open: it is locked in until its auction, belongs to
    /// another port, or was replaced again and again meanwhile.
    open: Vec<String>,
}

/// Cancels all orders of the account that are open now, and their replacements. Idempotent.
#[utoipa::path(delete, path = "/v1/orders", tag = "trading", params(CancelAllQuery),
    security(("key" = []), ("session" = [])), responses(
    (status = 200, body = Canceled),
    (status = 404, description = "No such symbol.", body = Problem),
    (status = 504, description = "Orders may still be open; send it again.", body = Problem),
))]
pub(crate) async fn cancel_all(
    State(app): State<Arc<App>>,
    Trader(account, term): Trader,
    Params(query): Params<CancelAllQuery>,
) -> Result<Json<Canceled>, ApiError> {
    let order_entry = &app.order_entry(term)?;
    let instrument = instrument(&app, query.symbol.as_deref())?;
    let (version, is_live) = (app.market.day_start.version(), app.market.is_live());
    let mut needs_barrier = has_order_in_doubt(&app, account);
    let open_orders = || -> Vec<_> {
        let state = app.market.read();
        let open = state.ledger.open_orders(account);
        let open = open.filter(|order| instrument.is_none_or(|wanted| order.instrument == wanted));
        open.map(|order| order.reference).collect()
    };
    let unread = Meant::All(query.symbol.as_deref().and_then(Symbol::new));
    // Without a session that is up, only the orders of the ledger can be canceled.
    let cancel_unread = async || drop(order_entry.cancel_unread(account, unread).await);
    if !is_live {
        cancel_unread().await;
    }
    let mut orders = open_orders();
    // OUCH's Mass Cancel cannot select an account, so each order gets a cancel of its own.
    if !is_live {
        return Err(cancel_unconfirmed(&app, order_entry, &orders).await);
    }
    // In a cluster only an answer shows that this host still leads.
    needs_barrier |= app.relay.is_some() && cancels(&app.market.read(), &orders).is_empty();
    let (mut outcome, mut has_sent) = (Canceled::default(), false);
    for _ in 0..ROUNDS_MAX {
        let mut replacements = Vec::new();
        for chunk in orders.chunks(CANCELS_MAX) {
            let cancels = cancels(&app.market.read(), chunk);
            let replies = join_all(cancels.into_iter().map(|job| order_entry.submit(job))).await;
            let is_unsent = |error: &ApiError| error.status == StatusCode::SERVICE_UNAVAILABLE;
            has_sent |= replies.iter().any(|reply| !reply.as_ref().is_err_and(is_unsent));
            if let Some(error) = replies.into_iter().find_map(Result::err) {
                if has_sent {
                    // The log may have stalled meanwhile.
                    cancel_unread().await;
                    cancel_unconfirmed(&app, order_entry, &orders).await;
                }
                return Err(if has_sent { incomplete() } else { error });
            }
            let state = app.market.read();
            for &order in chunk {
                let last = state.ledger.find_last(order).ok_or_else(incomplete)?;
                match last.end {
                    Some(Status::Canceled | Status::Expired) => {
                        outcome.canceled.push(last.reference.to_string());
                    }
                    Some(_) => {}
                    None if last.reference == order => outcome.open.push(order.to_string()),
                    None => replacements.push(last.reference),
                }
            }
        }
        orders = replacements;
        // Only now, so that the cancels of the known orders do not wait.
        if std::mem::take(&mut needs_barrier) {
            app.read_barrier(term).await.map_err(|_| incomplete())?;
            outcome.open.clear();
            orders = open_orders();
        }
    }
    outcome.open.extend(orders.iter().map(OrderRef::to_string));
    (version == app.market.day_start.version()).then_some(Json(outcome)).ok_or_else(incomplete)
}

/// Sends the cancels of all `orders` without waiting for the log. The result is an error in any
/// case, because a view that is out of date may lack orders.
async fn cancel_unconfirmed(app: &App, order_entry: &OrderEntry, orders: &[OrderRef]) -> ApiError {
    let mut has_sent = false;
    for chunk in orders.chunks(CANCELS_MAX) {
        let cancels = cancels(&app.market.read(), chunk);
        let sent = join_all(cancels.into_iter().map(|job| order_entry.send(job))).await;
        has_sent |= sent.iter().any(Result::is_ok);
        if let Some(error) = sent.into_iter().find_map(Result::err) {
            return if has_sent { incomplete() } else { error };
        }
    }
    incomplete()
}

/// The cancels of those `orders` that are open and this server's to cancel.
fn cancels(state: &MarketState, orders: &[OrderRef]) -> Vec<OrderRequest> {
    let orders = orders.iter().filter_map(|order| state.ledger.order(*order));
    let own = orders.filter(|order| order.end.is_none() && check_port(state, order).is_ok());
    own.map(|order| OrderRequest::Cancel { order: order.reference }).collect()
}

fn incomplete() -> ApiError {
    let message = "not all cancels are confirmed, and orders may be open; send the request again";
    ApiError::new(StatusCode::GATEWAY_TIMEOUT, "ORDER_STATUS_UNKNOWN", message)
}
