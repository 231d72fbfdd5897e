//! The private channels of an account: balances, open orders and fills.

use rialto_broker::ledger::Change;
use rialto_protocol::types::AccountId;
use serde_json::{Map, Value, json};

use super::topic::Topic;
use crate::market::State;
use crate::number::{decimal, json_number};
use crate::views;

/// Maximum number of fills in a snapshot.
const SNAPSHOT_FILLS: usize = 200;

/// The topic's snapshot.
pub(super) fn snapshot(topic: Topic, state: &State) -> Value {
    match topic {
        Topic::Account(number) => json!({ "account": balances(state, number) }),
        Topic::Orders(number) => {
            let account = state.ledger.account(number);
            let orders = account.into_iter().flat_map(|account| &account.orders);
            let orders = orders.filter_map(|order| state.ledger.order(*order));
            let open = orders.filter(|order| order.end.is_none());
            let open = open.filter_map(|order| views::order(state, order));
            json!({ "orders": open.collect::<Vec<_>>() })
        }
        Topic::Fills(number) => {
            let account = state.ledger.account(number);
            let fills = account.map(|account| &account.fills[..]).unwrap_or_default();
            let last = &fills[fills.len().saturating_sub(SNAPSHOT_FILLS)..];
            let last = last.iter().filter(|fill| !fill.is_busted);
            let last = last.filter_map(|fill| views::execution(state, fill));
            json!({ "fills": last.collect::<Vec<_>>() })
        }
        _ => json!({}),
    }
}

/// The type and body of the message that reports `changes`; `None` if they do not affect the topic.
pub(super) fn update(
    topic: Topic,
    changes: &[Change],
    state: &State,
) -> Option<(&'static str, Value)> {
    let update = match topic {
        Topic::Account(number) => {
            changes.contains(&Change::Balances(number)).then(|| snapshot(topic, state))
        }
        // A fill that subscribers already have was busted or corrected.
        Topic::Fills(number) if changes.contains(&Change::Amended(number)) => {
            return Some(("snapshot", snapshot(topic, state)));
        }
        Topic::Orders(number) => {
            let mut orders: Vec<_> = changes
                .iter()
                .filter_map(|change| match change {
                    Change::Order(account, order) if *account == number => Some(*order),
                    _ => None,
                })
                .collect();
            orders.sort_unstable();
            orders.dedup();
            let orders = orders.into_iter().filter_map(|order| state.ledger.order(order));
            let orders: Vec<_> = orders.filter_map(|order| views::order(state, order)).collect();
            (!orders.is_empty()).then(|| json!({ "orders": orders }))
        }
        Topic::Fills(number) => {
            let account = state.ledger.account(number)?;
            let fills = changes.iter().filter_map(|change| match change {
                Change::Fill(of, index) if *of == number => account.fills.get(*index),
                _ => None,
            });
            let fills: Vec<_> = fills.filter_map(|fill| views::execution(state, fill)).collect();
            (!fills.is_empty()).then(|| json!({ "fills": fills }))
        }
        _ => None,
    };
    update.map(|update| ("change", update))
}

/// The account with its cash in the market's first currency, and its shares.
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
    Some(json!({ "number": number.0, "cash": cash, "shares": shares }))
}
