//! What a start finds. The table in `docs/reference/durability.md` has a row for each finding.

use rialto_protocol::types::Position;

use crate::{Control, Durability};

/// What the files of a stopped node say about its command log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Finding {
    /// There is no log, and none was ever durable.
    NoLog,
    /// The node has stopped in order.
    Stopped,
    /// Only the process has ended, so the page cache has the whole log.
    Killed,
    /// The page cache was lost, but every commit was on the disk.
    PowerCut,
    /// The page cache was lost with commits in it, or the node has accepted a loss.
    PossibleLoss,
    /// The log is empty, although it was durable.
    LogMissing,
    /// There is a log without a control file.
    ControlMissing,
    /// The log has frames of a later term than the control file.
    OlderControl,
    /// The journal and the control file were not written together.
    OtherJournal,
    /// The journal ends before the checkpoint that the control file records.
    OlderJournal,
    /// The journal is needed, but is missing or damaged.
    BadJournal,
    /// The segments are damaged, missing or older, and the journal lacks those frames. Only a
    /// journal is checked against the segments in advance; otherwise opening the log finds this.
    BadSegments,
    /// The event log has events of commands that the command log lacks.
    OtherEvents,
}

impl Finding {
    /// The finding for files that agree with each other. `has_memory` is the result of
    /// [`has_kept_memory`](super::has_kept_memory).
    #[must_use]
    pub fn of(control: Option<&Control>, log_is_empty: bool, has_memory: bool) -> Self {
        match control {
            None if log_is_empty => Self::NoLog,
            None => Self::ControlMissing,
            Some(known) if log_is_empty && known.durable > Position::FIRST => Self::LogMissing,
            Some(_) if log_is_empty => Self::NoLog,
            Some(known) if known.clean => Self::Stopped,
            Some(_) if has_memory => Self::Killed,
            Some(known) if known.durability == Durability::Disk => Self::PowerCut,
            Some(_) => Self::PossibleLoss,
        }
    }

    /// Whether the log has every frame that the node has acknowledged.
    #[must_use]
    pub const fn is_whole(self) -> bool {
        matches!(self, Self::Stopped | Self::Killed | Self::PowerCut)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn traded() -> Control {
        Control { durable: Position(4_096), ..Control::default() }
    }

    #[test]
    fn only_a_power_cut_with_commits_in_memory_may_lose_some() {
        let on_disk = Control { durability: Durability::Disk, ..traded() };
        let stopped = Control { clean: true, ..traded() };
        let with_memory = |control| Finding::of(Some(control), false, true);
        let without = |control| Finding::of(Some(control), false, false);
        let in_memory = traded();
        assert_eq!([&in_memory, &on_disk].map(with_memory), [Finding::Killed; 2]);
        assert_eq!([with_memory(&stopped), without(&stopped)], [Finding::Stopped; 2]);
        assert_eq!(without(&on_disk), Finding::PowerCut);
        assert_eq!(without(&in_memory), Finding::PossibleLoss);
    }

    #[test]
    fn the_log_and_the_control_file_each_miss_the_other() {
        assert_eq!(Finding::of(None, false, true), Finding::ControlMissing);
        assert_eq!(Finding::of(Some(&traded()), true, true), Finding::LogMissing);
        assert_eq!(Finding::of(None, true, false), Finding::NoLog);
        let never_durable = Control { durable: Position::FIRST, clean: true, ..traded() };
        assert_eq!(Finding::of(Some(&never_durable), true, false), Finding::NoLog);
    }
}
