//! Rules for the operators' actions, for the history, and for times.

use std::collections::BTreeMap;

use super::{Evidence, Finding, demand};
use crate::hosts::HOSTS;
use crate::log::{Fork, Kind};
use crate::market::{FIX, OUCH, Party, QUICKFIX, REST, UFO};
use crate::records::{DeskAction, Loss, Payment, Revocation, Time, number};

const REVOCATION_MS: Time = 1_000;
const STALL_MS: Time = 5_000;
/// The doctor notices a standstill after 5 s, and is asked every other second.
const DOCTOR_MS: Time = 8_000;
/// The clients that must trade again after the leader's host is destroyed, and how soon.
const RECOVERY_MS: [(Party, Time); 5] =
    [(OUCH, 1_000), (UFO, 5_000), (REST, 5_000), (FIX, 5_000), (QUICKFIX, 5_000)];

pub(super) fn check(evidence: &Evidence, is_timed: bool, findings: &mut Vec<Finding>) {
    let records = &evidence.records;
    history(evidence, findings);
    transfers(evidence, findings);
    desk(evidence, findings);
    for crash in &records.crashes {
        demand!(findings, Crash, false, "{crash}");
    }
    for hold in &records.holds {
        let (log, (asked, lifted)) = (evidence.log_at(hold.at), hold.between);
        let mut suspensions = log.suspensions.iter().filter(|it| it.account == hold.account);
        let began =
            suspensions.find(|it| (asked..=lifted).contains(&it.sequence)).map(|it| it.sequence);
        let orders = began.map(|began| log.facts.orders.range(began..=lifted));
        let entered = orders.map(|mut orders| orders.find(|(_, o)| o.account == hold.account));
        demand!(
            findings,
            Hold,
            matches!(entered, Some(None)),
            "{hold:?} had the order {entered:?}"
        );
    }
    for revocation @ Revocation { what, at, attempts } in &records.revocations {
        let mut has_refused = BTreeMap::new();
        for (place, tried, is_accepted) in attempts {
            let was_refused = has_refused.insert(place, !is_accepted) == Some(true);
            let holds = !(was_refused && *is_accepted);
            demand!(
                findings,
                Revocation,
                holds,
                "the {what} of {at} works again: {place}, {tried}"
            );
        }
        let ms = revocation_ms(revocation);
        let holds = !is_timed || ms <= REVOCATION_MS;
        demand!(findings, Revocation, holds, "the {what} of {at} worked {ms} ms later");
    }
    if is_timed {
        times(evidence, findings);
    }
}

/// How long after its revocation a key or secret was last accepted.
pub(crate) fn revocation_ms(revocation: &Revocation) -> Time {
    let accepted = revocation.attempts.iter().filter(|(.., is_accepted)| *is_accepted);
    accepted.map(|(_, tried, _)| tried.saturating_sub(revocation.at)).max().unwrap_or(0)
}

/// For each client the time from a loss to the answer of its first order after it, and its limit.
/// Clients that waited for the next trading day are left out.
pub(crate) fn recovery(evidence: &Evidence, loss: &Loss) -> Vec<(Party, Time, Time)> {
    let measure = |(party, limit): (Party, Time)| {
        let traded = evidence.records.traded.get(party.name)?;
        let (_, answered) = traded.iter().find(|(sent, _)| *sent > loss.at)?;
        let is_open = evidence.log_at(loss.at).is_open(loss.at, *answered);
        is_open.then_some((party, answered - loss.at, limit))
    };
    RECOVERY_MS.into_iter().filter_map(measure).collect()
}

fn times(evidence: &Evidence, findings: &mut Vec<Finding>) {
    let records = &evidence.records;
    for loss in records.losses.iter().filter(|loss| loss.is_bounded) {
        for (Party { name, .. }, ms, limit) in recovery(evidence, loss) {
            demand!(findings, Recovery, ms <= limit, "{name} traded {ms} ms after {loss:?}");
        }
    }
    for (host, paused, claimed) in &records.stalls {
        let holds = *claimed <= paused + STALL_MS;
        demand!(findings, Stall, holds, "host {host}, paused at {paused}, was live at {claimed}");
    }
    for [last, next] in
        records.ouch.heard.array_windows().filter(|[last, next]| next.at > last.at + DOCTOR_MS)
    {
        let silence = last.at..next.at;
        // The clients stop sending only at the end of a run.
        if records.traded.get(OUCH.name).is_none_or(|all| all.iter().all(|t| t.0 < silence.start)) {
            continue;
        }
        for host in HOSTS {
            let asked =
                records.doctor.iter().filter(|(h, at, _)| *h == host && silence.contains(at));
            let mut since = None;
            for (_, at, can_trade) in asked {
                since = can_trade.then(|| since.unwrap_or(*at));
                let holds = since.is_none_or(|since| *at < since + DOCTOR_MS);
                demand!(
                    findings,
                    Doctor,
                    holds,
                    "host {host} said yes at {at}, during {silence:?}"
                );
            }
        }
    }
}

fn history(evidence: &Evidence, findings: &mut Vec<Finding>) {
    let mut sessions = BTreeMap::new();
    for log in &evidence.logs {
        for Fork { host, sequence } in &log.forks {
            demand!(findings, History, false, "host {host} has another event {sequence}");
        }
        for (index, day) in log.days.iter().enumerate() {
            let is_same = *sessions.entry(&day.session).or_insert((index, day.began));
            let session = &day.session;
            demand!(
                findings,
                Identity,
                is_same == (index, day.began),
                "two sessions are {session}"
            );
        }
    }
    // A new session id tells the clients of OUCH and of the feed that events were lost.
    let records = &evidence.records;
    for heard in records.ouch.heard.iter().chain(&records.ufo.heard).chain(&records.feed) {
        let log = evidence.log_at(heard.at);
        let is_order = heard.message.is_some_and(|wire| wire.kind == 'A');
        let is_old = log.day(&heard.session).is_some_and(|day| day.began < log.began);
        demand!(findings, History, !(is_order && is_old), "a lost session goes on: {heard:?}");
    }
}

fn transfers(evidence: &Evidence, findings: &mut Vec<Finding>) {
    for (reference, paid) in evidence.logs.iter().flat_map(|log| &log.transfers) {
        demand!(
            findings,
            Transfer,
            paid.len() == 1,
            "reference {reference} paid in events {paid:?}"
        );
    }
    for transfer in &evidence.records.transfers {
        let has_paid = evidence.log_at(transfer.at).transfers.contains_key(&transfer.reference);
        let holds = match transfer.outcome {
            Payment::Confirmed => has_paid,
            Payment::NotApproved => !has_paid,
            Payment::Unknown => true,
        };
        demand!(findings, Transfer, holds, "{transfer:?}, but has paid: {has_paid}");
    }
}

fn desk(evidence: &Evidence, findings: &mut Vec<Finding>) {
    let mut meanings = BTreeMap::new();
    let shown = evidence.records.views.values().flat_map(|views| &views.actions);
    for case @ DeskAction { at, state, action, .. } in evidence.records.desk.iter().chain(shown) {
        let first = *meanings.entry((evidence.generation(*at), case.number)).or_insert(action);
        demand!(findings, Identity, first == action, "the desk's {case:?} was {first} before");
        let kind = match action["kind"].as_str() {
            Some("bust") if state == "done" => Kind::Busted,
            Some("correct") if state == "done" => Kind::Corrected,
            _ => continue,
        };
        let (trade, log) = (number(&action["matchNumber"]).unwrap_or(0), evidence.log_at(*at));
        let holds = log
            .sides_of(trade)
            .any(|fill| if kind == Kind::Busted { !fill.stands() } else { fill.prices.len() > 1 });
        demand!(findings, Truth, holds, "the log lacks the desk's {case:?}");
    }
}
