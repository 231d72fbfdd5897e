//! A triggered stop-loss is sold if a bid within its limit stands long enough. The check shares no
//! rule with the engine, and sees for itself when an order is triggered.

use std::collections::{BTreeMap, BTreeSet};

use rialto_protocol::types::event::Event;
use rialto_protocol::types::{InstrumentId, Nanos, OrderRef, Phase, Price};

use super::super::world::World;
use crate::matching::BookSide;

/// Timers fire only with commands, so time counts in commands that are at least this far apart.
const LOOK: Nanos = Nanos::from_secs(15);
/// Within this many checks in continuous trading an order is sold, or comes closer to the bid.
const CHECKS_MAX: u32 = 4;
/// Reasons for which any order may end: the owner's wish, its lifetime, a suspension, a self-match,
/// a lost session, and the rules of a new day.
const FAIR_ENDS: &[u8] = b"UTEDQZAPNS";

#[derive(Clone, Copy, Debug)]
struct StopLoss {
    instrument: InstrumentId,
    stop: Price,
    limit: Price,
    is_triggered: bool,
    lowest: Price,
    checks: u32,
}

#[derive(Default)]
pub(super) struct StopLosses {
    open: BTreeMap<OrderRef, StopLoss>,
    looked: Nanos,
    /// The subjects that have a collar. It may limit a market order to its stop price.
    pub(super) collars: BTreeSet<&'static str>,
    /// Orders that were sold after their bid had been out of reach.
    pub(super) sold_late: u32,
}

impl StopLoss {
    fn has_a_bid(&self, world: &World) -> bool {
        let best = world.engine.books().levels(self.instrument, BookSide::Bids).next();
        self.is_triggered && best.is_some_and(|it| it.price >= self.limit)
    }
}

impl StopLosses {
    pub(super) fn learn(&mut self, world: &World, sequence: u64, event: &Event<'_>) {
        match event {
            // Without the options by which an owner declines some bids.
            Event::Accepted(e)
                if e.waits()
                    && (e.side, e.display, e.min_quantity.0) == (b'S', b'Y', 0)
                    && e.time_in_force != b'3'
                    && e.post_only != b'P' =>
            {
                let (instrument, stop) = (e.header.instrument, e.conditions().stop);
                let any =
                    if self.collars.is_empty() { Price((stop.0 * 9).div_ceil(10)) } else { stop };
                let limit = if e.price == Price::MARKET { any } else { e.price };
                let lowest = Price::MARKET;
                let order =
                    StopLoss { instrument, stop, limit, is_triggered: false, lowest, checks: 0 };
                self.open.insert(OrderRef(sequence), order);
            }
            Event::Replaced(e) => {
                let order = self.open.remove(&e.original).filter(|_| e.continues().is_some());
                let Some(mut order) = order else { return };
                assert_eq!(e.order_state, b'L', "{order:?} is given up");
                if !e.waits() && e.price < order.lowest {
                    (order.lowest, order.checks) = (e.price, order.checks.min(1));
                }
                self.open.insert(OrderRef(sequence), order);
            }
            Event::Executed(e) => {
                for order in self.open.values_mut() {
                    order.is_triggered |=
                        order.instrument == e.header.instrument && e.price <= order.stop;
                }
                if e.leaves.is_zero() && self.open.remove(&e.order).is_some_and(|it| it.checks > 0)
                {
                    self.sold_late += 1;
                }
            }
            Event::Canceled(e) if e.leaves.is_zero() => {
                let order = self.open.remove(&e.order).filter(|it| it.has_a_bid(world));
                assert!(order.is_none() || FAIR_ENDS.contains(&e.reason), "{order:?}: {e:?}");
            }
            Event::SelfMatchCanceled(e) if e.leaves.is_zero() => {
                self.open.remove(&e.order);
            }
            _ => {}
        }
    }

    pub(super) fn check(&mut self, world: &World) {
        let is_due = world.now.since(self.looked) >= LOOK;
        if is_due {
            self.looked = world.now;
        }
        for row in world.engine.order_manager().instruments.rows() {
            for order in self.open.values_mut().filter(|it| it.instrument == row.id) {
                let is_sellable = row.trading.phase == Phase::Continuous && order.has_a_bid(world);
                order.checks = if is_sellable { order.checks + u32::from(is_due) } else { 0 };
                assert!(order.checks <= CHECKS_MAX, "{order:?} is not sold");
            }
        }
    }
}
