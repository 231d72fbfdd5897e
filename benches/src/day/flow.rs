//! An OUCH broker's endless flow, after the ordinary market of the engine bench.
//!
//! Of 100 messages about 50 are passive orders, 6 immediate orders, 35 cancels, 8 replaces that
//! rest and one a replace that trades. Half of the orders have a client order id, a tenth are
//! post-only, and they use four channels. The n-th symbol has 1/n of the first one's activity.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use fastrand::Rng;
use rialto::types::{
    AccountId, ClientOrderId, Price, Quantity, Side, Symbol, TimeInForce, UserRefNum,
};
use rialto::wire::ouch::{
    CANCEL_BYTES_MAX, Cancel, ENTER_BYTES_MAX, Enter, Options, REPLACE_BYTES_MAX, Replace,
};
use rialto::wire::soup::{self, Packet};

use super::site::{ACCOUNTS, PATIENCE, SYMBOLS, account, symbol};
use super::{Failure, failure};
use crate::harness::nanos;
use crate::wire::ways::Wire;

/// Places for resting orders. About half are taken: 200 orders a book from all brokers together.
const PLACES: usize = 5_000;
/// So many orders pass each place some fifty times, so no older one rests.
const REMEMBERED: usize = 1 << 17;
const MID_CENTS: u64 = 2_500;
const LOT: u32 = 100;
const READ_BYTES: usize = 1 << 16;
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Clone, Copy)]
struct Resting {
    number: u32,
    side: Side,
    quantity: u32,
    executed: u32,
}

pub(super) struct Flow<W: ?Sized> {
    wire: Box<W>,
    received: Vec<u8>,
    unsent: Vec<u8>,
    chunk: Vec<u8>,
    beat_at: Instant,
    heard_at: Instant,
    firm: u32,
    random: Rng,
    /// Each symbol as often as it is active.
    symbols: Vec<Symbol>,
    places: Vec<Option<Resting>>,
    /// The places of the last orders, by the last bits of their numbers.
    place_of: Vec<u16>,
    /// Distances from the middle in cents, each as often as it is chosen.
    distances: [u8; 1_024],
    last_number: u32,
    /// The unanswered orders, with the times at which they were due.
    pub(super) pending: VecDeque<(u32, Instant)>,
    pub(super) cancels: u64,
}

impl<W: Wire + ?Sized> Flow<W> {
    /// Continues a session, of which `received` has arrived after the login.
    pub(super) fn new(wire: Box<W>, received: Vec<u8>, firm: u32) -> Self {
        let copies = |rank| vec![Symbol::new(&symbol(rank)); 10 * SYMBOLS / (rank + 1)];
        let mut random = Rng::with_seed(firm.into());
        let distances =
            std::array::from_fn(|_| (1..90).find(|_| random.u8(..8) == 0).unwrap_or(90));
        Self {
            wire,
            received,
            unsent: Vec::new(),
            chunk: vec![0; READ_BYTES],
            beat_at: Instant::now(),
            heard_at: Instant::now(),
            firm,
            random,
            symbols: (0..SYMBOLS).flat_map(copies).flatten().collect(),
            places: vec![None; PLACES],
            place_of: vec![0; REMEMBERED],
            distances,
            last_number: 0,
            pending: VecDeque::new(),
            cancels: 0,
        }
    }

    /// Queues an order or a replace, and the cancels before it. Returns their number.
    pub(super) fn send(&mut self, due: Instant) -> u64 {
        let before = self.cancels;
        self.queue_next(due);
        1 + self.cancels - before
    }

    fn queue_next(&mut self, due: Instant) {
        let mut cancels = None;
        while cancels.replace(self.cancels) != Some(self.cancels) {
            self.send_one(due);
        }
    }

    /// Queues one request, which may be a cancel.
    pub(super) fn send_one(&mut self, due: Instant) {
        if self.random.u8(..100) < 6 {
            return self.enter(None, due);
        }
        let place = self.random.usize(..PLACES);
        let Some(old) = self.places[place].take() else { return self.enter(Some(place), due) };
        if self.random.u8(..44) < 9 {
            return self.replace(place, old, due);
        }
        self.cancel(old.number, place);
    }

    fn cancel(&mut self, number: u32, place: usize) {
        let mut bytes = [0; CANCEL_BYTES_MAX];
        let size = Cancel::new(UserRefNum(number), Quantity(0)).emit(&channel(place), &mut bytes);
        self.queue(&bytes[..size]);
        self.cancels += 1;
    }

    fn queue(&mut self, message: &[u8]) {
        self.unsent.extend(soup::unsequenced_header(message.len()).expect("a short message"));
        self.unsent.extend_from_slice(message);
    }

    /// Sends as much of what is queued as the connection takes.
    pub(super) fn flush(&mut self) -> Result<(), Failure> {
        if !self.unsent.is_empty() {
            let sent = self.wire.send_some(&self.unsent).map_err(failure)?;
            self.unsent.drain(..sent);
        }
        Ok(())
    }

    pub(super) fn log_out(&mut self) -> Result<(), Failure> {
        self.unsent.extend(soup::LOGOUT_REQUEST);
        self.flush()
    }

    /// Sends a plain order for the first symbol, below all prices of the flow. It is due now.
    pub(super) fn bid(&mut self) -> Result<(), Failure> {
        self.last_number += 1;
        let (number, price) = (UserRefNum(self.last_number), Price(100 * (MID_CENTS - 100)));
        let order =
            Enter::new(number, Side::Buy, Quantity(LOT), self.symbols[0], price, TimeInForce::Day);
        let mut bytes = [0; ENTER_BYTES_MAX];
        let length = order.emit(&Options::default(), &mut bytes);
        self.queue(&bytes[..length]);
        self.pending.push_back((number.0, Instant::now()));
        self.flush()
    }

    /// Cancels that order, which is pending again until the answer. The cancel is not timed.
    pub(super) fn cancel_bid(&mut self) -> Result<(), Failure> {
        self.cancel(self.last_number, 0);
        self.pending.push_back((self.last_number, Instant::now()));
        self.flush()
    }

    /// Queues an order that rests in this place, or an immediate one.
    pub(super) fn enter(&mut self, place: Option<usize>, due: Instant) {
        let side = if self.random.bool() { Side::Buy } else { Side::Sell };
        let (price, quantity) = self.terms(side, place.is_none());
        let (number, mut options) = self.begin(place, (side, quantity, 0), due);
        options.account = AccountId(account(self.firm, self.random.u32(..ACCOUNTS)));
        if place.is_some() && self.random.u8(..9) == 0 {
            options.post_only = b'P';
        }
        let symbol = self.symbols[self.random.usize(..self.symbols.len())];
        let duration = place.map_or(TimeInForce::ImmediateOrCancel, |_| TimeInForce::Day);
        let order = Enter::new(number, side, Quantity(quantity), symbol, price, duration);
        let mut bytes = [0; ENTER_BYTES_MAX];
        let length = order.emit(&options, &mut bytes);
        self.queue(&bytes[..length]);
    }

    fn replace(&mut self, place: usize, old: Resting, due: Instant) {
        let trades = self.random.u8(..9) == 0;
        let (price, open) = self.terms(old.side, trades);
        let quantity = old.executed + open;
        let (number, options) = self.begin(Some(place), (old.side, quantity, old.executed), due);
        let replace = Replace::new(UserRefNum(old.number), number, Quantity(quantity), price);
        let mut bytes = [0; REPLACE_BYTES_MAX];
        let size = replace.emit(&options, &mut bytes);
        self.queue(&bytes[..size]);
    }

    fn begin(
        &mut self,
        place: Option<usize>,
        (side, quantity, executed): (Side, u32, u32),
        due: Instant,
    ) -> (UserRefNum, Options) {
        self.last_number += 1;
        let (number, mut options) = (self.last_number, channel(place.unwrap_or(0)));
        self.pending.push_back((number, due));
        if let Some(place) = place {
            self.places[place] = Some(Resting { number, side, quantity, executed });
            self.place_of[number as usize % REMEMBERED] = place.try_into().unwrap_or_default();
        }
        if self.random.bool() {
            let mut id = *b"order-0000000000";
            for (at, digit) in id[8..].iter_mut().rev().enumerate() {
                *digit = b"0123456789abcdef"[(number >> (4 * at)) as usize % 16];
            }
            options.client_order_id =
                str::from_utf8(&id).ok().and_then(ClientOrderId::new).unwrap_or_default();
        }
        (UserRefNum(number), options)
    }

    fn terms(&mut self, side: Side, trades: bool) -> (Price, u32) {
        let away = u64::from(self.distances[self.random.usize(..self.distances.len())]);
        let (cents, lots) = if trades { (8, 24) } else { (away, 10) };
        let cents =
            if (side == Side::Buy) == trades { MID_CENTS + cents } else { MID_CENTS - cents };
        (Price(100 * cents), LOT * self.random.u32(1..=lots))
    }

    /// Sends what is queued, and takes what has arrived. Returns the number of accepted orders.
    /// `note` gets the time at which each was due, the nanoseconds since, and the reference number
    /// of a new one.
    pub(super) fn poll(
        &mut self,
        mut note: impl FnMut(Instant, u64, Option<u64>),
    ) -> Result<u64, Failure> {
        self.flush()?;
        let mut count = READ_BYTES;
        while count == READ_BYTES {
            count = self.wire.receive(&mut self.chunk).map_err(failure)?;
            self.received.extend_from_slice(&self.chunk[..count]);
        }
        // The clock is read once, after the last answer has arrived, so no time is too short.
        let (now, mut accepted, mut taken) = (Instant::now(), 0, 0);
        while let Some((packet, size)) = soup::parse(&self.received[taken..], u16::MAX.into())? {
            (taken, self.heard_at) = (taken + size, now);
            let message = match packet {
                Packet::SequencedData(message) => message,
                Packet::ServerHeartbeat | Packet::Debug(_) => continue,
                _ => return Err("the session has ended".into()),
            };
            // Offsets of OUCH 5.0: after type and time, a `UserRefNum`, then another or a quantity.
            let word = |at: usize| Some(u32::from_be_bytes(*message.get(at..)?.first_chunk()?));
            let Some((first, second)) = word(9).zip(word(13)) else { continue };
            match message[0] {
                kind @ (b'A' | b'U') => {
                    let number = if kind == b'A' { first } else { second };
                    // The replace of an order that was filled meanwhile gets no answer.
                    while let Some((sent, due)) = self.pending.pop_front_if(|it| it.0 <= number) {
                        if sent == number {
                            let order = message.get(36..).and_then(<[u8]>::first_chunk);
                            let order = order.filter(|_| kind == b'A').copied();
                            note(due, nanos(now - due), order.map(u64::from_be_bytes));
                        }
                    }
                    accepted += 1;
                }
                kind @ (b'E' | b'C') => {
                    self.pending.pop_front_if(|it| it.0 == first);
                    let place = usize::from(self.place_of[first as usize % REMEMBERED]);
                    self.places[place].take_if(|order| {
                        order.executed +=
                            if order.number == first { second } else { return false };
                        kind == b'C' || order.executed >= order.quantity
                    });
                }
                b'J' => {
                    return Err(
                        format!("order {first} was rejected with {:04X}", second >> 16).into()
                    );
                }
                _ => {}
            }
        }
        self.received.drain(..taken);
        if now > self.beat_at {
            if now - self.heard_at > PATIENCE {
                return Err("the venue has sent nothing for a minute".into());
            }
            self.beat_at = now + HEARTBEAT_INTERVAL;
            self.unsent.extend(soup::CLIENT_HEARTBEAT);
            self.flush()?;
        }
        Ok(accepted)
    }
}

fn channel(place: usize) -> Options {
    Options { user_ref_idx: place.to_le_bytes()[0] % 4, ..Options::default() }
}
