//! Orders and their reports.

mod ends;
mod listing_rules;
mod pipelined;
mod same;
mod terms;
pub(crate) mod trading;
