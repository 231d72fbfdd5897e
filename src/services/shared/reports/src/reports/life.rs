//! The events of an order, of the orders it replaced, and of those that replaced it.

use super::Reports;
use crate::ReportError;
use crate::answer::Columns;
use crate::days::Days;
use crate::question::{Span, Statement};
use crate::store::See;

const LINK: &str = "SELECT account, replaces, COALESCE((
        SELECT order_number FROM orders WHERE replaces = $1 AND replaces <> 0
    ), 0) AS successor, COALESCE((
        SELECT first_order FROM order_conditions WHERE order_number = $1
    ), order_number) AS first FROM orders WHERE order_number = $1";
const STEPS: &str = "SELECT l.order_number, l.sequence, l.time, l.action,
        COALESCE(n.symbol, i.symbol) AS symbol, l.side, l.price, i.price_decimals, l.quantity,
        l.leaves, l.reason, l.match_number, COALESCE(
            (SELECT receive_time FROM orders WHERE order_number = l.sequence),
            (SELECT receive_time FROM order_events WHERE sequence = l.sequence), 0
        ) AS receive_time
    FROM report_order_life l JOIN instruments i ON i.instrument = l.instrument
    LEFT JOIN symbols n ON n.instrument = l.instrument AND n.day = l.day
    WHERE l.order_number = $1 ORDER BY l.sequence";

/// An order of a chain, the days with its events, and its neighbours, or 0.
struct Link {
    number: u64,
    span: Span,
    replaces: u64,
    successor: u64,
}

impl Reports {
    /// Every event of an order, of the orders it replaced, and of those that replaced it: order by
    /// order, each by time.
    ///
    /// # Errors
    /// [`ReportError::NoOrder`], and errors of the database and of `see`.
    pub fn order(&mut self, number: u64, see: See<'_>) -> Result<Columns, ReportError> {
        let days = Days::read(&mut self.database)?;
        let mut order = self.link(&days, number)?;
        // A later order has a higher number, so both loops end.
        while order.replaces != 0 {
            order = self.link(&days, order.replaces)?;
        }
        loop {
            let steps = Statement::new(STEPS, [order.number.cast_signed()]);
            let columns = self.run_on(order.span, steps, see)?;
            if order.successor == 0 {
                return Ok(columns);
            }
            order = self.link(&days, order.successor)?;
        }
    }

    fn link(&mut self, days: &Days, number: u64) -> Result<Link, ReportError> {
        let day = days.with_event(number);
        let span = Span { days: (day, days.last_word(day)), ..Span::ALL };
        let mut found = None;
        self.run_on(span, Statement::new(LINK, [number.cast_signed()]), &mut |row| {
            let columns = ["account", "replaces", "successor", "first"];
            found = Some(columns.map(|column| row.integer(column).cast_unsigned()));
            Ok(())
        })?;
        let Some([account, replaces, successor, first]) = found else {
            self.database.require_orders(None, (day, day))?;
            return Err(ReportError::NoOrder { number });
        };
        // All days are required at once, so that one load suffices for an order that was carried
        // through many days.
        self.database.require("", (days.with_event(first), day))?;
        self.database.require_orders(account.try_into().ok(), (day, day + 1))?;
        Ok(Link { number, span, replaces, successor })
    }
}
