//! A venue with a real disk: unfinished event logs, unsynced writes and blocked output.

use std::collections::BTreeSet;
use std::fs;
use std::io::Write as _;
use std::net::TcpStream;
use std::os::fd::OwnedFd;
use std::os::unix::fs::FileExt as _;
use std::os::unix::net::UnixStream;
use std::path::Path;

use rialto_config::venue::{Endpoint, Program};
use rialto_event_store::{
    Control, ControlFile, LogKind, Options, Reader, Snapshots, Writer, may_continue,
};
use rialto_harness::{Broker, Outcome as _, Venue, VenuePlan, eventually, installed, rialto};
use rialto_protocol::types::{Cause, FrameHeader, FrameKind, Line, Position};
use rialto_runtime::sys::log_memory::segment_path;

const SEGMENT: u64 = 1 << 20;

fn plan(programs: &[Program]) -> VenuePlan {
    let settings = "logs = { command_segment_mib = 1, event_segment_mib = 1 }
        order_entry.messages_per_second_max = 1_000_000";
    VenuePlan::new(1).only(programs).settings(settings)
}

fn frames(log: &Path) -> Vec<(FrameHeader, Vec<Line>)> {
    let mut reader = Reader::open(log).unwrap();
    let next = || reader.next_frame().unwrap().map(|frame| (*frame.header, frame.payload.to_vec()));
    std::iter::from_fn(next).collect()
}

/// Blanks a log from `at` on, and forgets how far it was committed, as a power cut does.
fn lose_from(at: Position, log: &Path) {
    rialto_event_store::write_out(log, 0).unwrap();
    fs::remove_file(log.join("positions")).unwrap();
    let file = fs::File::options().write(true).open(segment_path(log, at.0 / SEGMENT)).unwrap();
    let blank = vec![0; usize::try_from(SEGMENT - at.0 % SEGMENT).unwrap()];
    file.write_all_at(&blank, at.0 % SEGMENT).unwrap();
    let later = (at.0 / SEGMENT + 1..).map(|number| segment_path(log, number));
    later.take_while(|path| path.exists()).for_each(|path| fs::remove_file(path).unwrap());
}

fn sell_singly(broker: &mut Broker, count: u32, symbol: &str) {
    for _ in 0..count {
        broker.sells(1, symbol, "25.00");
    }
    for _ in 0..count {
        broker.hears();
    }
}

fn trades(venue: &Venue) -> usize {
    venue.run(1, &["trades", "ACME", "--csv"]).must_succeed().matches("25.00").count()
}

#[test]
fn half_a_sweep_is_shown_to_nobody_and_is_finished_or_cut_off() {
    let mut venue = Venue::start(&plan(&[]));
    let [mut alfa, mut beta] = ["ALFA01", "BETA01"].map(|port| venue.broker(port));
    sell_singly(&mut beta, 400, "ACME");
    alfa.bids(400, "ACME", "25.00");
    venue.stop(1);
    let logs = venue.config(1).logs().clone();
    let events = frames(&logs.events());
    let (half, _) = events.iter().rfind(|(header, _)| may_continue(header)).unwrap();
    let crash = || lose_from(half.start.plus(half.frame_bytes()), &logs.events());

    crash();
    venue.open(1, &[]).unwrap();
    venue.stop(1);
    assert!(frames(&logs.events()).starts_with(&events));
    assert_eq!(trades(&venue), 400);

    // The broker's next command in that frame is of no known kind, which stands for a defect.
    let commands = frames(&logs.commands());
    let (sweep, mut payload) = commands.into_iter().find(|it| it.0.index == half.index).unwrap();
    let mut fatal = payload[0];
    fatal.0[..2].copy_from_slice(&[u8::MAX, 1]);
    payload.push(fatal);
    lose_from(sweep.start, &logs.commands());
    let mut log =
        Writer::open(&logs.commands(), Options::new(LogKind::Commands, SEGMENT)).unwrap().0;
    let cause = Cause { index: sweep.index, term: sweep.term, time: sweep.time };
    log.seal(FrameKind::Normal, cause, sweep.count + 1, &payload).unwrap();
    drop(log);
    let mut control =
        ControlFile::open(&venue.config(1).control().directory.join("control")).unwrap();
    control.store(Control { durable: sweep.start, ..*control.state().unwrap() }).unwrap();
    drop(control);
    crash();
    for _ in 0..2 {
        venue.run(1, &["run"]).must_fail_with("from port ALFA01 of firm ALFA");
        assert_eq!(trades(&venue), 0);
    }
    // After a reboot.
    fs::remove_file(logs.events().join("positions")).unwrap();
    let first = sweep.first_sequence.to_string();
    venue.run(1, &["restore", "--from-log", "--before", &first]).must_succeed();
    venue.open(1, &[]).unwrap();
}

#[test]
fn events_that_end_before_both_snapshots_come_back_by_way_of_the_archive() {
    let mut venue = Venue::start(&plan(&[Program::Days]).settings(
        "snapshots.every_commands = 1000
         retention = { keep = 'needed', disk_percent = 0, reporter = false }",
    ));
    let config = venue.config(1);
    let (logs, snapshots) = (config.logs(), Snapshots::new(&config.snapshots().directory));
    for _day in 0..2 {
        let mut beta = venue.broker("BETA01");
        (0..5).for_each(|_| sell_singly(&mut beta, 1_000, "NOSUCH"));
        venue.next_day();
    }
    let [mut alfa, mut beta] = ["ALFA01", "BETA01"].map(|port| venue.broker(port));
    eventually("the first commands are retired", || {
        sell_singly(&mut beta, 200, "NOSUCH");
        !segment_path(&logs.commands(), 0).exists()
    });
    let lost = Reader::open(&logs.events()).unwrap().committed();
    alfa.bids(10, "ACME", "25.00");
    beta.offers(10, "ACME", "25.00");
    eventually("both snapshots are later", || {
        sell_singly(&mut beta, 200, "NOSUCH");
        let all = snapshots.newest_first().unwrap();
        all.iter().all(|path| Snapshots::mark(path).is_ok_and(|mark| mark.events.end > lost))
    });
    let rebuild = |venue: &Venue| venue.run(1, &["restore", "--snapshot"]);
    rebuild(&venue).must_fail_with("another node");
    venue.stop(1);
    let newest = frames(&logs.events()).pop().unwrap();
    lose_from(lost, &logs.events());
    venue.run(1, &["run"]).must_fail_with("run `rialto restore --snapshot`");

    let (archive, away) = (config.archive().unwrap(), venue.folder.join("away"));
    fs::rename(archive, &away).unwrap();
    rebuild(&venue).must_fail_with("command 1: put all days back");
    fs::rename(away, archive).unwrap();
    rebuild(&venue).must_succeed();
    venue.open(1, &[]).unwrap();
    assert_eq!(venue.broker("ALFA01").client.session(), alfa.client.session());
    assert_eq!(trades(&venue), 1);
    venue.stop(1);
    assert!(frames(&logs.events()).contains(&newest));
}

#[test]
fn snapshots_and_servers_go_on_while_nobody_reads_the_output() {
    let venue = Venue::prepare(&plan(&[Program::Api]).settings("snapshots.every_commands = 20"));
    let (_unread, mut full) = UnixStream::pair().unwrap();
    full.set_nonblocking(true).unwrap();
    while full.write(b"\n").is_ok() {}
    full.set_nonblocking(false).unwrap();
    let full = OwnedFd::from(full);
    let mut node = venue.command(1, &["run", "--child-of", &std::process::id().to_string()]);
    let mut node = node.stdout(full.try_clone().unwrap()).stderr(full).spawn().unwrap();
    let snapshots = Snapshots::new(&venue.config(1).snapshots().directory);
    let (mut beta, mut taken) = (venue.broker("BETA01"), BTreeSet::new());
    eventually("three snapshots are taken", || {
        sell_singly(&mut beta, 5, "NOSUCH");
        taken.extend(snapshots.newest_first().unwrap());
        taken.len() >= 3
    });
    let caller = venue.caller(&["--account=1001", "--scope=read"]).unwrap();
    eventually("the API listens", || TcpStream::connect(caller.address).is_ok());
    eventually("the API answers", || caller.get("/v1/account").status == 200);
    node.kill().unwrap();
    node.wait().unwrap();
}

#[test]
fn the_desk_syncs_its_audit_because_pruning_removes_the_source() {
    let venue = Venue::prepare(&plan(&[Program::Desk]));
    let (mut strace, trace) = (installed("strace", "strace"), venue.path("trace"));
    strace.args(["-Dfy", "--seccomp-bpf", "-e", "trace=fsync,fdatasync", "-o", &trace]);
    strace.arg(rialto().get_program()).args(["run", "--config"]).arg(venue.config_file(1));
    let _node = venue.start_beside("node", &mut strace);
    eventually("the desk listens", || TcpStream::connect(venue.address(1, Endpoint::Desk)).is_ok());
    let syncs = || fs::read_to_string(&trace).unwrap().matches("desk.db-wal").count();
    // It stores its position every few seconds.
    let at_start = syncs();
    eventually("a commit is synced", || syncs() > at_start);
}
