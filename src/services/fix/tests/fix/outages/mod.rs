//! Sessions while the gateway, its node or its disk fails or lags.

pub(crate) mod failover;
mod lag;
mod long_day;
mod once;
mod recovery;
mod resends;
pub(crate) mod takeover;
