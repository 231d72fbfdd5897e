//! The stage that replaces the sequencer in a cluster. It keeps the node in step with the others;
//! while the node leads, it has waiting commands ordered by consensus. Commands are applied only
//! after they are committed.

mod pacing;
mod simulated;
mod unwritten;

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;

use rialto_consensus::{CommandLog, Control, FrameLog, Moment, Node, Sample, is_periodic};
use rialto_control_plane::requests::Queue;
use rialto_engine::VERSION_MAX;
use rialto_event_store::Durability;
use rialto_protocol::types::command::{CommandHeader, StateHash, TermStart};
use rialto_protocol::types::{FRAME_COMMANDS_MAX, FrameHeader, Line, Nanos, Record as _};
use rialto_runtime::agent::{
    Agent, AgentError, Alarm, Progress, SystemClock, Tracer, WorkResult, real_time, steady_time,
    wake,
};
use rialto_runtime::counters::{CounterBlock, CounterSet as _, PUBLISH_INTERVAL, counter_set};
use rialto_runtime::log::{info, warn};
use rialto_runtime::ring::Consumer;
use zerocopy::FromZeros as _;

use self::pacing::Pacing;
use self::unwritten::Unwritten;
use super::address_check::AddressCheck;
use super::heap::HeapReserve;
use super::peers::Peers;
use super::requests::{Context, Pending, SURVEY_INTERVAL};
use super::{KeptControl, Link, ReplicaLog, Role};
use crate::DurabilitySwitch;
use crate::startup::boot::{TERM_GRACE_MS, lowered};
use rialto_sequencer::{FRAMES_PER_CYCLE_MAX, Intake, is_tick_due};

/// Longest time in which a leader without new commands proposes nothing. Each of its frames makes
/// the others confirm that it leads; each confirmation lets it keep the service address for three
/// seconds.
const SILENCE_MAX: Nanos = Nanos::from_millis(100);

/// Interval at which a leader tells the stages that its replica runs. They read that cache line in
/// every duty cycle.
const RENEW_INTERVAL: Nanos = Nanos::from_millis(500);

/// Limit of messages that are handled in a duty cycle.
const MESSAGES_PER_CYCLE_MAX: usize = 64;

/// A node as a member of its cluster: the parts of a replica that exist before the stages are wired.
pub struct ClusterMember<L: FrameLog = CommandLog, C = KeptControl> {
    /// Consensus over the command log.
    pub node: Node<L, C>,
    /// The transport to the other nodes.
    pub link: Box<dyn Link>,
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
    /// The first commands of an empty log; empty if another node has founded the cluster.
    pub market: Vec<Line>,
    /// Commands that restart the trading day after the start of the first term, if commits may have
    /// been lost.
    pub after_loss: Vec<Line>,
    /// A stage that stood still for this long no longer leads.
    pub stall_max: Nanos,
    /// How trading reopens after a time without a leader.
    pub outage: rialto_config::Outage,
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
    /// The block for the link's counters.
    pub link_published: CounterBlock,
}

/// The stage that replaces the sequencer in a cluster.
pub struct Replica<L: FrameLog, C> {
    member: ClusterMember<L, C>,
    heap: HeapReserve,
    intake: Intake,
    pacing: Pacing,
    /// The clock that log time follows.
    system: SystemClock,
    /// The time of the engine's next timer.
    alarm: Alarm,
    /// Hashes of the engine's state.
    samples: Consumer,
    /// Operators' requests that wait for their outcome.
    pending: VecDeque<Pending>,
    asked_versions: Nanos,
    /// The term that this node leads; 0 = it follows.
    term: u32,
    /// Whether it leads only to write its first commands, after which the others get their votes.
    is_founding: bool,
    /// `None` once the first commands are committed.
    unwritten: Option<Unwritten>,
    /// While the switch makes it wait for the disk: the last frame before that began.
    last_unsynced: Option<u64>,
    /// The leader's commit index when the counters were last published.
    present: Option<u64>,
    message: Vec<u8>,
    tracer: Tracer,
    progress: Arc<Progress>,
    counters: ReplicaCounters,
    published: CounterBlock,
    publish_at: Nanos,
    /// When the lease of the lead is next renewed.
    renew_at: Nanos,
    /// For the counters of the link.
    moved: CounterBlock,
}

counter_set! {
    /// State of a node of a cluster.
    pub(crate) struct ReplicaCounters {
        /// The node's host.
        host,
        /// The host's incarnation.
        incarnation,
        /// The current term.
        term,
        /// The term that the node leads; 0 = it follows.
        leads,
        /// The host of the leader, if the node hears one or serves as one; 0 = none.
        leader,
        /// Whether the node votes, as far as it knows.
        votes,
        /// Number of known voters.
        voters,
        /// Number of known learners.
        learners,
        /// Index of the last frame in the node's log.
        last_index,
        /// Index of the last committed frame.
        committed_index,
        /// Index of the last frame that a leader has reported as committed.
        told_index,
        /// Index of the last frame that is durable here; with durability "memory", that of the last
        /// frame.
        durable_index,
        /// Frames that the node proposed.
        proposed,
        /// Proposed frames that contain only a tick.
        ticks,
        /// Messages received.
        messages,
        /// Messages not authentic, malformed or of another cluster.
        unreadable,
        /// Messages from or to an earlier incarnation of a host.
        stale_incarnation,
        /// Authentic messages that had been received before.
        repeated,
        /// Authentic messages too old to tell whether they had been received before.
        outdated,
        /// Hosts that send messages of version 1, as earlier releases do.
        earlier_hosts,
        /// Requests for lost frames.
        fetches,
        /// Frames sent on request.
        frames_served,
        /// Number of times that an uncommitted end of the log was removed.
        cuts,
        /// Bytes of payloads that have no place in the log yet.
        staged_bytes,
        /// Segments that were not prepared in time, so that an append had to wait.
        segments_late,
        /// Committed frames that the node lacks.
        behind_frames,
        /// Time since it had all of them.
        behind_ms,
        /// Frames that the slowest voter lacks, as its leader knows.
        slowest_behind_frames,
        /// Whether the node was elected, and waits because another venue has the service address.
        address_taken,
    }
}

impl<L: ReplicaLog, C: Control> Replica<L, C> {
    /// Creates the replica. It follows until its node is elected.
    #[must_use]
    pub fn open(parts: ReplicaParts<L, C>) -> Self {
        let member = parts.member;
        member.role.set_durable(member.node.log().durable_end());
        Self {
            heap: HeapReserve::new(member.prefaults_heap),
            member,
            intake: Intake::open(parts.inputs, Arc::clone(&parts.progress)),
            system: SystemClock::default(),
            alarm: parts.alarm,
            samples: parts.state_hashes,
            pending: VecDeque::new(),
            asked_versions: Nanos::ZERO,
            term: 0,
            is_founding: false,
            unwritten: None,
            last_unsynced: None,
            pacing: Pacing::default(),
            present: None,
            message: Vec::new(),
            tracer: parts.tracer,
            progress: parts.progress,
            counters: ReplicaCounters::default(),
            published: parts.published,
            publish_at: Nanos::ZERO,
            renew_at: Nanos::ZERO,
            moved: parts.link_published,
        }
    }

    /// One duty cycle.
    ///
    /// # Errors
    /// The node must stop.
    pub fn cycle(&mut self, moment: Moment) -> WorkResult {
        let now = moment.monotonic;
        if self.term != 0 && now >= self.renew_at {
            self.renew_at = now.after(RENEW_INTERVAL);
            self.member.role.renew(self.renew_at.after(self.member.stall_max));
        }
        self.heap.make();
        let committed = self.member.node.committed();
        let mut work = self.member.link.do_work()?;
        work += self.listen(moment)?;
        // The market, and the session after a loss, are known to this process alone.
        let log = self.member.node.log();
        self.unwritten.take_if(|it| !self.intake.has_first() && it.rest(log, committed).is_empty());
        let has_first = self.lacks_market()
            || !self.member.after_loss.is_empty()
            || (self.is_founding && self.intake.has_first())
            || (self.term == 0 && self.unwritten.is_some());
        let ClusterMember { node, link, .. } = &mut self.member;
        node.hold_promotions(has_first);
        node.do_work(moment, link)?;
        for (host, address) in node.newcomers() {
            if let Err(error) = link.reach(host, address) {
                warn!(%error, host, "cannot reach a new host");
            }
        }
        self.obey(moment)?;
        self.ask_for_versions(now);
        self.resign(moment)?;
        self.follow_or_lead(moment);
        self.compare();
        if self.term != 0 {
            work += self.propose(moment)?;
        }
        // Sends the messages of this cycle before it ends.
        work += self.member.link.end_cycle()?;
        if now >= self.publish_at {
            self.switch_durability()?;
            self.publish(moment);
        }
        // Work wakes the engine, and a commit can come without a message: by this node's own sync.
        Ok(work + usize::from(self.member.node.committed() > committed))
    }

    /// Takes the writer's steps of [`DurabilitySwitch`].
    fn switch_durability(&mut self) -> Result<(), AgentError> {
        let ClusterMember { node, durability_switch: Some(durability_switch), .. } =
            &mut self.member
        else {
            return Ok(());
        };
        let is_synced = self.last_unsynced.is_some_and(|last| node.log().synced() >= last);
        let durability = node.log_mut().sync_from(durability_switch.poll_as_writer(is_synced))?;
        node.set_durability(durability);
        let last = self.last_unsynced.unwrap_or(node.log().chain().index);
        self.last_unsynced = (durability == Durability::Disk).then_some(last);
        Ok(())
    }

    /// Takes a burst of messages from other nodes. The node responds in its `do_work`.
    fn listen(&mut self, now: Moment) -> WorkResult {
        let Self { member: ClusterMember { node, link, .. }, message, .. } = self;
        let mut work = 0;
        for _ in 0..MESSAGES_PER_CYCLE_MAX {
            if !link.receive(message) {
                return Ok(work);
            }
            self.counters.messages += 1;
            // After work a thread polls quickly for a while, and an idle one would never stop.
            work += usize::from(!is_periodic(message));
            node.take(now, message, link)?;
        }
        Ok(MESSAGES_PER_CYCLE_MAX)
    }

    /// Sends state hashes to the other nodes. While this node leads, it also records a hash in the
    /// log once most nodes have agreed.
    fn compare(&mut self) {
        let node = &mut self.member.node;
        while let Some(record) = self.samples.peek() {
            if let Some(&StateHash { at_sequence: at, hash, .. }) = StateHash::view(record) {
                node.has_come_to(Sample { at, hash });
            }
            self.samples.pop();
        }
        if self.term != 0
            && let Some(Sample { at: at_sequence, hash }) = node.agreed()
        {
            let header = CommandHeader::internal::<StateHash>(Nanos::ZERO);
            let agreed = StateHash { header, at_sequence, hash, reserved: [0; 24] };
            self.intake.put_next(agreed.lines());
        }
    }

    /// Carries out an operator's request, and answers pending ones.
    fn obey(&mut self, now: Moment) -> Result<(), AgentError> {
        let new = self.member.requests.take();
        if new.is_none() && self.pending.is_empty() {
            return Ok(());
        }
        let leader = self.leader(now.monotonic);
        let Self { member: ClusterMember { node, link, .. }, intake, pending, .. } = self;
        let mut context = Context { node, link, intake, leader, now };
        if let Some((request, responder)) = new {
            info!(?request, "operator's request");
            pending.extend(context.begin(request, responder)?);
        }
        // One in each cycle, so that many monitors do not make a cycle longer.
        if let Some(oldest) = pending.pop_front() {
            pending.extend(context.resume(oldest)?);
        }
        Ok(())
    }

    /// The host that leads: one that this node still hears, or its own once it serves.
    fn leader(&self, now: Nanos) -> Option<u32> {
        let node = &self.member.node;
        let waits = node.is_leader() && self.term == 0;
        node.stand(now).hears.filter(|_| !waits).map(|leader| leader.host)
    }

    /// Whether this node has a market for a log that has none.
    fn lacks_market(&self) -> bool {
        !self.member.market.is_empty() && self.member.node.log().chain().next_sequence == 1
    }

    /// Until it has written the market, a founder asks all hosts which version they support.
    fn ask_for_versions(&mut self, now: Nanos) {
        if self.lacks_market() && now.since(self.asked_versions) >= SURVEY_INTERVAL {
            self.asked_versions = now;
            self.member.node.survey(&mut self.member.link);
        }
    }

    /// Gives up the leadership if a stage has given up its term.
    fn resign(&mut self, now: Moment) -> Result<(), AgentError> {
        let ClusterMember { node, link, role, .. } = &mut self.member;
        if self.term != 0 && role.is_given_up(self.term) && node.is_leader() {
            node.resign(now, link)?;
        }
        Ok(())
    }

    /// Tells the stages when the leadership changes, and begins a new term when this node becomes
    /// the leader.
    fn follow_or_lead(&mut self, now: Moment) {
        let ClusterMember { node, role, address_check: address, .. } = &mut self.member;
        let term = u32::try_from(node.term()).expect("terms count elections");
        if self.term != 0 && (self.term != term || !node.is_leader()) {
            let why = if self.term == term {
                "no quorum answered within the election timeout, or it has resigned"
            } else {
                "another host has begun an election"
            };
            warn!(was = self.term, term, leader = ?node.leader(), why, "no longer leads");
            self.term = 0;
            role.set(0);
        }
        let members = node.members();
        role.set_sole_voter(!members.is_joint() && members.voters == [node.id()]);
        let lacking = node.voters_needed().saturating_sub(members.voters.len());
        self.is_founding = lacking > 0 && (self.is_founding || self.term == 0);
        let may_lead =
            node.is_serving() && node.held_promotions() >= lacking && !node.has_wrong_clock();
        if self.term == 0 && may_lead && address.may_take(now.monotonic) {
            info!(term, id = %node.id(), "leads");
            (self.term, self.renew_at) = (term, Nanos::ZERO);
            // The stages must know before the log can have the start of the term.
            role.set(term);
            self.intake.discard();
            self.pacing = Pacing::default();
            let beginning = self.beginning(term, now.wall);
            self.intake.put_first(beginning);
        }
        let ClusterMember { node, role, .. } = &self.member;
        let follows = || !node.is_leader() && node.stand(now.monotonic).hears.is_some();
        if !role.has_joined() && ((self.term != 0 && !self.is_founding) || follows()) {
            role.join();
        }
        if self.term == 0 {
            // Commands that a follower receives are discarded. No participant was promised
            // anything, except by a leader that lost its term.
            self.intake.discard();
        }
    }

    /// The first commands of a term: its start, and what the log lacks of the market.
    fn beginning(&mut self, term: u32, now: Nanos) -> Vec<Line> {
        let again = std::mem::take(&mut self.member.after_loss);
        let ClusterMember { node, market, outage, .. } = &self.member;
        // Elections write frames without commands, also while no broker is served.
        let mut frames = (1..=node.log().chain().index).rev().map_while(|at| node.log().header(at));
        let gap = frames.find(|frame| frame.count > 0).map_or(Nanos::ZERO, |it| now.since(it.time));
        let start = TermStart {
            header: CommandHeader::internal::<TermStart>(now),
            term,
            node: node.id().host,
            term_grace_ms: TERM_GRACE_MS,
            ..TermStart::new_zeroed()
        }
        .with_reopening_ms(outage.reopening_ms(gap));
        let is_empty = node.log().chain().next_sequence == 1;
        if is_empty && market.is_empty() {
            warn!("the cluster has no market: start one of its nodes with --market FILE");
        }
        let mut market = if is_empty { market.clone() } else { Vec::new() };
        let version = node.version_of_all();
        if !market.is_empty() && version < VERSION_MAX {
            warn!(
                version,
                "another host runs an earlier release: the log begins with its version of the rules"
            );
            market = lowered(&market, version);
        }
        let last = node.log().chain().index;
        if let Some(earlier) = self.unwritten.take().filter(|_| market.is_empty()) {
            market = earlier.rest(node.log(), last).to_vec();
        }
        let commands = [market, again].concat();
        let first = [start.lines(), &commands].concat();
        self.unwritten =
            (!commands.is_empty()).then_some(Unwritten { commands, term, index: last + 1 });
        first
    }

    /// Proposes waiting commands.
    fn propose(&mut self, now: Moment) -> WorkResult {
        let (mut work, time) = (0, self.member.node.log_time(now));
        self.intake.set_time(now.monotonic, time);
        for _ in 0..FRAMES_PER_CYCLE_MAX {
            if !self.member.node.may_propose() {
                return Ok(work);
            }
            if let Some(until) = self.pacing.holds(now.monotonic, self.member.node.committed()) {
                if self.intake.has_waiting() {
                    wake::at(until);
                }
                return Ok(work);
            }
            // No order is acknowledged that a quorum does not have.
            let waits = self.is_founding && !self.intake.has_first();
            let count = if waits { 0 } else { self.intake.gather() };
            if count == 0 {
                break;
            }
            self.intake.trace_batch(&self.tracer);
            self.propose_batch(count, now)?;
            let is_full = count == FRAME_COMMANDS_MAX;
            self.pacing.note(now.monotonic, self.member.node.log().chain().index, is_full);
            work += count;
        }
        let last = self.member.node.log().chain().time;
        let is_due = is_tick_due(last, time, self.alarm.time()) || time.since(last) >= SILENCE_MAX;
        if work == 0 && is_due {
            self.intake.gather_tick(time);
            self.propose_batch(1, now)?;
            self.counters.ticks += 1;
        }
        Ok(work)
    }

    fn propose_batch(&mut self, count: usize, now: Moment) -> Result<(), AgentError> {
        let ClusterMember { node, link, .. } = &mut self.member;
        let count = u16::try_from(count).expect("at most FRAME_COMMANDS_MAX");
        let proposed = node.propose_lines(now, count, self.intake.batch(), link)?;
        // `may_propose` was true before the batch was gathered, and nothing has changed since.
        let (index, _) = proposed.expect("may_propose was checked");
        self.progress.sequenced.set(index);
        self.tracer.sequenced(index);
        self.counters.proposed += 1;
        Ok(())
    }

    fn check_address(&mut self, now: Nanos) {
        let ClusterMember { node, address_check: address, .. } = &mut self.member;
        let last = node.stand(now).hears.and_then(|_| node.log().header(node.committed()));
        match last.filter(|frame| u64::from(frame.term) == node.term()) {
            Some(FrameHeader { count: 1.., .. }) => address.note_served(now),
            last => address.note(now, last.is_some()),
        }
        let waits = node.is_leader() && address.is_taken();
        if waits && self.counters.address_taken == 0 {
            warn!(
                "another venue answers at the service address, so this one does not serve: stop \
                 the one that was given up; if that is the other, then restart these hosts"
            );
        }
        self.counters.address_taken = waits.into();
    }

    fn publish(&mut self, moment: Moment) {
        let now = moment.monotonic;
        self.publish_at = now.after(PUBLISH_INTERVAL);
        self.check_address(now);
        self.member.peers.look(&mut self.member.node, &mut *self.member.link, moment);
        let node = &self.member.node;
        self.member.role.set_durable(node.log().durable_end());
        if self.present.is_some_and(|index| self.progress.applied.get() >= index) {
            self.member.role.caught_up().set();
        } else {
            self.present = node.leaders_commit(now);
        }
        let (members, counted) = (node.members(), node.counters());
        self.counters = ReplicaCounters {
            host: node.id().host.into(),
            incarnation: node.id().incarnation.into(),
            term: node.term(),
            leads: self.term.into(),
            leader: self.leader(now).unwrap_or(0).into(),
            votes: members.voters.contains(&node.id()).into(),
            voters: members.voters.len() as u64,
            learners: members.learners.len() as u64,
            last_index: node.log().chain().index,
            committed_index: node.committed(),
            told_index: node.told_committed(),
            durable_index: node.log().synced(),
            unreadable: counted.unreadable,
            stale_incarnation: counted.stale_incarnation,
            repeated: node.dropped().repeated,
            outdated: node.dropped().outdated,
            earlier_hosts: node.earlier_hosts(now) as u64,
            fetches: counted.fetches,
            frames_served: counted.frames_served,
            cuts: counted.cuts,
            staged_bytes: node.staged_bytes() as u64,
            segments_late: node.log().segments_late(),
            behind_frames: node.told_committed().saturating_sub(node.committed()),
            behind_ms: node.lag().0 / Nanos::from_millis(1).0,
            slowest_behind_frames: node.slowest_behind(),
            ..self.counters
        };
        self.published.publish_now(&self.counters);
        self.moved.publish_now(&self.member.link.moved());
    }
}

impl Agent for Replica<CommandLog, KeptControl> {
    fn name(&self) -> &'static str {
        "replica"
    }

    fn do_work(&mut self, now: Nanos) -> WorkResult {
        let wall = self.system.at(now);
        self.cycle(Moment { monotonic: now, wall })
    }

    fn before_last_cycles(&mut self) -> Result<(), AgentError> {
        self.intake.close();
        Ok(())
    }

    fn on_close(&mut self) -> Result<(), AgentError> {
        self.publish(Moment { monotonic: steady_time(), wall: real_time() });
        info!(counters = ?self.counters, "replica closed");
        Ok(self.member.node.log_mut().sync_all()?)
    }
}

impl<L: FrameLog, C> fmt::Debug for Replica<L, C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Replica")
            .field("node", &self.member.node)
            .field("leads", &self.term)
            .finish_non_exhaustive()
    }
}

impl<L: FrameLog, C> fmt::Debug for ClusterMember<L, C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClusterMember").field("node", &self.node).finish_non_exhaustive()
    }
}
