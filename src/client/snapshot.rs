//! Reads a snapshot of the market for a late subscriber: GLIMPSE 5.0 over SoupBinTCP.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use rialto_protocol::types::{PortName, SessionId};
use rialto_protocol::wire::soup::{LoginRequest, Packet};

use super::failover::SILENCE_MAX;
use super::{Addresses, ClientError, SoupClient};

/// Timeout of the connection and of each message.
const WITHIN: Duration = Duration::from_secs(30);

/// Where the feed continues after a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SnapshotEnd {
    /// Session of the snapshot and of the feed.
    pub session: SessionId,
    /// Sequence number of the feed's first message that is not in the snapshot.
    pub next: u64,
}

/// Reads a snapshot from the server at `address` and passes each of its ITCH messages to `each`.
///
/// # Errors
/// [`ClientError`].
pub fn read_snapshot(
    address: SocketAddr,
    each: impl FnMut(&[u8]),
) -> Result<SnapshotEnd, ClientError> {
    read_snapshot_within(address, WITHIN, each)
}

/// Reads the snapshot of the first server that gives a whole one. `each` adds its messages to a new
/// `T`.
pub(super) fn read_any_snapshot<T: Default>(
    servers: &Addresses,
    each: impl Fn(&mut T, &[u8]),
) -> Result<(T, SnapshotEnd), ClientError> {
    let servers = servers.resolve()?;
    let timeout = if servers.len() == 1 { WITHIN } else { SILENCE_MAX };
    let mut failure = ClientError::Closed;
    for server in servers {
        let mut messages = T::default();
        match read_snapshot_within(server, timeout, |message| each(&mut messages, message)) {
            Ok(end) => return Ok((messages, end)),
            Err(error) => failure = error,
        }
    }
    Err(failure)
}

/// As [`read_snapshot`], with this timeout of the connection and of the login.
fn read_snapshot_within(
    address: SocketAddr,
    login_timeout: Duration,
    mut each: impl FnMut(&[u8]),
) -> Result<SnapshotEnd, ClientError> {
    let mut client = SoupClient::connect(address, login_timeout)?;
    let login = LoginRequest {
        name: PortName::new("FEED").unwrap_or_default(),
        secret: [b' '; 10],
        session: SessionId([b' '; 10]),
        sequence: 1,
        heartbeat_timeout_ms: None,
    };
    let session = client.login(&login, login_timeout)?.session;
    let begun = Instant::now();
    loop {
        match client.receive(WITHIN)? {
            Some(Packet::SequencedData([b'G', next @ ..])) => {
                let next = str::from_utf8(next).ok().and_then(|text| text.trim().parse().ok());
                let next = next.ok_or(ClientError::OutOfPlace("at the end of a snapshot"))?;
                return Ok(SnapshotEnd { session, next });
            }
            Some(Packet::SequencedData(message)) => each(message),
            Some(_) => return Err(ClientError::OutOfPlace("in a snapshot")),
            None => {
                let after = begun.elapsed();
                return Err(ClientError::Timeout { what: "next message of the snapshot", after });
            }
        }
    }
}
