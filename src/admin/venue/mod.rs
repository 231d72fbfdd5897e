//! Operators' commands on any host of a venue: finds the leader, passes requests to the nodes of
//! other hosts, and admits new hosts.

pub mod hosts;
pub mod joining;
mod requests;
pub mod socket;
mod steward;
pub mod token;

use std::fs::{self, OpenOptions};
use std::io::{self, Write as _};
use std::net::SocketAddr;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, lchown};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

pub use requests::{Task, ask, ask_leader, link_socket, steward_socket};
use rialto_client::SessionClient;
use rialto_config::Config;
use rialto_config::venue::Endpoint;
use rialto_registry::Grant;
use rialto_runtime::counters::CounterReader;
use rialto_runtime::sys::file::{create_directory, sync_directory};
pub use steward::{Call, Steward};

use crate::CliError;

/// How long a command waits for an election to end.
const LEADER_WAIT: Duration = Duration::from_secs(3);
/// How long a command waits for this host's logs to reach the leader's.
const CATCH_UP_WAIT: Duration = Duration::from_secs(10);
const LOGIN_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Loads the configuration in `flag`, or else this host's.
///
/// # Errors
/// There is none, or it is invalid.
pub fn load(flag: Option<&Path>) -> Result<Config, CliError> {
    Ok(Config::load(&rialto_config::locate(flag)?)?)
}

/// As [`load`], for a command that only reads the logs, also of a node that does not run. Waits for
/// a follower to catch up, and warns if it cannot.
pub(crate) fn load_to_read(flag: Option<&Path>) -> Result<Config, CliError> {
    let config = load(flag)?;
    if counters(&config.logs().directory, []).is_some() && catch_up(&config).is_err() {
        eprintln!("this host hears no leader or lags behind it, so its logs may be out of date");
    }
    Ok(config)
}

/// Counters of this host's node; `None` if it does not run. A missing counter is zero.
#[must_use]
pub fn counters<const N: usize>(logs: &Path, names: [&str; N]) -> Option<[u64; N]> {
    let reader = CounterReader::open(logs).ok().filter(CounterReader::is_running)?;
    let mut values = [0; N];
    for (name, value) in reader.counters() {
        if let Some(at) = names.iter().position(|wanted| *wanted == name) {
            values[at] = value;
        }
    }
    Some(values)
}

/// The host that leads the cluster, as this host's node knows. Waits for an election to end.
///
/// # Errors
/// The node does not run, or hears no leader.
pub fn leader(config: &Config) -> Result<u32, CliError> {
    let begun = Instant::now();
    loop {
        let [leader] = counters(&config.logs().directory, ["replica.leader"]).ok_or_else(down)?;
        if let Ok(leader @ 1..) = u32::try_from(leader) {
            return Ok(leader);
        }
        if begun.elapsed() > LEADER_WAIT {
            return Err(failure(
                "this host hears no leader, so nothing was sent: `rialto cluster status` shows \
                 whether a quorum is missing",
            ));
        }
        thread::sleep(POLL_INTERVAL);
    }
}

/// An address on this host that leads to the leader's administrative port.
///
/// # Errors
/// No leader is known, or the configuration is not a venue's.
pub fn leader_admin(config: &Config) -> Result<SocketAddr, CliError> {
    let venue = config.venue().ok_or_else(no_venue)?;
    let is_here = config.cluster().is_none() || leader(config)? == config.node().id;
    Ok(if is_here { venue.own(Endpoint::Admin) } else { venue.leader(Endpoint::Admin) }.into())
}

/// Logs in at the leader, on a port whose secret is derived from the cluster key.
///
/// # Errors
/// No leader is known, the cluster key cannot be read, or the login fails.
pub fn operator(config: &Config) -> Result<SessionClient, CliError> {
    let grant = Grant::operator(config).map_err(io::Error::other)?;
    at_leader(config, |admin| Ok(grant.login(admin, LOGIN_TIMEOUT).map_err(io::Error::other)?))
}

/// Calls `login` with the address of the leader's administrative port. In a cluster it is called
/// again after a failure, because the leader may have changed a moment ago.
pub(crate) fn at_leader(
    config: &Config,
    login: impl Fn(SocketAddr) -> Result<SessionClient, CliError>,
) -> Result<SessionClient, CliError> {
    let begun = Instant::now();
    loop {
        let admin = leader_admin(config)?;
        match login(admin) {
            Err(error) if config.cluster().is_some() && !is_rejection(&error) => {
                if begun.elapsed() > LEADER_WAIT {
                    return Err(failure(format!(
                        "cannot log in at the leader, so nothing was sent: {error}. See `rialto \
                         cluster status` and `rialto doctor`"
                    )));
                }
                thread::sleep(10 * POLL_INTERVAL);
            }
            done => return done,
        }
    }
}

const fn is_rejection(error: &CliError) -> bool {
    matches!(error, CliError::Client(rialto_client::ClientError::Refused(_)))
}

/// Waits until a follower's logs have the commands that were committed before the call, so that a
/// command which reads them sees the effect of the command before it.
///
/// # Errors
/// No leader is known, or this host lags.
pub(crate) fn catch_up(config: &Config) -> Result<(), CliError> {
    if config.venue().is_none() || config.cluster().is_none() || leader(config)? == config.node().id
    {
        return Ok(());
    }
    let names = ["replica.told_index", "replica.committed_index", "engine.behind_bytes"];
    let read = || counters(&config.logs().directory, names).ok_or_else(down);
    let begun = Instant::now();
    let wait_for = |is_met: &dyn Fn([u64; 3]) -> bool| loop {
        let values = read()?;
        if is_met(values) {
            return Ok(values);
        }
        if begun.elapsed() > CATCH_UP_WAIT {
            return Err(failure(
                "this host's logs lag behind the leader's, so nothing was sent: wait until \
                 `rialto cluster status` shows no lag, or run the command on another host",
            ));
        }
        thread::sleep(POLL_INTERVAL);
    };
    // An idle leader also commits frames, so another index was published after the call.
    let [before, ..] = read()?;
    let [told, ..] = wait_for(&|[told, ..]| told != before)?;
    wait_for(&|[_, committed, behind]| committed >= told && behind <= ENGINE_LAG_MAX).map(drop)
}

/// An engine that lags by no more bytes than this applies them before a command has opened a log.
const ENGINE_LAG_MAX: u64 = 64 << 10;

fn failure(text: impl Into<String>) -> CliError {
    io::Error::other(text.into()).into()
}

fn down() -> CliError {
    failure("the node of this host does not run: start it, or run the command on another host")
}

fn no_venue() -> CliError {
    failure(
        "this node is no venue: its configuration lacks the table [venue], which `rialto init`, \
         `join` and `migrate` write",
    )
}

/// Replaces `path` by a file that only its owner can read, atomically and durably. Creates its
/// directory. If root writes for the node's user, both get the owner of the directory above them.
///
/// # Errors
/// Errors of the operating system, with the path.
pub fn write_private(path: &Path, bytes: &[u8]) -> io::Result<()> {
    write_for(path, bytes, true)
}

/// As [`write_private`]. The file stays the writer's own unless it `is_for_node`.
fn write_for(path: &Path, bytes: &[u8], is_for_node: bool) -> io::Result<()> {
    let parent = |path: &Path| {
        let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty());
        parent.map_or_else(|| PathBuf::from("."), Path::to_owned)
    };
    let adopt = |path: &Path| {
        let above = fs::metadata(parent(path))?;
        // Only root can give a file away, and only root needs to.
        let _ = lchown(path, Some(above.uid()), Some(above.gid()));
        io::Result::Ok(())
    };
    let directory = parent(path);
    let mut unfinished = path.as_os_str().to_owned();
    unfinished.push(format!(".{}.new", std::process::id()));
    let unfinished = PathBuf::from(unfinished);
    let write = || {
        if !directory.exists() {
            create_directory(&directory)?;
            adopt(&directory)?;
        }
        let _ = fs::remove_file(&unfinished);
        let mut options = OpenOptions::new();
        let mut file = options.write(true).create_new(true).mode(0o600).open(&unfinished)?;
        file.write_all(bytes)?;
        file.sync_all()?;
        if is_for_node {
            adopt(&unfinished)?;
        }
        fs::rename(&unfinished, path)?;
        sync_directory(&directory)
    };
    write().map_err(|error| {
        let _ = fs::remove_file(&unfinished);
        about(path, &error)
    })
}

/// `error` with the path that it is about.
#[must_use]
pub fn about(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}
