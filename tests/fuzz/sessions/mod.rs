//! A script for three clients of a whole exchange: gateway, sequencer, engine and feed.
//!
//! A step has three bytes: a letter, the client (modulo 3) and a number `n`. Bytes that begin no
//! step are skipped. The exchange runs only in `t` and `w`, so other steps can coincide.
//!
//! | letter | the client |
//! |---|---|
//! | `c`, `u` | begins anew over TCP or UDP, for port ALFA01 if `n` is even, else for P00000 |
//! | `l` | logs in with the right secret, and over TCP asks for sequence `n` |
//! | `b`, `s` | buys or sells 100 ACME at 24.00 plus `n` cents |
//! | `x` | cancels order `n`; the orders of all clients are numbered from 1 |
//! | `m` | sends the next `n` bytes of the script as an OUCH message |
//! | `r` | sends the next `n` bytes of the script as they are |
//! | `p` | from now on delivers at most `n` + 1 bytes in a cycle |
//! | `z`, `g` | stops reading, or goes on |
//! | `e`, `d` | closes its direction of the connection, or resets it |
//! | `t` | lets the exchange run `n` cycles, modulo 64 |
//! | `w` | waits `n` times 40 ms |

mod client;
mod wire;

use std::net::{Ipv4Addr, SocketAddrV4};

use rialto::agent::Agent;
use rialto::event_store::SEGMENT_BYTES_MIN;
use rialto::types::{Nanos, Side, TimeInForce};
use rialto::wire::ouch::Outbound;
use rialto::wire::soup::CLIENT_HEARTBEAT;
use rialto_harness::pipeline::{Pipeline, orders, ports};

use self::client::{Client, Stream};
use self::wire::WireEnd;

/// The rest of a script is ignored, so that its events fit in one segment.
const SCRIPT_BYTES_MAX: usize = 2_048;
/// Cycles in which an idle exchange answers an order, with a margin.
const ANSWER_CYCLES: usize = 12;
/// The unit of `w`. The longest wait is shorter than the honest client's heartbeat timeout.
const WAIT_UNIT_MS: u64 = 40;
/// Units of waiting after which an answer is overdue.
const PATIENCE: usize = 100;

/// Two ports of ALFA, whose order entry a script may disable, and one of another firm.
const PORTS: [&str; 3] = ["ALFA01", "P00000", "BETA01"];
/// The script has the ports before this one.
const HONEST_PORT: usize = 2;
/// The script has the clients before this one.
const HONEST_CLIENT: usize = 3;

/// Hosts. The script's wrong secrets delay logins only from its own.
const SCRIPT_HOST: Ipv4Addr = Ipv4Addr::new(10, 9, 0, 2);
const HONEST_HOST: Ipv4Addr = Ipv4Addr::new(10, 9, 0, 3);

/// Everything that clients receive is valid SoupBinTCP or UFO, with OUCH messages. No session has a
/// gap in its messages. An honest client beside the others gets the answer to its order.
pub(crate) fn target(script: &[u8]) {
    play(script);
}

fn play(script: &[u8]) -> World {
    let mut world = World::new();
    world.log_in_honestly(HONEST_CLIENT, HONEST_PORT);
    let mut rest = &script[..script.len().min(SCRIPT_BYTES_MAX)];
    while let Some(after) = world.step(rest) {
        rest = after;
    }
    world.check_honest_order();
    world.check_streams();
    world
}

/// An exchange and its clients.
struct World {
    pipeline: Pipeline<WireEnd>,
    far: WireEnd,
    clients: [Option<Client>; HONEST_CLIENT + 1],
    streams: [Stream; PORTS.len()],
    last_source_port: u16,
    last_order: u32,
}

impl World {
    fn new() -> Self {
        let far = WireEnd::default();
        Self {
            pipeline: Pipeline::open(far.clone(), SEGMENT_BYTES_MIN, &ports(1)),
            far,
            clients: Default::default(),
            streams: Default::default(),
            last_source_port: 40_000,
            last_order: 0,
        }
    }

    /// Takes the first step of a script and returns the rest; `None` at its end.
    fn step<'a>(&mut self, script: &'a [u8]) -> Option<&'a [u8]> {
        let (&[letter, client, n], rest) = script.split_first_chunk()?;
        let client = usize::from(client) % HONEST_CLIENT;
        match letter {
            b'c' => self.connect(client, usize::from(n) % HONEST_PORT, SCRIPT_HOST),
            b'u' => {
                self.disconnect(client);
                let address = self.new_address(SCRIPT_HOST);
                let port = usize::from(n) % HONEST_PORT;
                self.clients[client] = Some(Client::over_udp(port, address));
            }
            b'd' => self.disconnect(client),
            b't' => self.run(usize::from(n) % 64),
            b'w' => self.wait(n),
            b'm' | b'r' => {
                let (bytes, rest) = rest.split_at(rest.len().min(n.into()));
                self.act(client, letter, n, bytes);
                return Some(rest);
            }
            b'l' | b'b' | b's' | b'x' | b'p' | b'z' | b'g' | b'e' => {
                self.act(client, letter, n, &[]);
            }
            _ => return Some(&script[1..]),
        }
        Some(rest)
    }

    /// Takes a step within a client's session, if it has one.
    fn act(&mut self, client: usize, letter: u8, n: u8, bytes: &[u8]) {
        let Some(client) = &mut self.clients[client] else { return };
        let wire = &mut *self.far.wire();
        match letter {
            b'l' => {
                let request = self.pipeline.login_from(PORTS[client.port], n.into());
                client.send_login(&request, wire);
            }
            b'b' | b's' => {
                self.last_order += 1;
                let side = if letter == b'b' { Side::Buy } else { Side::Sell };
                let price = 240_000 + 100 * u32::from(n);
                let order = orders::order(self.last_order, side, "ACME", price, TimeInForce::Day);
                client.send_message(&order, wire);
            }
            b'x' => client.send_message(&orders::cancel(n.into()), wire),
            b'm' => client.send_message(bytes, wire),
            b'r' => client.send_bytes(bytes, wire),
            b'p' => client.piece_bytes = usize::from(n) + 1,
            b'z' => client.is_reading = false,
            b'g' => client.is_reading = true,
            b'e' => {
                if let Some(connection) = client.connection {
                    client.write(wire);
                    wire.end(connection);
                }
            }
            _ => unreachable!("not a step within a session"),
        }
    }

    fn new_address(&mut self, host: Ipv4Addr) -> SocketAddrV4 {
        self.last_source_port += 1;
        SocketAddrV4::new(host, self.last_source_port)
    }

    fn connect(&mut self, client: usize, port: usize, host: Ipv4Addr) {
        self.disconnect(client);
        let address = self.new_address(host);
        self.clients[client] = Some(Client::over_tcp(port, address, &mut self.far.wire()));
    }

    /// Resets a client's connection. A client over UDP just falls silent.
    fn disconnect(&mut self, client: usize) {
        if let Some(connection) = self.clients[client].take().and_then(|client| client.connection) {
            self.far.wire().reset(connection);
        }
    }

    /// Runs cycles, in each of which the clients write, the exchange works and the clients read.
    fn run(&mut self, cycles: usize) {
        for _ in 0..cycles {
            for client in self.clients.iter_mut().flatten() {
                client.write(&mut self.far.wire());
            }
            self.pipeline.cycle(&mut |agent: &mut dyn Agent, now| {
                agent.do_work(now).unwrap();
            });
            let wire = &mut *self.far.wire();
            let datagrams = wire.read_datagrams();
            for client in self.clients.iter_mut().flatten() {
                client.read(wire, &datagrams, &mut self.streams[client.port]);
            }
        }
    }

    /// Advances time. The honest client keeps its session alive.
    fn wait(&mut self, units: u8) {
        self.act(HONEST_CLIENT, b'r', 0, &CLIENT_HEARTBEAT);
        self.run(ANSWER_CYCLES);
        self.pipeline.wait(Nanos::from_millis(WAIT_UNIT_MS * u64::from(units)));
        self.run(1);
    }

    fn wait_for(&mut self, what: &str, is_done: impl Fn(&Self) -> bool) {
        for _ in 0..PATIENCE {
            self.wait(1);
            if is_done(self) {
                return;
            }
        }
        panic!("{what} is overdue: {:?}", self.pipeline.gateway.counters());
    }

    /// Logs in from the start of the port's stream, and reads as far as any session has before.
    fn log_in_honestly(&mut self, client: usize, port: usize) {
        self.connect(client, port, HONEST_HOST);
        self.act(client, b'l', 1, &[]);
        let last = self.streams[port].last_sequence();
        self.wait_for("the stream of an honest login", |world| {
            let next = world.clients[client].as_ref().unwrap().next_sequence;
            next.is_some_and(|next| next > last)
        });
    }

    fn check_honest_order(&mut self) {
        self.act(HONEST_CLIENT, b'b', 100, &[]);
        self.wait_for("the answer to the honest order", |world| {
            let mut messages = world.streams[HONEST_PORT].messages();
            messages.any(|m| matches!(m, Outbound::Accepted(..) | Outbound::Rejected(..)))
        });
    }

    /// Reads the streams of the script's ports again, which reveals gaps in its sessions.
    fn check_streams(&mut self) {
        for client in 0..HONEST_CLIENT {
            self.disconnect(client);
        }
        // Logins that the gateway holds back are decided now, and cannot take a port over later.
        self.wait(100);
        for port in 0..HONEST_PORT {
            self.log_in_honestly(0, port);
        }
    }
}

/// A script that no longer gets through would test nothing, and would still pass.
#[test]
fn the_corpus_reaches_logins_orders_and_trades() {
    let corpus = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/corpus/sessions");
    for file in ["trade", "trade_byte_by_byte", "trade_over_udp", "slow_reader_catches_up"] {
        let world = play(&std::fs::read(corpus.join(file)).unwrap());
        // One honest login for each port, and two of the script.
        let counters = world.pipeline.gateway.counters();
        assert_eq!(counters.logins, PORTS.len() as u64 + 2, "{file}: {counters:?}");
        for stream in &world.streams {
            assert!(stream.messages().any(|m| matches!(m, Outbound::Accepted(..))), "{file}");
        }
        for stream in &world.streams[..HONEST_PORT] {
            assert!(stream.messages().any(|m| matches!(m, Outbound::Executed(..))), "{file}");
        }
    }
}
