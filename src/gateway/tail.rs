//! Reads the event log: updates the gateway's state, and sends each session the events of its port.
//!
//! The log is the only buffer. A session whose connection has no room is suspended, and reads the
//! missed messages from the log once there is room. A session that has caught up gets messages as
//! they are written.

use rialto_event_store::{Frame, LogRecord};
use rialto_net::Transport;
use rialto_protocol::events;
use rialto_protocol::types::event::{DayStarted, EventHeader, LogEvent, PortWentUp};
use rialto_protocol::types::{
    DownReason, Epoch, Nanos, PortId, PortKind, PortName, Rules, SessionId,
};
use rialto_runtime::agent::{AgentError, WorkResult};
use rialto_runtime::log::{debug, error, info};

use super::arrivals::Item;
use super::connection::{ClientConnection, LoginState, Next, Outbound, Turn};
use super::core::{Core, Day};
use super::intake::shard_and_slot;
use super::link::Link;
use super::refusal::Refusal;

/// Sessions that read from the log in one duty cycle.
const TURNS_PER_CYCLE_MAX: usize = 64;
/// Messages that one session reads from the log in one turn.
const CATCH_UP_PER_TURN_MAX: usize = 64;
/// How long a peer over UDP hears that its stream is complete, before its session is closed.
const END_TIME: Nanos = Nanos::from_secs(15);

/// Result of sending a session messages from the log.
#[derive(Clone, Copy, Debug, Default)]
struct Read {
    work: usize,
    /// Number of messages sent.
    sent: u64,
    /// Whether the connection had no room for the next message.
    refused: bool,
}

impl Core {
    pub(super) fn take_frame<T: Transport>(
        &mut self,
        frame: &Frame<'_>,
        transport: &mut T,
        now: Nanos,
    ) {
        for record in frame.records().map_while(Result::ok) {
            // Every event can be parsed, because the engine that wrote the log is not newer than
            // this program.
            let Ok(event) = LogEvent::parse(record.lines) else { continue };
            self.awaits_day &= !matches!(event, LogEvent::DayStarted(_));
            if self.awaits_day {
                continue;
            }
            self.learn(&event, transport, now);
            let Some(header) = EventHeader::view(record.lines) else { continue };
            self.ports.note(header, &event, record.position);
            let of = header.port;
            if header.port_sequence != 0
                && let Some(port) = self.ports.get(of)
            {
                if port.kind == PortKind::Admin {
                    self.asked.hear(of, port.name, record.lines);
                }
                if port.slot.is_some() {
                    self.send_live(of, of, &record, &event, transport, now);
                }
            }
            if header.firm_sequence != 0 {
                for copy in 0..self.ports.copies_of(header.firm).len() {
                    let reader = self.ports.copies_of(header.firm)[copy];
                    self.send_live(reader, of, &record, &event, transport, now);
                }
            }
        }
    }

    fn learn<T: Transport>(&mut self, event: &LogEvent<'_>, transport: &mut T, now: Nanos) {
        match event {
            LogEvent::TermStarted(started) => {
                self.leadership.note_term(started.term);
            }
            LogEvent::DayStarted(started) => {
                let (session, midnight) = (started.session, started.midnight);
                let before = self.day.replace(Day { session, midnight, open: true });
                for slot in self.slots() {
                    self.begin_end(slot, transport);
                    self.end_at_once(slot, transport);
                }
                let ended = before.zip(Some(self.ports.start_day()));
                self.day_before =
                    ended.or(self.day_before.take()).filter(|_| !follows_loss(started));
            }
            LogEvent::DayEnded(_) => {
                if let Some(day) = &mut self.day {
                    day.open = false;
                }
                if self.config.serves != PortKind::Admin {
                    for slot in self.slots() {
                        self.begin_end(slot, transport);
                    }
                }
            }
            LogEvent::VersionActivated(active) => {
                self.market.rules = Rules::of(active.version);
            }
            LogEvent::PortDefined(defined) => self.ports.define(defined),
            LogEvent::InstrumentDefined(defined) => {
                self.market.price_decimals.insert(defined.symbol, defined.price_decimals);
            }
            LogEvent::PortWentUp(up) => self.port_went_up(up, transport, now),
            LogEvent::PortWentDown(down) => {
                let Some(port) = self.ports.get_mut(down.header.port) else { return };
                if port.epoch != down.epoch {
                    return;
                }
                port.epoch = Epoch::NONE;
                if down.reason == DownReason::EndOfSession.byte() {
                    if let Some(slot) = port.slot {
                        self.begin_end(slot, transport);
                    }
                    return;
                }
                let Some(slot) = port.slot.take() else { return };
                if let Some(connection) = self.take_connection(slot) {
                    debug!(
                        peer = %connection.peer, reason = down.reason,
                        "session ended by the engine"
                    );
                    connection.link.close(transport);
                }
            }
            events! {
                TimePassed SystemMessage Refused VenueLimitsSet StateConfirmed CurrencyDefined
                FirmDefined AccountDefined BalanceChanged TradingAction FeeSet RiskLimitSet
                CalendarSet PriceBandSet SharesSplit TimeZoneSet FeeRemoved ShortSalesSet
                EntrySwitched AccountAnswered Modified Accepted Rested Executed Canceled Rejected
                Replaced Reduced Restated SelfMatchCanceled MassCanceled CrossTraded Indication
                TradeBusted TradeCorrected CancelRejected FillBusted FillCorrected Reprinted
                OrderIdentified RowPut TickTableDefined InstrumentNamed ActionNoted IssueDefined
            } => {}
        }
    }

    fn port_went_up<T: Transport>(&mut self, up: &PortWentUp, transport: &mut T, now: Nanos) {
        let Some(port) = self.ports.get_mut(up.header.port) else { return };
        port.epoch = up.epoch;
        port.up_at = now;
        let (shard, slot) = shard_and_slot(up.connection);
        port.is_elsewhere = shard != self.config.shard && self.leadership.serves();
        self.ports.prepare_streams_of(up.header.port);
        if shard != self.config.shard {
            return;
        }
        let expected = self.slot_of_token(up.connection);
        let expected = expected.and_then(|slot| self.connections[slot as usize].as_mut());
        let Some((connection, sequence)) = expected.and_then(|connection| match connection.login {
            LoginState::Sequencing { port, sequence } if port == up.header.port => {
                Some((connection, sequence))
            }
            _ => None,
        }) else {
            // The participant disconnected while its login was being written to the log.
            if self.leadership.serves() {
                let (port, epoch, reason) = (up.header.port, up.epoch, DownReason::Lost);
                self.arrivals.push_departure(Item::Departure { port, epoch, reason }, now);
            }
            return;
        };
        let next = match u32::try_from(sequence) {
            Ok(0) | Err(_) => up.next_sequence,
            Ok(asked) => asked,
        };
        connection.login = LoginState::Up { port: up.header.port, epoch: up.epoch };
        let Some(port) = self.ports.get(up.header.port) else { return };
        connection.outbound.start(next, self.ports.stream_of(port));
        let Some(port) = self.ports.get_mut(up.header.port) else { return };
        port.slot = Some(slot);
        self.welcome(slot, up.header.port, next, transport, now);
    }

    /// Accepts a login and starts to send the stream from message `next` on.
    pub(super) fn welcome<T: Transport>(
        &mut self,
        slot: u32,
        port: PortId,
        next: u32,
        transport: &mut T,
        now: Nanos,
    ) {
        let Some(connection) = &mut self.connections[slot as usize] else { return };
        let before =
            self.day_before.as_ref().filter(|_| connection.reads_day_before).map(|it| it.0);
        let session = before.or(self.day).map_or(SessionId::BLANK, |day| day.session);
        connection.link.accept(session, next, &mut self.peers, transport);
        connection.session.accept(now);
        self.counters.logins += 1;
        if self.lines.sessions.has_room(now) {
            let ClientConnection { peer, ending, .. } = connection;
            if *ending {
                info!(%peer, %port, next, %session, "login accepted to read the ended trading day");
            } else {
                info!(%peer, %port, next, "login accepted");
            }
        }
        self.arm(slot);
        self.lag(slot);
        self.queue(slot);
        // The ports' networks may have changed since the login was checked.
        self.expel_stranger(slot, transport);
    }

    /// Sends an event of port `of` to the session of port `reader`, if that session has caught up.
    fn send_live<T: Transport>(
        &mut self,
        reader: PortId,
        of: PortId,
        record: &LogRecord<'_>,
        event: &LogEvent<'_>,
        transport: &mut T,
        now: Nanos,
    ) {
        let Some(slot) = self.ports.get(reader).and_then(|port| port.slot) else { return };
        let Some(connection) = &mut self.connections[slot as usize] else { return };
        if !connection.outbound.live {
            return;
        }
        let midnight = self.day.map_or(Nanos::ZERO, |day| day.midnight);
        let form = self.ports.form_for(reader, of);
        let packet = self.out.event(form, record, event, midnight);
        let next = connection.outbound.next;
        if connection.link.send(next, &packet, &mut self.peers, transport) {
            connection.outbound.sent();
            connection.session.note_sent(now);
            self.counters.messages_out += 1;
        } else {
            self.park(slot);
        }
    }

    pub(super) fn catch_up<T: Transport>(&mut self, transport: &mut T, now: Nanos) -> usize {
        let mut work = 0;
        for _ in 0..self.lagging.len().min(TURNS_PER_CYCLE_MAX) {
            let Some(token) = self.lagging.pop_front() else { break };
            let Some(slot) = self.slot_of_token(token) else { continue };
            let Some(connection) = &mut self.connections[slot as usize] else { continue };
            connection.turn = Turn::None;
            let LoginState::Up { port, .. } = connection.login else { continue };
            let read = self.catch_up_session(slot, port, transport, now).and_then(|sent| {
                let again = self.send_again(slot, port, transport, now)?;
                Ok(sent + again)
            });
            match read {
                Ok(done) => work += done,
                Err(error) => {
                    // An unreadable part of the log only ends the session that needs it.
                    if self.lines.alarms.has_room(now) {
                        error!(
                            %port, %error,
                            "cannot read the port's events from the log: run `rialto log verify`"
                        );
                    }
                    self.counters.unreadable += 1;
                    self.disconnect(slot, DownReason::Lost, transport);
                }
            }
            let again = self.peers.again(slot).is_some_and(|again| again.is_due());
            let Some(connection) = &self.connections[slot as usize] else { continue };
            let (live, parked) = (connection.outbound.live, connection.turn == Turn::Parked);
            if live {
                self.end_session(slot, transport);
            }
            if (again || !live) && !parked {
                self.lag(slot);
            }
        }
        work
    }

    fn catch_up_session<T: Transport>(
        &mut self,
        slot: u32,
        port: PortId,
        transport: &mut T,
        now: Nanos,
    ) -> WorkResult {
        let Some(connection) = &mut self.connections[slot as usize] else { return Ok(0) };
        let (link, mut cursor) = (connection.link, std::mem::take(&mut connection.outbound));
        let reads_day_before = connection.reads_day_before;
        let read = self.read_on(link, (port, reads_day_before), &mut cursor, u32::MAX, transport);
        if reads_day_before && (read.is_err() || self.day_before.is_none()) {
            // Retention has taken that day. Further logins to it are refused.
            self.day_before = None;
            self.disconnect(slot, DownReason::Lost, transport);
        }
        let Some(connection) = &mut self.connections[slot as usize] else { return Ok(0) };
        connection.outbound = cursor;
        let Read { work, sent, refused } = read?;
        if sent > 0 {
            connection.session.note_sent(now);
            self.counters.messages_replayed += sent;
        }
        if refused {
            self.park(slot);
        }
        Ok(work)
    }

    /// Sends a peer the messages that it asked to get again.
    fn send_again<T: Transport>(
        &mut self,
        slot: u32,
        port: PortId,
        transport: &mut T,
        now: Nanos,
    ) -> WorkResult {
        let Some(link) = self.connections[slot as usize].as_ref().map(|peer| peer.link) else {
            return Ok(0);
        };
        let Some(again) = self.peers.again(slot).filter(|again| again.is_due()) else {
            return Ok(0);
        };
        let (mut cursor, end) = (std::mem::take(&mut again.cursor), again.end);
        let read = self.read_on(link, (port, false), &mut cursor, end, transport);
        if let Some(again) = self.peers.again(slot) {
            again.cursor = cursor;
        }
        let Read { work, sent, refused } = read?;
        if let Some(connection) = &mut self.connections[slot as usize]
            && sent > 0
        {
            connection.session.note_sent(now);
            self.counters.messages_retransmitted += sent;
        }
        if refused {
            self.park(slot);
        }
        Ok(work)
    }

    /// Sends messages of a port's stream from the log, from `cursor` on and below number `end`, as
    /// many as one turn allows.
    fn read_on<T: Transport>(
        &mut self,
        link: Link,
        (port, reads_day_before): (PortId, bool),
        cursor: &mut Outbound,
        end: u32,
        transport: &mut T,
    ) -> Result<Read, AgentError> {
        let mut read = Read::default();
        let (midnight, ports) = match &mut self.day_before {
            _ if !reads_day_before => {
                (self.day.map_or(Nanos::ZERO, |day| day.midnight), &mut self.ports)
            }
            Some((day, ports)) => (day.midnight, ports),
            None => return Ok(read),
        };
        let day_start = ports.day_start;
        while read.work < CATCH_UP_PER_TURN_MAX && cursor.next < end {
            let Some(stream) = ports.stream_mut(port) else { return Ok(read) };
            let position = match cursor.next_position(stream, &mut self.history, day_start)? {
                Next::At(position) => position,
                Next::Walking => {
                    read.work += 1;
                    break;
                }
                Next::Live => break,
            };
            let record = self.history.record_at(position)?;
            let event = LogEvent::parse(record.lines)?;
            let of = EventHeader::view(record.lines).map_or(PortId::NONE, |header| header.port);
            let form = ports.form_for(port, of);
            let packet = self.out.event(form, &record, &event, midnight);
            if !link.send(cursor.next, &packet, &mut self.peers, transport) {
                read.refused = true;
                break;
            }
            cursor.sent();
            read.work += 1;
            read.sent += 1;
        }
        Ok(read)
    }

    /// Begins to end a session because the trading day, or the port's part in it, has ended. The
    /// session closes once the rest of its stream is sent. A login that is being decided is
    /// refused.
    fn begin_end<T: Transport>(&mut self, slot: u32, transport: &mut T) {
        let Some(connection) = &mut self.connections[slot as usize] else { return };
        match connection.login {
            LoginState::None => {}
            LoginState::Held { login, .. } => {
                self.refuse_login(slot, login.name, Refusal::NoDay(None), transport);
            }
            LoginState::Sequencing { port, .. } => {
                let name = self.ports.get(port).map_or(PortName::BLANK, |port| port.name);
                self.refuse_login(slot, name, Refusal::NoDay(None), transport);
            }
            LoginState::Up { .. } => {
                connection.ending = true;
                self.lag(slot);
            }
        }
    }

    /// Sends the end of the session to a participant whose trading day has ended and that has
    /// received everything. TCP connections are closed. Peers over UDP hear it repeatedly for a
    /// while, so that they can ask for messages that were lost.
    fn end_session<T: Transport>(&mut self, slot: u32, transport: &mut T) {
        let Some(connection) = &self.connections[slot as usize] else { return };
        if !connection.ending {
            return;
        }
        match connection.link {
            Link::Udp(peer, _) => {
                if !self.peers.has_ended(peer) {
                    self.end_again(slot, transport);
                }
            }
            link @ Link::Tcp(_) => {
                if link.end_of_session(connection.outbound.next, &mut self.peers, transport) {
                    self.disconnect(slot, DownReason::EndOfSession, transport);
                } else {
                    self.lag(slot);
                }
            }
        }
    }

    /// Repeats to a peer that its stream is complete, or closes its session after [`END_TIME`].
    pub(super) fn end_again<T: Transport>(&mut self, slot: u32, transport: &mut T) {
        let Some(connection) = &self.connections[slot as usize] else { return };
        let since = self.peers.ended_at(slot, self.now);
        if self.now.since(since) >= END_TIME {
            self.disconnect(slot, DownReason::EndOfSession, transport);
        } else {
            connection.link.end_of_session(connection.outbound.next, &mut self.peers, transport);
        }
    }

    /// Ends a session because the next day starts. A participant that has not received all of its
    /// stream must not hear that it was complete.
    fn end_at_once<T: Transport>(&mut self, slot: u32, transport: &mut T) {
        let Some(connection) = &self.connections[slot as usize] else { return };
        if !connection.ending {
            return;
        }
        if connection.outbound.live {
            connection.link.end_of_session(connection.outbound.next, &mut self.peers, transport);
        }
        self.disconnect(slot, DownReason::EndOfSession, transport);
    }
}

/// A node starts a day by itself only if commands may be lost. The streams of the day before then
/// have other messages under numbers that brokers have seen, so nobody may continue in them.
pub(super) const fn follows_loss(started: &DayStarted) -> bool {
    started.header.port.is_none()
}
