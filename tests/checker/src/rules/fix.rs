//! Rules for the sessions of FIX and the drop copy.

use std::collections::{BTreeMap, BTreeSet};

use super::{Evidence, Finding, SLACK_MS, demand};
use crate::log::{Change, Kind, Log, price_of};
use crate::market::{BURSTER, COPY, FIX, Party, QUICKFIX, REST, SPARE};
use crate::records::{Fix, Message};
use crate::script::{Action, Step, step_of};

pub(super) fn check(evidence: &Evidence, findings: &mut Vec<Finding>) {
    let mut meanings = BTreeMap::new();
    for party in [FIX, QUICKFIX, COPY] {
        let Some(record) = evidence.records.fix.get(party.port) else { continue };
        let name = party.name;
        let mut last_reset = None;
        // The messages from one reset of the sequence numbers to the next.
        let sessions: Vec<_> = record.heard.chunk_by(|_, next| !next.is_reset()).collect();
        for (index, heard) in sessions.iter().enumerate() {
            if heard[0].is_reset() {
                let generation = Some(evidence.generation(heard[0].at));
                let was_lost = std::mem::replace(&mut last_reset, generation) != generation;
                demand!(findings, History, was_lost, "{name} had to reset: {:?}", heard[0]);
            }
            reports(evidence, party, heard, index + 1 == sessions.len(), findings);
        }
        let is_told = last_reset == Some(evidence.logs.len() - 1);
        demand!(findings, History, is_told, "{name} was not told of the new generation");
        for report in record.heard.iter().filter(|message| message.get(35) == "8") {
            let change = report.event().and_then(|at| evidence.log_at(report.at).changes.get(&at));
            let Some(meaning) = change.map(|change| (change.time, change.order)) else { continue };
            let first = *meanings.entry(report.get(17)).or_insert(meaning);
            demand!(findings, Identity, first == meaning, "{name}: ExecID used before: {report:?}");
        }
        for message in &record.heard {
            demand!(findings, Truth, message.get(35) != "3", "{name} got a Reject: {message:?}");
        }
        requests(evidence, party, record, findings);
    }
}

/// The event of an order that a message reports.
fn reported(message: &Message) -> Option<u64> {
    message.event().filter(|_| message.get(35) == "8" && !["I", "8"].contains(&message.get(150)))
}

fn is_true(report: &Message, change: &Change) -> bool {
    let exec_types: &[&str] = match change.kind {
        Kind::Accepted if change.leaves == 0 => &["4"],
        Kind::Accepted => &["0"],
        Kind::Replaced => &["5"],
        Kind::Executed => &["F"],
        Kind::Canceled => &["4", "C"],
        Kind::Busted => &["H"],
        Kind::Corrected => &["G"],
    };
    exec_types.contains(&report.get(150))
        && has_state(report, change)
        && change.executed.has_average(price_of(report.get(6)))
        && ["0", "1"].contains(&report.get(39)) == (change.leaves > 0)
}

pub(super) fn has_state(report: &Message, change: &Change) -> bool {
    [151, 14].map(|tag| report.number(tag))
        == [change.leaves.into(), change.executed.shares].map(Some)
}

/// Each event of the session's orders is reported once and in order, with the state after it.
fn reports(
    evidence: &Evidence,
    party: Party,
    heard: &[Message],
    is_last: bool,
    findings: &mut Vec<Finding>,
) {
    let (name, log) = (party.name, evidence.log_at(heard[0].at));
    let is_owed = |change: &Change| match log.account(change.order) {
        account if party == COPY => {
            [FIX, REST, QUICKFIX, SPARE, BURSTER].iter().any(|own| own.account == account)
        }
        account => account == party.account,
    };
    let mut told = BTreeSet::new();
    // The ExecIDs of each fill and its corrections.
    let mut fills = BTreeMap::<_, Vec<_>>::new();
    for (sequence, report) in heard.iter().filter_map(|m| Some((reported(m)?, m))) {
        let change = log.changes.get(&sequence).filter(|change| is_owed(change));
        let holds = change.is_some_and(|change| is_true(report, change));
        demand!(findings, Truth, holds, "{name} heard {report:?}, the log has {change:?}");
        let is_new = told.last().is_none_or(|last| *last < sequence);
        let is_marked = report.get(97) == "Y";
        demand!(findings, Once, is_new || is_marked, "{name}: unmarked repeat {report:?}");
        if told.insert(sequence)
            && let Some(change) = change.filter(|_| !report.get(527).is_empty())
        {
            let earlier = fills.entry((report.get(527), change.order)).or_default();
            // A bust names the fill, a correction the latest report.
            let named = if change.kind == Kind::Busted { earlier.first() } else { earlier.last() };
            let holds = named.is_none_or(|named| *named == report.get(19));
            demand!(findings, Truth, holds, "{name}: ExecRefID is not {named:?}: {report:?}");
            earlier.push(report.get(17));
        }
    }
    // A broker that resets gives up what was under way, and so does one whose exchange is lost.
    let first = log.changes.iter().find(|(_, change)| change.time > heard[0].at);
    let first = first.map_or(u64::MAX, |(sequence, _)| *sequence);
    let from = told.first().map_or(first, |told| first.min(*told));
    let to = if is_last { u64::MAX } else { told.last().copied().unwrap_or(0) };
    for (sequence, change) in log.changes.range(from..).take_while(|(at, _)| **at <= to) {
        let holds = !is_owed(change) || told.contains(sequence);
        demand!(findings, Delivery, holds, "{name} has no report of event {sequence}: {change:?}");
    }
}

/// The step that a message answers. `is_open` tells whether a step has no answer yet.
fn answered(message: &Message, record: &Fix, is_open: impl Fn(u32) -> bool) -> Option<Step> {
    let id = [790, 379, 11].map(|tag| message.get(tag)).into_iter().find(|id| !id.is_empty())?;
    // The BusinessMessageReject of a status request names the order, as the specification wants.
    if message.get(372) == "H" {
        let order = step_of(id)?;
        let mut later = record.sent.range(order..).map(|(_, (_, step))| *step);
        return later.find(|step| {
            matches!(step.action, Action::Status { of } if of == order) && is_open(step.number)
        });
    }
    let (_, step) = record.sent.get(&step_of(id)?)?;
    let is_reject = ["9", "j"].contains(&message.get(35));
    let exec_types: &[&str] = match step.action {
        Action::Status { .. } => &["I", "8"],
        // An order that is dead on arrival is reported as canceled.
        Action::Enter { .. } if message.event() == message.number(37) => &["0", "4", "8"],
        Action::Enter { .. } => &["8"],
        Action::Replace { .. } => &["5"],
        Action::Cancel { .. } => &["4", "I"],
    };
    (is_reject || exec_types.contains(&message.get(150))).then_some(*step)
}

fn is_refusal(answer: &Message) -> bool {
    ["9", "j"].contains(&answer.get(35)) || answer.get(39) == "8"
}

fn requests(evidence: &Evidence, party: Party, record: &Fix, findings: &mut Vec<Finding>) {
    let name = party.name;
    let mut answers = BTreeMap::<u32, Vec<&Message>>::new();
    // The last event that the broker has heard of each chain of replaces.
    let mut known = BTreeMap::new();
    for message in &record.heard {
        let log = evidence.log_at(message.at);
        if message.is_reset() {
            known.clear();
        }
        if let Some(step) = answered(message, record, |step| !answers.contains_key(&step)) {
            answers.entry(step.number).or_default().push(message);
            let is_repeat = record.resent.contains(&step.number) || message.get(97) == "Y";
            if !is_repeat {
                let holds = is_true_answer(log, party, &step, message, &known);
                demand!(findings, Truth, holds, "{name}'s {step:?} got {message:?}");
            }
        }
        if let Some((at, change)) = reported(message).and_then(|at| log.changes.get_key_value(&at))
        {
            known.entry(change.root).and_modify(|last| *last = *at.max(last)).or_insert(*at);
        }
    }
    let reset = record.heard.iter().rfind(|message| message.is_reset()).map_or(0, |m| m.at);
    for (number, (sent, step)) in &record.sent {
        let (log, answers) = (evidence.log_at(*sent), answers.remove(number).unwrap_or_default());
        let unmarked = answers.iter().filter(|answer| answer.get(97) != "Y").count();
        // The log has no id of a cancel, so after a takeover its report has the order's.
        let is_lost = matches!(step.action, Action::Cancel { of } if was_canceled(log, party, of));
        let has_answer = !answers.is_empty() || *sent < reset || is_lost;
        demand!(findings, Outcome, has_answer, "{name}'s {step:?} of {sent} has no answer");
        let is_once = unmarked <= 1 || record.resent.contains(number);
        demand!(findings, Outcome, is_once, "{name}'s {step:?} has the answers {answers:?}");
        let made = log.made(party.account, *number);
        // Giving up a quorum commits requests that the generation before had not carried out.
        let agrees = |answer: &&Message| {
            let made = evidence.log_at(answer.at).made(party.account, *number);
            !step.makes_order() || (made.len() <= 1 && is_refusal(answer) == made.is_empty())
        };
        let holds = made.len() <= 1 && answers.iter().all(agrees);
        demand!(findings, Outcome, holds, "{name}'s {step:?} made {made:?}, and got {answers:?}");
    }
}

fn was_canceled(log: &Log, party: Party, step: u32) -> bool {
    log.made(party.account, step)
        .iter()
        .any(|order| log.facts.orders[&log.last_of(*order)].is_canceled())
}

/// Whether an answer about an earlier order agrees with the reports before it.
fn is_true_answer(
    log: &Log,
    party: Party,
    step: &Step,
    answer: &Message,
    known: &BTreeMap<u64, u64>,
) -> bool {
    let (Action::Replace { of, .. } | Action::Cancel { of } | Action::Status { of }) = step.action
    else {
        return true;
    };
    // Ids are forgotten when their day ends.
    let order = log.made(party.account, of).first().copied();
    let Some(order) = order.filter(|order| log.is_of_today(*order, answer.at + SLACK_MS)) else {
        return true;
    };
    let known = known.get(&log.facts.orders[&order].root).map(|at| &log.changes[at]);
    match (step.action, answer.get(102)) {
        (_, "1") => false,
        (Action::Cancel { .. }, "0") => known.is_some_and(|change| change.leaves == 0),
        (Action::Replace { .. }, "0") => log.has_ended(order, answer.at + SLACK_MS),
        (Action::Status { .. }, _) if answer.get(35) == "8" => {
            !is_refusal(answer) && known.is_some_and(|change| has_state(answer, change))
        }
        _ => true,
    }
}
