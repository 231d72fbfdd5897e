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
#[path = "../../../reporter/tests/reporter/server.rs"]
#[allow(dead_code, reason = "the reporter's tests use all of it")]
mod postgresql;
mod rebuilt;
mod restored;
mod rights;
mod site;

use rialto_site::eventually as until;
