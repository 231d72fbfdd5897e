//! Ports of the loopback interface that no other test uses, in this process or in another.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::net::{self, UnixDatagram};
use std::process;

/// Below the kernel's ephemeral ports, so that no client takes a port while its server restarts.
const FIRST: u16 = 20_000;
const COUNT: u16 = 10_000;

/// A port number, for TCP and UDP, that is reserved until this is dropped.
#[derive(Debug)]
pub struct Port {
    /// The port on 127.0.0.1.
    pub address: SocketAddr,
    /// An abstract Unix socket named after the port. Like the port, the name belongs to the network
    /// namespace, and the kernel releases it when a test is killed.
    _lock: UnixDatagram,
}

impl Port {
    /// Reserves a port. Panics if none is free.
    pub fn claim() -> Self {
        Self::try_claim().unwrap()
    }

    pub(crate) fn try_claim() -> io::Result<Self> {
        // Processes begin at different numbers, so a number is seldom reused at once.
        let start = u16::try_from(process::id().wrapping_mul(101) % u32::from(COUNT)).unwrap();
        let port = (0..COUNT).find_map(|step| Self::at(FIRST + (start + step) % COUNT).ok());
        port.ok_or_else(|| io::Error::other("no port of the loopback interface is free"))
    }

    fn at(number: u16) -> io::Result<Self> {
        let name = net::SocketAddr::from_abstract_name(format!("rialto-port-{number}"))?;
        let lock = UnixDatagram::bind_addr(&name)?;
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, number));
        // Programs other than tests do not know the lock.
        drop((TcpListener::bind(address)?, UdpSocket::bind(address)?));
        Ok(Self { address, _lock: lock })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_claimed_port_can_be_bound_but_not_claimed_again() {
        let port = Port::claim();
        assert!(Port::at(port.address.port()).is_err());
        assert_ne!(Port::claim().address, port.address);
        TcpListener::bind(port.address).unwrap();
        UdpSocket::bind(port.address).unwrap();
    }
}
