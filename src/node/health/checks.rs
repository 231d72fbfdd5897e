//! Answers from a node's counters whether a broker can trade, now and after a failover. A new check
//! is one function and one entry in `CHECKS`.

use std::collections::BTreeMap;

use rialto_consensus::Troubles;
use rialto_protocol::types::Nanos;
use rialto_runtime::counters::CounterReader;
use serde::Serialize;

use crate::setting_names;

/// Every check: its name, the question that it helps to answer, and its function, which returns
/// nothing if the check does not apply to the node.
const CHECKS: &[(&str, Question, Check)] = &[
    ("leader", Question::Now, leader),
    ("link", Question::Now, link),
    ("commits", Question::Now, commits),
    ("day", Question::Now, day),
    ("entry", Question::Now, entry),
    ("voters", Question::Failover, voters),
    ("successor", Question::Failover, successor),
    ("settings", Question::Failover, settings),
    ("election", Question::Failover, election),
    ("interface", Question::Host, interface),
    ("disk", Question::Host, disk),
    ("lag", Question::Host, lag),
    ("companions", Question::Host, companions),
    ("certificates", Question::Host, certificates),
    ("snapshot", Question::Host, snapshot),
    ("archive", Question::Host, archive),
];

type Check = fn(&Facts) -> Option<Outcome>;

const DAY_S: u64 = 86_400;
/// A node checks itself twice a second. After this time its counters say nothing about the present.
const CHECKED_AGE_MAX_S: u64 = 10;
/// A leader commits at least one command a second.
const COMMIT_AGE_MAX_MS: u64 = 5_000;
const CERTIFICATE_WARNING_S: u64 = 30 * DAY_S;
/// A snapshot may be late by this many intervals, and by this time, while the node is busy.
const SNAPSHOTS_MISSED_MAX: u64 = 2;
const SNAPSHOT_PATIENCE_S: u64 = 600;
/// The longest ordinary time without a trading day: a weekend between two holidays.
const ARCHIVE_AGE_MAX_S: u64 = 5 * DAY_S;

/// The counters of a running node at one time.
#[derive(Clone, Debug)]
pub struct Facts {
    pub(super) counters: BTreeMap<String, u64>,
    /// Seconds since 1970.
    now: u64,
}

impl Facts {
    /// Reads the counters at the time `now`.
    #[must_use]
    pub fn new(counters: &CounterReader, now: Nanos) -> Self {
        Self { counters: counters.counters().collect(), now: now.second() }
    }

    fn find(&self, name: &str) -> Option<u64> {
        self.counters.get(name).copied()
    }

    pub(super) fn get(&self, name: &str) -> u64 {
        self.find(name).unwrap_or(0)
    }

    fn is(&self, name: &str) -> bool {
        self.get(name) != 0
    }

    fn is_in_cluster(&self) -> bool {
        self.find("replica.term").is_some()
    }

    /// The troubles of the node that serves brokers.
    fn serving_troubles(&self) -> Troubles {
        let follows = self.is_in_cluster() && !self.is("replica.leads");
        let bits = self.get(if follows { "replica.leader_troubles" } else { "health.troubles" });
        Troubles(u32::try_from(bits).unwrap_or(u32::MAX))
    }

    /// Seconds until the first certificate expires; `None` if the node knows of none.
    pub(super) fn certificate_seconds(&self) -> Option<u64> {
        let ends = self.find("health.certificate_expires_s").filter(|ends| *ends != 0)?;
        Some(ends.saturating_sub(self.now))
    }
}

/// The question that a finding answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Question {
    /// Can a broker trade now?
    Now,
    /// Can a broker trade after the leader has failed?
    Failover,
    /// Is this host in order?
    Host,
}

/// How bad a finding is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Level {
    /// Nothing is to be done.
    Ok,
    /// An operator should know it.
    Warning,
    /// An operator must act.
    Failed,
}

/// The result of one check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Finding {
    /// The name of the check.
    pub check: &'static str,
    /// The question that it answers.
    pub question: Question,
    /// How bad it is.
    pub level: Level,
    /// The result, as text for an operator.
    pub text: String,
    /// What to do about it; `None` if the level is [`Level::Ok`].
    pub remedy: Option<&'static str>,
}

/// The results of all checks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Diagnosis {
    /// Whether no check has failed.
    pub ok: bool,
    /// Whether a broker can trade now.
    pub can_trade: bool,
    /// Whether another node can take over if the leader fails.
    pub can_fail_over: bool,
    /// The findings, by question.
    pub findings: Vec<Finding>,
}

impl Diagnosis {
    /// Runs all checks.
    #[must_use]
    pub fn of(facts: &Facts) -> Self {
        let silent = facts.find("health.checked_s").map(|at| (at, facts.now.saturating_sub(at)));
        match silent {
            None => {
                let text = "the node is still starting, or runs an earlier release";
                return Self::without_node(text, "wait, or restart it with this release");
            }
            Some((0, _)) => {
                return Self::without_node("the node is still starting", "wait; see its log");
            }
            Some((_, seconds)) if seconds > CHECKED_AGE_MAX_S => {
                let text = format!("the node has not checked itself for {}", span(seconds));
                return Self::without_node(&text, "it is paused or hangs: continue or restart it");
            }
            Some(_) => {}
        }
        let findings = CHECKS.iter().filter_map(|&(check, question, run)| {
            let (level, text, remedy) = run(facts)?;
            Some(Finding { check, question, level, text, remedy })
        });
        let findings: Vec<_> = findings.collect();
        let failed = || findings.iter().filter(|finding| finding.level == Level::Failed);
        let passes = |question| failed().all(|finding| finding.question != question);
        Self {
            ok: failed().next().is_none(),
            can_trade: passes(Question::Now),
            can_fail_over: passes(Question::Failover) && facts.get("replica.voters") > 1,
            findings,
        }
    }

    /// The diagnosis if the node says nothing about the present; `text` says why.
    #[must_use]
    pub fn without_node(text: &str, remedy: &'static str) -> Self {
        let (question, level, text) = (Question::Now, Level::Failed, text.to_owned());
        let finding = Finding { check: "node", question, level, text, remedy: Some(remedy) };
        Self { ok: false, can_trade: false, can_fail_over: false, findings: vec![finding] }
    }
}

type Outcome = (Level, String, Option<&'static str>);

fn ok(text: impl Into<String>) -> Outcome {
    (Level::Ok, text.into(), None)
}

fn warning(text: impl Into<String>, remedy: &'static str) -> Outcome {
    (Level::Warning, text.into(), Some(remedy))
}

fn failed(text: impl Into<String>, remedy: &'static str) -> Outcome {
    (Level::Failed, text.into(), Some(remedy))
}

fn span(seconds: u64) -> String {
    match seconds {
        0..120 => format!("{seconds} s"),
        120..7_200 => format!("{} min", seconds / 60),
        7_200..172_800 => format!("{} h", seconds / 3_600),
        _ => format!("{} days", seconds / DAY_S),
    }
}

#[expect(clippy::unnecessary_wraps, reason = "the signature of all checks")]
fn leader(facts: &Facts) -> Option<Outcome> {
    if !facts.is_in_cluster() {
        return Some(if facts.is("node.ready") {
            ok("this node serves")
        } else {
            failed("the node is still starting", "wait; see its log")
        });
    }
    let [leader, voters, quorum, reachable] = ["leader", "voters", "quorum", "reachable_voters"]
        .map(|name| facts.get(&format!("replica.{name}")));
    let needed = quorum.max(voters / 2 + 1);
    let troubles = facts.serving_troubles();
    Some(if voters == 0 {
        let remedy = "start the other nodes; announce a new host with `rialto cluster add`";
        failed("this node has not joined its cluster", remedy)
    } else if voters < quorum || (leader == 0 && reachable < needed) {
        let text = format!("no quorum: {needed} voters are needed, and {reachable} can be reached");
        let remedy = "start the other nodes, or repair the network between them; if they are lost, \
                      run `rialto cluster recover-quorum`";
        failed(text, remedy)
    } else if leader == 0 && facts.is("replica.manual_failover") {
        let remedy = "run `rialto cluster promote` on the voter with the longest log";
        failed("there is no leader, and failover is manual", remedy)
    } else if leader == 0 {
        let remedy = "wait for the election; if it lasts, see `rialto cluster status` on each host";
        failed("there is no leader", remedy)
    } else if troubles == Troubles::NONE {
        ok(format!("host {leader} leads"))
    } else {
        let text = format!("host {leader} leads, but is unfit: {troubles}");
        warning(text, "run `rialto doctor` on that host")
    })
}

fn link(facts: &Facts) -> Option<Outcome> {
    let remedy = "repair its cable, switch port or interface; in a cluster, make another voter fit";
    let is_down = facts.serving_troubles().has(Troubles::NO_LINK);
    is_down.then(|| failed("the node that serves has no link to the brokers", remedy))
}

fn commits(facts: &Facts) -> Option<Outcome> {
    let age = facts.find("health.commit_age_ms")?;
    Some(if age > COMMIT_AGE_MAX_MS {
        let remedy = "restore the leader and its quorum; if it has both, see the log of this node";
        failed(format!("nothing was committed here for {}", span(age / 1_000)), remedy)
    } else if facts.serving_troubles().has(Troubles::LAG) {
        let remedy = "see `rialto top` on its host; restart the node if a thread hangs";
        failed("the node that serves is far behind its log, or hangs", remedy)
    } else {
        ok("commands are committed")
    })
}

fn day(facts: &Facts) -> Option<Outcome> {
    Some(match facts.find("health.day_open")? {
        0 => failed("no trading day is open", "when it is time, run `rialto market day-start`"),
        _ => ok("a trading day is open"),
    })
}

fn entry(facts: &Facts) -> Option<Outcome> {
    let remedy = "free space on the leader's disk, or set [retention]; orders are accepted again 5 \
                  points below logs.refuse_orders_percent";
    Some(match facts.find("health.entry_refused")? {
        0 => ok("new orders are accepted"),
        _ => failed("new orders are refused, because the disk is nearly full", remedy),
    })
}

#[expect(clippy::unnecessary_wraps, reason = "the signature of all checks")]
fn voters(facts: &Facts) -> Option<Outcome> {
    let (voters, reachable) = (facts.get("replica.voters"), facts.get("replica.reachable_voters"));
    if facts.get("replica.quorum") <= 1 && voters <= 1 {
        let remedy = "to survive the loss of this host, run a cluster of three";
        return Some(warning("no other node can take over", remedy));
    }
    let text = format!("{reachable} of {voters} voters answer");
    let remedy = "start the missing nodes, which `rialto cluster status` names, or replace them";
    let left = reachable.saturating_sub(facts.is("replica.leader").into());
    Some(if left <= voters / 2 {
        failed(format!("{text}: without a leader they are no quorum"), remedy)
    } else if reachable < voters {
        warning(text, remedy)
    } else {
        ok(text)
    })
}

fn successor(facts: &Facts) -> Option<Outcome> {
    facts.find("replica.voters").filter(|voters| *voters > 1)?;
    Some(match (facts.get("replica.fit_voters"), facts.get("replica.unknown_voters")) {
        (0, 0) => failed(
            "no voter is fit to take over",
            "`rialto cluster status` names their troubles; run `rialto doctor` on those hosts",
        ),
        (fit, 0) => ok(format!("voters that are fit to take over: {fit}")),
        (fit, unknown) => warning(
            format!("voters that are fit to take over: {fit}; that do not report it: {unknown}"),
            "they run an earlier release: finish the upgrade",
        ),
    })
}

fn settings(facts: &Facts) -> Option<Outcome> {
    Some(match facts.find("replica.differing_settings")? {
        0 => ok("no host reports other settings"),
        bits => failed(
            format!(
                "host {} differs: {}",
                facts.get("replica.differing_host"),
                setting_names(bits)
            ),
            "make these keys equal in the files of all hosts, and restart the nodes that changed",
        ),
    })
}

fn election(facts: &Facts) -> Option<Outcome> {
    let remedy = "when the leader fails, run `rialto cluster promote` on another voter";
    let is_manual = facts.is("replica.manual_failover");
    is_manual.then(|| warning("failover is manual: no node takes over by itself", remedy))
}

fn interface(facts: &Facts) -> Option<Outcome> {
    let remedy = "repair the cable, the switch port or the interface";
    let is_down = facts.find("health.link_up")? == 0;
    is_down.then(|| failed("the interface of order entry has no link", remedy))
}

fn disk(facts: &Facts) -> Option<Outcome> {
    let text = format!("the disk of the logs is {} % full", facts.find("health.disk_percent")?);
    Some(if facts.is("health.disk_low") {
        failed(text, "free space, or set [retention] to remove old segments")
    } else {
        ok(text)
    })
}

fn lag(facts: &Facts) -> Option<Outcome> {
    let remedy = "wait if it is catching up; otherwise see `rialto top`";
    let text = "this node has not caught up with the log, or a thread hangs";
    facts.is("health.lags").then(|| failed(text, remedy))
}

fn companions(facts: &Facts) -> Option<Outcome> {
    let failing = facts.find("health.companions_failing").filter(|failing| *failing > 0)?;
    let remedy = "the node's log has their errors, and names them in `is started again`";
    Some(failed(format!("companions that end again and again: {failing}"), remedy))
}

fn certificates(facts: &Facts) -> Option<Outcome> {
    let remedy = "replace its file; then restart the node, or send SIGHUP to the API server";
    facts.find("health.certificate_expires_s")?;
    Some(match facts.certificate_seconds() {
        None => warning("the API server's certificate cannot be read", remedy),
        Some(0) => failed("a certificate has expired", remedy),
        Some(left) if left < CERTIFICATE_WARNING_S => {
            warning(format!("a certificate expires in {}", span(left)), remedy)
        }
        Some(left) => ok(format!("certificates are valid for {}", span(left))),
    })
}

fn snapshot(facts: &Facts) -> Option<Outcome> {
    let (age, missed) =
        (facts.find("health.snapshot_age_s")?, facts.get("health.snapshots_missed"));
    let text = format!("the log has grown for {} without a new snapshot", span(age));
    Some(if missed > SNAPSHOTS_MISSED_MAX && age > SNAPSHOT_PATIENCE_S {
        let remedy = "see the node's log for errors of the shadow engine, and the space in \
                      snapshots.directory";
        failed(format!("{text}, and {missed} are overdue: a restart takes longer"), remedy)
    } else {
        ok(text)
    })
}

fn archive(facts: &Facts) -> Option<Outcome> {
    let age = facts.find("health.archive_age_s")?;
    let text = format!("the log has grown for {} without a newly archived day", span(age));
    Some(if age > ARCHIVE_AGE_MAX_S {
        failed(text, "run `rialto archive eod`; until then retention keeps these days in the logs")
    } else {
        ok(text)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: u64 = 1_800_000_000;

    /// The diagnosis of a follower of a healthy cluster, with some counters changed.
    fn diagnosis(changes: &[(&str, u64)]) -> Diagnosis {
        let healthy = [
            ("health.checked_s", NOW),
            ("health.link_up", 1),
            ("health.day_open", 1),
            ("health.entry_refused", 0),
            ("health.commit_age_ms", 100),
            ("health.disk_percent", 40),
            ("health.certificate_expires_s", NOW + 90 * DAY_S),
            ("health.snapshot_age_s", 9 * DAY_S),
            ("health.archive_age_s", DAY_S),
            ("replica.term", 4),
            ("replica.leader", 1),
            ("replica.voters", 3),
            ("replica.quorum", 2),
            ("replica.reachable_voters", 3),
            ("replica.fit_voters", 2),
            ("replica.differing_settings", 0),
        ];
        let counters = healthy.iter().chain(changes).map(|&(name, value)| (name.to_owned(), value));
        Diagnosis::of(&Facts { counters: counters.collect(), now: NOW })
    }

    /// Both answers, and the findings that are not in order.
    fn summary(changes: &[(&str, u64)]) -> String {
        let Diagnosis { ok, can_trade, can_fail_over, findings } = diagnosis(changes);
        assert_eq!(ok, findings.iter().all(|finding| finding.level != Level::Failed));
        let bad = findings.iter().filter(|finding| finding.level != Level::Ok);
        let bad = bad.map(|Finding { check, level, .. }| format!(" {check}:{level:?}"));
        format!("{can_trade} {can_fail_over}{}", bad.collect::<Vec<_>>().concat())
    }

    #[test]
    fn each_fact_changes_the_answer_that_depends_on_it() {
        for (name, value, expected) in [
            ("replica.term", 5, "true true"),
            ("health.checked_s", NOW - 11, "false false node:Failed"),
            ("replica.leader", 0, "false true leader:Failed"),
            ("replica.leader_troubles", 1, "true true leader:Warning"),
            ("replica.leader_troubles", 4, "false true leader:Warning commits:Failed"),
            ("replica.leader_troubles", 32, "false true leader:Warning link:Failed"),
            ("health.commit_age_ms", 6_000, "false true commits:Failed"),
            ("health.day_open", 0, "false true day:Failed"),
            ("health.entry_refused", 1, "false true entry:Failed"),
            ("replica.reachable_voters", 2, "true false voters:Failed"),
            ("replica.fit_voters", 0, "true false successor:Failed"),
            ("replica.unknown_voters", 1, "true true successor:Warning"),
            ("replica.differing_settings", 2, "true false settings:Failed"),
            ("replica.manual_failover", 1, "true true election:Warning"),
            ("health.link_up", 0, "true true interface:Failed"),
            ("health.disk_low", 1, "true true disk:Failed"),
            ("health.lags", 1, "true true lag:Failed"),
            ("health.companions_failing", 1, "true true companions:Failed"),
            ("health.certificate_expires_s", NOW + DAY_S, "true true certificates:Warning"),
            ("health.certificate_expires_s", NOW - 1, "true true certificates:Failed"),
            ("health.snapshots_missed", 3, "true true snapshot:Failed"),
            ("health.archive_age_s", 6 * DAY_S, "true true archive:Failed"),
        ] {
            assert_eq!(summary(&[(name, value)]), expected, "{name} = {value}");
        }
    }

    #[test]
    fn the_remedy_for_a_missing_leader_depends_on_the_quorum_and_the_kind_of_failover() {
        let remedy = |manual, reachable| {
            let changes = [
                ("replica.leader", 0),
                ("replica.manual_failover", manual),
                ("replica.reachable_voters", reachable),
            ];
            diagnosis(&changes).findings[0].remedy.unwrap()
        };
        assert!(remedy(0, 2).starts_with("wait for the election"));
        assert!(remedy(1, 2).contains("rialto cluster promote"));
        assert!(remedy(1, 1).contains("rialto cluster recover-quorum"));
    }

    #[test]
    fn five_voters_can_fail_over_while_one_is_missing() {
        let five = |reachable| {
            let reachable = ("replica.reachable_voters", reachable);
            summary(&[("replica.voters", 5), ("replica.quorum", 3), reachable])
        };
        assert_eq!(five(4), "true true voters:Warning");
        assert_eq!(five(3), "true false voters:Failed");
    }
}
