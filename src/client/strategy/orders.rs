//! A port's open orders and positions, from its requests and the venue's answers.
//!
//! Each replace gives an order a new number at the venue, but here it keeps its first one. Until a
//! replace is answered, the order has either the old number or the new one. The venue ignores the
//! cancel of a number that is not open, so a cancel is sent for each.

use std::collections::VecDeque;

use foldhash::HashMap;
use rialto_protocol::types::{
    CancelReason, MatchNumber, Nanos, OrderRef, Price, Quantity, RejectReason, Side, Symbol,
    UserRefNum,
};
use rialto_protocol::wire::ouch::{Inbound, Options};

use super::books::Books;
use super::event::Answer;
use super::scale::Scale;
use crate::{Acceptance, Event, Fill, Terms};

/// An order can still be named by this many of its former numbers, and always by its first. There
/// is a limit because a quote may be replaced all day.
const FORMER_MAX: usize = 64;

/// An order of yours, which the venue's answers keep up to date. Prices are in the feed's unit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Order {
    /// Its first number, which names it through all its replaces.
    pub number: UserRefNum,
    /// Its side.
    pub side: Side,
    /// Its symbol.
    pub symbol: Symbol,
    /// Its limit, or [`Price::MARKET`]. A replace changes it once that is accepted.
    pub price: Price,
    /// The shares that may still trade; zero once the order has ended.
    pub open: Quantity,
    /// The shares that have traded, less the busted ones.
    pub filled: Quantity,
    /// Its name in the feed, once it is accepted. That of an iceberg changes with each part.
    pub reference: Option<OrderRef>,
    /// Whether a cancel of all its shares is unanswered, or waits for an auction.
    pub is_canceling: bool,
    /// Whether a replace is unanswered.
    pub is_replacing: bool,
    /// Price times shares of its fills.
    value: u64,
}

impl Order {
    /// The average price of its fills; `None` without one.
    #[must_use]
    #[expect(clippy::float_arithmetic, clippy::cast_precision_loss, reason = "it is no tick")]
    pub fn average_price(&self) -> Option<f64> {
        (!self.filled.is_zero()).then(|| self.value as f64 / f64::from(self.filled.0))
    }
}

/// A user reference number, which is unique within its channel.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Name {
    pub(crate) channel: u8,
    pub(crate) number: UserRefNum,
}

impl Name {
    /// A number of channel 0, which has all orders that are placed by name.
    pub(crate) const fn plain(number: UserRefNum) -> Self {
        Self { channel: 0, number }
    }

    const fn with(self, number: UserRefNum) -> Self {
        Self { number, ..self }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Orders {
    by_first: HashMap<Name, Chain>,
    /// The first name of an order, by its later ones.
    firsts: HashMap<Name, Name>,
    /// The orders that have ended since [`Orders::forget_ended`].
    ended: Vec<Name>,
    /// The buffers of forgotten orders, so that new ones need no allocation.
    spare: Vec<Numbers>,
    pub(crate) positions: HashMap<Symbol, i64>,
    /// The day's fills, which a bust or a correction names.
    trades: HashMap<(Name, MatchNumber), Trade>,
    /// The partial cancels that the venue may not have reached, oldest first.
    reductions: VecDeque<Reduction>,
    /// The events for requests that the venue has ignored, although their order is open.
    pub(crate) verdicts: VecDeque<Event>,
}

/// An order with all its numbers.
#[derive(Debug)]
pub(crate) struct Chain {
    pub(crate) order: Order,
    /// Its number at the venue, and its terms there.
    current: UserRefNum,
    terms: Terms,
    numbers: Numbers,
    /// Whether the venue has answered that the cancel waits for an auction.
    is_cancel_pending: bool,
}

#[derive(Debug, Default)]
struct Numbers {
    /// The unanswered replaces, oldest first.
    pending: Vec<Pending>,
    /// All of its numbers in `firsts`, oldest first.
    later: VecDeque<UserRefNum>,
}

#[derive(Clone, Copy, Debug)]
struct Pending {
    original: UserRefNum,
    number: UserRefNum,
    terms: Terms,
}

#[derive(Clone, Copy, Debug)]
struct Trade {
    first: Name,
    symbol: Symbol,
    side: Side,
    shares: Quantity,
    price: Price,
}

#[derive(Debug)]
struct Reduction {
    first: Name,
    /// The mark that was sent after it.
    mark: u64,
    is_answered: bool,
}

impl Chain {
    /// The numbers under which the order may be open when the next request arrives.
    pub(crate) fn possible(&self) -> impl Iterator<Item = UserRefNum> {
        std::iter::once(self.current).chain(self.numbers.pending.iter().map(|it| it.number))
    }

    /// The number and the terms that the order has if all its replaces are accepted.
    pub(crate) fn newest(&self) -> (UserRefNum, Terms) {
        self.numbers.pending.last().map_or((self.current, self.terms), |it| (it.number, it.terms))
    }

    /// Whole seconds are rounded down at each replace, so the first end of a lifetime is kept.
    fn with_own_end(&self, terms: Terms) -> Terms {
        let mut kept = terms;
        if let (Some(own), Some(new)) = (self.terms.expires_at, terms.expires_at)
            && own.0.abs_diff(new.0) < 2 * Nanos::SECOND.0
        {
            kept.expires_at = Some(own);
        }
        kept
    }
}

impl Orders {
    pub(crate) fn get(&self, name: Name) -> Option<&Chain> {
        self.by_first.get(&self.first(name))
    }

    pub(crate) fn open(&self) -> impl Iterator<Item = &Order> {
        let plain = self.by_first.iter().filter(|(name, _)| name.channel == 0);
        plain.map(|(_, chain)| &chain.order).filter(|order| !order.open.is_zero())
    }

    fn first(&self, name: Name) -> Name {
        self.firsts.get(&name).copied().unwrap_or(name)
    }

    /// Notes a request. `scale` gives the decimals of a symbol, as far as they are known.
    pub(crate) fn sent(
        &mut self,
        request: &Inbound<'_>,
        now: Nanos,
        scale: impl Fn(Symbol) -> Scale,
    ) {
        let name = |number: u32, elements| Name {
            channel: Options::parse(elements).map_or(0, |it| it.user_ref_idx),
            number: UserRefNum(number),
        };
        match (*request, Terms::of_request(request, now)) {
            (Inbound::Enter(it, elements), Some(terms)) => {
                let name = name(it.user_ref_num.get(), elements);
                if let Some(side) = Side::from_byte(it.side)
                    && self.get(name).is_none()
                {
                    let order = &mut self.insert(name, side, it.symbol, terms).order;
                    order.price = scale(it.symbol).to_feed(Price(it.price.get()));
                    order.open = Quantity(it.quantity.get());
                }
            }
            (Inbound::Replace(it, elements), Some(terms)) => {
                let original = name(it.orig_user_ref_num.get(), elements);
                let number = UserRefNum(it.user_ref_num.get());
                let first = self.first(original);
                let Some(chain) = self.by_first.get_mut(&first) else { return };
                let terms = chain.with_own_end(terms);
                chain.numbers.pending.push(Pending { original: original.number, number, terms });
                chain.order.is_replacing = true;
                self.add_number(first, number);
            }
            (Inbound::Cancel(it, elements), _) if it.quantity.get() == 0 => {
                let first = self.first(name(it.user_ref_num.get(), elements));
                if let Some(chain) = self.by_first.get_mut(&first) {
                    chain.order.is_canceling = true;
                }
            }
            _ => {}
        }
    }

    /// Notes that a partial cancel was sent, and this mark after it.
    pub(crate) fn reduced(&mut self, name: Name, mark: u64) {
        self.reductions.push_back(Reduction { first: self.first(name), mark, is_answered: false });
    }

    /// Notes the answer to a mark. A partial cancel before it that has no answer was ignored.
    pub(crate) fn marked(&mut self, mark: u64) {
        while let Some(reduction) = self.reductions.pop_front_if(|it| it.mark <= mark) {
            let is_open = self.get(reduction.first).is_some_and(|it| !it.order.open.is_zero());
            if is_open && !reduction.is_answered {
                self.verdicts.push_back(Event::CancelRejected { number: reduction.first.number });
            }
        }
    }

    fn insert(&mut self, name: Name, side: Side, symbol: Symbol, terms: Terms) -> &mut Chain {
        let order = Order {
            number: name.number,
            side,
            symbol,
            price: Price::MARKET,
            open: Quantity::ZERO,
            filled: Quantity::ZERO,
            reference: None,
            is_canceling: false,
            is_replacing: false,
            value: 0,
        };
        let numbers = self.spare.pop().unwrap_or_default();
        let chain = Chain { order, current: name.number, terms, numbers, is_cancel_pending: false };
        self.by_first.entry(name).insert_entry(chain).into_mut()
    }

    fn add_number(&mut self, first: Name, number: UserRefNum) {
        let Some(Chain { numbers, current, .. }) = self.by_first.get_mut(&first) else { return };
        if number == first.number || self.firsts.contains_key(&first.with(number)) {
            return;
        }
        self.firsts.insert(first.with(number), first);
        numbers.later.push_back(number);
        if numbers.later.len() > FORMER_MAX + numbers.pending.len()
            && let Some(oldest) = numbers.later.iter().position(|it| it != current)
            && let Some(oldest) = numbers.later.remove(oldest)
        {
            self.firsts.remove(&first.with(oldest));
        }
    }

    /// The event of an answer for a strategy: with the first number of its order, and its price in
    /// the feed's unit.
    pub(crate) fn event_of(&self, answer: &Answer<'_>, scale: impl Fn(Symbol) -> Scale) -> Event {
        let mut event = answer.event;
        let Some(number) = event.number() else { return event };
        let name = Name { channel: answer.options.user_ref_idx, number };
        let (first, symbol) = if let Event::BrokenTrade { match_number, .. }
        | Event::TradeCorrection(Fill { match_number, .. }) = event
        {
            let Some(trade) = self.trades.get(&(name, match_number)) else { return event };
            (trade.first.number, trade.symbol)
        } else {
            let Some(chain) = self.get(name) else { return event };
            (chain.order.number, chain.order.symbol)
        };
        event.rescale(scale(symbol));
        if let Some(number) = event.number_mut() {
            *number = first;
        }
        event
    }

    pub(crate) fn heard(
        &mut self,
        answer: &Answer<'_>,
        books: Option<&Books>,
        scale: impl Fn(Symbol) -> Scale,
    ) {
        let Some(number) = answer.event.number() else { return };
        let name = Name { channel: answer.options.user_ref_idx, number };
        match answer.event {
            Event::Accepted(mut order) | Event::Replaced { mut order, .. } => {
                let Some(terms) = Terms::of_answer(&answer.message) else { return };
                order.price = scale(order.symbol).to_feed(order.price);
                if let Event::Replaced { original, .. } = answer.event {
                    self.add_number(self.first(name.with(original)), number);
                }
                self.accept(name, &order, terms, books);
            }
            Event::BrokenTrade { match_number, .. } => {
                self.correct(name, match_number, Quantity::ZERO, |trade| trade.price);
            }
            Event::TradeCorrection(Fill { match_number, shares, price, .. }) => {
                self.correct(name, match_number, shares, |it| scale(it.symbol).to_feed(price));
            }
            // The number stays the name of the carried order that has taken it.
            Event::Rejected { reason, .. }
                if reason == RejectReason::NumberTakenByCarriedOrder.code() => {}
            Event::Rejected { .. } => self.reject(name),
            event => self.change(name, event, scale),
        }
    }

    fn accept(&mut self, name: Name, accepted: &Acceptance, terms: Terms, books: Option<&Books>) {
        let first = self.first(name);
        let chain = match self.by_first.get_mut(&first) {
            Some(chain) => chain,
            None => self.insert(first, accepted.side, accepted.symbol, terms),
        };
        chain.current = name.number;
        chain.terms = chain.with_own_end(terms);
        chain.numbers.pending.retain(|it| it.number > name.number);
        let order = &mut chain.order;
        // An order that only shrinks keeps its place, and with it its name in the feed.
        let keeps_place = order.reference.is_some()
            && order.price == accepted.price
            && accepted.shares < order.open
            && !books.is_some_and(|it| it.has_order(accepted.reference));
        if !keeps_place {
            order.reference = Some(accepted.reference);
        }
        order.price = accepted.price;
        order.is_replacing = !chain.numbers.pending.is_empty();
        self.leave(first, if accepted.is_live { accepted.shares } else { Quantity::ZERO });
    }

    fn reject(&mut self, name: Name) {
        let first = self.first(name);
        let Some(chain) = self.by_first.get_mut(&first) else { return };
        if name.number == chain.current && chain.order.reference.is_none() {
            return self.leave(first, Quantity::ZERO);
        }
        // The venue ignores each replace that names a number which the order has never had.
        let mut lost = name.number;
        chain.numbers.pending.retain(|it| {
            if it.original == lost {
                lost = it.number;
                let reason = Event::AFTER_REJECTED_REPLACE;
                self.verdicts.push_back(Event::Rejected { number: first.number, reason });
            }
            it.number != lost
        });
        chain.order.is_replacing = !chain.numbers.pending.is_empty();
    }

    /// Applies an event of an order that was accepted before.
    fn change(&mut self, name: Name, event: Event, scale: impl Fn(Symbol) -> Scale) {
        let first = self.first(name);
        let Some(chain) = self.by_first.get_mut(&first) else { return };
        let Order { side, symbol, open, .. } = chain.order;
        let less = |shares: Quantity| Quantity(open.0.saturating_sub(shares.0));
        match event {
            Event::Executed(Fill { shares, price, match_number, .. }) => {
                let price = scale(symbol).to_feed(price);
                let trade = Trade { first, symbol, side, shares, price };
                self.trades.insert((name, match_number), trade);
                self.count(&trade, 1);
                self.leave(first, less(shares));
            }
            Event::Canceled { shares, reason, .. } => {
                if reason == CancelReason::User.byte() {
                    self.answer_reduction(first);
                }
                self.leave(first, less(shares));
            }
            Event::Modified { side, shares, .. } => {
                chain.order.side = side;
                self.leave(first, shares);
            }
            Event::Restated { reference, .. } => chain.order.reference = Some(reference),
            Event::CancelPending { .. } => {
                chain.is_cancel_pending = true;
                chain.order.is_canceling = true;
                self.answer_reduction(first);
            }
            Event::CancelRejected { .. } => {
                chain.order.is_canceling = chain.is_cancel_pending;
                self.answer_reduction(first);
            }
            Event::Accepted(_)
            | Event::Replaced { .. }
            | Event::Rejected { .. }
            | Event::BrokenTrade { .. }
            | Event::TradeCorrection(_)
            | Event::MassCanceled { .. }
            | Event::Feed(_)
            | Event::Timer
            | Event::Other => {}
        }
    }

    fn answer_reduction(&mut self, first: Name) {
        if let Some(reduction) = self.reductions.front_mut().filter(|it| it.first == first) {
            reduction.is_answered = true;
        }
    }

    /// Gives a fill new terms. The shares that it loses do not return to the order.
    fn correct(
        &mut self,
        name: Name,
        match_number: MatchNumber,
        shares: Quantity,
        price: impl FnOnce(&Trade) -> Price,
    ) {
        let Some(trade) = self.trades.get_mut(&(name, match_number)) else { return };
        let before = *trade;
        let after = Trade { shares, price: price(&before), ..before };
        *trade = after;
        self.count(&before, -1);
        self.count(&after, 1);
    }

    /// Adds a fill to its position and its order, or with the `sign` -1 takes it back.
    fn count(&mut self, trade: &Trade, sign: i32) {
        let shares = trade.shares.0.cast_signed().saturating_mul(sign);
        let bought = if trade.side.is_buy() { i64::from(shares) } else { -i64::from(shares) };
        *self.positions.entry(trade.symbol).or_default() += bought;
        if let Some(Chain { order, .. }) = self.by_first.get_mut(&trade.first) {
            let value = trade.price.0.cast_signed().saturating_mul(shares.into());
            order.filled.0 = order.filled.0.saturating_add_signed(shares);
            order.value = order.value.saturating_add_signed(value);
        }
    }

    /// Sets the open shares. The venue answers no further request for an order without any.
    fn leave(&mut self, first: Name, shares: Quantity) {
        let Some(Chain { order, .. }) = self.by_first.get_mut(&first) else { return };
        order.open = shares;
        if shares.is_zero() {
            order.is_canceling = false;
            order.is_replacing = false;
            self.ended.push(first);
        }
    }

    /// Every answer precedes the session's end, so a request without one has had no effect.
    pub(crate) fn end_session(&mut self) {
        for chain in self.by_first.values_mut() {
            chain.numbers.pending.clear();
            chain.order.is_canceling = false;
            chain.order.is_replacing = false;
            if chain.order.reference.is_none() {
                chain.order.open = Quantity::ZERO;
            }
        }
    }

    pub(crate) fn forget_ended(&mut self) {
        while let Some(first) = self.ended.pop() {
            let Some(Chain { mut numbers, .. }) = self.by_first.remove(&first) else { continue };
            for number in numbers.later.drain(..) {
                self.firsts.remove(&first.with(number));
            }
            numbers.pending.clear();
            self.spare.push(numbers);
        }
    }
}

#[cfg(test)]
mod tests {
    use rialto_protocol::wire::ouch::{Executed, Replaced};
    use zerocopy::{FromZeros as _, IntoBytes as _};

    use super::*;

    fn hear(orders: &mut Orders, fields: &[u8]) {
        let message = [fields, &[0, 0]].concat();
        orders.heard(&Answer::decode(&message).unwrap(), None, |_| Scale::default());
        orders.forget_ended();
    }

    /// An order of 100 shares that is carried as number 1, and then replaced up to `last`.
    fn replaced_up_to(last: u32) -> Orders {
        let mut orders = Orders::default();
        for number in 1..=last {
            let replaced = Replaced {
                kind: b'U',
                orig_user_ref_num: (number - 1).into(),
                user_ref_num: number.into(),
                side: b'B',
                quantity: 100.into(),
                order_state: b'L',
                ..Replaced::new_zeroed()
            };
            hear(&mut orders, replaced.as_bytes());
        }
        orders
    }

    fn possible(orders: &Orders, number: u32) -> Option<Vec<u32>> {
        let chain = orders.get(Name::plain(UserRefNum(number)))?;
        Some(chain.possible().map(|it| it.0).collect())
    }

    #[test]
    fn a_replaced_order_is_forgotten_with_its_last_fill() {
        let mut orders = replaced_up_to(2);
        let half = Executed {
            kind: b'E',
            user_ref_num: 2.into(),
            quantity: 50.into(),
            ..Executed::new_zeroed()
        };
        for expected in [Some(vec![2]), None] {
            hear(&mut orders, half.as_bytes());
            assert_eq!(possible(&orders, 1), expected);
        }
        assert!(orders.firsts.is_empty());
    }

    #[test]
    fn a_quote_that_is_replaced_all_day_keeps_its_first_and_its_latest_numbers() {
        let orders = replaced_up_to(1_000);
        assert_eq!(orders.firsts.len(), FORMER_MAX);
        for number in [1, 937, 1_000] {
            assert_eq!(possible(&orders, number), Some(vec![1_000]));
        }
    }
}
