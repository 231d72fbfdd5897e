//! Scenarios of the public interface: a venue, and callers who know only what a caller may know.
#![allow(clippy::unwrap_used, reason = "this is a test, its helpers too")]

mod access;
mod bad_input;
mod contract;
mod documents;
mod history;
mod lag;
mod listing_rules;
mod lived_in;
mod long_day;
mod market;
mod onboarding;
mod once;
mod outcomes;
mod page;
mod page_access;
mod renames;
mod site;
mod statements;
mod streams;
mod terms;
mod trading;
mod venue;
