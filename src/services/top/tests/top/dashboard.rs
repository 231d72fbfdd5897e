//! The dashboard for Grafana and the alerts for Prometheus ask for values that there are.

use std::collections::BTreeSet;
use std::fs;
use std::net::SocketAddr;
use std::path::Path;

use rialto::counters::Meanings;
use rialto_harness::{Port, Running, eventually, installed};
use rialto_top::metrics::Families;
use serde_json::Value;

use crate::{get, trade, with_metrics};

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../hwconfig/prometheus");

/// All queries of the dashboard, with Grafana's variables filled in.
fn queries() -> Vec<String> {
    fn collect(value: &Value, found: &mut Vec<String>) {
        match value {
            Value::Object(fields) => {
                if let Some(Value::String(query)) = fields.get("expr") {
                    let query = query.replace("$__rate_interval", "1m");
                    found.push(query.replace("$instance", ".*"));
                }
                fields.values().for_each(|value| collect(value, found));
            }
            Value::Array(values) => values.iter().for_each(|value| collect(value, found)),
            _ => {}
        }
    }
    let text = fs::read_to_string(Path::new(FOLDER).join("dashboard.json")).unwrap();
    let mut found = Vec::new();
    collect(&serde_json::from_str(&text).unwrap(), &mut found);
    found
}

/// The names of values in a text.
fn names_in(text: &str) -> BTreeSet<&str> {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    words.filter(|word| word.starts_with("rialto_")).collect()
}

#[test]
fn dashboard_and_alerts_use_names_that_are_served() {
    let names = Families::names(&Meanings::new());
    let alerts = fs::read_to_string(Path::new(FOLDER).join("alerts.yml")).unwrap();
    let alerts = alerts.lines().filter_map(|line| line.trim_start().strip_prefix("expr: "));
    let queries: Vec<_> = queries().into_iter().chain(alerts.map(str::to_owned)).collect();
    assert!(queries.len() > 25, "{} queries", queries.len());
    for query in &queries {
        let used = names_in(query);
        // Prometheus makes `up` itself.
        assert!(!used.is_empty() || query.contains(r#"up{job="rialto"}"#), "{query}");
        let unknown: Vec<_> =
            used.iter().filter(|name| !names.iter().any(|n| n == *name)).collect();
        assert!(unknown.is_empty(), "{query}: nobody serves {unknown:?}");
    }
}

#[test]
fn every_query_returns_data_of_a_running_node() {
    let mut command = installed("prometheus", "prometheus");
    let (venue, server) = with_metrics();
    let _stay = trade(&venue);
    let port = Port::claim();
    let address = port.address;
    let example = fs::read_to_string(Path::new(FOLDER).join("prometheus.yml")).unwrap();
    let config = example.replace("127.0.0.1:9464", &server.to_string());
    assert_ne!(config, example, "the example names the default address of rialto metrics");
    let config = config.replace("scrape_interval: 15s", "scrape_interval: 1s");
    fs::copy(Path::new(FOLDER).join("alerts.yml"), venue.folder.join("alerts.yml")).unwrap();
    fs::write(venue.folder.join("prometheus.yml"), config).unwrap();
    command.arg(format!("--web.listen-address={address}"));
    command.args(["--config.file=prometheus.yml", "--storage.tsdb.path=data"]);
    command.current_dir(&venue.folder);
    let log = venue.folder.join("prometheus.log");
    let _prometheus = Running::spawn(&mut command, &log).unwrap();
    eventually("Prometheus is ready", || get(address, "/-/ready").0 == 200);

    let names = get(server, "/metrics").1;
    let names = names_in(&names);
    let mut asked = 0;
    for query in queries() {
        // A node alone on kernel sockets has no values of a cluster or a network card.
        if !names_in(&query).is_subset(&names) {
            continue;
        }
        asked += 1;
        let path = format!("/api/v1/query?query={}", encoded(&query));
        eventually(&format!("data for {query}"), || {
            let (status, body) = get(address, &path);
            assert_eq!(status, 200, "{query}: {body}");
            let answer: Value = serde_json::from_str(&body).unwrap();
            !answer["data"]["result"].as_array().unwrap().is_empty()
        });
    }
    assert!(asked > 15, "only {asked} queries have names that this node serves");
    each_alert_of_health_fires_for_its_fault_alone(address);
}

/// Has Prometheus evaluate the alerts of health with given values in place of the metrics.
fn each_alert_of_health_fires_for_its_fault_alone(prometheus: SocketAddr) {
    // A metric, its value in a healthy cluster and with a fault, and the alert for that fault.
    let metrics = [
        ("health_can_trade", "1", "0", Some("CannotTrade")),
        ("health_day_open", "1", "0", None),
        ("health_can_fail_over", "1", "0", Some("NoFailover")),
        ("replica_quorum", "2", "1", None),
        ("health_checked_s", "time()", "time() - 300", Some("NodeHangs")),
        ("health_link_up", "1", "0", Some("NoLink")),
        ("network_link_up", "1", "0", None),
        ("network_link_devices_down", "0", "1", Some("NoStandbyLink")),
        ("health_disk_percent", "80", "81", Some("DiskFilling")),
        ("reader_stalled", "0", "1", Some("LogStalled")),
        ("health_disk_low", "0", "1", Some("DiskLow")),
        ("journal_write_max_ns", "2e6", "2e8", Some("DiskSlow")),
        ("journal_waiting_ns", "1e5", "3e9", Some("DiskSlow")),
        ("health_entry_refused", "0", "1", Some("EntryRefused")),
        ("health_lags", "0", "1", Some("NodeLags")),
        ("health_companions_failing", "0", "1", Some("CompanionFails")),
        ("replica_differing_settings", "0", "2", Some("SettingsDiffer")),
        (
            "health_certificate_expires_s",
            "time() + 4e6",
            "time() + 2e6",
            Some("CertificateExpires"),
        ),
        ("health_snapshots_missed", "0", "3", Some("SnapshotOverdue")),
        ("health_snapshot_age_s", "9e5", "0", None),
        ("health_archive_age_s", "9e4", "9e5", Some("ArchiveOld")),
        ("health_overdue_before_s", "0", "time() - 8e4", Some("ArchiveOld")),
        ("health_log_damage", "0", "2", Some("Damage")),
        ("health_archive_damage", "0", "2701020001", Some("Damage")),
        ("health_copies_damage", "0", "2701020001", Some("Damage")),
        ("health_log_repairs", "0", "1", Some("Repaired")),
        ("health_logs_scrubbed_s", "time() - 6e5", "time() - 7e5", Some("ScrubOld")),
        ("health_archive_scrubbed_s", "0", "time() - 7e5", Some("ScrubOld")),
        ("health_copies_scrubbed_s", "time() - 7e6", "time() - 8e6", Some("ScrubOld")),
        ("replica_clock_offset_ms", "2", "5000", Some("ClocksDiffer")),
        ("replica_small_packets_for", "0", "3", Some("PathMtu")),
        ("link_follower_multicast_lost", "0", "1", Some("MulticastLost")),
        ("replica_leader", "1", "0", Some("NoLeader")),
        ("health_unserved", "0", "2", Some("GatewayClosed")),
        ("gateway_missing_messages", "0", "100", Some("MessagesMissing")),
        ("up", "1", "0", Some("NodeDown")),
    ];
    let text = fs::read_to_string(Path::new(FOLDER).join("alerts.yml")).unwrap();
    let after = |key| text.lines().filter_map(move |line| line.trim_start().strip_prefix(key));
    for (faulty, _, _, expected) in metrics {
        let fires = |(_, rule): &(&str, &str)| {
            // On a busy machine a real scrape can time out.
            let rule = rule.replace(r#"up{job="rialto"}"#, "vector(1)");
            let query = metrics.iter().fold(rule, |query, &(name, good, bad, _)| {
                let value = if name == faulty { bad } else { good };
                let query = query.replace(
                    &format!("avg_over_time(rialto_{name}[1m])"),
                    &format!("vector({value})"),
                );
                [' ', ')'].iter().fold(query, |query, end| {
                    query.replace(&format!("rialto_{name}{end}"), &format!("vector({value}){end}"))
                })
            });
            names_in(&query).is_empty() && {
                let path = format!("/api/v1/query?query={}", encoded(&query));
                let answer: Value = serde_json::from_str(&get(prometheus, &path).1).unwrap();
                !answer["data"]["result"].as_array().unwrap().is_empty()
            }
        };
        let firing = after("- alert: Rialto").zip(after("expr: ")).filter(fires);
        let firing: Vec<_> = firing.map(|(alert, _)| alert).collect();
        assert_eq!(firing, expected.as_slice(), "{faulty}");
    }
}

/// A text as a part of an address.
fn encoded(text: &str) -> String {
    let encode = |byte: u8| match byte {
        b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'_' => char::from(byte).to_string(),
        _ => format!("%{byte:02X}"),
    };
    text.bytes().map(encode).collect()
}
