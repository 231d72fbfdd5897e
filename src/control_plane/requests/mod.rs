//! The channel for operators' requests to a node.
//!
//! A client connects to the node's Unix socket, from another host through the link. The
//! [`Handler`] checks the signature and puts the request into a [`Queue`], from which the replica
//! takes it. Each request has its own connection, and gets its own answer or an error.
//!
//! Companions can open the socket too, so a request is signed for its connection: with a key that
//! is derived from the cluster key and is in no grant, or with the cookie in the control directory,
//! which no companion can read.

pub mod socket;

mod client;
mod handler;
mod hosts;
mod message;
mod queue;
#[cfg(test)]
mod tests;

pub use client::{ask, cross_link, link_socket};
pub use handler::Handler;
pub use message::{Call, Request, socket_path};
pub use queue::{Queue, Reply, Responder};
