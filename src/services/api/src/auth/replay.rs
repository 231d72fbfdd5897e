//! Replay protection: a signature is accepted once. All times are Unix milliseconds.

use std::collections::{BTreeMap, HashSet};
use std::sync::Mutex;

use rialto_runtime::sync::lock;

/// The longest validity of a signature after its timestamp. `X-RECV-WINDOW` is not signed, so every
/// signature is remembered this long.
pub(crate) const WINDOW_MAX: u64 = 60_000;
/// Tolerated clock skew: how far a timestamp may be ahead of this server.
pub(crate) const SKEW_MAX: u64 = 1_000;
/// Memory of the cache. Beyond it, the oldest timestamps are no longer accepted.
const BYTES_MAX: usize = 128 << 20;
/// Memory of a signature in a hash set that has just grown.
const SIGNATURE_BYTES: usize = 40;
const SECOND: u64 = 1_000;

/// The signatures that have been used.
#[derive(Debug)]
pub(crate) struct ReplayCache(Mutex<Used>);

#[derive(Debug)]
struct Used {
    /// The first 128 bits of each signature, by the second of its timestamp.
    by_second: BTreeMap<u64, HashSet<u128>>,
    count: usize,
    count_max: usize,
    /// Signatures with an earlier timestamp may have been used without being in the cache.
    horizon: u64,
}

/// The state of a signature in the cache.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Use {
    First,
    Repeated,
    /// The timestamp is before the horizon.
    Unknown,
}

impl ReplayCache {
    /// A cache that knows nothing about timestamps before `horizon`.
    pub(crate) fn new(horizon: u64) -> Self {
        let count_max = BYTES_MAX / SIGNATURE_BYTES;
        Self(Mutex::new(Used { by_second: BTreeMap::new(), count: 0, count_max, horizon }))
    }

    /// Records a signature with the timestamp `time`.
    pub(crate) fn record(&self, signature: &[u8; 32], time: u64, now: u64) -> Use {
        let mut used = lock(&self.0);
        used.evict(now);
        let prefix = u128::from_le_bytes(signature.as_chunks().0[0]);
        if !used.by_second.entry(time / SECOND).or_default().insert(prefix) {
            return Use::Repeated;
        }
        used.count += 1;
        if time < used.horizon { Use::Unknown } else { Use::First }
    }
}

impl Used {
    /// Forgets the signatures that have expired, and the oldest others while the cache is full.
    fn evict(&mut self, now: u64) {
        while let Some(oldest) = self.by_second.first_entry() {
            let end = (oldest.key() + 1) * SECOND;
            let has_expired = end + WINDOW_MAX <= now;
            if !has_expired && self.count < self.count_max {
                break;
            }
            self.count -= oldest.remove().len();
            // This also keeps the evicted signatures out if the clock is set back.
            self.horizon = self.horizon.max(end);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_signature_is_never_new_twice() {
        let cache = ReplayCache::new(5_000);
        assert_eq!(cache.record(&[1; 32], 4_999, 5_000), Use::Unknown);
        assert_eq!(cache.record(&[2; 32], 5_999, 5_000), Use::First);
        assert_eq!(cache.record(&[2; 32], 5_999, 5_999 + WINDOW_MAX), Use::Repeated);
        assert_eq!(cache.record(&[3; 32], 70_000, 70_000), Use::First);
        assert_eq!(cache.0.lock().unwrap().count, 1);
        // The clock is set back.
        assert_eq!(cache.record(&[2; 32], 5_999, 6_000), Use::Unknown);
    }

    #[test]
    fn a_full_cache_gives_up_its_oldest_second_and_accepts_new_signatures() {
        let cache = ReplayCache::new(0);
        cache.0.lock().unwrap().count_max = 3;
        for second in 1..=4 {
            let time = u64::from(second) * SECOND;
            assert_eq!(cache.record(&[second; 32], time, 4_000), Use::First);
        }
        assert_eq!(cache.0.lock().unwrap().count, 3);
        assert_eq!(cache.record(&[4; 32], 4_000, 4_000), Use::Repeated);
        assert_eq!(cache.record(&[1; 32], 1_000, 4_000), Use::Unknown);
    }
}
