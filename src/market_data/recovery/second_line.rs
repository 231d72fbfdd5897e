//! A second line of the feed: the same messages sent to another group, over the kernel's sockets,
//! by any node that has the event log. Subscribers use the first copy of each message that arrives.

use std::io;
use std::net::{Ipv4Addr, SocketAddrV4, UdpSocket};
use std::time::{Duration, Instant};

use rialto_event_store::{Reader, StoreError};
use rialto_net::{DATAGRAM_LINES_MAX, Datagram};
use rialto_protocol::types::Nanos;
use rialto_runtime::agent::{Agent as _, AgentError, ReadyFlag, StopFlag};
use rialto_runtime::counters::CounterBlock;
use rialto_runtime::ring::{Consumer, ring};
use socket2::SockRef;

use crate::{MarketData, MarketDataConfig};

/// Lines in the ring between the publisher and the socket: 1 MiB.
const RING_LINES: usize = 16 * 1024;
/// Pause after a turn without work: it doubles from the minimum to the maximum until there is work.
const PAUSE_MIN: Duration = Duration::from_micros(50);
const PAUSE_MAX: Duration = Duration::from_millis(10);

/// Sends the second line.
#[derive(Debug)]
pub struct SecondLine {
    socket: UdpSocket,
    feed: MarketData,
    datagrams: Consumer,
}

impl SecondLine {
    /// Creates a sender of the feed of `events` to `group`.
    ///
    /// # Errors
    /// If the log cannot be read.
    pub fn new(
        socket: UdpSocket,
        group: SocketAddrV4,
        price_decimals: u8,
        events: Reader,
        published: CounterBlock,
    ) -> Result<Self, StoreError> {
        let (feed, datagrams) = line(group, price_decimals, events, published)?;
        Ok(Self { socket, feed, datagrams })
    }

    /// Makes it wait until its host has caught up with its cluster.
    #[doc(hidden)]
    #[must_use]
    pub fn after(mut self, caught_up: Option<ReadyFlag>) -> Self {
        self.feed.caught_up = caught_up;
        self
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

/// A publisher of the current day of `events` that runs whoever leads, and the ring of its
/// datagrams.
pub(super) fn line(
    group: SocketAddrV4,
    price_decimals: u8,
    events: Reader,
    published: CounterBlock,
) -> Result<(MarketData, Consumer), StoreError> {
    let (out, datagrams) = ring(RING_LINES, DATAGRAM_LINES_MAX);
    let config = MarketDataConfig { group, term: 0, ready: ReadyFlag::default() };
    let feed = MarketData::new(config, events, out, published);
    Ok((feed.with_price_decimals(price_decimals).whoever_leads()?, datagrams))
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
