//! Checks that the events of every order of a day lead from its entry to its end without a gap: the
//! shares left after each event follow from those before it.
//!
//! An order with a last date may outlive its day. Then the next day must cancel it in the night, or
//! carry it with the shares that were left.

use std::collections::HashMap;

use super::Day;
use crate::answer::{Record, Value};
use crate::question::Statement;
use crate::{Location, ReportError};

/// The open orders at a point of the day. Only these are in memory.
#[derive(Debug, Default)]
pub(super) struct Chains {
    /// By order: the shares left, and whether it may outlive this day.
    open: HashMap<i64, (i64, bool)>,
    /// The first gap: its order, and what is wrong.
    broken: Option<(i64, String)>,
    /// The number of gaps.
    gaps: u64,
}

/// The orders that the day before has parked, as if they entered with the shares that were left.
/// Then the events of the day that change the shares left of an order, in the order of the log.
const EVENTS: &str = "SELECT o.order_number AS sequence, o.order_number, 'entered' AS action,
        o.quantity, COALESCE((
            SELECT MIN(l.leaves) FROM (
                SELECT leaves FROM executions WHERE order_number = o.order_number AND day = $5
                UNION ALL
                SELECT leaves FROM order_events WHERE order_number = o.order_number AND day = $5
                    AND action IN ('canceled', 'self_match_canceled', 'modified')
                UNION ALL
                SELECT 0 FROM orders WHERE replaces = o.order_number AND replaces <> 0 AND day = $5
            ) l
        ), o.quantity) AS leaves, 0 AS replaces, 0 AS first_order, 0 AS lasts
    FROM orders o LEFT JOIN order_conditions c ON c.order_number = o.order_number
    WHERE o.day = $5 AND o.order_number > (SELECT start_sequence FROM days WHERE day = $5)
        AND o.order_number <= $2 AND o.order_state <> 'D'
        AND (c.last_date <> 0 OR c.expires <> 0 OR o.cross_type = 'C')
    UNION ALL
    SELECT o.order_number, o.order_number, 'entered', o.quantity,
        CASE WHEN o.order_state = 'D' THEN 0 ELSE o.quantity END, o.replaces,
        COALESCE(c.first_order, o.order_number),
        CASE WHEN c.last_date >= $4 OR c.expires <> 0 OR o.cross_type = 'C' THEN 1 ELSE 0 END
    FROM orders o LEFT JOIN order_conditions c ON c.order_number = o.order_number
    WHERE o.day = $1 AND o.order_number > $2 AND o.order_number <= $3
    UNION ALL
    SELECT sequence, order_number, 'executed', quantity, leaves, 0, 0, 0
    FROM executions WHERE day = $1 AND sequence > $2 AND sequence <= $3
    UNION ALL
    SELECT sequence, order_number, action, quantity, leaves, 0, 0, 0
    FROM order_events WHERE day = $1 AND sequence > $2 AND sequence <= $3
        AND action IN ('canceled', 'self_match_canceled', 'modified')
    ORDER BY sequence";

pub(super) fn statement(day: &Day) -> Statement {
    let parameters = [day.number, day.events.0, day.events.1, day.date, day.number - 1];
    Statement { text: EVENTS.to_owned(), parameters: parameters.map(Value::Integer).to_vec() }
}

impl Chains {
    pub(super) fn take(&mut self, row: &Record<'_>) {
        let [sequence, order, quantity, leaves] =
            ["sequence", "order_number", "quantity", "leaves"].map(|name| row.integer(name));
        let action = row.text("action");
        if action == "entered" {
            let replaced = row.integer("replaces");
            match self.open.remove(&replaced) {
                None if replaced != 0 => {
                    self.note(replaced, format!("order {order} replaced it, but it was not open"));
                }
                Some((left, _)) if left != quantity && row.integer("first_order") != order => {
                    let what = format!(
                        "order {order} continues it with {quantity} shares, but {left} were left"
                    );
                    self.note(replaced, what);
                }
                _ => {}
            }
            if leaves > 0 {
                self.open.insert(order, (leaves, row.integer("lasts") == 1));
            }
            return;
        }
        let expected = match self.open.get(&order) {
            None => {
                self.note(order, format!("it was {action} by event {sequence}, but was not open"));
                return;
            }
            // A client may only take shares away.
            Some(&(before, _)) if action == "modified" => leaves.min(before),
            Some(&(before, _)) => before - quantity,
        };
        if leaves != expected {
            let what = format!(
                "event {sequence} ({action}) leaves {leaves} shares, but {expected} follow from \
                 the events before"
            );
            self.note(order, what);
        }
        if leaves == 0 {
            self.open.remove(&order);
        } else {
            self.open.entry(order).and_modify(|open| open.0 = leaves);
        }
    }

    /// Notes a gap. Later events of the order follow from the wrong number of shares, so only the
    /// first gap is described.
    fn note(&mut self, order: i64, what: String) {
        self.gaps += 1;
        self.broken.get_or_insert((order, what));
    }

    /// Ends the day, which only orders with a last date outlive.
    pub(super) fn finish(mut self, database: &Location) -> Result<(), ReportError> {
        self.open.retain(|_, (_, lasts)| !*lasts);
        if let Some((&order, (leaves, _))) = self.open.iter().min() {
            let what = format!("{leaves} shares are left at the end of the day");
            self.gaps += self.open.len() as u64 - 1;
            self.note(order, what);
        }
        let Some((order, what)) = self.broken else { return Ok(()) };
        let (order, gaps) = (order.cast_unsigned(), self.gaps);
        Err(ReportError::BrokenChain { database: database.clone(), order, what, gaps })
    }
}
