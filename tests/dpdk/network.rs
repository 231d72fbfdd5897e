//! A node in a venue's network: cables are pulled, VLANs are tagged, and the feed has its own way.

use std::collections::BTreeSet;
use std::fs;
use std::net::{Ipv4Addr, UdpSocket};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::Duration;

use rialto::net::{Device as _, DpdkDevice, PortSettings, Ports};
use rialto::types::{SessionId, Side};
use rialto_harness::{Broker, credentials, eventually, signal, wait_for};
use serde_json::Value;

use crate::lab::{
    BESIDE_THE_SERVER, BEYOND_THE_WIRE, OURS, PATIENCE, apart, eal, require_taps, run,
};
use crate::node::{Files, as_brokers, enter, must_hear};

const GROUP: Ipv4Addr = Ipv4Addr::new(239, 9, 9, 9);

#[test]
fn a_pulled_cable_is_noticed_and_the_address_is_announced_when_it_is_back() {
    as_brokers(BEYOND_THE_WIRE, || {
        let files = Files::new("");
        let _node = files.start();
        reach(&files, "order_entry.link", &[("up", 1)]);
        // The announcements of the start must be over. Without brokers, the other frames are the
        // feed and the reports of its group.
        eventually("two announcements", || {
            let counter = |name| files.counter(&format!("order_entry.stack.{name}")).unwrap();
            counter("tx_frames") >= counter("datagrams") + counter("membership_reports") + 2
        });
        run("ip link set lab0 down");
        reach(&files, "order_entry.link", &[("up", 0), ("speed_mbps", 0), ("devices_down", 1)]);
        reach(&files, "health", &[("link_up", 0), ("can_trade", 0)]);
        logs(&files, "the link is down");
        let doctor = files.rialto(&["doctor", "--config", "node.toml"]);
        assert!(doctor.contains("the port of order entry has no link"), "{doctor}");

        // The kernel learns the address from an announcement, and has no reason to ask for it.
        fs::write("/proc/sys/net/ipv4/conf/lab0/arp_accept", "1").unwrap();
        assert_eq!(run("ip neigh show 10.9.0.1"), "");
        run("ip link set lab0 up");
        eventually("an announcement", || run("ip neigh show 10.9.0.1").contains("lladdr"));
        reach(&files, "health", &[("link_up", 1)]);
        assert!(files.counter("order_entry.link.changes") >= Some(2));
        assert_eq!(files.counter("order_entry.link.crc_errors"), None, "the driver has none");
    });
}

#[test]
fn a_session_goes_on_over_the_standby_link_and_back() {
    require_taps();
    as_brokers(BESIDE_THE_SERVER, || {
        let files =
            Files::new("[dpdk]\ndevice = 'net_tap0,iface=tap0'\nstandby = 'net_tap1,iface=tap1'");
        let _node = files.start();
        run("ip addr add 10.9.0.2/32 dev lo");
        let route = |tap| run(&format!("ip route replace {OURS} dev {tap} src 10.9.0.2"));
        reach(&files, "order_entry.link", &[("devices_down", 0), ("on_standby", 0)]);
        route("tap0");
        let mut broker = files.log_in("ALFA01", 1);
        must_hear(&mut broker, &["system S"]);
        for (number, state, tap, on_standby) in [(1, "down", "tap1", 1), (2, "up", "tap0", 0)] {
            run(&format!("ip link set tap0 {state}"));
            route(tap);
            enter(&mut broker, number, Side::Buy);
            must_hear(&mut broker, &[format!("accepted #{number} ")]);
            let expected = [("on_standby", on_standby), ("devices_down", on_standby), ("up", 1)];
            reach(&files, "order_entry.link", &expected);
        }
        logs(&files, "the standby link has taken over");
        // The stack publishes its counters later than the link does.
        reach(&files, "order_entry.stack", &[("opened", 1)]);
    });
}

/// Reports a reset of the first port as its driver would, when the file `reset` appears.
const RESET: &str = r#"
    #define _GNU_SOURCE
    #include <dlfcn.h>
    #include <unistd.h>
    enum { RTE_ETH_EVENT_INTR_RESET = 3 };
    int rte_eth_link_get_nowait(unsigned short port, void *link) {
        int (*report)(void *, int, void *) = dlsym(RTLD_NEXT, "rte_eth_dev_callback_process");
        int (*real)(unsigned short, void *) = dlsym(RTLD_NEXT, "rte_eth_link_get_nowait");
        if (unlink("reset") == 0)
            report(dlsym(RTLD_DEFAULT, "rte_eth_devices"), RTE_ETH_EVENT_INTR_RESET, 0);
        return real(port, link);
    }"#;

#[test]
fn a_node_opens_its_port_again_after_a_reset_of_the_device() {
    as_brokers(BEYOND_THE_WIRE, || {
        let files = Files::new("");
        let [source, library] = ["reset.c", "reset.so"].map(|name| files.0.file(name));
        fs::write(&source, RESET).unwrap();
        run(&format!("cc -shared -fPIC -o {library} {source}"));
        let _node = files.start_with(&[&format!("LD_PRELOAD={library}")]);
        fs::write(files.0.join("reset"), "").unwrap();
        logs(&files, "was reset");
        reach(&files, "sequencer", &[("term", 2)]);
        reach(&files, "node", &[("ready", 1)]);
        trade(&mut files.log_in("ALFA01", 1), &mut files.log_in("BETA01", 1));
    });
}

#[test]
fn a_standby_that_could_never_take_over_is_refused() {
    as_brokers(BEYOND_THE_WIRE, || {
        let files = Files::new("dpdk.standby = 'net_af_packet1,iface=rialto1'");
        let said = files.rialto(&["port-test", "--peer", "10.9.0.2", "--config", "node.toml"]);
        assert!(said.contains("net_af_packet0: its driver reports a link at all times"), "{said}");
    });
}

#[test]
fn orders_and_feed_cross_a_trunk_in_their_vlans_and_tshark_reads_the_capture() {
    require_taps();
    as_brokers(BEYOND_THE_WIRE, || {
        run("ip addr flush dev lab0");
        let _switch = Switch::start();
        run("ip addr add 10.9.0.2/24 dev vlan100");
        run("ip addr add 10.9.5.2/24 dev vlan200");
        let files = Files::new(
            "[dpdk]\nvlan = 100\npriority = 5\ndscp = 46\nmss = 1200\n\
             feed = { vlan = 200, priority = 3, dscp = 34, address = '10.9.5.1' }\n\
             capture.file = 'capture/port.pcap'",
        );
        let tested = files.rialto(&["port-test", "--peer", "10.9.0.2", "--config", "node.toml"]);
        assert!(tested.contains("10.9.0.2 answered"), "{tested}");
        let mut node = files.start();
        trade_and_hear_the_feed(&files);
        node.stop();

        let tshark = |filter: &str, fields: &str| -> BTreeSet<String> {
            let file = files.0.join("capture/port.pcap");
            let options = "-o ip.check_checksum:TRUE -d tcp.port==9001,soupbintcp -T fields";
            let rows = run(&format!("tshark -r {} {options} -Y {filter} {fields}", file.display()));
            rows.lines().map(|row| row.replace('\t', " ")).collect()
        };
        let marks = "-e ip.src -e ip.proto -e vlan.id -e vlan.priority -e ip.dsfield.dscp \
                     -e ip.checksum.status -e tcp.options.mss_val";
        assert_eq!(
            Vec::from_iter(tshark("ip.src==10.9.0.1||ip.src==10.9.5.1", marks)),
            ["10.9.0.1 6 100 5 46 1 ", "10.9.0.1 6 100 5 46 1 1200", "10.9.5.1 17 200 3 34 1 "]
        );
        let users = tshark("soupbintcp.username", "-e soupbintcp.username");
        assert_eq!(Vec::from_iter(users), ["ALFA01", "BETA01"], "received frames are captured too");
        assert_eq!(files.counter("capture.lost"), Some(0));
    });
}

#[test]
fn stat_names_the_lossy_session_and_a_reload_captures_only_that_one() {
    as_brokers(BEYOND_THE_WIRE, || {
        let files = Files::new("");
        let node = files.start();
        let [mut sound, mut lossy] = ["ALFA01", "BETA01"].map(|name| files.log_in(name, 1));
        let rows = || -> Vec<Value> {
            let said = files.rialto(&["stat", "--connections", "--json", "logs"]);
            said.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
        };
        let row = wait_for("its row", || rows().into_iter().find(|row| row["port"] == "BETA01"));
        let peer = row["peer"].as_str().unwrap();
        let (_, port) = peer.split_once(':').unwrap();
        let plain = fs::read_to_string(files.0.join("node.toml")).unwrap();
        let reload = |more: &str, count| {
            fs::write(files.0.join("node.toml"), format!("{plain}\n{more}")).unwrap();
            signal(node.id(), "HUP");
            reach(&files, "node", &[("reloads", count)]);
        };
        reload(&format!("[dpdk.capture]\nfile = 'one.pcap'\npeer = '{peer}'"), 1);

        run(&format!("ip rule add sport {port} blackhole"));
        eventually("it comes first, for its retransmissions", || {
            let worst = rows().swap_remove(0);
            worst["port"] == "BETA01" && worst["retransmissions"].as_u64() > Some(2)
        });
        run(&format!("ip rule del sport {port} blackhole"));
        trade(&mut sound, &mut lossy);
        reload("", 2);
        enter(&mut lossy, 2, Side::Buy);
        must_hear(&mut lossy, &["accepted #2 "]);

        let tshark =
            format!("tshark -r {} -Y tcp -T fields -e tcp.srcport", files.0.file("one.pcap"));
        assert_eq!(run(&tshark).lines().collect::<BTreeSet<_>>(), [port, "9001"].into());
        logs(&files, "name=BETA01");
    });
}

#[test]
fn the_feed_leaves_through_a_port_of_its_own_whose_link_counts() {
    as_brokers(BEYOND_THE_WIRE, || {
        run("ip addr add 10.9.5.2/24 dev lab1");
        let files = Files::new(
            "dpdk.feed = { device = 'net_af_packet1,iface=rialto1', address = '10.9.5.1' }",
        );
        let _node = files.start();
        trade_and_hear_the_feed(&files);
        eventually("its counters", || files.counter("feed.port.tx_packets") > Some(0));
        run("ip link set lab1 down");
        reach(&files, "feed.link", &[("up", 0)]);
        reach(&files, "health", &[("link_up", 0)]);
        assert_eq!(files.counter("order_entry.link.up"), Some(1));
    });
}

#[test]
fn a_program_of_the_host_trades_with_a_broker_beyond_the_port() {
    require_taps();
    as_brokers(BESIDE_THE_SERVER, || {
        let files =
            Files::new("order_entry.local = '127.0.0.1:9001'\ndpdk.device = 'net_tap0,iface=tap0'");
        let _node = files.start();
        run("ip addr add 10.9.0.2/24 dev tap0");
        let mut seller = files.log_in("ALFA01", 1);
        let login = credentials(&files.0.join("secrets"), "BETA01").unwrap();
        let local = (Ipv4Addr::LOCALHOST, 9_001).into();
        trade(&mut seller, &mut Broker::login_to(local, login, SessionId::BLANK, 1).unwrap());
        reach(&files, "order_entry_local", &[("logins", 1)]);
    });
}

#[test]
fn ports_are_found_by_name_and_each_has_its_own_thread_and_mtu() {
    apart(&[], || {
        let ring = |name: &str, mtu| PortSettings { mtu, ..port(name) };
        let rings = [ring("net_ring0", None), ring("net_ring1", Some(9_000))];
        let start = || Ports::start(&eal(""), &rings.each_ref()).unwrap();
        let second = start().open(&rings[1]).unwrap().remove(0);
        let first = start().open(&rings[0]).unwrap().remove(0);
        thread::scope(|scope| {
            for (mut device, mtu) in [(first, 1_500), (second, 9_000)] {
                scope.spawn(move || {
                    assert_eq!(device.mtu(), mtu);
                    // A ring receives what it has sent.
                    send(&mut device, &vec![7; mtu + 18]);
                    assert_eq!(frames(&mut device), [vec![7; mtu + 18]]);
                });
            }
        });
    });
}

/// Waits until the counters of `block` have these values.
fn reach(files: &Files, block: &str, values: &[(&str, u64)]) {
    let has =
        |&(name, value): &(&str, u64)| files.counter(&format!("{block}.{name}")) == Some(value);
    eventually(&format!("{block}: {values:?}"), || values.iter().all(has));
}

fn logs(files: &Files, words: &str) {
    eventually(words, || fs::read_to_string(files.0.join("log")).unwrap().contains(words));
}

fn trade(seller: &mut Broker, buyer: &mut Broker) {
    enter(seller, 1, Side::Sell);
    must_hear(seller, &["system S", "accepted #1 "]);
    enter(buyer, 1, Side::Buy);
    must_hear(buyer, &["system S", "accepted #1 ", "executed #1 "]);
    must_hear(seller, &["executed #1 "]);
}

/// Two brokers trade, and a subscriber at 10.9.5.2 gets the order from 10.9.5.1.
fn trade_and_hear_the_feed(files: &Files) {
    let subscriber = UdpSocket::bind((GROUP, 9_100)).unwrap();
    subscriber.join_multicast_v4(&GROUP, &Ipv4Addr::new(10, 9, 5, 2)).unwrap();
    subscriber.set_read_timeout(Some(PATIENCE)).unwrap();
    trade(&mut files.log_in("ALFA01", 1), &mut files.log_in("BETA01", 1));
    let mut datagram = [0; 1_500];
    while !datagram.windows(4).any(|bytes| bytes == b"ACME") {
        let (_, from) = subscriber.recv_from(&mut datagram).unwrap();
        assert_eq!(from.ip(), Ipv4Addr::new(10, 9, 5, 1));
    }
    subscriber.send_to(b"", "10.9.5.1:9").unwrap();
    eventually("an answer to ARP", || run("ip neigh show 10.9.5.1").contains("lladdr"));
}

fn port(device: &str) -> PortSettings {
    let (device, queues, mbufs) = (device.to_owned(), 1, 2_047);
    PortSettings {
        device,
        queues,
        mbufs,
        rx_descriptors: 256,
        tx_descriptors: 256,
        ..Default::default()
    }
}

fn send(device: &mut DpdkDevice, frame: &[u8]) {
    device.transmit(frame.len(), |sent| sent.copy_from_slice(frame)).unwrap();
    device.flush();
}

fn frames(device: &mut DpdkDevice) -> Vec<Vec<u8>> {
    let mut burst = device.receive();
    std::iter::from_fn(|| Some(burst.as_mut()?.next_frame()?.to_vec())).collect()
}

/// A switch with the trunk `lab0` and the access ports `vlan100` and `vlan200`. Not every kernel
/// has VLANs of its own.
struct Switch(Arc<AtomicBool>, Option<thread::JoinHandle<()>>);

impl Switch {
    fn start() -> Self {
        let (stop, (ready, is_ready)) = (Arc::new(AtomicBool::new(false)), mpsc::channel());
        let stopped = Arc::clone(&stop);
        let thread = thread::spawn(move || {
            let devices =
                ["net_af_packet0,iface=lab0", "net_tap0,iface=vlan100", "net_tap1,iface=vlan200"];
            let settings = devices.map(port);
            let ports = Ports::start(&eal(""), &settings.each_ref()).unwrap();
            let [mut trunk, first, second] =
                settings.map(|port| ports.open(&port).unwrap().remove(0));
            let mut access = [(100, first), (200, second)];
            ready.send(()).unwrap();
            while !stopped.load(Ordering::Relaxed) {
                let tagged = frames(&mut trunk);
                for (vlan, port) in &mut access {
                    // The priority is in the third byte of the tag.
                    let is_in = |frame: &&Vec<u8>| frame[12..14] == [0x81, 0] && frame[15] == *vlan;
                    for frame in tagged.iter().filter(is_in) {
                        send(port, &[&frame[..12], &frame[16..]].concat());
                    }
                    for frame in frames(port) {
                        send(
                            &mut trunk,
                            &[&frame[..12], &[0x81, 0, 0, *vlan], &frame[12..]].concat(),
                        );
                    }
                }
                thread::sleep(Duration::from_micros(200));
            }
        });
        is_ready.recv().unwrap();
        Self(stop, Some(thread))
    }
}

impl Drop for Switch {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
        let _ = self.1.take().map(thread::JoinHandle::join);
    }
}
