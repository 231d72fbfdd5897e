//! Applies committed changes of the membership, on every node.

use rialto_protocol::types::Nanos;

use crate::{
    Change, Control, FrameLog, Members, Node, NodeFailure, NodeId, Settings, StoreFailure,
};

impl<L: FrameLog, C: Control> Node<L, C> {
    /// Whether this node has started without members, and has yet to apply frames that its log
    /// knew to be committed. Until then its members may be out of date, and must not be stored or
    /// passed on: a start assumes that stored members include every such frame.
    pub(crate) fn is_reading_members(&self) -> bool {
        self.committed < self.log().committed()
    }

    /// Applies a change of the membership, and saves the result of a new one at once. Without that
    /// a restarted node could elect a leader with the former members.
    pub(crate) fn apply_change(&mut self, index: u64) -> Result<(), NodeFailure> {
        let damaged = || format!("frame {index}, which changes the membership, is damaged");
        let payload = self.log().payload(index).ok_or_else(|| StoreFailure::from(damaged()))?;
        let changes = Change::read(payload).ok_or(NodeFailure::UnknownChange { index })?;
        match changes[..] {
            [Change::Found(node)] => self.found(node)?,
            _ => self.replay(&changes)?,
        }
        self.saved.members_index = index;
        if index > self.log().committed() {
            self.control.save(&self.saved)?;
        }
        self.note_member_incarnations();
        self.check_observer_has_no_vote()?;
        self.step_down_if_removed();
        // A restore may have given the hosts' numbers to other machines.
        let time = self.log().header(index).map_or(Nanos::MAX, |header| header.time);
        if !self.histories.is_of_lost_history(time) {
            for change in &changes {
                self.note_host(change);
            }
        }
        Ok(())
    }

    /// Applies `changes`, after the end of a joint membership if there is one.
    fn reconfigure(&mut self, changes: &[Change]) -> Result<(), NodeFailure> {
        if self.saved.members.is_joint() {
            self.apply_to_raft(&[])?;
        }
        if !changes.is_empty() {
            self.apply_to_raft(changes)?;
        }
        Ok(())
    }

    fn apply_to_raft(&mut self, changes: &[Change]) -> Result<(), NodeFailure> {
        let state = self.raft.apply_conf_change(&Change::to_raft(changes))?;
        self.saved.members = Members::from_raft(&state);
        Ok(())
    }

    /// A new incarnation can know members of a later time than its log, and then applies the same
    /// changes again. The last change that names a node decides its role. In between no voter may
    /// be left, which Raft refuses, so an incarnation that never exists stands in.
    fn replay(&mut self, changes: &[Change]) -> Result<(), NodeFailure> {
        let stand_in = NodeId { incarnation: 0, ..self.settings.id };
        let adds_voter = changes.iter().any(|change| matches!(change, Change::Voter(_)));
        let is_named = |voter: &NodeId| changes.iter().any(|change| change.node() == *voter);
        if !adds_voter && self.saved.members.voters.iter().all(is_named) {
            self.reconfigure(&[Change::Voter(stand_in)])?;
        }
        self.reconfigure(changes)?;
        let members = &self.saved.members;
        if !members.is_joint() && members.voters.len() > 1 && members.voters.contains(&stand_in) {
            self.reconfigure(&[Change::Remove(stand_in)])?;
        }
        Ok(())
    }

    /// Makes `node` the only member.
    fn found(&mut self, node: NodeId) -> Result<(), NodeFailure> {
        let others = self.saved.members.all().filter(|member| *member != node);
        let changes: Vec<_> =
            [Change::Voter(node)].into_iter().chain(others.map(Change::Remove)).collect();
        self.reconfigure(&changes)?;
        self.reconfigure(&[])
    }

    /// Updates the known hosts after a host was admitted or removed for good.
    fn note_host(&mut self, change: &Change) {
        let Settings { voters, learners, id, .. } = &mut self.settings;
        match *change {
            Change::Learner(node) => {
                if let Some(votes) = self.admissions.dismissed.remove(&node.host) {
                    let hosts = if votes { voters } else { learners };
                    hosts.push(node.host);
                }
            }
            Change::Dismiss(node) => {
                if voters.contains(&node.host) || learners.contains(&node.host) {
                    self.admissions.dismissed.insert(node.host, voters.contains(&node.host));
                }
                // A new machine with this number may have an earlier clock.
                self.incarnations.remove(&node.host);
                self.last_heard.remove(&node);
                voters.retain(|host| *host != node.host);
                learners.retain(|host| *host != node.host);
            }
            Change::Newcomer(node, place) => {
                let hosts = if place.votes { voters } else { learners };
                if !hosts.contains(&node.host) {
                    hosts.push(node.host);
                }
                self.admissions.expected.remove(&node.host);
                self.admissions.dismissed.remove(&node.host);
                if node.host != id.host {
                    self.admissions.newcomers.push((node.host, place.address));
                }
            }
            Change::Voter(_) | Change::Remove(_) | Change::Found(_) => {}
        }
    }
}
