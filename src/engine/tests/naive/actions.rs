//! Dividends and splits of the naive exchange. Account 3 is the issuer of every listing.

use super::{LISTINGS, Limit, Naive};

const ISSUER: u32 = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in super::super) enum Action {
    /// Cash units for each share.
    Dividend(i64),
    /// New shares for old ones.
    Split(i64, i64),
}

impl Action {
    fn noted(self, date: u32, state: &str) -> String {
        let kind = if matches!(self, Self::Dividend(_)) { "Dividend" } else { "Split" };
        format!("{kind} of {date} {state}")
    }
}

impl Naive {
    pub(in super::super) fn announce(
        &mut self,
        listing: usize,
        date: u32,
        action: Action,
    ) -> Vec<String> {
        self.actions.insert((listing, date, action));
        vec![action.noted(date, "Waiting")]
    }

    /// Carries out the actions up to `today`. Returns their events in any order, without the
    /// definitions of instruments.
    pub(in super::super) fn act(&mut self, today: u32) -> Vec<String> {
        let mut said = Vec::new();
        for due @ (listing, date, action) in self.due(today) {
            if self.actions.iter().find(|it| it.0 == listing) == Some(&due) {
                said.extend(self.carry_out(listing, date, action));
            }
        }
        said
    }

    pub(in super::super) fn due(&self, today: u32) -> Vec<(usize, u32, Action)> {
        self.actions.iter().copied().filter(|it| it.1 <= today).collect()
    }

    pub(in super::super) fn revoke(&mut self, due: (usize, u32, Action)) -> Vec<String> {
        self.actions.remove(&due);
        vec![due.2.noted(due.1, "Revoked")]
    }

    fn carry_out(&mut self, listing: usize, date: u32, action: Action) -> Vec<String> {
        let (row, last) = (LISTINGS[listing], self.last_price[listing].cast_signed());
        let (amount, new, old) = match action {
            Action::Dividend(amount) => (amount, 1, 1),
            Action::Split(new, old) => (0, new, old),
        };
        // In units of 1 / `new`.
        let exact = (last - amount / row.scale) * old;
        let near = (exact / new - 500..exact / new + 500).rev();
        let ticks = near.filter(|price| self.is_on_tick(listing, price.cast_unsigned()));
        let price = ticks.min_by_key(|price| (price * new - exact).abs()).unwrap();
        let mut after = self.clone();
        for (&(account, _), shares) in after.shares.iter_mut().filter(|it| it.0.1 == listing) {
            let paid = *shares * amount + *shares * new % old * price * row.scale / old;
            *shares = *shares * new / old;
            *after.cash.entry(account).or_default() += paid;
            *after.cash.entry(ISSUER).or_default() -= paid;
        }
        let [was, is] = [&*self, &after]
            .map(|it| it.shares.iter().filter(|it| it.0.1 == listing).map(|it| it.1).sum::<i64>());
        *after.shares.entry((ISSUER, listing)).or_default() += was * new / old - is;
        if after.cash[&ISSUER] < self.cash[&ISSUER].min(0) {
            self.trading[listing].halts[0].get_or_insert(" M1");
            return vec![action.noted(date, "Failed, Balance")];
        }
        let mut said = vec![action.noted(date, "Done")];
        for account in 1..=5 {
            let [was, is] =
                [&*self, &after].map(|it| [it.cash(account), it.shares(account, listing)]);
            let changed = is.iter().filter(|balance| !was.contains(balance));
            said.extend(changed.map(|balance| format!("balance of {account} is {balance}")));
        }
        if new != old {
            said.push(format!("{} split {new}:{old} for {date}", row.symbol));
            for (&(subject, key), &value) in &self.done.limits {
                let is_in_shares = matches!(key, "OrderQuantity" | "SharesPerDay" | "ShortShares");
                if is_in_shares && subject.ends_with(row.symbol) && value > 0 {
                    said.extend(after.limit(Limit { subject, key, value: value * new / old }));
                }
            }
        }
        after.last_price[listing] = price.cast_unsigned();
        after.reference_price[listing] = price.cast_unsigned();
        after.opening_price[listing] = price.cast_unsigned();
        after.final_trades[listing] = self.trades.len();
        for (order, lapses) in &mut after.parked {
            *lapses |= order.ticket.listing == listing;
        }
        after.actions.remove(&(listing, date, action));
        *self = after;
        said
    }
}
