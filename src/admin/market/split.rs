//! `rialto market split`: splits or joins the shares of an instrument between two trading days.

use rialto_config::decimal;
use rialto_protocol::types::command::{CommandHeader, InstrumentSplit};
use rialto_protocol::types::{Date, Nanos, Price, Record, SessionId, Symbol};
use zerocopy::FromZeros as _;

use super::definitions::read_defined;
use super::operator::{Answer, Operator};
use super::phase::symbol;
use crate::CliError;

/// Arguments of `rialto market split`.
#[derive(Debug, clap::Args)]
pub(super) struct Args {
    /// The instrument.
    #[arg(value_parser = symbol)]
    symbol: Symbol,
    /// Ratio of new to old shares: 2:1 gives two shares for one, 1:10 gives one share for ten.
    #[arg(value_name = "NEW:OLD", value_parser = ratio)]
    ratio: (u32, u32),
    /// The trading day on which the split takes effect; an instrument is split only once for a day.
    #[arg(long, value_name = "YYYY-MM-DD")]
    date: Date,
    /// The reference price after the split; by default the last price divided by the ratio.
    #[arg(long, value_name = "PRICE")]
    reference_price: Option<String>,
    /// The price step after the split; by default unchanged.
    #[arg(long, value_name = "PRICE")]
    tick_size: Option<String>,
    /// Shares in a lot after the split; by default unchanged.
    #[arg(long, value_name = "SHARES", default_value_t = 0, hide_default_value = true)]
    lot_size: u32,
    #[command(flatten)]
    operator: Operator,
}

fn ratio(text: &str) -> Result<(u32, u32), &'static str> {
    let ratio =
        text.split_once(':').and_then(|(new, old)| Some((new.parse().ok()?, old.parse().ok()?)));
    ratio.ok_or("the ratio has two numbers of shares, as in 2:1")
}

/// Splits the instrument.
pub(super) fn split(args: &Args) -> Result<(), CliError> {
    let symbol = args.symbol;
    let decimals = if args.reference_price.is_some() || args.tick_size.is_some() {
        let defined = read_defined(&args.operator.current_config()?)?;
        defined.instrument(symbol).map_or(0, |instrument| instrument.price_decimals)
    } else {
        0
    };
    let price = |text: &Option<String>| {
        let price = text.as_ref().map_or(Ok(0), |text| decimal::parse(text, decimals));
        price.map_err(CliError::Price)
    };
    let command = InstrumentSplit {
        header: CommandHeader::internal::<InstrumentSplit>(Nanos::ZERO),
        symbol,
        tick_size: price(&args.tick_size)?,
        reference_price: Price(price(&args.reference_price)?),
        new_shares: args.ratio.0,
        old_shares: args.ratio.1,
        lot_size: args.lot_size,
        date: args.date.number(),
        ..InstrumentSplit::new_zeroed()
    };
    let mut session = args.operator.login(SessionId::BLANK, 0)?;
    match args.operator.requests().ask(&mut session, command.lines())? {
        Answer::Done => println!(
            "{symbol} is split {}:{}; add this to its entry in the market file: splits = {{ {} = \
             \"{}:{}\" }}",
            args.ratio.0, args.ratio.1, args.date, args.ratio.0, args.ratio.1
        ),
        Answer::SessionOver => return Err(CliError::DayRolled),
    }
    Ok(())
}
