//! A session's queue of outbound reports. A long backlog, such as that of a disconnected broker,
//! spills to a file, so memory stays small.
//!
//! After a restart the reports come from a checkpoint, which names a part of the file, and from the
//! event log.

use std::collections::VecDeque;
use std::fs::{File, remove_file};
use std::io;
use std::ops::Range;
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use rialto_event_store::checkpoint::FileId;
use rialto_protocol::types::{STORED_NUMBER_LIMIT, stored};
use serde::{Deserialize, Deserializer, Serialize};

use crate::journal::OWNER_ONLY;
use crate::session_state::QueuedReport;

#[derive(Debug, Default)]
pub(crate) struct Outbox {
    /// The oldest entries.
    head: VecDeque<QueuedReport>,
    spilled: Spilled,
    /// The newest entries.
    tail: VecDeque<QueuedReport>,
    /// `None` keeps everything in memory.
    path: Option<PathBuf>,
    file: Option<File>,
    /// An earlier process has written the file up to here.
    inherited: u64,
    /// Whether the newest checkpoint names the file. While a checkpoint does, the file only grows.
    is_in_checkpoint: bool,
    /// The same for the checkpoint before it, which may not have been replaced yet.
    is_in_previous_checkpoint: bool,
}

/// The batches in the file, between `head` and `tail`. Each begins with its length and checksum.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Spilled {
    #[serde(deserialize_with = "byte_range")]
    bytes: Range<u64>,
    #[serde(deserialize_with = "stored::number")]
    entries: usize,
}

/// Reads a range of a file's bytes from a checkpoint.
fn byte_range<'de, D: Deserializer<'de>>(input: D) -> Result<Range<u64>, D::Error> {
    stored::checked(input, |it: &Range<u64>| it.start <= it.end && it.end < STORED_NUMBER_LIMIT)
}

/// An outbox in a checkpoint.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct SavedOutbox {
    head: VecDeque<QueuedReport>,
    spilled: Option<SavedFile>,
    tail: VecDeque<QueuedReport>,
}

#[derive(Debug, Serialize, Deserialize)]
struct SavedFile {
    id: FileId,
    contents: Spilled,
}

/// Entries kept in memory before spilling begins.
const HEAD_MAX: usize = 1_024;
/// Entries per write to the spill file.
const BATCH_ENTRIES: usize = 256;
const PREFIX_BYTES: usize = 8;

impl Outbox {
    /// An outbox that spills to a file created at this path.
    pub(crate) fn spilling(path: PathBuf) -> Self {
        Self { path: Some(path), ..Self::default() }
    }

    /// An empty outbox with the same spill settings.
    pub(crate) fn empty_copy(&self) -> Self {
        Self { path: self.path.clone(), ..Self::default() }
    }

    /// The entries for a checkpoint, after these `earlier` ones.
    pub(crate) fn save(&mut self, earlier: &VecDeque<QueuedReport>) -> SavedOutbox {
        let file = self.file.as_ref().filter(|_| self.spilled.entries > 0);
        self.is_in_previous_checkpoint = self.is_in_checkpoint;
        self.is_in_checkpoint = file.is_some();
        let saved = SavedOutbox {
            head: earlier
                .iter()
                .chain(&self.head)
                .cloned()
                .filter_map(QueuedReport::without_request)
                .collect(),
            spilled: file
                .map(|file| SavedFile { id: FileId::of(file), contents: self.spilled.clone() }),
            tail: self.tail.iter().cloned().filter_map(QueuedReport::without_request).collect(),
        };
        self.remove_unused_file();
        saved
    }

    /// Opens the file that a checkpoint names. Returns whether [`Outbox::restore`] can follow.
    pub(crate) fn reopen(&mut self, saved: &SavedOutbox) -> bool {
        let Some(SavedFile { id, .. }) = saved.spilled else { return true };
        let open = |path| File::options().read(true).write(true).open(path).ok();
        self.file = self.path.as_ref().and_then(open).filter(|file| FileId::of(file) == id);
        self.file.is_some()
    }

    pub(crate) fn restore(&mut self, saved: SavedOutbox) {
        self.head = saved.head;
        self.tail = saved.tail;
        self.is_in_checkpoint = saved.spilled.is_some();
        self.is_in_previous_checkpoint = self.is_in_checkpoint;
        self.spilled = saved.spilled.map_or_default(|file| file.contents);
        self.inherited = self.spilled.bytes.end;
    }

    pub(crate) fn remove_unused_file(&mut self) {
        if self.spilled.entries == 0 && !self.is_in_checkpoint && !self.is_in_previous_checkpoint {
            let _absent = self.path.as_ref().map(remove_file);
            self.file = None;
            self.spilled = Spilled::default();
            self.inherited = 0;
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.head.len() + self.spilled.entries + self.tail.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(crate) fn push(&mut self, entry: QueuedReport) {
        if self.len() == self.head.len() && self.head.len() < HEAD_MAX {
            return self.head.push_back(entry);
        }
        self.tail.push_back(entry);
        // After a failed write the entries stay in memory, and go out with the next batch.
        if self.tail.len().is_multiple_of(BATCH_ENTRIES)
            && let Some(path) = self.path.clone()
        {
            while !self.tail.is_empty() {
                if let Err(error) = self.spill(&path) {
                    let path = path.display();
                    let count = self.tail.len();
                    tracing::error!(
                        "{path}: {error}; {count} reports cannot be spilled and stay in memory"
                    );
                    break;
                }
            }
        }
    }

    /// The first entries, as far as [`Outbox::get`] has loaded them.
    pub(crate) fn loaded(&self) -> impl Iterator<Item = &QueuedReport> {
        self.head.iter()
    }

    /// The entry at this index, loaded from the spill file if necessary.
    pub(crate) fn get(&mut self, index: usize) -> Option<&QueuedReport> {
        while index >= self.head.len() {
            match self.fetch() {
                Ok(true) => {}
                Ok(false) => return None,
                Err(error) => {
                    let count = self.len();
                    let _absent = self.path.as_ref().map(remove_file);
                    tracing::error!(
                        "cannot read {count} queued reports from the spill file: {error}; restart \
                         the gateway to rebuild them from the event log"
                    );
                    return None;
                }
            }
        }
        self.head.get(index)
    }

    /// Removes an entry that [`Outbox::get`] has loaded.
    pub(crate) fn remove(&mut self, index: usize) -> Option<QueuedReport> {
        self.head.remove(index)
    }

    /// Moves the next batch to `head`. Returns whether there was one.
    fn fetch(&mut self) -> io::Result<bool> {
        let Some(file) = self.file.as_ref().filter(|_| self.spilled.entries > 0) else {
            let is_any = !self.tail.is_empty();
            self.head.append(&mut self.tail);
            return Ok(is_any);
        };
        let Range { start, end } = self.spilled.bytes;
        let mut prefix = [[0; 4]; 2];
        file.read_exact_at(prefix.as_flattened_mut(), start)?;
        let [length, checksum] = prefix.map(u32::from_le_bytes);
        let damaged = || io::Error::other("it is damaged");
        if PREFIX_BYTES as u64 + u64::from(length) > end - start {
            return Err(damaged());
        }
        let mut bytes = vec![0; length as usize];
        file.read_exact_at(&mut bytes, start + PREFIX_BYTES as u64)?;
        if crc32c::crc32c(&bytes) != checksum {
            return Err(damaged());
        }
        let entries: Vec<QueuedReport> = postcard::from_bytes(&bytes).map_err(io::Error::other)?;
        self.spilled.entries =
            self.spilled.entries.checked_sub(entries.len()).ok_or_else(damaged)?;
        self.spilled.bytes.start += (PREFIX_BYTES + bytes.len()) as u64;
        if start < self.inherited {
            // The requests of an earlier process are gone.
            self.head.extend(entries.into_iter().filter_map(QueuedReport::without_request));
        } else {
            self.head.extend(entries);
        }
        self.remove_unused_file();
        Ok(true)
    }

    /// Moves a batch of `tail` to the spill file.
    fn spill(&mut self, path: &Path) -> io::Result<()> {
        let file = match &self.file {
            Some(file) => file,
            None => self.file.insert(create(path)?),
        };
        let batch: Vec<_> = self.tail.range(..BATCH_ENTRIES).collect();
        let batch = postcard::to_vec(&batch).map_err(io::Error::other)?;
        let prefix = [batch.len().try_into().map_err(io::Error::other)?, crc32c::crc32c(&batch)];
        let bytes = [prefix.map(u32::to_le_bytes).as_flattened(), &batch].concat();
        file.write_all_at(&bytes, self.spilled.bytes.end)?;
        self.spilled.bytes.end += bytes.len() as u64;
        self.spilled.entries += self.tail.drain(..BATCH_ENTRIES).len();
        Ok(())
    }
}

/// A new file, because another outbox may still read the old one.
fn create(path: &Path) -> io::Result<File> {
    let _absent = remove_file(path);
    File::options().read(true).write(true).create_new(true).mode(OWNER_ONLY).open(path)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt as _;

    use rialto_protocol::types::{ClientOrderId, Nanos};
    use tempfile::TempDir;

    use super::*;
    use crate::report::{EventId, ExecId, OrderReject, Report, Stamp};

    fn entry(event: u64) -> QueuedReport {
        let report = Report::OrderReject(Box::new(OrderReject {
            stamp: Stamp {
                exec_id: ExecId::Event(EventId { event, generation: 0 }),
                time: Nanos(1),
            },
            cl_ord_id: ClientOrderId::NONE,
            echo: vec![(55, "ACME".to_owned())],
            reason: 99,
            text: "\"no\"".into(),
            is_status: false,
        }));
        QueuedReport { report, answers: event.is_multiple_of(2).then_some(event) }
    }

    #[test]
    fn a_long_backlog_spills_to_a_file_and_keeps_its_order() {
        const ENTRIES: u64 = 10_000;
        let directory = TempDir::new().unwrap();
        let path = directory.path().join("ALFA.waiting");
        let mut outbox = Outbox::spilling(path.clone());
        for round in 0..2 {
            for event in 1..=ENTRIES {
                outbox.push(entry(event));
            }
            assert_eq!(outbox.len(), usize::try_from(ENTRIES).unwrap());
            assert!(outbox.head.len() + outbox.tail.len() <= HEAD_MAX + BATCH_ENTRIES);
            assert_eq!(path.metadata().unwrap().mode() & 0o777, OWNER_ONLY);
            // The connection reads ahead of the first entry that is not journaled.
            for event in 1..=ENTRIES {
                assert!(outbox.get(usize::from(event < ENTRIES)).is_some(), "{round}");
                let QueuedReport { report, answers } = outbox.remove(0).unwrap();
                assert_eq!((report.event(), answers), (Some(event), entry(event).answers));
                assert_eq!(format!("{report:?}"), format!("{:?}", entry(event).report));
                assert_eq!(report.reject_reason(), Some(99));
            }
            assert!(outbox.is_empty() && outbox.get(0).is_none() && !path.exists());
        }
    }

    #[test]
    fn a_checkpoint_keeps_its_backlog_while_the_outbox_is_drained_and_filled_again() {
        let directory = TempDir::new().unwrap();
        let mut outbox = Outbox::spilling(directory.path().join("ALFA.waiting"));
        let drain = |outbox: &mut Outbox| -> Vec<_> {
            let next = || outbox.get(0).is_some().then(|| outbox.remove(0))??.report.event();
            std::iter::from_fn(next).collect()
        };
        (2..5_000).for_each(|event| outbox.push(entry(event)));
        let saved = outbox.save(&[entry(1)].into());
        drain(&mut outbox);
        (5_000..9_000).for_each(|event| outbox.push(entry(event)));
        let mut heir = outbox.empty_copy();
        assert!(heir.reopen(&saved));
        heir.restore(saved);
        let saved = heir.save(&VecDeque::new());
        // The others reject requests, which the broker sends again.
        assert_eq!(drain(&mut heir), (1..5_000).step_by(2).collect::<Vec<_>>());
        (0..2).for_each(|_| drop(heir.save(&VecDeque::new())));
        (1..5_000).for_each(|event| heir.push(entry(event)));
        assert!(!heir.empty_copy().reopen(&saved));
    }

    #[test]
    fn a_batch_that_exceeds_the_stored_counts_is_damaged() {
        let directory = TempDir::new().unwrap();
        for (lacking_bytes, lacking_entries) in [(1, 0), (0, 1)] {
            let mut outbox = Outbox::spilling(directory.path().join("ALFA.waiting"));
            (1..).take(HEAD_MAX + BATCH_ENTRIES).for_each(|event| outbox.push(entry(event)));
            outbox.spilled.bytes.end -= lacking_bytes;
            outbox.spilled.entries -= lacking_entries;
            assert_eq!(outbox.fetch().unwrap_err().to_string(), "it is damaged");
        }
    }

    #[test]
    fn a_checkpoint_with_an_impossible_part_of_the_file_is_refused() {
        let is_read = |start, end, entries| {
            let bytes = postcard::to_vec(&Spilled { bytes: start..end, entries }).unwrap();
            postcard::from_bytes::<Spilled>(&bytes).is_ok()
        };
        assert!(is_read(8, 99, 1));
        assert!(!is_read(99, 8, 1));
        assert!(!is_read(8, u64::MAX, 1));
        assert!(!is_read(8, 99, usize::MAX));
    }
}
