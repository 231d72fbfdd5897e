//! Orders, books and timers of a strategy behind one interface, live and in a lockstep replay.
//!
//! This file has the connection and the loop over its updates; `trading` has the requests.

mod trading;

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::io;
use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use rialto_protocol::types::{Nanos, Symbol, UserRefNum};

use super::lockstep::{END, FEED, HEADER_BYTES, Item, OUCH, TIME};
use super::{Book, ClientError, Event, FeedMessage, Order, Settings, Update};
use crate::strategy::books::Books;
use crate::strategy::event::Answer;
use crate::strategy::live::Live;
use crate::strategy::orders::{Name, Orders};
use crate::strategy::port::{MARKED, Port, warn};
use crate::strategy::scale::Scale;
use crate::strategy::settings::CredentialsFile;
use crate::strategy::turns::Turns;

/// The exchange as a strategy sees it. `examples/market_maker.rs` uses it.
///
/// The methods for typed events and orders have prices in the feed's unit, usually 0.0001. Those
/// for raw messages have the prices of the wire. Both keep the same books, orders and positions.
#[derive(Debug)]
pub struct Venue {
    link: Link,
    /// The received items.
    items: Vec<u8>,
    /// The offset of the next item to return, and that of the first one which is not in `books` and
    /// `orders`. The second is ahead during the opening snapshot, and after `close`.
    next: usize,
    unapplied: usize,
    timers: BinaryHeap<Reverse<u64>>,
    now: u64,
    next_number: u32,
    orders: Orders,
    /// `None` without the feed.
    books: Option<Books>,
    /// The count of marks whose answers were applied.
    marks: u64,
    /// The numbers for a cancel, in a buffer that is reused.
    cancels: Vec<UserRefNum>,
    /// Whether requests wait in order to leave together.
    is_batching: bool,
    is_closed: bool,
}

#[derive(Debug)]
enum Link {
    Live(Box<Live>),
    Lockstep(Turns),
}

impl Link {
    /// A replay has the feed's decimals in OUCH too.
    fn known_scale(&self, symbol: Symbol) -> Scale {
        match self {
            Self::Live(live) => live.port.known_scale(symbol).unwrap_or_default(),
            Self::Lockstep(_) => Scale::default(),
        }
    }
}

/// An update that has been applied, with the place of its message in the items.
enum Step {
    Feed(Range<usize>),
    Ouch(Range<usize>),
    /// The answer to a mark, which may have brought a verdict.
    Marked,
    Timer,
    End,
}

impl Venue {
    /// Joins the lockstep replay that has started this program, or else the venue whose file the
    /// environment variable `RIALTO_CREDENTIALS` names.
    ///
    /// # Errors
    /// [`ClientError`].
    pub fn connect() -> Result<Self, ClientError> {
        Self::connect_with(&Settings::default())
    }

    /// As [`Venue::connect`], with another file or port, or without the feed.
    ///
    /// # Errors
    /// [`ClientError`].
    pub fn connect_with(settings: &Settings) -> Result<Self, ClientError> {
        let mut items = Vec::new();
        let Some(turns) = Turns::join(&mut items)? else { return Self::log_in(settings) };
        let start = Item::first_of(&items).map_or(0, |item| item.time);
        let mut venue = Self::over(Link::Lockstep(turns), items, start, settings);
        venue.apply_ahead(|item| item.time == start && matches!(item.kind, FEED | OUCH));
        Ok(venue)
    }

    /// Logs in to the live venue of a credentials file, and subscribes to its feed.
    ///
    /// # Errors
    /// [`ClientError`].
    pub fn open(credentials: &Path) -> Result<Self, ClientError> {
        Self::log_in(&Settings::default().credentials(credentials))
    }

    fn log_in(settings: &Settings) -> Result<Self, ClientError> {
        let file = CredentialsFile::read(settings)?;
        let mut orders = Orders::default();
        let port = Port::open(&file, settings)?;
        let (mut live, next_number) =
            Live::open(port, |port, items| learn_history(&mut orders, port, items))?;
        let mut items = Vec::new();
        if settings.has_feed {
            live.subscribe(&file, &mut items)?;
        }
        let start = live.port.clock.start;
        let mut venue = Self::over(Link::Live(Box::new(live)), items, start, settings);
        venue.orders = orders;
        venue.next_number = next_number;
        venue.apply_ahead(|_| true);
        Ok(venue)
    }

    fn over(link: Link, items: Vec<u8>, start: u64, settings: &Settings) -> Self {
        Self {
            link,
            items,
            next: 0,
            unapplied: 0,
            timers: BinaryHeap::new(),
            now: start,
            next_number: 1,
            orders: Orders::default(),
            books: settings.has_feed.then(Books::default),
            marks: 0,
            cancels: Vec::new(),
            is_batching: false,
            is_closed: false,
        }
    }

    /// The venue's time of day at which the last update arrived, or else that of the start.
    #[must_use]
    pub const fn now(&self) -> Nanos {
        Nanos(self.now)
    }

    /// The time since the received feed was last known to be current; zero in lockstep, and without
    /// the feed.
    ///
    /// It grows while the feed is silent or the strategy lags, and up to a second between the
    /// heartbeats of a quiet market. Above 3 seconds, a warning goes to standard error.
    #[must_use]
    pub fn age(&self) -> Duration {
        match &self.link {
            Link::Live(live) => live.age(),
            Link::Lockstep(_) => Duration::ZERO,
        }
    }

    /// The book of a symbol. It is full from the start.
    ///
    /// # Errors
    /// [`ClientError::Io`] without the feed, or if the feed has not listed the symbol.
    pub fn book(&self, symbol: Symbol) -> Result<&Book, ClientError> {
        self.all_books()?
            .of(symbol)
            .ok_or_else(|| no_book(format!("the feed has not listed {symbol}; check the symbol")))
    }

    /// The books of all listed symbols.
    ///
    /// # Errors
    /// [`ClientError::Io`] without the feed.
    pub fn books(&self) -> Result<impl Iterator<Item = &Book>, ClientError> {
        Ok(self.all_books()?.all())
    }

    /// The book that a message of the feed is about, if it is about one.
    #[must_use]
    pub fn book_of(&self, message: &FeedMessage) -> Option<&Book> {
        self.books.as_ref()?.at(message.locate())
    }

    fn all_books(&self) -> Result<&Books, ClientError> {
        let why = "this venue was connected without the feed; leave out Settings::without_feed";
        self.books.as_ref().ok_or_else(|| no_book(why.to_owned()))
    }

    /// An open order of the port, also one of an earlier run. An order that has ended stays during
    /// its last event.
    #[must_use]
    pub fn order(&self, number: UserRefNum) -> Option<&Order> {
        self.orders.get(Name::plain(number)).map(|chain| &chain.order)
    }

    /// The port's open orders, also those that are not answered yet. They come in no order, so sort
    /// them where a replay must give the same result each time.
    pub fn orders(&self) -> impl Iterator<Item = &Order> {
        self.orders.open()
    }

    /// The shares of a symbol that the port has bought today, less those that it has sold.
    #[must_use]
    pub fn position(&self, symbol: Symbol) -> i64 {
        self.orders.positions.get(&symbol).copied().unwrap_or(0)
    }

    /// The position in each symbol that the port has traded today, in no order.
    pub fn positions(&self) -> impl Iterator<Item = (Symbol, i64)> {
        self.orders.positions.iter().map(|(symbol, shares)| (*symbol, *shares))
    }

    /// Asks for a timer after this much of the venue's time, counted from [`Venue::now`]. Live, it
    /// fires only after the answers to all earlier requests, and the next counts from then.
    pub fn wake_after(&mut self, time: Duration) {
        let nanos = u64::try_from(time.as_nanos()).unwrap_or(u64::MAX).max(1);
        self.timers.push(Reverse(self.now.saturating_add(nanos)));
    }

    /// Ends trading: waits for the answers to all requests, and applies them to the orders and
    /// positions. They are also the next updates, before `None`. Dropping the venue waits too, and
    /// prints the error.
    ///
    /// Requests that the end of the day or of the record has left unanswered have had no effect.
    /// A warning on standard error names them.
    ///
    /// # Errors
    /// [`ClientError::Io`], which names the requests that are in doubt after
    /// [`Settings::patience`].
    pub fn close(&mut self) -> Result<(), ClientError> {
        self.timers.clear();
        self.is_closed = true;
        let closed = match &mut self.link {
            Link::Live(live) => live.close(&mut self.items),
            Link::Lockstep(turns) => turns.close(self.now, &mut self.items),
        };
        self.apply_ahead(|item| item.kind != END);
        if closed.is_ok() {
            self.orders.end_session();
        }
        closed
    }

    /// Waits for the next event, which the books, orders and positions then include. `None` is the
    /// end of the record or of the trading day.
    ///
    /// An event names its order by the number that [`Venue::place`] has returned, also after a
    /// replace.
    ///
    /// # Errors
    /// As of [`Venue::receive`].
    pub fn next_event(&mut self) -> Result<Option<Event>, ClientError> {
        loop {
            if let Some(verdict) = self.orders.verdicts.pop_front() {
                return Ok(Some(verdict));
            }
            return Ok(Some(match self.step()? {
                Step::Feed(message) => Update::Feed(&self.items[message]).decode(),
                Step::Ouch(message) => match Answer::decode(&self.items[message]) {
                    Some(answer) => self.orders.event_of(&answer, |it| self.link.known_scale(it)),
                    None => Event::Other,
                },
                Step::Timer => Event::Timer,
                Step::Marked => continue,
                Step::End => return Ok(None),
            }));
        }
    }

    /// As [`Venue::next_event`], for raw messages. Those of OUCH are only new ones, although the
    /// orders and positions have the day so far.
    ///
    /// # Errors
    /// [`ClientError`] after an outage of over [`Settings::patience`] or an unrecoverable gap, and
    /// [`ClientError::Closed`] when a second program has logged in to the port. A lost connection
    /// or a failover is no error, and unanswered requests are sent again.
    pub fn receive(&mut self) -> Result<Option<Update<'_>>, ClientError> {
        loop {
            self.orders.verdicts.clear();
            return Ok(Some(match self.step()? {
                Step::Feed(message) => Update::Feed(&self.items[message]),
                Step::Ouch(message) => Update::Ouch(&self.items[message]),
                Step::Timer => Update::Timer,
                Step::Marked => continue,
                Step::End => return Ok(None),
            }));
        }
    }

    fn step(&mut self) -> Result<Step, ClientError> {
        // The events that `close` has applied still need their orders.
        if !self.is_closed {
            self.orders.forget_ended();
        }
        loop {
            if let Link::Live(live) = &mut self.link {
                live.watch();
            }
            let timer = self.timers.peek().map(|timer| timer.0);
            let Some(item) = Item::first_of(&self.items[self.next..]) else {
                self.fetch(timer)?;
                continue;
            };
            let Item { kind, time, .. } = item;
            let message = self.next + HEADER_BYTES..self.next + item.size();
            let is_live = matches!(self.link, Link::Live(_));
            if let Some(due) = timer.filter(|due| !is_live && *due <= time) {
                self.timers.pop();
                self.now = due;
                return Ok(Step::Timer);
            }
            self.now = time;
            if kind == END {
                if !self.is_closed {
                    self.orders.end_session();
                }
                return Ok(Step::End);
            }
            if self.next == self.unapplied {
                self.apply(kind, message.clone());
            }
            self.next = message.end;
            match kind {
                FEED if self.books.is_some() => return Ok(Step::Feed(message)),
                OUCH => return Ok(Step::Ouch(message)),
                MARKED => return Ok(Step::Marked),
                TIME if is_live && self.timers.pop().is_some() => return Ok(Step::Timer),
                _ => {}
            }
        }
    }

    fn fetch(&mut self, timer: Option<u64>) -> Result<(), ClientError> {
        self.items.clear();
        self.next = 0;
        self.unapplied = 0;
        match &mut self.link {
            Link::Live(live) => live.poll(timer, &mut self.items),
            Link::Lockstep(turns) => turns.take(timer, &mut self.items),
        }
    }

    /// Applies the next items as long as they are `wanted`, before the strategy gets them.
    fn apply_ahead(&mut self, wanted: impl Fn(&Item<'_>) -> bool) {
        while let Some(item) = Item::first_of(&self.items[self.unapplied..]).filter(&wanted) {
            self.apply(item.kind, self.unapplied + HEADER_BYTES..self.unapplied + item.size());
        }
    }

    /// Applies the first unapplied item to the books or the orders.
    fn apply(&mut self, kind: u8, message: Range<usize>) {
        self.unapplied = message.end;
        match kind {
            FEED => {
                if let Some(books) = &mut self.books {
                    books.apply(&self.items[message]);
                }
            }
            OUCH => {
                if let Link::Live(live) = &mut self.link {
                    // The order may have been sent as a raw message, which asks for no decimals.
                    let learned = live.port.learn_scale_of(message.clone(), &mut self.items);
                    live.fail_later(learned);
                }
                if let Some(answer) = Answer::decode(&self.items[message]) {
                    self.orders.heard(&answer, self.books.as_ref(), |it| self.link.known_scale(it));
                }
            }
            MARKED => {
                self.marks += 1;
                self.orders.marked(self.marks);
            }
            _ => {}
        }
    }
}

impl Drop for Venue {
    /// Waits for the answers, so that a strategy's last orders count.
    fn drop(&mut self) {
        if let Err(why) = self.close() {
            warn(&why.to_string());
        }
    }
}

/// Applies a part of the port's day so far.
fn learn_history(
    orders: &mut Orders,
    port: &mut Port,
    items: &mut Vec<u8>,
) -> Result<(), ClientError> {
    let mut at = 0;
    while let Some(item) = Item::first_of(&items[at..]) {
        let message = at + HEADER_BYTES..at + item.size();
        at = message.end;
        port.learn_scale_of(message.clone(), items)?;
        if let Some(answer) = Answer::decode(&items[message]) {
            orders.heard(&answer, None, |it| port.known_scale(it).unwrap_or_default());
            orders.forget_ended();
        }
    }
    Ok(())
}

fn no_book(why: String) -> ClientError {
    ClientError::Io { action: "read the book", source: io::Error::other(why) }
}
