//! Keeps brokers out of a trading day that should have ended while no node led, because its end
//! would cancel their first orders. The companion `days` ends and starts days, and its status says
//! when the next of these steps is due.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use rialto_config::Config;
use rialto_config::venue::Program;
use rialto_protocol::types::{Nanos, SessionId};
use rialto_runtime::agent::{Progress, real_time};
use rialto_runtime::deadlines::OVERDUE_DAY;
use tracing::error;

use crate::monitoring::health::read_status;

const READ_INTERVAL: Duration = Duration::from_millis(50);
/// A session id as a number, divided by this, is its date.
const SESSIONS_PER_DATE: u64 = 10_000;

/// Tells the gateways whether a day is overdue. A follower does so all the time, because its
/// gateways may serve before this thread learns of the election.
#[derive(Debug)]
pub(crate) struct OverdueDay {
    /// `None` if no companion ends this node's days.
    status_file: Option<PathBuf>,
    progress: Option<Arc<Progress>>,
    days: Days,
    read_at: Option<Instant>,
    /// Since when the node has led with an overdue day.
    waits_since: Option<Instant>,
    /// The last term in which logins were let in.
    opened_term: Option<u32>,
}

/// The last trading day, in the log and in the companion's status. Session id 0 means none.
#[derive(Debug, Default)]
struct Days {
    session_at_start: u64,
    session: u64,
    /// The last session that the companion has read.
    session_of_status: u64,
    /// When it ends that day or starts the next, in seconds since 1970; 0 = never.
    step_s: u64,
}

impl Days {
    fn is_overdue(&self, now: Nanos) -> bool {
        if self.session_of_status == self.session {
            return (1..=now.second()).contains(&self.step_s);
        }
        // The companion has not judged this day yet. Only a date from before the start can be old.
        self.session / SESSIONS_PER_DATE == self.session_at_start / SESSIONS_PER_DATE
    }
}

fn number(session: SessionId) -> u64 {
    session.to_string().parse().unwrap_or(0)
}

impl OverdueDay {
    pub(crate) fn new(config: &Config, last_session: Option<SessionId>) -> Self {
        let venue = config.venue().filter(|venue| venue.runs(Program::Days));
        let session = last_session.map_or(0, number);
        Self {
            status_file: venue.map(|venue| venue.status_file(Program::Days)),
            progress: None,
            days: Days { session_at_start: session, session, ..Days::default() },
            read_at: None,
            waits_since: None,
            opened_term: None,
        }
    }

    /// Gives the gateways their first answer, before they run.
    pub(crate) fn tell_gateways(&mut self, progress: Arc<Progress>) {
        self.progress = Some(progress);
        self.poll(None);
    }

    pub(crate) fn note_day(&mut self, session: SessionId) {
        self.days.session = number(session);
    }

    /// Whether brokers wait. `term` is the term that the node leads, if any.
    pub(crate) fn holds_logins(&self, term: Option<u32>) -> bool {
        self.status_file.is_some() && term.is_some() && term != self.opened_term
    }

    pub(crate) fn poll(&mut self, term: Option<u32>) {
        if term.is_some() && term == self.opened_term {
            return;
        }
        self.read_status();
        let mut is_overdue = self.status_file.is_some() && self.days.is_overdue(real_time());
        if term.is_none() {
            self.waits_since = None;
        } else if !is_overdue || self.has_waited_too_long() {
            is_overdue = false;
            self.waits_since = None;
            self.opened_term = term;
        }
        if let Some(progress) = &self.progress {
            progress.is_day_overdue.store(is_overdue, Ordering::Release);
        }
    }

    fn read_status(&mut self) {
        let Some(file) = &self.status_file else { return };
        if self.read_at.is_some_and(|at| at.elapsed() < READ_INTERVAL) {
            return;
        }
        self.read_at = Some(Instant::now());
        let status = read_status(file).unwrap_or_default();
        self.days.session_of_status = status.get("day_session").copied().unwrap_or(0);
        self.days.step_s = status.get("day_step_s").copied().unwrap_or(0);
    }

    fn has_waited_too_long(&mut self) -> bool {
        let waited = self.waits_since.get_or_insert_with(Instant::now).elapsed();
        let is_too_long = waited >= OVERDUE_DAY.duration();
        if is_too_long {
            error!(
                "a trading day may be overdue, but the companion `days` has not ended or started \
                 it: brokers can log in now, and a late end cancels their day orders; run \
                 `rialto doctor`"
            );
        }
        is_too_long
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MONDAY: u64 = 2_611_230_001;
    const TUESDAY: u64 = 2_611_240_001;

    #[test]
    fn a_day_is_overdue_from_its_step_on_and_while_an_old_one_is_not_judged() {
        for (case, session, session_of_status, step_s, is_overdue) in [
            ("the end is ahead", MONDAY, MONDAY, 101, false),
            ("the end is due", MONDAY, MONDAY, 100, true),
            ("an operator has ended it", MONDAY, MONDAY, 0, false),
            ("no status", MONDAY, 0, 0, true),
            ("the status is of a lost history", MONDAY, TUESDAY, 101, true),
            ("a new session after a loss", MONDAY + 1, MONDAY, 101, true),
            ("the next day has started", TUESDAY, MONDAY, 100, false),
        ] {
            let days = Days { session_at_start: MONDAY, session, session_of_status, step_s };
            assert_eq!(days.is_overdue(Nanos::from_secs(100)), is_overdue, "{case}");
        }
        assert!(!Days::default().is_overdue(Nanos::from_secs(100)), "an empty log");
    }
}
