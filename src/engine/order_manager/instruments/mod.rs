//! An instrument's rules and state: its listing, phase, safeguards, last trades and corporate
//! actions.

pub(super) mod actions;
pub(super) mod controls;
mod feed_bound;
pub(super) mod listing;
pub(super) mod phase;
pub(super) mod prints;
