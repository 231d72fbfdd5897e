//! What a soak has found, as text and as JSON.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

use rialto_admin::CliError;
use rialto_runtime::quantile::quantiles;
use serde_json::{Value, json};

use super::companions::Reads;
use super::watch::Watch;

/// The results of a soak.
#[derive(Debug, Default)]
pub(super) struct Report {
    pub(super) seed: u64,
    pub(super) seconds: u64,
    /// By the name of the leader's fault: how long it took until all brokers traded again.
    pub(super) gaps: BTreeMap<&'static str, Vec<Duration>>,
    /// How often a node that follows, the web server or the reporter was killed.
    pub(super) restarts: u32,
    /// The orders of each broker that the exchange has accepted.
    pub(super) acknowledged: Vec<BTreeSet<u32>>,
    pub(super) rejected: u64,
    pub(super) lost: usize,
    pub(super) doubled: usize,
    pub(super) feed_messages: u64,
    pub(super) feed_missing: u64,
    pub(super) reads: Reads,
    /// What those found who watched and traded through the web server.
    pub(super) visitors: Value,
    /// Whether the reporter's database agrees with the logs and the engine.
    pub(super) is_reported: bool,
    /// Whether the logs of all nodes are equal.
    pub(super) are_equal: bool,
    pub(super) watch: Watch,
    /// Commands so far, and the bytes of all files at that time.
    pub(super) disk: Vec<(u64, u64)>,
}

/// Files may take so many bytes more than in proportion to the commands: segments are made before
/// they are needed.
const DISK_SPARE: u64 = 512 << 20;
/// The longest time in which the web server may start again.
const OUTAGE_MAX: Duration = Duration::from_secs(10);

impl Report {
    /// Prints the results on standard output.
    ///
    /// # Errors
    /// If anything was found.
    pub(super) fn tell(&self, as_json: bool, dir: &Path) -> Result<(), CliError> {
        let findings = self.findings();
        if as_json {
            println!("{}", self.json(&findings));
        } else {
            self.say(&findings);
        }
        if findings.is_empty() { Ok(()) } else { Err(CliError::Drill { dir: dir.to_owned() }) }
    }

    /// What is wrong, in sentences.
    fn findings(&self) -> Vec<String> {
        let Self { rejected, lost, doubled, feed_missing, reads, .. } = self;
        let mut findings = Vec::new();
        for (is_wrong, text) in [
            (self.orders() == 0, "no order was accepted".to_owned()),
            (*lost > 0, format!("{lost} acknowledged orders were lost")),
            (*doubled > 0, format!("{doubled} orders were carried out twice")),
            (*rejected > 0, format!("{rejected} orders were rejected")),
            (*feed_missing > 0, format!("{feed_missing} messages of the feed are missing")),
            (!self.are_equal, "the logs of the nodes differ".to_owned()),
            (!self.is_reported, "the reporter's database differs: see reconcile.log".to_owned()),
            (reads.answered == 0, "the web server has not answered".to_owned()),
            (reads.refused > 0, format!("the web server refused {} requests", reads.refused)),
            (
                reads.outage > OUTAGE_MAX,
                format!("the web server was away for {} s", reads.outage.as_secs()),
            ),
            (self.visited("orders") == 0, "no order was accepted over REST".to_owned()),
        ] {
            findings.extend(is_wrong.then_some(text));
        }
        for (key, what) in [
            ("lost", "orders that REST had accepted are unknown"),
            ("gaps", "changes of the book are missing over WebSocket"),
            ("wrong_books", "WebSocket clients have another book than the web server"),
        ] {
            let count = self.visited(key);
            findings.extend((count > 0).then(|| format!("{count} {what}")));
        }
        let refused = self.visitors["refused"].as_array().into_iter().flatten();
        findings.extend(refused.map(|answer| format!("an order over REST was refused: {answer}")));
        findings.extend(self.watch.findings());
        if let Some([first, second]) = self.growth()
            && second > first * 3 / 2 + DISK_SPARE
        {
            let [first, second] = [first, second].map(|bytes| bytes >> 20);
            findings.push(format!(
                "files grew by {second} MiB in the second half, for commands that took {first} MiB \
                 in the first"
            ));
        }
        findings
    }

    /// By how many bytes files grew for the commands of the second half: what the first half lets
    /// expect, and what it was.
    fn growth(&self) -> Option<[u64; 2]> {
        let at = |place: usize| self.disk.get(place).copied();
        let [begin, middle, end] =
            [at(0)?, at(self.disk.len() / 2)?, at(self.disk.len().checked_sub(1)?)?];
        let rose = |from: (u64, u64), to: (u64, u64)| {
            (to.0.saturating_sub(from.0), to.1.saturating_sub(from.1))
        };
        let (first, second) = (rose(begin, middle), rose(middle, end));
        let expected = u128::from(first.1) * u128::from(second.0) / u128::from(first.0.max(1));
        Some([u64::try_from(expected).unwrap_or(u64::MAX), second.1])
    }

    fn orders(&self) -> usize {
        self.acknowledged.iter().map(BTreeSet::len).sum()
    }

    /// A number that the visitors of the web server have reported.
    fn visited(&self, key: &str) -> u64 {
        self.visitors[key].as_u64().unwrap_or(0)
    }

    /// Median and longest outage for each fault, in milliseconds.
    fn outages(&self) -> BTreeMap<&'static str, [u128; 3]> {
        let outage = |gaps: &Vec<Duration>| {
            let [median, longest] = quantiles(gaps, [500, 1_000]);
            [gaps.len() as u128, median.as_millis(), longest.as_millis()]
        };
        self.gaps.iter().map(|(fault, gaps)| (*fault, outage(gaps))).collect()
    }

    fn json(&self, findings: &[String]) -> Value {
        let outages = self.outages().into_iter().map(|(fault, [times, p50, max])| {
            let [times, p50, max] = [times, p50, max].map(|n| u64::try_from(n).unwrap_or(u64::MAX));
            (fault.to_owned(), json!({ "times": times, "p50_ms": p50, "max_ms": max }))
        });
        let processes = self.watch.lives().map(|(name, halves, looks)| {
            let [memory, files] =
                [halves.map(|half| half.memory_kib / 1024), halves.map(|half| half.files)];
            let taken = json!({ "memory_mib": memory, "files": files, "looks": looks });
            (name.to_owned(), taken)
        });
        json!({
            "seed": self.seed,
            "seconds": self.seconds,
            "findings": findings,
            "orders": self.orders(),
            "leader_faults": Value::Object(outages.collect()),
            "companion_kills": self.restarts,
            "feed_messages": self.feed_messages,
            "requests_answered": self.reads.answered,
            "requests_unanswered": self.reads.unanswered,
            "longest_outage_ms": u64::try_from(self.reads.outage.as_millis()).unwrap_or(u64::MAX),
            "visitors": self.visitors,
            "processes": Value::Object(processes.collect()),
            "disk_mib": self.disk.last().map_or(0, |(_, bytes)| bytes >> 20),
        })
    }

    fn say(&self, findings: &[String]) {
        let Self { seed, seconds, rejected, lost, doubled, feed_messages, feed_missing, .. } = self;
        println!("{seconds} s with seed {seed}: {} orders", self.orders());
        println!("  {lost} lost, {doubled} carried out twice, {rejected} rejected");
        println!("  feed: {feed_messages} messages, {feed_missing} missing");
        let logs = if self.are_equal { "equal" } else { "different" };
        let database = if self.is_reported { "agrees" } else { "does not agree" };
        println!("  logs of the nodes: {logs}; the reporter's database {database} with them");
        let Reads { answered, unanswered, outage, .. } = self.reads;
        println!(
            "web server: {answered} requests answered, {unanswered} without an answer, away for \
             {} ms at most",
            outage.as_millis()
        );
        let [orders, lost, readers, changes, gaps, wrong] =
            ["orders", "lost", "readers", "changes", "gaps", "wrong_books"]
                .map(|key| self.visited(key));
        println!("  REST: {orders} orders, {lost} lost");
        println!(
            "  WebSocket: {readers} clients, {changes} changes, {gaps} missing, {wrong} wrong books"
        );
        println!("failures");
        for (fault, [times, p50, max]) in self.outages() {
            println!(
                "  leader, {fault}: {times} times, trading again after {p50} ms, {max} ms at most"
            );
        }
        println!("  another node, web server or reporter killed: {} times", self.restarts);
        println!("most memory in MiB and open files, in each half of the life of a process");
        for (name, [first, second], _) in self.watch.lives() {
            let [one, other] = [first, second].map(|half| half.memory_kib / 1024);
            println!("  {name:10} {one:6} {other:6}   {:4} {:4}", first.files, second.files);
        }
        println!("files: {} MiB", self.disk.last().map_or(0, |(_, bytes)| bytes >> 20));
        if findings.is_empty() {
            println!("nothing was found");
        }
        for finding in findings {
            println!("FOUND: {finding}");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sound() -> Report {
        Report {
            acknowledged: vec![BTreeSet::from([1])],
            reads: Reads { answered: 1, ..Reads::default() },
            visitors: json!({ "orders": 1 }),
            is_reported: true,
            are_equal: true,
            ..Report::default()
        }
    }

    #[test]
    fn a_sound_run_has_no_findings_and_every_loss_is_one() {
        assert_eq!(sound().findings(), Vec::<String>::new());
        let found = |report: Report| report.findings().join("; ");
        assert_eq!(found(Report { lost: 2, ..sound() }), "2 acknowledged orders were lost");
        assert_eq!(found(Report { are_equal: false, ..sound() }), "the logs of the nodes differ");
        let visitors = json!({ "orders": 1, "gaps": 3 });
        let expected = "3 changes of the book are missing over WebSocket";
        assert_eq!(found(Report { visitors, ..sound() }), expected);
    }

    #[test]
    fn files_may_grow_with_the_commands_only() {
        const GIB: u64 = 1 << 30;
        let steady = vec![(0, GIB), (100, 2 * GIB), (300, 4 * GIB)];
        assert_eq!(Report { disk: steady, ..sound() }.findings(), Vec::<String>::new());
        let leaking = vec![(0, GIB), (100, 2 * GIB), (150, 5 * GIB)];
        assert_eq!(Report { disk: leaking, ..sound() }.findings().len(), 1);
    }
}
