//! The channels `instruments`, with the most traded ones, and `instrument`, with any other.

use std::cmp::Reverse;

use rialto_broker::breaks::break_end;
use rialto_market_data::views::{Candle, Instrument, Resolution};
use rialto_protocol::types::{Nanos, Price, Symbol, TickStep};
use serde_json::{Map, Value, json};

use crate::market::books::Books;
use crate::views::{Indicative, indicative, name, phase, phase_name, previous};
use crate::wire::number::{Scale, decimal, json_number, millis};

/// Maximum number of instruments; no screen shows more.
const ROWS_MAX: usize = 60;
/// Points in a row's sparkline.
const CLOSES_MAX: usize = 40;
/// Seconds between two points of a sparkline: the first with which the day so far fits.
const STEPS: [u64; 10] = [1, 2, 5, 15, 30, 60, 120, 300, 900, 3_600];

/// The rows as last published.
#[derive(Debug)]
pub(super) struct Rows {
    rows: Vec<(Symbol, Map<String, Value>)>,
    /// The sparklines' step and newest point. All are sent again when these change, so that a
    /// client can append the last price as one more point.
    point: (Nanos, u64),
}

impl Rows {
    pub(super) fn new(state: &Books) -> Self {
        let mut instruments: Vec<_> = state.view().instruments().iter().collect();
        instruments.retain(|instrument| !instrument.defined.event.is_retired());
        let value = |instrument: &&Instrument| {
            Reverse(state.trades().day(instrument.id()).map_or(0, |day| day.value))
        };
        instruments.sort_by_key(value);
        instruments.truncate(ROWS_MAX);
        Self::of(state, instruments)
    }

    pub(super) fn of<'a>(
        state: &Books,
        instruments: impl IntoIterator<Item = &'a Instrument>,
    ) -> Self {
        let row = |instrument: &Instrument| {
            let mut row = row(state, instrument);
            row.insert("closes".to_owned(), closes(state, instrument));
            (instrument.symbol(), row)
        };
        Self { rows: instruments.into_iter().map(row).collect(), point: point(state) }
    }

    pub(super) fn snapshot(&self) -> Value {
        json!({ "rows": self.rows.iter().map(|(_, row)| row).collect::<Vec<_>>() })
    }

    /// The fields that changed, by row.
    pub(super) fn update(&mut self, state: &Books) -> Option<Value> {
        let mut changed = Vec::new();
        let has_new_point = std::mem::replace(&mut self.point, point(state)) != self.point;
        for (symbol, before) in &mut self.rows {
            let Some(instrument) = state.view().find(*symbol) else { continue };
            let mut now = row(state, instrument);
            if has_new_point {
                now.insert("closes".to_owned(), closes(state, instrument));
            }
            now.retain(|key, value| before.get(key) != Some(value));
            if now.is_empty() {
                continue;
            }
            before.extend(now.clone());
            now.insert("symbol".to_owned(), symbol.text().into());
            changed.push(now);
        }
        (!changed.is_empty()).then(|| json!({ "rows": changed }))
    }
}

/// A row without its sparkline.
fn row(state: &Books, instrument: &Instrument) -> Map<String, Value> {
    let defined = &instrument.defined.event;
    let scale = Scale::of(instrument);
    let price = |price: Price| json_number(&scale.price(price));
    let day = state.trades().day(instrument.id());
    let of_day = |figure: fn(&Candle) -> Price| day.as_ref().map(|day| price(figure(day)));
    let amount = |value: u128| {
        json_number(&decimal(
            i128::try_from(value).unwrap_or(i128::MAX),
            scale.decimals,
            scale.shown,
        ))
    };
    let step = |step: TickStep| [price(step.from), price(Price(step.tick))];
    let phase = phase(state, instrument);
    let action = instrument.action.as_ref().filter(|_| !state.is_day_over());
    let reason = action.and_then(|it| str::from_utf8(it.event.reason.trim_ascii()).ok());
    let indication = action.and(instrument.indication.as_ref());
    let ends = break_end(state.view(), [instrument]).or_else(|| indication?.event.end());
    let row = json!({
        "symbol": instrument.symbol().text(),
        "name": name(state, instrument),
        "currency": defined.currency.text(),
        "decimals": scale.shown,
        "tick": price(Price(defined.tick_size)),
        "ticks": state.view().ticks(instrument).table().steps().map(step).collect::<Vec<_>>(),
        "limits": defined.day_prices().limits.map(|(low, high)| [price(low), price(high)]),
        "lot": defined.lot_size,
        "roundLot": defined.round_lot(),
        "isTest": defined.rules().is_test,
        "phase": phase.map(phase_name),
        "reason": reason.filter(|code| !code.is_empty()),
        "ends": ends.map(millis),
        "indicative": indicative(state, instrument).map(auction),
        "last": of_day(|day| day.close),
        "previous": price(previous(state, instrument)),
        "high": of_day(|day| day.high),
        "low": of_day(|day| day.low),
        "volume": day.map_or(0, |day| day.volume),
        "turnover": amount(day.map_or(0, |day| day.value)),
        "vwap": day.map(|day| amount(day.value / u128::from(day.volume.max(1)))),
    });
    match row {
        Value::Object(row) => row,
        _ => Map::new(),
    }
}

fn auction(Indicative { price, paired, imbalance }: Indicative) -> Value {
    let [price, paired, imbalance] = [price, paired, imbalance].map(|text| json_number(&text));
    json!({ "price": price, "paired": paired, "imbalance": imbalance })
}

/// The time between two points of a sparkline, and the number of the newest point.
fn point(state: &Books) -> (Nanos, u64) {
    let now = state.view().time();
    let age = state.view().day().map_or(0, |day| now.since(day.started.time).second());
    let step = STEPS.into_iter().find(|step| age / step < CLOSES_MAX as u64);
    let step = Nanos::from_secs(step.unwrap_or(STEPS[STEPS.len() - 1]));
    (step, now.0 / step.0)
}

/// An instrument's sparkline: today's last price of each step that had a trade.
fn closes(state: &Books, instrument: &Instrument) -> Value {
    let Some(day) = state.view().day() else { return json!([]) };
    let (step, _) = point(state);
    let fits = |resolution: &Resolution| {
        resolution.span().is_some_and(|span| step.0.is_multiple_of(span.0))
    };
    let resolution = Resolution::ALL.into_iter().rfind(fits).unwrap_or(Resolution::Hour);
    let candles = state.trades().candles(instrument.id(), resolution, day.started.time..Nanos::MAX);
    let scale = Scale::of(instrument);
    let candles = candles.unwrap_or_default();
    let steps = candles.chunk_by(|one, next| one.time.0 / step.0 == next.time.0 / step.0);
    let lasts: Vec<_> = steps.filter_map(<[Candle]>::last).collect();
    let lasts = &lasts[lasts.len().saturating_sub(CLOSES_MAX)..];
    lasts.iter().map(|candle| Value::Number(json_number(&scale.price(candle.close)))).collect()
}
