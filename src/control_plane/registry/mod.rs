//! The registry: the rows that the programs of a venue keep in the log, so that they survive the
//! loss of any host.
//!
//! The engine does a compare-and-set on bytes. This module gives them their meaning: values are
//! JSON, and in some tables they are encrypted. A [`Writer`] sends a [`Write`] to the leader; a
//! [`Registry`] learns the rows from the event log; a [`Grant`] has the keys and secrets that one
//! program needs for both.
//!
//! See `docs/reference/formats/registry.md`.

pub mod api_keys;
pub mod rotation;

mod error;
mod grant;
mod limits;
mod read;
mod rows;
mod seal;
#[cfg(test)]
mod tests;
mod write;
mod writer;

pub use error::RegistryError;
pub(crate) use grant::random;
pub use grant::{GRANT_VARIABLE, Grant, Role, renew_grants, write_grant};
pub use limits::{KEY_BYTES_MAX, VALUE_BYTES_MAX};
pub(crate) use read::seek_last_day;
pub use rialto_protocol::types::{TRANSFERS_BLOCKED, Table};
pub use rows::{Change, ChangeKind, Registry, Row, all_tables};
pub use write::{Expect, Write};
pub use writer::Writer;
