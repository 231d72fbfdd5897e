//! Injects faults and ends them.

use std::ops::RangeInclusive;

use rialto_consensus::{Change, FrameLog as _, NodeId, Troubles};
use rialto_event_store::Durability;
use rialto_protocol::types::{FrameKind, Nanos};
use rialto_runtime::rng::Rng;

use super::host::{Host, Loss, SimNode};
use super::network::{Line, Network};
use super::world::{Event, World};
use super::{Plan, Sabotage, Trouble};

pub(super) const YEAR: Nanos = Nanos::from_secs(365 * 86_400);

/// A fault with a duration.
#[derive(Clone, Debug)]
pub(super) enum Fault {
    /// No message passes from the first to the second host of these pairs.
    Blocked(Vec<(u32, u32)>),
    /// The payload stream does not reach these hosts.
    Deaf(Vec<u32>),
    /// Messages to this host are slow.
    Slow(u32),
    /// Changed rates of loss, duplication and delay. The values are the rates before the fault, in
    /// thousandths: loss of direct messages, loss on the payload stream, duplicates, delays.
    LossRates(u64, u64, u64, u64),
    /// The disk of this host is full.
    Full(u32),
    /// This host reports that it is unfit.
    Unfit(u32),
}

impl Network {
    /// Draws the rates of loss, duplication and delay that this seed has without faults.
    pub(super) fn draw(rng: &mut Rng, no_repair: bool) -> Self {
        let mut network = Self { no_repair, ..Self::default() };
        network.payload_loss = rng.pick(&[0, 5, 10, 50]);
        network.doubled = rng.pick(&[0, 10]);
        network.late = rng.pick(&[0, 10, 50]);
        network
    }

    fn loss_rates(&self) -> Fault {
        Fault::LossRates(self.loss, self.payload_loss, self.doubled, self.late)
    }
}

impl World {
    /// Injects a random fault, and schedules the next.
    pub(super) fn inject_fault(&mut self) {
        if self.calm || matches!(self.plan.sabotage, Some(Sabotage::Diverge(_))) {
            return;
        }
        if let Some(trouble) = self.plan.only {
            let (soonest, latest) = match trouble {
                Trouble::Kills => (800, 1200),
                Trouble::Lags => (1200, 1500),
                Trouble::Clocks => (200, 600),
            };
            let next = self.rng.millis(soonest, latest);
            self.schedule(next, Event::InjectFault);
            return match trouble {
                Trouble::Kills => self.kill_leader(),
                Trouble::Lags => self.lag(),
                Trouble::Clocks if self.rng.permille(250) => self.kill_leader(),
                Trouble::Clocks => {
                    let hosts = u64::try_from(self.hosts.len()).expect("few");
                    let host = u32::try_from(self.rng.between(1, hosts)).expect("few");
                    self.set_clock(host);
                }
            };
        }
        let next = self.rng.millis(50, 1200);
        self.schedule(next, Event::InjectFault);
        if self.operator.awaits_blackout && 2 * self.now.second() > self.plan.seconds {
            return self.black_out();
        }
        let hosts = u32::try_from(self.hosts.len()).expect("few");
        let any = u32::try_from(self.rng.between(1, hosts.into())).expect("few");
        let leader = self.leader();
        let host = if self.rng.permille(400) { leader.unwrap_or(any) } else { any };
        match self.rng.below(21) {
            0 | 1 => self.crash(host),
            2 => self.lose_power(host),
            3 => self.flip_bit(host),
            4 => {
                let span = self.rng.millis(10, 1500);
                self.host_mut(host).paused_until = self.now.after(span);
            }
            5 => self.isolate(&[host]),
            6 => {
                let inbound = self.rng.permille(500);
                let others = (1..=hosts).filter(|other| *other != host);
                let pair = |other| if inbound { (other, host) } else { (host, other) };
                let pairs = others.map(pair).collect();
                self.suffer(Fault::Blocked(pairs));
            }
            7 => {
                let all = self.rng.permille(300);
                self.suffer(Fault::Deaf(if all { (1..=hosts).collect() } else { vec![host] }));
            }
            8 => self.storm(),
            9 => self.suffer(Fault::Slow(host)),
            10 => self.suffer(Fault::Full(host)),
            11 => self.hand_over(),
            12 => self.change_members(host),
            13 => {
                let troubles = [Troubles::NO_LINK, Troubles::DISK_FULL, Troubles::LAG];
                let troubles = self.rng.pick(&troubles);
                self.host_mut(host).suffer(troubles);
                // Often longer than a leader bears it.
                let span = self.rng.millis(1000, 15_000);
                self.schedule(span, Event::Heal(Fault::Unfit(host)));
            }
            14 => {
                let span = self.rng.millis(100, 3000);
                self.host_mut(host).stalled_until = self.now.after(span);
                // Commits that the stalled disk lacks must survive.
                if self.plan.durability == Durability::Disk && self.rng.permille(500) {
                    let meanwhile = Nanos(self.rng.below(span.0));
                    self.schedule(meanwhile, Event::PowerLoss { host });
                }
            }
            15 => {
                let group: Vec<_> = (1..=hosts).filter(|_| self.rng.permille(500)).collect();
                self.isolate(&group);
            }
            16 => {
                let writes = self.rng.between(1, 40);
                self.host(host).fuse.set(writes);
            }
            17 => self.restart_with_wrong_clock(host),
            18 => self.set_clock(host),
            _ => self.begin_election_storm(),
        }
    }

    /// Cuts these hosts off from the others.
    fn isolate(&mut self, group: &[u32]) {
        let others = self.numbers().filter(|other| !group.contains(other));
        let pairs = others.flat_map(|a| group.iter().flat_map(move |&b| [(a, b), (b, a)]));
        self.suffer(Fault::Blocked(pairs.collect()));
    }

    /// While several changes of the membership pass, the disk of `host` stalls, and its node is
    /// often killed before the disk has them.
    pub(super) fn disturb_changes(&mut self, host: u32) {
        let span = self.rng.millis(100, 2000);
        self.host_mut(host).stalled_until = self.now.after(span);
        if self.rng.permille(500) {
            self.schedule(span, Event::KillAndIsolate { host });
        }
    }

    /// The node is likely to return before its network does.
    pub(super) fn kill_and_isolate(&mut self, host: u32) {
        self.crash(host);
        self.isolate(&[host]);
    }

    /// Sets one clock a year ahead, and restarts all nodes. Only other voters that report their
    /// clocks can tell, so there must always be some.
    fn restart_with_wrong_clock(&mut self, host: u32) {
        let Plan { resizes, blackout, voters, .. } = self.plan;
        let is_second = self.hosts.iter().any(|other| other.ahead == YEAR);
        if !(resizes || blackout || is_second || voters < 3) {
            self.host_mut(host).ahead = YEAR;
            self.numbers().for_each(|host| self.crash(host));
        }
    }

    /// The serving leader of the highest term.
    pub(super) fn serving(&mut self) -> Option<&mut SimNode> {
        let nodes = self.hosts.iter_mut().filter_map(Host::node_mut);
        nodes.filter(|node| node.is_serving()).max_by_key(|node| node.term())
    }

    /// Sets the wall clock of a host to a random time ahead of the simulated time, or behind it.
    fn set_clock(&mut self, host: u32) {
        let span = self.rng.millis(0, 5000);
        let target = self.host_mut(host);
        (target.ahead, target.behind) =
            if span.0.is_multiple_of(3) { (Nanos::ZERO, span) } else { (span, Nanos::ZERO) };
    }

    pub(super) fn leader(&self) -> Option<u32> {
        let leads = |host: &&Host| host.node().is_some_and(SimNode::is_leader);
        self.hosts.iter().find(leads).map(|host| host.id.host)
    }

    fn suffer(&mut self, fault: Fault) {
        match &fault {
            Fault::Blocked(pairs) => self.network.blocked.extend(pairs),
            Fault::Deaf(hosts) => self.network.deaf.extend(hosts),
            Fault::Slow(host) if self.rng.permille(500) => {
                let line = Line::new(self.rng.millis(1, 60), self.rng.pick(&[2, 20, 1_000]));
                self.network.lines.insert(*host, line);
            }
            Fault::Slow(host) => {
                self.network.slow.insert(*host);
            }
            Fault::LossRates(..) | Fault::Unfit(_) => {}
            Fault::Full(host) => {
                if let Some(node) = self.host_mut(*host).node_mut() {
                    node.log_mut().is_full = true;
                }
            }
        }
        let span = self.rng.millis(50, 2000);
        self.schedule(span, Event::Heal(fault));
    }

    /// Ends a fault.
    pub(super) fn heal(&mut self, fault: Fault) {
        match fault {
            Fault::Blocked(pairs) => self.network.blocked.retain(|pair| !pairs.contains(pair)),
            Fault::Deaf(hosts) => self.network.deaf.retain(|host| !hosts.contains(host)),
            Fault::Slow(host) => {
                self.network.slow.remove(&host);
                self.network.lines.remove(&host);
            }
            Fault::Unfit(host) => self.host_mut(host).suffer(Troubles::NONE),
            Fault::LossRates(loss, payload_loss, doubled, late) => {
                let network = &mut self.network;
                (network.loss, network.payload_loss) = (loss, payload_loss);
                (network.doubled, network.late) = (doubled, late);
            }
            Fault::Full(host) => {
                if let Some(node) = self.host_mut(host).node_mut() {
                    node.log_mut().is_full = false;
                }
            }
        }
    }

    /// Ends all faults, and injects no more.
    pub(super) fn heal_all(&mut self) {
        self.calm = true;
        self.network.blocked.clear();
        self.network.deaf.clear();
        self.network.slow.clear();
        self.network.lines.clear();
        self.network.loss = 0;
        self.network.payload_loss = self.network.payload_loss.min(50);
        for host in self.numbers() {
            self.host_mut(host).paused_until = Nanos::ZERO;
            self.host(host).fuse.set(0);
            self.heal(Fault::Full(host));
            self.heal(Fault::Unfit(host));
            self.start(host);
        }
    }

    fn storm(&mut self) {
        let before = self.network.loss_rates();
        self.network.loss = self.rng.between(0, 100);
        self.network.payload_loss = self.rng.between(0, 400);
        self.network.doubled = self.rng.between(0, 100);
        self.network.late = self.rng.between(0, 200);
        self.suffer(before);
    }

    /// Kills the process. Written data stays in the page cache.
    pub(super) fn crash(&mut self, host: u32) {
        if self.host(host).process.is_some() {
            self.stop(host);
            let span = self.rng.millis(20, 2000);
            self.schedule(span, Event::Start { host });
        }
    }

    /// Pauses or slows down one follower, until the next fault of this kind.
    fn lag(&mut self) {
        let hosts = u64::try_from(self.hosts.len()).expect("few");
        let host = u32::try_from(self.rng.between(1, hosts)).expect("few");
        if Some(host) == self.leader() {
            return;
        }
        if self.rng.permille(500) {
            self.host_mut(host).paused_until = self.now.after(Nanos::from_secs(1));
        } else {
            self.network.slow.insert(host);
            self.schedule(Nanos::from_secs(1), Event::Heal(Fault::Slow(host)));
        }
    }

    /// Kills the leader, and restarts it when another node leads.
    fn kill_leader(&mut self) {
        if let Some(leader) = self.leader() {
            self.stop(leader);
            self.killed_at = Some(self.now);
            self.schedule(Nanos::from_millis(600), Event::Start { host: leader });
        }
    }

    /// Simulates a power loss of one machine. If every commit is on disk, it sometimes hits all
    /// machines.
    pub(super) fn lose_power(&mut self, host: u32) {
        let is_durable = self.numbers().all(|it| self.host(it).is_away || self.is_durable(it));
        let all = is_durable && self.rng.permille(300);
        let hosts = u32::try_from(self.hosts.len()).expect("few");
        self.cut_power(if all { 1..=hosts } else { host..=host });
    }

    /// Simulates a power loss of these machines.
    pub(super) fn cut_power(&mut self, hosts: RangeInclusive<u32>) {
        for host in hosts {
            if self.host(host).process.is_some() && (self.is_durable(host) || self.may_lose(host)) {
                self.lose_cache(host);
            }
        }
    }

    fn lose_cache(&mut self, host: u32) {
        self.crash(host);
        let Host { disk, loss, .. } = &mut self.hosts[host as usize - 1];
        disk.as_mut().expect("it was stopped").0.lose_power(&mut self.rng);
        *loss = Loss::Cache.max(*loss);
    }

    /// Simulates a power loss of all machines that keep commits in memory. Every node returns as a
    /// new incarnation.
    fn black_out(&mut self) {
        (self.operator.awaits_blackout, self.operator.has_lost_quorum) = (false, true);
        for host in self.numbers() {
            self.lose_cache(host);
        }
    }

    /// Kills the node and flips a bit on its disk.
    fn flip_bit(&mut self, host: u32) {
        if self.host(host).process.is_none() || !self.may_lose(host) {
            return;
        }
        self.crash(host);
        let mut rng = self.rng.clone();
        let flipped = self.host_mut(host).disk.as_mut().is_some_and(|d| d.0.flip_bit(&mut rng));
        self.rng = rng;
        if flipped {
            self.host_mut(host).loss = Loss::Log;
        }
    }

    /// Whether enough other voters still have all that they acknowledged, so that this host can
    /// lose data.
    pub(super) fn may_lose(&self, host: u32) -> bool {
        let nodes = self.hosts.iter().filter_map(|host| host.node());
        let Some(latest) = nodes.max_by_key(|node| node.committed()) else { return false };
        let members = latest.members();
        let is_survivor = |other: &&Host| other.id.host != host && other.loss == Loss::None;
        let survivors: Vec<_> = self.hosts.iter().filter(is_survivor).collect();
        let others = survivors.iter().filter(|other| members.voters.contains(&other.id));
        let voters = members.voters.len().max(self.plan.voters as usize);
        let enough = others.count() > voters / 2 && self.survive_pending_changes(&survivors);
        enough && !members.is_joint() && !self.plan.removes_voters && !self.plan.resizes
    }

    /// Whether `survivors` are a quorum before and after each change of the members that none of
    /// them has applied as a voter. Raft counts votes by the applied members, and may yet commit a
    /// change that is in any log.
    fn survive_pending_changes(&self, survivors: &[&Host]) -> bool {
        let have_quorum = |voters: &[NodeId]| {
            survivors.iter().filter(|host| voters.contains(&host.id)).count() > voters.len() / 2
        };
        let states = survivors.iter().filter_map(|host| {
            let (_, file) = host.files();
            file.state.members.voters.contains(&host.id).then_some(&file.state)
        });
        let Some(known) = states.max_by_key(|state| state.members_index) else { return false };
        let lack_outgoing = known.members.is_joint() && !have_quorum(&known.members.outgoing);
        if lack_outgoing || !have_quorum(&known.members.voters) {
            return false;
        }
        for host in &self.hosts {
            let (log, _) = host.files();
            let mut voters = known.members.voters.clone();
            for index in known.members_index + 1..=log.chain().index {
                if log.header(index).is_none_or(|it| it.kind != FrameKind::ConfChange as u8) {
                    continue;
                }
                for change in log.payload(index).and_then(Change::read).unwrap_or_default() {
                    change_voters(&mut voters, change);
                }
                if !have_quorum(&voters) {
                    return false;
                }
            }
        }
        true
    }

    fn hand_over(&mut self) {
        let Some(voters) = self.serving().map(|node| node.members().voters.clone()) else { return };
        let to = self.rng.pick(&voters);
        self.serving().expect("seen above").transfer(to);
    }

    /// Removes a member, which then asks to join again.
    fn change_members(&mut self, host: u32) {
        let id = self.host(host).id;
        let voters = self.plan.voters;
        let removes_voters = self.plan.removes_voters;
        let resizes = self.plan.resizes;
        let Some(node) = self.serving().filter(|node| node.id() != id && !resizes) else { return };
        let members = node.members();
        let leader = node.id().host;
        let is_complete = members.voters.len() == voters as usize;
        if members.learners.contains(&id)
            || (removes_voters && is_complete && members.voters.contains(&id))
        {
            node.propose_changes(&[Change::Remove(id)]);
            self.cycle(leader);
        }
    }
}

/// Applies a change of the members to a list of voters.
fn change_voters(voters: &mut Vec<NodeId>, change: Change) {
    match change {
        Change::Found(node) => *voters = vec![node],
        Change::Voter(node) => {
            if !voters.contains(&node) {
                voters.push(node);
            }
        }
        Change::Remove(node)
        | Change::Dismiss(node)
        | Change::Learner(node)
        | Change::Newcomer(node, _) => voters.retain(|voter| *voter != node),
    }
}
