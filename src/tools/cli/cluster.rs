//! `rialto cluster`: shows the state of a cluster's node and passes an operator's requests to it.

use std::io;
use std::net::SocketAddrV4;
use std::path::PathBuf;
use std::time::Duration;

use rialto_config::Config;
use rialto_config::venue::Endpoint;
use rialto_console::println;
use rialto_control_plane::membership::hosts::Hosts;
use rialto_control_plane::membership::removal::{REMOVED, REMOVED_REMEDY, was_removed};
use rialto_control_plane::membership::token;
use rialto_control_plane::requests::{self, Request};
use rialto_control_plane::{Cause, Error, Refusal, Role, operator};
use rialto_lab::{drill, soak};
use rialto_node::{PeerState, Troubles, confirm_date, setting_names};
use rialto_protocol::types::Date;
use rialto_runtime::agent::real_time;
use rialto_runtime::counters::CounterReader;
use serde_json::{Map, Value, json};

use crate::CliError;

/// Arguments of `rialto cluster`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto cluster status\n  \
    rialto cluster transfer --to 2         before maintenance of the leader's machine\n  \
    rialto cluster promote                 if failover = \"manual\" and the leader fails\n  \
    rialto cluster add 4@10.9.1.4:9200     then `rialto join` on host 4\n  \
    rialto cluster token 3                 then `rialto join` on the wiped host 3\n  \
    rialto cluster remove 3                then stop host 3\n  \
    rialto cluster activate 4              after all hosts were upgraded\n  \
    rialto cluster recover-quorum --lost 3\n\n\
    The commands work on every host of a venue. If the node is no venue, run transfer, add, remove \
    and activate on the leader's machine, and after add or remove change the list of hosts in \
    every node's configuration before the node starts again.")]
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
    /// Have the leader hand over to the fittest voter.
    Transfer {
        /// Hand over to this host, and wait until it leads.
        #[arg(long, value_name = "HOST")]
        to: Option<u32>,
        #[command(flatten)]
        node: NodeArgs,
    },
    /// Add a host to the cluster; in a venue, also make its join token.
    Add {
        /// The host's number, and the address where it receives messages of the cluster.
        #[arg(value_name = "HOST@ADDRESS", value_parser = host_at)]
        host: (u32, SocketAddrV4),
        /// The host receives the log but does not vote.
        #[arg(long)]
        learner: bool,
        #[command(flatten)]
        token: TokenArgs,
        #[command(flatten)]
        node: NodeArgs,
    },
    /// Make a join token for a host of the venue that was wiped, or whose token has expired.
    ///
    /// It needs no quorum. This host's earlier tokens for that host become invalid.
    Token {
        /// The host's number.
        host: u32,
        #[command(flatten)]
        token: TokenArgs,
        #[command(flatten)]
        node: NodeArgs,
    },
    /// Remove a host permanently.
    Remove {
        /// The host's number.
        host: u32,
        #[command(flatten)]
        node: NodeArgs,
    },
    /// Let a venue continue that was stopped for longer than its calendar's longest closure, or
    /// without a calendar for over 30 days.
    ///
    /// Log time never goes back if the clock was wrong, so a cluster waits, and a lone node exits
    /// and must be started again. The command works on any one host.
    ConfirmDate {
        /// Today's date, from another source than this host's clock.
        #[arg(value_name = "YYYY-MM-DD")]
        today: Date,
        #[command(flatten)]
        node: NodeArgs,
    },
    /// Switch all nodes to a version of the rules.
    Activate {
        /// The version.
        version: u32,
        #[command(flatten)]
        node: NodeArgs,
    },
    /// Raise the exchange's capacity to that of this host's configuration, between two days.
    ///
    /// It can never be lowered again, and every host needs the memory for it. The command also
    /// works without a cluster.
    RaiseCapacity(NodeArgs),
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
    /// The node's configuration; by default `RIALTO_CONFIG`, or else /etc/rialto/node.toml.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
}

impl NodeArgs {
    fn load(&self) -> Result<Config, CliError> {
        Ok(operator::load(self.config.as_deref())?)
    }
}

#[derive(Debug, clap::Args)]
struct TokenArgs {
    /// Write the host's join token to this file, instead of tokens/HOST.token in the venue's
    /// directory.
    #[arg(long, value_name = "FILE")]
    token: Option<PathBuf>,
    /// The hours until the token expires; by default 24.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=720))]
    hours: Option<u64>,
}

impl TokenArgs {
    /// The file for the token of `host`, if it may be written.
    fn file(&self, config: &Config, host: u32) -> Result<PathBuf, CliError> {
        let why = "only a venue has join tokens, and this node's configuration lacks [venue]";
        let venue = config.venue().ok_or_else(|| io::Error::other(why))?;
        let usual = || venue.directory.join(format!("tokens/{host}.token"));
        let file = self.token.clone().unwrap_or_else(usual);
        token::check_place(&file)?;
        Ok(file)
    }

    fn make(&self, config: &Config, host: u32) -> Result<(), CliError> {
        let file = self.file(config, host)?;
        let valid_for = self.hours.map_or(token::VALID_FOR, Duration::from_hours);
        token::make(config, host, valid_for, &file)?;
        let file = file.display();
        let hours = valid_for.as_secs() / 3_600;
        let own = config.venue().expect("checked above").listen(Endpoint::Cluster);
        println!("the token of host {host} is in {file}; it works once, within {hours} h");
        println!("copy it to that host, and run there: rialto join {own} --token FILE");
        Ok(())
    }
}

/// Runs the command.
///
/// # Errors
/// There is no such node, or it does not answer.
pub fn run(args: &Args) -> Result<(), CliError> {
    let (node, request) = match &args.command {
        Command::Status { node, json } => return status(&node.load()?, *json),
        Command::Drill(args) => return Ok(drill::run(args)?),
        Command::Soak(args) => return Ok(soak::run(args)?),
        Command::Token { host, token, node } => return token.make(&node.load()?, *host),
        Command::Add { host, learner, token, node } => {
            return add(&node.load()?, *host, !learner, token);
        }
        Command::ConfirmDate { today, node } => {
            confirm_date(&node.load()?, *today, real_time())?;
            println!("the log may continue on {today}");
            return Ok(());
        }
        Command::RaiseCapacity(node) => return crate::capacity::raise(&node.load()?),
        Command::Promote(node) => (node, Request::Promote),
        Command::Transfer { to, node } => (node, to.map_or(Request::Transfer, Request::TransferTo)),
        &Command::Remove { host, ref node } => (node, Request::Remove { host }),
        &Command::Activate { version, ref node } => (node, Request::Activate { version }),
        Command::RecoverQuorum { lost, node } => {
            (node, Request::RecoverQuorum { lost: lost.iter().copied().collect() })
        }
    };
    println!("{}", requests::ask(&node.load()?, request)?);
    Ok(())
}

fn add(
    config: &Config,
    (host, address): (u32, SocketAddrV4),
    votes: bool,
    token: &TokenArgs,
) -> Result<(), CliError> {
    let gets_token = config.venue().is_some() || token.token.is_some() || token.hours.is_some();
    if gets_token {
        token.file(config, host)?;
    }
    println!("{}", requests::ask(config, Request::Add { host, address, votes })?);
    if gets_token {
        token.make(config, host).map_err(|error| {
            io::Error::other(format!(
                "the host was added, but has no token ({error}): run `rialto cluster token {host}`"
            ))
        })?;
    }
    Ok(())
}

/// The troubles of this machine's node; `None` while it is starting.
fn own_troubles(reader: &CounterReader) -> Option<Troubles> {
    let (_, bits) = reader.counters().find(|(name, _)| name == "health.troubles")?;
    Some(Troubles(bits.try_into().ok()?))
}

/// Whether this machine's node sends nothing to its multicast group, on purpose.
fn is_unicast_only(reader: &CounterReader) -> bool {
    reader.counters().any(|(name, value)| name == "link.unicast_only" && value != 0)
}

/// Prints what is amiss on this machine's node, apart from its quorum.
fn print_own_state(reader: &CounterReader, has_lost_multicast: bool) {
    if let Some(troubles) = own_troubles(reader).filter(|troubles| *troubles != Troubles::NONE) {
        println!("unfit: {troubles}");
    }
    if has_lost_multicast {
        println!("this host {LOST_MULTICAST}");
    }
    if is_unicast_only(reader) {
        println!("sends commands by unicast on purpose: clients could join its multicast group");
    }
}

const LOST_MULTICAST: &str = "has lost the multicast, and gets commands by unicast";

fn status(config: &Config, as_json: bool) -> Result<(), CliError> {
    let file = CounterReader::open(&config.logs().directory)?;
    let mut counters: Map<String, Value> = file
        .counters()
        .filter_map(|(name, value)| Some((name.strip_prefix("replica.")?.to_owned(), json!(value))))
        .collect();
    if counters.is_empty() && config.cluster().is_some() && !file.is_running() {
        // A power cut has lost the replica's counters.
        return Err(CliError::NotRunning);
    }
    if counters.is_empty() {
        return Err(CliError::NoCluster { directory: config.logs().directory.clone() });
    }
    // A node that does not run knows nothing of the other nodes.
    let peers = file.is_running().then(|| peers(config));
    let peers = peers.filter(|peers| peers.is_ok() || file.is_running());
    let is_running = peers.is_some();
    let peers = peers.unwrap_or(Ok(Vec::new()));
    let running = if is_running { Ok(()) } else { Err(CliError::NotRunning) };
    let hosts = Hosts::current(config)?;
    let is_removed = was_removed(config) && counters.get("leader") == Some(&json!(0));
    if as_json {
        let addresses = hosts.all().map(|(host, at, _)| (host.to_string(), json!(at)));
        counters.insert("addresses".to_owned(), Value::Object(addresses.collect()));
        counters.insert("removed".to_owned(), json!(is_removed));
        counters.insert("running".to_owned(), json!(is_running));
        counters.insert("troubles".to_owned(), json!(own_troubles(&file)));
        counters.insert("unicast_only".to_owned(), json!(is_unicast_only(&file)));
        counters.insert("peers".to_owned(), json!(peers.as_deref().unwrap_or_default()));
        println!("{}", Value::Object(counters));
        return peers.and(running);
    }
    if is_removed {
        println!("{REMOVED}: {REMOVED_REMEDY}");
        return running;
    }
    if !is_running {
        println!("the node is not running; these are its last values");
    }
    let value = |name: &str| counters.get(name).and_then(Value::as_u64).unwrap_or_default();
    let [leader, voters, quorum] = ["leader", "voters", "quorum"].map(value);
    // A founder is elected alone, and serves only when a quorum has joined it.
    let is_forming = voters < quorum;
    let role = match Role::of(|name| counters.get(name.strip_prefix("replica.")?)?.as_u64()) {
        role if role.leads() => "leads".to_owned(),
        _ if value("elected") == 1 && is_forming => "waits for a quorum".to_owned(),
        Role::Follower { leader: Some(leader) } => format!("follows host {leader}"),
        _ if value("elected") == 1 => "takes over".to_owned(),
        _ => "hears no leader".to_owned(),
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
    print_own_state(&file, value("multicast_lost") == 1);
    let needed = quorum.max(voters / 2 + 1);
    let reachable = value("reachable_voters");
    if is_running && leader == 0 && value("refuses_jump") == 1 {
        println!(
            "the clock is far after the log: correct it, or run `rialto cluster confirm-date`"
        );
    } else if is_running && value("quorum_lost") == 1 {
        println!("no quorum: voters have lost their memory; run `rialto cluster recover-quorum`");
        if is_forming {
            println!("but if the venue has never traded, start its first host instead");
        }
    } else if is_running && quorum > 0 && voters > 0 {
        if is_forming || (leader == 0 && reachable < needed) {
            println!("no quorum: {needed} voters are needed, and {reachable} can be reached");
        } else if leader == 0 && value("manual_failover") == 1 {
            println!("failover is manual: run `rialto cluster promote` on the longest log's host");
        }
    }
    let own = OwnView { leader: (leader != 0).then_some(leader), committed, is_forming };
    for peer in &peers? {
        println!("{}", peer_text(peer, &own));
    }
    print_addresses(config, &hosts);
    running
}

fn print_addresses(config: &Config, hosts: &Hosts) {
    let addresses: Vec<_> = hosts.all().map(|(host, at, _)| format!("{host}@{at}")).collect();
    println!("addresses: {}", addresses.join(", "));
    if let Some(lists) = hosts.lists_of_brokers(config) {
        println!("{lists}");
    }
}

/// The state of the other hosts, as the node on this machine sees it.
pub(crate) fn peers(config: &Config) -> Result<Vec<PeerState>, CliError> {
    let ask = || requests::ask(config, Request::Peers);
    let said = ask().or_else(|error| match error {
        // The node stops, or starts again with an image. The question changes nothing.
        Error::Unanswered | Error::Refused(Refusal { cause: Cause::Stopping, .. }) => ask(),
        error => Err(error),
    });
    let unknown = |error| format!("the state of the other hosts is unknown: {error}");
    let said = said.map_err(|error| io::Error::other(unknown(error)))?;
    Ok(serde_json::from_str(&said).map_err(io::Error::other)?)
}

/// What this machine's node knows of the cluster.
struct OwnView {
    leader: Option<u64>,
    committed: u64,
    is_forming: bool,
}

fn peer_text(peer: &PeerState, own: &OwnView) -> String {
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
    if let Some(why) = peer.stranger {
        return format!("host {host} {part}; refused: it {why}");
    }
    // A leader that has just died counts as present for longer than the election takes.
    let another_leads = own.leader.is_some_and(|leader| leader != u64::from(host));
    let follows = match leader {
        Some(leader) if leader == host && own.is_forming => "waits for a quorum".to_owned(),
        Some(leader) if leader == host && another_leads => "led when it was last heard".to_owned(),
        Some(leader) if leader == host => "leads".to_owned(),
        Some(leader) => format!("follows host {leader}"),
        None => "hears no leader".to_owned(),
    };
    let behind = match own.committed.saturating_sub(last_index) {
        0 => "has every frame that is committed".to_owned(),
        frames => format!("lags by {frames} frames"),
    };
    let mut parts = vec![format!("host {host} {part}; {follows}, {behind}")];
    let troubles = peer.troubles.filter(|troubles| *troubles != Troubles::NONE);
    parts.extend(troubles.map(|troubles| format!("unfit: {troubles}")));
    if peer.differing_settings != 0 {
        parts.push(format!("differs in {}", setting_names(peer.differing_settings.into())));
    }
    if peer.has_lost_multicast {
        parts.push(LOST_MULTICAST.to_owned());
    }
    // Smaller offsets are those of the measurement.
    let offset = peer.clock_offset_ms.filter(|ms| ms.abs() >= 1_000);
    parts.extend(offset.map(|ms| format!("clock {:+} s", ms / 1_000)));
    parts.join("; ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_former_leader_is_not_shown_as_a_second_one() {
        let host_1: PeerState = serde_json::from_value(json!({
            "host": 1, "votes": true, "is_member": true, "is_there": true, "leader": 1,
            "last_index": 88, "committed_index": 88, "supports": 7,
        }))
        .unwrap();
        let seen =
            |leader| peer_text(&host_1, &OwnView { leader, committed: 90, is_forming: false });
        assert_eq!(seen(Some(1)), "host 1 votes; leads, lags by 2 frames");
        assert_eq!(seen(None), "host 1 votes; leads, lags by 2 frames");
        assert_eq!(seen(Some(2)), "host 1 votes; led when it was last heard, lags by 2 frames");
    }
}
