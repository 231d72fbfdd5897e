//! The cash and shares that open orders hold. No event states them, so they are computed by the
//! engine's rule: a sale holds its open shares, and a buy their value at its limit plus the fee
//! that they would cost as a resting order.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::SubAssign;

use rialto_protocol::types::{AccountId, CurrencyId, InstrumentId, OrderRef, Price, stored};
use serde::{Deserialize, Serialize};

use super::tariff::Denomination;
use super::{Ledger, Order};

/// Fee rates are in millionths of the traded value.
const MILLION: i128 = 1_000_000;

/// How one order's hold is computed. An order keeps the rate with which it was entered.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(super) struct Hold {
    denomination: Denomination,
    /// The maker rate; 0 for a rebate, which holds nothing.
    #[serde(deserialize_with = "stored::number")]
    rate: i32,
    /// The fee of earlier fills that rounding has not charged yet, in millionths of a cash unit.
    remainder: u32,
    /// The price at which cash is held, if that is not the order's limit: for a stop order, and for
    /// a market buy in an auction.
    pub(super) price: Option<Price>,
}

/// The sums of an account's holds. A sum is positive, or else has no entry.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Held {
    cash: BTreeMap<CurrencyId, i128>,
    shares: BTreeMap<InstrumentId, i64>,
    /// Open market buys. They are not in `cash`, because before version 6 of the rules no event
    /// has the price that they hold.
    unpriced: BTreeSet<OrderRef>,
}

/// The amount that one order holds.
enum Amount {
    Nothing,
    Shares(i64),
    Cash(i128),
    /// Cash at a price that the log does not state.
    Unpriced,
}

impl Hold {
    pub(super) fn new(denomination: Denomination, maker_rate: i32) -> Self {
        Self { denomination, rate: maker_rate.max(0), remainder: 0, price: None }
    }

    /// Notes a fill of this cash value that paid the maker rate.
    pub(super) fn charge(&mut self, notional: i64) {
        let remainder = self.fee_millionths(notional.into()).rem_euclid(MILLION);
        self.remainder = u32::try_from(remainder).expect("less than a million");
    }

    fn amount(&self, order: &Order) -> Amount {
        if !order.is_open() || order.leaves == 0 {
            return Amount::Nothing;
        }
        if !order.is_buy {
            return Amount::Shares(order.leaves.into());
        }
        let price = match self.price {
            Some(price) => price,
            None if order.price == Price::MARKET => return Amount::Unpriced,
            None => order.price,
        };
        match self.cash(price, order.leaves) {
            0 => Amount::Nothing,
            cash => Amount::Cash(cash),
        }
    }

    /// The cash that a buy holds for `shares` at `price`.
    fn cash(&self, price: Price, shares: u32) -> i128 {
        let value = i128::from(price.0) * i128::from(shares) * i128::from(self.denomination.scale);
        value + self.fee_millionths(value) / MILLION
    }

    /// The fee for a fill of this cash value, with the remainder of earlier fills.
    fn fee_millionths(&self, value: i128) -> i128 {
        value.saturating_mul(self.rate.into()).saturating_add(self.remainder.into())
    }
}

impl Held {
    /// Adds the hold of an order in its present state.
    pub(super) fn add(&mut self, order: &Order, hold: &Hold) {
        match hold.amount(order) {
            Amount::Nothing => {}
            Amount::Shares(shares) => *self.shares.entry(order.instrument).or_default() += shares,
            Amount::Cash(cash) => {
                assert!(cash > 0, "order {} would hold negative cash", order.reference);
                *self.cash.entry(hold.denomination.currency).or_default() += cash;
            }
            Amount::Unpriced => {
                let is_new = self.unpriced.insert(order.reference);
                assert!(is_new, "order {} would hold cash twice", order.reference);
            }
        }
    }

    /// Undoes [`Held::add`]. The order and its hold must not have changed since that call.
    pub(super) fn release(&mut self, order: &Order, hold: &Hold) {
        let was_held = match hold.amount(order) {
            Amount::Nothing => true,
            Amount::Shares(shares) => subtract(&mut self.shares, order.instrument, shares),
            Amount::Cash(cash) => subtract(&mut self.cash, hold.denomination.currency, cash),
            Amount::Unpriced => self.unpriced.remove(&order.reference),
        };
        assert!(was_held, "order {} releases more than its account holds", order.reference);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.cash.is_empty() && self.shares.is_empty() && self.unpriced.is_empty()
    }
}

/// Lowers a sum, and removes it at zero. Returns false if the sum is less than `amount`.
fn subtract<K: Ord, V: Ord + SubAssign>(sums: &mut BTreeMap<K, V>, key: K, amount: V) -> bool {
    match sums.entry(key) {
        Entry::Occupied(mut sum) if *sum.get() > amount => *sum.get_mut() -= amount,
        Entry::Occupied(sum) if *sum.get() == amount => {
            sum.remove();
        }
        Entry::Occupied(_) | Entry::Vacant(_) => return false,
    }
    true
}

impl Ledger {
    /// The cash that an account's open orders hold, in units of the currency. `cap` gives the price
    /// at which a market buy that waits for an auction holds cash, if the log does not state it.
    #[must_use]
    pub fn held_cash(
        &self,
        account: AccountId,
        currency: CurrencyId,
        cap: impl Fn(InstrumentId) -> Price,
    ) -> i128 {
        let Some(held) = self.account(account).map(|account| &account.held) else { return 0 };
        let unpriced = held.unpriced.iter().filter_map(|order| self.orders.get(order));
        let unpriced = unpriced
            .filter(|entry| entry.hold.denomination.currency == currency)
            .map(|entry| entry.hold.cash(cap(entry.order.instrument), entry.order.leaves));
        held.cash.get(&currency).copied().unwrap_or(0) + unpriced.sum::<i128>()
    }

    /// The shares that an account's open orders hold.
    #[must_use]
    pub fn held_shares(&self, account: AccountId, instrument: InstrumentId) -> i64 {
        let held = self.account(account).and_then(|account| account.held.shares.get(&instrument));
        held.copied().unwrap_or(0)
    }
}
