//! `rialto market show`: the current state of the market, read from the node's logs.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::net::Ipv4Addr;
use std::path::PathBuf;

use rialto_config::Zone;
use rialto_console::eprintln;
use rialto_engine::Engine;
use rialto_engine::matching::BookSide;
use rialto_engine::order_manager::{Asset, Balance, Instrument, Port};
use rialto_event_store::{Reader, WriterState};
use rialto_protocol::types::command::{Command, PortUp};
use rialto_protocol::types::{
    Date, HaltCause, InstrumentId, Nanos, PortKind, Price, SuspensionCauses, is_own_port,
};
use rialto_restart::current_state;
use serde_json::{Value, json};

use super::actions::waiting;
use crate::units::{show_moment, show_price};
use crate::{AdminError, quiet_end};

/// Arguments of `rialto market show`.
#[derive(Debug, clap::Args)]
pub(super) struct Args {
    /// The configuration of the node, which gives the location of its logs; by default this host's.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

pub(super) fn show(args: &Args) -> Result<(), AdminError> {
    let config = super::operator::load_to_read(args.config.as_deref())?;
    let mut commands = Reader::open(&config.logs().commands())?;
    commands.check_has_its_end()?;
    let engine = current_state(&config)?;
    if commands.writer()? != WriterState::Lives {
        eprintln!("no node runs on this host: this is the last state in its log");
    }
    let mut out = io::stdout().lock();
    let shown = if args.json {
        writeln!(out, "{}", json(&engine, &mut commands)).map_err(AdminError::from)
    } else {
        text(&engine, &mut commands, &mut out)
    };
    quiet_end(shown)
}

/// Start and remote address of a session.
struct Session {
    began: Nanos,
    from: String,
}

/// The session of a port that is logged in; none if the log no longer has the login.
fn session(port: &Port, commands: &mut Reader) -> Option<Session> {
    commands.seek_to_sequence(port.epoch.0).ok()?;
    let frame = commands.next_frame().ok()??;
    let mut records = frame.records().map_while(Result::ok);
    let login = records.find(|record| record.sequence == port.epoch.0)?;
    let Ok(Command::PortUp(&PortUp { source_address, source_port, .. })) =
        Command::parse(login.lines)
    else {
        return None;
    };
    let from = format!("{}:{source_port}", Ipv4Addr::from(source_address));
    Some(Session { began: frame.header.time, from })
}

fn text(engine: &Engine, commands: &mut Reader, out: &mut impl Write) -> Result<(), AdminError> {
    let manager = engine.order_manager();
    let zone = Zone::of_record(engine.time_zone());
    let zone = zone.as_ref().map_or("a time zone unknown to this version", Zone::name);
    match engine.day() {
        Some(day) => {
            let date =
                Date::from_number(day.date).map_or(day.date.to_string(), |day| day.to_string());
            writeln!(out, "day {date} in {zone}, session {}", day.session)?;
        }
        None => writeln!(out, "no trading day is open; the time zone is {zone}")?,
    }
    writeln!(
        out,
        "\n{:<9} {:<18} {:>14} {:>14} {:>14}",
        "symbol", "phase", "last price", "bid", "ask"
    )?;
    for row in manager.instruments.rows() {
        let price = |price: Option<Price>| {
            price.map_or("-".to_owned(), |price| show_price(price.0, row.price_decimals))
        };
        let [bid, ask] = touch(engine, row.id).map(price);
        let last = price(last_price(row));
        let halts = row.halt_causes().map(|it| format!("  halt of the {}", it.name()));
        let halts = halts.collect::<Vec<_>>().join(",");
        writeln!(
            out,
            "{:<9} {:<18} {last:>14} {bid:>14} {ask:>14}{halts}",
            row.symbol,
            phase(engine, row)
        )?;
    }
    for (place, action) in waiting(manager).iter().enumerate() {
        writeln!(out, "{}waits for {action}", if place == 0 { "\n" } else { "" })?;
    }
    writeln!(
        out,
        "\n{:<10} {:<5} {:<10} {:<9} {:>22} {:>22}",
        "account", "firm", "status", "asset", "balance", "held"
    )?;
    let mut balances: BTreeMap<u32, Vec<&Balance>> = BTreeMap::new();
    for balance in manager.wallet.balances() {
        if balance.total != 0 || balance.held != 0 {
            balances.entry(balance.account).or_default().push(balance);
        }
    }
    for (number, row) in (1..).zip(manager.accounts.rows()) {
        let firm =
            manager.firms.get(row.firm.0.into()).map_or(String::new(), |firm| firm.code.text());
        let status = format!("{:?}", row.status).to_lowercase();
        let own = balances.remove(&number).unwrap_or_default();
        if own.is_empty() {
            writeln!(out, "{:<10} {firm:<5} {status:<10} -", row.id)?;
        }
        for balance in own {
            let (asset, decimals) = asset(engine, balance.asset);
            let [total, held] = [balance.total, balance.held].map(|units| amount(units, decimals));
            writeln!(
                out,
                "{:<10} {firm:<5} {status:<10} {asset:<9} {total:>22} {held:>22}",
                row.id
            )?;
        }
    }
    suspensions(engine, out)?;
    writeln!(out, "\n{:<6} {:<5} {:<12} session", "port", "firm", "kind")?;
    for port in manager.ports.rows().iter().filter(|port| !is_own_port(port.name)) {
        let session = match (port.is_up(), session(port, commands)) {
            (false, _) => "-".to_owned(),
            (true, None) => "logged in".to_owned(),
            (true, Some(Session { began, from })) => {
                let began = show_moment(began);
                format!("logged in from {from} since {} UTC", &began[..began.len().min(19)])
            }
        };
        writeln!(out, "{:<6} {:<5} {:<12} {session}", port.name, port.firm_code, kind(port.kind))?;
    }
    Ok(())
}

/// Lists the stopped firms, and the suspended accounts with their causes.
fn suspensions(engine: &Engine, out: &mut impl Write) -> io::Result<()> {
    let manager = engine.order_manager();
    let firms = manager.firms.rows().iter().filter(|firm| firm.is_stopped());
    let firms = firms.map(|firm| format!("firm {} is stopped", firm.code));
    let accounts = manager.accounts.rows().iter();
    let accounts = accounts.filter(|row| row.causes() != SuspensionCauses::NONE);
    let accounts = accounts.map(|row| format!("account {} is suspended: {}", row.id, row.causes()));
    let lines: Vec<_> = firms.chain(accounts).collect();
    if lines.is_empty() { Ok(()) } else { writeln!(out, "\n{}", lines.join("\n")) }
}

fn json(engine: &Engine, commands: &mut Reader) -> Value {
    let manager = engine.order_manager();
    let day = engine.day().map(|day| {
        json!({ "date": day.date, "midnight": day.midnight.0, "session": day.session.text() })
    });
    let instruments = manager.instruments.rows().iter().map(|row| {
        let [bid, ask] = touch(engine, row.id).map(|price| price.map(|price| price.0));
        json!({
            "symbol": row.symbol.text(), "phase": phase(engine, row),
            "last_price": last_price(row).map(|price| price.0), "bid": bid, "ask": ask,
            "decimals": row.price_decimals,
            "halts": row.halt_causes().map(HaltCause::name).collect::<Vec<_>>(),
        })
    });
    let balances = manager.wallet.balances().iter().map(|balance| {
        let (asset, decimals) = asset(engine, balance.asset);
        let account = manager.accounts.get(balance.account).map(|account| account.id.0);
        json!({
            "account": account, "asset": asset, "balance": balance.total, "held": balance.held,
            "decimals": decimals,
        })
    });
    let accounts = manager.accounts.rows().iter().map(|row| {
        let firm = manager.firms.get(row.firm.0.into()).map(|firm| firm.code.text());
        json!({
            "account": row.id.0, "firm": firm, "status": format!("{:?}", row.status).to_lowercase(),
            "short_allowed": row.short_allowed,
            "suspended_by": row.causes().names().collect::<Vec<_>>(),
        })
    });
    let ports = manager.ports.rows().iter().filter(|port| !is_own_port(port.name)).map(|port| {
        let session = if port.is_up() { session(port, commands) } else { None };
        let (since, from) = session.map(|session| (session.began.0, session.from)).unzip();
        json!({
            "port": port.name.text(), "firm": port.firm_code.text(), "kind": kind(port.kind),
            "logged_in": port.is_up(), "since": since, "from": from,
        })
    });
    let stopped = manager.firms.rows().iter().filter(|firm| firm.is_stopped());
    let actions = waiting(manager).into_iter().map(|it| {
        json!({
            "symbol": it.symbol.text(), "date": it.date.number(), "action": it.text,
            "problem": it.problem, "loss": it.loss,
        })
    });
    json!({
        "actions": actions.collect::<Vec<_>>(),
        "stopped_firms": stopped.map(|firm| firm.code.text()).collect::<Vec<_>>(),
        "time_zone": Zone::of_record(engine.time_zone()).map(|zone| zone.name().to_owned()),
        "day": day,
        "instruments": instruments.collect::<Vec<_>>(),
        "accounts": accounts.collect::<Vec<_>>(),
        "balances": balances.collect::<Vec<_>>(),
        "ports": ports.collect::<Vec<_>>(),
    })
}

/// The best bid and the best ask among resting orders.
fn touch(engine: &Engine, id: InstrumentId) -> [Option<Price>; 2] {
    let best = |side| engine.books().levels(id, side).next().map(|level| level.price);
    [BookSide::Bids, BookSide::Asks].map(best)
}

fn last_price(row: &Instrument) -> Option<Price> {
    Some(row.trading.last_price).filter(|price| price.0 > 0)
}

/// The name of the phase, as in `rialto market phase`.
fn phase(engine: &Engine, row: &Instrument) -> &'static str {
    use rialto_protocol::types::Phase as P;
    match row.trading.phase {
        _ if row.retired => "retired",
        P::Halted => "halted",
        _ if engine.day().is_none() => "no day",
        P::PreOpen => "pre-open",
        P::OpeningAuction => "opening-auction",
        P::Continuous => "continuous",
        P::VolatilityAuction => "volatility-auction",
        P::ReopeningAuction => "reopening-auction",
        P::ClosingAuction => "closing-auction",
        P::Closed => "closed",
    }
}

/// The name and the decimals of an asset.
fn asset(engine: &Engine, asset: Asset) -> (String, u8) {
    let manager = engine.order_manager();
    match asset {
        Asset::Cash(id) => {
            let currency = manager.currencies.get(id.0.into()).expect("balances are of currencies");
            (currency.code.text(), currency.cash_decimals)
        }
        Asset::Shares(id) => {
            let row = manager.instruments.get(id.0.into()).expect("balances are of instruments");
            (row.symbol.text(), 0)
        }
    }
}

fn amount(units: i64, decimals: u8) -> String {
    rialto_text::decimal::signed(units.into(), decimals)
}

const fn kind(kind: PortKind) -> &'static str {
    match kind {
        PortKind::OrderEntry => "order_entry",
        PortKind::Admin => "admin",
        PortKind::DropCopy => "drop_copy",
    }
}
