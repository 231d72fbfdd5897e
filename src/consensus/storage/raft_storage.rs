//! Raft's view of the command log. Entries are built from the frames' headers, so there is no
//! second log to keep consistent.

use raft::eraftpb::{ConfState, Entry, HardState, Snapshot};
use raft::{GetEntriesContext, RaftState, Storage, StorageError};
use rialto_protocol::types::{FRAME_HEADER_BYTES, FrameKind};

use crate::codec::{PLACEHOLDER, entry_with};
use crate::{Change, ControlState, FrameLog, Images};

/// Approximate size of an entry in a message, as raft measures it when it limits messages.
pub(crate) const ENTRY_BYTES: u64 = FRAME_HEADER_BYTES as u64 + 16;

/// Implements Raft's storage with a frame log.
#[derive(Debug)]
pub(crate) struct LogStorage<L> {
    pub(crate) log: L,
    pub(crate) images: Box<dyn Images>,
    /// The state with which Raft starts.
    initial: RaftState,
    /// Frames that were committed after this index may have been committed ahead of the disk.
    committed_at_start: u64,
}

impl<L: FrameLog> LogStorage<L> {
    /// Creates the storage with the state in `control` and the log. `applied` is the index up to
    /// which frames took effect earlier.
    pub(crate) fn new(
        log: L,
        images: Box<dyn Images>,
        control: &ControlState,
        applied: u64,
    ) -> Self {
        let mut hard = HardState::default();
        hard.term = control.term.max(log.chain().term.into());
        hard.vote = if hard.term == control.term { control.vote } else { 0 };
        hard.commit = proven_commit(&log, applied).max(log.committed());
        Self {
            committed_at_start: log.committed(),
            log,
            images,
            initial: RaftState { hard_state: hard, conf_state: control.members.to_raft() },
        }
    }
}

/// Index up to which `log` is known to be committed and `control` includes all changes of the
/// membership. A change is saved before the log is told of its commit. Without known members all
/// changes are applied again.
pub(crate) fn applied<L: FrameLog>(log: &L, control: &ControlState) -> u64 {
    let (base, _) = log.base();
    if control.members_index == 0 {
        return base;
    }
    log.committed().max(control.members_index).min(log.chain().index).max(base)
}

/// The commit index with which Raft starts. Raft expects it to be stored with the entries: it
/// campaigns with the applied members, and only those one change apart share a quorum. The log
/// tells enough without that sync, because a leader proposes a change only after the one before
/// is committed.
fn proven_commit<L: FrameLog>(log: &L, applied: u64) -> u64 {
    sabotage!(StaleMembers, applied);
    let changes = (applied + 1..=log.chain().index).rev().filter(|index| is_change(log, *index));
    // No leader has proposed the change that gives up a quorum.
    let is_founding = |index: &u64| {
        matches!(log.payload(*index).and_then(Change::read).as_deref(), Some([Change::Found(_)]))
    };
    changes.skip_while(is_founding).nth(1).unwrap_or(applied)
}

/// Whether the frame with this index changes the membership.
pub(crate) fn is_change<L: FrameLog>(log: &L, index: u64) -> bool {
    log.header(index).is_some_and(|header| header.kind == FrameKind::ConfChange as u8)
}

/// Raft's snapshot message for a log that begins after this index and term.
pub(crate) fn snapshot_at(index: u64, term: u64, members: ConfState) -> Snapshot {
    let mut snapshot = Snapshot::default();
    let metadata = snapshot.mut_metadata();
    metadata.index = index;
    metadata.term = term;
    metadata.set_conf_state(members);
    snapshot
}

impl<L: FrameLog> LogStorage<L> {
    /// The error for a missing frame: compacted if it was deleted in the meantime, unavailable
    /// otherwise.
    fn missing_frame_error(&self, index: u64) -> StorageError {
        if index <= self.log.base().0 { StorageError::Compacted } else { StorageError::Unavailable }
    }
}

impl<L: FrameLog> Storage for LogStorage<L> {
    fn initial_state(&self) -> raft::Result<RaftState> {
        Ok(self.initial.clone())
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        context: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        if low <= self.log.base().0 {
            return Err(StorageError::Compacted.into());
        }
        let size = max_size.into().unwrap_or(u64::MAX);
        let count = (size / ENTRY_BYTES).max(1);
        let high = high.min(low.saturating_add(count));
        // Raft asks again at the follower's next response, or with the next frame.
        if context.can_async() && !self.log.prefetch(low - 1..=high - 1) {
            return Err(StorageError::LogTemporarilyUnavailable.into());
        }
        let mut entries = Vec::new();
        for index in low..high {
            entries.push(
                match self.log.header(index).ok_or_else(|| self.missing_frame_error(low)) {
                    Ok(header) => entry_with(&header, PLACEHOLDER.into()),
                    // Damaged. Raft would panic at any other answer.
                    Err(StorageError::Unavailable) if context.can_async() => {
                        return Err(StorageError::LogTemporarilyUnavailable.into());
                    }
                    // A leader has committed it ahead of its disk, so it changes no membership.
                    // Raft needs nothing else of an entry that it does not send.
                    Err(StorageError::Unavailable)
                        if (self.committed_at_start + 1..=self.log.committed())
                            .contains(&index) =>
                    {
                        Entry { index, data: PLACEHOLDER.into(), ..Entry::default() }
                    }
                    Err(error) => return Err(error.into()),
                },
            );
        }
        Ok(entries)
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        let (base, base_term) = self.log.base();
        if index < base {
            return Err(StorageError::Compacted.into());
        }
        if index == base {
            return Ok(base_term.into());
        }
        let header = self.log.header(index).ok_or_else(|| self.missing_frame_error(index))?;
        Ok(header.term.into())
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(self.log.base().0 + 1)
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(self.log.chain().index)
    }

    /// Says only where the log begins. A node that lacks earlier frames needs an image of any node.
    fn snapshot(&self, _: u64, _: u64) -> raft::Result<Snapshot> {
        let (index, term) = self.log.base();
        if index == 0 {
            return Err(StorageError::SnapshotTemporarilyUnavailable.into());
        }
        Ok(snapshot_at(index, term.into(), ConfState::default()))
    }
}
