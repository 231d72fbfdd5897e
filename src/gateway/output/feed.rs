//! The feed goes first: sends the feed's datagrams, and holds the reports of a trade back until the
//! feed has it. Otherwise the owner of one resting share would learn of a trade before the market.

use rialto_event_store::Frame;
use rialto_net::{Datagram, Transport};
use rialto_protocol::types::event::{EventHeader, Executed};
use rialto_protocol::types::{Nanos, PortKind, Position, Record as _};
use rialto_runtime::agent::Progress;
use rialto_runtime::ring::Consumer;
use tracing::{info, warn};

/// Datagrams sent at once.
const DATAGRAMS_PER_CYCLE_MAX: usize = 32;
/// Reports stop waiting for a device that has had a backlog for this long: a slow or broken line of
/// the feed must not keep brokers from their answers.
const REFUSED_TIME_MAX: Nanos = Nanos::from_millis(20);

/// Sends the publisher's datagrams through the device of a gateway.
#[derive(Debug)]
pub(crate) struct FeedRelay {
    datagrams: Consumer,
    /// When the device first refused a datagram of the present backlog.
    refused_since: Option<Nanos>,
    /// Whether reports leave without waiting, until the feed has caught up with them.
    is_bypassed: bool,
}

impl FeedRelay {
    pub(crate) const fn new(datagrams: Consumer) -> Self {
        Self { datagrams, refused_since: None, is_bypassed: false }
    }

    /// Drops the datagrams of an earlier leadership: they are outdated.
    pub(crate) fn clear(&mut self) {
        while self.datagrams.peek().is_some() {
            self.datagrams.pop();
        }
        self.refused_since = None;
    }

    /// Sends waiting datagrams, and tells all gateways how far the event log is public. This
    /// gateway has read the log up to `reported`. Returns the number of datagrams sent.
    pub(crate) fn send<T: Transport>(
        &mut self,
        transport: &mut T,
        progress: &Progress,
        reported: Position,
        now: Nanos,
    ) -> usize {
        // Read first: the datagrams of all events before it are in the ring by then.
        let encoded = progress.encoded.get();
        let sent = self.queue_datagrams(transport);
        let has_backlog = self.datagrams.peek().is_some();
        // The datagrams are on the wire before any gateway learns that their events are public.
        if sent > 0 {
            transport.flush(now);
        }

        if has_backlog {
            let was_refused = sent < DATAGRAMS_PER_CYCLE_MAX;
            if was_refused {
                self.on_refused(progress, now);
            }
            return sent;
        }
        self.refused_since = None;
        if self.is_bypassed && encoded >= reported.0 {
            self.is_bypassed = false;
            info!("the feed has caught up, and has trades before their reports again");
        }
        if !self.is_bypassed {
            progress.public.update(encoded);
        }
        sent
    }

    /// Hands datagrams to the transport until it refuses one. Returns their number.
    #[inline]
    fn queue_datagrams<T: Transport>(&mut self, transport: &mut T) -> usize {
        let mut queued = 0;
        while queued < DATAGRAMS_PER_CYCLE_MAX
            && let Some(message) = self.datagrams.peek()
        {
            if let Some((to, payload)) = Datagram::read(message)
                && !transport.queue_datagram(to, payload)
            {
                break;
            }
            self.datagrams.pop();
            queued += 1;
        }
        queued
    }

    /// Opens the gates of all gateways if the transport has refused datagrams for too long.
    #[cold]
    fn on_refused(&mut self, progress: &Progress, now: Nanos) {
        let since = *self.refused_since.get_or_insert(now);
        if now.since(since) >= REFUSED_TIME_MAX && !self.is_bypassed {
            self.is_bypassed = true;
            warn!("the feed's line is slow or down, so trades are reported before it: check it");
            progress.public.set(u64::MAX);
        }
    }
}

/// Keeps a gateway from reporting a frame with a trade before the feed has published it.
#[derive(Debug, Default)]
pub(crate) struct FeedFirstGate {
    is_holding: bool,
}

impl FeedFirstGate {
    /// The gate of a gateway for this kind of port. Operators do not trade, so theirs has none.
    pub(crate) fn of(serves: PortKind) -> Option<Self> {
        (serves != PortKind::Admin).then(Self::default)
    }

    /// Whether the log's next frame has a trade that the feed lacked at the last check.
    pub(crate) const fn is_holding(&self) -> bool {
        self.is_holding
    }

    /// Whether the events of the log's next frame may be reported now.
    #[inline]
    pub(crate) fn lets_pass(&mut self, frame: &Frame<'_>, progress: &Progress) -> bool {
        let is_public = progress.public.get() >= frame.end().0;
        // A frame that is held already is not searched for a trade again.
        self.is_holding = !is_public && (self.is_holding || has_trade(frame));
        !self.is_holding
    }
}

#[inline]
fn has_trade(frame: &Frame<'_>) -> bool {
    frame.records().map_while(Result::ok).any(|record| {
        EventHeader::view(record.lines).is_some_and(|header| header.kind == Executed::KIND)
    })
}

#[cfg(test)]
mod tests {
    use rialto_net::{
        DATAGRAM_LINES_MAX, Device as _, MemoryDevice, Stack, StackConfig, StackOptions,
    };
    use rialto_runtime::counters::CounterBlock;
    use rialto_runtime::ring::ring;

    use super::*;

    #[test]
    fn reports_do_not_wait_for_a_slow_feed_until_it_has_caught_up() {
        let (near, mut far) = MemoryDevice::pair(1);
        let config = StackConfig::new([10, 9, 0, 1].into(), 24, 9_001);
        let mut stack =
            Stack::new(config, near, CounterBlock::none(), StackOptions::default()).unwrap();
        let (mut publisher, datagrams) = ring(64, DATAGRAM_LINES_MAX);
        let mut relay = FeedRelay::new(datagrams);
        let progress = Progress::default();
        let mut encode = |position| {
            let group = "239.9.9.9:9100".parse().unwrap();
            publisher.push(Datagram::new().fill(group, b"trade")).unwrap();
            progress.encoded.set(position);
        };
        let mut public = |reported, millis| {
            relay.send(&mut stack, &progress, Position(reported), Nanos::from_millis(millis));
            progress.public.get()
        };
        encode(100);
        assert_eq!(public(0, 0), 100);
        // The wire is full from here on.
        encode(150);
        encode(200);
        assert_eq!(public(100, 1), 100);
        far.receive();
        assert_eq!([public(100, 20), public(100, 21)], [100, u64::MAX]);
        far.receive();
        assert_eq!(public(300, 200), u64::MAX);
        far.receive();
        encode(300);
        assert_eq!(public(300, 201), 300);
    }
}
