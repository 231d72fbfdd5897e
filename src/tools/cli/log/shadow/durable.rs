//! Makes both logs durable up to a snapshot before it is stored. A snapshot that a power cut leaves
//! ahead of either log is useless, and the older one that it has replaced is gone by then.

use std::path::{Path, PathBuf};
use std::{fs, thread};

use rialto_event_store::{Reader, SnapshotFileError, SnapshotMark, Snapshots, WriterState};
use rialto_protocol::types::Position;

use super::POLL_INTERVAL;

/// Marks a failed sync for the next process, in the directory of the snapshots. Linux reports the
/// failure only once.
const FAILED_FILE: &str = "sync-failed";
/// How often a shadow engine that is ahead of the trading engine polls for its events.
const POLLS_MAX: u32 = 100;

pub(super) struct DurableSnapshots {
    snapshots: Snapshots,
    /// The command log and the event log are durable up to these positions.
    synced: [Position; 2],
    has_failed: bool,
}

impl DurableSnapshots {
    pub(super) fn new(snapshots: Snapshots) -> Self {
        let has_failed = snapshots.directory().join(FAILED_FILE).exists();
        Self { snapshots, synced: [Position::FIRST; 2], has_failed }
    }

    /// Stores a snapshot of `commands`. The older ones stay if the event log beside it falls short.
    pub(super) fn store(
        &mut self,
        commands: &Reader,
        mark: &SnapshotMark,
        content: &[u8],
    ) -> Result<PathBuf, SnapshotFileError> {
        let directory = commands.directory().with_file_name("events");
        // A copy of a command log has no node that could start from its snapshots.
        if directory.exists() {
            let Some(events) = reaching(&directory, mark.events.end) else {
                return self.snapshots.add(mark, content);
            };
            self.sync([commands, &events], [mark.commands.end, mark.events.end])?;
        }
        self.snapshots.store(mark, content)
    }

    fn sync(&mut self, logs: [&Reader; 2], ends: [Position; 2]) -> Result<(), SnapshotFileError> {
        let sync =
            if self.has_failed { Reader::write_segments_again } else { Reader::sync_between };
        let synced = (0..2).try_for_each(|at| sync(logs[at], self.synced[at], ends[at]));
        let marker = self.snapshots.directory().join(FAILED_FILE);
        self.has_failed = synced.is_err();
        if self.has_failed {
            let made = fs::create_dir_all(self.snapshots.directory());
            let _the_disk_may_refuse = made.and_then(|()| fs::write(marker, ""));
        } else {
            let _usually_absent = fs::remove_file(marker);
            self.synced = ends;
        }
        Ok(synced?)
    }
}

/// The event log in `directory`, if it is committed up to `end` now or shortly.
fn reaching(directory: &Path, end: Position) -> Option<Reader> {
    let events = Reader::open(directory).ok()?;
    for _ in 0..POLLS_MAX {
        if events.committed() >= end || events.writer().ok()? != WriterState::Lives {
            break;
        }
        thread::sleep(POLL_INTERVAL);
    }
    (events.committed() >= end).then_some(events)
}
