//! The connection to the exchange: the messages of the stream in their order, and answers to
//! questions in debug packets.

use std::collections::{HashMap, VecDeque};
use std::io;
use std::time::{Duration, Instant};

use rialto_client::{ClientError, Heard, Incoming, SessionClient};
use rialto_protocol::types::{DisconnectPolicy, Symbol};
use rialto_protocol::wire::inquiry::{Answer, Question};

use crate::CliError;

/// Timeout of a question.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// A logged-in session.
#[derive(Debug)]
pub(super) struct Exchange {
    pub(super) client: SessionClient,
    /// Messages that arrived before the answer to a question.
    unread: VecDeque<Item>,
    /// The client's resumptions that [`Item::Resumed`] has reported.
    resumptions: u32,
    /// The exchange does not answer questions.
    is_mute: bool,
    price_decimals: HashMap<Symbol, Option<u8>>,
}

/// An item of the stream.
#[derive(Debug)]
pub(super) enum Item {
    Message {
        sequence: u64,
        message: Vec<u8>,
    },
    EndOfSession,
    /// The session has come through a failover, and all that it missed is before this item.
    Resumed,
    Failed(ClientError),
}

/// The exchange's treatment of open orders after the session ends.
#[derive(Clone, Copy, Debug)]
pub(super) struct Disconnect {
    pub(super) orders: DisconnectPolicy,
    /// The time from the end of the session until then.
    pub(super) grace: Duration,
}

/// The number of decimals of an instrument's prices.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Decimals {
    Known(u8),
    /// There is no such instrument.
    NoInstrument,
    /// The exchange does not tell.
    Untold,
}

impl Exchange {
    pub(super) fn new(client: SessionClient) -> Self {
        Self {
            client,
            unread: VecDeque::new(),
            resumptions: 0,
            is_mute: false,
            price_decimals: HashMap::new(),
        }
    }

    /// Adds the exchange's reason, or else the likely one, to the error of a closed connection.
    pub(super) fn with_reason(&self, error: CliError) -> CliError {
        if !matches!(error, CliError::Client(ClientError::Closed)) {
            return error;
        }
        let reason = self.client.reason_for_close();
        let message = format!("{error}: {}", reason.escape_debug());
        io::Error::new(io::ErrorKind::ConnectionAborted, message).into()
    }

    /// The next item of the stream, waited for up to `wait`.
    pub(super) fn next(&mut self, wait: Duration) -> Result<Option<Item>, ClientError> {
        if let Some(item) = self.unread.pop_front() {
            return Ok(Some(item));
        }
        if self.resumptions == self.client.resumptions()
            && let Some(incoming) = self.client.receive(wait)?
        {
            return Ok(Some(incoming.into()));
        }
        let has_resumed = self.resumptions != self.client.resumptions();
        self.resumptions = self.client.resumptions();
        Ok(has_resumed.then_some(Item::Resumed))
    }

    /// Sends a request. From a failover until [`Item::Resumed`] it is dropped, because it must not
    /// overtake the earlier requests that are sent again then.
    pub(super) fn send(&mut self, message: &[u8]) -> Result<(), ClientError> {
        self.queue(message)?;
        self.client.flush()
    }

    /// As [`Self::send`], but the request leaves together with the next one that is sent.
    pub(super) fn queue(&mut self, message: &[u8]) -> Result<(), ClientError> {
        if self.resumptions == self.client.resumptions() {
            self.client.queue(message)
        } else {
            Ok(())
        }
    }

    /// The number of the stream's next message, and what the exchange does with open orders; each
    /// only if the exchange tells.
    pub(super) fn session(&mut self) -> (Option<u64>, Option<Disconnect>) {
        let told = self.ask(Question::Session, |answer| match answer {
            Answer::Session { next, orders, grace_ms, .. } => {
                let grace = Duration::from_millis(grace_ms.into());
                Some((next.into(), Disconnect { orders, grace }))
            }
            _ => None,
        });
        (told.map(|(next, _)| next).or(self.client.end()), told.map(|(_, disconnect)| disconnect))
    }

    /// Whether the session ended while a question waited for its answer.
    pub(super) fn has_ended(&self) -> bool {
        matches!(self.unread.back(), Some(Item::EndOfSession))
    }

    /// How many decimals the prices of an instrument have.
    pub(super) fn price_decimals(&mut self, symbol: Symbol) -> Decimals {
        if !self.price_decimals.contains_key(&symbol) {
            let told = self.ask(Question::Instrument(symbol), |answer| match answer {
                Answer::Instrument { symbol: of, price_decimals } => {
                    (of == symbol).then_some(price_decimals)
                }
                _ => None,
            });
            self.price_decimals.extend(told.map(|decimals| (symbol, decimals)));
        }
        match self.price_decimals.get(&symbol) {
            Some(Some(decimals)) => Decimals::Known(*decimals),
            Some(None) => Decimals::NoInstrument,
            None => Decimals::Untold,
        }
    }

    /// Notes the number of decimals that an accepted order has confirmed.
    pub(super) fn learn_price_decimals(&mut self, symbol: Symbol, decimals: u8) {
        self.price_decimals.insert(symbol, Some(decimals));
    }

    /// Asks a question. Messages that arrive before the answer are kept.
    fn ask<T>(&mut self, question: Question, read: impl Fn(Answer) -> Option<T>) -> Option<T> {
        if self.is_mute {
            return None;
        }
        self.is_mute = true;
        // An error of the connection is reported after the messages that have already arrived.
        if matches!(self.client.ask(question), Ok(false)) {
            return None;
        }
        let mut deadline = Instant::now() + ANSWER_TIMEOUT;
        while let Some(left) = deadline.checked_duration_since(Instant::now()) {
            let was_resuming = self.client.is_resuming();
            match self.client.hear(left) {
                // The question was lost with the leader. It is dropped until the failover is over.
                Ok(None) if was_resuming => {
                    let _reported_by_the_next_read = self.client.ask(question);
                    deadline = Instant::now() + ANSWER_TIMEOUT;
                }
                Ok(None) => {}
                Ok(Some(Heard::Answer(answer))) => {
                    if let Some(told) = read(answer) {
                        self.is_mute = false;
                        return Some(told);
                    }
                }
                Ok(Some(Heard::Stream(incoming))) => {
                    let item = Item::from(incoming);
                    let is_last = matches!(item, Item::EndOfSession);
                    self.unread.push_back(item);
                    if is_last {
                        break;
                    }
                }
                Err(error) => {
                    self.unread.push_back(Item::Failed(error));
                    break;
                }
            }
        }
        None
    }
}

impl From<Incoming<'_>> for Item {
    fn from(incoming: Incoming<'_>) -> Self {
        match incoming {
            Incoming::Message { sequence, message } => {
                Self::Message { sequence, message: message.to_vec() }
            }
            Incoming::EndOfSession => Self::EndOfSession,
        }
    }
}
