//! Repairs one segment from the first copy that has its damaged frames.

use std::io::ErrorKind;

use rialto_event_store::scrub::{Patch, ScrubRecord, SegmentScrub};
use rialto_event_store::{Control, ControlError, LogKind, StoreError};
use rialto_protocol::types::Position;
use tracing::warn;

use super::BlockClient;
use crate::cluster::renounced;
use crate::storage::durable::SharedControl;

/// Why damage stays. The numbers are those of `health.log_damage`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Unrepaired {
    Alone = 1,
    NoCopy,
    Everywhere,
    Unwritable,
    FailingDisk,
    OnlyCopy,
}

impl Unrepaired {
    pub(crate) fn of(number: u64) -> Option<Self> {
        let all = [
            Self::Alone,
            Self::NoCopy,
            Self::Everywhere,
            Self::Unwritable,
            Self::FailingDisk,
            Self::OnlyCopy,
        ];
        all.into_iter().find(|it| *it as u64 == number)
    }

    /// The cause and its remedy. No remedy gives up this host's files, because a host cannot know
    /// that they are not the last copy.
    pub(crate) const fn words(self) -> (&'static str, &'static str) {
        let from_backup = "keep this host's files. Unless another host can be started, get a copy \
                           of the log, such as that of a backup restored off the venue's network. \
                           Only then stop the node, which may not start unrepaired, and run \
                           `rialto log repair`";
        match self {
            Self::Alone => ("this host is in no cluster, or is its only member", from_backup),
            Self::NoCopy => (
                "no other host has sent its copy",
                "keep this host's files, and start or upgrade the others",
            ),
            Self::Everywhere => ("so are the copies of the hosts that answer", from_backup),
            Self::OnlyCopy => ("the other hosts answer, but without these frames", from_backup),
            Self::Unwritable => (
                "its repair cannot be written",
                "make room on the disk of the logs, or move this host's files to a new disk",
            ),
            Self::FailingDisk => (
                "this disk has needed too many repairs today",
                "move this host's files to a new disk",
            ),
        }
    }
}

#[derive(Debug)]
pub(super) struct Repairer {
    pub(super) record: ScrubRecord,
    /// `None` without a cluster.
    pub(super) peers: Option<BlockClient>,
    /// In the order in which they are asked.
    pub(super) hosts: Vec<u32>,
    /// The control file, if the node is not running.
    pub(super) stopped: Option<SharedControl>,
}

/// Stores the control file that `change` makes. Returns whether the node thereby loses its vote.
pub(super) fn store_before_repair(
    control: &SharedControl,
    change: impl FnOnce(Control) -> Control,
) -> Result<bool, ControlError> {
    let was = control.state();
    control.update(change)?;
    let has_changed = control.state() != was;
    if has_changed {
        warn!(
            "damage at the end of the command log hides what this host has acknowledged: it \
             starts as a new incarnation, and votes again when it has caught up with a leader"
        );
    }
    Ok(has_changed)
}

/// The other members. The one that got the vote comes last, because it probably leads.
pub(crate) fn other_hosts(control: &Control) -> Vec<u32> {
    let members = control.members.iter().map(|member| member.host);
    let mut hosts: Vec<_> = members.filter(|host| ![0, control.node].contains(host)).collect();
    hosts.sort_by_key(|host| *host == rialto_consensus::NodeId::from_raft(control.vote).host);
    hosts
}

impl Repairer {
    /// Checks the frames before `end`, in the page cache and then on the disk, and repairs them
    /// while the segment `is_wanted`. Returns whether any was repaired.
    pub(super) fn examine(
        &mut self,
        (kind, segment): (LogKind, &SegmentScrub),
        (committed, end): (Position, Position),
        is_wanted: impl Fn() -> bool,
    ) -> Result<bool, (Unrepaired, StoreError)> {
        let mut patched = None;
        for is_on_disk in [false, true] {
            let mut segment = segment.clone();
            while let Err(damage) = segment.scan(end, is_on_disk)
                && is_wanted()
            {
                let position = segment.reached();
                let place = format!("{kind} {}", segment.reached());
                // Long damage takes many patches, and counts once.
                let is_new = patched != Some(position);
                if is_new && !self.record.may_repair(&place) {
                    return Err((Unrepaired::FailingDisk, damage));
                }
                let (from, Patch { bytes: patch, leaves_gap }) =
                    match self.fetch(kind, &segment, committed) {
                        // No other host has committed these frames. A new incarnation cuts them.
                        Err(Unrepaired::OnlyCopy | Unrepaired::Everywhere)
                            if position >= committed && self.renounce(kind).unwrap_or(false) =>
                        {
                            return Ok(true);
                        }
                        Err(why) => return Err((why, damage)),
                        Ok(fetched) => fetched,
                    };
                // From the commit position on, the next start takes a gap for an unfinished write.
                let hides_gap = leaves_gap && position.plus(patch.len() as u64) >= committed;
                if hides_gap && self.renounce(kind).is_err() {
                    return Err((Unrepaired::Unwritable, damage));
                }
                segment.write(&patch).map_err(|error| (Unrepaired::Unwritable, error))?;
                if is_new {
                    self.record.note_repair(&place);
                    let file = segment.path().display();
                    warn!(path = %file, %position, from, "repaired damaged frames");
                }
                patched = Some(position.plus(patch.len() as u64));
            }
        }
        Ok(patched.is_some())
    }

    /// Makes a stopped node give up its incarnation, if the log is that of commands. Returns
    /// whether it has done so just now.
    fn renounce(&self, kind: LogKind) -> Result<bool, ControlError> {
        let control = self.stopped.as_ref().filter(|_| kind == LogKind::Commands);
        control.map_or(Ok(false), |control| store_before_repair(control, |was| renounced(&was)))
    }

    /// A patch, and the name of its source.
    fn fetch(
        &mut self,
        kind: LogKind,
        segment: &SegmentScrub,
        committed: Position,
    ) -> Result<(String, Patch), Unrepaired> {
        if let Some(bytes) = segment.unused_end() {
            let blank = Patch { bytes, leaves_gap: false };
            return Ok(("nowhere: no frame is there".to_owned(), blank));
        }
        if let Ok(patch) = segment.cached().and_then(|it| segment.patch(it, committed, false)) {
            return Ok(("the page cache".to_owned(), patch));
        }
        let peers = self.peers.as_ref().ok_or(Unrepaired::Alone)?;
        let mut failures = Vec::new();
        for host in self.hosts.clone() {
            let copy = peers.log_of(host, kind, segment.reached());
            match segment.patch(copy, committed, self.stopped.is_some()) {
                Ok(patch) => return Ok((format!("host {host}"), patch)),
                Err(error) => failures.push(error.kind()),
            }
            self.hosts.rotate_left(1);
        }
        Err(if failures.is_empty() {
            Unrepaired::Alone
        } else if failures.contains(&ErrorKind::InvalidData) {
            // A host that does not answer may not start, for the same damage.
            Unrepaired::Everywhere
        } else if failures.contains(&ErrorKind::TimedOut) {
            Unrepaired::NoCopy
        } else {
            Unrepaired::OnlyCopy
        })
    }
}
