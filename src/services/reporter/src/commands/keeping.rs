//! Closes and removes days, in a thread of its own.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread;
use std::time::Duration;

use rialto_config::venue::Venue;
use rialto_control_plane::ControlPlane;
use rialto_control_plane::copies::Verified;
use rialto_reports::{Keeper, Location, ReportError, due_days};

use super::say;

/// The first and the longest wait before unfinished work is tried again.
const RETRY: (Duration, Duration) = (Duration::from_millis(200), Duration::from_mins(1));

/// Starts the thread. It works after each message, and ends with the sender.
pub(crate) fn start(logs: PathBuf, database: Location, venue: Option<Venue>) -> Sender<()> {
    let (tell, told) = channel();
    thread::spawn(move || {
        let mut wait = Duration::MAX;
        let mut said = String::new();
        loop {
            wait = match told.recv_timeout(wait) {
                Ok(()) => RETRY.0,
                Err(RecvTimeoutError::Timeout) => (wait + wait / 2).min(RETRY.1),
                Err(RecvTimeoutError::Disconnected) => return,
            };
            match keep(&logs, &database, venue.as_ref()) {
                Ok(true) => wait = Duration::MAX,
                Err(error) if said != error.to_string() => {
                    said = error.to_string();
                    say(&format!("cannot close or remove an old day yet: {said}"));
                }
                _ => {}
            }
        }
    });
    tell
}

/// Returns whether all is done.
fn keep(logs: &Path, database: &Location, venue: Option<&Venue>) -> Result<bool, ReportError> {
    let mut keeper = Keeper::open(database)?;
    keeper.close_days()?;
    let Some((venue, outbox)) = venue.zip(venue.and_then(Venue::closings)) else { return Ok(true) };
    let is_handed_over = keeper.hand_over(&venue.archive, &outbox)?;
    let Some((dates, _)) = &venue.kept_days else { return Ok(is_handed_over) };
    let due = due_days(database)?.into_iter().next().filter(|_| venue.reporter.reconciles);
    let last = due.map_or(u64::MAX, |day| day.number() - 1);
    let rows = ControlPlane::of_logs(logs).rows().map_err(|error| ReportError::Io {
        action: "read",
        path: logs.to_owned(),
        source: io::Error::other(error),
    })?;
    let Verified { first_event, closed_event, .. } = Verified::logged(&rows).1.unwrap_or_default();
    Ok(keeper.prune(*dates, first_event..=closed_event, last)? && is_handed_over)
}
