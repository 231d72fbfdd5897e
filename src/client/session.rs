//! A logged-in session of a port: counts the stream's messages, so that the next login can continue
//! after the last one.
//!
//! It does not interpret the messages.

use std::net::SocketAddr;
use std::os::fd::{AsFd, BorrowedFd};
use std::time::Duration;

use rialto_protocol::types::{Conditions, SessionId};
use rialto_protocol::wire::inquiry::{Answer, Question};
use rialto_protocol::wire::ouch::{
    CANCEL_BYTES_MAX, CONDITIONAL_BYTES_MAX, Cancel, ENTER_BYTES_MAX, Enter, Options,
    REPLACE_BYTES_MAX, Replace, emit_enter_with, emit_replace_with,
};
use rialto_protocol::wire::soup::LoginRequest;

use super::soup_session::{Answers, SoupSession};
use super::{Addresses, ClientError, Credentials, SoupClient, UfoClient};

/// A session of a port, over SoupBinTCP or UFO.
///
/// # Failover
///
/// A session of [`SessionClient::login_at_leader`], and every session over UFO, follows the leader
/// by itself. It logs in again when the connection is lost or has been silent for 3 seconds, and
/// looks for the leader for up to 30 seconds. It does not after another login has taken its port,
/// or the exchange has ended it.
///
/// [`SessionClient::receive`] then returns the messages that were missed, and after them `None`, at
/// which [`SessionClient::resumptions`] rises. **Send the unanswered requests again then,** in
/// their order: all that is sent from the loss until that moment is dropped.
#[derive(Debug)]
pub struct SessionClient {
    way: Way,
}

/// The connection that carries the session.
#[derive(Debug)]
enum Way {
    Soup(SoupSession),
    Ufo(UfoClient),
}

/// Session protocols.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Protocol {
    /// SoupBinTCP over TCP.
    #[default]
    Soup,
    /// UFO over UDP. Messages to the exchange can be lost.
    Ufo,
}

/// A message from the exchange.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Incoming<'a> {
    /// The stream's next message.
    Message {
        /// The message's sequence number in the stream.
        sequence: u64,
        /// The message's bytes.
        message: &'a [u8],
    },
    /// The stream is complete; nothing will follow.
    EndOfSession,
}

/// A message from the exchange, including answers to queries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum Heard<'a> {
    /// A message of the stream, or its end.
    Stream(Incoming<'a>),
    /// The answer to a question.
    Answer(Answer),
}

impl SessionClient {
    /// Connects and logs in. A blank `session` selects the current one. The exchange sends the
    /// messages from `sequence` on again; with 0 it sends only new ones.
    ///
    /// # Errors
    /// [`ClientError`].
    pub fn login(
        address: SocketAddr,
        credentials: Credentials,
        session: SessionId,
        sequence: u64,
        timeout: Duration,
    ) -> Result<Self, ClientError> {
        let mut connection = SoupClient::connect(address, timeout)?;
        let accepted = connection.login(&request(credentials, session, sequence), timeout)?;
        Ok(Self { way: Way::Soup(SoupSession::over(connection, accepted)) })
    }

    /// Like [`SessionClient::login`], over either protocol. Over SoupBinTCP it also asks for the
    /// reason of a refusal, which it returns as [`ClientError::RefusedBecause`].
    ///
    /// # Errors
    /// [`ClientError`].
    pub fn login_by(
        protocol: Protocol,
        address: SocketAddr,
        credentials: Credentials,
        session: SessionId,
        sequence: u64,
        timeout: Duration,
    ) -> Result<Self, ClientError> {
        let way = match protocol {
            Protocol::Soup => {
                let login = request(credentials, session, sequence);
                Way::Soup(SoupSession::login_at(address, &login, timeout)?)
            }
            Protocol::Ufo => {
                Way::Ufo(UfoClient::login(address, credentials, session, sequence, timeout)?)
            }
        };
        Ok(Self { way })
    }

    /// Like [`SessionClient::login_by`], at whichever of these addresses the leader answers. Host
    /// names are resolved again in each round of a search for the leader.
    ///
    /// Over UFO the login goes to all of them at once. Over SoupBinTCP they are tried in turn, and
    /// each of several gets 1 second to connect and 3 seconds to answer.
    ///
    /// # Errors
    /// [`ClientError`].
    pub fn login_at_leader(
        protocol: Protocol,
        addresses: &Addresses,
        credentials: Credentials,
        session: SessionId,
        sequence: u64,
        timeout: Duration,
    ) -> Result<Self, ClientError> {
        let way = match protocol {
            Protocol::Soup => {
                let login = request(credentials, session, sequence);
                Way::Soup(SoupSession::login(addresses, login, timeout)?)
            }
            Protocol::Ufo => Way::Ufo(UfoClient::login_at_leader(
                addresses,
                credentials,
                session,
                sequence,
                timeout,
            )?),
        };
        Ok(Self { way })
    }

    /// Sets how long a session over SoupBinTCP looks for a new leader.
    pub(super) const fn set_patience(&mut self, patience: Duration) {
        if let Way::Soup(soup) = &mut self.way {
            soup.set_patience(patience);
        }
    }

    /// The session's id.
    #[must_use]
    pub fn session(&self) -> SessionId {
        match &self.way {
            Way::Soup(soup) => soup.session,
            Way::Ufo(ufo) => ufo.session(),
        }
    }

    /// Sequence number of the next message: the one to request when logging in again.
    #[must_use]
    pub fn next_sequence(&self) -> u64 {
        match &self.way {
            Way::Soup(soup) => soup.next_sequence,
            Way::Ufo(ufo) => ufo.next_sequence().into(),
        }
    }

    /// How often the session has come through a [failover](SessionClient#failover).
    #[must_use]
    pub const fn resumptions(&self) -> u32 {
        match &self.way {
            Way::Soup(soup) => soup.resumptions,
            Way::Ufo(ufo) => ufo.resumptions(),
        }
    }

    /// Whether a [failover](SessionClient#failover) is under way, so that nothing can be sent.
    #[must_use]
    pub const fn is_resuming(&self) -> bool {
        match &self.way {
            Way::Soup(soup) => soup.is_resuming(),
            Way::Ufo(ufo) => ufo.is_resuming(),
        }
    }

    /// Waits up to `timeout` for the next message; a zero timeout returns at once. Must be called
    /// at least once a second, because it sends the heartbeats.
    ///
    /// During a [failover](SessionClient#failover) it may return `None` early. Over SoupBinTCP it
    /// may then also wait longer, for the answer of one address.
    ///
    /// # Errors
    /// [`ClientError`].
    pub fn receive(&mut self, timeout: Duration) -> Result<Option<Incoming<'_>>, ClientError> {
        match &mut self.way {
            Way::Soup(soup) => match soup.hear(timeout, Answers::Skipped)? {
                Some(Heard::Stream(incoming)) => Ok(Some(incoming)),
                Some(Heard::Answer(_)) | None => Ok(None),
            },
            Way::Ufo(ufo) => ufo.receive(timeout),
        }
    }

    /// Like [`SessionClient::receive`], but also returns answers to questions.
    ///
    /// # Errors
    /// [`ClientError`].
    #[doc(hidden)]
    pub fn hear(&mut self, timeout: Duration) -> Result<Option<Heard<'_>>, ClientError> {
        match &mut self.way {
            Way::Soup(soup) => soup.hear(timeout, Answers::Returned),
            Way::Ufo(ufo) => Ok(ufo.receive(timeout)?.map(Heard::Stream)),
        }
    }

    /// Sends a question. Returns `false` over UFO, which has no packet for questions. Older
    /// versions of the exchange do not answer.
    ///
    /// # Errors
    /// [`ClientError`].
    #[doc(hidden)]
    pub fn ask(&mut self, question: Question) -> Result<bool, ClientError> {
        let Way::Soup(soup) = &mut self.way else { return Ok(false) };
        soup.write(|connection| {
            connection.queue_question(question);
            connection.flush()
        })?;
        Ok(true)
    }

    /// The exchange's reason for closing the connection, or else the likely ones. UFO has no packet
    /// for a reason.
    #[doc(hidden)]
    #[must_use]
    pub fn reason_for_close(&self) -> &str {
        match &self.way {
            Way::Soup(soup) => soup.connection.remark.as_deref().unwrap_or(
                "no reason was given; this program may have read nothing for 15 s, or during a \
                 restart of the venue",
            ),
            Way::Ufo(_) => "has another program logged in to the port?",
        }
    }

    /// One above the highest sequence number known to exist in the stream. Only UFO tells it.
    #[doc(hidden)]
    #[must_use]
    pub fn end(&self) -> Option<u64> {
        match &self.way {
            Way::Soup(_) => None,
            Way::Ufo(ufo) => Some(ufo.known().into()),
        }
    }

    /// Sends an unsequenced message.
    ///
    /// # Errors
    /// [`ClientError`].
    pub fn send(&mut self, message: &[u8]) -> Result<(), ClientError> {
        self.queue(message)?;
        self.flush()
    }

    /// Queues an unsequenced message; it leaves with the next [`SessionClient::flush`] or
    /// [`SessionClient::receive`].
    ///
    /// # Errors
    /// [`ClientError`].
    pub fn queue(&mut self, message: &[u8]) -> Result<(), ClientError> {
        match &mut self.way {
            Way::Soup(soup) => soup.write(|connection| connection.queue(message)),
            Way::Ufo(ufo) => ufo.queue(message),
        }
    }

    /// Queues an order; it leaves with the next [`SessionClient::flush`] or
    /// [`SessionClient::receive`].
    ///
    /// # Errors
    /// [`ClientError`].
    pub fn enter(&mut self, order: &Enter, options: &Options) -> Result<(), ClientError> {
        let mut message = [0; ENTER_BYTES_MAX];
        let size = order.emit(options, &mut message);
        self.queue(&message[..size])
    }

    /// Queues a replace; it leaves with the next [`SessionClient::flush`] or
    /// [`SessionClient::receive`].
    ///
    /// # Errors
    /// [`ClientError`].
    pub fn replace(&mut self, replace: &Replace, options: &Options) -> Result<(), ClientError> {
        let mut message = [0; REPLACE_BYTES_MAX];
        let size = replace.emit(options, &mut message);
        self.queue(&message[..size])
    }

    /// Queues an order with a stop price, an expiry or a last date. It needs version 4 of the
    /// rules: a node of an earlier release ignores the stop price.
    ///
    /// # Errors
    /// [`ClientError`].
    pub fn enter_with(
        &mut self,
        order: &Enter,
        options: &Options,
        conditions: Conditions,
    ) -> Result<(), ClientError> {
        let mut message = [0; CONDITIONAL_BYTES_MAX];
        let size = emit_enter_with(order, options, conditions, &mut message);
        self.queue(&message[..size])
    }

    /// Like [`SessionClient::replace`], with conditions. An invalid replace is rejected and leaves
    /// the order as it is, and an order that only gets smaller keeps its place in the queue.
    ///
    /// # Errors
    /// [`ClientError`].
    pub fn replace_with(
        &mut self,
        replace: &Replace,
        options: &Options,
        conditions: Conditions,
    ) -> Result<(), ClientError> {
        let mut message = [0; CONDITIONAL_BYTES_MAX];
        let size = emit_replace_with(replace, options, conditions, &mut message);
        self.queue(&message[..size])
    }

    /// Queues a cancel; it leaves with the next [`SessionClient::flush`] or
    /// [`SessionClient::receive`].
    ///
    /// # Errors
    /// [`ClientError`].
    pub fn cancel(&mut self, cancel: &Cancel, options: &Options) -> Result<(), ClientError> {
        let mut message = [0; CANCEL_BYTES_MAX];
        let size = cancel.emit(options, &mut message);
        self.queue(&message[..size])
    }

    /// Sends all queued messages.
    ///
    /// # Errors
    /// [`ClientError`].
    pub fn flush(&mut self) -> Result<(), ClientError> {
        match &mut self.way {
            Way::Soup(soup) => soup.write(SoupClient::flush),
            Way::Ufo(ufo) => ufo.flush(),
        }
    }

    /// Logs out. The session stays open for later logins.
    ///
    /// # Errors
    /// [`ClientError`].
    pub fn logout(mut self) -> Result<(), ClientError> {
        match &mut self.way {
            Way::Soup(soup) => soup.write(SoupClient::logout),
            Way::Ufo(ufo) => ufo.logoff(),
        }
    }
}

impl AsFd for SessionClient {
    /// The socket, to wait for together with others. It has something to read when
    /// [`SessionClient::receive`] may return something, which must still be called each second.
    /// Over SoupBinTCP it is another socket after a failover.
    fn as_fd(&self) -> BorrowedFd<'_> {
        match &self.way {
            Way::Soup(soup) => soup.connection.as_fd(),
            Way::Ufo(ufo) => ufo.as_fd(),
        }
    }
}

fn request(credentials: Credentials, session: SessionId, sequence: u64) -> LoginRequest {
    let Credentials { name, secret } = credentials;
    LoginRequest { name, secret, session, sequence, heartbeat_timeout_ms: None }
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, Write as _};
    use std::net::TcpListener;
    use std::thread;

    use rialto_protocol::wire::soup::{END_OF_SESSION, LoginAccepted};

    use super::*;

    #[test]
    fn message_numbers_continue_from_the_login_acceptance() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let day = SessionId::new("2611220001").unwrap();
        let server = thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            let mut login = [0; 49];
            stream.read_exact(&mut login).unwrap();
            assert_eq!(login, *b"\0\x2fLBRKR01SECRET    2611220001                   5");
            stream.write_all(&LoginAccepted { session: day, sequence: 5 }.emit()).unwrap();
            stream.write_all(b"\0\x02Sx\0\x01H\0\x02Sy").unwrap();
            stream.write_all(&END_OF_SESSION).unwrap();
            stream
        });
        let soon = Duration::from_mins(1);
        let credentials = Credentials::new("BRKR01", "SECRET").unwrap();
        let mut client = SessionClient::login(address, credentials, day, 5, soon).unwrap();
        let first = Incoming::Message { sequence: 5, message: b"x" };
        assert_eq!(client.receive(soon).unwrap(), Some(first));
        let second = Incoming::Message { sequence: 6, message: b"y" };
        assert_eq!(client.receive(soon).unwrap(), Some(second));
        assert_eq!(client.receive(soon).unwrap(), Some(Incoming::EndOfSession));
        assert_eq!((client.session(), client.next_sequence()), (day, 7));
        server.join().unwrap();
    }
}
