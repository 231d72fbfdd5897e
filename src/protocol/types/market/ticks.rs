//! Tick sizes that depend on the price: tick tables, and rounding to their ticks.

use zerocopy::FromZeros as _;

use crate::types::Price;
use crate::types::layout::layout;

layout! {
    /// Tick sizes by price, as records store them. Each step reaches from its first price to the
    /// first price of the next step.
    #[derive(Default, PartialEq, Eq)]
    pub struct TickTable {
        /// The first price of each step.
        from: [u32; Self::STEPS_MAX],
        /// The tick of each step: its digits, then the number of zeroes that follow them, so 253
        /// is 25,000. 0 = the table has no such step.
        ticks: [u16; Self::STEPS_MAX],
    }
}

/// A step of a [`TickTable`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TickStep {
    /// The first price of the step.
    pub from: Price,
    /// Prices of the step are multiples of this.
    pub tick: u64,
}

/// Why steps are no [`TickTable`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum TickError {
    /// There are no steps, or too many.
    #[error("must have 1 to {} steps", TickTable::STEPS_MAX)]
    Count,
    /// The step with this index begins at a wrong price.
    #[error("the first step must begin at 0, and every other above the step before it")]
    Order(usize),
    /// The step with this index has a tick that a table cannot store.
    #[error("the tick must be above zero and have at most three significant digits")]
    Tick(usize),
    /// The step with this index begins between two ticks.
    #[error("must begin at a multiple of its own tick and of the tick before it")]
    Boundary(usize),
}

impl TickTable {
    /// The most steps of a table. Those of the European Union have 19.
    pub const STEPS_MAX: usize = 20;
    /// No table: one tick size holds for all prices.
    pub const NONE: Self = Self { from: [0; Self::STEPS_MAX], ticks: [0; Self::STEPS_MAX] };

    /// The table with these steps.
    ///
    /// # Errors
    /// The first rule that the steps break.
    pub fn new(steps: &[TickStep]) -> Result<Self, TickError> {
        if !(1..=Self::STEPS_MAX).contains(&steps.len()) {
            return Err(TickError::Count);
        }
        let mut table = Self::new_zeroed();
        for (index, &TickStep { from, tick }) in steps.iter().enumerate() {
            let before = steps[..index].last();
            let rises = before.map_or(from.0 == 0, |before| from > before.from);
            let first = u32::try_from(from.0).ok().filter(|_| rises && from <= Price::MAX);
            table.from[index] = first.ok_or(TickError::Order(index))?;
            table.ticks[index] = encode(tick).ok_or(TickError::Tick(index))?;
            // So rounding a price to the tick of its step gives a price of the table.
            let ticks = [tick, before.map_or(tick, |before| before.tick)];
            if !ticks.iter().all(|&tick| from.0.is_multiple_of(tick)) {
                return Err(TickError::Boundary(index));
            }
        }
        Ok(table)
    }

    /// The steps, from the lowest prices on.
    pub fn steps(&self) -> impl Iterator<Item = TickStep> {
        let steps = self.from.iter().zip(self.ticks).take_while(|&(_, code)| code != 0);
        steps.map(|(&from, code)| TickStep { from: Price(from.into()), tick: decode(code) })
    }

    /// Whether [`TickTable::new`] makes these bytes. Check a table from a command with it.
    #[must_use]
    pub fn is_sound(&self) -> bool {
        Self::new(&self.steps().collect::<Vec<_>>()).as_ref() == Ok(self)
    }

    /// Whether every tick is a multiple of `tick_size`, as that of an instrument must be.
    #[must_use]
    pub fn suits(&self, tick_size: u64) -> bool {
        self.steps().all(|step| step.tick.is_multiple_of(tick_size))
    }
}

fn encode(tick: u64) -> Option<u16> {
    if !(1..=Price::MAX.0).contains(&tick) {
        return None;
    }
    let mut digits = tick;
    let mut zeroes = 0;
    while digits.is_multiple_of(10) {
        digits /= 10;
        zeroes += 1;
    }
    u16::try_from(digits * 10 + zeroes).ok().filter(|_| digits < 1_000)
}

#[inline]
fn decode(code: u16) -> u64 {
    u64::from(code / 10) * 10_u64.pow((code % 10).into())
}

/// The prices that an instrument allows: those of its table, or without one the multiples of its
/// tick size.
#[derive(Clone, Copy, Debug)]
pub struct Ticks<'a> {
    size: u64,
    table: &'a TickTable,
}

impl<'a> Ticks<'a> {
    /// The ticks of an instrument with this tick size and this sound table, or
    /// [`TickTable::NONE`].
    #[must_use]
    #[inline]
    pub fn new(tick_size: u64, table: &'a TickTable) -> Self {
        Self { size: tick_size.clamp(1, Price::MAX.0), table }
    }

    /// The table.
    #[must_use]
    pub const fn table(self) -> &'a TickTable {
        self.table
    }

    /// The step that has this price, and the step's last price unit.
    #[must_use]
    #[inline]
    pub fn step(self, price: Price) -> (TickStep, Price) {
        let mut from = 0;
        let mut code = 0;
        let mut last = Price::MAX;
        for (&next, &next_code) in self.table.from.iter().zip(&self.table.ticks) {
            if next_code == 0 {
                break;
            }
            if u64::from(next) > price.0 {
                last = Price(u64::from(next) - 1);
                break;
            }
            from = next;
            code = next_code;
        }
        let tick = if code == 0 { self.size } else { decode(code).max(1) };
        (TickStep { from: Price(from.into()), tick }, last)
    }

    /// The tick size at this price, which is the distance from an allowed price to the next.
    #[must_use]
    #[inline]
    pub fn at(self, price: Price) -> u64 {
        self.step(price).0.tick
    }

    /// Whether the price is on a tick.
    #[must_use]
    #[inline]
    pub fn allows(self, price: Price) -> bool {
        price.0.is_multiple_of(self.at(price))
    }

    /// The lowest price above zero.
    #[must_use]
    #[inline]
    pub fn first(self) -> Price {
        Price(self.at(Price(0)))
    }

    /// Rounds down to a tick; zero below the first.
    #[must_use]
    #[inline]
    pub fn floor(self, price: Price) -> Price {
        Price(price.0 - price.0 % self.at(price))
    }

    /// Rounds up to a tick.
    #[must_use]
    #[inline]
    pub fn ceil(self, price: Price) -> Price {
        Price(price.0.next_multiple_of(self.at(price)))
    }

    /// Rounds to the nearest tick; of two equally near, the higher.
    #[must_use]
    pub fn nearest(self, price: Price) -> Price {
        let below = self.floor(price);
        let above = self.ceil(price);
        if price.0 - below.0 < above.0 - price.0 { below } else { above }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn table(steps: &[(u64, u64)]) -> Result<TickTable, TickError> {
        let steps = steps.iter().map(|&(from, tick)| TickStep { from: Price(from), tick });
        TickTable::new(&steps.collect::<Vec<_>>())
    }

    #[test]
    fn steps_must_rise_from_zero_and_meet_on_ticks() {
        assert_eq!(table(&[]), Err(TickError::Count));
        let many: Vec<_> = (0..21).map(|step| (step * 10, 1)).collect();
        assert_eq!(table(&many), Err(TickError::Count));
        assert_eq!(table(&many[..20]).unwrap().steps().count(), 20);
        assert_eq!(table(&[(1, 1)]), Err(TickError::Order(0)));
        assert_eq!(table(&[(0, 1), (10, 5), (10, 10)]), Err(TickError::Order(2)));
        assert_eq!(table(&[(0, 0)]), Err(TickError::Tick(0)));
        assert_eq!(table(&[(0, 1), (1_001, 1_001)]), Err(TickError::Tick(1)));
        assert_eq!(table(&[(0, 1), (12, 5)]), Err(TickError::Boundary(1)));
        assert_eq!(table(&[(0, 2), (15, 5)]), Err(TickError::Boundary(1)));
        assert!(table(&[(0, 625), (1_000_000_000, 1_000_000_000)]).unwrap().is_sound());
        assert!(!TickTable::NONE.is_sound());
    }

    proptest! {
        #[test]
        fn rounding_finds_the_neighbours_in_a_list_of_all_prices(price in 0_u64..400) {
            let table = table(&[(0, 2), (20, 5), (100, 25), (200, 10)]).unwrap();
            let ticks = Ticks::new(1, &table);
            let all = (0..20).step_by(2).chain((20..100).step_by(5));
            let all = all.chain((100..200).step_by(25)).chain((200..=400).step_by(10));
            let all: Vec<Price> = all.map(Price).collect();
            let price = Price(price);
            prop_assert_eq!(ticks.allows(price), all.contains(&price));
            prop_assert_eq!(Some(&ticks.floor(price)), all.iter().rfind(|&&at| at <= price));
            prop_assert_eq!(Some(&ticks.ceil(price)), all.iter().find(|&&at| at >= price));
            let nearest = all.iter().rev().min_by_key(|at| at.0.abs_diff(price.0));
            prop_assert_eq!(Some(&ticks.nearest(price)), nearest);
        }
    }
}
