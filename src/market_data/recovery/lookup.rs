//! Finds messages of the feed in the event log by sequence number.

use std::collections::VecDeque;
use std::num::NonZeroU64;

use rialto_event_store::{LogRecord, Reader, StoreError};
use rialto_protocol::types::event::{Event, EventHeader};
use rialto_protocol::types::{Position, SessionId};
use rialto_protocol::wire::mold::{PacketBuilder, Request};

use crate::messages::{Messages, first_message, near_last_message};

/// Number of messages from one entry of the index to the next.
const INDEX_INTERVAL: u64 = 256;
/// Entries of the index, in 1 MiB. Older messages are found by bisection of the log.
const INDEX_MAX: usize = 1 << 16;
/// The bisection ends at this many bytes: more than a frame, so that it never reads the day's
/// first, which may have messages of the day before.
const SCANNED_BYTES: u64 = 160 * 1_024;

/// Gives access to the messages of the current day. After a day's end its messages stay available
/// until the next day begins.
#[derive(Debug)]
pub(super) struct Lookup {
    /// Follows the end of the log.
    newest: Reader,
    /// Reads older parts of the log.
    past: Reader,
    messages: Messages,
    /// Sequence numbers of messages, with the positions of their frames.
    index: VecDeque<(u64, Position)>,
    /// The frame in which the day begins.
    day: Position,
    /// The last message that was read for an answer, and its frame.
    answered: Option<(u64, Position)>,
}

/// Why a request gets no answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Unanswered {
    /// The request is for another session.
    Session,
    /// The requested messages do not exist yet.
    Ahead,
    /// The request asks for no message.
    Nothing,
}

impl Lookup {
    /// Creates a lookup in the log of `events`, with prices of `price_decimals` decimals.
    pub(super) fn new(mut events: Reader, price_decimals: u8) -> Result<Self, StoreError> {
        let past = events.clone();
        let mut messages = Messages::new(price_decimals);
        let day = messages.skip_ahead(&mut events)?;
        Ok(Self { newest: events, past, messages, index: VecDeque::new(), day, answered: None })
    }

    /// The current session, and the sequence number of its next message.
    pub(super) fn session(&self) -> Option<(SessionId, u64)> {
        self.messages.day().map(|day| (day.session, day.next))
    }

    /// Skips the new order flow, except its last messages. Those between are found by bisection.
    pub(super) fn skip(&mut self) -> Result<(), StoreError> {
        let Self { newest, past, messages, index, day, answered } = self;
        let new = newest.position()..newest.committed();
        if new.start.plus(SCANNED_BYTES) > new.end {
            return Ok(());
        }
        let learn = &mut |record: LogRecord<'_>| {
            let Some(header) = EventHeader::view(record.lines) else { return };
            let Ok(event) = Event::parse(record.lines) else { return };
            if let Event::DayStarted(_) = event {
                index.clear();
                *day = record.header.start;
                *answered = None;
            }
            messages.learn(&event, header);
        };
        match near_last_message(past, new, SCANNED_BYTES / 5)
            .and_then(|near| newest.read_rare(near, learn))
        {
            // `follow` begins again then.
            Ok(_) | Err(StoreError::Retired { .. }) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Reads at most `frames_max` new frames, and returns how many it read.
    pub(super) fn follow(&mut self, frames_max: usize) -> Result<usize, StoreError> {
        let Self { newest, past, messages, index, day, answered } = self;
        past.release_stale_segments();
        for count in 0..frames_max {
            let frame = match newest.next_frame() {
                Ok(Some(frame)) => frame,
                Ok(None) => return Ok(count),
                // This reader was slower than the removal of old segments, which never removes the
                // current day.
                Err(StoreError::Retired { .. }) => {
                    *day = messages.skip_ahead(newest)?;
                    *answered = None;
                    index.clear();
                    continue;
                }
                Err(error) => return Err(error),
            };
            for record in frame.records().map_while(Result::ok) {
                let Some(header) = EventHeader::view(record.lines) else { continue };
                let Ok(event) = Event::parse(record.lines) else { continue };
                if let Event::DayStarted(_) = event {
                    index.clear();
                    *day = frame.header.start;
                    *answered = None;
                }
                messages.learn(&event, header);
                let due = index.back().map_or(1, |&(last, _)| last + INDEX_INTERVAL);
                if header.feed_sequence >= due {
                    if index.len() == INDEX_MAX {
                        index.pop_front();
                    }
                    index.push_back((header.feed_sequence, frame.header.start));
                }
            }
        }
        Ok(frames_max)
    }

    /// A position shortly before a message of the day.
    fn find(&mut self, wanted: u64) -> Result<Position, StoreError> {
        let after = self.index.partition_point(|&(first, _)| first <= wanted);
        let before = after.checked_sub(1).map(|at| self.index[at]);
        let is_near = |&(last, _): &(u64, _)| (last..last + INDEX_INTERVAL).contains(&wanted);
        if let Some((_, frame)) = self.answered.into_iter().chain(before).find(is_near) {
            return Ok(frame);
        }
        let mut low = before.map_or(self.day, |(_, frame)| frame);
        let mut high = self.index.get(after).map_or(self.newest.position(), |&(_, frame)| frame);
        while high > low.plus(SCANNED_BYTES) {
            let mut middle = Position(low.0.midpoint(high.0));
            // Any other place in a segment is found by reading the frames before it.
            if high > low.plus(4 * self.past.segment_bytes()) {
                middle = self.past.segment_start(middle);
            }
            match first_message(&mut self.past, middle..high)? {
                Some((first, _)) if first <= wanted => low = middle,
                _ => high = middle,
            }
        }
        Ok(low)
    }

    /// Returns a datagram with as many of the requested messages as fit.
    pub(super) fn answer(
        &mut self,
        request: &Request,
    ) -> Result<Result<PacketBuilder, Unanswered>, StoreError> {
        let Some((session, next)) = self.session().filter(|day| day.0 == request.session) else {
            return Ok(Err(Unanswered::Session));
        };
        let count = NonZeroU64::new(request.count.into()).filter(|_| request.sequence > 0);
        let Some(count) = count else { return Ok(Err(Unanswered::Nothing)) };
        if request.sequence >= next {
            return Ok(Err(Unanswered::Ahead));
        }
        let end = next.min(request.sequence + count.get());
        let position = self.find(request.sequence)?;
        self.past.seek(position)?;
        let mut packet = PacketBuilder::new(session, request.sequence);
        while packet.next_sequence() < end {
            let Some(frame) = self.past.next_frame()? else { break };
            // The day's first frame can begin with the last messages of the day before.
            let of_day = frame.records().map_while(Result::ok).skip_while(|record| {
                frame.header.start == self.day
                    && !matches!(
                        Event::parse(record.lines),
                        Ok(Event::DayStarted(day)) if day.session == session
                    )
            });
            for record in of_day {
                let Some(header) = EventHeader::view(record.lines) else { continue };
                if header.feed_sequence < packet.next_sequence() {
                    continue; // Events that are not on the feed have the number 0.
                }
                let Ok(event) = Event::parse(record.lines) else { continue };
                self.answered = Some((header.feed_sequence, frame.header.start));
                let message =
                    self.messages.message(&event, header, record.sequence, frame.header.time);
                let is_full = packet.push(message).is_err();
                if is_full || packet.next_sequence() == end {
                    return Ok(Ok(packet));
                }
            }
        }
        Ok(Ok(packet))
    }
}
