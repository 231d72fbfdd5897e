//! A disk that fails to store written pages and reports the error only once, because Linux then
//! marks the pages as clean. The node stops. The next start writes the pages again if memory still
//! has them, or else reports what is lost.

use std::fs;
use std::path::{Path, PathBuf};

use rialto::event_store::Control;
use rialto_site::{Broker, Logs, Node, STEADY_MS, Setup, Site, eventually, installed, must_say};

use crate::cluster::Cluster;
use crate::recovery::{control_of, durable_now};
use crate::replay::{Replay, damage_at, read_log};

/// A library that makes syncs of the command log fail while the file named in `DISK_FAILS` exists,
/// and wait while that in `DISK_STALLS` does.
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

static int is_of_commands(int fd) {
    char link[64], path[4096];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    ssize_t length = readlink(link, path, sizeof path - 1);
    if (length < 0) return 0;
    path[length] = 0;
    return strstr(path, "/commands/") != NULL;
}

int msync(void *at, size_t length, int flags) {
    static int (*next)(void *, size_t, int);
    if (!next) next = dlsym(RTLD_NEXT, "msync");
    return fails() ? -1 : next(at, length, flags);
}

int fdatasync(int fd) {
    static int (*next)(int);
    if (!next) next = dlsym(RTLD_NEXT, "fdatasync");
    return is_of_commands(fd) && fails() ? -1 : next(fd);
}

int fsync(int fd) {
    static int (*next)(int);
    if (!next) next = dlsym(RTLD_NEXT, "fsync");
    return is_of_commands(fd) && fails() ? -1 : next(fd);
}
"#;

/// A node whose disk fails while the returned file exists.
fn site(logs: Logs) -> (Site, PathBuf) {
    let mut site = Site::new(&Setup { logs, ..Setup::default() });
    let [fails, _] = give_bad_disk(&mut site);
    (site, fails)
}

/// Returns the files that make the disk fail and stall while they exist.
fn give_bad_disk(site: &mut Site) -> [PathBuf; 2] {
    let [source, library, fails, stalls] =
        ["disk.c", "disk.so", "fails", "stalls"].map(|name| site.disk.join(name));
    fs::write(&source, DISK).unwrap();
    let mut compiler = installed("cc", "gcc");
    compiler.args(["-shared", "-fPIC", "-o"]).arg(&library).arg(&source).arg("-ldl");
    assert!(compiler.status().unwrap().success());
    site.environment = vec![
        ("LD_PRELOAD", library),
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
    eventually("the control file has the end of what the disk has", || {
        let (frames, durable) =
            (read_log(&node.site.commands()).0, counter("replica.durable_index"));
        let last = frames.iter().find(|frame| frame.0.index == durable);
        last.is_some_and(|(last, _)| durable_now(node) == last.start.plus(last.frame_bytes()))
    });

    let committed = counter("replica.committed_index");
    fs::remove_file(&stalls).unwrap();
    eventually("the disk catches up", || counter("replica.durable_index") >= committed);
    cluster.stop();
}
