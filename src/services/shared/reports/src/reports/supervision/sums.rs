//! Reads a date's trades and orders once, and can do so while the date goes on.

use std::collections::BTreeMap;

use super::tape::{Count, Finding, Party, Side, Tape, Trade};
use super::{Supervision, last_price};
use crate::ReportError;
use crate::answer::{Record, Value};
use crate::days::{Day, Days};
use crate::question::{Span, Statement};
use crate::rows::{DATE_EVENTS_MAX, is_price};
use crate::store::Store;

pub(super) const TRADES: &str = "SELECT match_number, day, time, instrument, price, quantity,
    CASE aggressor WHEN 'B' THEN 0 WHEN 'S' THEN 1 ELSE 2 END,
    CASE auction WHEN 'C' THEN 1 ELSE 0 END,
    buy_account, buy_firm, sell_account, sell_firm
    FROM standing_trades WHERE match_number BETWEEN $1 AND $2";
pub(super) const ORDERS: &str = include_str!("../../../schema/supervision/orders.sql");
const OMITTED: &str =
    "SELECT instrument, account, firm, day, orders FROM omitted_orders WHERE day BETWEEN $1 AND $2";
const AMENDED: &str =
    "SELECT DISTINCT instrument FROM trade_amendments WHERE sequence BETWEEN $1 AND $2";
/// The trades of this many events are in memory.
const PIECE: i64 = 1 << 18;

/// The sums of a date's trades and orders, up to the last event that was read.
#[derive(Debug)]
pub struct DateSums {
    pub(super) date: u32,
    /// The date's days, and the events that were read.
    pub(super) span: Span,
    closed: Day,
    /// The only instrument whose trades are read.
    pub(super) instrument: Option<i64>,
    pub(super) counts_orders: bool,
    tapes: BTreeMap<i64, Tape>,
    orders: BTreeMap<i64, BTreeMap<Party, Count>>,
}

fn integers<const N: usize>(row: &Record<'_>) -> [i64; N] {
    std::array::from_fn(|at| if let Value::Integer(it) = row.values()[at] { it } else { 0 })
}

fn pieces((first, last): (i64, i64)) -> impl Iterator<Item = (i64, i64)> {
    let starts = (0..).map(move |piece| first + piece * PIECE);
    starts.take_while(move |at| *at <= last).map(move |at| (at, last.min(at + PIECE - 1)))
}

impl DateSums {
    /// Empty sums for the date of `last`, without its later days.
    pub(super) fn new(days: &Days, last: Day) -> Self {
        let first = days.all().find(|day| day.date == last.date).unwrap_or(last);
        let before = first.before.0.cast_signed();
        Self {
            date: last.date,
            span: Span { days: (first.number, last.number), events: (before + 1, before) },
            closed: days.closed_before(first.number),
            instrument: None,
            counts_orders: true,
            tapes: BTreeMap::new(),
            orders: BTreeMap::new(),
        }
    }

    /// Reads on, up to the end of its last day or of the database.
    pub(super) fn read(&mut self, store: &mut Store) -> Result<(), ReportError> {
        // In one statement, because the day may end meanwhile.
        let ends = store.numbers(&format!(
            "SELECT COALESCE(NULLIF(end_sequence, 0), event_sequence), event_sequence \
             FROM days, log_position WHERE days.day = {}",
            self.span.days.1
        ))?;
        let [last, stored] = ends[..] else { return Ok(()) };
        let next = self.span.events.1 + 1;
        if last.saturating_sub(next) > DATE_EVENTS_MAX.cast_signed() {
            return Err(store.damaged("log_position")());
        }
        // A bust or a correction changes all later sums of its instrument.
        for [instrument] in self.rows(store, AMENDED, (next, stored))? {
            self.tapes.remove(&instrument);
            self.take_trades(store, Some(instrument), self.span.events)?;
        }
        self.take_trades(store, self.instrument, (next, last))?;
        if self.counts_orders {
            pieces((next, last)).try_for_each(|piece| self.count_orders(store, ORDERS, piece))?;
        }
        self.span.events.1 = last;
        Ok(())
    }

    fn rows<const N: usize>(
        &self,
        store: &mut Store,
        text: &str,
        (first, last): (i64, i64),
    ) -> Result<Vec<[i64; N]>, ReportError> {
        let days = (self.closed.number, self.span.with_next_day().1);
        let mut rows = Vec::new();
        store.ask(&store.within(Statement::new(text, [first, last]), days), &mut |row| {
            rows.push(integers(row));
            Ok(())
        })?;
        Ok(rows)
    }

    fn trades(
        &self,
        store: &mut Store,
        instrument: Option<i64>,
        (first, last): (i64, i64),
        mut take: impl FnMut(Trade),
    ) -> Result<(), ReportError> {
        let only = instrument.map_or_default(|it| format!("AND instrument = {it}"));
        let statement = Statement::new(format!("{TRADES} {only} ORDER BY 1"), [first, last]);
        let damaged = store.damaged("trades");
        let see = &mut |row: &Record<'_>| {
            let [number, day, time, instrument, price, quantity, side, closes, parties @ ..] =
                integers::<12>(row);
            let trade = Trade {
                number,
                day,
                time,
                instrument,
                price,
                quantity,
                aggressor: [Side::Buy, Side::Sell].into_iter().find(|it| *it as i64 == side),
                is_of_closing_auction: closes == 1,
                parties: [0, 2].map(|at| Party { account: parties[at], firm: parties[at + 1] }),
            };
            if !trade.is_possible() {
                return Err(damaged());
            }
            take(trade);
            Ok(())
        };
        store.ask(&store.within(statement, self.span.days), see).map(drop)
    }

    fn take_trades(
        &mut self,
        store: &mut Store,
        instrument: Option<i64>,
        events: (i64, i64),
    ) -> Result<(), ReportError> {
        for piece in pieces(events) {
            let mut trades = Vec::new();
            self.trades(store, instrument, piece, |trade| trades.push(trade))?;
            self.open_tapes(store, &trades, piece)?;
            for trade in &trades {
                self.tapes.entry(trade.instrument).or_default().take(trade);
            }
        }
        Ok(())
    }

    /// An instrument opens at its reference price, or else its last price, or else its first trade.
    fn open_tapes(
        &mut self,
        store: &mut Store,
        trades: &[Trade],
        events: (i64, i64),
    ) -> Result<(), ReportError> {
        let mut firsts = BTreeMap::new();
        for trade in trades.iter().filter(|trade| !self.tapes.contains_key(&trade.instrument)) {
            firsts.entry(trade.instrument).or_insert(trade);
        }
        if firsts.is_empty() {
            return Ok(());
        }
        let text = format!(
            "SELECT g.instrument, i.round_lot, COALESCE((SELECT NULLIF(p.reference_price, 0) \
                 FROM day_prices p WHERE p.instrument = g.instrument AND p.day = g.day), ({}), 0) \
             FROM (SELECT instrument, day, match_number AS first FROM trades \
                 WHERE match_number BETWEEN $1 AND $2 AND match_number IN ({})) g \
             JOIN instruments i ON i.instrument = g.instrument",
            last_price(self.closed),
            firsts.values().map(|trade| trade.number.to_string()).collect::<Vec<_>>().join(", ")
        );
        for [instrument, round_lot, price] in self.rows(store, &text, events)? {
            if !is_price(price) {
                return Err(store.damaged("day_prices")());
            }
            let price = if price == 0 { firsts[&instrument].price } else { price };
            self.tapes.insert(instrument, Tape::new(price, round_lot));
        }
        Ok(())
    }

    fn count_orders(
        &mut self,
        store: &mut Store,
        text: &str,
        bounds: (i64, i64),
    ) -> Result<(), ReportError> {
        for [instrument, account, firm, day, orders] in self.rows(store, text, bounds)? {
            let counts = self.orders.entry(instrument).or_default();
            counts.entry(Party { account, firm }).or_default().add(orders, day);
        }
        Ok(())
    }

    /// The findings by instrument. Each report can be made once, and nothing is read afterwards.
    pub(super) fn findings(
        &mut self,
        store: &mut Store,
        report: Supervision,
        threshold: i64,
    ) -> Result<BTreeMap<i64, Vec<Finding>>, ReportError> {
        if report == Supervision::OrderRatios {
            self.count_orders(store, OMITTED, self.span.days)?;
        }
        let mut all: BTreeMap<_, _> =
            self.tapes.keys().chain(self.orders.keys()).map(|it| (*it, Vec::new())).collect();
        all.retain(|instrument, _| self.instrument.is_none_or(|only| only == *instrument));
        for (&instrument, findings) in &mut all {
            let tape = self.tapes.entry(instrument).or_default();
            *findings = match report {
                Supervision::SelfTrades => tape.self_trades(threshold),
                Supervision::OrderRatios => tape
                    .order_ratios(self.orders.remove(&instrument).unwrap_or_default(), threshold),
                Supervision::PriceMoves => tape.moves.findings(threshold),
                Supervision::Closes => {
                    let Some((mut run_up, trades)) = tape.close.run_up() else { continue };
                    self.trades(store, Some(instrument), trades, |trade| run_up.take(&trade))?;
                    run_up.findings(threshold)
                }
            };
        }
        // The removal of a day may have begun meanwhile.
        store.require("", (self.closed.number + 1, self.span.days.1)).map(|()| all)
    }
}
