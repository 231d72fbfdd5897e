//! Simulated operators. They give up a quorum that was lost in a power loss of all machines, and
//! add and remove hosts. They repeat their commands until these succeed, whichever node
//! leads.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddrV4};

use rialto_consensus::{FrameLog as _, Members};
use rialto_control_plane::requests::Request;
use rialto_node::ReplicaLog as _;
use rialto_protocol::types::Nanos;

use super::disk::SimLog;
use super::host::Loss;
use super::images::SimImages;
use super::world::{Event, World};
use super::{Plan, Sabotage};

/// Interval between two attempts.
const INTERVAL: Nanos = Nanos::from_millis(200);
const VOTERS_MAX: u32 = 5;

/// Progress of the operators.
#[derive(Debug)]
pub(super) struct Operator {
    /// The voting hosts in the nodes' configuration files.
    pub(super) voters: Vec<u32>,
    /// Number of hosts that are not in the cluster at first.
    pub(super) spares: u32,
    /// Whether all machines lost their power, so that the quorum is lost.
    pub(super) has_lost_quorum: bool,
    /// Whether this power loss is still to come.
    pub(super) awaits_blackout: bool,
    pub(super) refounded: u64,
    pub(super) replaced: u64,
    /// Hosts that were added and do not vote yet.
    coming: Vec<u32>,
    /// Hosts to remove after that, the last first.
    going: Vec<u32>,
}

impl Operator {
    pub(super) fn new(plan: &Plan) -> Self {
        let to_grow = if plan.resizes { VOTERS_MAX.saturating_sub(plan.voters) } else { 0 };
        Self {
            voters: (1..=plan.voters).collect(),
            spares: to_grow.max(plan.replaces.into()),
            has_lost_quorum: false,
            awaits_blackout: plan.blackout,
            refounded: 0,
            replaced: 0,
            coming: Vec::new(),
            going: Vec::new(),
        }
    }
}

impl World {
    /// Gives the next command, if there is one to do.
    pub(super) fn operate(&mut self) {
        self.schedule(INTERVAL, Event::Operate);
        if self.operator.has_lost_quorum {
            return self.give_up_quorum();
        }
        let Some(node) = self.serving() else { return };
        let leader = node.id().host;
        let members = node.members().clone();
        self.operator.coming.retain(|host| members.voters.iter().all(|voter| voter.host != *host));
        if !self.operator.coming.is_empty() {
            for host in self.operator.coming.clone() {
                let address = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 9_200);
                self.request(leader, Request::Add { host, address, votes: true });
            }
        } else if let Some(&host) = self.operator.going.last() {
            self.remove(host, leader, &members);
        } else if self.plan.replaces && self.operator.replaced == 0 {
            self.plan_change(1, 1);
        } else if self.plan.resizes && !self.calm && self.rng.permille(200) {
            let now = self.operator.voters.len();
            let wanted = self.rng.pick(&[1_usize, 2, 3, 3, 5, 5]);
            self.plan_change(wanted.saturating_sub(now), now.saturating_sub(wanted));
        }
    }

    /// A refusal is not read: the operator checks the members, and asks again.
    pub(super) fn request(&mut self, host: u32, request: Request) {
        if let Some(process) = &self.host(host).process {
            process.replica.request(request);
        }
    }

    /// Starts this many spare hosts, and chooses voters to remove once they vote.
    fn plan_change(&mut self, more: usize, fewer: usize) {
        let mut staying = self.operator.voters.clone();
        for _ in 0..fewer {
            let host = self.rng.pick(&staying);
            staying.retain(|other| *other != host);
            self.operator.going.push(host);
        }
        if more + fewer > 1 {
            let host = self.rng.pick(&staying);
            self.disturb_changes(host);
        }
        let spares = self.numbers().filter(|host| self.host(*host).is_away);
        self.operator.coming = spares.take(more).collect();
        self.operator.voters.extend(&self.operator.coming);
        for host in self.operator.coming.clone() {
            self.host_mut(host).is_away = false;
            self.start(host);
        }
    }

    fn remove(&mut self, host: u32, leader: u32, members: &Members) {
        self.operator.voters.retain(|voter| *voter != host);
        if host == leader {
            // The leader refuses its own removal, and tells the operator to do this.
            self.request(leader, Request::Transfer);
        } else if members.all().any(|member| member.host == host) {
            self.request(leader, Request::Remove { host });
            if !self.calm && self.rng.permille(300) {
                let writes = self.rng.between(2, 3);
                self.host(leader).fuse.set(writes);
            }
        } else {
            self.stop(host);
            let gone = self.host_mut(host);
            (gone.is_away, gone.loss, gone.images) = (true, Loss::Log, SimImages::default());
            gone.disk.as_mut().expect("it was stopped").0 = SimLog::new();
            self.operator.going.pop();
            self.operator.replaced += u64::from(self.plan.replaces);
        }
    }

    /// Asks all nodes at once to give up the quorum, as a parallel shell does. One may accept.
    fn give_up_quorum(&mut self) {
        let in_haste = self.plan.sabotage == Some(Sabotage::Haste);
        let end = |host| self.host(host).node().map(|node| node.status(self.now).last);
        let is_lost = |host: &u32| self.host(*host).is_away || (in_haste && end(*host).is_none());
        let lost: BTreeSet<_> = self.numbers().filter(is_lost).collect();
        if self.numbers().any(|host| end(host).is_none() && !lost.contains(&host)) {
            return;
        }
        for host in self.numbers() {
            self.request(host, Request::RecoverQuorum { lost: lost.clone() });
        }
    }

    /// Checks that the node that gave up the quorum, with a log up to `index`, had the longest log.
    pub(super) fn has_refounded(&mut self, host: u32, index: u64) {
        if !std::mem::take(&mut self.operator.has_lost_quorum) {
            self.checks.violation(format!("host {host} gave up the quorum a second time"));
        }
        self.operator.refounded += 1;
        let target = self.host_mut(host);
        // The replica syncs its log when it closes.
        target.disk.as_mut().expect("it was stopped").0.sync_now();
        // Ignore the frame that records the new membership.
        let log = &target.disk.as_ref().expect("it was stopped").0;
        let before = index - 1;
        let ours = (log.chain_at(before).map(|chain| chain.term), before);
        // A removed host is no member, and may have kept frames that all members have lost.
        let others = self.hosts.iter().filter(|other| other.id.host != host && !other.is_away);
        let ends = others.map(|other| {
            let disk = other.disk.as_ref().map(|disk| *disk.0.chain());
            let chain = other.node().map(|node| *node.log().chain()).or(disk);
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
}
