//! Skips the orders of the firms that a ledger does not track. Its totals then lack them.

use rialto_event_store::LogRecord;
use rialto_market_data::views::OrderSide;
use rialto_protocol::types::event::{EventHeader, LogEvent};

use super::Ledger;

#[doc(hidden)]
impl Ledger {
    /// Ends an event, or passes one that is not applied: it may be the last of its command.
    #[inline]
    pub fn end_event(&mut self, header: &EventHeader) {
        self.is_within_command = header.flags & EventHeader::LAST == 0;
        if !self.is_within_command && !self.held_back.is_empty() {
            self.answers.append(&mut self.held_back);
        }
    }
}

#[doc(hidden)]
impl OrderSide for Ledger {
    #[inline]
    fn skips(&mut self, header: &EventHeader, _: &LogRecord<'_>) -> bool {
        let firm = self.port_firms.get(&header.port).filter(|_| !self.is_own_port(header.port));
        let is_foreign = firm.is_some_and(|firm| !self.tracks_accounts_of(*firm));
        if is_foreign {
            self.end_event(header);
        }
        is_foreign
    }

    fn apply(&mut self, event: &LogEvent<'_>, header: &EventHeader, record: &LogRecord<'_>) {
        self.apply_logged(event, header, record.sequence, record.header.time);
    }
}
