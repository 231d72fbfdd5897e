//! The lags of a companion's readers, and whether it takes logins, in a file of its directory.
//!
//! The file has the uptime at its writing, so the lag of a companion that is paused or dead
//! rises too.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read as _};
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use rialto_config::venue::{Program, Venue};
use rialto_event_store::freshness::{Freshness, Lag};
use rialto_protocol::types::{Nanos, PortName};
use rialto_runtime::counters::Rejects;
use rialto_runtime::deadlines::READER_LAG;
use rialto_runtime::sync::lock;
use rialto_runtime::sys::clock::since_boot;
use serde::{Deserialize, Serialize};

/// The readers of the event log, by their names in counters, each with its companion.
pub const READERS: [(&str, Program); 6] = [
    ("fix", Program::Fix),
    ("fix_books", Program::Fix),
    ("fix_copies", Program::Fix),
    ("api", Program::Api),
    ("api_books", Program::Api),
    ("reporter", Program::Reporter),
];

const FILE: &str = "lags";
/// The length is fixed, so that the file can be overwritten in place, also on a full disk.
const FILE_BYTES: usize = 512;
const INTERVAL: Duration = Duration::from_millis(500);

#[derive(Debug, Serialize, Deserialize)]
struct Contents {
    /// The uptime at the writing.
    written: Nanos,
    /// For each reader the fields of [`Lag`], in milliseconds.
    readers: BTreeMap<String, (u64, u64, bool)>,
    /// The counters of the program's own [`Rejects`].
    rejects: [u64; 2],
    takes_logins: bool,
    #[serde(default)]
    is_cut_off: bool,
}

impl Contents {
    /// The age at the uptime `now`. After a reboot the file may seem to be of the future.
    const fn age(&self, now: Nanos) -> Duration {
        Duration::from_nanos(now.0.abs_diff(self.written.0))
    }
}

/// Whether brokers can reach their ports through a companion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Availability {
    /// It took logins at this uptime, a moment ago.
    TakesLogins(Nanos),
    /// It runs, but still reads the log, or has not seen yet that its node leads.
    Starting,
    /// It has ended or hangs.
    Absent,
}

type Named = (&'static str, Arc<Freshness>);

/// The readers of a program.
#[derive(Clone, Debug, Default)]
pub struct Lags {
    readers: Arc<Mutex<Vec<Named>>>,
    rejects: Arc<Mutex<Rejects>>,
    takes_logins: Arc<AtomicBool>,
    is_cut_off: Arc<AtomicBool>,
}

/// Whole milliseconds.
#[must_use]
pub fn millis(time: Duration) -> u64 {
    time.as_millis().try_into().unwrap_or(u64::MAX)
}

impl Lags {
    /// In a venue, starts a thread that writes the file, so that no reader waits for the disk.
    ///
    /// # Errors
    /// No thread can be started.
    pub fn publish(venue: Option<&Venue>, program: Program) -> io::Result<Self> {
        let lags = Self::default();
        if let Some(directory) = venue.map(|venue| venue.state(program)) {
            let lags = lags.clone();
            thread::Builder::new().name("lags".to_owned()).spawn(move || {
                loop {
                    // First, so that a program which ends at each start does not look current.
                    thread::sleep(INTERVAL);
                    let _shows_as_lag = lags.write(&directory);
                }
            })?;
        }
        Ok(lags)
    }

    /// Adds a reader with a name of [`READERS`]. Of several with one name the worst counts.
    #[must_use]
    pub fn reader(&self, name: &'static str) -> Arc<Freshness> {
        let freshness = Arc::default();
        lock(&self.readers).push((name, Arc::clone(&freshness)));
        freshness
    }

    /// Counts a request that the program has rejected by itself.
    pub fn note_reject(&self, port: PortName) {
        lock(&self.rejects).count_reject(port, since_boot());
    }

    /// Says whether the program's ports can log in now. Until they can, the node extends their
    /// grace periods.
    pub fn set_takes_logins(&self, takes_logins: bool) {
        self.takes_logins.store(takes_logins, Ordering::Relaxed);
    }

    /// Says whether the program fails to reach order entry.
    pub fn set_cut_off(&self, is_cut_off: bool) {
        self.is_cut_off.store(is_cut_off, Ordering::Relaxed);
    }

    fn write(&self, directory: &Path) -> io::Result<()> {
        let mut contents = Contents {
            written: since_boot(),
            readers: BTreeMap::new(),
            rejects: lock(&self.rejects).counters(since_boot()),
            takes_logins: self.takes_logins.load(Ordering::Relaxed),
            is_cut_off: self.is_cut_off.load(Ordering::Relaxed),
        };
        lock(&self.readers).retain(|(_, freshness)| Arc::strong_count(freshness) > 1);
        for (name, freshness) in &*lock(&self.readers) {
            let Lag { lag, still, is_stalled } = freshness.lag();
            let worst = contents.readers.entry((*name).to_owned()).or_default();
            *worst = (millis(lag), millis(still), is_stalled).max(*worst);
        }
        let text = format!("{:FILE_BYTES$}", serde_json::to_string(&contents)?);
        let mut options = File::options();
        options.write(true).create(true).truncate(false);
        options.open(directory.join(FILE))?.write_all_at(text.as_bytes(), 0)
    }
}

fn contents(directory: &Path) -> Option<Contents> {
    let path = directory.join(FILE);
    // A companion is not trusted.
    path.symlink_metadata().ok().filter(std::fs::Metadata::is_file)?;
    let text = io::read_to_string(File::open(path).ok()?.take(FILE_BYTES as u64)).ok()?;
    serde_json::from_str(&text).ok()
}

/// The counters of a companion's [`Rejects`]; zero if it has not written them lately.
#[must_use]
pub fn rejects(directory: &Path, now: Nanos) -> [u64; 2] {
    let is_fresh = |it: &Contents| it.age(now) < 20 * INTERVAL;
    contents(directory).filter(is_fresh).map_or([0; 2], |it| it.rejects)
}

/// The state of the companion with this `directory` at the uptime `now`.
#[must_use]
pub fn availability(directory: &Path, now: Nanos) -> Availability {
    match contents(directory).filter(|it| it.age(now) <= READER_LAG.duration()) {
        Some(contents) if contents.takes_logins => Availability::TakesLogins(contents.written),
        Some(_) => Availability::Starting,
        None => Availability::Absent,
    }
}

/// Whether the companion with this `directory` takes logins and reaches order entry, at the uptime
/// `now`.
#[must_use]
pub fn serves(directory: &Path, now: Nanos) -> bool {
    let is_fresh = |it: &Contents| it.age(now) <= READER_LAG.duration();
    contents(directory).filter(is_fresh).is_some_and(|it| it.takes_logins && !it.is_cut_off)
}

/// A reader's state at the uptime `now`, from the file in its companion's `directory`.
#[must_use]
pub fn read(directory: &Path, reader: &str, now: Nanos) -> Option<Lag> {
    let contents = contents(directory)?;
    let &(lag, still, is_stalled) = contents.readers.get(reader)?;
    let age = contents.age(now);
    let overdue = if age > READER_LAG.duration() { age } else { Duration::ZERO };
    let since = |ms| Duration::from_millis(ms) + overdue;
    Some(Lag { lag: since(lag), still: since(still), is_stalled })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lag_of_a_program_that_writes_no_more_keeps_rising() {
        let (scratch, lags) = (tempfile::tempdir().unwrap(), Lags::default());
        let books = lags.reader("fix_books");
        books.rest();
        drop(lags.reader("fix"));
        lags.write(scratch.path()).unwrap();
        let written = contents(scratch.path()).unwrap().written;
        let after = |reader, seconds| {
            let lag = read(scratch.path(), reader, written.after(Nanos::from_secs(seconds)));
            lag.map(|it| (it.lag.as_secs(), it.still.as_secs()))
        };
        assert_eq!([1, 60].map(|it| after("fix_books", it)), [Some((0, 0)), Some((60, 60))]);
        assert_eq!(after("fix", 60), None);
    }

    #[test]
    fn a_program_takes_logins_only_while_it_keeps_saying_so() {
        let (scratch, lags) = (tempfile::tempdir().unwrap(), Lags::default());
        let at = |now| availability(scratch.path(), now);
        let write = || {
            lags.write(scratch.path()).unwrap();
            contents(scratch.path()).unwrap().written
        };
        assert_eq!(at(since_boot()), Availability::Absent);
        assert_eq!(at(write()), Availability::Starting);
        lags.set_takes_logins(true);
        let written = write();
        assert_eq!(at(written), Availability::TakesLogins(written));
        let late = written.after(Nanos::from_secs(READER_LAG.seconds() + 1));
        assert_eq!(at(late), Availability::Absent);
    }
}
