//! Holds: an order holds cash or shares when it is entered, releases them when it is canceled, and
//! pays out of them when it trades.
//!
//! Only this module changes the wallet's holds and the day's counts of shares and value, and it
//! changes both together, for the account and its firm. A count that exceeds the largest number
//! stays there for the rest of the day, because its true value is unknown afterwards. The counts
//! only serve risk limits; no money depends on them.

use rialto_protocol::types::{FirmId, Quantity, Side, notional};

use super::firm_activity::FirmCounts;
use super::wallet::Activity;
use super::{AdmittedOrder, Asset, Balance, BalanceId, OpenOrder, OrderManager, Settlement};

/// Shares of an order that will not trade any more. The fee that a buy holds is not included.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Remainder {
    /// The order's side.
    pub(crate) side: Side,
    /// The firm of the order's account.
    pub(crate) firm: FirmId,
    /// The account's cash.
    pub(crate) cash: BalanceId,
    /// The account's shares.
    pub(crate) shares: BalanceId,
    /// The value of the shares, as it was counted.
    pub(crate) value: i64,
    /// The number of shares.
    pub(crate) quantity: Quantity,
}

/// The cash and shares that a resting order holds and counts; negative to release them.
#[derive(Clone, Copy)]
struct Need {
    /// The order's shares, which a sale holds.
    shares: i64,
    /// The order's value in cash units, which a buy holds.
    notional: i64,
    /// The cash that a buy holds for fees.
    fee: i64,
}

impl OrderManager {
    /// Holds what an admitted order needs, and counts its shares and value.
    pub(crate) fn hold_incoming(&mut self, admitted: &AdmittedOrder, quantity: Quantity) {
        let &AdmittedOrder { side, firm, cash, shares, notional, .. } = admitted;
        match side {
            Side::Buy => self.wallet.hold(cash, notional + admitted.fee_hold),
            Side::Sell if !admitted.was_open => self.wallet.hold(shares, quantity.0.into()),
            // Short sales and triggered stop orders need no available shares.
            _ => self.wallet.hold_short(shares, quantity),
        }
        self.count_shares(firm, shares, quantity.0.into());
        self.count_open(firm, cash, side, notional);
    }

    /// Holds what a resting order needs for its `open` shares of this value, and counts them.
    /// Enough must be available: the order has passed the checks, or held it before.
    #[inline(always)]
    pub(crate) fn hold_resting(&mut self, order: &OpenOrder, open: Quantity, notional: i64) {
        self.hold(order, &Need::of(order, open, notional));
    }

    /// Releases what a resting order held for all its `open` shares, and no longer counts them.
    /// Returns their value.
    #[inline(always)]
    pub(crate) fn release_resting(&mut self, order: &OpenOrder, open: Quantity) -> i64 {
        let instrument = self.instruments.get(order.instrument.0.into()).expect("it trades");
        let value = notional(order.worth(), open, instrument.scale).expect("as on its entry");
        let Need { shares, notional, fee } = Need::of(order, open, value);
        self.hold(order, &Need { shares: -shares, notional: -notional, fee: -fee });
        value
    }

    /// Applies `need` to the balances and the firm of a resting order.
    #[inline(always)]
    fn hold(&mut self, order: &OpenOrder, need: &Need) {
        let &OpenOrder { side, firm, cash, shares, instrument, .. } = order;
        let row = self.firms.get_mut(firm.0.into()).expect("it has accounts");
        let traded = self.instruments.get(instrument.0.into()).expect("it trades");
        let of_firm = self.firm_activity.of_order(firm, row, instrument, traded.currency);
        need.hold(side, self.wallet.pair_mut(cash, shares), of_firm);
    }

    /// Releases what was held for part of an order, and no longer counts it.
    pub(crate) fn release(&mut self, remainder: &Remainder) {
        let &Remainder { side, firm, cash, shares, value, quantity } = remainder;
        self.count_shares(firm, shares, -i64::from(quantity.0));
        self.count_open(firm, cash, side, -value);
        if side.is_buy() {
            self.wallet.release(cash, value);
        } else {
            self.wallet.release(shares, quantity.0.into());
        }
    }

    /// Releases cash that was held for fees.
    pub(crate) fn release_fee(&mut self, cash: BalanceId, amount: i64) {
        if amount != 0 {
            self.wallet.release(cash, amount);
        }
    }

    /// Settles a fill, and counts its value at the traded price instead of the price counted
    /// before.
    pub(crate) fn settle(&mut self, fill: &Settlement) {
        self.wallet.settle(fill);
        let &Settlement { notional, buyer_hold, seller_value, .. } = fill;
        self.count_trade(fill.buyer_firm, fill.buyer_cash, Side::Buy, buyer_hold, notional);
        self.count_trade(fill.seller_firm, fill.seller_cash, Side::Sell, seller_value, notional);
    }

    /// Counts what an account and its firm traded, instead of its value while it was open.
    #[inline(always)]
    fn count_trade(
        &mut self,
        firm: FirmId,
        cash: BalanceId,
        side: Side,
        was_open: i64,
        traded: i64,
    ) {
        let balance = self.wallet.get_mut(cash);
        let Asset::Cash(currency) = balance.asset else { unreachable!("value is cash") };
        balance.today.trade(side, was_open, traded);
        self.firm_value_mut(firm, currency).trade(side, was_open, traded);
    }

    /// Changes the counted value of an account's open orders on one side, and of its firm's.
    fn count_open(&mut self, firm: FirmId, cash: BalanceId, side: Side, change: i64) {
        let balance = self.wallet.get_mut(cash);
        let Asset::Cash(currency) = balance.asset else { unreachable!("value is cash") };
        count(balance.today.open_mut(side), change);
        count(self.firm_value_mut(firm, currency).open_mut(side), change);
    }

    /// Changes the counted value of an account and of its firm.
    pub(super) fn count_value(&mut self, firm: FirmId, cash: BalanceId, change: Activity) {
        let balance = self.wallet.get_mut(cash);
        let Asset::Cash(currency) = balance.asset else { unreachable!("value is cash") };
        balance.today.add(change);
        self.firm_value_mut(firm, currency).add(change);
    }

    /// Changes the counted shares of an account and of its firm.
    pub(super) fn count_shares(&mut self, firm: FirmId, shares: BalanceId, change: i64) {
        let balance = self.wallet.get_mut(shares);
        let Asset::Shares(instrument) = balance.asset else { unreachable!("shares are counted") };
        count(&mut balance.today.buys, change);
        count(self.firm_activity.shares_mut(firm, instrument), change);
    }
}

impl Need {
    #[inline(always)]
    fn of(order: &OpenOrder, open: Quantity, notional: i64) -> Self {
        let fee = if order.side.is_buy() { order.fee.hold(notional) } else { 0 };
        Self { shares: open.0.into(), notional, fee }
    }

    /// Holds and counts this in an account's balances, and counts it for its firm; less if it is
    /// negative.
    #[inline(always)]
    fn hold(&self, side: Side, [cash, shares]: [&mut Balance; 2], firm: FirmCounts<'_>) {
        let FirmCounts { shares: firm_shares, value: firm_value } = firm;
        // A buy holds cash and a sale shares; both count their value and their shares.
        let is_buy = side.is_buy();
        cash.hold_more(if is_buy { self.notional + self.fee } else { 0 });
        count(cash.today.open_mut(side), self.notional);
        shares.hold_more(if is_buy { 0 } else { self.shares });
        count(&mut shares.today.buys, self.shares);
        count(firm_shares, self.shares);
        count(firm_value.open_mut(side), self.notional);
    }
}

impl Activity {
    /// The count that includes the open orders of a side.
    pub(super) const fn open_mut(&mut self, side: Side) -> &mut i64 {
        if side.is_buy() { &mut self.buys } else { &mut self.sells }
    }

    /// Counts what was traded on a side, instead of its value while it was open.
    fn trade(&mut self, side: Side, was_open: i64, traded: i64) {
        count(self.open_mut(side), traded - was_open);
        count(if side.is_buy() { &mut self.bought } else { &mut self.sold }, traded);
    }

    /// Adds the change of each count.
    pub(super) fn add(&mut self, change: Self) {
        count(&mut self.buys, change.buys);
        count(&mut self.bought, change.bought);
        count(&mut self.sells, change.sells);
        count(&mut self.sold, change.sold);
    }
}

/// Changes a count, unless its true value is unknown.
pub(super) fn count(counted: &mut i64, change: i64) {
    if *counted != i64::MAX {
        *counted = counted.saturating_add(change);
    }
}
