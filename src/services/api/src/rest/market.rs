//! What everybody may ask: time, products, books, trades, the day of an instrument.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use rialto_engine::matching::BookSide;
use rialto_market_data::views::{Amended, Instrument};
use rialto_runtime::agent::real_time;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::app::App;
use crate::error::{ApiError, Problem};
use crate::market::TAPE_MAX;
use crate::number::{Scale, decimal, millis};
use crate::params::{Params, limit};
use crate::views::{Ticker, name, phase, phase_name, phase_since, side_name, ticker_of};

/// Price levels of each side of a book, if the caller names no number.
const DEPTH: u16 = 20;
const DEPTH_MAX: u16 = 500;
/// Products and trades in an answer, if the caller names no number.
const LIMIT: u16 = 100;

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Time {
    /// Milliseconds since 1970, UTC.
    #[schema(example = 1_798_025_527_123_u64)]
    time: u64,
    /// The same in nanoseconds.
    #[schema(example = "1798025527123456789")]
    time_ns: String,
}

/// The exchange's clock, by which requests are signed.
#[utoipa::path(get, path = "/v1/time", tag = "market", responses((status = 200, body = Time)))]
pub(crate) async fn time() -> Json<Time> {
    let now = real_time();
    Json(Time { time: millis(now), time_ns: now.0.to_string() })
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Status {
    /// Whether the exchange writes its log now. If not, the rest is as it was when the exchange
    /// stopped.
    live: bool,
    /// The trading day, as YYYY-MM-DD, if one has begun.
    date: Option<String>,
    /// The day's session, as feed and order entry have it.
    session: Option<String>,
    /// Whether the day has ended.
    ended: bool,
    /// The feed's last message that this interface has seen.
    feed_sequence: u64,
    /// Whether orders are taken here.
    trading: bool,
}

/// Whether the exchange is open, and how far this interface sees.
#[utoipa::path(get, path = "/v1/status", tag = "market", responses((status = 200, body = Status)))]
pub(crate) async fn status(State(app): State<Arc<App>>) -> Json<Status> {
    let state = app.market.read();
    let day = state.view().day();
    Json(Status {
        live: state.is_written(),
        date: day.map(|day| {
            let (year, month, of_month) = (day.date / 10_000, day.date / 100 % 100, day.date % 100);
            format!("{year:04}-{month:02}-{of_month:02}")
        }),
        session: day.map(|day| day.session.text()),
        ended: day.is_some_and(|day| day.is_over),
        feed_sequence: day.map_or(0, |day| day.feed_sequence),
        trading: app.takes_orders(),
    })
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ProductsQuery {
    /// Only products whose symbol or name contains this; case does not matter.
    query: Option<String>,
    /// The most products in the answer: 1 to 1000, 100 if not given.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<u16>,
    /// Products after this symbol, from `next` of the answer before.
    after: Option<String>,
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Products {
    products: Vec<Product>,
    /// There are more: ask again with this as `after`.
    next: Option<String>,
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Product {
    #[schema(example = "ACME")]
    symbol: String,
    /// What people call it.
    #[schema(example = "Acme Corp")]
    display_symbol: String,
    /// What it is: EQUITY.
    r#type: &'static str,
    #[schema(example = "USD")]
    settlement_currency: String,
    /// Orders are for whole lots of so many shares.
    lot_size: u32,
    /// Prices are multiples of this.
    #[schema(example = "0.01")]
    tick_size: String,
    /// How it trades now: `PRE_OPEN`, `OPENING_AUCTION`, `CONTINUOUS`, `VOLATILITY_AUCTION`,
    /// `HALTED`, `REOPENING_AUCTION`, `CLOSING_AUCTION` or `CLOSED`.
    phase: Option<&'static str>,
    /// Since when, in milliseconds since 1970.
    phase_since: Option<u64>,
}

/// What is traded here, in the order of the symbols.
#[utoipa::path(get, path = "/v1/products", tag = "market", params(ProductsQuery), responses(
    (status = 200, body = Products),
))]
pub(crate) async fn products(
    State(app): State<Arc<App>>,
    Params(asked): Params<ProductsQuery>,
) -> Result<Json<Products>, ApiError> {
    let limit = limit(asked.limit, LIMIT)?;
    let wanted = asked.query.unwrap_or_default().to_uppercase();
    let after = asked.after.unwrap_or_default();
    let state = app.market.read();
    let is_wanted = |instrument: &&Instrument| {
        let symbol = instrument.symbol().text();
        !instrument.defined.event.is_retired()
            && symbol > after
            && (symbol.contains(&wanted) || name(instrument).to_uppercase().contains(&wanted))
    };
    let mut found: Vec<_> = state.view().instruments().iter().filter(is_wanted).collect();
    found.sort_by_key(|instrument| instrument.symbol());
    let next = (found.len() > limit).then(|| found[limit - 1].symbol().text());
    let products = found.into_iter().take(limit).map(product).collect();
    Ok(Json(Products { products, next }))
}

fn product(instrument: &Instrument) -> Product {
    let defined = &instrument.defined.event;
    Product {
        symbol: instrument.symbol().text(),
        display_symbol: name(instrument),
        r#type: "EQUITY",
        settlement_currency: defined.currency.text(),
        lot_size: defined.lot_size,
        tick_size: decimal(defined.tick_size.into(), instrument.price_decimals(), 0),
        phase: phase(instrument).map(phase_name),
        phase_since: phase_since(instrument),
    }
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct BookQuery {
    #[param(example = "ACME", min_length = 1, max_length = 8)]
    symbol: String,
    /// Price levels of each side: 1 to 500, 20 if not given.
    #[param(minimum = 1, maximum = 500)]
    depth: Option<u16>,
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Book {
    symbol: String,
    /// The feed's number of the last message about the instrument that is in the book: the same on
    /// the WebSocket and in the multicast feed.
    last_update_id: u64,
    /// Milliseconds since 1970 of the last event that this interface has seen.
    time: u64,
    /// Price and shares, the highest price first.
    #[schema(value_type = Vec<Vec<String>>, example = json!([["85.05", "2500"]]))]
    bids: Vec<[String; 2]>,
    /// Price and shares, the lowest price first.
    #[schema(value_type = Vec<Vec<String>>, example = json!([["85.07", "400"]]))]
    asks: Vec<[String; 2]>,
}

/// The price levels of an instrument.
#[utoipa::path(get, path = "/v1/marketdata/orderBook/L2", tag = "market",
    params(BookQuery), responses(
    (status = 200, body = Book),
    (status = 404, body = Problem),
))]
pub(crate) async fn book(
    State(app): State<Arc<App>>,
    Params(asked): Params<BookQuery>,
) -> Result<Json<Book>, ApiError> {
    let depth = asked.depth.unwrap_or(DEPTH);
    if !(1..=DEPTH_MAX).contains(&depth) {
        return Err(ApiError::invalid("INVALID_DEPTH", "depth must be from 1 to 500"));
    }
    let state = app.market.read();
    let instrument = state.find(&asked.symbol)?;
    let scale = Scale::of(instrument);
    let side = |side: BookSide| -> Vec<_> {
        let levels = state.view().books().levels(instrument.id(), side).take(depth.into());
        levels.map(|level| [scale.price(level.price), level.quantity.to_string()]).collect()
    };
    Ok(Json(Book {
        symbol: instrument.symbol().text(),
        last_update_id: instrument.feed_sequence,
        time: millis(state.view().time()),
        bids: side(BookSide::Bids),
        asks: side(BookSide::Asks),
    }))
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct TradesQuery {
    #[param(example = "ACME", min_length = 1, max_length = 8)]
    symbol: String,
    /// The most trades in the answer: 1 to 1000, 100 if not given.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<u16>,
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Trade {
    /// The trade's number, which both sides have in their executions.
    id: String,
    /// Milliseconds since 1970.
    time: u64,
    #[schema(example = "85.05")]
    price: String,
    #[schema(example = "100")]
    quantity: String,
    /// The side that came last and took the other's price: BUY or SELL. None in an auction.
    side: Option<&'static str>,
    /// BUSTED or CORRECTED, if the exchange did that. A corrected trade has its new price.
    amended: Option<&'static str>,
}

/// The last trades of an instrument today, oldest first.
#[utoipa::path(get, path = "/v1/marketdata/trades", tag = "market", params(TradesQuery), responses(
    (status = 200, body = Vec<Trade>),
    (status = 404, body = Problem),
))]
pub(crate) async fn trades(
    State(app): State<Arc<App>>,
    Params(asked): Params<TradesQuery>,
) -> Result<Json<Vec<Trade>>, ApiError> {
    let limit = limit(asked.limit, LIMIT)?.min(TAPE_MAX);
    let state = app.market.read();
    let instrument = state.find(&asked.symbol)?;
    let scale = Scale::of(instrument);
    let trades = state.trades().tape(instrument.id()).take(limit).map(|trade| Trade {
        id: trade.match_number.to_string(),
        time: millis(trade.time),
        price: scale.price(trade.price),
        quantity: trade.quantity.to_string(),
        side: trade.taker.map(side_name),
        amended: trade.amended.map(|amended| match amended {
            Amended::Busted => "BUSTED",
            Amended::Corrected => "CORRECTED",
        }),
    });
    let mut trades: Vec<_> = trades.collect();
    trades.reverse();
    Ok(Json(trades))
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct TickerQuery {
    #[param(example = "ACME", min_length = 1, max_length = 8)]
    symbol: String,
}

/// The day of an instrument at a glance.
#[utoipa::path(get, path = "/v1/marketdata/ticker", tag = "market", params(TickerQuery), responses(
    (status = 200, body = Ticker),
    (status = 404, body = Problem),
))]
pub(crate) async fn ticker(
    State(app): State<Arc<App>>,
    Params(asked): Params<TickerQuery>,
) -> Result<Json<Ticker>, ApiError> {
    let state = app.market.read();
    let instrument = state.find(&asked.symbol)?;
    Ok(Json(ticker_of(&state, instrument)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_clock_has_the_same_time_in_milliseconds_and_nanoseconds() {
        let Json(now) = time().await;
        assert_eq!(now.time, now.time_ns.parse::<u64>().unwrap() / 1_000_000);
    }
}
