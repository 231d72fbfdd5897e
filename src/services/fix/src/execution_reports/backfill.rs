//! Reads the orders that were skipped for a session before its first logon.
//!
//! That logon waits for the backfill, so a session that is served never lacks an order. A gateway
//! that stands by learns of it from the session's first mark, and backfills on a thread.

use std::error::Error;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use rialto_broker::trail::BATCH_BYTES;
use rialto_market_data::views::Follower;
use rialto_protocol::types::Position;
use rialto_runtime::sync::lock;

use super::roles::BackfillRole;
use super::{Parts, ReportBuilder, Role, SavedState};
use crate::log_follower::LogFollower;
use crate::session::Session;

/// Polling interval while the main follower is within a command, or behind the backfill.
const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// Reads what the session with this index lacks, in a time that grows with the day's log. `main`
/// is the session's follower.
pub(crate) fn backfill(main: &LogFollower, session_index: usize) {
    let session = Arc::clone(&main.lock().reports.sessions[session_index]);
    let _only_backfill = lock(&session.backfill);
    let Some(reports) = begin(main, &session) else { return };
    let comp_id = &session.settings.comp_id;
    tracing::info!("{comp_id}: reading the day's orders for its first logon");
    let Err(error) = catch_up(reports, main, &session) else { return };
    match &session.seat {
        Some(seat) if !session.is_unmarked() => seat.read_again(),
        _ => {
            tracing::error!(
                "{comp_id}: {error}; the session gets no reports of orders from before its logon"
            );
            main.lock().reports.attend(&session);
        }
    }
}

/// Returns the builder for a backfill, or `None` if none is needed or possible now.
fn begin(main: &LogFollower, session: &Session) -> Option<ReportBuilder> {
    let commands = main.commands();
    let mut market = main.lock();
    if !market.reports.saved.lacks_orders(session) || session.access.verifier().is_none() {
        market.reports.attend(session);
        return None;
    }
    let reports = &market.reports;
    // Without a port the main follower has yet to read its definition, and the caller tries again.
    let port = reports.saved.reference.port_of(session)?;
    let mut saved = SavedState::new(reports.spill_directory.clone());
    saved.log = reports.saved.log.rewound();
    // A drop copy also gets the orders from before its port was defined.
    saved.reference.ports.insert(session.index, port);
    let mut builder = ReportBuilder::new(Parts {
        saved,
        role: Role::Backfill(BackfillRole { session_index: session.index }),
        sessions: reports.sessions.clone(),
        commands,
        spill_directory: reports.spill_directory.clone(),
    });
    builder.set_replaying(true);
    builder.share_details_of(reports);

    let last_reported = session.last_reported().filter(|_| !session.is_unmarked());
    let mut state = session.lock_state();
    // This empties the outbox: a checkpoint may have the reports of a backfill that did not end.
    state.stand_by(reports.saved.log.sequence);
    state.stand_by(last_reported.unwrap_or(market.day_start()));
    Some(builder)
}

/// Reads the date up to the main follower's position, and hands the orders over to it. Only the
/// last batch is read under the lock of the market state, for which other sessions wait.
fn catch_up(
    mut reports: ReportBuilder,
    main: &LogFollower,
    session: &Session,
) -> Result<(), Box<dyn Error>> {
    let mut log = main.lock().events().clone();
    // A bust can name an order of any trading day of the date.
    log.seek(log.last_date().ok_or("the event log lacks the day's beginning")?.start)?;
    let mut follower = Follower::of_orders(log);
    loop {
        let mut market = main.lock();
        let position = follower.events().position();
        let end = market.events().position();
        if !market.reports.saved.lacks_orders(session) {
            // A new date has begun.
            return Ok(());
        } else if market.reports.is_within_command() || position > end {
            drop(market);
            thread::sleep(POLL_INTERVAL);
        } else if end > position.plus(BATCH_BYTES) {
            drop(market);
            read_to(end, &mut reports, &mut follower)?;
        } else {
            read_to(end, &mut reports, &mut follower)?;
            market.reports.saved.orders.adopt(reports.saved.orders);
            market.reports.attend(session);
            return Ok(());
        }
    }
}

fn read_to(
    end: Position,
    reports: &mut ReportBuilder,
    follower: &mut Follower,
) -> Result<(), Box<dyn Error>> {
    while follower.events().position() < end {
        follower.follow_orders(end, reports)?;
        reports.end_batch();
    }
    reports.saved.orders.ledger.spill_now(|_| true)
}
