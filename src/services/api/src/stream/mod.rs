//! The WebSocket endpoint: a client subscribes to channels and gets a snapshot of each, then
//! incremental updates.

mod request;

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use axum::extract::ws::{Message, Utf8Bytes, WebSocket, WebSocketUpgrade};
use axum::extract::{ConnectInfo, Extension, State};
use axum::http::request::Parts;
use axum::response::Response;
use request::{Effect, Request};
use rialto_protocol::types::AccountId;
use serde_json::json;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tokio_tungstenite::tungstenite::Error as SocketError;

use crate::app::App;
use crate::connections::Permit;
use crate::error::ApiError;
use crate::hub::{Ending, Next, Outbox, Topic};
use crate::open_streams::Credential;
use crate::rate_limit::Payer;
use crate::{admission, sessions};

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

pub(crate) async fn open(
    State(app): State<Arc<App>>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    Extension(permit): Extension<Arc<Permit>>,
    upgrade: WebSocketUpgrade,
    Parts { headers, extensions, .. }: Parts,
) -> Result<Response, ApiError> {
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
    let outbox = Arc::default();
    let registration = app.streams.add(&outbox, address, credential.clone());
    let upgrade = upgrade
        .read_buffer_size(READ_BUFFER)
        .write_buffer_size(0)
        .max_message_size(MESSAGE_MAX)
        .max_frame_size(MESSAGE_MAX);
    Ok(upgrade.on_upgrade(async move |mut socket| {
        let mut client = Client { app, address, account, credential, outbox, topics: Vec::new() };
        let ending = client.serve(&mut socket).await;
        drop(client);
        if let Some(Ending { reason, .. }) = ending {
            tracing::debug!("closing the WebSocket of {address}: {reason}");
        }
        let _timed_out = timeout(CLOSE_TIMEOUT, close(&mut socket, ending)).await;
        drop((permit, registration));
    }))
}

/// The closing handshake. Without an `ending` the client began it, or has disconnected.
async fn close(socket: &mut WebSocket, ending: Option<Ending>) {
    if let Some(ending) = ending
        && socket.send(ending.frame()).await.is_err()
    {
        return;
    }
    // Reading also sends the reply to the client's Close frame.
    while let Some(Ok(_)) = socket.recv().await {}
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
                received = socket.recv(), if !is_throttled => {
                    let (cost, reply) = match received? {
                        Ok(Message::Close(_)) => return None,
                        Ok(message) => self.handle(&message),
                        Err(error) => return ending_after(error),
                    };
                    // A fast sender gets backpressure: it is not read until its rate allows.
                    let now = Instant::now();
                    let wait = self.app.message_limiter.charge(payer, cost, now.into_std());
                    (idle_since, is_throttled) = (now + wait, !wait.is_zero());
                    wake_at = if is_throttled { idle_since } else { now + PING_INTERVAL };
                    let Some(reply) = reply else { continue };
                    reply
                }
                next = outbox.next() => match self.message_of(next).await {
                    Ok(text) => Message::Text(text),
                    Err(ending) => return Some(ending),
                },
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

    /// The message for the outbox's next step. Each private one needs the rights of this moment.
    async fn message_of(&mut self, next: Next) -> Result<Utf8Bytes, Ending> {
        let App { hub, market, keys, sessions, .. } = &*self.app;
        let (topic, message) = match next {
            Next::Send(topic, message) => (topic, message),
            Next::Snapshot { topic, is_lost } if topic.account().is_some() => {
                (topic, hub.subscribe_private(topic, is_lost, &self.outbox, &market.read()))
            }
            Next::Snapshot { topic, is_lost } => {
                let books = market.live_books().await.map_err(|_| Ending::STALLED)?;
                (topic, hub.subscribe(topic, is_lost, &self.outbox, &books))
            }
            Next::Unsubscribe(topic, message) => {
                self.topics.retain(|other| *other != topic);
                hub.unsubscribe(topic, &self.outbox);
                (topic, message)
            }
            Next::End(ending) => return Err(ending),
        };
        if let (Some(_), Some(credential)) = (topic.account(), &self.credential) {
            credential.check(keys, sessions)?;
        }
        let is_live =
            if topic.account().is_some() { market.is_live() } else { market.are_books_live() };
        is_live.then_some(message).ok_or(Ending::STALLED)
    }

    /// Handles a client's message. Returns how many messages it counts as, which is one for each
    /// snapshot that it asks for, and the error message to send, if any.
    fn handle(&mut self, message: &Message) -> (u64, Option<Message>) {
        let started = match message {
            Message::Text(text) => self.apply(text),
            Message::Binary(_) => Err(ApiError::invalid("INVALID_BODY", "send text frames")),
            Message::Ping(_) | Message::Pong(_) | Message::Close(_) => Ok(0),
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
fn ending_after(error: axum::Error) -> Option<Ending> {
    use tokio_tungstenite::tungstenite::error::ProtocolError::ResetWithoutClosingHandshake;
    match *error.into_inner().downcast().ok()? {
        SocketError::Capacity(_) => Some(Ending::TOO_LARGE),
        SocketError::Utf8(_) => Some(Ending::NOT_UTF8),
        SocketError::Protocol(error) if error != ResetWithoutClosingHandshake => {
            Some(Ending::BAD_FRAME)
        }
        _ => None,
    }
}

/// Encodes an error. It names no channel, because it changes no channel's data.
fn error_message(error: &ApiError) -> Message {
    let text = json!({ "type": "error", "code": error.code, "message": error.message }).to_string();
    Message::Text(Utf8Bytes::from(text))
}
