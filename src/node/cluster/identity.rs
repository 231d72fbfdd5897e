//! Determines the incarnation of a node in its cluster. A node that may have lost acknowledged
//! frames returns under a new incarnation, which has promised nothing yet; otherwise it could
//! contradict its own votes. `boot` opens the files, and acts on the result.

use rialto_consensus::{Members, NodeId};
use rialto_event_store::{Control, Durability};
use rialto_protocol::types::{FrameChain, Nanos, Position};

use super::ReplicaLog;
use crate::storage::durable::RENOUNCED;

/// The facts from which a starting node determines its incarnation.
#[derive(Clone, Copy, Debug)]
pub struct Evidence<'a> {
    /// The contents of the control file, if there is one.
    pub control: Option<&'a Control>,
    /// Whether the command log has every frame that the node has acknowledged.
    pub is_whole: bool,
    /// Whether the operator passed `--new-incarnation`.
    pub new_incarnation: bool,
    /// The current time.
    pub now: Nanos,
}

/// Whether the node continues its incarnation, with its number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Incarnation {
    /// The node continues: it has everything that it acknowledged.
    Continues(u32),
    /// The node returns as a new member: the promises of its earlier incarnation do not bind it.
    Begins(u32),
}

impl Incarnation {
    /// The number of the incarnation.
    pub const fn number(self) -> u32 {
        match self {
            Self::Continues(number) | Self::Begins(number) => number,
        }
    }
}

/// Determines the incarnation.
pub(super) fn incarnation_of(evidence: Evidence<'_>) -> Incarnation {
    let Evidence { control, is_whole, new_incarnation, now } = evidence;
    match control {
        None => Incarnation::Begins(incarnation_by_the_clock(now)),
        Some(known) if is_whole && !new_incarnation => Incarnation::Continues(known.incarnation),
        Some(known) => Incarnation::Begins(known.incarnation + 1),
    }
}

/// An incarnation for a node that has lost count: the time in seconds, which is higher than any
/// number that was counted up from an earlier time.
pub(crate) fn incarnation_by_the_clock(now: Nanos) -> u32 {
    u32::try_from(now.second()).unwrap_or(u32::MAX)
}

/// The control file of a node that gives up its incarnation. The next start takes it for a power
/// cut that has lost acknowledged frames.
pub(crate) fn renounced(was: &Control) -> Control {
    Control { boot_id: RENOUNCED, durability: Durability::Memory, clean: false, ..*was }
}

/// The end of a damaged command log.
#[derive(Clone, Copy, Debug)]
pub struct LogEnd {
    /// The log is known to have reached this position. The node may have acknowledged more.
    pub known: Position,
    /// The end of the last sound frame, whatever damage precedes it.
    pub sound: Position,
}

/// The control file to store before the log is repaired. Damage that begins before the known
/// position and reaches the end hides how much the node has acknowledged, and after the repair it
/// would pass for an unfinished write.
#[must_use]
pub fn before_repair(was: Control, end: LogEnd) -> Control {
    if end.sound < end.known { renounced(&was) } else { was }
}

/// A starting node's state outside its control file and its log.
#[derive(Clone, Copy, Debug)]
pub struct Found<'a> {
    /// The node's host.
    pub host: u32,
    /// Whether the node was given a market to found the cluster with.
    pub founds: bool,
    /// The members in an image that was just installed, and the index of their last change.
    pub image: Option<(&'a Members, u64)>,
    /// Where the snapshots end, the newest first.
    pub snapshots: &'a [FrameChain],
}

/// Makes all decisions of a start, for real nodes and simulated ones: commits the frames of the
/// opened `log` that are known to be committed, and returns the control file of this run.
pub fn start_up(
    evidence: Evidence<'_>,
    found: Found<'_>,
    log: &mut impl ReplicaLog,
) -> (Incarnation, Control) {
    let Found { host, founds, image, snapshots } = found;
    let incarnation = incarnation_of(evidence);
    let mut was = evidence.control.copied().unwrap_or_default();
    if let Some((members, index)) = image.filter(|(_, index)| *index > was.members_index) {
        was.members = members.to_records();
        was.members_index = index;
    }
    // Snapshots have only committed commands.
    let snapshot = snapshots.iter().copied().find(|end| log.chain_at(end.index) == Some(*end));
    // Giving up a quorum commits the whole log, and the new session must follow its last day.
    let is_refounded = was.cut && matches!(incarnation, Incarnation::Continues(_));
    let refounded = log.chain_at(was.members_index).filter(|_| is_refounded);
    for FrameChain { index, .. } in [snapshot, refounded].into_iter().flatten() {
        if index > log.committed() {
            log.commit(index);
        }
    }
    // An earlier incarnation may have known of commits that this one does not.
    if log.chain_at(log.committed()).is_none_or(|committed| was.durable > committed.end) {
        was.durable = Position::FIRST;
        was.durable_sequence = 1;
    }
    // A change is saved before it commits, so a control file that belongs to this log has all that
    // precede the snapshot. This start has not checked those frames, and Raft would stop at damage.
    let is_known = snapshot.is_some() && was.members_index > 0 && !evidence.new_incarnation;
    let reads_members = log.base().0 == 0 && !is_known;
    let id = NodeId { host, incarnation: incarnation.number() };
    let mut control = Control { node: host, incarnation: id.incarnation, clean: false, ..was };
    // An image can end in a term that this node has not heard of.
    if log.chain().term > control.term {
        control.term = log.chain().term;
        control.vote = 0;
    }
    if let Incarnation::Begins(_) = incarnation {
        control.vote = 0;
        if founds {
            // Only the founder starts as a member; other nodes learn the members from the log.
            control.members = Members { voters: vec![id], ..Members::default() }.to_records();
        } else if reads_members {
            control.members = Members::default().to_records();
            control.members_index = 0;
        } else {
            // Raft takes the frames up to this index as committed. After a power cut the later ones
            // may be frames that were cut, so the node applies the later changes again.
            let trusted = log.committed().max(log.base().0);
            control.members_index = control.members_index.min(trusted);
        }
    }
    if founds {
        control.members_index = 0;
    }
    (incarnation, control)
}

#[cfg(test)]
mod tests {
    use rialto_event_store::Finding;

    use super::*;

    fn known() -> Control {
        Control { incarnation: 7, durable: Position(4_096), ..Control::default() }
    }

    fn evidence(control: Option<&Control>, log_is_empty: bool, has_memory: bool) -> Evidence<'_> {
        let is_whole = Finding::of(control, log_is_empty, has_memory).is_whole();
        Evidence { control, is_whole, new_incarnation: false, now: Nanos::from_secs(1_800_000_000) }
    }

    #[test]
    fn a_killed_process_keeps_its_incarnation_unless_the_operator_asks_for_a_new_one() {
        let known = known();
        let killed = evidence(Some(&known), false, true);
        assert_eq!(incarnation_of(killed), Incarnation::Continues(7));
        let told = Evidence { new_incarnation: true, ..killed };
        assert_eq!(incarnation_of(told), Incarnation::Begins(8));
    }

    #[test]
    fn a_node_that_lost_memory_gets_a_new_incarnation() {
        let after_power_cut = |control| incarnation_of(evidence(Some(&control), false, false));
        assert_eq!(after_power_cut(known()), Incarnation::Begins(8));
        let on_disk = Control { durability: Durability::Disk, ..known() };
        assert_eq!(after_power_cut(on_disk), Incarnation::Continues(7));
        assert_eq!(after_power_cut(Control { clean: true, ..known() }), Incarnation::Continues(7));
        // A log in memory is lost with the machine, or when its files are removed.
        let in_memory = Control { durable: Position::FIRST, clean: true, ..known() };
        assert_eq!(incarnation_of(evidence(Some(&in_memory), true, false)), Incarnation::Begins(8));
    }

    #[test]
    fn damage_that_hides_the_end_of_the_log_costs_the_incarnation() {
        for clean in [false, true] {
            let was = Control { durability: Durability::Disk, boot_id: [1; 16], clean, ..known() };
            let incarnation_with = |sound| {
                let stored = before_repair(was, LogEnd { known: was.durable, sound });
                incarnation_of(evidence(Some(&stored), false, stored.boot_id == was.boot_id))
            };
            assert_eq!(incarnation_with(Position(4_032)), Incarnation::Begins(8));
            assert_eq!(incarnation_with(Position(4_096)), Incarnation::Continues(7));
        }
    }

    #[test]
    fn a_node_without_a_control_file_takes_the_time_as_incarnation() {
        for log_is_empty in [false, true] {
            let found = incarnation_of(evidence(None, log_is_empty, false));
            assert_eq!(found, Incarnation::Begins(1_800_000_000));
        }
    }
}
