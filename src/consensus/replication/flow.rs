//! Gets a leader's frames to each follower: the one way to catch up, on all transports.
//!
//! Raft finds where a follower's log ends, and decides commits. From there on this module makes the
//! appends, because Raft's flow control counts messages and knows no payloads. An append is safe at
//! any time: within its term a leader's log only grows.

use raft::eraftpb::{Message, MessageType};
use raft::{ProgressState, Storage as _};
use rialto_protocol::types::{FRAME_HEADER_BYTES, FrameHeader, Nanos};

use crate::codec::{Body, ENVELOPE_BYTES, MESSAGE_ENTRIES_MAX, entry_of};
use crate::health::ANSWER_AGE_MAX;
use crate::node::Node;
use crate::replication::lag::Lag;
use crate::replication::window::Window;
use crate::storage::{Control, FrameLog};
use crate::{NodeId, PayloadMode, Transport};

/// Between two appends to a host, orders have the thread for this long.
const PAUSE: Nanos = Nanos::from_micros(50);
/// No commit waits for a learner, so its frames gather for this long.
const LEARNER_PAUSE: Nanos = Nanos::from_millis(1);
/// The least window of a host that commits wait for: its disk delays acknowledgements too.
const QUORUM_BYTES: u64 = 1 << 20;
/// The time after which a host that has missed the multicast is tested again.
const TEST_INTERVAL: Nanos = Nanos::SECOND;

/// Whether a host gets payloads by multicast.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Multicast {
    Heard,
    /// It gets its own copies, and is tested from this time on.
    Missed(Nanos),
    /// It got no copy of this frame. If it acknowledges that without a request, it hears.
    Tested(u64),
}

#[derive(Debug)]
pub(crate) struct Flow {
    pub(crate) to: NodeId,
    /// The last frame that it was told of; `None` while Raft searches for the end of its log.
    pub(crate) sent: Option<u64>,
    matched: u64,
    multicast: Multicast,
    window: Window,
    lag: Lag,
    /// It gets an append even without new frames, which it rejects if the last ones were lost.
    needs_append: bool,
    /// No append leaves before this time; and whether one waits for it.
    pause: (Nanos, bool),
}

/// A leader's flows.
#[derive(Debug, Default)]
pub(crate) struct Flows {
    term: u64,
    pub(crate) all: Vec<Flow>,
    /// The last frame that was multicast.
    pub(crate) published: u64,
}

/// The bytes of a message with this frame.
const fn bytes_of(header: &FrameHeader) -> u64 {
    (ENVELOPE_BYTES + FRAME_HEADER_BYTES) as u64 + header.payload_bytes as u64
}

impl Flows {
    pub(crate) fn of(&mut self, node: NodeId) -> Option<&mut Flow> {
        self.all.iter_mut().find(|flow| flow.to == node)
    }

    pub(crate) fn due(&self) -> Option<Nanos> {
        self.all.iter().filter(|flow| flow.pause.1).map(|flow| flow.pause.0).min()
    }
}

impl Flow {
    const fn has_room(&self, committed: u64) -> bool {
        self.window.has_room() || self.matched >= committed && self.window.in_flight < QUORUM_BYTES
    }

    /// Takes a new frame that carries its own append, if the host is ready for it.
    pub(crate) fn take(
        &mut self,
        now: Nanos,
        header: &FrameHeader,
        mode: PayloadMode,
        committed: u64,
    ) -> bool {
        let is_unicast = mode == PayloadMode::Unicast;
        let is_ready = self.sent == Some(header.index - 1)
            && if is_unicast {
                self.has_room(committed)
            } else {
                self.multicast == Multicast::Heard
            };
        if is_ready {
            self.sent = Some(header.index);
            if is_unicast {
                self.window.add(now, header.index, bytes_of(header));
            }
        }
        is_ready
    }

    /// The host has answered a heartbeat. The last appends or their responses may be lost.
    pub(crate) fn note_heartbeat(&mut self) {
        self.needs_append = self.sent > Some(self.matched);
    }

    /// The host must learn the commit index at once.
    pub(crate) const fn announce(&mut self) {
        (self.needs_append, self.pause.0) = (true, Nanos::ZERO);
    }

    /// The host has rejected an append.
    pub(crate) fn restart(&mut self) {
        self.sent = None;
        self.window.lose();
        if !matches!(self.multicast, Multicast::Missed(_)) {
            self.multicast = Multicast::Missed(Nanos::ZERO);
        }
    }

    /// The host has asked for payloads.
    pub(crate) fn note_fetch(&mut self, now: Nanos) {
        match self.multicast {
            Multicast::Heard => self.restart(),
            Multicast::Tested(_) => self.multicast = Multicast::Missed(now.after(TEST_INTERVAL)),
            Multicast::Missed(_) => {}
        }
    }
}

impl<L: FrameLog, C: Control> Node<L, C> {
    /// Brings the flows up to date with Raft's members and their acknowledgements.
    pub(crate) fn track_flows(&mut self, now: Nanos) {
        let (status, Flows { term, all, .. }) = (self.raft.status(), &mut self.flows);
        let Some(members) = status.progress else { return all.clear() };
        let is_same_term = std::mem::replace(term, status.hs.term) == status.hs.term;
        all.retain(|flow| is_same_term && members.get(flow.to.raft()).is_some());
        for (id, progress) in members.iter().filter(|(id, _)| **id != status.id) {
            let (to, matched) = (NodeId::from_raft(*id), progress.matched);
            let at = all.binary_search_by_key(&to, |flow| flow.to).unwrap_or_else(|at| {
                let multicast = match self.settings.payload {
                    PayloadMode::Multicast => Multicast::Heard,
                    PayloadMode::Unicast => Multicast::Missed(Nanos::MAX),
                };
                let (sent, window, lag, needs_append, pause) = Default::default();
                all.insert(
                    at,
                    Flow { to, sent, matched, multicast, window, lag, needs_append, pause },
                );
                at
            });
            let flow = &mut all[at];
            flow.matched = matched;
            flow.sent =
                flow.sent.max(Some(matched)).filter(|_| progress.state == ProgressState::Replicate);
            flow.window.acknowledge(now, matched);
            flow.lag.note(now, matched, self.committed.max(1));
            if matches!(flow.multicast, Multicast::Tested(index) if index <= matched) {
                flow.multicast = Multicast::Heard;
            }
        }
    }

    /// Whether a follower had all committed frames within the last election timeout. Only a leader
    /// knows this.
    pub(crate) fn has_caught_up(&self, follower: NodeId) -> bool {
        let timing = &self.settings.timing;
        let since = self.last_tick.since(Nanos(timing.tick.0 * timing.election_ticks as u64));
        self.flows.all.iter().any(|flow| flow.to == follower && flow.lag.as_of >= Some(since))
    }

    /// A host that answers, and has lacked committed frames for seconds. Only a leader knows one.
    #[doc(hidden)]
    #[must_use]
    pub fn lagging_host(&self, now: Nanos) -> Option<u32> {
        let lags = |flow: &&Flow| {
            flow.lag.at(now) > ANSWER_AGE_MAX && self.has_answered(now, flow.to, Nanos::SECOND)
        };
        self.flows.all.iter().find(lags).map(|flow| flow.to.host)
    }

    /// Sends each follower its next append, if it lacks frames and its window has room.
    pub(crate) fn push(&mut self, now: Nanos, transport: &mut impl Transport) {
        let (mut all, last) = (std::mem::take(&mut self.flows.all), self.log().chain().index);
        for flow in &mut all {
            flow.pause.1 = false;
            let Some(sent) = flow.sent else { continue };
            let end = if flow.has_room(self.committed) {
                last.min(sent + MESSAGE_ENTRIES_MAX as u64)
            } else {
                sent
            };
            if end == sent && !flow.needs_append {
                continue;
            }
            if now < flow.pause.0 {
                flow.pause.1 = true;
            } else if !self.log().prefetch(sent..=end) {
                flow.pause = (now.after(LEARNER_PAUSE), true);
            } else if let Some(sent) = self.append_to(now, flow, (sent, end), transport) {
                (flow.sent, flow.needs_append) = (Some(sent), false);
                flow.pause = match (sent < last, self.saved.members.learners.contains(&flow.to)) {
                    (true, _) => (now.after(PAUSE), true),
                    (false, true) => (now.after(LEARNER_PAUSE), false),
                    (false, false) => (now, false),
                };
            }
        }
        self.flows.all = all;
    }

    /// Sends an append of the frames after `index`, at most up to `end`, and returns its last one.
    /// `None` if the log no longer has them.
    fn append_to(
        &mut self,
        now: Nanos,
        flow: &mut Flow,
        (index, end): (u64, u64),
        transport: &mut impl Transport,
    ) -> Option<u64> {
        let log_term = self.raft.store().term(index).ok()?;
        let (mut entries, mut bytes, mut last) = (Vec::new(), ENVELOPE_BYTES as u64, index);
        while last < end && bytes < flow.window.append_bytes() {
            last += 1;
            let header = self.log().header(last)?;
            match flow.multicast {
                _ if header.payload_bytes == 0 => {}
                Multicast::Heard => {}
                Multicast::Missed(due) if now >= due && last == self.flows.published => {
                    flow.multicast = Multicast::Tested(last);
                }
                _ => {
                    self.send_frame(flow.to, &header, transport);
                    bytes += bytes_of(&header);
                }
            }
            entries.push(entry_of(&header));
            bytes += FRAME_HEADER_BYTES as u64;
        }
        if last > index {
            flow.window.add(now, last, bytes);
        }
        let (from, to, hard) = (self.settings.id.raft(), flow.to.raft(), self.raft.status().hs);
        let (msg_type, term, commit) = (MessageType::MsgAppend, hard.term, hard.commit);
        let mut append =
            Message { msg_type, to, from, term, log_term, index, commit, ..Message::default() };
        append.set_entries(entries.into());
        self.channels.note_announced_commit(flow.to.host, commit.min(last));
        self.send(flow.to, Body::Raft(append), transport);
        Some(last)
    }
}
