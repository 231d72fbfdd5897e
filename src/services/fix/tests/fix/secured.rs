//! A session over TLS.

use std::net::TcpStream;
use std::sync::Arc;

use rialto_site::SOON;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName};
use tokio_rustls::rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned, crypto};

use crate::broker::Broker;
use crate::site::Site;

const FILES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../tests/tls");

#[test]
fn a_broker_trades_over_tls_and_not_without_it() {
    let [certificate, key] = ["certificate.pem", "key.pem"].map(|name| format!("{FILES}/{name}"));
    let site = Site::with(&["--tls-certificate", &certificate, "--tls-key", &key]);
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(&certificate).unwrap()).unwrap();
    let provider = Arc::new(crypto::ring::default_provider());
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    let name = ServerName::try_from("localhost").unwrap();
    let connection = ClientConnection::new(Arc::new(config), name).unwrap();
    let stream = TcpStream::connect(site.address).unwrap();
    stream.set_read_timeout(Some(SOON)).unwrap();
    let stream = StreamOwned::new(connection, stream);
    let mut broker = Broker::over(Box::new(stream), "FIX.4.4", "ALFA");
    broker.send_logon(&site.secret("ALFA01"), &[(141, "Y")]);
    assert_eq!(broker.receive().get(35), "A");
    broker.enter("a", "1", "1", "24.00");
    assert_eq!(broker.receive().all([150, 11]), ["0", "a"]);

    let mut plain = Broker::connect(site.address, "FIX.4.4", "ALFA50");
    plain.send_logon(&site.secret("ALFA02"), &[(141, "Y")]);
    // What it hears, if anything, is the alert of TLS.
    assert_eq!(plain.hear(), None);
}
