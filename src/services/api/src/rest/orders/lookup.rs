//! Finds the order that a request's path names, and makes sure that "not found" is true.

use axum::http::StatusCode;
use rialto_broker::ledger::Order;
use rialto_protocol::types::{AccountId, ClientOrderId, OrderRef};
use serde::Deserialize;
use utoipa::IntoParams;

use crate::app::App;
use crate::market::State;
use crate::market::pending::PendingRequest;
use crate::wire::error::ApiError;
use crate::wire::number::parse;

#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
pub(crate) struct OrderPath {
    /// The order's `orderId`, or `client:` followed by its `clientOrderId`.
    id: String,
}

/// An order of an account, as a client names it.
#[derive(Clone, Copy, Debug)]
pub(super) struct NamedOrder {
    pub(super) account: AccountId,
    pub(super) name: Name,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Name {
    OrderId(OrderRef),
    ClientOrderId(ClientOrderId),
    /// No order can have this name.
    Invalid,
}

impl NamedOrder {
    pub(super) fn new(account: AccountId, path: &OrderPath) -> Self {
        let name = match path.id.strip_prefix("client:") {
            Some(id) => ClientOrderId::new(id).map(Name::ClientOrderId),
            None => parse(&path.id, 0).map(OrderRef).map(Name::OrderId),
        };
        Self { account, name: name.unwrap_or(Name::Invalid) }
    }

    /// The order, if the account has it today.
    pub(super) fn find(&self, state: &State) -> Option<Order> {
        let order = match self.name {
            Name::OrderId(reference) => state.ledger.find(reference)?.order,
            Name::ClientOrderId(id) => state.ledger.find_by_id(self.account.0, id)?,
            Name::Invalid => return None,
        };
        (order.account == self.account).then_some(order)
    }

    /// The carried order that has replaced this one in an earlier session.
    pub(super) fn heir(&self, state: &State) -> Option<Order> {
        let heir = match self.name {
            Name::OrderId(reference) => state.ledger.heir(reference)?,
            Name::ClientOrderId(id) => state.ledger.heir_by_id(self.account.0, id)?,
            Name::Invalid => return None,
        };
        (heir.account == self.account).then_some(heir)
    }

    /// If the ledger lacks the order, waits until it is certain that the order is not on its way.
    /// It may be if a request has timed out, or if this host has lost the lead unnoticed.
    pub(super) async fn confirm_absence(&self, app: &App) -> Result<(), ApiError> {
        let term = {
            let state = app.market.read();
            if self.find(&state).is_some() {
                return Ok(());
            }
            state.term()
        };
        if app.relay.is_some() || has_order_in_doubt(app, self.account) {
            app.read_barrier(term).await?;
        }
        Ok(())
    }
}

/// Whether an order or a replace of the account has timed out, and may still be accepted.
pub(super) fn has_order_in_doubt(app: &App, account: AccountId) -> bool {
    let requests = app.market.pending().in_doubt();
    let state = app.market.read();
    let owner = |request| match request {
        PendingRequest::Enter { account, .. } => Some(account),
        PendingRequest::Replace { order, .. } => Some(state.ledger.order(order)?.account),
        PendingRequest::Cancel { .. } | PendingRequest::Barrier => None,
    };
    !state.is_day_over() && requests.into_iter().any(|request| owner(request) == Some(account))
}

pub(super) fn not_found() -> ApiError {
    ApiError::new(StatusCode::NOT_FOUND, "ORDER_NOT_FOUND", "the account has no such order today")
}
