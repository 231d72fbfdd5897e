//! The journal at a start: copies its frames into the command log after the page cache was lost,
//! and opens it for the new run.

use std::path::PathBuf;
use std::{fs, io};

use rialto_config::Config;
use rialto_event_store::{
    Control, ControlFile, Durability, JOURNAL_FILE, JournalFault, JournalOptions, JournaledEnd,
    StoreError, is_blank_log,
};
use rialto_protocol::types::Position;
use rialto_runtime::agent::real_time;
use rialto_runtime::sys::file::{boot_id, sync_name};
use rialto_runtime::sys::log_positions::committed_in_this_boot;
use tracing::{error, info, warn};

use crate::NodeError;
use crate::cluster::{has_received_image, renounced};
use crate::startup::locks::{open_control, when_unlocked};
use crate::storage::scrub::other_hosts;

/// What to do if the journal cannot prove that the log has all confirmed commands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JournalLoss {
    /// Fail, and change nothing.
    Refuse,
    /// Fail, unless other hosts have the commands. This host then begins a new incarnation.
    RefuseIfAlone,
    /// Keep the undamaged frames. A lone node then trades under a new session id, and a host of a
    /// cluster begins a new incarnation.
    Accept,
}

impl JournalLoss {
    /// For a start with or without `--new-incarnation`.
    #[must_use]
    pub const fn at_start(new_incarnation: bool) -> Self {
        if new_incarnation { Self::Accept } else { Self::RefuseIfAlone }
    }
}

/// Completes the command log of a stopped node from its journal, if the page cache was lost. Call
/// it before anything reads that log. It does nothing while the node runs, and may be repeated.
///
/// # Errors
/// [`StoreError::Journal`] as `on_loss` says, or the files cannot be read or written.
pub fn recover_journal(config: &Config, on_loss: JournalLoss) -> Result<(), NodeError> {
    // The caller reports a missing or damaged control file, with the remedy.
    let Ok(known) = Control::read(&config.control().directory.join("control")) else {
        return Ok(());
    };
    let is_due = is_needed(config, &known)? || is_in_the_way(config)?;
    if !is_due || has_received_image(config)? {
        return Ok(());
    }
    copy_journal(config, &mut open_control(config)?, on_loss).map(drop)
}

/// As [`recover_journal`], for a caller that has the control file. Returns the position that the
/// log must reach, if the journal was read and has no fault.
pub(crate) fn copy_journal(
    config: &Config,
    control: &mut ControlFile,
    on_loss: JournalLoss,
) -> Result<Option<Position>, NodeError> {
    let directory = config.logs().commands();
    let Some(&known) = control.state() else {
        // Without a control file the log continues under a new session id anyway, so the frames of
        // any journal are kept.
        if on_loss == JournalLoss::Accept && is_in_the_way(config)? {
            if let Ok(Some(journaled)) = JournaledEnd::read_if_open(&directory) {
                when_unlocked(|| journaled.copy_to_segments())?;
            }
            keep_aside(config)?;
        }
        return Ok(None);
    };
    let Some(id) = known.counting_journal() else {
        if is_in_the_way(config)? {
            remove_journal(config)?;
        }
        return Ok(None);
    };
    if !is_needed(config, &known)? {
        if !path(config).try_exists().unwrap_or(true) {
            warn!(path = %path(config).display(), "the journal is missing; nothing is lost, \
                                                   because the machine has kept the log in memory");
        }
        return Ok(None);
    }

    // After a failed sync the segments may lack even frames before the durable position.
    let durable = if control.failed_syncs().commands { Position::FIRST } else { known.durable };
    let (journaled, fault) = match JournaledEnd::read(&directory, id, durable) {
        Ok(journaled) => {
            let fault = journaled.fault();
            (Some(journaled), fault)
        }
        // The whole log is gone. The start reports that later, with its own remedy.
        Err(
            StoreError::Journal { fault: JournalFault::Missing, .. } | StoreError::NoLog { .. },
        ) if known.durable > Position::FIRST && is_blank_log(&directory)? => {
            return Ok(None);
        }
        Err(fault @ (StoreError::Journal { .. } | StoreError::NoLog { .. })) => (None, Some(fault)),
        Err(error) => return Err(error.into()),
    };
    let is_refused = match on_loss {
        JournalLoss::Refuse => true,
        JournalLoss::RefuseIfAlone => other_hosts(&known).is_empty(),
        JournalLoss::Accept => false,
    };
    let fault = match fault {
        Some(fault) if is_refused => return Err(fault.into()),
        accepted => accepted,
    };

    if let Some(journaled) = &journaled {
        when_unlocked(|| journaled.copy_to_segments())?;
        if !journaled.is_in_segments() {
            info!(end = %journaled.end(), "copied the last commands from the journal into the log");
        }
    }
    if let Some(fault) = fault {
        let why = match &fault {
            StoreError::Journal { fault, .. } => format!("the journal {fault}"),
            other => other.to_string(),
        };
        error!(path = %path(config).display(), why, "this host may have lost confirmed commands");
        control.store(renounced(&known))?;
        keep_aside(config)?;
        return Ok(None);
    }
    Ok(journaled.map(|journaled| journaled.end()))
}

/// Whether commits may be only in the journal. After a kill without a reboot, the page cache
/// still has them all.
fn is_needed(config: &Config, known: &Control) -> Result<bool, NodeError> {
    if known.counting_journal().is_none() {
        return Ok(false);
    }
    Ok(known.boot_id != boot_id().map_err(NodeError::BootId)? || lacks_positions(config)?)
}

/// Whether an unclosed journal of an earlier boot exists. Readers of the log would take its frames
/// for the end of the log.
fn is_in_the_way(config: &Config) -> Result<bool, NodeError> {
    Ok(lacks_positions(config)? && JournaledEnd::is_left_open(&config.logs().commands()))
}

/// Whether no writer has opened the log since its file system was mounted.
fn lacks_positions(config: &Config) -> Result<bool, NodeError> {
    let directory = config.logs().commands();
    let committed = committed_in_this_boot(&directory);
    Ok(committed.map_err(|source| NodeError::Examine { directory, source })?.is_none())
}

/// Renames a journal that is no longer used, so that the next run keeps it for a diagnosis.
fn keep_aside(config: &Config) -> Result<(), NodeError> {
    let aside = path(config).with_extension(format!("aside-{}", real_time().0));
    settle_name(config, fs::rename(path(config), aside))
}

/// Removes a journal that is no longer used, so that no reader takes it for the end of the log.
pub(crate) fn remove_journal(config: &Config) -> Result<(), NodeError> {
    settle_name(config, fs::remove_file(path(config)))
}

/// Syncs the directory after the journal was renamed or removed, with the result `changed`. A
/// journal that did not exist is no error.
fn settle_name(config: &Config, changed: io::Result<()>) -> Result<(), NodeError> {
    match changed {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        changed => changed
            .and_then(|()| sync_name(&path(config)))
            .map_err(|source| NodeError::SetAside { directory: path(config), source }),
    }
}

fn path(config: &Config) -> PathBuf {
    config.logs().commands().join(JOURNAL_FILE)
}

/// The options of the journal for a run that begins with `durability`. `known` is the state of
/// the control file before that run.
pub(crate) fn journal_options(
    config: &Config,
    known: Option<&Control>,
    durability: Durability,
) -> JournalOptions {
    JournalOptions {
        durability,
        durable: known.map_or(Position::FIRST, |known| known.durable),
        previous_id: known.and_then(Control::counting_journal),
        core: config.placement().journal_core,
    }
}
