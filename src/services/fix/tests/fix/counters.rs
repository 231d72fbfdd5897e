//! The operators' view of the gateway: its counters, its errors, and its log as JSON.

use std::collections::HashMap;

use rialto::counters::logged_errors;
use rialto_harness::eventually;
use serde_json::Value;

use crate::Broker;
use crate::site::FixVenue;

#[test]
fn messages_refusals_and_sessions_are_counted_and_logged_as_json() {
    let mut site = FixVenue::separate();
    site.kill_gateway();
    std::fs::remove_file(site.venue.folder.join("fix.log")).unwrap();
    let options = ["--log-format", "json", "--secrets"];
    site.start_gateway_by(site.serve_command().args(options).arg(site.venue.secrets()));
    let mut broker = site.alfa();
    for id in ["a", "b", "a"] {
        broker.enter(id, "1", "1", "24.00");
        broker.receive();
    }
    // A number is left out, and asked for.
    broker.next += 1;
    broker.enter("c", "1", "1", "24.00");
    assert_eq!(broker.receive().get(35), "2");
    let mut stranger = Broker::connect(site.address, "FIXT.1.1", "ALFA50");
    stranger.send_logon("WRONG", &[(141, "Y")]);
    assert_eq!(stranger.hear(), None);

    let mut counters = HashMap::new();
    eventually("everything is counted", || {
        counters = site.counters();
        counters["fix.refused_logons"] == 1 && counters["fix.latency.order_p50_ns"] > 0
    });
    for (name, value) in [
        ("sessions", 1),
        // ALFA50's broker has not logged on.
        ("ports_up", 1),
        // Those of the drop copy, which nobody has asked for yet.
        ("waiting_reports", 2),
        ("logons", 1),
        ("wrong_passwords", 1),
        ("gaps", 1),
        ("in.order", 3),
        ("out.execution", 3),
        ("refused.duplicate", 1),
    ] {
        assert_eq!(counters[&format!("fix.{name}")], value, "{name}: {counters:?}");
    }
    eventually("the refusal is logged", || site.log().contains("wrong Password(554)"));
    let lines: Vec<Value> =
        site.log().lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let refusal = |line: &&Value| line["message"].to_string().contains("wrong Password(554)");
    assert_eq!(lines.iter().find(refusal).unwrap()["level"], "WARN");
    eventually("the error is listed", || {
        logged_errors(&site.venue.directory(1).join("fix"))
            .iter()
            .any(|error| error.message.contains("wrong Password(554)"))
    });
}
