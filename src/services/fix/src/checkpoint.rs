//! The gateway's checkpoint, from which a restart continues instead of reading the whole day.
//!
//! It has the reports that brokers may still lack. It is not used if a broker needs earlier ones,
//! as after the loss of a journal.

use std::path::Path;
use std::sync::Arc;

use rialto_event_store::LogTail;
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
    let save = |session: &Arc<Session>| {
        let recalled = session.journal.save_recall_position();
        SavedSession { recalled, state: session.lock_state().save() }
    };
    let sessions = reports.sessions.iter().map(|it| reports.role.serves(it).then(|| save(it)));
    follower.checkpoint(&Contents { state: &reports.saved, sessions: sessions.collect() })
}

/// Continues from the checkpoint in `directory` if it is usable, and restores the sessions that
/// `role` serves.
pub(crate) fn resume(
    tail: &LogTail,
    directory: &Path,
    role: &Role,
    sessions: &[Arc<Session>],
) -> Result<Resumed, ViewError> {
    let settings: Vec<_> = sessions.iter().map(|it| (&it.settings, it.seat.is_some())).collect();
    let file = Checkpoint::new(directory.join("checkpoint"), format!("{settings:?}"));
    let last_day = tail.events().days_back().next().map(|(frame, _)| frame.first_sequence);
    let objection = |contents: &Contents<SavedState>| {
        let count = sessions.len();
        if contents.sessions.len() != count || !contents.state.fits_sessions(count) {
            return Some("it is damaged: it names other sessions than its settings".to_owned());
        }
        // The kind of its port decides which role serves a session.
        contents.state.tell_port_kinds(sessions);
        let lacking = sessions.iter().find(|it| !can_restore(it, contents, role, last_day))?;
        Some(format!("{} needs reports that it lacks", lacking.settings.comp_id))
    };
    let (follower, contents) = Follower::resume_orders(tail.events(), file, objection)?;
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
