//! The transport between the nodes of a cluster.

use std::net::SocketAddrV4;

use rialto_config as config;
use rialto_config::{ClusterTransport, Config, Peer};
#[cfg(feature = "aeron")]
use rialto_consensus::aeron::{AeronConfig, AeronTransport, PayloadStream};
use rialto_consensus::udp::{UdpConfig, UdpTransport};
use rialto_consensus::{PayloadMode, Transport};
#[cfg(feature = "aeron")]
use rialto_runtime::agent::AgentError;
use rialto_runtime::agent::WorkResult;
use rialto_runtime::counters::counter_set;

use crate::NodeError;

counter_set! {
    /// What a transport between nodes has moved and lost.
    pub struct LinkCounters {
        /// Messages sent, counted once for each host.
        sent,
        /// Messages that could not be sent.
        unsent,
        /// Messages received completely.
        received,
        /// Datagrams from addresses of no host.
        strangers,
        /// Datagrams of hosts that are not valid parts of messages.
        malformed,
        /// Parts received more than once.
        doubled,
        /// Messages dropped because parts of them were missing.
        abandoned,
    }
}

/// Sends and receives the messages between nodes.
pub trait Link: Transport + Send {
    /// Moves messages between this process and the network, for transports that need it. Called at
    /// the beginning and at the end of a duty cycle.
    ///
    /// # Errors
    /// The transport has failed and moves nothing any more.
    fn do_work(&mut self) -> WorkResult {
        Ok(0)
    }

    /// Puts the next received message into `message`, replacing its contents; returns `false` if
    /// there is none. Never waits.
    fn receive(&mut self, message: &mut Vec<u8>) -> bool;

    /// Adds another host with its address.
    ///
    /// # Errors
    /// The host cannot be reached at this address.
    fn reach(&mut self, host: u32, address: SocketAddrV4) -> Result<(), NodeError>;

    /// What was moved and lost so far; zeroes for a transport that does not count.
    fn moved(&self) -> LinkCounters {
        LinkCounters::default()
    }
}

impl Link for UdpTransport {
    fn receive(&mut self, message: &mut Vec<u8>) -> bool {
        // The message's MAC tells which host wrote it.
        keep(Self::receive(self), message)
    }

    fn reach(&mut self, host: u32, address: SocketAddrV4) -> Result<(), NodeError> {
        Ok(Self::reach(self, host, address)?)
    }

    fn moved(&self) -> LinkCounters {
        let counted = self.counters();
        LinkCounters {
            sent: counted.sent,
            unsent: counted.not_sent_full + counted.not_sent_refused + counted.not_sent_unknown,
            received: counted.received,
            strangers: counted.strangers,
            malformed: counted.malformed,
            doubled: counted.doubled,
            abandoned: counted.abandoned,
        }
    }
}

#[cfg(feature = "aeron")]
impl Link for AeronTransport {
    fn do_work(&mut self) -> WorkResult {
        Self::do_work(self).map_err(AgentError::from)
    }

    fn receive(&mut self, message: &mut Vec<u8>) -> bool {
        keep(Self::receive(self), message)
    }

    fn reach(&mut self, host: u32, address: SocketAddrV4) -> Result<(), NodeError> {
        Ok(Self::reach(self, host, address)?)
    }

    fn moved(&self) -> LinkCounters {
        let counted = self.counters();
        LinkCounters {
            sent: counted.published + counted.sent,
            unsent: counted.not_sent_absent + counted.not_sent_full + counted.not_sent_unknown,
            received: counted.received,
            ..LinkCounters::default()
        }
    }
}

fn keep(received: Option<(u32, &[u8])>, message: &mut Vec<u8>) -> bool {
    message.clear();
    received.is_some_and(|(_, bytes)| {
        message.extend_from_slice(bytes);
        true
    })
}

/// How the configured transport distributes payloads.
pub(super) const fn payload_mode(transport: &ClusterTransport) -> PayloadMode {
    match transport {
        ClusterTransport::Udp => PayloadMode::Unicast,
        ClusterTransport::Aeron(_) => PayloadMode::Multicast,
    }
}

/// Opens the configured transport.
pub(super) fn open(config: &Config, cluster: &config::Cluster) -> Result<Box<dyn Link>, NodeError> {
    let host = config.node().id;
    let (own, peers): (Vec<&Peer>, Vec<&Peer>) =
        cluster.peers.iter().partition(|peer| peer.host == host);
    let own = own.first().expect("the configuration is proven");
    let (bind, mtu) = (own.address, cluster.mtu);
    let peers = peers.iter().map(|peer| (peer.host, peer.address)).collect();
    match &cluster.transport {
        ClusterTransport::Udp => {
            Ok(Box::new(UdpTransport::new(&UdpConfig { host, bind, peers, mtu })?))
        }
        #[cfg(feature = "aeron")]
        ClusterTransport::Aeron(aeron) => {
            let payload = match aeron.payload {
                config::PayloadStream::Multicast { group, interface, ttl } => {
                    let interface = interface.unwrap_or(*bind.ip());
                    PayloadStream::Multicast { group, interface, ttl }
                }
                config::PayloadStream::Destinations { control_port } => {
                    PayloadStream::Destinations { control: control_port }
                }
            };
            let config = AeronConfig {
                host,
                directory: aeron.directory.clone(),
                bind,
                peers,
                voters: cluster.hosts(true).len(),
                votes: own.votes,
                payload,
                mtu,
            };
            Ok(Box::new(AeronTransport::new(&config)?))
        }
        #[cfg(not(feature = "aeron"))]
        ClusterTransport::Aeron(_) => {
            unreachable!("a configuration for Aeron is not proven without it")
        }
    }
}
