//! Auctions of the naive exchange: it tries every tick as the price, then lets the first buyer
//! trade with the first seller until no more shares can trade.

use rialto_protocol::types::Nanos;

use super::busts::Trade;
use super::fills::fee_text;
use super::{LISTINGS, MARKET, Naive, Order, due, name, price_text, worth};

/// The result of an auction.
#[derive(Clone, Copy, Debug)]
struct Clearing {
    price: u64,
    shares: u64,
    /// Buyers' shares that remain at the price, or sellers' if negative.
    left_over: i64,
}

impl Naive {
    /// Trades the collected orders, then cancels the orders for this auction that did not trade.
    pub(super) fn hold_auction(&mut self, listing: usize, next: &str) -> Vec<String> {
        let (cross, waiting) = cross_of(self.trading[listing].phase);
        let all = format!("N{waiting}");
        let mut said = Vec::new();
        let clear = |naive: &Self| {
            naive.clear(listing, &all, naive.collar_edge(listing).filter(|_| next == "closed"))
        };
        let mut clearing = clear(self);
        let collared = |naive: &Self, price| {
            let orders = [true, false].map(|buys| naive.in_turn(listing, buys, waiting));
            let mut orders = orders.into_iter().flatten();
            orders.find(|(_, order)| naive.is_too_far(order, cross, price))
        };
        while let Some(Clearing { price, .. }) = clearing
            && collared(self, price).is_some()
        {
            while let Some((at, order)) = collared(self, price) {
                said.extend(self.take(at, order.open, "Collars"));
            }
            clearing = clear(self);
        }
        let (price, shares) = clearing.map_or((0, 0), |at| (at.price, at.shares));
        let mut left = shares;
        while left > 0 {
            let [buyer, seller] = [true, false].map(|buys| self.in_turn(listing, buys, &all)[0]);
            let quantity = left.min(buyer.1.open.min(seller.1.open).into());
            left -= quantity;
            self.trading[listing].anchor = price;
            let quantity = u32::try_from(quantity).unwrap();
            said.extend(self.cross([buyer.0, seller.0], quantity, price, cross));
        }
        let (symbol, at) = (LISTINGS[listing].symbol, price_text(listing, price));
        said.push(format!("crossed {cross} {shares} {symbol} @{at} *"));
        said.extend(self.take_all(listing, waiting, "Cross"));
        said
    }

    /// Whether this is a market order that must not trade at the auction's price.
    fn is_too_far(&self, order: &Order, cross: &str, price: u64) -> bool {
        let ticket = &order.ticket;
        let listing = ticket.listing;
        if ticket.price != MARKET {
            return false;
        }
        let cap = self.trading[listing].collar;
        let is_first_opening = cross == "Opening" && !self.has_traded[listing];
        let finds_new_price = cross == "Halt" || is_first_opening || self.last_price[listing] == 0;
        let is_bounded =
            self.auction_collar(listing).is_some() || self.daily_limits(listing) != (0..=u64::MAX);
        if finds_new_price || is_bounded {
            price > cap || price < cap / 4
        } else if ticket.side == "buy" {
            price > self.collared(ticket, true).min(cap)
        } else {
            price < self.collared(ticket, false)
        }
    }

    /// The edge of the collar that the auction's price would pass.
    pub(super) fn collar_edge(&self, listing: usize) -> Option<u64> {
        let (collar, phase) = (self.auction_collar(listing)?, self.trading[listing].phase);
        let price = self.clear(listing, &format!("N{}", cross_of(phase).1), None)?.price;
        (!collar.contains(&price)).then(|| price.clamp(*collar.start(), *collar.end()))
    }

    /// The event with the result that the auction would have now.
    pub(super) fn indicate(&mut self, listing: usize) -> Vec<String> {
        self.trading[listing].indicates = Some(self.now.after(Nanos::SECOND));
        let (cross, waiting) = cross_of(self.trading[listing].phase);
        let near = self.clear(listing, &format!("N{waiting}"), None);
        let far = self.clear(listing, waiting, None);
        let (paired, left) = near.map_or((0, 0), |at| (at.shares, at.left_over.unsigned_abs()));
        let whose = match near.map(|at| at.left_over) {
            None => " of nothing",
            Some(1..) => " of buyers",
            Some(0) => "",
            Some(_) => " of sellers",
        };
        let last = self.last_price[listing];
        let price = |found: Option<Clearing>| found.map_or(0, |at| at.price);
        let away = match price(near) {
            0 => "",
            _ if last == 0 => "",
            near => variation(near.abs_diff(last) * 100 / last),
        };
        let symbol = LISTINGS[listing].symbol;
        let [near, far, last] = [price(near), price(far), last].map(|at| price_text(listing, at));
        vec![format!(
            "indicated {cross} {symbol} paired {paired} left {left}{whose}, \
             near {near} far {far} last {last}{away} *"
        )]
    }

    /// The price at which these orders trade, if any do. It has the most shares, then the fewest
    /// left over. Of several such prices it is the highest if buyers' shares are left over at all
    /// of them, the lowest if sellers' are, else the one nearest to the last price, and the higher
    /// of two equally near. It is `only`, if that is given.
    fn clear(&self, listing: usize, crosses: &str, only: Option<u64>) -> Option<Clearing> {
        let [bids, asks] = [true, false].map(|buys| {
            let orders = self.in_turn(listing, buys, crosses);
            orders.iter().map(|(_, order)| (order.ticket.price, order.open)).collect::<Vec<_>>()
        });
        let sum = |side: &[(u64, u32)], takes: &dyn Fn(u64) -> bool| -> i64 {
            let takers = side.iter().filter(|&&(limit, _)| limit == MARKET || takes(limit));
            takers.map(|&(_, shares)| i64::from(shares)).sum()
        };
        let bought = |price| sum(&bids, &|limit| limit >= price);
        let sold = |price| sum(&asks, &|limit| limit <= price);

        // Only these limits count: the best of each side, those that cross, and those that orders
        // without a limit reach after the better ones.
        let limits = |side: &[(u64, u32)]| -> Vec<u64> {
            side.iter().map(|&(limit, _)| limit).filter(|&limit| limit != MARKET).collect()
        };
        let (bid_limits, ask_limits) = (limits(&bids), limits(&asks));
        let (best_bid, best_ask) = (bid_limits.first().copied(), ask_limits.first().copied());
        let (any_buyer, any_seller) = (sum(&bids, &|_| false), sum(&asks, &|_| false));
        let bid_has_part = |&&bid: &&u64| {
            let crosses = best_ask.is_some_and(|ask| bid >= ask);
            Some(bid) == best_bid || crosses || bought(bid + 1) < any_seller
        };
        let ask_has_part = |&&ask: &&u64| {
            let crosses = best_bid.is_some_and(|bid| ask <= bid);
            Some(ask) == best_ask || crosses || sold(ask - 1) < any_buyer
        };
        let bids_with_part = bid_limits.iter().filter(bid_has_part);
        let range: Vec<u64> =
            bids_with_part.chain(ask_limits.iter().filter(ask_has_part)).copied().collect();
        // If a side has no limits, the range includes the last price.
        let last = self.last_price[listing];
        let edge = (last > 0 && (best_bid.is_none() || best_ask.is_none())).then_some(last);
        let lowest = only.or(range.iter().copied().chain(edge).min());
        let highest = only.or(range.iter().copied().chain(edge).max());
        let tick = usize::try_from(LISTINGS[listing].tick).unwrap();
        let ticks: Vec<Clearing> = (lowest?..=highest?)
            .step_by(tick)
            .filter(|&price| self.is_on_tick(listing, price))
            .map(|price| {
                let (bought, sold) = (bought(price), sold(price));
                let shares = bought.min(sold).unsigned_abs();
                Clearing { price, shares, left_over: bought - sold }
            })
            .collect();
        let most = ticks.iter().map(|at| at.shares).max().filter(|&shares| shares > 0)?;
        let ticks = ticks.into_iter().filter(|at| at.shares == most);
        let fewest = ticks.clone().map(|at| at.left_over.abs()).min()?;
        let ticks: Vec<_> = ticks.filter(|at| at.left_over.abs() == fewest).collect();
        if ticks.iter().all(|at| at.left_over > 0) {
            return ticks.last().copied();
        }
        if ticks.iter().all(|at| at.left_over < 0) {
            return ticks.first().copied();
        }
        // In reverse, so that the higher of two equally near prices is taken.
        ticks.into_iter().rev().min_by_key(|at| at.price.abs_diff(last))
    }

    /// Trades shares of two orders, the buyer's and the seller's.
    fn cross(&mut self, both: [usize; 2], quantity: u32, price: u64, cross: &str) -> Vec<String> {
        let listing = self.orders[both[0]].ticket.listing;
        let value = worth(price, quantity, listing);
        let maker = self.rates.maker;
        let fill =
            format!("{quantity} {} @{}", LISTINGS[listing].symbol, price_text(listing, price));
        let mut on_feed = false;
        let mut said = Vec::new();
        let sides = both.map(|at| {
            let order = &mut self.orders[at];
            let fee = due(order.traded + value, maker) - due(order.traded, maker);
            order.traded += value;
            order.executed += quantity;
            order.open -= quantity;
            // Hidden shares trade first.
            let shown = order.shown.saturating_sub(order.open);
            order.shown -= shown;
            on_feed |= shown > 0;
            let (name, open) = (name(&order.ticket), order.open);
            let (cost, feed) = (fee_text(fee), if shown > 0 { " *" } else { "" });
            said.push(format!("executed {name} {fill} {cross}Cross, {open} left{cost}{feed}"));
            (name, order.account, fee)
        });
        self.orders.retain(|order: &Order| order.open > 0);
        let in_auction = true;
        self.settle(Trade { listing, quantity, price, sides, busted: false, on_feed, in_auction });
        said
    }
}

/// The auction that ends a phase, and the cross types of its orders. Orders for the opening also
/// trade in a halt auction.
fn cross_of(phase: &str) -> (&'static str, &'static str) {
    match phase {
        "preopen" | "opening" => ("Opening", "OH"),
        "closing" => ("Closing", "C"),
        _ => ("Halt", "OH"),
    }
}

/// ITCH's code for the deviation from the last price: whole percents up to 9, then tens.
fn variation(percent: u64) -> &'static str {
    const NEAR: [&str; 10] = [" L", " 1", " 2", " 3", " 4", " 5", " 6", " 7", " 8", " 9"];
    match usize::try_from(percent).unwrap() {
        near @ ..10 => NEAR[near],
        10..20 => " A",
        20..30 => " B",
        _ => " C",
    }
}
