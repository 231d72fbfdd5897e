//! Steps of a random flow: each as a line of the notation for the engine, and as a call of the
//! naive exchange.

use super::super::naive::{
    Cause, Change, LISTINGS, LOGINS, Limit, MARKET, Naive, Shift, Ticket, Wishes,
};
use crate::tests::notation::render::decimal;

/// An action of a participant or an operator.
#[derive(Clone, Debug)]
pub(in super::super) enum Step {
    Enter(Ticket),
    /// The original is given as a number of steps back.
    Replace(Change),
    Cancel {
        login: usize,
        back: u32,
        intended: u32,
    },
    Modify {
        login: usize,
        back: u32,
        side: &'static str,
        intended: u32,
    },
    MassCancel {
        login: usize,
        listing: Option<usize>,
        side: Option<&'static str>,
        all_ports: bool,
    },
    Switch {
        login: usize,
        enables: bool,
        all_ports: bool,
    },
    Query(usize),
    Bust(usize),
    Correct {
        trade: usize,
        ticks: i64,
    },
    Limit(Limit),
    Suspend {
        cause: Cause,
        is_on: bool,
    },
    /// A deposit, or a withdrawal if `dollars` is negative.
    Transfer {
        account: u32,
        dollars: i64,
        reference: u64,
    },
    /// Moves one instrument or all to a phase.
    Phase {
        listing: Option<usize>,
        phase: &'static str,
        seconds: u64,
    },
    Halt(Option<usize>),
    Resume {
        listing: Option<usize>,
        seconds: u64,
    },
    Band {
        listing: usize,
        bps: u64,
        corridors: [u64; 2],
        seconds: u64,
    },
    LogOut(usize),
    LogIn(usize),
    Wait {
        seconds: u64,
    },
    /// Time passes in which one login, or all, could not log in.
    Stall {
        seconds: u64,
        login: Option<usize>,
    },
}

fn numbered(ticket: Ticket, step: u32) -> Ticket {
    Ticket { number: number_at(step), ..ticket }
}

fn of_step(change: Change, step: u32) -> Change {
    let original = step.saturating_sub(change.original);
    Change { original, number: number_at(step), ..change }
}

/// The number of an order is that of its step, except that every ninth order repeats an older
/// number.
fn number_at(step: u32) -> u32 {
    if step.is_multiple_of(9) { step / 2 } else { step }
}

/// The client order id in the notation.
fn id_word(id: u32) -> String {
    if id == 0 { String::new() } else { format!(" id=web-{id}") }
}

/// The options of an order in the notation.
fn words(immediate: bool, wishes: Wishes) -> String {
    let Wishes { min, post_only, expires, display, stop, lasts } = wishes;
    let display = match display {
        None => String::new(),
        Some(0) => " display=N".to_owned(),
        Some(shown) => format!(" floor={shown}"),
    };
    let post_only = if post_only { " postonly=P" } else { "" };
    let life = match (immediate, expires) {
        (true, _) => "ioc".to_owned(),
        (false, 0) if lasts => "tif=1".to_owned(),
        (false, 0) => "day".to_owned(),
        (false, seconds) => format!("tif=6 expires={seconds}"),
    };
    format!("{life} min={min}{post_only}{display} stop={stop}")
}

/// Carries out the part of a step that precedes the timers.
pub(super) fn prepare(naive: &mut Naive, step: &Step) {
    if let Step::Stall { seconds, login } = *step {
        naive.extend_graces(seconds, login);
    }
}

/// The events of the naive exchange for a step.
pub(super) fn answer(naive: &mut Naive, step: &Step, number: u32) -> Vec<String> {
    match *step {
        Step::Enter(ticket) => naive.enter(&numbered(ticket, number)),
        Step::Replace(change) => naive.replace(&of_step(change, number)),
        Step::Cancel { login, back, intended } => {
            naive.cancel(login, number.saturating_sub(back), intended)
        }
        Step::Modify { login, back, side, intended } => {
            naive.modify(login, number.saturating_sub(back), (side, intended))
        }
        Step::MassCancel { login, listing, side, all_ports } => {
            naive.mass_cancel(login, number_at(number), (listing, side, all_ports))
        }
        Step::Switch { login, enables, all_ports } => {
            naive.switch(login, number_at(number), (enables, all_ports))
        }
        Step::Query(login) => naive.query(login),
        Step::Bust(trade) => naive.bust(trade),
        Step::Correct { trade, ticks } => naive.correct(trade, ticks),
        Step::Limit(limit) => naive.limit(limit),
        Step::Suspend { cause, is_on } => naive.suspend(cause, is_on),
        Step::Transfer { account, dollars, reference } => {
            vec![naive.transfer(account, dollars, reference)]
        }
        Step::Phase { listing, phase, seconds } => naive.set_phase(listing, phase, seconds),
        Step::Halt(listing) => naive.switch_halt(listing, "Halt", Some(" T1"), 0),
        Step::Resume { listing, seconds } => naive.switch_halt(listing, "Resume", None, seconds),
        Step::Band { listing, bps, corridors, seconds } => {
            naive.set_band(listing, (bps, corridors), seconds)
        }
        Step::LogOut(login) => naive.log_out(login),
        Step::LogIn(login) => naive.log_in(login),
        Step::Wait { .. } | Step::Stall { .. } => Vec::new(),
    }
}

/// The line of the notation for a step.
pub(in super::super) fn line(step: &Step, number: u32) -> String {
    match step {
        Step::Enter(ticket) => {
            let Ticket { login, number, side, quantity, listing, price, .. } =
                numbered(*ticket, number);
            let Ticket { account, immediate, cross, strategy, id, wishes, .. } = *ticket;
            let (symbol, decimals) = (LISTINGS[listing].symbol, LISTINGS[listing].decimals);
            let price = match price {
                MARKET => "market".to_owned(),
                price => decimal(price.try_into().unwrap(), decimals),
            };
            let (port, wishes) = (LOGINS[login].name, words(immediate, wishes));
            let strategy = strategy.map_or(String::new(), |byte| format!(" selfmatch={byte}"));
            format!(
                "{port} {side} {number} {quantity} {symbol} @{price} {wishes} cross={cross} \
                 account={account}{strategy}{}",
                id_word(id)
            )
        }
        Step::Replace(change) => {
            let Change { login, original, number, quantity, ticks, immediate, .. } =
                of_step(*change, number);
            let Change { strategy, id, wishes, .. } = *change;
            let price = match ticks {
                Shift::Ticks(ticks) => format!("{ticks:+}t"),
                Shift::Off => "off".to_owned(),
                Shift::Market => "market".to_owned(),
            };
            let (port, wishes) = (LOGINS[login].name, words(immediate, wishes));
            let strategy = strategy.map_or(String::new(), |byte| format!(" selfmatch={byte}"));
            let id = id_word(id)
                + if change.keeps { " keep" } else { "" }
                + if change.keeps_place { " place" } else { "" };
            format!(
                "{port} replace {original} by {number} {quantity} @{price} {wishes}{strategy}{id}"
            )
        }
        Step::Cancel { login, back, intended } => {
            let number = number.saturating_sub(*back);
            format!("{} cancel {number} to {intended}", LOGINS[*login].name)
        }
        Step::Modify { login, back, side, intended } => {
            let number = number.saturating_sub(*back);
            format!("{} modify {number} {side} to {intended}", LOGINS[*login].name)
        }
        Step::MassCancel { login, listing, side, all_ports } => {
            let firm = if *all_ports { "firm=*" } else { "" };
            let symbol =
                listing.map_or(String::new(), |row| format!("symbol={}", LISTINGS[row].symbol));
            let side = side.map_or(String::new(), |side| format!("side={side}"));
            let port = LOGINS[*login].name;
            format!("{port} masscancel {} {symbol} {side} {firm}", number_at(number))
        }
        Step::Switch { login, enables, all_ports } => {
            let verb = if *enables { "enable" } else { "disable" };
            let firm = if *all_ports { "firm=*" } else { "" };
            format!("{} {verb} {} {firm}", LOGINS[*login].name, number_at(number))
        }
        Step::Phase { listing, phase, seconds } => {
            format!("phase {} {phase} for={seconds}s", symbol_or_all(*listing))
        }
        Step::Halt(listing) => format!("halt {} T1", symbol_or_all(*listing)),
        Step::Resume { listing, seconds } => {
            format!("resume {} for={seconds}s", symbol_or_all(*listing))
        }
        Step::Band { listing, bps, corridors: [near, far], seconds } => {
            format!(
                "band {} {bps} dynamic={near} static={far} for={seconds}s",
                LISTINGS[*listing].symbol
            )
        }
        Step::Limit(limit) => format!("limit {} {} {}", limit.subject, limit.key, limit.text()),
        Step::Suspend { cause, is_on } => match (cause, is_on) {
            (Cause::File, true) => "status 5 suspended short".to_owned(),
            (Cause::File, false) => "status 5 approved short".to_owned(),
            (Cause::Compliance(account), true) => format!("suspend {account}"),
            (Cause::Compliance(account), false) => format!("reinstate {account}"),
            (Cause::Stop(firm), true) => format!("stop {firm}"),
            (Cause::Stop(firm), false) => format!("start {firm}"),
        },
        Step::Transfer { account, dollars, reference } => {
            let verb = if *dollars < 0 { "withdraw" } else { "deposit" };
            format!("{verb} {account} {} USD ref={reference}", dollars.abs())
        }
        Step::Bust(trade) => format!("bust ~{trade} erroneous"),
        Step::Correct { trade, ticks } => format!("correct ~{trade} @{ticks:+}t erroneous"),
        Step::Query(login) => format!("{} query", LOGINS[*login].name),
        Step::LogOut(login) => format!("down {}", LOGINS[*login].name),
        Step::LogIn(login) => format!("up {}", LOGINS[*login].name),
        Step::Wait { seconds } => format!("wait {seconds}s"),
        Step::Stall { seconds, login } => {
            format!("stall {seconds}s {}", login.map_or("", |login| LOGINS[login].name))
        }
    }
}

fn symbol_or_all(listing: Option<usize>) -> &'static str {
    listing.map_or("*", |listing| LISTINGS[listing].symbol)
}
