//! The limits on connections and requests, and the hosts between a client and this server.

pub(crate) mod connections;
pub(crate) mod host_allowlist;
pub(crate) mod low_priority;
pub(crate) mod proxies;
pub(crate) mod rate_limit;
pub(crate) mod relay;
