//! Identifies a node by its host and incarnation. An identity is never reused: the cluster never
//! expects the next incarnation to have frames that the previous one acknowledged and lost.

use std::fmt;

use serde::{Deserialize, Serialize};

/// One incarnation of a node. A host that may have lost acknowledged frames returns as the next
/// incarnation, which is another member to Raft.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct NodeId {
    /// The host's number in the cluster, from 1.
    pub host: u32,
    /// Incarnation of the host, from 1. It rises each time the host begins with empty logs.
    pub incarnation: u32,
}

impl NodeId {
    /// The first incarnation of `host`.
    #[must_use]
    pub const fn first(host: u32) -> Self {
        Self { host, incarnation: 1 }
    }

    /// The host's next incarnation.
    #[must_use]
    pub const fn next(self) -> Self {
        Self { host: self.host, incarnation: self.incarnation + 1 }
    }

    /// The node's id in Raft. Zero means no node in Raft, and never occurs here because hosts are
    /// numbered from 1.
    #[must_use]
    pub const fn raft(self) -> u64 {
        (self.incarnation as u64) << 32 | self.host as u64
    }

    /// The node with this id in Raft.
    #[must_use]
    #[expect(clippy::cast_possible_truncation, reason = "the halves of the number")]
    pub const fn from_raft(id: u64) -> Self {
        Self { host: id as u32, incarnation: (id >> 32) as u32 }
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.host, self.incarnation)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn incarnations_are_different_members_to_raft() {
        let node = NodeId { host: 3, incarnation: 7 };
        assert_eq!(NodeId::from_raft(node.raft()), node);
        assert_eq!(NodeId::from_raft(node.next().raft()), NodeId { host: 3, incarnation: 8 });
        assert_ne!(node.raft(), node.next().raft());
    }
}
