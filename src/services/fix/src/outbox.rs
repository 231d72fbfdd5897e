//! What a broker is to be told, in order. A broker who is away for long takes little memory: most
//! of it waits in a file.
//!
//! The file has no name, so it ends with the program. After a start the reports are made again from
//! the event log.

use std::collections::VecDeque;
use std::fs::{File, OpenOptions, remove_file};
use std::io;
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use serde_json::Deserializer;

use crate::encode;
use crate::session_state::{Entry, Key};
use crate::report::{Told, Written};
use crate::settings::Version;

#[derive(Debug, Default)]
pub(crate) struct Outbox {
    /// The oldest entries.
    first: VecDeque<Entry>,
    /// Then those in the file.
    parts: VecDeque<Part>,
    /// The youngest ones.
    last: VecDeque<Entry>,
    /// Where the file is made, and the version of FIX in which it has the reports. Without it
    /// everything stays in memory.
    place: Option<(PathBuf, Version)>,
    file: Option<File>,
    end: u64,
}

/// Entries that lie together in the file.
#[derive(Clone, Copy, Debug)]
struct Part {
    start: u64,
    bytes: usize,
    entries: usize,
}

/// Entries that stay in memory before any is written to the file.
const FIRST_MAX: usize = 1_024;
/// Entries that are written together.
const PART: usize = 256;

impl Outbox {
    /// Writes what has no room in memory to a file that it makes at this path.
    pub(crate) fn spilling(path: PathBuf, version: Version) -> Self {
        Self { place: Some((path, version)), ..Self::default() }
    }

    /// An empty one with the same place.
    pub(crate) fn anew(&self) -> Self {
        Self { place: self.place.clone(), ..Self::default() }
    }

    pub(crate) fn len(&self) -> usize {
        let in_file: usize = self.parts.iter().map(|part| part.entries).sum();
        self.first.len() + in_file + self.last.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(crate) fn push(&mut self, entry: Entry) {
        if self.parts.is_empty() && self.last.is_empty() && self.first.len() < FIRST_MAX {
            return self.first.push_back(entry);
        }
        self.last.push_back(entry);
        // A part that cannot be written stays in memory until another one can.
        if self.last.len().is_multiple_of(PART)
            && let Some((path, version)) = self.place.clone()
            && let Err(error) = self.spill(&path, version)
        {
            let count = self.last.len();
            tracing::error!("{}: {error}; {count} reports wait in memory", path.display());
        }
    }

    /// The first entry.
    pub(crate) fn front(&self) -> Option<&Entry> {
        self.first.front()
    }

    /// The entry at this place, which is brought to memory.
    pub(crate) fn get(&mut self, place: usize) -> Option<&Entry> {
        while place >= self.first.len() {
            match self.fetch() {
                Ok(true) => {}
                Ok(false) => return None,
                Err(error) => {
                    let count = self.len();
                    tracing::error!(
                        "{count} reports cannot be read back: {error}; start the gateway again to \
                         have them written anew"
                    );
                    return None;
                }
            }
        }
        self.first.get(place)
    }

    /// Removes an entry that was brought to memory.
    pub(crate) fn remove(&mut self, place: usize) -> Option<Entry> {
        self.first.remove(place)
    }

    /// Brings the next entries to memory. Returns whether there were any.
    fn fetch(&mut self) -> io::Result<bool> {
        let Some((part, file)) = self.parts.front().zip(self.file.as_ref()) else {
            let is_any = !self.last.is_empty();
            self.first.append(&mut self.last);
            return Ok(is_any);
        };
        let mut bytes = vec![0; part.bytes];
        file.read_exact_at(&mut bytes, part.start)?;
        let entries = Deserializer::from_slice(&bytes).into_iter::<(Option<Key>, Written)>();
        let entries: Vec<_> = entries.collect::<Result<_, _>>()?;
        self.first.extend(entries.into_iter().map(|(answers, written)| {
            let told = Told::Written(Box::new(written));
            Entry { told, answers }
        }));
        self.parts.pop_front();
        if self.parts.is_empty() {
            self.end = 0;
            // If this fails, the file stays long and its beginning is written over.
            let _stays_long = file.set_len(0);
        }
        Ok(true)
    }

    /// Moves the youngest entries to the file.
    fn spill(&mut self, path: &Path, version: Version) -> io::Result<()> {
        let file = match &self.file {
            Some(file) => file,
            None => self.file.insert(without_name(path)?),
        };
        let mut bytes = Vec::new();
        for Entry { told, answers } in &self.last {
            serde_json::to_writer(&mut bytes, &(answers, encode::written(told, version)))?;
        }
        file.write_all_at(&bytes, self.end)?;
        let part = Part { start: self.end, bytes: bytes.len(), entries: self.last.len() };
        self.parts.push_back(part);
        self.end += bytes.len() as u64;
        self.last.clear();
        Ok(())
    }
}

fn without_name(path: &Path) -> io::Result<File> {
    // Only the owner may read what a broker did.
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
    use crate::report::{ExecId, Refusal};

    fn entry(event: u64) -> Entry {
        let told = Told::Refusal(Box::new(Refusal {
            id: ExecId::Event(event),
            time: Nanos(1),
            order: ClientOrderId::NONE,
            echo: vec![(55, "ACME".to_owned())],
            reason: 99,
            text: "\"no\"".into(),
            is_status: false,
        }));
        Entry { told, answers: event.is_multiple_of(2).then_some(event) }
    }

    #[test]
    fn many_entries_wait_in_a_file_and_come_back_in_their_order() {
        const ENTRIES: u64 = 10_000;
        let directory = TempDir::new().unwrap();
        let path = directory.path().join("ALFA.waiting");
        let mut outbox = Outbox::spilling(path, Version::Fix44);
        for round in 0..2 {
            for event in 1..=ENTRIES {
                outbox.push(entry(event));
            }
            assert_eq!(outbox.len(), usize::try_from(ENTRIES).unwrap());
            assert!(outbox.first.len() + outbox.last.len() <= FIRST_MAX + PART);
            assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 0);
            // Some are handed out before the first is filed.
            for event in 1..=ENTRIES {
                assert!(outbox.get(usize::from(event < ENTRIES)).is_some(), "{round}");
                let Entry { told, answers } = outbox.remove(0).unwrap();
                assert_eq!((told.event(), answers), (Some(event), entry(event).answers));
                assert!(told.is("8", format!("17={event}\u{1}").as_bytes()));
                assert_eq!(told.refused_for(), Some(99));
            }
            assert!(outbox.is_empty() && outbox.get(0).is_none());
        }
    }
}
