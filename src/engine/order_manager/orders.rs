//! Open orders: the owner and the terms of each resting order. They are found by handle, by port,
//! channel and user reference number, and for each port in the order of entry.
//!
//! The order's price and place in the book are stored by the matching engine, under the same
//! handle.

use rialto_protocol::types::{
    AccountId, FirmId, InstrumentId, OrderHandle, OrderRef, PortId, Price, Quantity, Side,
    UserRefNum,
};
use rialto_runtime::sys::memory::prefetch_in;
use rialto_runtime::sys::prefault::prefaulted_room;

use super::by_filter::{ByFilter, Filter};
use super::numbers::{Key, OrderNumbers};
use super::table::index;
use super::{BalanceId, FeeMeter, IndexSeed, OrderManager, Port};

/// The data of a resting order that matching does not need. One cache line.
#[derive(Clone, Copy, Debug, serde::Serialize, serde::Deserialize)]
#[repr(C, align(64))]
pub struct OpenOrder {
    /// The order's reference.
    pub order: OrderRef,
    /// The account's cash in the instrument's currency.
    pub cash: BalanceId,
    /// The account's shares of the instrument.
    pub shares: BalanceId,
    /// The port that entered the order.
    pub port: PortId,
    /// The participant's number for the order.
    pub user_ref_num: UserRefNum,
    /// The account that the order is for.
    pub account: AccountId,
    /// Shares executed so far, including those of the orders that this order replaced in turn.
    pub executed: Quantity,
    /// The port's previous open order, in the order of entry.
    #[serde(skip)]
    pub older: OrderHandle,
    /// The port's next open order, in the order of entry.
    #[serde(skip)]
    pub younger: OrderHandle,
    /// Computes the order's fees.
    pub(crate) fee: FeeMeter,
    /// The price at which a share is held and counted, as determined at entry. It takes fewer
    /// bits than a [`Price`], so that the order fits a cache line.
    pub(crate) worth: u32,
    /// The port's firm.
    pub firm: FirmId,
    /// The instrument.
    pub instrument: InstrumentId,
    /// The firm's sub-account.
    pub group_id: u16,
    /// The port's channel that the number belongs to.
    pub user_ref_idx: u8,
    /// The side, as entered.
    pub side: Side,
    /// OUCH capacity, as entered.
    pub capacity: u8,
    /// OUCH cross type, as entered.
    pub cross_type: u8,
    /// Whether the order has a timer: it expires at a time, or has conditions.
    pub expires: bool,
    /// The self-match strategy that the order named, combined with [`CANCEL_PENDING`],
    /// [`ATTRIBUTED`] and [`LETTER`].
    pub(crate) marks: u8,
}

/// A bit of `marks`: the participant canceled the order while it was final for its auction.
const CANCEL_PENDING: u8 = 0x80;
/// A bit of `marks`: the feed names the order's firm. No strategy's letter has this bit set.
pub(crate) const ATTRIBUTED: u8 = 0x20;
/// The bit of `marks` that every strategy's letter has. The other bits imply it, so it is inverted
/// for an iceberg that began with the least display.
const LETTER: u8 = 0x40;

const _: () = assert!(size_of::<OpenOrder>() == 64);

impl OpenOrder {
    /// The price at which a share is held and counted.
    pub(crate) fn worth(&self) -> Price {
        Price(self.worth.into())
    }

    /// The self-match strategy that the order named, 0 = none.
    pub(crate) const fn self_match(&self) -> u8 {
        match self.marks & !(CANCEL_PENDING | ATTRIBUTED | LETTER) {
            0 => 0,
            rest => rest | LETTER,
        }
    }

    /// Whether the exchange may have raised the order's display.
    pub(crate) const fn shows_least(&self) -> bool {
        (self.marks ^ self.self_match()) & LETTER != 0
    }

    pub(crate) const fn note_least_display(&mut self) {
        self.marks = self.marks & !LETTER | !self.self_match() & LETTER;
    }

    /// The firm that the feed names with the order, none if the order is anonymous.
    pub(crate) const fn attribution(&self) -> FirmId {
        if self.marks & ATTRIBUTED != 0 { self.firm } else { FirmId::NONE }
    }

    /// Whether the participant canceled the order while it was final for its auction.
    pub(crate) const fn is_cancel_pending(&self) -> bool {
        self.marks & CANCEL_PENDING != 0
    }

    /// Records that the participant canceled the order while it was final for its auction.
    pub(crate) const fn note_cancel(&mut self) {
        self.marks |= CANCEL_PENDING;
    }

    #[inline(always)]
    fn key(&self) -> Key {
        Key::new(self.port, self.user_ref_idx, self.user_ref_num)
    }

    /// The value for handles that were never used.
    fn none() -> Self {
        Self {
            order: OrderRef::default(),
            cash: BalanceId::default(),
            shares: BalanceId::default(),
            port: PortId::NONE,
            user_ref_num: UserRefNum::NONE,
            account: AccountId::NONE,
            executed: Quantity::ZERO,
            older: OrderHandle::NONE,
            younger: OrderHandle::NONE,
            fee: FeeMeter::default(),
            worth: 0,
            firm: FirmId::NONE,
            instrument: InstrumentId::NONE,
            group_id: 0,
            user_ref_idx: 0,
            side: Side::Buy,
            capacity: 0,
            cross_type: 0,
            expires: false,
            marks: 0,
        }
    }
}

/// All open orders.
#[derive(Debug)]
pub struct OpenOrders {
    /// Indexed by handle, up to the highest handle used so far. For a free handle only `port` has a
    /// meaning: it is none.
    orders: Vec<OpenOrder>,
    numbers: OrderNumbers,
    by_filter: ByFilter,
}

impl OpenOrders {
    /// Room for `max` orders of this number of ports.
    #[must_use]
    pub(crate) fn new(max: u32, ports: u32, seed: IndexSeed) -> Self {
        Self {
            orders: prefaulted_room(OpenOrder::none(), max as usize),
            numbers: OrderNumbers::new(max, ports, seed),
            by_filter: ByFilter::new(max, ports, seed),
        }
    }

    /// Adds an order that began to rest, as the port's most recent one.
    ///
    /// # Panics
    /// If the port already has an open order with that number.
    #[inline(always)]
    pub(super) fn insert(&mut self, handle: OrderHandle, order: OpenOrder, port: &mut Port) {
        self.numbers.insert(order.key(), handle.0, key_of(&self.orders));
        let previous = port.youngest;
        if port.youngest.is_none() {
            port.oldest = handle;
        } else {
            self.get_mut(port.youngest).younger = handle;
        }
        port.youngest = handle;
        port.open_orders += 1;
        if self.orders.len() < handle.0 as usize {
            // Handles are used from 1 upwards.
            self.orders.resize(handle.0 as usize, OpenOrder::none());
        }
        *self.get_mut(handle) = OpenOrder { older: previous, younger: OrderHandle::NONE, ..order };
    }

    /// Removes an order that is no longer open.
    ///
    /// # Panics
    /// If the order is not open.
    #[inline(always)]
    pub(crate) fn remove(&mut self, handle: OrderHandle, port: &mut Port) {
        let order = *self.get(handle);
        let was_open = self.numbers.remove(order.key(), handle.0);
        assert!(was_open, "order {} is not open", order.order);
        self.by_filter.note_removal(handle, &order);
        if order.older.is_none() {
            port.oldest = order.younger;
        } else {
            self.get_mut(order.older).younger = order.younger;
        }
        if order.younger.is_none() {
            port.youngest = order.older;
        } else {
            self.get_mut(order.younger).older = order.older;
        }
        port.open_orders -= 1;
        // Without a port, the free handle matches no key.
        self.get_mut(handle).port = PortId::NONE;
    }

    /// Appends the open orders of a port that pass a filter to `found`, the oldest first.
    /// Returns the number of orders that it has visited.
    pub(crate) fn list_in(
        &mut self,
        port: &Port,
        filter: Filter,
        found: &mut Vec<(OrderRef, OrderHandle)>,
    ) -> usize {
        let Self { orders, by_filter, .. } = self;
        by_filter.index_for(filter).visit(orders, port, filter, |handle| {
            found.push((orders[index(handle.0)].order, handle));
        })
    }

    pub(super) fn prefault(&mut self) {
        self.numbers.prefault();
    }

    /// The open order that a port identifies by this channel and number.
    #[must_use]
    #[inline(always)]
    pub fn find(&self, port: PortId, channel: u8, number: UserRefNum) -> Option<OrderHandle> {
        self.numbers.get(Key::new(port, channel, number), key_of(&self.orders)).map(OrderHandle)
    }

    /// The probable open order with this number, not verified; none if the index has no entry.
    pub(crate) fn likely(&self, port: PortId, channel: u8, number: UserRefNum) -> OrderHandle {
        OrderHandle(self.numbers.likely(Key::new(port, channel, number)))
    }

    /// Whether the handle is that of the open order that a port identifies by this channel and
    /// number. Any handle is allowed.
    pub(super) fn is_open(
        &self,
        handle: OrderHandle,
        port: PortId,
        channel: u8,
        number: UserRefNum,
    ) -> bool {
        let order = self.orders.get(index(handle.0));
        order.is_some_and(|order| !port.is_none() && order.key() == Key::new(port, channel, number))
    }

    /// Prefetches the index entry of an order.
    pub(crate) fn prefetch_number(&self, port: PortId, channel: u8, number: UserRefNum) {
        self.numbers.prefetch(Key::new(port, channel, number));
    }

    /// Prefetches an order. Any handle is allowed.
    pub(crate) fn prefetch(&self, handle: OrderHandle) {
        prefetch_in(&self.orders, index(handle.0));
    }

    /// The most entries that a look-up by number has to skip.
    #[cfg(test)]
    pub(crate) fn longest_probe(&self) -> usize {
        self.numbers.longest_probe()
    }

    /// An open order.
    #[must_use]
    pub fn get(&self, handle: OrderHandle) -> &OpenOrder {
        &self.orders[index(handle.0)]
    }

    /// An open order, mutable.
    #[must_use]
    pub(crate) fn get_mut(&mut self, handle: OrderHandle) -> &mut OpenOrder {
        &mut self.orders[index(handle.0)]
    }
}

impl OrderManager {
    /// Adds an order of the account with the dense number `owner` that began to rest, and updates
    /// the counts of open orders.
    #[inline(always)]
    pub(crate) fn open_order(&mut self, handle: OrderHandle, order: OpenOrder, owner: u32) {
        let port = self.ports.get_mut(order.port.0).expect("orders come from ports");
        self.orders.insert(handle, order, port);
        port.room = port.room.saturating_sub(1);
        let firm = self.firms.get_mut(order.firm.0.into()).expect("their ports have a firm");
        firm.open_orders += 1;
        firm.room = firm.room.saturating_sub(1);
        if firm.room == 0 {
            firm.find_room();
        }
        self.accounts.get_mut(owner).expect("orders are for accounts").open_orders += 1;
    }

    /// Removes an order that is no longer open, and updates the counts of open orders.
    #[inline(always)]
    pub(crate) fn close_order(&mut self, handle: OrderHandle) {
        let &OpenOrder { port, firm, cash, .. } = self.orders.get(handle);
        let port = self.ports.get_mut(port.0).expect("orders come from ports");
        self.orders.remove(handle, port);
        let firm = self.firms.get_mut(firm.0.into()).expect("their ports have a firm");
        firm.open_orders -= 1;
        if firm.room != 0 {
            firm.room += 1;
        }
        let owner = self.wallet.get(cash).account;
        self.accounts.get_mut(owner).expect("balances belong to accounts").open_orders -= 1;
    }
}

/// The key of the order with a handle.
fn key_of(orders: &[OpenOrder]) -> impl Fn(u32) -> Key {
    |handle| orders[index(handle)].key()
}
