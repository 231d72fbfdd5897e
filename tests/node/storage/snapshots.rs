//! Nodes that start from a snapshot: they continue like a node that applied every command again. If
//! the snapshot cannot be used, the node applies the commands.

use std::fs::{self, File};
use std::io::Read as _;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::mpsc::channel;
use std::thread;

use rialto::engine::FrameList;
use rialto::event_store::{Frame, Reader, SnapshotMark, Snapshots};
use rialto_harness::process::is_running;
use rialto_harness::{
    Broker, Node, SOON, Setup, Site, Small, eventually, prints, rialto, signal, wait_for,
};

use crate::replay::{Replay, new_engine, read_log, stop_and_replay};

/// Stores a snapshot of a stopped node, taken `before_end` frames before the end of its log.
pub(crate) fn take_snapshot(site: &Site, before_end: usize) -> PathBuf {
    let commands = read_log(&site.commands());
    let mut engine = new_engine(&commands);
    let taken = &commands.0[..commands.0.len() - before_end];
    for (header, payload) in taken {
        engine.apply(header, payload, &mut FrameList::default()).unwrap();
    }
    let (header, payload) = taken.last().unwrap();
    let segment_bytes = Reader::open(&site.commands()).unwrap().segment_bytes();
    let mark = SnapshotMark::behind(
        &Frame { header, payload },
        segment_bytes,
        (engine.chain(), engine.state_hash()),
    );
    let snapshots = Snapshots::new(&site.logs.join("snapshots"));
    snapshots.store(&mark, &engine.snapshot()).unwrap()
}

#[test]
fn a_node_started_from_a_snapshot_equals_one_that_applied_every_command() {
    let mut node = Node::start();
    let _alfa = Broker::with_a_bid(&node);
    node.stop_in_order();
    let older = take_snapshot(&node.site, 2);
    let newest = take_snapshot(&node.site, 0);
    assert_ne!(older, newest);

    node.start_again();
    node.site.await_log("begins with a snapshot");
    let mut beta = Broker::greeted(&node, "BETA01");
    beta.sells(30, "ACME", "24.00");
    beta.must_hear(&["accepted #1 S 30 ACME 24.00", "executed #1 30 24.00 R"]);
    node.crash_and_restart();
    let mut beta = Broker::login(&node, "BETA01");
    let said = ["system S", "accepted #1 S 30 ACME 24.00", "executed #1 30 24.00 R"];
    beta.must_hear(&said);
    let books = stop_and_replay(&mut node).books();

    // Each snapshot is damaged in another way.
    fs::write(&newest, b"RLSNAPS1").unwrap();
    let mut bytes = fs::read(&older).unwrap();
    *bytes.last_mut().unwrap() ^= 1;
    fs::write(&older, bytes).unwrap();
    node.start_again();
    for said in
        ["it ends within its header", "its content is damaged", "applying the whole command log"]
    {
        node.site.await_log(said);
    }
    Broker::login(&node, "BETA01").must_hear(&said);
    assert_eq!(node.stop_in_order().lines().count(), books.lines().count());
    Replay::equal_to_event_log(&node.site);
}

/// Number of resting orders that make a snapshot large.
const RESTING: u64 = 6_000;
/// Capacity of a pipe.
const PIPE_BYTES: u64 = 65_536;

/// Makes trades, each between an order of `alfa` and one of `beta`.
fn trade(alfa: &mut Broker, beta: &mut Broker, trades: u32) {
    for _ in 0..trades {
        alfa.buys(100, "ACME", "24.00");
        assert!(alfa.hears().starts_with("accepted"));
        beta.sells(100, "ACME", "24.00");
        assert!(beta.hears().starts_with("accepted"));
        assert!(beta.hears().starts_with("executed"));
        assert!(alfa.hears().starts_with("executed"));
    }
}

/// Trades until the node's log contains `what` this many times.
fn trade_until(node: &Node, what: &str, times: usize, (alfa, beta): (&mut Broker, &mut Broker)) {
    eventually(what, || {
        trade(alfa, beta, 5);
        node.site.log_text().matches(what).count() >= times
    });
}

/// The process id of the shadow engine that was started last.
fn shadow_pid(site: &Site) -> u32 {
    site.await_log("started the shadow engine");
    let log = site.log_text();
    let (_, rest) = log.rsplit_once("started the shadow engine pid=").expect("a shadow engine");
    rest.lines().next().unwrap().trim().parse().unwrap()
}

/// The snapshots of a node, the newest first.
pub(crate) fn snapshots_of(site: &Site) -> Vec<PathBuf> {
    Snapshots::new(&site.logs.join("snapshots")).newest_first().unwrap()
}

fn newest(site: &Site) -> Option<PathBuf> {
    snapshots_of(site).into_iter().next()
}

fn sequence_of(snapshot: &Path) -> u64 {
    snapshot.file_stem().unwrap().to_str().unwrap().parse().unwrap()
}

/// Waits for a snapshot of a later command than `after`. Returns its command.
fn await_snapshot(site: &Site, after: u64) -> u64 {
    wait_for("a snapshot", || newest(site).map(|path| sequence_of(&path)).filter(|at| *at > after))
}

#[test]
fn a_killed_node_starts_from_the_snapshot_of_its_shadow_engine() {
    let mut node = Node::start_with(&Setup { snapshot_every: 20, ..Setup::default() });
    let mut alfa = Broker::greeted(&node, "ALFA01");
    let mut beta = Broker::greeted(&node, "BETA01");
    let first = await_snapshot(&node.site, 0);
    trade(&mut alfa, &mut beta, 30);
    alfa.buys(700, "GLOBX", "110.00");
    assert!(alfa.hears().starts_with("accepted"));
    await_snapshot(&node.site, first);
    let shadow = shadow_pid(&node.site);
    node.kill9();
    eventually("the shadow engine ends with its node", || !is_running(shadow));

    node.start_again();
    node.site.await_log("begins with a snapshot");
    let mut alfa = Broker::greeted(&node, "ALFA02");
    let mut beta = Broker::greeted(&node, "BETA02");
    trade(&mut alfa, &mut beta, 5);
    node.site.await_log_times("started the shadow engine", 2);
    let shadow = shadow_pid(&node.site);
    let books = node.stop_in_order();
    assert!(!is_running(shadow));
    assert!(books.contains("GLOBX"), "{books}");
    assert_eq!(Replay::equal_to_event_log(&node.site).books(), books);

    // `rialto log replay` takes snapshots as well: from the beginning of the log, and from an
    // earlier snapshot.
    let own = node.site.disk.join("snapshots");
    for to in ["40", "1000000"] {
        let mut command = rialto();
        command.args(["log", "replay"]).arg(node.site.commands());
        command.arg("--snapshot").arg(&own).args(["--to", to]);
        let said = prints(&mut command);
        assert!(said.starts_with("snapshot of command ") && said.lines().count() == 1, "{said}");
    }
    let files = Snapshots::new(&own).newest_first().unwrap();
    assert_eq!(files.len(), 2);
    assert!(sequence_of(&files[1]) <= 40);
    let (mark, content) = Snapshots::load(&files[0]).unwrap();
    let replayed = crate::replay::replay(&read_log(&node.site.commands()));
    assert_eq!(content, replayed.engine.snapshot());
    assert_eq!(mark.state_hash, replayed.engine.state_hash());
}

#[test]
fn a_shadow_engine_killed_while_writing_leaves_no_invalid_snapshot_and_is_restarted() {
    let mut node = Node::start_with(&Setup { snapshot_every: 200, ..Setup::default() });
    let mut alfa = Broker::greeted(&node, "ALFA01");
    let mut beta = Broker::greeted(&node, "BETA01");
    // The snapshot must be larger than a pipe's capacity.
    for _ in 0..RESTING {
        alfa.buys(1, "GLOBX", "110.00");
    }
    for _ in 0..RESTING {
        assert!(alfa.hears().starts_with("accepted"));
    }
    let first = await_snapshot(&node.site, RESTING - 400);
    let bytes = fs::metadata(newest(&node.site).unwrap()).unwrap().len();
    assert!(bytes > 2 * PIPE_BYTES, "{bytes}");
    // The next snapshot file is a link to a pipe, so that the shadow engine blocks after the
    // beginning.
    let directory = node.site.logs.join("snapshots");
    let pipe = node.site.disk.join("pipe");
    assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    for sequence in first + 1..first + 4_000 {
        // The shadow engine may be writing one of these files already.
        let _ = symlink(&pipe, directory.join(format!("{sequence:020}.new")));
    }
    let (tell, told) = channel();
    thread::spawn(move || {
        let mut pipe = File::open(pipe).unwrap();
        let mut beginning = [0; 8];
        pipe.read_exact(&mut beginning).unwrap();
        tell.send((pipe, beginning)).unwrap();
    });
    trade(&mut alfa, &mut beta, 110);
    let (_pipe, beginning) = told.recv_timeout(SOON).unwrap();
    assert_eq!(&beginning, b"RLSNAPS1");
    let kept = newest(&node.site).unwrap();
    let shadow = shadow_pid(&node.site);
    signal(shadow, "KILL");
    eventually("the shadow engine is restarted", || shadow_pid(&node.site) != shadow);
    node.site.await_log("the shadow engine is started again");

    // The new shadow engine begins with the last complete snapshot, and takes the next one.
    await_snapshot(&node.site, sequence_of(&kept));
    node.stop_in_order();
    let names = fs::read_dir(&directory).unwrap().map(|entry| entry.unwrap().path());
    assert!(names.into_iter().all(|path| Snapshots::load(&path).is_ok()));
    Replay::equal_to_event_log(&node.site);
}

#[test]
fn a_stopped_shadow_engine_delays_no_order_and_continues_later() {
    let mut node = Node::start_with(&Setup { snapshot_every: 20, ..Setup::default() });
    let mut alfa = Broker::greeted(&node, "ALFA01");
    let mut beta = Broker::greeted(&node, "BETA01");
    await_snapshot(&node.site, 0);
    let shadow = shadow_pid(&node.site);
    signal(shadow, "STOP");
    trade(&mut alfa, &mut beta, 200);
    let last = newest(&node.site).map_or(0, |path| sequence_of(&path));
    signal(shadow, "CONT");
    // A snapshot that includes the trades made meanwhile.
    await_snapshot(&node.site, last.max(300));
    assert_eq!(shadow_pid(&node.site), shadow);
    stop_and_replay(&mut node);
}

#[test]
fn a_node_without_room_for_snapshots_trades_and_starts_from_its_log() {
    // There is room for the first snapshot, but not for one with many orders.
    let small = Some(Small::Snapshots { kib: 96 });
    let mut node = Node::start_with(&Setup { snapshot_every: 200, small, ..Setup::default() });
    let mut alfa = Broker::greeted(&node, "ALFA01");
    let mut beta = Broker::greeted(&node, "BETA01");
    trade_until(&node, "snapshot of command ", 1, (&mut alfa, &mut beta));
    for _ in 0..RESTING {
        alfa.buys(1, "GLOBX", "110.00");
    }
    for _ in 0..RESTING {
        assert!(alfa.hears().starts_with("accepted"));
    }
    // The node tries again.
    trade_until(&node, "No space left on device", 2, (&mut alfa, &mut beta));
    let books = node.stop_in_order();
    node.start_again();
    assert_eq!(node.stop_in_order(), books);
    assert_eq!(Replay::equal_to_event_log(&node.site).books(), books);
}
