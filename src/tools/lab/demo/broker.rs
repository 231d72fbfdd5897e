//! `rialto demo-broker`: one broker of the demo, a process that reaches the exchange through the
//! kernel's TCP alone. It enters orders by the clock, whether or not answers come (an open loop),
//! and says every second what became of them.

use std::io::{self, BufRead, Write};
use std::net::SocketAddrV4;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use rialto_client::{ClientError, Credentials};
use rialto_config::ConfigError;
use rialto_config::secrets::PortSecrets;
use rialto_local::demo_market::{DemoMarket, instruments_in};
use rialto_local::{QUOTE, TRADERS};
use rialto_protocol::types::{Nanos, PortName};
use rialto_protocol::wire::soup::LoginReject;
use rialto_runtime::agent::steady_time;
use rialto_traders::generator::{self, Generator, Idle, Load, Sockets, StreamPosition, duration};
use rialto_traders::{Desk, Instrument, Tally, Trader};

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
/// The orders that are sent between two polls for answers.
const BURST_MAX: u64 = 32;
/// After the last order, the time for which nothing must come before we leave, and the most we
/// stay.
const QUIET: Nanos = Nanos::from_millis(300);
const STAY_MAX: Nanos = Nanos::from_secs(5);
/// The interval at which a broker looks for the line that tells it to begin.
const GO_INTERVAL: Nanos = Nanos::from_millis(1);
/// The number of the broker's only session.
const SESSION: usize = 0;

/// Logs in, says "ready", waits for a line on standard input, trades, and logs out. The end of
/// standard input ends it early.
///
/// # Errors
/// [`BrokerError`].
pub fn run(args: &Args) -> Result<(), BrokerError> {
    let instruments = match &args.market {
        Some(file) => instruments_in(file)?,
        None => args.trading.market().instruments(),
    };
    let sockets = Sockets::new([args.connect.into()]).map_err(generator::Error::Io)?;
    let mut generator = Generator::new(sockets, Tally::default(), Idle::Sleep);
    generator.add(Desk::new(args.trading.trader(args.broker, instruments)));
    let mut broker = Broker { args, credentials: credentials(args)?, generator, told: listen() };
    match broker.log_in() {
        // The market's calendar has no open day now.
        Err(generator::Error::Session(ClientError::Refused(LoginReject::SessionNotAvailable)))
            if args.market.is_some() =>
        {
            say(READY)?;
            if !broker.await_day() {
                return Ok(());
            }
        }
        logged_in => logged_in?,
    }
    broker.generator.send(SESSION, |desk, _, _| desk.start_clock());
    let mut outcome = if args.returns { broker.quote() } else { Ok(()) };
    say(READY)?;
    outcome = outcome.and_then(|()| broker.await_go());
    while let Err(error) = outcome.and_then(|()| broker.trade()) {
        if !args.returns {
            return Err(error);
        }
        broker.generator.stop();
        if !broker.await_day() {
            return Ok(());
        }
        broker.generator.send(SESSION, |desk, out, _| desk.resume(out));
        outcome = broker.quote();
    }
    // The orders that rest stay where they are.
    broker.report()?;
    Ok(broker.generator.log_out(SESSION)?)
}

fn credentials(args: &Args) -> Result<Credentials, BrokerError> {
    let added = args.market.as_ref().and_then(|_| TRADERS.get(usize::try_from(args.broker).ok()?));
    let port = added.and_then(|it| PortName::new(it.port)).unwrap_or(DemoMarket::port(args.broker));
    let secrets = PortSecrets::read(&args.trading.secrets)?;
    let known = crate::network::credentials(&secrets, &port.text());
    known.ok_or_else(|| BrokerError::NoSecret { path: args.trading.secrets.clone(), port })
}

struct Broker<'a> {
    args: &'a Args,
    credentials: Credentials,
    /// Its tally has the counts since the last report.
    generator: Generator<Sockets, Desk>,
    told: Arc<Told>,
}

impl Broker<'_> {
    fn log_in(&mut self) -> Result<(), generator::Error> {
        self.generator.log_in(SESSION, self.credentials, StreamPosition::NEXT, LOGIN_MAX)
    }

    /// Logs in as soon as it can. Returns `false` if it is told to stop before.
    fn await_day(&mut self) -> bool {
        loop {
            thread::sleep(duration(QUIET));
            if self.must_stop() {
                return false;
            }
            if self.log_in().is_ok() {
                return true;
            }
        }
    }

    fn must_stop(&self) -> bool {
        self.told.stop.load(Ordering::Relaxed)
    }

    fn await_go(&mut self) -> Result<(), BrokerError> {
        while !self.told.go.load(Ordering::Relaxed) && !self.must_stop() {
            self.generator.cycle(GO_INTERVAL)?;
        }
        self.generator.send(SESSION, |desk, _, _| desk.start_clock());
        Ok(())
    }

    /// Enters the missing opening quotes whatever the rate, and waits for their answers.
    fn quote(&mut self) -> Result<(), BrokerError> {
        // An order that a closed market has yet to reject would count as a quote.
        self.generator.cycle(Nanos::ZERO)?;
        self.generator.await_answers(LOGIN_MAX)?;
        let Args { broker, trading, .. } = self.args;
        self.generator.send(SESSION, |desk, out, _| desk.quote(*broker, trading.brokers, out));
        Ok(self.generator.await_answers(LOGIN_MAX)?)
    }

    /// Enters its share of the orders, and waits until the market is quiet.
    fn trade(&mut self) -> Result<(), BrokerError> {
        let Trading { rate, duration, brokers, .. } = self.args.trading;
        let all = u64::from(rate) * u64::from(duration);
        let own = all / brokers + u64::from(self.args.broker < all % brokers);
        self.generator.follow(Load { burst_max: BURST_MAX, ..Desk::load(own, duration) });
        let mut now = steady_time();
        let mut next_report = now.after(Nanos::SECOND);
        let mut traded_until = now;
        let mut last_heard = now;
        loop {
            // The flag is cleared last, so that the request outlives a lost session.
            if self.told.quote.load(Ordering::Relaxed) {
                self.quote()?;
                self.told.quote.store(false, Ordering::Relaxed);
                say(QUOTE)?;
            }
            if self.must_stop() {
                self.generator.stop();
            }
            let cycle = self.generator.cycle(next_report.since(now))?;
            self.generator.tally.counts.skipped += cycle.skipped;
            now = steady_time();
            if cycle.heard > 0 {
                last_heard = now;
            }
            if cycle.sent > 0 || self.generator.next_due().is_some() {
                traded_until = now;
            }
            let is_quiet = now.since(last_heard.max(traded_until)) > QUIET;
            if (is_quiet && self.generator.in_flight() == 0) || now.since(traded_until) > STAY_MAX {
                return Ok(());
            }
            if now >= next_report {
                next_report = next_report.after(Nanos::SECOND);
                self.report()?;
            }
        }
    }

    fn report(&mut self) -> Result<(), BrokerError> {
        say(&report::line(&self.generator.tally))?;
        self.generator.tally.clear();
        Ok(())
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
    Session(#[from] generator::Error),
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
    /// The demo no longer reads the output.
    #[error("standard output: {0}")]
    Output(#[from] io::Error),
}
