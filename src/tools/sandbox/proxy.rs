//! A TCP proxy in front of OUCH and FIX, which can cut or delay the connections of a port.

use std::collections::HashMap;
use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, SocketAddrV4, TcpListener, TcpStream};
use std::sync::mpsc::sync_channel;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::thread;
use std::time::{Duration, Instant};

use rialto_local::TURN;
use socket2::SockRef;

/// Further connections are closed at once.
const CONNECTIONS_MAX: usize = 128;
/// Reads that wait for their delay. Beyond them the client gets backpressure.
const WAITING_MAX: usize = 1_024;
const READ_BYTES: usize = 4_096;
/// A connection names its port within this many bytes.
const HEAD_BYTES: usize = 256;
/// How long a cut waits for its reset to leave. A client that reads nothing can hold it up.
const RESET_TIME_MAX: Duration = Duration::from_secs(1);
/// The user name in a SoupBinTCP Login Request.
const NAME: std::ops::Range<usize> = 3..9;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Protocol {
    Ouch,
    Fix,
}

impl Protocol {
    fn port_in(self, head: &[u8]) -> Option<&[u8]> {
        match self {
            Self::Ouch => head.get(NAME),
            Self::Fix => head
                .split_inclusive(|byte| *byte == 1)
                .find_map(|field| field.strip_prefix(b"49=")?.strip_suffix(&[1])),
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Connections(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// By number: the port, once it is known, and the client's socket.
    open: HashMap<u64, (String, Arc<TcpStream>)>,
    accepted: u64,
    delays: HashMap<String, Duration>,
}

impl Connections {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Resets the connections of a port. Returns their number.
    pub(super) fn cut(&self, port: &str) -> usize {
        self.reset(|name| name == port)
    }

    pub(super) fn cut_all(&self) {
        self.reset(|_| true);
    }

    /// A fault must not close a connection in order: so does the exchange when another login takes
    /// the port, and a client then stays away.
    fn reset(&self, is_chosen: impl Fn(&str) -> bool) -> usize {
        let mut closing = Vec::new();
        for (_, (_, client)) in self.state().open.extract_if(|_, (name, _)| is_chosen(name)) {
            let _broken_already = SockRef::from(&*client).set_linger(Some(Duration::ZERO));
            // This ends the thread that reads the socket. The last owner's drop sends the reset.
            let _broken_already = client.shutdown(Shutdown::Read);
            closing.push(Arc::downgrade(&client));
        }
        let start = Instant::now();
        while closing.iter().any(|it| it.strong_count() > 0) && start.elapsed() < RESET_TIME_MAX {
            thread::sleep(Duration::from_millis(1));
        }
        closing.len()
    }

    /// From now on, what the port sends reaches the exchange so much later.
    pub(super) fn delay(&self, port: &str, delay: Duration) {
        self.state().delays.insert(port.to_owned(), delay);
    }

    /// Passes the connections of `listener` on to `inner`, until the process ends.
    pub(super) fn serve(
        self: &Arc<Self>,
        listener: TcpListener,
        inner: SocketAddrV4,
        protocol: Protocol,
    ) {
        let all = Arc::clone(self);
        thread::spawn(move || {
            for client in listener.incoming() {
                let Ok(client) = client.map(Arc::new) else {
                    thread::sleep(TURN);
                    continue;
                };
                let mut state = all.state();
                if state.open.len() < CONNECTIONS_MAX {
                    state.accepted += 1;
                    let number = state.accepted;
                    let all = Arc::clone(&all);

                    state.open.insert(number, (String::new(), Arc::clone(&client)));
                    thread::spawn(move || {
                        let _either_side_left = all.pass(number, client, inner, protocol);
                        all.state().open.remove(&number);
                    });
                }
            }
        });
    }

    /// Copies in both directions until the exchange closes the connection.
    fn pass(
        &self,
        number: u64,
        client: Arc<TcpStream>,
        inner: SocketAddrV4,
        protocol: Protocol,
    ) -> io::Result<()> {
        let exchange = &TcpStream::connect(inner)?;
        client.set_nodelay(true)?;
        exchange.set_nodelay(true)?;
        let (send, waiting) = sync_channel::<(Instant, Vec<u8>)>(WAITING_MAX);
        let to_client = Arc::downgrade(&client);
        thread::scope(|scope| {
            scope.spawn(move || {
                let mut head = Vec::new();
                let mut buffer = [0; READ_BYTES];
                while let Ok(count @ 1..) = (&*client).read(&mut buffer) {
                    head.extend(buffer[..count].iter().take(HEAD_BYTES - head.len()));
                    let due = Instant::now() + self.delay_of(number, protocol.port_in(&head));
                    if send.send((due, buffer[..count].to_vec())).is_err() {
                        break;
                    }
                }
            });
            scope.spawn(move || {
                let mut exchange = exchange;
                let _closed = waiting.into_iter().try_for_each(|(due, bytes)| {
                    thread::sleep(due.saturating_duration_since(Instant::now()));
                    exchange.write_all(&bytes)
                });
                let _closed = exchange.shutdown(Shutdown::Write);
            });
            let copied = copy_answers(exchange, &to_client);
            // A connection that was cut is no longer listed, and must not be closed in order.
            if let Some((_, client)) = self.state().open.get(&number) {
                let _closed = client.shutdown(Shutdown::Both);
            }
            let _closed = exchange.shutdown(Shutdown::Both);
            copied
        })
    }

    /// The delay of a connection whose port has this name, once that is known.
    fn delay_of(&self, number: u64, name: Option<&[u8]>) -> Duration {
        let State { open, delays, .. } = &mut *self.state();
        let Some((port, _)) = open.get_mut(&number) else { return Duration::ZERO };
        if let Some(name) = name.filter(|_| port.is_empty()) {
            *port = String::from_utf8_lossy(name).trim_matches([' ', '\0']).to_uppercase();
        }
        delays.get(port).copied().unwrap_or_default()
    }
}

/// Copies until the exchange closes the connection or the client is cut. It owns the client's
/// socket only during a write, so that a cut can close it.
fn copy_answers(mut exchange: &TcpStream, client: &Weak<TcpStream>) -> io::Result<()> {
    let mut buffer = [0; READ_BYTES];
    while let count @ 1.. = exchange.read(&mut buffer)?
        && let Some(client) = client.upgrade()
    {
        (&*client).write_all(&buffer[..count])?;
    }
    Ok(())
}
