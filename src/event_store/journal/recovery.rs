//! The end of a stopped command log by its journal: how far the log was confirmed, and whether
//! journal and segments together have all frames up to there.

use std::fmt;
use std::path::Path;

use rialto_protocol::types::{FrameChain, Position};

use super::format::{Extent, JOURNAL_FILE};
use super::patch::Patch;
use super::ring::{Confirmed, Ring, error, read_header};
use crate::integrity::recovery::{CHECKED_AGAIN_BYTES, Walk};
use crate::log::{Log, SegmentError, beginning, format_of};
use crate::reader::lock_to_read;
use crate::{Damage, Landmark, LogKind, StoreError};

/// Why a journal cannot prove that the log has all confirmed commands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum JournalFault {
    /// The file does not exist.
    #[error("is missing")]
    Missing,
    /// The file is shorter than its header says.
    #[error("is cut short")]
    CutShort,
    /// Both copies of the header are damaged.
    #[error("has no valid header")]
    NoHeader,
    /// Frames are damaged in the journal, and the segments lack them.
    #[error("is damaged after position {0}")]
    Damaged(Position),
    /// The journal ends at this position, and the control file knows that it went further.
    #[error("is an earlier copy, which ends at position {0}")]
    Older(Position),
}

/// The end of a stopped command log, put together from its segments and its journal.
pub struct JournaledEnd {
    ring: Ring,
    /// The log up to the end of the last write that may have been confirmed.
    patch: Patch,
    fault: Option<JournalFault>,
}

impl JournaledEnd {
    /// Reads the journal in `directory`, and judges it from `durable` on, up to which the segments
    /// were synced. Changes nothing.
    ///
    /// # Errors
    /// [`StoreError::Journal`] if nothing in the file can be used, or an error of the operating
    /// system. Damage that leaves a part usable is the [`JournaledEnd::fault`].
    pub fn read(directory: &Path, durable: Position) -> Result<Self, StoreError> {
        let ring = Ring::read(directory)?;
        let (segment_bytes, _) = format_of(directory)?;
        let beginning = beginning::load(directory, segment_bytes)?;
        let Confirmed { end, may_go_on } = ring.confirmed();
        let from = ring.first_needed(durable.max(ring.header.base).max(beginning.end), end);
        let patch = Patch::assemble(directory, segment_bytes, &ring, Extent { from, to: end })?;
        let sound = patch.sound_chain(FrameChain { end: from, ..FrameChain::empty(segment_bytes) });
        let fault = (may_go_on || sound.end < end).then_some(JournalFault::Damaged(sound.end));
        Ok(Self { ring, patch, fault })
    }

    /// As [`JournaledEnd::read`], for programs without the control file. `None` if there is no
    /// journal, or if its node has closed it.
    ///
    /// # Errors
    /// As [`JournaledEnd::read`].
    pub fn read_if_open(directory: &Path) -> Result<Option<Self>, StoreError> {
        Self::is_left_open(directory).then(|| Self::read(directory, Position::FIRST)).transpose()
    }

    /// Whether `directory` has a journal that was not closed, or cannot be read. It may then have
    /// frames that the segments lack.
    #[must_use]
    pub fn is_left_open(directory: &Path) -> bool {
        match read_header(directory) {
            Ok(header) => header.is_open(),
            Err(error) => {
                !matches!(error, StoreError::Journal { fault: JournalFault::Missing, .. })
            }
        }
    }

    /// The position that the recovered log must reach. This disk confirmed no later command, unless
    /// there is a [`JournaledEnd::fault`].
    #[must_use]
    pub const fn end(&self) -> Position {
        self.patch.end()
    }

    /// Whether the segments have all frames that the journal has.
    #[must_use]
    pub const fn is_in_segments(&self) -> bool {
        self.patch.is_in_segments
    }

    /// The position that the segments must reach even without the journal's frames.
    pub(crate) const fn end_in_segments(&self) -> Position {
        if self.is_in_segments() { self.end() } else { self.patch.from }
    }

    /// The error if confirmed commands may be lost.
    #[must_use]
    pub fn fault(&self) -> Option<StoreError> {
        self.fault.map(|fault| error(&self.patch.directory, fault))
    }

    /// Fails unless the segments alone have all confirmed commands.
    pub(crate) fn check_is_in_segments(&self) -> Result<(), StoreError> {
        if let Some(fault) = self.fault() {
            return Err(fault);
        }
        if !self.is_in_segments() {
            let path = self.patch.directory.join(JOURNAL_FILE);
            return Err(StoreError::OnlyInJournal { path, end: self.end() });
        }
        Ok(())
    }

    /// Checks the segments from a `landmark` on, and that the journal's frames continue them. If
    /// the segments are damaged before the checkpoint, the journal's earlier writes take their
    /// place. Returns the chain at the journal's end. Changes no file.
    ///
    /// # Errors
    /// [`StoreError::Damaged`] if the journal cannot replace the damaged frames, or an error of the
    /// operating system.
    pub(crate) fn join_segments(
        &mut self,
        landmark: Option<Landmark>,
        progress: &mut dyn FnMut(Position, Position),
    ) -> Result<FrameChain, StoreError> {
        let log = self.frozen_log()?;
        let checked_from = landmark.map_or(0, |it| it.end.0.saturating_sub(CHECKED_AGAIN_BYTES));
        let mut walk = Walk::from_segment_of(&log, Position(checked_from).min(self.patch.from));
        let stopped = walk.walk_to(self.patch.from, &mut |start| progress(start, self.end()))?;

        let earlier = if stopped.is_some() { self.patch_after(&walk.chain)? } else { None };
        let patch = earlier.as_ref().unwrap_or(&self.patch);
        let joined = (patch.from == walk.chain.end).then(|| patch.sound_chain(walk.chain));
        let Some(chain) = joined.filter(|chain| chain.end == self.end()) else {
            let damage = stopped.unwrap_or(Damage::NotJournaled);
            return Err(walk.error(SegmentError::Damage(damage)));
        };
        if let Some(earlier) = earlier {
            self.patch = earlier;
        }
        Ok(chain)
    }

    /// For a journal that proves nothing, because it is damaged or may be of another time or node:
    /// keeps only the sound frames that continue the sound segments. Returns whether the segments
    /// will then reach the journal's end. Changes no file.
    ///
    /// # Errors
    /// [`StoreError::Locked`], or an error of the operating system.
    pub fn keep_continuation(&mut self) -> Result<bool, StoreError> {
        let log = self.frozen_log()?;
        let end = self.end();
        let mut walk = Walk::from_segment_of(&log, self.ring.oldest_before(end));
        walk.walk_to(end, &mut |_| ())?;

        let mut reached = walk.chain.end;
        self.patch.truncate(self.patch.from);
        self.patch.is_in_segments = true;
        if let Some(mut patch) = self.patch_after(&walk.chain)? {
            reached = patch.sound_chain(walk.chain).end;
            patch.truncate(reached);
            patch.is_in_segments = patch.from == reached;
            self.patch = patch;
        }
        Ok(reached >= end && self.fault.is_none())
    }

    /// The log from the end of `chain` to the journal's end, if the ring may reach back that far.
    fn patch_after(&self, chain: &FrameChain) -> Result<Option<Patch>, StoreError> {
        let Patch { directory, segment_bytes, .. } = &self.patch;
        let extent = Extent { from: chain.end, to: self.ring.confirmed().end };
        let is_in_ring = (self.ring.oldest_before(extent.to)..extent.to).contains(&extent.from);
        let assemble = || Patch::assemble(directory, *segment_bytes, &self.ring, extent);
        is_in_ring.then(assemble).transpose()
    }

    fn frozen_log(&self) -> Result<Log, StoreError> {
        let lock = lock_to_read(&self.patch.directory)?;
        Log::frozen(lock, self.patch.segment_bytes, LogKind::Commands)
    }

    /// Writes the frames into the segments, and makes them durable. It may be repeated.
    ///
    /// # Errors
    /// [`StoreError::Locked`], [`StoreError::Unsynced`], or an error of the operating system.
    pub fn copy_to_segments(&self) -> Result<(), StoreError> {
        self.patch.write()
    }
}

impl fmt::Debug for JournaledEnd {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("JournaledEnd")
            .field("from", &self.patch.from)
            .field("end", &self.end())
            .field("fault", &self.fault)
            .finish_non_exhaustive()
    }
}
