//! Rialto: a kernel-bypass stock exchange.
//!
//! The life of an order, module by module: [`net`] receives frames from the NIC. [`gateway`] turns
//! the bytes of a session into commands. [`sequencer`] puts the commands in order and writes them
//! to the command log of the [`event_store`]. [`engine`] applies them ([`order_manager`], then
//! [`matching`]) and writes the event log. [`gateway`] answers participants from the event log, and
//! [`market_data`] publishes the feed from it. [`node`] connects the stages.
//!
//! Each layer is a crate in `src/`. This crate re-exports them, and its paths are the ones that
//! stay from release to release.

#[doc(inline)]
pub use {
    rialto_client as client, rialto_config as config, rialto_consensus as consensus,
    rialto_engine as engine, rialto_engine::matching, rialto_engine::order_manager,
    rialto_event_store as event_store, rialto_gateway as gateway, rialto_lab::sim,
    rialto_market_data as market_data, rialto_net as net, rialto_node as node,
    rialto_protocol::types, rialto_protocol::wire, rialto_runtime::agent, rialto_runtime::ring,
    rialto_sequencer as sequencer,
};

/// Counters of a running node, which other processes read from a memory-mapped file.
pub mod counters {
    pub use rialto_meanings::*;
    pub use rialto_runtime::counters::*;
}

/// Safe types over the operating system and foreign libraries: files, memory, devices.
pub mod sys {
    #[cfg(feature = "dpdk")]
    pub use rialto_net::dpdk;
    pub use rialto_runtime::sys::*;
}

/// The commands of `rialto`: each parses its arguments, calls the library and prints the result.
pub mod cli {
    pub use rialto_admin::{CliError, market, written};
    pub use rialto_cli::{programs as archive, *};
    pub use rialto_lab::demo;
    pub use rialto_runtime::logging;

    /// `rialto replay` and `rialto sandbox`.
    #[doc(hidden)]
    pub mod replay {
        pub use rialto_replay::{Args, count_messages, dry_run, flow, run};
        pub use rialto_sandbox as sandbox;
    }

    /// What `rialto-bench` uses besides the public interface. Only the names in `engine` stay.
    #[doc(hidden)]
    pub mod bench {
        pub use rialto_lab::workloads as engine;

        /// The commit of this build, and the version of DPDK.
        pub const BUILD: &str = env!("RIALTO_BUILD");
    }
}
