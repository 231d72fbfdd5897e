//! When a node may campaign, hands over or steps down: the conditions that Raft leaves to its
//! caller.

use raft::StateRole;
use twox_hash::XxHash3_64;
use zerocopy::IntoBytes as _;

use crate::node::Node;
use crate::node::raft_ext::RaftExt as _;
use crate::storage::{Control, FrameLog};
use crate::{Moment, NodeFailure, NodeId, Refused, Transport};

impl<L: FrameLog, C: Control> Node<L, C> {
    /// Starts an election, even if a leader is known. The other nodes refuse their votes while they
    /// hear a leader. A node that is the only voter starts its election by itself, once its log is
    /// durable. A node without a vote starts none.
    ///
    /// # Errors
    /// [`Refused`] for an observer, or the failure after which the node must stop.
    pub fn campaign(
        &mut self,
        now: Moment,
        transport: &mut impl Transport,
    ) -> Result<Result<(), Refused>, NodeFailure> {
        if self.settings.observes {
            return Ok(Err(Refused::Observes));
        }
        self.drive_raft(now, transport)?;
        if self.may_campaign(now) {
            drop(self.raft.campaign());
        }
        self.drive_raft(now, transport)?;
        Ok(Ok(()))
    }

    /// Stops leading without a successor, because messages to participants have waited too long. An
    /// election finds the next leader, which can be this node.
    ///
    /// # Errors
    /// [`NodeFailure`]: the node must stop.
    pub fn resign(
        &mut self,
        now: Moment,
        transport: &mut impl Transport,
    ) -> Result<(), NodeFailure> {
        self.drive_raft(now, transport)?;
        if self.is_leader() {
            self.raft.step_down();
        }
        self.drive_raft(now, transport)
    }

    /// Begins to hand leadership to `to`. The attempt is abandoned if it takes longer than an
    /// election.
    pub fn transfer(&mut self, to: NodeId) {
        let may_hand_over = self.is_serving() || self.state_check.has_diverged();
        if may_hand_over && self.saved.members.voters.contains(&to) {
            self.raft.transfer_leader(to.raft());
        }
    }

    /// Begins to hand leadership to the fittest voter with the longest log, and returns that voter.
    pub fn hand_over(&mut self) -> Option<NodeId> {
        let to = self.successor(self.next_tick)?;
        self.transfer(to);
        self.raft.transferee().map(NodeId::from_raft)
    }

    /// Raft lets a leader without a vote lead on, and panics at its next commit.
    pub(crate) fn step_down_if_removed(&mut self) {
        sabotage!(LeadAfterRemoval);
        if !self.has_vote() && !self.is_follower() {
            self.raft.step_down();
        }
    }

    /// Whether this node votes, as far as it knows.
    #[must_use]
    pub fn has_vote(&self) -> bool {
        self.electorate().any(|voter| *voter == self.settings.id)
    }

    /// Checks that an observer is not a voter, because no vote must depend on it.
    pub(crate) fn check_observer_has_no_vote(&self) -> Result<(), NodeFailure> {
        if self.settings.observes && self.has_vote() {
            return Err(NodeFailure::HasVote { host: self.settings.id.host });
        }
        Ok(())
    }

    /// The voters, also the outgoing ones of a joint membership.
    fn electorate(&self) -> impl Iterator<Item = &NodeId> {
        self.saved.members.voters.iter().chain(&self.saved.members.outgoing)
    }

    fn is_follower(&self) -> bool {
        self.raft.status().ss.raft_state == StateRole::Follower
    }

    /// A leader must begin with a durable log. Requests for votes wait for the disk, but the only
    /// voter sends none.
    pub(crate) fn may_campaign(&self, now: Moment) -> bool {
        let is_alone = self.electorate().all(|voter| *voter == self.settings.id);
        self.has_vote()
            && (self.unpersisted.is_empty() || !is_alone)
            && !self.refuses_jump(now)
            && !self.has_unapplied_retired_entries()
    }

    /// Whether the log has retired frames that Raft has not applied. That happens after a leader
    /// has committed ahead of its disk. Raft reads all unapplied entries when it campaigns, and
    /// would panic.
    fn has_unapplied_retired_entries(&self) -> bool {
        let (base, _) = self.log().base();
        self.raft.status().applied < base
    }

    /// Marks retired entries as applied. Raft would pass them only with a later commit, which may
    /// need this node as the leader.
    fn skip_retired_entries(&mut self) {
        let (base, _) = self.log().base();
        let is_applicable = base <= self.committed.min(self.raft.persisted_index());
        if is_applicable && self.raft.status().applied < base {
            self.raft.advance_apply_to(base);
        }
    }

    /// Gives Raft a tick, unless that would start an election which must wait.
    pub(crate) fn tick(&mut self, now: Moment) {
        self.draw_election_timeout();
        if !self.is_leader() {
            self.skip_retired_entries();
            if self.must_delay_election(now) {
                // Raft gets the ticks that end the leader's lease, so that this node can vote, but
                // none that reaches the election timeout.
                let ticks = self.settings.timing.election_ticks;
                if self.raft.silent_ticks() >= ticks {
                    return;
                }
                self.raft.set_election_timeout(2 * ticks - 1);
            }
        }
        self.raft.tick();
    }

    /// Whether the election timeout of this follower or candidate must not start an election.
    fn must_delay_election(&self, now: Moment) -> bool {
        if !self.is_follower() {
            return self.has_unapplied_retired_entries();
        }
        // The only voter needs no operator, because it takes the lead from no other node.
        let is_only_voter = self.saved.members.voters == [self.settings.id];
        let needs_operator = !self.settings.campaigns && !is_only_voter;
        needs_operator || !self.may_campaign(now)
    }

    /// Replaces Raft's random election timeout, before it is used, by a function of the seed.
    fn draw_election_timeout(&mut self) {
        let ticks = self.settings.timing.election_ticks;
        let drawn = [self.settings.id.raft(), self.term(), self.vote_requests];
        let hash = XxHash3_64::oneshot_with_seed(self.settings.seed, drawn.as_bytes());
        let spread = usize::try_from(hash % ticks as u64).expect("less than a usize");
        self.raft.set_election_timeout(ticks + spread);
    }
}
