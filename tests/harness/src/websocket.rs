//! The client of the API's WebSocket.

use std::net::TcpStream;

use serde_json::{Value, json};
use tungstenite::client::IntoClientRequest as _;
use tungstenite::http::HeaderName;
use tungstenite::{Error, HandshakeError, Message, WebSocket};

use crate::http::{Caller, now};

pub type Socket = WebSocket<TcpStream>;

/// Opens the WebSocket, signed if the caller has a key.
pub fn open(caller: &Caller) -> Socket {
    try_open(caller).unwrap()
}

/// As [`open`]; the error is the status of a refusal.
pub fn try_open(caller: &Caller) -> Result<Socket, u16> {
    let mut request = format!("ws://{}/v1/stream", caller.address).into_client_request().unwrap();
    for (name, value) in caller.signed(now(), "GET", "/v1/stream", "") {
        request.headers_mut().append(name.parse::<HeaderName>().unwrap(), value.parse().unwrap());
    }
    match tungstenite::client(request, crate::connect(caller.address).unwrap()) {
        Ok((socket, _)) => Ok(socket),
        Err(HandshakeError::Failure(Error::Http(refusal))) => Err(refusal.status().as_u16()),
        Err(error) => panic!("{error}"),
    }
}

/// Opens a WebSocket for one channel, and reads its snapshot.
pub fn subscribed(caller: &Caller, channel: &str) -> Socket {
    let mut socket = open(caller);
    ask(&mut socket, &json!({ "op": "subscribe", "channel": channel, "symbol": "ACME" }));
    assert_eq!(hear(&mut socket)["type"], "snapshot");
    socket
}

/// The code of the Close frame that comes next, and the first word of its reason.
pub fn ending(socket: &mut Socket) -> String {
    match socket.read().unwrap() {
        Message::Close(Some(frame)) => {
            // Sends the reply, unless the server has not waited for it.
            let _closed = socket.flush();
            format!("{} {}", frame.code, frame.reason.split(':').next().unwrap())
        }
        Message::Ping(_) => ending(socket),
        other => panic!("{other:?}"),
    }
}

pub fn ask(socket: &mut Socket, request: &Value) {
    socket.send(Message::text(request.to_string())).unwrap();
}

pub fn hear(socket: &mut Socket) -> Value {
    loop {
        if let Message::Text(text) = socket.read().unwrap() {
            return serde_json::from_str(&text).unwrap();
        }
    }
}
