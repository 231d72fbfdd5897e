//! Follows the log for a gateway's order side, which needs no books and few ports' orders.

use rialto_event_store::{LogRecord, Reader, StoreError};
use rialto_protocol::types::event::{
    Accepted, CancelRejected, Canceled, Event, EventHeader, Executed, FillBusted, FillCorrected,
    Modified, OrderIdentified, Reduced, Rejected, Replaced, Restated, Rested, SelfMatchCanceled,
};
use rialto_protocol::types::{Position, Record as _};

use super::follower::{Taken, read, read_ahead};
use super::{Follower, MarketView, ViewError};

/// Applying an event can cost a hundred times as much as skipping it, so it has a limit of its own.
const APPLIED_MAX: usize = 128;

/// A consumer of events that tracks the orders of some ports.
pub trait OrderSide {
    /// Asked for each event about a single order, before it is parsed. Returns whether the order is
    /// foreign; the event may still be the last of a command that has changed own ones.
    fn skips(&mut self, header: &EventHeader, record: &LogRecord<'_>) -> bool;

    /// Applies an event that is not skipped.
    fn apply(&mut self, event: &Event<'_>, header: &EventHeader, record: &LogRecord<'_>);
}

const fn is_of_one_order(header: &EventHeader) -> bool {
    matches!(
        header.kind,
        Accepted::KIND
            | OrderIdentified::KIND
            | Rested::KIND
            | Executed::KIND
            | Canceled::KIND
            | Replaced::KIND
            | Rejected::KIND
            | CancelRejected::KIND
            | Modified::KIND
            | Reduced::KIND
            | Restated::KIND
            | SelfMatchCanceled::KIND
            | FillBusted::KIND
            | FillCorrected::KIND
    )
}

#[doc(hidden)]
impl Follower {
    /// A follower for [`Follower::follow_orders`], from the place of `events` on. Its view has the
    /// day and the instruments, but neither orders nor exact sequence numbers of the feed.
    #[must_use]
    pub fn of_orders(events: Reader) -> Self {
        let past = events.clone();
        let view = MarketView::without_orders();
        Self { events, past, view, trades: None, checkpoints: None }
    }

    /// Makes a follower that has applied nothing yet begin at this frame.
    ///
    /// # Errors
    /// As [`Reader::seek`].
    pub fn begin_at(&mut self, frame: Position) -> Result<(), ViewError> {
        Ok(self.events.despite_retention(|log| log.seek(frame.max(log.beginning().end)))?)
    }

    /// Passes `side` the committed frames up to `end`. It stops early after many commands that
    /// were not skipped; and after a day's end, because the next start forgets the expired orders.
    ///
    /// # Errors
    /// As [`Follower::follow`].
    pub fn follow_orders(
        &mut self,
        end: Position,
        side: &mut impl OrderSide,
    ) -> Result<(), ViewError> {
        let mut applied = 0;
        let mut is_enough = false;
        let mut has_day_ended = false;
        while self.events.position() < end && !is_enough && !has_day_ended {
            let frame = match self.events.next_frame() {
                Ok(Some(frame)) => frame,
                Ok(None) => break,
                Err(StoreError::Retired { .. }) => return self.begin_again(),
                Err(error) => return Err(error.into()),
            };
            let sequence = frame.header.first_sequence;
            let time = frame.header.time;
            for record in frame.records() {
                let record = record.map_err(|why| ViewError::Record { sequence, why })?;
                read_ahead(&record);
                let header = EventHeader::view(record.lines).filter(|it| is_of_one_order(it));
                if header.is_some_and(|header| side.skips(header, &record)) {
                    self.view.pass(record.sequence, time);
                    if self.view.is_starting()
                        && let Some(taken) = read(record)?
                    {
                        self.view.follow_start(&taken.event, taken.header);
                    }
                } else if let Some(Taken { event, header, change, .. }) = read(record)? {
                    self.view.change(&event, header, (record.sequence, time), change)?;
                    side.apply(&event, header, &record);
                    applied += 1;
                    is_enough = applied >= APPLIED_MAX && header.flags & EventHeader::LAST != 0;
                    has_day_ended |= matches!(event, Event::DayEnded(_));
                }
            }
        }
        Ok(())
    }
}
