//! The checks of a new order, in their order. The first failed check determines the reject code.
//!
//! 1. the message's form, which the gateway checked
//! 2. the instrument: it exists, is not retired (17), and takes orders in its phase (07, 2E)
//! 3. the terms: side (09), short selling allowed for the instrument (23), time in force (0F),
//!    display (03), reserve (04), cross type and phase (14, 2D, 07), terms without a meaning for an
//!    order that waits for an auction (03, 04, 0D, 0F), sweep (08), minimum quantity (0D), peg and
//!    discretion (11), route (16), post-only with immediate, handling, trade now, an expiry without
//!    the time in force for it (0F), and a self-match strategy although the firm has no rule for it
//!    (40)
//! 4. the price: a market order must be immediate or for an auction, and its instrument must have a
//!    price (2C); a limit must be in range and on a tick (1D), and within the daily limits (26)
//! 5. the quantity: in range and in whole lots, but for the odd lot that a split has left (13)
//! 6. the account: it exists, belongs to the port's firm and is approved, and order entry is
//!    disabled neither for the port nor for the firm (0C), nor for all by a full disk (84); for a
//!    short sale, the account may sell short (23)
//! 7. the number of open orders of the port and of the firm (0F)
//! 8. the order's value: it must fit 64 bits (1F)
//! 9. the limits of `risk`, in the order of its table
//! 10. available cash for the order and its fees, or available shares (20); the limit of short
//!     positions (23); and room in the wallet for the balances that the order needs (0F)
//!
//! A Replace is checked like a new order with its own terms and the rest of its original's,
//! including the self-match strategy if it names none. The new order can use what the original
//! held, and its place among the open orders.
//!
//! Epoch, user reference number, message rates and the client order id are checked earlier. A
//! failed check changes nothing. After the last check, the balances that the order needs are opened
//! if they do not exist, and the order is noted in the account's duplicate window.
//!
//! Every order passes these checks. Two groups of them are skipped by one branch each: those of
//! rare [`terms`](super::terms), and those of order entry and open orders, while the `room` of the
//! port and of the firm says that they cannot fail.

use rialto_protocol::types::command::{CommandHeader, NewOrder, Replace};
use rialto_protocol::types::{
    AccountId, AccountStatus, CurrencyId, FirmId, InstrumentId, Nanos, Phase, Price, Quantity,
    RejectReason, Rules, SelfMatchKey, SelfMatchStrategy, Side, Symbol, notional,
};
use zerocopy::FromZeros;

use super::risk;
use super::risk::{OrderPrices, RiskCheck, Usage};
use super::terms::{Terms, check_terms, is_ordinary};
use crate::order_manager::instruments::phase::{check_phase, cross_of};
use crate::order_manager::limits::LimitKey;
use crate::order_manager::recent::RecentOrder;
use crate::order_manager::{
    Account, Asset, BalanceId, FeeMeter, Firm, Instrument, OpenOrder, OrderManager, Port, Rates,
    Trading, Wallet,
};
use crate::order_manager::{DISABLED_BY_VENUE, RECORD_ACCOUNT};

/// The rows that an order names, as far as they exist. Several checks need them.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NamedRows {
    pub(crate) instrument: Option<InstrumentId>,
    /// The account's dense number. It is none, too, if the account belongs to another firm.
    pub(crate) account: Option<u32>,
}

/// An order that passed the checks, with the values that they determined.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AdmittedOrder {
    /// The instrument.
    pub(crate) instrument: InstrumentId,
    /// The currency it settles in.
    pub(crate) currency: CurrencyId,
    /// The number of cash units in a price unit.
    pub(crate) scale: i64,
    /// The worst price at which the order may trade.
    pub(crate) limit: Price,
    /// The price at which a buy holds cash, and at which an order of either side is counted for
    /// limits.
    pub(crate) worth: Price,
    /// The side as entered.
    pub(crate) side: Side,
    /// Whether the order is immediate or cancel. Otherwise it rests until it expires or the day
    /// ends.
    pub(crate) immediate: bool,
    /// The account that the order is for.
    pub(crate) account: AccountId,
    /// The account's dense number.
    pub(crate) owner: u32,
    /// The port's firm.
    pub(crate) firm: FirmId,
    /// The account's cash.
    pub(crate) cash: BalanceId,
    /// The account's shares.
    pub(crate) shares: BalanceId,
    /// The order's value in cash units. A buy holds it; a sale holds shares instead.
    pub(crate) notional: i64,
    /// The cash that a buy holds for fees.
    pub(crate) fee_hold: i64,
    /// The fee rates.
    pub(crate) rates: Rates,
    /// Shares executed of the orders that this order replaced in turn.
    pub(crate) executed: Quantity,
    /// Whether the order takes the fast path: it is ordinary, and trading is continuous.
    pub(crate) is_fast: bool,
    /// Whether this is a triggered stop order. A sale then holds its shares again even if short
    /// sales have used them up meanwhile.
    pub(crate) was_open: bool,
}

/// Which orders an order must not trade with, and what happens instead.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SelfMatch {
    pub(crate) key: SelfMatchKey,
    pub(crate) strategy: SelfMatchStrategy,
}

impl OrderManager {
    /// Looks up the instrument and the account of an order. The account is the one named in the
    /// order, otherwise the one that the port's rule selects by group, otherwise the port's default
    /// account.
    ///
    /// # Panics
    /// If the port does not exist. Callers have checked its session.
    #[inline(always)]
    pub(crate) fn named_by(&self, order: &NewOrder) -> NamedRows {
        let port = self.ports.get(order.header.port.0).expect("the port has a session");
        let account = if order.account.is_none() && port.account_by_group && order.group_id != 0 {
            self.account_of_group(port.firm, order.group_id)
        } else {
            self.account(if order.account.is_none() { port.default_account } else { order.account })
        };
        let is_own =
            |&account: &u32| self.accounts.get(account).is_some_and(|row| row.firm == port.firm);
        NamedRows { instrument: self.instrument(order.symbol), account: account.filter(is_own) }
    }

    /// The rows that the successor of an open order names.
    pub(crate) fn named_by_successor(&mut self, original: &OpenOrder) -> NamedRows {
        // The successor has the original's balance, which saves the checks a look-up.
        self.guess.shares = original.shares;
        let account = self.wallet.get(original.cash).account;
        NamedRows { instrument: Some(original.instrument), account: Some(account) }
    }

    /// Makes all the checks listed above. `now` is the log time of the order.
    ///
    /// # Errors
    /// The reject code of the first failed check: a [`RejectReason`], or the gateway's.
    ///
    /// # Panics
    /// If the port does not exist. Callers have checked its session.
    #[inline(always)]
    pub(crate) fn admit(
        &mut self,
        order: &NewOrder,
        named: NamedRows,
        now: Nanos,
        best_bid: impl Fn(InstrumentId) -> Option<Price>,
    ) -> Result<AdmittedOrder, u16> {
        if order.header.form_error != 0 {
            return Err(order.header.form_error);
        }
        self.run_checks(order, named, Some(now), 0, best_bid).map_err(RejectReason::code)
    }

    /// The new order of `replace`, if it passes the checks and may replace `original`. The original
    /// is still open, but what it held is released.
    ///
    /// # Errors
    /// As [`OrderManager::admit`].
    ///
    /// # Panics
    /// If the port or the instrument does not exist. Both exist, because the original is open.
    #[inline(always)]
    pub(crate) fn admit_successor(
        &mut self,
        replace: &Replace,
        named: NamedRows,
        original: &OpenOrder,
        best_bid: impl Fn(InstrumentId) -> Option<Price>,
    ) -> Result<(NewOrder, AdmittedOrder), u16> {
        let order = self.successor_of(replace, original)?;
        let admitted =
            self.run_checks(&order, named, None, 1, best_bid).map_err(RejectReason::code)?;
        Ok((order, AdmittedOrder { executed: original.executed, ..admitted }))
    }

    /// Whether a price is exempt from the tick table: see [`RECORD_ACCOUNT`].
    #[cold]
    fn is_exempt_from_ticks(
        &self,
        price: Price,
        named: NamedRows,
        instrument: &Instrument,
    ) -> bool {
        let account = named.account.and_then(|owner| self.accounts.get(owner));
        let exempt = if self.rules.replay_marks_its_account() {
            self.replay_account.0
        } else {
            RECORD_ACCOUNT
        };
        self.rules.has_conditions()
            && account.is_some_and(|row| row.id.0 == exempt)
            && (Price(1)..=instrument.controls.highest_price).contains(&price)
            && price.0.is_multiple_of(instrument.tick_size)
            && instrument.day.allows(price)
    }

    /// The new order of a Replace that has no error of form.
    #[inline(always)]
    pub(crate) fn successor_of(
        &self,
        replace: &Replace,
        original: &OpenOrder,
    ) -> Result<NewOrder, u16> {
        if replace.header.form_error != 0 {
            return Err(replace.header.form_error);
        }
        let code = RejectReason::code;
        let same_side = replace.side == 0 || replace.side == original.side.byte();
        require(replace.quantity <= Quantity::MAX, RejectReason::InvalidQuantity).map_err(code)?;
        require(same_side, RejectReason::InvalidSide).map_err(code)?;
        let instrument = self.instruments.get(original.instrument.0.into()).expect("it trades");
        let mut order = successor(replace, original, instrument.symbol, self.rules);
        if let Some(least) =
            self.least_display(original.instrument, order.quantity, order.max_floor)
        {
            order.max_floor = least;
        }
        Ok(order)
    }

    /// Makes the checks 2 to 10 of the list above.
    ///
    /// `now` is the log time, or `None` for an order that is never a duplicate. The order takes the
    /// place of `replaced` open orders. `best_bid` is called only for a sale.
    #[inline(always)]
    pub(super) fn run_checks(
        &mut self,
        order: &NewOrder,
        named: NamedRows,
        now: Option<Nanos>,
        replaced: u32,
        best_bid: impl Fn(InstrumentId) -> Option<Price>,
    ) -> Result<AdmittedOrder, RejectReason> {
        let port = self.ports.get(order.header.port.0).expect("the port has a session");
        let firm = self.firms.get(port.firm.0.into()).expect("order entry ports have a firm");

        // 2. The instrument.
        let id = named.instrument.ok_or(RejectReason::InvalidSymbol)?;
        let instrument = self.instruments.get(id.0.into()).expect("it was found");
        let &Instrument { currency, scale, trading: Trading { phase, .. }, .. } = instrument;
        require(!instrument.retired, RejectReason::InvalidSymbol)?;
        check_phase(phase)?;

        // 3. The terms.
        let is_fast = phase == Phase::Continuous && is_ordinary(order) && self.has_fast_path();
        let Terms { side, immediate } = check_terms(order, instrument, is_fast)?;
        let has_strategy = order.self_match != 0;
        require(
            !has_strategy || self_match(order, firm).is_some(),
            RejectReason::InvalidSelfMatch,
        )?;

        // 4. The price.
        if let Err(reason) = check_price(order, immediate, instrument) {
            require(self.is_exempt_from_ticks(order.price, named, instrument), reason)?;
        }

        // 5. The quantity.
        self.check_quantity(order, named, instrument)?;

        // 6. The account. Port and firm have room only while their order entry is enabled.
        let has_room = port.room.min(firm.room) != 0 && self.has_fast_path();
        let is_enabled = has_room || (firm.entry_disabled == 0 && !port.entry_disabled);
        if !is_enabled {
            return Err(why_disabled(port, firm, self.rules));
        }
        check_firm_code(order, port)?;
        let owner = named.account.ok_or(RejectReason::FirmNotAuthorized)?;
        let account = self.accounts.get_mut(owner).expect("it was found");
        check_account(account, side)?;

        // 7. Open orders. An immediate order never rests.
        require(has_room || immediate || has_place(port, firm, replaced), RejectReason::Other)?;

        // A rejected order must open no balance, so missing ones are checked as empty copies.
        let assets = [Asset::Cash(currency), Asset::Shares(id)];
        let existing = self.guess.balances(&self.wallet, owner, account, assets);
        let mut copies;
        let mut balances = if let Some((cash, shares)) = existing {
            self.wallet.pair_mut(cash, shares)
        } else {
            copies = assets.map(|asset| self.wallet.copy(owner, asset));
            copies.each_mut()
        };

        // 8. The value. That of a market order depends on the collar, which is one of the limits.
        let key = LimitKey { account: owner, firm: port.firm, instrument: id, currency };
        let (limits, exposure) = self.limits.resolve(&mut balances, key);
        let [cash, shares] = balances;
        let OrderPrices { limit, worth } =
            risk::prices_of(order, side, limits, instrument, self.rules, || best_bid(id));
        let notional =
            notional(worth, order.quantity, scale).ok_or(RejectReason::ExceedsMaxNotional)?;

        // 9. The risk limits, of which the duplicate window is the last.
        let risk = RiskCheck {
            order,
            side,
            immediate,
            reference: instrument.reference(),
            notional,
            account: Usage {
                open_orders: account.open_orders - replaced,
                shares: shares.today.buys,
                value: cash.today,
            },
            firm: Usage {
                open_orders: firm.open_orders - replaced,
                shares: self.firm_activity.shares(port.firm, id),
                value: *self.firm_activity.value(port.firm, firm, currency),
            },
        };
        risk.check(limits, exposure)?;
        let window = limits.duplicate_window_ms;
        let recent =
            now.filter(|_| window != 0).map(|now| RecentOrder::new(order, id, now).marked());
        if let Some(new) = &recent {
            let is_duplicate = self.recent.has(owner, &account.recent, new, window);
            require(!is_duplicate, RejectReason::DuplicateOrder)?;
        }

        // 10. Cash or shares.
        let rates = self.fees.rates(firm, instrument);
        let fee_hold = fee_hold(rates, side, notional);
        let cost = notional.checked_add(fee_hold).ok_or(RejectReason::ExceedsMaxNotional)?;
        let quantity = i64::from(order.quantity.0);
        match side {
            Side::Buy => require(cash.available() >= cost, RejectReason::AggregateExposure)?,
            Side::Sell => require(shares.available() >= quantity, RejectReason::AggregateExposure)?,
            Side::SellShort | Side::SellShortExempt => {
                let short = quantity - shares.available();
                let is_allowed = self.short_limits.allow(owner, port.firm, id, short);
                require(is_allowed, RejectReason::ShortSellRestricted)?;
            }
        }
        let (cash, shares) = match existing {
            Some(both) => both,
            None => open_balances(&mut self.wallet, owner, assets)?,
        };

        // The order has passed. Its account remembers it, and its balances for the next order.
        account.cash = cash;
        account.shares = shares;
        if let Some(new) = recent {
            self.recent.add(owner, &mut account.recent, new);
        }
        Ok(AdmittedOrder {
            instrument: id,
            currency,
            scale,
            limit,
            worth,
            side,
            immediate,
            account: account.id,
            owner,
            firm: port.firm,
            cash,
            shares,
            notional,
            fee_hold,
            rates,
            executed: Quantity::ZERO,
            is_fast,
            was_open: false,
        })
    }

    /// Checks that the quantity is in range, and in whole lots unless it closes an odd lot.
    #[inline(always)]
    fn check_quantity(
        &self,
        order: &NewOrder,
        named: NamedRows,
        instrument: &Instrument,
    ) -> Result<(), RejectReason> {
        let is_in_range = (Quantity(1)..=Quantity::MAX).contains(&order.quantity);
        require(is_in_range, RejectReason::InvalidQuantity)?;
        let is_whole = order.quantity.0.is_multiple_of(instrument.lot_size);
        require(
            is_whole || self.closes_odd_lot(order, named, instrument),
            RejectReason::InvalidQuantity,
        )
    }

    /// Whether the order gets rid of the part of a lot that its account holds or is short.
    #[cold]
    fn closes_odd_lot(&self, order: &NewOrder, named: NamedRows, instrument: &Instrument) -> bool {
        let Some(account) = named.account else { return false };
        let shares = self.wallet.copy(account, Asset::Shares(instrument.id)).available();
        let closed = if order.side == Side::Buy.byte() { -shares } else { shares };
        instrument.has_odd_lots(self.rules)
            && closed % i64::from(instrument.lot_size)
                == i64::from(order.quantity.0 % instrument.lot_size)
    }

    /// Which orders an admitted order of this firm must not trade with, if any.
    pub(crate) fn self_match_of(&self, order: &NewOrder, firm: FirmId) -> Option<SelfMatch> {
        self_match(order, self.firms.get(firm.0.into()).expect("it has accounts"))
    }

    /// Whether checks may be skipped. Only a test turns this off, to compare the outcomes.
    #[cfg(test)]
    pub(crate) const fn has_fast_path(&self) -> bool {
        !self.checks_fully
    }

    #[cfg(not(test))]
    #[expect(clippy::unused_self, reason = "tests have a switch")]
    pub(crate) const fn has_fast_path(&self) -> bool {
        true
    }
}

/// Opens the missing balances of an order that has passed all other checks.
#[cold]
pub(super) fn open_balances(
    wallet: &mut Wallet,
    account: u32,
    [cash, shares]: [Asset; 2],
) -> Result<(BalanceId, BalanceId), RejectReason> {
    require(wallet.has_room(account, &[cash, shares]), RejectReason::Other)?;
    let mut open = |asset| wallet.open(account, asset).expect("there is room for it");
    Ok((open(cash), open(shares)))
}

/// An order's self-match rule. There is none if the firm has none, or if the order is for an
/// auction. A participant who names a strategy relies on it, so such an order is rejected then.
fn self_match(order: &NewOrder, firm: &Firm) -> Option<SelfMatch> {
    let key = firm.self_match_key;
    let strategy = match order.self_match {
        0 => SelfMatchStrategy::CancelNewest,
        named => SelfMatchStrategy::from_byte(named)?,
    };
    (key != SelfMatchKey::None && order.cross_type == b'N').then_some(SelfMatch { key, strategy })
}

/// Whether a port and its firm may open another order, once `replaced` of theirs are closed.
pub(super) fn has_place(port: &Port, firm: &Firm, replaced: u32) -> bool {
    let port_full =
        port.open_orders_max != 0 && port.open_orders - replaced >= port.open_orders_max;
    !port_full && firm.open_orders - replaced < firm.open_orders_max
}

/// The new order of a Replace.
#[inline(always)]
pub(crate) fn successor(
    replace: &Replace,
    original: &OpenOrder,
    symbol: Symbol,
    rules: Rules,
) -> NewOrder {
    let self_match = match replace.self_match() {
        _ if !rules.replace_keeps_self_match() => 0,
        0 => original.self_match(),
        named => named,
    };
    let CommandHeader { port, epoch, receive_time, .. } = replace.header;
    NewOrder {
        header: CommandHeader::new::<NewOrder>(port, epoch, receive_time),
        price: replace.price,
        discretion_price: replace.discretion_price,
        symbol,
        user_ref_num: replace.user_ref_num,
        quantity: Quantity(replace.quantity.0.saturating_sub(original.executed.0)),
        min_quantity: replace.min_quantity,
        max_floor: replace.max_floor,
        expire_time_s: replace.expire_time_s,
        account: original.account,
        user_ref_idx: replace.user_ref_idx,
        side: original.side.byte(),
        time_in_force: replace.time_in_force,
        display: replace.display,
        capacity: original.capacity,
        intermarket_sweep: replace.intermarket_sweep,
        cross_type: original.cross_type,
        price_type: replace.price_type,
        cl_ord_id: replace.cl_ord_id,
        group_id: original.group_id,
        locate_broker: replace.locate_broker,
        peg_offset: replace.peg_offset,
        random_reserves: replace.random_reserves,
        discretion_peg_offset: replace.discretion_peg_offset,
        discretion_price_type: replace.discretion_price_type,
        post_only: replace.post_only,
        handling: replace.handling,
        shares_located: replace.shares_located,
        trade_now: replace.trade_now,
        self_match,
        ..NewOrder::new_zeroed()
    }
}

/// The reason for which a port may enter no orders. Its own or its firm's comes first, because that
/// stays when the disk has room again.
#[cold]
fn why_disabled(port: &Port, firm: &Firm, rules: Rules) -> RejectReason {
    let is_only_the_disk = firm.entry_disabled == DISABLED_BY_VENUE && !port.entry_disabled;
    if is_only_the_disk && rules.full_disk_has_a_reason() {
        RejectReason::DiskFull
    } else {
        RejectReason::FirmNotAuthorized
    }
}

/// Checks that an order names no firm, or that of its port.
#[inline(always)]
fn check_firm_code(order: &NewOrder, port: &Port) -> Result<(), RejectReason> {
    let names_firm = order.firm != [0; 4] && order.firm != *b"    ";
    require(!names_firm || order.firm == port.firm_code.0, RejectReason::FirmNotAuthorized)
}

/// Checks that the account may trade, and for a short sale that it may sell short.
#[inline(always)]
fn check_account(account: &Account, side: Side) -> Result<(), RejectReason> {
    require(account.status == AccountStatus::Approved, RejectReason::FirmNotAuthorized)?;
    require(!is_short(side) || account.short_allowed, RejectReason::ShortSellRestricted)
}

/// Checks a limit price, or that the instrument can take a market order of this kind.
#[inline(always)]
fn check_price(
    order: &NewOrder,
    immediate: bool,
    instrument: &Instrument,
) -> Result<(), RejectReason> {
    let price = order.price;
    if price == Price::MARKET {
        let is_allowed = match cross_of(order) {
            Some(_) => instrument.trading.collar > Price(0),
            None => immediate && instrument.reference() > Price(0),
        };
        return require(is_allowed, RejectReason::MarketOrderNotAllowed);
    }
    instrument.check_limit(price)
}

/// The cash that an order of this value holds for fees on arrival: a sale pays them out of the
/// proceeds.
#[inline(always)]
pub(in crate::order_manager) fn fee_hold(rates: Rates, side: Side, notional: i64) -> i64 {
    if side.is_buy() { FeeMeter::new(rates.maker.max(rates.taker)).hold(notional) } else { 0 }
}

pub(super) const fn is_short(side: Side) -> bool {
    matches!(side, Side::SellShort | Side::SellShortExempt)
}

/// Fails with `otherwise` unless `rule` holds.
pub(in crate::order_manager) fn require(
    rule: bool,
    otherwise: RejectReason,
) -> Result<(), RejectReason> {
    if rule { Ok(()) } else { Err(otherwise) }
}
