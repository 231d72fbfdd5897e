//! A checksum does not prove that the numbers of a stored state are in range. The tests of
//! snapshots and checkpoints replace each by extreme ones, and continue a day from the result.
#![allow(missing_debug_implementations, clippy::pedantic, reason = "for tests alone")]

use std::collections::BTreeMap;
use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};

use rialto_event_store::checkpoint::Checkpoint;
use rialto_event_store::{LogKind, Options, Reader, Writer};
use serde::ser::SerializeTuple as _;
use serde::{Serialize, Serializer};

use super::notation::script;
use super::world::{SEGMENT_BYTES, World};
use crate::{FrameList, MEMORY_SEGMENT_BYTES};

/// Fills every part of a state.
pub(super) const MORNING: &str = "\
    fee venue account=2 maker=-1.23 taker=4.56; fee firm ALFA maker=3.33 taker=0; \
    limit firm ALFA ACME OrderQuantity 2000; limit venue USD GrossExposure 1000000.00; \
    limit account 2 SharesPerDay 100000; limit venue DuplicateWindow 1; \
    limit venue SymbolMessageRate 300; limit port A1 MessageRate 500; band ACME 200 for=1s; \
    A1 sell 1 100 ACME @10.00 id=web-7; A1 sell 2 90 ACME @10.00 floor=30; \
    A1 sell 3 100 ACME @10.05 display=N; B1 buy 1 110 ACME @10.00 ioc; \
    bust B1.1 A1.1 erroneous; correct B1.1 A1.2 @10.01 erroneous; \
    A1 short 4 50 CHIP @10.00 account=5; \
    A1 buy 5 100 ACME @9.90 tif=6 expires=20; A1 buy 6 100 ACME @11.00 cross=C; \
    A1 buy 7 10 ACME @9.85 tif=1; A1 sell 8 10 ACME @market tif=1 stop=9.90; \
    phase BOLT opening; B1 buy 2 100 BOLT @10.00; issue ACME account=2; \
    announce ACME 20260303 dividend 0.01; A2 buy 1 1 ACME @9.00; \
    A2 masscancel 2 side=sell; down A2";

/// Uses every part.
pub(super) const AFTERNOON: &str = "\
    B1 buy 3 200 ACME @10.05 ioc; B1 sell 4 110 ACME @9.85 ioc; B1 buy 5 20 CHIP @10.00; \
    A1 sell 9 100 BOLT @10.00 id=web-8; A1 replace 4 by 10 60 @10.01; A1 cancel 10 to 40; \
    deposit 1 1.00 USD; deposit 2 1 ACME; phase BOLT continuous; \
    bust B1.5 A1.4 erroneous; wait 60s; up A2; A2 buy 3 1 ACME @9.00; halt ACME T1; \
    resume ACME; wait 600s; phase ACME closing; phase ACME closed; term 2";

/// Carries the orders and balances into another day.
pub(super) const NEXT_DAY: &str = "\
    day end; day start 20260303; up A1; up B1; A1 buy 1 10 ACME @10.00; \
    B1 sell 1 20 ACME @9.85; day end";

pub(super) fn play(world: &mut World, lines: &str) {
    for line in lines.split("; ") {
        let said = script::run(world, line);
        assert!(!said.iter().any(|event| event.starts_with("refused")), "{line}: {said:?}");
    }
}

/// The largest numbers of these sizes, those just below, and 0, as varints. A signed number has the
/// same bytes as twice its size.
fn extremes(bits: &[u32]) -> impl Iterator<Item = Vec<u8>> {
    let ends = bits.iter().map(|bits| u128::MAX >> (128 - bits));
    let numbers = ends.flat_map(|end| [end, end - 1]).chain([0]);
    numbers.map(|mut number| {
        let mut bytes = Vec::new();
        while number >= 0x80 {
            bytes.push(number.to_le_bytes()[0] | 0x80);
            number >>= 7;
        }
        bytes.push(number.to_le_bytes()[0]);
        bytes
    })
}

/// Replaces the bytes of a stored state from `at` on.
#[derive(Debug)]
pub(super) struct Forgery {
    at: usize,
    replaced: usize,
    number: Vec<u8>,
}

impl Forgery {
    /// Takes each byte as the start of a varint, and replaces that by the [`extremes`].
    pub(super) fn of_varints(stored: &[u8], bits: &[u32]) -> impl Iterator<Item = Self> {
        (0..stored.len()).flat_map(move |at| {
            let replaced = stored[at..].iter().take_while(|byte| **byte >= 0x80).count() + 1;
            extremes(bits).map(move |number| Self { at, replaced, number })
        })
    }

    /// Sets all bits of each byte and of each eight, for the fields that have a fixed size.
    fn of_fields(stored: &[u8]) -> impl Iterator<Item = Self> {
        (0..stored.len())
            .flat_map(|at| [1, 8].map(|size| Self { at, replaced: size, number: vec![0xFF; size] }))
    }

    fn apply(&self, stored: &[u8]) -> Vec<u8> {
        let rest = stored.get(self.at + self.replaced..).unwrap_or_default();
        [&stored[..self.at], &self.number, rest].concat()
    }
}

/// Gives `accepts` each forgery of `stored`. None may cause a panic, and many must be accepted.
pub(super) fn must_survive(
    stored: &[u8],
    forgeries: impl Iterator<Item = Forgery>,
    accepts: impl Fn(&[u8]) -> bool,
) {
    assert!(accepts(stored), "the true state is refused");
    let mut accepted = 0;
    let mut panics = Vec::new();
    for forgery in forgeries {
        let forged = forgery.apply(stored);
        if forged == stored {
            continue;
        }
        match catch_unwind(AssertUnwindSafe(|| accepts(&forged))) {
            Ok(is_accepted) => accepted += usize::from(is_accepted),
            Err(_) => panics.push(forgery),
        }
    }
    assert!(panics.is_empty(), "these have caused a panic: {panics:02x?}");
    assert!(accepted > stored.len() / 4, "only {accepted} got through the day");
}

/// A node's logs at some moment of the scenario.
pub struct Logs {
    events: Writer,
    commands: Writer,
    directory: tempfile::TempDir,
}

impl Logs {
    /// The logs at noon, when the checkpoint is written; in the evening; and after the next day.
    pub fn of_scenario() -> [Self; 3] {
        let mut world = World::open();
        [MORNING, AFTERNOON, NEXT_DAY].map(|lines| {
            play(&mut world, lines);
            Self::of(&world)
        })
    }

    fn of(world: &World) -> Self {
        let directory = scratch();
        let write = |name, options, frames: &FrameList| {
            let (mut log, _) = Writer::open(&directory.path().join(name), options).unwrap();
            for (header, payload) in &frames.0 {
                log.append(header, payload).unwrap();
            }
            log.commit(log.chain().end);
            log
        };
        let events = write("events", Options::new(LogKind::Events, SEGMENT_BYTES), &world.events);
        let options = Options::new(LogKind::Commands, MEMORY_SEGMENT_BYTES);
        let commands = write("commands", options, &world.command_log);
        Self { events, commands, directory }
    }

    /// The directory with both logs.
    pub fn directory(&self) -> &Path {
        self.directory.path()
    }

    pub fn events(&self) -> Reader {
        self.events.reader()
    }

    pub fn commands(&self) -> Reader {
        self.commands.reader()
    }
}

/// A directory in memory, because a search writes its files many thousand times.
pub fn scratch() -> tempfile::TempDir {
    tempfile::tempdir_in("/dev/shm").unwrap()
}

/// Forges each number of the checkpoint in `file`, with a valid seal. `resume` starts a program
/// from it on each of the `logs` in turn, and says whether the program has used the checkpoint.
pub fn no_number_causes_a_panic(file: &Checkpoint, logs: &[Logs], resume: impl Fn(&Logs) -> bool) {
    const SEAL_BYTES: usize = 8;
    let directory = file.path().parent().unwrap();
    let files: BTreeMap<_, _> = paths_in(directory)
        .map(|path| {
            let bytes = fs::read(&path).unwrap();
            (path, bytes)
        })
        .collect();
    let (stored, _seal) = files[file.path()].split_last_chunk::<SEAL_BYTES>().unwrap();
    let forgeries = Forgery::of_varints(stored, &[32, 64, 128]).chain(Forgery::of_fields(stored));
    must_survive(stored, forgeries, |forged| {
        logs.iter().all(|logs| {
            restore(directory, &files);
            file.write(&Verbatim(forged));
            resume(logs)
        })
    });
}

fn paths_in(directory: &Path) -> impl Iterator<Item = PathBuf> {
    fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path())
}

/// Undoes all changes to a directory that had these files.
fn restore(directory: &Path, files: &BTreeMap<PathBuf, Vec<u8>>) {
    fs::create_dir_all(directory).unwrap();
    for added in paths_in(directory).filter(|path| !files.contains_key(path)) {
        fs::remove_file(added).unwrap();
    }
    for (path, bytes) in files {
        fs::write(path, bytes).unwrap();
    }
}

/// Bytes that are serialized without their length.
struct Verbatim<'a>(&'a [u8]);

impl Serialize for Verbatim<'_> {
    fn serialize<S: Serializer>(&self, output: S) -> Result<S::Ok, S::Error> {
        let mut tuple = output.serialize_tuple(self.0.len())?;
        for byte in self.0 {
            tuple.serialize_element(byte)?;
        }
        tuple.end()
    }
}
