//! An operator's session: logs in, numbers requests and waits for their answers. Independent of the
//! commands.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use rialto_client::{ClientError, Credentials, Heard, Incoming, SessionClient};
use rialto_config::{Config, default_path};
use rialto_console::eprintln;
use rialto_control_plane::{ControlPlane, Error, Role, operator};
use rialto_protocol::types::command::{AdminHeader, Command, Put};
use rialto_protocol::types::event::Event;
use rialto_protocol::types::{
    LINE_BYTES, Line, RECORD_LINES_MAX, Record as _, Refusal, Rules, SessionId,
};
use rialto_protocol::wire::inquiry;
use rialto_protocol::wire::inquiry::Question;
use rialto_runtime::agent::real_time;
use rialto_runtime::sys::process;

use crate::{AdminError, secret_in};

/// The node's administrative address if neither an option nor a configuration gives it.
const ADMIN_DEFAULT: SocketAddr = SocketAddr::V4(SocketAddrV4::new(Ipv4Addr::LOCALHOST, 9_002));

/// How long a node may take to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);
/// The time limit for the query of the rules' version, which released nodes do not answer.
const VERSION_TIMEOUT: Duration = Duration::from_secs(2);

/// The operator's credentials, and the node that receives the command.
#[derive(Debug, clap::Args)]
pub(super) struct Operator {
    /// The node's administrative address; by default the leader's in a venue, else that of
    /// --config, or else 127.0.0.1:9002.
    #[arg(long, value_name = "ADDRESS", requires = "port")]
    admin: Option<SocketAddr>,
    /// The configuration of the node on this machine, which gives its administrative address and
    /// its logs; by default `RIALTO_CONFIG`, or else /etc/rialto/node.toml.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// The administrative port's name. A host of a venue needs none: the command then logs in
    /// with the cluster key.
    #[arg(long, value_name = "NAME", requires = "secrets")]
    port: Option<String>,
    /// The file with the port's secret, as `rialto run --secrets` wrote it.
    #[arg(long, value_name = "FILE", requires = "port")]
    secrets: Option<PathBuf>,
    /// The request's number, which must be above all earlier ones; by default taken from the clock.
    /// To repeat a command whose answer was lost, give the same number: it is carried out only
    /// once.
    #[arg(long, value_name = "NUMBER")]
    request: Option<u64>,
}

/// The result of a command that was not refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Answer {
    Done,
    SessionOver,
}

impl Operator {
    /// Loads the node's configuration, for commands that read the node's logs.
    pub(super) fn config(&self) -> Result<Config, AdminError> {
        let path = self.config.clone().or_else(default_path).ok_or(AdminError::NoConfig)?;
        Ok(operator::load(Some(&path))?)
    }

    /// As [`Operator::config`], once the logs of a venue's follower have caught up.
    pub(super) fn current_config(&self) -> Result<Config, AdminError> {
        let config = self.config()?;
        if self.admin.is_none() {
            operator::catch_up(&config)?;
        }
        Ok(config)
    }

    /// Whether the operator logs in with the cluster key, on any free port of the venue's
    /// operators.
    pub(super) const fn uses_cluster_key(&self) -> bool {
        self.port.is_none()
    }

    /// Logs in, and receives the messages from number `sequence` on.
    pub(super) fn login(
        &self,
        session: SessionId,
        sequence: u64,
    ) -> Result<SessionClient, AdminError> {
        let Some(port) = &self.port else {
            let config = operator::load(self.config.as_deref())?;
            if config.venue().is_none() {
                let why = "--port and --secrets are required, because this node is no venue";
                return Err(io::Error::other(why).into());
            }
            return Ok(operator::login(&config)?);
        };
        let config = match &self.config {
            Some(path) => Some(Config::load(path)?),
            // A user who has a port's secret need not be able to read the venue's file.
            None => self.config().ok().filter(|config| config.venue().is_some()),
        };
        let service = config.as_ref().and_then(Config::service);
        let listens = service.map(|service| SocketAddr::V4(service.admin.listen));
        let admin = self.admin.or(listens).unwrap_or(ADMIN_DEFAULT);
        let secret = self.secrets.as_ref().map(|path| secret_in(path, port)).transpose()?;
        let secret = secret.unwrap_or_default();
        let credentials = Credentials::new(port, &secret).ok_or(AdminError::Credentials)?;
        let login = |at| SessionClient::login(at, credentials, session, sequence, ANSWER_TIMEOUT);
        match config.filter(|_| self.admin.is_none()) {
            Some(config) if config.venue().is_some() => {
                Ok(operator::login_with(&config, |leader| Ok(login(leader)?))?)
            }
            Some(config) => login(admin).map_err(|error| nobody_leads_here(&config, error)),
            None => Ok(login(admin)?),
        }
    }

    /// Numbers and signs this operator's requests.
    pub(super) fn requests(&self) -> Requests {
        self.request.map_or_else(Requests::by_clock, Requests::from).of(&process::operator())
    }
}

/// Loads the configuration for a command that only reads the logs, also of a node that does not
/// run. Waits for a follower to catch up, and warns if it cannot.
pub(super) fn load_to_read(flag: Option<&Path>) -> Result<Config, AdminError> {
    let config = operator::load(flag)?;
    if let Err(Error::NoLeader | Error::Lags) = operator::catch_up(&config) {
        eprintln!("this host hears no leader or lags behind it, so its logs may be out of date");
    }
    Ok(config)
}

/// Replaces a connection error by one that names the leader, if this node follows another.
fn nobody_leads_here(config: &Config, error: ClientError) -> AdminError {
    let Some(cluster) = config.cluster() else { return error.into() };
    let Role::Follower { leader } = ControlPlane::separate(config).role() else {
        return error.into();
    };
    let peer = cluster.peers.iter().find(|peer| Some(peer.host) == leader);
    AdminError::Follows { leader: peer.map(|peer| (peer.host, peer.address)) }
}

/// Numbers requests, so that the node carries out each of them once.
///
/// A number is the time in microseconds. Each request is answered before the next is sent, so
/// numbers never overtake the clock. If the port has already used a higher number, because a clock
/// was ahead once, the node refuses the request as repeated without carrying it out; then numbers
/// further and further ahead are tried until the node accepts one.
#[derive(Debug)]
pub(super) struct Requests {
    next: u64,
    /// The operator gave the first number. It may have been used, and must not be replaced.
    are_given: bool,
    /// Sent before the first request.
    signature: Option<Put>,
    /// The node's, once it was asked.
    rules: Option<Rules>,
}

/// How far ahead of the clock the first and the last such attempt is, in microseconds; the last is
/// 146 years ahead. Each attempt doubles the distance.
const AHEAD_MIN: u64 = 1 << 20;
const AHEAD_MAX: u64 = 1 << 52;

impl Requests {
    /// Requests numbered by the clock.
    pub(super) fn by_clock() -> Self {
        Self { are_given: false, ..Self::from(now()) }
    }

    /// Requests from this number on. A number that was used before is not replaced.
    pub(super) const fn from(first: u64) -> Self {
        Self { next: first, are_given: true, signature: None, rules: None }
    }

    /// The requests of this person, whom the audit trail names. They must share one session.
    pub(super) fn of(self, person: &str) -> Self {
        Self { signature: Some(Put::signature(person, "")), ..self }
    }

    /// Whether the command exists under the active rules. The node would otherwise end the session.
    fn exists(
        &mut self,
        session: &mut SessionClient,
        command: &[Line],
    ) -> Result<bool, AdminError> {
        let Ok(command) = Command::parse(command) else { return Ok(true) };
        if self.rules.is_none() && !Rules::FIRST.have_command(&command) {
            self.rules = Some(active_rules(session)?);
        }
        Ok(self.rules.unwrap_or(Rules::FIRST).have_command(&command))
    }

    /// Gives `command` the next number, sends it, and waits for the answer.
    pub(super) fn ask(
        &mut self,
        session: &mut SessionClient,
        command: &[Line],
    ) -> Result<Answer, AdminError> {
        self.ask_seeing(session, command, &mut |_| ())
    }

    /// As [`ask`](Self::ask), and passes the events up to the answer to `see`.
    pub(super) fn ask_seeing(
        &mut self,
        session: &mut SessionClient,
        command: &[Line],
        see: &mut dyn FnMut(&Event<'_>),
    ) -> Result<Answer, AdminError> {
        let mut command = command.to_vec();
        let mut ahead = AHEAD_MIN;
        if !self.exists(session, &command)? {
            return Err(AdminError::Refused(Some(Refusal::Version)));
        }
        if let Some(signature) = self.signature.take()
            && self.exists(session, signature.lines())?
        {
            session.send(Line::bytes(signature.lines()))?;
        }
        loop {
            let request = self.next;
            self.next = request.wrapping_add(1);
            let header = AdminHeader::view_mut(&mut command).expect("a command has a header");
            header.request = request;
            session.send(Line::bytes(&command))?;
            match answer_seeing(session, request, see) {
                Err(AdminError::Refused(Some(Refusal::RepeatedRequest)))
                    if !self.are_given && ahead <= AHEAD_MAX =>
                {
                    self.next = self.next.max(now() + ahead);
                    ahead *= 2;
                }
                answered => return answered,
            }
        }
    }

    /// The number of the last request.
    pub(super) const fn last(&self) -> u64 {
        self.next.wrapping_sub(1)
    }
}

/// The time in microseconds.
fn now() -> u64 {
    real_time().0 / 1_000
}

/// A session of the person who runs this program, on a host of a venue.
pub(super) fn on_host(config: &Config) -> Result<(SessionClient, Requests), AdminError> {
    Ok((operator::login(config)?, Requests::by_clock().of(&process::operator())))
}

/// Nodes that do not answer know only the first version.
pub(super) fn active_rules(session: &mut SessionClient) -> Result<Rules, AdminError> {
    session.ask(Question::Version)?;
    let deadline = Instant::now() + VERSION_TIMEOUT;
    while Instant::now() < deadline {
        match session.hear(Duration::from_millis(100))? {
            Some(Heard::Answer(inquiry::Answer::Version(version))) => {
                return Ok(Rules::of(version));
            }
            Some(Heard::Stream(Incoming::EndOfSession)) => return Err(AdminError::DayRolled),
            _ => {}
        }
    }
    Ok(Rules::FIRST)
}

/// Waits for the event that answers `request`.
pub(super) fn answer(session: &mut SessionClient, request: u64) -> Result<Answer, AdminError> {
    answer_seeing(session, request, &mut |_| ())
}

/// As [`answer`], and passes the events up to the answer to `see`.
pub(super) fn answer_seeing(
    session: &mut SessionClient,
    request: u64,
    see: &mut dyn FnMut(&Event<'_>),
) -> Result<Answer, AdminError> {
    let deadline = Instant::now() + ANSWER_TIMEOUT;
    while Instant::now() < deadline {
        match session.receive(Duration::from_millis(100))? {
            None => {}
            Some(Incoming::EndOfSession) => return Ok(Answer::SessionOver),
            Some(Incoming::Message { message, .. }) => {
                let mut lines = [Line::ZERO; RECORD_LINES_MAX];
                let count = message.len().div_ceil(LINE_BYTES).min(RECORD_LINES_MAX);
                let size = message.len().min(count * LINE_BYTES);
                Line::bytes_mut(&mut lines)[..size].copy_from_slice(&message[..size]);
                match Event::parse(&lines[..count]) {
                    Ok(Event::Refused(refused)) if refused.request == request => {
                        return Err(AdminError::Refused(Refusal::from_byte(refused.reason)));
                    }
                    Ok(event) => {
                        see(&event);
                        if event.answers() == Some(request) {
                            return Ok(Answer::Done);
                        }
                    }
                    Err(_) => {}
                }
            }
        }
    }
    Err(AdminError::Unanswered { request, seconds: ANSWER_TIMEOUT.as_secs() })
}
