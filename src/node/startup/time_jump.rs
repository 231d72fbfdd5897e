//! Guards the log against a start with a wrong clock. Log time never goes back, so a jump that the
//! calendar does not explain, or without one a jump of over 30 days, waits until an operator has
//! confirmed the date.

use std::path::{Path, PathBuf};
use std::{fs, io};

use rialto_config::Config;
use rialto_consensus::JumpLimit;
use rialto_control_plane::files::write_private;
use rialto_engine::Engine;
use rialto_protocol::types::{Date, Nanos};

use crate::NodeError;
use crate::administration::exchange::{calendar_in, rows_of};
use crate::startup::days::zone_in;

/// A venue may be stopped this much longer than its longest closure.
const MARGIN: Nanos = Nanos::from_secs(86_400);
/// The longest stop of a node without a calendar.
const STOP_MAX: Nanos = Nanos::from_secs(30 * 86_400);
/// The greatest difference between a time zone and UTC.
const ZONE_MAX: Nanos = Nanos::from_secs(14 * 3_600);

pub(crate) const CONFIRM: &str = "run `rialto cluster confirm-date` with today's date";

pub(crate) fn confirmation_file(config: &Config) -> PathBuf {
    config.control().directory.join("confirmed-time")
}

/// The time that an operator has last confirmed; 0 = none.
pub(crate) fn confirmed(file: &Path) -> Nanos {
    Nanos(fs::read_to_string(file).ok().and_then(|text| text.trim().parse().ok()).unwrap_or(0))
}

/// Records an operator's word that it is `today`, in any time zone.
///
/// # Errors
/// The clock, which shows `now`, has another date; or the file cannot be written.
pub fn confirm_date(config: &Config, today: Date, now: Nanos) -> io::Result<()> {
    if !(Date::of(now.since(ZONE_MAX))..=Date::of(now.after(ZONE_MAX))).contains(&today) {
        return Err(io::Error::other(format!(
            "this host's clock shows {} in UTC, not {today}, so nothing was confirmed: correct \
             the clock",
            Date::of(now)
        )));
    }
    write_private(&confirmation_file(config), format!("{}\n", now.0).as_bytes())
}

/// The limit for a log that ends at `last`. An empty log has none.
pub(crate) fn limit(config: &Config, engine: &Engine, last: Nanos) -> JumpLimit {
    let longest = match calendar_in(&rows_of(engine)) {
        Some(calendar) => Some(calendar.longest_closure(last, &zone_in(engine)).after(MARGIN)),
        None => (last != Nanos::ZERO).then_some(STOP_MAX),
    };
    JumpLimit { longest, confirmed: confirmed(&confirmation_file(config)) }
}

/// Fails if the log, which ends at `last`, must not continue at `now`.
pub(crate) fn check(
    config: &Config,
    engine: &Engine,
    (last, now): (Nanos, Nanos),
    remedy: &'static str,
) -> Result<(), NodeError> {
    if limit(config, engine, last).allows(last, now) {
        return Ok(());
    }
    Err(NodeError::ClockJump { last: Date::of(last), now: Date::of(now), remedy })
}
