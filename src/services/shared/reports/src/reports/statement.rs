//! Statements: opening balance, each movement and closing balance of an account, by day.

use super::Reports;
use crate::ReportError;
use crate::answer::{Columns, Value};
use crate::days::Days;
use crate::question::{Filter, Span, Statement};
use crate::store::See;

/// The balances of one currency or instrument before and after a day.
#[derive(Debug)]
struct Line {
    /// The values of the columns of [`KEY`].
    key: [i64; 3],
    date: i64,
    name: String,
    decimals: i64,
    start_time: i64,
    end_time: i64,
    opening: i64,
    closing: i64,
}

/// The columns that identify a line.
const KEY: [&str; 3] = ["day", "currency", "instrument"];

/// Writes the statement.
struct Writer<'a, 'b> {
    columns: &'a Columns,
    see: See<'b>,
    lines: std::vec::IntoIter<Line>,
    /// The line whose movements are being written, and the balance after the last one.
    current: Option<(Line, i64)>,
    /// The error for amounts whose sum no balance can hold.
    overflow: &'a dyn Fn() -> ReportError,
}

impl Reports {
    /// The statement of an account for the days of a filter: for each currency and instrument the
    /// opening balance, every movement, and the closing balance. Fees received from other accounts
    /// are one movement a day.
    ///
    /// # Errors
    /// Errors of the database and of `see`.
    pub fn statement(
        &mut self,
        account: u32,
        filter: &Filter,
        see: See<'_>,
    ) -> Result<Columns, ReportError> {
        let span @ Span { days, events } =
            Days::read_for(&mut self.database, filter)?.span(filter).unwrap_or(Span::ALL);
        self.database.require_orders(Some(account), days)?;
        let mut parameters = [account.into(), days.0, days.1].map(Value::Integer).to_vec();
        let text = "SELECT b.day, b.currency, b.instrument, COALESCE(d.date, 0) AS date, \
                    COALESCE(d.start_time, 0) AS start_time, COALESCE(d.end_time, 0) AS \
                    end_time, COALESCE(c.code, (SELECT n.symbol FROM symbols n \
                    WHERE n.instrument = b.instrument AND n.day = b.day), i.symbol) AS name, \
                    COALESCE(c.cash_decimals, 0) AS decimals, b.opening, \
                    b.opening + b.transferred + b.traded + b.fees AS closing, \
                    (SELECT event_sequence FROM log_position) AS reached \
                    FROM balances b LEFT JOIN days d ON d.day = b.day \
                    LEFT JOIN currencies c ON c.currency = b.currency \
                    LEFT JOIN instruments i ON i.instrument = b.instrument \
                    WHERE b.account = $1 AND b.{days} \
                    ORDER BY b.day, b.currency DESC, b.instrument";
        let mut lines = Vec::new();
        let mut reached = 0;
        let statement = Statement::new(text.replace("{days}", &span.has_day()), [account.into()]);
        self.run(&statement, &mut |row| {
            reached = row.integer("reached");
            lines.push(Line {
                key: KEY.map(|column| row.integer(column)),
                date: row.integer("date"),
                name: row.text("name").to_owned(),
                decimals: row.integer("decimals"),
                start_time: row.integer("start_time"),
                end_time: row.integer("end_time"),
                opening: row.integer("opening"),
                closing: row.integer("closing"),
            });
            Ok(())
        })?;

        let columns = Columns::of(&[
            "date",
            "asset",
            "time",
            "movement",
            "amount",
            "balance",
            "match_number",
            "symbol",
            "cash_decimals",
        ]);
        let overflow = &self.database.damaged("movements");
        let lines = lines.into_iter();
        let mut writer = Writer { columns: &columns, see, lines, current: None, overflow };
        // The reporter may have stored more events since the balances were read.
        parameters.extend([events.0, events.1.min(reached)].map(Value::Integer));
        let text = "SELECT m.day, m.currency, m.instrument, m.time, m.kind, m.amount, \
                    m.match_number, COALESCE(CASE WHEN m.kind IN ('dividend', 'fraction') THEN ( \
                    SELECT n.symbol FROM transfers t JOIN symbols n ON n.day = t.day AND \
                    n.instrument = t.instrument WHERE t.sequence = m.sequence AND t.day = m.day) \
                    END, '') AS symbol \
                    FROM movements m WHERE m.account = $1 AND m.day BETWEEN $2 AND \
                    $3 AND m.sequence BETWEEN $4 AND $5 \
                    ORDER BY m.day, m.currency DESC, m.instrument, m.sequence, \
                    CASE WHEN m.kind = 'fee' THEN 1 ELSE 0 END, m.amount";
        self.run_on(span, Statement { text: text.to_owned(), parameters }, &mut |row| {
            let time = row.integer("time");
            let match_number = row.integer("match_number");
            writer.go_to(KEY.map(|column| row.integer(column)), time)?;
            writer.movement(
                time,
                row.text("kind"),
                row.integer("amount"),
                (match_number, row.text("symbol")),
            )
        })?;
        while writer.next_line()? {}
        Ok(columns)
    }

    /// The last 200 movements of an account that dividends and splits have caused, newest first.
    pub fn corporate_movements(
        &mut self,
        account: u32,
        see: See<'_>,
    ) -> Result<Columns, ReportError> {
        let text = "SELECT t.sequence, t.time, t.kind, t.instrument, t.amount, t.balance, \
                    COALESCE((SELECT n.symbol FROM symbols n WHERE n.day = t.day AND \
                    n.instrument = t.instrument), i.symbol) AS symbol, \
                    COALESCE(c.code, '') AS code, COALESCE(c.cash_decimals, 0) AS cash_decimals \
                    FROM transfers t JOIN instruments i ON i.instrument = t.instrument \
                    LEFT JOIN currencies c ON c.currency = t.currency \
                    WHERE t.account = $1 AND t.kind IN ('dividend', 'fraction', 'split') \
                    ORDER BY t.sequence DESC LIMIT 200";
        self.run(&Statement::new(text.to_owned(), [account.into()]), see)
    }
}

impl Writer<'_, '_> {
    /// Moves to the line with this key, and completes the lines before it. `time` is that of its
    /// next movement.
    fn go_to(&mut self, key: [i64; 3], time: i64) -> Result<(), ReportError> {
        while self.current.as_ref().is_none_or(|(line, _)| line.key != key) {
            // A movement between two days belongs to the second, which then opens before its start.
            if let Some(next) = self.lines.as_mut_slice().first_mut().filter(|next| next.key == key)
            {
                next.start_time = next.start_time.min(time);
            }
            if !self.next_line()? {
                break;
            }
        }
        Ok(())
    }

    /// Completes the current line and begins the next. Returns false after the last one.
    fn next_line(&mut self) -> Result<bool, ReportError> {
        if let Some((line, balance)) = &self.current {
            let end_time = line.end_time;
            let received = line.closing.checked_sub(*balance).ok_or_else(self.overflow)?;
            if received != 0 {
                self.movement(end_time, "fees received", received, (0, ""))?;
            }
            self.movement(end_time, "closing", 0, (0, ""))?;
        }
        self.current = self.lines.next().map(|line| {
            let opening = line.opening;
            (line, opening)
        });
        let Some((line, _)) = &self.current else { return Ok(false) };
        let start_time = line.start_time;
        self.movement(start_time, "opening", 0, (0, ""))?;
        Ok(true)
    }

    fn movement(
        &mut self,
        time: i64,
        what: &str,
        amount: i64,
        (match_number, symbol): (i64, &str),
    ) -> Result<(), ReportError> {
        let Some((line, balance)) = &mut self.current else { return Ok(()) };
        *balance = balance.checked_add(amount).ok_or_else(self.overflow)?;
        let values = [
            line.date.into(),
            line.name.as_str().into(),
            time.into(),
            what.into(),
            amount.into(),
            (*balance).into(),
            match_number.into(),
            symbol.into(),
            line.decimals.into(),
        ];
        (self.see)(&self.columns.record(&values))
    }
}
