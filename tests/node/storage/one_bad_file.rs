//! A node has crashed, and one of its files is missing, blank, older, foreign or damaged. The start
//! then has every confirmed order, or refuses and changes nothing, or takes a new session id.
//!
//! A start does not recognise these states, so they are not tried: all files put back together,
//! and a copy of the journal that was made after the last checkpoint.

use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use rialto::event_store::{Control, ControlFile, write_out};
use rialto::sys::log_memory::remove_hot_segments;
use rialto::types::{FrameHeader, Line, SessionId};
use rialto_harness::{Broker, Logs, Node, Rng, Setup, Site, eventually, must_say, wait_for};

use crate::replay::{Replay, read_log};
use crate::storage::recovery::{control_of, durable_now, holds_order};
use crate::storage::retention::Flood;
use crate::storage::snapshots::snapshots_of;

const SEGMENT_BYTES: usize = 1 << 20;
const PAGE_BYTES: usize = 4_096;
/// The files that a node and its companions write, below the disk of its site.
const DIRECTORIES: [&str; 2] = ["logs", "control"];

/// The contents of a node's files, by their paths below its disk.
#[derive(Clone, Default, PartialEq)]
pub(crate) struct Files(BTreeMap<PathBuf, Vec<u8>>);

impl Files {
    pub(crate) fn of(site: &Site) -> Self {
        let mut files = Self::default();
        for directory in DIRECTORIES {
            files.add(site, Path::new(directory));
        }
        files
    }

    fn add(&mut self, site: &Site, directory: &Path) {
        for entry in fs::read_dir(site.disk.join(directory)).unwrap() {
            let entry = entry.unwrap();
            let path = directory.join(entry.file_name());
            if entry.path().is_dir() {
                self.add(site, &path);
            } else if let Ok(bytes) = fs::read(entry.path()) {
                self.0.insert(path, bytes);
            }
        }
    }

    /// Replaces all files of a stopped node. The directories of the logs stay, because hot segments
    /// belong to those.
    pub(crate) fn lay_out(&self, site: &Site) {
        remove_hot_segments(&site.disk);
        for directory in DIRECTORIES {
            empty(&site.disk.join(directory), &[site.commands(), site.events()]);
        }
        for (path, bytes) in &self.0 {
            let path = site.disk.join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(&path, bytes).unwrap();
            fs::set_permissions(path, Permissions::from_mode(0o600)).unwrap();
        }
    }

    /// Puts one file back.
    pub(crate) fn put_back(&self, site: &Site, path: &str) {
        fs::write(site.disk.join(path), &self.0[Path::new(path)]).unwrap();
    }

    /// The files that only one of the two has, or that differ.
    pub(crate) fn differences<'a>(&'a self, other: &'a Self) -> Vec<&'a PathBuf> {
        let paths = self.0.keys().chain(other.0.keys());
        paths.filter(|path| self.0.get(*path) != other.0.get(*path)).collect()
    }

    /// Loses most pages of a log from the position `synced` on.
    fn lose_pages(&mut self, log: &str, synced: u64, random: &mut Rng) {
        for number in 0.. {
            let path = PathBuf::from(format!("logs/{log}/{number:08}.seg"));
            let Some(segment) = self.0.get_mut(&path) else { return };
            let first = usize::try_from(synced).unwrap().saturating_sub(number * SEGMENT_BYTES);
            // A segment is durable with its header before it is written.
            let mut at = first.max(size_of::<Line>());
            while at < SEGMENT_BYTES {
                let next_page = (at + 1).next_multiple_of(PAGE_BYTES);
                if random.index(4) > 0 {
                    segment[at..next_page].fill(0);
                }
                at = next_page;
            }
        }
    }
}

/// Removes all that `directory` contains, except the directories in `kept`, which it empties.
fn empty(directory: &Path, kept: &[PathBuf]) {
    for entry in fs::read_dir(directory).unwrap() {
        let entry = entry.unwrap();
        match entry.path() {
            path if kept.contains(&path) => empty(&path, &[]),
            path if entry.file_type().unwrap().is_dir() => fs::remove_dir_all(path).unwrap(),
            path => fs::remove_file(path).unwrap(),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum End {
    PowerCut,
    Kill,
    OrderlyStop,
}

#[derive(Clone, Copy, Debug)]
enum Harm {
    Missing,
    Blank,
    OfTheLastOrderlyStop,
    OfEarlierInTheRun,
    Foreign,
    FlippedBit,
    RuinedBlock,
    CutShort,
}

const HARMS: [Harm; 8] = [
    Harm::Missing,
    Harm::Blank,
    Harm::OfTheLastOrderlyStop,
    Harm::OfEarlierInTheRun,
    Harm::Foreign,
    Harm::FlippedBit,
    Harm::RuinedBlock,
    Harm::CutShort,
];

/// A lone node after two runs, and its files at three moments.
struct History {
    node: Node,
    session: SessionId,
    /// The frames with confirmed orders.
    orders: Vec<(FrameHeader, Vec<Line>)>,
    at_orderly_stop: Files,
    earlier_in_the_run: Files,
    at_the_end: Files,
}

/// Waits until a checkpoint covers all that the node has confirmed.
pub(crate) fn await_checkpoint(node: &Node) {
    let last = read_log(&node.site.commands()).0.last().unwrap().0.start;
    eventually("a checkpoint covers the orders", || durable_now(node) > last);
}

/// The files of a running node at one moment.
pub(crate) fn copy_while_running(node: &Node) -> Files {
    node.suspend();
    let files = Files::of(&node.site);
    node.signal("CONT");
    files
}

fn fill_segment(node: &Node, flood: &mut Flood, number: u64) {
    let end = || read_log(&node.site.commands()).0.last().unwrap().0.start.0;
    while end() < (number + 1) * SEGMENT_BYTES as u64 {
        flood.burst();
    }
}

impl History {
    /// Each run fills a segment, so the journal has only the newer segments.
    fn new(end: End, random: &mut Rng) -> Self {
        let setup = Setup {
            logs: Logs::OnDisk,
            segment_mib: 1,
            snapshot_every: 7_000,
            older_ports: false,
            ..Setup::default()
        };
        let mut node = Node::start_with(&setup);
        node.site.founds = false;
        let session = Broker::with_a_bid(&node).client.session();
        fill_segment(&node, &mut Flood::login(&node, 0), 0);
        eventually("there is a snapshot", || !snapshots_of(&node.site).is_empty());
        node.stop_in_order();
        let at_orderly_stop = Files::of(&node.site);

        node.start_again();
        let mut flood = Flood::login(&node, 100_000);
        flood.burst();
        await_checkpoint(&node);
        let earlier_in_the_run = copy_while_running(&node);
        fill_segment(&node, &mut flood, 1);
        await_checkpoint(&node);
        let checkpoint = wait_for("the control file is read", || {
            Control::read(&node.site.disk.join("control/control")).ok()
        });
        let events_synced = read_log(&node.site.events()).0.last().unwrap().0.start;
        let mut alfa = Broker::login_at(&node, "ALFA01", 0).unwrap();
        alfa.next_ref = 2;
        for _ in 0..40 {
            alfa.bids(1, "ACME", "23.00");
        }
        let mut orders = read_log(&node.site.commands()).0;
        orders.retain(holds_order);

        if end == End::OrderlyStop {
            node.stop_in_order();
        } else {
            node.kill9();
        }
        if end == End::PowerCut {
            // The power fails before the next checkpoint, when the disk may have any later page.
            for log in [node.site.commands(), node.site.events()] {
                write_out(&log, 0).unwrap();
            }
            let mut control = ControlFile::open(&node.site.disk.join("control/control")).unwrap();
            control.store(Control { boot_id: [7; 16], ..checkpoint }).unwrap();
        }
        let mut at_the_end = Files::of(&node.site);
        if end == End::PowerCut {
            at_the_end.lose_pages("commands", checkpoint.durable.0, random);
            at_the_end.lose_pages("events", events_synced.0, random);
        }
        let mut history =
            Self { node, session, orders, at_orderly_stop, earlier_in_the_run, at_the_end };
        if end == End::PowerCut {
            history.all_moments().into_iter().for_each(make_of_an_earlier_boot);
        }
        history
    }

    fn all_moments(&mut self) -> [&mut Files; 3] {
        [&mut self.at_orderly_stop, &mut self.earlier_in_the_run, &mut self.at_the_end]
    }

    /// The files at the end with this harm done to one; `None` if it changes nothing.
    fn harmed(&self, path: &Path, harm: Harm, other: &Self, random: &mut Rng) -> Option<Files> {
        let mut files = self.at_the_end.clone();
        let bytes = files.0.get_mut(path).unwrap();
        let used = bytes.iter().rposition(|byte| *byte != 0)? + 1;
        // The end of a file matters most.
        let at = if random.index(2) == 0 { random.index(used) } else { used - 1 };
        match harm {
            Harm::Missing => drop(files.0.remove(path)),
            Harm::Blank => bytes.fill(0),
            Harm::OfTheLastOrderlyStop => bytes.clone_from(self.at_orderly_stop.0.get(path)?),
            Harm::OfEarlierInTheRun => bytes.clone_from(self.earlier_in_the_run.0.get(path)?),
            Harm::Foreign => bytes.clone_from(other.at_the_end.0.get(path)?),
            Harm::FlippedBit => bytes[at] ^= 1 << random.index(8),
            Harm::RuinedBlock => bytes.chunks_mut(PAGE_BYTES).nth(at / PAGE_BYTES)?.fill(0xA5),
            Harm::CutShort => bytes.truncate(at),
        }
        (files != self.at_the_end).then_some(files)
    }

    /// Starts the node on its present files, and stops it. Returns the error if it refuses.
    fn run(&mut self, arguments: &[&str]) -> Result<Outcome, String> {
        let logged = self.node.site.log_text().len();
        if !self.node.tries_to_start(arguments) {
            return Err(self.node.site.log_text().split_off(logged));
        }
        self.node.stop_in_order();
        Replay::equal_to_event_log(&self.node.site);
        if control_of(&self.node).session > self.session {
            return Ok(Outcome::NewSession);
        }
        let mut orders = read_log(&self.node.site.commands()).0;
        orders.retain(holds_order);
        assert!(orders == self.orders, "the session goes on without confirmed orders");
        Ok(Outcome::Whole)
    }
}

/// Gives the `positions` files the boot id of another boot.
fn make_of_an_earlier_boot(files: &mut Files) {
    for log in ["commands", "events"] {
        files.0.get_mut(&Path::new("logs").join(log).join("positions")).unwrap()[16..32].fill(7);
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    Whole,
    NewSession,
}

/// Tries `count` pairs of a file and a harm, of which most concern the files with the only truth.
fn try_bad_files(end: End, count: usize) {
    let mut random = Rng::new(rialto_harness::seed() + end as u64);
    let mut history = History::new(end, &mut random);
    let other = History::new(end, &mut random);
    history.at_the_end.lay_out(&history.node.site);
    assert_eq!(history.run(&[]), Ok(Outcome::Whole), "without any harm");

    let paths = history.at_the_end.0.keys().cloned();
    let mut cases: Vec<_> = paths.flat_map(|path| HARMS.map(|harm| (path.clone(), harm))).collect();
    cases.sort_by_cached_key(|(path, _)| {
        let is_truth = path.starts_with("logs/commands") || path.ends_with("control");
        random.index(if is_truth { 100 } else { 600 })
    });
    let mut refusals = 0;
    let mut tried = 0;
    for (path, harm) in cases {
        let Some(files) = history.harmed(&path, harm, &other, &mut random) else { continue };
        if tried == count {
            break;
        }
        tried += 1;
        files.lay_out(&history.node.site);
        print!("{end:?}, {}, {harm:?}: ", path.display());
        let outcome = history.run(&[]);
        println!("{:?}", outcome.as_ref().map_err(|said| said.lines().last()));
        let Err(said) = outcome else { continue };

        refusals += 1;
        assert!(!said.contains("panicked"), "{said}");
        let left = Files::of(&history.node.site);
        if left != files {
            // A start finds damage in the segments only after it has written the hot ones out.
            must_say(&said, &["rialto log repair"]);
            let site = &history.node.site;
            files.lay_out(site);
            for log in [site.commands(), site.events()] {
                write_out(&log, 0).unwrap();
            }
            let written_out = Files::of(site);
            assert_eq!(left.differences(&written_out), [] as [&PathBuf; 0], "a refusal's changes");
        }
        if said.contains("--new-incarnation") && !said.contains("--market") {
            must_say(&said, &["lose", "new session"]);
            assert_eq!(history.run(&["--new-incarnation"]), Ok(Outcome::NewSession));
        }
    }
    assert!((1..tried).contains(&refusals), "{refusals} of {tried} starts were refused");
}

#[test]
fn after_a_power_cut_one_bad_file_never_gives_a_session_two_histories() {
    try_bad_files(End::PowerCut, 20);
}

#[test]
fn after_a_kill_one_bad_file_never_gives_a_session_two_histories() {
    try_bad_files(End::Kill, 12);
}

mod long {
    use super::*;

    #[test]
    fn every_file_suffers_every_harm_after_a_power_cut() {
        try_bad_files(End::PowerCut, usize::MAX);
    }

    #[test]
    fn every_file_suffers_every_harm_after_a_kill() {
        try_bad_files(End::Kill, usize::MAX);
    }

    #[test]
    fn every_file_suffers_every_harm_after_an_orderly_stop() {
        try_bad_files(End::OrderlyStop, usize::MAX);
    }
}
