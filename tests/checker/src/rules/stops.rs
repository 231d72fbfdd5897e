//! The rule for the kill switch: no order that was sent during a stop enters the book.

use super::{Evidence, Finding, SLACK_MS, demand};
use crate::market::{FIX, FIX_RUNAWAY, OUCH_RUNAWAY, QUICKFIX, REST};
use crate::records::{Call, Time};

/// An order that is sent this long before `start-firm` is asked for may still be in flight then.
pub(crate) const IN_FLIGHT_MS: Time = 2 * SLACK_MS;

pub(super) fn check(evidence: &Evidence, findings: &mut Vec<Finding>) {
    let records = &evidence.records;
    for party in [OUCH_RUNAWAY, FIX_RUNAWAY] {
        let orders = evidence.logs.iter().flat_map(|log| log.facts.orders.values());
        let entered = orders.filter(|order| order.account == party.account).count();
        demand!(findings, Stop, entered == 0, "{entered} orders of the {} entered", party.name);
    }
    for stop in &records.stops {
        let log = evidence.log_at(stop.start);
        let during = stop.start..stop.end.saturating_sub(IN_FLIGHT_MS);
        for party in [FIX, QUICKFIX] {
            let sent = records.fix.get(party.port).into_iter().flat_map(|it| it.sent.values());
            for (at, step) in sent.filter(|(at, _)| during.contains(at)) {
                let holds = log.made(party.account, step.number).is_empty();
                demand!(findings, Stop, holds, "{}'s {step:?} of {at} entered", party.name);
            }
        }
        for call in &records.rest {
            if during.contains(&call.sent) && during.contains(&last_attempt(call)) {
                let holds = log.made(REST.account, call.step.number).is_empty();
                demand!(findings, Stop, holds, "REST's {call:?} entered");
            }
        }
    }
}

/// When a call was last sent. A repetition over REST counts as a new order.
fn last_attempt(call: &Call) -> Time {
    call.answers.iter().rev().nth(1).map_or(call.sent, |before| before.at)
}
