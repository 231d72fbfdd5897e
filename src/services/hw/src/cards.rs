//! `rialto hw nic`: lists network cards, finds what DPDK lacks to use a card, binds cards to DPDK
//! and back.

use std::io;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::Command;

use clap::Subcommand;

use crate::apply::{self, Outcome};
use crate::change::{Change, Place};
use crate::checks::{self, Status};
use crate::commands::{DONE, FAILS, HwError, JournalArgs};
use crate::guard::Guards;
use crate::host::Host;
use crate::nic::{Nic, PCI};
use crate::plan::Step;
use crate::report;
use crate::say;
use crate::target::{NodeFile, TargetArgs};

/// The checks of what DPDK needs for a card, in the order in which problems are fixed.
const NEEDS: &[&str] =
    &["host-network", "iommu", "vfio", "card-driver", "hugepages", "hugetlbfs", "locked-memory"];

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
    /// Bind a card to the driver that DPDK needs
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

/// Why a card was not bound.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BindError {
    #[error("{card} was not bound: it carries {carries}")]
    Vital { card: String, carries: String },
    #[error(
        "{card} was not bound: the kernel uses it for {carries}. Remove its addresses first: \
         ip address flush dev {interface}"
    )]
    Used { card: String, carries: String, interface: String },
    #[error(
        "{card} was not bound: its driver is {driver}, but its interface is in the network of a \
         container or of the host. Run this command there"
    )]
    Elsewhere { card: String, driver: String },
    #[error("{0} is not a PCI device and cannot be bound")]
    NoDevice(String),
    #[error("{card} was not bound: DPDK needs no other driver for {title}")]
    Beside { card: String, title: String },
    #[error("the driver {driver} is not loaded: modprobe {driver}")]
    NotLoaded { driver: String },
    #[error("{card} was not bound: its IOMMU group also contains {others}, which the kernel uses")]
    Group { card: String, others: String },
    #[error("{}: {error}; rialto must be in the same directory as this program", program.display())]
    NoProgram { program: PathBuf, error: io::Error },
    #[error("{card} has no IOMMU group, which {driver} needs: see rialto hw nic probe {card}")]
    NoGroup { card: String, driver: String },
}

pub(crate) fn run(host: &Host, command: &NicCommand) -> Result<u8, HwError> {
    match command {
        NicCommand::List => list(host),
        NicCommand::Probe { card, config } => probe(host, card, config.as_deref()),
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
        let node = card.node.map(|node| format!(", NUMA node {node}")).unwrap_or_default();
        let carries =
            card.guard.as_ref().map(|what| format!(", carries {what}")).unwrap_or_default();
        say(format_args!("{card}: {driver}{node}{carries}; {}", card.profile.title));
        card.profile.notes.iter().for_each(|note| say(format_args!("    {note}")));
    }
    Ok(DONE)
}

fn probe(host: &Host, name: &str, config: Option<&Path>) -> Result<u8, HwError> {
    let mut target = TargetArgs::for_card(name, config).target(host)?;
    target.dpdk = target.nics.first().and_then(|card| card.pci.clone());
    if target.dpdk.is_none() {
        return Err(BindError::NoDevice(name.to_owned()).into());
    }
    let needs = NEEDS.iter().filter_map(|id| checks::all().find(|check| check.id == *id));
    let judged: Vec<_> = needs.map(|check| check.judge(host, &target)).collect();
    say(report::table(&target, &judged));
    let Some(missing) = judged.iter().find(|judged| judged.status > Status::Info) else {
        say("DPDK can use this card");
        return Ok(DONE);
    };
    say(format_args!("fix first: {}", missing.check.id));
    Ok(FAILS)
}

/// Checks what DPDK needs, then runs `rialto`, which is linked with DPDK, to send and receive.
fn selftest(host: &Host, config: &Path, peer: Option<Ipv4Addr>) -> Result<u8, HwError> {
    if !host.is_machine() {
        return Err(HwError::OnlyHere);
    }
    if let Some(card) = NodeFile::read(config)?.dpdk_card()
        && probe(host, card, Some(config))? != DONE
    {
        return Ok(FAILS);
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

/// The card with that name, to change its driver.
fn card(host: &Host, name: &str) -> Result<Nic, HwError> {
    let mut cards = Nic::choose(host, &[name.to_owned()], None)?;
    let card = cards.remove(0);
    match card.used_elsewhere() {
        None => Ok(card),
        Some(driver) => {
            let (card, driver) = (card.to_string(), driver.to_owned());
            Err(BindError::Elsewhere { card, driver }.into())
        }
    }
}

fn bind(host: &Host, args: &BindArgs) -> Result<u8, HwError> {
    let card = card(host, &args.card)?;
    let (name, others) = (card.to_string(), card.group_members_in_use(host));
    let Some(address) = &card.pci else { return Err(BindError::NoDevice(name).into()) };
    if let Some(carries) = card.guard {
        return Err(BindError::Vital { card: name, carries }.into());
    }
    if !others.is_empty() {
        return Err(BindError::Group { card: name, others: others.join(", ") }.into());
    }
    if let Some(interface) = card.interface {
        let used = Guards::read(host).used(host, &interface);
        if let Some(carries) = used {
            return Err(BindError::Used { card: name, carries, interface }.into());
        }
    }
    let Some(driver) = card.profile.dpdk_driver else {
        return Err(BindError::Beside { card: name, title: card.profile.title }.into());
    };
    if !host.has(&format!("/sys/bus/pci/drivers/{driver}")) {
        return Err(BindError::NotLoaded { driver }.into());
    }
    if host.link(&format!("{PCI}/{address}/iommu_group")).is_none() {
        return Err(BindError::NoGroup { card: address.clone(), driver }.into());
    }
    change(host, args, address, &driver)
}

fn unbind(host: &Host, args: &BindArgs) -> Result<u8, HwError> {
    let card = card(host, &args.card)?;
    match (&card.pci, &card.interface) {
        (None, _) => Err(BindError::NoDevice(card.to_string()).into()),
        (_, Some(interface)) => {
            say(format_args!(
                "{card} has a driver of the kernel already; its interface is {interface}"
            ));
            Ok(DONE)
        }
        (Some(address), None) => change(host, args, address, ""),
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
        Outcome::Refused(why) => {
            say(format_args!("FAILED: {why}"));
            status = FAILS;
        }
    })?;
    Ok(status)
}
