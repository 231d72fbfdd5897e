//! The leader's own time for an order, in a cluster of three hosts on this machine.
//!
//! All DPDK ports of the hosts are memif links to two switches in this process, which time the
//! leader from outside, as taps on its cables would:
//!
//! ```text
//! order in -> leader -> append out ... followers ... acknowledgement in -> leader -> answer out
//!    |_____ to_append _____|                                |_______ to_answer _______|
//! ```
//!
//! The followers have no cores of their own, so their time is not representative, and no round trip
//! is reported. One order is in flight at a time.

use std::mem::ManuallyDrop;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use rialto::net::ethernet::EthernetHeader;
use rialto::net::ipv4::{Ipv4Header, PROTOCOL_TCP};
use rialto::net::{DpdkDevice, PortSettings, Ports};
use rialto::types::{Nanos, Symbol};
use rialto_harness::{PLACEMENTS, Switch, Venue, VenuePlan};
use rialto_runtime::agent::steady_time;
use rialto_traders::generator::{Pace, Port, Turn};
use serde_json::json;

use super::pass::{Brokers as _, Clients, Plan, Target};
use super::table::{Report, Row};
use super::{Headline, take_core};
use crate::harness::distribution::Distribution;
use crate::harness::durability::Durability;
use crate::harness::host::Host;
use crate::harness::outcome::Outcome;
use crate::harness::set_real_time;
use crate::venue::options::Transport;
use crate::venue::orders::Request;
use crate::venue::ouch::{Access, Times};
use crate::venue::{Failure, site, with_warnings};

/// The port numbers, which are the same at both switches. Host N has port N - 1.
const LEADER: usize = 0;
const FOLLOWERS: [usize; 2] = [1, 2];
const BROKERS: usize = 3;
const HOSTS: u32 = 3;

/// The books are filled at this rate, which the followers sustain although they share a core.
const WARM_UP: Pace = Pace::Poisson { rate: 25_000 };
const WARM_UP_SECONDS: u64 = 4;
/// After a frame has gone to the leader, its ports are polled for this long without a pause.
const WATCH: Nanos = Nanos::from_micros(500);
/// The switch sleeps for this long, so that the followers can run on its core.
const NAP: Duration = Duration::from_micros(50);
/// The network counts as quiet after this many naps in a row without a frame.
const QUIET_NAPS: u32 = 3;
const ANSWER_TIMEOUT: Nanos = Nanos::from_secs(20);

/// The two switches.
struct Network {
    /// Connects the brokers with the hosts.
    front: Switch<DpdkDevice>,
    /// Connects the hosts with each other, for replication.
    back: Switch<DpdkDevice>,
}

/// When the frames of one order passed the leader's ports.
#[derive(Default)]
struct Stamps {
    order_in: Nanos,
    append_out: Option<Nanos>,
    /// When the last frame of a follower was delivered before the answer left.
    acknowledgement_in: Option<Nanos>,
    answer_out: Option<Nanos>,
}

/// The two parts of the leader's time for one order.
struct OwnTime {
    /// From the order's arrival until its append has left for the followers.
    to_append: Nanos,
    /// From the acknowledgement that commits the order until its answer has left.
    to_answer: Nanos,
}

#[derive(Default)]
struct Measured {
    own_time: Distribution,
    to_append: Distribution,
    to_answer: Distribution,
    echo: Distribution,
}

pub(super) fn run(
    bench: &Headline<'_>,
    transport: Transport,
    host: &Host,
) -> Result<Outcome, Failure> {
    let plan = cluster_plan(bench, transport)?;
    let (network, brokers_device) = Network::open()?;
    // These ports stay open until the process ends, for the reason given at `Clients::generator`.
    let mut network = ManuallyDrop::new(network);
    let venue = network.forward_during(|| Ok(Venue::try_start(&plan)?))?;
    let with_log = |why| with_warnings(&why, &venue.log_text(1));
    let clients = network.forward_during(|| {
        let access = Access::of(&venue, bench.sessions)?;
        let port = Port::new(brokers_device, site::BROKERS, access.order_entry);
        let mut clients = Clients::connect(&access, port)?;
        let seconds = bench.seconds.min(WARM_UP_SECONDS);
        clients.run(Plan { target: Target::Exchange, pace: WARM_UP, seconds, yields: false })?;
        Ok(clients)
    });
    let mut clients = clients.map_err(with_log)?;

    take_core(bench.cores.clients)?;
    // Otherwise a follower that wakes up would take the core while the leader is timed.
    let is_real_time = set_real_time(true);
    let measured = measure(&mut network, &mut clients, Nanos::from_secs(bench.seconds));
    set_real_time(false);
    let measured = measured.map_err(with_log);
    // Nothing may poll the ports while the nodes end, because DPDK then unmaps the shared memory.
    drop(venue);
    Ok(report(measured?, bench, transport, is_real_time).into_outcome(host))
}

fn cluster_plan(bench: &Headline<'_>, transport: Transport) -> Result<VenuePlan, Failure> {
    let front = |host| memif(0, "client", &format!("front{host}"));
    let back = |host| memif(1, "client", &format!("back{host}"));
    let mut plan = bench
        .memif_plan(&front(1))?
        .hosts(HOSTS)
        .transport(transport.into())
        .cluster_port(&back(1));
    for host in 2..=HOSTS {
        let devices =
            format!("dpdk.device = '{}'\ncluster.dpdk.device = '{}'", front(host), back(host));
        // A host that joins inherits the placement of host 1, but a follower must not spin.
        let placement =
            format!("placement = {{ idle = 'backoff', threads = [{}] }}", PLACEMENTS[0]);
        plan = plan.host_settings(host, &devices).host_settings(host, &placement);
    }
    Ok(plan)
}

/// The DPDK device with this `number` in its process, at one end of the link `name`.
fn memif(number: u32, role: &str, name: &str) -> String {
    format!("net_memif{number},role={role},socket=rialto-bench-{}-{name}", std::process::id())
}

fn measure(
    network: &mut Network,
    clients: &mut Clients<Port>,
    length: Nanos,
) -> Result<Measured, Failure> {
    let mut measured = Measured::default();
    let end = steady_time().after(length);
    clients.generator.tally = Times::of(steady_time()..Nanos::MAX);
    for session in (0..clients.sessions).cycle().take_while(|_| steady_time() < end) {
        if let Request::Enter { symbol, .. } = send(clients, session) {
            let OwnTime { to_append, to_answer } = network.time_order(symbol)?;
            measured.to_append.record(to_append.0);
            measured.to_answer.record(to_answer.0);
            measured.own_time.record(to_append.0 + to_answer.0);
        }
        network.settle(clients)?;
        if session == 0 {
            let first_echo = clients.sessions;
            send(clients, first_echo);
            measured.echo.record(network.time_echo()?.0);
            network.settle(clients)?;
        }
    }
    Ok(measured)
}

/// Sends a session's next request. It then waits at the switch until it is forwarded.
fn send(clients: &mut Clients<Port>, session: usize) -> Request {
    let now = steady_time();
    let turn = Turn { due: now, sent: now };
    clients.generator.send(session, |broker, out, times| broker.send_one(turn, out, times))
}

fn report(
    measured: Measured,
    bench: &Headline<'_>,
    transport: Transport,
    is_real_time: bool,
) -> Report {
    let Measured { own_time, to_append, to_answer, echo } = measured;
    let mut report = Report::default();
    report.json =
        json!({ "transport": transport, "sessions": bench.sessions, "real_time": is_real_time });
    let transport = match transport {
        Transport::Udp => "UDP",
        Transport::Multicast => "UDP multicast",
        Transport::Aeron => "Aeron",
    };
    report.text = bench.describe()
        + &format!(
            "\nThe leader of three hosts replicates by {transport}, also over net_memif. Its own time\n\
             for one order at a time is measured at its ports. The followers share the\n\
             cores that are left, so this is no round trip.\n"
        );
    let rows = vec![
        Row { key: "own_time", label: "the leader's own time", times: own_time },
        Row { key: "to_append", label: "  order in, until append out", times: to_append },
        Row { key: "to_answer", label: "  deciding ack in, until answer", times: to_answer },
        Row { key: "echo", label: "echo (floor of each part)", times: echo },
    ];
    report.add_table("leader", rows);
    if bench.venue.durability() == Durability::Disk {
        report.text += "The leader writes to its disk while the followers do. If that takes longer, the\n\
                        rest of its write counts as its own time.\n";
    }
    if !is_real_time {
        report.text += "The switch got no real-time priority, so its own waits are included.\n";
    }
    report
}

impl Network {
    /// Opens the switches, and the brokers' port at the front one.
    fn open() -> Result<(Self, DpdkDevice), Failure> {
        let port = |number, role, name: &str| PortSettings {
            device: memif(number, role, name),
            queues: 1,
            mbufs: 4_095,
            rx_descriptors: 1_024,
            tx_descriptors: 1_024,
            ..PortSettings::default()
        };
        let mut front: Vec<_> =
            (1..=HOSTS).map(|host| port(host, "server", &format!("front{host}"))).collect();
        front.push(port(HOSTS + 1, "server", "brokers"));
        let back: Vec<_> =
            (1..=HOSTS).map(|host| port(10 + host, "server", &format!("back{host}"))).collect();
        let brokers = port(0, "client", "brokers");

        let all: Vec<_> = front.iter().chain(&back).chain([&brokers]).collect();
        let eal = ["--no-pci", "--no-telemetry", "--no-huge", "-m", "256", "--no-shconf"];
        let ports = Ports::start(&eal.map(str::to_owned), &all)?;
        let switch = |settings: &[PortSettings]| -> Result<_, Failure> {
            let devices = settings.iter().map(|port| Ok(ports.open(port)?.remove(0)));
            Ok(Switch::new(devices.collect::<Result<_, Failure>>()?))
        };
        let network = Self { front: switch(&front)?, back: switch(&back)? };
        // A memif client tries to connect only once, so it is opened after the switch's ports.
        Ok((network, ports.open(&brokers)?.remove(0)))
    }

    /// Runs `work` while another thread forwards all frames.
    fn forward_during<T>(
        &mut self,
        work: impl FnOnce() -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        /// Stops the forwarding thread when it is dropped, also if `work` panics.
        struct Done<'a>(&'a AtomicBool);
        impl Drop for Done<'_> {
            fn drop(&mut self) {
                self.0.store(true, Ordering::Relaxed);
            }
        }
        let is_done = AtomicBool::new(false);
        thread::scope(|scope| {
            let _done = Done(&is_done);
            scope.spawn(|| {
                while !is_done.load(Ordering::Relaxed) {
                    if self.forward_all() == 0 {
                        thread::sleep(NAP);
                    }
                }
            });
            work()
        })
    }

    fn forward_all(&mut self) -> usize {
        self.front.forward_all() + self.back.forward_all()
    }

    /// Delivers the order for `symbol` that waits at the switch, and forwards frames until its
    /// answer has left the leader.
    fn time_order(&mut self, symbol: Symbol) -> Result<OwnTime, Failure> {
        self.front.forward(BROKERS, |_| true);
        let mut stamps = Stamps { order_in: steady_time(), ..Stamps::default() };
        self.watch_leader(symbol, &mut stamps, |stamps| stamps.append_out.is_some());
        while steady_time().since(stamps.order_in) < ANSWER_TIMEOUT {
            thread::sleep(NAP);
            // Passes on what the leader has sent meanwhile.
            self.watch_leader(symbol, &mut stamps, |_| true);
            // Followers take turns, which shows whose acknowledgement commits the order.
            for follower in FOLLOWERS {
                if stamps.answer_out.is_none() && self.back.forward(follower, |_| true) > 0 {
                    stamps.acknowledgement_in = Some(steady_time());
                    self.watch_leader(symbol, &mut stamps, |stamps| stamps.answer_out.is_some());
                }
            }
            if let Stamps {
                order_in,
                append_out: Some(append_out),
                acknowledgement_in: Some(acknowledgement_in),
                answer_out: Some(answer_out),
            } = stamps
            {
                return Ok(OwnTime {
                    to_append: append_out.since(order_in),
                    to_answer: answer_out.since(acknowledgement_in),
                });
            }
        }
        Err("the leader has not answered an order".into())
    }

    /// Forwards the leader's frames until `is_done`, at least once and at most for [`WATCH`]. The
    /// order's append and its answer are the frames that contain its symbol.
    fn watch_leader(&mut self, symbol: Symbol, stamps: &mut Stamps, is_done: fn(&Stamps) -> bool) {
        let has_symbol = |frame: &[u8]| frame.array_windows().any(|bytes| *bytes == symbol.0);
        let end = steady_time().after(WATCH);
        loop {
            self.back.forward(LEADER, |frame| {
                let now = steady_time();
                if stamps.append_out.is_none() && has_symbol(frame) {
                    stamps.append_out = Some(now);
                }
                true
            });
            self.front.forward(LEADER, |frame| {
                let now = steady_time();
                if stamps.acknowledgement_in.is_some() && is_tcp(frame) && has_symbol(frame) {
                    stamps.answer_out.get_or_insert(now);
                }
                true
            });
            if is_done(stamps) || steady_time() >= end {
                return;
            }
        }
    }

    /// Delivers the packet that waits at the switch, and returns the time until its echo.
    fn time_echo(&mut self) -> Result<Nanos, Failure> {
        self.front.forward(BROKERS, |_| true);
        let start = steady_time();
        let mut echoed = None;
        while steady_time().since(start) < ANSWER_TIMEOUT {
            self.front.forward(LEADER, |frame| {
                echoed = echoed.or(is_tcp(frame).then(steady_time));
                true
            });
            if let Some(echoed) = echoed {
                return Ok(echoed.since(start));
            }
        }
        Err("the leader has not answered an echo".into())
    }

    /// Forwards frames until the network is quiet, so that the next order finds the leader idle.
    fn settle(&mut self, clients: &mut Clients<Port>) -> Result<(), Failure> {
        let mut quiet_naps = 0;
        while quiet_naps < QUIET_NAPS {
            clients.cycle()?;
            quiet_naps = if self.forward_all() == 0 { quiet_naps + 1 } else { 0 };
            thread::sleep(NAP);
        }
        Ok(())
    }
}

fn is_tcp(frame: &[u8]) -> bool {
    let packet = EthernetHeader::parse(frame).and_then(|(_, packet)| Ipv4Header::parse(packet));
    packet.is_some_and(|(header, _)| header.protocol == PROTOCOL_TCP)
}
