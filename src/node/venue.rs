//! Finds the limits of the exchange, from which an engine is made: in the command log, or in a
//! snapshot if the log's first commands were retired.

use rialto_engine::Engine;
use rialto_event_store::{Reader, Snapshots, StoreError};
use rialto_protocol::types::command::{Command, VenueLimits};

use super::NodeError;
use super::restart::Useless;

/// Number of frames with commands that are searched for the limits.
const LIMITS_FRAMES_MAX: usize = 16;

/// Reads the limits at the beginning of a log; the reader must be before the first frame. `None` if
/// the log ends before them.
///
/// The limits come after the start of the first term. A log may have several such starts, if the
/// node's first starts failed.
///
/// # Errors
/// An error of the reader.
pub fn venue_limits(commands: &mut Reader) -> Result<Option<VenueLimits>, StoreError> {
    let mut frames = 0;
    while frames < LIMITS_FRAMES_MAX {
        let Some(frame) = commands.next_frame()? else { break };
        frames += usize::from(frame.header.count > 0);
        let mut records = frame.records().map_while(Result::ok);
        let found = records.find_map(|record| match Command::parse(record.lines) {
            Ok(Command::VenueLimits(limits)) => Some(*limits),
            _ => None,
        });
        if found.is_some() {
            return Ok(found);
        }
    }
    Ok(None)
}

/// Finds the limits that belong to a command log: in the log itself or, if its first segments were
/// retired, in `snapshots`. `None` if the log ends before them.
///
/// # Errors
/// An error of a reader, or [`NodeError::CommandsRetired`] if a snapshot is needed and none is
/// usable.
pub fn known_limits(
    commands: &Reader,
    snapshots: &Snapshots,
) -> Result<Option<VenueLimits>, NodeError> {
    if !is_late(commands) {
        return Ok(venue_limits(&mut commands.clone())?);
    }
    let mut passed_over = Vec::new();
    for path in snapshots.newest_first()? {
        let limits = (|| {
            let (mark, content) = Snapshots::load(&path)?;
            commands.clone().has_passed(&mark.commands)?;
            Ok::<_, Useless>(Engine::limits_of_snapshot(&content)?)
        })();
        match limits {
            Ok(limits) => return Ok(Some(limits)),
            Err(why) => passed_over.push((path, why)),
        }
    }
    Err(NodeError::commands_retired(commands, snapshots, &passed_over))
}

/// Whether the first commands of a log were retired.
pub(super) fn is_late(log: &Reader) -> bool {
    log.beginning().next_sequence > 1
}
