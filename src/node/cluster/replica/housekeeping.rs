//! The replica's periodic work, which no order waits for: the durability switch, the check of the
//! service address, health, and counters.

use rialto_consensus::{Control, Moment};
use rialto_event_store::Durability;
use rialto_protocol::types::Nanos;
use rialto_runtime::counters::{PUBLISH_INTERVAL, counter_set};
use tracing::warn;

use super::{Replica, ReplicaLog};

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
        /// Messages of version 1, or too old to tell whether they were received before.
        outdated,
        /// Hosts that are refused because they run a release before 0.2.0.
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
    pub(super) fn do_housekeeping(&mut self, now: Moment) {
        self.housekeeping_at = now.monotonic.after(PUBLISH_INTERVAL);
        self.switch_durability();
        self.report(now);
    }

    /// Tells the node's other threads and its monitors the state of the replica.
    pub(super) fn report(&mut self, now: Moment) {
        self.check_address(now.monotonic);
        if self.leads() {
            self.progress.quorum_heard.set(self.node.quorum_heard_at(now.monotonic).0);
        }
        self.peers.refresh(&mut self.node, &mut *self.transport, now);
        self.check_caught_up(now.monotonic);
        self.publish_counters(now.monotonic);
    }

    /// Makes commits wait for the disk, or count in memory, as the durability switch says.
    fn switch_durability(&mut self) {
        let Some(switch) = &self.durability_switch else { return };
        let is_synced = self.last_unsynced.is_some_and(|last| self.node.log().synced() >= last);
        let durability = switch.poll_as_writer(is_synced);
        self.node.log_mut().set_durability(durability);
        self.node.set_durability(durability);
        if durability == Durability::Memory {
            self.last_unsynced = None;
        } else if self.last_unsynced.is_none() {
            self.last_unsynced = Some(self.node.log().chain().index);
        }
    }

    /// Tells the address check whether a leader of this cluster serves, and warns once if this node
    /// is elected and must wait for the address.
    fn check_address(&mut self, now: Nanos) {
        let node = &self.node;
        let last_committed =
            node.active_leader(now).and_then(|_| node.log().header(node.committed()));
        // An election commits a frame without commands; only a leader that serves commits others.
        match last_committed.filter(|frame| u64::from(frame.term) == node.term()) {
            Some(frame) if frame.count > 0 => self.address_check.note_served(now),
            of_this_term => self.address_check.note_unserved(now, of_this_term.is_some()),
        }
        let waits = node.is_leader() && self.address_check.is_taken();
        if waits && self.counters.address_taken == 0 {
            warn!(
                "another venue answers at the service address, so this one does not serve: stop \
                 the one that was given up; if that is the other, then restart these hosts"
            );
        }
        self.counters.address_taken = waits.into();
    }

    /// The node has caught up once its engine has applied all that the leader had committed at the
    /// previous check.
    fn check_caught_up(&mut self, now: Nanos) {
        if self.catch_up_index.is_some_and(|index| self.progress.applied.get() >= index) {
            self.role.caught_up().set();
        } else {
            self.catch_up_index = self.node.leaders_commit(now);
        }
    }

    fn publish_counters(&mut self, now: Nanos) {
        let node = &self.node;
        let members = node.members();
        let counted = node.counters();
        self.counters = ReplicaCounters {
            host: node.id().host.into(),
            incarnation: node.id().incarnation.into(),
            term: node.term(),
            leads: self.leadership.term().into(),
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
        let mut moved = self.transport.moved();
        // Aeron does not know who receives its group, but a leader does.
        moved.group_hosts = moved.group_hosts.max(self.peers.multicast_hosts());
        self.link_published.publish_now(&moved);
    }
}
