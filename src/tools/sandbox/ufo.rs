//! A UDP proxy in front of UFO, which can cut a port's session, and delay or lose its datagrams.
//!
//! The node knows a session by its source address. So each broker's address gets a socket of its
//! own toward the node, and keeps it through every fault. No datagram is changed or made up.

use std::collections::{HashMap, VecDeque};
use std::net::{Ipv4Addr, SocketAddrV4, UdpSocket};
use std::os::fd::AsFd as _;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use std::{array, io, thread};

use rialto_local::TURN;
use rialto_local::error::Result;
use rialto_protocol::wire::ufo::{CLIENT_HEARTBEAT, Downstream, Upstream};
use rialto_runtime::sync::lock;
use rialto_runtime::sys::network::datagrams::{Asked, PAYLOAD_BYTES_MAX};
use rialto_runtime::sys::network::wait;

/// A further address takes the place of the one without a session that was heard longest ago.
const PEERS_MAX: usize = 128;
/// Bytes of a peer that wait for their delay. It loses further datagrams, as with a full socket.
const WAITING_BYTES_MAX: usize = 4 << 20;
/// Datagrams that are read from one socket before the others have their turn.
const READS_MAX: usize = 256;
/// The longest wait for a datagram. Nothing falls due unannounced, so any time would do.
const IDLE: Duration = Duration::from_mins(1);

/// The faults that are in force for a port.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct PortFaults {
    /// What the port sends reaches the exchange so much later.
    pub(super) delay: Duration,
    /// The datagrams from the port, and those to it, that are still to be lost.
    pub(super) requests_to_drop: u64,
    pub(super) answers_to_drop: u64,
}

#[derive(Debug)]
pub(super) struct UfoProxy {
    public: UdpSocket,
    inner: SocketAddrV4,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    peers: Vec<Peer>,
    faults: HashMap<String, PortFaults>,
}

/// An address from which a broker sends.
#[derive(Debug)]
struct Peer {
    broker: Asked,
    to_node: Arc<UdpSocket>,
    /// The port that its last login named.
    port: String,
    link: Link,
    heard_at: Instant,
    waiting: VecDeque<Delayed>,
    waiting_bytes: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Link {
    NoSession,
    Session,
    /// Nothing passes in either direction until the broker sends a login.
    Cut,
}

#[derive(Debug)]
struct Delayed {
    due: Instant,
    datagram: Vec<u8>,
}

impl UfoProxy {
    /// Passes the datagrams for `public` on to `inner` and back, until the process ends.
    pub(super) fn serve(public: SocketAddrV4, inner: SocketAddrV4) -> Result<Arc<Self>> {
        let public = UdpSocket::bind(public).map_err(|error| {
            format!("cannot listen on UDP {public}: {error}; change --port-base or --listen")
        })?;
        Asked::enable(&public)?;
        let proxy = Arc::new(Self { public, inner, state: Mutex::default() });
        let own = Arc::clone(&proxy);
        thread::spawn(move || {
            let mut buffer = vec![0; PAYLOAD_BYTES_MAX];
            loop {
                own.wait();
                own.pass(&mut buffer);
            }
        });
        Ok(proxy)
    }

    /// Cuts the sessions of a port without a word to either side. Returns their number.
    pub(super) fn cut(&self, port: &str) -> usize {
        let mut count = 0;
        for peer in &mut lock(&self.state).peers {
            if peer.port == port && peer.link == Link::Session {
                peer.link = Link::Cut;
                count += 1;
            }
        }
        count
    }

    /// Changes the faults of a port, for the datagrams from now on.
    pub(super) fn change(&self, port: &str, change: impl FnOnce(&mut PortFaults)) {
        change(lock(&self.state).faults.entry(port.to_owned()).or_default());
    }

    /// Waits until a datagram arrives, or a delayed one is due.
    fn wait(&self) {
        let state = lock(&self.state);
        let to_node: Vec<_> = state.peers.iter().map(|peer| Arc::clone(&peer.to_node)).collect();
        let due = state.peers.iter().filter_map(|peer| Some(peer.waiting.front()?.due)).min();
        drop(state);
        // The public socket fills the places that no peer has, and there is always one.
        let sockets: [_; PEERS_MAX + 1] =
            array::from_fn(|at| to_node.get(at).map_or(&self.public, Arc::as_ref).as_fd());
        let timeout = due.map_or(IDLE, |due| due.saturating_duration_since(Instant::now()));
        if wait::any_readable(sockets, timeout).is_err() {
            thread::sleep(TURN);
        }
    }

    fn pass(&self, buffer: &mut [u8]) {
        let State { peers, faults } = &mut *lock(&self.state);
        for _ in 0..READS_MAX {
            let Ok((size, broker)) = Asked::receive(&self.public, buffer) else { break };
            if let Some(peer) = peer_of(peers, broker, self.inner) {
                peer.take_request(&buffer[..size], faults);
            }
        }
        for peer in peers {
            peer.send_due_requests();
            for _ in 0..READS_MAX {
                // While the node is away, this also reports the datagrams that it has refused.
                let Ok(size) = peer.to_node.recv(buffer) else { break };
                if peer.passes_answer(&buffer[..size], faults) {
                    let _may_be_lost = peer.broker.answer(&self.public, &buffer[..size]);
                }
            }
        }
    }
}

/// The peer with a broker's address, which is added if it is new. `None` if there is no room.
fn peer_of(peers: &mut Vec<Peer>, broker: Asked, inner: SocketAddrV4) -> Option<&mut Peer> {
    if let Some(at) = peers.iter().position(|peer| peer.broker.from == broker.from) {
        peers[at].broker = broker;
        return peers.get_mut(at);
    }
    if peers.len() == PEERS_MAX {
        let spare = (0..PEERS_MAX).filter(|&at| peers[at].link != Link::Session);
        let oldest = spare.min_by_key(|&at| peers[at].heard_at)?;
        peers.swap_remove(oldest);
    }
    peers.push(Peer::open(broker, inner).ok()?);
    peers.last_mut()
}

impl Peer {
    fn open(broker: Asked, inner: SocketAddrV4) -> io::Result<Self> {
        let to_node = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0))?;
        to_node.connect(inner)?;
        to_node.set_nonblocking(true)?;
        Ok(Self {
            broker,
            to_node: Arc::new(to_node),
            port: String::new(),
            link: Link::NoSession,
            heard_at: Instant::now(),
            waiting: VecDeque::new(),
            waiting_bytes: 0,
        })
    }

    /// Queues a datagram of the broker, unless a fault loses it.
    fn take_request(&mut self, datagram: &[u8], faults: &mut HashMap<String, PortFaults>) {
        self.heard_at = Instant::now();
        if let Ok((Upstream::Login(login), _)) = Upstream::parse(datagram) {
            self.port = String::from_utf8_lossy(&login.name.0).trim().to_uppercase();
            if self.link == Link::Cut {
                self.link = Link::NoSession;
            }
        }
        if self.link == Link::Cut || self.waiting_bytes > WAITING_BYTES_MAX {
            return;
        }
        let mut due = self.heard_at;
        if let Some(faults) = faults.get_mut(&self.port) {
            if datagram != CLIENT_HEARTBEAT && take_one(&mut faults.requests_to_drop) {
                return;
            }
            due += faults.delay;
        }
        self.waiting_bytes += size_of::<Delayed>() + datagram.len();
        self.waiting.push_back(Delayed { due, datagram: datagram.to_vec() });
    }

    fn send_due_requests(&mut self) {
        let now = Instant::now();
        while self.waiting.front().is_some_and(|first| first.due <= now) {
            let Some(Delayed { datagram, .. }) = self.waiting.pop_front() else { break };
            self.waiting_bytes -= size_of::<Delayed>() + datagram.len();
            // After the node's host has refused a datagram, the next send only reports that.
            if self.to_node.send(&datagram).is_err() {
                let _node_is_away = self.to_node.send(&datagram);
            }
        }
    }

    /// Notes what a datagram of the node says about the session. `false` if a fault loses it.
    fn passes_answer(&mut self, datagram: &[u8], faults: &mut HashMap<String, PortFaults>) -> bool {
        if self.link == Link::Cut {
            return false;
        }
        match Downstream::parse(datagram) {
            Ok(Downstream::LoginAccepted(_)) => self.link = Link::Session,
            Ok(Downstream::LoginRejected(_)) => self.link = Link::NoSession,
            Ok(Downstream::Sequenced { messages, .. }) if messages.left() == 0 => return true,
            _ => {}
        }
        !faults.get_mut(&self.port).is_some_and(|faults| take_one(&mut faults.answers_to_drop))
    }
}

/// Counts down, and returns whether there was anything left.
const fn take_one(left: &mut u64) -> bool {
    let has_any = *left > 0;
    *left = left.saturating_sub(1);
    has_any
}
