//! The subcommands of `rialto`: each parses its arguments, calls the library and prints the result.
#![warn(clippy::print_stderr)]

mod capacity;
pub mod client;
pub mod cluster;
pub mod config;
pub mod doctor;
mod error;
pub mod feed;
mod feed_file;
mod host;
mod initial_market;
pub mod log;
pub mod manual;
pub mod observe;
pub mod port_test;
pub mod programs;
pub mod run;
pub mod sim;
pub mod stat;
pub mod views;

pub use error::CliError;
use error::quiet_end;
pub use rialto_control_plane::supervisor::confined;
