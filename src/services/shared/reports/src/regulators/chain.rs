//! Checks that the events of every order of a day lead from its entry to its end without a gap: the
//! shares left after each event follow from those before it.
//!
//! An order with a last date may outlive its day. Then the next day must cancel it in the night, or
//! carry it with the shares that were left.

use std::collections::HashMap;
use std::rc::Rc;

use rialto_protocol::types::{Nanos, OrderRef, OrderState, Quantity};

use crate::rows::{ConditionsRow, OrderRow};
use crate::{Location, ReportError};

/// An order as it entered.
#[derive(Debug)]
pub(super) struct Order {
    pub(super) row: OrderRow,
    pub(super) conditions: ConditionsRow,
    pub(super) identifier: Option<String>,
}

impl Order {
    pub(super) fn is_dead(&self) -> bool {
        self.row.order_state.0 == OrderState::Dead.byte()
    }
}

#[derive(Debug)]
struct Open {
    order: Rc<Order>,
    leaves: i64,
    /// With the shares of the orders that it replaced.
    executed: u32,
}

/// The open orders at a point of the day. Only these are in memory.
#[derive(Debug, Default)]
pub(super) struct Chains {
    open: HashMap<u64, Open>,
    /// The first gap: its order, and what is wrong.
    broken: Option<(u64, String)>,
    gaps: u64,
}

impl Chains {
    /// Returns the order that it replaces.
    pub(super) fn enter(&mut self, order: &Rc<Order>) -> Option<Rc<Order>> {
        let number = order.row.order_number;
        let replaced = order.row.replaces.0;
        let leaves = i64::from(order.row.quantity.0);
        if leaves > 0 && !order.is_dead() {
            let executed = order.row.executed_before.0;
            self.open.insert(number, Open { order: Rc::clone(order), leaves, executed });
        }
        if replaced == 0 {
            return None;
        }
        let Some(Open { order: prior, leaves: left, .. }) = self.open.remove(&replaced) else {
            self.record_gap(replaced, format!("order {number} replaced it, but it was not open"));
            return None;
        };
        if left != leaves && ![0, number].contains(&order.conditions.first_order) {
            let what =
                format!("order {number} continues it with {leaves} shares, but {left} were left");
            self.record_gap(replaced, what);
        }
        Some(prior)
    }

    /// Follows an event. Returns its order, and the shares executed so far.
    pub(super) fn follow(
        &mut self,
        (sequence, action): (u64, &str),
        OrderRef(number): OrderRef,
        [quantity, leaves]: [Quantity; 2],
    ) -> Option<(Rc<Order>, u32)> {
        let Some(open) = self.open.get_mut(&number) else {
            self.record_gap(
                number,
                format!("it was {action} by event {sequence}, but was not open"),
            );
            return None;
        };
        if action == "executed" {
            open.executed = open.executed.saturating_add(quantity.0);
        }
        let found = Some((Rc::clone(&open.order), open.executed));
        let leaves = i64::from(leaves.0);
        let expected = match action {
            "restated" => return found,
            // A client may only take shares away.
            "modified" => leaves.min(open.leaves),
            _ => open.leaves - i64::from(quantity.0),
        };
        open.leaves = leaves;
        if leaves != expected {
            let what = format!(
                "event {sequence} ({action}) leaves {leaves} shares, but {expected} follow from \
                 the events before"
            );
            self.record_gap(number, what);
        }
        if leaves == 0 {
            self.open.remove(&number);
        }
        found
    }

    /// Notes a gap. Later events of the order follow from the wrong number of shares, so only the
    /// first gap is described.
    fn record_gap(&mut self, order: u64, what: String) {
        self.gaps += 1;
        self.broken.get_or_insert((order, what));
    }

    /// Ends the `day` of this `date`. The orders that it has parked stay.
    pub(super) fn end_day(
        &mut self,
        day: u64,
        date: u32,
        database: &Location,
    ) -> Result<(), ReportError> {
        let lasts = |Order { row, conditions, .. }: &Order| {
            let has_time = conditions.last_date >= date || conditions.expires != Nanos::ZERO;
            row.day == day && (has_time || row.cross_type.0 == b'C')
        };
        let left = self.open.extract_if(|_, open| !lasts(&open.order));
        let mut left: Vec<_> = left.map(|(order, open)| (order, open.leaves)).collect();
        left.sort_unstable();
        for (order, leaves) in left {
            self.record_gap(order, format!("{leaves} shares are left at the end of the day"));
        }
        let gaps = std::mem::take(&mut self.gaps);
        let Some((order, what)) = self.broken.take() else { return Ok(()) };
        Err(ReportError::BrokenChain { database: database.clone(), order, what, gaps })
    }
}
