//! The gateway's checkpoint, from which a restart continues instead of reading the whole day.
//!
//! It has the reports that brokers may still lack. It is not used if a broker needs earlier ones,
//! as after the loss of a journal.

use std::path::Path;
use std::sync::Arc;

use rialto_event_store::LogTail;
use rialto_event_store::checkpoint::Checkpoint;
use rialto_market_data::views::{Follower, ViewError};

use crate::execution_reports::ReportBuilder;
use crate::journal::Recalled;
use crate::session::Session;
use crate::session_state;

/// With `None` for the sessions of the other follower.
type Saved = (ReportBuilder, Vec<Option<(Option<Recalled>, session_state::Saved)>>);

/// Writes a checkpoint if one is due.
pub(crate) fn write(follower: &Follower, reports: &ReportBuilder) -> Result<(), ViewError> {
    // These sessions get no reports any more.
    let has_left = |session: &Arc<Session>| session.is_removed() || session.is_deposed();
    let sessions = &reports.sessions;
    if !follower.is_checkpoint_due() || reports.is_within_command || sessions.iter().any(has_left) {
        return Ok(());
    }
    let save = |session: &Arc<Session>| {
        reports
            .serves(session)
            .then(|| (session.journal.recalled(), session.session_state().save()))
    };
    follower.checkpoint(&(reports, sessions.iter().map(save).collect::<Vec<_>>()))
}

/// Returns a follower that writes checkpoints to `directory`. If it continues from one, the
/// sessions are restored, and the rest of the state is returned.
pub(crate) fn resume(
    tail: &LogTail,
    directory: &Path,
    sessions: &[Arc<Session>],
) -> Result<(Follower, Option<ReportBuilder>), ViewError> {
    let terms: Vec<_> = sessions.iter().map(|it| (&it.settings, it.seat.is_some())).collect();
    let file = Checkpoint::new(directory.join("checkpoint"), format!("{terms:?}"));
    let last_day = tail.events().days_back().next().map(|(frame, _)| frame.first_sequence);
    let (follower, saved) =
        Follower::resume_orders(tail.events(), file, |(reports, all): &Saved| {
            reports.tell_kinds(sessions);
            // A backfill must end before the next day begins.
            let is_too_late = last_day > Some(reports.sequence);
            let (lacking, _) = sessions.iter().zip(all).find(|(session, saved)| {
                is_too_late && reports.lacks_orders(session) && !session.is_unmarked()
                    || saved.as_ref().filter(|_| reports.serves(session)).is_some_and(
                        |(_, saved)| {
                            !session.session_state().can_restore(saved, session.is_unmarked())
                        },
                    )
            })?;
            Some(format!("{} needs reports that it lacks", lacking.settings.comp_id))
        })?;
    let Some((reports, saved)) = saved else { return Ok((follower, None)) };
    for (session, saved) in sessions.iter().zip(saved).filter(|(it, _)| reports.serves(it)) {
        let Some((recalled, saved)) = saved else { continue };
        session.journal.set_recalled(recalled);
        session.session_state().restore(saved, reports.ledger.day().0);
    }
    Ok((follower, Some(reports.restored(sessions.to_vec(), tail.commands()))))
}
