//! Busts of the naive exchange: it remembers every trade, and undoes it or settles it again.

use super::fills::fee_text;
use super::{FEES, LISTINGS, Naive, Order, price_text, worth};
use crate::tests::notation::render::decimal;

/// A trade in its current state.
#[derive(Clone, Debug)]
pub(super) struct Trade {
    pub(super) listing: usize,
    pub(super) quantity: u32,
    pub(super) price: u64,
    /// The buyer's order, account and fee, then the seller's.
    pub(super) sides: [(String, u32, i64); 2],
    pub(super) busted: bool,
    /// Whether the feed reported a fill of it.
    pub(super) on_feed: bool,
    /// Whether it is part of an auction's single print.
    pub(super) in_auction: bool,
}

impl Naive {
    /// Undoes the trade with this index, counted in a circle.
    pub(in super::super) fn bust(&mut self, number: usize) -> Vec<String> {
        let Some(trade) = self.pick(number) else { return Vec::new() };
        if number % self.trades.len() < self.final_trades[trade.listing] {
            return vec!["refused BustTrade, Day".to_owned()];
        }
        if trade.busted {
            return vec!["refused BustTrade, TradeOver".to_owned()];
        }
        let was = self.totals(&trade);
        self.pay(&trade, -1);
        let at = number % self.trades.len();
        self.trades[at].busted = true;
        self.find_last_price(&trade);
        let quantity = i64::from(trade.quantity);
        self.deliver(&trade, -1);
        let what = what(&trade);
        let feed = feed(trade.on_feed);
        let mut said = vec![format!("bust of {what} Erroneous{}{feed}", self.debts(&trade))];
        for (name, account, fee) in &trade.sides {
            let (price, has) = (at_price(&trade, *fee), self.has(*account, trade.listing));
            said.push(format!("busted {name} {quantity} {price}, has {has}"));
        }
        said.extend(self.cancel_uncovered(&trade, was));
        said
    }

    /// Changes the price of a trade by this many ticks.
    pub(in super::super) fn correct(&mut self, number: usize, ticks: i64) -> Vec<String> {
        let Some(was) = self.pick(number) else { return Vec::new() };
        if number % self.trades.len() < self.final_trades[was.listing] {
            return vec!["refused TradeCorrection, Day".to_owned()];
        }
        if was.busted {
            return vec!["refused TradeCorrection, TradeOver".to_owned()];
        }
        let tick = i64::try_from(LISTINGS[was.listing].tick).unwrap();
        let price = was.price.saturating_add_signed(ticks * tick);
        let is_allowed =
            self.is_on_tick(was.listing, price) && self.daily_limits(was.listing).contains(&price);
        if price == was.price || price == 0 || !is_allowed {
            return vec!["refused TradeCorrection, Invalid".to_owned()];
        }
        let printed = was.on_feed && !was.in_auction;
        let mut is = Trade { price, on_feed: printed, ..was.clone() };
        let values = [&was, &is].map(|trade| i128::from(value(trade)));
        for (_, _, fee) in &mut is.sides {
            let part = i128::from(*fee) * values[1] / values[0];
            *fee = i64::try_from(part.clamp(-values[1] / 10, values[1] / 10)).unwrap();
        }
        let totals_before = self.totals(&was);
        self.pay(&was, -1);
        self.pay(&is, 1);
        let at = number % self.trades.len();
        self.trades[at] = is.clone();
        self.find_last_price(&is);
        let what = what(&is);
        let feed = feed(was.on_feed);
        let mut said = vec![format!("correction to {what} Erroneous{}{feed}", self.debts(&is))];
        for ((name, account, old), (_, _, new)) in was.sides.iter().zip(&is.sides) {
            let (old, new) = (at_price(&was, *old), at_price(&is, *new));
            let (quantity, has) = (is.quantity, self.has(*account, is.listing));
            said.push(format!("corrected {name} {quantity} {old} to {new}, has {has}"));
        }
        let symbol = LISTINGS[is.listing].symbol;
        let print = format!("printed {} {symbol} {} *", is.quantity, at_price(&is, 0));
        said.extend(printed.then_some(print));
        said.extend(self.cancel_uncovered(&is, totals_before));
        said
    }

    fn find_last_price(&mut self, &Trade { listing, in_auction, .. }: &Trade) {
        let last = self.trades[self.final_trades[listing]..]
            .iter()
            .rfind(|trade| trade.listing == listing && !trade.busted);
        let price = last.map_or(self.opening_price[listing], |it| it.price);
        if std::mem::replace(&mut self.last_price[listing], price) != price {
            if in_auction {
                self.trading[listing].anchor = price;
            }
            self.start_band(listing);
        }
    }

    /// Cancels orders of a side whose balance has become smaller, the youngest first, until the
    /// balance covers the others.
    fn cancel_uncovered(&mut self, trade: &Trade, was: [(i64, i64); 2]) -> Vec<String> {
        let mut said = Vec::new();
        let listing = trade.listing;
        for ((_, account, _), (cash_was, shares_was)) in trade.sides.iter().zip(was) {
            let account = *account;
            let (cash, shares) = self.totals_of(account, listing);
            let is_of = |order: &Order, side| order.account == account && order.ticket.side == side;
            while cash < cash_was
                && cash < self.cash_held(account)
                && let Some(at) = self.orders.iter().rposition(|order| is_of(order, "buy"))
            {
                said.extend(self.take(at, self.orders[at].open, "Supervisory"));
            }
            let is_sale = |order: &Order| is_of(order, "sell") && order.ticket.listing == listing;
            while shares < shares_was
                && shares < self.shares_held(account, listing)
                && let Some(at) = self.orders.iter().rposition(is_sale)
            {
                said.extend(self.take(at, self.orders[at].open, "Supervisory"));
            }
        }
        said
    }

    /// Cash and shares of both sides, the buyer's first.
    fn totals(&self, trade: &Trade) -> [(i64, i64); 2] {
        let [(_, buyer, _), (_, seller, _)] = trade.sides;
        [self.totals_of(buyer, trade.listing), self.totals_of(seller, trade.listing)]
    }

    fn totals_of(&self, account: u32, listing: usize) -> (i64, i64) {
        (self.cash[&account], self.shares.get(&(account, listing)).copied().unwrap_or(0))
    }

    fn pick(&self, number: usize) -> Option<Trade> {
        self.trades.get(number % self.trades.len().max(1)).cloned()
    }

    /// Settles the cash and fees of a trade and counts its value; a negative sign reverses that.
    pub(super) fn pay(&mut self, trade: &Trade, sign: i64) {
        let paid = sign * value(trade);
        let [(_, buyer, buyer_fee), (_, seller, seller_fee)] = &trade.sides;
        let fees = sign * (buyer_fee + seller_fee);
        *self.cash.entry(*buyer).or_default() -= paid + sign * buyer_fee;
        *self.cash.entry(*seller).or_default() += paid - sign * seller_fee;
        *self.cash.entry(FEES).or_default() += fees;
        self.done.count_value((*buyer, *seller), paid);
    }

    /// Delivers the shares of a trade and counts them; a negative sign reverses that.
    pub(super) fn deliver(&mut self, trade: &Trade, sign: i64) {
        let quantity = sign * i64::from(trade.quantity);
        let [(_, buyer, _), (_, seller, _)] = trade.sides;
        *self.shares.entry((buyer, trade.listing)).or_default() += quantity;
        *self.shares.entry((seller, trade.listing)).or_default() -= quantity;
        self.done.count_shares((buyer, seller), trade.listing, quantity);
    }

    fn has(&self, account: u32, listing: usize) -> String {
        let shares = self.shares.get(&(account, listing)).copied().unwrap_or(0);
        format!("{} USD and {shares} {}", decimal(self.cash[&account], 4), LISTINGS[listing].symbol)
    }

    fn debts(&self, trade: &Trade) -> String {
        let owes = |account, who: &str| {
            let cash = self.cash[account] < 0;
            let shares = self.shares.get(&(*account, trade.listing)).is_some_and(|held| *held < 0);
            let debts = [(cash, "cash"), (shares, "shares")].map(|(owes, what)| {
                if owes { format!(", {who}'s {what} below zero") } else { String::new() }
            });
            debts.concat()
        };
        owes(&trade.sides[0].1, "buyer") + &owes(&trade.sides[1].1, "seller")
    }
}

fn what(trade: &Trade) -> String {
    let [(bought, ..), (sold, ..)] = &trade.sides;
    let symbol = LISTINGS[trade.listing].symbol;
    format!("{} {symbol} {} of {bought} with {sold}", trade.quantity, at_price(trade, 0))
}

fn feed(on_feed: bool) -> &'static str {
    if on_feed { " *" } else { "" }
}

fn value(trade: &Trade) -> i64 {
    worth(trade.price, trade.quantity, trade.listing)
}

fn at_price(trade: &Trade, fee: i64) -> String {
    format!("@{}{}", price_text(trade.listing, trade.price), fee_text(fee))
}
