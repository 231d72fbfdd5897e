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
//! 5. the quantity: in range and in whole lots (13)
//! 6. the account: it exists, belongs to the port's firm and is approved, and order entry is
//!    disabled neither for the port nor for the firm (0C); for a short sale, the account may sell
//!    short (23)
//! 7. the number of open orders of the port and of the firm (0F)
//! 8. the order's value: it must fit 64 bits (1F)
//! 9. the limits of `risk`, in the order of its table
//! 10. available cash for the order and its fees, or available shares (20), and room in the wallet
//!     for the balances that the order needs (0F)
//!
//! A Replace is checked like a new order with its own terms and the rest of its original's,
//! including the self-match strategy if it names none. The original is closed before the checks, so
//! that the new order can use what the original held, and its place among the open orders.
//!
//! Epoch, user reference number, message rates and the client order id are checked earlier. A
//! failed check changes nothing. After the last check, the balances that the order needs are opened
//! if they do not exist.

use rialto_protocol::types::command::{CommandHeader, NewOrder, Replace};
use rialto_protocol::types::{
    AccountId, AccountStatus, CurrencyId, FirmId, InstrumentId, Nanos, Price, Quantity,
    RejectReason, Rules, SelfMatchKey, SelfMatchStrategy, Side, Symbol, TimeInForce, notional,
};
use zerocopy::FromZeros;

use super::phase::{check_cross, check_held, check_phase, cross_of};
use super::risk::{Counted, Measured};
use super::wallet::Activity;
use super::{
    Account, Asset, BalanceId, FeeMeter, Instrument, OpenOrder, OrderManager, Port, Rates, risk,
};

/// Largest lifetime of a good-till-time order, in seconds: less than a day.
const EXPIRE_TIME_S_MAX: u32 = 86_399;

/// An order that passed the checks, with the values that they determined.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Admission {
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
    /// Which orders this order must not trade with, if any.
    pub(crate) self_match: Option<SelfMatch>,
}

/// Which orders an order must not trade with, and what happens instead.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SelfMatch {
    pub(crate) key: SelfMatchKey,
    pub(crate) strategy: SelfMatchStrategy,
}

impl OrderManager {
    /// Makes all the checks listed above. `now` is the log time of the order.
    ///
    /// # Errors
    /// The reject code of the first failed check: a [`RejectReason`], or the gateway's.
    ///
    /// # Panics
    /// If the port does not exist. Callers have checked its session.
    pub(crate) fn admit(
        &mut self,
        order: &NewOrder,
        now: Nanos,
        best_bid: impl Fn(InstrumentId) -> Option<Price>,
    ) -> Result<Admission, u16> {
        if order.header.form_error != 0 {
            return Err(order.header.form_error);
        }
        self.admit_formed(order, Some(now), best_bid).map_err(RejectReason::code)
    }

    /// The new order of `replace`, if it passes the checks and may replace `original`, which is
    /// closed already.
    ///
    /// # Errors
    /// As [`OrderManager::admit`].
    ///
    /// # Panics
    /// If the port or the instrument does not exist. Both exist, because the original was open.
    pub(crate) fn admit_successor(
        &mut self,
        replace: &Replace,
        original: &OpenOrder,
        best_bid: impl Fn(InstrumentId) -> Option<Price>,
    ) -> Result<(NewOrder, Admission), u16> {
        let order = self.successor(replace, original).ok_or(match replace.header.form_error {
            0 if replace.quantity > Quantity::MAX => RejectReason::InvalidQuantity.code(),
            0 => RejectReason::InvalidSide.code(),
            code => code,
        })?;
        let admission = self.admit_formed(&order, None, best_bid).map_err(RejectReason::code)?;
        Ok((order, Admission { executed: original.executed, ..admission }))
    }

    /// Like [`OrderManager::admit_successor`], while `original` still rests with `open` shares. The
    /// checks see the balances and counts as they are without it.
    pub(crate) fn admit_successor_of_open(
        &mut self,
        replace: &Replace,
        (original, open): (&OpenOrder, Quantity),
        best_bid: impl Fn(InstrumentId) -> Option<Price>,
    ) -> Result<(NewOrder, Admission), u16> {
        let held = self.release_fast(original, open);
        self.open_counts(original).into_iter().for_each(|count| *count -= 1);
        let admitted = self.admit_successor(replace, original, best_bid);
        self.open_counts(original).into_iter().for_each(|count| *count += 1);
        self.hold_fast(original, &held);
        admitted
    }

    /// The numbers of open orders of an order's port, firm and account.
    fn open_counts(&mut self, order: &OpenOrder) -> [&mut u32; 3] {
        let account = self.wallet.get(order.cash).account;
        [
            &mut self.ports.get_mut(order.port.0).expect("orders come from ports").open_orders,
            &mut self.firms.get_mut(order.firm.0.into()).expect("it has accounts").open_orders,
            &mut self.accounts.get_mut(account).expect("it has balances").open_orders,
        ]
    }

    /// The new order of `replace`, if its form is valid and it keeps the side of `original`.
    ///
    /// # Panics
    /// If the instrument does not exist. It exists, because the original was open.
    pub(crate) fn successor(&self, replace: &Replace, original: &OpenOrder) -> Option<NewOrder> {
        let same_side = replace.side == 0 || replace.side == original.side.byte();
        if !same_side || replace.quantity > Quantity::MAX || replace.header.form_error != 0 {
            return None;
        }
        let instrument = self
            .instruments
            .get(original.instrument.0.into())
            .expect("the original's instrument exists");
        Some(successor(replace, original, instrument.symbol, self.rules))
    }

    /// `now` is the log time, or `None` for the new order of a Replace, which is never a duplicate.
    fn admit_formed(
        &mut self,
        order: &NewOrder,
        now: Option<Nanos>,
        best_bid: impl Fn(InstrumentId) -> Option<Price>,
    ) -> Result<Admission, RejectReason> {
        let port = self.ports.get(order.header.port.0).expect("the port has a session");
        let instrument = self
            .instrument(order.symbol)
            .and_then(|id| self.instruments.get(id.0.into()))
            .filter(|row| !row.retired)
            .ok_or(RejectReason::InvalidSymbol)?;
        check_phase(instrument.trading.phase)?;
        let (side, immediate) = check_terms(order, instrument)?;
        let self_match = self.check_self_match(order, port)?;
        check_price(order, immediate, instrument)?;
        check_quantity(order.quantity, instrument)?;
        let (account, row) = self.check_account(order, port)?;
        require(!is_short(side) || row.short_allowed, RejectReason::ShortSellRestricted)?;
        self.check_open_orders(port, immediate)?;
        let owner = (account, row.firm);
        let currency = instrument.currency;
        let cash = self.balance(account, Asset::Cash(instrument.currency));
        let shares = self.balance(account, Asset::Shares(instrument.id));
        let traded = (instrument.id, currency);
        let firm = self.firms.get(port.firm.0.into()).expect("order entry ports have a firm");
        let of_firm = Counted {
            open_orders: firm.open_orders,
            shares: self.firm_activity.shares(port.firm, instrument.id),
            value: *self.firm_activity.value((port.firm, firm), currency),
        };
        let (limits, exposure) =
            self.limits.resolve(&mut self.wallet, (shares, cash), owner, traded);
        let row = self.accounts.get(account).expect("found above");
        let today =
            |id: Option<_>| id.map_or_else(Activity::default, |id| self.wallet.get(id).today);
        let of_account = Counted {
            open_orders: row.open_orders,
            shares: today(shares).buys,
            value: today(cash),
        };
        let (limit, worth) =
            risk::limit_of(order, side, limits, (instrument, self.rules), best_bid);
        let notional = notional(worth, order.quantity, instrument.scale)
            .ok_or(RejectReason::ExceedsMaxNotional)?;
        let measured = Measured {
            order,
            side,
            immediate,
            reference: instrument.reference(),
            notional,
            account: of_account,
            firm: of_firm,
        };
        measured.check(limits, exposure)?;
        let window = limits.duplicate_window_ms;
        if let Some(now) = now
            && window != 0
        {
            let entered = (account, &row.recent);
            let repeats = self.recent.has(entered, order, instrument.id, window, now);
            require(!repeats, RejectReason::DuplicateOrder)?;
        }

        let rates = self.fees.rates(firm, instrument);
        let fee_hold = fee_hold(rates, side, notional);
        let needed = notional.checked_add(fee_hold).ok_or(RejectReason::ExceedsMaxNotional)?;

        let &Instrument { id: instrument, currency, scale, .. } = instrument;
        let (firm, account_id) = (port.firm, row.id);
        let (cash, shares) = self.check_funds(
            account,
            side,
            (Asset::Cash(currency), cash, needed),
            (Asset::Shares(instrument), shares, order.quantity),
        )?;
        let row = self.accounts.get_mut(account).expect("found above");
        row.cash = cash;
        if let Some(now) = now
            && window != 0
        {
            self.recent.note((account, &mut row.recent), order, instrument, now);
        }
        Ok(Admission {
            instrument,
            currency,
            scale,
            limit,
            worth,
            side,
            immediate,
            account: account_id,
            firm,
            cash,
            shares,
            notional,
            fee_hold,
            rates,
            executed: Quantity::ZERO,
            self_match,
        })
    }

    /// The account that an order is for: the one named in the order, otherwise the one that the
    /// port's rule selects by group, otherwise the port's default account.
    pub(super) fn named_account(&self, order: &NewOrder, port: &Port) -> Option<u32> {
        if !order.account.is_none() {
            self.account(order.account)
        } else if port.account_by_group && order.group_id != 0 {
            self.account_of_group(port.firm, order.group_id)
        } else {
            self.account(port.default_account)
        }
    }

    /// That account, if it may trade.
    fn check_account(
        &self,
        order: &NewOrder,
        port: &Port,
    ) -> Result<(u32, &Account), RejectReason> {
        let names_firm = order.firm != [0; 4] && order.firm != *b"    ";
        require(!names_firm || order.firm == port.firm_code.0, RejectReason::FirmNotAuthorized)?;
        let account = self.named_account(order, port).ok_or(RejectReason::FirmNotAuthorized)?;
        let firm = self.firms.get(port.firm.0.into()).expect("order entry ports have a firm");
        let disabled = firm.entry_disabled != 0 || port.entry_disabled;
        require(!disabled, RejectReason::FirmNotAuthorized)?;
        let row = self.accounts.get(account).expect("indexed accounts exist");
        require(row.firm == port.firm, RejectReason::FirmNotAuthorized)?;
        require(row.status == AccountStatus::Approved, RejectReason::FirmNotAuthorized)?;
        Ok((account, row))
    }

    /// The order's self-match rule, if it has one. A participant who names a strategy relies on it,
    /// so the order is rejected if the firm has no rule, or if the order is for an auction, where
    /// no such rule applies.
    fn check_self_match(
        &self,
        order: &NewOrder,
        port: &Port,
    ) -> Result<Option<SelfMatch>, RejectReason> {
        let usual = self.usual_self_match(port.firm).filter(|_| order.cross_type == b'N');
        if order.self_match == 0 {
            return Ok(usual);
        }
        let named = usual.zip(SelfMatchStrategy::from_byte(order.self_match));
        let (usual, strategy) = named.ok_or(RejectReason::InvalidSelfMatch)?;
        Ok(Some(SelfMatch { strategy, ..usual }))
    }

    /// The self-match rule of a firm's orders that name no strategy, if the firm has one.
    pub(super) fn usual_self_match(&self, firm: FirmId) -> Option<SelfMatch> {
        let firm = self.firms.get(firm.0.into()).expect("order entry ports have a firm");
        let (key, strategy) = (firm.self_match_key, SelfMatchStrategy::CancelNewest);
        (key != SelfMatchKey::None).then_some(SelfMatch { key, strategy })
    }

    /// An immediate order never rests, so these limits do not apply to it.
    fn check_open_orders(&self, port: &Port, immediate: bool) -> Result<(), RejectReason> {
        let firm = self.firms.get(port.firm.0.into()).expect("order entry ports have a firm");
        let port_full = port.open_orders_max != 0 && port.open_orders >= port.open_orders_max;
        let firm_full = firm.open_orders >= firm.open_orders_max;
        require(immediate || !(port_full || firm_full), RejectReason::Other)
    }

    /// The account's balances of cash and shares, if enough is available for the order. This is the
    /// last check, because it opens missing balances.
    fn check_funds(
        &mut self,
        account: u32,
        side: Side,
        (cash, cash_id, needed): (Asset, Option<BalanceId>, i64),
        (shares, shares_id, quantity): (Asset, Option<BalanceId>, Quantity),
    ) -> Result<(BalanceId, BalanceId), RejectReason> {
        let available = |id: Option<_>| id.map_or(0, |id| self.wallet.get(id).available());
        let enough = match side {
            Side::Buy => available(cash_id) >= needed,
            Side::Sell => available(shares_id) >= i64::from(quantity.0),
            Side::SellShort | Side::SellShortExempt => true,
        };
        require(enough, RejectReason::AggregateExposure)?;
        if let (Some(cash), Some(shares)) = (cash_id, shares_id) {
            return Ok((cash, shares));
        }
        require(self.wallet.has_room(account, &[cash, shares]), RejectReason::Other)?;
        let mut open = |asset| self.wallet.open(account, asset).expect("there is room for it");
        Ok((open(cash), open(shares)))
    }
}

/// The new order of a Replace.
fn successor(replace: &Replace, original: &OpenOrder, symbol: Symbol, rules: Rules) -> NewOrder {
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

/// The side, and whether the order is immediate or cancel. Terms that the exchange does not support
/// are rejected, not ignored: the participant would assume that they apply.
fn check_terms(order: &NewOrder, instrument: &Instrument) -> Result<(Side, bool), RejectReason> {
    let side = Side::from_byte(order.side).ok_or(RejectReason::InvalidSide)?;
    require(!is_short(side) || instrument.short_allowed, RejectReason::ShortSellRestricted)?;
    let immediate = match TimeInForce::from_byte(order.time_in_force) {
        Some(TimeInForce::Day | TimeInForce::GoodTillTime) => false,
        Some(TimeInForce::ImmediateOrCancel) => true,
        _ => return Err(RejectReason::Other),
    };
    require(matches!(order.display, b'Y' | b'N' | b'A' | b'Z'), RejectReason::InvalidDisplay)?;
    let is_reserve = !order.max_floor.is_zero();
    let floor_fits = order.max_floor.0.is_multiple_of(instrument.lot_size);
    require(!is_reserve || (floor_fits && order.display != b'N'), RejectReason::InvalidMaxFloor)?;
    require(order.random_reserves == 0, RejectReason::InvalidMaxFloor)?;
    check_cross(order, instrument.trading.phase)?;
    check_held(order)?;
    require(order.intermarket_sweep != b'Y', RejectReason::IsoNotAllowed)?;
    // A resting order with a minimum quantity would have to be skipped by smaller incoming orders.
    let possible = order.min_quantity.is_zero() || immediate;
    require(possible && order.min_quantity <= order.quantity, RejectReason::InvalidMinQuantity)?;
    require(
        matches!(order.price_type, 0 | b' ' | b'L') && order.peg_offset == 0,
        RejectReason::PeggingNotAllowed,
    )?;
    let discretion = order.discretion_price != Price::default()
        || order.discretion_price_type != 0
        || order.discretion_peg_offset != 0;
    require(!discretion, RejectReason::PeggingNotAllowed)?;
    require(matches!(&order.route, [0, 0, 0, 0] | b"    "), RejectReason::RoutingNotAllowed)?;
    require(
        matches!(order.post_only, 0 | b' ' | b'N') || order.post_only == b'P' && !immediate,
        RejectReason::Other,
    )?;
    require(matches!(order.handling, 0 | b' '), RejectReason::Other)?;
    require(matches!(order.trade_now, 0 | b' ' | b'N'), RejectReason::Other)?;
    // A participant who gives an expiry relies on it, so the time in force must be the one that
    // uses it.
    let expires = order.time_in_force == TimeInForce::GoodTillTime.byte();
    require(expires == (order.expire_time_s != 0), RejectReason::Other)?;
    require(order.expire_time_s <= EXPIRE_TIME_S_MAX, RejectReason::Other)?;
    // An order for an auction rests until then, whatever its time in force.
    Ok((side, immediate && cross_of(order).is_none()))
}

fn check_price(
    order: &NewOrder,
    immediate: bool,
    instrument: &Instrument,
) -> Result<(), RejectReason> {
    let price = order.price;
    if price == Price::MARKET {
        let may = match cross_of(order) {
            Some(_) => instrument.trading.collar > Price(0),
            None => immediate && instrument.reference() > Price(0),
        };
        return require(may, RejectReason::MarketOrderNotAllowed);
    }
    instrument.check_limit(price)
}

pub(super) fn check_quantity(
    quantity: Quantity,
    instrument: &Instrument,
) -> Result<(), RejectReason> {
    require((Quantity(1)..=Quantity::MAX).contains(&quantity), RejectReason::InvalidQuantity)?;
    require(quantity.0.is_multiple_of(instrument.lot_size), RejectReason::InvalidQuantity)
}

/// The cash that an order of this value holds for fees on arrival: a sale pays them out of the
/// proceeds.
#[inline(always)]
pub(super) fn fee_hold(rates: Rates, side: Side, notional: i64) -> i64 {
    if side.is_buy() { FeeMeter::new(rates.maker.max(rates.taker)).hold(notional) } else { 0 }
}

const fn is_short(side: Side) -> bool {
    matches!(side, Side::SellShort | Side::SellShortExempt)
}

fn require(rule: bool, otherwise: RejectReason) -> Result<(), RejectReason> {
    if rule { Ok(()) } else { Err(otherwise) }
}
