//! Stories of the desk: a real node, the desk beside it, and people on the staff who use its
//! commands.
#![allow(clippy::unwrap_used, reason = "this is a test, its helpers too")]

mod actions;
mod audit;
mod documents;
mod files;
mod interrupted;
mod people;
mod restored;
mod rights;
mod site;
