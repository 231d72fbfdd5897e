//! Counts the connections from each address, so that one host cannot take all of them. The
//! transport refuses those above the limit.

use std::collections::HashMap;
use std::net::Ipv4Addr;

/// Number of connections by the peer's address.
#[derive(Debug)]
pub(crate) struct Sources {
    max: usize,
    counts: HashMap<Ipv4Addr, usize>,
}

impl Sources {
    /// Creates the counts for a transport of `slots` connections, of which one address may have
    /// `max`.
    pub(crate) fn new(slots: usize, max: usize) -> Self {
        // Twice the bound, so that the map does not grow because of removed entries.
        Self { max, counts: HashMap::with_capacity(2 * slots) }
    }

    /// Whether `source` may have another connection.
    pub(crate) fn admit(&self, source: Ipv4Addr) -> bool {
        self.counts.get(&source).is_none_or(|&count| count < self.max)
    }

    /// Counts a new connection from `source`.
    pub(crate) fn enter(&mut self, source: Ipv4Addr) {
        *self.counts.entry(source).or_default() += 1;
    }

    /// Counts the end of a connection from `source`.
    ///
    /// # Panics
    /// If `source` has no connection.
    pub(crate) fn leave(&mut self, source: Ipv4Addr) {
        let count = self.counts.get_mut(&source).expect("the address has a connection");
        *count -= 1;
        if *count == 0 {
            self.counts.remove(&source);
        }
    }

    /// Number of addresses that have a connection.
    #[cfg(test)]
    pub(crate) fn len(&self) -> usize {
        self.counts.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_limited_and_forgotten_after_its_last_connection() {
        let [one, other] = [Ipv4Addr::new(10, 0, 0, 1), Ipv4Addr::new(10, 0, 0, 2)];
        let mut sources = Sources::new(8, 2);
        sources.enter(one);
        assert!(sources.admit(one));
        sources.enter(one);
        assert!(!sources.admit(one) && sources.admit(other));
        sources.leave(one);
        assert!(sources.admit(one));
        sources.leave(one);
        assert_eq!(sources.len(), 0);
    }
}
