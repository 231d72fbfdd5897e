//! The best price levels of an instrument, and what changed among them.

use rialto_broker::levels::{Levels as Side, differences, levels};
use rialto_engine::matching::BookSide;
use rialto_market_data::views::Instrument;
use rialto_protocol::types::{Nanos, Price, Symbol};
use serde_json::{Value, json};

use crate::market::State;
use crate::number::{Scale, millis};

/// The levels as readers have them.
#[derive(Debug)]
pub(super) struct Levels {
    symbol: Symbol,
    depth: u16,
    scale: Scale,
    /// The feed's number of the instrument's last message that is in them.
    sequence: u64,
    bids: Side,
    asks: Side,
}

impl Levels {
    pub(super) fn new(state: &State, symbol: Symbol, depth: u16) -> Self {
        let scale = Scale { decimals: 0, shown: 0 };
        let (bids, asks) = (Vec::new(), Vec::new());
        let mut levels = Self { symbol, depth, scale, sequence: 0, bids, asks };
        if let Some(instrument) = state.view().find(symbol) {
            levels.scale = Scale::of(instrument);
            levels.sequence = instrument.feed_sequence;
            levels.bids = levels.side(state, instrument, BookSide::Bids);
            levels.asks = levels.side(state, instrument, BookSide::Asks);
        }
        levels
    }

    fn side(&self, state: &State, instrument: &Instrument, side: BookSide) -> Side {
        levels(state.view(), instrument.id(), side, self.depth.into())
    }

    pub(super) fn picture(&self) -> Value {
        json!({
            "symbol": self.symbol.text(),
            "u": self.sequence,
            "bids": self.write(&self.bids),
            "asks": self.write(&self.asks),
        })
    }

    /// The changes since the last call: levels that are new or have another size, and with 0 shares
    /// those that are no more among the best.
    pub(super) fn news(&mut self, state: &State, due: Nanos) -> Option<Value> {
        let instrument = state.view().find(self.symbol)?;
        let (before, now) = (self.sequence, instrument.feed_sequence);
        if now == before {
            return None;
        }
        let bids = self.side(state, instrument, BookSide::Bids);
        let asks = self.side(state, instrument, BookSide::Asks);
        let news = json!({
            "symbol": self.symbol.text(),
            "U": before + 1,
            "u": now,
            "pu": before,
            "b": self.write(&differences(&self.bids, &bids)),
            "a": self.write(&differences(&self.asks, &asks)),
            "due": millis(due),
        });
        (self.sequence, self.bids, self.asks) = (now, bids, asks);
        Some(news)
    }

    fn write(&self, levels: &[(Price, u64)]) -> Vec<[String; 2]> {
        let write = |&(price, shares): &(Price, u64)| [self.scale.price(price), shares.to_string()];
        levels.iter().map(write).collect()
    }
}
