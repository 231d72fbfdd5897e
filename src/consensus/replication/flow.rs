//! Gets a leader's frames to each follower: the one way to catch up, on all transports.
//!
//! Raft finds where a follower's log ends, and decides commits. From there on this module makes the
//! appends, because Raft's flow control counts messages and knows no payloads. An append is safe at
//! any time: within its term a leader's log only grows.

use raft::eraftpb::{Message, MessageType};
use raft::{Progress, ProgressState, Storage as _};
use rialto_protocol::types::{FRAME_HEADER_BYTES, FrameHeader, Nanos};

use crate::codec::{Body, ENVELOPE_BYTES, MESSAGE_ENTRIES_MAX, entry_of};
use crate::health::ANSWER_AGE_MAX;
use crate::node::Node;
use crate::node::raft_ext::RaftExt as _;
use crate::replication::lag::Lag;
use crate::replication::window::Window;
use crate::storage::{Control, FrameLog};
use crate::{NodeId, PayloadMode, Transport};

/// Pause between two appends to a host that catches up, in which the thread serves orders.
const PAUSE: Nanos = Nanos::from_micros(50);
/// No commit waits for a learner, so its frames are batched for this long.
const LEARNER_PAUSE: Nanos = Nanos::from_millis(1);
/// Pause after which an append is tried again, if its frames are still being read from the disk.
const PREFETCH_PAUSE: Nanos = Nanos::from_millis(1);
/// The least window of a host that commits wait for: its disk delays acknowledgements too.
const QUORUM_BYTES: u64 = 1 << 20;
/// The time after which a host that has missed the multicast is tested again.
const TEST_INTERVAL: Nanos = Nanos::SECOND;

/// Whether a host gets payloads by multicast.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Multicast {
    /// It does.
    Heard,
    /// It gets its own copies until a test shows that it receives the multicast.
    Missed { next_test: Nanos },
    /// It got no copy of this frame. It passes the test if it acknowledges the frame without
    /// requesting it.
    Tested { index: u64 },
}

/// The leader's stream of appends to one follower.
#[derive(Debug)]
pub(crate) struct Flow {
    pub(crate) to: NodeId,
    /// The last frame that an append has named; `None` while Raft searches for the end of the
    /// follower's log.
    pub(crate) sent: Option<u64>,
    /// The last frame that the follower has acknowledged.
    matched: u64,
    multicast: Multicast,
    window: Window,
    lag: Lag,
    /// Whether the follower gets an append even without new frames. It rejects that append if the
    /// last ones were lost.
    needs_append: bool,
    /// No append leaves before this time.
    paused_until: Nanos,
    /// Whether an append waits for that time.
    is_append_waiting: bool,
    /// Whether Raft was last told to build the follower's appends; `None` before it is first told.
    raft_builds_appends: Option<bool>,
    /// Frames that the follower got in a message of their own, without an append.
    pub(crate) resent_frames: u64,
}

/// A follower, as its leader sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Follower {
    /// Number of its host.
    pub host: u32,
    /// Whether it answers, and had all committed frames within the last second.
    pub keeps_up: bool,
    /// Whether the published frames reach it, so that it needs no copies of its own.
    pub gets_published: bool,
    /// Frames that it was sent again in this term: on request, to catch up, or as such copies.
    pub resent_frames: u64,
    /// The NAKs that its transport has sent, by its last report.
    pub naks: u64,
}

/// A leader's flows.
#[derive(Debug, Default)]
pub(crate) struct Flows {
    /// The term in which the flows began.
    term: u64,
    /// One for each other member, ordered by its id.
    pub(crate) all: Vec<Flow>,
    /// The last frame that was multicast.
    pub(crate) published: u64,
}

/// The bytes of a message with this frame.
const fn bytes_of(header: &FrameHeader) -> u64 {
    (ENVELOPE_BYTES + FRAME_HEADER_BYTES) as u64 + header.payload_bytes as u64
}

impl Flows {
    /// The flow to `node`.
    pub(crate) fn of(&mut self, node: NodeId) -> Option<&mut Flow> {
        self.all.iter_mut().find(|flow| flow.to == node)
    }

    /// When the next append that waits for the end of a pause is due.
    pub(crate) fn due(&self) -> Option<Nanos> {
        self.all.iter().filter(|flow| flow.is_append_waiting).map(|flow| flow.paused_until).min()
    }

    /// Makes an append due for all followers, so that they learn the commit index at once.
    pub(crate) fn announce_commit(&mut self) {
        for flow in &mut self.all {
            flow.needs_append = true;
            flow.paused_until = Nanos::ZERO;
        }
    }
}

impl Flow {
    fn new(to: NodeId, mode: PayloadMode) -> Self {
        let multicast = match mode {
            PayloadMode::Multicast => Multicast::Heard,
            PayloadMode::Unicast => Multicast::Missed { next_test: Nanos::MAX },
        };
        Self {
            to,
            sent: None,
            matched: 0,
            multicast,
            window: Window::default(),
            lag: Lag::default(),
            needs_append: false,
            paused_until: Nanos::ZERO,
            is_append_waiting: false,
            raft_builds_appends: None,
            resent_frames: 0,
        }
    }

    /// Takes over Raft's record of the follower's acknowledgements.
    fn update(&mut self, now: Nanos, progress: &Progress, committed: u64) {
        let matched = progress.matched;
        self.matched = matched;
        self.sent = if progress.state == ProgressState::Replicate {
            self.sent.max(Some(matched))
        } else {
            None
        };
        self.window.acknowledge(now, matched);
        // A follower with an empty log has not caught up, even if nothing is committed yet.
        self.lag.record_progress(now, matched, committed.max(1));
        if matches!(self.multicast, Multicast::Tested { index } if index <= matched) {
            self.multicast = Multicast::Heard;
        }
    }

    /// Whether the appends come from this flow, in a log that begins after the index `base`. Raft
    /// makes them while it searches for the end of the follower's log, or if that is before `base`.
    pub(crate) fn makes_appends(&self, base: u64) -> bool {
        self.sent >= Some(base)
    }

    /// Whether flow control allows another append.
    const fn has_room(&self, committed: u64) -> bool {
        let may_decide_next_commit = self.matched >= committed;
        self.window.has_room() || (may_decide_next_commit && self.window.in_flight < QUORUM_BYTES)
    }

    /// Whether the follower can take a new frame that carries its own append.
    pub(crate) fn is_ready_for(
        &self,
        header: &FrameHeader,
        mode: PayloadMode,
        committed: u64,
    ) -> bool {
        let is_next = self.sent == Some(header.index - 1);
        match mode {
            PayloadMode::Unicast => is_next && self.has_room(committed),
            PayloadMode::Multicast => is_next && self.multicast == Multicast::Heard,
        }
    }

    /// Records that the follower is sent a new frame that carries its own append.
    pub(crate) fn note_new_frame(&mut self, now: Nanos, header: &FrameHeader, mode: PayloadMode) {
        assert_eq!(self.sent, Some(header.index - 1), "appends leave no gap");
        self.sent = Some(header.index);
        if mode == PayloadMode::Unicast {
            self.window.add(now, header.index, bytes_of(header));
        }
    }

    /// The follower has answered a heartbeat. The last appends or their responses may be lost.
    pub(crate) fn note_heartbeat(&mut self) {
        self.needs_append = self.sent > Some(self.matched);
    }

    /// The follower has rejected an append.
    pub(crate) fn restart(&mut self) {
        self.sent = None;
        self.window.lose();
        if !matches!(self.multicast, Multicast::Missed { .. }) {
            self.multicast = Multicast::Missed { next_test: Nanos::ZERO };
        }
    }

    /// The follower has asked for payloads.
    pub(crate) fn note_fetch(&mut self, now: Nanos) {
        match self.multicast {
            Multicast::Heard => self.restart(),
            Multicast::Tested { .. } => {
                self.multicast = Multicast::Missed { next_test: now.after(TEST_INTERVAL) };
            }
            Multicast::Missed { .. } => {}
        }
    }

    /// Lets the next append wait until this time.
    const fn wait_until(&mut self, time: Nanos) {
        self.paused_until = time;
        self.is_append_waiting = true;
    }
}

impl<L: FrameLog, C: Control> Node<L, C> {
    /// Brings the flows up to date with Raft's members and their acknowledgements.
    pub(crate) fn track_flows(&mut self, now: Nanos) {
        let status = self.raft.status();
        let flows = &mut self.flows.all;
        // Only a leader has them.
        let Some(members) = status.progress else {
            flows.clear();
            return;
        };
        if self.flows.term != status.hs.term {
            self.flows.term = status.hs.term;
            flows.clear();
        }
        flows.retain(|flow| members.get(flow.to.raft()).is_some());
        for (id, progress) in members.iter() {
            if *id == status.id {
                continue;
            }
            let to = NodeId::from_raft(*id);
            let at = match flows.binary_search_by_key(&to, |flow| flow.to) {
                Ok(at) => at,
                Err(at) => {
                    flows.insert(at, Flow::new(to, self.settings.payload));
                    at
                }
            };
            flows[at].update(now, progress, self.committed);
        }
        self.spare_raft_its_appends();
    }

    /// Keeps Raft from building appends that would only be dropped, because a flow makes them.
    fn spare_raft_its_appends(&mut self) {
        let (base, _) = self.log().base();
        for flow in &mut self.flows.all {
            let builds = !flow.makes_appends(base);
            if flow.raft_builds_appends != Some(builds) {
                flow.raft_builds_appends = Some(builds);
                self.raft.set_builds_appends(flow.to.raft(), builds);
            }
        }
    }

    /// Sends each follower its next append, if it lacks frames and its window has room.
    pub(crate) fn send_appends(&mut self, now: Nanos, transport: &mut impl Transport) {
        // The flows are taken out meanwhile, because sending borrows the whole node.
        let mut flows = std::mem::take(&mut self.flows.all);
        for flow in &mut flows {
            self.send_append_if_due(now, flow, transport);
        }
        self.flows.all = flows;
    }

    fn send_append_if_due(&mut self, now: Nanos, flow: &mut Flow, transport: &mut impl Transport) {
        flow.is_append_waiting = false;
        let Some(previous) = flow.sent else { return };
        let log_end = self.log().chain().index;
        let limit = if flow.has_room(self.committed) {
            log_end.min(previous + MESSAGE_ENTRIES_MAX as u64)
        } else {
            previous
        };
        if limit == previous && !flow.needs_append {
            return;
        }
        if now < flow.paused_until {
            flow.is_append_waiting = true;
            return;
        }
        if !self.log().prefetch(previous..=limit) {
            flow.wait_until(now.after(PREFETCH_PAUSE));
            return;
        }

        let Some(last) = self.send_append(now, flow, previous, limit, transport) else { return };
        flow.sent = Some(last);
        flow.needs_append = false;
        if last < log_end {
            flow.wait_until(now.after(PAUSE));
        } else if self.saved.members.learners.contains(&flow.to) {
            flow.paused_until = now.after(LEARNER_PAUSE);
        } else {
            flow.paused_until = now;
        }
    }

    /// Sends an append of the frames after `previous`, at most up to `limit`, and returns the index
    /// of its last frame. `None` if the log no longer has them.
    fn send_append(
        &mut self,
        now: Nanos,
        flow: &mut Flow,
        previous: u64,
        limit: u64,
        transport: &mut impl Transport,
    ) -> Option<u64> {
        let log_term = self.raft.store().term(previous).ok()?;
        let mut entries = Vec::new();
        let mut bytes = ENVELOPE_BYTES as u64;
        let mut last = previous;
        // The payloads go first, so that the follower need not hold their entries back.
        while last < limit && bytes < flow.window.append_bytes() {
            last += 1;
            let header = self.log().header(last)?;
            match flow.multicast {
                _ if header.payload_bytes == 0 => {}
                Multicast::Heard => {}
                Multicast::Missed { next_test }
                    if now >= next_test && last == self.flows.published =>
                {
                    flow.multicast = Multicast::Tested { index: last };
                }
                Multicast::Missed { .. } | Multicast::Tested { .. } => {
                    self.send_frame(flow.to, &header, transport);
                    flow.resent_frames += 1;
                    bytes += bytes_of(&header);
                }
            }
            entries.push(entry_of(&header));
            bytes += FRAME_HEADER_BYTES as u64;
        }
        assert!(entries.len() <= MESSAGE_ENTRIES_MAX);
        if last > previous {
            flow.window.add(now, last, bytes);
        }

        let hard_state = self.raft.status().hs;
        let append = Message {
            msg_type: MessageType::MsgAppend,
            from: self.settings.id.raft(),
            to: flow.to.raft(),
            term: hard_state.term,
            index: previous,
            log_term,
            commit: hard_state.commit,
            entries: entries.into(),
            ..Message::default()
        };
        self.channels.note_announced_commit(flow.to.host, hard_state.commit.min(last));
        self.send(flow.to, Body::Raft(append), transport);
        Some(last)
    }

    /// Whether a follower had all committed frames within the last election timeout. Only a leader
    /// knows this.
    pub(crate) fn has_caught_up(&self, follower: NodeId) -> bool {
        let since = self.last_tick.since(self.settings.timing.election_timeout());
        self.flows.all.iter().any(|flow| flow.to == follower && flow.lag.as_of >= Some(since))
    }

    /// A host that answers, and has lacked committed frames for seconds. Only a leader knows one.
    #[must_use]
    pub fn lagging_host(&self, now: Nanos) -> Option<u32> {
        let lags = |flow: &&Flow| {
            flow.lag.at(now) > ANSWER_AGE_MAX && self.has_answered(now, flow.to, Nanos::SECOND)
        };
        self.flows.all.iter().find(lags).map(|flow| flow.to.host)
    }

    /// The other members, in the order of their ids; none unless this node leads.
    pub fn followers(&self, now: Nanos) -> impl Iterator<Item = Follower> {
        self.flows.all.iter().map(move |flow| Follower {
            host: flow.to.host,
            keeps_up: flow.lag.as_of.is_some_and(|as_of| now.since(as_of) < Nanos::SECOND)
                && self.has_answered(now, flow.to, Nanos::SECOND),
            gets_published: flow.multicast == Multicast::Heard,
            resent_frames: flow.resent_frames,
            naks: self.report_of(now, flow.to).map_or(0, |report| report.reception.naks),
        })
    }

    /// Frames of the log that the slowest voter has not acknowledged yet; 0 unless this node leads.
    #[must_use]
    pub fn slowest_behind(&self) -> u64 {
        if !self.is_leader() {
            return 0;
        }
        let acknowledged = |id: &NodeId| self.progress(*id).map_or(0, |progress| progress.matched);
        let slowest = self.saved.members.voters.iter().map(acknowledged).min();
        slowest.map_or(0, |index| self.log().chain().index.saturating_sub(index))
    }
}
