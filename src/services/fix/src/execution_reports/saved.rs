//! The state that the events of the log have established, as a checkpoint stores it.
//!
//! It holds no session and no lock. Its layout may change freely, because a checkpoint is valid
//! only for the executable that wrote it.

use std::path::PathBuf;
use std::sync::Arc;

use foldhash::HashMap;
use rialto_broker::ledger::Order;
use rialto_event_store::checkpoint::Raw;
use rialto_protocol::types::{Nanos, PortId, stored};
use serde::{Deserialize, Serialize};

use super::attendance::Attendance;
use super::orders::Orders;
use super::reference::ReferenceData;
use super::stops::Stops;
use crate::order_entry::requests::RequestIds;
use crate::report::{EventId, ExecId, ExecType, Execution, Stamp};
use crate::session::Session;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct SavedState {
    pub(crate) log: LogState,
    pub(crate) orders: Orders,
    pub(super) reference: ReferenceData,
    pub(super) stops: Stops,
    pub(super) attendance: Attendance,
    /// The last login of each port whose events are read.
    pub(super) logins: HashMap<PortId, LoggedLogin>,
}

/// A login to a port, by the gateway or by any other program.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct LoggedLogin {
    /// The sequence in the port's stream at which its session began.
    #[serde(deserialize_with = "stored::number")]
    pub(crate) first_sequence: u64,
    pub(crate) is_up: bool,
    /// Whether the rules of its time let a login keep the port's orders.
    pub(crate) could_keep_orders: bool,
}

/// How far the event log has been applied.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct LogState {
    /// The sequence of the last event applied; while an event is applied, that of this event.
    #[serde(deserialize_with = "stored::number")]
    pub(crate) sequence: u64,
    /// The log time of that event.
    pub(crate) time: Nanos,
    /// The node that leads, if a term has begun in the events applied.
    pub(crate) leader: Option<u32>,
    /// The trading date, as YYYYMMDD.
    pub(super) date: u32,
    generation: u64,
    /// Oldest first.
    ended_generations: Vec<EndedGeneration>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct EndedGeneration {
    generation: u64,
    /// The sequence of the event that began the next generation.
    end: u64,
}

impl SavedState {
    /// The state before the first event. The ledger spills closed orders to this directory.
    pub(crate) fn new(spill_directory: PathBuf) -> Self {
        Self {
            log: LogState::default(),
            orders: Orders::new(spill_directory),
            reference: ReferenceData::default(),
            stops: Stops::default(),
            attendance: Attendance::default(),
            logins: HashMap::default(),
        }
    }

    /// Whether every session that the state names is among the first `count`.
    pub(crate) fn fits_sessions(&self, count: usize) -> bool {
        let ReferenceData { ports, definitions, order_entry, .. } = &self.reference;
        let of_ports = ports.keys().chain(definitions.keys()).chain(order_entry.values());
        of_ports.chain(&self.attendance.lacking).all(|index| *index < count)
    }

    /// Tells the sessions whether their ports are for order entry or for drop copies.
    pub(crate) fn tell_port_kinds(&self, sessions: &[Arc<Session>]) {
        for (index, Raw(port)) in &self.reference.definitions {
            sessions[*index].access.learn_kind(port);
        }
    }

    /// Whether events were skipped that this session needs.
    pub(crate) fn lacks_orders(&self, session: &Session) -> bool {
        self.attendance.lacking.contains(&session.index)
    }

    pub(super) fn begin_date(&mut self, date: u32) {
        self.log.date = date;
        self.attendance = Attendance::default();
        self.orders.begin_date();
    }

    /// An execution report with the present state of an order.
    pub(super) fn execution(&self, order: &Order, stamp: Stamp, exec_type: ExecType) -> Execution {
        let details = self.orders.ledger.find(order.reference).map(|record| record.details);
        Execution {
            stamp,
            exec_type,
            order: self.orders.as_reported(order),
            conditions: details.map_or_default(|details| details.conditions),
            protection: details.and_then(|details| details.protection),
            ord_status: self.orders.ord_status(order),
            scale: self.reference.scale(order.instrument),
            ids: RequestIds::default(),
            copy_of: None,
            text: "".into(),
            echo: Vec::new(),
        }
    }
}

impl LogState {
    /// The state before the first event for a second reading of the same log.
    pub(super) fn rewound(&self) -> Self {
        Self {
            generation: self.generation,
            ended_generations: self.ended_generations.clone(),
            ..Self::default()
        }
    }

    /// The current event names this generation.
    pub(super) fn set_generation(&mut self, generation: u64) {
        if generation != self.generation {
            let ended = EndedGeneration { generation: self.generation, end: self.sequence };
            self.ended_generations.push(ended);
            self.generation = generation;
        }
    }

    /// The id of the event with this sequence. A bust may name a fill of an earlier generation.
    pub(super) fn event_id(&self, event: u64) -> EventId {
        let ended = self.ended_generations.iter().find(|ended| event < ended.end);
        EventId { event, generation: ended.map_or(self.generation, |ended| ended.generation) }
    }

    /// The `ExecID` and `TransactTime` of a report of the current event.
    pub(super) fn stamp(&self) -> Stamp {
        Stamp { exec_id: ExecId::Event(self.event_id(self.sequence)), time: self.time }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_state_that_names_an_unknown_session_does_not_fit() {
        let directory = tempfile::tempdir().unwrap();
        let mut state = SavedState::new(directory.path().to_owned());
        state.reference.order_entry.insert(PortId(1), 1);
        assert!(state.fits_sessions(2));
        assert!(!state.fits_sessions(1));
        state.attendance.lacking.insert(usize::MAX);
        assert!(!state.fits_sessions(2));
    }
}
