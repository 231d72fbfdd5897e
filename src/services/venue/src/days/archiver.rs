//! Writes the archive, in threads of the lowest priority.
//!
//! The leader writes a day while it goes on, and the other hosts fetch it over the link. They write
//! it themselves only if it does not come.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use std::{io, thread};

use rialto_day_archive::eod::{PART_EVENTS, archive_next};
use rialto_runtime::agent::real_time;
use rialto_runtime::sync::lock;
use rialto_runtime::sys::process::give_way;
use tracing::{info, warn};

/// The first and the longest wait before another attempt.
const RETRY: (Duration, Duration) = (Duration::from_secs(1), Duration::from_mins(1));
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// How long a follower waits for the leader's archive: this, and more for each event of the day.
const LEADERS_TURN: Duration = Duration::from_secs(6);
const EVENT_MICROS: u64 = 10;

/// The state of the venue that decides the archiver's next step.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Seen {
    pub(super) leads: bool,
    /// How often the logs were opened.
    pub(super) openings: u64,
    pub(super) days_ended: u64,
    pub(super) is_day_open: bool,
}

#[derive(Debug, Default)]
struct Shared {
    seen: Mutex<Seen>,
    /// The sequence of the log's last event.
    sequence: AtomicU64,
    failing_since: AtomicU64,
}

/// The running thread, which ends with the process. An unfinished archive is continued next time.
#[derive(Debug)]
pub(super) struct Archiver(Arc<Shared>);

impl Archiver {
    /// Starts the thread, which first archives the days that have ended already.
    pub(super) fn start(logs: &Path, directory: &Path) -> io::Result<Self> {
        let shared = Arc::<Shared>::default();
        let paths = (logs.to_owned(), directory.to_owned());
        let own = Arc::clone(&shared);
        thread::Builder::new().name("archiver".to_owned()).spawn(move || work(&paths, &own))?;
        Ok(Self(shared))
    }

    pub(super) fn tell(&self, seen: Seen, sequence: u64) {
        self.0.sequence.store(sequence, Ordering::Relaxed);
        // The calendar never waits for a thread that may get no core.
        if let Ok(mut known) = self.0.seen.try_lock() {
            *known = seen;
        }
    }

    /// Since when all attempts fail, in seconds since 1970; 0 if the last one succeeded.
    pub(super) fn failing_since(&self) -> u64 {
        self.0.failing_since.load(Ordering::Relaxed)
    }
}

impl Shared {
    /// Sleeps for `limit`, or until the condition is false.
    fn sleep_while(&self, limit: Duration, holds: impl Fn(Seen) -> bool) {
        let start = Instant::now();
        while start.elapsed() < limit && holds(*lock(&self.seen)) {
            thread::sleep(POLL_INTERVAL);
        }
    }
}

fn work((logs, directory): &(PathBuf, PathBuf), shared: &Shared) {
    // If this fails, archiving only takes more of the machine.
    let _ = give_way();
    shared.sleep_while(Duration::MAX, |seen| seen.openings == 0);
    let mut wait = Duration::ZERO;
    let mut logged = String::new();
    loop {
        let seen = *lock(&shared.seen);
        let first = shared.sequence.load(Ordering::Relaxed);
        // A former leader goes on: it is ahead of its successor.
        let mut follow = || {
            shared.failing_since.store(0, Ordering::Relaxed);
            thread::sleep(POLL_INTERVAL);
            lock(&shared.seen).openings == seen.openings
        };
        let pause =
            match archive_next(logs, directory, PART_EVENTS, seen.leads.then_some(&mut follow)) {
                Ok(archived) => {
                    shared.failing_since.store(0, Ordering::Relaxed);
                    (wait, logged) = (Duration::ZERO, String::new());
                    if let Some(path) = archived {
                        info!(path = %path.display(), "archived and verified a trading day");
                        continue;
                    }
                    Duration::MAX
                }
                // Usual on a new host: its log begins late, and the link brings those days.
                Err(error) => {
                    if shared.failing_since.load(Ordering::Relaxed) == 0 {
                        shared.failing_since.store(real_time().second(), Ordering::Relaxed);
                    }
                    if logged != error.to_string() {
                        warn!(%error, "cannot archive yet; trying again");
                        logged = error.to_string();
                    }
                    wait = (wait * 2).clamp(RETRY.0, RETRY.1);
                    wait
                }
            };
        shared.sleep_while(pause, |now| now == seen);
        let events = shared.sequence.load(Ordering::Relaxed).saturating_sub(first);
        let turn = LEADERS_TURN + Duration::from_micros(events * EVENT_MICROS);
        shared.sleep_while(turn, |now| !now.leads && now.days_ended > seen.days_ended);
    }
}
