//! Builds rows from events. Each event gives a few rows at most. Between two events only the day,
//! the account that receives fees, and the first part of an incomplete trade are kept.

mod administration;
mod fills;
mod omission;
mod orders;

use rialto_event_store::trades::{Origin, Trades};
use rialto_protocol::events;
use rialto_protocol::types::event::{Event, EventHeader};
use rialto_protocol::types::{AccountId, ActionState};

pub(crate) use self::administration::as_released;
use self::omission::Omission;
use crate::batch::Batch;

/// Turns the events of a log into rows.
#[derive(Debug)]
pub(crate) struct Extractor {
    pub(crate) batch: Batch,
    /// The number of the trading day, from 1. Events after the end of a day belong to the next day.
    pub(crate) day: u64,
    pub(crate) trades: Trades,
    pub(crate) omission: Omission,
    /// Whether the next event may have the long name of an instrument, or the long id of an order.
    awaits_name: bool,
}

impl Extractor {
    /// An extractor whose next event belongs to `day`.
    pub(crate) fn new(day: u64, fee_account: AccountId) -> Self {
        Self {
            batch: Batch::default(),
            day,
            trades: Trades::new(fee_account),
            omission: Omission::default(),
            awaits_name: false,
        }
    }

    /// Whether the rows may be written: the next event completes none of them.
    pub(crate) fn is_complete(&self) -> bool {
        self.trades.are_complete() && !self.awaits_name
    }

    /// Builds the rows of an event.
    ///
    /// # Errors
    /// If the event contradicts those before it.
    pub(crate) fn take(&mut self, event: &Event<'_>, origin: Origin<'_>) -> Result<(), String> {
        self.trades.take(event, origin)?;
        self.awaits_name = origin.header.flags & EventHeader::LAST == 0
            && matches!(event, events! { InstrumentDefined Accepted Replaced });
        match event {
            events! {
                Accepted Replaced OrderIdentified Rejected Canceled SelfMatchCanceled Modified
                Rested Restated Reduced CancelRejected
            } if self.omits(event, origin) => {}
            Event::Accepted(event) => self.accepted(event, origin),
            Event::Replaced(event) => self.replaced(event, origin),
            Event::OrderIdentified(event) => self.identified(event, origin),
            Event::Rejected(event) => return self.rejected(event, origin),
            Event::Canceled(event) => self.canceled(event, origin),
            Event::SelfMatchCanceled(event) => self.self_match_canceled(event, origin),
            Event::Modified(event) => self.modified(event, origin),
            Event::Rested(event) => self.rested(event, origin),
            Event::Restated(event) => self.restated(event, origin),
            Event::Reduced(event) => self.reduced(event, origin),
            Event::CancelRejected(event) => self.cancel_rejected(event, origin),
            Event::Executed(event) => return self.executed(event, origin),
            events! { TradeBusted TradeCorrected SharesSplit } => self.audit(event, origin),
            Event::ActionNoted(noted) if noted.state != ActionState::Waiting.byte() => {
                self.audit(event, origin);
            }
            Event::FillBusted(event) => {
                let (settlement, amended) = self.trades.busted(event)?;
                return self.amended(&settlement, amended.as_ref());
            }
            Event::FillCorrected(event) => {
                let (settlement, amended) = self.trades.corrected(event)?;
                return self.amended(&settlement, amended.as_ref());
            }
            Event::BalanceChanged(changed) => {
                // Without a reference it is a statement at the start of a day, or the effect of a
                // corporate action.
                if changed.reference != 0 {
                    self.audit(event, origin);
                }
                return self.balance_changed(changed, origin);
            }
            Event::DayStarted(started) => {
                self.audit(event, origin);
                self.day_started(started, origin);
            }
            Event::DayEnded(_) => {
                self.action(event, origin);
                self.day_ended(origin);
            }
            Event::CurrencyDefined(defined) => {
                self.currency_defined(defined);
                self.action(event, origin);
            }
            Event::FirmDefined(defined) => {
                self.firm_defined(defined);
                self.action(event, origin);
            }
            Event::PortDefined(defined) => {
                self.port_defined(defined);
                self.action(event, origin);
            }
            Event::AccountDefined(defined) => {
                self.account_defined(defined);
                self.action(event, origin);
            }
            Event::InstrumentDefined(defined) => {
                self.instrument_defined(defined);
                self.action(event, origin);
            }
            Event::TickTableDefined(defined) => {
                self.tick_table_defined(defined);
                self.action(event, origin);
            }
            Event::InstrumentNamed(named) => {
                self.instrument_named(named);
                self.action(event, origin);
            }
            Event::IssueDefined(defined) => {
                self.issue_defined(defined);
                self.action(event, origin);
            }
            Event::RowPut(row) => self.row_put(row, origin),
            // These events only restate the market.
            events! {
                StateConfirmed SystemMessage AccountAnswered Indication CrossTraded
                Reprinted TimePassed
            } => {}
            events! {
                TermStarted Refused VenueLimitsSet VersionActivated TradingAction FeeSet
                RiskLimitSet CalendarSet PriceBandSet ActionNoted TimeZoneSet FeeRemoved
                ShortSalesSet PortWentUp PortWentDown EntrySwitched MassCanceled
            } => self.action(event, origin),
        }
        Ok(())
    }
}
