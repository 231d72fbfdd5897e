//! Carries out a mass cancel by single cancels, while the gateway is behind and its OUCH session
//! has not begun.
//!
//! OUCH's Mass Cancel needs the next `UserRefNum`, which is known only at the end of the log. Until
//! then each matching order is canceled as it is read. The mass cancel itself follows, for the
//! orders that are left and for its report.

use std::collections::BTreeMap;

use rialto_broker::ledger::{Ledger, Order};
use rialto_net::RateLimit;
use rialto_protocol::types::{Nanos, OrderRef, PortId};

use crate::order_entry::mass_cancels::Scope;
use crate::order_entry::requests::{OuchOrder, RequestKey};

/// The sweeps of one session, by the keys of their mass cancels.
#[derive(Debug, Default)]
pub(crate) struct Sweeps {
    all: BTreeMap<RequestKey, Sweep>,
    /// Paces the cancels of all of them.
    limit: Option<RateLimit>,
}

#[derive(Debug)]
struct Sweep {
    scope: Scope,
    /// The matching orders up to this one have got their cancels in the current OUCH session.
    passed: OrderRef,
    /// The orders that its cancels have closed.
    canceled: u32,
}

impl Sweeps {
    /// Begins the sweep of a mass cancel, unless it has one. The node reads `messages_per_second`
    /// of a session, and half of that is left to the broker's own cancels.
    pub(crate) fn begin(&mut self, key: RequestKey, scope: Scope, messages_per_second: u32) {
        let rate = u64::from(messages_per_second / 2).max(1);
        self.limit.get_or_insert(RateLimit::new(rate, rate.div_ceil(5)));
        self.all.entry(key).or_insert(Sweep { scope, passed: OrderRef::NONE, canceled: 0 });
    }

    /// The orders of this port that a sweep must cancel now.
    pub(crate) fn advance(
        &mut self,
        key: RequestKey,
        ledger: &Ledger,
        port: PortId,
        now: Nanos,
    ) -> Vec<OuchOrder> {
        let mut targets = Vec::new();
        let Some((sweep, limit)) = self.all.get_mut(&key).zip(self.limit.as_mut()) else {
            return targets;
        };
        for order in ledger.open_orders_of_port(port, sweep.passed) {
            if sweep.scope.covers(order) {
                if !limit.take(now) {
                    break;
                }
                targets.push(OuchOrder::of(order));
            }
            sweep.passed = order.reference;
        }
        targets
    }

    /// An OUCH session was lost, perhaps with cancels.
    pub(crate) fn rewind(&mut self) {
        for sweep in self.all.values_mut() {
            sweep.passed = OrderRef::NONE;
        }
    }

    /// A single cancel has closed this order, and answers no request of the broker.
    pub(crate) fn count(&mut self, order: &Order) {
        if let Some(sweep) = self.all.values_mut().find(|sweep| sweep.scope.covers(order)) {
            sweep.canceled += 1;
        }
    }

    /// Ends the sweep of a request, if it has one. Returns the number of orders that it has closed.
    pub(crate) fn finish(&mut self, key: RequestKey) -> u32 {
        self.all.remove(&key).map_or(0, |sweep| sweep.canceled)
    }
}
