//! Waits until both logs are durable up to a snapshot before it is stored. A snapshot that a power
//! cut leaves ahead of either log is useless, and the older one that it has replaced is gone.

use std::path::{Path, PathBuf};
use std::thread;

use rialto_event_store::{Reader, SnapshotFileError, SnapshotMark, Snapshots, WriterState};
use rialto_protocol::types::Position;

use super::POLL_INTERVAL;

/// How often a shadow engine that is ahead of the trading engine polls for its events.
const POLLS_MAX: u32 = 100;

pub(super) struct DurableSnapshots {
    snapshots: Snapshots,
    /// The command log and the event log are durable up to these positions.
    synced: [Position; 2],
}

impl DurableSnapshots {
    pub(super) fn new(snapshots: Snapshots) -> Self {
        Self { snapshots, synced: [Position::FIRST; 2] }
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
            commands.sync_between(self.synced[0], mark.commands.end)?;
            events.sync_between(self.synced[1], mark.events.end)?;
            self.synced = [mark.commands.end, mark.events.end];
        }
        self.snapshots.store(mark, content)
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
