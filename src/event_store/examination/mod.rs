//! Examines the files of a stopped node: whether its command log has every confirmed command.
//!
//! The control file, the journal and the segments each know something of the others, so an earlier
//! copy of one is recognised. Everything here only reads. The start of a node acts on the result,
//! and `rialto log verify` prints it.

mod finding;
mod headers;

use std::path::Path;

use rialto_protocol::types::{FRAME_BYTES_MAX, FrameChain, FrameHeader, Nanos, Position};
use rialto_runtime::sys::disk::file::boot_id;
use rialto_runtime::sys::log_positions::committed_in_this_boot;

pub use self::finding::Finding;
use self::headers::Headers;
use crate::journal::read_header;
use crate::log::frame_end;
use crate::{
    Control, JOURNAL_FILE, JournalFault, JournaledEnd, Known, Landmark, StoreError, is_blank_log,
};

/// The most bytes that a release without journals left unsynced with durability "disk": without a
/// cluster, and in one. It synced the segments themselves.
const EARLIER_UNSYNCED_BYTES_ALONE: u64 = 5 * FRAME_BYTES_MAX;
const EARLIER_UNSYNCED_BYTES_REPLICATED: u64 = 16 << 20;

/// Whether memory still has all that the last run has written to the log in `directory`. It does
/// not if the machine has restarted since, the file system was mounted again, or the hot segments
/// are gone.
///
/// # Errors
/// An error of the operating system.
pub fn has_kept_memory(directory: &Path, control: Option<&Control>) -> Result<bool, StoreError> {
    let boot = boot_id().map_err(StoreError::io("read the boot id for", directory))?;
    let Some(committed) = committed(directory)? else { return Ok(false) };
    // A positions file that ends before the checkpoint is an earlier copy, which does not name all
    // hot segments.
    Ok(control.is_none_or(|known| known.boot_id == boot && known.durable <= committed))
}

fn committed(directory: &Path) -> Result<Option<Position>, StoreError> {
    committed_in_this_boot(directory)
        .map_err(StoreError::io("read the positions file in", directory))
}

/// The files of a stopped node.
#[derive(Clone, Copy, Debug)]
pub struct StoppedLog<'a> {
    /// The directory of the command log, with its journal.
    pub commands: &'a Path,
    /// The directory of the event log of a lone node. A host of a cluster may have events of
    /// commands that only other disks had.
    pub events: Option<&'a Path>,
    /// The path of the control file.
    pub control_file: &'a Path,
    /// Its contents, if it exists.
    pub control: Option<&'a Control>,
    /// Whether it records a failed sync of the command log.
    pub has_failed_sync: bool,
    /// See [`has_kept_memory`].
    pub has_memory: bool,
    /// The segments were sound up to here when a snapshot was taken.
    pub landmark: Option<Landmark>,
}

/// The result of [`examine`].
#[derive(Debug)]
pub struct Examination {
    /// What was found.
    pub finding: Finding,
    /// The error with the remedy, if no node ever leaves its files like this.
    pub fault: Option<StoreError>,
    /// What the segments must have, as they are now.
    pub known: Known,
    /// The frames to copy into the segments, if the journal is needed and sound.
    pub journaled: Option<JournaledEnd>,
    /// The chain after those frames, if they make the log sound up to there.
    pub checked: Option<FrameChain>,
    /// The term of the last frame that was found in the segments; 0 for none.
    pub last_term: u32,
}

impl Examination {
    fn with_fault(self, finding: Finding, fault: StoreError) -> Self {
        Self { finding, fault: Some(fault), ..self }
    }
}

/// Examines the files of a node that does not run. `progress` gets the position of each frame that
/// is checked, and an upper bound for the last.
///
/// # Errors
/// [`StoreError::Locked`], or a file cannot be read. A fault of the files is no error here.
pub fn examine(
    log: StoppedLog<'_>,
    progress: &mut dyn FnMut(Position, Position),
) -> Result<Examination, StoreError> {
    // 1. What the control file says by itself.
    let last = Headers::open(log.commands)?.map(|headers| headers.last()).transpose()?.flatten();
    let finding = Finding::of(log.control, log.is_empty()?, log.has_memory);
    let mut found = Examination {
        finding,
        fault: log.missing_file(finding),
        known: log.known(finding),
        journaled: None,
        checked: None,
        last_term: last.map_or(0, |header| header.term),
    };
    let Some(control) = log.control else { return Ok(found) };

    // 2. Whether it was written together with the segments and the journal. A term is in the
    // control file before any frame has it.
    if found.last_term > control.term {
        let fault = StoreError::OlderControl {
            path: log.commands.to_owned(),
            control: log.control_file.to_owned(),
        };
        return Ok(found.with_fault(Finding::OlderControl, fault));
    }
    if log.has_other_journal(control, last)? {
        let fault = StoreError::OtherJournal {
            path: log.commands.join(JOURNAL_FILE),
            control: log.control_file.to_owned(),
        };
        return Ok(found.with_fault(Finding::OtherJournal, fault));
    }

    // 3. Whether the journal makes up for the lost memory. Either way the log's last command is
    // known then, unless damage hides it.
    let last_command = if control.counting_journal().is_some() && !log.has_memory {
        found = log.judge_journal(control, found, progress)?;
        found.checked.map(|chain| chain.time)
    } else {
        let reached = control.durable.max(committed(log.commands)?.unwrap_or(Position::FIRST));
        last.filter(|header| frame_end(header) >= reached).map(|header| header.time)
    };

    // 4. Whether the events agree. The engine applies only committed commands.
    if let (Some(events), Some(last_command)) = (log.events, last_command)
        && found.finding.is_whole()
        && !control.cut
        && has_other_events(events, log.commands, last_command)?
    {
        let fault =
            StoreError::OtherEvents { path: events.to_owned(), commands: log.commands.to_owned() };
        return Ok(found.with_fault(Finding::OtherEvents, fault));
    }
    Ok(found)
}

impl StoppedLog<'_> {
    /// Whether the log has no frame. Without a control file, any journal may have the only ones.
    fn is_empty(&self) -> Result<bool, StoreError> {
        if !is_blank_log(self.commands)? {
            return Ok(false);
        }
        let has_frames = |journal: JournaledEnd| journal.end() > Position::FIRST;
        let is_journaled =
            || JournaledEnd::read(self.commands, Position::FIRST).is_ok_and(has_frames);
        Ok(self.control.is_some() || !is_journaled())
    }

    fn missing_file(&self, finding: Finding) -> Option<StoreError> {
        let path = self.commands.to_owned();
        match finding {
            Finding::LogMissing => {
                Some(StoreError::LogMissing { path, durable: self.control?.durable })
            }
            Finding::ControlMissing => {
                Some(StoreError::ControlMissing { path, control: self.control_file.to_owned() })
            }
            _ => None,
        }
    }

    /// What the control file alone says about the segments.
    fn known(&self, finding: Finding) -> Known {
        let Some(control) = self.control else { return Known::NOTHING };
        let unsynced = match finding {
            Finding::Stopped | Finding::Killed => 0,
            Finding::PowerCut if control.journal.is_some() => u64::MAX,
            Finding::PowerCut if control.members_index > 0 => EARLIER_UNSYNCED_BYTES_REPLICATED,
            Finding::PowerCut => EARLIER_UNSYNCED_BYTES_ALONE,
            _ => u64::MAX,
        };
        Known { durable: control.durable, unsynced, journaled: None }
    }

    /// Whether there is a journal that cannot have been written together with the control file.
    /// `last` is the last frame of the segments.
    fn has_other_journal(
        &self,
        control: &Control,
        last: Option<FrameHeader>,
    ) -> Result<bool, StoreError> {
        let header = match read_header(self.commands) {
            Err(StoreError::Journal { .. }) => return Ok(false),
            header => header?,
        };
        let counts = control.counting_journal().is_some();
        if control.journal.is_some_and(|id| header.belongs_to(id)) {
            // A journal that counts is closed only at a stop, after which the log does not grow.
            // With "memory" it is also closed each morning, once the control file has changed.
            let has_grown = last.is_some_and(|frame| frame_end(&frame) > header.base);
            return Ok(counts && !header.is_open() && has_grown);
        }
        if counts || control.journal.is_some() && control.is_in_step {
            return Ok(true);
        }
        // Other control files do not always name their journal. But one that calls the segments
        // whole is disproved by frames that continue them.
        if !control.clean || !header.is_open() {
            return Ok(false);
        }
        let Ok(mut journaled) = JournaledEnd::read(self.commands, control.durable) else {
            return Ok(false);
        };
        journaled.keep_continuation()?;
        Ok(!journaled.is_in_segments())
    }

    /// Examines a journal that may have the only copy of commits. `found` is the result so far.
    fn judge_journal(
        &self,
        control: &Control,
        found: Examination,
        progress: &mut dyn FnMut(Position, Position),
    ) -> Result<Examination, StoreError> {
        // That the whole log is missing says more than the fault of one of its files.
        let is_log_missing = found.finding == Finding::LogMissing;
        let faulty = |found: Examination, finding, fault| {
            Ok(if is_log_missing { found } else { found.with_fault(finding, fault) })
        };

        // After a failed sync the segments may lack even frames before the durable position.
        let durable = if self.has_failed_sync { Position::FIRST } else { control.durable };
        let mut journaled = match JournaledEnd::read(self.commands, durable) {
            Err(fault @ StoreError::Journal { .. }) => {
                return faulty(found, Finding::BadJournal, fault);
            }
            Err(StoreError::NoLog { path } | StoreError::NoFormat { path })
                if matches!(found.finding, Finding::NoLog | Finding::LogMissing) =>
            {
                let fault = StoreError::LogMissing { path, durable: control.durable };
                return Ok(found.with_fault(Finding::LogMissing, fault));
            }
            journaled => journaled?,
        };
        if let Some(fault) = journaled.fault() {
            return faulty(found, Finding::BadJournal, fault);
        }
        // The checkpoints of release 0.2.0 can pass the journal's end only in a cluster.
        let is_alone = control.members.iter().all(|member| member.host == 0);
        if journaled.end() < control.durable && (control.is_in_step || is_alone) {
            let path = self.commands.join(JOURNAL_FILE);
            let fault = JournalFault::Older(journaled.end());
            return faulty(found, Finding::OlderJournal, StoreError::Journal { path, fault });
        }

        match journaled.join_segments(self.landmark, progress) {
            Ok(chain) => Ok(Examination {
                finding: if chain.end > Position::FIRST {
                    Finding::PowerCut
                } else {
                    found.finding
                },
                fault: found.fault.filter(|_| chain.end == Position::FIRST),
                known: Known::by_journal(&journaled),
                journaled: Some(journaled),
                checked: Some(chain),
                ..found
            }),
            Err(StoreError::Damaged { .. }) if is_log_missing => Ok(found),
            Err(damage @ StoreError::Damaged { .. }) => {
                let known = Known { journaled: Some(journaled.end()), ..found.known };
                let found = Examination { known, journaled: Some(journaled), ..found };
                Ok(found.with_fault(Finding::BadSegments, damage))
            }
            Err(error) => Err(error),
        }
    }
}

/// Whether the event log goes on after the log time `last_command`, or begins with events of
/// another command than the command log has.
fn has_other_events(
    events: &Path,
    commands: &Path,
    last_command: Nanos,
) -> Result<bool, StoreError> {
    let (Some(events), Some(commands)) = (Headers::open(events)?, Headers::open(commands)?) else {
        return Ok(false);
    };
    if events.last()?.is_some_and(|last| last.time > last_command) {
        return Ok(true);
    }
    let Some(first) = events.of_segment(0).next() else { return Ok(false) };
    let cause = commands.of_segment(0).find(|header| header.index == first.index);
    Ok(cause.is_some_and(|cause| cause.time != first.time))
}
