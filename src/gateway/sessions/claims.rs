//! Judges a login that names the current session and asks for a sequence that it has not reached.
//!
//! The broker claims to have messages that the log lacks, as after a return to an old disk image.
//! No file can show such a loss. A claim is only reported, because any broker can make one.

use rialto_protocol::types::{Nanos, PortId, Position};
use rialto_runtime::counters::Rejects;

use crate::core::Core;

/// A claim counts once the leader has heard its quorum this long after the login. A leader that was
/// cut off or paused may have been replaced, and may first read old messages of the other nodes.
const LEAD_PROOF: Nanos = Nanos::SECOND;

/// A claim that is not judged yet.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Claim {
    port: PortId,
    /// The sequence that the login has asked for.
    sequence: u64,
    made: Nanos,
    /// The end of the event log at the login. Other gateways may have sent all events up to there.
    log_end: Position,
    /// How many of the claimed messages the log lacks; known once it is read up to `log_end`.
    missing: Option<u64>,
}

impl Claim {
    /// How many messages are missing, once that is known; 0 if the claim was no loss. The gateway
    /// has `read` the log up to there, and `next` is the port's next sequence. `quorum_heard` is
    /// when the node last heard its quorum.
    fn judge(&mut self, read: Position, next: u64, quorum_heard: Nanos) -> Option<u64> {
        if read < self.log_end {
            return None;
        }
        let missing = *self.missing.get_or_insert(self.sequence.saturating_sub(next));
        (missing == 0 || quorum_heard >= self.made.after(LEAD_PROOF)).then_some(missing)
    }
}

impl Core {
    /// Notes the claim of an authenticated login, unless an earlier one is still being judged.
    pub(crate) fn note_claim(&mut self, port: PortId, sequence: u64) {
        let made = self.now;
        let log_end = self.history.log.committed();
        self.claim.get_or_insert(Claim { port, sequence, made, log_end, missing: None });
    }

    /// Reports the open claim in the counters if it holds. See [`Claim::judge`].
    #[cold]
    pub(crate) fn judge_claim(&mut self, read: Position, quorum_heard: Nanos) {
        let Some(claim) = &mut self.claim else { return };
        let Some(port) = self.ports.get(claim.port) else { return };
        let next = u64::from(self.ports.stream_of(port).last_sequence()) + 1;
        let Some(missing) = claim.judge(read, next, quorum_heard) else { return };
        self.claim = None;
        if missing > 0 {
            self.counters.missing_messages = missing;
            self.counters.missing_port = Rejects::counter_of(port.name);
        }
    }

    /// Ends all claims, because another session has started.
    pub(crate) const fn forget_claims(&mut self) {
        self.claim = None;
        self.counters.missing_messages = 0;
        self.counters.missing_port = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const END: Position = Position(640);

    fn claim() -> Claim {
        Claim { port: PortId(1), sequence: 10, made: Nanos::SECOND, log_end: END, missing: None }
    }

    #[test]
    fn messages_that_the_gateway_had_not_read_yet_are_not_missing() {
        let mut claim = claim();
        assert_eq!(claim.judge(Position(320), 7, Nanos::MAX), None);
        assert_eq!(claim.judge(END, 10, Nanos::MAX), Some(0));
    }

    #[test]
    fn a_claim_counts_only_at_a_leader_that_still_hears_its_quorum() {
        let mut claim = claim();
        assert_eq!(claim.judge(END, 7, Nanos::SECOND), None);
        // Messages that were made after the login are not those that the broker has.
        assert_eq!(claim.judge(END.plus(640), 12, Nanos::from_secs(2)), Some(3));
    }
}
