//! Passes the node's feed on to subscribers, and drops datagrams on demand.

use std::io::{self, Write as _};
use std::net::{IpAddr, Ipv4Addr, SocketAddrV4, TcpStream, UdpSocket};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{SyncSender, TrySendError, sync_channel};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Instant;

use rialto_client::FeedSocket;
use rialto_local::error::Result;
use rialto_local::{SiteArgs, TURN};
use rialto_protocol::wire::mold::{Body, Packet};
use rialto_runtime::sync::lock;

/// Datagrams that wait for a subscriber over TCP. It loses further ones, as with a full UDP socket.
const WAITING_MAX: usize = 16_384;

/// The group to which the node itself sends. It differs whenever the node's address does.
pub(super) fn inner_group(node: SocketAddrV4) -> SocketAddrV4 {
    let [_, b, c, d] = node.ip().octets();
    SocketAddrV4::new(Ipv4Addr::new(239, b, c, d), node.port())
}

/// A relay that has sent nothing yet.
#[derive(Debug)]
pub(super) struct Relay {
    /// The address that sends.
    pub(super) source: Ipv4Addr,
    receiver: FeedSocket,
    sender: UdpSocket,
    /// Listens for other exchanges on the public group, since that time.
    member: Option<(FeedSocket, Instant)>,
}

impl Relay {
    /// Opens the sockets from `inner` to the site's feed, which is a group or one host.
    pub(super) fn open(inner: SocketAddrV4, site: &SiteArgs) -> Result<Self> {
        let listen = site.listen;
        let public = site.addresses().feed;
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
        let is_shared = public.ip().is_multicast() && !site.has_private_feed();
        let member = is_shared.then(|| FeedSocket::join(public, source)).transpose()?;
        let receiver = FeedSocket::join(inner, Ipv4Addr::LOCALHOST)?;
        Ok(Self { source, receiver, sender, member: member.map(|it| (it, Instant::now())) })
    }

    /// Relays until the process ends, unless another exchange sends to the group.
    pub(super) fn start(self) -> Result<Arc<Subscribers>> {
        let Self { mut receiver, sender, member, .. } = self;
        if let Some(other) = member.and_then(|(member, joined)| member.senders(joined).pop_first())
        {
            let other = other.ip();
            let group = sender.peer_addr()?;
            return Err(format!(
                "{other} already sends a feed to {group},\n\
             and clients would mix the books; add --port-base 0, or name another --feed"
            )
            .into());
        }
        let subscribers = Arc::new(Subscribers::default());
        let all = Arc::clone(&subscribers);
        thread::spawn(move || {
            while let Ok(received) = receiver.receive(10 * TURN) {
                let Some(datagram) = received.filter(|it| !all.lose(it)) else { continue };
                // After a host has refused a datagram, the next send only reports that.
                if sender.send(datagram).is_err() {
                    let _nobody_listens = sender.send(datagram);
                }
                let length = u16::try_from(datagram.len()).expect("a UDP datagram").to_be_bytes();
                lock(&all.streams).retain(|stream| {
                    let sent = stream.try_send([&length, datagram].concat());
                    !matches!(sent, Err(TrySendError::Disconnected(_)))
                });
            }
        });
        Ok(subscribers)
    }
}

/// The state that the relay shares with the port for faults.
#[derive(Debug, Default)]
pub(super) struct Subscribers {
    /// The number of datagrams with messages that are still to be dropped.
    pub(super) to_drop: AtomicU64,
    streams: Mutex<Vec<SyncSender<Vec<u8>>>>,
}

impl Subscribers {
    /// Sends `ok`, and then each datagram after its length in two bytes, until the client leaves.
    pub(super) fn serve(&self, mut client: &TcpStream) -> io::Result<()> {
        let (stream, waiting) = sync_channel(WAITING_MAX);
        lock(&self.streams).push(stream);
        client.set_nodelay(true)?;
        client.write_all(b"ok\n")?;
        waiting.into_iter().try_for_each(|frame| client.write_all(&frame))
    }

    fn lose(&self, datagram: &[u8]) -> bool {
        let less = |left: u64| left.checked_sub(1);
        matches!(Packet::parse(datagram), Ok(Packet { body: Body::Messages(_), .. }))
            && self.to_drop.try_update(Ordering::Relaxed, Ordering::Relaxed, less).is_ok()
    }
}
