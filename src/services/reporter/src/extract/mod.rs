//! Builds rows from events. Each event gives a few rows at most. Between two events only the day,
//! the account that receives fees, and the first part of an incomplete trade are kept.

mod administration;
mod amendments;
mod fills;
mod orders;

use rialto_event_store::Cause;
use rialto_protocol::types::event::{Event, EventHeader, Executed, TradeBusted, TradeCorrected};
use rialto_protocol::types::{AccountId, Line, Nanos};

use self::amendments::{Amendment, BUSTED, CORRECTED};
use crate::batch::Batch;

/// Turns the events of a log into rows.
#[derive(Debug)]
pub(crate) struct Extractor {
    pub(crate) batch: Batch,
    /// The number of the trading day, from 1. Events after the end of a day belong to the next day.
    pub(crate) day: u64,
    /// The account that receives fees; none before the first fee is set.
    pub(crate) fee_account: AccountId,
    /// The first side of a trade, until the event of the second.
    half: Option<Executed>,
    /// A bust or correction, until the events of both sides were read.
    amendment: Option<Amendment>,
}

/// The position and the cause of an event.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Origin<'a> {
    pub(crate) sequence: u64,
    pub(crate) time: Nanos,
    pub(crate) header: &'a EventHeader,
    pub(crate) cause: Cause<'a>,
    /// The complete record.
    pub(crate) lines: &'a [Line],
}

impl Extractor {
    /// An extractor whose next event belongs to `day`.
    pub(crate) fn new(day: u64, fee_account: AccountId) -> Self {
        Self { batch: Batch::default(), day, fee_account, half: None, amendment: None }
    }

    /// Whether every trade, bust and correction is complete. Only then the rows may be written.
    pub(crate) const fn is_between_trades(&self) -> bool {
        self.half.is_none() && self.amendment.is_none()
    }

    /// Builds the rows of an event.
    ///
    /// # Errors
    /// If the event contradicts those before it.
    pub(crate) fn take(&mut self, event: &Event<'_>, origin: Origin<'_>) -> Result<(), String> {
        if self.half.is_some() && !matches!(event, Event::Executed(_)) {
            return Err("the other side of a trade is missing".to_owned());
        }
        let is_side = matches!(event, Event::FillBusted(_) | Event::FillCorrected(_));
        if self.amendment.is_some() != is_side {
            return Err("a bust or correction without the events of both sides".to_owned());
        }
        match event {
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
            Event::TradeBusted(busted) => {
                self.audit(event, origin);
                let TradeBusted { reason, request, terms, .. } = busted;
                self.begin_amendment(BUSTED, (*reason, *request), terms, origin);
            }
            Event::TradeCorrected(corrected) => {
                self.audit(event, origin);
                let TradeCorrected { reason, request, terms, .. } = corrected;
                self.begin_amendment(CORRECTED, (*reason, *request), terms, origin);
            }
            Event::FillBusted(event) => return self.fill_busted(event),
            Event::FillCorrected(event) => return self.fill_corrected(event),
            Event::BalanceChanged(changed) => {
                // Without a reference it is a statement at the start of a day, or the effect of a
                // split.
                if changed.reference != 0 {
                    self.audit(event, origin);
                }
                return self.balance_changed(changed, origin);
            }
            _ => self.administration(event, origin),
        }
        Ok(())
    }
}
