//! Random requests, which every client sends in its own protocol.

use std::collections::VecDeque;

use rialto_runtime::rng::Rng;
use twox_hash::XxHash3_64;

/// Requests name one of this many latest orders.
const REACH: usize = 25;

/// Each `user` of a seed gets other numbers.
pub(crate) fn random_for(seed: u64, user: &str) -> Rng {
    Rng::new(XxHash3_64::oneshot_with_seed(seed, user.as_bytes()))
}

/// A request. Others name it by its number, which counts from 1.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Step {
    pub(crate) number: u32,
    /// The side of the order that it enters or names.
    pub(crate) is_buy: bool,
    pub(crate) action: Action,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Action {
    Enter { shares: u32, cents: u64, is_immediate: bool },
    Replace { of: u32, shares: u32, cents: u64 },
    Cancel { of: u32 },
    Status { of: u32 },
}

/// As a bid, an order that no trade reaches.
pub(crate) const RESTING: Action = Action::Enter { shares: 10, cents: 2_400, is_immediate: false };

impl Step {
    /// Whether the step makes an order if it is accepted.
    pub(crate) const fn makes_order(&self) -> bool {
        matches!(self.action, Action::Enter { .. } | Action::Replace { .. })
    }
}

/// The client order id of a step.
pub(crate) fn id(step: u32) -> String {
    format!("s{step}")
}

/// The step that has this client order id.
pub(crate) fn step_of(id: &str) -> Option<u32> {
    id.strip_prefix('s')?.parse().ok()
}

pub(crate) fn price(cents: u64) -> String {
    format!("{}.{:02}", cents / 100, cents % 100)
}

/// The endless requests of one client.
#[derive(Debug)]
pub(crate) struct Script {
    random: Rng,
    steps: u32,
    /// The latest steps that make orders, newest first.
    orders: VecDeque<Step>,
}

impl Script {
    pub(crate) fn new(seed: u64, client: &str) -> Self {
        Self { random: random_for(seed, client), steps: 0, orders: VecDeque::new() }
    }

    /// Requests to send without waiting for answers: mostly a few, now and then thirty.
    pub(crate) fn burst(&mut self) -> Vec<Step> {
        let count = if self.random.index(30) == 0 { 30 } else { 1 + self.random.index(2) };
        (0..count).map(|at| self.step(at == 0)).collect()
    }

    /// An order that trades with the one before or after it, so that the book does not grow.
    pub(crate) const fn matching_order(&mut self) -> Step {
        self.steps += 1;
        let action = Action::Enter { shares: 100, cents: 2_500, is_immediate: false };
        Step { number: self.steps, is_buy: self.steps.is_multiple_of(2), action }
    }

    /// Most requests name an order or replace right before them, whose answer is still under way.
    fn step(&mut self, is_new_order: bool) -> Step {
        let Self { random, steps, orders } = self;
        let reach = random.pick(&[1, 2, 3, REACH]).min(orders.len());
        let named = (!is_new_order && random.index(5) < 4).then(|| orders[random.index(reach)]);
        let is_buy = named.map_or_else(|| random.index(2) == 0, |named| named.is_buy);
        let shares = 10 * u32::try_from(1 + random.index(20)).expect("at most 20");
        let cents = if is_buy { 2_496 } else { 2_499 } + random.index(6) as u64;
        let action = match (named.map(|named| named.number), random.index(6)) {
            (None, kind) => Action::Enter { shares, cents, is_immediate: kind == 0 },
            (Some(of), 0..3) => Action::Replace { of, shares, cents },
            (Some(of), 3..5) => Action::Cancel { of },
            (Some(of), _) => Action::Status { of },
        };
        *steps += 1;
        let step = Step { number: *steps, is_buy, action };
        if step.makes_order() {
            orders.push_front(step);
            orders.truncate(REACH);
        }
        step
    }
}
