//! The two outputs of the ledger: answers to the gateway's own requests, and changes for the
//! subscribers of accounts. Both accumulate until the gateway takes them.

use rialto_protocol::types::event::EventHeader;
use rialto_protocol::types::{AccountId, OrderRef};

use super::Ledger;

/// The exchange's response to a request of the gateway's port. `number` is a `UserRefNum`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    /// An order or a replace was accepted.
    Accepted { number: u32, order: OrderRef },
    /// An order or a replace was rejected.
    Rejected { number: u32, reason: u16 },
    /// An order is no longer open.
    Closed { order: OrderRef },
    /// A cancel was rejected or deferred: the order is locked in until its auction ends.
    TooLate { number: u32 },
    /// The response to an Account Query, which follows those to all earlier requests. `next` is the
    /// next `UserRefNum`, or 0 if they are exhausted.
    Ready { next: u32 },
}

/// A change notification for an account's subscribers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// The account's cash or positions changed.
    Balances { account: AccountId },
    /// One of the account's orders changed.
    Order { account: AccountId, order: OrderRef },
    /// The account has a new fill, at this index of [`Account::fills`](super::Account::fills).
    Fill { account: AccountId, index: usize },
    /// An earlier fill was busted or corrected.
    Amended { account: AccountId },
    /// A new trading day began, which resets everything.
    Day,
}

impl Change {
    /// The account that has changed; `None` if all have.
    #[must_use]
    pub const fn account(self) -> Option<AccountId> {
        match self {
            Self::Balances { account }
            | Self::Order { account, .. }
            | Self::Fill { account, .. }
            | Self::Amended { account } => Some(account),
            Self::Day => None,
        }
    }
}

impl Ledger {
    /// Takes the answers since the last call.
    pub fn take_answers(&mut self) -> Vec<Answer> {
        std::mem::take(&mut self.answers)
    }

    /// Takes the changes since the last call.
    pub fn take_changes(&mut self) -> Vec<Change> {
        std::mem::take(&mut self.changes)
    }

    /// Frees the answers and changes, for a reader that has no use for them.
    pub fn discard_notifications(&mut self) {
        self.answers = Vec::new();
        self.changes = Vec::new();
    }

    /// Releases the answers of a command at its last event. [`Ledger::apply`] calls this, and a
    /// reader must call it for each event that it skips.
    #[inline]
    pub fn end_event(&mut self, header: &EventHeader) {
        self.is_within_command = header.flags & EventHeader::LAST == 0;
        if !self.is_within_command && !self.held_back.is_empty() {
            self.answers.append(&mut self.held_back);
        }
    }

    /// Records the answer if it is for channel 0 of the gateway's port.
    pub(super) fn answer(&mut self, header: &EventHeader, channel: u8, answer: Answer) {
        if !self.port_id.is_none() && header.port == self.port_id && channel == 0 {
            self.held_back.push(answer);
        }
    }
}
