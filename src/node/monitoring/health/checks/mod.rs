//! Answers from a node's counters whether a broker can trade, now and after a failover. A new check
//! is one function and one entry in `CHECKS`.

mod companions;
mod failover;
mod members;
mod network;
mod scrub;

use std::collections::BTreeMap;

use rialto_consensus::Troubles;
use rialto_control_plane::Role;
use rialto_protocol::types::Nanos;
use rialto_runtime::counters::CounterReader;
use rialto_runtime::deadlines::{FITNESS_LEASE, doctor};
use serde::Serialize;

use self::companions::{companions, copies, gateways, readers, reporter};

/// Every check: its name, the question that it helps to answer, and its function, which returns
/// nothing if the check does not apply to the node.
const CHECKS: &[(&str, Question, Check)] = &[
    ("leader", Question::Now, leader),
    ("link", Question::Now, link),
    ("commits", Question::Now, commits),
    ("day", Question::Now, day),
    ("entry", Question::Now, entry),
    ("gateways", Question::Now, gateways),
    ("restore", Question::Now, restore),
    ("voters", Question::Failover, failover::voters),
    ("successor", Question::Failover, failover::successor),
    ("behind", Question::Failover, failover::behind),
    ("probes", Question::Failover, network::probes),
    ("settings", Question::Failover, failover::settings),
    ("access", Question::Failover, members::access),
    ("election", Question::Failover, failover::election),
    ("clock", Question::Host, clock),
    ("mtu", Question::Host, network::mtu),
    ("multicast", Question::Host, network::multicast),
    ("interface", Question::Host, network::interface),
    ("cables", Question::Host, network::cables),
    ("disk", Question::Host, disk),
    ("hot", Question::Host, hot),
    ("scrub", Question::Host, scrub::scrub),
    ("session", Question::Host, members::session),
    ("rejects", Question::Host, members::rejects),
    ("lag", Question::Host, lag),
    ("cores", Question::Host, cores),
    ("pins", Question::Host, pins),
    ("companions", Question::Host, companions),
    ("readers", Question::Host, readers),
    ("reporter", Question::Host, reporter),
    ("certificates", Question::Host, certificates),
    ("snapshot", Question::Host, snapshot),
    ("archive", Question::Host, archive),
    ("copies", Question::Host, copies),
    ("reconcile", Question::Host, reconciliation),
    ("backup", Question::Host, backup),
];

type Check = fn(&Facts) -> Option<Outcome>;

const DAY_S: u64 = 86_400;
/// A thread that waits for a core for this share of its time shares it.
const SHARED_CORE_PERCENT: u64 = 10;
/// By default new orders are refused at 90 %.
const DISK_WARNING_PERCENT: u64 = 80;
const CERTIFICATE_WARNING_S: u64 = 30 * DAY_S;
/// A snapshot may be late by this many intervals while the node is busy.
const SNAPSHOTS_MISSED_MAX: u64 = 2;
/// Signed requests and FIX messages are refused a few seconds beyond this.
const CLOCK_OFFSET_MAX_MS: u64 = 1_000;
const LOG_TIME_AHEAD_MAX_S: u64 = 5;
/// Without a calendar, the longest time without a trading day: a weekend between two holidays.
const CLOSURE_MAX_S: u64 = 5 * DAY_S;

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

    /// Corrects whether a trading day is open. The counter is up to a second older than the log.
    pub fn set_day_open(&mut self, is_open: bool) {
        if let Some(counter) = self.counters.get_mut("health.day_open") {
            *counter = is_open.into();
        }
    }

    /// Whether the calendar's next step ends a break.
    #[must_use]
    pub fn is_break(&self) -> bool {
        self.get("health.calendar_break") == 2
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

    /// Seconds since a time in seconds since 1970.
    const fn since(&self, seconds: u64) -> u64 {
        self.now.saturating_sub(seconds)
    }

    /// Whether a daily task is overdue that was last done this many seconds ago.
    fn is_overdue(&self, age: u64) -> bool {
        let before = self.find("health.overdue_before_s").filter(|before| *before != 0);
        age > before.map_or(CLOSURE_MAX_S, |before| self.since(before))
    }

    pub(super) fn is_in_cluster(&self) -> bool {
        self.find("replica.term").is_some()
    }

    /// Whether this node hears a leader, and lacks what that has committed seconds ago.
    fn is_behind(&self) -> bool {
        self.is("replica.leader") && self.get("replica.behind_ms") > doctor::COMMIT_AGE.millis()
    }

    pub(super) fn leads(&self) -> bool {
        Role::of(|name| self.find(name)).leads()
    }

    /// The troubles of the node that serves brokers.
    fn serving_troubles(&self) -> Troubles {
        let follows = !self.leads();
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
            None | Some((0, _)) => {
                return Self::without_node("the node is still starting", "wait; see its log");
            }
            Some((_, seconds)) if seconds > FITNESS_LEASE.seconds() => {
                let text = format!("the node has not checked itself for {}", span(seconds));
                let remedy = "it is paused or hangs: check its disk, then continue or restart it";
                return Self::without_node(&text, remedy);
            }
            Some(_) => {}
        }
        // These would judge by the doubtful clock, and name remedies that do harm.
        let by_clock = ["day", "snapshot", "archive", "reconcile", "backup", "scrub"];
        let doubts = facts.is("replica.wrong_clock") || facts.is("replica.refuses_jump");
        let checks = CHECKS.iter().filter(|(check, ..)| !(doubts && by_clock.contains(check)));
        let findings = checks.filter_map(|&(check, question, run)| {
            let (level, text, remedy) = run(facts)?;
            Some(Finding { check, question, level, text, remedy })
        });
        let findings: Vec<_> = findings.collect();
        let failed = || findings.iter().filter(|finding| finding.level == Level::Failed);
        let passes = |question| failed().all(|finding| finding.question != question);
        Self {
            ok: failed().next().is_none(),
            can_trade: passes(Question::Now) && facts.is("health.day_open"),
            can_fail_over: passes(Question::Failover) && facts.get("replica.voters") > 1,
            findings,
        }
    }

    /// The diagnosis if the node says nothing about the present; `text` says why.
    #[must_use]
    pub fn without_node(text: &str, remedy: &'static str) -> Self {
        let question = Question::Now;
        let level = Level::Failed;
        let text = text.to_owned();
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
    Some(if leader == 0 && facts.is("replica.refuses_jump") {
        let remedy = "correct the clocks or, if they are right, run `rialto cluster confirm-date` \
                      with today's date";
        failed("the clock is further after the end of the log than a closure explains", remedy)
    } else if facts.is("replica.address_taken") {
        let remedy = "stop the venue that was given up; if that is the other, restart these hosts";
        failed("another venue answers at the service address", remedy)
    } else if facts.is("replica.quorum_lost") && (1..quorum).contains(&voters) {
        // A founder is the only voter until it has written the whole market.
        let remedy = "if the venue has never traded, start its first host, which alone can finish \
                      the market; otherwise start all hosts that are left and, unless the venue \
                      has been restored elsewhere, run `rialto cluster recover-quorum`";
        failed("no quorum: the cluster was still forming when it lost its voters", remedy)
    } else if facts.is("replica.quorum_lost") {
        let remedy = "if the venue has been restored elsewhere, stop these hosts, or both would \
                      trade; otherwise start all hosts that are left, and run `rialto cluster \
                      recover-quorum`";
        failed("no quorum: too many voters have lost their memory, as in a power cut", remedy)
    } else if voters == 0 {
        let remedy = "start the other nodes; announce a new host with `rialto cluster add`";
        failed("this node has not joined its cluster", remedy)
    } else if voters < quorum || (leader == 0 && reachable < needed) {
        let text = format!("no quorum: {needed} voters are needed, and {reachable} can be reached");
        let remedy = "start the other nodes, or repair the network between them; if they are lost, \
                      and the venue has not been restored elsewhere, run `rialto cluster \
                      recover-quorum`";
        failed(text, remedy)
    } else if leader == 0 && facts.is("replica.lagging_host") {
        let remedy = "wait, or start a voter that has the whole log";
        failed("this host is elected, and serves once a quorum has caught up with its log", remedy)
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
    is_down.then(|| failed("the node that serves has no link at one of its ports", remedy))
}

fn commits(facts: &Facts) -> Option<Outcome> {
    let age = facts.find("health.commit_age_ms")?;
    Some(if age > doctor::COMMIT_AGE.millis() {
        let remedy = if facts.is_behind() {
            "this host is behind the log: the leader's doctor knows whether brokers can trade"
        } else {
            "restore the leader and its quorum; if it has both, see the log of this node"
        };
        failed(format!("nothing was committed here for {}", span(age / 1_000)), remedy)
    } else if facts.serving_troubles().has(Troubles::LAG) {
        let remedy = "check the disk and `rialto top` on its host; restart it if a thread hangs";
        failed("the node that serves is far behind its log, or hangs", remedy)
    } else {
        ok("commands are committed")
    })
}

fn day(facts: &Facts) -> Option<Outcome> {
    let (text, step) = match facts.find("health.day_open")? {
        0 => ("no trading day is open", "start the next"),
        _ => ("a trading day is open", "end it"),
    };
    let step = match facts.get("health.calendar_break") {
        1 => "begin a break",
        2 => "end the break",
        _ => step,
    };
    let remedy = "see the leader's log for errors of the calendar; `rialto market day-end`, \
                  `day-start`, `halt` and `resume` work without it";
    Some(match facts.get("health.calendar_due_s") {
        0 if facts.is("health.day_open") => ok(text),
        0 => failed(text, "when it is time, run `rialto market day-start`"),
        due if facts.since(due) <= doctor::CALENDAR_DELAY.seconds() => ok(format!(
            "{text}; the calendar will {step} in {}",
            span(due.saturating_sub(facts.now))
        )),
        due => {
            let text = format!("{text}; the calendar was to {step} {} ago", span(facts.since(due)));
            if facts.is("health.day_open") { warning(text, remedy) } else { failed(text, remedy) }
        }
    })
}

fn entry(facts: &Facts) -> Option<Outcome> {
    let remedy = "free space on the leader's disk, or set [retention]; orders are accepted again 5 \
                  points below logs.refuse_orders_percent";
    Some(match facts.find("health.entry_refused")? {
        0 if facts.is_break() => ok("new orders are accepted after the break"),
        0 => ok("new orders are accepted"),
        _ => failed("new orders are refused, because the disk is nearly full", remedy),
    })
}

fn clock(facts: &Facts) -> Option<Outcome> {
    let ahead = Nanos(facts.get("sequencer.log_time_ns")).second().saturating_sub(facts.now);
    if ahead > LOG_TIME_AHEAD_MAX_S {
        let text = format!("this host's clock is {} behind log time", span(ahead));
        return Some(warning(text, "correct the clock; until they agree, log time runs slower"));
    }
    // On a congested line the reports of the other clocks are late.
    let host = facts.find("replica.clock_host").filter(|host| *host != 0 && !facts.is_behind())?;
    let offset = facts.get("replica.clock_offset_ms");
    let by = if offset < 10_000 { format!("{offset} ms") } else { span(offset / 1_000) };
    let text = format!("the clock furthest from this one is that of host {host}, by {by}");
    let remedy = "synchronise the clocks by NTP or PTP; `rialto cluster status` shows each offset";
    Some(if facts.is("replica.wrong_clock") {
        failed(format!("this host's clock is wrong, so it does not lead: {text}"), remedy)
    } else if offset > CLOCK_OFFSET_MAX_MS {
        warning(text, remedy)
    } else {
        ok(text)
    })
}

/// It says nothing while all hot segments are in memory.
fn hot(facts: &Facts) -> Option<Outcome> {
    let on_disk = facts.find("hot.on_disk").filter(|count| *count > 0)?;
    Some(warning(
        format!("hot segments beside the logs: {on_disk}; that makes orders slower"),
        "let the node write logs.hot_directory, give it room for logs.hot_limit_mib and 256 MiB \
         more (by default 768 MiB of /dev/shm), and restart the node",
    ))
}

fn disk(facts: &Facts) -> Option<Outcome> {
    let percent = facts.find("health.disk_percent")?;
    let text = format!("the disk of the logs is {percent} % full");
    let remedy = "free space, or set [retention] to remove old segments";
    Some(if facts.is("health.disk_low") {
        failed(text, remedy)
    } else if percent > DISK_WARNING_PERCENT {
        warning(format!("{text}; at logs.refuse_orders_percent new orders are refused"), remedy)
    } else {
        ok(text)
    })
}

fn lag(facts: &Facts) -> Option<Outcome> {
    if let behind @ 1.. = facts.get("replica.behind_ms") / 1_000
        && facts.is("health.lags")
    {
        let remedy = "wait if `replica.behind_frames` falls; if it rises, the line from the leader \
                      or this host's disk is too slow for the market";
        return Some(failed(format!("this node has been behind for {}", span(behind)), remedy));
    }
    let remedy = "wait if it is catching up; otherwise its log names what is `hanging`";
    let text = "this node has not caught up with the log, or a thread or the disk hangs";
    facts.is("health.lags").then(|| failed(text, remedy))
}

fn cores(facts: &Facts) -> Option<Outcome> {
    let waits = facts.counters.iter().filter_map(|(name, percent)| {
        Some((*percent, name.strip_prefix("thread.")?.strip_suffix(".waiting_percent")?))
    });
    let (percent, thread) = waits.max().filter(|(percent, _)| *percent >= SHARED_CORE_PERCENT)?;
    let core = facts.get(&format!("thread.{thread}.core"));
    let text =
        format!("the thread of {thread} shares core {core}, and waits {percent} % of the time");
    Some(warning(
        text,
        "move other programs off that core, or give the node more cores or CPU quota",
    ))
}

fn pins(facts: &Facts) -> Option<Outcome> {
    let lost = facts.find("node.lost_pins").filter(|lost| *lost > 0)?;
    let core = facts.get("node.lost_pin_core");
    let mut text = format!("the thread of core {core} is not pinned to it");
    if lost > 1 {
        text = format!("{text}, nor are {} more to theirs", lost - 1);
    }
    Some(warning(
        text,
        "stop what moves the threads, such as taskset, tuned or a cpuset without these cores; then \
         restart the node",
    ))
}

fn certificates(facts: &Facts) -> Option<Outcome> {
    let remedy = "replace its file, and send SIGHUP to the node";
    facts.find("health.certificate_expires_s")?;
    Some(match facts.certificate_seconds() {
        None => warning("a server's certificate cannot be read", remedy),
        Some(0) => failed("a certificate has expired", remedy),
        Some(left) if left < CERTIFICATE_WARNING_S => {
            warning(format!("a certificate expires in {}", span(left)), remedy)
        }
        Some(left) => ok(format!("certificates are valid for {}", span(left))),
    })
}

fn snapshot(facts: &Facts) -> Option<Outcome> {
    let age = facts.find("health.snapshot_age_s")?;
    let missed = facts.get("health.snapshots_missed");
    let text = format!("the log has grown for {} without a new snapshot", span(age));
    Some(if missed > SNAPSHOTS_MISSED_MAX && age > doctor::SNAPSHOT_DELAY.seconds() {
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
    let failing = facts.find("health.archive_failing_s").filter(|since| *since != 0);
    Some(if let Some(seconds) = failing.map(|since| facts.since(since)) {
        let text = format!("archiving has failed for {}", span(seconds));
        let remedy = "the node's log has the cause; retention keeps these days in the logs";
        if seconds > doctor::ARCHIVE_DELAY.seconds() {
            failed(text, remedy)
        } else {
            warning(text, remedy)
        }
    } else if facts.is_overdue(age) {
        failed(text, "run `rialto archive eod DIR --logs LOGS`; retention keeps these days")
    } else {
        ok(text)
    })
}

fn reconciliation(facts: &Facts) -> Option<Outcome> {
    let passed = facts.find("health.reconciled_s")?;
    let failing = facts.get("health.reconcile_failing_s");
    let age = facts.since(passed);
    let text = format!("the last day was reconciled {} ago", span(age));
    Some(if failing != 0 {
        let remedy = "the node's log has the differences or the error, and `rialto report \
                      reconcile` all of them; retention keeps the day's logs";
        failed(format!("a day has not reconciled for {}", span(facts.since(failing))), remedy)
    } else if passed == 0 {
        ok("no day has been reconciled on this host yet")
    } else if facts.is_overdue(age) {
        failed(text, "end the day, or see the node's log for errors of the reporter")
    } else {
        ok(text)
    })
}

fn backup(facts: &Facts) -> Option<Outcome> {
    let remedy = "run `rialto backup` every day, and keep the copy at another site";
    Some(match Nanos(facts.find("exchange.backup_ns")?).second() {
        0 => warning("no backup has been made", remedy),
        at if facts.is_overdue(facts.since(at)) => {
            failed(format!("the newest backup is {} old", span(facts.since(at))), remedy)
        }
        at => ok(format!("the newest backup is {} old", span(facts.since(at)))),
    })
}

fn restore(facts: &Facts) -> Option<Outcome> {
    let bits = facts.find("exchange.blocked").filter(|bits| *bits != 0)?;
    let parts = [(1, "keys"), (2, "transfers"), (4, "market")];
    let parts: Vec<_> = parts.iter().filter(|part| bits & part.0 != 0).map(|part| part.1).collect();
    let text = format!("blocked since the restore: {}", parts.join(", "));
    let remedy = "repeat what the restore has undone, then run `rialto restore --release all`";
    Some(if bits & 4 == 0 { warning(text, remedy) } else { failed(text, remedy) })
}

#[cfg(test)]
mod tests;
