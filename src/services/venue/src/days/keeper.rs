//! Adds the reporter's closing files to their days, and removes old days that have a sound copy.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use rialto_config::venue::Venue;
use rialto_control_plane::files::about;
use rialto_event_store::manifest::{CLOSING, MANIFEST, Summary, sessions, verify_copy};
use rialto_runtime::log::{info, warn};
use rialto_runtime::sys::file::{create_directory, sync_directory};
use rialto_runtime::sys::process::give_way;

const ROUND: Duration = Duration::from_millis(500);
/// A copy that stays damaged is read for at most one part in so many of the time.
const DUTY: u32 = 20;
/// The folder of the archive with files that are coming or going.
const PASSING: &str = ".passing";

/// Runs until the process ends.
pub(super) fn work(venue: &Venue) {
    // If this fails, it only takes more of the machine.
    let _ = give_way();
    let (closings, mut logged) = (venue.closings(), String::new());
    let mut not_before = Instant::now();
    loop {
        thread::sleep(ROUND);
        let start = Instant::now();
        let mut done = closings.as_ref().map_or(Ok(()), |from| add_closings(from, &venue.archive));
        if let Some((dates, copies)) = venue.kept_days.as_ref().filter(|_| start >= not_before) {
            done = done.and(prune(&venue.archive, *dates, copies, closings.is_some()));
            not_before = start + start.elapsed() * if done.is_ok() { 1 } else { DUTY };
        }
        let _usually_absent = fs::remove_dir_all(venue.archive.join(PASSING));
        if let Some(error) = done.err().filter(|error| error.to_string() != logged) {
            warn!(
                %error,
                "an old day stays in the archive; `rialto backup --days` copies it, once a damaged \
                 copy has been moved away"
            );
            logged = error.to_string();
        }
    }
}

fn add_closings(from: &Path, archive: &Path) -> io::Result<()> {
    for (_, file) in sessions(from).map_err(|error| about(from, &error))? {
        let day = archive.join(file.file_name().unwrap_or_default());
        // The reporter must not get another file of the host into the archive.
        if day.exists() && !day.join(CLOSING).exists() && !file.is_symlink() {
            let unfinished = archive.join(PASSING).join(CLOSING);
            create_directory(&archive.join(PASSING))?;
            fs::copy(&file, &unfinished)?;
            File::open(&unfinished)?.sync_all()?;
            fs::rename(unfinished, day.join(CLOSING))?;
            sync_directory(&day)?;
        }
    }
    Ok(())
}

/// Removes the days before the last `dates` dates, oldest first, so that no gap arises.
fn prune(archive: &Path, dates: usize, copies: &Path, awaits_closing: bool) -> io::Result<()> {
    let days = sessions(archive).map_err(|error| about(archive, &error))?;
    let by_date: Vec<_> = days.chunk_by(|a, b| a.0 == b.0).collect();
    let (old, kept) = by_date.split_at(by_date.len().saturating_sub(dates));
    // A new database must be able to begin in the days that stay. Files come in order, so the
    // earlier days have theirs by then.
    if awaits_closing && !kept.concat().iter().any(|day| day.1.join(CLOSING).exists()) {
        return Ok(());
    }
    for (_, day) in old.concat() {
        let name = day.file_name().unwrap_or_default();
        check_copy(&day, &copies.join(name))?;
        create_directory(&archive.join(PASSING))?;
        fs::rename(&day, archive.join(PASSING).join(name))?;
        sync_directory(archive)?;
        info!(day = %day.display(), "removed an old day, whose copy is verified");
    }
    Ok(())
}

/// Another host may have written the copy, in other files.
fn check_copy(day: &Path, copy: &Path) -> io::Result<()> {
    let refused = |path: &Path, why: &str| about(path, &io::Error::other(why));
    let read = |path| Summary::read(path).map_err(|why| refused(&path.join(MANIFEST), &why));
    let (ours, theirs) = (read(day)?, read(copy)?);
    let events = |it: &Summary| (it.events.first_sequence, it.events.hash_after.clone());
    if events(&ours) != events(&theirs) {
        return Err(refused(copy, "it is of another history"));
    }
    let closing = Some(CLOSING).filter(|name| day.join(name).exists());
    for name in theirs.files.iter().map(|file| file.name.as_str()).chain([MANIFEST]).chain(closing)
    {
        let path = copy.join(name);
        let file = path.metadata().map_err(|error| about(&path, &error))?;
        if day
            .join(name)
            .metadata()
            .is_ok_and(|it| (it.dev(), it.ino()) == (file.dev(), file.ino()))
        {
            return Err(refused(&path, "it is a link to this host's own file"));
        }
    }
    rialto_archive::verify_closing(copy).map_err(io::Error::other)?;
    verify_copy(copy, |_| true).map(drop).map_err(|why| refused(copy, &why))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use rialto_site::history::{Exchange, eventful_day};

    use super::*;

    #[test]
    fn the_last_copy_of_a_day_is_never_removed() {
        let scratch = rialto_site::Scratch::in_memory();
        let archived = |name: &str, orders| {
            let (logs, archive) = (scratch.join(format!("{name}-logs")), scratch.join(name));
            let mut exchange = Exchange::new(&logs);
            for _ in 0..4 {
                eventful_day(&mut exchange, orders);
                exchange.end_day();
            }
            rialto_archive::eod::archive(&logs, &archive, rialto_archive::Cut::USUAL, |_| ())
                .unwrap();
            archive
        };
        let (own, copies, other) =
            (archived("own", 5), archived("copies", 5), archived("other", 6));
        let left = || sessions(&own).unwrap().len();
        let refuses = |copies: &Path, why| {
            rialto_site::must_say(&prune(&own, 2, copies, false).unwrap_err().to_string(), &[why]);
            assert_eq!(left(), 4);
        };
        refuses(&scratch.join("nowhere"), "No such file");
        refuses(&other, "another history");
        symlink(&own, scratch.join("link")).unwrap();
        refuses(&scratch.join("link"), "own file");
        let [day, copy] = [&own, &copies].map(|days| sessions(days).unwrap().remove(0).1);
        let file = copy.join(&Summary::read(&copy).unwrap().files[0].name);
        let bytes = fs::read(&file).unwrap();
        fs::write(&file, vec![0; bytes.len()]).unwrap();
        refuses(&copies, "SHA-256");
        fs::write(&file, bytes).unwrap();
        let closing = zstd::encode_all(&b"rows"[..], 1).unwrap();
        fs::write(day.join(CLOSING), &closing).unwrap();
        fs::write(copy.join(CLOSING), &closing[..closing.len() - 1]).unwrap();
        refuses(&copies, CLOSING);
        fs::write(copy.join(CLOSING), closing).unwrap();
        for (awaits_closing, days) in [(true, 4), (false, 2)] {
            prune(&own, 2, &copies, awaits_closing).unwrap();
            assert_eq!(left(), days);
        }
    }
}
