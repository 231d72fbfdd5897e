//! Makes every transport report arrivals, so that the gateway has one way to take input.
//!
//! Rialto's own transports report arrivals, and all calls pass through. A library user's transport
//! has only events. Its arrivals are derived from those: connections in the order of their
//! `Readable` events, then datagrams, all with the time of the poll.

use std::net::SocketAddrV4;
use std::time::Instant;
use std::{fmt, io};

use rialto_net::device::RX_BURST_MAX;
use rialto_net::{Arrival, ConnectionId, NetEvent, TimestampSource, Transport};
use rialto_protocol::types::Nanos;
use rialto_runtime::sys::tcp::TcpInfo;

use super::intake::NET_EVENTS_PER_CYCLE_MAX;

/// Datagrams of a library user's transport that are taken after one poll.
const DATAGRAMS_PER_POLL_MAX: usize = 2 * RX_BURST_MAX;

/// A transport that reports arrivals, whether or not `T` does.
pub(super) struct WithArrivals<T> {
    inner: T,
    source: Source,
}

/// Where the arrivals come from.
enum Source {
    /// The transport reports them, with times from this source.
    Transport(TimestampSource),
    /// They are derived from the transport's events.
    Events(Derived),
}

/// How far the input of the last poll has been turned into arrivals.
#[derive(Default)]
struct Derived {
    polled_at: Nanos,
    /// An event that was taken from the transport, and that the gateway has yet to get.
    event: Option<NetEvent>,
    events_left: usize,
    datagrams_left: usize,
    /// Whether the gateway serves UDP. Otherwise datagrams stay in the transport.
    takes_datagrams: bool,
}

impl Derived {
    fn begin_poll(&mut self, now: Nanos) {
        self.polled_at = now;
        self.events_left = NET_EVENTS_PER_CYCLE_MAX;
        self.datagrams_left = if self.takes_datagrams { DATAGRAMS_PER_POLL_MAX } else { 0 };
    }

    /// The arrival that the next event stands for, if any. The gateway must take that event before
    /// it gets a further arrival, so both keep the transport's order.
    fn next_arrival(&mut self, transport: &mut impl Transport) -> Option<Arrival> {
        if self.event.is_some() {
            return None;
        }
        if self.events_left > 0 {
            self.events_left -= 1;
            self.event = transport.next_event();
            match self.event {
                Some(NetEvent::Readable(id)) => {
                    return Some(Arrival::Bytes {
                        connection: id,
                        unread: transport.received(id).len(),
                    });
                }
                Some(_) => return None,
                None => self.events_left = 0,
            }
        }
        // Only `next_datagram` can tell whether there is one. It ends this series if there is not.
        self.datagrams_left = self.datagrams_left.checked_sub(1)?;
        Some(Arrival::Datagram)
    }
}

impl<T: Transport> WithArrivals<T> {
    pub(super) fn new(mut inner: T, takes_datagrams: bool) -> Self {
        let source = match inner.report_arrivals() {
            Some(timestamps) => Source::Transport(timestamps),
            None => Source::Events(Derived { takes_datagrams, ..Derived::default() }),
        };
        Self { inner, source }
    }

    /// The number of a connection's unread bytes, of which arrivals have `reported` this many. A
    /// library user's transport may show a long input piece by piece, with one event for all of it.
    #[inline]
    pub(super) fn unread_bytes(&mut self, connection: ConnectionId, reported: usize) -> usize {
        match self.source {
            Source::Transport(_) => reported,
            Source::Events(_) => self.inner.received(connection).len(),
        }
    }
}

#[deny(clippy::missing_trait_methods, reason = "a default method would hide the inner transport's")]
impl<T: Transport> Transport for WithArrivals<T> {
    #[inline]
    fn poll(&mut self, now: Nanos) -> usize {
        if let Source::Events(derived) = &mut self.source {
            derived.begin_poll(now);
        }
        self.inner.poll(now)
    }

    /// `None` if the arrivals are derived: their times are then comparable with no other gateway's.
    fn report_arrivals(&mut self) -> Option<TimestampSource> {
        match self.source {
            Source::Transport(timestamps) => Some(timestamps),
            Source::Events(_) => None,
        }
    }

    #[inline]
    fn next_arrival(&mut self) -> Option<(Arrival, Nanos)> {
        match &mut self.source {
            Source::Transport(_) => self.inner.next_arrival(),
            Source::Events(derived) => {
                let arrival = derived.next_arrival(&mut self.inner)?;
                Some((arrival, derived.polled_at))
            }
        }
    }

    #[inline]
    fn next_event(&mut self) -> Option<NetEvent> {
        match &mut self.source {
            Source::Transport(_) => self.inner.next_event(),
            Source::Events(derived) => derived.event.take(),
        }
    }

    #[inline]
    fn next_datagram(&mut self) -> Option<(SocketAddrV4, &[u8])> {
        let datagram = self.inner.next_datagram();
        if datagram.is_none()
            && let Source::Events(derived) = &mut self.source
        {
            derived.datagrams_left = 0;
        }
        datagram
    }

    // All further methods only pass the call on.

    fn open(&mut self) -> io::Result<()> {
        self.inner.open()
    }

    fn shut(&mut self) {
        self.inner.shut();
    }

    fn stand_by(&mut self, now: Nanos) {
        self.inner.stand_by(now);
    }

    #[inline]
    fn is_between_polls(&mut self, now: Nanos) -> bool {
        self.inner.is_between_polls(now)
    }

    #[inline]
    fn confirm(&mut self) {
        self.inner.confirm();
    }

    #[inline]
    fn watermark(&self) -> Nanos {
        self.inner.watermark()
    }

    #[inline]
    fn received(&mut self, connection: ConnectionId) -> &[u8] {
        self.inner.received(connection)
    }

    #[inline]
    fn consume(&mut self, connection: ConnectionId, count: usize) {
        self.inner.consume(connection, count);
    }

    #[inline]
    fn send(&mut self, connection: ConnectionId, bytes: &[u8]) -> bool {
        self.inner.send(connection, bytes)
    }

    fn send_room(&self, connection: ConnectionId) -> usize {
        self.inner.send_room(connection)
    }

    fn tcp_info(&mut self, connection: ConnectionId) -> Option<TcpInfo> {
        self.inner.tcp_info(connection)
    }

    #[inline]
    fn first_stamp(&self) -> Option<u64> {
        self.inner.first_stamp()
    }

    fn arrival(&mut self, stamp: u64) -> Option<Instant> {
        self.inner.arrival(stamp)
    }

    fn close(&mut self, connection: ConnectionId) {
        self.inner.close(connection);
    }

    fn abort(&mut self, connection: ConnectionId) {
        self.inner.abort(connection);
    }

    #[inline]
    fn flush(&mut self, now: Nanos) -> usize {
        self.inner.flush(now)
    }

    #[inline]
    fn publish(&mut self, now: Nanos) {
        self.inner.publish(now);
    }

    #[inline]
    fn send_datagram(&mut self, to: SocketAddrV4, payload: &[u8]) -> bool {
        self.inner.send_datagram(to, payload)
    }

    #[inline]
    fn queue_datagram(&mut self, to: SocketAddrV4, payload: &[u8]) -> bool {
        self.inner.queue_datagram(to, payload)
    }
}

/// The node's log shows the transport itself.
impl<T: fmt::Debug> fmt::Debug for WithArrivals<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.inner.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;
    use std::net::Ipv4Addr;

    use super::*;

    const PEER: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 40_000);
    const NOW: Nanos = Nanos::SECOND;

    /// A library user's transport, on which each connection has five unread bytes.
    #[derive(Default)]
    struct EventsOnly {
        events: VecDeque<NetEvent>,
        datagrams: usize,
    }

    impl Transport for EventsOnly {
        fn poll(&mut self, _: Nanos) -> usize {
            0
        }

        fn next_event(&mut self) -> Option<NetEvent> {
            self.events.pop_front()
        }

        fn received(&mut self, _: ConnectionId) -> &[u8] {
            b"order"
        }

        fn next_datagram(&mut self) -> Option<(SocketAddrV4, &[u8])> {
            self.datagrams = self.datagrams.checked_sub(1)?;
            Some((PEER, b"order"))
        }

        fn send(&mut self, _: ConnectionId, _: &[u8]) -> bool {
            false
        }

        fn send_room(&self, _: ConnectionId) -> usize {
            0
        }

        fn send_datagram(&mut self, _: SocketAddrV4, _: &[u8]) -> bool {
            false
        }

        fn flush(&mut self, _: Nanos) -> usize {
            0
        }

        fn consume(&mut self, _: ConnectionId, _: usize) {}
        fn close(&mut self, _: ConnectionId) {}
        fn abort(&mut self, _: ConnectionId) {}
        fn publish(&mut self, _: Nanos) {}
    }

    #[derive(Debug, PartialEq, Eq)]
    enum Input {
        Arrival(Arrival),
        Event(NetEvent),
    }

    /// Polls, and takes all input as the gateway does.
    fn poll(transport: &mut WithArrivals<EventsOnly>) -> Vec<Input> {
        transport.poll(NOW);
        let mut input = Vec::new();
        loop {
            while let Some((arrival, time)) = transport.next_arrival() {
                assert_eq!(time, NOW);
                if arrival != Arrival::Datagram || transport.next_datagram().is_some() {
                    input.push(Input::Arrival(arrival));
                }
            }
            let Some(event) = transport.next_event() else { return input };
            input.push(Input::Event(event));
        }
    }

    fn id(slot: u32) -> ConnectionId {
        ConnectionId { slot, generation: 0 }
    }

    #[test]
    fn derived_arrivals_keep_the_order_of_the_events_and_datagrams_follow() {
        let events = [NetEvent::Closed(id(0)), NetEvent::Readable(id(1)), NetEvent::Ended(id(1))];
        let inner = EventsOnly { events: events.into(), datagrams: 1 };
        let expected = [
            Input::Event(events[0]),
            Input::Arrival(Arrival::Bytes { connection: id(1), unread: 5 }),
            Input::Event(events[1]),
            Input::Event(events[2]),
            Input::Arrival(Arrival::Datagram),
        ];
        assert_eq!(poll(&mut WithArrivals::new(inner, true)), expected);
    }

    #[test]
    fn a_flood_of_events_leaves_datagrams_their_share_of_a_poll() {
        let events = vec![NetEvent::Writable(id(0)); NET_EVENTS_PER_CYCLE_MAX + 1].into();
        let inner = EventsOnly { events, datagrams: DATAGRAMS_PER_POLL_MAX + 1 };
        let mut transport = WithArrivals::new(inner, true);
        assert_eq!(poll(&mut transport).len(), NET_EVENTS_PER_CYCLE_MAX + DATAGRAMS_PER_POLL_MAX);
        assert_eq!(poll(&mut transport).len(), 2);
    }

    #[test]
    fn a_gateway_without_udp_takes_no_datagrams() {
        let inner = EventsOnly { datagrams: 1, ..EventsOnly::default() };
        assert_eq!(poll(&mut WithArrivals::new(inner, false)), []);
    }
}
