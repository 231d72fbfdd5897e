//! Gives a restored venue other hosts and another service address.

use std::net::{Ipv4Addr, SocketAddrV4};

use rialto_config::venue::Endpoint;
use rialto_control_plane::host_files::network_of;
use rialto_net::ipv4::Ipv4Network;
use toml_edit::{Array, DocumentMut, InlineTable, Item, table, value};

use crate::Failure;
use crate::init::network::recovery_address;

/// The text of `node.toml` with these hosts, numbered from 1. No hosts leave those of the file; one
/// makes it the file of a lone host. A cluster drops an old service address that is a host's.
pub(super) fn moved(
    node_toml: &str,
    hosts: &[Ipv4Addr],
    address: Option<Ipv4Addr>,
) -> Result<String, Failure> {
    let mut file: DocumentMut = node_toml.parse()?;
    let recovery = recovery_of(&file);
    let alone = hosts.first().copied().filter(|_| hosts.len() == 1);
    if let Some(address) = address.or(alone) {
        file["venue"]["address"] = value(address.to_string());
    }
    if alone.is_some() {
        file.remove("cluster");
    } else if !hosts.is_empty() {
        // A lone host serves at its own address, which cannot follow a leader.
        let old = file["venue"].get("address").and_then(Item::as_str).filter(|_| address.is_none());
        if old.and_then(|old| old.parse().ok()).is_some_and(|old| hosts.contains(&old))
            && let Some(venue) = file["venue"].as_table_like_mut()
        {
            venue.remove("address");
        }
        let base = file["venue"].get("port_base").and_then(Item::as_integer);
        let port = Endpoint::Cluster.port(base.and_then(|base| base.try_into().ok()));
        let members = (1_i64..).zip(hosts).map(|(host, address)| {
            let mut member = InlineTable::new();
            member.insert("host", host.into());
            member.insert("address", format!("{address}:{port}").into());
            member
        });
        let cluster = file.entry("cluster").or_insert_with(table).as_table_like_mut();
        let cluster = cluster.ok_or("`cluster` in node.toml is no table")?;
        cluster.remove("learners");
        cluster.insert("members", value(members.collect::<Array>()));
    }
    let has_address = file["venue"].get("address").is_some();
    if let Some(node) = file.get_mut("node").and_then(Item::as_table_like_mut)
        && !hosts.is_empty()
    {
        node.remove("id");
    }
    for key in ["requests", "snapshots"] {
        let old = file.get("recovery").and_then(|it| it.get(key)?.as_str()?.parse().ok());
        if let Some(old) = old.filter(|old: &SocketAddrV4| *old.ip() == recovery) {
            file["recovery"][key] = value(format!("{}:{}", recovery_of(&file), old.port()));
        }
    }
    for table in ["order_entry", "recovery"] {
        let keys = file.get_mut(table).and_then(Item::as_table_like_mut);
        let Some(allow) = keys.and_then(|it| it.get_mut("allow")?.as_array_mut()) else { continue };
        // The venue's own programs connect from the address at which their host serves, or from
        // the host's own in that network. As with `init`, the whole network may.
        for served in address.map_or_else(|| hosts.to_vec(), |address| vec![address]) {
            let mut networks =
                allow.iter().filter_map(|it| it.as_str()?.parse::<Ipv4Network>().ok());
            let is_allowed = networks.any(|it| it.network().contains(served));
            drop(networks);
            if !is_allowed && (address.is_some() || !has_address || alone.is_some()) {
                let around = network_of(served)?;
                allow.push(around.map_or(served.to_string(), |(_, at)| at.network().to_string()));
            }
        }
    }
    Ok(file.to_string())
}

/// Where `init` would let the feed's recovery of this venue listen.
fn recovery_of(file: &DocumentMut) -> Ipv4Addr {
    let service = file.get("venue").and_then(|it| it.get("address")?.as_str()?.parse().ok());
    recovery_address(file.contains_key("cluster"), service)
}
