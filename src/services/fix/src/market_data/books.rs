//! Snapshots and updates of books and trades.
//!
//! The books are locked only to copy one book, and each message is sent before the next is
//! built. So neither memory nor the wait of other sessions grows with the size of a request.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use ironfix_core::message::{MsgType, RawMessage};
use rialto_broker::levels::{Levels, differences, levels};
use rialto_broker::number::Scale;
use rialto_engine::matching::BookSide;
use rialto_protocol::types::{InstrumentId, Nanos, Symbol};
use tokio::task::yield_now;
use tokio::time::timeout;

use super::prints::{CHANGE, DELETE, NEW, Print};
use super::statistics::{self, Statistics};
use super::{
    BOOKS_MAX, BookFollower, FELL_BEHIND, INSUFFICIENT_BANDWIDTH, UNKNOWN_SYMBOL, await_reader,
    renamed, ticks,
};
use crate::connection::Connection;
use crate::fields::{self, text};
use crate::session::Session;
use crate::settings::Version;
use crate::wire::OutboundMessage;

/// Limit on price levels per side, also for `MarketDepth` 0 (full book).
const DEPTH_MAX: usize = 500;
/// Recent trades included in a snapshot.
const SNAPSHOT_TRADES: usize = 10;
/// Trades in a full refresh, and entries in an incremental one. This keeps a message below 128 KiB.
const ENTRIES_MAX: usize = 500;
/// Prints copied per acquisition of the lock.
const PRINTS_PER_ROUND: usize = 4_096;
/// How long a request, and the messages behind it, wait for the books.
const READY_WAIT: Duration = Duration::from_millis(50);

/// A `MarketDataRequest`, with the state last published for it.
struct Subscription {
    id: String,
    version: Version,
    depth: usize,
    has_bids: bool,
    has_offers: bool,
    has_trades: bool,
    /// Whether each of [`statistics::KINDS`] is wanted.
    has_statistics: [bool; statistics::KINDS.len()],
    /// Whether updates are incremental refreshes instead of full refreshes.
    is_incremental: bool,
    books: Vec<Book>,
    /// The place of each symbol in `books`.
    places: HashMap<Symbol, usize>,
    /// The index of the first print that has not been read.
    next_print: u64,
    follower: Arc<BookFollower>,
    connection: Connection,
}

/// An instrument's book as last published to the subscriber.
#[derive(Default)]
struct Book {
    instrument: InstrumentId,
    symbol: Symbol,
    feed_sequence: u64,
    sides: [Levels; 2],
    statistics: Statistics,
    /// The index of the first print after its first snapshot.
    first_print: u64,
}

/// An instrument at one moment.
struct Snapshot {
    scale: Scale,
    time: Nanos,
    feed_sequence: u64,
    sides: [Levels; 2],
    statistics: Statistics,
    /// The last trades that are not busted, oldest first.
    trades: Vec<Print>,
    next_print: u64,
}

/// Handles a `MarketDataRequest`.
pub(super) async fn respond(session: &Session, connection: &Connection, message: &RawMessage<'_>) {
    let id = text(message, 262).unwrap_or_default();
    let request_type = text(message, 263).unwrap_or_default();
    if request_type == "2" {
        return session.subscriptions.end(id);
    }
    if let Err((reason, why)) = begin(session, connection, message, request_type == "1").await {
        let _closed = connection.send(reject(id, reason, why)).await;
    }
}

/// Answers in the order of the requests if the books are ready. Otherwise a task answers later,
/// because the broker's next message may be a cancel.
async fn begin(
    session: &Session,
    connection: &Connection,
    message: &RawMessage<'_>,
    subscribes: bool,
) -> Result<(), (char, &'static str)> {
    let mut subscription = Subscription::new(session, connection, message)?;
    let all = &session.subscriptions;
    let books = subscription.books.len();
    let id = subscription.id.clone();
    let waiting = Arc::strong_count(&all.waiting) - 1;
    all.obstacle(&id, books).filter(|_| subscribes).map_or(Ok(()), Err)?;
    if waiting == 0 && timeout(READY_WAIT, subscription.follower.ready()).await.is_ok() {
        if subscription.send_snapshots().await.is_some() && subscribes {
            all.add(id, books, subscription.follow());
        }
        return Ok(());
    }
    if waiting * books.max(1) > BOOKS_MAX {
        return Err((INSUFFICIENT_BANDWIDTH, "too many requests wait for the books; ask later"));
    }
    let queue = Arc::clone(&all.waiting);
    let later = async move {
        let turn = queue.lock_owned().await;
        subscription.follower.ready().await;
        if subscription.send_snapshots().await.is_some() && subscribes {
            drop(turn);
            subscription.follow().await;
        }
    };
    if subscribes {
        all.add(id, books, later);
    } else {
        tokio::spawn(later);
    }
    Ok(())
}

fn reject(id: &str, reason: char, why: &str) -> OutboundMessage {
    let mut reject = OutboundMessage::new(MsgType::MarketDataRequestReject);
    reject.push_str(262, id).push_char(281, reason).push_str(58, why);
    reject
}

impl Subscription {
    /// Parses a request. An error has the `MDReqRejReason`.
    fn new(
        session: &Session,
        connection: &Connection,
        message: &RawMessage<'_>,
    ) -> Result<Self, (char, &'static str)> {
        const UNKNOWN: (char, &str) = (UNKNOWN_SYMBOL, "unknown Symbol(55)");
        let values = |tag| message.fields().filter(move |field| field.tag == tag);
        let is_known = |kind: &u8| b"012".contains(kind) || statistics::KINDS.contains(kind);
        if values(269).any(|kind| !matches!(kind.as_bytes(), [kind] if is_known(kind))) {
            return Err(('8', "MDEntryType(269) must be 0, 1, 2, 4, 7, 8, 9 or B"));
        }
        if text(message, 266) == Some("N") {
            return Err(('7', "market by order is not supported; AggregatedBook(266) must be Y"));
        }
        let mut books = Vec::new();
        let mut places = HashMap::new();
        for field in values(55) {
            let symbol = field.as_str().ok().and_then(Symbol::new).ok_or(UNKNOWN)?;
            places.entry(symbol).or_insert_with(|| {
                books.push(Book { symbol, ..Book::default() });
                books.len() - 1
            });
        }
        let state = session.log_follower().lock();
        for book in &mut books {
            book.instrument = state.view().find(book.symbol).ok_or(UNKNOWN)?.id();
        }
        drop(state);
        let depth = text(message, 264).and_then(|depth| depth.parse().ok()).unwrap_or(0);
        let has = |kind: &[u8]| values(269).any(|field| field.as_bytes() == kind);
        Ok(Self {
            id: text(message, 262).unwrap_or_default().to_owned(),
            version: session.settings.version,
            depth: if depth == 0 { DEPTH_MAX } else { depth.min(DEPTH_MAX) },
            has_bids: has(b"0"),
            has_offers: has(b"1"),
            has_trades: has(b"2"),
            has_statistics: statistics::KINDS.map(|kind| has(&[kind])),
            is_incremental: text(message, 265) != Some("0"),
            books,
            places,
            next_print: 0,
            follower: Arc::clone(&session.log_follower().books),
            connection: connection.clone(),
        })
    }

    /// `None` if the connection has closed.
    async fn send(&self, message: OutboundMessage) -> Option<()> {
        self.connection.send(message).await.ok()?;
        yield_now().await;
        Some(())
    }

    fn snapshot(&self, &Book { instrument, symbol, .. }: &Book) -> Option<Snapshot> {
        let state = self.follower.read()?;
        let view = state.view();
        let instrument = state.view().instrument(instrument)?;
        let day = state.follower.trades().and_then(|trades| trades.day(instrument.id()));
        let side = |is_wanted: bool, side| {
            if is_wanted { levels(view, instrument.id(), side, self.depth) } else { Vec::new() }
        };
        let tapes = state.follower.trades().filter(|_| self.has_trades).into_iter();
        let tape = tapes.flat_map(|trades| trades.tape(instrument.id()));
        let trades = tape.filter(|trade| trade.stands()).take(SNAPSHOT_TRADES).map(|trade| Print {
            action: NEW,
            symbol,
            match_number: trade.match_number,
            price: trade.price,
            quantity: trade.quantity,
            time: trade.time,
        });
        let mut trades: Vec<_> = trades.collect();
        trades.reverse();
        Some(Snapshot {
            scale: Scale::of(instrument),
            time: view.time(),
            feed_sequence: instrument.feed_sequence,
            sides: [side(self.has_bids, BookSide::Bids), side(self.has_offers, BookSide::Asks)],
            statistics: Statistics::of(day, Scale::of(instrument), self.has_statistics),
            trades,
            next_print: state.prints.end(),
        })
    }

    /// Sends the first full refresh of each book. `None` if the connection has closed.
    async fn send_snapshots(&mut self) -> Option<()> {
        self.next_print = self.follower.read()?.prints.end();
        for place in 0..self.books.len() {
            let Book { instrument, symbol, .. } = self.books[place];
            let Some(now) = self.snapshot(&self.books[place]) else { continue };
            self.send(self.full_refresh(symbol, &now, &now.trades)).await?;
            let Snapshot { feed_sequence, sides, statistics, next_print: first_print, .. } = now;
            self.books[place] =
                Book { instrument, symbol, feed_sequence, sides, statistics, first_print };
        }
        Some(())
    }

    /// Sends updates until the connection closes, trades are lost or a symbol changes.
    async fn follow(mut self) {
        let mut ticks = ticks();
        while let Some(has_more) = self.send_updates().await {
            if has_more {
                yield_now().await;
            } else {
                ticks.tick().await;
            }
        }
    }

    /// Sends what has changed. Returns whether more prints wait; `None` ends the subscription.
    async fn send_updates(&mut self) -> Option<bool> {
        self.follower.want();
        if !await_reader(&self.follower.trail.freshness).await {
            self.send(reject(&self.id, INSUFFICIENT_BANDWIDTH, FELL_BEHIND)).await;
            return None;
        }
        if !self.follower.trail.catch_up().await {
            return Some(false);
        }
        let (prints, mut changed, end) = {
            let state = self.follower.read()?;
            if !self.has_trades {
                self.next_print = state.prints.end();
            }
            let has_changed = |(_, book): &(usize, &Book)| {
                let now = state.view().instrument(book.instrument);
                now.is_some_and(|now| now.feed_sequence != book.feed_sequence)
            };
            let changed = self.books.iter().enumerate().filter(has_changed);
            let changed: BTreeMap<_, _> = changed.map(|(place, _)| (place, Vec::new())).collect();
            let end =
                self.books.iter().find_map(|it| renamed(state.view(), it.instrument, it.symbol));
            (state.prints.since(self.next_print, PRINTS_PER_ROUND), changed, end)
        };
        if let Some(why) = end {
            self.send(reject(&self.id, UNKNOWN_SYMBOL, &why)).await;
            return None;
        }
        let Some(prints) = prints else {
            let why = "trades were lost because this session reads too slowly, and the \
                       subscription has ended; subscribe again, and get the trades from the feed";
            self.send(reject(&self.id, INSUFFICIENT_BANDWIDTH, why)).await;
            return None;
        };
        for (index, print) in (self.next_print..).zip(&prints) {
            let place = self.places.get(&print.symbol);
            if let Some(place) = place.filter(|place| index >= self.books[**place].first_print) {
                changed.entry(*place).or_default().push(*print);
            }
        }
        self.next_print += prints.len() as u64;
        for (place, prints) in changed {
            let Some(now) = self.snapshot(&self.books[place]) else { continue };
            self.connection.let_reports_pass().await;
            if self.is_incremental {
                self.send_changes(&self.books[place], &now, &prints).await?;
                let Book { symbol, statistics, .. } = &self.books[place];
                if let Some(changes) = now.statistics.changes(statistics, &self.id, *symbol) {
                    self.send(changes).await?;
                }
            } else {
                self.send_refreshes(self.books[place].symbol, &now, prints).await?;
            }
            let book = &mut self.books[place];
            (book.feed_sequence, book.sides) = (now.feed_sequence, now.sides);
            book.statistics = now.statistics;
        }
        Some(prints.len() == PRINTS_PER_ROUND)
    }

    /// Sends the book with its last trades, or with all new ones if those lack any.
    async fn send_refreshes(
        &self,
        symbol: Symbol,
        now: &Snapshot,
        mut new: Vec<Print>,
    ) -> Option<()> {
        new.retain(|print| print.action == NEW);
        let is_included = |print: &Print| {
            now.trades.first().is_some_and(|first| first.match_number <= print.match_number)
        };
        if new.first().is_none_or(is_included) {
            return self.send(self.full_refresh(symbol, now, &now.trades)).await;
        }
        for trades in new.chunks(ENTRIES_MAX) {
            self.send(self.full_refresh(symbol, now, trades)).await?;
        }
        Some(())
    }

    fn full_refresh(&self, symbol: Symbol, now: &Snapshot, trades: &[Print]) -> OutboundMessage {
        let mut message = OutboundMessage::new(MsgType::MarketDataSnapshotFullRefresh);
        message.push_str(262, &self.id).push_str(55, &symbol.text());
        if self.version == Version::Fix50Sp2 {
            message.push_str(779, &fields::time(now.time));
        }
        let levels = now.sides[0].len() + now.sides[1].len();
        message.push_uint(268, (levels + trades.len() + now.statistics.len()) as u64);
        for (kind, levels) in ['0', '1'].into_iter().zip(&now.sides) {
            for (position, (price, shares)) in (1..).zip(levels) {
                message.push_char(269, kind).push_str(270, &now.scale.price(*price));
                message.push_uint(271, *shares).push_uint(290, position);
            }
        }
        for trade in trades {
            message.push_char(269, '2');
            push_trade(&mut message, trade, now.scale);
        }
        now.statistics.push_all(&mut message);
        message
    }

    /// Sends the levels that differ from those of `book`, and then the prints.
    async fn send_changes(&self, book: &Book, now: &Snapshot, mut prints: &[Print]) -> Option<()> {
        let mut changes = Vec::new();
        for ((kind, before), now) in ['0', '1'].into_iter().zip(&book.sides).zip(&now.sides) {
            changes.extend(differences(before, now).into_iter().map(|(price, shares)| {
                let action = match shares {
                    0 => DELETE,
                    _ if before.iter().any(|(other, _)| *other == price) => CHANGE,
                    _ => NEW,
                };
                (action, kind, price, shares)
            }));
        }
        let mut changes = &changes[..];
        let symbol = book.symbol.text();
        while !changes.is_empty() || !prints.is_empty() {
            let (levels, trades);
            (levels, changes) = changes.split_at(changes.len().min(ENTRIES_MAX));
            (trades, prints) = prints.split_at(prints.len().min(ENTRIES_MAX - levels.len()));
            let mut message = OutboundMessage::new(MsgType::MarketDataIncrementalRefresh);
            message.push_str(262, &self.id).push_uint(268, (levels.len() + trades.len()) as u64);
            for (action, kind, price, shares) in levels {
                let price = now.scale.price(*price);
                message.push_char(279, *action).push_char(269, *kind);
                message.push_str(278, &format!("{symbol}-{kind}-{price}")).push_str(55, &symbol);
                message.push_str(270, &price).push_uint(271, *shares);
            }
            for trade in trades {
                message.push_char(279, trade.action).push_char(269, '2');
                message.push_uint(278, trade.match_number.0).push_str(55, &symbol);
                push_trade(&mut message, trade, now.scale);
            }
            self.send(message).await?;
        }
        Some(())
    }
}

fn push_trade(message: &mut OutboundMessage, trade: &Print, scale: Scale) {
    message.push_str(270, &scale.price(trade.price)).push_uint(271, trade.quantity.0.into());
    let time = fields::time(trade.time);
    if let Some((date, time)) = time.split_once('-') {
        message.push_str(272, date).push_str(273, time);
    }
}
