//! Counts open connections, in total and per client address.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard};

use axum::http::StatusCode;
use rialto_runtime::sync::lock;

use crate::network::rate_limit::client_of;
use crate::wire::error::ApiError;

/// Each limit has a reserve of this fraction on top, which streams cannot use. So viewers cannot
/// take the connections of orders.
const RESERVE: usize = 16;
/// Files that the server needs besides connections.
const OTHER_FILES: u64 = 192;

/// The highest total limit that this many open files allow.
pub(crate) fn total_for(files: u64) -> usize {
    let free = files - OTHER_FILES.min(files / 2);
    usize::try_from(free).unwrap_or(usize::MAX) / (RESERVE + 1) * RESERVE
}

/// The limits on concurrent connections, and their use.
#[derive(Debug)]
pub(crate) struct Connections {
    total_max: usize,
    per_address_max: usize,
    counts: Mutex<Counts>,
}

#[derive(Debug, Default)]
struct Counts {
    total: usize,
    by_address: HashMap<IpAddr, usize>,
}

/// Counts against the limits until it is dropped. Each request has its permit as an extension, in
/// an `Arc`, so that a WebSocket can keep it.
#[derive(Debug)]
pub(crate) struct Permit {
    connections: Arc<Connections>,
    address: Option<IpAddr>,
    /// The connection of a reverse proxy that carries this request, and counts in the total for it.
    carrier: Option<Arc<Self>>,
}

impl Connections {
    pub(crate) fn new(total_max: usize, per_address_max: usize) -> Arc<Self> {
        Arc::new(Self { total_max, per_address_max, counts: Mutex::default() })
    }

    /// Counts a TCP connection. That of a trusted proxy has no `address`: it serves many clients.
    pub(crate) fn open(self: &Arc<Self>, address: Option<IpAddr>) -> Option<Arc<Permit>> {
        self.acquire(address, None)
    }

    fn acquire(
        self: &Arc<Self>,
        address: Option<IpAddr>,
        carrier: Option<Arc<Permit>>,
    ) -> Option<Arc<Permit>> {
        let address = address.map(client_of);
        let mut counts = self.lock();
        let total = counts.total + usize::from(carrier.is_none());
        let of_address =
            address.map(|address| counts.by_address.get(&address).map_or(1, |n| n + 1));
        let exceeds = |count: usize, max: usize| count > max.saturating_add(max / RESERVE);
        if exceeds(total, self.total_max)
            || of_address.is_some_and(|count| exceeds(count, self.per_address_max))
        {
            // Dropping `carrier` may need the lock.
            drop(counts);
            return None;
        }
        counts.total = total;
        if let Some(address) = address {
            *counts.by_address.entry(address).or_default() += 1;
        }
        Some(Arc::new(Permit { connections: Arc::clone(self), address, carrier }))
    }

    fn lock(&self) -> MutexGuard<'_, Counts> {
        lock(&self.counts)
    }
}

impl Permit {
    /// Whether only the reserve has room for this connection.
    pub(crate) fn is_reserved(&self) -> bool {
        let limits = &self.connections;
        let counts = limits.lock();
        let own = self.address.and_then(|address| counts.by_address.get(&address));
        counts.total > limits.total_max || own.is_some_and(|own| *own > limits.per_address_max)
    }

    /// Counts a request or a WebSocket on a proxy's connection as a connection of its client.
    pub(crate) fn carry(self: Arc<Self>, client: IpAddr) -> Option<Arc<Self>> {
        Arc::clone(&self.connections).acquire(Some(client), Some(self))
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let mut counts = self.connections.lock();
        counts.total -= usize::from(self.carrier.is_none());
        if let Some(address) = self.address
            && let Entry::Occupied(mut count) = counts.by_address.entry(address)
        {
            *count.get_mut() -= 1;
            if *count.get() == 0 {
                count.remove();
            }
        }
    }
}

/// The error for a client without a permit.
pub(crate) fn too_many() -> ApiError {
    let message = "too many connections, in total or from this address";
    ApiError::new(StatusCode::TOO_MANY_REQUESTS, "TOO_MANY_CONNECTIONS", message)
        .with_retry_after(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proxy_counts_in_the_total_and_its_clients_each_for_themselves() {
        let connections = Connections::new(2, 1);
        let [me, same_prefix, other] =
            ["2001:db8::1", "2001:db8::2", "192.0.2.1"].map(|text| text.parse().unwrap());
        let [first, second] = [None, None].map(|proxy| connections.open(proxy).unwrap());
        assert!(connections.open(Some(other)).is_none());
        let mine = first.carry(me).unwrap();
        assert!(Arc::clone(&second).carry(same_prefix).is_none());
        assert!(second.carry(other).is_some());
        drop(mine);
        let counts = connections.lock();
        assert_eq!((counts.total, counts.by_address.len()), (0, 0));
    }
}
