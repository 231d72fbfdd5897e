//! A session's row in the registry: what another host needs to continue the session.

use serde::{Deserialize, Serialize};

use crate::session_state::Progress;

/// A place in the outbound sequence. A broker that has all messages below `next` has the reports of
/// all events up to `told`, and the answers to its own messages up to `done`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "[u64; 3]", into = "[u64; 3]")]
pub(crate) struct Point {
    pub(crate) next: u64,
    pub(crate) told: u64,
    pub(crate) done: u64,
}

/// Identifies a journal: its owner, and how often the broker has reset the numbers under it.
pub(super) type Token = (u64, u32);

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Mark {
    pub(super) token: Token,
    /// Rises with each change by the owner.
    pub(super) serial: u64,
    /// The generation of the exchange. Marks of an earlier one may have lost their successors.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) generation: u64,
    /// No message has this number or a higher one.
    pub(super) limit: u64,
    /// The point that the broker has acknowledged, and the last two that were marked.
    pub(super) points: [Point; 3],
    /// A takeover is not complete, so the owner's journal alone cannot continue the session.
    #[serde(default, rename = "recovering", skip_serializing_if = "is_default")]
    pub(super) is_recovering: bool,
    #[serde(default, rename = "reset", skip_serializing_if = "is_default")]
    pub(super) is_reset_owed: bool,
    /// The `News` that the broker has not acknowledged yet.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) notice: Option<Notice>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Notice {
    /// The exchange has lost history.
    Generation,
    /// Reports that the broker may lack cannot be built again.
    Missing,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl Mark {
    pub(super) const fn acknowledged(&self) -> Point {
        self.points[0]
    }

    pub(super) const fn latest(&self) -> Point {
        self.points[2]
    }

    /// Records that the session has no report of an event after `since` up to `event`.
    pub(super) fn pass_to(&mut self, since: u64, event: u64) {
        for point in self.points.iter_mut().filter(|point| point.told >= since) {
            point.told = point.told.max(event);
        }
    }
}

impl Notice {
    pub(super) const fn text(self) -> &'static str {
        match self {
            Self::Generation => {
                "The exchange continues from an earlier state: orders and trades reported to you \
                 may no longer exist, and OrderIDs may repeat. The reports that stand follow with \
                 PossResend, from the start of the trading day of that state. Reconcile your \
                 orders and trades with them."
            }
            Self::Missing => {
                "The gateway cannot repeat all reports that you may lack. Request the status of \
                 your orders, and ask the exchange for your trades since your last report."
            }
        }
    }
}

impl Point {
    pub(crate) const fn new(next: u64, progress: Progress) -> Self {
        Self { next, told: progress.reported_event, done: progress.answered_seq_num }
    }

    /// The point before both sequences begin.
    pub(super) const fn first(told: u64) -> Self {
        Self { next: 1, told, done: 0 }
    }

    pub(super) const fn progress(self) -> Progress {
        Progress { answered_seq_num: self.done, reported_event: self.told }
    }
}

impl From<[u64; 3]> for Point {
    fn from([next, told, done]: [u64; 3]) -> Self {
        Self { next, told, done }
    }
}

impl From<Point> for [u64; 3] {
    fn from(Point { next, told, done }: Point) -> Self {
        [next, told, done]
    }
}
