//! Interprets records, for tools and services. The logs themselves treat records as bytes.

#[doc(hidden)]
pub mod difference;
#[doc(hidden)]
pub mod fields;
pub(crate) mod limits;
#[doc(hidden)]
pub mod trades;
