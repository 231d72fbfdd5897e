//! The lab of a cluster. Each node has a namespace with two networks: `front`, shared with brokers,
//! and `back`, shared with the other nodes. The inner process runs in the namespace of the switches
//! and can disconnect a node.

use std::net::Ipv4Addr;
use std::path::Path;
use std::process::Command;

use super::ip;
use crate::LabError;

/// Name of each node's interface to the brokers' network.
pub(crate) const FRONT: &str = "front";
/// The brokers' network.
pub(crate) const NETWORK: Ipv4Addr = Ipv4Addr::new(10, 9, 0, 0);
/// Prefix length of both networks.
pub(crate) const PREFIX: u8 = 24;
/// The address that moves with the leader.
pub(crate) const SERVICE: Ipv4Addr = Ipv4Addr::new(10, 9, 0, 1);
/// The inner process's address in the brokers' network.
pub(crate) const INSIDE: Ipv4Addr = Ipv4Addr::new(10, 9, 0, 100);

/// One of the networks of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Network {
    /// The network shared with brokers.
    Front,
    /// The network shared with the other nodes.
    Back,
}

/// A node's own address in the brokers' network, independent of the leader's address.
pub(crate) fn front_address(node: u32) -> Ipv4Addr {
    Ipv4Addr::from_bits(Ipv4Addr::new(10, 9, 0, 10).to_bits() + node)
}

/// A node's address in the network of the nodes.
pub(crate) fn back_address(node: u32) -> Ipv4Addr {
    Ipv4Addr::from_bits(Ipv4Addr::new(10, 9, 1, 0).to_bits() + node)
}

/// A command that runs any program in the namespace of a node.
pub(crate) fn program_on(node: u32, program: &Path) -> Command {
    let mut command = Command::new("ip");
    command.args(["netns", "exec", &format!("node{node}")]).arg(program);
    command
}

/// Disconnects a node from a network, or reconnects it. The node's own interface stays up, so it
/// does not notice.
pub(crate) fn cut(network: Network, node: u32, is_cut: bool) -> Result<(), LabError> {
    let switch = match network {
        Network::Front => "front",
        Network::Back => "back",
    };
    let veth = format!("{switch}{node}");
    if is_cut {
        ip(&["link", "set", "dev", &veth, "nomaster"])
    } else {
        ip(&["link", "set", "dev", &veth, "master", switch])
    }
}
