//! The simulated cluster: its hosts, the messages between them, and the loop over all events.

use std::collections::BTreeMap;
use std::rc::Rc;

use rialto_consensus::{
    ControlState, FrameLog, Members, Moment, Node, NodeFailure, Settings, Timing,
};
use rialto_event_store::Durability;
use rialto_protocol::types::{ClusterKey, Nanos};
use twox_hash::XxHash3_64;

use super::checks::Checks;
use super::disk::{SimControl, SimLog};
use super::faults::Fault;
use super::host::Host;
use super::images::{Image, SimImages};
use super::machine::Machine;
use super::network::{Network, Outbox};
use super::operator::Operator;
use super::{Outcome, Plan, Sabotage};
use crate::rng::Rng;

/// Time after the last fault within which all nodes must converge.
const CALM: Nanos = Nanos::from_secs(5);
/// Time for a repair that is under way at the end of that time.
const REPAIR: Nanos = Nanos::from_millis(100);
/// Size of the staging area of a simulated node: small, so that it is sometimes full.
const STAGING_BYTES: usize = 8 << 10;
/// Wall clock time at the start.
const START: Nanos = Nanos::from_secs(1_772_461_800);
/// Minimum and maximum number of frames between two images of a node.
const IMAGE_FRAMES: (u64, u64) = (20, 200);
/// Maximum number of events per simulated second: ten times the largest observed value.
const EVENTS_PER_SECOND_MAX: u64 = 200_000;

pub(super) type SimNode = Node<SimLog, SimControl>;

#[derive(Clone, Debug)]
pub(super) enum Event {
    Deliver { host: u32, message: Rc<[u8]> },
    Wake { host: u32 },
    EndOfBurst { host: u32 },
    Synced { host: u32, life: u32 },
    PowerLoss { host: u32 },
    Orders,
    Strike,
    Heal(Fault),
    Start { host: u32 },
    Operate,
}

/// A cluster with its network, events and checks.
#[derive(Debug)]
pub(super) struct World {
    pub(super) plan: Plan,
    pub(super) rng: Rng,
    pub(super) hosts: Vec<Host>,
    pub(super) network: Network,
    pub(super) now: Nanos,
    pub(super) checks: Checks,
    events: BTreeMap<(Nanos, u64), Event>,
    scheduled: u64,
    pub(super) next_order: u64,
    pub(super) calm: bool,
    /// Time at which the leader was killed; `None` once another one serves.
    pub(super) killed_at: Option<Nanos>,
    gaps: Vec<Nanos>,
    /// Time of the last commit on any node, and its log time.
    committed_at: Option<(Nanos, Nanos)>,
    stall: Nanos,
    jump: Nanos,
    /// Hash of all events so far.
    trace: u64,
    incarnations: u64,
    images: u64,
    pub(super) operator: Operator,
}

impl World {
    pub(super) fn new(plan: Plan) -> Self {
        let mut rng = Rng::new(plan.seed);
        let network = if plan.only.is_some() {
            Network::default()
        } else {
            Network::draw(&mut rng, plan.sabotage == Some(Sabotage::NoRepair))
        };
        let mut world = Self {
            hosts: Vec::new(),
            network,
            now: Nanos::ZERO,
            checks: Checks::default(),
            events: BTreeMap::new(),
            scheduled: 0,
            next_order: 1,
            calm: false,
            killed_at: None,
            gaps: Vec::new(),
            committed_at: None,
            stall: Nanos::ZERO,
            jump: Nanos::ZERO,
            trace: 0,
            incarnations: 0,
            images: 0,
            operator: Operator::new(&plan),
            rng,
            plan,
        };
        let voters: Vec<_> = (1..=world.plan.voters).collect();
        let learners: Vec<_> = (1..=world.plan.learners).map(|l| world.plan.voters + l).collect();
        for host in voters.iter().chain(&learners) {
            let members = Members::first(&voters, &learners);
            let control = ControlState { term: 0, vote: 0, members, members_index: 0 };
            world.hosts.push(Host::new(*host, (SimLog::new(), SimControl(control))));
            world.start(*host);
        }
        if world.plan.replaces {
            // The spare host starts once an operator has added it.
            let spare = world.plan.voters + world.plan.learners + 1;
            let control = ControlState {
                term: 0,
                vote: 0,
                members: Members::first(&voters, &learners),
                members_index: 0,
            };
            world.hosts.push(Host::new(spare, (SimLog::new(), SimControl(control))));
            world.hosts[spare as usize - 1].is_away = true;
        }
        if world.plan.replaces || world.plan.blackout {
            world.schedule(Nanos::from_millis(700), Event::Operate);
        }
        world.schedule(Nanos::from_millis(1), Event::Orders);
        world.schedule(Nanos::from_millis(500), Event::Strike);
        world
    }

    /// Runs the simulation, and checks the result.
    pub(super) fn run(mut self) -> Outcome {
        let end = Nanos::from_secs(self.plan.seconds);
        self.run_until(end);
        self.heal_all();
        self.run_until(end.after(CALM));
        // Some payloads are still lost, so a node may be in the middle of a repair just now.
        let converged = self.has_converged() || {
            self.run_until(self.now.after(REPAIR));
            self.has_converged()
        };
        self.checks.orders_are_in_the_log_once();
        let hosts = self.hosts.iter();
        let describe = |host: &Host| {
            let members = host.node.as_ref().map(Node::members);
            let end = host.node.as_ref().map(|node| node.log().chain().index);
            format!("{} {:?} log to {end:?} {members:?}", host.id, host.node)
        };
        let nodes = if converged { Vec::new() } else { hosts.clone().map(describe).collect() };
        Outcome {
            converged,
            nodes,
            committed: self.checks.committed(),
            acknowledged: self.checks.acknowledged(),
            terms: self.checks.terms(),
            cuts: hosts.clone().map(|host| host.cuts).sum(),
            fetches: hosts.map(|host| host.fetches).sum(),
            incarnations: self.incarnations,
            images: self.images,
            given_up: self.checks.given_up(),
            refounded: self.operator.refounded,
            replaced: self.operator.replaced,
            halted: self.hosts.iter().filter(|h| h.has_halted).map(|h| h.id.host).collect(),
            gaps: self.gaps,
            stall: self.stall,
            jump: self.jump,
            trace: self.trace,
            violations: self.checks.violations,
        }
    }

    pub(super) fn run_until(&mut self, end: Nanos) {
        let budget = (end.second() + 1) * EVENTS_PER_SECOND_MAX;
        while let Some(entry) = self.events.first_entry().filter(|entry| entry.key().0 < end) {
            let ((time, number), event) = entry.remove_entry();
            self.now = time;
            if !self.checks.violations.is_empty() || number > budget {
                break; // Only the first violation matters.
            }
            self.happen(event);
        }
        if self.scheduled > budget {
            self.checks.violation(format!(
                "more than {budget} events: the nodes repeat something without end"
            ));
        }
        self.now = end;
    }

    pub(super) fn schedule(&mut self, after: Nanos, event: Event) {
        self.scheduled += 1;
        self.events.insert((self.now.after(after), self.scheduled), event);
    }

    fn happen(&mut self, event: Event) {
        self.trace = XxHash3_64::oneshot_with_seed(self.trace, &self.now.0.to_le_bytes());
        match event {
            Event::Deliver { host, message } => {
                self.trace = XxHash3_64::oneshot_with_seed(self.trace, &message);
                if self.is_awake(host, || Event::Deliver { host, message: Rc::clone(&message) }) {
                    self.deliver(host, &message);
                }
            }
            Event::EndOfBurst { host } => {
                if self.is_awake(host, || Event::EndOfBurst { host }) {
                    self.act(host, SimNode::do_work);
                }
            }
            Event::Synced { host, .. } if self.host(host).stalled_until > self.now => {
                self.schedule(self.host(host).stalled_until.since(self.now), event);
            }
            Event::PowerLoss { .. } if self.calm => {}
            Event::PowerLoss { host } => self.lose_power(host),
            Event::Wake { host } => {
                if self.host(host).wake == self.now && self.is_awake(host, || Event::Wake { host })
                {
                    self.act(host, SimNode::do_work);
                }
            }
            Event::Synced { host, life } => {
                if self.host(host).life == life && self.host(host).node.is_some() {
                    self.act(host, |node, now, out| {
                        node.log_mut().sync_done();
                        node.do_work(now, out)
                    });
                }
            }
            Event::Orders => self.enter_orders(),
            Event::Strike => self.strike(),
            Event::Heal(fault) => self.heal(fault),
            Event::Start { host } => self.start(host),
            Event::Operate => self.operate(),
        }
    }

    /// Gives a node a message: alone, or in a burst with those that follow soon.
    fn deliver(&mut self, host: u32, message: &[u8]) {
        if self.rng.permille(500) {
            return self.act(host, |node, now, out| node.receive(now, message, out));
        }
        self.act(host, |node, now, out| node.take(now, message, out));
        let span = Nanos::from_micros(self.rng.below(200));
        self.schedule(span, Event::EndOfBurst { host });
    }

    /// Whether the host is not paused. Otherwise schedules the event for the end of the pause.
    fn is_awake(&mut self, host: u32, again: impl FnOnce() -> Event) -> bool {
        let until = self.host(host).paused_until;
        if until > self.now {
            self.schedule(until.since(self.now), again());
            self.host_mut(host).wake = until;
        }
        until <= self.now
    }

    pub(super) fn host(&self, host: u32) -> &Host {
        &self.hosts[host as usize - 1]
    }

    pub(super) fn host_mut(&mut self, host: u32) -> &mut Host {
        &mut self.hosts[host as usize - 1]
    }

    /// Lets a node act, sends its messages, and checks the result.
    pub(super) fn act(
        &mut self,
        host: u32,
        what: impl FnOnce(&mut SimNode, Moment, &mut Outbox) -> Result<(), NodeFailure>,
    ) {
        let now = Moment {
            monotonic: self.now,
            wall: START.after(self.now).after(self.host(host).ahead),
        };
        let mut out = Outbox::default();
        let Some(node) = self.host_mut(host).node.as_mut() else { return };
        let result = what(node, now, &mut out);
        self.dispatch(host, out);
        let committed = self.checks.committed();
        self.observe(host);
        if self.checks.committed() > committed {
            self.note_commit(host);
        }
        match result {
            Ok(()) if self.host(host).machine.has_diverged => self.halt(host),
            Ok(()) => self.schedule_wake(host),
            Err(NodeFailure::Store(_)) => {
                self.stop(host);
                let until = self.rng.millis(100, 1000);
                self.schedule(until, Event::Start { host });
            }
            Err(NodeFailure::Moved { .. }) => {
                self.stop(host);
                self.move_in(host);
                self.schedule(Nanos::from_millis(5), Event::Start { host });
            }
            Err(NodeFailure::Astray { .. }) => self.halt(host),
            Err(NodeFailure::Refounded { index, .. }) => {
                self.stop(host);
                self.has_refounded(host, index);
                self.schedule(Nanos::from_millis(5), Event::Start { host });
            }
            Err(failure) => {
                let id = self.host(host).id;
                self.checks.violation(format!("node {id} stopped: {failure}"));
            }
        }
    }

    /// Records the time of a commit that is new to the cluster.
    fn note_commit(&mut self, host: u32) {
        let node = self.host(host).node.as_ref().expect("it has just acted");
        let time = node.log().header(node.committed()).expect("committed").time;
        if let Some((before, last)) = self.committed_at.replace((self.now, time)) {
            let (passed, moved) = (self.now.since(before), time.since(last));
            let tenth = Nanos(passed.0 / 10);
            let further = moved.since(passed.after(tenth));
            self.jump = self.jump.max(further).max(passed.since(tenth).since(moved));
            self.stall = self.stall.max(passed);
        }
    }

    fn dispatch(&mut self, from: u32, out: Outbox) {
        for (to, message) in out.0 {
            let message: Rc<[u8]> = message.into();
            let everyone = 1..=u32::try_from(self.hosts.len()).expect("few");
            let hosts = to.map_or(everyone, |to| to..=to);
            for host in hosts.filter(|host| *host != from) {
                let way = (from, host);
                let delays = self.network.delays(way, to.is_none(), &message, &mut self.rng);
                for delay in delays {
                    let message = Rc::clone(&message);
                    self.schedule(delay, Event::Deliver { host, message });
                }
            }
        }
    }

    fn observe(&mut self, host: u32) {
        let staging_max = STAGING_BYTES;
        let Self { hosts, checks, plan, .. } = self;
        let Host {
            id,
            node,
            machine,
            proposed,
            life,
            cuts,
            fetches,
            images,
            stale,
            next_image,
            ..
        } = &mut hosts[host as usize - 1];
        let Some(node) = node else { return };
        (*cuts, *fetches) = (node.counters().cuts, node.counters().fetches);
        if node.is_leader() {
            checks.leads(node.term(), *id);
        }
        if node.staged_bytes() > staging_max {
            checks.violation(format!("node {id} has staged {} bytes", node.staged_bytes()));
        }
        if let Some(index) = node.log().breach {
            checks.violation(format!("node {id} has frame {index} without its payload"));
            return;
        }
        while machine.applied < node.committed() {
            let index = machine.applied + 1;
            let header = node.log().header(index).expect("committed");
            let payload = node.log().payload(index).expect("committed");
            checks.commits(*id, &header, payload);
            if !checks.violations.is_empty() {
                return;
            }
            let has_diverged = plan.sabotage == Some(Sabotage::Astray(host));
            let skips = (plan.sabotage == Some(Sabotage::SkipCommand) && host == 1) || has_diverged;
            let events = machine.apply(&header, payload, skips);
            if !has_diverged {
                checks.derives(*id, index, events);
            }
        }
        if let Some(sample) = machine.sample() {
            node.has_come_to(sample);
        }
        let takes_images = !matches!(plan.sabotage, Some(Sabotage::Astray(_)));
        if takes_images && machine.applied >= *next_image && machine.applied > 0 {
            *next_image = machine.applied + self.rng.between(IMAGE_FRAMES.0, IMAGE_FRAMES.1);
            checks.images(*id, machine.applied, machine.events(), machine.state_hash());
            let chain = node.log().chain_at(machine.applied).expect("just applied");
            let mut state = machine.state();
            if plan.sabotage == Some(Sabotage::StaleImages) {
                state = stale.replace(state.clone()).unwrap_or(state);
            }
            let (members, members_index) = (node.members().clone(), node.members_index());
            let gone = images.keep(Image { chain, state, members, members_index });
            if gone > 0 {
                node.log_mut().retire(gone);
            }
        }
        while let Some((index, term, _)) = proposed.front()
            && *index <= node.committed()
        {
            let is_ours = node.log().header(*index).is_some_and(|h| u64::from(h.term) == *term);
            let (_, _, orders) = proposed.pop_front().expect("seen above");
            if is_ours {
                checks.acknowledge(&orders);
            }
        }
        if node.is_serving()
            && let Some(killed_at) = self.killed_at.take()
        {
            self.gaps.push(self.now.since(killed_at));
        }
        if std::mem::take(&mut node.log_mut().wants_sync) {
            let event = Event::Synced { host, life: *life };
            let slow = self.rng.permille(20);
            let after = if slow { self.rng.millis(5, 50) } else { self.rng.millis(0, 2) };
            self.schedule(after, event);
        }
    }

    fn schedule_wake(&mut self, host: u32) {
        let now = self.now;
        let Some(node) = &self.host(host).node else { return };
        let due = node.due().max(now.after(Nanos(1)));
        if due < self.host(host).wake || self.host(host).wake <= now {
            self.host_mut(host).wake = due;
            self.schedule(due.since(now), Event::Wake { host });
        }
    }

    /// Starts a node from its disk.
    pub(super) fn start(&mut self, host: u32) {
        let (seed, plan) = (self.plan.seed, self.plan.clone());
        let voters = self.operator.voters.clone();
        let ahead = self.host(host).ahead;
        let now = Moment { monotonic: self.now, wall: START.after(self.now).after(ahead) };
        let is_earlier_release = plan.mixes_releases && self.rng.permille(500);
        let target = self.host_mut(host);
        if target.has_halted || target.is_away {
            return;
        }
        let Some((mut log, mut control)) = target.disk.take() else { return };
        let image = target.images.newest(|end| log.chain_at(end.index) == Some(*end));
        // Frames in an image are committed.
        if let Some(image) = &image {
            log.commit(image.chain.index.max(log.committed()));
        }
        if std::mem::take(&mut target.has_lost) && plan.sabotage != Some(Sabotage::KeepIdentity) {
            // A new incarnation knows no members and has never voted.
            target.id = target.id.next();
            let learners: Vec<_> = (1..=plan.learners).map(|l| plan.voters + l).collect();
            let first: Vec<_> = (1..=plan.voters).collect();
            let members = Members::first(&first, &learners);
            // Changes of the membership before the beginning of the log are not applied again.
            control.0.vote = 0;
            let known = control.0.members_index.min(log.chain().index);
            control.0.members_index = known;
            if log.base().0 == 0 {
                control.0 = ControlState { members, members_index: 0, ..control.0 };
            }
        }
        if plan.durability == Durability::Disk {
            log.sync_now();
        }
        log.is_full = false;
        let unbounded = plan.sabotage == Some(Sabotage::UnboundedStaging);
        let settings = Settings {
            cluster: 7,
            key: ClusterKey::new([7; ClusterKey::BYTES]),
            id: target.id,
            voters,
            supports: 1,
            learners: (1..=plan.learners).map(|l| plan.voters + l).collect(),
            payload: plan.payload,
            durability: plan.durability,
            campaigns: true,
            observes: false,
            timing: Timing::default(),
            staging_bytes_max: if unbounded { usize::MAX } else { STAGING_BYTES },
            seed,
        };
        let gives = plan.sabotage != Some(Sabotage::NoImages);
        let images = if gives { target.images.clone() } else { SimImages::default() };
        let node = Node::new(settings, log, Box::new(images), control, now);
        let mut node = node.expect("settings that raft takes");
        if is_earlier_release {
            node.imitate_earlier_release();
        }
        #[cfg(test)]
        {
            node.never_holds_back = plan.sabotage == Some(Sabotage::NeverHoldBack);
            node.forgets_votes = plan.sabotage == Some(Sabotage::ForgetVotes);
        }
        target.node = Some(node);
        target.tell_fitness();
        target.life += 1;
        target.machine =
            image.as_ref().map_or_else(Machine::new, |image| Machine::from_state(&image.state));
        target.next_image = target.machine.applied + IMAGE_FRAMES.0;
        target.proposed.clear();
        (target.announced, target.wake, target.paused_until) = (0, Nanos::ZERO, Nanos::ZERO);
        if let Some(image) = image {
            let Host { id, machine, .. } = target;
            let (id, events, state) = (*id, machine.events(), machine.state_hash());
            self.checks.images(id, image.chain.index, events, state);
        }
        self.schedule_wake(host);
    }

    /// After an image was received, the node's log begins after the image.
    fn move_in(&mut self, host: u32) {
        let target = self.host_mut(host);
        let Some(Image { chain, members, members_index, .. }) = target.images.installed() else {
            return;
        };
        let Some((log, control)) = &mut target.disk else { return };
        *log = SimLog::behind(chain);
        if members_index > control.0.members_index {
            control.0 = ControlState { members, members_index, ..control.0.clone() };
        }
        self.images += 1;
    }

    /// Kills a node. Its page cache remains.
    pub(super) fn stop(&mut self, host: u32) {
        let host = self.host_mut(host);
        if let Some(node) = host.node.take() {
            host.disk = Some(node.into_parts());
        }
    }

    /// Stops a node for good, because its state differs from that of most nodes.
    fn halt(&mut self, host: u32) {
        self.stop(host);
        self.host_mut(host).has_halted = true;
    }

    /// Records that a node lost frames that it may have acknowledged.
    pub(super) fn lose_identity(&mut self, host: u32) {
        if !std::mem::replace(&mut self.host_mut(host).has_lost, true) {
            self.incarnations += 1;
        }
    }

    /// Whether all nodes run, have the right roles, and have committed equal frames to equal
    /// states.
    fn has_converged(&mut self) -> bool {
        let all = self.checks.committed();
        let voters = self.plan.voters;
        let is_part = |host: &&Host| !host.has_halted && !host.is_away;
        let same = self.hosts.iter().filter(is_part).all(|host| {
            let Some(node) = &host.node else { return false };
            // The last frames can still be in flight.
            node.committed() + 8 >= all
                && node.members().all().any(|member| member == host.id)
                && node.members().voters.len() == voters as usize
        });
        let running = || self.hosts.iter().filter(is_part);
        let longest = running().map(|host| host.machine.applied).max();
        let hashes = running().filter(|host| Some(host.machine.applied) == longest);
        let hashes: Vec<_> = hashes.map(|host| host.machine.state_hash()).collect();
        if hashes.windows(2).any(|pair| pair[0] != pair[1]) {
            self.checks.violation("engines with equal logs have different states".to_owned());
        }
        same
    }
}
