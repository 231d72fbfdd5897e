//! Tells the stages whether this node leads. A stage that follows sends nothing.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};

use rialto_protocol::types::Nanos;
use rialto_runtime::agent::{Agent, AgentError, Leads, ReadyFlag, WorkResult};
use tracing::warn;

/// The term that this node leads, set by consensus and read by the stages, and the terms that
/// stages have given up.
#[derive(Clone, Debug, Default)]
pub struct Role(Arc<Terms>);

#[derive(Debug, Default)]
struct Terms {
    /// The term that the node leads; 0 = it follows.
    leads: AtomicU32,
    /// The highest term that a stage has given up.
    given_up: AtomicU32,
    /// The steady time at which the term is given up, unless the replica renews it.
    until: AtomicU64,
    /// Whether the node has been part of a quorum since its start.
    joined: AtomicBool,
    /// Whether no other node votes. Then none can have been elected during a stall.
    is_sole_voter: AtomicBool,
    caught_up: ReadyFlag,
}

impl Role {
    /// The term that the node leads; 0 = it follows.
    #[must_use]
    pub fn term(&self) -> u32 {
        self.0.leads.load(Ordering::Acquire)
    }

    /// Sets the term that the node leads; 0 = it follows.
    pub(super) fn set(&self, term: u32) {
        // First, so that no stage sees the new term with the expired lease of an earlier one.
        self.renew(Nanos::MAX);
        self.0.leads.store(term, Ordering::Release);
    }

    /// Extends the lease of the lead. A replica that hangs cannot say that it has lost it.
    pub(super) fn renew(&self, until: Nanos) {
        self.0.until.store(until.0, Ordering::Relaxed);
    }

    /// Records whether this node is the only voter.
    pub(super) fn set_sole_voter(&self, is_sole: bool) {
        // Every stage reads this cache line in each duty cycle.
        if self.is_sole_voter() != is_sole {
            self.0.is_sole_voter.store(is_sole, Ordering::Release);
        }
    }

    fn is_sole_voter(&self) -> bool {
        self.0.is_sole_voter.load(Ordering::Acquire)
    }

    /// The term in which the node may serve now; 0 = none.
    pub(crate) fn serves(&self, now: Nanos) -> u32 {
        let term = self.term();
        let has_expired = now.0 > self.0.until.load(Ordering::Relaxed);
        if has_expired && !self.is_given_up(term) && !self.is_sole_voter() {
            warn!(term, "consensus has stalled for an election timeout: no longer leads");
            self.give_up(term);
        }
        if self.is_given_up(term) { 0 } else { term }
    }

    /// Whether the node has led, or followed a leader, since its start.
    pub(crate) fn has_joined(&self) -> bool {
        self.0.joined.load(Ordering::Acquire)
    }

    /// Set once the event log has reached the cluster's present since the node's start.
    pub(crate) fn caught_up(&self) -> &ReadyFlag {
        &self.0.caught_up
    }

    /// Records that the node leads or follows a leader.
    pub(super) fn join(&self) {
        self.0.joined.store(true, Ordering::Release);
    }

    /// Records that a stage no longer serves in `term`, so that the node resigns.
    pub(super) fn give_up(&self, term: u32) {
        self.0.given_up.fetch_max(term, Ordering::Release);
    }

    /// Whether a stage has given up `term`.
    pub(super) fn is_given_up(&self, term: u32) -> bool {
        self.0.given_up.load(Ordering::Acquire) >= term
    }
}

/// A stage that leads or follows with its node.
///
/// After a stall as long as an election timeout, another voter may lead. The stage then follows
/// before it does anything else, and makes the node resign from the term.
#[derive(Debug)]
pub(crate) struct Led<A> {
    stage: A,
    role: Role,
    term: u32,
    stall_max: Nanos,
    last_cycle: Nanos,
}

impl<A: Leads> Led<A> {
    /// `stall_max` is the shortest silence of a leader before an election.
    pub(crate) const fn new(stage: A, role: Role, stall_max: Nanos) -> Self {
        Self { stage, role, term: 0, stall_max, last_cycle: Nanos::ZERO }
    }
}

impl<A: Leads> Agent for Led<A> {
    fn name(&self) -> &'static str {
        self.stage.name()
    }

    fn do_work(&mut self, now: Nanos) -> WorkResult {
        let stall = now.since(self.last_cycle);
        self.last_cycle = now;
        if self.term != 0 && stall >= self.stall_max && !self.role.is_sole_voter() {
            let stage = self.name();
            let term = self.term;
            warn!(stage, term, ?stall, "stalled for an election timeout: no longer leads");
            self.role.give_up(term);
        }
        let term = self.role.serves(now);
        if term != self.term {
            // A new term needs a new start of the stage, even if this node also led the previous
            // term.
            if self.term != 0 {
                self.stage.follow();
            }
            if term != 0 {
                self.stage.lead(term);
            }
            self.term = term;
        }
        self.stage.do_work(now)
    }

    fn on_close(&mut self) -> Result<(), AgentError> {
        self.stage.on_close()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STALL_MAX: Nanos = Nanos::from_millis(100);

    /// Records its calls.
    #[derive(Default)]
    struct Recorder(Vec<Call>);

    #[derive(Debug, PartialEq, Eq)]
    enum Call {
        Lead(u32),
        Follow,
        Work,
    }

    impl Agent for Recorder {
        fn name(&self) -> &'static str {
            "recorder"
        }

        fn do_work(&mut self, _now: Nanos) -> WorkResult {
            self.0.push(Call::Work);
            Ok(0)
        }
    }

    impl Leads for Recorder {
        fn lead(&mut self, term: u32) {
            self.0.push(Call::Lead(term));
        }

        fn follow(&mut self) {
            self.0.push(Call::Follow);
        }
    }

    fn calls(led: &mut Led<Recorder>, at_ms: u64) -> Vec<Call> {
        led.do_work(Nanos::from_millis(at_ms)).unwrap();
        std::mem::take(&mut led.stage.0)
    }

    #[test]
    fn a_stalled_stage_follows_first_and_leads_again_only_in_the_next_term() {
        let role = Role::default();
        let mut led = Led::new(Recorder::default(), role.clone(), STALL_MAX);
        // The time before the first call is not a stall.
        assert_eq!(calls(&mut led, 5_000), [Call::Work]);
        role.set(7);
        assert_eq!(calls(&mut led, 6_000), [Call::Lead(7), Call::Work]);
        assert_eq!(calls(&mut led, 6_099), [Call::Work]);
        assert!(!role.is_given_up(7));
        assert_eq!(calls(&mut led, 6_199), [Call::Follow, Call::Work]);
        assert!(role.is_given_up(7));
        // Consensus has not resigned yet.
        assert_eq!((role.term(), calls(&mut led, 6_200)), (7, vec![Call::Work]));
        role.set(0);
        assert_eq!(calls(&mut led, 6_201), [Call::Work]);
        role.set(8);
        assert_eq!(calls(&mut led, 6_202), [Call::Lead(8), Call::Work]);
    }

    #[test]
    fn a_stage_stops_serving_when_the_replica_hangs() {
        let role = Role::default();
        let mut led = Led::new(Recorder::default(), role.clone(), STALL_MAX);
        role.set(3);
        role.renew(Nanos::from_millis(1_050));
        assert_eq!(calls(&mut led, 1_000), [Call::Lead(3), Call::Work]);
        assert_eq!(calls(&mut led, 1_051), [Call::Follow, Call::Work]);
        role.renew(Nanos::MAX);
        assert_eq!(role.serves(Nanos::from_millis(1_052)), 0, "another node may have led since");
    }

    #[test]
    fn a_stall_costs_the_lead_only_once_another_node_votes() {
        let role = Role::default();
        let mut led = Led::new(Recorder::default(), role.clone(), STALL_MAX);
        role.set(3);
        role.set_sole_voter(true);
        role.renew(Nanos::from_millis(1_050));
        assert_eq!(calls(&mut led, 1_000), [Call::Lead(3), Call::Work]);
        assert_eq!(calls(&mut led, 5_000), [Call::Work]);
        role.set_sole_voter(false);
        assert_eq!(calls(&mut led, 9_000), [Call::Follow, Call::Work]);
    }

    #[test]
    fn a_term_given_up_by_one_stage_ends_for_all() {
        let role = Role::default();
        let mut stages = [Recorder::default(), Recorder::default()]
            .map(|stage| Led::new(stage, role.clone(), STALL_MAX));
        role.set(3);
        for led in &mut stages {
            assert_eq!(calls(led, 1_000), [Call::Lead(3), Call::Work]);
        }
        assert_eq!(calls(&mut stages[0], 2_000), [Call::Follow, Call::Work]);
        assert_eq!(calls(&mut stages[1], 1_050), [Call::Follow, Call::Work]);
    }
}
