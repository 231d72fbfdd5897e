//! Timers that are due: before a command is applied, all timers up to its log time fire, the
//! earliest first.
//!
//! At equal times, timers of phases fire first, then the ends of ports' grace periods, then the
//! expiries of orders. Each kind fires by number, older orders before younger ones. Orders expire
//! in every phase.

pub(crate) mod queue;

use rialto_protocol::types::{Nanos, OrderHandle, OrderRef, PortId};

use crate::Engine;
use crate::events::EventSink;
use crate::order_manager::OpenOrder;
use crate::timers::queue::TimerQueue;

/// The deadlines of ports and orders. The timers of phases are kept apart.
#[derive(Debug)]
pub(crate) struct Deadlines {
    /// Ends of disconnect grace periods, by port.
    pub(crate) grace: TimerQueue,
    /// Expiries of orders, and the next moves of triggered stop orders, by handle.
    pub(crate) expiry: TimerQueue,
}

impl Deadlines {
    /// Creates the queues for up to this many ports and resting orders.
    pub(crate) fn new(ports: u32, orders: u32) -> Self {
        Self { grace: TimerQueue::new(ports), expiry: TimerQueue::sparse(orders) }
    }
}

impl Engine {
    /// The log time at which the next timer is due.
    #[inline(always)]
    pub(crate) fn next_due(&self) -> Nanos {
        let Deadlines { grace, expiry } = &self.deadlines;
        self.phases.timers.next().min(grace.next()).min(expiry.next())
    }

    /// The log time at which the engine needs a tick, unless another command comes first.
    #[must_use]
    pub fn next_wake(&self) -> Nanos {
        if self.conditional.is_busy { self.now } else { self.next_due() }
    }

    /// Fires the timers that are due at the current log time.
    pub(crate) fn fire_due_timers(&mut self, out: &mut dyn EventSink) {
        loop {
            let first = self.next_due();
            // Timers wait until all of yesterday's orders are carried over, or an auction would
            // run with only some of them.
            if first > self.now || self.is_carrying() {
                return;
            }
            let Deadlines { grace, expiry } = &mut self.deadlines;
            if let Some(timer) = self.phases.timers.pop_due(first) {
                self.fire_phase_timer(timer, out);
            } else if let Some(port) = grace.pop_due(first) {
                self.end_grace(PortId(port), out);
            } else if let Some(order) = expiry.pop_due(first) {
                self.fire_order_timer(OrderHandle(order), out);
            } else {
                return;
            }
        }
    }

    /// Sets the expiry of an order that has begun to rest; a lifetime of 0 means that it has none.
    pub(crate) fn arm_expiry(&mut self, handle: OrderHandle, order: OrderRef, lifetime_s: u32) {
        if lifetime_s != 0 {
            let deadline = self.now.after(Nanos::from_secs(lifetime_s.into()));
            self.deadlines.expiry.arm_ranked(handle.0, order.0, deadline);
        }
    }

    /// Removes an order that has left the book, and its expiry.
    #[inline(always)]
    pub(crate) fn close_order(&mut self, handle: OrderHandle) {
        let &OpenOrder { expires, .. } = self.manager.orders.get(handle);
        if expires {
            self.end_timer(handle);
        }
        self.manager.close_order(handle);
    }

    #[cold]
    fn end_timer(&mut self, handle: OrderHandle) {
        self.deadlines.expiry.disarm(handle.0);
        let order = *self.manager.orders.get(handle);
        self.discard_ticket(&order);
    }
}
