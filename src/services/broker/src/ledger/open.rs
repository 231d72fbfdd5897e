//! Lists open orders. Each list costs only the orders that it has.

use std::ops::Bound;

use rialto_protocol::types::{AccountId, OrderRef, PortId};

use super::{Ledger, Order};

impl Ledger {
    /// An account's open orders, oldest first.
    pub fn open_orders(&self, account: AccountId) -> impl Iterator<Item = &Order> {
        let open = self.account(account).into_iter().flat_map(|account| &account.open);
        open.filter_map(|order| self.order(*order))
    }

    /// A port's open orders with a higher reference than `after`, oldest first. Only a ledger with
    /// [`Scope::Port`](super::Scope::Port) lists them.
    #[doc(hidden)]
    pub fn open_orders_of_port(
        &self,
        port: PortId,
        after: OrderRef,
    ) -> impl Iterator<Item = &Order> {
        let range = (Bound::Excluded((port, after)), Bound::Included((port, OrderRef(u64::MAX))));
        self.open_by_port.range(range).filter_map(|(_, order)| self.open_order(*order))
    }

    /// The open orders of all tracked accounts, in no particular order.
    pub fn all_open_orders(&self) -> impl Iterator<Item = &Order> {
        // The scope decides which of the two lists has them.
        let by_account = self.accounts.keys().flat_map(|account| self.open_orders(*account));
        by_account.chain(self.open_by_port.iter().filter_map(|(_, order)| self.open_order(*order)))
    }

    fn open_order(&self, order: OrderRef) -> Option<&Order> {
        self.order(order).filter(|order| order.end.is_none())
    }
}
