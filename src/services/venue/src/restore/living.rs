//! Refuses a restore beside a venue that still runs: two of them would trade the same accounts.

use std::io::ErrorKind;
use std::net::{SocketAddrV4, TcpStream};
use std::path::Path;
use std::time::Duration;

use rialto_config::Config;
use rialto_config::secrets::load_cluster_key;
use rialto_config::venue::{Host, Venue};
use rialto_console::println;
use rialto_node::{FEATURES, answering_host};

use crate::Failure;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// Fails if another host of the cluster still has the exchange.
pub(super) fn check_lost(config: &Config) -> Result<(), Failure> {
    let key = load_cluster_key(&config.control().cluster_key_file)?;
    // A new server need not have a venue's transport, or its card or network of replication.
    let may_survey = config.replication().port.is_none()
        && FEATURES.check_replication(config, Path::new("")).is_ok();
    let surveyed = match config.venue() {
        Some(_) => may_survey.then(|| answering_host(config, &key).ok()).flatten(),
        None => Some(answering_host(config, &key)?),
    };
    let Some(answering) = surveyed else {
        // Each node that runs has a link, over TCP.
        let mut peers = config.cluster().into_iter().flat_map(|cluster| &cluster.peers);
        return peers.try_for_each(|it| check_silent(&format!("host {}", it.host), it.address));
    };
    let Some(host) = answering else { return Ok(()) };
    Err(format!(
        "host {host} answers with a log, so the exchange is not lost, and nothing was changed. To \
         continue with that log, use `rialto join` or `rialto cluster recover-quorum`; to give it \
         up, stop that node first"
    )
    .into())
}

/// Fails if a program takes orders at the address of `config`.
pub(super) fn check_address(config: &Config) -> Result<(), Failure> {
    let mut probes = config.venue().into_iter().flat_map(Venue::probes);
    probes.try_for_each(|address| check_silent("order entry", address))
}

/// Fails if the venue of these files still answers. If `new` has other hosts, it tries the links,
/// because the nodes ignore a host that they do not list.
pub(super) fn check_former(
    (host, node_toml, hosts_toml): (u32, &str, Option<&str>),
    new: &Config,
) -> Result<(), Failure> {
    let host = Host::new(host, "/former".into());
    let parse =
        |host: &Host| Config::parse_with_host(Path::new("node.toml"), node_toml, host, hosts_toml);
    // A backup has no host.toml. Any interface does, because only the addresses are read.
    let mut with_interface = host.clone();
    with_interface.interface = Some("lo".to_owned());
    let former = parse(&host).or_else(|_| parse(&with_interface))?;
    let peers = |config: &Config| config.cluster().map_or_default(|it| it.peers.clone());
    if peers(&former) != peers(new) {
        for peer in peers(&former) {
            check_silent(&format!("host {} of the backup", peer.host), peer.address)?;
        }
    }
    check_address(&former)
}

fn check_silent(what: &str, address: SocketAddrV4) -> Result<(), Failure> {
    if let Err(error) = TcpStream::connect_timeout(&address.into(), CONNECT_TIMEOUT) {
        if error.kind() == ErrorKind::NetworkUnreachable {
            println!(
                "This host has no route to {what} at {address}: make sure that it is stopped."
            );
        }
        return Ok(());
    }
    Err(format!(
        "{what} answers at {address}, so a venue still runs, and nothing was changed. To try a \
         backup beside it, use --drill; to give that venue up, stop all its hosts first"
    )
    .into())
}
