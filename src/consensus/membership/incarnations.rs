//! Tracks the incarnations of the other hosts, and handles messages that name the wrong one. Such a
//! message can show that this node itself is outdated, or has founded a second cluster.

use raft::eraftpb::MessageType;

use crate::codec::{Body, Contents, Fetch, Incoming};
use crate::{Change, Control, FrameLog, Moment, Node, NodeFailure, NodeId, Transport};

impl<L: FrameLog, C: Control> Node<L, C> {
    /// Updates the known incarnations: those of members are the least possible ones.
    pub(crate) fn note_member_incarnations(&mut self) {
        for member in self.saved.members.all() {
            let highest = self.incarnations.entry(member.host).or_default();
            *highest = (*highest).max(member.incarnation);
        }
    }

    /// The highest incarnation of `host` that has been a member; 0 = none.
    pub(crate) fn highest_incarnation(&self, host: u32) -> u32 {
        self.incarnations.get(&host).copied().unwrap_or(0)
    }

    /// Handles a message from a replaced incarnation, or to another incarnation than this one.
    ///
    /// # Errors
    /// If the message shows that this node must stop.
    pub(crate) fn handle_stale_message(
        &mut self,
        now: Moment,
        incoming: &Incoming<'_>,
        transport: &mut impl Transport,
    ) -> Result<(), NodeFailure> {
        let Incoming { from, to, ref contents, .. } = *incoming;
        self.counters.stale_incarnation += 1;
        let highest = self.highest_incarnation(from.host);
        let asks_to_join = matches!(contents, Contents::Body(Body::Join));
        if asks_to_join && from.incarnation < highest && self.is_leader() {
            // This tells the sender which incarnation it must exceed.
            self.send(NodeId { incarnation: highest, ..from }, Body::Survey, transport);
        }
        self.check_founding(to, contents)?;
        self.check_incarnation(now, to, contents)
    }

    /// Records a sign of life. The incarnation that sent the last one stands for its host, because
    /// the member may have returned after a spare ran in its place.
    pub(crate) fn note_alive(&mut self, now: Moment, node: NodeId) {
        if self.last_heard.insert(node, now.monotonic).is_none() {
            self.last_heard.retain(|other, _| other.host != node.host || *other == node);
            self.admissions.joining.remove(&node.host);
            sabotage!(
                TrustAnyIncarnation,
                self.incarnations.extend([(node.host, node.incarnation)])
            );
        }
    }

    /// The cluster may know a higher incarnation of this host: a wiped one took its number from a
    /// wrong clock, or the disk was put back to an earlier image. The leader answers its Join with
    /// a survey `to` that one. A host with a log waits for a heartbeat, which only members get.
    fn check_incarnation(
        &mut self,
        now: Moment,
        to: Option<NodeId>,
        contents: &Contents<'_>,
    ) -> Result<(), NodeFailure> {
        let own = self.settings.id;
        let is_proof = match contents {
            Contents::Body(Body::Survey) => self.log().chain().index == 0,
            Contents::Body(Body::Raft(message)) => {
                message.get_msg_type() == MessageType::MsgHeartbeat
                    && message.term >= self.term()
                    && self.active_leader(now.monotonic).is_none()
            }
            _ => false,
        };
        match to {
            Some(known) if is_proof && known.host == own.host && known > own => {
                self.renounce(known)
            }
            _ => Ok(()),
        }
    }

    /// Gives up all incarnations up to `known` for good, and starts again as after an empty image.
    pub(crate) fn renounce(&mut self, known: NodeId) -> Result<(), NodeFailure> {
        if self.control.supersede(known)? { Err(NodeFailure::Moved { index: 0 }) } else { Ok(()) }
    }

    /// Detects a second founding of the cluster, by a message `to` another incarnation of this
    /// host. Two clusters with the same number and key would accept each other's entries. While a
    /// founder is alone, no member of its own cluster can know another incarnation of its host.
    fn check_founding(
        &self,
        to: Option<NodeId>,
        contents: &Contents<'_>,
    ) -> Result<(), NodeFailure> {
        // Before it started, this host surveyed the others in an earlier incarnation. A hello and
        // the status of an empty node may be late answers, and show no cluster.
        match contents {
            Contents::Body(Body::Fetch(Fetch { wanted: 0, .. })) => return Ok(()),
            Contents::Body(Body::Status(status)) if status.last.1 == 0 => return Ok(()),
            _ => {}
        }
        let own = self.settings.id;
        let Some(other) = to.filter(|to| to.host == own.host && *to != own) else { return Ok(()) };
        if !self.saved.members.all().eq([own]) {
            return Ok(());
        }
        let founded = self.log().payload(self.saved.members_index).and_then(Change::read);
        let is_first = self.saved.members_index == 0 || founded == Some(vec![Change::Voter(own)]);
        if is_first { Err(NodeFailure::Founded { host: own.host, life: other }) } else { Ok(()) }
    }
}
