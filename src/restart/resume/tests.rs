//! Tests restarts over real logs, with usable and unusable snapshots.

use std::fs;
use std::path::{Path, PathBuf};

use rialto_engine::Capacity;
use rialto_event_store::{Landmark, LogKind, Options, SnapshotMark, Writer};
use rialto_protocol::types::command::{CommandHeader, Tick};
use rialto_protocol::types::{Cause, FrameKind, Line, Nanos, Record};

use super::*;

const SEGMENT_BYTES: u64 = 1 << 20;
const SEED: IndexSeed = IndexSeed::new([7; IndexSeed::BYTES]);
/// Number of frames in a log. Each frame after the first advances time by a second.
const FRAMES: u64 = 40;

/// Two logs and their snapshots.
struct LogsWithEngine {
    directory: tempfile::TempDir,
    commands: Writer,
    events: Writer,
    engine: Engine,
}

impl LogsWithEngine {
    fn new() -> Self {
        let directory = tempfile::tempdir_in("/dev/shm").unwrap();
        let open = |kind, of| {
            Writer::open(&directory.path().join(of), Options::new(kind, SEGMENT_BYTES)).unwrap().0
        };
        let commands = open(LogKind::Commands, "commands");
        let events = open(LogKind::Events, "events");
        let engine = Engine::new(&limits(), SEED);
        Self { directory, commands, events, engine }
    }

    /// Appends a frame with one command, applies it, and appends the events.
    fn apply(&mut self, command: &[Line], second: u64) {
        let mut chain = *self.commands.chain();
        let time = Nanos::from_secs(second);
        let cause = Cause { index: chain.index + 1, term: 1, time };
        let header = chain.seal(FrameKind::Normal, cause, 1, command);
        self.commands.append(&header, command).unwrap();
        self.commands.commit(chain.end);
        self.engine.apply(&header, command, &mut self.events).unwrap();
        self.events.commit(self.engine.chain().end);
    }

    /// Extends the log to this number of frames, with a snapshot after each frame in `at`. The
    /// first frame has the time `second`.
    fn fill(&mut self, frames: u64, at: &[u64], second: u64) {
        let header = CommandHeader::internal::<Tick>(Nanos::ZERO);
        let tick = Tick { header, reserved: [0; 40] };
        let (limits, begun) = (limits(), self.commands.chain().index);
        for frame in begun..frames {
            let command = if frame == 0 { limits.lines() } else { tick.lines() };
            self.apply(command, second + frame);
            if at.contains(&(frame + 1)) {
                let commands = *self.commands.chain();
                let mark = SnapshotMark {
                    commands,
                    events: Landmark::of(self.engine.chain()),
                    state_hash: self.engine.state_hash(),
                };
                self.snapshots().store(&mark, &self.engine.snapshot()).unwrap();
            }
        }
    }

    fn snapshots(&self) -> Snapshots {
        Snapshots::new(&self.directory.path().join("snapshots"))
    }

    /// The newest snapshot and the previous one.
    fn files(&self) -> [PathBuf; 2] {
        self.snapshots().newest_first().unwrap().try_into().unwrap()
    }

    /// Restarts, and returns the last command in the snapshot that was used. The result must equal
    /// an engine that never stopped.
    fn restart(&self) -> u64 {
        let restart = Restart::begin(&self.snapshots(), (&limits(), SEED)).unwrap();
        let resumed = restart.resume(&limits(), self.commands.reader(), self.events.reader());
        let Resumed { mut engine, mut commands, mut events } = resumed.unwrap();
        let begun = engine.next_command() - 1;
        let mut made = rialto_engine::FrameList::default();
        while let Some(frame) = commands.next_frame().unwrap() {
            engine.apply(frame.header, frame.payload, &mut made).unwrap();
        }
        for (header, payload) in &made.0 {
            let frame = events.next_frame().unwrap().unwrap();
            assert_eq!((frame.header, frame.payload), (header, payload.as_slice()));
        }
        assert!(events.next_frame().unwrap().is_none());
        assert_eq!(engine.full_state_hash(), self.engine.full_state_hash());
        begun
    }
}

fn limits() -> VenueLimits {
    Capacity::SMALL.limits(SEGMENT_BYTES)
}

fn flip(path: &Path, at: usize) {
    let mut bytes = fs::read(path).unwrap();
    bytes[at] ^= 1;
    fs::write(path, bytes).unwrap();
}

#[test]
fn a_restart_begins_with_the_newest_snapshot() {
    let mut site = LogsWithEngine::new();
    site.fill(FRAMES, &[], 1);
    assert_eq!(site.restart(), 0);
    site.fill(2 * FRAMES, &[50, 60, 70], 1);
    assert_eq!(site.restart(), 70);
    site.fill(2 * FRAMES + 1, &[2 * FRAMES + 1], 1);
    assert_eq!(site.restart(), 2 * FRAMES + 1);
}

#[test]
fn damaged_snapshots_are_skipped_up_to_the_whole_log() {
    let mut site = LogsWithEngine::new();
    site.fill(FRAMES, &[10, 20], 1);
    let [newest, older] = site.files();
    let whole = fs::read(&newest).unwrap();
    fs::write(&newest, &whole[..whole.len() / 2]).unwrap();
    assert_eq!(site.restart(), 10);
    fs::write(&newest, &whole).unwrap();
    flip(&newest, whole.len() - 1);
    assert_eq!(site.restart(), 10);
    flip(&older, 20);
    assert_eq!(site.restart(), 0);
}

#[test]
fn a_snapshot_of_another_log_is_skipped() {
    let (mut site, mut other) = (LogsWithEngine::new(), LogsWithEngine::new());
    site.fill(FRAMES, &[10, 20], 1);
    other.fill(FRAMES, &[15, 30], 2);
    for file in other.files() {
        fs::copy(&file, site.directory.path().join("snapshots").join(file.file_name().unwrap()))
            .unwrap();
    }
    assert_eq!(site.restart(), 20);
}

#[test]
fn a_snapshot_with_removed_commands_is_skipped() {
    let (mut site, mut longer) = (LogsWithEngine::new(), LogsWithEngine::new());
    site.fill(FRAMES, &[10, 20], 1);
    longer.fill(FRAMES + 5, &[20, FRAMES + 5], 1);
    for file in longer.files() {
        fs::copy(&file, site.directory.path().join("snapshots").join(file.file_name().unwrap()))
            .unwrap();
    }
    assert_eq!(site.restart(), 20);
}

#[test]
fn a_snapshot_without_its_events_is_unusable() {
    let mut site = LogsWithEngine::new();
    site.fill(FRAMES, &[10, 20], 1);
    let events = site.directory.path().join("gone");
    let blank = Writer::open(&events, Options::new(LogKind::Events, SEGMENT_BYTES)).unwrap().0;
    let reader = blank.reader();
    let resumed =
        resume(&site.snapshots(), (&limits(), SEED), site.commands.reader(), reader).unwrap();
    assert_eq!(resumed.engine.next_command(), 1);
}

#[test]
fn no_engine_is_made_for_limits_that_only_the_configuration_has() {
    let mut site = LogsWithEngine::new();
    site.fill(FRAMES, &[10], 1);
    let expected = Capacity { balances: 77, ..Capacity::SMALL }.limits(SEGMENT_BYTES);
    let restart = Restart::begin(&site.snapshots(), (&limits(), SEED)).unwrap();
    assert!(restart.newest.is_some());
    let restart = Restart::begin(&site.snapshots(), (&expected, SEED)).unwrap();
    assert!(restart.newest.is_none());
    let resumed = restart.resume(&limits(), site.commands.reader(), site.events.reader()).unwrap();
    assert_eq!(resumed.engine.next_command(), 11);
    let restored = Engine::limits_of_snapshot(&resumed.engine.snapshot()).unwrap();
    assert!(restored.says_the_same_as(&limits()));
}
