//! How many segments a writer prepares ahead of a log that grows quickly.

use rialto::event_store::Writer;
use rialto::types::Position;
use rialto_site::eventually;

use super::{SEGMENT, Scratch, append, open};

/// The limit for segments of this size.
const AHEAD_MAX: u64 = 16;

/// Appends until the log has entered `count` further segments, and returns the last one's number.
fn fill(writer: &mut Writer, count: u64) -> u64 {
    let last = writer.chain().end.0 / SEGMENT + count;
    while writer.chain().end.0 / SEGMENT < last {
        append(writer, 200);
    }
    last
}

/// Fills some segments, and returns how many were prepared ahead when the writer was closed.
fn prepared_after_a_burst(scratch: &Scratch, disk_percent_max: Option<u8>) -> usize {
    let (mut writer, _) = open(&scratch.0).unwrap();
    if let Some(percent) = disk_percent_max {
        writer.prepare_more_segments(percent);
    }
    let current = fill(&mut writer, 8);
    eventually("the next segment is prepared", || scratch.segment(current + 1).exists());
    // The preparer finishes the segment that it is working on.
    drop(writer);
    (1..=AHEAD_MAX).filter(|ahead| scratch.segment(current + ahead).exists()).count()
}

#[test]
fn a_fast_log_on_a_disk_gets_more_segments_and_opens_again_with_them() {
    let scratch = Scratch::on_disk();
    let (mut writer, _) = open(&scratch.0).unwrap();
    writer.prepare_more_segments(100);
    let mut current = 0;
    eventually("several segments are prepared", || {
        current = fill(&mut writer, 1);
        scratch.segment(current + 3).exists()
    });
    writer.commit(writer.chain().end);
    let chain = *writer.chain();
    scratch.reboot(writer);
    assert!(!scratch.segment(current + AHEAD_MAX + 1).exists());

    let (mut writer, _) = open(&scratch.0).unwrap();
    assert_eq!(*writer.chain(), chain);
    fill(&mut writer, AHEAD_MAX + 2);
}

#[test]
fn a_writer_prepares_one_segment_by_default() {
    assert_eq!(prepared_after_a_burst(&Scratch::on_disk(), None), 1);
}

#[test]
fn a_log_in_memory_gets_one_segment() {
    assert_eq!(prepared_after_a_burst(&Scratch::new(), Some(100)), 1);
}

#[test]
fn no_further_segment_takes_the_disk_to_its_limit() {
    assert_eq!(prepared_after_a_burst(&Scratch::on_disk(), Some(1)), 1);
}

#[test]
fn released_segments_are_retired_while_prepared_ones_are_left() {
    let scratch = Scratch::on_disk();
    let (mut writer, _) = open(&scratch.0).unwrap();
    writer.prepare_more_segments(100);
    eventually("several segments are prepared", || {
        scratch.segment(fill(&mut writer, 1) + 6).exists()
    });
    // The burst is over, so the preparer has nothing to do for the next segments.
    writer.prepare_more_segments(1);
    fill(&mut writer, 1);
    writer.commit(writer.chain().end);
    writer.retirement().below(Position(SEGMENT));
    fill(&mut writer, 1);
    eventually("the first segment is retired", || !scratch.segment(0).exists());
}
