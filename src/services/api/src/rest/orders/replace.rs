//! `PUT /v1/order/{id}`: replaces an order.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use rialto_broker::ledger::OrderRecord;
use rialto_broker::terms::{self, Increments};
use rialto_market_data::views::Instrument;
use rialto_protocol::types::{AccountId, CancelReason, OrderRef};
use rialto_protocol::wire::ouch::Options;
use rialto_runtime::agent::real_time;

use super::lookup::{NamedOrder, OrderPath, not_found};
use super::terms::{NewTerms, Terms, refusal};
use super::{DUPLICATE_ID, Placed, check_port, day_changed, not_open, reread};
use crate::admission::Trader;
use crate::app::App;
use crate::market::State as MarketState;
use crate::market::fair_shares::Claim;
use crate::market::pending::Outcome;
use crate::order_entry::{OrderRequest, Reply, unavailable};
use crate::wire::error::{ApiError, Problem};
use crate::wire::params::{Body, PathParams};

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
    Trader { account, term }: Trader,
    PathParams(path): PathParams<OrderPath>,
    Body(body): Body<Terms>,
) -> Result<Json<Placed>, ApiError> {
    let order_entry = app.order_entry(term)?;
    let named = NamedOrder::new(account, &path);
    app.market.check_live()?;
    named.confirm_absence(&app).await?;
    let replace = ValidReplace::new(&body, &named, &*app.market.live()?)?;
    let request = {
        let state = app.market.read();
        if let Some(existing) = replace.duplicate(&state)? {
            return Ok(Json(existing));
        }
        let original = reread(&state, replace.original)?;
        check_port(&state, &original.order)?;
        let instrument = state.view().instrument(original.order.instrument);
        let instrument = instrument.ok_or_else(day_changed)?;
        let request = replace.request(&original, instrument, &state)?;
        app.claim(&state, replace.claim(instrument))?;
        request
    };
    let reply = order_entry.submit(request).await?;
    replace.response(&app.market.read(), reply).map(Json)
}

/// A replace whose fields are valid, and whose order exists.
struct ValidReplace {
    account: AccountId,
    original: OrderRef,
    new: NewTerms,
}

impl ValidReplace {
    fn new(body: &Terms, named: &NamedOrder, state: &MarketState) -> Result<Self, ApiError> {
        let order = named.find(state).ok_or_else(not_found)?;
        let instrument = state.view().instrument(order.instrument).ok_or_else(day_changed)?;
        let new = body.parse(&order, instrument)?;
        Ok(Self { account: named.account, original: order.reference, new })
    }

    /// The replacement that an equal request has made already. Without one, it is an error if the
    /// original has ended.
    fn duplicate(&self, state: &MarketState) -> Result<Option<Placed>, ApiError> {
        let original = reread(state, self.original)?.order;
        let is_same = |existing: &OrderRecord| self.has_made(existing);
        match Placed::duplicate(state, self.account, self.new.client_order_id, is_same)? {
            None if !original.is_open() => Err(not_open(&original)),
            existing => Ok(existing),
        }
    }

    /// Whether an existing order is the result of this replace.
    fn has_made(&self, OrderRecord { order, details }: &OrderRecord) -> bool {
        let NewTerms { price, stop, quantity, .. } = self.new;
        details.predecessor == self.original
            && details.asked_price == price
            && stop.is_none_or(|stop| details.conditions.stop == stop)
            && quantity.is_none_or(|asked| order.asked_quantity - details.busted_before == asked.0)
    }

    fn request(
        &self,
        original: &OrderRecord,
        instrument: &Instrument,
        state: &MarketState,
    ) -> Result<OrderRequest, ApiError> {
        let old = terms::Terms::of(&original.order, &original.details);
        let mut new = old;
        new.price = self.new.price;
        if let Some(quantity) = self.new.quantity {
            new.quantity = quantity.0;
        }
        if let Some(stop) = self.new.stop {
            if old.conditions.stop().is_none() {
                let message = "only a stop order takes a stopPrice";
                return Err(ApiError::invalid("INVALID_BODY", message));
            }
            new.conditions.stop = stop;
        }
        let lot = instrument.defined.event.lot_size;
        let increments = Increments { lot, ticks: state.view().ticks(instrument) };
        let (message, options) =
            new.replace(&old, increments, state.ledger.rules(), real_time())
                .map_err(|invalid| refusal(invalid, new.price, instrument, state))?;
        Ok(OrderRequest::Replace {
            order: self.original,
            message,
            options: Options {
                client_order_id: self.new.client_order_id,
                self_match: state.limits.self_match_of(new.conditions),
                ..options
            },
            conditions: new.conditions,
        })
    }

    /// The replace's use of its account's fair shares. It adds no open order.
    fn claim(&self, instrument: &Instrument) -> Claim {
        Claim {
            account: self.account,
            symbol: instrument.symbol(),
            open_orders: None,
            has_client_id: !self.new.client_order_id.is_none(),
        }
    }

    fn response(&self, state: &MarketState, reply: Reply) -> Result<Placed, ApiError> {
        // The engine answers an invalid replace by canceling its order.
        if reply.outcome == Outcome::Closed
            && reread(state, self.original)?.details.cancel_reason == Some(CancelReason::User)
        {
            let message = "the exchange rejected the replace and canceled the order";
            return Err(ApiError::new(StatusCode::UNPROCESSABLE_ENTITY, "ORDER_CANCELED", message));
        }
        // If this replace has had no effect, a concurrent equal one may have won the race.
        match reply.outcome {
            Outcome::Closed | Outcome::Ignored => self.duplicate(state)?.ok_or_else(unavailable),
            DUPLICATE_ID => self.duplicate(state)?.ok_or_else(day_changed),
            Outcome::Accepted(_) | Outcome::Rejected(_) | Outcome::Unknown => {
                Placed::from_reply(state, reply)
            }
        }
    }
}
