//! Applies the changes of a plan and reverts them.

use std::fmt::{self, Display, Formatter};

use crate::change::Place;
use crate::host::{Host, Unread};
use crate::journal::{Changed, Journal, JournalError, State};
use crate::plan::{Step, hint};

/// Result of a change.
#[derive(Debug)]
pub(crate) enum Outcome {
    Done,
    /// The kernel accepted the write, but the setting reads as this other value.
    Taken(String),
    Refused(Unread),
    /// The setting was not restored, because this process or program needs it.
    InUse(String),
}

/// Formats what follows the description of the change: nothing, or the failure.
impl Display for Outcome {
    fn fmt(&self, to: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Done => Ok(()),
            Self::Taken(value) => write!(to, "; FAILED: the value is {value}"),
            Self::Refused(why) => write!(to, "; FAILED: {why}"),
            Self::InUse(user) => write!(to, "; in use by {user}"),
        }
    }
}

/// Makes the changes in order. Each is written to the journal first, and verified by reading the
/// setting again. A refused change does not stop the following ones.
pub(crate) fn apply(
    host: &Host,
    journal: &mut Journal,
    steps: &[Step],
    mut report: impl FnMut(&Step, &Outcome),
) -> Result<(), JournalError> {
    for step in steps {
        journal.begin(&step.change.place, &step.before, &step.change.value)?;
        let (outcome, now) = change(host, &step.change.place, &step.change.value);
        if let Some(now) = now {
            journal.end(now)?;
        }
        report(step, &outcome);
    }
    Ok(())
}

/// Settings whose value was changed by something else since, with their present value.
pub(crate) fn drifted(host: &Host, state: &State) -> Vec<(Changed, String)> {
    let drifted = state.changed.iter().filter_map(|changed| {
        let now = changed.place.value(host).ok()?;
        // The result of an interrupted change is unknown, so any value is accepted.
        let is_ours = changed.taken.as_ref().is_none_or(|taken| *taken == now);
        (!is_ours && now != changed.original).then(|| (changed.clone(), now))
    });
    drifted.collect()
}

/// Restores the value that each setting had before its first change, in reverse order, except cards
/// and huge pages that are in use. Settings that were not restored stay in the journal, for the
/// next `revert`.
pub(crate) fn revert(
    host: &Host,
    journal: &mut Journal,
    mut report: impl FnMut(&Changed, &Outcome),
) -> Result<bool, JournalError> {
    let mut restored = Vec::new();
    for changed in journal.state.changed.iter().rev() {
        let Changed { place, original, .. } = changed;
        let outcome = match place.value(host) {
            Ok(now) if now == *original => Outcome::Done,
            // The interface was removed, and its settings with it.
            _ if !place.is_there(host) => Outcome::Done,
            _ => match place.user(host, original) {
                Some(user) => Outcome::InUse(user),
                None => match change(host, place, original).0 {
                    // A card that had no driver gets the one that the kernel chooses.
                    Outcome::Taken(now) if original.is_empty() && now != changed.after() => {
                        Outcome::Done
                    }
                    outcome => outcome,
                },
            },
        };
        restored.extend(matches!(outcome, Outcome::Done).then(|| changed.clone()));
        report(changed, &outcome);
    }
    if restored.len() == journal.state.changed.len() {
        journal.forget()?;
        return Ok(true);
    }
    for changed in restored {
        journal.begin(&changed.place, changed.after(), &changed.original)?;
        journal.end(changed.original)?;
    }
    Ok(false)
}

/// Writes a setting and reads it again. Returns the value read, if there is one.
fn change(host: &Host, place: &Place, value: &str) -> (Outcome, Option<String>) {
    let set = place.set(host, value);
    let now = place.value(host);
    let outcome = match (set, &now) {
        (Err(Unread::Failed(what, why)), _) => {
            Outcome::Refused(Unread::Failed(what, why + hint(place)))
        }
        (Err(error), _) => Outcome::Refused(error),
        (Ok(()), Ok(now)) if now == value => Outcome::Done,
        (Ok(()), Ok(now)) => Outcome::Taken(now.clone()),
        (Ok(()), Err(error)) => Outcome::Refused(error.clone()),
    };
    (outcome, now.ok())
}
