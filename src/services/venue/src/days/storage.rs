//! Checks the copies in threads of its own, so that nothing else waits for their storage.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use std::{io, thread};

use rialto_control_plane::copies::{State, Verified};
use rialto_runtime::sync::lock;
use rialto_runtime::sys::disk::file::free_bytes;
use rialto_runtime::sys::process::give_way;

use super::scrub::DayScrub;
use crate::copies::{Copies, Trouble};

const ROUND: Duration = Duration::from_millis(500);
/// Storage may be silent for this long. It may also refuse this program for this long: a new mount
/// does, until the node has noticed it and started the program anew.
const STORAGE_TIMEOUT: Duration = Duration::from_secs(10);
/// A copy that stays damaged is read for at most one part in this many of the time.
const DUTY: u32 = 20;
const PAUSE_MAX: Duration = Duration::from_hours(1);

/// The record in the log with its version, and the days that are due to leave this host.
#[derive(Clone, Debug, Default)]
pub(super) struct Task {
    pub(super) version: Option<u64>,
    pub(super) record: Option<Verified>,
    pub(super) due: Vec<String>,
}

/// The results of the checks of the storage on this host.
#[derive(Clone, Debug, Default)]
pub(super) struct Findings {
    /// `None` before the first check.
    pub(super) state: Option<Trouble>,
    /// The version of the record in the log, and that record with what was verified since.
    pub(super) verified: (Option<u64>, Option<Verified>),
    /// The due days whose copies were read once more.
    cleared: Vec<String>,
}

impl Findings {
    fn is_out_of_sight(&self) -> bool {
        let state = self.state.as_ref().map(|it| it.state);
        matches!(state, Some(State::Unmounted | State::Hung | State::Unreadable))
    }

    /// Whether the host may remove a day: it has read the copy, and can still read the storage.
    pub(super) fn clears(&self, day: &String) -> bool {
        self.cleared.contains(day) && !self.is_out_of_sight()
    }

    pub(super) fn refresh(&mut self, copies: Copies<'_>, task: &Task) {
        if self.verified.0 != task.version {
            self.verified = (task.version, task.record.clone());
        }
        self.cleared.retain(|day| task.due.contains(day));
        let found = self.verify(copies, task).err();
        let sound = if copies.is_mounted() { State::Sound } else { State::Local };
        self.state = Some(found.unwrap_or_else(|| Trouble::at(sound, copies.directory)));
    }

    fn verify(&mut self, copies: Copies<'_>, task: &Task) -> Result<(), Trouble> {
        let recognized =
            copies.check_history().and_then(|()| copies.recognize(self.verified.1.as_ref()));
        // The storage may return with other contents, so its copies must be read again.
        recognized.inspect_err(|_| self.cleared.clear())?;
        let mut extended = self.verified.1.clone();
        let newer = copies.verify(&mut extended);
        if extended != self.verified.1 {
            // The storage may have been unmounted meanwhile.
            copies.recognize(self.verified.1.as_ref())?;
            self.verified.1 = extended;
        }
        // A copy can decay in the weeks for which a host keeps its day.
        let recorded = task.record.as_ref().map(|record| &record.last_day);
        for day in task.due.iter().filter(|day| Some(*day) <= recorded) {
            if !self.cleared.contains(day) {
                copies.check(day)?;
                self.cleared.push(day.clone());
            }
        }
        newer
    }
}

#[derive(Debug, Default)]
struct Shared {
    task: Option<Task>,
    findings: Findings,
    /// Since when the storage owes an answer.
    asked: Option<Instant>,
}

/// The threads, which end with the process.
#[derive(Debug)]
pub(super) struct Storage {
    directory: PathBuf,
    shared: Arc<Mutex<Shared>>,
}

impl Storage {
    /// Of the cluster's `hosts`, the first that has mounted the storage runs the `scrub`.
    pub(super) fn watch(
        Copies { directory, archive, host }: Copies<'_>,
        scrub: Option<DayScrub>,
        hosts: Vec<u32>,
    ) -> io::Result<Self> {
        let shared = Arc::<Mutex<Shared>>::default();
        let path = directory.to_owned();
        let own = Arc::clone(&shared);
        thread::Builder::new().name("probe".to_owned()).spawn(move || probe(&path, &own))?;
        let path = directory.to_owned();
        let archive = archive.to_owned();
        let own = Arc::clone(&shared);
        let work =
            move || work(Copies { directory: &path, archive: &archive, host }, &own, scrub, &hosts);
        thread::Builder::new().name("copies".to_owned()).spawn(work)?;
        Ok(Self { directory: directory.to_owned(), shared })
    }

    /// Sets the task of the next check, and returns the findings so far.
    pub(super) fn exchange(&self, task: Task) -> Findings {
        let mut shared = lock(&self.shared);
        shared.task = Some(task);
        let mut findings = shared.findings.clone();
        if shared.asked.is_some_and(|at| at.elapsed() > STORAGE_TIMEOUT) {
            findings.state = Some(Trouble::at(State::Hung, &self.directory));
        }
        findings
    }
}

/// Tells storage that hangs from a large day that takes long to read.
fn probe(directory: &Path, shared: &Mutex<Shared>) {
    loop {
        lock(shared).asked = Some(Instant::now());
        // No cache answers this in place of a file server.
        let _any_answer = free_bytes(directory);
        lock(shared).asked = None;
        thread::sleep(ROUND);
    }
}

fn work(copies: Copies<'_>, shared: &Mutex<Shared>, mut scrub: Option<DayScrub>, hosts: &[u32]) {
    // If this fails, it only takes more of the machine.
    let _ = give_way();
    let mut findings = Findings::default();
    let mut changed = Instant::now();
    let mut due = Instant::now();
    let mut check = || {
        let start = Instant::now();
        let Some(task) = lock(shared).task.take_if(|_| start >= due) else { return };
        let before = findings.state.clone();
        findings.refresh(copies, &task);
        if findings.state != before {
            changed = Instant::now();
        }
        let is = |state| findings.state.as_ref().is_some_and(|it| it.state == state);
        if !is(State::Unreadable) || changed.elapsed() > STORAGE_TIMEOUT {
            lock(shared).findings = findings.clone();
        }
        let pause = if is(State::Damaged) { start.elapsed() * DUTY } else { ROUND };
        due = Instant::now() + pause.clamp(ROUND, PAUSE_MAX);
    };
    let is_scrubber = || {
        let findings = &lock(shared).findings;
        let first = |it: &Verified| it.mounted_on.iter().copied().find(|it| hosts.contains(it));
        let record = findings.verified.1.as_ref().filter(|_| !findings.is_out_of_sight());
        record.is_some_and(|it| first(it).is_none_or(|first| first == copies.host))
    };
    loop {
        if !scrub.as_mut().is_some_and(|scrub| is_scrubber() && scrub.step(&mut check)) {
            thread::sleep(ROUND);
        }
        check();
    }
}
