//! The subcommands of `rialto api`.

pub(crate) mod key;
pub(crate) mod link;
pub(crate) mod migrate;
pub(crate) mod serve;
