//! The brokers that trade over OUCH, as flows of the load generator, and the times of their orders.
//!
//! The node only echoes the packets of some connections. Brokers on those measure the floor, with
//! the same traffic and the same code.

use std::collections::VecDeque;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::ops::Range;
use std::time::Duration;

use rialto::client::Credentials;
use rialto::types::Nanos;
use rialto_harness::{Venue, secret};
use rialto_runtime::agent::steady_time;
use rialto_traders::generator::{
    Error, Flow, Generator, Heard, Idle, Network, Outbox, Sockets, StreamPosition, Turn,
};
use serde::{Deserialize, Serialize};

use super::market::ouch_port;
use super::orders::{Answer, Orders, Request};
use super::pauses::Pauses;
use super::site::ECHO_PORTS;
use super::{Failure, TIMEOUT, retry};
use crate::harness::distribution::Distribution;

/// The longest that a login may ask for. The sessions are not read between two passes.
const SILENCE_MAX: Duration = Duration::from_millis(99_999);

/// The addresses and secrets with which the brokers reach a venue.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Access {
    pub(super) order_entry: SocketAddrV4,
    pub(super) feed: SocketAddrV4,
    /// The secret of each OUCH port, by its number.
    secrets: Vec<String>,
}

/// How the brokers of a benchmark behave.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Habits {
    /// The number of brokers whose packets are echoed. They follow those of the exchange.
    pub(super) echoes: usize,
    /// The requests that each prepares before they are due. A prepared request ignores later fills,
    /// so with many of them, more cancels would name orders that are already filled.
    pub(super) ahead: usize,
    /// Whether the schedule counts only orders and replaces, so that cancels come on top.
    pub(super) has_cancels_on_top: bool,
}

/// A broker's endless flow of the requests of [`Orders`].
pub(super) struct Broker {
    orders: Orders,
    habits: Habits,
    is_echoed: bool,
    prepared: Outbox,
    /// The request of each packet in `prepared`.
    prepared_requests: VecDeque<Request>,
    pending: VecDeque<Pending>,
}

/// An order or a replace that awaits its answer.
struct Pending {
    number: u32,
    /// `None` if it is not timed.
    turn: Option<Turn>,
}

/// The counts and latencies of the brokers' requests. All times count from when an order or
/// a replace was due.
#[derive(Default)]
pub(super) struct Times {
    /// Only the requests of this period count.
    period: Range<Nanos>,
    /// With cancels.
    pub(super) requests: u64,
    pub(super) cancels: u64,
    pub(super) orders: Distribution,
    pub(super) echoes: Distribution,
    /// Until the order was sent.
    pub(super) lateness: Distribution,
    /// As `orders`, but only of those that no pause of the generator has delayed.
    pub(super) undisturbed: Distribution,
    pub(super) pauses: Pauses,
    pub(super) last_answer: Nanos,
    /// If it is not 0, `due` has the orders whose reference numbers are multiples of this.
    pub(super) followed_every: u64,
    pub(super) due: Vec<(u64, Nanos)>,
}

impl Access {
    pub(super) fn of(venue: &Venue, sessions: u32) -> Result<Self, Failure> {
        let config = venue.config(1);
        let service = config.service().ok_or("the host serves no brokers")?;
        let secrets = (0..sessions).map(|session| secret(&venue.secrets(), &ouch_port(session)));
        Ok(Self {
            order_entry: service.order_entry.listen,
            feed: service.feed.group,
            secrets: secrets.collect::<Result<_, _>>()?,
        })
    }

    pub(super) const fn sessions(&self) -> usize {
        self.secrets.len()
    }

    /// Kernel sockets, which receive the feed on the interface with this address.
    pub(super) fn sockets(&self, interface: Ipv4Addr) -> Result<Sockets, Failure> {
        let mut sockets = Sockets::new([self.order_entry.into()])?;
        sockets.subscribe(self.feed, interface)?;
        Ok(sockets)
    }

    /// Logs all brokers in, as soon as the link is up and the day is open.
    pub(super) fn connect<N: Network>(
        &self,
        network: N,
        habits: Habits,
    ) -> Result<Generator<N, Broker>, Failure> {
        let mut generator = Generator::new(network, Times::default(), Idle::Sleep);
        generator.silence_max = SILENCE_MAX;
        let sessions = u32::try_from(self.sessions())?;
        let broker = |number, is_echoed| Broker {
            orders: Orders::new(number, sessions),
            habits,
            is_echoed,
            prepared: Outbox::default(),
            prepared_requests: VecDeque::new(),
            pending: VecDeque::new(),
        };
        for (number, secret) in (0..).zip(&self.secrets) {
            let session = generator.add(broker(number, false));
            let login = Credentials::new(&ouch_port(number), secret).ok_or("a wrong secret")?;
            retry(|| Ok(generator.log_in(session, login, StreamPosition::NEXT, TIMEOUT)?))?;
        }
        // Another program of this host may have some of these ports.
        let mut ports = ECHO_PORTS;
        for number in (0..).take(habits.echoes) {
            let session = generator.add(broker(number, true));
            let port = ports.find(|from| generator.connect_echo(session, *from, TIMEOUT).is_ok());
            port.ok_or("the echo cannot connect")?;
        }
        Ok(generator)
    }
}

/// Lets these sessions send a last order, whose answer shows that no earlier one is still to come:
/// the replace of a filled order gets none.
pub(super) fn finish<N: Network>(generator: &mut Generator<N, Broker>, sessions: Range<usize>) {
    generator.stop();
    for session in sessions {
        generator.send(session, |broker, out, _| {
            while !broker.prepared_requests.is_empty() {
                let request = broker.take_request(out);
                broker.await_answer(request.number(), None);
            }
            let last = broker.orders.immediate(out);
            broker.await_answer(last.number(), None);
        });
    }
}

impl Broker {
    /// Sends one request, which may be a cancel.
    pub(super) fn send_one(&mut self, turn: Turn, out: &mut Outbox, times: &mut Times) -> Request {
        let request = self.take_request(out);
        self.await_answer(request.number(), Some(turn));
        if times.period.contains(&turn.sent) {
            times.requests += 1;
            times.cancels += u64::from(request == Request::Cancel);
        }
        request
    }

    /// Sends a plain order for the first symbol, below all prices of the flow.
    pub(super) fn bid(&mut self, due: Nanos, out: &mut Outbox, times: &mut Times) {
        let turn = Turn { due, sent: steady_time() };
        times.requests += u64::from(!self.is_echoed && times.period.contains(&turn.sent));
        let number = self.orders.bid(out);
        self.await_answer(Some(number), Some(turn));
    }

    /// Cancels that order, which is in flight again until the answer. The cancel is not timed.
    pub(super) fn cancel_bid(&mut self, out: &mut Outbox, times: &mut Times) {
        times.requests += u64::from(times.period.contains(&steady_time()));
        let number = self.orders.cancel_bid(out);
        self.await_answer(Some(number), None);
    }

    fn take_request(&mut self, out: &mut Outbox) -> Request {
        let prepared = self.prepared_requests.pop_front();
        let prepared = prepared.inspect(|_| out.take_first(&mut self.prepared));
        prepared.unwrap_or_else(|| self.orders.next(out))
    }

    fn await_answer(&mut self, number: Option<u32>, turn: Option<Turn>) {
        self.pending.extend(number.map(|number| Pending { number, turn }));
    }
}

impl Flow for Broker {
    type Tally = Times;

    fn send(&mut self, turn: Turn, out: &mut Outbox, times: &mut Times) {
        while self.send_one(turn, out, times) == Request::Cancel && self.habits.has_cancels_on_top {
        }
    }

    fn hear(&mut self, heard: Heard<'_>, times: &mut Times) -> Result<(), Error> {
        const CANCEL: u8 = b'X';
        if self.is_echoed {
            let echoed = self.pending.pop_front_if(|_| heard.message[0] != CANCEL);
            if let Some(turn) = echoed.and_then(|pending| times.counted(pending.turn)) {
                times.echoes.record(heard.at.since(turn.due).0);
                times.last_answer = heard.at;
            }
            return Ok(());
        }
        match self.orders.hear(heard.message)? {
            Some(Answer::Accepted { number, reference }) => {
                // The replace of an order that was filled meanwhile gets no answer.
                while let Some(oldest) = self.pending.pop_front_if(|it| it.number <= number) {
                    if oldest.number == number
                        && let Some(turn) = times.counted(oldest.turn)
                    {
                        times.record(turn, heard.at, reference);
                    }
                }
            }
            Some(Answer::Reduced { number }) => {
                self.pending.pop_front_if(|it| it.number == number);
            }
            None => {}
        }
        Ok(())
    }

    fn in_flight(&self) -> usize {
        self.pending.len()
    }

    fn prepare(&mut self) -> bool {
        let has_room = self.prepared_requests.len() < self.habits.ahead;
        if has_room {
            self.prepared_requests.push_back(self.orders.next(&mut self.prepared));
        }
        has_room
    }
}

impl Times {
    /// Counts the requests of this period.
    pub(super) fn of(period: Range<Nanos>) -> Self {
        Self { last_answer: period.start, period, ..Self::default() }
    }

    /// Whether `due` gets the order with this reference number.
    pub(super) const fn follows(&self, order: u64) -> bool {
        self.followed_every > 0 && order.is_multiple_of(self.followed_every)
    }

    fn counted(&self, turn: Option<Turn>) -> Option<Turn> {
        turn.filter(|turn| self.period.contains(&turn.due))
    }

    fn record(&mut self, turn: Turn, answered: Nanos, reference: Option<u64>) {
        let Turn { due, sent } = turn;
        self.orders.record(answered.since(due).0);
        if self.pauses.spares(due, answered) {
            self.undisturbed.record(answered.since(due).0);
        }
        self.lateness.record(sent.since(due).0);
        self.last_answer = answered;
        if let Some(order) = reference.filter(|order| self.follows(*order)) {
            self.due.push((order, due));
        }
    }
}
