//! A broker of the drill. It enters orders at a steady rate, reconnects when its connection is
//! lost, and enters unacknowledged orders again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::Sender;
use std::thread;
use std::time::{Duration, Instant};

use rialto_client::{ClientError, Credentials, Incoming, SessionClient};
use rialto_config::secrets::PortSecrets;
use rialto_protocol::types::{
    Nanos, Price, Quantity, SessionId, Side, Symbol, TimeInForce, UserRefNum,
};
use rialto_protocol::wire::ouch::{Enter, Options, Outbound};
use rialto_traders::generator::{
    self, Flow, Generator, Heard, Idle, Load, Outbox, Pace, Sockets, Turn,
};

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
/// A broker that was delayed makes up for at most this much of its schedule.
const CATCH_UP_MAX: Nanos = Nanos::from_millis(10);
/// The number of the broker's only session.
const SESSION: usize = 0;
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

/// A broker's orders.
struct Orders<'a> {
    plan: &'a BrokerPlan,
    next: u32,
    /// When each unanswered order was last sent.
    waiting: BTreeMap<u32, Instant>,
    /// The first new order on this connection, until it or a later one is answered.
    first_new: Option<u32>,
    /// Gets the time of that answer.
    back: &'a Sender<Instant>,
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
    pub(crate) fn trade(
        &self,
        stop: &AtomicBool,
        back: &Sender<Instant>,
    ) -> Result<Traded, LabError> {
        let sockets = Sockets::new([ORDER_ENTRY.into()])?;
        let mut generator = Generator::new(sockets, Traded::default(), Idle::Sleep);
        generator.add(Orders {
            plan: self,
            next: 1,
            waiting: BTreeMap::new(),
            first_new: None,
            back,
        });
        let mut ended_by = None;
        loop {
            if stop.load(Ordering::Relaxed) {
                let end = *ended_by.get_or_insert_with(|| Instant::now() + END_MAX);
                if generator.in_flight() == 0 || Instant::now() > end {
                    return Ok(generator.tally);
                }
            }
            let position = generator.position(SESSION);
            match generator.log_in(SESSION, self.credentials, position, CONNECT_MAX) {
                // However the connection ends, the next one continues from there.
                Ok(()) => {
                    let _ended = self.trade_while_connected(&mut generator, stop);
                    generator.send(SESSION, |orders, _, _| orders.first_new = None);
                }
                Err(_) => thread::sleep(RETRY),
            }
        }
    }

    fn trade_while_connected(
        &self,
        generator: &mut Generator<Sockets, Orders<'_>>,
        stop: &AtomicBool,
    ) -> Result<(), generator::Error> {
        generator.send(SESSION, |orders, out, _| orders.send_again(out));
        generator.follow(Load {
            window: (self.rate * WINDOW_SECONDS) as usize,
            lateness_max: CATCH_UP_MAX,
            ..Load::of(Pace::even(self.rate.into()))
        });
        loop {
            if stop.load(Ordering::Relaxed) {
                generator.stop();
                if generator.in_flight() == 0 {
                    return Ok(());
                }
            }
            generator.cycle(Nanos::MAX)?;
            let oldest = generator.flow(SESSION).waiting.values().next();
            if oldest.is_some_and(|since| since.elapsed() > ANSWER_MAX) {
                return Err(generator::Error::Silent(ANSWER_MAX));
            }
        }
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

impl Orders<'_> {
    /// Begins a new connection with the unanswered orders.
    fn send_again(&mut self, out: &mut Outbox) {
        self.first_new = Some(self.next);
        for (number, since) in &mut self.waiting {
            out.enter(&self.plan.order(*number), &Options::default());
            *since = Instant::now();
        }
    }
}

impl Flow for Orders<'_> {
    type Tally = Traded;

    fn send(&mut self, _: Turn, out: &mut Outbox, _: &mut Traded) {
        out.enter(&self.plan.order(self.next), &Options::default());
        self.waiting.insert(self.next, Instant::now());
        self.next += 1;
    }

    fn hear(&mut self, heard: Heard<'_>, traded: &mut Traded) -> Result<(), generator::Error> {
        let number = match Outbound::parse(heard.message)? {
            Outbound::Accepted(accepted, _) => {
                let number = u32::from(accepted.user_ref_num);
                traded.acknowledged.insert(number);
                number
            }
            Outbound::Rejected(rejected, _) => {
                traded.rejected += 1;
                u32::from(rejected.user_ref_num)
            }
            _ => return Ok(()),
        };
        self.waiting.remove(&number);
        if self.first_new.take_if(|first| number >= *first).is_some() {
            traded.connections += 1;
            let _nobody_listens = self.back.send(Instant::now());
        }
        Ok(())
    }

    fn in_flight(&self) -> usize {
        self.waiting.len()
    }
}

/// Reads all messages of a broker's day, and returns how often each of its orders was accepted.
pub(crate) fn heard_of(broker: &BrokerPlan) -> Result<BTreeMap<u32, u32>, LabError> {
    let address = ORDER_ENTRY.into();
    let log_in =
        || SessionClient::login(address, broker.credentials, SessionId::BLANK, 1, CONNECT_MAX);
    let given_up = Instant::now() + END_MAX;
    // On a busy machine one more election can end this connection too.
    loop {
        match log_in().and_then(acceptances) {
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
