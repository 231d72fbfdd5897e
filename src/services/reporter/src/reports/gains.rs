//! Realised gains, computed from all movements of shares of each account and instrument.

use std::fmt::Write as _;

use super::Reports;
use super::lots::Lots;
use crate::ReportError;
use crate::answer::{Columns, Value};
use crate::question::{Filter, Statement};
use crate::store::See;

impl Reports {
    /// The realised gains of accounts, for tax. Shares bought first are sold first. The dates of
    /// the filter are those of the sales, or of the purchases that close short sales.
    ///
    /// The exchange does not know the cost of deposited shares. They have the cost 0, and `bought`
    /// is the time of the deposit.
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
        self.run(&movements(filter), &mut |row| {
            let key = (row.integer("account"), row.integer("instrument"));
            if key != of {
                (lots, of) = (Lots::default(), key);
            }
            let (time, amount) = (row.integer("time"), row.integer("amount"));
            match row.text("kind") {
                "split" => lots.split(row.integer("balance")),
                "trade" => {
                    let (notional, fee) = (row.integer("notional"), row.integer("fee"));
                    let cash = if amount > 0 { notional + fee } else { notional - fee };
                    let mut gains = Vec::new();
                    lots.trade(time, amount, cash, |gain| gains.push(gain));
                    if !(days.0..=days.1).contains(&row.integer("day")) {
                        return Ok(());
                    }
                    for gain in gains {
                        let values = [
                            key.0.into(),
                            row.text("symbol").into(),
                            gain.shares.into(),
                            gain.bought.into(),
                            gain.sold.into(),
                            row.text("currency").into(),
                            gain.cost.into(),
                            gain.proceeds.into(),
                            (gain.proceeds - gain.cost).into(),
                            row.integer("cash_decimals").into(),
                        ];
                        see(&columns.record(&values))?;
                    }
                }
                _ => lots.transfer(time, amount),
            }
            Ok(())
        })?;
        Ok(columns)
    }
}

/// The movements of shares, sorted by account, instrument and event.
fn movements(filter: &Filter) -> Statement {
    let mut parameters = Vec::new();
    let mut conditions = String::new();
    if let Some(account) = filter.account {
        parameters.push(Value::Integer(account.into()));
        conditions.push_str(" AND m.account = $1");
    }
    if let Some(symbol) = &filter.symbol {
        parameters.push(Value::Text(symbol.clone()));
        let _infallible = write!(conditions, " AND i.symbol = ${}", parameters.len());
    }
    let text = format!(
        "SELECT m.account, m.instrument, i.symbol, m.time, m.kind, m.amount, m.balance, \
         m.notional, m.fee, m.day, c.code AS currency, c.cash_decimals \
         FROM share_movements m JOIN instruments i ON i.instrument = m.instrument \
         JOIN currencies c ON c.currency = i.currency \
         WHERE m.instrument <> 0{conditions} ORDER BY m.account, m.instrument, m.sequence"
    );
    Statement { text, parameters }
}
