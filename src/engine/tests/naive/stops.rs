//! The prices of triggered stop orders in the naive exchange.

use rialto_protocol::types::Nanos;

use super::market::{due, worth};
use super::{MARKET, Naive, Order, Ticket};

impl Order {
    pub(super) fn timed(self, now: Nanos) -> Self {
        let Ticket { wishes, price, .. } = self.ticket;
        let moves =
            wishes.stop != 0 && !self.is_aside() && price != self.asked && !wishes.post_only;
        let at = if self.asked == MARKET { now } else { Nanos::from_secs(now.second() + 1) };
        Self { moves: moves.then_some(at), ..self }
    }

    /// Whether it would trade at `price` with this limit.
    fn reaches(&self, limit: u64, price: u64) -> bool {
        if self.ticket.side == "buy" { price <= limit } else { price >= limit }
    }
}

impl Naive {
    pub(super) fn stop_limit(&self, Order { ticket, counted_at, .. }: &Order) -> u64 {
        let part = 10_000 - self.tightest(ticket, "Collar").min(10_000).unsigned_abs();
        match (ticket.price, ticket.side) {
            (MARKET, "buy") => *counted_at,
            (MARKET, _) => {
                self.tick_at_least(ticket.listing, (ticket.wishes.stop * part).div_ceil(10_000))
            }
            (price, _) => price,
        }
    }

    fn protection(&self, &Order { ticket, asked, limit, .. }: &Order) -> u64 {
        let daily = Some(self.daily_limits(ticket.listing)).filter(|it| *it.start() > 0);
        match daily.or(self.around(ticket.listing, ticket.wishes.stop, 1_000)) {
            Some(range) if asked == MARKET && ticket.side == "buy" => limit.min(*range.end()),
            Some(range) if asked == MARKET => limit.max(*range.start()),
            _ => limit,
        }
    }

    pub(super) fn stop_price(&self, order: &Order) -> u64 {
        let (Ticket { listing, immediate, .. }, buys) = (order.ticket, order.ticket.side == "buy");
        let mut price = order.limit;
        if order.asked == MARKET && !immediate {
            let worst = |mut wanted: u32, limit| {
                let mut price = None;
                for (_, other) in self.in_turn(listing, !buys, "N") {
                    if wanted > 0 && order.reaches(limit, other.ticket.price) {
                        (price, wanted) =
                            (Some(other.ticket.price), wanted.saturating_sub(other.open));
                    }
                }
                price
            };
            let fills_now = |price: &u64| {
                self.trading[listing].phase == "continuous"
                    && self.corridors(listing).iter().all(|it| it.contains(price))
            };
            let (last, near) = (self.last_price[listing], self.protection(order));
            let found = worst(order.open, price)
                .filter(fills_now)
                .or(worst(u32::MAX, near))
                .or(worst(1, price));
            price = found.unwrap_or(if order.reaches(near, last) { last } else { near });
        }
        let daily = self.daily_limits(listing);
        let price = if buys {
            price.min(order.limit).min(*daily.end())
        } else {
            price.max(order.limit).max(*daily.start())
        };
        self.limited(&Ticket { price, ..order.entered() }).price
    }

    pub(super) fn follow(&mut self, at: usize) -> Vec<String> {
        let next = Nanos::from_secs(self.now.second() + 1);
        self.orders[at].moves = self.orders[at].timed(self.now).moves.and(Some(next));
        let (order, price) = (self.orders[at], self.stop_price(&self.orders[at]));
        let (was, near) = (order.ticket.price, self.protection(&order));
        if order.moves.is_none()
            || price == was
            || order.reaches(was, price) && order.reaches(near, was)
        {
            return Vec::new();
        }
        self.enter_stop(at, price).unwrap_or_default()
    }

    pub(super) fn enter_stop(
        &mut self,
        at: usize,
        price: u64,
    ) -> Result<Vec<String>, &'static str> {
        let order @ Order { account, deadline, last_date, asked, limit, .. } =
            self.orders.remove(at);
        let immediate = order.ticket.immediate || order.ticket.wishes.min > 0;
        let ticket @ Ticket { listing, side, .. } = Ticket { price, immediate, ..order.entered() };
        let (phase, rates) = (self.trading[listing].phase, self.rates);
        let value = worth(price, order.open, listing);
        let spare = self.cash[&account] - self.cash_held(account) - value;
        let lacks = |rate| side == "buy" && due(value, rate).max(0) > spare;
        let refusals = [
            (matches!(phase, "halted" | "closed") || immediate && phase != "continuous", "Halted"),
            (!self.daily_limits(listing).contains(&price), "FatFinger"),
            (lacks(rates.maker), "AggregateExposure"),
        ];
        if let Some((_, why)) = refusals.into_iter().find(|it| it.0) {
            self.orders.insert(at, order);
            return Err(why);
        }
        if lacks(rates.taker) {
            self.rates.taker = rates.maker.max(0);
        }
        let counted_at = price.max(if side == "buy" { 0 } else { self.last_price[listing] });
        let said = self.succeed("triggered", &order, ticket);
        self.rates = rates;
        if let Some(at) = self.find(ticket.login, ticket.number) {
            let rest = Order { counted_at, deadline, last_date, asked, limit, ..self.orders[at] };
            self.orders[at] = rest.timed(self.now);
        }
        Ok(said)
    }
}
