//! The benchmark's sessions over one DPDK port. Each OUCH session has a twin whose packets the node
//! only echoes, so the floor is measured with the same traffic and the same code.

use std::collections::VecDeque;
use std::mem::ManuallyDrop;
use std::rc::Rc;

use rialto::client::FeedOrder;
use rialto::net::{ClientConnection, ClientHost, DpdkDevice};
use rialto::types::Nanos;
use rialto::wire::soup;
use rialto_harness::{Venue, credentials};
use rialto_runtime::agent::real_time;

use super::SESSIONS;
use crate::day::orders::{Answer, Orders, Request};
use crate::day::venue::{BROKERS, ECHO_PORTS, order_entry, session_port};
use crate::day::{Failure, failure};
use crate::wire::client::{FREE_PORT, login_when_open};
use crate::wire::ways::{DpdkWire, host_on};

/// The sessions and their port.
pub(super) struct Clients {
    /// The port stays open until the process ends. DPDK handles the end of a memif link in its
    /// interrupt thread, which crashes if EAL's clean-up unmaps the port's memory meanwhile.
    host: ManuallyDrop<ClientHost<DpdkDevice>>,
    /// The sessions with the exchange, followed by as many with the echo.
    sessions: Vec<Session>,
    /// The index in `sessions` for each connection; `None` for that of a refused login.
    by_connection: Vec<Option<usize>>,
    feed: FeedOrder,
    /// The orders and replaces that await their answers.
    unanswered: usize,
    next_heartbeat: Nanos,
    scratch: Vec<u8>,
}

/// The part of the node that answers the requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Target {
    Exchange,
    /// The order thread returns each packet as soon as its TCP stack has it.
    Echo,
}

/// A request that is ready to be sent. A session's requests must be sent in their order.
pub(super) struct Prepared {
    session: usize,
    pub(super) request: Request,
    length: usize,
    bytes: [u8; PACKET_BYTES_MAX],
}

/// The times of an order or a replace.
#[derive(Clone, Copy, Debug)]
pub(super) struct Times {
    pub(super) due: Nanos,
    pub(super) sent: Nanos,
}

struct Session {
    connection: ClientConnection,
    target: Target,
    orders: Orders,
    /// Packets that the connection has not taken yet.
    unsent: Vec<u8>,
    /// Received bytes that do not form a whole packet yet.
    received: Vec<u8>,
    sent_bytes: u64,
    echoed_bytes: u64,
    pending: VecDeque<Pending>,
}

struct Pending {
    /// Identifies the answer: the order's number, or for an echo the offset of the packet's end in
    /// the session's byte stream.
    key: u64,
    times: Times,
}

const PACKET_BYTES_MAX: usize = 96;
const READ_BYTES: usize = 512;
/// Far below the timeout that the sessions have asked for.
const HEARTBEAT_INTERVAL: Nanos = Nanos::from_secs(10);

impl Clients {
    /// Logs all sessions in, and subscribes to the feed.
    pub(super) fn connect(device: DpdkDevice, venue: &Venue) -> Result<Self, Failure> {
        let host = host_on(device, BROKERS, order_entry(venue));
        let mut free_ports = FREE_PORT..;
        let mut connect = |_| DpdkWire::connect(&host, free_ports.next().expect("enough ports"));
        let mut sessions = Vec::new();
        for number in 0..SESSIONS {
            let login = credentials(&venue.secrets(), &session_port(number))?;
            let session = login_when_open(&mut connect, login).map_err(failure)?;
            let connection = session.wire.connection;
            sessions.push(Session::new(connection, Target::Exchange, number, session.received));
        }
        for (number, from) in (0..SESSIONS).zip(ECHO_PORTS) {
            let connection = DpdkWire::connect(&host, from).map_err(failure)?.connection;
            sessions.push(Session::new(connection, Target::Echo, number, Vec::new()));
        }

        let mut by_connection = Vec::new();
        for (index, session) in sessions.iter().enumerate() {
            by_connection.resize(session.connection.index(), None);
            by_connection.push(Some(index));
        }
        let mut host = Rc::into_inner(host).expect("the wires are dropped").into_inner();
        host.subscribe(venue.feed());
        Ok(Self {
            host: ManuallyDrop::new(host),
            sessions,
            by_connection,
            feed: FeedOrder::new(false),
            unanswered: 0,
            next_heartbeat: Nanos::ZERO,
            scratch: Vec::new(),
        })
    }

    /// The orders and replaces that await their answers.
    pub(super) const fn unanswered(&self) -> usize {
        self.unanswered
    }

    /// The messages of the feed that have not arrived.
    pub(super) fn feed_missing(&self) -> u64 {
        self.feed.counters().missing
    }

    /// Prepares a request of the session with this number. `write` generates and encodes it.
    pub(super) fn prepare(
        &mut self,
        target: Target,
        number: u32,
        write: fn(&mut Orders, &mut Vec<u8>) -> Request,
    ) -> Prepared {
        let session = match target {
            Target::Exchange => number,
            Target::Echo => SESSIONS + number,
        } as usize;
        self.scratch.clear();
        let request = write(&mut self.sessions[session].orders, &mut self.scratch);
        let length = self.scratch.len();
        let mut bytes = [0; PACKET_BYTES_MAX];
        bytes[..length].copy_from_slice(&self.scratch);
        Prepared { session, request, length, bytes }
    }

    /// Whether the request's connection has room: TCP has accepted all its earlier bytes.
    pub(super) fn can_send(&mut self, prepared: &Prepared) -> bool {
        let session = &mut self.sessions[prepared.session];
        session.queue_unsent(&mut self.host);
        session.unsent.is_empty()
    }

    /// Queues a request in a segment of its own, unless the port or the window is full. It leaves
    /// with the next flush or poll.
    pub(super) fn queue(&mut self, prepared: &Prepared, times: Times) {
        let session = &mut self.sessions[prepared.session];
        session.unsent.extend_from_slice(&prepared.bytes[..prepared.length]);
        session.queue_unsent(&mut self.host);
        session.sent_bytes += prepared.length as u64;
        if let Some(number) = prepared.request.number() {
            let key = match session.target {
                Target::Exchange => number.into(),
                Target::Echo => session.sent_bytes,
            };
            session.pending.push_back(Pending { key, times });
            self.unanswered += 1;
        }
    }

    pub(super) fn flush(&mut self) {
        self.host.flush();
    }

    /// Polls the port. `answered` gets the times of each order and replace whose answer has
    /// arrived, and the time at which it was read.
    pub(super) fn poll(
        &mut self,
        now: Nanos,
        mut answered: impl FnMut(Times, Nanos),
    ) -> Result<(), Failure> {
        self.host.poll(now);
        while let Some(connection) = self.host.next_readable() {
            let Some(index) = self.by_connection[connection.index()] else { continue };
            // The clock is read after the poll, so that no time is too short.
            let arrived = real_time();
            let session = &mut self.sessions[index];
            let before = session.pending.len();
            session.read(&mut self.host, |times| answered(times, arrived))?;
            self.unanswered -= before - session.pending.len();
        }
        while let Some(datagram) = self.host.next_datagram() {
            self.feed.take(datagram, |_| {});
        }
        if now >= self.next_heartbeat {
            self.send_heartbeats(now);
        }
        Ok(())
    }

    #[cold]
    fn send_heartbeats(&mut self, now: Nanos) {
        self.next_heartbeat = now.after(HEARTBEAT_INTERVAL);
        for session in &mut self.sessions[..SESSIONS as usize] {
            session.unsent.extend(soup::CLIENT_HEARTBEAT);
            session.queue_unsent(&mut self.host);
        }
    }
}

impl Session {
    fn new(connection: ClientConnection, target: Target, number: u32, received: Vec<u8>) -> Self {
        Self {
            connection,
            target,
            orders: Orders::new(number, SESSIONS),
            unsent: Vec::new(),
            received,
            sent_bytes: 0,
            echoed_bytes: 0,
            pending: VecDeque::new(),
        }
    }

    fn queue_unsent(&mut self, host: &mut ClientHost<DpdkDevice>) {
        if !self.unsent.is_empty() {
            let sent = host.queue(self.connection, &self.unsent);
            self.unsent.drain(..sent);
        }
    }

    fn read(
        &mut self,
        host: &mut ClientHost<DpdkDevice>,
        answered: impl FnMut(Times),
    ) -> Result<(), Failure> {
        let mut chunk = [0; READ_BYTES];
        while let count @ 1.. = host.receive(self.connection, &mut chunk) {
            self.received.extend_from_slice(&chunk[..count]);
        }
        self.queue_unsent(host);
        match self.target {
            Target::Exchange => self.take_answers(answered),
            Target::Echo => {
                self.take_echoes(answered);
                Ok(())
            }
        }
    }

    fn take_answers(&mut self, mut answered: impl FnMut(Times)) -> Result<(), Failure> {
        let mut taken = 0;
        while let Some((packet, size)) = soup::parse(&self.received[taken..], u16::MAX.into())? {
            taken += size;
            let Some(Answer::Accepted { number, .. }) = self.orders.hear(&packet)? else {
                continue;
            };
            let number = u64::from(number);
            // The replace of an order that was filled meanwhile gets no answer.
            while let Some(oldest) = self.pending.pop_front_if(|it| it.key <= number) {
                if oldest.key == number {
                    answered(oldest.times);
                }
            }
        }
        self.received.drain(..taken);
        Ok(())
    }

    fn take_echoes(&mut self, mut answered: impl FnMut(Times)) {
        self.echoed_bytes += self.received.len() as u64;
        self.received.clear();
        while let Some(oldest) = self.pending.pop_front_if(|it| it.key <= self.echoed_bytes) {
            answered(oldest.times);
        }
    }
}
