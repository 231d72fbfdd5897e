//! Computes the current state of a node from its logs, for commands in another process. Writes
//! nothing.

use std::convert::Infallible;

use rialto_config::Config;
use rialto_engine::{ApplyError, Engine};
use rialto_event_store::{Reader, Snapshots};
use rialto_protocol::types::{FrameHeader, FrameSink, Line};

use super::boot::index_seed;
use super::restart::newest_of_use;
use super::{NodeError, known_limits};

/// The engine after the last committed command.
///
/// # Errors
/// An error of the log, or [`NodeError::CommandsRetired`] if the log lacks its beginning and there
/// is no usable snapshot.
#[doc(hidden)]
pub fn current_state(config: &Config) -> Result<Engine, NodeError> {
    let commands = Reader::open(&config.logs().commands())?;
    let snapshots = Snapshots::new(&config.snapshots().directory);
    let limits = known_limits(&commands, &snapshots)?;
    let directory = || config.logs().directory.clone();
    let limits = limits.ok_or_else(|| NodeError::MarketIncomplete { directory: directory() })?;
    let venue = (&limits, index_seed()?);
    let (mut engine, mut commands) = newest_of_use(&snapshots, venue, &commands)?.0;
    while let Some(frame) = commands.next_frame()? {
        match engine.apply(frame.header, frame.payload, &mut Nowhere) {
            Ok(()) => {}
            Err(ApplyError::Command(error)) => return Err(error.into()),
            Err(ApplyError::Sink(never)) => match never {},
        }
    }
    Ok(engine)
}

/// Discards events, which the node has already written.
pub(super) struct Nowhere;

impl FrameSink for Nowhere {
    type Error = Infallible;

    fn frame(&mut self, _: &FrameHeader, _: &[Line]) -> Result<(), Infallible> {
        Ok(())
    }
}
