//! The manifest of a backup, which lists every file with its checksum and is written last, and the
//! separate file of keys.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufReader, Read, Write};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Component, Path, PathBuf};

use rialto_event_store::manifest::{Sealed, seal};
use rialto_event_store::{Identity, LogRange, StoreError};
use rialto_runtime::sys::disk::file::{create_directory, sync_directory};
use rialto_runtime::sys::owner::as_root;
use rialto_text::hex;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::passwords::Passwords;
use crate::Failure;

const MANIFEST_FILE: &str = "backup.json";
/// The newest format, whose logs are in parts. Without `--days` a backup has format 1.
pub(super) const FORMAT: u32 = 2;
/// A manifest has some 200 bytes for each file, and an archived day some 20 files.
const MANIFEST_BYTES_MAX: u64 = 256 << 20;
const KEYS_BYTES_MAX: u64 = 16 << 20;
const SHARES_FILES: &str = ". Backups with --days share files: if this one is of a day, move that \
                            day out of that directory before the next backup";
pub(super) const BUFFER_BYTES: usize = 1 << 20;

/// The names of the files and folders in a backup.
pub(crate) mod name {
    pub(crate) const COMMANDS: &str = "commands.log";
    pub(crate) const EVENTS: &str = "events.log";
    pub(crate) const SNAPSHOTS: &str = "snapshots";
    pub(crate) const ARCHIVE: &str = "archive";
    pub(crate) const CANDLES: &str = "candles";
    pub(crate) const APPLICATIONS: &str = "applications.db";
    pub(crate) const REPORTS: &str = "report.db";
    pub(crate) const NODE: &str = "node.toml";
    pub(crate) const MARKET: &str = "market.toml";
    pub(crate) const HOSTS: &str = "hosts.toml";
    pub(crate) const ACCESS: &str = "access.toml";
}

/// The contents of a backup.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Manifest {
    pub(crate) format: u32,
    /// `None` before version 3 of the rules.
    pub(crate) identity: Option<Identity>,
    /// Whether the node ran a venue.
    pub(crate) is_venue: bool,
    /// The host on which it was made.
    pub(crate) host: u32,
    /// The highest incarnation of any member.
    pub(crate) incarnation: u32,
    /// Sequence and log time of the last command.
    pub(crate) last_sequence: u64,
    pub(crate) last_command_ns: u64,
    pub(crate) commands: LogRange,
    pub(crate) events: LogRange,
    /// The checksum of the file of keys.
    pub(crate) keys_sha256: String,
    /// The items that the operator must back up by other means.
    pub(crate) left_out: Vec<String>,
    /// By their paths in the backup.
    pub(crate) files: BTreeMap<PathBuf, Sum>,
}

/// Size and checksum of a file.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Sum {
    pub(crate) bytes: u64,
    pub(crate) sha256: String,
}

/// The secrets that belong to a backup. The file changes only when they do.
#[derive(Serialize, Deserialize)]
pub(crate) struct Keys {
    /// The text of the cluster key file.
    pub(crate) cluster_key: String,
    /// The certificates and private keys that the configuration names, by their paths.
    pub(crate) files: BTreeMap<PathBuf, String>,
    /// The passwords of databases, which the backup's `node.toml` lacks.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) passwords: Passwords,
}

impl Keys {
    /// The checksum that a manifest has. It leaves out the passwords, so that a file can get new
    /// ones and still belong to the earlier backups.
    pub(super) fn sha256(&self) -> Result<String, Failure> {
        let cluster_key = self.cluster_key.clone();
        let files = self.files.clone();
        Ok(sha256(&Self { cluster_key, files, passwords: Passwords::new() }.bytes()?))
    }

    /// The contents of the file.
    pub(super) fn bytes(&self) -> Result<Vec<u8>, Failure> {
        Ok(serde_json::to_vec_pretty(self)?)
    }

    /// `None` unless `bytes` are exactly those of a file of keys.
    pub(super) fn parse(bytes: &[u8]) -> Option<Self> {
        let keys: Self = serde_json::from_slice(bytes).ok()?;
        keys.bytes().is_ok_and(|written| written == bytes).then_some(keys)
    }
}

impl Manifest {
    pub(super) fn write(&self, backup: &Path) -> Result<(), Failure> {
        write_new(&backup.join(MANIFEST_FILE), seal(self).as_slice()).map(drop)
    }

    /// Reads the manifest of `backup`, and checks every file against it.
    pub(crate) fn verified(backup: &Path) -> Result<Self, Failure> {
        let shown = backup.display();
        let text =
            read_small(&backup.join(MANIFEST_FILE), MANIFEST_BYTES_MAX).map_err(|error| {
                if error.kind() == io::ErrorKind::NotFound && backup.is_dir() {
                    format!(
                        "{shown} has no {MANIFEST_FILE}: it is no backup, or one that was not \
                     finished; use another backup"
                    )
                } else {
                    format!("cannot read the backup {shown}: {error}")
                }
            })?;
        let damaged = |what| format!("the backup {shown} is damaged: {what}; use another backup");
        let manifest =
            Self::parse(&text).map_err(|why| damaged(format!("{MANIFEST_FILE}: {why}")))?;
        for (name, sum) in &manifest.files {
            let path = backup.join(name);
            let name = name.display();
            let found =
                File::open(&path).and_then(|file| copy(file.take(sum.bytes + 1), io::sink()));
            match found {
                Ok(found) if found == *sum => {}
                Ok(found) if found.bytes < sum.bytes => {
                    let what = format!("{name} has only {} of {} bytes", found.bytes, sum.bytes);
                    return Err(damaged(what).into());
                }
                Ok(_) => {
                    let mut text = damaged(format!("{name} does not match its checksum"));
                    if manifest.format > 1 {
                        text += SHARES_FILES;
                    }
                    return Err(text.into());
                }
                Err(error) => return Err(damaged(format!("{name}: {error}")).into()),
            }
        }
        Ok(manifest)
    }

    fn parse(text: &[u8]) -> Result<Self, String> {
        #[derive(Deserialize)]
        struct Version {
            format: u32,
        }
        let Version { format } = Sealed::parse(text)?.checked(text)?;
        if !(1..=FORMAT).contains(&format) {
            return Err(format!("it has format {format}, which only another release can read"));
        }
        let manifest: Self = Sealed::parse(text)?.manifest;
        let is_inside =
            |path: &PathBuf| path.components().all(|c| matches!(c, Component::Normal(_)));
        let has =
            |name, range: &LogRange| range.is_sound() && manifest.parts(name, range).is_some();
        let is_sound =
            manifest.files.iter().all(|(name, sum)| is_inside(name) && sum.bytes < 1 << 60)
                && has(name::COMMANDS, &manifest.commands)
                && has(name::EVENTS, &manifest.events);
        if is_sound { Ok(manifest) } else { Err("its list of files is invalid".to_owned()) }
    }

    /// The files of a log, each with the number of its first bytes that are to be skipped. `None`
    /// if they leave a gap.
    pub(crate) fn parts(&self, log: &str, range: &LogRange) -> Option<Vec<(&Path, u64)>> {
        let mut parts = Vec::new();
        let mut reached = first_byte(range);
        for (name, sum) in &self.files {
            let start = match name.to_str().and_then(|name| name.strip_prefix(log)) {
                Some("") => reached,
                Some(rest) => rest.strip_prefix('.')?.parse().ok()?,
                None => continue,
            };
            parts.push((name.as_path(), reached.checked_sub(start).filter(|it| *it < sum.bytes)?));
            reached = start.checked_add(sum.bytes)?;
        }
        (reached == range.end.0).then_some(parts)
    }

    /// Reads the file of keys, which must be the one of this backup.
    pub(crate) fn keys(&self, path: &Path) -> Result<Keys, Failure> {
        let shown = path.display();
        let text = read_small(path, KEYS_BYTES_MAX).map_err(|error| {
            format!(
                "cannot read the backup's keys in {shown}: {error}; name their file with --keys"
            )
        })?;
        let is_own = |keys: &Keys| keys.sha256().is_ok_and(|sum| sum == self.keys_sha256);
        Keys::parse(&text).filter(is_own).ok_or_else(|| {
            let what = "is damaged or belongs to another backup: name the file that `rialto \
                        backup` wrote with this one";
            format!("{shown} {what}").into()
        })
    }

    /// The size of all files.
    pub(crate) fn bytes(&self) -> u64 {
        self.files.values().fold(0, |bytes, sum| bytes.saturating_add(sum.bytes))
    }

    /// The files in a folder of the backup, by their paths within it.
    pub(crate) fn within<'a>(&'a self, folder: &'a str) -> impl Iterator<Item = &'a Path> {
        self.files.keys().filter_map(move |name| name.strip_prefix(folder).ok())
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.files.contains_key(Path::new(name))
    }
}

/// The position at which a range's first segment begins.
pub(super) const fn first_byte(range: &LogRange) -> u64 {
    range.end.0 - range.bytes()
}

/// The name of the part of a log that begins at a position. Such names sort by it.
pub(super) fn part_name(log: &str, start: u64) -> String {
    format!("{log}.{start:020}")
}

/// The file of keys: the one that was named, or else the backup's path with `.keys`.
pub(crate) fn keys_path(backup: &Path, named: Option<&Path>) -> PathBuf {
    let mut beside = backup.components().as_path().as_os_str().to_owned();
    beside.push(".keys");
    named.map_or_else(|| beside.into(), Path::to_owned)
}

pub(super) fn sha256(bytes: &[u8]) -> String {
    hex::encode(&Sha256::digest(bytes))
}

/// Writes a new file durably, for its owner alone.
pub(crate) fn write_new(path: &Path, from: impl Read) -> Result<Sum, Failure> {
    let written = || {
        let folder = path.parent().filter(|folder| *folder != Path::new(""));
        let folder = folder.unwrap_or(Path::new("."));
        create_directory(folder)?;
        let mut file = File::options().write(true).create_new(true).mode(0o600).open(path)?;
        let sum = copy(from, &mut file).and_then(|sum| file.sync_all().map(|()| sum));
        let sum = sum.inspect_err(|_| drop(fs::remove_file(path)))?;
        sync_directory(folder).map(|()| sum)
    };
    written().map_err(|error: io::Error| match error.downcast::<StoreError>() {
        Ok(damage) => damage.into(),
        Err(error) => format!("cannot write {}: {error}", path.display()).into(),
    })
}

pub(crate) fn open(path: &Path) -> Result<File, Failure> {
    let file = File::open(path).or_else(|_| as_root(|| File::open(path)));
    file.map_err(|error| format!("cannot read {}: {error}", path.display()).into())
}

pub(super) fn copy(from: impl Read, mut to: impl Write) -> io::Result<Sum> {
    summed(from, |bytes| io::copy(bytes, &mut to).map(drop))
}

/// Size and checksum of all bytes, of which `see` reads as many as it wants.
pub(crate) fn summed<R: Read>(
    from: R,
    see: impl FnOnce(&mut BufReader<Summing<R>>) -> io::Result<()>,
) -> io::Result<Sum> {
    let mut from = BufReader::with_capacity(BUFFER_BYTES, Summing(from, Sha256::new(), 0));
    see(&mut from)?;
    io::copy(&mut from, &mut io::sink())?;
    let Summing(_, hash, bytes) = from.into_inner();
    Ok(Sum { bytes, sha256: hex::encode(&hash.finalize()) })
}

pub(crate) struct Summing<R>(R, Sha256, u64);

impl<R: Read> Read for Summing<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.0.read(buffer)?;
        self.1.update(&buffer[..length]);
        self.2 += length as u64;
        Ok(length)
    }
}

/// Reads at most `bytes_max` bytes; a longer file then fails its checksum.
fn read_small(path: &Path, bytes_max: u64) -> io::Result<Vec<u8>> {
    let mut text = Vec::new();
    File::open(path)?.take(bytes_max).read_to_end(&mut text)?;
    Ok(text)
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::{FrameChain, Position};

    use super::*;

    fn manifest(more: &str) -> Manifest {
        let range = LogRange { beginning: FrameChain::empty(1 << 20), end: Position(4_096) };
        let sum = || Sum { bytes: range.bytes(), sha256: sha256(b"") };
        Manifest {
            format: FORMAT,
            identity: None,
            is_venue: true,
            host: 1,
            incarnation: 0,
            last_sequence: 9,
            last_command_ns: 9,
            commands: range,
            events: range,
            keys_sha256: String::new(),
            left_out: Vec::new(),
            files: [name::COMMANDS, name::EVENTS, more].map(|name| (name.into(), sum())).into(),
        }
    }

    #[test]
    fn every_cut_and_every_changed_byte_of_a_manifest_is_noticed() {
        let text = seal(&manifest("archive/day/file"));
        assert_eq!(Manifest::parse(&text).unwrap().last_sequence, 9);
        for at in 0..text.len() - 1 {
            assert!(Manifest::parse(&text[..at]).is_err(), "cut at {at}");
            let mut changed = text.clone();
            changed[at] ^= 1;
            assert!(Manifest::parse(&changed).is_err(), "changed at {at}");
        }
    }

    #[test]
    fn the_parts_of_a_log_may_begin_before_it_but_leave_no_gap() {
        let beginning = FrameChain { end: Position(1 << 20), ..FrameChain::empty(1 << 20) };
        let skipped = |parts: &[(u64, u64)]| {
            let file = |&(start, end): &(u64, u64)| {
                let sum = Sum { bytes: (end - start) << 18, sha256: String::new() };
                (part_name(name::EVENTS, start << 18).into(), sum)
            };
            let manifest = Manifest { files: parts.iter().map(file).collect(), ..manifest("") };
            let parts =
                manifest.parts(name::EVENTS, &LogRange { beginning, end: Position(2 << 20) });
            Some(parts?.iter().map(|part| part.1 >> 18).collect::<Vec<_>>())
        };
        assert_eq!(skipped(&[(1, 5), (5, 7), (6, 8)]), Some(vec![3, 0, 1]));
        for parts in [&[(5, 8)][..], &[(4, 5), (6, 8)], &[(4, 7)], &[(4, 9)], &[]] {
            assert_eq!(skipped(parts), None, "{parts:?}");
        }
    }

    #[test]
    fn a_manifest_names_no_file_outside_its_backup_and_no_later_format() {
        for name in ["../outside", "/outside", "archive/../../outside"] {
            assert!(Manifest::parse(&seal(&manifest(name))).unwrap_err().contains("is invalid"));
        }
        let later = Manifest { format: FORMAT + 1, ..manifest("file") };
        assert!(Manifest::parse(&seal(&later)).unwrap_err().contains("another release"));
    }

    #[test]
    fn a_range_that_no_log_can_have_is_refused_although_the_hash_is_valid() {
        let sound = manifest("file").events;
        for beginning in [
            FrameChain { segment_bytes: 0, ..sound.beginning },
            FrameChain { next_sequence: 0, ..sound.beginning },
            FrameChain { next_sequence: u64::MAX, ..sound.beginning },
            FrameChain { index: u64::MAX, ..sound.beginning },
            FrameChain { term: u32::MAX, ..sound.beginning },
        ] {
            let forged = Manifest { events: LogRange { beginning, ..sound }, ..manifest("file") };
            assert!(Manifest::parse(&seal(&forged)).is_err(), "{beginning:?}");
        }
    }
}
