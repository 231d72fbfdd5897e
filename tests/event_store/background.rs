//! Background syncing of a log: the durable position it reports, page by page and at the end.

use rialto::event_store::{BackgroundSync, BackgroundSyncParts, Reader, Watermark, Writer};
use rialto::types::Position;

use super::{SEGMENT, Scratch, append, append_to, commit, commit_all, open};

const PAGE: u64 = 4096;
const NOTHING: Watermark = Watermark { position: Position::FIRST, sequence: 1 };

fn follow(log: &Scratch, durable: Watermark) -> BackgroundSync {
    BackgroundSync::open(BackgroundSyncParts {
        reader: Reader::open(&log.0).unwrap(),
        durable,
        writers_reader: None,
    })
    .unwrap()
}

fn end(writer: &Writer) -> Watermark {
    let chain = writer.chain();
    Watermark { position: chain.end, sequence: chain.next_sequence }
}

#[test]
fn pages_before_the_writers_page_are_durable_up_to_the_last_whole_frame() {
    let scratch = Scratch::on_disk();
    let (mut writer, _) = open(&scratch.0).unwrap();
    let mut log = follow(&scratch, NOTHING);
    let mut ends = vec![NOTHING];
    for frame in 0..3_000 {
        commit(&mut writer, 1 + frame % 64);
        ends.push(end(&writer));
        let page = Position(writer.committed().0 / PAGE * PAGE);
        let expected = ends.iter().rfind(|end| end.position <= page);
        assert_eq!(log.sync().unwrap(), *expected.unwrap_or(&NOTHING), "frame {frame}");
        // Only the last page, and a frame that extends into it, still wait.
        ends.drain(..ends.len().saturating_sub(100));
    }
    assert!(writer.chain().end.0 > 4 * SEGMENT, "few segments");
    assert_eq!(log.sync_all().unwrap(), end(&writer));
    assert_eq!(log.sync_all().unwrap(), end(&writer));
}

#[test]
fn frames_that_are_not_committed_are_not_durable() {
    let scratch = Scratch::on_disk();
    let (mut writer, _) = open(&scratch.0).unwrap();
    let mut log = follow(&scratch, NOTHING);
    for _ in 0..10 {
        append(&mut writer, 200);
    }
    assert_eq!(log.sync_all().unwrap(), NOTHING);
    commit_all(&mut writer);
    assert_eq!(log.sync_all().unwrap(), end(&writer));
}

#[test]
fn syncing_continues_from_the_durable_position_and_includes_data_only_in_memory() {
    let scratch = Scratch::on_disk();
    let (mut writer, _) = open(&scratch.0).unwrap();
    commit(&mut writer, 7);
    let durable = follow(&scratch, NOTHING).sync_all().unwrap();
    append_to(&mut writer, 3 * SEGMENT, 300);
    commit_all(&mut writer);
    drop(writer);

    let (mut writer, _) = open(&scratch.0).unwrap();
    commit_all(&mut writer);
    let mut log = follow(&scratch, durable);
    let pages = log.sync().unwrap();
    assert!(pages.position.0 > 3 * SEGMENT - 2 * PAGE - 300 * 192, "{pages:?}");
    assert_eq!(log.sync_all().unwrap(), end(&writer));
    // The durable position may be unknown, or already at the end.
    for durable in [Watermark { position: Position(0), sequence: 1 }, end(&writer)] {
        assert_eq!(follow(&scratch, durable).sync_all().unwrap(), end(&writer));
    }
}
