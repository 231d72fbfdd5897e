//! The idle strategies: a thread without work spins, yields or sleeps.

use std::thread;
use std::time::Duration;

use rialto_protocol::types::Nanos;

use super::wake::Sleeper;
use super::{AgentError, steady_time};
use crate::sys::scheduling::prefer_short_slices;

/// The strategy of a thread after a duty cycle without work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Idle {
    /// Starts the next cycle at once. Only for isolated cores, because it leaves no time to other
    /// threads.
    Spin,
    /// Yields briefly, and then sleeps for `sleep` at a time. The longer there is no work,
    /// the longer it sleeps: up to a 32nd of the time without work, but at most 5 ms. An event ends
    /// the sleep of a node's thread.
    BackOff {
        /// Duration of a sleep.
        sleep: Duration,
    },
}

/// The kind of pause between two duty cycles.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Pause {
    Spin,
    Yield,
    Sleep(Duration),
}

/// How a duty cycle ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cycle {
    /// It did work.
    Worked,
    /// It found no work, and the thread has stayed on its core.
    Spun,
    /// It found no work, and the thread has yielded or slept.
    Paused,
}

/// Cycles without work after which a thread that polls begins to sleep.
const YIELDS: u32 = 64;
/// A sleep may take this part of the time without work, so that occasional messages are hardly
/// delayed.
const SLEEP_DIVISOR: u32 = 32;
/// The longest sleep, unless a longer one is configured. A thread with work once a second runs some
/// 400 cycles in between, which takes about 1 % of a core.
const SLEEP_MAX: Duration = Duration::from_millis(5);
/// A thread that events wake sleeps this long at a time, which is the precision of its timers.
const TIMER_MIN: Duration = Duration::from_millis(1);
const TIMER_MAX: Duration = Duration::from_millis(10);
/// Waking up takes tens of microseconds. So after this many short gaps in its work in a row, such
/// a thread expects another, and yields through it.
const SHORT_GAPS: u32 = 16;
const SHORT_GAP: Nanos = Nanos(300_000);
/// After a gap of this length, the next few pieces of work are mostly a tick and its commit. A
/// thread that polls then backs off faster, up to its mean sleep between the ticks of a cluster.
const LONG_GAP: Nanos = Nanos::from_millis(50);
const QUIET_GAPS: u32 = 6;
const QUIET_DIVISOR: u32 = 3;
const QUIET_SLEEP: Duration = Duration::from_millis(2);

impl Idle {
    /// The pause after `idle_cycles` cycles without work, the first of which was `idle` ago.
    fn pause(self, idle_cycles: u32, idle: Duration) -> Pause {
        match self {
            Self::Spin => Pause::Spin,
            Self::BackOff { .. } if idle_cycles < YIELDS => Pause::Yield,
            Self::BackOff { sleep } => Pause::Sleep(sleep.max(SLEEP_MAX.min(idle / SLEEP_DIVISOR))),
        }
    }
}

/// Runs the duty cycles of a thread, with their pauses.
#[derive(Debug)]
pub(super) struct Idler {
    idle: Idle,
    /// `None` if no event wakes the thread.
    sleeper: Option<Sleeper>,
    idle_cycles: u32,
    idle_since: Nanos,
    /// How many of the last gaps were short.
    short_gaps: u32,
    /// For how many more gaps the last long one counts.
    quiet_gaps: u32,
}

impl Idler {
    pub(super) fn new(idle: Idle, is_woken: bool) -> Self {
        let sleeper = if is_woken && idle != Idle::Spin { Sleeper::new() } else { None };
        if sleeper.is_some() {
            prefer_short_slices();
        }
        Self {
            idle,
            sleeper,
            idle_cycles: 0,
            idle_since: steady_time(),
            short_gaps: 0,
            quiet_gaps: 0,
        }
    }

    /// The pause after a cycle that begins `now` and finds no work.
    fn pause(&self, now: Nanos) -> Pause {
        let idle = Duration::from_nanos(now.since(self.idle_since).0);
        match (self.idle, &self.sleeper) {
            // Under load nearly all cycles follow work, and need not prepare a sleep.
            _ if self.idle_cycles == 0 => Pause::Spin,
            // Events wake the thread, so only its timers limit the sleep.
            (Idle::BackOff { sleep }, Some(Sleeper { polls: false, .. })) => {
                if self.short_gaps >= SHORT_GAPS && now.since(self.idle_since) < SHORT_GAP {
                    Pause::Yield
                } else {
                    Pause::Sleep(sleep.max((idle / 2).clamp(TIMER_MIN, TIMER_MAX)))
                }
            }
            // A source needs polling, but the market is quiet: sleep without yielding first.
            (Idle::BackOff { sleep }, Some(_)) if self.quiet_gaps > 0 => {
                let sleep = sleep.max(QUIET_SLEEP.min(idle / QUIET_DIVISOR));
                Idle::BackOff { sleep }.pause(YIELDS, idle)
            }
            _ => self.idle.pause(self.idle_cycles, idle),
        }
    }

    /// Runs `cycle`, which returns whether it did work, and pauses if it did not.
    #[inline]
    pub(super) fn cycle(
        &mut self,
        now: Nanos,
        cycle: impl FnOnce() -> Result<bool, AgentError>,
    ) -> Result<Cycle, AgentError> {
        if self.idle_cycles == 0 {
            self.idle_since = now;
        }
        // The pause is chosen first: a cycle before a sleep must register what ends that sleep.
        let pause = self.pause(now);
        let has_worked = match (pause, &mut self.sleeper) {
            (Pause::Sleep(_), Some(sleeper)) => sleeper.final_poll(cycle)?,
            _ => cycle()?,
        };
        if has_worked {
            self.note_work(now);
            return Ok(Cycle::Worked);
        }
        self.idle_cycles = self.idle_cycles.saturating_add(1);
        match (pause, &self.sleeper) {
            (Pause::Spin, _) => std::hint::spin_loop(),
            (Pause::Yield, _) => thread::yield_now(),
            (Pause::Sleep(time), None) => thread::sleep(time),
            (Pause::Sleep(time), Some(sleeper)) => sleeper.sleep(time),
        }
        Ok(if pause == Pause::Spin { Cycle::Spun } else { Cycle::Paused })
    }

    /// Counts the gap that a cycle with work has ended, and wakes the threads that may now have
    /// work too.
    #[inline]
    fn note_work(&mut self, now: Nanos) {
        let gap = now.since(self.idle_since);
        // Work that follows work ends no gap.
        let gaps = u32::from(self.idle_cycles > 0);
        self.short_gaps = if gap < SHORT_GAP { self.short_gaps.saturating_add(gaps) } else { 0 };
        self.quiet_gaps =
            if gap < LONG_GAP { self.quiet_gaps.saturating_sub(gaps) } else { QUIET_GAPS };
        self.idle_cycles = 0;
        if let Some(sleeper) = &self.sleeper {
            sleeper.has_worked();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Number of duty cycles of a thread without work during `time`, if each takes 10 us.
    fn cycles(sleep: Duration, time: Duration) -> u32 {
        let (mut count, mut idle) = (0, Duration::ZERO);
        while idle < time {
            idle += Duration::from_micros(10);
            if let Pause::Sleep(time) = (Idle::BackOff { sleep }).pause(count, idle) {
                idle += time;
            }
            count += 1;
        }
        count
    }

    #[test]
    fn a_thread_that_polls_backs_off_faster_after_a_lone_tick_than_among_orders() {
        let mut idler = Idler::new(Idle::BackOff { sleep: Duration::from_micros(50) }, true);
        let (mut now, millis) = (Nanos::ZERO, Nanos::from_millis);
        let mut pause_after = |gap| {
            idler.cycle(now, || Ok(false)).unwrap();
            now = now.after(millis(gap));
            idler.cycle(now, || Ok(true)).unwrap();
            idler.cycle(now, || Ok(false)).unwrap();
            idler.sleeper.as_mut().unwrap().polls = true;
            idler.pause(now.after(millis(3)))
        };
        assert_eq!(pause_after(100), Pause::Sleep(Duration::from_millis(1)));
        assert_eq!([5; QUIET_GAPS as usize].map(pause_after).last(), Some(&Pause::Yield));
    }

    #[test]
    fn sleeps_get_longer_with_the_time_without_work() {
        let (sleep, second) = (Duration::from_micros(50), Duration::from_secs(1));
        // A market without orders has work once a second.
        let idle = cycles(sleep, second);
        assert!(idle < 500, "{idle} duty cycles in an idle second");
        let after =
            |millis| (Idle::BackOff { sleep }).pause(u32::MAX, Duration::from_millis(millis));
        assert_eq!(after(1), Pause::Sleep(sleep));
        assert_eq!(after(32), Pause::Sleep(Duration::from_millis(1)));
        assert_eq!(after(60_000), Pause::Sleep(SLEEP_MAX));
        let long = Idle::BackOff { sleep: second };
        assert_eq!(long.pause(u32::MAX, second), Pause::Sleep(second), "as configured");
    }
}
