//! Reads recorded markets. The files of a record become one stream of [`Event`]s in time order,
//! whatever their format.

mod capture;
mod databento;
mod dbn;
mod depth;
mod input;
mod itch;
mod levels;
mod lobster;
mod table;
#[cfg(test)]
pub(crate) mod tests;

use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap, HashMap, HashSet};
use std::path::{Path, PathBuf};

use rialto_admin::units::show_time;
use rialto_protocol::types::{Date, Nanos, Price, Quantity, Symbol};

pub(crate) use self::depth::{Depth, DepthFile};
pub(crate) use self::input::{Content, Input, check_compressed};
use crate::error::{Error, Result};
use crate::repairs::Repair;
use crate::units::{DAY, SECOND, clock};

/// Clocks of a feed's sources differ by less. A longer step back is another day or a wrong sort.
const BACKWARDS_MAX: u64 = SECOND;

/// The side of a resting order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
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
    /// An execution at this price, which need not be the order's.
    ExecuteAt(u32),
    /// An execution that is no trade of its own, as in an auction.
    ExecuteElsewhere,
    /// A part of the [`Action::Trade`] that follows.
    Fill,
}

/// The effect of a message on a book.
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
    /// The trade of the fills before it. `side` is that of the resting orders; an auction has none.
    Trade {
        side: Option<Side>,
        price: u32,
        shares: u32,
    },
    Clear,
    /// All resting orders are about to be restated.
    Snapshot,
    Restate {
        id: u64,
        terms: Terms,
        is_last: bool,
    },
}

/// A message, as far as a replay is concerned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Message {
    /// An action in the book with this index of [`Symbols`].
    Book(usize, Action),
    /// An action that the vendor's books imply. It belongs to the next message.
    Correction(usize, Action),
    /// An auction traded this many shares of orders that the record does not show.
    Cross(u64),
    /// The message cannot be replayed.
    LeftOut(Repair),
    /// The message changes none of the wanted books.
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
    /// Whether no further message has this time.
    pub(crate) ends_instant: bool,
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

    /// The unit that a [`Place`] counts.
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

    /// Fails if what was read so far is wrong as a whole.
    fn check(&self) -> Result<(), String> {
        Ok(())
    }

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
        if !self.wants(&name) {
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

    pub(crate) fn wants(&self, name: &str) -> bool {
        self.wanted.is_empty() || self.wanted.contains(name)
    }

    pub(crate) fn find(&self, symbol: Symbol) -> Option<usize> {
        self.books.get(&symbol).copied()
    }
}

/// The open files of a record.
pub(crate) struct Record {
    pub(crate) format: Format,
    pub(crate) symbols: Symbols,
    /// The first day, if the files tell it.
    pub(crate) date: Option<Date>,
    /// The vendor's books among the files, with their symbols.
    depth_files: Vec<(PathBuf, String)>,
    sources: Vec<Source>,
    /// The sources that have an event ready, earliest first.
    ready: BinaryHeap<Reverse<(u64, usize)>>,
    /// Messages from this time on are not read.
    to: u64,
    /// The time `to`, once a message was found that it cuts off.
    pub(crate) cut_at: Option<u64>,
    /// Whether the command has the option `--to`, which errors then advise.
    has_to: bool,
}

struct Source {
    input: Input,
    parser: Box<dyn Parser>,
    next: Option<Event>,
    time: u64,
    /// From the record's midnight to the file's.
    offset: u64,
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
        let mut parsers = Vec::new();
        let mut books = Vec::new();
        let mut first = None;
        for (input, content) in files {
            match content {
                Content::Depth(file) => books.push(*file),
                Content::Messages(format, parser) => {
                    let first = first.get_or_insert(format).name();
                    if first != format.name() {
                        let why = format!("is {}, after a file of {first}", format.name());
                        return Err(Error::in_file(&input.path, why + "; replay one format"));
                    }
                    parsers.push((input, parser));
                }
            }
        }
        let format = first.ok_or_else(|| {
            "the files have books, but no messages: add LOBSTER's message file or Databento's MBO"
                .to_owned()
        })?;
        let depth_files = books.iter().map(|it| (it.path.clone(), it.symbol.clone())).collect();
        let dated: Vec<_> =
            books.iter().filter_map(|it| Some((it.path.clone(), it.date?))).collect();
        let sources = parsers.into_iter().map(|(input, mut parser)| {
            if let Some(at) = books.iter().position(|file| file.belongs_to(&input.path)) {
                parser = Box::new(levels::WithLevels::new(parser, books.swap_remove(at)));
            }
            Source { input, parser, next: None, time: 0, offset: 0 }
        });
        let sources = sources.collect();
        let ready = BinaryHeap::new();
        let to = to.unwrap_or(u64::MAX);
        let mut record = Self {
            format,
            symbols,
            date: None,
            depth_files,
            sources,
            ready,
            to,
            cut_at: None,
            has_to: true,
        };
        (0..record.sources.len()).try_for_each(|file| record.advance(file))?;
        record.join_days()?;
        for (path, date) in dated {
            if let Some(day) = record.date.filter(|day| *day != date) {
                return Err(Error::in_file(
                    &path,
                    format!("has the books of {date}, but the messages begin on {day}"),
                ));
            }
        }
        record.date = record.date.or_else(|| itch::date_in_name(record.path(0)));
        Ok(record)
    }

    /// Lets all times count from the first midnight. Databento cuts its files at midnight UTC, in
    /// the middle of CME's session.
    fn join_days(&mut self) -> Result<()> {
        let dates: BTreeSet<_> = self.sources.iter().filter_map(|it| it.parser.date()).collect();
        self.date = dates.first().copied();
        self.ready.clear();
        for (file, source) in self.sources.iter_mut().enumerate() {
            if let Some((date, first)) = source.parser.date().zip(self.date)
                && let Some(before) = dates.range(..date).next_back()
            {
                if self.format != Format::Databento
                    || date.midnight().since(before.midnight()).0 > DAY
                {
                    let why =
                        format!("is of {date}, after a file of {before}; replay one day at a time");
                    return Err(Error::in_file(&source.input.path, why));
                }
                source.offset = date.midnight().since(first.midnight()).0;
                source.time += source.offset;
            }
            if let Some(event) = source.next.as_mut().filter(|_| source.time < self.to) {
                event.time = source.time;
                self.ready.push(Reverse((source.time, file)));
            } else if source.next.is_some() {
                self.cut_at = Some(self.to);
            }
        }
        Ok(())
    }

    /// Opens the vendor's books of the wanted symbols.
    pub(crate) fn open_books(&self) -> Result<Vec<DepthFile>> {
        let mut files = Vec::new();
        for (path, symbol) in &self.depth_files {
            if (symbol.is_empty() || self.symbols.wants(symbol))
                && let (_, Content::Depth(file)) = Input::open(path)?
            {
                files.push(*file);
            }
        }
        Ok(files)
    }

    /// Whether a book file completes the messages, and is not only for `--verify`.
    pub(crate) fn is_completed_by(&self, file: &DepthFile) -> bool {
        self.sources.iter().any(|source| file.belongs_to(&source.input.path))
    }

    /// A time of the record as `2026-03-02 09:30:00`, or without a date if it has none.
    pub(crate) fn moment(&self, time: u64, show: fn(u64) -> String) -> String {
        match self.date {
            Some(date) => {
                format!("{} {}", Date::of(date.midnight().after(Nanos(time))), show(time % DAY))
            }
            None => show(time),
        }
    }

    pub(crate) fn next(&mut self) -> Result<Option<Event>> {
        let Some(Reverse((_, file))) = self.ready.pop() else { return Ok(None) };
        let event = self.sources[file].next.take();
        self.advance(file)?;
        let next = self.ready.peek().map(|Reverse((time, _))| *time);
        Ok(event.map(|event| Event { ends_instant: next != Some(event.time), ..event }))
    }

    fn advance(&mut self, file: usize) -> Result<()> {
        let source = &mut self.sources[file];
        let read = source.parser.next(&mut self.symbols);
        let read = read.map(|read| read.map(|(time, message)| (time + source.offset, message)));
        let place = Place { file, number: source.parser.number() };
        let last = source.time;
        let cause = match read {
            Ok(Some((time, _))) if time < last.saturating_sub(BACKWARDS_MAX) => format!(
                "the time goes back from {} to {}; the file must be sorted by time",
                clock(last),
                clock(time)
            ),
            Ok(Some((time, message))) if time < self.to => {
                source.time = time.max(last);
                source.next = Some(Event {
                    time: source.time,
                    went_back: time < last,
                    ends_instant: true,
                    place,
                    message,
                });
                self.ready.push(Reverse((source.time, file)));
                return Ok(());
            }
            Ok(later) => match source.parser.check() {
                Ok(()) => {
                    self.cut_at = self.cut_at.or(later.map(|_| self.to));
                    return Ok(());
                }
                Err(cause) => cause,
            },
            Err(cause) => cause,
        };
        let before = (self.has_to && last > 0 && source.parser.check().is_ok())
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
