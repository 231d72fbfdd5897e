//! The WebSocket's channels, and the topics within them.

use rialto_market_data::views::Resolution;
use rialto_protocol::types::{AccountId, Symbol};

/// A channel together with the parameters of a subscription.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Topic {
    Instruments,
    Instrument(Symbol),
    /// The symbol, and the price levels per side.
    Book(Symbol, u16),
    Trades(Symbol),
    Candles(Symbol, Resolution),
    Ticker(Symbol),
    Tickers,
    Stats,
    Host,
    Account(AccountId),
    Orders(AccountId),
    Fills(AccountId),
}

/// A channel of the WebSocket.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Channel {
    Instruments,
    Instrument,
    Book,
    Trades,
    Candles,
    Ticker,
    Tickers,
    Stats,
    Host,
    Account,
    Orders,
    Fills,
}

impl Topic {
    pub(crate) const fn channel(self) -> Channel {
        match self {
            Self::Instruments => Channel::Instruments,
            Self::Instrument(_) => Channel::Instrument,
            Self::Book(..) => Channel::Book,
            Self::Trades(_) => Channel::Trades,
            Self::Candles(..) => Channel::Candles,
            Self::Ticker(_) => Channel::Ticker,
            Self::Tickers => Channel::Tickers,
            Self::Stats => Channel::Stats,
            Self::Host => Channel::Host,
            Self::Account(_) => Channel::Account,
            Self::Orders(_) => Channel::Orders,
            Self::Fills(_) => Channel::Fills,
        }
    }

    pub(crate) const fn symbol(self) -> Option<Symbol> {
        match self {
            Self::Book(symbol, _)
            | Self::Instrument(symbol)
            | Self::Trades(symbol)
            | Self::Candles(symbol, _)
            | Self::Ticker(symbol) => Some(symbol),
            _ => None,
        }
    }

    /// The account of a private topic.
    pub(crate) const fn account(self) -> Option<AccountId> {
        match self {
            Self::Account(account) | Self::Orders(account) | Self::Fills(account) => Some(account),
            _ => None,
        }
    }

    /// Whether the messages of the two topics look alike, so that a client can have only one.
    pub(crate) fn collides_with(self, other: Self) -> bool {
        self == other || matches!((self, other), (Self::Book(a, _), Self::Book(b, _)) if a == b)
    }
}

impl Channel {
    pub(crate) const ALL: [Self; 12] = [
        Self::Instruments,
        Self::Instrument,
        Self::Book,
        Self::Trades,
        Self::Candles,
        Self::Ticker,
        Self::Tickers,
        Self::Stats,
        Self::Host,
        Self::Account,
        Self::Orders,
        Self::Fills,
    ];

    /// Whether updates are events, which a snapshot does not make up for.
    pub(crate) const fn has_events(self) -> bool {
        self.recovery().is_some()
    }

    /// The request with which a client gets the events that it lost.
    pub(crate) const fn recovery(self) -> Option<&'static str> {
        match self {
            Self::Trades => Some("GET /v1/marketdata/trades?symbol=SYMBOL&after=LAST_TRADE_ID"),
            Self::Orders => Some("GET /v1/orders"),
            Self::Fills => Some("GET /v1/execution?startTime=LAST_FILL_TIME"),
            _ => None,
        }
    }

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Instruments => "instruments",
            Self::Instrument => "instrument",
            Self::Book => "book",
            Self::Trades => "trades",
            Self::Candles => "candles",
            Self::Ticker => "ticker",
            Self::Tickers => "tickers",
            Self::Stats => "stats",
            Self::Host => "host",
            Self::Account => "account",
            Self::Orders => "orders",
            Self::Fills => "fills",
        }
    }
}
