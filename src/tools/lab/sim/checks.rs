//! The properties that a cluster must always have. The checks observe what the nodes do, and do not
//! rely on what they report.

use std::collections::{BTreeMap, BTreeSet};

use rialto_consensus::{FrameLog as _, NodeId};
use rialto_protocol::types::{FrameHeader, FrameKind, Line, chain_hash};

use super::host::SimNode;
use super::machine::{order_number, records};

/// Maximum number of recorded violations.
const VIOLATIONS_MAX: usize = 16;

/// The observations so far.
#[derive(Debug, Default)]
pub(super) struct Checks {
    /// The leader of each term.
    leaders: BTreeMap<u64, NodeId>,
    /// Hashes of the committed frames, each over header and payload.
    committed: Vec<u64>,
    /// Hash of the event chain after each frame, from the first node that applied it.
    events: Vec<u64>,
    /// Hashes of the states in images, by the last frame in the image.
    states: BTreeMap<u64, u64>,
    /// How often each order is in the committed log.
    orders: BTreeMap<u64, u32>,
    /// The orders of each committed frame.
    numbers: Vec<Vec<u64>>,
    /// Orders that were lost when a quorum was given up.
    given_up: BTreeSet<u64>,
    /// Orders that were acknowledged to a client.
    acknowledged: BTreeSet<u64>,
    pub(super) violations: Vec<String>,
}

impl Checks {
    pub(super) fn violation(&mut self, what: String) {
        if self.violations.len() < VIOLATIONS_MAX {
            self.violations.push(what);
        }
    }

    /// Checks that each term has one leader.
    pub(super) fn leads(&mut self, term: u64, node: NodeId) {
        let first = *self.leaders.entry(term).or_insert(node);
        if first != node {
            self.violation(format!("term {term} has two leaders, {first} and {node}"));
        }
    }

    /// Checks that a candidate's members are at most one change behind its log. Otherwise its
    /// quorum need not share a voter with the cluster's.
    pub(super) fn campaigns(&mut self, node: &SimNode) {
        let unapplied = node.members_index().max(node.committed()) + 1..=node.log().chain().index;
        let headers = unapplied.filter_map(|index| node.log().header(index));
        if let count @ 2.. = headers.filter(|it| it.kind == FrameKind::ConfChange as u8).count() {
            self.violation(format!("node {} campaigns with {count} changes unapplied", node.id()));
        }
    }

    /// Checks that all nodes commit the same frames, byte for byte.
    pub(super) fn commits(&mut self, node: NodeId, header: &FrameHeader, payload: &[Line]) {
        let hash = chain_hash(header, payload);
        let at = usize::try_from(header.index - 1).expect("an index in memory");
        match self.committed.get(at) {
            Some(known) if *known != hash => {
                let index = header.index;
                self.violation(format!("node {node} committed another frame {index}"));
            }
            Some(_) => {}
            None => {
                assert_eq!(at, self.committed.len(), "frames are committed in order");
                self.committed.push(hash);
                let is_normal = header.kind == FrameKind::Normal as u8;
                let payload = if is_normal { payload } else { &[] };
                let numbers: Vec<_> = records(payload).filter_map(order_number).collect();
                for number in &numbers {
                    *self.orders.entry(*number).or_default() += 1;
                }
                self.numbers.push(numbers);
            }
        }
    }

    /// Checks that all nodes derive the same events from the same commands.
    pub(super) fn derives(&mut self, node: NodeId, index: u64, events: u64) {
        let at = usize::try_from(index - 1).expect("an index in memory");
        match self.events.get(at) {
            Some(known) if *known != events => {
                self.violation(format!("node {node} derived other events from frame {index}"));
            }
            Some(_) => {}
            None => self.events.push(events),
        }
    }

    /// Checks that all images up to one frame have the same state, and that it is the state after
    /// that frame.
    pub(super) fn images(&mut self, node: NodeId, index: u64, events: u64, state: u64) {
        let at = usize::try_from(index - 1).expect("an index in memory");
        let first = *self.states.entry(index).or_insert(state);
        if self.events.get(at) != Some(&events) || first != state {
            self.violation(format!("node {node} has an image of frame {index} with another state"));
        }
    }

    /// Removes the frames after `last`, which were lost when the quorum was given up.
    pub(super) fn give_up_behind(&mut self, last: u64) {
        let keep = usize::try_from(last).expect("an index in memory");
        self.committed.truncate(keep);
        self.events.truncate(keep);
        self.states.retain(|index, _| *index <= last);
        for number in self.numbers.drain(keep.min(self.numbers.len())..).flatten() {
            self.given_up.insert(number);
            self.orders.remove(&number);
        }
    }

    /// Number of acknowledged orders that were lost when a quorum was given up.
    pub(super) fn given_up(&self) -> u64 {
        self.given_up.intersection(&self.acknowledged).count() as u64
    }

    pub(super) fn acknowledge(&mut self, orders: impl Iterator<Item = u64>) {
        self.acknowledged.extend(orders);
    }

    /// Checks that every acknowledged order is in the log exactly once, and every other order at
    /// most once.
    pub(super) fn orders_are_in_the_log_once(&mut self) {
        let kept = self.acknowledged.difference(&self.given_up);
        let lost = kept.filter(|order| !self.orders.contains_key(order));
        let lost: Vec<_> = lost.take(3).copied().collect();
        if !lost.is_empty() {
            self.violation(format!("acknowledged orders are not in the log: {lost:?}, .."));
        }
        let doubled = self.orders.iter().filter(|(_, times)| **times > 1).map(|(order, _)| *order);
        let doubled: Vec<_> = doubled.take(3).collect();
        if !doubled.is_empty() {
            self.violation(format!("orders are in the log more than once: {doubled:?}, .."));
        }
    }

    pub(super) fn committed(&self) -> u64 {
        self.committed.len() as u64
    }

    pub(super) fn acknowledged(&self) -> u64 {
        self.acknowledged.len() as u64
    }

    pub(super) fn terms(&self) -> u64 {
        self.leaders.len() as u64
    }
}
