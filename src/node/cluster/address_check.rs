//! Keeps a node from taking a service address at which another venue answers, such as the hosts
//! that a restore has replaced.
//!
//! A server there is a foreign one if this node has seen no leader of its own cluster serve
//! lately. In a failover it may be a deposed leader, for which nobody must wait.

use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use std::{io, thread};

use rialto_config::Config;
use rialto_protocol::types::Nanos;

/// The address is on a network of this host.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(300);
const INTERVAL: Duration = Duration::from_millis(500);
/// Longer than a deposed leader's lease of the address.
const FOREIGN_AFTER: Nanos = Nanos::from_secs(6);
/// After an outage of this length another venue may have been restored.
const OUTAGE: Nanos = Nanos::from_secs(10);
/// A finding holds for this time.
const FRESH: Nanos = Nanos::from_secs(2);

/// The guard of a service address.
#[derive(Debug, Default)]
pub struct AddressCheck {
    addresses: Vec<SocketAddr>,
    /// Shared with a thread that connects until nothing answers, or this is dropped.
    has_answered: Arc<AtomicBool>,
    /// Since when the address has answered while this cluster's leader served nobody.
    foreign_since: Option<Nanos>,
    is_foreign: bool,
    /// When a leader of this cluster last served, or the node started.
    served_at: Option<Nanos>,
    /// A leader that was paused believes for a moment that it serves, so an outage ends later.
    outage_until: Nanos,
    /// Until this time, the last probe is fresh.
    probed_until: Nanos,
    /// The simulator has no thread, so this holds the thread's share of `has_answered`.
    simulated: Option<Arc<AtomicBool>>,
}

impl AddressCheck {
    pub(super) fn start(config: &Config) -> io::Result<Self> {
        let venue = config.venue().filter(|it| it.address.is_some() && config.service().is_some());
        let addresses = venue.iter().flat_map(|it| it.probes()).map(SocketAddr::from).collect();
        let mut check = Self { addresses, ..Self::default() };
        check.probe()?;
        // On loopback a paused leader answers for ever, and nobody can take an address in use.
        check.addresses.retain(|address| !address.ip().is_loopback());
        Ok(check)
    }

    /// A check that gets its answers from the simulator.
    #[must_use]
    pub fn simulated() -> Self {
        let check = Self::default();
        Self { simulated: Some(Arc::clone(&check.has_answered)), ..check }
    }

    /// The result of a simulated connection.
    pub(super) fn answer(&mut self, is_taken: bool) {
        match &self.simulated {
            Some(flag) if is_taken => flag.store(true, Ordering::Relaxed),
            Some(flag) if Arc::strong_count(flag) > 1 => self.simulated = Some(Arc::default()),
            _ => {}
        }
    }

    /// Starts a thread that connects to the address for as long as something answers.
    fn probe(&mut self) -> io::Result<()> {
        if self.simulated.is_some() {
            self.has_answered = Arc::default();
            self.simulated = Some(Arc::clone(&self.has_answered));
        }
        if self.addresses.is_empty() {
            return Ok(());
        }
        let addresses = self.addresses.clone();
        self.has_answered = Arc::default();
        let is_taken = Arc::clone(&self.has_answered);
        thread::Builder::new().name("address-check".to_owned()).spawn(move || {
            while Arc::strong_count(&is_taken) > 1
                && addresses
                    .iter()
                    .any(|at| TcpStream::connect_timeout(at, CONNECT_TIMEOUT).is_ok())
            {
                is_taken.store(true, Ordering::Relaxed);
                thread::sleep(INTERVAL);
            }
        })?;
        Ok(())
    }

    /// Whether a node that is elected may take the address. After an outage it probes first.
    pub(super) fn may_take(&mut self, now: Nanos) -> bool {
        self.note_time(now);
        if self.is_free() && (self.probed_until..self.outage_until).contains(&now) {
            self.probed_until = now.after(FRESH);
            return self.probe().is_ok() && self.is_free();
        }
        self.is_free()
    }

    /// Notices an outage: no leader of this cluster has served for [`OUTAGE`].
    fn note_time(&mut self, now: Nanos) {
        if now.since(*self.served_at.get_or_insert(now)) >= OUTAGE {
            self.outage_until = now.after(FRESH);
        }
    }

    /// Notes that a leader of this cluster serves: the address is its own.
    pub(super) fn note_served(&mut self, now: Nanos) {
        self.note_time(now);
        self.served_at = Some(now);
        self.foreign_since = None;
        if !self.is_free() {
            // Without this share of its flag, the probing thread ends.
            self.has_answered = Arc::default();
            self.is_foreign = false;
        }
    }

    /// Notes whether this cluster has a leader that does not serve. If the address goes on
    /// answering meanwhile, it never counts as free again, not even in the other's failover.
    pub(super) fn note_unserved(&mut self, now: Nanos, leader_waits: bool) {
        self.note_time(now);
        if leader_waits && self.is_taken() {
            let since = *self.foreign_since.get_or_insert(now);
            self.is_foreign |= now.since(since) >= FOREIGN_AFTER;
        } else {
            self.foreign_since = None;
        }
    }

    /// Whether the thread has ended, because nothing answers.
    fn is_free(&self) -> bool {
        !self.is_foreign && Arc::strong_count(&self.has_answered) == 1
    }

    /// Whether another server has answered at the address, and may still have it.
    pub(super) fn is_taken(&self) -> bool {
        !self.is_free() && self.has_answered.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_running_node_probes_again_after_an_outage_and_not_in_a_failover() {
        let other_venue = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        for (served, elected, expected) in
            [(&[1, 9][..], 12, true), (&[1, 9], 19, false), (&[1, 60], 61, false)]
        {
            let mut check = AddressCheck {
                addresses: vec![other_venue.local_addr().unwrap()],
                ..<_>::default()
            };
            for at in served {
                check.note_served(Nanos::from_secs(*at));
            }
            assert_eq!(check.may_take(Nanos::from_secs(elected)), expected, "at {elected} s");
        }
    }

    #[test]
    fn an_address_that_another_venue_has_held_is_not_taken_in_its_failover() {
        for (seconds, leader_waits, expected) in
            [(3, true, true), (60, false, true), (6, true, false)]
        {
            let mut check = AddressCheck::default();
            let thread = Arc::clone(&check.has_answered);
            thread.store(true, Ordering::Relaxed);
            for at in 0..=seconds {
                check.note_unserved(Nanos::from_secs(at), leader_waits);
            }
            assert!(check.is_taken());
            drop(thread);
            assert_eq!(check.is_free(), expected, "{seconds} s");
        }
    }
}
