//! The ways in which a server can reach order entry.

use std::net::SocketAddr;

use rialto_broker::failure::Failure;
use rialto_client::Credentials;
use rialto_config::Config;
use rialto_config::secrets::PortSecrets;
use rialto_config::venue::Endpoint;
use rialto_control_plane::ControlPlane;
use rialto_control_plane::registry::Grant;
use rialto_protocol::types::{PortName, PortSecret};

use crate::commands::serve::args::Args;

#[derive(Clone, Debug)]
pub(super) enum Mode {
    /// The server takes no orders.
    MarketDataOnly,
    /// A separate server, with a port of its own that it always holds.
    OwnPort { order_entry: SocketAddr, credentials: Credentials },
    /// A server of a venue. It holds the venue's port while its node leads.
    VenuePort {
        order_entry: SocketAddr,
        port: PortName,
        /// Has the port's current secret.
        grant: Grant,
        /// `None` for a lone node.
        forwarding: Option<Forwarding>,
    },
}

/// The addresses through which the servers of a cluster pass requests to the leader's.
#[derive(Clone, Copy, Debug)]
pub(super) struct Forwarding {
    /// This server receives the requests of the others here.
    pub(super) listen: SocketAddr,
    /// This address leads to the server of the current leader.
    pub(super) leader: SocketAddr,
}

impl Mode {
    pub(super) fn of(args: &Args, config: &Config, plane: &ControlPlane) -> Result<Self, Failure> {
        if let Some(order_entry) = args.connect
            && let Some(port) = args.user
            && let Some(path) = &args.secrets
        {
            let secrets = PortSecrets::read(path)?;
            let credentials = secrets.get(port).and_then(|secret| credentials(port, secret));
            let credentials =
                credentials.ok_or_else(|| Failure::NoSecret { path: path.clone(), port })?;
            return Ok(Self::OwnPort { order_entry, credentials });
        }
        if let Some(venue) = plane.venue()
            && let Some(port) = venue.api.port.map(PortName::upper)
            && args.user == Some(port)
        {
            let forwarding = config.cluster().map(|_| Forwarding {
                listen: venue.listen(Endpoint::ApiPrivate).into(),
                leader: venue.leader(Endpoint::ApiPrivate).into(),
            });
            let order_entry = venue.own_address(Endpoint::OrderEntry).into();
            let grant = plane.grant().clone();
            return Ok(Self::VenuePort { order_entry, port, grant, forwarding });
        }
        Ok(Self::MarketDataOnly)
    }

    /// The exchange's order-entry address.
    pub(super) const fn order_entry(&self) -> Option<SocketAddr> {
        match self {
            Self::MarketDataOnly => None,
            Self::OwnPort { order_entry, .. } | Self::VenuePort { order_entry, .. } => {
                Some(*order_entry)
            }
        }
    }

    /// The login to use now; `None` while the server must not hold the port.
    pub(super) fn credentials(&self, node_leads: bool) -> Option<Credentials> {
        match self {
            Self::OwnPort { credentials, .. } => Some(*credentials),
            Self::VenuePort { port, grant, .. } if node_leads => {
                credentials(*port, &grant.order_secret()?)
            }
            Self::VenuePort { .. } | Self::MarketDataOnly => None,
        }
    }

    /// Whether the port passes from server to server with the leader's terms.
    pub(super) const fn shares_port(&self) -> bool {
        matches!(self, Self::VenuePort { .. })
    }

    pub(super) const fn forwarding(&self) -> Option<Forwarding> {
        match self {
            Self::VenuePort { forwarding, .. } => *forwarding,
            Self::MarketDataOnly | Self::OwnPort { .. } => None,
        }
    }
}

fn credentials(port: PortName, secret: &PortSecret) -> Option<Credentials> {
    Credentials::new(&port.text(), &secret.reveal())
}
