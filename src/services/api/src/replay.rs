//! Replay protection: a signature is accepted once within its validity window.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};

/// Milliseconds between two evictions of expired signatures.
const EVICTION_INTERVAL: u64 = 1_000;

/// Used signatures with their expiry times, and the time of the last eviction, in Unix
/// milliseconds.
#[derive(Debug, Default)]
pub(crate) struct ReplayCache(Mutex<(HashMap<String, u64>, u64)>);

impl ReplayCache {
    /// Records a signature. Returns false if it was used before.
    pub(crate) fn insert(&self, signature: &str, expiry: u64, now: u64) -> bool {
        let mut seen = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let (signatures, evicted_at) = &mut *seen;
        if now > *evicted_at + EVICTION_INTERVAL {
            signatures.retain(|_, expiry| *expiry >= now);
            *evicted_at = now;
        }
        signatures.insert(signature.to_ascii_lowercase(), expiry).is_none()
    }
}
