//! Serves the programs of this host: relays their connections to the leader's services, and to the
//! nodes of other hosts.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rialto_control_plane::membership::hosts::Hosts;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, copy, copy_bidirectional, sink};
use tokio::net::{TcpListener, TcpSocket, TcpStream, UnixListener};
use tokio::sync::Semaphore;
use tracing::debug;

use super::leader::ELECTION_WAIT;
use super::message::{Relay, Service, Stream, answer, answered, receive, send, tune};
use super::{HANDSHAKE_TIMEOUT, Link, accepted, inbound, within};

/// Open connections of a relay. The API forwards each private stream in one of its own.
const fn connections_max(relay: Relay) -> usize {
    match relay {
        Relay::Admin | Relay::Desk => 256,
        Relay::Api => 65_536,
    }
}

const RETRY_PAUSE: Duration = Duration::from_millis(50);
/// The part of a refused HTTP request that is read, so that closing does not reset the answer.
const DRAINED_BYTES_MAX: u64 = 1 << 20;

/// Connects to a service of the link of `host`.
pub(super) async fn dial(link: &Link, host: u32, service: &Service) -> io::Result<Stream> {
    let address = Hosts::current(&link.config)?.address(host);
    let address = address.ok_or_else(|| io::Error::other(format!("there is no host {host}")))?;
    let connected = within(HANDSHAKE_TIMEOUT, async {
        let _turn = link.dialing.acquire().await;
        let socket = TcpSocket::new_v4()?;
        // The other link knows the hosts by their addresses.
        socket.bind(SocketAddr::new(link.venue.host_address.into(), 0))?;
        let stream = socket.connect(address.into()).await?;
        tune(&stream)?;
        let mut stream = link.tls.connect(stream).await?;
        send(&mut stream, service).await?;
        answered(&mut stream).await.map(|()| stream)
    });
    connected.await.map_err(|error| {
        let hint = if error.kind() == io::ErrorKind::InvalidData {
            "; it may have another cluster key"
        } else {
            ""
        };
        io::Error::other(format!("the link to host {host} at {address} failed: {error}{hint}"))
    })
}

/// Connects to the request handler of any host.
pub(super) async fn handler(link: &Link, host: u32) -> io::Result<Stream> {
    if host == link.host() {
        inbound::handler(link)
    } else {
        dial(link, host, &Service::Requests).await
    }
}

pub(super) async fn serve_operators(link: Arc<Link>, listener: UnixListener) {
    loop {
        let ((mut caller, _), link) = (accepted(|| listener.accept()).await, Arc::clone(&link));
        tokio::spawn(async move {
            let host = within(HANDSHAKE_TIMEOUT, receive(&mut caller, 16)).await?;
            let mut handler = answer(&mut caller, handler(&link, host).await).await?;
            copy_bidirectional(&mut caller, &mut handler).await
        });
    }
}

pub(super) async fn serve_relay(link: Arc<Link>, relay: Relay, listener: TcpListener) {
    let places = Arc::new(Semaphore::new(connections_max(relay)));
    loop {
        let ((caller, _), link) = (accepted(|| listener.accept()).await, Arc::clone(&link));
        let Ok(place) = Arc::clone(&places).try_acquire_owned() else { continue };
        tokio::spawn(async move {
            if let Err(error) = relay_to_leader(&link, relay, caller).await {
                debug!(%error, "a connection to the leader's {} failed", relay.name());
            }
            drop(place);
        });
    }
}

async fn relay_to_leader(link: &Link, relay: Relay, mut caller: TcpStream) -> io::Result<()> {
    caller.set_nodelay(true)?;
    match reach_leader(link, relay).await {
        Ok((leader, mut service)) => tokio::select! {
            copied = copy_bidirectional(&mut caller, &mut service) => copied.map(drop),
            () = link.leader.replaced(leader) => Ok(()),
        },
        Err(error) if relay == Relay::Admin => Err(error),
        Err(error) => within(HANDSHAKE_TIMEOUT, refuse_http(caller, &error)).await,
    }
}

/// Connects to the leader's service. Tries again for a moment, because the counters name a new
/// leader late. No byte of the caller has been sent yet, so that is safe.
async fn reach_leader(link: &Link, relay: Relay) -> io::Result<(u32, Stream)> {
    let begun = Instant::now();
    loop {
        let no_leader = || io::Error::other("this host hears no leader");
        let leader = link.leader.elected().await.ok_or_else(no_leader)?;
        let connect = async {
            if leader == link.host() {
                inbound::own_service(link, relay).await
            } else {
                dial(link, leader, &Service::Leader(relay)).await
            }
        };
        let reached = tokio::select! {
            reached = connect => reached,
            () = link.leader.replaced(leader) => Err(io::Error::other("the leader has changed")),
        };
        match reached {
            Err(_) if begun.elapsed() < ELECTION_WAIT => tokio::time::sleep(RETRY_PAUSE).await,
            reached => return reached.map(|stream| (leader, stream)),
        }
    }
}

/// Answers the request that the caller has sent, or will send, with status 503.
async fn refuse_http(mut caller: TcpStream, error: &io::Error) -> io::Result<()> {
    let message = format!("{error}; nothing was sent, so try again");
    let body = serde_json::json!({ "code": "NO_LEADER", "error": message, "message": message })
        .to_string();
    let response = format!(
        "HTTP/1.1 503 Service Unavailable\r\ncontent-type: application/json\r\n\
         content-length: {}\r\nretry-after: 1\r\nx-rialto-link: no-leader\r\n\
         connection: close\r\n\r\n{body}",
        body.len()
    );
    // An HTTP client takes an answer before its request for an error.
    caller.readable().await?;
    caller.write_all(response.as_bytes()).await?;
    caller.shutdown().await?;
    copy(&mut caller.take(DRAINED_BYTES_MAX), &mut sink()).await.map(drop)
}
