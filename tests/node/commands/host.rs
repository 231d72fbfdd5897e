//! The checks of the host at the node's start, and the memory that it locks there. A script stands
//! for the program `rialto-hw`, because its results must not depend on the machine of the tests.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use rialto::counters::CounterReader;
use rialto_harness::process::{mappings, thread_named};
use rialto_harness::{Logs, Node, Setup, Site, eventually, fails, must_say, succeeds};

use crate::traffic::Traffic;

const FAILS: &str = r#"{"checks":[
    {"id":"clocksource","status":"fail","current":"hpet","wanted":"tsc"},
    {"id":"swap","status":"warn","current":"swappiness 60","wanted":"1"},
    {"id":"numa","status":"skip","reason":"no cores","current":null,"wanted":"same"}]}"#;
const WARNS: &str = r#"{"checks":[{"id":"swap","status":"warn","current":"60","wanted":"1"}]}"#;

/// The files of a node with `host_checks = wish`, and of a `rialto-hw` that runs `script`.
fn install(wish: &str, script: Option<&str>) -> Site {
    let mut site = Site::new(&Setup::default());
    site.configure(&format!("node.host_checks = '{wish}'"));
    let directory = site.disk.join("bin");
    fs::create_dir(&directory).unwrap();
    fs::hard_link(env!("CARGO_BIN_EXE_rialto"), directory.join("rialto")).unwrap();
    site.program = Some(directory.join("rialto"));
    if let Some(script) = script {
        let program = directory.join("rialto-hw");
        fs::write(&program, format!("#!/bin/sh\n{script}\n")).unwrap();
        fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).unwrap();
    }
    site
}

/// The counters of the host's checks: failed, warned, passed, skipped.
fn totals(node: &Node) -> Vec<u64> {
    let reader = CounterReader::open(&node.site.logs).unwrap();
    let host = reader.counters().filter(|(name, _)| name.starts_with("host."));
    host.map(|(_, value)| value).collect()
}

/// Waits until the results are logged and all totals, written one by one, are as `expected`.
#[track_caller]
fn await_totals(node: &Node, expected: [u64; 4]) {
    eventually(&format!("the totals are {expected:?}"), || totals(node) == expected);
    node.site.await_log("host checked");
}

#[test]
fn a_node_warns_of_failed_checks_and_counts_them() {
    let script = format!("echo \"$*\" >&2; echo '{FAILS}'; exit 2");
    let node = Node::start_at(install("warn", Some(&script)));
    await_totals(&node, [1, 1, 0, 1]);
    let log = node.site.log_text();
    assert!(log.contains(&format!("--as-configured --config {}", node.site.config().display())));
    assert!(log.contains("check=\"clocksource\" found=\"hpet\" wanted=\"tsc\""));
    assert!(!log.contains("check=\"swap\""));
}

#[test]
fn a_node_starts_without_the_program_that_checks_the_host() {
    let node = Node::start_at(install("warn", None));
    node.site.await_log("the host is not checked");
    node.site.await_log("bin/rialto-hw");
    assert_eq!(totals(&node), [0_u64; 0]);
}

/// The node must not wait for checks that it does not require: these end only after it is ready.
#[test]
fn checks_do_not_delay_the_start() {
    let script = format!("while [ -e \"$0.hold\" ]; do sleep 0.01; done; echo '{WARNS}'");
    let site = install("warn", Some(&script));
    let hold = site.disk.join("bin/rialto-hw.hold");
    fs::write(&hold, "").unwrap();
    let node = Node::start_at(site);
    assert!(!node.site.log_text().contains("host checked"));
    assert_eq!(totals(&node), [0; 4]);
    fs::remove_file(hold).unwrap();
    await_totals(&node, [0, 1, 0, 0]);
}

#[test]
fn a_node_that_requires_the_checks_starts_only_if_none_fails() {
    let site = install("require", Some(&format!("echo '{FAILS}'; exit 2")));
    must_say(&fails(&mut site.command()), &["the host is unfit", "clocksource: hpet"]);
    assert!(!site.commands().exists(), "a refused start must leave no log");
    let said = fails(&mut install("require", None).command());
    must_say(&said, &["the host was not checked", "rialto-hw"]);
    let node = Node::start_at(install("require", Some(&format!("echo '{WARNS}'"))));
    await_totals(&node, [0, 1, 0, 0]);
}

/// The files of a node that prefers speed to saving memory, as one that spins does by default.
fn prefaulting() -> Site {
    let site = Site::new(&Setup::default());
    site.configure("capacity.prefault = true");
    site
}

#[test]
fn the_heap_and_the_code_are_locked_where_the_host_allows_it_but_never_the_logs() {
    // Another program tries to lock more than a node does.
    let trial = "import ctypes, mmap
size = 16 << 30
memory = mmap.mmap(-1, size, flags=mmap.MAP_PRIVATE | 0x4000)  # MAP_NORESERVE
address = ctypes.byref(ctypes.c_char.from_buffer(memory))
print(ctypes.CDLL(None).mlock2(address, ctypes.c_size_t(size), 1))  # MLOCK_ONFAULT";
    let is_allowed = succeeds(Command::new("python3").args(["-c", trial])).trim() == "0";
    let node = Node::start_at(prefaulting());
    let locked: Vec<_> = mappings(node.process_id()).filter(|it| it.locked > 0).collect();
    let bytes: u64 = locked.iter().map(|mapping| mapping.locked).sum();
    assert_eq!(bytes > 1 << 20, is_allowed, "{bytes} bytes are locked");
    let mut files = locked.iter().filter_map(|mapping| mapping.file.as_ref());
    assert_eq!(files.find(|file| file.to_string_lossy().contains(".seg")), None);

    // The first mapping with code is the program's.
    let code = mappings(node.process_id()).find(|mapping| mapping.is_code).unwrap();
    assert_eq!(code.is_locked, is_allowed);
    assert!(!is_allowed || code.resident == code.size, "all of the code is in memory");
}

#[test]
fn a_pin_that_is_removed_from_outside_is_reported_until_it_is_back() {
    let cores = core_affinity::get_core_ids().unwrap();
    let core = cores.last().unwrap().id;
    let site = Site::new(&Setup { logs: Logs::OnDisk, ..Setup::default() });
    site.configure(&format!("placement.journal_core = {core}"));
    let node = Node::start_at(site);
    let journal = thread_named(node.process_id(), "journal").unwrap().id.to_string();
    let allow = |list: String| succeeds(Command::new("taskset").args(["-pc", &list]).arg(&journal));
    assert_eq!(node.stat("node.lost_pins"), 0);

    allow(format!("{},{core}", cores[0].id));
    // On a machine with one core there is no other place.
    if cores.len() > 1 {
        eventually("the pin is lost", || node.stat("node.lost_pins") == 1);
        eventually("its core is named", || node.stat("node.lost_pin_core") == core as u64);
        node.site.await_log("a thread is not pinned to its core");
    }
    allow(core.to_string());
    eventually("the pin is back", || node.stat("node.lost_pins") == 0);
}

#[test]
fn a_node_that_may_not_lock_its_heap_locks_nothing_and_trades() {
    let mut site = prefaulting();
    let program = site.disk.join("limited");
    // In a user namespace even root is held to the limit.
    let node = env!("CARGO_BIN_EXE_rialto");
    let script = format!("#!/bin/sh\nulimit -l 4096\nexec unshare --map-root-user {node} \"$@\"\n");
    fs::write(&program, script).unwrap();
    fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).unwrap();
    site.program = Some(program);
    let node = Node::start_at(site);
    node.site.await_log("the heap is not locked in memory");
    assert!(mappings(node.process_id()).all(|mapping| mapping.locked == 0));
    let traffic = Traffic::start(&node, 2);
    traffic.wait(100);
    traffic.finish();
}
