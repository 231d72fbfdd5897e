//! Describes the network cards of two hosts, which makes a result useful to others.

use std::fs;
use std::net::Ipv4Addr;
use std::path::Path;

use rialto_runtime::sys::network::interface::links;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::venue::Failure;

/// A network card, as sysfs shows it. What the kernel does not know of a card is left out.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Card {
    /// The DPDK device, or the kernel's interface.
    device: String,
    backend: String,
    #[serde(flatten)]
    facts: serde_json::Map<String, Value>,
}

impl Card {
    /// Describes the DPDK device `card`, or else the interface that has `address`.
    pub(super) fn probe(address: Ipv4Addr, card: Option<&str>) -> Result<Self, Failure> {
        let interface = links()?.into_iter().find(|link| link.address == Some(address));
        let (device, backend) = match (card, interface.map(|link| link.name)) {
            (Some(card), None) => (card.to_owned(), "dpdk"),
            (None, Some(interface)) => (interface, "kernel"),
            (Some(_), Some(interface)) => {
                return Err(format!(
                    "the interface {interface} has the address {address}, which the DPDK port is \
                     to own: remove it there, or choose another"
                )
                .into());
            }
            (None, None) => {
                return Err(format!(
                    "no interface of this host has the address {address}: give it to one, or name \
                     a card for DPDK"
                )
                .into());
            }
        };
        Ok(Self { facts: facts(Path::new("/sys"), &device), device, backend: backend.to_owned() })
    }

    pub(super) fn line(&self) -> String {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let facts = self.facts.iter().map(|(name, value)| format!(", {name} {}", text(value)));
        format!("card: {} over {}{}", self.backend, self.device, facts.collect::<String>())
    }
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
