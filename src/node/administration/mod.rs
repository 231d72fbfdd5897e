//! The work of a node's main thread for operators: their requests, the exchange's identity, keys,
//! and the reload of files.

pub(crate) mod alone;
pub(crate) mod books;
pub(crate) mod exchange;
pub(crate) mod key_ring;
pub(crate) mod own_ports;
pub(crate) mod reload;
