//! The checks of an order's terms: step 3 of the [`checks`](super::checks).
//!
//! Few orders have terms besides a side, a time in force and post-only. For all others, one branch
//! skips the checks of the rare terms: see [`is_ordinary`].

use rialto_protocol::types::command::NewOrder;
use rialto_protocol::types::{InstrumentId, Price, Quantity, RejectReason, Side, TimeInForce};

use super::checks::{is_short, require};
use crate::order_manager::instruments::phase::{check_cross, check_held, cross_of};
use crate::order_manager::{Instrument, OrderManager};

/// Largest lifetime of a good-till-time order, in seconds: less than a day.
pub(super) const EXPIRE_TIME_S_MAX: u32 = 86_399;

/// The terms of an order that the later checks need.
#[derive(Clone, Copy)]
pub(super) struct Terms {
    pub(in crate::order_manager) side: Side,
    /// Whether the order is immediate or cancel.
    pub(in crate::order_manager) immediate: bool,
}

/// Whether this is a fully displayed order for continuous trading that is immediate or for the day,
/// and has no rare term. In continuous trading it would pass [`check_rare_terms`].
#[inline(always)]
pub(super) fn is_ordinary(order: &NewOrder) -> bool {
    let is_day = order.time_in_force == TimeInForce::Day.byte();
    let is_immediate = order.time_in_force == TimeInForce::ImmediateOrCancel.byte();
    let usual = (order.post_only == 0 && (is_day || is_immediate)
        || order.post_only == b'P' && is_day)
        && matches!(order.display, b'Y' | b'A')
        && order.cross_type == b'N'
        && order.intermarket_sweep != b'Y';
    // All other terms must be absent. One branch for all of them is faster than one for each.
    let numbers = order.min_quantity.0
        | order.max_floor.0
        | order.expire_time_s
        | order.random_reserves
        | order.peg_offset.cast_unsigned()
        | order.discretion_peg_offset.cast_unsigned()
        | u32::from_ne_bytes(order.route);
    let letters = order.price_type | order.discretion_price_type | order.handling | order.trade_now;
    usual && (order.discretion_price.0 | u64::from(numbers) | u64::from(letters)) == 0
}

impl OrderManager {
    /// The least display of an iceberg of `quantity` shares, if `floor` is no more than that.
    /// `None` also for a floor that the checks reject.
    #[inline(always)]
    pub(crate) fn least_display(
        &self,
        id: InstrumentId,
        quantity: Quantity,
        floor: Quantity,
    ) -> Option<Quantity> {
        if floor.is_zero() {
            return None;
        }
        let lot = self.instruments.get(id.0.into())?.lot_size;
        let least = self.rules.display_min(quantity.0, lot);
        (floor.0 <= least && floor.0.is_multiple_of(lot)).then_some(Quantity(least))
    }
}

/// Checks an order's terms. `is_fast` skips the rare ones.
#[inline(always)]
pub(super) fn check_terms(
    order: &NewOrder,
    instrument: &Instrument,
    is_fast: bool,
) -> Result<Terms, RejectReason> {
    let side = Side::from_byte(order.side).ok_or(RejectReason::InvalidSide)?;
    require(!is_short(side) || instrument.short_allowed, RejectReason::ShortSellRestricted)?;
    let immediate = order.time_in_force == TimeInForce::ImmediateOrCancel.byte();
    if is_fast {
        return Ok(Terms { side, immediate });
    }
    check_rare_terms(order, instrument, immediate)?;
    // An order for an auction rests until then, whatever its time in force.
    Ok(Terms { side, immediate: immediate && cross_of(order).is_none() })
}

/// Terms that the exchange does not support are rejected, not ignored: the participant would assume
/// that they apply.
#[inline(never)]
fn check_rare_terms(
    order: &NewOrder,
    instrument: &Instrument,
    immediate: bool,
) -> Result<(), RejectReason> {
    let expires = order.time_in_force == TimeInForce::GoodTillTime.byte();
    let is_day = order.time_in_force == TimeInForce::Day.byte();
    require(is_day || immediate || expires, RejectReason::Other)?;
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
    require(expires == (order.expire_time_s != 0), RejectReason::Other)?;
    require(order.expire_time_s <= EXPIRE_TIME_S_MAX, RejectReason::Other)
}
