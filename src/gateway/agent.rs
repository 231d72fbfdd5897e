//! The gateway's duty cycle: connects sessions with the command ring and the event log.
//!
//! Messages of sessions become commands in the ring. Events of a port are sent to the port's
//! session. The event log is the only buffer: a session that cannot take its next message now gets
//! it from the log later. Nothing is sent before the start of this node's term is in the event log.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use rialto_event_store::{Frame, Reader, StoreError};
use rialto_net::Transport;
use rialto_protocol::types::{Nanos, PortKind};
use rialto_runtime::agent::{Agent, AgentError, Leads, Progress, WorkResult};
use rialto_runtime::counters::{CounterBlock, CounterSet as _};
use tracing::info;

use super::GatewayCounters;
use super::core::Core;
use crate::monitoring::sampler::Sampler;
use crate::output::feed::{FeedFirstGate, FeedRelay};

/// Event frames read in one duty cycle.
const FRAMES_PER_CYCLE_MAX: usize = 8;
/// Event frames read in one duty cycle before the gateway serves, when no session waits for
/// answers.
const PAST_FRAMES_PER_CYCLE_MAX: usize = 1_024;

/// The stage between sessions and the logs.
#[derive(Debug)]
pub struct Gateway<T: Transport> {
    pub(super) transport: T,
    /// The feed, if it leaves through this gateway's device.
    pub(super) relay: Option<FeedRelay>,
    /// `None` if reports do not wait for the feed.
    pub(super) feed_gate: Option<FeedFirstGate>,
    pub(super) progress: Arc<Progress>,
    /// The event log, at the next frame to read.
    pub(super) tail: Reader,
    pub(super) core: Core,
    pub(super) sampler: Sampler,
    pub(super) published: CounterBlock,
    /// [`Progress::quorum_heard`] when the lease of the service address was last renewed.
    pub(super) quorum_heard: u64,
    /// Whether this gateway counts in [`Progress::closed_gateways`].
    pub(super) is_closed: bool,
}

/// The result of [`Gateway::read_events`].
#[derive(Clone, Copy, Debug, Default)]
struct EventsRead {
    frames: usize,
    /// Datagrams of the feed that were sent first, because a trade waited for them.
    datagrams: usize,
    /// Whether the log has no further frame that may be read now.
    is_at_end: bool,
}

impl<T: Transport + std::fmt::Debug> Agent for Gateway<T> {
    fn name(&self) -> &'static str {
        match self.core.config.serves {
            PortKind::Admin => "admin",
            PortKind::OrderEntry | PortKind::DropCopy => "order_entry",
        }
    }

    fn do_work(&mut self, now: Nanos) -> WorkResult {
        self.core.now = now;
        // Before the events, because reading those of a whole day can take long.
        if !self.core.leadership.serves() {
            self.set_closed(true);
        }

        let events = self.read_events(now)?;
        if !self.core.leadership.serves() && !self.try_to_serve(events)? {
            self.transport.stand_by(now);
            // A former leader's finding of missing messages must end with the session.
            self.publish_own_counters(now);
            self.sample_connections(events.frames);
            return Ok(events.frames);
        }
        // Answers leave before all other output, so that they wait for none of it.
        self.send_answers(events, now);
        // An idle gateway that polls at intervals ends its cycle here.
        if self.is_idle_until_next_poll(now) {
            return Ok(events.frames);
        }
        let output = self.send_other_output(now);
        self.run_housekeeping(now);
        // Input is the last step, so that a new order waits for none of the others.
        let input = self.receive_orders(now);

        let work = events.frames + events.datagrams + output + input;
        self.sample_connections(work);
        Ok(work)
    }

    fn on_close(&mut self) -> Result<(), AgentError> {
        for connection in self.core.connections.iter_mut().filter_map(Option::take) {
            connection.close_for_failover(&mut self.transport);
        }
        self.relay_feed();
        if self.relay.is_some() {
            // Gateways that stop later have no feed to wait for.
            self.progress.public.set(u64::MAX);
        }
        self.transport.flush(self.core.now);
        self.publish_counters(Nanos::MAX);
        info!(gateway = self.name(), transport = ?self.transport, "transport closed");
        info!(gateway = self.name(), counters = ?self.core.counters, "gateway closed");
        Ok(())
    }
}

/// The five steps of a duty cycle, in their order. A cycle ends after step 1 if the gateway does
/// not serve, and after step 2 if it [is idle](Gateway::is_idle_until_next_poll).
impl<T: Transport> Gateway<T> {
    /// Step 1: reads new frames of the event log, and queues their messages on the connections.
    #[inline]
    fn read_events(&mut self, now: Nanos) -> Result<EventsRead, StoreError> {
        self.core.history.advance(self.tail.position(), now);
        let serves = self.core.leadership.serves();
        let mut read = EventsRead::default();

        // The feed goes first only if a trade waits for it. Other answers leave before the feed.
        if serves && self.feed_gate.as_ref().is_some_and(FeedFirstGate::is_holding) {
            read.datagrams = self.relay_feed();
        }

        let frames_max = if serves { FRAMES_PER_CYCLE_MAX } else { PAST_FRAMES_PER_CYCLE_MAX };
        while read.frames < frames_max {
            let may_pass = |frame: &Frame<'_>| match &mut self.feed_gate {
                Some(gate) if serves => gate.lets_pass(frame, &self.progress),
                _ => true,
            };
            let Some(frame) = self.tail.next_frame_if(may_pass)? else {
                read.is_at_end = true;
                break;
            };
            self.core.on_frame(&frame, &mut self.transport);
            self.core.tracing.frame_emitted(frame.header.index);
            read.frames += 1;
        }
        Ok(read)
    }

    /// Step 2: puts the messages for the events that were just read on the wire.
    #[inline]
    fn send_answers(&mut self, events: EventsRead, now: Nanos) {
        if events.frames > 0 {
            self.core.send_datagrams(&mut self.transport);
            self.transport.flush(now);
        }
        self.core.tracing.answers_sent(&mut self.transport, now);
    }

    /// Step 3: sends replays, the feed and heartbeats. Returns the amount of work done.
    #[inline]
    fn send_other_output(&mut self, now: Nanos) -> usize {
        let replayed = self.core.catch_up(&mut self.transport);
        let feed = self.relay_feed();
        self.core.run_timers(&mut self.transport);
        self.core.send_datagrams(&mut self.transport);
        let flushed = self.transport.flush(now);
        replayed + feed + flushed
    }

    /// Step 4: keeps the service address, publishes counters, and updates the two things that
    /// decide whose input is read next: the window of unanswered commands, and the networks from
    /// which ports may log in.
    #[inline]
    fn run_housekeeping(&mut self, now: Nanos) {
        self.keep_address();
        if self.core.holds_logins {
            self.hold_logins_if_overdue();
        }
        if self.core.claim.is_some() {
            let heard = if self.is_lone() { Nanos::MAX } else { Nanos(self.quorum_heard) };
            self.core.judge_claim(self.tail.position(), heard);
        }
        self.publish_counters(now);
        self.core.window.advance(&self.progress, self.tail.position(), || self.tail.committed());
        self.core.refresh_networks(&mut self.transport);
    }

    /// Step 5: polls the network, queues what has arrived, and turns the oldest messages into
    /// commands in the ring. Returns the amount of work done.
    #[inline]
    fn receive_orders(&mut self, now: Nanos) -> usize {
        self.core.tracing.poll_begins(now);
        self.core.merge.publish_heartbeat(now);
        let received = self.transport.poll(now);
        self.core.tracing.poll_ended(received);

        let queued = self.core.take_input(&mut self.transport);
        let read = self.core.read_arrivals(&mut self.transport);

        // The watermarks let the sequencer pass this gateway, so they follow its commands.
        let is_idle = received == 0 && read == 0;
        self.core.merge.publish(&self.core.arrivals, self.transport.watermark(), is_idle, now);
        received + queued + read
    }
}

impl<T: Transport> Gateway<T> {
    /// The counters' values now.
    #[must_use]
    pub fn counters(&self) -> &GatewayCounters {
        &self.core.counters
    }

    /// Whether steps 3 to 5 can wait for the transport's next poll: the transport polls at
    /// intervals, this gateway sends no feed, and no session waits. Only the gateways on loopback
    /// poll at intervals. Their idle cycles would delay the orders on the same thread.
    #[inline]
    fn is_idle_until_next_poll(&mut self, now: Nanos) -> bool {
        self.transport.is_between_polls(now) && self.relay.is_none() && self.core.is_at_rest()
    }

    /// Starts to serve if this node leads, and the log has its term and day; `false` if not.
    #[cold]
    fn try_to_serve(&mut self, events: EventsRead) -> io::Result<bool> {
        let day = self.core.day.map(|day| day.session);
        // The definitions of the market follow the start of a day, so the log must be read to its
        // end.
        if !events.is_at_end || !self.core.leadership.may_serve(day) {
            return Ok(false);
        }
        self.transport.open()?;
        self.core.begin_to_serve();
        self.hold_logins_if_overdue();
        Ok(true)
    }

    /// Holds brokers' logins while a day is overdue, because its end would cancel their orders.
    #[cold]
    fn hold_logins_if_overdue(&mut self) {
        self.core.holds_logins = self.core.config.serves != PortKind::Admin
            && self.progress.is_day_overdue.load(Ordering::Acquire);
        self.set_closed(self.core.holds_logins);
    }

    /// Tells the sequencer whether brokers are unable to log in here. Their grace periods stand
    /// still meanwhile.
    fn set_closed(&mut self, is_closed: bool) {
        if self.core.config.serves == PortKind::Admin || self.is_closed == is_closed {
            return;
        }
        self.is_closed = is_closed;
        if is_closed {
            self.progress.closed_gateways.fetch_add(1, Ordering::Relaxed);
        } else {
            self.progress.closed_gateways.fetch_sub(1, Ordering::Relaxed);
        }
    }

    /// Whether the node belongs to no cluster, so that no other takes over from it.
    const fn is_lone(&self) -> bool {
        self.core.config.term != 0
    }

    /// Renews the lease of the service address: on a lone node always, and in a cluster whenever a
    /// quorum has been heard again. Commits play no part, because a slow disk delays them.
    #[inline]
    fn keep_address(&mut self) {
        let quorum_heard = self.progress.quorum_heard.get();
        if self.is_lone() || quorum_heard != self.quorum_heard {
            self.quorum_heard = quorum_heard;
            self.transport.confirm();
        }
    }

    /// Sends the feed's waiting datagrams, if this gateway sends the feed. Returns their number.
    #[inline]
    fn relay_feed(&mut self) -> usize {
        let Some(relay) = &mut self.relay else { return 0 };
        relay.send(&mut self.transport, &self.progress, self.tail.position(), self.core.now)
    }

    #[inline]
    fn publish_counters(&mut self, now: Nanos) {
        self.transport.publish(now);
        self.publish_own_counters(now);
    }

    #[inline]
    fn publish_own_counters(&mut self, now: Nanos) {
        if self.published.is_due(now) {
            self.core.counters.ring_lines = self.core.window.ring_lines() as u64;
            self.core.counters.publish(&mut self.published);
            if let Some(rejects) = &mut self.core.rejects {
                rejects.publish(now);
            }
        }
    }

    /// Samples the state of some connections if that is due, after a duty cycle that did `work`.
    #[inline]
    fn sample_connections(&mut self, work: usize) {
        if self.core.now > self.sampler.due_at {
            self.sampler.step(&mut self.core, &mut self.transport, work == 0);
        }
    }
}

impl<T: Transport + std::fmt::Debug> Leads for Gateway<T> {
    fn lead(&mut self, term: u32) {
        if let Some(relay) = &mut self.relay {
            relay.clear();
        }
        self.core.leadership.lead(term);
    }

    fn follow(&mut self) {
        self.core.stop_serving(&mut self.transport);
        self.transport.shut();
        if let Some(relay) = &mut self.relay {
            relay.clear();
        }
        if let Some(gate) = &mut self.feed_gate {
            *gate = FeedFirstGate::default();
        }
    }
}
