//! Services that complete the multicast feed: resending of lost messages, snapshots for late
//! subscribers, and further lines with the same messages.
//!
//! Each service reads the event log itself, uses the kernel's sockets and runs on its own thread,
//! so that order entry and the feed never wait for it. Every node that has the log can serve,
//! including followers and observers.

#[cfg(feature = "aeron")]
mod aeron_line;
mod image;
mod lookup;
mod requests;
mod second_line;
mod snapshots;

#[cfg(feature = "aeron")]
pub use aeron_line::{AeronLine, AeronLineCounters, AeronLineParts};
#[doc(hidden)]
pub use image::Image;
pub use requests::{Requests, RequestsConfig, RequestsCounters, open_requests};
pub use second_line::SecondLineParts;
pub use second_line::{SecondLine, open_second_line};
pub use snapshots::SnapshotsParts;
pub use snapshots::{Snapshots, SnapshotsConfig, SnapshotsCounters, open_snapshots};

#[cfg(test)]
mod tests;
