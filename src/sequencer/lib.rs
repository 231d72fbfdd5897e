//! The sequencer: gives each command its place and time in the command log.
//!
//! It merges the commands in its rings by receive time and cuts them into batches. A batch holds
//! the commands that are waiting, at most
//! [`FRAME_COMMANDS_MAX`](rialto_protocol::types::FRAME_COMMANDS_MAX); no timer delays it. Each
//! batch becomes a frame with a log time. A node without a cluster commits the frames of a duty
//! cycle at its end. The sequencer's only state is the end of the log, and the difference between
//! log time and the other clocks.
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
use rialto_protocol::types::{Cause, FRAME_BYTES_MAX, FrameKind, Line, Nanos, Record};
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
    durability: Durability,
    /// Waits for the disk in place of this thread, which other stages may share.
    syncer: Option<Syncer>,
    durability_switch: Option<DurabilitySwitch>,
    term: u32,
    intake: Intake,
    /// Log time; set in the first duty cycle.
    clock: Option<LogClock>,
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
    #[doc(hidden)]
    #[must_use]
    pub fn open(parts: SequencerParts) -> Self {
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
            clock: None,
            system_clock: parts.system_clock,
            alarm: parts.alarm,
            tracer: parts.tracer,
            progress: parts.progress,
            counters: SequencerCounters { term: term.into(), ..SequencerCounters::default() },
            published: parts.published,
        }
    }

    /// Takes the writer's steps of [`DurabilitySwitch`], while no sync is under way. Returns whether it has
    /// begun one.
    fn switch_durability(&mut self) -> bool {
        let Self {
            durability_switch: Some(durability_switch),
            syncer: Some(syncer),
            durability,
            log,
            ..
        } = self
        else {
            return false;
        };
        let was_synced = *durability == Durability::Disk;
        let from = durability_switch.steer(was_synced);
        *durability = from.map_or(Durability::Memory, |_| Durability::Disk);
        if let Some(from) = from.filter(|_| !was_synced) {
            syncer.begin(from.max(log.reader().beginning().end)..log.chain().end);
        }
        syncer.is_busy()
    }

    /// Advances log time to its value at `now`.
    fn time(&mut self, now: Nanos) -> Nanos {
        let real = self.system_clock.at(now);
        let last = self.log.chain().time;
        let clock = self.clock.get_or_insert_with(|| LogClock::new(now, real, last));
        let time = clock.at(now, real);
        self.intake.set_time(now, time);
        time
    }

    fn publish(&mut self, now: Nanos) {
        if self.published.is_due(now) {
            self.counters.segments_late = self.log.segments_late();
            self.counters.log_time_ns = self.log.chain().time.0;
            self.counters.commit_position = self.log.committed().0;
            self.counters.publish(&mut self.published);
        }
    }

    fn append(&mut self, count: usize, time: Nanos) -> WorkResult {
        let chain = self.log.chain();
        let time = time.max(chain.time.after(Nanos(1)));
        let cause = Cause { index: chain.index + 1, term: self.term, time };
        let count = u16::try_from(count).expect("at most FRAME_COMMANDS_MAX");
        let batch = self.intake.batch();
        let header = self.log.seal(FrameKind::Normal, cause, count, batch)?;
        self.progress.sequenced.set(cause.index);
        self.counters.commands += u64::from(count);
        self.counters.frames += 1;
        self.counters.bytes += header.frame_bytes();
        Ok(usize::from(count))
    }

    /// Commits all frames of this duty cycle at once, because on disk one sync costs as much for
    /// four frames as for one.
    fn commit(&mut self) -> Result<(), AgentError> {
        if self.durability == Durability::Disk {
            if let Some(syncer) = &mut self.syncer {
                syncer.begin(self.log.committed()..self.log.chain().end);
                return Ok(());
            }
            self.log.sync()?;
        }
        self.log.commit(self.log.chain().end);
        Ok(())
    }
}

/// Whether to write a tick to a log without new commands, whose last frame has the time `last`.
/// That is when a timer is due at `alarm`, and once a second. Views need the latter to close their
/// candles, and readers to see that there is a leader.
#[doc(hidden)]
pub fn is_tick_due(last: Nanos, time: Nanos, alarm: Nanos) -> bool {
    time.since(last) >= TICK_INTERVAL && (alarm <= time || time.second() != last.second())
}

impl Agent for Sequencer {
    fn name(&self) -> &'static str {
        "sequencer"
    }

    fn do_work(&mut self, now: Nanos) -> WorkResult {
        let (mut work, time) = (0, self.time(now));
        // Commands wait in the rings meanwhile, so `UNSYNCED_BYTES_MAX` holds.
        if let Some(syncer) = self.syncer.as_mut().filter(|syncer| syncer.is_busy()) {
            let Some(synced) = syncer.poll() else { return Ok(0) };
            synced?;
            self.log.commit(self.log.chain().end);
            self.publish(now);
            return Ok(1);
        }
        if self.switch_durability() {
            return Ok(1);
        }
        for _ in 0..FRAMES_PER_CYCLE_MAX {
            let count = self.intake.gather();
            if count == 0 {
                break;
            }
            self.intake.tell(&self.tracer);
            work += self.append(count, time)?;
            self.tracer.sequenced(self.log.chain().index);
        }
        if work == 0 && is_tick_due(self.log.chain().time, time, self.alarm.time()) {
            self.intake.gather_tick(time);
            self.append(1, time)?;
            self.counters.ticks += 1;
        }
        if self.log.chain().end > self.log.committed() {
            self.commit()?;
        }
        self.publish(now);
        Ok(work)
    }

    /// The last cycles sync on this thread, so that later stages on it see every frame.
    fn before_last_cycles(&mut self) -> Result<(), AgentError> {
        self.intake.close();
        if let Some(mut syncer) = self.syncer.take().filter(Syncer::is_busy) {
            syncer.wait()?;
            self.log.commit(self.log.chain().end);
        }
        Ok(())
    }

    fn on_close(&mut self) -> Result<(), AgentError> {
        // There are no last cycles after another stage's error.
        self.before_last_cycles()?;
        self.publish(Nanos::MAX);
        Ok(self.log.sync()?)
    }
}

#[cfg(test)]
mod tests;
