//! Texts for operators' commands and their refusals, for the node's log and for errors about market
//! files.

use super::Command;
use crate::types::{Date, Phase, Refusal, Suspension, Symbol};

impl Command<'_> {
    /// The definition or object that an operator's command concerns, named as in the market file.
    /// Empty if the command's kind says everything.
    #[doc(hidden)]
    #[must_use]
    pub fn subject(&self) -> String {
        match self {
            Command::CurrencyDefine(c) => format!("currency {}", c.code),
            Command::FirmDefine(c) => format!("firm {}", c.code),
            Command::InstrumentDefine(c) => format!("instrument {}", c.symbol),
            Command::AccountOpen(c) => format!("account {}", c.account),
            Command::AccountUpdate(c) => match c.suspension() {
                None => format!("account {}", c.account),
                Some((Suspension::Compliance(account), is_on)) => {
                    format!("suspension of account {account} by compliance, {}", switch(is_on))
                }
                Some((Suspension::FirmStop(firm), is_on)) => {
                    format!("stop of firm {firm}, {}", switch(is_on))
                }
            },
            Command::PortDefine(c) => format!("port {}", c.name),
            Command::Transfer(c) => format!("{} of account {}", c.asset, c.account),
            Command::Fee(c) => format!("fee {}{}{}", c.firm, c.account, c.symbol),
            Command::FeeRemove(c) => format!("fee {}{}", c.firm, c.symbol),
            Command::RiskLimit(c) => format!("limit {}{}{}", c.firm, c.account, c.symbol),
            Command::PriceBand(c) => format!("price band of {}", c.symbol),
            Command::Calendar(c) => match c.group {
                0 => "schedule".to_owned(),
                group => format!("schedule of {}", char::from(group)),
            },
            Command::InstrumentUpdate(c) if c.new_symbol != c.symbol => {
                format!("instrument {}, from now on {}", c.symbol, c.new_symbol)
            }
            Command::InstrumentUpdate(c) => format!("instrument {}", c.symbol),
            Command::InstrumentSplit(c) => {
                format!("split of {}, {}:{}", c.symbol, c.new_shares, c.old_shares)
            }
            Command::SecretReplace(c) => format!("secret of port {}", c.port),
            Command::TimeZone(c) => {
                let name = String::from_utf8_lossy(&c.name);
                format!("time zone {}", name.trim_end_matches([' ', '\0']))
            }
            Command::DayStart(c) => Date::from_number(c.date)
                .map_or(format!("day {}", c.date), |day| format!("day {day}")),
            Command::Halt(c) => instruments(c.symbol),
            Command::Resume(c) => instruments(c.symbol),
            Command::SetPhase(c) => match Phase::from_byte(c.phase) {
                Some(phase) => format!("{} to {phase:?}", instruments(c.symbol)),
                None => instruments(c.symbol),
            },
            Command::BustTrade(c) => format!("trade {}", c.terms.match_number),
            Command::TradeCorrection(c) => format!("trade {}", c.terms.match_number),
            Command::TickTableDefine(c) => format!("tick table {}", c.table),
            Command::InstrumentName(c) => format!("name of instrument {}", c.symbol),
            Command::CorporateAction(c) => format!("action of {} on {}", c.symbol, c.terms.date),
            Command::IssueDefine(c) => format!("issue of {}", c.symbol),
            _ => String::new(),
        }
    }
}

const fn switch(is_on: bool) -> &'static str {
    if is_on { "imposed" } else { "lifted" }
}

fn instruments(symbol: Symbol) -> String {
    let symbol = symbol.text().trim_matches('?').to_owned();
    if symbol.is_empty() { "all instruments".to_owned() } else { symbol }
}

impl Refusal {
    /// Why the command was refused, in a few words.
    #[doc(hidden)]
    #[must_use]
    pub const fn why(self) -> &'static str {
        match self {
            Self::NotAllowed => "not allowed",
            Self::RepeatedRequest => "a request with this number was already answered",
            Self::Unknown => "it refers to something that is not defined",
            Self::Exists => "already defined",
            Self::Invalid => "a value is out of range",
            Self::Day => "the trading day is not in the state that this needs",
            Self::Balance => "the balance is too small, or compliance has suspended the account",
            Self::Capacity => "no room is left",
            Self::RepeatedReference => "the transfer's reference was already used",
            Self::Phase => "the instrument's phase does not allow this",
            Self::TradeOver => "the trade was busted or corrected since",
            Self::TradeTerms => "the trade's terms differ from those that the node knows",
            Self::TimeZone => "the midnight is not one in the market's time zone",
            Self::Version => "the active version of the rules does not have this command",
        }
    }
}
