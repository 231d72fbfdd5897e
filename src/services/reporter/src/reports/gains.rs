//! Realised gains, computed from all movements of shares of each account and instrument.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use super::Reports;
use super::lots::{Gain, Lots};
use crate::ReportError;
use crate::answer::{Columns, Record, Value};
use crate::question::{Filter, Span, Statement, instrument_named};
use crate::store::See;

impl Reports {
    /// The realised gains of accounts, for tax. Shares bought first are sold first. The dates of
    /// the filter are those of the sales, or of the purchases that close short sales.
    ///
    /// The exchange does not know the cost of deposited shares. Their `cost` and `gain` are the
    /// text `unknown`, and `bought` is the time of the deposit. Cash from a corporate action has no
    /// shares, and `bought` is the text `dividend` or `fraction`.
    ///
    /// # Errors
    /// Errors of the database and of `see`.
    pub fn gains(&mut self, filter: &Filter, see: See<'_>) -> Result<Columns, ReportError> {
        let days = self.span(filter)?.map_or((0, i64::MAX), |span| span.days);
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
        let (mut lots, mut of) = (Lots::default(), (0, 0));
        self.run_on(
            Span { days: (0, days.1), ..Span::ALL },
            movements(filter, days.1),
            &mut |row| {
                let key = (row.integer("account"), row.integer("instrument"));
                if key != of {
                    (lots, of) = (Lots::default(), key);
                }
                let gains = apply(&mut lots, row);
                if !(days.0..=days.1).contains(&row.integer("day")) {
                    return Ok(());
                }
                for gain in gains {
                    let known =
                        |cash: Option<i64>| cash.map_or_else(|| "unknown".into(), Value::from);
                    let values = [
                        key.0.into(),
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
            },
        )?;
        Ok(columns)
    }

    /// An account's open lots by instrument: all shares, those that it has traded for, and their
    /// cost with fees. A short position has negative shares and cost.
    ///
    /// # Errors
    /// Errors of the database.
    #[doc(hidden)]
    pub fn cost_basis(&mut self, account: u32) -> Result<BTreeMap<i64, [i64; 3]>, ReportError> {
        let (filter, mut all) =
            (Filter { account: Some(account), ..Filter::default() }, BTreeMap::new());
        self.run_on(Span::ALL, movements(&filter, i64::MAX), &mut |row| {
            apply(all.entry(row.integer("instrument")).or_default(), row);
            Ok(())
        })?;
        Ok(all.into_iter().map(|(instrument, lots)| (instrument, lots.totals())).collect())
    }
}

/// Applies a movement, and returns the gains that it realises.
fn apply(lots: &mut Lots, row: &Record<'_>) -> Vec<Gain> {
    let (time, amount) = (row.integer("time"), row.integer("amount"));
    let mut gains = Vec::new();
    let realised = |gain| gains.push(gain);
    match row.text("kind") {
        "split" => lots.split(time, row.integer("balance"), realised),
        "dividend" | "fraction" => {
            let proceeds = row.integer("notional");
            let ratio = ["new_shares", "old_shares"].map(|column| row.integer(column));
            let income = Gain { bought: time, sold: time, shares: 0, cost: Some(0), proceeds };
            gains.push(lots.sell_fraction(time, ratio, proceeds).unwrap_or(income));
        }
        "trade" => {
            let (notional, fee) = (row.integer("notional"), row.integer("fee"));
            let cash = if amount > 0 { notional + fee } else { notional - fee };
            lots.change(time, amount, Some(cash), realised);
        }
        _ => lots.change(time, amount, None, realised),
    }
    gains
}

/// The movements of shares up to a day, sorted by account, instrument and event. The cash for a
/// fraction comes before its split, and has the ratio.
fn movements(filter: &Filter, last_day: i64) -> Statement {
    let mut parameters = vec![Value::Integer(last_day)];
    let mut conditions = String::new();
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
         FROM share_movements m JOIN instruments i ON i.instrument = m.instrument \
         JOIN currencies c ON c.currency = i.currency \
         LEFT JOIN symbols s ON s.instrument = m.instrument AND s.day = m.day \
         LEFT JOIN splits a ON a.day = m.day AND a.sequence = CASE WHEN m.kind = 'fraction' THEN \
         (SELECT MAX(l.sequence) FROM splits l WHERE l.day = m.day AND l.sequence < m.sequence) \
         END WHERE m.day <= $1{conditions} \
         ORDER BY m.account, m.instrument, COALESCE(a.sequence, m.sequence)"
    );
    Statement { text, parameters }
}
