//! The messages of OUCH and ITCH that clients must get for an event.

use rialto_protocol::events;
use rialto_protocol::types::event::Event;

use crate::records::Wire;

/// The message of OUCH that an event must become.
pub(super) fn as_ouch(event: &Event<'_>, sequence: u64) -> Wire {
    let (kind, number, values) = match event {
        Event::Accepted(e) => ('A', e.user_ref_num, [e.quantity.0.into(), e.price.0, sequence]),
        Event::Replaced(e) => ('U', e.user_ref_num, [e.quantity.0.into(), e.price.0, sequence]),
        Event::Executed(e) => {
            ('E', e.user_ref_num, [e.quantity.0.into(), e.price.0, e.match_number.0])
        }
        Event::Canceled(e) => ('C', e.user_ref_num, [e.decrement.0.into(), 0, 0]),
        Event::Rejected(e) => ('J', e.user_ref_num, [e.reason.into(), 0, 0]),
        Event::FillBusted(e) => ('B', e.user_ref_num, [0, 0, e.match_number.0]),
        Event::FillCorrected(e) => {
            ('F', e.user_ref_num, [e.quantity.0.into(), e.price.0, e.match_number.0])
        }
        events! {
            TermStarted DayStarted DayEnded TimePassed SystemMessage Refused VenueLimitsSet
            StateConfirmed VersionActivated CurrencyDefined FirmDefined PortDefined AccountDefined
            BalanceChanged InstrumentDefined TradingAction FeeSet RiskLimitSet CalendarSet
            PriceBandSet SharesSplit TimeZoneSet FeeRemoved ShortSalesSet PortWentUp PortWentDown
            EntrySwitched AccountAnswered Modified Rested Reduced Restated SelfMatchCanceled
            MassCanceled CrossTraded Indication TradeBusted TradeCorrected CancelRejected Reprinted
            OrderIdentified RowPut TickTableDefined InstrumentNamed ActionNoted IssueDefined
        } => return Wire::OTHER,
    };
    Wire { kind, order: number.0.into(), values }
}

/// The message of ITCH that an event must become.
pub(super) fn as_itch(event: &Event<'_>, sequence: u64) -> Wire {
    let (kind, order, values) = match event {
        Event::Accepted(e) => ('A', sequence, [e.quantity.0.into(), e.price.0, 0]),
        Event::Rested(e) => ('A', e.order.0, [e.quantity.0.into(), e.price.0, 0]),
        Event::Executed(e) => ('E', e.shown_as.0, [e.shown.0.into(), 0, e.match_number.0]),
        Event::Canceled(e) => ('D', e.order.0, [0; 3]),
        Event::Replaced(e) if e.original_shown_as.is_none() => {
            ('A', sequence, [e.quantity.0.into(), e.price.0, 0])
        }
        Event::Reduced(e) if e.leaves.is_zero() => ('D', e.shown_as.0, [0; 3]),
        Event::Replaced(e) if e.rests == 1 => {
            ('U', e.original_shown_as.0, [e.quantity.0.into(), e.price.0, sequence])
        }
        Event::Replaced(e) => ('D', e.original_shown_as.0, [0; 3]),
        events! {
            TermStarted DayStarted DayEnded TimePassed SystemMessage Refused VenueLimitsSet
            StateConfirmed VersionActivated CurrencyDefined FirmDefined PortDefined AccountDefined
            BalanceChanged InstrumentDefined TradingAction FeeSet RiskLimitSet CalendarSet
            PriceBandSet SharesSplit TimeZoneSet FeeRemoved ShortSalesSet PortWentUp PortWentDown
            EntrySwitched AccountAnswered Modified Rejected Reduced Restated SelfMatchCanceled
            MassCanceled CrossTraded Indication TradeBusted TradeCorrected CancelRejected FillBusted
            FillCorrected Reprinted OrderIdentified RowPut TickTableDefined InstrumentNamed
            ActionNoted IssueDefined
        } => return Wire::OTHER,
    };
    Wire { kind, order, values }
}
