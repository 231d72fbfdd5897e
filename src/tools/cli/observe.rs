//! `rialto observe`: runs a learner, which receives the whole log and never votes. It serves as a
//! remote backup, or as a copy of the logs for programs that read them.

use std::path::PathBuf;

use rialto_config::Config;
use rialto_control_plane::files::become_node_user;
use rialto_node::Start;
use rialto_runtime::agent::real_time;

use super::host::check_host;
use super::log::start_shadow;
use super::run::run_to_end;
use crate::CliError;

/// Arguments of `rialto observe`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto cluster add 4@10.9.1.4:9200 --learner --config node.toml   at the leader, if host 4 is \
    new\n  \
    rialto observe --config observer.toml                             on host 4\n  \
    rialto log replay /var/lib/rialto/commands                        on host 4, at any time\n\n\
    The configuration is that of a host listed in cluster.learners. [order_entry], [feed] and \
    [admin] are not needed; `rialto observe` ignores them.\n\
    The observer logs its position every 5 s until it has caught up, then every minute. It stops \
    if its state differs from that of the other nodes, and keeps its files.")]
pub struct Args {
    /// The observer's configuration [default: `RIALTO_CONFIG`, else /etc/rialto/node.toml].
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Write all order books to this file when the observer stops.
    #[arg(long, value_name = "FILE")]
    books_out: Option<PathBuf>,
    /// Start although the log is damaged, or the log or the control file is missing. The observer
    /// receives the missing part from the other nodes.
    #[arg(long)]
    new_incarnation: bool,
}

/// Runs the observer until it is told to stop.
///
/// # Errors
/// Why the observer did not start, or why it stopped.
pub fn run(args: Args) -> Result<(), CliError> {
    rialto_runtime::sys::process::ignore_hang_ups();
    let path = rialto_config::locate(args.config.as_deref())?;
    let config = Config::load_observing(&path)?;
    become_node_user(&config);
    rialto_node::FEATURES.check(&config, &path)?;
    let start = Start {
        books_out: args.books_out,
        new_incarnation: args.new_incarnation,
        shadow: start_shadow(&config),
        host: check_host(&config, &path)?,
        ..Start::default()
    };
    run_to_end(&config, start, real_time(), ("observe", &path), None)
}
