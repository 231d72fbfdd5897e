//! The session of a port at a live venue: sends the unanswered requests again after a failover,
//! and asks for the decimals of symbols.
//!
//! Each method that reads appends the stream's messages to `items`, as a lockstep replay sends
//! them.

use std::io::{self, Write as _};
use std::ops::Range;
use std::time::{Duration, Instant};

use foldhash::HashMap;
use rialto_protocol::types::{SessionId, Symbol};
use rialto_protocol::wire::inquiry::{Answer, Question};
use rialto_protocol::wire::ouch::Outbound;

use super::clock::Clock;
use super::scale::Scale;
use super::settings::{CredentialsFile, Settings};
use super::unanswered::{MARK, Unanswered};
use crate::lockstep::{Item, OUCH};
use crate::{ClientError, Heard, Incoming, Protocol, SessionClient};

/// The longest wait, so that heartbeats and repeated requests leave in time.
pub(crate) const POLL: Duration = Duration::from_millis(20);
/// The kind of an item that stands for the answer to a mark.
pub(crate) const MARKED: u8 = b'M';
/// Messages that are read in one turn, so that a long day so far need not fit into memory.
const READS_MAX: usize = 4_096;
/// A question is repeated after this time, because the venue drops an answer that finds no room.
const QUESTION_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(crate) struct Port {
    pub(crate) session: SessionClient,
    pub(crate) unanswered: Unanswered,
    pub(crate) patience: Duration,
    feed_decimals: u8,
    scales: HashMap<Symbol, Scale>,
    /// The last answer to a question.
    answer: Option<Answer>,
    pub(crate) clock: Clock,
    /// Whether the last read has left nothing in the socket.
    pub(crate) is_drained: bool,
    pub(crate) has_ended: bool,
}

impl Port {
    /// Logs in, for a stream that begins with the day so far.
    pub(crate) fn open(file: &CredentialsFile, settings: &Settings) -> Result<Self, ClientError> {
        let login = SessionClient::login_at_leader(
            Protocol::Soup,
            &file.get("ouch", "address")?,
            file.login(settings)?,
            SessionId::BLANK,
            1,
            settings.patience,
        );
        let mut session = match login {
            // Strategies match on this error to wait for a trading day.
            Err(ClientError::RefusedBecause(reason, _)) => Err(ClientError::Refused(reason)),
            result => result,
        }?;
        session.set_patience(settings.patience);
        Ok(Self {
            session,
            unanswered: Unanswered::default(),
            patience: settings.patience,
            feed_decimals: file.feed_decimals()?,
            scales: HashMap::default(),
            answer: None,
            clock: Clock::starting_at(0),
            is_drained: false,
            has_ended: false,
        })
    }

    /// Queues a request. After the session's end it is dropped, as one in flight would be, and
    /// [`Unanswered`] names both.
    pub(crate) fn queue(&mut self, message: &[u8]) -> Result<(), ClientError> {
        if !self.has_ended {
            self.session.queue(message)?;
        }
        self.unanswered.sent(message);
        Ok(())
    }

    pub(crate) fn flush(&mut self) -> Result<(), ClientError> {
        if self.has_ended { Ok(()) } else { self.session.flush() }
    }

    /// Sends a mark, and returns its number.
    pub(crate) fn mark(&mut self) -> Result<u64, ClientError> {
        if !self.has_ended {
            self.session.send(&MARK)?;
        }
        Ok(self.unanswered.marked())
    }

    /// Waits this long for a first message, and appends those that have arrived.
    pub(crate) fn read(&mut self, wait: Duration, items: &mut Vec<u8>) -> Result<(), ClientError> {
        if self.has_ended {
            return Ok(());
        }
        let resumptions = self.session.resumptions();
        let was_resuming = self.session.is_resuming();
        self.read_messages(wait, items).inspect_err(|error| {
            if matches!(error, ClientError::Closed) {
                warn(&format!("the session is over: {}", self.session.reason_for_close()));
            }
        })?;
        if self.session.is_resuming() && !was_resuming {
            warn("the connection is lost; reconnecting");
        }
        if self.session.resumptions() != resumptions {
            // The new leader ignores a request that the former one has carried out.
            for message in self.unanswered.messages() {
                self.session.queue(message)?;
            }
            self.session.flush()?;
        }
        Ok(())
    }

    fn read_messages(
        &mut self,
        mut wait: Duration,
        items: &mut Vec<u8>,
    ) -> Result<(), ClientError> {
        let mut arrival = None;
        self.is_drained = true;
        for _ in 0..READS_MAX {
            match self.session.hear(std::mem::take(&mut wait))? {
                None => return Ok(()),
                Some(Heard::Answer(answer)) => {
                    if let Answer::Instrument { symbol, price_decimals: Some(ouch) } = answer {
                        self.scales.insert(symbol, Scale { ouch, feed: self.feed_decimals });
                    }
                    self.answer = Some(answer);
                }
                Some(Heard::Stream(Incoming::EndOfSession)) => {
                    self.has_ended = true;
                    return Ok(());
                }
                Some(Heard::Stream(Incoming::Message { message, .. })) => {
                    let time = *arrival.get_or_insert_with(|| self.clock.now());
                    let kind = if self.unanswered.heard(message) { MARKED } else { OUCH };
                    Item { kind, time, message }.append_to(items);
                }
            }
        }
        self.is_drained = false;
        Ok(())
    }

    /// Reads until `is_done` or the session's end.
    pub(crate) fn read_until(
        &mut self,
        items: &mut Vec<u8>,
        mut is_done: impl FnMut(&mut Self) -> Result<bool, ClientError>,
    ) -> Result<(), ClientError> {
        let start = Instant::now();
        while !self.has_ended && !is_done(self)? {
            if start.elapsed() > self.patience {
                return Err(ClientError::Timeout { what: "answer", after: self.patience });
            }
            self.read(POLL, items)?;
        }
        Ok(())
    }

    /// Asks a question, and waits for an answer that `fits`. `None` if the session ends first.
    pub(crate) fn ask(
        &mut self,
        question: Question,
        items: &mut Vec<u8>,
        fits: impl Fn(&Answer) -> bool,
    ) -> Result<Option<Answer>, ClientError> {
        self.answer = None;
        let mut asked_at: Option<Instant> = None;
        self.read_until(items, |port| {
            if port.answer.as_ref().is_some_and(&fits) {
                return Ok(true);
            }
            if port.session.is_resuming() {
                asked_at = None;
            } else if asked_at.is_none_or(|at| at.elapsed() > QUESTION_INTERVAL) {
                asked_at = Some(Instant::now());
                port.session.ask(question)?;
            }
            Ok(false)
        })?;
        Ok(self.answer.filter(fits))
    }

    pub(crate) fn known_scale(&self, symbol: Symbol) -> Option<Scale> {
        self.scales.get(&symbol).copied()
    }

    /// Asks for a symbol's decimals, unless they are known. Those of a symbol that is not listed
    /// stay unknown.
    pub(crate) fn learn_scale(
        &mut self,
        symbol: Symbol,
        items: &mut Vec<u8>,
    ) -> Result<(), ClientError> {
        // The venue would not understand the question, or repeat the symbol in another way.
        if self.scales.contains_key(&symbol) || !is_well_formed(symbol) {
            return Ok(());
        }
        let fits =
            |it: &Answer| matches!(*it, Answer::Instrument { symbol: of, .. } if of == symbol);
        self.ask(Question::Instrument(symbol), items, fits).map(drop)
    }

    /// As [`Port::learn_scale`], for the symbol that this message of `items` introduces, if any.
    /// Every message of an order follows its Accepted or Replaced.
    pub(crate) fn learn_scale_of(
        &mut self,
        message: Range<usize>,
        items: &mut Vec<u8>,
    ) -> Result<(), ClientError> {
        let symbol = match Outbound::parse(&items[message]) {
            Ok(Outbound::Accepted(it, _)) => it.symbol,
            Ok(Outbound::Replaced(it, _)) => it.symbol,
            _ => return Ok(()),
        };
        self.learn_scale(symbol, items)
    }
}

fn is_well_formed(symbol: Symbol) -> bool {
    symbol.0[0] != b' ' && symbol.0.iter().all(|byte| (b' '..=b'~').contains(byte))
}

/// Prints a warning on standard error.
pub(crate) fn warn(line: &str) {
    let _no_reader = writeln!(io::stderr(), "rialto: {line}");
}
