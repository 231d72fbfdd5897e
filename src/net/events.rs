//! The queue of events that a transport's user has not taken yet. Its size is bounded, because
//! equal events are merged.

use std::collections::VecDeque;

use super::{ConnectionId, NetEvent};

/// Events, oldest first. At most one `Readable` and one `Writable` of each connection wait.
#[derive(Debug)]
pub(super) struct EventQueue {
    events: VecDeque<NetEvent>,
    /// By slot.
    waiting: Vec<Waiting>,
}

/// Which events of a slot's current connection are in the queue.
#[derive(Clone, Copy, Debug, Default)]
struct Waiting {
    generation: u32,
    readable: bool,
    writable: bool,
}

/// Most events of one connection in the queue: `Opened`, `Readable`, `Writable`, `Ended`, `Closed`.
const EVENTS_PER_CONNECTION: usize = 5;

impl EventQueue {
    /// Creates the queue of a transport with `slots` connections. Between two calls of
    /// [`EventQueue::is_full`], events of at most `at_once` connections may be added.
    pub(super) fn new(slots: usize, at_once: usize) -> Self {
        // Twice the room, so that events added just before the queue is full do not make it grow.
        let capacity = EVENTS_PER_CONNECTION * (2 * slots + at_once);
        Self { events: VecDeque::with_capacity(capacity), waiting: vec![Waiting::default(); slots] }
    }

    /// Whether the user must take events before the transport may add more.
    #[inline]
    pub(super) fn is_full(&self) -> bool {
        self.events.len() >= EVENTS_PER_CONNECTION * self.waiting.len()
    }

    #[inline]
    pub(super) fn is_empty(&self) -> bool {
        self.events.is_empty()
    }

    /// Removes all events.
    pub(super) fn clear(&mut self) {
        self.events.clear();
        self.waiting.fill(Waiting::default());
    }

    /// Adds an event. A `Readable` or `Writable` that is already in the queue is not added again.
    #[inline]
    pub(super) fn push(&mut self, event: NetEvent) {
        let is_queued = match event {
            NetEvent::Readable(id) => &mut self.waiting_of(id).readable,
            NetEvent::Writable(id) => &mut self.waiting_of(id).writable,
            NetEvent::Opened { .. } | NetEvent::Ended(_) | NetEvent::Closed(_) => &mut false,
        };
        if !std::mem::replace(is_queued, true) {
            self.events.push_back(event);
        }
    }

    /// Removes the oldest event.
    #[inline]
    pub(super) fn pop(&mut self) -> Option<NetEvent> {
        let event = self.events.pop_front()?;
        if self.events.is_empty() {
            // Start again at the front, so that a small part of the memory is reused and stays in
            // the caches.
            self.events.clear();
        }
        let (NetEvent::Readable(id) | NetEvent::Writable(id)) = event else { return Some(event) };
        let waiting = &mut self.waiting[id.slot as usize];
        // The event may be of an earlier connection in this slot.
        if waiting.generation == id.generation {
            match event {
                NetEvent::Readable(_) => waiting.readable = false,
                _ => waiting.writable = false,
            }
        }
        Some(event)
    }

    /// The state of `id`'s slot, reset if `id` is a new connection there.
    fn waiting_of(&mut self, id: ConnectionId) -> &mut Waiting {
        let waiting = &mut self.waiting[id.slot as usize];
        if waiting.generation != id.generation {
            *waiting = Waiting { generation: id.generation, ..Waiting::default() };
        }
        waiting
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIRST: ConnectionId = ConnectionId { slot: 1, generation: 7 };
    const NEXT: ConnectionId = ConnectionId { slot: 1, generation: 8 };

    fn drained(queue: &mut EventQueue) -> Vec<NetEvent> {
        std::iter::from_fn(|| queue.pop()).collect()
    }

    #[test]
    fn an_event_is_queued_once_until_it_is_taken() {
        let mut queue = EventQueue::new(2, 0);
        let both = [NetEvent::Readable(FIRST), NetEvent::Writable(FIRST)];
        for _ in 0..2 {
            for event in [both, both].concat() {
                queue.push(event);
            }
            assert_eq!(drained(&mut queue), both);
        }
    }

    #[test]
    fn events_of_a_slots_earlier_connection_do_not_hide_those_of_the_next() {
        let mut queue = EventQueue::new(2, 0);
        let told = [NetEvent::Readable(FIRST), NetEvent::Closed(FIRST), NetEvent::Readable(NEXT)];
        for event in told {
            queue.push(event);
        }
        assert_eq!(queue.pop(), Some(told[0]));
        queue.push(NetEvent::Readable(NEXT));
        assert_eq!(drained(&mut queue), told[1..]);
    }

    #[test]
    fn the_queue_is_full_at_its_bound() {
        let mut queue = EventQueue::new(1, 0);
        for _ in 0..EVENTS_PER_CONNECTION {
            assert!(!queue.is_full());
            queue.push(NetEvent::Closed(FIRST));
        }
        assert!(queue.is_full());
    }
}
