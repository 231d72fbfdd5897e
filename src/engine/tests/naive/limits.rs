//! Risk limits of the naive exchange: reasons to refuse an order that its account could pay for.

use std::collections::BTreeMap;

use rialto_protocol::types::Nanos;

use super::{LISTINGS, LOGINS, MARKET, Naive, Order, Ticket, account_of, worth};
use crate::tests::notation::render::decimal;

/// A limit in the notation of operators.
#[derive(Clone, Copy, Debug)]
pub(in super::super) struct Limit {
    /// The subject, such as `account 1 ACME`, or `account 1 USD` for a limit in a currency.
    pub(in super::super) subject: &'static str,
    pub(in super::super) key: &'static str,
    /// 0 removes the limit.
    pub(in super::super) value: i64,
}

impl Limit {
    /// The value as text; an amount has the decimals of its currency.
    pub(in super::super) fn text(&self) -> String {
        match self.key {
            "OrderNotional" | "GrossExposure" | "NetExposure" => decimal(self.value, 4),
            _ => self.value.to_string(),
        }
    }
}

/// The activity of the day, and the limits on it.
#[derive(Clone, Debug, Default)]
pub(super) struct Done {
    pub(super) limits: BTreeMap<(&'static str, &'static str), i64>,
    /// By account and listing.
    shares: BTreeMap<(u32, usize), i64>,
    bought: BTreeMap<u32, i64>,
    sold: BTreeMap<u32, i64>,
    /// The last orders of each account that came while a duplicate window was set.
    recent: BTreeMap<u32, Vec<(Nanos, Ticket)>>,
}

impl Done {
    pub(super) fn begin_date(&mut self) {
        (self.shares, self.bought, self.sold) = Default::default();
    }

    /// Counts the value of a trade; a negative value reverses a trade.
    pub(super) fn count_value(&mut self, (buyer, seller): (u32, u32), paid: i64) {
        *self.bought.entry(buyer).or_default() += paid;
        *self.sold.entry(seller).or_default() += paid;
    }

    /// Counts the shares of a trade; a negative quantity reverses a trade.
    pub(super) fn count_shares(
        &mut self,
        (buyer, seller): (u32, u32),
        listing: usize,
        quantity: i64,
    ) {
        for account in [buyer, seller] {
            *self.shares.entry((account, listing)).or_default() += quantity;
        }
    }
}

impl Naive {
    pub(in super::super) fn limit(&mut self, limit: Limit) -> Vec<String> {
        self.done.limits.insert((limit.subject, limit.key), limit.value);
        let scope = match *limit.subject.split(' ').collect::<Vec<_>>() {
            ["venue", ..] => "Venue",
            ["firm", _] | ["firm", _, "USD"] => "Firm",
            ["firm", ..] => "FirmSymbol",
            ["account", _] | ["account", _, "USD"] => "Account",
            ["account", ..] => "AccountSymbol",
            _ => "Symbol",
        };
        let names =
            limit.subject.split_once(' ').map_or(String::new(), |names| format!(" {}", names.1));
        vec![format!("limit {scope}{names} {} {}", limit.key, limit.text())]
    }

    /// Every limit with this key that applies to an order, with its subject.
    fn limits_of(&self, ticket: &Ticket, key: &str) -> impl Iterator<Item = (&'static str, i64)> {
        let (firm, account) = (LOGINS[ticket.login].firm, account_of(ticket));
        let symbol = LISTINGS[ticket.listing].symbol;
        let subjects = [
            "venue".to_owned(),
            "venue USD".to_owned(),
            format!("firm {firm}"),
            format!("firm {firm} USD"),
            format!("account {account}"),
            format!("account {account} USD"),
            format!("symbol {symbol}"),
            format!("firm {firm} {symbol}"),
            format!("account {account} {symbol}"),
        ];
        let set = self.done.limits.iter().filter(|((of, k), value)| {
            *k == key && **value != 0 && subjects.iter().any(|subject| subject == of)
        });
        set.map(|((of, _), &value)| (*of, value)).collect::<Vec<_>>().into_iter()
    }

    pub(super) fn tightest(&self, ticket: &Ticket, key: &str) -> i64 {
        self.limits_of(ticket, key).map(|(_, value)| value).min().unwrap_or(i64::MAX)
    }

    /// The price that is `collar` basis points from the last one, rounded to a tick towards the
    /// last price.
    fn collar(&self, ticket: &Ticket, collar: u64, buys: bool) -> u64 {
        let (listing, last) = (ticket.listing, self.last_price[ticket.listing]);
        let limits = self.daily_limits(listing);
        if buys {
            return self
                .tick_at_most(listing, last * (10_000 + collar) / 10_000)
                .min(*limits.end());
        }
        let lowest = (last * (10_000 - collar)).div_ceil(10_000);
        self.tick_at_least(listing, lowest).max(*limits.start())
    }

    /// The ticket with the worst price at which it may trade. An auction has collars of its own and
    /// no band.
    pub(super) fn limited(&self, ticket: &Ticket) -> Ticket {
        if ticket.waits() {
            return *ticket;
        }
        let buys = ticket.side == "buy";
        let price = if ticket.price == MARKET { self.collared(ticket, buys) } else { ticket.price };
        let price = match self.band(ticket.listing) {
            None => price,
            Some(band) if buys => price.min(*band.end()),
            Some(band) => price.max(*band.start()),
        };
        Ticket { price, ..*ticket }
    }

    /// The ticket with the price of its acceptance.
    pub(super) fn accepted(&self, ticket: &Ticket) -> Ticket {
        if ticket.price == MARKET { *ticket } else { self.limited(ticket) }
    }

    pub(super) fn collared(&self, ticket: &Ticket, buys: bool) -> u64 {
        let listing = ticket.listing;
        let is_bounded = self.limits_of(ticket, "Collar").next().is_some()
            || self.band(listing).is_some()
            || self.daily_limits(listing) != (0..=u64::MAX);
        if !is_bounded {
            let tenth = self.around(listing, self.last_price[listing], 1_000).unwrap();
            return if buys { *tenth.end() } else { *tenth.start() };
        }
        let collar = self.tightest(ticket, "Collar").min(10_000).unsigned_abs();
        self.collar(ticket, collar, buys)
    }

    /// The price at which its shares are held and counted.
    pub(super) fn price_held(&self, ticket: &Ticket) -> u64 {
        let (trading, last) = (self.trading[ticket.listing], self.last_price[ticket.listing]);
        if ticket.price == MARKET && ticket.waits() {
            return trading.collar;
        }
        if ticket.price == MARKET {
            return self.collared(ticket, true);
        }
        if ticket.side == "buy" {
            return self.limited(ticket).price;
        }
        // A bid counts only in continuous trading or before the first trade, since one bid in an
        // auction says little about the price.
        let bids_count = (trading.phase == "continuous" || last == 0) && !self.is_supposed;
        let bids = self.in_turn(ticket.listing, true, "N");
        let best_bid = bids.first().filter(|_| bids_count).map_or(0, |(_, bid)| bid.ticket.price);
        self.limited(ticket).price.max(best_bid).max(last)
    }

    pub(super) fn refuse_for_limits(
        &self,
        ticket: &Ticket,
        value: i64,
        is_new: bool,
    ) -> Option<&'static str> {
        let tightest = |key| self.tightest(ticket, key);
        let (account, buys) = (account_of(ticket), ticket.side == "buy");
        let is_set = |key| self.limits_of(ticket, key).next().is_some();
        if is_set("Restricted") {
            return Some("RestrictedStock");
        }
        if ticket.price == MARKET && is_set("NoMarketOrders") {
            return Some("MarketOrderNotAllowed");
        }
        if i64::from(ticket.quantity) > tightest("OrderQuantity") {
            return Some("OrderQuantity");
        }
        let has_price = self.last_price[ticket.listing] > 0;
        if ticket.price != MARKET && is_set("Collar") && has_price {
            let bound = self.collar(ticket, tightest("Collar").unsigned_abs(), buys);
            if if buys { ticket.price > bound } else { ticket.price < bound } {
                return Some("FatFinger");
            }
        }
        if value > tightest("OrderNotional") {
            return Some("OrderNotional");
        }
        let is_beyond = |key, counted: &dyn Fn(&[u32]) -> i64| {
            self.limits_of(ticket, key).any(|(of, most)| counted(&counted_for(of, account)) > most)
        };
        let more = i64::from(ticket.quantity);
        if is_beyond("SharesPerDay", &|of| self.shares_done(of, ticket.listing) + more) {
            return Some("SharesExceedThreshold");
        }
        if !ticket.immediate && is_beyond("OpenOrders", &|of| self.open_orders(of) + 1) {
            return Some("Other");
        }
        let gross = |of: &[u32]| self.exposure(of, (buys, value)).0;
        let net = |of: &[u32]| self.exposure(of, (buys, value)).1;
        if is_beyond("GrossExposure", &gross) || is_beyond("NetExposure", &net) {
            return Some("AggregateExposure");
        }
        let recent = self.done.recent.get(&account);
        let is_same = |(time, other): &(Nanos, Ticket)| {
            (other.listing, other.side) == (ticket.listing, ticket.side)
                && (other.quantity, other.price) == (ticket.quantity, ticket.price)
                && self.now.since(*time) < self.window(ticket)
        };
        let repeats = is_new && recent.is_some_and(|orders| orders.iter().any(is_same));
        repeats.then_some("DuplicateOrder")
    }

    /// The reason why an order may not be open beside the others.
    pub(super) fn refuse_room(&self, ticket: &Ticket) -> Option<&'static str> {
        let is_full = |(of, most)| self.open_orders(&counted_for(of, account_of(ticket))) >= most;
        let is_full =
            self.is_full(ticket.login) || self.limits_of(ticket, "OpenOrders").any(is_full);
        self.limits_of(ticket, "Restricted")
            .next()
            .map(|_| "Regulatory")
            .or(is_full.then_some("NoRoom"))
    }

    fn orders_of(&self, accounts: &[u32]) -> impl Iterator<Item = &Order> {
        self.orders.iter().filter(|order| accounts.contains(&order.account))
    }

    fn open_orders(&self, accounts: &[u32]) -> i64 {
        i64::try_from(self.orders_of(accounts).count()).unwrap()
    }

    /// Shares of a listing, traded or open.
    fn shares_done(&self, accounts: &[u32], listing: usize) -> i64 {
        let of_listing = self.orders_of(accounts).filter(|order| order.ticket.listing == listing);
        let open: i64 = of_listing.map(|order| i64::from(order.open)).sum();
        let traded =
            accounts.iter().filter_map(|&account| self.done.shares.get(&(account, listing)));
        open + traded.sum::<i64>()
    }

    /// Gross and net exposure, including another order of this value.
    fn exposure(&self, accounts: &[u32], (buys, value): (bool, i64)) -> (i64, i64) {
        let open_value = |buys: bool| {
            let of_side =
                self.orders_of(accounts).filter(|order| (order.ticket.side == "buy") == buys);
            let values =
                of_side.map(|order| worth(order.counted_at, order.open, order.ticket.listing));
            values.sum::<i64>()
        };
        let [bought, sold]: [i64; 2] = [&self.done.bought, &self.done.sold]
            .map(|done| accounts.iter().filter_map(|account| done.get(account)).sum());
        let buys_value = bought + open_value(true) + if buys { value } else { 0 };
        let sells_value = sold + open_value(false) + if buys { 0 } else { value };
        (buys_value + sells_value, (buys_value - sold).max(sells_value - bought))
    }

    /// Remembers an accepted order, to find duplicates of it.
    pub(super) fn remember(&mut self, ticket: &Ticket) {
        if self.window(ticket) == Nanos::ZERO {
            return;
        }
        let recent = self.done.recent.entry(account_of(ticket)).or_default();
        recent.push((self.now, *ticket));
        if recent.len() > 16 {
            recent.remove(0);
        }
    }

    fn window(&self, ticket: &Ticket) -> Nanos {
        let windows = self.limits_of(ticket, "DuplicateWindow").map(|(_, value)| value);
        let longest = windows.max().unwrap_or(0);
        Nanos::from_millis(longest.unsigned_abs())
    }
}

/// The accounts that a limit counts together: all of a firm, or else one.
fn counted_for(subject: &str, account: u32) -> Vec<u32> {
    match subject.split_at_checked(9) {
        Some(("firm ALFA", _)) => vec![1, 5],
        Some(("firm BETA", _)) => vec![2, 3],
        _ => vec![account],
    }
}
