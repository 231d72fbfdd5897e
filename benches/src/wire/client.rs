//! The client of the wire bench. It is pinned to a core, sends one echo or order at a time, and
//! spins in between.
//!
//! It uses the kernel's sockets, or its own DPDK port if there is no kernel between it and the
//! node.

use std::io::{self, ErrorKind, Write as _};
use std::net::{Ipv4Addr, SocketAddrV4};
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use rialto::agent::pin;
use rialto::client::{ClientError, Credentials};
use rialto::config::secrets::PortSecrets;
use rialto::types::{Price, Quantity, SessionId, Side, Symbol, TimeInForce, UserRefNum};
use rialto::wire::ouch::{CANCEL_BYTES_MAX, Cancel, ENTER_BYTES_MAX, Enter, Options, Outbound};
use rialto::wire::soup::{self, LoginRequest, Packet};
use rialto_runtime::quantile::quantiles;
use serde::{Deserialize, Serialize};

use super::greedy::{BesideGreedy, Greedy};
use super::races::{self, Races};
#[cfg(feature = "dpdk")]
use super::ways::{DpdkWire, open};
use super::ways::{KernelDatagrams, KernelWire, Wire};
use crate::error::BenchError;
use crate::harness::distribution::Distributions;
use crate::harness::nanos_since;
use crate::harness::sampler::Sampler;

/// Arguments of `rialto bench wire-client`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Args {
    /// The address of the node.
    #[arg(long)]
    connect: SocketAddrV4,
    /// The file with the ports' secrets.
    #[arg(long)]
    secrets: PathBuf,
    /// Number of sessions, each with its own port. They enter orders in turns.
    #[arg(long, default_value_t = 1)]
    sessions: u32,
    /// The number of the first session's port. Use new ports for each run: a used port continues
    /// its user reference numbers, but the client counts from 1.
    #[arg(long, default_value_t = 1)]
    first: u32,
    #[arg(long)]
    rounds: u32,
    #[arg(long)]
    samples: u32,
    /// The core to spin on.
    #[arg(long)]
    core: usize,
    /// The first local port whose connections and datagrams the node echoes. Without it, there are
    /// no echoes.
    #[arg(long)]
    echo_port: Option<u16>,
    /// Number of echoed connections, from that port on. They are used in turns.
    #[arg(long, default_value_t = 1)]
    echoes: u16,
    /// Also measure orders next to a greedy session, and races. They use three more ports.
    #[arg(long)]
    greedy: bool,
    /// Let the orders rest instead of canceling them.
    #[arg(long)]
    keep: bool,
    /// The DPDK device to use instead of the kernel.
    #[arg(long, requires = "address")]
    device: Option<String>,
    /// The client's address, if it has a DPDK device.
    #[arg(long)]
    address: Option<Ipv4Addr>,
}

/// The results, in nanoseconds.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Measured {
    /// Time until all sessions are logged in, from the first login request. Their connections are
    /// established before, and another session has already waited until the day is open.
    pub(super) login_ns: u64,
    pub(super) rounds: Vec<Round>,
    /// Times of echoes, datagrams and orders from when they were due.
    pub(super) from_due: Distributions,
    pub(super) races: Option<Races>,
}

/// The results of a round.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Round {
    pub(super) echo: Percentiles,
    /// An echo over UDP, if the client supports it.
    pub(super) datagram: Option<Percentiles>,
    pub(super) order: Percentiles,
    pub(super) beside_greedy: Option<BesideGreedy>,
}

/// Percentiles of the samples of a round.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Percentiles {
    pub(super) p50: u64,
    pub(super) p99: u64,
}

impl Percentiles {
    pub(super) fn of(samples: &[u64]) -> Self {
        let [p50, p99] = quantiles(samples, [500, 990]);
        Self { p50, p99 }
    }
}

/// The longest time to wait for an answer. A busy machine can lose a segment several times, and TCP
/// doubles its time to the next attempt each time.
pub(super) const ANSWER_MAX: Duration = Duration::from_secs(20);
/// After this time the first echo over UDP counts as dropped.
const ARP_TIMEOUT: Duration = Duration::from_secs(3);
/// Time between two login attempts while the day is not open.
const PAUSE_OPENING: Duration = Duration::from_millis(10);
/// The heartbeat timeout that the client requests: the longest possible, because a session waits
/// long for its turn.
const HEARTBEAT_TIMEOUT_MS: u32 = 99_999;
/// All sessions send a heartbeat after this time, between two rounds.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(30);
/// Distance between the sessions of two turns, so that the next session is in no cache. A prime, so
/// that every session gets its turn.
const STRIDE: usize = 7_919;
/// The first local port for connections that are not echoed.
#[cfg(feature = "dpdk")]
pub(crate) const FREE_PORT: u16 = 40_000;
const SYMBOL: &str = "ACME";
/// 25.00 dollars.
const PRICE: Price = Price(250_000);
const LOT: Quantity = Quantity(100);

/// Runs the measurements, and prints the results as a line of JSON.
pub(crate) fn run(args: &Args) -> Result<(), BenchError> {
    match &args.device {
        None => {
            let mut connect = |port| KernelWire::connect(args.connect, port);
            let bind = |port| KernelDatagrams::bind(args.connect, port);
            let alone = args.echo_port.filter(|_| args.sessions == 1);
            let datagrams = alone.map(bind).transpose()?;
            print(&measure(args, &mut connect, datagrams)?)
        }
        #[cfg(feature = "dpdk")]
        Some(device) => {
            let address = args.address.expect("required with a device");
            let host = open(device, address, args.connect)?;
            let mut free = FREE_PORT..;
            let mut any = || free.next().expect("ports enough");
            let mut connect =
                |port: Option<u16>| DpdkWire::connect(&host, port.unwrap_or_else(&mut any));
            print(&measure(args, &mut connect, None)?)?;
            stay();
            Ok(())
        }
        #[cfg(not(feature = "dpdk"))]
        Some(_) => unreachable!("only a bench with DPDK asks for a device"),
    }
}

/// Prints the results as a line of JSON.
pub(super) fn print(results: &impl Serialize) -> Result<(), BenchError> {
    let line = serde_json::to_string(results).expect("numbers and lists are JSON");
    writeln!(io::stdout(), "{line}").map_err(BenchError::file("standard output"))
}

/// Waits until standard input is closed. A client over shared memory must not end before its node:
/// DPDK's memif driver then unmaps the memory at once, while the node may still be reading it.
#[cfg(feature = "dpdk")]
pub(super) fn stay() {
    let _ended = io::copy(&mut io::stdin(), &mut io::sink());
}

fn measure<W: Wire>(
    args: &Args,
    connect: &mut impl FnMut(Option<u16>) -> Result<W, BenchError>,
    mut datagrams: Option<KernelDatagrams>,
) -> Result<Measured, BenchError> {
    if !pin(args.core) {
        return Err(BenchError::Core { core: args.core });
    }
    let secrets = PortSecrets::read(&args.secrets)?;
    let credentials =
        |number| credentials(&secrets, number).map_err(BenchError::file(&args.secrets));
    let last = args.first + args.sessions - 1;
    let mut sessions = vec![login_when_open(connect, credentials(args.first)?)?];
    let mut alive_at = Instant::now();
    let (others, login_ns) = login_at_once(args.first + 1..=last, connect, &credentials)?;
    sessions.extend(others);
    let greedy = args.greedy.then(|| Session::login(connect(None)?, credentials(last + 1)?, 0));
    let mut greedy = greedy.transpose()?.map(Greedy::new);
    let mut echoes = Vec::new();
    for port in args.echo_port.into_iter().flat_map(|first| first..first + args.echoes) {
        echoes.push(connect(Some(port))?);
    }
    let mut turn = 0;
    let mut next = |of: usize| {
        turn += STRIDE;
        turn % of
    };
    let mut samplers = [(); 4].map(|()| Sampler::default());
    let [echo_sampler, datagram_sampler, order_sampler, greedy_sampler] = &mut samplers;
    // The warm-up does not count.
    let count = sessions.len();
    if !echoes.is_empty() {
        echo_sampler.warm_up(args.samples, || echoed(&mut echoes[next(args.echoes.into())]))?;
    }
    if let Some(wire) = &mut datagrams {
        // The node drops its first answer if it must ask for this host's MAC address.
        echoed_within(wire, ARP_TIMEOUT).or_else(|_| echoed(wire))?;
        datagram_sampler.warm_up(args.samples, || echoed(wire))?;
    }
    let mut order = || sessions[next(count)].accepted(args.keep);
    order_sampler.warm_up(args.samples, &mut order)?;
    if let Some(greedy) = &mut greedy {
        greedy_sampler.warm_up(args.samples, || greedy.beside(&mut order))?;
        greedy.take_times();
    }
    let mut rounds = Vec::new();
    for _ in 0..args.rounds {
        let echo = match echoes.len() {
            0 => Percentiles::default(),
            count => {
                let times = echo_sampler.take(args.samples, || echoed(&mut echoes[next(count)]))?;
                Percentiles::of(&times)
            }
        };
        let datagram = match &mut datagrams {
            None => None,
            Some(wire) => {
                Some(Percentiles::of(&datagram_sampler.take(args.samples, || echoed(wire))?))
            }
        };
        let mut order = || sessions[next(count)].accepted(args.keep);
        let alone = Percentiles::of(&order_sampler.take(args.samples, &mut order)?);
        let beside_greedy = match &mut greedy {
            None => None,
            Some(greedy) => {
                let times = greedy_sampler.take(args.samples, || greedy.beside(&mut order))?;
                let burst = Percentiles::of(&greedy.take_times());
                Some(BesideGreedy { order: Percentiles::of(&times), burst })
            }
        };
        rounds.push(Round { echo, datagram, order: alone, beside_greedy });
        keep_alive(&mut sessions, &mut alive_at)?;
    }
    let names = ["echo", "datagram_echo", "order"].map(str::to_owned).into_iter();
    let from_due = names.zip(samplers.map(|sampler| sampler.from_due));
    let from_due = from_due.filter(|(_, times)| !times.is_empty()).collect();
    let races = greedy.map(|mut greedy| {
        let mut racer =
            |port| Session::login(connect(None)?, credentials(port)?, 0).map(Greedy::new);
        races::run(&mut [racer(last + 2)?, racer(last + 3)?], &mut greedy, args.samples)
    });
    Ok(Measured { login_ns, rounds, from_due, races: races.transpose()? })
}

/// Connects all sessions, then sends all their login requests. Returns the time until all are
/// logged in.
fn login_at_once<W: Wire>(
    numbers: RangeInclusive<u32>,
    connect: &mut impl FnMut(Option<u16>) -> Result<W, BenchError>,
    credentials: &impl Fn(u32) -> Result<Credentials, BenchError>,
) -> Result<(Vec<Session<W>>, u64), BenchError> {
    let mut sessions = Vec::new();
    for number in numbers {
        sessions.push((Session::over(connect(None)?), credentials(number)?));
    }
    let start = Instant::now();
    for (session, credentials) in &mut sessions {
        session.asks(*credentials, 0)?;
    }
    let mut logged_in = Vec::with_capacity(sessions.len());
    for (mut session, _) in sessions {
        session.is_let_in()?;
        logged_in.push(session);
    }
    Ok((logged_in, nanos_since(start)))
}

fn keep_alive<W: Wire>(
    sessions: &mut [Session<W>],
    alive_at: &mut Instant,
) -> Result<(), BenchError> {
    if alive_at.elapsed() >= HEARTBEAT_INTERVAL {
        *alive_at = Instant::now();
        for session in sessions {
            session.wire.send(&soup::CLIENT_HEARTBEAT)?;
        }
    }
    Ok(())
}

/// Repeats the login until the day is open. A node reports that it is ready before it has read all
/// of a long market and opened the day.
pub(crate) fn login_when_open<W: Wire>(
    connect: &mut impl FnMut(Option<u16>) -> Result<W, BenchError>,
    credentials: Credentials,
) -> Result<Session<W>, BenchError> {
    login_from(connect, credentials, 0)
}

/// Repeats a login that asks for the stream from `sequence` on, until it is accepted.
pub(super) fn login_from<W: Wire>(
    connect: &mut impl FnMut(Option<u16>) -> Result<W, BenchError>,
    credentials: Credentials,
    sequence: u64,
) -> Result<Session<W>, BenchError> {
    let start = Instant::now();
    loop {
        match Session::login(connect(None)?, credentials, sequence) {
            Err(BenchError::Client(ClientError::Refused(_))) if start.elapsed() < ANSWER_MAX => {
                std::thread::sleep(PAUSE_OPENING);
            }
            result => return result,
        }
    }
}

/// Sends as many bytes as an order's packet has, and waits until all are back.
fn echoed(wire: &mut impl Wire) -> Result<Duration, BenchError> {
    echoed_within(wire, ANSWER_MAX)
}

fn echoed_within(wire: &mut impl Wire, timeout: Duration) -> Result<Duration, BenchError> {
    let sent = [b'e'; PACKET_BYTES];
    let mut answer = [0; PACKET_BYTES];
    // Like a session, first reads what arrived during the turns of others.
    let mut have = wire.receive(&mut answer)?;
    let start = Instant::now();
    wire.send(&sent)?;
    loop {
        have += wire.receive(&mut answer[have..])?;
        let elapsed = start.elapsed();
        if have == answer.len() {
            return Ok(elapsed);
        }
        if elapsed > timeout {
            return Err(silence("echo"));
        }
    }
}

/// Bytes of an order's packet: its header, the order, and the length of its empty appendage.
pub(crate) const PACKET_BYTES: usize = soup::HEADER_BYTES + size_of::<Enter>() + 2;

pub(super) fn silence(what: &'static str) -> BenchError {
    BenchError::Silence { what, seconds: ANSWER_MAX.as_secs() }
}

/// A broker's session.
pub(crate) struct Session<W> {
    pub(crate) wire: W,
    pub(crate) received: Vec<u8>,
    last: u32,
}

/// The kinds of answers to wait for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Awaited {
    Accepted,
    Canceled,
}

impl<W: Wire> Session<W> {
    fn over(wire: W) -> Self {
        Self { wire, received: Vec::new(), last: 0 }
    }

    fn login(wire: W, credentials: Credentials, sequence: u64) -> Result<Self, BenchError> {
        let mut session = Self::over(wire);
        session.asks(credentials, sequence)?;
        session.is_let_in()?;
        Ok(session)
    }

    fn asks(&mut self, credentials: Credentials, sequence: u64) -> Result<(), BenchError> {
        let Credentials { name, secret } = credentials;
        let session = SessionId::BLANK;
        let heartbeat_timeout_ms = Some(HEARTBEAT_TIMEOUT_MS);
        let login = LoginRequest { name, secret, session, sequence, heartbeat_timeout_ms };
        let mut packet = [0; soup::LOGIN_REQUEST_BYTES_MAX];
        let size = login.emit(&mut packet);
        self.wire.send(&packet[..size])
    }

    fn is_let_in(&mut self) -> Result<(), BenchError> {
        let start = Instant::now();
        loop {
            self.fill()?;
            match self.parse()? {
                Some((Packet::LoginAccepted(_), size)) => {
                    self.received.drain(..size);
                    return Ok(());
                }
                Some((Packet::LoginRejected(reason), _)) => {
                    return Err(ClientError::Refused(reason).into());
                }
                Some((other, _)) => return Err(BenchError::Answer(format!("{other:?}"))),
                None if start.elapsed() > ANSWER_MAX => return Err(silence("answer to the login")),
                None => {}
            }
        }
    }

    /// Enters an order, and returns the time until it is accepted. Then cancels it, unless `keep`
    /// is set.
    fn accepted(&mut self, keep: bool) -> Result<Duration, BenchError> {
        // Reads heartbeats that arrived since the last turn.
        if self.fill()? {
            self.take(Awaited::Accepted)?;
        }
        self.last += 1;
        let number = UserRefNum(self.last);
        let symbol = Symbol::new(SYMBOL).expect("four letters");
        let enter = Enter::new(number, Side::Buy, LOT, symbol, PRICE, TimeInForce::Day);
        let mut message = [0; ENTER_BYTES_MAX];
        let size = enter.emit(&Options::default(), &mut message);
        let accepted = self.ask(&message[..size], Awaited::Accepted)?;
        if !keep {
            let cancel = Cancel::new(number, Quantity::ZERO);
            let mut message = [0; CANCEL_BYTES_MAX];
            let size = cancel.emit(&Options::default(), &mut message);
            self.ask(&message[..size], Awaited::Canceled)?;
        }
        Ok(accepted)
    }

    /// Sends a message, and returns the time until the last byte of its answer arrives.
    fn ask(&mut self, message: &[u8], awaited: Awaited) -> Result<Duration, BenchError> {
        let header = soup::unsequenced_header(message.len()).expect("a short message");
        let packet = [&header[..], message].concat();
        let start = Instant::now();
        self.wire.send(&packet)?;
        loop {
            let came = self.fill()?;
            let elapsed = start.elapsed();
            if came && self.take(awaited)? {
                return Ok(elapsed);
            }
            if elapsed > ANSWER_MAX {
                return Err(silence("answer to an order"));
            }
        }
    }

    /// Handles all received packets. Returns whether the answer to the last order is among them.
    fn take(&mut self, awaited: Awaited) -> Result<bool, BenchError> {
        let mut found = false;
        while let Some((packet, size)) = self.parse()? {
            found |= match packet {
                Packet::SequencedData(message) => answers(message, awaited, self.last)?,
                _ => false,
            };
            self.received.drain(..size);
        }
        Ok(found)
    }

    fn parse(&self) -> Result<Option<(Packet<'_>, usize)>, BenchError> {
        Ok(soup::parse(&self.received, usize::from(u16::MAX)).map_err(ClientError::from)?)
    }

    pub(super) fn fill(&mut self) -> Result<bool, BenchError> {
        let mut bytes = [0; 2048];
        let count = self.wire.receive(&mut bytes)?;
        self.received.extend_from_slice(&bytes[..count]);
        Ok(count > 0)
    }
}

/// Whether `message` is the awaited answer to order `number`.
fn answers(message: &[u8], awaited: Awaited, number: u32) -> Result<bool, BenchError> {
    match Outbound::parse(message) {
        Ok(Outbound::Accepted(accepted, _)) if accepted.user_ref_num.get() == number => {
            Ok(awaited == Awaited::Accepted)
        }
        Ok(Outbound::Canceled(canceled, _)) if canceled.user_ref_num.get() == number => {
            Ok(awaited == Awaited::Canceled)
        }
        Ok(Outbound::SystemEvent(_)) => Ok(false),
        other => Err(BenchError::Answer(format!("{other:?}"))),
    }
}

/// Appends the packet of an order for one lot. All these orders have the same price.
pub(super) fn append_order(
    packets: &mut Vec<u8>,
    number: UserRefNum,
    side: Side,
    time_in_force: TimeInForce,
) {
    let symbol = Symbol::new(SYMBOL).expect("four letters");
    let enter = Enter::new(number, side, LOT, symbol, PRICE, time_in_force);
    let mut message = [0; ENTER_BYTES_MAX];
    let length = enter.emit(&Options::default(), &mut message);
    packets.extend(soup::unsequenced_header(length).expect("a short message"));
    packets.extend(&message[..length]);
}

/// The name of a session's port. Ports are numbered from 1.
pub(super) fn port_name(number: u32) -> String {
    format!("S{number:05}")
}

pub(super) fn credentials(secrets: &PortSecrets, number: u32) -> io::Result<Credentials> {
    let name = port_name(number);
    let none = || io::Error::new(ErrorKind::InvalidData, format!("no secret for port {name}"));
    rialto_lab::network::credentials(secrets, &name).ok_or_else(none)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_are_those_of_the_samples() {
        let Percentiles { p50, p99 } = Percentiles::of(&(0..1_000).rev().collect::<Vec<_>>());
        assert_eq!((p50, p99), (500, 990));
        assert_eq!(Percentiles::of(&[]), Percentiles::default());
    }

    #[test]
    fn an_echo_has_the_size_of_an_order() {
        let symbol = Symbol::new(SYMBOL).unwrap();
        let enter = Enter::new(UserRefNum(1), Side::Buy, LOT, symbol, PRICE, TimeInForce::Day);
        let size = enter.emit(&Options::default(), &mut [0; ENTER_BYTES_MAX]);
        assert_eq!(soup::HEADER_BYTES + size, PACKET_BYTES);
    }
}
