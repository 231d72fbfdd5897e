//! Decides whether a login attempt may be checked: back-off after wrong secrets, and the networks
//! from which each port may log in.
//!
//! There are two back-offs. One is per pair of source address and port, so that wrong secrets from
//! one address do not lock out the port's owner at another. The other is per source address for all
//! ports, against attackers that try one port name after another. This module knows no secrets and
//! sends nothing.

use std::net::Ipv4Addr;
use std::sync::Arc;

use rialto_net::{Lasting, PortNetworks, Rate, Recent};
use rialto_protocol::types::{Nanos, PortName};
use rialto_runtime::agent::Watch;

use super::connection::ClientConnection;

/// Login attempts of the recent past, and the ports' networks.
#[derive(Debug)]
pub(crate) struct LoginGuard {
    networks: Arc<PortNetworks>,
    watch: Option<Watch<PortNetworks>>,
    /// Wrong secrets, by source address and port.
    failures: Recent<Failures>,
    /// Wrong secrets for all ports together, by source address.
    source_buckets: Recent<SourceBucket>,
}

/// Wrong secrets of one source address for one port, and the end of the wait that they caused.
#[derive(Clone, Copy, Debug, Default)]
struct Failures {
    count: u32,
    not_before: Nanos,
}

/// The token bucket for wrong secrets of one source address.
#[derive(Clone, Copy, Debug, Default)]
struct SourceBucket {
    /// When the bucket is full again.
    full_at: Nanos,
}

impl Lasting for Failures {
    fn until(&self) -> Nanos {
        if self.count == 0 { Nanos::ZERO } else { self.not_before.after(MEMORY) }
    }
}

impl Lasting for SourceBucket {
    fn until(&self) -> Nanos {
        self.full_at
    }
}

/// Wrong secrets from one source for one port at which the first wait begins.
const FREE_FAILURES: u32 = 3;
/// The first wait. Each further wrong secret doubles it, [`WAIT_DOUBLINGS_MAX`] times at most.
const WAIT_MIN: Nanos = Nanos::SECOND;
const WAIT_DOUBLINGS_MAX: u32 = 6;
/// Wrong secrets are forgotten this long after the last wait ended.
const MEMORY: Nanos = Nanos::from_secs(600);
/// Wrong secrets that one source may send for all ports together: 1 per second, 256 at once.
const SOURCE_FAILURES: Rate = Rate::new(1, 256);
/// Capacity of each table: pairs of source and port, and sources.
const REMEMBERED_MAX: usize = 4_096;

impl LoginGuard {
    /// Takes the ports' networks, and each later change of them, from `watch`. Without `watch`,
    /// ports may log in from any address.
    pub(crate) fn new(watch: Option<Watch<PortNetworks>>) -> Self {
        Self {
            networks: Arc::default(),
            watch,
            failures: Recent::new(REMEMBERED_MAX),
            source_buckets: Recent::new(REMEMBERED_MAX),
        }
    }

    /// Takes over a change of the ports' networks, if there is one; returns whether there was.
    #[inline]
    pub(crate) fn refresh_networks(&mut self) -> bool {
        let Some(changed) = self.watch.as_mut().and_then(Watch::changed) else { return false };
        self.networks = changed;
        true
    }

    /// Whether `port` may log in over `connection`.
    pub(crate) fn permits(&self, port: PortName, connection: &ClientConnection) -> bool {
        self.networks.permit(port, *connection.peer.ip())
            || connection.socket.is_tcp() && self.networks.is_companion(port, connection.peer)
    }

    /// Whether any port may log in from `source`.
    pub(crate) fn permits_any(&self, source: Ipv4Addr) -> bool {
        self.networks.let_in(source)
    }

    /// The time until a secret for `port` from `source` is checked, after too many wrong ones.
    pub(crate) fn back_off(&self, port: PortName, source: Ipv4Addr, now: Nanos) -> Option<Nanos> {
        let last = self.failures.get(key(port, source)).copied().unwrap_or_default();
        // A copy, because only a wrong secret takes a token.
        let mut bucket = self.source_buckets.get(source_key(source)).copied().unwrap_or_default();
        if now < last.not_before {
            Some(last.not_before.since(now))
        } else if !SOURCE_FAILURES.take(&mut bucket.full_at, now) {
            // The source's bucket refills at one secret per second.
            Some(Nanos::SECOND)
        } else {
            None
        }
    }

    /// Counts a wrong secret for `port` from `source`.
    pub(crate) fn note_failure(&mut self, port: PortName, source: Ipv4Addr, now: Nanos) {
        SOURCE_FAILURES.take(&mut self.source_buckets.entry(source_key(source)).full_at, now);
        let failures = self.failures.entry(key(port, source));
        if now >= failures.until() {
            *failures = Failures::default();
        }
        failures.count = failures.count.saturating_add(1);
        let doublings = failures.count.checked_sub(FREE_FAILURES);
        failures.not_before = match doublings {
            None => now,
            Some(doublings) => now.after(Nanos(WAIT_MIN.0 << doublings.min(WAIT_DOUBLINGS_MAX))),
        };
    }

    /// Forgets the wrong secrets for `port` from `source`, because a correct one arrived.
    pub(crate) fn note_success(&mut self, port: PortName, source: Ipv4Addr) {
        if self.failures.get(key(port, source)).is_some() {
            *self.failures.entry(key(port, source)) = Failures::default();
        }
    }
}

fn key(port: PortName, source: Ipv4Addr) -> u128 {
    let mut bytes = [0; 16];
    bytes[2..8].copy_from_slice(&port.upper().0);
    u128::from_be_bytes(bytes) | source_key(source)
}

fn source_key(source: Ipv4Addr) -> u128 {
    u128::from(source.to_bits())
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: Nanos = Nanos::from_secs(1_000_000);
    const OWNER: Ipv4Addr = Ipv4Addr::new(10, 9, 0, 2);
    const GUESSER: Ipv4Addr = Ipv4Addr::new(10, 9, 0, 66);

    fn name(text: &str) -> PortName {
        PortName::new(text).unwrap()
    }

    fn after(seconds: u64) -> Nanos {
        START.after(Nanos::from_secs(seconds))
    }

    /// Number of secrets checked within `seconds`, if a client sends a wrong one every 10 ms.
    fn guesses(login_guard: &mut LoginGuard, port: PortName, seconds: u64) -> usize {
        let checked = (0..seconds * 100).filter(|centis| {
            let now = START.after(Nanos::from_millis(centis * 10));
            let is_checked = login_guard.back_off(port, GUESSER, now).is_none();
            if is_checked {
                login_guard.note_failure(port, GUESSER, now);
            }
            is_checked
        });
        checked.count()
    }

    #[test]
    fn each_wrong_secret_doubles_the_wait_of_its_source_only() {
        let mut login_guard = LoginGuard::new(None);
        let port = name("BRKR01");
        // Checked at 0, 0 and 0 s, then at 1, 3, 7, 15, 31 and 63 s, then every 64 s.
        assert_eq!(guesses(&mut login_guard, port, 60), 8);
        // Secrets arrive every 10 ms, so each wait begins up to 10 ms after the previous one ended.
        let wait = Some(Nanos::from_millis(3_020));
        assert_eq!(login_guard.back_off(port, GUESSER, after(60)), wait);
        assert_eq!(login_guard.back_off(port, OWNER, after(60)), None);
        assert_eq!(login_guard.back_off(name("BRKR02"), GUESSER, after(60)), None);
        // Port names are case-insensitive.
        assert_eq!(login_guard.back_off(name("brkr01"), GUESSER, after(60)), wait);
        assert!(guesses(&mut LoginGuard::new(None), port, 3_600) < 70);
    }

    #[test]
    fn a_correct_secret_or_enough_time_resets_the_back_off() {
        let mut login_guard = LoginGuard::new(None);
        let port = name("BRKR01");
        guesses(&mut login_guard, port, 2);
        login_guard.note_success(port, GUESSER);
        assert_eq!(guesses(&mut login_guard, port, 1), 3);
        let later = after(2_000);
        login_guard.note_failure(port, GUESSER, later);
        assert_eq!(login_guard.back_off(port, GUESSER, later), None);
    }

    #[test]
    fn a_source_that_tries_many_port_names_is_limited_too() {
        let mut login_guard = LoginGuard::new(None);
        let mut checked = 0;
        for number in 0..10_000 {
            let port = name(&format!("P{number:05}"));
            if login_guard.back_off(port, GUESSER, START).is_none() {
                login_guard.note_failure(port, GUESSER, START);
                checked += 1;
            }
        }
        assert_eq!(checked, 256);
        assert_eq!(login_guard.back_off(name("P00999"), OWNER, START), None);
        assert_eq!(login_guard.back_off(name("P00999"), GUESSER, after(2)), None);
    }
}
