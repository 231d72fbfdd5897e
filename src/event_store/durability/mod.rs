//! Makes a log durable: after its commits ([`background`]), before them ([`syncer`]), and again
//! after a failed sync ([`rewriting`]).

pub(crate) mod background;
pub(crate) mod rewriting;
pub(crate) mod syncer;
