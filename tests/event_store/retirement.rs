//! Removing old segments: which ones are kept, who can still read them, and the errors for readers
//! that need a removed one.

use std::assert_matches;
use std::fs::{self, File};
use std::hint::black_box;
use std::os::unix::fs::MetadataExt as _;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

use rialto::event_store::{
    Cursor, Known, Options, Place, Reader, RepairError, Retention, StoreError, Watermark, Writer,
    is_blank_log, repair, survey, survey_knowing,
};
use rialto::types::{Nanos, Position};

use super::{SEGMENT, Scratch, commit, new_log, open, options, record};

/// Appends and commits until the log reaches `end`.
fn fill_to(writer: &mut Writer, end: u64) {
    while writer.chain().end.0 < end {
        commit(writer, 200);
    }
}

/// Allows the removal of everything before `position`, and waits until the segments `gone` are
/// removed.
fn retire(scratch: &Scratch, writer: &mut Writer, position: u64, gone: std::ops::Range<u64>) {
    writer.retirement().below(Position(position));
    // Segments are removed when the next one is created.
    let segment = writer.chain().end.0 / SEGMENT;
    fill_to(writer, (segment + 1) * SEGMENT + 100);
    rialto_harness::eventually("the segments are removed", || {
        !gone.clone().any(|number| scratch.segment(number).exists())
            && scratch.segment(segment + 2).exists()
    });
}

/// Reads all records from the reader's position on. Returns the first sequence, and the next one
/// after the last.
fn read_on(reader: &mut Reader) -> (u64, u64) {
    let (mut first, mut next) = (None, 0);
    while let Some(frame) = reader.next_frame().unwrap() {
        for found in frame.records() {
            let found = found.unwrap();
            assert_eq!(found.lines, record(found.sequence));
            first.get_or_insert(found.sequence);
            next = found.sequence + 1;
        }
    }
    (first.unwrap_or(next), next)
}

#[test]
fn a_cursor_in_a_removed_segment_is_found_only_if_nothing_after_it_is_gone() {
    let (scratch, mut writer) = new_log();
    fill_to(&mut writer, 2 * SEGMENT);
    let (mut reader, mut cursors) = (writer.reader(), Vec::new());
    while let Some(frame) = reader.next_frame().unwrap().filter(|f| f.end().0 <= SEGMENT) {
        cursors.push(Cursor::after(&frame));
    }
    drop(reader);
    retire(&scratch, &mut writer, SEGMENT + 500, 0..1);
    let log = Reader::open(&scratch.0).unwrap();
    let [.., earlier, last] = cursors[..] else { panic!("a segment has many frames") };
    let Place::Found(mut reader) = last.find(&log).unwrap() else { panic!("nothing is missing") };
    assert_eq!(read_on(&mut reader).0, last.sequence + 1);
    let place = earlier.find(&log).unwrap();
    assert!(matches!(place, Place::Retired { first } if first == last.sequence + 1), "{place:?}");
}

#[test]
fn a_log_without_its_first_segments_is_continued_recovered_and_read() {
    let (scratch, mut writer) = new_log();
    fill_to(&mut writer, 4 * SEGMENT + 100);
    retire(&scratch, &mut writer, 3 * SEGMENT + 500, 0..3);
    let next = writer.chain().next_sequence;
    let mut there = Reader::open(&scratch.0).unwrap();
    let begins = there.beginning();
    assert_eq!((begins.end, there.position()), (Position(3 * SEGMENT), Position(3 * SEGMENT)));
    for mut reader in [writer.reader(), there.clone()] {
        assert_eq!(read_on(&mut reader), (begins.next_sequence, next));
    }
    assert!(scratch.segment(3).exists());

    // The log also opens in later boots, repeatedly.
    let end = *writer.chain();
    drop(writer);
    for boot in 0..2 {
        let (writer, recovered) = open(&scratch.0).unwrap();
        assert_eq!((recovered.chain, recovered.torn), (end, None), "boot {boot}");
        assert_eq!(recovered.records, next - begins.next_sequence);
        let mut reader = writer.reader();
        reader.seek(writer.committed()).unwrap();
        assert_eq!(reader.position(), if boot == 0 { end.end } else { begins.end });
        drop((writer, reader));
        scratch.forget_positions();
    }
    assert_eq!(read_on(&mut Reader::open(&scratch.0).unwrap()), (begins.next_sequence, next));
    let found = survey(&scratch.0, |_| ()).unwrap();
    assert_eq!(found.first.unwrap().first_sequence, begins.next_sequence);
    assert_eq!((found.segments[0].number, found.end()), (3, end.end));
    assert!(found.damage.is_none() && !is_blank_log(&scratch.0).unwrap());
    there.seek_to_sequence(next - 1).unwrap();
}

#[test]
fn a_reader_that_needs_a_removed_segment_is_told_where_it_can_continue() {
    let (scratch, mut writer) = new_log();
    let mut early = Reader::open(&scratch.0).unwrap();
    fill_to(&mut writer, SEGMENT / 2);
    // The reader holds the first segment, which stays readable for it.
    let first = early.next_frame().unwrap().unwrap().header.first_sequence;
    assert_eq!(first, 1);
    fill_to(&mut writer, 4 * SEGMENT + 100);
    let (mut other, last) = (Reader::open(&scratch.0).unwrap(), writer.chain().next_sequence - 1);
    retire(&scratch, &mut writer, 3 * SEGMENT, 0..3);
    // Later records are found even if a reader does not know the log's new beginning yet.
    other.seek_to_sequence(last).unwrap();
    let mut sequence = 201;
    let error = loop {
        match early.next_frame() {
            Ok(Some(frame)) => {
                assert_eq!(frame.header.first_sequence, sequence);
                for found in frame.records() {
                    assert_eq!(found.unwrap().lines, record(sequence));
                    sequence += 1;
                }
            }
            Ok(None) => panic!("the reader must not reach the end of the log"),
            Err(error) => break error,
        }
    };
    let begins = early.beginning();
    let StoreError::Retired { position, first, sequence: go_on } = error else { panic!("{error}") };
    assert_eq!((position, first), (Position(SEGMENT + 64), Position(3 * SEGMENT)));
    assert_eq!(go_on, begins.next_sequence);
    let said = error.to_string();
    assert!(said.contains(&format!("from sequence {go_on}")), "{said}");
    assert!(sequence < go_on, "only the first segment can be read completely");

    for asked in [1, sequence, go_on - 1] {
        let refused = early.seek_to_sequence(asked).unwrap_err();
        assert!(matches!(refused, StoreError::Retired { sequence, .. } if sequence == go_on));
    }
    let refused = early.seek(Position(SEGMENT)).unwrap_err();
    assert_matches!(refused, StoreError::Retired { .. }, "{refused}");
    let refused = early.record_at(Position(2 * SEGMENT + 128)).unwrap_err();
    assert_matches!(refused, StoreError::Retired { .. }, "{refused}");
    early.seek_to_sequence(go_on).unwrap();
    assert_eq!(read_on(&mut early), (go_on, writer.chain().next_sequence));
}

#[test]
fn any_sequence_can_be_found_including_the_next_one() {
    let (scratch, mut writer) = new_log();
    let mut reader = writer.reader();
    reader.seek_to_sequence(1).unwrap();
    assert!(reader.next_frame().unwrap().is_none());
    fill_to(&mut writer, 3 * SEGMENT + 100);
    let next = writer.chain().next_sequence;
    for mut reader in [reader, Reader::open(&scratch.0).unwrap()] {
        for sequence in (1..next).step_by(773).chain([1, next - 1]) {
            reader.seek_to_sequence(sequence).unwrap();
            let header = reader.next_frame().unwrap().unwrap().header;
            let records = header.first_sequence..header.first_sequence + u64::from(header.count);
            assert!(records.contains(&sequence), "{sequence} is not in {records:?}");
        }
        reader.seek_to_sequence(next).unwrap();
        assert!(reader.next_frame().unwrap().is_none());
        let error = reader.seek_to_sequence(next + 1).unwrap_err();
        assert!(matches!(error, StoreError::NoSequence { next: found, .. } if found == next));
    }
}

#[test]
fn the_file_of_a_removed_segment_is_reused_unless_a_reader_holds_it() {
    let (scratch, mut writer) = new_log();
    fill_to(&mut writer, 2 * SEGMENT + 100);
    let inode = |number| fs::metadata(scratch.segment(number)).unwrap().ino();
    // This reader holds the first segment as long as it exists.
    let mut holder = Reader::open(&scratch.0).unwrap();
    let held: Vec<_> = holder.next_frame().unwrap().unwrap().payload.to_vec();
    holder.seek(Position::FIRST).unwrap();
    let first = inode(0);
    retire(&scratch, &mut writer, SEGMENT, 0..1);
    // Segments 3 and 4 exist now. Segment 4 was created when the first one was removed.
    assert_ne!(inode(4), first);
    let second = inode(1);
    retire(&scratch, &mut writer, 2 * SEGMENT, 0..2);
    assert_eq!(inode(5), second);
    let reused = fs::read(scratch.segment(5)).unwrap();
    assert!(reused[64..].iter().all(|&byte| byte == 0), "old data is left in the reused file");
    assert_eq!(holder.next_frame().unwrap().unwrap().payload, held);

    // The reused file is a normal segment.
    fill_to(&mut writer, 7 * SEGMENT);
    let (begins, next) = (writer.reader().beginning(), writer.chain().next_sequence);
    scratch.reboot(writer);
    let (_, recovered) = open(&scratch.0).unwrap();
    assert_eq!((recovered.chain.next_sequence, recovered.torn), (next, None));
    let found = survey(&scratch.0, |_| ()).unwrap();
    assert_eq!(found.records, next - begins.next_sequence);
}

#[test]
fn concurrent_readers_see_every_record_or_an_error_while_segments_are_removed() {
    let (scratch, mut writer) = new_log();
    commit(&mut writer, 200);
    let retirement = writer.retirement();
    let last = 300_000;
    let threads: Vec<_> = (0..3_u64)
        .map(|slow| {
            let mut reader = Reader::open(&scratch.0).unwrap();
            let retired = scratch.0.join("beginning");
            thread::spawn(move || {
                let (mut sequence, mut told) = (1, 0);
                // The last reader starts when the beginning of the log is removed.
                while slow == 2 && !retired.exists() {
                    thread::sleep(Duration::from_millis(1));
                }
                while sequence <= last {
                    match reader.next_frame() {
                        Ok(Some(frame)) => {
                            for found in frame.records() {
                                let found = found.unwrap();
                                assert_eq!(found.sequence, sequence);
                                assert_eq!(found.lines, record(sequence));
                                sequence += 1;
                            }
                            thread::sleep(Duration::from_micros(slow * 400));
                        }
                        Ok(None) => thread::yield_now(),
                        Err(StoreError::Retired { sequence: go_on, .. }) => {
                            assert!(go_on > sequence);
                            told += 1;
                            sequence = go_on;
                            match reader.seek_to_sequence(go_on) {
                                // This segment may be removed already, too.
                                Ok(()) | Err(StoreError::Retired { .. }) => {}
                                Err(error) => panic!("{error}"),
                            }
                        }
                        Err(error) => panic!("{error}"),
                    }
                }
                told
            })
        })
        .collect();
    while writer.chain().next_sequence <= last {
        commit(&mut writer, 200);
        let committed = writer.committed().0;
        retirement.below(Position(committed.saturating_sub(3 * SEGMENT)));
    }
    let told: Vec<u32> = threads.into_iter().map(|thread| thread.join().unwrap()).collect();
    assert!(told[2] > 0, "{told:?}");
    let files = fs::read_dir(&scratch.0).unwrap().count();
    assert!(files < 12, "{files} files are left");
}

#[test]
fn a_log_without_its_first_segments_is_synced_from_its_beginning() {
    let (scratch, mut writer) = new_log();
    fill_to(&mut writer, 2 * SEGMENT + 100);
    // Nothing was synced before, and the first segment no longer exists.
    retire(&scratch, &mut writer, SEGMENT, 0..1);
    writer.sync().unwrap();
    let (committed, begins) = (writer.committed(), writer.reader().beginning());
    let nothing = Watermark { position: Position::FIRST, sequence: 1 };
    assert!(begins.end.0 == SEGMENT && begins.next_sequence > 1);
    let mut reader = Reader::open(&scratch.0).unwrap();
    assert_eq!(reader.checkpoint(nothing, committed).unwrap().position, committed);
    assert_eq!(reader.segment_start(committed).0, committed.0 - committed.0 % SEGMENT);
    assert_eq!(reader.directory(), scratch.0);
}

#[test]
fn a_derived_log_is_cut_to_the_end_of_its_source_and_the_rest_is_saved() {
    let (scratch, mut writer) = new_log();
    let mut ends = Vec::new();
    for _ in 0..5 {
        commit(&mut writer, 200);
        ends.push(*writer.chain());
    }
    drop(writer);
    let last_index = ends[2].index;
    let options = Options { unsynced: u64::MAX, last_index, ..options() };
    // If frames that must exist would be cut, the log is damaged, and nothing is changed.
    let too_far = Options { durable: ends[3].end, ..options };
    let error = Writer::open(&scratch.0, too_far).unwrap_err();
    assert!(error.to_string().contains("after the last valid index"), "{error}");
    // The frames are cut although they were committed in this boot.
    let (writer, recovered) = Writer::open(&scratch.0, options).unwrap();
    assert_eq!((recovered.chain, *writer.chain()), (ends[2], ends[2]));
    let torn = recovered.torn.unwrap();
    assert_eq!(torn.frames, 2);
    let kept = fs::metadata(torn.kept.unwrap()).unwrap().len();
    assert!(kept >= ends[4].end.0 - ends[2].end.0);
    drop(writer);
    assert_eq!(open(&scratch.0).unwrap().1.chain, ends[2]);
}

#[test]
fn a_retention_policy_keeps_at_least_its_bytes_and_its_time() {
    let (_scratch, mut writer) = new_log();
    fill_to(&mut writer, 5 * SEGMENT + 100);
    let mut reader = writer.reader();
    let mut first_of = |number: u64| {
        reader.seek(Position(number * SEGMENT)).unwrap();
        reader.next_frame().unwrap().unwrap().header.time
    };
    let now = first_of(5);
    let second = now.since(first_of(2));
    let (little, all) = (Nanos(0), Nanos::MAX);
    let mut reader = writer.reader();
    let mut below = |bytes, time| Retention { bytes, time }.below(&mut reader, now).unwrap().0;
    assert_eq!(below(SEGMENT, little), 4 * SEGMENT);
    assert_eq!(below(2 * SEGMENT, little), 3 * SEGMENT);
    assert_eq!(below(0, second), SEGMENT, "a frame of that time may be a segment earlier");
    assert_eq!(below(0, Nanos(second.0 - 1)), 2 * SEGMENT);
    assert_eq!([below(0, all), below(u64::MAX, little), below(5 * SEGMENT, second)], [0; 3]);
}

#[test]
fn files_left_by_a_process_that_died_while_removing_segments_do_no_harm() {
    let (scratch, mut writer) = new_log();
    fill_to(&mut writer, 3 * SEGMENT + 100);
    let old: Vec<_> = (0..2).map(|number| fs::read(scratch.segment(number)).unwrap()).collect();
    retire(&scratch, &mut writer, 2 * SEGMENT, 0..2);
    let (begins, next) = (writer.reader().beginning(), writer.chain().next_sequence);
    scratch.reboot(writer);
    // The new beginning was written, but the old files still exist, and a file for reuse was only
    // partly cleared.
    for (number, bytes) in old.iter().enumerate() {
        fs::write(scratch.segment(number as u64), bytes).unwrap();
    }
    fs::write(scratch.0.join("spare"), &old[1][..99_999]).unwrap();
    fs::write(scratch.0.join("beginning.new"), [7; 10]).unwrap();
    assert_eq!(read_on(&mut Reader::open(&scratch.0).unwrap()), (begins.next_sequence, next));
    let (mut writer, recovered) = open(&scratch.0).unwrap();
    assert_eq!((recovered.chain.next_sequence, recovered.torn), (next, None));
    assert!(!scratch.segment(0).exists() && !scratch.segment(1).exists());
    fill_to(&mut writer, 8 * SEGMENT);
    scratch.reboot(writer);
    assert_eq!(open(&scratch.0).unwrap().1.torn, None);
}

#[test]
fn a_log_without_its_first_segments_needs_its_beginning_file() {
    let (scratch, mut writer) = new_log();
    fill_to(&mut writer, 3 * SEGMENT + 100);
    retire(&scratch, &mut writer, 2 * SEGMENT, 0..2);
    scratch.reboot(writer);
    let path = scratch.0.join("beginning");
    let beginning = fs::read(&path).unwrap();
    for bit in 0..beginning.len() * 8 {
        let mut damaged = beginning.clone();
        damaged[bit / 8] ^= 1 << (bit % 8);
        fs::write(&path, damaged).unwrap();
        let error = open(&scratch.0).unwrap_err();
        assert!(matches!(&error, StoreError::Beginning { path: named } if *named == path));
    }
    fs::remove_file(&path).unwrap();
    assert_matches!(open(&scratch.0).unwrap_err(), StoreError::Damaged { .. });
    fs::write(&path, &beginning).unwrap();
    // Nor may the log end where it begins, because a durable frame followed the removed segments.
    for number in 2..6 {
        let _ = fs::remove_file(scratch.segment(number));
    }
    let found = survey_knowing(&scratch.0, Known::NOTHING, |_| ());
    assert_matches!(found, Err(StoreError::NoLog { .. }));
    let error = open(&scratch.0).unwrap_err();
    let StoreError::Damaged { position, .. } = &error else { panic!("{error}") };
    assert_eq!(*position, Position(2 * SEGMENT + 64));
}

#[test]
fn a_log_without_its_first_segments_is_repaired_from_an_older_copy_but_not_the_reverse() {
    let (scratch, mut writer) = new_log();
    fill_to(&mut writer, 4 * SEGMENT + 100);
    let copy = Scratch::new();
    for number in 0..5 {
        fs::copy(scratch.segment(number), copy.segment(number)).unwrap();
    }
    retire(&scratch, &mut writer, 2 * SEGMENT, 0..2);
    let end = writer.chain().end;
    scratch.reboot(writer);
    let whole = fs::read(scratch.segment(3)).unwrap();
    let mut bytes = whole.clone();
    bytes[70_000..90_000].fill(9);
    fs::write(scratch.segment(3), bytes).unwrap();
    let done = repair(&scratch.0, &copy.0, false, |_, _| ()).unwrap();
    assert_eq!((done.repaired.len(), done.end), (1, end));
    assert!(fs::read(scratch.segment(3)).unwrap() == whole);
    File::options().write(true).open(copy.segment(1)).unwrap().set_len(999).unwrap();
    let error = repair(&copy.0, &scratch.0, false, |_, _| ()).unwrap_err();
    assert_matches!(error, RepairError::CopyBegins { .. }, "{error}");
}

/// How often the calling thread has slept.
fn sleeps() -> u64 {
    rialto_harness::process::own_thread().sleeps
}

/// A replica asks for the beginning in each duty cycle, and so do threads of the lowest priority.
#[test]
fn a_thread_that_asks_for_the_beginning_never_waits_for_others_that_do() {
    const OTHERS: usize = 3;
    let (_scratch, writer) = new_log();
    let started = &AtomicUsize::new(0);
    let is_done = &AtomicBool::new(false);
    let slept = thread::scope(|scope| {
        for _ in 0..OTHERS {
            let reader = writer.reader();
            scope.spawn(move || {
                started.fetch_add(1, Ordering::Relaxed);
                while !is_done.load(Ordering::Relaxed) {
                    black_box(reader.beginning());
                }
            });
        }
        let reader = writer.reader();
        while started.load(Ordering::Relaxed) < OTHERS {
            thread::yield_now();
        }
        // The first calls fault in their code, which may sleep.
        black_box(sleeps());
        black_box(reader.beginning());
        let before = sleeps();
        for _ in 0..2_000_000 {
            black_box(reader.beginning());
        }
        let slept = sleeps() - before;
        is_done.store(true, Ordering::Relaxed);
        slept
    });
    assert_eq!(slept, 0);
}
