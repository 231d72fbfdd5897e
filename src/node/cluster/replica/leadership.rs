//! Whether the replica leads. It follows the decisions of consensus, and tells the stages.
//!
//! ```text
//!            elected, too few voters            enough voters
//!   Follows -------------------------> Founds ----------------> Leads
//!      |                                                          ^
//!      +------------------------- elected ------------------------+
//! ```
//!
//! Both leading states return to `Follows` when the term ends.

use rialto_consensus::{Control, Moment};
use rialto_protocol::types::command::{CommandHeader, TermStart};
use rialto_protocol::types::{Nanos, Record as _};
use rialto_runtime::agent::AgentError;
use tracing::{info, warn};
use zerocopy::FromZeros as _;

use super::pacing::Pacing;
use super::{Replica, ReplicaLog};

/// The replica's part in its cluster. Only [`Replica::change_leadership`] changes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Leadership {
    /// The replica proposes nothing. Its node may be elected, and wait until it may serve.
    Follows,
    /// The voters are too few for a quorum. The replica leads only to write its first
    /// commands, after which the other hosts get their votes.
    Founds { term: u32 },
    /// The replica proposes all commands. A term that has had enough voters never lacks them again.
    Leads { term: u32 },
}

impl Leadership {
    /// The term that the replica leads; 0 = it follows.
    pub(super) const fn term(self) -> u32 {
        match self {
            Self::Follows => 0,
            Self::Founds { term } | Self::Leads { term } => term,
        }
    }

    pub(super) const fn is_founding(self) -> bool {
        matches!(self, Self::Founds { .. })
    }
}

/// A change of the leadership that is due.
#[derive(Clone, Copy, Debug)]
struct Transition {
    to: Leadership,
    /// The reason, for the log.
    why: &'static str,
}

impl<L: ReplicaLog, C: Control> Replica<L, C> {
    /// Whether the node has begun a term as the leader. An elected node may still wait for that.
    pub(super) const fn leads(&self) -> bool {
        !matches!(self.leadership, Leadership::Follows)
    }

    /// Makes the replica and the stages lead or follow, as consensus has decided.
    pub(super) fn update_leadership(&mut self, now: Moment) -> Result<(), AgentError> {
        // A stage that has stalled gives up the term.
        if self.leads() && self.role.is_given_up(self.leadership.term()) && self.node.is_leader() {
            self.node.resign(now, &mut self.transport)?;
        }
        let members = self.node.members();
        self.role.set_sole_voter(!members.is_joint() && members.voters == [self.node.id()]);

        if let Some(transition) = self.due_transition(now.monotonic) {
            self.change_leadership(transition, now.wall);
        }

        if !self.role.has_joined() && self.is_in_quorum(now.monotonic) {
            self.role.join();
        }
        if !self.leads() {
            // Commands that a follower receives are discarded. No participant was promised
            // anything, except by a leader that lost its term.
            self.intake.discard();
        }
        Ok(())
    }

    fn due_transition(&mut self, now: Nanos) -> Option<Transition> {
        let current = u32::try_from(self.node.term()).expect("terms count elections");
        let voters = self.node.members().voters.len();
        let missing_voters = self.node.voters_needed().saturating_sub(voters);
        let serving = Leadership::Leads { term: current };

        if !self.leads() {
            if !self.may_lead(missing_voters, now) {
                return None;
            }
            if missing_voters > 0 {
                let why = "it was elected, and writes the first commands before other hosts vote";
                return Some(Transition { to: Leadership::Founds { term: current }, why });
            }
            return Some(Transition { to: serving, why: "it was elected" });
        }
        if current != self.leadership.term() {
            let why = "another host has begun an election";
            return Some(Transition { to: Leadership::Follows, why });
        }
        if !self.node.is_leader() {
            let why = "no quorum answered within the election timeout, or it has resigned";
            return Some(Transition { to: Leadership::Follows, why });
        }
        if self.leadership.is_founding() && missing_voters == 0 {
            return Some(Transition { to: serving, why: "enough voters have joined" });
        }
        None
    }

    /// Whether the node is elected and may begin its term. Hosts that wait only for their
    /// promotion make up for `missing_voters`.
    fn may_lead(&mut self, missing_voters: usize, now: Nanos) -> bool {
        self.node.is_serving()
            && self.node.held_promotions() >= missing_voters
            && !self.node.has_wrong_clock()
            // Last, because it may begin to probe the address.
            && self.address_check.may_take(now)
    }

    /// Carries out a transition, at the time `wall` of the system's clock.
    #[cold]
    fn change_leadership(&mut self, transition: Transition, wall: Nanos) {
        let Transition { to, why } = transition;
        let from = std::mem::replace(&mut self.leadership, to);
        assert_eq!(self.role.term(), from.term(), "the stages know the replica's term");
        match (from, to) {
            (Leadership::Follows, Leadership::Founds { term } | Leadership::Leads { term }) => {
                info!(term, id = %self.node.id(), why, "leads");
                self.begin_term(term, wall);
            }
            (Leadership::Founds { term }, Leadership::Leads { .. }) => {
                assert_eq!(to.term(), term, "a founder serves in the term that it has begun");
                info!(term, why, "takes orders");
            }
            (
                Leadership::Founds { term: was } | Leadership::Leads { term: was },
                Leadership::Follows,
            ) => {
                let term = self.node.term();
                assert!(term >= u64::from(was), "terms only rise");
                warn!(was, term, leader = ?self.node.leader(), why, "no longer leads");
                self.role.set(0);
            }
            _ => unreachable!("no transition leads from {from:?} to {to:?}"),
        }
    }

    fn begin_term(&mut self, term: u32, wall: Nanos) {
        assert!(self.node.is_leader() && term != 0, "only an elected node begins a term");
        self.renew_at = Nanos::ZERO;
        self.pacing = Pacing::default();
        // The stages must know before the log can have the start of the term.
        self.role.set(term);
        // Nothing that was received before the term may follow its start.
        self.intake.discard();
        let start = self.term_start(term, wall);
        let first_commands =
            self.first_commands.begin_term(term, self.node.log(), self.node.version_of_all());
        self.intake.put_first([start.lines(), first_commands].concat());
    }

    /// The first command of `term`.
    fn term_start(&self, term: u32, wall: Nanos) -> TermStart {
        // Elections write frames without commands, also while no broker is served.
        let log = self.node.log();
        let mut newest_first = (1..=log.chain().index).rev().map_while(|index| log.header(index));
        let last_served = newest_first.find(|frame| frame.count > 0);
        let outage = last_served.map_or(Nanos::ZERO, |frame| wall.since(frame.time));
        let start = TermStart {
            header: CommandHeader::internal::<TermStart>(wall),
            term,
            node: self.node.id().host,
            term_grace_ms: self.term_grace_ms,
            ..TermStart::new_zeroed()
        };
        start.with_feed(self.feed_decimals).with_reopening_ms(self.outage.reopening_ms(outage))
    }

    /// Whether the node leads enough voters, or follows an active leader.
    fn is_in_quorum(&self, now: Nanos) -> bool {
        match self.leadership {
            Leadership::Follows => !self.node.is_leader() && self.node.active_leader(now).is_some(),
            Leadership::Founds { .. } => false,
            Leadership::Leads { .. } => true,
        }
    }
}
