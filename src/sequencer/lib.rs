//! The sequencer: gives each command its place and time in the command log.
//!
//! It merges the commands in its rings by receive time and cuts them into batches. A batch holds
//! the commands that are waiting, at most [`FRAME_COMMANDS_MAX`]; no timer delays it. Each batch
//! becomes a frame with a log time, and the frames of a duty cycle are committed at its end, or
//! with [`Durability::Disk`] once they are synced. The sequencer keeps no state of the market.
//!
//! In a cluster, the node's replica takes the sequencer's place. It uses the same [`Intake`], and
//! leaves appending and committing to consensus.
//!
//! An inner crate of Rialto: only what the crate `rialto` re-exports is promised to stay.

mod compat;
mod durability_switch;
mod intake;

use std::sync::Arc;

#[doc(hidden)]
pub use durability_switch::DurabilitySwitch;
pub use intake::Intake;
use rialto_event_store::{Durability, Syncer, Writer};
use rialto_protocol::types::command::TermStart;
use rialto_protocol::types::{
    Cause, FRAME_BYTES_MAX, FRAME_COMMANDS_MAX, FrameKind, Line, Nanos, Record,
};
use rialto_runtime::agent::{
    Agent, AgentError, Alarm, LogClock, Progress, SystemClock, Tracer, WorkResult,
};
use rialto_runtime::counters::{CounterBlock, CounterSet as _, counter_set};
use rialto_runtime::ring::Consumer;

/// Shortest time without frames after which a [`Tick`](rialto_protocol::types::command::Tick) may
/// advance log time.
pub const TICK_INTERVAL: Nanos = Nanos::from_millis(10);

/// Most frames written in one duty cycle.
pub const FRAMES_PER_CYCLE_MAX: usize = 4;

/// Most bytes appended to the log but not yet synced with [`Durability::Disk`]: the frames of one
/// duty cycle, and the space that they may leave unused at the end of a segment.
pub const UNSYNCED_BYTES_MAX: u64 = (FRAMES_PER_CYCLE_MAX as u64 + 1) * FRAME_BYTES_MAX;

/// All that a [`Sequencer`] needs.
#[derive(Debug)]
#[doc(hidden)]
pub struct SequencerParts {
    /// The command log. The term continues at its end.
    pub log: Writer,
    /// Whether the first commits wait for the disk.
    pub durability: Durability,
    /// Waits for the disk on another thread, because other stages may share the sequencer's.
    /// `None` = the sequencer's own thread waits.
    pub syncer: Option<Syncer>,
    /// Changes the durability between two trading days; it needs a syncer. `None` = the durability
    /// never changes.
    pub durability_switch: Option<DurabilitySwitch>,
    /// The first command of the term.
    pub start: TermStart,
    /// The commands that follow `start`, ahead of all in the rings.
    pub proposals: Vec<Line>,
    /// The rings of commands, beginning with those of the gateways in `progress`. With equal
    /// receive times, the earlier ring goes first.
    pub inputs: Vec<Consumer>,
    /// The clock towards which log time is adjusted.
    pub system_clock: SystemClock,
    /// The time of the engine's next timer, at which an idle sequencer writes a tick.
    pub alarm: Alarm,
    /// Learns when the traced order passes the sequencer.
    pub tracer: Tracer,
    /// Tells the gateways which frames are appended, and the sequencer what they have not read yet.
    pub progress: Arc<Progress>,
    /// The block for [`SequencerCounters`].
    pub published: CounterBlock,
}

/// The stage that writes the command log.
#[derive(Debug)]
pub struct Sequencer {
    log: Writer,
    /// Whether commits wait for the disk now.
    durability: Durability,
    /// Waits for the disk in place of this thread, which other stages may share.
    syncer: Option<Syncer>,
    durability_switch: Option<DurabilitySwitch>,
    term: u32,
    intake: Intake,
    /// Log time; set in the first duty cycle.
    log_clock: Option<LogClock>,
    system_clock: SystemClock,
    alarm: Alarm,
    tracer: Tracer,
    progress: Arc<Progress>,
    counters: SequencerCounters,
    published: CounterBlock,
}

counter_set! {
    /// Counters of the sequencer.
    pub struct SequencerCounters {
        /// Commands written, including ticks.
        commands,
        /// Ticks written.
        ticks,
        /// Frames written.
        frames,
        /// Size of the frames written.
        bytes,
        /// New segments that were not prepared in time, so that an append had to wait.
        segments_late,
        /// The term that this node leads now.
        term,
        /// Log time of the last frame, in nanoseconds since the UNIX epoch.
        log_time_ns,
        /// The commit position now.
        commit_position,
    }
}

impl Sequencer {
    /// Creates the sequencer for one term.
    ///
    /// # Panics
    /// If there is a durability switch without a syncer, or a gateway without a ring.
    #[doc(hidden)]
    #[must_use]
    pub fn open(parts: SequencerParts) -> Self {
        assert!(
            parts.durability_switch.is_none() || parts.syncer.is_some(),
            "a durability switch needs a syncer"
        );
        let term = parts.start.term;
        let mut intake = Intake::open(parts.inputs, Arc::clone(&parts.progress));
        intake.put_first([parts.start.lines(), &parts.proposals].concat());
        Self {
            log: parts.log,
            durability: parts.durability,
            syncer: parts.syncer,
            durability_switch: parts.durability_switch,
            term,
            intake,
            log_clock: None,
            system_clock: parts.system_clock,
            alarm: parts.alarm,
            tracer: parts.tracer,
            progress: parts.progress,
            counters: SequencerCounters { term: term.into(), ..SequencerCounters::default() },
            published: parts.published,
        }
    }

    /// Advances log time to its value at the steady time `now`, and returns it.
    #[inline]
    fn advance_time(&mut self, now: Nanos) -> Nanos {
        let real = self.system_clock.at(now);
        let last_frame = self.log.chain().time;
        let clock = self.log_clock.get_or_insert_with(|| LogClock::new(now, real, last_frame));
        let time = clock.at(now, real);
        self.intake.set_time(now, time);
        time
    }

    /// Whether the syncer is making frames durable.
    #[inline]
    fn is_syncing(&self) -> bool {
        self.syncer.as_ref().is_some_and(Syncer::is_busy)
    }

    /// Commits the frames of the running sync, if it has ended.
    fn commit_once_synced(&mut self, now: Nanos) -> WorkResult {
        let Some(result) = self.syncer.as_mut().and_then(Syncer::poll) else { return Ok(0) };
        result?;
        // Nothing is appended during a sync, so it has covered the whole log.
        self.log.commit(self.log.chain().end);
        self.publish_if_due(now);
        Ok(1)
    }

    /// Follows the [`DurabilitySwitch`]. A change to [`Durability::Disk`] begins a sync of the
    /// frames that were committed in memory.
    #[inline]
    fn switch_durability(&mut self) {
        let Some(switch) = &self.durability_switch else { return };
        // The syncer is gone in the last duty cycles.
        let Some(syncer) = &mut self.syncer else { return };
        debug_assert!(!syncer.is_busy(), "the durability changes only between two syncs");
        let was_on_disk = self.durability == Durability::Disk;
        let Some(durable) = switch.poll_as_writer(was_on_disk) else {
            self.durability = Durability::Memory;
            return;
        };
        self.durability = Durability::Disk;
        if !was_on_disk {
            let oldest_kept = self.log.reader().beginning().end;
            syncer.begin(durable.max(oldest_kept)..self.log.chain().end);
        }
    }

    /// Appends the waiting commands in at most [`FRAMES_PER_CYCLE_MAX`] frames, and returns the
    /// number of commands.
    #[inline]
    fn append_commands(&mut self, time: Nanos) -> WorkResult {
        let mut appended = 0;
        for _ in 0..FRAMES_PER_CYCLE_MAX {
            let count = self.intake.gather();
            if count == 0 {
                break;
            }
            self.intake.trace_batch(&self.tracer);
            self.append_batch(count, time)?;
            self.tracer.sequenced(self.log.chain().index);
            appended += count;
            if self.intake.is_drained() {
                break;
            }
        }
        Ok(appended)
    }

    /// Appends a frame that only advances log time, if [one is due](is_tick_due).
    #[inline]
    fn append_tick_if_due(&mut self, time: Nanos) -> Result<(), AgentError> {
        if is_tick_due(self.log.chain().time, time, self.alarm.time()) {
            self.intake.gather_tick(time);
            self.append_batch(1, time)?;
            self.counters.ticks += 1;
        }
        Ok(())
    }

    /// Appends the intake's batch of `count` commands as the next frame.
    fn append_batch(&mut self, count: usize, time: Nanos) -> Result<(), AgentError> {
        debug_assert!((1..=FRAME_COMMANDS_MAX).contains(&count), "a batch fits one frame");
        debug_assert!(!self.is_syncing(), "the end of a sync commits the whole log");
        let chain = self.log.chain();
        // Log time rises with every frame, also within one duty cycle.
        let time = time.max(chain.time.after(Nanos(1)));
        let cause = Cause { index: chain.index + 1, term: self.term, time };
        let count = u16::try_from(count).expect("at most FRAME_COMMANDS_MAX");
        let header = self.log.seal(FrameKind::Normal, cause, count, self.intake.batch())?;
        self.progress.sequenced.set(cause.index);
        self.counters.commands += u64::from(count);
        self.counters.frames += 1;
        self.counters.bytes += header.frame_bytes();
        Ok(())
    }

    /// Commits the frames of this duty cycle, which lets the engine read them, or begins the sync
    /// that must come first. On disk, one sync costs as much for four frames as for one.
    #[inline]
    fn commit(&mut self) -> Result<(), AgentError> {
        let uncommitted = self.log.committed()..self.log.chain().end;
        debug_assert!(uncommitted.start <= uncommitted.end, "only appended frames are committed");
        if uncommitted.is_empty() {
            return Ok(());
        }
        if self.durability == Durability::Disk {
            if let Some(syncer) = &mut self.syncer {
                // A later duty cycle commits them, in `commit_once_synced`.
                syncer.begin(uncommitted);
                return Ok(());
            }
            self.log.sync()?;
        }
        self.log.commit(uncommitted.end);
        Ok(())
    }

    #[inline]
    fn publish_if_due(&mut self, now: Nanos) {
        if self.published.is_due(now) {
            self.refresh_gauges();
            self.counters.publish(&mut self.published);
        }
    }

    fn refresh_gauges(&mut self) {
        self.counters.segments_late = self.log.segments_late();
        self.counters.log_time_ns = self.log.chain().time.0;
        self.counters.commit_position = self.log.committed().0;
    }
}

/// Whether a log without new commands gets a tick at the log time `time`. It does when the engine's
/// next timer is due, and once a second: views need that to close their candles, and readers to see
/// that there is a leader.
#[doc(hidden)]
#[inline]
#[must_use]
pub fn is_tick_due(last_frame: Nanos, time: Nanos, next_timer: Nanos) -> bool {
    time.since(last_frame) >= TICK_INTERVAL
        && (next_timer <= time || time.second() != last_frame.second())
}

impl Agent for Sequencer {
    fn name(&self) -> &'static str {
        "sequencer"
    }

    fn do_work(&mut self, now: Nanos) -> WorkResult {
        let time = self.advance_time(now);
        // During a sync, commands wait in their rings, so that `UNSYNCED_BYTES_MAX` holds.
        if self.is_syncing() {
            return self.commit_once_synced(now);
        }
        self.switch_durability();
        // A change to the disk has just begun a sync.
        if self.is_syncing() {
            return Ok(1);
        }
        let appended = self.append_commands(time)?;
        if appended == 0 {
            self.append_tick_if_due(time)?;
        }
        self.commit()?;
        self.publish_if_due(now);
        Ok(appended)
    }

    /// The last cycles sync on this thread, so that later stages on it see every frame.
    fn before_last_cycles(&mut self) -> Result<(), AgentError> {
        self.intake.close();
        if let Some(mut syncer) = self.syncer.take()
            && syncer.is_busy()
        {
            syncer.wait()?;
            self.log.commit(self.log.chain().end);
        }
        Ok(())
    }

    fn on_close(&mut self) -> Result<(), AgentError> {
        // There are no last cycles after another stage's error.
        self.before_last_cycles()?;
        self.refresh_gauges();
        self.published.publish_now(&self.counters);
        Ok(self.log.sync()?)
    }
}

#[cfg(test)]
mod tests;
