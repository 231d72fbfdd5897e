//! Tests the archive with logs of a real engine: days are archived, read back, damaged and
//! interrupted.

#![allow(clippy::unwrap_used)]

mod analytics;
mod copies;
mod damage;
mod days;
mod duckdb;
mod lived_in;
mod process;
mod released;
mod rows;

use std::fs;
use std::path::{Path, PathBuf};

use rialto_day_archive::eod::{Outcome, archive};
use rialto_day_archive::table::Row;
use rialto_day_archive::{ArchiveError, Cut, Manifest, read_rows};
use rialto_harness::{Scratch, eventually as until};

/// Small enough for several row groups and files of a short day.
const SMALL: Cut = Cut { group_rows: 7, file_groups: 3 };

/// The archive in the directory of a test.
trait Archives {
    /// Directory of the archive of a session.
    fn archive_of(&self, session: &str) -> PathBuf;
    /// Archives the ended days, and returns the result and the session of each.
    fn eod(&self, cut: Cut) -> Result<Vec<String>, ArchiveError>;
    /// Names of the entries in the directory of the archives.
    fn names(&self) -> Vec<String>;
}

impl Archives for Scratch {
    fn archive_of(&self, session: &str) -> PathBuf {
        self.archives().join(session)
    }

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

    fn names(&self) -> Vec<String> {
        names_in(&self.archives())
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
