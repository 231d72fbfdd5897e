//! Writes the events of a day as lines of JSON.

use std::collections::BTreeMap;

use rialto_protocol::types::{Date, FirmId, InstrumentId, Nanos, PortId, Price};
use rialto_text::decimal;
use serde::Serialize;

use crate::ReportError;
use crate::cell::{Cell, Cells, Letter};
use crate::days::Days;
use crate::question::Statement;
use crate::rows::DayRow;
use crate::store::Store;

/// A kind of event: one file a day.
#[derive(Clone, Copy, Debug)]
pub(super) enum Kind {
    OrderAccepted,
    OrderModified,
    OrderCanceled,
    OrderRestated,
    Trade,
    OrderFilled,
    TradeBreak,
    TradeCorrection,
}

/// The field `type` of each kind, which is also in its file's name.
pub(super) const KINDS: [&str; 8] = [
    "OrderAccepted",
    "OrderModified",
    "OrderCanceled",
    "OrderRestated",
    "Trade",
    "OrderFilled",
    "TradeBreak",
    "TradeCorrection",
];

/// The fields that name instruments, firms and ports on the day `$1`.
const NAMES: [(&str, [&str; 2]); 3] = [
    (
        "SELECT i.instrument AS id, i.price_decimals, COALESCE(n.symbol, i.symbol) AS name,
             COALESCE(s.isin, '') AS code
         FROM instruments i LEFT JOIN symbols n ON n.instrument = i.instrument AND n.day = $1
         LEFT JOIN isins s ON s.instrument = i.instrument AND s.day = $1",
        ["symbol", "isin"],
    ),
    (
        "SELECT f.firm AS id, f.code AS name, COALESCE(l.lei, '') AS code
         FROM firms f LEFT JOIN leis l ON l.code = f.code AND l.day = $1",
        ["senderIMID", "lei"],
    ),
    ("SELECT port AS id, name FROM ports, days WHERE day = $1", ["session", ""]),
];

/// The lines that are not in their files yet.
#[derive(Debug, Default)]
pub(super) struct Lines {
    /// The text of each kind, and its number of lines.
    pub(super) written: [(Vec<u8>, u64); KINDS.len()],
    line: Vec<u8>,
    kind: usize,
    /// The text of [`NAMES`] by id, and the decimals of an instrument's prices.
    names: [BTreeMap<i64, (Vec<u8>, u8)>; 3],
    /// The price decimals of the line's instrument.
    decimals: u8,
    date: u32,
    /// Nanoseconds by which local time is ahead of UTC.
    offset: i64,
    /// The end of the day before, and its offset. The clocks may have changed since.
    before: (Nanos, i64),
}

impl Lines {
    pub(super) fn of_day(store: &mut Store, days: &Days, day: i64) -> Result<Self, ReportError> {
        let offset = |row: &DayRow| {
            let in_utc = Date::from_number(row.date).map_or(row.midnight, Date::midnight);
            in_utc.0.cast_signed() - row.midnight.0.cast_signed()
        };
        let mut lines = Self {
            date: days.get(day).date,
            offset: days.row(day).map_or(0, offset),
            before: days.row(day - 1).map_or_default(|row| (row.end_time, offset(row))),
            ..Self::default()
        };
        for (table, (text, [name, code])) in NAMES.into_iter().enumerate() {
            store.ask(&Statement::new(text, [day]), &mut |row| {
                lines
                    .cell(name, &row.text("name").to_owned())
                    .cell(code, &row.text("code").to_owned());
                let decimals = row.integer("price_decimals").try_into().unwrap_or_default();
                lines.names[table]
                    .insert(row.integer("id"), (std::mem::take(&mut lines.line), decimals));
                Ok(())
            })?;
        }
        Ok(lines)
    }

    pub(super) fn begin(&mut self, kind: Kind, time: Nanos) -> &mut Self {
        self.kind = kind as usize;
        self.raw("{\"type\":\"").raw(KINDS[kind as usize]).raw("\"").time("eventTimestamp", time)
    }

    pub(super) fn end(&mut self) {
        self.raw("}\n");
        let (text, count) = &mut self.written[self.kind];
        text.append(&mut self.line);
        *count += 1;
    }

    pub(super) fn raw(&mut self, text: &str) -> &mut Self {
        self.line.extend_from_slice(text.as_bytes());
        self
    }

    fn json(&mut self, value: impl Serialize) -> &mut Self {
        serde_json::to_writer(&mut self.line, &value).expect("a number or a text");
        self
    }

    pub(super) fn key(&mut self, name: &str) -> &mut Self {
        if self.line.last() != Some(&b'{') {
            self.line.push(b',');
        }
        self.raw("\"").raw(name).raw("\":")
    }

    /// An empty text is left out.
    pub(super) fn cell(&mut self, name: &str, value: &impl Cell) -> &mut Self {
        value.put(&mut Field(self, name));
        self
    }

    /// A number as text, because it names something.
    pub(super) fn id(&mut self, name: &str, number: u64) -> &mut Self {
        self.key(name).raw("\"").json(number).raw("\"")
    }

    /// Adds a price. That of a market order is left out.
    pub(super) fn price(&mut self, name: &str, price: Price) -> &mut Self {
        let decimals = self.decimals;
        if price == Price::MARKET {
            self
        } else {
            self.key(name).raw(&decimal::show(price.0, decimals))
        }
    }

    fn name(&mut self, table: usize, id: i64) -> u8 {
        let Some((text, decimals)) = self.names[table].get(&id) else { return 0 };
        self.line.extend_from_slice(text);
        *decimals
    }

    pub(super) fn instrument(&mut self, instrument: InstrumentId) -> &mut Self {
        self.decimals = self.name(0, instrument.0.into());
        self
    }

    pub(super) fn firm(&mut self, firm: FirmId) -> &mut Self {
        self.name(1, firm.0.into());
        self
    }

    pub(super) fn port(&mut self, port: PortId) {
        self.name(2, port.0.into());
    }

    pub(super) fn side(&mut self, side: Letter) -> &mut Self {
        match side.0 {
            b'S' => self.cell("side", &"SL"),
            b'T' => self.cell("side", &"SS"),
            b'E' => self.cell("side", &"SX"),
            _ => self.cell("side", &side),
        }
    }

    pub(super) fn time_in_force(&mut self, letter: Letter, last_date: u32) -> &mut Self {
        const NAME: &str = "timeInForce";
        let (word, date) = match (letter.0, last_date) {
            (_, 1..=99_991_231) => ("\"GTD=", last_date),
            (b'0', _) => ("\"DAY=", self.date),
            (b'5', _) => ("\"GTX=", self.date),
            (b'1', _) => return self.cell(NAME, &"GTC"),
            (b'3', _) => return self.cell(NAME, &"IOC"),
            (b'6', _) => return self.cell(NAME, &"GTT"),
            _ => return self.cell(NAME, &letter),
        };
        self.key(NAME).raw(word).json(date).raw("\"")
    }

    /// Local time, `YYYYMMDDTHHMMSS.nnnnnnnnn`. An order entered on the day before keeps the key
    /// that it had in that export.
    pub(super) fn time(&mut self, name: &str, time: Nanos) -> &mut Self {
        let offset = if time <= self.before.0 { self.before.1 } else { self.offset };
        let local = Nanos(time.0.saturating_add_signed(offset));
        let second = local.second() % 86_400;
        let nanos = local.0 % Nanos::SECOND.0;
        let clock = second / 3_600 * 10_000 + second / 60 % 60 * 100 + second % 60;
        self.key(name).raw("\"").json(Date::of(local).number());
        // A leading 1 keeps the zeroes, and then becomes the separator.
        for (separator, digits) in [(b'T', 1_000_000 + clock), (b'.', Nanos::SECOND.0 + nanos)] {
            let at = self.line.len();
            self.json(digits).line[at] = separator;
        }
        self.raw("\"")
    }
}

struct Field<'a>(&'a mut Lines, &'a str);

impl Cells for Field<'_> {
    fn integer(&mut self, value: i64) {
        self.0.key(self.1).json(value);
    }

    fn text(&mut self, value: &str) {
        if !value.is_empty() {
            self.0.key(self.1).json(value);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_local_to_the_exchange() {
        // New York in winter: midnight is 05:00 UTC.
        let midnight = Nanos(1_795_410_000_000_000_000);
        let mut lines = Lines { offset: -5 * 3_600 * 1_000_000_000, ..Lines::default() };
        lines.time("a", Nanos(midnight.0 + 34_200 * Nanos::SECOND.0 + 1));
        lines.time("b", Nanos(midnight.0 - 1));
        assert_eq!(
            lines.line,
            br#","a":"20261123T093000.000000001","b":"20261122T235959.999999999""#
        );
    }
}
