//! Candles: what an instrument traded, by spans of time.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use rialto_protocol::types::Nanos;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::app::App;
use crate::error::{ApiError, Problem};
use crate::number::{Scale, millis, nanos};
use crate::params::{Params, limit, resolution, whole};

/// Candles in an answer, if the caller names no number.
const LIMIT: u16 = 500;

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
#[into_params(parameter_in = Query)]
pub(crate) struct CandlesQuery {
    #[param(example = "ACME", min_length = 1, max_length = 8)]
    symbol: String,
    /// How long a candle is: 1s, 1m, 5m, 15m, 30m, 1h, or 1d for a trading day.
    #[param(example = "1m", pattern = "^(1s|1m|5m|15m|30m|1h|1d)$")]
    resolution: String,
    /// Candles that begin at this time or later, in milliseconds since 1970. Without it the last
    /// ones before `endTime`.
    #[serde(default, deserialize_with = "whole")]
    start_time: Option<u64>,
    /// Candles that begin before this time.
    #[serde(default, deserialize_with = "whole")]
    end_time: Option<u64>,
    /// The most candles in the answer: 1 to 1000, 500 if not given.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<u16>,
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Candles {
    symbol: String,
    resolution: &'static str,
    /// In the order of time: when it begins in milliseconds since 1970, then open, high, low, close
    /// and volume. A span without a trade has no candle. The last one may still change.
    #[schema(value_type = Vec<Vec<serde_json::Value>>,
        example = json!([[1_798_025_520_000_u64, "85.05", "85.10", "85.01", "85.07", "12400"]]))]
    candles: Vec<(u64, String, String, String, String, String)>,
}

/// What an instrument traded, by spans of time.
#[utoipa::path(get, path = "/v1/marketdata/candles", tag = "market",
    params(CandlesQuery), responses(
    (status = 200, body = Candles),
    (status = 404, body = Problem),
))]
pub(crate) async fn candles(
    State(app): State<Arc<App>>,
    Params(asked): Params<CandlesQuery>,
) -> Result<Json<Candles>, ApiError> {
    let limit = limit(asked.limit, LIMIT)?;
    let resolution = resolution(&asked.resolution)?;
    let end = asked.end_time.map_or(Nanos::MAX, nanos);
    let start = asked.start_time.map(nanos);
    let state = app.market.read();
    let instrument = state.find(&asked.symbol)?;
    let times = start.unwrap_or(Nanos::ZERO)..end;
    let found = state.candles(instrument.id(), resolution, times, (limit, start.is_none()));
    let found = found.map_err(|error| {
        tracing::error!("candles of {}: {error}", instrument.symbol());
        let message = "the candles cannot be read now";
        ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "UNAVAILABLE", message)
    })?;
    let scale = Scale::of(instrument);
    let candles = found.iter().map(|candle| {
        let [open, high, low, close] =
            [candle.open, candle.high, candle.low, candle.close].map(|price| scale.price(price));
        (millis(candle.time), open, high, low, close, candle.volume.to_string())
    });
    let candles = candles.collect();
    Ok(Json(Candles { symbol: instrument.symbol().text(), resolution: resolution.name(), candles }))
}
