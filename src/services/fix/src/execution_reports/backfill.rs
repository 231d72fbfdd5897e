//! Skips the orders that no session has logged on for, and reads them at a first logon.
//!
//! That logon waits for the backfill, so a session that is served never lacks an order. A gateway
//! that stands by learns of it from the session's first mark, and backfills on a thread.

use std::error::Error;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use foldhash::{HashMap, HashSet};
use rialto_broker::trail::BATCH_BYTES;
use rialto_market_data::views::Follower;
use rialto_protocol::types::{PortId, PortKind, Position};
use rialto_runtime::sync::lock;
use serde::{Deserialize, Serialize};

use super::{Port, ReportBuilder, Role};
use crate::log_follower::LogFollower;
use crate::session::Session;

/// The sessions whose orders are kept, by their indexes.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Attendance {
    /// The sessions that lack orders or reports of this date.
    lacking: HashSet<usize>,
    /// The sessions that have begun a first logon on this date.
    arrived: HashSet<usize>,
    /// A cache of [`ReportBuilder::is_skipped`].
    #[serde(skip)]
    skipped: HashMap<PortId, bool>,
}

impl ReportBuilder {
    fn attends(&self, session: &Session) -> bool {
        matches!(self.role, Role::Backfill(_))
            || !session.is_unmarked() && !self.lacks_orders(session)
            || self.attendance.arrived.contains(&session.index)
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
        let is_told = |session: &&Arc<Session>| match self.port(session) {
            Some(own) => self.serves(session) && self.sees(*own, port),
            None => self.role == Role::Copies && session.access.may_be_drop_copy(),
        };
        let (present, absent): (Vec<_>, Vec<_>) =
            self.sessions.iter().filter(is_told).partition(|session| self.attends(session));
        self.attendance.lacking.extend(absent.iter().map(|session| session.index));
        self.attendance.skipped.insert(port, present.is_empty());
        present.is_empty()
    }

    /// A port, a mark or the day has changed.
    pub(super) fn review_attendance(&mut self) {
        self.attendance.skipped.clear();
        let present = self.served().filter(|session| self.attends(session));
        let ports = present.filter_map(|session| Some((self.port(session)?, session.index)));
        let copies = ports.filter(|(port, _)| port.kind == Some(PortKind::DropCopy));
        self.drop_copies = copies.map(|(port, index)| (port.firm, index)).collect();
    }

    /// The sessions whose first logon has happened, and whose orders are still missing.
    pub(crate) fn awaiting_backfill(&self) -> impl Iterator<Item = &Arc<Session>> {
        let lacking = self.attendance.lacking.iter().map(|index| &self.sessions[*index]);
        lacking.filter(|it| self.serves(it) && !it.is_unmarked() && !it.is_deposed())
    }

    /// Frees the memory of the events that were applied.
    pub(crate) fn end_batch(&mut self) {
        if self.role == Role::Copies {
            self.pass_details();
        }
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

fn read(
    reports: &mut ReportBuilder,
    follower: &mut Follower,
    end: Position,
) -> Result<(), Box<dyn Error>> {
    while follower.events().position() < end {
        follower.follow_orders(end, reports)?;
        reports.end_batch();
    }
    reports.ledger.spill_now(|_| true)
}

/// Only the last batch is read under the lock, for which other sessions wait.
fn run(
    mut reports: ReportBuilder,
    session: &Session,
    main: &LogFollower,
) -> Result<(), Box<dyn Error>> {
    let mut log = main.read().events().clone();
    // A bust can name an order of any session of the date.
    log.seek(log.last_date().ok_or("the event log lacks the day's beginning")?.start)?;
    let mut follower = Follower::of_orders(log);
    loop {
        let mut state = main.read();
        let (at, end) = (follower.events().position(), state.events().position());
        if !state.reports.lacks_orders(session) {
            // A new date has begun.
            return Ok(());
        } else if state.reports.is_within_command || at > end {
            drop(state);
            thread::sleep(Duration::from_millis(1));
        } else if end > at.plus(BATCH_BYTES) {
            drop(state);
            read(&mut reports, &mut follower, end)?;
        } else {
            read(&mut reports, &mut follower, end)?;
            state.reports.ledger.adopt(reports.ledger);
            state.reports.late_busts.extend(reports.late_busts);
            state.reports.corrections.extend(reports.corrections);
            state.reports.last_ids.extend(reports.last_ids);
            state.reports.attend(session);
            return Ok(());
        }
    }
}

/// Reads what the session with this index lacks, in a time that grows with the day's log.
pub(crate) fn backfill(main: &LogFollower, index: usize) {
    let session = Arc::clone(&main.read().reports.sessions[index]);
    let (_alone, commands) = (lock(&session.backfill), main.commands());
    let mut state = main.read();
    let ReportBuilder { sessions, directory, generation, ended_generations, details, .. } =
        &state.reports;
    if !state.reports.lacks_orders(&session) || session.access.verifier().is_none() {
        return state.reports.attend(&session);
    }
    // The follower has yet to read the port, and the caller tries again.
    let Some(&own) = state.reports.port(&session) else { return };
    let reports = ReportBuilder {
        // A drop copy also gets the orders from before its port was defined.
        ports: [(index, own)].into_iter().collect(),
        is_replaying: true,
        details: Arc::clone(details),
        generation: *generation,
        ended_generations: ended_generations.clone(),
        ..ReportBuilder::new(Role::Backfill(index), sessions.clone(), commands, directory.clone())
    };
    let told = session.last_reported().filter(|_| !session.is_unmarked());
    // A checkpoint may have the reports of a backfill that did not end.
    session.session_state().stand_by(state.reports.sequence);
    session.session_state().stand_by(told.unwrap_or(state.day_start()));
    drop(state);
    let comp_id = &session.settings.comp_id;
    tracing::info!("{comp_id}: reading the day's orders for its first logon");
    match (run(reports, &session, main), &session.seat) {
        (Ok(()), _) => {}
        (Err(_), Some(seat)) if !session.is_unmarked() => seat.read_again(),
        (Err(error), _) => {
            tracing::error!(
                "{comp_id}: {error}; the session gets no reports of orders from before its logon"
            );
            main.read().reports.attend(&session);
        }
    }
}
