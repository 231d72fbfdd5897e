//! Watches the companions of a venue: probes whether its servers still serve, and publishes the
//! status and the lags that they write into their directories.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind, Read as _};
use std::net::{Shutdown, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use rialto_config::venue::{Endpoint, Program, Venue};
use rialto_control_plane::fix_socket::at_socket;
use rialto_control_plane::lags::{self, READERS};
use rialto_event_store::freshness::Lag;
use rialto_runtime::counters::{CounterBlock, CounterFile, Rejects};
use rialto_runtime::deadlines::{COMPANION_PROGRESS, COMPANION_SILENCE, READER_LAG};
use rialto_runtime::sys::clock::since_boot;
use socket2::{Domain, SockAddr, Socket, Type};
use tracing::warn;

use crate::NodeError;
use crate::ticker::Ticker;

/// A server is probed in one of this many rounds.
const PROBE_EVERY: u64 = 5;
const CONNECT_TIMEOUT: Duration = Duration::from_millis(100);
/// A companion is not trusted to keep its file short.
const STATUS_BYTES_MAX: u64 = 4_096;

/// The companions of a node.
#[derive(Debug, Default)]
pub(crate) struct Companions {
    probes: Vec<Probe>,
    statuses: Vec<(PathBuf, &'static [&'static str], CounterBlock)>,
    readers: Vec<Watched>,
    /// The directory of the FIX gateway, and the counters of its rejects.
    rejects: Option<(PathBuf, CounterBlock)>,
}

/// A companion's reader of the event log.
#[derive(Debug)]
struct Watched {
    name: &'static str,
    directory: PathBuf,
    /// The start of the node. The file may be older.
    since: Instant,
    /// [`Probe::catches_up`] of its server.
    catches_up: Arc<AtomicBool>,
    published: CounterBlock,
}

impl Watched {
    fn poll(&mut self) {
        let Lag { lag, still, is_stalled } =
            lags::read(&self.directory, self.name, since_boot()).unwrap_or_default();
        let catches_up = lag > READER_LAG.duration() && still < COMPANION_PROGRESS.duration();
        self.catches_up.fetch_or(catches_up, Ordering::Relaxed);
        let [lag, still] = [lag, still].map(|time| time.min(self.since.elapsed()));
        Lag { lag, still, is_stalled }.publish(self.name, &mut self.published);
    }
}

impl Companions {
    pub(crate) const DAYS: &[&str] = &[
        "calendar_due_s",
        "calendar_break",
        "archive_failing_s",
        "copies_state",
        "copies_day",
        "archive_scrubbed_s",
        "archive_damage",
        "copies_scrubbed_s",
        "copies_damage",
    ];
    pub(crate) const REPORTER: &[&str] =
        &["reconciled_s", "reconcile_failing_s", "supervision_alerts", "reconciled_event"];

    pub(super) fn new(venue: &Venue, is_cluster: bool, counters: &mut CounterFile) -> Self {
        let tcp = |at| Server::Tcp(venue.own_address(at).into());
        let servers = [
            (Program::Fix, Server::FixSocket(venue.state(Program::Fix))),
            (Program::Api, tcp(if is_cluster { Endpoint::ApiPrivate } else { Endpoint::Api })),
            (Program::Desk, tcp(Endpoint::Desk)),
        ];
        let servers = servers.into_iter().filter(|(program, _)| venue.runs(*program));
        let reconciles = venue.reporter.reconciles.then_some((Program::Reporter, Self::REPORTER));
        let writers = [(Program::Days, Self::DAYS)].into_iter().chain(reconciles);
        let statuses =
            writers.filter(|(program, _)| venue.runs(*program)).map(|(program, names)| {
                (venue.status_file(program), names, counters.block("health", names))
            });
        let statuses = statuses.collect();
        let probes: Vec<_> = servers.map(|(program, server)| Probe::new(program, server)).collect();
        let readers = READERS.into_iter().filter(|(_, program)| venue.runs(*program));
        let readers = readers.map(|(name, program)| {
            let probe = probes.iter().find(|probe| probe.program == program);
            Watched {
                name,
                directory: venue.state(program),
                since: Instant::now(),
                catches_up: probe.map_or_default(|probe| Arc::clone(&probe.catches_up)),
                published: counters.block(&format!("reader.{name}"), Lag::NAMES),
            }
        });
        let readers = readers.collect();
        let rejects = venue
            .runs(Program::Fix)
            .then(|| (venue.state(Program::Fix), counters.block("rejects.fix", Rejects::NAMES)));
        Self { probes, statuses, readers, rejects }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.statuses.is_empty() && self.readers.is_empty()
    }

    /// For each server, a flag that is set while it hangs.
    pub(crate) fn hanging(&self) -> impl Iterator<Item = (Program, Arc<AtomicBool>)> {
        self.probes.iter().map(|probe| (probe.program, Arc::clone(&probe.hangs)))
    }

    /// Moves the probes to a thread, if there are any.
    pub(super) fn start_probes(&mut self, round: Duration) -> Result<Option<Ticker>, NodeError> {
        let mut probes = std::mem::take(&mut self.probes);
        if probes.is_empty() {
            return Ok(None);
        }
        let poll_all = move || {
            for probe in &mut probes {
                probe.poll();
            }
        };
        Ticker::start("probes", round, poll_all).map(Some)
    }

    /// Publishes the lags and the status files.
    pub(super) fn poll(&mut self) {
        for reader in &mut self.readers {
            reader.poll();
        }
        if let Some((directory, block)) = &mut self.rejects {
            block.rewind();
            for value in lags::rejects(directory, since_boot()) {
                block.put(value);
            }
        }
        for (path, names, block) in &mut self.statuses {
            let status = read_status(path).unwrap_or_default();
            block.rewind();
            for name in *names {
                block.put(status.get(*name).copied().unwrap_or(0));
            }
        }
    }
}

pub(crate) fn read_status(path: &Path) -> Option<BTreeMap<String, u64>> {
    path.symlink_metadata().ok().filter(std::fs::Metadata::is_file)?;
    serde_json::from_reader(std::fs::File::open(path).ok()?.take(STATUS_BYTES_MAX)).ok()
}

/// Where a companion listens, also while its host does not lead.
#[derive(Debug)]
enum Server {
    Tcp(SocketAddr),
    /// The Unix socket in this state directory of the FIX gateway.
    FixSocket(PathBuf),
}

impl Server {
    /// A non-blocking connection.
    fn connect(&self) -> io::Result<Socket> {
        let connect = |address: SockAddr| {
            let socket = Socket::new(address.domain(), Type::STREAM, None)?;
            if address.domain() == Domain::UNIX {
                // Such a connect completes or fails at once.
                socket.set_nonblocking(true)?;
                socket.connect(&address)?;
            } else {
                socket.connect_timeout(&address, CONNECT_TIMEOUT)?;
                socket.set_nonblocking(true)?;
            }
            Ok(socket)
        };
        match self {
            Self::Tcp(address) => connect((*address).into()),
            Self::FixSocket(state) => at_socket(state, |path| connect(SockAddr::unix(path)?)),
        }
    }
}

/// Connects and hangs up, which works for every protocol. The kernel accepts connections also for a
/// process that is paused or deadlocked, but only a server that runs closes them.
#[derive(Debug)]
struct Probe {
    program: Program,
    server: Server,
    waiting: Option<Socket>,
    /// Rounds of a second since the last answer. Unlike time, they leave out a pause of the host.
    rounds: u64,
    hangs: Arc<AtomicBool>,
    /// Set each round while the server replays the log or is behind it, and advances. A restart or
    /// a failover would only add to its work.
    catches_up: Arc<AtomicBool>,
}

impl Probe {
    fn new(program: Program, server: Server) -> Self {
        let (hangs, catches_up) = Default::default();
        Self { program, server, waiting: None, rounds: 0, hangs, catches_up }
    }

    fn poll(&mut self) {
        let lives = self.catches_up.swap(false, Ordering::Relaxed) || self.is_answered();
        self.rounds = if lives { 0 } else { self.rounds.saturating_add(1) };
        let hangs = self.rounds >= PROBE_EVERY + COMPANION_SILENCE.seconds();
        if hangs && !self.hangs.load(Ordering::Relaxed) {
            warn!(
                companion = self.program.name(),
                "a companion hangs, and is restarted if that lasts"
            );
        }
        self.hangs.store(hangs, Ordering::Relaxed);
    }

    fn is_answered(&mut self) -> bool {
        if let Some(mut stream) = self.waiting.take() {
            let waits = stream.read(&mut [0]).is_err_and(|why| why.kind() == ErrorKind::WouldBlock);
            self.waiting = waits.then_some(stream);
            return !waits;
        }
        if self.rounds < PROBE_EVERY {
            return false;
        }
        let sent = self.server.connect().and_then(|stream| {
            stream.shutdown(Shutdown::Write)?;
            self.waiting = Some(stream);
            Ok(())
        });
        // A server that has ended does not hang, and its restarts are counted elsewhere.
        sent.is_err_and(|why| !matches!(why.kind(), ErrorKind::TimedOut | ErrorKind::WouldBlock))
    }
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;
    use std::os::unix::net::UnixListener;

    use super::*;

    #[test]
    fn a_server_hangs_while_it_accepts_nothing_and_not_after_its_end() {
        let state = tempfile::tempdir().unwrap();
        let server = at_socket(state.path(), |path| UnixListener::bind(path)).unwrap();
        let mut probe = Probe::new(Program::Fix, Server::FixSocket(state.path().to_owned()));
        let mut hangs_after = |rounds| {
            (0..rounds).for_each(|_| probe.poll());
            probe.hangs.load(Ordering::Relaxed)
        };
        assert!(!hangs_after(PROBE_EVERY + COMPANION_SILENCE.seconds() - 1));
        assert!(hangs_after(1));
        drop(server.accept().unwrap());
        while hangs_after(1) {}
        drop(server);
        assert!(!hangs_after(10 * COMPANION_SILENCE.seconds()));
    }

    #[test]
    fn a_server_that_accepts_nothing_does_not_hang_while_it_catches_up() {
        let server = TcpListener::bind("127.0.0.1:0").unwrap();
        let mut probe = Probe::new(Program::Api, Server::Tcp(server.local_addr().unwrap()));
        for round in 0..100 {
            probe.catches_up.fetch_or(round <= 50, Ordering::Relaxed);
            probe.poll();
            let is_overdue = round >= 50 + PROBE_EVERY + COMPANION_SILENCE.seconds();
            assert_eq!(probe.hangs.load(Ordering::Relaxed), is_overdue, "{round}");
        }
    }
}
