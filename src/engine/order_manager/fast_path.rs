//! The fast path for fully displayed day limit orders in continuous trading.
//!
//! Most orders are of this kind. The fast path reads only rows that the order changes anyway, and
//! leaves out the checks of terms that such an order does not have. It never rejects an order. If a
//! check fails, or something has to be looked up or opened first, nothing has changed, and the
//! order goes through the full [`checks`](super::checks), which decide.
//!
//! The rows of its port and its firm each have a number, `room`: so many more orders are certainly
//! within their limits. An account has none, because its balances and counts change with each of
//! its orders in every instrument. They are compared with its limits, all at once: see
//! [`Measured`].

use rialto_protocol::types::command::NewOrder;
use rialto_protocol::types::{
    AccountId, AccountStatus, FirmId, InstrumentId, Nanos, OrderHandle, OrderRef, Phase, Price,
    Quantity, RiskKey, Side, TimeInForce, notional,
};

use super::checks::{check_quantity, fee_hold};
use super::numbers::Key;
use super::risk::{Counted, Measured};
use super::{
    Account, Admission, Asset, Balance, BalanceId, FeeMeter, Firm, Instrument, OpenOrder,
    OrderManager, Port, Rates,
};

/// The other orders in the book when a fast-path order arrives.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Touch {
    /// The highest bid.
    pub(crate) bid: Option<Price>,
    /// Whether the order would trade.
    pub(crate) crosses: bool,
}

/// The rows and terms of a fast-path order that passed the checks.
#[derive(Clone, Copy)]
pub(crate) struct Admitted {
    /// Whether the order trades on arrival.
    pub(crate) trades: bool,
    pub(crate) instrument: InstrumentId,
    pub(crate) side: Side,
    pub(crate) firm: FirmId,
    pub(crate) account: AccountId,
    /// The account's dense number.
    owner: u32,
    cash: BalanceId,
    shares: BalanceId,
    /// The price at which a share is held and counted.
    worth: u32,
    /// The order's value in cash units.
    notional: i64,
    rates: Rates,
}

/// What a fast-path order holds and counts while it rests.
#[derive(Clone, Copy)]
pub(crate) struct Need {
    /// The order's shares, which a sale holds.
    pub(super) shares: i64,
    /// The order's value in cash units, which a buy holds.
    pub(super) notional: i64,
    /// The cash that a buy holds for fees.
    pub(super) fee: i64,
}

impl OrderManager {
    /// Checks a fast-path order and counts its message, as [`OrderManager::admit`] does. If the
    /// order rests, also holds and counts what it needs, as [`OrderManager::commit`] does. `None`
    /// if the order needs the full checks; then nothing has changed. `touch` looks at the book. An
    /// order that replaces another one is never a duplicate.
    #[inline(always)]
    pub(crate) fn enter_fast(
        &mut self,
        order: &NewOrder,
        now: Nanos,
        replaces: bool,
        touch: impl FnOnce(InstrumentId, Side) -> Touch,
    ) -> Option<Admitted> {
        let side = eligible_side(order)?;
        let port_id = order.header.port;
        let port = self.ports.get(port_id.0)?;
        let named = if order.account.is_none() { port.default_account } else { order.account };
        let account = self.account(named)?;
        let id = self.instrument(order.symbol)?;
        let currency = self.instruments.get(id.0.into())?.currency;
        let cash = self.balance(account, Asset::Cash(currency))?;
        let shares = self.balance(account, Asset::Shares(id))?;

        let Self { ports, accounts, firms, instruments, .. } = self;
        let port = ports.get_mut(port_id.0)?;
        let owner = accounts.get_mut(account)?;
        let firm = firms.get_mut(port.firm.0.into())?;
        let instrument = instruments.get(id.0.into())?;
        let touch = touch(id, side);
        let trades = instrument.trading.phase == Phase::Continuous
            && instrument.trading.band_bps == 0
            && !(instrument.retired || touch.crosses && replaces);
        if !(trades && may_enter(order, now, port, (owner, firm))) {
            return None;
        }
        instrument.check_limit(order.price).ok()?;
        check_quantity(order.quantity, instrument).ok()?;
        let rows = self.wallet.pair_mut(cash, shares);
        let limits = self.limits.resolved(&rows, id)?;
        let worth = if side.is_buy() {
            order.price
        } else {
            order.price.max(instrument.reference()).max(touch.bid.unwrap_or_default())
        };
        let rates = self.fees.rates(firm, instrument);
        let need = Need::of(order.quantity, worth, side, (instrument, rates), &rows)?;
        let account_counts = Counted {
            open_orders: owner.open_orders,
            shares: rows[1].today.buys,
            value: rows[0].today,
        };
        let open_orders = firm.open_orders;
        let (firm_shares, firm_value) =
            self.firm_activity.of_order((port.firm, firm), (id, instrument));
        let measured = Measured {
            order,
            side,
            immediate: false,
            reference: instrument.reference(),
            notional: need.notional,
            account: account_counts,
            firm: Counted { open_orders, shares: *firm_shares, value: *firm_value },
        };
        measured.check(limits.0, limits.1).ok()?;
        let worth = u32::try_from(worth.0).ok()?;

        let window_ms = if replaces { 0 } else { limits.0.duplicate_window_ms };
        let mut unlimited = 0;
        let messages = if self.limits.has(RiskKey::SymbolMessageRate) {
            self.symbol_messages.find(port_id, id)?
        } else {
            &mut unlimited
        };
        if *messages >= instrument.symbol_messages_max.min(port.symbol_messages_max) {
            return None;
        }
        if window_ms != 0 {
            let marks = (account, &mut owner.recent);
            if !self.recent.note_new(marks, order, id, window_ms, now) {
                return None;
            }
        }
        *messages += 1;
        port.messages += 1;
        port.room -= 1;
        port.user_refs.consume(0, order.user_ref_num);
        (owner.cash, owner.shares) = (cash, shares);
        if !touch.crosses {
            need.hold(side, rows, (firm_shares, firm_value));
        }
        Some(Admitted {
            trades: touch.crosses,
            instrument: id,
            side,
            firm: port.firm,
            account: owner.id,
            owner: account,
            cash,
            shares,
            worth,
            notional: need.notional,
            rates,
        })
    }

    /// The admission of a fast-path order that trades on arrival.
    pub(crate) fn admission(&self, order: &NewOrder, admitted: &Admitted) -> Admission {
        let &Admitted { instrument, side, firm, account, notional, rates, .. } = admitted;
        let row = self.instruments.get(instrument.0.into()).expect("it was found before");
        Admission {
            instrument,
            currency: row.currency,
            scale: row.scale,
            limit: order.price,
            worth: Price(admitted.worth.into()),
            side,
            immediate: false,
            account,
            firm,
            cash: admitted.cash,
            shares: admitted.shares,
            notional,
            fee_hold: fee_hold(rates, side, notional),
            rates,
            executed: Quantity::ZERO,
            self_match: self.usual_self_match(firm),
        }
    }

    /// Adds a fast-path order that began to rest, and updates the counts of open orders. The feed
    /// knows it as `shown_as`; the orders that it replaced in turn have `executed` these shares.
    #[inline(always)]
    pub(crate) fn open_fast(
        &mut self,
        handle: OrderHandle,
        order: &NewOrder,
        admitted: Admitted,
        (shown_as, executed): (OrderRef, Quantity),
    ) {
        let Admitted { instrument, side, firm, account, cash, shares, worth, .. } = admitted;
        let port_id = order.header.port;
        let port = self.ports.get_mut(port_id.0).expect("it was found before");
        let key = Key::new(port_id, 0, order.user_ref_num);
        self.orders.insert(handle, key, port, |older| OpenOrder {
            order: shown_as,
            cash,
            shares,
            port: port_id,
            user_ref_num: order.user_ref_num,
            account,
            executed,
            older,
            younger: OrderHandle::NONE,
            fee: FeeMeter::new(admitted.rates.maker),
            worth,
            firm,
            instrument,
            group_id: order.group_id,
            user_ref_idx: 0,
            side,
            capacity: order.capacity,
            cross_type: order.cross_type,
            expires: false,
            marks: 0,
        });
        let firm = self.firms.get_mut(firm.0.into()).expect("as above");
        firm.open_orders += 1;
        firm.room -= 1;
        self.accounts.get_mut(admitted.owner).expect("as above").open_orders += 1;
    }
}

impl Need {
    /// What the order holds while it rests, if the account has enough also for the higher fee that
    /// it would pay if it traded at once. `worth` is the price at which a share is counted.
    #[inline(always)]
    fn of(
        quantity: Quantity,
        worth: Price,
        side: Side,
        (instrument, rates): (&Instrument, Rates),
        [cash, shares]: &[&mut Balance; 2],
    ) -> Option<Self> {
        let notional = notional(worth, quantity, instrument.scale)?;
        let quantity = i64::from(quantity.0);
        let need = Self { shares: quantity, notional, fee: 0 };
        if !side.is_buy() {
            return (shares.available() >= quantity).then_some(need);
        }
        let most = fee_hold(rates, side, notional);
        let is_covered = cash.available() >= notional.checked_add(most)?;
        is_covered.then(|| Self { fee: FeeMeter::new(rates.maker).hold(notional), ..need })
    }
}

/// The side of an order, if its terms are eligible for the fast path.
fn eligible_side(order: &NewOrder) -> Option<Side> {
    let side = match order.side {
        b'B' => Side::Buy,
        b'S' => Side::Sell,
        _ => return None,
    };
    let usual = order.time_in_force == TimeInForce::Day.byte()
        && order.display == b'Y'
        && order.cross_type == b'N'
        && order.intermarket_sweep != b'Y';
    // One branch for all of these is faster than one for each.
    let numbers = order.min_quantity.0
        | order.max_floor.0
        | order.expire_time_s
        | order.random_reserves
        | order.peg_offset.cast_unsigned()
        | order.discretion_peg_offset.cast_unsigned()
        | u32::from_ne_bytes(order.firm)
        | u32::from_ne_bytes(order.route)
        | u32::from(order.header.form_error);
    let letters = order.user_ref_idx
        | order.price_type
        | order.discretion_price_type
        | order.post_only
        | order.handling
        | order.self_match
        | order.trade_now;
    let given = order.discretion_price.0 | u64::from(numbers) | u64::from(letters);
    (usual && given == 0 && order.price != Price::MARKET).then_some(side)
}

/// Whether the order comes from the port's session, has a new number, and is within the limits of
/// its port, account and firm that do not depend on its price or quantity.
#[inline(always)]
fn may_enter(order: &NewOrder, now: Nanos, port: &Port, (owner, firm): (&Account, &Firm)) -> bool {
    let has_session = port.is_up() && port.epoch == order.header.epoch;
    let names_account = !order.account.is_none() || !port.account_by_group || order.group_id == 0;
    has_session
        && port.rate_second == now.second()
        && port.room.min(firm.room) != 0
        && port.user_refs.is_new(0, order.user_ref_num)
        && names_account
        && owner.firm == port.firm
        && owner.status == AccountStatus::Approved
}
