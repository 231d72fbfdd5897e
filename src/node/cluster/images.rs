//! Images of a node. An image consists of the newest snapshot, the end of the command log from
//! which the snapshot continues, and the day's events, which sessions replay. Where days are
//! archived it has all retained commands, or the new node could not archive the open day. It
//! leaves out the segments up to damage that no host could repair.
//!
//! The giving node reads them from its ordinary files. The receiving node assembles them next to
//! its logs, and starts from them at its next start.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use rialto_config::Config;
use rialto_consensus::{
    IMAGE_DESCRIPTION_BYTES_MAX, IMAGE_PART_BYTES_MAX, Images, LogBlock, Members, Offer,
    StoreFailure,
};
use rialto_event_store::{
    FrameCheck, LogCopy, LogKind, LogRange, MEMBERS_MAX, OpenRange, Reader, Snapshots, check_space,
};
use rialto_protocol::types::{LINE_BYTES, Nanos, Position, stored};
use rialto_runtime::sys::disk::file::{create_directory, sync_directory};
use serde::{Deserialize, Deserializer, Serialize};
use tracing::{info, warn};
use twox_hash::XxHash3_64;

use super::installing::{DESCRIPTION, INCOMING, INSTALLED, LOGS, SNAPSHOTS};
use crate::storage::durable::SharedControl;
use crate::storage::scrub::{BlockRelay, read_block};

/// Number of images that are held open at a time.
const OPEN_MAX: usize = 2;
/// An open image is closed after this time without a request.
const IDLE_MAX: Nanos = Nanos::from_secs(60);
/// The check follows the receiver that began last. One that is further ahead than this finds damage
/// only when it checks the whole image.
const UNCHECKED_BYTES_MAX: u64 = 1 << 20;

/// The contents of an image, in the order of its bytes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Description {
    /// The name of the snapshot's file.
    snapshot: String,
    #[serde(deserialize_with = "stored::number")]
    snapshot_bytes: u64,
    /// Index and term of the last frame in the snapshot.
    #[serde(deserialize_with = "stored::number")]
    pub(super) index: u64,
    #[serde(deserialize_with = "stored::term")]
    term: u32,
    commands: LogRange,
    events: LogRange,
    /// The members of the cluster as of `members_index`.
    #[serde(deserialize_with = "possible_members")]
    pub(super) members: Members,
    #[serde(deserialize_with = "stored::number")]
    pub(super) members_index: u64,
}

/// Reads members, and refuses more than a control file holds.
fn possible_members<'de, D: Deserializer<'de>>(input: D) -> Result<Members, D::Error> {
    stored::checked(input, |Members { voters, learners, outgoing, learners_next }| {
        let all = [voters, learners, outgoing, learners_next].into_iter().flatten();
        all.collect::<BTreeSet<_>>().len() <= MEMBERS_MAX
    })
}

/// The images that a node gives and receives.
#[derive(Debug)]
pub(super) struct NodeImages {
    /// The directory of both logs.
    directory: PathBuf,
    is_archived: bool,
    snapshots: Snapshots,
    commands: Reader,
    events: Reader,
    control: SharedControl,
    relay: BlockRelay,
    open: Vec<OpenImage>,
    receiving: Option<IncomingImage>,
    /// The last logged reason why there was no image, to log each reason only once.
    last_warning: Option<String>,
}

/// An image that is being sent to other nodes.
#[derive(Debug)]
struct OpenImage {
    name: u64,
    description: Description,
    snapshot: File,
    commands: CheckedLog,
    events: CheckedLog,
    used: Nanos,
}

/// An image that is being received.
#[derive(Debug)]
struct IncomingImage {
    description: Description,
    snapshot: File,
    commands: LogCopy,
    events: LogCopy,
}

impl Description {
    const fn bytes(&self) -> u64 {
        self.snapshot_bytes + self.commands.bytes() + self.events.bytes()
    }

    /// Whether a node can have written this description, and its sizes are possible.
    fn is_sound(&self) -> bool {
        let is_name = !self.snapshot.is_empty()
            && self.snapshot.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'.')
            && self.snapshot.ends_with(".snapshot");
        let sizes = [self.snapshot_bytes, self.commands.bytes(), self.events.bytes()];
        let is_small = sizes.iter().all(|bytes| *bytes < 1 << 48);
        is_name && is_small && self.commands.is_sound() && self.events.is_sound()
    }

    /// Splits `length` bytes from `offset` on by the file that they belong to.
    fn pieces(&self, offset: u64, length: usize) -> Vec<Piece> {
        let files = [
            (ImageFile::Snapshot, self.snapshot_bytes),
            (ImageFile::Commands, self.commands.bytes()),
            (ImageFile::Events, self.events.bytes()),
        ];
        let mut pieces = Vec::new();
        let mut at = offset;
        let mut left = length as u64;
        let mut file_start = 0;
        for (file, size) in files {
            let file_end = file_start + size;
            if at < file_end && left > 0 {
                let bytes = left.min(file_end - at);
                let length = usize::try_from(bytes).expect("no more than `length`");
                pieces.push(Piece { file, offset: at - file_start, length });
                at += bytes;
                left -= bytes;
            }
            file_start = file_end;
        }
        pieces
    }
}

#[derive(Clone, Copy, Debug)]
enum ImageFile {
    Snapshot,
    Commands,
    Events,
}

/// The bytes of a part of an image that belong to one file.
#[derive(Clone, Copy, Debug)]
struct Piece {
    file: ImageFile,
    offset: u64,
    length: usize,
}

/// A log of an open image, with the progress of its check.
#[derive(Debug)]
struct CheckedLog {
    range: OpenRange,
    check: FrameCheck,
}

impl CheckedLog {
    fn new(range: OpenRange) -> Self {
        let check = range.check_from(0);
        Self { range, check }
    }

    fn read(&mut self, offset: u64, bytes: &mut [u8]) -> Result<(), StoreFailure> {
        if offset == 0 {
            self.check = self.range.check_from(0);
        }
        if self.range.check_from(offset).end() < self.check.end().plus(UNCHECKED_BYTES_MAX) {
            self.range.read_checked(&mut self.check, offset, bytes)?;
        } else {
            self.range.read_at(offset, bytes)?;
        }
        Ok(())
    }
}

impl NodeImages {
    pub(super) fn new(
        config: &Config,
        snapshots: Snapshots,
        commands: Reader,
        events: Reader,
        control: SharedControl,
        relay: BlockRelay,
    ) -> Self {
        Self {
            directory: config.logs().directory.clone(),
            is_archived: config.archive().is_some(),
            snapshots,
            commands,
            events,
            control,
            relay,
            open: Vec::new(),
            receiving: None,
            last_warning: None,
        }
    }

    /// Opens the newest image, if it includes the frame with this index.
    fn open(&mut self, now: Nanos, index: u64) -> Result<Option<&OpenImage>, StoreFailure> {
        let Some(path) = self.snapshots.newest_first()?.into_iter().next() else { return Ok(None) };
        let mark = Snapshots::mark(&path)?;
        // The shadow engine takes snapshots and may be ahead of the engine that writes the events.
        if mark.commands.index < index || mark.events.end > self.events.committed() {
            return Ok(None);
        }
        self.commands.has_passed(&mark.commands)?;
        let last_line = |end: Position| Position(end.0.saturating_sub(LINE_BYTES as u64));
        let end = mark.commands.end;
        let from = if self.is_archived { self.commands.beginning().end } else { last_line(end) };
        let sound = &self.relay.sound;
        let from = sound.first_position(LogKind::Commands, from, end);
        let commands = OpenRange::open(&self.commands, from, end)?;
        let from = self.events.beginning().end;
        let from = sound.first_position(LogKind::Events, from, mark.events.end);
        let events = OpenRange::open(&self.events, from, mark.events.end)?;
        let snapshot = File::open(&path)?;
        let control = self.control.state();
        let description = Description {
            snapshot: path.file_name().unwrap_or_default().to_string_lossy().into_owned(),
            snapshot_bytes: snapshot.metadata()?.len(),
            index: mark.commands.index,
            term: mark.commands.term,
            commands: *commands.range(),
            events: *events.range(),
            members: Members::from_records(&control.members),
            members_index: control.members_index,
        };
        let name = XxHash3_64::oneshot(&postcard::to_vec(&description)?);
        if let Some(known) = self.open.iter().position(|image| image.name == name) {
            self.open[known].used = now;
            return Ok(self.open.get(known));
        }
        if self.open.len() == OPEN_MAX {
            self.open.remove(0);
        }
        info!(
            index = description.index,
            bytes = description.bytes(),
            "sending an image to another node"
        );
        self.open.push(OpenImage {
            name,
            description,
            snapshot,
            commands: CheckedLog::new(commands),
            events: CheckedLog::new(events),
            used: now,
        });
        Ok(self.open.last())
    }

    fn warn_once(&mut self, error: &StoreFailure) {
        let reason = Some(error.to_string());
        if reason != self.last_warning {
            warn!(%error, "cannot create an image for another node");
            self.last_warning = reason;
        }
    }

    fn incoming(&self) -> PathBuf {
        self.directory.join(INCOMING)
    }
}

impl OpenImage {
    fn read(&mut self, part: u64, bytes: &mut Vec<u8>) -> Result<(), StoreFailure> {
        let (offset, length) = span(&self.description, part)?;
        bytes.resize(length, 0);
        let mut rest = bytes.as_mut_slice();
        for Piece { file, offset, length } in self.description.pieces(offset, length) {
            let (piece, remainder) = rest.split_at_mut(length);
            match file {
                ImageFile::Snapshot => self.snapshot.read_exact_at(piece, offset)?,
                ImageFile::Commands => self.commands.read(offset, piece)?,
                ImageFile::Events => self.events.read(offset, piece)?,
            }
            rest = remainder;
        }
        Ok(())
    }
}

/// The offset and the length of a part.
fn span(description: &Description, part: u64) -> std::io::Result<(u64, usize)> {
    let offset = part.checked_mul(IMAGE_PART_BYTES_MAX as u64);
    let offset = offset.filter(|offset| *offset < description.bytes());
    let offset = offset.ok_or(std::io::ErrorKind::UnexpectedEof)?;
    let left = (description.bytes() - offset).min(IMAGE_PART_BYTES_MAX as u64);
    Ok((offset, usize::try_from(left).expect("a part")))
}

impl Images for NodeImages {
    fn offer(&mut self, now: Nanos, index: u64, description: &mut Vec<u8>) -> Option<Offer> {
        let opened = self.open(now, index).map(|image| image.map(|image| image.name));
        if let Err(error) = &opened {
            self.warn_once(error);
        }
        let name = opened.ok()??;
        let image = self.open.iter().find(|image| image.name == name)?;
        let described = postcard::to_vec(&image.description).ok()?;
        if described.len() > IMAGE_DESCRIPTION_BYTES_MAX {
            return None;
        }
        description.extend_from_slice(&described);
        let parts = image.description.bytes().div_ceil(IMAGE_PART_BYTES_MAX as u64);
        let &Description { index, term, .. } = &image.description;
        Some(Offer { image: image.name, index, term: term.into(), parts })
    }

    fn read(&mut self, now: Nanos, image: u64, part: u64, bytes: &mut Vec<u8>) -> bool {
        let Some(image) = self.open.iter_mut().find(|open| open.name == image) else {
            return false;
        };
        image.used = now;
        let read = image.read(part, bytes);
        if let Err(error) = &read {
            self.warn_once(error);
        }
        read.is_ok()
    }

    fn read_block(&mut self, block: LogBlock) -> Vec<u8> {
        let log = if block.kind == LogKind::Commands { &self.commands } else { &self.events };
        read_block(log, block).unwrap_or_default()
    }

    fn first_after_damage(&self) -> Option<u64> {
        self.relay.sound.first_index()
    }

    fn wanted_block(&mut self) -> Option<(u32, LogBlock)> {
        self.relay.wanted()
    }

    fn take_block(&mut self, block: LogBlock, bytes: &[u8]) {
        self.relay.answer(block, bytes);
    }

    fn rest(&mut self, now: Nanos) {
        self.open.retain(|image| now.since(image.used) < IDLE_MAX);
    }

    fn begin(&mut self, offer: &Offer, description: &[u8]) -> Result<bool, StoreFailure> {
        self.receiving = None;
        let described: Option<Description> = postcard::from_bytes(description).ok();
        let parts = |bytes: u64| bytes.div_ceil(IMAGE_PART_BYTES_MAX as u64);
        let Some(description) = described.filter(|described| {
            described.is_sound()
                && described.index == offer.index
                && parts(described.bytes()) == offer.parts
        }) else {
            return Ok(false);
        };
        let incoming = self.incoming();
        remove(&incoming)?;
        check_space(&self.directory, description.bytes())?;
        info!(
            index = description.index,
            bytes = description.bytes(),
            "receiving an image from another node"
        );
        let snapshots = incoming.join(SNAPSHOTS);
        create_directory(&snapshots)?;
        let snapshot = File::create(snapshots.join(&description.snapshot))?;
        let [commands, events] = LOGS.map(|log| incoming.join(log));
        let commands = LogCopy::create(&commands, description.commands)?;
        let events = LogCopy::create(&events, description.events)?;
        self.receiving = Some(IncomingImage { description, snapshot, commands, events });
        Ok(true)
    }

    fn take(&mut self, part: u64, mut bytes: &[u8]) -> Result<(), StoreFailure> {
        let Some(receiving) = &mut self.receiving else { return Ok(()) };
        let (offset, length) = span(&receiving.description, part)?;
        if length != bytes.len() {
            return Err(format!("part {part} of an image has {} bytes", bytes.len()).into());
        }
        for Piece { file, offset, length } in receiving.description.pieces(offset, length) {
            let (piece, remainder) = bytes.split_at(length);
            match file {
                ImageFile::Snapshot => receiving.snapshot.write_all_at(piece, offset)?,
                ImageFile::Commands => receiving.commands.write_at(offset, piece)?,
                ImageFile::Events => receiving.events.write_at(offset, piece)?,
            }
            bytes = remainder;
        }
        Ok(())
    }

    fn finish(&mut self) -> Result<bool, StoreFailure> {
        let Some(IncomingImage { description, snapshot, commands, events }) = self.receiving.take()
        else {
            return Ok(false);
        };
        snapshot.sync_all()?;
        commands.finish()?;
        events.finish()?;
        let incoming = self.incoming();
        sync_directory(&incoming.join(SNAPSHOTS))?;
        let path = incoming.join(DESCRIPTION);
        fs::write(&path, postcard::to_vec(&description)?)?;
        File::open(&path)?.sync_all()?;
        sync_directory(&incoming)?;
        let installed = self.directory.join(INSTALLED);
        remove(&installed)?;
        fs::rename(&incoming, &installed)?;
        sync_directory(&self.directory)?;
        info!(index = description.index, "received an image");
        Ok(true)
    }
}

/// Removes a directory if it exists.
pub(super) fn remove(directory: &Path) -> std::io::Result<()> {
    match fs::remove_dir_all(directory) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use rialto_consensus::NodeId;
    use rialto_protocol::types::FrameChain;

    use super::*;

    #[test]
    fn a_description_with_a_number_out_of_range_is_not_decoded() {
        let range = LogRange { beginning: FrameChain::empty(1 << 20), end: Position(4_096) };
        let sound = || Description {
            snapshot: "1.snapshot".to_owned(),
            snapshot_bytes: 128,
            index: 9,
            term: 2,
            commands: range,
            events: range,
            members: Members::default(),
            members_index: 1,
        };
        let decoded = |description: &Description| {
            postcard::from_bytes::<Description>(&postcard::to_vec(description).unwrap()).ok()
        };
        assert!(decoded(&sound()).is_some_and(|description| description.is_sound()));
        let beginning = FrameChain { segment_bytes: 0, ..range.beginning };
        let voters = (1..100).map(|host| NodeId { host, incarnation: 1 }).collect();
        for forged in [
            Description { snapshot_bytes: u64::MAX, ..sound() },
            Description { index: u64::MAX, ..sound() },
            Description { term: u32::MAX, ..sound() },
            Description { commands: LogRange { beginning, ..range }, ..sound() },
            Description { events: LogRange { end: Position(u64::MAX - 63), ..range }, ..sound() },
            Description { members: Members { voters, ..Members::default() }, ..sound() },
            Description { members_index: u64::MAX, ..sound() },
        ] {
            assert_eq!(decoded(&forged), None);
        }
    }
}
