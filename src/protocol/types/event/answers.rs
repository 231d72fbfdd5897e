//! Which events confirm an operator's request.

use super::Event;

impl Event<'_> {
    /// The number of the request that this event confirms: 0 if no operator asked for the change,
    /// `None` if events of this kind confirm no request. [`Refused`](super::Refused) is not a
    /// confirmation.
    #[must_use]
    pub const fn answers(&self) -> Option<u64> {
        match self {
            Self::DayStarted(event) => Some(event.request),
            Self::DayEnded(event) => Some(event.request),
            Self::CurrencyDefined(event) => Some(event.request),
            Self::FirmDefined(event) => Some(event.request),
            Self::PortDefined(event) => Some(event.request),
            Self::AccountDefined(event) => Some(event.request),
            Self::BalanceChanged(event) => Some(event.request),
            Self::InstrumentDefined(event) => Some(event.request),
            Self::FeeSet(event) => Some(event.request),
            Self::RiskLimitSet(event) => Some(event.request),
            Self::CalendarSet(event) => Some(event.request),
            Self::PriceBandSet(event) => Some(event.request),
            Self::SharesSplit(event) => Some(event.request),
            Self::TimeZoneSet(event) => Some(event.request),
            Self::FeeRemoved(event) => Some(event.request),
            Self::TradingAction(event) => Some(event.request),
            Self::TradeBusted(event) => Some(event.request),
            Self::TradeCorrected(event) => Some(event.request),
            Self::RowPut(event) => Some(event.request),
            Self::TickTableDefined(event) => Some(event.request),
            Self::ActionNoted(event) => Some(event.request),
            Self::IssueDefined(event) => Some(event.request),
            crate::events! {
                TermStarted TimePassed SystemMessage Refused VenueLimitsSet StateConfirmed
                VersionActivated ShortSalesSet PortWentUp PortWentDown EntrySwitched AccountAnswered
                Modified Accepted Rested Executed Canceled Rejected Replaced Reduced Restated
                SelfMatchCanceled MassCanceled CrossTraded Indication CancelRejected FillBusted
                FillCorrected Reprinted OrderIdentified InstrumentNamed
            } => None,
        }
    }
}
