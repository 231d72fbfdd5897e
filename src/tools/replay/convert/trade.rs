//! Plays a recorded trade as one immediate order with its price and size.
//!
//! Shares that no displayed order has at that price, as of an iceberg or in an auction, come from
//! an order that is entered just before.

use super::crossed::Phase;
use super::queue::Queue;
use super::{Fill, Kind, Request, Step};
use crate::book::{Order, rank};
use crate::record::{Side, Terms, is_in_range};
use crate::repairs::Repair;

/// The most orders that are entered again to bring one to the front of its level.
const REQUEUED_MAX: usize = 256;

/// A recorded fill of an order at the node's best price.
struct Hit {
    id: u64,
    order: Order,
    shares: u32,
    /// The record's rows that it stands for, of those that it has in full.
    rows: u64,
}

impl Step<'_> {
    /// `side` is that of the resting orders, if the record tells it. `fills` are ids and shares.
    pub(super) fn trade(
        &mut self,
        side: Option<Side>,
        price: u32,
        shares: u32,
        fills: &[(u64, u32)],
    ) {
        self.out.traded(self.index, price, shares);
        if !is_in_range(price, shares) {
            self.out.count_repair(Repair::OutOfRange);
            return fills.iter().for_each(|&(id, shares)| self.cancel(id, shares));
        }
        let filled = || fills.iter().filter_map(|(id, _)| self.find(*id)).map(|it| it.terms);
        let at_price = filled().find(|terms| terms.price == price);
        let named = at_price.or_else(|| filled().next()).map(|terms| terms.side);
        if let Some(side) = side.filter(|_| at_price.is_some()) {
            self.resume(side);
            self.cancel_stale(side, |other| rank(side, other) < rank(side, price));
        }
        let side = side.or(named).unwrap_or_else(|| self.nearer_side(price));
        let mut trade = Terms { side, price, shares };
        let hits = self.find_hits(&mut trade, fills);
        if hits.is_empty()
            && Side::BOTH.iter().any(|it| self.book.entered.is_crossed_by(*it, price))
        {
            // Displayed orders would trade first. Each fill is counted as a repair already.
            if fills.is_empty() {
                self.out.count_repair(Repair::HiddenLeftOut);
            }
        } else if trade.shares > 0 {
            self.out.expected.exact[1] = fills.is_empty().into();
            self.execute(trade, &hits);
        }
        self.reach_better_prices(Terms { shares: shares - trade.shares, ..trade });
    }

    /// The quote rule: a trade nearer to the bid had a resting buyer.
    fn nearer_side(&self, price: u32) -> Side {
        let top = self.book.entered.top();
        let [to_bid, to_ask] = top.map(|best| best.map_or(u32::MAX, |(at, _)| at.abs_diff(price)));
        if to_bid <= to_ask { Side::Buy } else { Side::Sell }
    }

    /// Returns the fills that the immediate order is to cause, and cancels the others' shares.
    /// Takes withheld shares from the trade.
    fn find_hits(&mut self, trade: &mut Terms, fills: &[(u64, u32)]) -> Vec<Hit> {
        let level = (trade.side, trade.price);
        let mut left = trade.shares;
        // An iceberg can have several fills. Orders at other prices may be in the way: they go now.
        let mut merged: Vec<(u64, u32, u64)> = Vec::new();
        for &(id, shares) in fills {
            let Some(Order { terms, .. }) = self.find(id) else { continue };
            if (terms.side, terms.price) != level || self.book.held.get(id).is_some() {
                let is_blocked = terms.price == trade.price && self.book.phase == Phase::Damaged;
                self.out.count_repair(if is_blocked {
                    Repair::OutOfTurn
                } else {
                    Repair::OtherPrice
                });
                self.cancel(id, shares);
            } else if let Some((_, sum, rows)) = merged.iter_mut().find(|it| it.0 == id) {
                (*sum, *rows) = (sum.saturating_add(shares), *rows + 1);
            } else {
                merged.push((id, shares, 1));
            }
        }
        let is_best = self.first(trade.side).is_some_and(|(_, it)| it.terms.price == trade.price);
        let mut hits = Vec::new();
        for (id, filled, rows) in merged {
            let open = self.find(id).map_or(0, |it| it.terms.shares);
            let shares = filled.min(open).min(left);
            left -= shares;
            if !is_best {
                self.out.count_repair(Repair::OutOfTurn);
                self.cancel(id, filled);
            } else if self.book.overtaken.contains(&id) && self.has_user(*trade) {
                self.out.count_repair(Repair::Withheld);
                self.cancel(id, filled);
                trade.shares -= shares;
            } else {
                self.cancel(id, filled.min(open) - shares);
                let rows = if shares == filled { rows } else { 0 };
                let order = self.find(id).filter(|_| shares > 0);
                hits.extend(order.map(|order| Hit { id, order, shares, rows }));
            }
        }
        hits
    }

    fn execute(&mut self, trade: Terms, hits: &[Hit]) {
        let Terms { side, price, shares } = trade;
        let displayed: u32 = hits.iter().map(|hit| hit.shares).sum();
        let rest = Terms { shares: shares - displayed, ..trade };
        // A hidden order would not be reached while displayed shares remain at its price.
        let best = self.book.entered.levels(side).next();
        let shows_rest =
            rest.shares > 0 && best.is_some_and(|(at, all)| at == price && all > displayed.into());
        if shows_rest || !self.bring_to_front(trade, hits) {
            self.out.count_repair(Repair::Shifted);
            let level = self.book.entered.level(side, price);
            self.book.shifted.entry((side, price)).or_insert_with(|| Queue::of(level));
        }
        let fill = |hit: &Hit| Fill { number: hit.order.number, price, shares: hit.shares };
        let mut fills = Vec::new();
        for hit in hits {
            self.reduce(hit.id, hit.shares, true);
            fills.push((fill(hit), hit.shares == hit.order.terms.shares));
        }
        if let Some(queue) = self.book.shifted.get_mut(&(side, price)) {
            if shows_rest {
                queue.push(self.out.enter(self.index, rest, Kind::Displayed), rest.shares, 0);
            }
            fills = queue.execute(price, shares);
            if queue.is_empty() {
                self.book.shifted.remove(&(side, price));
            }
        }
        if rest.shares > 0 && !shows_rest {
            let number = self.out.enter(self.index, rest, Kind::Hidden);
            fills.push((Fill { number, price, shares: rest.shares }, true));
        }
        self.book.last_trade = Some(price);
        self.out.enter(self.index, Terms { side: side.other(), ..trade }, Kind::Immediate);
        for (fill @ Fill { number, .. }, ends) in fills {
            // If a user's order got the fill, the recorded one is still there.
            self.out.requests.extend(ends.then_some(Request::Cancel { number, total: 0 }));
            self.out.expected.ended.extend(ends.then_some(number));
            self.out.expected.fills.push(fill);
        }
        let exact = hits.iter().filter(|hit| self.out.expected.fills.contains(&fill(hit)));
        self.out.expected.exact[0] = exact.map(|hit| hit.rows).sum();
    }

    /// Returns whether the hits are the next to trade. A single one is made so by entering the
    /// other orders of its price again, unless a user would pass them or get taken shares back.
    fn bring_to_front(&mut self, trade: Terms, hits: &[Hit]) -> bool {
        let Terms { side, price, .. } = trade;
        let is_in_turn =
            self.book.entered.level(side, price).zip(hits).all(|((id, _), hit)| id == hit.id)
                && hits.iter().rev().skip(1).all(|hit| hit.shares == hit.order.terms.shares);
        let ([hit], false) = (hits, is_in_turn) else { return is_in_turn };
        let others = self.book.entered.level(side, price).filter(|(id, _)| *id != hit.id);
        let others: Vec<_> = others.take(REQUEUED_MAX).collect();
        if others.len() == REQUEUED_MAX
            || self.book.shifted.contains_key(&(side, price))
            || self.has_user(trade)
            || others.iter().any(|(_, order)| self.users.took_from(order.number))
        {
            return false;
        }
        self.out.count_repair(Repair::Requeued);
        for (id, order) in others {
            self.cancel(id, u32::MAX);
            self.enter(id, order.terms, order.after_user);
        }
        true
    }

    /// The incoming order of a withheld execution still meets users with a better price.
    fn reach_better_prices(&mut self, Terms { side, price, shares }: Terms) {
        let price = rank(side, rank(side, price).saturating_sub(self.book.tick));
        if is_in_range(price, shares) && !self.book.entered.is_crossed_by(side.other(), price) {
            let terms = Terms { side: side.other(), price, shares };
            self.out.enter(self.index, terms, Kind::Immediate);
        }
    }
}
