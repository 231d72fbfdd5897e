//! Lets an idle thread sleep until an event, instead of for a time.
//!
//! Before it sleeps, a thread runs a *final poll*: a duty cycle in which each source of work says
//! what should wake the thread, as a future registers its waker. Outside a final poll that does
//! nothing. Rings and logs say nothing, because a thread that has worked wakes all others.
//!
//! No wake-up is lost: a sleeper sets its flag before the final poll, a waker reads the flag after
//! its work, and both have a fence in between. So one of them sees what the other wrote.

use std::cell::{Cell, RefCell};
use std::fs::File;
use std::io::{Read as _, Write as _};
use std::os::fd::{AsFd, AsRawFd as _, RawFd};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering, fence};
use std::time::Duration;

use rialto_protocol::types::Nanos;

use super::steady_time;
use crate::sys::network::wait::{Files, event_file};

/// A bell for each sleeping thread, filled from the front. Threads that get none poll.
static BELLS: [OnceLock<Bell>; 32] = [const { OnceLock::new() }; 32];

thread_local! {
    static IS_FINAL_POLL: Cell<bool> = const { Cell::new(false) };
    static WANTED: RefCell<Wanted> = RefCell::default();
}

/// The files and the deadline that sources have registered in the final poll.
#[derive(Debug, Default)]
struct Wanted {
    files: Files,
    deadline: Option<Nanos>,
    polls: bool,
    ignores_others: bool,
}

/// Whether the thread sleeps after this duty cycle, unless it finds work.
#[inline]
#[must_use]
pub fn is_final_poll() -> bool {
    IS_FINAL_POLL.get()
}

#[inline]
fn want(change: impl FnOnce(&mut Wanted)) {
    if is_final_poll() {
        WANTED.with_borrow_mut(change);
    }
}

/// Wakes this thread when `file` can be read.
#[inline]
pub fn on(file: impl AsFd) {
    on_raw(file.as_fd().as_raw_fd());
}

/// As [`on`], for a file of a C library.
#[inline]
pub fn on_raw(file: RawFd) {
    want(|wanted| wanted.polls |= !wanted.files.add(file));
}

/// Wakes this thread at a steady time. Other timers are late by up to one sleep.
#[inline]
pub fn at(time: Nanos) {
    want(|wanted| wanted.deadline = Some(wanted.deadline.map_or(time, |other| other.min(time))));
}

/// Makes this thread poll, for a source that cannot signal its events.
#[inline]
pub fn by_polling() {
    want(|wanted| wanted.polls = true);
}

/// Lets this thread sleep through the work of [`others`], while nobody waits for its own.
#[inline]
pub fn not_by_others() {
    want(|wanted| wanted.ignores_others = true);
}

/// Wakes the sleeping threads, which then see all that this one has written. It makes a system
/// call only for a thread that sleeps.
pub fn others() {
    fence(Ordering::SeqCst);
    for bell in BELLS.iter().map_while(OnceLock::get) {
        if bell.sleeps.load(Ordering::Relaxed) && bell.sleeps.swap(false, Ordering::Relaxed) {
            let _cannot_overflow = (&bell.file).write(&1_u64.to_ne_bytes());
        }
    }
}

/// An eventfd by which other threads wake one thread.
#[derive(Debug)]
#[repr(align(64))]
struct Bell {
    file: File,
    is_taken: AtomicBool,
    sleeps: AtomicBool,
}

/// The calling thread's bell.
#[derive(Debug)]
pub(super) struct Sleeper {
    bell: &'static Bell,
    /// Whether a source needed polling in the final poll.
    pub(super) polls: bool,
}

impl Sleeper {
    pub(super) fn new() -> Option<Self> {
        BELLS.iter().find_map(|place| {
            let file = event_file().ok()?;
            let new = || Bell { file, is_taken: false.into(), sleeps: false.into() };
            let bell = place.get_or_init(new);
            let is_free = !bell.is_taken.swap(true, Ordering::Acquire);
            is_free.then(|| Self { bell, polls: false })
        })
    }

    /// Runs `cycle` as a final poll.
    pub(super) fn final_poll<T>(&mut self, cycle: impl FnOnce() -> T) -> T {
        WANTED.take();
        IS_FINAL_POLL.set(true);
        on(&self.bell.file);
        self.bell.sleeps.store(true, Ordering::Relaxed);
        fence(Ordering::SeqCst);
        let result = cycle();
        IS_FINAL_POLL.set(false);
        self.polls = WANTED.with_borrow(|wanted| wanted.polls);
        if WANTED.with_borrow(|wanted| wanted.ignores_others) {
            self.bell.sleeps.store(false, Ordering::Relaxed);
        }
        result
    }

    /// Sleeps after a final poll without work.
    pub(super) fn sleep(&self, most: Duration) {
        WANTED.with_borrow_mut(|wanted| {
            let left = wanted.deadline.map(|at| Duration::from_nanos(at.since(steady_time()).0));
            if wanted.files.wait(left.map_or(most, |left| left.min(most))) {
                let _only_resets = (&self.bell.file).read(&mut [0; 8]);
            }
        });
    }

    /// To be called after a duty cycle with work: this thread stays awake, and wakes the others.
    pub(super) fn has_worked(&self) {
        if self.bell.sleeps.load(Ordering::Relaxed) {
            self.bell.sleeps.store(false, Ordering::Relaxed);
        }
        others();
    }
}

impl Drop for Sleeper {
    fn drop(&mut self) {
        self.has_worked();
        self.bell.is_taken.store(false, Ordering::Release);
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::net::UnixDatagram;
    use std::sync::atomic::AtomicU64;
    use std::sync::{Arc, mpsc};

    use super::*;
    use crate::agent::{Agent, AgentThread, Composite, Idle, StopFlag, WorkResult};
    use crate::rng::Rng;

    const THREADS: u64 = 3;
    const LAPS: u64 = 30;

    /// Passes a token on through memory. The first one takes it from a socket, after a deadline.
    struct Relay {
        place: u64,
        token: Arc<AtomicU64>,
        socket: Option<UnixDatagram>,
        due: Option<Nanos>,
        random: Rng,
        done: mpsc::Sender<u64>,
    }

    impl Relay {
        /// Lets the others fall asleep at every point of this thread's cycle.
        fn dawdle(&mut self) {
            let until = steady_time().after(Nanos(self.random.below(1 << 16)));
            while steady_time() < until {}
        }
    }

    impl Agent for Relay {
        fn name(&self) -> &'static str {
            "relay"
        }

        fn do_work(&mut self, now: Nanos) -> WorkResult {
            let mut has_token = self.token.load(Ordering::Acquire) % THREADS == self.place;
            if let Some(socket) = &self.socket {
                on(socket);
                if socket.recv(&mut [0]).is_ok() {
                    self.due = Some(now.after(Nanos(self.random.below(1 << 17))));
                }
                if let Some(due) = self.due {
                    at(due);
                }
                has_token = self.due.take_if(|due| *due <= now).is_some();
            }
            self.dawdle();
            if has_token {
                self.done.send(self.token.fetch_add(1, Ordering::Release))?;
            }
            Ok(has_token.into())
        }
    }

    #[test]
    fn threads_that_would_sleep_for_an_hour_lose_no_wake_up() {
        let idle = Idle::BackOff { sleep: Duration::from_hours(1) };
        for seed in 0..100 {
            let (outside, socket) = UnixDatagram::pair().unwrap();
            socket.set_nonblocking(true).unwrap();
            let (stop, token, mut socket) = (StopFlag::default(), Arc::default(), Some(socket));
            let (done, passed) = mpsc::channel();
            let start = |place| {
                let (token, done, socket) = (Arc::clone(&token), done.clone(), socket.take());
                let random = Rng::new(seed * THREADS + place);
                let relay = Relay { place, token, socket, due: None, random, done };
                let agents = Composite::new(vec![Box::new(relay)]).woken();
                AgentThread::spawn("relay", None, idle, stop.clone(), agents).unwrap()
            };
            let threads: Vec<_> = (0..THREADS).map(start).collect();
            for lap in 0..LAPS {
                outside.send(&[0]).unwrap();
                for _ in 0..THREADS {
                    let pass = passed.recv_timeout(Duration::from_mins(1));
                    assert_eq!(pass.map(|pass| pass / THREADS), Ok(lap), "seed {seed}");
                }
            }
            stop.stop();
            for thread in threads {
                thread.join().unwrap();
            }
        }
    }
}
