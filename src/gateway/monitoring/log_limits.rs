//! Limits how many lines about participants the node's log gets per second. Otherwise anybody who
//! can connect could fill the operator's disk. Counters include the suppressed cases.

use rialto_net::RateLimit;
use rialto_protocol::types::Nanos;
use rialto_protocol::wire::soup::LoginReject;
use tracing::warn;

use crate::sessions::connection::{ClientConnection, LoginState};
use crate::sessions::refusal::Refusal;

/// One token bucket for each kind of line, so that one kind never suppresses another.
#[derive(Debug)]
pub(crate) struct LogLimits {
    /// Lines about connections without a login.
    before_login: LogLimit,
    /// Lines about sessions. The burst has room for the start of a day, when ten thousand
    /// participants log in.
    pub(crate) sessions: LogLimit,
    /// Errors that need an operator.
    pub(crate) alarms: LogLimit,
    /// Logins between two days, which clients repeat all night. Its rate is per minute.
    between_days: LogLimit,
}

/// The limit of one kind of line.
#[derive(Debug)]
pub(crate) struct LogLimit {
    limit: RateLimit,
    /// Lines suppressed since the last one that was written.
    left_out: u64,
}

impl LogLimits {
    /// At most some 30 MB per day about connections without a login.
    pub(crate) const fn new() -> Self {
        Self {
            before_login: LogLimit::new(1, 100),
            sessions: LogLimit::new(10, 20_000),
            alarms: LogLimit::new(1, 100),
            between_days: LogLimit::new(1, 100),
        }
    }

    /// The limit that applies to a line about `connection`.
    pub(crate) const fn about(&mut self, connection: &ClientConnection) -> &mut LogLimit {
        let is_up = matches!(connection.login, LoginState::Up { .. });
        if is_up { &mut self.sessions } else { &mut self.before_login }
    }

    /// Whether a line about a refused login may be written.
    pub(crate) fn has_room_for_refusal(&mut self, refusal: Refusal, now: Nanos) -> bool {
        if let Refusal::NoDay(_) = refusal {
            // A clock that is 60 times slower makes a rate per second one per minute.
            return self.between_days.has_room(Nanos(now.0 / 60));
        }
        match refusal.letter() {
            LoginReject::NotAuthorized => self.before_login.has_room(now),
            LoginReject::SessionNotAvailable => self.sessions.has_room(now),
        }
    }
}

impl LogLimit {
    const fn new(per_second: u64, burst: u64) -> Self {
        Self { limit: RateLimit::new(per_second, burst), left_out: 0 }
    }

    /// Whether another line may be written. The first line after suppressed ones is preceded by
    /// their number.
    pub(crate) fn has_room(&mut self, now: Nanos) -> bool {
        let has_room = self.limit.take(now);
        if !has_room {
            self.left_out += 1;
        } else if self.left_out > 0 {
            // Taken outside the macro, which does not evaluate its arguments if the line is
            // filtered out.
            let left_out = std::mem::take(&mut self.left_out);
            warn!(left_out, "similar lines suppressed");
        }
        has_room
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use tracing::info;

    use super::*;

    /// The log output of `code`.
    fn log_of(code: impl FnOnce()) -> String {
        let (log, writer) = std::io::pipe().unwrap();
        let subscriber =
            tracing_subscriber::fmt().with_ansi(false).with_writer(Mutex::new(writer)).finish();
        tracing::subscriber::with_default(subscriber, code);
        std::io::read_to_string(log).unwrap()
    }

    #[test]
    fn a_flood_of_refusals_gets_100_lines_then_one_per_second_and_a_count_of_the_rest() {
        let mut lines = LogLimits::new();
        let say = |lines: &mut LogLimits, count, now| {
            for _ in 0..count {
                if lines.before_login.has_room(now) {
                    info!("refused");
                }
            }
        };
        let log = log_of(|| say(&mut lines, 5_000, Nanos::from_secs(9)));
        assert_eq!(log.lines().count(), 100, "{log}");
        assert!(
            lines.sessions.has_room(Nanos::from_secs(9)),
            "each kind of line has its own limit"
        );
        let log = log_of(|| say(&mut lines, 5_000, Nanos::from_secs(10)));
        assert_eq!(log.lines().count(), 2, "{log}");
        assert!(log.contains("similar lines suppressed left_out=4900"), "{log}");
    }
}
