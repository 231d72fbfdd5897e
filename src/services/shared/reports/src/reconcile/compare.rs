//! Compares the rows of a database with the right ones, cell by cell.

use std::cmp::Ordering;

use rialto_protocol::types::MatchNumber;

use super::Reconciled;
use super::engine::Balances;
use crate::ReportError;
use crate::answer::{Columns, Value};
use crate::batch::{Batch, Tables};
use crate::cell::{Cells, Row};
use crate::days::{Day, Days};
use crate::extract::as_released;
use crate::question::Statement;
use crate::rows::{AmendedRow, BalanceRow, CandleRow, SymbolRow};
use crate::schema::views;
use crate::store::{See, Store, select};

/// Compares the tables of a database with the right rows.
pub(super) struct Comparer<'a, 'b> {
    store: &'a mut Store,
    report: Report<'b>,
    /// The days whose rows are read.
    days: (i64, i64),
    /// The first and the last key of the rows that are compared.
    events: (u64, u64),
}

/// Reports and counts differences.
struct Report<'b> {
    columns: Columns,
    see: See<'b>,
    date: i64,
    done: Reconciled,
}

/// The columns of a difference.
pub(super) fn columns() -> Columns {
    Columns::of(&["date", "table", "key", "column", "database", "right"])
}

impl<'a, 'b> Comparer<'a, 'b> {
    pub(super) fn new(
        store: &'a mut Store,
        (all, day): (&Days, Day),
        done: Reconciled,
        see: See<'b>,
    ) -> Self {
        let report = Report { columns: columns(), see, date: day.date.into(), done };
        Self { store, report, days: (day.number, all.last_word(day.number)), events: (0, 0) }
    }

    pub(super) fn finish(self) -> Reconciled {
        self.report.done
    }

    /// Compares the rows of the events from `first` to `last`.
    pub(super) fn events(
        &mut self,
        batch: &Batch,
        first: u64,
        last: u64,
    ) -> Result<(), ReportError> {
        self.events = (first, last);
        batch.write_events(self)
    }

    /// Compares the present terms of the trades that were made or amended from `first` to `last`, a
    /// whole day. Those that a later session has amended are its own, and leave the batch.
    pub(super) fn amended(
        &mut self,
        batch: &mut Batch,
        first: u64,
        last: u64,
    ) -> Result<(), ReportError> {
        let amended = "SELECT match_number FROM trade_amendments WHERE sequence";
        let later = format!("{amended} > $1 AND sequence > $2 AND match_number <= $2");
        let parameters = [first, last].map(|event| Value::Integer(event.cast_signed()));
        let statement = |text| Statement { text, parameters: parameters.to_vec() };
        self.store.ask(&self.store.within(statement(later.clone()), self.days), &mut |row| {
            batch.amended.remove(&MatchNumber(row.integer("match_number").cast_unsigned()));
            Ok(())
        })?;
        let table = AmendedRow::TABLE;
        let columns = AmendedRow::COLUMNS;
        let text = format!(
            "SELECT {} FROM {table} WHERE (match_number BETWEEN $1 AND $2 OR match_number IN \
             ({amended} BETWEEN $1 AND $2)) AND match_number NOT IN ({later}) ORDER BY 1",
            columns.join(", ")
        );
        let right = batch.amended.values().map(cells_of).collect();
        self.compare(table, columns, 1, &self.store.within(statement(text), self.days), right)
    }

    /// Compares a day's row and its symbols, and of its definitions the columns that never change.
    pub(super) fn definitions(&mut self, batch: &Batch, day: i64) -> Result<(), ReportError> {
        self.events = (day.cast_unsigned(), day.cast_unsigned());
        self.rows(batch.days.values())?;
        self.constant(batch.currencies.values(), &["currency", "code", "cash_decimals"])?;
        self.constant(batch.firms.values(), &["firm", "code"])?;
        self.constant(batch.ports.values(), &["port", "name", "firm", "kind"])?;
        self.constant(batch.accounts.values(), &["account", "firm"])?;
        self.constant(batch.instruments.values(), &["instrument", "currency", "price_decimals"])?;

        let text = "SELECT instrument, day, symbol FROM symbols WHERE day = $1 AND instrument IN \
                    (SELECT instrument FROM instruments) ORDER BY instrument";
        let statement = Statement { text: text.to_owned(), parameters: vec![Value::Integer(day)] };
        let right = batch.symbols.values().map(cells_of).collect();
        self.compare(SymbolRow::TABLE, SymbolRow::COLUMNS, 2, &statement, right)?;
        // The present symbol is that of the last day, which may be later than this one.
        let text = "SELECT i.instrument, i.symbol, n.symbol AS newest FROM instruments i JOIN \
                    symbols n ON n.instrument = i.instrument WHERE n.symbol <> i.symbol AND n.day \
                    = (SELECT MAX(l.day) FROM symbols l WHERE l.instrument = i.instrument)";
        let Self { store, report, .. } = self;
        store.ask(&Statement { text: text.to_owned(), parameters: Vec::new() }, &mut |row| {
            let values = row.values();
            report.tell("instruments", &values[..1], "symbol", &values[1], &values[2])
        })?;
        Ok(())
    }

    /// Compares some columns of definitions. The table may also have those of later days.
    fn constant<'r, R: Row + 'r>(
        &mut self,
        rows: impl Iterator<Item = &'r R>,
        names: &[&str],
    ) -> Result<(), ReportError> {
        let text = format!("SELECT {} FROM {} ORDER BY {}", names.join(", "), R::TABLE, names[0]);
        let chosen = |row| {
            let cells = R::COLUMNS.iter().zip(cells_of(row));
            cells.filter(|(name, _)| names.contains(name)).map(|(_, cell)| cell).collect()
        };
        let statement = Statement { text, parameters: Vec::new() };
        self.compare_rows(R::TABLE, names, 1, &statement, rows.map(chosen).collect(), true)
    }

    /// Compares the row of a view that has `key` in the first of these columns with the right
    /// values of the others; `None` if the view must not have the row.
    pub(super) fn view(
        &mut self,
        view: &str,
        names: &[&str],
        key: u64,
        right: Option<Vec<Value>>,
    ) -> Result<(), ReportError> {
        let key = vec![Value::Integer(key.cast_signed())];
        let right = right.map(|values| [key.clone(), values].concat());
        let text = format!("SELECT {} FROM {view} WHERE {} = $1", names.join(", "), names[0]);
        let statement = self.store.within_stored(Statement { text, parameters: key }, self.days)?;
        self.compare(view, names, 1, &statement, Vec::from_iter(right))
    }

    /// Compares the changes of all balances on a day.
    pub(super) fn balances(&mut self, batch: &Batch, day: i64) -> Result<(), ReportError> {
        let mut right: Vec<_> = batch.balances().map(cells_of).collect();
        right.sort_by(|a, b| key_order(a, b, 3));
        let columns = BalanceRow::COLUMNS;
        let text = format!(
            "SELECT {} FROM balances WHERE day = $1 ORDER BY account, currency, instrument",
            columns.join(", ")
        );
        let statement = Statement { text, parameters: vec![Value::Integer(day)] };
        self.compare(BalanceRow::TABLE, columns, 3, &statement, right)
    }

    /// Compares a day's candles. Those of an instrument with an amended trade are made from its
    /// trades in the database, which were compared before.
    pub(super) fn candles(
        &mut self,
        batch: &Batch,
        day: i64,
        first: u64,
        last: u64,
    ) -> Result<(), ReportError> {
        let mut amended = self.store.numbers(&format!(
            "SELECT DISTINCT t.instrument FROM amended_trades a CROSS JOIN trades t WHERE t.day = \
             {day} AND t.match_number = a.match_number AND a.match_number BETWEEN {first} AND {last}"
        ))?;
        if self.report.done.differences > 0 {
            // A wrong trade then shows which candles it has falsified.
            amended = self.store.numbers("SELECT instrument FROM instruments")?;
        }
        let stands = |row: &&CandleRow| !amended.contains(&row.instrument.0.into());
        let mut right: Vec<_> = batch.candles.values().filter(stands).map(cells_of).collect();
        // The view would group the trades of all days.
        let (_, view) = views().into_iter().find(|it| it.0 == "traded_candles").expect("a view");
        let bound = "WHERE t.instrument = $1 AND t.match_number BETWEEN $2 AND $3 GROUP BY";
        let text = view.replace("GROUP BY", bound).replace("INTEGER", "BIGINT");
        for instrument in amended {
            let traded =
                Statement::new(&text, [instrument, first.cast_signed(), last.cast_signed()]);
            self.store.ask(&self.store.within(traded, (day, day)), &mut |row| {
                right.push(row.values().to_vec());
                Ok(())
            })?;
        }
        right.sort_by(|a, b| key_order(a, b, 2));
        let stored = select::<CandleRow>(&format!("WHERE day = {day} ORDER BY instrument, time"));
        self.compare(CandleRow::TABLE, CandleRow::COLUMNS, 2, &stored, right)
    }

    /// Compares all balances at the end of a day with those of the engine.
    pub(super) fn engine(&mut self, balances: &Balances, day: i64) -> Result<(), ReportError> {
        let right = balances.iter().map(|(&[account, currency, instrument], &total)| {
            [account, currency, instrument, total].map(Value::Integer).to_vec()
        });
        let text = "SELECT b.account, b.currency, b.instrument, b.opening + b.transferred + \
                    b.traded + b.fees AS closing FROM balances b WHERE b.day = $1 AND b.opening + \
                    b.transferred + b.traded + b.fees <> 0 ORDER BY b.account, b.currency, \
                    b.instrument";
        let statement = Statement { text: text.to_owned(), parameters: vec![Value::Integer(day)] };
        self.report.done.balances += balances.len() as u64;
        let names = ["account", "currency", "instrument", "closing (engine)"];
        self.compare("balances", &names, 3, &statement, right.collect())
    }

    /// Compares the result of a statement with the right rows. Both are sorted by their first `key`
    /// columns.
    fn compare(
        &mut self,
        table: &str,
        names: &[&str],
        key: usize,
        statement: &Statement,
        right: Vec<Vec<Value>>,
    ) -> Result<(), ReportError> {
        self.compare_rows(table, names, key, statement, right, false)
    }

    fn compare_rows(
        &mut self,
        table: &str,
        names: &[&str],
        key: usize,
        statement: &Statement,
        right: Vec<Vec<Value>>,
        may_have_more: bool,
    ) -> Result<(), ReportError> {
        let Self { store, report, .. } = self;
        report.done.rows += right.len() as u64;
        let mut right = right.into_iter().peekable();
        store.ask(statement, &mut |row| {
            let found = row.values();
            while let Some(missing) = right.next_if(|right| key_order(right, found, key).is_lt()) {
                report.tell(table, &missing[..key], "", &NONE.into(), &SOME.into())?;
            }
            let Some(right) = right.next_if(|right| key_order(right, found, key).is_eq()) else {
                if may_have_more {
                    return Ok(());
                }
                return report.tell(table, &found[..key], "", &SOME.into(), &NONE.into());
            };
            for ((name, found), expected) in names.iter().zip(found).zip(&right) {
                let is_older = || match (*name, expected) {
                    ("details", Value::Text(text)) => {
                        as_released(text).map(Value::Text).as_ref() == Some(found)
                    }
                    _ => false,
                };
                if found != expected && !is_older() {
                    report.tell(table, &right[..key], name, found, expected)?;
                }
            }
            Ok(())
        })?;
        for missing in right {
            report.tell(table, &missing[..key], "", &NONE.into(), &SOME.into())?;
        }
        Ok(())
    }
}

impl Report<'_> {
    fn tell(
        &mut self,
        table: &str,
        key: &[Value],
        column: &str,
        found: &Value,
        right: &Value,
    ) -> Result<(), ReportError> {
        self.done.differences += 1;
        let key: Vec<_> = key.iter().map(text_of).collect();
        let values = [
            self.date.into(),
            table.into(),
            key.join(" ").as_str().into(),
            column.into(),
            text_of(found).as_str().into(),
            text_of(right).as_str().into(),
        ];
        (self.see)(&self.columns.record(&values))
    }
}

impl Tables for Comparer<'_, '_> {
    type Error = ReportError;

    fn rows<'a, R: Row + 'a>(
        &mut self,
        rows: impl ExactSizeIterator<Item = &'a R>,
    ) -> Result<(), ReportError> {
        let columns = R::COLUMNS;
        let key = R::COLUMNS[0];
        let text = format!(
            "SELECT {} FROM {} WHERE {key} BETWEEN $1 AND $2 ORDER BY {key}",
            columns.join(", "),
            R::TABLE
        );
        let (first, last) = self.events;
        let parameters = [first, last].map(|event| Value::Integer(event.cast_signed())).to_vec();
        let statement = self.store.within(Statement { text, parameters }, self.days);
        let rows = rows.collect::<Vec<_>>();
        // The fast path only finds out that all are equal.
        let mut left = rows.iter();
        let mut are_equal = true;
        self.store.ask(&statement, &mut |found| {
            let mut cells = Equal(found.values().iter(), true);
            are_equal &= left.next().map(|row| row.put(&mut cells)).is_some() && cells.1;
            Ok(())
        })?;
        if are_equal && left.len() == 0 {
            self.report.done.rows += rows.len() as u64;
            return Ok(());
        }
        self.compare(R::TABLE, columns, 1, &statement, rows.into_iter().map(cells_of).collect())
    }
}

/// The values in the report of a row that is missing on one side.
const SOME: &str = "a row";
const NONE: &str = "no such row";

/// The order of two rows by their first `key` columns.
fn key_order(a: &[Value], b: &[Value], key: usize) -> Ordering {
    let number = |value: &Value| match value {
        Value::Integer(number) => *number,
        Value::Text(_) => 0,
    };
    a[..key].iter().map(number).cmp(b[..key].iter().map(number))
}

fn text_of(value: &Value) -> String {
    match value {
        Value::Integer(number) => number.to_string(),
        Value::Text(text) => text.clone(),
    }
}

fn cells_of<R: Row>(row: &R) -> Vec<Value> {
    let mut cells = Collected(Vec::with_capacity(R::COLUMNS.len()));
    row.put(&mut cells);
    cells.0
}

struct Collected(Vec<Value>);

impl Cells for Collected {
    fn integer(&mut self, value: i64) {
        self.0.push(value.into());
    }

    fn text(&mut self, value: &str) {
        self.0.push(value.into());
    }
}

/// Whether the cells of a row are these values.
struct Equal<'a>(std::slice::Iter<'a, Value>, bool);

impl Cells for Equal<'_> {
    fn integer(&mut self, value: i64) {
        self.1 &= matches!(self.0.next(), Some(Value::Integer(found)) if *found == value);
    }

    fn text(&mut self, value: &str) {
        self.1 &= matches!(self.0.next(), Some(Value::Text(found)) if found == value);
    }
}
