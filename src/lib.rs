//! Rialto: a kernel-bypass stock exchange.
//!
//! This library is for programs that trade on a venue or read its logs:
//!
//! | task | modules |
//! |---|---|
//! | enter orders, and follow the feed | [`client`], [`wire`], [`types`] |
//! | read the two logs | [`event_store`], [`types::command`], [`types::event`] |
//! | keep books, trades and candles from the event log | [`market_data::views`] |
//! | receive the feed over Aeron | `net::aeron`, with the feature `aeron` |
//!
//! The items that the manual or the examples use stay from release to release. The exchange itself
//! is in the inner crates, which `docs/internals/architecture.md` describes. They are re-exported
//! here, hidden, for the project's own programs and tests, and may change in any release.
#![warn(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc)]

// The manifest has these two only for their features.
use {log as _, regex_automata as _};
#[doc(inline)]
pub use {rialto_client as client, rialto_protocol::types, rialto_protocol::wire};
#[doc(hidden)]
pub use {
    rialto_config as config, rialto_consensus as consensus, rialto_engine as engine,
    rialto_engine::order_manager, rialto_gateway as gateway, rialto_lab::sim, rialto_node as node,
    rialto_runtime::ring, rialto_sequencer as sequencer,
};

/// Reading the logs, also while a node writes them.
pub mod event_store {
    #[doc(hidden)]
    pub use rialto_event_store::*;
    #[doc(inline)]
    pub use rialto_event_store::{
        Damage, Frame, FrameStream, Frames, LogKind, LogRecord, Reader, Records, StoreError,
        WriterState,
    };
}

/// The market as the event log describes it.
pub mod market_data {
    #[doc(inline)]
    pub use rialto_market_data::views;
    #[doc(hidden)]
    pub use rialto_market_data::*;
}

/// The side of a book, which the views take.
pub mod matching {
    #[doc(inline)]
    pub use rialto_engine::matching::BookSide;
    #[doc(hidden)]
    pub use rialto_engine::matching::*;
}

/// The network.
pub mod net {
    #[doc(hidden)]
    pub use rialto_net::*;

    /// Aeron's media driver, for a subscriber of the feed.
    #[cfg(feature = "aeron")]
    pub mod aeron {
        #[doc(hidden)]
        pub use rialto_net::aeron::*;
        #[doc(inline)]
        pub use rialto_net::aeron::{Driver, FEED_STREAM};
    }
}

/// The clock.
pub mod agent {
    #[doc(inline)]
    pub use rialto_runtime::agent::real_time;
    #[doc(hidden)]
    pub use rialto_runtime::agent::*;
}

/// Counters of a running node, which other processes read from a memory-mapped file.
#[doc(hidden)]
pub mod counters {
    pub use rialto_console::counters::*;
    pub use rialto_runtime::counters::*;
}

/// Safe types over the operating system and foreign libraries: files, memory, devices.
#[doc(hidden)]
pub mod sys {
    #[cfg(feature = "dpdk")]
    pub use rialto_net::dpdk;
    pub use rialto_runtime::sys::*;
}

/// The commands of `rialto`: each parses its arguments, calls the library and prints the result.
#[doc(hidden)]
pub mod cli {
    pub use rialto_admin::market;
    pub use rialto_cli::*;
    pub use rialto_lab::demo;
    pub use rialto_runtime::logging;

    /// `rialto replay` and `rialto sandbox`.
    pub mod replay {
        pub use rialto_replay::{Args, count_messages, dry_run, flow, run};
        pub use rialto_sandbox as sandbox;
    }

    /// What only `rialto-bench` uses.
    pub mod bench {
        pub use rialto_workloads as workloads;

        /// The commit of this build, and the version of DPDK.
        pub const BUILD: &str = env!("RIALTO_BUILD");
    }
}
