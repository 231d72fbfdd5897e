//! `rialto init`: turns its options into the settings of a venue's first host, has [`found`] write
//! them, and prints the next steps.

mod api_firm;
mod files;
pub(crate) mod network;
mod sizing;

use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::{Path, PathBuf};

use rialto_config::venue::{Endpoint, Program, Venue};
use rialto_config::{Config, Durability};
use rialto_console::help::{wrapped, wrapped_command};
use rialto_console::println;
use rialto_control_plane::exposure::ExposedGroup;
use rialto_control_plane::founding::{SECRETS_FILE, STAFF, found, tokens};
use rialto_control_plane::host_files::Place;
use rialto_control_plane::membership::hosts::Hosts;
use rialto_control_plane::sign_in::tls_advice;
use rialto_net::ipv4::Ipv4Network;

use self::files::MarketFile;
use self::network::{Card, ClusterCard};
use crate::{Failure, node_build};

/// Arguments of `rialto init`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto init --market market.toml --directory venue      one host, without root\n  \
    rialto init --market market.toml --hosts 10.9.1.1,10.9.1.2,10.9.1.3 --address 10.9.0.1\n\n\
    Run it once, on the first host. It writes the cluster key, node.toml, the market file, the \
    secrets of the ports and of the first staff, and a token for each other host, which then runs \
    `rialto join`. If it fails, it has changed nothing.")]
pub(crate) struct Args {
    /// The market file with which the venue begins.
    #[arg(long, value_name = "FILE")]
    market: PathBuf,
    /// The addresses of the hosts of a cluster, this one first: 1, 3, 5 or 7. Without it the venue
    /// has one host and no replication.
    #[arg(long, value_name = "ADDRESS,...", value_delimiter = ',')]
    hosts: Vec<Ipv4Addr>,
    /// The address at which brokers connect. In a cluster it is a free address of a network that
    /// all hosts are in, and follows the leader [default: each host's own; alone, 127.0.0.1].
    #[arg(long, value_name = "ADDRESS")]
    address: Option<Ipv4Addr>,
    /// The networks from which brokers may connect, in CIDR notation [default: that of --address].
    #[arg(long, value_name = "NETWORK,...", value_delimiter = ',')]
    allow: Vec<Ipv4Network>,
    /// Also take orders over UDP, by UFO, at the address and port number of OUCH. The network must
    /// prevent forged source addresses.
    #[arg(long)]
    ufo: bool,
    /// Serve OUCH and the feed through DPDK: the device, which all hosts have, and a free address
    /// of its network, as in 0000:81:00.0@10.9.5.1/24. FIX and API stay at --address. The node
    /// then spins, if that takes at most half of this host's physical cores.
    #[arg(long, value_name = "DEVICE@ADDRESS/BITS")]
    dpdk: Option<Card>,
    /// Replicate through DPDK: a second device, which all hosts have, and a network for it, as in
    /// 0000:81:00.1@10.9.2.0/24. In it each host has the last bits of its address in --hosts.
    #[arg(long, value_name = "DEVICE@NETWORK/BITS", requires = "hosts")]
    cluster_dpdk: Option<ClusterCard>,
    /// How commands reach the other hosts. Aeron uses multicast, and also carries a line of the
    /// feed. Multicast needs a network without clients [default: udp].
    #[arg(long, value_parser = ["udp", "udp-multicast", "aeron"], requires = "hosts")]
    transport: Option<String>,
    /// The PostgreSQL database for applications, which a cluster needs for onboarding. A password
    /// is taken from PGPASSWORD in the environment.
    #[arg(long, value_name = "URL")]
    applications: Option<String>,
    /// The firm whose accounts trade through the API. It must have no other port, and gets
    /// self-match prevention [default: a firm without ports that has `self_match = "account"`, or
    /// else RETL, which is created if needed].
    #[arg(long, value_name = "FIRM")]
    api_firm: Option<String>,
    /// Accept an API firm with other ports, which then reach all customers' accounts, or without
    /// self-match prevention.
    #[arg(long)]
    unsafe_api_firm: bool,
    /// The first staff, who have all scopes. Four-eyes approval needs two.
    #[arg(long, value_name = "NAME,...", value_delimiter = ',', value_parser = person)]
    #[arg(default_value = STAFF)]
    staff: Vec<String>,
    /// Whether an order is acknowledged once a quorum of hosts has it on their disks, or already
    /// in memory, which is faster but can lose orders at a power cut [default: disk].
    #[arg(long, value_parser = ["memory", "disk"])]
    durability: Option<String>,
    /// Use the 13 ports from this one on, instead of the usual ones.
    #[arg(long, value_name = "PORT")]
    port_base: Option<u16>,
    /// A file with more keys for node.toml, such as `[capacity]` or `[placement]`.
    #[arg(long, value_name = "FILE")]
    settings: Option<PathBuf>,
    #[command(flatten)]
    place: Place,
}

/// The name is also that of a file.
fn person(name: &str) -> Result<String, &'static str> {
    let is_allowed = |c: char| c.is_alphanumeric() || "._-".contains(c);
    let is_sound = name.starts_with(char::is_alphanumeric) && name.chars().all(is_allowed);
    let why =
        "a name has up to 40 letters, digits, dots, _ and -; `rialto desk person` takes others";
    (is_sound && name.chars().count() <= 40).then(|| name.to_owned()).ok_or(why)
}

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    args.place.check_empty()?;
    let mut names: Vec<_> = args.staff.iter().map(|name| name.to_lowercase()).collect();
    names.sort();
    if let Some([twice, _]) = names.array_windows().find(|[name, next]| name == next) {
        return Err(format!("--staff has {twice} twice").into());
    }
    if args.applications.as_deref().and_then(rialto_config::venue::without_password).is_some() {
        let why = "--applications has a password, which other users of this host can read: put it \
                   into PGPASSWORD";
        return Err(why.into());
    }
    if args.dpdk.as_ref().is_some_and(|card| args.hosts.contains(&card.address)) {
        return Err("--dpdk needs an address of its own, and not one of --hosts".into());
    }
    let file = MarketFile::read(&args.market, args.api_firm.as_deref())?;
    let mut settings = files::node(args, &file)?;
    // Hosts on loopback are a trial, and several of them share their machine.
    let is_trial = args.hosts.iter().chain(&args.address).all(Ipv4Addr::is_loopback);
    if !is_trial || args.hosts.len() <= 1 {
        settings += &sizing::placement(rialto_node::physical_cores(), is_trial, &settings.parse()?);
    }
    let plan = args.place.plan(1, &settings, None).map_err(|error| blame_settings(args, error))?;
    node_build::check(&plan.config, Path::new("the new node.toml"))?;
    if let Some(exposed) = ExposedGroup::find(&plan.config) {
        return Err(format!(
            "{exposed}: use --transport udp without cluster.group, or keep --hosts or \
             --cluster-dpdk in another network than --address and --dpdk"
        )
        .into());
    }
    let serves_customers = plan.config.venue().is_some_and(|venue| venue.runs(Program::Api));
    if let Some(flaw) = &file.api_firm.flaw
        && serves_customers
        && !args.unsafe_api_firm
    {
        let path = args.market.display();
        return Err(format!("{path}: {flaw}, or accept this with --unsafe-api-firm").into());
    }
    let has_four_eyes = |venue: &Venue| venue.runs(Program::Desk) && venue.desk.four_eyes_keys;
    if args.staff.len() < 2 && plan.config.venue().is_some_and(has_four_eyes) {
        let why = "--staff has one name, but a second person must approve each key that can \
                   trade: add a name, or set desk.four_eyes_keys = false in the file of --settings";
        return Err(why.into());
    }
    let founded = found(&args.place, &settings, &args.market, &file.text, &args.staff);
    let config = founded.map_err(|error| blame_settings(args, error))?;
    tell(args, &config, &file);
    Ok(())
}

/// An error in the new `node.toml`, which was never written, names the file of `--settings`.
fn blame_settings(args: &Args, error: std::io::Error) -> Failure {
    let message = error.to_string();
    let cause = message.strip_prefix(&format!("{}: ", args.place.config().display()));
    match (&args.settings, cause) {
        (Some(settings), Some(cause)) if error.kind() == std::io::ErrorKind::Other => {
            format!("{}, merged into the new node.toml: {cause}", settings.display()).into()
        }
        _ => error.into(),
    }
}

/// Describes the data that the venue's durability setting can lose.
fn durability(config: &Config) -> &'static str {
    match (config.logs().durability, config.cluster()) {
        (Durability::Disk, _) => "Durability is \"disk\": a power cut loses no acknowledged order.",
        (Durability::Memory, None) if config.check_disks().is_ok_and(|is_volatile| is_volatile) => {
            "Durability is \"memory\", and the logs do not reach a disk: a reboot loses them whole.\n\
             \"disk\" loses no order, and needs a directory on a disk."
        }
        (Durability::Memory, None) => {
            "Durability is \"memory\": a power cut loses the last acknowledged orders and trades.\n\
             \"disk\" loses none (--durability, or logs.durability)."
        }
        (Durability::Memory, Some(_)) => {
            "Durability is \"memory\": a power cut of most hosts can lose the last acknowledged\n\
             orders and trades, and stops trading until `rialto cluster recover-quorum`.\n\
             \"disk\" does neither (--durability, or logs.durability)."
        }
    }
}

fn tell(args: &Args, config: &Config, market: &MarketFile) {
    let venue = config.venue().expect("the file has [venue]");
    let place = &args.place;
    let data = venue.directory.display();
    let api = if venue.api.tls.is_some() { "https" } else { "http" };
    let say = |text: &str| println!("{}", wrapped(text, 0));
    let row = |text: String| println!("{}", wrapped(&text, 12));
    println!("The venue is set up.\n");
    row(format!("  settings  {} and {}", place.config().display(), place.market().display()));
    let hosts = Hosts::configured(config);
    let list = |at| hosts.for_brokers(venue, at);
    println!("  OUCH      {}", list(venue.public(Endpoint::OrderEntry)));
    if let Some(ufo) = config.public_ufo() {
        println!("  UFO       {}", list(ufo));
    }
    let recovery = config.recovery().and_then(|it| it.requests.zip(it.snapshots));
    if let Some((requests, snapshots)) = recovery {
        let service = venue.address.unwrap_or(venue.host_address);
        let [requests, snapshots] = [requests, snapshots].map(|at| {
            list(if at.ip().is_unspecified() { SocketAddrV4::new(service, at.port()) } else { at })
        });
        let group = venue.listen(Endpoint::Feed);
        row(format!("  feed      {group}, recovery at {requests}, snapshots at {snapshots}"));
    }
    println!("  FIX       {}", list(venue.public(Endpoint::Fix)));
    let urls = list(venue.public(Endpoint::Api)).replace(',', &format!("/, {api}://"));
    let firm = &market.api_firm.code;
    row(format!("  API       {api}://{urls}/ for the accounts of the firm {firm}"));
    row(format!("  secrets   {data}/{SECRETS_FILE} for the brokers, {data}/staff for the staff"));
    println!("");
    say("Clients log in with these secrets. The venue cannot show them again. In production,\n\
         hand them to their owners, and then remove the files.");
    if venue.needs_list_of_hosts() {
        say("There is no service address, so brokers need all these addresses, and try each.");
    }
    say(durability(config));
    if let Some(day_end) =
        market.day_end.as_ref().filter(|_| venue.runs(Program::Days) && !venue.has_long_days)
    {
        say(&format!(
            "The market has no calendar, so each trading day ends at {day_end}, and the\n\
             next begins at once. That cancels day orders, and ends the brokers' OUCH sessions."
        ));
    }
    if let Some(found) = rialto_node::check_file_system(config) {
        say(&format!("Note: {};\n{}.", found.text, found.remedy.unwrap_or_default()));
    }
    for advice in [sizing::idling(config), sizing::jumbo_frames(config)].into_iter().flatten() {
        say(&advice);
    }
    if let Some(advice) = tls_advice(venue).filter(|_| venue.runs(Program::Api)) {
        say(advice);
    }
    if venue.applications.is_none() {
        say("Onboarding is off: a cluster keeps applications in PostgreSQL (venue.applications).");
    }
    let indented = |lines: &str| {
        lines.lines().for_each(|line| println!("{}", wrapped_command(&format!("  {line}"), 6)));
    };
    println!("\nStart this host:");
    indented(&place.next_commands());
    let own = venue.listen(Endpoint::Cluster);
    let is_usual = own.port() == Endpoint::Cluster.port(None);
    let own = if is_usual { own.ip().to_string() } else { own.to_string() };
    for (host, address, file) in tokens(config) {
        println!("");
        say(&format!("Then on {address}, with a copy of {}, within 24 hours:", file.display()));
        if let Some(directory) = place.directory_of(host) {
            let directory = directory.display();
            indented(&format!("rialto join {own} --token {host}.token --directory {directory}"));
            indented(&format!("rialto run --config {directory}/node.toml"));
        } else {
            indented(&format!("rialto join {own} --token {host}.token\n{}", place.next_commands()));
        }
    }
}
