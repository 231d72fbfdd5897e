//! The candles endpoint (OHLCV).

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use rialto_protocol::types::Nanos;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::app::App;
use crate::wire::error::{ApiError, Problem};
use crate::wire::number::{Scale, millis, nanos};
use crate::wire::params::{Params, int63, limit, resolution};

/// Default page size.
const DEFAULT_LIMIT: u16 = 500;

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
#[into_params(parameter_in = Query)]
pub(crate) struct CandlesQuery {
    #[param(example = "ACME", min_length = 1, max_length = 8)]
    symbol: String,
    /// The candle interval: 1s, 1m, 5m, 15m, 30m, 1h, or 1d for a trading day.
    #[param(example = "1m", pattern = "^(1s|1m|5m|15m|30m|1h|1d)$")]
    resolution: String,
    /// Earliest open time, inclusive, in Unix milliseconds. Without it, the latest candles before
    /// `endTime` are returned.
    #[serde(default, deserialize_with = "int63")]
    start_time: Option<u64>,
    /// Latest open time, exclusive.
    #[serde(default, deserialize_with = "int63")]
    end_time: Option<u64>,
    /// Maximum number of candles: 1 to 1000, default 500.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<u16>,
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Candles {
    symbol: String,
    resolution: &'static str,
    /// Oldest first: open time in Unix milliseconds, open, high, low, close and volume. An interval
    /// without trades has no candle. The last candle may still change.
    #[schema(value_type = Vec<Vec<serde_json::Value>>,
        example = json!([[1_798_025_520_000_u64, "85.05", "85.10", "85.01", "85.07", "12400"]]))]
    candles: Vec<(u64, String, String, String, String, String)>,
}

/// Returns an instrument's OHLCV candles.
#[utoipa::path(get, path = "/v1/marketdata/candles", tag = "market",
    params(CandlesQuery), responses(
    (status = 200, body = Candles),
    (status = 404, body = Problem),
))]
pub(crate) async fn candles(
    State(app): State<Arc<App>>,
    Params(query): Params<CandlesQuery>,
) -> Result<Json<Candles>, ApiError> {
    let limit = limit(query.limit, DEFAULT_LIMIT)?;
    let resolution = resolution(&query.resolution)?;
    let end = query.end_time.map_or(Nanos::MAX, nanos);
    let start = query.start_time.map(nanos);
    let state = app.market.live_books().await?;
    let instrument = state.find(&query.symbol)?;
    let times = start.unwrap_or(Nanos::ZERO)..end;
    let found = state.candles(instrument.id(), resolution, times, (limit, start.is_none()));
    let found = found.map_err(|error| {
        tracing::error!("cannot read the candles of {}: {error}", instrument.symbol());
        let message = "candles are unavailable";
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
