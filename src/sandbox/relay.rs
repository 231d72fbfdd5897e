//! Passes the node's feed on to subscribers, and drops datagrams on demand.

use std::net::{IpAddr, Ipv4Addr, SocketAddrV4, UdpSocket};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;

use rialto_client::FeedSocket;
use rialto_lab::local::TURN;
use rialto_lab::local::error::Result;
use rialto_protocol::wire::mold::{Body, Packet};

/// The group to which the node itself sends. It differs whenever the node's address does.
pub(super) fn inner_group(node: SocketAddrV4) -> SocketAddrV4 {
    let [_, b, c, d] = node.ip().octets();
    SocketAddrV4::new(Ipv4Addr::new(239, b, c, d), node.port())
}

/// Relays from `inner` to `public`, a group or one host, until the process ends. Returns the
/// address that sends, and the number of datagrams with messages that are still to be dropped.
pub(super) fn start(
    inner: SocketAddrV4,
    listen: Ipv4Addr,
    public: SocketAddrV4,
) -> Result<(Ipv4Addr, Arc<AtomicU64>)> {
    // The source address selects the interface. Without one, the routes do, if there is any.
    let open = |source: Ipv4Addr| {
        let socket = UdpSocket::bind((source, 0))?;
        socket.connect(public).map(|()| socket)
    };
    let sender = open(if listen.is_loopback() { Ipv4Addr::LOCALHOST } else { listen });
    let sender = sender.or_else(|error| {
        if listen.is_unspecified() { open(Ipv4Addr::LOCALHOST) } else { Err(error) }
    });
    let sender = sender
        .map_err(|error| format!("cannot send the feed from {listen} to {public}: {error}"))?;
    let IpAddr::V4(source) = sender.local_addr()?.ip() else {
        unreachable!("it was bound to IPv4")
    };
    let mut receiver = FeedSocket::join(inner, Ipv4Addr::LOCALHOST)?;
    let to_drop = Arc::new(AtomicU64::new(0));
    let left = Arc::clone(&to_drop);
    thread::spawn(move || {
        while let Ok(received) = receiver.receive(10 * TURN) {
            let Some(datagram) = received else { continue };
            let has_messages =
                matches!(Packet::parse(datagram), Ok(Packet { body: Body::Messages(_), .. }));
            let drops = || {
                left.fetch_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(1))
                    .is_ok()
            };
            // After a host has refused a datagram, the next send only reports that.
            if !(has_messages && drops()) && sender.send(datagram).is_err() {
                let _nobody_listens = sender.send(datagram);
            }
        }
    });
    Ok((source, to_drop))
}
