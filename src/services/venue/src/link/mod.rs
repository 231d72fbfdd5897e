//! `rialto link`: the companion that connects the hosts of a venue.
//!
//! It gives its host loopback addresses that lead to the leader's administrative port, desk and
//! API, carries requests to the nodes of other hosts, and fetches missing days of the archive.
//! It vouches for nobody: each service behind it authenticates its own clients.

mod admission;
mod archive;
mod inbound;
mod leader;
mod message;
mod outbound;
mod tls;

use std::io;
use std::net::SocketAddrV4;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use rialto_config::Config;
use rialto_config::venue::{Endpoint, Venue};
use rialto_control_plane::requests::{link_socket, socket};
use rialto_control_plane::{ControlPlane, signals};
use rialto_runtime::sys::network::listener;
use rialto_runtime::sys::process::raise_file_limit;
use tokio::net::{TcpListener, UnixListener};
use tokio::sync::Semaphore;
use tracing::{info, warn};

use self::admission::Admission;
use self::leader::Leader;
use self::message::Relay;
use self::tls::Tls;
use crate::Failure;

/// Arguments of `rialto link`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The node's configuration.
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
}

/// The time for a connection to another host: TCP, TLS and the request.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause after a failed `accept`, which repeats at once while no file can be opened.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// The state that all connections share.
struct Link {
    config: Config,
    venue: Venue,
    tls: Tls,
    leader: Leader,
    /// Bounds this link's handshakes, so that they stay below another link's limit.
    dialing: Semaphore,
}

impl Link {
    const fn host(&self) -> u32 {
        self.config.node().id
    }
}

/// Runs the link until the process is ended.
pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    let config = Config::load(&args.config)?;
    let venue = config.venue().filter(|_| config.cluster().is_some()).cloned();
    let venue = venue.ok_or("only a venue with a [cluster] has a link")?;
    let plane = ControlPlane::companion(&config)?;
    let plane = plane.ok_or("the node starts the link: run `rialto run`")?;
    let grant = plane.grant().clone();
    // The list of hosts and the keys are read at each use, so there is nothing to reload.
    signals::reload()?;
    raise_file_limit()?;
    let link = Link {
        tls: Tls::new(move || grant.link_keys()),
        leader: Leader::follow(plane)?,
        dialing: Semaphore::new(admission::HOST_MAX / 2),
        config,
        venue,
    };
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
    Ok(runtime?.block_on(serve(Arc::new(link)))?)
}

fn listen(address: SocketAddrV4) -> io::Result<TcpListener> {
    let listener = listener::listen(address).and_then(TcpListener::from_std);
    listener.map_err(|error| io::Error::other(format!("cannot listen on {address}: {error}")))
}

async fn serve(link: Arc<Link>) -> io::Result<()> {
    let address = link.venue.listen(Endpoint::Cluster);
    let hosts = listen(address)?;
    for relay in Relay::ALL {
        let listener = listen(link.venue.leader(relay.endpoint()))?;
        tokio::spawn(outbound::serve_relay(Arc::clone(&link), relay, listener));
    }
    let operators = socket::bind(&link_socket(&link.config).expect("a venue"))?;
    operators.set_nonblocking(true)?;
    tokio::spawn(outbound::serve_operators(Arc::clone(&link), UnixListener::from_std(operators)?));
    tokio::spawn(archive::keep_complete(Arc::clone(&link)));
    info!(%address, "the link is listening");
    inbound::serve(link, hosts, Admission::default()).await;
    Ok(())
}

/// The next connection of a listener, however long that takes.
async fn accepted<T, F: Future<Output = io::Result<T>>>(accept: impl Fn() -> F) -> T {
    let mut has_warned = false;
    loop {
        match accept().await {
            Ok(connection) => return connection,
            Err(error) if !has_warned => warn!(%error, "the link cannot accept a connection"),
            Err(_) => {}
        }
        has_warned = true;
        tokio::time::sleep(ACCEPT_PAUSE).await;
    }
}

/// The result of `work`, or an error once `time` is over.
async fn within<T>(time: Duration, work: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    let late = |_| io::Error::new(io::ErrorKind::TimedOut, "no answer in time");
    tokio::time::timeout(time, work).await.map_err(late)?
}
