//! `rialto bench wire` and `rate` between two hosts, over their own cards: the options, and the
//! description of both hosts that makes a result useful to others.

use std::fs;
use std::net::Ipv4Addr;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use rialto_local::children::Children;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::client::print;
use super::remote::{Job, Remote};
use super::{Cores, Medium, Place, directories, in_lab};
use crate::error::BenchError;
use crate::harness::Common;
use crate::harness::host::Host;
use crate::harness::outcome::Outcome;
use crate::harness::programs::{last_line, result, said};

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
    /// The brokers' core on their host [default: the second of --cores].
    #[arg(long, value_name = "CORE", requires = "remote")]
    remote_core: Option<usize>,
}

/// The longest time that the other host may take to describe itself.
const DESCRIBE_MAX: Duration = Duration::from_mins(1);

impl Hosts {
    /// Runs `measure` with the place, the backends and a directory for files: between two hosts, or
    /// else inside a lab, at `place` and with `backends`.
    pub(super) fn run(
        &self,
        options: &Common,
        place: &Place,
        backends: &[Medium],
        measure: impl FnOnce(&Place, &[Medium], &Path) -> Result<Outcome, BenchError>,
    ) -> Result<Outcome, BenchError> {
        let (Some(remote), Some(node), Some(brokers)) =
            (&self.remote, self.address, self.remote_address)
        else {
            let inside = options.inside.as_deref();
            return inside.map_or_else(in_lab, |scratch| measure(place, backends, scratch));
        };
        if node == brokers || node.octets()[..3] != brokers.octets()[..3] {
            return Err(BenchError::Hosts(format!(
                "--address {node} and --remote-address {brokers} must differ, and only in their \
                 last number"
            )));
        }
        let backend = backend(self.card.as_deref())?;
        let card = Card::probe(node, self.card.as_deref())?;
        let cores = Cores { client: self.remote_core.unwrap_or(place.cores.client), ..place.cores };
        let made = directories()?;
        let there = self.describe_remote(remote, brokers, cores.client, made[1].path())?;
        let place = Place {
            device: card.device.clone(),
            hugepages: false,
            cores,
            durability: place.durability,
            node,
            brokers,
            remote: Some(remote.clone()),
            remote_device: self.remote_card.clone(),
        };
        let mut outcome = measure(&place, &[backend], made[1].path())?;
        outcome.json["host"]["card"] = json!(card);
        outcome.json["remote_host"] = there.json;
        let (here, card, there) = (&outcome.about, card.line(), there.text);
        outcome.about = format!("node: {here}{card}\n\nbrokers: {there}\n");
        Ok(outcome)
    }

    fn describe_remote(
        &self,
        remote: &Remote,
        address: Ipv4Addr,
        core: usize,
        scratch: &Path,
    ) -> Result<Description, BenchError> {
        let words = ["describe".to_owned(), address.to_string(), core.to_string()];
        let arguments = words.into_iter().chain(self.remote_card.clone()).collect();
        let mut children = Children::new(scratch);
        let id = remote.start(&mut children, "host", &Job::Bench { arguments })?;
        result(last_line(&mut children, id, DESCRIBE_MAX)?)
    }
}

/// The backend for a card of DPDK, or without one.
fn backend(card: Option<&str>) -> Result<Medium, BenchError> {
    let name = if card.is_some() { "dpdk" } else { "kernel" };
    let found = Medium::ALL.into_iter().find(|medium| medium.name() == name);
    found.ok_or_else(|| BenchError::Hosts("this build has no DPDK: name no card".to_owned()))
}

/// Arguments of `rialto bench describe`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct DescribeArgs {
    address: Ipv4Addr,
    core: usize,
    card: Option<String>,
}

/// A host with its card, for programs and for people.
#[derive(Debug, Serialize, Deserialize)]
struct Description {
    json: Value,
    text: String,
}

/// Prints the description of this host as a line of JSON.
pub(crate) fn describe(args: &DescribeArgs) -> Result<(), BenchError> {
    backend(args.card.as_deref())?;
    let card = Card::probe(args.address, args.card.as_deref())?;
    let host = Host::probe(&[args.core])?;
    let mut json = json!(host);
    json["card"] = json!(card);
    print(&Description { json, text: format!("{}\n{}", host.lines().join("\n"), card.line()) })
}

/// A network card, as sysfs shows it. What the kernel does not know of a card is left out.
#[derive(Debug, Serialize)]
struct Card {
    /// The DPDK device, or the kernel's interface.
    device: String,
    backend: &'static str,
    #[serde(flatten)]
    facts: serde_json::Map<String, Value>,
}

impl Card {
    /// Describes the DPDK device `card`, or else the interface that has `address`.
    fn probe(address: Ipv4Addr, card: Option<&str>) -> Result<Self, BenchError> {
        let (device, backend) = match (card, interface_with(address)?) {
            (Some(card), None) => (card.to_owned(), "dpdk"),
            (None, Some(interface)) => (interface, "kernel"),
            (Some(_), Some(interface)) => {
                return Err(BenchError::Hosts(format!(
                    "the interface {interface} has the address {address}, which the DPDK port is \
                     to own: remove it there, or choose another"
                )));
            }
            (None, None) => {
                return Err(BenchError::Hosts(format!(
                    "no interface of this host has the address {address}: give it to one, or name \
                     a card for DPDK"
                )));
            }
        };
        Ok(Self { facts: facts(Path::new("/sys"), &device), device, backend })
    }

    fn line(&self) -> String {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let facts = self.facts.iter().map(|(name, value)| format!(", {name} {}", text(value)));
        format!("card: {} over {}{}", self.backend, self.device, facts.collect::<String>())
    }
}

/// The name of the interface that has `address`.
fn interface_with(address: Ipv4Addr) -> Result<Option<String>, BenchError> {
    let listed = said(Command::new("ip").args(["-o", "addr", "show", "to", &address.to_string()]))?;
    Ok(listed.split_whitespace().nth(1).map(str::to_owned))
}

/// The attributes in `sysfs` of an interface, a PCI device, or a virtual device on an interface.
fn facts(sysfs: &Path, device: &str) -> serde_json::Map<String, Value> {
    let mut parts = device.split(',');
    let name = parts.next().unwrap_or_default();
    let name = parts.find_map(|part| part.strip_prefix("iface=")).unwrap_or(name);
    let interface = sysfs.join("class/net").join(name);
    let pci = [name.to_owned(), format!("0000:{name}")]
        .map(|address| sysfs.join("bus/pci/devices").join(address.to_ascii_lowercase()));
    let pci = pci.into_iter().find(|path| path.exists()).unwrap_or(interface.join("device"));
    let files = [
        ("mtu", interface.join("mtu")),
        ("speed_mbps", interface.join("speed")),
        ("pci_vendor", pci.join("vendor")),
        ("pci_device", pci.join("device")),
        ("pci_link_speed", pci.join("current_link_speed")),
        ("pci_link_width", pci.join("current_link_width")),
        ("numa_node", pci.join("numa_node")),
        ("local_cores", pci.join("local_cpulist")),
    ];
    let read =
        files.into_iter().filter_map(|(name, path)| Some((name, fs::read_to_string(path).ok()?)));
    let driver = fs::read_link(pci.join("driver")).ok();
    let driver = driver.and_then(|path| Some(("driver", path.file_name()?.to_str()?.to_owned())));
    let known = read.chain(driver).filter(|(_, text)| text.trim() != "-1");
    known.map(|(name, text)| (name.to_owned(), json!(text.trim()))).collect()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn a_card_is_found_by_its_interface_or_its_pci_address() {
        let sysfs = tempfile::tempdir().unwrap();
        let sysfs = sysfs.path();
        let (pci, net) = (sysfs.join("bus/pci/devices/0000:3a:00.0"), sysfs.join("class/net/ens1"));
        for directory in [&pci, &net] {
            fs::create_dir_all(directory).unwrap();
        }
        fs::write(pci.join("vendor"), "0x8086\n").unwrap();
        fs::write(pci.join("numa_node"), "-1\n").unwrap();
        fs::write(net.join("speed"), "25000\n").unwrap();
        symlink("../../drivers/ice", pci.join("driver")).unwrap();
        symlink(&pci, net.join("device")).unwrap();
        let of = |device| Value::Object(facts(sysfs, device));
        let mut card = json!({ "pci_vendor": "0x8086", "driver": "ice" });
        assert_eq!([of("0000:3a:00.0"), of("3A:00.0,rx_vec_en=1")], [card.clone(), card.clone()]);
        card["speed_mbps"] = json!("25000");
        assert_eq!([of("ens1"), of("net_af_xdp0,iface=ens1")], [card.clone(), card]);
        assert_eq!(of("net_null0"), json!({}));
    }
}
