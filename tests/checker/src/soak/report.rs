//! The report of a soak, as text and as JSON.

use std::collections::{BTreeMap, BTreeSet};

use rialto_runtime::quantile::quantiles;
use serde_json::{Value, json};

use super::readers::{Book, Reads};
use super::resources::Watch;
use crate::market::REST;
use crate::records::{Answer, Records, Time};
use crate::script::Action;

/// The results of a soak, besides the clients' records.
#[derive(Debug, Default)]
pub(super) struct Report {
    pub(super) seed: u64,
    pub(super) seconds: u64,
    /// The findings of the checker's rules, and failures of the run.
    pub(super) broken: Vec<String>,
    /// By the name of the leader's fault: how long it took until all brokers traded again.
    pub(super) outages: BTreeMap<&'static str, Vec<Time>>,
    /// How often a follower or a companion was killed.
    pub(super) kills: u32,
    pub(super) reads: Reads,
    pub(super) wrong_books: usize,
    pub(super) watch: Watch,
    /// Events so far, and the bytes of all files at that time.
    pub(super) disk: Vec<(u64, u64)>,
}

/// Files may take this many bytes more than in proportion to the events: segments are made before
/// they are needed.
const DISK_SPARE: u64 = 512 << 20;
/// The longest time for which the service address may have no web server.
const OUTAGE_MS_MAX: Time = 10_000;
/// Refusals in the report; a few are enough for a diagnosis.
const REFUSALS_MAX: usize = 10;

impl Report {
    /// The findings, as sentences.
    pub(super) fn findings(&self, records: &Records) -> Vec<String> {
        let Reads { answered, refused, outage_ms, .. } = self.reads;
        let (gaps, wrong) = (self.total(|book| book.gaps), self.wrong_books);
        let rejected = count_messages(records, 'J');
        let mut findings = self.broken.clone();
        for (is_wrong, text) in [
            (rejected > 0, format!("{rejected} orders were rejected")),
            (answered == 0, "the web server has not answered".to_owned()),
            (refused > 0, format!("the web server refused {refused} requests")),
            (outage_ms > OUTAGE_MS_MAX, format!("the web server was away for {outage_ms} ms")),
            (gaps > 0, format!("{gaps} changes of the book are missing over WebSocket")),
            (wrong > 0, format!("{wrong} WebSocket clients have another book than the web server")),
        ] {
            findings.extend(is_wrong.then_some(text));
        }
        findings
            .extend(refusals(records).map(|why| format!("an order over REST was refused: {why}")));
        findings.extend(self.watch.findings());
        if let Some([first, second]) = self.growth()
            && second > first * 3 / 2 + DISK_SPARE
        {
            let [first, second] = [first, second].map(|bytes| bytes >> 20);
            findings.push(format!(
                "files grew by {second} MiB in the second half, for events that took {first} MiB \
                 in the first"
            ));
        }
        findings
    }

    /// By how many bytes files grew for the events of the second half: what the first half lets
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

    fn total(&self, count: fn(&Book) -> u64) -> u64 {
        self.reads.books.iter().map(count).sum()
    }

    pub(super) fn json(&self, records: &Records) -> Value {
        let outages = self.outages.iter().map(|(fault, times)| {
            let [p50, max] = quantiles(times, [500, 1_000]);
            (*fault, json!({ "times": times.len(), "p50_ms": p50, "max_ms": max }))
        });
        let processes = self.watch.lives().map(|(name, halves, samples)| {
            let [memory, files] =
                [halves.map(|half| half.memory_kib / 1024), halves.map(|half| half.files)];
            let taken = json!({ "memory_mib": memory, "files": files, "looks": samples });
            (name.to_owned(), taken)
        });
        let repeated = records.rest.iter().flat_map(|call| call.answers.iter().skip(1));
        json!({
            "seed": self.seed,
            "seconds": self.seconds,
            "findings": self.findings(records),
            "orders": count_messages(records, 'A'),
            "leader_faults": outages.collect::<Value>(),
            "companion_kills": self.kills,
            "feed_messages": records.feed.len(),
            "requests_answered": self.reads.answered,
            "requests_unanswered": self.reads.unanswered,
            "longest_outage_ms": self.reads.outage_ms,
            "visitors": {
                "orders": records.traded.get(REST.name).map_or(0, Vec::len),
                "repeated": repeated.count(),
                "refused": refusals(records).collect::<Value>(),
                "lost": count_lost(records),
                "readers": self.reads.books.len(),
                "changes": self.total(|book| book.changes),
                "gaps": self.total(|book| book.gaps),
                "reconnections": self.total(|book| book.reconnections),
                "wrong_books": self.wrong_books,
            },
            "processes": processes.collect::<Value>(),
            "disk_mib": self.disk.last().map_or(0, |(_, bytes)| bytes >> 20),
        })
    }

    pub(super) fn print(&self, records: &Records) {
        let (json, findings) = (self.json(records), self.findings(records));
        println!("{} s with seed {}: {} orders", self.seconds, self.seed, json["orders"]);
        println!("  feed: {} messages", json["feed_messages"]);
        let Reads { answered, unanswered, outage_ms, .. } = self.reads;
        println!(
            "web server: {answered} requests answered, {unanswered} without an answer, away for \
             {outage_ms} ms at most"
        );
        let [orders, lost, readers, changes, gaps, wrong] =
            ["orders", "lost", "readers", "changes", "gaps", "wrong_books"]
                .map(|key| &json["visitors"][key]);
        println!("  REST: {orders} orders, {lost} lost");
        println!(
            "  WebSocket: {readers} clients, {changes} changes, {gaps} missing, {wrong} wrong books"
        );
        println!("failures");
        for fault in self.outages.keys() {
            let [times, p50, max] =
                ["times", "p50_ms", "max_ms"].map(|key| &json["leader_faults"][fault][key]);
            println!(
                "  leader, {fault}: {times} times, trading again after {p50} ms, {max} ms at most"
            );
        }
        println!("  a follower or a companion killed: {} times", self.kills);
        println!("most memory in MiB and open files, in each half of the life of a process");
        for (name, [first, second], _) in self.watch.lives() {
            let [one, other] = [first, second].map(|half| half.memory_kib / 1024);
            println!("  {name:10} {one:6} {other:6}   {:4} {:4}", first.files, second.files);
        }
        println!("files: {} MiB", json["disk_mib"]);
        if findings.is_empty() {
            println!("nothing was found");
        }
        for finding in findings {
            println!("FOUND: {finding}");
        }
    }
}

/// Counts the OUCH messages of one type that the brokers of `--brokers` have received.
fn count_messages(records: &Records, kind: char) -> usize {
    let heard = records.load.values().flat_map(|ouch| &ouch.heard);
    heard.filter(|heard| heard.message.is_some_and(|wire| wire.kind == kind)).count()
}

/// The answers to new orders over REST.
fn answers(records: &Records) -> impl Iterator<Item = &Answer> {
    let calls = records.rest.iter().filter(|call| matches!(call.step.action, Action::Enter { .. }));
    calls.flat_map(|call| &call.answers)
}

/// The refusals that neither a failover nor the end of a trading day explains.
fn refusals(records: &Records) -> impl Iterator<Item = String> {
    let refused = answers(records).filter(|answer| {
        !matches!(answer.status, 0..300 | 503 | 504)
            && !["CLOSED", "TIMESTAMP_OUT_OF_WINDOW"].contains(&answer.code.as_str())
    });
    refused.take(REFUSALS_MAX).map(|answer| format!("{} {}", answer.status, answer.code))
}

/// Counts the orders that REST has accepted and that a host does not list.
fn count_lost(records: &Records) -> usize {
    let lists = records.views.values().map(|views| views.orders.iter().map(|row| row.id).collect());
    let lists: Vec<BTreeSet<_>> = lists.collect();
    let accepted = answers(records).filter_map(|answer| answer.order.as_ref());
    accepted.filter(|row| lists.iter().any(|list| !list.contains(&row.id))).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sound() -> Report {
        Report { reads: Reads { answered: 1, ..Reads::default() }, ..Report::default() }
    }

    #[test]
    fn a_sound_run_has_no_findings_and_every_loss_is_one() {
        let found = |report: Report| report.findings(&Records::default()).join("; ");
        assert_eq!(found(sound()), "");
        let broken = "History: host 2 has another event 7";
        assert_eq!(found(Report { broken: vec![broken.to_owned()], ..sound() }), broken);
        let mut report = sound();
        report.reads.books.push(Book::default());
        report.reads.books[0].gaps = 3;
        assert_eq!(found(report), "3 changes of the book are missing over WebSocket");
    }

    #[test]
    fn files_may_grow_with_the_events_only() {
        const GIB: u64 = 1 << 30;
        let steady = vec![(0, GIB), (100, 2 * GIB), (300, 4 * GIB)];
        assert_eq!(
            Report { disk: steady, ..sound() }.findings(&Records::default()),
            Vec::<String>::new()
        );
        let leaking = vec![(0, GIB), (100, 2 * GIB), (150, 5 * GIB)];
        assert_eq!(Report { disk: leaking, ..sound() }.findings(&Records::default()).len(), 1);
    }
}
