//! Listening sockets for servers whose clients all connect at once, as after a failover.

use std::io;
use std::net::{SocketAddr, TcpListener};

use socket2::{Domain, SockRef, Socket, Type};

/// The kernel lowers it to `net.core.somaxconn`. Beyond the standard library's 128, a client's SYN
/// is dropped and repeated only after a second.
const BACKLOG: i32 = 4_096;

/// A non-blocking socket that listens at `address`.
///
/// # Errors
/// An error of the operating system.
pub fn listen(address: impl Into<SocketAddr>) -> io::Result<TcpListener> {
    let listener = TcpListener::bind(address.into())?;
    SockRef::from(&listener).listen(BACKLOG)?;
    listener.set_nonblocking(true)?;
    Ok(listener)
}

/// Checks that [`listen`] could take `address`, without letting a client connect.
///
/// # Errors
/// As [`listen`].
pub fn check_free(address: SocketAddr) -> io::Result<()> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, None)?;
    socket.set_reuse_address(true)?;
    socket.bind(&address.into())
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, TcpStream};
    use std::time::Duration;

    use super::*;

    #[test]
    fn hundreds_of_clients_connect_before_the_first_is_accepted() {
        let listener = listen((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let address = listener.local_addr().unwrap();
        let connect = |_| TcpStream::connect_timeout(&address, Duration::from_mins(1)).unwrap();
        let clients: Vec<_> = (0..300).map(connect).collect();
        assert_eq!(listener.accept().unwrap().1, clients[0].local_addr().unwrap());
        assert_eq!(check_free(address).unwrap_err().kind(), io::ErrorKind::AddrInUse);
    }
}
