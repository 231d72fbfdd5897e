//! Recovers the command log of a stopped node. Its start, `backup` and `restore` all take these
//! steps, and differ only in the loss that they accept.

use std::path::Path;
use std::{fs, io};

use rialto_config::Config;
use rialto_event_store::{
    Control, ControlError, ControlFile, Examination, Finding, JOURNAL_FILE, JournaledEnd, Known,
    Landmark, LogKind, Options, Recovered, StoppedLog, StoreError, beginning_of, examine,
    has_kept_memory,
};
use rialto_protocol::types::{Position, SessionId};
use rialto_runtime::agent::real_time;
use rialto_runtime::sys::disk::file::{DirectoryLock, boot_id, sync_name};
use rialto_runtime::sys::log_positions::POSITIONS_FILE;
use tracing::{error, info, warn};

use crate::NodeError;
use crate::cluster::{has_received_image, incarnation_by_the_clock, renounced};
use crate::startup::locks::{open_control, when_unlocked};
use crate::startup::logs::{Landmarks, landmarks};
use crate::startup::progress::Progress;
use crate::startup::unsynced::{write_commands_again, write_events_again, write_hot_segments_out};
use crate::storage::durable::RENOUNCED;
use crate::storage::scrub::other_hosts;

/// What to do if the files do not prove that the log has all confirmed commands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnLoss {
    /// Fail, and change nothing.
    Refuse,
    /// Fail, unless other hosts have the commands. This host then gives up its vote.
    RefuseIfAlone,
    /// Go on with the frames that are left. Damage in the durable segments still fails.
    Accept,
    /// Go on with the frames before the first damage, as a new incarnation. A lone node begins a
    /// new session.
    NewIncarnation,
}

impl OnLoss {
    /// For a start with or without `--new-incarnation`.
    #[must_use]
    pub const fn at_start(new_incarnation: bool) -> Self {
        if new_incarnation { Self::NewIncarnation } else { Self::RefuseIfAlone }
    }

    const fn has_consent(self) -> bool {
        matches!(self, Self::Accept | Self::NewIncarnation)
    }
}

/// The state of a command log whose segments have all frames that could be recovered.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Verdict {
    pub(crate) finding: Finding,
    /// Whether the page cache still has all that the last run has written.
    pub(crate) has_memory: bool,
    /// Whether the log has every frame that this incarnation has acknowledged.
    pub(crate) is_whole: bool,
    /// The landmarks of the newest snapshot, if both logs were on the disk up to them.
    pub(crate) landmarks: Option<Landmarks>,
    /// The options with which the log opens.
    options: Options,
}

/// A command log that was just opened for its writer.
pub(crate) struct OpenedCommands<Log> {
    pub(crate) log: Log,
    pub(crate) recovered: Recovered,
    pub(crate) verdict: Verdict,
}

/// Completes the command log of a stopped node from its journal, for a caller that only reads the
/// log. It does nothing while the node runs, and may be repeated.
///
/// # Errors
/// A fault of the files, as `on_loss` says, or they cannot be read or written.
pub fn recover_log(config: &Config, on_loss: OnLoss) -> Result<(), NodeError> {
    let directory = config.logs().commands();
    let is_in_use = matches!(DirectoryLock::shared(&directory), Ok(None));
    let has_never_run = !directory.exists() && !config.control().directory.exists();
    if is_in_use || has_never_run || has_received_image(config)? {
        return Ok(());
    }
    let mut control = lock_control(config, on_loss)?;
    let has_memory = has_kept_memory(&directory, control.state())?;
    Recovery { config, control: &mut control, on_loss, has_memory }.run().map(drop)
}

/// Opens the control file. If a loss is accepted, a damaged one is set aside, and so is missing.
pub(crate) fn lock_control(config: &Config, on_loss: OnLoss) -> Result<ControlFile, NodeError> {
    match open_control(config) {
        Err(ControlError::Damaged { path }) if on_loss.has_consent() => {
            keep_aside(&path)?;
            Ok(open_control(config)?)
        }
        opened => Ok(opened?),
    }
}

/// Recovers the command log, and opens it with `open`.
pub(crate) fn open_commands<Log>(
    config: &Config,
    control: &mut ControlFile,
    on_loss: OnLoss,
    open: impl Fn(Options) -> Result<(Log, Recovered), NodeError>,
) -> Result<OpenedCommands<Log>, NodeError> {
    let has_memory = has_kept_memory(&config.logs().commands(), control.state())?;
    if has_memory {
        write_commands_again(config, control)?;
        write_events_again(config, control)?;
    }
    let mut recovery = Recovery { config, control, on_loss, has_memory };
    match recovery.open(&open) {
        Err(NodeError::Store(damage @ StoreError::Damaged { .. })) if has_memory => {
            // The kernel drops the pages of a failed sync, and a disk can lose synced ones.
            recovery.has_memory = false;
            if recovery.control.failed_syncs().commands {
                error!(%damage, "a sync had failed, and some commands are lost from memory too");
            } else if recovery.examine()?.checked.is_some() {
                warn!(%damage, "repairing the segments from the journal");
            } else {
                return Err(damage.into());
            }
            write_hot_segments_out(config, recovery.control)?;
            remove(&config.logs().commands().join(POSITIONS_FILE))?;
            recovery.open(&open)
        }
        opened => opened,
    }
}

/// Opens a command log that an image of another node has just replaced, together with its journal.
/// All its files were synced when it arrived, as after an orderly stop.
pub(crate) fn open_image<Log>(
    config: &Config,
    control: &ControlFile,
    open: impl Fn(Options) -> Result<(Log, Recovered), NodeError>,
) -> Result<OpenedCommands<Log>, NodeError> {
    let stopped = control.state().map(|known| Control { clean: true, ..*known });
    let finding = Finding::of(stopped.as_ref(), false, false);
    let landmarks = landmarks(config)?;
    let options = Options {
        durable: stopped.map_or(Position::FIRST, |known| known.durable),
        landmark: landmarks.map(|it| it.commands),
        ..Options::new(LogKind::Commands, config.logs().command_segment_bytes)
    };
    let (log, recovered) = open(options)?;
    let is_whole = finding.is_whole();
    let verdict = Verdict { finding, has_memory: false, is_whole, landmarks, options };
    Ok(OpenedCommands { log, recovered, verdict })
}

/// One attempt to recover the log.
struct Recovery<'a> {
    config: &'a Config,
    control: &'a mut ControlFile,
    on_loss: OnLoss,
    has_memory: bool,
}

impl Recovery<'_> {
    fn run(&mut self) -> Result<Verdict, NodeError> {
        // 1. Examine the files. Nothing has changed if this start is refused.
        let mut found = self.examine()?;
        let finding = found.finding;
        let mut fault = found.fault.take();
        if let Some(refused) = fault.take_if(|_| !self.accepts(finding)) {
            return Err(refused.into());
        }
        info!(?finding, "examined the command log");

        // 2. Record a loss first, so that no later start can overlook it. Other hosts repair bad
        // segments, and a missing log is a loss by itself.
        let is_lost = !matches!(finding, Finding::BadSegments | Finding::LogMissing);
        if fault.is_some() && is_lost {
            // A restore begins without a control file.
            if self.on_loss != OnLoss::Accept || finding != Finding::ControlMissing {
                error!(
                    ?finding,
                    "this host may have lost confirmed commands, and goes on without them"
                );
            }
            found.known = self.renounce(&found)?;
        }

        // 3. Give the segments' files the frames of the hot segments, and those of the journal.
        write_hot_segments_out(self.config, self.control)?;
        if let Some(journaled) = &found.journaled {
            when_unlocked(|| journaled.copy_to_segments())?;
            if !journaled.is_in_segments() {
                info!(end = %journaled.end(), "copied the last commands from the journal into the log");
            }
        } else if fault.is_some() || !self.has_memory {
            self.retire_journal(&found, fault.is_some())?;
        } else if finding == Finding::Killed && self.lacks_journal() {
            warn!(
                "the journal is missing; nothing is lost, because the machine has kept the log in \
                   memory"
            );
        }

        // 4. Say what the segments must have now.
        let is_whole = finding.is_whole() || finding == Finding::BadSegments;
        Ok(Verdict {
            finding,
            has_memory: self.has_memory,
            is_whole: is_whole && self.on_loss != OnLoss::NewIncarnation,
            landmarks: self.landmarks()?,
            options: self.options(&found)?,
        })
    }

    fn open<Log>(
        &mut self,
        open: impl Fn(Options) -> Result<(Log, Recovered), NodeError>,
    ) -> Result<OpenedCommands<Log>, NodeError> {
        let verdict = self.run()?;
        // Opening the log may cut it, and renews its positions. If this start then fails, only the
        // control file can tell the next one.
        if let Some(&known) = self.control.state() {
            let boot = boot_id().map_err(NodeError::BootId)?;
            if self.on_loss == OnLoss::NewIncarnation && verdict.finding != Finding::LogMissing {
                self.control.store(renounced(&known))?;
            } else if !self.has_memory && !known.clean && known.boot_id == boot {
                self.control.store(Control { boot_id: RENOUNCED, ..known })?;
            }
        }
        if self.on_loss == OnLoss::NewIncarnation {
            // The frames that an earlier incarnation knew to be committed may be lost.
            remove(&self.config.logs().commands().join(POSITIONS_FILE))?;
        }
        let (log, recovered) = open(verdict.options)?;
        Ok(OpenedCommands { log, recovered, verdict })
    }

    fn examine(&self) -> Result<Examination, NodeError> {
        let logs = self.config.logs();
        let commands = logs.commands();
        let events = self.config.cluster().is_none().then(|| logs.events());
        let log = StoppedLog {
            commands: &commands,
            events: events.as_deref(),
            control_file: self.control.path(),
            control: self.control.state(),
            has_failed_sync: self.control.failed_syncs().commands,
            has_memory: self.has_memory,
            landmark: self.landmark()?,
        };
        let mut progress = Progress::new("checking commands".to_owned());
        Ok(when_unlocked(|| examine(log, &mut |done, all| progress.at(done, all)))?)
    }

    /// Whether to go on despite a fault.
    fn accepts(&self, finding: Finding) -> bool {
        if self.on_loss != OnLoss::RefuseIfAlone {
            return self.on_loss.has_consent();
        }
        let Some(known) = self.control.state() else { return false };
        let has_peers = self.config.cluster().is_some() && !other_hosts(known).is_empty();
        match finding {
            Finding::OlderJournal | Finding::BadJournal | Finding::BadSegments => has_peers,
            // The log tells the changes of the members since then, unless they were retired.
            Finding::OlderControl | Finding::OtherJournal => {
                let beginning = beginning_of(&self.config.logs().commands());
                has_peers && beginning.is_ok_and(|it| it.end <= known.durable.max(Position::FIRST))
            }
            // A missing file may be on a disk that is not mounted. Only a lone node has other
            // events.
            Finding::LogMissing | Finding::ControlMissing | Finding::OtherEvents => false,
            Finding::NoLog
            | Finding::Stopped
            | Finding::Killed
            | Finding::PowerCut
            | Finding::PossibleLoss => true,
        }
    }

    /// Stores a control file that no longer calls the log whole. Returns what is still known.
    fn renounce(&mut self, found: &Examination) -> Result<Known, NodeError> {
        let was = match self.control.state() {
            Some(was) => *was,
            // A node must not start from a restore that was not finished.
            None if self.on_loss == OnLoss::Accept => return Ok(found.known),
            None => Control::default(),
        };
        let mut state = renounced(&was);
        if matches!(
            found.finding,
            Finding::ControlMissing | Finding::OlderControl | Finding::OtherJournal
        ) {
            // The node may have had later terms, incarnations, members and sessions than it says.
            if self.config.cluster().is_some() {
                state.incarnation = was.incarnation.max(incarnation_by_the_clock(real_time()));
            }
            state = Control {
                term: was.term.max(found.last_term),
                node: self.config.node().id,
                durable: Position::FIRST,
                durable_sequence: 1,
                journal: None,
                session: SessionId::BLANK,
                members_index: 0,
                ..state
            };
        }
        self.control.store(state)?;
        Ok(Known { durable: state.durable, unsynced: u64::MAX, journaled: None })
    }

    /// Moves a journal away that proves nothing, so that no reader takes it for the end of the log.
    /// A log that is not whole first gets those of its frames that continue the segments. The file
    /// is removed only if nothing `is_suspect`, and the segments have all its frames.
    fn retire_journal(&self, found: &Examination, is_suspect: bool) -> Result<(), NodeError> {
        let directory = self.config.logs().commands();
        if !is_suspect && !JournaledEnd::is_left_open(&directory) {
            return Ok(());
        }
        let mut is_in_segments = false;
        match JournaledEnd::read(&directory, found.known.durable) {
            Ok(mut journaled) => {
                is_in_segments = when_unlocked(|| journaled.keep_continuation())?;
                if found.finding.is_whole() {
                    is_in_segments &= journaled.is_in_segments();
                } else {
                    when_unlocked(|| journaled.copy_to_segments())?;
                }
            }
            Err(error @ StoreError::Io { .. }) => return Err(error.into()),
            Err(_unusable) => {}
        }
        let path = directory.join(JOURNAL_FILE);
        if is_in_segments && !is_suspect { remove(&path) } else { keep_aside(&path) }
    }

    fn lacks_journal(&self) -> bool {
        let counts = self.control.state().and_then(Control::counting_journal).is_some();
        counts && !self.config.logs().commands().join(JOURNAL_FILE).exists()
    }

    fn landmarks(&self) -> Result<Option<Landmarks>, NodeError> {
        let is_synced = self.has_memory || self.control.has_synced_snapshots();
        Ok(landmarks(self.config)?.filter(|_| is_synced))
    }

    /// The frames far before it need no check. If the log is in doubt, all of it is checked.
    fn landmark(&self) -> Result<Option<Landmark>, NodeError> {
        let is_in_doubt =
            self.on_loss == OnLoss::NewIncarnation || self.control.failed_syncs().commands;
        Ok(self.landmarks()?.filter(|_| !is_in_doubt).map(|it| it.commands))
    }

    fn options(&self, found: &Examination) -> Result<Options, NodeError> {
        let options = Options::new(LogKind::Commands, self.config.logs().command_segment_bytes);
        if self.on_loss == OnLoss::NewIncarnation {
            return Ok(Options { unsynced: u64::MAX, ..options });
        }
        let Known { durable, unsynced, journaled } = found.known;
        let checked = found.checked.filter(|_| !self.control.failed_syncs().commands);
        Ok(Options {
            durable: durable.max(journaled.unwrap_or(Position::FIRST)),
            unsynced,
            landmark: checked.as_ref().map(Landmark::of).or(self.landmark()?),
            // No frame after the end of a sound journal was confirmed.
            keeps_torn: journaled.is_none(),
            ..options
        })
    }
}

/// Removes the journal, once the segments have its frames durably or they are to be forgotten.
pub(crate) fn remove_journal(config: &Config) -> Result<(), NodeError> {
    remove(&config.logs().commands().join(JOURNAL_FILE))
}

fn remove(path: &Path) -> Result<(), NodeError> {
    settle_name(path, fs::remove_file(path))
}

/// Renames a file that is no longer used, and so keeps it for a diagnosis.
fn keep_aside(path: &Path) -> Result<(), NodeError> {
    let aside = path.with_extension(format!("aside-{}", real_time().0));
    let renamed = fs::rename(path, &aside);
    if renamed.is_ok() {
        warn!(from = %path.display(), to = %aside.display(), "renamed a file that is not trusted");
    }
    settle_name(path, renamed)
}

/// Syncs the directory after a file was renamed or removed, with the result `changed`. A file that
/// did not exist is no error.
fn settle_name(path: &Path, changed: io::Result<()>) -> Result<(), NodeError> {
    match changed {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        changed => changed
            .and_then(|()| sync_name(path))
            .map_err(|source| NodeError::SetAside { directory: path.to_owned(), source }),
    }
}
