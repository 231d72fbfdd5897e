//! `rialto run`: runs a node from its configuration until it is told to stop.

use std::io::{self, Write as _};
use std::net::SocketAddrV4;
use std::ops::RangeInclusive;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use rialto_config::venue::{Endpoint, Program, Venue};
use rialto_config::{Config, locate};
use rialto_control_plane::host_files::typed_name;
use rialto_control_plane::supervisor::is_watched;
use rialto_control_plane::{files, signals};
use rialto_node::{Bench, Node, NodeError, OnLoss, Start, repair_logs};
use rialto_protocol::types::Nanos;
use rialto_runtime::agent::real_time;
use rialto_runtime::logging::{pass_on, tell};
use rialto_runtime::sys::memory;
use rialto_runtime::sys::process::{die_with, ignore_hang_ups, leave_no_files};

use super::host::{check_host, warn_of_memory_shortage};
use super::initial_market::{InitialMarket, lost_log};
use super::log::start_shadow;
use crate::CliError;

/// Arguments of `rialto run`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto run                                  the venue that `rialto init` or `rialto join` has \
    set up\n  \
    rialto run --config venue/node.toml         one that was set up with --directory\n  \
    rialto run --config node.toml --market market.toml --secrets secrets.txt    a bare node\n\n\
    A venue begins with the market file of `rialto init`. A bare node, whose file has no [venue], \
    begins an empty log with --market, unless another host of its cluster has a log; it shows each \
    port's secret once, on the terminal or in the file of --secrets.\n\
    If the log already has a market, that market stays and the node's log lists how --market \
    differs, so a service can always use the same command line.\n\
    SIGINT and SIGTERM stop the node in order. SIGHUP reloads certificates, access lists and FIX \
    sessions. The node logs to standard error, on a terminal only warnings; RUST_LOG=info or debug \
    adds detail.")]
pub struct Args {
    /// The node's configuration [default: `RIALTO_CONFIG`, else /etc/rialto/node.toml].
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// The market file with which the empty log of a bare node begins.
    #[arg(long, value_name = "FILE")]
    market: Option<PathBuf>,
    /// Write the secrets that a bare node generates to this new file, readable by you alone,
    /// instead of the terminal.
    #[arg(long, value_name = "FILE", requires = "market")]
    secrets: Option<PathBuf>,
    /// Write all order books to this file when the node stops.
    #[arg(long, value_name = "FILE")]
    books_out: Option<PathBuf>,
    /// Start although a file of the log or the control file is missing, damaged or an earlier copy.
    /// A host of a cluster fetches the log from the others. A lone host loses the orders that its
    /// files lack, and all after the first damaged frame, which `rialto log verify` finds. The
    /// trading day continues under a new session id, or a new exchange begins.
    #[arg(long)]
    new_incarnation: bool,
    /// Source ports whose connections and datagrams order entry echoes: set by `rialto bench`.
    #[arg(long, hide = true, value_name = "FROM-TO", value_parser = ports)]
    bench_echo: Option<RangeInclusive<u16>>,
    /// End with this process, which has started this one: set by `rialto replay`.
    #[arg(long, hide = true, value_name = "PID")]
    child_of: Option<u32>,
}

fn ports(text: &str) -> Result<RangeInclusive<u16>, String> {
    let ports =
        text.split_once('-').and_then(|(from, to)| Some((from.parse().ok()?, to.parse().ok()?)));
    ports.map(|(from, to)| from..=to).ok_or_else(|| "two ports, as in 64000-64999".to_owned())
}

/// The lines of the log without `RUST_LOG`. A person also learns why a start takes long.
#[must_use]
pub fn log_levels() -> &'static str {
    if is_watched() {
        "warn,rialto_node::startup::progress=info,rialto_node::startup::locks=info"
    } else {
        "info"
    }
}

/// Runs the node until it is told to stop.
///
/// # Errors
/// Why the node did not start, or why it stopped.
pub fn run(args: Args) -> Result<(), CliError> {
    if let Some(parent) = args.child_of
        && !die_with(parent)?
    {
        return Err(io::Error::other("the program that started this node has ended").into());
    }
    ignore_hang_ups();
    let path = locate(args.config.as_deref())?;
    let config = Config::load_serving(&path)?;
    files::become_node_user(&config);
    rialto_node::FEATURES.check(&config, &path)?;
    let on_loss = OnLoss::at_start(args.new_incarnation);
    let initial = match (config.venue(), args.market.as_deref()) {
        (Some(_), market) => Some(InitialMarket::of_venue(&config, &path, market, on_loss)?),
        (None, None) => match lost_log(&config)? {
            Some(error) => return Err(error.into()),
            None => None,
        },
        (None, Some(market)) => {
            let secrets = args.secrets.as_deref();
            Some(InitialMarket::new(&config, &path, market, secrets, on_loss)?)
        }
    };
    let now = real_time();
    let market = initial.as_ref().and_then(|initial| initial.maker(now));
    let bench = args.bench_echo.map(|echo_ports| Bench { echo_ports });
    let start = Start {
        market,
        books_out: args.books_out,
        new_incarnation: args.new_incarnation,
        shadow: start_shadow(&config),
        host: check_host(&config, &path)?,
        bench,
        transport: None,
    };
    run_to_end(&config, start, now, ("run", &path), initial.as_ref())
}

/// Runs a node until it is told to stop. If the node has to start again at once, `again` is the
/// subcommand and the configuration file to start it with. `initial` is the market file, if there
/// is one.
pub(super) fn run_to_end(
    config: &Config,
    start: Start,
    now: Nanos,
    again: (&str, &Path),
    initial: Option<&InitialMarket<'_>>,
) -> Result<(), CliError> {
    files::keep_private(config);
    if !config.prefaults() {
        memory::spare();
    }
    warn_of_memory_shortage(config);
    let stop = signals::stop()?;
    let hung_up = signals::reload()?;
    let books_out = start.books_out.clone();
    let keeps_incarnation = !start.new_incarnation;
    let started = Node::start_and_inspect(config, start, now, &mut |engine| {
        if let Some(initial) = initial {
            initial.compare(engine);
        }
    });
    let is_repaired = |error| keeps_incarnation && repair_logs(config, error);
    if started.as_ref().is_err_and(is_repaired) && !stop.is_set() {
        return Err(begin_anew(again, books_out.as_deref()).into());
    }
    let mut node = started?;
    node.supervise(config, again.1, hung_up);
    if node.wait_ready(&stop)? {
        if let Some(initial) = initial {
            initial.hand_over()?;
        }
        if let Some(venue) = config.venue().filter(|_| is_watched() && again.0 == "run") {
            tell("rialto", summary(venue, config.public_ufo(), again.1));
        }
        // The reader of standard output may have gone, or hang; the node serves all the same.
        std::thread::spawn(|| writeln!(io::stdout(), "ready"));
    }
    let ended = node.join(&stop);
    if let Some(initial) = initial {
        initial.hand_over_if_valid()?;
    }
    match ended {
        Err(NodeError::Moved { .. } | NodeError::Refounded(_) | NodeError::PortReset)
            if !stop.is_set() =>
        {
            Err(begin_anew(again, books_out.as_deref()).into())
        }
        Err(ref error @ (NodeError::Stage(_) | NodeError::Store(_)))
            if !stop.is_set() && repair_logs(config, error) =>
        {
            Err(begin_anew(again, books_out.as_deref()).into())
        }
        Ok(()) if is_watched() && again.0 == "run" => {
            tell("rialto", "stopped in order; the same command continues");
            Ok(())
        }
        ended => Ok(ended?),
    }
}

/// The addresses of a venue, and what to type next.
fn summary(venue: &Venue, ufo: Option<SocketAddrV4>, file: &Path) -> String {
    let mut lines = vec![
        "this host runs until Ctrl-C".to_owned(),
        format!("  OUCH  {}", venue.public(Endpoint::OrderEntry)),
    ];
    lines.extend(ufo.map(|address| format!("  UFO   {address}")));
    lines.push(format!("  feed  {}", venue.listen(Endpoint::Feed)));
    lines.extend(
        venue.runs(Program::Fix).then(|| format!("  FIX   {}", venue.public(Endpoint::Fix))),
    );
    let scheme = if venue.api.tls.is_some() { "https" } else { "http" };
    let page = || format!("  page  {scheme}://{}/", venue.public(Endpoint::Api));
    lines.extend(venue.runs(Program::Api).then(page));
    lines.push(format!(
        "Next, in another terminal: {} top --config {}",
        typed_name(),
        file.display()
    ));
    lines.join("\n")
}

/// Replaces this process by a new one of the same program, started as any start but the first. The
/// kernel closes all files, network cards included. Returns only on failure.
fn begin_anew((subcommand, config): (&str, &Path), books_out: Option<&Path>) -> io::Error {
    if let Err(error) = leave_no_files() {
        return error;
    }
    ignore_hang_ups();
    let mut command = Command::new("/proc/self/exe");
    command.arg0("rialto").arg(subcommand).arg("--config").arg(config);
    if let Some(path) = books_out {
        command.arg("--books-out").arg(path);
    }
    pass_on(&mut command).exec()
}
