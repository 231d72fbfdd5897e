//! Suspensions and transfers in the naive exchange.

use super::{LOGINS, Naive, Order};

/// The accounts of `market.txt` with their firms.
const ACCOUNTS: [(u32, &str); 5] =
    [(1, "ALFA"), (2, "BETA"), (3, "BETA"), (4, "ALFA"), (5, "ALFA")];

/// The cause and the target of a suspension.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in super::super) enum Cause {
    /// The market file, for account 5.
    File,
    Compliance(u32),
    Stop(&'static str),
}

impl Naive {
    /// The names of the causes for which an account is suspended.
    pub(super) fn causes(&self, account: u32) -> Vec<&'static str> {
        let names = self.suspensions.iter().filter_map(|&cause| match cause {
            Cause::File => (account == 5).then_some("market file"),
            Cause::Compliance(whom) => (account == whom).then_some("compliance"),
            Cause::Stop(firm) => ACCOUNTS.contains(&(account, firm)).then_some("firm stop"),
        });
        names.collect()
    }

    pub(in super::super) fn suspend(&mut self, cause: Cause, is_on: bool) -> Vec<String> {
        let changes =
            if is_on { self.suspensions.insert(cause) } else { self.suspensions.remove(&cause) };
        let mut said = match cause {
            Cause::File => vec![self.account(5)],
            Cause::Compliance(account) => vec![self.account(account)],
            Cause::Stop(firm) => {
                let own = ACCOUNTS.iter().filter(|row| changes && row.1 == firm);
                let number = if firm == "ALFA" { 1 } else { 2 };
                let end = if is_on { ", stopped" } else { "" };
                let answer = format!("firm {firm} is {number}{end}");
                own.map(|row| self.account(row.0)).chain([answer]).collect()
            }
        };
        for login in 0..LOGINS.len() {
            let ends = |naive: &Self, order: &Order| {
                order.ticket.login == login && !naive.causes(order.account).is_empty()
            };
            while let Some(at) = self.orders.iter().position(|order| ends(self, order)) {
                said.extend(self.take(at, self.orders[at].open, "Regulatory"));
            }
        }
        said
    }

    fn account(&self, account: u32) -> String {
        let (causes, firm) = (self.causes(account), ACCOUNTS[account as usize - 1].1);
        let status = match account {
            _ if !causes.is_empty() => "Suspended",
            4 => "Pending",
            _ => "Approved",
        };
        let short = if account == 5 { " short" } else { "" };
        let why = match causes[..] {
            [] | ["market file"] => String::new(),
            _ => format!(" ({})", causes.join(", ")),
        };
        format!("account {account} of {firm} {status}{short}{why}")
    }

    /// Deposits whole dollars, or withdraws them if `dollars` is negative.
    pub(in super::super) fn transfer(
        &mut self,
        account: u32,
        dollars: i64,
        reference: u64,
    ) -> String {
        let amount = dollars * 10_000;
        let is_limited = self.done.limits.get(&("symbol CHIP", "ShortShares")) > Some(&0);
        let short = self.shares.get(&(account, 2)).filter(|_| is_limited).map_or(0, |it| -it);
        let kept = short.max(0) * self.last_price[2].cast_signed();
        let available = self.cash[&account] - self.cash_held(account) - kept;
        let is_frozen = self.suspensions.contains(&Cause::Compliance(account));
        if self.references.contains(&reference) {
            return "refused Transfer, RepeatedReference".to_owned();
        }
        if amount < 0 && (is_frozen || available < -amount) {
            return "refused Transfer, Balance".to_owned();
        }
        self.references.insert(reference);
        *self.cash.get_mut(&account).unwrap() += amount;
        format!("balance of {account} is {}", self.cash(account))
    }
}
