//! A node of the cluster. Its inputs are messages, time and proposals; its outputs are messages and
//! committed frames. One thread drives it. It never blocks, and knows the time only from its
//! arguments.
//!
//! A frame is proposed in [`proposing`], stored and committed in [`ready`], and sent in
//! [`sending`]. Followers get it in [`receiving`], where the leader also gets their responses.

mod elections;
pub(crate) mod proposing;
pub(crate) mod raft_ext;
mod ready;
mod receiving;
mod sending;

use std::collections::{BTreeMap, VecDeque};

use raft::{Config, Progress, RawNode, StateRole};
use rialto_event_store::Durability;
use rialto_protocol::types::Nanos;
use rialto_runtime::agent::wake;

use self::proposing::{Proposal, UNCOMMITTED_FRAMES_MAX};
use self::raft_ext::RaftExt as _;
use self::ready::{DeferredMessage, UnpersistedStep};
use self::receiving::Release;
use crate::codec::Codec;
use crate::codec::channel::{Channels, Dropped};
use crate::health::Health;
use crate::health::clocks::Clocks;
use crate::health::path_mtu::Paths;
use crate::health::samples::StateCheck;
use crate::images::catch_up::CatchUp;
use crate::membership::admission::Admissions;
use crate::membership::history::Histories;
use crate::replication::flow::Flows;
use crate::replication::hold_back::HoldBack;
use crate::replication::lag::Lag;
use crate::replication::repair::Repair;
use crate::replication::staging::Staging;
use crate::storage::raft_storage::{LogStorage, applied};
use crate::storage::{Control, ControlState, FrameLog};
use crate::{Images, Members, Moment, NodeFailure, NodeId, Settings, Status, Transport};

/// Limits the committed entries of one step: after a restart, the whole log may be unapplied.
const APPLIED_BYTES_MAX: u64 = 1 << 20;

/// Everything that [`Node::open`] needs.
#[derive(Debug)]
pub struct NodeParts<L, C> {
    /// The node's settings.
    pub settings: Settings,
    /// The command log. All of it counts as persisted; if commits must be durable, the caller has
    /// synced it.
    pub log: L,
    /// Serves the nodes that lack retired frames, and receives an image if this node does.
    pub images: Box<dyn Images>,
    /// The control file.
    pub control: C,
    /// Size of the packets with which the node tests the paths to its peers; `None` = no tests.
    pub probed_mtu: Option<usize>,
    /// Which of the other hosts is asked first for an image; the number wraps around. After an
    /// invalid image a random number keeps the node from asking the same host at every start.
    pub first_image_source: u8,
    /// The current time.
    pub now: Moment,
}

/// A node: Raft over a frame log.
///
/// # Order of calls
///
/// After [`open`](Self::open), give the node its [health](Self::set_health) and its
/// [identity](Self::set_identity), and renew both regularly. Each duty cycle then has these steps:
///
/// 1. [`take`](Self::take) for each received message. The caller may stop early if
///    [`has_new_quorum_for_all_frames`](Self::has_new_quorum_for_all_frames).
/// 2. [`do_work`](Self::do_work), also if there was no message. It sends the responses, runs the
///    timers, and commits. The role and [`committed`](Self::committed) are current only after it.
/// 3. Operators' requests, such as [`campaign`](Self::campaign) or [`resign`](Self::resign). They
///    may change the role again.
/// 4. [`propose`](Self::propose), while [`may_propose`](Self::may_propose) is true.
/// 5. [`Transport::flush`], because the node only hands its messages to the transport.
///
/// The next cycle must run when a message arrives, when a sync ends, or at [`due`](Self::due).
/// After a [`NodeFailure`] the node must not be used, except for [`into_parts`](Self::into_parts).
pub struct Node<L: FrameLog, C> {
    pub(crate) settings: Settings,
    pub(crate) counters: NodeCounters,

    // Raft, and the state that it stores.
    pub(crate) raft: RawNode<LogStorage<L>>,
    pub(crate) control: C,
    /// The contents of the control file.
    pub(crate) saved: ControlState,
    /// Index up to which all frames are committed, and readers of the log see them.
    pub(crate) committed: u64,
    /// Steps whose entries may not be durable yet, oldest first.
    unpersisted: VecDeque<UnpersistedStep>,
    /// Messages that wait for these steps, oldest first.
    deferred: VecDeque<DeferredMessage>,

    // Messages.
    pub(crate) codec: Codec,
    pub(crate) channels: Channels,
    /// Buffer in which messages are encoded.
    pub(crate) buffer: Vec<u8>,
    /// Whether a message was taken since [`Node::do_work`].
    has_new_messages: bool,

    // Replication, as the leader.
    /// The proposal that has no frame yet. It is set only within [`Node::propose`].
    proposal: Option<Proposal>,
    pub(crate) flows: Flows,
    /// When the commit index is announced, unless a frame announces it before.
    notice_due: Option<Nanos>,

    // Replication, as a follower.
    pub(crate) staging: Staging,
    pub(crate) held: HoldBack,
    /// Set if held entries must be passed to Raft before anything else is.
    release: Option<Release>,
    pub(crate) repair: Repair,
    pub(crate) catch_up: CatchUp,
    /// Time of the last message from a leader.
    pub(crate) leader_heard_at: Nanos,
    /// Highest commit index that a leader has announced.
    announced_commit: u64,
    /// How far this node is behind that index.
    lag: Lag,

    // The other hosts.
    /// The highest incarnation of each host that has been a member.
    pub(crate) incarnations: BTreeMap<u32, u32>,
    /// The last reported status of each other host, with the incarnation that reported it.
    pub(crate) statuses: BTreeMap<u32, (NodeId, Status)>,
    /// Time of the last message of each node.
    pub(crate) last_heard: BTreeMap<NodeId, Nanos>,
    pub(crate) admissions: Admissions,
    pub(crate) histories: Histories,

    // Health.
    pub(crate) health: Health,
    pub(crate) state_check: StateCheck,
    pub(crate) clocks: Clocks,
    pub(crate) paths: Paths,

    // Timers.
    /// When the last tick was due. Ticks that a stall missed lie between it and `next_tick`.
    pub(crate) last_tick: Nanos,
    pub(crate) next_tick: Nanos,
    /// Vote requests sent by this node: part of the seed of the election timeout.
    vote_requests: u64,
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
    /// Creates a node from its stored state.
    ///
    /// # Errors
    /// If raft refuses the settings, or an observer is a voter.
    pub fn open(parts: NodeParts<L, C>) -> Result<Self, NodeFailure> {
        let NodeParts { settings, log, images, control, probed_mtu, first_image_source, now } =
            parts;
        let timing = settings.timing;
        let saved = control.state().clone();
        let committed = applied(&log, &saved);
        let storage = LogStorage::new(log, images, &saved, committed);
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let raft = RawNode::new(&raft_config(&settings, committed), storage, &logger)?;
        let mut node = Self {
            counters: NodeCounters::default(),
            raft,
            control,
            saved,
            committed,
            unpersisted: VecDeque::new(),
            deferred: VecDeque::new(),
            codec: Codec::new(settings.cluster, &settings.key),
            channels: Channels::new(now.wall),
            buffer: Vec::new(),
            has_new_messages: false,
            proposal: None,
            flows: Flows::default(),
            notice_due: None,
            staging: Staging::new(settings.staging_bytes_max),
            held: HoldBack::default(),
            release: None,
            repair: Repair::new(timing.patience),
            catch_up: CatchUp::new(timing.patience, first_image_source.into()),
            leader_heard_at: now.monotonic,
            announced_commit: 0,
            lag: Lag::none_at(now.monotonic),
            incarnations: BTreeMap::new(),
            statuses: BTreeMap::new(),
            last_heard: BTreeMap::new(),
            admissions: Admissions::default(),
            histories: Histories::default(),
            health: Health::default(),
            state_check: StateCheck::default(),
            clocks: Clocks::default(),
            paths: Paths::new(probed_mtu),
            last_tick: now.monotonic,
            next_tick: now.monotonic.after(timing.tick),
            vote_requests: 0,
            settings,
        };
        node.note_member_incarnations();
        node.check_observer_has_no_vote()?;
        Ok(node)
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
        if self.has_work(now.monotonic) {
            self.has_new_messages = false;
            self.do_due_work(now, transport)?;
        } else {
            self.debug_assert_settled();
        }
        self.schedule_wake_up(now.monotonic);
        Ok(())
    }

    /// Whether this node leads, a quorum has every frame of its log, and the next [`Node::do_work`]
    /// has some of them to commit.
    #[inline]
    #[must_use]
    pub fn has_new_quorum_for_all_frames(&self) -> bool {
        let last = self.log().chain().index;
        self.is_leader() && self.committed < last && self.raft.commit_index() == last
    }

    /// Whether anything has happened that [`Node::do_due_work`] must react to. In most duty cycles
    /// nothing has, also in the one that proposes an order. A new timer belongs in [`Node::due`],
    /// and any other new cause of work here.
    #[inline]
    fn has_work(&self, now: Nanos) -> bool {
        let awaits_disk =
            !self.unpersisted.is_empty() || self.log().synced() < self.log().chain().index;
        // Raft has work without a message after a request of an operator.
        self.has_new_messages || awaits_disk || now >= self.due() || self.raft.has_ready()
    }

    /// Checks that [`Node::has_work`] has missed nothing, by the state that due work would change.
    #[inline]
    fn debug_assert_settled(&self) {
        debug_assert!(self.release.is_none(), "held entries wait to be passed to Raft");
        debug_assert!(self.deferred.is_empty(), "responses wait for steps that are persisted");
        debug_assert!(
            self.notice_due.is_some() || self.next_unannounced().is_none(),
            "a commit waits for a notice that is not scheduled"
        );
    }

    fn do_due_work(
        &mut self,
        now: Moment,
        transport: &mut impl Transport,
    ) -> Result<(), NodeFailure> {
        let takes_step = self.raft.has_ready();
        // The taken messages come before the ticks, because they may avert a timeout.
        self.drive_raft(now, transport)?;
        if now.monotonic >= self.next_tick {
            self.run_ticks(now, transport)?;
            self.run_periodic_tasks(now, transport)?;
        }

        // As the leader. A step sends the appends itself.
        if !takes_step {
            self.replicate(now.monotonic, transport);
        }
        self.send_commit_notices(now.monotonic, transport);

        // As a follower.
        self.lag.record_progress(self.leader_heard_at, self.committed, self.announced_commit);
        self.request_missing_payloads(now.monotonic, transport);
        self.request_image(now, transport);
        Ok(())
    }

    /// Gives Raft the ticks that are due, and sets the time of the next one.
    fn run_ticks(
        &mut self,
        now: Moment,
        transport: &mut impl Transport,
    ) -> Result<(), NodeFailure> {
        let timing = self.settings.timing;
        let missed = now.monotonic.since(self.next_tick).0 / timing.tick.0;
        // After a stall a leader counts all missed ticks, so that it notices at once if no node
        // answers. Other nodes count one tick, so that waiting messages can be read before an
        // election starts.
        let extra = if self.is_leader() { missed.min(timing.election_ticks as u64) } else { 0 };
        for _ in 0..=extra {
            self.tick(now);
            self.drive_raft(now, transport)?;
        }
        self.last_tick = self.next_tick;
        self.next_tick = self.next_tick.after(Nanos(timing.tick.0 * (missed + 1)));
        Ok(())
    }

    /// Runs the tasks that no frame waits for, once per tick. Most have a longer interval of their
    /// own.
    fn run_periodic_tasks(
        &mut self,
        now: Moment,
        transport: &mut impl Transport,
    ) -> Result<(), NodeFailure> {
        self.manage_members(transport);
        self.images().rest(now.monotonic);
        self.request_block(transport);
        self.send_state_hash(transport);
        self.send_status(now, transport);
        self.monitor_health(now, transport);
        self.hand_over_if_diverged()?;
        // These tasks may have proposed a change of the members, or begun a leadership transfer.
        self.drive_raft(now, transport)
    }

    /// Sends appends to the followers that lack frames.
    fn replicate(&mut self, now: Nanos, transport: &mut impl Transport) {
        // The log may lack entries that Raft still has ready. The step that stores them also sends
        // appends.
        if !self.raft.has_ready() {
            self.track_flows(now);
            self.send_appends(now, transport);
        }
    }

    /// Tells a thread that sleeps between its duty cycles when to run the next one.
    fn schedule_wake_up(&self, now: Nanos) {
        if !wake::is_final_poll() {
            return;
        }
        let due = self.due();
        // Work that is still overdue waits for a message or the disk, so it is no reason to spin.
        wake::at(if due > now { due } else { self.next_tick });
    }

    /// Time of the next due work, unless a message arrives or a sync finishes before.
    #[must_use]
    pub fn due(&self) -> Nanos {
        let timers = [self.repair.due(), self.catch_up.due(), self.notice_due, self.flows.due()];
        timers.into_iter().flatten().fold(self.next_tick, Nanos::min)
    }

    /// Whether it leads, and all frames committed by earlier leaders are committed here. Only then
    /// does it accept proposals.
    #[must_use]
    pub fn is_serving(&self) -> bool {
        self.is_leader()
            && self.raft.transferee().is_none()
            && !self.state_check.has_diverged()
            && self.has_committed_in_term()
    }

    /// Whether the last committed frame is of the current term.
    pub(crate) fn has_committed_in_term(&self) -> bool {
        let last = self.log().header(self.committed);
        last.is_some_and(|header| u64::from(header.term) == self.term())
    }

    /// Whether [`Node::propose`] would accept a frame now.
    #[must_use]
    pub fn may_propose(&self) -> bool {
        self.is_serving()
            && self.log().chain().index < self.committed + UNCOMMITTED_FRAMES_MAX
            && self.log().has_room()
    }

    /// Whether it is the leader, or still believes to be.
    #[must_use]
    pub fn is_leader(&self) -> bool {
        self.raft.status().ss.raft_state == StateRole::Leader
    }

    /// Raft's record of how much of the log a member has; `None` unless this node leads.
    pub(crate) fn progress(&self, member: NodeId) -> Option<&Progress> {
        self.raft.status().progress?.get(member.raft())
    }

    /// The leader, as far as this node knows.
    #[must_use]
    pub fn leader(&self) -> Option<NodeId> {
        let leader = self.raft.status().ss.leader_id;
        (leader != 0).then(|| NodeId::from_raft(leader))
    }

    /// The leader, if it is this node or one of its messages arrived within the last two election
    /// timeouts.
    #[must_use]
    pub fn active_leader(&self, now: Nanos) -> Option<NodeId> {
        let silence_max = Nanos(2 * self.longest_election_timeout().0);
        let is_active = self.is_leader() || now.since(self.leader_heard_at) < silence_max;
        self.leader().filter(|_| is_active)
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
        self.announced_commit.max(self.committed)
    }

    /// Approximate time since this node last had all frames that a leader announced as committed.
    #[must_use]
    pub fn lag(&self) -> Nanos {
        self.lag.as_of.map_or(Nanos::ZERO, |as_of| self.leader_heard_at.since(as_of))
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
    pub const fn control(&self) -> &C {
        &self.control
    }

    /// The control file, for the parts that are not Raft's.
    pub const fn control_mut(&mut self) -> &mut C {
        &mut self.control
    }

    /// Changes when frames count as persisted. The log must have changed with it.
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

    /// Messages that were dropped as possible replays.
    #[must_use]
    pub const fn dropped(&self) -> Dropped {
        self.channels.dropped
    }

    /// Number of hosts that are refused because they run a release before 0.2.0.
    #[must_use]
    pub fn earlier_hosts(&self, now: Nanos) -> usize {
        self.channels.earlier_hosts(now)
    }

    /// The log and the control file, for the next start.
    #[must_use]
    pub fn into_parts(self) -> (L, C) {
        (self.raft.into_store().log, self.control)
    }
}

/// Raft's settings for a node whose frames up to `applied` took effect before this start.
fn raft_config(settings: &Settings, applied: u64) -> Config {
    Config {
        id: settings.id.raft(),
        election_tick: settings.timing.election_ticks,
        heartbeat_tick: settings.timing.heartbeat_ticks,
        applied,
        // Raft's own appends are sent only as probes: see `replication::flow`.
        max_size_per_msg: 0,
        max_inflight_msgs: 1,
        max_committed_size_per_ready: APPLIED_BYTES_MAX,
        check_quorum: true,
        pre_vote: true,
        // The next append announces a commit, or else a notice.
        skip_bcast_commit: true,
        ..Config::default()
    }
}

/// Whether `log` has an entry with this index and term, or begins right after it.
pub(crate) fn has_entry<L: FrameLog>(log: &L, index: u64, term: u64) -> bool {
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
