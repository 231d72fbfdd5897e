//! Whole nodes over a DPDK port, with brokers that use the kernel's TCP.

use std::assert_matches;
use std::fs;
use std::net::{Ipv4Addr, TcpStream};
use std::process::Command;

use rialto::client::ClientError;
use rialto::counters::CounterReader;
use rialto::net::steering::{PLACES, Spread};
use rialto::types::{SessionId, Side};
use rialto_harness::{Broker, Running, Scratch, credentials, eventually, order};

use crate::lab::{
    BESIDE_THE_SERVER, BEYOND_THE_WIRE, OURS, PATIENCE, apart, both_ends, repeated_syns,
    require_taps, run,
};
use crate::{LAB, with_node_files};

pub(crate) const ORDER_ENTRY: (Ipv4Addr, u16) = (OURS, 9_001);

#[test]
fn node_with_too_small_an_mtu_does_not_start_and_names_the_remedy() {
    apart(&[LAB], || {
        run("ip link set rialto0 mtu 1499");
        let files = Files::new("");
        // If the node starts, the time-out ends it with another status.
        let output = files.command(&["timeout", "60"]).output().unwrap();
        let why = "the device's MTU of 1499 is below 1500, which the feed's datagrams need: \
                   use ip link set dev INTERFACE mtu 1500";
        assert!(output.stdout.is_empty() && output.status.code() == Some(1), "{output:?}");
        assert!(String::from_utf8_lossy(&output.stderr).contains(why), "{output:?}");
    });
}

/// The client's kernel does not notice the node's death, so only the new node can tell it. No timer
/// of that kernel may be needed: the node announces its address, resets the old connection and
/// accepts the first SYN.
#[test]
fn client_reconnects_to_a_restarted_node_without_waiting_for_a_timer() {
    as_brokers(BEYOND_THE_WIRE, || {
        let files = Files::new("");
        let mut node = files.start();
        let mut session = files.log_in("ALFA01", 0);
        // From now on the kernel repeats an ARP request only after an hour.
        fs::write("/proc/sys/net/ipv4/neigh/lab0/retrans_time_ms", "3600000").unwrap();
        let repeated = [1, 2, 3].map(|number| {
            node.kill();
            // After some seconds without an answer the kernel does this itself: it forgets the
            // Ethernet address and holds its segments until a host announces the address.
            run("ip neigh del 10.9.0.1 dev lab0");
            enter(&mut session, number, Side::Buy);
            assert!(run("ip neigh show 10.9.0.1").contains("INCOMPLETE"));
            node = files.start();
            let lost = session.client.receive(PATIENCE).map(drop);
            assert_matches!(lost, Err(ClientError::Closed | ClientError::Io { .. }));
            let repeated;
            (session, repeated) = repeated_syns(|| files.log_in("ALFA01", 0));
            repeated
        });
        // A node that gets no core for a second also causes a repetition.
        assert!(repeated.contains(&0), "repeated SYNs: {repeated:?}");
    });
}

#[test]
fn hosts_trade_over_two_queues_of_af_packet() {
    as_brokers(BEYOND_THE_WIRE, || trade_over_two_shards("net_af_packet0,iface=rialto0", "lab0"));
}

/// Only the host's operator can reserve huge pages, so this is a test only with its feature.
#[cfg_attr(feature = "test-hugepages", test)]
#[cfg_attr(not(feature = "test-hugepages"), expect(dead_code, reason = "it must still compile"))]
fn orders_are_answered_from_packet_buffers_in_huge_pages() {
    let free = fs::read_to_string("/sys/kernel/mm/hugepages/hugepages-2048kB/free_hugepages");
    let free: u64 = free.unwrap().trim().parse().unwrap();
    assert!(free >= 80, "{free} of 80 huge pages are free: sysctl vm.nr_hugepages=80");
    as_brokers(BEYOND_THE_WIRE, || {
        let files = Files::new(
            "dpdk.eal_args = ['--no-pci', '--no-telemetry', '--in-memory', '-m', '128']",
        );
        let _node = files.start();
        let mut broker = files.log_in("ALFA01", 0);
        enter(&mut broker, 1, Side::Buy);
        assert!(broker.hears().starts_with("accepted"));
    });
}

#[test]
fn hosts_trade_over_two_queues_of_a_tap() {
    require_taps();
    as_brokers(BESIDE_THE_SERVER, || trade_over_two_shards("net_tap0,iface=tap0", "tap0"));
}

/// Hosts of both shards take over a port from each other again and again, then two hosts trade. The
/// device chooses the queue of each frame, and this must make no difference to them.
fn trade_over_two_shards(device: &str, interface: &str) {
    let files = Files::new(&format!(
        r#"order_entry.shards = 2
        [dpdk]
        device = "{device}"
        [placement]
        threads = [
            {{ agents = ["order_entry"] }},
            {{ agents = ["order_entry", "sequencer", "engine", "market_data", "admin"] }},
        ]
        "#
    ));
    let _node = files.start();
    let hosts: Vec<_> = (2..12).map(|host| Ipv4Addr::new(10, 9, 0, host)).collect();
    for host in &hosts {
        run(&format!("ip addr replace {host}/24 dev {interface}"));
    }
    run(&format!("ip link set {interface} up"));
    let connect_from = |host| run(&format!("ip route replace {OURS} dev {interface} src {host}"));
    let spread = Spread::new(2, OURS, PLACES);
    let log_in = |shard, port| {
        connect_from(*hosts.iter().find(|&&host| spread.shard_of(host) == shard).unwrap());
        files.log_in(port, 1)
    };

    let mut expected = vec!["system S".to_owned()];
    let mut seller: Option<Broker> = None;
    for number in 1..=8_u8 {
        let mut newer = log_in(number % 2, "ALFA01");
        must_hear(&mut newer, &expected);
        if let Some(mut older) = seller.take() {
            older.must_be_disconnected();
        }
        enter(&mut newer, number, Side::Sell);
        expected.push(format!("accepted #{number} "));
        must_hear(&mut newer, &expected[expected.len() - 1..]);
        seller = Some(newer);
    }
    // The last session is on the first shard, the buyer's on the second.
    let mut buyer = log_in(1, "BETA01");
    enter(&mut buyer, 1, Side::Buy);
    must_hear(&mut buyer, &["system S", "accepted #1 ", "executed #1 "]);
    must_hear(&mut seller.unwrap(), &["executed #1 "]);

    // Many connections at once, from all hosts: each is served by its own shard.
    let (logins, mut open) = ([4, 5], Vec::new());
    let mut due = logins;
    for &host in &hosts {
        connect_from(host);
        open.push(TcpStream::connect(ORDER_ENTRY).unwrap());
        due[usize::from(spread.shard_of(host))] += 1;
    }
    eventually(&format!("connections {due:?}"), || files.of_shards("connections") == due);
    drop(open);
    assert_eq!(files.of_shards("logins"), logins);
    assert_eq!(files.of_shards("stack.passed_lost"), [0, 0]);
    assert_eq!(files.of_shards("stack.rst_sent"), [0, 0], "a segment reached the wrong shard");
}

/// Runs `scenario` at `place` in a new lab. Its first process stays at the node's end of the wire.
pub(crate) fn as_brokers(place: &[&str], scenario: impl FnOnce()) {
    both_ends(place, |mut brokers| assert!(brokers.status().unwrap().success()), scenario);
}

/// The files of a node.
pub(crate) struct Files(pub(crate) Scratch);

impl Files {
    pub(crate) fn new(changes: &str) -> Self {
        Self(with_node_files(Scratch::on_disk(), changes))
    }

    /// The command of the node, after `prefix`. The first start creates the market.
    fn command(&self, prefix: &[&str]) -> Command {
        let mut command = Command::new(prefix[0]);
        command.args(&prefix[1..]).arg(env!("CARGO_BIN_EXE_rialto")).current_dir(&self.0);
        command.args(["run", "--config", "node.toml"]);
        if !self.0.join("secrets").exists() {
            command.args(["--market", "market.toml", "--secrets", "secrets"]);
        }
        command
    }

    /// Starts the node in the network of the lab's first process.
    pub(crate) fn start(&self) -> Running {
        self.start_with(&[])
    }

    /// Starts the node with these variables in its environment.
    pub(crate) fn start_with(&self, variables: &[&str]) -> Running {
        let prefix = ["nsenter", "--target", "1", "--net", "env"];
        let mut command = self.command(&[&prefix, variables].concat());
        Running::start(&mut command, &self.0.join("log")).unwrap()
    }

    /// The output of a command of `rialto` in the node's network.
    pub(crate) fn rialto(&self, arguments: &[&str]) -> String {
        let mut command = Command::new("nsenter");
        command.args(["--target", "1", "--net", env!("CARGO_BIN_EXE_rialto")]).args(arguments);
        let output = command.current_dir(&self.0).output().unwrap();
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    }

    pub(crate) fn log_in(&self, port: &str, sequence: u64) -> Broker {
        let credentials = credentials(&self.0.join("secrets"), port).unwrap();
        Broker::login_to(ORDER_ENTRY.into(), credentials, SessionId::BLANK, sequence).unwrap()
    }

    /// The value of a counter; `None` if the node does not have it.
    pub(crate) fn counter(&self, name: &str) -> Option<u64> {
        let reader = CounterReader::open(&self.0.join("logs")).unwrap();
        reader.counters().find(|(known, _)| known == name).map(|(_, value)| value)
    }

    /// The value of a counter for each shard.
    fn of_shards(&self, name: &str) -> [u64; 2] {
        [0, 1].map(|shard| self.counter(&format!("order_entry.{shard}.{name}")).expect("counted"))
    }
}

pub(crate) fn enter(broker: &mut Broker, number: u8, side: Side) {
    broker.enters_as(number.into(), order(side, 100, "ACME", "25.00"));
}

/// Receives messages whose texts begin like these.
#[track_caller]
pub(crate) fn must_hear(broker: &mut Broker, expected: &[impl AsRef<str>]) {
    for start in expected.iter().map(AsRef::as_ref) {
        let heard = broker.hears();
        assert!(heard.starts_with(start), "{heard} instead of {start}");
    }
}
