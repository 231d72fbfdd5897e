//! A broker of the drill. It enters orders at a steady rate, reconnects when its connection is
//! lost, and enters unacknowledged orders again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::Sender;
use std::thread;
use std::time::{Duration, Instant};

use rialto_client::{ClientError, Credentials, Incoming, SessionClient};
use rialto_config::secrets::PortSecrets;
use rialto_protocol::types::{Price, Quantity, SessionId, Side, Symbol, TimeInForce, UserRefNum};
use rialto_protocol::wire::ouch::{Enter, Options, Outbound};

use crate::LabError;
use crate::network::credentials;
use crate::network::site::{ORDER_ENTRY, port};

/// Limit of unacknowledged orders, in seconds of the broker's rate.
const WINDOW_SECONDS: u32 = 2;
/// Timeouts of a connection attempt and of an acknowledgement.
const CONNECT_MAX: Duration = Duration::from_millis(250);
const ANSWER_MAX: Duration = Duration::from_secs(2);
/// Pause between two attempts to connect.
const RETRY: Duration = Duration::from_millis(2);
const POLL_INTERVAL: Duration = Duration::from_millis(1);
/// A replay is complete after this much silence.
const REPLAYED: Duration = Duration::from_secs(1);
/// Time limit for the remaining acknowledgements when the drill ends.
const END_MAX: Duration = Duration::from_secs(30);

/// A broker places one order in `QUOTE_EVERY` away from the market, up to order number
/// `QUOTES_UNTIL` and at one of `QUOTE_LEVELS` prices, so that the books that are compared are not
/// empty.
const QUOTE_EVERY: u32 = 25;
const QUOTES_UNTIL: u32 = 25_000;
const QUOTE_LEVELS: u32 = 20;
/// The price at which brokers trade, and the tick size.
const PRICE: u64 = 250_000;
const TICK: u64 = 100;

/// A broker: its credentials and its orders.
#[derive(Clone)]
pub(crate) struct BrokerPlan {
    credentials: Credentials,
    /// Orders a second.
    rate: u32,
    side: Side,
    /// Whether its orders rest in the book until another broker trades with them.
    rests: bool,
}

/// The answers that a broker has received.
#[derive(Default)]
pub(crate) struct Traded {
    pub(crate) acknowledged: BTreeSet<u32>,
    pub(crate) rejected: u64,
    /// Number of connections on which an order was acknowledged.
    pub(crate) connections: usize,
}

/// A broker's position in its orders and in the messages it receives.
struct State {
    session: SessionId,
    /// The number of the stream's next message.
    next_sequence: u64,
    next_order: u32,
    waiting: BTreeMap<u32, Instant>,
    traded: Traded,
}

impl BrokerPlan {
    /// The broker with this `number`, from 0, of `brokers`. Each odd broker sells to the one before
    /// it.
    pub(crate) fn new(
        number: u32,
        brokers: u32,
        rate: u32,
        secrets: &PortSecrets,
    ) -> Result<Self, LabError> {
        let credentials = credentials(secrets, &port(number + 1)).ok_or(LabError::Credentials)?;
        let side = if number.is_multiple_of(2) { Side::Buy } else { Side::Sell };
        let rests = number | 1 < brokers;
        Ok(Self { credentials, rate, side, rests })
    }

    /// Trades until `stop` is set and all orders are acknowledged. Sends to `back` the time when
    /// the first new order on each new connection is acknowledged.
    pub(crate) fn trade(&self, stop: &AtomicBool, back: &Sender<Instant>) -> Traded {
        let mut state = State::new();
        let mut ended_by = None;
        loop {
            if stop.load(Ordering::Relaxed) {
                let end = *ended_by.get_or_insert_with(|| Instant::now() + END_MAX);
                if state.waiting.is_empty() || Instant::now() > end {
                    return state.traded;
                }
            }
            if let Some(client) = self.connect(&state) {
                // However the connection ended, the next one continues from `state`.
                let _ended = self.trade_on(client, &mut state, stop, back);
            } else {
                thread::sleep(RETRY);
            }
        }
    }

    fn connect(&self, state: &State) -> Option<SessionClient> {
        let (session, next) = (state.session, state.next_sequence);
        let address = ORDER_ENTRY.into();
        SessionClient::login(address, self.credentials, session, next, CONNECT_MAX).ok()
    }

    fn trade_on(
        &self,
        mut client: SessionClient,
        state: &mut State,
        stop: &AtomicBool,
        back: &Sender<Instant>,
    ) -> Result<(), ClientError> {
        state.session = client.session();
        let first_new = state.next_order;
        let mut is_back = false;
        for (number, since) in &mut state.waiting {
            client.enter(&self.order(*number), &Options::default())?;
            *since = Instant::now();
        }
        client.flush()?;
        let (window, interval) = (self.window(), Duration::from_secs(1) / self.rate);
        let mut next_at = Instant::now();
        loop {
            let now = Instant::now();
            if stop.load(Ordering::Relaxed) {
                if state.waiting.is_empty() {
                    return Ok(());
                }
            } else if now >= next_at && state.waiting.len() < window {
                client.enter(&self.order(state.next_order), &Options::default())?;
                client.flush()?;
                state.waiting.insert(state.next_order, now);
                state.next_order += 1;
                next_at = now.max(next_at + interval);
            }
            let wait = next_at.saturating_duration_since(now).min(POLL_INTERVAL);
            match client.receive(wait)? {
                None => {}
                Some(Incoming::EndOfSession) => return Ok(()),
                Some(Incoming::Message { sequence, message }) => {
                    state.next_sequence = sequence + 1;
                    let answered = state.hear(message);
                    if answered.is_some_and(|number| number >= first_new) && !is_back {
                        is_back = true;
                        state.traded.connections += 1;
                        let _nobody_listens = back.send(Instant::now());
                    }
                }
            }
            let oldest = state.waiting.values().next();
            if oldest.is_some_and(|since| since.elapsed() > ANSWER_MAX) {
                return Ok(());
            }
        }
    }

    fn window(&self) -> usize {
        (self.rate * WINDOW_SECONDS) as usize
    }

    fn order(&self, number: u32) -> Enter {
        let is_quote = number <= QUOTES_UNTIL && number.is_multiple_of(QUOTE_EVERY);
        let away =
            if is_quote { TICK * u64::from(1 + number / QUOTE_EVERY % QUOTE_LEVELS) } else { 0 };
        Enter::new(
            UserRefNum(number),
            self.side,
            Quantity(100),
            Symbol::new("ACME").expect("four letters"),
            Price(if self.side == Side::Buy { PRICE - away } else { PRICE + away }),
            if self.rests || is_quote { TimeInForce::Day } else { TimeInForce::ImmediateOrCancel },
        )
    }
}

impl State {
    fn new() -> Self {
        let (waiting, traded) = Default::default();
        Self { session: SessionId::BLANK, next_sequence: 1, next_order: 1, waiting, traded }
    }

    /// Returns the number of the order that `message` answers, if any.
    fn hear(&mut self, message: &[u8]) -> Option<u32> {
        let number = match Outbound::parse(message).ok()? {
            Outbound::Accepted(accepted, _) => {
                let number = u32::from(accepted.user_ref_num);
                self.traded.acknowledged.insert(number);
                number
            }
            Outbound::Rejected(rejected, _) => {
                self.traded.rejected += 1;
                u32::from(rejected.user_ref_num)
            }
            _ => return None,
        };
        self.waiting.remove(&number);
        Some(number)
    }
}

/// Reads all messages of a broker's day, and returns how often each of its orders was accepted.
pub(crate) fn heard_of(broker: &BrokerPlan) -> Result<BTreeMap<u32, u32>, LabError> {
    let state = State::new();
    let given_up = Instant::now() + END_MAX;
    // On a busy machine one more election can end this connection too.
    loop {
        match broker.connect(&state).ok_or(ClientError::Closed).and_then(acceptances) {
            Err(_) if Instant::now() < given_up => thread::sleep(RETRY),
            told => return Ok(told?),
        }
    }
}

fn acceptances(mut client: SessionClient) -> Result<BTreeMap<u32, u32>, ClientError> {
    let mut told: BTreeMap<u32, u32> = BTreeMap::new();
    while let Some(Incoming::Message { message, .. }) = client.receive(REPLAYED)? {
        if let Ok(Outbound::Accepted(accepted, _)) = Outbound::parse(message) {
            *told.entry(accepted.user_ref_num.into()).or_default() += 1;
        }
    }
    Ok(told)
}
