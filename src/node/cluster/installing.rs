//! Installs a received image: checks it completely, and then replaces the node's logs, which end
//! before it.
//!
//! Every step can be repeated: after a crash, the next start continues.

use std::fs;
use std::path::Path;

use rialto_config::Config;
use rialto_event_store::{Reader, Snapshots};
use rialto_restart::{RestartError, index_seed, known_limits, resume};
use rialto_runtime::sys::disk::atomic_file::replace_by_copy;
use rialto_runtime::sys::disk::file::{create_directory, sync_directory};
use tracing::{info, warn};

use super::images::{Description, remove};
use crate::NodeError;

/// Directories next to the logs: for an image that is arriving, and for one that is complete.
pub(super) const INCOMING: &str = "incoming";
/// See [`INCOMING`].
pub(super) const INSTALLED: &str = "installed";
/// Names of the files and directories in them.
pub(super) const DESCRIPTION: &str = "description";
pub(super) const SNAPSHOTS: &str = "snapshots";
pub(super) const LOGS: [&str; 2] = ["commands", "events"];

/// Whether an image waits to be installed.
pub(crate) fn has_received_image(config: &Config) -> Result<bool, NodeError> {
    let directory = config.logs().directory.clone();
    directory
        .join(INSTALLED)
        .try_exists()
        .map_err(|source| NodeError::Examine { directory, source })
}

/// Installs a received image, if there is one, and returns its description. An invalid image is
/// removed, and the node's logs stay.
///
/// # Errors
/// An error of the operating system.
pub(super) fn install(config: &Config) -> Result<Option<Description>, NodeError> {
    let directory = &config.logs().directory;
    let failed = |source| NodeError::Install { directory: directory.clone(), source };
    let installed = directory.join(INSTALLED);
    if !has_received_image(config)? {
        return Ok(None);
    }
    let has = |name| installed.join(name).try_exists().map_err(failed);
    if !(has(DESCRIPTION)? && has(SNAPSHOTS)?) {
        // An earlier release was interrupted while it removed the image.
        return remove_taken(config).map(|()| None);
    }
    let described = fs::read(installed.join(DESCRIPTION)).map_err(failed)?;
    let description: Option<Description> = postcard::from_bytes(&described).ok();
    // Logs are moved only after the whole image was checked.
    let is_whole = has(LOGS[0])? && has(LOGS[1])?;
    let sound = match (&description, is_whole) {
        (None, _) => Err("its description is missing or invalid".to_owned()),
        (Some(_), false) => Ok(()),
        (Some(description), true) => {
            verify(&installed, description).map_err(|error| error.to_string())
        }
    };
    let (Some(description), Ok(())) = (description, &sound) else {
        warn!(why = sound.err(), "removed an invalid image");
        remove_taken(config)?;
        return Ok(None);
    };
    put_in_place(config, &installed).map_err(failed)?;
    info!(index = description.index, "begins with an image of another node");
    Ok(Some(description))
}

/// Removes incomplete images, and an installed image once its members are durably recorded in this
/// node's control file.
///
/// # Errors
/// An error of the operating system.
pub(super) fn remove_taken(config: &Config) -> Result<(), NodeError> {
    let directory = &config.logs().directory;
    let failed = |source| NodeError::Install { directory: directory.clone(), source };
    let [incoming, installed] = [INCOMING, INSTALLED].map(|name| directory.join(name));
    remove(&incoming).map_err(failed)?;
    if installed.try_exists().map_err(failed)? {
        // In one step: a start would take a half-removed image for one that is half installed.
        fs::rename(installed, &incoming)
            .and_then(|()| sync_directory(directory))
            .map_err(failed)?;
    }
    remove(&incoming).map_err(failed)
}

/// Checks that all parts are undamaged and belong together.
fn verify(installed: &Path, description: &Description) -> Result<(), NodeError> {
    let snapshots = Snapshots::new(&installed.join(SNAPSHOTS));
    let [commands, events] = LOGS.map(|log| Reader::open(&installed.join(log)));
    let commands = commands?;
    let events = events?;
    for log in [&commands, &events] {
        let mut log = log.clone();
        while log.next_frame()?.is_some() {}
    }
    let limits = known_limits(&commands, &snapshots)?;
    let useless = || RestartError::commands_retired(&commands, &snapshots, &[]);
    let limits = limits.ok_or_else(useless)?;
    let commands_end = commands.committed();
    let events_end = events.committed();
    let resumed = resume(&snapshots, (&limits, index_seed()?), commands.clone(), events)?;
    let is_end = resumed.commands.position() == commands_end
        && resumed.events.position() == events_end
        && resumed.engine.next_command() > 1
        && description.index > 0;
    if is_end { Ok(()) } else { Err(useless().into()) }
}

fn put_in_place(config: &Config, installed: &Path) -> std::io::Result<()> {
    let directory = &config.logs().directory;
    let snapshots = &config.snapshots().directory;
    create_directory(snapshots)?;
    for entry in fs::read_dir(installed.join(SNAPSHOTS))? {
        let from = entry?.path();
        let Some(name) = from.file_name() else { continue };
        replace_by_copy(&snapshots.join(name), &snapshots.join("image.new"), &from)?;
    }
    for log in LOGS {
        let from = installed.join(log);
        let to = directory.join(log);
        if from.try_exists()? {
            remove(&to)?;
            fs::rename(&from, &to)?;
        }
        // Also syncs a move by an earlier start that failed at this point.
        sync_directory(directory)?;
    }
    Ok(())
}
