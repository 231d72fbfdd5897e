//! A node of the cluster. Its inputs are messages, time and proposals; its outputs are messages and
//! committed frames. One thread drives it. It never blocks, and knows the time only from its
//! arguments.

pub(crate) mod elections;
pub(crate) mod leading;
pub(crate) mod raft_ext;
pub(crate) mod ready;
pub(crate) mod receiving;
pub(crate) mod sending;

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddrV4;

use raft::eraftpb::Message;
use raft::{Config, Progress, RawNode, StateRole};
use rialto_event_store::Durability;
use rialto_protocol::types::{FRAME_HEADER_BYTES, Line, Nanos};
use rialto_runtime::agent::wake;

use crate::codec::channel::{Channels, Dropped};
use crate::codec::{Body, Codec, Fetch};
use crate::failure::NodeFailure;
use crate::health::Health;
use crate::health::clocks::Clocks;
use crate::health::path_mtu::Paths;
use crate::health::samples::Samples;
use crate::images::catch_up::CatchUp;
use crate::membership::history::Histories;
use crate::node::leading::UNCOMMITTED_FRAMES_MAX;
use crate::node::raft_ext::RaftExt as _;
use crate::replication::flow::Flows;
use crate::replication::hold_back::HoldBack;
use crate::replication::lag::Lag;
use crate::replication::repair::{FETCH_BYTES_MAX, Repair};
use crate::replication::staging::Staging;
use crate::storage::raft_storage::{LogStorage, applied};
use crate::storage::{Control, ControlState, FrameLog};
use crate::{Images, Members, Moment, NodeId, Place, Sample, Settings, Stand, Transport};

/// Limits the committed entries of one step: after a restart, the whole log may be unapplied.
const APPLIED_BYTES_MAX: u64 = 1 << 20;

/// A node: Raft over a frame log.
pub struct Node<L: FrameLog, C> {
    pub(crate) settings: Settings,
    pub(crate) raft: RawNode<LogStorage<L>>,
    pub(crate) control: C,
    pub(crate) saved: ControlState,
    pub(crate) codec: Codec,
    pub(crate) channels: Channels,
    pub(crate) staging: Staging,
    pub(crate) held: HoldBack,
    /// Why held entries must be passed to Raft before anything else is.
    pub(crate) release: Option<Release>,
    pub(crate) repair: Repair,
    pub(crate) flows: Flows,
    /// Of this node, behind what a leader has announced.
    lag: Lag,
    pub(crate) catch_up: CatchUp,
    pub(crate) samples: Samples,
    pub(crate) health: Health,
    /// The last hash of this node's state.
    pub(crate) sampled: Option<Sample>,
    /// The hash of this node's state and the different hash of most nodes, if they differ. Such a
    /// leader hands over.
    pub(crate) divergence: Option<(Sample, u64)>,
    /// Ticks since this difference was found.
    pub(crate) left_ticks: usize,
    /// The proposal that has no frame yet: index of the future frame, number of commands, payload.
    pub(crate) proposed: Option<(u64, u16, Vec<Line>)>,
    /// Steps whose entries may not be durable yet.
    pub(crate) unpersisted: VecDeque<Unpersisted>,
    /// Messages that wait until the step with this number is durable.
    pub(crate) waiting: VecDeque<(u64, Message)>,
    /// Index up to which all frames are committed, and readers of the log see them.
    pub(crate) committed: u64,
    /// When a leader announces its commit index, unless a frame does so before.
    pub(crate) notice_due: Option<Nanos>,
    /// The highest incarnation of each host that has been a member.
    pub(crate) incarnations: BTreeMap<u32, u32>,
    /// Nodes that asked to join, by host.
    pub(crate) joining: BTreeMap<u32, NodeId>,
    /// Nodes that asked to join, and whose history is not known yet.
    pub(crate) examined: BTreeMap<u32, NodeId>,
    pub(crate) histories: Histories,
    /// Whether no learner may become the second voter yet.
    pub(crate) holds_promotions: bool,
    /// Hosts that an operator wants to admit.
    pub(crate) expected: BTreeMap<u32, Place>,
    /// Removed hosts that were listed, and whether as voters. The log may admit them again.
    pub(crate) dismissed: BTreeMap<u32, bool>,
    /// Hosts that were admitted since the last call of [`Node::newcomers`], with their addresses.
    pub(crate) newcomers: Vec<(u32, SocketAddrV4)>,
    /// The last reported status of each other host.
    pub(crate) statuses: BTreeMap<u32, (NodeId, Stand)>,
    /// Time of the last message of each node.
    pub(crate) last_heard: BTreeMap<NodeId, Nanos>,
    /// When the last tick was due, and when the next is. Ticks that a stall missed lie between.
    pub(crate) last_tick: Nanos,
    pub(crate) next_tick: Nanos,
    pub(crate) clocks: Clocks,
    pub(crate) paths: Paths,
    /// Time of the last message from a leader.
    pub(crate) heard: Nanos,
    /// Highest commit index that a leader has announced.
    pub(crate) told: u64,
    /// Vote requests sent by this node: part of the seed of the election timeout.
    pub(crate) elections: u64,
    pub(crate) counters: NodeCounters,
    /// Buffer in which messages are encoded.
    pub(crate) buffer: Vec<u8>,
}

/// A step that carried out what Raft had ready.
#[derive(Debug)]
pub(crate) struct Unpersisted {
    pub(crate) number: u64,
    /// It is persisted once the log is durable up to this index.
    pub(crate) index: u64,
}

/// What has arrived for the held entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Release {
    /// The payload of the first.
    Payload,
    /// An append, which needs a response even if no entry can be passed on.
    Append,
}

/// Counters of a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NodeCounters {
    /// Messages that were not authentic, malformed or of another cluster.
    pub unreadable: u64,
    /// Messages from or to an earlier incarnation of a host.
    pub stale_incarnation: u64,
    /// Received frames with a wrong checksum of the payload.
    pub damaged_payloads: u64,
    /// Requests for frames that were sent.
    pub fetches: u64,
    /// Frames sent on request.
    pub frames_served: u64,
    /// How often an uncommitted end of the log was cut.
    pub cuts: u64,
    /// Parts of images that were requested.
    pub parts_asked: u64,
    /// Parts of images sent on request.
    pub parts_served: u64,
}

impl<L: FrameLog, C: Control> Node<L, C> {
    /// Creates a node from its stored state. All of `log` counts as persisted; if commits must be
    /// durable, the caller has synced it. `images` serves nodes that lack deleted frames.
    ///
    /// # Errors
    /// If raft refuses the settings, or an observer is a voter.
    pub fn new(
        settings: Settings,
        log: L,
        images: Box<dyn Images>,
        control: C,
        now: Moment,
    ) -> Result<Self, NodeFailure> {
        let timing = settings.timing;
        let saved = control.state().clone();
        let committed = applied(&log, &saved);
        let config = Config {
            id: settings.id.raft(),
            election_tick: timing.election_ticks,
            heartbeat_tick: timing.heartbeat_ticks,
            applied: committed,
            // Raft's own appends are sent only as probes: see `flow`.
            max_size_per_msg: 0,
            max_inflight_msgs: 1,
            max_committed_size_per_ready: APPLIED_BYTES_MAX,
            check_quorum: true,
            pre_vote: true,
            // The next append announces a commit, or else a notice.
            skip_bcast_commit: true,
            ..Config::default()
        };
        let storage = LogStorage::new(log, images, &saved, committed);
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let raft = RawNode::new(&config, storage, &logger)?;
        let mut node = Self {
            codec: Codec::new(settings.cluster, &settings.key),
            channels: Channels::new(now.wall, Nanos(timing.tick.0 * timing.election_ticks as u64)),
            staging: Staging::new(settings.staging_bytes_max),
            held: HoldBack::default(),
            release: None,
            repair: Repair::new(timing.patience),
            flows: Flows::default(),
            lag: Lag::default(),
            catch_up: CatchUp::new(timing.patience),
            samples: Samples::default(),
            health: Health::default(),
            sampled: None,
            divergence: None,
            left_ticks: 0,
            raft,
            settings,
            control,
            saved,
            proposed: None,
            unpersisted: VecDeque::new(),
            waiting: VecDeque::new(),
            committed,
            notice_due: None,
            incarnations: BTreeMap::new(),
            joining: BTreeMap::new(),
            examined: BTreeMap::new(),
            histories: Histories::default(),
            holds_promotions: false,
            expected: BTreeMap::new(),
            dismissed: BTreeMap::new(),
            newcomers: Vec::new(),
            statuses: BTreeMap::new(),
            last_heard: BTreeMap::new(),
            last_tick: now.monotonic,
            next_tick: now.monotonic.after(timing.tick),
            clocks: Clocks::default(),
            paths: Paths::default(),
            heard: now.monotonic,
            told: 0,
            elections: 0,
            counters: NodeCounters::default(),
            buffer: Vec::new(),
        };
        node.lag.note(now.monotonic, 0, 0);
        node.note_members();
        node.check_observes()?;
        Ok(node)
    }

    /// Makes this node behave like the releases that know only version 1 of the messages and no
    /// reports, for simulations of mixed clusters.
    #[doc(hidden)]
    pub fn imitate_earlier_release(&mut self) {
        self.channels.is_earlier_release = true;
    }

    /// Makes this node drop messages of version 1, except requests for its status.
    #[doc(hidden)]
    pub const fn refuse_version_1(&mut self) {
        self.channels.refuses_version_1 = true;
    }

    /// Does all due work: taken messages, ticks, syncs, repair, and as a leader the management of
    /// members.
    ///
    /// # Errors
    /// [`NodeFailure`]: the node must stop.
    pub fn do_work(
        &mut self,
        now: Moment,
        transport: &mut impl Transport,
    ) -> Result<(), NodeFailure> {
        self.log_mut().collect(now.monotonic);
        self.drive_raft(now, transport)?;
        if now.monotonic >= self.next_tick {
            let tick = self.settings.timing.tick;
            let late = now.monotonic.since(self.next_tick).0 / tick.0;
            // After a stall a leader counts all missed ticks, so that it notices at once if no node
            // answers. Other nodes count one tick, so that waiting messages can be read before an
            // election starts.
            let counted = if self.is_leader() { late } else { 0 };
            for _ in 0..=counted.min(self.settings.timing.election_ticks as u64) {
                self.tick(now);
                self.drive_raft(now, transport)?;
            }
            self.last_tick = self.next_tick;
            self.next_tick = self.next_tick.after(Nanos(tick.0 * (late + 1)));
            self.manage_members(transport);
            self.images().rest(now.monotonic);
            self.request_block(transport);
            self.send_state_hash(transport);
            self.send_status(now, transport);
            self.monitor_health(now, transport);
            self.probe_silent_hosts(now.monotonic, transport);
            self.hand_over_if_diverged()?;
            self.drive_raft(now, transport)?;
        }
        if !self.raft.has_ready() {
            self.track_flows(now.monotonic);
            self.push(now.monotonic, transport);
        }
        self.lag.note(self.heard, self.committed, self.told);
        self.announce_commit(now.monotonic, transport);
        self.fetch(now, transport);
        self.catch_up(now, transport);
        // What is still overdue waits for something else than time.
        wake::at(Some(self.due()).filter(|due| *due > now.monotonic).unwrap_or(self.next_tick));
        Ok(())
    }

    /// Time of the next due work, unless a message arrives or a sync finishes before.
    #[must_use]
    pub fn due(&self) -> Nanos {
        let dues = [self.repair.due(), self.catch_up.due(), self.notice_due, self.flows.due()]
            .into_iter()
            .flatten();
        dues.fold(self.next_tick, Nanos::min)
    }

    /// Whether it leads, and all frames committed by earlier leaders are committed here. Only then
    /// does it accept proposals.
    #[must_use]
    pub fn is_serving(&self) -> bool {
        self.is_leader()
            && self.raft.transferee().is_none()
            && self.divergence.is_none()
            && self.log().header(self.committed).is_some_and(|h| u64::from(h.term) == self.term())
    }

    /// Whether [`Node::propose`] would accept a frame now.
    #[must_use]
    pub fn may_propose(&self) -> bool {
        self.is_serving() && self.log().chain().index < self.committed + UNCOMMITTED_FRAMES_MAX
    }

    /// Whether it is the leader, or still believes to be.
    #[must_use]
    pub fn is_leader(&self) -> bool {
        self.raft.status().ss.raft_state == StateRole::Leader
    }

    /// What this node knows of a member's log, if it leads.
    pub(crate) fn progress(&self, member: NodeId) -> Option<&Progress> {
        self.raft.status().progress?.get(member.raft())
    }

    /// The leader, as far as this node knows.
    #[must_use]
    pub fn leader(&self) -> Option<NodeId> {
        let leader = self.raft.status().ss.leader_id;
        (leader != 0).then(|| NodeId::from_raft(leader))
    }

    /// The current term of this node.
    #[must_use]
    pub fn term(&self) -> u64 {
        self.raft.status().hs.term
    }

    /// The identity of this node.
    #[must_use]
    pub const fn id(&self) -> NodeId {
        self.settings.id
    }

    /// Index of the last frame that is committed on this node. It is also persisted here, unless
    /// this node committed it as the leader by the disks of a quorum of others.
    #[must_use]
    pub const fn committed(&self) -> u64 {
        self.committed
    }

    /// The highest index that is known to be committed, on this node or from a leader's message.
    #[must_use]
    pub fn told_committed(&self) -> u64 {
        self.told.max(self.committed)
    }

    /// About the time since this node had all that a leader has announced as committed.
    #[doc(hidden)]
    #[must_use]
    pub fn lag(&self) -> Nanos {
        self.lag.as_of.map_or(Nanos::ZERO, |as_of| self.heard.since(as_of))
    }

    /// The log.
    #[must_use]
    pub fn log(&self) -> &L {
        &self.raft.store().log
    }

    /// The log, for code that syncs it.
    pub fn log_mut(&mut self) -> &mut L {
        &mut self.raft.mut_store().log
    }

    /// The control file.
    #[doc(hidden)]
    pub const fn control(&self) -> &C {
        &self.control
    }

    /// The control file, for the parts that are not Raft's.
    #[doc(hidden)]
    pub const fn control_mut(&mut self) -> &mut C {
        &mut self.control
    }

    /// Changes when frames count as persisted. The log must have changed with it.
    #[doc(hidden)]
    pub const fn set_durability(&mut self, durability: Durability) {
        self.settings.durability = durability;
    }

    /// The images that this node can send or receive.
    pub(crate) fn images(&mut self) -> &mut dyn Images {
        &mut *self.raft.mut_store().images
    }

    /// The members as of the last committed change.
    #[must_use]
    pub const fn members(&self) -> &Members {
        &self.saved.members
    }

    /// Index of the frame that changed the members last.
    #[must_use]
    pub const fn members_index(&self) -> u64 {
        self.saved.members_index
    }

    /// Size in bytes of received payloads that are not in the log yet.
    #[must_use]
    pub const fn staged_bytes(&self) -> usize {
        self.staging.bytes()
    }

    /// Counters of this node.
    #[must_use]
    pub const fn counters(&self) -> &NodeCounters {
        &self.counters
    }

    /// Authentic messages that were dropped as replays.
    #[doc(hidden)]
    #[must_use]
    pub const fn dropped(&self) -> Dropped {
        self.channels.dropped
    }

    /// Number of hosts that lately sent messages of version 1.
    #[doc(hidden)]
    #[must_use]
    pub fn earlier_hosts(&self, now: Nanos) -> usize {
        self.channels.earlier_hosts(now)
    }

    /// The log and the control file, for the next start.
    #[must_use]
    pub fn into_parts(self) -> (L, C) {
        (self.raft.into_store().log, self.control)
    }

    /// Sends requested frames: committed ones, and as the leader also uncommitted ones. The size of
    /// the answer is limited, whatever was requested.
    pub(crate) fn serve(&mut self, from: NodeId, fetch: Fetch, transport: &mut impl Transport) {
        let last = if self.is_leader() { self.log().chain().index } else { self.committed };
        // The other node repeats its request.
        if !self.log().prefetch(fetch.index..=fetch.index.saturating_add(u64::BITS.into())) {
            return;
        }
        let mut bytes = 0;
        for bit in (0..u64::from(u64::BITS)).filter(|bit| fetch.wanted >> bit & 1 == 1) {
            let Some(index) = fetch.index.checked_add(bit).filter(|index| *index <= last) else {
                return;
            };
            let Some(header) = self.log().header(index) else { return };
            bytes += FRAME_HEADER_BYTES + header.payload_bytes as usize;
            if bytes > FETCH_BYTES_MAX && bit != 0 {
                return;
            }
            self.send_frame(from, &header, transport);
            self.counters.frames_served += 1;
        }
    }

    fn fetch(&mut self, now: Moment, transport: &mut impl Transport) {
        let Self { held, staging, repair, .. } = self;
        if repair.due().is_some() && transport.has_unread() {
            return;
        }
        let held_back = held.held().map(|header| (header, !staging.holds(header)));
        let Some(request) = repair.poll(now.monotonic, held_back, staging.bytes_max()) else {
            return;
        };
        let Some(leader) = held.leader().map(NodeId::from_raft) else { return };
        self.counters.fetches += 1;
        let others: Vec<_> =
            self.saved.members.all().filter(|id| *id != self.settings.id).collect();
        let whom = match request.whom.checked_sub(1) {
            Some(other) if !others.is_empty() => others[other as usize % others.len()],
            _ => leader,
        };
        self.send(whom, Body::Fetch(request.fetch), transport);
    }

    /// Checks that an observer is not a voter, because no vote must depend on it.
    pub(crate) fn check_observes(&self) -> Result<(), NodeFailure> {
        let Settings { id, observes, .. } = self.settings;
        if observes && self.has_vote() {
            Err(NodeFailure::HasVote { host: id.host })
        } else {
            Ok(())
        }
    }

    /// Updates the known incarnations: those of members are the least possible ones.
    pub(crate) fn note_members(&mut self) {
        for member in self.saved.members.all() {
            let highest = self.incarnations.entry(member.host).or_default();
            *highest = (*highest).max(member.incarnation);
        }
    }
}

/// Whether `log` has an entry with this index and term, or begins right after it.
pub(crate) fn has<L: FrameLog>(log: &L, index: u64, term: u64) -> bool {
    log.base() == (index, u32::try_from(term).unwrap_or(u32::MAX))
        || log.header(index).is_some_and(|header| u64::from(header.term) == term)
}

impl<L: FrameLog, C> std::fmt::Debug for Node<L, C> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Node")
            .field("id", &self.settings.id)
            .field("role", &self.raft.status().ss.raft_state)
            .field("term", &self.raft.status().hs.term)
            .field("committed", &self.committed)
            .field("held", &self.held.held().map(|header| header.index).next())
            .field("staged", &self.staging.bytes())
            .field("repair", &self.repair)
            .field("counters", &self.counters)
            .finish_non_exhaustive()
    }
}
