//! Writes the private files of a host.

use std::fs::{self, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use rialto_config::Config;
use rialto_config::venue::Program;
use rialto_runtime::sys::disk::atomic_file::{OWNER_ONLY, replace_with, unfinished_of_process};
use rialto_runtime::sys::disk::file::create_directory;
use rialto_runtime::sys::owner::become_owner;
use rialto_runtime::sys::process::keep_files_private;
use tracing::warn;

/// Replaces `path` by a file that only its owner can read, atomically and durably. Creates its
/// directory.
///
/// # Errors
/// Errors of the operating system, with the path.
pub fn write_private(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let write = || {
        create_directory(path.parent().unwrap_or(Path::new(".")))?;
        replace_with(path, &unfinished_of_process(path), OWNER_ONLY, |file| file.write_all(bytes))
    };
    write().map_err(|error| about(path, &error))
}

/// `error` with the path that it is about.
#[must_use]
pub fn about(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

/// Keeps other users from the files of a venue: those that this process and its children make, and
/// those that an earlier release has left in the venue's directory.
pub fn keep_private(config: &Config) {
    let Some(venue) = config.venue() else { return };
    keep_files_private();
    let data = [&config.logs().directory, &config.snapshots().directory, &venue.archive];
    let folders = Program::ALL.map(|program| venue.state(program)).into_iter();
    let folders =
        folders.chain(data.map(PathBuf::clone)).chain([venue.directory.join("applications")]);
    for folder in folders.filter(|folder| folder.starts_with(&venue.directory)) {
        let Ok(mode) = fs::metadata(&folder).map(|it| it.mode()) else { continue };
        if mode & 0o007 != 0
            && let Err(error) = fs::set_permissions(&folder, Permissions::from_mode(mode & !0o007))
        {
            warn!(%error, folder = %folder.display(), "other users can enter it: run chmod o-rwx");
        }
    }
}

/// Lets a command of root [run as](become_owner) the user of this node, if it has files already.
pub fn become_node_user(config: &Config) {
    let own = [&config.control().directory, &config.logs().directory].into_iter();
    let mut folders = own.chain(config.venue().map(|venue| &venue.directory));
    if let Some(folder) = folders.find(|folder| folder.exists()) {
        become_owner(folder);
    }
}
