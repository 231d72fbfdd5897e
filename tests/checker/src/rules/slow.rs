//! Rules for the age of answers, orders and cancels. All have limits in seconds.

use std::iter;

use super::{Evidence, Finding, SLACK_MS, demand, fix, rest};
use crate::log::{Change, Log};
use crate::market::{FIX, QUICKFIX, REST};
use crate::records::{Position, Shown, Starved, Time};
use crate::script::{Action, step_of};

/// A host may be 3 s behind its cluster, and a reader 1 s behind its host.
const AGE_MS: Time = 6_000;
/// A signature is valid for 5 s, and a request may then wait 1 s in a gateway.
const DELAY_MS: Time = 6_000;
/// An order may wait this much longer for a new leader.
const FAILOVER_MS: Time = 10_000;

pub(super) fn check(evidence: &Evidence, findings: &mut Vec<Finding>) {
    let records = &evidence.records;
    rest_requests(evidence, findings);
    fix_requests(evidence, findings);
    for shown in &records.shown {
        let log = evidence.log_at(shown.at);
        let due = log.committed(shown.at - AGE_MS).feed_time;
        let Some(time) = log_time(log, &shown.position) else { continue };
        let age = shown.at.saturating_sub(time);
        demand!(findings, Freshness, time >= due, "{shown:?} was {age} ms old");
    }
    for Starved { name, during, was_restarted, has_lost_lead } in &records.starved {
        demand!(findings, Tolerance, !was_restarted, "the slow {name} was restarted: {during:?}");
        demand!(findings, Tolerance, !has_lost_lead, "the slow {name} cost the lead: {during:?}");
    }
    for (host, during) in &records.clock_steps {
        let is_live = |shown: &Shown| shown.host == Some(*host) && during.contains(&shown.at);
        let holds = records.shown.iter().any(is_live);
        demand!(findings, Tolerance, holds, "a clock step closed host {host}'s API: {during:?}");
    }
}

fn log_time(log: &Log, position: &Position) -> Option<Time> {
    match position {
        Position::Book(time) => Some(*time),
        Position::Status(session, number) => {
            let day = log.day(session)?;
            Some(
                day.feed
                    .range(..=number)
                    .next_back()
                    .map_or(day.began, |(_, message)| message.time),
            )
        }
        Position::Trade(trade) => {
            let fill = log.sides_of(*trade).next()?;
            Some(log.changes[&fill.sequence].time)
        }
    }
}

/// Whether an order of the open day had left the shown state long before the question.
fn is_stale(log: &Log, order: u64, asked: Time, is_shown: impl Fn(&Change) -> bool) -> bool {
    let shown = log.history(order).filter(|(_, state)| is_shown(state)).last();
    let next = shown.and_then(|(shown, _)| log.history(order).find(|(at, _)| *at > shown));
    log.is_of_today(order, asked + SLACK_MS)
        && next.is_some_and(|(at, _)| at <= log.committed(asked - AGE_MS).end)
}

fn is_starved(evidence: &Evidence, at: Time) -> bool {
    evidence.records.starved.iter().any(|starved| starved.during.contains(&at))
}

fn is_late(evidence: &Evidence, sent: Time, entered: Time) -> bool {
    let is_paused = evidence.records.pauses.iter().any(|pause| pause.contains(&sent));
    let has_leader = is_paused || is_starved(evidence, sent);
    entered > sent + DELAY_MS + if has_leader { 0 } else { FAILOVER_MS }
}

/// Whether an order outlived its cancel. Other faults than starvation may lose a cancel.
fn is_held(evidence: &Evidence, sent: Time, order: u64) -> bool {
    let log = evidence.log_at(sent);
    is_starved(evidence, sent)
        && !log.has_ended(order, sent.max(log.changes[&order].time) + DELAY_MS)
}

fn rest_requests(evidence: &Evidence, findings: &mut Vec<Finding>) {
    for call in &evidence.records.rest {
        let log = evidence.log_at(call.sent);
        let starts = iter::once(call.sent).chain(call.answers.iter().map(|answer| answer.at));
        let attempts = starts.zip(&call.answers);
        for order in log.made(REST.account, call.step.number) {
            let entered = log.changes[order].time;
            let possible = attempts.clone().filter(|(sent, answer)| {
                *sent <= entered + SLACK_MS && (answer.is_unknown() || answer.status < 300)
            });
            let holds = possible.last().is_none_or(|(sent, _)| !is_late(evidence, sent, entered));
            demand!(findings, Entry, holds, "REST's order entered at {entered}: {call:?}");
        }
        let is_own =
            |id: &u64| log.facts.orders.get(id).is_some_and(|it| it.account == REST.account);
        let Some(order) = call.order.filter(is_own) else { continue };
        match (call.step.action, attempts.last()) {
            (Action::Cancel { .. }, _) => {
                let holds = !is_held(evidence, call.sent, order);
                demand!(findings, Cancel, holds, "REST's order stayed open: {call:?}");
            }
            (Action::Status { .. }, Some((asked, answer))) => {
                let row = answer.order.as_ref().filter(|row| row.status != "REPLACED");
                let is_shown = |state: &Change| row.is_some_and(|row| rest::has_state(row, state));
                demand!(findings, Freshness, !is_stale(log, order, asked, is_shown), "{call:?}");
            }
            _ => {}
        }
    }
}

fn fix_requests(evidence: &Evidence, findings: &mut Vec<Finding>) {
    for party in [FIX, QUICKFIX] {
        let Some(record) = evidence.records.fix.get(party.port) else { continue };
        let name = party.name;
        let made = |sent, step| evidence.log_at(sent).made(party.account, step).first().copied();
        for &(sent, step) in record.sent.values() {
            if let Action::Cancel { of } = step.action {
                let holds = made(sent, of).is_none_or(|order| !is_held(evidence, sent, order));
                demand!(findings, Cancel, holds, "{name}'s order outlived {step:?} of {sent}");
            } else if let Some(order) = made(sent, step.number) {
                let at = evidence.log_at(sent).changes[&order].time;
                let holds = record.resent.contains(&step.number) || !is_late(evidence, sent, at);
                demand!(findings, Entry, holds, "{name}'s {step:?} of {sent} entered at {at}");
            }
        }
        for answer in &record.heard {
            if let Some(&(sent, step)) = step_of(answer.get(790)).and_then(|n| record.sent.get(&n))
                && let Action::Status { of } = step.action
                && let Some(order) = made(sent, of)
            {
                let is_shown = |state: &Change| fix::has_state(answer, state);
                let holds = !is_stale(evidence.log_at(sent), order, sent, is_shown);
                demand!(findings, Freshness, holds, "{name}'s {step:?} of {sent} got {answer:?}");
            }
        }
    }
}
