//! The program's fills, positions, fees and profit. Amounts have four decimals, as prices do.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs::{self, File};
use std::io;
use std::path::Path;

use rialto_console::format;
use rialto_protocol::types::event::Event;
use rialto_text::csv::as_text;
use rialto_text::decimal::trimmed;
use serde_json::json;

use super::plot::{self, Sample};
use crate::cursor::Cursor;
use crate::error::{Error, Result};
use crate::summary::Summary;
use crate::units::{DECIMALS, exact_clock};

const COLUMNS: [&str; 10] =
    ["time", "symbol", "side", "shares", "price", "fee", "liquidity", "order", "match", "position"];
/// About one for each pixel of the plot.
const SAMPLES: u64 = 640;

#[derive(Default)]
pub(super) struct Account {
    file: Option<csv::Writer<File>>,
    /// The book of each instrument, by its number.
    books: BTreeMap<u16, usize>,
    positions: BTreeMap<usize, Position>,
    orders: u64,
    rejected: BTreeMap<String, u64>,
    fills: u64,
    shares: u64,
    fees: i128,
    samples: Vec<Sample>,
    interval: u64,
}

#[derive(Default)]
struct Position {
    shares: i64,
    /// After fees.
    cash: i128,
    /// The price of the last fill.
    last: u64,
}

pub(super) fn money(units: i128) -> String {
    trimmed(units, DECIMALS, 2)
}

impl Position {
    /// The middle of the record's book, which the program cannot move, or else its last trade. At
    /// the end of a day the last quotes are far apart, and say nothing.
    fn mark(&self, book: usize, cursor: &Cursor<'_>) -> i128 {
        let recorded = &cursor.converter.books[book];
        match recorded.entered.top() {
            [Some((bid, _)), Some((ask, _))] if ask - bid <= bid / 20 => bid.midpoint(ask).into(),
            _ => recorded.last_trade.map_or(self.last, u64::from).into(),
        }
    }
}

impl Account {
    pub(super) fn new(fills: Option<&Path>, duration: u64) -> Result<Self> {
        let mut file = fills.map(csv::Writer::from_path).transpose().map_err(io::Error::from)?;
        file.iter_mut().try_for_each(|file| file.write_record(COLUMNS)).map_err(io::Error::from)?;
        let interval = duration / SAMPLES;
        Ok(Self { file, interval, ..Self::default() })
    }

    /// Takes an event of the program's port.
    pub(super) fn learn(
        &mut self,
        time: u64,
        event: &Event<'_>,
        cursor: &Cursor<'_>,
    ) -> Result<()> {
        let symbols = &cursor.survey.symbols;
        if let Event::Accepted(order) = event {
            self.orders += 1;
            self.books
                .extend(symbols.find(order.symbol).map(|book| (order.header.instrument.0, book)));
        } else if let Event::Rejected(order) = event {
            *self.rejected.entry(format!("0x{:02X}", order.reason)).or_default() += 1;
        }
        let Event::Executed(fill) = event else { return Ok(()) };
        let book = self.books[&fill.header.instrument.0];
        let sign = if fill.side == b'B' { 1 } else { -1 };
        let position = self.positions.entry(book).or_default();
        position.shares += sign * i64::from(fill.quantity.0);
        position.cash -= i128::from(sign * fill.notional + fill.fee);
        position.last = fill.price.0;
        self.fills += 1;
        self.shares += u64::from(fill.quantity.0);
        self.fees += i128::from(fill.fee);
        let Some(out) = &mut self.file else { return Ok(()) };
        let row = [
            cursor.record.moment(time, exact_clock),
            as_text(symbols.names[book].text()),
            char::from(fill.side).into(),
            fill.quantity.0.to_string(),
            money(fill.price.0.into()),
            money(fill.fee.into()),
            char::from(fill.liquidity).into(),
            fill.user_ref_num.0.to_string(),
            fill.match_number.0.to_string(),
            position.shares.to_string(),
        ];
        Ok(out.write_record(row).map_err(unwritten)?)
    }

    fn value(&self, time: u64, cursor: &Cursor<'_>) -> Sample {
        let mut sample = Sample { time, profit: 0, exposure: 0 };
        for (book, position) in &self.positions {
            let worth = i128::from(position.shares) * position.mark(*book, cursor);
            sample.exposure += worth;
            sample.profit += position.cash + worth;
        }
        sample
    }

    pub(super) fn sample(&mut self, time: u64, cursor: &Cursor<'_>) {
        if self.samples.last().is_none_or(|last| time > last.time + self.interval) {
            self.samples.push(self.value(time, cursor));
        }
    }

    /// Completes the files and the summary.
    pub(super) fn close(
        mut self,
        cursor: &Cursor<'_>,
        plot: Option<&Path>,
        summary: &mut Summary,
    ) -> Result<()> {
        self.file.iter_mut().try_for_each(csv::Writer::flush).map_err(unwritten)?;
        let last =
            self.value(self.samples.last().map_or(0, |it| it.time).max(cursor.span.1), cursor);
        self.samples.push(last);
        if let Some(path) = plot {
            fs::write(path, plot::svg(&self.samples)).map_err(|why| Error::in_file(path, why))?;
        }
        let fees = money(self.fees);
        let profit = money(last.profit);
        let mut json = json!({
            "orders": self.orders, "rejected": self.rejected, "fills": self.fills,
            "shares": self.shares, "fees": fees, "profit": profit, "positions": {},
        });
        summary.text += "the program\n";
        summary.line(self.orders, "orders accepted");
        for (code, count) in &self.rejected {
            summary
                .line(*count, &format!("rejected with {code}: see docs/connecting/order-entry.md"));
        }
        summary.line(self.fills, &format!("fills, {} shares", format::count(self.shares)));
        for (book, position @ Position { shares, cash, .. }) in &self.positions {
            let symbol = cursor.survey.symbols.names[*book].text();
            let mark = position.mark(*book, cursor);
            let profit = money(cash + i128::from(*shares) * mark);
            let mark = money(mark);
            let _infallible =
                writeln!(summary.text, "{shares:>11}  position in {symbol}, marked at {mark}");
            json["positions"][symbol] = json!({"shares": shares, "mark": mark, "profit": profit});
        }
        let _infallible =
            writeln!(summary.text, "{fees:>11}  fees\n{profit:>11}  profit after fees");
        summary.json["program"] = json;
        Ok(())
    }
}

fn unwritten(why: impl std::fmt::Display) -> String {
    format!("cannot write the file of --fills: {why}")
}
