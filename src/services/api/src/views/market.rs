//! Instruments and tickers as clients see them.

use rialto_engine::matching::BookSide;
use rialto_market_data::views::Instrument;
use rialto_protocol::types::{Phase, Price};
use serde::Serialize;
use utoipa::ToSchema;

use crate::market::books::Books;
use crate::wire::number::{Scale, decimal, millis};

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Ticker {
    symbol: String,
    phase: Option<&'static str>,
    /// The last trade's price. This and the day's prices are null until the first trade.
    last: Option<String>,
    /// The previous session's close, from which changes are measured. It is the reference price if
    /// no close is known, and after a split or a new reference price.
    previous: String,
    open: Option<String>,
    high: Option<String>,
    low: Option<String>,
    /// Today's volume, in shares.
    volume: String,
    /// Today's turnover, in the instrument's currency.
    turnover: String,
    /// Today's volume-weighted average price.
    vwap: Option<String>,
    /// The result that the instrument's auction would have now; null if nothing would trade.
    indicative: Option<Indicative>,
    /// Number of trades today.
    trades: u64,
    /// Best bid: price and quantity.
    #[schema(value_type = Option<Vec<String>>)]
    bid: Option<[String; 2]>,
    /// Best ask: price and quantity.
    #[schema(value_type = Option<Vec<String>>)]
    ask: Option<[String; 2]>,
}

#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Indicative {
    pub(crate) price: String,
    /// Shares that would trade.
    pub(crate) paired: String,
    /// Shares that would stay unmatched: positive to buy, negative to sell.
    pub(crate) imbalance: String,
}

pub(crate) fn indicative(state: &Books, instrument: &Instrument) -> Option<Indicative> {
    let auction = instrument.indication.as_ref()?.event;
    let imbalance = i128::from(auction.imbalance);
    (auction.near.0 > 0 && !state.is_day_over()).then(|| Indicative {
        price: Scale::of(instrument).price(auction.near),
        paired: auction.paired.to_string(),
        imbalance: if auction.direction == b'S' { -imbalance } else { imbalance }.to_string(),
    })
}

pub(crate) fn ticker_of(state: &Books, instrument: &Instrument) -> Ticker {
    let scale = Scale::of(instrument);
    let day = state.trades().day(instrument.id());
    let best = |side| {
        let level = state.view().books().best(instrument.id(), side)?;
        Some([scale.price(level.price), level.quantity.to_string()])
    };
    Ticker {
        symbol: instrument.symbol().text(),
        phase: phase(state, instrument).map(phase_name),
        last: day.map(|day| scale.price(day.close)),
        previous: scale.price(previous(state, instrument)),
        open: day.map(|day| scale.price(day.open)),
        high: day.map(|day| scale.price(day.high)),
        low: day.map(|day| scale.price(day.low)),
        volume: day.map_or(0, |day| day.volume).to_string(),
        turnover: decimal(
            day.map_or(0, |day| day.value.cast_signed()),
            scale.decimals,
            scale.shown,
        ),
        vwap: day.and_then(|day| scale.vwap(&day)),
        indicative: indicative(state, instrument),
        trades: day.map_or(0, |day| day.trades),
        bid: best(BookSide::Bids),
        ask: best(BookSide::Asks),
    }
}

/// The price from which the day's changes are measured.
pub(crate) fn previous(state: &Books, instrument: &Instrument) -> Price {
    let defined = &instrument.defined.event;
    // After the day, a changed definition has the prices of the next one.
    if defined.rules().has_day_prices() && !state.is_day_over() {
        return defined.day_prices().reference;
    }
    state.trades().previous(instrument.id()).unwrap_or(defined.reference_price)
}

/// An instrument's display name.
pub(crate) fn name(state: &Books, instrument: &Instrument) -> String {
    let name = state.view().name(instrument);
    if name.is_empty() { instrument.symbol().text() } else { name.into_owned() }
}

/// The end of the day closes all instruments, without an action for each.
pub(crate) fn phase(state: &Books, instrument: &Instrument) -> Option<Phase> {
    if state.is_day_over() { Some(Phase::Closed) } else { announced_phase(instrument) }
}

fn announced_phase(instrument: &Instrument) -> Option<Phase> {
    instrument.action.as_ref().and_then(|action| Phase::from_byte(action.event.phase))
}

pub(crate) const fn phase_name(phase: Phase) -> &'static str {
    match phase {
        Phase::PreOpen => "PRE_OPEN",
        Phase::OpeningAuction => "OPENING_AUCTION",
        Phase::Continuous => "CONTINUOUS",
        Phase::VolatilityAuction => "VOLATILITY_AUCTION",
        Phase::Halted => "HALTED",
        Phase::ReopeningAuction => "REOPENING_AUCTION",
        Phase::ClosingAuction => "CLOSING_AUCTION",
        Phase::Closed => "CLOSED",
    }
}

/// Start of the instrument's trading phase, in Unix milliseconds.
pub(crate) fn phase_since(state: &Books, instrument: &Instrument) -> Option<u64> {
    let is_announced = phase(state, instrument) == announced_phase(instrument);
    instrument.action.as_ref().filter(|_| is_announced).map(|action| millis(action.time))
}

pub(crate) const fn side_name(side: BookSide) -> &'static str {
    match side {
        BookSide::Bids => "BUY",
        BookSide::Asks => "SELL",
    }
}
