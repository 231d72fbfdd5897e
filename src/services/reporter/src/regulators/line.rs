//! Writes an event as a line of JSON.

use std::fmt::Write as _;

use rialto_protocol::types::{Nanos, Price};
use rialto_text::decimal;
use serde_json::Value as Json;

use super::Day;
use super::kinds::{Form, Kind};
use crate::answer::Value;

/// A line, whose memory the next one uses again.
#[derive(Debug, Default)]
pub(super) struct Line(String);

impl Line {
    /// Writes an event of this kind. `values` are those of the kind's statement.
    pub(super) fn write(&mut self, kind: &Kind, day: &Day, values: &[Value]) {
        self.0.clear();
        let _infallible = write!(self.0, "{{\"type\":\"{}\"", kind.name);
        let decimals = match values.first() {
            Some(Value::Integer(decimals)) => u8::try_from(*decimals).unwrap_or_default(),
            _ => 0,
        };
        let mut values = values.iter().skip(1);
        for (name, _, form) in kind.fields {
            match form {
                Form::Begin => {
                    let _infallible = write!(self.0, ",\"{name}\":{{");
                    continue;
                }
                Form::End => {
                    self.0.push('}');
                    continue;
                }
                _ => {}
            }
            let Some(value) = values.next().and_then(|value| show(*form, value, day, decimals))
            else {
                continue;
            };
            if !self.0.ends_with('{') {
                self.0.push(',');
            }
            let _infallible = write!(self.0, "\"{name}\":{value}");
        }
        self.0.push_str("}\n");
    }

    pub(super) fn bytes(&self) -> &[u8] {
        self.0.as_bytes()
    }
}

/// The value as JSON; `None` if the field is left out.
fn show(form: Form, value: &Value, day: &Day, decimals: u8) -> Option<String> {
    let text = |text: &str| Json::from(text).to_string();
    match (form, value) {
        (Form::Optional, Value::Integer(0)) => None,
        (Form::Id, Value::Integer(number)) => Some(format!("\"{number}\"")),
        (Form::Price, Value::Integer(price)) => {
            let is_market = *price == Price::MARKET.0.cast_signed();
            (!is_market).then(|| decimal::show(price.unsigned_abs(), decimals))
        }
        (Form::Time, Value::Integer(time)) => {
            Some(text(&local_time(Nanos(time.cast_unsigned()), day)))
        }
        (Form::Side, Value::Text(side)) => Some(text(match side.as_str() {
            "B" => "B",
            "S" => "SL",
            "T" => "SS",
            "E" => "SX",
            other => other,
        })),
        (Form::TimeInForce, Value::Text(letter)) => Some(text(&match letter.as_str() {
            "0" => format!("DAY={}", day.date),
            "1" => "GTC".to_owned(),
            "3" => "IOC".to_owned(),
            "5" => format!("GTX={}", day.date),
            "6" => "GTT".to_owned(),
            other => other.to_owned(),
        })),
        (_, Value::Integer(number)) => Some(number.to_string()),
        (_, Value::Text(words)) => (!words.is_empty()).then(|| text(words)),
    }
}

/// Local time. An order that entered on the day before keeps the key that it had in that export.
fn local_time(time: Nanos, day: &Day) -> String {
    const DAY: u64 = 86_400 * Nanos::SECOND.0;
    let (end, earlier_offset) = day.before;
    let local = time.0.saturating_add_signed(if time.0.cast_signed() <= end {
        earlier_offset
    } else {
        day.offset
    });
    let (date, within) = (rialto_protocol::types::Date::of(Nanos(local)), local % DAY);
    let (seconds, nanos) = (within / Nanos::SECOND.0, within % Nanos::SECOND.0);
    let (hours, minutes, seconds) = (seconds / 3_600, seconds / 60 % 60, seconds % 60);
    format!("{}T{hours:02}{minutes:02}{seconds:02}.{nanos:09}", date.number())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_local_to_the_exchange() {
        // New York in winter: midnight is 05:00 UTC.
        let midnight = Nanos(1_795_410_000_000_000_000);
        let offset = -5 * 3_600 * 1_000_000_000;
        let day = Day { number: 1, date: 20_261_123, offset, before: (0, 0), events: (0, 9) };
        let opening = Nanos(midnight.0 + 34_200 * Nanos::SECOND.0 + 1);
        assert_eq!(local_time(opening, &day), "20261123T093000.000000001");
        let before = Nanos(midnight.0 - 1);
        assert_eq!(local_time(before, &day), "20261122T235959.999999999");
    }
}
