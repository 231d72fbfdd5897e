//! Completes a user's market file with the firms, accounts and ports that a sandbox needs.

use std::env;
use std::path::Path;

use rialto_config::{decimal, market};
use rialto_console::help::warn;
use rialto_control_plane::programs::VENUE;
use rialto_runtime::agent::real_time;
use toml::{Table, Value};

use super::error::{Error, Result};
use super::market::{Market, Participant, SPARE, USER_CASH, USER_ORDERS, USER_SHARES};
use crate::market_file::MarketFile;

/// The sandbox's traders, with names and numbers that a user's file is unlikely to have.
pub const TRADERS: [Participant; 2] = [
    Participant { port: "SBX1", account: 999_999_001 },
    Participant { port: "SBX2", account: 999_999_002 },
];
const TRADER_ORDERS: usize = 500_000;
const TRADER_SHARES: u64 = 1_000_000_000_000;
/// In the smallest units of a currency, so that it fits with any number of decimals.
const TRADER_CASH: u64 = 100_000_000_000_000_000;

impl Market {
    /// The market of a file, with an operator, the traders, `users` and the tables of `more`. A
    /// firm, account or port of the file takes the place of one with the same name.
    pub fn of_file(path: &Path, users: &[Participant], more: &str) -> Result<Self> {
        let text = rialto_text::file::read(path).map_err(|why| Error::in_file(path, why))?;
        let given = market::Market::parse(path, &text).map_err(|why| why.to_string())?;
        let mut file: Table = rialto_text::toml::parse(&text)?;
        let symbols: Vec<_> = listed(&file).map(|it| word(it, "symbol").to_owned()).collect();
        if symbols.is_empty() {
            return Err(Error::in_file(path, "has nothing to trade; add an [[instrument]]"));
        }
        let added = participants(&file, &symbols, users, more)?;
        for (list, key) in [("firm", "code"), ("account", "number"), ("port", "name")] {
            for new in rows(&added, list) {
                if rows(&file, list).all(|old| old[key] != new[key]) {
                    list_mut(&mut file, list).push(new.clone().into());
                }
            }
        }
        // The added accounts hold more shares than a real company has issued.
        rows_mut(&mut file, "instrument").for_each(|it| drop(it.remove("issued_shares")));
        exempt_traders(&mut file);
        let mut orders = 0;
        for firm in rows_mut(&mut file, "firm") {
            let most = number(firm, "open_orders_max").filter(|most| *most > 0);
            let most = most.unwrap_or(USER_ORDERS);
            firm.insert("open_orders_max".into(), i64::try_from(most).unwrap_or(i64::MAX).into());
            orders += most;
        }
        let text = file.to_string();
        let accounts = rows(&file, "account").count();
        market::Market::parse(path, &text).map_err(|why| {
            format!("{why}; the sandbox adds ports for the accounts 101 to 106, so renumber yours")
        })?;
        let mut market = Self::with_users(MarketFile(text), &symbols, accounts, orders, &[]);
        let count = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
        market.capacity.instruments = count(rows(&file, "instrument").count());
        market.capacity.accounts += count(accounts);
        market.capacity.ports = count(rows(&file, "port").count() + SPARE);
        market.file = Some(path.to_owned());
        market.feed_decimals = given.feed_decimals().ok_or_else(|| {
            let why = "the feed's 32-bit prices cannot show both the finest tick and twice the \
                       highest reference price; raise that tick, or split those shares";
            Error::in_file(path, why)
        })?;
        let now = real_time();
        market.has_calendar = given.calendar().is_some();
        market.begins_in_break = given.break_at(now).is_some();
        // Breaks are made by a companion, and the plan warns if that is missing.
        let has_breaks = env::current_exe().is_ok_and(|this| this.with_file_name(VENUE).exists());
        if let Some(pause) = given.pause_at(now)
            && (has_breaks || !market.begins_in_break)
        {
            warn(format_args!(
                "{pause}, so orders may wait or be rejected now; `rialto sandbox fault open` \
                 begins continuous trading"
            ));
        }
        market.custom_ports = given.port_names().map(|port| port.text()).collect();
        Ok(market)
    }
}

/// The tables to add. Each account has every symbol, and every currency of the file.
fn participants(
    file: &Table,
    symbols: &[String],
    users: &[Participant],
    more: &str,
) -> Result<Table> {
    let mut text = MarketFile(more.to_owned());
    text.firm("XRLT", Some(1));
    text.operator("XRLT");
    for trader in TRADERS {
        trader.add_to(&mut text, symbols, "", TRADER_SHARES, TRADER_ORDERS);
    }
    for user in users {
        user.add_to(&mut text, symbols, "", USER_SHARES, USER_ORDERS);
    }
    let mut added: Table = rialto_text::toml::parse(&text.0)?;
    for account in rows_mut(&mut added, "account") {
        let cash = rows(file, "currency").map(|currency| {
            let amount = if is_trader(word(account, "firm")) {
                decimal::show(TRADER_CASH, number(currency, "cash_decimals").unwrap_or(0))
            } else {
                USER_CASH.to_owned()
            };
            (word(currency, "code").to_owned(), amount.into())
        });
        account["cash"] = cash.collect::<Table>().into();
    }
    Ok(added)
}

/// Turns each limit for everyone into one for each firm that lacks its own, except the traders.
/// They would use up a daily limit within minutes.
fn exempt_traders(file: &mut Table) {
    let stays = |limit: &Table| {
        let has = |key| limit.contains_key(key);
        // A firm cannot have a message rate for one symbol.
        ["firm", "account", "port"].into_iter().any(has)
            || has("symbol") && has("symbol_message_rate_max")
    };
    let is_subject = |key: &str| ["firm", "symbol", "currency"].contains(&key);
    let (mut limits, common): (Vec<_>, Vec<_>) = rows(file, "limit").cloned().partition(stays);
    for firm in rows(file, "firm").map(|it| word(it, "code")).filter(|code| !is_trader(code)) {
        for mut limit in common.iter().cloned() {
            limit.insert("firm".into(), firm.into());
            for own in rows(file, "limit") {
                let same = |key| own.get(key) == limit.get(key);
                if same("firm") && same("symbol") {
                    // Amounts are strings, and each currency has its own.
                    let is_foreign = !same("currency") && !own.contains_key("symbol");
                    limit.retain(|key, value| {
                        is_subject(key) || !own.contains_key(key) || is_foreign && value.is_str()
                    });
                }
            }
            limits.extend(limit.keys().any(|key| !is_subject(key)).then_some(limit));
        }
    }
    file.insert("limit".into(), limits.into());
}

fn is_trader(firm: &str) -> bool {
    TRADERS.iter().any(|trader| trader.port == firm)
}

/// The instruments that are not retired.
pub(crate) fn listed(file: &Table) -> impl Iterator<Item = &Table> {
    rows(file, "instrument").filter(|it| it.get("retired") != Some(&true.into()))
}

/// The tables of an array of tables.
pub(crate) fn rows<'a>(file: &'a Table, list: &'a str) -> impl Iterator<Item = &'a Table> {
    file.get(list).and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_table)
}

/// The string at a key, or an empty one.
pub(crate) fn word<'a>(table: &'a Table, key: &str) -> &'a str {
    table.get(key).and_then(Value::as_str).unwrap_or_default()
}

pub(crate) fn number<T: TryFrom<i64>>(table: &Table, key: &str) -> Option<T> {
    table.get(key)?.as_integer()?.try_into().ok()
}

fn rows_mut<'a>(file: &'a mut Table, list: &'a str) -> impl Iterator<Item = &'a mut Table> {
    list_mut(file, list).iter_mut().filter_map(Value::as_table_mut)
}

fn list_mut<'a>(file: &'a mut Table, list: &str) -> &'a mut Vec<Value> {
    let list = file.entry(list).or_insert(Value::Array(Vec::new()));
    list.as_array_mut().expect("the file is a valid market")
}
