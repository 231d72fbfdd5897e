//! An order's way in: `intake` or `datagrams`, then `arrivals`, `inbound` and `window`. The other
//! modules keep it fair, and limit it.

pub(crate) mod arrivals;
mod datagrams;
pub(crate) mod inbound;
mod intake;
pub(crate) mod merge;
pub(crate) mod stopped;
pub(crate) mod throttle;
pub(crate) mod window;
