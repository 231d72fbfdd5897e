//! An answer's way out: reads the event log, updates the gateway's state, and sends each session
//! the events of its port.
//!
//! The log is the only buffer. A session whose connection has no room is suspended, and reads the
//! missed messages from the log once there is room. A session that has caught up gets messages as
//! they are written.

use rialto_event_store::{Frame, LogRecord};
use rialto_net::Transport;
use rialto_protocol::events;
use rialto_protocol::types::event::{
    CancelRejected, DayStarted, Event, EventHeader, PortWentDown, PortWentUp, Rejected,
};
use rialto_protocol::types::{
    DownReason, Epoch, Nanos, PortId, PortKind, PortName, Rules, SessionId,
};
use rialto_protocol::wire::inquiry::REPLACED;
use tracing::field::display;
use tracing::{debug, info};

use super::outbound::LogStamp;
use crate::core::{Core, Day, PastDay};
use crate::input::arrivals::Item;
use crate::sessions::connection::{LoginState, shard_in};
use crate::sessions::logins::first_to_send;
use crate::sessions::refusal::Refusal;

/// How long a peer over UDP is told that its stream is complete, before its session is closed.
const END_TIME: Nanos = Nanos::from_secs(15);

impl Core {
    /// Applies the events of a frame to the gateway's state, and sends them to their sessions.
    pub(crate) fn on_frame<T: Transport>(&mut self, frame: &Frame<'_>, transport: &mut T) {
        for record in frame.records().map_while(Result::ok) {
            // Every event can be parsed, because the engine that wrote the log is not newer than
            // this program.
            let Ok(event) = Event::parse(record.lines) else { continue };
            // The log may begin in the middle of a day whose definitions were removed.
            if self.awaits_day && !matches!(event, Event::DayStarted(_)) {
                continue;
            }
            // The state changes first: an event may define the port, or start the day, to whose
            // stream it belongs.
            self.apply_event(&event, transport);
            let Some(header) = EventHeader::view(record.lines) else { continue };
            self.ports.record_event(header, &event, record.position);
            self.deliver(header, &record, &event, transport);
        }
    }

    /// Sends an event to the session of its port, and to the drop copies of its firm.
    #[inline]
    fn deliver<T: Transport>(
        &mut self,
        header: &EventHeader,
        record: &LogRecord<'_>,
        event: &Event<'_>,
        transport: &mut T,
    ) {
        let owner = header.port;
        // Sequence 0 means that the event is no part of that stream.
        if header.port_sequence != 0
            && let Some(port) = self.ports.get(owner)
        {
            if port.kind == PortKind::Admin {
                self.pending_commands.log_result(owner, port.name, event);
            }
            if port.slot.is_some() {
                self.send_live(owner, owner, record, event, transport);
            }
        }
        if header.firm_sequence != 0 {
            for index in 0..self.ports.copies_of(header.firm).len() {
                let drop_copy = self.ports.copies_of(header.firm)[index];
                self.send_live(drop_copy, owner, record, event, transport);
            }
        }
    }

    /// Sends an event of port `owner` to the session of port `reader`, if that session has caught
    /// up.
    fn send_live<T: Transport>(
        &mut self,
        reader: PortId,
        owner: PortId,
        record: &LogRecord<'_>,
        event: &Event<'_>,
        transport: &mut T,
    ) {
        let Some(slot) = self.ports.get(reader).and_then(|port| port.slot) else { return };
        let Some(connection) = &mut self.connections[slot as usize] else { return };
        if !connection.cursor.is_live {
            return;
        }
        let midnight = self.day.map_or(Nanos::ZERO, |day| day.midnight);
        let form = self.ports.form_for(reader, owner);
        let packet = self.encoder.encode(form, record.lines, event, LogStamp::of(record), midnight);
        if connection.socket.send(connection.cursor.next, &packet, &mut self.peers, transport) {
            connection.cursor.next += 1;
            connection.session.note_sent(self.now);
            self.counters.messages_out += 1;
        } else {
            self.park(slot);
        }
    }

    /// Updates the gateway's state for an event.
    fn apply_event<T: Transport>(&mut self, event: &Event<'_>, transport: &mut T) {
        match event {
            Event::TermStarted(started) => self.leadership.note_term(started.term),
            Event::DayStarted(started) => self.on_day_started(started, transport),
            Event::DayEnded(_) => self.on_day_ended(transport),
            Event::VersionActivated(active) => self.market.rules = Rules::of(active.version),
            Event::FirmDefined(firm) => self.define_firm(firm, transport),
            Event::PortDefined(defined) => self.ports.define(defined),
            Event::InstrumentDefined(defined) => {
                self.market.price_decimals.insert(defined.symbol, defined.price_decimals);
            }
            Event::PortWentUp(up) => self.on_port_up(up, transport),
            Event::PortWentDown(down) => self.on_port_down(down, transport),
            Event::Rejected(Rejected { header, .. })
            | Event::CancelRejected(CancelRejected { header, .. }) => {
                self.count_reject(header.port);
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

    /// Counts a reject, unless it is one of the past that is read before the gateway serves.
    fn count_reject(&mut self, port: PortId) {
        if let Some(rejects) = &mut self.rejects
            && self.leadership.serves()
            && let Some(port) = self.ports.get(port)
        {
            rejects.counts.count_reject(port.name, self.now);
        }
    }

    /// Ends all sessions, because sequence numbers start again with the day.
    fn on_day_started<T: Transport>(&mut self, started: &DayStarted, transport: &mut T) {
        self.awaits_day = false;
        self.forget_claims();
        let day = Day { session: started.session, midnight: started.midnight, open: true };
        let previous = self.day.replace(day);
        for slot in self.slots() {
            self.begin_end(slot, transport);
            self.end_at_once(slot, transport);
        }
        let ports = self.ports.start_day();
        if follows_loss(started) {
            self.day_before = None;
        } else if let Some(day) = previous {
            self.day_before = Some(PastDay { day, ports });
        }
    }

    /// Begins to end the sessions of brokers. Operators stay logged in.
    fn on_day_ended<T: Transport>(&mut self, transport: &mut T) {
        if let Some(day) = &mut self.day {
            day.open = false;
        }
        if self.config.serves != PortKind::Admin {
            for slot in self.slots() {
                self.begin_end(slot, transport);
            }
        }
    }

    /// Notes that a port's session has started, and accepts the login if it is this gateway's.
    fn on_port_up<T: Transport>(&mut self, up: &PortWentUp, transport: &mut T) {
        let id = up.header.port;
        let is_own = shard_in(up.connection) == self.config.shard;
        let Some(port) = self.ports.get_mut(id) else { return };
        port.epoch = up.epoch;
        port.last_epoch = up.epoch;
        port.up_at = self.now;
        port.is_elsewhere = !is_own && self.leadership.serves();
        self.ports.prepare_streams_of(id);
        if !is_own {
            return;
        }

        if let Some(slot) = self.slot_of_token(up.connection)
            && let Some(connection) = &mut self.connections[slot as usize]
            && let LoginState::Sequencing { port: awaited, sequence } = connection.login
            && awaited == id
            && let Some(stream) = self.ports.stream_mut(id)
        {
            let next = first_to_send(sequence, up.next_sequence);
            connection.login = LoginState::Up { port: id, epoch: up.epoch };
            connection.cursor.start(next, stream);
            if let Some(port) = self.ports.get_mut(id) {
                port.slot = Some(slot);
            }
            self.accept_login(slot, id, next, transport);
        } else if self.leadership.serves() {
            // The participant disconnected while its login was being written to the log.
            let departure = Item::Departure { port: id, epoch: up.epoch, reason: DownReason::Lost };
            self.arrivals.push_departure(departure, self.now);
        }
    }

    /// Notes that a port's session has ended, and ends its connection if this gateway has it.
    fn on_port_down<T: Transport>(&mut self, down: &PortWentDown, transport: &mut T) {
        let Some(port) = self.ports.get_mut(down.header.port) else { return };
        if port.epoch != down.epoch {
            return;
        }
        port.epoch = Epoch::NONE;
        let Some(slot) = port.slot else { return };
        if down.reason == DownReason::EndOfSession.byte() {
            // The session keeps the port until it has the rest of its stream.
            return self.begin_end(slot, transport);
        }
        port.slot = None;
        if let Some(connection) = self.take_connection(slot) {
            debug!(peer = %connection.peer, reason = down.reason, "session ended by the engine");
            if self.leadership.serves() {
                // A client cannot tell this close from that of a restart, after which it returns.
                if down.reason == DownReason::Replaced.byte() {
                    connection.socket.send_text(&REPLACED, transport);
                }
                self.close(connection.socket, transport);
            } else {
                // The start of another node's term has ended the session, before this gateway was
                // told that its node no longer leads.
                connection.close_for_failover(transport);
            }
        }
    }

    /// Accepts a login and starts to send the stream from message `next` on.
    pub(crate) fn accept_login<T: Transport>(
        &mut self,
        slot: u32,
        port: PortId,
        next: u32,
        transport: &mut T,
    ) {
        let Some(connection) = &mut self.connections[slot as usize] else { return };
        debug_assert!(
            matches!(connection.login, LoginState::Up { port: own, .. } if own == port),
            "the session is up before the participant is told so"
        );
        let day = match &self.day_before {
            Some(before) if connection.reads_day_before => Some(before.day),
            _ => self.day,
        };
        let session = day.map_or(SessionId::BLANK, |day| day.session);
        connection.socket.accept(session, next, &mut self.peers, transport);
        connection.session.accept(self.now);
        if !connection.socket.is_tcp() {
            self.strangers.note_login(connection.peer);
        }
        self.counters.logins += 1;
        if self.log_limits.sessions.has_room(self.now) {
            let peer = connection.peer;
            let name = self.ports.get(port).map(|port| display(port.name));
            if connection.is_ending {
                info!(
                    %peer, name, %port, next, %session,
                    "login accepted to read the ended trading day"
                );
            } else {
                info!(%peer, name, %port, next, "login accepted");
            }
        }
        self.arm_timer(slot);
        // The session may have missed messages, and may have sent some after its login.
        self.queue_turn(slot);
        self.rejoin_queue(slot);
        // The ports' networks may have changed since the login was checked.
        self.expel_if_excluded(slot, transport);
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
                self.queue_turn(slot);
            }
        }
    }

    /// Sends the end of the session to a participant whose trading day has ended and that has
    /// received everything. TCP connections are closed. Peers over UDP get it repeatedly for a
    /// while, so that they can ask for messages that were lost.
    pub(crate) fn end_if_day_is_over<T: Transport>(&mut self, slot: u32, transport: &mut T) {
        let Some(connection) = &self.connections[slot as usize] else { return };
        if !connection.is_ending {
            return;
        }
        if !connection.socket.is_tcp() {
            // The peer's timer repeats it from now on.
            if !self.peers.has_ended(slot) {
                self.repeat_end(slot, transport);
            }
        } else if connection.socket.end_of_session(
            connection.cursor.next,
            &mut self.peers,
            transport,
        ) {
            self.disconnect(slot, DownReason::EndOfSession, transport);
        } else {
            // The connection has no room for the packet now.
            self.queue_turn(slot);
        }
    }

    /// Repeats to a peer that its stream is complete, or closes its session after [`END_TIME`].
    pub(crate) fn repeat_end<T: Transport>(&mut self, slot: u32, transport: &mut T) {
        let Some(connection) = &self.connections[slot as usize] else { return };
        let since = self.peers.ended_at(slot, self.now);
        if self.now.since(since) >= END_TIME {
            self.disconnect(slot, DownReason::EndOfSession, transport);
        } else {
            connection.socket.end_of_session(connection.cursor.next, &mut self.peers, transport);
        }
    }

    /// Ends a session because the next day starts. A participant that has not received all of its
    /// stream must not be told that it was complete.
    fn end_at_once<T: Transport>(&mut self, slot: u32, transport: &mut T) {
        let Some(connection) = &self.connections[slot as usize] else { return };
        if !connection.is_ending {
            return;
        }
        if connection.cursor.is_live {
            connection.socket.end_of_session(connection.cursor.next, &mut self.peers, transport);
        }
        self.disconnect(slot, DownReason::EndOfSession, transport);
    }
}

/// Whether a day was started because commands may have been lost. Only then does a node start a day
/// by itself. The streams of the day before may then have other messages under numbers that brokers
/// have seen, so nobody may continue in them.
pub(crate) const fn follows_loss(started: &DayStarted) -> bool {
    started.header.port.is_none()
}
