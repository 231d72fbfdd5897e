//! Holds entries back until their payloads have arrived. Invariant of a follower: an entry is in
//! its Raft log only if the frame's payload is in its store. To Raft this looks like a delay.
//! Entries before the first missing payload are passed to Raft at once, and an append without any
//! is passed too, so that rejections, commits and heartbeats are not delayed.
//!
//! Within its term a leader's log only grows, so two of its appends that touch or overlap are equal
//! to one longer append. Therefore the held entries always form one run, and none is rejected
//! because appends arrived out of order.

use std::collections::VecDeque;

use raft::eraftpb::{Message, MessageType};
use rialto_protocol::types::FrameHeader;

use crate::codec::{MESSAGE_ENTRIES_MAX, entry_of};

/// Maximum number of entries held back. The leader sends the others again.
pub(crate) const HELD_ENTRIES_MAX: usize = 64 * MESSAGE_ENTRIES_MAX;

/// Consecutive entries of one leader that follow an entry in the log, but are not in the log yet.
#[derive(Debug, Default)]
pub(crate) struct HoldBack {
    run: Option<Run>,
    /// The queue of the last run, for the next one.
    spare: VecDeque<FrameHeader>,
}

/// The held entries, with the fields of the append that they will form.
#[derive(Debug)]
struct Run {
    /// The leader and this node, as Raft identifies them.
    from: u64,
    to: u64,
    /// The leader's term.
    term: u64,
    /// Index and term of the entry before the run, which is in the log.
    previous_index: u64,
    previous_term: u64,
    entries: VecDeque<FrameHeader>,
    /// The highest commit index in the appends of the run.
    commit: u64,
}

impl HoldBack {
    /// Whether a leader's append continues the held entries.
    pub(crate) fn is_continued_by(&self, append: &Message) -> bool {
        self.run.as_ref().is_some_and(|run| run.has_leader_of(append) && run.spans(append.index))
    }

    /// Handles a leader's append, whose entries are given apart from `message`. `is_in_log` returns
    /// whether the log has an entry with this index and term.
    ///
    /// The message is returned if it continues neither the log nor the held entries. Passed to
    /// Raft, it tells the leader where the log ends.
    pub(crate) fn offer(
        &mut self,
        message: Message,
        entries: &[FrameHeader],
        is_in_log: impl Fn(u64, u64) -> bool,
    ) -> Option<Message> {
        // The codec has refused all other appends.
        assert!(entries.first().is_none_or(|first| first.index == message.index + 1));
        assert!(entries.len() <= MESSAGE_ENTRIES_MAX);

        if self.run.as_ref().is_some_and(|run| !run.has_leader_of(&message)) {
            self.run = None;
        }
        if let Some(run) = self.run.as_mut().filter(|run| run.spans(message.index)) {
            let last = run.last();
            run.entries.extend(entries.iter().filter(|header| header.index > last));
            run.entries.truncate(HELD_ENTRIES_MAX);
            run.commit = run.commit.max(message.commit);
            return None;
        }
        if is_in_log(message.index, message.log_term) {
            self.spare.extend(entries);
            self.run = Some(Run {
                from: message.from,
                to: message.to,
                term: message.term,
                previous_index: message.index,
                previous_term: message.log_term,
                entries: std::mem::take(&mut self.spare),
                commit: message.commit,
            });
            return None;
        }
        Some(message)
    }

    /// Returns the longest append of held entries whose payloads have all arrived; it can be
    /// without entries. `is_in_log` is as in [`HoldBack::offer`]; `has_payload` returns whether a
    /// frame's payload can go into the log.
    pub(crate) fn release(
        &mut self,
        is_in_log: impl Fn(u64, u64) -> bool,
        has_payload: impl Fn(&FrameHeader) -> bool,
    ) -> Option<Message> {
        let run = self.run.as_mut()?;
        // A leader repeats entries whose acknowledgement it has not seen.
        while let Some(header) = run.entries.front()
            && is_in_log(header.index, header.term.into())
        {
            run.advance();
        }
        let mut message = Message {
            msg_type: MessageType::MsgAppend,
            from: run.from,
            to: run.to,
            term: run.term,
            index: run.previous_index,
            log_term: run.previous_term,
            commit: run.commit,
            ..Message::default()
        };
        while let Some(header) = run.entries.front()
            && has_payload(header)
        {
            message.mut_entries().push(entry_of(header));
            run.advance();
        }
        if let Some(ended) = self.run.take_if(|run| run.entries.is_empty()) {
            self.spare = ended.entries;
        }
        Some(message)
    }

    /// Drops entries of leaders of earlier terms.
    pub(crate) fn enter_term(&mut self, term: u64) {
        if self.run.as_ref().is_some_and(|run| run.term < term) {
            self.run = None;
        }
    }

    /// Whether the frame with exactly this header is held back because its payload is missing.
    pub(crate) fn wants(&self, header: &FrameHeader) -> bool {
        let Some(run) = &self.run else { return false };
        let offset = header.index.checked_sub(run.previous_index + 1);
        let held = offset.and_then(|at| run.entries.get(usize::try_from(at).ok()?));
        held == Some(header)
    }

    /// The held entries, in order. The first lacks its payload, or room in the log.
    pub(crate) fn held(&self) -> impl Iterator<Item = &FrameHeader> {
        self.run.iter().flat_map(|run| &run.entries)
    }

    /// The leader whose entries are held, as Raft identifies it.
    #[must_use]
    pub(crate) fn leader(&self) -> Option<u64> {
        self.run.as_ref().map(|run| run.from)
    }
}

impl Run {
    /// Whether `append` is of the same leader and term.
    const fn has_leader_of(&self, append: &Message) -> bool {
        self.from == append.from && self.term == append.term
    }

    /// Index of the last entry.
    fn last(&self) -> u64 {
        self.entries.back().map_or(self.previous_index, |header| header.index)
    }

    /// Whether an append that follows this index touches or overlaps the run.
    fn spans(&self, index: u64) -> bool {
        (self.previous_index..=self.last()).contains(&index)
    }

    /// Removes the first entry, which is in the log or goes there now.
    fn advance(&mut self) {
        if let Some(header) = self.entries.pop_front() {
            self.previous_index = header.index;
            self.previous_term = header.term.into();
        }
    }
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::{Cause, FrameChain, FrameKind, Line, Nanos};

    use super::*;

    fn headers(count: u64) -> Vec<FrameHeader> {
        let mut chain = FrameChain::empty(1 << 20);
        let cause = |index| Cause { index, term: 1, time: Nanos(index) };
        (1..=count).map(|i| chain.seal(FrameKind::Normal, cause(i), 1, &[Line::ZERO])).collect()
    }

    /// An append of the entries after `previous`, up to `last`.
    fn append(previous: u64, last: u64) -> Message {
        let mut message = Message::default();
        message.set_msg_type(MessageType::MsgAppend);
        (message.from, message.to, message.term) = (1, 2, 1);
        (message.index, message.log_term) = (previous, u64::from(previous > 0));
        message.commit = last;
        message
    }

    fn indexes(message: &Message) -> (u64, Vec<u64>) {
        (message.index, message.get_entries().iter().map(|entry| entry.index).collect())
    }

    #[test]
    fn entries_before_the_first_missing_payload_are_released_at_once() {
        let frames = headers(5);
        let mut held = HoldBack::default();
        assert_eq!(held.offer(append(0, 5), &frames[0..5], |index, _| index == 0), None);
        let stepped = held.release(|index, _| index == 0, |header| header.index != 3).unwrap();
        assert_eq!(indexes(&stepped), (0, vec![1, 2]));
        assert_eq!(held.held().map(|header| header.index).collect::<Vec<_>>(), [3, 4, 5]);
        let wanted = frames.iter().filter(|header| held.wants(header));
        assert_eq!(wanted.map(|header| header.index).collect::<Vec<_>>(), [3, 4, 5]);
        let stepped = held.release(|index, _| index <= 2, |_| true).unwrap();
        assert_eq!(indexes(&stepped), (2, vec![3, 4, 5]));
        assert_eq!((stepped.commit, held.held().count()), (5, 0));
    }

    #[test]
    fn an_append_without_any_payload_is_released_without_entries() {
        let frames = headers(2);
        let mut held = HoldBack::default();
        assert_eq!(held.offer(append(0, 2), &frames[0..2], |index, _| index == 0), None);
        let stepped = held.release(|index, _| index == 0, |_| false).unwrap();
        assert_eq!((indexes(&stepped), stepped.commit), ((0, vec![]), 2));
    }

    #[test]
    fn adjacent_appends_are_held_as_one() {
        let frames = headers(6);
        let mut held = HoldBack::default();
        let in_log = |index: u64, _: u64| index == 0;
        assert_eq!(held.offer(append(0, 2), &frames[0..2], in_log), None);
        held.release(in_log, |_| false);
        assert_eq!(held.offer(append(2, 4), &frames[2..4], in_log), None);
        assert_eq!(held.offer(append(1, 6), &frames[1..6], in_log), None);
        let stepped = held.release(in_log, |_| true).unwrap();
        assert_eq!(indexes(&stepped), (0, vec![1, 2, 3, 4, 5, 6]));
    }

    #[test]
    fn an_append_after_a_gap_loses_its_entries_so_that_raft_rejects_it() {
        let frames = headers(6);
        let mut held = HoldBack::default();
        let rejected = held.offer(append(4, 6), &frames[4..6], |index, _| index == 0).unwrap();
        assert_eq!(indexes(&rejected), (4, vec![]));
        assert_eq!(held.held().count(), 0, "no payload is fetched for it");
    }

    #[test]
    fn another_leaders_append_replaces_the_held_entries() {
        let frames = headers(3);
        let mut held = HoldBack::default();
        assert_eq!(held.offer(append(0, 3), &frames[0..3], |index, _| index == 0), None);
        let mut next = append(0, 1);
        (next.from, next.term) = (3, 2);
        assert_eq!(held.offer(next, &frames[..1], |index, _| index == 0), None);
        assert_eq!((held.held().count(), held.leader()), (1, Some(3)));
        held.enter_term(3);
        assert_eq!(held.held().count(), 0);
    }
}
