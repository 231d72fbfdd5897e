//! A node of the cluster. Its inputs are messages, time and proposals; its outputs are messages and
//! committed frames. One thread drives it. It never blocks, and knows the time only from its
//! arguments.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddrV4;

use raft::eraftpb::Message;
use raft::{Config, Progress, RawNode, StateRole};
use rialto_event_store::Durability;
use rialto_protocol::types::{FRAME_HEADER_BYTES, Line, Nanos};
use rialto_runtime::agent::wake;

use super::catch_up::CatchUp;
use super::channel::{Channels, Dropped};
use super::clocks::Clocks;
use super::codec::{Body, Codec, Fetch};
use super::failure::NodeFailure;
use super::flow::Flows;
use super::health::Health;
use super::hold_back::HoldBack;
use super::lag::Lag;
use super::leading::UNCOMMITTED_FRAMES_MAX;
use super::log::{Control, ControlState, FrameLog};
use super::path_mtu::Paths;
use super::raft_ext::RaftExt as _;
use super::repair::{FETCH_BYTES_MAX, Repair};
use super::samples::Samples;
use super::staging::Staging;
use super::storage::{LogStorage, applied};
use super::strangers::Strangers;
use super::{Images, Members, Moment, NodeId, Place, Sample, Settings, Stand, Transport};

/// Limits the committed entries of one step: after a restart, the whole log may be unapplied.
const APPLIED_BYTES_MAX: u64 = 1 << 20;

/// A node: Raft over a frame log.
pub struct Node<L: FrameLog, C> {
    pub(super) settings: Settings,
    pub(super) raft: RawNode<LogStorage<L>>,
    pub(super) control: C,
    pub(super) saved: ControlState,
    pub(super) codec: Codec,
    pub(super) channels: Channels,
    pub(super) staging: Staging,
    pub(super) held: HoldBack,
    /// Why held entries must be passed to Raft before anything else is.
    pub(super) release: Option<Release>,
    pub(super) repair: Repair,
    pub(super) flows: Flows,
    /// Of this node, behind what a leader has announced.
    lag: Lag,
    pub(super) catch_up: CatchUp,
    pub(super) samples: Samples,
    pub(super) health: Health,
    /// The last hash of this node's state.
    pub(super) sampled: Option<Sample>,
    /// The hash of this node's state and the different hash of most nodes, if they differ. Such a
    /// leader hands over.
    pub(super) divergence: Option<(Sample, u64)>,
    /// Ticks since this difference was found.
    pub(super) left_ticks: usize,
    /// The proposal that has no frame yet: index of the future frame, number of commands, payload.
    pub(super) proposed: Option<(u64, u16, Vec<Line>)>,
    /// Steps whose entries may not be durable yet.
    pub(super) unpersisted: VecDeque<Unpersisted>,
    /// Messages that wait until the step with this number is durable.
    pub(super) waiting: VecDeque<(u64, Message)>,
    /// Index up to which all frames are committed, and readers of the log see them.
    pub(super) committed: u64,
    /// When a leader announces its commit index, unless a frame does so before.
    pub(super) notice_due: Option<Nanos>,
    /// The highest incarnation of each host that has been a member.
    pub(super) incarnations: BTreeMap<u32, u32>,
    /// Nodes that asked to join, by host.
    pub(super) joining: BTreeMap<u32, NodeId>,
    /// Nodes that asked to join, and whose history is not known yet.
    pub(super) examined: BTreeMap<u32, NodeId>,
    pub(super) strangers: Strangers,
    /// Whether no learner may become the second voter yet.
    pub(super) holds_promotions: bool,
    /// Hosts that an operator wants to admit.
    pub(super) expected: BTreeMap<u32, Place>,
    /// Removed hosts that were listed, and whether as voters. The log may admit them again.
    pub(super) dismissed: BTreeMap<u32, bool>,
    /// Hosts that were admitted since the last call of [`Node::newcomers`], with their addresses.
    pub(super) newcomers: Vec<(u32, SocketAddrV4)>,
    /// The last reported status of each other host.
    pub(super) statuses: BTreeMap<u32, (NodeId, Stand)>,
    /// Time of the last message of each node.
    pub(super) heard_of: BTreeMap<NodeId, Nanos>,
    /// When the last tick was due, and when the next is. Ticks that a stall missed lie between.
    pub(super) last_tick: Nanos,
    pub(super) next_tick: Nanos,
    pub(super) clocks: Clocks,
    pub(super) paths: Paths,
    /// Time of the last message from a leader.
    pub(super) heard: Nanos,
    /// Highest commit index that a leader has announced.
    pub(super) told: u64,
    /// Vote requests sent by this node: part of the seed of the election timeout.
    pub(super) elections: u64,
    pub(super) counters: NodeCounters,
    /// Buffer in which messages are encoded.
    pub(super) buffer: Vec<u8>,
}

/// A step that carried out what Raft had ready.
#[derive(Debug)]
pub(super) struct Unpersisted {
    pub(super) number: u64,
    /// It is persisted once the log is durable up to this index.
    pub(super) index: u64,
}

/// What has arrived for the held entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Release {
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
            strangers: Strangers::default(),
            holds_promotions: false,
            expected: BTreeMap::new(),
            dismissed: BTreeMap::new(),
            newcomers: Vec::new(),
            statuses: BTreeMap::new(),
            heard_of: BTreeMap::new(),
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
        self.drive(now, transport)?;
        if now.monotonic >= self.next_tick {
            let tick = self.settings.timing.tick;
            let late = now.monotonic.since(self.next_tick).0 / tick.0;
            // After a stall a leader counts all missed ticks, so that it notices at once if no node
            // answers. Other nodes count one tick, so that waiting messages can be read before an
            // election starts.
            let counted = if self.is_leader() { late } else { 0 };
            for _ in 0..=counted.min(self.settings.timing.election_ticks as u64) {
                self.tick(now);
                self.drive(now, transport)?;
            }
            self.last_tick = self.next_tick;
            self.next_tick = self.next_tick.after(Nanos(tick.0 * (late + 1)));
            self.care_for_members(transport);
            self.images().rest(now.monotonic);
            self.ask_for_block(transport);
            self.say_what_it_came_to(transport);
            self.say_where_it_stands(now, transport);
            self.care_for_health(now, transport);
            self.probe_silent_hosts(now.monotonic, transport);
            self.leave_if_diverged()?;
            self.drive(now, transport)?;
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
    pub(super) fn progress(&self, member: NodeId) -> Option<&Progress> {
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
    pub(super) fn images(&mut self) -> &mut dyn Images {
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
    pub(super) fn serve(&mut self, from: NodeId, fetch: Fetch, transport: &mut impl Transport) {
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
    pub(super) fn check_observes(&self) -> Result<(), NodeFailure> {
        let Settings { id, observes, .. } = self.settings;
        if observes && self.has_vote() {
            Err(NodeFailure::HasVote { host: id.host })
        } else {
            Ok(())
        }
    }

    /// Updates the known incarnations: those of members are the least possible ones.
    pub(super) fn note_members(&mut self) {
        for member in self.saved.members.all() {
            let highest = self.incarnations.entry(member.host).or_default();
            *highest = (*highest).max(member.incarnation);
        }
    }
}

/// Whether `log` has an entry with this index and term, or begins right after it.
pub(super) fn has<L: FrameLog>(log: &L, index: u64, term: u64) -> bool {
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
