//! The check that says how many orders a second the disk of the logs can carry.
//!
//! While no orders arrive, a short probe measures the journal's largest write. While they do,
//! nothing may delay them, so the journal's own counters give a lower bound.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};
use std::{env, io, thread};

use rialto_config::{Config, Durability};
use rialto_console::format::{count, time};
use rialto_node::checks::{Finding, Level, Question};
use rialto_protocol::types::command::{Cancel, NewOrder};
use rialto_protocol::types::{FRAME_HEADER_BYTES, LINE_BYTES, Nanos};
use rialto_runtime::counters::CounterReader;
use rialto_runtime::quantile::median;
use rialto_runtime::sys::disk::bare_writes::{RingFile, WRITE_BYTES_MAX};
use rialto_runtime::sys::disk::file::free_bytes;

use super::child::output_within;

/// The ordinary market of the benchmarks has so many requests for so many orders and replaces. The
/// other requests are cancels.
const REQUESTS: u64 = 345;
const ORDERS: u64 = 215;
/// The bytes of an order and its share of the cancels in the command log, if each request has a
/// frame of its own. A replace has the size of an order.
const COMMAND_BYTES: u64 = (ORDERS * size_of::<NewOrder>() as u64
    + (REQUESTS - ORDERS) * size_of::<Cancel>() as u64
    + REQUESTS * FRAME_HEADER_BYTES as u64)
    .div_ceil(ORDERS);
/// The same in the event log. It depends on the trades, so it is an estimate for that market.
const EVENT_BYTES: u64 = 8 * LINE_BYTES as u64;
/// A sector of the journal has 512 bytes, of which 480 are frames.
const JOURNAL_BYTES: u64 = (COMMAND_BYTES * 512).div_ceil(480);
/// All that the node writes to the disk for an order.
const ORDER_BYTES: u64 = JOURNAL_BYTES + COMMAND_BYTES + EVENT_BYTES;

/// The time between two readings of the counters, which are published every 100 ms.
const SAMPLE_TIME: Duration = Duration::from_millis(300);
/// In that time a node without orders has only ticks: in a cluster, one each 100 ms.
const IDLE_COMMANDS_MAX: u64 = 5;
/// A disk whose writes take longer is not probed, because the first order would wait noticeably.
const PROBED_WRITE_MAX: Nanos = Nanos::from_millis(20);
/// The probe's file, and the free space without which it could make the node refuse orders.
const PROBE_FILE_MIB: u64 = 2;
const PROBE_FREE_BYTES_MIN: u64 = 1 << 30;
/// The probe ends after so many writes, or after this time.
const PROBE_WRITES: usize = 9;
const PROBE_TIME: Duration = Duration::from_millis(200);
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// The counters of the journal, or their increase.
#[derive(Clone, Copy, Debug, Default)]
struct Journal {
    writes: u64,
    commands: u64,
    bytes: u64,
    write_ns: u64,
    /// The age of the write under way.
    waiting_ns: u64,
}

/// `None` if orders do not wait for the disk, or the node has no journal yet.
pub(super) fn finding(config: &Config) -> Option<Finding> {
    let logs = config.logs();
    if logs.durability != Durability::Disk {
        return None;
    }
    let start = Instant::now();
    let before = Journal::read(&logs.directory).filter(|journal| journal.writes > 0)?;
    thread::sleep(SAMPLE_TIME);
    let now = Journal::read(&logs.directory)?;
    let text = text(before, now, start.elapsed(), || probe_in_process(&logs.directory));
    let level = Level::Ok;
    Some(Finding { check: "throughput", question: Question::Host, level, text, remedy: None })
}

/// Describes the disk by two readings that are `elapsed` apart. `probe` gives the time of the
/// largest write, and is called only if that disturbs nothing.
fn text(
    before: Journal,
    now: Journal,
    elapsed: Duration,
    probe: impl FnOnce() -> Option<Nanos>,
) -> String {
    let recent = now.since(before);
    let is_idle = recent.commands <= IDLE_COMMANDS_MAX;
    let measured = if is_idle || recent.writes == 0 { now } else { recent };
    let writes = measured.writes.max(1);
    let write_ns = measured.write_ns / writes;
    let commands = match measured.commands / writes {
        0 | 1 => "one command".to_owned(),
        several => format!("{} commands", count(several)),
    };
    let journal = format!("a write of the journal takes {}, and has {commands}", time(write_ns));

    let may_probe = is_idle && write_ns.max(now.waiting_ns) <= PROBED_WRITE_MAX.0;
    if let Some(largest) = may_probe.then(probe).flatten() {
        let orders = per_second(WRITE_BYTES_MAX as u64, largest.0.into()) / ORDER_BYTES;
        return format!(
            "the disk can carry about {} orders a second, by a probe in which a write of 1 MiB \
             took {}; {journal}",
            count(rounded_down(orders)),
            time(largest.0)
        );
    }
    // The writes grow with the load, and larger ones carry more bytes in a second.
    let by_bytes = per_second(measured.bytes, measured.write_ns.into()) / ORDER_BYTES;
    let carried = per_second(recent.commands, elapsed.as_nanos()) * ORDERS / REQUESTS;
    format!(
        "the disk can carry at least {} orders a second, by the journal's counters, and more \
         as its writes grow with the load; {journal}",
        count(rounded_down(by_bytes.max(carried)))
    )
}

fn per_second(amount: u64, nanos: u128) -> u64 {
    let rate = u128::from(amount) * u128::from(Nanos::SECOND.0) / nanos.max(1);
    u64::try_from(rate).unwrap_or(u64::MAX)
}

/// Keeps two digits, because the figure is an estimate.
fn rounded_down(number: u64) -> u64 {
    let step = 10_u64.pow(number.max(10).ilog10() - 1);
    number / step * step
}

impl Journal {
    fn read(logs: &Path) -> Option<Self> {
        let reader = CounterReader::open(logs).ok()?;
        let mut journal = Self::default();
        for (name, value) in reader.counters() {
            match name.as_str() {
                "journal.writes" => journal.writes = value,
                "journal.commands" => journal.commands = value,
                "journal.bytes" => journal.bytes = value,
                "journal.write_ns" => journal.write_ns = value,
                "journal.waiting_ns" => journal.waiting_ns = value,
                _ => {}
            }
        }
        Some(journal)
    }

    /// A node that has restarted meanwhile has no increase.
    const fn since(self, before: Self) -> Self {
        Self {
            writes: self.writes.saturating_sub(before.writes),
            commands: self.commands.saturating_sub(before.commands),
            bytes: self.bytes.saturating_sub(before.bytes),
            write_ns: self.write_ns.saturating_sub(before.write_ns),
            waiting_ns: self.waiting_ns,
        }
    }
}

/// `None` if the probe fails, as for a user who may not write there, or takes too long.
fn probe_in_process(directory: &Path) -> Option<Nanos> {
    let mut command = Command::new(env::current_exe().ok()?);
    command.args(["doctor", "--probe-disk"]).arg(directory);
    output_within(&mut command, PROBE_TIMEOUT)?.trim().parse().ok().map(Nanos)
}

/// The median time of the journal's largest write in `directory`.
pub(super) fn probe(directory: &Path) -> io::Result<Nanos> {
    if free_bytes(directory)? < PROBE_FREE_BYTES_MIN {
        return Err(io::ErrorKind::StorageFull.into());
    }
    let mut file = RingFile::create(directory, PROBE_FILE_MIB)?;
    let start = Instant::now();
    let mut times = Vec::new();
    while times.is_empty() || times.len() < PROBE_WRITES && start.elapsed() < PROBE_TIME {
        let begun = Instant::now();
        file.write(WRITE_BYTES_MAX)?;
        times.push(u64::try_from(begun.elapsed().as_nanos()).unwrap_or(u64::MAX));
    }
    Ok(Nanos(median(&times)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A thousand ticks, each in a write of 150 us.
    const IDLE: Journal = Journal {
        writes: 1_000,
        commands: 1_000,
        bytes: 4_096_000,
        write_ns: 150_000_000,
        waiting_ns: 0,
    };

    fn no_probe() -> Option<Nanos> {
        panic!("the probe would disturb the node")
    }

    #[test]
    fn an_order_takes_the_bytes_that_the_manual_names() {
        let manual = include_str!("../../../../docs/operating/capacity.md");
        for bytes in [JOURNAL_BYTES, COMMAND_BYTES, EVENT_BYTES, ORDER_BYTES] {
            assert!(manual.contains(&format!("| {} |", count(bytes))), "{bytes}");
        }
    }

    #[test]
    fn the_disk_of_an_idle_node_is_probed() {
        let said = text(IDLE, IDLE, SAMPLE_TIME, || Some(Nanos::from_millis(2)));
        let expected = "the disk can carry about 480,000 orders a second, by a probe in which a \
            write of 1 MiB took 2.0 ms; a write of the journal takes 150 us, and has one command";
        assert_eq!(said, expected);
        let said = text(IDLE, IDLE, SAMPLE_TIME, || None);
        assert!(said.contains("at least 25,000 orders a second, by the journal's"), "{said}");
    }

    #[test]
    fn the_disk_of_a_trading_node_is_judged_by_its_recent_writes_and_not_probed() {
        let now = Journal {
            writes: IDLE.writes + 1_500,
            commands: IDLE.commands + 103_500,
            bytes: IDLE.bytes + 1_500 * 16_384,
            write_ns: IDLE.write_ns + 300_000_000,
            waiting_ns: 0,
        };
        let expected = "the disk can carry at least 210,000 orders a second, by the journal's \
            counters, and more as its writes grow with the load; a write of the journal takes \
            200 us, and has 69 commands";
        assert_eq!(text(IDLE, now, SAMPLE_TIME, no_probe), expected);
    }

    #[test]
    fn a_disk_that_is_slow_or_stands_still_is_not_probed() {
        let stalled = Journal { waiting_ns: 3_000_000_000, ..IDLE };
        assert!(text(IDLE, stalled, SAMPLE_TIME, no_probe).contains("at least"));
        let slow = Journal { write_ns: 50_000_000_000, ..IDLE };
        assert!(text(slow, slow, SAMPLE_TIME, no_probe).contains("at least 76 orders"));
    }
}
