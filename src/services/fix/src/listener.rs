//! Accepts TCP connections from allowlisted addresses, with TLS if configured.
//!
//! Pending logons are limited in total and per address, so that a logon storm from one address does
//! not delay other brokers.

use std::collections::HashMap;
use std::io;
use std::net::IpAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ironfix_engine::{AcceptorRegistry, Connection, EngineError};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;

use crate::counters::COUNTS;
use crate::hooks::PEER;
use crate::journal::lock;
use crate::session::Session;

/// The released name, which `RUST_LOG` filters match.
const LOG_TARGET: &str = "rialto_fix::door";

/// Limit on connections whose Logon has not been accepted yet.
const PENDING_LOGONS_MAX: usize = 256;
/// Limit on pending logons from one address.
const PENDING_LOGONS_PER_ADDRESS_MAX: usize = 16;
/// Time limit for the TLS handshake, and again for the Logon.
const LOGON_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a rejected logon still counts as pending, which throttles password guessing.
const REJECT_DELAY: Duration = Duration::from_secs(1);
/// Pause after a failed `accept`, which usually means that file descriptors have run out.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(50);

pub(crate) struct Listener {
    pub(crate) tls: Option<TlsAcceptor>,
    pub(crate) registry: AcceptorRegistry<Session>,
    pub(crate) sessions: Vec<Arc<Session>>,
    pending_logons: PendingLogons,
}

/// The number of pending logons, in total and by address.
#[derive(Default)]
struct PendingLogons(Mutex<(usize, HashMap<IpAddr, usize>)>);

impl PendingLogons {
    fn try_add(&self, address: IpAddr) -> bool {
        let (total, by_address) = &mut *lock(&self.0);
        let count = by_address.get(&address).copied().unwrap_or(0);
        if *total >= PENDING_LOGONS_MAX || count >= PENDING_LOGONS_PER_ADDRESS_MAX {
            return false;
        }
        *total += 1;
        by_address.insert(address, count + 1);
        true
    }

    fn remove(&self, address: IpAddr) {
        let (total, by_address) = &mut *lock(&self.0);
        *total -= 1;
        if let Some(count) = by_address.get_mut(&address) {
            *count -= 1;
            if *count == 0 {
                by_address.remove(&address);
            }
        }
    }
}

impl Listener {
    pub(crate) fn new(
        tls: Option<TlsAcceptor>,
        registry: AcceptorRegistry<Session>,
        sessions: Vec<Arc<Session>>,
    ) -> Self {
        let registry = registry.with_logon_timeout(LOGON_TIMEOUT);
        Self { tls, registry, sessions, pending_logons: PendingLogons::default() }
    }

    /// Accepts connections, and never returns.
    pub(crate) async fn run(self: Arc<Self>, socket: TcpListener) {
        loop {
            let (stream, peer) = match socket.accept().await {
                Ok(accepted) => accepted,
                Err(error) => {
                    tracing::warn!(target: LOG_TARGET, "cannot accept a connection: {error}");
                    sleep(ACCEPT_BACKOFF).await;
                    continue;
                }
            };
            let address = peer.ip().to_canonical();
            let is_allowed = self.sessions.iter().any(|session| session.settings.allows(address));
            if !is_allowed || !self.pending_logons.try_add(address) {
                COUNTS.refused_connections.add(1);
                let why =
                    if is_allowed { "too many pending logons" } else { "not in an allowlist" };
                tracing::debug!(target: LOG_TARGET, "connection from {address} closed: {why}");
                continue;
            }
            tokio::spawn(Arc::clone(&self).serve(stream, address));
        }
    }

    async fn serve(self: Arc<Self>, stream: TcpStream, address: IpAddr) {
        let logged_on = PEER.scope(address, self.log_on(stream)).await;
        if logged_on.is_err() {
            COUNTS.refused_logons.add(1);
            sleep(REJECT_DELAY).await;
        }
        self.pending_logons.remove(address);
        let connection = match logged_on {
            Ok(connection) => connection,
            Err(error) => {
                return tracing::info!(target: LOG_TARGET, "logon from {address} failed: {error}");
            }
        };
        let comp_id = &connection.session_id().target_comp_id;
        let matches = |session: &&Arc<Session>| session.settings.comp_id.as_str() == comp_id;
        if let Some(session) = self.sessions.iter().find(matches) {
            session.serve(connection).await;
        }
    }

    async fn log_on(&self, stream: TcpStream) -> Result<Connection, EngineError> {
        match &self.tls {
            None => self.registry.serve(stream).await,
            Some(tls) => {
                stream.set_nodelay(true)?;
                let stream = timeout(LOGON_TIMEOUT, tls.accept(stream)).await;
                let stream = stream.map_err(io::Error::from).and_then(|stream| stream)?;
                self.registry.serve_stream(stream).await
            }
        }
    }
}
