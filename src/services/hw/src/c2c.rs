//! `rialto hw c2c`: measures the latency of a cache line between cores. The rings between the
//! node's threads pay it for each message.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::hint::spin_loop;
use std::sync::Barrier;
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use clap::ValueEnum;

use crate::commands::{DONE, HwError};
use crate::cpus::Cpus;
use crate::host::Host;
use crate::jitter::pin;
use crate::say;
use crate::topology::Topology;

/// Round trips in a sample. The result of a pair is the median of its samples.
const ROUNDS: u32 = 200;
const SAMPLES: usize = 101;
/// Time limit of a pair, for machines whose cores are busy.
const PAIR_MAX: Duration = Duration::from_millis(500);
/// Value that ends the answering thread.
const END: u32 = u32::MAX;
/// Size of the group of near cores that is proposed: a node has four busy threads.
const TOGETHER: usize = 4;

#[derive(Debug, clap::Args)]
pub(crate) struct C2cArgs {
    /// Processors to measure, such as 2-5; by default the first one of each core
    #[arg(long, value_name = "LIST")]
    cores: Option<Cpus>,
    #[arg(long, value_enum, default_value = "table")]
    format: Format,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Format {
    Table,
    Json,
}

/// One-way latencies in nanoseconds by pair, with the lower processor first.
type Times = BTreeMap<(u32, u32), u64>;

/// A counter alone in its cache line and in the adjacent one, which processors prefetch with it.
#[derive(Debug, Default)]
#[repr(align(128))]
struct Line(AtomicU32);

pub(crate) fn run(host: &Host, args: &C2cArgs) -> Result<u8, HwError> {
    if !host.is_machine() {
        return Err(HwError::OnlyHere);
    }
    let topology = Topology::read(host)?;
    let firsts = topology.cores.keys().copied().collect();
    let cores: Vec<u32> =
        topology.known(Some(args.cores.as_ref().unwrap_or(&firsts)))?.iter().collect();
    if cores.len() < 2 {
        return Err(HwError::OneCore);
    }
    let mut times = Times::new();
    for (place, from) in cores.iter().enumerate() {
        for to in &cores[place + 1..] {
            times.insert((*from, *to), measure(*from, *to)?);
        }
    }
    say(match args.format {
        Format::Table => table(&cores, &times),
        Format::Json => {
            let rows = times
                .iter()
                .map(|((from, to), ns)| serde_json::json!({ "from": from, "to": to, "ns": ns }));
            rows.collect::<serde_json::Value>().to_string()
        }
    });
    Ok(DONE)
}

/// Measures a pair: one thread writes a counter, the other one answers with the same number.
fn measure(from: u32, to: u32) -> Result<u64, HwError> {
    let there = Line::default();
    let back = Line::default();
    let both = Barrier::new(2);
    thread::scope(|scope| {
        let answering = scope.spawn(|| {
            let pinned = pin(to);
            both.wait();
            let mut expected = 1;
            loop {
                match there.0.load(Ordering::Acquire) {
                    END => return pinned,
                    now if now == expected => {
                        back.0.store(now, Ordering::Release);
                        expected += 1;
                    }
                    _ => spin_loop(),
                }
            }
        });
        let pinned = pin(from);
        both.wait();
        let start = Instant::now();
        let mut samples = Vec::with_capacity(SAMPLES);
        let mut round = 0;
        while samples.len() < SAMPLES && (samples.is_empty() || start.elapsed() < PAIR_MAX) {
            let begun = Instant::now();
            for _ in 0..ROUNDS {
                round += 1;
                there.0.store(round, Ordering::Release);
                while back.0.load(Ordering::Acquire) != round {
                    spin_loop();
                }
            }
            samples.push(begun.elapsed());
        }
        there.0.store(END, Ordering::Release);
        pinned.and(answering.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))?;
        samples.sort_unstable();
        let median = samples[samples.len() / 2] / (2 * ROUNDS);
        Ok(u64::try_from(median.as_nanos()).unwrap_or(u64::MAX))
    })
}

fn between(times: &Times, one: u32, other: u32) -> Option<u64> {
    times.get(&(one.min(other), one.max(other))).copied()
}

/// The group of cores with the lowest latency between any two of them, and that latency.
fn nearest(cores: &[u32], times: &Times) -> (Cpus, u64) {
    let around = cores.iter().map(|center| {
        let mut others = cores.to_vec();
        others.sort_by_key(|cpu| between(times, *center, *cpu).unwrap_or(0));
        others.truncate(TOGETHER);
        let pairs = others.iter().flat_map(|one| others.iter().map(move |other| (*one, *other)));
        let farthest = pairs.filter_map(|(one, other)| between(times, one, other)).max();
        (others.into_iter().collect(), farthest.unwrap_or_default())
    });
    around.min_by_key(|(_, farthest)| *farthest).unwrap_or_default()
}

fn table(cores: &[u32], times: &Times) -> String {
    let mut text = "ns ".to_owned();
    for cpu in cores {
        let _ = write!(text, " {cpu:>5}");
    }
    for from in cores {
        let _ = write!(text, "\n{from:>3}");
        for to in cores {
            let time =
                between(times, *from, *to).map_or_else(|| "-".to_owned(), |ns| ns.to_string());
            let _ = write!(text, " {time:>5}");
        }
    }
    if cores.len() > TOGETHER {
        let (together, farthest) = nearest(cores, times);
        let _ = write!(
            text,
            "\n\nnearest cores: {together}, at most {farthest} ns apart; rialto hw topo --cores \
             {together} places the node on them"
        );
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Two caches of four cores: 40 ns inside, 120 ns between them, and 60 ns to core 0.
    #[test]
    fn cores_that_share_a_cache_are_nearest() {
        let cores: Vec<u32> = (0..8).collect();
        let time = |one: u32, other: u32| match (one / 4 == other / 4, one) {
            (false, _) => 120,
            (true, 0) => 60,
            (true, _) => 40,
        };
        let pairs = cores.iter().flat_map(|one| (one + 1..8).map(|other| (*one, other)));
        let times = pairs.map(|(one, other)| ((one, other), time(one, other))).collect();
        let (together, farthest) = nearest(&cores, &times);
        assert_eq!((together.to_string().as_str(), farthest), ("4-7", 40));
        assert!(table(&cores, &times).starts_with("ns      0     1     2     3"));
    }
}
