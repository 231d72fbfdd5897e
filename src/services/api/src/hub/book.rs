//! The `book` channel: an instrument's top price levels and their incremental updates.

use rialto_broker::levels::{Levels as Side, differences, levels};
use rialto_engine::matching::BookSide;
use rialto_market_data::views::Instrument;
use rialto_protocol::types::{Nanos, Price, Symbol};
use serde_json::{Value, json};

use crate::market::books::Books;
use crate::wire::number::{Scale, millis};

/// The levels as last published.
#[derive(Debug)]
pub(super) struct Levels {
    symbol: Symbol,
    depth: u16,
    scale: Scale,
    /// Feed sequence number of the last message that the levels reflect.
    sequence: u64,
    bids: Side,
    asks: Side,
}

impl Levels {
    pub(super) fn new(state: &Books, symbol: Symbol, depth: u16) -> Self {
        let scale = Scale { decimals: 0, shown: 0 };
        let bids = Vec::new();
        let asks = Vec::new();
        let mut levels = Self { symbol, depth, scale, sequence: 0, bids, asks };
        if let Some(instrument) = state.view().find(symbol) {
            levels.scale = Scale::of(instrument);
            levels.sequence = instrument.feed_sequence;
            levels.bids = levels.side(state, instrument, BookSide::Bids);
            levels.asks = levels.side(state, instrument, BookSide::Asks);
        }
        levels
    }

    fn side(&self, state: &Books, instrument: &Instrument, side: BookSide) -> Side {
        levels(state.view(), instrument.id(), side, self.depth.into())
    }

    pub(super) fn snapshot(&self) -> Value {
        json!({
            "symbol": self.symbol.text(),
            "u": self.sequence,
            "bids": self.encode(&self.bids),
            "asks": self.encode(&self.asks),
        })
    }

    /// The levels that changed since the last call. Quantity 0 marks a level that left the
    /// subscribed depth.
    pub(super) fn update(&mut self, state: &Books, due: Nanos) -> Option<Value> {
        let instrument = state.view().find(self.symbol)?;
        let before = self.sequence;
        let now = instrument.feed_sequence;
        if now == before {
            return None;
        }
        let bids = self.side(state, instrument, BookSide::Bids);
        let asks = self.side(state, instrument, BookSide::Asks);
        let update = json!({
            "symbol": self.symbol.text(),
            "U": before + 1,
            "u": now,
            "pu": before,
            "b": self.encode(&differences(&self.bids, &bids)),
            "a": self.encode(&differences(&self.asks, &asks)),
            "due": millis(due),
        });
        self.sequence = now;
        self.bids = bids;
        self.asks = asks;
        Some(update)
    }

    fn encode(&self, levels: &[(Price, u64)]) -> Vec<[String; 2]> {
        let encode =
            |&(price, shares): &(Price, u64)| [self.scale.price(price), shares.to_string()];
        levels.iter().map(encode).collect()
    }
}
