//! The leader manages the members. It admits nodes that ask to join, by a change that also removes
//! earlier incarnations of the host, and promotes learners that have caught up.

use std::collections::BTreeMap;
use std::net::SocketAddrV4;

use rialto_protocol::types::Line;

use crate::codec::Body;
use crate::node::raft_ext::RaftExt as _;
use crate::{Change, Control, FrameLog, Node, NodeId, Place, Settings, Transport};

/// The hosts that are joining or have left. All maps have the host's number as their key.
#[derive(Debug, Default)]
pub(crate) struct Admissions {
    /// Nodes that asked to join, and whose history is not known yet.
    pub(super) examined: BTreeMap<u32, NodeId>,
    /// Nodes that asked to join, and may be admitted.
    pub(super) joining: BTreeMap<u32, NodeId>,
    /// Hosts that an operator wants to admit.
    pub(super) expected: BTreeMap<u32, Place>,
    /// Removed hosts that were listed, and whether as voters. The log may admit them again.
    pub(super) dismissed: BTreeMap<u32, bool>,
    /// Hosts that were admitted since the last call of [`Node::newcomers`], with their addresses.
    pub(super) newcomers: Vec<(u32, SocketAddrV4)>,
    /// Whether no learner may become the second voter yet.
    holds_promotions: bool,
}

impl<L: FrameLog, C: Control> Node<L, C> {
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

    /// Makes one change of the membership at a time, each after the previous one has been applied.
    pub(crate) fn manage_members(&mut self, transport: &mut impl Transport) {
        if !self.is_leader() {
            self.admissions.joining.clear();
            self.admissions.examined.clear();
            self.admissions.expected.clear();
            self.ask_to_join(transport);
        } else if self.saved.members.is_joint() {
            self.propose_changes(&[]);
        } else if self.saved.members_index == 0 && self.saved.members.voters == [self.settings.id] {
            // The founder made itself the only member without a frame. Write this change into the
            // log, so that nodes that join find it there.
            self.propose_changes(&[Change::Voter(self.settings.id)]);
        } else if let Some(changes) = self.next_admission() {
            self.propose_changes(&changes);
        } else if let Some(learner) = self.next_promotion() {
            self.propose_changes(&[Change::Voter(learner)]);
        } else if let Some(voter) = self.next_demotion() {
            if voter == self.settings.id {
                self.hand_over();
            } else {
                self.propose_changes(&[Change::Learner(voter)]);
            }
        }
    }

    /// Regularly asks the other hosts, in whatever incarnation, to let this node join, if it hears
    /// no leader. It may be a new incarnation, or have been removed: a removed node does not learn
    /// of its removal, and still believes to be a member.
    fn ask_to_join(&mut self, transport: &mut impl Transport) {
        let timing = &self.settings.timing;
        let silent_ticks = self.next_tick.since(self.leader_heard_at).0 / timing.tick.0;
        if silent_ticks < 2 * timing.election_ticks as u64 || !self.is_periodic_message_due() {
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

    /// The change that admits the next node that asked to join, and removes earlier incarnations of
    /// its host.
    fn next_admission(&mut self) -> Option<Vec<Change>> {
        let Settings { voters, learners, .. } = &self.settings;
        let Admissions { joining, expected, .. } = &mut self.admissions;
        let members = &self.saved.members;
        let members_on = |host: u32| members.all().filter(move |member| member.host == host);
        joining.retain(|host, node| {
            let is_known =
                voters.contains(host) || learners.contains(host) || expected.contains_key(host);
            is_known && members_on(*host).all(|member| member.incarnation < node.incarnation)
        });

        let (host, node) = joining.first_key_value()?;
        let mut changes: Vec<_> = members_on(*host).map(Change::Remove).collect();
        changes.push(match expected.get(host) {
            Some(place) => Change::Newcomer(*node, *place),
            None => Change::Learner(*node),
        });
        Some(changes)
    }

    /// While this is set, an only voter stays the only one, and no other node can take the lead.
    pub fn hold_promotions(&mut self, holds: bool) {
        sabotage!(PromoteBeforeMarket);
        self.admissions.holds_promotions = holds && self.saved.members.voters == [self.settings.id];
    }

    /// The number of learners that would vote by now, if promotions were not held.
    #[must_use]
    pub fn held_promotions(&self) -> usize {
        if self.admissions.holds_promotions { self.ready_to_vote().count() } else { 0 }
    }

    /// The next learner that is to become a voter.
    fn next_promotion(&self) -> Option<NodeId> {
        if self.admissions.holds_promotions { None } else { self.ready_to_vote().next() }
    }

    /// The learners on voting hosts that have caught up, and reported that they are no observers.
    fn ready_to_vote(&self) -> impl Iterator<Item = NodeId> {
        self.saved.members.learners.iter().copied().filter(|learner| {
            let status = self.statuses.get(&learner.host);
            self.settings.voters.contains(&learner.host)
                && status.is_some_and(|(sender, status)| sender == learner && !status.observes)
                && self.has_caught_up(*learner)
        })
    }

    /// A voter that is configured as a learner: it voted only because it had the longest log when
    /// the quorum was lost. It becomes a learner again once all configured voters vote.
    fn next_demotion(&self) -> Option<NodeId> {
        let Settings { voters, learners, .. } = &self.settings;
        let votes = |host: &u32| self.saved.members.voters.iter().any(|voter| voter.host == *host);
        let only_learns =
            |voter: &&NodeId| learners.contains(&voter.host) && !voters.contains(&voter.host);
        let candidate = self.saved.members.voters.iter().find(only_learns)?;
        voters.iter().all(votes).then_some(*candidate)
    }
}
