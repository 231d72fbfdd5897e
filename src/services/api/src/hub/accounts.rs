//! The private channels of an account: balances, open orders and fills.

use std::collections::{BTreeMap, BTreeSet};

use rialto_broker::ledger::{Change, Fill};
use rialto_protocol::types::{AccountId, OrderRef};
use serde::Serialize;
use serde_json::{Map, Value, json};

use super::topic::Topic;
use super::{EVENTS_PER_MESSAGE, Update};
use crate::market::State;
use crate::number::{decimal, json_number};
use crate::views::{self, Execution};

/// Maximum number of fills in a snapshot.
const SNAPSHOT_FILLS: usize = 200;

/// What a batch of events changed in one account.
#[derive(Debug, Default)]
pub(super) struct News {
    orders: BTreeSet<OrderRef>,
    /// Indices of the new fills.
    fills: Vec<usize>,
    /// The number of busts and corrections.
    amendments: usize,
}

/// Groups changes by account, for the accounts that are `wanted`.
pub(super) fn news(
    changes: &[Change],
    wanted: impl Fn(AccountId) -> bool,
) -> BTreeMap<AccountId, News> {
    let mut all = BTreeMap::<_, News>::new();
    for change in changes {
        let (Change::Balances(account)
        | Change::Order(account, _)
        | Change::Fill(account, _)
        | Change::Amended(account)) = *change
        else {
            continue;
        };
        if !wanted(account) {
            continue;
        }
        let news = all.entry(account).or_default();
        match *change {
            Change::Order(_, order) => drop(news.orders.insert(order)),
            Change::Fill(_, index) => news.fills.push(index),
            Change::Amended(_) => news.amendments += 1,
            Change::Balances(_) | Change::Day => {}
        }
    }
    all
}

/// The topic's snapshot.
pub(super) fn snapshot(topic: Topic, state: &State) -> Value {
    match topic {
        Topic::Account(number) => json!({ "account": balances(state, number) }),
        Topic::Orders(number) => {
            let open = state.ledger.open_orders(number);
            let open = open.filter_map(|order| views::order(state, order));
            json!({ "orders": open.collect::<Vec<_>>() })
        }
        Topic::Fills(number) => {
            let last = state.ledger.last_fills(number, SNAPSHOT_FILLS);
            let last = last.iter().filter(|fill| !fill.is_busted);
            let last = last.filter_map(|fill| views::execution(state, fill));
            json!({ "fills": last.collect::<Vec<_>>() })
        }
        _ => json!({}),
    }
}

/// The messages that report `news` on a topic of their account.
pub(super) fn updates(topic: Topic, news: &News, state: &State) -> Vec<Update> {
    match topic {
        // Every kind of news can change what is held for open orders.
        Topic::Account(_) => vec![Update::Change(snapshot(topic, state))],
        Topic::Orders(_) => {
            let orders = news.orders.iter().filter_map(|order| state.ledger.order(*order));
            let orders: Vec<_> = orders.filter_map(|order| views::order(state, order)).collect();
            changes("orders", &orders)
        }
        Topic::Fills(number) => {
            let Some(account) = state.ledger.account(number) else { return Vec::new() };
            let fills = news.fills.iter().filter_map(|index| account.fills.get(*index));
            let mut updates = changes("fills", &executions(state, fills));
            if news.amendments > 0 {
                let amended = state.ledger.last_amended(number, news.amendments);
                let mut snapshot = snapshot(topic, state);
                snapshot["amended"] = json!(executions(state, amended));
                updates.push(Update::Snapshot(snapshot));
            }
            updates
        }
        _ => Vec::new(),
    }
}

fn executions<'a>(state: &State, fills: impl Iterator<Item = &'a Fill>) -> Vec<Execution> {
    fills.filter_map(|fill| views::execution(state, fill)).collect()
}

fn changes(key: &str, rows: &[impl Serialize]) -> Vec<Update> {
    rows.chunks(EVENTS_PER_MESSAGE).map(|rows| Update::Change(json!({ key: rows }))).collect()
}

/// The account with its balances and positions as in REST. `cash`, which is that of the market's
/// first currency, and `shares` repeat a part of them as numbers.
fn balances(state: &State, number: AccountId) -> Option<Value> {
    let account = state.ledger.account(number)?;
    let cash = account.cash.iter().next().and_then(|(currency, amount)| {
        let decimals = state.ledger.currency(*currency)?.decimals;
        Some(json_number(&decimal((*amount).into(), decimals, 0)))
    });
    let shares = account.shares.iter().filter_map(|(instrument, shares)| {
        let symbol = state.view().instrument(*instrument)?.symbol().text();
        Some((symbol, Value::from(*shares)))
    });
    let shares: Map<_, _> = shares.collect();
    let cash = cash.map_or(Value::from(0), Value::Number);
    Some(json!({
        "number": number.0,
        "status": views::status(account.status),
        "cash": cash,
        "shares": shares,
        "balances": views::balances(state, number),
        "positions": views::positions(state, number),
    }))
}
