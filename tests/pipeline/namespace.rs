//! Kernel sockets on an interface that an operator changes, in a network namespace.

use std::net::{Ipv4Addr, SocketAddrV4, UdpSocket};
use std::process::Command;
use std::{env, thread};

use rialto::net::ipv4::Ipv4Network;
use rialto::net::{KernelConfig, Transport as _};
use rialto::types::Nanos;
use rialto_harness::prints;

use crate::network::{OURS, THEIRS, kernel};

const LINK: &str =
    "ip link add eth0 type veth peer far; for it in lo eth0 far; do ip link set $it up; done";
const OWN_ADDRESS: &str = "ip address add 10.9.0.11/24 dev eth0";

fn shell(script: &str) -> String {
    prints(Command::new("sh").args(["-ec", &format!("PATH=$PATH:/usr/sbin; {script}")]))
}

/// Runs the calling test again in a namespace with the interface `eth0`, and there runs `scenario`.
fn in_namespace(scenario: impl FnOnce()) {
    const IS_INSIDE: &str = "RIALTO_IN_NAMESPACE";
    if env::var_os(IS_INSIDE).is_some() {
        shell(LINK);
        return scenario();
    }
    let mut again = Command::new("unshare");
    again.args(["--map-root-user", "--net"]).arg(env::current_exe().unwrap()).env(IS_INSIDE, "1");
    again.args(["--exact", thread::current().name().unwrap(), "--nocapture"]);
    assert!(prints(&mut again).contains("1 passed"));
}

fn serving() -> KernelConfig {
    let service = Some("eth0".to_owned()).zip(Ipv4Network::new(*OURS.ip(), 24));
    KernelConfig { service, receive_port: Some(OURS.port()), ..KernelConfig::new(OURS) }
}

#[test]
fn after_a_restart_of_the_network_the_service_address_returns_and_leaves_alone() {
    in_namespace(|| {
        for restart in [format!("ip link delete eth0; {LINK}"), "ip address flush eth0".into()] {
            let (mut transport, _) = kernel(&serving());
            shell(&restart);
            for second in 1..3 {
                transport.poll(Nanos::from_secs(second));
                transport.confirm();
            }
            assert!(shell("ip route get 10.9.0.2").contains("dev eth0 src 10.9.0.1 "));
            shell(OWN_ADDRESS);
            let has_own = || shell("ip route get 10.9.0.2").contains("src 10.9.0.11 ");
            assert!(has_own());
            transport.shut();
            assert!(has_own() && !shell("ip route show table all").contains("10.9.0.1 "));
        }
    });
}

#[test]
fn datagrams_for_a_dead_host_leave_room_for_those_of_others() {
    in_namespace(|| {
        let (mut transport, _) = kernel(&serving());
        let other = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 5_000);
        let broker = UdpSocket::bind(other).unwrap();
        for _ in 0..5_000 {
            transport.send_datagram(SocketAddrV4::new(THEIRS, 5_000), &[7; 60]);
        }
        assert!(transport.send_datagram(other, b"answer"));
        assert_eq!(broker.recv(&mut [0; 9]).unwrap(), 6);
    });
}
