//! Applies busts and corrections to the balances, the fill and the orders that they concern.

use rialto_protocol::types::event::{FillBusted, FillCorrected};
use rialto_protocol::types::{AccountId, OrderRef, Price, Side};

use super::order::value;
use super::{Change, Fill, Ledger, Order, Stamp, is_maker};

/// One side of a bust or a correction.
pub(super) struct Amendment {
    kind: Kind,
    account: AccountId,
    /// A [`Side`].
    side: u8,
    /// The fill as the event describes it, with the event's own sequence and time. It stands in for
    /// a fill of an earlier session, which the ledger no longer has.
    fill: Fill,
    /// The account's cash and position after the amendment.
    cash: i64,
    shares: i64,
}

#[derive(Clone, Copy)]
enum Kind {
    Bust,
    Correction { old_price: Price },
}

impl Amendment {
    pub(super) fn bust(event: &FillBusted, stamp: Stamp) -> Self {
        let fill = Fill {
            sequence: stamp.sequence,
            match_number: event.match_number,
            order: event.order,
            instrument: event.header.instrument,
            time: stamp.time,
            is_buy: event.side == Side::Buy.byte(),
            price: event.price,
            quantity: event.quantity,
            fee: event.fee,
            currency: event.currency,
            is_maker: is_maker(event.liquidity),
            is_busted: false,
        };
        let &FillBusted { account, side, cash, shares, .. } = event;
        Self { kind: Kind::Bust, account, side, fill, cash, shares }
    }

    pub(super) fn correction(event: &FillCorrected, stamp: Stamp) -> Self {
        let fill = Fill {
            sequence: stamp.sequence,
            match_number: event.match_number,
            order: event.order,
            instrument: event.header.instrument,
            time: stamp.time,
            is_buy: event.side == Side::Buy.byte(),
            price: event.price,
            quantity: event.quantity,
            fee: event.fee,
            currency: event.currency,
            is_maker: is_maker(event.liquidity),
            is_busted: false,
        };
        let &FillCorrected { account, side, cash, shares, old_price, .. } = event;
        Self { kind: Kind::Correction { old_price }, account, side, fill, cash, shares }
    }

    fn apply_to_fill(&self, fill: &mut Fill) {
        match self.kind {
            Kind::Bust => fill.is_busted = true,
            Kind::Correction { .. } => {
                fill.price = self.fill.price;
                fill.fee = self.fill.fee;
            }
        }
    }

    fn apply_to_order(&self, order: &mut Order) {
        let Fill { price, quantity, .. } = self.fill;
        match self.kind {
            Kind::Bust => {
                order.busted += quantity.0;
                order.value = order.value.saturating_sub(value(price, quantity));
            }
            Kind::Correction { old_price } => {
                let other_fills = order.value.saturating_sub(value(old_price, quantity));
                order.value = other_fills + value(price, quantity);
            }
        }
    }
}

impl Ledger {
    pub(super) fn amend(&mut self, amendment: &Amendment) {
        let &Amendment { account, side, fill, .. } = amendment;
        // The event has the engine's reference, and the ledger has the order under its first one.
        let order = self.order_of_fill(account, fill.match_number, fill.order, side);
        self.amend_account(amendment, order);
        self.amend_orders(amendment, self.heir_of(fill.order).unwrap_or(order));
    }

    /// Sets the account's balances, and amends its fill of `order`.
    fn amend_account(&mut self, amendment: &Amendment, order: OrderRef) {
        let Fill { match_number, currency, instrument, .. } = amendment.fill;
        let known = self.find_fill(amendment.account, match_number, order);
        let mut fill = known.unwrap_or(Fill { order, ..amendment.fill });
        amendment.apply_to_fill(&mut fill);

        let Some(account) = self.accounts.get_mut(&amendment.account) else { return };
        account.cash.insert(currency, amendment.cash);
        account.shares.insert(instrument, amendment.shares);
        account.last_movement = amendment.fill.sequence;
        if let Some(index) = account.find_fill(match_number, order) {
            account.fills[index] = fill;
        }
        account.amendments.push(fill.sequence);
        self.amended.insert(fill.sequence, fill);
        self.changes.push(Change::Balances { account: amendment.account });
        self.changes.push(Change::Amended { account: amendment.account });
    }

    /// Amends an order and its replacements, whose totals include its fills.
    fn amend_orders(&mut self, amendment: &Amendment, first: OrderRef) {
        let mut reference = first;
        while !reference.is_none() {
            if !self.orders.contains_key(&reference)
                && let Some(spilled) = self.spill.order(reference)
            {
                // The amended order stays in memory, because a checkpoint relies on the stored row
                // as it is.
                self.orders.insert(reference, Box::new(spilled));
            }
            let Some(entry) = self.orders.get_mut(&reference) else { break };
            amendment.apply_to_order(&mut entry.order);
            self.changes.push(Change::Order { account: entry.order.account, order: reference });
            reference = entry.order.successor;
        }
    }
}
