//! The files that a node keeps besides its logs: the control file, the exchange's identity, and
//! snapshots.

pub(crate) mod control;
pub(crate) mod identity;
pub(crate) mod snapshots;
