//! Constructors that are kept for programs written against a release.

use crate::{BackgroundSync, BackgroundSyncParts, Reader, StoreError, Watermark};

impl BackgroundSync {
    /// Starts with the log of `reader`, which is known to be durable up to `durable`.
    ///
    /// The reader must have been opened for this purpose ([`Reader::open`]). A clone shares locks
    /// with other readers, and a low-priority thread must not hold a lock that a stage may need.
    ///
    /// # Errors
    /// As [`Reader::seek`].
    pub fn new(reader: Reader, durable: Watermark) -> Result<Self, StoreError> {
        Self::open(BackgroundSyncParts { reader, durable, writers_reader: None })
    }
}
