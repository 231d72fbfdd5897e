//! The replica's part in health: gives consensus this node's fitness, publishes the other
//! nodes' reports, and logs their changes.

use std::sync::Arc;

use rialto_config::{Config, Failover};
use rialto_consensus::{
    Control, FrameLog, JumpLimit, Mismatch, Moment, Node, Overview, PayloadMode, Reception,
    Troubles,
};
use rialto_net::Probes;
use rialto_protocol::types::Nanos;
use rialto_runtime::counters::{CounterBlock, CounterFile, CounterSet as _, counter_set};
use tracing::{error, info, warn};

use super::PeerTransport;
use super::followers::Followers;
use super::settings::{ACCESS_FILE_BIT, HOSTS_BIT, SharedSettings, setting_names};
use super::transport::payload_mode;
use crate::administration::exchange::KnownIdentity;
use crate::monitoring::health::SharedFitness;
use crate::startup::time_jump::CONFIRM;

/// While a host is added or removed, the lists of hosts differ for less than this.
const HOSTS_CHANGE_MAX: Nanos = Nanos::from_secs(5);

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
        /// Voters other than the leader that answer, but whose health report has not arrived.
        unknown_voters,
        /// The bits of the leader's troubles.
        leader_troubles,
        /// The bits of the protocols that the leader does not serve.
        leader_unserved,
        /// The bits of the settings that differ on other hosts.
        differing_settings,
        /// The lowest host whose settings differ; 0 = none.
        differing_host,
        /// Times that the node began to hand over because it was unfit.
        hand_overs,
        /// The greatest difference between this host's clock and another's.
        clock_offset_ms,
        /// The host with that clock; 0 = none reports its clock.
        clock_host,
        /// Whether this host's clock is far from those of the other voters.
        wrong_clock,
        /// Whether the node calls no election until an operator confirms the date.
        refuses_jump,
        /// Whether only `recover-quorum` gives the cluster a leader again.
        quorum_lost,
        /// A host that the node's largest packets do not reach now; 0 = none.
        narrow_host,
        /// The host for which the node sends smaller packets now; 0 = none.
        small_packets_for,
        /// The last event of the newest day that another host has reconciled.
        reconciled_event,
        /// Hosts 1 to 64, from the lowest bit on: the members, those that vote, those that answer.
        member_hosts,
        /// See `member_hosts`.
        voting_hosts,
        /// See `member_hosts`.
        answering_hosts,
        /// On the leader, a host that answers and is over 3 s behind; 0 = none.
        lagging_host,
        /// Another voter that has no link; 0 = none.
        unlinked_host,
        /// Whether two other hosts of this one's trading network hear each other's probes.
        others_hear_probes,
        /// Number of hosts that have lost the leader's multicast.
        multicast_lost_hosts,
        /// The lowest of them; 0 = none.
        multicast_lost_host,
        /// Whether this host is one of them.
        multicast_lost,
    }
}

/// Connects consensus with the node's health and counters.
#[derive(Debug)]
pub struct Peers {
    /// This node's fitness, which its watchdog determines.
    pub(crate) fitness: SharedFitness,
    pub(crate) settings: SharedSettings,
    /// The identity of the exchange, which the main thread follows.
    pub(crate) identity: KnownIdentity,
    /// The probes of the trading network. The DPDK port and the watchdog share them.
    pub(crate) probes: Arc<Probes>,
    followers: Followers,
    differences: Differences,
    is_manual: bool,
    jump_limit: JumpLimit,
    last: PeerCounters,
    published: CounterBlock,
}

impl Default for Peers {
    /// For a host without a configuration and without counters, as in the simulator.
    fn default() -> Self {
        Self {
            fitness: SharedFitness::default(),
            settings: SharedSettings::default(),
            identity: KnownIdentity::default(),
            probes: Arc::default(),
            followers: Followers::default(),
            differences: Differences::default(),
            is_manual: false,
            jump_limit: JumpLimit::default(),
            last: PeerCounters::default(),
            published: CounterBlock::none(),
        }
    }
}

impl Peers {
    pub(super) fn new(config: &Config, jump_limit: JumpLimit, counters: &mut CounterFile) -> Self {
        let published = counters.block("replica", PeerCounters::NAMES);
        let mode = config.cluster().map(|cluster| payload_mode(config, cluster));
        let is_multicast = mode == Some(PayloadMode::Multicast);
        Self {
            followers: if is_multicast { Followers::new(counters) } else { Followers::default() },
            settings: SharedSettings::new(config),
            is_manual: config.cluster().is_some_and(|it| it.failover == Failover::Manual),
            jump_limit,
            published,
            ..Self::default()
        }
    }

    /// Gives consensus the fitness, the settings and the identity that other threads have set.
    pub(super) fn update_consensus(
        &mut self,
        node: &mut Node<impl FrameLog, impl Control>,
        now: Nanos,
    ) {
        node.set_health(self.fitness.get(now), self.settings.get());
        node.share_unserved(self.fitness.unserved());
        node.set_identity(self.identity.get());
        if self.fitness.confirmed() != Nanos::ZERO {
            self.jump_limit.confirmed = self.fitness.confirmed();
        }
        node.set_jump_limit(self.jump_limit);
    }

    /// Exchanges health with consensus, logs changes, and publishes the counters.
    pub(super) fn refresh(
        &mut self,
        node: &mut Node<impl FrameLog, impl Control>,
        transport: &mut dyn PeerTransport,
        now: Moment,
    ) {
        self.update_consensus(node, now.monotonic);
        log_mismatches(node);
        let seen = node.overview(now.monotonic);
        let small_packets_for = choose_packet_size(self.last.small_packets_for, &seen, transport);
        node.set_small_packets(small_packets_for != 0);
        let followers = node.followers(now.monotonic);
        let lost_hosts =
            self.followers.refresh(now.monotonic, followers, |it| transport.path_to(it));
        node.share_reception(Reception { lost_hosts, naks: transport.moved().naks_sent });
        self.differences.log(now.monotonic, seen.differing_settings.into(), seen.differing_host);
        self.log_changes(node, &seen, now);
        let offsets = node.clock_offsets(now).map(|(host, ms)| (ms.unsigned_abs(), host.into()));
        let (clock_offset_ms, clock_host) = offsets.max().unwrap_or_default();
        let [mut member_hosts, mut voting_hosts, mut answering_hosts] = [0; 3];
        for (host, votes, answers) in node.roll_call(now.monotonic) {
            let bit = 1_u64.unbounded_shl(host.wrapping_sub(1));
            member_hosts |= bit;
            voting_hosts |= bit * u64::from(votes);
            answering_hosts |= bit * u64::from(answers);
        }
        let without_multicast: Vec<_> = node.hosts_without_multicast(now.monotonic).collect();
        self.last = PeerCounters {
            elected: node.is_leader().into(),
            quorum: node.voters_needed() as u64,
            manual_failover: self.is_manual.into(),
            reachable_voters: seen.reachable_voters,
            fit_voters: seen.fit_voters,
            unknown_voters: seen.unknown_voters,
            leader_troubles: seen.leader_troubles.0.into(),
            leader_unserved: seen.leader_unserved,
            differing_settings: seen.differing_settings.into(),
            differing_host: seen.differing_host.into(),
            hand_overs: seen.hand_overs,
            clock_offset_ms,
            clock_host,
            wrong_clock: node.has_wrong_clock().into(),
            refuses_jump: node.refuses_jump(now).into(),
            quorum_lost: seen.is_quorum_lost.into(),
            narrow_host: seen.narrow_host.into(),
            small_packets_for,
            reconciled_event: node.share_reconciled(self.fitness.reconciled()),
            member_hosts,
            voting_hosts,
            answering_hosts,
            lagging_host: node.lagging_host(now.monotonic).unwrap_or(0).into(),
            unlinked_host: node.unlinked_host(now.monotonic).unwrap_or(0).into(),
            others_hear_probes: node.share_probes(now.monotonic, self.fitness.probes()).into(),
            multicast_lost_hosts: without_multicast.len() as u64,
            multicast_lost_host: without_multicast.iter().min().map_or(0, |host| (*host).into()),
            multicast_lost: without_multicast.contains(&node.id().host).into(),
        };
        self.published.publish_now(&self.last);
    }

    /// The number of followers that get this node's frames by multicast.
    pub(super) const fn multicast_hosts(&self) -> u64 {
        self.followers.multicast_hosts
    }

    /// Logs what needs an operator, or has happened, since the last counters.
    fn log_changes(&self, node: &Node<impl FrameLog, impl Control>, seen: &Overview, now: Moment) {
        let last = &self.last;
        if node.refuses_jump(now) && last.refuses_jump == 0 {
            warn!(
                "the clock is further after the end of the log than a closure explains, so this \
                 node calls no election. If no host leads, correct the clocks or, if they are \
                 right, {CONFIRM}"
            );
        }
        if seen.is_quorum_lost && last.quorum_lost == 0 {
            warn!(
                "too many voters have lost their memory: if no host leads, run `rialto cluster \
                 recover-quorum`; but if the venue has never traded, start its first host"
            );
        }
        if seen.hand_overs > last.hand_overs {
            let troubles = self
                .fitness
                .get(now.monotonic)
                .troubles
                .with(Troubles::CLOCK, node.has_wrong_clock());
            warn!(%troubles, "unfit to lead: handing over to a fitter voter");
        }
    }
}

/// Changes to small packets if a path drops those of full size, and back once all paths carry them.
/// `narrow_host` and the result are the host for which packets are small; 0 = none.
fn choose_packet_size(narrow_host: u64, seen: &Overview, transport: &mut dyn PeerTransport) -> u64 {
    if narrow_host == 0 && seen.narrow_host != 0 {
        warn!(
            host = seen.narrow_host,
            "packets of full size do not reach this host, so smaller ones are sent until they do: \
             repair the MTU of that path, or lower cluster.mtu"
        );
        transport.set_small_packets(true);
        return seen.narrow_host.into();
    }
    if narrow_host != 0 && seen.are_paths_wide {
        info!("packets of full size reach all hosts that answer, and are sent again");
        transport.set_small_packets(false);
        return 0;
    }
    narrow_host
}

/// Logs the hosts that have turned out to be of another cluster, or of a release that is too old.
fn log_mismatches(node: &mut Node<impl FrameLog, impl Control>) {
    for (host, why) in node.take_mismatches() {
        let remedy = match why {
            Mismatch::EarlierRelease => {
                "install release 0.2.0 on this host, upgrade all other hosts to 0.2.0, and only \
                 then to this release; or stop all hosts, and upgrade them together"
            }
            Mismatch::OtherExchange | Mismatch::OtherHistory => {
                "both logs are kept; stop the hosts whose log you give up, empty them, and let \
                     them join again"
            }
        };
        error!(host, "host {host} {why}, so it shares no cluster with this one: {remedy}");
    }
}

/// The settings that differ on other hosts, as far as the log has named them.
#[derive(Debug, Default)]
struct Differences {
    logged: u64,
    /// Since when the lists of hosts differ.
    hosts_since: Option<Nanos>,
}

impl Differences {
    /// Logs a change in the `bits` of the settings that differ on other hosts, such as `host`.
    fn log(&mut self, now: Nanos, bits: u64, host: u32) {
        self.hosts_since = (bits & HOSTS_BIT != 0).then(|| self.hosts_since.unwrap_or(now));
        let is_changing = self.hosts_since.is_some_and(|since| now.since(since) < HOSTS_CHANGE_MAX);
        // Access files differ for a moment at each change too.
        let passing = if is_changing { ACCESS_FILE_BIT | HOSTS_BIT } else { ACCESS_FILE_BIT };
        let differ = bits & !passing;
        if differ & !self.logged != 0 {
            warn!(
                settings = setting_names(differ),
                host,
                "settings that must be equal differ on another host: correct the file and restart \
                 that node"
            );
        } else if differ == 0 && self.logged != 0 {
            info!("the settings of all hosts that answer are equal again");
        }
        self.logged = differ;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_of_hosts_are_named_only_if_they_differ_for_longer_than_a_change_takes() {
        const MTU_BIT: u64 = 8;
        let mut differences = Differences::default();
        let mut logged = |second, bits| {
            differences.log(Nanos::from_secs(second), bits, 2);
            differences.logged
        };
        assert_eq!([logged(0, HOSTS_BIT), logged(2, HOSTS_BIT), logged(3, 0)], [0; 3]);
        assert_eq!(logged(10, HOSTS_BIT | MTU_BIT), MTU_BIT);
        assert_eq!(logged(15, HOSTS_BIT), HOSTS_BIT);
    }
}
