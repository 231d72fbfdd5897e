//! Finds the limits of the exchange, from which an engine is made: in the command log, or in a
//! snapshot if the log's first commands were retired.

use rialto_engine::Engine;
use rialto_event_store::{Reader, Snapshots, StoreError, venue_limits};
use rialto_protocol::types::command::VenueLimits;

use super::error::{RestartError, Useless};

/// Finds the limits that belong to a command log: in the log itself or, if its first segments were
/// retired or are damaged, in `snapshots`. `None` if the log ends before them.
///
/// # Errors
/// An error of a reader, or [`RestartError::CommandsRetired`] if a snapshot is needed and none is
/// usable.
pub fn known_limits(
    commands: &Reader,
    snapshots: &Snapshots,
) -> Result<Option<VenueLimits>, RestartError> {
    if !lacks_beginning(commands) {
        match venue_limits(&mut commands.clone()) {
            Err(StoreError::Unreadable { .. }) if !snapshots.newest_first()?.is_empty() => {}
            limits => return Ok(limits?),
        }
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
    Err(RestartError::commands_retired(commands, snapshots, &passed_over))
}

/// Whether the first commands of a log were retired.
#[must_use]
pub fn lacks_beginning(log: &Reader) -> bool {
    log.beginning().next_sequence > 1
}
