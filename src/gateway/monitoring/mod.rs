//! What operators see of a gateway: latencies, the state of connections, and its log.

pub(crate) mod log_limits;
pub(crate) mod operators;
pub(crate) mod sampler;
pub(crate) mod traces;
