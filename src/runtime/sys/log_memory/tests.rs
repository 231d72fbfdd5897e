//! Tests the rules of a log's memory with real files.

use std::fs;

use super::*;
use crate::sys::log_positions::{POSITIONS_FILE, committed_in_this_boot};

const SEGMENT: u64 = 1 << 20;

/// A log in a directory that is removed when dropped.
struct Scratch(tempfile::TempDir);

impl Scratch {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn writer(&self) -> LogWriter {
        let lock = DirectoryLock::exclusive(self.0.path()).unwrap().unwrap();
        LogWriter::start(lock, SEGMENT, Position::FIRST, Position::FIRST).unwrap()
    }
}

#[test]
fn readers_get_only_committed_lines() {
    let scratch = Scratch::new();
    let mut writer = scratch.writer();
    let segment = writer.log().create_segment(0, Line::ZERO, Pace::AtOnce).unwrap();
    let other = LogMemory::live(scratch.0.path(), SEGMENT).unwrap().unwrap();
    let theirs = other.segment(0).unwrap();
    writer.write(&segment, Position(64), &[Line([7; 64]); 2]);
    writer.append(Position(192));
    assert_eq!((segment.lines(Position(64), 1), theirs.lines(Position(64), 1)), (None, None));
    writer.commit(Position(128));
    let seen: &[Line] = &[Line([7; 64])];
    assert_eq!(segment.lines(Position(64), 1), Some(seen));
    assert_eq!(theirs.lines(Position(64), 1), Some(seen));
    assert_eq!(theirs.lines(Position(64), 2), None);
    assert_eq!(theirs.lines(Position(128), 1), None);
    assert_eq!(theirs.lines(Position(64), usize::MAX), None);
    assert_eq!((other.committed(), other.appended()), (Some(Position(128)), Some(Position(192))));
}

#[test]
#[should_panic(expected = "before the append position")]
fn a_write_before_the_append_position_panics() {
    let scratch = Scratch::new();
    let mut writer = scratch.writer();
    let segment = writer.log().create_segment(0, Line::ZERO, Pace::AtOnce).unwrap();
    writer.append(Position(192));
    writer.write(&segment, Position(128), &[Line::ZERO]);
}

#[test]
#[should_panic(expected = "a write stays in its segment")]
fn a_write_outside_its_segment_panics() {
    let scratch = Scratch::new();
    let mut writer = scratch.writer();
    let segment = writer.log().create_segment(0, Line::ZERO, Pace::AtOnce).unwrap();
    writer.write(&segment, Position(SEGMENT - 64), &[Line::ZERO; 2]);
}

#[test]
#[should_panic(expected = "not between")]
fn a_commit_after_the_append_position_panics() {
    let scratch = Scratch::new();
    let mut writer = scratch.writer();
    writer.append(Position(128));
    writer.commit(Position(192));
}

#[test]
fn a_reader_knows_the_state_of_the_writer() {
    let scratch = Scratch::new();
    let writer = scratch.writer();
    let reader = LogMemory::live(scratch.0.path(), SEGMENT).unwrap().unwrap();
    assert_eq!(reader.writer().unwrap(), WriterState::Lives);
    assert_eq!(writer.log().writer().unwrap(), WriterState::Lives);
    drop(writer);
    assert_eq!(reader.writer().unwrap(), WriterState::Closed);
    let writer = scratch.writer();
    assert_eq!(reader.writer().unwrap(), WriterState::Lives);
    std::thread::spawn(move || {
        let _held = writer;
        panic!("stands for a process that dies");
    })
    .join()
    .unwrap_err();
    assert_eq!(reader.writer().unwrap(), WriterState::Died);
    let _again = scratch.writer();
    assert_eq!(reader.writer().unwrap(), WriterState::Lives);
}

#[test]
fn the_commit_position_survives_its_writer_but_not_a_reboot() {
    let scratch = Scratch::new();
    let mut writer = scratch.writer();
    writer.append(Position(128));
    writer.commit(Position(128));
    drop(writer);
    assert_eq!(committed_in_this_boot(scratch.0.path()).unwrap(), Some(Position(128)));
    let path = scratch.0.path().join(POSITIONS_FILE);
    let mut bytes = fs::read(&path).unwrap();
    bytes[16] ^= 1;
    fs::write(&path, bytes).unwrap();
    assert_eq!(committed_in_this_boot(scratch.0.path()).unwrap(), None);
    assert_eq!(scratch.writer().committed(), Position::FIRST);
}

#[test]
fn the_commit_position_does_not_survive_an_unmount() {
    let scratch = Scratch::new();
    let mut writer = scratch.writer();
    writer.append(Position(128));
    writer.commit(Position(128));
    drop(writer);
    // Simulates an unmounted file system: another file with the same bytes, and another mount id.
    let [path, copy] = [POSITIONS_FILE, "copy"].map(|name| scratch.0.path().join(name));
    fs::copy(&path, &copy).unwrap();
    fs::rename(&copy, &path).unwrap();
    let mut bytes = fs::read(&path).unwrap();
    bytes[26 * 8] ^= 1;
    fs::write(&path, bytes).unwrap();
    assert_eq!(committed_in_this_boot(scratch.0.path()).unwrap(), None);
    assert_eq!(scratch.writer().committed(), Position::FIRST);
}

#[test]
fn an_incomplete_last_line_is_filled_with_zeroes() {
    let scratch = Scratch::new();
    fs::write(segment_path(scratch.0.path(), 0), [7; 100]).unwrap();
    let lock = DirectoryLock::shared(scratch.0.path()).unwrap().unwrap();
    let log = LogMemory::frozen(lock, SEGMENT);
    let segment = log.segment(0).unwrap();
    let [whole, cut] = segment.lines_from(Position(0)) else { panic!("two lines") };
    assert_eq!(whole.0, [7; 64]);
    assert_eq!((&cut.0[..36], &cut.0[36..]), (&[7; 36][..], &[0; 28][..]));
    assert!(segment.lines_from(Position(128)).is_empty());
    drop(segment);
    assert!(log.into_lock().is_some());
}

#[test]
fn appended_lines_are_copied_across_segments_before_their_commit() {
    let scratch = Scratch::new();
    let mut writer = scratch.writer();
    let boundary = Position(writer.log().segment_bytes());
    let last_line = Position(boundary.0 - 64);
    let first = writer.log().create_segment(0, Line::ZERO, Pace::AtOnce).unwrap();
    let second = writer.log().create_segment(1, Line([2; 64]), Pace::AtOnce).unwrap();
    writer.write(&first, last_line, &[Line([1; 64])]);
    writer.write(&second, boundary.plus(64), &[Line([3; 64])]);
    writer.append(boundary.plus(128));
    let mut copied = [Line::ZERO; 3];
    writer.appended_lines().copy(last_line, &mut copied).unwrap();
    assert_eq!(copied, [1, 2, 3].map(|byte| Line([byte; 64])));
}

#[test]
#[should_panic(expected = "beyond the append position")]
fn a_copy_of_retracted_lines_panics() {
    let scratch = Scratch::new();
    let mut writer = scratch.writer();
    let _segment = writer.log().create_segment(0, Line::ZERO, Pace::AtOnce).unwrap();
    writer.append(Position(256));
    writer.retract(Position(128));
    let _ = writer.appended_lines().copy(Position(128), &mut [Line::ZERO]);
}
