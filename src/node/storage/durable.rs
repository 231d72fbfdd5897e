//! The thread that makes the committed commands durable in the log's segments, and records its
//! progress in the control file. While the journal is on, each such step is a checkpoint.
//!
//! The thread must not get a lower priority: it shares locks with the stages' readers.

use std::sync::{Arc, Mutex, MutexGuard};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use rialto_event_store::{
    Control, ControlError, ControlFile, FailedSyncs, JournalMonitor, Reader, StoreError, Watermark,
};
use rialto_protocol::types::Position;
use rialto_runtime::agent::StopFlag;
use rialto_runtime::counters::{CounterBlock, counter_set};
use rialto_runtime::sys::disk::file::BootId;

use crate::{DurabilitySwitch, NodeError};

/// How often the thread looks whether a sync is due, while the log grows and while it does not.
const BUSY_POLL_INTERVAL: Duration = Duration::from_millis(5);
const IDLE_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Interval between syncs while the journal is off. So a command becomes durable after about this
/// time, unless the disk is slow.
const SYNC_INTERVAL: Duration = Duration::from_millis(100);
/// The longest interval between two checkpoints. More frequent syncs would delay the journal's
/// writes.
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
    /// Readers of the two logs' writers.
    pub(crate) commands: Reader,
    pub(crate) events: Reader,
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
    pub(crate) fn start(parts: BackgroundParts) -> Result<Self, NodeError> {
        let has_failed = StopFlag::default();
        let syncer = SegmentSyncer { has_failed: has_failed.clone(), parts };
        let stop = StopFlag::default();
        let asked = stop.clone();
        let thread = thread::Builder::new()
            .name("durable".to_owned())
            .spawn(move || syncer.run(&asked))
            .map_err(NodeError::Thread)?;
        Ok(Self { thread, stop, has_failed })
    }

    /// Whether the node must stop, because a sync failed or a file has lost its name.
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
    parts: BackgroundParts,
}

impl SegmentSyncer {
    fn run(mut self, stop: &StopFlag) -> Result<(), NodeError> {
        let mut synced_at = Instant::now();
        let mut committed = self.parts.commands.committed();
        while !stop.is_set() {
            let journal = &self.parts.journal;
            let interval = if journal.is_on() { CHECKPOINT_INTERVAL } else { SYNC_INTERVAL };
            if synced_at.elapsed() >= interval || journal.wants_checkpoint() {
                synced_at = Instant::now();
                self.sync_and_record()?;
                if let Err(error) = self.check_files() {
                    return self.end_node(error, stop);
                }
            }
            self.record_durability()?;

            let before = std::mem::replace(&mut committed, self.parts.commands.committed());
            let pause = if before == committed { IDLE_POLL_INTERVAL } else { BUSY_POLL_INTERVAL };
            thread::sleep(pause.min(interval.saturating_sub(synced_at.elapsed())));
        }
        self.sync_and_record()
    }

    /// Makes all committed commands durable, and records that.
    fn sync_and_record(&mut self) -> Result<(), NodeError> {
        let BackgroundParts { durable, commands, control, journal, published, .. } =
            &mut self.parts;
        let end = journal.checkpoint_limit(commands.committed());
        *durable = journal.checkpoint(|| commands.checkpoint(*durable, end))?;
        control.update(|state| Control {
            durable: durable.position,
            durable_sequence: durable.sequence,
            ..state
        })?;
        // The counters change as often as the control file.
        published.publish_now(&DurableCounters {
            position: durable.position.0,
            sequence: durable.sequence,
        });
        Ok(())
    }

    /// Fails if events cannot reach the disk, or if the journal or hot segments have lost their
    /// names.
    fn check_files(&self) -> Result<(), StoreError> {
        self.parts.journal.check_name()?;
        self.parts.commands.check_hot_segments()?;
        self.parts.events.check_hot_segments()
    }

    /// Lets the node stop in order, and still makes the last checkpoint.
    fn end_node(mut self, error: StoreError, stop: &StopFlag) -> Result<(), NodeError> {
        self.has_failed.stop();
        while !stop.is_set() {
            thread::sleep(BUSY_POLL_INTERVAL);
        }
        self.sync_and_record()?;
        Err(error.into())
    }

    /// Stores the durability in the control file, if a change between two trading days waits for
    /// that. A node that has given up its incarnation stores none.
    fn record_durability(&self) -> Result<(), ControlError> {
        let Some(switch) = &self.parts.durability_switch else { return Ok(()) };
        switch.record(|durability| {
            self.parts.control.update(|state| match state.boot_id {
                RENOUNCED => state,
                _ => Control { durability, ..state },
            })
        })
    }
}
