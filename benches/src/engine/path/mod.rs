//! The path of an order through the whole node: from the bytes that the gateway receives to
//! those of the answer that it sends, with all agents on one thread and the logs in memory. There
//! is no network, so the times are the node's own.
//!
//! High percentiles of a shared machine show the machine. So the same requests are repeated in new
//! nodes, in which they cause the same work: what the node itself does to delay a request happens
//! in every round, and an interruption by other work in one of them. The latter are shown apart.
#![expect(clippy::float_arithmetic, reason = "the ratio of two times")]

mod cable;
mod node;
mod requests;

use std::thread;
use std::time::{Duration, Instant};

use rialto::agent::pin;
use rialto::sys::prefault::prefaulted_room;
use rialto::wire::ouch::Outbound;
use rialto::wire::soup::{self, Packet};
use rialto_harness::process;
use rialto_runtime::quantile::{median, quantiles};
use rialto_workloads::Workload;
use serde_json::{Value, json};

use self::cable::Cable;
use self::node::{Node, SESSIONS};
use self::requests::{Request, requests};
use crate::error::BenchError;
use crate::harness::distribution::Distribution;
use crate::harness::figures::{Figure, float, rounded};
use crate::harness::nanos;
use crate::harness::scratch;

/// Timed requests in a round, and orders in each book before them.
const REQUESTS: usize = 200_000;
const INSTRUMENTS: u16 = 100;
const ORDERS_PER_BOOK: usize = 200;
const SEED: u64 = 0xD;
/// With fewer rounds, nobody could say which of two different times is the usual one.
const ROUNDS_MIN: u32 = 3;
/// A request was interrupted if it took this much longer than in most rounds. The timer of the
/// kernel alone takes longer.
const INTERRUPTION_NS: u64 = 2_000;
/// An answer takes one duty cycle, and a login a few.
const CYCLES_MAX: u32 = 1_000;

/// The times of all requests in all rounds.
pub(super) struct PathTimes {
    requests: usize,
    /// By round: p50, p99 and p99.9 of the requests that were not interrupted.
    rounds: Vec<[u64; 3]>,
    /// The requests that were not interrupted, and all.
    undisturbed: Distribution,
    all: Distribution,
    interrupted: u64,
    kernel: Kernel,
}

/// The kernel's activity on the node's thread while requests were timed.
#[derive(Clone, Copy, Default)]
struct Kernel {
    page_faults: u64,
    /// Times that the thread lost its core to another one.
    preemptions: u64,
}

/// Measures the path of requests through new nodes on `core`, one after another.
pub(super) fn measure(rounds: u32, shorten: u32, core: usize) -> Result<PathTimes, BenchError> {
    let count = REQUESTS / shorten as usize;
    let workload = Workload::mixed(SEED, INSTRUMENTS, ORDERS_PER_BOOK, count);
    let requests = requests(&workload);
    let (before, measured) = requests.split_at(workload.prefilled);
    let mut kernel = Kernel::default();
    let mut rounds_of_times = Vec::new();
    for _ in 0..rounds.max(ROUNDS_MIN) {
        let files = scratch("/dev/shm", "path")?;
        let cable = Cable::default();
        let mut node = Node::open(files.path(), &workload, &cable)?;
        // A thread of its own, so that those which prepare the logs stay on other cores.
        let (times, during) = thread::scope(|scope| {
            let run = || run(&mut node, &cable, before, measured, core);
            scope.spawn(run).join().expect("the node's thread does not panic")
        })?;
        kernel.page_faults += during.page_faults;
        kernel.preemptions += during.preemptions;
        rounds_of_times.push(times);
    }
    Ok(PathTimes::of(&rounds_of_times, kernel))
}

/// Logs all sessions in, fills the books, and times the other requests.
fn run(
    node: &mut Node,
    cable: &Cable,
    before: &[Request],
    measured: &[Request],
    core: usize,
) -> Result<(Vec<u64>, Kernel), BenchError> {
    if !pin(core) {
        return Err(BenchError::Core { core });
    }
    let mut answer = Vec::new();
    for session in 0..SESSIONS {
        let login = Request { session, packet: node.login(session) };
        ask(node, cable, &login, &mut answer)?;
    }
    for request in before {
        ask(node, cable, request, &mut answer)?;
    }
    // The buffer is prefaulted, so that all page faults are those of the node.
    let mut times = prefaulted_room(0, measured.len());
    let begun = Kernel::so_far();
    for request in measured {
        times.push(nanos(ask(node, cable, request, &mut answer)?));
    }
    let ended = Kernel::so_far();
    let kernel = Kernel {
        page_faults: ended.page_faults - begun.page_faults,
        preemptions: ended.preemptions - begun.preemptions,
    };
    Ok((times, kernel))
}

/// Sends a request, and returns the time until the first byte of its answer leaves the gateway.
fn ask(
    node: &mut Node,
    cable: &Cable,
    request: &Request,
    answer: &mut Vec<u8>,
) -> Result<Duration, BenchError> {
    answer.clear();
    cable.ask(request.session, &request.packet);
    let start = Instant::now();
    for _ in 0..CYCLES_MAX {
        node.cycle()?;
        if let Some(at) = cable.hear(answer) {
            check(answer)?;
            // Nodes also turn while nothing arrives.
            node.cycle()?;
            return Ok(at - start);
        }
    }
    Err(BenchError::Answer(format!("none in {CYCLES_MAX} duty cycles")))
}

/// Checks that the exchange did what was asked: a refusal takes another time.
fn check(answer: &[u8]) -> Result<(), BenchError> {
    let first =
        soup::parse(answer, usize::from(u16::MAX)).map_err(rialto::client::ClientError::from)?;
    let is_done = match first {
        Some((Packet::LoginAccepted(_), _)) => true,
        Some((Packet::SequencedData(message), _)) => matches!(
            Outbound::parse(message),
            Ok(Outbound::Accepted(..) | Outbound::Replaced(..) | Outbound::Canceled(..))
        ),
        _ => false,
    };
    if is_done { Ok(()) } else { Err(BenchError::Answer(format!("{first:?}"))) }
}

impl Kernel {
    /// The counts of the calling thread.
    fn so_far() -> Self {
        let process::Thread { page_faults, preemptions, .. } = process::own_thread();
        Self { page_faults, preemptions }
    }
}

impl PathTimes {
    fn of(rounds: &[Vec<u64>], kernel: Kernel) -> Self {
        let requests = rounds.first().map_or(0, Vec::len);
        let usual: Vec<_> = (0..requests)
            .map(|at| median(&rounds.iter().map(|times| times[at]).collect::<Vec<_>>()))
            .collect();
        let mut paths = Self {
            requests,
            rounds: Vec::new(),
            undisturbed: Distribution::default(),
            all: Distribution::default(),
            interrupted: 0,
            kernel,
        };
        for times in rounds {
            let is_undisturbed = |(time, usual): &(&u64, &u64)| **time <= **usual + INTERRUPTION_NS;
            let undisturbed = times.iter().zip(&usual).filter(is_undisturbed);
            let undisturbed: Vec<_> = undisturbed.map(|(time, _)| *time).collect();
            paths.rounds.push(quantiles(&undisturbed, [500, 990, 999]));
            paths.interrupted += (times.len() - undisturbed.len()) as u64;
            for time in undisturbed {
                paths.undisturbed.record(time);
            }
            for &time in times {
                paths.all.record(time);
            }
        }
        paths
    }

    /// The 99.9th percentile over the median.
    fn ratio(&self) -> f64 {
        let [p50, p999] = [0.5, 0.999].map(|quantile| float(self.undisturbed.at(quantile)));
        rounded(p999 / p50.max(1.0))
    }

    pub(super) fn json(&self) -> Value {
        let mut object = self.undisturbed.json();
        object["p999_over_p50"] = json!(self.ratio());
        object["requests"] = json!(self.requests);
        object["interrupted"] = json!(self.interrupted);
        object["with_interrupted"] = self.all.json();
        object["page_faults"] = json!(self.kernel.page_faults);
        object["preemptions"] = json!(self.kernel.preemptions);
        object
    }

    pub(super) fn text(&self) -> String {
        let [p50, p99, p999] = [0.5, 0.99, 0.999].map(|quantile| self.undisturbed.at(quantile));
        let Self { requests, rounds, undisturbed, all, interrupted, kernel } = self;
        let Kernel { page_faults, preemptions } = kernel;
        format!(
            "\nfrom the gateway's input to its output, all agents on one thread, {} rounds of \
             {requests} requests:\n  p50 {p50} ns, p99 {p99} ns, p99.9 {p999} ns, longest {} ns; \
             p99.9 is {:.1} times p50\n  apart from {interrupted} requests that other work \
             interrupted, the longest for {} us\n  the thread had {page_faults} page faults, and \
             lost its core {preemptions} times",
            rounds.len(),
            undisturbed.max(),
            self.ratio(),
            all.max() / 1_000,
        )
    }

    /// The figures for comparisons with other runs.
    pub(super) fn figures(&self) -> [(String, Figure); 3] {
        let over = |of: fn(&[u64; 3]) -> f64| Figure::lower(self.rounds.iter().map(of));
        [
            ("path.p50_ns", over(|&[p50, ..]| float(p50))),
            ("path.p999_ns", over(|&[.., p999]| float(p999))),
            ("path.p999_over_p50", over(|&[p50, _, p999]| float(p999) / float(p50.max(1)))),
        ]
        .map(|(name, figure)| (name.to_owned(), figure))
    }

    /// The times that were not interrupted.
    pub(super) fn distribution(&self) -> (String, Distribution) {
        ("path".to_owned(), self.undisturbed.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_interruption_is_told_from_work_that_every_round_has() {
        let usual = |at: u64| if at == 7 { 50_000 } else { 1_000 + at };
        let round = |interrupted| {
            let time = |at| if at == interrupted { 90_000 } else { usual(at) };
            (0..100).map(time).collect::<Vec<_>>()
        };
        let paths = PathTimes::of(&[round(3), round(8), round(9)], Kernel::default());
        assert_eq!((paths.requests, paths.interrupted), (100, 3));
        assert!((50_000..51_000).contains(&paths.undisturbed.max()));
        assert!(paths.all.max() >= 90_000);
    }

    #[test]
    fn a_new_node_answers_every_request() {
        let core = core_affinity::get_core_ids().unwrap()[0].id;
        let paths = measure(1, 200, core).unwrap();
        assert_eq!((paths.requests, paths.rounds.len()), (1_000, 3));
        assert!(paths.text().contains("p99.9 is "), "{}", paths.text());
    }
}
