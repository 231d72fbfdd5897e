//! Measures a log whose commits wait for its journal, with different numbers of commands per write.
//! In turns with it, measures how long a sync of the same number of bytes takes in a plain file.

use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use rialto::event_store::{Durability, Journal, JournalOptions, LogKind, Options, Writer};
use rialto::sys::disk::file::{allocate, is_volatile};
use rialto::types::{FRAME_COMMANDS_MAX, Line};

use super::append::{append, pool};
use crate::error::BenchError;
use crate::harness::nanos_since;

/// The results for one number of commands per sync.
#[derive(Clone, Debug)]
pub(super) struct Batch {
    /// Commands between two syncs.
    pub(super) commands: usize,
    /// Bytes of their frames, on average.
    pub(super) bytes: u64,
    pub(super) per_s: u64,
    /// Times of the journal's writes in nanoseconds, sorted.
    pub(super) log: Vec<u64>,
    /// Times of the plain file's syncs in nanoseconds, sorted.
    pub(super) raw: Vec<u64>,
}

/// One command, a few, a full frame, and the most that the sequencer writes in a duty cycle.
const BATCHES: [usize; 4] = [1, 8, FRAME_COMMANDS_MAX, 4 * FRAME_COMMANDS_MAX];
const SEGMENT_BYTES: u64 = 64 << 20;
/// The maximum number of syncs of each kind, and the time after which no further ones begin.
const SYNCS_MAX: u32 = 1_000;
const TIME_MAX: Duration = Duration::from_secs(3);

/// Measures the disk that holds `directory`.
pub(super) fn measure(directory: &Path, shorten: u32) -> Result<Vec<Batch>, BenchError> {
    if is_volatile(directory).map_err(BenchError::file(directory))? {
        return Err(BenchError::NoDisk(directory.to_owned()));
    }
    let syncs = (SYNCS_MAX / shorten).max(10);
    BATCHES.iter().map(|&commands| batch(directory, commands, syncs)).collect()
}

fn batch(directory: &Path, commands: usize, syncs: u32) -> Result<Batch, BenchError> {
    let directory = directory.join(format!("batch-{commands}"));
    let (mut writer, _) = Writer::open(&directory, Options::new(LogKind::Commands, SEGMENT_BYTES))?;
    let mut chain = *writer.chain();
    let begin = chain.end;
    let durability = Durability::Disk;
    let options = JournalOptions { durability, durable: begin, previous_id: None, core: None };
    let mut journal = Journal::open(&mut writer, options)?;
    let pool = pool(commands.min(FRAME_COMMANDS_MAX));
    let mut frames = pool.iter().cycle();
    let mut raw = RawFile::make(&directory.join("raw"))?;
    let start = Instant::now();
    let mut busy = 0;
    let mut log = Vec::new();
    let mut others = Vec::new();
    while log.len() < syncs as usize && start.elapsed() < TIME_MAX {
        let before = (Instant::now(), chain.end);
        for _ in 0..commands.div_ceil(FRAME_COMMANDS_MAX) {
            let (header, payload) = frames.next().expect("the pool is not empty");
            append(&mut writer, &mut chain, header.count, payload)?;
        }
        let appended = Instant::now();
        journal.drain()?;
        log.push(nanos_since(appended));
        writer.commit(chain.end);
        busy += nanos_since(before.0);
        others.push(raw.write(chain.end.0 - before.1.0)?);
    }
    let done = u128::from(chain.next_sequence - 1) * 1_000_000_000 / u128::from(busy.max(1));
    let bytes = (chain.end.0 - begin.0) / log.len().max(1) as u64;
    log.sort_unstable();
    others.sort_unstable();
    Ok(Batch { commands, bytes, per_s: u64::try_from(done).unwrap_or(u64::MAX), log, raw: others })
}

/// A plain file that is allocated like a segment and written from its start.
struct RawFile {
    path: PathBuf,
    file: File,
    end: u64,
    payload: Vec<Line>,
}

impl RawFile {
    fn make(path: &Path) -> Result<Self, BenchError> {
        let made = File::options().write(true).create_new(true).open(path).and_then(|file| {
            allocate(&file, SEGMENT_BYTES)?;
            file.sync_all()?;
            Ok(file)
        });
        let file = made.map_err(BenchError::file(path))?;
        Ok(Self { path: path.to_owned(), file, end: 0, payload: Vec::new() })
    }

    /// Appends this many bytes and syncs them. Returns the time of the sync.
    fn write(&mut self, bytes: u64) -> Result<u64, BenchError> {
        self.payload
            .resize(usize::try_from(bytes / 64).expect("they fit in memory"), Line([7; 64]));
        let synced = || {
            self.file.write_all_at(Line::bytes(&self.payload), self.end)?;
            let before = Instant::now();
            self.file.sync_data()?;
            Ok(nanos_since(before))
        };
        let time = synced().map_err(BenchError::file(&self.path))?;
        self.end += bytes;
        Ok(time)
    }
}
