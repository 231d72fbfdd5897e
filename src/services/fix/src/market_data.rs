//! Market data, instruments and phases for brokers who want no ITCH.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ironfix_core::FieldRef;
use ironfix_core::message::{MsgType, RawMessage};
use ironfix_engine::{Connection, OutboundMessage};
use rialto_broker::levels::{Levels, differences, levels};
use rialto_broker::number::Scale;
use rialto_engine::matching::BookSide;
use rialto_market_data::views::{Instrument, Trade};
use rialto_protocol::types::{InstrumentId, MatchNumber, Nanos, Phase, Price, Symbol};
use tokio::task::AbortHandle;
use tokio::time::{MissedTickBehavior, interval};

use crate::fields::{self, text};
use crate::log_follower::State;
use crate::journal::lock;
use crate::session::Member;
use crate::settings::Version;

/// Interval between two messages of a subscription.
const TICK: Duration = Duration::from_millis(100);
/// Subscriptions of a session at a time.
const SUBSCRIPTIONS_MAX: usize = 100;
/// Levels of a side if the broker asks for all.
const DEPTH_MAX: usize = 500;
/// Instruments in a message.
const INSTRUMENTS_MAX: usize = 500;
/// Trades in the first message.
const TRADES_FIRST: usize = 10;

/// What a connection has subscribed to, by the ids that it gave.
#[derive(Debug, Default)]
pub(crate) struct Subscriptions(Mutex<HashMap<String, AbortHandle>>);

impl Subscriptions {
    fn end(&self, id: &str) {
        if let Some(subscription) = lock(&self.0).remove(id) {
            subscription.abort();
        }
    }

    pub(crate) fn end_all(&self) {
        lock(&self.0).drain().for_each(|(_, subscription)| subscription.abort());
    }

    /// Whether there is no room for another one with this id.
    fn refuses(&self, id: &str) -> bool {
        let known = lock(&self.0);
        known.contains_key(id) || known.len() >= SUBSCRIPTIONS_MAX
    }
}

/// What a broker sees of the market.
#[derive(Debug)]
struct View {
    id: String,
    version: Version,
    depth: usize,
    has_bids: bool,
    has_offers: bool,
    has_trades: bool,
    /// Whether changes are sent as changes, and not as everything again.
    is_incremental: bool,
    books: Vec<Book>,
}

/// An instrument as the broker has it.
#[derive(Debug)]
struct Book {
    symbol: Symbol,
    feed_sequence: u64,
    bids: Levels,
    offers: Levels,
    /// The last trade that he has.
    told: MatchNumber,
}

/// Answers a question about the market.
pub(crate) async fn answer(member: &Member, connection: &Connection, message: &RawMessage<'_>) {
    let replies = match message.msg_type() {
        MsgType::MarketDataRequest => subscribe(member, connection, message),
        MsgType::SecurityListRequest => list(member, connection, message),
        _ => watch_phases(member, connection, message),
    };
    for reply in replies {
        // This fails if the connection has ended, and the questions with it.
        let _ended = connection.send(reply).await;
    }
}

fn subscribe(
    member: &Member,
    connection: &Connection,
    message: &RawMessage<'_>,
) -> Vec<OutboundMessage> {
    let id = text(message, 262).unwrap_or_default();
    let how = text(message, 263).unwrap_or_default();
    if how == "2" {
        member.subscriptions.end(id);
        return Vec::new();
    }
    let refuse = |reason: char, words: &str| {
        let mut reject = connection.acquire(MsgType::MarketDataRequestReject);
        reject.push_str(262, id).push_char(281, reason).push_str(58, words);
        vec![reject]
    };
    if how == "1" && member.subscriptions.refuses(id) {
        return refuse('1', "the id is in use, or there are 100 subscriptions");
    }
    let kinds: Vec<_> =
        message.fields().filter(|field| field.tag == 269).map(FieldRef::as_bytes).collect();
    if kinds.iter().any(|kind| !matches!(*kind, b"0" | b"1" | b"2")) {
        return refuse('8', "MDEntryType(269) must be 0 (bids), 1 (offers) or 2 (trades)");
    }
    if text(message, 266) == Some("N") {
        return refuse('7', "orders are not shown one by one; AggregatedBook(266) must be Y");
    }
    let state = member.floor().read();
    let symbols = message.fields().filter(|field| field.tag == 55);
    let symbols = symbols.map(|field| field.as_str().ok().and_then(Symbol::new));
    let symbols: Option<Vec<_>> = symbols
        .map(|symbol| symbol.filter(|symbol| state.view().find(*symbol).is_some()))
        .collect();
    let Some(symbols) = symbols else {
        return refuse('0', "no instrument has this Symbol(55)");
    };
    let depth = text(message, 264).and_then(|depth| depth.parse().ok()).unwrap_or(0);
    let has = |kind: &[u8]| kinds.contains(&kind);
    let mut view = View {
        id: id.to_owned(),
        version: member.settings.version,
        depth: if depth == 0 { DEPTH_MAX } else { depth.min(DEPTH_MAX) },
        has_bids: has(b"0"),
        has_offers: has(b"1"),
        has_trades: has(b"2"),
        is_incremental: text(message, 265) != Some("0"),
        books: Vec::new(),
    };
    view.books = symbols.into_iter().map(Book::new).collect();
    let mut books = std::mem::take(&mut view.books);
    let first = books.iter_mut().filter_map(|book| view.snapshot(book, &state, connection));
    let first: Vec<_> = first.collect();
    view.books = books;
    if how == "1" {
        let floor = Arc::clone(member.floor());
        let (connection, id) = (connection.clone(), id.to_owned());
        let follow = async move {
            let mut ticks = interval(TICK);
            ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
            loop {
                ticks.tick().await;
                let news = view.news(&floor.read(), &connection);
                for message in news {
                    if connection.send(message).await.is_err() {
                        return;
                    }
                }
            }
        };
        let subscription = tokio::spawn(follow).abort_handle();
        lock(&member.subscriptions.0).insert(id, subscription);
    }
    first
}

impl Book {
    const fn new(symbol: Symbol) -> Self {
        Self {
            symbol,
            feed_sequence: 0,
            bids: Vec::new(),
            offers: Vec::new(),
            told: MatchNumber::NONE,
        }
    }
}

impl View {
    fn sides(&self, state: &State, instrument: InstrumentId) -> [Levels; 2] {
        let side = |is_wanted: bool, side| {
            if is_wanted { levels(state.view(), instrument, side, self.depth) } else { Vec::new() }
        };
        [side(self.has_bids, BookSide::Bids), side(self.has_offers, BookSide::Asks)]
    }

    /// Everything that the broker sees of an instrument.
    fn snapshot(
        &self,
        book: &mut Book,
        state: &State,
        connection: &Connection,
    ) -> Option<OutboundMessage> {
        let instrument = state.view().find(book.symbol)?;
        let scale = Scale::of(instrument);
        book.feed_sequence = instrument.feed_sequence;
        [book.bids, book.offers] = self.sides(state, instrument.id());
        let trades: Vec<_> = if self.has_trades {
            tape(state, instrument.id()).take(TRADES_FIRST).collect()
        } else {
            Vec::new()
        };
        book.told = last_trade(state, instrument.id());
        let mut message = connection.acquire(MsgType::MarketDataSnapshotFullRefresh);
        message.push_str(262, &self.id).push_str(55, &book.symbol.text());
        if self.version == Version::Fix50Sp2 {
            message.push_str(779, &fields::time(state.view().time()));
        }
        let count = book.bids.len() + book.offers.len() + trades.len();
        message.push_uint(268, count as u64);
        for (kind, levels) in [('0', &book.bids), ('1', &book.offers)] {
            for (place, (price, shares)) in (1..).zip(levels) {
                message.push_char(269, kind).push_str(270, &scale.price(*price));
                message.push_uint(271, *shares).push_uint(290, place);
            }
        }
        for trade in trades.iter().rev() {
            message.push_char(269, '2');
            push_trade(&mut message, trade, scale);
        }
        Some(message)
    }

    /// What changed since the last call.
    fn news(&mut self, state: &State, connection: &Connection) -> Vec<OutboundMessage> {
        let mut books = std::mem::take(&mut self.books);
        let news = books.iter_mut().filter_map(|book| self.news_of(book, state, connection));
        let news = news.collect();
        self.books = books;
        news
    }

    fn news_of(
        &self,
        book: &mut Book,
        state: &State,
        connection: &Connection,
    ) -> Option<OutboundMessage> {
        let instrument = state.view().find(book.symbol)?;
        if instrument.feed_sequence == book.feed_sequence {
            return None;
        }
        if !self.is_incremental {
            return self.snapshot(book, state, connection);
        }
        book.feed_sequence = instrument.feed_sequence;
        let (scale, symbol) = (Scale::of(instrument), book.symbol.text());
        let sides = self.sides(state, instrument.id());
        let told = std::mem::replace(&mut book.told, last_trade(state, instrument.id()));
        let trades = tape(state, instrument.id()).take_while(|trade| trade.match_number > told);
        let trades: Vec<_> = trades.filter(|_| self.has_trades).collect();
        let mut entries = Vec::new();
        for (kind, before, now) in [('0', &book.bids, &sides[0]), ('1', &book.offers, &sides[1])] {
            for (price, shares) in differences(before, now) {
                let was_there = before.iter().any(|(other, _)| *other == price);
                let action = match shares {
                    0 => '2',
                    _ if was_there => '1',
                    _ => '0',
                };
                entries.push((action, kind, price, shares));
            }
        }
        [book.bids, book.offers] = sides;
        if entries.is_empty() && trades.is_empty() {
            return None;
        }
        let mut message = connection.acquire(MsgType::MarketDataIncrementalRefresh);
        message.push_str(262, &self.id).push_uint(268, (entries.len() + trades.len()) as u64);
        for (action, kind, price, shares) in entries {
            let price = scale.price(price);
            message.push_char(279, action).push_char(269, kind);
            message.push_str(278, &format!("{symbol}-{kind}-{price}")).push_str(55, &symbol);
            message.push_str(270, &price).push_uint(271, shares);
        }
        for trade in trades.iter().rev() {
            message.push_char(279, '0').push_char(269, '2');
            message.push_uint(278, trade.match_number.0).push_str(55, &symbol);
            push_trade(&mut message, trade, scale);
        }
        Some(message)
    }
}

fn push_trade(message: &mut OutboundMessage, trade: &Trade, scale: Scale) {
    message.push_str(270, &scale.price(trade.price)).push_uint(271, trade.quantity.0.into());
    let time = fields::time(trade.time);
    if let Some((date, time)) = time.split_once('-') {
        message.push_str(272, date).push_str(273, time);
    }
}

/// The last trades that stand, the newest first.
fn tape(state: &State, instrument: InstrumentId) -> impl Iterator<Item = &Trade> {
    let trades = state.follower().trades();
    let tape = trades.into_iter().flat_map(move |trades| trades.tape(instrument));
    tape.filter(|trade| trade.stands())
}

fn last_trade(state: &State, instrument: InstrumentId) -> MatchNumber {
    tape(state, instrument).next().map_or(MatchNumber::NONE, |trade| trade.match_number)
}

/// The instruments.
fn list(
    member: &Member,
    connection: &Connection,
    message: &RawMessage<'_>,
) -> Vec<OutboundMessage> {
    let state = member.floor().read();
    let id = text(message, 320).unwrap_or_default();
    let wanted = text(message, 55).map(Symbol::new);
    let is_wanted = |instrument: &&Instrument| {
        !instrument.defined.event.is_retired()
            && wanted.is_none_or(|wanted| wanted == Some(instrument.symbol()))
    };
    let found: Vec<_> = state.view().instruments().iter().filter(is_wanted).collect();
    if found.is_empty() {
        let mut list = connection.acquire(MsgType::SecurityList);
        list.push_str(320, id).push_str(322, id).push_char(560, '2');
        return vec![list];
    }
    let end = found.len().div_ceil(INSTRUMENTS_MAX) - 1;
    let chunks = found.chunks(INSTRUMENTS_MAX).enumerate();
    let replies = chunks.map(|(place, instruments)| {
        let mut list = connection.acquire(MsgType::SecurityList);
        list.push_str(320, id).push_str(322, id).push_char(560, '0');
        list.push_uint(393, found.len() as u64).push_bool(893, place == end);
        list.push_uint(146, instruments.len() as u64);
        push_instruments(&mut list, instruments, member.settings.version);
        list
    });
    replies.collect()
}

fn push_instruments(list: &mut OutboundMessage, part: &[&Instrument], version: Version) {
    for instrument in part {
        let defined = &instrument.defined.event;
        let name = String::from_utf8_lossy(&defined.display_symbol);
        let name = name.trim_matches([' ', '\0']);
        list.push_str(55, &instrument.symbol().text());
        if !name.is_empty() {
            list.push_str(107, name);
        }
        if version == Version::Fix50Sp2 {
            list.push_str(969, &Scale::of(instrument).price(Price(defined.tick_size)));
        }
        list.push_str(15, &defined.currency.text());
        if version == Version::Fix44 {
            list.push_uint(561, defined.lot_size.into());
        }
    }
}

/// The phase of an instrument, or of the market: that of most instruments.
fn watch_phases(
    member: &Member,
    connection: &Connection,
    message: &RawMessage<'_>,
) -> Vec<OutboundMessage> {
    let id = text(message, 335).unwrap_or_default().to_owned();
    let how = text(message, 263).unwrap_or_default();
    if how == "2" {
        member.subscriptions.end(&id);
        return Vec::new();
    }
    let symbol = text(message, 336).unwrap_or(MARKET).to_owned();
    let now = phase_of(&member.floor().read(), &symbol);
    let first = write_phase(connection, &id, &symbol, now);
    if how == "1" && !member.subscriptions.refuses(&id) {
        let (floor, connection) = (Arc::clone(member.floor()), connection.clone());
        let subscription = id.clone();
        let follow = async move {
            let (mut told, mut ticks) = (now, interval(TICK));
            ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
            loop {
                ticks.tick().await;
                let now = phase_of(&floor.read(), &symbol);
                if now != told {
                    told = now;
                    if connection.send(write_phase(&connection, &id, &symbol, now)).await.is_err() {
                        return;
                    }
                }
            }
        };
        let handle = tokio::spawn(follow).abort_handle();
        lock(&member.subscriptions.0).insert(subscription, handle);
    }
    vec![first]
}

const MARKET: &str = "MARKET";

/// The phase, and when it began. `None` if there is no such instrument, or no day.
fn phase_of(state: &State, symbol: &str) -> Option<(Phase, Nanos)> {
    let day = state.view().day()?;
    if day.is_over {
        return Some((Phase::Closed, day.started.time));
    }
    let of = |instrument: &Instrument| {
        let told = instrument.action.as_ref()?;
        Some((Phase::from_byte(told.event.phase)?, told.time))
    };
    if symbol != MARKET {
        return of(state.view().find(Symbol::new(symbol)?)?);
    }
    let phases: Vec<_> = state.view().instruments().iter().filter_map(of).collect();
    let count = |phase: Phase| phases.iter().filter(|(other, _)| *other == phase).count();
    phases.iter().max_by_key(|(phase, _)| count(*phase)).copied()
}

fn write_phase(
    connection: &Connection,
    id: &str,
    symbol: &str,
    phase: Option<(Phase, Nanos)>,
) -> OutboundMessage {
    let mut message = connection.acquire(MsgType::TradingSessionStatus);
    message.push_str(335, id).push_str(336, symbol);
    let (status, words) = match phase.map(|(phase, _)| phase) {
        None => ('0', "there is no such instrument, or no trading day"),
        Some(Phase::PreOpen) => ('4', "orders are collected for the opening auction"),
        Some(Phase::OpeningAuction) => ('4', "the opening auction is near"),
        Some(Phase::Continuous) => ('2', "orders trade as they arrive"),
        Some(Phase::VolatilityAuction) => ('1', "trading is paused for an auction"),
        Some(Phase::Halted) => ('1', "trading is halted"),
        Some(Phase::ReopeningAuction) => ('1', "orders are collected for the end of a halt"),
        Some(Phase::ClosingAuction) => ('5', "orders are collected for the closing auction"),
        Some(Phase::Closed) => ('3', "the market is closed"),
    };
    message.push_char(340, status);
    if let Some((_, since)) = phase {
        message.push_str(341, &fields::time(since));
    }
    message.push_str(58, words);
    message
}
