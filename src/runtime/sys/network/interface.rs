//! A network interface of the kernel: tells whether it has a link, gives it an address for a
//! limited time, and sends raw frames.

use std::ffi::{CStr, CString};
use std::io::{self, Read as _};
use std::net::Ipv4Addr;

use rustix::thread::{CapabilitySet, capabilities};
use socket2::{Domain, SockAddr, SockAddrStorage, Socket, Type};

use super::frame_filter::FrameFilter;
use super::netlink::{FAMILY, Netlink, Request};

/// A network interface. Changing it requires the capabilities `CAP_NET_ADMIN` and `CAP_NET_RAW`.
#[derive(Debug)]
pub struct Interface {
    index: u32,
    mac: [u8; 6],
    /// The socket for requests to the kernel.
    netlink: Netlink,
    /// The socket for raw frames.
    frames: Socket,
}

/// Whether the network namespace of the calling thread has an interface with this name.
#[must_use]
pub fn exists(name: &str) -> bool {
    CString::new(name).is_ok_and(|name| index(&name) != 0)
}

/// An interface with one of its addresses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InterfaceAddress {
    /// The name of the interface.
    pub name: String,
    /// The address, if it is one of IPv4.
    pub address: Option<Ipv4Addr>,
    /// Length in bits of the mask of the address's network.
    pub prefix: u8,
    /// Whether the interface is up and has a carrier.
    pub is_up: bool,
}

/// The interfaces in the network namespace of the calling thread: each once, and once more for each
/// of its addresses.
///
/// # Errors
/// An error of the operating system.
pub fn links() -> io::Result<Vec<InterfaceAddress>> {
    let mut first = std::ptr::null_mut();
    // SAFETY: `first` has room for the pointer that the call stores.
    if unsafe { libc::getifaddrs(&raw mut first) } != 0 {
        return Err(io::Error::last_os_error());
    }
    let mut links = Vec::new();
    let mut next = first;
    // SAFETY: each pointer of the list is null or valid until the list is freed below.
    while let Some(entry) = unsafe { next.as_ref() } {
        // SAFETY: every entry has a zero-terminated name.
        let name = unsafe { CStr::from_ptr(entry.ifa_name) }.to_string_lossy().into_owned();
        // SAFETY: the address is null, or valid as long as the list.
        let address = unsafe { entry.ifa_addr.as_ref() };
        let address = address.filter(|address| i32::from(address.sa_family) == libc::AF_INET);
        // In a `sockaddr_in`, the address follows two bytes of the port.
        let ipv4 = |address: &libc::sockaddr| {
            Ipv4Addr::from([2, 3, 4, 5].map(|at| address.sa_data[at].to_ne_bytes()[0]))
        };
        let address = address.map(ipv4);
        // SAFETY: the mask is null, or valid as long as the list.
        let mask = unsafe { entry.ifa_netmask.as_ref() }.filter(|_| address.is_some());
        let bits = mask.map_or(0, |mask| ipv4(mask).to_bits().leading_ones());
        let prefix = u8::try_from(bits).expect("at most 32");
        let is_up = entry.ifa_flags & libc::IFF_RUNNING.cast_unsigned() != 0;
        links.push(InterfaceAddress { name, address, prefix, is_up });
        next = entry.ifa_next;
    }
    // SAFETY: the list is from `getifaddrs`, and nothing refers to it any more.
    unsafe { libc::freeifaddrs(first) };
    Ok(links)
}

/// Whether this process has the capabilities to change interfaces and to read their frames.
#[must_use]
pub fn may_use_interfaces() -> bool {
    let needed = CapabilitySet::NET_ADMIN | CapabilitySet::NET_RAW;
    // If the kernel does not tell, assume that the capabilities are present.
    capabilities(None).ok().is_none_or(|own| own.effective.contains(needed))
}

/// The index of the interface with this name; 0 if there is none.
fn index(name: &CStr) -> u32 {
    // SAFETY: the name is a zero-terminated string that is valid during the call.
    unsafe { libc::if_nametoindex(name.as_ptr()) }
}

const CREATE_OR_REPLACE: libc::c_int = libc::NLM_F_CREATE | libc::NLM_F_REPLACE;

impl Interface {
    /// Opens the interface with this name, in the network namespace of the calling thread.
    ///
    /// # Errors
    /// There is no such interface, or this process lacks the capabilities.
    pub fn open(name: &str) -> io::Result<Self> {
        Self::with_filter(name, None)
    }

    /// As [`Interface::open`], for also receiving the frames that pass `filter`.
    ///
    /// # Errors
    /// As [`Interface::open`].
    pub fn receiving(name: &str, filter: &FrameFilter) -> io::Result<Self> {
        Self::with_filter(name, Some(filter))
    }

    fn with_filter(name: &str, filter: Option<&FrameFilter>) -> io::Result<Self> {
        let index = index(&CString::new(name)?);
        if index == 0 {
            return Err(io::Error::last_os_error());
        }
        let frames = Socket::new(Domain::PACKET, Type::RAW, None)?;
        frames.set_nonblocking(true)?;
        if let Some(filter) = filter {
            frames.attach_filter(&filter.program())?;
        }
        frames.bind(&link_address(index, filter.map_or(0, |filter| filter.ether_type)))?;
        let mac = mac_of(&frames)?;
        let netlink = Netlink::open(libc::NETLINK_ROUTE)?;
        Ok(Self { index, mac, netlink, frames })
    }

    /// The Ethernet address that the interface had when it was opened.
    #[must_use]
    pub const fn mac(&self) -> [u8; 6] {
        self.mac
    }

    /// The Ethernet address that the interface has now. That of a bond can change at a failover.
    ///
    /// # Errors
    /// An error of the operating system.
    pub fn current_mac(&self) -> io::Result<[u8; 6]> {
        mac_of(&self.frames)
    }

    /// Gives the interface an address. The kernel removes it after `seconds`, unless it is given
    /// again.
    ///
    /// # Errors
    /// An error of the operating system.
    pub fn lend(&self, address: Ipv4Addr, prefix: u8, seconds: u32) -> io::Result<()> {
        // The preferred and the valid lifetime. The kernel fills in the other two values.
        let lifetime = [seconds, seconds, 0, 0];
        self.change(libc::RTM_NEWADDR, CREATE_OR_REPLACE, (address, prefix), Some(lifetime))
    }

    /// Routes the network of `address` through the interface, for as long as that has the address.
    /// Any other route to the network takes precedence.
    ///
    /// # Errors
    /// An error of the operating system.
    pub fn route_from(&self, address: Ipv4Addr, prefix: u8) -> io::Result<()> {
        let network = address.to_bits() & !u32::MAX.unbounded_shr(prefix.into());
        let mut request = Request::new(libc::RTM_NEWROUTE, CREATE_OR_REPLACE);
        request.put(&[FAMILY, prefix, 0, 0, libc::RT_TABLE_MAIN, libc::RTPROT_STATIC]);
        request.put(&[libc::RT_SCOPE_LINK, libc::RTN_UNICAST, 0, 0, 0, 0]);
        request.put_attribute(libc::RTA_DST, &[network.to_be_bytes()]);
        request.put_attribute(libc::RTA_PREFSRC, &[address.octets()]);
        request.put_attribute(libc::RTA_OIF, &[self.index.to_ne_bytes()]);
        request.put_attribute(libc::RTA_PRIORITY, &[u32::MAX.to_ne_bytes()]);
        self.netlink.ask(request).map(drop)
    }

    /// Removes the address, if the interface has it.
    ///
    /// # Errors
    /// An error of the operating system.
    pub fn take_back(&self, address: Ipv4Addr, prefix: u8) -> io::Result<()> {
        match self.change(libc::RTM_DELADDR, 0, (address, prefix), None) {
            Err(error) if error.raw_os_error() == Some(libc::EADDRNOTAVAIL) => Ok(()),
            done => done,
        }
    }

    /// Sends a frame, including its Ethernet header.
    ///
    /// # Errors
    /// An error of the operating system.
    pub fn send(&self, frame: &[u8]) -> io::Result<()> {
        self.frames.send(frame).map(drop)
    }

    /// The start of the next frame, if one waits.
    pub fn receive<'a>(&self, buffer: &'a mut [u8]) -> Option<&'a [u8]> {
        let length = (&self.frames).read(buffer).ok()?;
        Some(&buffer[..length])
    }

    /// Adds or removes an address.
    fn change(
        &self,
        kind: u16,
        flags: libc::c_int,
        (address, prefix): (Ipv4Addr, u8),
        lifetime: Option<[u32; 4]>,
    ) -> io::Result<()> {
        let mut request = Request::new(kind, flags);
        request.put(&[FAMILY, prefix, 0, 0]);
        request.put(&self.index.to_ne_bytes());
        for attribute in [libc::IFA_LOCAL, libc::IFA_ADDRESS] {
            request.put_attribute(attribute, &[address.octets()]);
        }
        if let Some(lifetime) = lifetime {
            request.put_attribute(libc::IFA_CACHEINFO, &lifetime.map(u32::to_ne_bytes));
        }
        self.netlink.ask(request).map(drop)
    }
}

/// The address of a packet socket on this interface. With `EtherType` 0 it receives nothing.
fn link_address(index: u32, ether_type: u16) -> SockAddr {
    let mut storage = SockAddrStorage::zeroed();
    let size = libc::socklen_t::try_from(size_of::<libc::sockaddr_ll>()).expect("20 bytes");
    // SAFETY: the storage has room for an address of any family, including this one, which consists
    // of integers, for which zeroes are valid.
    let link = unsafe { storage.view_as::<libc::sockaddr_ll>() };
    link.sll_family = libc::sa_family_t::try_from(libc::AF_PACKET).expect("a small number");
    link.sll_protocol = ether_type.to_be();
    link.sll_ifindex = i32::try_from(index).expect("the kernel numbers interfaces by an int");
    // SAFETY: the address was initialised above in its whole length.
    unsafe { SockAddr::new(storage, size) }
}

/// The Ethernet address of the interface to which a packet socket is bound.
fn mac_of(socket: &Socket) -> io::Result<[u8; 6]> {
    let [mac @ .., _, _] = link_of(socket.local_addr()?).sll_addr;
    Ok(mac)
}

/// The fields of an address that a packet socket has returned.
fn link_of(address: SockAddr) -> libc::sockaddr_ll {
    let mut storage = address.as_storage();
    // SAFETY: as above: the kernel has written an address of this family, or the rest is zero.
    *unsafe { storage.view_as::<libc::sockaddr_ll>() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_loopback_interface_has_its_address_and_a_link() {
        let address = Some(Ipv4Addr::LOCALHOST);
        let loopback = InterfaceAddress { name: "lo".into(), address, prefix: 8, is_up: true };
        assert!(links().unwrap().contains(&loopback));
    }

    #[test]
    fn a_missing_interface_is_an_error() {
        assert!(Interface::open("no such one").is_err());
        assert!(exists("lo") && !exists("no such one"));
    }
}
