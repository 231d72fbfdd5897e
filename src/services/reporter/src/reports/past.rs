//! Orders and executions of an account, page by page and oldest first, for programs that show them
//! to the account's owner.

use std::fmt::Write as _;
use std::ops::Range;

use rialto_protocol::types::Nanos;

use super::Reports;
use crate::ReportError;
use crate::answer::{Columns, Value};
use crate::question::Statement;
use crate::store::See;

/// A page of an account's past.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Past {
    /// The account.
    pub account: u32,
    /// Only this instrument.
    pub instrument: Option<u32>,
    /// Only the order with this number.
    pub order: Option<u64>,
    /// Only rows of events with these numbers.
    pub events: Range<u64>,
    /// Only rows of these times.
    pub times: Range<Nanos>,
    /// The most rows. The oldest are taken.
    pub limit: u32,
}

/// Orders with their total quantity, their executed shares and the reason why they were canceled.
/// Both numbers include the shares that were executed of the orders that they replaced.
const ORDERS: &str = "SELECT o.order_number, o.time, i.symbol, o.side, o.price, i.price_decimals, \
     i.tick_size, o.min_quantity, o.time_in_force, o.order_state, o.executed_before + COALESCE((
        SELECT m.leaves + COALESCE((
            SELECT CAST(SUM(e.quantity) AS BIGINT) FROM executions e
            WHERE e.order_number = m.order_number AND e.day = m.day AND e.sequence < m.sequence
        ), 0) FROM order_events m
        WHERE m.order_number = o.order_number AND m.day = o.day AND m.action = 'modified'
        ORDER BY m.sequence DESC LIMIT 1
     ), o.quantity) AS quantity, o.executed_before + r.executed AS executed, r.state, COALESCE((
        SELECT v.reason FROM order_events v
        WHERE v.order_number = o.order_number AND v.day = o.day AND v.action = 'canceled'
        ORDER BY v.sequence DESC LIMIT 1
     ), '') AS reason, COALESCE((
        SELECT x.identifier FROM order_identifiers x
        WHERE x.order_number = o.order_number AND x.day = o.day
     ), '') AS identifier
     FROM orders o JOIN report_orders r ON r.order_number = o.order_number AND r.day = o.day
     JOIN instruments i ON i.instrument = o.instrument WHERE o.account = $1";

/// Executions at their present prices and fees; `busted` is 1 if the trade was undone.
const EXECUTIONS: &str = "SELECT o.sequence, o.time, o.match_number, o.order_number, i.symbol, \
     o.side, o.liquidity, i.price_decimals, i.tick_size, o.quantity, c.cash_decimals,
     CASE WHEN a.action = 'corrected' THEN a.price ELSE o.price END AS price,
     CASE WHEN a.action = 'corrected' AND o.side = 'B' THEN a.buy_fee
          WHEN a.action = 'corrected' THEN a.sell_fee ELSE o.fee END AS fee,
     CASE WHEN a.action = 'busted' THEN 1 ELSE 0 END AS busted
     FROM executions o JOIN instruments i ON i.instrument = o.instrument
     JOIN currencies c ON c.currency = o.currency
     LEFT JOIN amended_trades a ON a.match_number = o.match_number WHERE o.account = $1";

impl Reports {
    /// The number and the time of the last event in the database. Later ones are missing in all
    /// answers.
    ///
    /// # Errors
    /// Errors of the database.
    pub fn reached(&mut self) -> Result<(u64, Nanos), ReportError> {
        let text = "SELECT event_sequence, time FROM log_position".to_owned();
        let mut reached = (0, Nanos::ZERO);
        self.run(&Statement { text, parameters: Vec::new() }, &mut |row| {
            let sequence = row.integer("event_sequence").cast_unsigned();
            reached = (sequence, Nanos(row.integer("time").cast_unsigned()));
            Ok(())
        })?;
        Ok(reached)
    }

    /// Orders of an account, in the order in which they were entered.
    ///
    /// # Errors
    /// Errors of the database and of `see`.
    pub fn past_orders(&mut self, past: &Past, see: See<'_>) -> Result<Columns, ReportError> {
        self.run(&past.statement(ORDERS, "order_number"), see)
    }

    /// Executions of an account, in the order in which they happened.
    ///
    /// # Errors
    /// Errors of the database and of `see`.
    pub fn past_executions(&mut self, past: &Past, see: See<'_>) -> Result<Columns, ReportError> {
        self.run(&past.statement(EXECUTIONS, "sequence"), see)
    }
}

impl Past {
    fn statement(&self, select: &str, sequence: &str) -> Statement {
        let Self { account, instrument, order, events, times, limit } = self;
        let integer = |value: u64| i64::try_from(value).unwrap_or(i64::MAX);
        let [first, end] = [events.start, events.end].map(integer);
        let [from, until] = [times.start.0, times.end.0].map(integer);
        let mut parameters = vec![i64::from(*account), first, end, from, until];
        // The start of the day bounds the rows that are read: there is no index by time.
        let mut text = format!(
            "{select} AND o.{sequence} >= $2 AND o.{sequence} < $3 AND o.time >= $4 AND \
             o.time < $5 AND o.{sequence} >= COALESCE((SELECT MAX(d.start_sequence) FROM days d \
             WHERE d.start_time < $4), 0)"
        );
        let others = [("instrument", instrument.map(u64::from)), ("order_number", *order)];
        for (column, value) in others {
            if let Some(value) = value {
                parameters.push(integer(value));
                let _infallible = write!(text, " AND o.{column} = ${}", parameters.len());
            }
        }
        let _infallible = write!(text, " ORDER BY o.{sequence} LIMIT {limit}");
        Statement { text, parameters: parameters.into_iter().map(Value::Integer).collect() }
    }
}
