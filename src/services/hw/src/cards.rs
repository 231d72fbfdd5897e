//! `rialto hw nic`: lists network cards, finds what DPDK lacks to use a card, binds cards to DPDK
//! and back.

use std::io;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::Command;

use clap::Subcommand;

use crate::apply::{self, Outcome};
use crate::change::{Change, Place};
use crate::checks::{self, Judged, Status};
use crate::commands::{DONE, FAILS, HwError, JournalArgs};
use crate::guard::Guards;
use crate::host::Host;
use crate::nic::{Nic, PCI};
use crate::plan::Step;
use crate::target::{NodeFile, TargetArgs};
use crate::{report, say, users};

/// The checks of what DPDK needs for a card, in the order in which problems are fixed.
const NEEDS: &[&str] = &[
    "host-network",
    "iommu",
    "vfio",
    "card-driver",
    "dpdk-driver",
    "hugepages",
    "hugetlbfs",
    "locked-memory",
];

#[derive(Debug, Subcommand)]
pub(crate) enum NicCommand {
    /// List the network cards
    List,
    /// Find what DPDK lacks to use a card, for example after "No probed ethernet devices"
    Probe {
        /// The card, by interface or PCI address
        card: String,
        /// The node's file; it sets how much memory DPDK needs
        #[arg(long, value_name = "FILE")]
        config: Option<PathBuf>,
    },
    /// Send and receive over the port of order entry, as the node would; the node must not run
    #[command(after_help = "Over DPDK this asks a host on the local network for its Ethernet \
        address (ARP). Over kernel sockets it sends a datagram to the feed's group and receives \
        it. A failure names the missing step.")]
    Selftest {
        /// The node's file
        #[arg(long, value_name = "FILE")]
        config: PathBuf,
        /// A host on the network of order entry, for DPDK [default: the router in the node's file]
        #[arg(long, value_name = "ADDRESS")]
        peer: Option<Ipv4Addr>,
    },
    /// Bind a card to the driver that DPDK needs, until the next boot
    Bind(BindArgs),
    /// Bind a card to the kernel's driver again
    Unbind(BindArgs),
}

#[derive(Debug, clap::Args)]
pub(crate) struct BindArgs {
    /// The card, by interface or PCI address
    card: String,
    #[command(flatten)]
    journal: JournalArgs,
}

/// Why a card cannot be bound.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Obstacle {
    #[error("it carries {0}")]
    Vital(String),
    #[error(
        "the kernel uses it for {carries}. Remove its addresses first: ip address flush dev \
         {interface}"
    )]
    Used { carries: String, interface: String },
    #[error(
        "its driver is {0}, but its interface is in the network of a container or of the host. \
         Run this command there"
    )]
    Elsewhere(String),
    #[error("it is not a PCI device")]
    NoDevice,
    #[error("DPDK needs no other driver for {0}")]
    Beside(String),
    #[error("its IOMMU group also contains {0}, which the kernel uses")]
    Group(String),
    #[error("it has no IOMMU group, which {driver} needs: see rialto hw nic probe {address}")]
    NoGroup { address: String, driver: String },
}

/// Error of a command for a card.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BindError {
    #[error("{card} was not bound: {why}")]
    Refused { card: String, why: Obstacle },
    #[error("{card} was not unbound: it is in use by {user}. Stop the node first")]
    Busy { card: String, user: String },
    #[error("{0} is not a PCI device and cannot be bound")]
    NoDevice(String),
    #[error("{}: {error}; rialto must be in the same directory as this program", program.display())]
    NoProgram { program: PathBuf, error: io::Error },
}

impl Obstacle {
    fn of(self, card: &Nic) -> HwError {
        BindError::Refused { card: card.to_string(), why: self }.into()
    }
}

pub(crate) fn run(host: &Host, command: &NicCommand) -> Result<u8, HwError> {
    match command {
        NicCommand::List => list(host),
        NicCommand::Probe { card, config } => {
            Ok(if probe(host, card, config.as_deref())? == Verdict::Usable { DONE } else { FAILS })
        }
        NicCommand::Selftest { config, peer } => selftest(host, config, *peer),
        NicCommand::Bind(args) => bind(host, args),
        NicCommand::Unbind(args) => unbind(host, args),
    }
}

fn list(host: &Host) -> Result<u8, HwError> {
    let cards = Nic::all(host)?;
    if cards.is_empty() {
        say("no network card on the PCI bus");
    }
    for card in cards {
        let driver = card.driver.as_deref().unwrap_or("no driver");
        let node = card.node.map_or_default(|node| format!(", NUMA node {node}"));
        let carries = card.guard.as_ref().map_or_default(|what| format!(", carries {what}"));
        let user = card.pci.as_deref().and_then(|address| users::of_card(host, address));
        let user = user.map_or_default(|user| format!(", in use by {user}"));
        say(format_args!("{card}: {driver}{node}{carries}{user}; {}", card.profile.title));
        card.profile.notes.iter().for_each(|note| say(format_args!("    {note}")));
    }
    Ok(DONE)
}

/// Whether DPDK can use a card now.
#[derive(PartialEq, Eq)]
enum Verdict {
    Usable,
    Unknown,
    Unusable,
}

fn probe(host: &Host, name: &str, config: Option<&Path>) -> Result<Verdict, HwError> {
    let mut target = TargetArgs::for_card(name, config).target(host)?;
    let Some(address) = target.nics[0].pci.clone() else {
        return Err(BindError::NoDevice(name.to_owned()).into());
    };
    target.dpdk = vec![address.clone()];
    let card = &target.nics[0];
    let ports = target.node.ports();
    let needs = NEEDS.iter().filter_map(|id| checks::all().find(|check| check.id == *id));
    let judged: Vec<_> = needs.map(|check| check.judge(host, &target)).collect();
    say(report::table(&target, &judged));
    if let Some(missing) = judged.iter().find(|judged| judged.status > Status::Info) {
        say(format_args!("fix first: {}", missing.check.id));
        return Ok(Verdict::Unusable);
    }
    // A check that was skipped proves nothing, unless the card does not need it.
    let is_needed = |id: &str| match id {
        "iommu" | "vfio" => card.needs_vfio(),
        "dpdk-driver" => !card.id.as_ref().is_some_and(|id| card.profile.ids.contains(id)),
        "hugepages" => ports.has_huge_pages(),
        "hugetlbfs" => !ports.has_pages_without_files(),
        _ => true,
    };
    let is_open = |judged: &&Judged| judged.status == Status::Skip && is_needed(judged.check.id);
    if let Some(user) = users::of_card(host, &address) {
        say(format_args!("the card is in use by {user}"));
        return Ok(Verdict::Unusable);
    }
    if let Some(Judged { check, .. }) = judged.iter().find(is_open) {
        say(format_args!("{} was skipped; try the card: rialto hw nic selftest", check.id));
        return Ok(Verdict::Unknown);
    }
    say("DPDK can use this card");
    Ok(Verdict::Usable)
}

/// Checks what DPDK needs, then runs `rialto`, which is linked with DPDK, to send and receive.
fn selftest(host: &Host, config: &Path, peer: Option<Ipv4Addr>) -> Result<u8, HwError> {
    if !host.is_machine() {
        return Err(HwError::OnlyHere);
    }
    for card in NodeFile::read(config)?.ports().cards() {
        // A card that may work is tried.
        if probe(host, &card, Some(config))? == Verdict::Unusable {
            return Ok(FAILS);
        }
    }
    let failed =
        |program: &Path, error| BindError::NoProgram { program: program.to_owned(), error };
    let own = std::env::current_exe().map_err(|error| failed(Path::new("rialto"), error))?;
    let program = own.with_file_name("rialto");
    let mut command = Command::new(&program);
    command.args(["port-test", "--config"]).arg(config);
    if let Some(peer) = peer {
        command.args(["--peer", &peer.to_string()]);
    }
    let status = command.status().map_err(|error| failed(&program, error))?;
    Ok(if status.success() { DONE } else { FAILS })
}

/// The PCI address of a card and the driver to bind it to, unless something forbids that. `fellows`
/// are cards that are bound together with this one.
pub(crate) fn obstacle(
    host: &Host,
    card: &Nic,
    fellows: &[String],
) -> Result<(String, String), Obstacle> {
    let address = card.pci.clone().ok_or(Obstacle::NoDevice)?;
    if let Some(driver) = card.used_elsewhere() {
        return Err(Obstacle::Elsewhere(driver.to_owned()));
    }
    if let Some(carries) = &card.guard {
        return Err(Obstacle::Vital(carries.clone()));
    }
    let others = card.group_members_in_use(host, fellows);
    if !others.is_empty() {
        return Err(Obstacle::Group(others.join(", ")));
    }
    if let Some(interface) = card.interface.clone()
        && let Some(carries) = Guards::read(host).used(host, &interface)
    {
        return Err(Obstacle::Used { carries, interface });
    }
    let beside = || Obstacle::Beside(card.profile.title.clone());
    let driver = card.profile.dpdk_driver.clone().ok_or_else(beside)?;
    let has_group = host.link(&format!("{PCI}/{address}/iommu_group")).is_some();
    if !has_group && !checks::works_without_iommu(host) {
        return Err(Obstacle::NoGroup { address, driver });
    }
    Ok((address, driver))
}

fn bind(host: &Host, args: &BindArgs) -> Result<u8, HwError> {
    let card = Nic::choose(host, std::slice::from_ref(&args.card), None)?.remove(0);
    let (address, driver) = obstacle(host, &card, &[]).map_err(|why| why.of(&card))?;
    if card.driver.as_ref() == Some(&driver) {
        say(format_args!("{address} is bound to {driver}"));
        return Ok(DONE);
    }
    change(host, args, &address, &driver)
}

fn unbind(host: &Host, args: &BindArgs) -> Result<u8, HwError> {
    let card = Nic::choose(host, std::slice::from_ref(&args.card), None)?.remove(0);
    if let Some(driver) = card.used_elsewhere() {
        return Err(Obstacle::Elsewhere(driver.to_owned()).of(&card));
    }
    match (&card.pci, &card.interface) {
        (None, _) => Err(BindError::NoDevice(card.to_string()).into()),
        (_, Some(interface)) => {
            say(format_args!(
                "{card} has a driver of the kernel already; its interface is {interface}"
            ));
            Ok(DONE)
        }
        (Some(address), None) => match users::of_card(host, address) {
            Some(user) => Err(BindError::Busy { card: address.clone(), user }.into()),
            None => change(host, args, address, ""),
        },
    }
}

/// Changes the driver of a device. The journal records it, so `revert` restores the driver too.
fn change(host: &Host, args: &BindArgs, address: &str, driver: &str) -> Result<u8, HwError> {
    let mut journal = args.journal.open(host)?;
    let place = Place::Driver(address.to_owned());
    let before = place.value(host)?;
    let change = Change { place: place.clone(), value: driver.to_owned() };
    let step = Step { check: "card-driver", change, before: before.clone() };
    let mut status = DONE;
    apply::apply(host, &mut journal, &[step], |_, outcome| match outcome {
        Outcome::Done => say(format_args!("{address} is bound to {driver}")),
        // With an empty value the kernel chooses the driver.
        Outcome::Taken(now) if driver.is_empty() && !now.is_empty() && *now != before => {
            say(format_args!("{address} is bound to {now}"));
        }
        Outcome::Taken(now) => {
            let now = if now.is_empty() { "no driver" } else { now };
            say(format_args!(
                "FAILED: {address} is bound to {now}. See dmesg; rialto hw revert restores the \
                 driver"
            ));
            status = FAILS;
        }
        Outcome::Refused(_) | Outcome::InUse(_) => {
            say(format_args!("{address}{outcome}"));
            status = FAILS;
        }
    })?;
    Ok(status)
}
