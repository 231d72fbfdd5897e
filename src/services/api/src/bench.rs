//! `rialto api bench`: an alias of `rialto bench api`. The benchmark is part of `rialto-bench`, so
//! that the server does not link the test harness.

use std::os::unix::process::CommandExt as _;
use std::process::Command;
use std::{env, io};

use rialto_broker::failure::Failure;
use rialto_runtime::logging::pass_on;

/// Arguments of `rialto api bench`, which are passed on to the benchmark.
#[derive(Debug, clap::Args)]
#[command(after_help = "rialto and rialto-bench of the same build must be in this program's \
    directory, and wrk on the PATH (Debian: apt-get install wrk). All connections stay on the \
    loopback interface.")]
pub(crate) struct Args {
    /// Duration of each phase, in seconds: 1 to 50.
    #[arg(long, value_name = "S", default_value_t = 10)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=50))]
    seconds: u32,
    /// Orders per second.
    #[arg(long, value_name = "N", default_value_t = 2_000)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=20_000))]
    rate: u32,
    /// Numbers of WebSocket subscribers to an order book; each number is measured.
    #[arg(long, value_name = "N,...", value_delimiter = ',', default_values_t = [1_000, 10_000])]
    clients: Vec<usize>,
    /// Print the results as a line of JSON.
    #[arg(long)]
    json: bool,
}

/// Replaces this process with the benchmark. Returns only if that fails.
pub(crate) fn run(Args { seconds, rate, clients, json }: &Args) -> Result<(), Failure> {
    let path = env::current_exe()?.with_file_name("rialto-bench");
    let error = pass_on(&mut Command::new(&path))
        .args(["api", "--bare", &format!("--seconds={seconds}"), &format!("--rate={rate}")])
        .args(clients.iter().map(|count| format!("--clients={count}")))
        .args(json.then_some("--json"))
        .exec();
    let why = match error.kind() {
        io::ErrorKind::NotFound => rialto_text::program::missing("rialto-bench"),
        _ => error.to_string(),
    };
    Err(Failure::File { path, why })
}
