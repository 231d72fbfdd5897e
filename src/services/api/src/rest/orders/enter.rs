//! `POST /v1/order`: enters an order.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use axum::http::header::LOCATION;
use axum::response::{IntoResponse as _, Response};
use rialto_broker::ledger::Account;
use rialto_broker::terms::Terms;
use rialto_protocol::types::AccountId;
use rialto_protocol::wire::ouch::{Enter, Options};
use rialto_runtime::agent::real_time;

use super::terms::{NewOrder, client_id, refusal};
use super::{DUPLICATE_ID, Placed, day_changed};
use crate::admission::Trader;
use crate::app::App;
use crate::market::State as MarketState;
use crate::market::fair_shares::Claim;
use crate::order_entry::OrderRequest;
use crate::wire::error::{ApiError, Problem};
use crate::wire::params::Body;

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
    Trader { account, term }: Trader,
    Body(body): Body<NewOrder>,
) -> Result<Response, ApiError> {
    let order_entry = app.order_entry(term)?;
    let order = ValidOrder::new(&body, account, &*app.market.live()?)?;
    if let Some(existing) = order.duplicate(&app.market.read())? {
        return Ok(respond(StatusCode::OK, existing));
    }
    // The order counts as open until the ledger has it.
    let _reservation = {
        let state = app.market.read();
        app.claim(&state, order.claim(&state))?
    };
    let reply = order_entry.submit(order.request()).await?;
    if reply.outcome == DUPLICATE_ID {
        // A concurrent request with the same id has won the race.
        let existing = order.duplicate(&app.market.read())?.ok_or_else(day_changed)?;
        return Ok(respond(StatusCode::OK, existing));
    }
    let placed = Placed::from_reply(&app.market.read(), reply)?;
    Ok(respond(StatusCode::CREATED, placed))
}

fn respond(status: StatusCode, placed: Placed) -> Response {
    let location = format!("/v1/order/{}", placed.order.order_id);
    (status, [(LOCATION, location)], Json(placed)).into_response()
}

/// A new order that has passed this server's checks, with its OUCH message.
struct ValidOrder {
    terms: Terms,
    message: Enter,
    /// These include the account and the client order id.
    options: Options,
    /// The exchange raises a smaller displayed quantity to this.
    display_min: u32,
}

impl ValidOrder {
    fn new(body: &NewOrder, account: AccountId, state: &MarketState) -> Result<Self, ApiError> {
        let instrument = state.find(&body.symbol)?;
        let terms = body.terms(instrument)?;
        let client_order_id = client_id(body.client_order_id.as_deref())?;
        let rules = state.ledger.rules();
        let (message, options) = terms
            .enter(rules, real_time())
            .map_err(|invalid| refusal(invalid, terms.price, instrument, state))?;
        let self_match = state.limits.self_match_of(terms.conditions);
        Ok(Self {
            terms,
            message,
            options: Options { account, client_order_id, self_match, ..options },
            display_min: rules.display_min(terms.quantity, instrument.defined.event.lot_size),
        })
    }

    /// The order that an equal request has made already.
    fn duplicate(&self, state: &MarketState) -> Result<Option<Placed>, ApiError> {
        Placed::duplicate(state, self.options.account, self.options.client_order_id, |existing| {
            self.terms.matches_existing(&existing.order, &existing.details, self.display_min)
        })
    }

    /// The order's use of its account's fair shares.
    fn claim(&self, state: &MarketState) -> Claim {
        let open_orders = state.ledger.account(self.options.account).map(Account::open_count);
        Claim {
            account: self.options.account,
            symbol: self.terms.symbol,
            open_orders: open_orders.filter(|_| self.terms.may_stay_open()),
            has_client_id: !self.options.client_order_id.is_none(),
        }
    }

    const fn request(&self) -> OrderRequest {
        OrderRequest::Enter {
            message: self.message,
            options: self.options,
            conditions: self.terms.conditions,
        }
    }
}
