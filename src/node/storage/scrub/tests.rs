//! Repairs of a log that is in use, from hosts that are directories.

use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;

use rialto_event_store::{Options, Writer};
use rialto_protocol::types::{Cause, FrameKind, Line, Nanos};

use super::*;

const SEGMENT: u64 = 1 << 20;

struct Host {
    log: Writer,
    directory: tempfile::TempDir,
}

impl Host {
    /// Hosts with the same `history` have the same frames, into a second segment.
    fn new(history: u8) -> Self {
        let directory = tempfile::tempdir_in("/var/tmp").unwrap();
        let options = Options::new(LogKind::Commands, SEGMENT);
        let (mut log, _) = Writer::open(&directory.path().join("commands"), options).unwrap();
        let mut record = Line([history; 64]);
        record.0[1] = 1;
        for index in 1..=600 {
            let cause = Cause { index, term: 1, time: Nanos(index) };
            log.seal(FrameKind::Normal, cause, 30, &[record; 30]).unwrap();
        }
        log.commit(log.chain().end);
        Self { log, directory }
    }

    fn path(&self) -> PathBuf {
        self.directory.path().join("commands/00000000.seg")
    }

    fn bytes(&self) -> Vec<u8> {
        fs::read(self.path()).unwrap()
    }

    fn zero(&self, at: u64, bytes: usize) {
        let file = File::options().write(true).open(self.path()).unwrap();
        file.write_all_at(&vec![0; bytes], at).unwrap();
    }

    /// Each call is as of a new process.
    fn repair_from(&self, others: &[&Self]) -> Result<bool, Unrepaired> {
        let (client, relay) = block_channel();
        let record = ScrubRecord::load(self.directory.path().join(RECORD));
        let hosts = (0..).take(others.len()).collect();
        let mut repairer = Repairer { record, peers: Some(client), hosts, stopped: None };
        let (segment, end) =
            (SegmentScrub::of(&self.log.reader(), Position::FIRST), self.log.committed());
        let work = std::thread::spawn(move || {
            repairer.examine((LogKind::Commands, &segment), (end, end), || true)
        });
        while !work.is_finished() {
            if let Some((host, block)) = relay.wanted() {
                let bytes = read_block(&others[host as usize].log.reader(), block);
                relay.answer(block, &bytes.unwrap_or_default());
            }
            std::thread::yield_now();
        }
        work.join().unwrap().map_err(|it| it.0)
    }
}

#[test]
fn a_reader_refuses_damage_and_reads_on_after_its_repair() {
    let [own, other] = [7, 7].map(Host::new);
    // The segment's header, a frame's header, a payload, a block, and more than one patch.
    for (at, bytes) in [(3, 1), (2_048, 1), (5_000, 1), (40_960, 4_096), (200_000, 700_000)] {
        own.zero(at, bytes);
        let mut reader = own.log.reader();
        let mut read_on = || {
            std::iter::from_fn(|| reader.next_frame().map(|it| it.map(drop)).transpose())
                .find_map(Result::err)
        };
        assert!(
            matches!(read_on(), Some(StoreError::Unreadable { path, .. }) if path == own.path())
        );
        assert_eq!(take_reports(own.directory.path()).len(), 1);
        assert_eq!(own.repair_from(&[&other]), Ok(true));
        assert!(read_on().is_none() && own.bytes() == other.bytes(), "{at}");
    }
    fs::remove_file(own.path()).unwrap();
    assert_eq!([(); 2].map(|()| own.repair_from(&[&other])), [Ok(true), Ok(false)]);
    assert!(own.bytes() == other.bytes());
}

#[test]
fn two_damaged_hosts_together_have_a_whole_log() {
    let [own, second, third] = [7; 3].map(Host::new);
    let sound = own.bytes();
    own.zero(100_000, 50_000);
    second.zero(110_000, 100);
    third.zero(130_000, 100);
    assert_eq!(own.repair_from(&[&second, &third]), Ok(true));
    assert!(own.bytes() == sound);
}

#[test]
fn nothing_is_written_without_a_sound_copy_of_the_same_history() {
    let [own, as_bad, foreign] = [7, 7, 8].map(Host::new);
    own.zero(0, 4_096);
    as_bad.zero(200, 1);
    let damaged = own.bytes();
    assert_eq!(own.repair_from(&[]), Err(Unrepaired::Alone));
    assert_eq!(own.repair_from(&[&as_bad]), Err(Unrepaired::Everywhere));
    assert_eq!(own.repair_from(&[&as_bad, &foreign]), Err(Unrepaired::Everywhere));
    assert_eq!(own.repair_from(&[&foreign]), Err(Unrepaired::OnlyCopy));
    assert!(own.bytes() == damaged);
}

#[test]
fn no_remedy_gives_up_the_files_of_a_host_that_may_have_the_only_copy() {
    let [own, joining] = [7, 7].map(Host::new);
    own.zero(5_000, 1);
    fs::remove_file(joining.path()).unwrap();
    assert_eq!(own.repair_from(&[&joining]), Err(Unrepaired::OnlyCopy));
    for why in (1..).map_while(Unrepaired::of) {
        let (_, remedy) = why.words();
        assert!(!remedy.contains("empty") && !remedy.contains("join"), "{why:?}: {remedy}");
    }
}

#[test]
fn a_repair_without_room_says_so_and_succeeds_once_there_is_some() {
    let [own, other] = [7, 7].map(Host::new);
    fs::remove_file(own.path()).unwrap();
    std::os::unix::fs::symlink("/dev/full", own.path()).unwrap();
    assert_eq!(own.repair_from(&[&other]), Err(Unrepaired::Unwritable));
    fs::remove_file(own.path()).unwrap();
    assert_eq!(own.repair_from(&[&other]), Ok(true));
    assert!(own.bytes() == other.bytes());
}

#[test]
fn a_place_that_keeps_failing_is_given_up_also_across_restarts() {
    let [own, other] = [7, 7].map(Host::new);
    let outcomes = [(); 4].map(|()| {
        own.zero(5_000, 1);
        own.repair_from(&[&other])
    });
    assert_eq!(outcomes, [Ok(true), Ok(true), Ok(true), Err(Unrepaired::FailingDisk)]);
}
