//! Finds the messages that a session has missed. Each event links to the one before it in its
//! stream, so a replay walks back from a known position, and then reads forward.

use std::collections::VecDeque;

use rialto_event_store::{LogRecord, Reader, StoreError};
use rialto_protocol::types::event::EventHeader;
use rialto_protocol::types::{Line, Position, RECORD_LINES_MAX};

use super::outbound::LogStamp;
use crate::sessions::ports::{CHECKPOINT_INTERVAL, Links, Located, Stream};

/// Messages that the history thread copies for a session at a time.
pub(crate) const COPIES_MAX: usize = 128;

/// The two kinds of replay that a session can have at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// Messages that the session has not been sent yet.
    Stream,
    /// Messages that a UDP peer asked to get again.
    Retransmission,
}

/// A session's position in its port's stream.
#[derive(Debug, Default)]
pub(crate) struct Cursor {
    /// The number of the next message to send.
    pub(crate) next: u32,
    /// Whether the session has caught up, and gets messages as their events are written.
    pub(crate) is_live: bool,
    /// Whether the history thread has the replay.
    pub(crate) is_lent: bool,
    /// Kept for its memory while the session is live.
    replay: Option<Box<Replay>>,
}

/// An event, copied from the log.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Message {
    pub(crate) stamp: LogStamp,
    length: usize,
    lines: [Line; RECORD_LINES_MAX],
}

/// A part of a stream that is being read. It borrows nothing, so any thread can continue it.
#[derive(Debug, Default)]
pub(crate) struct Replay {
    /// The number of the first message that is not sent.
    next: u32,
    /// The next messages.
    copies: VecDeque<Message>,
    /// The positions of those after them, the next one last. At most [`CHECKPOINT_INTERVAL`].
    positions: Vec<Position>,
    /// The message that an unfinished walk back has reached.
    walk: Option<Located>,
    /// Where the search goes on for a message to which no link leads.
    search: Option<Position>,
    /// Where a search begins.
    day_start: Position,
    links: Links,
    /// Checkpoints that the walk has passed, and the stream may lack.
    passed: Vec<Located>,
}

impl Cursor {
    /// Begins to send from message `next` of `stream`.
    pub(crate) fn start(&mut self, next: u32, stream: &Stream) {
        self.next = next;
        self.is_live = next > stream.last_sequence();
    }

    /// The replay that leads to the next message; `None` if the session has caught up.
    pub(crate) fn replay(
        &mut self,
        stream: &mut Stream,
        day_start: Position,
    ) -> Option<&mut Replay> {
        if self.next > stream.last_sequence() {
            self.is_live = true;
            return None;
        }
        let replay = self.replay.get_or_insert_default();
        stream.learn(replay.passed.drain(..), &replay.links);
        // The replay may be one for another message, or may have used up its positions.
        let is_used_up = replay.copies.is_empty() && replay.needs().is_none();
        if replay.next != self.next || is_used_up {
            let anchor = stream.anchor(self.next)?;
            replay.restart(self.next, anchor, &stream.links, day_start);
        }
        Some(replay)
    }

    /// Gives the replay away, for the history thread.
    pub(crate) fn lend(&mut self) -> Box<Replay> {
        debug_assert!(!self.is_lent, "a cursor has one replay");
        self.is_lent = true;
        self.replay.take().expect("a session that needs the history has a replay")
    }

    pub(crate) fn take_back(&mut self, replay: Box<Replay>) {
        debug_assert!(self.is_lent, "a replay returns to the cursor that lent it");
        self.replay = Some(replay);
        self.is_lent = false;
    }
}

impl Replay {
    /// Begins a walk back from `anchor` to message `next`.
    fn restart(&mut self, next: u32, anchor: Located, links: &Links, day_start: Position) {
        debug_assert!(anchor.sequence >= next, "a walk only goes back");
        self.next = next;
        self.day_start = day_start;
        self.links.clone_from(links);
        self.copies.clear();
        self.positions.clear();
        // Reserved in one step: growing by doubling would allocate up to twice as much.
        self.positions.reserve((anchor.sequence - next + 1).min(CHECKPOINT_INTERVAL) as usize);
        self.reach(anchor);
    }

    /// The next message, if it has been read.
    pub(crate) fn first(&self) -> Option<&Message> {
        self.copies.front()
    }

    /// Drops the next message, which has been sent.
    pub(crate) fn pop(&mut self) {
        self.copies.pop_front();
        self.next += 1;
    }

    /// The oldest position that the next step reads; `None` if there is no step to take.
    pub(crate) fn needs(&self) -> Option<Position> {
        match (self.search, self.walk) {
            (Some(position), _) | (None, Some(Located { position, .. })) => Some(position),
            (None, None) if self.copies.len() < COPIES_MAX => self.positions.last().copied(),
            (None, None) => None,
        }
    }

    /// Reads one event, or one frame of a search. Messages are copied only after the walk back has
    /// reached the first of them.
    pub(crate) fn step(&mut self, log: &mut Reader) -> Result<(), StoreError> {
        if let Some(reached) = self.walk {
            return self.walk_back(reached, log);
        }
        if let Some(position) = self.positions.pop() {
            self.copies.push_back(Message::of(&log.record_at(position)?)?);
        }
        Ok(())
    }

    /// Follows the link from a message to the one before. If there is no link, searches the day's
    /// frames for that message, one frame in each call.
    fn walk_back(&mut self, from: Located, log: &mut Reader) -> Result<(), StoreError> {
        let record = log.record_at(from.position)?.lines;
        let header = *EventHeader::view(record).expect("a record begins with its header");
        if let Some(position) = self.links.before(&header, from.position) {
            let before = Located { sequence: from.sequence - 1, position };
            if before.sequence.is_multiple_of(CHECKPOINT_INTERVAL) {
                self.passed.push(before);
            }
            self.reach(before);
        } else if let Some(frame) = self.search {
            log.seek(frame)?;
            self.links.search(&header, from.position, log)?;
            self.search = Some(log.position());
        } else {
            self.search = Some(self.day_start);
        }
        Ok(())
    }

    /// Notes that the walk has reached a message. It ends at the first that is to be sent.
    fn reach(&mut self, message: Located) {
        // Positions too far ahead are found again by a later walk.
        if message.sequence - self.next < CHECKPOINT_INTERVAL {
            self.positions.push(message.position);
        }
        self.walk = (message.sequence > self.next).then_some(message);
        self.search = None;
    }
}

impl Message {
    fn of(record: &LogRecord<'_>) -> Result<Self, StoreError> {
        let length = record.lines.len();
        let mut lines = [Line::ZERO; RECORD_LINES_MAX];
        let too_long = StoreError::NoRecord { position: record.position };
        lines.get_mut(..length).ok_or(too_long)?.copy_from_slice(record.lines);
        Ok(Self { stamp: LogStamp::of(record), length, lines })
    }

    pub(crate) fn lines(&self) -> &[Line] {
        &self.lines[..self.length]
    }
}

/// Reads a whole stream, on this thread.
pub(crate) fn read_all(
    stream: &mut Stream,
    day_start: Position,
    log: &mut Reader,
    mut each: impl FnMut(&Message),
) -> Result<(), StoreError> {
    let mut cursor = Cursor { next: 1, ..Cursor::default() };
    while let Some(replay) = cursor.replay(stream, day_start) {
        if let Some(message) = replay.first() {
            each(message);
            replay.pop();
            cursor.next += 1;
        } else {
            replay.step(log)?;
        }
    }
    Ok(())
}
