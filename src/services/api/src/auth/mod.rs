//! The credentials of clients: API keys, browser sessions, and the record of used signatures.

pub(crate) mod key_store;
pub(crate) mod keys;
pub(crate) mod new_key;
pub(crate) mod replay;
pub(crate) mod sessions;
