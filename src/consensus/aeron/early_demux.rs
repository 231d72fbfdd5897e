//! Keeps Linux's early demultiplexing away from the port of Aeron's multicast group.
//!
//! Aeron binds two sockets to that port with `SO_REUSEPORT`: one for data, and one for status
//! messages. With `net.ipv4.udp_early_demux`, Linux 7.3 gives the datagrams of about half of the
//! senders to the wrong one, which drops them. Their streams then never connect. That setting needs
//! root, but Linux also skips the shortcut for a port with more than ten sockets.

use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};

use socket2::{Domain, Socket, Type};

/// A reserved group, to which nobody sends.
const SILENT: Ipv4Addr = Ipv4Addr::new(224, 0, 0, 0);
const SOCKETS: usize = 10;

/// Idle sockets, which have their effect as long as they are open.
pub(super) fn avoid(port: u16) -> io::Result<Vec<Socket>> {
    let open = |_| {
        let socket = Socket::new(Domain::IPV4, Type::DGRAM, None)?;
        socket.set_reuse_address(true)?;
        socket.bind(&SocketAddrV4::new(SILENT, port).into())?;
        Ok(socket)
    };
    (0..SOCKETS).map(open).collect()
}
