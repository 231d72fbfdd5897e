//! The requests, which every client sends in its own protocol.

use rialto_site::Random;

/// A request. Others name it by its number, which counts from 0.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Step {
    pub(crate) number: usize,
    /// The side of the order that it enters or names.
    pub(crate) is_buy: bool,
    pub(crate) action: Action,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Action {
    Enter { shares: u32, cents: u64, is_immediate: bool },
    Replace { of: usize, shares: u32, cents: u64 },
    Cancel { of: usize },
    Status { of: usize },
}

pub(crate) fn price(cents: u64) -> String {
    format!("{}.{:02}", cents / 100, cents % 100)
}

/// Most requests name an order or replace right before them, whose answer is still under way.
pub(crate) fn random(random: &mut Random, count: usize) -> Vec<Step> {
    let (mut steps, mut orders) = (Vec::new(), Vec::<Step>::new());
    for number in 0..count {
        let reach = [1, 2, 3, 25][random.below(4)].min(orders.len());
        let named = (reach > 0).then(|| orders[orders.len() - 1 - random.below(reach)]);
        let named = named.filter(|_| random.below(5) < 3);
        let is_buy = named.map_or_else(|| random.below(2) == 0, |named| named.is_buy);
        let shares = 10 * u32::try_from(1 + random.below(20)).unwrap();
        let cents = if is_buy { 2_496 } else { 2_499 } + random.next_u64() % 6;
        let action = match (named.map(|named| named.number), random.below(6)) {
            (None, kind) => Action::Enter { shares, cents, is_immediate: kind == 0 },
            (Some(of), 0..3) => Action::Replace { of, shares, cents },
            (Some(of), 3..5) => Action::Cancel { of },
            (Some(of), _) => Action::Status { of },
        };
        let step = Step { number, is_buy, action };
        if matches!(action, Action::Enter { .. } | Action::Replace { .. }) {
            orders.push(step);
        }
        steps.push(step);
    }
    steps
}
