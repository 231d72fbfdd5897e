//! Tests the archive with logs of a real engine: days are archived, read back, damaged and
//! interrupted.

#![allow(clippy::unwrap_used)]

mod copies;
mod damage;
mod days;
mod duckdb;
mod exchange;
mod process;
mod released;
mod rows;
mod trading;

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};

use rialto_archive::eod::{Outcome, archive};
use rialto_archive::table::Row;
use rialto_archive::{ArchiveError, Cut, Manifest, read_rows};

/// Small enough for several row groups and files of a short day.
const SMALL: Cut = Cut { group_rows: 7, file_groups: 3 };

/// A separate directory for a test, removed at the end.
struct Scratch(PathBuf);

impl Scratch {
    fn new() -> Self {
        static NEXT: AtomicU32 = AtomicU32::new(0);
        let number = NEXT.fetch_add(1, Ordering::Relaxed);
        let name = format!("rialto-archive-{}-{number}", std::process::id());
        let path = Path::new("/dev/shm").join(name);
        fs::create_dir_all(&path).unwrap();
        Self(path)
    }

    /// Directory of the logs.
    fn logs(&self) -> PathBuf {
        self.0.join("logs")
    }

    /// Directory of the archives.
    fn archives(&self) -> PathBuf {
        self.0.join("archives")
    }

    /// Directory of the archive of a session.
    fn archive_of(&self, session: &str) -> PathBuf {
        self.archives().join(session)
    }

    /// Archives the ended days, and returns the result and the session of each.
    fn eod(&self, cut: Cut) -> Result<Vec<String>, ArchiveError> {
        let mut said = Vec::new();
        archive(&self.logs(), &self.archives(), cut, |outcome| {
            said.push(match outcome {
                Outcome::Archived(day) => format!("archived {}", day.manifest.session),
                Outcome::WasArchived(day) => format!("was archived {}", day.manifest.session),
            });
        })?;
        Ok(said)
    }

    /// Names of the entries in the directory of the archives.
    fn names(&self) -> Vec<String> {
        names_in(&self.archives())
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

fn names_in(directory: &Path) -> Vec<String> {
    let entries = fs::read_dir(directory).unwrap();
    let mut names: Vec<_> =
        entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

/// The rows of a table.
fn rows_of<R: Row>(archive: &Path) -> Vec<R> {
    let manifest = Manifest::read(archive).unwrap().unwrap();
    let mut rows = Vec::new();
    read_rows(archive, &manifest, |row| {
        rows.push(row);
        Ok(())
    })
    .unwrap();
    rows
}
