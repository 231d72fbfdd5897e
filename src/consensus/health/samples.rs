//! Compares the state hashes of all voters. The leader does this before it writes its own hash into
//! the log: if the leader's state were the wrong one, all other nodes would otherwise stop.
//!
//! A node whose state differs from that of most voters stops: a follower when it applies the
//! leader's hash, the leader when it receives the hashes of the others. This module does not
//! compute the hashes.

use std::collections::BTreeMap;

use crate::codec::Body;
use crate::{Control, FrameLog, Node, NodeFailure, NodeId, Transport};

/// Maximum number of samples that are compared at the same time.
const SAMPLES_MAX: usize = 16;

/// The hash of a node's state at one place in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sample {
    /// The place, as the sequence number of a command.
    pub at: u64,
    /// Hash of the state.
    pub hash: u64,
}

/// The state of most voters compared with the state of this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verdict {
    /// The states are equal.
    Agrees(Sample),
    /// The states differ. `theirs` is the hash of most voters.
    Differs { ours: Sample, theirs: u64 },
}

/// State hashes reported by the nodes, by place.
#[derive(Debug, Default)]
struct Samples {
    reported: BTreeMap<u64, BTreeMap<NodeId, u64>>,
    /// Place of the last comparison that has a result.
    decided: u64,
}

/// This node's state hashes, and the result of their comparison.
#[derive(Debug, Default)]
pub(crate) struct StateCheck {
    samples: Samples,
    /// The last hash of this node's state.
    own: Option<Sample>,
    /// The hash of this leader's state and the different hash of most voters, if they differ.
    divergence: Option<(Sample, u64)>,
    /// Ticks since this difference was found.
    diverged_ticks: usize,
}

impl StateCheck {
    /// Whether this leader's state differs from that of most voters, so that it must hand over.
    pub(crate) const fn has_diverged(&self) -> bool {
        self.divergence.is_some()
    }

    /// Records the state hash that another node has sent.
    pub(crate) fn record_hash(&mut self, node: NodeId, sample: Sample) {
        self.samples.record_hash(node, sample);
    }
}

impl<L: FrameLog, C: Control> Node<L, C> {
    /// Records the hash of this node's state. It is sent to the leader repeatedly.
    pub fn set_state_hash(&mut self, sample: Sample) {
        self.state_check.own = Some(sample);
        self.state_check.record_hash(self.settings.id, sample);
    }

    /// Returns a state hash on which most voters and this node agree, once for each sample, if this
    /// node leads. The leader may then write the hash into the log.
    pub fn agreed(&mut self) -> Option<Sample> {
        if !self.is_serving() {
            return None;
        }
        match self.state_check.samples.decide(self.settings.id, &self.saved.members.voters)? {
            Verdict::Agrees(sample) => Some(sample),
            Verdict::Differs { ours, theirs } => {
                self.state_check.divergence = Some((ours, theirs));
                None
            }
        }
    }

    /// Regularly sends the last hash of this node's state to the leader.
    pub(crate) fn send_state_hash(&mut self, transport: &mut impl Transport) {
        if let Some(sample) = self.state_check.own
            && let Some(leader) = self.leader()
            && leader != self.settings.id
            && self.is_periodic_message_due()
        {
            self.send(leader, Body::Sample(sample), transport);
        }
    }

    /// A leader whose state differs from that of most nodes hands over. It stops once it no longer
    /// leads, or if no other node takes over.
    pub(crate) fn hand_over_if_diverged(&mut self) -> Result<(), NodeFailure> {
        let Some((ours, theirs)) = self.state_check.divergence else { return Ok(()) };
        let ticks = self.state_check.diverged_ticks;
        let election_ticks = self.settings.timing.election_ticks;
        if !self.is_leader() || ticks > 4 * election_ticks {
            return Err(NodeFailure::Astray { at: ours.at, ours: ours.hash, theirs });
        }
        if ticks.is_multiple_of(election_ticks) {
            self.hand_over();
        }
        self.state_check.diverged_ticks += 1;
        Ok(())
    }
}

impl Samples {
    /// Records the state hash of a node. The first report for a place counts.
    fn record_hash(&mut self, node: NodeId, sample: Sample) {
        if sample.at <= self.decided {
            return;
        }
        self.reported.entry(sample.at).or_default().entry(node).or_insert(sample.hash);
        if self.reported.len() > SAMPLES_MAX {
            self.reported.pop_first();
        }
    }

    /// Returns the result at the first place where most of `voters` agree and this node has a hash.
    /// Each place gives at most one result.
    fn decide(&mut self, own: NodeId, voters: &[NodeId]) -> Option<Verdict> {
        let most = voters.len() / 2 + 1;
        let decided = self.reported.iter().find_map(|(&at, reported)| {
            let ours = Sample { at, hash: *reported.get(&own)? };
            let theirs =
                voters.iter().filter_map(|voter| reported.get(voter)).copied().find(|hash| {
                    let same = voters.iter().filter(|voter| reported.get(voter) == Some(hash));
                    same.count() >= most
                })?;
            let agrees = theirs == ours.hash;
            Some(if agrees { Verdict::Agrees(ours) } else { Verdict::Differs { ours, theirs } })
        })?;
        let (Verdict::Agrees(ours) | Verdict::Differs { ours, .. }) = decided;
        self.decided = ours.at;
        self.reported = self.reported.split_off(&(ours.at + 1));
        Some(decided)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const VOTERS: [NodeId; 3] = [NodeId::first(1), NodeId::first(2), NodeId::first(3)];

    fn reported(what: &[(u32, u64, u64)]) -> Samples {
        let mut samples = Samples::default();
        for &(host, at, hash) in what {
            samples.record_hash(NodeId::first(host), Sample { at, hash });
        }
        samples
    }

    fn decide(samples: &mut Samples) -> Option<Verdict> {
        samples.decide(VOTERS[0], &VOTERS)
    }

    #[test]
    fn a_sample_is_decided_once_and_needs_this_nodes_hash() {
        let mut samples = reported(&[(2, 10, 7), (3, 10, 7)]);
        assert_eq!(decide(&mut samples), None);
        let ours = Sample { at: 10, hash: 7 };
        samples.record_hash(VOTERS[0], ours);
        assert_eq!(decide(&mut samples), Some(Verdict::Agrees(ours)));
        assert_eq!(decide(&mut samples), None);
        samples.record_hash(VOTERS[1], ours);
        samples.record_hash(VOTERS[0], ours);
        assert_eq!(decide(&mut samples), None, "it is already decided");
    }

    #[test]
    fn agreement_needs_a_majority_of_voters() {
        assert_eq!(decide(&mut reported(&[(1, 10, 7)])), None);
        assert_eq!(decide(&mut reported(&[(1, 10, 7), (2, 10, 8)])), None);
        let ours = Sample { at: 10, hash: 7 };
        let agrees = Some(Verdict::Agrees(ours));
        assert_eq!(decide(&mut reported(&[(1, 10, 7), (2, 10, 8), (3, 10, 7)])), agrees);
        // Hashes of nodes that do not vote are ignored.
        assert_eq!(decide(&mut reported(&[(1, 10, 7), (4, 10, 7)])), None);
    }

    #[test]
    fn a_node_that_differs_from_the_majority_is_found() {
        let ours = Sample { at: 10, hash: 8 };
        let differs = Some(Verdict::Differs { ours, theirs: 7 });
        assert_eq!(decide(&mut reported(&[(1, 10, 8), (2, 10, 7), (3, 10, 7)])), differs);
    }

    #[test]
    fn the_first_report_counts_and_old_samples_are_dropped() {
        let mut samples = reported(&[(1, 10, 7), (2, 10, 8), (2, 10, 7)]);
        assert_eq!(decide(&mut samples), None);
        for at in 11..100 {
            samples.record_hash(VOTERS[0], Sample { at, hash: 1 });
        }
        assert_eq!(samples.reported.len(), SAMPLES_MAX);
    }
}
