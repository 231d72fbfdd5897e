//! The hosts of a venue: their list, and how a new one joins with a token.

pub(crate) mod admission;
pub mod hosts;
pub mod joining;
pub mod removal;
pub mod token;
