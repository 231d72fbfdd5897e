//! First come, first served: the real gateways and stack on a simulated wire, whose tap is compared
//! with the command log.

mod sockets;
mod tap;
mod world;

use rialto::types::command::Command;
use rialto::types::{FRAME_COMMANDS_MAX, Nanos, Side};
use rialto::wire::soup::CLIENT_HEARTBEAT;

use self::world::{BrokerHost, World};

/// The bound that the manual states.
const UNANSWERED_MAX: u64 = 2_048;
/// Stands for the end of a session among the numbers of orders.
const DEPARTURE: u32 = 0;

impl World {
    /// The number of each order in the command log, and its receive time.
    fn logged(&self) -> Vec<(u32, Nanos)> {
        let (mut log, mut orders) = (self.pipeline.core.command_log.clone(), Vec::new());
        while let Some(frame) = log.next_frame().unwrap() {
            for lines in frame.records().map(|record| record.unwrap().lines) {
                let command = Command::parse(lines);
                if let Ok(Command::NewOrder(it)) = command {
                    orders.push((it.user_ref_num.0, it.header.receive_time));
                } else if let Ok(Command::PortDown(it)) = command {
                    orders.push((DEPARTURE, it.header.receive_time));
                }
            }
        }
        orders
    }

    /// Ends all trouble. Then every order over TCP must get its answer, and the log must have all
    /// orders as they reached the port.
    #[track_caller]
    fn must_be_fair(&mut self) {
        (self.trouble, self.speeds) = (0, [100; 4]);
        for broker in &mut self.brokers {
            broker.reads = true;
        }
        let is_done = |it: &BrokerHost| it.connection.is_none() || it.answered == it.entered;
        self.steps(200);
        self.until(|world| world.brokers.iter().all(is_done));
        let logged = self.logged();
        for (place, (logged, arrived)) in logged.iter().zip(&self.tap.orders).enumerate() {
            assert_eq!(logged, arrived, "order {place} of the log, and of the wire");
        }
        assert_eq!(logged.len(), self.tap.orders.len());
    }

    fn burst(&mut self, at: usize, orders: usize) {
        for _ in 0..orders {
            self.brokers[at].enters([Side::Buy, Side::Sell][self.random.index(2)]);
        }
    }

    /// One of the things that brokers do. The last broker reads nothing.
    fn stir(&mut self) {
        let at = self.random.index(self.brokers.len());
        match self.random.index(100) {
            0 => self.moves(at),
            1..4 => self.burst(at, 100),
            4..25 => self.brokers[at].unsent.extend(CLIENT_HEARTBEAT),
            25..75 => self.burst(at, 1),
            _ => {}
        }
        let all_but_one = self.brokers[at].unsent.len().saturating_sub(1).max(1);
        let most = [1, 30, all_but_one, usize::MAX, usize::MAX][self.random.index(5)];
        self.sends(at, most);
    }
}

#[test]
fn the_log_has_the_order_of_the_wire_whatever_the_network_and_the_stages_do() {
    let seed = rialto_harness::seed();
    for (brokers, over_ufo, shards) in [(4, 1, 1), (30, 8, 3), (200, 8, 1), (200, 8, 2)] {
        let mut world = World::sharded(seed, brokers, over_ufo, shards);
        world.brokers.last_mut().unwrap().reads = false;
        for phase in 0..8 {
            world.trouble = [0, 10, 50][phase % 3];
            world.speeds = [(); 4].map(|()| [5, 30, 100, 100][world.random.index(4)]);
            // A stage stands still until the gateway pushes back.
            if (2..6).contains(&phase) {
                (world.speeds[0], world.speeds[1 + usize::from(seed % 2 == 1)]) = (100, 0);
            }
            for _ in 0..100 {
                for _ in 0..world.random.index(9) {
                    world.stir();
                }
                world.steps(1);
            }
            world.pipeline.wait(Nanos::from_millis(300));
        }
        world.must_be_fair();
        let (tap, counters) = (&world.tap, world.pipeline.gateway.counters());
        assert!(tap.fills > 1_000 && tap.after_gap > 0, "{}, {}", tap.fills, tap.after_gap);
        assert!(brokers < 200 || counters.ring_full > 0, "{counters:?}");
    }
}

#[test]
fn whichever_stage_stands_still_the_gateway_admits_a_bounded_number_of_orders() {
    for stage in 1..4 {
        let mut world = World::new(1, 25, 0);
        world.speeds[stage] = 0;
        for at in 1..25 {
            world.burst(at, 200);
            world.sends(at, usize::MAX);
        }
        world.steps(200);
        let admitted = world.pipeline.gateway.counters().messages_in;
        let bound = UNANSWERED_MAX - 128..=UNANSWERED_MAX + FRAME_COMMANDS_MAX as u64;
        assert!(bound.contains(&admitted), "{admitted} without stage {stage}");
        // The quiet broker waits for what has arrived, and not for what the others send later.
        for at in 0..25 {
            world.burst(at, if at == 0 { 1 } else { 100 });
            world.sends(at, usize::MAX);
        }
        world.must_be_fair();
    }
}

#[test]
fn a_gateway_that_hangs_with_a_backlog_holds_the_others_for_50_ms() {
    let mut world = World::sharded(1, 2, 0, 2);
    for (at, orders) in [(1, 300), (0, 1)] {
        (0..orders).for_each(|_| world.brokers[at].enters(Side::Buy));
        world.sends(at, usize::MAX);
        world.steps(1);
        world.hung = Some(1);
    }
    for (millis, answered) in [(49, 0), (2, 1)] {
        world.steps(20 * millis);
        assert_eq!(world.brokers[0].answered, answered);
    }
}

#[test]
fn a_burst_of_datagrams_that_outruns_the_gateway_loses_none() {
    let mut world = World::new(1, 1, 1);
    world.burst(0, 10_000);
    world.sends(0, usize::MAX);
    world.must_be_fair();
    assert_eq!(world.tap.orders.len(), 10_000);
}

#[test]
fn only_reports_of_trades_wait_for_the_feed() {
    let mut world = World::new(1, 1, 0);
    world.speeds[3] = 0;
    for (side, answered) in [(Side::Buy, 1), (Side::Sell, 1)] {
        world.brokers[0].enters(side);
        world.sends(0, usize::MAX);
        world.steps(50);
        assert_eq!((world.brokers[0].answered, world.tap.fills), (answered, 0));
    }
    world.must_be_fair();
    assert_eq!(world.tap.fills, 2);
}

#[test]
fn a_logout_takes_effect_at_its_place_among_the_orders() {
    let mut world = World::new(1, 2, 0);
    for at in [0, 1, 0] {
        world.burst(at, 1);
        world.brokers[at].unsent.extend(&[0, 1, b'O'][..3 * at]);
        world.sends(at, usize::MAX);
    }
    world.steps(10);
    let logged: Vec<_> = world.logged().into_iter().map(|(number, _)| number).collect();
    assert_eq!(logged, [0x102, 0x103, DEPARTURE, 0x202]);
}

#[test]
fn a_heartbeat_soon_reveals_a_lost_last_datagram_even_if_the_first_is_lost_too() {
    let mut world = World::new(1, 1, 1);
    // The start of the day is the first message.
    for (lost_ms, next) in [(9, 3), (99, 4)] {
        world.brokers[0].enters(Side::Buy);
        world.sends(0, usize::MAX);
        world.trouble = 1_000;
        world.steps(20 * lost_ms);
        assert!(world.brokers[0].announced < next);
        world.trouble = 0;
        world.steps(20 * 3);
        assert_eq!(world.brokers[0].announced, next);
    }
}
