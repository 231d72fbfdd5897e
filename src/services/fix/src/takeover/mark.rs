//! A session's row in the registry: what another host needs to continue the session.

use serde::{Deserialize, Serialize};

use crate::session_state::Progress;

/// A place in the outbound sequence. A broker that has all messages below `next` has the reports of
/// all events up to `reported_event`, and the answers to its own messages up to
/// `answered_seq_num`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "[u64; 3]", into = "[u64; 3]")]
pub(crate) struct Point {
    pub(crate) next: u64,
    pub(crate) reported_event: u64,
    pub(crate) answered_seq_num: u64,
}

/// Identifies a journal: its owner, and how often the broker has reset the numbers under it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "(u64, u32)", into = "(u64, u32)")]
pub(crate) struct Token {
    pub(super) owner: u64,
    pub(super) resets: u32,
}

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
        for point in self.points.iter_mut().filter(|point| point.reported_event >= since) {
            point.reported_event = point.reported_event.max(event);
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
        Self {
            next,
            reported_event: progress.reported_event,
            answered_seq_num: progress.answered_seq_num,
        }
    }

    /// The point before both sequences begin.
    pub(super) const fn first(reported_event: u64) -> Self {
        Self { next: 1, reported_event, answered_seq_num: 0 }
    }

    pub(super) const fn progress(self) -> Progress {
        Progress { answered_seq_num: self.answered_seq_num, reported_event: self.reported_event }
    }
}

impl From<[u64; 3]> for Point {
    fn from([next, reported_event, answered_seq_num]: [u64; 3]) -> Self {
        Self { next, reported_event, answered_seq_num }
    }
}

impl From<Point> for [u64; 3] {
    fn from(Point { next, reported_event, answered_seq_num }: Point) -> Self {
        [next, reported_event, answered_seq_num]
    }
}

impl From<(u64, u32)> for Token {
    fn from((owner, resets): (u64, u32)) -> Self {
        Self { owner, resets }
    }
}

impl From<Token> for (u64, u32) {
    fn from(Token { owner, resets }: Token) -> Self {
        (owner, resets)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Marks are in the log, so every release must read those of every other.
    #[test]
    fn a_mark_keeps_its_released_json() {
        let json = r#"{"token":[7,2],"serial":3,"limit":99,"points":[[1,2,3],[4,5,6],[7,8,9]]}"#;
        let mark: Mark = serde_json::from_str(json).unwrap();
        assert_eq!(mark.token, Token { owner: 7, resets: 2 });
        assert_eq!(mark.acknowledged(), Point { next: 1, reported_event: 2, answered_seq_num: 3 });
        assert_eq!(serde_json::to_string(&mark).unwrap(), json);
    }
}
