//! Scenarios of the public interface: a venue, and callers who know only what a caller may know.
#![allow(clippy::unwrap_used, reason = "this is a test, its helpers too")]

mod bad_input;
mod contract;
mod documents;
mod history;
mod lag;
mod limits;
mod listing_rules;
mod lived_in;
mod long_day;
mod market;
mod onboarding;
mod once;
mod outcomes;
mod page;
mod page_access;
mod proxies;
mod renames;
mod rights;
mod sessions;
mod shares;
mod site;
mod statements;
mod stream;
mod stream_ends;
mod stream_events;
mod terms;
mod trading;
mod venue;
mod venue_keys;
