//! The firms that the kill switch has stopped, and the orders that a stop bars.
//!
//! The engine judges an order when it arrives there. So the gateway itself refuses the orders that
//! it has held, or that a broker resends, across a stop.

use foldhash::{HashMap, HashSet};
use rialto_protocol::types::{FirmId, Nanos};
use serde::{Deserialize, Serialize};

use crate::order_entry::rejection::{Rejection, reject};

const STOPPED: Rejection =
    Rejection::new(reject::ACCOUNT, "the exchange has stopped the firm, and takes no orders of it");
pub(super) const SENT_BEFORE_START: Rejection = Rejection::new(
    reject::ACCOUNT,
    "not entered: the request may be from before the firm's stop was lifted; send a new one if \
     needed",
);

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Stops {
    stopped: HashSet<FirmId>,
    /// The log time at which each firm's last stop was lifted.
    lifted: HashMap<FirmId, Nanos>,
}

/// The facts that tell whether an order or replace dates from before the end of its firm's stop.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct StopExposure {
    /// Whether the firm was stopped at any time since the request reached this gateway.
    pub(crate) overlaps_stop: bool,
    /// For a resend, the earliest time at which it can have been first sent.
    pub(crate) first_sent: Option<Nanos>,
}

impl Stops {
    pub(super) fn stop(&mut self, firm: FirmId) {
        self.stopped.insert(firm);
    }

    /// Lifts a firm's stop at this log time. Returns whether it was stopped.
    pub(super) fn lift(&mut self, firm: FirmId, time: Nanos) -> bool {
        let was_stopped = self.stopped.remove(&firm);
        if was_stopped {
            self.lifted.insert(firm, time);
        }
        was_stopped
    }

    pub(super) fn is_stopped(&self, firm: FirmId) -> bool {
        self.stopped.contains(&firm)
    }

    /// Refuses a request if the firm is stopped, or if it was first sent before the last stop was
    /// lifted.
    pub(super) fn check(&self, firm: FirmId, first_sent: Option<Nanos>) -> Result<(), Rejection> {
        if self.is_stopped(firm) {
            return Err(STOPPED);
        }
        if let Some(first_sent) = first_sent
            && self.lifted.get(&firm).is_some_and(|lifted| first_sent < *lifted)
        {
            return Err(SENT_BEFORE_START);
        }
        Ok(())
    }
}
