//! The life of the clients' process, from the logins to the books.

use std::error::Error;
use std::io::{self, BufRead as _};
use std::sync::mpsc::{Receiver, channel};
use std::{fs, process, thread};

use rialto_config::secrets::PortSecrets;
use rialto_local::demo_market::DemoMarket;
use rialto_protocol::types::Nanos;
use rialto_runtime::agent::{pin, steady_time};
use rialto_traders::poll_loop::{BrokerLogin, Parts, PollLoop, Subscriber};

use super::{Args, FEED_PREFIX, PARK, PARKED, STOP, TRADED};
use crate::demo::broker::{GO, READY, say};
use crate::demo::report::{self, FeedResult};
use crate::network::site::{FEED, ORDER_ENTRY};
use crate::network::{BROKERS_ADDRESS, credentials};

type Result<T> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

/// The loop runs for this long between two checks of the input and the clock.
const SLICE: Nanos = Nanos::from_millis(10);
/// The market counts as quiet after this time without a message.
const QUIET: Nanos = Nanos::from_millis(300);
/// The longest wait for that.
const QUIET_TIMEOUT: Nanos = Nanos::from_secs(10);

pub(super) fn run(args: &Args) -> Result<()> {
    let input = read_input();
    let mut clients = PollLoop::open(parts(args)?)?;
    // Only now, so that the threads of EAL and of the input keep the other cores.
    if let Some(core) = args.core
        && !pin(core)
    {
        return Err(format!("cannot pin the brokers to core {core}").into());
    }
    while !clients.is_ready() {
        clients.run_for(SLICE)?;
    }
    say(READY)?;

    run_until_told(&mut clients, &input, GO)?;
    clients.start_trading(args.trading.rate, args.trading.duration);
    trade(&mut clients, &input)?;
    say(TRADED)?;

    run_until_told(&mut clients, &input, PARK)?;
    run_until_quiet(&mut clients)?;
    let mut books = String::new();
    clients.subscriber().write_books(&mut books)?;
    let path = &args.books_out;
    fs::write(path, books).map_err(|error| format!("{}: {error}", path.display()))?;
    report(&mut clients)?;
    say(PARKED)?;

    // The port stays open until the end of the input ends this process.
    for _line in input {}
    Ok(())
}

fn parts(args: &Args) -> Result<Parts> {
    let trading = &args.trading;
    let secrets = PortSecrets::read(&trading.secrets)?;
    let instruments = trading.market().instruments();
    let mut brokers = Vec::new();
    for number in 0..trading.brokers {
        let port = DemoMarket::port(number).text();
        let missing = || format!("{}: no secret for {port}", trading.secrets.display());
        let credentials = credentials(&secrets, &port).ok_or_else(missing)?;
        brokers
            .push(BrokerLogin { credentials, trader: trading.trader(number, instruments.clone()) });
    }
    let subscriber = match args.drop {
        Some(datagram) => Subscriber::losing(FEED, datagram),
        None => Subscriber::recovering(FEED, args.recover)?,
    };
    Ok(Parts {
        device: args.device.clone(),
        address: BROKERS_ADDRESS.parse()?,
        order_entry: ORDER_ENTRY,
        brokers,
        subscriber,
        spins: args.core.is_some(),
    })
}

/// The lines of standard input. Its end means that the demo is over or was killed, and ends
/// this process at once.
fn read_input() -> Receiver<String> {
    let (lines, input) = channel();
    thread::spawn(move || {
        for line in io::stdin().lock().lines().map_while(std::result::Result::ok) {
            let _has_failed = lines.send(line);
        }
        process::exit(0);
    });
    input
}

fn run_until_told(clients: &mut PollLoop, input: &Receiver<String>, word: &str) -> Result<()> {
    while !input.try_iter().any(|line| line == word) {
        clients.run_for(SLICE)?;
    }
    Ok(())
}

/// Follows the schedule, and waits for the last answers.
fn trade(clients: &mut PollLoop, input: &Receiver<String>) -> Result<()> {
    let mut next_report = steady_time().after(Nanos::SECOND);
    while clients.is_trading() {
        clients.run_for(SLICE.min(next_report.since(steady_time())))?;
        if steady_time() >= next_report {
            next_report = next_report.after(Nanos::SECOND);
            report(clients)?;
        }
        if input.try_iter().any(|line| line == STOP) {
            clients.stop_trading();
        }
    }
    run_until_quiet(clients)?;
    report(clients)
}

fn run_until_quiet(clients: &mut PollLoop) -> Result<()> {
    let start = steady_time();
    // A request that was sent just before may still be on its way, however long the silence has
    // been.
    clients.run_for(QUIET)?;
    while !clients.is_quiet(QUIET) && steady_time().since(start) < QUIET_TIMEOUT {
        clients.run_for(SLICE)?;
    }
    Ok(())
}

fn report(clients: &mut PollLoop) -> Result<()> {
    let subscriber = clients.subscriber();
    let feed = FeedResult {
        sequence: subscriber.sequence(),
        messages: subscriber.counters().messages,
        gaps: subscriber.counters().gaps,
        recovered: subscriber.recovered(),
        rcvbuf: 0,
    };
    say(&format!("{FEED_PREFIX}{}", serde_json::to_string(&feed)?))?;
    say(&report::line(clients.tally()))?;
    clients.tally().clear();
    Ok(())
}
