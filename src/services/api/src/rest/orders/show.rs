//! `GET /v1/order/{id}`: returns an order.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;

use super::lookup::{Name, NamedOrder, OrderPath, not_found};
use super::order_response;
use crate::admission::Owner;
use crate::app::App;
use crate::databases::history;
use crate::views::{self, Order};
use crate::wire::error::{ApiError, Problem};
use crate::wire::params::PathParams;

/// Returns an order of today, or of an earlier day if this server has history.
#[utoipa::path(get, path = "/v1/order/{id}", operation_id = "order", tag = "trading",
    params(OrderPath), security(("key" = []), ("session" = [])), responses(
    (status = 200, body = Order),
    (status = 404, body = Problem),
))]
pub(crate) async fn show(
    State(app): State<Arc<App>>,
    Owner(account): Owner,
    PathParams(path): PathParams<OrderPath>,
) -> Result<Json<Order>, ApiError> {
    let named = NamedOrder::new(account, &path);
    let is_of_today = named.find(&*app.market.live()?).is_some();
    if !is_of_today && let Name::OrderId(id) = named.name {
        let database = app.history.as_ref();
        let past = history::order(&app.market, database, account, id.0, views::past_order).await?;
        if let Some(order) = past {
            return Ok(Json(order));
        }
    }
    named.confirm_absence(&app).await?;
    let state = app.market.live()?;
    order_response(&state, &named.find(&state).ok_or_else(not_found)?)
}
