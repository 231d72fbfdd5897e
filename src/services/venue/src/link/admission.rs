//! Limits the connections that are not authenticated yet. The addresses of the venue's hosts have
//! places of their own, so a flood from other addresses does not cut the hosts off.

use rialto_runtime::sync::lock;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard};

/// The limit for the address of each host.
pub(super) const HOST_MAX: usize = 128;
/// The limit for each other address.
const UNKNOWN_PEER_MAX: usize = 4;
/// The limit for all other addresses together.
const ALL_UNKNOWN_PEERS_MAX: usize = 32;

/// The numbers of open connections.
#[derive(Debug, Default)]
pub(super) struct Admission(Arc<Mutex<Open>>);

#[derive(Debug, Default)]
struct Open {
    by_source: BTreeMap<IpAddr, usize>,
    unknown_peers: usize,
}

/// A connection's place, until this is dropped.
#[derive(Debug)]
pub(super) struct Place {
    admission: Admission,
    source: IpAddr,
    is_host: bool,
}

impl Admission {
    /// A place for a connection from `source`, if one is free.
    pub(super) fn admit(&self, source: IpAddr, is_host: bool) -> Option<Place> {
        let mut open = self.lock();
        let own = open.by_source.get(&source).copied().unwrap_or_default();
        let is_free = if is_host {
            own < HOST_MAX
        } else {
            own < UNKNOWN_PEER_MAX && open.unknown_peers < ALL_UNKNOWN_PEERS_MAX
        };
        is_free.then(|| {
            open.by_source.insert(source, own + 1);
            open.unknown_peers += usize::from(!is_host);
            Place { admission: Self(Arc::clone(&self.0)), source, is_host }
        })
    }

    fn lock(&self) -> MutexGuard<'_, Open> {
        lock(&self.0)
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut open = self.admission.lock();
        open.unknown_peers -= usize::from(!self.is_host);
        if let Some(own @ 2..) = open.by_source.remove(&self.source) {
            open.by_source.insert(self.source, own - 1);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_peers_cannot_take_the_places_of_hosts() {
        let admission = Admission::default();
        let take = |source: u8, is_host| {
            let admit = || admission.admit([10, 0, 0, source].into(), is_host);
            std::iter::from_fn(admit).collect::<Vec<_>>()
        };
        let flood: Vec<_> = (10..100).map(|source| take(source, false)).collect();
        assert_eq!(flood[0].len(), UNKNOWN_PEER_MAX);
        assert_eq!(flood.iter().map(Vec::len).sum::<usize>(), ALL_UNKNOWN_PEERS_MAX);
        assert_eq!(take(1, true).len(), HOST_MAX);
        drop(flood);
        assert!(admission.lock().by_source.is_empty());
        assert_eq!(take(99, false).len(), UNKNOWN_PEER_MAX);
    }
}
