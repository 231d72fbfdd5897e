//! The trading phase of an instrument: which orders it takes now, and the prices that its collar
//! and price band are computed from.
//!
//! | phase | day orders | immediate orders | on-open | on-close | for a reopening | final |
//! |---|---|---|---|---|---|---|
//! | pre-open | collected | 2D | held | held | 14 | |
//! | opening auction | collected | 2D | held | held | 14 | on-open |
//! | continuous | trade | trade | 14 | held | 14 | |
//! | volatility auction, reopening auction | collected | 07 | 14 | held | held | |
//! | halted | 07 | 07 | 07 | 07 | 07 | |
//! | closing auction | collected | 07 | 14 | held | 14 | on-close |
//! | closed | 2E | 2E | 2E | 2E | 2E | |
//!
//! Collected and held orders take part in the auction that ends the phase. Held orders are not
//! shown in the feed, need no limit, and are canceled after their auction. Orders in the column
//! "final" can be neither canceled nor replaced; all others can be canceled in every phase.
//!
//! No order takes liquidity in an auction, so post-only orders are collected like others. Hidden
//! and reserve orders are collected with all their shares. Collected orders may expire before the
//! auction. Held orders are never shown and end with their auction, whatever their time in force,
//! so these terms are rejected for them: hidden (03), reserve (04), post-only and good-till-time
//! (0F), and a minimum quantity (0D), which only immediate orders may have.

use std::mem::offset_of;

use rialto_protocol::types::command::NewOrder;
use rialto_protocol::types::{Cross, Phase, Price, RejectReason, Rules, Safeguards, TimeInForce};
use serde::{Deserialize, Serialize};

use crate::order_manager::{Instrument, OpenOrder, PriceRange};

/// The trading phase and prices of an instrument.
#[derive(Clone, Copy, Debug)]
#[repr(C)]
pub struct Trading {
    /// The price of the last trade, or before the first trade that of the definition; 0 = none.
    pub last_price: Price,
    /// The prices around it that need no further check.
    pub(in crate::order_manager) usual: PriceRange,
    /// The phase.
    pub phase: Phase,
    /// Whether a trade may start a volatility auction.
    pub(crate) has_corridor: bool,
    /// Distance from the price band's middle to either end, in basis points, 0 = no band.
    pub band_bps: u16,
    /// How long an auction after a pause or a halt lasts, in milliseconds.
    pub auction_ms: u32,
    /// The highest price at which an order without a limit is counted: twice the last price at the
    /// start of the day, or twice the day's first price; at most the upper daily limit. 0 = there
    /// is no price yet, so orders without a limit are rejected.
    pub collar: Price,
    /// The middle of the price band, if it is not the last price.
    pub(crate) band_middle: BandMiddle,
}

/// The middle of a price band, and the range of the best prices since it was set.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct BandMiddle {
    /// The price in the middle of the band; 0 = the last price is the middle.
    pub(crate) price: Price,
    /// The lowest best bid shown since then; none if there was a time without a bid.
    pub(crate) bid: Option<Price>,
    /// The highest best offer shown since then; none if there was a time without an offer.
    pub(crate) ask: Option<Price>,
}

/// The collar of orders without a limit, as a factor: they pay at most this many times the day's
/// first reference price, and take at least that price divided by it.
const COLLAR: u64 = 2;

/// The length of an auction if none was set, in milliseconds.
pub const AUCTION_MS_DEFAULT: u32 = 60_000;

impl Trading {
    /// The first bytes, which every order needs.
    pub(in crate::order_manager) const NEEDED_BYTES: usize = offset_of!(Self, auction_ms);

    /// The state before the first day, with the reference price of the definition.
    pub(crate) fn new(reference: Price) -> Self {
        Self {
            phase: Phase::Continuous,
            last_price: reference,
            has_corridor: false,
            usual: PriceRange::EMPTY,
            collar: Price(0),
            band_bps: 0,
            auction_ms: AUCTION_MS_DEFAULT,
            band_middle: BandMiddle::default(),
        }
    }

    /// Whether the values are in range. Snapshots are checked with it.
    pub(in crate::order_manager) fn is_sound(&self) -> bool {
        let BandMiddle { price, bid, ask } = self.band_middle;
        let prices = [Some(self.last_price), Some(self.collar), Some(price), bid, ask];
        prices.into_iter().flatten().all(|price| price <= Price::MAX)
    }

    /// The price at which a share of an order with this limit is held and counted. An order without
    /// a limit, which has [`Price::MARKET`] as entered or 0 in the book, counts at the collar.
    pub(crate) const fn worth(&self, limit: Price) -> Price {
        if limit.0 == Price::MARKET.0 || limit.0 == 0 { self.collar } else { limit }
    }

    /// Whether an auction at this price may include orders without a limit.
    pub(crate) const fn is_within_collars(&self, price: Price) -> bool {
        price.0 <= self.collar.0 && price.0 >= self.collar.0 / COLLAR / COLLAR
    }

    /// The lowest and the highest price at which the instrument trades; `None` if it has no price
    /// band.
    pub(crate) fn band(&self) -> Option<(Price, Price)> {
        let Price(middle) = self.middle();
        if self.band_bps == 0 || middle == 0 {
            return None;
        }
        let width = middle * u64::from(self.band_bps) / 10_000;
        Some((Price(middle.saturating_sub(width)), Price(middle + width)))
    }

    const fn middle(&self) -> Price {
        if self.band_middle.price.0 == 0 { self.last_price } else { self.band_middle.price }
    }

    /// Whether a limit is above the price band for a buy, or below it for a sale.
    #[inline(always)]
    pub(in crate::order_manager) fn is_beyond_band(&self, limit: Price, buys: bool) -> bool {
        self.band()
            .is_some_and(|(lowest, highest)| if buys { limit > highest } else { limit < lowest })
    }
}

impl Instrument {
    /// Whether an operator set a price band, an auction length or safeguards.
    pub(crate) fn has_band_rules(&self) -> bool {
        let Trading { band_bps, auction_ms, .. } = self.trading;
        (band_bps, auction_ms, self.controls.safeguards)
            != (0, AUCTION_MS_DEFAULT, Safeguards::NONE)
    }

    /// Orders hold cash at the collar, so it changes only while no order without a limit can be
    /// open.
    pub(super) fn set_collar(&mut self) {
        let most = Price(self.trading.last_price.0 * COLLAR).min(Price::MAX);
        self.trading.collar = self.within_limits(self.ticks().floor(most));
    }

    /// The limit, held back by the ticks, the daily limit and the band.
    pub(crate) fn allowed_limit(&self, limit: Price, buys: bool, rules: Rules) -> Price {
        let ticks = self.ticks();
        let daily = self.within_limits(limit);
        let limit = if buys { ticks.floor(limit.min(daily)) } else { ticks.ceil(limit.max(daily)) };
        let has_band = self.trading.phase == Phase::Continuous;
        if has_band { self.limit_in_band(limit, buys, rules) } else { limit }
    }

    /// The limit with which an order enters the book: its own, or the last tick within the price
    /// band if its own is beyond.
    #[cold]
    pub(in crate::order_manager) fn limit_in_band(
        &self,
        limit: Price,
        buys: bool,
        rules: Rules,
    ) -> Price {
        let band = if rules.limits_are_of_the_date() {
            self.around(self.trading.middle(), self.trading.band_bps.into())
        } else {
            self.trading.band()
        };
        let Some((lowest, highest)) = band else { return limit };
        let ticks = self.ticks();
        if buys {
            limit.min(ticks.floor(highest).max(ticks.first()))
        } else {
            limit.max(ticks.ceil(lowest))
        }
    }
}

/// The auction that an order is for; `None` if it is for continuous trading.
pub(crate) fn cross_of(order: &NewOrder) -> Option<Cross> {
    Cross::from_byte(order.cross_type)
}

/// Whether the instrument takes any orders in this phase.
///
/// # Errors
/// The reject code from the table above.
pub(in crate::order_manager) fn check_phase(phase: Phase) -> Result<(), RejectReason> {
    match phase {
        Phase::Halted => Err(RejectReason::Halted),
        Phase::Closed => Err(RejectReason::PostMarket),
        _ => Ok(()),
    }
}

/// Whether an order of this cross type is accepted in this phase.
///
/// # Errors
/// The reject code from the table above.
pub(in crate::order_manager) fn check_cross(
    order: &NewOrder,
    phase: Phase,
) -> Result<(), RejectReason> {
    let immediate = order.time_in_force == TimeInForce::ImmediateOrCancel.byte();
    match (order.cross_type, phase) {
        (b'N', Phase::PreOpen | Phase::OpeningAuction) if immediate => Err(RejectReason::PreMarket),
        (b'N', Phase::Continuous) => Ok(()),
        (b'N', _) if immediate => Err(RejectReason::Halted),
        (b'N' | b'C', _)
        | (b'O', Phase::PreOpen | Phase::OpeningAuction)
        | (b'H', Phase::VolatilityAuction | Phase::ReopeningAuction) => Ok(()),
        _ => Err(RejectReason::InvalidCross),
    }
}

/// Whether an order for an auction has no terms that only have a meaning in continuous trading.
///
/// # Errors
/// The reject code of the first such term: display, reserve, minimum quantity, post-only or expiry.
pub(in crate::order_manager) fn check_held(order: &NewOrder) -> Result<(), RejectReason> {
    if cross_of(order).is_none() {
        return Ok(());
    }
    let expires = order.time_in_force == TimeInForce::GoodTillTime.byte();
    if order.display == b'N' {
        Err(RejectReason::InvalidDisplay)
    } else if !order.max_floor.is_zero() {
        Err(RejectReason::InvalidMaxFloor)
    } else if !order.min_quantity.is_zero() {
        Err(RejectReason::InvalidMinQuantity)
    } else if order.post_only == b'P' || expires {
        Err(RejectReason::Other)
    } else {
        Ok(())
    }
}

impl OpenOrder {
    /// Whether the order can be neither canceled nor replaced while its instrument is in `phase`.
    #[must_use]
    pub const fn is_final(&self, phase: Phase) -> bool {
        matches!(
            (phase, self.cross_type),
            (Phase::OpeningAuction, b'O') | (Phase::ClosingAuction, b'C')
        )
    }
}
