//! Accepts TCP connections from allowlisted addresses, with TLS if configured, and authenticates
//! their Logons.
//!
//! Pending logons are limited in total and per address, so that a logon storm from one address does
//! not delay other brokers.
//!
//! A venue's gateway listens only while its host leads. Some engines, such as `QuickFIX/J`, return
//! to their first host after each connect that succeeds, and would never get past a follower.

use std::collections::HashMap;
use std::convert::Infallible;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use rialto_runtime::sync::lock;
use rialto_runtime::sys::network::listener::{check_free, listen};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;

use crate::access::Denial;
use crate::connection::{LogonGrant, moment};
use crate::counters::COUNTS;
use crate::fields::text;
use crate::gateway::Gateway;
use crate::protocol::SessionIdentity;
use crate::session::{Logon, Session};
use crate::wire::{Framed, Inbound, next_frame};
use crate::{Failure, tag};

/// Limit on connections whose Logon has not been accepted yet.
const PENDING_LOGONS_MAX: usize = 256;
/// Limit on pending logons from one address.
const PENDING_LOGONS_PER_ADDRESS_MAX: usize = 16;
/// Time limit for the TLS handshake, and again for the Logon.
const LOGON_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a rejected logon still counts as pending, which throttles password guessing.
const REJECT_DELAY: Duration = Duration::from_secs(1);
/// Time limit for the close of a connection, which under TLS is a write.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
/// Pause after a failed `accept`, which usually means that file descriptors have run out.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(50);
/// Least time between two warnings of refused connections, which anybody can cause.
const WARNING_PAUSE: Duration = Duration::from_secs(10);
/// Interval between two checks whether this host leads.
const ROLE_POLL: Duration = Duration::from_millis(20);
/// Interval at which a follower checks that it could listen.
const PORT_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Listens at the gateway's address.
pub(crate) fn bind(address: SocketAddr) -> Result<TcpListener, Failure> {
    let socket = listen(address).and_then(TcpListener::from_std);
    socket.map_err(|source| Failure::Listen { address, source })
}

/// Checks that no other program listens at the gateway's address.
pub(crate) fn check_port(address: SocketAddr) -> Result<(), Failure> {
    check_free(address).map_err(|source| Failure::Listen { address, source })
}

pub(crate) struct Listener {
    tls: Option<TlsAcceptor>,
    gateway: Arc<Gateway>,
    pending_logons: Mutex<PendingLogons>,
}

#[derive(Default)]
struct PendingLogons {
    total: usize,
    by_address: HashMap<IpAddr, usize>,
}

impl PendingLogons {
    fn try_add(&mut self, address: IpAddr) -> bool {
        let count = self.by_address.get(&address).copied().unwrap_or(0);
        if self.total >= PENDING_LOGONS_MAX || count >= PENDING_LOGONS_PER_ADDRESS_MAX {
            return false;
        }
        self.total += 1;
        self.by_address.insert(address, count + 1);
        true
    }

    fn remove(&mut self, address: IpAddr) {
        let count = self.by_address.get_mut(&address).expect("a logon is removed only once");
        *count -= 1;
        if *count == 0 {
            self.by_address.remove(&address);
        }
        self.total -= 1;
    }
}

/// The result of a valid Logon.
struct Authenticated {
    session: Arc<Session>,
    identity: SessionIdentity,
    grant: LogonGrant,
}

/// The first message of a connection.
struct FirstFrame {
    frame: Vec<u8>,
    /// The bytes that followed it.
    rest: Vec<u8>,
}

impl Listener {
    pub(crate) fn new(tls: Option<TlsAcceptor>, gateway: Arc<Gateway>) -> Self {
        Self { tls, gateway, pending_logons: Mutex::default() }
    }

    /// Listens at `address` whenever the gateway serves; `socket` does so already. Returns if
    /// another program takes the address, so that a follower is unfit before it has to lead.
    pub(crate) async fn run(
        self: Arc<Self>,
        address: SocketAddr,
        mut socket: Option<TcpListener>,
    ) -> Result<Infallible, Failure> {
        loop {
            self.await_lead(address).await?;
            let socket = socket.take().map_or_else(|| bind(address), Ok)?;
            tokio::select! {
                () = self.accept(&socket) => {}
                () = async { while self.gateway.serves() { sleep(ROLE_POLL).await } } => {}
            }
        }
    }

    async fn await_lead(&self, address: SocketAddr) -> Result<(), Failure> {
        let mut checked = Instant::now();
        while !self.gateway.serves() {
            if checked.elapsed() >= PORT_CHECK_INTERVAL {
                check_port(address)?;
                checked = Instant::now();
            }
            sleep(ROLE_POLL).await;
        }
        Ok(())
    }

    /// Accepts connections, and never returns.
    async fn accept(self: &Arc<Self>, socket: &TcpListener) {
        let mut quiet_until = Instant::now();
        loop {
            let (stream, peer) = match socket.accept().await {
                Ok(accepted) => accepted,
                Err(error) => {
                    tracing::warn!("cannot accept a connection: {error}");
                    sleep(ACCEPT_BACKOFF).await;
                    continue;
                }
            };
            let address = peer.ip().to_canonical();
            let is_allowed = self.gateway.allows(address);
            if !is_allowed || !lock(&self.pending_logons).try_add(address) {
                COUNTS.refused_connections.add(1);
                let why = if is_allowed {
                    "too many pending logons"
                } else if self.gateway.options.access.blocks(address) {
                    "the access file blocks it"
                } else {
                    "not in an allowlist"
                };
                if Instant::now() >= quiet_until {
                    quiet_until = Instant::now() + WARNING_PAUSE;
                    tracing::warn!("connection from {address} closed: {why}");
                } else {
                    tracing::debug!("connection from {address} closed: {why}");
                }
                continue;
            }
            tokio::spawn(Arc::clone(self).serve(stream, address));
        }
    }

    async fn serve(self: Arc<Self>, stream: TcpStream, address: IpAddr) {
        if let Err(why) = self.connect(stream, address).await {
            COUNTS.refused_logons.add(1);
            tracing::info!("logon from {address} failed: {why}");
            sleep(REJECT_DELAY).await;
            lock(&self.pending_logons).remove(address);
        }
    }

    /// Runs a connection to its end. An error says why it had no logon.
    async fn connect(&self, mut stream: TcpStream, address: IpAddr) -> Result<(), String> {
        stream.set_nodelay(true).map_err(|error| error.to_string())?;
        let Some(tls) = &self.tls else {
            let (reader, writer) = stream.split();
            return self.log_on_and_serve(reader, writer, address).await;
        };
        let stream = timeout(LOGON_TIMEOUT, tls.accept(stream)).await.map_err(io::Error::from);
        let stream = stream.flatten().map_err(|error| format!("TLS handshake: {error}"))?;
        let (reader, writer) = tokio::io::split(stream);
        self.log_on_and_serve(reader, writer, address).await
    }

    async fn log_on_and_serve(
        &self,
        mut reader: impl AsyncRead + Unpin,
        mut writer: impl AsyncWrite + Unpin,
        address: IpAddr,
    ) -> Result<(), String> {
        let served = async {
            let read = timeout(LOGON_TIMEOUT, first_frame(&mut reader)).await;
            let FirstFrame { frame, rest } = read.map_err(|_| "no Logon within 10 s")??;
            let inbound = Inbound::parse(&frame).ok_or(GARBLED)?;
            let Authenticated { session, identity, grant } =
                self.authenticate(&inbound, address).await?;
            let on_accepted = || lock(&self.pending_logons).remove(address);
            let logon = Logon { inbound: &inbound, identity, grant, rest };
            let served = session.serve(logon, &mut reader, &mut writer, on_accepted).await;
            served.map_err(|why| rejected(&session, &why))
        };
        let served = served.await;
        let _closed_anyway = timeout(CLOSE_TIMEOUT, writer.shutdown()).await;
        served
    }

    /// Checks a Logon's header, its source address, and its password, which is the port's secret.
    async fn authenticate(
        &self,
        logon: &Inbound<'_>,
        address: IpAddr,
    ) -> Result<Authenticated, String> {
        const COMP_ID_CHARS_MAX: usize = 64;
        let options = &self.gateway.options;
        let sender = text(&logon.message, tag::SENDER_COMP_ID).unwrap_or_default();
        let session = self.gateway.session(sender).ok_or_else(|| {
            let sender: String = sender.chars().take(COMP_ID_CHARS_MAX).collect();
            format!("no session has the SenderCompID {sender:?}")
        })?;
        if !session.allows(address) {
            return Err(rejected(&session, &format!("{address} is not in the allowlist")));
        }
        if !options.access.admits_to(session.settings.port, address) {
            return Err(rejected(&session, &format!("the access file does not admit {address}")));
        }
        let identity = SessionIdentity {
            version: session.settings.version,
            milliseconds: session.settings.milliseconds,
            exchange: options.comp_id.clone(),
            broker: sender.to_owned(),
        };
        identity.check_logon(logon, moment()).map_err(|why| rejected(&session, &why))?;
        // The secret may have been replaced since the last poll.
        let is_live = session.log_follower().catch_up().await;
        // FIX 4.2 has no tag for it, so most engines use `RawData`.
        let password =
            [tag::PASSWORD, tag::RAW_DATA].into_iter().find_map(|tag| text(&logon.message, tag));
        let password = password.unwrap_or_default();
        let port = session.settings.port;
        let why = match session.access.verify(options.exchange, port, password, is_live).await {
            Ok(verifier) => {
                let grant = LogonGrant { address, verifier };
                return Ok(Authenticated { session, identity, grant });
            }
            Err(Denial::Wrong) => {
                COUNTS.wrong_passwords.add(1);
                format!("wrong Password(554) or RawData(96) from {address}")
            }
            Err(Denial::Unverified(why)) => format!("the node cannot verify the password: {why}"),
        };
        Err(rejected(&session, &why))
    }
}

const GARBLED: &str = "the first message is garbled, or not FIX";

/// Logs why a session's logon is rejected, and returns it.
fn rejected(session: &Session, why: &str) -> String {
    let comp_id = &session.settings.comp_id;
    tracing::warn!("{comp_id}: logon rejected: {why}");
    format!("rejected for {comp_id}")
}

async fn first_frame(mut reader: impl AsyncRead + Unpin) -> Result<FirstFrame, String> {
    let mut bytes = Vec::with_capacity(1_024);
    loop {
        match next_frame(&bytes) {
            Framed::Message(size) => {
                let rest = bytes.split_off(size);
                return Ok(FirstFrame { frame: bytes, rest });
            }
            Framed::Garbled(_) => return Err(GARBLED.to_owned()),
            Framed::Incomplete => {}
        }
        if reader.read_buf(&mut bytes).await.map_err(|error| error.to_string())? == 0 {
            return Err("the connection was closed before a Logon".to_owned());
        }
    }
}
