//! Watches how full the logs' disk is. The leader stops accepting new orders while there is still
//! room for cancels, and later counts as unfit to lead. This module only proposes commands; the log
//! decides what is in force.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use rialto_config::Logs;
use rialto_consensus::Troubles;
use rialto_protocol::types::command::{CommandHeader, DisableEntry, EnableEntry};
use rialto_protocol::types::event::EntrySwitched;
use rialto_protocol::types::{FirmCode, Record};
use rialto_runtime::agent::steady_time;
use rialto_runtime::ring::Producer;
use rialto_runtime::sys::disk::file::used_percent;
use tracing::{info, warn};
use zerocopy::FromZeros as _;

/// Interval between two checks.
const INTERVAL: Duration = Duration::from_secs(1);
/// New orders are accepted again once the used share is lower than the limit by this many
/// percentage points, so that not every removed segment causes a switch.
const RELIEF_PERCENT: u64 = 5;

/// Watches the disk of the logs.
#[derive(Debug)]
pub(crate) struct DiskGuard {
    directory: PathBuf,
    refuse_at: u64,
    leave_at: u64,
    /// Whether new orders of all firms are refused, according to the event log.
    refuses: bool,
    /// The used share of the disk at the last check, in percent.
    used: u64,
    polled_at: Option<Instant>,
}

impl DiskGuard {
    /// Watches the disk of `logs`. `refuses` is the current state in the event log.
    pub(crate) fn new(logs: &Logs, refuses: bool) -> Self {
        Self {
            directory: logs.directory.clone(),
            refuse_at: logs.refuse_orders_percent.into(),
            leave_at: logs.hand_over_percent.into(),
            refuses,
            used: 0,
            polled_at: None,
        }
    }

    /// Learns from the event log whether new orders are refused.
    pub(crate) fn learn_switch(&mut self, switched: &EntrySwitched) {
        if switched.header.port.is_none() {
            self.refuses = switched.enabled == 0;
        }
    }

    /// Checks the disk if it is time. If this node leads, puts a necessary switch into `proposals`.
    pub(crate) fn poll(&mut self, leads: bool, proposals: &mut Producer) {
        if self.polled_at.is_some_and(|at| at.elapsed() < INTERVAL) {
            return;
        }
        self.polled_at = Some(Instant::now());
        let used = match used_percent(&self.directory) {
            Ok(used) => used,
            Err(error) => {
                let directory = self.directory.display();
                warn!(%error, %directory, "cannot determine how full the disk is");
                return;
            }
        };
        self.used = used;
        match self.wanted(used).filter(|_| leads) {
            Some(true) => {
                warn!(used, "the disk of the logs is nearly full: new orders are refused");
                propose::<DisableEntry>(proposals);
            }
            Some(false) => {
                info!(used, "the disk of the logs has room again: new orders are accepted");
                propose::<EnableEntry>(proposals);
            }
            None => {}
        }
    }

    pub(crate) const fn used(&self) -> u64 {
        self.used
    }

    pub(crate) const fn refuses(&self) -> bool {
        self.refuses
    }

    /// What the disk means for this node as a leader.
    pub(crate) fn troubles(&self) -> Troubles {
        let would_refuse = self.wanted(self.used).unwrap_or(self.refuses);
        Troubles::NONE
            .with(Troubles::DISK_LOW, would_refuse)
            .with(Troubles::DISK_FULL, self.used >= self.leave_at)
    }

    /// Whether new orders should be refused, if that differs from the current state.
    fn wanted(&self, used: u64) -> Option<bool> {
        let threshold =
            self.refuse_at.saturating_sub(if self.refuses { RELIEF_PERCENT } else { 0 });
        let wanted = used >= threshold;
        (wanted != self.refuses).then_some(wanted)
    }
}

/// Proposes a switch for all firms. If the ring is full, the next check proposes it again.
fn propose<T: Switch>(proposals: &mut Producer) {
    let switch = T::for_all(CommandHeader::internal::<T>(steady_time()));
    let _repeated_at_the_next_poll = proposals.push(switch.lines());
}

/// A command that disables or enables order entry.
trait Switch: Record {
    fn for_all(header: CommandHeader) -> Self;
}

impl Switch for DisableEntry {
    fn for_all(header: CommandHeader) -> Self {
        Self { header, firm: FirmCode::BLANK, ..Self::new_zeroed() }
    }
}

impl Switch for EnableEntry {
    fn for_all(header: CommandHeader) -> Self {
        Self { header, firm: FirmCode::BLANK, ..Self::new_zeroed() }
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use rialto_protocol::types::RECORD_LINES_MAX;
    use rialto_protocol::types::command::Command;
    use rialto_runtime::ring::ring;

    use super::*;

    fn guard(refuse_at: u64, leave_at: u64) -> DiskGuard {
        let directory = Path::new("/").to_owned();
        DiskGuard { directory, refuse_at, leave_at, refuses: false, used: 0, polled_at: None }
    }

    #[test]
    fn orders_are_refused_at_the_threshold_and_accepted_again_well_below_it() {
        let mut guard = guard(90, 95);
        assert_eq!([89, 90].map(|used| guard.wanted(used)), [None, Some(true)]);
        guard.refuses = true;
        assert_eq!(
            [100, 90, 85, 84].map(|used| guard.wanted(used)),
            [None, None, None, Some(false)]
        );
    }

    #[test]
    fn the_leader_proposes_until_the_event_log_has_the_switch() {
        let mut guard = guard(0, 101);
        let (mut proposals, mut proposed) = ring(16, RECORD_LINES_MAX);
        guard.poll(false, &mut proposals);
        assert!(proposed.peek().is_none(), "a follower proposes nothing");
        for _ in 0..2 {
            guard.polled_at = None;
            guard.poll(true, &mut proposals);
            let command = Command::parse(proposed.peek().unwrap());
            assert!(matches!(command, Ok(Command::DisableEntry(d)) if d.header.port.is_none()));
            proposed.pop();
        }
        guard.learn_switch(&EntrySwitched { enabled: 0, ..EntrySwitched::new_zeroed() });
        guard.polled_at = None;
        guard.poll(true, &mut proposals);
        assert!(proposed.peek().is_none());
    }

    #[test]
    fn a_disk_is_a_trouble_as_soon_as_its_node_would_refuse_orders() {
        let troubles = |used, refuses| DiskGuard { refuses, used, ..guard(90, 95) }.troubles();
        assert_eq!(troubles(89, false), Troubles::NONE);
        assert_eq!(troubles(89, true), Troubles::DISK_LOW);
        assert_eq!(troubles(94, false), Troubles::DISK_LOW);
        assert_eq!(troubles(95, true), Troubles::DISK_LOW.with(Troubles::DISK_FULL, true));
    }
}
