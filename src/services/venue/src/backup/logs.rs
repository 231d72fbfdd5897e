//! Both logs of a running node up to one commit, and the newest snapshot before it.
//!
//! Their files are held open, so retention may retire them during the backup.

use std::fs::File;
use std::io::{self, BufReader, Read, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};

use rialto_config::Config;
use rialto_event_store::{FrameCheck, LogKind, OpenRange, Reader, Snapshots, check_space};
use rialto_protocol::types::{FrameHeader, Position, chain_hash};

use super::Filling;
use super::manifest::{BUFFER_BYTES, Manifest, first_byte, name, open, part_name};
use crate::Failure;

/// The state of a node at one commit.
#[derive(Debug)]
pub(super) struct Image {
    pub(super) commands: OpenRange,
    /// The events that the engine had written; a start derives the rest.
    pub(super) events: OpenRange,
    /// The snapshot, with its file's name.
    pub(super) snapshot: Option<(PathBuf, File)>,
    /// Readers of the command log and the event log.
    readers: [Reader; 2],
}

impl Image {
    pub(super) fn take(config: &Config) -> Result<Self, Failure> {
        let commands = Reader::open(&config.logs().commands())?;
        let events = Reader::open(&config.logs().events())?;
        // Events first, so that none is of a later command.
        let events_end = events.committed();
        let commands_end = commands.committed();
        let ranges = [(&commands, commands_end), (&events, events_end)]
            .map(|(log, end)| OpenRange::open(log, log.beginning().end, end));
        let [command_range, event_range] = ranges;
        let command_range = command_range?;
        let event_range = event_range?;
        if !command_range.range().is_sound() || !event_range.range().is_sound() {
            let why = "this host's logs are not complete yet: start its node if that is down, \
                       wait until it is ready, or use another host";
            return Err(why.into());
        }
        let snapshots = Snapshots::new(&config.snapshots().directory).newest_first()?;
        let snapshot = snapshots.into_iter().find_map(|path| {
            let file = File::open(&path).ok()?;
            let mark = Snapshots::check(&path).ok()?;
            let is_before = mark.events.end <= events_end && mark.commands.end <= commands_end;
            commands.clone().has_passed(&mark.commands).ok().filter(|()| is_before)?;
            Some((path.file_name()?.into(), file))
        });
        if snapshot.is_none() && command_range.range().beginning.next_sequence > 1 {
            return Err("the log's first commands were retired, and no snapshot is usable just \
                        now: repeat the command, or use another host"
                .into());
        }
        Ok(Self {
            commands: command_range,
            events: event_range,
            snapshot,
            readers: [commands, events],
        })
    }
}

/// The end of a log that a backup must still copy.
struct Rest<'a> {
    name: &'a str,
    range: &'a OpenRange,
    log: Reader,
    /// The backup has the log up to this position.
    start: u64,
    /// The chain hash at `start`.
    hash_before: u64,
}

impl Filling<'_> {
    /// Adds both logs. `in_parts`, it copies only what follows the parts of the last backup.
    /// Returns the last frame of commands.
    pub(super) fn add_logs(
        &mut self,
        image: &Image,
        in_parts: bool,
    ) -> Result<FrameHeader, Failure> {
        let [mut commands, events] = image.readers.clone();
        let last_byte = Position(image.commands.range().end.0 - 1);
        let last = *commands.frame_containing(last_byte)?.header;
        let rests = [
            self.link_parts(name::COMMANDS, &image.commands, commands),
            self.link_parts(name::EVENTS, &image.events, events),
        ];
        let new_bytes = rests.iter().map(|rest| rest.range.range().end.0 - rest.start);
        check_space(self.backup, new_bytes.sum())?;
        for Rest { name, range, mut log, start, hash_before: before } in rests {
            let offset = start - first_byte(range.range());
            let end = range.range().end;
            if start == end.0 {
                continue;
            }
            let after = hash_at(end.0, &mut log);
            let file =
                PathBuf::from(if in_parts { part_name(name, start) } else { name.to_owned() });
            self.add(&file, SoundBytes { range, offset, check: range.check_from(offset) })?;
            if let Some(after) = after {
                let key = format!("{}.{before}.{after}", file.display());
                self.offer(&file, &key);
            }
        }
        Ok(last)
    }

    /// Links the parts of the last backup that belong to this log, and returns what they lack.
    fn link_parts<'a>(&mut self, name: &'a str, range: &'a OpenRange, mut log: Reader) -> Rest<'a> {
        let mut reached = first_byte(range.range());
        let mut hash = 0;
        let mut chain = Vec::<Part>::new();
        let parts = self.shared.keys().into_iter().filter_map(|it| Part::parse(name, it));
        // Only the last part is looked up in the log. Its hash covers the others.
        for part in parts.rev().filter(|it| (reached + 1..=range.range().end.0).contains(&it.end)) {
            let is_ours = match chain.last() {
                Some(next) => (part.end, part.after) == (next.start, next.before),
                None => {
                    log.clone().resume(Position(part.end), part.after)
                        || hash_at(part.end, &mut log) == Some(part.after)
                }
            };
            chain.extend(is_ours.then_some(part));
        }
        while let Some(Part { key, start, end, after, .. }) = chain.pop()
            && start <= reached
            && self.link(part_name(name, start).as_ref(), &key, |bytes| {
                FrameCheck::at(log.kind(), log.segment_bytes(), Position(start))
                    .until(Position(end), bytes)
            })
        {
            (reached, hash) = (end, after);
        }
        Rest { name, range, log, start: reached, hash_before: hash }
    }
}

/// A part of a log that an earlier backup has copied.
struct Part {
    /// `LOG.START.BEFORE.AFTER`.
    key: String,
    start: u64,
    end: u64,
    /// The chain hashes at its start and its end. Each covers all frames before it.
    before: u64,
    after: u64,
}

impl Part {
    fn parse(log: &str, (key, bytes): (String, u64)) -> Option<Self> {
        let mut numbers = key.strip_prefix(log)?.split('.').skip(1);
        let mut next = || numbers.next()?.parse::<u64>().ok();
        let start = next()?;
        let before = next()?;
        let after = next()?;
        Some(Self { key, start, end: start.checked_add(bytes)?, before, after })
    }
}

/// The chain hash of the frame that ends at `end`.
fn hash_at(end: u64, log: &mut Reader) -> Option<u64> {
    let frame = log.frame_containing(Position(end.checked_sub(1)?)).ok()?;
    (frame.end().0 == end).then(|| chain_hash(frame.header, frame.payload))
}

/// Checks every frame in the logs of a backup. Earlier releases copied damage, and its checksum.
pub(super) fn verify(backup: &Path, manifest: &Manifest) -> Result<(), Failure> {
    let logs = [(name::COMMANDS, &manifest.commands), (name::EVENTS, &manifest.events)];
    for (kind, (log, range)) in LogKind::BOTH.into_iter().zip(logs) {
        let start = Position(first_byte(range));
        let mut check = FrameCheck::at(kind, range.beginning.segment_bytes, start);
        for (name, skipped) in manifest.parts(log, range).unwrap_or_default() {
            let path = backup.join(name);
            let end = check.end().plus(manifest.files[name].bytes - skipped);
            let mut file = open(&path)?;
            file.seek(SeekFrom::Start(skipped))?;
            check.until(end, BufReader::with_capacity(BUFFER_BYTES, file)).map_err(|why| {
                format!(
                    "{}: the frame at position {} was damaged on host {}: {why}; make another \
                     backup",
                    path.display(),
                    check.next_start(),
                    manifest.host
                )
            })?;
        }
    }
    Ok(())
}

/// Reads a range from an offset on. It checks every frame, because a checksum of the copy would
/// hide earlier damage.
struct SoundBytes<'a> {
    range: &'a OpenRange,
    offset: u64,
    check: FrameCheck,
}

impl Read for SoundBytes<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.range.read_checked(&mut self.check, self.offset, buffer);
        read.inspect(|length| self.offset += *length as u64).map_err(io::Error::other)
    }
}
