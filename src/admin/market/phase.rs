//! `rialto market halt`, `resume` and `phase`: an operator's changes of phase outside the calendar.

use rialto_config::decimal;
use rialto_console::println;
use rialto_control_plane::market::read_defined;
use rialto_protocol::types::command::{CommandHeader, Halt, Resume, SetPhase};
use rialto_protocol::types::event::{Event, TradingAction};
use rialto_protocol::types::{HaltCause, Nanos, Phase, Price, Record, Refusal, SessionId, Symbol};
use zerocopy::FromZeros as _;

use super::actions::refused;
use super::operator::{Answer, Operator, on_host};
use crate::AdminError;

/// The instruments that change phase, and the published reason.
#[derive(Debug, clap::Args)]
pub(super) struct Instruments {
    /// The instrument; by default the whole market. Its halt and an instrument's end separately.
    #[arg(long, value_name = "SYMBOL", value_parser = symbol)]
    symbol: Option<Symbol>,
    /// The reason that the feed publishes: up to four ASCII characters.
    #[arg(long, value_name = "REASON", default_value = "", value_parser = reason)]
    reason: [u8; 4],
}

/// A phase, as written on the command line.
#[derive(Clone, Copy, Debug, clap::ValueEnum)]
pub(super) enum PhaseWord {
    /// Orders are collected for the opening auction.
    PreOpen,
    /// Orders are collected, and those for the opening auction can no longer be changed.
    OpeningAuction,
    /// Orders trade on arrival, after an auction of the collected orders.
    Continuous,
    /// Orders are collected; the phase ends by itself.
    VolatilityAuction,
    /// Only cancels are accepted.
    Halted,
    /// Orders are collected for the end of a halt; the phase ends by itself.
    ReopeningAuction,
    /// Orders are collected, and those for the closing auction can no longer be changed.
    ClosingAuction,
    /// No orders are accepted, after the closing auction if orders were collected for it.
    Closed,
}

pub(super) fn halt(operator: &Operator, on: &Instruments) -> Result<(), AdminError> {
    let halt = Halt {
        header: CommandHeader::internal::<Halt>(Nanos::ZERO),
        symbol: on.symbol.unwrap_or_default(),
        reason: on.reason,
        ..Halt::new_zeroed()
    };
    give(operator, on, &halt, |_| String::new()).map_err(|error| match (&error, on.symbol) {
        (AdminError::Refused(Some(Refusal::Phase)), None) => refused(
            "the instrument's phase does not allow this: the market is already halted or closed. \
             A break of the calendar still ends on time; to stay halted, run \
             `rialto market resume --auction-ms 600000`, and halt during that auction",
        ),
        _ => error,
    })
}

pub(super) fn resume(
    operator: &Operator,
    on: &Instruments,
    auction_ms: u32,
    price: Option<&str>,
) -> Result<(), AdminError> {
    let mut units = 0;
    if let Some((price, symbol)) = price.zip(on.symbol) {
        let defined = read_defined(&operator.current_config()?)?;
        let row = defined.instrument(symbol).ok_or_else(|| unknown(symbol))?;
        units = decimal::parse(price, row.price_decimals).map_err(AdminError::Price)?;
    }
    let resume = Resume {
        header: CommandHeader::internal::<Resume>(Nanos::ZERO),
        symbol: on.symbol.unwrap_or_default(),
        reason: on.reason,
        auction_ms,
        ..Resume::new_zeroed()
    };
    let done = give(operator, on, &resume.with_price(Price(units)), |action| {
        let cause = action.halt_causes().next().map(HaltCause::name);
        cause.map_or_default(|it| format!("; {} keeps the halt of the {it}", action.symbol))
    });
    done.map_err(|error| match (&error, on.symbol) {
        (AdminError::Refused(Some(Refusal::Invalid)), _) if price.is_some() => {
            refused("--price must be on a tick, and within the daily limits")
        }
        (AdminError::Refused(Some(Refusal::Phase)), Some(symbol)) => refused(format!(
            "the instrument's phase does not allow this: {symbol} has no halt of its own, \
             and that of the market ends without --symbol"
        )),
        (AdminError::Refused(Some(Refusal::Phase)), None) => {
            refused("the market is not halted; an instrument's own halt ends with --symbol")
        }
        _ => error,
    })
}

/// Ends the halts of these instruments of a venue, each with an auction.
///
/// # Errors
/// The leader cannot be reached, or refuses; the instruments before that have resumed.
pub fn resume_each<'a>(
    config: &rialto_config::Config,
    symbols: impl Iterator<Item = &'a str>,
    auction_ms: u32,
) -> Result<(), AdminError> {
    let (mut session, mut requests) = on_host(config)?;
    for symbol in symbols.filter_map(Symbol::new) {
        let header = CommandHeader::internal::<Resume>(Nanos::ZERO);
        let resume =
            Resume { header, symbol, reason: [b' '; 4], auction_ms, reserved: [0; 16], request: 0 };
        if requests.ask(&mut session, resume.lines())? == Answer::SessionOver {
            return Err(AdminError::DayRolled);
        }
    }
    Ok(())
}

/// Ends the halt of a recovery. The instruments in `keep` get a halt of their own first.
///
/// # Errors
/// The leader cannot be reached, or refuses.
pub fn end_recovery(
    config: &rialto_config::Config,
    keep: impl Iterator<Item = Symbol>,
    auction_ms: u32,
) -> Result<(), AdminError> {
    let (mut session, mut requests) = on_host(config)?;
    let mut ask = |command: &[_]| match requests.ask(&mut session, command)? {
        Answer::Done => Ok(()),
        Answer::SessionOver => Err(AdminError::DayRolled),
    };
    for symbol in keep {
        let header = CommandHeader::internal::<Halt>(Nanos::ZERO);
        ask(Halt { header, symbol, ..Halt::new_zeroed() }.lines())?;
    }
    let header = CommandHeader::internal::<Resume>(Nanos::ZERO);
    ask(Resume { header, auction_ms, ..Resume::new_zeroed() }.of_recovery().lines())
}

pub(super) fn set(
    operator: &Operator,
    on: &Instruments,
    phase: PhaseWord,
    auction_ms: u32,
) -> Result<(), AdminError> {
    let set = SetPhase {
        header: CommandHeader::internal::<SetPhase>(Nanos::ZERO),
        symbol: on.symbol.unwrap_or_default(),
        reason: on.reason,
        auction_ms,
        phase: Phase::from(phase).byte(),
        ..SetPhase::new_zeroed()
    };
    give(operator, on, &set, |action| {
        let is_extended = action.phase != set.phase && action.halt_causes().next().is_none();
        let remark = format!("; the auction of {} is extended by its collar", action.symbol);
        if is_extended { remark } else { String::new() }
    })
}

fn give(
    operator: &Operator,
    on: &Instruments,
    command: &impl Record,
    remark: impl Fn(&TradingAction) -> String,
) -> Result<(), AdminError> {
    let mut session = operator.login(SessionId::BLANK, 0)?;
    let mut left = String::new();
    let answer = operator.requests().ask_seeing(&mut session, command.lines(), &mut |event| {
        if let Event::TradingAction(action) = event {
            left = remark(action);
        }
    });
    if let Err(AdminError::Refused(Some(Refusal::Exists))) = answer {
        return Err(refused(
            "the instrument has an overdue corporate action, which `rialto market show` names: \
             revoke it, or mend its cause and resume after the next session has carried it out",
        ));
    }
    if let (Err(AdminError::Refused(Some(Refusal::Unknown))), Some(symbol)) = (&answer, on.symbol) {
        return Err(unknown(symbol));
    }
    match answer? {
        Answer::Done => println!("done{left}"),
        Answer::SessionOver => return Err(AdminError::DayRolled),
    }
    Ok(())
}

fn unknown(symbol: Symbol) -> AdminError {
    refused(format!("the instrument {symbol} does not exist; `rialto market show` lists them"))
}

pub(super) fn symbol(text: &str) -> Result<Symbol, &'static str> {
    Symbol::new(text).ok_or("a symbol has up to eight characters")
}

fn reason(text: &str) -> Result<[u8; 4], &'static str> {
    let mut reason = [b' '; 4];
    let fits = text.len() <= reason.len() && text.bytes().all(|byte| (b' '..=b'~').contains(&byte));
    if !fits {
        return Err("a reason has up to four ASCII characters");
    }
    reason[..text.len()].copy_from_slice(text.as_bytes());
    Ok(reason)
}

impl From<PhaseWord> for Phase {
    fn from(word: PhaseWord) -> Self {
        match word {
            PhaseWord::PreOpen => Self::PreOpen,
            PhaseWord::OpeningAuction => Self::OpeningAuction,
            PhaseWord::Continuous => Self::Continuous,
            PhaseWord::VolatilityAuction => Self::VolatilityAuction,
            PhaseWord::Halted => Self::Halted,
            PhaseWord::ReopeningAuction => Self::ReopeningAuction,
            PhaseWord::ClosingAuction => Self::ClosingAuction,
            PhaseWord::Closed => Self::Closed,
        }
    }
}
