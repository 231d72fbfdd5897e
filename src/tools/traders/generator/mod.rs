//! The load generator of the demo, the drill, the tests and the benchmarks.
//!
//! A [`Generator`] runs sessions over a [`Network`]: the kernel's sockets, or a DPDK port. Its
//! [`Schedule`] says when a request is due, and the [`Flow`] of a session says what the request is.
//! The caller owns the loop, and calls [`Generator::cycle`] in it. All times are of
//! [`steady_time`].

mod error;
mod network;
#[cfg(feature = "dpdk")]
mod port;
mod schedule;
mod session;
mod sockets;
#[cfg(test)]
mod tests;

use std::time::Duration;
use std::{mem, thread};

use rialto_client::Credentials;
use rialto_protocol::types::Nanos;
use rialto_runtime::agent::steady_time;

pub use self::error::Error;
pub use self::network::Network;
#[cfg(feature = "dpdk")]
pub use self::port::Port;
pub use self::schedule::{Load, Pace, Schedule, Slot};
use self::session::Session;
pub use self::session::{Outbox, StreamPosition};
pub use self::sockets::Sockets;

/// One broker's behaviour: it writes requests, and handles their answers.
pub trait Flow {
    /// The statistics that all flows of a generator share.
    type Tally;

    /// Writes its next request.
    fn send(&mut self, turn: Turn, out: &mut Outbox, tally: &mut Self::Tally);

    /// Takes the next message of the session's stream, or of the echo.
    fn hear(&mut self, heard: Heard<'_>, tally: &mut Self::Tally) -> Result<(), Error>;

    /// The requests that await their answers.
    fn in_flight(&self) -> usize;

    /// Uses a cycle in which nothing is due. Returns whether it had work.
    fn prepare(&mut self) -> bool {
        false
    }
}

/// The times of a request.
#[derive(Clone, Copy, Debug)]
pub struct Turn {
    pub due: Nanos,
    pub sent: Nanos,
}

/// A message that has arrived.
#[derive(Clone, Copy, Debug)]
pub struct Heard<'a> {
    pub message: &'a [u8],
    /// Its number in the stream; 0 for an echo.
    pub sequence: u64,
    /// The clock is read after the poll, so that no round trip is too short.
    pub at: Nanos,
}

/// The way in which a generator waits while no request is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Idle {
    Spin,
    /// It spins, but lets other threads of its core run. The kernel may otherwise leave one that
    /// wakes up waiting until the generator has used up its time slice.
    Yield,
    Sleep,
}

/// The result of a duty cycle.
#[derive(Clone, Copy, Debug, Default)]
pub struct Cycle {
    pub began: Nanos,
    pub sent: u64,
    /// The requests that were left out, because they were too late.
    pub skipped: u64,
    /// For how long the last request that was sent had been due.
    pub lateness: Nanos,
    /// Whether a request was due, and its session had no room for it.
    pub was_refused: bool,
    /// The messages that have arrived, without heartbeats.
    pub heard: u64,
}

/// Sessions with the exchange, which send on a schedule.
#[derive(Debug)]
pub struct Generator<N, F: Flow> {
    pub network: N,
    pub tally: F::Tally,
    pub idle: Idle,
    /// Either side ends a session after this much silence. It holds from the next login on.
    pub silence_max: Duration,
    sessions: Vec<Session<F>>,
    /// The session of each connection that the network has opened, unless that was given up.
    by_connection: Vec<Option<usize>>,
    /// The sessions with bytes that their connections have not taken yet.
    unflushed: Vec<usize>,
    schedule: Schedule,
    /// The sum of [`Flow::in_flight`].
    in_flight: usize,
    sent_at: Nanos,
    heartbeat_at: Nanos,
}

/// The default of SoupBinTCP.
const SILENCE_MAX: Duration = Duration::from_secs(15);
/// The heartbeats that are sent within the longest silence.
const HEARTBEATS: u32 = 15;
/// The longest wait in a cycle, and so between two checks of the caller's conditions.
const WAIT_MAX: Nanos = Nanos::from_millis(50);

impl<N: Network, F: Flow> Generator<N, F> {
    /// A generator without sessions, and without a schedule.
    pub fn new(network: N, tally: F::Tally, idle: Idle) -> Self {
        Self {
            network,
            tally,
            idle,
            silence_max: SILENCE_MAX,
            sessions: Vec::new(),
            by_connection: Vec::new(),
            unflushed: Vec::new(),
            schedule: Schedule::none(),
            in_flight: 0,
            sent_at: Nanos::ZERO,
            heartbeat_at: Nanos::ZERO,
        }
    }

    /// Adds a session that is not connected yet, and returns its number.
    pub fn add(&mut self, flow: F) -> usize {
        self.in_flight += flow.in_flight();
        self.sessions.push(Session::new(flow));
        self.sessions.len() - 1
    }

    /// Gives a session a new connection, and logs it in within `limit`. The other sessions are
    /// read meanwhile.
    pub fn log_in(
        &mut self,
        session: usize,
        credentials: Credentials,
        from: StreamPosition,
        limit: Duration,
    ) -> Result<(), Error> {
        let deadline = steady_time().after(nanos(limit));
        self.connect(session, None, limit)?;
        self.sessions[session].ask_to_log_in(credentials, from, self.silence_max);
        self.note_unsent(session);
        while !self.sessions[session].is_logged_in() {
            let now = steady_time();
            if now > deadline {
                self.disconnect(session);
                return Err(Error::Silent(limit));
            }
            self.flush();
            self.receive(now, deadline.since(now).min(WAIT_MAX))?;
        }
        Ok(())
    }

    /// Connects a session from a port whose packets the node only echoes.
    pub fn connect_echo(
        &mut self,
        session: usize,
        from: u16,
        limit: Duration,
    ) -> Result<(), Error> {
        self.connect(session, Some(from), limit)
    }

    fn connect(&mut self, session: usize, from: Option<u16>, limit: Duration) -> Result<(), Error> {
        self.disconnect(session);
        let connection = self.network.connect(from, limit)?;
        self.by_connection.resize(connection, None);
        self.by_connection.push(Some(session));
        self.sessions[session].begin(connection, steady_time());
        Ok(())
    }

    /// Closes a session's connection, if it has one. Its flow and its position stay.
    pub fn disconnect(&mut self, session: usize) {
        if let Some(connection) = self.sessions[session].end() {
            self.by_connection[connection] = None;
            self.network.close(connection);
        }
    }

    /// Logs a session out, and waits until the exchange has closed the connection. An earlier close
    /// could reset it, and so lose the request.
    pub fn log_out(&mut self, session: usize) -> Result<(), Error> {
        self.send(session, |_, out, _| out.log_out());
        let deadline = steady_time().after(nanos(self.silence_max));
        while steady_time() < deadline {
            self.flush();
            match self.receive(steady_time(), WAIT_MAX) {
                Err(_) if !self.sessions[session].is_logged_in() => return Ok(()),
                received => received?,
            };
            // A read of a DPDK port does not report the close.
            if !self.sessions[session].is_open(&self.network) {
                self.disconnect(session);
                return Ok(());
            }
        }
        Err(Error::Silent(self.silence_max))
    }

    /// Sends this load from now on, instead of the rest of the last one.
    pub fn follow(&mut self, load: Load) {
        self.schedule = Schedule::new(load, steady_time());
    }

    /// Ends the schedule early.
    pub fn stop(&mut self) {
        self.schedule = Schedule::none();
    }

    /// When the next request is due; `None` if the schedule is over.
    pub fn next_due(&self) -> Option<Nanos> {
        self.schedule.next().map(|slot| slot.due)
    }

    /// The requests of all sessions that await their answers.
    pub const fn in_flight(&self) -> usize {
        self.in_flight
    }

    pub fn flow(&self, session: usize) -> &F {
        &self.sessions[session].flow
    }

    /// The message that a session gets next.
    pub fn position(&self, session: usize) -> StreamPosition {
        self.sessions[session].position
    }

    /// Lets a session's flow `write` requests outside the schedule, and sends them at once.
    pub fn send<R>(
        &mut self,
        session: usize,
        write: impl FnOnce(&mut F, &mut Outbox, &mut F::Tally) -> R,
    ) -> R {
        let written = self.write(session, write);
        self.flush();
        self.sent_at = steady_time();
        written
    }

    /// Sends the requests that are due, and reads what has arrived. A generator that sleeps waits
    /// for that until its next request is due, and at most for `wait_max`.
    ///
    /// An error has closed the connection of the session that it concerns.
    pub fn cycle(&mut self, wait_max: Nanos) -> Result<Cycle, Error> {
        let now = steady_time();
        let mut cycle = self.send_due(now);
        let next = self.schedule.next().filter(|_| !cycle.was_refused);
        let is_busy =
            cycle.sent > 0 || next.is_some_and(|it| self.sessions[it.session].flow.prepare());
        if self.idle == Idle::Yield && !is_busy {
            thread::yield_now();
        }
        let until_due = next.map_or(Nanos::MAX, |slot| slot.due.since(now));
        let wait = if is_busy { Nanos::ZERO } else { until_due.min(wait_max).min(WAIT_MAX) };
        cycle.heard = self.receive(now, wait)?;
        self.tend_if_due(now)?;
        Ok(cycle)
    }

    /// As [`Generator::cycle`], but the requests that are due have to wait, and it does not sleep.
    pub fn listen(&mut self) -> Result<(), Error> {
        let now = steady_time();
        self.flush();
        self.receive(now, Nanos::ZERO)?;
        self.tend_if_due(now)
    }

    /// Runs cycles until no request is in flight. Fails if nothing arrives for `limit`.
    pub fn await_answers(&mut self, limit: Duration) -> Result<(), Error> {
        let mut heard_at = steady_time();
        while self.in_flight > 0 {
            let cycle = self.cycle(WAIT_MAX)?;
            if cycle.heard > 0 {
                heard_at = cycle.began;
            } else if cycle.began.since(heard_at) > nanos(limit) {
                return Err(Error::Silent(limit));
            }
        }
        Ok(())
    }

    fn send_due(&mut self, now: Nanos) -> Cycle {
        // A connection that was full may have room again.
        self.flush();
        let mut cycle =
            Cycle { began: now, skipped: self.schedule.skip_late(now), ..Cycle::default() };
        let Load { burst_max, window, pace, .. } = self.schedule.load;
        while cycle.sent < burst_max
            && let Some(Slot { due, session }) = self.schedule.due_at(now)
        {
            if !self.sessions[session].has_room(window) {
                cycle.was_refused = true;
                break;
            }
            self.write(session, |flow, out, tally| flow.send(Turn { due, sent: now }, out, tally));
            if pace.has_single_requests() {
                self.sessions[session].flush(&mut self.network);
            }
            self.schedule.advance(now);
            self.sent_at = now;
            cycle.sent += 1;
            cycle.lateness = now.since(due);
        }
        self.flush();
        cycle
    }

    fn write<R>(
        &mut self,
        session: usize,
        write: impl FnOnce(&mut F, &mut Outbox, &mut F::Tally) -> R,
    ) -> R {
        let Session { flow, outbox, .. } = &mut self.sessions[session];
        self.in_flight -= flow.in_flight();
        let written = write(flow, outbox, &mut self.tally);
        self.in_flight += flow.in_flight();
        self.note_unsent(session);
        written
    }

    fn note_unsent(&mut self, session: usize) {
        if !mem::replace(&mut self.sessions[session].is_listed, true) {
            self.unflushed.push(session);
        }
    }

    fn flush(&mut self) {
        if self.unflushed.is_empty() {
            return;
        }
        let Self { sessions, network, unflushed, .. } = self;
        unflushed.retain(|&session| {
            let session = &mut sessions[session];
            session.is_listed = !session.flush(network);
            session.is_listed
        });
        network.flush();
    }

    /// Waits at most for `wait` if it sleeps, and returns the number of messages.
    fn receive(&mut self, now: Nanos, wait: Nanos) -> Result<u64, Error> {
        if self.idle == Idle::Sleep && wait > Nanos::ZERO {
            let since_send = (self.in_flight > 0).then(|| now.since(self.sent_at));
            self.network.wait(duration(wait), since_send)?;
        }
        self.network.poll(now);
        let mut heard = 0;
        while let Some(connection) = self.network.next_readable() {
            let Some(&Some(number)) = self.by_connection.get(connection) else { continue };
            let session = &mut self.sessions[number];
            self.in_flight -= session.flow.in_flight();
            let read = session.read(&mut self.network, &mut self.tally);
            self.in_flight += session.flow.in_flight();
            heard += read.inspect_err(|_| self.disconnect(number))?;
        }
        Ok(heard)
    }

    /// Sends heartbeats, and notices the sessions that are lost.
    fn tend_if_due(&mut self, now: Nanos) -> Result<(), Error> {
        if now < self.heartbeat_at {
            return Ok(());
        }
        self.heartbeat_at = now.after(nanos(self.silence_max / HEARTBEATS));
        for number in 0..self.sessions.len() {
            if self.sessions[number].is_logged_in() {
                let checked = self.sessions[number].check(&self.network, now, self.silence_max);
                checked.inspect_err(|_| self.disconnect(number))?;
                self.write(number, |_, out, _| out.heartbeat());
            }
        }
        self.flush();
        Ok(())
    }
}

/// A duration in the unit of the generator's clock.
pub fn nanos(span: Duration) -> Nanos {
    Nanos(span.as_nanos().try_into().unwrap_or(u64::MAX))
}

/// The reverse of [`nanos`].
pub const fn duration(span: Nanos) -> Duration {
    Duration::from_nanos(span.0)
}
