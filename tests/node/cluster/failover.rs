//! Clusters of three nodes: participants lose nothing when a node is killed, stopped or replaced.

use std::cmp::max_by_key;
use std::net::{Ipv4Addr, TcpStream};
use std::time::Duration;
use std::{fs, thread};

use rialto::client::{ClientError, FeedSocket};
use rialto::config::secrets::load_or_create_cluster_key;
use rialto::types::{Position, SessionId};
use rialto_harness::{
    Broker, FAILOVER_MS, Logs, Node, NodeConfig, Outcome as _, PLACEMENTS, Port, QUICK_MS, SOON,
    STEADY_MS, Scratch, Setup, Site, counter, eventually, must_say, rialto, run, wait_for,
};

use crate::replay::{Replay, damage_at, read_log};
use crate::storage::recovery::{control_of, durable_now, lose_power};

/// The host that is a learner.
const LEARNER: u32 = 4;

/// A cluster. Its first node created the market, and leads at first.
pub(crate) struct Cluster {
    pub(crate) nodes: Vec<Node>,
    /// The learner, until it is started.
    learner: Option<Site>,
    /// The settings that all nodes share.
    shared: String,
    /// Where hosts 1 to 5 receive messages of the cluster.
    ports: [Port; 5],
    _key: Scratch,
}

fn timeout(ms: u32) -> String {
    format!("cluster.election_ms = {ms}")
}

impl Cluster {
    pub(crate) fn start(logs: Logs) -> Self {
        Self::start_with(&Setup { logs, ..Setup::default() })
    }

    /// A cluster whose first leader never steps down by itself, and is replaced if it fails.
    pub(crate) fn start_with(setup: &Setup) -> Self {
        Self::new("", [STEADY_MS, FAILOVER_MS], setup)
    }

    /// A cluster without elections, however long the host stalls.
    pub(crate) fn steady(logs: Logs) -> Self {
        Self::new("", [STEADY_MS; 2], &Setup { logs, ..Setup::default() })
    }

    /// Starts three voters, and prepares one learner. `more` continues the `[cluster]` section;
    /// HOST stands for each host's number in it. The election timeouts are that of the founder's
    /// first run, and that of all other runs of voters.
    pub(crate) fn new(more: &str, [founder_ms, others_ms]: [u32; 2], setup: &Setup) -> Self {
        let mut cluster = Self::unstarted(more);
        let site = |host, ms| {
            let observes = setup.observes && host == LEARNER;
            cluster.site(&Setup { host, observes, ..*setup }, ms, [&[1, 2, 3], &[LEARNER]])
        };
        let voters = vec![site(1, founder_ms), site(2, others_ms), site(3, others_ms)];
        cluster.learner = Some(site(LEARNER, QUICK_MS));
        if setup.small.is_some() {
            // Each node's file system ends with its process, so the node must not be restarted.
            cluster.nodes = voters.into_iter().map(Node::launch_at).collect();
            cluster.nodes.iter().for_each(Node::awaits_ready);
        } else {
            cluster.nodes = Node::start_cluster(voters);
        }
        cluster.nodes[0].site.configure(&timeout(others_ms));
        cluster
    }

    /// A cluster with its key and its ports, but without nodes.
    pub(crate) fn unstarted(more: &str) -> Self {
        let directory = Scratch::on_disk();
        let key = directory.join("cluster.key");
        load_or_create_cluster_key(&key).unwrap();
        let shared = format!("control.cluster_key_file = '{}'\n[cluster]\n{more}", key.display());
        let ports = [(); 5].map(|()| Port::claim());
        Self { nodes: Vec::new(), learner: None, shared, ports, _key: directory }
    }

    /// A host as `rialto cluster add` names it.
    pub(crate) fn host(&self, host: u32) -> String {
        format!("{host}@{}", self.ports[host as usize - 1].address)
    }

    /// The site of a host whose configuration lists these members and learners.
    pub(crate) fn site(&self, setup: &Setup, election_ms: u32, hosts: [&[u32]; 2]) -> Site {
        let peer = |host: &u32| {
            format!("{{ host = {host}, address = '{}' }},", self.ports[*host as usize - 1].address)
        };
        let [members, learners] = hosts.map(|hosts| hosts.iter().map(peer).collect::<String>());
        let site = Site::new(&Setup { founds: setup.host == 1, ..*setup });
        site.configure(&self.shared.replace("HOST", &setup.host.to_string()));
        site.configure(&format!("cluster.members = [{members}]\ncluster.learners = [{learners}]"));
        site.configure(&timeout(election_ms));
        site
    }

    /// Starts a stopped node with a short election timeout, so that it soon asks to join, and waits
    /// until it votes.
    pub(crate) fn rejoin(&mut self, at: usize, arguments: &[&str]) {
        self.nodes[at].site.configure(&timeout(QUICK_MS));
        self.nodes[at].start_again_with(arguments);
        self.await_vote(at);
    }

    /// Restarts a node that has joined with a timeout with which it can lead on a busy host.
    pub(crate) fn settle(&mut self, at: usize) {
        self.nodes[at].stop_in_order();
        self.nodes[at].site.configure(&timeout(FAILOVER_MS));
        self.nodes[at].start_again();
    }

    /// Logs in as ALFA01 at the node that serves, and checks that the first message is the start of
    /// the day. Returns the node's index and the session.
    pub(crate) fn greeted(&self) -> (usize, Broker) {
        let (leader, mut alfa) = self.login("ALFA01", SessionId::BLANK, 1);
        alfa.must_hear(&["system S"]);
        (leader, alfa)
    }

    /// Has an order accepted. Returns the leader and the session.
    pub(crate) fn traded(&self) -> (usize, Broker) {
        let (leader, mut alfa) = self.greeted();
        alfa.bids(100, "ACME", "24.00");
        (leader, alfa)
    }

    /// Flips a bit in the middle of the command log of a stopped node. Returns the position of the
    /// damaged frame.
    pub(crate) fn flip_a_bit(&self, node: usize) -> Position {
        let commands = self.nodes[node].site.commands();
        let frames = read_log(&commands).0;
        let at = frames[frames.len() / 2].0.start;
        damage_at(&commands, at, |bytes| bytes[70] ^= 4);
        at
    }

    /// Removes the logs and the control files of a stopped node.
    pub(crate) fn empty(&self, at: usize) {
        let site = &self.nodes[at].site;
        fs::remove_dir_all(&site.logs).unwrap();
        fs::remove_dir_all(site.disk.join("control")).unwrap();
    }

    /// Starts the learner, and returns its index.
    pub(crate) fn start_learner(&mut self) -> usize {
        let learner = self.learner.take().expect("the learner is not running yet");
        self.nodes.push(Node::start_at(learner));
        self.nodes.len() - 1
    }

    /// Logs in at the node that serves. Returns its index and the session.
    pub(crate) fn login(&self, port: &str, session: SessionId, sequence: u64) -> (usize, Broker) {
        let credentials = self.nodes[0].site.credentials(port);
        let login = |(at, node): (usize, &Node)| match Broker::login_to(
            node.site.order_entry,
            credentials,
            session,
            sequence,
        ) {
            Err(ClientError::Refused(reason)) => panic!("refused: {reason:?}"),
            result => Some((at, result.ok()?)),
        };
        wait_for("a node serves", || self.nodes.iter().enumerate().find_map(login))
    }

    /// A counter of a running node.
    pub(crate) fn counter(&self, at: usize, name: &str) -> u64 {
        self.nodes[at].stat(name)
    }

    /// A counter of a node that may not have published any yet.
    pub(crate) fn counter_if_any(&self, at: usize, name: &str) -> Option<u64> {
        counter(&self.nodes[at].site.logs, name)
    }

    /// Runs a `rialto cluster` command at node `at`, which must succeed, and returns its output.
    pub(crate) fn command(&self, at: usize, command: &str) -> String {
        self.asks(at, &[command]).must_succeed()
    }

    /// Runs a `rialto cluster` command with arguments. Returns whether it succeeded, and its
    /// output.
    pub(crate) fn asks(&self, at: usize, words: &[&str]) -> (bool, String) {
        run(rialto().arg("cluster").args(words).arg("--config").arg(self.nodes[at].site.config()))
    }

    /// Waits until node `at` votes.
    pub(crate) fn await_vote(&self, at: usize) {
        eventually("the node votes", || self.counter_if_any(at, "replica.votes") == Some(1));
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

    /// Starts a stopped node again, and waits until it has everything that `leader` has now.
    #[track_caller]
    pub(crate) fn restart_behind(&mut self, at: usize, leader: usize) {
        self.nodes[at].start_again();
        self.comes_to_have(at, leader);
    }

    pub(crate) fn stop(mut self) {
        let books: Vec<_> = self.nodes.iter_mut().map(Node::stop_in_order).collect();
        for (node, books) in self.nodes.iter().zip(&books) {
            assert_eq!(Replay::equal_to_event_log(&node.site).books(), *books);
        }
    }
}

#[test]
fn followers_have_everything_that_the_leader_acknowledges() {
    let cluster = Cluster::steady(Logs::InMemory);
    let (leader, _alfa) = cluster.traded();
    for other in (0..3).filter(|other| *other != leader) {
        cluster.comes_to_have(other, leader);
        eventually("the follower knows the leader", || {
            cluster.counter(other, "replica.leader") == leader as u64 + 1
        });
    }
    cluster.stop();
}

#[test]
fn a_node_starts_beside_the_rest_of_an_image_whose_removal_was_interrupted() {
    let mut cluster = Cluster::steady(Logs::OnDisk);
    let at = (cluster.traded().0 + 1) % 3;
    cluster.nodes[at].kill9();
    let rest = cluster.nodes[at].site.logs.join("installed");
    fs::create_dir_all(rest.join("snapshots")).unwrap();
    cluster.rejoin(at, &[]);
    assert!(!rest.exists());
    cluster.stop();
}

#[test]
fn a_killed_leader_is_replaced_and_every_session_continues() {
    // Each agent on its own thread, and a snapshot about every second.
    let placement = PLACEMENTS[2];
    let setup = Setup { placement, snapshot_every: 100, ..Setup::default() };
    let mut cluster = Cluster::start_with(&setup);
    let (mut leader, mut alfa) = cluster.greeted();
    let session = alfa.client.session();
    let mut heard = 1;
    for round in 1..=3 {
        for _ in 0..20 {
            alfa.bids(100, "ACME", "24.00");
            heard += 1;
        }
        let killed = leader;
        cluster.nodes[killed].kill9();
        let next_ref = alfa.next_ref;
        (leader, alfa) = cluster.login("ALFA01", session, heard + 1);
        assert_ne!(leader, killed);
        assert_eq!(alfa.client.session(), session, "in round {round}");
        alfa.next_ref = next_ref;
        cluster.restart_behind(killed, leader);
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

/// Starts a cluster over Aeron, with or without elections. Returns the directory of its media
/// drivers and its port, which must outlive it, and the cluster.
#[cfg(feature = "aeron")]
pub(crate) fn over_aeron(elects: bool, setup: &Setup) -> ((Scratch, Port), Cluster) {
    let (drivers, port) = (Scratch::in_memory(), Port::claim());
    let transport = format!(
        "transport = 'aeron'\naeron = {{ group = '239.255.73.1:{}', directory = '{}' }}",
        port.address.port(),
        drivers.file("HOST")
    );
    let election_ms = [STEADY_MS, if elects { FAILOVER_MS } else { STEADY_MS }];
    ((drivers, port), Cluster::new(&transport, election_ms, setup))
}

#[cfg(feature = "aeron")]
#[test]
fn over_aeron_a_killed_leader_is_replaced() {
    let ((drivers, _port), mut cluster) = over_aeron(true, &Setup::default());
    let (leader, mut alfa) = cluster.greeted();
    for _ in 0..200 {
        alfa.bids(100, "ACME", "24.00");
    }
    cluster.nodes[leader].kill9();
    let (next, mut all) = cluster.login("ALFA01", SessionId::BLANK, 1);
    assert_ne!(next, leader);
    all.must_hear(&["system S"]);
    for number in 1..=200 {
        all.must_hear(&[&format!("accepted #{number} B 100 ACME 24.00")]);
    }
    cluster.restart_behind(leader, next);
    let learner = cluster.start_learner();
    cluster.comes_to_have(learner, next);
    cluster.stop();
    assert_eq!(fs::read_dir(&drivers).unwrap().count(), 0, "a driver's files are left behind");
}

#[test]
fn without_a_quorum_no_node_serves_and_a_new_quorum_has_everything() {
    let mut cluster = Cluster::new("", [FAILOVER_MS; 2], &Setup::default());
    let (leader, mut alfa) = cluster.traded();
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
    eventually("the node no longer listens", || TcpStream::connect(address).is_err());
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
    let (leader, _alfa) = cluster.traded();
    let lost = (leader + 1) % 3;
    let before = cluster.counter(lost, "replica.incarnation");
    eventually("the log is durable", || durable_now(&cluster.nodes[lost]) > Position::FIRST);
    cluster.nodes[lost].kill9();
    fs::remove_dir_all(&cluster.nodes[lost].site.logs).unwrap();
    cluster.nodes[lost].site.founds = false;
    must_say(&cluster.nodes[lost].fails_to_start(), &["durable up to position"]);
    cluster.rejoin(lost, &["--new-incarnation"]);
    cluster.comes_to_have(lost, leader);
    assert!(cluster.counter(lost, "replica.incarnation") > before);
    cluster.settle(lost);
    // Without the leader, a quorum needs this node's vote.
    cluster.nodes[leader].kill9();
    let (next, _) = cluster.login("ALFA01", SessionId::BLANK, 1);
    assert_ne!(next, leader);
    cluster.restart_behind(leader, next);
    cluster.stop();
}

#[test]
fn with_manual_failover_no_node_leads_until_an_operator_promotes_one() {
    let mut cluster =
        Cluster::new("failover = 'manual'", [STEADY_MS, FAILOVER_MS], &Setup::default());
    let (leader, _alfa) = cluster.greeted();
    let [one, other] = [(leader + 1) % 3, (leader + 2) % 3];
    cluster.comes_to_have(one, leader);
    cluster.comes_to_have(other, leader);
    let term = cluster.counter(leader, "replica.term");
    cluster.nodes[leader].kill9();
    // A follower gives its leader up after four timeouts. An automatic election would have begun
    // after at most two.
    eventually("both followers miss the leader", || {
        [one, other].iter().all(|&follower| cluster.counter(follower, "replica.leader") == 0)
    });
    for follower in [one, other] {
        assert_eq!(cluster.counter(follower, "replica.leads"), 0);
        assert_eq!(cluster.counter(follower, "replica.term"), term);
    }
    // Only the longer log wins.
    let one = max_by_key(one, other, |at| cluster.counter(*at, "replica.last_index"));
    eventually("the promoted node leads", || {
        cluster.command(one, "promote");
        cluster.counter(one, "replica.leads") > 0
    });
    let (next, _) = cluster.login("ALFA01", SessionId::BLANK, 1);
    assert_eq!(next, one);
    cluster.restart_behind(leader, next);
    cluster.stop();
}

#[test]
fn a_leader_hands_over_on_request_and_when_it_stops() {
    let mut cluster = Cluster::new("failover = 'manual'", [STEADY_MS; 2], &Setup::default());
    let (first, mut alfa) = cluster.greeted();
    assert!(cluster.command(first, "status").contains(" leads in term 1\n"));
    for other in [(first + 1) % 3, (first + 2) % 3] {
        cluster.comes_to_have(other, first);
    }
    cluster.command(first, "transfer");
    alfa.must_be_disconnected();
    let (second, mut alfa) = cluster.login("ALFA01", SessionId::BLANK, 0);
    assert_ne!(second, first);
    alfa.bids(100, "ACME", "24.00");
    cluster.comes_to_have(first, second);
    cluster.nodes[second].stop_in_order();
    let (third, _) = cluster.login("ALFA01", SessionId::BLANK, 1);
    assert_ne!(third, second);
    cluster.restart_behind(second, third);
    cluster.stop();
}

#[test]
fn with_disk_durability_acknowledged_orders_are_on_the_disks_of_a_quorum() {
    let mut cluster = Cluster::start(Logs::OnDisk);
    let (leader, mut alfa) = cluster.greeted();
    for _ in 0..20 {
        alfa.bids(100, "ACME", "24.00");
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
    cluster.restart_behind(leader, next);
    cluster.stop();
}

#[test]
fn a_paused_leader_follows_the_new_one() {
    let cluster = Cluster::new("", [FAILOVER_MS; 2], &Setup::default());
    let (paused, mut alfa) = cluster.greeted();
    cluster.nodes[paused].suspend();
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
    let cluster = Cluster::new("", [FAILOVER_MS; 2], &Setup::default());
    let (leader, mut alfa) = cluster.greeted();
    let term = cluster.counter(leader, "replica.term");
    cluster.nodes.iter().for_each(Node::suspend);
    // The pause lasts longer than the election timeout.
    thread::sleep(Duration::from_millis(FAILOVER_MS.into()) * 5 / 4);
    cluster.nodes.iter().for_each(|node| node.signal("CONT"));
    alfa.must_be_disconnected();
    let (next, _alfa) = cluster.greeted();
    eventually("a later term begins", || cluster.counter(next, "replica.term") > term);
    cluster.stop();
}

#[test]
fn a_learner_receives_everything_and_does_not_vote() {
    let mut cluster = Cluster::start(Logs::InMemory);
    let (leader, _alfa) = cluster.traded();
    let learner = cluster.start_learner();
    cluster.comes_to_have(learner, leader);
    eventually("the node is a learner", || cluster.counter(learner, "replica.learners") == 1);
    assert_eq!(cluster.counter(learner, "replica.votes"), 0);
    cluster.nodes[leader].kill9();
    let (next, _) = cluster.login("ALFA01", SessionId::BLANK, 1);
    cluster.comes_to_have(learner, next);
    cluster.restart_behind(leader, next);
    cluster.stop();
}

#[test]
fn an_emptied_node_does_not_create_its_cluster_a_second_time() {
    let mut cluster = Cluster::start(Logs::InMemory);
    cluster.login("ALFA01", SessionId::BLANK, 1);
    cluster.nodes[0].kill9();
    cluster.empty(0);
    let secrets = fs::read(cluster.nodes[0].site.secrets()).unwrap();
    // While no other node answers, it founds. It stops when they return.
    cluster.nodes[1..].iter().for_each(Node::suspend);
    cluster.nodes[0].launch(&[]);
    cluster.nodes[0].site.await_log_times("starting as a node of the cluster", 2);
    cluster.nodes[1..].iter().for_each(|node| node.signal("CONT"));
    cluster.nodes[0].must_fail();
    assert!(cluster.nodes[0].site.log_text().contains("another node knows host 1 in incarnation"));
    // While they answer, it joins in spite of its market file, and makes no new secrets.
    cluster.empty(0);
    cluster.rejoin(0, &[]);
    assert!(!cluster.nodes[0].site.secrets().exists());
    fs::write(cluster.nodes[0].site.secrets(), secrets).unwrap();
    cluster.greeted();
    cluster.stop();
}

#[test]
fn a_node_that_lost_its_memory_returns_as_a_new_incarnation() {
    let mut cluster = Cluster::steady(Logs::BehindOnDisk);
    let (leader, _alfa) = cluster.traded();
    let down = (leader + 1) % 3;
    cluster.comes_to_have(down, leader);
    cluster.nodes[down].kill9();
    let before = control_of(&cluster.nodes[down]);
    lose_power(&cluster.nodes[down]);
    cluster.rejoin(down, &[]);
    cluster.comes_to_have(down, leader);
    assert_eq!(cluster.counter(down, "replica.incarnation"), u64::from(before.incarnation) + 1);
    cluster.stop();
}

#[test]
fn a_node_that_lost_power_with_everything_on_disk_keeps_its_incarnation() {
    let mut cluster = Cluster::steady(Logs::OnDisk);
    let (leader, _alfa) = cluster.traded();
    let down = (leader + 1) % 3;
    cluster.comes_to_have(down, leader);
    let ordered = read_log(&cluster.nodes[down].site.commands()).0.last().unwrap().0.start;
    eventually("the order is durable", || durable_now(&cluster.nodes[down]) > ordered);
    cluster.nodes[down].kill9();
    let before = control_of(&cluster.nodes[down]);
    assert!(before.durable > Position::FIRST && before.durable_sequence > 1, "{before:?}");
    lose_power(&cluster.nodes[down]);
    cluster.restart_behind(down, leader);
    assert_eq!(cluster.counter(down, "replica.incarnation"), u64::from(before.incarnation));
    let logs = fs::read_dir(&cluster.nodes[down].site.logs).unwrap();
    let aside = logs
        .filter(|entry| entry.as_ref().unwrap().file_name().to_string_lossy().contains("aside"));
    assert_eq!(aside.count(), 0, "events are derived again from a known position, not set aside");
    cluster.stop();
}

#[test]
fn a_node_refuses_to_start_with_the_log_of_another_kind_of_setup() {
    let mut cluster = Cluster::steady(Logs::InMemory);
    cluster.login("ALFA01", SessionId::BLANK, 1);
    cluster.nodes[0].stop_in_order();
    let path = cluster.nodes[0].site.config();
    let mut alone = NodeConfig::read(&path);
    let section = alone.0.remove("cluster").unwrap();
    alone.write(&path).unwrap();
    must_say(&cluster.nodes[0].fails_to_start(), &["put the [cluster] section back"]);

    let mut node = Node::start();
    node.stop_in_order();
    node.site.configure(&format!("cluster = {section}"));
    must_say(&node.fails_to_start(), &["was written by a node without a cluster"]);
}
