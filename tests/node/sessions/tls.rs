//! Brokers that connect over TLS: they have the same sessions and limits as on the trading network.
//! Clients that fail the handshake delay nobody.

use std::assert_matches;
use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::process::Stdio;
use std::sync::Arc;
use std::thread;

use rialto::types::Side;
use rialto::wire::soup::{self, LOGOUT_REQUEST, Packet};
use rialto_harness::{Broker, Node, Setup, Site, eventually, fails, installed, must_say, order};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};

use crate::replay::stop_and_replay;
use crate::sessions::raw::{Raw, enter_packet, login_packet};

const CERTIFICATE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/tls/certificate.pem");
const PLACEMENT: &str = r#"
    { agents = ["order_entry", "sequencer", "engine", "market_data", "admin"] },
    { agents = ["order_entry_tls"] },
"#;

fn setup() -> Setup {
    Setup { tls: true, placement: PLACEMENT, ..Setup::default() }
}

/// A broker's TLS connection.
type Secured = Raw<StreamOwned<ClientConnection, TcpStream>>;

fn connect(node: &Node) -> Secured {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(CERTIFICATE).unwrap()).unwrap();
    let provider = rialto_net::tls::provider();
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    let name = ServerName::try_from("localhost").unwrap();
    let connection = ClientConnection::new(Arc::new(config), name).unwrap();
    Raw::connect(node.site.tls).under(|stream| StreamOwned::new(connection, stream))
}

fn login(node: &Node, port: &str, sequence: u64) -> Secured {
    connect(node).logged_in(node, port, sequence)
}

fn sell(number: u32) -> Vec<u8> {
    enter_packet(number, order(Side::Sell, 100, "ACME", "25.00"))
}

#[test]
fn tls_sessions_trade_with_others_and_continue_after_a_restart() {
    let mut node = Node::start_with(&setup());
    let mut beta = Broker::greeted(&node, "BETA01");
    let mut alfa = login(&node, "ALFA01", 1);
    alfa.sends(&sell(1));
    let told = ["system S", "accepted #1 S 100 ACME 25.00"];
    alfa.must_hear(&told);
    beta.buys(100, "ACME", "25.00");
    beta.must_hear(&["accepted #1 B 100 ACME 25.00", "executed #1 100 25.00 R"]);
    let executed = "executed #1 100 25.00 A";
    alfa.must_hear(&[executed]);

    // The newer login wins, over TLS or without.
    let mut plain = Raw::login(&node, "ALFA01", 1);
    plain.must_hear(&[told[0], told[1], executed]);
    alfa.must_be_replaced();
    let mut alfa = login(&node, "ALFA01", 2);
    plain.must_be_replaced();
    alfa.must_hear(&[told[1], executed]);
    // Drop copies and logouts work over TLS as well.
    let mut copy = login(&node, "ALFADC", 2);
    copy.must_hear(&[told[1], executed]);
    alfa.sends(&LOGOUT_REQUEST);
    assert_eq!(alfa.hears(), None);

    node.crash_and_restart();
    let mut again = login(&node, "ALFA01", 1);
    again.must_hear(&[told[0], told[1], executed]);
    drop((again, copy));
    // One TLS connection since the node's last start.
    eventually("a connection", || node.stat("order_entry_tls.tls.established") == 1);
    eventually("its end", || node.stat("order_entry_tls.tls.connections") == 0);
    eventually("a login", || node.stat("order_entry_tls.logins") == 1);
    stop_and_replay(&mut node);
}

#[test]
fn many_orders_at_once_are_answered_in_order_even_to_a_slow_reader() {
    // As many orders as the firm may have open.
    const ORDERS: u32 = 8_000;
    let node = Node::start_with(&setup());
    let mut alfa = login(&node, "ALFA01", 1);
    for first in (1..=ORDERS).step_by(100) {
        let orders: Vec<_> = (first..first + 100)
            .flat_map(|number| enter_packet(number, order(Side::Sell, 1, "ACME", "900.00")))
            .collect();
        alfa.sends(&orders);
    }
    alfa.must_hear(&["system S"]);
    for number in 1..=ORDERS {
        alfa.must_hear(&[&format!("accepted #{number} S 1 ACME 900.00")]);
    }
}

#[test]
fn refused_secrets_and_blocked_hosts_are_treated_the_same_over_tls() {
    let site = Site::new(&setup());
    let file = site.access_file("");
    let node = Node::start_at(site);
    let right = login_packet(&node, "ALFA01", 1);
    let mut wrong = right.clone();
    wrong[9..19].fill(b'X');
    for _ in 0..10 {
        let mut guesser = connect(&node);
        guesser.sends(&wrong);
        guesser.must_hear(&["login rejected NotAuthorized"]);
        assert_eq!(guesser.hears(), None);
    }
    eventually("guesses are refused without a check", || {
        node.stat("order_entry_tls.logins_backed_off") > 3
    });
    let mut beta = login(&node, "BETA01", 1);
    beta.must_hear(&["system S"]);
    fs::write(&file, "block = [\"127.0.0.1\"]").unwrap();
    assert_eq!(beta.hears(), None);
    eventually("an ended session", || node.stat("order_entry_tls.kernel.expelled") == 1);
}

#[test]
fn connections_without_a_tls_handshake_are_counted_and_delay_nobody() {
    const STRANGERS: usize = 60;
    let node = Node::start_with(&setup());
    let mut beta = Broker::login(&node, "BETA01");
    let mut alfa = login(&node, "ALFA01", 1);
    beta.must_hear(&["system S"]);
    alfa.must_hear(&["system S"]);
    let mut silent = Vec::new();
    for number in 0..STRANGERS {
        let mut stranger = Raw::connect(node.site.tls);
        if number % 2 == 0 {
            stranger.sends(b"GET / HTTP/1.1\r\n\r\n");
            let mut alert = Vec::new();
            // The exchange sends an alert and closes, or resets the connection.
            let _ = stranger.stream.read_to_end(&mut alert);
        } else {
            stranger.sends(b"\x16\x03\x01\x02\0");
            silent.push(stranger);
        }
        beta.must_hear_nothing();
    }
    alfa.sends(&sell(1));
    alfa.must_hear(&["accepted #1 S 100 ACME 25.00"]);
    let half = STRANGERS as u64 / 2;
    eventually("garbage is counted", || node.stat("order_entry_tls.tls.handshakes_bad") == half);
    eventually("slow handshakes are ended", || {
        node.stat("order_entry_tls.tls.handshakes_slow") == half
    });
    assert_eq!(node.stat("order_entry_tls.connections"), 1);
    alfa.sends(&sell(2));
    alfa.must_hear(&["accepted #2 S 100 ACME 25.00"]);
}

#[test]
fn openssls_client_can_log_in() {
    let node = Node::start_with(&setup());
    let login = login_packet(&node, "ALFA01", 1);
    for version in ["-tls1_2", "-tls1_3"] {
        let mut client = installed("openssl", "openssl")
            .args(["s_client", "-quiet", "-verify_return_error", version, "-CAfile", CERTIFICATE])
            .args(["-connect", &node.site.tls.to_string()])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let mut stdin = client.stdin.take().unwrap();
        stdin.write_all(&login).unwrap();
        let mut stdout = client.stdout.take().unwrap();
        let hears = thread::spawn(move || {
            // The login's acceptance, and the header of the day's first message.
            let mut bytes = [0; 33 + 3];
            stdout.read_exact(&mut bytes).map(|()| bytes)
        });
        eventually("the login is answered", || hears.is_finished());
        let bytes = hears.join().unwrap().unwrap();
        let accepted = soup::parse(&bytes, 1_000).unwrap();
        assert_matches!(accepted, Some((Packet::LoginAccepted(_), 33)));
        client.kill().unwrap();
        client.wait().unwrap();
    }
}

#[test]
fn sighup_gives_new_connections_a_new_certificate_and_ends_no_session() {
    let site = Site::new(&setup());
    let files = |folder: &str| {
        let folder = format!("{}/{folder}", env!("CARGO_MANIFEST_DIR"));
        format!(
            "[order_entry.tls]\ncertificate = '{folder}/certificate.pem'\nkey = '{folder}/key.pem'"
        )
    };
    // `login` does not trust this one.
    site.configure(&files("src/services/fix/tests/tls"));
    let node = Node::start_at(site);
    let mut beta = Broker::greeted(&node, "BETA01");
    node.site.configure(&files("tests/tls"));
    node.signal("HUP");
    eventually("the reload", || node.stat("node.reloads") == 1);
    login(&node, "ALFA01", 1).must_hear(&["system S"]);

    node.site.configure(&format!("order_entry.tls.key = '{CERTIFICATE}'"));
    node.signal("HUP");
    eventually("the refusal", || node.stat("node.reloads_refused") == 1);
    login(&node, "ALFA01", 1).must_hear(&["system S"]);
    beta.bids(100, "ACME", "25.00");
}

#[test]
fn a_node_without_a_valid_tls_key_does_not_start() {
    let site = Site::new(&setup());
    site.configure(&format!("order_entry.tls.key = '{CERTIFICATE}'"));
    must_say(&fails(&mut site.command()), &["certificate.pem: cannot read a PEM private key"]);
}
