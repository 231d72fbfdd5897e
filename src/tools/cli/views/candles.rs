//! `rialto candles`: an instrument's trades, summarized in candles of equal length.

use std::io::{self, BufWriter, Write};

use rialto_admin::units;
use rialto_console::format;
use rialto_event_store::Reader;
use rialto_market_data::views::{Candle, Resolution};
use rialto_protocol::types::{Date, Nanos, Symbol};
use serde_json::json;

use super::show::{average, iso, moment, price, value};
use super::{NodeArgs, ViewsError, find, follow, only, symbol};
use crate::{CliError, quiet_end};

/// Arguments of `rialto candles`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto candles ACME --resolution 5m --config node.toml\n  \
    rialto candles ACME --resolution 1m --logs /dev/shm/rialto --from '2026-11-22 09:30' --to \
    '2026-11-22 10:00'\n  \
    rialto candles ACME --resolution 1d --logs /dev/shm/rialto --from 2026-11-01 --csv > \
    acme.csv\n\n\
    A candle covers the trades from its time until the next candle, by log time; 1d covers a \
    trading day, whenever it starts and ends. Times are UTC. Intervals without trades have no \
    candle. Busted trades are left out, and corrected trades count with their new price. It \
    fails if the node's log no longer has the days that are asked for.")]
pub struct Args {
    /// The instrument, by its present symbol. The days before a rename are included.
    #[arg(value_parser = symbol)]
    symbol: Symbol,
    #[command(flatten)]
    node: NodeArgs,
    /// Length of a candle.
    #[arg(long, value_name = "1s|1m|5m|15m|30m|1h|1d")]
    resolution: Resolution,
    /// Start time: "2026-11-22 09:30" (UTC) or the beginning of such a time, or nanoseconds since
    /// 1970; by default the start of today's trading day.
    #[arg(long, value_name = "TIME", value_parser = units::parse_moment)]
    from: Option<Nanos>,
    /// End time, not included.
    #[arg(long, value_name = "TIME", value_parser = units::parse_moment)]
    to: Option<Nanos>,
    /// Print JSON, one object per line.
    #[arg(long, conflicts_with = "csv")]
    json: bool,
    /// Print CSV.
    #[arg(long)]
    csv: bool,
}

/// Output format of candles and trades.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Form {
    Text,
    Json,
    Csv,
}

impl Form {
    pub(super) const fn of(json: bool, csv: bool) -> Self {
        match (json, csv) {
            (true, _) => Self::Json,
            (_, true) => Self::Csv,
            _ => Self::Text,
        }
    }
}

/// Prints the candles.
///
/// # Errors
/// There is no such instrument, the log lacks the days or cannot be read, or standard output cannot
/// be written. A closed pipe is not an error.
pub fn run(args: &Args) -> Result<(), CliError> {
    let from = args.from.unwrap_or(Nanos::MAX);
    let to = args.to.unwrap_or(Nanos::MAX);
    if args.from.is_some_and(|from| from >= to) {
        return Err(ViewsError::Times { from: moment(from), to: moment(to) }.into());
    }
    // A trading day that began before `from` may have trades after it.
    let since = from.min(to);
    let follower = follow(&args.node, only(args.symbol, 0, since), false)?;
    check_reach(follower.events(), since)?;
    let instrument = find(&follower, args.symbol)?;
    let id = instrument.id();
    let decimals = instrument.price_decimals();
    let Some(trades) = follower.trades() else { return Ok(()) };
    let times = args.from.unwrap_or(Nanos::ZERO)..to;
    let rows: Vec<_> = if args.resolution == Resolution::Day {
        let days = trades.days(id)?.into_iter().filter(|(_, day)| times.contains(&day.time));
        days.map(|(date, day)| (Date::from_number(date), day)).collect()
    } else {
        let candles = trades.candles(id, args.resolution, times)?;
        candles.into_iter().map(|candle| (None, candle)).collect()
    };
    let mut out = BufWriter::new(io::stdout().lock());
    let form = Form::of(args.json, args.csv);
    quiet_end(write(&rows, decimals, form, &mut out).map_err(CliError::Io))
}

/// Fails if trading days from `since` on may have been removed from the log.
fn check_reach(events: &Reader, since: Nanos) -> Result<(), CliError> {
    let has_beginning = events.beginning().next_sequence == 1;
    if has_beginning || events.last_day(since)?.is_some() {
        return Ok(());
    }
    // A log without the start of any day has an error of its own.
    let Some((frame, _)) = events.days_back().last() else { return Ok(()) };
    Err(ViewsError::DaysRemoved { oldest: moment(frame.time) }.into())
}

/// Writes candles. Those of whole trading days come with their date.
pub(super) fn write(
    rows: &[(Option<Date>, Candle)],
    decimals: u8,
    form: Form,
    out: &mut impl Write,
) -> io::Result<()> {
    match form {
        Form::Csv => writeln!(out, "time,open,high,low,close,volume,value,trades")?,
        Form::Text if rows.is_empty() => writeln!(out, "no trades")?,
        Form::Text => {
            write!(out, "{:<19}", "time (UTC)")?;
            for column in ["open", "high", "low", "close"] {
                write!(out, " {column:>11}")?;
            }
            writeln!(out, " {:>12}", "volume")?;
        }
        Form::Json => {}
    }
    for (date, candle) in rows {
        let prices = [candle.open, candle.high, candle.low, candle.close];
        let [open, high, low, close] = prices.map(|at| price(at, decimals));
        let &Candle { time, volume, trades, .. } = candle;
        let text = |moment: String| date.map_or(moment, |date| date.to_string());
        match form {
            Form::Text => {
                let time = text(moment(time));
                let volume = format::count(volume);
                writeln!(
                    out,
                    "{time:<19} {open:>11} {high:>11} {low:>11} {close:>11} {volume:>12}"
                )?;
            }
            Form::Csv => {
                let time = text(iso(time));
                let value = value(candle, decimals);
                writeln!(out, "{time},{open},{high},{low},{close},{volume},{value},{trades}")?;
            }
            Form::Json => {
                let candle = json!({
                    "time": text(iso(time)),
                    "time_ns": time.0,
                    "open": open,
                    "high": high,
                    "low": low,
                    "close": close,
                    "volume": volume,
                    "value": value(candle, decimals),
                    "average": price(average(candle), decimals),
                    "trades": trades,
                });
                writeln!(out, "{candle}")?;
            }
        }
    }
    out.flush()
}
