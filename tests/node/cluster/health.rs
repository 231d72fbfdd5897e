//! The health of a cluster: an unfit leader hands over, and `rialto cluster status`, the counters
//! and `rialto doctor` say whether a broker can trade.

use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;
use std::{env, fs, thread};

use rialto::client::Credentials;
use rialto::counters::COUNTERS_FILE;
use rialto::types::SessionId;
use rialto_harness::{
    Broker, FAILOVER_MS, Logs, Node, Outcome as _, QUICK_MS, STEADY_MS, Setup, Site, eventually,
    must_say, rialto, run, succeeds, wait_for,
};
use serde_json::Value;

use crate::cluster::failover::Cluster;

pub(crate) fn doctor_command(node: &Node) -> Command {
    let mut command = rialto();
    command.args(["doctor", "--config"]).arg(node.site.config());
    command
}

/// Waits until `rialto doctor` gives these answers, for now and after a failover, and exactly these
/// checks fail. Returns its text.
#[track_caller]
pub(crate) fn doctor_finds(node: &Node, answers: [bool; 2], failed: &[&str]) -> String {
    eventually(&format!("the doctor answers {answers:?} and finds {failed:?}"), || {
        let output = doctor_command(node).arg("--json").output().unwrap();
        let said: Value = serde_json::from_slice(&output.stdout).unwrap();
        let findings = said["findings"].as_array().unwrap().iter();
        let found: Vec<_> = findings.filter(|finding| finding["level"] == "failed").collect();
        assert!(found.iter().all(|finding| finding["remedy"].is_string()), "{said}");
        assert_eq!(output.status.code(), Some(i32::from(!found.is_empty())), "{said}");
        [&said["can_trade"], &said["can_fail_over"]] == answers
            && found.iter().map(|finding| &finding["check"]).eq(failed.iter().copied())
    });
    run(&mut doctor_command(node)).1
}

#[test]
fn the_doctor_follows_a_lone_node_through_its_day_and_its_stop() {
    let mut node = Node::start_with(&Setup { snapshot_every: 100, ..Setup::default() });
    let said = doctor_finds(&node, [true, false], &[]);
    must_say(&said, &["trade now? yes", "failover? no", "no other node can take over", "snapshot"]);
    assert_eq!(node.stat("health.can_trade"), 1);
    node.market(&["day-end"]).must_succeed();
    let said = doctor_finds(&node, [false, false], &["day"]);
    must_say(&said, &["trade now? no", "rialto market day-start"]);
    eventually("the counter agrees", || node.stat("health.can_trade") == 0);
    node.stop_in_order();
    must_say(&doctor_finds(&node, [false, false], &["node"]), &["does not run"]);
    node.start_again();
    doctor_finds(&node, [false, false], &["day"]);
    node.market(&["day-start"]).must_succeed();
    doctor_finds(&node, [true, false], &[]);
}

#[test]
fn the_doctor_says_how_many_orders_the_disk_can_carry() {
    let node = Node::start_with(&Setup { logs: Logs::OnDisk, ..Setup::default() });
    eventually("the doctor probes the disk of the idle node", || {
        let said = run(doctor_command(&node).arg("--json")).1;
        said.contains("orders a second, by a probe in which a write of 1 MiB took")
    });
}

#[test]
fn a_companion_that_keeps_failing_makes_its_node_unfit() {
    let site = Site::new(&Setup::default());
    site.configure("api.arguments = ['--no-such-option']");
    let node = Node::start_at(site);
    doctor_finds(&node, [true, false], &["companions"]);
    node.site.await_log("a companion keeps failing");
}

#[test]
fn an_operator_names_the_host_that_takes_over() {
    let mut cluster = Cluster::steady(Logs::InMemory);
    for node in &cluster.nodes {
        doctor_finds(node, [true, true], &[]);
    }
    let to = |cluster: &Cluster, at, host| cluster.asks(at, &["transfer", "--to", host]);
    to(&cluster, 1, "3").must_fail_with("ask host 1");
    to(&cluster, 0, "4").must_fail_with("host 4 does not vote");
    assert_eq!(to(&cluster, 0, "1").must_succeed(), "host 1 leads already\n");
    for (at, host) in [(0, "3"), (2, "2")] {
        eventually("both others are fit", || cluster.counter(at, "replica.fit_voters") == 2);
        assert_eq!(to(&cluster, at, host).must_succeed(), format!("host {host} leads\n"));
        let (leader, _alfa) = cluster.greeted();
        assert_eq!((leader + 1).to_string(), host);
    }
    cluster.nodes[0].kill9();
    doctor_finds(&cluster.nodes[2], [true, false], &["voters"]);
    eventually("the leader misses it", || cluster.counter(1, "replica.reachable_voters") == 2);
    to(&cluster, 1, "1").must_fail_with("host 1 does not answer");
    assert_eq!(cluster.counter(1, "replica.unreadable"), 0);
}

#[test]
fn a_founder_without_a_quorum_says_that_it_waits_for_one() {
    let cluster = Cluster::unstarted("");
    let node = Node::launch_at(cluster.site(&Setup::default(), QUICK_MS, [&[1, 2, 3], &[]]));
    let status = || run(rialto().args(["cluster", "status", "--config"]).arg(node.site.config())).1;
    let said = wait_for("it is elected", || Some(status()).filter(|said| said.contains("waits")));
    must_say(&said, &["waits for a quorum in term", "2 voters are needed, and 1 can be reached"]);
    assert_eq!([node.stat("replica.elected"), node.stat("replica.leader")], [1, 0]);
    let (is_well, said) = run(&mut doctor_command(&node));
    assert!(!is_well && said.contains("no quorum"), "{said}");
}

#[test]
fn under_manual_failover_the_followers_say_that_their_leader_is_dead() {
    let mut cluster = Cluster::new("failover = 'manual'", [STEADY_MS, QUICK_MS], &Setup::default());
    cluster.greeted();
    cluster.nodes[0].kill9();
    eventually("it hears no leader", || cluster.counter(1, "replica.leader") == 0);
    eventually("the status has the remedy", || {
        let said = cluster.command(1, "status");
        said.contains("hears no leader") && said.contains("run `rialto cluster promote`")
    });
    eventually("the doctor has it too", || {
        run(&mut doctor_command(&cluster.nodes[1])).1.contains("no leader, and failover is manual")
    });
}

#[test]
fn a_setting_that_differs_is_named_on_all_hosts_until_it_is_corrected() {
    let mut cluster = Cluster::steady(Logs::InMemory);
    let restart_with = |node: &mut Node, failover: &str| {
        node.stop_in_order();
        node.site.configure(&format!("cluster.failover = '{failover}'"));
        node.start_again();
    };
    // The harness has the followers join with other settings, which the nodes must forget first.
    for node in &cluster.nodes {
        doctor_finds(node, [true, true], &[]);
    }
    restart_with(&mut cluster.nodes[2], "manual");
    for (at, other) in [(0, 3), (1, 3), (2, 1)] {
        let said = doctor_finds(&cluster.nodes[at], [true, false], &["settings"]);
        must_say(&said, &[&format!("host {other} differs: cluster.failover\n")]);
    }
    cluster.nodes[0].site.await_log("cluster.failover");
    must_say(&cluster.command(0, "status"), &["; differs in cluster.failover\n"]);
    restart_with(&mut cluster.nodes[2], "automatic");
    doctor_finds(&cluster.nodes[0], [true, true], &[]);
}

/// Runs the current test again, in a private network of three hosts. Returns whether this process
/// is the one in that network.
pub(crate) fn is_in_lab() -> bool {
    const INSIDE: &str = "RIALTO_TEST_IN_LAB";
    if env::var_os(INSIDE).is_some() {
        return true;
    }
    let mut lab = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/hwconfig/lab.sh"));
    lab.args(["--nodes", "3"]).arg(env::current_exe().unwrap()).env(INSIDE, "1");
    lab.args(["--exact", thread::current().name().unwrap(), "--nocapture"]);
    must_say(&succeeds(&mut lab), &["1 passed"]);
    false
}

/// The site of a host of the lab. The leader has the address 10.9.0.1.
pub(crate) fn in_lab(cluster: &Cluster, host: u32) -> Site {
    in_lab_with(cluster, &Setup { host, ..Setup::default() })
}

/// As [`in_lab`], for the host of `setup`.
pub(crate) fn in_lab_with(cluster: &Cluster, setup: &Setup) -> Site {
    let host = setup.host;
    let mut site = cluster.site(setup, 5 * FAILOVER_MS, [&[], &[]]);
    let members =
        [1, 2, 3].map(|host| format!("{{ host = {host}, address = '10.9.1.{host}:9200' }}"));
    site.configure(&format!(
        "cluster.members = [{}]
         order_entry = {{ listen = '10.9.0.1:9001', interface = 'front', allow = ['10.9.0.0/24'] }}
         feed = {{ group = '239.9.9.9:9100', source = '10.9.0.1{host}' }}",
        members.join(", ")
    ));
    let (program, real) = (site.disk.join("rialto"), env!("CARGO_BIN_EXE_rialto"));
    fs::write(&program, format!("#!/bin/sh\nexec ip netns exec node{host} '{real}' \"$@\"\n"))
        .unwrap();
    fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).unwrap();
    site.program = Some(program);
    site
}

#[test]
fn a_leader_without_a_link_to_the_brokers_hands_over_to_the_voter_that_has_one() {
    if !is_in_lab() {
        return;
    }
    let mut cluster = Cluster::unstarted("");
    cluster.nodes = Node::start_cluster([1, 2, 3].map(|host| in_lab(&cluster, host)).into());
    let pull = |cable| succeeds(Command::new("ip").args(["link", "set", cable, "down"]));
    pull("front2");
    doctor_finds(&cluster.nodes[1], [true, true], &["interface"]);
    eventually("the leader knows", || cluster.command(0, "status").contains("unfit: no link"));
    cluster.asks(0, &["transfer", "--to", "2"]).must_fail_with("worse off than the leader");

    pull("front1");
    eventually("host 3 leads", || cluster.counter(2, "replica.leads") > 0);
    let (address, alfa) =
        ("10.9.0.1:9001".parse().unwrap(), cluster.nodes[0].site.credentials("ALFA01"));
    let mut alfa =
        wait_for("a login", || Broker::login_to(address, alfa, SessionId::BLANK, 0).ok());
    alfa.bids(100, "ACME", "24.00");
    doctor_finds(&cluster.nodes[2], [true, false], &["successor"]);
    assert_eq!(cluster.counter(0, "replica.hand_overs"), 1);
}

#[test]
fn a_leader_that_hears_no_probe_leads_on_for_a_broker_and_hands_over_behind_a_dead_port() {
    if !is_in_lab() {
        return;
    }
    let mut cluster = Cluster::unstarted("");
    cluster.nodes = Node::start_cluster([1, 2, 3].map(|host| in_lab(&cluster, host)).into());
    let set = |how: &str| succeeds(Command::new("ip").args(["link", "set"]).args(how.split(' ')));
    let hear = |all| [0, 1, 2].map(|at| cluster.counter(at, "health.probes")) == all;
    eventually("all hear each other", || hear([1, 1, 1]));
    let log_in = |port| {
        let (address, login) =
            ("10.9.0.1:9001".parse().unwrap(), cluster.nodes[0].site.credentials(port));
        wait_for("a login", || Broker::login_to(address, login, SessionId::BLANK, 0).ok())
    };

    let mut broker = log_in("ALFA01");
    set("front1 type bridge_slave bcast_flood off");
    let long_after = cluster.counter(0, "health.checked_s") + 8;
    eventually("the leader has judged its port", || {
        broker.bids(1, "ACME", "24.00");
        cluster.counter(0, "health.checked_s") >= long_after
    });
    assert!(hear([2, 1, 1]) && cluster.counter(0, "replica.hand_overs") == 0);
    set("front1 type bridge_slave bcast_flood on");
    eventually("all hear each other again", || hear([1, 1, 1]));

    set("front1 nomaster");
    eventually("it hands over", || cluster.counter(0, "replica.leads") == 0);
    must_say(&doctor_finds(&cluster.nodes[0], [true, true], &["interface"]), &["VLAN"]);
    log_in("BETA01").bids(100, "ACME", "24.00");
    assert_eq!(cluster.counter(1, "replica.unlinked_host"), 1);
}

#[test]
fn the_doctor_names_a_broker_that_is_ahead_of_the_session_until_the_next_day() {
    let node = Node::start();
    let mut bystander = Broker::greeted(&node, "BETA01");
    let day = Broker::login(&node, "ALFA01").client.session();
    let alfa = node.site.credentials("ALFA01");
    let is_refused = |credentials, session| {
        Broker::login_to(node.site.order_entry, credentials, session, 102).is_err()
    };
    // These logins prove nothing about the current session.
    assert!(is_refused(alfa, SessionId::BLANK));
    assert!(is_refused(alfa, SessionId::new("2601010001").unwrap()));
    assert!(is_refused(Credentials { secret: *b"WRONG     ", ..alfa }, day));
    eventually("they are counted", || node.stat("order_entry.logins_rejected") == 3);
    doctor_finds(&node, [true, false], &[]);

    assert!(is_refused(alfa, day));
    let said = doctor_finds(&node, [true, false], &["session"]);
    must_say(&said, &["ALFA01", "100", "--from-log"]);
    bystander.must_hear_nothing();
    assert_eq!(Broker::login(&node, "ALFA01").client.session(), day);
    assert_eq!(node.stat("health.troubles"), 0);
    node.market(&["day-end"]).must_succeed();
    node.market(&["day-start"]).must_succeed();
    doctor_finds(&node, [true, false], &[]);
}

#[test]
fn a_broker_that_is_ahead_of_the_session_causes_no_hand_over() {
    let cluster = Cluster::steady(Logs::InMemory);
    let (leader, alfa) = cluster.greeted();
    let site = &cluster.nodes[leader].site;
    let (credentials, day) = (site.credentials("BETA01"), alfa.client.session());
    assert!(Broker::login_to(site.order_entry, credentials, day, u64::MAX).is_err());
    must_say(&doctor_finds(&cluster.nodes[leader], [true, true], &["session"]), &["BETA01"]);
    assert_eq!(cluster.counter(leader, "health.troubles"), 0);
    assert_eq!(cluster.greeted().0, leader);

    // The finding stays with a former leader, until the session ends.
    eventually("both others are fit", || cluster.counter(leader, "replica.fit_voters") == 2);
    let next = (leader + 1) % 3;
    cluster.asks(leader, &["transfer", "--to", &(next + 1).to_string()]).must_succeed();
    assert_eq!(cluster.greeted().0, next);
    doctor_finds(&cluster.nodes[next], [true, true], &[]);
    doctor_finds(&cluster.nodes[leader], [true, true], &["session"]);
    fs::copy(site.secrets(), cluster.nodes[next].site.secrets()).unwrap();
    cluster.nodes[next].market(&["day-end"]).must_succeed();
    cluster.nodes[next].market(&["day-start"]).must_succeed();
    doctor_finds(&cluster.nodes[leader], [true, true], &[]);
}

#[test]
fn counters_that_a_power_cut_has_left_blank_mean_that_the_node_does_not_run() {
    let mut node = Node::start();
    node.kill9();
    let path = node.site.logs.join(COUNTERS_FILE);
    for bytes in [vec![], vec![0; 262_144]] {
        fs::write(&path, bytes).unwrap();
        must_say(&doctor_finds(&node, [false, false], &["node"]), &["does not run"]);
        must_say(&run(rialto().arg("stat").arg(&node.site.logs)).1, &["does not run"]);
        succeeds(rialto().args(["stat", "--errors"]).arg(&node.site.logs));
    }
    fs::write(&path, "something else").unwrap();
    must_say(&doctor_finds(&node, [false, false], &["node"]), &["does not run"]);
}
