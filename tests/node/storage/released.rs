//! Data written by released versions; `tests/released` has a directory for each format. The current
//! program must find the logs valid, derive the same events byte for byte, start with them, and
//! trade.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::{FileExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::process::Command;

use rialto::event_store::{Control, Reader};
use rialto::types::{Date, SessionId};
use rialto_harness::{Broker, Logs, Node, Scratch, Setup, Site, rialto, succeeds};
use rialto_runtime::agent::real_time;

use crate::replay::{Replay, copy_files, read_log, replay, stop_and_replay};
use crate::storage::snapshots::snapshots_of;

/// Size of a segment in these logs. The stored files are truncated after the last frame.
const SEGMENT_BYTES: u64 = 1 << 20;

fn released(format: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released").join(format)
}

/// Creates a site with the data of a released version.
pub(crate) fn site_of(format: &str) -> Site {
    let setup = Setup { segment_mib: 1, logs: Logs::OnDisk, ..Setup::default() };
    let (site, from) = (Site::new(&setup), released(format));
    for (log, to) in [("commands", site.commands()), ("events", site.events())] {
        copy_files(&from.join(log), &to);
        for segment in fs::read_dir(to).unwrap() {
            let segment = File::options().write(true).open(segment.unwrap().path()).unwrap();
            segment.set_len(SEGMENT_BYTES).unwrap();
        }
    }
    copy_files(&from.join("snapshots"), &site.logs.join("snapshots"));
    let control = site.disk.join("control");
    fs::create_dir_all(&control).unwrap();
    for (name, to) in [
        ("control", control.join("control")),
        ("cluster.key", control.join("cluster.key")),
        ("secrets", site.secrets()),
    ] {
        fs::copy(from.join(name), &to).unwrap();
        fs::set_permissions(to, Permissions::from_mode(0o600)).unwrap();
    }
    // These logs get older, and a start over 30 days after their end needs this.
    let today = Date::of(real_time()).to_string();
    succeeds(rialto().args(["cluster", "confirm-date", &today, "--config"]).arg(site.config()));
    site
}

#[test]
fn logs_of_format_1_are_valid_and_give_the_same_events_byte_for_byte() {
    logs_replay("format-1", 1, "2612180002");
}

#[test]
fn logs_of_format_2_are_valid_and_give_the_same_events_byte_for_byte() {
    logs_replay("format-2", 2, "2612260004");
}

#[test]
fn logs_of_format_3_are_valid_and_give_the_same_events_byte_for_byte() {
    logs_replay("format-3", 3, "2612270004");
}

#[test]
fn logs_of_format_4_are_valid_and_give_the_same_events_byte_for_byte() {
    logs_replay("format-4", 4, "2612290004");
}

#[test]
fn logs_of_format_5_are_valid_and_give_the_same_events_byte_for_byte() {
    logs_replay("format-5", 5, "2612310004");
}

#[test]
fn logs_of_format_6_are_valid_and_give_the_same_events_byte_for_byte() {
    logs_replay("format-6", 6, "2701020004");
}

#[test]
fn logs_of_format_7_are_valid_and_give_the_same_events_byte_for_byte() {
    logs_replay("format-7", 7, "2701040004");
}

#[test]
fn logs_of_format_8_are_valid_and_give_the_same_events_byte_for_byte() {
    logs_replay("format-8", 8, "2701090004");
}

fn logs_replay(format: &str, version: u32, session: &str) {
    let site = site_of(format);
    for log in [site.commands(), site.events()] {
        let said = succeeds(rialto().args(["log", "verify"]).arg(log));
        assert!(said.starts_with("sound: ") && !said.contains("torn"), "{said}");
    }
    let replay = Replay::equal_to_event_log(&site);
    assert_eq!(replay.engine.version(), version);
    let control = Control::read(&site.disk.join("control/control")).unwrap();
    let (header, _) = read_log(&site.commands()).0.pop().unwrap();
    assert_eq!((control.term, control.node, control.clean, control.cut), (2, 1, true, false));
    assert_eq!(control.durable, header.start.plus(header.frame_bytes()));
    assert_eq!(control.durable_sequence, header.first_sequence + u64::from(header.count));
    assert_eq!(Some(control.session), SessionId::new(session));
}

#[test]
fn a_node_starts_from_each_released_snapshot_and_trades() {
    let formats = [
        "format-1", "format-2", "format-3", "format-4", "format-5", "format-6", "format-7",
        "format-8",
    ];
    for (format, place) in formats.into_iter().flat_map(|format| [(format, 0), (format, 1)]) {
        let site = site_of(format);
        // Under version 4, trading would resume with an auction after so long a pause.
        site.configure("node.outage_s = 4000000000");
        let found = snapshots_of(&site);
        assert_eq!(found.len(), 2);
        found[..place].iter().for_each(|newer| fs::remove_file(newer).unwrap());
        let mut node = Node::start_at(site);
        let begins = format!("begins with a snapshot path={}", found[place].display());
        node.site.await_log(&begins);

        // This price meets the best sell order of the open day.
        let mut alfa = Broker::login_at(&node, "ALFA01", 0).unwrap();
        alfa.next_ref = 1_000;
        alfa.buys(10, "ACME", "24.95");
        alfa.must_hear(&["accepted #1000 B 10 ACME 24.95", "executed #1000 10 24.95 R"]);
        if format >= "format-4" {
            // A trade at 24.40 triggers a stop order of the day before, which sells one share.
            let mut beta = Broker::login_at(&node, "BETA01", 0).unwrap();
            beta.next_ref = 1_000;
            beta.sells(12, "ACME", "24.40");
            alfa.must_hear(&["executed #3 10 24.45 J"]);
            alfa.must_hear(&["executed #2 2 24.40 A", "executed #2 1 24.40 A"]);
        }
        stop_and_replay(&mut node);
    }
}

#[test]
fn a_released_venue_with_a_break_and_a_stop_market_order_gives_the_same_events() {
    replayed_logs("venue-6", "1");
}

#[test]
fn a_released_venue_with_icebergs_and_a_halt_in_a_break_gives_the_same_events() {
    replayed_logs("venue-7", "1");
}

#[test]
fn a_released_venue_with_durability_disk_gives_the_same_events() {
    replayed_logs("venue-disk", "stopped");
}

#[test]
fn a_released_venue_gives_the_same_events_and_its_digest_stands_for_its_segment() {
    venue_replays("venue-4");
    venue_replays("venue-5");
}

/// Unpacks the logs of a host, and checks that its commands give its events.
fn replayed_logs(venue: &str, host: &str) -> Scratch {
    let folder = Scratch::on_disk();
    let mut tar = Command::new("tar");
    tar.current_dir(&*folder).args(["--no-same-owner", "-xf"]);
    succeeds(tar.arg(released(venue).join("files.tar.xz")).arg(format!("{host}/logs")));
    let logs = folder.join(host).join("logs");
    assert!(replay(&read_log(&logs.join("commands"))).events == read_log(&logs.join("events")));
    folder
}

fn venue_replays(venue: &str) {
    let folder = replayed_logs(venue, "1");
    let events = folder.join("1/logs/events");
    let (mut reader, mut in_log) = (Reader::open(&events).unwrap(), Vec::new());
    let mut by_digest = reader.clone();
    while let Some(frame) = reader.next_frame().unwrap() {
        in_log.extend(frame.rare_events().map(|it| (it.sequence, it.lines.to_vec())));
    }
    // A reader that ignored the digest would meet this hole.
    let segment = File::options().write(true).open(events.join("00000000.seg")).unwrap();
    segment.write_all_at(&vec![0; 1 << 19], 4_096).unwrap();
    let (end, mut found) = (reader.committed(), Vec::new());
    by_digest.read_rare(end, &mut |it| found.push((it.sequence, it.lines.to_vec()))).unwrap();
    assert!(found.len() > 100 && found == in_log, "{} of {}", found.len(), in_log.len());
}
