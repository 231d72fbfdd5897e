//! The re-request server of the feed: it answers each MoldUDP64 request with one datagram.
//!
//! A request has 20 bytes and an answer up to 1,400, and UDP lets a sender forge its address. To be
//! of no use for amplification attacks, the server answers configured networks only, and limits the
//! rate of each source and the total rate.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::time::{Duration, Instant};

use rialto_event_store::{Reader, StoreError};
use rialto_net::ipv4::Ipv4Network;
use rialto_net::{Lasting, Rate, Recent};
use rialto_protocol::types::Nanos;
use rialto_protocol::wire::mold::{HEADER_BYTES, Request};
use rialto_runtime::agent::StopFlag;
use rialto_runtime::counters::{CounterBlock, CounterSet as _, counter_set};
use rialto_runtime::sys::network::datagrams::Asked;
use tracing::warn;

use super::lookup::{Lookup, Unanswered};

/// Settings of a re-request server.
#[derive(Clone, Debug)]
pub struct RequestsConfig {
    /// The networks whose requests are answered.
    pub allow: Vec<Ipv4Network>,
    /// Maximum number of requests per second answered to one address.
    pub per_source_max: u32,
    /// Maximum number of requests per second answered in total.
    pub total_max: u32,
    /// Decimals of the feed's prices.
    pub price_decimals: u8,
}

counter_set! {
    /// Counters of the re-request server.
    pub struct RequestsCounters {
        /// Requests answered.
        answered,
        /// Messages in the answers.
        messages,
        /// Datagrams from networks that are not allowed.
        denied,
        /// Requests above the rate of their source or the total rate.
        limited,
        /// Datagrams that are no valid request, or ask for no message.
        malformed,
        /// Requests for another session than the current one.
        other_session,
        /// Requests for messages that do not exist yet.
        ahead,
    }
}

/// How long the server waits for a request before it reads the log unasked.
const TURN: Duration = Duration::from_millis(50);
/// Maximum number of frames read before the server checks for requests again.
const FRAMES_MAX: usize = 4_096;
/// Maximum number of datagrams taken before the server reads the log again. A flood must not keep
/// it from noticing that it has to stop.
const DATAGRAMS_MAX: usize = 4_096;
/// Maximum number of sources remembered at a time. A forgotten source starts with a full allowance.
const SOURCES_MAX: usize = 8_192;
/// A burst may contain this fraction of a second's requests: 1/10.
const BURST_DIVISOR: u64 = 10;

/// The time at which a source has used up the allowance for its granted requests.
#[derive(Clone, Copy, Debug, Default)]
struct Paid(Nanos);

impl Lasting for Paid {
    fn until(&self) -> Nanos {
        self.0
    }
}

/// The re-request server.
#[derive(Debug)]
pub struct Requests {
    socket: UdpSocket,
    config: RequestsConfig,
    lookup: Lookup,
    per_source: Rate,
    total: Rate,
    sources: Recent<Paid>,
    paid: Nanos,
    started: Instant,
    counters: RequestsCounters,
    published: CounterBlock,
}

impl Requests {
    /// Creates a server that answers requests on `socket` from the log of `events`.
    ///
    /// # Errors
    /// If the log cannot be read.
    pub fn new(
        socket: UdpSocket,
        config: RequestsConfig,
        events: Reader,
        published: CounterBlock,
    ) -> Result<Self, StoreError> {
        let rate = |per_second: u32| {
            let per_second = u64::from(per_second.max(1));
            Rate::new(per_second, (per_second / BURST_DIVISOR).max(1))
        };
        Ok(Self {
            socket,
            lookup: Lookup::new(events, config.price_decimals)?,
            per_source: rate(config.per_source_max),
            total: rate(config.total_max),
            config,
            sources: Recent::new(SOURCES_MAX),
            paid: Nanos::ZERO,
            started: Instant::now(),
            counters: RequestsCounters::default(),
            published,
        })
    }

    /// Answers requests until `stop` is set.
    ///
    /// # Errors
    /// If the log cannot be read.
    pub fn run(mut self, stop: &StopFlag) -> Result<(), StoreError> {
        let mut datagram = [0; HEADER_BYTES + 1];
        let mut is_behind = true;
        while !stop.is_set() {
            let wait = if is_behind { Duration::from_nanos(1) } else { TURN };
            if let Err(error) = rialto_runtime::sys::network::wait::readable(&self.socket, wait) {
                warn!(%error, "the re-request server cannot wait for requests");
            }
            self.lookup.skip()?;
            is_behind = self.lookup.follow(FRAMES_MAX)? == FRAMES_MAX;
            for _ in 0..DATAGRAMS_MAX {
                let Ok((size, asked)) = Asked::receive(&self.socket, &mut datagram) else { break };
                match self.take(&datagram[..size], asked) {
                    // The node reports the damage, and the subscriber asks again.
                    Err(StoreError::Unreadable { .. }) => {}
                    taken => taken?,
                }
            }
            self.publish();
        }
        Ok(())
    }

    fn take(&mut self, datagram: &[u8], asked: Asked) -> Result<(), StoreError> {
        let now = self.now();
        let source = asked.from;
        if !self.config.allow.iter().any(|network| network.contains(*source.ip())) {
            self.counters.denied += 1;
            return Ok(());
        }
        let Ok(request) = Request::parse(datagram) else {
            self.counters.malformed += 1;
            return Ok(());
        };
        if !self.grants(*source.ip(), now) {
            self.counters.limited += 1;
            return Ok(());
        }
        if self.lookup.session().is_none_or(|(_, next)| request.sequence >= next) {
            // The messages may be in frames written since the log was last read.
            self.lookup.follow(FRAMES_MAX)?;
        }
        match self.lookup.answer(&request)? {
            Ok(mut packet) => {
                self.counters.messages += packet.next_sequence() - request.sequence;
                self.counters.answered += 1;
                let sent = asked.answer(&self.socket, packet.packet());
                drop(sent); // If it is lost, the subscriber asks again.
            }
            Err(Unanswered::Session) => self.counters.other_session += 1,
            Err(Unanswered::Ahead) => self.counters.ahead += 1,
            Err(Unanswered::Nothing) => self.counters.malformed += 1,
        }
        Ok(())
    }

    /// Whether one more request of a source is within the limits.
    fn grants(&mut self, source: Ipv4Addr, now: Nanos) -> bool {
        let paid = &mut self.sources.entry(u32::from(source).into()).0;
        self.per_source.take(paid, now) && self.total.take(&mut self.paid, now)
    }

    /// Time since the start, from a clock that never steps.
    fn now(&self) -> Nanos {
        Nanos(u64::try_from(self.started.elapsed().as_nanos()).unwrap_or(u64::MAX))
    }

    fn publish(&mut self) {
        if self.published.is_due(self.now()) {
            self.counters.publish(&mut self.published);
        }
    }
}

/// Opens the socket of a re-request server.
///
/// # Errors
/// If the operating system refuses.
pub fn open_requests(listen: SocketAddr) -> io::Result<UdpSocket> {
    let socket = UdpSocket::bind(listen)?;
    socket.set_nonblocking(true)?;
    Asked::enable(&socket)?;
    Ok(socket)
}
