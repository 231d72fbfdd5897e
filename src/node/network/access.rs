//! The access file, which lists the networks that may use order entry. It is read again whenever it
//! changes. A reload also renews `order_entry.allow` and the certificate of order entry.
//!
//! An invalid file changes nothing: the previous lists stay in force, and the log says what is
//! wrong.

use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, UdpSocket};
use std::path::PathBuf;
use std::time::{Duration, Instant};

use rialto_config::venue::{Endpoint, Program, Venue};
use rialto_config::{Access, AccessRules, Config, OrderEntry};
use rialto_control_plane::clients::{self, Stamp, stamp};
use rialto_net::ipv4::Ipv4Network;
#[cfg(feature = "tls")]
use rialto_net::tls::{Identity, identity};
use rialto_net::{AccessList, Companions, PortNetworks};
use rialto_protocol::types::PortName;
use rialto_runtime::agent::{Publisher, Watch, steady_time};
use rialto_runtime::counters::{CounterBlock, CounterSet as _, counter_set};
use tracing::{info, warn};

use crate::NodeError;
use crate::cluster::SharedSettings;

/// Passes the access lists to transports and gateways.
#[derive(Debug)]
pub(crate) struct AccessFile {
    /// None if the configuration names no access file. Then nothing ever changes.
    path: Option<PathBuf>,
    /// The networks that the node's configuration allows.
    allow: Vec<Ipv4Network>,
    gateways: Gateways,
    logs: PathBuf,
    /// The gateways' rules, if they could not be written yet.
    unpublished: Option<AccessRules>,
    settings: Option<SharedSettings>,
    list: Publisher<AccessList>,
    ports: Publisher<PortNetworks>,
    /// The certificate of order entry over TLS.
    #[cfg(feature = "tls")]
    identity: Option<Publisher<Identity>>,
    /// Stamp of the file that was read last, and of the file at the last check.
    read: Option<Stamp>,
    seen: Option<Stamp>,
    poll_at: Instant,
    counters: AccessCounters,
    published: CounterBlock,
}

counter_set! {
    /// Counts the changes of the access file.
    pub(crate) struct AccessCounters {
        /// Changes that were applied.
        changes,
        /// Changes that were refused, because the file was invalid.
        refused,
        /// Whether the file is invalid now.
        invalid,
        /// Whether the lists keep this host's FIX gateway and API server from order entry.
        shuts_out_host,
    }
}

/// Interval between two checks of the file. A change is applied once the file has not changed
/// between two checks, because an editor may write it in parts.
const INTERVAL: Duration = Duration::from_millis(500);

impl AccessFile {
    /// Reads the access file, if `entry` names one.
    ///
    /// # Errors
    /// The file is invalid. A node does not start with other lists than configured.
    pub(crate) fn open(
        config: &Config,
        entry: &OrderEntry,
        settings: Option<SharedSettings>,
        published: CounterBlock,
    ) -> Result<Self, NodeError> {
        let read = entry.access_file.as_deref().and_then(stamp);
        let renewal = Renewal::read(config, entry)?;
        let mut file = Self {
            #[cfg(feature = "tls")]
            identity: certificate(entry)?.map(Publisher::new),
            path: None,
            allow: Vec::new(),
            gateways: Gateways::default(),
            logs: config.logs().directory.clone(),
            unpublished: None,
            settings,
            list: Publisher::new(AccessList::new(&[], &[])),
            ports: Publisher::new(PortNetworks::default()),
            read,
            seen: read,
            poll_at: Instant::now() + INTERVAL,
            counters: AccessCounters::default(),
            published,
        };
        file.renew(renewal);
        Ok(file)
    }

    fn apply(&mut self, mut rules: AccessRules) {
        self.counters.invalid = 0;
        if let Some(settings) = &self.settings {
            settings.note_access(&rules.to_string());
        }
        let theirs = self.gateways.delegate(&mut rules);
        self.unpublished = clients::publish(&self.logs, &theirs).err().map(|error| {
            warn!(%error, "cannot write beside the logs: FIX and the API keep their old blocklist");
            theirs
        });
        let access = self.gateways.admit(rules, &self.allow);
        self.counters.shuts_out_host = self.gateways.are_shut_out(&access.list).into();
        self.published.publish_now(&self.counters);
        self.list.publish(access.list);
        self.ports.publish(access.ports);
    }

    /// The networks that may connect, for a transport.
    pub(crate) fn list(&self) -> Watch<AccessList> {
        self.list.watch()
    }

    /// The networks from which each port may log in, for a gateway.
    pub(crate) fn ports(&self) -> Watch<PortNetworks> {
        self.ports.watch()
    }

    /// The certificate, for the gateway of order entry over TLS.
    #[cfg(feature = "tls")]
    pub(crate) fn identity(&self) -> Option<Watch<Identity>> {
        self.identity.as_ref().map(Publisher::watch)
    }

    /// Puts the files of a reload in force.
    pub(crate) fn renew(&mut self, renewal: Renewal) {
        self.path = renewal.path;
        self.allow = renewal.allow;
        self.gateways = renewal.gateways;
        self.apply(renewal.rules);
        #[cfg(feature = "tls")]
        if let (Some(publisher), Some(identity)) = (&self.identity, renewal.identity) {
            publisher.publish(identity);
        }
    }

    /// Applies a change of the file, if there is one. Called in each cycle; checks the file once
    /// per [`INTERVAL`].
    pub(crate) fn poll(&mut self) {
        let now = Instant::now();
        let Some(path) = self.path.as_ref().filter(|_| now >= self.poll_at) else { return };
        self.poll_at = now + INTERVAL;
        self.unpublished.take_if(|rules| clients::publish(&self.logs, rules).is_ok());
        let stamp = stamp(path);
        let settled = stamp == self.seen;
        self.seen = stamp;
        if settled && stamp != self.read {
            self.read = stamp;
            match AccessRules::load(path) {
                Ok(rules) => {
                    info!(path = %path.display(), "access lists updated");
                    self.apply(rules);
                    self.counters.changes += 1;
                }
                Err(error) => {
                    warn!(%error, "access file is invalid; the previous access lists stay in \
                                   force");
                    self.counters.refused += 1;
                    self.counters.invalid = 1;
                }
            }
        }
        if self.published.is_due(steady_time()) {
            self.counters.publish(&mut self.published);
        }
    }
}

/// The access lists and the certificate of a reload, read and not yet in force.
pub(crate) struct Renewal {
    path: Option<PathBuf>,
    allow: Vec<Ipv4Network>,
    gateways: Gateways,
    rules: AccessRules,
    #[cfg(feature = "tls")]
    identity: Option<Identity>,
}

impl Renewal {
    pub(crate) fn read(config: &Config, entry: &OrderEntry) -> Result<Self, NodeError> {
        Ok(Self {
            path: entry.access_file.clone(),
            allow: entry.allow.clone(),
            gateways: config.venue().map_or_default(|venue| Gateways::of(config, venue)),
            rules: entry
                .access_file
                .as_deref()
                .map(AccessRules::load)
                .transpose()?
                .unwrap_or_default(),
            #[cfg(feature = "tls")]
            identity: certificate(entry)?,
        })
    }
}

/// The venue's own gateways, which log in for their clients.
#[derive(Debug, Default)]
struct Gateways {
    /// The source addresses of their connections to order entry.
    addresses: Vec<Ipv4Addr>,
    /// The addresses of all hosts of the cluster, which have equal access files.
    hosts: Vec<Ipv4Addr>,
    fix_ports: Vec<PortName>,
    api_port: Option<PortName>,
    /// The source address of their connections, if those have to pass the list of order entry.
    listed_source: Option<Ipv4Addr>,
    /// The address to which they connect, if their source differs from host to host. The lists are
    /// equal on all hosts, and cannot name one that joins later.
    own_entry: Option<SocketAddrV4>,
}

impl Gateways {
    fn of(config: &Config, venue: &Venue) -> Self {
        let entry = venue.own_address(Endpoint::OrderEntry);
        // This sends nothing: it asks the routing table.
        let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0));
        let source = socket.and_then(|it| it.connect(entry).and_then(|()| it.local_addr()));
        let mut addresses = vec![*entry.ip()];
        if let Ok(SocketAddr::V4(source)) = source {
            addresses.push(*source.ip());
        }
        let sessions = venue.fix.sessions.iter().filter(|_| venue.runs(Program::Fix));
        let ports = sessions.filter_map(|session| PortName::new(&session.port));
        let peers = config.cluster().into_iter().flat_map(|cluster| &cluster.peers);
        let hosts = peers.map(|peer| *peer.address.ip()).collect();
        let fix_ports: Vec<_> = ports.map(PortName::upper).collect();
        let api_port = venue.api.port.filter(|_| venue.runs(Program::Api)).map(PortName::upper);
        let uses_list = config.network().local.is_none();
        let logs_in = api_port.is_some() || !fix_ports.is_empty();
        let listed_source = addresses.last().copied().filter(|_| uses_list && logs_in);
        let has_own_source =
            venue.needs_list_of_hosts() && listed_source == Some(venue.host_address);
        let own_entry = has_own_source.then_some(entry);
        Self { addresses, hosts, fix_ports, api_port, listed_source, own_entry }
    }

    /// The lists of order entry. They admit the host's own gateways to their ports, unless its
    /// address is blocked. `allow` has the networks of `node.toml`.
    fn admit(&self, rules: AccessRules, allow: &[Ipv4Network]) -> Access {
        let (Some(source), Some(entry)) = (self.listed_source, self.own_entry) else {
            return rules.access(allow);
        };
        let mut may_connect = rules.allow.as_deref().unwrap_or(allow).to_vec();
        may_connect.extend(Ipv4Network::new(source, 32));
        let list = AccessList::new(&may_connect, &rules.block);

        let mut ports = rules.access(allow).ports;
        let own_ports = self.fix_ports.iter().copied().chain(self.api_port).collect();
        ports.admit(Companions { source, entry, ports: own_ports });
        Access { list, ports }
    }

    fn are_shut_out(&self, list: &AccessList) -> bool {
        self.listed_source.is_some_and(|source| !list.permits(source))
    }

    /// Whether a network names the venue's machines and no others.
    fn is_venue_itself(&self, network: Ipv4Network) -> bool {
        let address = network.address();
        match network.prefix() {
            8 => address.is_loopback(),
            32 => self.addresses.contains(&address) || self.hosts.contains(&address),
            _ => false,
        }
    }

    /// Returns the rules that the gateways apply, and lets FIX log in to the ports that it judges.
    fn delegate(&self, rules: &mut AccessRules) -> AccessRules {
        let own_in = |networks: &[Ipv4Network]| {
            self.addresses.iter().find(|own| networks.iter().any(|it| it.contains(**own)))
        };
        if let Some(address) = own_in(&rules.block) {
            warn!(
                %address,
                "the access file blocks this host's own address, which can shut FIX and the API \
                 out of order entry: block a smaller network"
            );
        }
        let mut theirs = AccessRules::default();
        theirs.block.clone_from(&rules.block);
        for (port, networks) in rules.ports.iter_mut().filter(|it| self.fix_ports.contains(it.0)) {
            // Such an entry closes the port to OUCH clients. Applied to FIX, it would admit no
            // broker at all.
            let names_only_gateway =
                own_in(networks).is_some() && networks.iter().all(|it| self.is_venue_itself(*it));
            if names_only_gateway {
                info!(
                    %port,
                    "this entry of the access file names only the venue itself, so the port takes \
                     FIX clients alone, from the networks of its session"
                );
            } else {
                theirs.ports.insert(*port, networks.clone());
            }
            networks.extend(self.addresses.iter().filter_map(|own| Ipv4Network::new(*own, 32)));
        }
        theirs
    }
}

#[cfg(feature = "tls")]
fn certificate(entry: &OrderEntry) -> Result<Option<Identity>, NodeError> {
    let read = entry.tls.as_ref().map(|tls| identity(&tls.certificate, &tls.key));
    read.transpose().map_err(NodeError::order_entry)
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use super::*;

    const OWN: Ipv4Addr = Ipv4Addr::LOCALHOST;

    fn name(text: &str) -> PortName {
        PortName::new(text).unwrap()
    }

    fn networks(text: &str) -> Vec<Ipv4Network> {
        text.split(' ').map(|network| network.parse().unwrap()).collect()
    }

    /// The gateways of a host that has joined a cluster without a service address.
    fn newcomer() -> Gateways {
        Gateways {
            addresses: vec![OWN],
            hosts: vec![OWN],
            fix_ports: vec![name("ALFA01")],
            api_port: Some(name("API")),
            listed_source: Some(OWN),
            own_entry: Some(SocketAddrV4::new(OWN, 9001)),
        }
    }

    #[test]
    fn a_host_that_the_lists_do_not_name_admits_its_gateways_to_their_ports_and_nobody_else() {
        let listener = TcpListener::bind((OWN, 0)).unwrap();
        let entry = SocketAddrV4::new(OWN, listener.local_addr().unwrap().port());
        let gateways = Gateways { own_entry: Some(entry), ..newcomer() };
        let mut rules = AccessRules::default();
        rules.ports.insert(name("API"), networks("10.9.1.1"));
        let access = gateways.admit(rules, &networks("10.9.0.0/24 10.9.1.1"));
        assert!(!gateways.are_shut_out(&access.list));

        let ports = ["ALFA01", "API", "BETA01"].map(name);
        let stream = TcpStream::connect(entry).unwrap();
        let gateway = SocketAddrV4::new(OWN, stream.local_addr().unwrap().port());
        assert_eq!(ports.map(|port| access.ports.is_companion(port, gateway)), [true, true, false]);
        let stranger = SocketAddrV4::new(OWN, 1);
        assert_eq!(ports.map(|port| access.ports.is_companion(port, stranger)), [false; 3]);
        assert_eq!(ports.map(|port| access.ports.permit(port, OWN)), [false; 3]);
        assert!(!access.list.permits(Ipv4Addr::new(10, 9, 1, 5)));
        assert!(access.ports.permit(name("BETA01"), Ipv4Addr::new(10, 9, 0, 7)));
    }

    #[test]
    fn a_host_that_the_lists_name_reaches_every_port() {
        let access = newcomer().admit(AccessRules::default(), &networks("127.0.0.0/24"));
        assert!(access.ports.permit(name("BETA01"), OWN));
    }

    #[test]
    fn a_block_and_a_list_without_the_service_address_shut_the_gateways_out() {
        let brokers = networks("10.9.0.0/24");
        let mut rules = AccessRules::default();
        rules.block = networks("127.0.0.0/24");
        assert!(newcomer().are_shut_out(&newcomer().admit(rules, &brokers).list));

        let shared = Gateways { own_entry: None, ..newcomer() };
        assert!(shared.are_shut_out(&shared.admit(AccessRules::default(), &brokers).list));
    }
}
