//! Plans for definitions that the log has and the market file lacks: limits, fees and schedules are
//! lifted, everything else stays.

use std::collections::BTreeSet;

use rialto_protocol::types::command::{Calendar, CommandHeader, FeeRemove};
use rialto_protocol::types::{AccountId, FirmCode, Nanos, RiskScope, Symbol, is_own_port};
use zerocopy::FromZeros as _;

use super::{Planner, instruments};
use crate::market::fees::FeeKey;
use crate::market::limits::LimitKey;
use crate::market::schedule::describe_removal;
use crate::market::{Defined, Market, fees, limits};

impl Planner<'_> {
    /// Lifts limits, fees and schedules that the file no longer has. Those of firms, accounts,
    /// ports and symbols that the file does not mention stay.
    pub(super) fn lift(&mut self, market: &Market, defined: &Defined) {
        for (&group, there) in &defined.schedules {
            if market.schedules.iter().all(|other| other.group != group) {
                let header = CommandHeader::internal::<Calendar>(Nanos::ZERO);
                let command = Calendar { header, group, ..Calendar::new_zeroed() };
                self.add(describe_removal(there), &command);
            }
        }
        for (&key, terms) in &defined.fees {
            if market.fees.iter().any(|other| fees::of_command(other).0 == key) {
                continue;
            }
            let command = removal(key);
            let payer = fees::payer_of(key);
            if is_mentioned(key, market) {
                let was = fees::shown(Some(terms));
                self.add(format!("- fees of {payer}: {was} -> those of everyone"), &command);
            } else {
                self.passed_over.push(format!("fees of {payer}"));
            }
        }
        for (key, &value) in defined.limits.iter().filter(|(_, value)| **value != 0) {
            if market.limits.iter().any(|other| LimitKey::from(other) == *key) {
                continue;
            }
            let command = key.lift();
            let limit = limits::describe(&command);
            if key.is_within(market) {
                let was = limits::shown(market, &command, value);
                let will_be = limits::shown(market, &command, 0);
                self.add(format!("- {limit}: {was} -> {will_be}"), &command);
            } else {
                self.passed_over.push(limit);
            }
        }
    }

    /// Lists the definitions that stay although the file does not mention them.
    pub(super) fn pass_over(&mut self, market: &Market, defined: &Defined) {
        let mut stays = Vec::new();
        let known = |code| market.currencies.iter().any(|other| other.code == code);
        let others = defined.currencies.keys().filter(|&&code| !known(code));
        stays.extend(others.map(|code| format!("currency {code}")));
        let known = |code| market.firms.iter().any(|other| other.code == code);
        let others = defined.firms.keys().filter(|&&code| !known(code));
        stays.extend(others.map(|code| format!("firm {code}")));
        let known = market.instruments.iter().filter_map(|instrument| {
            instruments::of(market, instrument.symbol, defined).map(|there| there.symbol)
        });
        let known: BTreeSet<Symbol> = known.collect();
        let others = defined.instruments.values().filter(|row| !known.contains(&row.symbol));
        stays.extend(others.map(|row| {
            let retired = if row.is_retired() { ", which is retired" } else { "" };
            format!("instrument {}{retired}", row.symbol)
        }));
        let known = |number: AccountId| market.numbers.contains(&number.0);
        let others = defined.accounts.keys().filter(|&&number| !known(number));
        stays.extend(others.map(|number| format!("account {number}")));
        let known = |name| is_own_port(name) || market.ports.iter().any(|other| other.name == name);
        let others = defined.ports.keys().filter(|&&name| !known(name));
        stays.extend(others.map(|name| format!("port {name}")));
        self.passed_over.splice(0..0, stays);
    }
}

/// Whether the file defines the firm or symbol of the fees. Fees of everyone are never removed,
/// because an account receives them.
fn is_mentioned((scope, firm, symbol): FeeKey, market: &Market) -> bool {
    match RiskScope::from_byte(scope) {
        Some(RiskScope::Firm) => market.firms.iter().any(|other| other.code == firm),
        Some(RiskScope::Symbol) => market.find(symbol).is_some(),
        _ => false,
    }
}

fn removal((scope, firm, symbol): (u8, FirmCode, Symbol)) -> FeeRemove {
    let header = CommandHeader::internal::<FeeRemove>(Nanos::ZERO);
    FeeRemove { header, symbol, firm, scope, ..FeeRemove::new_zeroed() }
}
