//! The `trades` and `candles` channels of an instrument.

use rialto_market_data::views::{Candle, Instrument, Resolution, Trade};
use rialto_protocol::types::{MatchNumber, Nanos, Symbol};
use serde_json::{Value, json};

use crate::market::State;
use crate::number::{Scale, millis};
use crate::views::side_name;

/// Maximum numbers of trades and candles in a snapshot.
const SNAPSHOT_TRADES: usize = 60;
const SNAPSHOT_CANDLES: usize = 500;

/// The publishing position in an instrument's trades.
#[derive(Debug)]
pub(super) struct Tape {
    symbol: Symbol,
    /// The last published trade.
    published: MatchNumber,
    /// How many trades of the tape were busted or corrected.
    amended: usize,
}

impl Tape {
    pub(super) fn new(state: &State, symbol: Symbol) -> Self {
        let published =
            tape(state, symbol).next().map_or(MatchNumber::NONE, |last| last.match_number);
        Self { symbol, published, amended: amended(state, symbol) }
    }

    pub(super) fn snapshot(&self, state: &State) -> Value {
        let trades = tape(state, self.symbol);
        let trades = trades.filter(|trade| trade.match_number <= self.published && trade.stands());
        self.encode(state, &trades.take(SNAPSHOT_TRADES).collect::<Vec<_>>())
    }

    /// The trades since the last call, or a snapshot if an earlier trade was busted or corrected.
    pub(super) fn update(&mut self, state: &State) -> (&'static str, Option<Value>) {
        let Some(last) = tape(state, self.symbol).next() else { return ("change", None) };
        let (published, before) = (self.published, self.amended);
        (self.published, self.amended) = (last.match_number, amended(state, self.symbol));
        if self.amended > before {
            return ("snapshot", Some(self.snapshot(state)));
        }
        let trades = tape(state, self.symbol).take_while(|trade| trade.match_number > published);
        let trades: Vec<_> = trades.collect();
        ("change", (!trades.is_empty()).then(|| self.encode(state, &trades)))
    }

    /// Encodes trades oldest first; `trades` is newest first.
    fn encode(&self, state: &State, trades: &[&Trade]) -> Value {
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

/// The publishing position in an instrument's candles.
#[derive(Debug)]
pub(super) struct Candles {
    symbol: Symbol,
    resolution: Resolution,
    /// The last published candle.
    last: Option<Candle>,
    /// How many trades of the tape were busted or corrected, which changes earlier candles.
    amended: usize,
}

impl Candles {
    pub(super) fn new(state: &State, symbol: Symbol, resolution: Resolution) -> Self {
        let last = candles_since(state, symbol, resolution, None).last().copied();
        Self { symbol, resolution, last, amended: amended(state, symbol) }
    }

    pub(super) fn snapshot(&self, state: &State) -> Value {
        self.encode(state, &candles_since(state, self.symbol, self.resolution, None))
    }

    /// The candles that are new or changed since the last call, or a snapshot if a trade was busted
    /// or corrected.
    pub(super) fn update(&mut self, state: &State) -> (&'static str, Option<Value>) {
        let before = std::mem::replace(&mut self.amended, amended(state, self.symbol));
        if self.amended > before {
            *self = Self::new(state, self.symbol, self.resolution);
            return ("snapshot", Some(self.snapshot(state)));
        }
        let since = self.last.map(|last| last.time);
        let mut candles = candles_since(state, self.symbol, self.resolution, since);
        if self.last.is_some() && candles.first() == self.last.as_ref() {
            candles.remove(0);
        }
        let Some(last) = candles.last() else { return ("change", None) };
        self.last = Some(*last);
        ("change", Some(self.encode(state, &candles)))
    }

    fn encode(&self, state: &State, candles: &[Candle]) -> Value {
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
        // This does not read the files of earlier days.
        Some(_) => state.trades().candles(instrument.id(), resolution, times),
        None => state.candles(instrument.id(), resolution, times, (SNAPSHOT_CANDLES, true)),
    };
    candles.unwrap_or_else(|error| {
        tracing::error!("cannot read the candles of {symbol}: {error}");
        Vec::new()
    })
}
