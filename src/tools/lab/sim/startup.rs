//! Starts and stops the simulated nodes. The node's own start-up runs on the simulated disk:
//! host 1 founds the cluster, and the others join it.

use std::sync::Arc;

use rialto_config::Outage;
use rialto_consensus::{ControlState, FrameLog as _, Members, Node, NodeParts, Settings, Timing};
use rialto_control_plane::requests::Queue;
use rialto_engine::VERSION_MAX;
use rialto_event_store::{Control, Durability, Finding};
use rialto_node::{
    AddressCheck, ClusterMember, DurabilitySwitch, Evidence, Found, LogEnd, Peers, Replica,
    ReplicaLog as _, ReplicaParts, Role, before_repair, start_up,
};
use rialto_protocol::types::{ClusterKey, Nanos, Position, RECORD_LINES_MAX};
use rialto_runtime::agent::{Alarm, Tracer};
use rialto_runtime::counters::CounterBlock;
use rialto_runtime::ring::ring;

use super::Sabotage;
use super::disk::{ControlFile, SimLog};
use super::host::{Host, Loss, Process};
use super::images::{Image, SimImages};
use super::machine::{Machine, market};
use super::network::SimTransport;
use super::world::{IMAGE_FRAMES, World};

const RING_LINES: usize = 1_024;
/// The newest version of the rules that a node knows before an upgrade that brings new rules.
const EARLIER_VERSION: u32 = VERSION_MAX - 1;

impl World {
    /// Starts a node from its disk.
    pub(super) fn start(&mut self, host: u32) {
        let target = self.host_mut(host);
        let may_run = !target.has_halted && !target.is_away;
        let Some((mut log, mut file)) = target.disk.take_if(|_| may_run) else { return };
        let image = target.images.newest(|end| log.chain_at(end.index) == Some(*end));
        target.fuse.set(0);
        (log.is_full, log.fuse, file.fuse) = (false, target.fuse.clone(), target.fuse.clone());
        // A node that cannot start is repaired first.
        log.damaged.0 = 0..0;
        log.abandon_sync();
        if self.plan.has_little_room() {
            log.unsynced_max = 8;
        }
        if self.plan.durability == Durability::Disk || file.durability == Durability::Disk {
            log.sync_now();
        }
        self.start_up(host, (&mut log, &mut file), image.as_ref());
        let process = self.process(host, log, file);
        let target = self.host_mut(host);
        target.process = Some(process);
        target.tell_fitness();
        target.starts += 1;
        target.machine =
            image.as_ref().map_or_else(Machine::new, |image| Machine::from_state(&image.state));
        target.next_image = target.machine.applied + IMAGE_FRAMES.0;
        (target.wake, target.paused_until) = (Nanos::ZERO, Nanos::ZERO);
        if let Some(image) = image {
            let Host { id, machine, .. } = target;
            let id = *id;
            let events = machine.events();
            let state = machine.state_hash();
            self.checks.images(id, image.chain.index, events, state);
        }
        self.schedule_wake(host);
    }

    fn start_up(
        &mut self,
        host: u32,
        (log, file): (&mut SimLog, &mut ControlFile),
        newest: Option<&Image>,
    ) {
        let mut loss = std::mem::replace(&mut self.host_mut(host).loss, Loss::None);
        if self.plan.sabotage == Some(Sabotage::KeepIdentity) {
            loss = Loss::None;
        }
        if self.plan.sabotage == Some(Sabotage::ForgetVoteAtRestart) {
            file.state.vote = 0;
        }
        let mut was = Control {
            incarnation: file.incarnation,
            term: u32::try_from(file.state.term).expect("a term fits a frame"),
            vote: file.state.vote,
            members: file.state.members.to_records(),
            members_index: file.state.members_index,
            durability: file.durability,
            ..Control::default()
        };
        if loss == Loss::End && self.plan.sabotage != Some(Sabotage::KeepVoteAfterRepair) {
            let known = log.chain().end;
            was = before_repair(was, LogEnd { known, sound: Position(known.0 - 1) });
            file.durability = was.durability;
        }
        if self.plan.durability == Durability::Disk {
            file.durability = Durability::Disk;
        }
        let log_is_empty = log.chain().index == 0;
        let has_run = was.incarnation != 0;
        let control = has_run.then_some(&was);
        let is_renounced = std::mem::take(&mut file.is_renounced);
        let finding = Finding::of(control, log_is_empty, !is_renounced && loss == Loss::None);
        let evidence = Evidence {
            control,
            is_whole: finding.is_whole(),
            new_incarnation: loss == Loss::Log,
            now: self.moment(host).wall,
        };
        let installed = self.host_mut(host).installed.take().filter(|_| log.base().0 > 0);
        let snapshot = newest.map(|image| image.chain);
        let found = Found {
            host,
            founds: host == 1 && log_is_empty && self.checks.committed() == 0,
            image: installed.as_ref().map(|(members, index)| (members, *index)),
            snapshots: snapshot.as_slice(),
        };
        let (_, Control { incarnation, term, vote, members, members_index, .. }) =
            start_up(evidence, found, log);
        self.incarnations += u64::from(has_run && incarnation != was.incarnation);
        (file.incarnation, self.host_mut(host).id.incarnation) = (incarnation, incarnation);
        let members = Members::from_records(&members);
        file.state = ControlState { vote, members, members_index, term: term.into() };
    }

    fn process(&mut self, host: u32, log: SimLog, file: ControlFile) -> Process {
        let is_taken_back = self.plan.mixes_releases && self.rng.permille(500);
        let plan = &self.plan;
        let target = self.host(host);
        let unbounded = plan.sabotage == Some(Sabotage::UnboundedStaging);
        let settings = Settings {
            cluster: 7,
            key: ClusterKey::new([7; ClusterKey::BYTES]),
            id: target.id,
            voters: self.operator.voters.clone(),
            supports: if is_taken_back { EARLIER_VERSION } else { VERSION_MAX },
            learners: (1..=plan.learners).map(|l| plan.voters + l).collect(),
            payload: plan.payload,
            durability: file.durability,
            campaigns: true,
            observes: false,
            timing: Timing::default(),
            staging_bytes_max: if unbounded { usize::MAX } else { self.staging_bytes },
            seed: plan.seed,
        };
        let durability_switch =
            (plan.durability == Durability::Memory).then(|| DurabilitySwitch::new(file.durability));
        let gives = plan.sabotage != Some(Sabotage::NoImages);
        let images = if gives { target.images.clone() } else { SimImages::default() };
        let node = Node::open(NodeParts {
            settings,
            log,
            images: Box::new(images),
            control: file,
            probed_mtu: self.probed_mtu,
            first_image_source: 0,
            now: self.moment(host),
        });
        let node = node.expect("settings that raft takes");
        let [(commands, input), (samples, hashes)] =
            [(); 2].map(|()| ring(RING_LINES, RECORD_LINES_MAX));
        let transport = SimTransport::default();
        let market =
            if host == 1 { [market(), target.large_market.clone()].concat() } else { Vec::new() };
        let member = ClusterMember {
            node,
            transport: Box::new(transport.clone()),
            prefaults_heap: false,
            role: Role::default(),
            requests: Queue::default(),
            peers: Peers::default(),
            address_check: AddressCheck::simulated(),
            market,
            after_loss: Vec::new(),
            stall_max: Nanos::MAX,
            outage: Outage::default(),
            feed_decimals: None,
            term_grace_ms: 10_000,
            durability_switch: durability_switch.clone(),
        };
        let no_timer = Alarm::default();
        no_timer.set(Nanos::MAX);
        let replica = Replica::open(ReplicaParts {
            member,
            inputs: vec![input],
            state_hashes: hashes,
            alarm: no_timer,
            tracer: Tracer::default(),
            progress: Arc::default(),
            published: CounterBlock::none(),
            link_published: CounterBlock::none(),
        });
        Process {
            replica,
            transport,
            commands,
            samples,
            login_term: 0,
            durability_switch,
            acknowledged: None,
            vote: None,
            last_change: (0, 0),
        }
    }

    /// After an image was received, the node's log begins after the image.
    pub(super) fn install_image(&mut self, host: u32) {
        let target = self.host_mut(host);
        let Some(Image { chain, members, members_index, .. }) = target.images.installed() else {
            return;
        };
        let Some((log, _)) = &mut target.disk else { return };
        *log = SimLog::behind(chain);
        target.installed = Some((members, members_index));
        self.images += 1;
    }

    /// Kills a node. Its page cache remains.
    pub(super) fn stop(&mut self, host: u32) {
        let host = self.host_mut(host);
        if let Some(process) = host.process.take() {
            host.disk = Some(process.replica.into_node().into_parts());
        }
    }

    /// Stops a node for good, because its state differs from that of most nodes.
    pub(super) fn halt(&mut self, host: u32) {
        self.stop(host);
        self.host_mut(host).has_halted = true;
    }
}
