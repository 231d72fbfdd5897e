//! Reasons for which a node of a cluster must stop.

use crate::{NodeId, StoreFailure};

/// Why a node must stop.
#[derive(Debug, thiserror::Error)]
pub enum NodeFailure {
    /// The log or the control file failed.
    #[error("{0}: the node cannot persist its Raft state or log, and stops")]
    Store(#[from] StoreFailure),
    /// The leader knows that this node acknowledged a frame, but the frame is not in its log.
    #[error(
        "the cluster committed frame {commit}, which this node acknowledged, but its log ends at \
         frame {last}: the node lost data, and must be started as a new incarnation"
    )]
    LostTail {
        /// Index of a frame that was committed with this node's acknowledgement.
        commit: u64,
        /// Index of the last frame in its log.
        last: u64,
    },
    /// The node lacked frames that the other nodes no longer have, and has received an image
    /// instead.
    #[error("{}", match index {
        0 => "the node restarts under a new incarnation".to_owned(),
        _ => format!("received an image of another node up to frame {index}: the node restarts \
                      and continues from the image"),
    })]
    Moved {
        /// Index of the last frame in the image.
        index: u64,
    },
    /// The node has diverged: most nodes reached another state with the same commands.
    #[error(
        "at sequence {at} the state hash of most nodes is {theirs:016x}, but {ours:016x} on this \
         node: its files are kept, because its state has diverged; find the cause (program, memory \
         or disk) before you start it again as a new incarnation"
    )]
    Astray {
        /// Sequence number of the command at which the states were compared.
        at: u64,
        /// Hash of this node's state.
        ours: u64,
        /// Hash of the state of most nodes.
        theirs: u64,
    },
    /// The node only observes, but it is a voter.
    #[error(
        "this node only observes, but host {host} has a vote that the cluster needs: start it with \
         `rialto run`; or, once another host has replaced it, run `rialto cluster remove {host}` \
         and `rialto cluster add {host}@ADDRESS --learner` at the leader, and start it with an \
         empty directory"
    )]
    HasVote {
        /// Number of this host.
        host: u32,
    },
    /// The node has given up a lost quorum, as an operator asked.
    #[error(
        "from its next start on, this node is the only member of its cluster, with a log up to \
         frame {index}{}", match lost.as_slice() {
            [] => String::new(),
            _ => format!("; frames that only hosts {lost:?} had are lost"),
        }
    )]
    Refounded {
        /// Index of the last frame in its log.
        index: u64,
        /// Hosts that the operator named as lost.
        lost: Vec<u32>,
    },
    /// The node was started to found a cluster that already exists.
    #[error(
        "this node founded a new cluster, but another node knows host {host} in incarnation \
         {life}: start this node with an empty directory and without --market, so that it joins \
         the others; or, to begin a new cluster, empty the directories of all nodes"
    )]
    Founded {
        /// Number of this host.
        host: u32,
        /// The incarnation that other nodes know.
        life: NodeId,
    },
    /// A frame changes the membership in a way that this version does not know.
    #[error(
        "frame {index} changes the membership in a way that this version does not know: upgrade \
         the program"
    )]
    UnknownChange {
        /// Index of the frame.
        index: u64,
    },
    /// An error of raft.
    #[error("raft: {0}")]
    Raft(#[from] raft::Error),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_recovered_quorum_names_lost_hosts_only_if_there_are_some() {
        let text = |lost| NodeFailure::Refounded { index: 9, lost }.to_string();
        assert!(text(vec![]).ends_with("up to frame 9"));
        assert!(text(vec![2, 3]).ends_with("frame 9; frames that only hosts [2, 3] had are lost"));
    }
}
