//! Keeps nodes with another history out of the cluster.
//!
//! Raft takes two frames with the same index and term to be equal, which holds only within one
//! history. Nodes of another exchange with the same key, and nodes that survived a restore, are
//! never members in their incarnation, so they can only come in by asking to join. The leader
//! compares their last committed frame with its own before it admits them. A follower also checks
//! that appended frames continue its log.

use std::collections::BTreeMap;

use raft::eraftpb::Message;
use rialto_event_store::Identity;
use rialto_protocol::types::{FrameHeader, Nanos};
use serde::{Deserialize, Serialize};
use twox_hash::XxHash3_64;
use zerocopy::IntoBytes as _;

use crate::codec::Body;
use crate::node::{Node, has_entry};
use crate::storage::{Control, FrameLog};
use crate::{NodeId, Transport};

/// Why two nodes cannot be in one cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Mismatch {
    /// Their exchange ids differ.
    #[error("belongs to another exchange")]
    OtherExchange = 1,
    /// Their committed frames differ, or cannot be compared across a loss of history.
    #[error("has another history: one of the two logs was restored or begun anew")]
    OtherHistory = 2,
    /// The other node runs a release that is too old to share a cluster with this one.
    #[error("runs a release before 0.2.0")]
    EarlierRelease = 3,
}

/// The part of a node's report that tells which history it has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct History {
    pub(crate) identity: Option<Identity>,
    /// Index of its last committed frame.
    pub(crate) committed: u64,
    /// Hash of that frame's header, which has the chain hash; 0 if the frame was retired.
    pub(crate) mark: u64,
    /// Why the sender does not admit the receiver.
    pub(crate) refusal: Option<Mismatch>,
}

/// This node's identity, and the nodes that do not share it.
#[derive(Debug, Default)]
pub(crate) struct Histories {
    /// Whether histories are compared: once the node was told what is known of its identity.
    are_checked: bool,
    identity: Option<Identity>,
    /// The last finding about each host.
    found: BTreeMap<u32, (NodeId, Mismatch)>,
    /// Nodes whose Raft messages are dropped. A refusal alone is no proof, because a leader that
    /// was deposed a moment ago also lacks committed frames.
    proven: BTreeMap<u32, NodeId>,
    /// Findings that [`Node::take_mismatches`] has not returned yet.
    unreported: Vec<(u32, Mismatch)>,
}

impl Histories {
    /// Whether `node` is proven to have another history.
    pub(crate) fn is_foreign(&self, node: NodeId) -> bool {
        self.proven.get(&node.host) == Some(&node)
    }

    pub(crate) fn finding(&self, node: NodeId) -> Option<Mismatch> {
        self.found.get(&node.host).filter(|found| found.0 == node).map(|found| found.1)
    }

    /// Why this node is of no use to `node`. Once it has refused a leader, that holds for all hosts
    /// until it follows another.
    pub(crate) fn refusal(&self, node: NodeId, leader: Option<NodeId>) -> Option<Mismatch> {
        let has_none = leader.is_none_or(|leader| self.is_foreign(leader));
        let refused = self.proven.values().filter(|it| **it == node || has_none);
        refused.filter_map(|it| self.finding(*it)).find(|why| *why == Mismatch::OtherHistory)
    }

    /// Whether a frame of this time was written before the current generation began.
    pub(crate) fn is_of_lost_history(&self, time: Nanos) -> bool {
        self.identity.is_some_and(|identity| time.second() < identity.generation)
    }

    /// Records that `host` is refused because of its release.
    pub(crate) fn note_earlier_release(&mut self, host: u32) {
        self.unreported.push((host, Mismatch::EarlierRelease));
    }

    fn record_mismatch(&mut self, node: NodeId, why: Mismatch) {
        if self.found.insert(node.host, (node, why)) != Some((node, why)) {
            self.unreported.push((node.host, why));
        }
    }
}

impl<L: FrameLog, C: Control> Node<L, C> {
    /// Sets this node's identity, as far as it is known. From then on it refuses other histories.
    pub fn set_identity(&mut self, identity: Option<Identity>) {
        self.histories.are_checked = true;
        self.histories.identity = identity;
    }

    /// Returns the hosts that were found to be incompatible since the last call, with the reasons.
    pub fn take_mismatches(&mut self) -> Vec<(u32, Mismatch)> {
        std::mem::take(&mut self.histories.unreported)
    }

    /// The highest version of the rules that this node and all hosts that have answered support.
    #[must_use]
    pub fn version_of_all(&self) -> u32 {
        let others = self.statuses.values().filter(|reported| self.may_be_member(reported.0));
        others.map(|reported| reported.1.supports).fold(self.settings.supports, u32::min)
    }

    fn may_be_member(&self, node: NodeId) -> bool {
        self.histories.finding(node).is_none() && self.others().contains(&node.host)
    }

    pub(crate) fn history(&self) -> History {
        let identity = self.histories.identity;
        let committed = self.committed;
        History { identity, committed, mark: self.mark(committed), refusal: None }
    }

    fn mark(&self, index: u64) -> u64 {
        self.log().header(index).map_or(0, |header| XxHash3_64::oneshot(header.as_bytes()) | 1)
    }

    /// Handles a request to join. The leader asks for the node's history first.
    pub(crate) fn note_join(&mut self, from: NodeId, transport: &mut impl Transport) {
        if !self.histories.are_checked {
            self.admissions.joining.insert(from.host, from);
        } else if self.is_serving() {
            self.admissions.examined.insert(from.host, from);
            self.send(from, Body::Survey, transport);
        }
    }

    /// Handles the history in a report. Returns a refusal that the sender must be told.
    pub(crate) fn note_history(&mut self, from: NodeId, theirs: &History) -> Option<Mismatch> {
        let both = self.histories.identity.zip(theirs.identity);
        let is_foreign = both.is_some_and(|(ours, theirs)| ours.exchange != theirs.exchange);
        if is_foreign {
            self.histories.proven.insert(from.host, from);
            self.histories.record_mismatch(from, Mismatch::OtherExchange);
        } else if let Some(why) = theirs.refusal {
            self.histories.record_mismatch(from, why);
        } else if self.saved.members.all().any(|member| member == from)
            && !self.histories.is_foreign(from)
        {
            self.histories.found.remove(&from.host);
        }
        // A node repeats its request to join.
        if theirs.refusal.is_some()
            || !self.take_examined(from)
            || !self.log().prefetch(theirs.committed..=theirs.committed)
        {
            return None;
        }
        let refusal = if is_foreign {
            Some(Mismatch::OtherExchange)
        } else {
            (!self.continues(theirs)).then_some(Mismatch::OtherHistory)
        };
        self.decide(from, refusal);
        refusal
    }

    fn take_examined(&mut self, node: NodeId) -> bool {
        self.admissions.examined.get(&node.host) == Some(&node)
            && self.admissions.examined.remove(&node.host).is_some()
    }

    fn decide(&mut self, node: NodeId, refusal: Option<Mismatch>) {
        if let Some(why) = refusal {
            self.histories.record_mismatch(node, why);
        } else {
            self.histories.found.remove(&node.host);
            self.admissions.joining.insert(node.host, node);
        }
    }

    /// Whether this node's log continues the committed frames of another node.
    fn continues(&self, theirs: &History) -> bool {
        if theirs.committed > self.log().chain().index {
            return false;
        }
        match (self.mark(theirs.committed), theirs.mark) {
            _ if theirs.committed == 0 => true,
            // An image would replace its log, which may be the only one of a lost history.
            (0, _) | (_, 0) => theirs.identity == self.histories.identity,
            (ours, theirs) => ours == theirs,
        }
    }

    /// Checks that an append of the current leader, with these entries, fits this node's log. If it
    /// does not, the sender has another history.
    pub(crate) fn is_of_own_history(&mut self, append: &Message, entries: &[FrameHeader]) -> bool {
        if !self.histories.are_checked {
            return true;
        }
        let log = self.log();
        let is_damaged =
            |index| index <= self.committed && log.header(index).is_none() && index > log.base().0;
        let follows = if is_damaged(append.index) || is_damaged(append.index + 1) {
            true
        } else if has_entry(log, append.index, append.log_term) {
            let next = log.header(append.index + 1);
            let hash = next.map_or(log.chain().hash, |next| next.previous_hash);
            entries.first().is_none_or(|first| first.previous_hash == hash)
        } else {
            append.index > self.committed || append.index < log.base().0
        };
        let mut committed = entries.iter().take_while(|entry| entry.index <= self.committed);
        let fits =
            follows && committed.all(|entry| log.header(entry.index).is_none_or(|h| h == *entry));
        if !fits {
            let from = NodeId::from_raft(append.from);
            self.histories.proven.insert(from.host, from);
            self.histories.record_mismatch(from, Mismatch::OtherHistory);
        }
        fits
    }
}
