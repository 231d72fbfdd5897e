//! `rialto fix bench`: an alias of `rialto bench fix`, so that the gateway links no test harness.

use std::os::unix::process::CommandExt as _;
use std::process::Command;
use std::{env, io};

use rialto_runtime::logging::pass_on;

use crate::Failure;

/// Arguments of `rialto fix bench`.
#[derive(Debug, clap::Args)]
#[command(after_help = "The programs rialto and rialto-bench of the same build must be in this \
    program's directory. All connections stay on the loopback interface.")]
pub(crate) struct Args {
    /// Duration of each measurement, in seconds: 1 to 60.
    #[arg(long, value_name = "S", default_value_t = 10)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=60))]
    seconds: u64,
    /// Concurrent sessions in the throughput measurement: 1 to 200.
    #[arg(long, value_name = "N", default_value_t = 50)]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=200))]
    sessions: u16,
    /// Orders in flight per session: 1 to 1000.
    #[arg(long, value_name = "N", default_value_t = 20)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=1_000))]
    window: u32,
    /// Print the results as a line of JSON.
    #[arg(long)]
    json: bool,
}

/// Replaces this process with `rialto-bench`. Returns only on failure.
pub(crate) fn run(Args { seconds, sessions, window, json }: &Args) -> Result<(), Failure> {
    let path = env::current_exe()?.with_file_name("rialto-bench");
    let options = format!("fix --bare --seconds {seconds} --sessions {sessions} --window {window}");
    let mut command = Command::new(&path);
    let error =
        pass_on(&mut command).args(options.split(' ')).args(json.then_some("--json")).exec();
    let why = match error.kind() {
        io::ErrorKind::NotFound => rialto_text::program::missing("rialto-bench"),
        _ => error.to_string(),
    };
    Err(Failure::File { path, why })
}
