//! Slowly reads archived days from their disk, and compares them with their manifests: the host's
//! own archive, and on one host the copies.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant, SystemTime};

use rialto_config::ScrubPace;
use rialto_event_store::manifest::{CLOSING, MANIFEST, Summary, sessions};
use rialto_event_store::scrub::ScrubRecord;
use rialto_runtime::agent::real_time;
use rialto_runtime::sys::disk::uncached::Uncached;
use rialto_runtime::sys::process::give_way;
use tracing::{error, info};

use crate::backup::manifest::summed;
use crate::copies::name_of;

/// The folder of the archive in which an empty file asks the link for a new copy of its day.
pub(crate) const DAMAGED: &str = ".damaged";
const ROUND: Duration = Duration::from_millis(500);

/// [`ScrubRecord::passed_s`], and the session id of a damaged day. Each is 0 without one.
pub(super) type Status = Arc<[AtomicU64; 2]>;

pub(super) struct DayScrub {
    directory: PathBuf,
    pace: ScrubPace,
    record: ScrubRecord,
    due: Instant,
    /// For each damaged day, when its files had last been written as it was read.
    seen: BTreeMap<String, Option<SystemTime>>,
    status: Status,
}

/// Reads at the scrub's rate, and lets the thread do its other work in between.
struct Paced<'a> {
    file: Uncached,
    pace: ScrubPace,
    meanwhile: &'a mut dyn FnMut(),
}

impl Read for Paced<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let began = Instant::now();
        let count = self.file.read(buffer)?;
        (self.meanwhile)();
        thread::sleep(self.pace.time_for(count as u64).saturating_sub(began.elapsed()));
        Ok(count)
    }
}

fn last_written(day: &Path) -> Option<SystemTime> {
    let paths = fs::read_dir(day).ok()?.flatten().map(|file| file.path()).chain([day.to_owned()]);
    paths.filter_map(|path| path.metadata().ok()?.modified().ok()).max()
}

impl DayScrub {
    pub(super) fn new(directory: &Path, pace: ScrubPace, record: PathBuf, status: Status) -> Self {
        let directory = directory.to_owned();
        let record = ScrubRecord::load(record);
        let due = Instant::now() + pace.delay();
        let seen = BTreeMap::new();
        Self { directory, pace, record, due, seen, status }
    }

    /// Scrubs the host's own archive, in a thread that ends with the process.
    pub(super) fn start(mut self) -> io::Result<()> {
        let work = move || {
            // If this fails, it only takes more of the machine.
            let _ = give_way();
            loop {
                let has_read = self.step(&mut || ());
                self.ask_link();
                if !has_read {
                    thread::sleep(ROUND);
                }
            }
        };
        thread::Builder::new().name("scrub".to_owned()).spawn(work).map(drop)
    }

    fn ask_link(&mut self) {
        let folder = self.directory.join(DAMAGED);
        for day in self.record.damaged_days.clone() {
            let request = folder.join(&day);
            if !request.exists()
                && !self.has_changed(&day)
                && self.record.may_repair(&day)
                && fs::create_dir_all(&folder).and_then(|()| fs::write(request, "")).is_ok()
            {
                self.record.note_repair(&day);
            }
        }
    }

    fn has_changed(&self, day: &str) -> bool {
        self.seen.get(day) != Some(&last_written(&self.directory.join(day)))
    }

    /// Reads a damaged day that has been replaced, or else the next day that is due. Returns
    /// whether there was one.
    pub(super) fn step(&mut self, meanwhile: &mut dyn FnMut()) -> bool {
        let [passed, damaged] = &*self.status;
        passed.store(self.record.passed_s, Ordering::Relaxed);
        let first = self.record.damaged_days.first().and_then(|day| day.parse().ok());
        damaged.store(first.unwrap_or(0), Ordering::Relaxed);
        let changed = self.record.damaged_days.iter().find(|day| self.has_changed(day));
        let Some(day) = changed.cloned().or_else(|| self.next_day()) else { return false };
        let path = self.directory.join(&day);
        let written = last_written(&path);
        // An old day may leave meanwhile.
        let found = self.read(&path, meanwhile).err().filter(|_| path.exists());
        let known = &mut self.record.damaged_days;
        match (found, known.iter().position(|it| *it == day)) {
            (Some(why), at) => {
                if at.is_none() {
                    error!(day = %path.display(), why, "an archived day is damaged");
                    known.push(day.clone());
                }
                self.seen.insert(day, written);
            }
            (None, Some(at)) => {
                known.remove(at);
                let _usually_absent = fs::remove_file(self.directory.join(DAMAGED).join(&day));
                info!(day, "the day is no longer damaged");
            }
            (None, None) => {}
        }
        self.record.store();
        true
    }

    fn next_day(&mut self) -> Option<String> {
        if Instant::now() < self.due {
            return None;
        }
        let mut days = sessions(&self.directory).ok()?.into_iter().map(|day| name_of(&day.1));
        self.record.last_day = days.find(|day| Some(day) > self.record.last_day.as_ref());
        if self.record.last_day.is_none() {
            (self.record.passed_s, self.due) =
                (real_time().second(), Instant::now() + self.pace.pause);
            self.record.store();
        }
        self.record.last_day.clone()
    }

    fn read(&self, day: &Path, meanwhile: &mut dyn FnMut()) -> Result<(), String> {
        let summary = Summary::read(day).map_err(|why| format!("{MANIFEST}: {why}"))?;
        let files = summary.files.iter().map(|file| (file.name.as_str(), Some(&file.sha256)));
        // The closing file is younger than the manifest, and has a checksum of its own.
        for (name, sha256) in files.chain(day.join(CLOSING).exists().then_some((CLOSING, None))) {
            let sum = Uncached::open(&day.join(name), 0).and_then(|file| {
                summed(Paced { file, pace: self.pace, meanwhile }, |bytes| match sha256 {
                    Some(_) => Ok(()),
                    None => zstd::stream::copy_decode(bytes, io::sink()),
                })
            });
            let sum = sum.map_err(|why| format!("{name}: {why}"))?;
            if sha256.is_some_and(|sha256| *sha256 != sum.sha256) {
                return Err(format!("{name} does not match its SHA-256"));
            }
        }
        Ok(())
    }
}
