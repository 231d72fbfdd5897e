//! `rialto hw topo`: shows NUMA nodes with their caches and network cards, and proposes the
//! node's placement.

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
    /// Also give the thread of the feed over Aeron a core, for `rialto init --transport aeron`
    /// [default: if --config has that feed]
    #[arg(long)]
    aeron_feed: bool,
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

/// The proposal for the node's `[placement]`.
#[derive(Debug, Serialize)]
struct Placement {
    idle: &'static str,
    threads: Vec<Thread>,
    #[serde(skip_serializing_if = "Option::is_none")]
    journal_core: Option<u32>,
}

/// The cores of all threads that spin.
#[derive(Debug)]
struct Proposal {
    placement: Placement,
    /// The value of `recovery.aeron.core`.
    aeron_feed_core: Option<u32>,
}

pub(crate) fn run(host: &Host, args: &TopoArgs) -> Result<u8, HwError> {
    let mut node = args.target.node_file()?;
    let has_table = node.has_aeron_feed();
    if args.aeron_feed {
        node.add_aeron_feed();
    }
    let target = args.target.target_of(host, node)?;
    say(match args.format {
        Format::Json => {
            let Proposal { placement, aeron_feed_core } = Proposal::new(&target);
            let nodes = nodes(host, &target, &Nic::all(host)?);
            let mut json = serde_json::json!({ "nodes": nodes, "placement": placement });
            if let Some(core) = aeron_feed_core {
                json["recovery"] = serde_json::json!({ "aeron": { "core": core } });
            }
            json.to_string()
        }
        Format::Toml => toml(&target, has_table),
        Format::Text => text(host, &target)? + "\n" + &toml(&target, has_table),
    });
    Ok(DONE)
}

fn nodes(host: &Host, target: &Target, cards: &[Nic]) -> Vec<Node> {
    target.topology.nodes.keys().map(|node| Node::new(host, target, cards, *node)).collect()
}

/// Formats the topology as text.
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
    Ok(text)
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
            let chosen = cpus.common(&target.cores);
            let spared = cpus.common(&target.spared());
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

impl Proposal {
    fn new(target: &Target) -> Self {
        let node = &target.node;
        let mut free: Vec<u32> = target.cores.iter().collect();
        // A thread keeps the core that the node's file gives it, if the agents have another.
        let mut keep = |core: Option<u32>| {
            let at = free.iter().position(|free| Some(*free) == core).filter(|_| free.len() > 1)?;
            Some(free.remove(at))
        };
        let mut aeron_feed_core = keep(node.aeron_feed_core());
        let mut journal_core = keep(node.journal_core());
        // The feed's thread spins whenever the agents do, so it needs a core before they spread.
        // The journal's sleeps without one, so it gets only a core that no agent can use.
        let feed_needs_core = node.has_aeron_feed() && aeron_feed_core.is_none() && free.len() > 1;
        if feed_needs_core {
            aeron_feed_core = Some(free.remove(node.agent_cores_max().min(free.len() - 1)));
        }
        if node.journals() && journal_core.is_none() {
            journal_core = free.get(node.agent_cores_max()).copied();
        }
        // A single thread should not occupy its core while it has no work.
        let spins = free.len() > 1 || aeron_feed_core.is_some();
        let idle = if spins { "spin" } else { "backoff" };
        let threads = place(target, free);
        Self { placement: Placement { idle, threads, journal_core }, aeron_feed_core }
    }
}

/// Distributes the node's agents over `cores`. With enough cores, each gateway, sequencer, engine
/// and market data have their own.
fn place(target: &Target, cores: Vec<u32>) -> Vec<Thread> {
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

/// Formats the proposal for the node's file. TOML allows no second `[recovery.aeron]`, so if the
/// file `has_aeron_table`, its core is named in a comment.
fn toml(target: &Target, has_aeron_table: bool) -> String {
    let Proposal { placement, aeron_feed_core } = Proposal::new(target);
    let Placement { idle, threads, journal_core } = placement;
    if threads.is_empty() {
        return "# This host has one core: leave out [placement].".to_owned();
    }
    let mut text = format!("# node.toml\n[placement]\nidle = \"{idle}\"\nthreads = [\n");
    for Thread { core, agents } in &threads {
        let core = core.map_or_default(|core| format!("core = {core}, "));
        let agents: Vec<_> = agents.iter().map(|agent| format!("\"{agent}\"")).collect();
        let _ = writeln!(text, "    {{ {core}agents = [{}] }},", agents.join(", "));
    }
    let of_agents = threads.iter().filter_map(|thread| thread.core);
    let used = of_agents.chain(journal_core).chain(aeron_feed_core).collect();
    let unused = target.cores.without(&used);
    if !unused.is_empty() {
        let _ = writeln!(text, "    # Unused: {unused}.");
    }
    text.push(']');
    if let Some(core) = journal_core {
        let _ = write!(text, "\njournal_core = {core}");
    }
    if let Some(core) = aeron_feed_core {
        let _ = if has_aeron_table {
            write!(text, "\n# In [recovery.aeron], set core = {core}.")
        } else {
            write!(text, "\n\n[recovery.aeron]\ncore = {core}")
        };
    }
    text
}
