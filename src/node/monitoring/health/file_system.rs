//! Advice on the file system of the logs, for `rialto init` and the doctor.

use rialto_config::Config;
use rialto_runtime::sys::disk::file::FileSystem;

use super::checks::{Finding, Level, Question};

/// A warning if the logs are on a file system with a drawback, whatever the durability.
#[must_use]
pub fn check_file_system(config: &Config) -> Option<Finding> {
    let drawback = match FileSystem::of(&config.logs().directory)? {
        // The first write to a page that was written back waits for the journal.
        FileSystem::Ext4 => "ext4, whose journal stalls orders while the disk is slow",
        // Any write to a mapped page may need new space, and ends with SIGBUS without it.
        FileSystem::Btrfs => "btrfs, where a full disk kills the node",
        FileSystem::Zfs => "ZFS, where a full disk kills the node",
        FileSystem::Nfs => "NFS, where a fault of the server or network stalls or kills the node",
    };
    Some(Finding {
        check: "filesystem",
        question: Question::Host,
        level: Level::Warning,
        text: format!("the logs are on {drawback}"),
        remedy: Some("for production, put logs.directory on XFS"),
    })
}
