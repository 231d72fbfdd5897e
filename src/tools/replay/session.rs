//! The replay's OUCH session: sends requests in batches, and counts the answers.
//!
//! A cancel may get no answer, so the session cannot count answers to learn how far the node is.
//! It sends an Account Query as a *mark* instead, whose answer follows all earlier ones.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use rialto_client::{ClientError, Credentials, Heard, Incoming, Protocol, SessionClient};
use rialto_protocol::types::{
    self, Liquidity, Price, Quantity, RejectReason, SessionId, Symbol, TimeInForce, UserRefNum,
};
use rialto_protocol::wire::inquiry::{Answer, Question};
use rialto_protocol::wire::ouch::{AccountQuery, Cancel, Enter, Options, Outbound};

use crate::convert::{Fill, Kind, Request};
use crate::error::Result;
use crate::record::{Side, Terms};
use crate::survey::Survey;
use crate::units::DECIMALS;
use crate::verify::{Check, Verifier};

/// Messages of one write.
const BATCH: u64 = 256;
/// Messages in flight. Their answers fit into the sockets' buffers, so neither side blocks.
const WINDOW: u64 = 2_048;
/// Questions in flight. The node drops an answer for which it has no room.
const QUESTIONS: usize = 64;
const TIMEOUT: Duration = Duration::from_mins(1);
/// Symbols that an error names.
const NAMED_MAX: usize = 10;

pub(crate) struct Session {
    client: SessionClient,
    /// By book: its symbol, and the decimals of its prices at the node.
    instruments: Vec<(Symbol, u8)>,
    /// The last user reference number that the port used before the replay.
    offset: u32,
    /// Counts of messages: queued in all, written, and known to be processed.
    queued: u64,
    written: u64,
    processed: u64,
    /// Unanswered marks: the count of messages up to each, and what is to be checked then.
    marks: VecDeque<(u64, Option<Check>)>,
    pub(crate) answers: Answers,
    pub(crate) verifier: Option<Verifier>,
}

/// Counts of what the node answered.
#[derive(Debug, Default)]
pub(crate) struct Answers {
    /// By OUCH reject code.
    pub(crate) rejected: BTreeMap<u16, u64>,
    /// Trades between two orders of the replay.
    pub(crate) trades: u64,
    /// Trades with other participants, and their shares.
    pub(crate) with_others: (u64, u64),
    /// Match number and shares of the last execution, unless its other side is ours, too.
    unpaired: Option<(u64, u32)>,
}

impl Answers {
    pub(crate) fn executed(&mut self, match_number: u64, shares: u32) {
        if self.unpaired.take_if(|(unpaired, _)| *unpaired == match_number).is_some() {
            self.trades += 1;
            self.with_others.0 -= 1;
            self.with_others.1 -= u64::from(shares);
        } else {
            self.unpaired = Some((match_number, shares));
            self.with_others.0 += 1;
            self.with_others.1 += u64::from(shares);
        }
    }
}

pub(crate) fn order_of(
    number: UserRefNum,
    symbol: Symbol,
    price: Price,
    terms: Terms,
    kind: Kind,
) -> Enter {
    let side = if terms.side == Side::Buy { types::Side::Buy } else { types::Side::Sell };
    let time_in_force =
        if kind == Kind::Immediate { TimeInForce::ImmediateOrCancel } else { TimeInForce::Day };
    let mut order = Enter::new(number, side, Quantity(terms.shares), symbol, price, time_in_force);
    order.display = if kind == Kind::Hidden { b'N' } else { b'Y' };
    order
}

/// Converts a price between two numbers of decimals; `None` if that would change it.
fn rescale(price: u64, from: u8, to: u8) -> Option<u64> {
    let factor = 10_u64.checked_pow(from.abs_diff(to).into())?;
    if to >= from {
        price.checked_mul(factor)
    } else {
        price.is_multiple_of(factor).then(|| price / factor)
    }
}

impl Session {
    /// Logs in, and checks that the node lists the record's symbols.
    pub(crate) fn open(address: SocketAddr, login: Credentials, survey: &Survey) -> Result<Self> {
        let client =
            SessionClient::login_by(Protocol::Soup, address, login, SessionId::BLANK, 0, TIMEOUT)?;
        let mut session = Self {
            client,
            instruments: survey.symbols.names.iter().map(|&symbol| (symbol, DECIMALS)).collect(),
            offset: 0,
            queued: 0,
            written: 0,
            processed: 0,
            marks: VecDeque::new(),
            answers: Answers::default(),
            verifier: None,
        };
        let symbols: Vec<_> = survey.listings().map(|(_, listing)| listing.symbol).collect();
        let mut unknown = Vec::new();
        for symbols in symbols.chunks(QUESTIONS) {
            for (symbol, decimals) in session.ask(symbols)? {
                match (survey.symbols.find(symbol), decimals) {
                    (Some(book), Some(decimals)) => session.instruments[book].1 = decimals,
                    _ => unknown.push(symbol.text()),
                }
            }
        }
        if unknown.is_empty() {
            return Ok(session);
        }
        let count = unknown.len();
        let named = unknown[..unknown.len().min(NAMED_MAX)].join(", ");
        Err(format!(
            "the node does not list {count} of the record's symbols: {named}; add them to its \
             market, or choose others with --symbols"
        )
        .into())
    }

    /// Learns the port's next number, and returns the price decimals of the symbols.
    fn ask(&mut self, symbols: &[Symbol]) -> Result<Vec<(Symbol, Option<u8>)>> {
        for &symbol in symbols {
            self.client.ask(Question::Instrument(symbol))?;
        }
        self.client.send(&[AccountQuery::KIND])?;
        let mut told = Vec::new();
        loop {
            match self.client.hear(TIMEOUT)?.ok_or_else(silence)? {
                Heard::Answer(Answer::Instrument { symbol, price_decimals }) => {
                    told.push((symbol, price_decimals));
                }
                Heard::Answer(_) => {}
                Heard::Stream(incoming) => {
                    if let Outbound::AccountAnswer(answer, _) = parse(incoming)? {
                        self.offset = answer.next_user_ref_num.get().wrapping_sub(1);
                        return Ok(told);
                    }
                }
            }
        }
    }

    pub(crate) fn send(&mut self, request: Request) -> Result<()> {
        let (Request::Enter { number, .. } | Request::Cancel { number, .. }) = request;
        let number = number.checked_add(self.offset).filter(|number| *number < u32::MAX);
        let used_up =
            || "the port has no user reference numbers left today; use another".to_owned();
        let number = UserRefNum(number.ok_or_else(used_up)?);
        let options = Options::default();
        match request {
            Request::Cancel { total, .. } => {
                self.client.cancel(&Cancel::new(number, Quantity(total)), &options)?;
            }
            Request::Enter { book, terms, kind, .. } => {
                let (symbol, decimals) = self.instruments[book];
                let Some(price) = rescale(terms.price.into(), DECIMALS, decimals) else {
                    *self.answers.rejected.entry(RejectReason::InvalidPrice.code()).or_default() +=
                        1;
                    return Ok(());
                };
                let order = order_of(number, symbol, Price(price), terms, kind);
                self.client.enter(&order, &options)?;
            }
        }
        self.queued += 1;
        if self.queued - self.written >= BATCH { self.mark(None) } else { Ok(()) }
    }

    /// Queues a mark. Writes the batch if it is full, and waits until the window has room.
    pub(crate) fn mark(&mut self, check: Option<Check>) -> Result<()> {
        self.client.queue(&[AccountQuery::KIND])?;
        self.queued += 1;
        self.marks.push_back((self.queued, check));
        if self.queued - self.written >= BATCH { self.await_at_most(WINDOW) } else { Ok(()) }
    }

    /// Waits until the node has processed everything.
    pub(crate) fn drain(&mut self) -> Result<()> {
        self.mark(None)?;
        self.await_at_most(0)
    }

    fn await_at_most(&mut self, in_flight: u64) -> Result<()> {
        self.client.flush()?;
        self.written = self.queued;
        while self.queued - self.processed > in_flight {
            if !self.hear(TIMEOUT)? {
                return Err(silence().into());
            }
        }
        Ok(())
    }

    /// Writes what is queued, and takes answers for this long. This also sends the heartbeats.
    pub(crate) fn listen(&mut self, time: Duration) -> Result<()> {
        let end = Instant::now() + time;
        while self.hear(end.saturating_duration_since(Instant::now()))? {}
        Ok(())
    }

    /// Takes one answer. Returns false if none came in time.
    fn hear(&mut self, timeout: Duration) -> Result<bool> {
        let Some(incoming) = self.client.receive(timeout)? else { return Ok(false) };
        match (parse(incoming)?, &mut self.verifier) {
            (Outbound::AccountAnswer(..), verifier) => {
                let (processed, check) = self.marks.pop_front().unwrap_or((self.processed, None));
                self.processed = processed;
                if let Some((verifier, check)) = verifier.as_mut().zip(check) {
                    verifier.check(&check)?;
                }
            }
            (Outbound::Rejected(rejected, _), _) => {
                *self.answers.rejected.entry(rejected.reason.get()).or_default() += 1;
            }
            (Outbound::Executed(executed, _), verifier) => {
                let shares = executed.quantity.get();
                self.answers.executed(executed.match_number.get(), shares);
                if let Some(verifier) = verifier {
                    let number = executed.user_ref_num.get().wrapping_sub(self.offset);
                    let book = verifier.reduced(number, shares);
                    if let Some(book) =
                        book.filter(|_| executed.liquidity != Liquidity::Removed.byte())
                    {
                        let price = ours(executed.price.get(), self.instruments[book].1);
                        verifier.filled(book, Fill { number, price, shares });
                    }
                }
            }
            (Outbound::Accepted(order, _), Some(verifier)) => {
                if let Some(book) = verifier.book_of(order.symbol)
                    && order.time_in_force == TimeInForce::Day.byte()
                {
                    let side = if order.side == b'B' { Side::Buy } else { Side::Sell };
                    let price = ours(order.price.get(), self.instruments[book].1);
                    let terms = Terms { side, price, shares: order.quantity.get() };
                    let number = order.user_ref_num.get().wrapping_sub(self.offset);
                    verifier.accepted(book, number, terms, order.display == b'N');
                }
            }
            (Outbound::Canceled(canceled, _), Some(verifier)) => {
                let number = canceled.user_ref_num.get().wrapping_sub(self.offset);
                verifier.reduced(number, canceled.quantity.get());
            }
            (Outbound::AiqCanceled(canceled, _), verifier) => {
                *self.answers.rejected.entry(SELF_MATCH).or_default() += 1;
                let number = canceled.user_ref_num.get().wrapping_sub(self.offset);
                verifier.as_mut().map(|verifier| verifier.reduced(number, canceled.quantity.get()));
            }
            _ => {}
        }
        Ok(true)
    }

    pub(crate) fn close(self) -> Result<()> {
        Ok(self.client.logout()?)
    }
}

/// Stands among the reject codes for cancels by self-match prevention.
pub(crate) const SELF_MATCH: u16 = 0;

/// A price of the node with four decimals; 0, which no record has, if there is none.
fn ours(price: u64, decimals: u8) -> u32 {
    rescale(price, decimals, DECIMALS).and_then(|price| price.try_into().ok()).unwrap_or(0)
}

fn parse(incoming: Incoming<'_>) -> Result<Outbound<'_>> {
    match incoming {
        Incoming::Message { message, .. } => {
            Ok(Outbound::parse(message)
                .map_err(|why| format!("the port is not OUCH 5.0: {why}"))?)
        }
        Incoming::EndOfSession => Err("the node's trading day has ended".to_owned().into()),
    }
}

const fn silence() -> ClientError {
    ClientError::Timeout { what: "answer from the node", after: TIMEOUT }
}
