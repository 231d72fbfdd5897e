//! Who may call the server, and how much: keys, sessions, limits and proxies.

mod limits;
mod proxies;
pub(crate) mod rights;
mod sessions;
mod shares;
mod venue_keys;
