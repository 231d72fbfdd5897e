//! Finds interfaces that carry the default route or an SSH session. Changing them could lock
//! operators out.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use crate::host::Host;
use crate::nic::NET;

const SSH_PORT: u16 = 22;
/// An established connection in `/proc/net/tcp`.
const ESTABLISHED: &str = "01";
/// `RTF_REJECT`: the kernel has such a route for `::/0`.
const REJECT: u32 = 0x0200;
/// `RTF_UP`
const UP: u32 = 0x0001;

/// The routes of a host and the remote addresses of its SSH sessions.
#[derive(Debug, Default)]
pub(crate) struct Guards {
    routes: Vec<Route>,
    peers: Vec<IpAddr>,
}

#[derive(Debug)]
struct Route {
    interface: String,
    network: IpAddr,
    bits: u32,
    metric: u32,
}

impl Guards {
    pub(crate) fn read(host: &Host) -> Self {
        let mut guards = Self::default();
        let lines = |path: &str| host.read(path).unwrap_or_default();
        guards.routes.extend(lines("/proc/net/route").lines().skip(1).filter_map(route));
        guards.routes.extend(lines("/proc/net/ipv6_route").lines().filter_map(route_6));
        for path in ["/proc/net/tcp", "/proc/net/tcp6"] {
            guards.peers.extend(lines(path).lines().skip(1).filter_map(ssh_peer));
        }
        // Covers sshd on other ports. The first field is the client's address.
        let session = host.variable("SSH_CONNECTION");
        let client: Option<IpAddr> =
            session.as_deref().and_then(|session| session.split(' ').next()?.parse().ok());
        guards.peers.extend(client);
        guards
    }

    /// Contents of `/proc/net/route` and `/proc/net/tcp` that give the same results for each
    /// interface, with addresses of 198.18.0.0/15, the network for tests, instead of the real ones.
    pub(crate) fn without_addresses(&self) -> [(&'static str, String); 2] {
        let interfaces: BTreeSet<_> = self.routes.iter().map(|route| &route.interface).collect();
        let mut routes =
            "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask".to_owned();
        let mut sessions = "  sl  local_address rem_address   st".to_owned();
        for (number, interface) in (0..=u8::MAX).zip(interfaces) {
            let address = |last: u8| u32::from_ne_bytes([198, 18, number, last]);
            let mask = u32::from_ne_bytes([255, 255, 255, 0]);
            let _ = write!(
                routes,
                "\n{interface}\t{:08X}\t00000000\t0001\t0\t0\t0\t{mask:08X}",
                address(0)
            );
            if self.routes.iter().any(|route| route.bits == 0 && route.interface == *interface) {
                let _ = write!(
                    routes,
                    "\n{interface}\t00000000\t{:08X}\t0003\t0\t0\t0\t00000000",
                    address(1)
                );
            }
            if self.peers.iter().any(|peer| self.way_to(*peer) == Some(interface)) {
                let own = address(2);
                let peer = address(3);
                let _ =
                    write!(sessions, "\n   {number}: {own:08X}:0016 {peer:08X}:C000 {ESTABLISHED}");
            }
        }
        [("/proc/net/route", routes), ("/proc/net/tcp", sessions)]
    }

    /// Whether an interface carries an SSH session or the default route, directly or as part of a
    /// bond, bridge or VLAN. Returns what it carries.
    pub(crate) fn vital(&self, host: &Host, interface: &str) -> Option<String> {
        itself_or_above(host, interface, |interface| {
            let carries_ssh = |peer: &IpAddr| self.way_to(*peer) == Some(interface);
            let is_default = |route: &Route| route.bits == 0 && route.interface == interface;
            if self.peers.iter().any(carries_ssh) {
                Some("an SSH session".to_owned())
            } else {
                self.routes.iter().any(is_default).then(|| "the default route".to_owned())
            }
        })
    }

    /// Like `vital`, and also returns other routes over the interface.
    pub(crate) fn used(&self, host: &Host, interface: &str) -> Option<String> {
        self.vital(host, interface).or_else(|| {
            itself_or_above(host, interface, |interface| {
                let is_here = |route: &&Route| route.interface == interface && !is_local(route);
                let route = self.routes.iter().find(is_here)?;
                Some(format!("the route to {}/{}", route.network, route.bits))
            })
        })
    }

    /// The interface whose network contains an address of this host.
    pub(crate) fn interface_of(&self, address: IpAddr) -> Option<String> {
        let networks = self.routes.iter().filter(|route| route.bits > 0 && route.leads_to(address));
        networks.max_by_key(|route| route.bits).map(|route| route.interface.clone())
    }

    /// The interface for packets to an address: that of the route with the longest prefix.
    fn way_to(&self, to: IpAddr) -> Option<&str> {
        let fits = self.routes.iter().filter(|route| route.leads_to(to));
        let best = fits.max_by_key(|route| (route.bits, u32::MAX - route.metric));
        best.map(|route| route.interface.as_str())
    }
}

/// Applies `judge` to an interface and to all interfaces above it. Returns the first reason.
fn itself_or_above(
    host: &Host,
    interface: &str,
    judge: impl Fn(&str) -> Option<String>,
) -> Option<String> {
    let mut seen = BTreeSet::new();
    let mut waiting = vec![interface.to_owned()];
    while let Some(name) = waiting.pop() {
        if !seen.insert(name.clone()) {
            continue;
        }
        if let Some(why) = judge(&name) {
            let through = (name != interface).then(|| format!(" as part of {name}"));
            return Some(why + &through.unwrap_or_default());
        }
        let names = host.names(&format!("{NET}/{name}")).into_iter();
        waiting.extend(names.filter_map(|name| Some(name.strip_prefix("upper_")?.to_owned())));
    }
    None
}

/// Whether a route is link-local or multicast. Every interface that is up has such routes.
fn is_local(route: &Route) -> bool {
    match route.network {
        IpAddr::V4(network) => network.is_multicast(),
        IpAddr::V6(network) => network.is_multicast() || network.segments()[0] == 0xfe80,
    }
}

impl Route {
    fn leads_to(&self, to: IpAddr) -> bool {
        let (network, address, width) = match (self.network, to) {
            (IpAddr::V4(network), IpAddr::V4(to)) => {
                (u128::from(network.to_bits()), u128::from(to.to_bits()), 32)
            }
            (IpAddr::V6(network), IpAddr::V6(to)) => (network.to_bits(), to.to_bits(), 128),
            _ => return false,
        };
        // `checked_shr` is `None` for a default route, which shifts by the whole width.
        let host_bits = width - self.bits.min(width);
        (network ^ address).checked_shr(host_bits).is_none_or(|differs| differs == 0)
    }
}

/// Parses a line of `/proc/net/route`. Addresses have the byte order of the machine.
fn route(line: &str) -> Option<Route> {
    let fields: Vec<_> = line.split_whitespace().collect();
    let [interface, network, _, flags, _, _, metric, mask, ..] = fields[..] else { return None };
    let bits = u32::from_str_radix(mask, 16).ok()?.count_ones();
    let is_up = u32::from_str_radix(flags, 16).ok()? & (UP | REJECT) == UP;
    let network = IpAddr::V4(ipv4(network)?);
    let metric = metric.parse().ok()?;
    is_up.then(|| Route { interface: interface.to_owned(), network, bits, metric })
}

/// Parses a line of `/proc/net/ipv6_route`. Addresses have network byte order.
fn route_6(line: &str) -> Option<Route> {
    let fields: Vec<_> = line.split_whitespace().collect();
    let [network, bits, _, _, _, metric, _, _, flags, interface] = fields[..] else { return None };
    let number = |text| u32::from_str_radix(text, 16).ok();
    let network = IpAddr::V6(Ipv6Addr::from_bits(u128::from_str_radix(network, 16).ok()?));
    let is_way = number(flags)? & (UP | REJECT) == UP && interface != "lo";
    let bits = number(bits)?;
    let metric = number(metric)?;
    is_way.then(|| Route { interface: interface.to_owned(), network, bits, metric })
}

/// The remote address in a line of `/proc/net/tcp` or `tcp6`, if the connection is an SSH session
/// to this host.
fn ssh_peer(line: &str) -> Option<IpAddr> {
    let mut fields = line.split_whitespace().skip(1);
    let local = fields.next()?;
    let remote = fields.next()?;
    let state = fields.next()?;
    let port = u16::from_str_radix(local.split_once(':')?.1, 16).ok()?;
    let address = remote.split_once(':')?.0;
    if port != SSH_PORT || state != ESTABLISHED {
        return None;
    }
    if address.len() == 8 {
        return ipv4(address).map(IpAddr::V4);
    }
    // An IPv6 address is four words, each in the byte order of the machine.
    let words = address.as_bytes().chunks(8).map(|digits| {
        let word = u32::from_str_radix(str::from_utf8(digits).ok()?, 16).ok()?;
        Some(u32::from_be_bytes(word.to_ne_bytes()))
    });
    let bits = words.into_iter().try_fold(0, |bits, word| Some(bits << 32 | u128::from(word?)))?;
    Some(Ipv6Addr::from_bits(bits).to_canonical())
}

fn ipv4(digits: &str) -> Option<Ipv4Addr> {
    let word = u32::from_str_radix(digits, 16).ok()?;
    Some(Ipv4Addr::from(word.to_ne_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::host;

    const ROUTES: &str = "=== /proc/net/route
Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT
eno1\t00000000\t010200C0\t0003\t0\t0\t100\t00000000\t0\t0\t0
eno1\t000200C0\t00000000\t0001\t0\t0\t100\t00FFFFFF\t0\t0\t0
bond0\t000010AC\t00000000\t0001\t0\t0\t0\t0000F0FF\t0\t0\t0
eth3\t0000090A\t00000000\t0001\t0\t0\t0\t0000FFFF\t0\t0\t0
=== /proc/net/ipv6_route
fe800000000000000000000000000000 40 00000000000000000000000000000000 00 00000000000000000000000000000000 00000100 00000001 00000000 00000001     eth2
00000000000000000000000000000000 00 00000000000000000000000000000000 00 00000000000000000000000000000000 ffffffff 00000001 00000000 00200200       lo
";
    /// An SSH session from 172.16.5.9, which is reached over `bond0`, and a closed one.
    const SESSION: &str = "=== /proc/net/tcp
  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
   0: 00000000:0016 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 1 1
   1: 070510AC:0016 090510AC:D431 01 00000000:00000000 02:0000A1B2 00000000     0        0 2 1
   2: 0100090A:0016 0900090A:D431 06 00000000:00000000 03:0000A1B2 00000000     0        0 0 1
";
    const MEMBERS: &str =
        "=== /sys/class/net/eth0/upper_bond0 -> bond0\n=== /sys/class/net/eth2/mtu\n1500\n";

    #[test]
    fn ssh_sessions_and_default_routes_are_found() {
        let host = host(&[ROUTES, SESSION, MEMBERS]);
        let guards = Guards::read(&host);
        let vital = |interface| guards.vital(&host, interface);
        assert_eq!(vital("eno1").as_deref(), Some("the default route"));
        assert_eq!(vital("bond0").as_deref(), Some("an SSH session"));
        let through = "an SSH session as part of bond0";
        assert_eq!(vital("eth0").as_deref(), Some(through));
        assert_eq!([vital("eth2"), vital("eth3")], [None, None]);
        assert_eq!(guards.used(&host, "eth3").as_deref(), Some("the route to 10.9.0.0/16"));
        assert_eq!(guards.used(&host, "eth2"), None);
        let interface_of = |address: &str| guards.interface_of(address.parse().unwrap());
        assert_eq!(interface_of("10.9.0.1").as_deref(), Some("eth3"));
        assert_eq!(interface_of("127.0.0.1"), None);
    }

    #[test]
    fn ssh_sessions_over_ipv6_are_found() {
        let route = "=== /proc/net/ipv6_route\n20010db8000000000000000000000000 20 \
            00000000000000000000000000000000 00 00000000000000000000000000000000 00000100 00000001 \
            00000000 00000001     eth5\n";
        let session = "=== /proc/net/tcp6\n  sl  local_address\n   0: \
            B80D0120000000000000000001000000:0016 B80D0120000000000000000002000000:A001 01 0\n";
        let host = host(&[route, session]);
        let guards = Guards::read(&host);
        assert_eq!(guards.peers, ["2001:db8::2".parse::<IpAddr>().unwrap()]);
        assert_eq!(guards.vital(&host, "eth5").as_deref(), Some("an SSH session"));
    }
}
