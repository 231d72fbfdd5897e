//! Reports of market supervision.

mod closes;
mod moves;
mod sums;
mod tape;

use std::collections::BTreeMap;

use rialto_protocol::types::Date;

pub use self::sums::DateSums;
use super::Reports;
use crate::ReportError;
use crate::answer::{Columns, Record};
use crate::batch::Batch;
use crate::cell::Row as _;
use crate::days::{Day, Days};
use crate::question::{Filter, Span, Statement, instrument_named};
use crate::rows::{FirmRow, LastPriceRow};
use crate::store::{See, Store};

const SYMBOLS: &str = "SELECT n.instrument, n.day, n.symbol, i.price_decimals
    FROM instruments i CROSS JOIN symbols n
    WHERE n.instrument = i.instrument AND n.day BETWEEN $1 AND $2 AND i.is_test = 0";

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

    const fn usual_threshold(self) -> u32 {
        match self {
            // Different customers of one firm raise an alert only if a threshold is given.
            Self::SelfTrades => 101,
            Self::OrderRatios => 500,
            Self::PriceMoves => 300,
            Self::Closes => 100,
        }
    }

    fn columns(self) -> Columns {
        let own = match self {
            Self::SelfTrades => "trades quantity percent",
            Self::OrderRatios => "orders executions ratio",
            Self::PriceMoves => "time side old_price price move_bps quantity percent",
            Self::Closes => "time side old_price close move_bps quantity percent",
        };
        let all = format!("date symbol firm account {own} alert price_decimals");
        Columns::new(all.split(' ').map(str::to_owned).collect())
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
        let Span { days, .. } = all.span(filter).or(all.span(&last)).unwrap_or(Span::NONE);
        let counts_orders = report == Supervision::OrderRatios;
        // Before the first row, so that no part of an answer passes for the whole.
        self.require_for_supervision(days, counts_orders, filter.account)?;
        let mut instrument = None;
        if let Some(symbol) = filter.symbol.as_deref().filter(|symbol| !symbol.is_empty()) {
            let text = format!("SELECT COALESCE({}, 0) AS found", instrument_named("$1", "$2"));
            let parameters = vec![symbol.into(), days.1.into()];
            self.run(&Statement { text, parameters }, &mut |row| {
                instrument = Some(row.integer("found"));
                Ok(())
            })?;
        }
        let ends_a_date = |day: &Day| all.get(day.number + 1).date != day.date;
        for day in
            all.all().filter(|day| (days.0..=days.1).contains(&day.number) && ends_a_date(day))
        {
            let mut sums = DateSums::new(&all, day);
            (sums.instrument, sums.counts_orders) = (instrument, counts_orders);
            sums.read(&mut self.database)?;
            self.show(&mut sums, report, threshold, &mut |row| {
                let is_wanted =
                    filter.account.is_none_or(|it| row.integer("account") == i64::from(it));
                if is_wanted { see(row) } else { Ok(()) }
            })?;
        }
        Ok(report.columns())
    }

    /// Sums up the date of `day` as far as the database has that day, from where it has `begun`.
    ///
    /// # Errors
    /// Errors of the database.
    pub fn sum_up(&mut self, begun: Option<DateSums>, day: u64) -> Result<DateSums, ReportError> {
        let all = Days::read(&mut self.database)?;
        let day = all.get(day.cast_signed());
        let begun = begun.filter(|sums| (sums.span.days.1, sums.date) == (day.number, day.date));
        let mut sums = begun.unwrap_or_else(|| DateSums::new(&all, day));
        sums.read(&mut self.database).map(|()| sums)
    }

    /// Makes all reports, and passes each row to `see` with the name of its report.
    ///
    /// # Errors
    /// Errors of the database.
    pub fn supervise_all(
        &mut self,
        mut sums: DateSums,
        mut see: impl FnMut(&'static str, &Record<'_>),
    ) -> Result<(), ReportError> {
        // The last day's comparison has counted its orders, and is recorded only after this.
        let (first, last) = sums.span.days;
        self.require_for_supervision((first, last - 1), true, None)?;
        self.require_for_supervision((last, last), false, None)?;
        Supervision::ALL.iter().try_for_each(|&(report, name)| {
            self.show(&mut sums, report, None, &mut |row| {
                see(name, row);
                Ok(())
            })
        })
    }

    fn require_for_supervision(
        &mut self,
        days: (i64, i64),
        counts_orders: bool,
        account: Option<u32>,
    ) -> Result<(), ReportError> {
        let mut read = format!("{} {}", sums::TRADES, last_price(Day::default()));
        if counts_orders {
            read += sums::ORDERS;
            // The reconciliation counts the orders that have no rows.
            let counted = self.database.numbers("SELECT day FROM reconciliations ORDER BY 1")?;
            for day in (days.0..=days.1).filter(|day| counted.binary_search(day).is_err()) {
                self.database.require_orders(account, (day, day))?;
            }
        }
        self.database.require(&read, days)
    }

    fn show(
        &mut self,
        sums: &mut DateSums,
        report: Supervision,
        threshold: Option<u32>,
        see: See<'_>,
    ) -> Result<(), ReportError> {
        let (mut symbols, (first, last)) = (BTreeMap::new(), sums.span.days);
        self.run(&Statement::new(SYMBOLS, [first, last]), &mut |row| {
            let shown = (row.text("symbol").to_owned(), row.integer("price_decimals"));
            symbols.insert((row.integer("instrument"), row.integer("day")), shown);
            Ok(())
        })?;
        let firms = self.database.rows::<FirmRow>("")?;
        let codes: BTreeMap<i64, _> =
            firms.iter().map(|row| (row.firm.0.into(), row.code.text())).collect();
        let columns = report.columns();
        let threshold = threshold.unwrap_or(report.usual_threshold());
        for (instrument, mut findings) in
            sums.findings(&mut self.database, report, threshold.into())?
        {
            findings.sort_by_key(|it| (it.party.account, codes.get(&it.party.firm), it.time));
            for it in findings {
                let names = symbols.get(&(instrument, it.day)).zip(codes.get(&it.party.firm));
                let Some(((symbol, decimals), code)) = names else { continue };
                let mut values = vec![i64::from(sums.date).into(), symbol.as_str().into()];
                values.extend([code.as_str().into(), it.party.account.into()]);
                values.extend(it.values);
                values.extend([i64::from(it.is_alert).into(), (*decimals).into()]);
                see(&columns.record(&values))?;
            }
        }
        Ok(())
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
    include_str!("../../../schema/supervision/last_price.sql")
        .replace("{closed_day}", &closed.number.to_string())
        .replace("{closed_event}", &closed.end.0.to_string())
}
