//! Reports of market supervision. They are statements, not views, because they group the rows of
//! some dates, and a view would read all.

use rialto_protocol::types::Date;

use super::Reports;
use crate::ReportError;
use crate::answer::{Columns, Value};
use crate::batch::Batch;
use crate::cell::Row as _;
use crate::days::{Day, Days};
use crate::question::{Filter, Span, Statement, instrument_named};
use crate::rows::LastPriceRow;
use crate::store::{See, Store};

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
        let all = Days::read_for(&mut self.database, filter)?;
        let last = Filter { from: Date::from_number(all.last().date), ..Filter::default() };
        let Span { days, events } = all.span(filter).or(all.span(&last)).unwrap_or(Span::NONE);
        if report == Supervision::OrderRatios {
            // The reconciliation counts the orders that have no rows.
            let counted = self.database.numbers("SELECT day FROM reconciliations ORDER BY 1")?;
            for day in (days.0..=days.1).filter(|day| counted.binary_search(day).is_err()) {
                self.database.require_orders(filter.account, (day, day))?;
            }
        }
        let ((rows, columns, usual), closed) = (report.terms(), all.closed_before(days.0));
        let trades = include_str!("../../schema/supervision/trades.sql");
        let trades = trades.replace("{last_price}", &last_price(closed));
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
        let span = Span { days: (closed.number + 1, days.1), events };
        self.run_within(span, Statement { text, parameters }, see)
    }

    /// Stores the last prices of the `day` after the `closed` one.
    pub(crate) fn store_last_prices(
        &mut self,
        closed: Day,
        day: Day,
        store: &mut Store,
    ) -> Result<(), ReportError> {
        let (Day { number, end: (end, _), .. }, price) = (day, last_price(closed));
        let text = format!(
            "SELECT {number} AS day, instrument, COALESCE(({price}), 0) AS price \
             FROM (SELECT instrument, {end} AS first FROM instruments) g"
        );
        let mut batch = Batch::default();
        self.run_on(day.span(), Statement::new(text, []), &mut |row| {
            batch.last_prices.extend(LastPriceRow::get(row.values()).filter(|it| it.price != 0));
            Ok(())
        })?;
        store.put(&batch)
    }
}

/// A subquery that reads only the days after a closed one.
fn last_price(closed: Day) -> String {
    include_str!("../../schema/supervision/last_price.sql")
        .replace("{closed_day}", &closed.number.to_string())
        .replace("{closed_event}", &closed.end.0.to_string())
}
