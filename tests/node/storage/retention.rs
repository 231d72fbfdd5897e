//! Old segments are removed while a node trades. A restart continues from a snapshot, sessions can
//! still read their whole day, and errors name the data that is missing.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::Duration;

use rialto::engine::FrameList;
use rialto::event_store::{LogWalk, Reader, Snapshots, WalkStart};
use rialto::node::{REPORTED_FILE, reported_text};
use rialto::types::event::Event;
use rialto::types::{FrameSink as _, Side};
use rialto_harness::{
    Broker, Node, Setup, Site, eventually, fails, must_say, order, rialto, succeeds,
};

use crate::replay::{Replay, read_log, replay};
use crate::sessions::raw::{Raw, enter_packet};
use crate::storage::recovery::{control_of, holds_order, lose_from, lose_power};
use crate::storage::snapshots::snapshots_of;
use crate::trading::operator::{Operator, today};

/// Number of orders in a burst. About five bursts fill a segment of the command log.
const BURST: u32 = 2_000;
/// Maximum number of bursts until a segment must have been removed.
const BURSTS_MAX: u32 = 100;

pub(crate) fn setup() -> Setup {
    Setup {
        segment_mib: 1,
        snapshot_every: 1_500,
        retention: "keep = \"needed\"",
        ..Setup::default()
    }
}

/// Collects every command of a node, over all its runs, before the segments are removed.
struct Witness {
    commands: FrameList,
    next: u64,
}

impl Witness {
    fn new() -> Self {
        Self { commands: FrameList::default(), next: 1 }
    }

    fn reads_on(&mut self, site: &Site) {
        let mut reader = Reader::open(&site.commands()).unwrap();
        reader.seek_to_sequence(self.next).unwrap();
        while let Some(frame) = reader.next_frame().unwrap() {
            let Ok(()) = self.commands.frame(frame.header, frame.payload);
            self.next = frame.header.first_sequence + u64::from(frame.header.count);
        }
    }

    /// Forgets the frame at `place` and all later ones.
    fn forget_from(&mut self, place: usize) {
        self.next = self.commands.0[place].0.first_sequence;
        self.commands.0.truncate(place);
    }

    /// Checks that a stopped node has the same state as an engine that applied all commands without
    /// interruption, and that its event log equals the end of that engine's events.
    fn agrees_with(&mut self, site: &Site) -> Replay {
        self.reads_on(site);
        let undisturbed = replay(&self.commands);
        let kept = read_log(&site.events());
        let skipped = undisturbed.events.0.len() - kept.0.len();
        assert!(undisturbed.events.0[skipped..] == kept.0, "the event log differs");
        let own = site.disk.join("own-snapshots");
        let _ = fs::remove_dir_all(&own);
        fs::create_dir(&own).unwrap();
        for path in snapshots_of(site) {
            fs::copy(&path, own.join(path.file_name().unwrap())).unwrap();
        }
        succeeds(rialto().args(["log", "replay"]).arg(site.commands()).arg("--snapshot").arg(&own));
        let newest = &Snapshots::new(&own).newest_first().unwrap()[0];
        let (mark, content) = Snapshots::load(newest).unwrap();
        assert_eq!(mark.state_hash, undisturbed.engine.state_hash());
        assert!(content == undisturbed.engine.snapshot(), "the state differs");
        undisturbed
    }
}

/// A broker whose orders are all rejected, so that they only fill the logs.
pub(crate) struct Flood {
    raw: Raw,
    pub(crate) number: u32,
}

impl Flood {
    pub(crate) fn login(node: &Node, number: u32) -> Self {
        Self { raw: Raw::login(node, "BETA02", 0), number }
    }

    pub(crate) fn burst(&mut self) {
        for _ in 0..BURST {
            self.number += 1;
            self.raw.sends(&enter_packet(self.number, order(Side::Buy, 1, "NOSUCH", "1.00")));
        }
        for _ in 0..BURST {
            assert!(self.raw.hears().unwrap().starts_with("rejected"));
        }
    }

    /// Sends bursts until `is_gone`.
    fn until(&mut self, node: &Node, witness: &mut Witness, is_gone: impl Fn(&Site) -> bool) {
        for _ in 0..BURSTS_MAX {
            self.burst();
            witness.reads_on(&node.site);
            if is_gone(&node.site) {
                return;
            }
            thread::sleep(Duration::from_millis(100));
        }
        panic!("no segment was released: {}", node.site.log_text());
    }
}

pub(crate) fn first_is_gone(log: &Path) -> bool {
    !log.join("00000000.seg").exists()
}

/// Also works from one file system to another.
fn move_directory(from: &Path, to: &Path) {
    assert!(Command::new("mv").arg(from).arg(to).status().unwrap().success());
}

fn days_in(log: &Path) -> usize {
    let events = read_log(log);
    let starts = events
        .records()
        .filter(|(_, record)| matches!(Event::parse(record), Ok(Event::DayStarted(_))));
    starts.count()
}

#[test]
fn a_node_removes_segments_that_are_not_needed_and_continues_from_a_snapshot() {
    let mut node = Node::start_with(&setup());
    let mut witness = Witness::new();
    witness.reads_on(&node.site);
    let _alfa = Broker::with_a_bid(&node);
    let mut flood = Flood::login(&node, 0);
    flood.until(&node, &mut witness, |site| first_is_gone(&site.commands()));
    // Before the kill, which may come between a new snapshot and the removal of the oldest.
    eventually("two snapshots", || snapshots_of(&node.site).len() == 2);
    // The events stay, because sessions can replay the day from its beginning.
    assert!(!first_is_gone(&node.site.events()));
    node.crash_and_restart();
    node.site.await_log("begins with a snapshot");
    Broker::login(&node, "ALFA01").must_hear(&["system S", "accepted #1 B 100 ACME 24.00"]);
    let books = node.stop_in_order();
    assert_eq!(witness.agrees_with(&node.site).books(), books);
    let said = fails(rialto().args(["log", "replay"]).arg(node.site.commands()));
    must_say(&said, &["were retired", "--snapshot"]);

    // With a damaged snapshot the node starts from the previous one; with two damaged snapshots it
    // does not start.
    let newest = snapshots_of(&node.site).remove(0);
    let whole = fs::read(&newest).unwrap();
    fs::write(&newest, &whole[..whole.len() / 2]).unwrap();
    node.start_again();
    node.site.await_log("its length is wrong");
    Broker::login(&node, "ALFA01").must_hear(&["system S", "accepted #1 B 100 ACME 24.00"]);
    assert_eq!(node.stop_in_order(), books);
    witness.agrees_with(&node.site);
    let left = snapshots_of(&node.site);
    let wholes: Vec<_> = left.into_iter().map(|path| (fs::read(&path).unwrap(), path)).collect();
    for (bytes, path) in &wholes {
        let mut bytes = bytes.clone();
        *bytes.last_mut().unwrap() ^= 1;
        fs::write(path, bytes).unwrap();
    }
    let said = node.fails_to_start();
    let newest = wholes[0].1.display().to_string();
    must_say(
        &said,
        &["were retired", "none in", "its content is damaged", &newest, "restore a snapshot"],
    );
    for (bytes, path) in &wholes {
        fs::write(path, bytes).unwrap();
    }

    // Missing events cannot be derived again either.
    let aside = node.site.disk.join("events");
    move_directory(&node.site.events(), &aside);
    let said = node.fails_to_start();
    assert!(said.contains("the event log ends at") || said.contains("cannot be used"), "{said}");
    fs::remove_dir_all(node.site.events()).unwrap();
    move_directory(&aside, &node.site.events());
    node.start_again();
    assert_eq!(node.stop_in_order(), books);
}

#[test]
fn the_events_of_a_day_are_removed_after_the_next_day_has_begun() {
    let mut node = Node::start_with(&setup());
    let mut witness = Witness::new();
    let mut flood = Flood::login(&node, 0);
    flood.until(&node, &mut witness, |site| first_is_gone(&site.commands()));
    let mut operator = Operator::login(&node);
    operator.ends_the_day();
    operator.must_hear(&["1: day ended"]);
    operator.starts_the_day(2);
    operator.must_hear(&["end of session", "closed"]);
    let mut alfa = Broker::login(&node, "ALFA01");
    assert_eq!(alfa.client.session(), today().session(2));
    alfa.sells(30, "ACME", "26.00");
    alfa.must_hear(&["system S", "accepted #1 S 30 ACME 26.00"]);
    let mut flood = Flood::login(&node, 0);
    flood.until(&node, &mut witness, |site| first_is_gone(&site.events()));
    node.crash_and_restart();
    // Events of the previous day in the first segment are ignored.
    let mut alfa = Broker::login(&node, "ALFA01");
    assert_eq!(alfa.client.session(), today().session(2));
    alfa.must_hear(&["system S", "accepted #1 S 30 ACME 26.00"]);
    let mut flood = Raw::login(&node, "BETA02", 1);
    flood.must_hear(&["system S"]);
    for _ in 0..BURST {
        assert!(flood.hears().unwrap().starts_with("rejected"));
    }
    node.stop_in_order();
    assert_eq!(days_in(&node.site.events()), 1);
    witness.agrees_with(&node.site);

    // The candles of the day that is left do not pass for those of both.
    let candles_from = |time: &str| {
        let mut command = rialto();
        command.args(["candles", "ACME", "--resolution", "1d", "--from", time, "--logs"]);
        command.arg(&node.site.logs);
        command
    };
    let said = fails(&mut candles_from("2020-01-01"));
    must_say(&said, &["no longer has the days before", "report candles"]);
    let advised = said.split('\'').nth(1).unwrap();
    succeeds(&mut candles_from(advised));
}

#[test]
fn a_node_killed_at_any_time_continues_as_if_it_had_not_been_interrupted() {
    let mut node = Node::start_with(&setup());
    let mut witness = Witness::new();
    let mut number = 0;
    for round in 0..12 {
        let mut flood = Flood::login(&node, number);
        for _ in 0..2 {
            flood.burst();
            witness.reads_on(&node.site);
        }
        number = flood.number;
        // The node is killed at different moments while it takes snapshots and removes segments.
        thread::sleep(Duration::from_millis(60 * round));
        flood.burst();
        number += BURST;
        node.kill9();
        witness.reads_on(&node.site);
        node.start_again();
    }
    let mut flood = Flood::login(&node, number);
    flood.until(&node, &mut witness, |site| first_is_gone(&site.commands()));
    node.stop_in_order();
    witness.agrees_with(&node.site);
}

#[test]
fn after_a_power_loss_a_log_without_its_first_segments_keeps_all_durable_data() {
    let mut node = Node::start_with(&setup());
    let mut witness = Witness::new();
    let mut alfa = Broker::with_a_bid(&node);
    let mut flood = Flood::login(&node, 0);
    flood.until(&node, &mut witness, |site| first_is_gone(&site.commands()));
    alfa.bids(1, "ACME", "23.00");
    node.kill9();
    witness.reads_on(&node.site);
    let before = control_of(&node).session;
    lose_power(&node);
    // The last order and everything after it were not on the disk yet.
    let lost = witness.commands.0.iter().rposition(holds_order).unwrap();
    let first_lost = witness.commands.0[lost].0;
    lose_from(first_lost.start, &node.site.commands());
    witness.forget_from(lost);

    node.start_again();
    node.site.await_log("begins with a snapshot");
    let mut alfa = Broker::greeted(&node, "ALFA01");
    alfa.buys(1, "ACME", "22.00");
    let said = alfa.hears();
    assert!(said.starts_with("accepted") && said.ends_with("B 1 ACME 22.00"), "{said}");
    let books = node.stop_in_order();
    assert!(control_of(&node).session > before, "the day goes on under another session");
    assert_eq!(witness.agrees_with(&node.site).books(), books);
}

/// Tells the node that the reporter has read both logs.
fn report_all(node: &Node) {
    let [events, commands] = [node.site.events(), node.site.commands()].map(|log| {
        let reader = Reader::open(&log).unwrap();
        let mut walk = LogWalk::new(&log, &reader, WalkStart::BEGINNING).unwrap();
        let mut last = 0;
        while let Some(frame) = walk.next_frame().unwrap() {
            last = frame.header.first_sequence + u64::from(frame.header.count) - 1;
        }
        WalkStart { frame: walk.last().frame, after: last, hash: Some(walk.last().hash) }
    });
    fs::write(node.site.logs.join(REPORTED_FILE), reported_text(events, commands)).unwrap();
}

#[test]
fn days_that_are_not_archived_are_kept() {
    // The reporter's counter shows each time that the node checks its logs.
    let site = Site::new(&Setup { retention: "keep = \"needed\"\nreporter = true", ..setup() });
    let archive = site.disk.join("archive");
    site.configure(&format!("retention.archive = '{}'", archive.display()));
    let node = Node::start_at(site);
    let mut flood = Flood::login(&node, 0);
    for _ in 0..8 {
        flood.burst();
    }
    eventually("two snapshots", || snapshots_of(&node.site).len() == 2);
    report_all(&node);
    for _ in 0..4 {
        let behind = node.stat("reporter.behind_bytes");
        flood.burst();
        eventually("a look at the logs", || node.stat("reporter.behind_bytes") != behind);
    }
    assert!(!node.site.log_text().contains("released the segments"));
    assert!(!first_is_gone(&node.site.commands()) && !first_is_gone(&node.site.events()));
    // A directory that only looks like an archive does not count.
    fs::create_dir_all(archive.join("2611230001")).unwrap();
    fs::write(archive.join("2611230001/manifest.json"), "{}").unwrap();
    node.site.await_log("rialto archive verify");
    assert!(!first_is_gone(&node.site.commands()));
}

#[test]
fn segments_are_kept_until_the_reporter_has_read_them() {
    let retention = "keep = \"needed\"\nreporter = true";
    let node = Node::start_with(&Setup { retention, ..setup() });
    let mut flood = Flood::login(&node, 0);
    for _ in 0..8 {
        flood.burst();
    }
    eventually("two snapshots", || snapshots_of(&node.site).len() == 2);
    // At its next check of the logs the node counts this burst's events, and removes nothing.
    let behind = || node.stat("reporter.behind_bytes");
    let before = Reader::open(&node.site.events()).unwrap().committed();
    flood.burst();
    eventually("a look at the logs", || behind() > before.0);
    flood.burst();
    assert!(!first_is_gone(&node.site.commands()));

    let mut witness = Witness::new();
    witness.reads_on(&node.site);
    report_all(&node);
    eventually("the node has read the file", || behind() < before.0);
    flood.until(&node, &mut witness, |site| first_is_gone(&site.commands()));
}
