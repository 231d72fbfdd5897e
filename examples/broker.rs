//! A broker's program: bids for 100 ACME, waits for a seller, finds its trade in the feed, and
//! cancels the rest. `docs/connecting/tutorial.md` explains it and shows how to run it.
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "an example prints what it does")]

use std::collections::{BTreeMap, HashMap, HashSet};
use std::env;
use std::error::Error;
use std::net::Ipv4Addr;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use rialto_client::{Credentials, FeedItem, FeedOrder, FeedSocket, Incoming, SessionClient};
use rialto_protocol::types::{Price, Quantity, SessionId, Side, Symbol, TimeInForce, UserRefNum};
use rialto_protocol::wire::itch::{AddOrder, Message};
use rialto_protocol::wire::ouch::{AccountQuery, Cancel, Enter, Options, Outbound};

const ORDER_ENTRY: &str = "127.0.0.1:9001";
const FEED_GROUP: &str = "239.9.9.9:9100";
const ACME: Symbol = Symbol(*b"ACME    ");
const TIMEOUT: Duration = Duration::from_secs(10);

type Result<T> = std::result::Result<T, Box<dyn Error>>;

pub(crate) fn main() -> ExitCode {
    if let Err(error) = run() {
        eprintln!("broker: {error}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

fn run() -> Result<()> {
    // Join first: the feed does not repeat what it sent before.
    let mut feed = Feed::join()?;
    let mut session = log_in()?;
    let number = next_number(&mut session)?;
    trade(&mut session, &mut feed, number)?;
    Ok(session.logout()?)
}

fn log_in() -> Result<SessionClient> {
    let secret = env::var("SECRET").map_err(|_| "set SECRET to the secret of port ALFA01")?;
    let credentials = Credentials::new("ALFA01", &secret).ok_or("SECRET is not a port's secret")?;
    let address = ORDER_ENTRY.parse()?;
    let session = SessionClient::login(address, credentials, SessionId::BLANK, 0, TIMEOUT)?;
    println!("logged in to session {}", session.session());
    Ok(session)
}

/// The next OUCH message, if one arrives within `timeout`.
fn receive(session: &mut SessionClient, timeout: Duration) -> Result<Option<Outbound<'_>>> {
    match session.receive(timeout)? {
        Some(Incoming::Message { message, .. }) => Ok(Some(Outbound::parse(message)?)),
        Some(Incoming::EndOfSession) => Err("the trading day has ended".into()),
        None => Ok(None),
    }
}

/// The lowest user reference number that the port may still use today.
fn next_number(session: &mut SessionClient) -> Result<UserRefNum> {
    session.send(&[AccountQuery::KIND])?;
    loop {
        let message = receive(session, TIMEOUT)?.ok_or("no answer to the account query")?;
        if let Outbound::AccountAnswer(answer, _) = message {
            return Ok(UserRefNum(answer.next_user_ref_num.get()));
        }
    }
}

/// Enters a bid and follows it until none of its shares is open.
fn trade(session: &mut SessionClient, feed: &mut Feed, number: UserRefNum) -> Result<()> {
    let (mut open, limit) = (100, Price(249_000));
    let bid = Enter::new(number, Side::Buy, Quantity(open), ACME, limit, TimeInForce::Day);
    session.enter(&bid, &Options::default())?;

    while open > 0 {
        match receive(session, Duration::ZERO)? {
            Some(Outbound::Accepted(order, _)) => {
                println!("accepted as order {}, waiting for a seller", order.order_ref);
            }
            Some(Outbound::Rejected(order, _)) => {
                return Err(format!("order rejected with code {:#04x}", order.reason.get()).into());
            }
            Some(Outbound::Executed(fill, _)) if fill.user_ref_num == bid.user_ref_num => {
                open -= fill.quantity.get();
                let price = dollars(fill.price.get());
                println!("bought {} at {price} in match {}", fill.quantity, fill.match_number);
                feed.wait_for_match(fill.match_number.get())?;
                feed.book.print();
                session.cancel(&Cancel::new(number, Quantity(0)), &Options::default())?;
            }
            Some(Outbound::Canceled(rest, _)) if rest.user_ref_num == bid.user_ref_num => {
                open -= rest.quantity.get();
                println!("canceled {}", rest.quantity);
            }
            Some(_) => {}
            None => feed.poll()?,
        }
    }
    Ok(())
}

/// A subscription to the market data feed.
struct Feed {
    socket: FeedSocket,
    sequence: FeedOrder,
    book: Book,
}

impl Feed {
    fn join() -> Result<Self> {
        let socket = FeedSocket::join(FEED_GROUP.parse()?, Ipv4Addr::LOCALHOST)?;
        Ok(Self { socket, sequence: FeedOrder::new(false), book: Book::default() })
    }

    /// Applies the next datagram to the book, if one arrives within 10 ms.
    fn poll(&mut self) -> Result<()> {
        let Some(datagram) = self.socket.receive(Duration::from_millis(10))? else { return Ok(()) };
        let mut result = Ok(());
        self.sequence.take(datagram, |item| match item {
            FeedItem::Message { message, .. } => match Message::parse(message) {
                Ok(message) => self.book.apply(message),
                Err(error) => result = Err(error.into()),
            },
            FeedItem::Gap { count, .. } => result = Err(format!("lost {count} messages").into()),
            FeedItem::SessionBegan(_) | FeedItem::EndOfSession => {}
        });
        result
    }

    fn wait_for_match(&mut self, number: u64) -> Result<()> {
        let deadline = Instant::now() + TIMEOUT;
        while !self.book.matches.contains(&number) {
            if Instant::now() > deadline {
                return Err(format!("match {number} did not arrive from {FEED_GROUP}").into());
            }
            self.poll()?;
        }
        println!("the feed shows match {number}");
        Ok(())
    }
}

/// The orders in ACME since the subscription began, and the match numbers of all trades.
#[derive(Default)]
struct Book {
    /// Resting orders by their order reference.
    orders: HashMap<u64, Order>,
    matches: HashSet<u64>,
}

struct Order {
    is_bid: bool,
    price: u32,
    shares: u32,
}

impl Book {
    fn apply(&mut self, message: Message<'_>) {
        match message {
            Message::AddOrder(add) => self.add(add),
            Message::AttributedOrder(add) => self.add(&add.order),
            Message::OrderExecuted(fill) => {
                self.reduce(fill.order_ref.get(), fill.shares.get());
                self.matches.insert(fill.match_number.get());
            }
            Message::OrderExecutedWithPrice(fill) => {
                self.reduce(fill.order_ref.get(), fill.shares.get());
                self.matches.insert(fill.match_number.get());
            }
            Message::Trade(hidden) => {
                self.matches.insert(hidden.match_number.get());
            }
            Message::OrderCancel(part) => self.reduce(part.order_ref.get(), part.shares.get()),
            Message::OrderDelete(all) => self.reduce(all.order_ref.get(), u32::MAX),
            Message::OrderReplace(new) => {
                if let Some(old) = self.orders.remove(&new.original.get()) {
                    let order = Order { price: new.price.get(), shares: new.shares.get(), ..old };
                    self.orders.insert(new.order_ref.get(), order);
                }
            }
            _ => {}
        }
    }

    fn add(&mut self, add: &AddOrder) {
        if add.symbol == ACME {
            let (price, shares) = (add.price.get(), add.shares.get());
            let order = Order { is_bid: add.side == b'B', price, shares };
            self.orders.insert(add.order_ref.get(), order);
        }
    }

    fn reduce(&mut self, order_ref: u64, shares: u32) {
        match self.orders.get_mut(&order_ref) {
            Some(order) if order.shares > shares => order.shares -= shares,
            _ => drop(self.orders.remove(&order_ref)),
        }
    }

    /// Prints the price levels, the highest first.
    fn print(&self) {
        let mut levels = BTreeMap::<_, u64>::new();
        for order in self.orders.values() {
            *levels.entry((order.price, order.is_bid)).or_default() += u64::from(order.shares);
        }
        for ((price, is_bid), shares) in levels.into_iter().rev() {
            let side = if is_bid { "bid" } else { "ask" };
            println!("book: {side} {shares} at {}", dollars(price.into()));
        }
    }
}

/// Formats a price that has four decimals.
fn dollars(price: u64) -> String {
    format!("{}.{:04}", price / 10_000, price % 10_000)
}
