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
use crate::types::event::{self, Event};
use crate::types::{
    AuctionCollar, FirmCode, Liquidity, MatchNumber, Price, Quantity, Side, Symbol, SystemCode,
};

/// Writes the ITCH message for `event` to the front of `out` and returns its size; `None` if the
/// feed does not contain the event. `sequence` is the event's sequence, `timestamp` its log time in
/// nanoseconds since midnight, and `listing` describes the instrument in the event's header. Events
/// without an instrument do not use `listing`.
pub fn emit(
    event: &Event<'_>,
    sequence: u64,
    timestamp: u64,
    listing: &Listing,
    out: &mut [u8; OUT_MAX],
) -> Option<usize> {
    emit_noting_caps(event, sequence, timestamp, listing, &Cell::new(Capped::NONE), out)
}

/// Like [`emit`], and notes the prices that are too high for the feed in `capped`.
#[doc(hidden)]
pub fn emit_noting_caps(
    event: &Event<'_>,
    sequence: u64,
    timestamp: u64,
    listing: &Listing,
    capped: &Cell<Capped>,
    out: &mut [u8; OUT_MAX],
) -> Option<usize> {
    let symbol = listing.symbol;
    let price = |price| U32::new(listing.noted_price(price, capped));
    // `None` for an event without a feed sequence number, such as that of a hidden order.
    let header = |kind, event: &event::EventHeader| {
        let shown = event.feed_sequence != 0;
        shown.then(|| Header::new(kind, event.instrument, timestamp))
    };
    Some(match event {
        Event::DayStarted(e) => {
            let code = SystemCode::StartOfMessages.byte();
            put(&SystemEvent { header: header(b'S', &e.header)?, code }, out)
        }
        Event::SystemMessage(e) => {
            put(&SystemEvent { header: header(b'S', &e.header)?, code: e.code }, out)
        }
        Event::InstrumentDefined(e) => put(&directory(e, header(b'R', &e.header)?), out),
        Event::TradingAction(e) => put(&trading_action(e, header(b'H', &e.header)?), out),
        Event::ShortSalesSet(e) => {
            let header = header(b'Y', &e.header)?;
            let action = if e.allowed == 0 { b'1' } else { b'0' };
            put(&ShortSaleRestriction { header, symbol: e.symbol, action }, out)
        }
        Event::Accepted(e) => {
            let price = price(e.price);
            put_add(header(b'A', &e.header)?, sequence, e.side, e.shown, price, listing, out)
        }
        Event::Rested(e) => {
            let price = price(e.price);
            put_add(header(b'A', &e.header)?, e.order.0, e.side, e.quantity, price, listing, out)
        }
        Event::Restated(e) => {
            let price = price(e.price);
            put_add(header(b'A', &e.header)?, sequence, e.side, e.quantity, price, listing, out)
        }
        Event::Replaced(e) if !e.shown.is_zero() && e.original_shown_as.is_none() => {
            let price = price(e.price);
            put_add(header(b'A', &e.header)?, sequence, e.side, e.shown, price, listing, out)
        }
        Event::Replaced(e) if !e.shown.is_zero() => {
            let message = OrderReplace {
                header: header(b'U', &e.header)?,
                original: e.original_shown_as.0.into(),
                order_ref: sequence.into(),
                shares: e.shown.0.into(),
                price: price(e.price),
            };
            put(&message, out)
        }
        // A new order that trades first is added only when the rest of it rests: showing it at once
        // would cross the book.
        Event::Replaced(e) => {
            let header = header(b'D', &e.header)?;
            put(&OrderDelete { header, order_ref: e.original_shown_as.0.into() }, out)
        }
        // The auction price differs from the order's price. The volume is published by the Cross
        // Trade, which includes hidden shares.
        Event::Executed(e) if in_auction(e) => {
            put(&crossed(e, header(b'C', &e.header)?, price(e.price)), out)
        }
        Event::CrossTraded(e) => {
            let message = CrossTrade {
                header: header(b'Q', &e.header)?,
                shares: e.shares.into(),
                symbol,
                price: price(e.price),
                match_number: sequence.into(),
                cross: e.cross,
            };
            put(&message, out)
        }
        Event::Indication(e) => match e.collar() {
            None => put(&imbalance(e, header(b'I', &e.header)?, price), out),
            Some(limits) => put(&collar(e, limits, header(b'J', &e.header)?, price), out),
        },
        Event::Executed(e) if e.shown_as.is_none() => {
            let header = header(b'P', &e.header)?;
            put(&trade(header, symbol, e.quantity, price(e.price), e.match_number), out)
        }
        Event::Reprinted(e) => {
            let header = header(b'P', &e.header)?;
            put(&trade(header, symbol, e.quantity, price(e.price), e.print_number), out)
        }
        Event::TradeBusted(e) => {
            let header = header(b'B', &e.header)?;
            put(&BrokenTrade { header, match_number: e.terms.print_number.0.into() }, out)
        }
        Event::TradeCorrected(e) => {
            let header = header(b'B', &e.header)?;
            put(&BrokenTrade { header, match_number: e.terms.print_number.0.into() }, out)
        }
        Event::Executed(e) => put(&executed(e, header(b'E', &e.header)?), out),
        Event::Canceled(e) => {
            put_reduction(header(b'X', &e.header)?, e.order.0, e.decrement, e.leaves, out)
        }
        Event::SelfMatchCanceled(e) => {
            put_reduction(header(b'X', &e.header)?, e.order.0, e.decrement, e.leaves, out)
        }
        Event::Reduced(e) => {
            put_reduction(header(b'X', &e.header)?, e.shown_as.0, e.quantity, e.leaves, out)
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

/// Writes an Add Order, with attribution if `listing` names a firm.
fn put_add(
    header: Header,
    order_ref: u64,
    order_side: u8,
    shares: Quantity,
    price: U32,
    listing: &Listing,
    out: &mut [u8; OUT_MAX],
) -> usize {
    let mut order = AddOrder {
        header,
        order_ref: order_ref.into(),
        side: side(order_side),
        shares: shares.0.into(),
        symbol: listing.symbol,
        price,
    };
    if listing.firm == FirmCode::BLANK {
        return put(&order, out);
    }
    order.header.kind = b'F';
    put(&AttributedOrder { order, firm: listing.firm }, out)
}

/// Writes an Order Cancel for `decrement` shares, or an Order Delete if the order `leaves` none.
#[inline]
fn put_reduction(
    mut header: Header,
    order_ref: u64,
    decrement: Quantity,
    leaves: Quantity,
    out: &mut [u8; OUT_MAX],
) -> usize {
    let order_ref = order_ref.into();
    if leaves.is_zero() {
        header.kind = b'D';
        return put(&OrderDelete { header, order_ref }, out);
    }
    put(&OrderCancel { header, order_ref, shares: decrement.0.into() }, out)
}

fn trade(
    header: Header,
    symbol: Symbol,
    quantity: Quantity,
    price: U32,
    match_number: MatchNumber,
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

fn trading_action(event: &event::TradingAction, header: Header) -> TradingAction {
    TradingAction {
        header,
        symbol: event.symbol,
        state: event.state,
        reserved: b' ',
        reason: event.reason,
    }
}

fn executed(event: &event::Executed, header: Header) -> OrderExecuted {
    OrderExecuted {
        header,
        order_ref: event.shown_as.0.into(),
        shares: event.quantity.0.into(),
        match_number: event.match_number.0.into(),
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

/// LULD Auction Collar: the prices between which a paused instrument may reopen.
#[derive(IntoBytes, Immutable)]
#[repr(C)]
struct Collar {
    header: Header,
    symbol: Symbol,
    reference: U32,
    highest: U32,
    lowest: U32,
    extensions: U32,
}

fn collar(
    event: &event::Indication,
    limits: AuctionCollar,
    header: Header,
    price: impl Fn(Price) -> U32,
) -> Collar {
    Collar {
        header,
        symbol: event.symbol,
        reference: price(event.reference),
        highest: price(limits.highest),
        lowest: price(limits.lowest),
        extensions: limits.extensions.into(),
    }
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
