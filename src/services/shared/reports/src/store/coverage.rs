//! Refuses a report that needs rows which the database does not have.

use rialto_protocol::types::Date;

use super::Store;
use crate::ReportError;
use crate::question::Statement;

impl Store {
    /// Fails if one of these days was removed, or a table that the query `text` reads has lost it.
    pub(crate) fn require(&mut self, text: &str, days: (i64, i64)) -> Result<(), ReportError> {
        let removed = "SELECT date, 'rows' AS name FROM days WHERE day BETWEEN $1 AND $2 AND day < \
                       (SELECT first_day FROM coverage) ORDER BY day";
        self.refuse(&Statement::new(removed, [days.0, days.1]))?;
        match self {
            Self::Postgres(_) if !text.is_empty() => {
                self.refuse(&super::postgres::dropped(text, days))
            }
            Self::Postgres(_) | Self::Sqlite(_) => Ok(()),
        }
    }

    /// Fails if, on one of these days, the orders and executions of the account's firm were
    /// omitted; without an account, those of any firm.
    pub(crate) fn require_orders(
        &mut self,
        account: Option<u32>,
        days: (i64, i64),
    ) -> Result<(), ReportError> {
        let (firm, only) = account.map_or(("''", String::new()), |account| {
            (
                "f.code",
                format!("AND o.firm = (SELECT firm FROM accounts WHERE account = {account})"),
            )
        });
        // A night has no date before its day begins.
        let text = format!(
            "SELECT COALESCE(d.date, (SELECT MAX(date) FROM days)) AS date, 'orders' AS name, \
             {firm} AS firm FROM omitted_firms o JOIN firms f ON f.firm = o.firm \
             LEFT JOIN days d ON d.day = o.day WHERE o.day BETWEEN $1 AND $2 {only} ORDER BY o.day"
        );
        self.refuse(&Statement::new(text, [days.0, days.1]))
    }

    /// Each row of the statement names something that is missing, the oldest first.
    fn refuse(&mut self, missing: &Statement) -> Result<(), ReportError> {
        let mut first = None;
        let mut last = String::new();
        self.ask(missing, &mut |row| {
            let date = row.integer("date").try_into().ok().and_then(Date::from_number);
            last = date.map_or_default(|date| date.to_string());
            first.get_or_insert([&last, row.text("name"), row.text("firm")].map(str::to_owned));
            Ok(())
        })?;
        let Some([date, table, firm]) = first else { return Ok(()) };
        let firm = if firm.is_empty() { firm } else { format!(" --firm {firm}") };
        Err(ReportError::DayRemoved { database: self.location().clone(), date, last, table, firm })
    }
}
