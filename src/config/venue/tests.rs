//! Tests of a venue's files.

use std::fs;

use super::*;
use crate::tests::MINIMAL;
use crate::{Config, ConfigError};

const CLUSTER: &str = r#"
    venue.address = "10.9.0.1"
    cluster.members = [
        { host = 1, address = "10.9.1.1:9200" },
        { host = 2, address = "10.9.1.2:9200" },
        { host = 3, address = "10.9.1.3:9200" },
    ]
"#;

fn host(id: u32) -> Host {
    Host { interface: Some("eth1".to_owned()), prefix: Some(25), ..Host::new(id, "/data".into()) }
}

fn parse(text: &str, host: &Host) -> Result<Config, ConfigError> {
    Config::parse_with_host(Path::new("node.toml"), text, host, None)
}

#[test]
fn a_lone_host_needs_one_line_and_serves_only_its_machine() {
    let config = parse("[venue]", &Host::new(1, "/data".into())).unwrap();
    assert_eq!(config.logs().directory, Path::new("/data/logs"));
    assert_eq!(config.control().cluster_key_file, Path::new("/data/control/cluster.key"));
    let venue = config.venue().unwrap();
    assert!(venue.listeners.iter().all(|at| at.ip().is_loopback() || at.ip().is_multicast()));
    assert_eq!(venue.leader(Endpoint::Desk).to_string(), "127.0.0.1:8090");
    assert_eq!(venue.applications.as_deref(), Some("/data/applications/applications.db"));
    assert!(venue.runs(Program::Fix) && !venue.runs(Program::Link));
}

#[test]
fn the_hosts_of_a_cluster_share_one_file_and_one_service_address() {
    let config = parse(CLUSTER, &host(2)).unwrap();
    assert_eq!(config.node().name, "rialto-2");
    let entry = &config.service().unwrap().order_entry;
    assert_eq!((entry.interface.as_deref(), entry.prefix), (Some("eth1"), 25));
    let venue = config.venue().unwrap();
    assert_eq!((&venue.lease, &venue.applications), (&None, &None));
    let said = [
        venue.public(Endpoint::OrderEntry),
        venue.public(Endpoint::Fix),
        venue.listen(Endpoint::Fix),
        venue.own_address(Endpoint::Api),
        venue.own_address(Endpoint::Admin),
        venue.leader(Endpoint::Admin),
        venue.listen(Endpoint::Cluster),
    ];
    assert_eq!(
        said.map(|at| at.to_string()).join(" "),
        "10.9.0.1:9001 10.9.0.1:9878 0.0.0.0:9878 127.0.0.1:8080 127.0.0.1:9002 127.0.0.1:9012 \
         10.9.1.2:9200"
    );
}

#[test]
fn the_venue_leases_its_address_if_order_entry_has_another() {
    let config = parse(&format!("{CLUSTER}order_entry.listen = '10.9.1.2:1'"), &host(2)).unwrap();
    assert_eq!(config.service().unwrap().order_entry.interface, None);
    let (interface, network) = config.venue().unwrap().lease.clone().unwrap();
    assert_eq!(
        format!("{interface} {} {}", network.address(), network.prefix()),
        "eth1 10.9.0.1 25"
    );
}

#[test]
fn hosts_on_one_machine_share_no_listener() {
    let text = format!("{}venue.port_base = 19000", CLUSTER.replace("10.9.", "127.9."));
    let mut all = Vec::new();
    for id in 1..=3 {
        let config = parse(&text, &Host::new(id, "/data".into())).unwrap();
        let venue = config.venue().unwrap();
        assert_eq!(venue.public(Endpoint::Api).to_string(), "127.9.0.1:19006");
        all.extend(venue.listeners.into_iter().filter(|at| *at.ip() == venue.host_address));
        all.extend(
            [Endpoint::Admin, Endpoint::ApiPrivate, Endpoint::Desk].map(|e| venue.leader(e)),
        );
    }
    all.sort();
    all.dedup();
    assert_eq!(all.len(), 3 * 10);
}

#[test]
fn the_file_of_hosts_replaces_the_members() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("node.toml");
    fs::write(&file, CLUSTER).unwrap();
    let said = Config::load(&file).unwrap_err().to_string();
    assert!(said.contains("host.toml is missing") && said.contains("rialto join"), "{said}");
    let host = Host { directory: folder.path().to_owned(), ..host(4) };
    fs::write(file.with_file_name(HOST_FILE), host.text()).unwrap();
    let said = Config::load(&file).unwrap_err().to_string();
    assert!(said.contains("node.id = 4: must be the host of one of"), "{said}");
    fs::create_dir_all(folder.path().join("control/hosts")).unwrap();
    let hosts = "version = 3\nmembers = [{ host = 1, address = '10.9.1.1:9200' },\n\
                 { host = 4, address = '10.9.1.4:9200' }]";
    fs::write(folder.path().join("control/hosts/hosts.toml"), hosts).unwrap();
    let config = Config::load(&file).unwrap();
    assert_eq!(config.cluster().unwrap().hosts(true), [1, 4]);
    assert_eq!(config.venue().unwrap().host_address.to_string(), "10.9.1.4");
}

#[test]
fn a_complete_file_becomes_a_venue_by_one_line() {
    let parse = |more: &str| Config::parse(Path::new("node.toml"), &format!("{MINIMAL}\n{more}"));
    let (before, after) = (parse("").unwrap(), parse("[venue]").unwrap());
    assert_eq!((before.service(), before.logs()), (after.service(), after.logs()));
    assert_eq!(after.venue().unwrap().state(Program::Fix), before.control().directory.join("fix"));
    for keys in ["[fix]", "[api]\nrate = 1", "[metrics]"] {
        let said = parse(keys).unwrap_err().to_string();
        assert!(said.contains("only for a venue"), "{said}");
    }
}

#[test]
fn errors_name_key_and_rule_and_no_password() {
    for (keys, expected) in [
        ("venue.applications = '/a/secret.db'", "must be postgres://USER@HOST/DATABASE in a"),
        ("venue.port_base = 65530", "venue.port_base = 65530: must be in"),
        ("venue.without = ['ftp']", "unknown variant `ftp`"),
        ("logs.directory = '/data'", "control.directory = /data/control: must not be in /data"),
        ("api.tls_key = 'k'", "api.tls_certificate = (missing): is needed with api.tls_key"),
        ("api.trusted_proxies = ['x']", "api.trusted_proxies = \"x\""),
        ("api.rat = 1", "line 8"),
        ("desk.listen = '10.9.1.1:1'", "must be a loopback address"),
        ("fix.session = [{ comp_id = '../a', port = 'A' }]", "fix.session[0].comp_id"),
        ("fix.session = [{ comp_id = 'A', port = 'A', version = '4.2' }]", "must be \"FIX.4.2\""),
        (
            "fix.session = [{ comp_id = 'A', port = 'A', cancel_on_disconnect = 'yes' }]",
            "\"port\", true or false",
        ),
        (
            "fix.session = [{ comp_id = 'A', port = 'a' }, { comp_id = 'B', port = 'A' }]",
            "fix.session[1].port = \"A\": another session has it",
        ),
    ] {
        let said = parse(&format!("{CLUSTER}{keys}"), &host(1)).unwrap_err().to_string();
        assert!(said.contains(expected) && !said.contains("secret"), "{said}");
    }
    let said = parse(&CLUSTER.replace("10.9.0.1", "10.9.1.3"), &host(1)).unwrap_err().to_string();
    assert!(said.contains("must not be the address of a host"), "{said}");
    let said = parse(CLUSTER, &Host::new(1, "/data".into())).unwrap_err().to_string();
    assert!(said.contains("set `interface` in host.toml"), "{said}");
}

#[test]
fn beside_a_dpdk_port_fix_serves_its_own_host_and_no_companion_reads_the_capture() {
    let text =
        "order_entry = { backend = 'dpdk', listen = '10.9.0.1:9001', allow = ['10.9.0.0/24'] }
        dpdk.device = 'net_ring0'
        fix.session = [{ comp_id = 'ALFA', port = 'ALFA01' }]
        [venue]";
    let lone = Host::new(1, "/data".into());
    let config = parse(text, &lone).unwrap();
    assert_eq!(config.venue().unwrap().fix.sessions[0].networks, ["10.9.0.0/24", "127.0.0.0/8"]);
    let said = parse(&format!("dpdk.capture.file = '/data/logs/port.pcap'\n{text}"), &lone);
    let said = said.unwrap_err().to_string();
    assert!(said.contains("dpdk.capture.file") && said.contains("all companions read"), "{said}");
}
