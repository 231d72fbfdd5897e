//! The naive exchange, the oracle for the engine: it has the same rules in the simplest form, slow
//! and obvious.
//!
//! It has one list of orders, in the order of entry. It stores no holds: available balances are
//! computed from the list each time. It shares only the notation with the engine.

mod accounts;
mod actions;
mod auctions;
mod busts;
mod conditions;
mod days;
mod fills;
mod limits;
mod listing;
mod market;
mod phases;
mod refusals;
mod requests;
mod stops;
mod ticket;

use std::collections::{BTreeMap, BTreeSet};

use rialto_protocol::types::Nanos;

pub(super) use self::accounts::Cause;
pub(super) use self::actions::Action;
use self::fills::Filled;
pub(super) use self::limits::Limit;
pub(super) use self::listing::RULES;
pub(super) use self::market::{FEES, LISTINGS, LOGINS, Rates, TRADED};
use self::market::{Login, due, worth};
pub(super) use self::ticket::{Change, MARKET, Shift, Ticket, Wishes};
use self::ticket::{account_of, name, price_text, rejected, shown_of, terms};
use super::notation::render::decimal;

#[derive(Clone, Copy, Debug)]
struct Order {
    ticket: Ticket,
    account: u32,
    /// The price at which its shares count since its entry; an order to buy holds this price.
    counted_at: u64,
    open: u32,
    executed: u32,
    deadline: Option<Nanos>,
    shown: u32,
    /// Index of the part that is shown, from 0.
    part: u32,
    /// Its rank among orders of the same price, which trade in this order.
    place: (bool, u64),
    /// Value traded since it rests, from which its fee is computed.
    traded: i64,
    /// Whether its owner canceled it while it was final.
    is_canceled: bool,
    /// The number under which its shown part was shown.
    shown_as: u32,
    /// The place of the trade that has triggered a stop order.
    trigger: Option<u64>,
    last_date: u32,
    /// The price that was asked for, and the worst at which a stop order trades.
    asked: u64,
    limit: u64,
    /// When a triggered stop order tries to get closer to its limit.
    moves: Option<Nanos>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Naive {
    orders: Vec<Order>,
    /// With whether their listing has had a corporate action.
    parked: Vec<(Order, bool)>,
    /// Set in a copy in which a stop order is checked: it has no band and no bids.
    is_supposed: bool,
    /// Which orders of a firm must not trade with each other: 0 = none, 1 = all, 2 = those of one
    /// account, 3 = those of one group.
    self_match_key: u8,
    /// By listing; 0 = no price yet.
    pub(super) last_price: [u64; LISTINGS.len()],
    has_traded: [bool; LISTINGS.len()],
    /// The last prices when the session began, and when its date did.
    opening_price: [u64; LISTINGS.len()],
    reference_price: [u64; LISTINGS.len()],
    date: u32,
    actions: BTreeSet<(usize, u32, Action)>,
    trading: [phases::Trading; LISTINGS.len()],
    day: phases::Day,
    done: limits::Done,
    trades: Vec<busts::Trade>,
    /// By listing: the number of trades before its last corporate action.
    final_trades: [usize; LISTINGS.len()],
    cash: BTreeMap<u32, i64>,
    shares: BTreeMap<(u32, usize), i64>,
    last_number: [u32; LOGINS.len()],
    /// The last number that a carried order has taken today.
    last_carried: [u32; LOGINS.len()],
    /// Client order ids that were used, by account.
    used_ids: BTreeSet<(u32, u32)>,
    down_until: [Option<Nanos>; LOGINS.len()],
    down: [bool; LOGINS.len()],
    messages: BTreeMap<(usize, u64), usize>,
    places: u64,
    /// Disabled order entry, by firm and by login.
    disabled: BTreeMap<&'static str, bool>,
    suspensions: BTreeSet<Cause>,
    /// The references of the transfers that were carried out.
    references: BTreeSet<u64>,
    now: Nanos,
    rates: Rates,
    has_listing_rules: bool,
}

/// Kinds of timers. At equal times, variants fire in this order, then by number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Due {
    Calendar,
    /// The next indication of a listing or the measurement of its band (`false`), or the end of its
    /// auction (`true`).
    Auction(usize, bool),
    /// The end of a login's grace period.
    Grace(usize),
    Expiry(usize),
}

impl Naive {
    /// Creates the exchange with the balances of `market.txt`.
    pub(super) fn new(now: Nanos, rates: Rates, self_match_key: u8) -> Self {
        let mut naive = Self { self_match_key, now, rates, ..Self::default() };
        naive.cash.extend([(1, 10_000_000_000), (2, 10_000_000_000), (3, 10_000_000)]);
        naive.cash.extend([(FEES, 0), (5, 100_000_000)]);
        for account in [1, 2] {
            naive.shares.extend([((account, 0), 10_000), ((account, 1), 10_000)]);
        }
        naive
    }

    /// Advances time and returns the events that come before those of the next command.
    pub(super) fn advance(&mut self, now: Nanos) -> Vec<String> {
        let mut said = Vec::new();
        if now.second() != self.now.second() {
            said.push(format!("second {}", now.second()));
        }
        self.now = now;
        while let Some(due) = self.first_due() {
            match due {
                Due::Calendar => said.extend(self.follow_calendar()),
                Due::Auction(listing, false) if self.trading[listing].phase == "continuous" => {
                    self.measure_band(listing);
                }
                Due::Auction(listing, false) => said.extend(self.indicate(listing)),
                Due::Auction(listing, true) => {
                    let closes = self.trading[listing].phase == "closing";
                    let next = if closes { "closed" } else { "continuous" };
                    said.extend(self.enter_phase(listing, next, "", None));
                }
                Due::Grace(login) => {
                    self.down_until[login] = None;
                    let is_of =
                        |order: &Order| order.ticket.login == login && !order.ticket.wishes.lasts;
                    while let Some(at) = self.orders.iter().position(is_of) {
                        said.extend(self.take(at, self.orders[at].open, "Supervisory"));
                    }
                }
                Due::Expiry(at) if self.orders[at].deadline.is_none_or(|end| end > now) => {
                    said.extend(self.follow(at));
                }
                Due::Expiry(at) => said.extend(self.take(at, self.orders[at].open, "Timeout")),
            }
            self.record_best_prices();
        }
        said
    }

    /// The first timer that is due.
    fn first_due(&self) -> Option<Due> {
        let calendar = self.day.ahead.first().map(|&(at, _)| (at, Due::Calendar));
        let auctions = self.trading.iter().enumerate().flat_map(|(listing, trading)| {
            let indication = trading.indicates.map(|at| (at, Due::Auction(listing, false)));
            let end = trading.ends.map(|at| (at, Due::Auction(listing, true)));
            indication.into_iter().chain(end)
        });
        let logins = self.down_until.iter().enumerate();
        let logins = logins.filter_map(|(login, at)| Some(((*at)?, Due::Grace(login))));
        let orders =
            self.orders.iter().map(|it| it.deadline.into_iter().chain(it.moves).min()).enumerate();
        let orders = orders.filter_map(|(order, at)| Some((at?, Due::Expiry(order))));
        let all = calendar.into_iter().chain(auctions).chain(logins).chain(orders);
        all.min().filter(|&(at, _)| at <= self.now).map(|(_, due)| due)
    }

    /// Extends the grace period of one login, or of all.
    pub(super) fn extend_graces(&mut self, seconds: u64, only: Option<usize>) {
        for (login, until) in self.down_until.iter_mut().enumerate() {
            if only.is_none_or(|only| only == login) {
                *until = until.map(|until| until.after(Nanos::from_secs(seconds)));
            }
        }
    }

    pub(super) fn log_out(&mut self, login: usize) -> Vec<String> {
        if self.down[login] {
            return Vec::new();
        }
        self.down[login] = true;
        self.down_until[login] = LOGINS[login].grace.map(|grace| self.now.after(grace));
        vec![format!("{} down, Lost", LOGINS[login].name)]
    }

    /// Returns the login's events without the number of the next message, which the oracle does not
    /// count.
    pub(super) fn log_in(&mut self, login: usize) -> Vec<String> {
        let name = LOGINS[login].name;
        let replaced = (!self.down[login]).then(|| format!("{name} down, Replaced"));
        self.down[login] = false;
        self.down_until[login] = None;
        replaced.into_iter().chain([format!("{name} up")]).collect()
    }

    pub(super) fn enter(&mut self, ticket: &Ticket) -> Vec<String> {
        let ticket = &ticket.timed();
        let login = ticket.login;
        if self.is_carried_number(login, ticket.number) {
            return rejected(ticket, "NumberTakenByCarriedOrder");
        }
        if self.down[login] || ticket.number <= self.last_number[login] {
            return Vec::new();
        }
        self.last_number[login] = ticket.number;
        if !self.takes_message(login) {
            return rejected(ticket, "PortMessageRate");
        }
        if self.has_used(login, account_of(ticket), ticket.id) {
            return rejected(ticket, "ClientOrderIdUsed");
        }
        if let Some(reason) = self.refuse_conditional(ticket, None) {
            return rejected(ticket, reason);
        }
        if ticket.wishes.stop != 0 {
            return self.set_aside("accepted", ticket, 0);
        }
        let end = match (ticket.cross, self.trades(ticket), ticket.immediate) {
            ('O', ..) => " for Opening",
            ('C', ..) => " for Closing",
            ('H', ..) => " for Halt",
            (_, false, true) if !self.is_collared(ticket) => " dead",
            (_, false, false) if shown_of(ticket, ticket.quantity) > 0 => " *",
            _ => "",
        };
        let terms = terms(&self.accepted(ticket));
        let mut said = vec![format!("accepted {} {terms}{end}", name(ticket))];
        said.extend(self.identify(ticket));
        said.extend(self.trade(ticket, 0));
        said
    }

    /// Whether the order matches a resting one and can trade its minimum quantity.
    fn trades(&self, ticket: &Ticket) -> bool {
        self.trades_at_its_price(&self.limited(ticket))
    }

    fn trades_at_its_price(&self, ticket: &Ticket) -> bool {
        let enough =
            ticket.wishes.min == 0 || self.clone().fill(ticket).traded >= ticket.wishes.min;
        self.opposite(ticket).is_some() && enough
    }

    /// Whether it is a market order that would trade only without its price bound.
    fn is_collared(&self, ticket: &Ticket) -> bool {
        ticket.price == MARKET
            && !self.trades(ticket)
            && self.trades_at_its_price(&ticket.at_any_price())
    }

    /// Trades an order and lets the rest of it wait. The ticket's quantity excludes shares executed
    /// before.
    fn trade(&mut self, ticket: &Ticket, executed_before: u32) -> Vec<String> {
        if self.is_collared(ticket) {
            return vec![format!("canceled {} {} Collars, 0 left", name(ticket), ticket.quantity)];
        }
        let counted_at = self.price_held(ticket);
        let (asked, ticket) = (ticket.price, &self.limited(ticket));
        if ticket.immediate && !self.trades(ticket) {
            return Vec::new();
        }
        if ticket.wishes.post_only && self.trades(ticket) {
            return vec![format!("canceled {} {} PostOnly, 0 left", name(ticket), ticket.quantity)];
        }
        let crosses = self.opposite(ticket).is_some();
        let order =
            Order { asked, limit: asked, ..self.order_of(ticket, counted_at) }.timed(self.now);
        let Filled { mut said, open, traded } = self.fill(ticket);
        if open == 0 {
            return said;
        }
        if ticket.immediate {
            let is_collared = asked == MARKET && self.opposite(&ticket.at_any_price()).is_some();
            let reason = if is_collared { "Collars" } else { "ImmediateOrCancel" };
            said.push(format!("canceled {} {open} {reason}, 0 left", name(ticket)));
            return said;
        }
        let shown = shown_of(ticket, open);
        if crosses && shown > 0 {
            let symbol = LISTINGS[ticket.listing].symbol;
            let price = price_text(ticket.listing, ticket.price);
            said.push(format!("rested {} {shown} {symbol} @{price} *", name(ticket)));
        }
        self.orders.push(Order { open, shown, executed: executed_before + traded, ..order });
        said
    }

    fn is_carried_number(&self, login: usize, number: u32) -> bool {
        !self.down[login] && (1..=self.last_carried[login]).contains(&number)
    }

    fn takes_message(&mut self, login: usize) -> bool {
        let messages = self.messages.entry((login, self.now.second())).or_default();
        *messages += 1;
        *messages <= LOGINS[login].rate
    }

    pub(super) fn cancel(&mut self, login: usize, number: u32, intended: u32) -> Vec<String> {
        let found = self.find(login, number);
        let Some(at) = found.filter(|_| !self.down[login]) else { return Vec::new() };
        let Order { open, executed, ref ticket, .. } = self.orders[at];
        let leaves = intended.saturating_sub(executed);
        if leaves >= open || !leaves.is_multiple_of(LISTINGS[ticket.listing].lot) {
            return Vec::new();
        }
        if !self.is_final(ticket) {
            return self.take(at, open - leaves, "User");
        }
        if self.orders[at].is_canceled {
            return Vec::new();
        }
        self.orders[at].is_canceled = leaves == 0;
        let how = if leaves == 0 { "pending" } else { "rejected" };
        vec![format!("cancel of {} {how}", name(&self.orders[at].ticket))]
    }

    /// The book in the notation of "show book".
    pub(super) fn book(&self, listing: usize) -> String {
        let side = |buys: bool, crosses: &str| {
            let orders = self.in_turn(listing, buys, crosses).into_iter().map(|(_, order)| {
                let hidden = order.open - order.shown;
                let shares = match (order.ticket.waits(), hidden) {
                    (false, 1..) => format!("{}+{hidden}", order.shown),
                    _ => order.open.to_string(),
                };
                let price = price_text(listing, order.ticket.price);
                format!("{} {shares}@{price}", name(&order.ticket))
            });
            orders.collect::<Vec<_>>().join(", ")
        };
        let sides =
            |crosses| format!("bids [{}] asks [{}]", side(true, crosses), side(false, crosses));
        let waiting = [("opening", "OH"), ("closing", "C")].map(|(auction, crosses)| {
            let sides = sides(crosses);
            if sides == "bids [] asks []" { String::new() } else { format!(" {auction} {sides}") }
        });
        sides("N") + &waiting.concat()
    }

    /// Cash and what is held of it, in the notation of "show balance".
    pub(super) fn cash(&self, account: u32) -> String {
        let total = self.cash[&account];
        format!("{} USD, {} held", decimal(total, 4), decimal(self.cash_held(account), 4))
    }

    pub(super) fn shares(&self, account: u32, listing: usize) -> String {
        let total = self.shares.get(&(account, listing)).copied().unwrap_or(0);
        let held = self.shares_held(account, listing);
        format!("{total} {}, {held} held", LISTINGS[listing].symbol)
    }

    fn find(&self, login: usize, number: u32) -> Option<usize> {
        let mut tickets = self.orders.iter().map(|order| &order.ticket);
        tickets.position(|ticket| ticket.login == login && ticket.number == number)
    }

    /// The orders of a side that are for continuous trading, `N`, or wait for these auctions, in
    /// the order in which they trade: by price, then by rank.
    fn in_turn(&self, listing: usize, buys: bool, crosses: &str) -> Vec<(usize, Order)> {
        let orders = self.orders.iter().copied().enumerate().filter(|(_, order)| {
            let ticket = &order.ticket;
            ticket.listing == listing
                && (ticket.side == "buy") == buys
                && crosses.contains(ticket.cross)
        });
        let mut orders: Vec<_> = orders.collect();
        orders.sort_by_key(|(_, order)| {
            let rank = match order.ticket.price {
                MARKET => 0,
                price if buys => u64::MAX - price,
                price => price,
            };
            (rank, order.place)
        });
        orders
    }

    /// The resting order that trades first against a ticket; none for a ticket that waits for an
    /// auction.
    fn opposite(&self, ticket: &Ticket) -> Option<usize> {
        if ticket.waits() || self.trading[ticket.listing].phase != "continuous" {
            return None;
        }
        let (buys, limit) = (ticket.side == "buy", ticket.price);
        let best = self.in_turn(ticket.listing, !buys, "N").first().copied()?;
        let price = best.1.ticket.price;
        let crosses = if buys { price <= limit } else { price >= limit };
        crosses.then_some(best.0)
    }

    /// Cancels shares of an order.
    fn take(&mut self, at: usize, quantity: u32, reason: &str) -> Vec<String> {
        let Order { open, ref ticket, .. } = self.orders[at];
        let leaves = open - quantity;
        let gone = format!("canceled {} {quantity} {reason}, {leaves} left", name(ticket));
        self.cut(at, quantity, gone)
    }

    /// Cancels all orders of a listing with these cross types, the buyers' first.
    fn take_all(&mut self, listing: usize, crosses: &str, reason: &str) -> Vec<String> {
        let mut said = Vec::new();
        for buys in [true, false] {
            while let Some(&(at, order)) = self.in_turn(listing, buys, crosses).first() {
                said.extend(self.take(at, order.open, reason));
            }
        }
        said
    }

    /// Removes shares from an order, hidden ones first, and returns the events for its owner and
    /// the feed.
    fn cut(&mut self, at: usize, quantity: u32, gone: String) -> Vec<String> {
        let order = &mut self.orders[at];
        order.open -= quantity;
        let (leaves, name) = (order.open, name(&Ticket { number: order.shown_as, ..order.ticket }));
        let shown_leaves = order.shown.min(leaves);
        let shown = order.shown - shown_leaves;
        order.shown = shown_leaves;
        let first_part = order.part == 0;
        let was_shown = shown + shown_leaves > 0;
        if leaves == 0 {
            self.orders.remove(at);
        }
        if was_shown && first_part && (leaves == 0 || shown == quantity) {
            return vec![gone + " *"];
        }
        let less = format!("shown {name} {shown} less, {shown_leaves} left *");
        if shown > 0 { vec![gone, less] } else { vec![gone] }
    }
}
