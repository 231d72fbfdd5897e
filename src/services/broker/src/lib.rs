//! What the programs share that trade on the exchange for others, as a broker does: the REST
//! interface and the FIX gateway.
//!
//! [`session`] keeps a session of a port and numbers what is sent through it. The answers are read
//! from the event log, because the log has them even if the session breaks off: [`ledger`] folds it
//! into orders and balances.

pub mod failure;
pub mod ledger;
pub mod levels;
pub mod network;
pub mod number;
pub mod refusal;
pub mod session;
pub mod tls;
