//! The commands that only this process knows, and that must follow the start of its term: a
//! founder's market, and the new session after a loss of commits.
//!
//! A market takes many frames, so a founder can lose its lead among them, or be killed. It then
//! writes the rest in its next term.

use rialto_consensus::FrameLog;
use rialto_engine::VERSION_MAX;
use rialto_protocol::types::{Line, split_record};
use tracing::{error, info, warn};

use super::logged::{Logged, continues_in_next};
use crate::startup::first_commands::lowered;

/// How far the commands have come on their way into the log.
#[derive(Debug)]
pub(super) enum FirstCommands {
    /// This process has not led yet.
    Waiting {
        market: Vec<Line>,
        /// Whether an earlier process has begun the log, and has not finished the market.
        is_interrupted: bool,
        after_loss: Vec<Line>,
    },
    /// A term has begun with the commands, and they are not all committed. `market` is kept for
    /// the case that the term ends before the log has any.
    Writing { market: Vec<Line>, attempt: Attempt },
    /// The commands are committed, or there were none.
    Done,
}

/// The commands that one term was to write.
#[derive(Debug)]
pub(super) struct Attempt {
    commands: Vec<Line>,
    term: u32,
    /// The frame with the start of the term, which `commands` follow.
    first_index: u64,
}

impl FirstCommands {
    pub(super) fn new(market: Vec<Line>, after_loss: Vec<Line>, log: &impl FrameLog) -> Self {
        if market.is_empty() && after_loss.is_empty() {
            return Self::Done;
        }
        let mut is_interrupted = false;
        if !market.is_empty() && !has_no_command(log) {
            match Logged::of(&market, log) {
                Logged::Nothing | Logged::AllBut(_) => {
                    info!("the log has only a part of the market: this node will write the rest");
                    is_interrupted = true;
                }
                Logged::All => {}
                Logged::Other => error!(
                    "the log begins with other commands than this node's market, which is \
                     therefore not written: if no trading day starts, empty all hosts and found \
                     the cluster again"
                ),
            }
        }
        Self::Waiting { market, is_interrupted, after_loss }
    }

    /// Whether this process has a market for a log that has no command.
    pub(super) fn lacks_market(&self, log: &impl FrameLog) -> bool {
        match self {
            Self::Waiting { market, .. } | Self::Writing { market, .. } => {
                !market.is_empty() && has_no_command(log)
            }
            Self::Done => false,
        }
    }

    /// Whether commands wait for a term of this node to write them.
    pub(super) fn awaits_term(&self, log: &impl FrameLog, leads: bool) -> bool {
        match self {
            Self::Waiting { is_interrupted, after_loss, .. } => {
                self.lacks_market(log) || *is_interrupted || !after_loss.is_empty()
            }
            Self::Writing { .. } => self.lacks_market(log) || !leads,
            Self::Done => false,
        }
    }

    /// Returns the commands that follow the start of `term`, which comes next in `log`. All hosts
    /// know `version` of the rules.
    pub(super) fn begin_term(&mut self, term: u32, log: &impl FrameLog, version: u32) -> &[Line] {
        let last_index = log.chain().index;
        let is_new_log = self.lacks_market(log);
        if has_no_command(log) && !is_new_log {
            warn!("the cluster has no market: start one of its nodes with --market FILE");
        }
        let (market, commands) = match std::mem::replace(self, Self::Done) {
            Self::Waiting { market, after_loss, .. } => {
                // The log is compared again, because another leader may have changed it.
                let missing = match Logged::of(&market, log) {
                    Logged::Nothing => for_version(&market, version),
                    Logged::AllBut(rest) => rest,
                    Logged::All | Logged::Other => Vec::new(),
                };
                (market, [missing, after_loss].concat())
            }
            Self::Writing { market, attempt } => {
                assert!(attempt.term < term, "a node begins each term once");
                let missing = if is_new_log {
                    for_version(&market, version)
                } else {
                    attempt.rest(log, last_index).to_vec()
                };
                (market, missing)
            }
            Self::Done => return &[],
        };
        if !commands.is_empty() {
            let attempt = Attempt { commands, term, first_index: last_index + 1 };
            *self = Self::Writing { market, attempt };
        }
        match self {
            Self::Writing { attempt, .. } => &attempt.commands,
            Self::Waiting { .. } | Self::Done => &[],
        }
    }

    /// Drops the commands if `log` has all of them in its frames up to the index `committed`.
    pub(super) fn end_if_committed(&mut self, log: &impl FrameLog, committed: u64) {
        if let Self::Writing { attempt, .. } = self
            && attempt.rest(log, committed).is_empty()
        {
            *self = Self::Done;
        }
    }
}

impl Attempt {
    /// The commands that `log` lacks up to the frame `last_index`. A row of which it has only some
    /// parts is among them as a whole, because the start of a term drops those parts.
    fn rest(&self, log: &impl FrameLog, last_index: u64) -> &[Line] {
        let (last_deleted, _) = log.base();
        if self.first_index <= last_deleted {
            return &[];
        }
        let frames = (self.first_index..=last_index).map_while(|index| log.header(index));
        let of_term = frames.take_while(|frame| frame.term == self.term);
        let written: usize = of_term.map(|frame| usize::from(frame.count)).sum();
        let mut unread = self.commands.as_slice();
        let mut rest = unread;
        // The first command of the term is its start.
        for _ in 1..written {
            let Ok((command, after)) = split_record(unread) else { break };
            unread = after;
            if !continues_in_next(command) {
                rest = unread;
            }
        }
        rest
    }
}

fn has_no_command(log: &impl FrameLog) -> bool {
    log.chain().next_sequence == 1
}

/// The market for a new log, in a cluster whose hosts all know `version` of the rules.
fn for_version(market: &[Line], version: u32) -> Vec<Line> {
    if version >= VERSION_MAX {
        return market.to_vec();
    }
    warn!(
        version,
        "another host runs an earlier release: the log begins with its version of the rules"
    );
    lowered(market, version)
}
