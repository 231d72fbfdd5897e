//! Realised gains, computed from the lots of a closed day and the movements of shares since.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use rialto_protocol::types::Nanos;

use super::Reports;
use super::holdings::Holdings;
use crate::ReportError;
use crate::answer::{Columns, Record, Value};
use crate::batch::Batch;
use crate::days::{Day, Days};
use crate::question::{Filter, Span, Statement, instrument_named};
use crate::store::{See, Store};

/// Rows of lots in one transaction.
const ROWS_MAX: usize = 20_000;
/// Movements that a report keeps in memory, to need no second connection for the lots.
const MOVEMENTS_MAX: usize = 1_000;
/// The view `share_movements` without the executions, which only some firms have.
const FROM_TRADES: &str = "(
    SELECT buy_account AS account, instrument, match_number AS sequence, time, 'trade' AS kind,
        quantity AS amount, CAST(0 AS BIGINT) AS balance, notional, buy_fee AS fee, day
    FROM standing_trades
    UNION ALL
    SELECT sell_account, instrument, match_number, time, 'trade', -quantity, 0, notional, sell_fee,
        day
    FROM standing_trades
    UNION ALL
    SELECT account, instrument, sequence, time, kind, amount, balance, notional, fee, day
    FROM share_movements WHERE kind <> 'trade')";

impl Reports {
    /// The realised gains of accounts, for tax. Shares bought first are sold first. The dates of
    /// the filter are those of the sales, or of the purchases that close short sales. Their time
    /// decides, also if their trading day began on an earlier date.
    ///
    /// The exchange does not know the cost of deposited shares. Their `cost` and `gain` are the
    /// text `unknown`, and `bought` is the time of the deposit. Cash from a corporate action has no
    /// shares, and `bought` is the text `dividend` or `fraction`.
    ///
    /// # Errors
    /// Errors of the database and of `see`.
    pub fn gains(&mut self, filter: &Filter, see: See<'_>) -> Result<Columns, ReportError> {
        let days = Days::read_for(&mut self.database, filter)?;
        let span = days.span_by_time(filter).unwrap_or(Span::ALL);
        let closed = days.closed_before(span.days.0);
        let columns = Columns::of(&[
            "account",
            "symbol",
            "quantity",
            "bought",
            "sold",
            "currency",
            "cost",
            "proceeds",
            "gain",
            "cash_decimals",
        ]);
        self.require_lots(filter.account, closed.number)?;
        let mut holdings = Holdings::after(closed.number);
        self.movements_with_store(filter, closed, span, |row, store| {
            let gains = holdings.apply(row, store)?;
            let day = row.integer("day");
            let time = Nanos(row.integer("time").cast_unsigned());
            if day < span.days.0 || !days.is_on_dates(day, time, filter) {
                return Ok(());
            }
            for gain in gains {
                let known = |cash: Option<i64>| cash.map_or_else(|| "unknown".into(), Value::from);
                let values = [
                    holdings.account.into(),
                    row.text("symbol").into(),
                    gain.shares.into(),
                    if gain.shares == 0 { row.text("kind").into() } else { gain.bought.into() },
                    gain.sold.into(),
                    row.text("currency").into(),
                    known(gain.cost),
                    gain.proceeds.into(),
                    known(gain.cost.map(|cost| gain.proceeds - cost)),
                    row.integer("cash_decimals").into(),
                ];
                see(&columns.record(&values))?;
            }
            Ok(())
        })?;
        Ok(columns)
    }

    /// An account's open lots by instrument: all shares, those that it has traded for, and their
    /// cost with fees. A short position has negative shares and cost.
    ///
    /// # Errors
    /// Errors of the database.
    pub fn cost_basis(&mut self, account: u32) -> Result<BTreeMap<i64, [i64; 3]>, ReportError> {
        let closed = Days::read(&mut self.database)?.closed_before(i64::MAX);
        self.require_lots(Some(account), closed.number)?;
        let mut holdings = Holdings::after(closed.number);
        holdings.turn_to(account.into(), &mut self.database)?;
        let filter = Filter { account: Some(account), ..Filter::default() };
        self.movements_with_store(&filter, closed, Span::ALL, |row, store| {
            holdings.apply(row, store).map(drop)
        })?;
        Ok(holdings.totals())
    }

    /// Fails if the account, or else any, has no lots after this day.
    fn require_lots(&mut self, account: Option<u32>, day: i64) -> Result<(), ReportError> {
        let only = account.map_or_default(|account| format!("AND account = {account}"));
        let firms = without_lots(day);
        let lacking = format!("SELECT 1 FROM accounts WHERE firm IN ({firms}) {only} LIMIT 1");
        if self.database.numbers(&lacking)?.is_empty() {
            return Ok(());
        }
        self.database.require_orders(account, (0, day))
    }

    /// Stores the lots that an earlier release has left out, as far as their days are still there.
    pub(crate) fn backfill_lots(store: &mut Store) -> Result<(), ReportError> {
        let days = Days::read(store)?;
        if store.numbers(&without_lots(days.closed))?.is_empty() {
            return Ok(());
        }
        let mut reports = Self::open(store.location())?;
        for day in days.first..=days.closed {
            let left_out = [day, day - 1].map(without_lots).join(" EXCEPT ");
            if !store.numbers(&left_out)?.is_empty() {
                match reports.store_lots(days.get(day - 1), days.get(day), store) {
                    Err(ReportError::DayRemoved { .. }) => {}
                    stored => stored?,
                }
            }
        }
        Ok(())
    }

    /// Stores the lots of the `day` after the `closed` one.
    pub(crate) fn store_lots(
        &mut self,
        closed: Day,
        day: Day,
        store: &mut Store,
    ) -> Result<(), ReportError> {
        let firms = without_lots(closed.number);
        let lacking = format!("SELECT account FROM accounts WHERE firm IN ({firms}) ORDER BY 1");
        let lacking = store.numbers(&lacking)?;
        let mut holdings = Holdings::after(closed.number);
        let mut batch = Batch::default();
        self.movements(&Filter::default(), closed, day.span(), &mut |row| {
            let account = row.integer("account");
            if lacking.binary_search(&account).is_ok() {
                return Ok(());
            }
            if account != holdings.account {
                batch.lots.extend(holdings.rows());
            }
            if batch.lots.len() >= ROWS_MAX {
                store.put(&std::mem::take(&mut batch))?;
            }
            holdings.apply(row, store).map(drop)
        })?;
        batch.lots.extend(holdings.rows());
        store.put(&batch)?;
        let marks = format!(
            "INSERT INTO lots SELECT DISTINCT 0, firm, {0}, {0}, 0, 0, 0, '[]', '[]' \
             FROM omitted_firms WHERE day <= {0} AND firm NOT IN ({firms}) ON CONFLICT DO NOTHING",
            day.number
        );
        store.execute(&Statement::new(marks, []))
    }

    /// As [`Reports::movements`], each with a connection that is free for other queries.
    fn movements_with_store(
        &mut self,
        filter: &Filter,
        closed: Day,
        span: Span,
        mut see: impl FnMut(&Record<'_>, &mut Store) -> Result<(), ReportError>,
    ) -> Result<(), ReportError> {
        let location = self.database.location().clone();
        let mut kept = Vec::new();
        let mut second = None;
        let columns = self.movements(filter, closed, span, &mut |row| {
            if let Some(store) = &mut second {
                return see(row, store);
            }
            kept.push(row.values().to_vec());
            if kept.len() == MOVEMENTS_MAX {
                let store = second.insert(Store::open_to_read(&location)?);
                kept.drain(..).try_for_each(|values| see(&row.columns().record(&values), store))?;
            }
            Ok(())
        })?;
        kept.iter().try_for_each(|values| see(&columns.record(values), &mut self.database))
    }

    /// The movements after a closed day, up to the end of `span`.
    fn movements(
        &mut self,
        filter: &Filter,
        closed: Day,
        span: Span,
        see: See<'_>,
    ) -> Result<Columns, ReportError> {
        let days = closed.number + 1;
        let events = closed.end.0.cast_signed() + 1;
        let span = Span { days: (days, span.days.1), events: (events, span.events.1) };
        // Executions have an index by account, which trades lack.
        let source = match self.database.require_orders(filter.account, span.days) {
            Err(ReportError::DayRemoved { .. }) => FROM_TRADES,
            kept => kept.map(|()| "share_movements")?,
        };
        self.run_on(span, movements(source, filter, span), see)
    }
}

/// Selects the firms that have no lots after this day. Release 0.1.4 stores none for a firm that
/// it has ever omitted, so a row of the account 0 marks each such firm that has them.
fn without_lots(day: i64) -> String {
    format!(
        "SELECT DISTINCT firm FROM omitted_firms o WHERE day <= {day} AND NOT EXISTS \
         (SELECT 1 FROM lots WHERE account = 0 AND instrument = o.firm AND day = {day})"
    )
}

/// The movements of shares of some days, sorted by account, instrument and event. The cash for a
/// fraction comes before its split, and has the ratio.
fn movements(source: &str, filter: &Filter, Span { days, events }: Span) -> Statement {
    let mut parameters = vec![Value::Integer(days.1)];
    let mut conditions = format!(" AND m.sequence BETWEEN {} AND {}", events.0, events.1);
    if let Some(account) = filter.account {
        parameters.push(Value::Integer(account.into()));
        conditions.push_str(" AND m.account = $2");
    }
    if let Some(symbol) = &filter.symbol {
        parameters.push(Value::Text(symbol.clone()));
        let instrument = instrument_named(&format!("${}", parameters.len()), "$1");
        let _infallible = write!(conditions, " AND m.instrument = {instrument}");
    }
    let text = format!(
        "SELECT m.account, m.instrument, COALESCE(s.symbol, i.symbol) AS symbol, m.time, m.kind, \
         m.amount, m.balance, m.notional, m.fee, m.day, c.code AS currency, c.cash_decimals, \
         COALESCE(a.new_shares, 0) AS new_shares, COALESCE(a.old_shares, 0) AS old_shares \
         FROM {source} m JOIN instruments i ON i.instrument = m.instrument \
         JOIN currencies c ON c.currency = i.currency \
         LEFT JOIN symbols s ON s.instrument = m.instrument AND s.day = m.day \
         LEFT JOIN splits a ON a.day = m.day AND a.sequence = CASE WHEN m.kind = 'fraction' THEN \
         (SELECT MAX(l.sequence) FROM splits l WHERE l.day = m.day AND l.sequence < m.sequence) \
         END WHERE m.day <= $1{conditions} \
         ORDER BY m.account, m.instrument, COALESCE(a.sequence, m.sequence), m.amount"
    );
    Statement { text, parameters }
}
