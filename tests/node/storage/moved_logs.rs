//! Logs that a start finds in another state than its node left them: not synced, with stray files,
//! or with numbers that no node writes.

use std::fs;

use rialto::event_store::Reader;
use rialto_harness::process::children;
use rialto_harness::{
    Broker, Logs, Node, Outcome as _, Running, Setup, eventually, installed, must_say, rialto, run,
    signal,
};

use crate::storage::one_bad_file::{Files, await_checkpoint};
use crate::storage::retention::Flood;

fn on_disk() -> Setup {
    Setup { logs: Logs::OnDisk, segment_mib: 1, ..Setup::default() }
}

/// The syncs of a start, up to the moment at which it listens for brokers.
fn syncs_of_a_start(node: &Node) -> Vec<String> {
    let trace = node.site.disk.join("trace");
    let start = node.site.command();
    let mut strace = installed("strace", "strace");
    strace.args(["-f", "-y", "-e", "trace=fsync,fdatasync,syncfs,listen", "-o"]).arg(&trace);
    strace.arg(start.get_program()).args(start.get_args());
    let mut traced = Running::spawn(&mut strace, &node.site.disk.join("traced")).unwrap();
    let calls = || fs::read_to_string(&trace).unwrap_or_default();
    eventually("the node listens", || calls().contains("listen("));
    signal(children(traced.id())[0], "KILL");
    traced.wait();
    let calls = calls();
    let before = calls.lines().take_while(|line| !line.contains("listen("));
    before.filter(|line| line.contains("sync") && line.contains('<')).map(str::to_owned).collect()
}

#[test]
fn a_start_syncs_the_whole_log_and_flushes_no_old_segment_alone() {
    let mut node = Node::start_with(&on_disk());
    let mut flood = Flood::login(&node, 0);
    while Reader::open(&node.site.commands()).unwrap().committed().0 < 2 << 20 {
        flood.burst();
    }
    await_checkpoint(&node);
    node.kill9();
    let syncs = syncs_of_a_start(&node);
    let count = |words: [&str; 2]| {
        syncs.iter().filter(|line| words.iter().all(|word| line.contains(word))).count()
    };
    assert_eq!(count(["syncfs(", "/logs/commands"]), 1, "{syncs:#?}");
    assert_ne!(count(["sync(", "commands/00000002.seg"]), 0, "{syncs:#?}");
    assert_eq!(count(["sync(", "commands/00000000.seg"]), 0, "{syncs:#?}");
}

#[test]
fn a_stray_file_among_the_segments_is_named_or_ignored() {
    let mut node = Node::start_with(&on_disk());
    drop(Broker::with_a_bid(&node));
    node.stop_in_order();
    let commands = node.site.commands();
    let tool = |name: &str| run(rialto().args(["log", name]).arg(&commands));
    let segment = fs::read(commands.join("00000000.seg")).unwrap();

    for contents in [segment.as_slice(), b"a note of the operator"] {
        let stray = commands.join("20270108.seg");
        fs::write(&stray, contents).unwrap();
        let found = Files::of(&node.site);
        must_say(&node.fails_to_start(), &["20270108.seg: this file is no segment", "move it"]);
        tool("verify").must_fail_with("20270108.seg: this file is no segment");
        assert!(Files::of(&node.site).differences(&found).is_empty());
        fs::remove_file(stray).unwrap();
    }

    // No segment can have this number.
    let stray = commands.join("20270108000000.seg");
    fs::write(&stray, &segment).unwrap();
    for name in ["verify", "info", "dump"] {
        tool(name).must_succeed();
    }
    node.start_again();
    Broker::login(&node, "ALFA01").must_hear(&["system S", "accepted #1 B 100 ACME 24.00"]);
    assert!(fs::read(stray).unwrap() == segment);
}

#[test]
fn no_number_in_the_control_file_ends_a_start_in_a_panic() {
    const CRC_AT: usize = 476;
    // Generation, term, node, vote, incarnation, flags, durable position and sequence, the members'
    // index, the session, and the first member.
    const FIELDS: [usize; 12] = [8, 16, 20, 24, 32, 36, 56, 64, 72, 80, 92, 104];
    let mut node = Node::start_with(&on_disk());
    node.site.founds = false;
    node.stop_in_order();
    let sound = Files::of(&node.site);
    let path = node.site.disk.join("control/control");
    for &[start, end] in FIELDS.array_windows() {
        sound.lay_out(&node.site);
        let mut bytes = fs::read(&path).unwrap();
        for slot in bytes.chunks_mut(4_096) {
            slot[start..end.min(start + 12)].fill(0xFF);
            let crc = crc32c::crc32c(&slot[..CRC_AT]);
            slot[CRC_AT..][..4].copy_from_slice(&crc.to_le_bytes());
        }
        fs::write(&path, bytes).unwrap();
        for arguments in [&[][..], &["--new-incarnation"]] {
            if node.tries_to_start(arguments) {
                node.stop_in_order();
            }
        }
    }
    assert!(!node.site.log_text().contains("panicked"));
}

mod long {
    use std::process::Command;

    use rialto_harness::{Scratch, Site, prints};

    use super::*;

    /// Needs root, loop devices and Linux 6.15.
    #[test]
    fn a_node_trades_on_a_disk_with_sectors_of_16_kib() {
        let scratch = Scratch::on_disk();
        let image = scratch.join("image");
        fs::File::create(&image).unwrap().set_len(400 << 20).unwrap();
        let mut attach = installed("losetup", "mount");
        let device = prints(attach.args(["--find", "--show", "--sector-size=16384"]).arg(&image));
        let device = device.trim();
        prints(installed("mkfs.xfs", "xfsprogs").args(["-q", "-b", "size=16384", device]));
        let site = Site::new(&on_disk());
        fs::create_dir(&site.logs).unwrap();
        prints(Command::new("mount").arg(device).arg(&site.logs));
        // Takes effect at the unmount.
        prints(Command::new("losetup").args(["--detach", device]));
        let mut unmount = Command::new("umount");
        unmount.arg("--lazy").arg(&site.logs);

        let mut node = Node::start_at(site);
        drop(Broker::with_a_bid(&node));
        node.crash_and_restart();
        Broker::login(&node, "ALFA01").must_hear(&["system S", "accepted #1 B 100 ACME 24.00"]);
        node.stop_in_order();
        prints(&mut unmount);
    }
}
