//! The `tickers` channel: the tickers of all instruments.

use std::collections::BTreeMap;

use rialto_market_data::views::Instrument;
use rialto_protocol::types::Symbol;
use serde_json::{Value, json};

use crate::market::books::Books;
use crate::views::ticker_of;

/// The tickers as last published.
#[derive(Debug, Default)]
pub(super) struct Tickers(BTreeMap<Symbol, (Version, Value)>);

/// An instrument's feed sequence number and that of its definition. While both stay the same, so
/// does its ticker, and it need not be computed.
type Version = (u64, u64);

impl Tickers {
    pub(super) fn new(state: &Books) -> Self {
        let mut tickers = Self::default();
        tickers.update(state);
        tickers
    }

    pub(super) fn snapshot(&self) -> Value {
        json!({ "tickers": self.0.values().map(|(_, ticker)| ticker).collect::<Vec<_>>() })
    }

    /// The tickers that changed since the last call.
    pub(super) fn update(&mut self, state: &Books) -> Option<Value> {
        let is_listed = |instrument: &&Instrument| !instrument.defined.event.is_retired();
        let mut changed = Vec::new();
        for instrument in state.view().instruments().iter().filter(is_listed) {
            let version = (instrument.feed_sequence, instrument.defined.sequence);
            let known = self.0.get(&instrument.symbol());
            if known.is_some_and(|(known, _)| *known == version) {
                continue;
            }
            let ticker = json!(ticker_of(state, instrument));
            if known.is_none_or(|(_, known)| *known != ticker) {
                changed.push(ticker.clone());
            }
            self.0.insert(instrument.symbol(), (version, ticker));
        }
        (!changed.is_empty()).then(|| json!({ "tickers": changed }))
    }
}
