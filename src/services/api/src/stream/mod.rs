//! The WebSocket endpoint: a client subscribes to channels and gets a snapshot of each, then
//! incremental updates.

mod output;
pub(crate) mod publisher;
mod request;

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use axum::extract::ws::WebSocketUpgrade;
use axum::extract::{ConnectInfo, Extension, State};
use axum::http::StatusCode;
use axum::http::header::{CONNECTION, SEC_WEBSOCKET_ACCEPT, SEC_WEBSOCKET_KEY, UPGRADE};
use axum::http::request::Parts;
use axum::response::IntoResponse;
use futures_util::{SinkExt as _, StreamExt as _};
use hyper::upgrade::{OnUpgrade, Upgraded};
use hyper_util::rt::TokioIo;
use request::{Effect, Request};
use rialto_protocol::types::AccountId;
use serde_json::json;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use tokio_tungstenite::tungstenite::protocol::{Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{Bytes, Error as SocketError, Message};

use crate::admission;
use crate::app::App;
use crate::auth::sessions;
use crate::hub::open_streams::Credential;
use crate::hub::{Ending, Outbox, Topic};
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
    // This extractor only checks the handshake. Its own WebSocket is not used, because it would run
    // on the threads that serve requests.
    _: WebSocketUpgrade,
    Parts { headers, extensions, .. }: Parts,
) -> Result<impl IntoResponse, ApiError> {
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
    let account = caller.map(|caller| caller.account);
    app.viewers.clone().spawn(async move {
        let Some(Extension(upgrade)) = upgrade else { return };
        let Ok(upgraded) = upgrade.await else { return };
        let config = WebSocketConfig::default()
            .read_buffer_size(READ_BUFFER)
            .write_buffer_size(0)
            .max_message_size(Some(MESSAGE_MAX))
            .max_frame_size(Some(MESSAGE_MAX));
        let mut socket =
            WebSocket::from_raw_socket(TokioIo::new(upgraded), Role::Server, Some(config)).await;
        let (outbox, topics, late, unsent) = Default::default();
        let registration = app.streams.add(&outbox, address, credential.clone());
        let mut client = Client { app, address, account, credential, outbox, topics, late, unsent };
        let ending = client.serve(&mut socket).await;
        let unsent = std::mem::take(&mut client.unsent);
        drop(client);
        if let Some(Ending { reason, .. }) = ending {
            tracing::debug!("closing the WebSocket of {address}: {reason}");
        }
        let _timed_out = timeout(CLOSE_TIMEOUT, close(&mut socket, unsent, ending)).await;
        drop((permit, registration));
    });
    let accept = derive_accept_key(headers[SEC_WEBSOCKET_KEY].as_bytes());
    let switch = [(CONNECTION, "upgrade"), (UPGRADE, "websocket")];
    Ok((StatusCode::SWITCHING_PROTOCOLS, switch, [(SEC_WEBSOCKET_ACCEPT, accept)]))
}

/// The closing handshake. Without an `ending` the client began it, or has disconnected.
async fn close(socket: &mut WebSocket, mut unsent: Bytes, ending: Option<Ending>) {
    if let Some(ending) = ending
        && (output::write(socket, &mut unsent).await.is_err()
            || socket.send(ending.frame()).await.is_err())
    {
        return;
    }
    // Reading also sends the reply to the client's Close frame.
    while let Some(Ok(_)) = socket.next().await {}
    // After an invalid frame nothing more can be read. Closing a socket with unread data resets the
    // connection, so the client first gets time to receive the Close frame.
    if matches!(ending, Some(Ending::TOO_LARGE | Ending::NOT_UTF8 | Ending::BAD_FRAME)) {
        sleep(CLOSE_TIMEOUT).await;
    }
}

struct Client {
    app: Arc<App>,
    address: IpAddr,
    /// The account whose channels the client may read while `credential` is valid, or the error for
    /// a subscription to them.
    account: Result<AccountId, ApiError>,
    credential: Option<Credential>,
    outbox: Arc<Outbox>,
    /// The client's subscriptions.
    topics: Vec<Topic>,
    late: output::Lateness,
    /// The rest of a write, which must precede a Close frame.
    unsent: Bytes,
}

impl Client {
    /// Serves the client. Returns why the server ends the connection, or `None` if the client does.
    async fn serve(&mut self, socket: &mut WebSocket) -> Option<Ending> {
        let outbox = Arc::clone(&self.outbox);
        let mut idle_since = Instant::now();
        // When the client is pinged, or, while it is throttled, when it is read again.
        let mut wake_at = idle_since + PING_INTERVAL;
        let mut is_throttled = false;
        let payer = self.account.as_ref().map_or(self.address.into(), |own| Payer::Account(*own));
        loop {
            let message = tokio::select! {
                received = socket.next(), if !is_throttled => {
                    let (cost, reply) = match received? {
                        Ok(Message::Close(_)) => return None,
                        Ok(message) => self.handle(&message),
                        Err(error) => return ending_after(&error),
                    };
                    // A fast sender gets backpressure: it is not read until its rate allows.
                    let now = Instant::now();
                    let wait = self.app.message_limiter.charge(payer, cost, now.into_std());
                    (idle_since, is_throttled) = (now + wait, !wait.is_zero());
                    wake_at = if is_throttled { idle_since } else { now + PING_INTERVAL };
                    let Some(reply) = reply else { continue };
                    reply
                }
                next = outbox.next() => {
                    // An idle stream does not keep its memory.
                    if let Err(ending) = Box::pin(self.send(next, socket)).await {
                        return ending;
                    }
                    continue;
                }
                () = sleep_until(wake_at) => {
                    wake_at += PING_INTERVAL;
                    if std::mem::take(&mut is_throttled) {
                        continue;
                    }
                    if idle_since.elapsed() > 3 * PING_INTERVAL {
                        return Some(Ending::SILENT);
                    }
                    Message::Ping(Vec::new().into())
                }
            };
            match timeout(SEND_TIMEOUT, socket.send(message)).await {
                Ok(sent) => sent.ok()?,
                Err(_) => return Some(Ending::TOO_SLOW),
            }
        }
    }

    /// Handles a client's message. Returns how many messages it counts as, which is one for each
    /// snapshot that it asks for, and the error message to send, if any.
    fn handle(&mut self, message: &Message) -> (u64, Option<Message>) {
        let started = match message {
            Message::Text(text) => self.apply(text),
            Message::Binary(_) => Err(ApiError::invalid("INVALID_BODY", "send text frames")),
            Message::Ping(_) | Message::Pong(_) | Message::Close(_) | Message::Frame(_) => Ok(0),
        };
        match started {
            Ok(started) => (started.max(1) as u64, None),
            Err(error) => (1, Some(error_message(&error))),
        }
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

/// The Close frame that answers a read error; `None` if the connection itself has failed.
fn ending_after(error: &SocketError) -> Option<Ending> {
    use tokio_tungstenite::tungstenite::error::ProtocolError::ResetWithoutClosingHandshake;
    match error {
        SocketError::Capacity(_) => Some(Ending::TOO_LARGE),
        SocketError::Utf8(_) => Some(Ending::NOT_UTF8),
        SocketError::Protocol(error) if *error != ResetWithoutClosingHandshake => {
            Some(Ending::BAD_FRAME)
        }
        _ => None,
    }
}

/// Encodes an error. It names no channel, because it changes no channel's data.
fn error_message(error: &ApiError) -> Message {
    let text = json!({ "type": "error", "code": error.code, "message": error.message }).to_string();
    Message::text(text)
}
