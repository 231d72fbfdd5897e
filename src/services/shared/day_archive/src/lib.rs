//! The end-of-day archive of Rialto: a trading day as Parquet files, with a manifest of SHA-256
//! hashes. The archive alone accounts for the day after the segments of the logs are gone.
//!
//! The program `rialto-archive` writes and verifies archives with this library. So does
//! `rialto-venue`, for a venue's nights, backups and restores.
//!
//! An archive is written under another name, read back completely, and then renamed. A directory
//! with the final name and a manifest is therefore complete. `docs/reference/formats/parquet.md`
//! describes every column.

mod copy;
mod day;
pub mod eod;
mod error;
mod extract;
mod file;
mod format;
mod ledger;
mod manifest;
mod names;
pub mod rows;
pub mod table;
mod tables;
mod verify;

pub use error::ArchiveError;
pub use file::Cut;
pub use manifest::{FileEntry, LogPart, Manifest};
pub use rialto_event_store::manifest::MANIFEST;
pub use verify::{Verified, archives, read_rows, verify};
pub use verify::{verify_all, verify_closing};
