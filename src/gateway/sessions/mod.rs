//! Who is connected: ports, logins, and the state of each session over TCP or UDP.

pub(crate) mod claims;
pub(crate) mod connection;
mod inquiries;
pub(crate) mod login_guard;
pub(crate) mod logins;
pub(crate) mod peers;
pub(crate) mod ports;
pub(crate) mod refusal;
pub mod session;
pub(crate) mod strangers;
pub(crate) mod tokens;
