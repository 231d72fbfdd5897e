//! Reads the event log: updates the gateway's state, and sends each session the events of its port.
//!
//! The log is the only buffer. A session whose connection has no room is suspended, and reads the
//! missed messages from the log once there is room. A session that has caught up gets messages as
//! they are written.

use rialto_event_store::{Frame, LogRecord};
use rialto_net::Transport;
use rialto_protocol::events;
use rialto_protocol::types::event::{
    CancelRejected, DayStarted, EventHeader, LogEvent, PortWentUp, Rejected,
};
use rialto_protocol::types::{
    DownReason, Epoch, Nanos, PortId, PortKind, PortName, Rules, SessionId,
};
use rialto_runtime::log::tracing::field::display;
use rialto_runtime::log::{debug, info};

use super::arrivals::Item;
use super::connection::{ClientConnection, LoginState};
use super::core::{Core, Day};
use super::intake::shard_and_slot;
use super::link::Link;
use super::refusal::Refusal;

/// How long a peer over UDP hears that its stream is complete, before its session is closed.
const END_TIME: Nanos = Nanos::from_secs(15);

impl Core {
    pub(super) fn on_frame<T: Transport>(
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
                    self.pending_commands.hear(of, port.name, record.lines);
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
            LogEvent::FirmDefined(firm) => self.define_firm(firm, transport),
            LogEvent::Rejected(Rejected { header, .. })
            | LogEvent::CancelRejected(CancelRejected { header, .. }) => {
                if let Some((rejects, _)) =
                    self.rejects.as_mut().filter(|_| self.leadership.serves())
                    && let Some(port) = self.ports.get(header.port)
                {
                    rejects.note(port.name, now);
                }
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
                AccountDefined BalanceChanged TradingAction FeeSet RiskLimitSet
                CalendarSet PriceBandSet SharesSplit TimeZoneSet FeeRemoved ShortSalesSet
                EntrySwitched AccountAnswered Modified Accepted Rested Executed Canceled
                Replaced Reduced Restated SelfMatchCanceled MassCanceled CrossTraded Indication
                TradeBusted TradeCorrected FillBusted FillCorrected Reprinted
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
        connection.cursor.start(next, self.ports.stream_of(port));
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
        if self.log_limits.sessions.has_room(now) {
            let name = self.ports.get(port).map(|port| display(port.name));
            let ClientConnection { peer, is_ending, .. } = connection;
            if *is_ending {
                info!(
                    %peer, name, %port, next, %session,
                    "login accepted to read the ended trading day"
                );
            } else {
                info!(%peer, name, %port, next, "login accepted");
            }
        }
        self.arm(slot);
        self.lag(slot);
        self.queue(slot);
        // The ports' networks may have changed since the login was checked.
        self.expel_if_excluded(slot, transport);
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
        if !connection.cursor.is_live {
            return;
        }
        let midnight = self.day.map_or(Nanos::ZERO, |day| day.midnight);
        let form = self.ports.form_for(reader, of);
        let packet = self.encoder.encode(
            form,
            (record.lines, (record.sequence, record.header.time)),
            event,
            midnight,
        );
        let next = connection.cursor.next;
        if connection.link.send(next, &packet, &mut self.peers, transport) {
            connection.cursor.next += 1;
            connection.session.note_sent(now);
            self.counters.messages_out += 1;
        } else {
            self.park(slot);
        }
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
                connection.is_ending = true;
                self.lag(slot);
            }
        }
    }

    /// Sends the end of the session to a participant whose trading day has ended and that has
    /// received everything. TCP connections are closed. Peers over UDP hear it repeatedly for a
    /// while, so that they can ask for messages that were lost.
    pub(super) fn end_session<T: Transport>(&mut self, slot: u32, transport: &mut T) {
        let Some(connection) = &self.connections[slot as usize] else { return };
        if !connection.is_ending {
            return;
        }
        match connection.link {
            Link::Udp(peer, _) => {
                if !self.peers.has_ended(peer) {
                    self.repeat_end(slot, transport);
                }
            }
            link @ Link::Tcp(_) => {
                if link.end_of_session(connection.cursor.next, &mut self.peers, transport) {
                    self.disconnect(slot, DownReason::EndOfSession, transport);
                } else {
                    self.lag(slot);
                }
            }
        }
    }

    /// Repeats to a peer that its stream is complete, or closes its session after [`END_TIME`].
    pub(super) fn repeat_end<T: Transport>(&mut self, slot: u32, transport: &mut T) {
        let Some(connection) = &self.connections[slot as usize] else { return };
        let since = self.peers.ended_at(slot, self.now);
        if self.now.since(since) >= END_TIME {
            self.disconnect(slot, DownReason::EndOfSession, transport);
        } else {
            connection.link.end_of_session(connection.cursor.next, &mut self.peers, transport);
        }
    }

    /// Ends a session because the next day starts. A participant that has not received all of its
    /// stream must not hear that it was complete.
    fn end_at_once<T: Transport>(&mut self, slot: u32, transport: &mut T) {
        let Some(connection) = &self.connections[slot as usize] else { return };
        if !connection.is_ending {
            return;
        }
        if connection.cursor.is_live {
            connection.link.end_of_session(connection.cursor.next, &mut self.peers, transport);
        }
        self.disconnect(slot, DownReason::EndOfSession, transport);
    }
}

/// A node starts a day by itself only if commands may be lost. The streams of the day before then
/// have other messages under numbers that brokers have seen, so nobody may continue in them.
pub(super) const fn follows_loss(started: &DayStarted) -> bool {
    started.header.port.is_none()
}
