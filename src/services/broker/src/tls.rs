//! TLS 1.2 and 1.3, for clients on untrusted networks.

use std::path::Path;
use std::sync::Arc;

use rialto_text::pem;
use rustls::ServerConfig;
use rustls::crypto::ring::default_provider;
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
    let invalid = |path: &Path, why: String| Failure::File { path: path.to_owned(), why };
    let chain = pem::certificates(certificate);
    let chain = chain.map_err(|error| invalid(certificate, error.to_string()))?;
    let private_key = pem::private_key(key).map_err(|error| invalid(key, error.to_string()))?;
    let config = ServerConfig::builder_with_provider(Arc::new(default_provider()))
        .with_safe_default_protocol_versions()
        .and_then(|config| config.with_no_client_auth().with_single_cert(chain, private_key));
    let mut config = config.map_err(|error| invalid(certificate, error.to_string()))?;
    config.alpn_protocols = protocols.iter().map(|protocol| protocol.to_vec()).collect();
    Ok(TlsAcceptor::from(Arc::new(config)))
}
