//! Reads files with secrets, and atomically replaces files that other programs read.

use std::fs;
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use rialto_runtime::sys::atomic_file::{OWNER_ONLY, replace_with};
use serde::de::IgnoredAny;
use toml_edit::DocumentMut;

use crate::error::DeskError;

/// The only key of a marker.
const MIGRATED_TO: &str = "migrated_to";
/// Forbidden mode bits of a file that only its owner may use.
pub(crate) const DENY_ALL_BUT_OWNER: u32 = 0o077;
/// Forbidden mode bits of a file that its group may also read.
pub(crate) const DENY_ALL_BUT_GROUP_READ: u32 = 0o037;

/// Reads a TOML file with secrets. A missing file counts as empty. `denied` has the forbidden mode
/// bits.
pub(crate) fn read_private(path: &Path, denied: u32) -> Result<DocumentMut, DeskError> {
    let failed = |source| DeskError::File { path: path.to_owned(), source };
    let mode = match fs::metadata(path) {
        Ok(metadata) => metadata.permissions().mode(),
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(DocumentMut::new()),
        Err(error) => return Err(failed(error)),
    };
    if mode & denied != 0 {
        let why = "its permissions are too open for a file with secrets; chmod 600 it".to_owned();
        return Err(DeskError::Content { path: path.to_owned(), why });
    }
    parse(path, &rialto_text::file::read(path).map_err(failed)?)
}

/// Parses TOML for editing. An error quotes no line and no value, unlike those of `toml_edit`.
pub(crate) fn parse(path: &Path, text: &str) -> Result<DocumentMut, DeskError> {
    let invalid = |why: String| DeskError::Content { path: path.to_owned(), why };
    rialto_text::toml::parse_secret::<IgnoredAny>(text).map_err(invalid)?;
    text.parse::<DocumentMut>().map_err(|error| invalid(error.message().to_owned()))
}

/// The text that takes the place of a file whose contents are now in the log of a venue.
pub(crate) fn marker(config: &Path) -> String {
    format!("{MIGRATED_TO} = {}\n", toml_edit::Value::from(config.display().to_string()))
}

/// The configuration of the venue that a marker names; `None` for any other file.
pub(crate) fn marked_venue(file: &DocumentMut) -> Option<PathBuf> {
    file.get(MIGRATED_TO)?.as_str().map(PathBuf::from)
}

/// Keeps a separate desk from working with what a venue now owns.
pub(crate) fn refuse_marker(file: &DocumentMut, path: &Path) -> Result<(), DeskError> {
    let Some(config) = marked_venue(file) else { return Ok(()) };
    let why = format!(
        "it was migrated to the venue of {}, whose node runs the desk; stop this separate desk",
        config.display()
    );
    Err(DeskError::Content { path: path.to_owned(), why })
}

/// Replaces a file atomically and durably, if `check` accepts the new file. The file keeps its
/// permissions; only its owner can read a new one.
pub(crate) fn replace(
    path: &Path,
    text: &str,
    check: impl FnOnce(&Path) -> Result<(), DeskError>,
) -> Result<(), DeskError> {
    replace_or_create(path, text, OWNER_ONLY, check)
}

/// The mode of a new file that a group needs to read. It may if the directory was set up for it:
/// the directory hands down its group (setgid), admits that group, and nobody else.
pub(crate) fn mode_for_group(path: &Path) -> u32 {
    let mode = fs::metadata(directory_of(path)).map_or(0, |metadata| metadata.permissions().mode());
    if mode & 0o2057 == 0o2050 { 0o640 } else { OWNER_ONLY }
}

fn directory_of(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// As [`replace`], but a new file gets `new_mode`.
pub(crate) fn replace_or_create(
    path: &Path,
    text: &str,
    new_mode: u32,
    check: impl FnOnce(&Path) -> Result<(), DeskError>,
) -> Result<(), DeskError> {
    let mode =
        fs::metadata(path).map_or(new_mode, |metadata| metadata.permissions().mode() & 0o777);
    let unfinished = path.with_added_extension("new");
    let replaced = replace_with(path, &unfinished, OWNER_ONLY, |file| {
        file.write_all(text.as_bytes())?;
        file.set_permissions(fs::Permissions::from_mode(mode))?;
        check(&unfinished).map_err(io::Error::other)
    });
    replaced.map_err(|error| match error.downcast::<DeskError>() {
        Ok(refusal) => refusal,
        Err(source) => DeskError::File { path: path.to_owned(), source },
    })
}
