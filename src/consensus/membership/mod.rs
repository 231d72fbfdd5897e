//! The members of the cluster: their identities, how hosts join and leave, and the commands with
//! which operators change them.

pub(crate) mod admission;
mod changes;
pub(crate) mod history;
pub(crate) mod id;
mod incarnations;
pub(crate) mod members;
pub(crate) mod operating;
pub(crate) mod status;
