//! Skips the orders that no session has logged on for, and reads them at a first logon.
//!
//! That logon waits for the backfill, so a session that is served never lacks an order. A gateway
//! that stands by learns of it from the session's first mark, and starts again.

use std::error::Error;
use std::sync::{Arc, Mutex};

use foldhash::{HashMap, HashSet};
use rialto_broker::ledger::{Ledger, Scope};
use rialto_broker::trail::BATCH_BYTES;
use rialto_event_store::{LogRecord, Reader};
use rialto_market_data::views::{Follower, OrderSide, ViewError};
use rialto_protocol::types::event::{EventHeader, LogEvent};
use rialto_protocol::types::{ClientOrderId, FirmId, PortId, PortKind, Position};
use rialto_runtime::sync::lock;
use serde::{Deserialize, Serialize};

use super::{LOG_TARGET, Port, ReportBuilder};
use crate::log_follower::LogFollower;
use crate::report::Report;
use crate::session::Session;

/// Bytes of log whose closed orders a backfill spills at once.
const TRANSACTION_BYTES: u64 = 16 << 20;
/// Limit on a date's [`Detail`]s.
const DETAILS_MAX: usize = 65_536;

/// A request's ids and terms, which its report needs and the event log lacks.
#[derive(Clone, Debug)]
pub(super) enum Detail {
    Reject(Report),
    /// The cancel's `ClOrdID`.
    Cancel(ClientOrderId),
}

/// Whose orders are kept. Sessions are named by their indexes.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Attendance {
    /// The sessions that lack orders or reports of this date.
    lacking: HashSet<usize>,
    /// The sessions that have begun a first logon on this date.
    arrived: HashSet<usize>,
    /// A cache of [`ReportBuilder::is_skipped`].
    #[serde(skip)]
    skipped: HashMap<PortId, bool>,
    /// For drop copies that have yet to log on, by event.
    #[serde(skip)]
    details: Arc<Mutex<HashMap<u64, Detail>>>,
}

impl ReportBuilder {
    fn attends(&self, session: &Session) -> bool {
        !session.is_unmarked() || self.attendance.arrived.contains(&session.index)
    }

    /// Whether the session with the port `own` is told of the orders of `port`.
    fn sees(&self, own: Port, port: PortId) -> bool {
        own.id == port
            || own.kind == Some(PortKind::DropCopy) && self.firms.get(&port) == Some(&own.firm)
    }

    /// Whether the events of a port's orders are skipped.
    #[inline]
    pub(super) fn is_skipped(&mut self, port: PortId) -> bool {
        let known = self.attendance.skipped.get(&port).copied();
        known.unwrap_or_else(|| self.decide(port))
    }

    #[cold]
    fn decide(&mut self, port: PortId) -> bool {
        // A session without a port may yet become a drop copy of any firm.
        let sessions = self.sessions.iter();
        let (present, absent): (Vec<_>, Vec<_>) = sessions
            .filter(|session| self.port(session).is_none_or(|own| self.sees(*own, port)))
            .partition(|session| self.attends(session));
        self.attendance.lacking.extend(absent.iter().map(|session| session.index));
        self.attendance.skipped.insert(port, present.is_empty());
        present.is_empty()
    }

    /// A port, a mark or the day has changed.
    pub(super) fn review_attendance(&mut self) {
        self.attendance.skipped.clear();
        let present = self.sessions.iter().filter(|session| self.attends(session));
        let ports = present.filter_map(|session| Some((self.port(session)?, session.index)));
        let copies = ports.filter(|(port, _)| port.kind == Some(PortKind::DropCopy));
        self.drop_copies = copies.map(|(port, index)| (port.firm, index)).collect();
        let marked = self.sessions.iter().filter(|it| self.lacks_orders(it) && !it.is_unmarked());
        marked.flat_map(|session| &session.seat).for_each(crate::takeover::Seat::read_again);
    }

    /// Keeps a detail of the current event, if a drop copy of this firm may ask for it later.
    pub(super) fn keep_detail(&self, firm: FirmId, detail: impl FnOnce() -> Detail) {
        let mut absent = self.attendance.lacking.iter().filter_map(|index| self.ports.get(index));
        let mut details = lock(&self.attendance.details);
        if details.len() < DETAILS_MAX
            && absent.any(|port| port.firm == firm && port.kind == Some(PortKind::DropCopy))
        {
            details.insert(self.sequence, detail());
        }
    }

    /// Frees the memory of the events that were applied.
    pub(crate) fn end_batch(&mut self) {
        let Self { ledger, order_entry, firms, drop_copies, .. } = self;
        // Reports are built from the events, so the ledger's own notifications are not needed.
        drop((ledger.take_answers(), ledger.take_changes()));
        ledger.spill(|port| {
            order_entry.contains_key(&port)
                || drop_copies.iter().any(|(firm, _)| firms.get(&port) == Some(firm))
        });
    }

    /// Whether events were skipped that this session needs.
    pub(crate) fn lacks_orders(&self, session: &Session) -> bool {
        self.attendance.lacking.contains(&session.index)
    }

    /// Keeps a session's orders and reports from now on.
    pub(crate) fn attend(&mut self, session: &Session) {
        self.attendance.lacking.remove(&session.index);
        self.attendance.arrived.insert(session.index);
        self.review_attendance();
    }
}

/// The orders of one session, and for a drop copy their reports.
struct Backfill {
    session: Arc<Session>,
    own: Port,
    reports: ReportBuilder,
    details: Arc<Mutex<HashMap<u64, Detail>>>,
}

impl Backfill {
    fn queue_reports(&mut self) {
        for (_, mut entry) in self.reports.drafts.drain(..) {
            let detail = entry.report.event().and_then(|at| lock(&self.details).get(&at).cloned());
            match (detail, &mut entry.report) {
                (Some(Detail::Reject(whole)), report) => *report = whole,
                (Some(Detail::Cancel(id)), Report::Execution(report)) => {
                    (report.request, report.original) = (id, report.order.client_id);
                }
                _ => {}
            }
            self.session.enqueue(entry);
        }
    }

    fn end_event(&mut self, header: &EventHeader) {
        if header.flags & EventHeader::LAST != 0 {
            self.queue_reports();
        }
    }

    fn read(&mut self, follower: &mut Follower, end: Position) -> Result<(), ViewError> {
        while follower.events().position() < end {
            let part_end = end.min(follower.events().position().plus(TRANSACTION_BYTES));
            while follower.events().position() < part_end {
                follower.follow_orders(part_end, self)?;
            }
            let ledger = &mut self.reports.ledger;
            drop((ledger.take_answers(), ledger.take_changes()));
            ledger.spill(|_| true);
        }
        Ok(())
    }

    /// Only the last batch is read under the lock, for which other sessions wait.
    fn run(mut self, mut log: Reader, main: &LogFollower) -> Result<(), Box<dyn Error>> {
        // A bust can name an order of any session of the date.
        log.seek(log.last_date().ok_or("the event log lacks the day's beginning")?.start)?;
        let mut follower = Follower::of_orders(log);
        loop {
            let mut state = main.read();
            let (at, end) = (follower.events().position(), state.events().position());
            if !(at..=at.plus(BATCH_BYTES)).contains(&end) || state.reports.is_within_command {
                drop(state);
                self.read(&mut follower, end)?;
                main.follow();
                continue;
            }
            self.read(&mut follower, end)?;
            self.reports.ledger.spill_now(|_| true)?;
            state.reports.ledger.adopt(self.reports.ledger);
            state.reports.late_busts.extend(self.reports.late_busts);
            state.reports.corrections.extend(self.reports.corrections);
            state.reports.attend(&self.session);
            return Ok(());
        }
    }
}

impl OrderSide for Backfill {
    fn skips(&mut self, header: &EventHeader, _: &LogRecord<'_>) -> bool {
        let is_foreign = !self.reports.sees(self.own, header.port);
        if is_foreign {
            self.reports.ledger.end_event(header);
            self.end_event(header);
        }
        is_foreign
    }

    fn apply(&mut self, event: &LogEvent<'_>, header: &EventHeader, record: &LogRecord<'_>) {
        if matches!(event, LogEvent::DayEnded(_)) {
            self.queue_reports();
        }
        let Self { reports, own, session, .. } = self;
        if own.kind == Some(PortKind::DropCopy) && reports.drop_copies.is_empty() {
            reports.drop_copies.push((own.firm, session.index));
        }
        (reports.sequence, reports.time) = (record.sequence, record.header.time);
        reports.report(event, header);
        self.end_event(header);
    }
}

/// Reads what the session with this index lacks, in a time that grows with the day's log.
pub(crate) fn backfill(main: &LogFollower, index: usize) {
    let mut state = main.read();
    let session = Arc::clone(&state.reports.sessions[index]);
    let Some(&own) = state.reports.port(&session) else { return state.reports.attend(&session) };
    let ReportBuilder { directory, generation, ended_generations, .. } = &state.reports;
    let reports = ReportBuilder {
        ledger: Ledger::new(None, true).spilling(directory.clone(), Scope::Port),
        generation: *generation,
        ended_generations: ended_generations.clone(),
        ..ReportBuilder::default()
    };
    // A checkpoint may have the reports of a backfill that did not end.
    session.session_state().stand_by(state.reports.sequence);
    session.session_state().stand_by(state.day_start());
    let (log, comp_id) = (state.events().clone(), &session.settings.comp_id);
    let details = Arc::clone(&state.reports.attendance.details);
    let backfill = Backfill { session: Arc::clone(&session), own, reports, details };
    drop(state);
    tracing::info!(target: LOG_TARGET, "{comp_id}: the first logon waits for the day's orders");
    if let Err(error) = backfill.run(log, main) {
        tracing::error!(
            target: LOG_TARGET,
            "{comp_id}: {error}; the session gets no reports of orders from before its logon"
        );
        main.read().reports.attend(&session);
    }
}
