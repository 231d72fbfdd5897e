//! `rialto restore --release`: opens a restored venue, once the operator has repeated what was
//! lost.

use rialto_admin::market::{end_recovery, resume_each};
use rialto_config::Config;
use rialto_console::println;
use rialto_control_plane::operator::leader_admin;
use rialto_control_plane::registry::{
    Expect, Grant, Registry, TRANSFERS_BLOCKED, Table, Write, Writer,
};
use rialto_node::{KEYS_BLOCKED, MARKET_HALTED, halted_symbols};
use rialto_protocol::types::HaltCause;
use rialto_restart::current_state;

use crate::Failure;

/// A part of the venue that a restore has closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Part {
    /// API keys work again.
    Keys,
    /// Deposits and withdrawals are carried out again.
    Transfers,
    /// The instruments reopen by auction.
    Market,
    /// All three.
    All,
}

/// `keep` are symbols that stay halted.
pub(super) fn run(
    config: &Config,
    part: Part,
    auction_ms: u32,
    keep: &[String],
) -> Result<(), Failure> {
    let mut writer = Writer::new(leader_admin(config)?, Grant::operator(config)?);
    let engine = current_state(config)?;
    let rows = Registry::of_engine(&engine, Grant::none());
    let wants = |wanted| part == wanted || part == Part::All;
    let before = rows.get::<Vec<String>>(Table::FACTS, MARKET_HALTED)?.map(|row| row.value);
    let halted = halted_symbols(&engine);
    if wants(Part::Market) && before.is_some() {
        if engine.day().is_none() {
            return Err(
                "the market reopens only in a trading day, and nothing was released: with \
                        the node running, wait for the day or run `rialto market day-start`. \
                        `--release keys` and `--release transfers` need no open day"
                    .into(),
            );
        }
        if let Some(symbol) = keep.iter().find(|symbol| !halted.contains(symbol)) {
            return Err(format!("--keep {symbol}: no halted instrument has this symbol").into());
        }
    }
    for (each, table, key, what) in [
        (Part::Keys, Table::FACTS, KEYS_BLOCKED, "API keys"),
        (Part::Transfers, Table::EXCHANGE, TRANSFERS_BLOCKED, "transfers"),
        (Part::Market, Table::FACTS, MARKET_HALTED, "market"),
    ] {
        if !wants(each) {
            continue;
        }
        if rows.version(table, key).is_none() {
            println!("{what}: not blocked by a restore");
            continue;
        }
        if each == Part::Market {
            let kept: Vec<_> = before.iter().flatten().chain(keep).collect();
            let (stay, reopen): (Vec<_>, Vec<_>) = halted.iter().partition(|it| kept.contains(it));
            let all = || engine.order_manager().instruments.rows().iter();
            if all().any(|row| row.halt_causes().any(|cause| cause == HaltCause::Recovery)) {
                let unhalted =
                    all().filter(|it| it.halt_causes().next() != Some(HaltCause::Instrument));
                let keep = unhalted.map(|it| it.symbol).filter(|it| keep.contains(&it.text()));
                end_recovery(config, keep, auction_ms)?;
            } else {
                // A restore before version 4, whose halts have no causes.
                resume_each(config, reopen.iter().map(|symbol| symbol.as_str()), auction_ms)?;
            }
            for symbol in stay {
                println!("{symbol} stays halted until `rialto market resume`");
            }
        }
        writer.write(&Write::delete(table, key, Expect::Any))?;
        println!("{what}: released");
    }
    Ok(())
}
