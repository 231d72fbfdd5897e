//! The gateway's checkpoint, from which a restart continues instead of reading the whole day.
//!
//! It has the reports that brokers may still lack. It is not used if a broker needs earlier ones,
//! as after the loss of a journal.

use std::path::Path;
use std::sync::Arc;

use rialto_event_store::Reader;
use rialto_event_store::checkpoint::Checkpoint;
use rialto_market_data::views::{Follower, ViewError};
use serde::{Deserialize, Serialize};

use crate::execution_reports::{ReportBuilder, Role, SavedState};
use crate::journal::Recalled;
use crate::session::Session;
use crate::session_state::SavedSessionState;

/// `S` is a [`SavedState`], which is borrowed for writing.
#[derive(Serialize, Deserialize)]
struct Contents<S> {
    state: S,
    /// By session index; `None` for the sessions of the other follower.
    sessions: Vec<Option<SavedSession>>,
}

#[derive(Serialize, Deserialize)]
struct SavedSession {
    recalled: Option<Recalled>,
    state: SavedSessionState,
}

/// A follower that writes checkpoints.
pub(crate) struct Resumed {
    pub(crate) follower: Follower,
    /// The state of the checkpoint from which it continues, if there is one.
    pub(crate) saved: Option<SavedState>,
}

/// Writes a checkpoint if one is due.
pub(crate) fn write(follower: &Follower, reports: &ReportBuilder) -> Result<(), ViewError> {
    // Drafts are not saved.
    if !follower.is_checkpoint_due() || reports.is_within_command() {
        return Ok(());
    }
    // These sessions get no reports any more, so their outboxes are incomplete.
    if reports.sessions.iter().any(|session| session.is_removed() || session.is_deposed()) {
        return Ok(());
    }
    save(follower, reports)
}

fn save(follower: &Follower, reports: &ReportBuilder) -> Result<(), ViewError> {
    let saved = |session: &Arc<Session>| {
        let recalled = session.journal.save_recall_position();
        SavedSession { recalled, state: session.lock_state().save() }
    };
    let sessions = reports.sessions.iter().map(|it| reports.role.serves(it).then(|| saved(it)));
    follower.checkpoint(&Contents { state: &reports.saved, sessions: sessions.collect() })
}

/// Continues from the checkpoint in `directory` if it is usable, and restores the sessions that
/// `role` serves.
pub(crate) fn resume(
    events: Reader,
    directory: &Path,
    role: &Role,
    sessions: &[Arc<Session>],
) -> Result<Resumed, ViewError> {
    let file = file_in(directory, sessions);
    let last_day = events.days_back().next().map(|(frame, _)| frame.first_sequence);
    let objection = |contents: &Contents<SavedState>| {
        let count = sessions.len();
        if contents.sessions.len() != count || !contents.state.fits_sessions(count) {
            return Some("it is damaged: it names other sessions than its settings".to_owned());
        }
        if let Some(why) = contents.state.orders.ledger.objection() {
            return Some(why);
        }
        // The kind of its port decides which role serves a session.
        contents.state.tell_port_kinds(sessions);
        let lacking = sessions.iter().find(|it| !can_restore(it, contents, role, last_day))?;
        Some(format!("{} needs reports that it lacks", lacking.settings.comp_id))
    };
    let (follower, contents) = Follower::resume_orders(events, file, objection)?;
    let Some(contents) = contents else { return Ok(Resumed { follower, saved: None }) };
    let day_start = contents.state.orders.ledger.day_start().sequence;
    for (session, saved) in sessions.iter().zip(contents.sessions) {
        if let Some(saved) = saved
            && role.serves(session)
        {
            session.journal.set_recalled(saved.recalled);
            session.lock_state().restore(saved.state, day_start);
        }
    }
    Ok(Resumed { follower, saved: Some(contents.state) })
}

fn file_in(directory: &Path, sessions: &[Arc<Session>]) -> Checkpoint {
    let settings: Vec<_> = sessions.iter().map(|it| (&it.settings, it.seat.is_some())).collect();
    Checkpoint::new(directory.join("checkpoint"), format!("{settings:?}"))
}

/// Whether the checkpoint has all that this session needs. `last_day` is the first event of the
/// log's last trading day.
fn can_restore(
    session: &Session,
    contents: &Contents<SavedState>,
    role: &Role,
    last_day: Option<u64>,
) -> bool {
    // A backfill must end before the next day begins.
    let needs_backfill = contents.state.lacks_orders(session) && !session.is_unmarked();
    if needs_backfill && last_day > Some(contents.state.log.sequence) {
        return false;
    }
    match &contents.sessions[session.index] {
        Some(saved) if role.serves(session) => {
            session.lock_state().can_restore(&saved.state, session.is_unmarked())
        }
        _ => true,
    }
}

/// A gateway that accepts a checkpoint with an extreme number must get through the day, and report.
#[cfg(test)]
mod long {
    use rialto_engine::tests::forging::{Logs, no_number_causes_a_panic, scratch};
    use rialto_protocol::types::OrderRef;

    use super::*;
    use crate::journal::Journal;
    use crate::report::{Echo, Report};
    use crate::settings::{self, Version};
    use crate::wire::OutboundMessage;
    use crate::{encode, execution_reports, session};

    /// A gateway of one session, whose broker is away, at the end of the log.
    struct Gateway {
        follower: Follower,
        reports: ReportBuilder,
        is_resumed: bool,
    }

    impl Gateway {
        fn start(directory: &Path, logs: &Logs) -> Result<Self, ViewError> {
            let sessions = vec![session_in(directory)];
            let role = Role::order_entry();
            let Resumed { mut follower, saved } =
                resume(logs.events(), directory, &role, &sessions)?;
            let is_resumed = saved.is_some();
            let mut reports = ReportBuilder::new(execution_reports::Parts {
                saved: saved.unwrap_or_else(|| SavedState::new(directory.to_owned())),
                role,
                sessions,
                commands: logs.commands(),
                spill_directory: directory.to_owned(),
            });
            reports.set_replaying(true);
            follower.follow_orders(logs.events().committed(), &mut reports)?;
            reports.end_batch();
            Ok(Self { follower, reports, is_resumed })
        }

        /// Encodes the reports that wait, and the status of each order.
        fn report(&self, last_event: u64) {
            let session = &self.reports.sessions[0];
            session.recall_answers().unwrap();
            let encode = |report: &Report| {
                encode::write(report, Version::Fix44, &mut OutboundMessage::new(report.msg_type()));
            };
            while let Some(next) = session.lock_state().next_report() {
                encode(next.report);
            }
            let ledger = &self.reports.saved.orders.ledger;
            for record in (1..=last_event).filter_map(|event| ledger.find(OrderRef(event))) {
                let status = self.reports.responder(session).status(&record.order, Echo::new());
                encode(&Report::Execution(Box::new(status)));
            }
        }
    }

    fn session_in(directory: &Path) -> Arc<Session> {
        let table = "comp_id = 'ALFA'\nport = 'A1'\nnetworks = ['127.0.0.1/32']";
        let configured = rialto_text::toml::parse(table).unwrap();
        let (settings, policy) = settings::of_venue(&[configured]).unwrap().remove(0);
        let state = Arc::default();
        let journal = Journal::open(&directory.join("ALFA.journal"), Arc::clone(&state), 1 << 20);
        let (session, _) = Session::new(session::Parts {
            index: 0,
            settings,
            policy,
            state,
            journal: journal.unwrap(),
            seat: None,
            message_log: None,
            messages_per_second_max: 0,
        });
        Arc::new(session)
    }

    #[test]
    fn no_number_in_a_checkpoint_causes_a_panic() {
        let logs = Logs::of_scenario();
        let directory = scratch();
        let first = Gateway::start(directory.path(), &logs[0]).unwrap();
        first.reports.sessions[0].recall_answers().unwrap();
        save(&first.follower, &first.reports).unwrap();
        let file = file_in(directory.path(), &first.reports.sessions);
        let last_event = first.follower.view().sequence();
        drop(first);
        no_number_causes_a_panic(&file, &logs, |logs| {
            let gateway = Gateway::start(directory.path(), logs).ok();
            let resumed = gateway.filter(|gateway| gateway.is_resumed);
            resumed.inspect(|gateway| gateway.report(last_event)).is_some()
        });
    }
}
