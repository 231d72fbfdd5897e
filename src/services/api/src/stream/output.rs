//! Sends all that is queued for a client in one write.
//!
//! The frames have a buffer of their own. That of the WebSocket never shrinks, so each client would
//! keep the memory of its largest snapshot.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::SinkExt as _;
use rialto_runtime::deadlines::READER_LAG;
use tokio::io::AsyncWriteExt as _;
use tokio::time::{Instant, sleep, timeout};
use tokio_tungstenite::tungstenite::protocol::frame::Frame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Data, OpCode};
use tokio_tungstenite::tungstenite::{Bytes, Utf8Bytes};

use super::{Client, SEND_TIMEOUT, WebSocket};
use crate::app::App;
use crate::hub::{Ending, Message, Next, Private};
use crate::market::Market;
use crate::stream::publisher::TICK;

/// A write takes no further message once it has this size.
const WRITE_BYTES: usize = 16 << 10;
/// The allocator's thread cache serves blocks up to this size. So rare waits are boxed, too.
const USUAL_BYTES: usize = 1 << 10;
/// A stream closes when its market data has been late for this long. An auction or a day's start
/// delays it only briefly.
const LATE_MAX: Duration = Duration::from_secs(5);

/// While market data leaves late, when the first and the last such message did.
#[derive(Debug, Default)]
pub(super) struct Lateness(Option<(Instant, Instant)>);

impl Lateness {
    /// A message leaves. Returns whether the stream must close.
    fn lasts(&mut self, queued: Instant, now: Instant, is_excused: impl Fn() -> bool) -> bool {
        let is_late = now - queued > 2 * READER_LAG.duration() && !is_excused();
        // After a quiet time, the last late message says nothing.
        let run = self.0.filter(|(_, last)| queued < *last + READER_LAG.duration());
        self.0 = is_late.then(|| (run.map_or(now, |(first, _)| first), now));
        self.0.is_some_and(|(first, _)| now - first > LATE_MAX)
    }
}

pub(super) async fn write(socket: &mut WebSocket, frames: &mut Bytes) -> io::Result<()> {
    socket.get_mut().write_all_buf(frames).await?;
    *frames = Bytes::new();
    socket.get_mut().flush().await
}

/// Repeats `attempt` while a day's start makes it fail.
async fn when_live<T>(market: &Market, attempt: impl Fn() -> Option<T>) -> Result<T, Ending> {
    loop {
        match attempt() {
            Some(result) => return Ok(result),
            None if market.is_settling() => {}
            None => return Err(Ending::STALLED),
        }
        Box::pin(sleep(TICK)).await;
    }
}

impl Client {
    /// Takes this step of the outbox, and the following ones. An error ends the connection.
    pub(super) async fn send(
        &mut self,
        first: Next,
        socket: &mut WebSocket,
    ) -> Result<(), Option<Ending>> {
        let app = Arc::clone(&self.app);
        let (mut frames, mut step) = (Vec::with_capacity(USUAL_BYTES), Some(first));
        let (mut has_private, mut has_public, mut has_books) = (false, false, false);
        while let Some(next) = step {
            let is_private = next.topic()?.account().is_some();
            (has_private, has_public) = (has_private || is_private, has_public || !is_private);
            if matches!(next, Next::Snapshot { .. }) && !is_private && !has_books {
                has_books = Box::pin(app.market.await_books()).await.is_ok();
            }
            let frame = Frame::message(self.text_of(next).await?, OpCode::Data(Data::Text), true);
            frame.format(&mut frames).map_err(|_| None)?;
            step = if frames.len() < WRITE_BYTES { self.outbox.pop() } else { None };
        }
        let is_live = if has_public { Market::are_books_live } else { Market::is_live };
        when_live(&app.market, || is_live(&app.market).then_some(())).await?;
        if let (true, Some(credential)) = (has_private, &self.credential) {
            credential.check(&app.keys, &app.sessions)?;
        }
        let sent = async {
            // The answer to a ping may be half written.
            socket.flush().await.ok()?;
            self.unsent = frames.into();
            write(socket, &mut self.unsent).await.ok()
        };
        timeout(SEND_TIMEOUT, sent).await.map_err(|_| Ending::TOO_SLOW)?.ok_or(None)
    }

    async fn text_of(&mut self, next: Next) -> Result<Utf8Bytes, Ending> {
        let (App { hub, market, .. }, outbox) = (&*self.app, &self.outbox);
        Ok(match next {
            Next::Send(_, Message::Text(text), queued) => {
                if self.late.lasts(queued.into(), Instant::now(), || market.is_settling()) {
                    return Err(Ending::BEHIND);
                }
                text
            }
            Next::Send(_, Message::Rows(rows), _) => rows.encode().into(),
            Next::Send(topic, Message::Account { is_snapshot }, _) => {
                let read = || Some(Private::account(topic, is_snapshot, &*market.live().ok()?));
                when_live(market, read).await?.encode().into()
            }
            Next::Snapshot { topic, is_lost } if topic.account().is_some() => {
                let read =
                    || Some(hub.accounts.subscribe(topic, is_lost, outbox, &*market.live().ok()?));
                when_live(market, read).await?.encode().into()
            }
            Next::Snapshot { topic, is_lost } => {
                hub.subscribe(topic, is_lost, outbox, &market.books.read())
            }
            Next::Unsubscribe(topic, message) => {
                self.topics.retain(|other| *other != topic);
                hub.unsubscribe(topic, outbox);
                message
            }
            Next::End(ending) => return Err(ending),
        })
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
