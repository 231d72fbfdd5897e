//! The WebSocket endpoint: a client subscribes to channels and gets a snapshot of each, then
//! incremental updates.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::ws::{Message, Utf8Bytes, WebSocket, WebSocketUpgrade};
use axum::extract::{Extension, State};
use axum::http::StatusCode;
use axum::response::Response;
use rialto_protocol::types::AccountId;
use serde::Deserialize;
use serde_json::json;
use tokio::time::{Instant, timeout};

use crate::app::App;
use crate::error::ApiError;
use crate::hub::{Channel, Next, Outbox, Topic};
use crate::keys::Caller;
use crate::params;

/// Send timeout; a slower consumer is disconnected.
const SEND_TIMEOUT: Duration = Duration::from_secs(10);
/// A client that is idle this long gets a ping; after three such intervals it is disconnected.
const PING_INTERVAL: Duration = Duration::from_secs(20);
/// Maximum size of a client's message.
const MESSAGE_MAX: usize = 1_024;
/// Size of the read buffer; clients send only short messages.
const READ_BUFFER: usize = 1_024;

/// The book depths on offer, in price levels per side, and the default.
const DEPTHS: [u16; 6] = [5, 10, 20, 50, 100, 500];
const DEFAULT_DEPTH: u16 = 50;

/// A message from a client.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "lowercase", tag = "op")]
enum Request {
    Subscribe {
        channel: String,
        symbol: Option<String>,
        depth: Option<u16>,
        resolution: Option<String>,
    },
    Unsubscribe {
        channel: String,
    },
}

pub(crate) async fn open(
    State(app): State<Arc<App>>,
    caller: Option<Extension<Caller>>,
    upgrade: WebSocketUpgrade,
) -> Response {
    let account = caller.map(|Extension(caller)| caller.account);
    let upgrade = upgrade
        .read_buffer_size(READ_BUFFER)
        .write_buffer_size(0)
        .max_message_size(MESSAGE_MAX)
        .max_frame_size(MESSAGE_MAX);
    upgrade.on_upgrade(async move |socket| {
        let mut client =
            Client { app, socket, account, outbox: Arc::default(), topics: Vec::new() };
        client.serve().await;
        client.app.hub.unsubscribe_all(&client.outbox);
    })
}

struct Client {
    app: Arc<App>,
    socket: WebSocket,
    /// The account whose orders the client may see.
    account: Option<AccountId>,
    outbox: Arc<Outbox>,
    /// The client's subscriptions, at most one for each channel.
    topics: Vec<Topic>,
}

impl Client {
    /// Serves the client until it disconnects or times out.
    async fn serve(&mut self) {
        let mut last_received = Instant::now();
        let mut ping_at = last_received + PING_INTERVAL;
        loop {
            let outbox = Arc::clone(&self.outbox);
            let message = tokio::select! {
                received = self.socket.recv() => {
                    last_received = Instant::now();
                    ping_at = last_received + PING_INTERVAL;
                    match received {
                        Some(Ok(Message::Text(text))) => self.handle_text(&text),
                        Some(Ok(Message::Ping(_) | Message::Pong(_))) => None,
                        Some(Ok(Message::Binary(_))) => {
                            let error = ApiError::invalid("INVALID_BODY", "send text frames");
                            Some(error_message(&error))
                        }
                        Some(Ok(Message::Close(_)) | Err(_)) | None => return,
                    }
                }
                next = outbox.next() => match next {
                    Next::Send(message) => Some(Message::Text(message)),
                    Next::Resync(channel) => {
                        self.resync(channel);
                        None
                    }
                },
                () = tokio::time::sleep_until(ping_at) => {
                    if last_received.elapsed() > 3 * PING_INTERVAL {
                        return;
                    }
                    ping_at += PING_INTERVAL;
                    Some(Message::Ping(Vec::new().into()))
                }
            };
            if let Some(message) = message
                && !matches!(timeout(SEND_TIMEOUT, self.socket.send(message)).await, Ok(Ok(())))
            {
                return;
            }
        }
    }

    /// Handles a client's message. Returns the error message to send, if any.
    fn handle_text(&mut self, text: &str) -> Option<Message> {
        let request = serde_json::from_str(text);
        let request = request.map_err(|error| ApiError::invalid("INVALID_BODY", error.to_string()));
        request.and_then(|request| self.handle(request)).err().map(|error| error_message(&error))
    }

    fn handle(&mut self, request: Request) -> Result<(), ApiError> {
        match request {
            Request::Subscribe { channel, symbol, depth, resolution } => {
                let state = self.app.market.read();
                let symbol = || {
                    let symbol = symbol.as_deref().ok_or_else(|| {
                        ApiError::invalid("INVALID_PARAMETER", "this channel needs a symbol")
                    })?;
                    Ok(state.find(symbol)?.symbol())
                };
                let topic = match parse_channel(&channel)? {
                    Channel::Instruments => Topic::Instruments,
                    Channel::Book => Topic::Book(symbol()?, depth_of(depth)?),
                    Channel::Trades => Topic::Trades(symbol()?),
                    Channel::Candles => {
                        let resolution = resolution.as_deref().unwrap_or("1m");
                        Topic::Candles(symbol()?, params::resolution(resolution)?)
                    }
                    Channel::Ticker => Topic::Ticker(symbol()?),
                    Channel::Stats => Topic::Stats,
                    Channel::Host => Topic::Host,
                    Channel::Account => Topic::Account(self.authenticated()?),
                    Channel::Orders => Topic::Orders(self.authenticated()?),
                    Channel::Fills => Topic::Fills(self.authenticated()?),
                };
                self.app.hub.subscribe(topic, &self.outbox, &state);
                self.topics.retain(|known| known.channel() != topic.channel());
                self.topics.push(topic);
            }
            Request::Unsubscribe { channel } => {
                let channel = parse_channel(&channel)?;
                self.app.hub.unsubscribe(channel, &self.outbox);
                self.topics.retain(|known| known.channel() != channel);
            }
        }
        Ok(())
    }

    fn authenticated(&self) -> Result<AccountId, ApiError> {
        let message =
            "this channel needs authentication: sign the WebSocket's upgrade request, or sign in";
        self.account
            .ok_or_else(|| ApiError::new(StatusCode::UNAUTHORIZED, "NOT_SIGNED_IN", message))
    }

    /// Sends a new snapshot of a channel whose updates were dropped.
    fn resync(&self, channel: Channel) {
        if let Some(topic) = self.topics.iter().find(|topic| topic.channel() == channel) {
            self.app.hub.subscribe(*topic, &self.outbox, &self.app.market.read());
        }
    }
}

/// Only a few depths are offered, because updates are computed once per depth for all subscribers.
fn depth_of(requested: Option<u16>) -> Result<u16, ApiError> {
    let depth = requested.unwrap_or(DEFAULT_DEPTH);
    let message = "depth must be 5, 10, 20, 50, 100 or 500";
    let error = || ApiError::invalid("INVALID_DEPTH", message);
    DEPTHS.contains(&depth).then_some(depth).ok_or_else(error)
}

fn parse_channel(channel: &str) -> Result<Channel, ApiError> {
    let known = Channel::ALL.into_iter().find(|known| known.name() == channel);
    known.ok_or_else(|| {
        let names = Channel::ALL.map(Channel::name).join(", ");
        ApiError::invalid("UNKNOWN_CHANNEL", format!("unknown channel; the channels are {names}"))
    })
}

/// Encodes an error. It names no channel, because it changes no channel's data.
fn error_message(error: &ApiError) -> Message {
    let text = json!({ "type": "error", "code": error.code, "message": error.message }).to_string();
    Message::Text(Utf8Bytes::from(text))
}
