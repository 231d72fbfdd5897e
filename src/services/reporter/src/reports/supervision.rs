//! Reports of market supervision. They are statements, not views, because they group the rows of
//! some dates, and a view would read all.

use rialto_protocol::types::Date;

use super::Reports;
use crate::ReportError;
use crate::answer::{Columns, Value};
use crate::question::{Filter, Statement, instrument_named};
use crate::store::See;

/// A report of market supervision. Its column `alert` is 1 in rows that reach a threshold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Supervision {
    /// Trades of an account or a firm with itself.
    SelfTrades,
    /// The order-to-trade ratio of each account.
    OrderRatios,
    /// Prices that one account has moved.
    PriceMoves,
    /// The accounts whose trades set the close.
    Closes,
}

impl Supervision {
    /// All reports, with the names of their commands.
    pub const ALL: &[(Self, &str)] = &[
        (Self::SelfTrades, "self-trades"),
        (Self::OrderRatios, "order-ratios"),
        (Self::PriceMoves, "price-moves"),
        (Self::Closes, "closes"),
    ];

    /// Its statement, its own columns, and its usual threshold.
    const fn terms(self) -> (&'static str, &'static str, u32) {
        match self {
            Self::SelfTrades => (
                include_str!("../../schema/supervision/self_trades.sql"),
                "trades, quantity, percent",
                // Different customers of one firm raise an alert only if a threshold is given.
                101,
            ),
            Self::OrderRatios => (
                include_str!("../../schema/supervision/order_ratios.sql"),
                "orders, executions, ratio",
                500,
            ),
            Self::PriceMoves => (
                include_str!("../../schema/supervision/price_moves.sql"),
                "time, side, old_price, price, move_bps, quantity, percent",
                300,
            ),
            Self::Closes => (
                include_str!("../../schema/supervision/closes.sql"),
                "time, side, old_price, close, move_bps, quantity, percent",
                100,
            ),
        }
    }
}

impl Reports {
    /// Makes a report for the dates of the filter, or without any for the last date.
    ///
    /// # Errors
    /// [`ReportError::NoSuchFilter`], and errors of the database and of `see`.
    pub fn supervise(
        &mut self,
        report: Supervision,
        filter: &Filter,
        threshold: Option<u32>,
        see: See<'_>,
    ) -> Result<Columns, ReportError> {
        if let Some(option) = filter.limit.map(|_| "--limit").or(filter.before.map(|_| "--before"))
        {
            return Err(ReportError::NoSuchFilter { option });
        }
        let from =
            if filter.from.or(filter.to).is_none() { self.last_date()? } else { filter.from };
        let span = self.span(&Filter { from, to: filter.to, ..Filter::default() })?;
        let (days, events) = span.map(|span| (span.days, span.events)).unwrap_or_default();
        let (rows, columns, usual) = report.terms();
        let trades = include_str!("../../schema/supervision/trades.sql");
        let text = format!(
            "WITH {trades} \
             SELECT r.date, n.symbol, f.code AS firm, r.account, {columns}, alert, price_decimals \
             FROM ({rows}) r JOIN firms f ON f.firm = r.firm \
             JOIN instruments i ON i.instrument = r.instrument \
             JOIN symbols n ON n.instrument = r.instrument AND n.day = r.day \
             WHERE i.is_test = 0 AND (r.account = $6 OR $6 < 0) AND ($7 = '' OR r.instrument = {}) \
             ORDER BY 1, r.instrument, 4, 3, 5, 6",
            instrument_named("$7", "$2")
        );
        let (threshold, account) =
            (threshold.unwrap_or(usual), filter.account.map_or(-1, i64::from));
        let numbers = [days.0, days.1, events.0, events.1, threshold.into(), account];
        let mut parameters = numbers.map(Value::Integer).to_vec();
        parameters.push(Value::Text(filter.symbol.clone().unwrap_or_default()));
        self.database.require(&text, days)?;
        self.run(&Statement { text, parameters }, see)
    }

    fn last_date(&mut self) -> Result<Option<Date>, ReportError> {
        let (text, mut date) = ("SELECT date FROM days ORDER BY day DESC LIMIT 1".to_owned(), None);
        self.run(&Statement { text, parameters: Vec::new() }, &mut |row| {
            date = row.integer("date").try_into().ok().and_then(Date::from_number);
            Ok(())
        })?;
        Ok(date)
    }
}
