//! The requests of one OUCH session, after the ordinary market of the engine bench. It follows the
//! answers, and sends nothing itself.
//!
//! Of 100 messages about 50 are passive orders, 6 immediate orders, 35 cancels, 8 replaces that
//! rest and one a replace that trades. Half of the orders have a client order id, a tenth are
//! post-only, and they use four channels. The n-th symbol has 1/n of the first one's activity.

use std::sync::LazyLock;

use fastrand::Rng;
use rialto::types::{
    AccountId, ClientOrderId, Price, Quantity, Side, Symbol, TimeInForce, UserRefNum,
};
use rialto::wire::ouch::{Cancel, Enter, Options, Replace};
use rialto_traders::generator::{Error, Outbox};

use super::market::{ACCOUNTS, OUCH_FIRMS, SYMBOLS, account, symbol};

/// Places for the resting orders of all sessions. About half are taken: 200 orders a book.
const PLACES: usize = 40_000;
/// A session remembers the places of this many times as many orders as it has places. An older
/// order is all but certain to be gone.
const REMEMBERED_PER_PLACE: usize = 26;
const MID_CENTS: u64 = 2_500;
const LOT: u32 = 100;

/// Each symbol as often as it is active. All sessions share it, so that it stays in the cache.
static ACTIVE_SYMBOLS: LazyLock<Vec<Symbol>> = LazyLock::new(|| {
    let copies = |rank| vec![Symbol::new(&symbol(rank)); 10 * SYMBOLS / (rank + 1)];
    (0..SYMBOLS).flat_map(copies).flatten().collect()
});

/// The requests of a session.
pub(super) struct Orders {
    /// Its number, which keeps its client order ids apart from those of the firm's other sessions.
    session: u32,
    random: Rng,
    places: Vec<Option<Resting>>,
    /// The places of the last orders, by the last bits of their numbers.
    place_of: Vec<u16>,
    /// Distances from the middle in cents, each as often as it is chosen.
    distances: [u8; 1_024],
    last_number: u32,
}

/// The kind of request in a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Request {
    Enter { number: u32, symbol: Symbol },
    Replace { number: u32 },
    Cancel,
}

/// The venue's answer about an order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Answer {
    /// A new order, which also gets a reference number, or a replace.
    Accepted { number: u32, reference: Option<u64> },
    /// Shares of it were executed or canceled.
    Reduced { number: u32 },
}

#[derive(Clone, Copy)]
struct Resting {
    number: u32,
    side: Side,
    quantity: u32,
    executed: u32,
}

impl Request {
    /// The number that its acceptance will have.
    pub(super) const fn number(self) -> Option<u32> {
        match self {
            Self::Enter { number, .. } | Self::Replace { number } => Some(number),
            Self::Cancel => None,
        }
    }
}

impl Orders {
    /// The session with this number among `sessions`. They belong to the OUCH firms in turns.
    pub(super) fn new(session: u32, sessions: u32) -> Self {
        let mut random = Rng::with_seed(session.into());
        let distances =
            std::array::from_fn(|_| (1..90).find(|_| random.u8(..8) == 0).unwrap_or(90));
        let places = PLACES / sessions as usize;
        Self {
            session,
            random,
            places: vec![None; places],
            place_of: vec![0; (REMEMBERED_PER_PLACE * places).next_power_of_two()],
            distances,
            last_number: 0,
        }
    }

    /// Appends the packet of the next request to `out`.
    pub(super) fn next(&mut self, out: &mut Outbox) -> Request {
        if self.random.u8(..100) < 6 {
            return self.immediate(out);
        }
        let place = self.random.usize(..self.places.len());
        let Some(old) = self.places[place].take() else { return self.enter(Some(place), out) };
        if self.random.u8(..44) < 9 {
            return self.replace(place, old, out);
        }
        cancel(old.number, place, out);
        Request::Cancel
    }

    /// Appends an immediate order. Its answer shows that all requests before it are carried out.
    pub(super) fn immediate(&mut self, out: &mut Outbox) -> Request {
        self.enter(None, out)
    }

    /// Appends a plain order for the first symbol, below all prices of the flow, and returns
    /// its number.
    pub(super) fn bid(&mut self, out: &mut Outbox) -> u32 {
        self.last_number += 1;
        let number = UserRefNum(self.last_number);
        let price = Price(100 * (MID_CENTS - 100));
        let order = Enter::new(
            number,
            Side::Buy,
            Quantity(LOT),
            ACTIVE_SYMBOLS[0],
            price,
            TimeInForce::Day,
        );
        out.enter(&order, &Options::default());
        number.0
    }

    /// Appends the cancel of that order, and returns the order's number.
    pub(super) fn cancel_bid(&self, out: &mut Outbox) -> u32 {
        cancel(self.last_number, 0, out);
        self.last_number
    }

    /// An order that rests in this place, or an immediate one.
    fn enter(&mut self, place: Option<usize>, out: &mut Outbox) -> Request {
        let side = if self.random.bool() { Side::Buy } else { Side::Sell };
        let (price, quantity) = self.terms(side, place.is_none());
        self.last_number += 1;
        let number = self.last_number;
        let mut options = self.options(number, place.unwrap_or(0));
        if let Some(place) = place {
            self.rest(place, Resting { number, side, quantity, executed: 0 });
        }
        let firm = self.session % OUCH_FIRMS;
        options.account = AccountId(account(firm, self.random.u32(..ACCOUNTS)));
        if place.is_some() && self.random.u8(..9) == 0 {
            options.post_only = b'P';
        }
        let symbol = ACTIVE_SYMBOLS[self.random.usize(..ACTIVE_SYMBOLS.len())];
        let duration = place.map_or(TimeInForce::ImmediateOrCancel, |_| TimeInForce::Day);
        let order =
            Enter::new(UserRefNum(number), side, Quantity(quantity), symbol, price, duration);
        out.enter(&order, &options);
        Request::Enter { number, symbol }
    }

    fn replace(&mut self, place: usize, old: Resting, out: &mut Outbox) -> Request {
        let trades = self.random.u8(..9) == 0;
        let (price, open) = self.terms(old.side, trades);
        let quantity = old.executed + open;
        self.last_number += 1;
        let number = self.last_number;
        let options = self.options(number, place);
        self.rest(place, Resting { number, quantity, ..old });
        let replace =
            Replace::new(UserRefNum(old.number), UserRefNum(number), Quantity(quantity), price);
        out.replace(&replace, &options);
        Request::Replace { number }
    }

    fn rest(&mut self, place: usize, order: Resting) {
        self.places[place] = Some(order);
        let slot = self.slot(order.number);
        self.place_of[slot] = place.try_into().expect("a session has few places");
    }

    /// Where [`Orders::place_of`] has an order.
    const fn slot(&self, number: u32) -> usize {
        number as usize & (self.place_of.len() - 1)
    }

    /// The options of an order or a replace: its channel, and for half of them a client order id.
    fn options(&mut self, number: u32, place: usize) -> Options {
        let mut options = channel(place);
        if self.random.bool() {
            let unique = u64::from(self.session) << 32 | u64::from(number);
            // Four digits for the session, and eight for the number.
            let mut id = *b"ord-000000000000";
            for (at, digit) in id[4..].iter_mut().rev().enumerate() {
                *digit = b"0123456789abcdef"[(unique >> (4 * at) & 0xF) as usize];
            }
            options.client_order_id =
                str::from_utf8(&id).ok().and_then(ClientOrderId::new).unwrap_or_default();
        }
        options
    }

    fn terms(&mut self, side: Side, trades: bool) -> (Price, u32) {
        let away = u64::from(self.distances[self.random.usize(..self.distances.len())]);
        let (cents, lots) = if trades { (8, 24) } else { (away, 10) };
        let cents =
            if (side == Side::Buy) == trades { MID_CENTS + cents } else { MID_CENTS - cents };
        (Price(100 * cents), LOT * self.random.u32(1..=lots))
    }

    /// Takes a message of the venue. It fails on a rejection.
    pub(super) fn hear(&mut self, message: &[u8]) -> Result<Option<Answer>, Error> {
        // Offsets of OUCH 5.0: after type and time, a `UserRefNum`, then another or a quantity.
        let word = |at: usize| Some(u32::from_be_bytes(*message.get(at..)?.first_chunk()?));
        let Some((first, second)) = word(9).zip(word(13)) else { return Ok(None) };
        Ok(match message[0] {
            b'A' => {
                let reference = message.get(36..).and_then(<[u8]>::first_chunk).copied();
                Some(Answer::Accepted {
                    number: first,
                    reference: reference.map(u64::from_be_bytes),
                })
            }
            b'U' => Some(Answer::Accepted { number: second, reference: None }),
            kind @ (b'E' | b'C') => {
                let place = usize::from(self.place_of[self.slot(first)]);
                if let Some(order) = &mut self.places[place]
                    && order.number == first
                {
                    order.executed += second;
                    if kind == b'C' || order.executed >= order.quantity {
                        self.places[place] = None;
                    }
                }
                Some(Answer::Reduced { number: first })
            }
            b'J' => {
                let reason = second >> 16;
                return Err(Error::Answer(format!("order {first} was rejected with {reason:04X}")));
            }
            _ => None,
        })
    }
}

fn cancel(number: u32, place: usize, out: &mut Outbox) {
    out.cancel(&Cancel::new(UserRefNum(number), Quantity(0)), &channel(place));
}

fn channel(place: usize) -> Options {
    Options { user_ref_idx: place.to_le_bytes()[0] % 4, ..Options::default() }
}
