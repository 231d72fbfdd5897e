//! How events change the visible orders of the feed. The changes agree with the messages that
//! [`itch::emit`](rialto_protocol::wire::itch::emit) writes for the same events.

use rialto_engine::matching::BookSide;
use rialto_protocol::events;
use rialto_protocol::types::event::{Event, Executed};
use rialto_protocol::types::{FirmId, Liquidity, OrderRef, Price, Quantity, Side};

/// A change to the orders of one instrument.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Change {
    /// A new order becomes visible, last in time priority at its price.
    Add(Added),
    /// An order loses shares; without any left it is removed.
    Reduce { order: OrderRef, shares: Quantity },
    /// An order is removed.
    Remove { order: OrderRef },
    /// An order is removed, and another one takes its place.
    Replace { original: OrderRef, by: Added },
}

/// An order that becomes visible.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Added {
    pub(super) order: OrderRef,
    pub(super) side: BookSide,
    pub(super) price: Price,
    pub(super) shares: Quantity,
    /// The firm published with the order.
    pub(super) firm: FirmId,
}

impl Change {
    /// The order that it adds, or an existing one that it changes.
    pub(super) const fn order(&self) -> OrderRef {
        match *self {
            Self::Add(Added { order, .. })
            | Self::Reduce { order, .. }
            | Self::Remove { order }
            | Self::Replace { original: order, .. } => order,
        }
    }
}

/// The change to visible orders that an event causes, if any. `sequence` is the event's sequence.
#[inline]
pub(super) fn change(event: &Event<'_>, sequence: u64) -> Option<Change> {
    let own = OrderRef(sequence);
    let firm = event.attribution();
    let add =
        |order, side, price, shares| Added { order, side: side_of(side), price, shares, firm };
    match event {
        Event::Accepted(e) if e.header.feed_sequence != 0 => {
            Some(Change::Add(add(own, e.side, e.price, e.shown)))
        }
        Event::Rested(e) if e.header.feed_sequence != 0 => {
            Some(Change::Add(add(e.order, e.side, e.price, e.quantity)))
        }
        Event::Restated(e) if e.header.feed_sequence != 0 => {
            Some(Change::Add(add(own, e.side, e.price, e.quantity)))
        }
        Event::Replaced(e) if e.header.feed_sequence != 0 => {
            let original = e.original_shown_as;
            let by = add(own, e.side, e.price, e.shown);
            Some(match (original.is_none(), e.shown.is_zero()) {
                (true, false) => Change::Add(by),
                (false, false) => Change::Replace { original, by },
                (_, true) => Change::Remove { order: original },
            })
        }
        // A trade of hidden shares changes no visible order.
        Event::Executed(e) if e.header.feed_sequence != 0 && !e.shown_as.is_none() => {
            let shares = if in_auction(e) { e.shown } else { e.quantity };
            Some(Change::Reduce { order: e.shown_as, shares })
        }
        Event::Canceled(e) if e.header.feed_sequence != 0 => {
            Some(taken(e.order, e.decrement, e.leaves))
        }
        Event::SelfMatchCanceled(e) if e.header.feed_sequence != 0 => {
            Some(taken(e.order, e.decrement, e.leaves))
        }
        Event::Reduced(e) if e.header.feed_sequence != 0 => {
            Some(taken(e.shown_as, e.quantity, e.leaves))
        }
        events! {
            TermStarted DayStarted DayEnded TimePassed SystemMessage Refused VenueLimitsSet
            StateConfirmed VersionActivated CurrencyDefined FirmDefined PortDefined AccountDefined
            BalanceChanged InstrumentDefined TradingAction FeeSet RiskLimitSet CalendarSet
            PriceBandSet SharesSplit TimeZoneSet FeeRemoved ShortSalesSet PortWentUp PortWentDown
            EntrySwitched AccountAnswered Modified Accepted Rested Executed Canceled Rejected
            Replaced Reduced Restated SelfMatchCanceled MassCanceled CrossTraded Indication
            TradeBusted TradeCorrected CancelRejected FillBusted FillCorrected Reprinted
            OrderIdentified RowPut TickTableDefined InstrumentNamed ActionNoted IssueDefined
        } => None,
    }
}

fn taken(order: OrderRef, shares: Quantity, leaves: Quantity) -> Change {
    if leaves.is_zero() { Change::Remove { order } } else { Change::Reduce { order, shares } }
}

/// Like the feed, this treats every side other than buy as a sale.
fn side_of(side: u8) -> BookSide {
    if side == Side::Buy.byte() { BookSide::Bids } else { BookSide::Asks }
}

fn in_auction(event: &Executed) -> bool {
    Liquidity::from_byte(event.liquidity).is_some_and(|liquidity| liquidity.cross().is_some())
}
