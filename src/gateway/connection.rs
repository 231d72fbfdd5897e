//! One connection of a gateway: its session, its login, and its position in the port's stream.

use std::net::SocketAddrV4;

use rialto_event_store::{Reader, StoreError};
use rialto_protocol::types;
use rialto_protocol::types::event::EventHeader;
use rialto_protocol::types::{Epoch, Nanos, PortId, Position};
use rialto_protocol::wire::soup::LoginRequest;

use super::arrivals::Input;
use super::link::Link;
use super::ports::{CHECKPOINT_INTERVAL, Stream};
use super::session::Session;
use super::throttle::Throttle;

/// State of one participant, connected by TCP or sending datagrams.
#[derive(Debug)]
#[repr(align(64))]
pub(super) struct ClientConnection {
    pub(super) link: Link,
    /// Identifies the connection in the log.
    pub(super) token: types::Connection,
    pub(super) peer: SocketAddrV4,
    pub(super) session: Session,
    pub(super) throttle: Throttle,
    pub(super) login: LoginState,
    pub(super) outbound: Outbound,
    /// The session's trading day has ended: the connection is closed once the rest of its stream is
    /// sent.
    pub(super) ending: bool,
    /// It reads the rest of the day before.
    pub(super) reads_day_before: bool,
    /// The participant has closed its sending direction.
    pub(super) ended: bool,
    pub(super) input: Input,
    /// When the session reads on in the log.
    pub(super) turn: Turn,
}

/// At most four cache lines, because with many sessions none of them is in the cache when an order
/// arrives.
const _: () = assert!(size_of::<Option<ClientConnection>>() <= 4 * 64);

/// Progress of the participant's login.
#[derive(Clone, Copy, Debug)]
pub(super) enum LoginState {
    /// No login was accepted yet.
    None,
    /// The login is authorized but cannot be decided yet, because the port was taken over a moment
    /// ago or earlier messages wait. It is tried again at `not_before`.
    Held { login: LoginRequest, not_before: Nanos },
    /// The `PortUp` command is on its way through the log.
    Sequencing { port: PortId, sequence: u64 },
    /// The session is up.
    Up { port: PortId, epoch: Epoch },
}

/// When a session that has fallen behind reads on in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Turn {
    /// The session has nothing to read.
    None,
    /// At its turn in the queue of lagging sessions, which holds it once.
    Queued,
    /// When the transport reports room for the next message.
    Parked,
}

/// A session's position in its port's stream.
#[derive(Debug, Default)]
pub(super) struct Outbound {
    /// The number of the next message to send.
    pub(super) next: u32,
    /// Whether the next message is the next one that the log will get. Otherwise the session reads
    /// up from `backlog`.
    pub(super) live: bool,
    /// Positions of the next messages, found by walking back from a known position, the next one
    /// last. At most [`CHECKPOINT_INTERVAL`].
    backlog: Vec<Position>,
    /// The number and position of the message that an unfinished walk has reached.
    walk: Option<(u32, Position)>,
    /// How far the log was searched for the next step of that walk.
    searched: Position,
}

/// Position of a session's next message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Next {
    /// The message is at this position.
    At(Position),
    /// Not found yet. Ask again in the next turn.
    Walking,
    /// The message does not exist yet: the session has caught up.
    Live,
}

/// Messages that a walk passes in one turn, which takes some hundred microseconds.
const WALK_STEPS_PER_TURN_MAX: usize = 128;

impl ClientConnection {
    pub(super) fn new(
        link: Link,
        token: types::Connection,
        peer: SocketAddrV4,
        throttle: Throttle,
        now: Nanos,
    ) -> Self {
        Self {
            link,
            token,
            peer,
            session: Session::new(now),
            throttle,
            login: LoginState::None,
            outbound: Outbound::default(),
            ending: false,
            reads_day_before: false,
            ended: false,
            input: Input::default(),
            turn: Turn::None,
        }
    }

    /// Whether it has input in the queue, or waits for its rate limit.
    pub(super) fn has_backlog(&self) -> bool {
        self.input.places > 0 || self.throttle.left_unread()
    }
}

impl Outbound {
    /// Begins to send from message `next` of `stream`.
    pub(super) fn start(&mut self, next: u32, stream: &Stream) {
        self.backlog.clear();
        (self.walk, self.searched) = (None, Position(0));
        self.next = next;
        self.live = next > stream.last_sequence();
    }

    /// Finds the position of the next message. A walk back to it may take several turns.
    ///
    /// # Errors
    /// [`StoreError`] if a record on the way back cannot be read.
    pub(super) fn next_position(
        &mut self,
        stream: &mut Stream,
        history: &mut Reader,
        day_start: Position,
    ) -> Result<Next, StoreError> {
        if let (None, Some(&position)) = (self.walk, self.backlog.last()) {
            return Ok(Next::At(position));
        }
        let Some(mut at) = self.walk.or_else(|| stream.anchor(self.next)) else {
            self.live = true;
            return Ok(Next::Live);
        };
        if self.walk.is_none() {
            // Reserved in one step: growing by doubling would allocate up to twice as much.
            let kept = (at.0 - self.next + 1).min(CHECKPOINT_INTERVAL);
            self.backlog.reserve(kept as usize);
        }
        for _ in 0..WALK_STEPS_PER_TURN_MAX {
            let (sequence, position) = at;
            stream.note_found(sequence, position);
            // Positions too far ahead for the backlog are found again by a later walk.
            if sequence - self.next < CHECKPOINT_INTERVAL {
                self.backlog.push(position);
            }
            if sequence == self.next {
                self.walk = None;
                return Ok(Next::At(position));
            }
            let record = history.record_at(position)?.lines;
            let header = *EventHeader::view(record).expect("a record begins with its header");
            let Some(before) = stream.before(&header, position) else {
                self.backlog.pop_if(|last| *last == position);
                history.seek(self.searched.max(day_start))?;
                stream.search((&header, position), history)?;
                self.searched = history.position();
                break;
            };
            (at, self.searched) = ((sequence - 1, before), Position(0));
        }
        self.walk = Some(at);
        Ok(Next::Walking)
    }

    /// Moves on, after the message at [`Outbound::next_position`], or the live message, was sent.
    pub(super) fn sent(&mut self) {
        self.backlog.pop();
        self.next += 1;
    }
}
