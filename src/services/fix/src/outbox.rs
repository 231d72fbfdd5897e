//! A session's queue of outbound reports. A long backlog, such as that of a disconnected broker,
//! spills to a file, so memory stays small.
//!
//! The file is unlinked and disappears with the process. After a restart the reports are rebuilt
//! from the event log.

use std::collections::VecDeque;
use std::fs::{File, OpenOptions, remove_file};
use std::io;
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use serde_json::Deserializer;

use crate::encode;
use crate::report::{Encoded, Report};
use crate::session_state::{Entry, RequestKey};
use crate::settings::Version;

#[derive(Debug, Default)]
pub(crate) struct Outbox {
    /// The oldest entries.
    head: VecDeque<Entry>,
    /// The entries in the spill file, between `head` and `tail`.
    batches: VecDeque<Batch>,
    /// The newest entries.
    tail: VecDeque<Entry>,
    /// The path of the spill file and the FIX version to encode its reports in. `None` keeps
    /// everything in memory.
    spill_to: Option<(PathBuf, Version)>,
    file: Option<File>,
    end: u64,
}

/// A batch of entries in the spill file.
#[derive(Clone, Copy, Debug)]
struct Batch {
    start: u64,
    bytes: usize,
    entries: usize,
}

/// Entries kept in memory before spilling begins.
const HEAD_MAX: usize = 1_024;
/// Entries per write to the spill file.
const BATCH_ENTRIES: usize = 256;

impl Outbox {
    /// An outbox that spills to a file created at this path.
    pub(crate) fn spilling(path: PathBuf, version: Version) -> Self {
        Self { spill_to: Some((path, version)), ..Self::default() }
    }

    /// An empty outbox with the same spill settings.
    pub(crate) fn empty_copy(&self) -> Self {
        Self { spill_to: self.spill_to.clone(), ..Self::default() }
    }

    pub(crate) fn len(&self) -> usize {
        let in_file: usize = self.batches.iter().map(|batch| batch.entries).sum();
        self.head.len() + in_file + self.tail.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(crate) fn push(&mut self, entry: Entry) {
        if self.batches.is_empty() && self.tail.is_empty() && self.head.len() < HEAD_MAX {
            return self.head.push_back(entry);
        }
        self.tail.push_back(entry);
        // After a failed write the entries stay in memory, and go out with the next batch.
        if self.tail.len().is_multiple_of(BATCH_ENTRIES)
            && let Some((path, version)) = self.spill_to.clone()
            && let Err(error) = self.spill(&path, version)
        {
            let count = self.tail.len();
            tracing::error!(
                "{}: {error}; {count} reports cannot be spilled and stay in memory",
                path.display()
            );
        }
    }

    /// The first entries, as far as [`Outbox::get`] has loaded them.
    pub(crate) fn loaded(&self) -> impl Iterator<Item = &Entry> {
        self.head.iter()
    }

    /// The entry at this index, loaded from the spill file if necessary.
    pub(crate) fn get(&mut self, index: usize) -> Option<&Entry> {
        while index >= self.head.len() {
            match self.fetch() {
                Ok(true) => {}
                Ok(false) => return None,
                Err(error) => {
                    let count = self.len();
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
    pub(crate) fn remove(&mut self, index: usize) -> Option<Entry> {
        self.head.remove(index)
    }

    /// Moves the next batch to `head`. Returns whether there was one.
    fn fetch(&mut self) -> io::Result<bool> {
        let Some((batch, file)) = self.batches.front().zip(self.file.as_ref()) else {
            let is_any = !self.tail.is_empty();
            self.head.append(&mut self.tail);
            return Ok(is_any);
        };
        let mut bytes = vec![0; batch.bytes];
        file.read_exact_at(&mut bytes, batch.start)?;
        let entries = Deserializer::from_slice(&bytes).into_iter::<(Option<RequestKey>, Encoded)>();
        let entries: Vec<_> = entries.collect::<Result<_, _>>()?;
        self.head.extend(entries.into_iter().map(|(answers, encoded)| {
            let report = Report::Encoded(Box::new(encoded));
            Entry { report, answers }
        }));
        self.batches.pop_front();
        if self.batches.is_empty() {
            self.end = 0;
            // If truncation fails, the file keeps its size and is overwritten from the start.
            let _not_truncated = file.set_len(0);
        }
        Ok(true)
    }

    /// Moves `tail` to the spill file.
    fn spill(&mut self, path: &Path, version: Version) -> io::Result<()> {
        let file = match &self.file {
            Some(file) => file,
            None => self.file.insert(create_unlinked(path)?),
        };
        let mut bytes = Vec::new();
        for Entry { report, answers } in &self.tail {
            serde_json::to_writer(&mut bytes, &(answers, encode::encoded(report, version)))?;
        }
        file.write_all_at(&bytes, self.end)?;
        let batch = Batch { start: self.end, bytes: bytes.len(), entries: self.tail.len() };
        self.batches.push_back(batch);
        self.end += bytes.len() as u64;
        self.tail.clear();
        Ok(())
    }
}

fn create_unlinked(path: &Path) -> io::Result<File> {
    // Reports are confidential, so only the owner may read the file.
    let mut options = OpenOptions::new();
    let file = options.read(true).write(true).create(true).truncate(true).mode(0o600).open(path)?;
    remove_file(path)?;
    Ok(file)
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::{ClientOrderId, Nanos};
    use tempfile::TempDir;

    use super::*;
    use crate::report::{EventId, ExecId, OrderReject};

    fn entry(event: u64) -> Entry {
        let report = Report::OrderReject(Box::new(OrderReject {
            id: ExecId::Event(EventId { event, generation: 0 }),
            time: Nanos(1),
            order: ClientOrderId::NONE,
            echo: vec![(55, "ACME".to_owned())],
            reason: 99,
            text: "\"no\"".into(),
            is_status: false,
        }));
        Entry { report, answers: event.is_multiple_of(2).then_some(event) }
    }

    #[test]
    fn a_long_backlog_spills_to_a_file_and_keeps_its_order() {
        const ENTRIES: u64 = 10_000;
        let directory = TempDir::new().unwrap();
        let path = directory.path().join("ALFA.waiting");
        let mut outbox = Outbox::spilling(path, Version::Fix44);
        for round in 0..2 {
            for event in 1..=ENTRIES {
                outbox.push(entry(event));
            }
            assert_eq!(outbox.len(), usize::try_from(ENTRIES).unwrap());
            assert!(outbox.head.len() + outbox.tail.len() <= HEAD_MAX + BATCH_ENTRIES);
            assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 0);
            // The connection reads ahead of the first entry that is not journaled.
            for event in 1..=ENTRIES {
                assert!(outbox.get(usize::from(event < ENTRIES)).is_some(), "{round}");
                let Entry { report, answers } = outbox.remove(0).unwrap();
                assert_eq!((report.event(), answers), (Some(event), entry(event).answers));
                let fields = encode::encoded(&report, Version::Fix44).fields;
                assert!(fields.contains(&format!("\u{1}17={event}\u{1}")), "{fields}");
                assert_eq!(report.reject_reason(), Some(99));
            }
            assert!(outbox.is_empty() && outbox.get(0).is_none());
        }
    }
}
