//! Simulated operators. They give up a quorum that was lost in a power loss of all machines, and
//! replace a host by another one. They repeat their commands until these succeed, whichever node
//! leads.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddrV4};

use rialto_consensus::{FrameLog as _, NodeId, Place};
use rialto_protocol::types::Nanos;

use super::world::{Event, SimNode, World};
use super::{Plan, Sabotage};

/// Progress of the operators.
#[derive(Debug)]
pub(super) struct Operator {
    /// The voting hosts in the nodes' configuration files.
    pub(super) voters: Vec<u32>,
    /// Whether all machines lost their power, so that the quorum is lost.
    pub(super) is_dark: bool,
    /// Whether this power loss is still to come.
    pub(super) may_go_dark: bool,
    pub(super) refounded: u64,
    pub(super) replaced: u64,
    /// The new host, and the host to remove once it is chosen.
    replacing: Option<(u32, Option<u32>)>,
}

/// Interval between two attempts.
const INTERVAL: Nanos = Nanos::from_millis(200);

impl Operator {
    pub(super) fn new(plan: &Plan) -> Self {
        Self {
            voters: (1..=plan.voters).collect(),
            is_dark: false,
            may_go_dark: plan.blackout,
            refounded: 0,
            replaced: 0,
            replacing: plan.replaces.then_some((plan.voters + plan.learners + 1, None)),
        }
    }
}

impl World {
    /// Gives the next command, if there is one to do.
    pub(super) fn operate(&mut self) {
        self.schedule(INTERVAL, Event::Operate);
        if self.operator.is_dark {
            self.give_up_quorum();
        } else if let Some((comes, goes)) = self.operator.replacing {
            self.replace(comes, goes);
        }
    }

    /// Asks every node in turn to give up the quorum. The one with the longest log does it.
    fn give_up_quorum(&mut self) {
        let hosts = u32::try_from(self.hosts.len()).expect("few");
        for host in 1..=hosts {
            let up = |other: &u32| self.host(*other).node.is_some();
            let in_haste = self.plan.sabotage == Some(Sabotage::Haste);
            let is_lost = |other: &u32| self.host(*other).is_away || (in_haste && !up(other));
            let down = (1..=hosts).filter(|other| is_lost(other) && *other != host);
            let lost: BTreeSet<_> = down.collect();
            self.act(host, |node, _, out| {
                node.survey(out);
                Ok(())
            });
            self.act(host, |node, now, _| node.give_up_quorum(now, &lost).map(drop));
            if !self.operator.is_dark {
                return;
            }
        }
    }

    /// Checks that the node that gave up the quorum, with a log up to `index`, had the longest log.
    pub(super) fn has_refounded(&mut self, host: u32, index: u64) {
        self.operator.is_dark = false;
        self.operator.refounded += 1;
        let target = self.host_mut(host);
        target.id = NodeId::next(target.id);
        target.has_lost = false;
        // Ignore the frame that records the new membership.
        let (log, before) = (&target.disk.as_ref().expect("it was stopped").0, index - 1);
        let ours = (log.chain_at(before).map(|chain| chain.term), before);
        // A removed host is no member, and may have kept frames that all members have lost.
        let others = self.hosts.iter().filter(|other| other.id.host != host && !other.is_away);
        let ends = others.map(|other| {
            let disk = other.disk.as_ref().map(|disk| *disk.0.chain());
            let chain = other.node.as_ref().map(|node| *node.log().chain()).or(disk);
            chain.map_or((None, 0), |chain| (Some(chain.term), chain.index))
        });
        if let Some(longer) = ends.filter(|theirs| *theirs > ours).max() {
            self.checks.violation(format!(
                "host {host} gave up the quorum with a log up to {ours:?}, but another log reaches \
                 {longer:?}"
            ));
        }
        self.checks.give_up_behind(before);
    }

    /// Adds one host, and removes another one when the new host votes.
    fn replace(&mut self, comes: u32, goes: Option<u32>) {
        let serving = |node: &&mut SimNode| node.is_serving();
        let leader = self.hosts.iter_mut().find_map(|host| host.node.as_mut().filter(serving));
        let Some(node) = leader else { return };
        let (leads, members) = (node.id().host, node.members().clone());
        let votes = members.voters.iter().any(|voter| voter.host == comes);
        match goes {
            None if votes => {
                let others = self.operator.voters.iter().copied();
                let others: Vec<_> = others.filter(|host| ![comes, leads].contains(host)).collect();
                let goes = self.rng.pick(&others);
                self.operator.voters.retain(|host| *host != goes);
                self.operator.replacing = Some((comes, Some(goes)));
            }
            None => {
                let address = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 9_200);
                // This fails if the host is already a member or the leader has changed.
                drop(node.expect(comes, Place { address, votes: true }));
                if !self.operator.voters.contains(&comes) {
                    self.operator.voters.push(comes);
                }
                if self.host(comes).is_away {
                    self.host_mut(comes).is_away = false;
                    self.start(comes);
                }
            }
            // The leader refuses its own removal, and tells the operator to do this.
            Some(goes) if goes == leads => {
                node.hand_over();
            }
            Some(goes) if members.all().any(|member| member.host == goes) => {
                self.act(leads, |node, now, out| node.dismiss(now, goes, out).map(drop));
            }
            Some(goes) => {
                self.stop(goes);
                self.host_mut(goes).is_away = true;
                self.operator.replacing = None;
                self.operator.replaced += 1;
            }
        }
    }
}
