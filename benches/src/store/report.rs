//! The results of the store bench, as JSON or as text.
#![expect(clippy::float_arithmetic, reason = "a ratio with two decimals")]

use std::path::PathBuf;

use rialto_runtime::quantile::{median, quantiles};
use serde_json::{Map, Value, json};

use super::Timed;
use super::disk::Batch;
use super::restart::Restarts;
use super::shadow::Beside;
use crate::harness::distribution::Distribution;
use crate::harness::figures::{Figure, each, float};
use crate::harness::host::Host;
use crate::harness::outcome::Outcome;

/// All results.
pub(super) struct Report {
    host: Host,
    rounds: u32,
    pub(super) batch64: Timed,
    pub(super) batch1: Timed,
    pub(super) replay: Timed,
    /// The size of the events that the replay makes.
    pub(super) event_bytes: u64,
    /// Times until the reader saw a frame, in nanoseconds, sorted.
    pub(super) reader: Vec<u64>,
    pub(super) restarts: Restarts,
    pub(super) beside: Beside,
    pub(super) disk: Vec<Batch>,
    pub(super) disk_directory: PathBuf,
}

impl Report {
    pub(super) fn new(host: Host, rounds: u32) -> Self {
        let nothing = Timed::default;
        Self {
            host,
            rounds,
            batch64: nothing(),
            batch1: nothing(),
            replay: nothing(),
            event_bytes: 0,
            reader: Vec::new(),
            restarts: Restarts::default(),
            beside: Beside::default(),
            disk: Vec::new(),
            disk_directory: PathBuf::new(),
        }
    }

    pub(super) fn outcome(self) -> Outcome {
        let rate = |timed: &Timed| {
            let rounds = timed.rounds_ns.iter();
            Figure::higher(rounds.map(|&time| float(per_second(timed.commands, time))))
        };
        let Self { restarts, beside, reader, disk, .. } = &self;
        let restarts = restarts.rounds_ns();
        let figures = [
            ("append_batch64_per_s", rate(&self.batch64)),
            ("append_batch1_per_s", rate(&self.batch1)),
            ("replay_per_s", rate(&self.replay)),
            ("reader_p50_ns", Figure::lower([float(median(reader))])),
            ("restart_ms", Figure::lower(each(&restarts, 1_000_000))),
            ("engine_p99_ns", Figure::lower(each(&beside.alone, 1))),
            ("engine_p99_beside_snapshots_ns", Figure::lower(each(&beside.own_core, 1))),
        ];
        let figures = figures.into_iter().map(|(name, figure)| (name.to_owned(), figure));
        let disk_rates = disk.iter().map(|batch| {
            let name = format!("disk_batch{}_per_s", batch.commands);
            (name, Figure::higher([float(batch.per_s)]))
        });
        let figures = figures.chain(disk_rates).collect();
        let syncs = disk.iter().flat_map(|batch| {
            [("log", &batch.log), ("fdatasync", &batch.raw)].map(|(of, times)| {
                (format!("disk{}.{of}", batch.commands), Distribution::of(times))
            })
        });
        let distributions = [("reader".to_owned(), Distribution::of(reader))];
        let distributions = distributions.into_iter().chain(syncs).collect();
        Outcome::new(&self.host, self.json(), self.table(), &figures).with(distributions)
    }

    fn json(&self) -> Value {
        let Self { rounds, batch64, batch1, replay, reader, disk, disk_directory, .. } = self;
        let Self { restarts, beside, .. } = self;
        let [p50, p99, p999] = quantiles(reader, [500, 990, 999]);
        let Day { command_gb, event_gb, replay_s, command_mb_per_s, event_mb_per_s } = self.day();
        let batches = disk.iter().map(|batch| (batch.commands.to_string(), batch.json()));
        json!({
            "append_batch64_per_s": batch64.per_second(),
            "append_batch64_mib_per_s": batch64.mib_per_second(),
            "append_batch1_per_s": batch1.per_second(),
            "append_batch1_mib_per_s": batch1.mib_per_second(),
            "reader_p50_ns": p50,
            "reader_p99_ns": p99,
            "reader_p999_ns": p999,
            "replay_per_s": replay.per_second(),
            "replay_commands": replay.commands,
            "replay_bytes": replay.bytes,
            "day_command_gb": command_gb,
            "day_event_gb": event_gb,
            "day_replay_s": replay_s,
            "day_command_mb_per_s": command_mb_per_s,
            "day_event_mb_per_s": event_mb_per_s,
            "restart_ms": restarts.whole_ms(),
            "restart_logs_ms": millis(&restarts.logs_ns),
            "restart_engine_ms": millis(&restarts.engine_ns),
            "restart_since_ms": millis(&restarts.since_ns),
            "restart_orders": restarts.resting,
            "snapshot_bytes": restarts.snapshot_bytes,
            "snapshot_ms": restarts.taken_ns / 1_000_000,
            "snapshot_p99_ratio": ratio(&beside.own_core, &beside.alone),
            "snapshot_p99_ratio_same_core": ratio(&beside.engines_core, &beside.alone),
            "snapshot_p99_ns": {
                "without": median(&beside.alone),
                "own_core": median(&beside.own_core),
                "same_core": median(&beside.engines_core),
            },
            "snapshots_taken": { "own_core": beside.snapshots[0], "same_core": beside.snapshots[1] },
            "disk_mode": batches.collect::<Map<_, _>>(),
            "fdatasync_p50_us": disk.first().map(|one| median(&one.raw) / 1_000),
            "disk": disk_directory.to_string_lossy(),
            "rounds": rounds,
            "host": self.host,
        })
    }

    fn table(&self) -> String {
        let Self { rounds, batch64, batch1, replay, reader, disk, disk_directory, .. } = self;
        let Self { restarts, beside, .. } = self;
        let mut lines = vec![format!("{rounds} rounds; CPU time of the thread\n")];
        for (name, timed) in
            [("append, 64 per frame", batch64), ("append, 1 per frame", batch1), ("replay", replay)]
        {
            let per_second = timed.per_second();
            let mib = timed.mib_per_second();
            lines.push(format!("{name:22} {per_second:>10} commands/s {mib:>6} MiB/s"));
        }
        let Day { command_gb, event_gb, replay_s, command_mb_per_s, event_mb_per_s } = self.day();
        lines.push(format!(
            "a day with a billion such commands: {command_gb} GB of commands, {event_gb} GB of \
             events; a replay takes {replay_s} s if the disk reads {command_mb_per_s} MB/s, and \
             {event_mb_per_s} MB/s more to compare the events"
        ));
        let [p50, p99, p999] = quantiles(reader, [500, 990, 999]);
        lines.push(format!(
            "time until another process sees a frame: {p50} / {p99} / {p999} ns (p50, p99, p99.9)\n"
        ));
        lines.push(format!(
            "restart with {} orders: {} ms; both logs were checked after {}, the snapshot of {} \
             bytes was restored after {}, later commands took {}",
            restarts.resting,
            restarts.whole_ms(),
            millis(&restarts.logs_ns),
            restarts.snapshot_bytes,
            millis(&restarts.engine_ns),
            millis(&restarts.since_ns),
        ));
        let [alone, own, same] =
            [&beside.alone, &beside.own_core, &beside.engines_core].map(|times| median(times));
        lines.push(format!(
            "p99 of a command in the engine: {alone} ns; while snapshots are taken on another \
             core: {own} ns ({} snapshots); on the same core: {same} ns ({} snapshots)\n",
            beside.snapshots[0], beside.snapshots[1],
        ));
        lines.push(format!(
            "{:>28} {:>12} {:>17} {:>22}",
            format!("on {}", disk_directory.display()),
            "commands/s",
            "sync p50 / p99 us",
            "fdatasync p50 / p99 us"
        ));
        for Batch { commands, bytes, per_s, log, raw } in disk {
            let each = format!("{commands} commands, {bytes} bytes");
            let pair = |times: &[u64]| {
                let [p50, p99] = quantiles(times, [500, 990]).map(|time| time / 1_000);
                format!("{p50} / {p99}")
            };
            lines.push(format!("{each:>28} {per_s:>12} {:>17} {:>22}", pair(log), pair(raw)));
        }
        lines.join("\n") + "\n"
    }
}

/// The needs of a day with a billion commands like the replayed ones: space, time for a replay, and
/// reading speed of the disk.
struct Day {
    command_gb: u64,
    event_gb: u64,
    replay_s: u64,
    command_mb_per_s: u64,
    event_mb_per_s: u64,
}

impl Report {
    fn day(&self) -> Day {
        let &Self { ref replay, event_bytes, .. } = self;
        let rate = replay.per_second().max(1);
        // A billion commands take as many gigabytes as one command takes bytes.
        let each = |bytes: u64| bytes.div_ceil(replay.commands.max(1));
        let [command_gb, event_gb] = [replay.bytes, event_bytes].map(each);
        let read = |bytes: u64| bytes * rate / 1_000_000;
        Day {
            command_gb,
            event_gb,
            replay_s: 1_000_000_000 / rate,
            command_mb_per_s: read(command_gb),
            event_mb_per_s: read(event_gb),
        }
    }
}

impl Restarts {
    /// The time of each round, from opening the logs to the last command.
    fn rounds_ns(&self) -> Vec<u64> {
        self.engine_ns.iter().zip(&self.since_ns).map(|(engine, since)| engine + since).collect()
    }

    fn whole_ms(&self) -> u64 {
        millis(&self.rounds_ns())
    }
}

impl Timed {
    /// Throughput in commands per second, of the median round.
    fn per_second(&self) -> u64 {
        per_second(self.commands, self.median())
    }

    fn mib_per_second(&self) -> u64 {
        per_second(self.bytes, self.median()) >> 20
    }

    fn median(&self) -> u64 {
        median(&self.rounds_ns)
    }
}

impl Batch {
    fn json(&self) -> Value {
        let [[p50, p99], [raw_p50, raw_p99]] = [&self.log, &self.raw]
            .map(|times| quantiles(times, [500, 990]).map(|time| time / 1_000));
        json!({
            "commands_per_s": self.per_s,
            "bytes": self.bytes,
            "sync_p50_us": p50,
            "sync_p99_us": p99,
            "fdatasync_p50_us": raw_p50,
            "fdatasync_p99_us": raw_p99,
        })
    }
}

fn per_second(count: u64, nanos: u64) -> u64 {
    let per_second = u128::from(count) * 1_000_000_000 / u128::from(nanos.max(1));
    u64::try_from(per_second).unwrap_or(u64::MAX)
}

fn millis(times: &[u64]) -> u64 {
    median(times) / 1_000_000
}

/// The ratio of two medians, with two decimals.
fn ratio(times: &[u64], to: &[u64]) -> f64 {
    let hundredths = 100 * median(times) / median(to).max(1);
    f64::from(u32::try_from(hundredths).unwrap_or(u32::MAX)) / 100.0
}
