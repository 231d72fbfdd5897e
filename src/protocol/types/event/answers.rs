//! Which events confirm an operator's request.

use super::{AnyEvent, Event};

impl Event<'_> {
    /// The number of the request that this event confirms: 0 if no operator asked for the change,
    /// `None` if events of this kind confirm no request. [`Refused`](super::Refused) is not a
    /// confirmation.
    #[must_use]
    pub const fn answers(&self) -> Option<u64> {
        match self {
            Event::DayStarted(event) => Some(event.request),
            Event::DayEnded(event) => Some(event.request),
            Event::CurrencyDefined(event) => Some(event.request),
            Event::FirmDefined(event) => Some(event.request),
            Event::PortDefined(event) => Some(event.request),
            Event::AccountDefined(event) => Some(event.request),
            Event::BalanceChanged(event) => Some(event.request),
            Event::InstrumentDefined(event) => Some(event.request),
            Event::FeeSet(event) => Some(event.request),
            Event::RiskLimitSet(event) => Some(event.request),
            Event::CalendarSet(event) => Some(event.request),
            Event::PriceBandSet(event) => Some(event.request),
            Event::SharesSplit(event) => Some(event.request),
            Event::TimeZoneSet(event) => Some(event.request),
            Event::FeeRemoved(event) => Some(event.request),
            Event::TradingAction(event) => Some(event.request),
            Event::TradeBusted(event) => Some(event.request),
            Event::TradeCorrected(event) => Some(event.request),
            crate::events! {
                TermStarted TimePassed SystemMessage Refused VenueLimitsSet StateConfirmed
                VersionActivated ShortSalesSet PortWentUp PortWentDown EntrySwitched AccountAnswered
                Modified Accepted Rested Executed Canceled Rejected Replaced Reduced Restated
                SelfMatchCanceled MassCanceled CrossTraded Indication CancelRejected FillBusted
                FillCorrected Reprinted OrderIdentified
            } => None,
        }
    }
}

impl AnyEvent<'_> {
    /// Like [`Event::answers`].
    #[must_use]
    pub const fn answers(&self) -> Option<u64> {
        match self {
            Self::Released(event) => event.answers(),
            Self::RowPut(event) => Some(event.request),
            Self::TickTableDefined(event) => Some(event.request),
            Self::InstrumentNamed(_) => None,
        }
    }
}
