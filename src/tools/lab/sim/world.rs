//! The simulated cluster: its hosts, the messages between them, and the loop over all events.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::rc::Rc;

use rialto_consensus::{FrameLog, Moment, Node, NodeFailure};
use rialto_event_store::Durability;
use rialto_node::ReplicaLog as _;
use rialto_protocol::types::{FrameKind, Nanos};
use rialto_runtime::rng::Rng;
use twox_hash::XxHash3_64;

use super::checks::Checks;
use super::elections::ElectionStorm;
use super::faults::Fault;
use super::host::Host;
use super::images::Image;
use super::machine::{order_number, records};
use super::network::{Network, asks_for_vote};
use super::operator::Operator;
use super::{Outcome, Plan, Sabotage};

/// Time before the first fault, in which the hosts join.
const FOUNDING: Nanos = Nanos::from_millis(800);
/// No clock that the nodes may trust is further ahead.
const AHEAD_MAX: Nanos = Nanos::from_secs(20);
/// Time after the last fault within which all nodes must converge.
const CALM: Nanos = Nanos::from_secs(7);
/// Time for one host to join again.
const REJOIN: Nanos = Nanos::from_secs(3);
/// Time for a repair that is under way at the end of that time.
const REPAIR: Nanos = Nanos::from_millis(100);
/// Size of the staging area of a simulated node: small, so that it is sometimes full.
const STAGING_BYTES: usize = 8 << 10;
/// Wall clock time at the start.
const START: Nanos = Nanos::from_secs(1_772_461_800);
/// Minimum and maximum number of frames between two images of a node.
pub(super) const IMAGE_FRAMES: (u64, u64) = (20, 200);
/// Maximum number of events per simulated second: ten times the largest observed value.
const EVENTS_PER_SECOND_MAX: u64 = 200_000;

#[derive(Clone, Debug)]
pub(super) enum Event {
    Deliver { host: u32, message: Rc<[u8]> },
    Wake { host: u32 },
    EndOfBurst { host: u32 },
    Synced { host: u32, starts: u32 },
    PowerLoss { host: u32 },
    KillAndIsolate { host: u32 },
    Isolate { host: u32 },
    Restart { host: u32 },
    Orders,
    InjectFault,
    Heal(Fault),
    Start { host: u32 },
    Operate,
    TurnDay,
    RecordNights,
    Decay,
}

/// A cluster with its network, events and checks.
#[derive(Debug)]
pub(super) struct World {
    pub(super) plan: Plan,
    pub(super) rng: Rng,
    pub(super) hosts: Vec<Host>,
    pub(super) network: Network,
    /// Size of the staging area of the hosts that start from now on.
    pub(super) staging_bytes: usize,
    /// Size of the packets with which these hosts test their paths.
    pub(super) probed_mtu: Option<usize>,
    pub(super) now: Nanos,
    pub(super) checks: Checks,
    events: BTreeMap<(Nanos, u64), Event>,
    scheduled: u64,
    pub(super) next_order: u64,
    pub(super) calm: bool,
    pub(super) is_night: bool,
    /// Whether a host was put back to an earlier image of its disk.
    pub(super) has_old_image: bool,
    pub(super) election_storm: ElectionStorm,
    /// Time at which the leader was killed; `None` once another one serves.
    pub(super) killed_at: Option<Nanos>,
    gaps: Vec<Nanos>,
    /// Time of the last commit on any node, and its log time.
    committed_at: Option<(Nanos, Nanos)>,
    stall: Nanos,
    jump: Nanos,
    /// Hash of all events so far.
    trace: u64,
    pub(super) incarnations: u64,
    pub(super) images: u64,
    pub(super) operator: Operator,
}

impl World {
    pub(super) fn new(plan: Plan) -> Self {
        // Commands that have waited for room leave in full frames, and staging must hold one.
        let staging_bytes = if plan.has_little_room() { 2 * STAGING_BYTES } else { STAGING_BYTES };
        let mut rng = Rng::new(plan.seed);
        let network = if plan.only.is_some() {
            Network::default()
        } else {
            Network::draw(&mut rng, plan.sabotage == Some(Sabotage::NoRepair))
        };
        let mut world = Self {
            hosts: Vec::new(),
            network,
            staging_bytes,
            probed_mtu: None,
            now: Nanos::ZERO,
            checks: Checks::default(),
            events: BTreeMap::new(),
            scheduled: 0,
            next_order: 1,
            calm: false,
            is_night: false,
            has_old_image: false,
            election_storm: ElectionStorm::default(),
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
        #[cfg(test)]
        rialto_consensus::sabotage::FLAW.set(match world.plan.sabotage {
            Some(Sabotage::Flaw(flaw)) => Some(flaw),
            _ => None,
        });
        // Spare hosts start once an operator has added them.
        let listed = world.plan.voters + world.plan.learners;
        for host in 1..=listed + world.operator.spares {
            world.hosts.push(Host::new(host, host > listed));
            world.start(host);
        }
        world.schedule(FOUNDING, Event::Operate);
        world.schedule(Nanos::from_millis(1), Event::Orders);
        world.schedule(FOUNDING, Event::InjectFault);
        if world.plan.has_nights() {
            for event in [Event::TurnDay, Event::RecordNights, Event::Decay] {
                world.schedule(FOUNDING, event);
            }
        }
        world
    }

    /// Runs the simulation, and checks the result.
    pub(super) fn run(mut self) -> Outcome {
        let end = Nanos::from_secs(self.plan.seconds);
        self.run_until(end);
        self.heal_all();
        self.run_until(end.after(CALM));
        if self.plan.has_nights() && self.has_converged() && self.restore_old_image() {
            self.run_until(self.now.after(REJOIN));
        }
        // Some payloads are still lost, so a node may be in the middle of a repair just now.
        let converged = self.has_converged() || {
            self.run_until(self.now.after(REPAIR));
            self.has_converged()
        };
        self.checks.orders_are_in_the_log_once();
        let hosts = self.hosts.iter();
        let describe = |host: &Host| {
            let members = host.node().map(Node::members);
            let end = host.node().map(|node| node.log().chain().index);
            format!("{} {:?} log to {end:?} {members:?}", host.id, host.node())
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
            self.handle(event);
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

    fn handle(&mut self, event: Event) {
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
                    self.cycle(host);
                }
            }
            Event::Synced { host, .. } if self.host(host).stalled_until > self.now => {
                self.schedule(self.host(host).stalled_until.since(self.now), event);
            }
            Event::PowerLoss { .. } | Event::KillAndIsolate { .. } if self.calm => {}
            Event::KillAndIsolate { host } => self.kill_and_isolate(host),
            Event::PowerLoss { host } => self.lose_power(host),
            Event::Wake { host } => {
                if self.host(host).wake == self.now && self.is_awake(host, || Event::Wake { host })
                {
                    self.cycle(host);
                }
            }
            Event::Synced { host, starts } => {
                if self.host(host).starts == starts
                    && let Some(node) = self.host_mut(host).node_mut()
                {
                    node.log_mut().sync_done();
                    self.cycle(host);
                }
            }
            Event::Isolate { host } => self.network.isolated = Some(host),
            Event::Restart { host } => self.restart_quickly(host),
            Event::Orders => self.enter_orders(),
            Event::InjectFault => self.inject_fault(),
            Event::Heal(fault) => self.heal(fault),
            Event::Start { host } => self.start(host),
            Event::Operate => self.operate(),
            Event::TurnDay => self.turn_day(),
            Event::RecordNights => self.record_nights(),
            Event::Decay => self.decay(),
        }
    }

    /// Gives a node a message: alone, or in a burst with those that follow soon.
    fn deliver(&mut self, host: u32, message: &[u8]) {
        let Some(process) = &self.host(host).process else { return };
        process.transport.queues().received.push_back(message.to_vec());
        if self.rng.permille(500) {
            return self.cycle(host);
        }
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

    /// The numbers of all hosts.
    pub(super) fn numbers(&self) -> RangeInclusive<u32> {
        1..=u32::try_from(self.hosts.len()).expect("few")
    }

    /// The time on a host's clocks.
    pub(super) fn moment(&self, host: u32) -> Moment {
        let &Host { ahead, behind, .. } = self.host(host);
        Moment { monotonic: self.now, wall: START.after(self.now).after(ahead).since(behind) }
    }

    /// Runs a duty cycle of a node, sends its messages, and checks the result.
    pub(super) fn cycle(&mut self, host: u32) {
        let now = self.moment(host);
        let serves = |it: &Host| {
            it.id.host != host
                && it.paused_until <= self.now
                && it.process.as_ref().is_some_and(|it| it.replica.served_term() != 0)
        };
        let is_taken = self.network.has_other_venue || self.hosts.iter().any(serves);
        let Some(process) = &mut self.hosts[host as usize - 1].process else { return };
        process.replica.find_address(is_taken);
        let result = process.replica.cycle(now);
        let mut sent = std::mem::take(&mut process.transport.queues().sent);
        if let Some(mtu) =
            self.network.mtu.filter(|_| !process.transport.queues().has_small_packets)
        {
            sent.retain(|(_, message)| message.len() <= mtu);
        }
        let mut trials = std::mem::take(&mut process.transport.queues().trials);
        trials.retain(|(_, message)| self.network.mtu.is_none_or(|mtu| message.len() <= mtu));
        sent.extend(trials);
        let node = process.replica.node();
        if node.leader().is_none() && sent.iter().any(|(_, message)| asks_for_vote(message)) {
            self.checks.campaigns(node);
        }
        self.check_promises(host, &sent);
        self.disturb_election(host, &sent);
        self.dispatch(host, sent);
        let committed = self.checks.committed();
        self.observe(host);
        if self.checks.committed() > committed {
            self.note_commit(host);
            self.check_commit(host);
        }
        match result
            .as_ref()
            .map(drop)
            .map_err(|error| error.cause().expect("only consensus fails"))
        {
            Ok(()) if self.host(host).machine.has_diverged => self.halt(host),
            Ok(()) => self.schedule_wake(host),
            Err(NodeFailure::Store(_)) => {
                self.stop(host);
                let until = self.rng.millis(100, 1000);
                self.schedule(until, Event::Start { host });
            }
            Err(NodeFailure::Moved { .. }) => {
                let (id, (_, file)) = (self.host(host).id, self.host(host).files());
                if file.is_renounced && file.incarnation == id.incarnation && !self.has_old_image {
                    self.checks.violation(format!("node {id} has lost data"));
                }
                self.stop(host);
                self.install_image(host);
                self.schedule(Nanos::from_millis(5), Event::Start { host });
            }
            Err(NodeFailure::Astray { .. }) => self.halt(host),
            Err(&NodeFailure::Refounded { index, .. }) => {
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
        let node = self.host(host).node().expect("it has just acted");
        let time = node.log().header(node.committed()).expect("committed").time;
        if time > START.after(self.now).after(AHEAD_MAX) {
            self.checks.violation(format!("host {host} has committed a frame of the future"));
        }
        if let Some((before, last)) = self.committed_at.replace((self.now, time))
            && before > FOUNDING
        {
            let passed = self.now.since(before);
            let moved = time.since(last);
            let tenth = Nanos(passed.0 / 10);
            let further = moved.since(passed.after(tenth));
            self.jump = self.jump.max(further).max(passed.since(tenth).since(moved));
            self.stall = self.stall.max(passed);
        }
    }

    fn dispatch(&mut self, from: u32, sent: Vec<(Option<u32>, Vec<u8>)>) {
        for (to, message) in sent {
            let message: Rc<[u8]> = message.into();
            for host in
                self.numbers().filter(|host| *host != from && to.is_none_or(|to| to == *host))
            {
                let way = (from, host);
                let delays = self.network.delays(way, to.is_none(), &message, &mut self.rng);
                for usual in delays {
                    let Some(delay) = self.network.over_lines(self.now, way, message.len(), usual)
                    else {
                        continue;
                    };
                    let message = Rc::clone(&message);
                    self.schedule(delay, Event::Deliver { host, message });
                }
            }
        }
    }

    fn observe(&mut self, host: u32) {
        let staging_max = self.staging_bytes;
        let Self { hosts, checks, plan, .. } = self;
        let Host { id, process, machine, starts, cuts, fetches, images, stale, next_image, .. } =
            &mut hosts[host as usize - 1];
        let Some(process) = process else { return };
        let served = process.replica.served_term();
        let node = process.replica.node_mut();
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
            let has_diverged = plan.sabotage == Some(Sabotage::Diverge(host));
            let skips = (plan.sabotage == Some(Sabotage::SkipCommand) && host == 1) || has_diverged;
            let events = machine.apply(&header, payload, skips);
            if !has_diverged {
                checks.derives(*id, index, events);
            }
            if header.term == served && header.kind == FrameKind::Normal as u8 {
                checks.acknowledge(records(payload).filter_map(order_number));
            }
            if let Some(sample) = machine.new_sample() {
                let _skipped_if_full = process.samples.push(&sample);
            }
        }
        let takes_images = !matches!(plan.sabotage, Some(Sabotage::Diverge(_)));
        // An image retires the frames of the one before. Retention waits until the disk has them.
        let may_retire = || {
            node.control().durability == Durability::Memory
                || images.newest_index() <= node.log().synced()
        };
        if takes_images && machine.applied >= *next_image && machine.applied > 0 && may_retire() {
            *next_image = machine.applied + self.rng.between(IMAGE_FRAMES.0, IMAGE_FRAMES.1);
            checks.images(*id, machine.applied, machine.events(), machine.state_hash());
            let chain = node.log().chain_at(machine.applied).expect("just applied");
            let mut state = machine.state();
            if plan.sabotage == Some(Sabotage::StaleImages) {
                state = stale.replace(state.clone()).unwrap_or(state);
            }
            let members = node.members().clone();
            let members_index = node.members_index();
            let gone = images.keep(Image { chain, state, members, members_index });
            if gone > 0 {
                node.log_mut().retire(gone);
            }
        }
        if node.is_serving()
            && let Some(killed_at) = self.killed_at.take()
        {
            self.gaps.push(self.now.since(killed_at));
        }
        if std::mem::take(&mut node.log_mut().wants_sync) {
            let event = Event::Synced { host, starts: *starts };
            let slow = self.rng.permille(20);
            let after = if slow { self.rng.millis(5, 50) } else { self.rng.millis(0, 2) };
            self.schedule(after, event);
        }
    }

    pub(super) fn schedule_wake(&mut self, host: u32) {
        let now = self.now;
        let Some(node) = self.host(host).node() else { return };
        let due = node.due().max(now.after(Nanos(1)));
        if due < self.host(host).wake || self.host(host).wake <= now {
            self.host_mut(host).wake = due;
            self.schedule(due.since(now), Event::Wake { host });
        }
    }

    /// Whether all nodes run, have the right roles, and have committed equal frames to equal
    /// states.
    fn has_converged(&mut self) -> bool {
        let all = self.checks.committed();
        let voters = self.operator.voters.len();
        let is_part = |host: &&Host| !host.has_halted && !host.is_away;
        let same = self.hosts.iter().filter(is_part).all(|host| {
            let Some(node) = host.node() else { return false };
            // The last frames can still be in flight.
            node.committed() + 8 >= all
                && self.committed_at.is_some_and(|(at, _)| self.now.since(at) < Nanos::SECOND)
                && node.members().all().any(|member| member == host.id)
                && node.members().voters.len() == voters
        });
        let running = || self.hosts.iter().filter(is_part);
        let longest = running().map(|host| host.machine.applied).max();
        let hashes = running().filter(|host| Some(host.machine.applied) == longest);
        let hashes: Vec<_> = hashes.map(|host| host.machine.state_hash()).collect();
        if hashes.array_windows().any(|[one, next]| one != next) {
            self.checks.violation("engines with equal logs have different states".to_owned());
        }
        same
    }
}
