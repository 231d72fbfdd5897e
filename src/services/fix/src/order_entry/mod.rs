//! A request's way from a session to the node, and the gateway's own answers to it.

pub(crate) mod command_ids;
pub(crate) mod mass_cancels;
pub(crate) mod ouch_sender;
pub(crate) mod port_login;
pub(crate) mod refusals;
pub(crate) mod rejection;
pub(crate) mod requests;
mod sweeps;
pub(crate) mod throttle;
pub(crate) mod translation;
