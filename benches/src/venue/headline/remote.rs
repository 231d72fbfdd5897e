//! Runs the brokers on another host, through a command such as `ssh`.
//!
//! Requests and answers travel as lines of JSON on its standard streams, so no shell on the way
//! sees an argument or a secret, and nothing listens on the network. The other host gets its
//! [`Place`], then the [`Access`] to the venue, and then the [`Plan`] of each pass. The end of its
//! input ends it.

use std::io;
use std::net::Ipv4Addr;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use rialto::cli::bench::BUILD;
use rialto_console::println;
use rialto_harness::VenuePlan;
use rialto_lab::cores::SpinningCores;
use rialto_local::children::{Children, ProcessId, Said};
use rialto_traders::generator::{Network, Port};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::card::Card;
use super::pass::{Brokers, Clients, Pass, Plan};
use super::take_core;
use crate::error::BenchError;
use crate::harness::host::Host;
use crate::harness::outcome::Outcome;
use crate::venue::ouch::Access;
use crate::venue::{Failure, TIMEOUT, failed, failure};

/// The port of order entry, and the feed's group. The brokers' firewall must know them.
const ORDER_ENTRY_PORT: u16 = 9_001;
const FEED: &str = "239.9.9.9:9100";

/// Options of a measurement between two hosts.
#[derive(Clone, Debug, clap::Args)]
#[command(next_help_heading = "Between two hosts")]
pub(super) struct Hosts {
    /// Run the brokers on another host, and the node on this one. The command starts the same
    /// build of `rialto` there, and must not ask for a password: 'ssh broker rialto'.
    #[arg(long, value_name = "COMMAND", value_parser = Remote::parse,
        requires_all = ["address", "remote_address"])]
    remote: Option<Remote>,
    /// The node's address. With --card the kernel must not have it, otherwise it must.
    #[arg(long, requires = "remote")]
    address: Option<Ipv4Addr>,
    /// The node's DPDK device, such as 0000:03:00.0 [default: kernel sockets].
    #[arg(long, value_name = "DEVICE", requires = "remote")]
    card: Option<String>,
    /// The brokers' address, in the same /24 network.
    #[arg(long, value_name = "ADDRESS", requires = "remote")]
    remote_address: Option<Ipv4Addr>,
    /// The brokers' DPDK device, with which the feed has no subscriber [default: kernel sockets].
    #[arg(long, value_name = "DEVICE", requires = "remote")]
    remote_card: Option<String>,
    /// The core of the node's order thread, such as an isolated one [default: the last core].
    #[arg(long, value_name = "CORE", requires = "remote")]
    pub(super) core: Option<usize>,
    /// The brokers' core on their host [default: the one that they would have here].
    #[arg(long, value_name = "CORE", requires = "remote")]
    remote_core: Option<usize>,
}

/// The words of a command that runs `rialto` on another host.
#[derive(Clone, Debug)]
struct Remote(Vec<String>);

/// The two ends of the measured network.
pub(super) struct Link<'a> {
    remote: &'a Remote,
    address: Ipv4Addr,
    card: Option<&'a str>,
    brokers: Place,
}

/// Where the brokers run on their host.
#[derive(Debug, Serialize, Deserialize)]
struct Place {
    address: Ipv4Addr,
    card: Option<String>,
    core: usize,
}

/// A host with its card, for programs and for people.
#[derive(Debug, Serialize, Deserialize)]
struct Description {
    host: Value,
    lines: Vec<String>,
    card: Card,
}

/// The process that runs the brokers on the other host.
pub(super) struct RemoteBrokers {
    process: Process,
    own_card: Card,
    description: Description,
}

struct Process {
    children: Children,
    id: ProcessId,
}

impl Remote {
    fn parse(text: &str) -> Result<Self, String> {
        let words: Vec<_> = text.split_whitespace().map(str::to_owned).collect();
        let remote = (!words.is_empty()).then_some(Self(words));
        remote.ok_or_else(|| "a command, as in 'ssh broker rialto'".to_owned())
    }
}

impl Hosts {
    /// `None` if the brokers run on this host.
    pub(super) fn link(&self, cores: &SpinningCores) -> Result<Option<Link<'_>>, Failure> {
        let (Some(remote), Some(address), Some(brokers)) =
            (&self.remote, self.address, self.remote_address)
        else {
            return Ok(None);
        };
        if address == brokers || address.octets()[..3] != brokers.octets()[..3] {
            return Err(format!(
                "--address {address} and --remote-address {brokers} must differ, and only in their \
                 last number"
            )
            .into());
        }
        let core = self.remote_core.unwrap_or(cores.clients);
        let brokers = Place { address: brokers, card: self.remote_card.clone(), core };
        Ok(Some(Link { remote, address, card: self.card.as_deref(), brokers }))
    }
}

impl Link<'_> {
    /// Lets a venue serve OUCH and the feed at this link, to the brokers' host and itself alone.
    pub(super) fn serve(&self, plan: VenuePlan) -> VenuePlan {
        let Self { address, card, brokers, .. } = self;
        let plan = plan
            .init_arguments(&[&format!("--allow={}/32,{address}/32", brokers.address)])
            .settings(&format!("order_entry.listen = '{address}:{ORDER_ENTRY_PORT}'"))
            .settings(&format!("feed.group = '{FEED}'"));
        match card {
            Some(card) => plan.init_arguments(&[&format!("--dpdk={card}@{address}/24")]),
            None => plan.settings(&format!("feed.source = '{address}'")),
        }
    }
}

impl RemoteBrokers {
    /// Starts the process, with its log in `folder`. Both hosts check their addresses.
    pub(super) fn start(link: &Link<'_>, folder: &Path) -> Result<Self, Failure> {
        let own_card = Card::probe(link.address, link.card)?;
        let Remote(words) = link.remote;
        let mut command = Command::new(&words[0]);
        command.args(&words[1..]).args(["bench", "brokers"]);
        let mut children = Children::new(folder);
        let id = children.start("remote-brokers", command)?;
        children.tell(id, BUILD)?;
        let mut process = Process { children, id };
        let description = process.ask(&link.brokers, TIMEOUT)?;
        Ok(Self { process, own_card, description })
    }

    pub(super) fn connect(&mut self, access: &Access) -> Result<(), Failure> {
        self.process.ask::<Value>(access, 2 * TIMEOUT).map(drop)
    }

    /// Adds both cards and the other host to a result.
    pub(super) fn describe_hosts(&self, outcome: &mut Outcome) {
        let Description { host, lines, card } = &self.description;
        outcome.json["host"]["card"] = json!(self.own_card);
        outcome.json["remote_host"] = host.clone();
        outcome.json["remote_host"]["card"] = json!(card);
        let [own_card, card] = [&self.own_card, card].map(Card::line);
        let there = lines.join("\n");
        outcome.about = format!("node: {}{own_card}\n\nbrokers: {there}\n{card}\n", outcome.about);
    }
}

impl Brokers for RemoteBrokers {
    fn run(&mut self, plan: Plan) -> Result<Pass, Failure> {
        self.process.ask(&plan, Duration::from_secs(plan.seconds) + 2 * TIMEOUT)
    }
}

impl Process {
    fn ask<T: DeserializeOwned>(
        &mut self,
        request: &impl Serialize,
        limit: Duration,
    ) -> Result<T, Failure> {
        self.children.tell(self.id, &json!(request).to_string())?;
        loop {
            match self.children.next_said(limit) {
                Some((_, Said::Line(line))) if line.starts_with('{') => {
                    return Ok(serde_json::from_str(&line)?);
                }
                // A login shell may greet.
                Some((_, Said::Line(_))) => {}
                Some((_, Said::End)) => return Err(self.children.ended(self.id).into()),
                None => return Err(self.children.slow(self.id, "answer", limit).into()),
            }
        }
    }
}

/// The other host's side: `rialto bench brokers`.
pub(crate) fn serve() -> Result<(), BenchError> {
    let build = io::stdin().lines().next().and_then(Result::ok).unwrap_or_default();
    if build != BUILD {
        return Err(BenchError::Hosts(format!(
            "this host has the build \"{BUILD}\" of Rialto, and the node's host \"{build}\": \
             install the same on both"
        )));
    }
    run_brokers().map_err(failed)
}

fn run_brokers() -> Result<(), Failure> {
    let Some(Place { address, card: device, core }) = read_request()? else { return Ok(()) };
    let card = Card::probe(address, device.as_deref())?;
    let host = Host::probe(&[core]).map_err(failure)?;
    println!("{}", json!(Description { host: json!(host), lines: host.lines(), card }));
    let Some(access) = read_request::<Access>()? else { return Ok(()) };
    match device {
        Some(device) => {
            let port = Port::new(Port::open_device(&device)?, address, access.order_entry);
            run_passes(&access, port, core)
        }
        None => run_passes(&access, access.sockets(address)?, core),
    }
}

fn run_passes(access: &Access, network: impl Network, core: usize) -> Result<(), Failure> {
    take_core(core)?;
    let mut clients = Clients::connect(access, network)?;
    println!("{}", json!({ "sessions": clients.sessions }));
    while let Some(plan) = read_request()? {
        println!("{}", json!(clients.run(plan)?));
    }
    Ok(())
}

/// `None` at the end of the input.
fn read_request<T: DeserializeOwned>() -> Result<Option<T>, Failure> {
    let line = io::stdin().lines().next().transpose()?;
    Ok(line.map(|line| serde_json::from_str(&line)).transpose()?)
}
