//! The code shared by the gateways that trade on behalf of clients: the REST API and the FIX
//! gateway.
//!
//! [`session`] keeps a port's OUCH session connected and numbers its requests. Responses are read
//! from the event log, which has them even if the session is lost: [`ledger`] folds the log into
//! orders and balances.

pub mod breaks;
pub mod failure;
pub mod ledger;
pub mod levels;
pub mod number;
pub mod priority;
pub mod refusal;
pub mod session;
pub mod terms;
pub mod tls;
pub mod trail;
