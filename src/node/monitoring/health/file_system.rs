//! Advice on the file system of the logs, for `rialto init` and the doctor.

use rialto_config::Config;
use rialto_runtime::sys::file::is_ext4;

use super::checks::{Finding, Level, Question};

/// A warning if the logs are on ext4. There the first write to a page that was written back waits
/// for the journal, whatever the durability.
#[must_use]
pub fn check_file_system(config: &Config) -> Option<Finding> {
    is_ext4(&config.logs().directory).then(|| Finding {
        check: "filesystem",
        question: Question::Host,
        level: Level::Warning,
        text: "the logs are on ext4, whose journal stalls orders while the disk is slow".to_owned(),
        remedy: Some("for production, put logs.directory on XFS"),
    })
}
