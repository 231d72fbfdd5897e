//! `DELETE /v1/orders`: cancels all orders of an account.
//!
//! OUCH's Mass Cancel cannot select an account, so each order gets a cancel of its own.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use futures_util::future::join_all;
use rialto_broker::ledger::Status;
use rialto_protocol::types::{AccountId, InstrumentId, OrderRef, Symbol};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::is_own;
use super::list::instrument;
use super::lookup::has_order_in_doubt;
use crate::admission::Trader;
use crate::app::App;
use crate::market::pending::InFlightFilter;
use crate::order_entry::{OrderEntry, OrderRequest};
use crate::wire::error::{ApiError, Problem};
use crate::wire::params::Params;

/// The cancels of one cancel-all that are under way together. They share the queue of all requests.
const CANCELS_MAX: usize = 256;
/// How often a cancel-all follows orders that are replaced while it runs.
const ROUNDS_MAX: usize = 4;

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
    Trader { account, term }: Trader,
    Params(query): Params<CancelAllQuery>,
) -> Result<Json<Canceled>, ApiError> {
    let mut sweep = Sweep {
        app: &app,
        order_entry: app.order_entry(term)?,
        account,
        instrument: instrument(&app, query.symbol.as_deref())?,
        symbol: query.symbol.as_deref().and_then(Symbol::new),
        has_sent: false,
        outcome: Canceled::default(),
    };
    let day_version = app.market.day_start.version();
    if !app.market.is_live() {
        sweep.cancel_in_flight().await;
        return Err(sweep.cancel_unconfirmed(&sweep.open_orders()).await);
    }
    // The ledger may lack an order whose request has timed out. In a cluster it may also lack the
    // orders of a new leader, unless the answer to a cancel shows that this host still leads.
    let is_in_doubt = has_order_in_doubt(&app, account);
    let mut orders = sweep.open_orders();
    let needs_barrier = is_in_doubt || (app.relay.is_some() && sweep.cancels(&orders).is_empty());
    for round in 0..ROUNDS_MAX {
        orders = sweep.cancel(&orders).await?;
        // The barrier follows the first round, so that the cancels of known orders do not wait.
        if round == 0 && needs_barrier {
            app.read_barrier(term).await.map_err(|_| incomplete())?;
            sweep.outcome.open.clear();
            orders = sweep.open_orders();
        }
    }
    if day_version != app.market.day_start.version() {
        return Err(incomplete());
    }
    sweep.outcome.open.extend(orders.iter().map(OrderRef::to_string));
    Ok(Json(sweep.outcome))
}

/// A cancel-all that is under way.
struct Sweep<'a> {
    app: &'a App,
    order_entry: OrderEntry<'a>,
    account: AccountId,
    /// Only orders of this instrument, which has this symbol.
    instrument: Option<InstrumentId>,
    symbol: Option<Symbol>,
    /// Whether any cancel may have reached the exchange. From then on no error may say that the
    /// request was not executed.
    has_sent: bool,
    outcome: Canceled,
}

impl Sweep<'_> {
    /// Cancels these orders and waits for the answers. Returns the replacements of those that were
    /// replaced first.
    async fn cancel(&mut self, orders: &[OrderRef]) -> Result<Vec<OrderRef>, ApiError> {
        let mut replacements = Vec::new();
        for chunk in orders.chunks(CANCELS_MAX) {
            if let Err(error) = self.submit(chunk).await {
                if !self.has_sent {
                    return Err(error);
                }
                // The log may have stalled meanwhile, so the rest is sent without waiting for it.
                self.cancel_in_flight().await;
                self.cancel_unconfirmed(orders).await;
                return Err(incomplete());
            }
            let state = self.app.market.read();
            for &order in chunk {
                let last = state.ledger.find_last(order).ok_or_else(incomplete)?;
                match last.end {
                    Some(Status::Canceled | Status::Expired) => {
                        self.outcome.canceled.push(last.reference.to_string());
                    }
                    Some(_filled) => {}
                    None if last.reference == order => self.outcome.open.push(order.to_string()),
                    None => replacements.push(last.reference),
                }
            }
        }
        Ok(replacements)
    }

    /// Sends the cancels of these orders together, and waits for all answers.
    async fn submit(&mut self, orders: &[OrderRef]) -> Result<(), ApiError> {
        let cancels = self.cancels(orders).into_iter();
        let replies = join_all(cancels.map(|cancel| self.order_entry.submit(cancel))).await;
        let is_unsent = |error: &ApiError| error.status == StatusCode::SERVICE_UNAVAILABLE;
        self.has_sent |= replies.iter().any(|reply| !reply.as_ref().is_err_and(is_unsent));
        replies.into_iter().find_map(Result::err).map_or(Ok(()), Err)
    }

    /// Sends the cancels of these orders without waiting for the log. The result is an error in any
    /// case, because a ledger that is out of date may lack orders.
    async fn cancel_unconfirmed(&self, orders: &[OrderRef]) -> ApiError {
        let mut has_sent = false;
        for chunk in orders.chunks(CANCELS_MAX) {
            let cancels = self.cancels(chunk).into_iter();
            let receipts = join_all(cancels.map(|cancel| self.order_entry.send(cancel))).await;
            has_sent |= receipts.iter().any(Result::is_ok);
            if let Some(error) = receipts.into_iter().find_map(Result::err) {
                return if has_sent { incomplete() } else { error };
            }
        }
        incomplete()
    }

    /// Cancels the orders that are not in the ledger yet. This fails without an OUCH session that
    /// is ready, but the orders in the ledger can be canceled even then.
    async fn cancel_in_flight(&self) {
        let filter = InFlightFilter::All(self.symbol);
        let _unavailable = self.order_entry.cancel_in_flight(self.account, filter).await;
    }

    fn open_orders(&self) -> Vec<OrderRef> {
        let state = self.app.market.read();
        let open = state.ledger.open_orders(self.account);
        let open = open.filter(|order| self.instrument.is_none_or(|id| order.instrument == id));
        open.map(|order| order.reference).collect()
    }

    /// The cancels of those `orders` that are open and this server's to cancel.
    fn cancels(&self, orders: &[OrderRef]) -> Vec<OrderRequest> {
        let state = self.app.market.read();
        let orders = orders.iter().filter_map(|order| state.ledger.order(*order));
        let own = orders.filter(|order| order.is_open() && is_own(&state, order));
        own.map(|order| OrderRequest::Cancel { order: order.reference }).collect()
    }
}

fn incomplete() -> ApiError {
    let message = "not all cancels are confirmed, and orders may be open; send the request again";
    ApiError::new(StatusCode::GATEWAY_TIMEOUT, "ORDER_STATUS_UNKNOWN", message)
}
