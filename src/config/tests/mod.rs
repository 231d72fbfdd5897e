//! Tests each rule of `node.toml` by the text of its error.

mod cluster;
mod replication;

use std::time::Duration;

use rialto_runtime::agent::Idle;

use super::*;

pub(crate) const EXAMPLE: &str = include_str!("../../../hwconfig/demo.toml");

pub(crate) const MINIMAL: &str = r#"
    [node]
    id = 1
    name = "n"
    [logs]
    directory = "logs"
    [control]
    directory = "control"
    [order_entry]
    backend = "kernel"
    listen = "127.0.0.1:0"
    allow = ["127.0.0.0/8"]
    [feed]
    group = "239.9.9.9:9100"
"#;

fn parse(text: &str) -> Result<Config, ConfigError> {
    Config::parse(Path::new("node.toml"), text)
}

/// The error of the minimal file with `from` replaced by `to`.
fn error_of(from: &str, to: &str) -> String {
    assert!(MINIMAL.contains(from), "{from}");
    parse(&MINIMAL.replace(from, to)).unwrap_err().to_string()
}

fn error_with(table: &str) -> String {
    parse(&format!("{MINIMAL}\n{table}")).unwrap_err().to_string()
}

#[test]
fn a_minimal_file_gets_the_defaults() {
    let config = parse(MINIMAL).unwrap();
    assert_eq!(config.logs().durability, Durability::Disk);
    assert_eq!(config.control().cluster_key_file, Path::new("control/cluster.key"));
    assert_eq!(config.service().unwrap().admin.listen.to_string(), "127.0.0.1:9002");
    assert_eq!(
        config.placement().threads,
        placement::default(&placement::stages(config.service()))
    );
    assert_eq!(config.placement().idle, Idle::BackOff { sleep: Duration::from_micros(50) });
    assert_eq!(config.service().unwrap().dpdk.driver(), "net_af_packet");
    let prefaults = |tables: &str| parse(&format!("{MINIMAL}\n{tables}")).unwrap().prefaults();
    let spins = "[placement]\nidle = \"spin\"\n";
    assert_eq!(["", spins].map(prefaults), [false, true]);
    assert!(!prefaults(&format!("{spins}[capacity]\nprefault = false")));
}

#[test]
fn the_example_file_contains_the_defaults() {
    let example = parse(EXAMPLE).unwrap();
    let minimal = parse(MINIMAL).unwrap();
    assert_eq!(example.placement(), minimal.placement());
    assert_eq!(example.capacity(), minimal.capacity());
    assert_eq!(example.snapshots().every_commands, minimal.snapshots().every_commands);
    assert_eq!(example.retention(), minimal.retention());
    let (theirs, ours) = (example.service().unwrap(), minimal.service().unwrap());
    assert_eq!(theirs.order_entry.backend, Backend::Dpdk);
    assert_eq!((&theirs.dpdk, &theirs.feed, &theirs.admin), (&ours.dpdk, &ours.feed, &ours.admin));
    for entry in [&theirs.order_entry, &ours.order_entry] {
        assert_eq!(entry.messages_per_second_max, 50_000);
        assert_eq!(entry.frames_per_second_per_source_max, 200_000);
    }
    assert_eq!(ours.order_entry.access_file, None);
    let segments = [&example, &minimal].map(|config| config.logs().event_segment_bytes >> 20);
    assert_eq!(segments, [8, 64], "set in the example, and the default");
}

#[test]
fn order_entry_is_placed_once_for_each_shard() {
    let sharded = |placement: &str| {
        let text = MINIMAL.replace("listen =", "shards = 2\nlisten =").replace(":0\"", ":9001\"");
        parse(&format!("{text}\n{placement}"))
    };
    let all = [placement::stages(parse(MINIMAL).unwrap().service()), vec![Stage::OrderEntry]];
    let all = all.concat();
    let placed = |config: Config| {
        let threads = config.placement().threads.iter();
        let mut stages: Vec<_> = threads.flat_map(|thread| thread.stages.clone()).collect();
        stages.sort_unstable();
        stages
    };
    let sorted = |mut stages: Vec<Stage>| {
        stages.sort_unstable();
        stages
    };
    let apart = "[placement]\nthreads = [{ core = 0, agents = [\"order_entry\"] },\
                 { core = 1, agents = [\"order_entry\"] },\
                 { core = 2, agents = [\"sequencer\", \"engine\", \"market_data\", \"admin\"] }]";
    for placement in ["", apart] {
        assert_eq!(placed(sharded(placement).unwrap()), sorted(all.clone()));
    }
    let thrice = apart.replace("[\"sequencer\"", "[\"order_entry\", \"sequencer\"");
    assert_eq!(
        sharded(&thrice).unwrap_err().to_string(),
        "node.toml: placement.threads[2].agents = [order_entry, sequencer, engine, market_data, \
         admin]: order_entry is placed more than 2 times, once for each shard"
    );
    assert_eq!(
        error_of("listen =", "shards = 9\nlisten ="),
        "node.toml: order_entry.shards = 9: must be in 1..=8"
    );
    assert_eq!(
        error_of("listen =", "shards = 2\nlisten ="),
        "node.toml: order_entry.listen = 127.0.0.1:0: must be a specific port, because all shards \
         share it"
    );
}

const TLS: &str =
    "[order_entry.tls]\nlisten = \"0.0.0.0:9443\"\ncertificate = \"c.pem\"\nkey = \"k.pem\"";

#[test]
fn order_entry_over_tls_has_its_own_thread() {
    let config = parse(&format!("{MINIMAL}\n{TLS}")).unwrap();
    let tls = config.service().unwrap().order_entry.tls.clone().unwrap();
    assert_eq!((tls.connections_max, tls.connections_per_source_max), (1_024, 256));
    let threads = &config.placement().threads;
    assert_eq!(threads.len(), 2);
    assert_eq!(threads[1].stages, [Stage::OrderEntryTls]);

    let placed = |threads: &str| error_with(&format!("{TLS}\n[placement]\nthreads = [{threads}]"));
    let said = placed("{ agents = [\"order_entry\", \"order_entry_tls\"] }");
    assert!(said.contains("TLS handshakes would delay orders"), "{said}");
    let all = "\"order_entry\", \"sequencer\", \"engine\", \"market_data\", \"admin\"";
    let said = placed(&format!("{{ agents = [{all}] }}"));
    assert!(said.contains("must place each agent once: order_entry, order_entry_tls"), "{said}");
    let text = TLS.replace("9443", "9001");
    let said = parse(&format!("{MINIMAL}\n{text}").replace("1:0", "1:9001")).unwrap_err();
    assert_eq!(
        said.to_string(),
        "node.toml: order_entry.tls.listen = 0.0.0.0:9001: must not use the port of \
         order_entry.listen"
    );
    let said = error_with(&TLS.replace("c.pem", ""));
    assert_eq!(said, "node.toml: order_entry.tls.certificate = \"\": must be a path");
}

#[test]
fn a_dpdk_port_has_queues_and_buffers_for_each_shard() {
    let text = EXAMPLE.replace("shards = 1 ", "shards = 4 ").replace("mbufs = 8191 ", "# ");
    let text = text.replace(
        "{ agents = [\"order_entry\"",
        "{ agents = [\"order_entry\", \
        \"order_entry\", \"order_entry\", \"order_entry\"",
    );
    let config = parse(&text).unwrap();
    let port = &config.service().unwrap().dpdk;
    assert_eq!((port.queues, port.mbufs), (4, 16_383));
    assert_eq!(port.device, "net_af_packet0,iface=rialto0,qpairs=4");
}

#[test]
fn errors_name_unknown_and_missing_keys() {
    let error = error_of("id = 1", "id = 1\n    cores = 4");
    assert!(error.starts_with("node.toml: ") && error.contains("unknown field `cores`"), "{error}");
    let error = error_of("id = 1", "");
    assert!(error.contains("missing field `id`"), "{error}");
    let error = error_of("id = 1", "id = \"one\"");
    assert!(error.contains("invalid type"), "{error}");
}

#[test]
fn an_error_names_a_missing_file() {
    let error = Config::load(Path::new("/nowhere/node.toml")).unwrap_err().to_string();
    assert!(error.starts_with("/nowhere/node.toml: cannot be read: No such file"), "{error}");
}

#[test]
fn each_rule_names_file_key_value_and_rule() {
    let logs = "directory = \"logs\"";
    let cases = [
        ("id = 1", "id = 0", "node.id = 0: must be at least 1"),
        ("name = \"n\"", "name = \"\"", "node.name = \"\": must be printable ASCII without spaces"),
        (logs, "directory = \"\"", "logs.directory = \"\": must be a path"),
        (
            logs,
            "directory = \"logs\"\ncommand_segment_mib = 100",
            "logs.command_segment_mib = 100: must be a power of two in 1..=4096",
        ),
        (
            logs,
            "directory = \"logs\"\nevent_segment_mib = 8192",
            "logs.event_segment_mib = 8192: must be a power of two in 1..=4096",
        ),
        (
            logs,
            "directory = \"logs\"\ndurability = \"both\"",
            "logs.durability = \"both\": must be \"memory\" or \"disk\"",
        ),
        (
            "directory = \"control\"",
            "directory = \"/dev/shm/x\"",
            "control.directory = /dev/shm/x: must be on a persistent file system, because a term \
             must never be used twice",
        ),
        (
            "backend = \"kernel\"",
            "backend = \"udp\"",
            "order_entry.backend = \"udp\": must be \"dpdk\" or \"kernel\"",
        ),
        (
            "\"127.0.0.1:0\"",
            "\"localhost\"",
            "order_entry.listen = \"localhost\": must be an IPv4 address and a port, such as \
             10.9.0.1:9001",
        ),
        (
            "\"127.0.0.1:0\"",
            "\"239.1.1.1:1\"",
            "order_entry.listen = 239.1.1.1:1: must be a unicast address",
        ),
        (
            "[feed]",
            "ufo_port = 0\n[feed]",
            "order_entry.ufo_port = 0: must be a UDP port in 1..=65535; remove the key to disable \
             UFO",
        ),
        (
            "[feed]",
            "prefix = 33\n[feed]",
            "order_entry.prefix = 33: must be in 0..=32, the length of the network mask",
        ),
        (
            "[feed]",
            "gateway = \"10.9.0.1\"\n[feed]",
            "order_entry.gateway = 10.9.0.1: must lie in 127.0.0.0/24, the network of listen and \
             prefix",
        ),
        (
            "[feed]",
            "connections_max = 0\n[feed]",
            "order_entry.connections_max = 0: must be in 1..=65536",
        ),
        (
            "[feed]",
            "messages_per_second_max = 99\n[feed]",
            "order_entry.messages_per_second_max = 99: must be in 100..=1000000",
        ),
        (
            "[feed]",
            "neighbours = { \"127.0.0.2\" = \"02:00:00:00:00:02\" }\n[feed]",
            "order_entry.neighbours = {\"127.0.0.2\": \"02:00:00:00:00:02\"}: is only for DPDK; \
             with kernel sockets use `ip neighbour replace`",
        ),
        (
            "[\"127.0.0.0/8\"]",
            "[]",
            "order_entry.allow = []: must list at least one network that may connect; 0.0.0.0/0 \
             allows everyone",
        ),
        (
            "[\"127.0.0.0/8\"]",
            "[\"10.0.0.1\", \"ten\"]",
            "order_entry.allow[1] = \"ten\": must be a network such as 10.9.0.0/24, or a single \
             address",
        ),
        (
            "\"239.9.9.9:9100\"",
            "\"10.9.9.9:9100\"",
            "feed.group = 10.9.9.9:9100: must be a multicast address and a port, such as \
             239.9.9.9:9100",
        ),
        (
            "group = \"239.9.9.9:9100\"",
            "group = \"239.9.9.9:9100\"\nttl = 0",
            "feed.ttl = 0: must be at least 1",
        ),
        (
            "group = \"239.9.9.9:9100\"",
            "group = \"239.9.9.9:9100\"\nprice_decimals = 9",
            "feed.price_decimals = 9: must be at most 8",
        ),
    ];
    for (from, to, expected) in cases {
        assert_eq!(error_of(from, to), format!("node.toml: {expected}"));
    }
}

#[test]
fn a_dpdk_node_needs_a_specific_address() {
    let text = MINIMAL.replace("\"kernel\"", "\"dpdk\"");
    assert_eq!(
        parse(&text).unwrap_err().to_string(),
        "node.toml: order_entry.listen = 127.0.0.1:0: must be a specific address and port, because \
         with DPDK the node owns them"
    );
}

#[test]
fn a_dpdk_node_accepts_ethernet_addresses_of_local_hosts() {
    let dpdk = MINIMAL.replace("\"kernel\"", "\"dpdk\"").replace("127.0.0.1:0", "10.9.0.1:9001");
    let with = |host: &str, mac: &str| {
        let neighbours = format!("neighbours = {{ \"{host}\" = \"{mac}\" }}\n[feed]");
        parse(&dpdk.replace("[feed]", &neighbours))
    };
    let config = with("10.9.0.7", "02:00:00:00:00:07").unwrap();
    let expected = (Ipv4Addr::new(10, 9, 0, 7), MacAddress([2, 0, 0, 0, 0, 7]));
    assert_eq!(config.service().unwrap().order_entry.neighbours, [expected]);
    for (host, mac, expected) in [
        ("10.8.0.7", "02:00:00:00:00:07", "must be for an address in 10.9.0.0/24"),
        ("broker", "02:00:00:00:00:07", "must be for an address in 10.9.0.0/24"),
        (
            "10.9.0.7",
            "01:00:5e:00:00:07",
            "must be an interface's Ethernet address, such as 02:00:00:00:00:01",
        ),
    ] {
        let error = with(host, mac).unwrap_err().to_string();
        assert_eq!(
            error,
            format!("node.toml: order_entry.neighbours.\"{host}\" = \"{mac}\": {expected}")
        );
    }
}

#[test]
fn optional_tables_are_checked() {
    let cases = [
        (
            "[admin]\nlisten = \"10.9.0.1:9002\"",
            "admin.listen = 10.9.0.1:9002: must be a loopback address and a port, because \
             administration never leaves the machine",
        ),
        (
            "[dpdk]\ndevice = \"\"",
            "dpdk.device = \"\": must be a virtual device, such as net_af_packet0,iface=rialto0, \
             or a PCI address, such as 0000:03:00.0",
        ),
        (
            "[dpdk]\ndevice = \"0000:03:00.0\"\neal_args = [\"--no-pci\"]",
            "dpdk.eal_args = [\"--no-pci\"]: \"--no-pci\" hides the PCI device that dpdk.device \
             names: leave it out",
        ),
        (
            "[dpdk]\neal_args = [\"--no-huge\", \"--in-memory\"]",
            "dpdk.eal_args = [\"--no-huge\", \"--in-memory\"]: \"--no-huge\" and \"--in-memory\" \
             exclude each other: remove one of them",
        ),
        (
            "[dpdk]\neal_args = [\"\"]",
            "dpdk.eal_args = [\"\"]: must not be empty or hold a zero byte",
        ),
        ("[dpdk]\nrx_descriptors = 8", "dpdk.rx_descriptors = 8: must be in 64..=4096"),
        (
            "[dpdk]\nmbufs = 3071",
            "dpdk.mbufs = 3071: must be at least 3072: each queue needs 2048 for the descriptors \
             of its two rings and 1024 for packets in progress",
        ),
        ("[capacity]\norders = 1", "capacity.orders = 1: must be in 1024..=67108864"),
        ("[capacity]\ninstruments = 70000", "capacity.instruments = 70000: must be in 1..=65535"),
        (
            "[placement]\nidle = \"sleep\"",
            "placement.idle = \"sleep\": must be \"spin\" (isolated cores only) or \"backoff\"",
        ),
        (
            "[retention]\nkeep = \"some\"",
            "retention.keep = \"some\": must be \"all\" or \"needed\"",
        ),
        (
            "[retention]\nhours = 24",
            "retention.hours = 24: is only for retention.keep = \"needed\"",
        ),
        (
            "[retention]\nkeep = \"needed\"\n[snapshots]\nevery_commands = 0",
            "retention.keep = \"needed\": needs snapshots, because a restart then begins with one: \
             set snapshots.every_commands",
        ),
        (
            "[retention]\nkeep = \"needed\"\ndisk_percent = 95\n[snapshots]\nevery_commands = 9",
            "retention.disk_percent = 95: must be in 0..=90",
        ),
        (
            "[retention]\nkeep = \"needed\"\narchive = \"\"\n[snapshots]\nevery_commands = 9",
            "retention.archive = \"\": must be a path",
        ),
        ("[placement]\nidle_sleep_us = 0", "placement.idle_sleep_us = 0: must be in 1..=1000000"),
    ];
    for (table, expected) in cases {
        assert_eq!(error_with(table), format!("node.toml: {expected}"));
    }
}

#[test]
fn every_agent_is_placed_once_in_pipeline_order_on_its_own_core() {
    let placed = |threads: &str| parse(&format!("{MINIMAL}\n[placement]\nthreads = [{threads}]"));
    let three = "{ core = 1, agents = [\"sequencer\", \"engine\"] },
         { core = 0, agents = [\"order_entry\"] }, { agents = [\"market_data\", \"admin\"] }";
    assert_eq!(placed(three).unwrap().placement().threads.len(), 3);

    let all = "order_entry, sequencer, engine, market_data, admin";
    let cases = [
        ("", format!("placement.threads = []: must place each agent once: {all}")),
        (
            "{ agents = [] }",
            "placement.threads[0].agents = []: must name at least one agent".to_owned(),
        ),
        (
            "{ agents = [\"engine\", \"sequencer\"] }",
            format!(
                "placement.threads[0].agents = [engine, sequencer]: must be in pipeline order: \
                 {all}"
            ),
        ),
        (
            "{ agents = [\"engine\"] }, { agents = [\"engine\"] }",
            "placement.threads[1].agents = [engine]: engine is placed a second time".to_owned(),
        ),
        (
            "{ core = 1, agents = [\"engine\"] }, { core = 1, agents = [\"admin\"] }",
            "placement.threads[1].core = 1: another thread is pinned to this core".to_owned(),
        ),
        (
            "{ agents = [\"order_entry\", \"engine\"] }",
            format!("placement.threads = [order_entry, engine]: must place each agent once: {all}"),
        ),
    ];
    for (threads, expected) in cases {
        let error = placed(threads).unwrap_err().to_string();
        assert_eq!(error, format!("node.toml: {expected}"));
    }
    let error = placed("{ agents = [\"matcher\"] }").unwrap_err().to_string();
    assert!(error.contains("unknown variant `matcher`"), "{error}");
}

#[test]
fn segments_are_kept_unless_retention_is_configured() {
    assert_eq!(parse(MINIMAL).unwrap().retention(), &Retention::All);
    let table = "[snapshots]\nevery_commands = 1000\n[retention]\nkeep = \"needed\"\n";
    let kept = |more: &str| {
        let config = parse(&format!("{MINIMAL}\n{table}{more}")).unwrap();
        let Retention::Needed(kept) = config.retention() else { panic!("{more}") };
        kept.clone()
    };
    let least =
        Kept { time: Nanos::ZERO, bytes: 0, disk_percent: 0, archive: None, reporter: false };
    assert_eq!(kept(""), least);
    let more = "hours = 24\ngib = 2\ndisk_percent = 70\narchive = \"/srv/archive\"\n\
                reporter = true";
    let expected = Kept {
        time: Nanos::from_secs(86_400),
        bytes: 2 << 30,
        disk_percent: 70,
        archive: Some(PathBuf::from("/srv/archive")),
        reporter: true,
    };
    assert_eq!(kept(more), expected);
}

#[test]
fn a_node_starts_no_other_program_unless_it_is_configured() {
    assert_eq!(parse(MINIMAL).unwrap().companions(), &Companions::default());
    let both = "[reporter]\ndatabase = \"report.db\"\n[api]\narguments = [\"--rate\", \"9\"]";
    let companions = Companions {
        reporter: Some(Reporter { database: "report.db".to_owned(), reconciles: true }),
        api: Some(vec!["--rate".to_owned(), "9".to_owned()]),
    };
    assert_eq!(parse(&format!("{MINIMAL}\n{both}")).unwrap().companions(), &companions);
    let error = error_with("[reporter]\ndatabase = \"\"");
    assert!(error.contains("reporter.database") && error.contains("SQLite file"), "{error}");
    assert!(error_with("[reporter]").contains("missing field `database`"));
    let error = error_with("[api]\narguments = [\"--config\", \"x\"]");
    assert!(error.contains("the node adds its own configuration"), "{error}");
}
