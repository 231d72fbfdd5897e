//! Parses TOML files for editing, and atomically replaces files that other programs read.

use std::fs;
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use rialto_runtime::sys::disk::atomic_file::{OWNER_ONLY, replace_with};
use serde::de::IgnoredAny;
use toml_edit::DocumentMut;

use crate::error::DeskError;

/// Parses TOML for editing. An error quotes no line and no value, unlike those of `toml_edit`.
pub(crate) fn parse(path: &Path, text: &str) -> Result<DocumentMut, DeskError> {
    let invalid = |why: String| DeskError::Content { path: path.to_owned(), why };
    rialto_text::toml::parse_secret::<IgnoredAny>(text).map_err(invalid)?;
    text.parse::<DocumentMut>().map_err(|error| invalid(error.message().to_owned()))
}

/// Replaces a file atomically and durably, if `check` accepts the new file. The file keeps its
/// permissions; only its owner can read a new one.
pub(crate) fn replace(
    path: &Path,
    text: &str,
    check: impl FnOnce(&Path) -> Result<(), DeskError>,
) -> Result<(), DeskError> {
    let mode =
        fs::metadata(path).map_or(OWNER_ONLY, |metadata| metadata.permissions().mode() & 0o777);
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
