//! Builds execution reports and cancel rejects from the events of the log.
//!
//! The [`SavedState`] is what the events have established. It is plain data, and goes into
//! checkpoints. A [`ReportBuilder`] adds what lives only in this process: the sessions, its
//! [`Role`], and the command whose events it is reading.
//!
//! An event takes these steps in [`ReportBuilder::apply`]:
//!
//! 1. `pending` closes the broker's request that the event answers.
//! 2. The ledger applies the event.
//! 3. `drafts` builds its reports.
//! 4. At the last event of the command, the drafts move to the sessions' outboxes.
//!
//! Reports wait for that last event because the events of one command belong together: an order's
//! `ClOrdID` follows its acceptance, and a mass cancel is followed by its cancels.
//!
//! The rest of the gateway looks orders up through [`SessionOrders`], and builds the answers that
//! have no event through a [`Responder`].

mod attendance;
mod backfill;
mod details;
mod drafts;
mod lookup;
mod orders;
mod pending;
mod reference;
mod responder;
mod roles;
mod saved;
mod stops;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use rialto_event_store::checkpoint::Raw;
use rialto_event_store::{LogRecord, Reader};
use rialto_market_data::views::OrderSide;
use rialto_protocol::types::event::{Event, EventHeader, FirmDefined, PortDefined, PortWentUp};
use rialto_protocol::types::{PortId, PortKind, Rules};

use self::attendance::Routing;
pub(crate) use self::backfill::backfill;
use self::details::SharedDetails;
use self::drafts::CurrentCommand;
pub(crate) use self::lookup::{NamedOrder, SessionOrders};
pub(crate) use self::reference::Port;
pub(crate) use self::responder::{CancelKind, Responder};
pub(crate) use self::roles::Role;
pub(crate) use self::saved::{LoggedLogin, SavedState};
pub(crate) use self::stops::StopExposure;
use crate::order_entry::command_ids::CommandIds;
use crate::session::Session;

/// Turns events into reports for the sessions of its [`Role`].
///
/// It is part of a follower's [market state](crate::log_follower::MarketState), so every caller
/// holds that lock. Its methods lock seats, journals and session states, which come later in the
/// [lock order](crate::session). So a caller must hold none of those.
#[derive(Debug)]
pub(crate) struct ReportBuilder {
    pub(crate) saved: SavedState,
    pub(crate) role: Role,
    /// All sessions of the follower by [`Session::index`], also those of the other role.
    pub(crate) sessions: Vec<Arc<Session>>,
    /// Whether the events are older than this process, and so answer none of its requests.
    is_replaying: bool,
    /// Set when events were retired before they were read.
    has_gap: bool,
    routing: Routing,
    command: CurrentCommand,
    /// The indexes of the sessions whose queries wait for earlier requests.
    querying: BTreeSet<usize>,
    details: SharedDetails,
    command_ids: CommandIds,
    /// The directory to which ledgers spill closed orders.
    spill_directory: PathBuf,
}

/// What a [`ReportBuilder`] is made of.
pub(crate) struct Parts {
    /// The state of a checkpoint, or [`SavedState::new`].
    pub(crate) saved: SavedState,
    pub(crate) role: Role,
    pub(crate) sessions: Vec<Arc<Session>>,
    /// A reader of the command log.
    pub(crate) commands: Reader,
    pub(crate) spill_directory: PathBuf,
}

impl ReportBuilder {
    pub(crate) fn new(parts: Parts) -> Self {
        let Parts { saved, role, sessions, commands, spill_directory } = parts;
        let is_indexed = sessions.iter().enumerate().all(|(index, session)| session.index == index);
        assert!(is_indexed, "the saved state names sessions by their indexes");
        if role.is_order_entry() {
            for (index, Raw(port)) in &saved.reference.definitions {
                sessions[*index].access.on_port_defined(port);
            }
        }
        let mut builder = Self {
            saved,
            role,
            sessions,
            is_replaying: false,
            has_gap: false,
            routing: Routing::default(),
            command: CurrentCommand::default(),
            querying: BTreeSet::new(),
            details: SharedDetails::default(),
            command_ids: CommandIds::new(commands),
            spill_directory,
        };
        builder.update_routing();
        builder
    }

    /// Lets this builder of drop copies read the request details that `order_entry` keeps.
    pub(crate) fn share_details_of(&mut self, order_entry: &Self) {
        self.details = order_entry.details.clone();
    }

    pub(crate) const fn is_replaying(&self) -> bool {
        self.is_replaying
    }

    pub(crate) fn set_replaying(&mut self, is_replaying: bool) {
        self.is_replaying = is_replaying;
        self.throttle_stopped_firms();
    }

    /// Whether events were retired unread since the last call.
    pub(crate) fn take_gap(&mut self) -> bool {
        std::mem::take(&mut self.has_gap)
    }

    /// Whether further events of the current command follow. Its reports are then still drafts.
    pub(crate) const fn is_within_command(&self) -> bool {
        self.command.has_more_events
    }

    /// The lowest last reported event among the sessions that had a journal at startup.
    pub(crate) fn oldest_reported(&self) -> Option<u64> {
        self.served().filter_map(|session| session.last_reported()).min()
    }

    /// The rules in force.
    pub(crate) const fn rules(&self) -> Rules {
        self.saved.orders.ledger.rules()
    }

    pub(crate) fn orders_of(&self, session: &Session) -> SessionOrders<'_> {
        SessionOrders::new(&self.saved, session)
    }

    pub(crate) fn responder<'a>(&'a self, session: &'a Session) -> Responder<'a> {
        Responder::new(&self.saved, session)
    }

    /// Whether a session without a journal seems to have had one today, because its port has
    /// orders that look like those of FIX. A drop copy goes by its firm's other sessions.
    pub(crate) fn has_lost_journal(&self, session: &Session) -> bool {
        let reference = &self.saved.reference;
        let Some(own) = reference.port_of(session) else { return false };
        self.saved.orders.recent_ids.keys().any(|port| {
            if !own.is_drop_copy() {
                return *port == own.id;
            }
            reference.firm_of(*port) == Some(own.firm)
                && self.order_entry_session(*port).is_some_and(|other| !other.had_journal)
        })
    }

    /// Frees the memory of the events that were applied.
    pub(crate) fn end_batch(&mut self) {
        if self.role.is_drop_copy() {
            self.release_details();
        }
        let reference = &self.saved.reference;
        let ledger = &mut self.saved.orders.ledger;
        // Reports are built from the events, so the ledger's own notifications are not needed.
        ledger.discard_notifications();
        ledger.spill(|port| {
            reference.order_entry.contains_key(&port)
                || reference.firm_of(port).is_some_and(|firm| self.routing.has_drop_copy(firm))
        });
    }

    /// The sessions for which this builder makes reports.
    fn served(&self) -> impl Iterator<Item = &Arc<Session>> {
        self.sessions.iter().filter(|session| self.role.serves(session))
    }

    /// The order entry session of a port, if this builder serves it.
    fn order_entry_session(&self, port: PortId) -> Option<&Arc<Session>> {
        let index = self.saved.reference.order_entry.get(&port)?;
        Some(&self.sessions[*index])
    }

    /// The session whose pending requests the current event of this port may answer.
    fn requester(&self, port: PortId) -> Option<&Arc<Session>> {
        if self.is_replaying { None } else { self.order_entry_session(port) }
    }

    /// Returns whether the event is new. Events can repeat: the follower restarts at the last day
    /// if its next segment was retired.
    fn begin_event(&mut self, record: &LogRecord<'_>) -> bool {
        let log = &mut self.saved.log;
        if record.sequence <= log.sequence {
            return false;
        }
        let is_first_read = log.sequence == 0;
        self.has_gap |= !is_first_read && record.sequence > log.sequence + 1;
        log.sequence = record.sequence;
        log.time = record.header.time;
        true
    }

    fn end_event(&mut self, header: &EventHeader) {
        self.command.has_more_events = header.flags & EventHeader::LAST == 0;
        if self.command.has_more_events {
            return;
        }
        if !self.command.drafts.is_empty() || !self.querying.is_empty() {
            self.flush_drafts();
            self.answer_due_queries();
        }
        self.command.mass_cancel = None;
        self.command.checks_cover = false;
    }

    /// The node with this id leads from now on.
    fn begin_term(&mut self, leader: u32) {
        self.saved.log.leader = Some(leader);
        if !self.is_replaying {
            for seat in self.served().flat_map(|session| &session.seat) {
                seat.on_term(leader);
            }
        }
    }

    fn begin_day(&mut self, date: u32) {
        // A backfill reads only the current date, so one that is still due comes too late.
        for seat in self.awaiting_backfill().flat_map(|session| &session.seat) {
            seat.read_again();
        }
        let backfilled = self.role.backfilled_session();
        for session in self.served() {
            // The main follower has begun this day for the session of a backfill.
            if backfilled.is_none() {
                session.begin_day(self.saved.log.sequence);
            }
            session.lock_state().requests.forget_outcomes();
        }
        self.saved.orders.begin_day();
        // Each day defines its ports anew.
        self.saved.reference.forget_ports_except(backfilled);
        // A date can have several trading days.
        if date != self.saved.log.date {
            self.saved.begin_date(date);
            if self.role.is_drop_copy() {
                self.details.forget_kept();
            }
        }
    }

    fn note_login(&mut self, port: PortId, event: &PortWentUp) {
        let login = LoggedLogin {
            first_sequence: event.next_sequence.into(),
            is_up: true,
            could_keep_orders: self.rules().logins_can_keep_orders(),
        };
        self.saved.logins.insert(port, login);
    }

    fn define_firm(&mut self, event: &FirmDefined) {
        if event.is_stopped() {
            self.saved.stops.stop(event.firm);
            // During a replay only resends are pending, which go by their first sending time.
            let ports = self.saved.reference.ports.values().filter(|port| port.firm == event.firm);
            for session in ports.filter_map(|port| self.requester(port.id)) {
                session.lock_state().requests.note_stop();
            }
            self.throttle_stopped_firms();
        } else if self.saved.stops.lift(event.firm, self.saved.log.time) {
            self.throttle_stopped_firms();
        }
    }

    fn define_port(&mut self, event: &PortDefined) {
        let reference = &mut self.saved.reference;
        reference.define_port(event);
        let name = event.name.upper();
        let Some(session) = self.sessions.iter().find(|session| session.settings.port == name)
        else {
            return;
        };
        if self.role.is_order_entry() {
            session.access.on_port_defined(event);
        }
        let port = reference.assign_port(session, event);
        if self.role.serves(session) {
            match port.kind {
                Some(PortKind::OrderEntry) => {
                    reference.order_entry.insert(port.id, session.index);
                }
                Some(PortKind::DropCopy) => {}
                _ => tracing::error!(
                    "port {name} is neither order entry nor drop copy; its session gets no reports"
                ),
            }
        }
        // Once all ports are known, the ledger can drop the accounts of other firms.
        if reference.ports.len() == self.sessions.len() {
            let firms = reference.ports.values().map(|port| port.firm).collect();
            self.saved.orders.ledger.keep_firms(firms);
        }
        self.throttle_stopped_firms();
    }

    fn throttle_stopped_firms(&mut self) {
        if let Role::OrderEntry(role) = &mut self.role {
            role.throttle_stopped_firms(&self.saved, &self.sessions, self.is_replaying);
        }
    }
}

/// Takes the events of the log in their order.
impl OrderSide for ReportBuilder {
    fn skips(&mut self, header: &EventHeader, record: &LogRecord<'_>) -> bool {
        // A mass cancel's report counts the orders of the firm's other ports too.
        let is_counted = self.command.mass_cancel.is_some() && !self.command.drafts.is_empty();
        let is_skipped = self.is_skipped(header.port) && !is_counted;
        if is_skipped && self.begin_event(record) {
            self.saved.orders.ledger.end_event(header);
            self.end_event(header);
        }
        is_skipped
    }

    fn apply(&mut self, event: &Event<'_>, header: &EventHeader, record: &LogRecord<'_>) {
        if !self.begin_event(record) {
            return;
        }
        if let Some(generation) = self.role.follow_registry(record.lines, &self.sessions) {
            self.saved.log.set_generation(generation);
        }
        // Before the ledger changes: an ignored request is judged by the orders that it has met.
        let answered = self.close_answered_request(event, header);
        self.saved.orders.ledger.apply(event, header, record.sequence, record.header.time);
        self.report_event(event, header, answered.as_ref());
        if let Event::DayStarted(_) | Event::PortDefined(_) | Event::RowPut(_) = event {
            self.update_routing();
        }
        self.end_event(header);
    }
}
