//! `rialto-bench`, which `rialto bench` runs: measures Rialto on this machine. Each result comes
//! with something to compare it with, measured in the same run. The measured nodes run as they do
//! in use: they are processes of the program `rialto` beside this one.
//!
//! A module here is a bench, with its arguments, its measurements and its report. The module
//! `harness` is what they share, and makes of each result what the user wants.
#![warn(clippy::print_stderr)]

mod all;
mod api;
mod commit;
mod day;
mod drill;
mod engine;
mod error;
mod feed;
mod fix;
mod harness;
mod page;
mod replay;
mod report;
mod store;
mod training;
mod wire;

use std::process::ExitCode;

use clap::{Parser, Subcommand};
use rialto::cli::logging::{LogArgs, fail};

use error::BenchError;
use harness::programs;

/// Measures Rialto on this machine.
#[derive(Debug, Parser)]
#[command(name = "rialto bench", bin_name = "rialto bench", version, arg_required_else_help = true)]
struct Arguments {
    #[command(flatten)]
    log: LogArgs,
    #[command(subcommand)]
    bench: Bench,
}

#[derive(Debug, Subcommand)]
enum Bench {
    /// Measure the cost of a command in the books and in the engine, next to a baseline and an
    /// oracle.
    Engine(engine::Args),
    /// Measure the event store: appends, a reader in another process, replays, and a disk.
    Store(store::Args),
    /// Measure the cost of the market views for each event, and how fast the feed is published.
    Feed(feed::Args),
    /// Measure the cost and the time of a commit in a cluster, next to a single node.
    Commit(commit::Args),
    /// Run the nodes of the commit bench.
    #[command(hide = true)]
    CommitNodes(commit::NodesArgs),
    /// Run a host of the commit bench's echo.
    #[command(hide = true)]
    CommitEcho(commit::EchoArgs),
    /// Run the reader of the store bench.
    #[command(hide = true)]
    StoreReader(store::ReaderArgs),
    /// Measure the time from an order to its acceptance over the wire, next to a raw echo on the
    /// same port.
    Wire(wire::Args),
    /// Measure the cost and the time of an order with more and more sessions, next to an echo.
    Sessions(wire::SessionsArgs),
    /// Send orders at higher and higher rates, and measure which rates the node sustains and how
    /// long each order takes.
    Rate(wire::RateArgs),
    /// Run the brokers of the rate bench.
    #[command(hide = true)]
    RateClient(wire::RateClientArgs),
    /// Measure the cost of unwanted frames, and how they delay a broker's orders.
    #[cfg(feature = "dpdk")]
    Flood(wire::FloodArgs),
    /// Send the frames of the flood bench.
    #[cfg(feature = "dpdk")]
    #[command(hide = true)]
    FloodGenerator(wire::FloodGeneratorArgs),
    /// Run the ring of the flood bench.
    #[cfg(feature = "dpdk")]
    #[command(hide = true)]
    FloodRing(wire::FloodRingArgs),
    /// Run a whole venue through a trading day, and measure what each program takes.
    Day(day::Args),
    /// Measure the REST and WebSocket interfaces beside a node of their own.
    Api(api::Args),
    /// Measure orders over FIX next to the same orders over OUCH.
    Fix(fix::Args),
    /// Measure how fast a recorded day is played through a node, next to the reading of its file.
    Replay(replay::Args),
    /// Measure how fast the reporter stores events in a database, and answers questions.
    Report(report::Args),
    /// Run all benches, and make one result of theirs.
    All(all::Args),
    /// Write the figures of a result into the tables of a Markdown page.
    Page(page::Args),
    /// Run the broker of the wire bench.
    #[command(hide = true)]
    WireClient(wire::ClientArgs),
    /// Run the broker of the wire bench with --loss.
    #[command(hide = true)]
    LossClient(wire::LossClientArgs),
    /// Run a program on this host for the bench of another host.
    #[command(hide = true)]
    Remote,
    /// Describe this host and its card for a bench between two hosts.
    #[command(hide = true)]
    Describe(wire::DescribeArgs),
    /// Make a day's logs and run the engine, for `make dist`.
    #[command(hide = true)]
    Training(training::Args),
}

fn main() -> ExitCode {
    rialto_console::manual::on_request::<Arguments>(programs::THIS);
    let arguments = rialto_console::help::parse::<Arguments>();
    if let Err(error) = arguments.log.start_with("warn", std::io::stderr) {
        fail("rialto", error);
        return ExitCode::FAILURE;
    }
    match run(&arguments.bench).and_then(|()| Ok(rialto_console::output::written()?)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            fail("rialto", error);
            ExitCode::FAILURE
        }
    }
}

fn run(bench: &Bench) -> Result<(), BenchError> {
    match bench {
        Bench::Engine(args) => engine::run(args)?.finish("engine", &args.options),
        Bench::Store(args) => store::run(args)?.finish("store", &args.options),
        Bench::Feed(args) => feed::run(args)?.finish("feed", &args.options),
        Bench::Commit(args) => commit::run(args)?.finish("commit", &args.options),
        Bench::Wire(args) => wire::run(args)?.finish("wire", &args.options),
        Bench::Sessions(args) => wire::run_sessions(args)?.finish("sessions", &args.options),
        Bench::Rate(args) => wire::run_rate(args)?.finish("rate", &args.options),
        #[cfg(feature = "dpdk")]
        Bench::Flood(args) => wire::run_flood(args)?.finish("flood", &args.options),
        Bench::Day(args) => day::run(args)?.finish("day", &args.options),
        Bench::Api(args) => api::run(args),
        Bench::Fix(args) => fix::run(args),
        Bench::Replay(args) => replay::run(args)?.finish("replay", &args.options),
        Bench::Report(args) => report::run(args)?.finish("report", &args.options),
        Bench::All(args) => all::run(args),
        Bench::Page(args) => page::run(args),
        Bench::CommitNodes(args) => commit::run_nodes(args),
        Bench::CommitEcho(args) => commit::run_echo(args),
        Bench::Remote => wire::run_remote(),
        Bench::Describe(args) => wire::describe(args),
        Bench::StoreReader(args) => store::run_reader(args),
        Bench::WireClient(args) => wire::run_client(args),
        Bench::LossClient(args) => wire::run_loss_client(args),
        Bench::Training(args) => training::run(args),
        Bench::RateClient(args) => wire::run_rate_client(args),
        #[cfg(feature = "dpdk")]
        Bench::FloodGenerator(args) => wire::run_flood_generator(args),
        #[cfg(feature = "dpdk")]
        Bench::FloodRing(args) => wire::run_flood_ring(args),
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use serde_json::json;

    use super::*;
    use crate::harness::figures::Figure;

    /// `rialto` hands all arguments on, so its own command line knows nothing of them.
    #[test]
    fn the_command_lines_of_the_documentation_are_valid() {
        let pages = [
            "docs/reference/performance.md",
            "docs/operating/benchmarks.md",
            "docs/operating/getting-started.md",
            "README.md",
        ];
        let root = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
        let pages = pages.map(|page| fs::read_to_string(root.join(page)).unwrap());
        // The results that some of them read.
        let before = tempfile::NamedTempFile::new().unwrap().into_temp_path();
        let figure = Figure::lower([1.0]);
        fs::write(&before, json!({ "figures": { "a_ns": figure } }).to_string()).unwrap();
        let (_, runs) = pages[0].split_once("| `rialto bench ...` |").unwrap();
        let mut count = 0;
        for line in pages.iter().flat_map(|page| page.lines()) {
            let run =
                runs.lines().skip(2).find(|row| *row == line).and_then(|row| row.split('`').nth(1));
            let Some(words) = line.strip_prefix("rialto bench ").or(run) else { continue };
            let words = words.split('#').next().unwrap_or_default();
            let words = words.split('>').next().unwrap_or_default().split('\'').enumerate();
            // Every second part is quoted.
            let words = words.flat_map(|(place, part)| match place % 2 {
                0 => part.split_whitespace().collect(),
                _ => vec![part],
            });
            let words = words.map(|word| match word {
                "before.json" | "all.json" | "run.json" => before.to_str().unwrap(),
                _ => word,
            });
            let parsed = Arguments::try_parse_from(["rialto-bench"].into_iter().chain(words));
            assert!(parsed.is_ok(), "{line}: {}", parsed.unwrap_err());
            count += 1;
        }
        assert!(count > 5, "{count} command lines");
        fs::write(&before, "{}").unwrap();
        let line = ["rialto-bench", "wire", "--compare", before.to_str().unwrap()];
        let refused = Arguments::try_parse_from(line).unwrap_err().to_string();
        assert!(refused.contains("a result without figures"), "{refused}");
    }
}
