//! Receives the market data feed: joins its multicast group and puts the messages in order.
//!
//! Missing messages are counted, not requested again. The contents of messages are not interpreted.

use std::collections::BTreeSet;
use std::io;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, UdpSocket};
use std::time::{Duration, Instant};

use rialto_protocol::types::SessionId;
use rialto_protocol::wire::mold::{Body, Packet};
use socket2::{Domain, Protocol, Socket, Type};

use super::ClientError;

/// Size of the receive buffer to request. The kernel silently limits it to `net.core.rmem_max`.
const RECEIVE_BUFFER_BYTES: usize = 256 << 20;
/// Larger than any UDP datagram.
const DATAGRAM_BYTES_MAX: usize = 1 << 16;
/// A quiet feed has a heartbeat each second.
const SILENCE_MAX: Duration = Duration::from_millis(1_100);

/// One item of the feed, in feed order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FeedItem<'a> {
    /// A new session began. All items that follow belong to it.
    SessionBegan(SessionId),
    /// Messages are missing.
    Gap {
        /// Sequence number of the first missing message.
        first: u64,
        /// Number of missing messages.
        count: u64,
    },
    /// The next message.
    Message {
        /// The message's sequence number.
        sequence: u64,
        /// The message's bytes.
        message: &'a [u8],
    },
    /// The session is complete.
    EndOfSession,
}

/// Counters of one session.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FeedCounters {
    /// Messages delivered.
    pub messages: u64,
    /// Gaps, each of one or more missing messages.
    pub gaps: u64,
    /// Missing messages in all gaps.
    pub missing: u64,
    /// Messages that were already delivered, or that arrived after their gap was reported.
    pub duplicates: u64,
    /// Datagrams that are not MoldUDP64, or that belong to an earlier session. A session of which
    /// only the end is heard counts as an earlier one.
    pub strangers: u64,
}

/// Puts the messages of a session in order.
#[derive(Debug)]
pub struct FeedOrder {
    from_start: bool,
    session: Option<SessionId>,
    /// Sequence number of the first message that was received or reported missing.
    first: u64,
    next: u64,
    ended: bool,
    counters: FeedCounters,
}

impl FeedOrder {
    /// Creates the order before the first datagram. With `from_start`, the messages sent before the
    /// first datagram count as missing; without it, the feed begins at that datagram.
    #[must_use]
    pub fn new(from_start: bool) -> Self {
        let counters = FeedCounters::default();
        Self { from_start, session: None, first: 1, next: 1, ended: false, counters }
    }

    /// Continues `session` after a snapshot. `next` is the first message that is not in the
    /// snapshot; earlier ones do not count as missing.
    pub(super) fn behind(session: SessionId, next: u64) -> Self {
        Self { session: Some(session), next, ..Self::new(true) }
    }

    /// Begins a session at its first message.
    pub(super) fn begin(&mut self, session: SessionId, mut each: impl FnMut(FeedItem<'_>)) {
        let from_start = self.from_start;
        *self = Self { session: Some(session), ..Self::new(from_start) };
        each(FeedItem::SessionBegan(session));
    }

    /// Counts a datagram that does not belong to the session.
    pub(super) const fn refuse(&mut self) {
        self.counters.strangers += 1;
    }

    /// Processes one datagram and passes each resulting item to `each`, in feed order.
    pub fn take(&mut self, datagram: &[u8], mut each: impl FnMut(FeedItem<'_>)) {
        let Ok(packet) = Packet::parse(datagram) else {
            self.counters.strangers += 1;
            return;
        };
        match self.session {
            Some(current) if packet.session == current => {}
            current if is_of_the_past(&packet, current) => {
                self.counters.strangers += 1;
                return;
            }
            known => {
                let came_in_late = known.is_none() && !self.from_start;
                self.begin(packet.session, &mut each);
                if came_in_late {
                    (self.first, self.next) = (packet.sequence, packet.sequence);
                }
            }
        }
        if packet.sequence > self.next {
            let first = self.next;
            let count = packet.sequence - self.next;
            self.counters.gaps += 1;
            self.counters.missing += count;
            self.next = packet.sequence;
            each(FeedItem::Gap { first, count });
        }
        match packet.body {
            Body::Heartbeat => {}
            Body::EndOfSession if self.ended => {}
            Body::EndOfSession => {
                self.ended = true;
                each(FeedItem::EndOfSession);
            }
            Body::Messages(messages) => {
                for (message, sequence) in messages.zip(packet.sequence..) {
                    if sequence < self.next {
                        self.counters.duplicates += 1;
                        continue;
                    }
                    self.next = sequence + 1;
                    self.counters.messages += 1;
                    each(FeedItem::Message { sequence, message });
                }
            }
        }
    }

    /// The current session; `None` before the first datagram.
    #[must_use]
    pub fn session(&self) -> Option<SessionId> {
        self.session
    }

    /// Sequence number of the next expected message.
    #[must_use]
    pub fn next_sequence(&self) -> u64 {
        self.next
    }

    /// Counters of the current session.
    #[must_use]
    pub fn counters(&self) -> FeedCounters {
        self.counters
    }

    /// Whether all messages of the session up to now were delivered.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.first == 1 && self.counters.gaps == 0
    }
}

/// Whether a packet is of a session before the `current` one. A subscriber without a session waits
/// for the next, so it must not begin with one that has already ended.
pub(super) fn is_of_the_past(packet: &Packet<'_>, current: Option<SessionId>) -> bool {
    match current {
        // Session ids rise with each trading day and each generation.
        Some(current) => packet.session < current,
        None => matches!(packet.body, Body::EndOfSession),
    }
}

/// A socket that has joined the feed's multicast group.
#[derive(Debug)]
pub struct FeedSocket {
    socket: UdpSocket,
    receive_buffer_bytes: usize,
    wait: Option<Duration>,
    datagram: Box<[u8]>,
}

impl FeedSocket {
    /// Joins `group` on the interface that has the address `interface`.
    ///
    /// # Errors
    /// [`ClientError`].
    pub fn join(group: SocketAddrV4, interface: Ipv4Addr) -> Result<Self, ClientError> {
        if !group.ip().is_multicast() {
            return Err(ClientError::NotMulticast(*group.ip()));
        }
        Self::open(group, Some(interface))
    }

    /// Receives a feed that is sent to this address of the host, as a sandbox can.
    ///
    /// # Errors
    /// [`ClientError`].
    #[doc(hidden)]
    pub fn unicast(address: SocketAddrV4) -> Result<Self, ClientError> {
        Self::open(address, None)
    }

    fn open(group: SocketAddrV4, interface: Option<Ipv4Addr>) -> Result<Self, ClientError> {
        let io = |action| move |source| ClientError::Io { action, source };
        let socket = Socket::new(Domain::IPV4, Type::DGRAM, Some(Protocol::UDP))
            .map_err(io("create a UDP socket"))?;
        socket.set_reuse_address(true).map_err(io("share the feed's port"))?;
        socket.set_recv_buffer_size(RECEIVE_BUFFER_BYTES).map_err(io("size the receive buffer"))?;
        let receive_buffer_bytes =
            socket.recv_buffer_size().map_err(io("read the receive buffer's size"))?;
        // A socket that is bound to the group gets no datagrams of other groups on the same port.
        socket.bind(&group.into()).map_err(io("bind to the feed's group"))?;
        interface
            .map_or(Ok(()), |interface| socket.join_multicast_v4(group.ip(), &interface))
            .map_err(io("join the feed's group on the interface with that address"))?;
        let datagram = vec![0; DATAGRAM_BYTES_MAX].into_boxed_slice();
        Ok(Self { socket: socket.into(), receive_buffer_bytes, wait: None, datagram })
    }

    /// The senders of feeds to the group. Listens until each has had the time for a heartbeat
    /// since the socket `joined`, and reads one waiting datagram even if that time has passed.
    #[doc(hidden)]
    #[must_use]
    pub fn senders(mut self, joined: Instant) -> BTreeSet<SocketAddrV4> {
        let mut senders = BTreeSet::new();
        loop {
            let left = SILENCE_MAX.saturating_sub(joined.elapsed());
            if self.socket.set_read_timeout(Some(left.max(Duration::from_millis(1)))).is_ok()
                && let Ok((size, SocketAddr::V4(from))) = self.socket.recv_from(&mut self.datagram)
                && Packet::parse(&self.datagram[..size]).is_ok()
            {
                senders.insert(from);
            }
            if left.is_zero() {
                return senders;
            }
        }
    }

    pub(super) fn into_socket(self) -> UdpSocket {
        self.socket
    }

    /// Size of the receive buffer in bytes, as the kernel reports it.
    #[must_use]
    pub fn receive_buffer_bytes(&self) -> usize {
        self.receive_buffer_bytes
    }

    /// Waits up to `timeout`, which must not be zero, for the next datagram.
    ///
    /// # Errors
    /// [`ClientError`].
    pub fn receive(&mut self, timeout: Duration) -> Result<Option<&[u8]>, ClientError> {
        let io = |source| ClientError::Io { action: "receive from the feed", source };
        if self.wait != Some(timeout) {
            self.socket.set_read_timeout(Some(timeout)).map_err(io)?;
            self.wait = Some(timeout);
        }
        match self.socket.recv(&mut self.datagram) {
            Ok(size) => Ok(Some(&self.datagram[..size])),
            Err(error) => match error.kind() {
                io::ErrorKind::WouldBlock
                | io::ErrorKind::TimedOut
                | io::ErrorKind::Interrupted => Ok(None),
                _ => Err(io(error)),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use rialto_protocol::wire::mold::{PacketBuilder, end_of_session, heartbeat};

    use super::*;

    fn day(generation: u8) -> SessionId {
        SessionId::new(&format!("261122{generation:04}")).unwrap()
    }

    fn datagram(session: SessionId, sequence: u64, messages: &[&str]) -> Vec<u8> {
        let mut builder = PacketBuilder::new(session, sequence);
        for message in messages {
            builder.push(message.as_bytes()).unwrap();
        }
        builder.packet().to_vec()
    }

    /// The items of the datagrams, one word each.
    fn transcript(order: &mut FeedOrder, datagrams: &[Vec<u8>]) -> String {
        let mut words = Vec::new();
        for datagram in datagrams {
            order.take(datagram, |item| {
                words.push(match item {
                    FeedItem::SessionBegan(session) => format!("began:{session}"),
                    FeedItem::Gap { first, count } => format!("gap:{first}+{count}"),
                    FeedItem::Message { sequence, message } => {
                        format!("{sequence}:{}", str::from_utf8(message).unwrap())
                    }
                    FeedItem::EndOfSession => "end".to_owned(),
                });
            });
        }
        words.join(" ")
    }

    #[test]
    fn messages_come_out_in_order_and_once() {
        let mut order = FeedOrder::new(true);
        let told = transcript(
            &mut order,
            &[
                datagram(day(1), 1, &["a", "b"]),
                datagram(day(1), 1, &["a", "b"]),
                datagram(day(1), 2, &["b", "c"]),
                heartbeat(day(1), 4).to_vec(),
                end_of_session(day(1), 4).to_vec(),
                end_of_session(day(1), 4).to_vec(),
            ],
        );
        assert_eq!(told, "began:2611220001 1:a 2:b 3:c end");
        let counters = FeedCounters { messages: 3, duplicates: 3, ..FeedCounters::default() };
        assert_eq!(order.counters(), counters);
        assert!(order.is_complete());
    }

    #[test]
    fn a_lost_datagram_is_a_gap() {
        let mut order = FeedOrder::new(true);
        let told = transcript(
            &mut order,
            &[
                datagram(day(1), 1, &["a"]),
                datagram(day(1), 4, &["d"]),
                datagram(day(1), 2, &["b", "c"]),
            ],
        );
        assert_eq!(told, "began:2611220001 1:a gap:2+2 4:d");
        let FeedCounters { gaps, missing, duplicates, .. } = order.counters();
        assert_eq!((gaps, missing, duplicates), (1, 2, 2));
        assert!(!order.is_complete());
    }

    #[test]
    fn heartbeats_and_end_of_session_reveal_lost_messages() {
        let mut order = FeedOrder::new(true);
        let told = transcript(
            &mut order,
            &[heartbeat(day(1), 3).to_vec(), end_of_session(day(1), 5).to_vec()],
        );
        assert_eq!(told, "began:2611220001 gap:1+2 gap:3+2 end");
    }

    #[test]
    fn a_late_subscriber_has_no_gap_but_is_not_complete() {
        let mut order = FeedOrder::new(false);
        assert_eq!(transcript(&mut order, &[datagram(day(1), 9, &["i"])]), "began:2611220001 9:i");
        assert_eq!((order.counters().gaps, order.is_complete()), (0, false));
    }

    #[test]
    fn a_new_session_begins_at_one_and_ends_the_old_one() {
        let mut order = FeedOrder::new(false);
        let told = transcript(
            &mut order,
            &[
                datagram(day(1), 9, &["i"]),
                datagram(day(2), 2, &["b"]),
                datagram(day(1), 10, &["j"]),
            ],
        );
        assert_eq!(told, "began:2611220001 9:i began:2611220002 gap:1+1 2:b");
        assert_eq!(order.counters().strangers, 1);
    }

    #[test]
    fn a_subscriber_that_hears_only_the_end_of_a_session_waits_for_the_next() {
        let told = transcript(
            &mut FeedOrder::new(true),
            &[end_of_session(day(1), 9).to_vec(), datagram(day(2), 1, &["a"])],
        );
        assert_eq!(told, "began:2611220002 1:a");
    }

    #[test]
    fn a_datagram_of_another_protocol_is_counted() {
        let mut order = FeedOrder::new(true);
        assert_eq!(transcript(&mut order, &[b"hello".to_vec()]), "");
        assert_eq!(order.counters().strangers, 1);
    }

    #[test]
    fn a_joined_socket_receives_the_groups_datagrams() {
        let group = SocketAddrV4::new(Ipv4Addr::new(239, 255, 77, 1), 45_871);
        let mut socket = FeedSocket::join(group, Ipv4Addr::LOCALHOST).unwrap();
        assert!(socket.receive_buffer_bytes() > 0);
        let sender = Socket::new(Domain::IPV4, Type::DGRAM, None).unwrap();
        sender.set_multicast_if_v4(&Ipv4Addr::LOCALHOST).unwrap();
        let sent = heartbeat(day(1), 1);
        sender.send_to(&sent, &group.into()).unwrap();
        let received = socket.receive(Duration::from_mins(1)).unwrap();
        assert_eq!(received, Some(&sent[..]));
        assert_eq!(socket.receive(Duration::from_millis(1)).unwrap(), None);
    }

    #[test]
    fn a_unicast_address_is_refused() {
        let address = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 45_872);
        let error = FeedSocket::join(address, Ipv4Addr::LOCALHOST).unwrap_err();
        assert_matches!(error, ClientError::NotMulticast(Ipv4Addr::LOCALHOST));
    }

    #[test]
    fn a_feed_can_be_sent_to_one_address() {
        let mut socket = FeedSocket::unicast(SocketAddrV4::new(Ipv4Addr::LOCALHOST, 0)).unwrap();
        let (sender, sent) = (UdpSocket::bind("127.0.0.1:0").unwrap(), heartbeat(day(1), 1));
        sender.send_to(&sent, socket.socket.local_addr().unwrap()).unwrap();
        assert_eq!(socket.receive(Duration::from_mins(1)).unwrap(), Some(&sent[..]));
    }
}
