//! Files, file systems and the page cache.

pub(crate) mod access_times;
pub mod atomic_file;
pub mod bare_writes;
pub(super) mod cache_mark;
pub mod file;
pub mod log_sync;
mod overlay;
pub mod page_cache;
pub mod sectors;
pub mod uncached;
