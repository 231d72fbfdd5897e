//! Files with secrets, and files that other programs read while they change.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::Path;

use toml_edit::DocumentMut;

use crate::error::DeskError;

/// Only the owner may read a new file.
const OWNER_ONLY: u32 = 0o600;
/// Permissions that a file must not give if only its owner may use it.
pub(crate) const NOTHING: u32 = 0o077;
/// Permissions that a file must not give if its group may also read it.
pub(crate) const GROUP_READS: u32 = 0o037;

/// Reads a file of TOML that has secrets. A missing file is empty. `denied` has the permissions
/// that it must not give.
pub(crate) fn read_private(path: &Path, denied: u32) -> Result<DocumentMut, DeskError> {
    let failed = |source| DeskError::File { path: path.to_owned(), source };
    let mode = match fs::metadata(path) {
        Ok(about) => about.permissions().mode(),
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(DocumentMut::new()),
        Err(error) => return Err(failed(error)),
    };
    if mode & denied != 0 {
        let why = "others than its owner may read it; chmod 600 it".to_owned();
        return Err(DeskError::Content { path: path.to_owned(), why });
    }
    parse(path, &fs::read_to_string(path).map_err(failed)?)
}

pub(crate) fn parse(path: &Path, text: &str) -> Result<DocumentMut, DeskError> {
    let wrong = |why: String| DeskError::Content { path: path.to_owned(), why };
    text.parse::<DocumentMut>().map_err(|error| wrong(error.to_string()))
}

/// Writes a file as a whole, or not at all if the machine or `check` fails. The file keeps its
/// permissions; only its owner can read a new one.
pub(crate) fn replace(
    path: &Path,
    text: &str,
    check: impl FnOnce(&Path) -> Result<(), DeskError>,
) -> Result<(), DeskError> {
    let mode = fs::metadata(path).map_or(OWNER_ONLY, |about| about.permissions().mode() & 0o777);
    let mut unfinished = path.as_os_str().to_owned();
    unfinished.push(".new");
    let unfinished = Path::new(&unfinished);
    let failed = |source| DeskError::File { path: path.to_owned(), source };
    let written = || {
        let mut options = OpenOptions::new();
        let mut file =
            options.write(true).create(true).truncate(true).mode(OWNER_ONLY).open(unfinished)?;
        file.write_all(text.as_bytes())?;
        file.set_permissions(fs::Permissions::from_mode(mode))?;
        file.sync_all()
    };
    written().map_err(failed)?;
    check(unfinished).inspect_err(|_| {
        let _left_behind = fs::remove_file(unfinished);
    })?;
    fs::rename(unfinished, path).map_err(failed)?;
    let directory = path.parent().filter(|parent| !parent.as_os_str().is_empty());
    let synced = File::open(directory.unwrap_or(Path::new("."))).and_then(|file| file.sync_all());
    synced.map_err(failed)
}
