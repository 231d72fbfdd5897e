//! `rialto trades`: today's trades of an instrument.

use std::collections::HashMap;
use std::io::{self, BufWriter, Write};

use rialto_admin::units::show_time;
use rialto_console::format;
use rialto_engine::matching::BookSide;
use rialto_market_data::views::{Amended, Follower, Trade};
use rialto_protocol::types::{Cross, Date, InstrumentId, Nanos, Symbol};
use serde_json::json;

use super::candles::Form;
use super::show::{iso, price};
use super::{NodeArgs, begin, catch_up, find, only, symbol};
use crate::{CliError, quiet_end};

/// Arguments of `rialto trades`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto trades ACME --config node.toml --last 20\n  \
    rialto trades ACME --logs /dev/shm/rialto --csv > trades.csv\n  \
    rialto trades ACME --logs /dev/shm/rialto --json | jq 'select(.amended)'\n\n\
    The taker is the side whose order came last. The number is the match number in the execution \
    reports of both sides; operators use it to bust or correct a trade (`rialto market bust`).")]
pub struct Args {
    /// The instrument.
    #[arg(value_parser = symbol)]
    symbol: Symbol,
    #[command(flatten)]
    node: NodeArgs,
    /// Show only this many of the latest trades [default: all].
    #[arg(long, value_name = "N")]
    last: Option<u32>,
    /// Print JSON, one object per line.
    #[arg(long, conflicts_with = "csv")]
    json: bool,
    /// Print CSV.
    #[arg(long)]
    csv: bool,
}

/// Prints the trades.
///
/// # Errors
/// There is no such instrument, the log cannot be read, or standard output cannot be written. A
/// closed pipe is not an error.
pub fn run(args: &Args) -> Result<(), CliError> {
    let mut out = BufWriter::new(io::stdout().lock());
    let form = Form::of(args.json, args.csv);
    let Some(last) = args.last else {
        return quiet_end(write_all(&args.node, args.symbol, form, &mut out));
    };
    let Tape { trades, price_decimals } = of_today(&args.node, args.symbol, last as usize)?;
    quiet_end(write(&trades, price_decimals, form, &mut out).map_err(CliError::Io))
}

/// Writes all trades of the log's last date. They may not fit into memory, so it reads the log
/// twice: first for the instrument, whose symbol may have changed, and then for each trade.
pub(super) fn write_all(
    node: &NodeArgs,
    symbol: Symbol,
    form: Form,
    out: &mut impl Write,
) -> Result<(), CliError> {
    let mut follower = begin(node, only(symbol, 0, Nanos::MAX), false)?;
    let from_start = follower.events().clone();
    catch_up(&mut follower)?;
    let instrument = find(&follower, symbol)?;
    let mut is_empty = true;
    Trade::for_each(instrument.id(), from_start, follower.events().position(), |trade| {
        if std::mem::take(&mut is_empty) {
            write_head(form, out)?;
        }
        write_row(&trade, instrument.price_decimals(), form, out).map_err(CliError::Io)
    })?;
    if is_empty {
        write(&[], instrument.price_decimals(), form, out)?;
    }
    Ok(out.flush()?)
}

/// An instrument's trades, oldest first.
pub(super) struct Tape {
    pub(super) trades: Vec<Trade>,
    price_decimals: u8,
}

/// The last `count` trades of all sessions of the log's last date.
pub(super) fn of_today(node: &NodeArgs, symbol: Symbol, count: usize) -> Result<Tape, CliError> {
    let mut follower = begin(node, only(symbol, count, Nanos::MAX), false)?;
    let mut tapes = HashMap::new();

    // The start of a session empties the follower's tapes, so they are saved just before its frame.
    let mut ahead = follower.events().clone();
    let starts = ahead.days_back().map(|(frame, _)| frame.start);
    let mut later_sessions: Vec<_> = starts.take_while(|start| *start > ahead.position()).collect();
    let has_ended_sessions = !later_sessions.is_empty();
    while let Some(&next_session) = later_sessions.last()
        && let Some(frame) = ahead.next_frame()?
    {
        if frame.header.start == next_session {
            save_tapes(&follower, &mut tapes);
            later_sessions.pop();
        }
        follower.follow(1)?;
    }
    catch_up(&mut follower)?;
    save_tapes(&follower, &mut tapes);

    let instrument = find(&follower, symbol)?;
    let mut trades = tapes.remove(&instrument.id()).unwrap_or_default();
    trades.drain(..trades.len().saturating_sub(count));
    if has_ended_sessions {
        // An operator may have busted or corrected a trade after its tape was saved.
        Trade::amend_all(&mut trades, &mut ahead)?;
    }
    Ok(Tape { trades, price_decimals: instrument.price_decimals() })
}

/// Appends the trades of the follower's session, oldest first. They are kept by instrument, because
/// the symbol may pass to another one between two sessions.
fn save_tapes(follower: &Follower, tapes: &mut HashMap<InstrumentId, Vec<Trade>>) {
    let Some(trades) = follower.trades() else { return };
    for instrument in follower.view().instruments() {
        let mut tape: Vec<_> = trades.tape(instrument.id()).copied().collect();
        tape.reverse();
        tapes.entry(instrument.id()).or_default().append(&mut tape);
    }
}

/// Writes trades in the given format.
pub(super) fn write(
    trades: &[Trade],
    decimals: u8,
    form: Form,
    out: &mut impl Write,
) -> io::Result<()> {
    if trades.is_empty() && matches!(form, Form::Text) {
        writeln!(out, "no trade today")?;
    } else {
        write_head(form, out)?;
    }
    trades.iter().try_for_each(|trade| write_row(trade, decimals, form, out))?;
    out.flush()
}

fn write_head(form: Form, out: &mut impl Write) -> io::Result<()> {
    match form {
        Form::Csv => writeln!(out, "number,time,price,shares,taker,auction,amended"),
        Form::Text => {
            let [time, price, shares, taker] = ["time (UTC)", "price", "shares", "taker"];
            writeln!(out, "{:>12} {time:<18} {price:>13} {shares:>8} {taker}", "number")
        }
        Form::Json => Ok(()),
    }
}

fn write_row(trade: &Trade, decimals: u8, form: Form, out: &mut impl Write) -> io::Result<()> {
    let &Trade { match_number, time, quantity, .. } = trade;
    let at = price(trade.price, decimals);
    let taker = trade.taker.map(|side| if side == BookSide::Bids { "buy" } else { "sell" });
    let auction = trade.cross.map(auction);
    let amended = trade.amended.map(|amended| match amended {
        Amended::Busted => "busted",
        Amended::Corrected => "corrected",
    });
    match form {
        Form::Text => {
            let time = show_time(time.since(Date::of(time).midnight()).0);
            let shares = format::count(quantity.0.into());
            let how = taker.or(auction).unwrap_or_default();
            let line = format!("{match_number:>12} {time:<18} {at:>13} {shares:>8} {how}");
            match amended {
                Some(amended) => writeln!(out, "{line}, {amended}")?,
                None => writeln!(out, "{line}")?,
            }
        }
        Form::Csv => {
            let time = iso(time);
            let [taker, auction, amended] =
                [taker, auction, amended].map(Option::unwrap_or_default);
            writeln!(out, "{match_number},{time},{at},{quantity},{taker},{auction},{amended}")?;
        }
        Form::Json => {
            let trade = json!({
                "number": match_number.0,
                "time": iso(time),
                "time_ns": time.0,
                "price": at,
                "shares": quantity.0,
                "taker": taker,
                "auction": auction,
                "amended": amended,
            });
            writeln!(out, "{trade}")?;
        }
    }
    Ok(())
}

const fn auction(cross: Cross) -> &'static str {
    match cross {
        Cross::Opening => "opening",
        Cross::Closing => "closing",
        Cross::Halt => "reopening",
    }
}
