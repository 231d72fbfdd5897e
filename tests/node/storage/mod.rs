//! Logs, snapshots and control files under kills, power cuts and failing disks.

mod bad_disk;
mod clock;
mod failed_sync;
mod full_disk;
mod hot_segments;
mod incarnation;
mod journal;
mod migrating;
mod moved_logs;
mod older_files;
mod one_bad_file;
pub(crate) mod recovery;
pub(crate) mod released;
mod resumed;
pub(crate) mod retention;
mod retired;
mod sectors;
mod slow_disk;
pub(crate) mod snapshots;
