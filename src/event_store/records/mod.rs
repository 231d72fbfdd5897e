//! Interprets records, for tools and services. The logs themselves treat records as bytes.

pub mod difference;
pub mod fields;
pub(crate) mod limits;
pub mod trades;
