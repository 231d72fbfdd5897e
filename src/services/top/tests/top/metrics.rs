//! `rialto metrics` beside a real node.

use std::net::SocketAddr;
use std::process::Command;

use rialto::client::Credentials;
use rialto::config::venue::Endpoint;
use rialto::counters::{COUNTERS_FILE, CounterFile, CounterReader, Meanings};
use rialto::types::Nanos;
use rialto_harness::{Broker, Running, Venue, eventually};

use crate::{get, start, trade, with_metrics};

/// A separate server, which outlives its node, and its address.
fn separate(venue: &Venue, arguments: &[&str]) -> (SocketAddr, Running) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_rialto-metrics"));
    command.arg(venue.logs(1)).args(["--market", "--listen", "127.0.0.1:0"]).args(arguments);
    let process = venue.start_beside("metrics", &mut command);
    (process.address().unwrap(), process)
}

#[test]
fn every_counter_of_the_node_is_served_with_its_explanation() {
    let (venue, server) = with_metrics();
    let _stay = trade(&venue);
    let metrics = || get(server, "/metrics").1;
    let traded = "rialto_symbol_shares{symbol=\"ACME\"} 60";
    eventually("the trade is served", || metrics().lines().any(|line| line == traded));
    for line in [
        "# HELP rialto_engine_events_total events in the event log",
        "# TYPE rialto_engine_events_total counter",
        "# TYPE rialto_engine_resting_orders gauge",
        "rialto_up 1",
        "rialto_gateway_logins_total{gateway=\"order_entry\"} 2",
        "rialto_session_up{port=\"ALFA01\",firm=\"ALFA\"} 1",
    ] {
        eventually(line, || metrics().lines().any(|served| served == line));
    }
    let (counters, meanings) = (CounterReader::open(&venue.logs(1)).unwrap(), Meanings::new());
    let unexplained = counters.counters().filter(|(name, _)| meanings.of(name).is_none());
    assert_eq!(unexplained.collect::<Vec<_>>(), []);
    assert_eq!(get(server, "/").0, 404);
}

#[test]
fn the_counters_of_a_fix_gateway_are_served_too() {
    let venue = start();
    let state = venue.folder.join("fix");
    std::fs::create_dir_all(&state).unwrap();
    let (server, _process) = separate(&venue, &["--fix", state.to_str().unwrap()]);
    let is_served = |line: &str| get(server, "/metrics").1.lines().any(|served| served == line);
    assert!(is_served("rialto_fix_up 0"));
    let mut file = CounterFile::create(&state.join(COUNTERS_FILE), 1, Nanos(1)).unwrap();
    let mut block = file.block("fix", &["sessions", "in.order", "refused.symbol"]);
    assert!(block.is_due(Nanos(1)));
    for value in [3, 4, 5] {
        block.put(value);
    }
    for line in [
        "rialto_fix_up 1",
        "rialto_fix_sessions 3",
        "rialto_fix_in_message_total{message=\"order\"} 4",
        "rialto_fix_refused_reason_total{reason=\"symbol\"} 5",
    ] {
        assert!(is_served(line), "{line}");
    }
}

#[test]
fn the_counters_of_a_follower_have_its_host_as_their_label() {
    let mut venue = start();
    let (server, _process) = separate(&venue, &[]);
    venue.kill(1);
    let mut file = CounterFile::create(&venue.logs(1).join(COUNTERS_FILE), 1, Nanos(1)).unwrap();
    let mut used = file.block("link.follower.0", &["host", "naks"]);
    let _unused = file.block("link.follower.1", &["host", "naks"]);
    used.put(7);
    used.put(12);
    eventually("only the follower is served", || {
        let metrics = get(server, "/metrics").1;
        let naks = metrics.lines().filter(|line| line.starts_with("rialto_link_follower_naks"));
        naks.eq(["rialto_link_follower_naks_total{follower=\"7\"} 12"])
    });
}

#[test]
fn a_node_is_healthy_and_ready_until_it_is_gone() {
    let mut venue = start();
    let (server, _process) = separate(&venue, &[]);
    let ask = |path| get(server, path);
    assert_eq!(ask("/healthz"), (200, "the node runs\n".to_owned()));
    assert_eq!(ask("/readyz"), (200, "the node does its part\n".to_owned()));
    venue.kill(1);
    let gone = (503, "the node does not run\n".to_owned());
    eventually("the end of the node is noticed", || ask("/readyz") == gone);
    assert_eq!(ask("/healthz"), gone);
    assert!(ask("/metrics").1.lines().any(|line| line == "rialto_up 0"));
}

#[test]
fn a_broker_that_is_ahead_of_the_session_is_named_and_the_node_stays_ready() {
    let (venue, server) = with_metrics();
    let session = venue.broker("ALFA01").client.session();
    let credentials = Credentials::new("ALFA01", &venue.secret("ALFA01")).unwrap();
    let address = venue.address(1, Endpoint::OrderEntry);
    assert!(Broker::login_to(address, credentials, session, 102).is_err());
    let named = "rialto_gateway_missing_messages{gateway=\"order_entry\",port=\"ALFA01\"} 100";
    eventually("the port is named", || get(server, "/metrics").1.lines().any(|it| it == named));
    eventually("the node is ready", || get(server, "/readyz").0 == 200);
}
