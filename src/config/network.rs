//! The section `[dpdk]` with `[dpdk.feed]` and `[dpdk.capture]`: how order entry and the feed are
//! connected to the trading network.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::ops::RangeInclusive;
use std::path::PathBuf;

use rialto_net::ipv4::is_host;
use rialto_net::{MTU_MAX, Marking, PortSettings, SNAP_BYTES_MAX, device_name};
use serde::Deserialize;

use super::dpdk::{PortTable, checked_device, is_virtual};
use super::error::{ConfigError, Source};
use super::values::{in_range, non_empty_path, quoted};
use super::{Backend, Dpdk, OrderEntry};

const VLANS: RangeInclusive<u16> = 1..=4_094;
const PRIORITIES: RangeInclusive<u8> = 0..=7;
const DSCPS: RangeInclusive<u8> = 0..=63;
/// The feed's datagrams need the MTU of Ethernet.
const MTU_MIN: u16 = 1_500;
/// The segment size that every host must accept (RFC 9293 3.7.1).
const MSS_MIN: u16 = 536;
/// The headers of IPv4 and TCP.
const HEADER_BYTES: u16 = 40;
const CAPTURE_MIB: RangeInclusive<u32> = 1..=1 << 20;
/// From the headers alone to a whole jumbo frame.
const SNAP_BYTES: RangeInclusive<u16> = 54..=SNAP_BYTES_MAX;

/// How order entry and the feed use their DPDK ports. With kernel sockets it is empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Network {
    /// The port of order entry.
    pub port: Option<PortSettings>,
    /// The VLAN and the marks of order entry.
    pub marking: Marking,
    /// The longest TCP segment, if it is shorter than the MTU allows.
    pub mss: Option<u16>,
    /// The feed's network settings, if they differ from those of order entry.
    pub feed: Option<FeedNetwork>,
    /// The capture of these ports.
    pub capture: Option<Capture>,
    /// The loopback address at which programs of this host reach order entry.
    pub local: Option<SocketAddrV4>,
}

/// The feed's port, source address and marking.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct FeedNetwork {
    /// The feed's own DPDK port; `None` if it shares that of order entry.
    pub port: Option<PortSettings>,
    /// The source address of its datagrams.
    pub address: Ipv4Addr,
    /// The feed's VLAN and priority marks.
    pub marking: Marking,
}

/// A capture of frames.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Capture {
    /// The newer of its two files.
    pub file: PathBuf,
    /// The size of both files together.
    pub bytes: u64,
    /// The bytes that are kept of each frame.
    pub snap_bytes: u16,
    /// The only peer whose frames are kept; port 0 stands for all its ports.
    pub peer: Option<SocketAddrV4>,
}

impl Network {
    /// The port of order entry, and that of the feed if it has one.
    pub fn ports(&self) -> impl Iterator<Item = &PortSettings> {
        self.port.iter().chain(self.feed.iter().flat_map(|feed| &feed.port))
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct DpdkTable {
    eal_args: Option<Vec<String>>,
    device: Option<String>,
    standby: Option<String>,
    mbufs: Option<u32>,
    rx_descriptors: Option<u16>,
    tx_descriptors: Option<u16>,
    vlan: Option<u16>,
    priority: Option<u8>,
    dscp: Option<u8>,
    mtu: Option<u16>,
    mss: Option<u16>,
    flow_control: Option<String>,
    feed: Option<FeedTable>,
    capture: Option<CaptureTable>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct FeedTable {
    device: Option<String>,
    standby: Option<String>,
    address: Option<Ipv4Addr>,
    vlan: Option<u16>,
    priority: Option<u8>,
    dscp: Option<u8>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct CaptureTable {
    file: PathBuf,
    mib: Option<u32>,
    snap_bytes: Option<u16>,
    peer: Option<String>,
}

impl DpdkTable {
    pub(super) fn validate(
        self,
        source: &Source,
        entry: &OrderEntry,
    ) -> Result<(Dpdk, Network), ConfigError> {
        let Self { eal_args, device, mbufs, rx_descriptors, tx_descriptors, mtu, mss, .. } = self;
        let is_used = entry.backend == Backend::Dpdk;
        let hides_cards = eal_args.iter().flatten().any(|argument| argument == "--no-pci");
        let table = PortTable { eal_args, device, mbufs, rx_descriptors, tx_descriptors };
        let dpdk = table.validate(source, "dpdk", if is_used { entry.shards } else { 1 })?;
        let keys = MarkingKeys { vlan: self.vlan, priority: self.priority, dscp: self.dscp };
        let marking = keys.validate(source, "dpdk", Marking::default())?;
        if let Some(mtu) = mtu {
            in_range(source, "dpdk.mtu", mtu, &(MTU_MIN..=MTU_MAX))?;
        }
        if let Some(mss) = mss {
            in_range(source, "dpdk.mss", mss, &(MSS_MIN..=mtu.unwrap_or(MTU_MIN) - HEADER_BYTES))?;
        }
        let flow_control = match self.flow_control.as_deref() {
            None | Some("off") => Some(false),
            Some("on") => Some(true),
            Some("keep") => None,
            Some(other) => {
                let rule = "must be \"off\", \"on\" or \"keep\"";
                return Err(source.broken("dpdk.flow_control", quoted(other), rule));
            }
        };
        let port = port_settings(source, "dpdk", &dpdk, self.standby.as_deref(), marking)?;
        let mut port = PortSettings { mtu, flow_control, ..port };
        let feed =
            self.feed.map(|feed| feed.validate(source, *entry.listen.ip(), marking, &mut port));
        let capture = self.capture.map(|table| table.validate(source)).transpose()?;
        let port = Some(port);
        let feed = feed.transpose()?;
        let network = Network { port, marking, mss, feed, capture, local: None };
        check_devices(source, &network, hides_cards)?;
        Ok((dpdk, if is_used { network } else { Network::default() }))
    }
}

/// Every device must be named once, and EAL must be able to see it.
fn check_devices(source: &Source, network: &Network, hides_cards: bool) -> Result<(), ConfigError> {
    let mut named: Vec<(String, &str)> = Vec::new();
    for (table, port) in ["dpdk", "dpdk.feed"].into_iter().zip(network.ports()) {
        for (key, device) in ["device", "standby"].into_iter().zip(port.devices()) {
            let key = format!("{table}.{key}");
            let name = device_name(device);
            if let Some((other, _)) = named.iter().find(|(_, known)| *known == name) {
                let rule = format_args!("must have another name or address than {other}");
                return Err(source.broken(key, quoted(device), rule));
            }
            let rule = "is hidden by \"--no-pci\" in dpdk.eal_args: leave that out";
            source.rule(is_virtual(device) || !hides_cards, &key, quoted(device), rule)?;
            named.push((key, name));
        }
    }
    Ok(())
}

/// The keys that mark the frames of order entry or of the feed.
struct MarkingKeys {
    vlan: Option<u16>,
    priority: Option<u8>,
    dscp: Option<u8>,
}

impl MarkingKeys {
    /// The keys that `table` leaves out are as in `default`.
    fn validate(
        self,
        source: &Source,
        table: &str,
        default: Marking,
    ) -> Result<Marking, ConfigError> {
        if let Some(vlan) = self.vlan {
            in_range(source, &format!("{table}.vlan"), vlan, &VLANS)?;
        }
        if let Some(priority) = self.priority {
            in_range(source, &format!("{table}.priority"), priority, &PRIORITIES)?;
        }
        if let Some(dscp) = self.dscp {
            in_range(source, &format!("{table}.dscp"), dscp, &DSCPS)?;
        }
        Ok(Marking {
            vlan: self.vlan.unwrap_or(default.vlan),
            priority: self.priority.or(default.priority),
            dscp: self.dscp.unwrap_or(default.dscp),
        })
    }
}

/// The port `dpdk` with the `standby` of `table`, receiving the frames of `marking`.
pub(super) fn port_settings(
    source: &Source,
    table: &str,
    dpdk: &Dpdk,
    standby: Option<&str>,
    marking: Marking,
) -> Result<PortSettings, ConfigError> {
    let key = format!("{table}.standby");
    let queues = u8::try_from(dpdk.queues).unwrap_or(u8::MAX);
    let standby = standby.map(|device| checked_device(source, &key, device, queues)).transpose()?;
    let mut port = PortSettings { standby, flow_control: Some(false), ..dpdk.port() };
    // The standby's queues hold buffers too.
    port.mbufs += port.mbufs_least() - dpdk.port().mbufs_least();
    receive(&mut port, marking);
    Ok(port)
}

/// Makes a port receive the frames of `marking`.
fn receive(port: &mut PortSettings, marking: Marking) {
    if marking.is_tagged() {
        port.vlans.extend([0, marking.vlan]);
        port.vlans.sort_unstable();
        port.vlans.dedup();
    }
}

impl FeedTable {
    /// The other arguments are the address, the marks and the port of order entry.
    fn validate(
        self,
        source: &Source,
        address: Ipv4Addr,
        usual: Marking,
        shared: &mut PortSettings,
    ) -> Result<FeedNetwork, ConfigError> {
        let Self { device, standby, vlan, priority, dscp, .. } = self;
        let address = self.address.unwrap_or(address);
        let is_valid = self.address.is_none_or(is_host);
        source.rule(is_valid, "dpdk.feed.address", address, "must be the address of a host")?;
        let usual = if device.is_some() { Marking::default() } else { usual };
        let marking = MarkingKeys { vlan, priority, dscp }.validate(source, "dpdk.feed", usual)?;
        if device.is_none() {
            let rule = "needs dpdk.feed.device; the port of order entry has dpdk.standby";
            let value = quoted(standby.as_deref().unwrap_or_default());
            source.rule(standby.is_none(), "dpdk.feed.standby", value, rule)?;
            receive(shared, marking);
            return Ok(FeedNetwork { port: None, address, marking });
        }
        let dpdk = PortTable { device, ..PortTable::default() }.validate(source, "dpdk.feed", 1)?;
        let port = port_settings(source, "dpdk.feed", &dpdk, standby.as_deref(), marking)?;
        let port = PortSettings { flow_control: shared.flow_control, ..port };
        Ok(FeedNetwork { port: Some(port), address, marking })
    }
}

impl CaptureTable {
    fn validate(self, source: &Source) -> Result<Capture, ConfigError> {
        let mib = self.mib.unwrap_or(64);
        let snap_bytes = self.snap_bytes.unwrap_or(SNAP_BYTES_MAX);
        in_range(source, "dpdk.capture.mib", mib, &CAPTURE_MIB)?;
        in_range(source, "dpdk.capture.snap_bytes", snap_bytes, &SNAP_BYTES)?;
        let file = non_empty_path(source, "dpdk.capture.file", self.file)?;
        let peer = self.peer.map(|text| {
            let peer = text.parse().or_else(|_| text.parse().map(|ip| SocketAddrV4::new(ip, 0)));
            let rule = "must be an IPv4 address, with or without its port";
            peer.map_err(|_| source.broken("dpdk.capture.peer", quoted(&text), rule))
        });
        Ok(Capture { file, bytes: u64::from(mib) << 20, snap_bytes, peer: peer.transpose()? })
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::Config;
    use crate::tests::MINIMAL;

    fn parse(keys: &str) -> Result<Config, String> {
        let text = MINIMAL.replace("\"127.0.0.1:0\"", "\"10.9.0.1:9001\"");
        let text = text.replace("\"kernel\"", "\"dpdk\"") + "\n[dpdk]\n" + keys;
        Config::parse(Path::new("node.toml"), &text).map_err(|error| error.to_string())
    }

    #[test]
    fn a_feed_on_the_port_of_order_entry_inherits_the_marks_that_it_leaves_out() {
        let config = parse("vlan = 100\npriority = 5\ndscp = 46\nfeed.vlan = 200").unwrap();
        let Network { port, feed, .. } = config.network().clone();
        let (port, feed) = (port.unwrap(), feed.unwrap());
        assert_eq!((port.vlans, port.flow_control), (vec![0, 100, 200], Some(false)));
        assert_eq!(feed.marking, Marking { vlan: 200, priority: Some(5), dscp: 46 });
        assert_eq!((feed.address, feed.port), (Ipv4Addr::new(10, 9, 0, 1), None));
    }

    #[test]
    fn a_feed_with_a_card_of_its_own_inherits_no_marks_and_makes_eal_look_for_cards() {
        let config =
            parse("vlan = 100\nfeed = { device = '04:00.0', standby = '04:00.1' }").unwrap();
        let feed = config.network().feed.clone().unwrap();
        assert_eq!(feed.marking, Marking::default());
        let port = feed.port.unwrap();
        assert!(port.devices().eq(["0000:04:00.0", "0000:04:00.1"]));
        assert_eq!((port.mbufs, port.vlans), (8_191 + 2_048, Vec::new()));
        let ports: Vec<_> = config.network().ports().collect();
        let arguments = config.service().unwrap().dpdk.eal_args_for(&ports);
        assert_eq!(arguments.join(" "), "--no-telemetry --in-memory -m 128");
    }

    #[test]
    fn wrong_keys_are_named_with_their_rule() {
        for (keys, expected) in [
            ("vlan = 4095", "dpdk.vlan = 4095: must be in 1..=4094"),
            ("feed.priority = 8", "dpdk.feed.priority = 8: must be in 0..=7"),
            ("dscp = 184", "dpdk.dscp = 184: must be in 0..=63"),
            ("mtu = 1400", "dpdk.mtu = 1400: must be in 1500..=9000"),
            ("mss = 1461", "dpdk.mss = 1461: must be in 536..=1460"),
            ("mtu = 9000\nmss = 9000", "dpdk.mss = 9000: must be in 536..=8960"),
            ("flow_control = 'rx'", "dpdk.flow_control = \"rx\": must be \"off\", \"on\" or"),
            ("standby = 'eth1'", "dpdk.standby = \"eth1\": must be a virtual device"),
            ("standby = 'net_af_packet0,iface=b'", "another name or address than dpdk.device"),
            ("standby = '03:00.1'\nfeed.device = '0000:03:00.1'", "address than dpdk.standby"),
            ("eal_args = ['--no-pci']\nstandby = '03:00.1'", "is hidden by \"--no-pci\""),
            ("feed.standby = '04:00.1'", "needs dpdk.feed.device"),
            ("feed.address = '239.9.9.9'", "must be the address of a host"),
            ("capture = { file = 'a', peer = 'ALFA01' }", "must be an IPv4 address"),
            ("capture.mib = 8", "missing field `file`"),
            ("capture = { file = 'a', mib = 0 }", "dpdk.capture.mib = 0: must be in 1..="),
        ] {
            let error = parse(keys).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }
}
