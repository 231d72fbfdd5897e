//! The event store with real files: reading, damage, the death of processes, and full disks.

#![allow(clippy::unwrap_used, clippy::print_stdout)]

mod crash;
mod cutting;
mod damage;
mod following;
mod hot;
mod process;
mod reading;
mod repair;
mod retirement;
mod survey;
mod tailing;
mod tools;
mod venue;

use std::fs;
use std::path::{Path, PathBuf};

use rialto::event_store::{LogKind, Options, Recovered, StoreError, Writer};
use rialto::types::{Cause, FrameHeader, FrameKind, Line, Nanos, Position};

const SEGMENT: u64 = 1 << 20;

/// A temporary directory for a test.
struct Scratch(
    PathBuf,
    #[expect(dead_code, reason = "removes the directory")] rialto_harness::Scratch,
);

impl Scratch {
    /// Creates the directory in memory, where syncing costs nothing. For logs only.
    fn new() -> Self {
        Self::within(Path::new("/dev/shm"))
    }

    fn on_disk() -> Self {
        Self::within(Path::new(env!("CARGO_TARGET_TMPDIR")))
    }

    fn within(parent: &Path) -> Self {
        let directory = rialto_harness::Scratch::within(parent).unwrap();
        Self(directory.to_path_buf(), directory)
    }

    fn segment(&self, number: u64) -> PathBuf {
        self.0.join(format!("{number:08}.seg"))
    }

    /// Removes the positions file, as after a reboot or a copy to another machine. The commit
    /// position is then unknown.
    fn forget_positions(&self) {
        fs::remove_file(self.0.join("positions")).unwrap();
    }

    /// Closes the log, and leaves it as a log of an earlier boot.
    fn reboot<W>(&self, writer: W) {
        drop(writer);
        self.forget_positions();
    }

    /// The contents of every file.
    fn contents(&self) -> Vec<(PathBuf, Vec<u8>)> {
        let paths = fs::read_dir(&self.0).unwrap().map(|entry| entry.unwrap().path());
        let mut files: Vec<_> = paths.map(|path| (path.clone(), fs::read(path).unwrap())).collect();
        files.sort();
        files
    }

    fn restore(&self, contents: &[(PathBuf, Vec<u8>)]) {
        for entry in fs::read_dir(&self.0).unwrap() {
            fs::remove_file(entry.unwrap().path()).unwrap();
        }
        for (path, bytes) in contents {
            fs::write(path, bytes).unwrap();
        }
    }
}

fn options() -> Options {
    Options::new(LogKind::Commands, SEGMENT)
}

fn open(directory: &Path) -> Result<(Writer, Recovered), StoreError> {
    Writer::open(directory, options())
}

/// An empty log in memory.
fn new_log() -> (Scratch, Writer) {
    let scratch = Scratch::new();
    let (writer, _) = open(&scratch.0).unwrap();
    (scratch, writer)
}

/// The record with this sequence: one to three lines with unique contents.
fn record(sequence: u64) -> Vec<Line> {
    let lines = 1 + sequence % 3;
    let mut record: Vec<Line> = (0..lines)
        .map(|line| Line([u8::try_from((sequence * 7 + line) % 251).unwrap(); 64]))
        .collect();
    record[0].0[0] = 1;
    record[0].0[1] = u8::try_from(lines).unwrap();
    record[0].0[8..16].copy_from_slice(&sequence.to_le_bytes());
    record
}

/// The next frame of `writer` with `count` records, sealed but not appended.
fn next_frame(writer: &Writer, count: u16) -> (FrameHeader, Vec<Line>) {
    let mut chain = *writer.chain();
    let first = chain.next_sequence;
    let payload: Vec<Line> = (first..first + u64::from(count)).flat_map(record).collect();
    let index = chain.index + 1;
    let cause = Cause { index, term: 1, time: Nanos(index * 1_000) };
    (chain.seal(FrameKind::Normal, cause, count, &payload), payload)
}

/// Appends a frame of `count` records, and returns its position.
fn append(writer: &mut Writer, count: u16) -> Position {
    let (header, payload) = next_frame(writer, count);
    writer.append(&header, &payload).unwrap();
    header.start
}

/// Appends frames of `count` records until the log reaches `end`.
fn append_to(writer: &mut Writer, end: u64, count: u16) {
    while writer.chain().end.0 < end {
        append(writer, count);
    }
}

/// Appends a frame of `count` records, and commits the log.
fn commit(writer: &mut Writer, count: u16) {
    append(writer, count);
    commit_all(writer);
}

fn commit_all(writer: &mut Writer) {
    let end = writer.chain().end;
    writer.commit(end);
}
