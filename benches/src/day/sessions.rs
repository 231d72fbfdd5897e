//! The OUCH sessions, the subscriber and the echo of held rates. They share a thread, as they may
//! share a DPDK port.

use std::collections::VecDeque;
use std::net::Ipv4Addr;
use std::thread;
use std::time::{Duration, Instant};

use foldhash::HashMap;
use rialto::client::{FeedItem, FeedOrder};
use rialto_harness::Venue;
use rialto_runtime::sys::network::epoll::Epoll;
use rialto_runtime::sys::network::wait::readable;

use super::args::Backend;
use super::brokers::{IN_FLIGHT_MAX, log_in};
use super::flow::Flow;
use super::processes::POLL_INTERVAL;
use super::schedule::{Load, Schedule};
use super::venue::{BROKERS, ECHO_PORTS, OUCH_FIRMS, TIMEOUT, order_entry};
use super::{Failure, failure};
use crate::harness::distribution::{Distribution, Distributions};
use crate::harness::figures::float;
use crate::harness::nanos;
use crate::wire::client::PACKET_BYTES;
use crate::wire::ways::{KernelDatagrams, KernelWire, Wire};

/// At higher rates several requests of a session are due together.
const SENDS_PER_SECOND_MAX: u64 = 2_000;
/// With one request in flight, the node gets this time to finish its work on the last one.
const PAUSE: Duration = Duration::from_micros(20);
/// A DPDK port wakes nobody. Brokers that share their core poll it for this long after they have
/// sent, and then at this interval until they have their answers.
const NAP: Duration = Duration::from_micros(50);
/// The brokers' poll interval while they await no answer.
const IDLE_NAP: Duration = Duration::from_millis(1);
/// Each connection has a bit in a mask, which is also its token. The sessions have the first ones.
const ECHO: u64 = 1 << OUCH_FIRMS;
const FEED: u64 = ECHO << 1;

pub(super) struct Sessions {
    pub(super) flows: Vec<Flow<dyn Wire>>,
    echo: Box<dyn Wire>,
    feed: Box<dyn Wire>,
    /// None with a DPDK port.
    epoll: Option<Epoll>,
}

impl Sessions {
    pub(super) fn connect(backend: Backend, venue: &Venue) -> Result<Self, Failure> {
        let interface = match backend {
            Backend::Kernel => Ipv4Addr::LOCALHOST,
            Backend::Dpdk => BROKERS,
            Backend::Memif => return Self::over_memif(venue),
        };
        let (epoll, mut flows) = (Epoll::new()?, Vec::new());
        let connect = |from| KernelWire::connect(order_entry(venue), from);
        for (firm, session) in log_in(venue, connect)? {
            epoll.add(&session.wire.0, 1 << firm)?;
            flows.push(Flow::new(Box::new(session.wire) as Box<dyn Wire>, session.received, firm));
        }
        let echo = { ECHO_PORTS }.find_map(|from| connect(Some(from)).ok());
        let echo = echo.ok_or("the echo cannot connect")?;
        let feed = KernelDatagrams::join(venue.feed(), interface)?;
        epoll.add(&echo.0, ECHO).and(epoll.add(&feed.0, FEED))?;
        Ok(Self { flows, echo: Box::new(echo), feed: Box::new(feed), epoll: Some(epoll) })
    }

    #[cfg(feature = "dpdk")]
    fn over_memif(venue: &Venue) -> Result<Self, Failure> {
        use crate::wire::ways::{DpdkFeed, DpdkWire, open};

        let device = super::venue::memif("client");
        let host = open(&device, BROKERS, order_entry(venue)).map_err(failure)?;
        host.borrow_mut().subscribe(venue.feed());
        let mut port = crate::wire::client::FREE_PORT;
        let sessions = log_in(venue, |_| {
            port += 1;
            DpdkWire::connect(&host, port)
        })?;
        let flows = sessions
            .into_iter()
            .map(|(firm, it)| Flow::new(Box::new(it.wire) as Box<dyn Wire>, it.received, firm));
        let echo = Box::new(DpdkWire::connect(&host, ECHO_PORTS.start).map_err(failure)?);
        Ok(Self { flows: flows.collect(), echo, feed: Box::new(DpdkFeed(host)), epoll: None })
    }

    #[cfg(not(feature = "dpdk"))]
    fn over_memif(_: &Venue) -> Result<Self, Failure> {
        Err("this build has no DPDK: use --backend kernel".into())
    }
}

/// The sessions while they follow a schedule.
pub(super) struct Pass<'a> {
    sessions: &'a mut Sessions,
    schedule: &'a Schedule,
    spins: bool,
    /// The requests that were sent in the measured time.
    pub(super) requests: u64,
    answers: Distribution,
    echoes: Distribution,
    /// When the unanswered echoes were due, and the bytes that are back of the first.
    echoing: (VecDeque<Instant>, usize),
    pub(super) feed: FeedOrder,
    /// When some orders were due, and when the feed had them, by their reference numbers.
    due: Vec<(u64, Instant)>,
    seen: Vec<(u64, Instant)>,
    sent_at: Instant,
    /// When all connections are read next, which keeps them alive.
    sweep_at: Instant,
    /// Whether the last poll awaited an answer, which the feed follows.
    has_awaited: bool,
    buffer: [u8; 2_048],
}

impl<'a> Pass<'a> {
    pub(super) fn new(sessions: &'a mut Sessions, schedule: &'a Schedule, spins: bool) -> Self {
        Self {
            sessions,
            schedule,
            spins,
            requests: 0,
            answers: Distribution::default(),
            echoes: Distribution::default(),
            echoing: Default::default(),
            feed: FeedOrder::new(false),
            due: Vec::new(),
            seen: Vec::new(),
            sent_at: schedule.start,
            sweep_at: schedule.start,
            has_awaited: false,
            buffer: [0; 2_048],
        }
    }

    /// Sends until the schedule ends, and waits for all answers.
    pub(super) fn run(&mut self) -> Result<(), Failure> {
        match self.schedule.load {
            Load::OneInFlight => self.one_in_flight(),
            load => self.at_rate(load.rate()),
        }
    }

    fn one_in_flight(&mut self) -> Result<(), Failure> {
        while self.schedule.goes_on() {
            self.echo(Instant::now())?;
            self.await_answers()?;
            for send in [Flow::bid, Flow::cancel_bid] {
                self.count(1);
                send(&mut self.sessions.flows[0])?;
                self.await_answers()?;
            }
        }
        Ok(())
    }

    fn at_rate(&mut self, rate: u64) -> Result<(), Failure> {
        let (schedule, sends) = (self.schedule, rate.min(SENDS_PER_SECOND_MAX));
        let mut echoes = schedule.slots(1, 551).take_while(|due| *due < schedule.end).peekable();
        let (mut tick, mut turn, mut sent) = (0, 0, 0);
        let (mut due, mut random) = (schedule.start, fastrand::Rng::with_seed(rate));
        while schedule.goes_on() {
            let (flow, now) = (&mut self.sessions.flows[turn], Instant::now());
            let next = if flow.pending.len() >= IN_FLIGHT_MAX { now + POLL_INTERVAL } else { due };
            if next <= now {
                let before = sent;
                tick += 1;
                if schedule.has_singles {
                    flow.send_one(due);
                    sent += 1;
                }
                while !schedule.has_singles && sent < tick * rate / sends {
                    sent += flow.send(due);
                }
                flow.flush()?;
                self.count(sent - before);
                schedule.note_wait(now - due);
                due = if schedule.has_singles {
                    due + Duration::from_secs(1)
                        .div_f64(float(rate))
                        .mul_f64(random.f64().max(f64::EPSILON).ln().abs())
                } else {
                    schedule.start + Duration::from_nanos(tick * 1_000_000_000 / sends)
                };
                turn = (turn + 1) % self.sessions.flows.len();
            }
            if let Some(due) = echoes.next_if(|due| *due <= now) {
                self.echo(due)?;
            }
            self.poll(next.min(*echoes.peek().unwrap_or(&schedule.end)))?;
        }
        echoes.take_while(|due| *due <= Instant::now()).try_for_each(|due| self.echo(due))?;
        for flow in &mut self.sessions.flows {
            flow.send_last(schedule.end);
            flow.flush()?;
        }
        self.await_answers()
    }

    fn count(&mut self, requests: u64) {
        self.sent_at = Instant::now();
        self.requests += requests * u64::from(self.schedule.counts(self.sent_at));
    }

    fn echo(&mut self, due: Instant) -> Result<(), Failure> {
        self.sessions.echo.send(&[b'e'; PACKET_BYTES]).map_err(failure)?;
        self.echoing.0.push_back(due);
        self.sent_at = Instant::now();
        Ok(())
    }

    /// The mask of the connections that await an answer.
    fn awaiting(&self) -> u64 {
        let flows = self.sessions.flows.iter().enumerate();
        let flows: u64 = flows.map(|(at, flow)| u64::from(!flow.pending.is_empty()) << at).sum();
        flows | if self.echoing.0.is_empty() { 0 } else { ECHO }
    }

    fn await_answers(&mut self) -> Result<(), Failure> {
        let limit = Instant::now() + TIMEOUT;
        while self.awaiting() != 0 {
            if self.poll(limit)? > limit {
                return Err("a request got no answer".into());
            }
        }
        let next = Instant::now() + PAUSE;
        while self.poll(next)? < next {}
        Ok(())
    }

    /// Takes what arrives next, or returns by `limit`. Returns the time at which it began.
    pub(super) fn poll(&mut self, limit: Instant) -> Result<Instant, Failure> {
        let (now, awaiting) = (Instant::now(), self.awaiting());
        let left = limit.min(self.sweep_at).saturating_duration_since(now);
        // Reading any connection polls a DPDK port for the feed too.
        let mut ready = FEED | if awaiting == 0 { ECHO } else { awaiting };
        match &self.sessions.epoll {
            _ if self.spins => {}
            Some(epoll) => {
                if !left.is_zero() {
                    readable(epoll.file(), left)?;
                }
                ready = 0;
                epoll.poll(|bit, readiness| ready |= bit * u64::from(readiness.readable));
            }
            None if now < self.sent_at + NAP => {}
            None if awaiting != 0 || self.has_awaited => thread::sleep(left.min(NAP)),
            None => thread::sleep(left.min(IDLE_NAP)),
        }
        self.has_awaited = awaiting != 0;
        if now >= self.sweep_at {
            (ready, self.sweep_at) = (u64::MAX, now + POLL_INTERVAL);
        }
        self.read(ready).map(|()| now)
    }

    fn read(&mut self, ready: u64) -> Result<(), Failure> {
        let (Sessions { flows, echo, feed, .. }, schedule) = (&mut *self.sessions, self.schedule);
        for (_, flow) in flows.iter_mut().enumerate().filter(|(at, _)| ready >> at & 1 == 1) {
            flow.poll(|due, time, order| {
                if schedule.counts(due) {
                    self.answers.record(time);
                    self.due.extend(order.filter(|it| schedule.follows(*it)).map(|it| (it, due)));
                }
            })?;
        }
        if ready & ECHO != 0 {
            let (pending, bytes) = &mut self.echoing;
            *bytes += echo.receive(&mut self.buffer).map_err(failure)?;
            let now = Instant::now();
            for due in pending.drain(..*bytes / PACKET_BYTES).filter(|due| schedule.counts(*due)) {
                self.echoes.record(nanos(now - due));
            }
            *bytes %= PACKET_BYTES;
        }
        while ready & FEED != 0
            && let size @ 1.. = feed.receive(&mut self.buffer).map_err(failure)?
        {
            let now = Instant::now();
            self.feed.take(&self.buffer[..size], |item| {
                // ITCH's Add Order has its reference number at offset 11.
                let FeedItem::Message { message: message @ [b'A', ..], .. } = item else { return };
                let order = message.get(11..).and_then(<[u8]>::first_chunk).copied();
                let order = order.map(u64::from_be_bytes).filter(|it| schedule.follows(*it));
                self.seen.extend(order.map(|order| (order, now)));
            });
        }
        Ok(())
    }

    pub(super) fn times(self) -> Distributions {
        let due: HashMap<_, _> = self.due.into_iter().collect();
        let public = self.seen.iter().filter_map(|(order, at)| Some(nanos(*at - *due.get(order)?)));
        let public = Distribution::of(&public.collect::<Vec<_>>());
        let all = [("echo", self.echoes), ("ouch", self.answers), ("feed", public)];
        all.map(|(name, times)| (name.to_owned(), times)).into()
    }
}
