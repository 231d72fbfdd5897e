//! Requests to the naive exchange about resting orders and about order entry.

use super::{
    Change, LISTINGS, LOGINS, Login, MARKET, Naive, Order, Shift, Ticket, name, rejected, shown_of,
    terms,
};

impl Naive {
    pub(in super::super) fn replace(&mut self, change: &Change) -> Vec<String> {
        let Change { login, original, number, quantity, ticks, immediate, id, wishes, .. } =
            *change;
        if self.is_carried_number(login, number) {
            return carried_number(login, number, id);
        }
        let Some(at) = self.find(login, original) else { return Vec::new() };
        if self.down[login] || number <= self.last_number[login] {
            return Vec::new();
        }
        let order = self.orders[at];
        let asked = Ticket { number, id, ..order.entered() };
        let refused = if !self.takes_message(login) {
            Some("PortMessageRate")
        } else if self.is_final(&order.ticket) {
            Some("ReplaceNotAllowed")
        } else if self.has_used(login, order.account, id) {
            Some("ClientOrderIdUsed")
        } else {
            None
        };
        if let Some(reason) = refused {
            self.last_number[login] = number;
            return rejected(&asked, reason);
        }
        let listing = order.ticket.listing;
        let tick = LISTINGS[listing].tick.cast_signed();
        let has_price = order.ticket.price != MARKET;
        let was = if has_price { order.ticket.price } else { self.last_price[listing] };
        let price = match ticks {
            Shift::Ticks(ticks) => was.saturating_add_signed(ticks * tick),
            Shift::Off => was + 1,
            Shift::Market => MARKET,
        };
        let quantity = quantity.saturating_sub(order.executed);
        let (account, strategy) = (order.account, change.strategy.or(order.ticket.strategy));
        let ticket =
            Ticket { quantity, price, immediate, account, strategy, wishes, ..asked }.timed();
        if change.keeps_place
            && (order.is_aside() || !immediate)
            && self.only_shrinks(&order, &ticket)
        {
            return self.shrink(at, &ticket);
        }
        let gone = self.take(at, order.open, "User");
        let refused = self.refuse_conditional(&ticket, Some(&order));
        if refused.is_some() && !change.keeps {
            return gone;
        }
        self.last_number[login] = number;
        if let Some(reason) = refused {
            self.orders.insert(at, order);
            return rejected(&ticket, reason);
        }
        let how = format!("replaced {} by", name(&order.ticket));
        if ticket.is_set_aside(Some(&order)) {
            let mut said = self.set_aside(&how, &ticket, order.executed);
            said[0] += if order.shown > 0 { " *" } else { "" };
            let trigger = (!ticket.stops(Some(&order))).then_some(self.places);
            self.orders.last_mut().unwrap().trigger = trigger;
            return said;
        }
        self.succeed(&how, &order, ticket)
    }

    pub(super) fn succeed(&mut self, how: &str, order: &Order, ticket: Ticket) -> Vec<String> {
        let end = match (self.trades(&ticket), ticket.immediate) {
            (true, _) => " trading",
            (false, true) if self.is_collared(&ticket) => " trading",
            (false, true) => " dead",
            (false, false) => "",
        };
        let rests = !ticket.immediate && !self.trades(&ticket);
        let is_seen = order.shown > 0 || (rests && shown_of(&ticket, ticket.quantity) > 0);

        let feed = if is_seen { " *" } else { "" };
        let terms = terms(&self.accepted(&ticket));
        let mut said = vec![format!("{how} {} {terms}{end}{feed}", name(&ticket))];
        said.extend(self.identify(&ticket).filter(|_| ticket.number != order.ticket.number));
        said.extend(self.trade(&ticket, order.executed));
        said
    }

    pub(in super::super) fn modify(
        &mut self,
        login: usize,
        number: u32,
        (side, intended): (&'static str, u32),
    ) -> Vec<String> {
        let found = self.find(login, number);
        let Some(at) = found.filter(|_| !self.down[login]) else { return Vec::new() };
        let Order { open, executed, ref ticket, account, .. } = self.orders[at];
        let leaves = intended.saturating_sub(executed).min(open);
        let listing = &LISTINGS[ticket.listing];
        if leaves == 0 || !leaves.is_multiple_of(listing.lot) {
            return Vec::new();
        }
        if (side == "buy") != (ticket.side == "buy") || (side == ticket.side && leaves == open) {
            return Vec::new();
        }
        let may_short = listing.short && account == 5;
        let total = self.shares.get(&(account, ticket.listing)).copied().unwrap_or(0);
        let held = self.shares_held(account, ticket.listing) - i64::from(open - leaves);
        let may = match side {
            _ if side == ticket.side => true,
            "short" => may_short,
            _ => total >= held,
        };
        if !may {
            return Vec::new();
        }
        if self.is_final(ticket) {
            return vec![format!("cancel of {} rejected", name(ticket))];
        }
        self.orders[at].ticket.side = side;
        let mut said =
            vec![format!("modified {} {side}, {leaves} left", name(&self.orders[at].ticket))];
        if leaves == open {
            return said;
        }
        let gone = self.take(at, open - leaves, "");
        // Only the feed gets an event for the shown shares.
        let order = &gone[0];
        let shown = gone.iter().find(|line| line.starts_with("shown")).cloned();
        let name = name(&self.orders[at].ticket);
        let all = format!("shown {name} {} less, {leaves} left *", open - leaves);
        said.extend(if order.ends_with('*') { Some(all) } else { shown });
        said
    }

    pub(in super::super) fn mass_cancel(
        &mut self,
        login: usize,
        number: u32,
        (listing, side, all_ports): (Option<usize>, Option<&'static str>, bool),
    ) -> Vec<String> {
        if self.is_carried_number(login, number) {
            return carried_number(login, number, 0);
        }
        if !self.takes_request(login, number) {
            return Vec::new();
        }
        let Login { name, firm, .. } = LOGINS[login];
        if !self.takes_message(login) {
            return vec![format!("rejected {name}.{number} PortMessageRate")];
        }
        let symbol = listing.map_or(String::new(), |row| format!(" {}", LISTINGS[row].symbol));
        let of_side = side.map_or(String::new(), |side| format!(" {side}"));
        let whose = if all_ports { "*" } else { firm };
        let mut said = vec![format!("mass cancel {name}.{number} of {whose}{symbol}{of_side}")];
        let concerns = |row: &Login| if all_ports { row.firm == firm } else { row.name == name };
        for (login, _) in LOGINS.iter().enumerate().filter(|(_, row)| concerns(row)) {
            let matches = |naive: &Self, order: &Order| {
                order.ticket.login == login
                    && !naive.is_final(&order.ticket)
                    && listing.is_none_or(|listing| order.ticket.listing == listing)
                    && side.is_none_or(|side| order.ticket.side == side)
            };
            while let Some(at) = self.orders.iter().position(|order| matches(self, order)) {
                said.extend(self.take(at, self.orders[at].open, "User"));
            }
        }
        said
    }

    pub(in super::super) fn switch(
        &mut self,
        login: usize,
        number: u32,
        (enables, all_ports): (bool, bool),
    ) -> Vec<String> {
        if self.is_carried_number(login, number) {
            return carried_number(login, number, 0);
        }
        if !self.takes_request(login, number) {
            return Vec::new();
        }
        let Login { name, firm, .. } = LOGINS[login];
        self.disabled.insert(if all_ports { firm } else { name }, !enables);
        let how = if enables { "enabled" } else { "disabled" };
        let whom = if all_ports { "*" } else { firm };
        vec![format!("entry {how} for {whom} by {name}.{number}")]
    }

    pub(in super::super) fn query(&self, login: usize) -> Vec<String> {
        let next = format!("next is {}.{}", LOGINS[login].name, self.last_number[login] + 1);
        if self.down[login] { Vec::new() } else { vec![next] }
    }

    fn takes_request(&mut self, login: usize, number: u32) -> bool {
        let is_new = !self.down[login] && number > self.last_number[login];
        if is_new {
            self.last_number[login] = number;
        }
        is_new
    }
}

fn carried_number(login: usize, number: u32, id: u32) -> Vec<String> {
    let id = if id == 0 { String::new() } else { format!(" id=web-{id}") };
    vec![format!("rejected {}.{number} NumberTakenByCarriedOrder{id}", LOGINS[login].name)]
}
