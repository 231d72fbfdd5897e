//! Makes the log of a stopped host the beginning of a new generation: after a backup was unpacked,
//! or after the other hosts were lost.
//!
//! The commands that halt the market are appended before the node starts. So they precede every
//! order, whichever host leads first.

use std::convert::Infallible;
use std::error::Error;
use std::fs;
use std::path::PathBuf;

use rialto_config::Config;
use rialto_consensus::{Change, Members, NodeId};
use rialto_control_plane::registry::{Expect, TRANSFERS_BLOCKED, Table};
use rialto_engine::{ApplyError, Engine};
use rialto_event_store::{
    Control, Durability, Finding, Identity, LogKind, Options, Reader, Snapshots, Writer,
    may_continue,
};
use rialto_protocol::types::command::{CommandHeader, SetPhase, TermStart};
use rialto_protocol::types::{
    Cause, FrameChain, FrameHeader, FrameKind, Line, Nanos, Phase, Position, Record as _, Rules,
    SessionId,
};
use rialto_restart::{Nowhere, RestartError, current_state, lacks_beginning};
use rialto_runtime::sys::disk::file::{boot_id, is_volatile, sync_name};
use rialto_sequencer::Intake;
use zerocopy::FromZeros as _;

use crate::NodeError;
use crate::administration::exchange::{self, KEYS_BLOCKED};
use crate::cluster::incarnation_by_the_clock;
use crate::startup::command_log::{
    OnLoss, OpenedCommands, lock_control, open_commands, recover_log, remove_journal,
};
use crate::startup::days::{day_around, used_by_now};
use crate::startup::first_commands::holds_a_day;
use crate::startup::logs::{open_log, set_aside};
use crate::startup::{derived, time_jump};

/// The row among the facts while which the market waits for an operator after a restore. It lists
/// the symbols that were halted before.
pub const MARKET_HALTED: &str = "market-halted";

/// The reason that the feed publishes for the halt.
const HALT_REASON: [u8; 4] = *b"RSTR";

/// The changes that a restore has made to a log.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Restored {
    /// The new identity; `None` before version 3 of the rules.
    pub identity: Option<Identity>,
    /// Log time of the last command that was kept.
    pub last_command: Nanos,
    /// The session id of the day that continues; `None` between two days.
    pub session: Option<SessionId>,
    /// Whether API keys and transfers are blocked, as they are in a venue.
    pub blocks: bool,
}

/// Begins a new generation with the log of `config`, whose node must not run: halts the market,
/// moves on to a new session id, and makes this host the only member. `incarnation` is the highest
/// that the lost hosts are known to have had.
///
/// # Errors
/// The node runs, or the log is empty, damaged or without a market. Nothing was appended.
pub fn begin_generation(
    config: &Config,
    incarnation: u32,
    now: Nanos,
) -> Result<Restored, NodeError> {
    let logs = config.logs();
    let mut file = lock_control(config, OnLoss::Accept)?;
    let incomplete =
        || NodeError::Restart(RestartError::MarketIncomplete { directory: logs.directory.clone() });
    let OpenedCommands { mut log, recovered, verdict } =
        open_commands(config, &mut file, OnLoss::Accept, |options| open_log(config, options))?;
    if recovered.frames == 0 {
        return Err(incomplete());
    }
    let was = file.state().copied();
    // Frames that were received may have been committed by the others.
    let kept = *log.chain();
    log.commit(kept.end);
    let mut engine = current_state(config)?;
    time_jump::check(config, &engine, (kept.time, now), "add --today with today's date")?;
    // A backup has no control file.
    if was.is_some() && !matches!(verdict.finding, Finding::Stopped | Finding::Killed) {
        cut_events(config, &log, now)?;
    }

    let was = was.unwrap_or_default();
    let now = now.max(kept.time);
    let (identity, mut commands) = exchange::after_loss(config, &engine, now)?.unzip();
    let blocks = config.venue().is_some() && identity.is_some();
    if let Some(commands) = commands.as_mut().filter(|_| blocks) {
        commands.extend(blocking(&engine, kept.time)?);
    }
    let used = was.session.max(used_by_now(&engine, now));
    let (day, session) =
        day_around(&engine, used, now, halt(now, blocks).lines()).ok_or_else(incomplete)?;
    let term = was.term.max(kept.term) + 1;
    let mut frames = Frames { chain: kept, term, now, sealed: Vec::new() };
    if Rules::of(engine.version()).has_safeguards() {
        // Otherwise the auctions that were due since the backup would trade now.
        let header = CommandHeader::internal::<TermStart>(now);
        let node = config.node().id;
        let start = TermStart { header, term, node, ..TermStart::new_zeroed() };
        let start = start.with_reopening_ms(config.outage().reopening_ms(Nanos::MAX));
        frames.add_commands(start.lines().to_vec());
    }
    frames.add_commands([commands.unwrap_or_default(), day].concat());
    for (header, payload) in &frames.sealed {
        apply(&mut engine, header, payload)?;
    }
    assert_eq!(engine.last_session(), Some(session), "the engine takes a higher session id");

    let boot_id = boot_id().map_err(NodeError::BootId)?;
    let mut state =
        Control { term, node: config.node().id, boot_id, session, ..Control::default() };
    if config.cluster().is_some() {
        let known = was.members.iter().map(|member| member.incarnation);
        let highest = known.fold(incarnation.max(was.incarnation), u32::max);
        state.incarnation = incarnation_by_the_clock(now).max(highest.saturating_add(1));
        let id = NodeId { host: state.node, incarnation: state.incarnation };
        frames.add(FrameKind::ConfChange, 0, Change::payload(&[Change::Found(id)]));
        state.members = Members { voters: vec![id], ..Members::default() }.to_records();
        state.members_index = frames.chain.index;
    }
    for (header, payload) in &frames.sealed {
        log.append(header, payload)?;
    }
    log.sync()?;
    let examined = |source| NodeError::Examine { directory: logs.directory.clone(), source };
    (state.durable, state.durable_sequence) = if is_volatile(&logs.directory).map_err(examined)? {
        (Position::FIRST, 1)
    } else {
        (frames.chain.end, frames.chain.next_sequence)
    };
    if let Some(identity) = identity {
        identity.store(&config.control().directory).map_err(NodeError::Identity)?;
    }
    file.begin(&Control { clean: true, durability: logs.durability, ..state })?;
    remove_journal(config)?;
    log.commit(frames.chain.end);
    let session = engine.day().map(|day| day.session);
    Ok(Restored { identity, last_command: kept.time, session, blocks })
}

/// Ends the logs of a stopped node before the frame of this command, for [`begin_generation`]. The
/// later commands are kept in a file beside the log. Returns the first of them, if there is one.
///
/// # Errors
/// The node runs, the log lacks the command, or the engine has applied it. Nothing was changed.
pub fn end_log_before(
    config: &Config,
    command: u64,
    now: Nanos,
) -> Result<Option<u64>, Box<dyn Error + Send + Sync>> {
    let logs = config.logs();
    recover_log(config, OnLoss::Accept)?;
    let mut file = lock_control(config, OnLoss::Accept)?;
    let mut reader = Reader::open(&logs.commands())?;
    reader.seek_to_sequence(command)?;
    let Some(cut) = reader.next_frame()?.map(|frame| *frame.header) else { return Ok(None) };
    if last_applied(config) >= Some(cut.index) {
        let why = "so it does not crash the engine, and brokers may have its answers: take the \
                   number from the last line of the node's log";
        return Err(format!("the engine has applied command {command}, {why}").into());
    }
    // What remains must give a state: from a snapshot, or from the first day on.
    let snapshots = Snapshots::new(&config.snapshots().directory).newest_first()?;
    let is_earlier =
        |path: &&PathBuf| Snapshots::mark(path).is_ok_and(|it| it.commands.index < cut.index);
    let (earlier, later): (Vec<_>, Vec<_>) = snapshots.iter().partition(is_earlier);
    reader.seek(reader.beginning().end)?;
    if earlier.is_empty()
        && (lacks_beginning(&reader) || !holds_a_day(&mut reader)? || reader.position() > cut.start)
    {
        let why = format!("no market and no snapshot precede command {command}: restore a backup");
        return Err(why.into());
    }
    drop(reader);
    if let Some(&state) = file.state() {
        // `cut` gives a new session id even to a node that is started without the restore's end.
        // The journal must not bring the commands back.
        file.store(Control {
            durable: Position::FIRST,
            durable_sequence: 1,
            cut: true,
            durability: Durability::Memory,
            ..state
        })?;
    }
    remove_journal(config)?;
    let refused = |source| NodeError::SetAside { directory: logs.directory.clone(), source };
    let remove = |path: &PathBuf| fs::remove_file(path).and_then(|()| sync_name(path));
    later.into_iter().try_for_each(remove).map_err(refused)?;
    let options = Options::new(LogKind::Commands, logs.command_segment_bytes);
    let options = Options { unsynced: u64::MAX, last_index: cut.index - 1, ..options };
    let mut log = open_log(config, options)?.0;
    log.commit(log.chain().end);
    cut_events(config, &log, now)?;
    Ok(Some(cut.first_sequence))
}

/// The index of the last command frame with all its events, if the event log can be read.
fn last_applied(config: &Config) -> Option<u64> {
    let mut events = Reader::open(&config.logs().events()).ok()?;
    let last_line = Position(events.committed().0.checked_sub(size_of::<Line>() as u64)?);
    let last = events.frame_containing(last_line).ok()?.header;
    // After a reboot, unfinished events count as committed.
    Some(last.index - u64::from(may_continue(last)))
}

/// After a failure of the machine, the event log may have events of commands that are lost.
fn cut_events(config: &Config, commands: &Writer, now: Nanos) -> Result<(), NodeError> {
    if !lacks_beginning(&commands.reader()) {
        return set_aside(&config.logs().events(), now);
    }
    let options = Options::new(LogKind::Events, config.logs().event_segment_bytes);
    let options = Options { last_index: commands.chain().index, ..options };
    derived::open(config, commands, options, now).map(drop)
}

/// The rows that keep the venue closed until an operator has repeated what was lost `since`.
fn blocking(engine: &Engine, since: Nanos) -> Result<Vec<Line>, NodeError> {
    let mut commands = Vec::new();
    for (table, key) in [(Table::FACTS, KEYS_BLOCKED), (Table::EXCHANGE, TRANSFERS_BLOCKED)] {
        commands.extend(exchange::put(table, key, Expect::Any, &since.0)?);
    }
    // After an earlier restore that was not released, all instruments are halted.
    if exchange::rows_of(engine).version(Table::FACTS, MARKET_HALTED).is_none()
        || !is_all_halted(engine)
    {
        let halted = halted_symbols(engine);
        commands.extend(exchange::put(Table::FACTS, MARKET_HALTED, Expect::Any, &halted)?);
    }
    Ok(commands)
}

/// The symbols of the instruments that are halted.
#[must_use]
pub fn halted_symbols(engine: &Engine) -> Vec<String> {
    let instruments = engine.order_manager().instruments.rows().iter();
    let halted = instruments.filter(|row| row.trading.phase == Phase::Halted && !row.retired);
    halted.map(|row| row.symbol.to_string()).collect()
}

fn is_all_halted(engine: &Engine) -> bool {
    let mut instruments = engine.order_manager().instruments.rows().iter();
    instruments.all(|row| row.trading.phase == Phase::Halted || row.retired)
}

/// Halts all instruments. Unlike a `Halt`, this includes those that the calendar has closed, and
/// would open later.
fn halt(now: Nanos, needs_release: bool) -> SetPhase {
    let halt = SetPhase {
        header: CommandHeader::internal::<SetPhase>(now),
        reason: HALT_REASON,
        phase: Phase::Halted.byte(),
        ..SetPhase::new_zeroed()
    };
    if needs_release { halt.of_recovery() } else { halt }
}

fn apply(engine: &mut Engine, header: &FrameHeader, payload: &[Line]) -> Result<(), NodeError> {
    engine.apply(header, payload, &mut Nowhere).map_err(|error: ApplyError<Infallible>| match error
    {
        ApplyError::Command(error) => error.into(),
        ApplyError::Sink(never) => match never {},
    })
}

/// Frames that continue a log, before they are appended to it.
struct Frames {
    chain: FrameChain,
    term: u32,
    now: Nanos,
    sealed: Vec<(FrameHeader, Vec<Line>)>,
}

impl Frames {
    fn add_commands(&mut self, commands: Vec<Line>) {
        let mut intake = Intake::open(Vec::new(), std::sync::Arc::default());
        intake.put_first(commands);
        while let count @ 1.. = intake.gather() {
            let count = u16::try_from(count).expect("at most FRAME_COMMANDS_MAX");
            self.add(FrameKind::Normal, count, intake.batch().to_vec());
        }
    }

    fn add(&mut self, kind: FrameKind, count: u16, payload: Vec<Line>) {
        let time = self.now.max(self.chain.time.after(Nanos(1)));
        let cause = Cause { index: self.chain.index + 1, term: self.term, time };
        self.sealed.push((self.chain.seal(kind, cause, count, &payload), payload));
    }
}
