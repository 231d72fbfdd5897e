//! All that we need of raft-rs beyond the methods of `RawNode`, each with its reason. Check
//! these before another version of the library is used.

use raft::{INVALID_ID, RawNode, Storage};

pub(crate) trait RaftExt<T> {
    /// The target of a leadership transfer. Raft drops proposals meanwhile, which the caller must
    /// know before it takes commands from its rings. `Status` does not tell.
    fn transferee(&self) -> Option<u64>;

    /// Whether a change of the membership may be unapplied. Raft would replace a further one by an
    /// empty entry, and report success.
    fn has_pending_change(&self) -> bool;

    /// Ticks without a leader. Raft has no voter that never campaigns, so such a node withholds its
    /// ticks; but only once the leader's lease is over, or it would never vote.
    fn silent_ticks(&self) -> usize;

    /// The last entry that Raft counts as persisted. It panics if a later one is reported as
    /// applied, and `Status` does not tell.
    fn persisted_index(&self) -> u64;

    /// Raft draws the timeout from the thread's random numbers, which a simulation cannot repeat.
    fn set_election_timeout(&mut self, ticks: usize);

    /// Whether Raft builds appends for a follower whose log it has matched. It has no setting for a
    /// caller that makes those itself, but builds none while their limit is zero.
    fn set_builds_appends(&mut self, follower: u64, builds: bool);

    /// The commit index, without the cost of a whole status.
    fn commit_index(&self) -> u64;

    /// Raft steps down only without a quorum, not after a stall or the leader's own removal.
    fn step_down(&mut self);

    /// `RawNode` only lends its storage, and a simulated restart needs it back.
    fn into_store(self) -> T;

    /// Breaks Raft, for a test of the simulator.
    #[cfg(feature = "sabotage")]
    fn forget_vote(&mut self);

    /// Breaks Raft too: commits the entries that a quorum has, whatever their term.
    #[cfg(feature = "sabotage")]
    fn commit_by_count(&mut self);
}

impl<T: Storage> RaftExt<T> for RawNode<T> {
    fn transferee(&self) -> Option<u64> {
        self.raft.lead_transferee
    }

    fn has_pending_change(&self) -> bool {
        self.raft.has_pending_conf()
    }

    fn silent_ticks(&self) -> usize {
        self.raft.election_elapsed
    }

    fn persisted_index(&self) -> u64 {
        self.raft.raft_log.persisted
    }

    fn set_election_timeout(&mut self, ticks: usize) {
        self.raft.set_randomized_election_timeout(ticks);
    }

    fn set_builds_appends(&mut self, follower: u64, builds: bool) {
        self.raft.adjust_max_inflight_msgs(follower, builds.into());
    }

    fn commit_index(&self) -> u64 {
        self.raft.raft_log.committed
    }

    fn step_down(&mut self) {
        self.raft.become_follower(self.raft.term, INVALID_ID);
    }

    fn into_store(self) -> T {
        self.raft.r.raft_log.store
    }

    #[cfg(feature = "sabotage")]
    fn forget_vote(&mut self) {
        self.raft.vote = INVALID_ID;
    }

    #[cfg(feature = "sabotage")]
    fn commit_by_count(&mut self) {
        if self.raft.state == raft::StateRole::Leader {
            let (index, _) = self.raft.mut_prs().maximal_committed_index();
            self.raft.r.raft_log.commit_to(index);
        }
    }
}
