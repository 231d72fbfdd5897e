//! Rules for REST and the WebSocket.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use rialto_protocol::types::Price;

use super::{Evidence, Finding, SLACK_MS, demand};
use crate::log::{Change, Executions, FillKey, Kind, Log};
use crate::market::REST;
use crate::records::{Answer, Call, FillRow, OrderRow, Span};
use crate::script::Action;

pub(super) fn check(evidence: &Evidence, findings: &mut Vec<Finding>) {
    for call in &evidence.records.rest {
        for answer in &call.answers {
            let holds = is_true_answer(evidence.log_at(answer.at), call, answer);
            demand!(findings, Truth, holds, "REST: {call:?}");
        }
        let made = evidence.log_at(call.sent).made(REST.account, call.step.number);
        // A client order id is unique for a day, so an attempt on the next day may enter it again.
        let log = evidence.log_at(call.sent);
        let days: BTreeSet<_> = made.iter().map(|order| log.facts.orders[order].day).collect();
        let may_act = call.answers.iter().filter(|a| a.is_unknown() || a.status < 300).count();
        let holds = made.len() == days.len() && made.len() <= may_act && !call.answers.is_empty();
        demand!(findings, Outcome, holds, "REST has made the orders {made:?}: {call:?}");
    }
    for span in &evidence.records.stream {
        stream(evidence.log_at(span.began), span, findings);
    }
}

fn is_true_answer(log: &Log, call: &Call, answer: &Answer) -> bool {
    let by = answer.at + SLACK_MS;
    let is_own =
        |order: &u64| log.facts.orders.get(order).is_some_and(|o| o.account == REST.account);
    let named = call.order.filter(is_own);
    if let Some(row) = &answer.order {
        return was_true(row, log)
            && match call.step.action {
                Action::Cancel { .. } => {
                    named.map(|order| log.last_of(order)).is_some_and(|last| {
                        log.facts.orders[&last].is_canceled() && log.has_ended(last, by)
                    })
                }
                Action::Status { .. } => named == Some(row.id),
                _ => log.made(REST.account, call.step.number).contains(&row.id),
            };
    }
    match (answer.status, answer.code.as_str(), call.step.action) {
        (_, "ORDER_NOT_OPEN", _) => named.is_some_and(|order| log.has_ended(order, by)),
        (_, "ORDER_NOT_FOUND", _) => named.is_none_or(|order| !log.is_of_today(order, by)),
        (_, "INVALID_QUANTITY", Action::Replace { shares, .. }) => named.is_some_and(|order| {
            log.history(order).any(|(_, state)| state.executed.shares >= shares.into())
        }),
        (0 | 503 | 504, ..)
        | (401, "TIMESTAMP_OUT_OF_WINDOW", _)
        | (422, "ACCOUNT_MAY_NOT_TRADE" | "EXCHANGE_DISK_FULL" | "HALTED" | "CLOSED", _) => true,
        _ => false,
    }
}

fn has_executed(row: &OrderRow, executed: Executions) -> bool {
    row.executed == executed.shares && executed.has_average(row.average)
}

fn is_open(row: &OrderRow) -> bool {
    row.status == "NEW" || row.status == "PARTIALLY_FILLED"
}

pub(super) fn has_state(row: &OrderRow, state: &Change) -> bool {
    (state.leaves > 0) == is_open(row) && has_executed(row, state.executed)
}

/// Whether the order was as this row says, at some event.
fn was_true(row: &OrderRow, log: &Log) -> bool {
    let Some(order) = log.facts.orders.get(&row.id).filter(|order| order.account == REST.account)
    else {
        return false;
    };
    match row.status.as_str() {
        // Its state no longer follows that of its chain.
        "REPLACED" => order.successor.is_some(),
        "CANCELED" | "EXPIRED" if !order.is_canceled() => false,
        _ => log.history(row.id).any(|(_, state)| has_state(row, state)),
    }
}

/// Whether the order is as this row says, at the end of the log.
pub(super) fn is_true(row: &OrderRow, log: &Log) -> bool {
    log.facts.orders.get(&row.id).is_some_and(|order| {
        is_open(row) == (order.leaves > 0)
            && row.replaced_by == order.successor
            && has_executed(row, log.executed(row.id))
    })
}

/// The fills of the REST client, as they stand at the end of the log.
pub(super) fn fills(log: &Log, trades: Range<u64>) -> impl Iterator<Item = FillRow> + '_ {
    let own = log.fills_of(trades).filter(|(key, _)| log.account(key.order) == REST.account);
    own.map(|(key, fill)| FillRow {
        key: *key,
        shares: fill.quantity,
        price: Price(fill.price),
        is_busted: !fill.stands(),
    })
}

/// The events of which a channel must have told: from its first change to its last, or for ever
/// while the connection lasts.
fn owed(span: &Span, rows: impl Iterator<Item = (bool, u64)> + Clone) -> Range<u64> {
    let changes = rows.filter(|(is_change, _)| *is_change).map(|(_, number)| number);
    let Some(first) = changes.clone().min() else { return 0..0 };
    first..if span.has_ended { changes.max().unwrap_or(first) } else { u64::MAX }
}

fn stream(log: &Log, span: &Span, findings: &mut Vec<Finding>) {
    let name = format!("the WebSocket since {}", span.began);
    let (mut trades, mut changes) = (BTreeSet::new(), BTreeSet::new());
    for &(is_change, trade) in &span.trades {
        let is_logged = log.sides_of(trade).count() == 2;
        demand!(findings, Truth, is_logged, "{name} has the trade {trade}");
        demand!(
            findings,
            Once,
            !is_change || changes.insert(trade),
            "{name} repeats trade {trade}"
        );
        trades.insert(trade);
    }
    let range = owed(span, span.trades.iter().copied());
    for (FillKey { trade, .. }, fill) in log.fills_of(range) {
        let holds = !fill.stands() || trades.contains(trade);
        demand!(findings, Delivery, holds, "{name} lacks the trade {trade}");
    }

    for (_, row) in &span.fills {
        let holds = log.fill(row.key).is_some_and(|fill| {
            row.shares == fill.quantity
                && fill.prices.contains(&row.price.0)
                && (!fill.stands() || !row.is_busted)
        });
        demand!(findings, Truth, holds, "{name} has {row:?}");
    }
    let latest: BTreeMap<_, _> = span.fills.iter().map(|(_, row)| (row.key, row)).collect();
    let range = owed(span, span.fills.iter().map(|(is_change, row)| (*is_change, row.key.trade)));
    for fill in fills(log, range.clone()) {
        let is_settled =
            log.fill(fill.key).and_then(|it| it.amended_at).is_none_or(|at| at < range.end);
        let holds = latest.get(&fill.key).is_some_and(|row| !is_settled || **row == fill);
        demand!(findings, Delivery, holds, "{name} lacks {fill:?}");
    }

    for (_, row) in &span.orders {
        demand!(findings, Truth, was_true(row, log), "{name} has {row:?}");
    }
    let latest: BTreeMap<_, _> = span.orders.iter().map(|(_, row)| (row.id, row)).collect();
    // A change may be about an old order, but the newest order in one was entered during the span.
    let snapshot = span.orders.iter().filter(|(is_change, _)| !is_change).map(|(_, row)| row.id);
    let newest = snapshot.max().unwrap_or(0);
    let entered = span.orders.iter().filter(|(_, row)| row.id > newest && is_open(row));
    let range = owed(span, entered.map(|(is_change, row)| (*is_change, row.id)));
    for (id, _) in log.facts.orders.range(range.clone()).filter(|(_, o)| o.account == REST.account)
    {
        // An order leaves this channel with its session. Later amendments come in `fills` alone.
        let is_late = |it: &Change| {
            matches!(it.kind, Kind::Busted | Kind::Corrected) && !log.is_of_today(*id, it.time)
        };
        let is_settled = log.history(*id).all(|(at, it)| at < range.end && !is_late(it));
        let row = latest.get(id);
        let holds = row.is_some_and(|row| !is_settled || is_true(row, log));
        demand!(findings, Delivery, holds, "{name} lacks the end of order {id}, after {row:?}");
    }
}
