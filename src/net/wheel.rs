//! A timer wheel with at most one timer for each connection slot. Arming a timer and finding a due
//! one take constant time.
//!
//! A timer may be due too early, but never late by more than a tick. So postponing a deadline needs
//! no call: the owner checks when the timer is due, and arms it again. A jump of the clock costs at
//! most one turn of the wheel.

use rialto_protocol::types::Nanos;

/// Timers by connection slot.
#[derive(Debug)]
pub struct Wheel {
    /// The first slot in each bucket's list.
    heads: Vec<u32>,
    timers: Vec<Timer>,
    /// The last tick whose timers were all returned.
    cursor: u64,
}

#[derive(Clone, Copy, Debug)]
struct Timer {
    /// The tick at which the timer is due; [`UNARMED`] if there is none.
    tick: u64,
    previous: u32,
    next: u32,
}

/// Length of a tick, which is the precision of all timers.
const TICK: Nanos = Nanos::from_millis(1);
/// Ticks in one turn of the wheel. Timers with a later deadline are due after one turn, and must
/// then be armed again.
const TURN: u64 = 4096;
const NONE: u32 = u32::MAX;
const UNARMED: u64 = u64::MAX;

const fn bucket(tick: u64) -> usize {
    (tick % TURN) as usize
}

impl Timer {
    const UNARMED: Self = Self { tick: UNARMED, previous: NONE, next: NONE };
}

impl Wheel {
    /// Creates a wheel for `slots` timers that starts at `now`.
    #[must_use]
    pub fn new(slots: usize, now: Nanos) -> Self {
        Self {
            heads: vec![NONE; bucket(TURN - 1) + 1],
            timers: vec![Timer::UNARMED; slots],
            cursor: now.0 / TICK.0,
        }
    }

    /// Makes room for at least `slots` timers.
    pub fn grow(&mut self, slots: usize) {
        self.timers.resize(self.timers.len().max(slots), Timer::UNARMED);
    }

    /// Makes sure that `slot`'s timer is due at `deadline`, rounded up to a tick, or earlier.
    pub fn arm(&mut self, slot: u32, deadline: Nanos) {
        let tick = deadline.0.div_ceil(TICK.0).clamp(self.cursor + 1, self.cursor + TURN - 1);
        if self.timers[slot as usize].tick <= tick {
            return;
        }
        self.cancel(slot);
        let head = &mut self.heads[bucket(tick)];
        let next = *head;
        *head = slot;
        self.timers[slot as usize] = Timer { tick, previous: NONE, next };
        if next != NONE {
            self.timers[next as usize].previous = slot;
        }
    }

    /// Removes `slot`'s timer.
    pub(crate) fn cancel(&mut self, slot: u32) {
        let Timer { tick, previous, next } = self.timers[slot as usize];
        if tick == UNARMED {
            return;
        }
        match previous {
            NONE => self.heads[bucket(tick)] = next,
            _ => self.timers[previous as usize].next = next,
        }
        if next != NONE {
            self.timers[next as usize].previous = previous;
        }
        self.timers[slot as usize].tick = UNARMED;
    }

    /// The next slot whose timer is due at `now`. The timer is removed. Call this until it returns
    /// `None`.
    ///
    /// All calls together walk at most one turn, because every timer is due less than a turn after
    /// the cursor.
    #[inline]
    pub fn due(&mut self, now: Nanos) -> Option<u32> {
        let tick = now.0 / TICK.0;
        if self.cursor < tick { self.due_until(tick) } else { None }
    }

    /// Moves the cursor towards the tick `now`, as far as the first timer.
    fn due_until(&mut self, now: u64) -> Option<u32> {
        self.cursor = self.cursor.max(now.saturating_sub(TURN));
        while self.cursor < now {
            let slot = self.heads[bucket(self.cursor + 1)];
            if slot != NONE {
                self.cancel(slot);
                return Some(slot);
            }
            self.cursor += 1;
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> Nanos {
        Nanos::from_millis(millis)
    }

    fn due(wheel: &mut Wheel, millis: u64) -> Vec<u32> {
        let mut slots: Vec<u32> = std::iter::from_fn(|| wheel.due(at(millis))).collect();
        slots.sort_unstable();
        slots
    }

    #[test]
    fn timers_are_due_once_at_their_tick() {
        let mut wheel = Wheel::new(4, at(1000));
        wheel.arm(0, at(1010));
        wheel.arm(1, at(1010));
        wheel.arm(2, at(1020));
        assert!(due(&mut wheel, 1009).is_empty());
        assert_eq!(due(&mut wheel, 1010), [0, 1]);
        assert_eq!(due(&mut wheel, 1030), [2]);
        assert!(due(&mut wheel, 9000).is_empty());
    }

    #[test]
    fn only_an_earlier_deadline_replaces_the_current_one() {
        let mut wheel = Wheel::new(2, at(0));
        wheel.arm(0, at(50));
        wheel.arm(0, at(10));
        wheel.arm(1, at(10));
        wheel.arm(1, at(50));
        assert_eq!(due(&mut wheel, 10), [0, 1]);
        assert!(due(&mut wheel, 60).is_empty());
    }

    #[test]
    fn cancelling_a_timer_keeps_others_in_its_bucket() {
        for gone in 0..3 {
            let mut wheel = Wheel::new(3, at(0));
            for slot in 0..3 {
                wheel.arm(slot, at(7));
            }
            wheel.cancel(gone);
            wheel.cancel(gone);
            let left: Vec<u32> = (0..3).filter(|&slot| slot != gone).collect();
            assert_eq!(due(&mut wheel, 7), left);
        }
    }

    #[test]
    fn after_a_jump_of_the_clock_each_timer_is_due_once() {
        let mut wheel = Wheel::new(1, at(0));
        wheel.grow(3);
        for (slot, millis) in [(0, 1), (1, 700), (2, 4_000)] {
            wheel.arm(slot, at(millis));
        }
        let years = 1_000_000_000_000;
        assert_eq!(due(&mut wheel, years), [0, 1, 2]);
        wheel.arm(1, at(years + 5));
        assert!(due(&mut wheel, years + 4).is_empty());
        assert_eq!(due(&mut wheel, years + 5), [1]);
    }

    #[test]
    fn distant_deadlines_are_due_after_a_turn_and_past_ones_at_the_next_tick() {
        let mut wheel = Wheel::new(2, at(0));
        wheel.arm(0, at(100_000));
        assert_eq!(due(&mut wheel, TURN), [0]);
        wheel.arm(1, at(3));
        assert!(due(&mut wheel, TURN).is_empty());
        assert_eq!(due(&mut wheel, TURN + 1), [1]);
    }
}
