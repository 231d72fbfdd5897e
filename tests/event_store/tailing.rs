//! The view that a program beside a node has of the logs: whether they advance, and whether they
//! are still those that it has read.

use std::assert_matches;
use std::fs;
use std::path::Path;

use rialto::event_store::{Cursor, LogTail, Place, Stall, TailState, Writer};

use super::{Scratch, commit, new_log, open};

/// The writers of a node's two logs, each after one more frame.
fn node(logs: &Path) -> [Writer; 2] {
    ["commands", "events"].map(|name| {
        let (mut writer, _) = open(&logs.join(name)).unwrap();
        commit(&mut writer, 1);
        writer
    })
}

fn cursor_at_end(writer: &Writer) -> Cursor {
    let mut reader = writer.reader();
    while reader.next_frame().unwrap().is_some() {}
    Cursor::of(&reader).unwrap().unwrap()
}

#[test]
fn logs_are_stalled_while_their_node_is_away_and_replaced_by_a_restore() {
    let scratch = Scratch::new();
    let logs = scratch.0.as_path();
    assert!(LogTail::open(logs).unwrap().is_none());
    let running = node(logs);
    let mut tail = LogTail::open(logs).unwrap().unwrap();
    assert_eq!(tail.state_now(), TailState::Live);

    drop(running);
    assert_eq!(tail.state_now(), TailState::Stalled(Stall::NoWriter));
    let running = node(logs);
    // The log time of these frames is not the clock's.
    assert_matches!(tail.state_now(), TailState::Live | TailState::Stalled(Stall::NodeLags));

    drop(running);
    fs::remove_dir_all(logs.join("events")).unwrap();
    assert_eq!(tail.state_now(), TailState::Stalled(Stall::NoWriter));
    let running = node(logs);
    assert_eq!(tail.state_now(), TailState::Replaced);
    drop(running);
    assert_eq!(tail.state_now(), TailState::Replaced);
}

#[test]
fn logs_of_an_earlier_boot_are_left_to_the_node() {
    let scratch = Scratch::new();
    drop(node(&scratch.0));
    fs::remove_file(scratch.0.join("events/positions")).unwrap();
    assert!(LogTail::open(&scratch.0).unwrap().is_none());
}

#[test]
fn a_new_log_is_awaited_until_its_first_segment_is_complete() {
    let scratch = Scratch::new();
    let (mut commands, _) = open(&scratch.0.join("commands")).unwrap();
    commit(&mut commands, 1);
    drop((commands, open(&scratch.0.join("events")).unwrap()));
    let segments = |log: &str| {
        let files = fs::read_dir(scratch.0.join(log)).unwrap().map(|file| file.unwrap().path());
        files.filter(|path| !path.ends_with("positions"))
    };

    // A writer creates its positions file, then the file of its first segment, and then the header.
    segments("events").for_each(|path| fs::write(path, []).unwrap());
    assert!(LogTail::open(&scratch.0).unwrap().is_none());
    segments("events").for_each(|path| fs::remove_file(path).unwrap());
    assert!(LogTail::open(&scratch.0).unwrap().is_none());

    // The same in a log that has had a frame is damage.
    segments("commands").for_each(|path| fs::write(path, []).unwrap());
    let error = LogTail::open(&scratch.0).unwrap_err().to_string();
    assert!(error.contains("no segment has a valid header"), "{error}");
}

#[test]
fn a_cursor_is_found_only_in_a_log_with_the_same_history() {
    let log = |counts: &[u16]| {
        let (scratch, mut writer) = new_log();
        for &count in counts {
            commit(&mut writer, count);
        }
        (scratch, writer)
    };
    let (_scratch, writer) = log(&[1, 2, 3]);
    assert_eq!(Cursor::of(&writer.reader()).unwrap(), None);
    let cursor = cursor_at_end(&writer);
    assert_eq!(cursor.sequence, 6);
    let text = format!("{cursor}\n");
    assert_eq!(text.parse(), Ok(cursor));
    for length in 0..text.len() - 1 {
        text[..length].parse::<Cursor>().unwrap_err();
    }

    let find = |counts: &[u16]| {
        let (_scratch, writer) = log(counts);
        match cursor.find(&writer.reader()).unwrap() {
            Place::Found(mut reader) => {
                format!("{:?}", reader.next_frame().unwrap().map(|f| f.header.first_sequence))
            }
            other => format!("{other:?}"),
        }
    };
    assert_eq!(find(&[1, 2, 3]), "None");
    assert_eq!(find(&[1, 2, 3, 4]), "Some(7)");
    assert_eq!(find(&[1, 2]), "Shorter");
    assert_eq!(find(&[]), "Shorter");
    // The same records in the same frame, after another past.
    assert_eq!(find(&[2, 1, 3]), "Diverged");
    assert_eq!(find(&[20]), "Diverged");
}
