//! An instrument's last trades, from which the last price and the close follow after a bust.

use rialto_protocol::types::{InstrumentId, MatchNumber, Price};
use serde::{Deserialize, Serialize};

use crate::order_manager::Instrument;

/// If this many last trades are busted by commands that name no earlier trade, the price is that of
/// the date's start again.
const PRINTS_MAX: usize = 32;

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[repr(C)]
pub(crate) struct Prints {
    /// The last trade that may set the close, however many odd lots have followed.
    closing: Print,
    /// The number of trades, which wraps.
    count: u8,
    /// The last price when the date began.
    opening: Price,
    last: [Print; PRINTS_MAX],
}

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
struct Print {
    number: MatchNumber,
    /// 0 = busted, or no trade.
    price: u32,
    may_close: bool,
}

fn short(price: Price) -> u32 {
    u32::try_from(price.0).expect("at most Price::MAX")
}

impl Prints {
    pub(in crate::order_manager) fn after(opening: Price) -> Self {
        Self { opening, ..Self::default() }
    }

    #[inline(always)]
    pub(crate) fn add(&mut self, number: MatchNumber, price: Price, may_close: bool) {
        let trade = Print { number, price: short(price), may_close };
        self.last[usize::from(self.count) % PRINTS_MAX] = trade;
        self.count = self.count.wrapping_add(1);
        if may_close {
            self.closing = trade;
        }
    }

    /// Gives a trade another price; 0 for a bust.
    pub(crate) fn amend(&mut self, number: MatchNumber, price: Price) {
        let all = self.last.iter_mut().chain([&mut self.closing]);
        all.filter(|trade| trade.number == number).for_each(|trade| trade.price = short(price));
        self.closing = self.newest(|trade| trade.may_close).unwrap_or_default();
    }

    /// Takes a trade that stands, in case all newer ones are busted.
    fn recall(&mut self, trade: Print) {
        let closing = if trade.may_close && trade.number > self.closing.number {
            trade
        } else {
            self.closing
        };
        if self.newest(|it| it.number >= trade.number).is_none() {
            self.add(trade.number, Price(trade.price.into()), trade.may_close);
        }
        self.closing = closing;
    }

    pub(crate) fn last_price(&self) -> Price {
        self.newest(|_| true).map_or(self.opening, |trade| Price(trade.price.into()))
    }

    pub(crate) fn close(&self) -> Price {
        if self.closing.price == 0 { self.opening } else { Price(self.closing.price.into()) }
    }

    fn newest(&self, counts: impl Fn(&Print) -> bool) -> Option<Print> {
        let all = self.last.into_iter().chain([self.closing]);
        all.filter(|trade| trade.price != 0 && counts(trade)).max_by_key(|trade| trade.number)
    }

    pub(in crate::order_manager) fn is_sound(&self) -> bool {
        self.opening <= Price::MAX && self.newest(|it| it.price > short(Price::MAX)).is_none()
    }
}

/// The earlier trades that the date's busts have named. The newest trade that stands is among
/// them or in [`Prints`], because the bust of the trade after it has named it.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Recalled(Vec<(InstrumentId, Print)>);

impl Recalled {
    pub(in crate::order_manager) fn for_busts(count: usize) -> Self {
        Self(Vec::with_capacity(2 * count))
    }

    pub(in crate::order_manager) fn clear(&mut self) {
        self.0.clear();
    }

    /// Takes those of a snapshot, and returns whether their prices are in range.
    pub(in crate::order_manager) fn restore(&mut self, stored: Self) -> bool {
        self.0.extend(stored.0);
        self.0.iter().all(|(_, trade)| trade.price <= short(Price::MAX))
    }

    pub(crate) fn add(
        &mut self,
        id: InstrumentId,
        (number, price): (MatchNumber, Price),
        may_close: bool,
    ) {
        self.0.push((id, Print { number, price: short(price), may_close }));
    }

    /// Gives a trade another price, 0 for a bust, here and in the instrument's prints.
    pub(crate) fn amend(
        &mut self,
        Instrument { id, controls, .. }: &mut Instrument,
        number: MatchNumber,
        price: Price,
    ) {
        for (_, trade) in self.0.iter_mut().filter(|(_, trade)| trade.number == number) {
            trade.price = short(price);
        }
        controls.prints.amend(number, price);
        let own = self.0.iter().filter(|(of, _)| of == id).map(|(_, trade)| *trade);
        let standing = own.filter(|it| it.price != 0 && it.number.0 >= controls.final_before);
        let newest = [false, true].map(|closes| {
            standing.clone().filter(|it| it.may_close == closes).max_by_key(|it| it.number)
        });
        newest.into_iter().flatten().for_each(|trade| controls.prints.recall(trade));
    }
}
