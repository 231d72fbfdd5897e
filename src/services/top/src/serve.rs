//! `rialto metrics`: an HTTP server for Prometheus scrapes and for liveness and readiness probes.
//! It depends only on the node's files, so a request causes no work in the node.

use std::convert::Infallible;
use std::io::{self, Write as _};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, SocketAddrV4};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use http_body_util::Full;
use hyper::body::{Bytes, Incoming};
use hyper::header::{CONTENT_TYPE, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use rialto_config::venue::{Endpoint, Program};
use rialto_config::{Config, ConfigError};
use rialto_console::counters::Meanings;
use rialto_control_plane::signals;
use rialto_net::ipv4::Ipv4Network;
use rialto_runtime::counters::logged_errors;
use rialto_runtime::sync::lock;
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
    /// Address to listen on [default: metrics.listen of a venue, else 127.0.0.1:9464].
    #[arg(long, value_name = "ADDRESS:PORT")]
    listen: Option<SocketAddr>,
    /// Add a network (CIDR) to the allowlist; may be repeated. Loopback is always allowed.
    #[arg(long, value_name = "NETWORK")]
    allow: Vec<Ipv4Network>,
    /// Also follow the event log, for metrics per session and per instrument.
    #[arg(long)]
    market: bool,
    /// Also serve the counters of a FIX gateway: the `--state` directory of `rialto fix serve`.
    #[arg(long, value_name = "DIRECTORY")]
    fix: Option<PathBuf>,
}

/// Why the server cannot start.
#[derive(Debug, thiserror::Error)]
pub enum ServeError {
    /// The node's configuration.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The address is in use, or does not belong to this host.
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

/// Concurrent connections. Further connections wait in the listen backlog.
const CONNECTIONS_MAX: usize = 32;
/// Timeouts for a request's header and for a whole connection.
const HEADER_TIMEOUT: Duration = Duration::from_secs(5);
const CONNECTION_TIMEOUT: Duration = Duration::from_mins(1);
/// Backoff after `accept` fails.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(50);
/// Interval between two readings of the counters, and between two checks whether to stop.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
const STOP_INTERVAL: Duration = Duration::from_millis(100);

/// The state that request handlers share.
#[derive(Debug)]
struct Exporter {
    logs: PathBuf,
    allow: Vec<Ipv4Network>,
    meanings: Meanings,
    watcher: Mutex<Watcher>,
    market: Option<Market>,
    /// The directory with the FIX gateway's counters.
    fix: Option<PathBuf>,
}

/// Serves until a signal arrives.
///
/// # Errors
/// [`ServeError`].
pub fn run(args: &Args) -> Result<(), ServeError> {
    let stop = signals::stop()?.shared();
    let logs = args.node.logs()?;
    let config = args.node.config()?;
    let venue = config.as_ref().and_then(Config::venue);
    let table = venue.map(|venue| &venue.metrics);
    let usual = SocketAddrV4::new(Ipv4Addr::LOCALHOST, Endpoint::Metrics.port(None));
    let address =
        args.listen.unwrap_or(venue.map_or(usual, |v| v.listen(Endpoint::Metrics)).into());
    let allow = table.filter(|_| args.allow.is_empty()).map_or(&args.allow, |table| &table.allow);
    let fix = venue.filter(|venue| venue.runs(Program::Fix)).map(|venue| venue.state(Program::Fix));
    let follows_market = args.market || table.is_some_and(|table| table.market);
    let market = follows_market.then(|| Market::follow(&logs)).transpose()?;
    let exporter = Arc::new(Exporter {
        allow: allow.clone(),
        meanings: Meanings::new(),
        watcher: Mutex::new(Watcher::new(logs.clone())),
        market,
        logs,
        fix: args.fix.clone().or(fix),
    });
    Builder::new_current_thread().enable_all().build()?.block_on(async {
        let listen = |source| ServeError::Listen { address, source };
        let listener = TcpListener::bind(address).await.map_err(listen)?;
        // Fails if nobody reads standard output; the metrics are served anyway.
        let _ = writeln!(io::stdout(), "ready http://{}/metrics", listener.local_addr()?);
        tokio::select! {
            () = accept(&listener, &exporter) => {}
            () = poll(&exporter) => {}
            () = stopped(&stop) => {}
        }
        Ok(())
    })
}

async fn stopped(stop: &AtomicBool) {
    while !stop.load(Ordering::Relaxed) {
        sleep(STOP_INTERVAL).await;
    }
}

/// Polls the counters once per second, to detect stalls between requests.
async fn poll(exporter: &Exporter) {
    let mut ticks = interval(POLL_INTERVAL);
    loop {
        ticks.tick().await;
        exporter.watcher().poll();
    }
}

async fn accept(listener: &TcpListener, exporter: &Arc<Exporter>) {
    let permits = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    loop {
        let permit = Arc::clone(&permits).acquire_owned().await;
        match listener.accept().await {
            Ok((stream, peer)) => {
                let exporter = Arc::clone(exporter);
                tokio::spawn(async move {
                    serve_connection(stream, peer, exporter).await;
                    drop(permit);
                });
            }
            Err(error) => {
                tracing::warn!(%error, "cannot accept a connection");
                sleep(ACCEPT_BACKOFF).await;
            }
        }
    }
}

async fn serve_connection(stream: TcpStream, peer: SocketAddr, exporter: Arc<Exporter>) {
    let service = service_fn(move |request: Request<Incoming>| {
        let response = exporter.respond(peer.ip(), request.method(), request.uri().path());
        async move { Ok::<_, Infallible>(response) }
    });
    let mut server = http1::Builder::new();
    server.timer(TokioTimer::new()).header_read_timeout(HEADER_TIMEOUT);
    let connection = server.serve_connection(TokioIo::new(stream), service);
    // An error only means that the peer disconnected.
    let _ = tokio::time::timeout(CONNECTION_TIMEOUT, connection).await;
}

impl Exporter {
    fn watcher(&self) -> MutexGuard<'_, Watcher> {
        lock(&self.watcher)
    }

    fn is_allowed(&self, address: IpAddr) -> bool {
        match address.to_canonical() {
            address if address.is_loopback() => true,
            IpAddr::V4(address) => self.allow.iter().any(|network| network.contains(address)),
            IpAddr::V6(_) => false,
        }
    }

    fn respond(&self, from: IpAddr, method: &Method, path: &str) -> Response<Full<Bytes>> {
        if !self.is_allowed(from) {
            let text = format!("{from} is not in the allowlist: see --allow\n");
            return response(StatusCode::FORBIDDEN, TEXT, text);
        }
        if method != Method::GET && method != Method::HEAD {
            let text = "method not allowed: use GET or HEAD\n".to_owned();
            return response(StatusCode::METHOD_NOT_ALLOWED, TEXT, text);
        }
        match path {
            "/metrics" => response(StatusCode::OK, metrics::CONTENT_TYPE, self.metrics()),
            // Monitors may match the bodies of these two probes.
            "/healthz" => probe_response(&self.watcher().findings().broken, "the node runs"),
            "/readyz" => {
                let Findings { broken, missing } = self.watcher().findings();
                probe_response(&[broken, missing].concat(), "the node does its part")
            }
            _ => {
                let text = "not found: use /metrics, /healthz or /readyz\n".to_owned();
                response(StatusCode::NOT_FOUND, TEXT, text)
            }
        }
    }

    fn metrics(&self) -> String {
        let mut families = Families::default();
        {
            let mut watcher = self.watcher();
            watcher.poll();
            let readings = watcher.readings();
            families.add_state(readings.is_ok_and(|span| span.now.is_running));
            if let Ok(span) = readings {
                families.add_counters(&span.now, &self.meanings);
            }
        }
        if let Some(directory) = &self.fix {
            let reading = Reading::take(directory);
            families.add_fix_state(reading.as_ref().is_ok_and(|reading| reading.is_running));
            if let Ok(reading) = &reading {
                families.add_counters(reading, &self.meanings);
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

/// The response to a probe: 200 without findings, else 503 with one line per finding.
fn probe_response(findings: &[String], success: &str) -> Response<Full<Bytes>> {
    if findings.is_empty() {
        return response(StatusCode::OK, TEXT, format!("{success}\n"));
    }
    response(StatusCode::SERVICE_UNAVAILABLE, TEXT, findings.join("\n") + "\n")
}

fn response(status: StatusCode, kind: &'static str, text: String) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(Bytes::from(text)));
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(kind));
    response
}
