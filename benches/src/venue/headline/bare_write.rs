//! The floor of an order with `durability = "disk"`: a bare write, without an exchange.
//!
//! Requests come at the same random times as the venue's. A thread that spins on the node's core
//! stands for the order thread. A second thread, on the generator's core, sleeps until requests
//! wait, and writes them all to a circular file at once. One write is in flight.

use std::collections::VecDeque;
use std::io;
use std::path::Path;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::thread::{self, Thread};

use rialto::agent::pin;
use rialto::types::Nanos;
use rialto_lab::cores::SpinningCores;
use rialto_runtime::agent::steady_time;
use rialto_runtime::sys::disk::bare_writes::{RingFile, WRITE_BYTES_MAX};
use rialto_runtime::sys::scheduling::prefer_short_slices;
use rialto_traders::generator::{Load, Pace, Schedule};

use crate::harness::distribution::Distribution;
use crate::harness::floors::Stop;
use crate::venue::Failure;

/// The size of the journal.
const FILE_MIB: u64 = 64;
/// About what a request takes in the command log.
const REQUEST_BYTES: usize = 128;
/// A pass stops sending when a request has waited this long, as a pass of the load generator does.
const WAIT_MAX: Nanos = Nanos::SECOND;

/// Where the requests come from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Placement {
    /// From the order thread itself, so the writing thread has its core alone.
    OwnCore,
    /// From a generator that spins on the writing thread's core, as two cores force it to.
    BesideGenerator,
}

/// The file, and the cores of the threads.
pub(super) struct BareWrites<'a> {
    file: RingFile,
    cores: &'a SpinningCores,
}

/// The number of requests that have passed each step. Each count has a single writer.
#[derive(Default)]
struct Progress {
    sent: Count,
    appended: Count,
    durable: Count,
    answered: Count,
    /// Set when any of the threads ends.
    is_over: AtomicBool,
}

/// A count in a cache line of its own.
#[derive(Default)]
#[repr(align(64))]
struct Count(AtomicUsize);

/// The schedule of the requests, and their times.
struct Requests {
    schedule: Schedule,
    is_given_up: bool,
    sent: usize,
    /// When the unanswered requests were due.
    waiting: VecDeque<Nanos>,
    times: Distribution,
}

impl<'a> BareWrites<'a> {
    /// Fills a file in `directory`.
    pub(super) fn prepare(directory: &Path, cores: &'a SpinningCores) -> Result<Self, Failure> {
        let file = RingFile::create(directory, FILE_MIB).map_err(|error| {
            format!("cannot create the file for bare writes in {}: {error}", directory.display())
        })?;
        Ok(Self { file, cores })
    }

    /// Returns the times from when each request was due until its sender knew it to be durable.
    pub(super) fn measure(
        &mut self,
        placement: Placement,
        pace: Pace,
        length: Nanos,
    ) -> Result<Distribution, Failure> {
        let cores = self.cores;
        let file = &mut self.file;
        let progress = &Progress::default();
        let requests = || Requests::new(pace, length);
        let times = thread::scope(|scope| {
            let writing =
                scope.spawn(|| on_core(cores.clients, progress, || write(file, progress)));
            let writer = writing.thread().clone();
            let timing = match placement {
                Placement::OwnCore => scope.spawn(move || {
                    let generate = || Ok(generate_in_order_thread(requests(), progress, &writer));
                    on_core(cores.node, progress, generate)
                }),
                Placement::BesideGenerator => {
                    let relaying = scope.spawn(move || {
                        on_core(cores.node, progress, || {
                            relay_until_over(progress, &writer);
                            Ok(())
                        })
                    });
                    scope.spawn(move || {
                        let generate = || Ok(generate_beside_writer(requests(), progress));
                        let times = on_core(cores.clients, progress, generate);
                        relaying.join().expect("it does not panic").and(times)
                    })
                }
            };
            let times = timing.join().expect("it does not panic");
            writing.thread().unpark();
            writing.join().expect("it does not panic").and(times)
        });
        times.map_err(|error| format!("the bare writes have failed: {error}").into())
    }
}

/// Does a thread's `work` on this core, and then ends the pass.
fn on_core<T>(
    core: usize,
    progress: &Progress,
    work: impl FnOnce() -> io::Result<T>,
) -> io::Result<T> {
    let _ends_the_others = Stop(&progress.is_over);
    if !pin(core) {
        return Err(io::Error::other(format!("cannot pin a thread to core {core}")));
    }
    // The load generator and the node's threads use short time slices too.
    prefer_short_slices();
    work()
}

/// The writing thread.
fn write(file: &mut RingFile, progress: &Progress) -> io::Result<()> {
    let mut durable = 0;
    while !progress.is_over.load(Relaxed) {
        let waiting = progress.appended.0.load(Acquire) - durable;
        if waiting == 0 {
            thread::park();
            continue;
        }
        let taken = waiting.min(WRITE_BYTES_MAX / REQUEST_BYTES);
        file.write(taken * REQUEST_BYTES)?;
        durable += taken;
        progress.durable.0.store(durable, Release);
    }
    Ok(())
}

fn generate_in_order_thread(
    mut requests: Requests,
    progress: &Progress,
    writer: &Thread,
) -> Distribution {
    while !requests.is_done() && !progress.is_over.load(Relaxed) {
        requests.take_answers(progress.durable.0.load(Acquire));
        if requests.send_due() {
            progress.appended.0.store(requests.sent, Release);
            writer.unpark();
        }
    }
    requests.times
}

fn generate_beside_writer(mut requests: Requests, progress: &Progress) -> Distribution {
    while !requests.is_done() && !progress.is_over.load(Relaxed) {
        requests.take_answers(progress.answered.0.load(Acquire));
        if requests.send_due() {
            progress.sent.0.store(requests.sent, Release);
        } else {
            // As the load generator does: see `Idle::Yield`.
            thread::yield_now();
        }
    }
    requests.times
}

/// Stands in for the order thread: passes requests to the writing thread, and its confirmations
/// back to the generator.
fn relay_until_over(progress: &Progress, writer: &Thread) {
    let mut appended = 0;
    let mut answered = 0;
    while !progress.is_over.load(Relaxed) {
        let sent = progress.sent.0.load(Acquire);
        if sent > appended {
            appended = sent;
            progress.appended.0.store(appended, Release);
            writer.unpark();
        }
        let durable = progress.durable.0.load(Acquire);
        if durable > answered {
            answered = durable;
            progress.answered.0.store(answered, Release);
        }
    }
}

impl Requests {
    fn new(pace: Pace, length: Nanos) -> Self {
        assert!(pace != Pace::Full, "bare writes need a schedule");
        let times = Distribution::default();
        let schedule = Schedule::new(Load { length, ..Load::of(pace) }, steady_time());
        Self { schedule, is_given_up: false, sent: 0, waiting: VecDeque::new(), times }
    }

    fn is_done(&self) -> bool {
        (self.is_given_up || self.schedule.next().is_none()) && self.waiting.is_empty()
    }

    /// Sends the requests that are due. Returns whether there were any.
    fn send_due(&mut self) -> bool {
        let now = steady_time();
        self.is_given_up |= self.waiting.front().is_some_and(|due| now.since(*due) > WAIT_MAX);
        let before = self.sent;
        while !self.is_given_up
            && let Some(slot) = self.schedule.due_at(now)
        {
            self.schedule.advance(now);
            self.waiting.push_back(slot.due);
            self.sent += 1;
        }
        self.sent > before
    }

    /// Records the latencies of newly answered requests. `answered` counts all answers so far.
    fn take_answers(&mut self, answered: usize) {
        let new = self.waiting.len() - (self.sent - answered);
        if new > 0 {
            let now = steady_time();
            for due in self.waiting.drain(..new) {
                self.times.record(now.since(due).0);
            }
        }
    }
}
