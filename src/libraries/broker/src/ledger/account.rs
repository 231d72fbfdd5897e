//! An account's day: balances, orders and fills, and the indexes that find them.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Bound;

use rialto_protocol::types::{
    AccountStatus, CurrencyId, FirmId, InstrumentId, MatchNumber, Nanos, OrderRef, Price, Quantity,
};
use serde::{Deserialize, Serialize};

use super::Order;
use super::holds::Held;

/// An account with its balances, its orders and its executions of the day.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Account {
    /// Its trading status.
    pub status: Option<AccountStatus>,
    /// The firm that it belongs to.
    pub firm: FirmId,
    /// Cash, in units of the currency.
    pub cash: BTreeMap<CurrencyId, i64>,
    /// Positions, in shares.
    pub shares: BTreeMap<InstrumentId, i64>,
    /// Today's orders, oldest first.
    pub orders: Vec<OrderRef>,
    /// Today's fills, oldest first.
    pub fills: Vec<Fill>,
    /// The index in `fills` of each bust and correction, oldest first.
    pub amended: Vec<usize>,
    /// The sequences of those fills, which stay when the fills are spilled.
    pub(super) amendments: Vec<u64>,
    /// The orders that are open. This and the other indexes keep queries from walking the day.
    pub(super) open: BTreeSet<OrderRef>,
    orders_by_instrument: HashMap<InstrumentId, Vec<OrderRef>>,
    /// Indexes of `fills`.
    fills_by_instrument: HashMap<InstrumentId, Vec<usize>>,
    fills_by_order: BTreeSet<(OrderRef, usize)>,
    pub(super) held: Held,
}

impl Account {
    /// Today's orders in one instrument, oldest first.
    #[must_use]
    pub fn orders_in(&self, instrument: InstrumentId) -> &[OrderRef] {
        self.orders_by_instrument.get(&instrument).map_or(&[], Vec::as_slice)
    }

    /// The number of open orders.
    #[must_use]
    pub fn open_count(&self) -> usize {
        self.open.len()
    }

    /// The open orders with a higher reference than `after`, oldest first.
    pub fn open_after(&self, after: OrderRef) -> impl Iterator<Item = OrderRef> {
        self.open.range((Bound::Excluded(after), Bound::Unbounded)).copied()
    }

    /// Today's fills in one instrument from this index of [`Account::fills`] on.
    pub fn fills_in(&self, instrument: InstrumentId, first: usize) -> impl Iterator<Item = &Fill> {
        let indexes = self.fills_by_instrument.get(&instrument).map_or(&[][..], Vec::as_slice);
        let indexes = &indexes[indexes.partition_point(|index| *index < first)..];
        indexes.iter().map(|index| &self.fills[*index])
    }

    /// The fills of one order from this index of [`Account::fills`] on.
    pub fn fills_of(&self, order: OrderRef, first: usize) -> impl Iterator<Item = &Fill> {
        let indexes = self.fills_by_order.range((order, first)..=(order, usize::MAX));
        indexes.map(|(_, index)| &self.fills[*index])
    }

    pub(super) fn list_order(&mut self, order: &Order) {
        self.orders.push(order.reference);
        self.orders_by_instrument.entry(order.instrument).or_default().push(order.reference);
    }

    pub(super) fn list_fill(&mut self, index: usize) {
        let Fill { instrument, order, .. } = self.fills[index];
        self.fills_by_instrument.entry(instrument).or_default().push(index);
        self.fills_by_order.insert((order, index));
    }

    /// Removes the oldest fills from memory.
    pub(super) fn forget_fills(&mut self, count: usize) {
        (self.fills, self.amended) =
            (self.fills.get(count..).unwrap_or_default().to_vec(), Vec::new());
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
