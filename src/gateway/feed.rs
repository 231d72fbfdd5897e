//! Public data first: sends the feed's datagrams, and holds the reports of a trade back until the
//! feed has it. Otherwise one resting share would buy news of a trade ahead of the market.

use rialto_event_store::Frame;
use rialto_net::{Datagram, Transport};
use rialto_protocol::types::event::{EventHeader, Executed};
use rialto_protocol::types::{Nanos, PortKind, Position, Record as _};
use rialto_runtime::agent::Progress;
use rialto_runtime::log::{info, warn};
use rialto_runtime::ring::Consumer;

/// Datagrams sent at once.
const DATAGRAMS_PER_CYCLE_MAX: usize = 32;
/// Reports stop waiting for a device that has had a backlog for this long: a slow or broken line of
/// the feed must not keep brokers from their answers.
const REFUSED_TIME_MAX: Nanos = Nanos::from_millis(20);

/// Sends the publisher's datagrams through the device of a gateway.
#[derive(Debug)]
pub(super) struct FeedRelay {
    datagrams: Consumer,
    /// When the device first refused a datagram of the present backlog.
    refused_since: Option<Nanos>,
    /// Whether reports leave without waiting, until the feed has caught up with them.
    is_bypassed: bool,
}

impl FeedRelay {
    pub(super) const fn new(datagrams: Consumer) -> Self {
        Self { datagrams, refused_since: None, is_bypassed: false }
    }

    /// Drops the datagrams of an earlier leadership: they are outdated.
    pub(super) fn clear(&mut self) {
        while self.datagrams.peek().is_some() {
            self.datagrams.pop();
        }
        self.refused_since = None;
    }

    /// Sends waiting datagrams, and tells all gateways how far the event log is public. This
    /// gateway has `reported` the events before that position.
    pub(super) fn send<T: Transport>(
        &mut self,
        transport: &mut T,
        progress: &Progress,
        reported: Position,
        now: Nanos,
    ) -> usize {
        // Read first: the datagrams of all events before it are in the ring by then.
        let encoded = progress.encoded.get();
        let mut sent = 0;
        while sent < DATAGRAMS_PER_CYCLE_MAX
            && let Some(message) = self.datagrams.peek()
            && Datagram::read(message).is_none_or(|(to, bytes)| transport.queue_datagram(to, bytes))
        {
            self.datagrams.pop();
            sent += 1;
        }
        let is_all = self.datagrams.peek().is_none();
        if sent > 0 {
            transport.flush(now);
        }
        if is_all {
            self.refused_since = None;
        } else if sent < DATAGRAMS_PER_CYCLE_MAX
            && now.since(*self.refused_since.get_or_insert(now)) >= REFUSED_TIME_MAX
            && !std::mem::replace(&mut self.is_bypassed, true)
        {
            warn!("the feed's line is slow or down, so trades are reported before it: check it");
            progress.public.set(u64::MAX);
        }
        if is_all && self.is_bypassed && encoded >= reported.0 {
            self.is_bypassed = false;
            info!("the feed has caught up, and has trades before their reports again");
        }
        if is_all && !self.is_bypassed && progress.public.get() != encoded {
            progress.public.set(encoded);
        }
        sent
    }
}

/// Decides whether a gateway may report the events of a frame.
#[derive(Debug, Default)]
pub(super) struct FeedFirstGate {
    /// Whether the log's next frame has a trade that the feed lacked at the last look.
    pub(super) holds: bool,
}

impl FeedFirstGate {
    /// The gate of a gateway for this kind of port. Operators do not trade, so theirs has none.
    pub(super) fn of(serves: PortKind) -> Option<Self> {
        (serves != PortKind::Admin).then(Self::default)
    }

    #[inline]
    pub(super) fn lets_pass(&mut self, frame: &Frame<'_>, progress: &Progress) -> bool {
        let has_trade = || {
            let mut records = frame.records().map_while(Result::ok);
            records
                .any(|it| EventHeader::view(it.lines).is_some_and(|it| it.kind == Executed::KIND))
        };
        self.holds = progress.public.get() < frame.end().0 && (self.holds || has_trade());
        !self.holds
    }
}

#[cfg(test)]
mod tests {
    use rialto_net::{DATAGRAM_LINES_MAX, Device as _, MemoryDevice, Stack, StackConfig};
    use rialto_runtime::counters::CounterBlock;
    use rialto_runtime::ring::ring;

    use super::*;

    #[test]
    fn reports_do_not_wait_for_a_slow_feed_until_it_has_caught_up() {
        let (near, mut far) = MemoryDevice::pair(1);
        let config = StackConfig::new([10, 9, 0, 1].into(), 24, 9_001);
        let mut stack = Stack::new(config, near, CounterBlock::none()).unwrap();
        let (mut publisher, datagrams) = ring(64, DATAGRAM_LINES_MAX);
        let (mut relay, progress) = (FeedRelay::new(datagrams), Progress::default());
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
