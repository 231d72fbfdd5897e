//! Merges the commands that wait to be sequenced by receive time, and cuts them into batches. It
//! changes nothing in a command but its receive time, which it converts to log time.
//!
//! During and after a [stall](stalls) a batch begins with a tick that extends the grace periods. It
//! must be the first command, because the engine fires the timers of a frame's time before that.

mod stalls;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use rialto_protocol::types::command::{CommandHeader, MassCancel, Tick};
use rialto_protocol::types::{
    FRAME_COMMANDS_MAX, Line, Nanos, RECORD_LINES_MAX, Record, split_record,
};
use rialto_runtime::agent::{Hold, Progress, Step, Tracer};
use rialto_runtime::ring::Consumer;

use self::stalls::Stalls;

/// The engine applies a frame without a pause, and a mass cancel can take milliseconds.
const MASS_CANCELS_PER_FRAME_MAX: usize = 8;

/// Commands to be sequenced: records that come first, then those in the rings.
#[derive(Debug)]
pub struct Intake {
    /// The node's own records that precede those in the rings, such as the start of a term.
    pub(crate) first: Vec<Line>,
    /// Lines of `first` that are in a batch already.
    first_taken: usize,
    /// Whether records of [`Intake::put_first`] wait. No tick may come before or between them.
    is_opening: bool,
    stalls: Stalls,
    pub(crate) inputs: Vec<Consumer>,
    batch: Vec<Line>,
    /// Whether `batch` has ended for lack of commands, not at a limit.
    is_drained: bool,
    /// Log time minus the steady time in which stages record receive times.
    log_time_offset: i64,
    /// The steady time of this duty cycle.
    now: Nanos,
    progress: Arc<Progress>,
    /// For each of the brokers' gateways: bounds the wait for it, in case it hangs.
    holds: Vec<Hold>,
    /// For each of the brokers' gateways: its commands from before this time may be sequenced,
    /// because no other gateway has an older request unread. Computed at need, for one batch.
    limits: Vec<Nanos>,
    /// The command of the batch that was last taken from a ring.
    last_taken: Option<Head>,
    /// Whether the next duty cycle sets `cutoff`.
    is_closing: bool,
    /// Commands with a later receive time stay in their rings.
    cutoff: Nanos,
}

/// The first command in a ring. The order of the fields is the order of sequencing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Head {
    received: Nanos,
    ring: usize,
}

impl Intake {
    /// Merges `inputs`. With equal receive times, the earlier ring in the list goes first. The
    /// first rings are those of the gateways in `progress`, whose commands wait for each other's
    /// older arrivals.
    ///
    /// # Panics
    /// If there are fewer rings than gateways.
    #[must_use]
    pub fn open(inputs: Vec<Consumer>, progress: Arc<Progress>) -> Self {
        let gateways = progress.gateways.len();
        assert!(gateways <= inputs.len(), "each gateway has a ring");
        Self {
            first: Vec::new(),
            first_taken: 0,
            is_opening: false,
            stalls: Stalls::default(),
            inputs,
            batch: Vec::with_capacity(FRAME_COMMANDS_MAX * RECORD_LINES_MAX),
            is_drained: true,
            log_time_offset: 0,
            now: Nanos::ZERO,
            progress,
            holds: vec![Hold::default(); gateways],
            limits: vec![Nanos::ZERO; gateways],
            last_taken: None,
            is_closing: false,
            cutoff: Nanos::MAX,
        }
    }

    /// Takes only the commands that are received by the next duty cycle. A thread stops when it has
    /// no work, and a gateway on the same thread goes on reading as long as brokers send.
    pub const fn close(&mut self) {
        self.is_closing = true;
    }

    /// Sets the records that are taken before those in the rings. They begin a term, which restarts
    /// the grace periods, so earlier stalls are forgotten.
    pub fn put_first(&mut self, records: Vec<Line>) {
        self.is_opening = !records.is_empty();
        self.stalls = Stalls::default();
        self.first = records;
        self.first_taken = 0;
    }

    /// Adds a record after those of [`Intake::put_first`], and before those in the rings.
    pub fn put_next(&mut self, record: &[Line]) {
        self.first.drain(..self.first_taken);
        self.first_taken = 0;
        self.first.extend_from_slice(record);
    }

    /// Whether records wait that precede those in the rings.
    #[inline]
    #[must_use]
    pub const fn has_first(&self) -> bool {
        self.first_taken < self.first.len()
    }

    /// Fills the batch with waiting commands, at most [`FRAME_COMMANDS_MAX`], and returns their
    /// number.
    #[inline]
    pub fn gather(&mut self) -> usize {
        self.batch.clear();
        self.is_drained = self.is_empty();
        if self.is_drained { 0 } else { self.fill_batch() }
    }

    /// Whether no record waits at all. This costs much less than a search for the oldest.
    #[inline]
    fn is_empty(&self) -> bool {
        !self.has_first() && self.inputs.iter().all(Consumer::is_empty)
    }

    fn fill_batch(&mut self) -> usize {
        // No command is before a limit of zero, so `next_ring` computes each limit anew.
        self.limits.fill(Nanos::ZERO);
        self.last_taken = None;
        // The tick alone would be a frame in every duty cycle in which no command may be sequenced.
        let states_stall = self.stalls.has_unlogged()
            && !self.is_opening
            && (self.has_first() || self.next_ring().is_some());
        if states_stall {
            self.add_tick(self.log_time(self.now));
        }
        let mut count = usize::from(states_stall);
        let mut mass_cancels = 0;
        while count < FRAME_COMMANDS_MAX && mass_cancels < MASS_CANCELS_PER_FRAME_MAX {
            let start = self.batch.len();
            self.is_drained = self.is_empty() || !self.take_next();
            if self.is_drained {
                break;
            }
            let [kind, ..] = self.batch[start].0;
            mass_cancels += usize::from(kind == MassCancel::KIND);
            count += 1;
        }
        self.is_opening &= self.has_first();
        count
    }

    /// Whether the last [`Intake::gather`] has taken all commands that could be sequenced, so that
    /// another one in this duty cycle is not worth its time.
    #[inline]
    #[must_use]
    pub const fn is_drained(&self) -> bool {
        self.is_drained
    }

    /// Begins a duty cycle, in which the steady time `now` equals the log time `time`.
    #[inline]
    pub fn set_time(&mut self, now: Nanos, time: Nanos) {
        self.stalls.advance(now, &self.progress);
        if self.is_closing {
            self.is_closing = false;
            self.cutoff = now;
        }
        self.now = now;
        self.log_time_offset = time.0.wrapping_sub(now.0).cast_signed();
    }

    /// Converts a receive time from steady time to log time.
    const fn log_time(&self, received: Nanos) -> Nanos {
        Nanos(received.0.saturating_add_signed(self.log_time_offset))
    }

    /// Fills the batch with a [`Tick`], which advances log time to `time`.
    pub fn gather_tick(&mut self, time: Nanos) {
        self.batch.clear();
        self.add_tick(time);
    }

    /// Adds a tick that states the stalled time since the previous one, if there was any.
    fn add_tick(&mut self, time: Nanos) {
        let header = CommandHeader::internal::<Tick>(time);
        let tick = Tick { header, reserved: [0; 40] };
        let tick = tick.with_grace_extension(self.stalls.take_unlogged());
        self.batch.extend_from_slice(tick.lines());
    }

    /// The batch gathered last.
    #[must_use]
    pub fn batch(&self) -> &[Line] {
        &self.batch
    }

    /// Tells `tracer` if the order that it follows is in the batch.
    pub fn trace_batch(&self, tracer: &Tracer) {
        let Some((port, received)) = tracer.command() else { return };
        let receive_time = self.log_time(received);
        let mut rest = self.batch();
        while let Ok((record, remainder)) = split_record(rest) {
            let header = CommandHeader::view(record);
            if header.is_some_and(|h| h.port == port && h.receive_time == receive_time) {
                return tracer.reach(Step::Taken);
            }
            rest = remainder;
        }
    }

    /// Whether any command waits, even one that must still wait for another gateway.
    pub fn has_waiting(&mut self) -> bool {
        self.has_first() || self.oldest(0).is_some()
    }

    /// Drops all waiting records.
    pub fn discard(&mut self) {
        self.put_first(Vec::new());
        for input in &mut self.inputs {
            while input.peek().is_some() {
                input.pop();
            }
        }
    }

    /// Moves the next command to the batch. Returns `false` if none may be sequenced now.
    fn take_next(&mut self) -> bool {
        if let Ok((record, _)) = split_record(&self.first[self.first_taken..]) {
            self.batch.extend_from_slice(record);
            self.first_taken += record.len();
            return true;
        }
        let Some(ring) = self.ring_of_same_arrival().or_else(|| self.next_ring()) else {
            return false;
        };
        let start = self.batch.len();
        let input = &mut self.inputs[ring];
        self.batch.extend_from_slice(input.peek().expect("`next_ring` has seen a command"));
        input.pop();

        // The log has receive times in log time. Zero means that a command has none.
        let received = receive_time(&self.batch[start..]);
        self.last_taken = Some(Head { received, ring });
        let time = self.log_time(received);
        if received != Nanos::ZERO
            && let Some(header) = CommandHeader::view_mut(&mut self.batch[start..])
        {
            header.receive_time = time;
        }
        true
    }

    /// The ring of the last command, if its next one has the same receive time, as those of one
    /// packet have. That one is then as old, and within the same limit, so no search is needed.
    #[inline]
    fn ring_of_same_arrival(&mut self) -> Option<usize> {
        let Head { received, ring } = self.last_taken?;
        (receive_time(self.inputs[ring].peek()?) == received).then_some(ring)
    }

    /// The ring whose command is next: the oldest, unless another gateway has an older request
    /// unread. Operators and the node itself wait for no gateway.
    #[inline]
    fn next_ring(&mut self) -> Option<usize> {
        loop {
            let Head { received, ring } = self.oldest(0)?;
            // Only the rings of the brokers' gateways have a limit.
            if self.limits.get(ring).is_none_or(|limit| received < *limit) {
                return Some(ring);
            }
            self.limits[ring] = self.limit(ring, received);
            if received >= self.limits[ring] {
                // The brokers' commands wait. The rings after those of their gateways do not.
                return self.oldest(self.limits.len()).map(|head| head.ring);
            }
            // A gateway fills its ring before it raises its mark, so an older command may have
            // come meanwhile: the rings are compared again.
        }
    }

    /// The oldest command in the rings from `first_ring` on.
    #[inline]
    fn oldest(&mut self, first_ring: usize) -> Option<Head> {
        let rings = self.inputs.iter_mut().enumerate().skip(first_ring);
        let heads = rings
            .filter_map(|(ring, input)| Some(Head { received: receive_time(input.peek()?), ring }));
        heads.min().filter(|head| head.received <= self.cutoff)
    }

    /// The time before which the commands of `ring` precede all requests that the other gateways
    /// have unread. `received` is the receive time of the ring's first command.
    fn limit(&mut self, ring: usize, received: Nanos) -> Nanos {
        // A gateway that has nothing unread now may get a request at any later time.
        let mut limit = self.now.max(received).after(Nanos(1));
        let gateways = self.progress.gateways.iter().zip(&mut self.holds);
        for (other, (marks, hold)) in gateways.enumerate() {
            if other == ring {
                continue;
            }
            let unread = marks.unread.get();
            if unread == 0 {
                // That gateway has no unread request.
                continue;
            }
            // With equal receive times, the earlier ring goes first.
            let before_other = Nanos(unread + u64::from(ring < other));
            // A gateway that would hold this command up is waited for only while it keeps polling.
            if received < before_other || hold.lasts(marks.heartbeat.get(), self.now) {
                limit = limit.min(before_other);
            }
        }
        limit
    }
}

fn receive_time(record: &[Line]) -> Nanos {
    CommandHeader::view(record).map_or(Nanos::ZERO, |header| header.receive_time)
}
