//! The stage that replaces the sequencer in a cluster. It keeps the node in step with the others;
//! while the node leads, it has waiting commands ordered by consensus. Commands are applied only
//! after they are committed.
//!
//! [`Replica::cycle`] lists the steps. An order passes three of them: `propose` takes it from its
//! ring and sends it to the followers; in a later cycle `receive_messages` takes their
//! acknowledgements, and `run_consensus` commits its frame for the engine.

mod first_commands;
mod housekeeping;
mod leadership;
mod logged;
mod pacing;
mod simulated;

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;

use rialto_config::Outage;
use rialto_consensus::{
    CommandLog, Control, FrameLog, Moment, Node, Proposed, Sample, is_periodic,
};
use rialto_control_plane::requests::Queue;
use rialto_protocol::types::command::{CommandHeader, StateHash};
use rialto_protocol::types::{FRAME_COMMANDS_MAX, Line, Nanos, Record as _};
use rialto_runtime::agent::{
    Agent, AgentError, Alarm, Progress, SystemClock, Tracer, WorkResult, real_time, steady_time,
    wake,
};
use rialto_runtime::counters::CounterBlock;
use rialto_runtime::ring::Consumer;
use rialto_sequencer::{DurabilitySwitch, FRAMES_PER_CYCLE_MAX, Intake, is_tick_due};
use tracing::{info, warn};

use self::first_commands::FirstCommands;
pub(crate) use self::housekeeping::ReplicaCounters;
use self::leadership::Leadership;
pub(super) use self::logged::Logged;
use self::pacing::Pacing;
use super::address_check::AddressCheck;
use super::heap::HeapReserve;
use super::peers::Peers;
use super::requests::{Context, Pending, SURVEY_INTERVAL};
use super::{KeptControl, PeerTransport, ReplicaLog, Role};

/// Longest time in which a leader without new commands proposes nothing. Each of its frames makes
/// the others confirm that it leads; each confirmation lets it keep the service address for three
/// seconds.
const SILENCE_MAX: Nanos = Nanos::from_millis(100);

/// Interval at which a leader tells the stages that its replica runs. They read that cache line in
/// every duty cycle.
const RENEW_INTERVAL: Nanos = Nanos::from_millis(500);

/// Limit of messages that are handled in a duty cycle.
const MESSAGES_PER_CYCLE_MAX: usize = 64;

/// A node as a member of its cluster: the parts of a replica that exist before the wiring.
pub struct ClusterMember<L: FrameLog = CommandLog, C = KeptControl> {
    /// Consensus over the command log.
    pub node: Node<L, C>,
    /// The transport to the other nodes.
    pub transport: Box<dyn PeerTransport>,
    /// Whether the replica grows its thread's heap in advance, for the buffers of consensus.
    pub prefaults_heap: bool,
    /// Tells the stages whether the node leads.
    pub role: Role,
    /// Operators' requests.
    pub requests: Queue,
    /// The health of this node and of the others.
    pub peers: Peers,
    /// Keeps an elected node from serving while another venue has the service address.
    pub address_check: AddressCheck,
    /// The first commands of the log, of which the replica writes those that it lacks; empty if the
    /// cluster is founded, or another node founds it.
    pub market: Vec<Line>,
    /// Commands that restart the trading day after the start of the first term, if commits may have
    /// been lost.
    pub after_loss: Vec<Line>,
    /// A stage that stood still for this long no longer leads.
    pub stall_max: Nanos,
    /// How trading reopens after a time without a leader.
    pub outage: Outage,
    /// The decimals of the node's feed, if it has one. They bound the prices while it leads.
    pub feed_decimals: Option<u8>,
    /// The least time that every port has to log in again after this node is elected.
    pub term_grace_ms: u32,
    /// Changes the durability between two trading days; `None` = it never changes.
    pub durability_switch: Option<DurabilitySwitch>,
}

/// All that a [`Replica`] needs.
#[derive(Debug)]
pub struct ReplicaParts<L: FrameLog, C> {
    /// Consensus, and the node's other ties to its cluster.
    pub member: ClusterMember<L, C>,
    /// The rings of commands, beginning with those of the gateways in `progress`. With equal
    /// receive times, the earlier ring goes first.
    pub inputs: Vec<Consumer>,
    /// The ring that brings hashes of the engine's state.
    pub state_hashes: Consumer,
    /// The time of the engine's next timer, at which an idle leader proposes a tick.
    pub alarm: Alarm,
    /// Learns when the traced order is proposed.
    pub tracer: Tracer,
    /// Tells the gateways which frames are proposed, and the replica what they have not read yet.
    pub progress: Arc<Progress>,
    /// The block for the replica's counters.
    pub published: CounterBlock,
    /// The block for the transport's counters, `link.*`.
    pub link_published: CounterBlock,
}

/// The stage that replaces the sequencer in a cluster.
pub struct Replica<L: FrameLog, C> {
    node: Node<L, C>,
    transport: Box<dyn PeerTransport>,
    /// The last message from the transport.
    message: Vec<u8>,
    heap: HeapReserve,
    system_clock: SystemClock,

    leadership: Leadership,
    /// Tells the stages the term of `leadership`.
    role: Role,
    stall_max: Nanos,
    /// When the lease in `role` is next renewed.
    renew_at: Nanos,
    first_commands: FirstCommands,
    /// When a founder last asked the other hosts for their versions.
    surveyed_at: Nanos,
    address_check: AddressCheck,
    outage: Outage,
    feed_decimals: Option<u8>,
    term_grace_ms: u32,

    intake: Intake,
    pacing: Pacing,
    alarm: Alarm,
    state_hashes: Consumer,
    tracer: Tracer,
    progress: Arc<Progress>,

    requests: Queue,
    /// Operators' requests that wait for their outcome.
    pending: VecDeque<Pending>,

    peers: Peers,
    durability_switch: Option<DurabilitySwitch>,
    /// While the switch makes commits wait for the disk: the last frame from before that began.
    last_unsynced: Option<u64>,
    /// The leader's commit index at the last housekeeping. An engine that reaches it has caught up.
    catch_up_index: Option<u64>,
    housekeeping_at: Nanos,
    counters: ReplicaCounters,
    published: CounterBlock,
    link_published: CounterBlock,
}

impl<L: ReplicaLog, C: Control> Replica<L, C> {
    /// Creates the replica. It follows until its node is elected.
    #[must_use]
    pub fn open(parts: ReplicaParts<L, C>) -> Self {
        let member = parts.member;
        let first_commands =
            FirstCommands::new(member.market, member.after_loss, member.node.log());
        Self {
            node: member.node,
            transport: member.transport,
            message: Vec::new(),
            heap: HeapReserve::new(member.prefaults_heap),
            system_clock: SystemClock::default(),
            leadership: Leadership::Follows,
            role: member.role,
            stall_max: member.stall_max,
            renew_at: Nanos::ZERO,
            first_commands,
            surveyed_at: Nanos::ZERO,
            address_check: member.address_check,
            outage: member.outage,
            feed_decimals: member.feed_decimals,
            term_grace_ms: member.term_grace_ms,
            intake: Intake::open(parts.inputs, Arc::clone(&parts.progress)),
            pacing: Pacing::default(),
            alarm: parts.alarm,
            state_hashes: parts.state_hashes,
            tracer: parts.tracer,
            progress: parts.progress,
            requests: member.requests,
            pending: VecDeque::new(),
            peers: member.peers,
            durability_switch: member.durability_switch,
            last_unsynced: None,
            catch_up_index: None,
            housekeeping_at: Nanos::ZERO,
            counters: ReplicaCounters::default(),
            published: parts.published,
            link_published: parts.link_published,
        }
    }

    /// One duty cycle.
    ///
    /// # Errors
    /// The node must stop.
    pub fn cycle(&mut self, now: Moment) -> WorkResult {
        self.renew_lease(now.monotonic);
        // Only the first cycle does this: the reserve must be made on the replica's own thread.
        self.heap.make();
        let committed_before = self.node.committed();

        let mut work = self.receive_messages(now)?;
        self.advance_first_commands(committed_before);
        self.run_consensus(now)?;
        self.handle_requests(now)?;
        self.survey_versions(now.monotonic);
        // After all that can change the leader, so that only a leader proposes.
        self.update_leadership(now)?;
        self.share_state_hashes();
        if self.leads() {
            work += self.propose(now)?;
        }
        // Sends the messages of this cycle before it ends.
        work += self.transport.end_cycle()?;
        if now.monotonic >= self.housekeeping_at {
            self.do_housekeeping(now);
        }

        // Work wakes the engine, and a commit can come without a message: by this node's own sync.
        assert!(self.node.committed() >= committed_before, "a commit is final");
        Ok(work + usize::from(self.node.committed() > committed_before))
    }

    /// Tells the stages of a leader that its replica does not hang.
    fn renew_lease(&mut self, now: Nanos) {
        if self.leads() && now >= self.renew_at {
            self.renew_at = now.after(RENEW_INTERVAL);
            self.role.renew(self.renew_at.after(self.stall_max));
        }
    }

    /// Gives consensus a burst of messages from the other nodes.
    fn receive_messages(&mut self, now: Moment) -> WorkResult {
        let mut work = self.transport.begin_cycle(now.monotonic)?;
        for _ in 0..MESSAGES_PER_CYCLE_MAX {
            if !self.transport.receive(&mut self.message) {
                return Ok(work);
            }
            self.counters.messages += 1;
            // Heartbeats are no work. After work a thread polls quickly for a while, so an idle
            // one would never rest.
            work += usize::from(!is_periodic(&self.message));
            self.node.take(now, &self.message, &mut self.transport)?;
            // The answers need no further message. The other followers' acknowledgments are read
            // in the next cycle, when the answers have left.
            if self.node.has_new_quorum_for_all_frames() {
                break;
            }
        }
        // Messages may be left unread. That counts as work, so that the thread does not sleep.
        Ok(work + 1)
    }

    /// Drops the first commands once they are committed. Until they are proposed no other host
    /// gets a vote, because it could be elected and does not know them.
    fn advance_first_commands(&mut self, committed: u64) {
        let is_proposing = self.intake.has_first();
        if !is_proposing {
            self.first_commands.end_if_committed(self.node.log(), committed);
        }
        let holds = self.first_commands.awaits_term(self.node.log(), self.leads())
            || (self.leadership.is_founding() && is_proposing);
        self.node.hold_promotions(holds);
    }

    /// Lets consensus answer the messages, run its timers, and commit the frames that a quorum has.
    fn run_consensus(&mut self, now: Moment) -> Result<(), AgentError> {
        self.node.do_work(now, &mut self.transport)?;
        for (host, address) in self.node.newcomers() {
            if let Err(error) = self.transport.reach(host, address) {
                warn!(%error, host, "cannot reach a new host");
            }
        }
        Ok(())
    }

    /// Begins an operator's new request, and answers a pending one whose outcome is known.
    fn handle_requests(&mut self, now: Moment) -> Result<(), AgentError> {
        let new = self.requests.take();
        if new.is_none() && self.pending.is_empty() {
            return Ok(());
        }
        let mut context = Context {
            leader: self.leader(now.monotonic),
            node: &mut self.node,
            transport: &mut self.transport,
            intake: &mut self.intake,
            feed_decimals: self.feed_decimals,
            now,
        };
        if let Some((request, responder)) = new {
            info!(?request, "operator's request");
            self.pending.extend(context.begin(request, responder)?);
        }
        // One in each cycle, so that many monitors do not make a cycle longer.
        if let Some(oldest) = self.pending.pop_front() {
            self.pending.extend(context.resume(oldest)?);
        }
        Ok(())
    }

    /// The host that leads: one that this node still hears, or its own once it serves.
    fn leader(&self, now: Nanos) -> Option<u32> {
        if self.node.is_leader() && !self.leads() {
            return None;
        }
        self.node.active_leader(now).map(|leader| leader.host)
    }

    /// Until its log has a command, a founder asks all hosts which version of the rules they know.
    fn survey_versions(&mut self, now: Nanos) {
        if self.first_commands.lacks_market(self.node.log())
            && now.since(self.surveyed_at) >= SURVEY_INTERVAL
        {
            self.surveyed_at = now;
            self.node.survey(&mut self.transport);
        }
    }

    /// Sends the engine's state hashes to the other nodes. A leader also records a hash in the log
    /// once most nodes have agreed on it.
    fn share_state_hashes(&mut self) {
        while let Some(record) = self.state_hashes.peek() {
            if let Some(state) = StateHash::view(record) {
                self.node.set_state_hash(Sample { at: state.at_sequence, hash: state.hash });
            }
            self.state_hashes.pop();
        }
        if self.leads()
            && let Some(Sample { at: at_sequence, hash }) = self.node.agreed()
        {
            let header = CommandHeader::internal::<StateHash>(Nanos::ZERO);
            let agreed = StateHash { header, at_sequence, hash, reserved: [0; 24] };
            self.intake.put_next(agreed.lines());
        }
    }

    /// Proposes the waiting commands in at most [`FRAMES_PER_CYCLE_MAX`] frames, or else a tick if
    /// one is due. Returns the number of commands.
    fn propose(&mut self, now: Moment) -> WorkResult {
        assert!(self.node.is_leader(), "only a leader proposes");
        assert_eq!(self.node.term(), u64::from(self.leadership.term()), "and only in its own term");
        let time = self.node.log_time(now);
        self.intake.set_time(now.monotonic, time);
        let mut proposed = 0;
        for _ in 0..FRAMES_PER_CYCLE_MAX {
            if !self.may_propose(now.monotonic) {
                return Ok(proposed);
            }
            // Orders wait for enough voters: none is acknowledged that a quorum does not have.
            if self.leadership.is_founding() && !self.intake.has_first() {
                break;
            }
            let count = self.intake.gather();
            if count == 0 {
                break;
            }
            self.intake.trace_batch(&self.tracer);
            self.propose_batch(count, now)?;
            let is_full = count == FRAME_COMMANDS_MAX;
            self.pacing.note_frame(now.monotonic, self.node.log().chain().index, is_full);
            proposed += count;
            if self.intake.is_drained() {
                break;
            }
        }
        if proposed == 0 {
            self.propose_tick_if_due(time, now)?;
        }
        Ok(proposed)
    }

    /// Whether consensus has room for another frame, and the pacing lets it leave now.
    fn may_propose(&mut self, now: Nanos) -> bool {
        if !self.node.may_propose() {
            return false;
        }
        let Some(until) = self.pacing.holds(now, self.node.committed()) else { return true };
        if self.intake.has_waiting() {
            wake::at(until);
        }
        false
    }

    /// Proposes a frame that only advances log time to `time`, if the engine or [`SILENCE_MAX`]
    /// needs one.
    fn propose_tick_if_due(&mut self, time: Nanos, now: Moment) -> Result<(), AgentError> {
        let last_frame = self.node.log().chain().time;
        if is_tick_due(last_frame, time, self.alarm.time()) || time.since(last_frame) >= SILENCE_MAX
        {
            self.intake.gather_tick(time);
            self.propose_batch(1, now)?;
            self.counters.ticks += 1;
        }
        Ok(())
    }

    /// Proposes the intake's batch of `count` commands as the next frame.
    fn propose_batch(&mut self, count: usize, now: Moment) -> Result<(), AgentError> {
        assert!((1..=FRAME_COMMANDS_MAX).contains(&count), "a batch fits one frame");
        let count = u16::try_from(count).expect("at most FRAME_COMMANDS_MAX");
        let proposed =
            self.node.propose_lines(now, count, self.intake.batch(), &mut self.transport)?;
        // `may_propose` was true before the batch was gathered, and nothing has changed since.
        let Proposed::Appended { index } = proposed else {
            unreachable!("consensus has refused a batch: {proposed:?}")
        };
        self.progress.sequenced.set(index);
        self.tracer.sequenced(index);
        self.counters.proposed += 1;
        Ok(())
    }
}

impl Agent for Replica<CommandLog, KeptControl> {
    fn name(&self) -> &'static str {
        "replica"
    }

    fn do_work(&mut self, now: Nanos) -> WorkResult {
        let wall = self.system_clock.at(now);
        self.cycle(Moment { monotonic: now, wall })
    }

    fn before_last_cycles(&mut self) -> Result<(), AgentError> {
        self.intake.close();
        Ok(())
    }

    fn on_close(&mut self) -> Result<(), AgentError> {
        self.report(Moment { monotonic: steady_time(), wall: real_time() });
        info!(counters = ?self.counters, "replica closed");
        Ok(self.node.log_mut().close()?)
    }
}

impl<L: FrameLog, C> fmt::Debug for Replica<L, C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Replica")
            .field("node", &self.node)
            .field("leadership", &self.leadership)
            .finish_non_exhaustive()
    }
}

impl<L: FrameLog, C> fmt::Debug for ClusterMember<L, C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClusterMember").field("node", &self.node).finish_non_exhaustive()
    }
}
