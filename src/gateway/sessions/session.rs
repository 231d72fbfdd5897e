//! The exchange's side of a session: timeouts, and for SoupBinTCP the order in which packets may
//! come.
//!
//! A [`Session`] does no I/O. The gateway passes it the received bytes and carries out its
//! decisions.

use rialto_protocol::types::Nanos;
use rialto_protocol::wire::soup;
use rialto_protocol::wire::soup::{LoginRequest, Packet, SoupError};

/// The longest packet that a participant may send, counting type and payload. It is five times as
/// long as the longest order, and has room for an operator's command of three lines. Receive
/// buffers must hold this and two bytes for the length field.
pub const PACKET_LENGTH_MAX: usize = 1_024;

/// A connection is closed if its login is not accepted within this time.
pub const LOGIN_TIMEOUT: Nanos = Nanos::from_secs(30);
/// The exchange sends a heartbeat after this time without another packet.
pub const HEARTBEAT_INTERVAL: Nanos = Nanos::from_secs(1);
/// A session ends after this time without a packet, if the last packet was a heartbeat.
pub const PEER_TIMEOUT: Nanos = Nanos::from_secs(15);
/// A session ends after this time without a packet, if the last packet was a login or a message.
/// Some clients, such as `nasdaq-protocols`, check every 10 s whether they have sent something
/// since the last check, so their first heartbeat follows up to 20 s after a message.
pub const FIRST_HEARTBEAT_TIMEOUT: Nanos = Nanos::from_secs(25);
/// The shortest timeout that a login of SoupBinTCP 4.10 may request: two heartbeat intervals.
pub const PEER_TIMEOUT_MIN: Nanos = Nanos::from_secs(2);

/// Protocol state of one connection's session.
#[derive(Debug)]
pub struct Session {
    state: State,
    opened: Nanos,
    /// Until the session is established, the time of its login.
    last_sent: Nanos,
    /// When the session ends if no packet arrives before.
    dead_at: Nanos,
    /// The timeout requested by a login of SoupBinTCP 4.10.
    asked_timeout: Option<Nanos>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// Only a login request or heartbeats may come.
    AwaitingLogin,
    /// A login request was received and not answered yet. Later packets are left unread.
    LoginPending,
    /// Logged in.
    Established,
    /// Logged out: nothing is read and no timeout applies any more.
    Closed,
}

/// A participant's request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Request<'a> {
    /// Log in. Name and secret are in upper case. Call [`Session::accept`] after sending an
    /// acceptance, or close the connection.
    Login(LoginRequest),
    /// A message of the application protocol, such as OUCH.
    Message(&'a [u8]),
    /// Debug text that begins with `?`.
    Question(&'a [u8]),
    /// Log out: close the connection.
    Logout,
}

/// Result of [`Session::receive`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Received<'a> {
    /// Number of bytes that were read and can be dropped, including those of the request.
    pub consumed: usize,
    /// Number of packets in these bytes.
    pub packets: u64,
    /// The request, if any. Without one, the remaining bytes must be kept: they are part of a
    /// packet, or follow a login that is not accepted yet.
    pub request: Option<Request<'a>>,
}

/// A violation of the protocol, after which the connection must be closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
pub enum Violation {
    /// The packet length is zero, above [`PACKET_LENGTH_MAX`], or wrong for the packet's type.
    #[error("impossible packet length")]
    Length,
    /// The packet type does not exist.
    #[error("unknown packet type")]
    UnknownType,
    /// A numeric field of a login request is not a number.
    #[error("malformed login request")]
    MalformedLogin,
    /// Only the exchange may send this packet.
    #[error("packet that only the exchange may send")]
    Direction,
    /// A packet other than a heartbeat arrived before the login request.
    #[error("packet before login")]
    BeforeLogin,
    /// A login request arrived in an established session.
    #[error("second login request")]
    SecondLogin,
    /// The message does not exist in the application protocol. The gateway detects this, not the
    /// session.
    #[error("message of unknown type or wrong length")]
    Message,
    /// The command does not exist under the active version of the rules. The gateway detects this,
    /// not the session.
    #[error("command that needs a later version of the rules: see `rialto cluster activate`")]
    Version,
    /// An OUCH 4.2 port sent more orders than it may in a day. Unused: such orders are rejected
    /// instead.
    #[error("all tokens of the port's day are used; more orders need another port, or OUCH 5.0")]
    Tokens,
    /// A drop copy sent a message. Drop copies are read-only.
    #[error("message on a drop copy")]
    ReadOnly,
}

/// The action that is due because of silence on a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Due {
    /// Send [`soup::SERVER_HEARTBEAT`].
    Heartbeat,
    /// Close the connection: the participant is silent, or its login was not accepted in time.
    Dead,
}

impl Session {
    /// Creates the session of a connection that was just opened.
    #[must_use]
    pub fn new(now: Nanos) -> Self {
        Self {
            state: State::AwaitingLogin,
            opened: now,
            last_sent: now,
            dead_at: now.after(FIRST_HEARTBEAT_TIMEOUT),
            asked_timeout: None,
        }
    }

    /// Reads packets from the start of `bytes`, up to and including the first that holds a request.
    ///
    /// # Errors
    /// [`Violation`], after which the connection must be closed.
    #[inline]
    pub fn receive<'a>(&mut self, now: Nanos, bytes: &'a [u8]) -> Result<Received<'a>, Violation> {
        let mut consumed = 0;
        let mut packets = 0;
        while matches!(self.state, State::AwaitingLogin | State::Established) {
            let Some((packet, size)) = soup::parse(&bytes[consumed..], PACKET_LENGTH_MAX)? else {
                break;
            };
            consumed += size;
            packets += 1;
            match packet {
                Packet::ClientHeartbeat => self.note_heartbeat(now),
                _ => self.note_received(now),
            }
            if let Some(request) = self.request_in(packet, now)? {
                return Ok(Received { consumed, packets, request: Some(request) });
            }
        }
        Ok(Received { consumed, packets, request: None })
    }

    /// Checks that a packet may come now, and returns its request, if it has one.
    fn request_in<'a>(
        &mut self,
        packet: Packet<'a>,
        now: Nanos,
    ) -> Result<Option<Request<'a>>, Violation> {
        let established = self.state == State::Established;
        match packet {
            Packet::LoginRequest(_) if established => Err(Violation::SecondLogin),
            Packet::LoginRequest(mut login) => {
                self.state = State::LoginPending;
                self.last_sent = now;
                self.asked_timeout = asked_timeout(login.heartbeat_timeout_ms);
                login.name = login.name.upper();
                login.secret.make_ascii_uppercase();
                Ok(Some(Request::Login(login)))
            }
            Packet::LoginAccepted(_)
            | Packet::LoginRejected(_)
            | Packet::SequencedData(_)
            | Packet::ServerHeartbeat
            | Packet::EndOfSession => Err(Violation::Direction),
            // Some clients send heartbeats before they log in.
            Packet::ClientHeartbeat => Ok(None),
            _ if !established => Err(Violation::BeforeLogin),
            Packet::UnsequencedData(message) => Ok(Some(Request::Message(message))),
            Packet::LogoutRequest => {
                self.state = State::Closed;
                Ok(Some(Request::Logout))
            }
            Packet::Debug(text) if text.starts_with(b"?") => Ok(Some(Request::Question(text))),
            Packet::Debug(_) => Ok(None),
        }
    }

    /// Notes that a login arrived in a datagram.
    pub fn note_login(&mut self) {
        self.state = State::LoginPending;
    }

    /// Notes that a packet other than a heartbeat arrived.
    pub fn note_received(&mut self, now: Nanos) {
        self.dead_at = now.after(self.asked_timeout.unwrap_or(FIRST_HEARTBEAT_TIMEOUT));
    }

    /// When the login that is being decided was read.
    pub(crate) const fn login_time(&self) -> Nanos {
        self.last_sent
    }

    /// Notes that a heartbeat arrived.
    pub fn note_heartbeat(&mut self, now: Nanos) {
        self.dead_at = now.after(self.asked_timeout.unwrap_or(PEER_TIMEOUT));
    }

    /// Establishes the session, after the acceptance was sent.
    ///
    /// # Panics
    /// If no login is pending.
    pub fn accept(&mut self, now: Nanos) {
        assert_eq!(self.state, State::LoginPending, "a login is answered once");
        self.state = State::Established;
        self.note_received(now);
        self.last_sent = now;
    }

    /// Notes that a packet was sent. Must be called for each packet of an established session,
    /// including heartbeats.
    pub fn note_sent(&mut self, now: Nanos) {
        self.last_sent = now;
    }

    /// The action that silence requires now, if any.
    #[must_use]
    pub fn due(&self, now: Nanos) -> Option<Due> {
        if now < self.due_at() {
            return None;
        }
        match self.state {
            State::AwaitingLogin | State::LoginPending => Some(Due::Dead),
            State::Established if now >= self.dead_at => Some(Due::Dead),
            State::Established => Some(Due::Heartbeat),
            State::Closed => None,
        }
    }

    /// When [`Session::due`] will next return something, if nothing is received or sent before.
    /// Only [`Session::accept`] can make this time earlier. Received packets cannot, because the
    /// next heartbeat is always due before the session ends.
    #[must_use]
    pub fn due_at(&self) -> Nanos {
        match self.state {
            State::AwaitingLogin | State::LoginPending => self.opened.after(LOGIN_TIMEOUT),
            State::Established => self.last_sent.after(HEARTBEAT_INTERVAL).min(self.dead_at),
            State::Closed => Nanos::MAX,
        }
    }
}

/// The timeout that a login requested; `None` for zero, which requests none.
fn asked_timeout(asked_ms: Option<u32>) -> Option<Nanos> {
    let millis = asked_ms.filter(|&millis| millis > 0)?;
    Some(Nanos::from_millis(u64::from(millis)).max(PEER_TIMEOUT_MIN))
}

impl From<SoupError> for Violation {
    fn from(error: SoupError) -> Self {
        match error {
            SoupError::Length(_) => Self::Length,
            SoupError::UnknownType(_) => Self::UnknownType,
            // In packets of participants, only login requests have fields that can be malformed.
            SoupError::Field(b'L') => Self::MalformedLogin,
            SoupError::Field(_) => Self::Direction,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use proptest::prelude::*;
    use rialto_protocol::types::{PortName, SessionId};
    use rialto_protocol::wire::soup::{LoginAccepted, LoginReject};

    use super::*;

    const START: Nanos = Nanos::from_secs(1_000);

    fn after(millis: u64) -> Nanos {
        START.after(Nanos::from_millis(millis))
    }

    fn login() -> LoginRequest {
        LoginRequest {
            name: PortName::new("brkr01").unwrap(),
            secret: *b"secret0001",
            session: SessionId::BLANK,
            sequence: 1,
            heartbeat_timeout_ms: None,
        }
    }

    fn bytes(packets: &[Packet<'_>]) -> Vec<u8> {
        let mut all = Vec::new();
        for packet in packets {
            let mut out = [0; 2_000];
            let size = packet.emit(&mut out).unwrap();
            all.extend_from_slice(&out[..size]);
        }
        all
    }

    fn established_with(request: LoginRequest) -> Session {
        let mut session = Session::new(START);
        let packet = bytes(&[Packet::LoginRequest(request)]);
        let received = session.receive(START, &packet).unwrap();
        assert_matches!(received.request, Some(Request::Login(_)));
        assert_eq!(received.consumed, packet.len());
        session.accept(START);
        session
    }

    fn established() -> Session {
        established_with(login())
    }

    fn nothing(consumed: usize, packets: u64) -> Received<'static> {
        Received { consumed, packets, request: None }
    }

    fn message(consumed: usize, packets: u64, message: &[u8]) -> Received<'_> {
        Received { consumed, packets, request: Some(Request::Message(message)) }
    }

    #[test]
    fn a_logins_name_and_secret_are_converted_to_upper_case() {
        let mut session = Session::new(START);
        let packet = bytes(&[Packet::LoginRequest(login())]);
        let request = session.receive(START, &packet).unwrap().request;
        let expected = LoginRequest {
            name: PortName::new("BRKR01").unwrap(),
            secret: *b"SECRET0001",
            ..login()
        };
        assert_eq!(request, Some(Request::Login(expected)));
    }

    #[test]
    fn packets_after_a_login_stay_unread_until_it_is_accepted() {
        let mut session = Session::new(START);
        let login_packet = bytes(&[Packet::LoginRequest(login())]);
        let order = bytes(&[Packet::UnsequencedData(b"order")]);
        let stream = [login_packet.clone(), order.clone()].concat();

        let received = session.receive(START, &stream).unwrap();
        assert_matches!(received.request, Some(Request::Login(_)));
        assert_eq!(received.consumed, login_packet.len());
        assert_eq!(session.receive(START, &order), Ok(nothing(0, 0)));

        session.accept(START);
        assert_eq!(session.receive(START, &order), Ok(message(order.len(), 1, b"order")));
    }

    #[test]
    fn anything_but_a_heartbeat_before_a_login_request_is_a_violation() {
        for packet in
            [Packet::UnsequencedData(b"order"), Packet::LogoutRequest, Packet::Debug(b"hello")]
        {
            let stream = bytes(&[packet]);
            let result = Session::new(START).receive(START, &stream);
            assert_eq!(result, Err(Violation::BeforeLogin), "{packet:?}");
        }
    }

    #[test]
    fn heartbeats_before_a_login_request_do_not_extend_the_login_timeout() {
        let mut session = Session::new(START);
        let early = bytes(&[Packet::ClientHeartbeat; 3]);
        assert_eq!(session.receive(after(29_000), &early), Ok(nothing(early.len(), 3)));
        assert_eq!(session.due(after(29_999)), None);
        assert_eq!(session.due(after(30_000)), Some(Due::Dead));
        let packet = bytes(&[Packet::LoginRequest(login())]);
        let received = session.receive(after(29_500), &packet).unwrap();
        assert_matches!(received.request, Some(Request::Login(_)));
    }

    #[test]
    fn garbage_is_a_violation() {
        let violation = |bytes: &[u8]| Session::new(START).receive(START, bytes).unwrap_err();
        assert_eq!(violation(b"GET / HTTP/1.1\r\n"), Violation::Length);
        assert_eq!(violation(b"\0\0"), Violation::Length);
        assert_eq!(violation(b"\x04\x01"), Violation::Length);
        assert_eq!(violation(b"\0\x02L"), Violation::Length);
        assert_eq!(violation(b"\0\x01?"), Violation::UnknownType);
        assert_eq!(violation(b"\0\x02J?"), Violation::Direction);
        let mut packet = bytes(&[Packet::LoginRequest(login())]);
        packet[48] = b'x';
        assert_eq!(violation(&packet), Violation::MalformedLogin);
    }

    #[test]
    fn packets_that_only_the_exchange_sends_are_a_violation() {
        let accepted = LoginAccepted { session: SessionId::BLANK, sequence: 1 };
        for packet in [
            Packet::LoginAccepted(accepted),
            Packet::LoginRejected(LoginReject::NotAuthorized),
            Packet::SequencedData(b"x"),
            Packet::ServerHeartbeat,
            Packet::EndOfSession,
        ] {
            let stream = bytes(&[packet]);
            let result = established().receive(START, &stream);
            assert_eq!(result, Err(Violation::Direction), "{packet:?}");
        }
    }

    #[test]
    fn a_second_login_request_is_a_violation() {
        let packet = bytes(&[Packet::LoginRequest(login())]);
        assert_eq!(established().receive(START, &packet), Err(Violation::SecondLogin));
    }

    #[test]
    fn heartbeats_and_debug_text_are_no_requests() {
        let mut session = established();
        let stream = bytes(&[
            Packet::ClientHeartbeat,
            Packet::Debug(b"hello"),
            Packet::UnsequencedData(b"order"),
            Packet::ClientHeartbeat,
        ]);
        let first = stream.len() - 3;
        assert_eq!(session.receive(START, &stream), Ok(message(first, 3, b"order")));
        assert_eq!(session.receive(START, &stream[first..]), Ok(nothing(3, 1)));
    }

    #[test]
    fn text_that_begins_with_a_question_mark_is_a_question() {
        let stream = bytes(&[Packet::Debug(b"?session")]);
        let request = Some(Request::Question(b"?session"));
        let received = Received { consumed: stream.len(), packets: 1, request };
        assert_eq!(established().receive(START, &stream), Ok(received));
    }

    #[test]
    fn after_a_logout_nothing_is_read_or_due() {
        let mut session = established();
        let stream = bytes(&[Packet::LogoutRequest, Packet::UnsequencedData(b"order")]);
        let logout = Received { consumed: 3, packets: 1, request: Some(Request::Logout) };
        assert_eq!(session.receive(START, &stream), Ok(logout));
        assert_eq!(session.receive(START, &stream[3..]), Ok(nothing(0, 0)));
        assert_eq!(session.due(Nanos::MAX), None);
    }

    #[test]
    fn without_a_login_for_thirty_seconds_the_connection_is_closed() {
        let mut session = Session::new(START);
        assert_eq!(session.due(after(29_999)), None);
        assert_eq!(session.due(after(30_000)), Some(Due::Dead));
        // The timeout also applies to a login that stays unanswered.
        session.receive(after(10), &bytes(&[Packet::LoginRequest(login())])).unwrap();
        assert_eq!(session.due(after(29_999)), None);
        assert_eq!(session.due(after(30_000)), Some(Due::Dead));
    }

    #[test]
    fn a_heartbeat_is_due_after_a_second_without_sending() {
        let mut session = established();
        assert_eq!(session.due(after(999)), None);
        assert_eq!(session.due(after(1_000)), Some(Due::Heartbeat));
        session.note_sent(after(1_000));
        assert_eq!(session.due(after(1_999)), None);
        assert_eq!(session.due(after(2_000)), Some(Due::Heartbeat));
    }

    /// Time after which an established session ends, if no packet arrives.
    fn gone_after_ms(session: &mut Session) -> u64 {
        let gone = |millis: &u64| {
            session.note_sent(after(*millis));
            session.due(after(*millis)) == Some(Due::Dead)
        };
        (0..100_000).step_by(500).find(gone).unwrap()
    }

    #[test]
    fn a_session_ends_after_fifteen_silent_seconds_if_the_last_packet_was_a_heartbeat() {
        let mut session = established();
        session.receive(after(5_000), &bytes(&[Packet::ClientHeartbeat])).unwrap();
        assert_eq!(gone_after_ms(&mut session), 20_000);
        session.receive(after(19_500), &bytes(&[Packet::ClientHeartbeat])).unwrap();
        assert_eq!(gone_after_ms(&mut session), 34_500);
    }

    #[test]
    fn a_client_that_checks_its_timer_every_ten_seconds_stays_connected() {
        let mut session = established();
        assert_eq!(gone_after_ms(&mut session), 25_000);
        // The client checks at 10, 20 and 30 s, and sends a heartbeat if it has sent nothing since
        // the last check.
        session.receive(after(20_000), &bytes(&[Packet::ClientHeartbeat])).unwrap();
        session.receive(after(20_001), &bytes(&[Packet::UnsequencedData(b"order")])).unwrap();
        session.note_sent(after(40_000));
        assert_eq!(session.due(after(40_000)), None);
    }

    #[test]
    fn part_of_a_packet_does_not_extend_the_timeout() {
        let mut session = established();
        assert_eq!(session.receive(after(10_000), &[0]), Ok(nothing(0, 0)));
        assert_eq!(gone_after_ms(&mut session), 25_000);
    }

    #[test]
    fn a_login_of_version_4_10_may_choose_its_timeout() {
        for (asked_ms, granted_ms) in [(0, 25_000), (5_000, 5_000), (60_000, 60_000), (1, 2_000)] {
            let heartbeat_timeout_ms = Some(asked_ms);
            let mut session = established_with(LoginRequest { heartbeat_timeout_ms, ..login() });
            session.note_sent(after(granted_ms - 1));
            assert_eq!(session.due(after(granted_ms - 1)), None);
            assert_eq!(session.due(after(granted_ms)), Some(Due::Dead));
        }
    }

    /// All requests found in `stream` if it arrives in pieces of these sizes.
    fn requests(stream: &[u8], pieces: &[usize]) -> Vec<String> {
        let mut session = Session::new(START);
        let mut found = Vec::new();
        let mut buffer = Vec::new();
        let mut rest = stream;
        let mut pieces = pieces.iter().copied().cycle();
        while !rest.is_empty() {
            let (piece, later) = rest.split_at(pieces.next().unwrap().min(rest.len()));
            buffer.extend_from_slice(piece);
            rest = later;
            loop {
                let Received { consumed, request, .. } = session.receive(START, &buffer).unwrap();
                let done = request.is_none();
                let login = matches!(request, Some(Request::Login(_)));
                found.extend(request.map(|request| format!("{request:?}")));
                buffer.drain(..consumed);
                if login {
                    session.accept(START);
                }
                if done {
                    break;
                }
            }
        }
        assert!(buffer.is_empty());
        found
    }

    proptest! {
        #[test]
        fn requests_do_not_depend_on_how_the_stream_is_split(
            messages in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..80), 0..12),
            pieces in prop::collection::vec(1_usize..40, 1..20),
        ) {
            let mut packets = vec![Packet::LoginRequest(login())];
            for message in &messages {
                packets.push(Packet::ClientHeartbeat);
                packets.push(Packet::UnsequencedData(message));
                packets.push(Packet::Debug(message));
            }
            packets.push(Packet::LogoutRequest);
            let stream = bytes(&packets);
            let whole = requests(&stream, &[stream.len()]);
            let questions = messages.iter().filter(|message| message.starts_with(b"?")).count();
            prop_assert_eq!(whole.len(), messages.len() + questions + 2);
            prop_assert_eq!(requests(&stream, &[1]), whole.clone());
            prop_assert_eq!(requests(&stream, &pieces), whole);
        }

        #[test]
        fn no_bytes_make_a_session_panic(stream in prop::collection::vec(any::<u8>(), 0..200)) {
            let _ = Session::new(START).receive(START, &stream);
            let _ = established().receive(START, &stream);
        }
    }
}
