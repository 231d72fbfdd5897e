//! The reasons for which the server closes a WebSocket.

use axum::extract::ws::close_code::{AGAIN, AWAY, INVALID, POLICY, PROTOCOL, SIZE};
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::protocol::CloseFrame;

/// The content of a Close frame: a code of RFC 6455, and a text that begins with a stable word.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct CloseReason {
    code: u16,
    pub(crate) text: &'static str,
}

impl CloseReason {
    pub(crate) const SHUTDOWN: Self = Self::new(AWAY, "SHUTDOWN: the server stops; reconnect");
    pub(crate) const STALLED: Self =
        Self::new(AGAIN, "STALLED: this server's view is not current; reconnect later");
    pub(crate) const BEHIND: Self =
        Self::new(AGAIN, "STALLED: market data stays late on this stream; subscribe to less");
    pub(crate) const KEY_ENDED: Self =
        Self::new(POLICY, "KEY_ENDED: the API key was revoked, suspended or replaced");
    pub(crate) const SESSION_ENDED: Self =
        Self::new(POLICY, "SESSION_ENDED: the browser's session has ended; sign in again");
    pub(crate) const ADDRESS_NOT_ALLOWED: Self =
        Self::new(POLICY, "ADDRESS_NOT_ALLOWED: this address has left the API key's allowlist");
    pub(crate) const ADDRESS_BLOCKED: Self =
        Self::new(POLICY, "ADDRESS_BLOCKED: the exchange has blocked this address");
    pub(crate) const TOO_SLOW: Self =
        Self::new(POLICY, "TOO_SLOW: the client does not read its messages");
    pub(crate) const SILENT: Self = Self::new(POLICY, "SILENT: the client does not answer pings");
    pub(crate) const TOO_LARGE: Self =
        Self::new(SIZE, "TOO_LARGE: a client's message may have at most 1024 bytes");
    pub(crate) const NOT_UTF8: Self = Self::new(INVALID, "NOT_UTF8: text must be UTF-8");
    pub(crate) const BAD_FRAME: Self = Self::new(PROTOCOL, "BAD_FRAME: a frame violates RFC 6455");

    const fn new(code: u16, text: &'static str) -> Self {
        assert!(text.len() <= 123, "a control frame has 125 bytes, two of them for the code");
        Self { code, text }
    }

    pub(crate) fn frame(self) -> Message {
        Message::Close(Some(CloseFrame { code: self.code.into(), reason: self.text.into() }))
    }
}
