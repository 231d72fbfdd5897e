//! Risk limits: reasons to reject an order that the account could pay for, with the reject code of
//! each.
//!
//! | limit ([`RiskKey`](rialto_protocol::types::RiskKey)) | an order is rejected if | code |
//! |---|---|---|
//! | `MessageRate` | its port sent more messages in the current second of log time | 29 |
//! | `SymbolMessageRate` | its port sent more messages for the instrument in that second | 28 |
//! | `Restricted` | the instrument is restricted for everyone, the firm or the account | 22 |
//! | `NoMarketOrders` | it is a market order | 2C |
//! | `OrderQuantity` | it has more shares | 31 |
//! | `Collar` | its price is further above the reference price (buy) or below it (sell) | 26 |
//! | `OrderNotional` | its value is higher | 30 |
//! | `SharesPerDay` | its account's or firm's shares of the instrument today would be more | 1E |
//! | `OpenOrders` | it may rest, and its account or firm has this many open orders | 0F |
//! | `GrossExposure` | its account's or firm's purchases plus sales today would be higher | 20 |
//! | `NetExposure` | purchases less sales, or sales less purchases, would be higher | 20 |
//! | `DuplicateWindow` | its account entered an identical order within this time | 2A |
//!
//! A port's messages are counted separately for the first
//! [`SYMBOLS_COUNTED_MAX`](crate::order_manager::symbol_messages) instruments of a second, and
//! together for all others, so a port that uses more instruments reaches the rate sooner. The two
//! rates are checked first, and count rejected messages too; a Replace beyond them leaves its
//! original unchanged. The other limits are checked after the account, in the order of the table. A
//! new limit applies to the next order; open orders stay open. If several limits apply, the
//! tightest is decisive.
//!
//! Where the table names account and firm, a limit set for a firm counts all its accounts together.
//! Any other limit counts each account separately.
//!
//! - The reference price is that of the last trade, or before the first trade that of the
//!   definition. The collar is one-sided: it prevents trades far from the reference price, and an
//!   order that waits far away does no harm.
//! - Shares and value include today's trades and what open orders may still trade. Cancels and
//!   price improvements reduce them. Value is counted for each currency, in cash units. A buy
//!   counts at its limit. A sale may bring more than its limit, so until it trades it counts at its
//!   limit or at the market's price when it was entered, whichever is higher. The market's price is
//!   the reference price, or the best bid if that is higher and the instrument trades continuously,
//!   or if there is no reference price. A market order counts on either side at the price at which
//!   a buy holds cash.
//! - Market orders are never rejected because of the collar. Instead it bounds the price at which
//!   they trade and the cash that they hold; without a collar, band or daily limit,
//!   [`DEFAULT_COLLAR`] applies.
//!   A market buy for an auction holds cash at the instrument's wider collar instead.
//! - A count that exceeds 63 bits is unknown for the rest of the day and then exceeds every limit.
//!   Without a limit it has no effect.
//! - Net exposure is the worse of two cases: all open buys trade and no sales, or the reverse.
//! - Two orders are identical if instrument, side, quantity and price are equal. The last
//!   [`RECENT_MAX`](crate::order_manager::recent) orders of an account are compared. A Replace is
//!   never a duplicate, because its original is gone.

use rialto_protocol::types::command::NewOrder;
use rialto_protocol::types::{
    InstrumentId, Nanos, OrderHandle, Phase, PortId, Price, Quantity, RejectReason, RiskKey, Rules,
    Side, Ticks,
};

use super::checks::require;
use crate::order_manager::limits::{Exposure, ExposureMax, OrderLimits};
use crate::order_manager::symbol_messages::SymbolMessages;
use crate::order_manager::wallet::Activity;
use crate::order_manager::{Instrument, OpenOrder, OrderManager, Port, Trading, cross_of};

const BASIS_POINTS: u64 = 10_000;

/// The collar of a market order that has no collar, band or daily limit, in basis points.
const DEFAULT_COLLAR: u32 = 1_000;
/// The widest collar of market orders, in basis points: a buy pays at most twice the reference
/// price.
pub(super) const MARKET_COLLAR: u32 = 10_000;

/// The worst price at which an order of this side may trade: `collar` basis points from the
/// reference price, rounded towards it to a tick.
#[must_use]
pub(super) fn collar_price(reference: Price, collar: u32, ticks: Ticks<'_>, buys: bool) -> Price {
    // Both are at most the highest price, so the product fits 64 bits.
    let reference = reference.min(Price::MAX).0;
    let collar = u64::from(collar);
    let bound = if buys {
        ticks.floor(Price(reference * (BASIS_POINTS + collar) / BASIS_POINTS))
    } else {
        let bound = (reference * BASIS_POINTS.saturating_sub(collar)).div_ceil(BASIS_POINTS);
        ticks.ceil(Price(bound)).max(ticks.first())
    };
    bound.min(Price::MAX)
}

impl OrderManager {
    /// Counts a port's message about an order, and checks the port's rate and its rate for the
    /// instrument, if that exists.
    ///
    /// # Errors
    /// The reject reason of the exceeded rate.
    ///
    /// # Panics
    /// If the port does not exist. Callers have checked its session.
    #[inline(always)]
    pub(crate) fn check_message_rates(
        &mut self,
        port: PortId,
        instrument: Option<InstrumentId>,
        now: Nanos,
    ) -> Result<(), RejectReason> {
        let row = self.ports.get_mut(port.0).expect("it has a session");
        let is_within_rate = count_port_message(port, row, &mut self.symbol_messages, now);
        require(is_within_rate, RejectReason::PortMessageRate)?;
        if !self.limits.has(RiskKey::SymbolMessageRate) {
            return Ok(());
        }
        let Some(instrument) = instrument else { return Ok(()) };
        let most = self.instruments.get(instrument.0.into()).expect("found").symbol_messages_max;
        let most = most.min(row.symbol_messages_max);
        let messages = self.symbol_messages.count(port, row, instrument);
        require(messages <= most, RejectReason::SymbolMessageRate)
    }

    /// Whether an auction's price is worse for this market order than continuous trading would
    /// allow without a band and daily limits, or more than a buy holds cash for.
    ///
    /// # Panics
    /// If its instrument has no reference price.
    pub(crate) fn is_beyond_market_bound(&mut self, handle: OrderHandle, price: Price) -> bool {
        let &OpenOrder { account, instrument, side, .. } = self.orders.get(handle);
        let owner = self.account(account).expect("accounts stay");
        let collar = self.limits_of(owner, instrument).collar;
        let row = self.instruments.get(instrument.0.into()).expect("it has an order");
        let bound = match collar {
            u32::MAX => default_market_prices(side, row).limit,
            _ => {
                collar_price(row.reference(), collar.min(MARKET_COLLAR), row.ticks(), side.is_buy())
            }
        };
        if side.is_buy() { price > bound.min(row.trading.collar) } else { price < bound }
    }

    /// Counts a message of a port. Returns false if the port has exceeded its rate in this second.
    ///
    /// # Panics
    /// If the port does not exist. Callers have checked its session.
    pub(crate) fn count_message(&mut self, port: PortId, now: Nanos) -> bool {
        let row = self.ports.get_mut(port.0).expect("it has a session");
        count_port_message(port, row, &mut self.symbol_messages, now)
    }
}

/// Counts a message of a port. Returns false if the port has exceeded its rate in this second.
#[inline(always)]
fn count_port_message(
    id: PortId,
    port: &mut Port,
    of_symbols: &mut SymbolMessages,
    now: Nanos,
) -> bool {
    if port.rate_second != now.second() {
        port.rate_second = now.second();
        port.messages = 0;
        of_symbols.clear(id, port);
    }
    port.messages = port.messages.saturating_add(1);
    // While the port has room, its rate cannot be exceeded, and the limit is not even read.
    if port.room > 1 {
        port.room -= 1;
        return true;
    }
    port.find_room();
    port.messages <= port.messages_max
}

/// The two prices that the checks derive from an order's own.
#[derive(Clone, Copy)]
pub(super) struct OrderPrices {
    /// The worst price at which the order may trade.
    pub(in crate::order_manager) limit: Price,
    /// The price at which its shares are held and counted.
    pub(in crate::order_manager) worth: Price,
}

/// Computes the prices of an order. During continuous trading the price band bounds its limit.
#[inline(always)]
pub(super) fn prices_of(
    order: &NewOrder,
    side: Side,
    limits: &OrderLimits,
    instrument: &Instrument,
    rules: Rules,
    best_bid: impl Fn() -> Option<Price>,
) -> OrderPrices {
    let Trading { phase, band_bps, .. } = instrument.trading;
    let is_for_auction = || cross_of(order).is_some();
    let has_band =
        band_bps != 0 && phase == Phase::Continuous && rules.band_is_a_limit() && !is_for_auction();
    let in_band = |limit| instrument.limit_in_band(limit, side.is_buy(), rules);

    // A limit order counts at its limit, but a sale at the market's price if that is higher.
    if order.price != Price::MARKET {
        // The order's own limit is on a tick, so it stays if the band reaches it.
        let is_beyond = has_band && instrument.trading.is_beyond_band(order.price, side.is_buy());
        let limit = if is_beyond { in_band(order.price) } else { order.price };
        let market = if side.is_buy() { Price(0) } else { market_price(instrument, best_bid) };
        return OrderPrices { limit, worth: limit.max(market) };
    }
    // A market order for an auction counts at the instrument's collar, which no auction exceeds.
    if is_for_auction() {
        return OrderPrices { limit: Price::MARKET, worth: instrument.trading.collar };
    }
    // Any other market order trades up to its collar, and counts on either side like a buy.
    let is_unbounded = limits.collar == u32::MAX && !has_band && instrument.day.limits.is_none();
    if is_unbounded && rules.market_orders_have_a_collar() {
        return default_market_prices(side, instrument);
    }
    let collar = limits.collar.min(MARKET_COLLAR);
    let bound = |buys| {
        let ticks = instrument.ticks();
        instrument.within_limits(collar_price(instrument.reference(), collar, ticks, buys))
    };
    let limit = bound(side.is_buy());
    OrderPrices { limit: if has_band { in_band(limit) } else { limit }, worth: bound(true) }
}

/// The prices of a market order that nothing else bounds: [`DEFAULT_COLLAR`] from the reference
/// price, and at least one tick.
#[cold]
fn default_market_prices(side: Side, instrument: &Instrument) -> OrderPrices {
    let bounds = instrument.around(instrument.reference(), DEFAULT_COLLAR.into());
    let (lowest, highest) = bounds.expect("without a reference price the order was rejected");
    OrderPrices { limit: if side.is_buy() { highest } else { lowest }, worth: highest }
}

/// The price that a sale may bring now, 0 = unknown. Before an auction the best bid says little
/// about the auction's price, so the reference price is preferred.
#[inline(always)]
fn market_price(instrument: &Instrument, best_bid: impl Fn() -> Option<Price>) -> Price {
    let reference = instrument.reference();
    if instrument.trading.phase != Phase::Continuous && reference.0 != 0 {
        return reference;
    }
    best_bid().map_or(reference, |bid| bid.max(reference))
}

/// The use of the limits so far, by one account or by all accounts of a firm.
#[derive(Clone, Copy)]
pub(super) struct Usage {
    pub(in crate::order_manager) open_orders: u32,
    /// Today's shares of the order's instrument.
    pub(in crate::order_manager) shares: i64,
    /// Today's value in the order's currency.
    pub(in crate::order_manager) value: Activity,
}

/// An order whose numbers are compared with the limits of its account and its firm.
pub(super) struct RiskCheck<'a> {
    pub(in crate::order_manager) order: &'a NewOrder,
    pub(in crate::order_manager) side: Side,
    /// Whether the order is immediate or cancel.
    pub(in crate::order_manager) immediate: bool,
    /// The instrument's reference price, 0 = none.
    pub(in crate::order_manager) reference: Price,
    /// The order's value.
    pub(in crate::order_manager) notional: i64,
    /// The usage of the order's account.
    pub(in crate::order_manager) account: Usage,
    /// The usage of the order's firm.
    pub(in crate::order_manager) firm: Usage,
}

impl RiskCheck<'_> {
    /// Checks the limits in the order of the table above.
    #[inline(always)]
    pub(in crate::order_manager) fn check(
        &self,
        limits: &OrderLimits,
        exposure: &Exposure,
    ) -> Result<(), RejectReason> {
        if self.is_within_all(limits, exposure.lowest) {
            Ok(())
        } else {
            self.check_each(limits, exposure)
        }
    }

    /// Whether the order is surely within all limits; `lowest` is the lowest one of exposure. They
    /// are in one cache line and compared at once, with one branch instead of one for each. If the
    /// result is false, they must be checked one by one.
    #[inline(always)]
    fn is_within_all(&self, limits: &OrderLimits, lowest: u64) -> bool {
        let &Self { order: &NewOrder { price, quantity, .. }, reference, notional, .. } = self;
        let Self { account, firm, .. } = self;
        let all_bits = account.bits() | firm.bits() | notional.cast_unsigned();
        let reference = reference.min(Price::MAX);
        let (lower, higher) =
            if self.side.is_buy() { (reference, price) } else { (price, reference) };
        let shares_of = |of: &Usage| of.shares.cast_unsigned().wrapping_add(quantity.0.into());
        // No exposure exceeds the sum of all that is counted.
        let exposure = account.value.sum().wrapping_add(firm.value.sum()).wrapping_add(notional);
        let rules = [
            // Every count is small enough that none of the sums has wrapped.
            all_bits >> 60 == 0,
            !limits.restricted && price != Price::MARKET,
            quantity.0 <= limits.quantity_max,
            higher.0.saturating_sub(lower.0) * BASIS_POINTS
                <= reference.0 * u64::from(limits.collar),
            notional.cast_unsigned() <= limits.notional_max,
            shares_of(account) <= limits.shares_max,
            shares_of(firm) <= limits.firm_shares_max,
            account.open_orders < limits.open_orders_max,
            firm.open_orders < limits.firm_open_orders_max,
            exposure.cast_unsigned() <= lowest,
        ];
        // `&` instead of `all`, which would branch after each rule.
        rules.into_iter().fold(true, |all, rule| all & rule)
    }

    /// Checks the limits one by one. Needed only if one is exceeded, or if much of an exposure
    /// limit is used up.
    #[cold]
    fn check_each(&self, limits: &OrderLimits, exposure: &Exposure) -> Result<(), RejectReason> {
        let &Self { order, side, immediate, reference, ref account, ref firm, .. } = self;
        let &NewOrder { price, quantity, .. } = order;
        require(!limits.restricted, RejectReason::RestrictedStock)?;
        let is_market = price == Price::MARKET;
        require(!(is_market && limits.no_market_orders), RejectReason::MarketOrderNotAllowed)?;
        require(quantity.0 <= limits.quantity_max, RejectReason::OrderQuantity)?;
        let within = is_market || is_within_collar(price, side, limits.collar, reference);
        require(within, RejectReason::FatFinger)?;
        let notional = self.notional.unsigned_abs();
        require(notional <= limits.notional_max, RejectReason::OrderNotional)?;
        let within = is_within_shares_limit(limits.shares_max, account.shares, quantity)
            && is_within_shares_limit(limits.firm_shares_max, firm.shares, quantity);
        require(within, RejectReason::SharesExceedThreshold)?;
        let has_place = account.open_orders < limits.open_orders_max
            && firm.open_orders < limits.firm_open_orders_max;
        require(immediate || has_place, RejectReason::Other)?;
        let within = exposure.account.allows(&account.value, side, notional)
            && exposure.firm.allows(&firm.value, side, notional);
        require(within, RejectReason::AggregateExposure)
    }
}

impl Usage {
    /// Every bit that is set in a count of shares or value.
    fn bits(&self) -> u64 {
        let &Activity { buys, bought, sells, sold } = &self.value;
        (self.shares | buys | bought | sells | sold).cast_unsigned()
    }
}

/// Whether an order's shares are within a limit of the day's shares.
fn is_within_shares_limit(most: u64, counted: i64, quantity: Quantity) -> bool {
    // A limit that is set has at most 63 bits, so a sum with more exceeds it.
    let sum = counted.checked_add(quantity.0.into());
    most == u64::MAX || sum.is_some_and(|sum| sum <= most.cast_signed())
}

impl ExposureMax {
    /// Whether another order of this value is within both limits.
    fn allows(&self, value: &Activity, side: Side, notional: u64) -> bool {
        let (gross, net) = value.with(side, notional);
        let within = |most: u64, counted| most == u64::MAX || counted <= i128::from(most);
        within(self.gross, gross) && within(self.net, net)
    }
}

/// Whether an order's limit is within the collar, `collar` basis points from the reference price,
/// if both are set. The limit is on a tick, so the bound need not be: this is [`collar_price`]
/// without its divisions.
fn is_within_collar(limit: Price, side: Side, collar: u32, reference: Price) -> bool {
    if collar == u32::MAX || reference.0 == 0 {
        return true;
    }
    // Both prices are at most the highest, so the products fit 64 bits.
    let limit = limit.0 * BASIS_POINTS;
    let reference = reference.min(Price::MAX).0;
    if side.is_buy() {
        limit <= reference * (BASIS_POINTS + u64::from(collar))
    } else {
        limit >= reference * BASIS_POINTS.saturating_sub(collar.into())
    }
}

impl Activity {
    /// The value of both sides.
    const fn sum(&self) -> i64 {
        self.buys.wrapping_add(self.sells)
    }

    /// Gross and net exposure including another order; above any limit if a count is unknown.
    fn with(&self, side: Side, notional: u64) -> (i128, i128) {
        let &Self { buys, bought, sells, sold } = self;
        if [buys, bought, sells, sold].contains(&i64::MAX) {
            return (i128::MAX, i128::MAX);
        }
        let wide = i128::from;
        let mut buys = wide(buys);
        let mut sells = wide(sells);
        if side.is_buy() {
            buys += i128::from(notional);
        } else {
            sells += i128::from(notional);
        }
        let long = buys - wide(sold);
        let short = sells - wide(bought);
        (buys + sells, long.max(short))
    }
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::TickTable;

    use proptest::array::{uniform5, uniform7, uniform10};
    use proptest::prelude::*;
    use zerocopy::FromZeros as _;

    use super::*;

    fn collar_price(reference: Price, collar: u32, tick: u64, buys: bool) -> Price {
        super::collar_price(reference, collar, Ticks::new(tick, &TickTable::NONE), buys)
    }

    #[test]
    fn a_collar_is_rounded_to_a_tick_within_it() {
        let at =
            |reference, collar, tick, buys| collar_price(Price(reference), collar, tick, buys).0;
        assert_eq!(at(1_000_000, 500, 100, true), 1_050_000);
        assert_eq!(at(1_000_000, 500, 100, false), 950_000);
        // 33 basis points of 10.01 are 330.33 price units, so the last tick within is at 300.
        assert_eq!(at(100_100, 33, 100, true), 100_400);
        assert_eq!(at(100_100, 33, 100, false), 99_800);
    }

    #[test]
    fn a_limit_at_the_collar_is_within_it_and_the_next_price_is_not() {
        for (reference, collar) in [(1, 0), (100_099, 33), (1_000_000, 500), (7, 9_999)] {
            let is_within =
                |price, side| is_within_collar(Price(price), side, collar, Price(reference));
            let highest = collar_price(Price(reference), collar, 1, true).0;
            assert_eq!([highest, highest + 1].map(|at| is_within(at, Side::Buy)), [true, false]);
            let lowest = collar_price(Price(reference), collar, 1, false).0;
            assert!(is_within(lowest, Side::Sell) && is_within(lowest + 1, Side::SellShort));
            assert!(lowest == 1 || !is_within(lowest - 1, Side::Sell));
        }
        assert!(is_within_collar(Price::MAX, Side::Buy, 10_000, Price::MAX));
        assert!(is_within_collar(Price::MAX, Side::Buy, 0, Price(0)), "no reference price");
    }

    #[test]
    fn shares_are_within_a_limit_up_to_it_and_an_unknown_count_exceeds_every_limit() {
        let takes = |most, counted| is_within_shares_limit(most, counted, Quantity(10));
        assert!(takes(100, 90) && !takes(100, 91) && takes(0, -10));
        assert!(!takes(i64::MAX.cast_unsigned(), i64::MAX) && takes(u64::MAX, i64::MAX));
    }

    #[test]
    fn a_collar_is_at_least_one_tick_and_at_most_the_highest_price() {
        assert_eq!(collar_price(Price(5), 10_000, 100, false), Price(100));
        assert_eq!(collar_price(Price::MAX, 10_000, 1, true), Price::MAX);
        assert_eq!(collar_price(Price(u64::MAX), u32::MAX, u64::MAX, true), Price::MAX);
        assert_eq!(collar_price(Price(0), 0, 0, true), Price(0));
    }

    #[test]
    fn net_exposure_is_the_worse_of_two_cases() {
        let traded = Activity { buys: 700, bought: 300, sells: 500, sold: 500 };
        // If the open buys for 400 trade, purchases exceed sales by 200; if not, sales exceed
        // purchases by 200.
        assert_eq!(traded.with(Side::Buy, 0), (1_200, 200));
        assert_eq!(traded.with(Side::Buy, 100), (1_300, 300));
        assert_eq!(traded.with(Side::SellShort, 100), (1_300, 300));
    }

    #[test]
    fn an_unknown_count_exceeds_any_limit() {
        let traded = Activity { sold: i64::MAX, ..Activity::default() };
        let (gross, net) = traded.with(Side::Buy, 0);
        assert!(gross > i128::from(u64::MAX) && net > i128::from(u64::MAX));
    }

    proptest! {
        #[test]
        fn comparing_all_limits_at_once_gives_what_each_by_itself_does(
            counts in uniform10(prop_oneof![0..300_i64, Just((1 << 60) - 1), Just(i64::MAX)]),
            maxima in uniform7(prop_oneof![0..2_000_u64, Just(1 << 62), Just(u64::MAX)]),
            small in uniform5(prop_oneof![0..9_u32, Just(u32::MAX)]),
            price in prop_oneof![1..400_u64, Just(Price::MAX.0), Just(Price::MARKET.0)],
            (reference, quantity, notional) in (0..400_u64, 1..9_u32, 0..300_i64),
            (buys, immediate, restricted) in any::<(bool, bool, bool)>(),
        ) {
            let counted = |at: usize, open_orders| Usage {
                open_orders,
                shares: counts[at],
                value: Activity {
                    buys: counts[at + 1],
                    bought: counts[at + 2],
                    sells: counts[at + 3],
                    sold: counts[at + 4],
                },
            };
            let most = |at: usize| ExposureMax { gross: maxima[at], net: maxima[at + 1] };
            let exposure = Exposure::of(most(0), most(2));
            let limits = OrderLimits {
                quantity_max: small[0],
                collar: small[1].saturating_mul(1_000),
                open_orders_max: small[2],
                firm_open_orders_max: small[3],
                duplicate_window_ms: 0,
                restricted,
                no_market_orders: small[4] == 0,
                notional_max: maxima[4],
                shares_max: maxima[5],
                firm_shares_max: maxima[6],
            };
            let order = NewOrder {
                price: Price(price),
                quantity: Quantity(quantity),
                ..NewOrder::new_zeroed()
            };
            let measured = RiskCheck {
                order: &order,
                side: if buys { Side::Buy } else { Side::Sell },
                immediate,
                reference: Price(reference),
                notional,
                account: counted(0, 4),
                firm: counted(5, 4),
            };
            let each = measured.check_each(&limits, &exposure);
            prop_assert_eq!(measured.check(&limits, &exposure), each);
            let all = measured.is_within_all(&limits, exposure.lowest);
            prop_assert!(!all || each.is_ok());
            let is_usual = counts.iter().all(|&count| count < 300) && price < 400 && reference > 0;
            let none = ExposureMax { gross: u64::MAX, net: u64::MAX };
            let none = Exposure::of(none, none);
            let unlimited = OrderLimits { collar: u32::MAX, ..OrderLimits::NONE };
            prop_assert!(!is_usual || measured.is_within_all(&unlimited, none.lowest));
        }
    }
}
