//! The replica's part in health: gives consensus this node's fitness, publishes what the other
//! nodes report, and logs what changes.

use rialto_config::{Cluster, Config, Failover};
use rialto_consensus::{Overview, Stranger};
use rialto_protocol::types::Nanos;
use rialto_runtime::counters::{CounterBlock, CounterFile, CounterSet as _, counter_set};
use rialto_runtime::log::{error, info, warn};

use super::ConsensusNode;
use super::settings::{SharedSettings, setting_names};
use crate::exchange::KnownIdentity;
use crate::health::SharedFitness;

counter_set! {
    /// The cluster as a node sees it.
    pub(crate) struct PeerCounters {
        /// Whether the node has won the election of its term.
        elected,
        /// Number of voters that must have joined before a leader serves.
        quorum,
        /// Whether only an operator calls elections.
        manual_failover,
        /// Voters that answer, this node included.
        reachable_voters,
        /// Voters other than the leader that are fit to take over.
        fit_voters,
        /// Voters other than the leader that answer, but do not report their health.
        unknown_voters,
        /// The bits of the leader's troubles.
        leader_troubles,
        /// The bits of the settings that differ on other hosts.
        differing_settings,
        /// The lowest host whose settings differ; 0 = none.
        differing_host,
        /// Times that the node began to hand over because it was unfit.
        hand_overs,
    }
}

/// Connects consensus with the node's health and counters.
#[derive(Debug)]
pub(crate) struct Peers {
    /// This node's fitness, which its main thread determines.
    pub(crate) fitness: SharedFitness,
    pub(crate) settings: SharedSettings,
    /// The identity of the exchange, which the main thread follows.
    pub(crate) identity: KnownIdentity,
    quorum: u64,
    is_manual: bool,
    last: Overview,
    published: CounterBlock,
}

impl Peers {
    pub(super) fn new(config: &Config, cluster: &Cluster, counters: &mut CounterFile) -> Self {
        Self {
            fitness: SharedFitness::default(),
            settings: SharedSettings::new(config),
            identity: KnownIdentity::default(),
            quorum: cluster.quorum() as u64,
            is_manual: cluster.failover == Failover::Manual,
            last: Overview::default(),
            published: counters.block("replica", PeerCounters::NAMES),
        }
    }

    /// Called whenever the replica publishes its counters.
    pub(super) fn look(&mut self, node: &mut ConsensusNode, now: Nanos) {
        let fitness = self.fitness.get();
        node.set_health(fitness, self.settings.get());
        node.set_identity(self.identity.get());
        for (host, why) in node.new_strangers() {
            let remedy = match why {
                Stranger::EarlierRelease => "upgrade that host",
                _ => {
                    "both logs are kept; stop the hosts whose log you give up, empty them, and let \
                     them join again"
                }
            };
            error!(host, "host {host} {why}, so it shares no cluster with this one: {remedy}");
        }
        let seen = node.overview(now);
        let last = std::mem::replace(&mut self.last, seen);
        if seen.hand_overs > last.hand_overs {
            warn!(troubles = %fitness.troubles, "unfit to lead: handing over to a fitter voter");
        }
        if seen.differing_settings & !last.differing_settings != 0 {
            warn!(
                settings = setting_names(seen.differing_settings.into()),
                host = seen.differing_host,
                "settings that must be equal differ on another host: correct the file and restart \
                 that node"
            );
        } else if seen.differing_settings == 0 && last.differing_settings != 0 {
            info!("the settings of all hosts that answer are equal again");
        }
        let counters = PeerCounters {
            elected: node.is_leader().into(),
            quorum: self.quorum,
            manual_failover: self.is_manual.into(),
            reachable_voters: seen.reachable_voters,
            fit_voters: seen.fit_voters,
            unknown_voters: seen.unknown_voters,
            leader_troubles: seen.leader_troubles.0.into(),
            differing_settings: seen.differing_settings.into(),
            differing_host: seen.differing_host.into(),
            hand_overs: seen.hand_overs,
        };
        self.published.is_due(Nanos::MAX);
        counters.publish(&mut self.published);
    }
}
