//! An account's day: its balances, its open orders with their holds, and its fills.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use rialto_protocol::types::event::Executed;
use rialto_protocol::types::{
    AccountStatus, CurrencyId, FirmId, InstrumentId, Liquidity, MatchNumber, Nanos, OrderRef,
    Price, Quantity, Side,
};
use serde::{Deserialize, Serialize};

use super::holds::{Held, Hold};
use super::{Entry, Order, Stamp};

/// An account with its balances, its open orders and its fills of the day.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Account {
    /// Its trading status.
    pub status: Option<AccountStatus>,
    /// The firm that it belongs to.
    pub firm: FirmId,
    /// Cash, in units of the currency, including the part that open orders hold.
    pub cash: BTreeMap<CurrencyId, i64>,
    /// Positions, in shares, including the part that open orders hold.
    pub shares: BTreeMap<InstrumentId, i64>,
    /// The sequence of the last event that set or changed a balance.
    pub last_movement: u64,
    /// Today's fills that are not spilled yet, oldest first.
    pub fills: Vec<Fill>,
    /// The sequences of the busted and corrected fills, in the order of the amendments.
    pub(super) amendments: Vec<u64>,
    pub(super) open: BTreeSet<OrderRef>,
    /// The sum of the holds of the orders in `open`.
    pub(super) held: Held,
}

impl Account {
    /// The number of open orders.
    #[must_use]
    pub fn open_count(&self) -> usize {
        self.open.len()
    }

    /// The open orders with a higher reference than `after`, oldest first.
    pub(super) fn open_after(&self, after: OrderRef) -> impl Iterator<Item = OrderRef> {
        self.open.range((Bound::Excluded(after), Bound::Unbounded)).copied()
    }

    /// Lists a new order as open, and holds its cash or shares.
    pub(super) fn open_order(&mut self, order: &Order, hold: &Hold) {
        let is_new = self.open.insert(order.reference);
        assert!(is_new, "order {} is open already", order.reference);
        self.held.add(order, hold);
    }

    /// Applies `change` to one of the account's orders, and recomputes its hold.
    pub(super) fn update_order(&mut self, entry: &mut Entry, change: impl FnOnce(&mut Entry)) {
        self.held.release(&entry.order, &entry.hold);
        change(entry);
        self.held.add(&entry.order, &entry.hold);
        if !entry.order.is_open() {
            self.open.remove(&entry.order.reference);
        }
        if self.open.is_empty() {
            assert!(self.held.is_empty(), "holds without an open order: {:?}", self.held);
        }
    }

    /// Records a fill, and moves its cash, its fee and its shares.
    pub(super) fn settle(&mut self, fill: Fill, notional: i64) {
        assert!(!fill.quantity.is_zero(), "trade {} has no shares", fill.match_number);
        assert!(notional >= 0, "trade {} has a negative notional", fill.match_number);
        let cash = self.cash.entry(fill.currency).or_default();
        let shares = self.shares.entry(fill.instrument).or_default();
        if fill.is_buy {
            *cash -= notional + fill.fee;
            *shares += i64::from(fill.quantity.0);
        } else {
            *cash += notional - fill.fee;
            *shares -= i64::from(fill.quantity.0);
        }
        self.last_movement = fill.sequence;
        self.fills.push(fill);
    }

    /// Removes the oldest fills from memory.
    pub(super) fn forget_fills(&mut self, count: usize) {
        // The copy frees the capacity that a burst of fills has left.
        self.fills = self.fills.get(count..).unwrap_or_default().to_vec();
    }

    pub(super) fn has_forgotten(&self, fill: &Fill) -> bool {
        self.fills.first().is_none_or(|first| fill.sequence < first.sequence)
    }

    /// The index of an order's side of a trade. An account that traded with itself has both sides.
    pub(super) fn find_fill(&self, number: MatchNumber, order: OrderRef) -> Option<usize> {
        let first = self.fills.partition_point(|fill| fill.match_number < number);
        let mut sides = self.fills[first..].iter().take_while(|fill| fill.match_number == number);
        sides.position(|fill| fill.order == order).map(|side| first + side)
    }
}

/// An execution of an order of the account.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fill {
    /// The sequence of its `Executed` event.
    pub sequence: u64,
    /// Identifies the trade; the same on both sides.
    pub match_number: MatchNumber,
    /// The order that traded.
    pub order: OrderRef,
    /// The instrument.
    pub instrument: InstrumentId,
    /// Log time of the trade.
    pub time: Nanos,
    /// Whether the account bought.
    pub is_buy: bool,
    /// The price of a share.
    pub price: Price,
    /// A number of shares.
    pub quantity: Quantity,
    /// The fee, in units of its currency.
    pub fee: i64,
    /// The currency of the fee.
    pub currency: CurrencyId,
    /// Whether the order was the maker; `None` in an auction.
    pub is_maker: Option<bool>,
    /// Whether an operator busted the trade.
    pub is_busted: bool,
}

impl Fill {
    /// `order` is the first reference of the event's order.
    pub(super) fn of(
        event: &Executed,
        order: OrderRef,
        instrument: InstrumentId,
        stamp: Stamp,
    ) -> Self {
        Self {
            sequence: stamp.sequence,
            match_number: event.match_number,
            order,
            instrument,
            time: stamp.time,
            is_buy: event.side == Side::Buy.byte(),
            price: event.price,
            quantity: event.quantity,
            fee: event.fee,
            currency: event.currency,
            is_maker: is_maker(event.liquidity),
            is_busted: false,
        }
    }
}

/// Whether a fill's liquidity flag means maker; `None` for an auction fill.
#[must_use]
pub fn is_maker(liquidity: u8) -> Option<bool> {
    let liquidity = Liquidity::from_byte(liquidity);
    let is_auction = liquidity.is_some_and(|liquidity| liquidity.cross().is_some());
    (!is_auction).then_some(liquidity != Some(Liquidity::Removed))
}
