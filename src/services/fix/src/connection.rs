//! Runs a broker's connection: reads, writes and keeps time for its [`Protocol`].
//!
//! All three happen in one task, so a message passes no queue on its way. When the gateway cannot
//! keep up it stops reading, and TCP slows the broker down.

use std::convert::Infallible;
use std::future::pending;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};
use std::{io, pin};

use ironfix_core::message::{MsgType, RawMessage};
use rialto_runtime::sync::lock;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::sync::Notify;
use tokio::task::yield_now;
use tokio::time::{sleep, timeout};

use crate::access::Verifier;
use crate::counters::COUNTS;
use crate::encode;
use crate::fields::{flag, seq_num_of};
use crate::message_log::MessageLog;
use crate::order_entry::throttle::{Charge, TOO_MANY_REQUESTS};
use crate::protocol::{Now, Protocol, Received};
use crate::session::{Session, now};
use crate::session_state::NextReport;
use crate::tag;
use crate::wire::{Framed, Inbound, OutboundMessage, next_frame};

/// Bytes per read, and of reports per write.
const BATCH_BYTES: usize = 64 << 10;
/// Interval of the timers, and of the check that the broker may stay.
const TICK: Duration = Duration::from_millis(100);
/// Polling interval while inbound messages wait for room, or outbound ones for their mark.
const BACKPRESSURE_POLL: Duration = Duration::from_millis(1);
/// A broker that takes no byte for this long is disconnected.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long the last bytes of a closed connection may take.
const LINGER: Duration = Duration::from_secs(1);
/// After an order with `PossResend`, reports wait this long for the broker's next message. FIX
/// expects no answer to a duplicate, so a Logout right after it is answered first.
const RESEND_PAUSE: Duration = Duration::from_millis(100);

/// A handle by which other tasks send market data over a connection, or end it.
#[derive(Clone, Debug)]
pub(crate) struct Connection(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    /// It is taken before the market state: see the [lock order](crate::session).
    protocol: Mutex<Protocol>,
    /// Wakes the writer.
    has_output: Arc<Notify>,
    /// Notified at each turn of the writer.
    has_room: Notify,
}

/// The connection has ended.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ConnectionClosed;

/// The present, by both clocks.
pub(crate) fn moment() -> Now {
    Now { instant: Instant::now(), time: now() }
}

impl Connection {
    /// `has_output` wakes the task that writes.
    pub(crate) fn new(protocol: Protocol, has_output: Arc<Notify>) -> Self {
        let protocol = Mutex::new(protocol);
        Self(Arc::new(Shared { protocol, has_output, has_room: Notify::new() }))
    }

    /// Sends market data, which is never resent. Waits while the broker has much left to read.
    pub(crate) async fn send(&self, message: OutboundMessage) -> Result<(), ConnectionClosed> {
        loop {
            let has_room = pin::pin!(self.0.has_room.notified());
            {
                let mut protocol = self.protocol();
                if !protocol.is_active() {
                    return Err(ConnectionClosed);
                }
                if protocol.takes_market_data() {
                    protocol.send(&message, moment());
                    self.0.has_output.notify_one();
                    return Ok(());
                }
            }
            has_room.await;
        }
    }

    /// Gives the writer a turn, so that market data does not overtake the reports that it can take.
    pub(crate) async fn let_reports_pass(&self) {
        // Made under the lock, so that a turn which has begun does not count.
        let next_turn = self.protocol().is_active().then(|| self.0.has_room.notified());
        if let Some(next_turn) = next_turn {
            self.0.has_output.notify_one();
            next_turn.await;
        }
    }

    /// The session's heartbeat interval.
    pub(crate) fn heartbeat(&self) -> Duration {
        self.protocol().heartbeat()
    }

    /// Logs the broker of this session out.
    pub(crate) fn log_out(&self, session: &Session, why: &str) {
        self.protocol().leave(why, session, moment());
        self.0.has_output.notify_one();
    }

    fn close(&self, why: &str) {
        self.protocol().close(why);
        self.0.has_output.notify_one();
        self.0.has_room.notify_waiters();
    }

    fn protocol(&self) -> MutexGuard<'_, Protocol> {
        lock(&self.0.protocol)
    }
}

/// The address and the secret with which a logon was accepted.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LogonGrant {
    pub(crate) address: IpAddr,
    pub(crate) verifier: Verifier,
}

/// The task of a connection.
pub(crate) struct ConnectionTask<'a> {
    session: &'a Session,
    connection: &'a Connection,
    grant: LogonGrant,
    /// Whether the reader waits for the broker, and not for the gateway.
    is_reading: AtomicBool,
    /// See [`RESEND_PAUSE`].
    paused_until: Mutex<Option<Instant>>,
    /// While there is a gap, the highest `MsgSeqNum` that has arrived during a stop of the firm.
    /// The messages above the gap may be handled after the stop.
    stopped_through: AtomicU64,
}

/// The treatment of an inbound message under the rate limit of a stopped firm.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Admission {
    /// The firm is not stopped.
    Unlimited,
    /// The message is within the limit.
    Charged,
    /// The message uses up its `MsgSeqNum`, and the application does not get it.
    Unanswered,
    /// The message ends the session.
    Refused,
}

/// Where an inbound message comes from.
#[derive(Clone, Copy, Debug)]
enum Source {
    Socket,
    /// It has waited above a gap, and is now the next in sequence.
    Held,
}

impl<'a> ConnectionTask<'a> {
    pub(crate) const fn new(
        session: &'a Session,
        connection: &'a Connection,
        grant: LogonGrant,
    ) -> Self {
        Self {
            session,
            connection,
            grant,
            is_reading: AtomicBool::new(false),
            paused_until: Mutex::new(None),
            stopped_through: AtomicU64::new(0),
        }
    }

    /// Runs until the connection ends, and returns why. `input` is what was read after the Logon.
    pub(crate) async fn run(
        &self,
        reader: impl AsyncRead + Unpin,
        writer: impl AsyncWrite + Unpin,
        input: Vec<u8>,
    ) -> String {
        tokio::select! {
            // The writer comes after the reader, so that one poll answers what it has read.
            biased;
            never = self.read(reader, input) => match never {},
            written = self.write(writer) => {
                if let Err(error) = written {
                    self.connection.close(&format!("cannot send: {error}"));
                }
            }
            () = self.keep_time() => {}
        }
        self.connection.close("");
        self.connection.protocol().reason().unwrap_or_default().to_owned()
    }

    /// Handles inbound messages. At the end of the stream it closes the connection, and leaves the
    /// rest to the writer.
    async fn read(&self, mut reader: impl AsyncRead + Unpin, mut input: Vec<u8>) -> Infallible {
        let mut since_yield = 0;
        let why = loop {
            let consumed = self.receive_all(&input).await;
            input.drain(..consumed);
            if consumed > 0 && self.connection.protocol().is_active() {
                self.session.on_inbound();
            }
            // The socket of a fast sender is always ready, and would starve the writer.
            since_yield += consumed;
            if since_yield >= BATCH_BYTES / 2 {
                since_yield = 0;
                yield_now().await;
            }
            input.reserve(BATCH_BYTES);
            self.is_reading.store(true, Ordering::Relaxed);
            let read = (&mut reader).take(BATCH_BYTES as u64).read_buf(&mut input).await;
            self.is_reading.store(false, Ordering::Relaxed);
            match read {
                Ok(0) => break "the broker closed the connection".to_owned(),
                Ok(_) => {}
                Err(error) => break format!("cannot receive: {error}"),
            }
        };
        self.connection.close(&why);
        pending().await
    }

    /// Handles the whole messages at the beginning of `input`. Returns the bytes that it has used.
    async fn receive_all(&self, input: &[u8]) -> usize {
        let mut start = 0;
        loop {
            match next_frame(&input[start..]) {
                Framed::Incomplete => return start,
                Framed::Garbled(size) => start += size,
                Framed::Message(size) => {
                    self.receive(&input[start..start + size]).await;
                    start += size;
                }
            }
        }
    }

    /// Handles a message, and those that waited for it above a gap.
    async fn receive(&self, frame: &[u8]) {
        let Some(inbound) = Inbound::parse(frame) else { return };
        self.session.log_messages(|log| log.inbound(&inbound.message, now()));
        if inbound.message.msg_type().is_admin() {
            COUNTS.receive(inbound.message.msg_type().as_str());
        }
        let mut held = self.handle(&inbound, Source::Socket).await;
        while let Some(frame) = held.take()
            && let Some(inbound) = Inbound::parse(&frame)
        {
            held = self.handle(&inbound, Source::Held).await;
        }
    }

    /// Waits until there is room for a message. That of a stopped firm does not wait, because the
    /// orders after it would outlast the stop; the firm's limit bounds its answers instead.
    async fn admit(&self, message: &RawMessage<'_>) -> Admission {
        let session = self.session;
        let has_room = || {
            let protocol = self.connection.protocol();
            !protocol.is_active() || (protocol.takes_input() && session.has_capacity())
        };
        while !session.is_stopped().await {
            if has_room() {
                return Admission::Unlimited;
            }
            sleep(BACKPRESSURE_POLL).await;
        }
        if !self.connection.protocol().is_active() {
            return Admission::Unanswered;
        }
        match Charge::of(message.msg_type()) {
            None => Admission::Unanswered,
            Some(charge) if session.throttle.take(charge) => Admission::Charged,
            // Otherwise the gap that a flood has left would end each later session too.
            Some(_) if flag(message, tag::POSS_DUP_FLAG) && !message.msg_type().is_admin() => {
                Admission::Unanswered
            }
            Some(_) => Admission::Refused,
        }
    }

    /// Whether a message has arrived while the firm was stopped, now or when it was held.
    fn overlaps_stop(&self, message: &RawMessage<'_>, admission: Admission) -> bool {
        let number = || seq_num_of(message);
        if admission != Admission::Unlimited {
            self.stopped_through.fetch_max(number(), Ordering::Relaxed);
            return true;
        }
        let stopped_through = self.stopped_through.load(Ordering::Relaxed);
        stopped_through > 0 && number() <= stopped_through
    }

    /// Passes a message to the protocol, and from there to the application. Returns the held
    /// message that is next.
    async fn handle(&self, inbound: &Inbound<'_>, source: Source) -> Option<Vec<u8>> {
        let message = &inbound.message;
        let admission = self.admit(message).await;
        if admission == Admission::Refused {
            self.connection.log_out(self.session, TOO_MANY_REQUESTS);
            return None;
        }
        let overlaps_stop = self.overlaps_stop(message, admission);
        let now = moment();
        let received = self.pass_to_protocol(inbound, source, admission, now);
        let was_paused = self.restart_resend_pause(message, now);
        let mut handled = Ok(());
        if received == Received::ForApplication {
            COUNTS.receive(message.msg_type().as_str());
            handled = self.session.on_application_message(message, overlaps_stop).await;
        }
        let mut protocol = self.connection.protocol();
        if let Err(reason) = &handled {
            protocol.reject(message, reason, now);
        }
        // The application's answers wake the writer when they are queued.
        if received == Received::Handled || handled.is_err() || was_paused {
            self.connection.0.has_output.notify_one();
        }
        self.session.lock_state().mark_processed(protocol.last_in());
        let held = protocol.next_held();
        if held.is_none() && !protocol.has_gap() {
            self.stopped_through.store(0, Ordering::Relaxed);
        }
        held
    }

    fn pass_to_protocol(
        &self,
        inbound: &Inbound<'_>,
        source: Source,
        admission: Admission,
        now: Now,
    ) -> Received {
        let session = self.session;
        let mut protocol = self.connection.protocol();
        let next_out = protocol.next_out();
        let received = match source {
            Source::Socket => protocol.receive(inbound, session, now),
            Source::Held => protocol.receive_next(inbound, session, now),
        };
        if admission != Admission::Unanswered {
            return received;
        }
        // An invalid message still gets a `Reject`, which takes room in the journal.
        let has_answered = protocol.next_out() > next_out;
        if has_answered && !session.throttle.take(Charge::Query) {
            protocol.leave(TOO_MANY_REQUESTS, session, now);
        }
        Received::Handled
    }

    /// Each message ends a [`RESEND_PAUSE`], and a resent order begins one. Returns whether there
    /// was one.
    fn restart_resend_pause(&self, message: &RawMessage<'_>, now: Now) -> bool {
        let is_resent_order =
            *message.msg_type() == MsgType::NewOrderSingle && flag(message, tag::POSS_RESEND);
        let pause = is_resent_order.then(|| now.instant + RESEND_PAUSE);
        std::mem::replace(&mut *lock(&self.paused_until), pause).is_some()
    }

    /// Writes the output until the connection is closed.
    async fn write(&self, mut writer: impl AsyncWrite + Unpin) -> io::Result<()> {
        let mut bytes = Vec::new();
        // Known from the first turn in which reports may be sent.
        let mut poss_resend_through = None;
        loop {
            let now = moment();
            let is_closed = {
                let mut protocol = self.connection.protocol();
                let is_paused = lock(&self.paused_until).is_some_and(|end| now.instant < end);
                if protocol.takes_reports() && !is_paused {
                    let through = *poss_resend_through
                        .get_or_insert_with(|| self.begin_reports(&mut protocol, now));
                    self.add_reports(&mut protocol, through, now);
                }
                // This journals the output, so no byte leaves that a resend could not repeat.
                protocol.flush(self.session, &mut bytes, now);
                self.connection.0.has_room.notify_waiters();
                protocol.is_closed()
            };
            // In a venue, the session's mark must cover the messages before they leave.
            while !bytes.is_empty() && !self.session.may_send() {
                sleep(BACKPRESSURE_POLL).await;
            }
            self.session.log_messages(|log| log.outbound(&bytes, now.time));
            write_all(&mut writer, &bytes).await?;
            if is_closed {
                return writer.flush().await;
            }
            if bytes.is_empty() {
                self.connection.0.has_output.notified().await;
                continue;
            }
            unless_reset(timeout(WRITE_TIMEOUT, writer.flush()).await?, ())?;
            if bytes.len() >= BATCH_BYTES {
                // A backlog of reports must not keep the worker from cancels.
                yield_now().await;
            }
            bytes.clear();
        }
    }

    /// Sends the notice of a loss, if there is one; a takeover knows it only now. Returns the last
    /// event whose report the broker may already have.
    fn begin_reports(&self, protocol: &mut Protocol, now: Now) -> u64 {
        if let Some(notice) = self.session.journal.notice() {
            protocol.send(&news(&notice), now);
        }
        self.session.journal.poss_resend_through()
    }

    /// Moves a batch of reports from the outbox to the output. Those of the events up to
    /// `poss_resend_through` get `PossResend`.
    fn add_reports(&self, protocol: &mut Protocol, poss_resend_through: u64, now: Now) {
        let mut bytes = 0;
        while bytes < BATCH_BYTES {
            let mut state = self.session.lock_state();
            let Some(NextReport { report, may_be_answered_elsewhere }) = state.next_report() else {
                drop(state);
                if self.session.is_logout_due.swap(false, Ordering::Relaxed) {
                    protocol.leave("new trading day; log on again to continue", self.session, now);
                }
                return;
            };
            let event = report.event();
            let may_be_known = match event {
                Some(event) => event <= poss_resend_through,
                None => may_be_answered_elsewhere,
            };
            let mut message = OutboundMessage::new(report.msg_type());
            // A repeated report has the field already.
            if may_be_known && !report.is_repeated() {
                message.push_bool(tag::POSS_RESEND, true);
            }
            encode::write(report, self.session.settings.version, &mut message);
            drop(state);
            protocol.send_report(&message, event, now);
            bytes += message.body().len();
        }
    }

    /// Runs the timers. Returns if the last bytes of a closed connection cannot be written.
    async fn keep_time(&self) {
        while !self.connection.protocol().is_closed() {
            sleep(TICK).await;
            if let Some(why) = self.session.objection(self.grant) {
                self.connection.log_out(self.session, why);
            }
            if self.session.seat.is_some() {
                self.connection.protocol().probe(self.session, moment());
            }
            self.connection.protocol().tick(self.is_reading.load(Ordering::Relaxed), moment());
            self.connection.0.has_output.notify_one();
            self.session.log_messages(MessageLog::flush);
        }
        sleep(LINGER).await;
    }
}

/// The time limit applies to each write, so a broker that reads slowly stays connected.
async fn write_all(writer: &mut (impl AsyncWrite + Unpin), mut bytes: &[u8]) -> io::Result<()> {
    while !bytes.is_empty() {
        let written = timeout(WRITE_TIMEOUT, writer.write(bytes)).await?;
        match unless_reset(written, bytes.len())? {
            0 => return Err(io::ErrorKind::WriteZero.into()),
            size => bytes = &bytes[size..],
        }
    }
    Ok(())
}

/// Discards the output to a broker that has gone, so that the reader handles all that arrived
/// before the reset. The journal has the output for the broker's resend request.
fn unless_reset<T>(written: io::Result<T>, discarded: T) -> io::Result<T> {
    written.or_else(|error| match error.kind() {
        io::ErrorKind::BrokenPipe | io::ErrorKind::ConnectionReset => Ok(discarded),
        _ => Err(error),
    })
}

/// A `News` message that tells the broker of a loss.
fn news(notice: &str) -> OutboundMessage {
    let mut news = OutboundMessage::new(MsgType::News);
    news.push_char(tag::URGENCY, '1').push_str(tag::HEADLINE, "Reports may be missing");
    news.push_uint(tag::NO_LINES_OF_TEXT, 1).push_str(tag::TEXT, notice);
    news
}
