//! Computes the current state of a node from its logs, for commands in another process. Writes
//! nothing.

use std::convert::Infallible;

use rialto_config::{Config, secrets};
use rialto_engine::{ApplyError, Engine, IndexSeed};
use rialto_event_store::{Reader, Snapshots};
use rialto_protocol::types::{FrameHeader, FrameSink, Line};

use super::error::RestartError;
use super::limits::known_limits;
use super::resume::newest_of_use;

/// The engine after the last committed command.
///
/// # Errors
/// An error of the log, or [`RestartError::CommandsRetired`] if the log lacks its beginning and
/// there is no usable snapshot.
pub fn current_state(config: &Config) -> Result<Engine, RestartError> {
    let commands = Reader::open(&config.logs().commands())?;
    let snapshots = Snapshots::new(&config.snapshots().directory);
    let limits = known_limits(&commands, &snapshots)?;
    let directory = || config.logs().directory.clone();
    let limits = limits.ok_or_else(|| RestartError::MarketIncomplete { directory: directory() })?;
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

/// A random seed for the engine's hash tables.
///
/// # Errors
/// The system gives no random bytes.
pub fn index_seed() -> Result<IndexSeed, RestartError> {
    let mut bytes = [0; IndexSeed::BYTES];
    secrets::random(&mut bytes)?;
    Ok(IndexSeed::new(bytes))
}

/// Discards events, which the node has already written.
#[derive(Debug)]
pub struct Nowhere;

impl FrameSink for Nowhere {
    type Error = Infallible;

    fn frame(&mut self, _: &FrameHeader, _: &[Line]) -> Result<(), Infallible> {
        Ok(())
    }
}
