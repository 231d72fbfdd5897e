//! The gateway's throttle: limits the packets read from each session, so that one participant's
//! flood does not delay others.
//!
//! It loses no data over TCP: a session over its limit is left unread, and TCP's backpressure
//! makes the participant wait. The message rate that rejects orders is a separate and lower limit
//! in the engine.

use rialto_net::RateLimit;
use rialto_protocol::types::Nanos;

/// A session is disconnected if it exceeds its limit for this long and is never read to its end:
/// its client ignores the flow control.
pub(crate) const OVER_TIME_MAX: Nanos = Nanos::from_secs(30);
/// Why such a session is ended.
pub(crate) const OVER_TOO_LONG: &str =
    "over its message rate limit for 30 s; unread requests are dropped";

/// Token bucket of one session, with a burst of one second's packets.
#[derive(Debug)]
pub(crate) struct Throttle {
    limit: Option<RateLimit>,
    /// Since when input has been unread because of the limit; [`Nanos::MAX`] = none is.
    over_since: Nanos,
}

/// How to treat a session that is first in the arrival queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// Read from it.
    Read,
    /// Leave it unread for now. `first` is set if the session was within its limit until now.
    Leave { first: bool },
    /// Disconnect it.
    Disconnect,
}

impl Throttle {
    /// Allows this many packets per second; `None` = no limit.
    pub(crate) fn new(packets_per_second_max: Option<u32>) -> Self {
        let limit = packets_per_second_max.map(u64::from);
        Self { limit: limit.map(|rate| RateLimit::new(rate, rate)), over_since: Nanos::MAX }
    }

    /// Decides whether a TCP session is read, and notes since when it is over its limit.
    pub(crate) fn verdict(&mut self, now: Nanos) -> Verdict {
        if self.has_room(now) {
            return Verdict::Read;
        }
        let first = !self.is_held_back();
        self.over_since = self.over_since.min(now);
        if now.since(self.over_since) >= OVER_TIME_MAX {
            Verdict::Disconnect
        } else {
            Verdict::Leave { first }
        }
    }

    /// Whether the limit has room for a packet. Unlike [`Throttle::verdict`], this never
    /// disconnects: datagrams without room are dropped.
    pub(crate) fn has_room(&self, now: Nanos) -> bool {
        self.limit.is_none_or(|limit| limit.has_room(now))
    }

    /// Counts packets that were read. One read may take more packets than the limit had room for;
    /// the next packets then wait longer.
    pub(crate) fn spend(&mut self, packets: u64, now: Nanos) {
        if let Some(limit) = &mut self.limit {
            limit.spend(packets, now);
        }
    }

    /// Notes that all input was read.
    pub(crate) fn note_all_read(&mut self) {
        self.over_since = Nanos::MAX;
    }

    /// Whether the session was left unread because of its limit.
    pub(crate) fn is_held_back(&self) -> bool {
        self.over_since != Nanos::MAX
    }

    /// Whether the session was left unread and can be read again.
    pub(crate) fn may_resume(&self, now: Nanos) -> bool {
        self.is_held_back() && self.has_room(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: Nanos = Nanos::from_secs(1_000);

    fn after(millis: u64) -> Nanos {
        START.after(Nanos::from_millis(millis))
    }

    /// Number of packets read at `now`.
    fn reads(throttle: &mut Throttle, now: Nanos) -> usize {
        let reads = |_: &usize| {
            let read = throttle.verdict(now) == Verdict::Read;
            throttle.spend(u64::from(read), now);
            read
        };
        (0..10_000).take_while(reads).count()
    }

    #[test]
    fn a_burst_of_one_second_is_read_at_once_and_then_the_rate() {
        let mut throttle = Throttle::new(Some(1_000));
        assert_eq!(reads(&mut throttle, START), 1_000);
        assert_eq!(reads(&mut throttle, after(50)), 50);
        assert_eq!(reads(&mut throttle, after(50)), 0);
        throttle.note_all_read();
        assert_eq!(reads(&mut throttle, after(60_000)), 1_000);
    }

    #[test]
    fn only_the_first_verdict_over_the_limit_says_so() {
        let mut throttle = Throttle::new(Some(100));
        throttle.spend(100, START);
        assert_eq!(throttle.verdict(START), Verdict::Leave { first: true });
        assert_eq!(throttle.verdict(START), Verdict::Leave { first: false });
        assert!(!throttle.may_resume(after(9)) && throttle.may_resume(after(10)));
        assert_eq!(throttle.verdict(after(10)), Verdict::Read);
        // All input was read, so the next excess counts as a new one.
        throttle.note_all_read();
        assert!(!throttle.may_resume(after(10)), "nothing is left unread");
        throttle.spend(1, after(10));
        assert_eq!(throttle.verdict(after(10)), Verdict::Leave { first: true });
    }

    #[test]
    fn packets_read_beyond_the_limit_delay_the_next_ones() {
        let mut throttle = Throttle::new(Some(100));
        throttle.spend(150, START);
        assert_eq!(throttle.verdict(after(500)), Verdict::Leave { first: true });
        assert_eq!(throttle.verdict(after(510)), Verdict::Read);
    }

    #[test]
    fn only_a_session_that_never_gets_below_its_limit_is_disconnected() {
        for (pauses, last) in
            [(false, Verdict::Disconnect), (true, Verdict::Leave { first: false })]
        {
            let mut throttle = Throttle::new(Some(100));
            for millis in (0..30_000).step_by(50) {
                reads(&mut throttle, after(millis));
                if pauses && millis == 20_000 {
                    throttle.note_all_read();
                }
            }
            reads(&mut throttle, after(30_000));
            assert_eq!(throttle.verdict(after(30_000)), last, "pauses: {pauses}");
        }
    }

    #[test]
    fn without_a_limit_everything_is_read() {
        let mut throttle = Throttle::new(None);
        throttle.spend(1 << 40, START);
        assert_eq!(throttle.verdict(START), Verdict::Read);
    }
}
