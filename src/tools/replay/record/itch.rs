//! TotalView-ITCH 5.0, from Nasdaq's binary file or from a capture.

use std::path::Path;

use rialto_protocol::types::{Date, Symbol};
use rialto_protocol::wire::itch::{self, AddOrder, Header, ItchError, message_length};
use zerocopy::FromBytes as _;

use super::input::{Bytes, has_ended, read_exact};
use super::{Action, Message, Parser, Removal, Side, Symbols, Terms};
use crate::repairs::Repair;

/// The next item of a file.
pub(super) enum Framed<'a> {
    Message(&'a [u8]),
    /// Messages are missing.
    Gap,
    End,
}

/// Finds the messages in a file.
pub(super) trait Framing {
    fn next(&mut self) -> Result<Framed<'_>, String>;
}

/// Each message follows its length in two bytes. Some tools write 0 for every length.
pub(super) struct BinaryFile {
    bytes: Bytes,
    message: Vec<u8>,
}

impl BinaryFile {
    pub(super) const fn new(bytes: Bytes) -> Self {
        Self { bytes, message: Vec::new() }
    }
}

impl Framing for BinaryFile {
    fn next(&mut self) -> Result<Framed<'_>, String> {
        let mut length = [0; 2];
        let mut kind = [0];
        if has_ended(&mut self.bytes)? {
            return Ok(Framed::End);
        }
        read_exact(&mut self.bytes, &mut length)?;
        if length == [0; 2] && has_ended(&mut self.bytes)? {
            return Ok(Framed::End);
        }
        read_exact(&mut self.bytes, &mut kind)?;
        let length = match usize::from(u16::from_be_bytes(length)) {
            0 => message_length(kind[0]).ok_or_else(|| damaged(ItchError::UnknownType(kind[0])))?,
            length => length,
        };
        if message_length(kind[0]).is_some_and(|known| known != length) {
            return Err(damaged(ItchError::Length { kind: kind[0], length }));
        }
        self.message.resize(length, 0);
        self.message[0] = kind[0];
        read_exact(&mut self.bytes, &mut self.message[1..])?;
        Ok(Framed::Message(&self.message))
    }
}

fn damaged(error: ItchError) -> String {
    format!("{error}: the file is damaged, or not ITCH 5.0")
}

pub(super) struct Itch<F> {
    framing: F,
    locates: Locates,
    number: u64,
    time: u64,
}

impl<F> Itch<F> {
    pub(super) const fn new(framing: F) -> Self {
        Self { framing, locates: Locates(Vec::new()), number: 0, time: 0 }
    }
}

impl<F: Framing> Parser for Itch<F> {
    fn next(&mut self, symbols: &mut Symbols) -> Result<Option<(u64, Message)>, String> {
        /// Later editions add types, but none that is longer.
        const UNKNOWN_BYTES_MAX: usize = 255;
        self.number += 1;
        let bytes = match self.framing.next()? {
            Framed::Message(bytes) => bytes,
            Framed::Gap => return Ok(Some((self.time, Message::LeftOut(Repair::Lost)))),
            Framed::End => return Ok(None),
        };
        let message = match itch::Message::parse(bytes) {
            Ok(message) => {
                let (header, _) = Header::ref_from_prefix(bytes).expect("every type has a header");
                self.time = header.timestamp();
                self.locates.message(message, symbols)?
            }
            Err(ItchError::Empty) => Message::Other,
            Err(ItchError::UnknownType(kind))
                if kind.is_ascii_alphabetic() && bytes.len() <= UNKNOWN_BYTES_MAX =>
            {
                Message::LeftOut(Repair::UnknownType)
            }
            Err(error) => return Err(damaged(error)),
        };
        Ok(Some((self.time, message)))
    }

    fn number(&self) -> u64 {
        self.number
    }
}

/// By stock locate code: the symbol, and its book if it is wanted.
struct Locates(Vec<Option<(Symbol, Option<usize>)>>);

impl Locates {
    fn message(
        &mut self,
        message: itch::Message<'_>,
        symbols: &mut Symbols,
    ) -> Result<Message, String> {
        use itch::Message as Itch;
        let remove = |id: u64, how, shares: u32| Ok(Action::Remove { id, how, shares, was: None });
        let (header, symbol, action) = match message {
            Itch::AddOrder(m) => (m.header, Some(m.symbol), Ok(add(m)?)),
            Itch::AttributedOrder(m) => (m.order.header, Some(m.order.symbol), Ok(add(&m.order)?)),
            Itch::OrderExecuted(m) => {
                (m.header, None, remove(m.order_ref.get(), Removal::Execute, m.shares.get()))
            }
            Itch::OrderExecutedWithPrice(m) => {
                let how = match m.printable {
                    b'Y' => Removal::ExecuteAt(m.price.get()),
                    _ => Removal::ExecuteElsewhere,
                };
                (m.header, None, remove(m.order_ref.get(), how, m.shares.get()))
            }
            Itch::OrderCancel(m) => {
                (m.header, None, remove(m.order_ref.get(), Removal::Cancel, m.shares.get()))
            }
            Itch::OrderDelete(m) => (m.header, None, remove(m.order_ref.get(), Removal::Delete, 0)),
            Itch::OrderReplace(m) => {
                let id = m.original.get();
                let new_id = m.order_ref.get();
                let price = m.price.get();
                let shares = m.shares.get();
                (m.header, None, Ok(Action::Replace { id, new_id, price, shares }))
            }
            // The side of this message is always B.
            Itch::Trade(m) => {
                let price = m.price.get();
                let shares = m.shares.get();
                (m.header, Some(m.symbol), Ok(Action::Hidden { side: None, price, shares }))
            }
            Itch::CrossTrade(m) if m.shares.get() > 0 => {
                (m.header, Some(m.symbol), Err(Message::Cross(m.shares.get())))
            }
            Itch::TradingAction(m) if m.state != b'T' => {
                (m.header, Some(m.symbol), Err(Message::LeftOut(Repair::Halt)))
            }
            Itch::BrokenTrade(m) => (m.header, None, Err(Message::LeftOut(Repair::Bust))),
            Itch::StockDirectory(m) => {
                return self.name(m.header, m.symbol, symbols).map(|()| Message::Other);
            }
            _ => return Ok(Message::Other),
        };
        if let Some(symbol) = symbol {
            self.name(header, symbol, symbols)?;
        }
        Ok(match (self.0.get(usize::from(header.locate.get())).copied().flatten(), action) {
            (Some((_, None)), _) => Message::Other,
            (_, Err(left_out)) => left_out,
            (Some((_, Some(book))), Ok(action)) => Message::Book(book, action),
            (None, Ok(_)) => Message::LeftOut(Repair::UnknownOrder),
        })
    }

    /// Learns the symbol of a locate, or checks it.
    fn name(
        &mut self,
        header: Header,
        symbol: Symbol,
        symbols: &mut Symbols,
    ) -> Result<(), String> {
        let locate = usize::from(header.locate.get());
        if self.0.len() <= locate {
            self.0.resize(locate + 1, None);
        }
        match self.0[locate] {
            None => {
                let book = symbols.book(&String::from_utf8_lossy(&symbol.0))?;
                self.0[locate] = Some((symbol, book));
            }
            Some((known, _)) if known != symbol => {
                return Err(format!(
                    "stock locate {locate} names {symbol:?} after {known:?}: the file is damaged, \
                     or has several days"
                ));
            }
            Some(_) => {}
        }
        Ok(())
    }
}

fn add(add: &AddOrder) -> Result<Action, String> {
    let side = match add.side {
        b'B' => Side::Buy,
        b'S' => Side::Sell,
        other => return Err(format!("the side is {other:#04x}, not B or S: the file is damaged")),
    };
    let terms = Terms { side, price: add.price.get(), shares: add.shares.get() };
    Ok(Action::Add { id: add.order_ref.get(), terms })
}

/// ITCH has no date, but Nasdaq's files have it in their names, as MMDDYYYY or YYYYMMDD.
pub(super) fn date_in_name(path: &Path) -> Option<Date> {
    let name = path.file_name()?.to_str()?;
    let digits = name.split(|it: char| !it.is_ascii_digit()).find(|digits| digits.len() == 8)?;
    let number: u32 = digits.parse().ok()?;
    Date::from_number(number)
        .or_else(|| Date::from_number(number % 10_000 * 10_000 + number / 10_000))
}
