//! Election storms: faults that a node's own step triggers, such as a vote or a won election.
//!
//! Faults at random times rarely hit these moments, and almost never several in a row. A vote that
//! is lost at a restart needs two such faults to do harm, and figure 8 of the Raft paper three.

use std::ops::Range;

use rialto_consensus::FrameLog as _;
use rialto_protocol::types::Nanos;

use super::network::{answers_append, answers_vote};
use super::world::{Event, World};

/// The state of the current or last election storm.
#[derive(Debug, Default)]
pub(super) struct ElectionStorm {
    /// When it ends.
    until: Nanos,
    /// The term of its last new leader; 0 before the first.
    term: u64,
    /// The indexes of the uncommitted frames that this leader has from earlier terms.
    inherited: Range<u64>,
}

impl World {
    /// Begins a storm by isolating the leader, which goes on writing frames that no other node has.
    pub(super) fn begin_election_storm(&mut self) {
        let until = self.now.after(self.rng.millis(500, 1200));
        self.election_storm = ElectionStorm { until, ..ElectionStorm::default() };
        self.network.isolated = self.leader();
    }

    /// Injects the faults that a duty cycle of `host` triggers, before its messages leave.
    pub(super) fn disturb_election(&mut self, host: u32, sent: &[(Option<u32>, Vec<u8>)]) {
        if self.calm || self.now >= self.election_storm.until {
            self.network.isolated = None;
            return;
        }
        let node = self.hosts[host as usize - 1].node().expect("it has just acted");
        let term = node.term();
        let last = node.log().chain().index;
        let leader = node.leader();
        let sends = |is_kind: fn(&[u8]) -> bool| sent.iter().any(|(_, message)| is_kind(message));
        let storm = &mut self.election_storm;
        let is_isolated = self.network.isolated == Some(host);
        if node.is_leader() && term > storm.term && !is_isolated {
            // Later leaders mostly stay connected, so that the diverged logs meet.
            let chance = if storm.term == 0 { 900 } else { 150 };
            (storm.term, storm.inherited) = (term, node.committed() + 1..last);
            if self.rng.permille(chance) {
                // No other node gets this leader's first frame, and the previous leader returns.
                self.network.isolated = Some(host);
            }
        } else if sends(answers_vote) {
            if self.rng.permille(300) {
                self.schedule(Nanos::ZERO, Event::Restart { host });
            }
        } else if sends(answers_append)
            && term == storm.term
            && storm.inherited.contains(&last)
            && let Some(leader) = leader
            && self.rng.permille(700)
        {
            // The leader hears of frames of earlier terms, and its own never follow them.
            self.schedule(Nanos::ZERO, Event::Isolate { host: leader.host });
            self.schedule(Nanos::ZERO, Event::Restart { host });
        }
    }

    /// Kills a node, and starts it again well within an election timeout.
    pub(super) fn restart_quickly(&mut self, host: u32) {
        if self.host(host).process.is_some() {
            self.stop(host);
            let span = self.rng.millis(1, 20);
            self.schedule(span, Event::Start { host });
        }
    }
}
