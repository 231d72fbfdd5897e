//! Client side of a SoupBinTCP connection: sends and receives packets and keeps the connection
//! alive with heartbeats.
//!
//! It neither interprets nor numbers the messages.

use std::io::{self, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::os::fd::{AsFd, BorrowedFd};
use std::time::{Duration, Instant};

use rialto_protocol::types::{Epoch, PortName, SessionId};
use rialto_protocol::wire::inquiry::{Answer, Question};
use rialto_protocol::wire::soup;
use rialto_protocol::wire::soup::{LoginAccepted, LoginRequest, Packet};
use rialto_runtime::sys::network::wait;

use super::ClientError;

/// Longest time without a packet to the exchange; then a heartbeat is sent.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);
/// Silence of the exchange after which the connection counts as lost.
const PEER_TIMEOUT: Duration = Duration::from_secs(15);
/// Time without room in the send buffer after which the connection counts as lost.
const SEND_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout of the reason that follows a refused login. The exchange sends it at once or closes the
/// connection.
const REASON_TIMEOUT: Duration = Duration::from_secs(1);
/// Size of the longest packet with a question.
const QUESTION_BYTES_MAX: usize = 64;
/// Twice the longest packet, because reading continues after an incomplete one.
const BUFFER_BYTES: usize = 2 * (2 + u16::MAX as usize);

/// Name and secret of a port.
#[derive(Clone, Copy)]
pub struct Credentials {
    /// The port's name.
    pub name: PortName,
    /// Its secret, padded with spaces.
    pub secret: [u8; 10],
}

impl Credentials {
    /// Pads both with spaces. Returns `None` if one of them is too long or not printable ASCII.
    #[must_use]
    pub fn new(name: &str, secret: &str) -> Option<Self> {
        // A session id has the length and the alphabet of a secret.
        Some(Self { name: PortName::new(name)?, secret: SessionId::new(secret)?.0 })
    }
}

impl std::fmt::Debug for Credentials {
    /// Leaves out the secret, because many people read logs.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Credentials").field("name", &self.name).finish_non_exhaustive()
    }
}

/// A connection to the exchange.
#[derive(Debug)]
pub struct SoupClient {
    stream: TcpStream,
    buffer: Box<[u8]>,
    /// The part of `buffer` that is received but not yet returned.
    filled: std::ops::Range<usize>,
    /// Packets that are queued but not sent.
    unsent: Vec<u8>,
    last_sent: Instant,
    last_received: Instant,
    peer_timeout: Duration,
    logged_in: bool,
    /// The text of the last debug packet that was skipped and answers no question.
    pub(super) remark: Option<String>,
    /// The number of this connection's login, once an answer to [`Question::Session`] has told it.
    pub(super) login_number: Option<Epoch>,
    /// Whether the connection has ended with a reset. The kernel tells that only once.
    was_reset: bool,
}

impl SoupClient {
    /// Connects.
    ///
    /// # Errors
    /// [`ClientError`].
    pub fn connect(address: SocketAddr, timeout: Duration) -> Result<Self, ClientError> {
        let stream = TcpStream::connect_timeout(&address, timeout)
            .map_err(|source| ClientError::Connect { address, source })?;
        let io = |source| ClientError::Io { action: "set up the connection", source };
        stream.set_nodelay(true).map_err(io)?;
        stream.set_nonblocking(true).map_err(io)?;
        let now = Instant::now();
        Ok(Self {
            stream,
            buffer: vec![0; BUFFER_BYTES].into_boxed_slice(),
            filled: 0..0,
            unsent: Vec::new(),
            last_sent: now,
            last_received: now,
            peer_timeout: PEER_TIMEOUT,
            logged_in: false,
            remark: None,
            login_number: None,
            was_reset: false,
        })
    }

    /// Sets the silence after which the connection counts as lost.
    pub(super) const fn set_peer_timeout(&mut self, timeout: Duration) {
        self.peer_timeout = timeout;
    }

    /// Logs in and waits for the answer, which says where the stream continues.
    ///
    /// # Errors
    /// [`ClientError`].
    pub fn login(
        &mut self,
        request: &LoginRequest,
        timeout: Duration,
    ) -> Result<LoginAccepted, ClientError> {
        self.queue_login(request);
        self.log_in(timeout)
    }

    /// Like [`SoupClient::login`], but a refused login returns the reason as text if the exchange
    /// gives one: [`ClientError::RefusedBecause`].
    ///
    /// # Errors
    /// [`ClientError`].
    pub(super) fn login_asking(
        &mut self,
        request: &LoginRequest,
        timeout: Duration,
    ) -> Result<LoginAccepted, ClientError> {
        self.queue_login(request);
        // The question leaves in the same TCP segment, because the exchange closes the connection
        // after a refusal.
        self.queue_question(Question::Refusal);
        match self.log_in(timeout) {
            Err(ClientError::Refused(reason)) => {
                Err(match self.next_size(REASON_TIMEOUT, |_| true) {
                    Ok(Some(size)) => match self.take(size)? {
                        Some(Packet::Debug(words)) => {
                            let words = String::from_utf8_lossy(words).into_owned();
                            ClientError::RefusedBecause(reason, words)
                        }
                        _ => ClientError::Refused(reason),
                    },
                    // Older versions of the exchange close the connection without an answer.
                    _ => ClientError::Refused(reason),
                })
            }
            result => result,
        }
    }

    fn queue_login(&mut self, request: &LoginRequest) {
        let mut packet = [0; soup::LOGIN_REQUEST_BYTES_MAX];
        let size = request.emit(&mut packet);
        self.unsent.extend_from_slice(&packet[..size]);
    }

    /// Queues a question. [`SoupClient::hear`] returns the answer.
    pub(super) fn queue_question(&mut self, question: Question) {
        let mut packet = [0; QUESTION_BYTES_MAX];
        let size = Packet::Debug(question.to_string().as_bytes()).emit(&mut packet);
        self.unsent.extend_from_slice(&packet[..size.expect("questions are short")]);
    }

    fn log_in(&mut self, timeout: Duration) -> Result<LoginAccepted, ClientError> {
        match self.receive(timeout)? {
            Some(Packet::LoginAccepted(accepted)) => {
                self.logged_in = true;
                Ok(accepted)
            }
            Some(Packet::LoginRejected(reason)) => Err(ClientError::Refused(reason)),
            Some(_) => Err(ClientError::OutOfPlace("before the answer to the login")),
            None => Err(ClientError::Timeout { what: "answer to the login", after: timeout }),
        }
    }

    /// Queues a message. It leaves with the next [`SoupClient::flush`] or [`SoupClient::receive`].
    ///
    /// # Errors
    /// [`ClientError::TooLong`].
    pub fn queue(&mut self, message: &[u8]) -> Result<(), ClientError> {
        let header = soup::unsequenced_header(message.len());
        self.unsent.extend_from_slice(&header.ok_or(ClientError::TooLong(message.len()))?);
        self.unsent.extend_from_slice(message);
        Ok(())
    }

    /// Sends a message.
    ///
    /// # Errors
    /// [`ClientError`].
    pub fn send(&mut self, message: &[u8]) -> Result<(), ClientError> {
        self.queue(message)?;
        self.flush()
    }

    /// Logs out; the exchange then closes the connection.
    ///
    /// # Errors
    /// [`ClientError`].
    pub fn logout(&mut self) -> Result<(), ClientError> {
        self.unsent.extend_from_slice(&soup::LOGOUT_REQUEST);
        self.flush()
    }

    /// Sends all queued packets.
    ///
    /// # Errors
    /// [`ClientError`].
    pub fn flush(&mut self) -> Result<(), ClientError> {
        let start = Instant::now();
        let mut sent = 0;
        while sent < self.unsent.len() {
            match self.stream.write(&self.unsent[sent..]) {
                Ok(count) => sent += count,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    let left = SEND_TIMEOUT.saturating_sub(start.elapsed());
                    if left.is_zero() {
                        let what = "room to send";
                        return Err(ClientError::Timeout { what, after: SEND_TIMEOUT });
                    }
                    let waited = wait::writable(&self.stream, left);
                    waited.map_err(|source| ClientError::Io { action: "send", source })?;
                }
                Err(source) => {
                    self.was_reset |= source.kind() == io::ErrorKind::ConnectionReset;
                    // The packets that have arrived can then still be read.
                    self.unsent.clear();
                    return Err(ClientError::Io { action: "send", source });
                }
            }
        }
        if sent > 0 {
            self.unsent.clear();
            self.last_sent = Instant::now();
        }
        Ok(())
    }

    /// Waits up to `timeout` for the next packet that is neither a heartbeat nor debug text; a zero
    /// timeout returns at once. Sends queued packets, and heartbeats when they are due.
    ///
    /// # Errors
    /// [`ClientError`].
    pub fn receive(&mut self, timeout: Duration) -> Result<Option<Packet<'_>>, ClientError> {
        match self.next_size(timeout, |_| false)? {
            None => Ok(None),
            Some(size) => self.take(size),
        }
    }

    /// Like [`SoupClient::receive`], but also returns debug packets that answer a question.
    ///
    /// # Errors
    /// [`ClientError`].
    pub(super) fn hear(&mut self, timeout: Duration) -> Result<Option<Packet<'_>>, ClientError> {
        match self.next_size(timeout, |text| Answer::parse(text).is_some())? {
            None => Ok(None),
            Some(size) => self.take(size),
        }
    }

    pub(super) const fn was_reset(&self) -> bool {
        self.was_reset
    }

    /// Waits until the next packet is at the front of the buffer, and returns its size. Skips
    /// heartbeats and debug packets that `wants` rejects.
    fn next_size(
        &mut self,
        timeout: Duration,
        wants: impl Fn(&[u8]) -> bool,
    ) -> Result<Option<usize>, ClientError> {
        self.flush()?;
        // Most packets of a burst are in the buffer, and need no clock.
        let mut deadline = None;
        loop {
            if let Some((packet, size)) = parse(&self.buffer[self.filled.clone()])? {
                if let Packet::Debug(text) = packet
                    && let Some(Answer::Session { login, .. }) = Answer::parse(text)
                {
                    self.login_number = login;
                }
                let is_wanted = match packet {
                    Packet::ServerHeartbeat => false,
                    Packet::Debug(text) => wants(text),
                    _ => true,
                };
                if is_wanted {
                    return Ok(Some(size));
                }
                if let Packet::Debug(text) = packet
                    && Answer::parse(text).is_none()
                {
                    self.remark = Some(String::from_utf8_lossy(text).into_owned());
                }
                self.filled.start += size;
                continue;
            }
            if !self.fill(*deadline.get_or_insert_with(|| Instant::now() + timeout))? {
                return Ok(None);
            }
        }
    }

    /// Takes the packet of this size at the front of the buffer.
    fn take(&mut self, size: usize) -> Result<Option<Packet<'_>>, ClientError> {
        let packet = self.filled.start..self.filled.start + size;
        self.filled.start = packet.end;
        Ok(parse(&self.buffer[packet])?.map(|(packet, _)| packet))
    }

    /// Waits for more bytes until `deadline`. Returns `false` if none came.
    fn fill(&mut self, deadline: Instant) -> Result<bool, ClientError> {
        self.buffer.copy_within(self.filled.clone(), 0);
        self.filled = 0..self.filled.len();
        loop {
            match self.stream.read(&mut self.buffer[self.filled.end..]) {
                Ok(0) => return Err(ClientError::Closed),
                Ok(count) => {
                    self.filled.end += count;
                    self.last_received = Instant::now();
                    return Ok(true);
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(error) if error.kind() == io::ErrorKind::ConnectionReset => {
                    self.was_reset = true;
                    return Err(ClientError::Closed);
                }
                Err(source) => return Err(ClientError::Io { action: "receive", source }),
            }
            let now = Instant::now();
            self.keep_alive(now)?;
            let left = deadline.saturating_duration_since(now);
            if left.is_zero() {
                return Ok(false);
            }
            let waited = wait::readable(&self.stream, left.min(HEARTBEAT_INTERVAL));
            waited.map_err(|source| ClientError::Io { action: "receive", source })?;
        }
    }

    fn keep_alive(&mut self, now: Instant) -> Result<(), ClientError> {
        if now.saturating_duration_since(self.last_received) >= self.peer_timeout {
            let what = "packet from the exchange";
            return Err(ClientError::Timeout { what, after: self.peer_timeout });
        }
        if self.logged_in && now.saturating_duration_since(self.last_sent) >= HEARTBEAT_INTERVAL {
            self.unsent.extend_from_slice(&soup::CLIENT_HEARTBEAT);
            self.flush()?;
        }
        Ok(())
    }
}

impl AsFd for SoupClient {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.stream.as_fd()
    }
}

fn parse(bytes: &[u8]) -> Result<Option<(Packet<'_>, usize)>, ClientError> {
    Ok(soup::parse(bytes, usize::from(u16::MAX))?)
}

#[cfg(test)]
mod tests {
    use std::assert_matches;
    use std::net::TcpListener;
    use std::thread;

    use super::*;

    fn request() -> LoginRequest {
        let credentials = Credentials::new("BRKR01", "SECRET").unwrap();
        LoginRequest {
            name: credentials.name,
            secret: credentials.secret,
            session: SessionId::BLANK,
            sequence: 1,
            heartbeat_timeout_ms: None,
        }
    }

    /// A client and the exchange's end of its connection.
    fn pair() -> (SoupClient, TcpStream) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let client = SoupClient::connect(address, SOON).unwrap();
        (client, listener.accept().unwrap().0)
    }

    const SOON: Duration = Duration::from_mins(1);

    #[test]
    fn a_login_is_answered_and_packets_are_read_from_single_bytes() {
        let (mut client, mut exchange) = pair();
        let server = thread::spawn(move || {
            let mut login = [0; 49];
            exchange.read_exact(&mut login).unwrap();
            let session = SessionId::new("2611220001").unwrap();
            let mut stream = LoginAccepted { session, sequence: 7 }.emit().to_vec();
            stream.extend_from_slice(b"\0\x01H\0\x03Sab\0\x05+text\0\x02Sc");
            for byte in stream {
                exchange.write_all(&[byte]).unwrap();
            }
            exchange
        });
        let accepted = client.login(&request(), SOON).unwrap();
        assert_eq!(accepted.sequence, 7);
        assert_eq!(client.receive(SOON).unwrap(), Some(Packet::SequencedData(b"ab")));
        assert_eq!(client.receive(SOON).unwrap(), Some(Packet::SequencedData(b"c")));
        let mut exchange = server.join().unwrap();

        assert_eq!(client.receive(Duration::ZERO).unwrap(), None);
        client.queue(b"one").unwrap();
        client.send(b"two").unwrap();
        let mut sent = [0; 12];
        exchange.read_exact(&mut sent).unwrap();
        assert_eq!(&sent, b"\0\x04Uone\0\x04Utwo");

        drop(exchange);
        assert_matches!(client.receive(SOON), Err(ClientError::Closed));
    }

    #[test]
    fn a_refused_login_gives_the_reason() {
        let (mut client, mut exchange) = pair();
        exchange.write_all(b"\0\x02JA").unwrap();
        let error = client.login(&request(), SOON).unwrap_err();
        assert_eq!(error.to_string(), "login refused: unknown user or wrong secret for it");
    }

    #[test]
    fn an_idle_client_sends_heartbeats() {
        let (mut client, mut exchange) = pair();
        client.logged_in = true;
        assert_eq!(client.receive(Duration::from_millis(1_100)).unwrap(), None);
        let mut sent = [0; 3];
        exchange.read_exact(&mut sent).unwrap();
        assert_eq!(sent, soup::CLIENT_HEARTBEAT);
    }

    #[test]
    fn an_invalid_packet_is_an_error() {
        let (mut client, mut exchange) = pair();
        exchange.write_all(b"\0\x01?").unwrap();
        assert_matches!(client.receive(SOON), Err(ClientError::Soup(_)));
    }
}
