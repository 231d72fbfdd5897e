//! `rialto demo-broker`: one broker of the demo, a process that reaches the exchange through the
//! kernel's TCP alone. It enters orders by the clock, whether or not answers come (an open loop),
//! and says every second what became of them.

use std::io::{self, BufRead, Write};
use std::net::SocketAddrV4;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use rialto_client::{ClientError, Credentials, Incoming, SessionClient};
use rialto_config::ConfigError;
use rialto_config::secrets::PortSecrets;
use rialto_local::demo_market::{DemoMarket, instruments_in};
use rialto_local::{QUOTE, TRADERS};
use rialto_protocol::types::{PortName, SessionId, Symbol};
use rialto_protocol::wire::ouch::{MassCancel, Options, OuchError, Outbound, REQUEST_BYTES_MAX};
use rialto_protocol::wire::soup::LoginReject;
use rialto_traders::{Desk, Entry, Instrument, Schedule, Tally, Trader};

use super::report;

/// Arguments of `rialto demo-broker`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// Where the exchange listens.
    #[arg(long)]
    connect: SocketAddrV4,
    /// Which of the brokers this is, from 0.
    #[arg(long)]
    broker: u64,
    #[command(flatten)]
    trading: Trading,
    /// As in a sandbox: quote before `ready`, and log in again after a lost connection and on the
    /// next day.
    #[arg(long)]
    returns: bool,
    /// Trade the instruments of this market file of a sandbox, in place of the demo's.
    #[arg(long)]
    market: Option<PathBuf>,
}

/// The arguments that all brokers of a demo have in common.
#[derive(Clone, Debug, clap::Args)]
pub(super) struct Trading {
    /// The file of port secrets.
    #[arg(long)]
    pub(super) secrets: PathBuf,
    /// The number of brokers.
    #[arg(long)]
    pub(super) brokers: u64,
    /// Instruments of the market.
    #[arg(long)]
    symbols: u64,
    /// Enter messages a second, of all brokers together.
    #[arg(long)]
    pub(super) rate: u32,
    /// Seconds of trading.
    #[arg(long)]
    pub(super) duration: u32,
    /// Prices and orders are the same for the same seed.
    #[arg(long)]
    seed: u64,
    /// Minutes for which the market has traded already.
    #[arg(long, default_value_t = 0)]
    history: u64,
}

impl Trading {
    pub(super) const fn market(&self) -> DemoMarket {
        DemoMarket { symbols: self.symbols, brokers: self.brokers }
    }

    /// The trading of the broker with the number `broker`, counted from 0.
    pub(super) fn trader(&self, broker: u64, instruments: Vec<Instrument>) -> Trader {
        let mut trader = Trader::new(self.seed, broker, instruments);
        trader.join(broker, self.brokers, Duration::from_mins(self.history));
        trader
    }
}

/// The line that tells a broker to begin.
pub(super) const GO: &str = "go";
/// The line that a broker prints when it may be told to begin.
pub(super) const READY: &str = "ready";

const LOGIN_MAX: Duration = Duration::from_secs(10);
const SECOND: Duration = Duration::from_secs(1);
/// Orders sent between two polls for answers, and messages taken between two orders.
const BURST_MAX: u64 = 32;
const HEARD_MAX: usize = 256;
/// After the last order, the time for which nothing must come before we leave, and the most we
/// stay.
const QUIET: Duration = Duration::from_millis(300);
const STAY_MAX: Duration = Duration::from_secs(5);
/// The longest time between two checks of what standard input has told the broker.
const TOLD_INTERVAL: Duration = Duration::from_millis(50);

/// Logs in, says "ready", waits for a line on standard input, trades, and logs out. The end of
/// standard input ends it early.
///
/// # Errors
/// [`BrokerError`].
pub fn run(args: &Args) -> Result<(), BrokerError> {
    let credentials = credentials(args)?;
    let to = args.connect.into();
    let log_in = || SessionClient::login(to, credentials, SessionId::BLANK, 0, LOGIN_MAX);
    let instruments = match &args.market {
        Some(file) => instruments_in(file)?,
        None => args.trading.market().instruments(),
    };
    let trader = args.trading.trader(args.broker, instruments);
    let told = listen();
    let await_day = || loop {
        thread::sleep(QUIET);
        if told.stop.load(Ordering::Relaxed) {
            break None;
        }
        if let Ok(session) = log_in() {
            break Some(session);
        }
    };
    let session = match log_in() {
        // The market's calendar has no open day now.
        Err(ClientError::Refused(LoginReject::SessionNotAvailable)) if args.market.is_some() => {
            say(READY).map(|()| await_day())?
        }
        session => Some(session?),
    };
    let Some(session) = session else { return Ok(()) };
    let mut broker = TradingSession::new(session, trader);
    let mut outcome = if args.returns { broker.quote(args) } else { Ok(()) };
    say(READY)?;
    while outcome.is_ok() && !told.go.load(Ordering::Relaxed) && !told.stop.load(Ordering::Relaxed)
    {
        outcome = broker.hear(Duration::from_millis(1)).map(drop);
    }
    broker.start = Instant::now();
    let Trading { rate, duration, brokers, .. } = args.trading;
    let schedule = Schedule::new(rate, duration).share(args.broker, brokers);
    while let Err(error) = outcome.and_then(|()| broker.trade(args, schedule.clone(), &told)) {
        if !args.returns {
            return Err(error);
        }
        let Some(session) = await_day() else { return Ok(()) };
        outcome = broker.resume(session).and_then(|()| broker.quote(args));
    }
    broker.leave()
}

fn credentials(args: &Args) -> Result<Credentials, BrokerError> {
    let added = args.market.as_ref().and_then(|_| TRADERS.get(usize::try_from(args.broker).ok()?));
    let port = added.and_then(|it| PortName::new(it.port)).unwrap_or(DemoMarket::port(args.broker));
    let secrets = PortSecrets::read(&args.trading.secrets)?;
    let known = crate::network::credentials(&secrets, &port.text());
    known.ok_or_else(|| BrokerError::NoSecret { path: args.trading.secrets.clone(), port })
}

struct TradingSession {
    session: SessionClient,
    desk: Desk,
    /// The counts since the last report.
    tally: Tally,
    start: Instant,
    last_heard: Duration,
    next_report: Duration,
}

impl TradingSession {
    fn new(session: SessionClient, trader: Trader) -> Self {
        Self {
            session,
            desk: Desk::new(trader),
            tally: Tally::default(),
            start: Instant::now(),
            last_heard: Duration::ZERO,
            next_report: SECOND,
        }
    }

    /// Cancels whatever the last session has left, and begins anew at the present prices.
    fn resume(&mut self, session: SessionClient) -> Result<(), BrokerError> {
        let number = self.desk.trader.forget(self.start.elapsed());
        (self.session, self.start, self.desk.unanswered) = (session, Instant::now(), 0);
        (self.last_heard, self.next_report) = (Duration::ZERO, SECOND);
        let mut message = [0; REQUEST_BYTES_MAX];
        let size = MassCancel::new(number, Symbol::BLANK).emit(&Options::default(), &mut message);
        Ok(self.session.send(&message[..size])?)
    }

    /// Enters the missing opening quotes whatever the rate, and waits for their answers.
    fn quote(&mut self, args: &Args) -> Result<(), BrokerError> {
        // An order that a closed market has yet to reject would count as a quote.
        self.await_answers()?;
        let elapsed = self.start.elapsed();
        let quotes = self.desk.trader.opening_quotes(args.broker, args.trading.brokers, elapsed);
        for orders in quotes.chunks(HEARD_MAX) {
            for order in orders {
                self.session.enter(&order.message(), &Options::default())?;
                self.desk.unanswered += 1;
            }
            self.session.flush()?;
            self.await_answers()?;
        }
        Ok(())
    }

    /// Takes the messages that have arrived, and waits until every order has its answer.
    fn await_answers(&mut self) -> Result<(), BrokerError> {
        while self.hear(Duration::ZERO)? == HEARD_MAX {}
        let began = Instant::now();
        while self.desk.unanswered > 0 && began.elapsed() < LOGIN_MAX {
            self.hear(SECOND)?;
        }
        Ok(())
    }

    fn trade(
        &mut self,
        args: &Args,
        mut schedule: Schedule,
        told: &Told,
    ) -> Result<(), BrokerError> {
        let mut ending = None;
        loop {
            // The flag is cleared last, so that the request outlives a lost session.
            if told.quote.load(Ordering::Relaxed) {
                self.quote(args)?;
                told.quote.store(false, Ordering::Relaxed);
                say(QUOTE)?;
            }
            let elapsed = self.start.elapsed();
            if ending.is_none() && (schedule.is_over(elapsed) || told.stop.load(Ordering::Relaxed))
            {
                ending = Some(elapsed);
            }
            match ending {
                None => self.enter_due(&mut schedule, elapsed)?,
                Some(since) => {
                    let quiet = elapsed.saturating_sub(self.last_heard.max(since)) > QUIET;
                    let answered = self.desk.unanswered == 0;
                    if (quiet && answered) || elapsed.saturating_sub(since) > STAY_MAX {
                        return Ok(());
                    }
                }
            }
            if elapsed >= self.next_report {
                self.next_report += SECOND;
                self.report()?;
            }
            let next = self.next_report.saturating_sub(elapsed);
            let next = match ending {
                None => next.min(schedule.until_next(self.start.elapsed())).min(TOLD_INTERVAL),
                Some(_) => next.min(QUIET),
            };
            self.hear(next)?;
        }
    }

    /// Enters a burst of the orders that are due.
    fn enter_due(&mut self, schedule: &mut Schedule, elapsed: Duration) -> Result<(), BrokerError> {
        self.tally.counts.skipped += schedule.skip_overdue(elapsed);
        let entered = schedule.backlog(elapsed).min(BURST_MAX).min(self.desk.room());
        let none = Options::default();
        for _ in 0..entered {
            let Entry { order, cancel } = self.desk.enter(self.start.elapsed(), &mut self.tally);
            self.session.enter(&order.message(), &none)?;
            if let Some(cancel) = cancel {
                self.session.cancel(&cancel, &none)?;
            }
        }
        schedule.advance(entered);
        Ok(self.session.flush()?)
    }

    /// Takes what has come; waits up to `limit` for something to come. Returns the number of
    /// messages, which is at most [`HEARD_MAX`].
    fn hear(&mut self, limit: Duration) -> Result<usize, BrokerError> {
        let mut wait = limit;
        for heard in 0..HEARD_MAX {
            let Some(incoming) = self.session.receive(wait)? else { return Ok(heard) };
            let Incoming::Message { message, .. } = incoming else {
                return Err(BrokerError::EndOfSession);
            };
            let elapsed = self.start.elapsed();
            self.desk.take(Outbound::parse(message)?, elapsed, &mut self.tally);
            self.last_heard = elapsed;
            wait = Duration::ZERO;
        }
        Ok(HEARD_MAX)
    }

    fn report(&mut self) -> Result<(), BrokerError> {
        say(&report::line(&self.tally))?;
        self.tally.clear();
        Ok(())
    }

    /// Logs out; the orders that rest stay where they are.
    fn leave(mut self) -> Result<(), BrokerError> {
        self.report()?;
        Ok(self.session.logout()?)
    }
}

/// What standard input has told the broker.
#[derive(Default)]
struct Told {
    /// A line has arrived.
    go: AtomicBool,
    /// A [`QUOTE`] has arrived, and is not answered yet.
    quote: AtomicBool,
    /// The input has ended.
    stop: AtomicBool,
}

/// Reads standard input in a thread, which ends with the process.
fn listen() -> Arc<Told> {
    let told = Arc::new(Told::default());
    let heard = Arc::clone(&told);
    thread::spawn(move || {
        for line in io::stdin().lock().split(b'\n').map_while(Result::ok) {
            heard.go.store(true, Ordering::Relaxed);
            heard.quote.fetch_or(line == QUOTE.as_bytes(), Ordering::Relaxed);
        }
        heard.stop.store(true, Ordering::Relaxed);
    });
    told
}

pub(super) fn say(line: &str) -> io::Result<()> {
    let mut output = io::stdout().lock();
    writeln!(output, "{line}")?;
    output.flush()
}

/// Why a broker gave up.
#[derive(Debug, thiserror::Error)]
pub enum BrokerError {
    /// The login or the session failed.
    #[error(transparent)]
    Client(#[from] ClientError),
    /// The file of secrets cannot be read.
    #[error(transparent)]
    Secrets(#[from] ConfigError),
    /// The file of secrets does not know this broker.
    #[error("{path}: no secret for {port}", path = .path.display())]
    NoSecret {
        /// The file.
        path: PathBuf,
        /// The broker's port.
        port: PortName,
    },
    /// The received bytes are not OUCH.
    #[error("the exchange sent {0}")]
    Ouch(#[from] OuchError),
    /// The exchange has ended its day.
    #[error("the exchange ended the session")]
    EndOfSession,
    /// The demo no longer reads the output.
    #[error("standard output: {0}")]
    Output(#[from] io::Error),
}
