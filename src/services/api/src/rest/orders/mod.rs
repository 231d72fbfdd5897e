//! The endpoints for orders, and the responses and errors that they share.

pub(crate) mod cancel;
pub(crate) mod cancel_all;
pub(crate) mod enter;
pub(crate) mod list;
mod lookup;
pub(crate) mod replace;
pub(crate) mod show;
mod terms;

use axum::Json;
use axum::http::StatusCode;
use rialto_broker::ledger::{self, OrderRecord, Selection, Status};
use rialto_protocol::types::{AccountId, ClientOrderId, OrderRef, RejectReason};
use serde::Serialize;
use utoipa::ToSchema;

use crate::market::State;
use crate::market::pending::Outcome;
use crate::order_entry::Reply;
use crate::views::{self, Execution, Order};
use crate::wire::error::ApiError;
use crate::wire::rejects::rejected;

/// The exchange's answer to an order or a replace whose `clientOrderId` is in use.
const DUPLICATE_ID: Outcome = Outcome::Rejected(RejectReason::ClientOrderIdUsed.code());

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

impl Placed {
    /// The response for the exchange's answer: the accepted order, or its reject.
    fn from_reply(state: &State, reply: Reply) -> Result<Self, ApiError> {
        let reference = match reply.outcome {
            Outcome::Accepted(order) => order,
            Outcome::Rejected(reason) => return Err(rejected(reason)),
            Outcome::Closed | Outcome::Ignored | Outcome::Unknown => return Err(day_changed()),
        };
        let exchange_ns = u64::try_from(reply.latency.as_nanos()).unwrap_or(u64::MAX);
        Self::new(state, &reread(state, reference)?, exchange_ns)
    }

    /// The idempotency check. If the account has an order with this id, returns that order if
    /// `is_same` says that an equal request has made it, and otherwise a conflict.
    fn duplicate(
        state: &State,
        account: AccountId,
        id: ClientOrderId,
        is_same: impl Fn(&OrderRecord) -> bool,
    ) -> Result<Option<Self>, ApiError> {
        let Some(existing) = state.ledger.find_by_id(account.0, id) else { return Ok(None) };
        let existing = reread(state, existing.reference)?;
        if !is_same(&existing) {
            let message =
                "clientOrderId is used by another order of today; see GET /v1/order/client:ID";
            return Err(ApiError::new(StatusCode::CONFLICT, "DUPLICATE_CLIENT_ORDER_ID", message));
        }
        Self::new(state, &existing, 0).map(Some)
    }

    fn new(state: &State, record: &OrderRecord, exchange_ns: u64) -> Result<Self, ApiError> {
        let order = &record.order;
        let mut fills = Vec::new();
        // Most orders have no fills, and the selection may read from the disk.
        if order.executed > 0 {
            let own = Selection { order: Some(order.reference), ..Selection::all(order.account) };
            let own = state.ledger.select_fills(&own);
            fills.extend(own.iter().filter_map(|fill| views::execution(state, fill)));
        }
        let order = views::order(state, order).ok_or_else(day_changed)?;
        Ok(Self { order, fills, exchange_ns })
    }
}

/// Reads an order again that the request has seen in the ledger. Only a new day removes it.
fn reread(state: &State, order: OrderRef) -> Result<OrderRecord, ApiError> {
    state.ledger.find(order).ok_or_else(day_changed)
}

fn order_response(state: &State, order: &ledger::Order) -> Result<Json<Order>, ApiError> {
    views::order(state, order).map(Json).ok_or_else(day_changed)
}

/// The exchange allows only the port (login) and the channel that entered an order to change it.
fn is_own(state: &State, order: &ledger::Order) -> bool {
    state.ledger.is_own_port(order.port) && order.channel == 0
}

fn check_port(state: &State, order: &ledger::Order) -> Result<(), ApiError> {
    if is_own(state, order) {
        return Ok(());
    }
    let message = "the order was entered through another port, and can be changed only there";
    Err(ApiError::new(StatusCode::CONFLICT, "ORDER_OF_ANOTHER_PORT", message))
}

fn day_changed() -> ApiError {
    let message = "a trading day ended or began during the request; check the order's status";
    ApiError::new(StatusCode::GATEWAY_TIMEOUT, "ORDER_STATUS_UNKNOWN", message)
}

fn not_open(order: &ledger::Order) -> ApiError {
    match order.status() {
        Status::Replaced => replaced_by(order.successor),
        status => not_open_as(status.name()),
    }
}

fn replaced_by(successor: OrderRef) -> ApiError {
    not_open_as(&format!("REPLACED by order {successor}"))
}

fn not_open_as(status: &str) -> ApiError {
    let message = format!("the order is not open: it is {status}");
    ApiError::new(StatusCode::CONFLICT, "ORDER_NOT_OPEN", message)
}
