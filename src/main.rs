//! The `rialto` command.

pub(crate) mod help;

use std::io::{IsTerminal as _, stderr, stdout};
use std::process::ExitCode;

use clap::{CommandFactory as _, Parser, Subcommand};
use rialto::cli::logging::{LogArgs, fail};
use rialto::cli::programs::{API, BENCH, DESK, FIX, HW, METRICS, REPORTER, TOP, run_package};
use rialto::cli::{self, CliError};

const LONG_VERSION: &str = concat!(env!("CARGO_PKG_VERSION"), " (", env!("RIALTO_BUILD"), ")");

/// Rialto: a kernel-bypass stock exchange.
#[derive(Debug, Parser)]
#[command(version, long_version = LONG_VERSION, arg_required_else_help = true)]
pub(crate) struct Arguments {
    #[command(flatten)]
    log: LogArgs,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Set up a venue, once, on its first host.
    Init(cli::programs::Args),
    /// Set up another host of a venue, also a new or a wiped one.
    Join(cli::programs::Args),
    /// Copy everything that a venue cannot rebuild, while it trades.
    Backup(cli::programs::Args),
    /// Continue a lost venue from a backup, or from the log of an observer.
    Restore(cli::programs::Args),
    /// Run a node.
    Run(cli::run::Args),
    /// Follow a cluster without a vote: store its log, verify it, and let other programs read it.
    Observe(cli::observe::Args),
    /// Turn a node with separate services into a host of a venue, and import their files.
    Migrate(cli::programs::Args),
    /// Check configuration files.
    Config(cli::config::Args),
    /// Log in as a broker, enter and cancel orders, and print the answers.
    Client(cli::client::Args),
    /// Show the state of a cluster, and change its leader, members or version.
    Cluster(cli::cluster::Args),
    /// Say whether a broker can trade, now and after a failover, and what to do if not.
    Doctor(cli::doctor::Args),
    /// Join the feed, and print its decoded messages.
    Feed(cli::feed::Args),
    /// Print the order book of an instrument, from a node's event log.
    Book(cli::views::BookArgs),
    /// Print the candles of an instrument: prices and volume per interval.
    Candles(cli::views::CandlesArgs),
    /// Print an instrument's trades of today.
    Trades(cli::views::TradesArgs),
    /// Print the counters of a node, or explain them.
    Stat(cli::stat::Args),
    /// Show in a terminal what a node does: latency, queues, books, sessions, cluster, network.
    Top(cli::programs::Args),
    /// Serve the counters of a node to Prometheus, and answer health probes.
    Metrics(cli::programs::Args),
    /// Print, verify, compare, repair and replay logs.
    Log(cli::log::Args),
    /// Run a demo: a node, brokers that trade on it, and a subscriber that checks its feed.
    Demo(cli::demo::Args),
    /// Run a test venue with OUCH, FIX, REST, feed and page, and faults on demand.
    Sandbox(cli::replay::sandbox::Args),
    /// Play a recorded day (LOBSTER, Databento, ITCH) through a node, and trade against it.
    Replay(cli::replay::Args),
    /// Measure these programs on this machine.
    Bench(cli::programs::Args),
    /// Run one broker of the demo.
    #[command(hide = true)]
    DemoBroker(cli::demo::BrokerArgs),
    /// Run the brokers and the subscriber of a demo over memif.
    #[command(hide = true)]
    DemoClients(cli::demo::ClientsArgs),
    /// Compare two dumps of books.
    BooksDiff(cli::demo::DiffArgs),
    /// Simulate clusters with faults, repeatable by seed.
    Sim(cli::sim::Args),
    /// Start and end trading days, and manage a running market.
    Market(cli::market::Args),
    /// Archive trading days that have ended as Parquet files, and verify archives.
    Archive(cli::programs::Args),
    /// Keep orders, executions and balances in a database, and query it.
    Report(cli::programs::Args),
    /// Serve REST, WebSocket and the web page of the exchange.
    Api(cli::programs::Args),
    /// Open accounts and administer the exchange, with four-eyes approval.
    Desk(cli::programs::Args),
    /// Rotate the cluster key while the venue trades.
    Key(cli::programs::Args),
    /// Accept FIX sessions of brokers, and trade for them.
    Fix(cli::programs::Args),
    /// Check and tune a host: memory, cores, interrupts and network cards.
    Hw(cli::programs::Args),
    /// Test the port of order entry: run by `rialto hw nic selftest`.
    #[command(hide = true)]
    PortTest(cli::port_test::Args),
    /// Become a companion of a node, without the node's rights: run by `rialto run`.
    #[command(hide = true)]
    Confined(cli::confined::Args),
    /// Write the manual pages and shell completions of all programs.
    Manual(cli::manual::Args),
}

fn main() -> ExitCode {
    if let Some(words) = help::of_another_program(Arguments::command) {
        return pass_help_on(&words);
    }
    let arguments = cli::manual::try_parse::<Arguments>(|| help::grouped(Arguments::command()));
    let arguments = arguments.unwrap_or_else(|error| error.exit());
    // The host's settings and the manual pages are for all users.
    if !matches!(arguments.command, Command::Hw(_) | Command::Manual(_)) {
        rialto_runtime::sys::process::keep_files_private();
    }
    // The log is written by a thread of its own, so that a stage never waits for a terminal or a
    // pipe. Lines that do not fit into its queue, which every start initialises, are dropped.
    let queue = tracing_appender::non_blocking::NonBlockingBuilder::default();
    let (log, _flush_at_exit) = queue.buffered_lines_limit(16_384).finish(stderr());
    let levels = match arguments.command {
        // A simulation has faults on purpose, and its nodes would log each.
        Command::Sim(_) => "info,rialto_runtime::agent::log_clock=off,rialto_node=off",
        Command::Run(_) => cli::run::log_levels(),
        Command::Demo(_) if stdout().is_terminal() => "warn",
        _ => "info",
    };
    if let Err(error) = arguments.log.start_with(levels, log) {
        fail("rialto", error);
        return ExitCode::FAILURE;
    }
    let done = run(arguments.command)
        .and_then(|status| Ok(rialto_console::output::written().map(|()| status)?));
    done.unwrap_or_else(|error| {
        fail("rialto", cli::manual::wrapped_error(error));
        ExitCode::FAILURE
    })
}

/// Runs `rialto WORDS --help`. If the command's program is missing, says so, and prints the summary
/// that this program has.
fn pass_help_on(words: &[String]) -> ExitCode {
    let line = ["rialto"].into_iter().chain(words.iter().map(String::as_str)).chain(["--help"]);
    run(Arguments::parse_from(line).command).unwrap_or_else(|error| {
        fail("rialto", format!("cannot show the options of `{}`: {error}", words.join(" ")));
        // Clap prints the summary and ends the process.
        Arguments::parse_from(["rialto", "help", &words[0]]);
        ExitCode::SUCCESS
    })
}

fn run(command: Command) -> Result<ExitCode, CliError> {
    let done = match command {
        Command::Init(args) => cli::programs::run_venue("init", args),
        Command::Join(args) => cli::programs::run_venue("join", args),
        Command::Backup(args) => cli::programs::run_venue("backup", args),
        Command::Restore(args) => cli::programs::run_venue("restore", args),
        Command::Run(args) => cli::run::run(args),
        Command::Observe(args) => cli::observe::run(args),
        Command::Migrate(args) => cli::programs::run_venue("migrate", args),
        Command::Config(args) => cli::config::run(&args),
        Command::Client(args) => cli::client::run(&args),
        Command::Cluster(args) => cli::cluster::run(&args),
        Command::Doctor(args) => return cli::doctor::run(&args),
        Command::Feed(args) => cli::feed::run(&args),
        Command::Book(args) => cli::views::run_book(&args),
        Command::Candles(args) => cli::views::run_candles(&args),
        Command::Trades(args) => cli::views::run_trades(&args),
        Command::Stat(args) => cli::stat::run(&args),
        Command::Log(args) => return cli::log::run(&args),
        Command::Demo(args) => Ok(cli::demo::run(&args)?),
        Command::Sandbox(args) => Ok(cli::replay::sandbox::run(&args)?),
        Command::Replay(args) => return Ok(cli::replay::run(&args)?),
        Command::Bench(args) => run_package(BENCH, &args).map(|never| match never {}),
        Command::DemoBroker(args) => Ok(cli::demo::run_broker(&args)?),
        Command::DemoClients(args) => Ok(cli::demo::run_clients(&args)?),
        Command::BooksDiff(args) => Ok(cli::demo::run_diff(&args)?),
        Command::Sim(args) => cli::sim::run(&args),
        Command::Market(args) => Ok(cli::market::run(&args)?),
        Command::Archive(args) => cli::programs::run(&args).map(|never| match never {}),
        Command::Report(args) => run_package(REPORTER, &args).map(|never| match never {}),
        Command::Api(args) => run_package(API, &args).map(|never| match never {}),
        Command::Desk(args) => run_package(DESK, &args).map(|never| match never {}),
        Command::Key(args) => cli::programs::run_venue("key", args),
        Command::Top(args) => run_package(TOP, &args).map(|never| match never {}),
        Command::Metrics(args) => run_package(METRICS, &args).map(|never| match never {}),
        Command::Fix(args) => run_package(FIX, &args).map(|never| match never {}),
        Command::Hw(args) => run_package(HW, &args).map(|never| match never {}),
        Command::PortTest(args) => cli::port_test::run(&args),
        Command::Confined(args) => match cli::confined::run(&args)? {},
        Command::Manual(args) => cli::manual::run(&args, Arguments::command()),
    };
    done.map(|()| ExitCode::SUCCESS)
}
