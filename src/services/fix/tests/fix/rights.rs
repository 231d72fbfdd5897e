//! The right to be logged on: secrets that are replaced, reloads, and the operator's command.

use std::fs;

use rialto_harness::{eventually, fails, must_say, prints};

use crate::Broker;
use crate::site::{FixVenue, SESSIONS, session};

/// Whether a Logon with this password gets any answer.
fn is_answered(site: &FixVenue, comp_id: &str, password: &str) -> bool {
    let mut broker = Broker::connect(site.address, "FIX.4.4", comp_id);
    let fields = [(98, "0"), (108, "30"), (141, "Y"), (554, password)];
    broker.try_send(broker.write("A", 1, &rialto_harness::fix::now(), &fields).as_bytes());
    broker.hear().is_some()
}

/// Gives a port a new secret, and returns it.
fn replace_secret(site: &FixVenue, port: &str) -> String {
    let file = site.venue.path(&format!("new-{port}"));
    site.venue.operate(&["secret", port, "--new-secrets", &file]);
    rialto_harness::secret(file.as_ref(), port).unwrap()
}

#[test]
fn a_replaced_secret_ends_its_session_and_only_the_new_one_logs_on() {
    replaces_secrets(FixVenue::new());
    replaces_secrets(FixVenue::separate());
}

fn replaces_secrets(mut site: FixVenue) {
    let (mut trader, mut copies, mut other) = (site.alfa(), site.copies(), site.alfa50());
    let [new, new_copies] = ["ALFA01", "ALFACC"].map(|port| replace_secret(&site, port));
    trader.is_logged_out("secret was replaced");
    copies.is_logged_out("secret was replaced");
    other.is_alive();
    // However often the old one is tried, the node does not back off from the new one.
    for _ in 0..5 {
        assert!(!is_answered(&site, "ALFA", &site.secret("ALFA01")));
        assert!(!is_answered(&site, "COPIES", &site.secret("ALFACC")));
    }
    let mut trader = trader.come_back(site.address, &new.to_lowercase());
    let mut copies = copies.come_back(site.address, &new_copies);
    trader.enter("a", "1", "1", "24.00");
    assert_eq!(trader.receive().all([150, 11]), ["0", "a"]);
    assert_eq!(copies.receive().all([150, 11]), ["0", "a"]);

    // A separate gateway's secrets file still has the old one.
    site.restart_gateway();
    assert!(!is_answered(&site, "ALFA", &site.secret("ALFA01")));
    let mut trader = trader.come_back(site.address, &new);
    trader.enter("b", "1", "1", "24.00");
    assert_eq!(trader.receive().all([150, 11]), ["0", "b"]);
    assert!(![new, site.secret("ALFA01")].iter().any(|secret| site.log().contains(secret)));
}

#[test]
fn the_gateway_needs_no_secrets_file() {
    let mut site = FixVenue::separate();
    site.kill_gateway();
    site.start_gateway_by(&mut site.serve_command());
    assert!(!is_answered(&site, "ALFA", "WRONG"));
    let mut broker = site.alfa();
    broker.enter("a", "1", "1", "24.00");
    assert_eq!(broker.receive().all([150, 11]), ["0", "a"]);

    // Without a node, only a password that it has confirmed is accepted.
    broker.send("5", &[]);
    while broker.hear().is_some() {}
    site.venue.stop(1);
    assert!(!is_answered(&site, "COPIES", &site.secret("ALFACC")));
    eventually("the reason is logged", || site.log().contains("the node cannot verify"));
    assert!(is_answered(&site, "ALFA", &site.secret("ALFA01")));
    site.gateway().stop();
}

#[test]
fn a_bad_sessions_file_changes_nothing_and_starts_no_gateway() {
    let mut site = FixVenue::separate();
    let (mut alfa, mut alfa50) = (site.alfa(), site.alfa50());
    let beta = session("BETA", "BETA01");
    for (file, why) in [
        (format!("{beta}[[session"), "line 6"),
        (beta.clone() + &session("ALFA", "ALFA03"), "cannot change"),
        (beta.clone() + "cancel_on_disconnect = true", "disconnect = \"cancel\""),
    ] {
        must_say(&site.reload(&file), &["fix.toml", why, "the sessions stay as they were"]);
        assert!(!is_answered(&site, "BETA", &site.secret("BETA01")));
        alfa.is_alive();
        alfa50.is_alive();
    }

    // A port that keeps its orders cannot honor the key.
    site.kill_gateway();
    let keeping = session("BETA", "BETA01") + "cancel_on_disconnect = true";
    fs::write(site.venue.path("fix.toml"), keeping).unwrap();
    must_say(&fails(&mut site.serve_command()), &["session BETA", "disconnect = \"cancel\""]);
}

#[test]
fn a_reload_adds_changes_and_removes_sessions() {
    let (site, beta) = (FixVenue::new(), session("BETA", "BETA01"));
    let (mut alfa, mut alfa50) = (site.alfa(), site.alfa50());
    let log = site.reload(&format!("{SESSIONS}{}", session("TYPO", "NOPE")));
    must_say(&log, &["TYPO: the market has no port NOPE"]);

    // A firm of which the gateway knew nothing.
    site.reload(&format!("{SESSIONS}{beta}"));
    let mut seller = Broker::log_on(site.address, "FIX.4.4", "BETA", &site.secret("BETA01"));
    seller.enter("s", "2", "10", "25.00");
    assert_eq!(seller.receive().all([150, 11]), ["0", "s"]);
    alfa.enter("b", "1", "4", "25.00");
    assert_eq!([alfa.receive(), alfa.receive()][1].all([150, 32]), ["F", "4"]);
    assert_eq!(seller.receive().all([150, 32]), ["F", "4"]);

    // ALFA has to come from elsewhere, and BETA goes.
    site.reload(&SESSIONS.replacen("127.0.0.1", "192.0.2.1", 1));
    alfa.is_logged_out("allowlist");
    seller.is_logged_out("removed");
    assert!(!is_answered(&site, "ALFA", &site.secret("ALFA01")));
    assert!(!is_answered(&site, "BETA", &site.secret("BETA01")));
    alfa50.enter("c", "1", "6", "25.00");
    assert_eq!([alfa50.receive(), alfa50.receive()][1].all([150, 32]), ["F", "6"]);

    // A session that returns continues its numbers, and gets what it has missed.
    site.reload(&format!("{SESSIONS}{beta}"));
    let mut seller = seller.come_back(site.address, &site.secret("BETA01"));
    assert_eq!(seller.receive().all([150, 32, 39, 97]), ["F", "6", "2", ""]);
    seller.is_alive();
}

#[test]
fn an_operator_logs_a_broker_out() {
    let mut site = FixVenue::new();
    let logout = |comp_id| site.venue.command(1, &["fix", "logout", comp_id]);
    let (mut broker, mut other) = (site.alfa(), site.alfa50());
    assert_eq!(prints(&mut logout("ALFA")), "ALFA is logged out\n");
    broker.is_logged_out("by the exchange");
    other.is_alive();
    must_say(&fails(&mut logout("ALFA")), &["ALFA is not logged on"]);
    must_say(&fails(&mut logout("NOBODY")), &["no session \"NOBODY\""]);
    let mut late = logout("ALFA");
    site.venue.stop(1);
    other.is_logged_out("shutting down");
    must_say(&fails(late.args(["--state", &site.venue.path("fix")])), &["is a gateway running"]);
}

#[test]
fn cancel_on_disconnect_cancels_only_for_the_sessions_that_ask_for_it() {
    let site = FixVenue::new();
    let plain = format!("{SESSIONS}{}", session("QUICK", "ALFA03"));
    site.reload(&plain);
    let secret = site.secret("ALFA03");
    let mut broker = Broker::log_on(site.address, "FIX.4.4", "QUICK", &secret);
    broker.enter("rests", "1", "1", "24.00");
    assert_eq!(broker.receive().get(150), "0");
    let await_gauges = |site: &FixVenue, gauges| {
        let names = ["fix.sessions", "fix.ports_up"];
        eventually("the gateway notices", || names.map(|name| site.counters()[name]) == gauges);
    };
    await_gauges(&site, [1, 1]);
    let numbers = (broker.next, broker.expected);
    drop(broker);
    // The port stays logged in.
    await_gauges(&site, [0, 1]);
    let mut broker = Broker::connect(site.address, "FIX.4.4", "QUICK");
    (broker.next, broker.expected) = numbers;
    broker.send_logon(&secret, &[]);
    assert_eq!(broker.receive().get(35), "A");
    let mut copies = site.copies();
    assert_eq!(copies.receive().all([150, 11]), ["0", "rests"]);

    site.reload(&format!("{plain}cancel_on_disconnect = true"));
    broker.send("H", &[(11, "rests"), (55, "ACME"), (54, "1")]);
    assert_eq!(broker.receive().all([150, 39]), ["I", "0"]);
    drop(broker);
    assert_eq!(copies.receive().all([150, 11]), ["4", "rests"]);
    let mut broker = Broker::log_on(site.address, "FIX.4.4", "QUICK", &secret);
    assert_eq!(broker.receive().all([150, 11]), ["4", "rests"]);
    broker.enter("again", "1", "1", "24.00");
    assert_eq!(broker.receive().all([150, 11]), ["0", "again"]);
}
