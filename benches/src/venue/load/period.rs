//! The time for which a load is held, and when the single requests of FIX, REST and the echo are
//! due in it.

use std::sync::OnceLock;
use std::time::{Duration, Instant};

/// For FIX, REST and the echo.
const SINGLES_PER_SECOND_MAX: u64 = 20;
/// A request of a venue that keeps up never waits this long.
pub(super) const WAIT_MAX: Duration = Duration::from_secs(1);

/// The load of the OUCH sessions. Rates are requests a second.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum HeldLoad {
    OneInFlight,
    Rate(u64),
    /// A rate that is given up once a request has waited too long.
    Trial(u64),
    /// As much as the node takes.
    Full,
}

impl HeldLoad {
    pub(super) const fn rate(self) -> u64 {
        match self {
            Self::OneInFlight => 0,
            Self::Rate(rate) | Self::Trial(rate) => rate,
            Self::Full => 1_000_000,
        }
    }
}

pub(super) struct Period {
    pub(super) load: HeldLoad,
    /// Whether a rate is sent as a Poisson process of single requests, instead of even bursts.
    pub(super) has_singles: bool,
    start: Instant,
    pub(super) counts_from: Instant,
    pub(super) end: Instant,
    /// When it was ended early.
    pub(super) stopped: OnceLock<Instant>,
}

impl Period {
    pub(super) fn new(load: HeldLoad, warm_up: Duration, length: Duration) -> Self {
        let start = Instant::now();
        let stopped = OnceLock::new();
        Self {
            load,
            has_singles: false,
            start,
            counts_from: start + warm_up,
            end: start + warm_up + length,
            stopped,
        }
    }

    pub(super) fn stop(&self) {
        self.stopped.get_or_init(Instant::now);
    }

    pub(super) fn goes_on(&self) -> bool {
        self.stopped.get().is_none() && Instant::now() < self.end
    }

    /// Ends a trial that has failed.
    pub(super) fn note_wait(&self, wait: Duration) {
        if wait > WAIT_MAX && matches!(self.load, HeldLoad::Trial(_)) {
            self.stop();
        }
    }

    /// A time for each `share` of the rate, at `phase` thousandths of their interval, without end.
    pub(super) fn slots(&self, share: u64, phase: u32) -> impl Iterator<Item = Instant> {
        let rate = (self.load.rate() / share).clamp(1, SINGLES_PER_SECOND_MAX);
        let interval = Duration::from_nanos(1_000_000_000 / rate);
        (0..).map(move |slot| self.start + interval * slot + interval * phase / 1_000)
    }
}
