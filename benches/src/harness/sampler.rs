//! Takes samples on a fixed schedule (an open loop), which avoids coordinated omission.
//!
//! If the next sample only began when the last one has ended, a stall of the exchange would be in
//! one sample, although it would have delayed all orders that arrive meanwhile. So every sample has
//! two times: its own, from the moment at which it was sent, and that from the moment at which it
//! was due. Distributions have the latter.

use std::time::{Duration, Instant};

use rialto_runtime::quantile::median;

use super::distribution::Distribution;
use super::{nanos, nanos_since};

/// Takes samples of one kind.
#[derive(Debug, Default)]
pub(crate) struct Sampler {
    /// Time from one sample to the next.
    interval: Duration,
    /// Times from when each sample was due.
    pub(crate) from_due: Distribution,
}

/// The interval is this many times the median sample, so that a late one is soon caught up.
const ROOM: u32 = 3;
/// The shortest pause between two samples in time. The node uses it to finish its work on the last
/// sample, and then waits.
const PAUSE: Duration = Duration::from_micros(20);

impl Sampler {
    /// Takes samples that do not count, one after another, and chooses the interval by the time
    /// that they take.
    pub(crate) fn warm_up<E>(
        &mut self,
        samples: u32,
        mut one: impl FnMut() -> Result<Duration, E>,
    ) -> Result<(), E> {
        let mut times = Vec::with_capacity(samples as usize);
        for _ in 0..samples {
            let start = Instant::now();
            one()?;
            times.push(nanos_since(start));
        }
        // The median, because interruptions by other work would stretch an average.
        let each = Duration::from_nanos(median(&times));
        self.interval = (each * ROOM).max(each + PAUSE);
        Ok(())
    }

    /// Takes samples when they are due, and returns their own times in nanoseconds.
    pub(crate) fn take<E>(
        &mut self,
        samples: u32,
        mut one: impl FnMut() -> Result<Duration, E>,
    ) -> Result<Vec<u64>, E> {
        let mut times = Vec::with_capacity(samples as usize);
        let start = Instant::now();
        for number in 0..samples {
            let due = start + self.interval * number;
            let late = wait_until(due);
            let time = one()?;
            self.from_due.record(nanos(late + time));
            times.push(nanos(time));
        }
        Ok(times)
    }
}

/// Spins until `due`, and returns how much later it is.
fn wait_until(due: Instant) -> Duration {
    loop {
        let now = Instant::now();
        if now >= due {
            return now - due;
        }
        std::hint::spin_loop();
    }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use super::*;

    #[test]
    fn a_stall_delays_all_samples_that_were_due_meanwhile() {
        let mut sampler = Sampler { interval: Duration::from_millis(1), ..Sampler::default() };
        let mut number = 0;
        let times = sampler.take(20, || {
            number += 1;
            if number == 5 {
                std::thread::sleep(Duration::from_millis(10));
                return Ok::<_, Infallible>(Duration::from_millis(10));
            }
            Ok(Duration::ZERO)
        });
        let stalled = |times: &[u64]| times.iter().filter(|&&time| time > 4_000_000).count();
        assert_eq!(stalled(&times.unwrap()), 1);
        assert!(sampler.from_due.at(0.75) > 1_000_000, "{:?}", sampler.from_due.json());
    }
}
