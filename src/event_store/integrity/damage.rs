//! Damage reports from a reader to the log's node, which then repairs the frame without waiting for
//! its next scrub.
//!
//! Companions may write nothing beside the logs, so a report is a datagram to an abstract socket.
//! Any local process can send one. It only makes the node check a segment.

use std::cell::Cell;
use std::collections::VecDeque;
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::{Duration, Instant};
use std::{io, thread};

use rialto_protocol::types::Position;
use rialto_runtime::sync::lock;
use zerocopy::IntoBytes as _;

use crate::LogKind;

/// Readers wait this long for a repair, from their first report on.
const REPAIR_TIMEOUT: Duration = Duration::from_secs(3);
const RETRY: Duration = Duration::from_millis(20);
/// The least time between two reports of one frame.
const REPEAT: Duration = Duration::from_secs(1);
const REMEMBERED_MAX: usize = 64;

/// A frame that a reader cannot read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Report {
    /// The log that has the frame.
    pub kind: LogKind,
    /// A position in the frame's segment.
    pub position: Position,
    /// Whether the node itself needs the frame, for a broker, a subscriber or another host.
    pub is_needed: bool,
}

struct Reported {
    directory: PathBuf,
    report: Report,
    first: Instant,
    /// When it was last sent, and whether a node listened.
    sent: Option<(Instant, bool)>,
}

static REPORTED: Mutex<VecDeque<Reported>> = Mutex::new(VecDeque::new());

thread_local! {
    static WAITS_FOR_REPAIRS: Cell<bool> = const { Cell::new(false) };
}

/// Lets this thread of a node wait for repairs, as the readers in other processes do.
pub fn wait_for_repairs() {
    WAITS_FOR_REPAIRS.set(true);
}

/// Takes this process's reports about the logs in the directory `logs`.
#[must_use]
pub fn take_reports(logs: &Path) -> Vec<Report> {
    let (mut all, is_ours) = (lock(&REPORTED), |it: &Reported| it.directory.parent() == Some(logs));
    let reports = all.iter().filter(|it| is_ours(it)).map(|it| it.report).collect();
    all.retain(|it| !is_ours(it));
    reports
}

/// The address of the node whose logs are in the directory `logs`.
///
/// # Errors
/// The directory does not exist.
pub fn address(logs: &Path) -> io::Result<SocketAddr> {
    let directory = logs.metadata()?;
    SocketAddr::from_abstract_name(format!("rialto/damage/{}.{}", directory.dev(), directory.ino()))
}

impl Report {
    /// The next report at the node's socket.
    #[must_use]
    pub fn receive(socket: &UnixDatagram) -> Option<Self> {
        let mut words = [0_u64; 3];
        socket.recv(words.as_mut_bytes()).ok()?;
        let kind = LogKind::BOTH.into_iter().find(|kind| *kind as u64 == words[0])?;
        Some(Self { kind, position: Position(words[1]), is_needed: words[2] != 0 })
    }

    /// Sends the report for the log in `directory`. Returns whether a repair may be under way.
    #[cold]
    pub(crate) fn send(self, directory: &Path) -> bool {
        let mut all = lock(&REPORTED);
        let at = all.iter().position(|it| it.report == self && it.directory == directory);
        let mut known = at.and_then(|at| all.remove(at)).unwrap_or_else(|| Reported {
            directory: directory.to_owned(),
            report: self,
            first: Instant::now(),
            sent: None,
        });
        if known.sent.is_none_or(|(at, _)| at.elapsed() >= REPEAT) {
            let words = [self.kind as u64, self.position.0, self.is_needed.into()];
            let sent = UnixDatagram::unbound().and_then(|socket| {
                socket.set_nonblocking(true)?;
                socket.send_to_addr(words.as_bytes(), &address(&directory.join(".."))?)
            });
            known.sent = Some((Instant::now(), sent.is_ok()));
        }
        let may_be_repaired =
            matches!(known.sent, Some((_, true))) && known.first.elapsed() < REPAIR_TIMEOUT;
        all.truncate(REMEMBERED_MAX - 1);
        all.push_front(known);
        may_be_repaired
    }

    /// Sends the report, and pauses if this thread may wait. Returns whether to read again.
    #[cold]
    pub(crate) fn await_repair(self, directory: &Path) -> bool {
        let waits = self.send(directory) && (!self.is_needed || WAITS_FOR_REPAIRS.get());
        if waits {
            thread::sleep(RETRY);
        }
        waits
    }
}
