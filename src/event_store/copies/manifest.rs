//! The two files that say how far the logs are stored elsewhere: the manifest of an archived day,
//! described in `docs/reference/formats/parquet.md`, and the reporter's file beside the logs.
//!
//! The archive defines all fields of a manifest. Other programs read only a [`Summary`] and ignore
//! the rest, so they keep working with the manifests of a later version.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs;
use std::io::{self, BufRead as _, ErrorKind};
use std::path::{Path, PathBuf};

use rialto_protocol::types::{Date, stored};
use rialto_text::hex;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;
use sha2::{Digest as _, Sha256};

use crate::WalkStart;

/// Name of the manifest's file.
pub const MANIFEST: &str = "manifest.json";

/// The file of a day from which a reporter's database can go on. It is added when the next date has
/// begun, so the manifest does not list it.
pub const CLOSING: &str = "closing.jsonl.zst";

/// The directory at the top of a file system that only root may enter.
pub const LOST: &str = "lost+found";

/// The name of the reporter's file, in the directory of the logs.
pub const REPORTED_FILE: &str = "reported";

/// The parts of both logs in an archived day or in the reporter's database.
#[derive(Debug, Deserialize)]
pub struct Summary {
    pub events: Part,
    pub commands: Part,
    /// The files of an archived day.
    #[serde(default)]
    pub files: Vec<Entry>,
}

/// Consecutive records of a log.
#[derive(Debug, Deserialize)]
pub struct Part {
    /// Zero in the reporter's file.
    #[serde(default, deserialize_with = "stored::number")]
    pub first_sequence: u64,
    #[serde(deserialize_with = "stored::number")]
    pub last_sequence: u64,
    /// Position of the frame with the first record; zero in the reporter's file.
    #[serde(default, deserialize_with = "stored::number")]
    pub first_frame: u64,
    /// Position of the frame with the last record.
    #[serde(deserialize_with = "stored::number")]
    pub sealed_below: u64,
    /// The chain hash after that frame.
    pub hash_after: String,
}

/// A file of an archived day.
#[derive(Debug, Deserialize)]
pub struct Entry {
    pub name: String,
    #[serde(deserialize_with = "stored::number")]
    pub rows: u64,
    #[serde(default, deserialize_with = "stored::number")]
    pub bytes: u64,
    #[serde(default)]
    pub sha256: String,
}

impl Summary {
    /// Reads the manifest in the directory of a day.
    ///
    /// # Errors
    /// Why it cannot be read.
    pub fn read(day: &Path) -> Result<Self, String> {
        let file = fs::read(day.join(MANIFEST)).map_err(|error| error.to_string())?;
        Sealed::parse(&file)?.checked(&file)
    }
}

/// Checks the files in the directory of a day against the hashes of its manifest, and makes
/// the copy durable.
///
/// # Errors
/// The first file that is missing or differs.
pub fn verify_copy(day: &Path) -> Result<Summary, String> {
    let summary = Summary::read(day).map_err(|why| format!("{MANIFEST}: {why}"))?;
    let hash = |name| {
        let mut file = io::BufReader::with_capacity(1 << 20, fs::File::open(day.join(name))?);
        let mut hash = Sha256::new();
        while !file.fill_buf()?.is_empty() {
            hash.update(file.buffer());
            file.consume(file.buffer().len());
        }
        io::Result::Ok(hex::encode(&hash.finalize()))
    };
    for Entry { name, sha256, .. } in &summary.files {
        if hash(name).map_err(|why| format!("{name}: {why}"))? != *sha256 {
            return Err(format!("{name} does not match its SHA-256"));
        }
    }
    sync_copy(day).map_err(|why| format!("cannot sync it: {why}"))?;
    Ok(summary)
}

/// Makes the copy of a day durable. After `cp` or `rsync` it may be only in the page cache.
///
/// # Errors
/// An error of the operating system.
pub fn sync_copy(day: &Path) -> io::Result<()> {
    let files = fs::read_dir(day)?.flatten().map(|file| file.path()).filter(|path| path.is_file());
    let paths = files.chain(day.ancestors().take(2).map(Path::to_owned));
    // The files that matter were opened before.
    paths.flat_map(fs::File::open).try_for_each(|file| match file.sync_all() {
        // Such a file system has nothing to write.
        Err(why)
            if matches!(why.kind(), ErrorKind::InvalidInput | ErrorKind::ReadOnlyFilesystem) =>
        {
            Ok(())
        }
        synced => synced,
    })
}

/// The directories in `archive` that are named after a session, with their dates, oldest first.
///
/// # Errors
/// If the directory cannot be read.
pub fn sessions(archive: &Path) -> io::Result<Vec<(Date, PathBuf)>> {
    let mut days = Vec::new();
    for entry in fs::read_dir(archive)? {
        let path = entry?.path();
        let name = path.file_name().filter(|_| is_session(&path)).and_then(|name| name.to_str());
        let date = name.and_then(|it| Date::from_number(20_000_000 + it[..6].parse::<u32>().ok()?));
        days.extend(date.map(|date| (date, path)));
    }
    days.sort();
    Ok(days)
}

/// A manifest as its file contains it.
#[derive(Debug, Serialize, Deserialize)]
pub struct Sealed<M> {
    pub manifest: M,
    /// SHA-256 of the manifest's text, without the two spaces by which the file indents it.
    sha256: String,
}

impl<M: DeserializeOwned> Sealed<M> {
    /// Parses a file without checking its hash.
    ///
    /// # Errors
    /// The text of the parser's error.
    pub fn parse(file: &[u8]) -> Result<Self, String> {
        serde_json::from_slice(file).map_err(|error| error.to_string())
    }

    /// Returns the manifest if its hash matches `file`, from which it was parsed.
    ///
    /// # Errors
    /// A description of the damage.
    pub fn checked(self, file: &[u8]) -> Result<M, String> {
        let text = String::from_utf8_lossy(file);
        let rest = text.strip_prefix("{\n  \"manifest\": ");
        let (body, _) =
            rest.and_then(|rest| rest.rsplit_once(",\n")).ok_or("its layout was changed")?;
        if hex::encode(&Sha256::digest(body.replace("\n  ", "\n"))) == self.sha256 {
            Ok(self.manifest)
        } else {
            Err(WRONG_HASH.to_owned())
        }
    }
}

/// Describes a file that differs from what [`seal`] returned.
pub const WRONG_HASH: &str = "its SHA-256 does not match its text";

/// The file of a manifest.
///
/// # Panics
/// If `manifest` has no form in JSON.
#[must_use]
pub fn seal(manifest: &impl Serialize) -> Vec<u8> {
    let sha256 =
        hex::encode(&Sha256::digest(serde_json::to_vec_pretty(manifest).expect("plain fields")));
    let mut file = serde_json::to_vec_pretty(&Sealed { manifest, sha256 }).expect("plain fields");
    file.push(b'\n');
    file
}

/// A path that cannot be read, and the error of the operating system.
pub type Unreadable = (PathBuf, io::Error);

/// The path and the bytes of the manifest of each finished day in `archive`, in no order.
///
/// # Errors
/// If the directory or a manifest cannot be read.
pub fn manifests(archive: &Path) -> Result<Vec<(PathBuf, Vec<u8>)>, Unreadable> {
    newest_first(archive)?.collect()
}

/// As [`manifests`], in descending order of names, and each is read only when it is asked for.
///
/// # Errors
/// If the directory cannot be read.
pub fn newest_first(
    archive: &Path,
) -> Result<impl Iterator<Item = Result<(PathBuf, Vec<u8>), Unreadable>>, Unreadable> {
    let names = fs::read_dir(archive).and_then(|all| all.map(|it| Ok(it?.file_name())).collect());
    let names: BTreeSet<OsString> = names.map_err(|error| (archive.to_owned(), error))?;
    // An unfinished day gets its final name last.
    let is_day = |name: &OsString| !name.to_string_lossy().starts_with('.') && name != LOST;
    Ok(names.into_iter().rev().filter(is_day).filter_map(|name| {
        let path = archive.join(name).join(MANIFEST);
        match fs::read(&path) {
            Ok(file) => Some(Ok((path, file))),
            Err(e) if matches!(e.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => None,
            Err(error) => Some(Err((path, error))),
        }
    }))
}

/// Whether a directory has the name of a session. Such names rise with the days.
#[must_use]
pub fn is_session(directory: &Path) -> bool {
    let name = directory.file_name().unwrap_or_default().as_encoded_bytes();
    name.len() == 10 && name.iter().all(u8::is_ascii_digit)
}

/// The text of the reporter's file: for the event log and the command log, the last record in the
/// database, and its frame.
#[must_use]
pub fn reported_text(events: WalkStart, commands: WalkStart) -> String {
    let part = |WalkStart { frame, after, hash }| {
        json!({
            "last_sequence": after,
            "sealed_below": frame.0,
            "hash_after": format!("{:016x}", hash.unwrap_or_default()),
        })
    };
    json!({ "events": part(events), "commands": part(commands) }).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_out_of_range_is_refused_although_the_hash_is_valid() {
        let read = |place: &str, number: u64| {
            let part = json!({
                "first_sequence": 1, "last_sequence": 9, "first_frame": 64, "sealed_below": 640,
                "hash_after": "",
            });
            let files = json!([{ "name": "orders", "rows": 1, "bytes": 1 }]);
            let mut manifest = json!({ "events": part, "commands": part, "files": files });
            *manifest.pointer_mut(place).unwrap() = number.into();
            let file = seal(&manifest);
            Sealed::<Summary>::parse(&file).and_then(|sealed| sealed.checked(&file))
        };
        for place in [
            "/events/first_sequence",
            "/events/last_sequence",
            "/commands/first_frame",
            "/commands/sealed_below",
            "/files/0/rows",
            "/files/0/bytes",
        ] {
            read(place, 0).unwrap();
            assert!(read(place, u64::MAX).unwrap_err().contains("out of range"), "{place}");
        }
    }
}
