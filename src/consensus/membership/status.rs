//! The status that nodes send each other: the end of the log, the leader, and the supported version
//! of the rules. Also decides with these whether a lost quorum can be given up.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use crate::{Members, NodeId};

/// Status of a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Status {
    /// Term of the node.
    pub term: u64,
    /// Term and index of the last frame in its log. The log with the higher pair is the longer one.
    pub last: (u64, u64),
    /// Index of the last frame that it knows to be committed.
    pub committed: u64,
    /// The leader, if one of its messages arrived within the last two election timeouts.
    pub leader: Option<NodeId>,
    /// The highest version of the rules that it supports.
    pub supports: u32,
    /// Whether the node is an observer, which is never promoted, whatever operators and
    /// configuration files say about its host.
    pub observes: bool,
}

/// Why the quorum cannot be given up.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotGivenUp {
    /// A node still hears a leader.
    #[error("node {node} is in contact with leader {leader}: the quorum is not lost")]
    Led {
        /// The node that hears it.
        node: NodeId,
        /// The leader.
        leader: NodeId,
    },
    /// A quorum of the members answers and can elect a leader.
    #[error(
        "{there} of {voters} voters answer in the incarnations that they had, which is a quorum: \
         wait for their election, or promote one of them"
    )]
    Quorum {
        /// Number of voters that answered.
        there: usize,
        /// Number of all voters.
        voters: usize,
    },
    /// Some hosts did not answer, and may have the longest log.
    #[error(
        "hosts {hosts:?} do not answer: start their nodes, or name those that are permanently lost \
         with --lost HOST; frames that only they have are then lost"
    )]
    Silent {
        /// Numbers of these hosts.
        hosts: Vec<u32>,
    },
    /// Some hosts that were named as lost have answered.
    #[error("hosts {hosts:?} answer, so they are not lost: leave them out of --lost")]
    NotLost {
        /// Numbers of these hosts.
        hosts: Vec<u32>,
    },
    /// Another node has a longer log, or an equal one and a lower number.
    #[error(
        "host {host} has the longest log, up to frame {index} of term {term}: run the command on \
         that host, so that no more is lost than necessary"
    )]
    Longer {
        /// Number of its host.
        host: u32,
        /// Index of its last frame.
        index: u64,
        /// Term of its last frame.
        term: u64,
    },
}

/// Checks whether `own` may become the only member: no quorum of `members` is left, each of `hosts`
/// has answered or is lost, and no node has a longer log. Returns the nodes that answered.
///
/// # Errors
/// [`NotGivenUp`].
pub(crate) fn judge(
    own: NodeId,
    members: &Members,
    hosts: &BTreeSet<u32>,
    lost: &BTreeSet<u32>,
    statuses: &BTreeMap<u32, (NodeId, Status)>,
) -> Result<Vec<NodeId>, NotGivenUp> {
    let led = statuses.values().find_map(|(node, status)| Some((*node, status.leader?)));
    if let Some((node, leader)) = led {
        return Err(NotGivenUp::Led { node, leader });
    }
    let is_there =
        |voter: &&NodeId| statuses.get(&voter.host).is_some_and(|reported| reported.0 == **voter);
    let voters = members.voters.len();
    let there = members.voters.iter().filter(is_there).count();
    if there > voters / 2 {
        return Err(NotGivenUp::Quorum { there, voters });
    }
    let there: Vec<_> = lost.iter().copied().filter(|host| statuses.contains_key(host)).collect();
    if !there.is_empty() {
        return Err(NotGivenUp::NotLost { hosts: there });
    }
    let is_silent = |host: &u32| !statuses.contains_key(host) && !lost.contains(host);
    let silent: Vec<_> = hosts.iter().copied().filter(is_silent).collect();
    if !silent.is_empty() {
        return Err(NotGivenUp::Silent { hosts: silent });
    }
    // All hosts must choose the same one, because the command may run on all at once.
    let rank = |(node, status): &&(NodeId, Status)| {
        sabotage!(EqualLogsAllRecover, (status.last, *node == own, Reverse(node.host)));
        (status.last, !status.observes, Reverse(node.host))
    };
    if let Some((node, status)) =
        statuses.values().max_by_key(rank).filter(|it| it.0.host != own.host)
    {
        let (host, (term, index)) = (node.host, status.last);
        return Err(NotGivenUp::Longer { host, index, term });
    }
    Ok(statuses.values().map(|reported| reported.0).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn members() -> Members {
        Members::first(&[1, 2, 3], &[])
    }

    /// The decision of host 1. `statuses` has hosts, their incarnations, and the ends of their
    /// logs.
    fn judged(
        statuses: &[(u32, u32, (u64, u64))],
        lost: &[u32],
    ) -> Result<Vec<NodeId>, NotGivenUp> {
        let statuses = statuses.iter().map(|&(host, incarnation, last)| {
            let status = Status { last, ..Status::default() };
            (host, (NodeId { host, incarnation }, status))
        });
        let (hosts, lost) = (BTreeSet::from([1, 2, 3]), lost.iter().copied().collect());
        judge(NodeId::first(1), &members(), &hosts, &lost, &statuses.collect())
    }

    #[test]
    fn the_longest_log_continues_if_most_voters_are_new_incarnations() {
        let all = [(1, 1, (3, 50)), (2, 2, (3, 50)), (3, 2, (3, 49))];
        assert_eq!(judged(&all, &[]).unwrap().len(), 3);
        // A log with a later term is longer, whatever its number of frames.
        let longer = [(1, 1, (3, 50)), (2, 2, (4, 20)), (3, 2, (3, 60))];
        assert_eq!(judged(&longer, &[]), Err(NotGivenUp::Longer { host: 2, index: 20, term: 4 }));
    }

    #[test]
    fn an_existing_quorum_is_not_given_up() {
        let there = [(1, 1, (3, 50)), (2, 1, (3, 40)), (3, 2, (3, 0))];
        assert_eq!(judged(&there, &[]), Err(NotGivenUp::Quorum { there: 2, voters: 3 }));
        let leader = NodeId::first(2);
        let status = Status { leader: Some(leader), ..Status::default() };
        let statuses = BTreeMap::from([(3, (NodeId::first(3), status))]);
        let (hosts, none) = (BTreeSet::from([1, 2, 3]), BTreeSet::new());
        let judged = judge(NodeId::first(1), &members(), &hosts, &none, &statuses);
        assert_eq!(judged, Err(NotGivenUp::Led { node: NodeId::first(3), leader }));
    }

    #[test]
    fn silent_hosts_must_be_named_as_lost_and_others_must_not() {
        let two = [(1, 1, (3, 50)), (2, 2, (3, 50))];
        assert_eq!(judged(&two, &[]), Err(NotGivenUp::Silent { hosts: vec![3] }));
        assert_eq!(judged(&two, &[3]).unwrap().len(), 2);
        assert_eq!(judged(&two, &[2, 3]), Err(NotGivenUp::NotLost { hosts: vec![2] }));
    }
}
