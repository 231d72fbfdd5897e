//! Writes the private files of a host.

use std::fs::{self, OpenOptions, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _, lchown};
use std::path::{Path, PathBuf};
use std::process::Command;

use rialto_config::Config;
use rialto_config::venue::Program;
use rialto_runtime::log::warn;
use rialto_runtime::sys::file::{create_directory, sync_directory};
use rialto_runtime::sys::process::keep_files_private;

/// Replaces `path` by a file that only its owner can read, atomically and durably. Creates its
/// directory. If root writes for the node's user, both get the owner of the directory above them.
///
/// # Errors
/// Errors of the operating system, with the path.
pub fn write_private(path: &Path, bytes: &[u8]) -> io::Result<()> {
    write_for(path, bytes, true)
}

/// As [`write_private`]. The file stays the writer's own unless it `is_for_node`.
pub(crate) fn write_for(path: &Path, bytes: &[u8], is_for_node: bool) -> io::Result<()> {
    let parent = |path: &Path| {
        let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty());
        parent.map_or_else(|| PathBuf::from("."), Path::to_owned)
    };
    let adopt = |path: &Path| {
        let above = fs::metadata(parent(path))?;
        // Only root can give a file away, and only root needs to.
        let _ = lchown(path, Some(above.uid()), Some(above.gid()));
        io::Result::Ok(())
    };
    let directory = parent(path);
    let mut unfinished = path.as_os_str().to_owned();
    unfinished.push(format!(".{}.new", std::process::id()));
    let unfinished = PathBuf::from(unfinished);
    let write = || {
        if !directory.exists() {
            create_directory(&directory)?;
            adopt(&directory)?;
        }
        let _ = fs::remove_file(&unfinished);
        let mut options = OpenOptions::new();
        let mut file = options.write(true).create_new(true).mode(0o600).open(&unfinished)?;
        file.write_all(bytes)?;
        file.sync_all()?;
        if is_for_node {
            adopt(&unfinished)?;
        }
        fs::rename(&unfinished, path)?;
        sync_directory(&directory)
    };
    write().map_err(|error| {
        let _ = fs::remove_file(&unfinished);
        about(path, &error)
    })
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

/// While this lives, root works in a venue that belongs to the user of its service. Dropping it
/// gives that user the files that root has made, which would lock the service out.
#[derive(Debug)]
pub struct Borrowed(Command);

impl Borrowed {
    /// `None` unless this process is root's, and the control directory another user's.
    #[must_use]
    pub fn of(config: &Config) -> Option<Self> {
        let control = &config.control().directory;
        let (own, owner) = (fs::metadata("/proc/self").ok()?, fs::metadata(control).ok()?);
        let mut chown = Command::new("chown");
        chown.args(["-hR", "--from=+0", &format!("+{}:+{}", owner.uid(), owner.gid()), "--"]);
        let venue = config.venue().into_iter().flat_map(|it| [&it.directory, &it.archive]);
        let folders = [control, &config.logs().directory, &config.snapshots().directory];
        // The service can write its settings, so they must not give it a directory of root's.
        let is_owners = |path: &PathBuf| fs::metadata(path).is_ok_and(|it| it.uid() == owner.uid());
        chown.args(venue.chain(folders).flat_map(fs::canonicalize).filter(is_owners));
        (own.uid() == 0 && owner.uid() != 0).then(|| Self(chown))
    }
}

impl Drop for Borrowed {
    fn drop(&mut self) {
        if !self.0.status().is_ok_and(|status| status.success()) {
            warn!(command = ?self.0, "files of root may lock the service out: repeat this command");
        }
    }
}
