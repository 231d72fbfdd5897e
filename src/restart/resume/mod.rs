//! Restores the engine from the newest usable snapshot, and finds where to continue in the logs.
//!
//! A snapshot that is damaged, belongs to another log, or includes removed commands is logged and
//! skipped. Then the previous snapshot is used, or else the whole log is applied. If the log's
//! first commands were retired, a snapshot is required.

use std::panic::resume_unwind;
use std::path::{Path, PathBuf};
use std::thread::{self, JoinHandle};

use rialto_engine::{Engine, IndexSeed};
use rialto_event_store::{Reader, SnapshotFileError, SnapshotMark, Snapshots};
use rialto_protocol::types::command::VenueLimits;
use tracing::{info, warn};

use super::error::{RestartError, Useless};
use super::limits::lacks_beginning;

/// The restored engine, with readers at the position from which the replay continues.
#[derive(Debug)]
pub struct Resumed {
    /// The engine.
    pub engine: Engine,
    /// Positioned before the first command that the engine has not applied.
    pub commands: Reader,
    /// Positioned before the first event that the engine has not made.
    pub events: Reader,
}

/// Restores the newest snapshot in a thread of its own while the node checks its logs, because
/// either takes long. Whether the snapshot belongs to the logs is checked afterwards.
#[derive(Debug)]
pub struct Restart {
    snapshots: Snapshots,
    limits: VenueLimits,
    seed: IndexSeed,
    newest: Option<(PathBuf, JoinHandle<Result<Restored, Useless>>)>,
}

impl Restart {
    /// Begins to restore the newest snapshot. `limits` are those that the command log is expected
    /// to set.
    ///
    /// # Errors
    /// The directory of snapshots cannot be read, or no thread can be started.
    pub fn begin(
        snapshots: &Snapshots,
        (limits, seed): (&VenueLimits, IndexSeed),
    ) -> Result<Self, RestartError> {
        let limits = *limits;
        let mut newest = None;
        let path = snapshots.newest_first()?.into_iter().next();
        if let Some(path) = path.filter(|path| is_of(path, &limits)) {
            let from = path.clone();
            let thread = thread::Builder::new().name("restoring".to_owned());
            let thread = thread.spawn(move || restore(&from, (&limits, seed)));
            newest = Some((path, thread.map_err(RestartError::Thread)?));
        }
        Ok(Self { snapshots: snapshots.clone(), limits, seed, newest })
    }

    /// Returns the engine of the newest usable snapshot. `limits` are those that the command log
    /// sets. Both readers must be before the first frame.
    ///
    /// # Errors
    /// The directory of snapshots cannot be read, or [`RestartError::CommandsRetired`].
    pub fn resume(
        self,
        limits: &VenueLimits,
        commands: Reader,
        events: Reader,
    ) -> Result<Resumed, RestartError> {
        let newest = self.newest.filter(|_| limits.says_the_same_as(&self.limits));
        resume_with(&self.snapshots, (limits, self.seed), commands, events, newest)
    }
}

/// Whether a snapshot seems to be of a venue with these limits. An engine for others, which the
/// node's configuration may ask for in vain, may not fit into memory.
fn is_of(path: &Path, limits: &VenueLimits) -> bool {
    /// Room for the limits, with which the content begins.
    const LIMITS_BYTES_MAX: u64 = 256;
    let beginning = Snapshots::beginning(path, LIMITS_BYTES_MAX);
    let found = beginning.ok().and_then(|bytes| Engine::limits_of_snapshot(&bytes).ok());
    found.is_some_and(|found| found.says_the_same_as(limits))
}

/// Restores the engine from the newest usable snapshot. Both readers must be before the first
/// frame.
///
/// # Errors
/// The directory of snapshots cannot be read, or [`RestartError::CommandsRetired`].
pub fn resume(
    snapshots: &Snapshots,
    venue: (&VenueLimits, IndexSeed),
    commands: Reader,
    events: Reader,
) -> Result<Resumed, RestartError> {
    resume_with(snapshots, venue, commands, events, None)
}

/// As [`resume`]. `newest` is a thread that restores the snapshot with this path.
fn resume_with(
    snapshots: &Snapshots,
    venue: (&VenueLimits, IndexSeed),
    commands: Reader,
    events: Reader,
    mut newest: Option<(PathBuf, JoinHandle<Result<Restored, Useless>>)>,
) -> Result<Resumed, RestartError> {
    let mut passed_over = Vec::new();
    for path in snapshots.newest_first()? {
        let restored = match newest.take() {
            Some((of, thread)) if of == path => {
                thread.join().unwrap_or_else(|panic| resume_unwind(panic))
            }
            _ => restore(&path, venue),
        };
        match restored.and_then(|restored| restored.follow(commands.clone(), events.clone())) {
            Ok(resumed) => {
                let next = resumed.engine.next_command();
                info!(path = %path.display(), next, "begins with a snapshot");
                return Ok(resumed);
            }
            Err(why) => {
                warn!(path = %path.display(), %why, "skipped an unusable snapshot");
                passed_over.push((path, why));
            }
        }
    }
    if lacks_beginning(&commands) {
        return Err(RestartError::commands_retired(&commands, snapshots, &passed_over));
    }
    if !passed_over.is_empty() {
        warn!("no snapshot is usable: applying the whole command log");
    }
    let (limits, seed) = venue;
    Ok(Resumed { engine: Engine::new(limits, seed), commands, events })
}

/// Restores the engine of a shadow, which has no event log, and returns it with a reader before the
/// first command to apply. Unusable snapshots are renamed. Otherwise they would be kept instead of
/// new ones, if they are of a later state.
///
/// # Errors
/// The directory of snapshots cannot be read, a file in it cannot be renamed, or
/// [`RestartError::CommandsRetired`].
pub fn resume_shadow(
    snapshots: &Snapshots,
    venue: (&VenueLimits, IndexSeed),
    commands: &Reader,
) -> Result<(Engine, Reader), RestartError> {
    let (found, useless) = newest_of_use(snapshots, venue, commands)?;
    set_aside(&useless)?;
    Ok(found)
}

/// An engine with a reader before the first command to apply, and the newer snapshots that cannot
/// be used.
type Found = ((Engine, Reader), Vec<(PathBuf, Useless)>);

/// Restores the engine from the newest usable snapshot, or makes a new engine.
pub(super) fn newest_of_use(
    snapshots: &Snapshots,
    venue: (&VenueLimits, IndexSeed),
    commands: &Reader,
) -> Result<Found, RestartError> {
    let mut useless = Vec::new();
    for path in snapshots.newest_first()? {
        let mut commands = commands.clone();
        match restore(&path, venue).and_then(|restored| restored.after(&mut commands)) {
            Ok(engine) => return Ok(((engine, commands), useless)),
            Err(why) => useless.push((path, why)),
        }
    }
    if lacks_beginning(commands) {
        // The snapshots are not renamed, because another version may be able to read them.
        return Err(RestartError::commands_retired(commands, snapshots, &useless));
    }
    let (limits, seed) = venue;
    Ok(((Engine::new(limits, seed), commands.clone()), useless))
}

fn set_aside(useless: &[(PathBuf, Useless)]) -> Result<(), SnapshotFileError> {
    for (path, why) in useless {
        warn!(path = %path.display(), %why, "renamed an unusable snapshot");
        Snapshots::set_aside(path)?;
    }
    Ok(())
}

/// The engine of a snapshot, with the positions at which the snapshot was taken.
struct Restored {
    mark: SnapshotMark,
    engine: Engine,
}

/// Restores the engine of a snapshot.
fn restore(path: &Path, (limits, seed): (&VenueLimits, IndexSeed)) -> Result<Restored, Useless> {
    // Mapping the memory of a large engine takes as long as reading a large snapshot.
    let (empty, loaded) = thread::scope(|scope| {
        let made = scope.spawn(|| Engine::new(limits, seed));
        let loaded = Snapshots::load(path);
        (made.join().unwrap_or_else(|panic| resume_unwind(panic)), loaded)
    });
    let (mark, content) = loaded?;
    let engine = empty.restored(&content)?;
    let is_marked = engine.next_command() == mark.commands.next_sequence
        && engine.chain().end == mark.events.end
        && engine.state_hash() == mark.state_hash;
    if is_marked { Ok(Restored { mark, engine }) } else { Err(Useless::Header) }
}

impl Restored {
    /// Checks that the snapshot belongs to this log, and moves `commands` before the first command
    /// to apply.
    fn after(self, commands: &mut Reader) -> Result<Engine, Useless> {
        commands.has_passed(&self.mark.commands)?;
        commands.seek(self.mark.commands.end)?;
        Ok(self.engine)
    }

    /// As [`Restored::after`], with the event log.
    fn follow(self, mut commands: Reader, mut events: Reader) -> Result<Resumed, Useless> {
        let engine = self.after(&mut commands)?;
        // Events up to the snapshot must exist, because this engine cannot make them again.
        events.has_passed(engine.chain())?;
        events.seek(engine.chain().end)?;
        Ok(Resumed { engine, commands, events })
    }
}

#[cfg(test)]
mod tests;
