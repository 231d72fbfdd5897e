//! Makes a workload for `rialto bench engine` of a record: the requests that a replay would send.

use std::path::PathBuf;

use rialto_workloads::{BookSide, Flow, Kind as Does, Listing, Operation, Style, Trade, TradeHash};

use crate::convert::{Converter, Expected, Kind, Request};
use crate::error::Result;
use crate::record::{Record, Side};
use crate::survey::Survey;

/// The flow of a record. It ends with the first message that brings it to `most` commands.
///
/// # Errors
/// A file cannot be read or has a fault, or the record has no order.
pub fn flow(files: &[PathBuf], most: usize) -> Result<Flow> {
    flow_of(|| Record::whole(files), most)
}

fn flow_of(open: impl Fn() -> Result<Record>, most: usize) -> Result<Flow> {
    let survey = Survey::of(&mut open()?, 0)?;
    let mut record = open()?;
    let mut converter = Converter::new(record.format, &survey);
    let mut writer = Writer::new(&survey);
    while writer.operations.len() < most
        && let Some(event) = record.next()?
    {
        converter.take(&event);
        writer.write(converter.out.requests.drain(..), &converter.out.expected)?;
    }
    let Writer { listed, operations, trades, .. } = writer;
    if operations.is_empty() {
        return Err("the record has no order".to_owned().into());
    }
    let resting_max = u32::try_from(survey.resting_max).unwrap_or(u32::MAX);
    Ok(Flow::recorded(listed, &operations, resting_max, trades))
}

/// Turns requests into operations.
struct Writer {
    /// By book: its listing, and its instrument's number once it has an order.
    books: Vec<(Option<Listing>, u16)>,
    /// By instrument.
    listed: Vec<Listing>,
    /// The operation that entered each order, in the order of their numbers.
    orders: Vec<usize>,
    operations: Vec<(Operation, Style)>,
    trades: TradeHash,
}

impl Writer {
    fn new(survey: &Survey) -> Self {
        let mut books = vec![(None, 0); survey.books.len()];
        for (book, listing) in survey.listings() {
            let tick = listing.tick.into();
            let reference = listing.reference.into();
            books[book].0 = Some(Listing { tick, reference });
        }
        let listed = Vec::new();
        let orders = Vec::new();
        let operations = Vec::new();
        Self { books, listed, orders, operations, trades: TradeHash::default() }
    }

    /// Adds the requests of a message, whose immediate order is to cause the fills `expected`.
    fn write(
        &mut self,
        requests: impl Iterator<Item = Request>,
        expected: &Expected,
    ) -> Result<()> {
        // A replay cancels a filled order, in case a user's order got the fill. Here none does.
        for request in requests {
            let operation = match request {
                Request::Enter { number, book, terms, kind } => {
                    for fill in expected.fills.iter().filter(|_| kind == Kind::Immediate) {
                        let resting = fill.number;
                        let price = fill.price.into();
                        let trade =
                            Trade { resting, incoming: number, price, quantity: fill.shares };
                        self.trades.add(&trade);
                    }
                    self.orders.push(self.operations.len());
                    let order = Operation {
                        kind: Does::Enter,
                        side: if terms.side == Side::Buy { BookSide::Bids } else { BookSide::Asks },
                        instrument: self.instrument(book)?,
                        number,
                        target: 0,
                        price: terms.price.into(),
                        quantity: terms.shares,
                        executed: 0,
                    };
                    let style = match kind {
                        Kind::Displayed => Style::Plain,
                        Kind::Hidden => Style::Hidden,
                        Kind::Immediate => Style::Immediate,
                    };
                    (order, style)
                }
                Request::Cancel { number, total: 0 } if expected.ended.contains(&number) => {
                    continue;
                }
                Request::Cancel { number: target, total: quantity } => {
                    let (order, _) = self.operations[self.orders[target as usize - 1]];
                    let cancel =
                        Operation { kind: Does::Cancel, number: 0, target, quantity, ..order };
                    (cancel, if quantity == 0 { Style::Plain } else { Style::Partial })
                }
            };
            self.operations.push(operation);
        }
        Ok(())
    }

    /// The instrument of a book. Only books with orders get one, because each costs memory.
    fn instrument(&mut self, book: usize) -> Result<u16> {
        let (listing, instrument) = &mut self.books[book];
        if *instrument == 0 {
            let changed = || "the files changed while they were read".to_owned();
            self.listed.push(listing.ok_or_else(changed)?);
            let too_many = |_| format!("the record has more than {} symbols", u16::MAX);
            *instrument = u16::try_from(self.listed.len()).map_err(too_many)?;
        }
        Ok(*instrument)
    }
}

#[cfg(test)]
mod tests {
    use std::io::Cursor;
    use std::path::Path;

    use rialto_workloads::{Crowd, Log};

    use super::*;
    use crate::record::Input;
    use crate::record::Symbols;

    fn lobster(lines: &str, most: usize) -> Result<Flow> {
        let name = Path::new("ACME_2026-03-02_34200000_57600000_message_5.csv");
        let open = || Input::of(name, lines.len() as u64, Cursor::new(lines.as_bytes().to_vec()));
        flow_of(|| Record::of(vec![open()?], Symbols::default(), None), most)
    }

    /// Two bids and an offer, a partial cancel, two executions, a hidden one, and a delete.
    const DAY: &str = "34200.1,1,11,100,999900,1\n34200.2,1,12,70,999900,1\n\
        34200.3,1,13,30,1000100,-1\n34200.4,2,11,40,999900,1\n34200.5,4,11,60,999900,1\n\
        34200.6,4,12,5,999900,1\n34200.7,5,0,9,1000050,-1\n34200.8,3,13,30,1000100,-1\n";

    #[test]
    fn the_engine_makes_the_trades_of_the_record() {
        let flow = lobster(DAY, usize::MAX).unwrap();
        assert_eq!((flow.commands(), flow.instruments()), (9, 1));
        let mut trades = TradeHash::default();
        for (resting, incoming, price, quantity) in
            [(1, 4, 999_900, 60), (2, 5, 999_900, 5), (6, 7, 1_000_050, 9)]
        {
            trades.add(&Trade { resting, incoming, price, quantity });
        }
        let log = Log::of_flow(&flow, Crowd { firms: 2, ports: 4, accounts: 6 }, 64);
        assert_eq!((flow.trade_hash(), log.trade_hash()), (trades, trades));
    }

    #[test]
    fn a_flow_ends_at_its_most_commands_and_needs_an_order() {
        assert_eq!(lobster(DAY, 4).unwrap().commands(), 4);
        let error = lobster("34200.1,7,0,0,-1,-1\n", 4).unwrap_err();
        assert_eq!(error.to_string(), "the record has no order");
    }
}
