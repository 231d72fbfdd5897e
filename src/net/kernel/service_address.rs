//! A service address that moves between hosts. While the service runs on this host, the address is
//! on one of its interfaces and is announced to the segment.

use std::io;
use std::net::Ipv4Addr;

use rialto_protocol::types::Nanos;
use rialto_runtime::sys::network::interface::Interface;

use crate::arp::ArpPacket;
use crate::ethernet::{ETHER_TYPE_ARP, EthernetHeader, MacAddress};
use crate::ipv4::Ipv4Network;

/// An address that this host has only while it runs the service.
///
/// The address is added to the interface with a short lifetime, which is extended as long as the
/// service is known to run here. So the kernel removes the address by itself if the process dies or
/// stops, or if the host is cut off from the cluster.
///
/// It is leased as a /32, with a route of its own. With the network's prefix it could become the
/// primary address, with which the kernel removes all others of the network.
#[derive(Debug)]
pub struct ServiceAddress {
    name: String,
    interface: Interface,
    network: Ipv4Network,
    /// When to extend the lifetime and repeat the announcement; `None` while the address is not
    /// here.
    renew_at: Option<Nanos>,
    /// Announcements that are still to be made at [`HASTY_INTERVAL`].
    hasty: u32,
}

const HOST_PREFIX: u8 = 32;
/// Lifetime of the address if it is not extended.
const LOAN_SECONDS: u32 = 3;
/// How often the lifetime is extended and the announcement repeated. Repeating corrects neighbours
/// that meanwhile got an answer from the previous host.
const RENEW_INTERVAL: Nanos = Nanos::SECOND;
/// Interval and number of the first announcements. The previous host may not know yet that it has
/// lost the address.
const HASTY_INTERVAL: Nanos = Nanos::from_millis(100);
const HASTY_ANNOUNCEMENTS: u32 = 10;

impl ServiceAddress {
    /// Opens the interface, and removes the address if an earlier process left it there.
    ///
    /// # Errors
    /// There is no such interface, or this process lacks the capabilities.
    pub fn new(interface: &str, network: Ipv4Network) -> io::Result<Self> {
        let name = interface.to_owned();
        let interface = Interface::open(interface)?;
        let mut address = Self { name, interface, network, renew_at: None, hasty: 0 };
        address.give_up()?;
        Ok(address)
    }

    /// The interface's name.
    pub(super) fn interface(&self) -> &str {
        &self.name
    }

    /// Adds the address to this host.
    ///
    /// # Errors
    /// An error of the operating system.
    pub fn take(&mut self, now: Nanos) -> io::Result<()> {
        self.hasty = HASTY_ANNOUNCEMENTS;
        self.renew(now)
    }

    /// Removes the address from this host.
    ///
    /// # Errors
    /// An error of the operating system.
    pub fn give_up(&mut self) -> io::Result<()> {
        self.renew_at = None;
        self.interface.take_back(self.address(), HOST_PREFIX)
    }

    /// Extends the address's lifetime if that is due. To be called while the service is known to
    /// run here.
    ///
    /// # Errors
    /// An error of the operating system.
    pub fn keep(&mut self, now: Nanos) -> io::Result<()> {
        match self.renew_at {
            Some(due) if due <= now => self.renew(now),
            _ => Ok(()),
        }
    }

    fn renew(&mut self, now: Nanos) -> io::Result<()> {
        let interval = if self.hasty > 0 { HASTY_INTERVAL } else { RENEW_INTERVAL };
        self.hasty = self.hasty.saturating_sub(1);
        self.renew_at = Some(now.after(interval));
        if self.interface.lend(self.address(), HOST_PREFIX, LOAN_SECONDS).is_err() {
            // A restart of the network makes a bond or a VLAN anew, with another index.
            self.interface = Interface::open(&self.name)?;
            self.interface.lend(self.address(), HOST_PREFIX, LOAN_SECONDS)?;
        }
        self.interface.route_from(self.address(), self.network.prefix())?;
        self.announce()
    }

    fn address(&self) -> Ipv4Addr {
        self.network.address()
    }

    fn announce(&self) -> io::Result<()> {
        let mac = MacAddress(self.interface.current_mac()?);
        let header = EthernetHeader {
            destination: MacAddress::BROADCAST,
            source: mac,
            ether_type: ETHER_TYPE_ARP,
        };
        let packet = ArpPacket::announcement(mac, self.address());
        let mut frame = [0; EthernetHeader::LEN + ArpPacket::LEN];
        let (head, body) = frame.split_at_mut(EthernetHeader::LEN);
        head.copy_from_slice(&header.emit());
        body.copy_from_slice(&packet.emit());
        self.interface.send(&frame)
    }
}
