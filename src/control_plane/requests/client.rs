//! Sends a request to the node of any host, and waits for the answer.

use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::Duration;

use hmac::Mac as _;
use rialto_config::Config;
use rialto_config::secrets::load_cluster_key;
use rialto_config::venue::Program;

use super::message::{COOKIE_FILE, Call, PURPOSE, Request, Signed, mac, socket_path};
use super::socket::{Answer, MESSAGE_BYTES_MAX, connect, receive, send};
use crate::error::{Cause, Error, Refusal};
use crate::files::about;
use crate::operator::{leader, retry};
use crate::wait::within;

/// How long a request waits for the socket of a node that is starting.
const START_WAIT: Duration = Duration::from_secs(5);
/// Longer than the link takes to give up on a host.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Longer than a node takes to give up on a request.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(45);
/// Fills a jumbo frame.
const PADDING_MAX: usize = 9_000;

impl Request {
    /// Sends the request to the node whose control file is in `directory`, and waits for the
    /// answer.
    ///
    /// # Errors
    /// A file error, no running node, or the node's refusal.
    pub fn ask(self, directory: &Path) -> io::Result<String> {
        Ok(ask_here(directory, self)?)
    }
}

/// Sends `request` to the node that it is for: in a venue the leader's, if only a leader can carry
/// it out, and otherwise this host's.
///
/// # Errors
/// The refusal, or why there is no answer.
pub fn ask(config: &Config, request: Request) -> Result<String, Error> {
    let has_link = config.venue().is_some() && config.cluster().is_some();
    let is_for_this_host =
        matches!(request, Request::Promote | Request::Peers | Request::RecoverQuorum { .. });
    if is_for_this_host || !has_link {
        return ask_here(&config.control().directory, request);
    }
    let has_missed = |error: &Error| match error {
        Error::Refused(refusal) => matches!(refusal.cause, Cause::NotLeader | Cause::Stopping),
        error => matches!(error, Error::Unreachable { .. }),
    };
    let request = request.into();
    retry(has_missed, || ask_host(config, leader(config)?, &request))
}

/// The socket of this host's link. A caller sends a host's number and gets an [`Answer`]; after
/// `Ok` it is connected to the socket of that host's node.
#[must_use]
pub fn link_socket(config: &Config) -> Option<PathBuf> {
    Some(config.venue()?.state(Program::Link).join("link.sock"))
}

/// Sends a request without an effect, and `padding` bytes, through the link to `host`.
///
/// # Errors
/// Why there is no answer.
pub fn cross_link(config: &Config, host: u32, padding: usize) -> Result<(), Error> {
    let key = load_cluster_key(&config.control().cluster_key_file)?;
    let connection = Connection { padding: padding.min(PADDING_MAX), ..open_host(config, host)? };
    connection.stream.set_read_timeout(Some(CONNECT_TIMEOUT))?;
    connection.ask(&key.derive(PURPOSE), &Request::Peers.into()).map(drop)
}

/// Asks the node of any host of a venue.
pub(super) fn ask_host(config: &Config, host: u32, request: &Signed) -> Result<String, Error> {
    let key = load_cluster_key(&config.control().cluster_key_file)?;
    open_host(config, host)?.ask(&key.derive(PURPOSE), request)
}

fn open_host(config: &Config, host: u32) -> Result<Connection, Error> {
    let open = || match link_socket(config).filter(|_| host != config.node().id) {
        None => Connection::open(&socket_path(&config.control().directory), None),
        Some(link) => Connection::open(&link, Some(host)),
    };
    open().map_err(|error| {
        // A read that times out reports EAGAIN.
        let has_timed_out = error.kind() == ErrorKind::WouldBlock;
        Error::Unreachable {
            host,
            source: if has_timed_out { ErrorKind::TimedOut.into() } else { error },
        }
    })
}

/// Asks the node with this control directory, and waits for one that is starting.
fn ask_here(control: &Path, request: Request) -> Result<String, Error> {
    let request = request.into();
    within(START_WAIT, || ask_if_listening(control, &request))?.ok_or(Error::NotTaken)
}

/// Returns `None`, and has sent nothing, if the node's socket or its cookie does not exist yet.
fn ask_if_listening(control: &Path, request: &Signed) -> Result<Option<String>, Error> {
    let connection = match Connection::open(&socket_path(control), None) {
        Ok(connection) => connection,
        Err(error) if error.kind() == ErrorKind::PermissionDenied => return Err(error.into()),
        // The node has the socket, but hangs.
        Err(error) if error.kind() == ErrorKind::WouldBlock => return Err(Error::NotTaken),
        Err(_) => return Ok(None),
    };
    let path = control.join(COOKIE_FILE);
    match fs::read(&path) {
        Ok(cookie) => connection.ask(&cookie, request).map(Some),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(about(&path, &error).into()),
    }
}

/// A connection to a node, good for one request.
struct Connection {
    stream: UnixStream,
    challenge: [u8; 32],
    /// Spaces after the request.
    padding: usize,
}

impl Connection {
    /// With a `host`, `path` is the socket of the link.
    fn open(path: &Path, host: Option<u32>) -> io::Result<Self> {
        let mut stream = connect(path)?;
        stream.set_read_timeout(Some(CONNECT_TIMEOUT))?;
        if let Some(host) = host {
            send(&mut stream, &host)?;
            receive::<Answer>(&mut stream, MESSAGE_BYTES_MAX)?.map_err(io::Error::other)?;
        }
        let challenge = receive(&mut stream, MESSAGE_BYTES_MAX)?;
        stream.set_read_timeout(Some(ANSWER_TIMEOUT))?;
        Ok(Self { stream, challenge, padding: 0 })
    }

    fn ask(self, key: &[u8], request: &Signed) -> Result<String, Error> {
        let Self { mut stream, challenge, padding } = self;
        let task = serde_json::to_string(request).map_err(io::Error::from)? + &" ".repeat(padding);
        let proof = mac(key, &challenge, &task).finalize().into_bytes().into();
        let answer = send(&mut stream, &Call::Task { task, proof })
            .and_then(|()| receive::<Answer>(&mut stream, MESSAGE_BYTES_MAX));
        answer.map_err(|_| Error::Unanswered)?.map_err(|text| {
            let cause = receive(&mut stream, MESSAGE_BYTES_MAX).unwrap_or(Cause::Other);
            Refusal { cause, text }.into()
        })
    }
}
