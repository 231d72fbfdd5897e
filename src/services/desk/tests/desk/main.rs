//! Scenarios of the desk: a venue, and people on the staff who use its commands.
#![allow(clippy::unwrap_used, reason = "this is a test, its helpers too")]

mod actions;
mod audit;
mod cluster;
mod documents;
mod interrupted;
mod migration;
mod notes;
mod onboarding;
mod people;
mod rebuilt;
mod restored;
mod rights;
mod site;
