//! Bounds the instructions of an idle duty cycle, and of one order from its frame to its answer.
//!
//! Valgrind's callgrind counts them. Time is simulated and the device is in memory, so the counts
//! do not depend on the host's load. They have a meaning only in a release build, in which
//! `make test-long PARTS=instructions` runs these tests.
//!
//! The counts are higher than a node's: this device allocates its frames, this cycle always
//! visits the gateway twice, and an order's cycle also encodes the feed.

use std::assert_matches;
use std::process::Command;
use std::{env, fs, hint};

use rialto::net::{ClientConnection, ClientHost, MemoryDevice, Stack};
use rialto::types::{Side, TimeInForce};
use rialto::wire::soup::{self, Packet};
use rialto_harness::pipeline::Pipeline;
use rialto_harness::pipeline::orders::{order, packet};

use crate::network::{host, stack, tcp};
use crate::uncounted::Uncounted;

/// The bounds are about 5 % above the counts. Lower one when a change has lowered its count.
const IDLE_CYCLE_MAX: u64 = 2_700;
const ORDER_MAX: u64 = 18_100;

/// Set in the process that valgrind runs.
const COUNTED: &str = "RIALTO_COUNTED";
const WARM_UP: u32 = 500;
const ROUNDS: u32 = 2_000;

#[test]
#[cfg_attr(debug_assertions, ignore = "needs a release build: make test-long PARTS=instructions")]
fn an_idle_cycle_takes_few_instructions() {
    check("an_idle_cycle", "measured_idle_cycle", IDLE_CYCLE_MAX);
}

#[test]
#[cfg_attr(debug_assertions, ignore = "needs a release build: make test-long PARTS=instructions")]
fn an_order_takes_few_instructions() {
    check("an_order", "measured_order", ORDER_MAX);
}

/// Runs the test whose name begins with `test` again, under valgrind, and compares the mean
/// instructions of `function` with `most`.
fn check(test: &str, function: &str, most: u64) {
    if env::var_os(COUNTED).is_some() {
        return trade();
    }
    let directory = tempfile::tempdir().unwrap();
    let output = directory.path().join("counts");
    let mut valgrind = Command::new("valgrind");
    valgrind.args(["--tool=callgrind", &format!("--toggle-collect=*{function}")]);
    valgrind.arg(format!("--callgrind-out-file={}", output.display()));
    valgrind.arg(env::current_exe().unwrap()).arg(format!("instructions::{test}"));
    let ran = valgrind.env(COUNTED, "1").output();
    let ran = ran.expect("valgrind, which `hwconfig/setup.sh test` installs");
    assert!(ran.status.success(), "{ran:?}");

    let counts = fs::read_to_string(output).unwrap();
    let total = counts.lines().find_map(|line| line.strip_prefix("summary: ")).unwrap();
    let mean = total.parse::<u64>().unwrap() / u64::from(ROUNDS);
    println!("{function}: {mean} instructions, at most {most}");
    assert!(mean <= most, "{function}: {mean} instructions");
    assert!(mean > most / 2, "{function}: only {mean} instructions; was it counted?");
}

type Path = Pipeline<Stack<Uncounted>>;

/// Enters orders that rest, one at a time, with idle cycles between them.
fn trade() {
    let (stack, far) = stack(tcp(), 1_024);
    let mut path = Pipeline::open(stack, 16 << 20, "");
    let mut host = host(far, path.core.now);
    let mut broker = BrokerConnection { connection: host.connect(40_001), host };
    settle(&mut path, &mut broker);
    broker.send(&path, &path.login("ALFA01"));
    settle(&mut path, &mut broker);

    for number in 1..=WARM_UP + ROUNDS {
        let is_counted = number > WARM_UP;
        let price = 200_000 + number % 70 * 100;
        broker.send(&path, &packet(&order(number, Side::Buy, "ACME", price, TimeInForce::Day)));
        if is_counted {
            measured_order(&mut path);
        } else {
            cycle(&mut path);
        }
        let answer = broker.receive(&path);
        let (answer, _) = soup::parse(&answer, 1_024).unwrap().expect("answered in one cycle");
        assert_matches!(answer, Packet::SequencedData([b'A', ..]));

        settle(&mut path, &mut broker);
        if is_counted {
            measured_idle_cycle(&mut path);
        } else {
            cycle(&mut path);
        }
    }
}

/// Runs cycles until the feed has left, and each side has the other's acknowledgments.
fn settle(path: &mut Path, broker: &mut BrokerConnection) {
    for _ in 0..5 {
        broker.receive(path);
        cycle(path);
    }
}

struct BrokerConnection {
    host: ClientHost<MemoryDevice>,
    connection: ClientConnection,
}

impl BrokerConnection {
    fn send(&mut self, path: &Path, bytes: &[u8]) {
        assert_eq!(self.host.send(self.connection, bytes), bytes.len());
        self.host.poll(path.core.now);
    }

    fn receive(&mut self, path: &Path) -> Vec<u8> {
        self.host.poll(path.core.now);
        let mut bytes = vec![0; 1_024];
        let count = self.host.receive(self.connection, &mut bytes);
        bytes.truncate(count);
        bytes
    }
}

fn cycle(path: &mut Path) {
    path.cycle(&mut |agent, now| {
        agent.do_work(now).unwrap();
    });
}

// Each function does something of its own, so that the compiler does not merge them.

#[inline(never)]
fn measured_order(path: &mut Path) {
    cycle(path);
    hint::black_box(0);
}

#[inline(never)]
fn measured_idle_cycle(path: &mut Path) {
    cycle(path);
    hint::black_box(1);
}
