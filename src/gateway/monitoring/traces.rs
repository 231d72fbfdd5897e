//! Measures the latency of sampled orders: starts and ends the trace of an order, and hands on its
//! times.

use std::time::{Duration, Instant};

use rialto_net::Transport;
use rialto_protocol::types::command::{CommandHeader, NewOrder, Replace};
use rialto_protocol::types::{Line, Nanos, PortId, Record as _};
use rialto_runtime::agent::{STAGES, Step, Tracer};
use rialto_runtime::ring::Producer;

use crate::input::inbound::Origin;

/// The points of a duty cycle at which a trace advances, in their order. In a gateway without
/// [`Traces`] they do nothing.
#[derive(Debug)]
pub(crate) struct Tracing(Option<Traces>);

impl Tracing {
    pub(crate) const fn new(traces: Option<Traces>) -> Self {
        Self(traces)
    }

    #[inline]
    pub(crate) fn poll_begins(&mut self, now: Nanos) {
        if let Some(traces) = &mut self.0 {
            traces.poll_begins(now);
        }
    }

    #[inline]
    pub(crate) fn poll_ended(&mut self, received: usize) {
        if received > 0
            && let Some(traces) = &mut self.0
        {
            traces.received();
        }
    }

    #[inline]
    pub(crate) fn command_admitted(
        &mut self,
        command: &[Line],
        origin: Origin,
        transport: &impl Transport,
        now: Nanos,
    ) {
        if let Some(traces) = &mut self.0
            && traces.poll_start.is_some()
            && is_order(command)
        {
            traces.parsed(origin.port, transport.first_stamp(), origin.arrived, now);
        }
    }

    #[inline]
    pub(crate) fn frame_emitted(&self, index: u64) {
        if let Some(traces) = &self.0 {
            traces.emitted(index);
        }
    }

    #[inline]
    pub(crate) fn answers_sent(&mut self, transport: &mut impl Transport, now: Nanos) {
        if let Some(traces) = &mut self.0 {
            traces.flushed(now, |stamp| transport.arrival(stamp));
        }
    }
}

/// Other commands, such as the account query after a login, would count as orders in the figures.
fn is_order(command: &[Line]) -> bool {
    CommandHeader::view(command).is_some_and(|it| matches!(it.kind, NewOrder::KIND | Replace::KIND))
}

/// Traces of orders that pass this gateway.
#[derive(Debug)]
pub struct Traces {
    tracer: Tracer,
    out: Producer,
    /// Start of the current network poll by [`Tracer::clock`], if the next order may be traced.
    poll_start: Option<Nanos>,
    /// Duration of that poll.
    poll_time: Nanos,
    /// The poll that brought the traced order, if the device timestamps frames.
    stamped: Option<StampedPoll>,
    /// When another order may be traced.
    next_at: Nanos,
    /// When the current trace is given up.
    lost_at: Nanos,
}

/// A poll whose first frame has a timestamp of the device.
#[derive(Clone, Copy, Debug)]
struct StampedPoll {
    start: Instant,
    stamp: u64,
}

impl StampedPoll {
    /// Converts `start` from [`Tracer::clock`] to the kind of time that devices tell.
    fn new(start: Nanos, stamp: u64) -> Option<Self> {
        let age = Duration::from_nanos(Tracer::clock().since(start).0);
        Some(Self { start: Instant::now().checked_sub(age)?, stamp })
    }
}

/// Time between two traces. A trace reads the clock nine times, which delays its order by about
/// 0.25 us. Under load this interval lets that happen to about one order in a hundred.
const INTERVAL: Nanos = Nanos::from_millis(1);
/// The trace of an applied command is given up after this time, because some have no answer.
const LOST_AFTER: Nanos = Nanos::from_millis(100);
/// The trace of any other command is given up this much later: a node that has lost its term
/// drops commands.
const DROPPED_AFTER: Nanos = Nanos::from_secs(4);
/// Layout of a line: the stages' times follow the first four bytes, each in four bytes; then the
/// time from the wire to the poll, and the duration of the poll.
const TIMES_AT: usize = 4;
const WAIT_AT: usize = TIMES_AT + 4 * STAGES.len();
const POLL_AT: usize = WAIT_AT + 4;
/// Stands for an unknown time from the wire to the poll.
const NOT_STAMPED: u32 = u32::MAX;

/// Latencies of one order, in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Times {
    /// Time in each stage, by this host's monotonic clock.
    pub stages: [u64; STAGES.len()],
    /// The transport's part of the first stage: the poll that brought the order.
    pub poll: u64,
    /// Time from the wire to the start of the poll that brought the order, if the device timestamps
    /// frames. It is measured for the poll's first frame, which mostly is the order's own.
    pub wire_to_rx: Option<u64>,
}

impl Traces {
    /// Sends the times that `tracer` measured to `out`.
    #[must_use]
    pub fn new(tracer: Tracer, out: Producer) -> Self {
        Self {
            tracer,
            out,
            poll_start: None,
            poll_time: Nanos::ZERO,
            stamped: None,
            next_at: Nanos::ZERO,
            lost_at: Nanos::ZERO,
        }
    }

    /// Reads the times from a line that was sent to `out`.
    #[must_use]
    pub fn read(line: &Line) -> Times {
        let number = |at: usize| {
            u32::from_le_bytes([line.0[at], line.0[at + 1], line.0[at + 2], line.0[at + 3]])
        };
        let wait = Some(number(WAIT_AT)).filter(|&wait| wait != NOT_STAMPED);
        Times {
            stages: std::array::from_fn(|stage| number(TIMES_AT + 4 * stage).into()),
            poll: number(POLL_AT).into(),
            wire_to_rx: wait.map(u64::from),
        }
    }

    /// Notes that a poll of the network starts.
    #[inline]
    fn poll_begins(&mut self, now: Nanos) {
        let may_begin = now >= self.next_at && self.tracer.is_idle();
        self.poll_start = may_begin.then(Tracer::clock);
    }

    /// Notes that the poll has ended and brought something.
    #[inline]
    fn received(&mut self) {
        if let Some(poll_start) = self.poll_start {
            self.poll_time = Tracer::clock().since(poll_start);
        }
    }

    /// Starts a trace, if one is due, for a command that is about to enter the ring. The trace
    /// includes its wait since it `arrived`. `first_stamp` is the device's timestamp of the last
    /// poll's first frame.
    #[inline]
    fn parsed(&mut self, port: PortId, first_stamp: Option<u64>, arrived: Nanos, now: Nanos) {
        let Some(start) = self.poll_start.take() else { return };
        let waited = now.since(arrived);
        self.tracer.begin_at(start.since(waited), port, arrived);
        // If the order has waited, an earlier poll brought it, and the stamp is of a later frame.
        self.stamped = match first_stamp {
            Some(stamp) if waited == Nanos::ZERO => StampedPoll::new(start, stamp),
            _ => None,
        };
        self.next_at = now.after(INTERVAL);
        self.lost_at = now.after(LOST_AFTER);
    }

    /// Notes that the messages for this event frame were handed to the connections.
    #[inline]
    fn emitted(&self, index: u64) {
        if self.tracer.is_in(Step::Applied, index) {
            self.tracer.reach(Step::Emitted);
        }
    }

    /// Notes that all messages were handed to the device, and sends the times if the trace is
    /// complete. `arrival` converts a device timestamp to the time at which the frame arrived.
    #[inline]
    fn flushed(&mut self, now: Nanos, arrival: impl FnOnce(u64) -> Option<Instant>) {
        if !self.tracer.is_idle() {
            self.end_trace(now, arrival);
        }
    }

    /// Ends the current trace if its order was sent, and gives it up if it takes too long.
    #[cold]
    fn end_trace(&mut self, now: Nanos, arrival: impl FnOnce(u64) -> Option<Instant>) {
        self.tracer.reach(Step::Sent);
        if let Some(times) = self.tracer.finish() {
            let mut line = Line::ZERO;
            // As in every message of a ring, the second byte is the size in lines.
            line.0[1] = 1;
            let mut put = |at: usize, number: u32| {
                line.0[at..at + 4].copy_from_slice(&number.to_le_bytes());
            };
            for (stage, time) in times.into_iter().enumerate() {
                put(TIMES_AT + 4 * stage, u32::try_from(time).unwrap_or(u32::MAX));
            }
            put(POLL_AT, u32::try_from(self.poll_time.0).unwrap_or(u32::MAX));
            put(WAIT_AT, self.wait(arrival).unwrap_or(NOT_STAMPED));
            // If the ring is full, this sample is lost.
            let _nobody_takes_them = self.out.push(&[line]);
        } else if now >= self.lost_at
            && (self.tracer.is_applied() || now.since(self.lost_at) >= DROPPED_AFTER)
        {
            self.tracer.give_up();
        }
    }

    /// Time from the wire to the poll, for the traced order. The device's clock is read only now,
    /// when the order no longer waits for it.
    fn wait(&mut self, arrival: impl FnOnce(u64) -> Option<Instant>) -> Option<u32> {
        let StampedPoll { start, stamp } = self.stamped.take()?;
        let wait = start.checked_duration_since(arrival(stamp)?)?;
        u32::try_from(wait.as_nanos()).ok()
    }
}

#[cfg(test)]
mod tests {
    use rialto_runtime::ring::{Consumer, ring};

    use super::*;

    const PORT: PortId = PortId(3);

    fn traces() -> (Traces, Tracer, Consumer) {
        let (out, times) = ring(16, 1);
        let tracer = Tracer::new();
        (Traces::new(tracer.clone(), out), tracer, times)
    }

    /// Lets the traced order pass all stages between the gateway's input and output.
    fn pass(tracer: &Tracer) {
        tracer.reach(Step::Taken);
        tracer.sequenced(1);
        tracer.reach(Step::Committed);
        tracer.reach(Step::Applied);
    }

    fn next(times: &mut Consumer) -> Option<Times> {
        let read = times.peek().map(|message| Traces::read(&message[0]));
        times.pop();
        read
    }

    #[test]
    fn a_device_timestamp_gives_the_time_from_the_wire_to_the_poll() {
        let (mut gateway, tracer, mut times) = traces();
        let (now, wait) = (Nanos::from_millis(1), Duration::from_millis(500));
        let before = Instant::now();
        gateway.poll_begins(now);
        gateway.received();
        gateway.parsed(PORT, Some(77), now, now);
        let between = before.elapsed();
        pass(&tracer);
        gateway.emitted(1);
        gateway.flushed(now, |stamp| {
            assert_eq!(stamp, 77);
            before.checked_sub(wait)
        });
        let Times { stages, poll, wire_to_rx } = next(&mut times).unwrap();
        let told = Duration::from_nanos(wire_to_rx.unwrap());
        assert!((wait..=wait + between).contains(&told), "{told:?}");
        assert!(poll <= stages[0], "the poll is a part of the first stage");
    }

    #[test]
    fn without_a_usable_device_timestamp_only_the_stages_are_timed() {
        let (mut gateway, tracer, mut times) = traces();
        for (millis, stamp) in [(1, None), (2, Some(77))] {
            let now = Nanos::from_millis(millis);
            gateway.poll_begins(now);
            gateway.parsed(PORT, stamp, now, now);
            pass(&tracer);
            gateway.emitted(1);
            gateway.flushed(now, |_| None);
            assert_eq!(next(&mut times).unwrap().wire_to_rx, None);
        }
    }

    #[test]
    fn the_wait_in_the_queue_of_arrivals_belongs_to_the_first_stage() {
        let (mut gateway, tracer, mut times) = traces();
        let (arrived, waited) = (Nanos::SECOND, Nanos::from_millis(20));
        let now = arrived.after(waited);
        gateway.poll_begins(now);
        gateway.parsed(PORT, Some(77), arrived, now);
        assert_eq!(tracer.command(), Some((PORT, arrived)));
        pass(&tracer);
        gateway.emitted(1);
        gateway.flushed(now, |_| unreachable!("the stamp is of a later frame"));
        assert!(next(&mut times).unwrap().stages[0] >= waited.0);
    }

    #[test]
    fn the_timestamp_of_an_abandoned_trace_is_not_used_for_the_next() {
        let (mut gateway, tracer, mut times) = traces();
        gateway.poll_begins(Nanos::ZERO);
        gateway.parsed(PORT, Some(77), Nanos::ZERO, Nanos::ZERO);
        gateway.flushed(Nanos::SECOND, |_| None);
        assert!(!tracer.is_idle(), "a slow order is measured");
        let later = Nanos::from_secs(5);
        gateway.flushed(later, |_| unreachable!("nothing was sent"));
        gateway.poll_begins(later);
        gateway.parsed(PORT, None, later, later);
        pass(&tracer);
        gateway.emitted(1);
        gateway.flushed(later, |_| unreachable!("nothing was stamped"));
        assert_eq!(next(&mut times).unwrap().wire_to_rx, None);
    }
}
