//! `rialto hw topo`: shows NUMA nodes with their caches and network cards, and proposes the
//! node's placement.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use clap::ValueEnum;
use serde::Serialize;

use crate::commands::{DONE, HwError};
use crate::cpus::Cpus;
use crate::host::Host;
use crate::nic::Nic;
use crate::say;
use crate::target::{Target, TargetArgs};

#[derive(Debug, clap::Args)]
pub(crate) struct TopoArgs {
    #[command(flatten)]
    target: TargetArgs,
    #[arg(long, value_enum, default_value = "text")]
    format: Format,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Format {
    Text,
    Json,
    /// Only the placement, for the node's file
    Toml,
}

/// A NUMA node.
#[derive(Debug, Serialize)]
struct Node {
    number: u32,
    processors: String,
    /// Size of the memory, if known.
    memory_mib: Option<u64>,
    /// Reserved huge pages of 2 MiB.
    huge_pages: Option<i64>,
    /// Sets of processors that share a last-level cache.
    caches: Vec<String>,
    cards: Vec<Card>,
}

#[derive(Debug, Serialize)]
struct Card {
    interface: Option<String>,
    pci: Option<String>,
    driver: Option<String>,
    kind: String,
    /// The default route or SSH session that the card carries.
    carries: Option<String>,
}

/// An entry of `placement.threads`.
#[derive(Debug, Serialize)]
struct Thread {
    #[serde(skip_serializing_if = "Option::is_none")]
    core: Option<u32>,
    agents: Vec<&'static str>,
}

pub(crate) fn run(host: &Host, args: &TopoArgs) -> Result<u8, HwError> {
    let target = args.target.target(host)?;
    say(match args.format {
        Format::Json => {
            let threads = place(&target);
            let placement = serde_json::json!({ "idle": idle(&threads), "threads": threads });
            let nodes = nodes(host, &target, &Nic::all(host)?);
            serde_json::json!({ "nodes": nodes, "placement": placement }).to_string()
        }
        Format::Toml => toml(&target),
        Format::Text => text(host, &target)?,
    });
    Ok(DONE)
}

fn nodes(host: &Host, target: &Target, cards: &[Nic]) -> Vec<Node> {
    target.topology.nodes.keys().map(|node| Node::new(host, target, cards, *node)).collect()
}

/// Formats the topology and the proposal as text.
pub(crate) fn text(host: &Host, target: &Target) -> Result<String, HwError> {
    let cards = Nic::all(host)?;
    let nodes = nodes(host, target, &cards);
    let mut text: String = nodes.iter().map(|node| node.text(target)).collect();
    // In many virtual machines the NUMA node of a card is unknown.
    let is_known =
        |card: &&Nic| card.node.is_some_and(|node| target.topology.nodes.contains_key(&node));
    for card in cards.iter().filter(|card| !is_known(card)) {
        let _ = writeln!(text, "NUMA node unknown: {}", Card::new(card).text());
    }
    Ok(text + "\n" + &toml(target))
}

impl Node {
    fn new(host: &Host, target: &Target, cards: &[Nic], node: u32) -> Self {
        let directory = format!("/sys/devices/system/node/node{node}");
        let memory = host.read(&format!("{directory}/meminfo")).ok();
        // Node 0 MemTotal:       131623040 kB
        let kib = memory.as_deref().and_then(|text| {
            let line = text.lines().find(|line| line.contains(" MemTotal:"))?;
            line.split_whitespace().nth(3)?.parse::<u64>().ok()
        });
        let pages = host.number(&format!("{directory}/hugepages/hugepages-2048kB/nr_hugepages"));
        let here = &target.topology.nodes[&node];
        let caches = target.topology.caches(here);
        let cards = cards.iter().filter(|card| card.node == Some(node));
        Self {
            number: node,
            processors: here.to_string(),
            memory_mib: kib.map(|kib| kib / 1024),
            huge_pages: pages.ok(),
            caches: caches.iter().map(ToString::to_string).collect(),
            cards: cards.map(Card::new).collect(),
        }
    }

    fn text(&self, target: &Target) -> String {
        let mut text = format!("NUMA node {}: processors {}", self.number, self.processors);
        if let Some(mib) = self.memory_mib {
            let _ = write!(text, ", {} GiB", mib / 1024);
        }
        if let Some(pages) = self.huge_pages {
            let _ = write!(text, ", {pages} huge pages");
        }
        text.push('\n');
        for cache in &self.caches {
            let cpus: Cpus = cache.parse().unwrap_or_default();
            let _ = write!(text, "  cache {cache}");
            let (chosen, spared) = (cpus.common(&target.cores), cpus.common(&target.spared()));
            let idle = spared.without(&chosen);
            if !chosen.is_empty() {
                let _ = write!(text, ": {chosen} for the node");
            }
            if !idle.is_empty() {
                let _ = write!(text, ", siblings {idle} stay idle");
            }
            text.push('\n');
        }
        for card in &self.cards {
            let _ = writeln!(text, "  {}", card.text());
        }
        text
    }
}

impl Card {
    fn new(card: &Nic) -> Self {
        Self {
            interface: card.interface.clone(),
            pci: card.pci.clone(),
            driver: card.driver.clone(),
            kind: card.profile.title.clone(),
            carries: card.guard.clone(),
        }
    }

    fn text(&self) -> String {
        let names = [&self.interface, &self.pci, &self.driver];
        let names: Vec<_> = names.into_iter().flatten().map(String::as_str).collect();
        let carries = self.carries.as_ref().map(|what| format!("; carries {what}"));
        format!("{}: {}{}", names.join(" "), self.kind, carries.unwrap_or_default())
    }
}

/// Distributes the node's agents over its cores. With enough cores, each gateway, sequencer, engine
/// and market data have their own.
fn place(target: &Target) -> Vec<Thread> {
    let cores: Vec<u32> = target.cores.iter().collect();
    if target.node.is_observer() {
        let agents = ["sequencer", "engine"];
        let groups = if cores.len() < 2 {
            vec![agents.to_vec()]
        } else {
            agents.map(|one| vec![one]).to_vec()
        };
        let threads = cores.into_iter().zip(groups);
        return threads.map(|(core, agents)| Thread { core: Some(core), agents }).collect();
    }
    let shards = target.node.shards();
    let gateways = |count| vec!["order_entry"; count];
    let rest = [&["sequencer"][..], &["engine"], &["market_data", "admin"]];
    let mut groups: Vec<Vec<&'static str>> = match cores.len() {
        0 => return Vec::new(),
        1 => vec![[gateways(shards), rest.concat()].concat()],
        2 => vec![gateways(shards), rest.concat()],
        count => {
            // Gateways get the cores that the others leave. Sequencer and engine share a core if
            // there are few.
            let parts = count > shards + 2;
            let for_gateways = shards.min(count - if parts { 3 } else { 2 });
            let mut groups: Vec<_> = (0..for_gateways)
                .map(|place| gateways((shards - place).div_ceil(for_gateways)))
                .collect();
            if parts {
                groups.extend(rest.map(<[_]>::to_vec));
            } else {
                groups.extend([rest[..2].concat(), rest[2].to_vec()]);
            }
            groups
        }
    };
    let mut cores = cores.into_iter();
    let mut threads: Vec<_> =
        groups.drain(..).map(|agents| Thread { core: cores.next(), agents }).collect();
    if target.node.has_tls() {
        // TLS handshakes need no core of their own.
        threads.push(Thread { core: None, agents: vec!["order_entry_tls"] });
    }
    threads
}

/// The value of `placement.idle`. A single thread should not occupy its core while it has no work.
fn idle(threads: &[Thread]) -> &'static str {
    let cores: BTreeSet<_> = threads.iter().filter_map(|thread| thread.core).collect();
    if cores.len() > 1 { "spin" } else { "backoff" }
}

/// Formats `[placement]` for the node's file.
fn toml(target: &Target) -> String {
    let threads = place(target);
    if threads.is_empty() {
        return "# This host has one core: leave out [placement].".to_owned();
    }
    let mut text =
        format!("# node.toml\n[placement]\nidle = \"{}\"\nthreads = [\n", idle(&threads));
    for Thread { core, agents } in &threads {
        let core = core.map(|core| format!("core = {core}, ")).unwrap_or_default();
        let agents: Vec<_> = agents.iter().map(|agent| format!("\"{agent}\"")).collect();
        let _ = writeln!(text, "    {{ {core}agents = [{}] }},", agents.join(", "));
    }
    let used = threads.iter().filter_map(|thread| thread.core).collect();
    let unused = target.cores.without(&used);
    if !unused.is_empty() {
        let _ = writeln!(text, "    # Unused: {unused}.");
    }
    text + "]"
}
