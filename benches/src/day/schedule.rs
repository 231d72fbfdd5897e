//! Brokers that hold a fixed rate. All times count from when a request was due.
//!
//! Real brokers have hosts of their own. So these sleep between events, and run with real-time
//! priority on the first core, which a node never reserves.

use std::io::{self, Read as _, Write as _};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::os::fd::AsFd as _;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use foldhash::HashMap;
use rialto::client::{FeedItem, FeedOrder, FeedSocket};
use rialto_runtime::sys::epoll::Epoll;
use rialto_runtime::sys::scheduling::{CoreSet, thread_id};
use rialto_runtime::sys::wait::readable;
use rialto_site::{Venue, output};

use super::brokers::{FIX_SHARE, IN_FLIGHT_MAX, REST_SHARE, Rest, connect};
use super::flow::Flow;
use super::site::{PATIENCE, subscribers_address};
use super::{Args, Failure, LOOK};
use crate::fix::client::Client;
use crate::harness::distribution::{Distribution, Distributions};
use crate::harness::{nanos, nanos_since};

const WARM_UP: Duration = Duration::from_secs(1);
/// At higher rates several requests of a session are due together.
const SENDS_PER_SECOND_MAX: u64 = 2_000;
/// For the clients with one request in flight, which must not wait for themselves.
const SINGLES_PER_SECOND_MAX: u64 = 20;
/// About the size of an order.
const ECHO_BYTES: usize = 56;

/// When orders were due or seen, by their reference numbers.
type Sightings = Vec<(u64, Instant)>;

#[derive(Clone, Copy)]
pub(super) struct Schedule {
    rate: u64,
    start: Instant,
    pub(super) counts_from: Instant,
    pub(super) end: Instant,
}

pub(super) struct Held {
    /// The OUCH requests that were sent in the measured time.
    pub(super) requests: u64,
    pub(super) times: Distributions,
    pub(super) feed_missing: u64,
    pub(super) is_real_time: bool,
}

pub(super) struct Brokers {
    ouch: Vec<Flow>,
    fix: Client,
    rest: (Rest, u64),
    feed: FeedSocket,
    echo: TcpStream,
}

impl Brokers {
    pub(super) fn connect(args: &Args, venue: &Venue) -> Result<Self, Failure> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let (echo, (mut server, _)) =
            (TcpStream::connect(listener.local_addr()?)?, listener.accept()?);
        echo.set_nodelay(true).and(server.set_nodelay(true))?;
        thread::spawn(move || -> io::Result<()> {
            let mut bytes = [0; ECHO_BYTES];
            loop {
                server.read_exact(&mut bytes)?;
                server.write_all(&bytes)?;
            }
        });
        let (ouch, fix, rest) = connect(venue, &super::brokers::caller(venue)?)?;
        let feed = FeedSocket::join(venue.feed(), subscribers_address(args))?;
        Ok(Self { ouch, fix, rest: (rest, 0), feed, echo })
    }

    /// Follows the schedule, while this thread runs `watch`.
    pub(super) fn hold<T>(
        &mut self,
        schedule: Schedule,
        watch: impl FnOnce() -> Result<T, Failure>,
    ) -> Result<(Held, T), Failure> {
        let (Self { ouch, fix, rest: (rest, number), feed, echo }, is_over) =
            (self, &AtomicBool::new(false));
        let echo = || {
            let (start, mut bytes) = (Instant::now(), [0; ECHO_BYTES]);
            echo.write_all(&bytes)?;
            Ok(echo.read_exact(&mut bytes).map(|()| nanos_since(start))?)
        };
        let rest = || {
            *number += 1;
            rest.trade(*number)
        };
        thread::scope(|scope| {
            let ouch = scope.spawn(|| (stand_apart(), schedule.ouch(ouch)));
            let feed = scope.spawn(|| schedule.feed(feed, is_over));
            // Each has its own phase, so that none finds the node awake from another.
            let singles = [
                ("fix", scope.spawn(|| schedule.singles((FIX_SHARE, 293), || Ok(fix.bid()?)))),
                ("rest", scope.spawn(|| schedule.singles((REST_SHARE, 733), rest))),
                ("echo", scope.spawn(|| schedule.singles((1, 551), echo))),
            ];
            let (watched, (is_real_time, ouch)) =
                (watch(), ouch.join().expect("it does not panic"));
            is_over.store(true, Ordering::Relaxed);
            let (requests, accepted, due) = ouch.map_err(|error| format!("ouch: {error}"))?;
            let (feed_missing, seen) = feed.join().expect("it does not panic")?;
            let due: HashMap<_, _> = due.into_iter().collect();
            let public = seen.iter().filter_map(|(order, at)| Some(nanos(*at - *due.get(order)?)));
            let public = Distribution::of(&public.collect::<Vec<_>>());
            let mut times = vec![("ouch".to_owned(), accepted), ("feed".to_owned(), public)];
            for (name, thread) in singles {
                let taken = thread.join().expect("it does not panic");
                times.push((name.to_owned(), taken.map_err(|error| format!("{name}: {error}"))?));
            }
            Ok((Held { requests, times, feed_missing, is_real_time }, watched?))
        })
    }
}

/// Moves the calling thread to the first core. Returns whether it has got real-time priority.
fn stand_apart() -> bool {
    let all = CoreSet::of(thread_id()).unwrap_or_default();
    let _only_for_steadiness = all.cores().skip(1).fold(all, CoreSet::without).give_to(thread_id());
    output(Command::new("chrt").args(["--fifo", "--pid", "1", &thread_id().to_string()])).is_ok()
}

impl Schedule {
    pub(super) fn new(rate: u64, length: Duration) -> Self {
        let start = Instant::now();
        Self { rate, start, counts_from: start + WARM_UP, end: start + WARM_UP + length }
    }

    /// Whether an order is among the some thousand a second that are looked for in the feed.
    const fn follows(self, order: u64) -> bool {
        order.is_multiple_of((self.rate / 5_000) | 1)
    }

    /// Returns the requests sent, the times until acceptance, and when orders were due.
    fn ouch(self, flows: &mut [Flow]) -> Result<(u64, Distribution, Sightings), Failure> {
        let (epoll, sends) = (Epoll::new()?, self.rate.min(SENDS_PER_SECOND_MAX));
        (0..).zip(&*flows).try_for_each(|(at, flow)| epoll.add(flow.connection.as_fd(), at))?;
        let (mut times, mut followed) = (Distribution::default(), Sightings::new());
        let mut note = |due: Instant, time: u64, order: Option<u64>| {
            if (self.counts_from..self.end).contains(&due) {
                times.record(time);
                followed.extend(order.filter(|it| self.follows(*it)).map(|order| (order, due)));
            }
        };
        let (mut tick, mut turn, mut sent, mut counted) = (0, 0, 0, 0);
        while Instant::now() < self.end {
            let due = self.start + Duration::from_nanos(tick * 1_000_000_000 / sends);
            let (flow, now) = (&mut flows[turn], Instant::now());
            if flow.pending.len() >= IN_FLIGHT_MAX {
                readable(epoll.file(), LOOK)?;
            } else if now < due {
                readable(epoll.file(), due - now)?;
            } else {
                tick += 1;
                while sent < tick * self.rate / sends {
                    let requests = flow.send(due)?;
                    sent += requests;
                    counted += requests * u64::from(due >= self.counts_from);
                }
                flow.connection.flush()?;
                turn = (turn + 1) % flows.len();
            }
            let mut ready = 0_u64;
            epoll.poll(|at, readiness| ready |= u64::from(readiness.readable) << at);
            for (_, flow) in (0..).zip(&mut *flows).filter(|(at, _)| ready >> at & 1 == 1) {
                flow.poll(&mut note)?;
            }
        }
        // An answer to a last order shows that all before it are carried out.
        for flow in flows {
            flow.enter(None, self.end)?;
            while flow.poll(&mut note).map(|_| !flow.pending.is_empty())? {
                let left =
                    PATIENCE.checked_sub(self.end.elapsed()).ok_or("an order got no answer")?;
                readable(&flow.connection, left)?;
            }
        }
        Ok((counted, times, followed))
    }

    /// Returns the number of missed messages, and when orders were added to the book.
    fn feed(
        self,
        socket: &mut FeedSocket,
        is_over: &AtomicBool,
    ) -> Result<(u64, Sightings), Failure> {
        stand_apart();
        let (mut feed, mut seen) = (FeedOrder::new(false), Sightings::new());
        while !is_over.load(Ordering::Relaxed) {
            let Some(datagram) = socket.receive(LOOK)? else { continue };
            let now = Instant::now();
            feed.take(datagram, |item| {
                // ITCH's Add Order has its reference number at offset 11.
                let FeedItem::Message { message: message @ [b'A', ..], .. } = item else { return };
                let order = message
                    .get(11..)
                    .and_then(<[u8]>::first_chunk)
                    .copied()
                    .map(u64::from_be_bytes);
                seen.extend(order.filter(|it| self.follows(*it)).map(|order| (order, now)));
            });
        }
        Ok((feed.counters().missing, seen))
    }

    /// One request for each `share` of the rate, at `phase` thousandths of their interval. `ask`
    /// returns the time until its answer.
    fn singles(
        self,
        (share, phase): (u64, u32),
        mut ask: impl FnMut() -> Result<u64, Failure>,
    ) -> Result<Distribution, Failure> {
        stand_apart();
        let rate = (self.rate / share).clamp(1, SINGLES_PER_SECOND_MAX);
        let interval = Duration::from_nanos(1_000_000_000 / rate);
        let (mut due, mut times) = (self.start + interval * phase / 1_000, Distribution::default());
        while due < self.end {
            thread::sleep(due.saturating_duration_since(Instant::now()));
            let time = nanos_since(due) + ask()?;
            if due >= self.counts_from {
                times.record(time);
            }
            due += interval;
        }
        Ok(times)
    }
}
