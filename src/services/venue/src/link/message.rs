//! The request that begins each connection between two links, and its messages on async streams.

use std::io;
use std::time::Duration;

use rialto_config::venue::Endpoint;
use rialto_control_plane::requests::socket::{
    Answer, MESSAGE_BYTES_MAX, checked_length, decode, encode,
};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use socket2::{SockRef, TcpKeepalive};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpStream;

use super::archive::Query;

/// A connection of any kind.
pub(super) trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Duplex for T {}
pub(super) type Stream = Box<dyn Duplex>;

/// The first message after the handshake. An [`Answer`] follows, and after `Ok` the service's
/// bytes. A link names no address: it chooses among these services of the other host.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Service {
    Leader(Relay),
    #[serde(rename = "Steward")]
    Requests,
    Archive(Query),
}

/// A service of the leader that every host can reach.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Relay {
    Admin,
    Desk,
    Api,
}

impl Relay {
    pub(super) const ALL: [Self; 3] = [Self::Admin, Self::Desk, Self::Api];

    /// The API's public listener is none of them: a relayed client would seem to come from
    /// loopback, and pass the allowlists.
    pub(super) const fn endpoint(self) -> Endpoint {
        match self {
            Self::Admin => Endpoint::Admin,
            Self::Desk => Endpoint::Desk,
            Self::Api => Endpoint::ApiPrivate,
        }
    }

    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Admin => "administrative port",
            Self::Desk => "desk",
            Self::Api => "API server",
        }
    }
}

pub(super) async fn send(
    stream: &mut (impl AsyncWrite + Unpin),
    message: &(impl Serialize + Sync),
) -> io::Result<()> {
    stream.write_all(&encode(message)).await?;
    stream.flush().await
}

/// Reads a message of at most `bytes_max` bytes, and nothing after it.
pub(super) async fn receive<T: DeserializeOwned>(
    stream: &mut (impl AsyncRead + Unpin),
    bytes_max: u32,
) -> io::Result<T> {
    let length = checked_length(stream.read_u32().await?.to_be_bytes(), bytes_max)?;
    let mut text = Vec::new();
    stream.take(length).read_to_end(&mut text).await?;
    decode(&text)
}

/// Tells the caller whether its service was reached, and returns the service.
pub(super) async fn answer<T>(
    caller: &mut (impl AsyncWrite + Unpin),
    reached: io::Result<T>,
) -> io::Result<T> {
    let answer: Answer = reached.as_ref().map(|_| String::new()).map_err(ToString::to_string);
    send(caller, &answer).await?;
    reached
}

/// Reads the message that [`answer`] wrote.
pub(super) async fn answered(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<()> {
    receive::<Answer>(stream, MESSAGE_BYTES_MAX).await?.map(drop).map_err(io::Error::other)
}

/// Sends small messages at once, and ends the connection some 20 s after the other host is gone.
pub(super) fn tune(stream: &TcpStream) -> io::Result<()> {
    let probe = Duration::from_secs(5);
    let keepalive = TcpKeepalive::new().with_time(probe).with_interval(probe).with_retries(3);
    SockRef::from(stream).set_tcp_keepalive(&keepalive)?;
    stream.set_nodelay(true)
}
