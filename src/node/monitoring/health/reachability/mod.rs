//! Finds a port that has a link and passes nothing, as behind a wrong VLAN.
//!
//! Many networks pass no broadcasts between hosts. So silence counts only while two other hosts of
//! the same network hear each other, and a broker that gets through refutes it. The verdict can
//! still be wrong: the two others may be the ones that brokers cannot reach.

mod sockets;

use std::sync::Arc;

use rialto_config::{Backend, Config};
use rialto_consensus::host_bit;
use rialto_net::Probes;
use rialto_net::ipv4::Ipv4Network;
use rialto_runtime::sys::network::interface::links;
use tracing::{info, warn};
use twox_hash::XxHash3_64;

use self::sockets::Sockets;
use super::SharedFitness;
use super::checks::Facts;
use crate::administration::exchange::KnownIdentity;

/// Rounds of the watchdog, each with one probe, for which a host counts as heard.
const HEARD_ROUNDS: usize = 4;
/// Further silent rounds before the verdict. They outlast the others' reports of a common outage.
const SUSPECT_ROUNDS: u32 = 4;
/// Rounds for which a broker's packet refutes the silence: two usual heartbeat intervals of FIX.
const REFUTED_ROUNDS: u32 = 120;

/// The values of the counter `health.probes`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Verdict {
    #[default]
    Unknown,
    Heard,
    /// No host is heard, which proves nothing.
    Silent,
    Isolated,
}

/// What the watchdog has seen since its last probe.
#[derive(Clone, Copy, Debug)]
struct Round {
    /// The bits of the hosts whose probes have arrived.
    heard: u64,
    /// Whether two other hosts hear each other.
    others_hear: bool,
    has_broker: bool,
    leads: bool,
}

#[derive(Debug, Default)]
struct Judge {
    /// The hosts heard in each of the last rounds.
    rounds: [u64; HEARD_ROUNDS],
    suspect_rounds: u32,
    refuted_rounds: u32,
    /// Whether this host was a suspect follower during the current silence.
    has_followed: bool,
    /// Whether it then got the lead, and brokers arrived. That holds until the silence ends, or the
    /// operator would have to bring the lead back after each night.
    is_overruled: bool,
    verdict: Verdict,
}

impl Judge {
    fn heard(&self) -> u64 {
        self.rounds.iter().fold(0, |all, round| all | round)
    }

    fn add_round(&mut self, Round { heard, others_hear, has_broker, leads }: Round) {
        self.rounds.rotate_right(1);
        self.rounds[0] = heard;
        let is_silent = self.heard() == 0;
        let left = if has_broker { REFUTED_ROUNDS } else { self.refuted_rounds.saturating_sub(1) };
        self.refuted_rounds = if is_silent { left } else { 0 };
        // The verdict outlives its witnesses: it matters most when one of them has failed.
        let is_suspect = others_hear || self.verdict == Verdict::Isolated;
        self.suspect_rounds =
            if is_silent && is_suspect { self.suspect_rounds.saturating_add(1) } else { 0 };
        self.has_followed = is_silent && (self.has_followed || is_suspect && !leads);
        let is_confirmed = self.has_followed && leads && has_broker;
        self.is_overruled = is_silent && (self.is_overruled || is_confirmed);
        let is_refuted = left > 0 || self.is_overruled;
        self.verdict = match is_silent {
            false => Verdict::Heard,
            true if self.suspect_rounds > SUSPECT_ROUNDS && !is_refuted => Verdict::Isolated,
            true => Verdict::Silent,
        };
    }
}

/// The watchdog's view of the trading network.
#[derive(Debug)]
pub(super) struct Reachability {
    probes: Arc<Probes>,
    identity: KnownIdentity,
    host: u32,
    /// With the address of order entry.
    network: Ipv4Network,
    /// `None` with DPDK, whose stack moves the frames.
    sockets: Option<Sockets>,
    /// The sum of the DPDK port's counters of input from brokers.
    input: u64,
    judge: Judge,
}

impl Reachability {
    /// `None` if the probes are off, or unless the node serves brokers on one interface other than
    /// loopback.
    pub(super) fn new(
        config: &Config,
        identity: KnownIdentity,
        probes: Arc<Probes>,
    ) -> Option<Self> {
        let entry = &config.service().filter(|_| config.replication().probes)?.order_entry;
        let address = Some(*entry.listen.ip()).filter(|address| !address.is_loopback())?;
        let (interface, prefix) = match (entry.backend, &entry.interface) {
            (Backend::Dpdk, _) => (None, entry.prefix),
            (Backend::Kernel, Some(name)) => (Some(name.clone()), entry.prefix),
            (Backend::Kernel, None) => {
                let link = links().ok()?.into_iter().find(|link| link.address == Some(address))?;
                (Some(link.name), link.prefix)
            }
        };
        Some(Self {
            probes,
            identity,
            host: config.node().id,
            network: Ipv4Network::new(address, prefix)?,
            sockets: interface.map(|name| Sockets::new(name, config, entry)),
            input: 0,
            judge: Judge::default(),
        })
    }

    /// Sends a probe, and judges the last round.
    pub(super) fn check(&mut self, facts: &Facts, shared: &SharedFitness) -> Verdict {
        let Self { probes, network, judge, .. } = self;
        let Some(identity) = self.identity.get() else { return judge.verdict };
        let tag = XxHash3_64::oneshot_with_seed(network.range().0.into(), &identity.exchange.0);
        let has_broker = if let Some(sockets) = &mut self.sockets {
            sockets.exchange(probes, tag);
            sockets.has_client(judge.suspect_rounds > 0 && !judge.is_overruled)
        } else {
            let input = facts.counters.iter().filter(|(name, _)| is_input(name));
            std::mem::replace(&mut self.input, input.map(|(_, count)| count).sum()) != self.input
        };
        let before = judge.verdict;
        let round = probes.next_round(tag, host_bit(self.host));
        if let Some(heard) = round {
            let others_hear = facts.get("replica.others_hear_probes") != 0;
            judge.add_round(Round { heard, others_hear, has_broker, leads: facts.leads() });
        }
        shared.set_probes([tag, round.map_or(0, |_| judge.heard())]);
        match [before, judge.verdict].map(|verdict| verdict == Verdict::Isolated) {
            [false, true] => warn!(
                "the other hosts hear each other on the trading network, and this one hears none: \
                 check the VLAN and the state of its switch port, and the uplink of their switch"
            ),
            [true, false] => info!("the trading network reaches this host again"),
            _ => {}
        }
        judge.verdict
    }
}

/// Companions connect to `order_entry_local`, so they do not count.
fn is_input(counter: &str) -> bool {
    counter.starts_with("order_entry.")
        && [".bytes_in", ".messages_in", ".datagrams_in"].iter().any(|end| counter.ends_with(end))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Plays rounds with a probe (`p`), a broker (`b`), or neither. In all but those of `-` the
    /// others hear each other, and in all but those of `f` this host leads. Returns an `X` for each
    /// in which the host is isolated.
    fn play(rounds: &str) -> String {
        let mut judge = Judge::default();
        let verdicts = rounds.chars().map(|round| {
            judge.add_round(Round {
                heard: (round == 'p').into(),
                others_hear: round != '-',
                has_broker: round == 'b',
                leads: round != 'f',
            });
            if judge.verdict == Verdict::Isolated { 'X' } else { ' ' }
        });
        verdicts.collect()
    }

    #[test]
    fn a_host_is_isolated_until_a_probe_or_a_broker_arrives_also_without_its_witnesses() {
        assert_eq!(play("pbb.......--p."), "        XXXX  ");
        assert_eq!(play("......b......."), "    XX        ");
    }

    #[test]
    fn silence_of_all_proves_nothing_and_neither_does_silence_beside_brokers() {
        assert_eq!(play(&format!("p.....{}..p", "-".repeat(500))).trim(), "");
        assert_eq!(play(&format!("b{}", ".".repeat(60)).repeat(10)).trim(), "");
    }

    #[test]
    fn a_host_that_brokers_reach_after_a_transfer_keeps_the_lead_until_the_silence_ends() {
        let night = ".".repeat(500);
        assert_eq!(play(&format!("fffff..b{night}")).trim(), "XXX");
        assert_eq!(play(&format!("fffff..b{night}p........")).split_whitespace().count(), 2);
        // A leader's brokers refute the silence only for a while.
        assert!(play(&format!("b{night}")).ends_with('X'));
    }
}
