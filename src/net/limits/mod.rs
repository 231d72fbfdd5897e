//! Access lists, and limits on the connections and the rate of each sender.

pub mod access;
pub(super) mod rate;
pub(super) mod recent;
pub(super) mod source_limit;
pub(super) mod sources;
