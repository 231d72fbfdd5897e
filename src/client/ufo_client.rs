//! Client side of a UFO session: delivers the stream in order and without gaps, requests lost
//! messages again, sends heartbeats, and logs in again after a failover.
//!
//! It does not interpret the messages. Messages to the exchange can be lost, because UDP does not
//! repeat them.

use std::net::SocketAddr;
use std::os::fd::{AsFd, BorrowedFd};
use std::time::{Duration, Instant};

use rialto_protocol::types::SessionId;
use rialto_protocol::wire::soup::LoginReject;
use rialto_protocol::wire::ufo::{
    Downstream, LOG_IN_AGAIN, LOGOFF_REQUEST, LoginAccepted, LoginRequest, PACKET_BYTES_MAX,
    RetransmissionRequest, SESSION_ENDED, Upstream,
};
use rialto_runtime::sys::network::wait;

use super::failover::{SEARCH_TIME_MAX, SILENCE_MAX, no_leader, session_to_resume};
use super::ufo_socket::{Datagram, UfoSocket};
use super::{Addresses, ClientError, Credentials, Incoming};

/// Longest time without a packet to the exchange, after which a heartbeat is sent.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);
/// Time after which an unanswered login is repeated.
const LOGIN_INTERVAL: Duration = Duration::from_millis(250);
/// Time after which an unanswered request for lost messages is repeated.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// Larger than any UDP datagram.
const DATAGRAM_BYTES_MAX: usize = 1 << 16;
/// Messages share a datagram up to this size. It fits a tunnel, and a DPDK port takes no fragments.
const BATCH_BYTES_MAX: usize = 1_200;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Up,
    /// The leader is lost, and nothing but the login is sent.
    Searching {
        give_up_at: Instant,
    },
    /// Logged in again. The missed messages end before `end`.
    CatchingUp {
        end: u32,
    },
    /// The client has logged off, but still receives what is on its way.
    LoggedOff,
    /// The session cannot continue.
    Ended,
}

/// A session over UDP. It follows the leader through a [failover](crate::SessionClient#failover).
#[derive(Debug)]
pub struct UfoClient {
    socket: UfoSocket,
    /// The address that has accepted the last login.
    leader: SocketAddr,
    login: LoginRequest,
    state: State,
    resumptions: u32,
    session: SessionId,
    /// Sequence number of the next message to return.
    next: u32,
    /// One above the highest sequence number known to exist.
    known: u32,
    /// End of the last requested range, and the time of that request or of the last message
    /// received.
    asked: (u32, Instant),
    /// Number of messages in the session; known once the session is complete.
    total: Option<u32>,
    datagram: Box<[u8]>,
    /// The part of `datagram` that is received but not yet returned, and below the sequence number
    /// of its first message and their count.
    unread: std::ops::Range<usize>,
    unread_sequence: u32,
    unread_count: u16,
    /// Messages that are queued but not sent.
    unsent: Vec<u8>,
    last_sent: Instant,
    last_received: Instant,
}

impl UfoClient {
    /// Logs in. A blank `session` selects the current one. Messages from `sequence` on are
    /// requested again; with 0 only new ones are received.
    ///
    /// # Errors
    /// [`ClientError`].
    pub fn login(
        address: SocketAddr,
        credentials: Credentials,
        session: SessionId,
        sequence: u64,
        timeout: Duration,
    ) -> Result<Self, ClientError> {
        Self::login_at_leader(&address.into(), credentials, session, sequence, timeout)
    }

    /// Like [`UfoClient::login`], at whichever of these addresses answers.
    pub(super) fn login_at_leader(
        addresses: &Addresses,
        credentials: Credentials,
        session: SessionId,
        sequence: u64,
        timeout: Duration,
    ) -> Result<Self, ClientError> {
        let Credentials { name, secret } = credentials;
        let now = Instant::now();
        let socket = UfoSocket::open(addresses)?;
        let mut client = Self {
            leader: socket.addresses().all()[0],
            socket,
            login: LoginRequest { name, secret, session },
            state: State::Up,
            resumptions: 0,
            session,
            next: 0,
            known: 0,
            asked: (0, now),
            total: None,
            datagram: vec![0; DATAGRAM_BYTES_MAX].into_boxed_slice(),
            unread: 0..0,
            unread_sequence: 0,
            unread_count: 0,
            unsent: Vec::new(),
            last_sent: now,
            last_received: now,
        };
        let accepted = client.await_first_login(timeout)?;
        client.login.session = session_to_resume(session, accepted.session);
        let next = match u32::try_from(sequence) {
            Ok(0) => accepted.sequence,
            Ok(asked) if asked <= accepted.sequence => asked,
            _ => return Err(ClientError::Refused(LoginReject::SessionNotAvailable)),
        };
        (client.session, client.next) = (accepted.session, next);
        (client.known, client.asked.0) = (accepted.sequence, next);
        Ok(client)
    }

    /// Repeats the login until it is answered.
    fn await_first_login(&mut self, timeout: Duration) -> Result<LoginAccepted, ClientError> {
        let deadline = Instant::now() + timeout;
        self.send_login()?;
        loop {
            while let Some(Datagram { size, from }) = self.socket.receive(&mut self.datagram)? {
                match Downstream::parse(&self.datagram[..size])? {
                    Downstream::LoginAccepted(accepted) => {
                        self.leader = from;
                        self.last_received = Instant::now();
                        return Ok(accepted);
                    }
                    Downstream::LoginRejected(reason) => return Err(ClientError::Refused(reason)),
                    // Left over from an earlier session of this address.
                    Downstream::Sequenced { .. } | Downstream::EndOfSession(_) => {}
                }
            }
            if self.last_sent.elapsed() >= LOGIN_INTERVAL {
                self.send_login()?;
            }
            if !self.wait_until(deadline)? {
                let what = "answer to the login";
                return Err(ClientError::Timeout { what, after: timeout });
            }
        }
    }

    /// Sends the login to all addresses. Only the leader answers.
    fn send_login(&mut self) -> Result<(), ClientError> {
        let mut packet = [0; PACKET_BYTES_MAX];
        let size = Upstream::Login(self.login).emit(&mut packet, 0).expect("a login is short");
        self.last_sent = Instant::now();
        self.socket.send_to_all(&packet[..size])
    }

    /// The session's id.
    #[must_use]
    pub fn session(&self) -> SessionId {
        self.session
    }

    /// Sequence number of the next message.
    #[must_use]
    pub fn next_sequence(&self) -> u32 {
        self.next
    }

    /// One above the highest sequence number known to exist.
    pub(super) const fn known(&self) -> u32 {
        self.known
    }

    /// How often the session has come through a failover.
    #[must_use]
    pub const fn resumptions(&self) -> u32 {
        self.resumptions
    }

    /// Whether a failover is under way, so that nothing can be sent.
    #[must_use]
    pub const fn is_resuming(&self) -> bool {
        matches!(self.state, State::Searching { .. } | State::CatchingUp { .. })
    }

    /// Queues a message. It leaves with the next [`UfoClient::flush`] or [`UfoClient::receive`].
    ///
    /// # Errors
    /// [`ClientError`].
    pub fn queue(&mut self, message: &[u8]) -> Result<(), ClientError> {
        // A new order would make the exchange ignore the older ones that are still to be resent.
        if self.is_resuming() {
            return Ok(());
        }
        self.put(Upstream::Unsequenced(message))
    }

    /// Logs off. The datagram can be lost.
    ///
    /// # Errors
    /// [`ClientError`].
    pub fn logoff(&mut self) -> Result<(), ClientError> {
        let is_searching = matches!(self.state, State::Searching { .. });
        self.state = State::LoggedOff;
        if is_searching {
            // Any of the hosts may just have accepted the login.
            return self.socket.send_to_all(&LOGOFF_REQUEST);
        }
        self.put(Upstream::Logoff)?;
        self.flush()
    }

    /// Queues a message. If it does not fit into the datagram with those already queued, these are
    /// sent first.
    fn put(&mut self, message: Upstream<'_>) -> Result<(), ClientError> {
        let mut packet = [0; PACKET_BYTES_MAX];
        let size = message.emit(&mut packet, 0);
        let size = size.ok_or(ClientError::TooLong(PACKET_BYTES_MAX))?;
        if self.unsent.len() + size > BATCH_BYTES_MAX {
            self.flush()?;
        }
        self.unsent.extend_from_slice(&packet[..size]);
        Ok(())
    }

    /// Sends all queued messages in one datagram.
    ///
    /// # Errors
    /// [`ClientError`].
    pub fn flush(&mut self) -> Result<(), ClientError> {
        if self.unsent.is_empty() {
            return Ok(());
        }
        self.socket.send(&self.unsent, self.leader)?;
        self.unsent.clear();
        self.last_sent = Instant::now();
        Ok(())
    }

    /// Waits up to `timeout` for the next message of the stream; a zero timeout returns at once.
    /// Sends queued messages, heartbeats and requests for lost messages. At the end of a failover
    /// it returns `None` at once.
    ///
    /// # Errors
    /// [`ClientError`].
    pub fn receive(&mut self, timeout: Duration) -> Result<Option<Incoming<'_>>, ClientError> {
        self.flush()?;
        let deadline = Instant::now() + timeout;
        loop {
            if matches!(self.state, State::CatchingUp { end } if self.next >= end) {
                self.state = State::Up;
                self.resumptions += 1;
                return Ok(None);
            }
            if let Some(message) = self.take_unread() {
                let sequence = u64::from(self.next);
                self.next += 1;
                self.asked.1 = Instant::now();
                return Ok(Some(Incoming::Message { sequence, message: &self.datagram[message] }));
            }
            if self.total.is_some_and(|total| self.next > total) {
                return Ok(Some(Incoming::EndOfSession));
            }
            if self.state == State::Ended {
                return Err(ClientError::Closed);
            }
            self.keep_up()?;
            let Some(datagram) = self.fill(deadline)? else { return Ok(None) };
            if let State::Searching { .. } = self.state {
                self.take_answer_to_login(datagram)?;
            } else if datagram.from == self.leader {
                self.last_received = Instant::now();
                self.learn(datagram.size)?;
            }
        }
    }

    /// The position of the next message, if it is in the last received datagram.
    fn take_unread(&mut self) -> Option<std::ops::Range<usize>> {
        while self.unread_count > 0 {
            // A parsed datagram contains only whole messages.
            let start = self.unread.start + 2;
            let length = [self.datagram[start - 2], self.datagram[start - 1]];
            let end = start + usize::from(u16::from_be_bytes(length));
            let sequence = self.unread_sequence;
            if sequence > self.next {
                self.unread_count = 0;
                break;
            }
            self.unread.start = end;
            self.unread_sequence = sequence.saturating_add(1);
            self.unread_count -= 1;
            if sequence == self.next {
                return Some(start..end);
            }
        }
        None
    }

    fn learn(&mut self, size: usize) -> Result<(), ClientError> {
        match Downstream::parse(&self.datagram[..size])? {
            Downstream::Sequenced { sequence, messages } => {
                let count = messages.left();
                self.known = self.known.max(sequence + u32::from(count));
                // A heartbeat or the answer's last datagram: what is still missing was lost.
                if sequence > self.next
                    && (count == 0 || sequence + u32::from(count) == self.asked.0)
                {
                    self.asked.0 = self.next;
                }
                (self.unread_sequence, self.unread_count) = (sequence, count);
                self.unread = size - messages.bytes()..size;
            }
            Downstream::EndOfSession(total) => {
                self.total = Some(total);
                self.known = self.known.max(total.saturating_add(1));
            }
            // A second answer, to a repeated login.
            Downstream::LoginAccepted(_) => {}
            Downstream::LoginRejected(LOG_IN_AGAIN) => self.lose_leader()?,
            Downstream::LoginRejected(SESSION_ENDED) => self.state = State::Ended,
        }
        Ok(())
    }

    /// Begins to look for the new leader, unless the client has logged off.
    fn lose_leader(&mut self) -> Result<(), ClientError> {
        if self.state == State::LoggedOff {
            self.state = State::Ended;
            return Err(ClientError::Closed);
        }
        self.state = State::Searching { give_up_at: Instant::now() + SEARCH_TIME_MAX };
        self.send_login()
    }

    /// Handles a datagram that arrives while the client looks for the leader.
    fn take_answer_to_login(&mut self, datagram: Datagram) -> Result<(), ClientError> {
        match Downstream::parse(&self.datagram[..datagram.size])? {
            Downstream::LoginAccepted(accepted)
                if accepted.session == self.session && accepted.sequence >= self.next =>
            {
                self.leader = datagram.from;
                self.last_received = Instant::now();
                self.known = self.known.max(accepted.sequence);
                // Requests to the former leader will not be answered.
                self.asked.0 = self.next;
                self.state = State::CatchingUp { end: accepted.sequence };
            }
            // A late answer to an earlier login.
            Downstream::LoginAccepted(accepted) if accepted.session == self.session => {}
            Downstream::LoginAccepted(_) | Downstream::LoginRejected(SESSION_ENDED) => {
                self.state = State::Ended;
            }
            // It may answer a datagram from before the login, so it is not taken for a refusal.
            Downstream::LoginRejected(LOG_IN_AGAIN) => self.last_received = Instant::now(),
            // The acceptance is lost or still to come, and will say what is missing.
            Downstream::Sequenced { .. } | Downstream::EndOfSession(_) => {}
        }
        Ok(())
    }

    /// Requests missing messages, unless the last request may still be answered.
    fn keep_up(&mut self) -> Result<(), ClientError> {
        if let State::Searching { .. } = self.state {
            return Ok(());
        }
        let (end, at) = self.asked;
        if self.known <= self.next || (self.next < end && at.elapsed() < RETRY_INTERVAL) {
            return Ok(());
        }
        let count = u16::try_from(self.known - self.next).unwrap_or(u16::MAX).min(REQUEST_MAX);
        let request = RetransmissionRequest { sequence: self.next, count };
        self.put(Upstream::Retransmission(request))?;
        self.asked = (self.next + u32::from(count), Instant::now());
        self.flush()
    }

    /// Waits for a datagram until `deadline`. Meanwhile sends what is due.
    fn fill(&mut self, deadline: Instant) -> Result<Option<Datagram>, ClientError> {
        loop {
            // The socket is read before the timers, so that a pause of this program does not count
            // as silence of the exchange.
            if let Some(datagram) = self.socket.receive(&mut self.datagram)? {
                return Ok(Some(datagram));
            }
            match self.state {
                State::Searching { give_up_at } => self.search(give_up_at)?,
                _ if self.last_received.elapsed() >= SILENCE_MAX => self.lose_leader()?,
                _ => self.keep_alive()?,
            }
            if !self.wait_until(deadline)? {
                return Ok(None);
            }
        }
    }

    /// Repeats the login when that is due, or gives up.
    fn search(&mut self, give_up_at: Instant) -> Result<(), ClientError> {
        if Instant::now() >= give_up_at {
            self.state = State::Ended;
            // Only a leader that refuses the login answers for so long.
            if self.last_received.elapsed() < SILENCE_MAX {
                return Err(ClientError::Refused(LoginReject::NotAuthorized));
            }
            return Err(no_leader(&self.socket.addresses().written, SEARCH_TIME_MAX));
        }
        if self.last_sent.elapsed() < LOGIN_INTERVAL {
            return Ok(());
        }
        self.socket.resolve_again();
        self.send_login()
    }

    /// Sends the heartbeat and the request for lost messages, if they are due.
    fn keep_alive(&mut self) -> Result<(), ClientError> {
        if self.last_sent.elapsed() >= HEARTBEAT_INTERVAL {
            self.put(Upstream::Heartbeat)?;
            self.flush()?;
        }
        self.keep_up()
    }

    /// Waits for a datagram, but not past the next timer. Returns `false` if `deadline` has come.
    fn wait_until(&self, deadline: Instant) -> Result<bool, ClientError> {
        let left = deadline.saturating_duration_since(Instant::now());
        if left.is_zero() {
            return Ok(false);
        }
        let waited = wait::readable(&self.socket, left.min(RETRY_INTERVAL));
        waited.map_err(|source| ClientError::Io { action: "receive", source })?;
        Ok(true)
    }
}

/// Maximum number of messages in a request: as many as the exchange sends for one.
const REQUEST_MAX: u16 = 512;

impl AsFd for UfoClient {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;
    use std::net::UdpSocket;

    use rialto_protocol::wire::ufo::{PacketBuilder, end_of_session, heartbeat, login_rejected};

    use super::*;

    const SOON: Duration = Duration::from_mins(1);

    fn day() -> SessionId {
        SessionId::new("2611220001").unwrap()
    }

    /// The exchange's end of the session.
    struct Exchange {
        socket: UdpSocket,
        client: SocketAddr,
        expected: Vec<&'static str>,
    }

    impl Exchange {
        /// The messages of the next datagram, one or two words each.
        fn hears(&mut self) -> String {
            let mut datagram = [0; 2_000];
            let (size, from) = self.socket.recv_from(&mut datagram).unwrap();
            self.client = from;
            let (mut rest, mut words) = (&datagram[..size], Vec::new());
            while !rest.is_empty() {
                let (message, remainder) = Upstream::parse(rest).unwrap();
                rest = remainder;
                words.push(match message {
                    Upstream::Login(login) => format!("login {}", login.name),
                    Upstream::Retransmission(r) => format!("again {}+{}", r.sequence, r.count),
                    Upstream::Unsequenced(m) => String::from_utf8(m.to_vec()).unwrap(),
                    Upstream::Heartbeat => "alive".to_owned(),
                    Upstream::Logoff => "goodbye".to_owned(),
                });
            }
            words.join(" ")
        }

        /// Waits for this datagram. On a busy host, heartbeats and repetitions may come first.
        #[track_caller]
        fn expects(&mut self, expected: &'static str) {
            loop {
                let heard = self.hears();
                if heard == expected {
                    return self.expected.push(expected);
                }
                let is_repeated = self.expected.contains(&heard.as_str());
                assert!(is_repeated || heard == "alive", "{heard} instead of {expected}");
            }
        }

        fn says(&self, datagram: &[u8]) {
            self.socket.send_to(datagram, self.client).unwrap();
        }

        fn sends(&self, first: u32, messages: &[&str]) {
            let mut builder = PacketBuilder::new();
            for (number, message) in (first..).zip(messages) {
                assert!(builder.push(number, message.as_bytes()));
            }
            self.says(builder.packet());
        }
    }

    /// A client that logged in with `sequence`, to a stream whose next message is `next`.
    fn pair(sequence: u64, next: u32) -> (UfoClient, Exchange) {
        let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
        socket.set_read_timeout(Some(SOON)).unwrap();
        let address = socket.local_addr().unwrap();
        let mut exchange = Exchange { socket, client: address, expected: Vec::new() };
        let client = std::thread::spawn(move || {
            let credentials = Credentials::new("BRKR01", "SECRET").unwrap();
            UfoClient::login(address, credentials, SessionId::BLANK, sequence, SOON).unwrap()
        });
        exchange.expects("login BRKR01");
        // The first login stayed unanswered, so the client repeats it.
        exchange.expects("login BRKR01");
        exchange.says(&LoginAccepted { session: day(), sequence: next }.emit());
        (client.join().unwrap(), exchange)
    }

    fn hears(client: &mut UfoClient) -> String {
        match client.receive(SOON).unwrap() {
            Some(Incoming::Message { sequence, message }) => {
                format!("{sequence}:{}", str::from_utf8(message).unwrap())
            }
            Some(Incoming::EndOfSession) => "end".to_owned(),
            None => "nothing".to_owned(),
        }
    }

    #[test]
    fn messages_arrive_in_order_and_once_and_lost_ones_are_requested() {
        let (mut client, mut exchange) = pair(0, 5);
        assert_eq!((client.session(), client.next_sequence()), (day(), 5));
        exchange.sends(5, &["a", "b"]);
        exchange.sends(5, &["a", "b", "c"]);
        exchange.sends(9, &["e"]);
        assert_eq!([(); 3].map(|()| hears(&mut client)), ["5:a", "6:b", "7:c"]);
        assert_eq!(client.receive(Duration::ZERO).unwrap(), None);
        exchange.expects("again 8+2");
        // The first request stays unanswered and is repeated. Messages received meanwhile are
        // requested too.
        exchange.sends(10, &["f"]);
        assert_eq!(client.receive(RETRY_INTERVAL * 2).unwrap(), None);
        exchange.expects("again 8+3");
        exchange.sends(8, &["d", "e", "f"]);
        assert_eq!([(); 3].map(|()| hears(&mut client)), ["8:d", "9:e", "10:f"]);
    }

    #[test]
    fn messages_before_the_login_and_before_a_heartbeat_are_requested() {
        let (mut client, mut exchange) = pair(1, 3);
        assert_eq!(client.receive(Duration::ZERO).unwrap(), None);
        exchange.expects("again 1+2");
        exchange.sends(1, &["a", "b"]);
        assert_eq!([(); 2].map(|()| hears(&mut client)), ["1:a", "2:b"]);
        exchange.says(&heartbeat(4));
        assert_eq!(client.receive(RETRY_INTERVAL / 2).unwrap(), None);
        exchange.expects("again 3+1");
    }

    #[test]
    fn the_end_of_session_follows_the_last_message() {
        let (mut client, mut exchange) = pair(0, 5);
        exchange.says(&end_of_session(5));
        assert_eq!(client.receive(RETRY_INTERVAL / 2).unwrap(), None);
        exchange.expects("again 5+1");
        exchange.sends(5, &["last"]);
        assert_eq!([(); 2].map(|()| hears(&mut client)), ["5:last", "end"]);
        exchange.says(&login_rejected(LoginReject::SessionNotAvailable));
        assert_eq!(hears(&mut client), "end");
    }

    #[test]
    fn queued_messages_share_a_datagram_and_a_heartbeat_follows_after_a_second() {
        let (mut client, mut exchange) = pair(0, 5);
        client.queue(b"one").unwrap();
        client.queue(b"two").unwrap();
        client.flush().unwrap();
        exchange.expects("one two");
        assert_eq!(client.receive(HEARTBEAT_INTERVAL + RETRY_INTERVAL).unwrap(), None);
        exchange.expects("alive");
        client.logoff().unwrap();
        exchange.expects("goodbye");
    }

    #[test]
    fn a_login_rejected_packet_closes_the_session() {
        let (mut client, exchange) = pair(0, 5);
        exchange.says(&login_rejected(LoginReject::SessionNotAvailable));
        assert_matches!(client.receive(SOON), Err(ClientError::Closed));
    }

    /// Receives until the client has noticed that its leader is lost.
    fn awaits_loss(client: &mut UfoClient) {
        while !client.is_resuming() {
            assert_eq!(client.receive(RETRY_INTERVAL).unwrap(), None);
        }
    }

    #[test]
    fn after_a_notice_the_client_logs_in_again_and_reads_what_it_missed_before_it_sends() {
        let (mut client, mut exchange) = pair(0, 5);
        exchange.says(&login_rejected(LOG_IN_AGAIN));
        awaits_loss(&mut client);
        client.queue(b"too early").unwrap();
        exchange.expects("login BRKR01");
        // The answer to a datagram from before the login.
        exchange.says(&login_rejected(LOG_IN_AGAIN));
        exchange.says(&LoginAccepted { session: day(), sequence: 7 }.emit());
        assert_eq!(client.receive(RETRY_INTERVAL / 2).unwrap(), None);
        exchange.expects("again 5+2");
        exchange.sends(5, &["a", "b", "c"]);
        assert_eq!([(); 3].map(|()| hears(&mut client)), ["5:a", "6:b", "nothing"]);
        assert_eq!((client.resumptions(), client.is_resuming()), (1, false));
        client.queue(b"resent").unwrap();
        assert_eq!(hears(&mut client), "7:c");
        exchange.expects("resent");
    }

    #[test]
    fn after_silence_the_client_logs_in_again_to_its_own_day_only() {
        let (mut client, exchange) = pair(0, 5);
        awaits_loss(&mut client);
        assert_eq!(client.login.session, day());
        let next_day = SessionId::new("2611230001").unwrap();
        exchange.says(&LoginAccepted { session: next_day, sequence: 9 }.emit());
        assert_matches!(client.receive(SOON), Err(ClientError::Closed));
    }

    #[test]
    fn a_client_that_has_logged_off_or_was_replaced_does_not_log_in_again() {
        let (mut logged_off, exchange) = pair(0, 5);
        logged_off.logoff().unwrap();
        exchange.says(&login_rejected(LOG_IN_AGAIN));
        assert_matches!(logged_off.receive(SOON), Err(ClientError::Closed));

        let (mut replaced, exchange) = pair(0, 5);
        exchange.says(&login_rejected(SESSION_ENDED));
        exchange.says(&login_rejected(LOG_IN_AGAIN));
        for _ in 0..2 {
            assert_matches!(replaced.receive(SOON), Err(ClientError::Closed));
        }
    }

    #[test]
    fn a_search_without_an_answer_ends_with_an_error_that_names_the_addresses() {
        let (mut client, exchange) = pair(0, 5);
        awaits_loss(&mut client);
        client.state = State::Searching { give_up_at: Instant::now() };
        let error = client.receive(SOON).unwrap_err().to_string();
        let address = exchange.socket.local_addr().unwrap();
        assert!(error.starts_with(&format!("cannot find the leader: no answer from {address}")));
    }

    #[test]
    fn a_login_is_refused_or_times_out() {
        let exchange = || UdpSocket::bind("127.0.0.1:0").unwrap();
        let credentials = Credentials::new("BRKR01", "SECRET").unwrap();
        let login = |exchange: &UdpSocket, timeout| {
            let address = exchange.local_addr().unwrap();
            UfoClient::login(address, credentials, SessionId::BLANK, 9, timeout)
        };
        let silence = login(&exchange(), Duration::from_millis(10));
        assert_matches!(silence, Err(ClientError::Timeout { .. }));
        for (answer, reason) in [
            (&login_rejected(LoginReject::NotAuthorized)[..], LoginReject::NotAuthorized),
            (
                &LoginAccepted { session: day(), sequence: 8 }.emit(),
                LoginReject::SessionNotAvailable,
            ),
        ] {
            let socket = exchange();
            std::thread::scope(|scope| {
                scope.spawn(|| {
                    let (_, from) = socket.recv_from(&mut [0; 100]).unwrap();
                    socket.send_to(answer, from).unwrap();
                });
                let result = login(&socket, SOON);
                assert!(matches!(result, Err(ClientError::Refused(r)) if r == reason));
            });
        }
    }
}
