//! Adds the reporter's closing files to their days, and removes the old days whose copies this
//! host has just read. Another thread reads them, because their storage may hang.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use std::{fs, io, thread};

use rialto_config::Config;
use rialto_config::venue::Venue;
use rialto_control_plane::copies::{State, Verified};
use rialto_control_plane::files::about;
use rialto_control_plane::registry::Table;
use rialto_control_plane::{ControlPlane, Events};
use rialto_event_store::manifest::{CLOSING, sessions};
use rialto_runtime::sys::disk::atomic_file::replace_by_copy;
use rialto_runtime::sys::disk::file::{create_directory, sync_directory};
use rialto_runtime::sys::process::give_way;
use tracing::{info, warn};

use super::scrub::DayScrub;
use super::storage::{Findings, Storage, Task};
use crate::Failure;
use crate::copies::{Copies, Trouble, name_of};

const ROUND: Duration = Duration::from_millis(250);
/// A day whose copy is recorded leaves within this time, unless reading the copy hangs.
const REMOVAL_MAX: Duration = Duration::from_hours(2);
/// The folder of the archive with files that are coming or going.
const PASSING: &str = ".passing";

/// The number of the copies' [`State`], and the last verified day. Each is 0 without one.
pub(super) type Status = Arc<[AtomicU64; 2]>;

/// Starts the threads that this venue needs. They end with the process.
pub(super) fn start(
    plane: &ControlPlane,
    (config, venue): (&Config, &Venue),
    scrub: Option<DayScrub>,
) -> io::Result<Status> {
    let status = Status::default();
    let host = config.node().id;
    let peers = config.cluster().into_iter().flat_map(|cluster| &cluster.peers);
    let hosts = peers.map(|peer| peer.host).collect();
    let mut pruner = match &venue.kept_days {
        None if venue.closings().is_none() => return Ok(status),
        None => None,
        Some((dates, directory)) => Some(Pruner {
            dates: *dates,
            events: plane.events(&[Table::FACTS]),
            storage: Storage::watch(
                Copies { directory, archive: &venue.archive, host },
                scrub,
                hosts,
            )?,
            status: Arc::clone(&status),
            oldest: (None, Instant::now()),
            told: None,
        }),
    };
    let venue = venue.clone();
    let mut logged = None;
    thread::Builder::new().name("keeper".to_owned()).spawn(move || {
        // If this fails, it only takes more of the machine.
        let _ = give_way();
        loop {
            thread::sleep(ROUND);
            let added = venue.closings().map_or(Ok(()), |from| add_closings(&from, &venue.archive));
            let removed = pruner.as_mut().map_or(Ok(()), |pruner| pruner.round(&venue));
            let _usually_absent = fs::remove_dir_all(venue.archive.join(PASSING));
            let error = removed.and(added.map_err(Failure::from)).err().map(|it| it.to_string());
            if error.is_some() && error != logged {
                warn!(error, "cannot close or remove an old day yet; trying again");
            }
            logged = error;
        }
    })?;
    Ok(status)
}

struct Pruner {
    dates: usize,
    events: Events,
    storage: Storage,
    status: Status,
    /// The oldest day that is due, and since when it is.
    oldest: (Option<String>, Instant),
    told: Option<Trouble>,
}

impl Pruner {
    fn round(&mut self, venue: &Venue) -> Result<(), Failure> {
        self.events.poll()?;
        let (version, record) = Verified::logged(self.events.rows());
        let due = due(&venue.archive, self.dates, venue.closings().is_some())?;
        let task = Task { version, record, due };
        let findings = self.storage.exchange(task.clone());
        self.tell(&task, findings.state.clone());
        // First, because a full disk takes no proposal.
        prune(&venue.archive, &task, &findings)?;
        if let (known, Some(verified)) = &findings.verified
            && *known == version
            && task.record.as_ref() != Some(verified)
        {
            verified.propose(venue, version)?;
        }
        Ok(())
    }

    fn tell(&mut self, task: &Task, mut found: Option<Trouble>) {
        let oldest = task.due.first();
        let recorded = task.record.as_ref().map(|it| &it.last_day);
        if self.oldest.0.as_ref() != oldest {
            self.oldest = (oldest.cloned(), Instant::now());
        }
        if let Some(day) = oldest
            && (oldest > recorded || self.oldest.1.elapsed() > REMOVAL_MAX)
            && found.as_ref().is_some_and(|it| matches!(it.state, State::Sound | State::Local))
        {
            found = Some(Trouble::at(State::Behind, Path::new(day)));
        }
        let [state, day] = &*self.status;
        state.store(found.as_ref().map_or(0, |it| it.state as u64), Ordering::Relaxed);
        day.store(recorded.and_then(|day| day.parse().ok()).unwrap_or(0), Ordering::Relaxed);
        match found.as_ref().filter(|_| found != self.told) {
            Some(found) if found.state == State::Sound => info!("{}", found.state.words().0),
            Some(trouble) => warn!("{trouble}"),
            None => {}
        }
        self.told = found;
    }
}

fn add_closings(from: &Path, archive: &Path) -> io::Result<()> {
    for (_, file) in sessions(from).map_err(|error| about(from, &error))? {
        let day = archive.join(file.file_name().unwrap_or_default());
        // The reporter must not get another file of the host into the archive.
        if day.exists() && !day.join(CLOSING).exists() && !file.is_symlink() {
            let unfinished = archive.join(PASSING).join(CLOSING);
            create_directory(&archive.join(PASSING))?;
            replace_by_copy(&day.join(CLOSING), &unfinished, &file)?;
        }
    }
    Ok(())
}

/// The days before the last `dates` dates, oldest first.
fn due(archive: &Path, dates: usize, awaits_closing: bool) -> io::Result<Vec<String>> {
    let days = sessions(archive).map_err(|error| about(archive, &error))?;
    let by_date: Vec<_> = days.chunk_by(|a, b| a.0 == b.0).collect();
    let (old, kept) = by_date.split_at(by_date.len().saturating_sub(dates));
    // A new database must be able to begin in the days that stay. Files come in order, so the
    // earlier days have theirs by then.
    if awaits_closing && !kept.concat().iter().any(|day| day.1.join(CLOSING).exists()) {
        return Ok(Vec::new());
    }
    Ok(old.concat().iter().map(|day| name_of(&day.1)).collect())
}

/// Stops at the first day that must stay, so that no gap arises.
fn prune(archive: &Path, task: &Task, findings: &Findings) -> io::Result<()> {
    for name in task.due.iter().take_while(|name| findings.clears(name)) {
        let day = archive.join(name);
        create_directory(&archive.join(PASSING))?;
        fs::rename(&day, archive.join(PASSING).join(name))?;
        sync_directory(archive)?;
        info!(day = %day.display(), "removed an old day, whose copy is verified");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use rialto_event_store::manifest::Summary;
    use rialto_harness::{Scratch, must_say};

    use super::*;
    use crate::copies::tests::archived;

    fn record(archive: &Path, directory: &Path) -> Option<Verified> {
        let mut findings = Findings::default();
        findings.refresh(Copies { directory, archive, host: 1 }, &Task::default());
        findings.verified.1
    }

    /// Returns the number of days that stay, and what the host has found.
    fn round(archive: &Path, directory: &Path, record: Option<Verified>) -> (usize, String) {
        let task = Task { version: Some(1), record, due: due(archive, 2, false).unwrap() };
        let mut findings = Findings::default();
        findings.refresh(Copies { directory, archive, host: 1 }, &task);
        prune(archive, &task, &findings).unwrap();
        (sessions(archive).unwrap().len(), findings.state.unwrap().to_string())
    }

    #[test]
    fn the_last_copy_of_a_day_is_never_removed() {
        let scratch = Scratch::in_memory();
        let [own, copies, other] = [("own", 5), ("copies", 5), ("other", 6)]
            .map(|(name, orders)| archived(&scratch, name, orders));
        let sound = record(&own, &copies);
        assert_eq!(round(&own, &copies, None).0, 4, "the log has no record yet");
        let refuses = |copies: &Path, why| {
            assert_eq!(round(&own, copies, record(&own, copies)).0, 4);
            let (left, found) = round(&own, copies, sound.clone());
            must_say(&found, &[why]);
            assert_eq!(left, 4);
        };
        refuses(&scratch.join("nowhere"), "lacks earlier days");
        refuses(Path::new("s3://bucket/days"), "is a URL");
        refuses(&other, "another history");
        symlink(&own, scratch.join("link")).unwrap();
        refuses(&scratch.join("link"), "own file");
        let [day, copy] = [&own, &copies].map(|days| sessions(days).unwrap().remove(0).1);
        let file = copy.join(&Summary::read(&copy).unwrap().files[0].name);
        let bytes = fs::read(&file).unwrap();
        fs::write(&file, vec![0; bytes.len()]).unwrap();
        refuses(&copies, "SHA-256");
        assert_eq!(record(&own, &copies), None);
        fs::write(&file, bytes).unwrap();
        let closing = zstd::encode_all(&b"rows"[..], 1).unwrap();
        fs::write(day.join(CLOSING), &closing).unwrap();
        fs::write(copy.join(CLOSING), &closing[..closing.len() - 1]).unwrap();
        refuses(&copies, CLOSING);
        assert_eq!(record(&own, &copies).unwrap().closed_event, 0);
        fs::write(copy.join(CLOSING), closing).unwrap();
        assert_eq!(due(&own, 2, true).unwrap(), [""; 0], "no day that stays is closed");
        assert_eq!(round(&own, &copies, sound).0, 2);
    }

    #[test]
    fn a_host_without_the_storage_removes_no_day_although_its_copy_was_verified() {
        let scratch = Scratch::in_memory();
        let [own, copies] = ["own", "copies"].map(|name| archived(&scratch, name, 5));
        let record = Verified { mounted_on: vec![2], ..record(&own, &copies).unwrap() };
        let (left, found) = round(&own, &scratch.join("nowhere"), Some(record));
        must_say(&found, &["is not mounted"]);
        assert_eq!(left, 4);
    }

    #[test]
    fn a_copy_that_was_read_clears_no_day_once_its_storage_hangs_or_is_gone() {
        let scratch = Scratch::in_memory();
        let [own, directory] = ["own", "copies"].map(|name| archived(&scratch, name, 5));
        let due = due(&own, 2, false).unwrap();
        let task = Task { version: Some(1), record: record(&own, &directory), due };
        let copies = Copies { directory: &directory, archive: &own, host: 1 };
        let mut findings = Findings::default();
        findings.refresh(copies, &task);
        assert!(findings.clears(&task.due[0]));

        let mut hung = findings.clone();
        hung.state = Some(Trouble::at(State::Hung, &directory));
        prune(&own, &task, &hung).unwrap();
        fs::remove_dir_all(&directory).unwrap();
        findings.refresh(copies, &task);
        prune(&own, &task, &findings).unwrap();
        assert_eq!(sessions(&own).unwrap().len(), 4);
    }
}
