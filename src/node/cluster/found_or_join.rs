//! Decides whether a node with an empty log and a market file founds its cluster or joins it, so
//! that all hosts can start with the same command line.
//!
//! Before it starts, the node asks the other hosts for their status. A node that is still asking
//! does not answer, and a founder has a log as soon as it has elected itself. So a node that keeps
//! answering with an empty log waits to join. A wiped host may lack the cluster key; it cannot ask
//! then, but it still sees that a survivor sends to it.

use std::collections::{BTreeMap, BTreeSet};
use std::thread;
use std::time::{Duration, Instant};

use rialto_config::secrets::{load_cluster_key, load_or_create_cluster_key, random};
use rialto_config::{Cluster, Config};
use rialto_consensus::{Body, Codec, CodecError, Members, NodeId, Packet, Serials};
use rialto_event_store::{Control, ControlFile};
use rialto_protocol::types::{ClusterKey, Position, SessionId};
use rialto_runtime::agent::real_time;
use tracing::{info, warn};

use super::identity::{Evidence, incarnation_by_the_clock, incarnation_of};
use super::images::remove;
use super::transport;
use crate::startup::locks::open_control;
use crate::{NodeError, has_begun};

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
    /// Hosts whose node runs with an empty log, each with the rounds of its unbroken answers.
    empty: BTreeMap<u32, Rounds>,
    /// Hosts that have asked too, and so have a market file.
    asking: BTreeSet<u32>,
    /// The last round in which a node with a log sent a message under another key.
    unreadable: Option<u32>,
}

#[derive(Clone, Copy, Debug)]
struct Rounds {
    first: u32,
    last: u32,
}

impl Heard {
    /// Whether a node with a log and another key runs. It may stand still for an election timeout,
    /// which takes at most `elections` rounds.
    fn has_survivor(&self, elections: u32) -> bool {
        self.unreadable.is_some_and(|round| self.rounds - round <= ROUNDS_MAX + elections)
    }

    /// Whether `host` founds the cluster, if no host has a log. A founder elects itself within
    /// `elections` rounds.
    fn lets_found(&self, host: u32, voters: &[u32], elections: u32) -> bool {
        if self.has_survivor(elections) {
            return false;
        }
        if voters.first() == Some(&host) {
            let is_heard = |voter| self.empty.contains_key(voter) || self.asking.contains(voter);
            return self.rounds >= ROUNDS_MAX || voters[1..].iter().all(is_heard);
        }
        // The operator has given the market file to this host and not to the others.
        let waits = |rounds: &Rounds| rounds.last - rounds.first >= ROUNDS_MAX + elections;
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
pub fn founds(config: &Config) -> Result<bool, NodeError> {
    let Some(cluster) = config.cluster().filter(|cluster| cluster.peers.len() > 1) else {
        return Ok(true);
    };
    let host = config.node().id;
    let voters = cluster.hosts(true);
    let key_file = &config.control().cluster_key_file;
    // No other node could read a message under a key that is still to be made.
    let only_listens = || voters.first() == Some(&host) && !key_file.exists();
    // Nodes ignore earlier incarnations, so the node must start in this one or a later one.
    let file = open_control(config)?;
    let evidence = Evidence {
        control: file.state(),
        is_whole: false,
        new_incarnation: false,
        now: real_time(),
    };
    let id = NodeId { host, incarnation: incarnation_of(evidence).number() };
    let mut key = if only_listens() {
        let mut bytes = [0; ClusterKey::BYTES];
        random(&mut bytes)?;
        ClusterKey::new(bytes)
    } else {
        load_or_create_cluster_key(key_file)?
    };
    let mut transport = transport::open(config, cluster)?;
    // Twice the longest election timeout.
    let elections = Duration::from_nanos(4 * cluster.tick.0 * cluster.election_ticks as u64);
    let elections = u32::try_from(elections.as_millis() / ROUND.as_millis()).expect("minutes");
    let mut serials = Serials::new(real_time());
    let mut heard = Heard::default();
    loop {
        let codec = Codec::new(cluster.number, &key);
        if let Some(member) = ask(cluster, id, &codec, &mut serials, &mut *transport, &mut heard)? {
            info!(member, "the cluster exists: joining it, without the market file");
            return Ok(false);
        }
        let has_survivor = heard.has_survivor(elections);
        if heard.lets_found(host, &voters, elections) || (only_listens() && !has_survivor) {
            info!("no other host answers with a log: founding the cluster");
            return Ok(true);
        }
        let is_time_to_warn = heard.rounds % ROUNDS_PER_WARNING == ROUNDS_MAX;
        if is_time_to_warn && has_survivor {
            warn!(
                key_file = %key_file.display(),
                "another host runs with a log and another cluster key, so this one founds no \
                 exchange: copy that host's key file here to join it, or stop its node"
            );
        } else if is_time_to_warn {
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

/// A host of `config` whose node answers with a log, if there is one. This host's node must not
/// run.
///
/// # Errors
/// The transport cannot be used.
pub fn answering_host(config: &Config, key: &ClusterKey) -> Result<Option<u32>, NodeError> {
    let Some(cluster) = config.cluster().filter(|cluster| cluster.peers.len() > 1) else {
        return Ok(None);
    };
    // A higher incarnation would make the others ignore this host's node from now on.
    let known = Control::read(&config.control().directory.join("control"));
    let incarnation = known.map_or(incarnation_by_the_clock(real_time()), |it| it.incarnation);
    let id = NodeId { host: config.node().id, incarnation };
    let mut transport = transport::open(config, cluster)?;
    let codec = Codec::new(cluster.number, key);
    let mut serials = Serials::new(real_time());
    let mut heard = Heard::default();
    while heard.rounds < ROUNDS_MAX {
        if let Some(host) = ask(cluster, id, &codec, &mut serials, &mut *transport, &mut heard)? {
            return Ok(Some(host));
        }
    }
    Ok(None)
}

/// Discards the logs of a founder that was stopped while it was the only member, so that it can
/// found again. They have no command, because the market waits for a quorum.
///
/// # Errors
/// The node runs, or its files cannot be removed.
pub fn forget_lone_founding(config: &Config) -> Result<(), NodeError> {
    let logs = config.logs();
    let mut file = ControlFile::open(&config.control().directory.join("control"))?;
    let is_lone = |state: &&Control| Members::from_records(&state.members).all().count() == 1;
    let waits = config.cluster().is_some_and(|cluster| cluster.quorum() > 1);
    let Some(&state) = file.state().filter(is_lone) else { return Ok(()) };
    if !waits || has_begun(config)? {
        return Ok(());
    }
    // Otherwise the next start would miss the log. No session of this exchange was ever served.
    let session = SessionId::BLANK;
    file.store(Control { durable: Position::FIRST, session, journal: None, ..state })?;
    let removed = remove(&logs.commands()).and_then(|()| remove(&logs.events()));
    removed.map_err(|source| NodeError::SetAside { directory: logs.directory.clone(), source })
}

/// Whether the stopped node of `config` has founded its cluster, and has not written its whole
/// market. Until it has, it is the only voter.
///
/// # Errors
/// The command log cannot be read.
pub fn has_unfinished_market(config: &Config) -> Result<bool, NodeError> {
    // The start names the remedy for a control file that is missing or damaged.
    let Ok(control) = Control::read(&config.control().directory.join("control")) else {
        return Ok(false);
    };
    let voters = Members::from_records(&control.members).voters;
    let is_only_voter = voters.iter().map(|voter| voter.host).eq([config.node().id]);
    Ok(config.cluster().is_some() && is_only_voter && !has_begun(config)?)
}

/// Asks for one round. Returns a host that has a log, if one answers.
fn ask(
    cluster: &Cluster,
    id: NodeId,
    codec: &Codec,
    serials: &mut Serials,
    transport: &mut dyn transport::PeerTransport,
    heard: &mut Heard,
) -> Result<Option<u32>, NodeError> {
    heard.rounds += 1;
    let round = heard.rounds;
    let question = Packet { from: id, to: None, body: Body::Survey };
    let mut message = Vec::new();
    let begun = Instant::now();
    let mut ask_at = Duration::ZERO;
    while begun.elapsed() < ROUND {
        if begun.elapsed() >= ask_at {
            ask_at += ASK_INTERVAL;
            codec.encode(&question, serials.take(), &mut message);
            for peer in cluster.peers.iter().filter(|peer| peer.host != id.host) {
                transport.send(peer.host, &message);
            }
        }
        thread::sleep(POLL_INTERVAL);
        transport.do_work().map_err(NodeError::Asking)?;
        while transport.receive(&mut message) {
            let decoded = codec.decode(&message);
            if decoded == Err(CodecError::Mac) && Codec::seems_of_a_member(&message) {
                heard.unreadable = Some(round);
            }
            let Ok(Packet { from, to, body }) = decoded else { continue };
            serials.follow_hello(&body);
            match body {
                Body::Status(status) if status.last.1 == 0 && status.leader.is_none() => {
                    let only_this = Rounds { first: round, last: round };
                    heard.empty.entry(from.host).or_insert(only_this).last = round;
                }
                Body::Survey if to.is_none() => {
                    heard.asking.insert(from.host);
                }
                Body::Status(_) | Body::Raft(_) => return Ok(Some(from.host)),
                _ => {}
            }
        }
    }
    heard.empty.retain(|_, rounds| rounds.last == round);
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn founds(host: u32, (empty, asking): (&[u32], &[u32]), rounds: u32) -> bool {
        let empty = empty.iter().map(|host| (*host, Rounds { first: 1, last: rounds })).collect();
        let asking = asking.iter().copied().collect();
        Heard { rounds, empty, asking, unreadable: None }.lets_found(host, &[1, 2, 3], 8)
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
