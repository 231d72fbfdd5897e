//! The events of an order, of the orders it replaced, and of those that replaced it.

use super::Reports;
use crate::ReportError;
use crate::answer::{Columns, Value};
use crate::question::{Span, Statement};
use crate::store::See;

impl Reports {
    /// Every event of an order, of the orders it replaced, and of those that replaced it: order by
    /// order, each by time.
    ///
    /// # Errors
    /// [`ReportError::NoOrder`], and errors of the database and of `see`.
    pub fn order(&mut self, number: u64, see: See<'_>) -> Result<Columns, ReportError> {
        let mut first = number.cast_signed();
        // A later order has a higher number, so both loops end.
        while let Some(original) = self.next(first, "replaces", "order_number")? {
            if original == 0 {
                break;
            }
            first = original;
        }
        let mut columns = self.steps(first, see)?.ok_or(ReportError::NoOrder { number })?;
        while let Some(successor) = self.next(first, "order_number", "replaces")? {
            first = successor;
            columns = self.steps(first, see)?.unwrap_or(columns);
        }
        Ok(columns)
    }

    /// The value of `wanted` in the order that has `number` in `column`.
    fn next(
        &mut self,
        number: i64,
        wanted: &str,
        column: &str,
    ) -> Result<Option<i64>, ReportError> {
        let text =
            format!("SELECT {wanted} AS found FROM orders WHERE {column} = $1 AND {column} <> 0");
        let mut found = None;
        self.run(&Statement { text, parameters: vec![Value::Integer(number)] }, &mut |row| {
            found = Some(row.integer("found"));
            Ok(())
        })?;
        Ok(found)
    }

    /// The events of a single order; `None` if there is no such order.
    fn steps(&mut self, number: i64, see: See<'_>) -> Result<Option<Columns>, ReportError> {
        let text = "SELECT l.order_number, l.sequence, l.time, l.action, \
                    COALESCE(n.symbol, i.symbol) AS symbol, l.side, \
                    l.price, i.price_decimals, l.quantity, l.leaves, l.reason, l.match_number \
                    FROM report_order_life l JOIN instruments i ON i.instrument = l.instrument \
                    LEFT JOIN symbols n ON n.instrument = l.instrument AND n.day = l.day \
                    WHERE l.order_number = $1 ORDER BY l.sequence";
        let statement =
            Statement { text: text.to_owned(), parameters: vec![Value::Integer(number)] };
        let day = self.days_of(Span { events: (number, number), ..Span::ALL }, 0)?.pop();
        self.database.require(text, day.map_or((0, 0), |day| (day.days.0, day.around().1)))?;
        let mut is_there = false;
        let columns = self.run(&statement, &mut |row| {
            is_there = true;
            see(row)
        })?;
        Ok(is_there.then_some(columns))
    }
}
