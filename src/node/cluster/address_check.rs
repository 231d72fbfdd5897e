//! Keeps a node from taking a service address at which another venue answers, such as the hosts
//! that a restore has replaced.
//!
//! Whoever answers there is a stranger as long as this node has seen no leader of its own cluster
//! serve. Later it may be a deposed leader, for which a failover must not wait.

use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use std::{io, thread};

use rialto_config::Config;
use rialto_config::venue::Endpoint;
use rialto_protocol::types::Nanos;

/// The address is on a network of this host.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(300);
const INTERVAL: Duration = Duration::from_millis(500);
/// Longer than a deposed leader's lease of the address.
const FOREIGN_AFTER: Nanos = Nanos::from_secs(6);

/// A thread that connects to the address until nothing answers, or this is dropped.
#[derive(Debug, Default)]
pub(crate) struct AddressCheck {
    has_answered: Arc<AtomicBool>,
    /// Since when the address has answered while this cluster's leader served nobody.
    foreign_since: Option<Nanos>,
    is_foreign: bool,
}

impl AddressCheck {
    pub(super) fn start(config: &Config) -> io::Result<Self> {
        let check = Self::default();
        let venue = config.venue().filter(|it| it.address.is_some() && config.service().is_some());
        if let Some(venue) = venue {
            let address = SocketAddr::from(venue.public(Endpoint::OrderEntry));
            let is_taken = Arc::clone(&check.has_answered);
            thread::Builder::new().name("address-check".to_owned()).spawn(move || {
                while Arc::strong_count(&is_taken) > 1
                    && TcpStream::connect_timeout(&address, CONNECT_TIMEOUT).is_ok()
                {
                    is_taken.store(true, Ordering::Relaxed);
                    thread::sleep(INTERVAL);
                }
            })?;
        }
        Ok(check)
    }

    /// Notes whether this cluster has a leader that does not serve. If the address goes on
    /// answering meanwhile, it never counts as free again, not even in the other's failover.
    pub(super) fn note(&mut self, now: Nanos, leader_waits: bool) {
        self.foreign_since =
            self.foreign_since.or(Some(now)).filter(|_| leader_waits && self.is_taken());
        self.is_foreign |=
            self.foreign_since.is_some_and(|since| now.since(since) >= FOREIGN_AFTER);
    }

    /// Whether the thread has ended, because nothing answers.
    pub(super) fn is_free(&self) -> bool {
        !self.is_foreign && Arc::strong_count(&self.has_answered) == 1
    }

    pub(super) fn is_taken(&self) -> bool {
        !self.is_free() && self.has_answered.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_that_another_venue_has_held_is_not_taken_in_its_failover() {
        for (seconds, leader_waits, expected) in
            [(3, true, true), (60, false, true), (6, true, false)]
        {
            let mut check = AddressCheck::default();
            let thread = Arc::clone(&check.has_answered);
            thread.store(true, Ordering::Relaxed);
            (0..=seconds).for_each(|at| check.note(Nanos::from_secs(at), leader_waits));
            assert!(check.is_taken());
            drop(thread);
            assert_eq!(check.is_free(), expected, "{seconds} s");
        }
    }
}
