//! Logs on a disk whose newest segments are reused memory.

use std::assert_matches;
use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use rialto::event_store::{
    Durability, HotPlace, IndexedWriter, Reader, StoreError, Watermark, Writer,
};
use rialto::types::Position;
use rialto_harness::eventually;

use super::{SEGMENT, Scratch, append_to, commit, commit_all, next_frame, open, options, record};

pub(crate) fn place(directory: &Path, segments: u64) -> HotPlace {
    HotPlace { directory: directory.to_owned(), limit_bytes: segments * SEGMENT }
}

/// A log on a disk, and the directory in memory for its hot segments.
struct HotLog {
    disk: Scratch,
    memory: Scratch,
}

impl HotLog {
    fn new() -> Self {
        Self { disk: Scratch::on_disk(), memory: Scratch::new() }
    }

    /// Opens the log with at most four hot segments.
    fn start(&self) -> Writer {
        let (mut writer, _) = open(&self.disk.0).unwrap();
        writer.use_hot_segments(&place(&self.memory.0, 4)).unwrap();
        await_next_segment(&writer);
        writer
    }

    fn reader(&self) -> Reader {
        Reader::open(&self.disk.0).unwrap()
    }

    fn hot_files(&self) -> Vec<PathBuf> {
        fs::read_dir(self.disk.0.join("hot")).unwrap().map(|entry| entry.unwrap().path()).collect()
    }

    /// The last record that a copy of the segments' files has, as after a power cut.
    fn last_record_in_files(&self) -> u64 {
        let copy = Scratch::on_disk();
        for number in (0..).take_while(|number| self.disk.segment(*number).exists()) {
            fs::copy(self.disk.segment(number), copy.segment(number)).unwrap();
        }
        open(&copy.0).unwrap().1.chain.next_sequence - 1
    }
}

fn await_next_segment(writer: &Writer) {
    eventually("the next segment is ready", || writer.reader().hot_statistics().bytes > SEGMENT);
}

fn commit_to(writer: &mut Writer, end: u64) {
    while writer.chain().end.0 < end {
        commit(writer, 100);
    }
}

/// Reads up to the commit position, checks every record, and returns the sequence of the last.
fn read_on(reader: &mut Reader) -> u64 {
    let mut last = 0;
    while let Some(frame) = reader.next_frame().unwrap() {
        for found in frame.records().map(Result::unwrap) {
            assert_eq!(found.lines, record(found.sequence));
            last = found.sequence;
        }
    }
    last
}

const fn last_record(writer: &Writer) -> u64 {
    writer.chain().next_sequence - 1
}

#[test]
fn a_long_log_reuses_a_few_segments_in_memory_and_leaves_none() {
    let log = HotLog::new();
    let mut writer = log.start();
    let mut inodes = BTreeSet::new();
    for number in 1..=30 {
        commit_to(&mut writer, number * SEGMENT);
        inodes.extend(log.hot_files().iter().flat_map(|path| path.metadata()).map(|it| it.ino()));
    }
    assert!((3..=4).contains(&inodes.len()), "{} files in memory", inodes.len());
    assert!(writer.reader().hot_statistics().bytes <= 4 * SEGMENT);
    let last = last_record(&writer);
    assert_eq!(read_on(&mut log.reader()), last);

    drop(writer);
    assert_eq!(fs::read_dir(&log.memory.0).unwrap().count(), 0);
    assert_eq!(log.last_record_in_files(), last);
}

#[test]
fn a_checkpoint_puts_the_frames_before_it_into_the_files() {
    let log = HotLog::new();
    let mut writer = log.start();
    let mut durable = Watermark { position: Position::FIRST, sequence: 1 };
    for end in [100, 200, 5_000, SEGMENT - 100, SEGMENT + 100] {
        commit_to(&mut writer, end);
        durable = writer.reader().checkpoint(durable, writer.committed()).unwrap();
        assert_eq!(durable.position, writer.committed());
        assert_eq!(log.last_record_in_files(), last_record(&writer));
        assert_eq!(durable.sequence, last_record(&writer) + 1);
    }
}

#[test]
fn another_reader_that_needs_durable_frames_waits_for_the_writers_sync() {
    let log = HotLog::new();
    let mut writer = log.start();
    commit(&mut writer, 3);
    log.reader().sync_between(Position::FIRST, writer.committed()).unwrap();
    assert_eq!(log.last_record_in_files(), 3);
}

#[test]
fn a_stopped_reader_neither_holds_up_the_writer_nor_sees_its_frame_change() {
    let log = HotLog::new();
    let mut writer = log.start();
    commit(&mut writer, 1);
    let mut reader = log.reader();
    let first = reader.next_frame().unwrap().unwrap();
    commit_to(&mut writer, 20 * SEGMENT);
    assert_eq!(first.payload, record(1));
    assert_eq!(read_on(&mut reader), last_record(&writer));
}

#[test]
fn a_reader_follows_the_log_across_restarts_of_its_writer() {
    let log = HotLog::new();
    let mut writer = log.start();
    let mut reader = log.reader();
    for _ in 0..3 {
        commit(&mut writer, 5);
        assert_eq!(read_on(&mut reader), last_record(&writer));
        commit(&mut writer, 5);
        drop(writer);
        writer = log.start();
    }
    commit(&mut writer, 5);
    assert_eq!(read_on(&mut reader), 35);
}

#[test]
fn at_the_limit_the_log_has_no_room_until_its_oldest_segment_is_committed() {
    let log = HotLog::new();
    let mut writer = log.start();
    append_to(&mut writer, 4 * SEGMENT - 200_000, 100);
    assert!(!writer.has_room());
    assert_eq!(log.hot_files().len(), 4);
    commit_all(&mut writer);
    eventually("the log has room", || writer.has_room());
}

#[test]
fn a_cut_removes_frames_from_the_files_too() {
    let log = HotLog::new();
    let (mut indexed, _) = IndexedWriter::open(&log.disk.0, options(), &mut |_, _| ()).unwrap();
    indexed.use_hot_segments(&place(&log.memory.0, 4)).unwrap();
    let append = |indexed: &mut IndexedWriter| {
        let (header, payload) = next_frame(indexed.writer(), 100);
        indexed.append(&header, &payload).unwrap();
    };
    while indexed.chain().end.0 < 2 * SEGMENT + 100 {
        append(&mut indexed);
    }
    indexed.sync().unwrap();
    indexed.cut(2, Durability::Memory).unwrap();
    assert_eq!(log.last_record_in_files(), 200);

    while indexed.chain().end.0 < 6 * SEGMENT {
        append(&mut indexed);
        indexed.commit(indexed.chain().index);
    }
    let last = last_record(indexed.writer());
    assert_eq!(read_on(&mut log.reader()), last);
    drop(indexed);
    assert_eq!(log.last_record_in_files(), last);
}

#[test]
fn without_their_directory_hot_segments_lie_beside_the_log() {
    let disk = Scratch::on_disk();
    let (mut writer, _) = open(&disk.0).unwrap();
    writer.use_hot_segments(&place(&disk.0.join("missing"), 4)).unwrap();
    commit_to(&mut writer, 6 * SEGMENT);
    assert!(writer.reader().hot_statistics().on_disk >= 2);
    assert_eq!(read_on(&mut Reader::open(&disk.0).unwrap()), last_record(&writer));
    drop(writer);
    assert!(disk.contents().iter().all(|(path, _)| path.extension().is_none_or(|it| it != "hot")));
}

#[test]
fn hot_segments_have_the_modes_of_the_log() {
    let log = HotLog::new();
    let (mut writer, _) = open(&log.disk.0).unwrap();
    fs::set_permissions(&log.disk.0, fs::Permissions::from_mode(0o750)).unwrap();
    fs::set_permissions(log.disk.segment(0), fs::Permissions::from_mode(0o640)).unwrap();
    writer.use_hot_segments(&place(&log.memory.0, 4)).unwrap();
    let mode = |path: &Path| path.metadata().unwrap().mode() & 0o777;
    assert_eq!(mode(&log.disk.0.join("hot")), 0o750);
    await_next_segment(&writer);
    assert_eq!(log.hot_files().iter().map(|path| mode(path)).collect::<Vec<_>>(), [0o640; 2]);
}

#[test]
fn removed_hot_segments_are_reported_and_their_frames_still_reach_the_files() {
    let log = HotLog::new();
    let mut writer = log.start();
    commit(&mut writer, 7);
    log.hot_files().iter().try_for_each(fs::remove_file).unwrap();
    let said = log.reader().next_frame().unwrap_err().to_string();
    assert!(said.contains("the same view of that directory"), "{said}");
    assert_matches!(writer.reader().check_hot_segments(), Err(StoreError::HotRemoved { .. }));
    drop(writer);
    assert_eq!(log.last_record_in_files(), 7);
}

#[test]
fn a_copy_of_a_log_does_not_use_the_hot_segments_of_the_original() {
    let log = HotLog::new();
    let mut writer = log.start();
    commit(&mut writer, 7);
    writer.sync().unwrap();
    let copy = Scratch::on_disk();
    let mut cp = std::process::Command::new("cp");
    assert!(cp.arg("-a").arg(log.disk.0.join(".")).arg(&copy.0).status().unwrap().success());
    commit(&mut writer, 7);

    let (mut copied, recovered) = open(&copy.0).unwrap();
    assert_eq!(recovered.records, 7);
    copied.use_hot_segments(&place(&Scratch::new().0, 4)).unwrap();
    drop(copied);
    assert_eq!(read_on(&mut log.reader()), 14);
}
