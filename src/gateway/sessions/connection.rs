//! One connection of a gateway: its session, its login, and its position in the port's stream.

use std::net::SocketAddrV4;

use rialto_net::Transport;
use rialto_protocol::types;
use rialto_protocol::types::{Epoch, Nanos, PortId, PortName};
use rialto_protocol::wire::soup::LoginRequest;

use super::ports::Ports;
use super::session::Session;
use crate::input::arrivals::Input;
use crate::input::throttle::Throttle;
use crate::output::replay::Cursor;
use crate::output::socket::SessionSocket;

/// State of one participant, connected by TCP or sending datagrams.
#[derive(Debug)]
#[repr(align(64))]
pub(crate) struct ClientConnection {
    pub(crate) socket: SessionSocket,
    /// Identifies the connection in the log.
    pub(crate) token: types::Connection,
    pub(crate) peer: SocketAddrV4,
    pub(crate) session: Session,
    pub(crate) throttle: Throttle,
    /// Times that its throttle has held it back.
    pub(crate) throttled: u32,
    pub(crate) login: LoginState,
    /// The next message to send.
    pub(crate) cursor: Cursor,
    /// The session's trading day has ended: the connection is closed once the rest of its stream is
    /// sent.
    pub(crate) is_ending: bool,
    /// The session reads the stream of the day before, not that of the latest day.
    pub(crate) reads_day_before: bool,
    /// The participant has closed its sending direction.
    pub(crate) has_peer_closed: bool,
    /// The session's share of the arrival queue.
    pub(crate) input: Input,
    /// When the session next reads missed messages from the log.
    pub(crate) turn: Turn,
}

/// At most four cache lines, because with many sessions none of them is in the cache when an order
/// arrives.
const _: () = assert!(size_of::<Option<ClientConnection>>() <= 4 * 64);

/// Progress of the participant's login.
#[derive(Clone, Copy, Debug)]
pub(crate) enum LoginState {
    /// No login was accepted yet.
    None,
    /// The login is authorized but cannot be decided yet, because the port was taken over a moment
    /// ago, earlier messages wait, or a day is overdue. It is tried again at `not_before`.
    Held { login: LoginRequest, not_before: Nanos },
    /// The `PortUp` command is on its way through the log.
    Sequencing { port: PortId, sequence: u64 },
    /// The session is up.
    Up { port: PortId, epoch: Epoch },
}

/// When a session that has fallen behind next reads from the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Turn {
    /// The session has nothing to read.
    None,
    /// At its turn in the queue of lagging sessions, which holds it once.
    Queued,
    /// When the transport reports room for the next message.
    Parked,
}

impl ClientConnection {
    pub(crate) fn new(
        socket: SessionSocket,
        token: types::Connection,
        peer: SocketAddrV4,
        throttle: Throttle,
        now: Nanos,
    ) -> Self {
        Self {
            socket,
            token,
            peer,
            session: Session::new(now),
            throttle,
            throttled: 0,
            login: LoginState::None,
            cursor: Cursor::default(),
            is_ending: false,
            reads_day_before: false,
            has_peer_closed: false,
            input: Input::default(),
            turn: Turn::None,
        }
    }

    /// The name of its port, once its login is authorized.
    pub(crate) fn port_name(&self, ports: &Ports) -> Option<PortName> {
        match self.login {
            LoginState::None => None,
            LoginState::Held { login, .. } => Some(login.name),
            LoginState::Sequencing { port, .. } | LoginState::Up { port, .. } => {
                Some(ports.get(port)?.name)
            }
        }
    }

    /// Drops the connection because this node no longer leads.
    pub(crate) fn abort<T: Transport>(&self, transport: &mut T) {
        // A UDP peer that waits for its login would take the notice for a refusal. It repeats the
        // login anyway.
        if self.socket.is_tcp() || matches!(self.login, LoginState::Up { .. }) {
            self.socket.abort(transport);
        }
    }

    /// Ends the connection because the node stops; the session continues after a restart or a
    /// failover. Unlike after [`Self::abort`], a TCP peer still gets the messages that are queued.
    pub(crate) fn close_for_failover<T: Transport>(&self, transport: &mut T) {
        if self.socket.is_tcp() {
            self.socket.close(transport);
        } else {
            self.abort(transport);
        }
    }

    /// Whether it has input in the queue, or waits for its rate limit.
    pub(crate) fn has_backlog(&self) -> bool {
        self.input.entries > 0 || self.throttle.is_held_back()
    }
}

/// The bits of a slot's generation that a connection's token has.
const GENERATION_MASK: u32 = 0x00FF_FFFF;

/// Identifies a connection in the log: the shard in the top byte, then 24 bits of the slot's
/// generation, then 32 bits of the slot.
pub(crate) fn connection_token(shard: u8, slot: u32, generation: u32) -> types::Connection {
    let generation = u64::from(generation & GENERATION_MASK);
    types::Connection(u64::from(shard) << 56 | generation << 32 | u64::from(slot))
}

/// The shard in a [`connection_token`].
pub(crate) const fn shard_in(token: types::Connection) -> u8 {
    token.0.to_be_bytes()[0]
}

/// The slot in a [`connection_token`].
pub(crate) const fn slot_in(token: types::Connection) -> u32 {
    let bytes = token.0.to_be_bytes();
    u32::from_be_bytes([bytes[4], bytes[5], bytes[6], bytes[7]])
}
