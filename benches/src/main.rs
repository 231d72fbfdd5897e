//! `rialto-bench`, which `rialto bench` runs: measures Rialto on this machine. Each result comes
//! with something to compare it with, measured in the same run. The measured nodes run as they do
//! in use: they are processes of the program `rialto` beside this one.
//!
//! A module here is a bench, with its arguments, its measurements and its report; `venue` has four.
//! The module `harness` is what they share, and makes of each result what the user wants.
#![warn(clippy::print_stderr)]

mod all;
mod api;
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
mod venue;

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
    /// Time the exchange itself beside an echo and a bare write, over shared memory or between two
    /// hosts, and search its highest rate.
    #[cfg(feature = "dpdk")]
    Headline(venue::headline::Args),
    /// Hold loads on a whole venue, and time OUCH, the feed, FIX and REST beside an echo.
    Load(venue::load::Args),
    /// Run a whole venue through a trading day, and measure what each program takes.
    Day(venue::day::Args),
    /// Trade for many days, and compare the costs of the last with those of a first day.
    History(venue::day::history::Args),
    /// Measure the REST and WebSocket interfaces beside a node of their own.
    Api(api::Args),
    /// Measure orders over FIX next to the same orders over OUCH.
    Fix(fix::Args),
    /// Measure how fast a recorded day is played through a node, next to the reading of its file.
    Replay(replay::Args),
    /// Measure how fast the reporter stores events in a database, and answers questions.
    Report(report::Args),
    /// Run all benches but `day` and `history`, and make one result of theirs.
    All(all::Args),
    /// Write the figures of a result into the tables of a Markdown page.
    Page(page::Args),
    /// Run the reader of the store bench.
    #[command(hide = true)]
    StoreReader(store::ReaderArgs),
    /// Run the brokers of another host's `headline --remote`.
    #[cfg(feature = "dpdk")]
    #[command(hide = true)]
    Brokers,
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
        #[cfg(feature = "dpdk")]
        Bench::Headline(args) => venue::headline::run(args)?.finish("headline", &args.options),
        Bench::Load(args) => venue::load::run(args)?.finish("load", &args.options),
        Bench::Day(args) => venue::day::run(args)?.finish("day", &args.options),
        Bench::History(args) => venue::day::history::run(args)?.finish("history", &args.options),
        Bench::Api(args) => api::run(args),
        Bench::Fix(args) => fix::run(args),
        Bench::Replay(args) => replay::run(args)?.finish("replay", &args.options),
        Bench::Report(args) => report::run(args)?.finish("report", &args.options),
        Bench::All(args) => all::run(args),
        Bench::Page(args) => page::run(args),
        Bench::StoreReader(args) => store::run_reader(args),
        #[cfg(feature = "dpdk")]
        Bench::Brokers => venue::headline::serve(),
        Bench::Training(args) => training::run(args),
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
        let line = ["rialto-bench", "load", "--compare", before.to_str().unwrap()];
        let refused = Arguments::try_parse_from(line).unwrap_err().to_string();
        assert!(refused.contains("a result without figures"), "{refused}");
    }
}
