//! The tasks of a leader: it takes proposals, hands over, and manages the members. It admits nodes
//! that ask to join, by a change that also removes earlier incarnations of the host, and promotes
//! learners that have caught up.

use rialto_protocol::types::Line;

use crate::codec::Body;
use crate::failure::NodeFailure;
use crate::health::samples::Verdict;
use crate::node::Node;
use crate::node::raft_ext::RaftExt as _;
use crate::storage::{Control, FrameLog};
use crate::{Change, Moment, NodeId, Sample, Settings, Transport};

/// Maximum number of frames that the leader has proposed and not committed. At this limit clients
/// wait, so that the log of a leader without followers does not grow without end.
pub const UNCOMMITTED_FRAMES_MAX: u64 = 1024;

/// Why a proposal was refused. No part of it is in any log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotProposed {
    /// The node does not lead, is handing over, or has not yet committed all frames of earlier
    /// leaders.
    #[error("this node takes no commands: it does not lead, or is not ready yet")]
    NotServing,
    /// The maximum number of frames is already waiting for its commit.
    #[error("{UNCOMMITTED_FRAMES_MAX} frames are already waiting for their commit")]
    Full,
}

impl<L: FrameLog, C: Control> Node<L, C> {
    /// Proposes a frame of `count` commands. The frame is then in the log at the returned index and
    /// term. It is final only once that index is committed *in that term*.
    ///
    /// # Errors
    /// [`NotProposed`], or the failure after which the node must stop.
    ///
    /// # Panics
    /// If raft does not append the entry at the end of the log in the current term.
    pub fn propose(
        &mut self,
        now: Moment,
        count: u16,
        payload: Vec<Line>,
        transport: &mut impl Transport,
    ) -> Result<Result<(u64, u64), NotProposed>, NodeFailure> {
        // Messages that were taken may have ended the term, and what they caused is sent first.
        if self.release.is_some() || self.raft.has_ready() {
            self.drive_raft(now, transport)?;
        }
        if !self.is_serving() {
            return Ok(Err(NotProposed::NotServing));
        }
        if !self.may_propose() {
            return Ok(Err(NotProposed::Full));
        }
        let (term, index) = (self.term(), self.log().chain().index + 1);
        // The entry needs no data: its frame is built when Raft has it stored.
        if self.raft.propose(Vec::new(), Vec::new()).is_err() {
            return Ok(Err(NotProposed::NotServing));
        }
        self.proposed = Some((index, count, payload));
        self.drive_raft(now, transport)?;
        assert!(self.proposed.is_none(), "every proposed payload has its frame");
        Ok(Ok((index, term)))
    }

    /// As [`Node::propose`], with a copy of the payload in a buffer that is used again.
    ///
    /// # Errors
    /// [`NotProposed`], or the failure after which the node must stop.
    pub fn propose_lines(
        &mut self,
        now: Moment,
        count: u16,
        payload: &[Line],
        transport: &mut impl Transport,
    ) -> Result<Result<(u64, u64), NotProposed>, NodeFailure> {
        let mut buffer = self.staging.buffer();
        payload.clone_into(&mut buffer);
        self.propose(now, count, buffer, transport)
    }

    /// Begins to hand leadership to `to`. The attempt is abandoned if it takes longer than an
    /// election.
    pub fn transfer(&mut self, to: NodeId) {
        if (self.is_serving() || self.divergence.is_some())
            && self.saved.members.voters.contains(&to)
        {
            self.raft.transfer_leader(to.raft());
        }
    }

    /// Begins to hand leadership to the fittest voter with the longest log, and returns that voter.
    pub fn hand_over(&mut self) -> Option<NodeId> {
        let to = self.successor(self.next_tick)?;
        self.transfer(to);
        self.raft.transferee().map(NodeId::from_raft)
    }

    /// Frames of the log that the slowest voter has not acknowledged yet; 0 unless this node leads.
    #[must_use]
    pub fn slowest_behind(&self) -> u64 {
        if !self.is_leader() {
            return 0;
        }
        let has = |id: &NodeId| self.progress(*id).map_or(0, |other| other.matched);
        let slowest = self.saved.members.voters.iter().map(has).min();
        slowest.map_or(0, |index| self.log().chain().index.saturating_sub(index))
    }

    /// Proposes changes of the membership. Several changes go through a joint membership, and an
    /// empty list leaves it. Returns whether the proposal was accepted.
    pub fn propose_changes(&mut self, changes: &[Change]) -> bool {
        let is_next = changes.is_empty() == self.saved.members.is_joint();
        if !self.is_serving() || self.raft.has_pending_change() || !is_next {
            return false;
        }
        let context = Line::bytes(&Change::payload(changes)).to_vec();
        self.raft.propose_conf_change(context, Change::to_raft(changes)).is_ok()
    }

    /// Regularly asks the other hosts, in whatever incarnation, to let this node join, if it hears
    /// no leader. It may be a new incarnation, or have been removed: a removed node does not learn
    /// of its removal, and still believes to be a member.
    fn ask_to_join(&mut self, transport: &mut impl Transport) {
        let timing = &self.settings.timing;
        let silent = self.next_tick.since(self.heard).0 / timing.tick.0;
        if silent < 2 * timing.election_ticks as u64 || !self.is_periodic_message_due() {
            return;
        }
        // After a lost quorum was given up, a host that is configured as a learner may lead.
        let Settings { voters, learners, .. } = &self.settings;
        for host in [voters.as_slice(), learners].concat() {
            if host != self.settings.id.host {
                self.send_to_host(host, Body::Join, transport);
            }
        }
    }

    /// Records the hash of this node's state. It is sent to the leader repeatedly.
    pub fn has_come_to(&mut self, sample: Sample) {
        self.sampled = Some(sample);
        self.samples.note(self.settings.id, sample);
    }

    /// Returns a state hash on which most voters and this node agree, once for each sample, if this
    /// node leads. The leader may then write the hash into the log.
    pub fn agreed(&mut self) -> Option<Sample> {
        if !self.is_serving() {
            return None;
        }
        match self.samples.decide(self.settings.id, &self.saved.members.voters)? {
            Verdict::Agrees(sample) => Some(sample),
            Verdict::Differs { ours, theirs } => {
                self.divergence = Some((ours, theirs));
                None
            }
        }
    }

    pub(crate) fn send_state_hash(&mut self, transport: &mut impl Transport) {
        let (Some(sample), Some(leader)) = (self.sampled, self.leader()) else { return };
        if leader != self.settings.id && self.is_periodic_message_due() {
            self.send(leader, Body::Sample(sample), transport);
        }
    }

    /// A leader whose state differs from that of most nodes hands over. It stops once it no longer
    /// leads, or if nobody takes over.
    pub(crate) fn hand_over_if_diverged(&mut self) -> Result<(), NodeFailure> {
        let Some((Sample { at, hash: ours }, theirs)) = self.divergence else { return Ok(()) };
        let is_given_up = self.left_ticks > 4 * self.settings.timing.election_ticks;
        if !self.is_leader() || is_given_up {
            return Err(NodeFailure::Astray { at, ours, theirs });
        }
        if self.left_ticks.is_multiple_of(self.settings.timing.election_ticks) {
            self.hand_over();
        }
        self.left_ticks += 1;
        Ok(())
    }

    /// Makes one change of the membership at a time, each after the previous one has been applied.
    pub(crate) fn manage_members(&mut self, transport: &mut impl Transport) {
        if !self.is_leader() {
            self.joining.clear();
            self.examined.clear();
            self.expected.clear();
            self.ask_to_join(transport);
        } else if self.saved.members.is_joint() {
            self.propose_changes(&[]);
        } else if self.saved.members_index == 0 && self.saved.members.voters == [self.settings.id] {
            // The founder made itself the only member without a frame. Write this change into the
            // log, so that nodes that join find it there.
            self.propose_changes(&[Change::Voter(self.settings.id)]);
        } else if let Some(changes) = self.admission().or_else(|| self.promotion()) {
            self.propose_changes(&changes);
        } else if let Some(learner) = self.demotion() {
            if learner == self.settings.id {
                self.hand_over();
            } else {
                self.propose_changes(&[Change::Learner(learner)]);
            }
        }
    }

    /// The change that admits the next node that asked to join, and removes earlier incarnations of
    /// its host.
    fn admission(&mut self) -> Option<Vec<Change>> {
        let members = &self.saved.members;
        let known = |host: u32| {
            self.settings.voters.contains(&host)
                || self.settings.learners.contains(&host)
                || self.expected.contains_key(&host)
        };
        self.joining.retain(|host, id| {
            known(*host)
                && members.all().filter(|m| m.host == *host).all(|m| m.incarnation < id.incarnation)
        });
        let (host, id) = self.joining.first_key_value()?;
        let earlier = members.all().filter(|member| member.host == *host);
        let mut changes: Vec<_> = earlier.map(Change::Remove).collect();
        changes.push(match self.expected.get(host) {
            Some(place) => Change::Newcomer(*id, *place),
            None => Change::Learner(*id),
        });
        Some(changes)
    }

    /// While this is set, an only voter stays so, and no other node can take the lead from it.
    #[doc(hidden)]
    pub fn hold_promotions(&mut self, holds: bool) {
        sabotage!(PromoteBeforeMarket);
        self.holds_promotions = holds && self.saved.members.voters == [self.settings.id];
    }

    /// The learners that would vote by now, if promotions were not held.
    #[doc(hidden)]
    #[must_use]
    pub fn held_promotions(&self) -> usize {
        if self.holds_promotions { self.ready_to_vote().count() } else { 0 }
    }

    fn promotion(&self) -> Option<Vec<Change>> {
        let learner = self.ready_to_vote().next().filter(|_| !self.holds_promotions);
        learner.map(|learner| vec![Change::Voter(*learner)])
    }

    /// The learners on voting hosts that have caught up, and reported that they are no observers.
    fn ready_to_vote(&self) -> impl Iterator<Item = &NodeId> {
        self.saved.members.learners.iter().filter(|learner| {
            let reported =
                self.statuses.get(&learner.host).filter(|reported| reported.0 == **learner);
            self.settings.voters.contains(&learner.host)
                && reported.is_some_and(|reported| !reported.1.observes)
                && self.has_caught_up(**learner)
        })
    }

    /// A voter that is configured as a learner: it voted only because it had the longest log when
    /// the quorum was lost. It becomes a learner again once all configured voters vote.
    fn demotion(&self) -> Option<NodeId> {
        let Settings { voters, learners, .. } = &self.settings;
        let votes = |host: &u32| self.saved.members.voters.iter().any(|voter| voter.host == *host);
        let only_learns =
            |voter: &&NodeId| learners.contains(&voter.host) && !voters.contains(&voter.host);
        let learner = self.saved.members.voters.iter().find(only_learns)?;
        voters.iter().all(votes).then_some(*learner)
    }
}
