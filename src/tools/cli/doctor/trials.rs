//! The checks that try a path instead of reading a counter.

use std::io::{self, ErrorKind, Read as _};
use std::net::{SocketAddrV4, TcpStream};
use std::thread;
use std::time::Duration;

use rialto_client::{ClientError, Credentials, SessionClient};
use rialto_config::venue::{Endpoint, Program};
use rialto_config::{Backend, Config};
use rialto_control_plane::ControlPlane;
use rialto_control_plane::registry::Grant;
use rialto_control_plane::requests::cross_link;
use rialto_node::PeerState;
use rialto_node::checks::{Finding, Level, Question};
use rialto_protocol::types::SessionId;
use rialto_protocol::wire::soup::LoginReject;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Order entry closes the connection of a source that it does not allow well within this time.
const DENIAL_TIME: Duration = Duration::from_millis(300);

/// Tries order entry as FIX gateway and API use it, if this host leads a venue.
pub(super) fn connection(config: &Config) -> Option<Finding> {
    let address = config.venue()?.own_address(Endpoint::OrderEntry);
    let entry = &config.service()?.order_entry;
    let is_reachable = entry.backend == Backend::Kernel || address != entry.listen;
    if !is_reachable || !ControlPlane::separate(config).role().leads() {
        return None;
    }
    let remedy = "order_entry.allow and the access file must let this host in: FIX and API enter \
                  their orders from it";
    let (level, text, remedy) = match try_entry(config, address) {
        Ok(()) if address != entry.listen && entry.backend == Backend::Dpdk => {
            let untried =
                format!("the DPDK port at {} can only be tried from outside", entry.listen);
            (Level::Ok, format!("order entry at {address} lets this host in; {untried}"), None)
        }
        Ok(()) => (Level::Ok, format!("order entry at {address} lets this host in"), None),
        Err(why) => (Level::Failed, format!("order entry at {address}: {why}"), Some(remedy)),
    };
    Some(Finding { check: "connection", question: Question::Now, level, text, remedy })
}

/// Logs in with the API's port. Without that port or the cluster key, it only connects.
fn try_entry(config: &Config, address: SocketAddrV4) -> io::Result<()> {
    let credentials = || {
        let secret = Grant::operator(config).ok()?.order_secret()?;
        Credentials::new(&config.venue()?.api.port?.text(), &secret.reveal())
    };
    let Some(credentials) = credentials() else { return connect(address) };
    let probe = SessionId::PROBE;
    match SessionClient::login(address.into(), credentials, probe, 0, CONNECT_TIMEOUT) {
        Ok(_) | Err(ClientError::Refused(LoginReject::SessionNotAvailable)) => Ok(()),
        Err(error) => Err(io::Error::other(error)),
    }
}

fn connect(address: SocketAddrV4) -> io::Result<()> {
    let mut stream = TcpStream::connect_timeout(&address.into(), CONNECT_TIMEOUT)?;
    stream.set_read_timeout(Some(DENIAL_TIME))?;
    match stream.read(&mut [0]) {
        Ok(0) => Err(io::Error::other("it closes the connection")),
        Err(error) if error.kind() != ErrorKind::WouldBlock => Err(error),
        _ => Ok(()),
    }
}

/// Checks each learner, and crosses the link to each host. Only the node's user and root can.
pub(super) fn hosts(config: &Config, tries_link: bool) -> Vec<Finding> {
    let peers =
        config.cluster().and_then(|_| crate::cluster::peers(config).ok()).unwrap_or_default();
    thread::scope(|scope| {
        let members = peers.iter().filter(|peer| peer.is_member);
        let trials: Vec<_> =
            members.map(|peer| scope.spawn(move || host(config, peer, tries_link))).collect();
        trials.into_iter().filter_map(|trial| trial.join().ok()?).collect()
    })
}

fn host(config: &Config, peer: &PeerState, tries_link: bool) -> Option<Finding> {
    let host = peer.host;
    let question = Question::Failover;
    let warning = |check, text, remedy| Finding {
        check,
        question,
        level: Level::Warning,
        text,
        remedy: Some(remedy),
    };
    let lags = peer.troubles.is_some_and(|troubles| troubles.has(rialto_node::Troubles::LAG));
    if !peer.votes && (!peer.is_there || lags) {
        let text = format!("host {host}, an observer or learner, does not follow the log");
        return Some(warning("observer", text, "run `rialto doctor` on that host"));
    }
    config.venue().filter(|venue| peer.is_there && tries_link && venue.runs(Program::Link))?;
    cross_link(config, host, config.cluster()?.mtu).err()?;
    let Err(error) = cross_link(config, host, 0) else {
        let text = format!("small packets reach host {host}, but none of full size");
        return Some(warning(
            "relay",
            text,
            "repair the MTU of that path, or lower that of the hosts' interfaces and cluster.mtu",
        ));
    };
    let text = format!("the link does not reach host {host}: {error}");
    let remedy = "open the cluster's TCP port between the hosts: operators' commands, the desk and \
                  the API need it to reach a leader there";
    Some(warning("relay", text, remedy))
}
