//! Starts a node without a cluster: recovers the logs, begins a new term and restores the engine.

use std::fs;
use std::path::{Path, PathBuf};

use rialto_config::{Config, secrets};
use rialto_engine::{OnClose, RecoveredEngine, VERSION_MAX};
use rialto_event_store::{
    Control, ControlFile, Damage, Durability, Journal, JournalMonitor, Landmark, LogKind, Options,
    Reader, Recovered, Snapshots, StoreError, Writer, check_space, is_blank_log,
};
use rialto_protocol::types::command::{
    ActivateVersion, Command, CommandHeader, DayStart, TermStart, VenueLimits,
};
use rialto_protocol::types::{
    ClusterKey, Line, Nanos, Position, Record, ResumePoint, SessionId, split_record,
};
use rialto_protocol::wire::itch::PRICE_DECIMALS;
use rialto_restart::{Restart, RestartError, index_seed, known_limits, lacks_beginning};
use rialto_runtime::counters::{CounterBlock, CounterFile};
use rialto_runtime::sys::file::{boot_id, sync_name};
use rialto_runtime::sys::log_memory::segment_path;
use tracing::{error, info, warn};
use zerocopy::FromZeros as _;

use crate::administration::books;
use crate::administration::exchange;
use crate::cluster::ClusterMember;
use crate::startup::data_loss::{Evidence, LogState, judge, unsynced};
use crate::startup::days::{day_after_loss, first_day, used_by_now};
use crate::startup::derived::{self, Derived};
use crate::startup::journal::{JournalLoss, copy_journal, journal_options};
use crate::startup::locks::{open_control, when_unlocked};
use crate::startup::progress::Progress;
use crate::startup::rehearsal::rehearse;
use crate::startup::time_jump;
use crate::startup::unsynced::{LastRun, is_cache_lost, open_written_again};
use crate::storage::durable::SharedControl;
use crate::storage::retention::Held;
use crate::storage::scrub::BlockClient;
use crate::{DurabilitySwitch, NodeError, Start};

/// The recovered parts from which the node's stages are made.
pub(crate) struct Booted {
    pub(crate) sequencing: SequencingMode,
    pub(crate) engine: RecoveredEngine,
    pub(crate) engine_counters: CounterBlock,
    /// Writes the books to a file when the engine stops, if the start asked for that.
    pub(crate) on_close: Option<OnClose>,
    /// A reader before the first command.
    pub(crate) commands: Reader,
    /// A reader before the first event, to be cloned.
    pub(crate) events: Reader,
    /// Where gateways and feed begin in the event log.
    pub(crate) resume: ResumePoint,
    /// Limits the retirement of old segments in both logs.
    pub(crate) held: Held,
    /// `None` if the logs are in memory, and so have no journal.
    pub(crate) journal: Option<JournalMonitor>,
    /// For repairs from the other hosts.
    pub(crate) blocks: Option<BlockClient>,
    pub(crate) cluster_key: ClusterKey,
    pub(crate) control: SharedControl,
    pub(crate) counters: CounterFile,
    /// The session id of a day that starts with the node. It is recorded as used right before the
    /// stages run, so that a start that fails earlier uses up none.
    pub(crate) session: Option<SessionId>,
}

/// How the node orders commands, with the recovered state for that.
pub(crate) enum SequencingMode {
    /// The sequencer of a node without a cluster.
    Alone(Box<Alone>),
    /// The node's replica of the cluster's log.
    Replicated(Box<ClusterMember>),
}

impl SequencingMode {
    /// The node as a member of its cluster; `None` without a cluster.
    pub(crate) fn member(&self) -> Option<&ClusterMember> {
        match self {
            Self::Alone(_) => None,
            Self::Replicated(member) => Some(member),
        }
    }

    /// `None` if the durability never changes: commits always wait for the disk, or there is none.
    pub(crate) fn durability_switch(&self) -> Option<&DurabilitySwitch> {
        match self {
            Self::Alone(alone) => alone.durability_switch.as_ref(),
            Self::Replicated(member) => member.durability_switch.as_ref(),
        }
    }
}

/// The state with which the sequencer of a node without a cluster starts.
pub(crate) struct Alone {
    /// Declared before `log`, because its thread reads the log.
    pub(crate) journal: Option<Journal>,
    pub(crate) log: Writer,
    pub(crate) durability_switch: Option<DurabilitySwitch>,
    /// The command that starts the node's term.
    pub(crate) start: TermStart,
    /// Commands that the sequencer proposes after `start`.
    pub(crate) proposals: Vec<Line>,
    /// The session of the trading day that starts with `proposals`, if any.
    pub(crate) day: Option<SessionId>,
}

/// Minimum time that every port has to reconnect after a change of the leader.
pub(crate) const TERM_GRACE_MS: u32 = 10_000;

/// Recovers everything and begins a new term. The term is on disk before any command can carry it.
#[allow(clippy::too_many_lines, reason = "a start is one sequence of steps")]
pub(crate) fn boot(config: &Config, start: Start, now: Nanos) -> Result<Booted, NodeError> {
    // 1. Lock the control file, which says how the last run ended.
    let directory = &config.logs().directory;
    let is_volatile = check_place(config)?;
    let mut control = open_control(config)?;
    if control.state().is_some_and(|known| known.members_index > 0) {
        return Err(NodeError::ClusterGone { directory: directory.clone() });
    }
    let on_loss = JournalLoss::at_start(start.new_incarnation);
    let journaled = copy_journal(config, &mut control, on_loss)?;
    let (durability, durability_switch) = first_durability(config, control.state(), is_volatile);
    let boot_id = boot_id().map_err(NodeError::BootId)?;
    let cache_lost = is_cache_lost(config, control.state(), boot_id)?;

    // 2. Open the command log, and judge whether it has lost anything.
    let snapshots = Snapshots::new(&config.snapshots().directory);
    let (landmark, events_landmark) =
        landmarks(&snapshots)?.filter(|_| !cache_lost || control.has_synced_snapshots()).unzip();
    let configured = config.capacity().tables().limits(config.logs().event_segment_bytes);
    let seed = index_seed()?;
    let restart = Restart::begin(&snapshots, (&configured, seed))?;
    let OpenedCommands { log: mut commands, recovered, log_state, known } =
        open_commands(config, &start, &mut control, LastRun { cache_lost, journaled }, landmark)?;
    let term = known.term.max(recovered.chain.term) + 1;
    let is_empty = recovered.frames == 0;
    // Without a cluster, appended commands are committed.
    commands.commit(recovered.chain.end);
    if !is_empty && !holds_a_day(&mut commands.reader())? {
        return Err(RestartError::MarketIncomplete { directory: directory.clone() }.into());
    }
    if is_empty {
        exchange::begin_empty(config)?;
    }

    // 3. An empty log begins with the market. Any other has its limits already.
    let mut day_begins = None;
    let (limits, mut proposals) = match start.market {
        Some(_) if !is_empty => {
            return Err(NodeError::MarketNotWanted { directory: directory.clone() });
        }
        None if is_empty => return Err(NodeError::MarketWanted { directory: directory.clone() }),
        Some(market) => {
            let market = market()?;
            let day = first_day(&market, now, known.session);
            day_begins = Some(day.session);
            let market = [exchange::identity_commands(config)?, market].concat();
            let first = first_commands(&configured, feed_decimals(config), &market, &day);
            rehearse(&configured, seed, &first, now)?;
            (configured, first)
        }
        None => {
            let limits = known_limits(&commands.reader(), &snapshots)?;
            let limits = limits
                .ok_or_else(|| RestartError::MarketIncomplete { directory: directory.clone() })?;
            (limits, Vec::new())
        }
    };
    let cluster_key = secrets::load_cluster_key(&config.control().cluster_key_file)?;

    // 4. Open the event log, which may have events of lost commands.
    let is_whole = log_state == LogState::Whole;
    let has_snapshot =
        landmark.is_some_and(|it| it.end <= recovered.chain.end) && !start.new_incarnation;
    if !is_whole && !has_snapshot && !lacks_beginning(&commands.reader()) {
        set_aside(&config.logs().events(), now)?;
    }
    let options = Options {
        unsynced: if cache_lost { u64::MAX } else { 0 },
        last_index: if is_whole { u64::MAX } else { recovered.chain.index },
        landmark: events_landmark,
        ..Options::new(LogKind::Events, limits.event_segment_bytes)
    };
    let events = derived::open(config, &commands, options, now)?;

    // 5. Record the new term. A journal that is on begins with the whole log on the disk.
    let options = journal_options(config, control.state(), durability);
    let journal = (!is_volatile).then(|| Journal::open(&mut commands, options)).transpose()?;
    let node = config.node().id;
    let cut = log_state == LogState::MaybeCut;
    let leading = Control {
        term,
        node,
        boot_id,
        clean: false,
        cut,
        durability,
        journal: journal.as_ref().map(Journal::id),
        ..known
    };
    control.begin(&leading, cache_lost)?;

    // 6. Restore the engine. The logs belong to this process now, so it may replace the counters
    // file.
    let path = config.logs().counters();
    let mut counters = CounterFile::create(&path, node, now)
        .map_err(|source| NodeError::Counters { path, source })?;
    let Derived { engine, engine_counters, events, resume, held } =
        derived::recover(config, &commands, events, &limits, restart, &mut counters, now)?;
    time_jump::check(config, engine.engine(), (commands.chain().time, now), time_jump::CONFIRM)?;

    // 7. If commits may be lost, the day continues under a new session id and generation.
    if cut {
        // A control file that is new, or comes from a backup, knows nothing of the lost days.
        let is_restored = start.new_incarnation || known.session == SessionId::BLANK;
        let mut used = known.session;
        if is_restored {
            used = used.max(used_by_now(engine.engine(), now));
            control.store(Control { session: used, ..leading })?;
        }
        if let Some((again, session)) = day_after_loss(engine.engine(), used, now) {
            proposals = again;
            day_begins = Some(session);
        }
        if let Some((_, logged)) = exchange::after_loss(config, engine.engine(), now)? {
            proposals.splice(..0, logged);
        }
    }

    let on_close = start.books_out.map(|path| books_to(path, config));
    let start = TermStart {
        header: CommandHeader::internal::<TermStart>(now),
        term,
        node,
        term_grace_ms: TERM_GRACE_MS,
        ..TermStart::new_zeroed()
    }
    .with_feed(feed_decimals(config))
    .with_reopening_ms(config.outage().reopening_ms(now.since(commands.chain().time)));
    Ok(Booted {
        engine,
        engine_counters,
        on_close,
        commands: commands.reader(),
        events,
        resume,
        held,
        journal: journal.as_ref().map(Journal::monitor),
        blocks: None,
        cluster_key,
        control: SharedControl::new(control),
        counters,
        session: day_begins,
        sequencing: SequencingMode::Alone(Box::new(Alone {
            journal,
            log: commands,
            durability_switch,
            start,
            proposals,
            day: day_begins,
        })),
    })
}

/// The first commands of a log: its limits, the newest version of the rules, the market and the
/// first day.
pub(crate) fn first_commands(
    limits: &VenueLimits,
    feed_decimals: Option<u8>,
    market: &[Line],
    day: &DayStart,
) -> Vec<Line> {
    let activate = activation(VERSION_MAX).with_feed(feed_decimals);
    [limits.lines(), activate.lines(), market, day.lines()].concat()
}

/// The commands of [`first_commands`] for nodes that know only an earlier `version`. Every
/// release that can be in a cluster with this one has all kinds of command.
pub(crate) fn lowered(mut first: &[Line], version: u32) -> Vec<Line> {
    let mut commands = Vec::new();
    while let Ok((command, rest)) = split_record(first) {
        if let Ok(Command::ActivateVersion(_)) = Command::parse(command) {
            commands.extend_from_slice(activation(version).lines());
        } else {
            commands.extend_from_slice(command);
        }
        first = rest;
    }
    commands
}

/// The decimals of the node's feed, which it states in the log when it leads.
pub(crate) fn feed_decimals(config: &Config) -> Option<u8> {
    config.service().map(|service| service.feed.price_decimals)
}

/// The command that activates a version of the rules.
pub(crate) fn activation(version: u32) -> ActivateVersion {
    let header = CommandHeader::internal::<ActivateVersion>(Nanos::ZERO);
    ActivateVersion { header, version, ..ActivateVersion::new_zeroed() }
}

/// Returns a function that writes the books to `path` when the engine stops.
pub(crate) fn books_to(path: PathBuf, config: &Config) -> OnClose {
    let decimals = feed_decimals(config).unwrap_or(PRICE_DECIMALS);
    Box::new(move |engine| {
        if let Err(error) = books::write(engine, decimals, &path) {
            error!(path = %path.display(), %error, "cannot write the order books to their file");
        }
    })
}

/// The positions of the newest snapshot in both logs. A damaged snapshot is skipped here, and
/// reported when it would be restored.
pub(crate) fn landmarks(snapshots: &Snapshots) -> Result<Option<(Landmark, Landmark)>, NodeError> {
    let newest = snapshots.newest_first()?.first().and_then(|path| Snapshots::mark(path).ok());
    Ok(newest.map(|mark| (Landmark::of(&mark.commands), mark.events)))
}

/// The durability with which a node begins, and its switch, if it has one. Such a node begins
/// as it has ended, so that a second power cut during the start loses nothing either.
pub(crate) fn first_durability(
    config: &Config,
    was: Option<&Control>,
    is_volatile: bool,
) -> (Durability, Option<DurabilitySwitch>) {
    match config.logs().durability {
        Durability::Memory if !is_volatile => {
            let last = was.map_or(Durability::Memory, |was| was.durability);
            (last, Some(DurabilitySwitch::new(last)))
        }
        configured => (configured, None),
    }
}

/// Fails if the logs' directory is unsuitable for the durability, or has too little space. Returns
/// whether it is in memory.
pub(crate) fn check_place(config: &Config) -> Result<bool, NodeError> {
    let logs = config.logs();
    let volatile = config.check_disks()?;
    // Each log starts with two segments. A node that failed earlier may have left some of them.
    let sizes =
        [(logs.commands(), logs.command_segment_bytes), (logs.events(), logs.event_segment_bytes)];
    let lacking = |(directory, bytes): &(PathBuf, u64)| {
        let there = |number| segment_path(directory, number).exists();
        // An older log has later segments, too; only its first two are counted here.
        bytes * (0..2).filter(|&number| !there(number)).count() as u64
    };
    let need = sizes.iter().map(lacking).sum();
    check_space(&logs.directory, need)?;
    Ok(volatile)
}

/// The command log of a node without a cluster, right after it was opened.
struct OpenedCommands {
    log: Writer,
    recovered: Recovered,
    log_state: LogState,
    /// The control file's state, adjusted if a new incarnation begins.
    known: Control,
}

/// Opens the command log, and judges from its contents whether anything was lost.
fn open_commands(
    config: &Config,
    start: &Start,
    control: &mut ControlFile,
    last_run: LastRun,
    landmark: Option<Landmark>,
) -> Result<OpenedCommands, NodeError> {
    let known = control.state().copied();
    let evidence = |log_is_empty, cache_lost| Evidence {
        control: known.as_ref(),
        log_is_empty,
        cache_lost,
        new_incarnation: start.new_incarnation,
    };
    let judged = |is_empty, cache_lost| {
        judge(evidence(is_empty, cache_lost)).map_err(|gone| gone.error(config))
    };
    if is_blank_log(&config.logs().commands())? {
        // For a durable log that is missing, this error is more precise than that of opening it.
        judged(true, last_run.cache_lost)?;
    }
    let was = known.unwrap_or_default();
    let durable = if start.new_incarnation { Position::FIRST } else { was.durable };
    let incarnation = was.incarnation + u32::from(start.new_incarnation);
    let segment_bytes = config.logs().command_segment_bytes;
    // If the log is in doubt, all of it is checked.
    let landmark = landmark.filter(|_| !start.new_incarnation && !control.failed_syncs().commands);
    let options = Options::new(LogKind::Commands, segment_bytes);
    let open = |last_run: LastRun| {
        let unsynced = unsynced(evidence(false, last_run.cache_lost));
        let durable = if start.new_incarnation { durable } else { last_run.must_reach(durable) };
        open_log(config, Options { durable, unsynced, landmark, ..options })
    };
    let ((writer, recovered), cache_lost) =
        open_written_again(config, control, known.as_ref(), last_run, open)?;
    let log_state = judged(recovered.frames == 0, cache_lost)?;
    let durable_sequence = if start.new_incarnation { 1 } else { was.durable_sequence };
    let known = Control { incarnation, durable, durable_sequence, ..was };
    Ok(OpenedCommands { log: writer, recovered, log_state, known })
}

/// Whether the command log of a stopped node has the start of a trading day, and therefore its
/// whole market.
///
/// # Errors
/// The command log cannot be read.
pub fn has_begun(config: &Config) -> Result<bool, NodeError> {
    let commands = config.logs().commands();
    if is_blank_log(&commands)? {
        return Ok(false);
    }
    match Reader::open(&commands) {
        // The start repairs it, or names the remedy.
        Err(StoreError::Damaged { .. }) => Ok(true),
        log => holds_a_day(&mut log?),
    }
}

/// Whether the log has the start of a trading day. The market's commands come before it, so they
/// are complete.
pub(crate) fn holds_a_day(commands: &mut Reader) -> Result<bool, NodeError> {
    if lacks_beginning(commands) {
        // Segments are retired only after a trading day has started.
        return Ok(true);
    }
    loop {
        let frame = match commands.next_frame() {
            // A damaged log must never pass for one that can be discarded.
            Err(StoreError::Unreadable { .. }) => return Ok(true),
            frame => frame?,
        };
        let Some(frame) = frame else { return Ok(false) };
        let mut records = frame.records().map_while(Result::ok);
        if records.any(|record| matches!(Command::parse(record.lines), Ok(Command::DayStart(_)))) {
            return Ok(true);
        }
    }
}

/// Renames the directory of a log that is not empty; the new name has the time. The files are kept
/// for investigation.
pub(crate) fn set_aside(directory: &Path, now: Nanos) -> Result<(), NodeError> {
    if is_blank_log(directory)? {
        return Ok(());
    }
    let aside = directory.with_extension(format!("aside-{}", now.0));
    warn!(from = %directory.display(), to = %aside.display(), "renamed the log's directory");
    fs::rename(directory, &aside)
        .and_then(|()| sync_name(directory))
        .map_err(|source| NodeError::SetAside { directory: directory.to_owned(), source })
}

pub(crate) fn open_log(
    config: &Config,
    options: Options,
) -> Result<(Writer, Recovered), NodeError> {
    let logs = config.logs();
    let kind = options.kind;
    let directory = match kind {
        LogKind::Commands => logs.commands(),
        LogKind::Events => logs.events(),
    };
    let mut progress = Progress::new(format!("checking {kind}"));
    let mut open = |options| {
        when_unlocked(|| {
            Writer::open_watched(&directory, options, &mut |done, all| progress.at(done, all))
        })
    };
    let opened = match open(options) {
        Err(StoreError::SegmentSize { found, wanted, .. }) => {
            warn!(log = %kind, found, wanted, "the configured segment size differs from the log's, \
                                               which stays in force");
            open(Options { segment_bytes: found, ..options })
        }
        opened => opened,
    };
    let (writer, recovered) = opened?;
    writer.prepare_more_segments(logs.refuse_orders_percent);
    drop(progress);
    say_opened(kind, &recovered);
    Ok((writer, recovered))
}

/// Logs the state in which a log was found.
pub(crate) fn say_opened(kind: LogKind, recovered: &Recovered) {
    match &recovered.torn {
        Some(torn) if torn.damage == Damage::BehindLast => {
            warn!(log = %kind, ?torn, "removed the frames after the last command that stays");
        }
        Some(torn) if torn.frames > 0 => {
            error!(log = %kind, ?torn, "removed complete frames after a gap that a power loss \
                                        left");
        }
        // The engine writes events directly into the log, so this is normal after a kill.
        Some(torn) if kind == LogKind::Events => {
            info!(log = %kind, ?torn, "removed events of commands that were being applied when the \
                                       node stopped; they are applied again");
        }
        Some(torn) => warn!(log = %kind, ?torn, "removed the rest of an unfinished write"),
        None => {}
    }
    info!(log = %kind, frames = recovered.frames, records = recovered.records, "opened");
}
