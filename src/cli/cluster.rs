//! `rialto cluster`: shows the state of a cluster's node and passes an operator's requests to it.
//!
//! Uses files of the node instead of a connection, because followers do not listen.

use std::io;
use std::net::SocketAddrV4;
use std::path::PathBuf;

use rialto_admin::CliError;
use rialto_config::Config;
use rialto_lab::{drill, soak};
use rialto_node::{PeerState, Request, Troubles, setting_names};
use rialto_runtime::counters::CounterReader;
use serde_json::{Map, Value, json};

/// Arguments of `rialto cluster`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto cluster status --config node.toml\n  \
    rialto cluster transfer --config node.toml   before maintenance of the leader's machine\n  \
    rialto cluster transfer --to 2 --config node.toml\n  \
    rialto cluster promote --config node.toml    if failover = \"manual\" and the leader fails\n  \
    rialto cluster add 4@10.9.1.4:9200 --config node.toml    at the leader; then start host 4\n  \
    rialto cluster remove 3 --config node.toml               at the leader; then stop host 3\n  \
    rialto cluster activate 3 --config node.toml             at the leader, after all upgrades\n  \
    rialto cluster recover-quorum --lost 3 --config node.toml\n\n\
    After `add` or `remove`, change the list of hosts in every node's configuration, too, before \
    the node starts again.")]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Show the state of this machine's node and, as that node sees them, of the other nodes.
    Status {
        #[command(flatten)]
        node: NodeArgs,
        /// Print JSON.
        #[arg(long)]
        json: bool,
    },
    /// Have this machine's node call an election; the other nodes refuse while they hear a leader.
    Promote(NodeArgs),
    /// Stop the leader of a test cluster on this machine repeatedly, and report what brokers
    /// notice.
    Drill(drill::Args),
    /// Run a test cluster with its companions under load and random faults for a long time, watch
    /// memory, handles and disk, and check in the end that nothing was lost.
    Soak(soak::Args),
    /// Have this machine's node, the leader, hand over to the fittest voter.
    Transfer {
        /// Hand over to this host, and wait until it leads.
        #[arg(long, value_name = "HOST")]
        to: Option<u32>,
        #[command(flatten)]
        node: NodeArgs,
    },
    /// Have this machine's node, the leader, add a host to the cluster.
    Add {
        /// The host's number, and the address where it receives messages of the cluster.
        #[arg(value_name = "HOST@ADDRESS", value_parser = host_at)]
        host: (u32, SocketAddrV4),
        /// The host receives the log but does not vote.
        #[arg(long)]
        learner: bool,
        #[command(flatten)]
        node: NodeArgs,
    },
    /// Have this machine's node, the leader, remove a host permanently.
    Remove {
        /// The host's number.
        host: u32,
        #[command(flatten)]
        node: NodeArgs,
    },
    /// Have this machine's node, the leader, switch all nodes to a version of the rules.
    Activate {
        /// The version.
        version: u32,
        #[command(flatten)]
        node: NodeArgs,
    },
    /// Continue without a quorum that is permanently lost: this machine's node continues alone with
    /// its log until other hosts have joined it.
    ///
    /// Its log must be the longest that is left; frames that only lost hosts had are lost. The
    /// trading day continues under a new session id. Refused while a quorum is alive.
    RecoverQuorum {
        /// A host that is lost with its log; repeat the option for each.
        #[arg(long, value_name = "HOST")]
        lost: Vec<u32>,
        #[command(flatten)]
        node: NodeArgs,
    },
}

fn host_at(text: &str) -> Result<(u32, SocketAddrV4), String> {
    let parts =
        text.split_once('@').and_then(|(host, at)| Some((host.parse().ok()?, at.parse().ok()?)));
    parts.ok_or_else(|| {
        "a number, @ and an IPv4 address with its port, as in 4@10.9.1.4:9200".to_owned()
    })
}

#[derive(Debug, clap::Args)]
struct NodeArgs {
    /// The node's configuration.
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
}

/// Runs the command.
///
/// # Errors
/// There is no such node, or it does not answer.
pub fn run(args: &Args) -> Result<(), CliError> {
    match &args.command {
        Command::Status { node, json } => status(&Config::load(&node.config)?, *json),
        Command::Drill(args) => drill::run(args),
        Command::Soak(args) => soak::run(args),
        Command::Promote(node) => ask(node, Request::Promote),
        Command::Transfer { to: None, node } => ask(node, Request::Transfer),
        Command::Transfer { to: Some(host), node } => transfer_to(*host, node),
        &Command::Add { host: (host, address), learner, ref node } => {
            ask(node, Request::Add { host, address, votes: !learner })
        }
        Command::Remove { host, node } => ask(node, Request::Remove { host: *host }),
        Command::Activate { version, node } => ask(node, Request::Activate { version: *version }),
        Command::RecoverQuorum { lost, node } => {
            ask(node, Request::RecoverQuorum { lost: lost.iter().copied().collect() })
        }
    }
}

fn ask(node: &NodeArgs, request: Request) -> Result<(), CliError> {
    let config = Config::load(&node.config)?;
    println!("{}", request.ask(&config.control().directory)?);
    Ok(())
}

fn transfer_to(host: u32, node: &NodeArgs) -> Result<(), CliError> {
    let config = Config::load(&node.config)?;
    // A node of an earlier release would drop the request without an answer.
    let reader = CounterReader::open(&config.logs().directory)?;
    if reader.is_running() && own_troubles(&reader).is_none() {
        let why = "the node that runs here is of an earlier release, which does not know --to: \
                   leave it out";
        return Err(io::Error::other(why).into());
    }
    println!("{}", Request::transfer_to(host, &config.control().directory)?);
    Ok(())
}

/// The troubles of this machine's node; `None` if it is of an earlier release.
fn own_troubles(reader: &CounterReader) -> Option<Troubles> {
    let (_, bits) = reader.counters().find(|(name, _)| name == "health.troubles")?;
    Some(Troubles(bits.try_into().ok()?))
}

fn status(config: &Config, as_json: bool) -> Result<(), CliError> {
    let file = CounterReader::open(&config.logs().directory)?;
    let mut counters: Map<String, Value> = file
        .counters()
        .filter_map(|(name, value)| Some((name.strip_prefix("replica.")?.to_owned(), json!(value))))
        .collect();
    if counters.is_empty() {
        return Err(CliError::NoCluster { directory: config.logs().directory.clone() });
    }
    let is_running = file.is_running();
    // A node that does not run knows nothing of the other nodes.
    let peers = if is_running { peers(config) } else { Ok(Vec::new()) };
    if as_json {
        counters.insert("running".to_owned(), json!(is_running));
        counters.insert("troubles".to_owned(), json!(own_troubles(&file)));
        counters.insert("peers".to_owned(), json!(peers.unwrap_or_default()));
        println!("{}", Value::Object(counters));
        return Ok(());
    }
    if !is_running {
        println!("the node is not running; these are its last values");
    }
    let value = |name: &str| counters.get(name).and_then(Value::as_u64).unwrap_or_default();
    let [leader, voters, quorum] = ["leader", "voters", "quorum"].map(value);
    // A founder is elected alone, and serves only when a quorum has joined it.
    let is_forming = voters < quorum;
    let role = match (value("leads"), leader) {
        (0, _) if value("elected") == 1 && is_forming => "waits for a quorum".to_owned(),
        (0, 0) if value("elected") == 1 => "takes over".to_owned(),
        (0, 0) => "hears no leader".to_owned(),
        (0, leader) => format!("follows host {leader}"),
        _ => "leads".to_owned(),
    };
    println!(
        "host {} (incarnation {}) {role} in term {}",
        value("host"),
        value("incarnation"),
        value("term")
    );
    let part = if value("votes") == 1 { "votes" } else { "does not vote" };
    println!("{part}; cluster of {} voters, {} learners", value("voters"), value("learners"));
    let [last, committed, durable] = ["last_index", "committed_index", "durable_index"].map(value);
    println!("log ends at frame {last}, committed up to {committed}, persisted up to {durable}");
    if let Some(troubles) = own_troubles(&file).filter(|troubles| *troubles != Troubles::NONE) {
        println!("unfit: {troubles}");
    }
    let (needed, reachable) = (quorum.max(voters / 2 + 1), value("reachable_voters"));
    if is_running && quorum > 0 && voters > 0 {
        if is_forming || (leader == 0 && reachable < needed) {
            println!("no quorum: {needed} voters are needed, and {reachable} can be reached");
        } else if leader == 0 && value("manual_failover") == 1 {
            println!("failover is manual: run `rialto cluster promote` on the longest log's host");
        }
    }
    match peers {
        Ok(peers) => {
            for peer in &peers {
                println!("{}", peer_text(peer, committed, is_forming));
            }
        }
        Err(error) => println!("the state of the other hosts is unknown ({error})"),
    }
    Ok(())
}

/// The state of the other hosts, as the node on this machine sees it.
fn peers(config: &Config) -> Result<Vec<PeerState>, CliError> {
    let said = Request::Peers.ask(&config.control().directory)?;
    Ok(serde_json::from_str(&said).map_err(io::Error::other)?)
}

fn peer_text(peer: &PeerState, committed: u64, is_forming: bool) -> String {
    let &PeerState { host, votes, is_member, is_there, leader, last_index, .. } = peer;
    let part = match (is_member, votes) {
        (false, _) => "is no member",
        (true, true) => "votes",
        (true, false) => "is a learner",
    };
    if !is_there {
        return format!(
            "host {host} {part}; no messages from it: not running, or unreachable from this host"
        );
    }
    let follows = match leader {
        Some(leader) if leader == host && is_forming => "waits for a quorum".to_owned(),
        Some(leader) if leader == host => "leads".to_owned(),
        Some(leader) => format!("follows host {leader}"),
        None => "hears no leader".to_owned(),
    };
    let behind = match committed.saturating_sub(last_index) {
        0 => "has every frame that is committed".to_owned(),
        frames => format!("lags by {frames} frames"),
    };
    let mut parts = vec![format!("host {host} {part}; {follows}, {behind}")];
    let troubles = peer.troubles.filter(|troubles| *troubles != Troubles::NONE);
    parts.extend(troubles.map(|troubles| format!("unfit: {troubles}")));
    if peer.differing_settings != 0 {
        parts.push(format!("differs in {}", setting_names(peer.differing_settings.into())));
    }
    parts.join("; ")
}
