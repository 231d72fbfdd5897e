//! The gateway's agent: connects sessions with the command ring and the event log.
//!
//! Messages of sessions become commands in the ring. Events of a port are sent to the port's
//! session. The event log is the only buffer: a session that cannot take its next message now gets
//! it from the log later. Nothing is sent before the start of this node's term is in the event log.

use std::sync::Arc;

use rialto_event_store::{Frame, Reader, StoreError};
use rialto_net::Transport;
use rialto_protocol::types::event::DayStarted;
use rialto_protocol::types::{FirmId, Nanos, PortKind, Position, Standing};
use rialto_runtime::agent::{Agent, AgentError, Leads, Progress, WorkResult};
use rialto_runtime::counters::{CounterBlock, CounterSet as _, Rejects};
use rialto_runtime::log::info;
use rialto_runtime::ring;

use super::core::{Core, Day};
use super::feed::{Embargo, Relay};
use super::merge::Merge;
use super::ports::Ports;
use super::sampler::{Sampler, Samples};
use super::{GatewayConfig, GatewayCounters};

/// Event frames read in one duty cycle.
const FRAMES_PER_CYCLE_MAX: usize = 8;
/// Event frames read in one duty cycle before the gateway serves, when no session waits for
/// answers.
const PAST_FRAMES_PER_CYCLE_MAX: usize = 1_024;

/// The stage between sessions and the logs.
#[derive(Debug)]
pub struct Gateway<T: Transport> {
    transport: T,
    /// The feed, if it leaves through this gateway's device.
    relay: Option<Relay>,
    /// `None` if reports do not wait for the feed.
    embargo: Option<Embargo>,
    progress: Arc<Progress>,
    tail: Reader,
    core: Core,
    sampler: Sampler,
    published: CounterBlock,
}

impl<T: Transport> Gateway<T> {
    /// Creates a gateway that serves the ports of `config` over `transport`.
    ///
    /// `tail` and `history` read the same event log. `tail` starts at the first record that the log
    /// still has. If older segments were removed, events before the first start of a day are
    /// skipped, because the definitions they refer to are gone.
    #[must_use]
    pub fn new(
        config: GatewayConfig,
        mut transport: T,
        commands: ring::Producer,
        datagrams: Option<ring::Consumer>,
        tail: Reader,
        history: Reader,
        published: CounterBlock,
    ) -> Self {
        let mut core = Core::new(config, commands, history);
        core.dating = transport.report_arrivals();
        core.awaits_day = tail.position() > Position::FIRST;
        let (relay, progress) = (datagrams.map(Relay::new), Arc::default());
        let sampler = Sampler::new(None);
        Self { transport, relay, embargo: None, progress, tail, core, sampler, published }
    }

    /// Makes commands wait for a slow engine, and reports of trades for the feed. The sequencer,
    /// the engine, the publisher and the gateway that sends the feed must all share `progress`.
    #[doc(hidden)]
    #[must_use]
    pub fn following(self, progress: Arc<Progress>) -> Self {
        let embargo = (self.core.config.serves != PortKind::Admin).then(Embargo::default);
        Self { embargo, progress, ..self }
    }

    /// Makes it the gateway `index` of those in the shared [`Progress`], of which the first
    /// `shards` serve the trading port.
    #[doc(hidden)]
    #[must_use]
    pub fn merged(mut self, index: usize, shards: usize) -> Self {
        self.core.merge = Merge::new(index, shards, Arc::clone(&self.progress));
        self
    }

    /// Leaves all but the log's last second to a thread of its own, so that no replay makes the
    /// gateway wait for the disk.
    ///
    /// # Errors
    /// No thread can be started.
    #[doc(hidden)]
    pub fn with_history_thread(mut self) -> std::io::Result<Self> {
        self.core.history.start_thread().map(|()| self)
    }

    /// Continues from a known state instead of reading the event log from its start. `standing`
    /// holds the state and the position in the log at which it is valid.
    ///
    /// # Errors
    /// [`StoreError`] if the log does not have that position.
    pub fn resume(mut self, standing: &Standing) -> Result<Self, StoreError> {
        self.core.resume(standing);
        self.core.ports.day_start = self.tail.position();
        self.core.ports.recall_tokens(&mut self.tail.clone())?;
        self.tail.seek(standing.position)?;
        Ok(self)
    }

    /// For a gateway that starts in the log's last day: recalls the streams of the day before, if
    /// the log has them undamaged.
    #[doc(hidden)]
    #[must_use]
    pub fn with_day_before(mut self) -> Self {
        if self.core.config.serves != PortKind::Admin
            && let [(_, last), (frame, DayStarted { session, midnight, .. })] =
                self.tail.days_back().take(2).collect::<Vec<_>>()[..]
            && !super::tail::follows_loss(&last)
        {
            let ports = Ports::of_ended_day(self.tail.clone(), frame.start, session).ok();
            self.core.day_before = Some(Day { session, midnight, open: false }).zip(ports);
        }
        self
    }

    /// For a [`Standing`] at which these firms were stopped.
    #[doc(hidden)]
    #[must_use]
    pub fn with_stopped(mut self, firms: &[FirmId]) -> Self {
        for firm in firms {
            self.core.stopped.insert(*firm);
        }
        self
    }

    /// Publishes [`Rejects`] in this block.
    #[doc(hidden)]
    #[must_use]
    pub fn counting_rejects(mut self, published: Option<CounterBlock>) -> Self {
        self.core.rejects = published.map(|block| (Rejects::default(), block));
        self
    }

    /// For a [`Standing`] from after the end of its day.
    #[doc(hidden)]
    #[must_use]
    pub const fn after_the_close(mut self) -> Self {
        if let Some(day) = &mut self.core.day {
            day.open = false;
        }
        self
    }

    /// Keeps the state of its connections in `samples`.
    #[doc(hidden)]
    #[must_use]
    pub fn sampled(self, samples: Option<Samples>) -> Self {
        Self { sampler: Sampler::new(samples), ..self }
    }

    /// Ends a duty cycle that has done `work`.
    fn sample(&mut self, work: usize) -> usize {
        if self.core.now > self.sampler.due_at {
            self.sampler.step(&mut self.core, &mut self.transport, work == 0);
        }
        work
    }

    fn publish(&mut self, now: Nanos) {
        self.transport.publish(now);
        if self.published.is_due(now) {
            self.core.counters.ring_lines = self.core.commands.ring_lines() as u64;
            self.core.counters.publish(&mut self.published);
            if let Some((rejects, block)) = &mut self.core.rejects {
                block.rewind();
                rejects.counters(now).into_iter().for_each(|value| block.put(value));
            }
        }
    }

    /// The counters' values now.
    #[must_use]
    pub fn counters(&self) -> &GatewayCounters {
        &self.core.counters
    }

    fn relay_feed(&mut self) -> usize {
        let Self { transport, relay: Some(relay), progress, tail, core, .. } = self else {
            return 0;
        };
        relay.send(transport, progress, tail.position(), core.now)
    }
}

impl<T: Transport + std::fmt::Debug> Agent for Gateway<T> {
    fn name(&self) -> &'static str {
        match self.core.config.serves {
            PortKind::Admin => "admin",
            PortKind::OrderEntry | PortKind::DropCopy => "order_entry",
        }
    }

    fn do_work(&mut self, now: Nanos) -> WorkResult {
        let (mut work, mut is_all) = (0, false);
        self.core.now = now;
        self.core.history.advance(self.tail.position(), now);
        let serves = self.core.leadership.serves();
        let frames_max = if serves { FRAMES_PER_CYCLE_MAX } else { PAST_FRAMES_PER_CYCLE_MAX };
        // Other answers leave before the feed, so that they do not wait for its send.
        let trade_waits = serves && self.embargo.as_ref().is_some_and(|embargo| embargo.holds);
        let relayed = if trade_waits { self.relay_feed() } else { 0 };
        for _ in 0..frames_max {
            let embargo = self.embargo.as_mut().filter(|_| serves);
            let may_pass = |it: &Frame<'_>| {
                embargo.is_none_or(|embargo| embargo.lets_pass(it, &self.progress))
            };
            let Some(frame) = self.tail.next_frame_if(may_pass)? else {
                is_all = true;
                break;
            };
            self.core.take_frame(&frame, &mut self.transport, now);
            if let Some(traces) = &self.core.traces {
                traces.emitted(frame.header.index);
            }
            work += 1;
        }
        if !self.core.leadership.serves() {
            // The definitions of the market follow the start of a day, so the log must be read to
            // its end.
            let day = self.core.day.map(|day| day.session);
            if !(is_all && self.core.leadership.may_serve(day)) {
                self.transport.stand_by(now);
                return Ok(self.sample(work));
            }
            self.transport.open()?;
            self.core.begin_to_serve();
        }
        if work > 0 {
            // In a cluster, new events show that a majority followed this leader a moment ago.
            self.transport.confirm();
            // Send answers before reading any new input.
            self.core.send_datagrams(&mut self.transport);
            self.transport.flush(now);
        }
        if let Some(traces) = &mut self.core.traces {
            traces.flushed(now, |stamp| self.transport.arrival(stamp));
        }
        work += self.core.catch_up(&mut self.transport);
        work += relayed + self.relay_feed();
        self.core.run_timers(&mut self.transport, now);
        self.core.send_datagrams(&mut self.transport);
        work += self.transport.flush(now);
        self.publish(now);
        self.core.commands.advance(&self.progress, self.tail.position(), || self.tail.committed());
        self.core.follow_networks(&mut self.transport);
        // Reading the network comes last, so that a new order reaches the ring, and the next stage,
        // without other work in between.
        if let Some(traces) = &mut self.core.traces {
            traces.look(now);
        }
        self.core.merge.own().inspect(|marks| marks.heartbeat.set(now.0));
        let received = self.transport.poll(now);
        if received > 0
            && let Some(traces) = &mut self.core.traces
        {
            traces.received();
        }
        work += received;
        work += self.core.take_arrivals(&mut self.transport, now);
        let read = self.core.read_arrivals(&mut self.transport);
        let polled = (self.core.dating, self.transport.watermark());
        self.core.merge.publish(&self.core.arrivals, polled, received + read, now);
        Ok(self.sample(work + read))
    }

    fn on_close(&mut self) -> Result<(), AgentError> {
        for connection in self.core.connections.iter_mut().filter_map(Option::take) {
            connection.link.close(&mut self.transport);
        }
        self.relay_feed();
        if self.relay.is_some() {
            // Gateways that stop later have no feed to wait for.
            self.progress.public.set(u64::MAX);
        }
        self.transport.flush(self.core.now);
        self.publish(Nanos::MAX);
        info!(gateway = self.name(), transport = ?self.transport, "transport closed");
        info!(gateway = self.name(), counters = ?self.core.counters, "gateway closed");
        Ok(())
    }
}

impl<T: Transport + std::fmt::Debug> Leads for Gateway<T> {
    fn lead(&mut self, term: u32) {
        self.relay.iter_mut().for_each(Relay::clear);
        self.core.leadership.lead(term);
    }

    fn follow(&mut self) {
        self.core.leave_all(&mut self.transport);
        self.transport.shut();
        self.relay.iter_mut().for_each(Relay::clear);
        self.embargo = self.embargo.take().map(|_| Embargo::default());
    }
}
