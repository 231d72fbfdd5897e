//! The thread that makes the committed commands durable in the log's segments, and records its
//! progress in the control file. While the journal is on, each such step is a checkpoint.
//!
//! The thread must not get a lower priority. It maps files, and if it starved while it held the
//! process's `mmap_lock`, the order thread would block at its next page fault.

use std::sync::{Arc, Mutex, MutexGuard};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use rialto_config::Config;
use rialto_event_store::{
    BackgroundSync, BackgroundSyncParts, Control, ControlError, ControlFile, FailedSyncs,
    JournalMonitor, Reader, Watermark,
};
use rialto_protocol::types::Position;
use rialto_runtime::agent::StopFlag;
use rialto_runtime::counters::{CounterBlock, counter_set};
use rialto_runtime::sys::file::BootId;

use crate::{DurabilitySwitch, NodeError};

/// Interval between syncs of the pages that the sequencer has filled.
const SYNC_INTERVAL: Duration = Duration::from_millis(5);
/// That interval after a sync that found no filled page.
const IDLE_INTERVAL: Duration = Duration::from_millis(50);
/// Interval between syncs that cover the whole log, including the page that is still being filled,
/// and that update the control file. So a command becomes durable after about this time, unless
/// the disk is slow.
const RECORD_INTERVAL: Duration = Duration::from_millis(100);

/// The longest interval between two checkpoints. More frequent syncs would delay the journal's
/// writes, and each would cost the order thread a page fault.
const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(1);

/// The boot id in the control file of a node that no longer trusts its memory. No real boot has it,
/// so the next start assumes a power cut. With "memory" that gives up the incarnation.
pub(crate) const RENOUNCED: BootId = [0; 16];

counter_set! {
    /// Progress of the background sync. All zero with logs in memory.
    pub(crate) struct DurableCounters {
        /// The command log is durable up to this position, according to the control file.
        position,
        /// The sequence of the command at this position.
        sequence,
    }
}

/// The control file, which several threads of the node write.
#[derive(Clone, Debug)]
pub(crate) struct SharedControl(Arc<Mutex<ControlFile>>);

impl SharedControl {
    pub(crate) fn new(control: ControlFile) -> Self {
        Self(Arc::new(Mutex::new(control)))
    }

    /// The last stored state; the default if there is none yet.
    pub(crate) fn state(&self) -> Control {
        self.lock().state().copied().unwrap_or_default()
    }

    /// The position up to which the command log is durable.
    pub(crate) fn durable(&self) -> Position {
        self.lock().state().map_or(Position::FIRST, |state| state.durable)
    }

    /// Applies `change` to the last state and stores the result, unless nothing has changed.
    pub(crate) fn update(
        &self,
        change: impl FnOnce(Control) -> Control,
    ) -> Result<(), ControlError> {
        let mut control = self.lock();
        let known = control.state().copied();
        let state = known.unwrap_or_default();
        let changed = change(state);
        if known == Some(changed) { Ok(()) } else { control.store(changed) }
    }

    /// The logs with a failed sync.
    pub(crate) fn failed_syncs(&self) -> FailedSyncs {
        self.lock().failed_syncs()
    }

    /// Applies `change` to the set of logs with a failed sync, and records the result.
    pub(crate) fn note_failed_syncs(
        &self,
        change: impl FnOnce(FailedSyncs) -> FailedSyncs,
    ) -> Result<(), ControlError> {
        let mut control = self.lock();
        let failed = change(control.failed_syncs());
        control.note_failed_syncs(failed)
    }

    fn lock(&self) -> MutexGuard<'_, ControlFile> {
        self.0.lock().expect("a panic ends the process")
    }
}

/// All that the background sync needs.
#[derive(Debug)]
pub(crate) struct BackgroundParts {
    /// How far the command log was durable when the node started.
    pub(crate) durable: Watermark,
    /// The reader that shares the sequencer's mapping of the log.
    pub(crate) writers_reader: Reader,
    pub(crate) control: SharedControl,
    pub(crate) journal: JournalMonitor,
    /// `None` if commits always wait for the disk.
    pub(crate) durability_switch: Option<DurabilitySwitch>,
    pub(crate) published: CounterBlock,
}

/// The running background sync.
#[derive(Debug)]
pub(crate) struct Background {
    thread: JoinHandle<Result<(), NodeError>>,
    stop: StopFlag,
    has_failed: StopFlag,
}

impl Background {
    pub(crate) fn start(config: &Config, parts: BackgroundParts) -> Result<Self, NodeError> {
        let log = BackgroundSync::open(BackgroundSyncParts {
            // This thread opens its own reader, as another process would: a stage must never wait
            // for a lock that this thread holds while it opens a file.
            reader: Reader::open(&config.logs().commands())?,
            durable: parts.durable,
            writers_reader: Some(&parts.writers_reader),
        })?;
        let has_failed = StopFlag::default();
        let syncer = SegmentSyncer {
            has_failed: has_failed.clone(),
            log,
            control: parts.control,
            journal: parts.journal,
            durability_switch: parts.durability_switch,
            published: parts.published,
        };
        let stop = StopFlag::default();
        let asked = stop.clone();
        let thread = thread::Builder::new()
            .name("durable".to_owned())
            .spawn(move || syncer.run(&asked))
            .map_err(NodeError::Thread)?;
        Ok(Self { thread, stop, has_failed })
    }

    /// Whether the node must stop, because a sync failed or the journal has lost its name.
    pub(crate) fn has_failed(&self) -> bool {
        self.has_failed.is_set() || self.thread.is_finished()
    }

    /// Stops the thread, after everything committed so far is durable.
    pub(crate) fn stop(self) -> Result<(), NodeError> {
        self.stop.stop();
        self.thread.join().expect("a panic ends the process")
    }
}

/// The state of the thread that a [`Background`] runs.
struct SegmentSyncer {
    /// Asks the node to stop.
    has_failed: StopFlag,
    log: BackgroundSync,
    control: SharedControl,
    journal: JournalMonitor,
    durability_switch: Option<DurabilitySwitch>,
    published: CounterBlock,
}

impl SegmentSyncer {
    fn run(mut self, stop: &StopFlag) -> Result<(), NodeError> {
        let mut recorded_at = Instant::now();
        let mut synced = None;
        while !stop.is_set() {
            let is_journaling = self.journal.is_on();
            let interval = if is_journaling { CHECKPOINT_INTERVAL } else { RECORD_INTERVAL };
            let mut durable = synced;
            if recorded_at.elapsed() >= interval || self.journal.wants_checkpoint() {
                recorded_at = Instant::now();
                durable = Some(self.sync_and_record()?);
                self.check_journal_name(stop)?;
            } else if !is_journaling {
                durable = Some(self.journal.checkpoint(|| self.log.sync())?);
            }
            self.record_durability()?;

            let is_idle = std::mem::replace(&mut synced, durable) == durable;
            let pause = if is_idle { IDLE_INTERVAL } else { SYNC_INTERVAL };
            thread::sleep(pause.min(interval.saturating_sub(recorded_at.elapsed())));
        }
        self.sync_and_record().map(drop)
    }

    /// Makes all committed commands durable, and records that.
    fn sync_and_record(&mut self) -> Result<Watermark, NodeError> {
        let end = self.journal.checkpoint_limit(self.log.committed());
        let durable = self.journal.checkpoint(|| self.log.sync_to(end))?;
        self.control.update(|state| Control {
            durable: durable.position,
            durable_sequence: durable.sequence,
            ..state
        })?;
        // The counters change as often as the control file.
        self.published.publish_now(&DurableCounters {
            position: durable.position.0,
            sequence: durable.sequence,
        });
        Ok(durable)
    }

    /// Ends the node if its journal has lost its name. The node then stops in order, so this thread
    /// still makes the last checkpoint.
    fn check_journal_name(&mut self, stop: &StopFlag) -> Result<(), NodeError> {
        let Err(error) = self.journal.check_name() else { return Ok(()) };
        self.has_failed.stop();
        while !stop.is_set() {
            thread::sleep(SYNC_INTERVAL);
        }
        self.sync_and_record()?;
        Err(error.into())
    }

    /// Stores the durability in the control file, if a change between two trading days waits for
    /// that. A node that has given up its incarnation stores none.
    fn record_durability(&self) -> Result<(), ControlError> {
        let Some(switch) = &self.durability_switch else { return Ok(()) };
        switch.record(|durability| {
            self.control.update(|state| match state.boot_id {
                RENOUNCED => state,
                _ => Control { durability, ..state },
            })
        })
    }
}
