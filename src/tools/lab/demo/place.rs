//! Where the demo's processes run: in a private network, or on this host with memif between them.

use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::net::{SocketAddr, UnixListener};
use std::process::Command;

use rialto_local::children::ProcessError;
use rialto_local::{PortBase, program};

use super::backend::Backend;
use crate::cores::SpinningCores;
use crate::network::site::ORDER_ENTRY;
use crate::{LabError, network};

/// The demo's place.
#[derive(Debug)]
pub(super) enum Place {
    /// A private network, whose addresses are fixed.
    Lab,
    /// The host's own network, which other programs and demos use too.
    Host(Host),
}

/// The resources of the host that a demo over memif holds until this is dropped.
#[derive(Debug)]
pub(super) struct Host {
    ports: PortBase,
    /// `None` if nothing spins.
    pub(super) cores: Option<SpinningCores>,
    /// Abstract sockets, whose names keep other demos from spinning on the same cores.
    _claims: Vec<UnixListener>,
}

impl Place {
    /// Prepares the place for `backend`. Call it before other threads are started, so that they
    /// keep off the cores that spin.
    pub(super) fn prepare(backend: Backend) -> Result<Self, LabError> {
        match backend {
            Backend::Kernel => network::give_address().map(|()| Self::Lab),
            Backend::Dpdk | Backend::Tap => Ok(Self::Lab),
            Backend::Memif => {
                Ok(Self::Host(Host::claim().map_err(ProcessError::start("the demo"))?))
            }
        }
    }

    /// Where the page's server and a guest reach order entry, over kernel sockets.
    pub(super) const fn visitors_entry(&self) -> SocketAddrV4 {
        match self {
            Self::Lab => ORDER_ENTRY,
            Self::Host(host) => host.local_entry(),
        }
    }

    /// A command that runs `rialto` where it reaches that address.
    pub(super) fn rialto_of_visitors(&self) -> Result<Command, LabError> {
        match self {
            Self::Lab => network::rialto_beyond_the_wire(),
            Self::Host(_) => Ok(program::rialto()?),
        }
    }

    /// That command as a guest types it in another terminal.
    pub(super) fn rialto_of_guests(&self) -> Option<String> {
        match self {
            Self::Lab => network::way_beyond_the_wire(),
            Self::Host(_) => Some(program::rialto_path().ok()?.display().to_string()),
        }
    }

    /// The cores that spin, if any.
    pub(super) const fn cores(&self) -> Option<&SpinningCores> {
        match self {
            Self::Lab => None,
            Self::Host(host) => host.cores.as_ref(),
        }
    }

    /// Whether threads spin, for people. Only a demo over memif can.
    pub(super) fn spinning(&self) -> Option<String> {
        let Self::Host(host) = self else { return None };
        Some(match &host.cores {
            Some(SpinningCores { node, clients, .. }) => {
                format!("The node spins on core {node}, the brokers on core {clients}.")
            }
            None if SpinningCores::choose(|_| true).is_some() => {
                "Another demo has the cores, so nothing spins here.".to_owned()
            }
            None => "Only one core is usable, so nothing spins.".to_owned(),
        })
    }
}

impl Host {
    fn claim() -> io::Result<Self> {
        let ports = PortBase::free().map_err(io::Error::other)?;
        let mut claims = Vec::new();
        let cores = SpinningCores::choose(|core| {
            let name = SocketAddr::from_abstract_name(format!("rialto-demo-core-{core}"));
            let Ok(claim) = name.and_then(|name| UnixListener::bind_addr(&name)) else {
                return false;
            };
            claims.push(claim);
            true
        });
        match &cores {
            Some(cores) => cores.move_to_others()?,
            None => claims.clear(),
        }
        Ok(Self { ports, cores, _claims: claims })
    }

    /// The node's `order_entry.local`.
    pub(super) const fn local_entry(&self) -> SocketAddrV4 {
        self.loopback(0)
    }

    /// The node's `admin.listen`.
    pub(super) const fn admin(&self) -> SocketAddrV4 {
        self.loopback(1)
    }

    /// The node's `recovery.requests`.
    pub(super) const fn feed_requests(&self) -> SocketAddrV4 {
        self.loopback(3)
    }

    /// The node's `recovery.snapshots`.
    pub(super) const fn feed_snapshots(&self) -> SocketAddrV4 {
        self.loopback(4)
    }

    /// The DPDK device of one end of the shared memory, `server` or `client`. They meet at an
    /// abstract socket, which leaves no file. Its name is as unique as the claimed ports are.
    pub(super) fn memif(&self, role: &str) -> String {
        format!("net_memif0,role={role},socket=rialto-demo-{}", self.ports.first)
    }

    const fn loopback(&self, offset: u16) -> SocketAddrV4 {
        SocketAddrV4::new(Ipv4Addr::LOCALHOST, self.ports.first + offset)
    }
}
