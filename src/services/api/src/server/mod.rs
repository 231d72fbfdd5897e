//! The HTTP server: accepts connections, enforces connection limits and timeouts, and passes
//! requests to the router.

pub(crate) mod openapi;
pub(crate) mod page;
pub(crate) mod router;

use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::{ConnectInfo, Extension};
use axum::http::Method;
use axum::http::header::CONNECTION;
use axum::middleware::from_fn;
use axum::response::IntoResponse;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use socket2::SockRef;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, watch};
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tower::ServiceExt as _;

use crate::network::connections::{Connections, Permit, too_many};
use crate::network::low_priority::LowPriority;
use crate::network::proxies::Proxies;
use crate::network::relay::Forwarded;
use crate::wire::request_id;

/// Timeout for a TLS handshake and for a request's headers; also the keep-alive timeout.
const HEADER_TIMEOUT: Duration = Duration::from_secs(15);
/// The keep-alive timeout of a trusted proxy. The proxy must close first, or else it may send an
/// order into a connection that is closing. Load balancers keep idle ones for up to ten minutes.
const PROXY_TIMEOUT: Duration = Duration::from_secs(620);
/// Maximum size of a request's headers.
const HEADER_BYTES_MAX: usize = 16 * 1024;
const HEADERS_MAX: usize = 64;
/// Connections over the limit that are kept open just to respond with 429. Further ones are closed
/// at once.
const OVERFLOW_MAX: usize = 64;
/// Header timeout of those connections.
const OVERFLOW_TIMEOUT: Duration = Duration::from_secs(1);
/// The kernel would keep megabytes for a client that does not read, and hide their age.
const UNSENT_BYTES_MAX: u32 = 64 << 10;
/// Backoff after `accept` fails, usually for lack of file descriptors.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(50);

/// Orders and cancels overtake the requests that only read.
static POLLS: LowPriority = LowPriority::new();
/// Handshakes do not queue behind those requests, because a new connection may bring an order.
static TLS_HANDSHAKES: LowPriority = LowPriority::new();

/// The listening socket and the settings of its connections.
pub(crate) struct Listener {
    pub(crate) socket: std::net::TcpListener,
    pub(crate) tls: Option<TlsAcceptor>,
    pub(crate) connections: Arc<Connections>,
    /// `None` for the private listener, whose only peers are the venue's other servers.
    pub(crate) proxies: Option<Proxies>,
}

/// Serves until `stop` is true.
pub(crate) async fn serve(
    Listener { socket, tls, connections, proxies }: Listener,
    router: Router,
    mut stop: watch::Receiver<bool>,
) -> io::Result<()> {
    let listener = TcpListener::from_std(socket)?;
    let router = if proxies.is_none() { router.layer(Extension(Forwarded)) } else { router };
    let overflow = Arc::new(Semaphore::new(OVERFLOW_MAX));
    let overflow_router =
        Router::new().fallback(too_many_connections).layer(from_fn(request_id::assign));
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            () = shutdown(&mut stop) => return Ok(()),
        };
        let (stream, peer) = match accepted {
            Ok(accepted) => accepted,
            Err(error) => {
                tracing::warn!("cannot accept a connection: {error}");
                tokio::time::sleep(ACCEPT_BACKOFF).await;
                continue;
            }
        };
        let tls = tls.clone();
        let stop = stop.clone();
        // A proxy or another server carries many clients, so its address has no limit.
        let is_proxy = proxies.as_ref().is_some_and(|it| it.trusts(peer.ip().to_canonical()));
        let is_direct = proxies.is_some() && !is_proxy;
        let client = is_direct.then(|| peer.ip());
        // A connection's error is ignored: the peer has disconnected or does not speak HTTP.
        if let permit @ Some(_) = connections.open(client) {
            let header_timeout = if is_proxy { PROXY_TIMEOUT } else { HEADER_TIMEOUT };
            let handler = Handler { router: router.clone(), header_timeout, permit };
            tokio::spawn(connection(stream, tls, peer, handler, stop));
        } else if let Ok(permit) = Arc::clone(&overflow).try_acquire_owned() {
            let handler = Handler {
                router: overflow_router.clone(),
                header_timeout: OVERFLOW_TIMEOUT,
                permit: None,
            };
            tokio::spawn(async move {
                let _ended = connection(stream, tls, peer, handler, stop).await;
                drop(permit);
            });
        }
    }
}

/// Responds with 429 and closes the connection.
async fn too_many_connections() -> impl IntoResponse {
    ([(CONNECTION, "close")], too_many())
}

/// Handles the requests of a connection.
struct Handler {
    router: Router,
    header_timeout: Duration,
    /// `None` for a connection over the limit.
    permit: Option<Arc<Permit>>,
}

/// Waits for the shutdown signal.
async fn shutdown(stop: &mut watch::Receiver<bool>) {
    // An error means that the sender was dropped, which also counts as a shutdown.
    let _signaled = stop.wait_for(|stop| *stop).await;
}

async fn connection(
    stream: TcpStream,
    tls: Option<TlsAcceptor>,
    peer: SocketAddr,
    handler: Handler,
    stop: watch::Receiver<bool>,
) -> io::Result<()> {
    stream.set_nodelay(true)?;
    SockRef::from(&stream).set_tcp_notsent_lowat(UNSENT_BYTES_MAX)?;
    match tls {
        None => serve_http(stream, peer, handler, stop).await,
        Some(tls) => {
            let handshake = async {
                // The answer to the client's first message has the costly signature.
                stream.readable().await?;
                TLS_HANDSHAKES.wait().await;
                tls.accept(stream).await
            };
            let stream = timeout(handler.header_timeout.min(HEADER_TIMEOUT), handshake).await??;
            serve_http(stream, peer, handler, stop).await;
        }
    }
    Ok(())
}

/// Whether a request only reads, or opens a stream. Health checks and the clock must stay prompt.
fn is_poll(method: &Method, path: &str) -> bool {
    method.is_safe() && !["/leader", "/v1/status", "/v1/time"].contains(&path)
}

/// Serves HTTP/1.1 on a connection.
async fn serve_http(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    peer: SocketAddr,
    Handler { router, header_timeout, permit }: Handler,
    mut stop: watch::Receiver<bool>,
) {
    let service = service_fn(move |request: hyper::Request<Incoming>| {
        let mut request = request.map(Body::new);
        request.extensions_mut().insert(ConnectInfo(peer));
        if let Some(permit) = &permit {
            request.extensions_mut().insert(Arc::clone(permit));
        }
        let router = router.clone();
        async move {
            if is_poll(request.method(), request.uri().path()) {
                POLLS.wait().await;
            }
            router.oneshot(request).await
        }
    });
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(header_timeout)
        // A request that has arrived is carried out, also if its sender has stopped waiting.
        .half_close(true)
        .max_headers(HEADERS_MAX)
        .max_buf_size(HEADER_BYTES_MAX)
        .serve_connection(TokioIo::new(stream), service)
        .with_upgrades();
    let mut connection = pin!(connection);
    tokio::select! {
        _ended = connection.as_mut() => {}
        () = shutdown(&mut stop) => {
            connection.as_mut().graceful_shutdown();
            let _ended = connection.await;
        }
    }
}
