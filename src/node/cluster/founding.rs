//! Decides whether a node with an empty log and a market file founds its cluster or joins it, so
//! that all hosts can start with the same command line.
//!
//! Before it starts, the node asks the other hosts for their status. A node that is still asking
//! does not answer, and a founder has a log as soon as it has elected itself. So a node that keeps
//! answering with an empty log waits to join.

use std::collections::{BTreeMap, BTreeSet};
use std::thread;
use std::time::{Duration, Instant};

use rialto_config::secrets::{load_cluster_key, load_or_create_cluster_key};
use rialto_config::{Cluster, Config};
use rialto_consensus::{Body, Codec, NodeId, Packet};
use rialto_event_store::ControlFile;
use rialto_runtime::agent::real_time;
use rialto_runtime::log::{info, warn};

use super::identity::{Evidence, life};
use super::link;
use crate::NodeError;

/// A node asks in rounds of this length, and decides after each.
const ROUND: Duration = Duration::from_millis(500);
const ASK_INTERVAL: Duration = Duration::from_millis(100);
const POLL_INTERVAL: Duration = Duration::from_millis(2);
/// Rounds for which the lowest host waits for silent voters.
const ROUNDS_MAX: u32 = 4;
/// Rounds between two lines in the log of a node that waits.
const ROUNDS_PER_WARNING: u32 = 120;

/// The answers of the other hosts.
#[derive(Debug, Default)]
struct Heard {
    rounds: u32,
    /// Hosts whose node runs with an empty log, each with the first and the last round of its
    /// unbroken answers.
    empty: BTreeMap<u32, (u32, u32)>,
    /// Hosts that have asked too, and so have a market file.
    asking: BTreeSet<u32>,
}

impl Heard {
    /// Whether `host` founds the cluster, if no host has a log. A founder elects itself within
    /// `elections` rounds.
    fn lets_found(&self, host: u32, voters: &[u32], elections: u32) -> bool {
        if voters.first() == Some(&host) {
            let is_heard = |voter| self.empty.contains_key(voter) || self.asking.contains(voter);
            return self.rounds >= ROUNDS_MAX || voters[1..].iter().all(is_heard);
        }
        // The operator has given the market file to this host and not to the others.
        let waits = |(first, last): &(u32, u32)| last - first >= ROUNDS_MAX + elections;
        let joins = |voter: &&u32| **voter == host || self.empty.get(voter).is_some_and(waits);
        let gives_way = |other: &u32| *other > host && voters.first() != Some(other);
        voters.iter().filter(joins).count() > voters.len() / 2 && self.asking.iter().all(gives_way)
    }
}

/// Whether the node of `config`, whose log is empty, begins it with its market file. Otherwise a
/// member has a log, and the node joins. Waits as long as neither is known.
///
/// # Errors
/// The control file, the cluster key or the transport cannot be used.
#[doc(hidden)]
pub fn founds(config: &Config, new_incarnation: bool) -> Result<bool, NodeError> {
    let Some(cluster) = config.cluster().filter(|cluster| cluster.peers.len() > 1) else {
        return Ok(true);
    };
    let (host, voters) = (config.node().id, cluster.hosts(true));
    let key_file = &config.control().cluster_key_file;
    if voters.first() == Some(&host) && !key_file.exists() {
        // No other node could read a message under a key that is still to be made.
        return Ok(true);
    }
    // Nodes ignore earlier incarnations, so this must be the one in which the node starts.
    let file = ControlFile::open(&config.control().directory.join("control"))?;
    let (control, now) = (file.state(), real_time());
    let evidence =
        Evidence { control, log_is_empty: true, cache_lost: false, new_incarnation, now };
    let life = life(evidence).map_err(|gone| NodeError::gone(gone, config))?;
    let id = NodeId { host, incarnation: life.incarnation() };
    let mut key = load_or_create_cluster_key(key_file)?;
    let mut link = link::open(config, cluster)?;
    // Twice the longest election timeout.
    let elections = Duration::from_nanos(4 * cluster.tick.0 * cluster.election_ticks as u64);
    let elections = u32::try_from(elections.as_millis() / ROUND.as_millis()).expect("minutes");
    let mut heard = Heard::default();
    loop {
        let codec = Codec::new(cluster.number, &key);
        if let Some(member) = ask(cluster, (id, &codec), &mut *link, &mut heard)? {
            info!(member, "the cluster exists: joining it, without the market file");
            return Ok(false);
        }
        if heard.lets_found(host, &voters, elections) {
            info!("no other host answers with a log: founding the cluster");
            return Ok(true);
        }
        if heard.rounds % ROUNDS_PER_WARNING == ROUNDS_MAX {
            warn!(
                founder = voters.first(),
                key_file = %key_file.display(),
                "no host answers with a log: waiting. Start the founder and copy its cluster key \
                 file to this host; if the cluster exists, announce this host with `rialto cluster \
                 add`"
            );
        }
        // The operator may be copying the file just now.
        key = load_cluster_key(key_file).unwrap_or(key);
    }
}

/// Asks for one round. Returns a host that has a log, if one answers.
fn ask(
    cluster: &Cluster,
    (id, codec): (NodeId, &Codec),
    link: &mut dyn link::Link,
    heard: &mut Heard,
) -> Result<Option<u32>, NodeError> {
    heard.rounds += 1;
    let (mut question, mut message, round) = (Vec::new(), Vec::new(), heard.rounds);
    codec.encode(&Packet { from: id, to: None, body: Body::Survey }, &mut question);
    let (begun, mut ask_at) = (Instant::now(), Duration::ZERO);
    while begun.elapsed() < ROUND {
        if begun.elapsed() >= ask_at {
            ask_at += ASK_INTERVAL;
            for peer in cluster.peers.iter().filter(|peer| peer.host != id.host) {
                link.send(peer.host, &question);
            }
        }
        thread::sleep(POLL_INTERVAL);
        link.do_work().map_err(NodeError::Asking)?;
        while link.receive(&mut message) {
            let Ok(Packet { from, to, body }) = codec.decode(&message) else { continue };
            match body {
                Body::Stand(stand) if stand.last.1 == 0 && stand.hears.is_none() => {
                    heard.empty.entry(from.host).or_insert((round, round)).1 = round;
                }
                Body::Survey if to.is_none() => {
                    heard.asking.insert(from.host);
                }
                Body::Stand(_) | Body::Raft(_) => return Ok(Some(from.host)),
                _ => {}
            }
        }
    }
    heard.empty.retain(|_, (_, last)| *last == round);
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn founds(host: u32, (empty, asking): (&[u32], &[u32]), rounds: u32) -> bool {
        let empty = empty.iter().map(|host| (*host, (1, rounds))).collect();
        Heard { rounds, empty, asking: asking.iter().copied().collect() }.lets_found(
            host,
            &[1, 2, 3],
            8,
        )
    }

    #[test]
    fn the_lowest_host_founds_once_all_voters_were_heard_or_had_time_to_answer() {
        assert!(founds(1, (&[2], &[3]), 1));
        assert!(!founds(1, (&[2], &[]), ROUNDS_MAX - 1));
        assert!(founds(1, (&[], &[]), ROUNDS_MAX));
    }

    #[test]
    fn another_host_founds_only_for_a_quorum_that_has_no_market_file() {
        assert!(!founds(2, (&[], &[]), 999));
        assert!(!founds(2, (&[], &[3]), 999));
        assert!(!founds(2, (&[3], &[1]), 999));
        assert!(founds(2, (&[3], &[]), 999));
        // Host 1 may be a founder that has not elected itself yet.
        assert!(!founds(2, (&[1], &[3]), 8));
        // Of two hosts with a market file, only one founds.
        assert!(founds(2, (&[1], &[3]), 999) && !founds(3, (&[1], &[2]), 999));
    }
}
