//! The WebSocket: clients subscribe to channels, and get a picture of each and then what changes.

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

/// A client that takes longer to receive a message is disconnected.
const SEND_MAX: Duration = Duration::from_secs(10);
/// A client that sends nothing for this time gets a ping, and after three times as long without an
/// answer it is disconnected.
const PING_INTERVAL: Duration = Duration::from_secs(20);
/// Bytes of a client's message.
const MESSAGE_MAX: usize = 1_024;
/// Bytes that are read at a time. Messages of clients are short.
const READ_BUFFER: usize = 1_024;

/// Price levels of a side.
const DEPTHS: [u16; 6] = [5, 10, 20, 50, 100, 500];
const DEPTH: u16 = 50;

/// What a client asks for.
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
        client.app.hub.leave(&client.outbox);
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
    /// Answers the client until it leaves or is too slow.
    async fn serve(&mut self) {
        let mut heard = Instant::now();
        let mut ping_at = heard + PING_INTERVAL;
        loop {
            let outbox = Arc::clone(&self.outbox);
            let message = tokio::select! {
                received = self.socket.recv() => {
                    heard = Instant::now();
                    ping_at = heard + PING_INTERVAL;
                    match received {
                        Some(Ok(Message::Text(text))) => self.take(&text),
                        Some(Ok(Message::Ping(_) | Message::Pong(_))) => None,
                        Some(Ok(Message::Binary(_))) => {
                            Some(complaint(&ApiError::invalid("INVALID_BODY", "messages are text")))
                        }
                        Some(Ok(Message::Close(_)) | Err(_)) | None => return,
                    }
                }
                next = outbox.next() => match next {
                    Next::Send(message) => Some(Message::Text(message)),
                    Next::Renew(channel) => {
                        self.renew(channel);
                        None
                    }
                },
                () = tokio::time::sleep_until(ping_at) => {
                    if heard.elapsed() > 3 * PING_INTERVAL {
                        return;
                    }
                    ping_at += PING_INTERVAL;
                    Some(Message::Ping(Vec::new().into()))
                }
            };
            if let Some(message) = message
                && !matches!(timeout(SEND_MAX, self.socket.send(message)).await, Ok(Ok(())))
            {
                return;
            }
        }
    }

    /// Does what a message asks for. Returns what is wrong with it.
    fn take(&mut self, text: &str) -> Option<Message> {
        let request = serde_json::from_str(text);
        let request = request.map_err(|error| ApiError::invalid("INVALID_BODY", error.to_string()));
        request.and_then(|request| self.carry_out(request)).err().map(|error| complaint(&error))
    }

    fn carry_out(&mut self, request: Request) -> Result<(), ApiError> {
        match request {
            Request::Subscribe { channel, symbol, depth, resolution } => {
                let state = self.app.market.read();
                let symbol = || {
                    let symbol = symbol.as_deref().ok_or_else(|| {
                        ApiError::invalid("INVALID_PARAMETER", "this channel needs a symbol")
                    })?;
                    Ok(state.find(symbol)?.symbol())
                };
                let topic = match named(&channel)? {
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
                    Channel::Account => Topic::Account(self.own()?),
                    Channel::Orders => Topic::Orders(self.own()?),
                    Channel::Fills => Topic::Fills(self.own()?),
                };
                self.app.hub.subscribe(topic, &self.outbox, &state);
                self.topics.retain(|known| known.channel() != topic.channel());
                self.topics.push(topic);
            }
            Request::Unsubscribe { channel } => {
                let channel = named(&channel)?;
                self.app.hub.unsubscribe(channel, &self.outbox);
                self.topics.retain(|known| known.channel() != channel);
            }
        }
        Ok(())
    }

    fn own(&self) -> Result<AccountId, ApiError> {
        let message =
            "this channel needs an account: sign the request that opens the WebSocket, or sign in";
        self.account
            .ok_or_else(|| ApiError::new(StatusCode::UNAUTHORIZED, "NOT_SIGNED_IN", message))
    }

    /// Sends a new picture of a channel of which changes were dropped.
    fn renew(&self, channel: Channel) {
        if let Some(topic) = self.topics.iter().find(|topic| topic.channel() == channel) {
            self.app.hub.subscribe(*topic, &self.outbox, &self.app.market.read());
        }
    }
}

/// A book is computed once for all its readers with the same depth, so there are few depths.
fn depth_of(asked: Option<u16>) -> Result<u16, ApiError> {
    let depth = asked.unwrap_or(DEPTH);
    let message = "depth must be 5, 10, 20, 50, 100 or 500";
    let wrong = || ApiError::invalid("INVALID_DEPTH", message);
    DEPTHS.contains(&depth).then_some(depth).ok_or_else(wrong)
}

fn named(channel: &str) -> Result<Channel, ApiError> {
    let known = Channel::ALL.into_iter().find(|known| known.name() == channel);
    known.ok_or_else(|| {
        let names = Channel::ALL.map(Channel::name).join(", ");
        ApiError::invalid("UNKNOWN_CHANNEL", format!("the channels are {names}"))
    })
}

/// An error as a message. It has no channel, because it changes no data of any.
fn complaint(error: &ApiError) -> Message {
    let text = json!({ "type": "error", "code": error.code, "message": error.message }).to_string();
    Message::Text(Utf8Bytes::from(text))
}
