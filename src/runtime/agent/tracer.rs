//! Measures how long an order takes through the stages of the node.
//!
//! It is always active, but traces at most one order at a time, and only occasionally. A stage pays
//! one atomic load for other orders. Timestamps are taken by software from the monotonic clock, so
//! they do not include the network and the device. The gateway that starts a trace also ends it or
//! gives it up.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::time::Instant;

use rialto_protocol::types::{Nanos, PortId};

use crate::sys::clock::since_boot;

/// Traces one order at a time. Shared by the stages.
#[derive(Clone, Debug, Default)]
pub struct Tracer(Option<Arc<Shared>>);

/// The last step that the traced order has reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum Step {
    /// The poll of the device or the sockets began that received the order.
    Received,
    /// The order became a command, which is about to enter the ring.
    Parsed,
    /// The sequencer took the command from the ring.
    Taken,
    /// The command was appended to the command log.
    Sequenced,
    /// The engine took the command's frame, which is therefore committed.
    Committed,
    /// The order's events are in the event log.
    Applied,
    /// The answer was passed to the connection.
    Emitted,
    /// The answer was passed to the device or the kernel.
    Sent,
}

/// Names of the intervals between consecutive steps.
pub const STAGES: [&str; 7] =
    ["rx_to_parse", "ring_wait", "sequence", "commit", "match", "emit", "tx"];

#[derive(Debug)]
struct Shared {
    /// The number of traces so far, and in the lowest byte the last step of the current one, or
    /// [`IDLE`].
    state: AtomicU64,
    port: AtomicU32,
    receive_time: AtomicU64,
    index: AtomicU64,
    /// When each step was reached, by [`Tracer::clock`].
    stamps: [AtomicU64; STAGES.len() + 1],
}

/// Marks that no order is traced.
const IDLE: u8 = u8::MAX;

impl Tracer {
    /// Creates an active tracer. The default tracer never traces.
    #[must_use]
    pub fn new() -> Self {
        Self(Some(Arc::new(Shared {
            state: AtomicU64::new(u64::from(IDLE)),
            port: AtomicU32::new(0),
            receive_time: AtomicU64::new(0),
            index: AtomicU64::new(0),
            stamps: Default::default(),
        })))
    }

    /// Reads the clock of the timestamps. It takes less than half the instructions of [`Instant`].
    #[must_use]
    #[inline]
    pub fn clock() -> Nanos {
        since_boot()
    }

    /// Whether a new trace can start.
    #[must_use]
    #[inline]
    pub fn is_idle(&self) -> bool {
        self.is_at(IDLE).is_some()
    }

    /// Starts to trace the first command of `port` with this receive time. `received` is when the
    /// poll began that brought it.
    pub fn begin(&self, received: Instant, port: PortId, receive_time: Nanos) {
        let age = Nanos(u64::try_from(received.elapsed().as_nanos()).unwrap_or(u64::MAX));
        self.begin_at(Self::clock().since(age), port, receive_time);
    }

    /// As [`Tracer::begin`], for a time of [`Tracer::clock`].
    pub fn begin_at(&self, received: Nanos, port: PortId, receive_time: Nanos) {
        let Some((shared, state)) = self.is_at(IDLE) else { return };
        shared.port.store(port.0, Ordering::Relaxed);
        shared.receive_time.store(receive_time.0, Ordering::Relaxed);
        shared.stamps[Step::Received as usize].store(received.0, Ordering::Relaxed);
        shared.stamp(Step::Parsed);
        let next = (state >> 8) + 1;
        shared.state.store(next << 8 | u64::from(Step::Parsed as u8), Ordering::Release);
    }

    /// Port and receive time of the command that the sequencer should look for.
    #[must_use]
    #[inline]
    pub fn command(&self) -> Option<(PortId, Nanos)> {
        let (shared, _) = self.is_at(Step::Parsed as u8)?;
        let port = PortId(shared.port.load(Ordering::Relaxed));
        Some((port, Nanos(shared.receive_time.load(Ordering::Relaxed))))
    }

    /// Notes that the command was appended in the frame with this index.
    #[inline]
    pub fn sequenced(&self, index: u64) {
        if let Some((shared, _)) = self.is_at(Step::Taken as u8) {
            shared.index.store(index, Ordering::Relaxed);
        }
        self.reach(Step::Sequenced);
    }

    /// Whether the traced order's last step is `step`, and its frame has this index. Event frames
    /// have the index of their command frame.
    #[must_use]
    #[inline]
    pub fn is_in(&self, step: Step, index: u64) -> bool {
        let at = self.is_at(step as u8);
        at.is_some_and(|(shared, _)| shared.index.load(Ordering::Relaxed) == index)
    }

    /// Whether the traced order's events, if it has any, are the next thing to pass.
    #[must_use]
    pub fn is_applied(&self) -> bool {
        self.is_at(Step::Applied as u8).is_some()
    }

    /// Notes that the order has reached `step`, if its last step was the one before.
    #[inline]
    pub fn reach(&self, step: Step) {
        let before = (step as u8).wrapping_sub(1);
        if let Some((shared, state)) = self.is_at(before) {
            shared.advance(state, step);
        }
    }

    /// Ends the trace of an order that was sent, and returns the nanoseconds of each of its
    /// [`STAGES`].
    #[must_use]
    #[inline]
    pub fn finish(&self) -> Option<[u64; STAGES.len()]> {
        let (shared, _) = self.is_at(Step::Sent as u8)?;
        let stamp = |at: usize| shared.stamps[at].load(Ordering::Relaxed);
        let spans = std::array::from_fn(|at| stamp(at + 1).saturating_sub(stamp(at)));
        self.give_up();
        Some(spans)
    }

    /// Gives up the current trace.
    pub fn give_up(&self) {
        if let Some(shared) = &self.0 {
            shared.state.fetch_or(u64::from(IDLE), Ordering::Release);
        }
    }

    #[inline]
    fn is_at(&self, step: u8) -> Option<(&Shared, u64)> {
        let shared = self.0.as_deref()?;
        let state = shared.state.load(Ordering::Acquire);
        (state.to_le_bytes()[0] == step).then_some((shared, state))
    }
}

impl Shared {
    fn stamp(&self, step: Step) {
        self.stamps[step as usize].store(Tracer::clock().0, Ordering::Relaxed);
    }

    /// Moves the trace whose state was `state` on to `step`. Most orders are not traced.
    #[cold]
    fn advance(&self, state: u64, step: Step) {
        self.stamp(step);
        let reached = state & !0xFF | u64::from(step as u8);
        // If this fails, the trace was given up meanwhile.
        let _given_up =
            self.state.compare_exchange(state, reached, Ordering::AcqRel, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PORT: PortId = PortId(3);
    const TIME: Nanos = Nanos(77);

    fn pass(tracer: &Tracer, index: u64) {
        tracer.begin(Instant::now(), PORT, TIME);
        assert_eq!(tracer.command(), Some((PORT, TIME)));
        tracer.reach(Step::Taken);
        tracer.sequenced(index);
        assert!(tracer.is_in(Step::Sequenced, index) && !tracer.is_in(Step::Sequenced, index + 1));
        tracer.reach(Step::Committed);
        tracer.reach(Step::Applied);
        assert!(tracer.is_in(Step::Applied, index));
        tracer.reach(Step::Emitted);
        tracer.reach(Step::Sent);
    }

    #[test]
    fn orders_are_traced_one_after_another() {
        let tracer = Tracer::new();
        for index in 1..10 {
            assert!(tracer.is_idle());
            let start = Instant::now();
            pass(&tracer, index);
            let spans = tracer.finish().unwrap();
            let sum: u64 = spans.iter().sum();
            assert!(u128::from(sum) <= start.elapsed().as_nanos(), "{spans:?}");
        }
    }

    #[test]
    fn steps_out_of_order_and_overlapping_traces_are_ignored() {
        let tracer = Tracer::new();
        tracer.begin(Instant::now(), PORT, TIME);
        tracer.begin(Instant::now(), PortId(4), TIME);
        tracer.reach(Step::Applied);
        tracer.sequenced(9);
        assert_eq!(tracer.command(), Some((PORT, TIME)));
        assert!(tracer.finish().is_none() && !tracer.is_idle());
    }

    #[test]
    fn an_abandoned_trace_does_not_affect_the_next() {
        let tracer = Tracer::new();
        tracer.begin(Instant::now(), PORT, TIME);
        tracer.reach(Step::Taken);
        tracer.give_up();
        assert!(tracer.is_idle());
        tracer.sequenced(9);
        assert!(tracer.is_idle() && tracer.command().is_none());
        pass(&tracer, 10);
        assert!(tracer.finish().is_some());
    }

    #[test]
    fn an_inactive_tracer_never_starts_a_trace() {
        let tracer = Tracer::default();
        tracer.begin(Instant::now(), PORT, TIME);
        assert!(!tracer.is_idle() && tracer.command().is_none() && tracer.finish().is_none());
    }
}
