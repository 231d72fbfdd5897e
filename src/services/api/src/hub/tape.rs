//! The `trades` and `candles` channels of an instrument.

use rialto_market_data::views::{Candle, Instrument, Resolution, Trade};
use rialto_protocol::types::{MatchNumber, Nanos, Symbol};
use serde_json::{Value, json};

use super::{EVENTS_PER_MESSAGE, Update};
use crate::market::books::Books;
use crate::views::side_name;
use crate::wire::number::{Scale, millis};

/// Maximum numbers of trades and candles in a snapshot.
const SNAPSHOT_TRADES: usize = 60;
const SNAPSHOT_CANDLES: usize = 500;
/// Trades of an instrument that one tick publishes; the others wait for the next ticks. This bounds
/// how long a sweep holds the market's lock, and lets clients keep up with it.
const TRADES_PER_TICK: usize = 5_000;

/// The publishing position in an instrument's trades.
#[derive(Debug)]
pub(super) struct Tape {
    symbol: Symbol,
    /// The last published trade.
    published: MatchNumber,
    /// How many of the day's busts and corrections are published.
    amended: usize,
}

impl Tape {
    pub(super) fn new(state: &Books, symbol: Symbol) -> Self {
        let id = state.view().find(symbol).map(Instrument::id);
        let last = id.and_then(|id| {
            state.tape.after(id, MatchNumber::NONE).next_back().or(state.tape.dropped(id))
        });
        let published = last.map_or(MatchNumber::NONE, |last| last.match_number);
        Self { symbol, published, amended: amended(state, symbol) }
    }

    /// The position before the day's first trade.
    pub(super) const fn at_start_of_day(symbol: Symbol) -> Self {
        Self { symbol, published: MatchNumber::NONE, amended: 0 }
    }

    /// The last published trades.
    pub(super) fn snapshot(&self, state: &Books) -> Value {
        let Some(instrument) = state.view().find(self.symbol) else {
            return self.message(&[]);
        };
        let unpublished = state.tape.after(instrument.id(), self.published).len();
        let trades = state.tape.after(instrument.id(), MatchNumber::NONE).rev().skip(unpublished);
        let trades = trades.filter(|trade| trade.stands()).take(SNAPSHOT_TRADES);
        let mut rows = rows(instrument, trades);
        rows.reverse();
        self.message(&rows)
    }

    /// The trades since the last call, and then a snapshot if a trade was busted or corrected.
    pub(super) fn update(&mut self, state: &Books) -> Vec<Update> {
        let Some(instrument) = state.view().find(self.symbol) else { return Vec::new() };
        let id = instrument.id();
        if state.tape.dropped(id).is_some_and(|dropped| dropped.match_number > self.published) {
            *self = Self::new(state, self.symbol);
            return vec![Update::Lost(self.snapshot(state))];
        }
        let trades = state.tape.after(id, self.published).take(TRADES_PER_TICK);
        let trades = trades.inspect(|trade| self.published = trade.match_number);
        let new = rows(instrument, trades.filter(|trade| trade.stands()));
        let changes = new.chunks(EVENTS_PER_MESSAGE).map(|rows| Update::Change(self.message(rows)));
        let mut updates: Vec<_> = changes.collect();
        let amendments = state.tape.amendments(id);
        let news = amendments.get(self.amended..).unwrap_or_default();
        self.amended = amendments.len();
        if !news.is_empty() {
            let mut snapshot = self.snapshot(state);
            snapshot["corrected"] = rows(instrument, news.iter().filter(|t| t.stands())).into();
            snapshot["busted"] = rows(instrument, news.iter().filter(|t| !t.stands())).into();
            updates.push(Update::Snapshot(snapshot));
        }
        updates
    }

    fn message(&self, rows: &[Value]) -> Value {
        json!({ "symbol": self.symbol.text(), "trades": rows })
    }
}

fn rows<'a>(instrument: &Instrument, trades: impl Iterator<Item = &'a Trade>) -> Vec<Value> {
    let scale = Scale::of(instrument);
    let row = |trade: &Trade| {
        json!([
            trade.match_number.to_string(),
            millis(trade.time),
            scale.price(trade.price),
            trade.quantity.to_string(),
            trade.taker.map(side_name)
        ])
    };
    trades.map(row).collect()
}

/// The number of the day's busts and corrections.
fn amended(state: &Books, symbol: Symbol) -> usize {
    state.view().find(symbol).map_or(0, |instrument| state.tape.amendments(instrument.id()).len())
}

/// The publishing position in an instrument's candles.
#[derive(Debug)]
pub(super) struct Candles {
    symbol: Symbol,
    resolution: Resolution,
    /// The last published candle.
    last: Option<Candle>,
    /// How many trades of the day were busted or corrected, which changes earlier candles.
    amended: usize,
}

impl Candles {
    pub(super) fn new(state: &Books, symbol: Symbol, resolution: Resolution) -> Self {
        let last = candles_since(state, symbol, resolution, None).last().copied();
        Self { symbol, resolution, last, amended: amended(state, symbol) }
    }

    pub(super) fn snapshot(&self, state: &Books) -> Value {
        self.encode(state, &candles_since(state, self.symbol, self.resolution, None))
    }

    /// The candles that are new or changed since the last call, or a snapshot if a trade was busted
    /// or corrected.
    pub(super) fn update(&mut self, state: &Books) -> Option<Update> {
        let before = std::mem::replace(&mut self.amended, amended(state, self.symbol));
        if self.amended > before {
            *self = Self::new(state, self.symbol, self.resolution);
            return Some(Update::Snapshot(self.snapshot(state)));
        }
        let since = self.last.map(|last| last.time);
        let mut candles = candles_since(state, self.symbol, self.resolution, since);
        if self.last.is_some() && candles.first() == self.last.as_ref() {
            candles.remove(0);
        }
        self.last = Some(*candles.last()?);
        Some(Update::Change(self.encode(state, &candles)))
    }

    fn encode(&self, state: &Books, candles: &[Candle]) -> Value {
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
    state: &Books,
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
