//! Finds the leader for an operator's command, on any host of a venue.

use std::net::SocketAddr;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use rialto_client::{ClientError, SessionClient};
use rialto_config::venue::Endpoint;
use rialto_config::{Config, ConfigError};
use rialto_event_store::NodeCounters;

use crate::error::Error;
use crate::files::become_node_user;
use crate::registry::Grant;
use crate::role::Role;
use crate::wait::within;

/// How long a command waits for an election to end.
const LEADER_WAIT: Duration = Duration::from_secs(3);
const RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// How long a command waits for this host's logs to reach the leader's.
const CATCH_UP_WAIT: Duration = Duration::from_secs(10);
const LOGIN_TIMEOUT: Duration = Duration::from_secs(10);
/// An engine that lags by no more bytes than this applies them before a command has opened a log.
const ENGINE_LAG_MAX: u64 = 64 << 10;

/// Loads the configuration in `flag`, or else this host's. Root becomes the node's user.
///
/// # Errors
/// There is none, or it is invalid.
pub fn load(flag: Option<&Path>) -> Result<Config, ConfigError> {
    Config::load(&rialto_config::locate(flag)?).inspect(become_node_user)
}

/// The host that leads, as this host's node knows. Waits for an election to end.
pub(crate) fn leader(config: &Config) -> Result<u32, Error> {
    if config.cluster().is_none() {
        return Ok(config.node().id);
    }
    let counters = NodeCounters::new(&config.logs().directory);
    let leader = || match Role::in_cluster(&counters) {
        Role::Down => Err(Error::Down),
        role => Ok(role.leader()),
    };
    within(LEADER_WAIT, leader)?.ok_or(Error::NoLeader)
}

/// Repeats `attempt` for a while after it `has_missed` the leader: the counters name a new one a
/// moment late.
pub(crate) fn retry<T>(
    has_missed: impl Fn(&Error) -> bool,
    attempt: impl Fn() -> Result<T, Error>,
) -> Result<T, Error> {
    let begun = Instant::now();
    loop {
        match attempt() {
            Err(error) if has_missed(&error) && begun.elapsed() < LEADER_WAIT => {
                thread::sleep(RETRY_INTERVAL);
            }
            done => return done,
        }
    }
}

/// An address on this host that leads to the leader's administrative port.
///
/// # Errors
/// No leader is known, or the configuration is not a venue's.
pub fn leader_admin(config: &Config) -> Result<SocketAddr, Error> {
    let venue = config.venue().ok_or(Error::NoVenue)?;
    let is_here = leader(config)? == config.node().id;
    Ok(if is_here { venue.own_address(Endpoint::Admin) } else { venue.leader(Endpoint::Admin) }
        .into())
}

/// Logs in at the leader, on a port whose secret is derived from the cluster key.
///
/// # Errors
/// No leader is known, the cluster key cannot be read, or the login fails.
pub fn login(config: &Config) -> Result<SessionClient, Error> {
    let grant = Grant::operator(config)?;
    login_with(config, |admin| Ok(grant.login(admin, LOGIN_TIMEOUT)?))
}

/// Calls `login` with the address of the leader's administrative port.
///
/// # Errors
/// No leader is known, or the login fails.
pub fn login_with(
    config: &Config,
    login: impl Fn(SocketAddr) -> Result<SessionClient, Error>,
) -> Result<SessionClient, Error> {
    let attempt = || {
        login(leader_admin(config)?).map_err(|error| match error {
            Error::Client(ClientError::Refused(_)) => error,
            _ if config.cluster().is_none() => error,
            _ => Error::NoLogin(error.into()),
        })
    };
    retry(|error| matches!(error, Error::NoLogin(_)), attempt)
}

/// Waits until a follower's logs have the commands that were committed before the call, so that a
/// command which reads them sees the effect of the command before it.
///
/// # Errors
/// [`Error::Down`], [`Error::NoLeader`] or [`Error::Lags`].
pub fn catch_up(config: &Config) -> Result<(), Error> {
    if config.venue().is_none() || leader(config)? == config.node().id {
        return Ok(());
    }
    let counters = NodeCounters::new(&config.logs().directory);
    let names = ["replica.told_index", "replica.committed_index", "engine.behind_bytes"];
    let read = || counters.read(names).ok_or(Error::Down);
    let ([before, ..], mut goal) = (read()?, None);
    let has_caught_up = || {
        let [told, committed, behind] = read()?;
        // An idle leader also commits frames, so another index was published after the call.
        goal = goal.or(told.filter(|_| told != before));
        Ok::<_, Error>(goal.filter(|_| committed >= goal && behind <= Some(ENGINE_LAG_MAX)))
    };
    within(CATCH_UP_WAIT, has_caught_up)?.map(drop).ok_or(Error::Lags)
}
