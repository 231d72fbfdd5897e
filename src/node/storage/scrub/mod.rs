//! The thread that slowly reads both logs from the disk, and repairs the damage that it or any
//! reader finds. A running host still knows what it has acknowledged, so it keeps its vote.

mod blocks;
mod repair;
mod sound_parts;
mod stopped;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::os::unix::net::UnixDatagram;
use std::time::{Duration, Instant};

use rialto_config::{Config, ScrubPace};
use rialto_event_store::damage::{Report, address, take_reports};
use rialto_event_store::scrub::{ScrubRecord, SegmentScrub};
use rialto_event_store::{LogKind, Reader, StoreError};
use rialto_protocol::types::Position;
use rialto_runtime::agent::{StopFlag, real_time};
use rialto_runtime::counters::{CounterBlock, CounterSet as _, counter_set};
use tracing::{error, warn};

pub(crate) use self::blocks::{BlockClient, BlockRelay, block_channel, read_block};
use self::repair::Repairer;
pub(crate) use self::repair::{Unrepaired, other_hosts};
pub use self::stopped::repair_logs;
use crate::NodeError;
use crate::startup::booted::Booted;
use crate::storage::durable::SharedControl;
use crate::ticker::Ticker;

/// The file of the [`ScrubRecord`], beside the logs.
const RECORD: &str = "scrub";
const ROUND: Duration = Duration::from_millis(100);
const STEP_BYTES: u64 = 512 << 10;
const REPORTS_PER_ROUND_MAX: usize = 64;
/// The first and the longest wait before damage that has stayed is examined again.
const RETRY: (Duration, Duration) = (Duration::from_secs(1), Duration::from_mins(1));

counter_set! {
    /// The findings in the logs.
    pub(crate) struct ScrubCounters {
        /// See [`ScrubRecord::passed_s`]; 0 if the scrub is turned off.
        logs_scrubbed_s,
        /// Repairs in the last 24 hours.
        log_repairs,
        /// The worst [`Unrepaired`]; 0 = none.
        log_damage,
        /// Its log: 1 commands, 2 events.
        log_damage_kind,
        /// The number of its segment.
        log_damage_segment,
        /// Whether the node has failed to serve damaged frames that another host may have.
        log_damage_needed,
    }
}

/// A segment to examine.
#[derive(Debug)]
struct Suspect {
    due: Instant,
    wait: Duration,
    is_needed: bool,
    found: Option<Unrepaired>,
}

#[derive(Debug)]
pub(crate) struct Scrub {
    /// Commands and events, only for their bounds.
    logs: [Reader; 2],
    control: SharedControl,
    socket: Option<UnixDatagram>,
    repairer: Repairer,
    /// By the index in `logs`, and the number of the segment.
    suspects: BTreeMap<(usize, u64), Suspect>,
    /// With the time of the next step.
    pace: Option<(ScrubPace, Instant)>,
    /// The log and the segment that a pass is in, and the position at which it leaves that log.
    pass: Option<(usize, SegmentScrub, Position)>,
    published: CounterBlock,
}

/// The thread. Dropping it also ends a long repair.
#[derive(Debug)]
pub(crate) struct ScrubThread {
    stop: StopFlag,
    _thread: Ticker,
}

impl Drop for ScrubThread {
    fn drop(&mut self) {
        self.stop.stop();
    }
}

fn log_unrepaired(why: Unrepaired, error: &StoreError) {
    let (cause, remedy) = why.words();
    error!(%error, "a log is damaged, and {cause}: {remedy}");
}

impl Scrub {
    pub(crate) fn new(config: &Config, booted: &mut Booted) -> Self {
        let directory = &config.logs().directory;
        let socket = address(directory)
            .and_then(|address| UnixDatagram::bind_addr(&address))
            .and_then(|socket| socket.set_nonblocking(true).map(|()| socket))
            .inspect_err(
                |error| warn!(%error, "readers cannot report damage: only the scrub finds it"),
            );
        let record = ScrubRecord::load(directory.join(RECORD));
        let peers = booted.blocks.take();
        let mut scrub = Self {
            logs: [booted.commands.clone(), booted.events.clone()],
            control: booted.control.clone(),
            socket: socket.ok(),
            repairer: Repairer { record, peers, hosts: Vec::new(), stopped: None },
            suspects: BTreeMap::new(),
            pace: config.scrub().map(|pace| (pace, Instant::now() + pace.delay())),
            pass: None,
            published: booted.counters.block("health", ScrubCounters::NAMES),
        };
        // The start has done without these frames.
        for report in take_reports(directory) {
            scrub.suspect(Report { is_needed: false, ..report });
        }
        scrub
    }

    pub(crate) fn start(mut self) -> Result<ScrubThread, NodeError> {
        let stop = StopFlag::default();
        let asked = stop.clone();
        let thread = Ticker::start("scrub", ROUND, move || self.round(&asked))?;
        Ok(ScrubThread { stop, _thread: thread })
    }

    fn round(&mut self, stop: &StopFlag) {
        for _ in 0..REPORTS_PER_ROUND_MAX {
            let Some(report) = self.socket.as_ref().and_then(Report::receive) else { break };
            self.suspect(report);
        }
        self.examine(stop);
        let began = Instant::now();
        while let Some((pace, due)) =
            self.pace.filter(|it| it.1 <= began && began.elapsed() < ROUND)
        {
            // Lost time is not made up for.
            let due = if began - due > 2 * ROUND { began } else { due };
            self.pace = Some((pace, due + self.step(pace)));
        }
        self.publish();
    }

    fn suspect(&mut self, Report { kind, position, is_needed }: Report) {
        let at = usize::from(kind == LogKind::Events);
        if position < self.logs[at].committed() {
            let new = Suspect { due: Instant::now(), wait: RETRY.0, is_needed, found: None };
            let segment = position.0 / self.logs[at].segment_bytes();
            self.suspects.entry((at, segment)).or_insert(new).is_needed |= is_needed;
        }
    }

    /// Examines the segment that has been due for longest.
    fn examine(&mut self, stop: &StopFlag) {
        let first = self.suspects.iter_mut().min_by_key(|it| it.1.due);
        let Some((&key, suspect)) = first.filter(|it| it.1.due <= Instant::now()) else { return };
        let log = &self.logs[key.0];
        let segment = SegmentScrub::of(log, Position(key.1 * log.segment_bytes()));
        let end = log.committed();
        let is_wanted = || segment.end() > log.beginning().end && !stop.is_set();
        self.repairer.hosts = other_hosts(&self.control.state());
        match self.repairer.examine((log.kind(), &segment), (end, end), is_wanted) {
            Ok(_) => drop(self.suspects.remove(&key)),
            Err((why, error)) => {
                if suspect.found.replace(why) != Some(why) {
                    log_unrepaired(why, &error);
                }
                suspect.due = Instant::now() + suspect.wait;
                suspect.wait = RETRY.1.min(2 * suspect.wait);
            }
        }
        if let Some(peers) = &self.repairer.peers {
            let mut of_log = self.suspects.range((key.0, 0)..=(key.0, u64::MAX));
            let last = of_log.rfind(|(_, suspect)| suspect.found.is_some());
            peers.sound.record_damage(log, last.map(|((_, segment), _)| *segment));
        }
    }

    /// Reads the next bytes of the pass, and returns the time until the next step.
    fn step(&mut self, pace: ScrubPace) -> Duration {
        let begin =
            |at, log: &Reader| (at, SegmentScrub::of(log, log.beginning().end), log.in_files());
        let (at, mut segment, end) = self.pass.take().unwrap_or_else(|| {
            self.repairer.record.store();
            begin(0, &self.logs[0])
        });
        let is_sound = segment.scan(end.min(segment.reached().plus(STEP_BYTES)), true).is_ok();
        if !is_sound {
            let kind = self.logs[at].kind();
            let position = segment.reached();
            self.suspect(Report { kind, position, is_needed: false });
        }
        let next = segment.end().max(self.logs[at].beginning().end);
        self.pass = if is_sound && !segment.has_reached(end) {
            Some((at, segment, end))
        } else if next < end {
            Some((at, SegmentScrub::of(&self.logs[at], next), end))
        } else {
            self.logs.get(at + 1).map(|log| begin(at + 1, log))
        };
        if self.pass.is_some() {
            return pace.time_for(STEP_BYTES);
        }
        self.repairer.record.passed_s = real_time().second();
        self.repairer.record.store();
        pace.pause
    }

    fn publish(&mut self) {
        let worst = self.suspects.iter().filter_map(|(key, it)| Some((it.found?, *key))).max();
        let is_better_elsewhere =
            |why| !matches!(why, Unrepaired::Alone | Unrepaired::Everywhere | Unrepaired::OnlyCopy);
        let is_needed = |it: &Suspect| it.is_needed && it.found.is_some_and(is_better_elsewhere);
        let counters = ScrubCounters {
            logs_scrubbed_s: self.pace.map_or(0, |_| self.repairer.record.passed_s),
            log_repairs: self.repairer.record.repairs() as u64,
            log_damage: worst.map_or(0, |(why, _)| why as u64),
            log_damage_kind: worst.map_or(0, |(_, (at, _))| self.logs[at].kind() as u64),
            log_damage_segment: worst.map_or(0, |(_, (_, segment))| segment),
            log_damage_needed: self.suspects.values().any(is_needed).into(),
        };
        self.published.publish_now(&counters);
    }
}
