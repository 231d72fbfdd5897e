//! An instrument's last trades, from which the last price and the close follow after a bust.

use rialto_protocol::types::{MatchNumber, Price};
use serde::{Deserialize, Serialize};

/// If so many last trades are busted by commands that name no earlier trade, the price is that of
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
    pub(super) fn after(opening: Price) -> Self {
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

    /// Puts the earlier trades that stand in the places of one that is busted. So the newest trade
    /// that stands is always here.
    pub(crate) fn replace(
        &mut self,
        busted: MatchNumber,
        [last, closing]: [Option<(MatchNumber, Price)>; 2],
    ) {
        let places = self.last.iter_mut().map(|place| (place, last, false));
        for (place, earlier, may_close) in places.chain([(&mut self.closing, closing, true)]) {
            if let Some((number, price)) = earlier.filter(|_| place.number == busted) {
                *place = Print { number, price: short(price), may_close };
            }
        }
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

    pub(super) fn is_sound(&self) -> bool {
        self.opening <= Price::MAX && self.newest(|it| it.price > short(Price::MAX)).is_none()
    }
}
