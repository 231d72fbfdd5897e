//! The endpoint for public trades.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use rialto_protocol::types::{MatchNumber, Nanos};
use rialto_reports::Past;
use serde::Deserialize;
use utoipa::IntoParams;

use crate::app::App;
use crate::databases::history::RowKind;
use crate::views::{self, Trade};
use crate::wire::error::{ApiError, Problem};
use crate::wire::number::{Scale, millis, nanos};
use crate::wire::params::{Params, int63, limit};

/// Default page size.
const DEFAULT_LIMIT: u16 = 100;

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
#[into_params(parameter_in = Query)]
pub(crate) struct TradesQuery {
    #[param(example = "ACME", min_length = 1, max_length = 8)]
    symbol: String,
    /// Only trades with a higher `id`. For the next page, pass the last `id` of this one. Without
    /// `startTime`, 0 begins with today's first trade.
    #[param(example = "4711")]
    #[serde(default, deserialize_with = "int63")]
    after: Option<u64>,
    /// Start of the time range, inclusive, in Unix milliseconds.
    #[serde(default, deserialize_with = "int63")]
    start_time: Option<u64>,
    /// End of the time range, exclusive. Needs `after` or `startTime`.
    #[serde(default, deserialize_with = "int63")]
    end_time: Option<u64>,
    /// Maximum number of trades: 1 to 1000, default 100.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<u16>,
}

/// Lists an instrument's trades, oldest first: the first ones from `after` or `startTime` on, or
/// without either the latest of today. A page with fewer than `limit` trades is the last.
#[utoipa::path(get, path = "/v1/marketdata/trades", tag = "market", params(TradesQuery), responses(
    (status = 200, body = Vec<Trade>),
    (status = 404, body = Problem,
        description = "No such symbol, or the range needs a server with history."),
))]
pub(crate) async fn trades(
    State(app): State<Arc<App>>,
    Params(query): Params<TradesQuery>,
) -> Result<Json<Vec<Trade>>, ApiError> {
    let limit = limit(query.limit, DEFAULT_LIMIT)?;
    let start = query.start_time.map_or(Nanos::ZERO, nanos);
    let end = query.end_time.map_or(Nanos::MAX, nanos);
    let (id, after, horizon, kept) = {
        let state = app.market.live_books().await?;
        let instrument = state.find(&query.symbol)?;
        let id = instrument.id();
        let scale = Scale::of(instrument);
        let after = match (query.after, query.start_time, query.end_time) {
            (None, None, None) => {
                let today = state.tape.after(id, MatchNumber::NONE);
                let older = today.len().saturating_sub(limit);
                return Ok(Json(today.skip(older).map(|of| views::trade(of, id, scale)).collect()));
            }
            (None, None, Some(_)) => {
                let message = "endTime needs after or startTime";
                return Err(ApiError::invalid("INVALID_PARAMETER", message));
            }
            (Some(0), None, _) => state.ledger.day_start().sequence,
            (after, ..) => after.unwrap_or(0),
        };
        let kept = state.tape.between(id, MatchNumber(after), (start, end)).take(limit);
        let kept: Vec<_> = kept.map(|of| views::trade(of, id, scale)).collect();
        (id, after, state.tape.horizon(id), kept)
    };
    if after >= horizon.sequence || start > horizon.time {
        return Ok(Json(kept));
    }
    let Some(history) = &app.history else {
        let message = format!(
            "this server has no history; it has all trades from after={} or startTime={} on",
            horizon.sequence,
            millis(horizon.time) + 1
        );
        return Err(ApiError::new(StatusCode::NOT_FOUND, "NO_HISTORY_HERE", message));
    };
    let past = Past {
        account: 0,
        instrument: Some(id.0.into()),
        order: None,
        events: after + 1..horizon.sequence + 1,
        times: start..end,
        limit: u32::try_from(limit).unwrap_or(u32::MAX),
    };
    let older = history.page(RowKind::Trades, past, views::past_trade).await?;
    Ok(Json(older.into_iter().map(|(_, trade)| trade).chain(kept).take(limit).collect()))
}
