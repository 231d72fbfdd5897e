//! The one rule for whether a host leads. The node publishes the facts in its counters, every
//! 100 ms.

use std::path::{Path, PathBuf};
use std::sync::Mutex;

use rialto_runtime::counters::CounterReader;
use rialto_runtime::sync::lock;

const COUNTERS: [&str; 3] = ["replica.host", "replica.leads", "replica.leader"];

/// The role of a host's node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// It is in no cluster, so no other host can lead.
    Alone,
    /// It is elected, and serves.
    Leader {
        /// Its host.
        host: u32,
        /// The term that it leads.
        term: u32,
    },
    /// It does not lead.
    Follower {
        /// The leader's host, if the node hears one.
        leader: Option<u32>,
    },
    /// It does not run.
    Down,
}

impl Role {
    /// The role of a node whose counters have these values, by their names.
    pub fn of(counter: impl Fn(&str) -> Option<u64>) -> Self {
        Self::of_values(COUNTERS.map(counter))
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

/// The counters of a host's node, across its restarts.
#[derive(Debug)]
pub(crate) struct NodeCounters {
    logs: PathBuf,
    reader: Mutex<Option<CounterReader>>,
}

impl NodeCounters {
    /// The counters in this directory of logs.
    pub(crate) fn new(logs: &Path) -> Self {
        Self { logs: logs.to_owned(), reader: Mutex::default() }
    }

    /// The present values, unless the node does not run.
    pub(crate) fn read<const N: usize>(&self, names: [&str; N]) -> Option<[Option<u64>; N]> {
        let mut reader = lock(&self.reader);
        // A node that starts again writes another file.
        let open = || CounterReader::open(&self.logs).ok().filter(CounterReader::is_running);
        *reader = reader.take().filter(CounterReader::is_running).or_else(open);
        let mut values = [None; N];
        for (name, value) in reader.as_ref()?.counters() {
            if let Some(at) = names.iter().position(|wanted| *wanted == name) {
                values[at] = Some(value);
            }
        }
        Some(values)
    }

    /// The role of a node that is in a cluster.
    pub(crate) fn role_in_cluster(&self) -> Role {
        match self.read(COUNTERS).map_or(Role::Down, Role::of_values) {
            // It is starting, and has no replica yet.
            Role::Alone => Role::Follower { leader: None },
            role => role,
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
            assert_eq!(counters.role_in_cluster(), Role::Down);
            let mut file =
                CounterFile::create(&logs.path().join(COUNTERS_FILE), 2, Nanos::ZERO).unwrap();
            assert_eq!(counters.role_in_cluster(), Role::Follower { leader: None });
            let mut block = file.block("replica", &["host", "leads", "leader"]);
            for (values, role) in [
                ([2, 0, 3], Role::Follower { leader: Some(3) }),
                ([2, 0, 2], Role::Follower { leader: None }),
                ([2, term, 0], Role::Leader { host: 2, term }),
            ] {
                block.is_due(Nanos::MAX);
                for value in values {
                    block.put(value.into());
                }
                assert_eq!(counters.role_in_cluster(), role);
            }
        }
    }
}
