//! The WebSocket endpoint: a client subscribes to channels and gets a snapshot of each, then
//! incremental updates.

mod output;
pub(crate) mod publisher;
mod request;

use std::convert::Infallible;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::{ConnectInfo, Extension, State};
use axum::http::request::Parts;
use axum::response::Response;
use futures_util::{SinkExt as _, StreamExt as _};
use hyper::upgrade::{OnUpgrade, Upgraded};
use hyper_util::rt::TokioIo;
use output::Lateness;
use request::{Effect, Request};
use rialto_protocol::types::AccountId;
use serde_json::json;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::error::ProtocolError;
use tokio_tungstenite::tungstenite::handshake::server::create_response_with_body;
use tokio_tungstenite::tungstenite::protocol::{Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{Bytes, Error as SocketError, Message};

use crate::admission;
use crate::app::App;
use crate::auth::sessions;
use crate::hub::open_streams::Credential;
use crate::hub::{CloseReason, Outbox, Topic};
use crate::network::connections::Permit;
use crate::network::rate_limit::Payer;
use crate::wire::error::ApiError;

/// Send timeout; a slower consumer is disconnected.
const SEND_TIMEOUT: Duration = Duration::from_secs(10);
/// Time for the closing handshake.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
/// A client that is idle this long gets a ping; after three such intervals it is disconnected.
const PING_INTERVAL: Duration = Duration::from_secs(20);
/// Maximum size of a client's message.
const MESSAGE_MAX: usize = 1_024;
/// Size of the read buffer; clients send only short messages.
const READ_BUFFER: usize = 1_024;

type WebSocket = WebSocketStream<TokioIo<Upgraded>>;

pub(crate) async fn open(
    State(app): State<Arc<App>>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    Extension(permit): Extension<Arc<Permit>>,
    upgrade: Option<Extension<OnUpgrade>>,
    handshake: axum::extract::Request,
) -> Result<Response, ApiError> {
    let switch = create_response_with_body(&handshake, Body::empty).map_err(|error| {
        let message = format!(
            "this is no WebSocket handshake: {error}; a reverse proxy must use HTTP/1.1, and pass \
             on the headers Upgrade and Connection"
        );
        ApiError::invalid("INVALID_PARAMETER", message)
    })?;
    let (Parts { headers, extensions, .. }, _) = handshake.into_parts();
    app.market.day_start.wait().await?;
    // Without the books the topics of an account still work.
    app.market.await_books().await.or_else(|_| app.market.check_live())?;
    let address = peer.ip().to_canonical();
    let caller = admission::caller(&extensions);
    let session = sessions::cookie(&headers).filter(|_| !headers.contains_key("x-api-key"));
    let credential = caller.as_ref().ok().map(|caller| Credential {
        grantor: caller.grantor.clone(),
        session: session.map(str::to_owned),
        address,
    });
    let client = Client {
        app: Arc::clone(&app),
        address,
        account: caller.map(|caller| caller.account),
        credential,
        outbox: Arc::default(),
        topics: Vec::new(),
        lateness: Lateness::default(),
        unsent: Bytes::new(),
        idle_since: Instant::now(),
        wake_at: Instant::now() + PING_INTERVAL,
        is_throttled: false,
    };
    if let Some(Extension(upgrade)) = upgrade {
        app.stream_runtime.spawn(async move {
            if let Ok(upgraded) = upgrade.await {
                run(client, upgraded).await;
            }
            drop(permit);
        });
    }
    Ok(switch)
}

/// A client of the WebSocket, and its subscriptions.
struct Client {
    app: Arc<App>,
    address: IpAddr,
    /// The account whose channels the client may read while `credential` is valid, or the error for
    /// a subscription to them.
    account: Result<AccountId, ApiError>,
    credential: Option<Credential>,
    outbox: Arc<Outbox>,
    topics: Vec<Topic>,
    lateness: Lateness,
    /// The rest of a write, which must precede a Close frame.
    unsent: Bytes,
    /// When the client's last message arrived, or when the throttling after it ends.
    idle_since: Instant,
    /// When the client is pinged, or, while it is throttled, when it is read again.
    wake_at: Instant,
    /// A client that exceeds its rate gets backpressure: it is not read until the rate allows.
    is_throttled: bool,
}

/// The end of a WebSocket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum End {
    /// The client has sent a Close frame, or the connection has failed.
    ByClient,
    ByServer(CloseReason),
}

impl From<CloseReason> for End {
    fn from(reason: CloseReason) -> Self {
        Self::ByServer(reason)
    }
}

/// Serves a client from its upgrade until the end of the closing handshake.
async fn run(mut client: Client, upgraded: Upgraded) {
    let config = WebSocketConfig::default()
        .read_buffer_size(READ_BUFFER)
        .write_buffer_size(0)
        .max_message_size(Some(MESSAGE_MAX))
        .max_frame_size(Some(MESSAGE_MAX));
    let mut socket =
        WebSocket::from_raw_socket(TokioIo::new(upgraded), Role::Server, Some(config)).await;
    let address = client.address;
    let _registration = client.app.streams.add(&client.outbox, address, client.credential.clone());
    let Err(end) = client.serve(&mut socket).await;
    let unsent = std::mem::take(&mut client.unsent);
    // This ends the subscriptions, so that nothing more is queued during the handshake.
    drop(client);
    if let End::ByServer(reason) = end {
        tracing::debug!("closing the WebSocket of {address}: {}", reason.text);
    }
    let _timed_out = timeout(CLOSE_TIMEOUT, close(&mut socket, unsent, end)).await;
}

/// The closing handshake.
async fn close(socket: &mut WebSocket, mut unsent: Bytes, end: End) {
    if let End::ByServer(reason) = end {
        let is_sent = output::write(socket, &mut unsent).await.is_ok()
            && socket.send(reason.frame()).await.is_ok();
        if !is_sent {
            return;
        }
    }
    // Reading also sends the reply to the client's Close frame.
    while let Some(Ok(_)) = socket.next().await {}
    // After an invalid frame nothing more can be read. Closing a socket with unread data resets the
    // connection, so the client first gets time to receive the Close frame.
    let invalid_frames = [CloseReason::TOO_LARGE, CloseReason::NOT_UTF8, CloseReason::BAD_FRAME];
    if invalid_frames.map(End::ByServer).contains(&end) {
        sleep(CLOSE_TIMEOUT).await;
    }
}

impl Client {
    /// Serves the client until either side ends the connection.
    async fn serve(&mut self, socket: &mut WebSocket) -> Result<Infallible, End> {
        let outbox = Arc::clone(&self.outbox);
        loop {
            let reply = tokio::select! {
                received = socket.next(), if !self.is_throttled => {
                    let received = received.ok_or(End::ByClient)?;
                    self.on_message(&received.map_err(|error| end_after(&error))?)?
                }
                item = outbox.next() => {
                    // Boxed, so that an idle stream does not keep the memory of this future.
                    Box::pin(self.send(item, socket)).await?;
                    None
                }
                () = sleep_until(self.wake_at) => self.on_timer()?,
            };
            if let Some(reply) = reply {
                let sent = timeout(SEND_TIMEOUT, socket.send(reply)).await;
                sent.map_err(|_| CloseReason::TOO_SLOW)?.map_err(|_| End::ByClient)?;
            }
        }
    }

    /// Handles a client's message. Returns the error message to send, if any.
    fn on_message(&mut self, message: &Message) -> Result<Option<Message>, End> {
        let started = match message {
            Message::Text(text) => self.apply(text),
            Message::Binary(_) => Err(ApiError::invalid("INVALID_BODY", "send text frames")),
            Message::Ping(_) | Message::Pong(_) | Message::Frame(_) => Ok(0),
            Message::Close(_) => return Err(End::ByClient),
        };
        // A message counts once for each snapshot that it asks for.
        let snapshots = started.as_ref().copied().unwrap_or(0);
        self.charge(snapshots.max(1) as u64);
        Ok(started.err().as_ref().map(error_message))
    }

    /// Counts messages against the client's rate, and throttles it if that is exceeded.
    fn charge(&mut self, count: u64) {
        let payer = match self.account {
            Ok(account) => Payer::Account(account),
            Err(_) => Payer::Address(self.address),
        };
        let now = Instant::now();
        let wait = self.app.message_limiter.charge(payer, count, now.into_std());
        self.is_throttled = !wait.is_zero();
        self.idle_since = now + wait;
        self.wake_at = now + if self.is_throttled { wait } else { PING_INTERVAL };
    }

    /// Ends the throttling, or else returns a ping for an idle client.
    fn on_timer(&mut self) -> Result<Option<Message>, End> {
        self.wake_at += PING_INTERVAL;
        if self.is_throttled {
            self.is_throttled = false;
            return Ok(None);
        }
        if self.idle_since.elapsed() > 3 * PING_INTERVAL {
            return Err(CloseReason::SILENT.into());
        }
        Ok(Some(Message::Ping(Bytes::new())))
    }

    /// Applies a request, wholly or not at all. Returns how many subscriptions it starts.
    fn apply(&mut self, text: &str) -> Result<usize, ApiError> {
        let request: Request = serde_json::from_str(text)
            .map_err(|error| ApiError::invalid("INVALID_BODY", error.to_string()))?;
        let Effect { ended, started } =
            request.effect(&self.topics, &self.account, &self.app.market.books.read())?;
        self.topics.retain(|topic| !ended.contains(topic));
        self.topics.extend(&started);
        for topic in ended {
            self.app.hub.unsubscribe(topic, &self.outbox);
        }
        for topic in &started {
            self.outbox.request_snapshot(*topic);
        }
        Ok(started.len())
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        for topic in &self.topics {
            self.app.hub.unsubscribe(*topic, &self.outbox);
        }
    }
}

/// The end of a connection after a read error.
fn end_after(error: &SocketError) -> End {
    match error {
        SocketError::Capacity(_) => CloseReason::TOO_LARGE.into(),
        SocketError::Utf8(_) => CloseReason::NOT_UTF8.into(),
        SocketError::Protocol(error) if *error != ProtocolError::ResetWithoutClosingHandshake => {
            CloseReason::BAD_FRAME.into()
        }
        _ => End::ByClient,
    }
}

/// Encodes an error. It names no channel, because it changes no channel's data.
fn error_message(error: &ApiError) -> Message {
    let text = json!({ "type": "error", "code": error.code, "message": error.message }).to_string();
    Message::text(text)
}
