//! `rialto report status`: whether the database shows the present.

use std::path::PathBuf;
use std::process::ExitCode;
use std::thread;
use std::time::Duration;

use rialto_config::Config;
use rialto_config::venue::Program;
use rialto_control_plane::{ControlPlane, lags};
use rialto_event_store::{Cursor, LogTail, Place, Stall, TailState};
use rialto_reports::{Location, ReportError, Reports};
use rialto_runtime::counters::{CounterReader, Verdict};
use rialto_runtime::sys::clock::since_boot;
use serde_json::json;

use super::become_owner_of;
use super::database::Database;
use super::output::write_value;

/// Arguments of `rialto report status`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example:\n  \
    rialto report status --logs /var/lib/rialto --database /srv/report.db\n\n\
    Prints a JSON object. Exit status 2 means that the logs are not live, that the database has \
    events that they lack, or that a venue's reporter is more than 5 s behind them.")]
pub(crate) struct Args {
    /// The node's logs: the directory with commands/ and events/.
    #[arg(long, value_name = "DIR")]
    logs: PathBuf,
    #[command(flatten)]
    database: Database,
}

pub(crate) fn run(args: &Args) -> Result<ExitCode, ReportError> {
    let database = args.database.location()?;
    become_owner_of(&database);
    let mut reports = Reports::open(&database)?;
    let mut tail = ControlPlane::of_logs(&args.logs).logs()?;
    let state = tail.as_mut().map_or(TailState::Stalled(Stall::NoWriter), await_commit);
    // The database first, so that it cannot overtake the log.
    let cursor = reports.cursor()?;
    let stored = cursor.map_or(0, |cursor| cursor.sequence);
    let mut logged = None;
    let mut has_diverged = false;
    if let Some(tail) = tail {
        let mut events = tail.events();
        let place = cursor.map(|cursor| cursor.find(&events)).transpose()?;
        has_diverged = matches!(place, Some(Place::Diverged));
        events.seek(events.committed())?;
        logged = Some(Cursor::of(&events)?.map_or(0, |cursor| cursor.sequence));
    }
    let behind = logged.and_then(|logged| logged.checked_sub(stored)).filter(|_| !has_diverged);
    let reason = match state {
        _ if has_diverged => Some(
            "the database is of another history than the logs, as after a restore; keep it, and \
             fill a new one"
                .to_owned(),
        ),
        TailState::Live if behind.is_some() && is_behind(&database) => {
            Some("the reporter is more than 5 s behind the logs".to_owned())
        }
        TailState::Live => behind.is_none().then(|| "the logs end before the database".to_owned()),
        TailState::Stalled(stall) => Some(stall.to_string()),
        TailState::Replaced => Some("the node has just replaced its logs".to_owned()),
    };
    let live = reason.is_none();
    let status = json!({ "live": live, "reason": reason, "stored": stored, "behind": behind });
    write_value(&status, false)?;
    Ok(if live { ExitCode::SUCCESS } else { ExitCode::from(2) })
}

/// The configuration of the venue on this host, if its reporter fills this database.
fn venue_of(database: &Location) -> Option<Config> {
    let config = Config::load(&rialto_config::locate(None).ok()?).ok()?;
    let own: Location = config.venue()?.reporter.database.parse().ok()?;
    (own.to_string() == database.to_string()).then_some(config)
}

/// The logs of the venue on this host that fills this database, unless its cluster may have
/// committed more than they have.
pub(super) fn current_logs(database: &Location) -> Option<PathBuf> {
    let beside = || match database {
        Location::File(file) => Some(file.with_file_name("../logs")),
        Location::Server(_) => None,
    };
    let logs = venue_of(database).map(|config| config.logs().directory.clone()).or_else(beside)?;
    let counters = CounterReader::open(&logs).ok()?;
    let is_in_cluster = counters.counters().any(|(name, _)| name.starts_with("replica."));
    if is_in_cluster {
        let mut tail = ControlPlane::of_logs(&logs).logs().ok()??;
        if await_commit(&mut tail) != TailState::Live {
            return None;
        }
    }
    Some(logs)
}

/// Whether the reporter of a venue on this host fills this database, and does not show the present.
pub(super) fn is_behind(database: &Location) -> bool {
    let of_venue = || Some(venue_of(database)?.venue()?.state(Program::Reporter));
    let beside = match database {
        Location::File(file) => Some(file.with_file_name("")),
        Location::Server(_) => None,
    };
    let lag = of_venue().or(beside).and_then(|it| lags::read(&it, "reporter", since_boot()));
    lag.is_some_and(|it| it.verdict("reporter") != Verdict::Current)
}

/// The state after the node's next commit. Without one the logs are stalled within seconds.
fn await_commit(tail: &mut LogTail) -> TailState {
    let commands = tail.commands();
    let before = commands.committed();
    tail.first_state();
    loop {
        let state = tail.state_now();
        if state != TailState::Live || commands.committed() != before {
            return state;
        }
        thread::sleep(Duration::from_millis(20));
    }
}
