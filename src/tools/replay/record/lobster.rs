//! LOBSTER's message file: time, type, order, size, price and side of one symbol. Symbol and date
//! are in the file's name alone, as in `AAPL_2012-06-21_34200000_37800000_message_50.csv`.

use std::path::Path;

use rialto_protocol::types::{Date, Symbol};

use super::table::Table;
use super::{Action, Message, Parser, Removal, Side, Symbols, Terms};
use crate::repairs::Repair;
use crate::units::{DAY, fixed};

pub(super) struct Lobster {
    table: Table,
    symbol: String,
    date: Option<Date>,
    /// Whether the symbol was looked up, and its book if it is wanted.
    book: (bool, Option<usize>),
}

/// A file's name in capital letters, without its endings.
pub(super) fn stem(path: &Path) -> String {
    let name = path.file_name().unwrap_or_default().to_string_lossy().to_uppercase();
    let name = name.trim_end_matches(".GZ").trim_end_matches(".ZST");
    name.rsplit_once('.').map_or(name, |(stem, _)| stem).to_owned()
}

/// The symbol and the date in a file's name.
pub(super) fn named(path: &Path) -> (String, Option<Date>) {
    let stem = stem(path);
    let mut parts = stem.split('_');
    let symbol = parts.next().unwrap_or_default().to_owned();
    (symbol, parts.next().and_then(|date| date.parse().ok()))
}

impl Lobster {
    pub(super) fn new(path: &Path, table: Table) -> Self {
        let (symbol, date) = named(path);
        Self { table, symbol, date, book: (false, None) }
    }

    fn action(&self, how: Option<Removal>, is_hidden: bool) -> Result<Action, String> {
        let row = &self.table;
        let shares = row.small(3, "size")?;
        let price = row.small(4, "price")?;
        let side = match row.decimal(5).trim_end_matches(".0") {
            "1" | "+1" => Side::Buy,
            "-1" => Side::Sell,
            _ => return Err(row.wrong(5, "direction", "1 or -1")),
        };
        if is_hidden {
            return Ok(Action::Hidden { side: Some(side), price, shares });
        }
        let id = row.identifier(2, "order number")?;
        Ok(match how {
            None => Action::Add { id, terms: Terms { side, price, shares } },
            Some(how) => Action::Remove { id, how, shares, was: Some((side, price)) },
        })
    }
}

impl Parser for Lobster {
    fn next(&mut self, symbols: &mut Symbols) -> Result<Option<(u64, Message)>, String> {
        if !self.table.next()? {
            return Ok(None);
        }
        let row = &self.table;
        let time = fixed(&row.decimal(0), 9).map(|(time, _)| time).filter(|time| *time <= DAY);
        let time = time.ok_or_else(|| row.wrong(0, "time", "seconds after midnight"))?;
        if !self.book.0 {
            if Symbol::new(&self.symbol).is_none_or(|symbol| symbol == Symbol::BLANK) {
                return Err(
                    "LOBSTER's symbol is in the file's name: call it SYMBOL_message.csv".into()
                );
            }
            self.book = (true, symbols.book(&self.symbol)?);
        }
        let action = match row.whole(1, "type")? {
            1 => self.action(None, false)?,
            2 => self.action(Some(Removal::Cancel), false)?,
            3 => self.action(Some(Removal::Delete), false)?,
            4 => self.action(Some(Removal::Execute), false)?,
            5 => self.action(None, true)?,
            6 | 7 if self.book.1.is_none() => return Ok(Some((time, Message::Other))),
            6 => return Ok(Some((time, Message::Cross(row.whole(3, "size").unwrap_or(0))))),
            7 => return Ok(Some((time, Message::LeftOut(Repair::Halt)))),
            _ => return Err(row.wrong(1, "type", "1 to 7")),
        };
        Ok(Some((time, self.book.1.map_or(Message::Other, |book| Message::Book(book, action)))))
    }

    fn number(&self) -> u64 {
        self.table.number
    }

    fn date(&self) -> Option<Date> {
        self.date
    }
}
