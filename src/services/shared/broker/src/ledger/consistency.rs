//! Checks a ledger from a checkpoint. Its seal does not prove that the invariants hold, on which
//! the assertions and the arithmetic of later events rely.

use rialto_protocol::types::{AccountId, OrderRef, Price, STORED_NUMBER_LIMIT};

use super::holds::Held;
use super::store::Row as _;
use super::{Account, Entry, Ledger, Scope};

impl Ledger {
    /// The reason not to continue from this ledger, if events cannot have led to it.
    #[must_use]
    pub fn objection(&self) -> Option<String> {
        let is_possible = self.spill.is_possible()
            && self.orders.iter().all(|(reference, entry)| self.is_listed(*reference, entry))
            && self.accounts.iter().all(|(id, account)| self.adds_up(*id, account));
        (!is_possible).then(|| "it is damaged: its orders and accounts disagree".to_owned())
    }

    /// Whether an order is possible, and is in its account's list if it must be.
    fn is_listed(&self, reference: OrderRef, entry: &Entry) -> bool {
        let Entry { order, hold, .. } = entry;
        let is_held = order.is_open() && self.settings.scope == Scope::Account;
        let account = self.account(order.account).filter(|_| is_held);
        let fits = |price: Price| u32::try_from(price.0).is_ok();
        order.reference == reference
            && entry.is_possible()
            && fits(order.price)
            && hold.price.is_none_or(fits)
            && account.is_none_or(|account| account.open.contains(&reference))
    }

    /// Whether an account holds what its open orders need, and its balances have room to change.
    fn adds_up(&self, id: AccountId, account: &Account) -> bool {
        let mut held = Held::default();
        for reference in &account.open {
            match self.orders.get(reference) {
                Some(entry) if entry.order.account == id => held.add(&entry.order, &entry.hold),
                _ => return false,
            }
        }
        let mut balances = account.cash.values().chain(account.shares.values());
        held == account.held
            && balances.all(|balance| balance.unsigned_abs() < STORED_NUMBER_LIMIT)
            && account.amendments.iter().all(|fill| self.amended.contains_key(fill))
    }
}
