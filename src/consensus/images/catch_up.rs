//! Receives an image (see [`Images`](crate::Images)) of another node, if this node lacks frames
//! that the leader no longer has. It asks the other nodes for an image in turn, the leader last;
//! then requests the parts, one window at a time; and asks another node if no parts arrive. Until
//! the image is complete the node stays as it is, which looks like a delay to Raft.

use rialto_protocol::types::Nanos;

use crate::replication::pacer::Pacer;
use crate::replication::repair::Patience;
use crate::{NodeId, Offer};

/// Number of parts that are requested at a time.
pub(crate) const WINDOW_PARTS: u64 = 16;
/// Timeouts without a part after which another node is asked.
const SILENT_TIMEOUTS_MAX: u64 = 512;
/// How often the timeout can double in the search for an image.
const DOUBLINGS_MAX: u32 = 4;

/// The image that is needed, and the progress of its transfer.
#[derive(Debug)]
pub(crate) struct CatchUp {
    timeouts: Patience,
    need: Option<Need>,
    /// Counts the requests for an image, and so selects the host for the next one.
    searches: u32,
    from: Option<Source>,
    /// Requests for an image since the last useful offer, and when the next is due.
    attempt: u32,
    due: Nanos,
}

/// The frame before the leader's first one. An image must include it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Need {
    /// The frame's index. The frame is committed.
    pub(crate) index: u64,
    /// The frame's term.
    pub(crate) term: u64,
    /// The leader's host.
    pub(crate) leader: u32,
}

/// The image being received.
#[derive(Clone, Copy, Debug)]
struct Source {
    node: NodeId,
    offer: Offer,
    /// The first part of the window.
    first: u64,
    /// Bit `i` is set until part `first + i` has arrived.
    missing: u64,
    pacer: Pacer,
}

/// The next request to send.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ImageRequest {
    /// Ask a node for an image. `turn` numbers the other nodes, and wraps around.
    Seek { turn: u32, index: u64 },
    /// Ask `node` for parts of its image.
    Get { node: NodeId, image: u64, part: u64, wanted: u64 },
}

/// How a received part fits the requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PartStatus {
    /// The part was not requested, or arrived before.
    Unexpected,
    /// The part was requested.
    Wanted,
    /// The part was requested and completes the image.
    Last,
}

impl CatchUp {
    pub(crate) const fn new(timeouts: Patience, first_source: u32) -> Self {
        Self {
            timeouts,
            need: None,
            searches: first_source,
            from: None,
            attempt: 0,
            due: Nanos::ZERO,
        }
    }

    /// The frame that an image must include, if an image is needed.
    pub(crate) const fn need(&self) -> Option<Need> {
        self.need
    }

    /// Records that the leader's log begins after `need`, while this node's log ends before it. An
    /// image that is being received is kept if it includes that frame.
    pub(crate) fn needs(&mut self, need: Need) {
        // The leader may have deleted more frames in the meantime.
        self.from.take_if(|from| from.offer.index < need.index);
        self.need = Some(need);
    }

    /// No image is needed any more.
    pub(crate) fn give_up(&mut self) {
        *self = Self::new(self.timeouts, 0);
    }

    /// Handles the offer of an image. Returns whether to receive this image.
    pub(crate) fn offered(&mut self, now: Nanos, node: NodeId, offer: Offer) -> bool {
        let is_of_use = self.need.is_some_and(|need| offer.index >= need.index) && offer.parts > 0;
        if !is_of_use || self.from.is_some() {
            return false;
        }
        let missing = window(&offer, 0);
        let pacer = Pacer::new(self.timeouts.timeout, now);
        self.from = Some(Source { node, offer, first: 0, missing, pacer });
        (self.attempt, self.due) = (0, now);
        true
    }

    /// Drops the image being received. Another one is requested.
    pub(crate) fn refuse(&mut self) {
        self.from = None;
    }

    /// The image being received.
    pub(crate) fn taking(&self) -> Option<Offer> {
        self.from.map(|from| from.offer)
    }

    /// Handles a received part.
    pub(crate) fn note_part(
        &mut self,
        now: Nanos,
        node: NodeId,
        image: u64,
        part: u64,
    ) -> PartStatus {
        let Some(from) = &mut self.from else { return PartStatus::Unexpected };
        if (from.node, from.offer.image) != (node, image) {
            return PartStatus::Unexpected;
        }
        from.pacer.answered(now);
        let bit = part.checked_sub(from.first).filter(|bit| *bit < WINDOW_PARTS);
        let Some(bit) = bit.filter(|bit| from.missing >> bit & 1 == 1) else {
            return PartStatus::Unexpected;
        };
        from.missing &= !(1 << bit);
        if from.missing == 0 {
            from.first += WINDOW_PARTS;
            from.missing = window(&from.offer, from.first);
            from.pacer.due = now;
        }
        if from.missing == 0 { PartStatus::Last } else { PartStatus::Wanted }
    }

    /// The request to send now, if any.
    pub(crate) fn poll(&mut self, now: Nanos) -> Option<ImageRequest> {
        let need = self.need?;
        if now < self.due()? {
            return None;
        }
        let silence = Nanos(SILENT_TIMEOUTS_MAX * self.timeouts.timeout.0);
        self.from.take_if(|from| now.since(from.pacer.heard) >= silence);
        let Some(from) = &mut self.from else {
            let attempt = self.attempt;
            self.attempt = attempt.saturating_add(1);
            self.searches += 1;
            // Wait longer for a distant host, but keep asking: a host without an image never
            // answers.
            self.due = now.after(Nanos(self.timeouts.timeout.0 << attempt.min(DOUBLINGS_MAX)));
            return Some(ImageRequest::Seek { turn: self.searches - 1, index: need.index });
        };
        let wanted = from.pacer.ask(now, from.missing, from.pacer.heard.after(silence).since(now));
        Some(ImageRequest::Get {
            node: from.node,
            image: from.offer.image,
            part: from.first,
            wanted,
        })
    }

    /// Latest time of the next poll.
    pub(crate) fn due(&self) -> Option<Nanos> {
        self.need.map(|_| self.from.map_or(self.due, |from| from.pacer.due))
    }
}

/// The bits of all parts in the window that begins with `first`.
fn window(offer: &Offer, first: u64) -> u64 {
    let parts = offer.parts.saturating_sub(first).min(WINDOW_PARTS);
    (1 << parts) - 1
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    const TIMEOUTS: Patience = Patience { delay: Nanos(10), timeout: Nanos(100) };
    const NEED: Need = Need { index: 50, term: 2, leader: 1 };
    const NODE: NodeId = NodeId::first(3);

    fn offer(parts: u64) -> Offer {
        Offer { image: 9, index: 60, term: 2, parts }
    }

    fn needing() -> CatchUp {
        let mut catch_up = CatchUp::new(TIMEOUTS, 0);
        catch_up.needs(NEED);
        catch_up
    }

    #[test]
    fn nothing_is_requested_if_no_image_is_needed() {
        let mut catch_up = CatchUp::new(TIMEOUTS, 0);
        assert_eq!((catch_up.poll(Nanos(1_000)), catch_up.due()), (None, None));
        assert!(!catch_up.offered(Nanos(0), NODE, offer(3)));
        let mut catch_up = needing();
        catch_up.poll(Nanos(0));
        catch_up.give_up();
        assert_eq!(catch_up.poll(Nanos(1_000_000)), None);
    }

    #[test]
    fn nodes_are_asked_in_turn_until_one_offers_a_sufficient_image() {
        let mut catch_up = needing();
        for (turn, at) in [(0, 0), (1, 100), (2, 300)] {
            assert_eq!(catch_up.poll(Nanos(at)), Some(ImageRequest::Seek { turn, index: 50 }));
            assert_eq!(catch_up.poll(Nanos(at + 99)), None);
        }
        assert!(!catch_up.offered(Nanos(310), NODE, Offer { index: 49, ..offer(3) }));
        assert!(!catch_up.offered(Nanos(310), NODE, offer(0)));
        assert!(catch_up.offered(Nanos(310), NODE, offer(3)));
        assert!(!catch_up.offered(Nanos(310), NodeId::first(2), offer(4)), "one image at a time");
        let get = ImageRequest::Get { node: NODE, image: 9, part: 0, wanted: 0b111 };
        assert_eq!(catch_up.poll(Nanos(310)), Some(get));
    }

    #[test]
    fn parts_are_requested_in_windows_and_lost_ones_again() {
        let mut catch_up = needing();
        assert!(catch_up.offered(Nanos(0), NODE, offer(WINDOW_PARTS + 2)));
        let get = |part, wanted| Some(ImageRequest::Get { node: NODE, image: 9, part, wanted });
        assert_eq!(catch_up.poll(Nanos(0)), get(0, 0xFFFF));
        for part in (0..WINDOW_PARTS).filter(|part| *part != 7) {
            assert_eq!(catch_up.note_part(Nanos(1), NODE, 9, part), PartStatus::Wanted);
        }
        for (node, image, part) in
            [(NODE, 9, 3), (NODE, 8, 7), (NodeId::first(2), 9, 7), (NODE, 9, 99)]
        {
            assert_eq!(catch_up.note_part(Nanos(1), node, image, part), PartStatus::Unexpected);
        }
        assert_eq!(catch_up.poll(Nanos(100)), None);
        assert_eq!(catch_up.poll(Nanos(101)), get(0, 1 << 7));
        assert_eq!(catch_up.note_part(Nanos(101), NODE, 9, 7), PartStatus::Wanted);
        assert_eq!(catch_up.poll(Nanos(101)), get(16, 0b11), "at once");
        assert_eq!(catch_up.note_part(Nanos(102), NODE, 9, 17), PartStatus::Wanted);
        assert_eq!(catch_up.note_part(Nanos(102), NODE, 9, 16), PartStatus::Last);
    }

    #[test]
    fn a_slow_reliable_link_that_pauses_carries_few_parts_twice() {
        let (mut catch_up, mut queue, mut sent) = (needing(), Vec::new(), 0);
        assert!(catch_up.offered(Nanos(0), NODE, offer(200)));
        for now in (10..).step_by(10) {
            match catch_up.poll(Nanos(now)) {
                Some(ImageRequest::Get { part, wanted, .. }) => {
                    queue.extend(
                        (part..part + WINDOW_PARTS).filter(|it| wanted >> (it - part) & 1 == 1),
                    );
                }
                other => assert_eq!(other, None, "the image is dropped"),
            }
            if now % 500 == 0 && !(20_000..50_000).contains(&now) && sent < queue.len() {
                sent += 1;
                if catch_up.note_part(Nanos(now), NODE, 9, queue[sent - 1]) == PartStatus::Last {
                    break;
                }
            }
        }
        assert!(queue.len() < 230, "{} parts were requested", queue.len());
    }

    #[test]
    fn another_node_is_asked_if_parts_stop_arriving() {
        let mut catch_up = needing();
        assert!(catch_up.offered(Nanos(0), NODE, offer(3)));
        let mut now = Nanos(0);
        while now.0 < SILENT_TIMEOUTS_MAX * TIMEOUTS.timeout.0 {
            assert_matches!(catch_up.poll(now), Some(ImageRequest::Get { .. }));
            now = catch_up.due().unwrap();
        }
        assert_matches!(catch_up.poll(now), Some(ImageRequest::Seek { .. }));
        assert_eq!(catch_up.note_part(now, NODE, 9, 0), PartStatus::Unexpected);
    }

    #[test]
    fn an_image_that_ends_before_the_leaders_log_is_dropped() {
        let mut catch_up = needing();
        assert!(catch_up.offered(Nanos(0), NODE, offer(3)));
        catch_up.needs(Need { index: 60, ..NEED });
        assert!(catch_up.taking().is_some());
        catch_up.needs(Need { index: 61, ..NEED });
        assert!(catch_up.taking().is_none());
    }
}
