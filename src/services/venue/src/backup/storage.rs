//! The backup's part in the record of the copies: it refuses an empty mount point, and records at
//! once what it has copied.

use std::path::{self, Path};

use rialto_config::Config;
use rialto_console::eprintln;
use rialto_control_plane::ControlPlane;
use rialto_control_plane::copies::{State, Verified};
use rialto_control_plane::registry::{Expect, RegistryError};
use rialto_runtime::sys::owner::as_root;

use super::RECORD_TIMEOUT;
use crate::Failure;
use crate::copies::{Copies, Trouble};

/// Whether the node's user can make a file at `path`, or above it, that root can then read. A file
/// server knows no capabilities, and may refuse either.
pub(super) fn admits_node_user(path: &Path) -> bool {
    let path = path::absolute(path).unwrap_or_default();
    let folder = as_root(|| path.ancestors().find(|folder| folder.is_dir()));
    let file = folder.and_then(|it| tempfile::NamedTempFile::with_prefix_in(".copying", it).ok());
    file.is_some_and(|file| as_root(|| file.reopen().is_ok()))
}

/// Whether this is the directory of `archive.copies`. That one is not touched, as it may hang.
fn is_the_venues(config: &Config, directory: &Path) -> bool {
    let kept = config.venue().and_then(|venue| path::absolute(&venue.kept_days.as_ref()?.1).ok());
    let mut forms = [path::absolute(directory), directory.canonicalize()].into_iter().flatten();
    forms.any(|path| Some(path) == kept)
}

/// Fails if the directory must get no days.
pub(super) fn check(config: &Config, copies: Copies<'_>, anew: bool) -> Result<(), Failure> {
    copies.check_history()?;
    if !is_the_venues(config, copies.directory) {
        let why = "--anew needs archive.keep_days, and the directory of archive.copies as --days";
        return if anew { Err(why.into()) } else { Ok(()) };
    }
    let (_, record) = Verified::logged(&ControlPlane::separate(config).rows()?);
    match copies.recognize(record.as_ref()) {
        Err(trouble) if trouble.state == State::Unmounted && !anew => Err(trouble.into()),
        _ => Ok(()),
    }
}

/// Verifies the new copies, and tells all hosts. `anew` forgets the days recorded so far.
pub(super) fn record(config: &Config, copies: Copies<'_>, anew: bool) -> Result<(), Failure> {
    if !is_the_venues(config, copies.directory) {
        return Ok(());
    }
    if !copies.is_mounted() {
        eprintln!("warning: {}", Trouble::at(State::Local, copies.directory));
    }
    let plane = ControlPlane::operator(config)?;
    let (version, logged) = Verified::logged(&plane.rows()?);
    let (expect, mut record) = if anew {
        (Expect::Any, None)
    } else {
        copies.recognize(logged.as_ref())?;
        (version.into(), logged.clone())
    };
    let verified = copies.verify(&mut record);
    if let Some(record) = record.filter(|record| Some(record) != logged.as_ref()) {
        match plane.writer().timeout(RECORD_TIMEOUT).write(&record.write(expect)) {
            // A host has verified them meanwhile.
            Ok(_) | Err(RegistryError::Conflict { .. }) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(verified?)
}
