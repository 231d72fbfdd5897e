//! The firms that the kill switch has stopped, and the orders that a stop bars.
//!
//! The engine judges an order when it arrives there. So the gateway itself refuses the orders that
//! it has held, or that a broker resends, across a stop.

use std::sync::Arc;

use foldhash::{HashMap, HashSet};
use rialto_protocol::types::event::FirmDefined;
use rialto_protocol::types::{FirmId, Nanos, PortKind};
use serde::{Deserialize, Serialize};

use super::{Port, ReportBuilder, Role};
use crate::orders::{Rejection, reject};
use crate::session::Session;
use crate::throttle::{Buckets, SharedBuckets};

const STOPPED: Rejection =
    Rejection::new(reject::ACCOUNT, "the exchange has stopped the firm, and takes no orders of it");
const SENT_BEFORE_START: Rejection = Rejection::new(
    reject::ACCOUNT,
    "not entered: the request may be from before the firm's stop was lifted; send a new one if \
     needed",
);

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Stops {
    stopped: HashSet<FirmId>,
    /// The log time at which each firm's last stop was lifted.
    lifted: HashMap<FirmId, Nanos>,
    #[serde(skip)]
    buckets: HashMap<FirmId, SharedBuckets>,
}

/// How old an order or replace is, as far as a stop of its firm is concerned.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Age {
    /// Whether the firm was stopped at any time since it reached this gateway.
    pub(crate) has_met_stop: bool,
    /// For a resend, the earliest time at which it was first sent.
    pub(crate) first_sent: Option<Nanos>,
}

impl ReportBuilder {
    pub(super) fn define_firm(&mut self, event: &FirmDefined) {
        if event.is_stopped() {
            self.stops.stopped.insert(event.firm);
            self.bar_pending_orders(event.firm);
        } else if self.stops.stopped.remove(&event.firm) {
            self.stops.lifted.insert(event.firm, self.time);
        } else {
            return;
        }
        self.throttle_stopped();
    }

    /// During a replay only resends are pending, which go by the time of their first sending.
    fn bar_pending_orders(&self, firm: FirmId) {
        let ports = self.ports.values().filter(|port| port.firm == firm);
        for session in ports.filter_map(|port| self.requester(port.id)) {
            session.session_state().requests.note_stop();
        }
    }

    /// Whether the firm of this session is stopped.
    pub(crate) fn is_stopped(&self, session: &Session) -> bool {
        self.port(session).is_some_and(|port| self.stops.stopped.contains(&port.firm))
    }

    /// Whether an order or replace of this session may be sent to the exchange now.
    pub(crate) fn check_stop(&self, session: &Session, age: Age) -> Result<(), Rejection> {
        if self.is_stopped(session) {
            return Err(STOPPED);
        }
        let lifted = self.port(session).and_then(|port| self.stops.lifted.get(&port.firm));
        let is_old_resend = age.first_sent.zip(lifted).is_some_and(|(sent, lifted)| sent < *lifted);
        if age.has_met_stop || is_old_resend { Err(SENT_BEFORE_START) } else { Ok(()) }
    }

    /// Gives the order entry sessions of each stopped firm the same token buckets, and all others
    /// none. A stop that a replay passes may be long over, and must not limit cancels.
    pub(crate) fn throttle_stopped(&mut self) {
        if self.role != Role::Orders {
            return;
        }
        let Stops { stopped, buckets, .. } = &mut self.stops;
        buckets.retain(|firm, _| stopped.contains(firm));
        for (index, Port { firm, kind, .. }) in &self.ports {
            let is_limited =
                stopped.contains(firm) && *kind == Some(PortKind::OrderEntry) && !self.is_replaying;
            let of_firm = || Arc::clone(buckets.entry(*firm).or_insert_with(Buckets::full));
            self.sessions[*index].throttle.set(is_limited.then(of_firm));
        }
    }
}
