//! Finds the messages that a session has missed. Each event links to the one before it in its
//! stream, so a replay walks back from a known position, and then reads forward.

use std::collections::VecDeque;

use rialto_event_store::{LogRecord, Reader, StoreError};
use rialto_protocol::types::event::EventHeader;
use rialto_protocol::types::{Line, Nanos, Position, RECORD_LINES_MAX};

use super::ports::{CHECKPOINT_INTERVAL, Links, Stream};

/// Messages that the history thread copies for a session at a time.
pub(super) const COPIES_MAX: usize = 128;

/// A session's position in its port's stream.
#[derive(Debug, Default)]
pub(super) struct Cursor {
    /// The number of the next message to send.
    pub(super) next: u32,
    /// Whether the next message is the next one that the log will get.
    pub(super) is_live: bool,
    /// Whether the history thread has the replay.
    pub(super) is_lent: bool,
    /// Kept for its memory while the session is live.
    replay: Option<Box<Replay>>,
}

/// An event, copied from the log.
#[derive(Clone, Copy, Debug)]
pub(super) struct Message {
    /// Its sequence and its time in the log.
    pub(super) stamp: (u64, Nanos),
    length: usize,
    lines: [Line; RECORD_LINES_MAX],
}

/// A part of a stream that is being read. It refers to nothing, so any thread can continue it.
#[derive(Debug, Default)]
pub(super) struct Replay {
    /// The number of the first message that is not sent.
    next: u32,
    /// The next messages.
    copies: VecDeque<Message>,
    /// The positions of those after them, the next one last. At most [`CHECKPOINT_INTERVAL`].
    positions: Vec<Position>,
    /// The number and position of the message that an unfinished walk has reached.
    walk: Option<(u32, Position)>,
    /// Where the search goes on for a message to which no link leads.
    search: Option<Position>,
    day_start: Position,
    links: Links,
    /// Checkpoints that the walk has passed, and the stream may lack.
    passed: Vec<(u32, Position)>,
}

impl Cursor {
    /// Begins to send from message `next` of `stream`.
    pub(super) fn start(&mut self, next: u32, stream: &Stream) {
        self.next = next;
        self.is_live = next > stream.last_sequence();
    }

    /// The replay that leads to the next message; `None` if the session has caught up.
    pub(super) fn replay(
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
        if replay.next != self.next || (replay.copies.is_empty() && replay.needs().is_none()) {
            let anchor = stream.anchor(self.next)?;
            replay.copies.clear();
            replay.positions.clear();
            // Reserved in one step: growing by doubling would allocate up to twice as much.
            replay.positions.reserve((anchor.0 - self.next + 1).min(CHECKPOINT_INTERVAL) as usize);
            (replay.next, replay.day_start) = (self.next, day_start);
            replay.links.clone_from(&stream.links);
            replay.reach(anchor);
        }
        Some(replay)
    }

    pub(super) fn lend(&mut self) -> Box<Replay> {
        self.is_lent = true;
        self.replay.take().expect("a session that needs the history has a replay")
    }

    pub(super) fn take_back(&mut self, replay: Box<Replay>) {
        (self.replay, self.is_lent) = (Some(replay), false);
    }
}

impl Replay {
    /// The next message, if it has been read.
    pub(super) fn first(&self) -> Option<&Message> {
        self.copies.front()
    }

    /// Drops the next message, which has been sent.
    pub(super) fn pass(&mut self) {
        self.copies.pop_front();
        self.next += 1;
    }

    /// The oldest position that the next step reads; `None` if there is no step to take.
    pub(super) fn needs(&self) -> Option<Position> {
        let unread = self.positions.last().copied().filter(|_| self.copies.len() < COPIES_MAX);
        self.search.or(self.walk.map(|(_, position)| position)).or(unread)
    }

    /// Reads one event, or one frame of a search.
    pub(super) fn step(&mut self, log: &mut Reader) -> Result<(), StoreError> {
        let Some((sequence, position)) = self.walk else {
            if let Some(position) = self.positions.pop() {
                self.copies.push_back(Message::of(&log.record_at(position)?)?);
            }
            return Ok(());
        };
        let record = log.record_at(position)?.lines;
        let header = *EventHeader::view(record).expect("a record begins with its header");
        match (self.links.before(&header, position), self.search) {
            (Some(before), _) => {
                if (sequence - 1).is_multiple_of(CHECKPOINT_INTERVAL) {
                    self.passed.push((sequence - 1, before));
                }
                self.reach((sequence - 1, before));
            }
            (None, None) => self.search = Some(self.day_start),
            (None, Some(from)) => {
                log.seek(from)?;
                self.links.search((&header, position), log)?;
                self.search = Some(log.position());
            }
        }
        Ok(())
    }

    fn reach(&mut self, (sequence, position): (u32, Position)) {
        // Positions too far ahead are found again by a later walk.
        if sequence - self.next < CHECKPOINT_INTERVAL {
            self.positions.push(position);
        }
        (self.walk, self.search) = ((sequence > self.next).then_some((sequence, position)), None);
    }
}

impl Message {
    fn of(record: &LogRecord<'_>) -> Result<Self, StoreError> {
        let (length, mut lines) = (record.lines.len(), [Line::ZERO; RECORD_LINES_MAX]);
        let too_long = StoreError::NoRecord { position: record.position };
        lines.get_mut(..length).ok_or(too_long)?.copy_from_slice(record.lines);
        Ok(Self { stamp: (record.sequence, record.header.time), length, lines })
    }

    pub(super) fn lines(&self) -> &[Line] {
        &self.lines[..self.length]
    }
}

/// Reads a whole stream, on this thread.
pub(super) fn read_all(
    (stream, day_start): (&mut Stream, Position),
    log: &mut Reader,
    mut each: impl FnMut(&Message),
) -> Result<(), StoreError> {
    let mut cursor = Cursor { next: 1, ..Cursor::default() };
    while let Some(replay) = cursor.replay(stream, day_start) {
        if let Some(message) = replay.first() {
            each(message);
            replay.pass();
            cursor.next += 1;
        } else {
            replay.step(log)?;
        }
    }
    Ok(())
}
