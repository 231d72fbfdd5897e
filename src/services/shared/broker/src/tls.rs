//! TLS 1.2 and 1.3, for clients on untrusted networks.

use std::path::{Path, PathBuf};
use std::sync::{Arc, PoisonError, RwLock};

use rialto_text::pem;
use rustls::ServerConfig;
use rustls::crypto::CryptoProvider;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use tokio_rustls::TlsAcceptor;

use crate::failure::Failure;

/// Builds a TLS acceptor from a PEM certificate chain, leaf first, and its private key. `protocols`
/// are the ALPN identifiers to offer.
///
/// # Errors
/// If a file cannot be read or parsed, or the key does not match the certificate.
pub fn acceptor(
    certificate: &Path,
    key: &Path,
    protocols: &[&[u8]],
) -> Result<TlsAcceptor, Failure> {
    Certificate::load(certificate, key)?.acceptor(protocols)
}

/// A certificate chain and its private key, which can be read again while a server runs.
#[derive(Debug)]
pub struct Certificate {
    chain: PathBuf,
    key: PathBuf,
    current: RwLock<Arc<CertifiedKey>>,
}

impl Certificate {
    /// Reads a PEM certificate chain, leaf first, and its private key.
    ///
    /// # Errors
    /// If a file cannot be read or parsed, or the key does not match the certificate.
    pub fn load(chain: &Path, key: &Path) -> Result<Arc<Self>, Failure> {
        let current = RwLock::new(read(chain, key)?);
        Ok(Arc::new(Self { chain: chain.to_owned(), key: key.to_owned(), current }))
    }

    /// Reads both files again, for later handshakes. Open connections are not affected.
    ///
    /// # Errors
    /// As [`Certificate::load`]; the previous certificate then stays in use.
    pub fn reload(&self) -> Result<(), Failure> {
        let new = read(&self.chain, &self.key)?;
        *self.current.write().unwrap_or_else(PoisonError::into_inner) = new;
        Ok(())
    }

    /// An acceptor that presents the current certificate. `protocols` are the ALPN identifiers to
    /// offer.
    ///
    /// # Errors
    /// If the cryptographic provider supports neither TLS 1.2 nor 1.3.
    pub fn acceptor(self: &Arc<Self>, protocols: &[&[u8]]) -> Result<TlsAcceptor, Failure> {
        let mut config = ServerConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .map_err(|error| invalid(&self.chain, &error))?
            .with_no_client_auth()
            .with_cert_resolver(Arc::<Self>::clone(self));
        config.alpn_protocols = protocols.iter().map(|protocol| protocol.to_vec()).collect();
        Ok(TlsAcceptor::from(Arc::new(config)))
    }
}

impl ResolvesServerCert for Certificate {
    fn resolve(&self, _hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(Arc::clone(&self.current.read().unwrap_or_else(PoisonError::into_inner)))
    }
}

fn read(chain: &Path, key: &Path) -> Result<Arc<CertifiedKey>, Failure> {
    let certificates = pem::certificates(chain).map_err(|error| invalid(chain, &error))?;
    let private_key = pem::private_key(key).map_err(|error| invalid(key, &error))?;
    let certified = CertifiedKey::from_der(certificates, private_key, &provider());
    certified.map(Arc::new).map_err(|error| invalid(chain, &error))
}

/// The cryptography of TLS.
#[must_use]
#[expect(deprecated, reason = "ring is our provider: see Cargo.toml")]
pub fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

fn invalid(path: &Path, error: &impl ToString) -> Failure {
    Failure::File { path: path.to_owned(), why: error.to_string() }
}
