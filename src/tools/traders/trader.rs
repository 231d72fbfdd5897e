//! How a broker of the demo trades: what it enters next, at which price, and what it cancels.
//! It is also the market maker of some symbols, in which it keeps a quote at every price near the
//! walk. Decides from the walk, its RNG and its own live orders; sends nothing and reads no clock.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::time::Duration;

use rialto_protocol::types::{Price, Quantity, Side, Symbol, TimeInForce, UserRefNum};
use rialto_protocol::wire::ouch::Enter;
use rialto_runtime::rng::{Rng, mix};

use super::companies::LEADERS;
use super::walk::Walk;

/// An instrument of the demo.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Instrument {
    /// Its symbol.
    pub symbol: Symbol,
    /// The distance between two prices, in the unit of [`Price`].
    pub tick_size: u64,
    /// Where its price begins, in ticks.
    pub reference_ticks: u64,
    /// Its orders have a multiple of this many shares.
    pub lot: u64,
}

/// An order to enter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NewOrder {
    pub(crate) user_ref_num: UserRefNum,
    symbol: Symbol,
    side: Side,
    quantity: Quantity,
    price: Price,
    time_in_force: TimeInForce,
}

impl NewOrder {
    /// The OUCH message that enters it.
    pub fn message(&self) -> Enter {
        let Self { user_ref_num, symbol, side, quantity, price, time_in_force } = *self;
        Enter::new(user_ref_num, side, quantity, symbol, price, time_in_force)
    }
}

/// One broker's trading.
#[derive(Debug)]
pub struct Trader {
    walk: Walk,
    rng: Rng,
    instruments: Vec<Instrument>,
    /// Orders for which messages can still arrive.
    orders: HashMap<UserRefNum, OwnOrder>,
    /// Per instrument the orders that rest, oldest first, and that no cancel was sent for.
    resting: Vec<VecDeque<UserRefNum>>,
    last: UserRefNum,
    /// The instruments whose market maker it is, the one that it quotes next first.
    made: VecDeque<usize>,
    /// Its quotes by instrument, whether they buy, and price in ticks.
    quotes: BTreeMap<Quote, UserRefNum>,
    /// How far the walk has come when the broker begins.
    history: Duration,
}

type Quote = (usize, bool, u64);

#[derive(Clone, Copy, Debug)]
struct OwnOrder {
    instrument: usize,
    open: u32,
    entered: Duration,
    quote: Option<Quote>,
}

/// A broker's orders resting in one instrument; the oldest beyond that are canceled. It bounds
/// the exchange's book and the broker's own tables.
const RESTING_MAX: usize = 12;
/// The percentage of orders that cross the spread.
const CROSSING_PERCENT: u64 = 15;
/// The percentage of crossing orders that are immediate or cancel.
const IMMEDIATE_PERCENT: u64 = 50;
/// The percentage of orders with which another one is canceled.
const CANCEL_PERCENT: u64 = 50;
/// Passive orders lie within this many ticks behind the touch.
const DEPTH_TICKS: u64 = 8;
/// Crossing orders reach this many ticks beyond the price.
const REACH_TICKS: u64 = 4;
/// The usual lot, in shares.
pub const ROUND_LOT: u64 = 100;
/// A market maker quotes this many prices on each side: twenty, and some for those that trade away.
const LEVELS: u64 = 24;
/// The prices on each side that a sandbox has when it is ready, or when its market has opened.
const OPENING_LEVELS: u64 = 8;
/// The percentage of passive orders that may be quotes.
const QUOTE_PERCENT: u64 = 80;
/// This many instruments, from the first, have a market maker.
const MADE_MAX: usize = 500;
/// Instruments that a market maker tries for one order.
const INSTRUMENTS_TRIED_MAX: usize = 4;

impl Trader {
    /// The broker with the number `broker`, counted from 0. It has no orders yet.
    pub fn new(seed: u64, broker: u64, instruments: Vec<Instrument>) -> Self {
        Self {
            walk: Walk::new(seed),
            rng: Rng::new(mix(seed, broker)),
            resting: vec![VecDeque::new(); instruments.len()],
            instruments,
            orders: HashMap::new(),
            last: UserRefNum::NONE,
            made: VecDeque::new(),
            quotes: BTreeMap::new(),
            history: Duration::ZERO,
        }
    }

    /// Makes it the market maker of its share of the instruments, as number `broker` of `brokers`,
    /// in a market that has traded for `history`.
    pub fn join(&mut self, broker: u64, brokers: u64, history: Duration) {
        let all = 0..self.instruments.len().min(MADE_MAX);
        self.made = all.filter(|index| *index as u64 % brokers == broker).collect();
        self.history = history;
    }

    /// Forgets its orders, and counts time anew after `elapsed`. Returns a number for their cancel.
    pub fn forget(&mut self, elapsed: Duration) -> UserRefNum {
        self.orders.clear();
        self.quotes.clear();
        self.resting.fill(VecDeque::new());
        (self.history, self.last) = (self.history + elapsed, UserRefNum(self.last.0 + 1));
        self.last
    }

    /// The walk's price of an instrument, in ticks.
    fn middle(&self, index: usize, elapsed: Duration) -> u64 {
        self.walk.ticks(
            index as u64,
            self.instruments[index].reference_ticks,
            self.history + elapsed,
        )
    }

    /// The next order, entered `elapsed` after the start.
    pub(crate) fn enter(&mut self, elapsed: Duration) -> NewOrder {
        let crossing = self.rng.mixed_below(100) < CROSSING_PERCENT;
        let may_quote = !crossing && self.rng.mixed_below(100) < QUOTE_PERCENT;
        let quote = may_quote.then(|| self.missing_quote(elapsed)).flatten();
        self.order(quote, crossing, elapsed)
    }

    /// The bids and offers nearest to the walk that it lacks in its share of the instruments, as
    /// number `broker` of `brokers`. They are entered `elapsed` after the start.
    pub fn opening_quotes(
        &mut self,
        broker: u64,
        brokers: u64,
        elapsed: Duration,
    ) -> Vec<NewOrder> {
        let mut orders = Vec::new();
        for index in (0..self.instruments.len()).filter(|index| *index as u64 % brokers == broker) {
            for quote in ladder(index, self.middle(index, elapsed), OPENING_LEVELS) {
                if !self.quotes.contains_key(&quote) {
                    orders.push(self.order(Some(quote), false, elapsed));
                }
            }
        }
        orders
    }

    fn order(&mut self, quote: Option<Quote>, crossing: bool, elapsed: Duration) -> NewOrder {
        let (index, is_buy, ticks) = quote.unwrap_or_else(|| self.terms(crossing, elapsed));
        let lots = match quote {
            Some(_) => (1 + self.rng.mixed_below(4)) * (1 + self.rng.mixed_below(5)),
            None => 1 + self.rng.mixed_below(if crossing { 3 } else { 5 }),
        };
        let immediate = crossing && self.rng.mixed_below(100) < IMMEDIATE_PERCENT;
        let lot = self.instruments[index].lot;
        let lots = lots.min(u64::from(Quantity::MAX.0) / lot);
        let quantity = u32::try_from(lots * lot).expect("a few lots");

        self.last = UserRefNum(self.last.0 + 1);
        let own = OwnOrder { instrument: index, open: quantity, entered: elapsed, quote };
        self.orders.insert(self.last, own);
        if let Some(quote) = quote {
            self.quotes.insert(quote, self.last);
        } else if !immediate {
            self.resting[index].push_back(self.last);
        }
        let instrument = self.instruments[index];
        NewOrder {
            user_ref_num: self.last,
            symbol: instrument.symbol,
            side: if is_buy { Side::Buy } else { Side::Sell },
            quantity: Quantity(quantity),
            price: Price(ticks * instrument.tick_size),
            time_in_force: if immediate {
                TimeInForce::ImmediateOrCancel
            } else {
                TimeInForce::Day
            },
        }
    }

    /// Instrument, side and price of an order that is no quote. Half of them are in the leaders.
    fn terms(&mut self, crossing: bool, elapsed: Duration) -> Quote {
        let all = self.instruments.len();
        let among = if self.rng.mixed_below(2) == 0 { all } else { all.min(LEADERS.len()) };
        let index = usize::try_from(self.rng.mixed_below(among as u64)).expect("a small number");
        let is_buy = self.rng.mixed_below(100) < 50;
        let towards = if crossing {
            REACH_TICKS.cast_signed()
        } else {
            -1 - self.rng.mixed_below(DEPTH_TICKS).cast_signed()
        };
        let towards = if is_buy { towards } else { -towards };
        (index, is_buy, self.middle(index, elapsed).saturating_add_signed(towards).max(1))
    }

    /// The missing quote that is nearest to the walk, in the next instrument that lacks one.
    fn missing_quote(&mut self, elapsed: Duration) -> Option<Quote> {
        (0..self.made.len().min(INSTRUMENTS_TRIED_MAX)).find_map(|_| {
            self.made.rotate_left(1);
            let index = self.made[0];
            let middle = self.middle(self.made[0], elapsed);
            ladder(index, middle, LEVELS).find(|quote| !self.quotes.contains_key(quote))
        })
    }

    /// The order to cancel after an order: the oldest where too many rest, sometimes another. After
    /// a quote, the farthest of its side if that has too many.
    pub(crate) fn cancel(&mut self, after: &NewOrder) -> Option<UserRefNum> {
        let OwnOrder { instrument, quote, .. } = *self.orders.get(&after.user_ref_num)?;
        if let Some((_, is_buy, _)) = quote {
            let mut side =
                self.quotes.range((instrument, is_buy, 0)..=(instrument, is_buy, u64::MAX));
            let is_crowded = side.clone().count() as u64 > 2 * LEVELS;
            let farthest = if is_buy { side.next() } else { side.next_back() };
            let farthest = *farthest.filter(|_| is_crowded)?.0;
            return self.quotes.remove(&farthest);
        }
        let resting = &mut self.resting[instrument];
        if resting.len() > RESTING_MAX {
            return resting.pop_front();
        }
        if resting.is_empty() || self.rng.mixed_below(100) >= CANCEL_PERCENT {
            return None;
        }
        let which = self.rng.mixed_below(resting.len() as u64);
        resting.remove(usize::try_from(which).expect("a small number"))
    }

    /// Notes when an order left, if that was later than its entry.
    pub(crate) fn sent(&mut self, order: UserRefNum, elapsed: Duration) {
        if let Some(own) = self.orders.get_mut(&order) {
            own.entered = elapsed;
        }
    }

    /// An order was accepted: how long ago it was entered. `None` if it is not ours.
    pub(crate) fn accepted(&self, order: UserRefNum, elapsed: Duration) -> Option<Duration> {
        let own = self.orders.get(&order)?;
        Some(elapsed.saturating_sub(own.entered))
    }

    /// Shares of an order were executed or canceled: the instrument's index. `None` if not ours.
    pub(crate) fn reduced(&mut self, order: UserRefNum, quantity: u32) -> Option<usize> {
        let own = self.orders.get_mut(&order)?;
        let instrument = own.instrument;
        own.open = own.open.saturating_sub(quantity);
        if own.open == 0 {
            self.over(order);
        }
        Some(instrument)
    }

    /// An order is over: rejected, or accepted dead.
    pub(crate) fn over(&mut self, order: UserRefNum) {
        if let Some(own) = self.orders.remove(&order) {
            self.resting[own.instrument].retain(|other| *other != order);
            if let Some(quote) = own.quote.filter(|quote| self.quotes.get(quote) == Some(&order)) {
                self.quotes.remove(&quote);
            }
        }
    }
}

/// This many bids and offers around a price, the nearest first.
fn ladder(index: usize, middle: u64, levels: u64) -> impl Iterator<Item = Quote> {
    (0..levels).flat_map(move |away| {
        [(index, true, middle.saturating_sub(away).max(1)), (index, false, middle + 1 + away)]
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn trader(broker: u64) -> Trader {
        let instrument = |name| Instrument {
            symbol: Symbol::new(name).unwrap(),
            tick_size: 100,
            reference_ticks: 2_500,
            lot: ROUND_LOT,
        };
        Trader::new(1, broker, ["AAA", "BBB", "CCC"].map(instrument).to_vec())
    }

    #[test]
    fn orders_are_numbered_and_priced_around_the_walk() {
        let mut trader = trader(0);
        for number in 1..=1_000 {
            let order = trader.enter(Duration::ZERO);
            assert_eq!(order.user_ref_num, UserRefNum(number));
            assert!(order.price.0.is_multiple_of(100) && order.price.0.abs_diff(250_000) <= 900);
            assert!(order.quantity.0.is_multiple_of(100) && order.quantity.0 > 0);
            trader.over(order.user_ref_num);
        }
    }

    #[test]
    fn some_orders_cross_and_most_rest() {
        let mut trader = trader(0);
        let orders: Vec<_> = (0..1_000).map(|_| trader.enter(Duration::ZERO)).collect();
        let reaches = |order: &&NewOrder| (order.price.0 > 250_000) == order.side.is_buy();
        let crossing = orders.iter().filter(reaches).count();
        assert!((100..200).contains(&crossing), "{crossing}");
        let immediate = |order: &&NewOrder| order.time_in_force == TimeInForce::ImmediateOrCancel;
        assert!((50..110).contains(&orders.iter().filter(immediate).count()));
    }

    #[test]
    fn a_market_maker_keeps_twenty_levels_on_each_side_of_a_moving_price() {
        let mut trader = trader(1);
        trader.join(1, 2, Duration::from_hours(2));
        for millis in (0..600_000).step_by(50) {
            let elapsed = Duration::from_millis(millis);
            let order = trader.enter(elapsed);
            let canceled = trader.cancel(&order);
            // Every seventh order trades.
            let filled = order.user_ref_num.0.is_multiple_of(7).then_some(order.user_ref_num);
            for gone in canceled.into_iter().chain(filled) {
                trader.reduced(gone, u32::MAX);
            }
            let middle = trader.middle(1, elapsed);
            // So do the quotes that the price has moved through.
            trader.quotes.retain(|&(_, is_buy, ticks), _| is_buy == (ticks <= middle));
            let quoted = |is_buy, prices: std::ops::Range<u64>| {
                prices.filter(|ticks| trader.quotes.contains_key(&(1, is_buy, *ticks))).count()
            };
            let levels =
                quoted(true, middle - 30..middle + 1).min(quoted(false, middle + 1..middle + 31));
            assert!(millis < 10_000 || levels >= 20, "{levels} at {millis} ms");
            assert!(
                trader.quotes.len() as u64 <= 4 * LEVELS
                    && trader.quotes.keys().all(|quote| quote.0 == 1)
            );
        }
    }

    #[test]
    fn live_orders_stay_bounded_when_nothing_trades() {
        let mut trader = trader(0);
        for _ in 0..10_000 {
            let order = trader.enter(Duration::ZERO);
            if order.time_in_force == TimeInForce::ImmediateOrCancel {
                trader.reduced(order.user_ref_num, order.quantity.0);
            }
            if let Some(canceled) = trader.cancel(&order) {
                assert!(trader.orders.contains_key(&canceled));
                trader.reduced(canceled, u32::MAX);
            }
        }
        assert!(trader.orders.len() <= 3 * (RESTING_MAX + 1), "{}", trader.orders.len());
    }

    #[test]
    fn an_order_is_followed_until_nothing_is_open() {
        let mut trader = trader(0);
        let order = trader.enter(Duration::from_millis(5));
        let later = Duration::from_millis(7);
        assert_eq!(trader.accepted(order.user_ref_num, later), Some(Duration::from_millis(2)));
        assert!(trader.reduced(order.user_ref_num, order.quantity.0 - 1).is_some());
        assert!(trader.reduced(order.user_ref_num, 1).is_some());
        assert_eq!(trader.reduced(order.user_ref_num, 1), None);
        assert_eq!(trader.accepted(order.user_ref_num, later), None);
        assert!(trader.resting.iter().all(VecDeque::is_empty));
    }
}
