//! Connections: only from networks of brokers, bounded in number, and over TLS if so configured.
//!
//! Until a logon is accepted, a connection has one of few places, and each address only some of
//! them, so that a storm of logons delays nobody else.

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
use crate::application::PEER;
use crate::journal::lock;
use crate::session::Member;

/// The released name, which `RUST_LOG` filters match.
const LOG_TARGET: &str = "rialto_fix::door";

/// Connections that may log on at the same time.
const LOGONS_MAX: usize = 256;
/// The same from one address.
const LOGONS_EACH: usize = 16;
/// Longest time until a logon.
const LOGON_MAX: Duration = Duration::from_secs(10);
/// How long a refused logon keeps its place, which bounds guesses at passwords.
const PENALTY: Duration = Duration::from_secs(1);
/// Pause after the system could not accept a connection, mostly for want of file descriptors.
const NO_ROOM: Duration = Duration::from_millis(50);

pub(crate) struct Door {
    pub(crate) tls: Option<TlsAcceptor>,
    pub(crate) registry: AcceptorRegistry<Member>,
    pub(crate) members: Vec<Arc<Member>>,
    guests: Guests,
}

/// The connections that log on, by address.
#[derive(Default)]
struct Guests(Mutex<(usize, HashMap<IpAddr, usize>)>);

impl Guests {
    fn enter(&self, address: IpAddr) -> bool {
        let (all, by_address) = &mut *lock(&self.0);
        let own = by_address.get(&address).copied().unwrap_or(0);
        if *all >= LOGONS_MAX || own >= LOGONS_EACH {
            return false;
        }
        *all += 1;
        by_address.insert(address, own + 1);
        true
    }

    fn leave(&self, address: IpAddr) {
        let (all, by_address) = &mut *lock(&self.0);
        *all -= 1;
        if let Some(own) = by_address.get_mut(&address) {
            *own -= 1;
            if *own == 0 {
                by_address.remove(&address);
            }
        }
    }
}

impl Door {
    pub(crate) fn new(
        tls: Option<TlsAcceptor>,
        registry: AcceptorRegistry<Member>,
        members: Vec<Arc<Member>>,
    ) -> Self {
        let registry = registry.with_logon_timeout(LOGON_MAX);
        Self { tls, registry, members, guests: Guests::default() }
    }

    /// Accepts connections, and never returns.
    pub(crate) async fn run(self: Arc<Self>, listener: TcpListener) {
        loop {
            let (stream, peer) = match listener.accept().await {
                Ok(accepted) => accepted,
                Err(error) => {
                    tracing::warn!(target: LOG_TARGET, "a connection cannot be accepted: {error}");
                    sleep(NO_ROOM).await;
                    continue;
                }
            };
            let address = peer.ip().to_canonical();
            let is_known = self.members.iter().any(|member| member.settings.allows(address));
            if !is_known || !self.guests.enter(address) {
                COUNTS.refused_connections.add(1);
                tracing::debug!(target: LOG_TARGET, "a connection from {address} was closed");
                continue;
            }
            tokio::spawn(Arc::clone(&self).serve(stream, address));
        }
    }

    async fn serve(self: Arc<Self>, stream: TcpStream, address: IpAddr) {
        let logged_on = PEER.scope(address, self.log_on(stream)).await;
        if logged_on.is_err() {
            COUNTS.refused_logons.add(1);
            sleep(PENALTY).await;
        }
        self.guests.leave(address);
        let connection = match logged_on {
            Ok(connection) => connection,
            Err(error) => return tracing::info!(target: LOG_TARGET, "no logon from {address}: {error}"),
        };
        let comp_id = &connection.session_id().target_comp_id;
        let is_it = |member: &&Arc<Member>| member.settings.comp_id.as_str() == comp_id;
        if let Some(member) = self.members.iter().find(is_it) {
            member.serve(connection).await;
        }
    }

    async fn log_on(&self, stream: TcpStream) -> Result<Connection, EngineError> {
        match &self.tls {
            None => self.registry.serve(stream).await,
            Some(tls) => {
                stream.set_nodelay(true)?;
                let stream = timeout(LOGON_MAX, tls.accept(stream)).await;
                let stream = stream.map_err(io::Error::from).and_then(|stream| stream)?;
                self.registry.serve_stream(stream).await
            }
        }
    }
}
