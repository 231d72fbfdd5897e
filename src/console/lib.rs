//! What all programs of Rialto show to people: help and manual pages, output that survives a closed
//! pipe, the explanations of the counters, and the numbers, colours and graphs of a terminal.

pub mod counters;
pub mod format;
pub mod graph;
pub mod help;
pub mod manual;
pub mod output;
pub mod terminal;
pub mod version;
