//! The last trades and the candles of an instrument, and their changes.

use rialto_market_data::views::{Candle, Instrument, Resolution, Trade};
use rialto_protocol::types::{MatchNumber, Nanos, Symbol};
use serde_json::{Value, json};

use crate::market::State;
use crate::number::{Scale, millis};
use crate::views::side_name;

/// Trades and candles in a reader's first picture.
const TRADES_FIRST: usize = 60;
const CANDLES_FIRST: usize = 500;

/// Which trades the readers have.
#[derive(Debug)]
pub(super) struct Tape {
    symbol: Symbol,
    /// The last trade that they have.
    told: MatchNumber,
    /// How many trades of the tape were busted or corrected.
    amended: usize,
}

impl Tape {
    pub(super) fn new(state: &State, symbol: Symbol) -> Self {
        let told = tape(state, symbol).next().map_or(MatchNumber::NONE, |last| last.match_number);
        Self { symbol, told, amended: amended(state, symbol) }
    }

    pub(super) fn picture(&self, state: &State) -> Value {
        let trades = tape(state, self.symbol);
        let trades = trades.filter(|trade| trade.match_number <= self.told && trade.stands());
        self.write(state, &trades.take(TRADES_FIRST).collect::<Vec<_>>())
    }

    /// The trades since the last call, or a whole picture if an earlier trade was busted or
    /// corrected.
    pub(super) fn news(&mut self, state: &State) -> (&'static str, Option<Value>) {
        let Some(last) = tape(state, self.symbol).next() else { return ("change", None) };
        let (told, before) = (self.told, self.amended);
        (self.told, self.amended) = (last.match_number, amended(state, self.symbol));
        if self.amended > before {
            return ("snapshot", Some(self.picture(state)));
        }
        let trades = tape(state, self.symbol).take_while(|trade| trade.match_number > told);
        let trades: Vec<_> = trades.collect();
        ("change", (!trades.is_empty()).then(|| self.write(state, &trades)))
    }

    /// Takes the newest trade first, and writes the oldest first.
    fn write(&self, state: &State, trades: &[&Trade]) -> Value {
        let scale = state.view().find(self.symbol).map(Scale::of);
        let trades = trades.iter().rev().filter_map(|trade| {
            let (price, shares) = (scale?.price(trade.price), trade.quantity.to_string());
            Some(json!([
                trade.match_number.to_string(),
                millis(trade.time),
                price,
                shares,
                trade.taker.map(side_name)
            ]))
        });
        json!({ "symbol": self.symbol.text(), "trades": trades.collect::<Vec<_>>() })
    }
}

/// The last trades, the newest first.
fn tape(state: &State, symbol: Symbol) -> impl Iterator<Item = &Trade> {
    let instrument = state.view().find(symbol).map(Instrument::id);
    instrument.into_iter().flat_map(|id| state.trades().tape(id))
}

fn amended(state: &State, symbol: Symbol) -> usize {
    tape(state, symbol).filter(|trade| trade.amended.is_some()).count()
}

/// Which candles the readers have.
#[derive(Debug)]
pub(super) struct Candles {
    symbol: Symbol,
    resolution: Resolution,
    /// The last candle that they have.
    last: Option<Candle>,
    /// How many trades of the tape were busted or corrected, which changes earlier candles.
    amended: usize,
}

impl Candles {
    pub(super) fn new(state: &State, symbol: Symbol, resolution: Resolution) -> Self {
        let last = candles_since(state, symbol, resolution, None).last().copied();
        Self { symbol, resolution, last, amended: amended(state, symbol) }
    }

    pub(super) fn picture(&self, state: &State) -> Value {
        self.write(state, &candles_since(state, self.symbol, self.resolution, None))
    }

    /// The candles that are new or have changed since the last call, or a whole picture if a trade
    /// was busted or corrected.
    pub(super) fn news(&mut self, state: &State) -> (&'static str, Option<Value>) {
        let before = std::mem::replace(&mut self.amended, amended(state, self.symbol));
        if self.amended > before {
            *self = Self::new(state, self.symbol, self.resolution);
            return ("snapshot", Some(self.picture(state)));
        }
        let since = self.last.map(|last| last.time);
        let mut candles = candles_since(state, self.symbol, self.resolution, since);
        if self.last.is_some() && candles.first() == self.last.as_ref() {
            candles.remove(0);
        }
        let Some(last) = candles.last() else { return ("change", None) };
        self.last = Some(*last);
        ("change", Some(self.write(state, &candles)))
    }

    fn write(&self, state: &State, candles: &[Candle]) -> Value {
        let scale = state.view().find(self.symbol).map(Scale::of);
        let candles = candles.iter().filter_map(|candle| {
            let [open, high, low, close] = [candle.open, candle.high, candle.low, candle.close]
                .map(|price| scale.map(|scale| scale.price(price)));
            Some(json!([
                millis(candle.time),
                open?,
                high?,
                low?,
                close?,
                candle.volume.to_string()
            ]))
        });
        json!({
            "symbol": self.symbol.text(),
            "resolution": self.resolution.name(),
            "candles": candles.collect::<Vec<_>>(),
        })
    }
}

/// The candles from `since` on, or the last ones.
fn candles_since(
    state: &State,
    symbol: Symbol,
    resolution: Resolution,
    since: Option<Nanos>,
) -> Vec<Candle> {
    let Some(instrument) = state.view().find(symbol) else { return Vec::new() };
    let times = since.unwrap_or(Nanos::ZERO)..Nanos::MAX;
    let candles = match since {
        // Reads no files of earlier days.
        Some(_) => state.trades().candles(instrument.id(), resolution, times),
        None => state.candles(instrument.id(), resolution, times, (CANDLES_FIRST, true)),
    };
    candles.unwrap_or_else(|error| {
        tracing::error!("candles of {symbol}: {error}");
        Vec::new()
    })
}
