//! The sequencer: gives each command its place and time in the command log.
//!
//! It merges the commands in its rings by receive time and cuts them into batches. A batch holds
//! the commands that are waiting, at most [`FRAME_COMMANDS_MAX`]; no timer delays it. Each batch
//! becomes a frame with a log time, and the frames of a duty cycle are committed at its end, or
//! with [`Durability::Disk`] once they are journaled. It goes on appending while the disk writes.
//! The sequencer keeps no state of the market.
//!
//! In a cluster, the node's replica takes the sequencer's place. It uses the same [`Intake`], and
//! leaves appending and committing to consensus.

mod durability_switch;
mod intake;

use std::sync::Arc;

pub use durability_switch::DurabilitySwitch;
pub use intake::Intake;
use rialto_event_store::{Durability, Journal, Writer};
use rialto_protocol::types::command::TermStart;
use rialto_protocol::types::{Cause, FRAME_COMMANDS_MAX, FrameKind, Line, Nanos, Record};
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

/// All that a [`Sequencer`] needs.
#[derive(Debug)]
pub struct SequencerParts {
    /// The command log. The term continues at its end.
    pub log: Writer,
    /// The log's journal. Commits wait for it while it is on; without one they count in memory.
    pub journal: Option<Journal>,
    /// Turns the journal on and off between two trading days. `None` = it never changes.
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
    /// Declared before `log`, because its thread reads the log.
    journal: Option<Journal>,
    log: Writer,
    /// Whether the last duty cycles have begun, each of which waits for the disk.
    is_stopping: bool,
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
        /// Index of the last frame that is committed and applied.
        applied_index,
    }
}

impl Sequencer {
    /// Creates the sequencer for one term.
    ///
    /// # Panics
    /// If there is a durability switch without a journal, or a gateway without a ring.
    #[must_use]
    pub fn open(parts: SequencerParts) -> Self {
        assert!(
            parts.durability_switch.is_none() || parts.journal.is_some(),
            "a durability switch needs a journal"
        );
        let term = parts.start.term;
        let mut intake = Intake::open(parts.inputs, Arc::clone(&parts.progress));
        intake.put_first([parts.start.lines(), &parts.proposals].concat());
        Self {
            journal: parts.journal,
            log: parts.log,
            is_stopping: false,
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

    /// Turns the journal on or off, as the [`DurabilitySwitch`] says.
    #[inline]
    fn switch_durability(&mut self) -> Result<(), AgentError> {
        let Some(switch) = &self.durability_switch else { return Ok(()) };
        let journal = self.journal.as_mut().expect("a durability switch needs a journal");
        let is_on = journal.durability() == Durability::Disk;
        let is_synced = is_on && journal.journaled()? >= self.log.committed();
        journal.set_durability(switch.poll_as_writer(is_synced));
        Ok(())
    }

    /// Whether the log may grow. Otherwise the disk is far behind, and commands wait in their
    /// rings.
    #[inline]
    fn has_room(&self) -> bool {
        (self.log.has_room() || self.is_stopping)
            && self.journal.as_ref().is_none_or(|journal| journal.has_room(self.log.chain().end))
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
        assert!((1..=FRAME_COMMANDS_MAX).contains(&count), "a batch fits one frame");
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

    /// Commits the frames that are as durable as they must be, which lets the engine read them.
    /// Returns whether there were any.
    #[inline]
    fn commit(&mut self) -> Result<bool, AgentError> {
        let committed = self.log.committed();
        let mut end = self.log.chain().end;
        if committed == end {
            return Ok(false);
        }
        if let Some(journal) = &mut self.journal
            && journal.durability() == Durability::Disk
        {
            if self.is_stopping {
                journal.drain()?;
            }
            end = journal.poll(end)?;
        }
        // A journal that was just turned on lags behind the frames that were committed in memory.
        if end <= committed {
            return Ok(false);
        }
        self.log.commit(end);
        Ok(true)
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
        self.counters.applied_index = self.progress.applied.get();
    }
}

/// Whether a log without new commands gets a tick at the log time `time`. It does when the engine's
/// next timer is due, and once a second: views need that to close their candles, and readers to see
/// that there is a leader.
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
        self.switch_durability()?;
        let was_behind = self.log.committed() < self.log.chain().end;
        let mut appended = 0;
        if self.has_room() {
            appended = self.append_commands(time)?;
            if appended == 0 {
                self.append_tick_if_due(time)?;
            }
        }
        let has_committed = self.commit()?;
        self.publish_if_due(now);
        if appended == 0 && has_committed && was_behind {
            // The commit of earlier frames is work too, because it wakes the engine.
            return Ok(1);
        }
        Ok(appended)
    }

    /// The last cycles wait for the disk, so that later stages on this thread see every frame.
    fn before_last_cycles(&mut self) -> Result<(), AgentError> {
        self.intake.close();
        self.is_stopping = true;
        self.commit().map(drop)
    }

    fn on_close(&mut self) -> Result<(), AgentError> {
        // There are no last cycles after another stage's error.
        self.before_last_cycles()?;
        self.refresh_gauges();
        self.published.publish_now(&self.counters);
        if let Some(journal) = &mut self.journal {
            journal.close()?;
        }
        Ok(self.log.sync()?)
    }
}

#[cfg(test)]
mod tests;
