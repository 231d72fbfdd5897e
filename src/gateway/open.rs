//! Builds a gateway from its parts, and brings it to the position in the event log where it starts.

use std::io;
use std::sync::Arc;

use rialto_event_store::{Durability, Reader, StoreError};
use rialto_net::Transport;
use rialto_protocol::types::{PortKind, Position, ResumePoint, ResumeState};
use rialto_runtime::agent::Progress;
use rialto_runtime::counters::CounterBlock;
use rialto_runtime::ring;

use super::core::{Core, Day, PastDay};
use super::{Gateway, GatewayConfig};
use crate::input::merge::{Merge, MergePosition};
use crate::input::window::Window;
use crate::monitoring::sampler::{Sampler, Samples};
use crate::output::feed::{FeedFirstGate, FeedRelay};
use crate::output::tail::follows_loss;
use crate::sessions::ports::Ports;

/// All that a gateway needs; see [`Gateway::open`].
#[derive(Debug)]
pub struct GatewayParts<'a, T> {
    /// The gateway's settings.
    pub config: GatewayConfig,
    /// The connections and datagrams of participants.
    pub transport: T,
    /// The ring to the sequencer.
    pub commands: ring::Producer,
    /// The durability of the node's commits by day.
    pub durability: Durability,
    /// The event log, at the first record that it still has.
    pub events: Reader,
    /// Where in the event log the gateway starts, and the state at that position.
    pub resume: &'a ResumePoint,
    /// The feed's datagrams, if they leave through this gateway's transport.
    pub feed: Option<ring::Consumer>,
    /// Makes commands wait for a slow engine, and reports of trades for the feed. The sequencer,
    /// the engine, the feed and all gateways of a node share it.
    pub progress: Arc<Progress>,
    /// The gateway's position among those for brokers; `None` for the only one, and for the
    /// operators' gateway.
    pub merge: Option<MergePosition>,
    /// The thread that reads old events for replays.
    pub old_events: OldEventsReader,
    /// The block for [`GatewayCounters`](super::GatewayCounters).
    pub counters: CounterBlock,
    /// The block for the engine's rejects. One gateway of a node counts them for all, because each
    /// reads the whole log.
    pub rejects: Option<CounterBlock>,
    /// Receives the state of each connection, if operators are to see it.
    pub samples: Option<Samples>,
}

/// The thread that reads events which may have left the page cache.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OldEventsReader {
    /// A further thread, so that no replay makes orders wait for the disk.
    HistoryThread,
    /// The gateway's own thread, which keeps a run in simulated time deterministic.
    GatewayThread,
}

/// Why a gateway cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The event log lacks the position at which the gateway is to start, or is damaged there.
    #[error(transparent)]
    Log(#[from] StoreError),
    /// The history thread cannot be started.
    #[error("cannot start the history thread: {0}")]
    Thread(io::Error),
}

impl<T: Transport> Gateway<T> {
    /// Opens a gateway. It serves once its duty cycles have read the event log to its end.
    ///
    /// # Errors
    /// [`OpenError`].
    pub fn open(parts: GatewayParts<'_, T>) -> Result<Self, OpenError> {
        let GatewayParts { resume, old_events, .. } = parts;
        let mut tail = parts.events.clone();
        if let Some(day_start) = resume.day_start {
            tail.seek(day_start)?;
        }
        let mut gateway = Self::assemble(parts, tail);
        gateway.recall_day_before();
        if old_events == OldEventsReader::HistoryThread {
            gateway.core.history.start_thread().map_err(OpenError::Thread)?;
        }
        if let Some(state) = &resume.state {
            gateway.restore(state)?;
        }
        Ok(gateway)
    }

    /// The part of [`Gateway::open`] that cannot fail: a gateway that knows no event yet, and reads
    /// the log from the position of `tail` on.
    fn assemble(parts: GatewayParts<'_, T>, tail: Reader) -> Self {
        let GatewayParts { config, commands, events, progress, rejects, .. } = parts;
        let window = Window::new(commands, parts.durability);
        let mut transport = parts.transport;
        let merge = Merge::new(parts.merge, transport.enable_arrivals(), Arc::clone(&progress));
        // A reader that starts later than the log did has missed the definitions of the market. The
        // next start of a day repeats them.
        let awaits_day = tail.position() > Position::FIRST;
        Self {
            transport,
            tail,
            relay: parts.feed.map(FeedRelay::new),
            feed_gate: FeedFirstGate::of(config.serves),
            core: Core::new(config, window, events, merge, rejects, awaits_day),
            progress,
            sampler: Sampler::new(parts.samples),
            published: parts.counters,
            quorum_heard: 0,
            is_closed: false,
        }
    }

    /// Recalls the streams of the day before the log's last, if the log has them undamaged, so that
    /// brokers can fetch the messages that they missed.
    fn recall_day_before(&mut self) {
        if self.core.config.serves == PortKind::Admin {
            return;
        }
        let mut days = self.tail.days_back();
        let Some((_, last_day)) = days.next() else { return };
        let Some((frame, started)) = days.next() else { return };
        if follows_loss(&last_day) {
            return;
        }
        if let Ok(ports) = Ports::of_ended_day(self.tail.clone(), frame.start, started.session) {
            let day = Day { session: started.session, midnight: started.midnight, open: false };
            self.core.day_before = Some(PastDay { day, ports });
        }
    }

    /// Takes over the state of a snapshot, and skips the events that it covers.
    fn restore(&mut self, state: &ResumeState) -> Result<(), StoreError> {
        self.core.resume(state);
        // The tail is still at the start of the day, where the streams begin. A snapshot lacks the
        // tokens of OUCH 4.2 ports, so they are read from those streams before the tail moves on.
        self.core.ports.day_start = self.tail.position();
        self.core.ports.recall_tokens(&mut self.tail.clone())?;
        self.tail.seek(state.position)
    }
}
