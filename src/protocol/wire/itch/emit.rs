//! Converts events to ITCH messages.
//!
//! The engine has already given the events their feed sequences, so nothing is counted here. Prices
//! are converted from the instrument's decimals to those of the feed.

use std::cell::Cell;

use zerocopy::byteorder::big_endian::U32;
use zerocopy::{Immutable, IntoBytes};

use super::{
    AddOrder, AttributedOrder, BrokenTrade, Capped, CrossTrade, Header, Imbalance, Listing,
    OUT_MAX, OrderCancel, OrderDelete, OrderExecuted, OrderExecutedWithPrice, OrderReplace,
    ShortSaleRestriction, StockDirectory, SystemEvent, Trade, TradingAction,
};
use crate::types::event::{self, Event, LogEvent};
use crate::types::{
    AuctionCollar, FirmCode, Liquidity, MatchNumber, Price, Quantity, Side, Symbol, SystemCode,
};

/// Like [`emit_listed`], for an instrument whose prices have four decimals.
#[deprecated(note = "use `emit_listed`, which knows the decimals of the instrument's prices")]
pub fn emit(
    event: &Event<'_>,
    sequence: u64,
    timestamp: u64,
    symbol: Symbol,
    out: &mut [u8; OUT_MAX],
) -> Option<usize> {
    emit_listed(event, sequence, timestamp, &Listing { symbol, ..Listing::NONE }, out)
}

/// Writes the ITCH message for `event` to the front of `out` and returns its size; `None` if the
/// feed does not contain the event. `sequence` is the event's sequence, `timestamp` its log time in
/// nanoseconds since midnight, and `listing` describes the instrument in the event's header. Events
/// without an instrument do not use `listing`.
pub fn emit_listed(
    event: &Event<'_>,
    sequence: u64,
    timestamp: u64,
    listing: &Listing,
    out: &mut [u8; OUT_MAX],
) -> Option<usize> {
    let event = &LogEvent::of(event);
    emit_noting_caps(event, sequence, timestamp, listing, &Cell::new(Capped::NONE), out)
}

/// Like [`emit_listed`], and notes the prices that are too high for the feed in `capped`.
#[doc(hidden)]
pub fn emit_noting_caps(
    event: &LogEvent<'_>,
    sequence: u64,
    timestamp: u64,
    listing: &Listing,
    capped: &Cell<Capped>,
    out: &mut [u8; OUT_MAX],
) -> Option<usize> {
    let symbol = listing.symbol;
    let price = |price| U32::new(listing.noted_price(price, capped));
    let header = |kind, event: &event::EventHeader| {
        let shown = event.feed_sequence != 0;
        shown.then(|| Header::new(kind, event.instrument, timestamp))
    };
    Some(match event {
        LogEvent::DayStarted(e) => {
            let code = SystemCode::StartOfMessages.byte();
            put(&SystemEvent { header: header(b'S', &e.header)?, code }, out)
        }
        LogEvent::SystemMessage(e) => {
            put(&SystemEvent { header: header(b'S', &e.header)?, code: e.code }, out)
        }
        LogEvent::InstrumentDefined(e) => put(&directory(e, header(b'R', &e.header)?), out),
        LogEvent::TradingAction(e) => {
            let header = header(b'H', &e.header)?;
            let (state, reserved, reason) = (e.state, b' ', e.reason);
            put(&TradingAction { header, symbol: e.symbol, state, reserved, reason }, out)
        }
        LogEvent::ShortSalesSet(e) => {
            let header = header(b'Y', &e.header)?;
            let action = if e.allowed == 0 { b'1' } else { b'0' };
            put(&ShortSaleRestriction { header, symbol: e.symbol, action }, out)
        }
        LogEvent::Accepted(e) => {
            let order = (sequence, e.side, e.shown, price(e.price));
            add(header(b'A', &e.header)?, order, listing, out)
        }
        LogEvent::Rested(e) => {
            let order = (e.order.0, e.side, e.quantity, price(e.price));
            add(header(b'A', &e.header)?, order, listing, out)
        }
        LogEvent::Restated(e) => {
            let order = (sequence, e.side, e.quantity, price(e.price));
            add(header(b'A', &e.header)?, order, listing, out)
        }
        LogEvent::Replaced(e) if !e.shown.is_zero() && e.original_shown_as.is_none() => {
            let order = (sequence, e.side, e.shown, price(e.price));
            add(header(b'A', &e.header)?, order, listing, out)
        }
        LogEvent::Replaced(e) if !e.shown.is_zero() => {
            let header = header(b'U', &e.header)?;
            let (original, order_ref) = (e.original_shown_as.0.into(), sequence.into());
            let (shares, price) = (e.shown.0.into(), price(e.price));
            put(&OrderReplace { header, original, order_ref, shares, price }, out)
        }
        // A new order that trades first is added only when the rest of it rests: showing it at once
        // would cross the book.
        LogEvent::Replaced(e) => {
            let header = header(b'D', &e.header)?;
            put(&OrderDelete { header, order_ref: e.original_shown_as.0.into() }, out)
        }
        // The auction price differs from the order's price. The volume is published by the Cross
        // Trade, which includes hidden shares.
        LogEvent::Executed(e) if in_auction(e) => {
            put(&crossed(e, header(b'C', &e.header)?, price(e.price)), out)
        }
        LogEvent::CrossTraded(e) => {
            let (header, shares) = (header(b'Q', &e.header)?, e.shares.into());
            let (price, match_number, cross) = (price(e.price), sequence.into(), e.cross);
            put(&CrossTrade { header, shares, symbol, price, match_number, cross }, out)
        }
        LogEvent::Indication(e) => match e.collar() {
            None => put(&imbalance(e, header(b'I', &e.header)?, price), out),
            Some(it) => put(&collar((e, it), header(b'J', &e.header)?, price), out),
        },
        LogEvent::Executed(e) if e.shown_as.is_none() => {
            let header = header(b'P', &e.header)?;
            put(&trade(header, symbol, (e.quantity, price(e.price), e.match_number)), out)
        }
        LogEvent::Reprinted(e) => {
            let header = header(b'P', &e.header)?;
            put(&trade(header, symbol, (e.quantity, price(e.price), e.print_number)), out)
        }
        LogEvent::TradeBusted(e) => {
            let header = header(b'B', &e.header)?;
            put(&BrokenTrade { header, match_number: e.terms.print_number.0.into() }, out)
        }
        LogEvent::TradeCorrected(e) => {
            let header = header(b'B', &e.header)?;
            put(&BrokenTrade { header, match_number: e.terms.print_number.0.into() }, out)
        }
        LogEvent::Executed(e) => {
            let header = header(b'E', &e.header)?;
            let (order_ref, shares) = (e.shown_as.0.into(), e.quantity.0.into());
            let match_number = e.match_number.0.into();
            put(&OrderExecuted { header, order_ref, shares, match_number }, out)
        }
        LogEvent::Canceled(e) if e.leaves.is_zero() => {
            put(&OrderDelete { header: header(b'D', &e.header)?, order_ref: e.order.0.into() }, out)
        }
        LogEvent::Canceled(e) => {
            let header = header(b'X', &e.header)?;
            let (order_ref, shares) = (e.order.0.into(), e.decrement.0.into());
            put(&OrderCancel { header, order_ref, shares }, out)
        }
        LogEvent::SelfMatchCanceled(e) if e.leaves.is_zero() => {
            put(&OrderDelete { header: header(b'D', &e.header)?, order_ref: e.order.0.into() }, out)
        }
        LogEvent::SelfMatchCanceled(e) => {
            let header = header(b'X', &e.header)?;
            let (order_ref, shares) = (e.order.0.into(), e.decrement.0.into());
            put(&OrderCancel { header, order_ref, shares }, out)
        }
        LogEvent::Reduced(e) if e.leaves.is_zero() => {
            let header = header(b'D', &e.header)?;
            put(&OrderDelete { header, order_ref: e.shown_as.0.into() }, out)
        }
        LogEvent::Reduced(e) => {
            let header = header(b'X', &e.header)?;
            let (order_ref, shares) = (e.shown_as.0.into(), e.quantity.0.into());
            put(&OrderCancel { header, order_ref, shares }, out)
        }
        crate::events! {
            TermStarted DayEnded TimePassed Refused VenueLimitsSet StateConfirmed VersionActivated
            CurrencyDefined FirmDefined PortDefined AccountDefined BalanceChanged FeeSet
            RiskLimitSet CalendarSet PriceBandSet SharesSplit TimeZoneSet FeeRemoved PortWentUp
            PortWentDown EntrySwitched AccountAnswered Modified Rejected MassCanceled CancelRejected
            FillBusted FillCorrected OrderIdentified RowPut TickTableDefined InstrumentNamed
            ActionNoted IssueDefined
        } => return None,
    })
}

fn put<T: IntoBytes + Immutable>(message: &T, out: &mut [u8; OUT_MAX]) -> usize {
    let bytes = message.as_bytes();
    out[..bytes.len()].copy_from_slice(bytes);
    bytes.len()
}

/// Writes an Add Order for a resting order, with attribution if `listing` names a firm. `of` is the
/// order's side.
fn add(
    header: Header,
    (order_ref, of, shares, price): (u64, u8, Quantity, U32),
    listing: &Listing,
    out: &mut [u8; OUT_MAX],
) -> usize {
    let &Listing { symbol, firm, .. } = listing;
    let (order_ref, shares) = (order_ref.into(), shares.0.into());
    let mut order = AddOrder { header, order_ref, side: side(of), shares, symbol, price };
    if firm == FirmCode::BLANK {
        return put(&order, out);
    }
    order.header.kind = b'F';
    put(&AttributedOrder { order, firm }, out)
}

fn trade(
    header: Header,
    symbol: Symbol,
    (quantity, price, match_number): (Quantity, U32, MatchNumber),
) -> Trade {
    Trade {
        header,
        order_ref: 0.into(),
        side: b'B',
        shares: quantity.0.into(),
        symbol,
        price,
        match_number: match_number.0.into(),
    }
}

fn crossed(event: &event::Executed, header: Header, price: U32) -> OrderExecutedWithPrice {
    OrderExecutedWithPrice {
        header,
        order_ref: event.shown_as.0.into(),
        shares: event.shown.0.into(),
        match_number: event.match_number.0.into(),
        printable: b'N',
        price,
    }
}

/// The reference price is the price at which the shares were counted: the near price if there is
/// one.
fn imbalance(event: &event::Indication, header: Header, price: impl Fn(Price) -> U32) -> Imbalance {
    let counted_at = if event.near == Price(0) { event.reference } else { event.near };
    Imbalance {
        header,
        paired: event.paired.into(),
        imbalance: event.imbalance.into(),
        direction: event.direction,
        symbol: event.symbol,
        far: price(event.far),
        near: price(event.near),
        reference: price(counted_at),
        cross: event.cross,
        variation: event.variation,
    }
}

/// The prices are the reference, the upper and the lower collar; the number of extensions follows.
#[derive(zerocopy::IntoBytes, zerocopy::Immutable)]
#[repr(C)]
struct Collar(Header, Symbol, [U32; 3], U32);

fn collar(
    (event, collar): (&event::Indication, AuctionCollar),
    header: Header,
    price: impl Fn(Price) -> U32,
) -> Collar {
    let prices = [event.reference, collar.highest, collar.lowest].map(price);
    Collar(header, event.symbol, prices, collar.extensions.into())
}

fn directory(event: &event::InstrumentDefined, header: Header) -> StockDirectory {
    StockDirectory {
        header,
        symbol: event.symbol,
        market_category: event.market_category,
        financial_status: b' ',
        round_lot_size: event.round_lot().into(),
        round_lots_only: if event.round_lot() == event.lot_size { b'Y' } else { b'N' },
        issue_classification: event.product,
        issue_subtype: *b"Z ",
        authenticity: if event.rules().is_test { b'T' } else { b'P' },
        short_sale_threshold: b' ',
        ipo_flag: b' ',
        luld_tier: b' ',
        etp_flag: b' ',
        etp_leverage: 0.into(),
        inverse: b'N',
    }
}

/// The feed shows short sales like other sales.
fn side(side: u8) -> u8 {
    if side == Side::Buy.byte() { b'B' } else { b'S' }
}

fn in_auction(event: &event::Executed) -> bool {
    Liquidity::from_byte(event.liquidity).is_some_and(|liquidity| liquidity.cross().is_some())
}

#[cfg(test)]
mod tests;
