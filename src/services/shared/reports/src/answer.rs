//! Answers: rows of a database, and their form for people and for programs.

use rialto_protocol::types::{Date, Nanos, Price};
use rialto_text::decimal;
use serde_json::{Map, Value as Json};

/// A value of an answer. None is ever null: what is absent is 0, or empty text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Value {
    /// An integer: a number, or an amount in the exchange's own units.
    Integer(i64),
    /// A text.
    Text(String),
}

impl Value {
    /// Keeps the memory of an earlier text.
    pub(crate) fn set_text(&mut self, text: &str) {
        match self {
            Self::Text(own) => text.clone_into(own),
            Self::Integer(_) => *self = text.into(),
        }
    }
}

impl From<i64> for Value {
    fn from(value: i64) -> Self {
        Self::Integer(value)
    }
}

impl From<&str> for Value {
    fn from(text: &str) -> Self {
        Self::Text(text.to_owned())
    }
}

/// The meaning of a column's integers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Form {
    /// Plain numbers.
    Plain,
    /// Amounts. The column with this index has their number of decimals.
    Scaled(usize),
    /// Nanoseconds since 1970.
    Time,
    /// YYYYMMDD.
    Date,
    /// Not shown; other columns or filters need it.
    Hidden,
}

/// The columns of an answer.
#[derive(Clone, Debug)]
pub struct Columns {
    names: Vec<String>,
    forms: Vec<Form>,
}

/// A row of an answer.
#[derive(Clone, Copy, Debug)]
pub struct Record<'a> {
    columns: &'a Columns,
    values: &'a [Value],
}

const PRICES: &[&str] = &[
    "price",
    "old_price",
    "original_price",
    "average_price",
    "stop",
    "last_price",
    "open",
    "high",
    "low",
    "close",
];
const CASH: &[&str] = &[
    "notional",
    "average_notional",
    "difference",
    "fee",
    "last_fee",
    "buy_fee",
    "sell_fee",
    "opening",
    "transferred",
    "traded",
    "fees",
    "closing",
    "amount",
    "balance",
    "cost",
    "proceeds",
    "gain",
];
const HIDDEN: &[&str] =
    &["price_decimals", "cash_decimals", "day", "instrument", "is_last", "asset_currency"];

impl Columns {
    /// Columns of a report that this program computes.
    pub(crate) fn of(names: &[&str]) -> Self {
        Self::new(names.iter().map(|name| (*name).to_owned()).collect())
    }

    /// Columns with these names. A name has the same meaning in every answer.
    pub(crate) fn new(names: Vec<String>) -> Self {
        let place = |wanted: &str| names.iter().position(|name| name == wanted);
        let scaled = |by: &str| place(by).map_or(Form::Plain, Form::Scaled);
        let form = |name: &str| match name {
            "time" | "receive_time" | "bought" | "sold" => Form::Time,
            "date" => Form::Date,
            name if PRICES.contains(&name) => scaled("price_decimals"),
            name if CASH.contains(&name) => scaled("cash_decimals"),
            name if HIDDEN.contains(&name) => Form::Hidden,
            _ => Form::Plain,
        };
        let forms = names.iter().map(|name| form(name)).collect();
        Self { names, forms }
    }

    /// The names of the shown columns, in order.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        let shown = self.names.iter().zip(&self.forms).filter(|(_, form)| **form != Form::Hidden);
        shown.map(|(name, _)| name.as_str())
    }

    /// These columns, followed by further ones.
    pub(crate) fn and(&self, names: &[&str]) -> Self {
        let more = names.iter().map(|name| (*name).to_owned());
        Self::new(self.names.iter().cloned().chain(more).collect())
    }

    /// The number of columns, including those that are not shown.
    pub(crate) const fn count(&self) -> usize {
        self.names.len()
    }

    /// The row with these values.
    pub(crate) fn record<'a>(&'a self, values: &'a [Value]) -> Record<'a> {
        Record { columns: self, values }
    }
}

impl<'a> Record<'a> {
    /// The value of a column in the database. Columns that are not shown have values too.
    #[must_use]
    pub fn value(&self, column: &str) -> Option<&'a Value> {
        let place = self.columns.names.iter().position(|name| name == column)?;
        self.values.get(place)
    }

    /// The integer in a column; 0 if there is none.
    #[must_use]
    pub fn integer(&self, column: &str) -> i64 {
        match self.value(column) {
            Some(Value::Integer(value)) => *value,
            _ => 0,
        }
    }

    /// The text in a column; empty if there is none.
    #[must_use]
    pub fn text(&self, column: &str) -> &'a str {
        match self.value(column) {
            Some(Value::Text(text)) => text,
            _ => "",
        }
    }

    /// The values in the database.
    pub(crate) const fn values(&self) -> &'a [Value] {
        self.values
    }

    /// The columns of the row.
    #[must_use]
    pub const fn columns(&self) -> &'a Columns {
        self.columns
    }

    /// Each shown value as text, and whether the database has it as text. A participant may have
    /// chosen such a text.
    pub fn shown(&self) -> impl Iterator<Item = (String, bool)> {
        let shown = self.columns.forms.iter().zip(self.values);
        let shown = shown.filter(|(form, _)| **form != Form::Hidden);
        shown.map(move |(form, value)| match value {
            Value::Integer(value) => (self.show(*form, *value), false),
            Value::Text(text) => (text.clone(), true),
        })
    }

    /// The row as a JSON object. Amounts with decimals are text, so that no reader rounds them.
    #[must_use]
    pub fn json(&self) -> Json {
        let forms = self.columns.names.iter().zip(&self.columns.forms);
        let mut object = Map::new();
        for ((name, form), value) in forms.zip(self.values) {
            let value = match (form, value) {
                (Form::Hidden, _) => continue,
                (Form::Plain, Value::Integer(value)) => Json::from(*value),
                (form, Value::Integer(value)) => Json::from(self.show(*form, *value)),
                (_, Value::Text(text)) => Json::from(text.as_str()),
            };
            object.insert(name.clone(), value);
        }
        Json::Object(object)
    }

    fn show(&self, form: Form, value: i64) -> String {
        match form {
            Form::Plain | Form::Hidden => value.to_string(),
            Form::Scaled(at) => {
                let is_price = self.columns.names[at] == "price_decimals";
                if is_price && value == Price::MARKET.0.cast_signed() {
                    return "market".to_owned();
                }
                let decimals = match self.values.get(at) {
                    Some(Value::Integer(decimals)) => u8::try_from(*decimals).unwrap_or_default(),
                    _ => 0,
                };
                decimal::signed(value.into(), decimals)
            }
            Form::Time if value == 0 => String::new(),
            Form::Time => moment(Nanos(value.cast_unsigned())),
            Form::Date => {
                let date = u32::try_from(value).ok().and_then(Date::from_number);
                date.map_or_else(String::new, |date| date.to_string())
            }
        }
    }
}

/// A time in UTC, to the nanosecond.
pub(crate) fn moment(time: Nanos) -> String {
    let date = Date::of(time);
    let since = time.since(date.midnight());
    let seconds = since.second();
    let nanos = since.0 % Nanos::SECOND.0;
    let hours = seconds / 3_600;
    let minutes = seconds / 60 % 60;
    let seconds = seconds % 60;
    format!("{date}T{hours:02}:{minutes:02}:{seconds:02}.{nanos:09}Z")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amounts_have_the_decimals_that_their_row_names() {
        let names = ["time", "price", "price_decimals", "fee", "cash_decimals", "quantity", "text"];
        let columns = Columns::new(names.map(str::to_owned).to_vec());
        let [time, price, fee] = [1_795_305_600_000_000_001, 250_000, -1];
        let integers = [time, price, 4, fee, 6, 7].map(Value::Integer);
        let values = [&integers[..], &[Value::Text("=1+1".to_owned())]].concat();
        let record = columns.record(&values);
        let shown: Vec<_> = record.shown().map(|(text, _)| text).collect();
        let expected = ["2026-11-22T00:00:00.000000001Z", "25.0000", "-0.000001", "7", "=1+1"];
        assert_eq!(shown, expected);
        let json = record.json().to_string();
        assert!(
            json.contains(r#""price":"25.0000","#) && json.contains(r#""quantity":7"#),
            "{json}"
        );
        assert!(!json.contains("decimals"), "{json}");
    }
}
