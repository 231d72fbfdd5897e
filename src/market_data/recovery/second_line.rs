//! A second line of the feed: the same messages sent to another group, over the kernel's sockets,
//! by any node that has the event log. Subscribers use the first copy of each message that arrives.

use std::io;
use std::net::{Ipv4Addr, SocketAddrV4, UdpSocket};
use std::sync::Arc;
use std::time::{Duration, Instant};

use rialto_event_store::{Reader, StoreError};
use rialto_net::{DATAGRAM_LINES_MAX, Datagram};
use rialto_protocol::types::Nanos;
use rialto_runtime::agent::{Agent as _, AgentError, ReadyFlag, StopFlag};
use rialto_runtime::counters::CounterBlock;
use rialto_runtime::ring::{Consumer, ring};
use socket2::SockRef;

use crate::{FeedStart, MarketData, MarketDataParts, Publishes};

/// Lines in the ring between the publisher and the socket: 1 MiB.
const RING_LINES: usize = 16 * 1024;
/// Pause after a turn without work: it doubles from the minimum to the maximum until there is work.
const PAUSE_MIN: Duration = Duration::from_micros(50);
const PAUSE_MAX: Duration = Duration::from_millis(10);

/// All that a [`SecondLine`] needs.
#[derive(Debug)]
pub struct SecondLineParts {
    /// The socket from [`open_second_line`].
    pub socket: UdpSocket,
    /// The line's multicast group and port.
    pub group: SocketAddrV4,
    /// The decimals of prices.
    pub price_decimals: u8,
    /// The event log.
    pub events: Reader,
    /// The service waits until this is set, when its host has caught up with its cluster.
    pub caught_up: Option<ReadyFlag>,
    /// The block for [`FeedCounters`](crate::FeedCounters).
    pub published: CounterBlock,
}

/// Sends the second line.
#[derive(Debug)]
pub struct SecondLine {
    socket: UdpSocket,
    feed: MarketData,
    datagrams: Consumer,
}

impl SecondLine {
    /// Creates the sender, near the end of the event log.
    ///
    /// # Errors
    /// If the log cannot be read.
    pub fn open(parts: SecondLineParts) -> Result<Self, StoreError> {
        let SecondLineParts { socket, group, price_decimals, events, caught_up, published } = parts;
        let (feed, datagrams) = open_line(group, price_decimals, events, caught_up, published)?;
        Ok(Self { socket, feed, datagrams })
    }

    /// Sends until `stop` is set.
    ///
    /// # Errors
    /// If the log cannot be read.
    pub fn run(mut self, stop: &StopFlag) -> Result<(), AgentError> {
        let started = Instant::now();
        let mut pause = PAUSE_MIN;
        while !stop.is_set() {
            let now = u64::try_from(started.elapsed().as_nanos()).unwrap_or(u64::MAX);
            let work = self.feed.do_work(Nanos(now))?;
            while let Some((to, payload)) = self.datagrams.peek().and_then(Datagram::read) {
                let sent = self.socket.send_to(payload, to);
                drop(sent); // Subscribers request lost datagrams again.
                self.datagrams.pop();
            }
            if work > 0 {
                pause = PAUSE_MIN;
            } else {
                std::thread::sleep(pause);
                pause = (pause * 2).min(PAUSE_MAX);
            }
        }
        self.feed.on_close()
    }
}

/// Creates a publisher of the current day of `events` that runs whichever node leads, and the ring
/// of its datagrams.
pub(super) fn open_line(
    group: SocketAddrV4,
    price_decimals: u8,
    events: Reader,
    caught_up: Option<ReadyFlag>,
    published: CounterBlock,
) -> Result<(MarketData, Consumer), StoreError> {
    let (producer, consumer) = ring(RING_LINES, DATAGRAM_LINES_MAX);
    let feed = MarketData::open(MarketDataParts {
        group,
        price_decimals,
        events,
        start: FeedStart::NearEnd,
        publishes: Publishes::AtEndOfLog { caught_up },
        datagrams: producer,
        published,
        // No gateway waits for this line, and the first line counts the capped prices.
        ready: ReadyFlag::default(),
        progress: Arc::default(),
    })?;
    Ok((feed, consumer))
}

/// Opens the socket of a second line, which sends through the network interface with the address
/// `interface`.
///
/// # Errors
/// If the operating system refuses.
pub fn open_second_line(interface: Ipv4Addr, ttl: u8) -> io::Result<UdpSocket> {
    let socket = UdpSocket::bind(SocketAddrV4::new(interface, 0))?;
    let options = SockRef::from(&socket);
    options.set_multicast_if_v4(&interface)?;
    options.set_multicast_ttl_v4(u32::from(ttl))?;
    Ok(socket)
}
