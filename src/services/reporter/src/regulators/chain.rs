//! Checks that the events of every order of a day lead from its entry to its end without a gap: the
//! shares left after each event follow from those before it.

use std::collections::HashMap;

use super::{Day, parameters};
use crate::answer::Record;
use crate::question::Statement;
use crate::{Location, ReportError};

/// The open orders at a point of the day. Only these are in memory.
#[derive(Debug, Default)]
pub(super) struct Chains {
    /// Shares left, by order.
    open: HashMap<i64, i64>,
    /// The first gap: its order, and what is wrong.
    broken: Option<(i64, String)>,
    /// The number of gaps.
    gaps: u64,
}

/// The events of a day that change the shares left of an order, in the order of the log.
pub(super) fn statement(day: &Day) -> Statement {
    let text = "SELECT order_number AS sequence, order_number, 'entered' AS action, quantity, \
                    CASE WHEN order_state = 'D' THEN 0 ELSE quantity END AS leaves, replaces \
                FROM orders WHERE day = $1 AND order_number > $2 AND order_number <= $3 \
                UNION ALL \
                SELECT sequence, order_number, 'executed', quantity, leaves, 0 \
                FROM executions WHERE day = $1 AND sequence > $2 AND sequence <= $3 \
                UNION ALL \
                SELECT sequence, order_number, action, quantity, leaves, 0 \
                FROM order_events WHERE day = $1 AND sequence > $2 AND sequence <= $3 \
                    AND action IN ('canceled', 'self_match_canceled', 'modified') \
                ORDER BY sequence";
    Statement { text: text.to_owned(), parameters: parameters(day) }
}

impl Chains {
    pub(super) fn take(&mut self, row: &Record<'_>) {
        let [sequence, order, quantity, leaves] =
            ["sequence", "order_number", "quantity", "leaves"].map(|name| row.integer(name));
        let action = row.text("action");
        if action == "entered" {
            let replaced = row.integer("replaces");
            if replaced != 0 && self.open.remove(&replaced).is_none() {
                let what = format!("order {order} replaced it, but it was not open");
                self.note(replaced, what);
            }
            if leaves > 0 {
                self.open.insert(order, leaves);
            }
            return;
        }
        let expected = match self.open.get(&order) {
            None => {
                self.note(order, format!("it was {action} by event {sequence}, but was not open"));
                return;
            }
            // A client may only take shares away.
            Some(&before) if action == "modified" => leaves.min(before),
            Some(&before) => before - quantity,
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
            self.open.insert(order, leaves);
        }
    }

    /// Notes a gap. Later events of the order follow from the wrong number of shares, so only the
    /// first gap is described.
    fn note(&mut self, order: i64, what: String) {
        self.gaps += 1;
        self.broken.get_or_insert((order, what));
    }

    /// Ends the day, which no order outlives.
    pub(super) fn finish(mut self, database: &Location) -> Result<(), ReportError> {
        if let Some((&order, leaves)) = self.open.iter().min() {
            let what = format!("{leaves} shares are left at the end of the day");
            self.gaps += self.open.len() as u64 - 1;
            self.note(order, what);
        }
        let Some((order, what)) = self.broken else { return Ok(()) };
        let (order, gaps) = (order.cast_unsigned(), self.gaps);
        Err(ReportError::BrokenChain { database: database.clone(), order, what, gaps })
    }
}
