//! Reads recorded markets. The files of a record become one stream of [`Event`]s in time order,
//! whatever their format.

mod capture;
mod databento;
mod depth;
mod input;
mod itch;
mod lobster;
mod table;
#[cfg(test)]
pub(crate) mod tests;

use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashMap, HashSet};
use std::path::{Path, PathBuf};

use rialto_admin::units::show_time;
use rialto_protocol::types::{Date, Price, Quantity, Symbol};

pub(crate) use self::depth::{Depth, DepthFile};
pub(crate) use self::input::{Content, Input, check_gzip};
use crate::error::{Error, Result};
use crate::mending::Mend;
use crate::units::{SECOND, clock};

/// Clocks of a feed's sources differ by less. A longer step back is another day or a wrong sort.
const BACKWARDS_MAX: u64 = SECOND;

/// The side of a resting order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Side {
    Buy,
    Sell,
}

impl Side {
    pub(crate) const BOTH: [Self; 2] = [Self::Buy, Self::Sell];

    pub(crate) const fn other(self) -> Self {
        match self {
            Self::Buy => Self::Sell,
            Self::Sell => Self::Buy,
        }
    }
}

/// The terms of an order. The price has four decimals.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Terms {
    pub(crate) side: Side,
    pub(crate) price: u32,
    pub(crate) shares: u32,
}

/// Whether an OUCH order can have this price and size.
pub(crate) fn is_in_range(price: u32, shares: u32) -> bool {
    (1..=Price::MAX.0).contains(&price.into()) && (1..=Quantity::MAX.0).contains(&shares)
}

/// Why shares leave a book.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Removal {
    Cancel,
    /// All open shares are canceled, however many the message names.
    Delete,
    Execute,
    /// An execution at another price than the order's, mostly in an auction.
    ExecuteElsewhere,
}

/// What a message does to a book.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    Add {
        id: u64,
        terms: Terms,
    },
    /// `was` is the order's side and price, in formats that repeat them.
    Remove {
        id: u64,
        how: Removal,
        shares: u32,
        was: Option<(Side, u32)>,
    },
    /// The new order has the side of the old one, and loses its time priority.
    Replace {
        id: u64,
        new_id: u64,
        price: u32,
        shares: u32,
    },
    /// The order keeps its time priority if it only gets smaller.
    Modify {
        id: u64,
        terms: Terms,
    },
    /// A hidden order traded.
    Hidden {
        side: Option<Side>,
        price: u32,
        shares: u32,
    },
    Clear,
}

/// A message, as far as a replay is concerned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Message {
    /// An action in the book with this index of [`Symbols`].
    Book(usize, Action),
    /// It cannot be replayed.
    LeftOut(Mend),
    /// It changes none of the wanted books.
    Other,
}

/// A line or a message of a file, numbered from 1.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Place {
    pub(crate) file: usize,
    pub(crate) number: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Event {
    /// Nanoseconds since the record's midnight. It never falls.
    pub(crate) time: u64,
    /// Whether the file has an earlier time than that.
    pub(crate) went_back: bool,
    pub(crate) place: Place,
    pub(crate) message: Message,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Format {
    Lobster,
    Databento,
    Itch,
}

impl Format {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Lobster => "LOBSTER",
            Self::Databento => "Databento MBO",
            Self::Itch => "ITCH 5.0",
        }
    }

    /// What a [`Place`] counts.
    pub(crate) const fn unit(self) -> &'static str {
        match self {
            Self::Itch => "message",
            Self::Lobster | Self::Databento => "line",
        }
    }
}

/// The parser of one file.
pub(crate) trait Parser {
    /// The next message with its time. An error is a cause, without the place.
    fn next(&mut self, symbols: &mut Symbols) -> Result<Option<(u64, Message)>, String>;

    /// The number of the last line or message, also of one with an error.
    fn number(&self) -> u64;

    /// The day, if the format has it. Known after the first message.
    fn date(&self) -> Option<Date> {
        None
    }
}

/// Numbers the symbols in the order of their appearance, and filters them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Symbols {
    /// In capital letters. Empty means all.
    wanted: HashSet<String>,
    books: HashMap<Symbol, usize>,
    pub(crate) names: Vec<Symbol>,
}

impl Symbols {
    pub(crate) fn only(wanted: &[String]) -> Self {
        Self { wanted: wanted.iter().map(|name| name.to_uppercase()).collect(), ..Self::default() }
    }

    /// The index of a symbol's book; `None` if the symbol is not wanted.
    fn book(&mut self, name: &str) -> Result<Option<usize>, String> {
        let name = name.trim().to_uppercase();
        if !self.wanted.is_empty() && !self.wanted.contains(&name) {
            return Ok(None);
        }
        let symbol =
            Symbol::new(&name).filter(|symbol| *symbol != Symbol::BLANK).ok_or_else(|| {
                format!(
                    "symbol {name:?} is not 1 to 8 ASCII characters; choose others with --symbols"
                )
            })?;
        let book = *self.books.entry(symbol).or_insert(self.names.len());
        self.names.extend((book == self.names.len()).then_some(symbol));
        Ok(Some(book))
    }

    pub(crate) fn find(&self, symbol: Symbol) -> Option<usize> {
        self.books.get(&symbol).copied()
    }
}

/// The open files of a record.
pub(crate) struct Record {
    pub(crate) format: Format,
    pub(crate) symbols: Symbols,
    /// The vendor's books that were among the files.
    pub(crate) depth_files: Vec<DepthFile>,
    sources: Vec<Source>,
    /// The sources that have an event ready, earliest first.
    ready: BinaryHeap<Reverse<(u64, usize)>>,
    /// Messages from this time on are not read.
    to: u64,
    /// Whether the command has the option `--to`, which errors then advise.
    has_to: bool,
}

struct Source {
    input: Input,
    parser: Box<dyn Parser>,
    next: Option<Event>,
    time: u64,
}

impl Record {
    pub(crate) fn open(paths: &[PathBuf], symbols: Symbols, to: Option<u64>) -> Result<Self> {
        let files = paths.iter().map(|path| Input::open(path));
        Self::of(files.collect::<Result<_>>()?, symbols, to)
    }

    /// Opens all of a record, for a command that can select no part.
    pub(crate) fn whole(paths: &[PathBuf]) -> Result<Self> {
        Ok(Self { has_to: false, ..Self::open(paths, Symbols::default(), None)? })
    }

    pub(crate) fn of(
        files: Vec<(Input, Content)>,
        symbols: Symbols,
        to: Option<u64>,
    ) -> Result<Self> {
        let (mut sources, mut depth_files, mut first) = (Vec::new(), Vec::new(), None);
        for (input, content) in files {
            match content {
                Content::Depth(file) => depth_files.push(*file),
                Content::Messages(format, parser) => {
                    let first = first.get_or_insert(format).name();
                    if first != format.name() {
                        let why = format!("is {}, after a file of {first}", format.name());
                        return Err(Error::in_file(&input.path, why + "; replay one format"));
                    }
                    sources.push(Source { input, parser, next: None, time: 0 });
                }
            }
        }
        let format = first.ok_or_else(|| {
            "the files have books, but no messages: add LOBSTER's message file or Databento's MBO"
                .to_owned()
        })?;
        let (ready, to) = (BinaryHeap::new(), to.unwrap_or(u64::MAX));
        let mut record = Self { format, symbols, depth_files, sources, ready, to, has_to: true };
        let mut day = None;
        for file in 0..record.sources.len() {
            record.advance(file)?;
            let Source { input, parser, .. } = &record.sources[file];
            if let Some(date) = parser.date()
                && let Some(other) = day.replace(date).filter(|other| *other != date)
            {
                let why =
                    format!("is of {date}, after a file of {other}; replay one day at a time");
                return Err(Error::in_file(&input.path, why));
            }
        }
        Ok(record)
    }

    pub(crate) fn next(&mut self) -> Result<Option<Event>> {
        let Some(Reverse((_, file))) = self.ready.pop() else { return Ok(None) };
        let event = self.sources[file].next.take();
        self.advance(file)?;
        Ok(event)
    }

    fn advance(&mut self, file: usize) -> Result<()> {
        let source = &mut self.sources[file];
        let read = source.parser.next(&mut self.symbols);
        let (place, last) = (Place { file, number: source.parser.number() }, source.time);
        let cause = match read {
            Ok(Some((time, _))) if time < last.saturating_sub(BACKWARDS_MAX) => format!(
                "the time goes back from {} to {}; the file must be sorted by time",
                clock(last),
                clock(time)
            ),
            Ok(Some((time, message))) if time < self.to => {
                source.time = time.max(last);
                source.next =
                    Some(Event { time: source.time, went_back: time < last, place, message });
                self.ready.push(Reverse((source.time, file)));
                return Ok(());
            }
            Ok(_) => return Ok(()),
            Err(cause) => cause,
        };
        let before = (self.has_to && last > 0)
            .then(|| format!(". --to {} plays what is before", show_time(last)));
        Err(format!("{}: {cause}{}", self.describe(place), before.unwrap_or_default()).into())
    }

    pub(crate) fn path(&self, file: usize) -> &Path {
        &self.sources[file].input.path
    }

    /// A place as `FILE, line 7`.
    pub(crate) fn describe(&self, Place { file, number }: Place) -> String {
        format!("{}, {} {number}", self.path(file).display(), self.format.unit())
    }

    /// Bytes of the files that are read, and all their bytes.
    pub(crate) fn bytes(&self) -> (u64, u64) {
        let inputs = self.sources.iter().map(|source| &source.input);
        inputs.fold((0, 0), |(read, all), input| (read + input.read.get(), all + input.bytes))
    }
}
