//! Errors of the clients, each with what the user can do about it.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use rialto_protocol::wire::soup::{LoginReject, SoupError};
use rialto_protocol::wire::ufo::UfoError;

/// Why a client cannot continue.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// The connection could not be made.
    #[error(
        "cannot connect to {address}: {source}; the node there does not run or does not lead, or \
         this is not its order-entry address"
    )]
    Connect {
        /// Address of the exchange.
        address: SocketAddr,
        /// Error of the operating system.
        source: io::Error,
    },
    /// Another system call failed.
    #[error("cannot {action}: {source}")]
    Io {
        /// The action that failed, in words that follow "cannot".
        action: &'static str,
        /// Error of the operating system.
        source: io::Error,
    },
    /// The exchange refused the login.
    #[error("login refused: {}", refusal(*.0))]
    Refused(LoginReject),
    /// The exchange refused the login and gave its reason as text.
    #[error("login refused: {1}")]
    RefusedBecause(LoginReject, String),
    /// The exchange closed the connection.
    #[error("the exchange closed the connection")]
    Closed,
    /// An expected packet or event did not come in time.
    #[error("no {what} within {after:?}")]
    Timeout {
        /// The awaited thing, in words that follow "no".
        what: &'static str,
        /// How long the client waited.
        after: Duration,
    },
    /// The received bytes are no SoupBinTCP packet.
    #[error("not a SoupBinTCP packet: {0}; is this an order-entry address?")]
    Soup(#[from] SoupError),
    /// The received datagram is no UFO packet.
    #[error("not a UFO packet: {0}; is this an order-entry address over UDP?")]
    Ufo(#[from] UfoError),
    /// The packet is valid, but not allowed at this point of the protocol.
    #[error("the exchange sent an unexpected packet {0}")]
    OutOfPlace(&'static str),
    /// The message is longer than a packet can carry.
    #[error("a message of {0} bytes does not fit into one packet")]
    TooLong(usize),
    /// The address is not a multicast address.
    #[error("{0} is not a multicast address: use one of 224.0.0.0 to 239.255.255.255")]
    NotMulticast(std::net::Ipv4Addr),
}

impl ClientError {
    /// The error of a request that is not sent.
    pub(super) fn invalid(why: String) -> Self {
        let source = io::Error::new(io::ErrorKind::InvalidInput, why);
        Self::Io { action: "send the request", source }
    }
}

fn refusal(reason: LoginReject) -> &'static str {
    match reason {
        LoginReject::NotAuthorized => "unknown user or wrong secret for it",
        LoginReject::SessionNotAvailable => {
            "no trading day is open, the session is unknown, or the requested sequence number is \
             higher than the next one"
        }
    }
}
