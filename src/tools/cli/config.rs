//! `rialto config check`: checks a configuration as a start would, and prints a summary. Starts
//! nothing, opens no log and makes no secret.

use std::path::PathBuf;

use rialto_config::market::{Market, TradingCalendar};
use rialto_config::venue::{Endpoint, Program, Venue};
use rialto_config::{
    Access, Backend, ClusterTransport, Companions, Config, Durability, PayloadStream, Retention,
    Service, Snapshots,
};
use rialto_console::{eprintln, print, println};
use rialto_control_plane::copies::{State, is_url};
use rialto_net::{Marking, PortSettings};
use rialto_runtime::agent::cores;

use crate::CliError;

/// Arguments of `rialto config`.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Check a node's configuration and, if given, a market file.
    #[command(after_help = "Example:\n  \
        rialto config check hwconfig/demo.toml --market hwconfig/market-small.toml")]
    Check {
        /// The node's configuration [default: `RIALTO_CONFIG`, else /etc/rialto/node.toml].
        file: Option<PathBuf>,
        /// A market file, which must fit the node.
        #[arg(long)]
        market: Option<PathBuf>,
    },
}

/// Checks the files and prints a summary of the configuration.
///
/// # Errors
/// File, key, value and rule of what is wrong.
pub fn run(args: &Args) -> Result<(), CliError> {
    let Command::Check { file, market } = &args.command;
    let file = &rialto_config::locate(file.as_deref())?;
    let config = Config::load(file)?;
    rialto_node::FEATURES.check(&config, file)?;
    config.placement().fits(file, &cores())?;
    if let Some(line) = config.recovery().and_then(|recovery| recovery.aeron.as_ref()) {
        line.fits(file, &cores())?;
    }
    config.check_disks().map_err(std::io::Error::other)?;
    rialto_node::check_certificates(&config)?;
    config.venue().map_or(Ok(()), Venue::check_servers).map_err(std::io::Error::other)?;
    print!("{}", describe(&config));
    for (topic, text) in networks(&config) {
        println!("{topic:<13}{text}");
    }
    if let Some(Service { order_entry: entry, .. }) = config.service()
        && let Some(path) = &entry.access_file
    {
        Access::load(path, &entry.allow)?;
        println!("access       {}, read again when it changes", path.display());
    }
    if config.venue().and_then(|venue| venue.kept_days.as_ref()).is_some_and(|it| is_url(&it.1)) {
        let (finding, remedy) = State::Url.words();
        eprintln!("warning: {finding}: {remedy}");
    }
    if let Some(path) = market {
        let market = Market::load(path)?;
        // A venue has administrative ports of its own.
        config.venue().map_or_else(|| market.can_begin(), |_| market.defines_something())?;
        market.fits(&config)?;
        market.prices_can_rise(&config)?;
        market.warn_of_zero_limits();
        println!("market       {}", market.summary());
        if market.calendar().is_some_and(TradingCalendar::has_several_sessions) {
            println!(
                "calendar     each entry of calendar.hours ends all day orders, stop orders too; \
                 a pause in calendar.breaks keeps them"
            );
        }
    }
    Ok(())
}

fn describe(config: &Config) -> String {
    let node = config.node();
    let logs = config.logs();
    let durability = match logs.durability {
        Durability::Memory => "memory",
        Durability::Disk => "disk",
    };
    let threads = config.placement().threads.iter().map(|thread| {
        let stages: Vec<_> = thread.stages.iter().map(|stage| stage.name()).collect();
        let core = thread.core.map_or("any core".to_owned(), |core| format!("core {core}"));
        format!("{core}: {}", stages.join(" > "))
    });
    let threads: Vec<_> = threads.collect();
    let capacity = config.capacity();
    format!(
        "node         {} \"{}\"\n\
         logs         {}, durability {durability}, segments {} and {} MiB\n\
         snapshots    {}\n\
         retention    {}\n\
         control      {}, key {}\n\
         {}\n\
         placement    {}\n\
         starts       {}\n\
         capacity     {} orders, {} ports, {} accounts, {} instruments\n",
        node.id,
        node.name,
        logs.directory.display(),
        logs.command_segment_bytes >> 20,
        logs.event_segment_bytes >> 20,
        snapshots(config.snapshots()),
        retention(config.retention()),
        config.control().directory.display(),
        config.control().cluster_key_file.display(),
        service(config.service()),
        threads.join("\n             "),
        config.venue().map_or_else(|| companions(config.companions()).to_owned(), services),
        capacity.orders,
        capacity.ports,
        capacity.accounts,
        capacity.instruments,
    )
}

fn service(service: Option<&Service>) -> String {
    let Some(Service { order_entry: entry, dpdk, feed, admin }) = service else {
        return "observer     serves no participants: start it with `rialto observe`".to_owned();
    };
    let device = match entry.backend {
        Backend::Dpdk => format!("dpdk {}", dpdk.device),
        Backend::Kernel => "kernel sockets".to_owned(),
    };
    let allow: Vec<_> = entry.allow.iter().map(ToString::to_string).collect();
    format!(
        "order entry  {} over {device}, {} connections from {}\n\
         feed         {} ttl {}\n\
         admin        {}",
        entry.listen,
        entry.connections_max,
        allow.join(", "),
        feed.group,
        feed.ttl,
        admin.listen,
    )
}

/// The ports, the further lines of the feed and the cluster, as far as the node uses them.
fn networks(config: &Config) -> impl Iterator<Item = (&'static str, String)> {
    let network = config.network();
    let entry = network.port.as_ref().map(|entry| port(Some(entry), network.marking));
    let feed = network.feed.as_ref().map(|feed| port(feed.port.as_ref(), feed.marking));
    let capture = network
        .capture
        .as_ref()
        .map(|capture| format!("{}, at most {} MiB", capture.file.display(), capture.bytes >> 20));
    let aeron = config.recovery().and_then(|recovery| recovery.aeron.as_ref()).map(|line| {
        let control = || format!("control port {}", line.port);
        let channel = line.group.map_or_else(control, |group| format!("multicast to {group}"));
        format!("Aeron {channel}, stream {}", line.stream)
    });
    let lines = [
        ("port", entry),
        ("feed's port", feed),
        ("capture", capture),
        ("feed's line", aeron),
        ("cluster", cluster(config)),
    ];
    lines.into_iter().filter_map(|(topic, text)| Some((topic, text?)))
}

/// A DPDK port with its VLAN; `None` = that of order entry.
fn port(port: Option<&PortSettings>, marking: Marking) -> String {
    let devices = |port: &PortSettings| port.devices().collect::<Vec<_>>().join(" with standby ");
    let devices = port.map_or_else(|| "that of order entry".to_owned(), devices);
    match marking.vlan {
        0 => format!("{devices}, no VLAN"),
        vlan => format!("{devices}, VLAN {vlan}"),
    }
}

fn cluster(config: &Config) -> Option<String> {
    let cluster = config.cluster()?;
    let replication = config.replication();
    let transport = match (&cluster.transport, replication.group) {
        (ClusterTransport::Udp, None) => "UDP unicast".to_owned(),
        (ClusterTransport::Udp, Some(group)) => format!("UDP multicast to {group}"),
        (ClusterTransport::Aeron(aeron), _) => match aeron.payload {
            PayloadStream::Multicast { group, .. } => format!("Aeron multicast to {group}"),
            PayloadStream::Destinations { control_port } => {
                format!("Aeron control port {control_port}")
            }
        },
    };
    let port = replication.port.as_ref();
    let path =
        port.map_or("kernel sockets".to_owned(), |port| format!("dpdk {}", port.dpdk.device));
    let voters = cluster.hosts(true);
    let learners = cluster.hosts(false);
    Some(format!("voters {voters:?}, learners {learners:?}; {transport} over {path}"))
}

/// The companions of a venue, each with its address if it serves clients.
fn services(venue: &Venue) -> String {
    let service = |program: Program| {
        let address = match program {
            Program::Api => venue.public(Endpoint::Api),
            Program::Fix => venue.public(Endpoint::Fix),
            Program::Desk => venue.leader(Endpoint::Desk),
            Program::Metrics => venue.listen(Endpoint::Metrics),
            _ => return program.name().to_owned(),
        };
        format!("{} at {address}", program.name())
    };
    let programs = Program::ALL.into_iter().filter(|program| venue.runs(*program));
    programs.map(service).collect::<Vec<_>>().join(", ")
}

const fn companions(companions: &Companions) -> &'static str {
    let Companions { reporter, api } = companions;
    match (reporter, api) {
        (None, None) => "no other program",
        (Some(_), None) => "the reporter",
        (None, Some(_)) => "the API server",
        (Some(_), Some(_)) => "the reporter and the API server",
    }
}

fn snapshots(snapshots: &Snapshots) -> String {
    match snapshots.every_commands {
        0 => "none".to_owned(),
        every => format!("every {every} commands, in {}", snapshots.directory.display()),
    }
}

fn retention(retention: &Retention) -> String {
    let Retention::Needed(kept) = retention else { return "everything is kept".to_owned() };
    let hours = kept.time.second() / 3_600;
    let gib = kept.bytes >> 30;
    let percent = kept.disk_percent;
    let archive = kept.archive.as_ref();
    let parts = [
        Some("what a restart and the day's sessions need".to_owned()),
        (hours > 0).then(|| format!("the last {hours} hours")),
        (gib > 0).then(|| format!("the last {gib} GiB of each log")),
        archive.map(|path| format!("days that are not in {}", path.display())),
        (percent > 0).then(|| format!("everything while the disk is less than {percent} % full")),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
}
