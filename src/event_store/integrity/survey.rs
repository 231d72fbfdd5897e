//! Surveys a log as recovery does: checks all headers, payloads and links, and counts what the log
//! has.
//!
//! Only reads. A log that a node is writing is read up to its commit position. Any other log is
//! read completely, and locked against writers in the meantime.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use rialto_protocol::types::{FrameHeader, Position};
use rialto_runtime::sys::disk::file::DirectoryLock;
use rialto_runtime::sys::log_memory::LogMemory;
use rialto_runtime::sys::log_positions::committed_in_this_boot;

use crate::integrity::recovery::{Expectation, check_committed, recover};
use crate::log::{Log, format_of};
use crate::{JournaledEnd, LogKind, StoreError, Torn, has_kept_memory};

/// The contents of a log.
#[derive(Debug)]
pub struct Survey {
    /// The kind of the log.
    pub kind: LogKind,
    /// The size of the log's segments.
    pub segment_bytes: u64,
    /// Whether a process has the log open for writing.
    pub in_use: bool,
    /// The commit position; `None` if no process has opened the log since the machine's boot.
    pub committed: Option<Position>,
    /// The log's segments in order.
    pub segments: Vec<SegmentSurvey>,
    /// Number of sound frames.
    pub frames: u64,
    /// Number of records in the sound frames.
    pub records: u64,
    /// The header of the first frame.
    pub first: Option<FrameHeader>,
    /// The header of the last sound frame.
    pub last: Option<FrameHeader>,
    /// The end of the confirmed frames by the log's journal, if the machine went down while that
    /// was in use. The next start copies those that the segments lack.
    pub journaled: Option<Position>,
    /// The rest of an unfinished write, which the next writer removes. Unknown while the log is in
    /// use.
    pub torn: Option<Torn>,
    /// The first damage. Frames after it were not checked.
    pub damage: Option<StoreError>,
}

/// A segment in a survey.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SegmentSurvey {
    /// The segment's number, from 0.
    pub number: u64,
    /// The segment's file.
    pub path: PathBuf,
    /// The size of the file.
    pub file_bytes: u64,
    /// Number of sound frames; 0 if the segment was only prepared.
    pub frames: u64,
    /// Number of records in the sound frames.
    pub records: u64,
    /// Number of bytes up to the end of the last sound frame.
    pub used_bytes: u64,
}

/// What is known about a log that is not in use, beyond its own contents: see
/// [`Options`](crate::Options).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Known {
    /// A position that the log must reach.
    pub durable: Position,
    /// Sound frames less than this many bytes after a damage do not prove that the log was
    /// complete.
    pub unsynced: u64,
    /// The end of the confirmed frames by the journal, if the page cache was lost. The next start
    /// copies those after `durable` into the segments.
    pub journaled: Option<Position>,
}

impl Known {
    /// Nothing is known beyond the log's contents.
    pub const NOTHING: Self = Self { durable: Position::FIRST, unsynced: 0, journaled: None };

    /// What a journal says about its segments. Writeback leaves holes anywhere in them.
    pub(crate) const fn by_journal(journaled: &JournaledEnd) -> Self {
        let durable = journaled.end_in_segments();
        Self { durable, unsynced: u64::MAX, journaled: Some(journaled.end()) }
    }
}

/// Surveys the whole log in `directory`. `progress` is called after each frame.
///
/// A log that lost its end looks complete. If it is known how far the log was durable, use
/// [`survey_knowing`], which detects this.
///
/// # Errors
/// [`StoreError`] if there is no such log, or if it cannot be read. Damage is not an error here:
/// see [`Survey::damage`].
pub fn survey(directory: &Path, progress: impl FnMut(&Survey)) -> Result<Survey, StoreError> {
    let mut known = Known::NOTHING;
    let mut fault = None;
    if !has_kept_memory(directory, None)? {
        match JournaledEnd::read_if_open(directory) {
            Ok(Some(journaled)) => {
                known = Known::by_journal(&journaled);
                fault = journaled.fault();
            }
            Ok(None) => {}
            Err(unusable @ StoreError::Journal { .. }) => fault = Some(unusable),
            Err(error) => return Err(error),
        }
    }
    let survey = survey_knowing(directory, known, progress)?;
    Ok(Survey { damage: survey.damage.or(fault), ..survey })
}

/// Surveys the whole log in `directory` in the same way as its next writer will check it, given
/// what is `known`.
///
/// # Errors
/// As [`survey`].
pub fn survey_knowing(
    directory: &Path,
    known: Known,
    mut progress: impl FnMut(&Survey),
) -> Result<Survey, StoreError> {
    let (segment_bytes, kind) = format_of(directory)?;
    let lock = DirectoryLock::shared(directory).map_err(StoreError::io("lock", directory))?;
    let positions = StoreError::io("read the positions file in", directory);
    let (memory, committed) = match lock {
        Some(lock) => {
            let committed = committed_in_this_boot(directory).map_err(positions)?;
            (LogMemory::frozen(lock, segment_bytes), committed)
        }
        // The writer is only starting, or the positions file is from an earlier boot.
        None => match LogMemory::live(directory, segment_bytes).map_err(positions)? {
            None => return Err(StoreError::Locked { path: directory.to_owned() }),
            Some(live) => (Arc::clone(&live), live.committed()),
        },
    };
    let in_use = memory.committed().is_some();
    let log = Log::new(memory, kind)?;
    let mut survey = Survey::new(&log, in_use, committed)?;
    let expectation = Expectation {
        acknowledged: known.durable.max(committed.unwrap_or(Position::FIRST)),
        unsynced: known.unsynced,
        ..Expectation::NONE
    };
    survey.journaled = known.journaled;
    let mut see = |header: &FrameHeader| {
        survey.add(header);
        progress(&survey);
    };
    let walked = if in_use {
        check_committed(&log, committed.unwrap_or(Position::FIRST), &mut see).map(|()| None)
    } else {
        recover(&log, expectation, &mut see).map(|recovered| recovered.torn)
    };
    match walked {
        Ok(torn) => survey.torn = torn,
        Err(damage @ StoreError::Damaged { .. }) => survey.damage = Some(damage),
        Err(error) => return Err(error),
    }
    Ok(survey)
}

impl Survey {
    fn new(log: &Log, in_use: bool, committed: Option<Position>) -> Result<Self, StoreError> {
        let first = log.segment_number(log.beginning().end);
        let numbers = log.segment_numbers()?.into_iter().filter(|&number| number >= first);
        let segments = numbers.map(|number| {
            let path = log.segment_path(number);
            let metadata = log.memory.open_file(number).and_then(|it| it.file.metadata());
            let metadata = metadata.map_err(StoreError::io("examine", &path))?;
            let file_bytes = metadata.len();
            Ok(SegmentSurvey { number, path, file_bytes, frames: 0, records: 0, used_bytes: 0 })
        });
        Ok(Self {
            kind: log.kind,
            segment_bytes: log.memory.segment_bytes(),
            in_use,
            committed,
            segments: segments.collect::<Result<_, StoreError>>()?,
            frames: 0,
            records: 0,
            first: None,
            last: None,
            journaled: None,
            torn: None,
            damage: None,
        })
    }

    /// The end of the last sound frame.
    #[must_use]
    pub fn end(&self) -> Position {
        self.last.map_or(Position::FIRST, |last| last.start.plus(last.frame_bytes()))
    }

    fn add(&mut self, header: &FrameHeader) {
        self.frames += 1;
        self.records += u64::from(header.count);
        self.first.get_or_insert(*header);
        self.last = Some(*header);
        let number = header.start.0 / self.segment_bytes;
        let used_bytes = self.end().0 - number * self.segment_bytes;
        // A segment that appeared since the survey began is not in the list.
        if let Ok(place) = self.segments.binary_search_by_key(&number, |segment| segment.number) {
            let segment = &mut self.segments[place];
            segment.frames += 1;
            segment.records += u64::from(header.count);
            segment.used_bytes = used_bytes;
        }
    }
}
