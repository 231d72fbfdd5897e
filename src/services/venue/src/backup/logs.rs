//! Both logs of a running node up to one commit, and the newest snapshot before it.
//!
//! Their files are held open, so retention may retire them during the backup.

use std::fs::File;
use std::io::{self, Read};
use std::path::PathBuf;

use rialto_config::Config;
use rialto_event_store::{OpenRange, Reader, Snapshots, StoreError};
use rialto_protocol::types::{LINE_BYTES, Nanos, Position};

use crate::Failure;

/// The state of a node at one commit.
#[derive(Debug)]
pub(super) struct Image {
    pub(super) commands: OpenRange,
    /// The events that the engine had written; a start derives the rest.
    pub(super) events: OpenRange,
    /// The snapshot, with its file's name.
    pub(super) snapshot: Option<(PathBuf, File)>,
    pub(super) last_sequence: u64,
    pub(super) last_command: Nanos,
}

impl Image {
    /// Takes the image, and checks every frame of it: a checksum of the copy would hide earlier
    /// damage.
    pub(super) fn take(config: &Config) -> Result<Self, Failure> {
        let mut commands = Reader::open(&config.logs().commands())?;
        let mut events = Reader::open(&config.logs().events())?;
        // Events first, so that none is of a later command.
        let (events_end, commands_end) = (events.committed(), commands.committed());
        let ranges = [(&commands, commands_end), (&events, events_end)]
            .map(|(log, end)| OpenRange::open(log, log.beginning().end, end));
        let [command_range, event_range] = ranges;
        let (command_range, event_range) = (command_range?, event_range?);
        if !command_range.range().is_sound() || !event_range.range().is_sound() {
            return Err("this host has not received the log yet: wait, or use another host".into());
        }
        let snapshots = Snapshots::new(&config.snapshots().directory).newest_first()?;
        let snapshot = snapshots.into_iter().find_map(|path| {
            let (file, mark) = (File::open(&path).ok()?, Snapshots::check(&path).ok()?);
            let is_before = mark.events.end <= events_end && mark.commands.end <= commands_end;
            commands.clone().has_passed(&mark.commands).ok().filter(|()| is_before)?;
            Some((path.file_name()?.into(), file))
        });
        if snapshot.is_none() && command_range.range().beginning.next_sequence > 1 {
            return Err("the log's first commands were retired, and no snapshot is usable just \
                        now: repeat the command, or use another host"
                .into());
        }
        let within = Position(commands_end.0 - LINE_BYTES as u64);
        let last = *commands.clone().frame_containing(within)?.header;
        check(&mut commands, commands_end)?;
        check(&mut events, events_end)?;
        Ok(Self {
            commands: command_range,
            events: event_range,
            snapshot,
            last_sequence: last.first_sequence + u64::from(last.count) - 1,
            last_command: last.time,
        })
    }
}

fn check(log: &mut Reader, end: Position) -> Result<(), StoreError> {
    while log.position() < end {
        match log.next_frame() {
            Ok(Some(_)) => {}
            Ok(None) => break,
            Err(StoreError::Retired { .. }) => {
                log.despite_retention(|log| log.seek(log.beginning().end))?;
            }
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// Reads the bytes of a range from its beginning.
#[derive(Debug)]
pub(super) struct RangeBytes<'a> {
    range: &'a OpenRange,
    offset: u64,
}

impl<'a> RangeBytes<'a> {
    pub(super) const fn new(range: &'a OpenRange) -> Self {
        Self { range, offset: 0 }
    }
}

impl Read for RangeBytes<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let left = self.range.range().bytes() - self.offset;
        let length = usize::try_from(left).map_or(buffer.len(), |left| left.min(buffer.len()));
        self.range.read_at(self.offset, &mut buffer[..length])?;
        self.offset += length as u64;
        Ok(length)
    }
}
