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

/// The address is on a network of this host.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(300);
const INTERVAL: Duration = Duration::from_millis(500);

/// A thread that connects to the address until nothing answers, or this is dropped.
#[derive(Debug, Default)]
pub(crate) struct AddressCheck(Arc<AtomicBool>);

impl AddressCheck {
    pub(super) fn start(config: &Config) -> io::Result<Self> {
        let check = Self::default();
        let venue = config.venue().filter(|it| it.address.is_some() && config.service().is_some());
        if let Some(venue) = venue {
            let address = SocketAddr::from(venue.public(Endpoint::OrderEntry));
            let is_taken = Arc::clone(&check.0);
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

    /// Whether the thread has ended, because nothing answers.
    pub(super) fn is_free(&self) -> bool {
        Arc::strong_count(&self.0) == 1
    }

    pub(super) fn is_taken(&self) -> bool {
        !self.is_free() && self.0.load(Ordering::Relaxed)
    }
}
