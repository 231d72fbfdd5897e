//! The gateway's agent: connects sessions with the command ring and the event log.
//!
//! Messages of sessions become commands in the ring. Events of a port are sent to the port's
//! session. The event log is the only buffer: a session that cannot take its next message now gets
//! it from the log later. Nothing is sent before the start of this node's term is in the event log.

use std::sync::Arc;

use rialto_event_store::{Frame, Reader};
use rialto_net::Transport;
use rialto_protocol::types::{Nanos, PortKind};
use rialto_runtime::agent::{Agent, AgentError, Leads, Progress, WorkResult};
use rialto_runtime::counters::{CounterBlock, CounterSet as _};
use rialto_runtime::log::info;

use super::GatewayCounters;
use super::core::Core;
use super::feed::{FeedFirstGate, FeedRelay};
use super::sampler::Sampler;
use super::with_arrivals::WithArrivals;

/// Event frames read in one duty cycle.
const FRAMES_PER_CYCLE_MAX: usize = 8;
/// Event frames read in one duty cycle before the gateway serves, when no session waits for
/// answers.
const PAST_FRAMES_PER_CYCLE_MAX: usize = 1_024;

/// The stage between sessions and the logs.
#[derive(Debug)]
pub struct Gateway<T: Transport> {
    pub(super) transport: WithArrivals<T>,
    /// The feed, if it leaves through this gateway's device.
    pub(super) relay: Option<FeedRelay>,
    /// `None` if reports do not wait for the feed.
    pub(super) feed_gate: Option<FeedFirstGate>,
    pub(super) progress: Arc<Progress>,
    pub(super) tail: Reader,
    pub(super) core: Core,
    pub(super) sampler: Sampler,
    pub(super) published: CounterBlock,
}

impl<T: Transport> Gateway<T> {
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
            self.core.counters.ring_lines = self.core.window.ring_lines() as u64;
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
        let trade_waits =
            serves && self.feed_gate.as_ref().is_some_and(|feed_gate| feed_gate.holds);
        let relayed = if trade_waits { self.relay_feed() } else { 0 };
        for _ in 0..frames_max {
            let feed_gate = self.feed_gate.as_mut().filter(|_| serves);
            let may_pass = |it: &Frame<'_>| {
                feed_gate.is_none_or(|feed_gate| feed_gate.lets_pass(it, &self.progress))
            };
            let Some(frame) = self.tail.next_frame_if(may_pass)? else {
                is_all = true;
                break;
            };
            self.core.on_frame(&frame, &mut self.transport, now);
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
        self.core.window.advance(&self.progress, self.tail.position(), || self.tail.committed());
        self.core.refresh_networks(&mut self.transport);
        // Reading the network comes last, so that a new order reaches the ring, and the next stage,
        // without other work in between.
        if let Some(traces) = &mut self.core.traces {
            traces.look(now);
        }
        self.core.merge.publish_heartbeat(now);
        let received = self.transport.poll(now);
        if received > 0
            && let Some(traces) = &mut self.core.traces
        {
            traces.received();
        }
        work += received;
        work += self.core.take_input(&mut self.transport);
        let read = self.core.read_arrivals(&mut self.transport);
        let is_idle = received + read == 0;
        self.core.merge.publish(&self.core.arrivals, self.transport.watermark(), is_idle, now);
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
        self.relay.iter_mut().for_each(FeedRelay::clear);
        self.core.leadership.lead(term);
    }

    fn follow(&mut self) {
        self.core.leave_all(&mut self.transport);
        self.transport.shut();
        self.relay.iter_mut().for_each(FeedRelay::clear);
        self.feed_gate = self.feed_gate.take().map(|_| FeedFirstGate::default());
    }
}
