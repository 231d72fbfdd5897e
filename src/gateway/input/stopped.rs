//! The limits of firms that the desk has stopped. Such a firm has no order to cancel, and each of
//! its rejects takes some 400 bytes of log. All its ports and logins share the token buckets.
//!
//! The engine judges an order when it is read. So a stopped firm's input is never left waiting,
//! where it could outlast the stop: its session is ended instead.

use std::collections::BTreeMap;

use rialto_net::{RateLimit, Transport};
use rialto_protocol::types::event::FirmDefined;
use rialto_protocol::types::{DownReason, FirmId, Nanos, PortId, PortKind};
use rialto_protocol::wire::ouch::AccountQuery;
use rialto_protocol::wire::soup::{self, Packet};

use crate::core::Core;
use crate::output::socket::SessionSocket;
use crate::sessions::connection::{ClientConnection, LoginState};
use crate::sessions::ports::Ports;
use crate::sessions::session::PACKET_LENGTH_MAX;

/// Why the session of a stopped firm is ended.
pub(crate) const TOO_MANY_REQUESTS: &str =
    "the firm is stopped and has sent too many requests; unread requests are dropped";
/// Why a connection with a held login is closed when the stop ends.
const SENT_WHILE_STOPPED: &str =
    "requests followed the login while the firm was stopped, and are dropped; log in again";

/// The stopped firms, each with its token buckets.
#[derive(Debug, Default)]
pub(crate) struct StoppedFirms(BTreeMap<FirmId, Buckets>);

#[derive(Debug)]
struct Buckets {
    /// Logins, and all messages but Account Queries.
    requests: RateLimit,
    /// Account Queries have their own bucket, so that the firm can learn the state of its orders
    /// even after a flood of them.
    queries: RateLimit,
}

impl StoppedFirms {
    pub(crate) fn insert(&mut self, firm: FirmId) {
        let full = Buckets { requests: RateLimit::STOPPED_FIRM, queries: RateLimit::STOPPED_FIRM };
        self.0.entry(firm).or_insert(full);
    }

    /// Whether the port takes orders for a stopped firm.
    pub(crate) fn contains(&mut self, port: PortId, ports: &Ports) -> bool {
        self.buckets(port, ports).is_some()
    }

    /// Counts a message of the port. Returns whether it may enter the log.
    #[inline]
    pub(crate) fn take(&mut self, port: PortId, message: &[u8], ports: &Ports, now: Nanos) -> bool {
        match self.buckets(port, ports) {
            None => true,
            Some(buckets) if message.starts_with(&[AccountQuery::KIND]) => {
                buckets.queries.take(now)
            }
            Some(buckets) => buckets.requests.take(now),
        }
    }

    /// Whether the port's firm has used up a burst, so that its logins are paced.
    pub(crate) fn is_exhausted(&mut self, port: PortId, ports: &Ports, now: Nanos) -> bool {
        self.buckets(port, ports)
            .is_some_and(|it| !it.requests.has_room(now) || !it.queries.has_room(now))
    }

    /// Counts a login of the port as one of its firm's requests.
    pub(crate) fn count_login(&mut self, port: PortId, ports: &Ports, now: Nanos) {
        if let Some(buckets) = self.buckets(port, ports) {
            buckets.requests.take(now);
        }
    }

    #[inline]
    fn buckets(&mut self, port: PortId, ports: &Ports) -> Option<&mut Buckets> {
        if self.0.is_empty() {
            return None;
        }
        let port = ports.get(port).filter(|port| port.kind == PortKind::OrderEntry)?;
        self.0.get_mut(&port.firm)
    }
}

impl Core {
    /// Notes whether a firm is stopped.
    pub(crate) fn define_firm<T: Transport>(&mut self, event: &FirmDefined, transport: &mut T) {
        if event.is_stopped() {
            self.stopped.insert(event.firm);
        } else if self.stopped.0.remove(&event.firm).is_some() {
            self.drop_requests_after_held_logins(event.firm, transport);
        }
    }

    /// Closes the firm's connections on which requests wait after a login that is held. They were
    /// sent during the stop, and must not be accepted after it.
    fn drop_requests_after_held_logins<T: Transport>(&mut self, firm: FirmId, transport: &mut T) {
        for slot in self.slots() {
            if let Some(ClientConnection {
                login: LoginState::Held { login, .. },
                socket: socket @ SessionSocket::Tcp(id),
                ..
            }) = self.connections[slot as usize]
                && self.ports.named(login.name).is_some_and(|port| port.firm == firm)
                && has_request(transport.received(id))
            {
                socket.send_text(&SENT_WHILE_STOPPED, transport);
                self.disconnect(slot, DownReason::Lost, transport);
            }
        }
    }
}

/// Whether these packets include a message of the application protocol.
fn has_request(mut bytes: &[u8]) -> bool {
    while let Ok(Some((packet, size))) = soup::parse(bytes, PACKET_LENGTH_MAX) {
        if matches!(packet, Packet::UnsequencedData(_)) {
            return true;
        }
        bytes = &bytes[size..];
    }
    false
}
