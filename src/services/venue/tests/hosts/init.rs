//! `rialto init`.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use rialto_config::Config;
use rialto_config::venue::{Endpoint, Program};
use rialto_control_plane::registry::{Grant, Registry, Table};
use rialto_harness::{
    Caller, SMALL_MARKET, Scratch, Venue, VenuePlan, eventually, fails, must_say, rialto, run,
    signal, succeeds,
};

/// Every file and directory below `folder`, with its contents.
fn files(folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut all = BTreeMap::new();
    for path in fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            all.extend(files(&path));
        }
        all.insert(path.clone(), fs::read(path).unwrap_or_default());
    }
    all
}

fn with_market(text: &str) -> Scratch {
    let folder = Scratch::on_disk();
    fs::write(folder.join("market.toml"), text).unwrap();
    folder
}

fn init(folder: &Path, arguments: &str) -> Command {
    let mut command = rialto();
    command.args(["init", "--market", "market.toml"]).args(arguments.split(' '));
    command.current_dir(folder).env_remove("PGPASSWORD");
    command
}

#[test]
fn a_dpdk_card_needs_a_usable_address_of_its_own() {
    let folder = with_market(SMALL_MARKET);
    let options = "--directory venue --hosts 127.0.0.1,127.0.0.2,127.0.0.3 --dpdk 0000:81:00.0";
    for (address, why) in [
        ("10.9.5.1", "as in"),
        ("10.9.5.1/0", "8 to 30 bits"),
        ("10.9.5.0/24", "the first or the last"),
        ("10.9.5.255/24", "the first or the last"),
        ("127.0.0.2/24", "--hosts"),
    ] {
        let output = init(&folder, &format!("{options}@{address}")).output().unwrap();
        must_say(&String::from_utf8_lossy(&output.stderr), &[why]);
        assert!(!output.status.success() && !folder.join("venue").exists());
    }
}

#[test]
fn ufo_is_off_unless_asked_for_and_then_has_the_address_of_ouch() {
    let folder = with_market(SMALL_MARKET);
    assert!(!succeeds(&mut init(&folder, "--directory plain")).contains("UFO"));
    let said = succeeds(&mut init(&folder, "--directory venue --ufo --port-base 19000"));
    must_say(&said, &["OUCH      127.0.0.1:19000\n  UFO       127.0.0.1:19000\n"]);
}

#[test]
fn a_setting_beyond_its_limit_is_named_with_the_users_file() {
    let folder = with_market(SMALL_MARKET);
    fs::write(folder.join("mine.toml"), "[capacity]\rorders = 1\r").unwrap();
    let output = init(&folder, "--directory venue --settings mine.toml").output().unwrap();
    must_say(&String::from_utf8_lossy(&output.stderr), &["mine.toml", "capacity.orders = 1: must"]);
    assert!(!output.status.success() && !folder.join("venue").exists());
}

#[test]
fn the_steps_that_bind_a_card_come_before_the_first_start() {
    let folder = with_market(SMALL_MARKET);
    let said = succeeds(&mut init(&folder, "--directory venue --dpdk 0000:81:00.0@10.9.5.1/24"));
    let steps = ["hw plan --config", "hw apply --config", "rialto run"].map(|it| said.rfind(it));
    assert!(steps[0].is_some() && steps.is_sorted(), "{said}");
}

#[test]
fn replication_gets_its_dpdk_port_with_every_transport() {
    for transport in ["udp", "udp-multicast", "aeron"] {
        let folder = with_market(SMALL_MARKET);
        let options = "--directory venue --hosts 127.0.0.1,127.0.0.2,127.0.0.3 --cluster-dpdk";
        let with = |card| init(&folder, &format!("--transport {transport} {options} {card}"));
        for (card, why) in [("net_null1", "as in"), ("net_null1@10.9.2.0/30", "no host can have")] {
            must_say(&String::from_utf8_lossy(&with(card).output().unwrap().stderr), &[why]);
        }
        must_say(&succeeds(&mut with("net_null1@10.9.2.0/24")), &["sleeps", "placement.idle"]);
        let config = Config::load(&folder.join("venue/node.toml")).unwrap();
        let (path, third) = (config.replication(), config.cluster().unwrap().peers[2].address);
        assert_eq!(path.port.as_ref().unwrap().dpdk.device, "net_null1");
        assert_eq!(path.address_of(third).ip().octets(), [10, 9, 2, 3]);
    }
}

#[test]
fn a_lone_host_trades_after_one_command_and_keeps_its_companions_running() {
    let operator = "[[port]]\nname = \"OPER01\"\nfirm = \"XRLT\"\nkind = \"admin\"\n";
    assert!(SMALL_MARKET.contains(operator));
    let plan = VenuePlan::new(1).market(SMALL_MARKET.replace(operator, ""));
    let mut venue = Venue::start(&plan.only(&[Program::Reporter, Program::Metrics]));
    let (mut alfa, mut beta) = (venue.broker("ALFA01"), venue.broker("BETA01"));
    alfa.offers(100, "ACME", "25.00");
    beta.buys(100, "ACME", "25.00");
    beta.must_hear(&["accepted #1 B 100 ACME 25.00", "executed #1 100 25.00 R"]);
    // Operators' commands find the host by the environment.
    must_say(&succeeds(&mut venue.command(1, &["config", "check"])), &["reporter, metrics at"]);
    must_say(&succeeds(&mut venue.command(1, &["stat"])), &["companion.metrics.restarts"]);
    eventually("the trade is in the log", || venue.run(1, &["trades", "ACME"]).1.contains("25.00"));
    let database = venue.config(1).venue().unwrap().reporter.database.clone();
    eventually("the reporter has the trade", || {
        venue.run(1, &["report", "trades", "--database", &database]).1.contains("ACME")
    });

    let config = venue.config(1);
    let registry = Registry::read(&config.logs().directory, Grant::operator(&config).unwrap());
    let staff = registry.unwrap().rows::<serde_json::Value>(Table::STAFF).unwrap();
    assert_eq!(staff.iter().map(|(key, _)| key).collect::<Vec<_>>(), ["admin1", "admin2"]);

    signal(venue.companion(1, Program::Metrics), "KILL");
    eventually("the restarted metrics server counts its restart", || {
        let page = Caller::new(venue.address(1, Endpoint::Metrics), None).try_get("/metrics");
        page.is_some_and(|it| it.text().contains("restarts_total{program=\"metrics\"} 1"))
    });
    assert_eq!(venue.counter(1, "companion.reporter.restarts"), Some(0));

    // A host that has lost its log does not begin the market again.
    venue.stop(1);
    let commands = venue.directory(1).join("logs/commands");
    fs::remove_file(commands.join("00000000.seg")).unwrap();
    let refusal = fails(&mut venue.command(1, &["run", "--new-incarnation"]));
    must_say(&refusal, &["log of this venue is gone", "missing segments"]);
    assert!(commands.join("journal").exists(), "a start that is refused changes nothing");
    fs::remove_dir_all(venue.directory(1).join("logs")).unwrap();
    must_say(&fails(&mut venue.command(1, &["run"])), &["log of this venue is gone", "restore"]);
}

#[test]
fn init_writes_short_files_keeps_secrets_private_and_says_what_comes_next() {
    let folder = with_market(SMALL_MARKET);
    let arguments = "--directory first --hosts 127.1.0.1,127.1.0.2,127.1.0.3 --address 127.1.0.9";
    let said = succeeds(&mut init(&folder, arguments));
    must_say(&said, &["FIX       127.1.0.9:9878", "Onboarding is off", "rialto run"]);
    must_say(&said, &["rialto join 127.1.0.1 --token 2.token", "Then on 127.1.0.3"]);
    let first = folder.join("first");
    let text = fs::read_to_string(first.join("node.toml")).unwrap();
    assert!(text.lines().count() < 48 && !text.contains(first.to_str().unwrap()), "{text}");
    let config = Config::load(&first.join("node.toml")).unwrap();
    must_say(&text, &["election_ms = 500", "accounts = 32768", "connections_max = 60000"]);
    must_say(&said, &["for the accounts of the firm RETL", "ends at 00:00 UTC"]);
    assert!(config.venue().unwrap().desk.four_eyes_keys);
    let sessions = &config.venue().unwrap().fix.sessions;
    assert_eq!(sessions.iter().map(|s| &s.comp_id).collect::<Vec<_>>(), ["ALFA01", "BETA01"]);
    assert!(sessions.iter().all(|session| session.cancel_on_disconnect.to_string() == "port"));
    assert!(fs::read_to_string(first.join("market.toml")).unwrap().starts_with(SMALL_MARKET));
    let secrets = fs::read_to_string(first.join("secrets.txt")).unwrap();
    assert!(secrets.contains("ALFA01 ") && !secrets.contains("API "));
    assert!(secrets.lines().all(|line| !said.contains(&line[7..])));
    for file in ["secrets.txt", "staff/admin1.secret", "control/cluster.key"] {
        assert_eq!(fs::metadata(first.join(file)).unwrap().permissions().mode() & 0o777, 0o600);
    }
}

#[test]
fn the_doctor_warns_only_if_the_api_shares_its_firm() {
    let plan = VenuePlan::new(1).only(&[Program::Api]);
    let shared = Venue::start(&plan);
    must_say(&shared.run(1, &["doctor"]).1, &["customers: ALFA01", "Giving the API"]);
    fs::write(shared.path("access/access.toml"), "ports.ALFA01 = []\n").unwrap();
    must_say(&shared.run(1, &["doctor"]).1, &["customers: ALFA01"]);
    shared.configure(1, "fix.session = []");
    must_say(&shared.run(1, &["doctor"]).1, &["can trade with itself"]);
    let order_entry = shared.public(Endpoint::OrderEntry);
    eventually("the port is locked", || shared.log_in(order_entry, "ALFA01", 0).is_err());

    let own = Venue::start(&plan.init_arguments(&["--api-firm", "RETL"]));
    let (_, said) = own.run(1, &["doctor"]);
    assert!(said.contains("this node serves") && !said.contains("customer"), "{said}");
}

#[test]
fn the_host_checks_find_the_logs_of_a_venue() {
    let folder = with_market(SMALL_MARKET);
    succeeds(&mut init(&folder, "--directory first"));
    let mut check = rialto();
    check.args(["hw", "check", "--as-configured", "--format", "json", "--config"]);
    let (_, said) = run(check.arg(folder.join("first/node.toml")));
    must_say(&said, &[&folder.file("first/logs")]);
}

#[test]
fn the_password_of_the_applications_comes_from_the_environment_and_is_not_printed() {
    let folder = with_market(SMALL_MARKET);
    let arguments = "--directory . --hosts 127.1.0.1 --applications postgres://desk@127.1.0.1/kyc";
    let (is_made, why) = run(&mut init(&folder, &arguments.replace("desk@", "desk:hunter2@")));
    assert!(!is_made && why.contains("PGPASSWORD") && !why.contains("hunter2"), "{why}");
    let said = succeeds(init(&folder, arguments).env("PGPASSWORD", "a&\""));
    assert!(!said.contains("Onboarding is off") && !said.contains("postgres"), "{said}");
    let config = Config::load(&folder.join("node.toml")).unwrap();
    let url = config.venue().unwrap().applications.as_deref();
    assert_eq!(url, Some("postgres://desk@127.1.0.1/kyc?password=%61%26%22"));
    // The market file got the API's port, and the user's is kept.
    assert_eq!(fs::read_to_string(folder.join("market.toml.old-1")).unwrap(), SMALL_MARKET);
}

#[test]
fn bad_input_gets_a_clear_error_and_changes_nothing() {
    let refused = |folder: &Path, arguments: &str, why: &str| {
        let before = files(folder);
        must_say(&fails(&mut init(folder, arguments)), &[why]);
        assert!(files(folder) == before, "{arguments} has changed files");
    };
    let folder = with_market(SMALL_MARKET);
    fs::write(folder.join("small.toml"), "capacity.ports = 2").unwrap();
    for (arguments, why) in [
        // Addresses for documentation, which no machine has.
        (
            "--hosts 192.0.2.201,192.0.2.202,192.0.2.203",
            "192.0.2.201, the address of host 1, is not",
        ),
        ("--address 192.0.2.201", "is not one of this machine"),
        ("--hosts 127.1.0.1,127.1.0.2", "must be an odd number"),
        ("--hosts 127.1.0.1,127.1.0.2,127.1.0.2", "no other node uses"),
        ("--hosts 127.1.0.1 --address 127.1.0.1", "must not be the address of a host"),
        ("--hosts 127.1.0.1 --address 192.0.2.201", "does not fit the other addresses"),
        ("--hosts 127.1.0.1 --applications kyc.db", "must be postgres://"),
        ("--api-firm NONE", "has no such firm"),
        ("--api-firm ALFA", "also has the port ALFA01"),
        ("--api-firm XRLT", "--unsafe-api-firm"),
        ("--staff ann,Ann", "--staff has ann twice"),
        ("--staff ann", "add a name, or set desk.four_eyes_keys = false"),
        ("--port-base 80", "venue.port_base = 80"),
        ("--settings small.toml", "capacity.ports = 2"),
        ("--settings none.toml", "none.toml: No such file"),
    ] {
        refused(&folder, &format!("--directory a/b {arguments}"), why);
    }
    // This one fails after the key is written.
    fs::write(folder.join("secrets.txt"), "ALFA01 K2M5Q8T0XZ\n").unwrap();
    refused(&folder, "--directory .", "a file with secrets is never overwritten");
    succeeds(&mut init(&folder, "--directory a/b"));
    refused(&folder, "--directory a/b", "this host is set up already");
    refused(&with_market("[[port]]\nnam = 1"), "--directory a", "market.toml: TOML parse error");
    refused(&with_market(""), "--directory a", "market.toml");
    refused(&with_market(&SMALL_MARKET.replace("OPER01", "API")), "--directory a", "the port API");
}

#[test]
fn each_host_of_a_new_venue_sends_lost_messages_of_the_feed_again() {
    let venue = Venue::start(&VenuePlan::new(3).only(&[]));
    let session = venue.broker("ALFA01").client.session();
    let request = [&session.0[..], &1_u64.to_be_bytes(), &1_u16.to_be_bytes()].concat();
    for host in 1..=3 {
        let (socket, mut header) = (std::net::UdpSocket::bind("127.0.0.1:0").unwrap(), [0; 20]);
        socket.connect(venue.config(host).recovery().unwrap().requests.unwrap()).unwrap();
        socket.set_nonblocking(true).unwrap();
        eventually("it answers", || socket.send(&request).and(socket.recv(&mut header)).is_ok());
        assert_eq!(header[..], request);
    }
}

#[test]
fn init_always_writes_the_durability() {
    let folder = with_market(SMALL_MARKET);
    fs::write(folder.join("more.toml"), "logs = { durability = 'memory' }").unwrap();
    fs::write(folder.join("sizes.toml"), "logs = { command_segment_mib = 1 }").unwrap();
    for (name, more, durability) in [
        ("plain", "", "disk"),
        ("sized", " --settings sizes.toml", "disk"),
        ("flag", " --durability memory", "memory"),
        ("file", " --settings more.toml", "memory"),
    ] {
        let said = succeeds(&mut init(&folder, &format!("--directory {name}{more}")));
        must_say(&said, &[&format!("Durability is \"{durability}\"")]);
        let written = rialto_harness::NodeConfig::read(&folder.join(name).join("node.toml"));
        assert_eq!(written.0["logs"]["durability"].as_str(), Some(durability), "{name}");
    }
}

#[test]
fn init_refuses_each_directory_in_memory_that_the_node_would_refuse() {
    let (folder, memory) = (with_market(SMALL_MARKET), Scratch::in_memory());
    let settings = format!("logs.directory = '{}'", memory.file("logs"));
    fs::write(folder.join("more.toml"), settings).unwrap();
    // As /tmp on Debian 13: its name does not say that it is in memory.
    std::os::unix::fs::symlink(&*memory, folder.join("tmp")).unwrap();
    for (name, more, key) in [
        ("tmp/venue", "", "control.directory"),
        ("tmp/venue", " --durability memory", "control.directory"),
        ("venue", " --settings more.toml", "logs.durability = \"memory\""),
    ] {
        let said = fails(&mut init(&folder, &format!("--directory {name}{more}")));
        must_say(&said, &["tmpfs", key, "choose a directory on a disk"]);
        assert!(!folder.join(name).exists());
    }
    succeeds(&mut init(&folder, "--directory venue --settings more.toml --durability memory"));
}

#[test]
fn init_recommends_xfs_only_for_logs_on_a_file_system_with_drawbacks() {
    let (folder, memory) = (with_market(SMALL_MARKET), Scratch::in_memory());
    for (name, logs) in [("disk", &folder), ("memory", &memory)] {
        let settings = format!("logs.directory = '{}'", logs.file("logs"));
        fs::write(folder.join("more.toml"), settings).unwrap();
        let said = succeeds(&mut init(
            &folder,
            &format!("--directory {name} --durability {name} --settings more.toml"),
        ));
        let kind = succeeds(Command::new("stat").args(["-f", "-c", "%T", &logs.file(".")]));
        let has_drawback = ["ext", "btrfs", "zfs", "nfs"].iter().any(|it| kind.starts_with(it));
        assert_eq!(said.contains("put logs.directory on XFS"), has_drawback, "{said}");
    }
}

#[test]
fn init_names_the_end_of_a_day_that_closes_after_midnight() {
    let schedule = "[[schedule]]\nopen = '17:00:00'\nclose = '26:30:00'";
    let folder = with_market(&format!("time_zone = 'Asia/Seoul'\n{SMALL_MARKET}\n{schedule}"));
    must_say(&succeeds(&mut init(&folder, "--directory venue")), &["ends at 02:30 Asia/Seoul"]);
}

#[test]
fn without_a_service_address_init_lists_all_hosts() {
    let folder = with_market(SMALL_MARKET);
    let arguments = "--directory first --ufo --hosts 127.1.0.1,127.1.0.2,127.1.0.3";
    let list = |port| format!("127.1.0.1:{port},127.1.0.2:{port},127.1.0.3:{port}");
    let rows = [("OUCH", 9001), ("UFO", 9001), ("FIX", 9878)];
    let said = succeeds(&mut init(&folder, arguments));
    for (name, port) in rows {
        must_say(&said, &[&format!("{name:10}{}", list(port))]);
    }
}

#[test]
fn init_writes_nothing_for_a_node_that_lacks_a_part() {
    let folder = with_market(SMALL_MARKET);
    let programs = Scratch::on_disk();
    let built = Path::new(rialto().get_program()).with_file_name("rialto-venue");
    fs::copy(built, programs.join("rialto-venue")).unwrap();
    let version = "#!/bin/sh\necho 'rialto 0.3.0 (debug build, without DPDK, without Aeron)'\n";
    fs::write(programs.join("rialto"), version).unwrap();
    fs::set_permissions(programs.join("rialto"), fs::Permissions::from_mode(0o700)).unwrap();
    let before = files(&folder);
    for (options, part) in [
        ("--hosts 127.1.0.1,127.1.0.2,127.1.0.3 --transport aeron", "Aeron"),
        ("--dpdk net_null0@10.9.5.1/24", "DPDK"),
    ] {
        let mut init = Command::new(programs.join("rialto-venue"));
        init.args("init --market market.toml --directory venue".split(' '));
        let said = fails(init.args(options.split(' ')).current_dir(&folder));
        must_say(&said, &[&format!("was built without {part}")]);
        assert_eq!(files(&folder), before);
    }
}
