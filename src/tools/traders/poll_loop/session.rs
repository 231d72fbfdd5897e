//! One broker's SoupBinTCP session over the loop's port.

use std::time::Duration;

use rialto_client::{ClientError, Credentials};
use rialto_net::ClientConnection;
use rialto_protocol::types::SessionId;
use rialto_protocol::wire::ouch::{CANCEL_BYTES_MAX, ENTER_BYTES_MAX, Options, Outbound};
use rialto_protocol::wire::soup::{self, LoginRequest, Packet};

use super::{BrokerLogin, Error, Host};
use crate::{Desk, Entry, NewOrder, Tally};

#[derive(Debug)]
pub(super) struct Session {
    pub(super) desk: Desk,
    connection: ClientConnection,
    is_logged_in: bool,
    /// Packets that the connection has not taken yet.
    unsent: Vec<u8>,
    /// Bytes that are no whole packet yet.
    received: Vec<u8>,
}

/// The bytes that one call takes from a connection.
const READ_BYTES: usize = 512;

impl Session {
    /// A session whose login request leaves with the first flush after the connection is open.
    pub(super) fn new(connection: ClientConnection, broker: BrokerLogin) -> Self {
        let Credentials { name, secret } = broker.credentials;
        let login = LoginRequest {
            name,
            secret,
            session: SessionId::BLANK,
            sequence: 0,
            heartbeat_timeout_ms: None,
        };
        let mut packet = [0; soup::LOGIN_REQUEST_BYTES_MAX];
        let size = login.emit(&mut packet);
        Self {
            desk: Desk::new(broker.trader),
            connection,
            is_logged_in: false,
            unsent: packet[..size].to_vec(),
            received: Vec::new(),
        }
    }

    pub(super) const fn is_logged_in(&self) -> bool {
        self.is_logged_in
    }

    /// Whether the session may enter another order.
    pub(super) const fn has_room(&self) -> bool {
        self.unsent.is_empty() && self.desk.room() > 0
    }

    /// Fails if the connection was lost after the login.
    pub(super) fn check(&self, host: &Host) -> Result<(), ClientError> {
        if self.is_logged_in && !host.is_open(self.connection) {
            return Err(ClientError::Closed);
        }
        Ok(())
    }

    pub(super) fn queue_heartbeat(&mut self) {
        if self.is_logged_in {
            self.unsent.extend(soup::CLIENT_HEARTBEAT);
        }
    }

    /// Queues the broker's next order, and the cancel that goes with it.
    pub(super) fn queue_order(&mut self, elapsed: Duration, tally: &mut Tally) -> NewOrder {
        let Entry { order, cancel } = self.desk.enter(elapsed, tally);
        let mut message = [0; ENTER_BYTES_MAX];
        let size = order.message().emit(&Options::default(), &mut message);
        self.queue(&message[..size]);
        if let Some(cancel) = cancel {
            let mut message = [0; CANCEL_BYTES_MAX];
            let size = cancel.emit(&Options::default(), &mut message);
            self.queue(&message[..size]);
        }
        order
    }

    fn queue(&mut self, message: &[u8]) {
        self.unsent.extend(soup::unsequenced_header(message.len()).expect("a short message"));
        self.unsent.extend_from_slice(message);
    }

    /// Sends as much of what is queued as the connection takes.
    pub(super) fn flush(&mut self, host: &mut Host) {
        if !self.unsent.is_empty() {
            let sent = host.send(self.connection, &self.unsent);
            self.unsent.drain(..sent);
        }
    }

    /// Handles all that has arrived, `elapsed` after the start. Returns the number of messages.
    pub(super) fn read(
        &mut self,
        host: &mut Host,
        elapsed: Duration,
        tally: &mut Tally,
    ) -> Result<usize, Error> {
        let mut chunk = [0; READ_BYTES];
        while let count @ 1.. = host.receive(self.connection, &mut chunk) {
            self.received.extend_from_slice(&chunk[..count]);
        }
        let mut taken = 0;
        let mut messages = 0;
        while let Some((packet, size)) =
            soup::parse(&self.received[taken..], u16::MAX.into()).map_err(ClientError::from)?
        {
            taken += size;
            match packet {
                Packet::SequencedData(message) => {
                    self.desk.take(Outbound::parse(message)?, elapsed, tally);
                    messages += 1;
                }
                Packet::LoginAccepted(_) => self.is_logged_in = true,
                Packet::LoginRejected(reason) => return Err(ClientError::Refused(reason).into()),
                Packet::ServerHeartbeat | Packet::Debug(_) => {}
                _ => return Err(ClientError::Closed.into()),
            }
        }
        self.received.drain(..taken);
        // The answers have acknowledged what was sent, so the connection may have room again.
        self.flush(host);
        Ok(messages)
    }
}
