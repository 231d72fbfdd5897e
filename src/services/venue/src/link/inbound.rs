//! Serves the connections from the network: those of other links, and those of joining hosts.

use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rialto_control_plane::membership::hosts::Hosts;
use rialto_control_plane::membership::joining::{Application, GREETING};
use rialto_control_plane::requests::socket::{Answer, MESSAGE_BYTES_MAX};
use rialto_control_plane::requests::{Call, socket, socket_path};
use tokio::io::{AsyncReadExt as _, copy, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream, UnixStream};
use tokio::sync::Semaphore;
use tracing::debug;

use super::admission::{Admission, Place};
use super::message::{Relay, Service, Stream, answer, receive, send, tune};
use super::{HANDSHAKE_TIMEOUT, Link, accepted, archive, outbound, within};

/// The longest request before a peer has proved anything.
const REQUEST_BYTES_MAX: u32 = 1 << 10;
/// The time for a join, which may carry a large market file.
const JOIN_TIMEOUT: Duration = Duration::from_mins(2);
/// Joins at once. The request handler has threads left for operators.
static JOINS: Semaphore = Semaphore::const_new(2);
/// The age at which the addresses of the hosts are read again.
const HOSTS_AGE_MAX: Duration = Duration::from_secs(1);

pub(super) async fn serve(link: Arc<Link>, listener: TcpListener, admission: Admission) {
    let mut hosts = Hosts::configured(&link.config);
    let mut read_at = Instant::now();
    loop {
        let (stream, from) = accepted(|| listener.accept()).await;
        if read_at.elapsed() > HOSTS_AGE_MAX {
            (hosts, read_at) = (Hosts::current(&link.config).unwrap_or(hosts), Instant::now());
        }
        let is_host = hosts.all().any(|(_, address, _)| IpAddr::V4(*address.ip()) == from.ip());
        let Some(place) = admission.admit(from.ip(), is_host) else { continue };
        let link = Arc::clone(&link);
        tokio::spawn(async move {
            // Anybody can cause these, so they do not fill the log. The caller reports them.
            if let Err(error) = connection(&link, stream, place).await {
                debug!(%error, %from, "a connection to the link failed");
            }
        });
    }
}

enum Caller {
    Link(Stream, Service),
    Joining(TcpStream, Application),
}

async fn identify(link: &Link, mut stream: TcpStream) -> io::Result<Caller> {
    tune(&stream)?;
    let mut greeting = [0; GREETING.len()];
    stream.peek(&mut greeting[..1]).await?;
    if greeting[0] != GREETING[0] {
        let mut stream = link.tls.accept(stream).await?;
        return match receive(&mut stream, REQUEST_BYTES_MAX).await {
            Ok(service) => Ok(Caller::Link(stream, service)),
            Err(error) => answer(&mut stream, Err(error)).await,
        };
    }
    stream.read_exact(&mut greeting).await?;
    if greeting != *GREETING {
        return Err(io::ErrorKind::InvalidData.into());
    }
    let application = receive(&mut stream, REQUEST_BYTES_MAX).await?;
    Ok(Caller::Joining(stream, application))
}

async fn connection(link: &Link, stream: TcpStream, place: Place) -> io::Result<()> {
    let (mut caller, service) = match within(HANDSHAKE_TIMEOUT, identify(link, stream)).await? {
        // Only the request handler can check a token, so the connection keeps its place.
        Caller::Joining(stream, application) => {
            return within(JOIN_TIMEOUT, join(link, stream, application)).await;
        }
        Caller::Link(stream, service) => (stream, service),
    };
    drop(place);
    match service {
        Service::Archive(query) => archive::answer_query(link, &query, &mut caller).await,
        Service::Requests => {
            let mut handler = answer(&mut caller, handler(link)).await?;
            copy_bidirectional(&mut caller, &mut handler).await.map(drop)
        }
        Service::Leader(relay) => {
            let mut service = answer(&mut caller, own_service(link, relay).await).await?;
            tokio::select! {
                copied = copy_bidirectional(&mut caller, &mut service) => copied.map(drop),
                () = link.leader.replaced(link.host()) => Ok(()),
            }
        }
    }
}

/// Connects to this host's request handler.
pub(super) fn handler(link: &Link) -> io::Result<Stream> {
    let stream = tokio::task::block_in_place(|| {
        socket::connect(&socket_path(&link.config.control().directory))
    });
    let stream = stream.map_err(|error| {
        let host = link.host();
        let kind = error.kind();
        io::Error::other(format!("the node of host {host} takes no requests ({kind})"))
    })?;
    stream.set_nonblocking(true)?;
    Ok(Box::new(UnixStream::from_std(stream)?))
}

/// Connects to a service of this host, if it leads.
pub(super) async fn own_service(link: &Link, relay: Relay) -> io::Result<Stream> {
    let host = link.host();
    let name = relay.name();
    if link.leader.elected().await != Some(host) {
        return Err(io::Error::other(format!("host {host} does not lead")));
    }
    let stream =
        TcpStream::connect(link.venue.own_address(relay.endpoint())).await.map_err(|error| {
            io::Error::other(format!("the {name} of host {host} does not answer: {error}"))
        })?;
    stream.set_nodelay(true)?;
    Ok(Box::new(stream))
}

/// Passes an application to the request handler that made its token, and the answer back.
async fn join(link: &Link, mut joining: TcpStream, application: Application) -> io::Result<()> {
    let maker = application.maker;
    let _turn = JOINS.acquire().await;
    let asked = async {
        if Hosts::current(&link.config)?.address(maker).is_none() {
            return Err(io::Error::other(format!(
                "the token was made by host {maker}, which this exchange does not have: it belongs \
                 to another exchange, or that host was removed"
            )));
        }
        let mut handler = outbound::handler(link, maker).await.map_err(|error| {
            io::Error::other(format!(
                "only host {maker}, which made the token, can redeem it, but {error}. Start its \
                 node, or make a new token on another host with `rialto cluster token`"
            ))
        })?;
        within(HANDSHAKE_TIMEOUT, receive::<[u8; 32]>(&mut handler, MESSAGE_BYTES_MAX)).await?;
        Ok(handler)
    };
    match asked.await {
        Ok(mut handler) => {
            send(&mut handler, &Call::Join(application)).await?;
            copy(&mut handler, &mut joining).await.map(drop)
        }
        Err(error) => send(&mut joining, &Answer::Err(error.to_string())).await,
    }
}
