//! Brokers that put an exchange under load. Each TCP segment has as many orders as a busy broker
//! would put into one. A broker buys and sells in turns, at one price, so all orders trade.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use rialto::client::{ClientError, Credentials};
use rialto::sys::cpu_time::thread_cpu_time;
use rialto::types::{Side, TimeInForce, UserRefNum};
use rialto::wire::ouch::Outbound;
use rialto::wire::soup::{self, Packet};
use serde::{Deserialize, Serialize};

use super::client::{Session, append_order, login_when_open};
use super::ways::Wire;
use crate::error::BenchError;
use crate::harness::distribution::Distribution;
use crate::harness::{nanos, nanos_since};

/// When orders are sent, in segments of `batch` orders.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Load {
    /// An open loop: `rate` orders a second on a fixed schedule, whether or not answers arrive. The
    /// time of an order begins when it is due, so it includes delays that build up if the exchange
    /// is too slow. The schedule ends early if an order has waited for `behind_max`.
    Open { rate: u64, orders: u64, batch: u32, behind_max: Option<Duration> },
    /// A closed loop: for this time, each session keeps `in_flight` orders unanswered.
    Closed { in_flight: u32, time: Duration, batch: u32 },
}

/// The results.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Traded {
    /// Number of orders entered, accepted, and answered in another way.
    pub(crate) entered: u64,
    pub(crate) accepted: u64,
    pub(crate) refused: u64,
    /// From the time when the first order was due to the last acceptance.
    pub(crate) elapsed_ns: u64,
    /// From the time when an order was due to its acceptance.
    pub(crate) times: Distribution,
    /// CPU time of the client. Its kernel uses the same core.
    pub(crate) cpu_ns: u64,
    /// The time in which the client sent or received something. In the remaining time, it only
    /// polled.
    pub(crate) busy_ns: u64,
    /// Whether the rest of the schedule was dropped, because the exchange was too far behind.
    pub(crate) gave_up: bool,
}

impl Traded {
    /// Orders accepted in a second.
    pub(crate) fn per_second(&self) -> u64 {
        let per_s = u128::from(self.accepted) * 1_000_000_000 / u128::from(self.elapsed_ns.max(1));
        u64::try_from(per_s).unwrap_or(u64::MAX)
    }
}

/// If no answer arrives for this long, none is expected any more.
const SILENCE_MAX: Duration = Duration::from_secs(5);
/// The maximum number of overdue segments that are sent before the client reads again.
const SEGMENTS_PER_TURN_MAX: u64 = 16;
const READ_BYTES: usize = 64 * 1024;

/// Sessions that are logged in.
pub(crate) struct Brokers<W> {
    all: Vec<PacedSession<W>>,
    /// The broker of the next segment of an open loop.
    turn: usize,
}

impl<W: Wire> Brokers<W> {
    /// Logs all brokers in, each over its own connection.
    pub(crate) fn log_in(
        logins: Vec<Credentials>,
        connect: &mut impl FnMut(Option<u16>) -> Result<W, BenchError>,
    ) -> Result<Self, BenchError> {
        let sides = logins.into_iter().zip([Side::Buy, Side::Sell].into_iter().cycle());
        let all = sides
            .map(|(login, side)| Ok(PacedSession::new(login_when_open(connect, login)?, side)));
        Ok(Self { all: all.collect::<Result<_, BenchError>>()?, turn: 0 })
    }

    /// Trades until all orders of `load` are answered, or the exchange stays silent.
    pub(crate) fn trade(&mut self, load: Load) -> Result<Traded, BenchError> {
        let mut bytes = vec![0; READ_BYTES];
        let mut outcome = Traded::default();
        let (cpu, start) = (thread_cpu_time(), Instant::now());
        let mut sent_at = 0;
        loop {
            let (now, entered) = (nanos_since(start), outcome.entered);
            let next_at = self.enter(load, now, &mut outcome);
            let mut has_done = outcome.entered > entered;
            if has_done {
                sent_at = now;
            }
            let answered = outcome.accepted + outcome.refused;
            for broker in self.all.iter_mut().filter(|broker| !broker.due.is_empty()) {
                broker.push()?;
                has_done |= broker.hear(&mut bytes, start, &mut outcome)?;
            }
            let then = nanos_since(start);
            if outcome.accepted + outcome.refused > answered {
                outcome.elapsed_ns = then;
            }
            if has_done {
                outcome.busy_ns += then - now;
            }
            let is_all = outcome.accepted + outcome.refused == outcome.entered;
            let silent_at = outcome.elapsed_ns.max(sent_at) + nanos(SILENCE_MAX);
            if next_at.is_none() && (is_all || then > silent_at) {
                outcome.cpu_ns = thread_cpu_time().since(cpu).0;
                return Ok(outcome);
            }
            if !has_done {
                let limit = next_at.unwrap_or(silent_at).saturating_sub(then);
                self.longest_waiting().wire.wait(Duration::from_nanos(limit))?;
            }
        }
    }

    /// Queues the orders that are due. Returns the time by which to call again; none after the last
    /// order.
    fn enter(&mut self, load: Load, now: u64, outcome: &mut Traded) -> Option<u64> {
        match load {
            Load::Open { rate, orders, batch, behind_max } => {
                if let Some(most) = behind_max {
                    let oldest = self.longest_waiting().due.front();
                    outcome.gave_up |= oldest.is_some_and(|due| now - due > nanos(most));
                }
                let orders = (orders / u64::from(batch)).max(1) * u64::from(batch);
                let due_of = |entered: u64| {
                    let due = u128::from(entered) * 1_000_000_000 / u128::from(rate);
                    u64::try_from(due).ok().filter(|_| entered < orders && !outcome.gave_up)
                };
                for _ in 0..SEGMENTS_PER_TURN_MAX {
                    let Some(due) = due_of(outcome.entered).filter(|&due| due <= now) else {
                        break;
                    };
                    self.all[self.turn].enters(batch, due);
                    self.turn = (self.turn + 1) % self.all.len();
                    outcome.entered += u64::from(batch);
                }
                due_of(outcome.entered)
            }
            Load::Closed { in_flight, time, batch } => {
                if now >= nanos(time) && outcome.entered > 0 {
                    return None;
                }
                for broker in &mut self.all {
                    while broker.due.len() + batch as usize <= in_flight as usize {
                        broker.enters(batch, now);
                        outcome.entered += u64::from(batch);
                    }
                }
                Some(nanos(time))
            }
        }
    }

    /// The broker with the oldest unanswered order, or else any.
    fn longest_waiting(&self) -> &PacedSession<W> {
        let oldest = |broker: &&PacedSession<W>| broker.due.front().copied().unwrap_or(u64::MAX);
        self.all.iter().min_by_key(oldest).expect("at least one session")
    }
}

/// A broker's session.
struct PacedSession<W> {
    wire: W,
    unsent: Vec<u8>,
    received: Vec<u8>,
    /// The times at which the unanswered orders were due, oldest first.
    due: VecDeque<u64>,
    last: u32,
    /// The side of its next segment.
    side: Side,
}

impl<W: Wire> PacedSession<W> {
    fn new(Session { wire, received, .. }: Session<W>, side: Side) -> Self {
        Self { wire, unsent: Vec::new(), received, due: VecDeque::new(), last: 0, side }
    }

    /// Queues a segment of orders that are due now. All have the same price.
    fn enters(&mut self, count: u32, due: u64) {
        let side = self.side;
        self.side = if side == Side::Buy { Side::Sell } else { Side::Buy };
        for _ in 0..count {
            self.last += 1;
            append_order(&mut self.unsent, UserRefNum(self.last), side, TimeInForce::Day);
            self.due.push_back(due);
        }
    }

    /// Sends what fits into the connection's buffer.
    fn push(&mut self) -> Result<(), BenchError> {
        if !self.unsent.is_empty() {
            let count = self.wire.send_some(&self.unsent)?;
            self.unsent.drain(..count);
        }
        Ok(())
    }

    /// Handles what has arrived. Returns whether there was anything.
    fn hear(
        &mut self,
        bytes: &mut [u8],
        start: Instant,
        outcome: &mut Traded,
    ) -> Result<bool, BenchError> {
        let count = self.wire.receive(bytes)?;
        if count == 0 {
            return Ok(false);
        }
        self.received.extend_from_slice(&bytes[..count]);
        let now = nanos_since(start);
        let mut taken = 0;
        while let Some((packet, size)) = soup::parse(&self.received[taken..], usize::from(u16::MAX))
            .map_err(ClientError::from)?
        {
            taken += size;
            let Packet::SequencedData(message) = packet else { continue };
            match Outbound::parse(message) {
                Ok(Outbound::Accepted(..)) => {
                    let due = self.due.pop_front().unwrap_or(now);
                    outcome.times.record(now.saturating_sub(due));
                    outcome.accepted += 1;
                }
                Ok(Outbound::Executed(..) | Outbound::SystemEvent(_)) => {}
                other => {
                    // Only the first is logged, because many may follow.
                    if outcome.refused == 0 {
                        tracing::warn!(?other, "an order was not accepted");
                    }
                    self.due.pop_front();
                    outcome.refused += 1;
                }
            }
        }
        self.received.drain(..taken);
        Ok(true)
    }
}
