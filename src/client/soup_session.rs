//! A session over SoupBinTCP: numbers the stream's messages and, after a lost connection,
//! continues at whichever of its addresses the leader has.

use std::net::SocketAddr;
use std::time::{Duration, Instant};
use std::{io, mem, thread};

use rialto_protocol::types::{Epoch, SessionId};
use rialto_protocol::wire::inquiry::{Answer, Question, REPLACED, last_login};
use rialto_protocol::wire::soup::{LoginAccepted, LoginRequest, Packet};

use super::addresses::Resolved;
use super::failover::{SEARCH_TIME_MAX, SILENCE_MAX, no_leader, session_to_resume};
use super::{Addresses, ClientError, Heard, Incoming, SoupClient};

/// The time that each address of a list gets to accept a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// Pause after a failed attempt, because followers refuse connections at once.
const ATTEMPT_PAUSE: Duration = Duration::from_millis(25);

/// A logged-in connection, or one that is being replaced.
#[derive(Debug)]
pub(super) struct SoupSession {
    pub(super) connection: SoupClient,
    pub(super) session: SessionId,
    pub(super) next_sequence: u64,
    /// `None` if the session ends with its connection.
    hosts: Option<Hosts>,
    state: State,
    pub(super) resumptions: u32,
}

#[derive(Debug)]
enum State {
    Up,
    /// The connection has failed with this error, and it is not known yet whether on purpose.
    Lost(ClientError),
    /// The hosts are tried in turn.
    Searching {
        give_up_at: Instant,
    },
    /// Logged in again. The missed messages end before `end`, which the exchange has yet to tell
    /// if it is `None`.
    CatchingUp {
        end: Option<u64>,
    },
    /// The session cannot continue.
    Ended,
}

/// What becomes of the answers to questions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Answers {
    Returned,
    Skipped,
}

/// The hosts of a cluster, and the login for them.
#[derive(Debug)]
struct Hosts {
    addresses: Resolved,
    /// The index of the address that is tried next. It stays at the leader's once that is found.
    turn: usize,
    login: LoginRequest,
    /// How long a search for the leader may take.
    patience: Duration,
}

impl SoupSession {
    /// A session that ends with this connection.
    pub(super) fn over(connection: SoupClient, accepted: LoginAccepted) -> Self {
        Self {
            connection,
            session: accepted.session,
            next_sequence: accepted.sequence,
            hosts: None,
            state: State::Up,
            resumptions: 0,
        }
    }

    /// Logs in at this address, for a session that ends with its connection.
    pub(super) fn login_at(
        address: SocketAddr,
        login: &LoginRequest,
        timeout: Duration,
    ) -> Result<Self, ClientError> {
        let mut connection = SoupClient::connect(address, timeout)?;
        let accepted = connection.login_asking(login, timeout)?;
        Ok(Self::over(connection, accepted))
    }

    /// Logs in at the first address that answers, for a session that follows the leader.
    pub(super) fn login(
        addresses: &Addresses,
        login: LoginRequest,
        timeout: Duration,
    ) -> Result<Self, ClientError> {
        let addresses = Resolved::new(addresses)?;
        let mut hosts = Hosts { addresses, turn: 0, login, patience: SEARCH_TIME_MAX };
        let mut found = match *hosts.addresses.all() {
            // The error of the only address tells more than that of a search.
            [address] => Self::login_at(address, &login, timeout)?,
            _ => hosts.find_leader(timeout)?,
        };
        found.connection.set_peer_timeout(SILENCE_MAX);
        hosts.login.session = session_to_resume(login.session, found.session);
        Ok(Self { hosts: Some(hosts), ..found })
    }

    pub(super) const fn set_patience(&mut self, patience: Duration) {
        if let Some(hosts) = &mut self.hosts {
            hosts.patience = patience;
        }
    }

    pub(super) const fn is_resuming(&self) -> bool {
        !matches!(self.state, State::Up | State::Ended)
    }

    /// The next message of the stream, or the answer to a question.
    pub(super) fn hear(
        &mut self,
        timeout: Duration,
        answers: Answers,
    ) -> Result<Option<Heard<'_>>, ClientError> {
        if !matches!(self.state, State::Up) && !self.advance_failover()? {
            return Ok(None);
        }
        let awaits_end = matches!(self.state, State::CatchingUp { end: None });
        let received = if answers == Answers::Returned || awaits_end {
            self.connection.hear(timeout)
        } else {
            self.connection.receive(timeout)
        };
        match received {
            Ok(None) => Ok(None),
            Ok(Some(Packet::SequencedData(message))) => {
                let sequence = self.next_sequence;
                self.next_sequence += 1;
                Ok(Some(Heard::Stream(Incoming::Message { sequence, message })))
            }
            Ok(Some(Packet::EndOfSession)) => {
                // The exchange closes the connection next, which is no reason to log in again.
                self.hosts = None;
                self.state = State::Up;
                Ok(Some(Heard::Stream(Incoming::EndOfSession)))
            }
            Ok(Some(Packet::Debug(text))) => match Answer::parse(text) {
                Some(Answer::Session { next, .. }) if awaits_end => {
                    self.state = State::CatchingUp { end: Some(next.into()) };
                    Ok(None)
                }
                answer => Ok(answer.map(Heard::Answer)),
            },
            Ok(Some(_)) => Err(ClientError::OutOfPlace("in a session")),
            Err(error) if self.hosts.is_some() && is_of_connection(&error) => {
                self.state = State::Lost(error);
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }

    /// Takes one step from a lost connection to a resumed session. Returns whether the connection
    /// is to be read now.
    #[cold]
    fn advance_failover(&mut self) -> Result<bool, ClientError> {
        let Some(hosts) = &mut self.hosts else { return Err(ClientError::Closed) };
        // Each error leaves the session ended.
        self.state = match mem::replace(&mut self.state, State::Ended) {
            State::Lost(error) => {
                // A lost line or a change of leader ends in a reset or in silence. A host that is
                // stopped or killed closes in order too, but then answers no login. One that still
                // does has ended the session on purpose.
                let is_orderly = is_end_of_connection(&error) && !self.connection.was_reset();
                if self.connection.remark.is_some() || is_orderly && hosts.probe().is_some() {
                    return Err(ClientError::Closed);
                }
                hosts.pass_turn();
                State::Searching { give_up_at: Instant::now() + hosts.patience }
            }
            State::Searching { give_up_at } => {
                hosts.login.sequence = self.next_sequence;
                match hosts.try_resuming(&mut self.connection)? {
                    Some(found) if found.session == self.session => {
                        self.connection = found.connection;
                        self.connection.queue_question(Question::Session);
                        State::CatchingUp { end: None }
                    }
                    // A name such as `PARKED` has selected the next day.
                    Some(_) => return Err(ClientError::Closed),
                    None if Instant::now() < give_up_at => State::Searching { give_up_at },
                    None => return Err(no_leader(&hosts.addresses.written, hosts.patience)),
                }
            }
            State::CatchingUp { end: Some(end) } if self.next_sequence >= end => {
                self.resumptions += 1;
                State::Up
            }
            state @ (State::Up | State::CatchingUp { .. }) => state,
            State::Ended => return Err(ClientError::Closed),
        };
        Ok(matches!(self.state, State::CatchingUp { .. }))
    }

    /// Queues or sends something through `write`, unless the session is being resumed.
    pub(super) fn write(
        &mut self,
        write: impl FnOnce(&mut SoupClient) -> Result<(), ClientError>,
    ) -> Result<(), ClientError> {
        match self.state {
            State::Up => {}
            State::Ended => return Err(ClientError::Closed),
            _ => return Ok(()),
        }
        match write(&mut self.connection) {
            // The next reads bring the last messages, such as the end of the day, and then the end.
            Err(error) if self.hosts.is_some() && is_end_of_connection(&error) => Ok(()),
            Err(error) if self.hosts.is_some() && is_of_connection(&error) => {
                self.state = State::Lost(error);
                Ok(())
            }
            written => written,
        }
    }
}

impl Hosts {
    fn address(&self) -> SocketAddr {
        self.addresses.all()[self.turn]
    }

    fn pass_turn(&mut self) {
        self.turn += 1;
        if self.turn == self.addresses.all().len() {
            self.turn = 0;
            self.addresses.refresh();
        }
    }

    fn pause_and_pass_turn(&mut self) {
        thread::sleep(ATTEMPT_PAUSE);
        self.pass_turn();
    }

    /// Tries the addresses in turn, each at least once.
    fn find_leader(&mut self, timeout: Duration) -> Result<SoupSession, ClientError> {
        let give_up_at = Instant::now() + timeout;
        loop {
            if let Some(found) = self.try_next()? {
                return Ok(found);
            }
            if self.turn == 0 && Instant::now() >= give_up_at {
                return Err(no_leader(&self.addresses.written, timeout));
            }
        }
    }

    /// Tries to log in at the address whose turn it is; `None` if no leader answers there. A
    /// refusal is an error, because only the leader sends one.
    fn try_next(&mut self) -> Result<Option<SoupSession>, ClientError> {
        let attempt = SoupClient::connect(self.address(), CONNECT_TIMEOUT).and_then(|mut it| {
            let accepted = it.login_asking(&self.login, SILENCE_MAX)?;
            it.set_peer_timeout(SILENCE_MAX);
            Ok(SoupSession::over(it, accepted))
        });
        match attempt {
            Err(error) if is_of_connection(&error) => {
                self.pause_and_pass_turn();
                Ok(None)
            }
            result => result.map(Some),
        }
    }

    /// As [`Hosts::try_next`], unless the port has had a later login than that of the `lost`
    /// connection. That program would be thrown out.
    fn try_resuming(&mut self, lost: &mut SoupClient) -> Result<Option<SoupSession>, ClientError> {
        if let Some(own) = lost.login_number {
            let Some(newest) = self.probe() else {
                self.pause_and_pass_turn();
                return Ok(None);
            };
            if newest > own {
                lost.remark = Some(REPLACED.to_owned());
                return Err(ClientError::Closed);
            }
        }
        // If the answer to this login is lost, the port's last login may be that very one.
        lost.login_number = None;
        self.try_next()
    }

    /// Asks the host whose turn it is for the port's last login. `None` if it does not lead, and
    /// [`Epoch::NONE`] if it names none.
    fn probe(&self) -> Option<Epoch> {
        let probe = LoginRequest { session: SessionId::PROBE, sequence: 0, ..self.login };
        let answer = SoupClient::connect(self.address(), CONNECT_TIMEOUT)
            .and_then(|mut connection| connection.login_asking(&probe, SILENCE_MAX));
        match answer {
            Err(ClientError::RefusedBecause(_, words)) => last_login(&words).or(Some(Epoch::NONE)),
            Err(ClientError::Refused(_)) => Some(Epoch::NONE),
            _ => None,
        }
    }
}

/// Whether an error says that the other side has closed or reset the connection.
fn is_end_of_connection(error: &ClientError) -> bool {
    match error {
        ClientError::Closed => true,
        ClientError::Io { source, .. } => {
            matches!(source.kind(), io::ErrorKind::BrokenPipe | io::ErrorKind::ConnectionReset)
        }
        _ => false,
    }
}

/// Whether an error says that a host is gone or silent, and not that it has answered badly.
const fn is_of_connection(error: &ClientError) -> bool {
    matches!(
        error,
        ClientError::Connect { .. }
            | ClientError::Io { .. }
            | ClientError::Closed
            | ClientError::Timeout { .. }
    )
}
