//! Questions of participants in debug packets, and the answers, for facts that no OUCH message
//! contains.
//!
//! Clients that do not know these questions ignore debug packets.

use std::fmt;

use crate::types::{DisconnectPolicy, Epoch, SessionId, Symbol};

/// A question of a participant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum Question {
    /// `?refusal`, sent with the login request in one segment: asks for the reason if the login is
    /// rejected. The answer is free text.
    Refusal,
    /// `?session`: the length of the stream, what the exchange does with open orders after the
    /// session, and the number of its login.
    Session,
    /// `?instrument ACME`: the number of decimals of the instrument's prices.
    Instrument(Symbol),
    /// `?version`: the active version of the rules.
    Version,
}

/// The words before the session id of the last trading day in the text of a refusal.
#[doc(hidden)]
pub const READ_AS: &str = "; the last one can be read as session ";

/// Finds the session id of the last trading day in the text of a refusal.
#[doc(hidden)]
#[must_use]
pub fn ended_session(refusal: &str) -> Option<SessionId> {
    SessionId::new(refusal.split_once(READ_AS)?.1)
}

/// The beginning of a refusal for which the secret was not checked. SoupBinTCP has no code for
/// that, so these bytes are part of the protocol, as those of [`READ_AS`] are.
#[doc(hidden)]
pub const BACK_OFF: &str = "too many failures, wait ";

/// Whether a refusal is a back-off after failed logins, and no verdict on the secret.
#[doc(hidden)]
#[must_use]
pub fn is_back_off(refusal: &str) -> bool {
    refusal.starts_with(BACK_OFF)
}

/// The words before the number of the port's last login, in the refusal of [`SessionId::PROBE`].
#[doc(hidden)]
pub const LAST_LOGIN: &str = "the port's last login is ";

/// Finds the number of the port's last login in the text of a refusal.
#[doc(hidden)]
#[must_use]
pub fn last_login(refusal: &str) -> Option<Epoch> {
    refusal.strip_prefix(LAST_LOGIN)?.parse().ok().map(Epoch)
}

/// The text of the debug packet that a session gets when another login ends it.
#[doc(hidden)]
pub const REPLACED: &str = "another program has logged in to the port";

/// An answer of the exchange.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum Answer {
    /// `session next=17 orders=cancel grace_ms=10000 login=93`, or `orders=keep`.
    Session {
        /// Sequence of the stream's next message.
        next: u32,
        /// The treatment of open orders when the session is lost or logged out.
        orders: DisconnectPolicy,
        /// How long the port may take to log in again before that happens, in milliseconds.
        grace_ms: u32,
        /// The number of the session's login. Later logins have higher ones. 0.2.0 names none.
        login: Option<Epoch>,
    },
    /// `instrument ACME price_decimals=2`, or `instrument ACME unknown`.
    Instrument {
        /// The instrument's symbol.
        symbol: Symbol,
        /// `None` if the instrument does not exist.
        price_decimals: Option<u8>,
    },
    /// `version 2`.
    Version(u32),
}

impl Question {
    /// Parses the text of a debug packet; `None` if it is not a question.
    #[doc(hidden)]
    #[must_use]
    pub fn parse(text: &[u8]) -> Option<Self> {
        Some(match str::from_utf8(text).ok()? {
            "?refusal" => Self::Refusal,
            "?session" => Self::Session,
            "?version" => Self::Version,
            other => Self::Instrument(Symbol::new(other.strip_prefix("?instrument ")?)?),
        })
    }
}

impl fmt::Display for Question {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refusal => f.write_str("?refusal"),
            Self::Session => f.write_str("?session"),
            Self::Version => f.write_str("?version"),
            Self::Instrument(symbol) => write!(f, "?instrument {symbol}"),
        }
    }
}

impl Answer {
    /// Parses the text of a debug packet; `None` if it is not an answer. Later versions may append
    /// words.
    #[doc(hidden)]
    #[must_use]
    pub fn parse(text: &[u8]) -> Option<Self> {
        let mut words = str::from_utf8(text).ok()?.split(' ');
        match words.next()? {
            "session" => Some(Self::Session {
                next: value(words.next(), "next=")?.parse().ok()?,
                orders: match value(words.next(), "orders=")? {
                    "keep" => DisconnectPolicy::Keep,
                    "cancel" => DisconnectPolicy::Cancel,
                    _ => return None,
                },
                grace_ms: value(words.next(), "grace_ms=")?.parse().ok()?,
                login: value(words.next(), "login=").and_then(|it| it.parse().ok()).map(Epoch),
            }),
            "instrument" => {
                // A symbol may have spaces, as `BRK A` does.
                let mut symbol = words.next()?.to_owned();
                let price_decimals = loop {
                    let word = words.next()?;
                    match word.strip_prefix("price_decimals=") {
                        Some(decimals) => break Some(decimals.parse().ok()?),
                        None if word == "unknown" => break None,
                        None => symbol.extend([" ", word]),
                    }
                };
                Some(Self::Instrument { symbol: Symbol::new(&symbol)?, price_decimals })
            }
            "version" => Some(Self::Version(words.next()?.parse().ok()?)),
            _ => None,
        }
    }
}

fn value<'a>(word: Option<&'a str>, key: &str) -> Option<&'a str> {
    word?.strip_prefix(key)
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Session { next, orders, grace_ms, login } => {
                let orders = match orders {
                    DisconnectPolicy::Keep => "keep",
                    DisconnectPolicy::Cancel => "cancel",
                };
                write!(f, "session next={next} orders={orders} grace_ms={grace_ms}")?;
                login.map_or(Ok(()), |login| write!(f, " login={}", login.0))
            }
            Self::Instrument { symbol, price_decimals: Some(decimals) } => {
                write!(f, "instrument {symbol} price_decimals={decimals}")
            }
            Self::Instrument { symbol, price_decimals: None } => {
                write!(f, "instrument {symbol} unknown")
            }
            Self::Version(version) => write!(f, "version {version}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn questions_and_answers_are_parsed_back_and_other_text_is_neither() {
        let [symbol, class] = ["ACME", "BRK A"].map(|text| Symbol::new(text).unwrap());
        for (question, text) in [
            (Question::Refusal, "?refusal"),
            (Question::Session, "?session"),
            (Question::Version, "?version"),
            (Question::Instrument(symbol), "?instrument ACME"),
            (Question::Instrument(class), "?instrument BRK A"),
        ] {
            assert_eq!(question.to_string(), text);
            assert_eq!(Question::parse(text.as_bytes()), Some(question));
        }
        let (orders, grace_ms) = (DisconnectPolicy::Cancel, 10_000);
        for (answer, text) in [
            (Answer::Version(2), "version 2"),
            (
                Answer::Session { next: 17, orders, grace_ms, login: None },
                "session next=17 orders=cancel grace_ms=10000",
            ),
            (
                Answer::Session { next: 17, orders, grace_ms, login: Some(Epoch(93)) },
                "session next=17 orders=cancel grace_ms=10000 login=93",
            ),
            (
                Answer::Instrument { symbol, price_decimals: Some(2) },
                "instrument ACME price_decimals=2",
            ),
            (Answer::Instrument { symbol, price_decimals: None }, "instrument ACME unknown"),
            (
                Answer::Instrument { symbol: class, price_decimals: Some(0) },
                "instrument BRK A price_decimals=0",
            ),
        ] {
            assert_eq!(answer.to_string(), text);
            assert_eq!(Answer::parse(text.as_bytes()), Some(answer));
            assert_eq!(Answer::parse(format!("{text} more=1").as_bytes()), Some(answer));
        }
        for text in ["", "hello", "?session now", "?instrument", "?instrument TOOLONGSYM", "\u{e9}"]
        {
            assert_eq!(Question::parse(text.as_bytes()), None, "{text}");
            assert_eq!(Answer::parse(text.as_bytes()), None, "{text}");
        }
    }
}
