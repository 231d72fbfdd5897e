//! The record of how far the copies of the archived days are verified. No later day is removed.
//!
//! The calendar's program verifies the copies. Its port may write no row, so it leaves each new
//! record in a file, and its node puts that into the log.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread;
use std::time::Duration;

use rialto_config::Config;
use rialto_config::venue::{Program, Venue};
use rialto_protocol::types::stored;
use serde::{Deserialize, Serialize};

use crate::ControlPlane;
use crate::files::write_private;
use crate::registry::{Expect, Registry, Table, Write};

const ROW: &str = "copies";
const RELAY_INTERVAL: Duration = Duration::from_millis(200);
/// A companion is not trusted to keep its file short.
const PROPOSAL_BYTES_MAX: u64 = 4_096;

/// The days that the storage is known to have.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Verified {
    /// The session id of the oldest day.
    pub first_day: String,
    /// The session id of the newest day.
    pub last_day: String,
    /// The number of days.
    #[serde(deserialize_with = "stored::number")]
    pub days: usize,
    /// From this event on they have the logs, without a gap.
    #[serde(deserialize_with = "stored::number")]
    pub first_event: u64,
    /// The last event of the newest day that has its closing file.
    #[serde(deserialize_with = "stored::number")]
    pub closed_event: u64,
    /// The last event of the newest day.
    #[serde(deserialize_with = "stored::number")]
    pub last_event: u64,
    /// The chain hash after it.
    pub hash: String,
    /// The hosts that have found them on a file system of their own.
    pub mounted_on: Vec<u32>,
}

impl Verified {
    /// The version of the record in the log, and the record.
    #[must_use]
    pub fn logged(rows: &Registry) -> (Option<u64>, Option<Self>) {
        let row = rows.get(Table::FACTS, ROW).ok().flatten();
        (rows.version(Table::FACTS, ROW), row.map(|row| row.value))
    }

    /// The write that puts it into the log.
    #[must_use]
    pub fn write(&self, expect: Expect) -> Write {
        Write::store(Table::FACTS, ROW, expect, self)
    }

    /// Asks this host's node to replace this version of the record.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn propose(&self, venue: &Venue, version: Option<u64>) -> io::Result<()> {
        write_private(&proposal_file(venue), &serde_json::to_vec(&(version, self))?)
    }
}

fn proposal_file(venue: &Venue) -> PathBuf {
    venue.state(Program::Days).join("verified")
}

fn take_proposal(path: &Path) -> Option<(Option<u64>, Verified)> {
    path.symlink_metadata().ok().filter(fs::Metadata::is_file)?;
    let text = io::read_to_string(File::open(path).ok()?.take(PROPOSAL_BYTES_MAX));
    fs::remove_file(path).ok()?;
    serde_json::from_str(&text.ok()?).ok()
}

/// Starts the thread that puts proposals into the log. It ends with the sender.
pub(crate) fn relay(config: &Config, venue: &Venue) -> io::Result<Sender<()>> {
    let plane = ControlPlane::operator(config).map_err(io::Error::other)?;
    let (path, (running, stopped)) = (proposal_file(venue), channel());
    let _may_be_of_a_lost_history = take_proposal(&path);
    thread::Builder::new().name("copies".to_owned()).spawn(move || {
        while stopped.recv_timeout(RELAY_INTERVAL) == Err(RecvTimeoutError::Timeout) {
            if let Some((version, verified)) = take_proposal(&path) {
                let _is_proposed_again = plane.writer().write(&verified.write(version.into()));
            }
        }
    })?;
    Ok(running)
}

/// Whether a path was meant as the address of a bucket or a server.
#[must_use]
pub fn is_url(path: &Path) -> bool {
    path.to_string_lossy().contains("://")
}

/// The state of `archive.copies` on a host. The numbers are those of `health.copies_state`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// The storage, in order.
    Sound = 1,
    /// The copies are in order, but on a disk of the host.
    Local,
    /// A day that is due to leave has no verified copy.
    Behind,
    /// The mount point without its storage.
    Unmounted,
    /// No answer.
    Hung,
    /// An error of the operating system.
    Unreadable,
    /// A copy that differs from its day.
    Damaged,
    /// A directory without some of the recorded days.
    LacksDays,
    /// A day of another venue, or one that a restore has undone.
    OtherHistory,
    /// No path of a directory.
    Url,
}

impl State {
    /// The state with this number.
    #[must_use]
    pub fn of(number: u64) -> Option<Self> {
        let mild = [Self::Sound, Self::Local, Self::Behind, Self::Unmounted, Self::Hung];
        let others = [Self::Unreadable, Self::Damaged, Self::LacksDays, Self::OtherHistory];
        mild.into_iter().chain(others).chain([Self::Url]).find(|it| *it as u64 == number)
    }

    /// The finding and its remedy.
    #[must_use]
    pub const fn words(self) -> (&'static str, &'static str) {
        match self {
            Self::Sound => ("archive.copies is in order", ""),
            Self::Local => (
                "archive.copies is on this host's own disk, and would be lost with it",
                "move the copies to other storage, and mount it there",
            ),
            Self::Behind => (
                "old days stay, because archive.copies has no verified copy of them",
                "run `rialto backup DIR --days COPIES` every day",
            ),
            Self::Unmounted => (
                "the storage of archive.copies is not mounted",
                "mount it; if it is gone for good, run `rialto backup DIR --days COPIES --anew`",
            ),
            Self::Hung => (
                "the storage of archive.copies does not answer",
                "check its server and the network; old days stay meanwhile",
            ),
            Self::Unreadable => (
                "archive.copies cannot be read",
                "let the node's user read it; the node's log has the error",
            ),
            Self::Damaged => (
                "a day in archive.copies is damaged, so old days stay",
                "move the copy that the node's log names away, and back up again",
            ),
            Self::LacksDays => (
                "archive.copies lacks earlier days, so it is not taken for the storage",
                "mount the right storage, or put the days back; if they are gone for good, run \
                 `rialto backup DIR --days COPIES --anew`",
            ),
            Self::OtherHistory => (
                "the copies have a day of another history",
                "after a restore, move it and all later days out of that directory, and keep them: \
                 they show the lost trades. Another venue needs its own directory",
            ),
            Self::Url => (
                "the place of the copies is a URL, but only a directory can take them",
                "mount that storage, and name its directory in archive.copies and --days",
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proposal_with_a_number_out_of_range_is_dropped() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("verified");
        let take = |verified: &Verified| {
            fs::write(&path, serde_json::to_vec(&(Some(1), verified)).unwrap()).unwrap();
            take_proposal(&path)
        };
        assert!(take(&Verified::default()).is_some());
        for forged in [
            Verified { days: usize::MAX, ..Verified::default() },
            Verified { first_event: u64::MAX, ..Verified::default() },
            Verified { closed_event: u64::MAX, ..Verified::default() },
            Verified { last_event: u64::MAX, ..Verified::default() },
        ] {
            assert_eq!(take(&forged), None);
        }
    }
}
