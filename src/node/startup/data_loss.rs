//! Determines at a node's start whether its log may lack commands that participants have seen.
//! Pure; `boot` acts on the result.

use rialto_config::Config;
use rialto_event_store::{Control, Durability, Known};
use rialto_protocol::types::{FRAME_BYTES_MAX, Position};

use crate::NodeError;

/// Most bytes that a release up to 0.1.7 left unsynced with durability "disk": without a cluster,
/// and in one. It synced the segments themselves.
const EARLIER_UNSYNCED_BYTES_ALONE: u64 = 5 * FRAME_BYTES_MAX;
const EARLIER_UNSYNCED_BYTES_REPLICATED: u64 = 16 << 20;

/// What a control file says about the command log of a stopped node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CommandLogPast {
    /// What the next writer of the log knows about it.
    pub known: Known,
    /// Whether the machine went down while commits were only in memory. Commits after the durable
    /// position may then be lost, without a trace in the log.
    pub may_be_cut: bool,
}

impl CommandLogPast {
    /// Reads `control`. `cache_lost` says whether the machine was restarted, or the log's file
    /// system mounted again, since it was written.
    #[must_use]
    pub fn new(control: &Control, cache_lost: bool) -> Self {
        let evidence = Evidence {
            control: Some(control),
            log_is_empty: false,
            cache_lost,
            new_incarnation: false,
        };
        Self {
            known: Known {
                durable: control.durable,
                unsynced: unsynced(evidence),
                journal: control.counting_journal(),
            },
            may_be_cut: judge(evidence) == Ok(LogState::MaybeCut),
        }
    }
}

/// What is known when a node starts.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Evidence<'a> {
    /// The contents of the control file, if there is one.
    pub(crate) control: Option<&'a Control>,
    /// Whether the command log has no frame.
    pub(crate) log_is_empty: bool,
    /// Whether data was lost that was only in memory when the control file was written: the machine
    /// was restarted since, or the logs' file system was mounted again.
    pub(crate) cache_lost: bool,
    /// Whether the operator passed `--new-incarnation`.
    pub(crate) new_incarnation: bool,
}

/// The state of a node's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LogState {
    /// There is no log: the node applies a market and starts its first day.
    None,
    /// The log has everything that was ever committed.
    Whole,
    /// The last commits before a failure of the machine may be lost. Brokers and subscribers may
    /// have seen sequence numbers that would be used again, so the trading day must continue under
    /// a new session id.
    MaybeCut,
}

/// Why the node does not start without the operator's consent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Gone {
    /// The log was durable up to this position, and is now missing.
    Log(Position),
    /// There is a log, but no control file.
    Control,
}

impl Gone {
    pub(crate) fn error(self, config: &Config) -> NodeError {
        let directory = config.logs().directory.clone();
        match self {
            Self::Log(durable) => NodeError::LogGone { directory, durable },
            Self::Control => {
                NodeError::ControlGone { directory, control: config.control().directory.clone() }
            }
        }
    }
}

/// Determines the state of the log.
pub(crate) fn judge(evidence: Evidence<'_>) -> Result<LogState, Gone> {
    let Evidence { control, log_is_empty, cache_lost, new_incarnation } = evidence;
    match control {
        None if log_is_empty => Ok(LogState::None),
        None if new_incarnation => Ok(LogState::MaybeCut),
        None => Err(Gone::Control),
        Some(known) if log_is_empty => {
            let was_durable = known.durable > Position::FIRST;
            if was_durable && !new_incarnation {
                Err(Gone::Log(known.durable))
            } else {
                Ok(LogState::None)
            }
        }
        // A loss counts until the trading day continues under a new session id, even if starts fail
        // in between.
        Some(known) if new_incarnation || known.cut => Ok(LogState::MaybeCut),
        // An orderly stop makes the log durable; with durability "disk" it is durable before each
        // commit. If only the process was killed, the kernel still has all written pages.
        Some(known) if known.clean || !cache_lost || known.durability == Durability::Disk => {
            Ok(LogState::Whole)
        }
        Some(_) => Ok(LogState::MaybeCut),
    }
}

/// Number of bytes at the end of the command log whose pages may have reached the disk in any
/// order: see [`Options::unsynced`](rialto_event_store::Options::unsynced).
pub(crate) fn unsynced(evidence: Evidence<'_>) -> u64 {
    if evidence.new_incarnation {
        // The operator accepts the part of the log before the first damage.
        return u64::MAX;
    }
    match evidence.control {
        Some(known) if evidence.cache_lost && !known.clean => match known.durability {
            Durability::Memory => u64::MAX,
            // Writeback leaves holes anywhere. The journal says how far the log must reach.
            Durability::Disk if known.journal.is_some() => u64::MAX,
            Durability::Disk if known.members_index > 0 => EARLIER_UNSYNCED_BYTES_REPLICATED,
            Durability::Disk => EARLIER_UNSYNCED_BYTES_ALONE,
        },
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use rialto_event_store::{JournalId, MEMBERS_MAX, MemberRecord};
    use rialto_protocol::types::SessionId;

    use super::*;

    const NOBODY: MemberRecord = MemberRecord { host: 0, incarnation: 0, roles: 0 };

    const DURABLE: Control = Control {
        term: 3,
        vote: 0,
        node: 1,
        incarnation: 0,
        boot_id: [0; 16],
        durable: Position(4_096),
        durable_sequence: 9,
        clean: false,
        cut: false,
        durability: Durability::Memory,
        journal: None,
        session: SessionId::BLANK,
        members: [NOBODY; MEMBERS_MAX],
        members_index: 0,
    };

    fn evidence(control: Option<&Control>) -> Evidence<'_> {
        Evidence { control, log_is_empty: false, cache_lost: false, new_incarnation: false }
    }

    #[test]
    fn a_killed_process_loses_nothing() {
        assert_eq!(judge(evidence(Some(&DURABLE))), Ok(LogState::Whole));
    }

    #[test]
    fn a_failed_machine_may_lose_commits_in_memory() {
        let down = Evidence { cache_lost: true, ..evidence(Some(&DURABLE)) };
        assert_eq!(judge(down), Ok(LogState::MaybeCut));
        // The durability of the previous run counts, not that of the new one.
        let on_disk = Control { durability: Durability::Disk, ..DURABLE };
        let on_disk = Evidence { control: Some(&on_disk), ..down };
        assert_eq!(judge(on_disk), Ok(LogState::Whole));
        let stopped = Control { clean: true, ..DURABLE };
        let stopped = Evidence { control: Some(&stopped), ..down };
        assert_eq!(judge(stopped), Ok(LogState::Whole));

        // The length of the end that may have gaps.
        assert_eq!(unsynced(down), u64::MAX);
        assert_eq!(unsynced(on_disk), EARLIER_UNSYNCED_BYTES_ALONE);
        let journal = Some(JournalId::random());
        let journaling = Control { durability: Durability::Disk, journal, ..DURABLE };
        let journaling = Evidence { control: Some(&journaling), ..down };
        assert_eq!((judge(journaling), unsynced(journaling)), (Ok(LogState::Whole), u64::MAX));
        let whole = [stopped, evidence(Some(&DURABLE)), evidence(None)];
        assert_eq!(whole.map(unsynced), [0; 3]);
        assert_eq!(unsynced(Evidence { new_incarnation: true, ..evidence(None) }), u64::MAX);
    }

    #[test]
    fn a_loss_counts_until_a_new_session_starts() {
        let cut = Control { cut: true, ..DURABLE };
        assert_eq!(judge(evidence(Some(&cut))), Ok(LogState::MaybeCut));
        let stopped = Control { clean: true, ..cut };
        assert_eq!(judge(evidence(Some(&stopped))), Ok(LogState::MaybeCut));
        let empty = Control { durable: Position::FIRST, ..cut };
        let empty = Evidence { log_is_empty: true, ..evidence(Some(&empty)) };
        assert_eq!(judge(empty), Ok(LogState::None));
    }

    #[test]
    fn a_missing_durable_log_needs_the_operators_consent() {
        let gone = Evidence { log_is_empty: true, ..evidence(Some(&DURABLE)) };
        assert_eq!(judge(gone), Err(Gone::Log(Position(4_096))));
        assert_eq!(judge(Evidence { new_incarnation: true, ..gone }), Ok(LogState::None));
        let in_memory = Control { durable: Position::FIRST, ..DURABLE };
        assert_eq!(judge(Evidence { control: Some(&in_memory), ..gone }), Ok(LogState::None));
    }

    #[test]
    fn a_log_without_its_control_file_needs_the_operators_consent() {
        assert_eq!(judge(evidence(None)), Err(Gone::Control));
        let known = Evidence { new_incarnation: true, ..evidence(None) };
        assert_eq!(judge(known), Ok(LogState::MaybeCut));
        assert_eq!(judge(Evidence { log_is_empty: true, ..evidence(None) }), Ok(LogState::None));
    }
}
