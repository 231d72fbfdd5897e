//! The one rule for whether a host leads. The node publishes the facts in its counters, every
//! 100 ms.

use rialto_event_store::NodeCounters;

const COUNTERS: [&str; 3] = ["replica.host", "replica.leads", "replica.leader"];

/// The role of a host's node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// The node is in no cluster, so no other host can lead.
    Alone,
    /// The node is elected, and serves.
    Leader {
        /// Its host.
        host: u32,
        /// The term that it leads.
        term: u32,
    },
    /// The node does not lead.
    Follower {
        /// The leader's host, if the node hears one.
        leader: Option<u32>,
    },
    /// The node does not run.
    Down,
}

impl Role {
    /// The role of a node whose counters have these values, by their names.
    pub fn of(counter: impl Fn(&str) -> Option<u64>) -> Self {
        Self::of_values(COUNTERS.map(counter))
    }

    /// The role of a node that is in a cluster.
    pub(crate) fn in_cluster(counters: &NodeCounters) -> Self {
        match counters.read(COUNTERS).map_or(Self::Down, Self::of_values) {
            // The node is starting, and has no replica yet.
            Self::Alone => Self::Follower { leader: None },
            role => role,
        }
    }

    /// The counters are not read in one step. So only the term decides whether the node leads, and
    /// a follower never names its own host as the leader.
    fn of_values(values: [Option<u64>; 3]) -> Self {
        let [host, term, leader] = values.map(|value| u32::try_from(value?).ok());
        let host = host.unwrap_or(0);
        match term {
            None if leader.is_none() => Self::Alone,
            None | Some(0) => {
                Self::Follower { leader: leader.filter(|leader| ![0, host].contains(leader)) }
            }
            Some(term) => Self::Leader { host, term },
        }
    }

    /// Whether this host's programs serve participants.
    #[must_use]
    pub const fn leads(self) -> bool {
        self.term().is_some()
    }

    /// The term that the node leads; 0 outside a cluster.
    #[must_use]
    pub const fn term(self) -> Option<u32> {
        match self {
            Self::Alone => Some(0),
            Self::Leader { term, .. } => Some(term),
            Self::Follower { .. } | Self::Down => None,
        }
    }

    /// The host that leads the cluster.
    #[must_use]
    pub const fn leader(self) -> Option<u32> {
        match self {
            Self::Leader { host, .. } => Some(host),
            Self::Follower { leader } => leader,
            Self::Alone | Self::Down => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::Nanos;
    use rialto_runtime::counters::{COUNTERS_FILE, CounterFile};

    use super::*;

    #[test]
    fn a_host_leads_only_while_its_running_node_serves_a_term() {
        let logs = tempfile::tempdir().unwrap();
        let counters = NodeCounters::new(logs.path());
        for term in [4, 5] {
            assert_eq!(Role::in_cluster(&counters), Role::Down);
            let mut file =
                CounterFile::create(&logs.path().join(COUNTERS_FILE), 2, Nanos::ZERO).unwrap();
            assert_eq!(Role::in_cluster(&counters), Role::Follower { leader: None });
            let mut block = file.block("replica", &["host", "leads", "leader"]);
            for (values, role) in [
                ([2, 0, 3], Role::Follower { leader: Some(3) }),
                ([2, 0, 2], Role::Follower { leader: None }),
                ([2, term, 0], Role::Leader { host: 2, term }),
            ] {
                block.rewind();
                for value in values {
                    block.put(value.into());
                }
                assert_eq!(Role::in_cluster(&counters), role);
            }
        }
    }
}
