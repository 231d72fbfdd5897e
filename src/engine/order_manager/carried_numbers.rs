//! The user reference numbers that carried orders have taken today.
//!
//! Orders are carried before any login, so they have the lowest numbers of each channel. A client
//! that does not know of them begins at 1, and must not take the silence for a lost message.

use std::collections::BTreeMap;

use rialto_protocol::types::{PortId, UserRefNum};
use serde::{Deserialize, Serialize};

use super::OrderManager;

/// The last number that a carried order has taken, by port and channel. It allocates only at the
/// start of a session.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct CarriedNumbers(BTreeMap<(PortId, u8), UserRefNum>);

impl CarriedNumbers {
    pub(crate) fn take(&mut self, port: PortId, channel: u8, number: UserRefNum) {
        self.0.insert((port, channel), number);
    }

    /// Whether a carried order has taken this number, even if that order has ended since.
    pub(crate) fn has(&self, port: PortId, channel: u8, number: UserRefNum) -> bool {
        !number.is_none() && self.0.get(&(port, channel)).is_some_and(|last| number <= *last)
    }

    pub(super) fn start_day(&mut self) {
        self.0.clear();
    }
}

impl OrderManager {
    /// Whether a message other than a new order is rejected because a carried order has its number.
    #[cold]
    pub(crate) fn rejects_request_number(
        &self,
        port: PortId,
        channel: u8,
        number: UserRefNum,
    ) -> bool {
        self.rules.carried_numbers_reject_requests()
            && self.carried_numbers.has(port, channel, number)
    }
}
