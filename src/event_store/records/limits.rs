//! Finds the limits of the exchange at the beginning of a command log.

use rialto_protocol::types::command::{Command, VenueLimits};

use crate::{Reader, StoreError};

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
