//! A flow's SoupBinTCP session, over one connection after another.

use std::time::Duration;

use rialto_client::{ClientError, Credentials};
use rialto_protocol::types::{Nanos, SessionId};
use rialto_protocol::wire::ouch::{
    CANCEL_BYTES_MAX, Cancel, ENTER_BYTES_MAX, Enter, Options, REPLACE_BYTES_MAX, Replace,
};
use rialto_protocol::wire::soup::{self, LoginRequest, Packet};
use rialto_runtime::agent::steady_time;

use super::{Error, Flow, Heard, Network, nanos};

/// The bytes that one call takes from a connection.
const READ_BYTES: usize = 16 << 10;

/// A message of a port's stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StreamPosition {
    /// The day's session; blank for the current one.
    pub session: SessionId,
    pub sequence: u64,
}

impl StreamPosition {
    /// The first message of the current session.
    pub const FIRST: Self = Self { session: SessionId::BLANK, sequence: 1 };
    /// The next message that the exchange sends.
    pub const NEXT: Self = Self { session: SessionId::BLANK, sequence: 0 };
}

/// The packets that a session is to send.
#[derive(Debug, Default)]
pub struct Outbox(Vec<u8>);

impl Outbox {
    /// Adds a message of OUCH.
    #[inline]
    pub fn push(&mut self, message: &[u8]) {
        self.0.extend(soup::unsequenced_header(message.len()).expect("a short message"));
        self.0.extend_from_slice(message);
    }

    #[inline]
    pub fn enter(&mut self, order: &Enter, options: &Options) {
        let mut message = [0; ENTER_BYTES_MAX];
        let size = order.emit(options, &mut message);
        self.push(&message[..size]);
    }

    #[inline]
    pub fn replace(&mut self, replace: &Replace, options: &Options) {
        let mut message = [0; REPLACE_BYTES_MAX];
        let size = replace.emit(options, &mut message);
        self.push(&message[..size]);
    }

    #[inline]
    pub fn cancel(&mut self, cancel: &Cancel, options: &Options) {
        let mut message = [0; CANCEL_BYTES_MAX];
        let size = cancel.emit(options, &mut message);
        self.push(&message[..size]);
    }

    /// Moves the first packet of `prepared` here.
    pub fn take_first(&mut self, prepared: &mut Self) {
        let first = soup::parse(&prepared.0, u16::MAX.into()).ok().flatten();
        let (_, size) = first.expect("a packet is prepared");
        self.0.extend_from_slice(&prepared.0[..size]);
        prepared.0.drain(..size);
    }

    pub(super) fn heartbeat(&mut self) {
        self.0.extend(soup::CLIENT_HEARTBEAT);
    }

    pub(super) fn log_out(&mut self) {
        self.0.extend(soup::LOGOUT_REQUEST);
    }
}

#[derive(Debug)]
pub(super) struct Session<F> {
    pub(super) flow: F,
    pub(super) outbox: Outbox,
    pub(super) position: StreamPosition,
    /// Whether the generator has it in its list of unflushed sessions.
    pub(super) is_listed: bool,
    connection: Option<usize>,
    is_logged_in: bool,
    /// Whether the connection did not take all that it was last offered.
    is_full: bool,
    /// The first `received` bytes are no whole packet yet.
    buffer: Vec<u8>,
    received: usize,
    heard_at: Nanos,
}

impl<F: Flow> Session<F> {
    pub(super) fn new(flow: F) -> Self {
        Self {
            flow,
            outbox: Outbox::default(),
            position: StreamPosition::FIRST,
            is_listed: false,
            connection: None,
            is_logged_in: false,
            is_full: false,
            buffer: Vec::new(),
            received: 0,
            heard_at: Nanos::ZERO,
        }
    }

    /// Uses this connection from now on. What the last one has not sent is lost.
    pub(super) fn begin(&mut self, connection: usize, now: Nanos) {
        self.connection = Some(connection);
        self.outbox.0.clear();
        self.is_full = false;
        self.received = 0;
        self.heard_at = now;
    }

    /// Gives up its connection.
    pub(super) const fn end(&mut self) -> Option<usize> {
        self.is_logged_in = false;
        self.connection.take()
    }

    pub(super) fn ask_to_log_in(
        &mut self,
        credentials: Credentials,
        from: StreamPosition,
        silence_max: Duration,
    ) {
        let Credentials { name, secret } = credentials;
        let StreamPosition { session, sequence } = from;
        self.position = from;
        let heartbeat_timeout_ms = silence_max.as_millis().try_into().ok();
        let login = LoginRequest { name, secret, session, sequence, heartbeat_timeout_ms };
        let mut packet = [0; soup::LOGIN_REQUEST_BYTES_MAX];
        let size = login.emit(&mut packet);
        self.outbox.0.extend_from_slice(&packet[..size]);
    }

    pub(super) const fn is_logged_in(&self) -> bool {
        self.is_logged_in
    }

    /// Whether it may send another request, with at most `window` in flight.
    pub(super) fn has_room(&self, window: usize) -> bool {
        self.connection.is_some() && !self.is_full && self.flow.in_flight() < window
    }

    /// Whether it has a connection, which the exchange has not closed.
    pub(super) fn is_open(&self, network: &impl Network) -> bool {
        self.connection.is_some_and(|connection| network.is_open(connection))
    }

    /// Fails if the connection is lost, or has been silent for too long.
    pub(super) fn check(
        &self,
        network: &impl Network,
        now: Nanos,
        silence_max: Duration,
    ) -> Result<(), Error> {
        if !self.is_open(network) {
            return Err(ClientError::Closed.into());
        }
        if now.since(self.heard_at) > nanos(silence_max) {
            return Err(Error::Silent(silence_max));
        }
        Ok(())
    }

    /// Offers its packets to the connection. Returns whether none is left to offer again.
    pub(super) fn flush(&mut self, network: &mut impl Network) -> bool {
        let Some(connection) = self.connection else { return true };
        let unsent = &mut self.outbox.0;
        if !unsent.is_empty() {
            let taken = network.queue(connection, unsent);
            unsent.drain(..taken);
        }
        self.is_full = !unsent.is_empty();
        !self.is_full
    }

    /// Handles all that has arrived, and returns the number of messages.
    pub(super) fn read(
        &mut self,
        network: &mut impl Network,
        tally: &mut F::Tally,
    ) -> Result<u64, Error> {
        let Some(connection) = self.connection else { return Ok(0) };
        let mut messages = 0;
        loop {
            if self.buffer.len() < self.received + READ_BYTES / 2 {
                self.buffer.resize(self.received + READ_BYTES, 0);
            }
            let count = network.receive(connection, &mut self.buffer[self.received..])?;
            if count == 0 {
                return Ok(messages);
            }
            self.received += count;
            self.heard_at = steady_time();
            messages += self.take_packets(tally)?;
        }
    }

    fn take_packets(&mut self, tally: &mut F::Tally) -> Result<u64, Error> {
        let at = self.heard_at;
        let mut rest = &self.buffer[..self.received];
        let mut messages = 0;
        while let Some((packet, size)) =
            soup::parse(rest, u16::MAX.into()).map_err(ClientError::from)?
        {
            rest = &rest[size..];
            match packet {
                Packet::SequencedData(message) => {
                    let sequence = self.position.sequence;
                    self.position.sequence += 1;
                    self.flow.hear(Heard { message, sequence, at }, tally)?;
                    messages += 1;
                }
                Packet::UnsequencedData(message) if !self.is_logged_in => {
                    self.flow.hear(Heard { message, sequence: 0, at }, tally)?;
                    messages += 1;
                }
                Packet::LoginAccepted(login) => {
                    if ![0, login.sequence].contains(&self.position.sequence) {
                        return Err(Error::Answer("the login began at another message".to_owned()));
                    }
                    self.position =
                        StreamPosition { session: login.session, sequence: login.sequence };
                    self.is_logged_in = true;
                }
                Packet::LoginRejected(reason) => return Err(ClientError::Refused(reason).into()),
                Packet::EndOfSession => return Err(Error::EndOfSession),
                Packet::ServerHeartbeat | Packet::Debug(_) => {}
                _ => return Err(ClientError::OutOfPlace("in a session").into()),
            }
        }
        let taken = self.received - rest.len();
        self.buffer.copy_within(taken..self.received, 0);
        self.received -= taken;
        Ok(messages)
    }
}
