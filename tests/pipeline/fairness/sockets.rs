//! A gateway on kernel sockets, beside the trading port.

use std::io::Write as _;
use std::net::TcpStream;

use rialto::agent::Agent as _;
use rialto::gateway::Gateway;
use rialto::net::KernelTransport;
use rialto::types::{Nanos, Side};
use rialto::wire::soup::CLIENT_HEARTBEAT;
use rialto_harness::eventually;
use rialto_harness::pipeline::orders::{enter, packet};

use super::DEPARTURE;
use super::world::World;
use crate::network::{connect, kernel, loopback};

struct Beside {
    world: World,
    gateway: Gateway<KernelTransport>,
}

impl Beside {
    /// Returns the sessions of two brokers at the sockets too.
    fn new(at_the_port: u8) -> (Self, [TcpStream; 2]) {
        let (mut world, (transport, address)) =
            (World::new(1, at_the_port, 0), kernel(&loopback()));
        let streams = ["ALFA01", "BETA01"].map(|port| {
            let mut stream = connect(address);
            stream.write_all(&world.pipeline.login(port)).unwrap();
            stream
        });
        let mut beside = Self { gateway: world.pipeline.core.further(transport, 1), world };
        eventually("both are logged in", || beside.steps(20).gateway.counters().logins == 2);
        (beside, streams)
    }

    fn steps(&mut self, count: usize) -> &Self {
        for _ in 0..count {
            self.world.steps(1);
            self.gateway.do_work(self.world.pipeline.core.now).unwrap();
        }
        self
    }

    /// The numbers in the log, once it has this many.
    fn logged(&mut self, count: usize) -> Vec<u32> {
        eventually("all is sequenced", || self.steps(50).world.logged().len() >= count);
        self.world.logged().into_iter().map(|(number, _)| number).collect()
    }
}

fn bid(number: u32) -> Vec<u8> {
    packet(&enter(number, Side::Buy))
}

#[test]
fn neither_a_heartbeat_nor_half_an_order_reserves_a_place() {
    let (mut beside, [mut earlier, mut later]) = Beside::new(1);
    for (number, ahead) in [(1, 0), (3, 3), (5, 20)] {
        let bytes = [&CLIENT_HEARTBEAT[..], &bid(number + 1)].concat();
        later.write_all(&bytes[..ahead]).unwrap();
        earlier.write_all(&bid(number)).unwrap();
        later.write_all(&bytes[ahead..]).unwrap();
        assert!(beside.logged(number as usize + 1).is_sorted(), "{ahead} bytes ahead");
    }
}

#[test]
fn an_order_at_a_socket_passes_no_frame_that_waits_in_the_device() {
    let (mut beside, [mut later, _other]) = Beside::new(25);
    for at in 0..25 {
        beside.world.burst(at, 250);
        beside.world.sends(at, usize::MAX);
    }
    beside.world.reach_port(0, usize::MAX);
    beside.steps(1);
    later.write_all(&bid(1)).unwrap();
    assert_eq!(beside.logged(25 * 250 + 1).last(), Some(&1));
}

#[test]
fn the_trading_port_does_not_wait_for_a_gateway_beside_it_that_gets_no_core() {
    let (mut beside, [mut earlier, _other]) = Beside::new(1);
    earlier.write_all(&(1..=250).flat_map(bid).collect::<Vec<_>>()).unwrap();
    // First the orders are in its socket, and then most are in its queue.
    for answered in 1..=2 {
        beside.world.steps(20);
        beside.world.brokers[0].enters(Side::Buy);
        beside.world.sends(0, usize::MAX);
        beside.world.steps(20);
        assert_eq!(beside.world.brokers[0].answered, answered);
        beside.steps(2);
    }
    assert_eq!(beside.logged(252).len(), 252);
}

#[test]
fn all_that_came_before_a_reset_is_sequenced_before_the_sessions_end() {
    let (mut beside, [mut leaving, _other]) = Beside::new(1);
    leaving.write_all(&(1..=250).flat_map(bid).collect::<Vec<_>>()).unwrap();
    // With the answer to the login unread, this is a reset.
    drop(leaving);
    assert_eq!(beside.logged(251), (1..=250).chain([DEPARTURE]).collect::<Vec<_>>());
}

#[test]
fn a_new_login_waits_for_what_the_ports_session_has_in_the_kernel() {
    let (mut beside, [mut old, _other]) = Beside::new(1);
    beside.world.pipeline.wait(Nanos::from_millis(300));
    let mut new = connect(old.peer_addr().unwrap());
    beside.steps(5);
    old.write_all(&(1..=500).flat_map(bid).collect::<Vec<_>>()).unwrap();
    new.write_all(&[beside.world.pipeline.login("ALFA01"), bid(501)].concat()).unwrap();
    assert_eq!(beside.logged(501), (1..=501).collect::<Vec<_>>());
}

#[test]
fn a_login_at_another_gateway_waits_for_the_sessions_backlog_too() {
    let (mut beside, [mut old, _other]) = Beside::new(1);
    beside.world.pipeline.wait(Nanos::from_millis(300));
    let login = beside.world.pipeline.login("ALFA01");
    beside.world.connects_again(0);
    old.write_all(&(1..=500).flat_map(bid).collect::<Vec<_>>()).unwrap();
    beside.world.brokers[0].unsent = [login, bid(501)].concat();
    beside.world.sends(0, usize::MAX);
    assert_eq!(beside.logged(501), (1..=501).collect::<Vec<_>>());
}
