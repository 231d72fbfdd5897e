//! Sends all that is queued for a client in one write.
//!
//! The frames have a buffer of their own. That of the WebSocket never shrinks, so each client would
//! keep the memory of its largest snapshot.

use std::io;
use std::time::Duration;

use futures_util::SinkExt as _;
use rialto_runtime::deadlines::READER_LAG;
use tokio::io::AsyncWriteExt as _;
use tokio::time::{Instant, sleep, timeout};
use tokio_tungstenite::tungstenite::protocol::frame::Frame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Data, OpCode};
use tokio_tungstenite::tungstenite::{Bytes, Utf8Bytes};

use super::{Client, End, SEND_TIMEOUT, WebSocket};
use crate::app::App;
use crate::hub::{AccountMessage, CloseReason, Continuity, Message, Outgoing};
use crate::market::{Market, State};
use crate::stream::publisher::TICK;

/// A write takes no further message once it has this size.
const WRITE_BYTES: usize = 16 << 10;
/// The first capacity of a write's buffer. The allocator's thread cache serves blocks up to this
/// size. Futures that are rarely needed are boxed, so that a write's own future stays below it too.
const USUAL_BYTES: usize = 1 << 10;
/// A stream closes when its market data has been late for this long. An auction or a day's start
/// delays it only briefly.
const LATE_MAX: Duration = Duration::from_secs(5);

/// The frames of one write.
struct Frames {
    bytes: Vec<u8>,
    has_private: bool,
    has_public: bool,
}

/// Detects a stream whose market data stays late.
#[derive(Debug, Default)]
pub(super) struct Lateness(Option<LateRun>);

/// When the first and the last of consecutive late messages were sent.
#[derive(Clone, Copy, Debug)]
struct LateRun {
    first: Instant,
    last: Instant,
}

impl Client {
    /// Sends this item of the outbox, and those that are queued after it.
    pub(super) async fn send(
        &mut self,
        first: Outgoing,
        socket: &mut WebSocket,
    ) -> Result<(), End> {
        let frames = self.encode_frames(first).await?;

        // The frames may have waited, so their checks come just before the write.
        let App { market, keys, sessions, .. } = &*self.app;
        let is_live = || if frames.has_public { market.are_books_live() } else { market.is_live() };
        when_live(market, || is_live().then_some(())).await?;
        if frames.has_private
            && let Some(credential) = &self.credential
        {
            credential.check(keys, sessions)?;
        }

        let sent = async {
            // The answer to a ping may be half written.
            socket.flush().await.map_err(|_| End::ByClient)?;
            self.unsent = frames.bytes.into();
            write(socket, &mut self.unsent).await.map_err(|_| End::ByClient)
        };
        timeout(SEND_TIMEOUT, sent).await.map_err(|_| CloseReason::TOO_SLOW)?
    }

    async fn encode_frames(&mut self, first: Outgoing) -> Result<Frames, End> {
        let bytes = Vec::with_capacity(USUAL_BYTES);
        let mut frames = Frames { bytes, has_private: false, has_public: false };
        let mut has_awaited_books = false;
        let mut next = Some(first);
        while let Some(item) = next {
            if item.topic().is_some_and(|topic| topic.account().is_some()) {
                frames.has_private = true;
            } else {
                frames.has_public = true;
                // A snapshot of market data must show the orders that the client knows of.
                if matches!(item, Outgoing::Snapshot { .. }) && !has_awaited_books {
                    has_awaited_books = Box::pin(self.app.market.await_books()).await.is_ok();
                }
            }
            let frame = Frame::message(self.encode(item).await?, OpCode::Data(Data::Text), true);
            frame.format(&mut frames.bytes).map_err(|_| End::ByClient)?;
            next = if frames.bytes.len() < WRITE_BYTES { self.outbox.pop() } else { None };
        }
        Ok(frames)
    }

    async fn encode(&mut self, item: Outgoing) -> Result<Utf8Bytes, CloseReason> {
        let App { hub, market, .. } = &*self.app;
        let outbox = &self.outbox;
        match item {
            Outgoing::Update { message: Message::Text(text), queued_at, .. } => {
                let is_excused = || market.is_settling();
                if self.lateness.lasts(queued_at.into(), Instant::now(), is_excused) {
                    return Err(CloseReason::BEHIND);
                }
                Ok(text)
            }
            Outgoing::Update { message: Message::Rows(rows), .. } => Ok(rows.encode().into()),
            Outgoing::Update { topic, message: Message::AccountChange, .. } => {
                encode_live(market, |state| AccountMessage::account_change(topic, state)).await
            }
            Outgoing::Update { topic, message: Message::AccountSnapshot, .. } => {
                let continuity = Continuity::Complete;
                encode_live(market, |state| AccountMessage::snapshot(topic, continuity, state))
                    .await
            }
            Outgoing::Snapshot { topic, continuity } if topic.account().is_some() => {
                encode_live(market, |state| {
                    hub.accounts.subscribe(topic, continuity, outbox, state)
                })
                .await
            }
            Outgoing::Snapshot { topic, continuity } => {
                Ok(hub.subscribe(topic, continuity, outbox, &market.books.read()))
            }
            Outgoing::Unsubscribe { topic, message } => {
                self.topics.retain(|other| *other != topic);
                hub.unsubscribe(topic, outbox);
                Ok(message)
            }
            Outgoing::Close(reason) => Err(reason),
        }
    }
}

impl Lateness {
    /// Notes a message that is sent now. Returns whether the stream must close.
    fn lasts(&mut self, queued: Instant, now: Instant, is_excused: impl Fn() -> bool) -> bool {
        let lag = READER_LAG.duration();
        if now - queued <= 2 * lag || is_excused() {
            self.0 = None;
            return false;
        }
        // A late message after a quiet time begins a new run.
        let first = match self.0 {
            Some(run) if queued < run.last + lag => run.first,
            _ => now,
        };
        self.0 = Some(LateRun { first, last: now });
        now - first > LATE_MAX
    }
}

/// Writes `frames`. If the write is abandoned, they keep the bytes that are still to be written.
pub(super) async fn write(socket: &mut WebSocket, frames: &mut Bytes) -> io::Result<()> {
    socket.get_mut().write_all_buf(frames).await?;
    *frames = Bytes::new();
    socket.get_mut().flush().await
}

/// Makes a message from the live state, and encodes it after the lock is released.
async fn encode_live(
    market: &Market,
    make: impl Fn(&State) -> AccountMessage,
) -> Result<Utf8Bytes, CloseReason> {
    let message = when_live(market, || market.live().ok().map(|state| make(&state))).await?;
    Ok(message.encode().into())
}

/// Repeats `attempt` while a day's start makes it fail.
async fn when_live<T>(market: &Market, attempt: impl Fn() -> Option<T>) -> Result<T, CloseReason> {
    loop {
        match attempt() {
            Some(result) => return Ok(result),
            None if market.is_settling() => {}
            None => return Err(CloseReason::STALLED),
        }
        Box::pin(sleep(TICK)).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_stream_that_stays_late_is_closed() {
        let (start, second, late) =
            (Instant::now(), Duration::from_secs(1), 3 * READER_LAG.duration());
        let closes_at = |gap: Duration, delay: &dyn Fn(u32) -> Duration, is_excused| {
            let mut lateness = Lateness::default();
            (0..20).find(|&at| {
                let queued = start + at * gap;
                lateness.lasts(queued, queued + delay(at), || is_excused)
            })
        };
        assert_eq!(closes_at(second, &|_| late, false), Some(6));
        assert_eq!(closes_at(second, &|_| late, true), None, "a day starts");
        assert_eq!(closes_at(second, &|at| late * (at % 5).min(1), false), None, "it catches up");
        assert_eq!(closes_at(10 * late, &|_| late, false), None, "bursts in a quiet market");
    }
}
