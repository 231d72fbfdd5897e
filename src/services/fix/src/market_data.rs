//! Market data, security lists and trading session status over FIX, for brokers without ITCH.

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
use crate::journal::lock;
use crate::log_follower::State;
use crate::session::Session;
use crate::settings::Version;

/// Conflation interval: the minimum time between two updates of a subscription.
const CONFLATION: Duration = Duration::from_millis(100);
/// Limit on a session's concurrent subscriptions.
const SUBSCRIPTIONS_MAX: usize = 100;
/// Limit on price levels per side, also for `MarketDepth` 0 (full book).
const DEPTH_MAX: usize = 500;
/// Instruments per `SecurityList` fragment.
const INSTRUMENTS_MAX: usize = 500;
/// Recent trades included in a snapshot.
const SNAPSHOT_TRADES: usize = 10;

/// A connection's subscriptions, by request id.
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

    /// Whether the id is in use or the subscription limit is reached.
    fn cannot_add(&self, id: &str) -> bool {
        let known = lock(&self.0);
        known.contains_key(id) || known.len() >= SUBSCRIPTIONS_MAX
    }
}

/// A `MarketDataRequest`, with the state last published for it.
#[derive(Debug)]
struct MarketDataRequest {
    id: String,
    version: Version,
    depth: usize,
    has_bids: bool,
    has_offers: bool,
    has_trades: bool,
    /// Whether updates are incremental refreshes instead of full refreshes.
    is_incremental: bool,
    books: Vec<Book>,
}

/// An instrument's book as last published to the subscriber.
#[derive(Debug)]
struct Book {
    symbol: Symbol,
    feed_sequence: u64,
    bids: Levels,
    offers: Levels,
    /// The last trade published.
    last_trade: MatchNumber,
}

/// Handles a `MarketDataRequest`, `SecurityListRequest` or `TradingSessionStatusRequest`.
pub(crate) async fn respond(session: &Session, connection: &Connection, message: &RawMessage<'_>) {
    let replies = match message.msg_type() {
        MsgType::MarketDataRequest => subscribe(session, connection, message),
        MsgType::SecurityListRequest => security_list(session, connection, message),
        _ => session_status(session, connection, message),
    };
    for reply in replies {
        // Fails if the connection has closed, which also ends its requests.
        let _closed = connection.send(reply).await;
    }
}

fn subscribe(
    session: &Session,
    connection: &Connection,
    message: &RawMessage<'_>,
) -> Vec<OutboundMessage> {
    let id = text(message, 262).unwrap_or_default();
    let request_type = text(message, 263).unwrap_or_default();
    if request_type == "2" {
        session.subscriptions.end(id);
        return Vec::new();
    }
    let reject_with = |reason: char, why: &str| {
        let mut reject = connection.acquire(MsgType::MarketDataRequestReject);
        reject.push_str(262, id).push_char(281, reason).push_str(58, why);
        vec![reject]
    };
    if request_type == "1" && session.subscriptions.cannot_add(id) {
        return reject_with(
            '1',
            "duplicate MDReqID(262), or the limit of 100 subscriptions is reached",
        );
    }
    let kinds: Vec<_> =
        message.fields().filter(|field| field.tag == 269).map(FieldRef::as_bytes).collect();
    if kinds.iter().any(|kind| !matches!(*kind, b"0" | b"1" | b"2")) {
        return reject_with('8', "MDEntryType(269) must be 0 (bids), 1 (offers) or 2 (trades)");
    }
    if text(message, 266) == Some("N") {
        return reject_with('7', "market by order is not supported; AggregatedBook(266) must be Y");
    }
    let state = session.log_follower().read();
    let symbols = message.fields().filter(|field| field.tag == 55);
    let symbols = symbols.map(|field| field.as_str().ok().and_then(Symbol::new));
    let symbols: Option<Vec<_>> = symbols
        .map(|symbol| symbol.filter(|symbol| state.view().find(*symbol).is_some()))
        .collect();
    let Some(symbols) = symbols else {
        return reject_with('0', "unknown Symbol(55)");
    };
    let depth = text(message, 264).and_then(|depth| depth.parse().ok()).unwrap_or(0);
    let has = |kind: &[u8]| kinds.contains(&kind);
    let mut request = MarketDataRequest {
        id: id.to_owned(),
        version: session.settings.version,
        depth: if depth == 0 { DEPTH_MAX } else { depth.min(DEPTH_MAX) },
        has_bids: has(b"0"),
        has_offers: has(b"1"),
        has_trades: has(b"2"),
        is_incremental: text(message, 265) != Some("0"),
        books: Vec::new(),
    };
    request.books = symbols.into_iter().map(Book::new).collect();
    let mut books = std::mem::take(&mut request.books);
    let first = books.iter_mut().filter_map(|book| request.snapshot(book, &state, connection));
    let first: Vec<_> = first.collect();
    request.books = books;
    if request_type == "1" {
        let log_follower = Arc::clone(session.log_follower());
        let (connection, id) = (connection.clone(), id.to_owned());
        let follow = async move {
            let mut ticks = interval(CONFLATION);
            ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
            loop {
                ticks.tick().await;
                let updates = request.updates(&log_follower.read(), &connection);
                for message in updates {
                    if connection.send(message).await.is_err() {
                        return;
                    }
                }
            }
        };
        let subscription = tokio::spawn(follow).abort_handle();
        lock(&session.subscriptions.0).insert(id, subscription);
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
            last_trade: MatchNumber::NONE,
        }
    }
}

impl MarketDataRequest {
    fn sides(&self, state: &State, instrument: InstrumentId) -> [Levels; 2] {
        let side = |is_wanted: bool, side| {
            if is_wanted { levels(state.view(), instrument, side, self.depth) } else { Vec::new() }
        };
        [side(self.has_bids, BookSide::Bids), side(self.has_offers, BookSide::Asks)]
    }

    /// A full refresh of one instrument.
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
            tape(state, instrument.id()).take(SNAPSHOT_TRADES).collect()
        } else {
            Vec::new()
        };
        book.last_trade = last_trade(state, instrument.id());
        let mut message = connection.acquire(MsgType::MarketDataSnapshotFullRefresh);
        message.push_str(262, &self.id).push_str(55, &book.symbol.text());
        if self.version == Version::Fix50Sp2 {
            message.push_str(779, &fields::time(state.view().time()));
        }
        let count = book.bids.len() + book.offers.len() + trades.len();
        message.push_uint(268, count as u64);
        for (kind, levels) in [('0', &book.bids), ('1', &book.offers)] {
            for (position, (price, shares)) in (1..).zip(levels) {
                message.push_char(269, kind).push_str(270, &scale.price(*price));
                message.push_uint(271, *shares).push_uint(290, position);
            }
        }
        for trade in trades.iter().rev() {
            message.push_char(269, '2');
            push_trade(&mut message, trade, scale);
        }
        Some(message)
    }

    /// The updates since the last call.
    fn updates(&mut self, state: &State, connection: &Connection) -> Vec<OutboundMessage> {
        let mut books = std::mem::take(&mut self.books);
        let updates = books.iter_mut().filter_map(|book| self.update_of(book, state, connection));
        let updates = updates.collect();
        self.books = books;
        updates
    }

    fn update_of(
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
        let published = std::mem::replace(&mut book.last_trade, last_trade(state, instrument.id()));
        let trades =
            tape(state, instrument.id()).take_while(|trade| trade.match_number > published);
        let trades: Vec<_> = trades.filter(|_| self.has_trades).collect();
        let mut entries = Vec::new();
        for (kind, before, now) in [('0', &book.bids, &sides[0]), ('1', &book.offers, &sides[1])] {
            for (price, shares) in differences(before, now) {
                let existed = before.iter().any(|(other, _)| *other == price);
                let action = match shares {
                    0 => '2',
                    _ if existed => '1',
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

/// The recent trades that are not busted, newest first.
fn tape(state: &State, instrument: InstrumentId) -> impl Iterator<Item = &Trade> {
    let trades = state.follower().trades();
    let tape = trades.into_iter().flat_map(move |trades| trades.tape(instrument));
    tape.filter(|trade| trade.stands())
}

fn last_trade(state: &State, instrument: InstrumentId) -> MatchNumber {
    tape(state, instrument).next().map_or(MatchNumber::NONE, |trade| trade.match_number)
}

/// Answers a `SecurityListRequest`.
fn security_list(
    session: &Session,
    connection: &Connection,
    message: &RawMessage<'_>,
) -> Vec<OutboundMessage> {
    let state = session.log_follower().read();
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
    let replies = chunks.map(|(index, instruments)| {
        let mut list = connection.acquire(MsgType::SecurityList);
        list.push_str(320, id).push_str(322, id).push_char(560, '0');
        list.push_uint(393, found.len() as u64).push_bool(893, index == end);
        list.push_uint(146, instruments.len() as u64);
        push_instruments(&mut list, instruments, session.settings.version);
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

/// Answers a `TradingSessionStatusRequest`. The phase of the market is that of most instruments.
fn session_status(
    session: &Session,
    connection: &Connection,
    message: &RawMessage<'_>,
) -> Vec<OutboundMessage> {
    let id = text(message, 335).unwrap_or_default().to_owned();
    let request_type = text(message, 263).unwrap_or_default();
    if request_type == "2" {
        session.subscriptions.end(&id);
        return Vec::new();
    }
    let symbol = text(message, 336).unwrap_or(MARKET).to_owned();
    let now = phase_of(&session.log_follower().read(), &symbol);
    let first = encode_status(connection, &id, &symbol, now);
    if request_type == "1" && !session.subscriptions.cannot_add(&id) {
        let (log_follower, connection) = (Arc::clone(session.log_follower()), connection.clone());
        let subscription = id.clone();
        let follow = async move {
            let (mut published, mut ticks) = (now, interval(CONFLATION));
            ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
            loop {
                ticks.tick().await;
                let now = phase_of(&log_follower.read(), &symbol);
                if now != published {
                    published = now;
                    if connection.send(encode_status(&connection, &id, &symbol, now)).await.is_err()
                    {
                        return;
                    }
                }
            }
        };
        let handle = tokio::spawn(follow).abort_handle();
        lock(&session.subscriptions.0).insert(subscription, handle);
    }
    vec![first]
}

const MARKET: &str = "MARKET";

/// The trading phase and its start time; `None` for an unknown symbol or before the first day.
fn phase_of(state: &State, symbol: &str) -> Option<(Phase, Nanos)> {
    let day = state.view().day()?;
    if day.is_over {
        return Some((Phase::Closed, day.started.time));
    }
    let of = |instrument: &Instrument| {
        let action = instrument.action.as_ref()?;
        Some((Phase::from_byte(action.event.phase)?, action.time))
    };
    if symbol != MARKET {
        return of(state.view().find(Symbol::new(symbol)?)?);
    }
    let phases: Vec<_> = state.view().instruments().iter().filter_map(of).collect();
    let count = |phase: Phase| phases.iter().filter(|(other, _)| *other == phase).count();
    phases.iter().max_by_key(|(phase, _)| count(*phase)).copied()
}

fn encode_status(
    connection: &Connection,
    id: &str,
    symbol: &str,
    phase: Option<(Phase, Nanos)>,
) -> OutboundMessage {
    let mut message = connection.acquire(MsgType::TradingSessionStatus);
    message.push_str(335, id).push_str(336, symbol);
    let (status, why) = match phase.map(|(phase, _)| phase) {
        None => ('0', "unknown symbol, or no trading day"),
        Some(Phase::PreOpen) => ('4', "pre-open: collecting orders for the opening auction"),
        Some(Phase::OpeningAuction) => ('4', "the opening auction is imminent"),
        Some(Phase::Continuous) => ('2', "continuous trading"),
        Some(Phase::VolatilityAuction) => ('1', "volatility auction"),
        Some(Phase::Halted) => ('1', "trading is halted"),
        Some(Phase::ReopeningAuction) => ('1', "collecting orders for the reopening auction"),
        Some(Phase::ClosingAuction) => ('5', "collecting orders for the closing auction"),
        Some(Phase::Closed) => ('3', "the market is closed"),
    };
    message.push_char(340, status);
    if let Some((_, since)) = phase {
        message.push_str(341, &fields::time(since));
    }
    message.push_str(58, why);
    message
}
