//! A connection to a PostgreSQL server, made when it is needed.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use postgres::config::{Host, SslMode, TargetSessionAttrs};
use postgres::{Client, Config, NoTls, Transaction};
use rustls::{ClientConfig, RootCertStore};
use tokio_postgres_rustls::MakeRustlsConnect;

use crate::{Location, ReportError, Server};

const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// A server, and the connection to it, if there is one.
pub(super) struct Connection {
    config: Config,
    root_certificate: Option<PathBuf>,
    pub(super) location: Location,
    client: Option<Client>,
    /// Whether the server refuses every change.
    is_read_only: bool,
}

impl std::fmt::Debug for Connection {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.location.fmt(f)
    }
}

impl Connection {
    pub(super) fn new(server: &Server, location: &Location, is_read_only: bool) -> Self {
        let Server { mut config, root_certificate } = server.clone();
        if config.get_hosts().len() > 1 && !is_read_only {
            // Standbys are skipped, so that a writer follows a failover.
            config.target_session_attrs(TargetSessionAttrs::ReadWrite);
        }
        Self { config, root_certificate, location: location.clone(), client: None, is_read_only }
    }

    /// Calls `act` in a transaction, and connects first if necessary. After an error the connection
    /// is closed, because its state is unknown.
    pub(super) fn transact<T>(
        &mut self,
        act: impl FnOnce(&mut Transaction<'_>, &Location) -> Result<T, ReportError>,
    ) -> Result<T, ReportError> {
        let failed = ReportError::postgres(&self.location);
        self.open()?;
        let mut client = self.client.take().expect("opened");
        let transaction = client.build_transaction().read_only(self.is_read_only);
        let mut transaction = transaction.start().map_err(&failed)?;
        let done = act(&mut transaction, &self.location)?;
        transaction.commit().map_err(&failed)?;
        self.client = Some(client);
        Ok(done)
    }

    /// Executes statements in a transaction.
    pub(super) fn execute(&mut self, sql: &str) -> Result<(), ReportError> {
        self.transact(|transaction, location| {
            transaction.batch_execute(sql).map_err(ReportError::postgres(location))
        })
    }

    /// Connects, if there is no connection.
    pub(super) fn open(&mut self) -> Result<(), ReportError> {
        // After a failover the next server takes the request that would have found the first dead.
        let has_spare = self.config.get_hosts().len() > 1;
        let is_dead = |client: &mut Client| {
            client.is_closed() || (has_spare && client.is_valid(PROBE_TIMEOUT).is_err())
        };
        if self.client.as_mut().is_none_or(is_dead) {
            let root = self.root_certificate.as_deref();
            let tls = root.map(|path| trusting(path).map_err(ReportError::io("read", path)));
            let failed = ReportError::postgres(&self.location);
            let mut client = connect(&self.config, tls.transpose()?).map_err(&failed)?;
            // As tables grow, the server would compile each day's query, which outlasts the gain.
            client.batch_execute("SET jit = off").map_err(&failed)?;
            self.client = Some(client);
        }
        Ok(())
    }

    pub(super) fn close(&mut self) {
        self.client = None;
    }
}

/// TLS that trusts only the certificates in this file.
fn trusting(path: &Path) -> io::Result<MakeRustlsConnect> {
    let mut roots = RootCertStore::empty();
    for certificate in rialto_text::pem::certificates(path)? {
        roots.add(certificate).map_err(io::Error::other)?;
    }
    #[expect(deprecated, reason = "ring is our provider: see Cargo.toml")]
    let provider = rustls::crypto::ring::default_provider();
    let config = ClientConfig::builder_with_provider(provider.into())
        .with_safe_default_protocol_versions()
        .map_err(io::Error::other)?;
    Ok(MakeRustlsConnect::new(config.with_root_certificates(roots).with_no_client_auth()))
}

/// Connects over TLS if the server offers it. `sslmode` in the address can require TLS or turn it
/// off.
fn connect(config: &Config, tls: Option<MakeRustlsConnect>) -> Result<Client, postgres::Error> {
    let is_local = config.get_hosts().iter().all(|host| matches!(host, Host::Unix(_)));
    if is_local || config.get_ssl_mode() == SslMode::Disable {
        return config.connect(NoTls);
    }
    match tls.or_else(|| Some(MakeRustlsConnect::with_native_certs().ok()?.0)) {
        Some(tls) => config.connect(tls),
        // The system has no trusted certificates.
        None => config.connect(NoTls),
    }
}
