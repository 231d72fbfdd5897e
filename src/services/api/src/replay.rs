//! Replay protection: a signature is accepted once within its validity window.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};

/// Milliseconds between two evictions of expired signatures.
const EVICTION_INTERVAL: u64 = 1_000;

/// Signatures that were used, each with the time until which it is valid.
#[derive(Debug, Default)]
pub(crate) struct Seen(Mutex<(HashMap<String, u64>, u64)>);

impl Seen {
    /// Whether the signature is new.
    pub(crate) fn is_new(&self, signature: &str, until: u64, now: u64) -> bool {
        let mut seen = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let (signatures, cleaned) = &mut *seen;
        if now > *cleaned + EVICTION_INTERVAL {
            signatures.retain(|_, until| *until >= now);
            *cleaned = now;
        }
        signatures.insert(signature.to_ascii_lowercase(), until).is_none()
    }
}
