//! The vocabulary of the exchange: [`types`] has the records of the two logs with their units and
//! identifiers, [`wire`] the codecs of the protocols. No clock and no I/O.
#![warn(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc)]

pub mod types;
pub mod wire;
