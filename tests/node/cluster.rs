//! Clusters of three nodes: participants lose nothing when a node is killed, stopped, damaged or
//! replaced.

use std::fmt::Write as _;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use std::{fs, thread};

use rialto::client::{ClientError, FeedSocket};
use rialto::config::secrets::load_or_create_cluster_key;
use rialto::counters::CounterReader;
use rialto::types::{Position, SessionId};

use crate::broker::Broker;
use crate::harness::{
    Logs, Node, PLACEMENTS, SOON, Setup, Site, claim_udp_port, eventually, rialto,
};
use crate::recovery::{control_of, durable_now, lose_power};
use crate::replay::{Replay, read_log};

/// The host that is a learner.
const LEARNER: u32 = 4;

/// A cluster. Its first node created the market.
pub(crate) struct Cluster {
    pub(crate) nodes: Vec<Node>,
    /// The learner, until it is started.
    learner: Option<Site>,
    pub(crate) directory: PathBuf,
    _claims: Vec<TcpListener>,
}

impl Cluster {
    pub(crate) fn start(logs: Logs) -> Self {
        Self::start_with("automatic", &Setup { logs, ..Setup::default() })
    }

    /// Starts three voters, and prepares one learner.
    pub(crate) fn start_with(failover: &str, setup: &Setup) -> Self {
        Self::start_over("", failover, setup)
    }

    /// Starts a cluster with `transport` in its `[cluster]` section, in which HOST stands for each
    /// host's number.
    pub(crate) fn start_over(transport: &str, failover: &str, setup: &Setup) -> Self {
        let claimed: Vec<(SocketAddr, TcpListener)> = (0..4).map(|_| claim_udp_port()).collect();
        let (addresses, claims): (Vec<_>, Vec<_>) = claimed.into_iter().unzip();
        let mut section =
            format!("[cluster]\nelection_ms = 250\nfailover = \"{failover}\"\nmembers = [\n");
        for (host, address) in (1..).zip(&addresses) {
            if host == LEARNER {
                section.push_str("]\nlearners = [\n");
            }
            writeln!(section, "{{ host = {host}, address = \"{address}\" }},").unwrap();
        }
        writeln!(section, "]\n{transport}").unwrap();
        let name = format!("rialto-cluster-{}-{}", std::process::id(), addresses[0].port());
        let directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
        let key = directory.join("cluster.key");
        load_or_create_cluster_key(&key).unwrap();
        let site = |host: u32| {
            Site::new(&Setup {
                host,
                cluster: Some((section.replace("HOST", &host.to_string()), key.clone())),
                founds: host == 1,
                observes: setup.observes && host == LEARNER,
                ..*setup
            })
        };
        let nodes: Vec<_> = (1..LEARNER).map(|host| Node::launch_at(site(host))).collect();
        nodes.iter().for_each(Node::awaits_ready);
        Self { nodes, learner: Some(site(LEARNER)), directory, _claims: claims }
    }

    /// Flips a bit in the middle of the command log of a stopped node. Returns the position of the
    /// damaged frame.
    pub(crate) fn flip_a_bit(&self, node: usize) -> Position {
        let commands = self.nodes[node].site.commands();
        let frames = read_log(&commands).0;
        let at = frames[frames.len() / 2].0.start;
        let segment = commands.join("00000000.seg");
        let mut bytes = fs::read(&segment).unwrap();
        bytes[usize::try_from(at.0).unwrap() + 70] ^= 4;
        fs::write(&segment, bytes).unwrap();
        at
    }

    /// Starts the learner, and returns its index.
    pub(crate) fn start_learner(&mut self) -> usize {
        let learner = self.learner.take().expect("the learner is not running yet");
        self.nodes.push(Node::start_at(learner));
        self.nodes.len() - 1
    }

    /// Logs in at the node that serves. Returns its index and the session.
    pub(crate) fn login(&self, port: &str, session: SessionId, sequence: u64) -> (usize, Broker) {
        let deadline = Instant::now() + SOON;
        while Instant::now() < deadline {
            for (at, node) in self.nodes.iter().enumerate() {
                let credentials = self.nodes[0].site.credentials(port);
                let address = node.site.order_entry;
                match Broker::login_to(address, credentials, session, sequence) {
                    Ok(broker) => return (at, broker),
                    Err(ClientError::Refused(reason)) => panic!("refused: {reason:?}"),
                    Err(_) => {}
                }
            }
            thread::sleep(Duration::from_millis(5));
        }
        panic!("no node serves");
    }

    /// A counter of a running node.
    pub(crate) fn counter(&self, at: usize, name: &str) -> u64 {
        self.counter_if_any(at, name).unwrap_or_else(|| panic!("no counter {name}"))
    }

    /// A counter of a node that may not have published any yet.
    pub(crate) fn counter_if_any(&self, at: usize, name: &str) -> Option<u64> {
        let reader = CounterReader::open(&self.nodes[at].site.logs).ok()?;
        let found = reader.counters().find(|(counter, _)| counter == name);
        found.map(|(_, value)| value)
    }

    /// Runs a `rialto cluster` command at node `at`, which must succeed, and returns its output.
    pub(crate) fn command(&self, at: usize, command: &str) -> String {
        let (done, said) = self.asks(at, &[command]);
        assert!(done, "{said}");
        said
    }

    /// Runs a `rialto cluster` command with arguments. Returns whether it succeeded, and its
    /// output.
    pub(crate) fn asks(&self, at: usize, words: &[&str]) -> (bool, String) {
        let config = self.nodes[at].site.config();
        let mut command = rialto();
        let output = command.arg("cluster").args(words).arg("--config").arg(config).output();
        let output = output.unwrap();
        let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        (output.status.success(), said)
    }

    /// Waits until node `at` knows three voters.
    pub(crate) fn await_voters(&self, at: usize) {
        eventually("three voters", || self.counter(at, "replica.voters") == 3);
    }

    /// Waits until node `other` has everything that node `at` has now, and checks that both logs
    /// are equal byte for byte.
    #[track_caller]
    pub(crate) fn comes_to_have(&self, other: usize, at: usize) {
        for log in [Site::commands, Site::events] {
            let (theirs, ours) = [at, other].map(|n| log(&self.nodes[n].site)).into();
            let had = read_log(&theirs).0;
            let mut has = Vec::new();
            eventually("the other node catches up", || {
                has = if ours.exists() { read_log(&ours).0 } else { Vec::new() };
                has.len() >= had.len()
            });
            for (one, two) in had.iter().zip(&has) {
                assert!(one == two, "{:?}\n{:?}", one.0, two.0);
            }
        }
    }

    pub(crate) fn stop(mut self) {
        let books: Vec<_> = self.nodes.iter_mut().map(Node::stop_in_order).collect();
        for (node, books) in self.nodes.iter().zip(&books) {
            assert_eq!(Replay::equal_to_event_log(&node.site).books(), *books);
        }
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.directory);
    }
}

#[test]
fn followers_have_everything_that_the_leader_acknowledges() {
    let cluster = Cluster::start(Logs::InMemory);
    let (leader, mut alfa) = cluster.login("ALFA01", SessionId::BLANK, 1);
    cluster.await_voters(leader);
    alfa.buys(100, "ACME", "24.00");
    alfa.must_hear(&["system S", "accepted #1 B 100 ACME 24.00"]);
    for other in (0..3).filter(|other| *other != leader) {
        cluster.comes_to_have(other, leader);
        eventually("the follower knows the leader", || {
            cluster.counter(other, "replica.leader") == leader as u64 + 1
        });
    }
    cluster.stop();
}

#[test]
fn a_killed_leader_is_replaced_and_every_session_continues() {
    // Each agent on its own thread, and a snapshot about every second.
    let placement = PLACEMENTS[2];
    let setup = Setup { placement, snapshot_every: 100, ..Setup::default() };
    let mut cluster = Cluster::start_with("automatic", &setup);
    let (mut leader, mut alfa) = cluster.login("ALFA01", SessionId::BLANK, 1);
    cluster.await_voters(leader);
    alfa.must_hear(&["system S"]);
    let session = alfa.client.session();
    let mut heard = 1;
    for round in 1..=3 {
        for _ in 0..20 {
            let number = alfa.buys(100, "ACME", "24.00");
            alfa.must_hear(&[&format!("accepted #{number} B 100 ACME 24.00")]);
            heard += 1;
        }
        let killed = leader;
        cluster.nodes[killed].kill9();
        let next_ref = alfa.next_ref;
        (leader, alfa) = cluster.login("ALFA01", session, heard + 1);
        assert_ne!(leader, killed);
        assert_eq!(alfa.client.session(), session, "in round {round}");
        alfa.next_ref = next_ref;
        cluster.nodes[killed].start_again();
        cluster.comes_to_have(killed, leader);
    }
    // No order was lost or doubled.
    let number = alfa.buys(5, "ACME", "23.00");
    alfa.must_hear(&[&format!("accepted #{number} B 5 ACME 23.00")]);
    let (_, mut all) = cluster.login("ALFA01", session, 1);
    all.must_hear(&["system S"]);
    for number in 1..number {
        all.must_hear(&[&format!("accepted #{number} B 100 ACME 24.00")]);
    }
    all.must_hear(&[&format!("accepted #{number} B 5 ACME 23.00")]);
    cluster.stop();
}

/// The Aeron settings for the cluster with this number in this process, and the directory of its
/// media drivers.
#[cfg(feature = "aeron")]
pub(crate) fn aeron(number: u8) -> (String, String) {
    let process = std::process::id();
    let [.., high, low] = process.to_be_bytes();
    let directory = format!("/dev/shm/rialto-node-aeron-{process}-{number}-HOST");
    // The port is below those that tests claim: Aeron cannot share it with their sockets.
    let group = format!("239.{high}.{low}.{}:19733", 2 * number - 1);
    let transport = format!(
        "transport = \"aeron\"\n[cluster.aeron]\ngroup = \"{group}\"\ndirectory = \"{directory}\"\n"
    );
    (transport, directory)
}

#[cfg(feature = "aeron")]
#[test]
fn over_aeron_a_killed_leader_is_replaced() {
    let (transport, directory) = aeron(1);
    let mut cluster = Cluster::start_over(&transport, "automatic", &Setup::default());
    let (leader, mut alfa) = cluster.login("ALFA01", SessionId::BLANK, 1);
    cluster.await_voters(leader);
    alfa.must_hear(&["system S"]);
    for _ in 0..200 {
        let number = alfa.buys(100, "ACME", "24.00");
        alfa.must_hear(&[&format!("accepted #{number} B 100 ACME 24.00")]);
    }
    cluster.nodes[leader].kill9();
    let (next, mut all) = cluster.login("ALFA01", SessionId::BLANK, 1);
    assert_ne!(next, leader);
    all.must_hear(&["system S"]);
    for number in 1..=200 {
        all.must_hear(&[&format!("accepted #{number} B 100 ACME 24.00")]);
    }
    cluster.nodes[leader].start_again();
    cluster.comes_to_have(leader, next);
    let learner = cluster.start_learner();
    cluster.comes_to_have(learner, next);
    cluster.stop();
    for host in 1..=LEARNER {
        let driver = directory.replace("HOST", &host.to_string());
        assert!(!Path::new(&driver).exists(), "{driver} is left behind");
    }
}

#[test]
fn without_a_quorum_no_node_serves_and_a_new_quorum_has_everything() {
    let mut cluster = Cluster::start(Logs::InMemory);
    let (leader, mut alfa) = cluster.login("ALFA01", SessionId::BLANK, 1);
    cluster.await_voters(leader);
    alfa.must_hear(&["system S"]);
    alfa.buys(100, "ACME", "24.00");
    alfa.must_hear(&["accepted #1 B 100 ACME 24.00"]);
    let mut feed = FeedSocket::join(cluster.nodes[leader].site.feed, Ipv4Addr::LOCALHOST).unwrap();
    assert!(feed.receive(SOON).unwrap().is_some(), "the leader publishes");
    let followers = [(leader + 1) % 3, (leader + 2) % 3];
    for follower in followers {
        cluster.comes_to_have(follower, leader);
        cluster.nodes[follower].kill9();
    }
    // An order that has no quorum is not acknowledged. The leader closes its sessions and accepts
    // no logins.
    alfa.buys(100, "ACME", "23.00");
    alfa.must_be_disconnected();
    eventually("the leader steps down", || cluster.counter(leader, "replica.leads") == 0);
    let address = cluster.nodes[leader].site.order_entry;
    assert!(TcpStream::connect(address).is_err(), "a node without a quorum listens");
    // Subscribers notice the missing heartbeats.
    while feed.receive(Duration::from_millis(10)).unwrap().is_some() {}
    let heartbeats = Duration::from_millis(2_500);
    assert!(feed.receive(heartbeats).unwrap().is_none(), "a node without a quorum publishes");
    cluster.nodes[followers[0]].start_again();
    let (_, mut alfa) = cluster.login("ALFA01", SessionId::BLANK, 1);
    alfa.must_hear(&["system S", "accepted #1 B 100 ACME 24.00"]);
    cluster.nodes[followers[1]].start_again();
    cluster.stop();
}

#[test]
fn a_node_that_lost_its_logs_returns_as_a_new_incarnation_and_votes_again() {
    let mut cluster = Cluster::start(Logs::BehindOnDisk);
    let (leader, mut alfa) = cluster.login("ALFA01", SessionId::BLANK, 1);
    cluster.await_voters(leader);
    alfa.must_hear(&["system S"]);
    let number = alfa.buys(100, "ACME", "24.00");
    alfa.must_hear(&[&format!("accepted #{number} B 100 ACME 24.00")]);
    let lost = (leader + 1) % 3;
    let before = cluster.counter(lost, "replica.incarnation");
    eventually("the log is durable", || durable_now(&cluster.nodes[lost]) > Position::FIRST);
    cluster.nodes[lost].kill9();
    fs::remove_dir_all(&cluster.nodes[lost].site.logs).unwrap();
    let said = {
        let node = &mut cluster.nodes[lost];
        node.site.founds = false;
        node.fails_to_start()
    };
    assert!(said.contains("durable up to position"), "{said}");
    cluster.nodes[lost].start_again_with(&["--new-incarnation"]);
    cluster.comes_to_have(lost, leader);
    eventually("the node votes again", || cluster.counter(lost, "replica.votes") == 1);
    assert!(cluster.counter(lost, "replica.incarnation") > before);
    // Without the leader, a quorum needs this node's vote.
    cluster.nodes[leader].kill9();
    let (next, _) = cluster.login("ALFA01", SessionId::BLANK, 1);
    assert_ne!(next, leader);
    cluster.nodes[leader].start_again();
    cluster.comes_to_have(leader, next);
    cluster.stop();
}

#[test]
fn with_manual_failover_no_node_leads_until_an_operator_promotes_one() {
    let mut cluster = Cluster::start_with("manual", &Setup::default());
    let (leader, mut alfa) = cluster.login("ALFA01", SessionId::BLANK, 1);
    cluster.await_voters(leader);
    alfa.must_hear(&["system S"]);
    let [one, other] = [(leader + 1) % 3, (leader + 2) % 3];
    cluster.comes_to_have(one, leader);
    cluster.comes_to_have(other, leader);
    cluster.nodes[leader].kill9();
    // Four times as long as an election takes.
    thread::sleep(Duration::from_secs(2));
    for follower in [one, other] {
        assert_eq!(cluster.counter(follower, "replica.leads"), 0);
    }
    cluster.command(one, "promote");
    let (next, _) = cluster.login("ALFA01", SessionId::BLANK, 1);
    assert_eq!(next, one);
    cluster.nodes[leader].start_again();
    cluster.comes_to_have(leader, next);
    cluster.stop();
}

#[test]
fn a_leader_hands_over_on_request_and_when_it_stops() {
    let mut cluster = Cluster::start_with("manual", &Setup::default());
    let (first, mut alfa) = cluster.login("ALFA01", SessionId::BLANK, 1);
    cluster.await_voters(first);
    alfa.must_hear(&["system S"]);
    assert!(cluster.command(first, "status").contains(" leads in term 1\n"));
    for other in [(first + 1) % 3, (first + 2) % 3] {
        cluster.comes_to_have(other, first);
    }
    cluster.command(first, "transfer");
    alfa.must_be_disconnected();
    let (second, mut alfa) = cluster.login("ALFA01", SessionId::BLANK, 0);
    assert_ne!(second, first);
    let number = alfa.buys(100, "ACME", "24.00");
    alfa.must_hear(&[&format!("accepted #{number} B 100 ACME 24.00")]);
    cluster.comes_to_have(first, second);
    cluster.nodes[second].stop_in_order();
    let (third, _) = cluster.login("ALFA01", SessionId::BLANK, 1);
    assert_ne!(third, second);
    cluster.nodes[second].start_again();
    cluster.comes_to_have(second, third);
    cluster.stop();
}

#[test]
fn with_disk_durability_acknowledged_orders_are_on_the_disks_of_a_quorum() {
    let mut cluster = Cluster::start(Logs::OnDisk);
    let (leader, mut alfa) = cluster.login("ALFA01", SessionId::BLANK, 1);
    cluster.await_voters(leader);
    alfa.must_hear(&["system S"]);
    for _ in 0..20 {
        let number = alfa.buys(100, "ACME", "24.00");
        alfa.must_hear(&[&format!("accepted #{number} B 100 ACME 24.00")]);
    }
    let follower = (leader + 1) % 3;
    cluster.nodes[leader].kill9();
    cluster.nodes[follower].kill9();
    // Every order is on two of the three disks, so the restarted follower or the third node has all
    // of them, and is elected.
    cluster.nodes[follower].start_again();
    let (next, mut all) = cluster.login("ALFA01", SessionId::BLANK, 1);
    assert_ne!(next, leader);
    all.must_hear(&["system S"]);
    for number in 1..=20 {
        all.must_hear(&[&format!("accepted #{number} B 100 ACME 24.00")]);
    }
    cluster.nodes[leader].start_again();
    cluster.comes_to_have(leader, next);
    cluster.stop();
}

#[test]
fn a_paused_leader_follows_the_new_one() {
    let cluster = Cluster::start(Logs::InMemory);
    let (paused, mut alfa) = cluster.login("ALFA01", SessionId::BLANK, 1);
    cluster.await_voters(paused);
    alfa.must_hear(&["system S"]);
    cluster.nodes[paused].signal("STOP");
    // The outcome of this order is unknown.
    alfa.buys(100, "ACME", "24.00");
    eventually("another node leads", || {
        (0..3).any(|at| at != paused && cluster.counter(at, "replica.leads") > 0)
    });
    cluster.nodes[paused].signal("CONT");
    // Anything that the old leader acknowledged before the pause is valid.
    while alfa.client.receive(SOON).is_ok_and(|heard| heard.is_some()) {}
    let (next, mut alfa) = cluster.login("ALFA01", SessionId::BLANK, 1);
    assert_ne!(next, paused);
    // Entering the order again does not double it.
    alfa.buys(100, "ACME", "24.00");
    alfa.must_hear(&["system S", "accepted #1 B 100 ACME 24.00"]);
    alfa.must_hear_nothing();
    cluster.comes_to_have(paused, next);
    cluster.stop();
}

#[test]
fn after_a_pause_of_all_nodes_the_leader_needs_a_new_election() {
    let cluster = Cluster::start(Logs::InMemory);
    let (leader, mut alfa) = cluster.login("ALFA01", SessionId::BLANK, 1);
    cluster.await_voters(leader);
    alfa.must_hear(&["system S"]);
    let term = cluster.counter(leader, "replica.term");
    cluster.nodes.iter().for_each(|node| node.signal("STOP"));
    // Four times as long as followers wait for a leader.
    thread::sleep(Duration::from_secs(1));
    cluster.nodes.iter().for_each(|node| node.signal("CONT"));
    alfa.must_be_disconnected();
    let (next, mut alfa) = cluster.login("ALFA01", SessionId::BLANK, 1);
    alfa.must_hear(&["system S"]);
    eventually("a later term begins", || cluster.counter(next, "replica.term") > term);
    cluster.stop();
}

#[test]
fn a_learner_receives_everything_and_does_not_vote() {
    let mut cluster = Cluster::start(Logs::InMemory);
    let (leader, mut alfa) = cluster.login("ALFA01", SessionId::BLANK, 1);
    cluster.await_voters(leader);
    alfa.buys(100, "ACME", "24.00");
    alfa.must_hear(&["system S", "accepted #1 B 100 ACME 24.00"]);
    let learner = cluster.start_learner();
    cluster.comes_to_have(learner, leader);
    eventually("the node is a learner", || cluster.counter(learner, "replica.learners") == 1);
    assert_eq!(cluster.counter(learner, "replica.votes"), 0);
    cluster.nodes[leader].kill9();
    let (next, _) = cluster.login("ALFA01", SessionId::BLANK, 1);
    cluster.comes_to_have(learner, next);
    cluster.nodes[leader].start_again();
    cluster.comes_to_have(leader, next);
    cluster.stop();
}

#[test]
fn an_emptied_node_does_not_create_its_cluster_a_second_time() {
    let mut cluster = Cluster::start(Logs::InMemory);
    let (leader, _) = cluster.login("ALFA01", SessionId::BLANK, 1);
    cluster.await_voters(leader);
    cluster.nodes[0].kill9();
    for directory in
        [cluster.nodes[0].site.logs.clone(), cluster.nodes[0].site.disk.join("control")]
    {
        fs::remove_dir_all(directory).unwrap();
    }
    let secrets = fs::read(cluster.nodes[0].site.secrets()).unwrap();
    cluster.nodes[0].launch(&[]);
    cluster.nodes[0].must_fail();
    assert!(cluster.nodes[0].site.log_text().contains("another node knows host 1 in incarnation"));
    // Started without a market, the node joins the cluster again.
    fs::write(cluster.nodes[0].site.secrets(), secrets).unwrap();
    fs::remove_dir_all(&cluster.nodes[0].site.logs).unwrap();
    fs::remove_dir_all(cluster.nodes[0].site.disk.join("control")).unwrap();
    cluster.nodes[0].site.founds = false;
    cluster.nodes[0].start_again();
    eventually("the node votes again", || cluster.counter(0, "replica.votes") == 1);
    cluster.stop();
}

#[test]
fn a_node_that_lost_its_memory_returns_as_a_new_incarnation() {
    let mut cluster = Cluster::start(Logs::BehindOnDisk);
    let (leader, mut alfa) = cluster.login("ALFA01", SessionId::BLANK, 1);
    cluster.await_voters(leader);
    alfa.buys(100, "ACME", "24.00");
    alfa.must_hear(&["system S", "accepted #1 B 100 ACME 24.00"]);
    let down = (leader + 1) % 3;
    cluster.comes_to_have(down, leader);
    cluster.nodes[down].kill9();
    let before = control_of(&cluster.nodes[down]);
    lose_power(&cluster.nodes[down]);
    cluster.nodes[down].start_again();
    cluster.comes_to_have(down, leader);
    eventually("the node votes again", || cluster.counter(down, "replica.votes") == 1);
    assert_eq!(cluster.counter(down, "replica.incarnation"), u64::from(before.incarnation) + 1);
    cluster.stop();
}

#[test]
fn a_node_that_lost_power_with_everything_on_disk_keeps_its_incarnation() {
    let mut cluster = Cluster::start(Logs::OnDisk);
    let (leader, mut alfa) = cluster.login("ALFA01", SessionId::BLANK, 1);
    cluster.await_voters(leader);
    alfa.buys(100, "ACME", "24.00");
    alfa.must_hear(&["system S", "accepted #1 B 100 ACME 24.00"]);
    let down = (leader + 1) % 3;
    cluster.comes_to_have(down, leader);
    let ordered = read_log(&cluster.nodes[down].site.commands()).0.last().unwrap().0.start;
    eventually("the order is durable", || durable_now(&cluster.nodes[down]) > ordered);
    cluster.nodes[down].kill9();
    let before = control_of(&cluster.nodes[down]);
    assert!(before.durable > Position::FIRST && before.durable_sequence > 1, "{before:?}");
    lose_power(&cluster.nodes[down]);
    cluster.nodes[down].start_again();
    cluster.comes_to_have(down, leader);
    assert_eq!(cluster.counter(down, "replica.incarnation"), u64::from(before.incarnation));
    let logs = fs::read_dir(&cluster.nodes[down].site.logs).unwrap();
    let aside = logs
        .filter(|entry| entry.as_ref().unwrap().file_name().to_string_lossy().contains("aside"));
    assert_eq!(aside.count(), 0, "events are derived again from a known position, not set aside");
    cluster.stop();
}

#[test]
fn a_damaged_log_is_refused_and_a_new_incarnation_copies_it_from_the_others() {
    let mut cluster = Cluster::start(Logs::BehindOnDisk);
    let (leader, mut alfa) = cluster.login("ALFA01", SessionId::BLANK, 1);
    cluster.await_voters(leader);
    alfa.buys(100, "ACME", "24.00");
    alfa.must_hear(&["system S", "accepted #1 B 100 ACME 24.00"]);
    let damaged = (leader + 1) % 3;
    cluster.comes_to_have(damaged, leader);
    cluster.nodes[damaged].kill9();
    let at = cluster.flip_a_bit(damaged).to_string();
    let said = cluster.nodes[damaged].fails_to_start();
    assert!(said.contains(&at), "{at} in {said}");
    cluster.nodes[damaged].start_again_with(&["--new-incarnation"]);
    cluster.comes_to_have(damaged, leader);
    eventually("the node votes again", || cluster.counter(damaged, "replica.votes") == 1);
    cluster.stop();
}

#[test]
fn a_node_refuses_to_start_with_the_log_of_another_kind_of_setup() {
    let mut cluster = Cluster::start(Logs::InMemory);
    let (leader, _) = cluster.login("ALFA01", SessionId::BLANK, 1);
    cluster.await_voters(leader);
    cluster.nodes[0].stop_in_order();
    let path = cluster.nodes[0].site.config();
    let text = fs::read_to_string(&path).unwrap();
    let (alone, section) = text.split_once("[cluster]").unwrap();
    fs::write(&path, alone).unwrap();
    let said = cluster.nodes[0].fails_to_start();
    assert!(said.contains("put the [cluster] section back"), "{said}");

    let mut node = Node::start();
    node.stop_in_order();
    let text = fs::read_to_string(node.site.config()).unwrap();
    fs::write(node.site.config(), format!("{text}\n[cluster]{section}")).unwrap();
    let said = node.fails_to_start();
    assert!(said.contains("was written by a node without a cluster"), "{said}");
}
