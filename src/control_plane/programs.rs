//! The programs beside `rialto`. They are searched only in its directory, so that all are of the
//! same build.

/// The archiver.
pub const ARCHIVE: &str = "rialto-archive";
/// The program that stores events in a database.
pub const REPORTER: &str = "rialto-reporter";
/// The program that checks and tunes hosts.
pub const HW: &str = "rialto-hw";
/// The server of the REST and WebSocket interfaces and of the web page.
pub const API: &str = "rialto-api";
/// The program with which the exchange's staff opens accounts and administers a node.
pub const DESK: &str = "rialto-desk";
/// The program that shows in a terminal what a node does.
pub const TOP: &str = "rialto-top";
/// The program that serves the counters of a node to Prometheus.
pub const METRICS: &str = "rialto-metrics";
/// The program that measures the others.
pub const BENCH: &str = "rialto-bench";
/// The gateway for brokers who speak FIX.
pub const FIX: &str = "rialto-fix";
/// The program that sets up and keeps a venue. It has several subcommands of `rialto`.
pub const VENUE: &str = "rialto-venue";
/// All subcommands with their programs.
pub const PROGRAMS: &[(&str, &str)] = &[
    ("archive", ARCHIVE),
    ("report", REPORTER),
    ("hw", HW),
    ("api", API),
    ("desk", DESK),
    ("top", TOP),
    ("metrics", METRICS),
    ("bench", BENCH),
    ("fix", FIX),
];
