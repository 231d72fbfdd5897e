//! The desk's periodic work. Each job has a thread, so that none waits for another.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use std::{io, thread};

use rialto_config::venue::Venue;
use rialto_runtime::sync::lock;

use crate::desk::{Desk, WATCH_INTERVAL};
use crate::error::DeskError;
use crate::execute::Attempt;
use crate::{blocklist, venue};

/// Interval between retries of unfinished actions.
const RETRY: Duration = Duration::from_secs(2);

/// Starts the threads.
pub(crate) fn start(
    desk: &Arc<Desk>,
    venue: &Venue,
    is_hung_up: Arc<AtomicBool>,
) -> io::Result<()> {
    repeat("retry", RETRY, desk, |desk| {
        desk.audit_log().lead()?;
        let retried = desk.retry_unfinished(Attempt::Retry).and(desk.provide_key());
        let mut audit_log = desk.audit_log();
        retried.and(audit_log.close_proposals()).and(audit_log.maintain(Instant::now()))
    })?;
    repeat("follow-up", RETRY, desk, |desk| {
        desk.store_reasons()?;
        desk.audit_log().lead()?;
        desk.retry_unfinished(Attempt::FollowUp)
    })?;
    if let Some((_, copies)) = venue.kept_days.clone() {
        let archive = venue.archive.clone();
        repeat("copies", RETRY, desk, move |desk| {
            venue::read_archive(|| venue::removed_days(&archive, &copies), || desk.audit_log())
        })?;
    }
    let archive = venue.archive.clone();
    repeat("archive", RETRY, desk, move |desk| complete_audit(desk, &archive))?;
    repeat("blocklist", RETRY / 4, desk, copy_blocklist)?;
    repeat("watch", WATCH_INTERVAL, desk, move |desk| {
        // The result is not needed here: the watch learns the pace of the logs.
        desk.stall();
        if is_hung_up.swap(false, Ordering::Relaxed) {
            match desk.reload() {
                Ok(()) => tracing::info!("settings reloaded"),
                Err(error) => tracing::error!("{error}; the previous settings stay in force"),
            }
        }
        desk.audit_log().follow()
    })?;
    Ok(())
}

/// Reads the days that the audit lacks from the archive, and names the events that stay missing.
fn complete_audit(desk: &Desk, archive: &Path) -> Result<(), DeskError> {
    desk.audit_log().follow()?;
    venue::read_archive(|| venue::days(archive), || desk.audit_log())?;
    let missing = desk.audit_log().missing()?;
    let ranges = missing.iter().take(10).map(|gap| format!("{} to {}", gap.start(), gap.end()));
    match ranges.collect::<Vec<_>>().join(", ") {
        none if none.is_empty() => Ok(()),
        events => Err(DeskError::Desk(format!(
            "this host lacks the audit of the events {events}, until its archive or \
             archive.copies has these days"
        ))),
    }
}

/// Writes the venue's blocklist into the access file of this host.
fn copy_blocklist(desk: &Desk) -> Result<(), DeskError> {
    let _sending = lock(&desk.sending);
    let networks = desk.audit_log().ledger().blocklist()?;
    if networks.is_empty() { Ok(()) } else { blocklist::change(&desk.settings().node, &networks) }
}

/// Starts a thread that does `work` and pauses for `interval`, until the process ends. An error
/// that lasts is logged once.
fn repeat(
    name: &str,
    interval: Duration,
    desk: &Arc<Desk>,
    work: impl Fn(&Desk) -> Result<(), DeskError> + Send + 'static,
) -> io::Result<()> {
    let desk = Arc::clone(desk);
    let thread = thread::Builder::new().name(name.to_owned()).spawn(move || {
        let mut last = None;
        loop {
            let is_news = |error: &_| !matches!(error, DeskError::Follows | DeskError::Stalled(_));
            let error = work(&desk).err().filter(is_news).map(|error| error.to_string());
            if let Some(error) = error.as_ref().filter(|_| error != last) {
                tracing::error!("{error}");
            }
            last = error;
            thread::sleep(interval);
        }
    });
    thread.map(drop)
}
