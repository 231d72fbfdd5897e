//! A node of a cluster: its command log is replicated, it follows the leader, and it serves
//! participants only while it leads. A node without a cluster runs none of this code on its order
//! path.
//!
//! `docs/operating/cluster.md` describes the operation.

mod address_check;
mod boot;
mod followers;
mod found_or_join;
mod heap;
mod identity;
mod images;
mod installing;
mod peers;
#[cfg(feature = "dpdk")]
mod port;
mod replica;
mod requests;
mod role;
mod settings;
mod transport;

pub use address_check::AddressCheck;
pub(super) use boot::StartingMember;
#[cfg(test)]
pub(super) use followers::FollowerCounters;
pub use found_or_join::{answering_host, forget_lone_founding, founds, has_unfinished_market};
pub use identity::{Evidence, Found, LogEnd, before_repair, start_up};
pub(crate) use identity::{incarnation_by_the_clock, renounced};
pub(crate) use installing::has_received_image;
#[cfg(test)]
pub(super) use peers::PeerCounters;
pub use peers::Peers;
pub(super) use replica::ReplicaCounters;
pub use replica::{ClusterMember, Replica, ReplicaParts};
use rialto_consensus as consensus;
use rialto_consensus::{CommandLog, ControlState, FrameLog, Members, NodeId, StoreFailure};
use rialto_event_store::{Control, Durability};
use rialto_protocol::types::FrameChain;
pub(super) use role::Led;
pub use role::Role;
pub use settings::setting_names;
pub(crate) use settings::{ACCESS_FILE_BIT, SharedSettings};
use tracing::warn;
pub(crate) use transport::open as open_transport;
pub use transport::{LinkCounters, PeerPath, PeerTransport};

use crate::storage::durable::SharedControl;

/// The consensus node over a real command log and control file.
pub(super) type ConsensusNode = consensus::Node<CommandLog, KeptControl>;

/// The log of a replica. A simulated log has neither segments nor other readers.
pub trait ReplicaLog: FrameLog {
    /// The chain after the frame with this index, if the log has it or begins right after it.
    fn chain_at(&self, index: u64) -> Option<FrameChain>;

    /// See [`CommandLog::set_durability`].
    fn set_durability(&mut self, _durability: Durability) {}

    /// Segments that were not prepared in time.
    fn segments_late(&self) -> u64 {
        0
    }
}

impl ReplicaLog for CommandLog {
    fn chain_at(&self, index: u64) -> Option<FrameChain> {
        Self::chain_at(self, index)
    }

    fn set_durability(&mut self, durability: Durability) {
        Self::set_durability(self, durability);
    }

    fn segments_late(&self) -> u64 {
        self.writer().segments_late()
    }
}

/// The persistent state of consensus, in the node's control file.
#[derive(Debug)]
pub struct KeptControl {
    file: SharedControl,
    state: ControlState,
    role: Role,
}

impl KeptControl {
    /// Reads the state from `file`.
    pub(super) fn new(file: SharedControl, role: Role) -> Self {
        let Control { term, vote, members, members_index, .. } = file.state();
        let members = Members::from_records(&members);
        let state = ControlState { term: term.into(), vote, members, members_index };
        Self { file, state, role }
    }
}

impl consensus::Control for KeptControl {
    fn state(&self) -> &ControlState {
        &self.state
    }

    fn save(&mut self, state: &ControlState) -> Result<(), StoreFailure> {
        let &ControlState { term, vote, ref members, members_index } = state;
        let term = u32::try_from(term).expect("terms count elections");
        // Before the disk, which may hang: a later term ends the lead at once.
        self.role.give_up(term.saturating_sub(1));
        let members = members.to_records();
        self.file.update(|was| Control { term, vote, members, members_index, ..was })?;
        self.state = state.clone();
        Ok(())
    }

    fn supersede(&mut self, known: NodeId) -> Result<bool, StoreFailure> {
        warn!(%known, "this host lacks what it has acknowledged, as after a restored disk \
                      image, or another machine runs with its host number: starting again above \
                      that incarnation. If this repeats, stop one of the two machines");
        self.file.update(|was| Control { incarnation: known.incarnation, ..renounced(&was) })?;
        Ok(true)
    }

    fn refound(&mut self, state: &ControlState, next: NodeId) -> Result<(), StoreFailure> {
        // Written in one step: after a crash in between, the old incarnation would not be among its
        // own members.
        let members = state.members.to_records();
        let term = u32::try_from(state.term).expect("terms count elections");
        self.file.update(|was| Control {
            term,
            vote: state.vote,
            members,
            members_index: state.members_index,
            incarnation: next.incarnation,
            cut: true,
            ..was
        })?;
        self.state = state.clone();
        Ok(())
    }
}
