//! Measures the venue's processes from outside, by `/proc`, so that any release can be measured.
//!
//! A program's lag is the time since the node began a segment that the program has not mapped yet.
//! A restart and the close last until the program is idle again.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::thread;
use std::time::{Duration, Instant};

use rialto::counters::CounterReader;
use rialto_harness::process::{
    companions, cpu_ns, is_running, mapped_files, own_memory_kib, states, written_bytes,
};
use rialto_harness::{output, signal};

use crate::harness::nanos;
use crate::venue::site::{SubscribedVenue, start_node};
use crate::venue::{Failure, POLL_INTERVAL, retry};

/// A process is idle once it has taken less than `BUSY_NS` of each `POLL_INTERVAL` for this long.
const QUIET: Duration = Duration::from_millis(1_500);
const BUSY_NS: u64 = 30_000_000;
/// The size of segments that `init` sets.
const SEGMENT_BYTES: u64 = 64 << 20;

/// The measurements of one program.
#[derive(Debug, Default)]
pub(super) struct Measured {
    /// From the first order until it has caught up with the last.
    pub(super) cpu_ns: u64,
    pub(super) written_bytes: u64,
    /// Its own memory, without mapped files: the most in each hundredth of the day.
    pub(super) memory_kib: Vec<u64>,
    /// `None` if it follows no log.
    pub(super) lag_max_ns: Option<u64>,
    pub(super) restart_ns: Option<u64>,
    pub(super) close_ns: Option<u64>,
    pub(super) close_cpu_ns: u64,
}

#[derive(Debug, Default)]
struct Process {
    id: u32,
    lag: Duration,
    measured: Measured,
}

pub(super) struct Processes {
    all: BTreeMap<String, Process>,
    counters: CounterReader,
    /// When the node began each segment of the command log, and of the event log.
    began: [Vec<Instant>; 2],
}

/// The newest segment of a log that a process has mapped.
fn newest_segment(process: u32, log: &str) -> Option<usize> {
    let number =
        |file: PathBuf| file.to_str()?.rsplit_once(log)?.1.strip_suffix(".seg")?.parse().ok();
    mapped_files(process).filter_map(number).max()
}

/// Waits until these processes are idle, and calls `sample` meanwhile. Returns how long each was
/// busy.
fn settle(
    processes: &[u32],
    mut sample: impl FnMut() -> Result<(), Failure>,
) -> Result<BTreeMap<u32, u64>, Failure> {
    let start = Instant::now();
    let mut seen: Vec<_> = processes.iter().map(|&id| (id, cpu_ns(id), false, start)).collect();
    while seen.iter().any(|(.., busy)| busy.elapsed() < QUIET) {
        thread::sleep(POLL_INTERVAL);
        sample()?;
        for (id, used, waited, busy) in seen.iter_mut().filter(|it| it.3.elapsed() < QUIET) {
            // For a core or a disk; once may be chance.
            let waits = states(*id).any(|state| matches!(state, 'D' | 'R'));
            let now = cpu_ns(*id);
            if now >= *used + BUSY_NS || (waits && *waited) {
                *busy = Instant::now();
            }
            (*used, *waited) = (now, waits);
        }
    }
    Ok(seen.into_iter().map(|(id, .., busy)| (id, nanos(busy - start))).collect())
}

impl Processes {
    pub(super) fn of(subscribed: &SubscribedVenue) -> Result<Self, Failure> {
        let own = [("node", subscribed.venue.id(1)), ("subscriber", subscribed.subscriber.id())];
        let all = companions(subscribed.venue.id(1))
            .into_iter()
            .chain(own.map(|it| (it.0.to_owned(), it.1)));
        let begin = |(name, id)| {
            let cpu_ns = cpu_ns(id);
            let written_bytes = written_bytes(id);
            let measured = Measured { cpu_ns, written_bytes, ..Measured::default() };
            (name, Process { id, measured, ..Process::default() })
        };
        let counters = CounterReader::open(&subscribed.venue.logs(1))?;
        Ok(Self {
            all: all.filter(|it| is_running(it.1)).map(begin).collect(),
            counters,
            began: Default::default(),
        })
    }

    /// Notes memory and lag, at this hundredth of the day.
    pub(super) fn sample(&mut self, percent: u64) -> Result<(), Failure> {
        let positions = ["sequencer.commit_position", "engine.commit_position"];
        for (name, position) in self.counters.counters() {
            if let Some(log) = positions.iter().position(|wanted| name == *wanted) {
                self.began[log]
                    .resize(usize::try_from(position.div_ceil(SEGMENT_BYTES))?, Instant::now());
            }
        }
        let percent = usize::try_from(percent)?;
        for (name, Process { id, lag, measured }) in &mut self.all {
            let kib = own_memory_kib(*id).ok_or_else(|| format!("{name} has ended"))?;
            measured.memory_kib.resize(percent + 1, kib);
            measured.memory_kib[percent] = kib.max(measured.memory_kib[percent]);
            let log = usize::from(name != "shadow");
            if let Some(newest) = newest_segment(*id, ["/commands/", "/events/"][log]) {
                *lag = self.began[log].get(newest + 1).map_or(Duration::ZERO, Instant::elapsed);
                measured.lag_max_ns = measured.lag_max_ns.max(Some(nanos(*lag)));
            }
        }
        Ok(())
    }

    /// The greatest present lag of the chosen programs.
    pub(super) fn lag(&self, is_chosen: impl Fn(&str) -> bool) -> Duration {
        let chosen = self.all.iter().filter(|(name, _)| is_chosen(name));
        chosen.map(|(_, process)| process.lag).max().unwrap_or_default()
    }

    fn companions(&mut self) -> impl Iterator<Item = (&String, &mut Process)> {
        self.all.iter_mut().filter(|(name, _)| !matches!(name.as_str(), "node" | "subscriber"))
    }

    /// Waits until each program has caught up, the slowest last, and notes what it has taken.
    pub(super) fn end_trading(&mut self) -> Result<(), Failure> {
        let mut turns: Vec<_> =
            self.all.iter().map(|(name, it)| (it.lag, name.clone(), it.id)).collect();
        turns.sort();
        let (prompt, late) = turns.split_at(turns.partition_point(|it| it.0 < QUIET));
        for group in [prompt, late] {
            let awaited: Vec<_> = group.iter().filter(|it| it.1 != "node").map(|it| it.2).collect();
            settle(&awaited, || self.sample(100))?;
            let of_group = |process: &&mut Process| group.iter().any(|it| it.2 == process.id);
            for Process { id, measured, .. } in self.all.values_mut().filter(of_group) {
                measured.cpu_ns = cpu_ns(*id).saturating_sub(measured.cpu_ns);
                measured.written_bytes = written_bytes(*id).saturating_sub(measured.written_bytes);
            }
        }
        Ok(())
    }

    /// Kills one after the other. The node's pause before it starts one again does not count.
    pub(super) fn restart_companions(&mut self) -> Result<(), Failure> {
        let node = self.all["node"].id;
        for (name, process) in self.companions() {
            signal(process.id, "KILL");
            process.id = successor(node, name, process.id)?;
            process.measured.restart_ns = Some(settle(&[process.id], || Ok(()))?[&process.id]);
        }
        Ok(())
    }

    pub(super) fn restart_node(&mut self, subscribed: &mut SubscribedVenue) -> Result<(), Failure> {
        let start = Instant::now();
        start_node(&mut subscribed.venue)?;
        let node = self.all.get_mut("node").ok_or("no node")?;
        (node.id, node.measured.restart_ns) =
            (subscribed.venue.id(1), Some(nanos(start.elapsed())));
        for (name, process) in self.companions() {
            process.id = successor(subscribed.venue.id(1), name, process.id)?;
        }
        Ok(())
    }

    /// Ends the day, and waits until it is archived and reconciled.
    pub(super) fn close(&mut self, subscribed: &SubscribedVenue) -> Result<(), Failure> {
        let ids: Vec<_> = self.companions().map(|(_, process)| process.id).collect();
        settle(&ids, || Ok(()))?;
        let before: Vec<_> = ids.iter().copied().map(cpu_ns).collect();
        output(&mut subscribed.venue.command(1, &["market", "day-end"]))?;
        let busy = settle(&ids, || Ok(()))?;
        retry(|| {
            Ok((subscribed.archived() > 0).then_some(()).ok_or("the day was not archived")?)
        })?;
        for ((_, Process { id, measured, .. }), before) in self.companions().zip(before) {
            measured.close_ns = Some(busy[id]);
            measured.close_cpu_ns = cpu_ns(*id).saturating_sub(before);
        }
        Ok(())
    }

    /// Counts the work that follows `act` as a part of the close.
    pub(super) fn add_to_close(
        &mut self,
        act: impl FnOnce() -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let (ids, before): (Vec<_>, Vec<_>) =
            self.companions().map(|(_, it)| (it.id, cpu_ns(it.id))).unzip();
        act()?;
        settle(&ids, || Ok(()))?;
        for ((_, Process { id, measured, .. }), before) in self.companions().zip(before) {
            measured.close_cpu_ns += cpu_ns(*id).saturating_sub(before);
        }
        Ok(())
    }

    pub(super) fn measured(self) -> BTreeMap<String, Measured> {
        self.all.into_iter().map(|(name, process)| (name, process.measured)).collect()
    }
}

fn successor(node: u32, name: &str, old: u32) -> Result<u32, Failure> {
    let new = || companions(node).remove(name).filter(|id| *id != old);
    retry(|| Ok(new().ok_or_else(|| format!("{name} does not start again"))?))
}
