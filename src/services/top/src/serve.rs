//! `rialto metrics`: a small HTTP server for Prometheus and for whoever asks whether a node works.
//! It needs no other program than the node, and no request costs the node anything.

use std::convert::Infallible;
use std::io::{self, Write as _};
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use http_body_util::Full;
use hyper::body::{Bytes, Incoming};
use hyper::header::{CONTENT_TYPE, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use rialto_config::ConfigError;
use rialto_net::ipv4::Ipv4Network;
use rialto_runtime::counters::{Meanings, logged_errors};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Builder;
use tokio::sync::Semaphore;
use tokio::time::{interval, sleep};

use crate::NodeArgs;
use crate::health::{Findings, Watcher};
use crate::market::Market;
use crate::metrics::{self, Families};
use crate::reading::Reading;

/// Arguments of `rialto metrics`.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(flatten)]
    node: NodeArgs,
    /// Where to serve.
    #[arg(long, value_name = "ADDRESS:PORT", default_value = "127.0.0.1:9464")]
    listen: SocketAddr,
    /// A network whose hosts may ask; may be given several times. This host always may.
    #[arg(long, value_name = "NETWORK")]
    allow: Vec<Ipv4Network>,
    /// Also follow the event log, for figures of each session and each instrument.
    #[arg(long)]
    market: bool,
    /// Also serve the counters of a FIX gateway: the directory that `rialto fix serve` has as its
    /// `--state`.
    #[arg(long, value_name = "DIRECTORY")]
    fix: Option<PathBuf>,
}

/// Why the server cannot serve.
#[derive(Debug, thiserror::Error)]
pub enum ServeError {
    /// The node's configuration.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The address is taken, or does not belong to this host.
    #[error("cannot listen on {address}: {source}")]
    Listen {
        /// The address.
        address: SocketAddr,
        /// The operating system's error.
        source: io::Error,
    },
    /// The operating system.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// Connections at a time. Further ones wait.
const CONNECTIONS_MAX: usize = 32;
/// Longest wait for the head of a request, and for a whole connection.
const HEAD_MAX: Duration = Duration::from_secs(5);
const CONNECTION_MAX: Duration = Duration::from_mins(1);
/// Pause after the system could not accept a connection.
const NO_ROOM: Duration = Duration::from_millis(50);
/// Interval between two readings of the counters, and between two checks whether to stop.
const LOOK: Duration = Duration::from_secs(1);
const STOP_LOOK: Duration = Duration::from_millis(100);

/// What the requests are answered from.
#[derive(Debug)]
struct Site {
    logs: PathBuf,
    allow: Vec<Ipv4Network>,
    meanings: Meanings,
    watcher: Mutex<Watcher>,
    market: Option<Market>,
    /// Where the counters of the FIX gateway are.
    fix: Option<PathBuf>,
}

/// Serves until a signal arrives.
///
/// # Errors
/// [`ServeError`].
pub fn run(args: &Args) -> Result<(), ServeError> {
    let stop = Arc::new(AtomicBool::new(false));
    for signal in [signal_hook::consts::SIGINT, signal_hook::consts::SIGTERM] {
        signal_hook::flag::register(signal, Arc::clone(&stop))?;
    }
    let logs = args.node.logs()?;
    let market = args.market.then(|| Market::follow(&logs)).transpose()?;
    let site = Arc::new(Site {
        allow: args.allow.clone(),
        meanings: Meanings::new(),
        watcher: Mutex::new(Watcher::new(logs.clone())),
        market,
        logs,
        fix: args.fix.clone(),
    });
    Builder::new_current_thread().enable_all().build()?.block_on(async {
        let address = args.listen;
        let listen = |source| ServeError::Listen { address, source };
        let listener = TcpListener::bind(address).await.map_err(listen)?;
        // Fails if nobody reads standard output; the metrics are served all the same.
        let _ = writeln!(io::stdout(), "ready http://{}/metrics", listener.local_addr()?);
        tokio::select! {
            () = accept(&listener, &site) => {}
            () = look(&site) => {}
            () = stopped(&stop) => {}
        }
        Ok(())
    })
}

async fn stopped(stop: &AtomicBool) {
    while !stop.load(Ordering::Relaxed) {
        sleep(STOP_LOOK).await;
    }
}

/// Reads the counters each second, so that it is known whether they move.
async fn look(site: &Site) {
    let mut ticks = interval(LOOK);
    loop {
        ticks.tick().await;
        site.watcher().look();
    }
}

async fn accept(listener: &TcpListener, site: &Arc<Site>) {
    let places = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    loop {
        let place = Arc::clone(&places).acquire_owned().await;
        match listener.accept().await {
            Ok((stream, peer)) => {
                let site = Arc::clone(site);
                tokio::spawn(async move {
                    answer_on(stream, peer, site).await;
                    drop(place);
                });
            }
            Err(error) => {
                tracing::warn!(%error, "a connection cannot be accepted");
                sleep(NO_ROOM).await;
            }
        }
    }
}

async fn answer_on(stream: TcpStream, peer: SocketAddr, site: Arc<Site>) {
    let service = service_fn(move |request: Request<Incoming>| {
        let answer = site.answer(peer.ip(), request.method(), request.uri().path());
        async move { Ok::<_, Infallible>(answer) }
    });
    let mut server = http1::Builder::new();
    server.timer(TokioTimer::new()).header_read_timeout(HEAD_MAX);
    let answered = server.serve_connection(TokioIo::new(stream), service);
    // An error is that of a peer that left.
    let _ = tokio::time::timeout(CONNECTION_MAX, answered).await;
}

impl Site {
    fn watcher(&self) -> MutexGuard<'_, Watcher> {
        self.watcher.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn may_ask(&self, address: IpAddr) -> bool {
        match address.to_canonical() {
            address if address.is_loopback() => true,
            IpAddr::V4(address) => self.allow.iter().any(|network| network.contains(address)),
            IpAddr::V6(_) => false,
        }
    }

    fn answer(&self, from: IpAddr, method: &Method, path: &str) -> Response<Full<Bytes>> {
        if !self.may_ask(from) {
            let text = format!("{from} is in no network that --allow names\n");
            return response(StatusCode::FORBIDDEN, TEXT, text);
        }
        if method != Method::GET && method != Method::HEAD {
            let text = "only GET is answered here\n".to_owned();
            return response(StatusCode::METHOD_NOT_ALLOWED, TEXT, text);
        }
        match path {
            "/metrics" => response(StatusCode::OK, metrics::CONTENT_TYPE, self.metrics()),
            "/healthz" => judged(&self.watcher().findings().broken, "the node runs"),
            "/readyz" => {
                let Findings { broken, missing } = self.watcher().findings();
                judged(&[broken, missing].concat(), "the node does its part")
            }
            _ => {
                let text = "there are /metrics, /healthz and /readyz\n".to_owned();
                response(StatusCode::NOT_FOUND, TEXT, text)
            }
        }
    }

    fn metrics(&self) -> String {
        let mut families = Families::default();
        {
            let mut watcher = self.watcher();
            watcher.look();
            let seen = watcher.seen();
            families.add_state(seen.is_ok_and(|span| span.now.is_running));
            if let Ok(span) = seen {
                families.add_counters(&span.now, &self.meanings);
            }
        }
        if let Some(directory) = &self.fix {
            let seen = Reading::take(directory);
            families.add_fix_state(seen.as_ref().is_ok_and(|seen| seen.is_running));
            if let Ok(seen) = &seen {
                families.add_counters(seen, &self.meanings);
            }
        }
        families.add_errors(&logged_errors(&self.logs));
        if let Some(market) = &self.market {
            families.add_market(market);
        }
        families.text()
    }
}

const TEXT: &str = "text/plain; charset=utf-8";

/// 200 if nothing was found, else 503 with a line for each finding.
fn judged(findings: &[String], well: &str) -> Response<Full<Bytes>> {
    if findings.is_empty() {
        return response(StatusCode::OK, TEXT, format!("{well}\n"));
    }
    response(StatusCode::SERVICE_UNAVAILABLE, TEXT, findings.join("\n") + "\n")
}

fn response(status: StatusCode, kind: &'static str, text: String) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(Bytes::from(text)));
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(kind));
    response
}
