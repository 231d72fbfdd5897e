//! `rialto book`: an instrument's price levels, as the feed publishes them, and a summary of its
//! trades today.

use std::fmt::{self, Write as _};
use std::io::{self, IsTerminal as _, Write as _};
use std::thread;
use std::time::Duration;

use rialto_console::format;
use rialto_engine::matching::{BookSide, LevelView};
use rialto_event_store::WriterState;
use rialto_market_data::views::{Day, Follower, Instrument, Trades};
use rialto_protocol::types::event::Indication;
use rialto_protocol::types::{Nanos, Symbol};
use serde_json::{Value, json};

use super::show::{average, iso, moment, price, state};
use super::{NodeArgs, begin, catch_up, find, only, symbol};
use crate::{CliError, quiet_end};

/// Arguments of `rialto book`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto book ACME --config node.toml\n  \
    rialto book ACME --logs /dev/shm/rialto --depth 5 --watch\n  \
    rialto book ACME --logs /dev/shm/rialto --json | jq '.bids[0].price'\n\n\
    Reads the node's event log from the beginning of the trading day, and does not connect to the \
    node. As on the feed, hidden orders and orders that wait for an auction are not shown.")]
pub struct Args {
    /// The instrument.
    #[arg(value_parser = symbol)]
    symbol: Symbol,
    #[command(flatten)]
    node: NodeArgs,
    /// Number of price levels on each side.
    #[arg(long, value_name = "N", default_value_t = 10,
        value_parser = clap::value_parser!(u16).range(1..))]
    depth: u16,
    /// Print the book again after each change, until interrupted or until the node stops.
    #[arg(long)]
    watch: bool,
    /// Print JSON, one object per line.
    #[arg(long)]
    json: bool,
}

/// Interval between two checks for new events.
const INTERVAL: Duration = Duration::from_millis(100);
/// Escape sequence that moves the cursor of a terminal to its first line and clears the screen.
const AGAIN: &str = "\x1b[H\x1b[J";

/// Prints the book.
///
/// # Errors
/// There is no such instrument, the log cannot be read, or standard output cannot be written. A
/// closed pipe is not an error.
pub fn run(args: &Args) -> Result<(), CliError> {
    let mut follower = begin(&args.node, only(args.symbol, 0, Nanos::MAX), true)?;
    quiet_end(print(args, &mut follower))
}

fn print(args: &Args, follower: &mut Follower) -> Result<(), CliError> {
    let mut out = io::stdout().lock();
    let redraws = args.watch && !args.json && out.is_terminal();
    let mut before = String::new();
    loop {
        // The writer's state is read before the new events, so that the last events of a stopped
        // node are not missed.
        let is_stopped = follower.events().writer()? != WriterState::Lives;
        catch_up(follower)?;
        let instrument = find(follower, args.symbol)?;
        let book = Book { is_stopped, ..Book::new(follower, instrument, args.depth.into()) };
        let text = if args.json { format!("{}\n", book.json()) } else { book.to_string() };
        if text != before {
            let again = if redraws { AGAIN } else { "" };
            write!(out, "{again}{text}")?;
            out.flush()?;
            before = text;
        }
        if !args.watch || is_stopped {
            return Ok(());
        }
        thread::sleep(INTERVAL);
    }
}

/// The book of an instrument at a moment.
pub(super) struct Book<'a> {
    instrument: &'a Instrument,
    trades: Option<&'a Trades>,
    day: Option<&'a Day>,
    bids: Vec<LevelView>,
    asks: Vec<LevelView>,
    /// Whether no node writes the log, so that the book is only its last state.
    is_stopped: bool,
}

impl<'a> Book<'a> {
    pub(super) fn new(follower: &'a Follower, instrument: &'a Instrument, depth: usize) -> Self {
        let view = follower.view();
        let id = instrument.id();
        let levels = |side| view.books().levels(id, side).take(depth).collect();
        Self {
            instrument,
            trades: follower.trades(),
            day: view.day(),
            bids: levels(BookSide::Bids),
            asks: levels(BookSide::Asks),
            is_stopped: false,
        }
    }

    pub(super) fn json(&self) -> Value {
        let Self { instrument, bids, asks, .. } = self;
        let id = instrument.id();
        let decimals = instrument.price_decimals();
        let level = |level: &LevelView| {
            json!({
                "price": price(level.price, decimals),
                "shares": level.quantity,
                "orders": level.orders,
            })
        };
        let last = self.trades.and_then(|trades| trades.last(id));
        let day = self.trades.and_then(|trades| trades.day(id));
        json!({
            "symbol": instrument.symbol().text(),
            "session": self.day.map(|day| day.session.text()),
            "ended": self.day.is_some_and(|day| day.is_over),
            "stopped": self.is_stopped,
            "feed_sequence": instrument.feed_sequence,
            "state": state(instrument),
            "bids": bids.iter().map(level).collect::<Vec<_>>(),
            "asks": asks.iter().map(level).collect::<Vec<_>>(),
            "last": last.map(|trade| json!({
                "price": price(trade.price, decimals),
                "shares": trade.quantity.0,
                "time": iso(trade.time),
            })),
            "day": day.map(|day| json!({
                "open": price(day.open, decimals),
                "high": price(day.high, decimals),
                "low": price(day.low, decimals),
                "volume": day.volume,
                "trades": day.trades,
                "average": price(average(&day), decimals),
            })),
            "auction": instrument.indication.as_ref().map(|told| json!({
                "price": price(told.event.near, decimals),
                "shares": told.event.paired,
                "left_over": told.event.imbalance,
                "left_over_side": side_of(&told.event),
            })),
        })
    }

    fn write_day(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let id = self.instrument.id();
        let decimals = self.instrument.price_decimals();
        let Some(trades) = self.trades else { return Ok(()) };
        let Some(day) = trades.day(id) else { return writeln!(f, "no trade today") };
        let shown = |at| price(at, decimals);
        match trades.last(id) {
            Some(last) => writeln!(f, "last {} at {} UTC", shown(last.price), moment(last.time))?,
            None => writeln!(f, "last {} in an earlier session", shown(day.close))?,
        }
        let [open, high, low] = [day.open, day.high, day.low].map(shown);
        writeln!(f, "open {open}   high {high}   low {low}")?;
        let volume = format::count(day.volume);
        let count = format::count(day.trades);
        writeln!(f, "volume {volume}   trades {count}   average {}", shown(average(&day)))
    }
}

impl fmt::Display for Book<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { instrument, bids, asks, .. } = self;
        let decimals = instrument.price_decimals();
        let is_over = self.day.is_some_and(|day| day.is_over);
        let end = if is_over { "; the trading day is over" } else { "" };
        let stop = if self.is_stopped { "the node has stopped; its last state: " } else { "" };
        writeln!(f, "{}: {stop}{}{end}", instrument.symbol(), state(instrument))?;
        if let Some(told) = &instrument.indication {
            writeln!(f, "{}", auction(&told.event, decimals))?;
        }
        self.write_day(f)?;
        writeln!(f)?;
        if bids.is_empty() && asks.is_empty() {
            return writeln!(f, "no visible orders");
        }
        let [orders, shares, bid, ask] = ["orders", "shares", "bid", "ask"];
        writeln!(f, "{orders:>7} {shares:>12} {bid:>13}  {ask:>13} {shares:>12} {orders:>7}")?;
        for place in 0..bids.len().max(asks.len()) {
            let cells = |levels: &[LevelView]| {
                levels.get(place).map_or([const { String::new() }; 3], |level| {
                    let orders = format::count(level.orders.into());
                    [orders, format::count(level.quantity), price(level.price, decimals)]
                })
            };
            let ([orders, shares, bid], [others, offered, ask]) = (cells(bids), cells(asks));
            let mut line = format!("{orders:>7} {shares:>12} {bid:>13}  ");
            write!(line, "{ask:>13} {offered:>12} {others:>7}")?;
            writeln!(f, "{}", line.trim_end())?;
        }
        Ok(())
    }
}

/// Describes the auction that would take place now.
fn auction(event: &Indication, decimals: u8) -> String {
    if event.near.0 == 0 {
        return "auction: nothing would trade now".to_owned();
    }
    let shares = format::count(event.paired);
    let at = price(event.near, decimals);
    let left = match side_of(event) {
        Some(side) => format!(", {} left over to {side}", format::count(event.imbalance)),
        None => String::new(),
    };
    format!("auction: {shares} would trade at {at} now{left}")
}

/// The side of the orders that would be left over in the auction.
const fn side_of(event: &Indication) -> Option<&'static str> {
    match event.direction {
        b'B' => Some("buy"),
        b'S' => Some("sell"),
        _ => None,
    }
}
