//! The floors of an order's round trip: an echo by the leader's own stack and port, and an echo
//! that takes a replicated order's way through all three hosts.
//!
//! For the latter, the first host passes what a client sends to both others over UDP, and answers
//! when one of them has. Its threads idle as those of nodes do.

use std::io::{self, ErrorKind, Read as _, Write as _};
use std::net::{SocketAddrV4, TcpListener, TcpStream, UdpSocket};
use std::path::Path;
use std::time::{Duration, Instant};

use rialto::agent::{Agent, AgentThread, Composite, Idle, StopFlag, WorkResult};
use rialto::types::Nanos;
use rialto_lab::network::nodes::{back_address, front_address, program_on};
use rialto_local::children::Children;

use super::setup::ECHO_PORT;
use crate::error::BenchError;
use crate::harness::programs::exe;
use crate::harness::{TIMEOUT, nanos_since, silence};
use crate::wire::ways::{SleepingWire, Wire as _};

/// About the size of an order. An echo begins with its number, which tells late copies from it.
const BYTES: usize = 56;
const PORT: u16 = 9_001;
/// A node's default.
const IDLE: Idle = Idle::BackOff { sleep: Duration::from_micros(50) };
const READY: &str = "ready";

/// Arguments of a host of the echo.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct EchoArgs {
    /// The number of the host, 1 to 3.
    host: u32,
}

/// The times of `count` echoes from `address`, one at a time, in nanoseconds.
pub(super) fn round_trips(address: SocketAddrV4, count: u32) -> Result<Vec<u64>, BenchError> {
    let mut wire = SleepingWire::connect(address, Some(ECHO_PORT))?;
    let echo = |number: u32| {
        let (mut bytes, mut have) = ([0; BYTES], 0);
        bytes[..4].copy_from_slice(&number.to_be_bytes());
        let start = Instant::now();
        wire.send(&bytes)?;
        while have < BYTES {
            wire.wait(TIMEOUT.checked_sub(start.elapsed()).ok_or_else(|| silence("echo"))?)?;
            have += wire.receive(&mut bytes[have..])?;
        }
        Ok(nanos_since(start))
    };
    (0..count).map(echo).collect()
}

/// Inside a lab: the times of `count` echoes through its three hosts. Files go to `dir`.
pub(super) fn through_three_hosts(dir: &Path, count: u32) -> Result<Vec<u64>, BenchError> {
    let mut hosts = Children::new(dir);
    for host in 1..=3 {
        let mut command = program_on(host, &exe()?);
        command.args(["commit-echo", &host.to_string()]);
        let id = hosts.start(&format!("echo{host}"), command)?;
        hosts.await_line(id, READY, TIMEOUT)?;
    }
    round_trips(SocketAddrV4::new(front_address(1), PORT), count)
}

/// Runs a host of the echo until it is killed.
pub(crate) fn run_echo(args: &EchoArgs) -> Result<(), BenchError> {
    let host = Host::open(args.host).map_err(BenchError::Connection)?;
    let agents = Composite::new(vec![Box::new(host)]);
    let thread = AgentThread::spawn("echo", None, IDLE, StopFlag::default(), agents);
    thread.map_err(BenchError::Connection)?.join().map_err(BenchError::Stage)
}

struct Host {
    socket: UdpSocket,
    /// The client's connection, on the first host.
    client: Option<TcpStream>,
    /// The echo that the client waits for.
    awaited: Option<[u8; BYTES]>,
}

impl Host {
    /// The first host waits for its client.
    fn open(host: u32) -> io::Result<Self> {
        let socket = UdpSocket::bind((back_address(host), PORT))?;
        socket.set_nonblocking(true)?;
        let listener = (host == 1).then(|| TcpListener::bind((front_address(host), PORT)));
        let listener = listener.transpose()?;
        writeln!(io::stdout(), "{READY}")?;
        let client = listener.map(|listener| listener.accept()).transpose()?;
        if let Some((client, _)) = &client {
            client.set_nodelay(true)?;
            client.set_nonblocking(true)?;
        }
        Ok(Self { socket, client: client.map(|(client, _)| client), awaited: None })
    }
}

impl Agent for Host {
    fn name(&self) -> &'static str {
        "echo"
    }

    fn do_work(&mut self, _now: Nanos) -> WorkResult {
        let (mut bytes, mut work) = ([0; BYTES], 0);
        if let Some(client) = &mut self.client
            && arrived(client.read(&mut bytes))? == Some(BYTES)
        {
            for host in [2, 3] {
                self.socket.send_to(&bytes, (back_address(host), PORT))?;
            }
            (self.awaited, work) = (Some(bytes), 1);
        }
        let Some((_, from)) = arrived(self.socket.recv_from(&mut bytes))? else { return Ok(work) };
        match &mut self.client {
            None => drop(self.socket.send_to(&bytes, from)?),
            Some(client) if self.awaited == Some(bytes) => {
                client.write_all(&bytes)?;
                self.awaited = None;
            }
            Some(_) => {}
        }
        Ok(work + 1)
    }
}

/// The result of a call that does not block; none if it would.
fn arrived<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(None),
        result => result.map(Some),
    }
}
