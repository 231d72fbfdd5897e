//! A disk that fails to store written pages and reports the error only once, because Linux then
//! marks the pages as clean. The node stops. The next start writes the pages again if memory still
//! has them, or else reports what is lost.

use std::fs;
use std::path::{Path, PathBuf};

use rialto::event_store::Control;
use rialto_harness::{
    Broker, Logs, Node, Outcome as _, STEADY_MS, Setup, Site, eventually, installed, must_say,
    rialto, run,
};

use crate::cluster::failover::Cluster;
use crate::replay::{Replay, damage_at, read_log};
use crate::storage::recovery::{control_of, durable_now, holds_order, lose_from};
use crate::storage::snapshots::{snapshots_of, take_snapshot};

/// A library that makes syncs of the log in `DISK_LOG` and writes to its journal fail while the
/// file named in `DISK_FAILS` exists, and wait while that in `DISK_STALLS` does.
const DISK: &str = r#"
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static int fails(void) {
    while (access(getenv("DISK_STALLS"), F_OK) == 0) usleep(1000);
    if (access(getenv("DISK_FAILS"), F_OK) != 0) return 0;
    errno = EIO;
    return 1;
}

static int is_in(int fd, const char *place) {
    char link[64], path[4096];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    ssize_t length = readlink(link, path, sizeof path - 1);
    if (length < 0) return 0;
    path[length] = 0;
    return strstr(path, place) != NULL;
}

int fdatasync(int fd) {
    static int (*next)(int);
    if (!next) next = dlsym(RTLD_NEXT, "fdatasync");
    return is_in(fd, getenv("DISK_LOG")) && fails() ? -1 : next(fd);
}

int fsync(int fd) {
    static int (*next)(int);
    if (!next) next = dlsym(RTLD_NEXT, "fsync");
    return is_in(fd, getenv("DISK_LOG")) && fails() ? -1 : next(fd);
}

ssize_t pwrite64(int fd, const void *bytes, size_t count, off64_t offset) {
    static ssize_t (*next)(int, const void *, size_t, off64_t);
    if (!next) next = dlsym(RTLD_NEXT, "pwrite64");
    int is_journal = is_in(fd, getenv("DISK_LOG")) && is_in(fd, "/journal");
    return is_journal && fails() ? -1 : next(fd, bytes, count, offset);
}
"#;

/// A node whose disk fails while the returned file exists.
fn site(logs: Logs) -> (Site, PathBuf) {
    let mut site = Site::new(&Setup { logs, ..Setup::default() });
    let [fails, _] = give_bad_disk(&mut site);
    (site, fails)
}

/// Returns the files that make the disk of the command log fail and stall while they exist.
pub(crate) fn give_bad_disk(site: &mut Site) -> [PathBuf; 2] {
    give_bad_disk_for(site, "commands")
}

/// As [`give_bad_disk`], for the log in the directory with this name.
pub(crate) fn give_bad_disk_for(site: &mut Site, log: &str) -> [PathBuf; 2] {
    let [source, library, fails, stalls] =
        ["disk.c", "disk.so", "fails", "stalls"].map(|name| site.disk.join(name));
    fs::write(&source, DISK).unwrap();
    let mut compiler = installed("cc", "gcc");
    compiler.args(["-shared", "-fPIC", "-o"]).arg(&library).arg(&source).arg("-ldl");
    assert!(compiler.status().unwrap().success());
    site.environment = vec![
        ("LD_PRELOAD", library),
        ("DISK_LOG", format!("/{log}/").into()),
        ("DISK_FAILS", fails.clone()),
        ("DISK_STALLS", stalls.clone()),
    ];
    [fails, stalls]
}

/// Returns a stopped node whose disk failed to store an acknowledged order.
fn refused(logs: Logs) -> (Node, PathBuf) {
    let (site, fails) = site(logs);
    let mut node = Node::start_at(site);
    let mut alfa = Broker::greeted(&node, "ALFA01");
    if logs == Logs::BehindOnDisk {
        eventually("the beginning of the log is durable", || durable_now(&node).0 > 0);
    }
    alfa.bids(100, "ACME", "24.00");
    fs::write(&fails, b"").unwrap();
    node.must_fail();
    let said = node.site.log_text();
    assert!(said.contains("the disk did not take what was written"), "{said}");
    (node, fails)
}

#[test]
fn pages_that_the_disk_failed_to_store_are_written_again_at_the_next_start() {
    for logs in [Logs::BehindOnDisk, Logs::OnDisk] {
        let (mut node, fails) = refused(logs);
        // The node does not start while the disk fails.
        must_say(&node.fails_to_start(), &["commands/00000000.seg: the disk did not take"]);
        fs::remove_file(fails).unwrap();
        node.start_again();
        node.site.await_log("writing its end to the disk again");
        let mut alfa = Broker::login(&node, "ALFA01");
        alfa.must_hear(&["system S", "accepted #1 B 100 ACME 24.00"]);
        node.kill9();

        // The next start does not write them again.
        node.start_again();
        let books = node.stop_in_order();
        let again = node.site.log_text();
        assert_eq!(again.matches("writing its end to the disk again").count(), 1);
        assert_eq!(Replay::equal_to_event_log(&node.site).books(), books);
    }
}

#[test]
fn if_failed_pages_are_lost_from_memory_too_the_day_continues_under_a_new_session() {
    let (mut node, fails) = refused(Logs::BehindOnDisk);
    fs::remove_file(fails).unwrap();
    let before = control_of(&node).session;
    // As if the kernel had dropped the last page from memory.
    let last = read_log(&node.site.commands()).0.last().unwrap().0.start;
    damage_at(&node.site.commands(), last, |bytes| bytes.fill(0));
    node.start_again();
    node.site.await_log("some commands are lost from memory too");
    node.stop_in_order();
    assert!(control_of(&node).session > before);
    Replay::equal_to_event_log(&node.site);
}

#[test]
fn if_failed_pages_are_lost_from_memory_too_the_journal_has_them() {
    let (mut node, fails) = refused(Logs::OnDisk);
    fs::remove_file(fails).unwrap();
    let before = control_of(&node).session;
    let commands = read_log(&node.site.commands()).0;
    let (order, _) = commands.iter().find(|frame| holds_order(frame)).unwrap();
    damage_at(&node.site.commands(), order.start, |bytes| bytes.fill(0));
    node.start_again();
    node.site.await_log("some commands are lost from memory too");
    Broker::login(&node, "ALFA01").must_hear(&["system S", "accepted #1 B 100 ACME 24.00"]);
    node.stop_in_order();
    assert_eq!(control_of(&node).session, before);
}

/// Changes the directory of a log as if its file system had been unmounted: the contents stay, but
/// the positions file lacks the mark of the current mount.
fn unmount(log: &Path) {
    const MOUNT_AT: usize = 26 * 8;
    let (positions, copy) = (log.join("positions"), log.join("copy"));
    let mut bytes = fs::read(&positions).unwrap();
    bytes[MOUNT_AT..MOUNT_AT + 8].fill(0);
    fs::write(&copy, bytes).unwrap();
    fs::rename(copy, positions).unwrap();
}

#[test]
fn a_new_mount_is_treated_like_a_reboot_that_may_have_lost_commits() {
    let mut node = Node::start_with(&Setup { logs: Logs::BehindOnDisk, ..Setup::default() });
    Broker::greeted(&node, "ALFA01");
    node.kill9();
    let before = control_of(&node).session;
    node.start_again();
    let running = Control::read(&node.site.disk.join("control/control")).unwrap();
    assert_eq!(running.session, before, "killing the process loses nothing");
    node.kill9();
    unmount(&node.site.commands());
    node.start_again();
    node.stop_in_order();
    assert!(control_of(&node).session > before);
    unmount(&node.site.commands());
    let before = control_of(&node).session;
    node.start_again();
    node.stop_in_order();
    assert_eq!(control_of(&node).session, before, "a node that stopped in order lost nothing");
}

#[test]
fn a_leader_with_a_stalled_disk_trades_on_and_does_not_call_those_orders_durable() {
    let mut cluster = Cluster::unstarted("");
    let mut sites = [1, 2, 3].map(|host| {
        let setup = Setup { host, logs: Logs::OnDisk, ..Setup::default() };
        cluster.site(&setup, STEADY_MS, [&[1, 2, 3], &[]])
    });
    let [_, stalls] = give_bad_disk(&mut sites[0]);
    cluster.nodes = Node::start_cluster(sites.into());
    let (leader, mut alfa) = cluster.traded();
    assert_eq!(leader, 0);
    let counter = |name: &str| cluster.counter(leader, name);

    fs::write(&stalls, "").unwrap();
    eventually("orders are committed that the leader's disk lacks", || {
        alfa.bids(1, "ACME", "20.00");
        counter("replica.committed_index") > counter("replica.durable_index") + 20
    });
    let node = &cluster.nodes[leader];
    let stalled = counter("replica.durable_index");
    alfa.bids(1, "ACME", "20.01");
    let frames = read_log(&node.site.commands()).0;
    let (last_order, _) = frames.iter().rfind(|frame| holds_order(frame)).unwrap();
    eventually("the write is seen to wait", || counter("journal.waiting_ns") > 2_000_000_000);
    assert_eq!(counter("replica.durable_index"), stalled);
    assert!(durable_now(node) <= last_order.start, "the control file has what the disk lacks");

    let committed = counter("replica.committed_index");
    fs::remove_file(&stalls).unwrap();
    eventually("the disk catches up", || counter("replica.durable_index") >= committed);
    cluster.stop();
}

#[test]
fn both_logs_are_synced_before_a_snapshot_replaces_an_older_one() {
    let (site, fails) = site(Logs::BehindOnDisk);
    let mut node = Node::start_at(site);
    let _alfa = Broker::with_a_bid(&node);
    node.stop_in_order();
    let site = &node.site;
    let old = [1, 2].map(|before_end| take_snapshot(site, before_end));
    let (snapshots, trace) = (site.logs.join("snapshots"), site.disk.join("trace"));
    let shadow = || {
        let mut strace = installed("strace", "strace");
        strace.args(["-y", "-e", "trace=%file,fdatasync", "-o"]).arg(&trace);
        strace.arg(rialto().get_program()).args(["log", "replay"]).arg(site.commands());
        run(strace.arg("--snapshot").arg(&snapshots).envs(site.environment.clone()))
    };
    let assert_calls = |expected: &[[&str; 2]]| {
        let trace = fs::read_to_string(&trace).unwrap();
        let mut calls = trace.lines();
        for words in expected {
            assert!(
                calls.any(|it| words.iter().all(|word| it.contains(word))),
                "{words:?}\n{trace}"
            );
        }
    };
    let [renames, removes] = [["rename", ".snapshot"], ["unlink", ".snapshot"]];
    let take_back = || {
        fs::remove_file(&snapshots_of(site)[0]).unwrap();
        take_snapshot(site, 2);
    };

    shadow().must_succeed();
    let syncs = |log| ["fdatasync", log];
    assert_calls(&[syncs("/commands/0"), syncs("/events/0"), renames, removes]);
    take_back();

    fs::write(&fails, "").unwrap();
    shadow().must_fail_with("the disk did not take");
    assert_eq!(snapshots_of(site), old);
    fs::remove_file(fails).unwrap();
    shadow().must_succeed();
    assert_calls(&[syncs("/commands/0"), syncs("/events/0"), renames, removes]);
    take_back();

    // A start could not use the new snapshot, so the others stay.
    lose_from(read_log(&site.events()).0.last().unwrap().0.start, &site.events());
    shadow().must_succeed();
    assert_eq!(snapshots_of(site)[1..], old);
}

#[test]
fn a_node_whose_disk_hangs_says_so_until_the_disk_recovers() {
    rialto_harness::keep_users_deadlines();
    let mut site = Site::new(&Setup { logs: Logs::BehindOnDisk, ..Setup::default() });
    let [_, stalls] = give_bad_disk(&mut site);
    let node = Node::start_at(site);
    fs::write(&stalls, "").unwrap();
    eventually("it is unfit", || node.stat("health.lags") == 1);
    node.site.await_log("hanging=\"disk");
    fs::remove_file(stalls).unwrap();
    eventually("it is fit", || node.stat("health.lags") == 0);
}

#[test]
fn a_node_notices_that_its_main_thread_waits_for_a_file() {
    rialto_harness::keep_users_deadlines();
    let node = Node::start();
    // The list of errors is written under this name, and a pipe without a reader does not open.
    let pipe = node.site.logs.join("errors.new");
    eventually("the name is free", || run(installed("mkfifo", "coreutils").arg(&pipe)).0);
    fs::write(node.site.config(), "no settings").unwrap();
    node.signal("HUP");
    eventually("it is unfit", || node.stat("health.lags") == 1);
    node.site.await_log("hanging=\"main");
    fs::read(pipe).unwrap();
    eventually("it is fit", || node.stat("health.lags") == 0);
}
