//! Sends a session's packets: as SoupBinTCP over a TCP connection, or as UFO in datagrams.
//!
//! The callers decide what is sent and when.

use std::fmt::Display;
use std::net::SocketAddrV4;

use rialto_net::{ConnectionId, Transport};
use rialto_protocol::types::SessionId;
use rialto_protocol::wire::inquiry::Question;
use rialto_protocol::wire::{soup, ufo};

use super::outbound::Sequenced;
use crate::sessions::peers::Peers;
use crate::sessions::refusal::Refusal;
use crate::sessions::session::PACKET_LENGTH_MAX;

/// Size of the longest debug packet.
const TEXT_PACKET_BYTES_MAX: usize = 200;

/// How to reach a participant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SessionSocket {
    /// A TCP connection.
    Tcp(ConnectionId),
    /// Datagrams to this address. The slot is the same among the peers and the connections.
    Udp { slot: u32, address: SocketAddrV4 },
}

impl SessionSocket {
    pub(crate) const fn is_tcp(self) -> bool {
        matches!(self, Self::Tcp(_))
    }

    /// The code for this kind of socket in `PortUp`.
    pub(crate) fn transport_code(self) -> u8 {
        match self {
            Self::Tcp(_) => b'T',
            Self::Udp { .. } => b'U',
        }
    }

    /// Accepts the login; the stream continues with message `next`.
    pub(crate) fn accept<T: Transport>(
        self,
        session: SessionId,
        next: u32,
        peers: &mut Peers,
        transport: &mut T,
    ) {
        match self {
            Self::Tcp(id) => {
                let accepted = soup::LoginAccepted { session, sequence: next.into() };
                transport.send(id, &accepted.emit());
            }
            Self::Udp { slot, address } => {
                // Earlier messages leave first, or the peer would take them for lost.
                peers.send_packet(slot, transport);
                let accepted = ufo::LoginAccepted { session, sequence: next };
                transport.send_datagram(address, &accepted.emit());
            }
        }
    }

    /// Refuses the login. The reason in words follows only if the participant sent a question for
    /// it after the login request, because other clients may not expect a debug packet.
    pub(crate) fn reject<T: Transport>(self, refusal: Refusal, transport: &mut T) {
        match self {
            Self::Tcp(id) => {
                transport.send(id, &refusal.letter().emit());
                let after = soup::parse(transport.received(id), PACKET_LENGTH_MAX);
                if let Ok(Some((soup::Packet::Debug(text), _))) = after
                    && Question::parse(text) == Some(Question::Refusal)
                {
                    self.send_text(&refusal.for_participant(), transport);
                }
                transport.close(id);
            }
            Self::Udp { address, .. } => {
                transport.send_datagram(address, &ufo::login_rejected(refusal.letter()));
            }
        }
    }

    /// Sends text outside the stream, if there is room for it. UFO has no packet for text.
    pub(crate) fn send_text<T: Transport>(self, text: &impl Display, transport: &mut T) {
        let Self::Tcp(id) = self else { return };
        let mut packet = [0; TEXT_PACKET_BYTES_MAX];
        if let Some(size) = soup::Packet::Debug(text.to_string().as_bytes()).emit(&mut packet) {
            transport.send(id, &packet[..size]);
        }
    }

    /// Sends message number `sequence` of the stream; `false` if there is no room for it now.
    pub(crate) fn send<T: Transport>(
        self,
        sequence: u32,
        packet: &Sequenced<'_>,
        peers: &mut Peers,
        transport: &mut T,
    ) -> bool {
        match self {
            Self::Tcp(id) => transport.send(id, packet.in_soup()),
            Self::Udp { slot, .. } => peers.send(slot, sequence, packet.message(), transport),
        }
    }

    /// Sends a heartbeat. `next` is the number of the next message.
    pub(crate) fn heartbeat<T: Transport>(self, next: u32, peers: &mut Peers, transport: &mut T) {
        match self {
            Self::Tcp(id) => {
                transport.send(id, &soup::SERVER_HEARTBEAT);
            }
            Self::Udp { slot, address } => {
                // Earlier messages leave first, or the peer would take them for lost.
                peers.send_packet(slot, transport);
                transport.send_datagram(address, &ufo::heartbeat(next));
            }
        }
    }

    /// Says that the stream ends before message `next`; `false` if there is no room for the packet
    /// now.
    pub(crate) fn end_of_session<T: Transport>(
        self,
        next: u32,
        peers: &mut Peers,
        transport: &mut T,
    ) -> bool {
        match self {
            Self::Tcp(id) => transport.send(id, &soup::END_OF_SESSION),
            Self::Udp { slot, address } => {
                peers.send_packet(slot, transport)
                    && transport
                        .send_datagram(address, &ufo::end_of_session(next.saturating_sub(1)))
            }
        }
    }

    /// Drops the session because this node no longer leads: a TCP connection is reset, and a UDP
    /// peer is told to log in again.
    pub(crate) fn abort<T: Transport>(self, transport: &mut T) {
        match self {
            Self::Tcp(id) => transport.abort(id),
            Self::Udp { address, .. } => {
                transport.send_datagram(address, &ufo::login_rejected(ufo::LOG_IN_AGAIN));
            }
        }
    }

    /// Ends the session. A UDP peer has no connection to close and gets a login reject instead.
    pub(crate) fn close<T: Transport>(self, transport: &mut T) {
        match self {
            Self::Tcp(id) => transport.close(id),
            Self::Udp { address, .. } => {
                transport.send_datagram(address, &ufo::login_rejected(ufo::SESSION_ENDED));
            }
        }
    }
}
