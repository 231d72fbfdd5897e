//! Tests the keys of `[cluster]` that choose the path of replication.

use super::*;

const CLUSTER: &str = r#"
    [cluster]
    members = [
        { host = 1, address = "10.9.1.1:9200" },
        { host = 2, address = "10.9.1.2:9200" },
        { host = 3, address = "10.9.1.3:9200" },
    ]
"#;

fn path(keys: &str) -> Replication {
    parse(&format!("{MINIMAL}\n{CLUSTER}\n{keys}")).unwrap().replication().clone()
}

#[track_caller]
fn refuses(keys: &str, words: &str) {
    let said = error_with(&format!("{CLUSTER}\n{keys}"));
    assert!(said.starts_with(&format!("node.toml: {words}")), "{said}");
}

#[test]
fn a_group_is_a_multicast_address_of_its_own() {
    assert_eq!((path("").group, path("").port), (None, None));
    let with_group = path("group = '239.9.8.2:9300'\nttl = 4");
    assert_eq!((with_group.group, with_group.ttl), ("239.9.8.2:9300".parse().ok(), 4));
    for wrong in ["10.9.8.1:9300", "239.9.8.1:0", "224.0.0.5:9300"] {
        refuses(
            &format!("group = '{wrong}'"),
            &format!("cluster.group = {wrong}: must be a multi"),
        );
    }
    refuses("group = '239.9.8.1'", "cluster.group = \"239.9.8.1\": must be a multicast");
    refuses("group = '239.9.9.9:1'", "cluster.group = 239.9.9.9:1: must have another address");
    refuses("ttl = 2", "cluster.ttl = 2: is only for cluster.group");
    refuses("group = '239.9.8.1:1'\nttl = 0", "cluster.ttl = 0: must be at least 1");
    let keys = "transport = 'aeron'\naeron.control_port = 1\ngroup = '239.9.8.1:1'";
    refuses(keys, "cluster.group = \"239.9.8.1:1\": is for transport = \"udp\"");
}

#[test]
fn no_line_of_the_feed_shares_an_address_with_replication() {
    let lines = "[recovery]\nsecond_line = '239.9.9.22:9100'\naeron.group = '239.9.9.11:9100'";
    let aeron = "transport = 'aeron'\naeron.group";
    for (key, group, line) in [
        ("group", "239.9.9.11:9300", "recovery.aeron.group"),
        ("group", "239.9.9.12:9100", "recovery.aeron.group"),
        ("group", "239.9.9.22:9300", "recovery.second_line"),
        (aeron, "239.9.9.9:9100", "feed.group"),
        (aeron, "239.9.9.11:9300", "recovery.aeron.group"),
        (aeron, "239.9.9.21:9100", "recovery.second_line"),
    ] {
        let name = key.lines().last().unwrap();
        let said = format!("cluster.{name} = {group}: must have another address than {line},");
        refuses(&format!("{key} = '{group}'\n{lines}"), &said);
    }
    assert_eq!(path(&format!("{aeron} = '239.9.9.9:9300'\n{lines}")).ttl, 1);
    assert!(path(&format!("group = '239.9.9.13:9100'\n{lines}")).group.is_some());
}

#[test]
fn a_network_gives_each_host_an_address_with_its_host_bits() {
    let member = "10.9.1.3:9200".parse().unwrap();
    for (keys, address) in [
        ("", "10.9.1.3:9200"),
        ("network = '10.9.2.0/24'", "10.9.2.3:9200"),
        ("network = '172.16.0.0/16'", "172.16.1.3:9200"),
    ] {
        assert_eq!(path(keys).address_of(member).to_string(), address);
    }
    refuses("network = '10.9.2.1/24'", "cluster.network = \"10.9.2.1/24\": must have no address");
    refuses("network = '10.9.2.0/30'", "cluster.network = 10.9.2.0/30: gives host 3 the address");
    refuses(
        "network = '10.9.2.0/24'\nlearners = [{ host = 9, address = '10.9.7.2:9200' }]",
        "cluster.network = 10.9.2.0/24: gives hosts 2 and 9 the same address 10.9.2.2:9200",
    );
}

#[test]
fn a_second_port_must_reach_every_host() {
    let port = path("dpdk.device = '03:00.1'").port.unwrap();
    assert_eq!((port.dpdk.device.as_str(), port.prefix, port.gateway), ("0000:03:00.1", 24, None));
    let far = "dpdk.device = 'net_ring1'\nlearners = [{ host = 9, address = '10.9.7.9:9200' }]";
    refuses(far, "cluster.dpdk.prefix = 24: host 9 at 10.9.7.9 is outside of 10.9.1.0/24");
    assert!(path(&format!("{far}\ndpdk.gateway = '10.9.1.254'")).port.is_some());
    assert_eq!(path(&format!("{far}\nnetwork = '10.8.0.0/16'")).port.unwrap().prefix, 16);
    refuses(&format!("{far}\ndpdk.gateway = '10.9.7.1'"), "cluster.dpdk.gateway = 10.9.7.1: must");
    refuses(&far.replace("10.9.7.9:9200", "10.9.1.1:1"), "the address of host 9 = 10.9.1.1: with");
    refuses("dpdk.device = 'eth1'", "cluster.dpdk.device = \"eth1\": must be a virtual device");
    refuses("dpdk.device = 'net_ring1'\nmtu = 9000", "cluster.mtu = 9000: must be at most 1500");
}

#[test]
fn the_second_port_is_not_the_brokers_and_shares_their_eal() {
    let node = MINIMAL.replace("\"kernel\"", "\"dpdk\"").replace("127.0.0.1:0", "10.9.0.1:9001");
    let error = |keys: &str| parse(&format!("{node}\n{CLUSTER}\n{keys}")).unwrap_err().to_string();
    let said = error("dpdk.device = 'net_af_packet0,iface=other'");
    assert!(said.contains("must be another device than dpdk.device"), "{said}");
    let said = error("dpdk = { device = 'net_ring1', eal_args = ['--no-pci'] }");
    assert!(said.ends_with("put its arguments into dpdk.eal_args"), "{said}");
}

#[test]
fn a_venue_needs_a_network_for_the_second_port_and_a_host_may_have_another_card() {
    let mut host = venue::Host::new(2, "/data".into());
    let parse = |host: &venue::Host, keys: &str| {
        let text = format!("[venue]\n{CLUSTER}\n{keys}");
        Config::parse_with_host(Path::new("node.toml"), &text, host, None)
            .map_err(|it| it.to_string())
    };
    let said = parse(&host, "dpdk.device = '03:00.1'").unwrap_err();
    assert!(said.contains("cluster.network = (missing): a venue with [cluster.dpdk]"), "{said}");
    host.cluster_device = Some("81:00.0".to_owned());
    let config = parse(&host, "dpdk.device = '03:00.1'\nnetwork = '10.9.2.0/24'").unwrap();
    assert_eq!(config.replication().port.as_ref().unwrap().dpdk.device, "0000:81:00.0");
    let said = parse(&host, "").unwrap_err();
    assert!(said.starts_with("host.toml: cluster_device = 81:00.0: needs the table"), "{said}");
}
