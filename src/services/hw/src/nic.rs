//! The network cards of a host with their interfaces, drivers and profiles.

use std::fmt::{self, Display, Formatter};

use crate::guard::Guards;
use crate::host::Host;
use crate::ports::pci_address;
use crate::profile::{Profile, ProfileError};

/// Where the kernel lists PCI devices by their address.
pub(crate) const PCI: &str = "/sys/bus/pci/devices";
pub(crate) const NET: &str = "/sys/class/net";
/// Prefix of the PCI class of Ethernet controllers.
const ETHERNET_CLASS: &str = "0x0200";
/// Drivers with which a card has no interface.
pub(crate) const USER_DRIVERS: &[&str] = &["vfio-pci", "uio_pci_generic", "igb_uio"];

/// A network card, or a virtual interface.
#[derive(Debug)]
pub(crate) struct Nic {
    /// The name of its interface, if a driver of the kernel is bound.
    pub(crate) interface: Option<String>,
    /// The PCI address; `None` for virtual interfaces.
    pub(crate) pci: Option<String>,
    /// PCI vendor and device, such as `8086:1592`.
    pub(crate) id: Option<String>,
    pub(crate) driver: Option<String>,
    /// The NUMA node, if known.
    pub(crate) node: Option<u32>,
    pub(crate) profile: Profile,
    /// The default route or SSH session that the card carries.
    pub(crate) guard: Option<String>,
    /// Whether the user named the card. Others are only checked: they may serve storage, for
    /// example.
    is_named: bool,
}

/// Error of the choice of network cards.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NicError {
    #[error("network card {name} not found; this host has {known}")]
    Unknown { name: String, known: String },
    #[error(transparent)]
    Profile(#[from] ProfileError),
}

impl Nic {
    /// The cards on the PCI bus.
    pub(crate) fn all(host: &Host) -> Result<Vec<Self>, NicError> {
        let guards = Guards::read(host);
        let mut cards = Vec::new();
        for address in host.names(PCI) {
            let class = host.read(&format!("{PCI}/{address}/class"));
            if class.is_ok_and(|class| class.starts_with(ETHERNET_CLASS)) {
                cards.push(Self::on_bus(host, &guards, address)?);
            }
        }
        Ok(cards)
    }

    /// The cards with the given names, which are interfaces or PCI addresses. Without names, all
    /// cards that carry neither the default route nor an SSH session. `profile` replaces the
    /// automatic profiles.
    pub(crate) fn choose(
        host: &Host,
        names: &[String],
        profile: Option<&str>,
    ) -> Result<Vec<Self>, NicError> {
        let mut cards = Self::all(host)?;
        if names.is_empty() {
            cards.retain(|card| card.guard.is_none());
        } else {
            let mut chosen: Vec<Self> = Vec::new();
            for name in names {
                if chosen.iter().any(|card| card.is_called(name)) {
                    continue;
                }
                let place = cards.iter().position(|card| card.is_called(name));
                chosen.push(match place {
                    Some(place) => cards.remove(place),
                    None => Self::without_bus(host, name, &cards)?,
                });
            }
            for card in &mut chosen {
                card.is_named = true;
            }
            cards = chosen;
        }
        if let Some(name) = profile {
            let profile = Profile::named(name)?;
            for card in &mut cards {
                card.profile = profile.clone();
            }
        }
        Ok(cards)
    }

    /// Why `apply` must not change settings of the card, which can take its link down.
    pub(crate) fn hands_off(&self) -> Option<String> {
        match &self.guard {
            Some(carries) => Some(format!("the card carries {carries}")),
            None if !self.is_named => {
                let name = self.interface.as_ref().or(self.pci.as_ref());
                name.map(|name| format!("or rialto hw apply --nic {name}"))
            }
            None => None,
        }
    }

    /// The kernel's driver of a card whose interface is not in this network, but in that of a
    /// container or, if this is a container, of the host. What it carries is unknown.
    pub(crate) fn used_elsewhere(&self) -> Option<&str> {
        let driver = self.driver.as_deref().filter(|driver| !USER_DRIVERS.contains(driver));
        driver.filter(|_| self.interface.is_none())
    }

    /// Whether DPDK uses the card through VFIO.
    pub(crate) fn needs_vfio(&self) -> bool {
        self.profile.dpdk_driver.as_deref() == Some("vfio-pci")
    }

    fn is_called(&self, name: &str) -> bool {
        self.interface.as_deref() == Some(name)
            || self.pci.is_some() && self.pci == pci_address(name)
    }

    /// Other devices of the IOMMU group that are bound to drivers of the kernel. VFIO accepts
    /// bridges. `fellows` are cards that are bound together with this one.
    pub(crate) fn group_members_in_use(&self, host: &Host, fellows: &[String]) -> Vec<String> {
        let Some(address) = &self.pci else { return Vec::new() };
        let Some(group) = host.link(&format!("{PCI}/{address}/iommu_group")) else {
            return Vec::new();
        };
        let members = host.names(&format!("/sys/kernel/iommu_groups/{group}/devices")).into_iter();
        let others = members.filter(|member| member != address && !fellows.contains(member));
        let in_use = others.filter_map(|member| {
            let driver = host.link(&format!("{PCI}/{member}/driver"))?;
            let is_harmless = ["vfio-pci", "pcieport", "pci-stub"].contains(&driver.as_str());
            (!is_harmless).then(|| format!("{member} ({driver})"))
        });
        in_use.collect()
    }

    fn on_bus(host: &Host, guards: &Guards, address: String) -> Result<Self, NicError> {
        let path = format!("{PCI}/{address}");
        let driver = host.link(&format!("{path}/driver"));
        let interface = host.names(&format!("{path}/net")).into_iter().next().or_else(|| {
            // The interface of a virtio card belongs to a virtio device below the PCI device.
            let mut inner = host.names(&path).into_iter().filter(|name| name.starts_with("virtio"));
            inner.find_map(|name| host.names(&format!("{path}/{name}/net")).into_iter().next())
        });
        let driver = match &interface {
            Some(interface) => host.link(&format!("{NET}/{interface}/device/driver")).or(driver),
            // Until virtio_net is loaded, nothing uses a virtio card.
            None if driver.as_deref() == Some("virtio-pci") => {
                let inner = host.names(&path).into_iter().find(|name| name.starts_with("virtio"));
                driver
                    .filter(|_| inner.is_none_or(|name| host.has(&format!("{path}/{name}/driver"))))
            }
            None => driver,
        };
        let id = |file: &str| {
            let id = host.read(&format!("{path}/{file}")).ok()?;
            Some(id.trim_start_matches("0x").to_owned())
        };
        let id =
            id("vendor").zip(id("device")).map(|(vendor, device)| format!("{vendor}:{device}"));
        Ok(Self {
            profile: Profile::fitting(driver.as_deref(), id.as_deref())?,
            guard: interface.as_deref().and_then(|interface| guards.vital(host, interface)),
            node: numa_node(host, &address),
            pci: Some(address),
            is_named: false,
            id,
            interface,
            driver,
        })
    }

    /// A virtual interface, such as one end of a veth pair.
    fn without_bus(host: &Host, name: &str, cards: &[Self]) -> Result<Self, NicError> {
        if !is_name(name) || !host.has(&format!("{NET}/{name}/mtu")) {
            let known: Vec<_> = cards.iter().map(ToString::to_string).collect();
            let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
            return Err(NicError::Unknown { name: name.to_owned(), known });
        }
        // Virtual interfaces have no driver link in sysfs.
        let told = host.output(&format!("ethtool -i {name}")).ok();
        let told = told.as_deref().and_then(|text| text.lines().next()?.strip_prefix("driver: "));
        // ethtool knows no driver of the loopback interface.
        let told = if name == "lo" { Some("loopback") } else { told };
        Ok(Self {
            profile: Profile::fitting(told, None)?,
            guard: Guards::read(host).vital(host, name),
            node: None,
            pci: None,
            id: None,
            interface: Some(name.to_owned()),
            driver: told.map(str::to_owned),
            is_named: false,
        })
    }
}

/// The NUMA node of a PCI device, if it is known.
pub(crate) fn numa_node(host: &Host, address: &str) -> Option<u32> {
    host.number(&format!("{PCI}/{address}/numa_node")).ok()?.try_into().ok()
}

/// Whether a text can be the name of an interface. Names become parts of paths.
fn is_name(name: &str) -> bool {
    !matches!(name, "" | "." | "..")
        && !name.contains(['/', ':'])
        && !name.contains(char::is_whitespace)
}

impl Display for Nic {
    fn fmt(&self, to: &mut Formatter<'_>) -> fmt::Result {
        match (&self.interface, &self.pci) {
            (Some(interface), Some(pci)) => write!(to, "{interface} ({pci})"),
            (Some(name), None) | (None, Some(name)) => to.write_str(name),
            (None, None) => to.write_str("a card without a name"),
        }
    }
}
