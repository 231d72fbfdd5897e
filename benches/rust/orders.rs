//! Times orders through `Venue` on a live venue, next to a plain socket. It is the twin of
//! `benches/python/orders.py`, which describes the load.
//!
//! `cargo run --release -p rialto-client --example orders -- SYMBOL PRICE [ORDERS] [ROUNDS]`
#![allow(clippy::print_stdout, clippy::float_arithmetic, reason = "it prints ratios")]

use std::error::Error;
use std::io::{BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::time::{Duration, Instant};
use std::{env, fs};

use rialto_client::{Event, NewOrder, Settings, Venue};
use rialto_protocol::types::{Price, Quantity, Side, Symbol};
use rialto_protocol::wire::itch::Message;
use serde_json::{Value, json};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// Bids for one share each, of which `in_flight` are open or unanswered at a time.
struct Load {
    symbol: Symbol,
    price: Price,
    orders: u32,
    in_flight: u32,
}

/// The time until the last order is canceled, and has left the feed if there is one.
fn time_venue(venue: &mut Venue, load: &Load) -> Result<Duration> {
    let order = NewOrder::new(Side::Buy, Quantity(1), load.symbol, load.price);
    let deletions = if venue.books().is_ok() { load.orders } else { 0 };
    let start = Instant::now();
    for _ in 0..load.in_flight {
        venue.place(order)?;
    }
    let mut entered = load.in_flight;
    let mut canceled = 0;
    let mut deleted = 0;
    while canceled < load.orders || deleted < deletions {
        match venue.next_event()?.ok_or("the trading day has ended; start the next one")? {
            Event::Accepted(accepted) => venue.cancel_order(accepted.number)?,
            Event::Canceled { .. } => {
                canceled += 1;
                if entered < load.orders {
                    venue.place(order)?;
                    entered += 1;
                }
            }
            Event::Feed(it) if matches!(it.parse(), Message::OrderDelete(_)) => deleted += 1,
            event @ (Event::Rejected { .. } | Event::Executed(_)) => {
                return Err(
                    format!("an order did not rest: {event:?}; choose another price").into()
                );
            }
            _ => {}
        }
    }
    Ok(start.elapsed())
}

/// A plain socket with a session that begins with its next message.
struct Floor {
    socket: BufReader<TcpStream>,
    packet: Vec<u8>,
}

impl Floor {
    fn log_in() -> Result<Self> {
        let file: Value = serde_json::from_slice(&fs::read(env::var("RIALTO_CREDENTIALS")?)?)?;
        let text = |table: &str, key: &str| file[table][key].as_str().ok_or("a key is missing");
        let socket = TcpStream::connect(text("ouch", "address")?)?;
        socket.set_nodelay(true)?;
        let user = text("ouch", "user")?;
        let mut floor =
            Self { socket: BufReader::with_capacity(1 << 16, socket), packet: Vec::new() };
        floor.send(&[
            format!("L{user:6}{:10}{:10}{:20}", text("secrets", user)?, "", 0).as_bytes()
        ])?;
        Ok(floor)
    }

    fn send(&mut self, parts: &[&[u8]]) -> Result<()> {
        self.packet.clear();
        self.packet
            .extend(u16::try_from(parts.iter().map(|it| it.len()).sum::<usize>())?.to_be_bytes());
        self.packet.extend(parts.iter().copied().flatten());
        Ok(self.socket.get_mut().write_all(&self.packet)?)
    }

    /// The type of the next OUCH message, and the number after its time.
    fn receive(&mut self) -> Result<(u8, u32)> {
        loop {
            let mut length = [0; 2];
            self.socket.read_exact(&mut length)?;
            self.packet.resize(u16::from_be_bytes(length).into(), 0);
            self.socket.read_exact(&mut self.packet)?;
            if let ([b'S', kind, ..], Some(number)) = (&self.packet[..], self.packet.get(10..14)) {
                return Ok((*kind, u32::from_be_bytes(number.try_into()?)));
            }
        }
    }
}

/// As [`time_venue`], for a symbol whose prices have the feed's decimals.
fn time_floor(load: &Load) -> Result<Duration> {
    let mut floor = Floor::log_in()?;
    floor.send(&[b"UQ"])?;
    let first = loop {
        if let (b'Q', number) = floor.receive()? {
            break number;
        }
    };
    let price = load.price.0.to_be_bytes();
    let terms =
        [b"B\0\0\0\x01", &load.symbol.0[..], &price, b"0YANN", &[b' '; 14], &[0; 2]].concat();
    let start = Instant::now();
    for number in first..first + load.in_flight {
        floor.send(&[b"UO", &number.to_be_bytes(), &terms])?;
    }
    let mut entered = load.in_flight;
    let mut canceled = 0;
    while canceled < load.orders {
        match floor.receive()? {
            (b'A', number) => floor.send(&[b"UX", &number.to_be_bytes(), &[0; 4]])?,
            (b'C', _) => {
                canceled += 1;
                if entered < load.orders {
                    floor.send(&[b"UO", &(first + entered).to_be_bytes(), &terms])?;
                    entered += 1;
                }
            }
            (b'J' | b'E', _) => return Err("an order did not rest; choose another price".into()),
            _ => {}
        }
    }
    Ok(start.elapsed())
}

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}

/// The medians of the rounds. Each ratio is taken within its round.
fn measure(load: &Load, rounds: usize) -> Result<Value> {
    let mut seconds = Vec::new();
    for _ in 0..rounds {
        let plain = time_venue(&mut Venue::connect()?, load)?;
        let batch = Venue::connect()?.batch(|venue| time_venue(venue, load))?;
        let blind = Settings::default().without_feed();
        let without_feed = time_venue(&mut Venue::connect_with(&blind)?, load)?;
        seconds.push([plain, batch, without_feed, time_floor(load)?].map(|it| it.as_secs_f64()));
    }
    let per_s = |way: usize| {
        (f64::from(load.orders) / median(seconds.iter().map(|it| it[way]).collect())).round()
    };
    let over_floor = |way: usize| {
        (100.0 * median(seconds.iter().map(|it| it[way] / it[3]).collect())).round() / 100.0
    };
    Ok(json!({
        "in_flight": load.in_flight,
        "venue_per_s": per_s(0),
        "floor_per_s": per_s(3),
        "time_over_floor": over_floor(0),
        "batch_over_floor": over_floor(1),
        "without_feed_over_floor": over_floor(2),
    }))
}

fn main() -> Result<()> {
    let usage = "give a symbol and the price of a bid that rests; 24.00 is 240000";
    let symbol = env::args().nth(1).and_then(|it| Symbol::new(&it)).ok_or(usage)?;
    let price = Price(env::args().nth(2).ok_or(usage)?.parse()?);
    let orders: u32 = env::args().nth(3).map_or(Ok(5_000), |it| it.parse())?;
    let rounds: usize = env::args().nth(4).map_or(Ok(5), |it| it.parse())?;
    for in_flight in [1, orders.min(256)] {
        println!("{}", measure(&Load { symbol, price, orders, in_flight }, rounds.max(1))?);
    }
    Ok(())
}
