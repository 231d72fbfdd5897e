//! A process that dies at any byte while it writes. The test applies its writes, in their order, to
//! a copy of the log up to each byte. The next process must find the log before the frame or with
//! the whole frame, and continue it.

use std::fs;
use std::path::PathBuf;

use super::{SEGMENT, Scratch, append, commit, commit_all, new_log, next_frame, open};
use rialto::event_store::Recovered;
use rialto::types::{FRAME_HEADER_BYTES, FrameHeader, FrameSink as _, Line, Position};
use zerocopy::IntoBytes as _;

/// Writes in order, each with its position and bytes.
type Stores = Vec<(u64, Vec<u8>)>;

/// The writes of an append: the records first, the header last.
fn stores(header: &FrameHeader, payload: &[Line]) -> Stores {
    let start = header.start.0;
    let records = Line::bytes(payload).to_vec();
    vec![(start + FRAME_HEADER_BYTES as u64, records), (start, header.as_bytes().to_vec())]
}

/// The contents of the segment file after the first `count` bytes of `stores`.
fn played(before: &[u8], stores: &Stores, mut count: usize) -> Vec<u8> {
    let mut file = before.to_vec();
    for (at, bytes) in stores {
        let at = usize::try_from(at % SEGMENT).unwrap();
        let part = bytes.len().min(count);
        file[at..at + part].copy_from_slice(&bytes[..part]);
        count -= part;
    }
    file
}

/// Opens a log after a simulated reboot, and checks that it can be continued.
fn reopened(scratch: &Scratch, what: &str) -> Recovered {
    let (mut writer, recovered) = open(&scratch.0).unwrap_or_else(|e| panic!("{what}: {e}"));
    commit(&mut writer, 3);
    let end = *writer.chain();
    scratch.reboot(writer);
    let (_, again) = open(&scratch.0).unwrap_or_else(|e| panic!("{what}, a second time: {e}"));
    assert_eq!((again.chain, again.torn), (end, None), "{what}");
    recovered
}

/// Simulates the process's death at every byte of the log's next frame.
fn dies_at_every_byte(scratch: &Scratch, count: u16) {
    let (writer, before) = open(&scratch.0).unwrap();
    let (header, payload) = next_frame(&writer, count);
    scratch.reboot(writer);
    let whole = scratch.contents();
    let path = scratch.segment(header.start.0 / SEGMENT);
    let segment = fs::read(&path).unwrap();
    let stores = stores(&header, &payload);
    let all = FRAME_HEADER_BYTES + Line::bytes(&payload).len();
    let finished = played(&segment, &stores, all);
    for stored in 0..=all {
        scratch.restore(&whole);
        let file = played(&segment, &stores, stored);
        fs::write(&path, &file).unwrap();
        let what = format!("{stored} of {all} bytes");
        let recovered = reopened(scratch, &what);
        let frames = before.frames + u64::from(file == finished);
        assert_eq!(recovered.frames, frames, "{what}");
        assert_eq!(recovered.torn.is_some(), file != finished && stored > 0, "{what}");
        assert!(recovered.torn.is_none_or(|torn| torn.position == header.start), "{what}");
    }
}

#[test]
fn a_process_that_dies_within_a_frame_leaves_the_log_before_it_or_with_it() {
    let (scratch, mut writer) = new_log();
    for _ in 0..3 {
        append(&mut writer, 4);
    }
    drop(writer);
    dies_at_every_byte(&scratch, 3);
}

#[test]
fn a_process_that_dies_within_the_first_frame_of_a_log_or_segment_does_too() {
    let scratch = Scratch::new();
    drop(open(&scratch.0).unwrap());
    dies_at_every_byte(&scratch, 1);

    let (scratch, mut writer) = new_log();
    while next_frame(&writer, 1).0.start.0 < SEGMENT {
        append(&mut writer, 300);
    }
    assert!(writer.chain().end < Position(SEGMENT));
    drop(writer);
    dies_at_every_byte(&scratch, 1);
}

#[test]
fn frames_written_in_their_place_are_those_that_are_appended() {
    let (appended, in_place) = (Scratch::new(), Scratch::new());
    let (mut one, mut other) = (open(&appended.0).unwrap().0, open(&in_place.0).unwrap().0);
    while one.chain().end < Position(2 * SEGMENT) {
        let (header, payload) = next_frame(&one, 300);
        one.append(&header, &payload).unwrap();
        let mut chain = *other.chain();
        assert_eq!(chain.follow(&header, &payload), Ok(()));
        other.room(header.start).unwrap()[..payload.len()].copy_from_slice(&payload);
        other.sealed_in_room(&header, &chain).unwrap();
    }
    commit_all(&mut other);
    let mut reader = other.reader();
    while let Some(frame) = reader.next_frame().unwrap() {
        assert!(frame.end() <= one.chain().end);
    }
    assert_eq!((reader.position(), other.chain()), (one.chain().end, one.chain()));
    drop((one, other));
    for number in 0..3 {
        let segments = [&appended, &in_place].map(|log| fs::read(log.segment(number)).unwrap());
        assert!(segments[0] == segments[1], "segment {number}");
    }
}

#[test]
fn a_process_that_dies_while_it_fills_a_frame_in_its_place_leaves_the_log_before_it() {
    let (scratch, mut writer) = new_log();
    commit(&mut writer, 4);
    let end = *writer.chain();
    writer.room(end.next_start()).unwrap().fill(Line([7; 64]));
    drop(writer);
    let (mut writer, recovered) = open(&scratch.0).unwrap();
    let torn = recovered.torn.expect("there are records without a frame");
    assert_eq!((recovered.chain, torn.frames, torn.bytes), (end, 0, 1 << 16));
    append(&mut writer, 1);
    drop(writer);
    assert_eq!(open(&scratch.0).unwrap().1.torn, None);
}

#[test]
fn a_process_that_dies_while_it_prepares_a_segment_leaves_a_log_that_opens() {
    let (scratch, mut writer) = new_log();
    for _ in 0..3 {
        append(&mut writer, 4);
    }
    scratch.reboot(writer);
    let whole = scratch.contents();
    let path: PathBuf = scratch.segment(1);
    let header = fs::read(&path).unwrap()[..64].to_vec();
    let blank = vec![0; usize::try_from(SEGMENT).unwrap()];
    // The file is allocated in part, or completely but with a part of its header.
    let lengths = [0, 1, 63, 64, 65, 4_096, 700_001].map(|length| blank[..length].to_vec());
    let headers = (0..=header.len()).map(|bytes| [&header[..bytes], &blank[bytes..]].concat());
    for (case, file) in lengths.into_iter().chain(headers).enumerate() {
        scratch.restore(&whole);
        fs::write(&path, file).unwrap();
        let recovered = reopened(&scratch, &format!("case {case}"));
        assert_eq!((recovered.frames, recovered.torn), (3, None), "case {case}");
        assert_eq!(fs::metadata(&path).unwrap().len(), SEGMENT, "case {case}");
    }
}
