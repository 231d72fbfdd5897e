//! The snapshot server of the feed: GLIMPSE 5.0 over SoupBinTCP.
//!
//! One thread maintains a view of the market, and makes a snapshot of it when a subscriber has
//! logged in. Each subscriber is served by its own thread, so that a slow one delays no other; it
//! is dropped. The configured networks may connect, with any user name and password, because the
//! feed itself requires none either.

use std::io::{self, Read as _, Write as _};
use std::net::{IpAddr, SocketAddr, TcpListener, TcpStream};
use std::path::PathBuf;
use std::sync::mpsc::{Sender, channel};
use std::sync::{Arc, Weak};
use std::thread;
use std::time::{Duration, Instant};

use rialto_event_store::Reader;
use rialto_event_store::checkpoint::Checkpoint;
use rialto_event_store::freshness::Freshness;
use rialto_net::ipv4::Ipv4Network;
use rialto_protocol::types::Nanos;
use rialto_protocol::wire::soup::{
    END_OF_SESSION, LOGIN_REQUEST_BYTES_MAX, LoginAccepted, LoginReject, LoginRequest, Packet,
    parse,
};
use rialto_runtime::agent::{ReadyFlag, StopFlag};
use rialto_runtime::counters::{CounterBlock, CounterSet as _, counter_set};
use rialto_runtime::sys::cpu_time::thread_cpu_time;
use rialto_runtime::sys::network::wait;
use tracing::warn;

use super::image::Image;
use crate::views::{Follower, ViewError};

/// Settings of a snapshot server.
#[derive(Clone, Debug)]
pub struct SnapshotsConfig {
    /// The networks that may connect.
    pub allow: Vec<Ipv4Network>,
    /// Maximum number of subscribers connected at a time.
    pub readers_max: usize,
    /// Decimals of the feed's prices.
    pub price_decimals: u8,
}

counter_set! {
    /// Counters of the snapshot server.
    pub struct SnapshotsCounters {
        /// Snapshots sent completely.
        served,
        /// Subscribers connected now.
        readers,
        /// Connections from networks that are not allowed.
        denied,
        /// Connections refused because the maximum number of subscribers was connected.
        full,
        /// Logins refused, and connections without a login.
        refused,
        /// Subscribers dropped because they read too slowly.
        slow,
    }
}

/// Longest time that the server waits for a connection before it reads the log again.
const TURN_MAX: Duration = Duration::from_millis(100);
/// Time that it waits while subscribers are connected.
const TURN_MIN: Duration = Duration::from_millis(2);
/// Maximum number of frames read before the server checks for connections again.
const FRAMES_MAX: usize = 256;
/// Without a subscriber the log is read for this time at once, in parts of this many frames.
const STEP: Duration = Duration::from_micros(300);
const STEP_FRAMES: usize = 8;
/// After the server has had to wait for a core, it yields for this many times as long.
/// A low priority would not do: the thread shares the kernel's locks with the order path.
const YIELD_FACTOR: u32 = 16;
const YIELD_MAX: Duration = Duration::from_secs(2);
/// Maximum number of snapshots in memory at a time; one of a million orders takes 39 MB.
/// Subscribers that log in beyond that wait until a snapshot is released.
const IMAGES_MAX: usize = 4;
/// A subscriber must log in within this time.
const LOGIN_WITHIN: Duration = Duration::from_secs(10);
/// A subscriber that receives nothing for this time is dropped.
const TAKES_WITHIN: Duration = Duration::from_secs(5);
/// A subscriber that has not received the whole snapshot within this time is dropped.
const READ_WITHIN: Duration = Duration::from_mins(1);

/// Where a subscriber's thread waits for its snapshot.
type Waiting = Sender<Option<Arc<Image>>>;

/// How a connection ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Ended {
    Served,
    Refused,
    Slow,
}

/// The snapshot server.
#[derive(Debug)]
pub struct Snapshots {
    listener: TcpListener,
    config: SnapshotsConfig,
    follower: Follower,
    images: Vec<Weak<Image>>,
    waiting: Vec<Waiting>,
    counters: SnapshotsCounters,
    published: CounterBlock,
    freshness: Freshness,
    lag: Option<CounterBlock>,
    caught_up: Option<ReadyFlag>,
}

/// All that [`Snapshots`] needs.
#[derive(Debug)]
pub struct SnapshotsParts {
    /// The listener from [`open_snapshots`].
    pub listener: TcpListener,
    /// The server's settings.
    pub config: SnapshotsConfig,
    /// The event log.
    pub events: Reader,
    /// The file for checkpoints of the market, which shorten the next start.
    pub checkpoint: Option<PathBuf>,
    /// The service waits until this is set, when its host has caught up with its cluster.
    pub caught_up: Option<ReadyFlag>,
    /// The block for [`SnapshotsCounters`].
    pub published: CounterBlock,
    /// The block for the server's lag behind the event log.
    pub published_lag: Option<CounterBlock>,
}

impl Snapshots {
    /// Creates the server, at its checkpoint if it has one.
    ///
    /// # Errors
    /// If the log cannot be read.
    pub fn open(parts: SnapshotsParts) -> Result<Self, ViewError> {
        let follower = match parts.checkpoint {
            Some(file) => {
                let checkpoint = Checkpoint::new(file, String::new());
                let (follower, _) = Follower::resume(parts.events, None, checkpoint, |&()| None)?;
                follower
            }
            None => Follower::new(parts.events)?,
        };
        Ok(Self {
            listener: parts.listener,
            config: parts.config,
            follower,
            images: Vec::new(),
            waiting: Vec::new(),
            counters: SnapshotsCounters::default(),
            published: parts.published,
            freshness: Freshness::default(),
            lag: parts.published_lag,
            caught_up: parts.caught_up,
        })
    }

    /// Serves until `stop` is set.
    ///
    /// # Errors
    /// If the log cannot be read.
    pub fn run(mut self, stop: &StopFlag) -> Result<(), ViewError> {
        let (asks, asked) = channel();
        let (ends, ended) = channel();
        let started = Instant::now();
        let mut due = started;
        while !stop.is_set() {
            if Instant::now() >= due {
                due = self.follow_unasked()?;
            }
            let turn = if self.counters.readers > 0 { TURN_MIN } else { TURN_MAX };
            let wait = turn.min(due.saturating_duration_since(Instant::now()));
            if let Err(error) = wait::readable(&self.listener, wait) {
                warn!(%error, "the snapshot server cannot wait for connections");
            }
            while let Ok((stream, from)) = self.listener.accept() {
                self.welcome(stream, from, (&asks, &ends));
            }
            self.waiting.extend(asked.try_iter());
            self.answer()?;
            for ended in ended.try_iter() {
                self.counters.readers -= 1;
                match ended {
                    Ended::Served => self.counters.served += 1,
                    Ended::Refused => self.counters.refused += 1,
                    Ended::Slow => self.counters.slow += 1,
                }
            }
            let now = u64::try_from(started.elapsed().as_nanos()).unwrap_or(u64::MAX);
            if self.published.is_due(Nanos(now)) {
                self.counters.publish(&mut self.published);
                let log = self.follower.events();
                self.freshness.note_progress(log.position(), log.committed());
                if let Some(block) = &mut self.lag {
                    self.freshness.lag().publish("snapshots", block);
                }
            }
        }
        Ok(())
    }

    /// Reads some of the log, so that a subscriber need not wait for that. Returns when to go on.
    fn follow_unasked(&mut self) -> Result<Instant, ViewError> {
        let began = Instant::now();
        let used = thread_cpu_time();
        let mut is_behind = true;
        while is_behind && began.elapsed() < STEP {
            is_behind = self.follower.follow(STEP_FRAMES)? == STEP_FRAMES;
        }
        // A thread that waits for this core runs now, and its time counts for the pause.
        thread::yield_now();
        let used = Duration::from_nanos(thread_cpu_time().since(used).0);
        let pause = YIELD_MAX.min(YIELD_FACTOR * began.elapsed().saturating_sub(used));
        if self.follower.is_checkpoint_due() {
            self.follower.checkpoint(&())?;
        }
        Ok(Instant::now() + if is_behind { pause } else { pause.max(TURN_MAX) })
    }

    /// Starts a thread that serves the connection, or closes it.
    fn welcome(
        &mut self,
        stream: TcpStream,
        from: SocketAddr,
        (asks, ends): (&Sender<Waiting>, &Sender<Ended>),
    ) {
        let is_allowed = match from.ip() {
            IpAddr::V4(host) => self.config.allow.iter().any(|network| network.contains(host)),
            IpAddr::V6(_) => false,
        };
        if !is_allowed {
            self.counters.denied += 1;
            return;
        }
        if self.counters.readers >= self.config.readers_max as u64 {
            self.counters.full += 1;
            return;
        }
        let asks = asks.clone();
        let ends = ends.clone();
        let serving = thread::Builder::new().name("snapshot".to_owned()).spawn(move || {
            let ended = serve(stream, &asks).unwrap_or(Ended::Slow);
            // The server may have stopped.
            let _ = ends.send(ended);
        });
        match serving {
            Ok(_) => self.counters.readers += 1,
            Err(error) => warn!(%error, "cannot start a thread to send a snapshot"),
        }
    }

    /// Sends one new snapshot to all waiting subscribers, if there is room in memory for another.
    fn answer(&mut self) -> Result<(), ViewError> {
        self.images.retain(|image| image.strong_count() > 0);
        if self.caught_up.as_ref().is_some_and(|flag| !flag.is_set()) {
            // Subscribers wait, and the oldest have given up.
            self.waiting.drain(..self.waiting.len().saturating_sub(self.config.readers_max));
            return Ok(());
        }
        if self.waiting.is_empty() || self.images.len() >= IMAGES_MAX {
            return Ok(());
        }
        while self.follower.follow(FRAMES_MAX)? == FRAMES_MAX {}
        let image = Image::of(self.follower.view(), self.config.price_decimals).map(Arc::new);
        self.images.extend(image.as_ref().map(Arc::downgrade));
        for waiting in self.waiting.drain(..) {
            // This fails if the subscriber has disconnected meanwhile.
            let _ = waiting.send(image.clone());
        }
        Ok(())
    }
}

/// Opens the socket of a snapshot server.
///
/// # Errors
/// If the operating system refuses.
pub fn open_snapshots(listen: SocketAddr) -> io::Result<TcpListener> {
    let listener = TcpListener::bind(listen)?;
    listener.set_nonblocking(true)?;
    Ok(listener)
}

/// Waits for a subscriber's login, and sends the snapshot.
fn serve(mut stream: TcpStream, asks: &Sender<Waiting>) -> io::Result<Ended> {
    stream.set_nonblocking(false)?;
    stream.set_nodelay(true)?;
    stream.set_write_timeout(Some(TAKES_WITHIN))?;
    let Some(login) = login(&mut stream)? else { return Ok(Ended::Refused) };
    let (image, awaited) = channel();
    if asks.send(image).is_err() {
        return Ok(Ended::Refused);
    }
    // Nothing may be sent before the login is answered, not even a heartbeat.
    let Some(image) = awaited.recv_timeout(READ_WITHIN).unwrap_or(None) else {
        return refuse(&mut stream, LoginReject::SessionNotAvailable);
    };
    let session = login.session;
    let is_current = session.0.iter().all(|&byte| byte == b' ') || session == image.session;
    if !is_current || login.sequence > 1 {
        return refuse(&mut stream, LoginReject::SessionNotAvailable);
    }
    stream.write_all(&LoginAccepted { session: image.session, sequence: 1 }.emit())?;
    let late = Instant::now() + READ_WITHIN;
    for part in image.packets.chunks(64 << 10) {
        if Instant::now() > late {
            return Ok(Ended::Slow);
        }
        stream.write_all(part)?;
    }
    drop(image);
    stream.write_all(&END_OF_SESSION)?;
    // The subscriber closes the connection. If the server did, bytes not read yet could be lost.
    stream.set_read_timeout(Some(TAKES_WITHIN))?;
    let mut rest = [0; 64];
    while Instant::now() < late && stream.read(&mut rest).is_ok_and(|size| size > 0) {}
    Ok(Ended::Served)
}

/// Reads the login request with which a connection begins. `None` if it begins with something else.
fn login(stream: &mut TcpStream) -> io::Result<Option<LoginRequest>> {
    let late = Instant::now() + LOGIN_WITHIN;
    let mut bytes = [0; 2 * LOGIN_REQUEST_BYTES_MAX];
    let mut filled = 0;
    while Instant::now() < late {
        stream.set_read_timeout(Some(late.duration_since(Instant::now()).max(TURN_MIN)))?;
        match stream.read(&mut bytes[filled..]) {
            Ok(0) => return Ok(None),
            Ok(size) => filled += size,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(_) => return Ok(None),
        }
        match parse(&bytes[..filled], LOGIN_REQUEST_BYTES_MAX) {
            Ok(None) => {}
            Ok(Some((Packet::LoginRequest(login), _))) => return Ok(Some(login)),
            Ok(Some(_)) | Err(_) => return Ok(None),
        }
    }
    Ok(None)
}

fn refuse(stream: &mut TcpStream, reason: LoginReject) -> io::Result<Ended> {
    let mut packet = [0; 8];
    let size = Packet::LoginRejected(reason).emit(&mut packet).expect("it is four bytes long");
    stream.write_all(&packet[..size])?;
    Ok(Ended::Refused)
}
