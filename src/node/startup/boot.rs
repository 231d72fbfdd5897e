//! The steps of a start, for a lone node and for a host of a cluster.

use std::panic::resume_unwind;
use std::path::PathBuf;
use std::thread;

use rialto_config::{Config, secrets};
use rialto_engine::{IndexSeed, OnClose};
use rialto_event_store::{
    Control, ControlFile, Durability, HotPlace, Journal, JournalMonitor, JournalOptions, LogKind,
    Options, Snapshots, StoreError, Writer,
};
use rialto_protocol::types::command::VenueLimits;
use rialto_protocol::types::{ClusterKey, Line, Nanos, SessionId};
use rialto_protocol::wire::itch::PRICE_DECIMALS;
use rialto_restart::{Restart, index_seed, known_limits, lacks_beginning};
use rialto_runtime::counters::CounterFile;
use rialto_runtime::sys::disk::file::boot_id;
use tracing::error;

use crate::administration::{books, exchange};
use crate::cluster::StartingMember;
use crate::startup::alone::StartingAlone;
use crate::startup::booted::{Booted, SequencingMode};
use crate::startup::command_log::{OnLoss, Verdict, lock_control};
use crate::startup::days::first_day;
use crate::startup::derived::{self, Derived};
use crate::startup::first_commands::{feed_decimals, first_commands};
use crate::startup::logs::{check_place, set_aside};
use crate::startup::rehearsal::rehearse;
use crate::startup::unsynced::WholeSync;
use crate::storage::durable::SharedControl;
use crate::storage::scrub::BlockClient;
use crate::{DurabilitySwitch, MakeMarket, NodeError, PeerTransport, Start};

/// Recovers both logs and the engine. Nothing is sent to participants or other nodes yet.
pub(crate) fn boot(config: &Config, start: Start, now: Nanos) -> Result<Booted, NodeError> {
    match config.cluster() {
        None => take_steps::<StartingAlone>(config, start, now),
        Some(_) => take_steps::<StartingMember>(config, start, now),
    }
}

/// The facts of a start that no step changes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Occasion<'a> {
    pub(crate) config: &'a Config,
    /// Whether the operator passed `--new-incarnation`.
    pub(crate) new_incarnation: bool,
    /// Whether the start has a market for the log to begin with.
    pub(crate) has_market: bool,
    pub(crate) now: Nanos,
}

/// The parts of a start in which a lone node and a host of a cluster differ. It holds the open
/// command log.
pub(crate) trait Starting: Sized {
    /// Recovers and opens the command log, and commits the frames that are known to be committed.
    fn open(occasion: Occasion<'_>, control: &mut ControlFile)
    -> Result<(Self, Opened), NodeError>;

    fn writer(&self) -> &Writer;

    /// Fails if the log has the beginning of another market than `commands`.
    fn check_market(&self, _occasion: Occasion<'_>, _commands: &[Line]) -> Result<(), NodeError> {
        Ok(())
    }

    fn use_hot_segments(&mut self, place: &HotPlace) -> Result<(), StoreError>;

    fn open_journal(&mut self, options: JournalOptions) -> Result<&Journal, StoreError>;

    /// Makes what orders the commands from now on.
    fn finish(self, occasion: Occasion<'_>, parts: Restored<'_>) -> Result<Finished, NodeError>;
}

/// The result of [`Starting::open`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Opened {
    pub(crate) verdict: Verdict,
    /// Whether the log has no frame.
    pub(crate) is_empty: bool,
    /// The control file of this run, but for its boot, its durability and its journal.
    pub(crate) state: Control,
    pub(crate) events: KeptEvents,
}

/// The part of the event log that may stay, because its commands are known to be committed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum KeptEvents {
    All,
    /// The events of the command frames up to this index.
    UpTo(u64),
    /// As `UpTo`, but the log is set aside if all its events can be derived again.
    OnlyIfNeeded(u64),
}

/// The first commands of a log, and the session of its first day.
#[derive(Debug)]
pub(crate) struct Market {
    pub(crate) commands: Vec<Line>,
    pub(crate) session: SessionId,
}

/// The input of [`Starting::finish`].
pub(crate) struct Restored<'a> {
    pub(crate) derived: &'a Derived,
    pub(crate) control: &'a SharedControl,
    pub(crate) counters: &'a mut CounterFile,
    pub(crate) cluster_key: &'a ClusterKey,
    pub(crate) market: Option<Market>,
    pub(crate) durability_switch: Option<DurabilitySwitch>,
    /// The transport to the other nodes, if it is not the configured one.
    pub(crate) transport: Option<Box<dyn PeerTransport>>,
}

/// The result of [`Starting::finish`], as described for [`Booted`].
pub(crate) struct Finished {
    pub(crate) sequencing: SequencingMode,
    pub(crate) blocks: Option<BlockClient>,
    pub(crate) session: Option<SessionId>,
}

fn take_steps<Node: Starting>(
    config: &Config,
    start: Start,
    now: Nanos,
) -> Result<Booted, NodeError> {
    let Start { market, books_out, new_incarnation, transport, .. } = start;
    let occasion = Occasion { config, new_incarnation, has_market: market.is_some(), now };

    // 1. Lock the control file, which says how the last run ended. A node that has run before
    // needs its key, and a new market makes one.
    let is_volatile = check_place(config)?;
    let mut control = lock_control(config, OnLoss::at_start(new_incarnation))?;
    let load_key = || secrets::load_cluster_key(&config.control().cluster_key_file);
    let old_key = (control.state().is_some() && market.is_none()).then(load_key).transpose()?;

    // 2. Begin to restore the newest snapshot, which takes as long as the next steps.
    let snapshots = Snapshots::new(&config.snapshots().directory);
    let configured = config.capacity().tables().limits(config.logs().event_segment_bytes);
    let seed = index_seed()?;
    let restart = Restart::begin(&snapshots, (&configured, seed))?;

    // 3. Judge the command log, recover it, and open it. All that was found then goes to the disk,
    // beside the next steps.
    let (mut node, opened) = Node::open(occasion, &mut control)?;
    let Opened { is_empty, state, .. } = opened;
    let whole_sync = WholeSync::begin(config)?;

    // 4. An empty log begins with the market. Any other has its limits already.
    if is_empty {
        exchange::begin_empty(config)?;
    }
    let market = market.map(|make| make_market(occasion, make, (&configured, seed), state.session));
    let market = market.transpose()?;
    if let Some(market) = &market {
        node.check_market(occasion, &market.commands)?;
    }
    let limits = known_limits(&node.writer().reader(), &snapshots)?.unwrap_or(configured);
    let cluster_key = old_key.map_or_else(load_key, Ok)?;

    // 5. Open the event log, which may have events of lost commands.
    let mut events = open_events(occasion, node.writer(), &opened, &limits)?;

    // 6. Record this run. That waits for the disk, so the events get their hot segments meanwhile.
    let (durability, durability_switch) = first_durability(config, &state, is_volatile);
    let running = Control { durability, ..state };
    let journal = thread::scope(|scope| {
        let hot_events = scope.spawn(|| events.use_hot_segments(&config.logs().hot));
        let journal = record_run(config, &mut node, &mut control, &running, is_volatile)?;
        hot_events.join().unwrap_or_else(|panic| resume_unwind(panic))?;
        Ok::<_, NodeError>(journal)
    })?;
    let control = SharedControl::new(control);

    // 7. Restore the engine. The logs belong to this process now, so it may replace the counters
    // file.
    let path = config.logs().counters();
    let mut counters = CounterFile::create(&path, running.node, now)
        .map_err(|source| NodeError::Counters { path, source })?;
    let derived =
        derived::recover(config, node.writer(), events, &limits, restart, &mut counters, now)?;
    whole_sync.wait(&control)?;

    // 8. Make the sequencer's or the replica's state.
    let commands = node.writer().reader();
    let restored = Restored {
        derived: &derived,
        control: &control,
        counters: &mut counters,
        cluster_key: &cluster_key,
        market,
        durability_switch,
        transport,
    };
    let Finished { sequencing, blocks, session } = node.finish(occasion, restored)?;
    let Derived { engine, engine_counters, events, resume, held } = derived;
    Ok(Booted {
        sequencing,
        engine,
        engine_counters,
        on_close: books_out.map(|path| books_to(path, config)),
        commands,
        events,
        resume,
        held,
        journal,
        blocks,
        cluster_key,
        control,
        counters,
        session,
    })
}

/// Gives the command log its hot segments and its journal, and writes `state` to the control file.
/// A journal that is on begins with the whole log on the disk.
fn record_run(
    config: &Config,
    node: &mut impl Starting,
    control: &mut ControlFile,
    state: &Control,
    is_volatile: bool,
) -> Result<Option<JournalMonitor>, NodeError> {
    node.use_hot_segments(&config.logs().hot)?;
    let options = JournalOptions {
        durability: state.durability,
        durable: state.durable,
        previous_id: state.journal,
        core: config.placement().journal_core,
    };
    let journal = (!is_volatile).then(|| node.open_journal(options)).transpose()?;
    control.begin(&Control {
        boot_id: boot_id().map_err(NodeError::BootId)?,
        clean: false,
        journal: journal.map(Journal::id),
        is_in_step: journal.is_some(),
        ..*state
    })?;
    journal.map_or(Ok(()), Journal::note_id_is_recorded)?;
    Ok(journal.map(Journal::monitor))
}

/// Makes the first commands of a log, and checks that an engine takes them. `used` is the highest
/// session id that this node has ever proposed.
fn make_market(
    Occasion { config, now, .. }: Occasion<'_>,
    make: MakeMarket,
    (limits, seed): (&VenueLimits, IndexSeed),
    used: SessionId,
) -> Result<Market, NodeError> {
    let market = make()?;
    let day = first_day(&market, now, used);
    let market = [exchange::identity_commands(config)?, market].concat();
    let commands = first_commands(limits, feed_decimals(config), &market, &day);
    rehearse(limits, seed, &commands, now)?;
    Ok(Market { commands, session: day.session })
}

fn open_events(
    Occasion { config, now, .. }: Occasion<'_>,
    commands: &Writer,
    Opened { verdict, events, .. }: &Opened,
    limits: &VenueLimits,
) -> Result<Writer, NodeError> {
    let mut options = Options {
        landmark: verdict.landmarks.map(|it| it.events),
        // A whole command log gives the same events again.
        keeps_torn: !verdict.is_whole,
        ..Options::new(LogKind::Events, limits.event_segment_bytes)
    };
    if let KeptEvents::UpTo(index) | KeptEvents::OnlyIfNeeded(index) = *events {
        options.last_index = index;
    }
    if !verdict.has_memory || !verdict.is_whole {
        options.unsynced = u64::MAX;
    }
    if matches!(events, KeptEvents::OnlyIfNeeded(_)) && !lacks_beginning(&commands.reader()) {
        set_aside(&config.logs().events(), now)?;
    }
    derived::open(config, commands, options, now)
}

/// The durability with which a node begins, and its switch, if it has one. Such a node begins
/// as it has ended, so that a second power cut during the start loses nothing either.
fn first_durability(
    config: &Config,
    was: &Control,
    is_volatile: bool,
) -> (Durability, Option<DurabilitySwitch>) {
    match config.logs().durability {
        Durability::Memory if !is_volatile => {
            (was.durability, Some(DurabilitySwitch::new(was.durability)))
        }
        configured => (configured, None),
    }
}

/// Returns a function that writes the books to `path` when the engine stops.
fn books_to(path: PathBuf, config: &Config) -> OnClose {
    let decimals = feed_decimals(config).unwrap_or(PRICE_DECIMALS);
    Box::new(move |engine| {
        if let Err(error) = books::write(engine, decimals, &path) {
            error!(path = %path.display(), %error, "cannot write the order books to their file");
        }
    })
}
