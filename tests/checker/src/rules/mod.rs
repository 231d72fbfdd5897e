//! The verdict: a pure function of the log's generations and the clients' records.

mod fix;
mod operations;
pub(crate) mod planted;
mod rest;
mod sequenced;
mod slow;
mod stops;
mod views;

use std::fmt;

pub(crate) use self::operations::{recovery, revocation_ms};
pub(crate) use self::stops::IN_FLIGHT_MS;
pub(crate) use self::views::idle;
use crate::log::Log;
use crate::records::{Records, Time};

/// Log time and the clients' clock differ by less than this.
const SLACK_MS: Time = 1_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Rule {
    /// Each event reaches each client that is owed it.
    Delivery,
    /// Each event reaches a client once and in order, or else is marked as repeated.
    Once,
    /// Each answer and each message is true of the log.
    Truth,
    /// Each request has one outcome, and a refused one never acts.
    Outcome,
    /// A revoked key or secret is refused.
    Revocation,
    /// A suspended account enters no order.
    Hold,
    /// No order that was sent while its firm was stopped enters afterwards.
    Stop,
    /// Each reference pays once, and only if it was approved.
    Transfer,
    /// No session id, `ExecID` or number of an action has two meanings.
    Identity,
    /// The databases and views of all hosts equal the log.
    Views,
    /// While the doctor says that brokers can trade, orders are answered.
    Doctor,
    /// A program whose log has stalled says so.
    Stall,
    /// No old state is shown as current.
    Freshness,
    /// An order enters soon or never.
    Entry,
    /// A gateway that is behind holds no cancel back.
    Cancel,
    /// A slow companion causes no restart and no failover, and a clock step closes no API server.
    Tolerance,
    /// Only a new generation loses events, and then every client is told.
    History,
    /// Clients trade again soon after the loss of the leader.
    Recovery,
    /// No program ends or panics by itself.
    Crash,
    /// Every client has done something that the other rules can judge.
    Coverage,
}

#[derive(Clone, Debug)]
pub(crate) struct Finding {
    pub(crate) rule: Rule,
    pub(crate) text: String,
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}: {}", self.rule, self.text)
    }
}

/// Everything that the rules judge.
#[derive(Clone, Debug)]
pub(crate) struct Evidence {
    /// One for each generation, oldest first.
    pub(crate) logs: Vec<Log>,
    pub(crate) records: Records,
}

impl Evidence {
    /// Index of the generation that served at a time.
    fn generation(&self, at: Time) -> usize {
        self.logs.iter().rposition(|log| log.began <= at).unwrap_or(0)
    }

    fn log_at(&self, at: Time) -> &Log {
        &self.logs[self.generation(at)]
    }

    fn last_log(&self) -> &Log {
        &self.logs[self.logs.len() - 1]
    }
}

/// Adds a finding unless a condition holds.
macro_rules! demand {
    ($findings:expr, $rule:ident, $holds:expr, $($text:tt)+) => {{
        let holds: bool = $holds;
        if !holds {
            let (rule, text) = ($crate::rules::Rule::$rule, format!($($text)+));
            $findings.push($crate::rules::Finding { rule, text });
        }
    }};
}
use demand;

/// Compares the records of a run that has come to rest with its log. Limits in seconds apply only
/// if `is_timed`; everything else is judged by order.
pub(crate) fn check(evidence: &Evidence, is_timed: bool) -> Vec<Finding> {
    let mut findings = idle(evidence);
    sequenced::check(evidence, is_timed, &mut findings);
    fix::check(evidence, &mut findings);
    rest::check(evidence, &mut findings);
    operations::check(evidence, is_timed, &mut findings);
    stops::check(evidence, &mut findings);
    views::check(evidence, &mut findings);
    if is_timed {
        slow::check(evidence, &mut findings);
    }
    findings
}
