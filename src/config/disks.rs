//! Checks that a node's directories keep their files as long as its durability promises.

use std::io;
use std::path::{Path, PathBuf};

use rialto_runtime::sys::disk::file::{is_in_memory, is_volatile};

use super::logs::HOT_DIRECTORY;
use super::{Config, Durability};

/// Why a directory is unsuitable for a node on this machine.
#[derive(Debug, thiserror::Error)]
pub enum DiskError {
    /// A power cut would lose confirmed orders.
    #[error(
        "logs.directory {} does not reach a disk (tmpfs, ramfs, an overlay on those, or a volatile \
         overlay), so a power cut would lose confirmed orders: choose a directory on a disk, or \
         accept that loss with logs.durability = \"memory\" (for `init`, --durability memory)",
        directory.display()
    )]
    Logs {
        /// The logs' directory.
        directory: PathBuf,
    },
    /// A power cut would lose the control file.
    #[error(
        "control.directory {} does not reach a disk (tmpfs, ramfs, an overlay on those, or a \
         volatile overlay), and the control file must survive a reboot: choose a directory on a disk",
        directory.display()
    )]
    Control {
        /// The control file's directory.
        directory: PathBuf,
    },
    /// As [`DiskError::Control`], for a lone node that would run there with less durability.
    #[error(
        "control.directory {} is on a volatile overlay, as in a throwaway container, so a power \
         cut would lose confirmed orders: choose a directory on a disk, or accept that loss with \
         logs.durability = \"memory\" (for `init`, --durability memory)",
        directory.display()
    )]
    ControlOnOverlay {
        /// The control file's directory.
        directory: PathBuf,
    },
    /// Hot segments there would gain nothing.
    #[error(
        "logs.hot_directory {} is not a directory on a tmpfs: name one, or remove the key",
        directory.display()
    )]
    Hot {
        /// The configured directory.
        directory: PathBuf,
    },
    /// The file system of a directory cannot be determined.
    #[error("cannot examine the file system of {}: {source}", directory.display())]
    Examine {
        /// The directory.
        directory: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
}

impl Config {
    /// Checks the file systems of the logs and the control file on this machine. The directories
    /// need not exist yet. Returns whether the logs are lost at a reboot.
    ///
    /// # Errors
    /// A directory that must reach a disk does not, or that of the hot segments is not in memory.
    pub fn check_disks(&self) -> Result<bool, DiskError> {
        let is_durable = self.logs().durability == Durability::Disk;
        // A lone node with "memory" promises nothing after a power cut. So a sandbox can run in a
        // throwaway container, whose only file system is a volatile overlay.
        let control = &self.control().directory;
        if examine(control, if self.cluster().is_some() { is_volatile } else { is_in_memory })? {
            return Err(DiskError::Control { directory: control.clone() });
        }
        if is_durable && examine(control, is_volatile)? {
            return Err(DiskError::ControlOnOverlay { directory: control.clone() });
        }
        let logs = &self.logs().directory;
        let are_volatile = examine(logs, is_volatile)?;
        if are_volatile && is_durable {
            return Err(DiskError::Logs { directory: logs.clone() });
        }
        // A reboot empties a tmpfs, and the start after it must need no operator. So the directory
        // may be missing. A host need not have the default one at all.
        let hot = &self.logs().hot.directory;
        let is_file = hot.exists() && !hot.is_dir();
        if hot != HOT_DIRECTORY && (is_file || !examine(hot, is_in_memory)?) {
            return Err(DiskError::Hot { directory: hot.clone() });
        }
        Ok(are_volatile)
    }
}

/// Applies `test` to `directory`, or to its nearest ancestor that exists.
fn examine(directory: &Path, test: fn(&Path) -> io::Result<bool>) -> Result<bool, DiskError> {
    let existing = directory.ancestors().find(|path| path.exists());
    test(existing.unwrap_or(Path::new(".")))
        .map_err(|source| DiskError::Examine { directory: directory.to_owned(), source })
}
