//! Checks each promise of a node as it is made. Its consequences would show only if a crash
//! followed at the right moment.

use rialto_consensus::{FrameLog as _, NodeId};
use rialto_event_store::Durability;
use rialto_node::ReplicaLog as _;

use super::host::Loss;
use super::network::{answers_append, answers_vote};
use super::world::World;

/// Receiver, term and index of a response that rejects nothing: see `formats/consensus.md`.
fn granted(message: &[u8]) -> Option<[u64; 3]> {
    let word = |at: usize| Some(u64::from_le_bytes(*message.get(at..)?.first_chunk()?));
    (word(88)? & 1 == 0).then_some([word(24)?, word(32)?, word(48)?])
}

/// A vote that has reached a node's disk.
#[derive(Clone, Copy, Debug)]
pub(super) struct Vote {
    term: u64,
    candidate: u64,
}

impl Vote {
    /// Whether a vote for `candidate` in `term` would be the second one of that term.
    fn excludes(self, term: u64, candidate: u64) -> bool {
        self.term == term && self.candidate != candidate
    }
}

impl World {
    /// Compares the votes and acknowledgements that a host has `sent` with its disk. A vote is also
    /// compared with the previous one, because a second vote replaces the first on the disk.
    pub(super) fn check_promises(&mut self, host: u32, sent: &[(Option<u32>, Vec<u8>)]) {
        let Some(process) = &mut self.hosts[host as usize - 1].process else { return };
        let node = process.replica.node();
        let id = node.id();
        let log = node.log();
        let file = node.control();
        if process.last_change.0 != node.members_index() {
            process.last_change = (node.members_index(), log.chain().index);
        }
        for (_, message) in sent {
            let Some([to, term, index]) = granted(message) else { continue };
            let is_stored =
                file.state.term > term || (file.state.term, file.state.vote) == (term, to);
            let has_other_vote = process.vote.is_some_and(|it| it.excludes(term, to));
            if answers_vote(message) && !is_stored {
                self.checks.violation(format!("node {id} votes in term {term} before its disk"));
            } else if answers_vote(message) && has_other_vote {
                self.checks.violation(format!("node {id} votes in term {term} a second time"));
            } else if answers_append(message) && term == node.term() && index > node.committed() {
                process.acknowledged = log.header(index).map(|it| (index, it.term));
            }
        }
        // Zero means that the node has not voted in its current term.
        if file.state.vote != 0 {
            process.vote = Some(Vote { term: file.state.term, candidate: file.state.vote });
        }
        // The promise ends when a later leader cuts the frame, even if yet another sends it again.
        let is_in_log = |&(index, term): &_| log.header(index).is_some_and(|it| it.term == term);
        process.acknowledged = process.acknowledged.filter(is_in_log);
        if let Some((index, _)) = process.acknowledged
            && file.durability == Durability::Disk
            && index > log.synced()
        {
            self.checks.violation(format!("node {id} acknowledges frame {index} before its disk"));
        }
    }

    /// Checks that a quorum keeps the frames that `host` has just committed: each on its disk,
    /// if its control file promises that.
    pub(super) fn check_commit(&mut self, host: u32) {
        let Some(process) = &self.host(host).process else { return };
        let node = process.replica.node();
        // Until a leader applies a change, it counts the quorum of the earlier members.
        if !node.is_leader() || node.committed() <= process.last_change.1 || self.has_old_image {
            return;
        }
        let index = node.committed();
        let voters = &node.members().voters;
        let keeps = |voter: &&NodeId| {
            let host = self.host(voter.host);
            let (log, file) = host.files();
            let is_durable = file.durability == Durability::Disk;
            // It may have acknowledged the frame just before it ended.
            let has_ended = host.id != **voter
                || host.loss >= Loss::End
                || host.loss == Loss::Cache && !is_durable;
            let has_frame = log.chain_at(index) == node.log().chain_at(index);
            has_ended || has_frame && (!is_durable || index <= log.synced())
        };
        if voters.iter().filter(keeps).count() <= voters.len() / 2 {
            self.checks.violation(format!("frame {index} is committed before a quorum keeps it"));
        }
    }
}
