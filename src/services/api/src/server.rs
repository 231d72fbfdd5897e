//! Connections: accepts them, bounds how many there are and how long they may take, and gives their
//! requests to the routes.

use std::collections::HashMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::ConnectInfo;
use axum::http::StatusCode;
use axum::http::header::CONNECTION;
use axum::middleware::from_fn;
use axum::response::IntoResponse;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, watch};
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tower::ServiceExt as _;

use crate::error::ApiError;
use crate::request_id;

/// Longest wait for the head of a request, also between two requests of a connection.
const HEAD_MAX: Duration = Duration::from_secs(15);
/// Bytes of a request's head.
const HEAD_BYTES_MAX: usize = 16 * 1024;
const HEADERS_MAX: usize = 64;
/// Connections for which there is no place, but which may make one request to be told so.
const OUTSIDE_MAX: usize = 64;
/// Longest wait for that request.
const OUTSIDE_WAIT: Duration = Duration::from_secs(1);
/// Pause after the system could not accept a connection, mostly for want of file descriptors.
const NO_ROOM: Duration = Duration::from_millis(50);

/// How many connections there may be.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Places {
    pub(crate) all: usize,
    /// From one address.
    pub(crate) each: usize,
}

/// The listener, and what applies to its connections.
pub(crate) struct Door {
    pub(crate) listener: std::net::TcpListener,
    pub(crate) tls: Option<TlsAcceptor>,
    pub(crate) places: Places,
}

/// The connections by address.
#[derive(Debug)]
struct Guests {
    places: Places,
    present: Mutex<(usize, HashMap<IpAddr, usize>)>,
}

/// The place of a connection, which is free again when this is dropped.
struct Place {
    guests: Arc<Guests>,
    address: IpAddr,
}

impl Guests {
    fn take(self: &Arc<Self>, address: IpAddr) -> Option<Place> {
        let mut present = self.present.lock().unwrap_or_else(PoisonError::into_inner);
        let (all, by_address) = &mut *present;
        let own = by_address.get(&address).copied().unwrap_or(0);
        if *all >= self.places.all || own >= self.places.each {
            return None;
        }
        *all += 1;
        by_address.insert(address, own + 1);
        Some(Place { guests: Arc::clone(self), address })
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut present = self.guests.present.lock().unwrap_or_else(PoisonError::into_inner);
        let (all, by_address) = &mut *present;
        *all -= 1;
        if let Some(own) = by_address.get_mut(&self.address) {
            *own -= 1;
            if *own == 0 {
                by_address.remove(&self.address);
            }
        }
    }
}

/// Serves until `stop` is true.
pub(crate) async fn serve(
    Door { listener, tls, places }: Door,
    router: Router,
    mut stop: watch::Receiver<bool>,
) -> io::Result<()> {
    let listener = TcpListener::from_std(listener)?;
    let guests = Arc::new(Guests { places, present: Mutex::default() });
    let outside = Arc::new(Semaphore::new(OUTSIDE_MAX));
    let full = Router::new().fallback(no_place).layer(from_fn(request_id::assign));
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            () = end(&mut stop) => return Ok(()),
        };
        let (stream, peer) = match accepted {
            Ok(accepted) => accepted,
            Err(error) => {
                tracing::warn!("a connection cannot be accepted: {error}");
                tokio::time::sleep(NO_ROOM).await;
                continue;
            }
        };
        let (tls, stop) = (tls.clone(), stop.clone());
        // Errors are the peer's: it broke off, or does not speak HTTP.
        if let Some(place) = guests.take(peer.ip()) {
            let answers = Answers { router: router.clone(), head_wait: HEAD_MAX };
            tokio::spawn(async move {
                let _ended = connection(stream, tls, peer, answers, stop).await;
                drop(place);
            });
        } else if let Ok(place) = Arc::clone(&outside).try_acquire_owned() {
            let answers = Answers { router: full.clone(), head_wait: OUTSIDE_WAIT };
            tokio::spawn(async move {
                let _ended = connection(stream, tls, peer, answers, stop).await;
                drop(place);
            });
        }
    }
}

/// Tells a caller that there is no place for another connection, and closes this one.
async fn no_place() -> impl IntoResponse {
    let message = "there are too many connections, in all or from this address";
    let error = ApiError::new(StatusCode::TOO_MANY_REQUESTS, "TOO_MANY_CONNECTIONS", message);
    ([(CONNECTION, "close")], error.after(1))
}

/// What answers the requests of a connection.
struct Answers {
    router: Router,
    /// Longest wait for the head of a request.
    head_wait: Duration,
}

/// Waits until the server is to end.
async fn end(stop: &mut watch::Receiver<bool>) {
    // This fails if the sender is gone, which then is the end, too.
    let _told = stop.wait_for(|stop| *stop).await;
}

async fn connection(
    stream: TcpStream,
    tls: Option<TlsAcceptor>,
    peer: SocketAddr,
    answers: Answers,
    stop: watch::Receiver<bool>,
) -> io::Result<()> {
    stream.set_nodelay(true)?;
    match tls {
        None => answer(stream, peer, answers, stop).await,
        Some(tls) => {
            let stream = timeout(answers.head_wait, tls.accept(stream)).await??;
            answer(stream, peer, answers, stop).await;
        }
    }
    Ok(())
}

/// Answers the requests of a connection, one after another.
async fn answer(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    peer: SocketAddr,
    Answers { router, head_wait }: Answers,
    mut stop: watch::Receiver<bool>,
) {
    let service = service_fn(move |request: hyper::Request<Incoming>| {
        let mut request = request.map(Body::new);
        request.extensions_mut().insert(ConnectInfo(peer));
        router.clone().oneshot(request)
    });
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(head_wait)
        .max_headers(HEADERS_MAX)
        .max_buf_size(HEAD_BYTES_MAX)
        .serve_connection(TokioIo::new(stream), service)
        .with_upgrades();
    let mut connection = pin!(connection);
    tokio::select! {
        _ended = connection.as_mut() => {}
        () = end(&mut stop) => {
            connection.as_mut().graceful_shutdown();
            let _ended = connection.await;
        }
    }
}
