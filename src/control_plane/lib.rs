//! The control plane: what makes a node and the programs beside it one venue. Through it those
//! programs learn the state of the running node, and send it requests.
//!
//! A program has a [`ControlPlane`], which gives it the [`Role`] of its host, the [`Events`], the
//! rows and a writer; [`signals`] tell it to stop and to reload.
//!
//! The node runs the [`supervisor`] of its companions, and the handler of operators' [`requests`].
//! The venue's shared state is in the [`registry`], and its hosts are in [`membership`].

pub mod clients;
pub mod copies;
pub mod exposure;
pub mod files;
pub mod fix_socket;
pub mod founding;
pub mod host_files;
pub mod lags;
pub mod market;
pub mod membership;
pub mod operator;
pub mod programs;
pub mod registry;
pub mod requests;
pub mod sign_in;
pub mod signals;
pub mod supervisor;

mod error;
mod events;
mod handle;
mod role;
mod wait;

pub use error::{Cause, Error, Refusal};
pub use events::{Events, Projection};
pub use handle::ControlPlane;
pub use role::Role;
