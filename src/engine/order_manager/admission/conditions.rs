//! The checks and holds of orders with [`Conditions`].

use rialto_protocol::types::command::NewOrder;
use rialto_protocol::types::{
    CancelReason, Conditions, Date, InstrumentId, Lapse, Nanos, Phase, PortId, Price, Quantity,
    RejectReason, Side, TimeInForce, notional,
};

use super::checks::{fee_hold, has_place, open_balances, require};
use super::risk::{MARKET_COLLAR, collar_price};
use super::terms::{EXPIRE_TIME_S_MAX, check_terms};
use crate::order_manager::instruments::phase::check_phase;
use crate::order_manager::limits::{LimitKey, OrderLimits};
use crate::order_manager::{
    AdmittedOrder, Asset, BalanceId, FeeMeter, NamedRows, OpenOrder, OrderManager, Trading,
};

/// The stop price of an order that is being checked.
#[derive(Clone, Copy)]
pub(crate) struct StopState {
    /// The stop price, if the order is to wait for it.
    pub(crate) waits_for: Option<Price>,
    /// Whether its original was triggered. Only then may the market have passed the stop price.
    pub(crate) was_triggered: bool,
}

/// The order with a time in force that the other checks know.
fn for_today(order: &NewOrder) -> NewOrder {
    let lasts = order.time_in_force == Conditions::GOOD_TILL_CANCELED;
    NewOrder {
        time_in_force: if lasts { TimeInForce::Day.byte() } else { order.time_in_force },
        ..*order
    }
}

/// A stop order as the checks of new orders take it: a market order does not rest.
pub(crate) fn as_triggered(order: &NewOrder) -> NewOrder {
    let time_in_force = TimeInForce::ImmediateOrCancel.byte();
    if order.price == Price::MARKET {
        NewOrder { time_in_force, expire_time_s: 0, ..*order }
    } else {
        *order
    }
}

/// Checks that the conditions suit an order of `today`. Returns its deadline and its last date.
pub(crate) fn lifetime(
    order: &NewOrder,
    conditions: Conditions,
    now: Nanos,
    today: u32,
) -> Result<(Nanos, u32), u16> {
    let Conditions { expires, last_date, .. } = conditions;
    let is_timed = order.time_in_force == TimeInForce::GoodTillTime.byte();
    let fits = order.cross_type == b'N'
        && order.time_in_force != TimeInForce::AfterHours.byte()
        && (order.time_in_force == Conditions::GOOD_TILL_CANCELED) == (last_date != 0)
        && is_timed == (order.expire_time_s != 0)
        && (is_timed || expires == Nanos::ZERO);
    require(fits, RejectReason::Other).map_err(RejectReason::code)?;
    let after = |seconds: u32| now.after(Nanos::from_secs(seconds.into()));
    let mut deadline = if is_timed { after(order.expire_time_s) } else { Nanos::MAX };
    if expires != Nanos::ZERO {
        if expires <= now || expires > after(EXPIRE_TIME_S_MAX + 1) {
            return Err(Conditions::INVALID_EXPIRY);
        }
        deadline = deadline.min(expires);
    }
    let span = Nanos::from_secs(Conditions::DAYS_MAX * 86_400);
    let limit =
        || Date::from_number(today).map_or(0, |it| Date::of(it.midnight().after(span)).number());
    match last_date {
        0 => Ok((deadline, 0)),
        Conditions::NO_DATE => Ok((deadline, limit())),
        date if Date::from_number(date).is_some() && (today..=limit()).contains(&date) => {
            Ok((deadline, date))
        }
        _ => Err(Conditions::INVALID_EXPIRY),
    }
}

impl OrderManager {
    /// As [`OrderManager::admit`], for an order that takes the place of `original`, if any. A
    /// waiting stop order is checked as if the market traded at its stop price.
    #[inline(never)]
    pub(crate) fn admit_conditional(
        &mut self,
        order: &NewOrder,
        named: NamedRows,
        stop: StopState,
        original: Option<&OpenOrder>,
        now: Nanos,
        best_bid: &dyn Fn(InstrumentId) -> Option<Price>,
    ) -> Result<AdmittedOrder, u16> {
        let StopState { waits_for: stop, was_triggered } = stop;
        let lasts = order.time_in_force == Conditions::GOOD_TILL_CANCELED;
        let code = RejectReason::code;
        let mut order = for_today(order);
        let id = named.instrument.ok_or(RejectReason::InvalidSymbol.code())?;
        let buys = order.side == Side::Buy.byte();
        let protected = stop
            .zip(named.account)
            .filter(|_| order.price == Price::MARKET && self.rules.stops_have_protection());
        let protection = protected.map(|(stop, owner)| self.protection(owner, id, stop, buys));
        let row = self.instruments.get_mut(id.0.into()).expect("it was found");
        let real @ Trading { last_price, phase, .. } = row.trading;
        let day = row.day;
        // The instrument shows the stop price during the checks, and is restored after them.
        if let Some(stop) = stop {
            check_phase(phase).map_err(code)?;
            require(stop <= Price::MAX && row.ticks().allows(stop), RejectReason::InvalidPrice)
                .map_err(code)?;
            let is_ahead = if buys { stop > last_price } else { stop < last_price };
            if !is_ahead && !was_triggered && last_price != Price(0) {
                return Err(Conditions::STOP_PASSED);
            }
            row.trading =
                Trading { last_price: stop, band_bps: 0, phase: Phase::Continuous, ..real };
            order = as_triggered(&order);
            if let Some(limit) = protection {
                // Its owner has not chosen this limit, so the daily limits must not reject it.
                order.price = limit;
                row.day.limits = None;
            } else if lasts && order.price == Price::MARKET && self.rules.stops_persist() {
                // Today's upper limit may be below the stop price.
                row.set_day(stop, self.rules);
            }
        }
        let replaced = u32::from(original.is_some());
        let now = (original.is_none() && stop.is_none()).then_some(now);
        let checked = self
            .run_checks(&order, named, now, replaced, |id| best_bid(id).filter(|_| stop.is_none()));
        let row = self.instruments.get_mut(id.0.into()).expect("as above");
        row.trading = real;
        row.day = day;
        let it = checked.map_err(code)?;
        if protection.is_some() && self.limits_of(it.owner, id).no_market_orders {
            return Err(RejectReason::MarketOrderNotAllowed.code());
        }
        if stop.is_some() {
            self.check_room(order.header.port, id, it.cash, it.shares, replaced).map_err(code)?;
        }
        Ok(AdmittedOrder {
            executed: original.map_or(Quantity::ZERO, |it| it.executed),
            is_fast: false,
            ..it
        })
    }

    /// The limit of a stop-market order of the account with this dense number, since version 6.
    pub(crate) fn protection(
        &mut self,
        owner: u32,
        id: InstrumentId,
        stop: Price,
        buys: bool,
    ) -> Price {
        let bps = match self.limits_of(owner, id).collar {
            u32::MAX => Conditions::PROTECTION_BPS,
            collar => collar.min(MARKET_COLLAR),
        };
        let row = self.instruments.get(id.0.into()).expect("it has an order");
        let ticks = row.ticks();
        let limit = collar_price(stop, bps, ticks, buys).min(row.controls.highest_price);
        // The highest price need not be on a tick, nor a parked order's stop price on today's.
        ticks.floor(limit).max(ticks.first())
    }

    /// The limit of a stop-market sale in version 5.
    pub(crate) fn lowest_sale(&mut self, order: &OpenOrder, stop: Price) -> Price {
        let owner = self.account(order.account).expect("accounts stay");
        let collar = self.limits_of(owner, order.instrument).collar.min(MARKET_COLLAR);
        let row = self.instruments.get(order.instrument.0.into()).expect("it has an order");
        collar_price(stop, collar, row.ticks(), false)
    }

    pub(super) fn limits_of(&mut self, owner: u32, id: InstrumentId) -> &OrderLimits {
        let currency = self.instruments.get(id.0.into()).expect("it has an order").currency;
        let firm = self.accounts.get(owner).expect("accounts stay").firm;
        let mut copies =
            [Asset::Cash(currency), Asset::Shares(id)].map(|it| self.wallet.copy(owner, it));
        let key = LimitKey { account: owner, firm, instrument: id, currency };
        self.limits.resolve(&mut copies.each_mut(), key).0
    }

    /// Admits a triggered stop order at a price within its limit. It has been open all the time, so
    /// no risk limit applies again.
    pub(crate) fn admit_triggered(
        &self,
        order: &NewOrder,
        &OpenOrder { instrument, side, account, firm, cash, shares, executed, fee, .. }: &OpenOrder,
    ) -> Result<AdmittedOrder, RejectReason> {
        let row = self.instruments.get(instrument.0.into()).expect("it has an order");
        let immediate = order.time_in_force == TimeInForce::ImmediateOrCancel.byte()
            || !order.min_quantity.is_zero();
        check_phase(row.trading.phase)?;
        require(!immediate || row.trading.phase == Phase::Continuous, RejectReason::Halted)?;
        row.check_limit(order.price)?;
        let worth = if side.is_buy() { order.price } else { order.price.max(row.reference()) };
        let notional =
            notional(worth, order.quantity, row.scale).ok_or(RejectReason::ExceedsMaxNotional)?;
        let spare = self.wallet.get(cash).available().saturating_sub(notional);
        // It has held the maker's fee of its entry. That is what it pays if there is no more cash.
        let usual = self.fees.rates(self.firms.get(firm.0.into()).expect("firms stay"), row);
        let is_covered = |rates: &_| !side.is_buy() || fee_hold(*rates, side, notional) <= spare;
        let rates = [usual, fee.cap(usual)].into_iter().find(is_covered);
        let rates = rates.ok_or(RejectReason::AggregateExposure)?;
        Ok(AdmittedOrder {
            instrument,
            currency: row.currency,
            scale: row.scale,
            limit: order.price,
            worth,
            side,
            immediate,
            account,
            owner: self.wallet.get(cash).account,
            firm,
            cash,
            shares,
            notional,
            fee_hold: fee_hold(rates, side, notional),
            rates,
            executed,
            is_fast: false,
            was_open: true,
        })
    }

    /// Whether the order has only terms that its instrument takes now.
    pub(crate) fn takes_terms(&self, order: &NewOrder, id: InstrumentId) -> bool {
        let row = self.instruments.get(id.0.into()).expect("it has an order");
        check_terms(&for_today(order), row, false).is_ok()
            && order.quantity.0.is_multiple_of(row.lot_size)
    }

    /// Checks that a port and the owner of these balances may have another open order.
    fn check_room(
        &mut self,
        port: PortId,
        id: InstrumentId,
        cash: BalanceId,
        shares: BalanceId,
        replaced: u32,
    ) -> Result<(), RejectReason> {
        let port = self.ports.get(port.0).expect("orders come from ports");
        let firm = self.firms.get(port.firm.0.into()).expect("their ports have a firm");
        let currency = self.instruments.get(id.0.into()).expect("it has an order").currency;
        let owner = self.wallet.get(cash).account;
        let open = self.accounts.get(owner).expect("it has balances").open_orders;
        let (limits, _) = self.limits.resolve(
            &mut self.wallet.pair_mut(cash, shares),
            LimitKey { account: owner, firm: port.firm, instrument: id, currency },
        );
        require(!limits.restricted, RejectReason::RestrictedStock)?;
        let is_within = open - replaced < limits.open_orders_max
            && firm.open_orders - replaced < limits.firm_open_orders_max;
        require(is_within && has_place(port, firm, replaced), RejectReason::Other)
    }

    /// The balance that a parked order holds part of, and that part. Balances get new
    /// numbers with each date, so those in `order` mean nothing.
    pub(crate) fn parked_need(
        &self,
        order: &OpenOrder,
        open: Quantity,
    ) -> Option<(BalanceId, i64)> {
        let row = self.instruments.get(order.instrument.0.into())?;
        let value = notional(order.worth(), open, row.scale)?;
        let (asset, amount) = if order.side.is_buy() {
            (Asset::Cash(row.currency), value.checked_add(order.fee.hold(value))?)
        } else {
            (Asset::Shares(row.id), open.0.into())
        };
        Some((self.wallet.find(self.account(order.account)?, asset)?, amount))
    }

    /// Holds what a parked order needs, or releases it with the sign -1. No limit counts it.
    pub(crate) fn hold_parked(&mut self, order: &OpenOrder, open: Quantity, sign: i64) {
        let (balance, amount) = self.parked_need(order, open).expect("it was held while open");
        self.wallet.get_mut(balance).hold_more(sign * amount);
    }

    /// Whether a parked order of a snapshot has an owner and fits. Adds its hold to `held`.
    pub(crate) fn check_parked(&self, order: &OpenOrder, open: Quantity, held: &mut [i64]) -> bool {
        let account = self.account(order.account).and_then(|it| self.accounts.get(it));
        let port = self.ports.get(order.port.0).filter(|port| port.enters_orders());
        let is_sound = [port.map(|it| it.firm), account.map(|it| it.firm)] == [Some(order.firm); 2]
            && (Price(1)..=Price::MAX).contains(&order.worth())
            && (1..=Quantity::MAX.0.saturating_sub(order.executed.0)).contains(&open.0)
            && order.fee.is_sound();
        if !is_sound {
            return false;
        }
        let Some((id, amount)) = self.parked_need(order, open) else { return false };
        held[id.index()] = held[id.index()].saturating_add(amount);
        true
    }

    /// Gives a parked order, which holds nothing now, today's balances and fees. Returns its value,
    /// or the reason to cancel it.
    pub(crate) fn readmit(
        &mut self,
        order: &mut OpenOrder,
        open: Quantity,
        limit: Price,
        stop: Option<Price>,
    ) -> Result<i64, u8> {
        let require = |rule: bool, reason: u8| if rule { Ok(()) } else { Err(reason) };
        let row = self.instruments.get(order.instrument.0.into()).expect("it had an order");
        require(!row.retired, Lapse::CorporateAction.byte())?;
        let fits = (limit == Price::MARKET || row.check_limit(limit).is_ok())
            && stop.is_none_or(|stop| row.ticks().allows(stop))
            && (open.0.is_multiple_of(row.lot_size) || row.has_odd_lots(self.rules));
        require(fits, Lapse::Terms.byte())?;
        let owner = self.account(order.account).expect("accounts stay");
        let may_short = row.short_allowed && self.accounts.get(owner).expect("found").short_allowed;
        require(may_short || !order.side.is_short(), CancelReason::Regulatory.byte())?;
        let firm = self.firms.get(order.firm.0.into()).expect("firms stay");
        order.fee = FeeMeter::new(self.fees.rates(firm, row).maker);
        if limit == Price::MARKET && stop.is_none() {
            // A market-on-close order holds at the cap of its session.
            order.worth = u32::try_from(row.trading.collar.0).expect("a price has fewer bits");
        }
        let value = notional(order.worth(), open, row.scale).ok_or(Lapse::Terms.byte())?;
        let assets = [Asset::Cash(row.currency), Asset::Shares(row.id)];
        let lapse = |reason| {
            if reason == RejectReason::Other {
                Lapse::NoRoom.byte()
            } else {
                CancelReason::Regulatory.byte()
            }
        };
        (order.cash, order.shares) =
            open_balances(&mut self.wallet, owner, assets).map_err(lapse)?;
        self.check_room(order.port, order.instrument, order.cash, order.shares, 0)
            .map_err(lapse)?;
        let need = self.parked_need(order, open);
        let is_covered = need.is_some_and(|(id, amount)| self.wallet.get(id).available() >= amount);
        require(is_covered || may_short && !order.side.is_buy(), CancelReason::Supervisory.byte())?;
        Ok(value)
    }
}
