//! Rules for the state at the end of a run: every host's views, and what the clients have done.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use rialto_protocol::types::Price;

use super::rest::{fills, is_true};
use super::{Evidence, Finding, demand};
use crate::hosts::HOSTS;
use crate::log::Kind;
use crate::market::{COPY, FIX, OUCH, QUICKFIX, REST, UFO};
use crate::records::{FillRow, Payment};

/// Trading days that a run must have begun.
const DAYS_MIN: usize = 3;

/// The first rows in which two lists differ.
fn difference<T: PartialEq + Debug>(
    shown: impl IntoIterator<Item = T>,
    logged: impl IntoIterator<Item = T>,
) -> Option<String> {
    let (mut shown, mut logged) = (shown.into_iter(), logged.into_iter());
    loop {
        match (shown.next(), logged.next()) {
            (None, None) => return None,
            (shown, logged) if shown == logged => {}
            (shown, logged) => return Some(format!("{shown:?} where the log has {logged:?}")),
        }
    }
}

pub(super) fn check(evidence: &Evidence, findings: &mut Vec<Finding>) {
    let (log, records) = (evidence.last_log(), &evidence.records);
    for host in HOSTS {
        let Some(views) = records.views.get(&host) else {
            demand!(findings, Views, false, "host {host} has not shown its views");
            continue;
        };
        let mut same = |view: &str, difference: Option<String>| {
            let text = difference.as_deref().unwrap_or_default();
            demand!(findings, Views, difference.is_none(), "host {host}, {view}: {text}");
        };
        same("a command", views.errors.first().cloned());

        let is_kept = |order: u64| log.facts.orders[&order].day >= views.first_day;
        let orders = log.facts.orders.iter().filter(|(id, _)| is_kept(**id));
        let own = orders.clone().filter(|(_, order)| order.account == REST.account);
        same(
            "REST's orders",
            difference(views.orders.iter().map(|o| o.id), own.map(|(id, _)| *id)),
        );
        let untrue = views.orders.iter().find(|row| !is_true(row, log));
        same("REST's orders", untrue.map(|row| format!("{row:?}")));
        // Once its day is history, a busted trade has the price at which it was made.
        let present = |row: &FillRow| match log.fill(row.key) {
            Some(fill) if row.is_busted && row.price == fill.made.price => {
                FillRow { price: Price(fill.price), ..*row }
            }
            _ => *row,
        };
        let sorted = |rows: &[FillRow]| -> BTreeMap<_, _> {
            rows.iter().map(|row| (row.key, present(row))).collect()
        };
        let logged = fills(log, 0..u64::MAX).filter(|fill| is_kept(fill.key.order));
        same("REST's fills", difference(sorted(&views.fills).into_values(), logged));

        // A row has the shares of its own order, without those of the orders that it replaced.
        let orders =
            orders.map(|(id, o)| ([*id, o.leaves.into(), log.facts.executed([o]).0], o.leaves > 0));
        same("the reporter's orders", difference(views.reported_orders.iter().copied(), orders));
        let mut standing: Vec<_> = log
            .fills_of(0..u64::MAX)
            .filter(|(key, fill)| fill.stands() && is_kept(key.order))
            .collect();
        standing.sort_by_key(|(_, fill)| fill.sequence);
        let standing = standing.iter().map(|(key, f)| (**key, f.quantity, Price(f.price)));
        let reported = views.reported_fills.iter().map(|row| (row.key, row.shares, row.price));
        same("the reporter's executions", difference(reported, standing));

        let traded = log.facts.orders.values().map(|order| &log.days[order.day].session);
        let unarchived = traded.into_iter().find(|session| !views.archived.contains(*session));
        same("the archive", unarchived.map(|session| format!("it lacks {session}")));

        // The desk lists its latest actions.
        let listed: BTreeMap<_, _> = views.actions.iter().map(|a| (a.number, &a.state)).collect();
        let first = listed.keys().next().copied().unwrap_or(0);
        let mut heard = records.desk.iter().filter(|a| a.at >= log.began && a.number >= first);
        let lost = heard.find(|heard| {
            listed.get(&heard.number).is_none_or(|state| heard.state == "done" && *state != "done")
        });
        same("the desk's actions", lost.map(|action| format!("they lack {action:?}")));
    }
}

/// The requests and messages that clients still lack. Without them, rules would hold vacuously.
pub(crate) fn idle(evidence: &Evidence) -> Vec<Finding> {
    let Evidence { logs, records } = evidence;
    let mut findings = Vec::new();
    let changes = logs.iter().flat_map(|log| {
        log.changes.values().map(move |change| (log.account(change.order), change.kind))
    });
    let kinds: BTreeSet<_> = changes.collect();
    let mut has = |what: &str, is_there: bool| demand!(findings, Coverage, is_there, "no {what}");
    for party in [OUCH, UFO, REST, FIX, QUICKFIX] {
        if party != QUICKFIX || records.fix.contains_key(party.port) {
            for kind in [Kind::Replaced, Kind::Executed, Kind::Canceled] {
                has(&format!("{kind:?} of {}", party.name), kinds.contains(&(party.account, kind)));
            }
            has(&format!("answer to {}", party.name), records.traded.contains_key(party.name));
        }
    }
    for kind in [Kind::Busted, Kind::Corrected] {
        has(&format!("{kind:?} trade"), kinds.iter().any(|(_, logged)| *logged == kind));
    }
    let copies = records.fix.get(COPY.port).map_or(&[][..], |copy| &copy.heard);
    has("fill in the drop copy", copies.iter().any(|message| message.get(150) == "F"));
    has("trade in the feed", records.feed.iter().any(|m| m.message.is_some_and(|m| m.kind == 'E')));
    has("end of a session of OUCH", records.ouch.heard.iter().any(|heard| heard.message.is_none()));
    let has_all = records.stream.iter().any(|span| {
        let changes = span.fills.iter().filter(|(is_change, _)| *is_change).count();
        changes > 2 && span.trades.len() > 2 && span.orders.len() > 2
    });
    has("WebSocket with trades, orders and fills", has_all);
    has("payment", records.transfers.iter().any(|paid| paid.outcome == Payment::Confirmed));
    has("yes of a doctor", records.doctor.iter().any(|(.., can_trade)| *can_trade));
    has("third trading day", evidence.last_log().days.len() >= DAYS_MIN);
    findings
}
