//! `rialto hw jitter`: measures interruptions of a busy thread on each core, with hints at their
//! causes.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::path::PathBuf;
use std::thread;
use std::time::{Duration, Instant};

use clap::ValueEnum;
use hdrhistogram::Histogram;
use serde::Serialize;

use crate::commands::{DONE, FAILS, HwError};
use crate::cpus::Cpus;
use crate::host::{Host, Unread, create_directory};
use crate::say;
use crate::topology::Topology;

/// Clock readings that calibrate the threshold.
const CALIBRATION: usize = 10_000;
/// A gap between two readings is an interruption if it exceeds the shortest gap by this factor.
const THRESHOLD_FACTOR: u64 = 8;
/// Longer gaps are counted as this one.
const GAP_MAX_NS: u64 = 86_400_000_000_000;
/// Significant digits of the percentiles.
const DIGITS: u8 = 2;
/// Causes that the table shows for a core.
const CAUSES_MAX: usize = 4;

#[derive(Debug, clap::Args)]
pub(crate) struct JitterArgs {
    /// Processors to measure, such as 2-5; by default all
    #[arg(long, value_name = "LIST")]
    cores: Option<Cpus>,
    /// How long to measure, in seconds
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    secs: u64,
    /// Exit with status 2 if an interruption was longer, in microseconds
    #[arg(long, value_name = "US")]
    budget_us: Option<u64>,
    #[arg(long, value_enum, default_value = "table")]
    format: Format,
    /// Write the distribution on each core to a file in this directory, in the text format of
    /// `HdrHistogram`, which its plotters read
    #[arg(long, value_name = "DIR")]
    hdr: Option<PathBuf>,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Format {
    Table,
    Json,
}

/// Results of a core, named like the columns of the program `hiccups`.
#[derive(Debug, PartialEq, Eq, Serialize)]
struct Row {
    cpu: u32,
    threshold_ns: u64,
    hiccups: u64,
    pct99_ns: u64,
    pct999_ns: u64,
    max_ns: u64,
    /// Interrupts on the core and switches to other threads during the measurement, the most
    /// frequent first.
    causes: Vec<(String, u64)>,
}

/// Measurements of the thread on a core.
#[derive(Debug)]
struct Noticed {
    threshold_ns: u64,
    gaps: Histogram<u64>,
    max_ns: u64,
    /// Involuntary switches to other threads.
    switches: u64,
}

pub(crate) fn run(host: &Host, args: &JitterArgs) -> Result<u8, HwError> {
    if !host.is_machine() {
        return Err(HwError::OnlyHere);
    }
    let topology = Topology::read(host)?;
    let cores = topology.known(args.cores.as_ref())?;
    if let Some(directory) = &args.hdr {
        // Before the measurement, which can take hours.
        create_directory(directory)
            .map_err(|error| HwError::Output { path: directory.clone(), error })?;
    }
    let before = interrupts(host)?;
    let duration = Duration::from_secs(args.secs);
    let threads: Vec<_> = cores
        .iter()
        .map(|cpu| (cpu, thread::spawn(move || pin(cpu).map(|()| notice(duration)))))
        .collect();
    let mut noticed = Vec::new();
    for (cpu, thread) in threads {
        let one = thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
        noticed.push((cpu, one));
    }
    let after = interrupts(host)?;
    let rows: Vec<_> = noticed
        .iter()
        .map(|(cpu, noticed)| {
            let causes = causes(*cpu, noticed.switches, &before, &after);
            Row::new(*cpu, noticed, causes)
        })
        .collect();
    say(match args.format {
        Format::Table => table(&rows),
        Format::Json => serde_json::json!(rows).to_string(),
    });
    if let Some(directory) = &args.hdr {
        for (cpu, one) in &noticed {
            let path = directory.join(format!("cpu{cpu}.hgrm"));
            let written = fs::write(&path, distribution(&one.gaps));
            written.map_err(|error| HwError::Output { path, error })?;
        }
    }
    let is_over = |row: &Row| args.budget_us.is_some_and(|budget| row.max_ns / 1000 > budget);
    Ok(if rows.iter().any(is_over) { FAILS } else { DONE })
}

/// The distribution of the interruptions in microseconds, with five steps for each half of the
/// distance to 100 %.
#[expect(clippy::float_arithmetic, reason = "the last column of the format is a fraction")]
fn distribution(gaps: &Histogram<u64>) -> String {
    const STEPS: u32 = 5;
    let micros = |nanos: u64| format!("{}.{:03}", nanos / 1000, nanos % 1000);
    let mut text = "       Value   Percentile   TotalCount 1/(1-Percentile)\n\n".to_owned();
    let mut count = 0;
    for step in gaps.iter_quantiles(STEPS) {
        count += step.count_since_last_iteration();
        let value = micros(step.value_iterated_to());
        let share = step.quantile_iterated_to();
        let _ = write!(text, "{value:>12} {share:.12} {count:>10}");
        // The last line is 100 %, which has no such value.
        let _ = match 1.0 / (1.0 - share) {
            rest if rest.is_finite() => writeln!(text, " {rest:14.2}"),
            _ => writeln!(text),
        };
    }
    let _ = writeln!(text, "#[Max = {}, Total count = {}]", micros(gaps.max()), gaps.len());
    text
}

/// Pins this thread to a processor.
pub(crate) fn pin(cpu: u32) -> Result<(), HwError> {
    let id = core_affinity::CoreId { id: cpu as usize };
    core_affinity::set_for_current(id).then_some(()).ok_or(HwError::Unpinned(cpu))
}

/// Reads the clock continuously and records the gaps between readings that exceed the threshold.
fn notice(duration: Duration) -> Noticed {
    let nanos = |from: Instant, to: Instant| {
        u64::try_from(to.duration_since(from).as_nanos()).unwrap_or(u64::MAX)
    };
    let mut last = Instant::now();
    let mut shortest = u64::MAX;
    for _ in 0..CALIBRATION {
        let now = Instant::now();
        shortest = shortest.min(nanos(last, now).max(1));
        last = now;
    }
    let threshold_ns = shortest * THRESHOLD_FACTOR;
    // Has its full size from the start, so that the measurement does not allocate.
    let mut gaps = Histogram::new_with_bounds(1, GAP_MAX_NS, DIGITS).expect("the bounds are valid");
    let mut max_ns = 0;
    let switches = switches();
    let start = Instant::now();
    last = start;
    while last.duration_since(start) < duration {
        let now = Instant::now();
        let gap = nanos(last, now);
        if gap > threshold_ns {
            gaps.saturating_record(gap);
            max_ns = max_ns.max(gap);
        }
        last = now;
    }
    let switches = self::switches().saturating_sub(switches);
    Noticed { threshold_ns, gaps, max_ns, switches }
}

/// Involuntary context switches of this thread so far.
fn switches() -> u64 {
    let status = fs::read_to_string("/proc/thread-self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("nonvoluntary_ctxt_switches:"));
    line.and_then(|count| count.trim().parse().ok()).unwrap_or_default()
}

impl Row {
    fn new(cpu: u32, noticed: &Noticed, causes: Vec<(String, u64)>) -> Self {
        let Noticed { threshold_ns, gaps, max_ns, .. } = noticed;
        // The histogram returns the upper end of a bucket.
        let percentile = |share| gaps.value_at_quantile(share).min(*max_ns);
        Self {
            cpu,
            threshold_ns: *threshold_ns,
            hiccups: gaps.len(),
            pct99_ns: percentile(0.99),
            pct999_ns: percentile(0.999),
            max_ns: *max_ns,
            causes,
        }
    }
}

/// Counts of interrupts by processor and name.
type Counts = BTreeMap<(u32, String), u64>;

fn interrupts(host: &Host) -> Result<Counts, Unread> {
    let mut counts = counts_in(&host.read("/proc/interrupts")?, "");
    counts.extend(counts_in(&host.read("/proc/softirqs")?, "softirq "));
    Ok(counts)
}

/// Parses `/proc/interrupts` or `/proc/softirqs`, which have a column for each processor.
fn counts_in(table: &str, kind: &str) -> Counts {
    let mut counts = Counts::new();
    let mut lines = table.lines();
    let heading = lines.next().unwrap_or_default().split_whitespace();
    let cpus: Vec<u32> =
        heading.filter_map(|name| name.strip_prefix("CPU")?.parse().ok()).collect();
    for line in lines {
        let Some((id, rest)) = line.trim_start().split_once(':') else { continue };
        let words: Vec<_> = rest.split_whitespace().collect();
        // The last word after the counts is the name that the driver gave the interrupt.
        let device = words.get(cpus.len()..).and_then(|names| names.last());
        let is_number = id.bytes().all(|digit| digit.is_ascii_digit());
        let name = match device.filter(|_| is_number) {
            Some(device) => format!("irq {id} {device}"),
            None => format!("{kind}{id}"),
        };
        for (cpu, count) in cpus.iter().zip(&words) {
            if let Ok(count) = count.parse() {
                counts.insert((*cpu, name.clone()), count);
            }
        }
    }
    counts
}

/// Interrupts on a core between two counts, the most frequent first.
fn causes(cpu: u32, switches: u64, before: &Counts, after: &Counts) -> Vec<(String, u64)> {
    let here = after.iter().filter(|((of, _), _)| *of == cpu);
    let mut causes: Vec<_> = here
        .map(|(key, count)| {
            (key.1.clone(), count - before.get(key).copied().unwrap_or(0).min(*count))
        })
        .chain([("other threads".to_owned(), switches)])
        .filter(|(_, count)| *count > 0)
        .collect();
    causes.sort_by(|a, b| b.1.cmp(&a.1).then_with(|| a.0.cmp(&b.0)));
    causes
}

fn table(rows: &[Row]) -> String {
    let mut text = "cpu threshold_ns hiccups pct99_ns pct999_ns    max_ns  causes".to_owned();
    for row in rows {
        let causes = row.causes.iter().take(CAUSES_MAX);
        let causes: Vec<_> = causes.map(|(name, count)| format!("{name} {count}")).collect();
        let Row { cpu, threshold_ns, hiccups, pct99_ns, pct999_ns, max_ns, .. } = row;
        let _ = write!(
            text,
            "\n{cpu:>3} {threshold_ns:>12} {hiccups:>7} {pct99_ns:>8} {pct999_ns:>9} \
             {max_ns:>9}  {}",
            causes.join(", ")
        );
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn interrupts_during_the_measurement_are_causes() {
        let table = |timer, card| {
            counts_in(
                &format!(
                    "           CPU0       CPU2\n 24:  5  {card}  IR-PCI-MSIX-0000:ca:00.0  \
                     1-edge  ice-eth1-TxRx-0\nLOC:  70  {timer}  Local timer interrupts\nERR:  0\n"
                ),
                "",
            )
        };
        let (before, after) = (table(100, 7), table(350, 9));
        let found = causes(2, 3, &before, &after);
        let expected = [("LOC", 250), ("other threads", 3), ("irq 24 ice-eth1-TxRx-0", 2)];
        assert_eq!(found, expected.map(|(name, count)| (name.to_owned(), count)));
        assert_eq!(causes(0, 0, &before, &after), []);
        let soft = counts_in("  CPU0\n TIMER:  4\n", "softirq ");
        assert_eq!(soft, Counts::from([((0, "softirq TIMER".to_owned()), 4)]));
    }
}
