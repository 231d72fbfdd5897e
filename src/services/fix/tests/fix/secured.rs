//! Sessions over TLS.

use std::fs;
use std::sync::Arc;

use rialto_harness::connect;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName};
use tokio_rustls::rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};

use crate::Broker;
use crate::site::{FixVenue, SESSIONS};

const FIRST: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../tests/tls");
const RENEWED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/tls");

/// Logs on as a broker that trusts only the certificate in the directory `trusted`.
fn log_on(site: &FixVenue, trusted: &str, comp_id: &str, port: &str) -> Broker {
    let mut roots = RootCertStore::empty();
    roots
        .add(CertificateDer::from_pem_file(format!("{trusted}/certificate.pem")).unwrap())
        .unwrap();
    let provider = rialto_broker::tls::provider();
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    let name = ServerName::try_from("localhost").unwrap();
    let connection = ClientConnection::new(Arc::new(config), name).unwrap();
    let stream = StreamOwned::new(connection, connect(site.address).unwrap());
    let mut broker = Broker::over(Box::new(stream), "FIX.4.4", comp_id);
    broker.send_logon(&site.secret(port), &[(141, "Y")]);
    assert_eq!(broker.receive().get(35), "A");
    broker
}

#[test]
fn a_broker_trades_over_tls_and_not_without_it() {
    let [certificate, key] = ["certificate.pem", "key.pem"].map(|name| format!("{FIRST}/{name}"));
    let site =
        FixVenue::with(&format!("fix.tls_certificate = '{certificate}'\nfix.tls_key = '{key}'"));
    let mut broker = log_on(&site, FIRST, "ALFA", "ALFA01");
    broker.enter("a", "1", "1", "24.00");
    assert_eq!(broker.receive().all([150, 11]), ["0", "a"]);

    let mut plain = Broker::connect(site.address, "FIX.4.4", "ALFA50");
    plain.send_logon(&site.secret("ALFA02"), &[(141, "Y")]);
    // What it hears, if anything, is the alert of TLS.
    assert_eq!(plain.hear(), None);
}

#[test]
fn a_renewed_certificate_is_used_once_its_key_is_there_too() {
    // A venue's node refuses such a reload before its gateway hears of it.
    let mut site = FixVenue::separate();
    let [certificate, key] = ["certificate.pem", "key.pem"].map(|name| site.venue.path(name));
    fs::copy(format!("{FIRST}/certificate.pem"), &certificate).unwrap();
    fs::copy(format!("{FIRST}/key.pem"), &key).unwrap();
    site.kill_gateway();
    let files = ["--tls-certificate", &certificate, "--tls-key", &key];
    site.start_gateway_by(site.serve_command().args(files));

    fs::copy(format!("{RENEWED}/certificate.pem"), &certificate).unwrap();
    assert!(site.reload(SESSIONS).contains("the certificate stays as it was"));
    let mut early = log_on(&site, FIRST, "ALFA", "ALFA01");
    fs::copy(format!("{RENEWED}/key.pem"), &key).unwrap();
    assert!(site.reload(SESSIONS).contains("the certificate is reloaded"));
    log_on(&site, RENEWED, "COPIES", "ALFACC");
    early.is_alive();
}
