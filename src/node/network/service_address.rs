//! Brings a venue's service address to the leader's host, for FIX and API. Their servers listen on
//! all addresses of every host. Usually order entry leases the same address, and nothing is left
//! to do; with DPDK it has another one.
//!
//! Hosts on one machine all have every loopback address. There the leader listens at the service
//! address, and forwards the connections to its own servers.

use std::net::{Shutdown, SocketAddrV4, TcpListener, TcpStream};
use std::sync::{Arc, Weak};
use std::time::Duration;
use std::{io, thread};

use rialto_config::Config;
use rialto_config::venue::Endpoint;
use rialto_net::KernelError;
use rialto_net::kernel::ServiceAddress;
use rialto_runtime::agent::steady_time;
use rialto_runtime::sys::network::listener::listen;
use tracing::warn;

use crate::NodeError;
use crate::cluster::Role;
use crate::ticker::Ticker;

/// How soon the address follows the lead, and a forwarded connection is accepted.
const INTERVAL: Duration = Duration::from_millis(20);
/// Forwarded connections of one server. Each takes two threads.
const FORWARDED_MAX: usize = 256;
/// A server on this machine accepts at once, unless it hangs with a full backlog.
const CONNECT_MAX: Duration = Duration::from_millis(20);

/// The ways by which the service address leads to this host.
#[derive(Debug, Default)]
pub(crate) struct Addresses {
    lease: Option<ServiceAddress>,
    is_leased: bool,
    forwarders: Vec<Forwarder>,
    /// Whether the last attempt failed, and was logged.
    is_failing: bool,
}

#[derive(Debug)]
struct Forwarder {
    from: SocketAddrV4,
    to: SocketAddrV4,
    listener: Option<TcpListener>,
    connections: Vec<Weak<[TcpStream; 2]>>,
}

impl Addresses {
    pub(crate) fn open(config: &Config) -> Result<Self, NodeError> {
        let venue = config.venue().filter(|_| config.service().is_some());
        let Some(venue) = venue else { return Ok(Self::default()) };
        let lease = venue.lease.as_ref().map(|(interface, network)| {
            let failed = |source| KernelError::Service { interface: interface.clone(), source };
            ServiceAddress::new(interface, *network).map_err(failed)
        });
        let ways = [Endpoint::Fix, Endpoint::Api].map(|at| (venue.public(at), venue.listen(at)));
        let ways = ways.into_iter().filter(|(from, to)| from != to && !to.ip().is_unspecified());
        let forwarder = |(from, to)| Forwarder { from, to, listener: None, connections: vec![] };
        Ok(Self {
            lease: lease.transpose().map_err(NodeError::order_entry)?,
            forwarders: ways.map(forwarder).collect(),
            is_leased: false,
            is_failing: false,
        })
    }

    /// Starts the thread that holds the address, if there is one to hold. It touches no file.
    pub(crate) fn start(mut self, role: Option<Role>) -> Result<Option<Ticker>, NodeError> {
        if self.lease.is_none() && self.forwarders.is_empty() {
            return Ok(None);
        }
        let poll = move || self.poll(role.as_ref().is_none_or(|it| it.serves(steady_time()) != 0));
        Ticker::start("address", INTERVAL, poll).map(Some)
    }

    /// Holds the address while the node leads. A failure is repeated at the next call.
    fn poll(&mut self, leads: bool) {
        let mut done = self.lease(leads);
        for forwarder in &mut self.forwarders {
            done = done.and(forwarder.poll(leads));
        }
        let was_failing = std::mem::replace(&mut self.is_failing, done.is_err());
        if let (Err(error), false) = (done, was_failing) {
            warn!(%error, "cannot move the service address of FIX and API; trying on");
        }
    }

    fn lease(&mut self, leads: bool) -> io::Result<()> {
        let Some(address) = &mut self.lease else { return Ok(()) };
        match (self.is_leased, leads) {
            (false, false) => {}
            (false, true) => address.take(steady_time())?,
            (true, true) => address.keep(steady_time())?,
            (true, false) => address.give_up()?,
        }
        self.is_leased = leads;
        Ok(())
    }
}

impl Drop for Addresses {
    fn drop(&mut self) {
        self.poll(false);
    }
}

impl Forwarder {
    fn poll(&mut self, leads: bool) -> io::Result<()> {
        if !leads {
            self.listener = None;
            for pair in self.connections.drain(..).filter_map(|pair| pair.upgrade()) {
                close(&pair);
            }
            return Ok(());
        }
        if self.listener.is_none() {
            self.listener = Some(listen(self.from)?);
        }
        self.connections.retain(|pair| pair.strong_count() > 0);
        for _ in self.connections.len()..FORWARDED_MAX {
            let Some(Ok((client, _))) = self.listener.as_ref().map(TcpListener::accept) else {
                break;
            };
            // If the server is not running, the client's connection is closed, and it tries again.
            let Ok(server) = TcpStream::connect_timeout(&self.to.into(), CONNECT_MAX) else {
                break;
            };
            let pair = Arc::new([client, server]);
            self.connections.push(Arc::downgrade(&pair));
            for from in 0..2 {
                let pair = Arc::clone(&pair);
                thread::Builder::new().name("forwarder".into()).spawn(move || copy(&pair, from))?;
            }
        }
        Ok(())
    }
}

/// Copies one direction of a connection, including its end.
fn copy(pair: &[TcpStream; 2], from: usize) {
    let mut source = &pair[from];
    let mut sink = &pair[1 - from];
    let copied = sink.set_nodelay(true).and_then(|()| io::copy(&mut source, &mut sink));
    if copied.and_then(|_| sink.shutdown(Shutdown::Write)).is_err() {
        close(pair);
    }
}

fn close(pair: &[TcpStream; 2]) {
    for stream in pair {
        // Fails only if the peer has closed it.
        let _ = stream.shutdown(Shutdown::Both);
    }
}
