//! `--verify`: rebuilds the node's books from its answers alone, and holds them and its executions
//! against the record after each message.

use std::collections::{HashMap, VecDeque};

use rialto_protocol::types::Symbol;

use crate::book::{Book, Top};
use crate::convert::{Converter, Expected, Fill, Volume};
use crate::error::{Error, Result};
use crate::record::{Depth, DepthFile, Place, Side, Symbols, Terms};
use crate::repairs::Repair;
use crate::survey::Survey;

/// Changes of a book among which a comparison looks for its place after a difference.
const WINDOW: usize = 256;
/// Equal changes in a row that show this place. One is not enough, because quotes flicker.
const RUN: usize = 3;

/// The state of the record after one message.
#[derive(Clone, Debug)]
pub(crate) struct Check {
    pub(crate) book: usize,
    pub(crate) place: Place,
    /// False within corrections or a snapshot, where the vendor has no book.
    pub(crate) is_whole: bool,
    /// `None` while the record's book is crossed, which the node's cannot be.
    pub(crate) top: Option<Top>,
    pub(crate) expected: Expected,
}

/// How many of some things are equal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Tally {
    pub(crate) equal: u64,
    pub(crate) all: u64,
}

impl Tally {
    fn count(&mut self, is_equal: bool) -> bool {
        self.all += 1;
        self.equal += u64::from(is_equal);
        is_equal
    }
}

pub(crate) struct Verifier {
    symbols: Symbols,
    /// The node's displayed and hidden orders by book. Their ids are user reference numbers.
    books: Vec<[Book; 2]>,
    /// Book and whether it is hidden, by user reference number.
    orders: HashMap<u32, (usize, bool)>,
    /// The fills of resting orders since the last check.
    fills: Vec<Fill>,
    /// The record's last best bid and offer, by book.
    tops: Vec<Top>,
    /// Executions of displayed and of hidden orders that were repeated exactly.
    pub(crate) executions: [u64; 2],
    traded: Volume,
    /// The unrepaired record's shares, and those of them that the node traded at their price.
    pub(crate) volume: Tally,
    /// Shares that the node traded at a price beyond those of the record.
    pub(crate) extra_volume: u64,
    /// Changes of the best bid and offer.
    pub(crate) quotes: Tally,
    /// The orders that rest at the end, each at its place in the queue.
    pub(crate) resting: Tally,
    pub(crate) first_difference: Option<Place>,
    /// Trades and orders at the node that the record lacks.
    pub(crate) surplus: [u64; 2],
    pub(crate) comparisons: Vec<Comparison>,
}

impl Verifier {
    pub(crate) fn new(survey: &Survey, files: Vec<DepthFile>) -> Result<Self> {
        let comparisons = files.into_iter().map(|file| Comparison::new(file, survey));
        Ok(Self {
            symbols: survey.symbols.clone(),
            books: survey.books.iter().map(|_| Default::default()).collect(),
            orders: HashMap::new(),
            fills: Vec::new(),
            tops: vec![Top::default(); survey.books.len()],
            executions: Default::default(),
            traded: Volume::new(),
            volume: Tally::default(),
            extra_volume: 0,
            quotes: Tally::default(),
            resting: Tally::default(),
            first_difference: None,
            surplus: [0; 2],
            comparisons: comparisons.collect::<Result<_>>()?,
        })
    }

    pub(crate) fn book_of(&self, symbol: Symbol) -> Option<usize> {
        self.symbols.find(symbol)
    }

    pub(crate) fn accepted(&mut self, book: usize, number: u32, terms: Terms, is_hidden: bool) {
        self.orders.insert(number, (book, is_hidden));
        self.books[book][usize::from(is_hidden)].add(number.into(), terms, number);
    }

    /// Takes shares from an order. Returns its book if it rested.
    pub(crate) fn reduced(&mut self, number: u32, shares: u32) -> Option<usize> {
        let (book, is_hidden) = *self.orders.get(&number)?;
        let left = self.books[book][usize::from(is_hidden)].reduce(number.into(), shares, false)?;
        if left.terms.shares == 0 {
            self.orders.remove(&number);
        }
        Some(book)
    }

    pub(crate) fn filled(&mut self, book: usize, fill: Fill) {
        *self.traded.entry((book, fill.price)).or_default() += u64::from(fill.shares);
        self.fills.push(fill);
    }

    /// The node has answered all requests of a message, and none of the next.
    pub(crate) fn check(&mut self, check: &Check) -> Result<()> {
        let [book, _] = &self.books[check.book];
        let Expected { fills, exact, .. } = &check.expected;
        let mut is_equal = self.fills == *fills;
        if is_equal {
            self.executions = [0, 1].map(|at| self.executions[at] + exact[at]);
        }
        self.surplus[0] += self.fills.drain(..).filter(|fill| !fills.contains(fill)).count() as u64;
        if let Some(top) = check.top {
            if std::mem::replace(&mut self.tops[check.book], top) != top {
                self.quotes.count(book.top() == top);
            }
            is_equal &= book.top() == top;
        }
        self.first_difference = self.first_difference.or((!is_equal).then_some(check.place));
        let mut comparisons =
            self.comparisons.iter_mut().filter(|each| check.is_whole && each.book == check.book);
        comparisons.try_for_each(|comparison| comparison.take(book))
    }

    /// Compares the whole books, after the last answer.
    pub(crate) fn finish(&mut self, record: &mut Converter) -> Result<()> {
        self.surplus[0] += self.fills.len() as u64;
        for (level, &shares) in &record.out.volume {
            self.volume.all += shares;
            self.volume.equal += self.traded.get(level).map_or(0, |traded| shares.min(*traded));
        }
        self.extra_volume = self.traded.values().sum::<u64>() - self.volume.equal;
        // A stale order was quoted after its cancel.
        let stale = record.out.repairs.0.get(&Repair::Stale).map_or(0, |(count, _)| *count);
        self.surplus[1] = stale + record.users.open_orders();
        for ([node, hidden], recorded) in self.books.iter().zip(&record.books) {
            let wanted = Side::BOTH.map(|side| recorded.at_node(side));
            let count = wanted[0].len() + wanted[1].len();
            self.surplus[1] += (hidden.len() + node.len().saturating_sub(count)) as u64;
            self.resting.all += node.len().max(count) as u64;
            for side in Side::BOTH {
                let pairs = node.queue(side).zip(&wanted[side as usize]);
                let equal = pairs.filter(|((_, it), wanted)| (it.number, it.terms) == **wanted);
                self.resting.equal += equal.count() as u64;
            }
        }
        self.comparisons.iter_mut().try_for_each(|comparison| comparison.align(1))
    }

    /// Whether the node did all that it was to do. A vendor's books also have orders that the
    /// messages never name, so 99 % of those suffice.
    pub(crate) fn has_passed(&self) -> bool {
        let fits = |Comparison { changes, extra, .. }: &Comparison| {
            changes.all > 0 && changes.equal * 100 >= changes.all * 99 && extra * 100 <= changes.all
        };
        self.first_difference.is_none()
            && self.extra_volume == 0
            && self.surplus == [0; 2]
            && self.resting.equal == self.resting.all
            && self.comparisons.iter().all(fits)
    }
}

/// Compares the changes of the node's book with those in a vendor's file. The rows of that file
/// need not be those of the messages, so both sequences are aligned as `diff` does it. The
/// comparison ends with the shorter one.
pub(crate) struct Comparison {
    pub(crate) file: DepthFile,
    book: usize,
    last: Depth,
    ours: VecDeque<Depth>,
    theirs: VecDeque<Depth>,
    /// The file's changes.
    pub(crate) changes: Tally,
    /// Changes at the node that the file does not have.
    pub(crate) extra: u64,
}

impl Comparison {
    fn new(file: DepthFile, survey: &Survey) -> Result<Self> {
        let is_alone = survey.books.len() == 1 && file.symbol.is_empty();
        let book = Symbol::new(&file.symbol).and_then(|symbol| survey.symbols.find(symbol));
        let Some(book) = book.or(is_alone.then_some(0)) else {
            let why = format!("has the books of {:?}, which is not replayed", file.symbol);
            return Err(Error::in_file(&file.path, why));
        };
        let (last, ours, theirs, changes) = Default::default();
        Ok(Self { file, book, last, ours, theirs, changes, extra: 0 })
    }

    fn take(&mut self, book: &Book) -> Result<()> {
        let depth = book.depth(self.file.levels());
        if depth != self.last {
            self.last.clone_from(&depth);
            self.ours.push_back(depth);
        }
        self.align(WINDOW)
    }

    /// Consumes our changes while there are at least this many.
    fn align(&mut self, at_least: usize) -> Result<()> {
        while self.ours.len() >= at_least {
            while self.theirs.len() < WINDOW
                && let Some(depth) = self.file.next_change()?
            {
                self.theirs.push_back(depth);
            }
            if self.theirs.is_empty() {
                self.ours.clear();
                break;
            }
            let is_equal = self.ours.front() == self.theirs.front();
            let (ours, theirs) = if is_equal { (1, 1) } else { self.skips() };
            let equal = self.common(ours, theirs);
            self.changes.all += theirs as u64;
            self.changes.equal += equal;
            self.extra += ours as u64 - equal;
            self.ours.drain(..ours);
            self.theirs.drain(..theirs);
        }
        Ok(())
    }

    /// The length of the longest common subsequence of this many next changes of each side.
    fn common(&self, ours: usize, theirs: usize) -> u64 {
        let mut row = vec![0; theirs + 1];
        for our in self.ours.range(..ours) {
            let mut diagonal = 0;
            for (at, their) in self.theirs.range(..theirs).enumerate() {
                let best = if our == their { diagonal + 1 } else { row[at].max(row[at + 1]) };
                diagonal = std::mem::replace(&mut row[at + 1], best);
            }
        }
        row[theirs]
    }

    /// The fewest changes to skip on both sides after which they agree again.
    fn skips(&self) -> (usize, usize) {
        let ours = self.ours.len();
        let theirs = self.theirs.len();
        let agree = |&(i, j): &(usize, usize)| {
            let mut pairs = self.ours.range(i.min(ours)..).zip(self.theirs.range(j.min(theirs)..));
            i < ours && j < theirs && pairs.by_ref().take(RUN).all(|(one, other)| one == other)
        };
        let mut skips = (1..WINDOW).flat_map(|sum| (0..=sum).map(move |i| (i, sum - i)));
        let half = ours.min(theirs).div_ceil(2);
        skips.find(agree).unwrap_or((half, half))
    }
}
