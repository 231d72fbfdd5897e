//! Puts faults back into consensus, so that tests can show that the simulator finds them.

use std::cell::Cell;

/// A protection that is switched off.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Flaw {
    /// Entries go into the log before their payloads have arrived.
    NeverHoldBack,
    /// A node forgets its vote with the next message.
    ForgetVotes,
    /// A restarted node campaigns with the members that it last applied.
    StaleMembers,
    /// A leader stays after its own removal.
    LeadAfterRemoval,
    /// A leader stamps frames by its own clock, whatever the others show.
    TrustOwnClock,
    /// A candidate without log time counts a vote before it knows the voter's clock.
    CountVoteWithoutClock,
    /// A second voter is admitted before the log has the market.
    PromoteBeforeMarket,
    /// A message of a higher incarnation silences the member, whether or not it is ever admitted.
    TrustAnyIncarnation,
    /// The answer to a heartbeat waits for the disk.
    HeartbeatsWaitForDisk,
    /// Each of several equal logs counts as the longest.
    EqualLogsAllRecover,
    /// Log time that is behind all clocks is only slewed.
    NeverStepForward,
    /// A leader commits frames of earlier terms by counting replicas: figure 8 of the Raft paper.
    CommitEarlierTerms,
}

thread_local! {
    /// The flaw of all nodes on this thread.
    pub static FLAW: Cell<Option<Flaw>> = const { Cell::new(None) };
}
