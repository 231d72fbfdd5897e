//! The requests of a WebSocket client, and the subscriptions that result from them.

use rialto_protocol::types::{AccountId, Symbol};
use serde::Deserialize;

use crate::hub::{Channel, Topic};
use crate::market::books::Books;
use crate::wire::error::ApiError;
use crate::wire::params;

/// Maximum subscriptions of one connection.
const SUBSCRIPTIONS_MAX: usize = 200;
/// The book depths on offer, in price levels per side, and the default.
const DEPTHS: [u16; 6] = [5, 10, 20, 50, 100, 500];
const DEFAULT_DEPTH: u16 = 50;

/// A message from a client.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "lowercase", tag = "op")]
pub(super) enum Request {
    /// Replaces all subscriptions to the channel.
    Subscribe(Selection),
    /// Keeps the other subscriptions to the channel.
    Add(Selection),
    /// Ends the subscriptions to the channel, or those of some symbols.
    Unsubscribe { channel: String, symbol: Option<String>, symbols: Option<Vec<String>> },
}

/// Topics of one channel.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Selection {
    channel: String,
    symbol: Option<String>,
    symbols: Option<Vec<String>>,
    depth: Option<u16>,
    resolution: Option<String>,
}

/// The subscriptions that a request ends, and those that it then starts.
#[derive(Debug)]
pub(super) struct Effect {
    pub(super) ended: Vec<Topic>,
    pub(super) started: Vec<Topic>,
}

impl Request {
    /// The effect on a client that has the subscriptions `topics`. `account` is the client's, or
    /// the reason why it has none.
    pub(super) fn effect(
        self,
        topics: &[Topic],
        account: &Result<AccountId, ApiError>,
        state: &Books,
    ) -> Result<Effect, ApiError> {
        let select = |is_ended: &dyn Fn(Topic) -> bool| -> Vec<_> {
            topics.iter().copied().filter(|topic| is_ended(*topic)).collect()
        };
        let (ended, started) = match self {
            Self::Subscribe(selection) => {
                let channel = parse_channel(&selection.channel)?;
                (select(&|old| old.channel() == channel), selection.topics(account, state)?)
            }
            Self::Add(selection) => {
                let started = selection.topics(account, state)?;
                (select(&|old| started.iter().any(|new| new.collides_with(old))), started)
            }
            Self::Unsubscribe { channel, symbol, symbols } => {
                let channel = parse_channel(&channel)?;
                let is_all = symbol.is_none() && symbols.is_none();
                // Not looked up in the market, which may no longer have the symbol.
                let named = symbol.iter().chain(symbols.iter().flatten());
                let named: Vec<_> = named.filter_map(|symbol| Symbol::new(symbol)).collect();
                let is_named = |old: Topic| old.symbol().is_some_and(|own| named.contains(&own));
                (select(&|old| old.channel() == channel && (is_all || is_named(old))), Vec::new())
            }
        };
        if topics.len() - ended.len() + started.len() > SUBSCRIPTIONS_MAX {
            let message = format!(
                "a connection may have {SUBSCRIPTIONS_MAX} subscriptions; open another one, or use \
                 the channel tickers"
            );
            return Err(ApiError::invalid("TOO_MANY_SUBSCRIPTIONS", message));
        }
        Ok(Effect { ended, started })
    }
}

impl Selection {
    fn topics(
        &self,
        account: &Result<AccountId, ApiError>,
        state: &Books,
    ) -> Result<Vec<Topic>, ApiError> {
        let topic = match parse_channel(&self.channel)? {
            Channel::Book => {
                return self.each(state, |symbol| Ok(Topic::Book(symbol, depth_of(self.depth)?)));
            }
            Channel::Instrument => return self.each(state, |symbol| Ok(Topic::Instrument(symbol))),
            Channel::Trades => return self.each(state, |symbol| Ok(Topic::Trades(symbol))),
            Channel::Candles => {
                let resolution = || params::resolution(self.resolution.as_deref().unwrap_or("1m"));
                return self.each(state, |symbol| Ok(Topic::Candles(symbol, resolution()?)));
            }
            Channel::Ticker => return self.each(state, |symbol| Ok(Topic::Ticker(symbol))),
            _ if self.symbols.is_some() => {
                return Err(ApiError::invalid(
                    "INVALID_PARAMETER",
                    "this channel takes no symbols",
                ));
            }
            Channel::Instruments => Topic::Instruments,
            Channel::Tickers => Topic::Tickers,
            Channel::Stats => Topic::Stats,
            Channel::Host => Topic::Host,
            Channel::Account => Topic::Account(account.clone()?),
            Channel::Orders => Topic::Orders(account.clone()?),
            Channel::Fills => Topic::Fills(account.clone()?),
        };
        Ok(vec![topic])
    }

    /// One topic for each symbol, in the order of the request.
    fn each(
        &self,
        state: &Books,
        topic: impl Fn(Symbol) -> Result<Topic, ApiError>,
    ) -> Result<Vec<Topic>, ApiError> {
        let mut topics = Vec::new();
        for symbol in self.symbol.iter().chain(self.symbols.iter().flatten()) {
            let named = |error: ApiError| ApiError {
                message: format!("{symbol}: {}", error.message),
                ..error
            };
            let topic = topic(state.find(symbol).map_err(named)?.symbol())?;
            if !topics.contains(&topic) {
                topics.push(topic);
            }
        }
        if topics.is_empty() {
            return Err(ApiError::invalid("INVALID_PARAMETER", "this channel needs a symbol"));
        }
        Ok(topics)
    }
}

/// Only a few depths are offered, because updates are computed once per depth for all subscribers.
fn depth_of(requested: Option<u16>) -> Result<u16, ApiError> {
    let depth = requested.unwrap_or(DEFAULT_DEPTH);
    let message = "depth must be 5, 10, 20, 50, 100 or 500";
    let error = || ApiError::invalid("INVALID_DEPTH", message);
    DEPTHS.contains(&depth).then_some(depth).ok_or_else(error)
}

fn parse_channel(channel: &str) -> Result<Channel, ApiError> {
    let known = Channel::ALL.into_iter().find(|known| known.name() == channel);
    known.ok_or_else(|| {
        let names = Channel::ALL.map(Channel::name).join(", ");
        ApiError::invalid("UNKNOWN_CHANNEL", format!("unknown channel; the channels are {names}"))
    })
}
